/* t_compact.c - compaction: what may go goes, what must stay stays, whatever happens between. */
#include <lz4frame.h>
#include <zstd.h>
#include "tests/storage/log_help.h"
#include "storage/log/compact_in.h"
#include "storage/log/retired.h"
#include "base/mem.h"

enum { DAY = 86400000 };

static struct st_compact_rules how;
static struct st_compacted told;
static uint32_t segment_max; /* in place of 2 GiB; 0: no */

static void
begin(void)
{
	scratch_begin();
	x.rules.compact = true;
	x.rules.delete_old = false;
	x.rules.segment_bytes = 4000;
	scratch_log();
	segment_max = 0;
	how = (struct st_compact_rules){ .delete_retention_ms = DAY, .table_bytes = 1 << 20, .table_full = 0.9,
		.slice_bytes = 3000, .max_lag_ms = INT64_MAX };
}

/* One record; value NULL: a tombstone. */
static int64_t
put(const char *key, const char *value, enum kp_codec codec)
{
	struct kp_build b;

	kp_build_start(&b, &x.arena, 0, (int16_t)codec, x.w.wall_ms);
	kp_build_add(&b, x.w.wall_ms, rk_str_of(key), value == NULL ? RK_STR_NULL : rk_str_of(value));
	return append(kp_build_end(&b, -1, -1, -1, -1), 1);
}

static void
put_many(const char *prefix, int keys, int times, enum kp_codec codec)
{
	char key[32], value[120];

	for (int t = 0; t < times; t++)
		for (int k = 0; k < keys; k++) {
			snprintf(key, sizeof key, "%s%d", prefix, k);
			snprintf(value, sizeof value, "value %d of %s, long enough that segments fill up after a while", t, key);
			put(key, value, codec);
		}
}

static void
roll(void)
{
	sync_all();
	ck_assert_int_eq(st_log_roll(x.log, st_log_end(x.log)), RK_OK);
	put("active", "record", KP_NONE);
	sync_all();
}

static enum rk_err step_err;
static void
stepped(void *arg, enum rk_err err)
{
	step_err = err;
	*(bool *)arg = true;
}

static bool
step(struct st_compact *c)
{
	bool done = false;

	st_compact_step(c, stepped, &done);
	ck_assert(!done); /* never from inside */
	posix_pump(&x.w);
	ck_assert(done);
	return st_compact_over(c);
}

static void
compact(void)
{
	struct st_dirty d;

	sync_all();
	ck_assert_int_eq(st_compact_look(x.log, &how, st_log_end(x.log), x.w.wall_ms, &d), RK_OK);
	struct st_compact *c = st_compact_begin(x.log, &how, &d, x.w.wall_ms);
	ck_assert_ptr_nonnull(c);
	c->segment_max = segment_max > 0 ? segment_max : c->segment_max;
	while (!st_compact_over(c) && !step(c))
		;
	told = st_compact_end(c);
}

/* Every record there is, as "key=value@offset "... in the arena. */
static const char *
contents(void)
{
	struct rk_arena a;
	struct rk_str bytes;
	char *text = rk_arena_raw(&x.arena, 1 << 20), *p = text;

	*p = 0;
	rk_arena_init(&a, 64 << 20);
	for (int64_t at = st_log_start(x.log); at < st_log_end(x.log);) {
		ck_assert_int_eq(st_log_load(x.log, at, st_log_end(x.log), 1 << 20, &a, &bytes), RK_OK);
		ck_assert_int_gt(bytes.len, 0);
		for (int32_t n = 0; n < bytes.len; n += (int32_t)kp_batch_bytes(bytes.at + n)) {
			const uint8_t *b = (const uint8_t *)bytes.at + n;
			struct kp_records_iter it;
			struct kp_record r;
			struct rk_str plain = { (const char *)b + KP_BATCH_HEAD, (int32_t)kp_batch_bytes(b) - KP_BATCH_HEAD };
			enum kp_codec codec = (enum kp_codec)(kp_batch_attr(b) & KP_ATTR_CODEC);
			ck_assert_int_eq(kp_batch_check(b, (size_t)(bytes.len - n)), RK_OK);
			if (codec != KP_NONE)
				ck_assert_int_eq(kp_inflate_all(codec, plain.at, (size_t)plain.len, 1 << 20, &a, &plain), RK_OK);
			kp_records_start(&it, b, codec == KP_NONE ? NULL : (const uint8_t *)plain.at, (size_t)plain.len);
			while (kp_records_next(&it, &r)) {
				if (kp_batch_attr(b) & KP_ATTR_CONTROL)
					p += sprintf(p, "marker@%" PRId64 " ", r.offset);
				else
					p += sprintf(p, "%.*s=%.*s@%" PRId64 " ", r.key.len, r.key.at, r.value.len < 0 ? 4 : r.value.len,
					    r.value.len < 0 ? "null" : r.value.at, r.offset);
			}
			ck_assert(!it.bad);
			at = kp_batch_last(b) + 1;
		}
	}
	rk_arena_free(&a);
	return text;
}

static uint32_t
count_of(const char *what)
{
	uint32_t n = 0;

	for (const char *p = contents(); (p = strstr(p, what)) != NULL; p++)
		n++;
	return n;
}

START_TEST(of_each_key_the_last_record_stays_with_its_offset)
{
	put("a", "1", KP_NONE), put("b", "1", KP_NONE), put("a", "2", KP_NONE), put("c", "1", KP_NONE);
	put("b", "2", KP_NONE);
	roll();
	compact();
	ck_assert_int_eq(told.err, RK_OK);
	ck_assert_int_eq(told.end, 5);
	ck_assert_str_eq(contents(), "a=2@2 c=1@3 b=2@4 active=record@5 ");
	ck_assert_uint_eq(told.records_kept, 3);
	check_indexes();
}
END_TEST

START_TEST(the_active_segment_and_what_is_young_are_left_alone)
{
	struct st_dirty d;

	put("a", "1", KP_NONE), put("a", "2", KP_NONE);
	sync_all();
	ck_assert_int_eq(st_compact_look(x.log, &how, 2, x.w.wall_ms, &d), RK_OK);
	ck_assert_uint_eq(d.dirty_bytes, 0);
	roll();
	how.min_lag_ms = how.max_lag_ms = 1000;
	ck_assert_int_eq(st_compact_look(x.log, &how, 2, x.w.wall_ms, &d), RK_OK);
	ck_assert_uint_eq(d.dirty_bytes, 0);
	x.w.wall_ms += 1001;
	ck_assert_int_eq(st_compact_look(x.log, &how, 2, x.w.wall_ms, &d), RK_OK);
	ck_assert_uint_gt(d.dirty_bytes, 0);
	ck_assert_int_eq(d.oldest_ms, x.w.wall_ms - 1001);
	ck_assert_int_eq(st_compact_look(x.log, &how, 1, x.w.wall_ms, &d), RK_OK);
	ck_assert_int_eq(d.end, 0); /* not past the last stable offset, and no segment in part */
}
END_TEST

