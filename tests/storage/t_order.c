/* t_order.c - damage to the header fields that no CRC covers: base offset, length and leader epoch. */
#include <sys/stat.h>
#include "storage/dir/inventory.h"
#include "storage/log/log_in.h"
#include "storage/manifest/check.h"
#include "storage/integrity/damage.h"
#include "storage/integrity/read_check.h"
#include "storage/integrity/repair.h"
#include "storage/log/compact.h"
#include "storage/log/walk.h"
#include "tests/storage/log_help.h"

#define FIRST "00000000000000000000.log"
#define SECOND "00000000000000000200.log"

/* Three segments of 100 batches of two records. A batch has 256 bytes. */
enum { EACH = 256, PER_SEGMENT = 100, BATCHES = 300, END = 2 * BATCHES, EPOCH = 3 };
enum { BASE_HIGH = 1, BASE_MIDDLE = 6, BASE_LOW = 7, LENGTH_MIDDLE = 10, EPOCH_LOW = 15, CRC_LOW = 20,
	LAST_DELTA_LOW = 26 };

static struct rk_str
batch_at(int64_t offset)
{
	struct kp_build w;
	static const char value[84] = "value";

	kp_build_start(&w, &x.arena, offset, 0, 1000 + offset);
	kp_build_add(&w, 1000 + offset, rk_lit("left"), (struct rk_str){ value, sizeof value });
	kp_build_add(&w, 1001 + offset, rk_lit("right"), (struct rk_str){ value, sizeof value });
	struct rk_str batch = kp_build_end(&w, EPOCH, -1, -1, -1);
	ck_assert_int_eq(batch.len, EACH);
	return batch;
}

static void
copy_in(int64_t offset)
{
	ck_assert_int_eq(st_log_append_as_is(x.log, (const uint8_t *)batch_at(offset).at, EACH, x.w.now_ms), RK_OK);
}

static void
begin(void)
{
	scratch_begin();
	x.rules.segment_bytes = PER_SEGMENT * EACH;
	scratch_log();
	for (int64_t offset = 0; offset < END; offset += 2)
		copy_in(offset);
	sync_all();
}

static void
restart(void)
{
	scratch_stop();
	scratch_start();
}

/* As if Kafka had left the folder with this leader-epoch-checkpoint, or with NULL without one. */
static void
import_with(const char *text)
{
	scratch_stop();
	ck_assert_int_eq(rk_path_remove(&x.w.env, file_of("../rookery-manifest.0")), RK_OK);
	ck_assert_int_eq(rk_path_remove(&x.w.env, file_of("../rookery-manifest.1")), RK_OK);
	const char *path = file_of("leader-epoch-checkpoint");
	ck_assert_int_eq(text == NULL ? rk_path_remove(&x.w.env, path)
	    : rk_env_spill(&x.w.env, path, text, (uint32_t)strlen(text)), RK_OK);
	scratch_start();
}

/* The base offset of the first batch that a fetch of the offset gets; -1: the fetch fails. */
static int64_t
fetch(int64_t offset)
{
	uint8_t head[KP_BATCH_HEAD];
	struct rk_out out;

	rk_out_init(&out, &x.arena);
	if (st_log_read(x.log, offset, st_log_end(x.log), EACH, true, &out) != RK_OK)
		return -1;
	ck_assert_uint_eq(out.count, 1);
	ck_assert_int_eq(rk_file_read(out.piece[0].u.in.file, out.piece[0].u.in.pos, head, sizeof head), RK_OK);
	rk_out_drop(&out);
	return kp_batch_base(head);
}

/* Every bit of the base offset, epoch and magic of a batch: the first and last of a segment, one that the index names,
 * and one that it does not. Only the damaged batch is refused. */
START_TEST(a_fetch_refuses_a_damaged_header_and_serves_the_rest)
{
	static const int32_t batches[] = { 0, 5, 17, PER_SEGMENT - 1 };
	int32_t batch = batches[_i];

	scratch_stop();
	for (int32_t bit = 0; bit < 17 * 8; bit++) {
		if (bit / 8 >= 8 && bit / 8 < 12)
			continue;
		spoil(SECOND, batch * EACH + bit / 8, (uint8_t)(1 << bit % 8));
		scratch_open();
		ck_assert_int_eq(st_log_open(x.dir, rk_lit("t"), 0, true, &x.rules, &x.log), RK_OK);
		for (int32_t k = -2; k <= 20; k++) {
			int64_t base = 2 * (PER_SEGMENT + batch + k), got = fetch(base + 1);
			ck_assert_msg(got == (k == 0 ? -1 : base), "bit %d, batch %+d: base offset %" PRId64, bit, k, got);
		}
		st_log_free(x.log);
		st_dir_free(x.dir);
		x.log = NULL;
		x.dir = NULL;
		spoil(SECOND, batch * EACH + bit / 8, (uint8_t)(1 << bit % 8));
	}
}
END_TEST

