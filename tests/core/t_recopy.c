/* t_recopy.c - a follower that compaction may have passed copies the log again. Broker 1 leads, and 2 follows. */
#include <glob.h>
#include "src/core/partition/mark.h"
#include "src/core/partition/offsets.h"
#include "src/core/replication/log_report.h"
#include "src/core/replication/mirror.h"
#include "storage/integrity/stale.h"
#include "tests/core/replica_help.h"

enum { MINUTE = 60000, HOUR = 60 * MINUTE, DAY = 24 * HOUR };
static const int32_t all_3[] = { 1, 2, 3 }, both[] = { 1, 2 }, only_1[] = { 1 }, not_2[] = { 1, 3 };
static int recopies;
static int64_t file_ms;

static void
count_line(void *arg, enum rk_level level, const char *line)
{
	(void)arg;
	(void)level;
	recopies += strstr(line, "Copying the log again") != NULL;
}

static int64_t
file_date(struct rk_env *env, const char *path)
{
	(void)env;
	(void)path;
	return file_ms;
}

/* A value for one key, and a tombstone for another unless that is NULL. */
static void
write_batch(const char *key, const char *deleted, int64_t ms)
{
	struct kp_build w;

	kp_build_start(&w, &b.arena, 0, 0, ms);
	kp_build_add(&w, ms, rk_str_of(key), rk_lit("value"));
	if (deleted != NULL)
		kp_build_add(&w, ms, rk_str_of(deleted), RK_STR_NULL);
	ck_assert_int_eq(put(part("t", 0), kp_build_end(&w, -1, -1, -1, -1)).err, RK_OK);
	settle();
}

static void
write_key(const char *key)
{
	write_batch(key, NULL, b.w.wall_ms);
}

/* The number of values and tombstones of the key. */
static int
records_of(struct core_partition *p, const char *key)
{
	struct kp_records_iter it;
	struct kp_record r;
	struct rk_str batch;
	int count = 0;

	for (int64_t at = core_start(p); at < core_end(p); at = kp_batch_last(batch.at) + 1) {
		ck_assert_int_eq(st_log_load(p->log, at, core_end(p), 1, &b.arena, &batch), RK_OK);
		kp_records_start(&it, (const uint8_t *)batch.at, NULL, 0);
		while (kp_records_next(&it, &r))
			count += rk_str_is(r.key, key);
	}
	return count;
}

static size_t
saved_files(void)
{
	char pattern[PATH_MAX];
	glob_t found;

	snprintf(pattern, sizeof pattern, "%s/t-0/*.cut", o.path);
	size_t count = glob(pattern, 0, NULL, &found) == 0 ? found.gl_pathc : 0;
	globfree(&found);
	return count;
}

/* The follower fetches nothing for that time, and the leader then compacts. */
static void
compact_after(int64_t ms)
{
	pass(ms);
	for (int i = 0; i < 40; i++)
		write_key("filler");
	for (int i = 0; i < 5; i++)
		pass(100);
	o.w.now_ms += ms + 500;
	o.w.wall_ms += ms + 500;
}

static void
begin(void)
{
	static struct rk_world world;

	pair_begin();
	world = *o.w.env.world;
	world.path_changed_ms = file_date;
	o.w.env.world = &world;
	file_ms = b.w.wall_ms = o.w.wall_ms = 1800000000000;
	recopies = 0;
	rk_say_to(count_line, NULL, RK_WARN);
	topic_of("t", 1, 1, all_3, 3);
	partition_is(1, 0, 1, both, 2, false);
	broker_config_is("log.cleaner.backoff.ms", "100");
	config_is("t", "min.insync.replicas", "1");
	config_is("t", "cleanup.policy", "compact");
	config_is("t", "internal.segment.bytes", "1024");
	config_is("t", "min.cleanable.dirty.ratio", "0");
	write_key("first");
	write_key("victim");
	write_key("third");
	write_key("fourth");
	both_pass(600);
}

/* The key "victim" is deleted while the follower is down. */
static void
be_away(int64_t ms)
{
	other_stop();
	partition_is(1, 0, 1, only_1, 1, true);
	write_batch("survivor", "victim", b.w.wall_ms);
	compact_after(0);
	compact_after(ms);
	other_start();
}

static void
catches_up(int wanted_recopies)
{
	both_pass(1000);
	ck_assert_int_eq(core_end(other("t", 0)), core_end(part("t", 0)));
	ck_assert_int_eq(recopies, wanted_recopies);
}

