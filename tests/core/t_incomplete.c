/* t_incomplete.c - missing segments are noticed, and nothing else is taken for them.
 *
 * The log t-0 has SEGMENTS segments of RECORDS offsets, each with an aborted transaction. */
#include <glob.h>
#include <sys/stat.h>
#include "src/core/partition/offsets.h"
#include "src/core/replica/apply.h"
#include "src/core/replication/log_report.h"
#include "storage/log/log_in.h"
#include "storage/dir/pledge.h"
#include "tests/core/core_help.h"

enum { SEGMENTS = 5, RECORDS = 10, END = SEGMENTS * RECORDS };
static const int32_t all[] = {1, 2, 3}, others[] = {2, 3};
static const struct rk_uuid lost_dir = {.id[15] = 2};

static struct core_partition *
t0(void)
{
	return part("t", 0);
}

static const char *
path_of(const char *name)
{
	char *path = rk_arena_raw(&b.arena, PATH_MAX);

	snprintf(path, PATH_MAX, "%s/%s", b.path, name);
	return path;
}

static const char *
segment(int base, const char *suffix)
{
	char name[64];

	snprintf(name, sizeof name, "t-0/%020d%s", base, suffix);
	return path_of(name);
}

/* The first path that matches; NULL: none. */
static const char *
find(const char *pattern)
{
	glob_t g;
	const char *path =
	    glob(path_of(pattern), 0, NULL, &g) == 0 ? rk_arena_str(&b.arena, rk_str_of(g.gl_pathv[0])).at : NULL;

	globfree(&g);
	return path;
}

static void
flip(const char *path, long pos)
{
	FILE *f = fopen(path, "r+");

	ck_assert(f != NULL && fseek(f, pos, SEEK_SET) == 0);
	int byte = fgetc(f);
	ck_assert(fseek(f, pos, SEEK_SET) == 0 && fputc(byte ^ 1, f) != EOF && fclose(f) == 0);
}

static void
append_transactional(int64_t producer, bool abort)
{
	struct st_appended appended;
	struct kp_build w;

	kp_build_start(&w, &b.arena, 0, KP_ATTR_TXN | (abort ? KP_ATTR_CONTROL : 0), b.w.wall_ms);
	kp_build_add(&w, b.w.wall_ms, rk_lit("\0\0\0\0"), rk_lit("\0\0\0\0\0\0"));
	struct rk_str batch = kp_build_end(&w, -1, producer, 0, abort ? -1 : 0);
	ck_assert_int_eq(st_log_append(t0()->log, (uint8_t *)(uintptr_t)batch.at, (uint32_t)batch.len, 0, 0, &appended),
	    RK_OK);
}

static enum rk_err
produce(int count)
{
	enum rk_err err = put(t0(), batch_of(count, b.w.wall_ms)).err;

	settle();
	return err;
}

static void
begin(void)
{
	broker_begin();
	topic_is("t", 1, 1);
	for (int i = 0; i < SEGMENTS; i++) {
		if (i > 0)
			st_log_roll_active(t0()->log);
		ck_assert_int_eq(produce(RECORDS - 3), RK_OK);
		append_transactional(i, false);
		append_transactional(i, true);
		ck_assert_int_eq(produce(1), RK_OK);
	}
	ck_assert_int_eq(st_log_sync_now(t0()->log), RK_OK);
	ck_assert_int_eq(core_points_write(b.core), RK_OK);
	pass(1000);
	pass(1000);
}

static void
go_down(bool crash)
{
	if (!crash) {
		broker_stop();
		return;
	}
	posix_forget(&b.w);
	core_free(b.core);
	st_dir_free(b.dir);
}

/* The base offset of the batch that a read returns; -1: it fails. */
static int64_t
read_at(int64_t offset)
{
	struct st_log *log;
	struct rk_str got;

	if (core_open(t0(), &log) != RK_OK || st_log_load(log, offset, st_log_end(log), 1, &b.arena, &got) != RK_OK)
		return -1;
	return kp_batch_base((const uint8_t *)got.at);
}

static void
count_log(void *count, const char *topic, int32_t partition, const struct st_missing *missing)
{
	ck_assert(strcmp(topic, "t") == 0 && partition == 0 && missing->records);
	ck_assert((strstr(missing->text, "possibly later") != NULL) == (strstr(missing->text, "40.log") != NULL));
	++*(int *)count;
}