START_TEST(the_oldest_dirty_segment_counts_wherever_it_lies)
{
	int64_t now = x.w.wall_ms;
	struct st_dirty d;

	put("a", "1", KP_NONE), put("a", "2", KP_NONE);
	roll(); /* and "active" begins the next one */
	x.w.wall_ms = now - 5000, put("a", "3", KP_NONE);
	roll();
	x.w.wall_ms = now - 9000, roll();
	x.w.wall_ms = 0, roll();
	x.w.wall_ms = now - 20000, roll();
	ck_assert_int_eq(st_compact_look(x.log, &how, st_log_end(x.log), now, &d), RK_OK);
	ck_assert_int_eq(d.oldest_ms, -1); /* nobody asked */
	how.max_lag_ms = 1000;
	ck_assert_int_eq(st_compact_look(x.log, &how, st_log_end(x.log), now, &d), RK_OK);
	ck_assert_int_eq(d.oldest_ms, now - 9000); /* neither the one of time 0, nor the active one */
	how.min_lag_ms = 1;
	ck_assert_int_eq(st_compact_look(x.log, &how, st_log_end(x.log), now, &d), RK_OK);
	ck_assert_int_eq(d.oldest_ms, now - 9000); /* though nothing may be cleaned yet */
	ck_assert_uint_eq(d.dirty_bytes, 0);
	how.min_lag_ms = 0;
	x.w.wall_ms = now;
	compact();
	ck_assert_int_eq(told.err, RK_OK);
	ck_assert_int_eq(st_compact_look(x.log, &how, st_log_end(x.log), now, &d), RK_OK);
	ck_assert_int_eq(d.oldest_ms, -1); /* clean: no longer dirty */
}
END_TEST

START_TEST(a_segment_that_is_dirty_in_part_counts_on_both_sides)
{
	struct st_dirty d;

	put_many("k", 4, 2, KP_NONE);
	roll();
	ck_assert_int_eq(st_log_set_start(x.log, 3), RK_OK);
	ck_assert_int_eq(st_compact_look(x.log, &how, st_log_end(x.log), x.w.wall_ms, &d), RK_OK);
	ck_assert_int_eq(d.first, 3);
	ck_assert_uint_gt(d.dirty_bytes, 0);
	ck_assert_uint_eq(d.clean_bytes, d.dirty_bytes);
}
END_TEST

START_TEST(the_table_of_keys_fills_up_to_its_share)
{
	const uint64_t seed[2] = { 1, 2 };
	static const struct {
		double full;
		int fit;
	} share[] = { { 0.9, 90 }, { 0.5, 50 }, { 1, 99 }, { 7, 99 }, { 0, 0 }, { -1, 0 } };
	struct st_keys k = { .slot = NULL };
	char key[16];

	for (size_t i = 0; i < sizeof share / sizeof *share; i++) {
		int n = 0;
		ck_assert(st_keys_init(&k, 1000, 100 * sizeof *k.slot, share[i].full, seed));
		do
			snprintf(key, sizeof key, "k%d", n);
		while (st_keys_put(&k, rk_str_of(key), n) && ++n);
		ck_assert_int_eq(n, share[i].fit);
		ck_assert_int_eq(st_keys_get(&k, rk_str_of("never")), -1); /* a full table is searched to an end, too */
		st_keys_free(&k);
	}
}
END_TEST

START_TEST(many_segments_become_few_with_any_codec)
{
	for (enum kp_codec codec = KP_NONE; codec <= KP_ZSTD; codec++)
		put_many("k", 20, 12, codec);
	roll();
	uint32_t before = x.log->hot->count;
	int64_t end = st_log_end(x.log);
	compact();
	ck_assert_int_eq(told.err, RK_OK);
	ck_assert_uint_eq(told.records_kept, 20);
	ck_assert_uint_eq(count_of("value 11"), 20);
	ck_assert_int_eq(st_log_end(x.log), end);
	/* Neighbours are joined by the sizes they have, so with the next round. */
	roll();
	compact();
	end++;
	ck_assert_uint_lt(x.log->hot->count, before / 8);
	check_indexes();
	scratch_crash();
	ck_assert_uint_eq(count_of("value 11"), 20);
	ck_assert_int_eq(st_log_end(x.log), end);
}
END_TEST

START_TEST(a_round_goes_on_where_the_last_one_ended)
{
	struct st_dirty d;

	put_many("k", 30, 3, KP_NONE);
	roll();
	compact();
	int64_t clean = told.end;
	ck_assert_int_eq(st_compact_look(x.log, &how, st_log_end(x.log), x.w.wall_ms, &d), RK_OK);
	ck_assert_int_eq(d.first, clean);
	ck_assert_uint_eq(d.dirty_bytes, 0);
	put_many("k", 10, 2, KP_NONE);
	roll();
	scratch_stop();
	scratch_start();
	ck_assert_int_eq(st_compact_look(x.log, &how, st_log_end(x.log), x.w.wall_ms, &d), RK_OK);
	ck_assert_int_eq(d.first, clean); /* the checkpoint has it */
	compact();
	ck_assert_uint_eq(told.records_kept, 31); /* and the first "active" */
	ck_assert_uint_eq(count_of("value 2"), 20);
	ck_assert_uint_eq(count_of("value 1"), 10);
}
END_TEST

START_TEST(a_small_table_takes_several_rounds)
{
	how.table_bytes = 64 * 24;
	put_many("k", 300, 2, KP_LZ4);
	roll();
	int rounds = 0;
	do {
		int64_t was = told.end;
		compact();
		ck_assert_int_eq(told.err, RK_OK);
		ck_assert(rounds == 0 || told.end > was);
		rounds++;
	} while (told.end < 600);
	ck_assert_int_ge(rounds, 10);
	ck_assert_uint_eq(count_of("value 1"), 300);
	ck_assert_uint_eq(count_of("value 0"), 0);
}
END_TEST

START_TEST(a_tombstone_stays_until_its_horizon)
{
	put("a", "1", KP_NONE), put("b", "1", KP_GZIP), put("a", NULL, KP_NONE), put("b", NULL, KP_GZIP);
	roll();
	compact();
	ck_assert_str_eq(contents(), "a=null@2 b=null@3 active=record@4 ");
	x.w.wall_ms += DAY - 1;
	put("c", "1", KP_NONE);
	roll();
	compact();
	ck_assert_uint_eq(count_of("=null"), 2);
	x.w.wall_ms += 2;
	put("d", "1", KP_NONE);
	roll();
	compact();
	ck_assert_uint_eq(count_of("=null"), 0);
	ck_assert_uint_eq(count_of("c=1"), 1);
}
END_TEST

START_TEST(a_tombstone_may_stay_for_ever)
{
	how.delete_retention_ms = _i == 0 ? INT64_MAX : INT64_C(9223372036854);
	put("a", "1", KP_NONE), put("a", NULL, KP_NONE);
	for (int i = 0; i < 2; i++) {
		roll();
		compact();
		ck_assert_uint_eq(count_of("a=null"), 1);
	}
	how.delete_retention_ms = DAY;
	for (int i = 0; i < 2; i++, x.w.wall_ms += DAY + 1) {
		roll();
		compact();
	}
	ck_assert_uint_eq(count_of("a=null"), 0);
}
END_TEST

/* The first batch of the log as it is now. */
static const uint8_t *
first_batch(void)
{
	struct rk_str bytes;

	ck_assert_int_eq(st_log_load(x.log, st_log_start(x.log), st_log_end(x.log), 1 << 20, &x.arena, &bytes), RK_OK);
	return (const uint8_t *)bytes.at;
}

START_TEST(a_thinned_batch_is_dated_by_its_first_record)
{
	struct kp_build b;
	int64_t then = x.w.wall_ms;

	kp_build_start(&b, &x.arena, 0, 0, then);
	for (int i = 0; i < 3; i++)
		kp_build_add(&b, then + i * 10, rk_str_of(i == 0 ? "a" : i == 1 ? "b" : "c"), rk_str_of("1"));
	append(kp_build_end(&b, -1, -1, -1, -1), 3);
	put("a", "2", KP_NONE);
	roll();
	compact();
	ck_assert_int_eq(kp_batch_count(first_batch()), 2);
	ck_assert_int_eq(kp_batch_base(first_batch()), 0);
	ck_assert_int_eq(kp_batch_base_ms(first_batch()), then + 10);
	ck_assert_int_eq(kp_batch_max_ms(first_batch()), then + 20);
}
END_TEST