/* The follower has restarted its log, and has copied only the first batch. */
static void
begin_copy(void)
{
	int before = recopies;

	((struct conf *)(uintptr_t)o.core->conf)->replica_fetch_max_bytes = 1;
	for (int i = 0; recopies == before || core_end(other("t", 0)) == 0; i++) {
		ck_assert_int_lt(i, 100);
		carry(&o);
		settle();
		other_settle();
	}
	ck_assert_int_eq(core_end(other("t", 0)), 1);
	file_ms = o.w.wall_ms;
}

START_TEST(a_follower_that_missed_a_tombstone_loses_the_key)
{
	be_away(2 * DAY);
	ck_assert_int_eq(records_of(part("t", 0), "victim"), 0); /* the leader has not waited for it */
	catches_up(1);
	ck_assert_int_eq(records_of(other("t", 0), "victim"), 0);
	ck_assert_int_eq(records_of(other("t", 0), "third"), 1);
}
END_TEST

START_TEST(a_batch_that_lacks_a_record_is_a_gap)
{
	be_away(2 * DAY);
	((struct conf *)(uintptr_t)o.core->conf)->replica_fetch_max_bytes = 1;
	while (recopies == 0) {
		ck_assert_int_eq(core_end(other("t", 0)), 4);
		carry(&o);
		settle();
		other_settle();
	}
}
END_TEST

START_TEST(a_short_absence_needs_no_copy)
{
	be_away(HOUR);
	catches_up(0);
}
END_TEST

START_TEST(a_long_absence_without_compaction_needs_no_copy)
{
	config_is("t", "min.cleanable.dirty.ratio", "1");
	be_away(2 * DAY);
	catches_up(0);
}
END_TEST

START_TEST(a_topic_that_is_no_longer_compacted_is_copied_too)
{
	be_away(2 * DAY);
	config_is("t", "cleanup.policy", "delete");
	catches_up(1);
}
END_TEST

START_TEST(a_clock_that_stood_still_hides_no_absence)
{
	be_away(2 * DAY);
	o.w.wall_ms -= 2 * DAY;
	o.w.env.peer_clocks = (struct rk_peer_clocks){ RK_PEER_CLOCKS_KNOWN, 2, b.w.wall_ms - o.w.now_ms,
		b.w.wall_ms - o.w.now_ms };
	catches_up(1);
}
END_TEST

static int64_t
date_of(void *changed_ms, enum core_probe what, int64_t offset)
{
	(void)offset;
	if (what == CORE_RETENTION_SINCE)
		return *(int64_t *)changed_ms;
	return b.w.wall_ms;
}

/* The follower's last record is from now, and the controller has dated a change of delete.retention.ms so. */
static enum core_action
action_at_gap(int64_t changed_ms)
{
	struct core_facts facts = { .log.end = 4, .probe = date_of, .arg = &changed_ms, .delete_retention_ms = DAY };
	struct core_event served = { .kind = CORE_ON_SERVED, .offset = 9, .high = 10,
		.batches = { .any = true, .gap = 4, .gap_end = 9, .horizon_ms = INT64_MAX, .unended = INT64_MAX } };

	return core_replica_step(&(struct core_status){ 0 }, &(struct core_following){ 0 }, &facts, &served).action;
}

START_TEST(a_clock_that_stepped_back_hides_no_change_of_the_retention)
{
	ck_assert_int_eq(action_at_gap(b.w.wall_ms - HOUR), CORE_PROCEED);
	ck_assert_int_eq(action_at_gap(b.w.wall_ms - 4 * MINUTE), CORE_REWIND);
}
END_TEST

START_TEST(a_future_timestamp_hides_no_absence)
{
	config_is("t", "message.timestamp.after.max.ms", "999999999");
	write_batch("future", NULL, b.w.wall_ms + 2 * DAY);
	both_pass(600);
	config_is("t", "message.timestamp.after.max.ms", "0");
	be_away(2 * DAY);
	catches_up(1);
}
END_TEST

START_TEST(a_replica_keeps_its_log_until_it_knows_that_it_is_not_electable)
{
	be_away(2 * DAY);
	other("t", 0)->follow->electable = true;
	both_pass(5000);
	ck_assert_int_eq(core_end(other("t", 0)), 4);
	partition_is(1, 0, 1, only_1, 1, false);
	catches_up(1);
}
END_TEST