static void
accept_loss(enum st_accept how)
{
	int count = 0;

	ck_assert_int_eq(st_dir_accept_loss(&b.w.env, b.path, how, count_log, &count), RK_OK);
	ck_assert_int_eq(count, 1);
}

/* --- one replica */

START_TEST(an_only_replica_waits_for_the_operator)
{
	int base = _i % 3 * 2 * RECORDS, kind = _i / 3 % 3;
	bool crash = _i / 9 == 1, last = base == END - RECORDS;

	go_down(crash);
	ck_assert_int_eq(kind == 0 ? unlink(segment(base, ".log")) : truncate(segment(base, ".log"), kind == 1 ? 0 : 70), 0);
	for (int i = 0; i < 2; i++) {
		broker_start();
		ck_assert_int_eq(produce(1), RK_KAFKA_STORAGE_ERROR);
		ck_assert_int_eq(read_at(base), -1);
		ck_assert_int_eq(read_at(RECORDS), last ? -1 : RECORDS);
		ck_assert_int_eq(core_start(t0()), 0);
		pass(1000);
		go_down(crash);
	}
	accept_loss(ST_ACCEPT_UNREPLICATED);
	for (int i = 0; i < 2; i++) {
		broker_start();
		ck_assert_int_eq(produce(1), RK_OK);
		ck_assert_int_eq(core_end(t0()), (last ? base : END) + i + 1);
		ck_assert_int_eq(read_at(rk_max(base, core_start(t0()))), last ? base : base + RECORDS);
		go_down(crash);
	}
	broker_start();
}
END_TEST

START_TEST(a_file_that_is_put_back_ends_the_alarm)
{
	ck_assert_int_eq(rename(segment(0, ".log"), path_of("saved")), 0);
	broker_crash();
	ck_assert(core_incomplete(t0()));
	broker_stop();
	ck_assert_int_eq(rename(path_of("saved"), segment(0, ".log")), 0);
	broker_start();
	ck_assert_int_eq(read_at(0), 0);
	ck_assert_int_eq(produce(1), RK_OK);
}
END_TEST

START_TEST(aborted_transactions_are_rebuilt)
{
	const char *path = segment(_i % 3 * 2 * RECORDS, ".txnindex");
	struct st_aborted *aborted;
	uint32_t count;

	if (_i / 3 % 3 == 0)
		flip(path, 9);
	else
		ck_assert_int_eq(_i / 3 % 3 == 1 ? unlink(path) : truncate(path, 20), 0);
	ck_assert_int_ne(st_log_aborted(t0()->log, 0, END, &b.arena, &aborted, &count), RK_OK);
	go_down(_i / 9 == 1);
	broker_start();
	ck_assert_int_eq(produce(1), RK_OK);
	ck_assert_int_eq(st_log_aborted(t0()->log, 0, END, &b.arena, &aborted, &count), RK_OK);
	ck_assert_int_eq(count, SEGMENTS);
	for (int i = 0; i < SEGMENTS; i++)
		ck_assert(aborted[i].producer_id == i && aborted[i].first == (i + 1) * RECORDS - 3);
}
END_TEST

START_TEST(aborts_on_both_sides_of_the_recovery_point_are_checked)
{
	struct st_aborted *aborted;
	uint32_t count;

	append_transactional(SEGMENTS, false);
	append_transactional(SEGMENTS, true);
	ck_assert_int_eq(produce(1), RK_OK);
	go_down(false);
	broker_start();
	st_dir_lower(b.dir, st_dir_entry(b.dir, rk_lit("t"), 0, false), END);
	ck_assert_int_eq(st_manifest_commit(b.dir), RK_OK);
	go_down(true);
	ck_assert_int_eq(unlink(segment(END - RECORDS, ".txnindex")), 0);
	broker_start();
	ck_assert_int_eq(st_log_aborted(t0()->log, 0, END + 3, &b.arena, &aborted, &count), RK_OK);
	ck_assert_int_eq(count, SEGMENTS + 1);
}
END_TEST

START_TEST(a_running_broker_notices_a_removal)
{
	if (_i == 3) { /* the log is not loaded */
		broker_stop();
		broker_start();
	}
	if (_i == 4)
		posix_remove(path_of("t-0"));
	else
		ck_assert_int_eq(unlink(segment(_i % 3 * 2 * RECORDS, ".log")), 0);
	(void)produce(1);
	pass(CORE_POINTS_MS);
	ck_assert_int_eq(produce(1), RK_KAFKA_STORAGE_ERROR);
	ck_assert_int_eq(core_start(t0()), 0);
	topic_gone(1);
	ck_assert(!is_there("t-0") && !st_dir_failed(b.dir));
}
END_TEST