START_TEST(the_times_of_records_are_kept_beside_a_horizon)
{
	struct st_stamp s;
	int64_t then = x.w.wall_ms;

	put("a", NULL, KP_NONE);
	x.w.wall_ms += 5000;
	roll();
	compact();
	ck_assert_int_eq(st_log_find_time(x.log, then - 10, st_log_end(x.log), &s), RK_OK);
	ck_assert_int_eq(s.offset, 0);
	ck_assert_int_eq(s.ms, then);
}
END_TEST

static int64_t
txn_put(int64_t producer, int32_t seq, const char *key, const char *value)
{
	struct kp_build b;

	kp_build_start(&b, &x.arena, 0, KP_ATTR_TXN, x.w.wall_ms);
	kp_build_add(&b, x.w.wall_ms, rk_str_of(key), rk_str_of(value));
	return append(kp_build_end(&b, -1, producer, 0, seq), 1);
}

START_TEST(aborted_records_go_and_do_not_hide_others)
{
	struct rk_arena a;
	struct st_aborted *all;
	uint32_t n;

	txn_put(1, 0, "a", "good");
	append(marker_of(1, 0, false), 1);
	txn_put(2, 0, "a", "bad"), txn_put(1, 1, "b", "good"), txn_put(2, 1, "c", "bad");
	append(marker_of(2, 0, true), 1);
	append(marker_of(1, 0, false), 1);
	txn_put(2, 2, "d", "good");
	append(marker_of(2, 0, false), 1);
	roll();
	compact();
	ck_assert_uint_eq(count_of("bad"), 0);
	ck_assert_uint_eq(count_of("good"), 3);
	ck_assert_uint_eq(count_of("marker"), 4); /* their records were there until now */
	rk_arena_init(&a, 1 << 20);
	ck_assert_int_eq(st_log_aborted(x.log, 0, 7, &a, &all, &n), RK_OK);
	ck_assert_uint_eq(n, 1);
	ck_assert_int_eq(all[0].producer_id, 2);
	rk_arena_free(&a);
	/* Newer values, and the horizon over: the markers whose records are gone go too. */
	x.w.wall_ms += DAY + 1;
	put("a", "new", KP_NONE);
	roll();
	compact();
	ck_assert_uint_eq(count_of("a=new"), 1);
	for (int i = 0; i < 2; i++) {
		ck_assert_uint_eq(count_of("marker"), 4 - (uint32_t)i); /* a round finds one alone, the next but one lets it go */
		x.w.wall_ms += DAY + 1;
		put("e", "1", KP_NONE);
		roll();
		compact();
	}
	ck_assert_uint_eq(count_of("marker"), 2); /* those of b and d, whose records stay */
}
END_TEST

START_TEST(a_marker_above_the_high_watermark_delays_compaction_after_a_restart_or_a_move)
{
	struct st_dirty d;

	txn_put(1, 0, "a", "undecided");
	roll();
	how.high = append(marker_of(1, 0, true), 1);
	sync_all();
	if (_i == 0) {
		ck_assert_int_eq(st_log_snapshot(x.log), RK_OK);
		ck_assert_int_eq(st_log_load_producers(x.log, st_log_end(x.log), INT64_MAX), RK_OK);
	} else {
		st_producers_stable_up_to(st_log_producers(x.log), how.high);
	}
	ck_assert_int_eq(st_log_first_unstable(x.log, how.high), _i == 0 ? 0 : how.high); /* a snapshot keeps it */
	ck_assert_int_eq(st_compact_look(x.log, &how, how.high, x.w.wall_ms, &d), RK_OFFSET_NOT_AVAILABLE);
	how.high++;
	compact();
	ck_assert_uint_eq(count_of("undecided"), 0);
}
END_TEST

static uint32_t
aborted_count(void)
{
	struct st_aborted *all;
	uint32_t count;

	ck_assert_int_eq(st_log_aborted(x.log, 0, st_log_end(x.log), &x.arena, &all, &count), RK_OK);
	return count;
}

START_TEST(a_transaction_stays_aborted_when_the_key_map_fills_before_it)
{
	x.rules.segment_bytes = 1 << 20;
	how.table_bytes = 64 * 24;
	put("a", "old", KP_NONE), put("a", "committed", KP_NONE);
	put_many("k", 80, 1, KP_NONE);
	int64_t first = txn_put(1, 0, "a", "aborted");
	append(marker_of(1, 0, true), 1);
	roll();
	compact();
	ck_assert(told.err == RK_OK && told.end < first);
	ck_assert_uint_eq(aborted_count(), 1);
	compact();
	ck_assert_uint_eq(count_of("a=committed"), 1);
	ck_assert_uint_eq(count_of("a=aborted"), 0);
}
END_TEST

/* The key map fills nowhere, before the transaction, or between its record and its marker. */
START_TEST(an_abort_that_the_index_lacks_is_restored_from_its_marker)
{
	x.rules.segment_bytes = 1 << 20;
	how.table_bytes = 64 * 24;
	put("a", "committed", KP_NONE);
	put_many("k", _i == 1 ? 80 : 0, 1, KP_NONE);
	txn_put(1, 0, "a", "aborted");
	put_many("k", _i == 2 ? 80 : 0, 1, KP_NONE);
	append(marker_of(1, 0, true), 1);
	roll();
	scratch_stop();
	cut_file("00000000000000000000.txnindex", 0);
	scratch_start();
	for (int round = 0; round < 2; round++) {
		compact();
		ck_assert_int_eq(told.err, RK_OK);
		ck_assert_uint_eq(count_of("a=committed"), 1);
		ck_assert_uint_eq(aborted_count(), 1);
	}
	ck_assert_uint_eq(count_of("a=aborted"), 0);
}
END_TEST

START_TEST(a_restored_abort_begins_in_a_segment_that_is_already_clean)
{
	txn_put(1, 0, "a", "aborted");
	roll();
	compact();
	txn_put(1, 1, "b", "aborted");
	append(marker_of(1, 0, true), 1);
	roll();
	scratch_stop();
	cut_file("00000000000000000001.txnindex", 0);
	scratch_start();
	compact();
	roll();
	compact();
	ck_assert_uint_eq(count_of("aborted"), 0);
}
END_TEST

/* The segment with the commit marker is lost. The aborted transaction has no record here, or has lost its entry. */
START_TEST(no_abort_is_restored_across_a_gap)
{
	txn_put(1, 0, "a", "committed");
	roll();
	append(marker_of(1, 0, false), 1);
	roll();
	if (_i == 1)
		txn_put(1, 1, "a", "aborted");
	append(marker_of(1, 0, true), 1);
	roll();
	scratch_stop();
	posix_remove(file_of("00000000000000000001.log"));
	if (_i == 1)
		cut_file("00000000000000000003.txnindex", 0);
	scratch_start();
	for (int round = 0; round < 2; round++) {
		compact();
		ck_assert_int_eq(told.err, RK_OK);
		ck_assert_uint_eq(count_of("a=committed"), 1);
		ck_assert_uint_eq(count_of("a=aborted"), 0);
		ck_assert_uint_eq(aborted_count(), (uint32_t)_i);
		roll();
	}
}
END_TEST