static enum rk_err
read_checked(int64_t offset)
{
	struct rk_out out;

	rk_out_init(&out, &x.arena);
	enum rk_err err = st_log_read(x.log, offset, END, 2 * EACH, true, &out);
	ck_assert((err == RK_OK) == (out.bytes >= EACH));
	rk_out_drop(&out);
	return err;
}

/* The batch moves by one offset, so it still contains the one that is fetched. */
START_TEST(a_checked_read_does_not_trust_a_remembered_position)
{
	int64_t base = _i / 2 == 0 ? END - 2 : END - 6, raised = _i % 2, damaged = raised ? base + 1 : base - 1;

	x.w.now_ms += 1000;
	ck_assert_int_eq(read_checked(base + raised), RK_OK);
	spoil("00000000000000000400.log", (base - 400) / 2 * EACH + BASE_LOW, (uint8_t)(base ^ damaged));
	ck_assert_int_eq(read_checked(base + raised), RK_KAFKA_STORAGE_ERROR);
}
END_TEST

START_TEST(a_checked_read_waits_for_one_prefetch)
{
	x.w.now_ms += 1000;
	x.w.cold = true;
	ck_assert_int_eq(read_checked(END - 6), RK_NOT_AT_HAND);
	ck_assert_int_eq(read_checked(END - 6), RK_NOT_AT_HAND);
	posix_pump(&x.w);
	ck_assert(st_log_news(x.log));
	ck_assert_int_eq(read_checked(END - 6), RK_OK);
}
END_TEST

/* Appends a fourth segment, of LONG batches, and lets its records age. */
enum { LONG = 1000 };
#define FOURTH "00000000000000000600.log"
static void
add_long_segment(void)
{
	copy_in(END);
	x.rules.segment_bytes = LONG * EACH;
	for (int64_t i = 1; i < LONG; i++)
		copy_in(END + 2 * i);
	x.w.now_ms += 1000;
}

/* The bytes that a read gets, once any worker is done; -1: it fails. */
static int64_t
read_bytes(int64_t offset, uint32_t max_bytes)
{
	struct rk_out out;
	enum rk_err err;

	rk_out_init(&out, &x.arena);
	for (int i = 0; (err = st_log_read(x.log, offset, st_log_end(x.log), max_bytes, true, &out)) == RK_NOT_AT_HAND; i++) {
		ck_assert_int_lt(i, 2);
		posix_pump(&x.w);
	}
	int64_t bytes = err == RK_OK ? (int64_t)out.bytes : -1;
	ck_assert(out.count == 0 || out.piece[0].kind == RK_FILE);
	rk_out_drop(&out);
	return bytes;
}

/* Each byte of a batch's header, and some of its records; checked at once, and by a worker. */
START_TEST(a_read_ends_before_any_damaged_byte)
{
	uint32_t max_bytes = _i == 0 ? 20 * EACH + 30 : LONG * EACH;
	int64_t before = _i == 0 ? 20 : 700;

	add_long_segment();
	for (int64_t byte = 0; byte < EACH; byte += byte < KP_BATCH_HEAD ? 1 : 97) {
		struct st_suspicion found;
		spoil(FOURTH, before * EACH + byte, 4);
		ck_assert_msg(read_bytes(END, max_bytes) == before * EACH, "byte %" PRId64, byte);
		ck_assert_msg(read_bytes(END + 2 * before, max_bytes) == -1, "byte %" PRId64, byte);
		ck_assert(st_dir_take_suspicion(x.dir, &found));
		spoil(FOURTH, before * EACH + byte, 4);
		posix_pump(&x.w);
		st_log_forget_recent(x.log); /* as a repair does */
		ck_assert_int_eq(read_bytes(END, max_bytes), max_bytes);
		x.w.now_ms += 1000;
	}
}
END_TEST

START_TEST(a_share_group_gets_no_damaged_batch)
{
	struct st_walk walk;
	enum rk_err err = RK_OK;
	int64_t offset = END;

	add_long_segment();
	spoil(FOURTH, 500 * EACH + 100, 1);
	for (int waits = 0; err != RK_KAFKA_STORAGE_ERROR; waits++, posix_pump(&x.w)) {
		ck_assert_int_lt(waits, 3);
		st_walk_begin(&walk, x.log, st_log_end(x.log), false);
		while ((err = st_walk_to(&walk, offset)) == RK_OK)
			offset += 2;
		st_walk_end(&walk, offset);
	}
	ck_assert_int_eq(offset, END + 2 * 500);
}
END_TEST

START_TEST(the_tail_is_served_without_being_read)
{
	uint32_t reads = x.w.reads;

	ck_assert_int_eq(read_bytes(END - 20, 1 << 20), 10 * EACH);
	ck_assert_uint_eq(x.w.reads, reads);
	x.w.now_ms += 1000;
	copy_in(END);
	spoil("00000000000000000400.log", -1, 1);
	ck_assert_int_eq(read_bytes(END - 20, 1 << 20), 9 * EACH);
}
END_TEST