START_TEST(the_original_of_a_compacted_segment_explains_no_loss)
{
	config_is("t", "file.delete.delay.ms", "3600000");
	config_is("t", "cleanup.policy", "compact");
	for (int i = 0; i < 100; i++)
		pass(1000);
	ck_assert_int_eq(access(segment(0, ".log.deleted"), F_OK), 0);
	ck_assert_int_eq(unlink(segment(0, ".log")), 0);
	broker_crash();
	ck_assert(core_incomplete(t0()));
}
END_TEST

/* --- the same accident takes other files */

static void
remove_all(const char *pattern)
{
	ck_assert_ptr_nonnull(find(pattern));
	for (const char *path; (path = find(pattern)) != NULL;)
		ck_assert_int_eq(unlink(path), 0);
}

static void
remove_segment(int base)
{
	remove_all(segment(base, ".*") + strlen(b.path) + 1);
}

static void
write_file(const char *name, const char *text)
{
	ck_assert_int_eq(rk_env_spill(&b.w.env, path_of(name), text, (uint32_t)strlen(text)), RK_OK);
}

static const char *
copy_path(int copy)
{
	return path_of(copy == 0 ? "rookery-manifest.0" : "rookery-manifest.1");
}

static void
save_copy(const char *from, const char *to)
{
	struct rk_str bytes;

	ck_assert_int_eq(rk_env_slurp(&b.w.env, from, &b.arena, &bytes), RK_OK);
	ck_assert_int_eq(rk_env_spill(&b.w.env, to, bytes.at, (uint32_t)bytes.len), RK_OK);
}

enum { REMOVED, EMPTIED, SHORTENED, FLIPPED, FLIPPED_LAST, OLDER, FOREIGN, ACCIDENTS };

static void
spoil_copy(int copy, int accident, uint32_t end)
{
	struct st_meta meta = {.directory_id = {{77}}};
	struct st_dir_opened opened;
	struct st_dir *d;

	if (accident == REMOVED) {
		ck_assert_int_eq(unlink(copy_path(copy)), 0);
	} else if (accident == EMPTIED || accident == SHORTENED) {
		ck_assert_int_eq(truncate(copy_path(copy), accident == EMPTIED ? 0 : end - 1), 0);
	} else if (accident == FLIPPED || accident == FLIPPED_LAST) {
		flip(copy_path(copy), accident == FLIPPED ? 40 : (long)end - 1);
	} else if (accident == OLDER) {
		save_copy(path_of("older"), copy_path(copy));
	} else {
		ck_assert(mkdir(path_of("x"), 0700) == 0 && st_dir_open(&b.w.env, path_of("x"), &meta, &d, &opened) == RK_OK);
		for (int i = 0; i < 100; i++)
			ck_assert_int_eq(st_pledge_give(d, meta.directory_id, meta.directory_id, false), RK_OK);
		st_dir_free(d);
		save_copy(path_of("x/rookery-manifest.0"), copy_path(copy));
	}
}

START_TEST(no_accident_to_one_copy_loses_an_edit)
{
	save_copy(copy_path(0), path_of("older"));
	ck_assert(core_raise_start(t0(), 3, CORE_KEEP_SEGMENTS));
	settle();
	uint32_t end = b.dir->manifest->end;
	go_down(_i / ACCIDENTS / ST_COPIES == 1);
	remove_segment(RECORDS);
	spoil_copy(_i / ACCIDENTS % ST_COPIES, _i % ACCIDENTS, end);
	for (int starts = 0; starts < 2; starts++) {
		broker_start();
		ck_assert(core_incomplete(t0()) && core_start(t0()) == 3);
		go_down(true);
		ck_assert_int_eq(unlink(copy_path(1 - _i / ACCIDENTS % ST_COPIES)), 0); /* the start has repaired the other */
	}
	broker_start();
}
END_TEST