START_TEST(an_open_transaction_bounds_the_round)
{
	struct st_dirty d;

	put("a", "1", KP_NONE), put("a", "2", KP_NONE);
	sync_all();
	ck_assert_int_eq(st_log_roll(x.log, 2), RK_OK);
	put("a", "3", KP_NONE);
	txn_put(7, 0, "a", "4");
	roll();
	ck_assert_int_eq(st_log_first_open(x.log), 3);
	ck_assert_int_eq(st_compact_look(x.log, &how, 3, x.w.wall_ms, &d), RK_OK);
	ck_assert_int_eq(d.end, 2); /* the segment that it begins in is left alone */
	struct st_compact *c = st_compact_begin(x.log, &how, &d, x.w.wall_ms);
	while (!step(c))
		;
	told = st_compact_end(c);
	ck_assert_int_eq(told.err, RK_OK);
	ck_assert_str_eq(contents(), "a=2@1 a=3@2 a=4@3 active=record@4 ");
}
END_TEST

START_TEST(a_producers_last_batch_leaves_its_header)
{
	int64_t base, ms;
	struct rk_str first;

	for (int32_t i = 0; i < 8; i++) {
		struct kp_build b;
		kp_build_start(&b, &x.arena, 0, 0, x.w.wall_ms);
		kp_build_add(&b, x.w.wall_ms, rk_lit("k"), rk_lit("v"));
		first = kp_build_end(&b, -1, 77, 3, i);
		append(first, 1);
	}
	put("k", "newer", KP_NONE);
	roll();
	compact();
	ck_assert_uint_eq(count_of("k="), 1);
	/* All that a start has is the log: the producer's sequence must be found in it. */
	scratch_crash();
	struct kp_build b;
	kp_build_start(&b, &x.arena, 0, 0, x.w.wall_ms);
	kp_build_add(&b, x.w.wall_ms, rk_lit("k"), rk_lit("v"));
	struct rk_str again = kp_build_end(&b, -1, 77, 3, 8);
	ck_assert_int_eq(st_producers_check(st_log_producers(x.log), again.at, &base, &ms), RK_OK);
	kp_build_start(&b, &x.arena, 0, 0, x.w.wall_ms);
	kp_build_add(&b, x.w.wall_ms, rk_lit("k"), rk_lit("v"));
	again = kp_build_end(&b, -1, 77, 3, 11);
	ck_assert_int_eq(st_producers_check(st_log_producers(x.log), again.at, &base, &ms), RK_OUT_OF_ORDER_SEQUENCE_NUMBER);
}
END_TEST

START_TEST(a_retired_producers_last_batch_leaves_its_header)
{
	struct rk_str stored;
	struct kp_build b;

	put("other", "first of the epoch", KP_NONE);
	kp_build_start(&b, &x.arena, 0, 0, x.w.wall_ms);
	kp_build_add(&b, x.w.wall_ms, rk_lit("k"), rk_lit("v"));
	append(kp_build_end(&b, -1, 77, 0, 0), 1);
	put("k", "newer", KP_NONE);
	roll();
	st_producers_retire_all(st_log_producers(x.log));
	compact();
	ck_assert_uint_eq(count_of("k="), 1);
	ck_assert_int_eq(st_log_load(x.log, 1, st_log_end(x.log), 1, &x.arena, &stored), RK_OK);
	ck_assert(kp_batch_base(stored.at) == 1 && kp_batch_producer(stored.at) == 77 && kp_batch_count(stored.at) == 0);
}
END_TEST

/* With five uncommitted batches, the producer state no longer tells which one is the last committed. */
START_TEST(a_producers_last_committed_batch_leaves_its_header)
{
	for (int32_t i = 0; i < 3; i++)
		append(log_batch_from(77, 0, i, 1, x.w.wall_ms, 0), 1);
	roll();
	how.high = st_log_end(x.log);
	for (int32_t i = 0; i < _i; i++)
		append(log_batch_from(77, 0, 3 + i, 1, x.w.wall_ms, 0), 1);
	compact();
	cut_file("00000000000000000003.snapshot", 5);
	ck_assert_int_eq(st_log_truncate(x.log, how.high), RK_OK);
	const struct st_producer *p = st_producers_get(st_log_producers(x.log), 77);
	ck_assert(p != NULL && p->count == 1 && p->batch[0].last_seq == 2);
}
END_TEST

START_TEST(the_batch_that_ends_at_the_high_watermark_leaves_its_header)
{
	put("a", NULL, KP_NONE), put("b", NULL, KP_NONE);
	roll();
	compact();
	x.w.wall_ms += DAY + 1;
	how.high = 2;
	put("c", "1", KP_NONE);
	roll();
	compact();
	ck_assert_uint_eq(count_of("=null"), 0);
	const uint8_t *second = first_batch() + KP_BATCH_HEAD; /* the first one begins a leader epoch */
	ck_assert_int_eq(kp_batch_base(second), 1);
	ck_assert_int_eq(kp_batch_count(second), 0);
}
END_TEST

/* A replica that copies the log must find each leader epoch at the offset where it began. */
START_TEST(the_first_batch_of_a_leader_epoch_leaves_its_header)
{
	struct rk_str bytes;

	for (int32_t i = 0; i < 6; i++) {
		struct kp_build b;
		kp_build_start(&b, &x.arena, 0, 0, x.w.wall_ms);
		kp_build_add(&b, x.w.wall_ms, rk_lit("k"), rk_lit("v"));
		append(kp_build_end(&b, -1, 77, 3, i), i < 3 ? 0 : 1);
	}
	for (int round = 0; round < 2; round++) {
		roll();
		compact();
		ck_assert_int_eq(st_log_load(x.log, 1, st_log_end(x.log), 1 << 20, &x.arena, &bytes), RK_OK);
		ck_assert_int_eq(kp_batch_check(bytes.at, (size_t)bytes.len), RK_OK);
		ck_assert_int_eq(kp_batch_base(bytes.at), 3);
		ck_assert_int_eq(kp_batch_epoch(bytes.at), 1);
		ck_assert_int_eq(kp_batch_count(bytes.at), 0);
		ck_assert_int_eq(kp_batch_producer(bytes.at), -1);
		ck_assert_int_eq(kp_batch_base(bytes.at + KP_BATCH_HEAD), 5);
	}
}
END_TEST

START_TEST(epoch_0_leaves_a_header_if_another_follows)
{
	struct rk_str first;
	struct kp_build b;

	for (int i = 0; i < 2; i++) {
		kp_build_start(&b, &x.arena, 0, 0, x.w.wall_ms);
		kp_build_add(&b, x.w.wall_ms, rk_lit("k"), rk_lit("v"));
		append(kp_build_end(&b, -1, -1, -1, -1), i * _i);
	}
	sync_all();
	ck_assert_int_eq(st_log_roll(x.log, 2), RK_OK);
	append(marker_of(1, 0, false), _i);
	compact();
	ck_assert_str_eq(contents(), "k=v@1 marker@2 ");
	ck_assert_int_eq(st_log_load(x.log, 0, 2, 1, &x.arena, &first), RK_OK);
	ck_assert_int_eq(kp_batch_epoch(first.at), 0);
}
END_TEST

START_TEST(an_epoch_that_was_compacted_away_ends_where_the_next_begins)
{
	int32_t epoch;
	int64_t end;
	struct rk_str bytes;
	uint8_t copy[500];

	for (int32_t i = 0; i < 6; i++) {
		struct kp_build b;
		kp_build_start(&b, &x.arena, 0, 0, x.w.wall_ms);
		kp_build_add(&b, x.w.wall_ms, rk_lit("k"), rk_lit("v"));
		append(kp_build_end(&b, -1, -1, -1, -1), i < 3 ? 0 : 1);
	}
	roll();
	compact();
	/* Kafka and earlier releases leave no header at offset 0. */
	ck_assert_int_eq(st_log_load(x.log, 1, 6, 1 << 20, &x.arena, &bytes), RK_OK);
	ck_assert_uint_le((size_t)bytes.len, sizeof copy);
	memcpy(copy, bytes.at, (size_t)bytes.len);
	scratch_end();
	begin(); /* a new replica */
	ck_assert_int_eq(st_log_append_as_is(x.log, copy, (uint32_t)bytes.len, x.w.wall_ms), RK_OK);
	ck_assert_int_eq(st_log_epoch_end(x.log, 0, &epoch, &end), RK_OK);
	ck_assert_int_eq(end, 3);
}
END_TEST

