/* t_journal.c - what the journal promises, case by case; tests/sim/journal_sim has the random histories. */
#include <check.h>
#include "base/limits/limit.h"
#include "storage/commit/mode.h"
#include "storage/dir/inventory.h"
#include "storage/dir/pledge.h"
#include "tests/storage/journal_help.h"

enum { BYTES = 4 << 20, JOINED = 3, COPIED = 10, ALL = JOINED + COPIED };
enum { LARGE = ST_SKIP_FACTOR * RK_DEFAULT_JOURNAL_SKIP_BYTES };

static uint64_t fifth_copies_pos; /* in the journal */
static struct rk_str first_manifest;

/* The first JOINED records of each log are only in its segment, and the other COPIED only in the journal. */
static void
begin(void)
{
	shelf_begin(1, BYTES);
	ck_assert_int_eq(st_meta_write(&shelf.w.env, "/d", &shelf.meta), RK_OK);
	ck_assert_int_eq(rk_env_slurp(&shelf.w.env, "/d/" ST_FILE_MANIFEST "0", &shelf.arena, &first_manifest), RK_OK);
	for (int i = 0; i < JOINED * SHELF_LOGS; i++, shelf_rest()) {
		ck_assert_int_eq(shelf_append(i % SHELF_LOGS, 100), RK_OK);
		st_log_sync_files(shelf.at[i % SHELF_LOGS].log);
	}
	st_journal_open(shelf.dir);
	shelf_rest();
	shelf_rounds(4);
	fifth_copies_pos = ST_ZONES_AT + shelf.dir->journal->ring.at.used;
	shelf_rounds(COPIED - 4);
}

static struct rk_file *
file_at(const char *path)
{
	struct rk_file *f;

	ck_assert_int_eq(rk_file_open(&shelf.w.env, path, RK_OPEN_WRITE, &f), RK_OK);
	return f;
}

struct tally {
	const char *suffix;
	int count;
};

static void
count_file(void *arg, const char *path, struct sim_inode *i, uint64_t size)
{
	struct tally *t = arg;

	(void)i;
	(void)size;
	t->count += strstr(path, t->suffix) != NULL;
}

static int
files(const char *suffix)
{
	struct tally t = { suffix, 0 };

	sim_disk_each(shelf.disk, true, "/d", count_file, &t);
	return t.count;
}

static int
tags(void)
{
	struct st_dir *d;
	int count = 0;

	ck_assert_int_eq(st_dir_inspect(&shelf.w.env, "/d", ST_LOAD_READ_ONLY, &d), RK_OK);
	for (const struct st_entry *e = NULL; (e = st_entry_after(d, e)) != NULL;)
		count += e->tag.number != 0;
	st_dir_close(d);
	return count;
}

START_TEST(short_appends_outlive_the_power_without_a_sync_of_their_segment)
{
	for (int i = 0; i < SHELF_LOGS; i++) {
		ck_assert_int_eq(shelf.at[i].told, ALL);
		ck_assert_int_eq(st_log_recovery_point(shelf.at[i].log), JOINED);
	}
	shelf_die(true);
	shelf.journal_bytes = _i == 0 ? BYTES : 0; /* also when there is to be none from now on */
	ck_assert_int_eq(shelf_start(), 0);
	ck_assert_str_eq(shelf.said, "");
	ck_assert(!st_pledge_broken(shelf.dir));
	ck_assert_int_eq(tags(), _i == 0 ? SHELF_LOGS : 0);
}
END_TEST

/* The block is older than every copy, and the checkpoints know nothing of it. */
START_TEST(a_mark_shows_that_a_zeroed_block_had_been_durable)
{
	shelf_die(true);
	ck_assert(sim_disk_zero(shelf.disk, "/d/t-0/00000000000000000000.log", 0, RK_BLOCK));
	ck_assert_int_eq(shelf_start(), ALL);
	ck_assert(st_pledge_broken(shelf.dir));
}
END_TEST

