/* t_promised.c - what a broker may claim about its directory after a crash, and checkpoint lines that must not
 * outlive their records.
 *
 * Node 1 (b) and node 2 (o) are replica_help's pair. A reboot is a new boot ID; the files stay as they are. */
#include "storage/dir/pledge.h"
#include "tests/core/replica_help.h"
#include "storage/manifest/check.h"

static const struct rk_uuid process = {{1}}, next_process = {{2}}, none;
static const int32_t both[] = {1, 2}, only_1[] = {1}, only_2[] = {2};
static const char *boot_id;
static struct rk_world world;

static const char *
boot(struct rk_env *env)
{
	(void)env;
	return boot_id;
}

static void
begin(void)
{
	pair_begin();
	world = *b.w.env.world;
	world.boot = boot;
	b.w.env.world = o.w.env.world = &world;
	boot_id = "first";
	ck_assert_int_eq(st_pledge_give(b.dir, none, process, false), RK_OK);
	ck_assert_int_eq(st_pledge_give(o.dir, none, process, false), RK_OK);
}

/* Whether the directory would vouch for that process if the machine lost power now. */
static bool
survives_power_cut(struct broker *x, struct rk_uuid who)
{
	struct st_dir *stored;

	ck_assert_int_eq(st_dir_inspect(&x->w.env, x->path, ST_LOAD_READ_ONLY, &stored), RK_OK);
	boot_id = "second";
	st_pledge_open(stored);
	boot_id = "first";
	bool holds = st_pledge_holds(stored, who);
	st_dir_close(stored);
	return holds;
}

static struct core_append
write_ten(struct core_partition *p)
{
	struct core_append a = put(p, batch_of(10, b.w.wall_ms));

	ck_assert_int_eq(a.err, RK_OK);
	return a;
}

static void
remove_folder(const char *name)
{
	char path[PATH_MAX];

	snprintf(path, sizeof path, "%s/%s", b.path, name);
	posix_remove(path);
}

/* --- write.caching */
START_TEST(unsynced_records_are_declared_on_disk_before_they_are_acknowledged)
{
	topic_is("t", 1, 1);
	write_ten(part("t", 0));
	settle();
	ck_assert(survives_power_cut(&b, process));
	config_is("t", "write.caching", "true");
	struct core_append a = write_ten(part("t", 0));
	ck_assert(core_acked(part("t", 0), &a));
	ck_assert(!survives_power_cut(&b, process));
	ck_assert(st_pledge_holds(b.dir, process)); /* kill -9 leaves the page cache */
}
END_TEST

START_TEST(switching_caching_off_counts_only_when_the_records_are_synced)
{
	topic_is("t", 1, 1);
	broker_config_is("log.write.caching", "true");
	write_ten(part("t", 0));
	settle(); /* a new folder is synced at once */
	write_ten(part("t", 0));
	broker_config_is("log.write.caching", "false");
	rk_timers_run(&b.timers, b.w.now_ms);
	core_flush(b.core); /* the sync has begun and does not come back */
	b.w.now_ms += 1000;
	rk_timers_run(&b.timers, b.w.now_ms);
	ck_assert(!survives_power_cut(&b, process));
	settle();
	pass(1000);
	ck_assert_int_eq(st_log_stable(part("t", 0)->log), 20);
	ck_assert(survives_power_cut(&b, process));
}
END_TEST

START_TEST(the_next_process_inherits_unsynced_records)
{
	topic_is("t", 1, 1);
	config_is("t", "write.caching", "true");
	write_ten(part("t", 0));
	broker_crash();
	ck_assert_int_eq(st_pledge_give(b.dir, process, next_process, false), RK_OK);
	ck_assert_int_lt(st_log_stable(part("t", 0)->log), 10);
	ck_assert(!survives_power_cut(&b, next_process));
	config_is("t", "write.caching", "false");
	pass(1);
	pass(1000);
	ck_assert(survives_power_cut(&b, next_process));
}
END_TEST

START_TEST(a_follower_declares_and_syncs_its_cached_records_too)
{
	topic_of("t", 1, 1, both, 2);
	config_is("t", "write.caching", "true");
	flow();
	write_ten(part("t", 0));
	flow();
	ck_assert_int_eq(part("t", 0)->high, 10);
	ck_assert(!survives_power_cut(&o, process));
	config_is("t", "write.caching", "false");
	flow();
	both_pass(1000);
	both_pass(1000);
	ck_assert_int_eq(st_log_stable(other("t", 0)->log), 10);
	ck_assert(survives_power_cut(&o, process));
}
END_TEST