START_TEST(compaction_and_searches_stay_within_the_memory_budget)
{
	struct rk_budget *budget = &x.w.env.budget;
	struct st_stamp found;

	put("k", memset(rk_arena_get(&x.arena, 1, (4 << 20) + 1), 'v', 4 << 20), KP_ZSTD);
	put("k", "w", KP_NONE);
	roll();
	*budget = (struct rk_budget){ .limit = 1 << 20, .ceiling = 2 << 20 };
	compact();
	ck_assert_int_eq(told.err, RK_MESSAGE_TOO_LARGE);
	*budget = (struct rk_budget){ .limit = 8 << 20, .ceiling = 16 << 20, .core = 12 << 20 };
	compact();
	ck_assert_int_eq(told.err, RK_REQUEST_TIMED_OUT);
	ck_assert_int_eq(st_log_find_time(x.log, 0, 10, &found), RK_REQUEST_TIMED_OUT);
	budget->core = 0;
	ck_assert_int_eq(st_log_find_time(x.log, 0, 10, &found), RK_OK);
	compact();
	ck_assert(told.err == RK_OK && told.records_kept == 1);
	ck_assert_int_eq(rk_budget_used(budget), 0);
}
END_TEST

START_TEST(the_header_of_a_leader_epoch_does_not_hide_the_largest_timestamp)
{
	struct kp_build b;
	struct st_stamp found;

	kp_build_start(&b, &x.arena, 0, 0, x.w.wall_ms + 5);
	kp_build_add(&b, x.w.wall_ms + 5, rk_lit("k"), rk_lit("v"));
	append(kp_build_end(&b, -1, -1, -1, -1), 1);
	put("k", "w", KP_NONE);
	roll();
	compact();
	ck_assert_int_eq(st_log_find_max_time(x.log, &found), RK_OK);
	ck_assert_int_eq(found.offset, 1);
}
END_TEST

/* One raw snappy block: a literal of one period, and copies with four-byte distances. */
static size_t
snappy_of_period(uint8_t *to, const uint8_t *p, uint32_t len, uint32_t period)
{
	uint8_t *at = to;

	for (uint32_t n = len; n > 0; n >>= 7)
		*at++ = (uint8_t)(n > 127 ? n | 128 : n);
	for (uint32_t i = 0, n; i < len; i += n) {
		n = (uint32_t)rk_min(len - i, 60);
		bool repeats = i >= period && memcmp(p + i, p + i - period, n) == 0;
		uint32_t distance = htole32(period);
		*at++ = (uint8_t)((n - 1) << 2 | (repeats ? 3 : 0));
		at = repeats ? mempcpy(at, &distance, 4) : mempcpy(at, p + i, n);
	}
	return (size_t)(at - to);
}

/* A batch with key a and a value of repeating noise, which only large blocks or a large window compress. */
static struct rk_str
put_periodic(enum kp_codec codec, uint32_t period, int32_t bytes)
{
	const LZ4F_preferences_t large = { .compressionLevel = 3,
		.frameInfo = { .blockSizeID = LZ4F_max4MB, .blockMode = LZ4F_blockIndependent } };
	size_t cap = (size_t)bytes * 2, len;
	char *value = rk_arena_raw(&x.arena, (size_t)bytes), *to = rk_arena_raw(&x.arena, KP_BATCH_HEAD + cap);
	struct kp_build b;

	for (uint32_t i = 0; i < (uint32_t)bytes; i++)
		value[i] = i < period ? (char)rk_hash(&i, sizeof i, 0) : value[i - period];
	kp_build_start(&b, &x.arena, 0, 0, x.w.wall_ms);
	kp_build_add(&b, x.w.wall_ms, rk_lit("a"), rk_lit("1"));
	kp_build_add(&b, x.w.wall_ms, rk_lit("large"), (struct rk_str){ value, bytes });
	uint8_t *body = mempcpy(to, kp_build_end(&b, -1, -1, -1, -1).at, KP_BATCH_HEAD);
	if (codec == KP_LZ4) {
		len = LZ4F_compressFrame(body, cap, b.at + KP_BATCH_HEAD, b.len - KP_BATCH_HEAD, &large);
	} else if (codec == KP_ZSTD) {
		ZSTD_CCtx *z = ZSTD_createCCtx();
		ZSTD_CCtx_setParameter(z, ZSTD_c_enableLongDistanceMatching, 1);
		len = ZSTD_compress2(z, body, cap, b.at + KP_BATCH_HEAD, b.len - KP_BATCH_HEAD);
		ZSTD_freeCCtx(z);
	} else {
		len = snappy_of_period(body, b.at + KP_BATCH_HEAD, (uint32_t)b.len - KP_BATCH_HEAD, period);
	}
	rk_put16(to + 21, (uint16_t)codec);
	kp_batch_seal(to, KP_BATCH_HEAD + len);
	append((struct rk_str){ to, (int32_t)kp_batch_bytes(to) }, 1);
	return (struct rk_str){ value, bytes };
}

START_TEST(a_batch_with_large_blocks_or_a_large_window_keeps_its_size)
{
	enum kp_codec codec = (enum kp_codec)_i;
	struct rk_str value = put_periodic(codec, codec == KP_LZ4 ? 60000 : 3 << 20, 10 << 20), plain;

	put("a", "2", KP_NONE);
	roll();
	int64_t before = st_log_bytes(x.log);
	compact();
	ck_assert_int_eq(told.err, RK_OK);
	ck_assert_int_le(st_log_bytes(x.log), before + before / 10);
	const uint8_t *batch = first_batch();
	size_t len = (size_t)kp_batch_bytes(batch) - KP_BATCH_HEAD;
	ck_assert_int_eq(kp_batch_count(batch), 1);
	ck_assert_int_eq(kp_frames_check(codec, batch + KP_BATCH_HEAD, len), RK_OK);
	ck_assert_int_eq(kp_inflate_all(codec, batch + KP_BATCH_HEAD, len, INT32_MAX, &x.arena, &plain), RK_OK);
	ck_assert_int_eq(memcmp(plain.at + plain.len - 1 - value.len, value.at, (size_t)value.len), 0);
}
END_TEST

START_TEST(a_batch_or_segment_that_would_exceed_its_limit_stays_as_it_is)
{
	put_periodic(KP_SNAPPY, 100000, _i == 0 ? 20 << 20 : 2 << 20);
	segment_max = _i == 0 ? 0 : 1 << 20;
	put("a", "2", KP_NONE);
	roll();
	int64_t before = st_log_bytes(x.log);
	compact();
	ck_assert_int_eq(told.err, RK_RECORD_LIST_TOO_LARGE);
	ck_assert_int_eq(size_of("00000000000000000000.log.cleaned"), -1);
	scratch_crash();
	ck_assert_int_eq(st_log_bytes(x.log), before);
}
END_TEST

START_TEST(a_full_segment_postpones_delete_horizons)
{
	put("a", NULL, KP_NONE), put("b", "1", KP_NONE), put("b", "2", KP_NONE);
	segment_max = (uint32_t)st_log_bytes(x.log);
	for (int round = 0; round < 2; round++) {
		x.rules.segment_bytes = 1;
		roll();
		compact();
		ck_assert_int_eq(told.err, RK_OK);
		ck_assert_int_eq((kp_batch_attr(first_batch()) & KP_ATTR_HORIZON) != 0, round);
	}
}
END_TEST