START_TEST(a_mark_of_a_later_segment_counts_too)
{
	struct st_rules usual = shelf.rules;

	shelf.rules.segment_bytes = 1024;
	ck_assert_int_eq(shelf_append(0, 900), RK_OK);
	shelf.rules = usual;
	shelf_rounds(2 * ALL);
	shelf_die(true);
	ck_assert(sim_disk_shorten(shelf.disk, "/d/t-0/00000000000000000000.log", 0));
	int64_t last = shelf.at[0].told - 1;
	ck_assert_int_gt(shelf_start(), ALL);
	ck_assert(st_pledge_broken(shelf.dir));
	ck_assert(shelf_has_saved(&shelf.at[0], last));
}
END_TEST

/* The damaged batch is in the segment alone. A full disk postpones the recovery, and then it makes one file. */
START_TEST(records_that_follow_damage_are_saved_from_the_journal)
{
	static const char segment[] = "/d/t-0/00000000000000000000.log";
	uint64_t len = (uint64_t)shelf.at[0].batch[0].len;
	bool below_recovery_point = _i & 1, shortens = _i & 2;

	if (below_recovery_point)
		ck_assert_int_eq(st_dir_save(shelf.dir), RK_OK);
	shelf_die(true);
	ck_assert(shortens ? sim_disk_shorten(shelf.disk, segment, len)
			   : sim_disk_flip(shelf.disk, segment, 8 * (2 * len - 9)));
	shelf.starts_full = _i & 4;
	ck_assert_int_eq(shelf_start(), ALL - 1);
	ck_assert(st_pledge_broken(shelf.dir));
	for (int i = JOINED; i < ALL; i++)
		ck_assert(shelf_has_saved(&shelf.at[0], i));
	ck_assert_int_eq(files(ST_SAVED_SUFFIX), 1);
}
END_TEST

START_TEST(records_of_a_removed_segment_are_saved_from_the_journal)
{
	if (_i == 1) { /* the log then begins anew with another segment */
		ck_assert_int_eq(st_log_set_start(shelf.at[0].log, 2), RK_OK);
		ck_assert_int_eq(st_dir_save(shelf.dir), RK_OK);
	}
	shelf_die(true);
	ck_assert_int_eq(sim_disk_remove(shelf.disk, "/d/t-0/00000000000000000000.log"), RK_OK);
	ck_assert_int_eq(shelf_start(), ALL - 2 * _i);
	for (int i = JOINED; i < ALL; i++)
		ck_assert(shelf_has_saved(&shelf.at[0], i));
}
END_TEST

START_TEST(a_commit_notices_that_its_segment_was_removed)
{
	struct st_missing m;

	st_log_claim(shelf.at[0].log);
	st_log_sync_files(shelf.at[0].log);
	shelf_rest();
	ck_assert_int_eq(sim_disk_remove(shelf.disk, "/d/t-0/00000000000000000000.log"), RK_OK);
	ck_assert_int_eq(shelf_append(0, _i == 0 ? 100 : LARGE), RK_OK);
	shelf_rest();
	ck_assert(st_dir_missing(shelf.dir, rk_lit("t"), 0, &m) && m.records);
}
END_TEST

START_TEST(so_does_the_blocking_sync_of_a_new_segment)
{
	struct st_log *l = shelf.at[0].log;
	struct st_missing m;
	char path[PATH_MAX];

	st_log_claim(l);
	ck_assert_int_eq(st_log_sync_wait(l), RK_OK);
	shelf.rules.segment_bytes = 1;
	ck_assert_int_eq(shelf_append(0, 100), RK_OK);
	ck_assert(l->hot->count == 2 && st_segment_path(l, st_log_active(l)->base, ST_FILE_SEGMENT, path));
	ck_assert_int_eq(sim_disk_remove(shelf.disk, path), RK_OK);
	(void)!st_log_sync_wait(l);
	ck_assert(st_dir_missing(shelf.dir, rk_lit("t"), 0, &m) && m.records);
}
END_TEST

START_TEST(its_room_is_used_again)
{
	uint32_t copied = 0;

	for (int i = 0; i < 2000; i++) {
		shelf_rounds(1);
		copied += shelf.at[0].log->synced < shelf.at[0].told;
	}
	ck_assert_uint_gt(copied, 1800);
	shelf_die(true);
	ck_assert_int_eq(shelf_start(), 0);
	ck_assert_str_eq(shelf.said, "");
}
END_TEST