START_TEST(no_accident_to_one_of_kafkas_files_counts)
{
	static const char *const name[] = {".kafka_cleanshutdown", "recovery-point-offset-checkpoint",
	    "replication-offset-checkpoint", "log-start-offset-checkpoint", "cleaner-offset-checkpoint"};

	broker_stop();
	remove_segment(RECORDS);
	if (_i % 2 == 0)
		remove_all(name[_i / 2]);
	else
		write_file(name[_i / 2], "0\n1\nt 0 45\n");
	broker_start();
	ck_assert(core_incomplete(t0()) && core_start(t0()) == 0 && core_end(t0()) == END);
}
END_TEST

/* The crash comes before any timer. */
START_TEST(a_segment_is_listed_before_its_first_record_is_acknowledged)
{
	st_log_roll_active(t0()->log);
	if (_i == 1) /* it is synced while it is empty */
		settle();
	struct core_append a = put(t0(), batch_of(1, b.w.wall_ms));
	while (!core_acked(t0(), &a)) {
		core_flush(b.core);
		(void)posix_pump_some(&b.w, 1);
	}
	go_down(true);
	remove_segment(END);
	broker_start();
	ck_assert(core_incomplete(t0()));
}
END_TEST

START_TEST(a_lookup_by_time_reads_only_the_segment_that_it_finds)
{
	struct st_log *log;
	struct st_stamp found;

	b.w.wall_ms += 1000;
	ck_assert_int_eq(produce(1), RK_OK);
	go_down(_i == 1);
	for (int base = 0; base < END - RECORDS; base += RECORDS)
		ck_assert_int_eq(unlink(segment(base, ".timeindex")), 0); /* reading one would create it again */
	broker_start();
	ck_assert(core_open(t0(), &log) == RK_OK && st_log_find_time(log, b.w.wall_ms, INT64_MAX, &found) == RK_OK);
	ck_assert_int_eq(found.offset, END);
	core_apply_retention(t0());
	ck_assert_int_ne(access(segment(0, ".timeindex"), F_OK), 0);
	ck_assert_int_ne(access(segment(RECORDS, ".timeindex"), F_OK), 0);
}
END_TEST

START_TEST(an_edit_costs_what_has_changed)
{
	for (int i = 0; i < 300; i++) {
		uint64_t edits = b.dir->manifest->edits;
		st_log_roll_active(t0()->log);
		ck_assert(produce(1) == RK_OK && core_raise_start(t0(), _i * i, CORE_DELETE_SEGMENTS) == (_i * i > 0));
		settle();
		const struct st_dir_manifest *m = b.dir->manifest;
		ck_assert(m->edits > edits && (m->edit.pos == 0 || m->end - m->edit.pos < 500));
	}
}
END_TEST

START_TEST(a_loss_is_noticed_without_the_manifest)
{
	bool crash = _i >= 3, keeps_indexes = _i > 0;
	int base = _i == 2 || _i == 4 ? RECORDS : 0;

	go_down(crash);
	for (int i = base; i < base + 2 * RECORDS; i += RECORDS)
		if (keeps_indexes)
			ck_assert_int_eq(unlink(segment(i, ".log")), 0);
		else
			remove_segment(i);
	remove_manifest(b.path);
	for (int i = 0; i < 2; i++) {
		broker_start();
		ck_assert(core_incomplete(t0()));
		ck_assert_int_eq(read_at(base + RECORDS), -1);
		ck_assert_int_eq(read_at(3 * RECORDS), 3 * RECORDS);
		ck_assert_int_eq(core_start(t0()), 0);
		go_down(i == 0);
	}
	accept_loss(ST_ACCEPT_UNREPLICATED);
	broker_start();
	ck_assert_int_eq(produce(1), RK_OK);
	ck_assert_int_eq(core_end(t0()), END + 1);
}
END_TEST

START_TEST(an_unlisted_file_that_is_put_back_ends_the_alarm)
{
	ck_assert_int_eq(st_log_set_start(t0()->log, 3), RK_OK);
	broker_stop();
	remove_manifest(b.path);
	ck_assert_int_eq(rename(segment(0, ".log"), path_of("saved")), 0);
	broker_start();
	ck_assert(core_incomplete(t0()));
	broker_stop();
	ck_assert_int_eq(rename(path_of("saved"), segment(0, ".log")), 0);
	broker_start();
	ck_assert_int_eq(produce(1), RK_OK);
	ck_assert_int_eq(core_start(t0()), 3);
}
END_TEST

START_TEST(a_lost_end_is_reported_at_startup_if_both_copies_are_damaged)
{
	broker_stop();
	remove_segment(END - RECORDS);
	for (int copy = 0; copy < ST_COPIES; copy++)
		spoil_copy(copy, FLIPPED, 0);
	broker_start();
	ck_assert(st_pledge_broken(b.dir));
}
END_TEST