START_TEST(a_full_segment_loses_obsolete_records_without_gaining_a_horizon)
{
	struct kp_build b;

	kp_build_start(&b, &x.arena, 0, 0, x.w.wall_ms);
	for (char key = 'a'; key <= 'z'; key++)
		kp_build_add(&b, x.w.wall_ms, (struct rk_str){ &key, 1 }, RK_STR_NULL);
	append(kp_build_end(&b, -1, -1, -1, -1), 1);
	put("a", "1", KP_NONE);
	segment_max = (uint32_t)st_log_bytes(x.log);
	roll();
	compact();
	ck_assert_int_eq(told.err, RK_OK);
	ck_assert_uint_eq(count_of("=null"), 25);
	ck_assert_int_eq(kp_batch_attr(first_batch()) & KP_ATTR_HORIZON, 0);
}
END_TEST

START_TEST(segments_that_grow_are_not_joined)
{
	put_periodic(KP_SNAPPY, 100000, 2 << 20);
	put("a", "2", KP_NONE);
	roll();
	x.rules.segment_bytes = 1 << 20;
	compact();
	ck_assert_int_eq(told.err, RK_OK);
	ck_assert_uint_eq(x.log->hot->count, 3);
	check_indexes();
}
END_TEST

START_TEST(the_indexes_of_joined_segments_stay_within_their_limit)
{
	x.rules.index_interval_bytes = 0;
	x.rules.segment_index_bytes = 120;
	x.rules.segment_bytes = 1 << 20;
	put_many("k", 200, 1, KP_NONE);
	roll();
	compact();
	ck_assert_uint_eq(x.log->hot->count, 2);
	ck_assert_int_le(size_of("00000000000000000000.index"), 120);
	check_indexes();
}
END_TEST

START_TEST(a_log_that_starts_in_its_active_segment_has_nothing_to_clean)
{
	put("a", "1", KP_NONE);
	roll();
	ck_assert_int_eq(st_log_set_start(x.log, 2), RK_OK);
	compact();
	ck_assert(told.err == RK_OK && told.read_bytes == 0);
}
END_TEST

/* Produce does not check offset deltas. In the odd cases the key map holds one key, so rounds end inside the batch. */
START_TEST(records_with_wrong_offset_deltas_get_the_offsets_that_were_acknowledged)
{
	static const int32_t deltas[][3] = { { 0, 0, 0 }, { 0, 5, 6 }, { 2, 1, 0 }, { 0, -1, 2 } };
	static const char *const keys[] = { "a", "b", "c" };
	bool thinned = _i & 2;
	struct kp_build b;

	how.table_bytes = 64 * 24;
	how.table_full = _i & 1 ? 0.02 : 0.9;
	put("c", "old", KP_NONE);
	kp_build_start(&b, &x.arena, 0, 0, x.w.wall_ms);
	for (int i = 0; i < 3; i++) {
		b.next_delta = deltas[_i / 4][i];
		kp_build_add(&b, x.w.wall_ms, rk_str_of(keys[i]), rk_lit("1"));
	}
	b.next_delta = 3;
	append(kp_build_end(&b, -1, -1, -1, -1), 1);
	put(thinned ? "b" : "d", "2", KP_NONE);
	roll();
	for (int round = 0; round < 5; round++) {
		compact();
		ck_assert_int_eq(told.err, RK_OK);
	}
	ck_assert_str_eq(contents(),
	    thinned ? "a=1@1 c=1@3 b=2@4 active=record@5 " : "a=1@1 b=1@2 c=1@3 d=2@4 active=record@5 ");
}
END_TEST

START_TEST(a_record_without_a_key_goes)
{
	append(log_batch_of(3, 10, x.w.wall_ms), 1);
	put("a", "1", KP_NONE);
	roll();
	compact();
	ck_assert_uint_eq(told.keyless, 3);
	ck_assert_str_eq(contents(), "a=1@3 active=record@4 ");
}
END_TEST

/* The power goes, or the process dies, after any number of steps: what a reader may rely on is there. */
START_TEST(a_record_above_the_limit_ends_the_round)
{
	put("a", "1", KP_NONE), put("a", "a value of thirty bytes or so..", KP_GZIP), put("a", "3", KP_NONE);
	roll();
	x.rules.record_max = 20;
	compact();
	ck_assert_int_eq(told.err, RK_INVALID_RECORD);
	ck_assert_int_eq(count_of("a="), 3);
	x.rules.record_max = 100;
	compact();
	ck_assert_int_eq(told.err, RK_OK);
	ck_assert_str_eq(contents(), "a=3@2 active=record@3 ");
}
END_TEST

START_TEST(a_crash_at_any_step_loses_nothing)
{
	bool more = true;

	put_many("k", 25, 8, KP_NONE);
	roll();
	for (int crash_at = 0; more; crash_at++) {
		struct st_dirty d;
		ck_assert_int_eq(st_compact_look(x.log, &how, st_log_end(x.log), x.w.wall_ms, &d), RK_OK);
		struct st_compact *c = st_compact_begin(x.log, &how, &d, x.w.wall_ms);
		int steps = 0;
		while (!st_compact_over(c) && steps < crash_at) {
			step(c);
			steps++;
		}
		more = !st_compact_over(c);
		st_compact_free(c);
		scratch_crash();
		ck_assert_uint_eq(count_of("value 7"), 25);
		ck_assert_int_eq(st_log_end(x.log), 201);
	}
	compact();
	ck_assert_uint_eq(count_of("k"), 25 * 2); /* key and value name it */
}
END_TEST

START_TEST(a_failed_exchange_lets_no_reader_skip_records)
{
	struct rk_str bytes;

	put("only", "1", KP_NONE), put("a", "1", KP_NONE), put("a", "2", KP_NONE);
	roll();
	x.w.fail_rename_after = _i;
	compact();
	x.w.fail_rename_after = -1;
	if (st_log_load(x.log, 0, st_log_end(x.log), 1 << 20, &x.arena, &bytes) == RK_OK)
		ck_assert_int_eq(kp_batch_base(bytes.at), 0);
	scratch_crash();
	ck_assert_uint_eq(count_of("only=1@0"), 1);
}
END_TEST

static void
touch(const char *name)
{
	struct rk_file *f;

	ck_assert_int_eq(rk_file_open(&x.w.env, file_of(name), RK_OPEN_CREATE, &f), RK_OK);
	rk_file_drop(f);
}

/* Kafka renames the log first, and rookery last. Kafka would install whatever .swap file is left. */
START_TEST(index_swap_files_without_their_log_are_installed_or_removed)
{
	bool ours = _i == 0;

	put("a", "1", KP_NONE);
	roll();
	touch("00000000000000000000.txnindex.swap");
	touch("00000000000000000000.timeindex.swap");
	if (ours)
		touch("00000000000000000000.log.cleaned");
	scratch_crash();
	ck_assert_int_eq(size_of("00000000000000000000.txnindex.swap"), -1);
	ck_assert_int_eq(size_of("00000000000000000000.timeindex.swap"), -1);
	ck_assert_int_eq(size_of("00000000000000000000.txnindex"), ours ? -1 : 0);
	check_indexes();
}
END_TEST

/* A round that a truncation ended leaves such a file. */
START_TEST(an_old_cleaned_file_does_not_undo_an_exchange)
{
	put_many("a", 30, 1, KP_NONE); /* these stay as they are */
	put_many("k", 25, 8, KP_NONE);
	put_many("z", 30, 1, KP_NONE);
	roll();
	x.w.fail_rename_after = _i;
	compact();
	x.w.fail_rename_after = -1;
	touch("00000000000000000001.log.cleaned");
	scratch_crash();
	ck_assert_uint_eq(count_of("value 7"), 25);
	ck_assert_uint_eq(count_of("of a"), 30);
	ck_assert_uint_eq(count_of("of z"), 30);
	check_indexes();
}
END_TEST