START_TEST(the_second_copy_is_saved_until_the_replica_is_in_sync)
{
	be_away(2 * DAY);
	catches_up(1);
	ck_assert_uint_eq(saved_files(), 1);
	other_crash();
	catches_up(1);
	partition_is(1, 0, 1, both, 2, false);
	ck_assert_uint_eq(saved_files(), 0);
}
END_TEST

START_TEST(a_third_copy_is_not_saved)
{
	be_away(2 * DAY);
	partition_is(1, 0, 1, not_2, 2, false);
	catches_up(1);
	ck_assert_uint_eq(saved_files(), 0);
}
END_TEST

START_TEST(the_saved_log_outlives_an_unclean_election)
{
	be_away(2 * DAY);
	begin_copy();
	partition_is(1, 0, 2, &both[1], 1, true);
	ck_assert_int_eq(put(other("t", 0), batch_of(9, b.w.wall_ms)).err, RK_OK);
	both_pass(1000);
	partition_is(1, 0, 1, both, 2, true);
	ck_assert_uint_eq(st_stale_release(other("t", 0)->log), 0);
	ck_assert_uint_eq(saved_files(), 1);
}
END_TEST

static struct meta_log_report
report_without_leader(void)
{
	struct meta_log_report r;

	partition_is(1, 0, -1, only_1, 1, true);
	both_pass(100);
	ck_assert(core_log_report(other("t", 0), META_LOG_TRUSTED, &r));
	return r;
}

START_TEST(a_partial_copy_reports_what_the_replica_had)
{
	be_away(2 * DAY);
	begin_copy();
	for (int i = 0; i < 2; i++) {
		struct meta_log_report r = report_without_leader();
		ck_assert(r.end < 4 && r.former_high == 4 && r.trust == META_LOG_LOST);
		other_crash();
	}
	partition_is(1, 0, 1, only_1, 1, true);
	catches_up(2);
	ck_assert_int_eq(report_without_leader().former_high, 0);
}
END_TEST

START_TEST(an_interrupted_copy_begins_again_and_saves_no_more_files)
{
	be_away(2 * DAY);
	begin_copy();
	other_crash();
	begin_copy();
	unclean_leader_is(1, 0, 1);
	catches_up(3);
	ck_assert_uint_eq(saved_files(), 1);
}
END_TEST

START_TEST(a_copy_continues_under_a_new_leader)
{
	be_away(2 * DAY);
	begin_copy();
	partition_is(1, 0, 1, only_1, 1, true);
	catches_up(1);
}
END_TEST

/* The new leader does not know of the copy, and removes a tombstone beyond the former leader's cleaned offset. */
START_TEST(but_not_across_a_tombstone_that_it_needs)
{
	be_away(2 * DAY);
	begin_copy();
	partition_is(1, 0, 1, only_1, 1, true);
	write_batch("filler", "first", b.w.wall_ms);
	compact_after(0);
	compact_after(2 * DAY);
	ck_assert_int_eq(records_of(part("t", 0), "first"), 0);
	catches_up(2);
	ck_assert_int_eq(records_of(other("t", 0), "first"), 0);
}
END_TEST

/* Gives up the request in flight, and builds the next fetch. */
static void
resend(struct core_partition *p)
{
	struct core_source *s = p->follow->source;
	struct kp_fetch_req request;

	if (s->busy)
		ck_assert(!core_source_fetched(s, RK_NETWORK_EXCEPTION, NULL));
	other_settle();
	kp_defaults(&kp_fetch_req_d, &request);
	core_source_fetch(s, 102, &b.arena, &request);
	ck_assert_int_eq(request.topics.len, 1);
}

/* The copy has the record at offset 0, and its transaction is open. Returns the log's end after a leader change and a
 * response that skips offset 1. */
static int64_t
end_after_gap_in_transaction(bool with_marker)
{
	struct core_partition *p = other("t", 0);
	struct kp_fetch_res_responses_partitions response = { .diverging_epoch = { -1, -1 }, .high_watermark = 100,
		.cleaned_offset = 100 };
	int64_t old_ms = b.w.wall_ms - 2 * DAY;
	struct kp_build w;

	partition_is(1, 0, 1, only_1, 1, false);
	ck_assert_int_eq(core_rewind(p, (struct core_rewind){ .kind = CORE_RESTART }), RK_OK);
	for (int64_t offset = 0; offset <= 2; offset += 2) {
		kp_build_start(&w, &b.arena, 0, offset == 0 ? KP_ATTR_TXN : 0, old_ms);
		kp_build_add(&w, old_ms, rk_lit("key"), rk_lit("value"));
		struct rk_str batch = offset > 0 && with_marker ? core_marker_batch(7, 0, 0, true, old_ms, &b.arena)
		    : kp_build_end(&w, -1, offset == 0 ? 7 : -1, offset == 0 ? 0 : -1, offset == 0 ? 0 : -1);
		response.records = (struct kp_records){ .at = (uint8_t *)(uintptr_t)batch.at, .len = batch.len };
		kp_batch_set_base(response.records.at, offset);
		kp_batch_set_epoch(response.records.at, 0);
		partition_is(1, 0, 1, only_1, 1, true);
		resend(p);
		core_follow_answer(p->follow, &response);
	}
	if (p->follow->state == CORE_DEFERRED)
		core_follow_take_deferred(p->follow);
	return core_end(p);
}