START_TEST(a_log_is_listed_before_its_first_use)
{
	broker_stop();
	remove_manifest(b.path);
	broker_start();
	ck_assert(t0()->log == NULL || t0()->log->hot == NULL);
	go_down(true);
	remove_segment(RECORDS);
	broker_start();
	ck_assert(core_incomplete(t0()));
}
END_TEST

START_TEST(a_running_broker_restores_the_manifest)
{
	for (int i = 0; i < 20; i++)
		pass(60000);
	remove_all(_i == 0 ? "rookery-manifest.0" : _i == 1 ? "rookery-manifest.1" : "rookery-manifest.*");
	for (int i = 0; i < 10; i++)
		pass(60000);
	go_down(true);
	remove_segment(RECORDS);
	ck_assert_int_eq(unlink(copy_path(_i == 0)), 0);
	broker_start();
	ck_assert(core_incomplete(t0()));
}
END_TEST

/* --- no false alarm */

enum { NO_START, LATE_CHECKPOINT, INTERRUPTED_DELETION, OLD_ORPHAN, ORPHAN_INSIDE, COMPACTED, INNOCENT };

START_TEST(what_other_software_leaves_is_no_loss)
{
	go_down(_i == LATE_CHECKPOINT || _i == INTERRUPTED_DELETION);
	remove_manifest(b.path);
	if (_i == NO_START || _i == LATE_CHECKPOINT)
		remove_segment(0);
	if (_i == NO_START || _i == OLD_ORPHAN)
		write_file("log-start-offset-checkpoint", _i == NO_START ? "0\n0\n" : "0\n1\nt 0 10\n");
	if (_i == INTERRUPTED_DELETION)
		ck_assert_int_eq(rename(segment(0, ".log"), segment(0, ".log.deleted")), 0);
	if (_i == OLD_ORPHAN || _i == COMPACTED)
		ck_assert_int_eq(unlink(segment(_i == COMPACTED ? RECORDS : 0, ".log")), 0);
	if (_i == ORPHAN_INSIDE)
		write_file("t-0/00000000000000000017.index", "");
	if (_i == COMPACTED)
		write_file("cleaner-offset-checkpoint", "0\n1\nt 0 40\n");
	broker_start();
	ck_assert_int_eq(produce(1), RK_OK);
	ck_assert(!st_pledge_broken(b.dir));
}
END_TEST

static void
delete_records(void)
{
	ck_assert_int_eq(st_log_set_start(t0()->log, 2 * RECORDS), RK_OK);
	core_apply_retention(t0());
}

START_TEST(a_segment_stays_until_its_deletion_is_in_the_manifest)
{
	config_is("t", "file.delete.delay.ms", "0");
	delete_records();
	(void)st_dir_tick(b.dir, b.w.now_ms);
	for (int i = 0; i < _i; i++)
		pass(20);
	ck_assert(_i < 3 || find("t-0/*.deleted") == NULL);
	broker_crash();
	ck_assert_int_eq(produce(1), RK_OK);
}
END_TEST

START_TEST(retention_does_not_empty_the_log_of_an_unrecorded_history)
{
	t0()->branching = true;
	config_is("t", "retention.bytes", "0");
	ck_assert_int_eq(produce(1), RK_OK);
	settle();
	core_apply_retention(t0());
	pass(1000);
	ck_assert(core_start(t0()) >= END - RECORDS && core_start(t0()) < core_end(t0()));
}
END_TEST

START_TEST(recent_retention_is_no_loss_without_the_manifest)
{
	config_is("t", "file.delete.delay.ms", _i == 0 ? "0" : "60000");
	delete_records();
	for (int i = 0; i < _i * _i * 20 + 2; i++)
		pass(1000);
	go_down(true);
	remove_manifest(b.path);
	broker_start();
	ck_assert_int_eq(produce(1), RK_OK);
}
END_TEST

/* The .swap file is the listed segment, and the original, which is shorter, is back. */
START_TEST(a_power_failure_undoes_a_swap_after_a_clean_stop)
{
	broker_stop();
	ck_assert_int_eq(rename(segment(0, ".log"), segment(0, ".log.swap")), 0);
	ck_assert_int_eq(rename(segment(0, ".txnindex"), segment(0, ".txnindex.swap")), 0);
	ck_assert_int_eq(rk_env_spill(&b.w.env, segment(0, ".log"), "", 0), RK_OK);
	broker_start();
	ck_assert_int_eq(produce(1), RK_OK);
	ck_assert_int_eq(read_at(0), 0);
}
END_TEST