START_TEST(a_long_batch_goes_to_its_segment_alone)
{
	ck_assert_int_eq(shelf_append(0, LARGE), RK_OK);
	shelf_rest();
	ck_assert_int_eq(st_log_recovery_point(shelf.at[0].log), ALL + 1);
	ck_assert_int_eq(st_log_recovery_point(shelf.at[1].log), JOINED);
}
END_TEST

START_TEST(after_a_clean_stop_nothing_needs_it)
{
	ck_assert_int_eq(tags(), SHELF_LOGS);
	shelf_stop();
	ck_assert_int_eq(tags(), 0);
	(void)!rk_path_remove(&shelf.w.env, SHELF_JOURNAL); /* the power failure may have undone its removal */
	ck_assert_int_eq(shelf_start(), 0);
	ck_assert_str_eq(shelf.said, "");
}
END_TEST

START_TEST(what_was_cut_off_does_not_come_back)
{
	ck_assert_int_eq(st_log_truncate(shelf.at[0].log, 5), RK_OK);
	shelf.at[0].told = 5;
	shelf_die(true);
	ck_assert_int_eq(shelf_start(), 0);
	ck_assert_int_eq(shelf.at[0].end, 5);
}
END_TEST

START_TEST(a_topic_made_again_gets_nothing_of_the_old)
{
	ck_assert_int_eq(st_log_delete(shelf.at[0].log), RK_OK);
	shelf_make(0);
	shelf_rounds(JOINED);
	shelf_die(true);
	ck_assert_int_eq(shelf_start(), 0);
	ck_assert_int_eq(shelf.at[0].end, JOINED);
}
END_TEST

START_TEST(what_another_program_wrote_since_stays)
{
	struct shelved *s = &shelf.at[0];

	shelf_die(true);
	struct rk_file *f = file_at("/d/t-0/00000000000000000000.log");
	struct rk_str other = s->batch[JOINED] = shelf.at[1].batch[JOINED];
	ck_assert_int_eq(rk_file_write(f, JOINED * (uint64_t)other.len, other.at, (uint32_t)other.len), RK_OK);
	rk_file_drop(f);
	s->told = JOINED + 1;
	ck_assert_int_eq(shelf_start(), 0);
	ck_assert_int_eq(s->end, JOINED + 1);
}
END_TEST

enum harm { REMOVED, EMPTIED, DAMAGED, ROLLED_BACK, HARMS };

static void
harm_manifest(enum harm harm)
{
	for (int i = 0; i < ST_COPIES; i++) {
		const char *path = i == 0 ? "/d/" ST_FILE_MANIFEST "0" : "/d/" ST_FILE_MANIFEST "1";
		if (harm == ROLLED_BACK)
			ck_assert_int_eq(rk_env_spill(&shelf.w.env, path, first_manifest.at, (uint32_t)first_manifest.len), RK_OK);
		else
			ck_assert(harm == REMOVED ? rk_path_remove(&shelf.w.env, path) == RK_OK
			    : harm == EMPTIED ? sim_disk_shorten(shelf.disk, path, 0) : sim_disk_flip(shelf.disk, path, 200));
	}
}

START_TEST(the_journal_names_the_tags_that_the_manifest_has_lost)
{
	const struct rk_uuid process = { { 7 } };

	ck_assert_int_eq(st_pledge_give(shelf.dir, process, process, false), RK_OK);
	shelf_die(true);
	harm_manifest((enum harm)_i);
	ck_assert_int_eq(shelf_start(), 0);
	ck_assert(!st_pledge_holds(shelf.dir, process));
	/* The same names must not revive a tag that the new manifest has retracted. */
	ck_assert_int_eq(st_log_truncate(shelf.at[0].log, 5), RK_OK);
	shelf.at[0].end = shelf.at[0].told = 5;
	shelf_die(true);
	ck_assert_int_eq(shelf_start(), 0);
}
END_TEST