/* Kafka splits a segment into several and renames them to .swap from the last to the first. */
START_TEST(an_unfinished_split_is_undone)
{
	struct rk_file *f;
	struct rk_str bytes;

	put("a", "1", KP_NONE), put("b", "1", KP_NONE), put("c", "1", KP_NONE);
	roll();
	ck_assert_int_eq(st_log_load(x.log, 1, 3, 1 << 20, &x.arena, &bytes), RK_OK);
	ck_assert_int_eq(rk_file_open(&x.w.env, file_of("00000000000000000001.log.swap"), RK_OPEN_CREATE, &f), RK_OK);
	ck_assert_int_eq(rk_file_write(f, 0, bytes.at, (uint32_t)bytes.len), RK_OK);
	rk_file_drop(f);
	touch("00000000000000000000.log.cleaned");
	scratch_crash();
	ck_assert_int_eq(size_of("00000000000000000001.log"), -1);
	ck_assert_str_eq(contents(), "a=1@0 b=1@1 c=1@2 active=record@3 ");
}
END_TEST

/* The first start fails to remove one of the .swap files. By the second, the .cleaned file is gone. */
START_TEST(an_interrupted_rollback_installs_no_segment_without_its_aborts)
{
	struct rk_str bytes;

	txn_put(1, 0, "a", "aborted");
	append(marker_of(1, 0, true), 1);
	roll();
	scratch_stop();
	ck_assert_int_eq(rk_env_slurp(&x.w.env, file_of("00000000000000000000.log"), &x.arena, &bytes), RK_OK);
	ck_assert_int_eq(rk_env_spill(&x.w.env, file_of("00000000000000000000.log.swap"), bytes.at, (uint32_t)bytes.len),
	    RK_OK);
	ck_assert_int_eq(rk_env_slurp(&x.w.env, file_of("00000000000000000000.txnindex"), &x.arena, &bytes), RK_OK);
	ck_assert_int_eq(rk_env_spill(&x.w.env, file_of("00000000000000000000.txnindex.swap"), bytes.at, 34), RK_OK);
	touch("00000000000000000000.index.cleaned");
	ck_assert_int_eq(rk_dir_make(&x.w.env, file_of("00000000000000000000.timeindex.swap")), RK_OK);
	touch("00000000000000000000.timeindex.swap/obstacle");
	scratch_open();
	ck_assert_int_ne(st_log_open(x.dir, rk_lit("t"), 0, false, &x.rules, &x.log), RK_OK);
	posix_remove(file_of("00000000000000000000.timeindex.swap"));
	(void)!rk_path_remove(&x.w.env, file_of("00000000000000000000.index.cleaned"));
	scratch_crash();
	ck_assert_uint_eq(aborted_count(), 1);
}
END_TEST

START_TEST(a_failed_round_keeps_its_cleaned_files_until_its_swap_files_are_gone)
{
	put("a", "1", KP_NONE);
	roll();
	txn_put(1, 0, "a", "aborted");
	append(marker_of(1, 0, true), 1);
	roll();
	ck_assert_int_eq(rk_dir_make(&x.w.env, file_of("00000000000000000000.timeindex.swap")), RK_OK);
	touch("00000000000000000000.timeindex.swap/obstacle");
	compact();
	ck_assert_int_gt(size_of("00000000000000000000.txnindex.swap"), 0);
	ck_assert_int_gt(size_of("00000000000000000000.log.cleaned"), 0);
	posix_remove(file_of("00000000000000000000.timeindex.swap"));
	scratch_crash();
	ck_assert_uint_eq(aborted_count(), 1);
}
END_TEST

/* The crash comes after the old .log has gone, and before its .txnindex has. */
START_TEST(an_interrupted_exchange_keeps_no_abort_whose_marker_is_gone)
{
	txn_put(1, 0, "a", "aborted");
	append(marker_of(1, 0, true), 1);
	txn_put(1, 1, "b", "committed");
	append(marker_of(1, 0, false), 1);
	roll();
	compact();
	ck_assert_uint_eq(aborted_count(), 1);
	posix_remove(file_of("00000000000000000000.timeindex.deleted"));
	ck_assert_int_eq(rk_dir_make(&x.w.env, file_of("00000000000000000000.timeindex.deleted")), RK_OK);
	roll();
	compact();
	ck_assert(st_log_broken(x.log));
	posix_remove(file_of("00000000000000000000.timeindex.deleted"));
	scratch_crash();
	ck_assert_uint_eq(aborted_count(), 0);
}
END_TEST

START_TEST(a_lone_txnindex_swap_is_installed_only_if_it_fits_its_segment)
{
	static const char *const swap[] = { "00000000000000000000.txnindex.swap", "00000000000000000001.txnindex.swap" };
	struct rk_str bytes;

	txn_put(1, 0, "a", "aborted");
	sync_all();
	ck_assert_int_eq(st_log_roll(x.log, 1), RK_OK);
	append(marker_of(1, 0, true), 1);
	roll();
	scratch_stop();
	ck_assert_int_eq(rk_env_slurp(&x.w.env, file_of("00000000000000000001.txnindex"), &x.arena, &bytes), RK_OK);
	ck_assert_int_eq(rk_env_spill(&x.w.env, file_of(swap[_i]), bytes.at, (uint32_t)bytes.len), RK_OK);
	if (_i == 1)
		posix_remove(file_of("00000000000000000001.txnindex"));
	scratch_start();
	ck_assert_uint_eq(aborted_count(), 1);
	ck_assert_int_eq(size_of(swap[_i]), -1);
}
END_TEST

START_TEST(every_name_a_crash_can_leave_is_understood)
{
	bool failed = true;

	for (int32_t at = 0; failed; at++) {
		struct st_dirty d;
		put_many("k", 25, 8, KP_NONE);
		roll();
		ck_assert_int_eq(st_compact_look(x.log, &how, st_log_end(x.log), x.w.wall_ms, &d), RK_OK);
		struct st_compact *c = st_compact_begin(x.log, &how, &d, x.w.wall_ms);
		x.w.fail_rename_after = at; /* from then on no name changes, as if the power had gone */
		while (!st_compact_over(c))
			step(c);
		failed = st_compact_end(c).err != RK_OK;
		x.w.fail_rename_after = -1;
		scratch_crash();
		ck_assert_uint_eq(count_of("value 7"), 25);
		ck_assert_int_eq(st_log_end(x.log), 201);
		check_indexes();
		ck_assert_int_lt(at, 500);
		if (failed) {
			scratch_end();
			begin();
		}
	}
}
END_TEST

START_TEST(a_log_that_goes_away_takes_its_round_with_it)
{
	struct st_dirty d;
	bool done = false;

	put_many("k", 25, 8, KP_NONE);
	roll();
	ck_assert_int_eq(st_compact_look(x.log, &how, st_log_end(x.log), x.w.wall_ms, &d), RK_OK);
	struct st_compact *c = st_compact_begin(x.log, &how, &d, x.w.wall_ms);
	step(c);
	st_compact_step(c, stepped, &done);
	ck_assert_int_eq(st_log_truncate(x.log, 50), RK_OK);
	ck_assert(!done);
	posix_pump(&x.w);
	ck_assert(done);
	ck_assert_int_eq(step_err, RK_NOT_FOUND);
	ck_assert(st_compact_over(c));
	told = st_compact_end(c);
	ck_assert_int_eq(told.err, RK_NOT_FOUND);
	ck_assert_int_eq(st_log_end(x.log), 50);
	ck_assert_uint_eq(count_of("value"), 50);
}
END_TEST