START_TEST(a_backlog_is_checked_ahead_of_its_reader)
{
	enum { BYTES = 200 * EACH };
	struct rk_out out;

	add_long_segment();
	ck_assert_int_eq(read_bytes(END, BYTES), BYTES);
	ck_assert_int_eq(read_bytes(END + 400, BYTES), BYTES);
	for (int64_t offset = END + 800; offset < END + 2 * LONG; offset += 400) {
		posix_pump(&x.w);
		rk_out_init(&out, &x.arena);
		ck_assert_int_eq(st_log_read(x.log, offset, st_log_end(x.log), BYTES, true, &out), RK_OK);
		ck_assert_uint_eq(out.bytes, BYTES);
		rk_out_drop(&out);
	}
}
END_TEST

START_TEST(nothing_is_checked_ahead_of_a_reader_that_comes_back_late)
{
	enum { BYTES = 200 * EACH };

	add_long_segment();
	posix_pump(&x.w);
	for (int64_t offset = END; offset < END + 2 * LONG; offset += 400, x.w.now_ms += 11000) {
		ck_assert_int_eq(read_bytes(offset, BYTES), BYTES);
		ck_assert_uint_eq(posix_pump(&x.w), 0);
	}
}
END_TEST

START_TEST(short_checks_count_against_the_budget)
{
	int64_t budget = 0;

	x.w.now_ms += 1000;
	ck_assert_int_eq(st_log_read_within(x.log, 0, END, 10 * EACH, true, &budget, NULL), RK_OK);
	ck_assert_int_eq(budget, -10 * EACH);
	ck_assert(st_log_at_hand(x.log, END - 20));
	uint32_t reads = x.w.reads;
	ck_assert_int_eq(st_log_read_within(x.log, END - 20, END, 10 * EACH, true, &budget, NULL), RK_NOT_AT_HAND);
	ck_assert_uint_eq(x.w.reads, reads);
}
END_TEST

START_TEST(a_hung_check_leaves_the_budget_to_others)
{
	add_long_segment();
	for (int hung = 0; hung < 2; hung++, x.w.now_ms += 10000) {
		int64_t budget = 0;
		ck_assert_int_eq(st_log_read_within(x.log, END, END + 2 * LONG, 1 << 16, true, &budget, NULL), RK_NOT_AT_HAND);
		ck_assert_int_eq(budget, hung ? 0 : -(1 << 16));
	}
	posix_pump(&x.w);
}
END_TEST

/* The length, or the base offset, of the last batch. The repair is what the scrub would write. */
START_TEST(a_log_with_a_damaged_end_takes_no_records_until_it_is_repaired)
{
	int64_t pos = (PER_SEGMENT - 1) * EACH + (_i == 0 ? LENGTH_MIDDLE : BASE_MIDDLE);

	st_inventory_add(x.dir, (struct st_replica){rk_lit("t"), {{1}}, 0});
	scratch_stop();
	spoil("00000000000000000400.log", pos, 16);
	scratch_start();
	for (int cooled = 0; cooled < 2; cooled++) {
		ck_assert_int_eq(fetch(END - 4), END - 4);
		st_log_roll_active(x.log);
		ck_assert_int_eq(st_log_append_as_is(x.log, (const uint8_t *)batch_at(END).at, EACH, 0), RK_KAFKA_STORAGE_ERROR);
		while (!cooled && !st_log_cool(x.log))
			posix_pump(&x.w);
	}
	spoil("00000000000000000400.log", pos, 16);
	copy_in(END);
	sync_all();
	scratch_crash();
	ck_assert_int_eq(st_log_end(x.log), END + 2);
}
END_TEST

/* In a batch that the search has read whole, and in one that is larger than its window. */
START_TEST(a_search_by_time_skips_no_batch_with_a_damaged_timestamp)
{
	enum { MAX_MS_HIGH = 35 };
	static const char value[100000];
	struct st_stamp found;
	struct kp_build w;

	copy_in(END);
	x.rules.segment_bytes = 1 << 20;
	kp_build_start(&w, &x.arena, END + 2, 0, 1000 + END + 2);
	kp_build_add(&w, 1000 + END + 2, RK_STR_NULL, (struct rk_str){ value, _i == 0 ? 10 : (int32_t)sizeof value });
	struct rk_str batch = kp_build_end(&w, EPOCH, -1, -1, -1);
	ck_assert_int_eq(st_log_append_as_is(x.log, (const uint8_t *)batch.at, (uint32_t)batch.len, 0), RK_OK);
	copy_in(END + 3);
	ck_assert_int_eq(st_log_find_time(x.log, 1000 + END + 3, END + 5, &found), RK_OK);
	ck_assert_int_eq(found.offset, END + 3);
	spoil(FOURTH, EACH + MAX_MS_HIGH + 6, 4);
	ck_assert_int_eq(st_log_find_time(x.log, 1000 + END + 2, END + 5, &found), RK_KAFKA_STORAGE_ERROR);
}
END_TEST