START_TEST(the_folder_of_another_topic_gets_no_copies)
{
	static const char id[] = "version: 0\ntopic_id: AgAAAAAAAAAAAAAAAAAAAA";

	st_log_claim(shelf.at[0].log);
	st_log_sync_files(shelf.at[0].log);
	shelf_rest();
	shelf_rounds(COPIED);
	shelf_die(true);
	ck_assert_int_eq(rk_env_spill(&shelf.w.env, "/d/t-0/" ST_FILE_TOPIC_ID, id, sizeof id - 1), RK_OK);
	if (_i == 1)
		harm_manifest(REMOVED);
	ck_assert_int_eq(shelf_start(), COPIED);
}
END_TEST

static void
add_files_of_an_earlier_release(void)
{
	char path[PATH_MAX];

	for (int i = 0; i < SHELF_LOGS; i++) {
		snprintf(path, sizeof path, "/d/t-%d/%020d.%016" PRIx64 ".journaled", i, 0, shelf.at[i].log->copies->tag);
		ck_assert_int_eq(rk_env_spill(&shelf.w.env, path, "", 0), RK_OK);
	}
	ck_assert_int_eq(rk_env_spill(&shelf.w.env, "/d/.rookery-pledge", "", 0), RK_OK);
}

/* The first start ends before the recovery. _i: it cannot read one folder. */
START_TEST(the_import_takes_the_tags_of_an_earlier_release)
{
	add_files_of_an_earlier_release();
	shelf_die(true);
	sim_world_begin(&shelf.w, &shelf);
	sim_disk_faults(shelf.disk)->unreadable = _i == 1 ? "/d/t-0" : NULL;
	ck_assert_int_eq(st_dir_open(&shelf.w.env, "/d", &shelf.meta, &shelf.dir, &(struct st_dir_opened){ 0 }), RK_OK);
	sim_disk_faults(shelf.disk)->unreadable = NULL;
	ck_assert(shelf.dir->imported && !shelf.dir->manifest->state.importing);
	ck_assert_int_eq(st_manifest_commit(shelf.dir), RK_OK);
	shelf_die(true);
	ck_assert_int_eq(shelf_start(), 0);
	ck_assert_int_eq(files(".journaled"), 0);
}
END_TEST

/* A full disk has kept the start from finishing it. */
START_TEST(a_truncation_finishes_the_import)
{
	add_files_of_an_earlier_release();
	shelf.dir->manifest->state.importing = true;
	ck_assert_int_eq(st_log_truncate(shelf.at[0].log, 5), RK_OK);
	shelf.at[0].end = shelf.at[0].told = 5;
	shelf_die(true);
	ck_assert_int_eq(shelf_start(), 0);
	ck_assert_int_eq(st_log_end(shelf.at[0].log), 5);
}
END_TEST

static const struct {
	const char *says;
	int64_t lost; /* of each log, when the power went */
} hurts[] = { { "is missing", COPIED }, { "belongs to another directory", COPIED }, { "is truncated", COPIED - 4 },
	{ "has a corrupt entry", COPIED - 4 }, { "has a corrupt header", COPIED } };

START_TEST(a_journal_that_is_not_whole_is_said)
{
	int how = _i / 2, power = _i % 2;

	shelf_die(power);
	struct rk_file *f = file_at(SHELF_JOURNAL);
	uint8_t head[ST_JOURNAL_HEAD];
	ck_assert_int_eq(rk_file_read(f, 0, head, sizeof head), RK_OK);
	head[9] ^= how == 1; /* of the directory's ID */
	rk_put32(head, rk_crc32c(0, head + 4, sizeof head - 4));
	ck_assert_int_eq(rk_file_write(f, 0, head, sizeof head), RK_OK);
	ck_assert(how != 0 || rk_path_remove(&shelf.w.env, SHELF_JOURNAL) == RK_OK);
	ck_assert(how != 2 || rk_file_truncate(f, fifth_copies_pos) == RK_OK);
	ck_assert(how < 3 || sim_disk_flip(shelf.disk, SHELF_JOURNAL, 8 * (how == 3 ? fifth_copies_pos + 100 : 30)));
	rk_file_drop(f);
	ck_assert_int_eq(shelf_start(), power * SHELF_LOGS * hurts[how].lost);
	ck_assert_ptr_nonnull(strstr(shelf.said, hurts[how].says));
	ck_assert(st_pledge_broken(shelf.dir));
}
END_TEST