static void
list_log_start(int64_t offset)
{
	ck_assert_int_eq(st_log_set_start(t0()->log, offset), RK_OK);
	ck_assert_int_eq(st_dir_save(b.dir), RK_OK);
}

/* Kafka's checkpoint has no line for a topic that it has created again. */
START_TEST(the_listed_log_start_does_not_apply_after_kafka)
{
	struct st_meta meta = {.directory_id = st_dir_id(b.dir)};
	struct st_dir_opened opened;
	struct st_found found;
	struct st_dir *d;
	bool kafka = _i == 1;

	list_log_start(RECORDS + 1);
	go_down(true);
	ck_assert_int_eq(rk_env_spill(&b.w.env, path_of("log-start-offset-checkpoint"), "0\n0\n", 4), RK_OK);
	ck_assert_int_eq(kafka ? st_dir_take_over(&b.w.env, b.path, &meta, &d, &opened)
			       : st_dir_open(&b.w.env, b.path, &meta, &d, &opened), RK_OK);
	ck_assert(st_dir_lookup(d, rk_lit("t"), 0, &found));
	ck_assert_int_eq(found.start, kafka ? -1 : RECORDS + 1);
	st_dir_free(d);
	broker_start();
}
END_TEST

START_TEST(a_truncation_lowers_the_listed_log_start)
{
	list_log_start(3 * RECORDS);
	ck_assert_int_eq(st_log_truncate(t0()->log, RECORDS), RK_OK);
	append_transactional(SEGMENTS, false);
	ck_assert_int_eq(st_log_sync_now(t0()->log), RK_OK);
	go_down(true);
	broker_start();
	ck_assert_int_eq(core_start(t0()), RECORDS);
	ck_assert_int_eq(read_at(RECORDS), RECORDS);
}
END_TEST

/* Its retention has deleted a segment. */
START_TEST(other_software_makes_the_manifest_outdated)
{
	go_down(_i == 0);
	remove_segment(0);
	write_file("log-start-offset-checkpoint", "0\n1\nt 0 10\n");
	if (_i < 2) {
		write_file(".rookery-pledge", "");
	} else {
		write_file("recovery-point-offset-checkpoint", "0\n2\nu 0 0\nt 0 50\n");
		write_file(".kafka_cleanshutdown", "{\"version\":0,\"brokerEpoch\":99}");
	}
	if (_i == 3)
		remove_all(".kafka_cleanshutdown");
	broker_start();
	ck_assert(produce(1) == RK_OK && core_start(t0()) == RECORDS && !is_there(".rookery-pledge"));
	broker_stop();
	ck_assert_int_eq(unlink(segment(RECORDS, ".log")), 0);
	broker_start();
	ck_assert(core_incomplete(t0()));
}
END_TEST

/* --- several replicas */

/* The controller records the directory that the broker reports. */
static struct rk_uuid
assign_directory(void)
{
	struct rk_uuid dirs[3] = {{{0}}, {{10}}, {{11}}};
	struct kp_partition_change_record r;

	ck_assert_ptr_eq(core_misplaced_take(b.core, dirs), t0());
	kp_defaults(&kp_partition_change_record_d, &r);
	r.topic_id = t0()->topic->id;
	r.partition_id = 0;
	r.directories.at = dirs;
	r.directories.len = 3;
	committed(KP_PARTITION_CHANGE_RECORD, &r);
	return dirs[0];
}

static void
set_eligible(bool eligible)
{
	struct kp_partition_change_record r;
	int32_t self = 1;

	kp_defaults(&kp_partition_change_record_d, &r);
	r.topic_id = t0()->topic->id;
	r.partition_id = 0;
	r.eligible_leader_replicas.at = &self;
	r.eligible_leader_replicas.len = eligible;
	committed(KP_PARTITION_CHANGE_RECORD, &r);
}

/* Like a consumer's fetch from a follower. */
static void
wait_again(struct core_wait *wait, enum rk_err err)
{
	if (err != RK_UNKNOWN_TOPIC_OR_PARTITION)
		core_wait_fetch(t0(), wait);
}