/* With the last ones of the steps the new segment has the name by which a start would put it in place. */
START_TEST(a_cut_at_any_moment_of_a_round_is_for_good)
{
	struct st_dirty d;
	bool done = true;

	put_many("k", 25, 2, KP_NONE);
	roll();
	ck_assert_int_eq(st_compact_look(x.log, &how, st_log_end(x.log), x.w.wall_ms, &d), RK_OK);
	struct st_compact *c = st_compact_begin(x.log, &how, &d, x.w.wall_ms);
	for (int i = 0; i < _i && !st_compact_over(c); i++) {
		if (done) {
			done = false;
			st_compact_step(c, stepped, &done);
		}
		posix_pump_some(&x.w, 1);
	}
	ck_assert_int_eq(st_log_truncate(x.log, 10), RK_OK);
	posix_pump(&x.w);
	told = st_compact_end(c);
	put_many("new", 60, 1, KP_NONE);
	const char *before = contents();
	scratch_stop();
	scratch_start();
	ck_assert_int_eq(strcmp(contents(), before), 0);
}
END_TEST

START_TEST(no_list_of_aborted_transactions_is_left_by_an_earlier_round)
{
	static const char *const left[] = { "00000000000000000000.txnindex.cleaned", "00000000000000000000.txnindex.swap" };

	put_many("k", 25, 2, KP_NONE);
	roll();
	ck_assert_int_eq(rk_env_spill(&x.w.env, file_of(left[_i]), (char[34]){ 0 }, 34), RK_OK);
	compact();
	ck_assert_int_eq(told.err, RK_OK);
	ck_assert_int_eq(size_of("00000000000000000000.txnindex"), -1);
}
END_TEST

/* In a log that is not compacted, a hole behind the recovery point would be the sign of an end that was lost. */
START_TEST(holes_outlive_a_crash_when_the_topic_is_compacted_no_more)
{
	put_many("k", 25, 8, KP_NONE);
	roll();
	compact();
	const char *before = contents();
	x.rules.compact = false;
	scratch_crash();
	ck_assert_int_eq(st_log_end(x.log), 201);
	ck_assert_int_eq(strcmp(contents(), before), 0);
}
END_TEST

int
main(void)
{
	Suite *s = suite_create("compact");
	TCase *c = tcase_create("compact");
	tcase_set_timeout(c, 60);
	tcase_add_checked_fixture(c, begin, scratch_end);
	tcase_add_test(c, of_each_key_the_last_record_stays_with_its_offset);
	tcase_add_test(c, compaction_and_searches_stay_within_the_memory_budget);
	tcase_add_test(c, the_active_segment_and_what_is_young_are_left_alone);
	tcase_add_test(c, the_oldest_dirty_segment_counts_wherever_it_lies);
	tcase_add_test(c, a_segment_that_is_dirty_in_part_counts_on_both_sides);
	tcase_add_test(c, the_table_of_keys_fills_up_to_its_share);
	tcase_add_test(c, many_segments_become_few_with_any_codec);
	tcase_add_test(c, a_round_goes_on_where_the_last_one_ended);
	tcase_add_test(c, a_small_table_takes_several_rounds);
	tcase_add_test(c, a_tombstone_stays_until_its_horizon);
	tcase_add_loop_test(c, a_tombstone_may_stay_for_ever, 0, 2);
	tcase_add_test(c, a_thinned_batch_is_dated_by_its_first_record);
	tcase_add_test(c, the_times_of_records_are_kept_beside_a_horizon);
	tcase_add_test(c, aborted_records_go_and_do_not_hide_others);
	tcase_add_loop_test(c, a_marker_above_the_high_watermark_delays_compaction_after_a_restart_or_a_move, 0, 2);
	tcase_add_test(c, a_transaction_stays_aborted_when_the_key_map_fills_before_it);
	tcase_add_loop_test(c, an_abort_that_the_index_lacks_is_restored_from_its_marker, 0, 3);
	tcase_add_test(c, a_restored_abort_begins_in_a_segment_that_is_already_clean);
	tcase_add_loop_test(c, no_abort_is_restored_across_a_gap, 0, 2);
	tcase_add_test(c, an_open_transaction_bounds_the_round);
	tcase_add_test(c, a_producers_last_batch_leaves_its_header);
	tcase_add_test(c, a_retired_producers_last_batch_leaves_its_header);
	tcase_add_loop_test(c, a_producers_last_committed_batch_leaves_its_header, 4, 6);
	tcase_add_test(c, the_batch_that_ends_at_the_high_watermark_leaves_its_header);
	tcase_add_test(c, the_first_batch_of_a_leader_epoch_leaves_its_header);
	tcase_add_loop_test(c, epoch_0_leaves_a_header_if_another_follows, 1, 3);
	tcase_add_test(c, an_epoch_that_was_compacted_away_ends_where_the_next_begins);
	tcase_add_test(c, the_header_of_a_leader_epoch_does_not_hide_the_largest_timestamp);
	tcase_add_loop_test(c, a_batch_with_large_blocks_or_a_large_window_keeps_its_size, KP_LZ4, KP_ZSTD + 1);
	tcase_add_loop_test(c, a_batch_or_segment_that_would_exceed_its_limit_stays_as_it_is, 0, 2);
	tcase_add_test(c, a_full_segment_postpones_delete_horizons);
	tcase_add_test(c, a_full_segment_loses_obsolete_records_without_gaining_a_horizon);
	tcase_add_test(c, segments_that_grow_are_not_joined);
	tcase_add_test(c, the_indexes_of_joined_segments_stay_within_their_limit);
	tcase_add_test(c, a_log_that_starts_in_its_active_segment_has_nothing_to_clean);
	tcase_add_loop_test(c, records_with_wrong_offset_deltas_get_the_offsets_that_were_acknowledged, 0, 16);
	tcase_add_test(c, a_record_without_a_key_goes);
	tcase_add_test(c, a_record_above_the_limit_ends_the_round);
	tcase_add_test(c, a_crash_at_any_step_loses_nothing);
	tcase_add_loop_test(c, a_failed_exchange_lets_no_reader_skip_records, 0, 14);
	tcase_add_loop_test(c, an_old_cleaned_file_does_not_undo_an_exchange, 0, 100);
	tcase_add_loop_test(c, index_swap_files_without_their_log_are_installed_or_removed, 0, 2);
	tcase_add_test(c, an_unfinished_split_is_undone);
	tcase_add_test(c, an_interrupted_rollback_installs_no_segment_without_its_aborts);
	tcase_add_test(c, a_failed_round_keeps_its_cleaned_files_until_its_swap_files_are_gone);
	tcase_add_test(c, an_interrupted_exchange_keeps_no_abort_whose_marker_is_gone);
	tcase_add_loop_test(c, a_lone_txnindex_swap_is_installed_only_if_it_fits_its_segment, 0, 2);
	tcase_add_test(c, every_name_a_crash_can_leave_is_understood);
	tcase_add_test(c, a_log_that_goes_away_takes_its_round_with_it);
	tcase_add_loop_test(c, a_cut_at_any_moment_of_a_round_is_for_good, 0, 20);
	tcase_add_loop_test(c, no_list_of_aborted_transactions_is_left_by_an_earlier_round, 0, 2);
	tcase_add_test(c, holes_outlive_a_crash_when_the_topic_is_compacted_no_more);
	suite_add_tcase(s, c);
	SRunner *r = srunner_create(s);
	srunner_run_all(r, CK_NORMAL);
	int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed != 0;
}