START_TEST(nor_across_the_marker_of_an_open_transaction)
{
	ck_assert_int_eq(end_after_gap_in_transaction(true), 3);
	ck_assert_int_eq(end_after_gap_in_transaction(false), 0);
}
END_TEST

/* The key that the copy already has is deleted. */
static void
delete_during_copy(int64_t pause_ms)
{
	config_is("t", "delete.retention.ms", "0");
	be_away(0);
	begin_copy();
	write_batch("filler", "first", b.w.wall_ms);
	compact_after(0);
	compact_after(pause_ms);
}

START_TEST(the_leader_keeps_tombstones_for_a_copy)
{
	delete_during_copy(1000);
	ck_assert_int_eq(records_of(part("t", 0), "first"), 1);
	catches_up(1);
	other_stop();
	partition_is(1, 0, 1, only_1, 1, false);
	compact_after(MINUTE);
	ck_assert_int_eq(records_of(part("t", 0), "first"), 0);
	other_start();
}
END_TEST

START_TEST(but_not_for_one_that_has_stalled)
{
	delete_during_copy(HOUR);
	ck_assert_int_eq(records_of(part("t", 0), "first"), 0);
	catches_up(2);
	ck_assert_int_eq(records_of(other("t", 0), "first"), 0);
}
END_TEST

/* A batch with an old timestamp. */
static struct rk_str
batch_at(int64_t offset, int32_t epoch)
{
	struct rk_str batch = batch_of(1, b.w.wall_ms - 2 * DAY);

	kp_batch_set_base((uint8_t *)(uintptr_t)batch.at, offset);
	kp_batch_set_epoch((uint8_t *)(uintptr_t)batch.at, epoch);
	return batch;
}

START_TEST(a_mirrors_follower_outside_the_isr_copies_only_once)
{
	struct meta_mirror_topic mirror = { .state = META_MIRROR_MIRRORING };
	struct core_partition *p = part("t", 0);

	config_is("t", "delete.retention.ms", "0");
	be_away(0);
	broker_is(2, true);
	core_mirror_set(p->topic, &mirror);
	core_mirror_set(other("t", 0)->topic, &mirror);
	partition_is(1, 0, 1, only_1, 1, true);
	catches_up(1);
	for (int i = 1; i <= 9; i++) {
		struct rk_str batch = batch_at(core_end(p) + 1, p->leader_epoch - 1);
		ck_assert_int_eq(core_mirror_append(p, (const uint8_t *)batch.at, (uint32_t)batch.len), RK_OK);
		settle();
		if (i % 3 == 0)
			both_pass(1000);
	}
	catches_up(1);
	ck_assert_int_eq(core_needed_from(p), core_end(p));
}
END_TEST

/* The mirror's leader starts over while the follower is down. Its new copy has these batches. */
static void
miss_a_new_copy(const struct rk_str *batches, int count)
{
	struct meta_mirror_topic mirror = { .state = META_MIRROR_MIRRORING };
	struct core_partition *p = part("t", 0);

	other_stop();
	core_mirror_set(p->topic, &mirror);
	partition_is(1, 0, 1, only_1, 1, true);
	partition_is(1, 0, 1, only_1, 1, true);
	ck_assert_int_eq(core_mirror_restart(p, 0), RK_OK);
	for (int i = 0; i < count; i++)
		ck_assert_int_eq(core_mirror_append(p, (const uint8_t *)batches[i].at, (uint32_t)batches[i].len), RK_OK);
	settle();
	other_start();
	core_mirror_set(other("t", 0)->topic, &mirror);
	catches_up(0);
	ck_assert_int_eq(records_of(other("t", 0), "first"), 0);
}