START_TEST(a_producer_that_waits_over_the_switch_is_answered)
{
	topic_of("t", 1, 1, both, 2);
	config_is("t", "write.caching", "true");
	flow();
	struct core_append a = write_ten(part("t", 0));
	config_is("t", "write.caching", "false");
	both_pass(1);
	flow();
	ck_assert(core_acked(part("t", 0), &a));
}
END_TEST

START_TEST(a_new_flush_ms_applies_to_records_that_are_cached_already)
{
	topic_is("t", 1, 1);
	config_is("t", "write.caching", "true");
	write_ten(part("t", 0));
	config_is("t", "flush.ms", "100");
	pass(200);
	ck_assert_int_eq(st_log_stable(part("t", 0)->log), 10);
}
END_TEST

START_TEST(a_full_disk_cannot_hide_unsynced_records)
{
	topic_is("t", 1, 1);
	config_is("t", "write.caching", "true");
	b.w.fail_on = "rookery-manifest";
	b.w.fail_write_after = 0;
	b.w.fail_with = RK_NO_SPACE;
	struct core_append a = write_ten(part("t", 0));
	ck_assert(core_acked(part("t", 0), &a));
	ck_assert(!survives_power_cut(&b, process));
}
END_TEST

START_TEST(a_clean_stop_leaves_no_unsynced_records)
{
	topic_is("t", 1, 1);
	config_is("t", "write.caching", "true");
	write_ten(part("t", 0));
	broker_stop();
	broker_start();
	ck_assert(survives_power_cut(&b, process));
}
END_TEST

/* --- folders that vanish */
START_TEST(a_folder_removed_before_its_first_checkpoint_is_missed)
{
	topic_is("t", 1, 2);
	write_ten(part("t", 0));
	settle();
	broker_crash();
	ck_assert(!st_pledge_broken(b.dir)); /* t-1 has no folder either, but it never had one */
	write_ten(part("t", 1));
	settle();
	remove_folder("t-1");
	broker_crash();
	ck_assert(st_pledge_broken(b.dir));
	broker_crash();
	ck_assert(!st_pledge_broken(b.dir)); /* a loss is reported once */
}
END_TEST

START_TEST(a_folder_that_the_broker_removed_is_not_missed)
{
	topic_is("t", 1, 1);
	topic_of("u", 2, 1, both, 2);
	write_ten(part("t", 0));
	write_ten(part("u", 0));
	settle();
	topic_gone(1);
	topic_is("t", 3, 1);
	partition_is(2, 0, 2, only_2, 1, true);
	replicas_are(2, 0, only_2, 1);
	replicas_are(2, 0, both, 2);
	core_flush(b.core);
	broker_crash();
	ck_assert(!st_pledge_broken(b.dir));
}
END_TEST

/* The checkpoint has no topic IDs, so a line of the deleted topic would show the new one's folder as missing. */
START_TEST(a_recreated_topic_without_records_is_not_missed)
{
	topic_is("t", 1, 1);
	write_ten(part("t", 0));
	settle();
	ck_assert_int_eq(st_dir_save(b.dir), RK_OK);
	topic_gone(1);
	pass(1);
	topic_is("t", 3, 1);
	broker_crash();
	ck_assert(!st_pledge_broken(b.dir));
}
END_TEST

START_TEST(a_crash_during_a_deletion_leaves_no_recovery_point)
{
	topic_is("t", 1, 1);
	write_ten(part("t", 0));
	settle();
	ck_assert_int_eq(st_dir_save(b.dir), RK_OK);
	topic_gone(1);
	broker_crash();
	pass(1);
	topic_is("t", 3, 1);
	broker_crash();
	ck_assert(!st_pledge_broken(b.dir));
}
END_TEST

START_TEST(a_clean_stop_does_not_hide_a_known_loss)
{
	st_pledge_break(b.dir, "a test");
	broker_stop();
	broker_start();
	ck_assert(b.how.clean);
	ck_assert_int_eq(b.how.broker_epoch, -1);
}
END_TEST