START_TEST(a_replica_is_replaced_only_under_another_leader)
{
	replicas_are(1, 0, all, 3);
	broker_stop();
	ck_assert_int_eq(unlink(segment(0, ".log")), 0);
	accept_loss(ST_ACCEPT_UNREPLICATED);
	broker_start();
	ck_assert(core_offline(t0()) && st_pledge_broken(b.dir));
	ck_assert(rk_uuid_eq(assign_directory(), lost_dir));
	partition_is(1, 0, -1, others, 0, true);
	set_eligible(true);
	pass(1000);
	broker_crash();
	ck_assert(core_offline(t0()) && is_there("t-0"));
	ck_assert_int_eq(st_pledge_give(b.dir, (struct rk_uuid){{0}}, (struct rk_uuid){{1}}, false), RK_OK);

	struct core_wait fetch = {.wake = wait_again};
	core_wait_fetch(t0(), &fetch);
	partition_is(1, 0, 2, others, 1, true);
	pass(1000);
	ck_assert(rk_list_empty(&fetch.link));
	ck_assert(!core_broken(t0()) && core_end(t0()) == 0 && find("t-0.*-stray/*40.log") != NULL);
	ck_assert(st_pledge_broken(b.dir));
	pass(1000);
	ck_assert(!core_misplaced(b.core));

	/* Only its return to the ISR may end its membership of the ELR, so it must not wait for that. It is no witness. */
	struct meta_log_report r;
	ck_assert_int_eq(core_apply(t0(), &(struct core_event){ .kind = CORE_ON_FETCH_DUE }).action, CORE_ASK_END);
	for (int64_t leader_end = 1; leader_end >= 0; leader_end--) { /* it has reached a high watermark that is too low */
		ck_assert(!core_misplaced(b.core));
		(void)core_apply(t0(), &(struct core_event){ .kind = CORE_ON_LISTED_END, .offset = leader_end });
		(void)core_apply(t0(), &(struct core_event){ .kind = CORE_ON_PROGRESS });
		pass(1000);
	}
	ck_assert(rk_uuid_eq(assign_directory(), st_dir_id(b.dir)));
	partition_is(1, 0, -1, others, 0, true);
	ck_assert(core_log_report(t0(), META_LOG_TRUSTED, &r) && r.trust == META_LOG_LOST);
}
END_TEST

START_TEST(an_incomplete_replica_reports_its_end_if_that_is_certain)
{
	bool crash = _i % 2 == 1, last = _i / 2 == 1;
	struct meta_log_report r;

	ck_assert_int_eq(produce(1), RK_OK); /* in no checkpoint yet */
	replicas_are(1, 0, all, 3);
	partition_is(1, 0, -1, others, 0, true);
	go_down(crash);
	ck_assert_int_eq(unlink(segment(last ? END - RECORDS : RECORDS, ".log")), 0);
	broker_start();
	ck_assert(!core_log_report(t0(), META_LOG_LOST, &r));
	ck_assert(rk_uuid_eq(assign_directory(), lost_dir));
	for (int i = 0; i < 2; i++) {
		ck_assert_int_eq(core_log_report(t0(), META_LOG_LOST, &r), !(crash && last));
		ck_assert((crash && last) || (r.incomplete && r.end == END + 1 && r.epoch[0].epoch == 0));
		go_down(crash);
		broker_start();
	}
	int64_t high = t0()->high;
	partition_is(1, 0, 2, others, 1, true);
	pass(1000);
	partition_is(1, 0, -1, others, 0, true);
	ck_assert(core_log_report(t0(), META_LOG_LOST, &r));
	ck_assert(!r.incomplete && r.end == 0 && r.former_high == high && high >= END);
}
END_TEST

START_TEST(a_start_that_retention_bytes_explains_is_no_deletion)
{
	int64_t start = RECORDS + _i % 2;
	struct meta_log_report r;

	config_is("t", "retention.bytes", _i < 2 ? "1000000" : "-1");
	ck_assert(core_raise_start(t0(), start, CORE_DELETE_SEGMENTS));
	st_log_keep_start(t0()->log); /* a report has only the durable start */
	settle();
	replicas_are(1, 0, all, 3);
	partition_is(1, 0, -1, others, 0, true);
	ck_assert(core_log_report(t0(), META_LOG_CRASHED, &r));
	ck_assert(r.start == start && r.deleted == (_i == 0 ? 0 : start));
}
END_TEST