START_TEST(a_check_does_not_outlive_a_truncation)
{
	struct rk_out out;

	add_long_segment();
	rk_out_init(&out, &x.arena);
	ck_assert_int_eq(st_log_read(x.log, END, st_log_end(x.log), 1 << 20, true, &out), RK_NOT_AT_HAND);
	ck_assert_int_eq(st_log_truncate(x.log, END + 1000), RK_OK);
	for (int64_t i = 500; i < LONG; i++)
		copy_in(END + 2 * i);
	spoil(FOURTH, 600 * EACH + 100, 1);
	x.w.now_ms += 1000;
	posix_pump(&x.w);
	ck_assert_int_eq(read_bytes(END, 1 << 20), 600 * EACH);
}
END_TEST

START_TEST(a_response_starts_no_more_checks_than_it_can_take)
{
	int64_t budget = 0;

	add_long_segment();
	ck_assert_int_eq(st_log_read_within(x.log, END, END + 2 * LONG, 1 << 16, true, &budget, NULL), RK_NOT_AT_HAND);
	ck_assert_int_eq(budget, -(1 << 16));
	ck_assert_int_eq(st_log_read_within(x.log, END + 1000, END + 2 * LONG, 1 << 16, true, &budget, NULL), RK_NOT_AT_HAND);
	posix_pump(&x.w);
	ck_assert_int_eq(st_log_read_within(x.log, END, END + 2 * LONG, 1 << 16, true, &budget, NULL), RK_OK);
	ck_assert_int_eq(st_log_read_within(x.log, END + 1000, END + 2 * LONG, 1 << 16, true, &budget, NULL), RK_NOT_AT_HAND);
}
END_TEST

START_TEST(a_length_that_spans_the_next_batches_is_not_taken_for_a_hole)
{
	restart();
	spoil(FIRST, 5 * EACH + LENGTH_MIDDLE, 2);
	ck_assert_int_eq(fetch(12), -1);
	ck_assert_int_eq(fetch(40), 40);
}
END_TEST

START_TEST(a_rebuilt_index_reaches_past_a_damaged_base_offset)
{
	scratch_stop();
	spoil(FIRST, 5 * EACH + BASE_MIDDLE, 1);
	cut_file("00000000000000000000.index", 3);
	scratch_start();
	ck_assert_int_eq(fetch(10), -1);
	ck_assert_int_eq(fetch(12), 12);
	ck_assert_int_eq(fetch(190), 190);
}
END_TEST

START_TEST(a_log_opens_with_a_damaged_base_offset_after_its_last_index_entry)
{
	struct rk_out out;

	scratch_stop();
	spoil("00000000000000000400.log", (PER_SEGMENT - 3) * EACH + BASE_MIDDLE, _i == 0 ? 16 : 2);
	scratch_start();
	rk_out_init(&out, &x.arena);
	ck_assert_int_eq(st_log_read(x.log, END - 10, END, 1 << 20, true, &out), RK_OK);
	ck_assert_int_eq(out.bytes, 2 * EACH);
	rk_out_drop(&out);
	ck_assert_int_eq(fetch(END - 6), -1);
	ck_assert_int_eq(fetch(END - 4), END - 4);
	copy_in(END);
}
END_TEST

START_TEST(holes_are_accepted_whatever_the_cleanup_policy)
{
	for (int64_t offset = END + 8; offset < END + 2000; offset += 2 + offset % 7)
		copy_in(offset);
	int64_t end = st_log_end(x.log);
	sync_all();
	scratch_crash();
	ck_assert_int_eq(st_log_end(x.log), end);
	restart();
	for (int64_t offset = END; offset < end; offset++)
		ck_assert_int_ge(fetch(offset), offset - 1);
}
END_TEST

START_TEST(a_load_ends_before_a_damaged_base_offset)
{
	struct rk_str got;

	restart();
	spoil(FIRST, 5 * EACH + BASE_LOW, 64);
	ck_assert_int_eq(st_log_load(x.log, 0, END, 6 * EACH, &x.arena, &got), RK_OK);
	ck_assert_int_eq(got.len, 5 * EACH);
	ck_assert_int_ne(st_log_load(x.log, 10, END, 1 << 20, &x.arena, &got), RK_OK);
}
END_TEST

START_TEST(a_walk_ends_before_a_damaged_base_offset)
{
	static struct st_walk w;

	restart();
	spoil(FIRST, 5 * EACH + BASE_LOW, 64);
	st_walk_begin(&w, x.log, END, true);
	for (int64_t offset = 0; offset < 10; offset += 2)
		ck_assert_int_eq(st_walk_to(&w, offset), RK_OK);
	ck_assert_int_eq(st_walk_to(&w, 10), RK_KAFKA_STORAGE_ERROR);
	st_walk_end(&w, 10);
}
END_TEST