/* --- checkpoint lines */
static void
commit_thirty(void)
{
	topic_of("t", 1, 1, both, 2);
	flow();
	for (int i = 0; i < 3; i++)
		write_ten(part("t", 0));
	flow();
	ck_assert_int_eq(part("t", 0)->high, 30);
	pass(CORE_POINTS_MS);
}

/* Node 1 appends records that node 2 never fetches, and crashes before its next checkpoint. */
static int64_t
high_after_uncommitted_records(void)
{
	for (int i = 0; i < 4; i++)
		write_ten(part("t", 0));
	settle();
	broker_crash();
	ck_assert_int_ge(core_end(part("t", 0)), 40);
	return part("t", 0)->high;
}

START_TEST(a_new_topic_does_not_inherit_the_high_watermark_of_its_namesake)
{
	commit_thirty();
	topic_gone(1);
	topic_of("t", 2, 1, both, 2);
	ck_assert_int_eq(high_after_uncommitted_records(), 0);
}
END_TEST

START_TEST(a_high_watermark_does_not_outlive_a_truncation)
{
	commit_thirty();
	ck_assert_int_eq(st_log_truncate(part("t", 0)->log, 10), RK_OK);
	part("t", 0)->high = 10;
	ck_assert_int_eq(high_after_uncommitted_records(), 10);
}
END_TEST

START_TEST(a_high_watermark_does_not_outlive_records_lost_in_a_crash)
{
	char path[PATH_MAX];

	commit_thirty();
	snprintf(path, sizeof path, "%s/t-0/00000000000000000000.log", b.path);
	ck_assert_int_eq(truncate(path, st_log_bytes(part("t", 0)->log) / 3), 0);
	st_account_cut(part("t", 0)->log, 0); /* as if the records were too recent for it */
	ck_assert_int_eq(st_manifest_commit(b.dir), RK_OK);
	broker_crash();
	ck_assert_int_eq(core_end(part("t", 0)), 10);
	ck_assert_int_eq(high_after_uncommitted_records(), 10);
}
END_TEST

START_TEST(the_cleaner_checkpoint_does_not_outlive_a_truncation)
{
	struct st_compact_rules rules = {.max_lag_ms = INT64_MAX, .high = 200};
	struct st_dirty dirty;

	topic_of("t", 1, 1, only_1, 1);
	config_is("t", "cleanup.policy", "compact");
	config_is("t", "internal.segment.bytes", "300");
	for (int i = 0; i < 10; i++)
		write_ten(part("t", 0));
	settle();
	pass(20000);
	ck_assert_uint_ge(b.core->cleaner.rounds, 1);
	ck_assert_int_eq(st_log_truncate(part("t", 0)->log, 0), RK_OK);
	part("t", 0)->high = 0;
	for (int i = 0; i < 20; i++)
		write_ten(part("t", 0));
	settle();
	broker_crash();
	ck_assert_int_eq(st_compact_look(part("t", 0)->log, &rules, 200, b.w.wall_ms, &dirty), RK_OK);
	ck_assert_int_eq(dirty.first, 0);
}
END_TEST

int
main(void)
{
	const TTest *const all[] = {unsynced_records_are_declared_on_disk_before_they_are_acknowledged,
	    switching_caching_off_counts_only_when_the_records_are_synced, the_next_process_inherits_unsynced_records,
	    a_follower_declares_and_syncs_its_cached_records_too, a_producer_that_waits_over_the_switch_is_answered,
	    a_new_flush_ms_applies_to_records_that_are_cached_already, a_full_disk_cannot_hide_unsynced_records,
	    a_clean_stop_leaves_no_unsynced_records, a_folder_removed_before_its_first_checkpoint_is_missed,
	    a_folder_that_the_broker_removed_is_not_missed, a_clean_stop_does_not_hide_a_known_loss,
	    a_crash_during_a_deletion_leaves_no_recovery_point,
	    a_recreated_topic_without_records_is_not_missed, a_new_topic_does_not_inherit_the_high_watermark_of_its_namesake,
	    a_high_watermark_does_not_outlive_a_truncation, a_high_watermark_does_not_outlive_records_lost_in_a_crash,
	    the_cleaner_checkpoint_does_not_outlive_a_truncation};

	return broker_claims("core_promised", all, rk_countof(all), begin, pair_end);
}