START_TEST(a_replicated_loss_is_accepted_only_without_another_leader)
{
	replicas_are(1, 0, all, 3);
	partition_is(1, 0, _i == 0 ? -1 : 2, others, _i, true);
	broker_stop();
	ck_assert_int_eq(unlink(segment(0, ".log")), 0);
	accept_loss(ST_ACCEPT_ANY);
	broker_start();
	ck_assert_int_eq(core_incomplete(t0()), _i);
}
END_TEST

START_TEST(a_replica_without_a_leader_rebuilds_its_aborted_transactions)
{
	struct st_aborted *aborted;
	uint32_t count;

	replicas_are(1, 0, all, 3);
	partition_is(1, 0, -1, others, 0, true);
	broker_stop();
	ck_assert_int_eq(unlink(segment(RECORDS, ".txnindex")), 0);
	broker_start();
	ck_assert(!core_offline(t0()));
	ck_assert_int_eq(st_log_aborted(t0()->log, 0, END, &b.arena, &aborted, &count), RK_OK);
	ck_assert_int_eq(count, SEGMENTS);
}
END_TEST

int
main(void)
{
	Suite *s = suite_create("incomplete");
	TCase *c = tcase_create("incomplete");

	tcase_set_timeout(c, 60);
	tcase_add_checked_fixture(c, begin, broker_end);
	tcase_add_loop_test(c, an_only_replica_waits_for_the_operator, 0, 18);
	tcase_add_test(c, a_file_that_is_put_back_ends_the_alarm);
	tcase_add_loop_test(c, aborted_transactions_are_rebuilt, 0, 18);
	tcase_add_test(c, aborts_on_both_sides_of_the_recovery_point_are_checked);
	tcase_add_loop_test(c, a_running_broker_notices_a_removal, 0, 5);
	tcase_add_test(c, the_original_of_a_compacted_segment_explains_no_loss);
	tcase_add_loop_test(c, no_accident_to_one_copy_loses_an_edit, 0, 2 * ST_COPIES * ACCIDENTS);
	tcase_add_loop_test(c, no_accident_to_one_of_kafkas_files_counts, 0, 10);
	tcase_add_loop_test(c, a_segment_is_listed_before_its_first_record_is_acknowledged, 0, 2);
	tcase_add_loop_test(c, a_lookup_by_time_reads_only_the_segment_that_it_finds, 0, 2);
	tcase_add_loop_test(c, an_edit_costs_what_has_changed, 0, 2);
	tcase_add_loop_test(c, a_loss_is_noticed_without_the_manifest, 0, 5);
	tcase_add_test(c, an_unlisted_file_that_is_put_back_ends_the_alarm);
	tcase_add_test(c, a_lost_end_is_reported_at_startup_if_both_copies_are_damaged);
	tcase_add_test(c, a_log_is_listed_before_its_first_use);
	tcase_add_loop_test(c, a_running_broker_restores_the_manifest, 0, 3);
	tcase_add_loop_test(c, what_other_software_leaves_is_no_loss, 0, INNOCENT);
	tcase_add_loop_test(c, a_segment_stays_until_its_deletion_is_in_the_manifest, 0, 4);
	tcase_add_test(c, retention_does_not_empty_the_log_of_an_unrecorded_history);
	tcase_add_loop_test(c, recent_retention_is_no_loss_without_the_manifest, 0, 3);
	tcase_add_test(c, a_power_failure_undoes_a_swap_after_a_clean_stop);
	tcase_add_loop_test(c, the_listed_log_start_does_not_apply_after_kafka, 0, 2);
	tcase_add_test(c, a_truncation_lowers_the_listed_log_start);
	tcase_add_loop_test(c, other_software_makes_the_manifest_outdated, 0, 4);
	tcase_add_test(c, a_replica_is_replaced_only_under_another_leader);
	tcase_add_loop_test(c, an_incomplete_replica_reports_its_end_if_that_is_certain, 0, 4);
	tcase_add_loop_test(c, a_start_that_retention_bytes_explains_is_no_deletion, 0, 3);
	tcase_add_loop_test(c, a_replicated_loss_is_accepted_only_without_another_leader, 0, 2);
	tcase_add_test(c, a_replica_without_a_leader_rebuilds_its_aborted_transactions);
	suite_add_tcase(s, c);
	SRunner *r = srunner_create(s);
	srunner_run_all(r, CK_NORMAL);
	int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed != 0;
}