START_TEST(a_search_by_time_returns_no_damaged_offset)
{
	struct st_stamp found;

	restart();
	spoil(FIRST, 5 * EACH + BASE_LOW, 64);
	ck_assert_int_eq(st_log_find_time(x.log, 1010, END, &found), RK_KAFKA_STORAGE_ERROR);
	ck_assert_int_eq(st_log_find_time(x.log, 1012, END, &found), RK_OK);
	ck_assert_int_eq(found.offset, 12);
}
END_TEST

static void
stepped(void *arg, enum rk_err err)
{
	(void)arg;
	(void)err;
}

START_TEST(the_cleaner_stops_at_a_damaged_base_offset)
{
	struct st_compact_rules rules = { .table_bytes = 1 << 20, .table_full = 0.9, .slice_bytes = 3000,
		.max_lag_ms = INT64_MAX };
	struct st_dirty dirty;

	x.rules.compact = true;
	restart();
	spoil(SECOND, 5 * EACH + (_i == 0 ? BASE_LOW : BASE_HIGH), _i == 0 ? 64 : 1);
	ck_assert_int_eq(st_compact_look(x.log, &rules, END, x.w.wall_ms, &dirty), RK_OK);
	struct st_compact *round = st_compact_begin(x.log, &rules, &dirty, x.w.wall_ms);
	while (!st_compact_over(round)) {
		st_compact_step(round, stepped, NULL);
		posix_pump(&x.w);
	}
	ck_assert_int_eq(st_compact_end(round).err, RK_CORRUPT_MESSAGE);
	ck_assert_int_eq(size_of(SECOND), PER_SEGMENT * EACH);
}
END_TEST

START_TEST(recovery_cuts_before_a_raised_base_offset)
{
	int32_t batch = _i == 0 ? 5 : PER_SEGMENT - 1;

	spoil(FIRST, batch * EACH + BASE_MIDDLE, 16);
	scratch_crash();
	ck_assert_int_eq(st_log_end(x.log), 2 * batch);
}
END_TEST

START_TEST(the_recovery_point_bounds_the_last_batch)
{
	ck_assert_int_eq(st_dir_save(x.dir), RK_OK);
	spoil("00000000000000000400.log", (PER_SEGMENT - 1) * EACH + BASE_MIDDLE, 16);
	scratch_crash();
	ck_assert_int_eq(st_log_end(x.log), END - 2);
}
END_TEST

/* Even cases recover after a crash. Odd cases import a folder without leader-epoch-checkpoint. */
START_TEST(recovery_does_not_adopt_a_damaged_epoch)
{
	enum { RAISE = 64, LOWER = 2, LAST = PER_SEGMENT - 1 };
	static const struct {
		const char *file;
		int32_t batch;
		uint8_t bits;
	} damage[] = { { FIRST, 5, RAISE }, { FIRST, 5, LOWER }, { FIRST, LAST, RAISE }, { FIRST, LAST, LOWER },
		{ SECOND, 0, RAISE }, { SECOND, 0, LOWER }, { "00000000000000000400.log", LAST, LOWER } };
	struct st_suspicion suspicion;

	spoil(damage[_i / 2].file, damage[_i / 2].batch * EACH + EPOCH_LOW, damage[_i / 2].bits);
	if (_i % 2 == 0) {
		scratch_crash();
		ck_assert(st_dir_take_suspicion(x.dir, &suspicion));
	} else {
		import_with(NULL);
	}
	ck_assert_int_eq(st_log_end(x.log), END);
	ck_assert_int_eq(st_log_last_epoch(x.log), EPOCH);
	for (int64_t offset = 0; offset < END; offset += 2)
		ck_assert_int_eq(st_log_epoch_at(x.log, offset), EPOCH);
}
END_TEST

START_TEST(a_fetch_from_a_gap_sends_the_scrub_to_the_damaged_segment)
{
	struct st_suspicion suspicion;

	ck_assert_int_eq(st_log_roll(x.log, END + 10), RK_OK);
	for (int64_t offset = END + 10; offset < END + 20; offset += 2)
		copy_in(offset);
	restart();
	ck_assert_int_eq(fetch(0), 0);
	spoil("00000000000000000610.log", EPOCH_LOW, 64);
	ck_assert_int_eq(fetch(END), -1);
	ck_assert(st_dir_take_suspicion(x.dir, &suspicion));
	ck_assert_int_eq(suspicion.offset, END + 10);
}
END_TEST