START_TEST(when_it_cannot_be_written_the_segments_are_synced)
{
	ck_assert_int_eq(shelf_append(0, 10), RK_OK);
	sim_disk_faults(shelf.disk)->write_eio = 1000000;
	st_dir_flush(shelf.dir);
	sim_disk_faults(shelf.disk)->write_eio = 0;
	ck_assert_int_eq(shelf_append(1, 10), RK_OK);
	shelf_rest();
	ck_assert_ptr_nonnull(strstr(shelf.said, "could not be written"));
	for (int i = 0; i < 2; i++)
		ck_assert_int_eq(st_log_recovery_point(shelf.at[i].log), ALL + 1);
	shelf_die(true);
	ck_assert_int_eq(shelf_start(), 0);
}
END_TEST

START_TEST(pages_that_a_failed_sync_left_in_the_cache_are_written_again)
{
	sim_disk_faults(shelf.disk)->sync_lies = 1000000;
	struct rk_file *f = file_at("/d/t-0/00000000000000000000.log");
	ck_assert_int_eq(rk_file_sync_wait(f), RK_OK);
	rk_file_drop(f);
	sim_disk_faults(shelf.disk)->sync_lies = 0;
	for (int power = 0; power < 2; power++) {
		shelf_die(power);
		ck_assert_int_eq(shelf_start(), 0);
	}
}
END_TEST

START_TEST(a_log_that_could_not_be_opened_keeps_its_copies)
{
	struct st_dir_opened how;

	ck_assert_int_eq(st_dir_save(shelf.dir), RK_OK);
	shelf_die(true);
	sim_world_begin(&shelf.w, &shelf);
	ck_assert_int_eq(st_dir_open(&shelf.w.env, "/d", &shelf.meta, &shelf.dir, &how), RK_OK);
	st_dir_journal(shelf.dir, BYTES);
	for (int i = SHELF_LOGS; i-- > 0;) {
		sim_disk_faults(shelf.disk)->write_eio = i == 1 ? 1000000 : 0;
		ck_assert_int_eq(st_log_open(shelf.dir, rk_lit("t"), i, false, &shelf.rules, &shelf.at[i].log) != RK_OK, i == 1);
	}
	for (int i = 0; i < 100; i++, shelf_rest())
		ck_assert_int_eq(shelf_append(0, 10), RK_OK);
	shelf_die(true);
	ck_assert_int_eq(shelf_start(), 0);
}
END_TEST

START_TEST(a_checkpoint_that_is_under_way_does_not_undo_a_truncation)
{
	struct st_found f;

	ck_assert_int_eq(st_dir_save_later(shelf.dir), RK_OK);
	(void)st_dir_flush(shelf.dir);
	ck_assert(!rk_list_empty(&shelf.dir->saving.in));
	ck_assert(_i == 0 || st_log_truncate(shelf.at[0].log, 1) == RK_OK);
	shelf_rest();
	shelf.at[0].told = 1;
	shelf_die(false);
	ck_assert_int_eq(shelf_start(), 0);
	ck_assert(st_dir_lookup(shelf.dir, rk_lit("t"), 0, &f));
	ck_assert_int_eq(f.recovery_point, _i == 0 ? JOINED : 1);
}
END_TEST

static bool
is_syncing(int log)
{
	return shelf.at[log].log->sync != NULL;
}

START_TEST(alternating_large_and_small_appends_survive_a_power_failure)
{
	for (int i = 0; i <= _i; i++) {
		for (int k = 0; k < SHELF_LOGS; k++)
			ck_assert_int_eq(shelf_append(k, i % 2 == 0 ? LARGE : 100), RK_OK);
		shelf_rest();
		for (int k = 0; k < SHELF_LOGS; k++) {
			ck_assert_int_eq(shelf.at[k].told, shelf.at[k].end);
			ck_assert_int_eq(shelf.at[k].log->synced == shelf.at[k].end, i % 2 == 0);
		}
	}
	shelf_die(true);
	ck_assert_int_eq(shelf_start(), 0);
	ck_assert_str_eq(shelf.said, "");
}
END_TEST