START_TEST(a_mirrors_follower_keeps_nothing_in_the_gap_before_a_new_copy)
{
	miss_a_new_copy((struct rk_str[]){ batch_at(6, part("t", 0)->leader_epoch + 1) }, 1);
}
END_TEST

START_TEST(nor_what_it_shares_with_that_copy)
{
	int32_t epoch = part("t", 0)->leader_epoch;

	miss_a_new_copy((struct rk_str[]){ batch_at(1, epoch), batch_at(2, epoch + 1) }, 2);
}
END_TEST

/* A new leader's high watermark is still below the gap. */
START_TEST(a_stopped_mirror_is_judged_like_any_topic)
{
	be_away(2 * DAY);
	struct core_partition *p = other("t", 0);
	struct core_event served = { .kind = CORE_ON_SERVED, .offset = 9,
		.batches = { .any = true, .gap = 4, .gap_end = 9, .horizon_ms = INT64_MAX, .unended = INT64_MAX } };
	(void)all_of(p);
	core_mirror_set(p->topic, &(struct meta_mirror_topic){ .state = META_MIRROR_STOPPED });
	struct core_decision d = core_apply(p, &served);
	ck_assert(d.action == CORE_REWIND && d.rewind.kind == CORE_RECOPY);
}
END_TEST

/* The gaps may be a loss on the leader. */
START_TEST(without_compaction_the_former_log_is_never_deleted)
{
	be_away(2 * DAY);
	config_is("t", "cleanup.policy", "delete");
	partition_is(1, 0, 1, not_2, 2, false);
	catches_up(1);
	ck_assert_uint_eq(saved_files(), 1);
}
END_TEST

START_TEST(not_by_a_second_copy_either)
{
	char path[PATH_MAX];
	int64_t bytes;

	be_away(2 * DAY);
	config_is("t", "cleanup.policy", "delete");
	catches_up(1);
	snprintf(path, sizeof path, "%s/t-0/00000000000000000000.log.stale-4-0.cut", o.path);
	ck_assert_int_eq(access(path, F_OK), 0);
	ck_assert_int_eq(st_stale_restart(other("t", 0)->log, 0, &bytes), RK_OK);
	ck_assert_int_eq(access(path, F_OK), 0);
}
END_TEST

START_TEST(the_name_of_a_saved_log_holds_large_offsets_and_epochs)
{
	struct rk_str batch = batch_at(INT64_C(1) << 56, 2000000000);
	struct st_log *log = other("t", 0)->log;
	int64_t bytes;

	ck_assert_int_eq(st_log_append_as_is(log, (const uint8_t *)batch.at, (uint32_t)batch.len, 0), RK_OK);
	ck_assert_int_eq(st_stale_restart(log, 0, &bytes), RK_OK);
	ck_assert_int_eq(st_log_append_as_is(log, (const uint8_t *)batch.at, (uint32_t)batch.len, 0), RK_OK);
	ck_assert_uint_eq(st_stale_release(log), 2);
}
END_TEST

int
main(void)
{
	const TTest *const all[] = { a_follower_that_missed_a_tombstone_loses_the_key, a_batch_that_lacks_a_record_is_a_gap,
		a_short_absence_needs_no_copy, a_long_absence_without_compaction_needs_no_copy,
		a_topic_that_is_no_longer_compacted_is_copied_too, a_clock_that_stood_still_hides_no_absence,
		a_clock_that_stepped_back_hides_no_change_of_the_retention,
		a_future_timestamp_hides_no_absence, a_replica_keeps_its_log_until_it_knows_that_it_is_not_electable,
		the_second_copy_is_saved_until_the_replica_is_in_sync, a_third_copy_is_not_saved,
		the_saved_log_outlives_an_unclean_election, an_interrupted_copy_begins_again_and_saves_no_more_files,
		a_copy_continues_under_a_new_leader, but_not_across_a_tombstone_that_it_needs,
		nor_across_the_marker_of_an_open_transaction, the_leader_keeps_tombstones_for_a_copy,
		but_not_for_one_that_has_stalled,
		a_mirrors_follower_outside_the_isr_copies_only_once, a_stopped_mirror_is_judged_like_any_topic,
		a_mirrors_follower_keeps_nothing_in_the_gap_before_a_new_copy, nor_what_it_shares_with_that_copy,
		without_compaction_the_former_log_is_never_deleted, not_by_a_second_copy_either,
		the_name_of_a_saved_log_holds_large_offsets_and_epochs, a_partial_copy_reports_what_the_replica_had };

	return broker_claims("core_recopy", all, rk_countof(all), begin, pair_end);
}