START_TEST(producers_are_replayed_from_a_batch_with_a_doubtful_epoch)
{
	spoil(SECOND, EPOCH_LOW, 64);
	ck_assert_int_eq(st_log_load_producers(x.log, 2 * PER_SEGMENT, INT64_MAX), RK_OK);
	ck_assert_int_eq(fetch(2 * PER_SEGMENT), -1);
}
END_TEST

START_TEST(the_manifest_outweighs_leader_epoch_checkpoint)
{
	static const char *const wrong[] = { "0\n2\n3 0\n5 620\n", "0\n3\n3 0\n4 200\n5 620\n", "0\n3\n3 0\n4 601\n5 620\n",
		"0\n3\n3 0\n4 610\n5 620\n", "0\n3\n1 0\n4 600\n5 620\n", "0\n1\n5 0\n" };
	char path[PATH_MAX];
	int32_t epoch;
	int64_t end;

	for (int64_t offset = END; offset < END + 40; offset += 2) {
		uint8_t *batch = (uint8_t *)(uintptr_t)batch_at(offset).at;
		batch[EPOCH_LOW] = offset < END + 20 ? 4 : 5;
		ck_assert_int_eq(st_log_append_as_is(x.log, batch, EACH, x.w.now_ms), RK_OK);
	}
	sync_all();
	ck_assert(st_log_file(x.log, "leader-epoch-checkpoint", path));
	scratch_stop();
	ck_assert_int_eq(rk_env_spill(&x.w.env, path, wrong[_i], (uint32_t)strlen(wrong[_i])), RK_OK);
	scratch_start();
	st_log_begin_epoch(x.log, 9);
	ck_assert_int_eq(st_log_epoch_end(x.log, EPOCH, &epoch, &end), RK_OK);
	ck_assert(epoch == EPOCH && end == END);
	ck_assert_int_eq(st_log_last_epoch(x.log), 9);
	restart();
	ck_assert_int_eq(st_log_epoch_at(x.log, END), 4);
}
END_TEST

START_TEST(one_damaged_batch_does_not_replace_the_checkpoint)
{
	scratch_stop();
	spoil("00000000000000000400.log", (PER_SEGMENT - 1) * EACH + EPOCH_LOW, 4);
	scratch_start();
	ck_assert_int_eq(st_log_epoch_at(x.log, END - 1), EPOCH);
}
END_TEST

static void
copy_in_epoch(int64_t from, int64_t end, uint8_t epoch)
{
	for (int64_t offset = from; offset < end; offset += 2) {
		uint8_t *batch = (uint8_t *)(uintptr_t)batch_at(offset).at;
		batch[EPOCH_LOW] = epoch;
		ck_assert_int_eq(st_log_append_as_is(x.log, batch, EACH, x.w.now_ms), RK_OK);
	}
	sync_all();
}

/* The last batch of an epoch seems to reach into the next one, at the end of a segment or inside one. */
START_TEST(a_damaged_last_offset_does_not_replace_the_checkpoint)
{
	int64_t boundary = END + 2 * _i, end;
	int32_t epoch;

	copy_in_epoch(END, boundary, EPOCH);
	copy_in_epoch(boundary, 2 * END, EPOCH + 1);
	scratch_stop();
	spoil(_i == 0 ? "00000000000000000400.log" : "00000000000000000600.log",
	    (boundary / 2 - 1) % PER_SEGMENT * EACH + LAST_DELTA_LOW, 8);
	scratch_start();
	ck_assert_int_eq(st_log_epoch_end(x.log, EPOCH, &epoch, &end), RK_OK);
	ck_assert_int_eq(end, boundary);
}
END_TEST

/* The checkpoint ends an epoch one batch early. The index names that batch in one of the runs. */
START_TEST(every_reader_can_begin_at_a_batch_that_the_checkpoint_mislabels)
{
	int64_t last = END + 2 * _i, end = 2 * END;
	struct rk_str text = rk_arena_print(&x.arena, "0\n2\n3 0\n4 %" PRId64 "\n", last), got;
	struct st_stamp stamp;
	struct st_walk walk;
	struct rk_out out;

	copy_in_epoch(END, last + 2, EPOCH);
	copy_in_epoch(last + 2, end, EPOCH + 1);
	import_with(text.at);
	ck_assert_int_eq(fetch(last + 1), last);
	ck_assert_int_eq(st_log_load(x.log, last, end, 1, &x.arena, &got), RK_OK);
	st_walk_begin(&walk, x.log, end, true);
	ck_assert_int_eq(st_walk_to(&walk, last), RK_OK);
	rk_out_init(&out, &x.arena);
	ck_assert_int_eq(st_log_read(x.log, last, end, EACH, true, &out), RK_OK);
	rk_out_drop(&out);
	ck_assert_int_eq(st_log_find_time(x.log, 1001 + last, end, &stamp), RK_OK);
	ck_assert_int_eq(stamp.offset, last + 1);
}
END_TEST