START_TEST(a_group_of_syncs_delays_the_next_group_but_not_the_journal)
{
	ck_assert(shelf_append(0, LARGE) == RK_OK && shelf_append(1, LARGE) == RK_OK);
	shelf_flush();
	ck_assert(shelf_append(2, LARGE) == RK_OK && shelf_append(3, 100) == RK_OK);
	shelf_flush();
	ck_assert(is_syncing(0) && is_syncing(1) && shelf.dir->journal->ring.writing);
	while (shelf.at[0].told == ALL || shelf.at[1].told == ALL) { /* a checkpoint may follow their commit */
		ck_assert(!is_syncing(2));
		ck_assert(sim_run(&shelf.sim, INT64_MAX));
	}
	shelf_rest();
	ck_assert_int_eq(shelf.at[2].told, ALL + 1);
}
END_TEST

START_TEST(a_log_may_be_deleted_at_any_stage_of_a_commit)
{
	int deleted = _i / 2; /* log 0 is being written, log 1 is queued, and log 2 is not queued yet */

	for (int k = 0; k < SHELF_LOGS; k++) {
		ck_assert_int_eq(shelf_append(k, _i % 2 == 0 ? LARGE : 100), RK_OK);
		if (k < 2)
			shelf_flush();
	}
	ck_assert_int_eq(st_log_delete(shelf.at[deleted].log), RK_OK);
	shelf_make(deleted);
	shelf_rest();
	for (int k = 0; k < SHELF_LOGS; k++)
		ck_assert_int_eq(shelf.at[k].told, k == deleted ? 0 : ALL + 1);
}
END_TEST

int
main(void)
{
	Suite *s = suite_create("journal");
	TCase *t = tcase_create("journal");

	tcase_set_timeout(t, 60);
	tcase_add_checked_fixture(t, begin, shelf_end);
	tcase_add_loop_test(t, short_appends_outlive_the_power_without_a_sync_of_their_segment, 0, 2);
	tcase_add_test(t, a_mark_shows_that_a_zeroed_block_had_been_durable);
	tcase_add_test(t, a_mark_of_a_later_segment_counts_too);
	tcase_add_loop_test(t, records_that_follow_damage_are_saved_from_the_journal, 0, 8);
	tcase_add_loop_test(t, records_of_a_removed_segment_are_saved_from_the_journal, 0, 2);
	tcase_add_loop_test(t, a_commit_notices_that_its_segment_was_removed, 0, 2);
	tcase_add_test(t, so_does_the_blocking_sync_of_a_new_segment);
	tcase_add_test(t, its_room_is_used_again);
	tcase_add_test(t, a_long_batch_goes_to_its_segment_alone);
	tcase_add_test(t, after_a_clean_stop_nothing_needs_it);
	tcase_add_test(t, what_was_cut_off_does_not_come_back);
	tcase_add_test(t, a_topic_made_again_gets_nothing_of_the_old);
	tcase_add_test(t, what_another_program_wrote_since_stays);
	tcase_add_loop_test(t, the_journal_names_the_tags_that_the_manifest_has_lost, 0, HARMS);
	tcase_add_loop_test(t, the_folder_of_another_topic_gets_no_copies, 0, 2);
	tcase_add_loop_test(t, the_import_takes_the_tags_of_an_earlier_release, 0, 2);
	tcase_add_test(t, a_truncation_finishes_the_import);
	tcase_add_loop_test(t, a_journal_that_is_not_whole_is_said, 0, 2 * rk_countof(hurts));
	tcase_add_test(t, when_it_cannot_be_written_the_segments_are_synced);
	tcase_add_test(t, pages_that_a_failed_sync_left_in_the_cache_are_written_again);
	tcase_add_test(t, a_log_that_could_not_be_opened_keeps_its_copies);
	tcase_add_loop_test(t, a_checkpoint_that_is_under_way_does_not_undo_a_truncation, 0, 2);
	tcase_add_loop_test(t, alternating_large_and_small_appends_survive_a_power_failure, 0, 4);
	tcase_add_test(t, a_group_of_syncs_delays_the_next_group_but_not_the_journal);
	tcase_add_loop_test(t, a_log_may_be_deleted_at_any_stage_of_a_commit, 0, 6);
	suite_add_tcase(s, t);
	SRunner *r = srunner_create(s);
	srunner_run_all(r, CK_NORMAL);
	int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed > 0;
}