/* A crash after the new segment was made would otherwise leave a remote range with the former epochs. */
START_TEST(a_tiered_log_forgets_its_epochs_before_it_restarts)
{
	x.rules.tiered = true;
	ck_assert_int_eq(mkdir(file_of("00000000000000001000.log"), 0700), 0);
	ck_assert_int_ne(st_log_restart(x.log, 1000), RK_OK);
	ck_assert(x.log->entry->epochs.count == 0 && x.dir->manifest->durable >= x.dir->manifest->retracts);
}
END_TEST

/* The process dies before the manifest has the epoch. The cleaner's new CRC of its first batch gives no other ID. */
START_TEST(every_copy_of_an_epoch_has_the_same_id)
{
	uint8_t *batch = (uint8_t *)(uintptr_t)batch_at(END).at;

	kp_batch_set_epoch(batch, EPOCH + 1);
	ck_assert_int_eq(st_log_append_as_is(x.log, batch, EACH, x.w.now_ms), RK_OK);
	uint32_t id = st_log_epoch_id(x.log, EPOCH + 1);
	scratch_crash();
	ck_assert(id != 0 && st_log_epoch_id(x.log, EPOCH + 1) == id);
	batch[CRC_LOW] ^= 1;
	ck_assert_uint_eq(st_epoch_id(batch), id);
	ck_assert_int_eq(st_log_leap(x.log, END + 10), RK_OK);
	copy_in_epoch(END + 10, END + 12, EPOCH + 2);
	ck_assert_uint_eq(st_log_epoch_id(x.log, EPOCH + 2), 0); /* it may have begun in the gap */
}
END_TEST

START_TEST(a_log_keeps_the_last_epoch_of_its_deleted_records)
{
	ck_assert_int_eq(st_log_set_start(x.log, END), RK_OK);
	ck_assert_int_eq(st_log_save(x.log), RK_OK);
	(_i == 0 ? scratch_crash : restart)();
	ck_assert_int_eq(st_log_record_epoch(x.log), EPOCH);
	ck_assert_int_eq(st_log_epoch_at(x.log, END), EPOCH);
}
END_TEST

START_TEST(an_import_rebuilds_epochs_that_the_last_batch_contradicts)
{
	copy_in_epoch(END, END + 4, EPOCH + 1);
	import_with(_i == 0 ? "0\n1\n3 0\n" : _i == 1 ? "0\n2\n3 0\n7 600\n" : "0\n2\n3 0\n4 6");
	for (int k = 0; k < 2; k++, restart())
		ck_assert(st_log_epoch_at(x.log, END - 1) == EPOCH && st_log_epoch_at(x.log, END) == EPOCH + 1);
}
END_TEST

/* One of the two batches around the beginning of an epoch gets the other's epoch, or the last batch gets a later one.
 * Even cases recover those batches after a crash. */
START_TEST(a_damaged_epoch_is_restored_from_the_manifest)
{
	static const struct {
		int32_t batch;
		uint8_t bits;
	} damage[] = { { 1, 3 ^ 4 }, { 2, 3 ^ 4 }, { 3, 64 } };
	int64_t offset = END + 2 * damage[_i / 2].batch;

	copy_in_epoch(END, END + 4, EPOCH);
	copy_in_epoch(END + 4, END + 8, EPOCH + 1);
	uint32_t id = st_log_epoch_id(x.log, EPOCH + 1);
	ck_assert_int_eq(_i < 4 ? st_manifest_commit(x.dir) : st_log_save(x.log), RK_OK);
	spoil("00000000000000000600.log", damage[_i / 2].batch * EACH + EPOCH_LOW, damage[_i / 2].bits);
	(_i % 2 == 0 ? scratch_crash : restart)();
	ck_assert(st_log_epoch_at(x.log, END + 3) == EPOCH && st_log_epoch_at(x.log, END + 4) == EPOCH + 1);
	ck_assert(id != 0 && st_log_epoch_id(x.log, EPOCH + 1) == id && st_log_last_epoch(x.log) == EPOCH + 1);
	ck_assert_int_eq(fetch(offset), -1);
	struct st_damage d = { .segment = END, .pos = (uint32_t)damage[_i / 2].batch * EACH, .len = EACH,
		.first_offset = offset, .end_offset = offset + 2, .fault = ST_BAD_EPOCH };
	ck_assert(st_damage_add(x.log, &d));
	ck_assert_int_eq(st_log_repair_epoch(x.log, &d), RK_OK);
	ck_assert_int_eq(fetch(offset), offset);
}
END_TEST

/* Kafka writes such a file after a folder was copied into a new cluster. */
START_TEST(a_log_whose_epochs_began_again_keeps_its_checkpoint)
{
	copy_in_epoch(END, END + 2, 0);
	import_with("0\n1\n0 600\n");
	ck_assert_int_eq(st_log_epoch_at(x.log, END), 0);
}
END_TEST

/* The search for the largest remaining timestamp begins at the first index entry. */
START_TEST(a_truncation_survives_a_damaged_index_entry)
{
	copy_in_epoch(END, END + 40, EPOCH);
	for (int64_t offset = END + 40; offset < END + 160; offset += 2) {
		uint8_t *old = (uint8_t *)(uintptr_t)batch_at(0).at;
		rk_put64(old, (uint64_t)offset);
		ck_assert_int_eq(st_log_append_as_is(x.log, old, EACH, x.w.now_ms), RK_OK);
	}
	copy_in_epoch(END + 160, END + 162, EPOCH);
	scratch_stop();
	spoil("00000000000000000600.index", 4, 1);
	scratch_start();
	ck_assert_int_eq(st_log_truncate(x.log, END + 160), RK_OK);
}
END_TEST

int
main(void)
{
	Suite *s = suite_create("order");
	TCase *t = tcase_create("order");

	tcase_add_checked_fixture(t, begin, scratch_end);
	tcase_set_timeout(t, 60);
	tcase_add_loop_test(t, a_fetch_refuses_a_damaged_header_and_serves_the_rest, 0, 4);
	tcase_add_loop_test(t, a_checked_read_does_not_trust_a_remembered_position, 0, 4);
	tcase_add_test(t, a_checked_read_waits_for_one_prefetch);
	tcase_add_test(t, a_length_that_spans_the_next_batches_is_not_taken_for_a_hole);
	tcase_add_test(t, a_rebuilt_index_reaches_past_a_damaged_base_offset);
	tcase_add_loop_test(t, a_log_opens_with_a_damaged_base_offset_after_its_last_index_entry, 0, 2);
	tcase_add_test(t, holes_are_accepted_whatever_the_cleanup_policy);
	tcase_add_test(t, a_load_ends_before_a_damaged_base_offset);
	tcase_add_loop_test(t, a_read_ends_before_any_damaged_byte, 0, 2);
	tcase_add_test(t, a_share_group_gets_no_damaged_batch);
	tcase_add_test(t, the_tail_is_served_without_being_read);
	tcase_add_test(t, a_backlog_is_checked_ahead_of_its_reader);
	tcase_add_test(t, nothing_is_checked_ahead_of_a_reader_that_comes_back_late);
	tcase_add_test(t, short_checks_count_against_the_budget);
	tcase_add_test(t, a_hung_check_leaves_the_budget_to_others);
	tcase_add_loop_test(t, a_log_with_a_damaged_end_takes_no_records_until_it_is_repaired, 0, 2);
	tcase_add_loop_test(t, a_search_by_time_skips_no_batch_with_a_damaged_timestamp, 0, 2);
	tcase_add_test(t, a_check_does_not_outlive_a_truncation);
	tcase_add_test(t, a_response_starts_no_more_checks_than_it_can_take);
	tcase_add_test(t, a_walk_ends_before_a_damaged_base_offset);
	tcase_add_test(t, a_search_by_time_returns_no_damaged_offset);
	tcase_add_loop_test(t, the_cleaner_stops_at_a_damaged_base_offset, 0, 2);
	tcase_add_loop_test(t, recovery_cuts_before_a_raised_base_offset, 0, 2);
	tcase_add_test(t, the_recovery_point_bounds_the_last_batch);
	tcase_add_test(t, a_fetch_from_a_gap_sends_the_scrub_to_the_damaged_segment);
	tcase_add_test(t, producers_are_replayed_from_a_batch_with_a_doubtful_epoch);
	tcase_add_loop_test(t, recovery_does_not_adopt_a_damaged_epoch, 0, 14);
	tcase_add_loop_test(t, the_manifest_outweighs_leader_epoch_checkpoint, 0, 6);
	tcase_add_test(t, one_damaged_batch_does_not_replace_the_checkpoint);
	tcase_add_loop_test(t, a_damaged_last_offset_does_not_replace_the_checkpoint, 0, 3);
	tcase_add_loop_test(t, every_reader_can_begin_at_a_batch_that_the_checkpoint_mislabels, 15, 19);
	tcase_add_test(t, a_tiered_log_forgets_its_epochs_before_it_restarts);
	tcase_add_test(t, every_copy_of_an_epoch_has_the_same_id);
	tcase_add_loop_test(t, a_log_keeps_the_last_epoch_of_its_deleted_records, 0, 2);
	tcase_add_loop_test(t, an_import_rebuilds_epochs_that_the_last_batch_contradicts, 0, 3);
	tcase_add_loop_test(t, a_damaged_epoch_is_restored_from_the_manifest, 0, 6);
	tcase_add_test(t, a_log_whose_epochs_began_again_keeps_its_checkpoint);
	tcase_add_test(t, a_truncation_survives_a_damaged_index_entry);
	suite_add_tcase(s, t);
	SRunner *r = srunner_create(s);
	srunner_run_all(r, CK_NORMAL);
	int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed == 0 ? 0 : 1;
}
