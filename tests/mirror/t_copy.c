/* t_copy.c - what a mirror's leader copies, and what it does when the source does not continue its log. */
#include "src/core/partition/mark.h"
#include "src/core/replication/replica.h"
#include "src/meta/snapshot/periods.h"
#include "tests/mirror/source.h"

static void
add(int32_t batches)
{
	while (batches-- > 0)
		source_add(batch_with(2, b.w.wall_ms, KP_ZSTD, "key"));
}

static void
add_large(int32_t batches, int32_t bytes)
{
	struct kp_build w;

	kp_build_start(&w, &b.arena, 0, 0, b.w.wall_ms);
	kp_build_add(&w, b.w.wall_ms, RK_STR_NULL, (struct rk_str){ rk_arena_get(&b.arena, 1, (size_t)bytes), bytes });
	for (struct rk_str batch = kp_build_end(&w, -1, -1, -1, -1); batches > 0; batches--)
		source_add(batch);
}

static struct rk_str
batch_at(int64_t offset)
{
	struct rk_str own;

	ck_assert_int_eq(st_log_load(part("t", 0)->log, offset, status().log_end, 1, &b.arena, &own), RK_OK);
	return own;
}

static void
assert_equal_to_source(void)
{
	ck_assert_msg(status().state == MIRROR_MIRRORING, "state %d: %s", status().state, status().message);
	ck_assert_int_eq(status().log_start, source.start);
	ck_assert_int_eq(status().high_watermark, source.end);
	ck_assert_int_eq(status().lag, 0);
	ck_assert_int_eq(status().lag_ms, 0);
	for (int32_t i = 0; i < source.batches; i++)
		if (kp_batch_last(source.batch[i].at) >= source.start)
			ck_assert(rk_str_eq(batch_at(kp_batch_last(source.batch[i].at)), source.batch[i]));
}

/* The next leader finds the same. */
static void
assert_fails(enum mirror_problem problem, const char *words, int64_t end)
{
	for (int leader = 0; leader < 2; leader++) {
		run_ms(20000);
		ck_assert_pstr_eq(mirror_problem_name(status().problem), mirror_problem_name(problem));
		ck_assert_int_eq(status().state, MIRROR_FAILED);
		ck_assert_msg(strstr(status().message, words) != NULL, "%s", status().message);
		ck_assert_int_eq(status().log_start, 0);
		ck_assert_int_eq(status().high_watermark, end);
		mirror_restart(false);
	}
}

static void
elect_uncleanly(int32_t batches_kept)
{
	source_truncate(batches_kept);
	source.epoch++;
	add(4);
}

START_TEST(batches_are_copied_unchanged_and_clients_cannot_write)
{
	add(2);
	mirror_start();
	source.epoch = 3;
	add_large(9, 700000);
	run_ms(500);
	assert_equal_to_source();
	struct core_append a = put(part("t", 0), batch_of(1, 0));
	int64_t low;
	ck_assert_int_eq(a.err, RK_POLICY_VIOLATION);
	ck_assert_ptr_nonnull(strstr(a.message.at, "--stop --mirror m"));
	ck_assert_int_eq(core_delete_records(part("t", 0), 2, &low), RK_POLICY_VIOLATION);
}
END_TEST

START_TEST(no_batch_has_an_epoch_above_the_partitions)
{
	source.epoch = 7;
	source.controller_down = true;
	add(1);
	mirror_start();
	ck_assert_int_eq(status().problem, MIRROR_CONTROLLER);
	ck_assert_int_eq(status().log_end, 0);
	source.controller_down = false;
	run_ms(3000);
	assert_equal_to_source();
	ck_assert_int_eq(part("t", 0)->leader_epoch, 107);
	ck_assert_int_eq(st_log_last_epoch(part("t", 0)->log), 7);
}
END_TEST

START_TEST(the_log_start_follows_the_sources_even_inside_a_batch)
{
	add(5);
	source.start = 3;
	mirror_start();
	assert_equal_to_source();
	source.start = 6;
	run_ms(1500);
	assert_equal_to_source();
	setting_is("sync.log.start.enabled", "false");
	run_ms(100);
	source.start = 8;
	run_ms(1500);
	ck_assert_int_eq(status().log_start, 6);
}
END_TEST

START_TEST(a_divergence_keeps_the_records_until_the_loss_is_accepted_once)
{
	add(3);
	mirror_start();
	elect_uncleanly(1);
	assert_fails(MIRROR_DIVERGED, "offsets 2 to 5", 6);
	mirror_accept_loss();
	assert_equal_to_source();
	ck_assert_uint_eq(b.core->set_aside_bytes, 2 * (uint64_t)source.batch[0].len);
	elect_uncleanly(2);
	assert_fails(MIRROR_DIVERGED, "offsets 4 to 9", 10);
}
END_TEST

START_TEST(a_mirror_may_be_configured_to_follow_unclean_elections)
{
	setting_is("mirror.unclean.leader.election.enable", "true");
	add(2);
	source.epoch = 1;
	add(2);
	mirror_start();
	int32_t epoch = part("t", 0)->leader_epoch;
	elect_uncleanly(1);
	run_ms(500);
	assert_equal_to_source();
	ck_assert_int_gt(part("t", 0)->leader_epoch, epoch);
}
END_TEST

START_TEST(retention_that_passes_the_mirror_fails_it)
{
	setting_is("sync.log.start.enabled", "false");
	add(2);
	mirror_start();
	add(3);
	source.start = 8;
	assert_fails(MIRROR_RETENTION_PASSED, "offsets 4 to 7", 4);
	run_ms(500);
	ck_assert_int_eq(status().lag, 4);
	mirror_accept_loss();
	assert_equal_to_source();
	ck_assert(is_there("t-0/00000000000000000000.log.cut"));
}
END_TEST

START_TEST(another_topic_id_fails_it)
{
	add(2);
	mirror_start();
	source.topic_id.id[0]++;
	add(1);
	assert_fails(MIRROR_TOPIC_RECREATED, "topic ID", 4);
}
END_TEST

START_TEST(without_topic_ids_the_last_batch_reveals_a_new_topic)
{
	source.topic_id.id[0] = 0;
	add(2);
	mirror_start();
	source.connection++;
	add(1);
	run_ms(500);
	assert_equal_to_source();
	source.connection++;
	source_truncate(0);
	add(5);
	assert_fails(MIRROR_TOPIC_RECREATED, "another batch", 6);
}
END_TEST

START_TEST(without_topic_ids_a_lower_epoch_reveals_a_new_topic)
{
	source.topic_id.id[0] = 0;
	source.epoch = 5;
	add(2);
	mirror_start();
	source.epoch = 0;
	source_truncate(0);
	assert_fails(MIRROR_TOPIC_RECREATED, "gone back", 4);
}
END_TEST

START_TEST(another_cluster_behind_the_address_fails_it)
{
	add(2);
	mirror_start();
	source.cluster_id = "other";
	source.connection++;
	add(1);
	assert_fails(MIRROR_CLUSTER_ID_CHANGED, "\"other\"", 4);
}
END_TEST

START_TEST(an_old_message_format_fails_it)
{
	add(2);
	uint8_t *old = source_add(batch_of(1, 0));
	int32_t len = source.batch[2].len;
	memset(old + 16, 0, (size_t)len - 16);
	old[16] = 1;
	rk_put32(old + 30, (uint32_t)len - 34);
	mirror_start();
	assert_fails(MIRROR_OLD_FORMAT, "offset 4", 4);
}
END_TEST

static int64_t written_ms;

static int64_t
file_time(struct rk_env *env, const char *path)
{
	(void)env, (void)path;
	return written_ms;
}

static void
compact_during_outage(int64_t ms)
{
	source.down = true;
	run_ms(ms);
	add(2);
	source_remove(source.batches - 2);
	source.down = false;
	run_ms(3000);
}

START_TEST(compaction_fails_a_mirror_that_was_behind_for_longer_than_tombstones_stay)
{
	static struct rk_world world;

	world = *b.w.env.world;
	world.path_changed_ms = file_time;
	b.w.env.world = &world;
	config_is("t", "cleanup.policy", "compact");
	config_is("t", "delete.retention.ms", "10000");
	add(3);
	source_remove(1);
	mirror_start();
	run_ms(30000); /* idle is not behind */
	compact_during_outage(5000);
	assert_equal_to_source();
	written_ms = b.w.wall_ms;
	mirror_restart(false); /* this leader has only the file's time */
	compact_during_outage(11000);
	written_ms = INT64_MAX; /* and the next one not even that */
	assert_fails(MIRROR_COMPACTION_PASSED, "delete.retention.ms", 10);
	mirror_accept_loss();
	assert_equal_to_source();
}
END_TEST

START_TEST(compaction_is_judged_by_the_current_configs_of_the_source)
{
	add(3);
	mirror_start();
	compact_during_outage(5000);
	assert_equal_to_source();
	compact_during_outage(21000);
	assert_fails(MIRROR_COMPACTION_PASSED, "delete.retention.ms", 10);
}
END_TEST

START_TEST(a_mirror_that_copies_no_configs_goes_by_its_own_if_they_are_denied)
{
	source.denies_configs = true;
	setting_is("sync.topic.configs.enabled", "false");
	config_is("t", "cleanup.policy", "compact");
	config_is("t", "delete.retention.ms", "10000");
	add(3);
	mirror_start();
	compact_during_outage(5000);
	assert_equal_to_source();
	compact_during_outage(11000);
	assert_fails(MIRROR_COMPACTION_PASSED, "delete.retention.ms", 10);
}
END_TEST

START_TEST(compacted_records_wait_for_denied_configs_or_consent)
{
	add(3);
	mirror_start();
	for (int consents = 0; consents < 2; consents++) {
		source.denies_configs = true;
		compact_during_outage(1000);
		ck_assert_int_eq(status().problem, MIRROR_UNAUTHORIZED);
		ck_assert_int_lt(status().log_end, source.end);
		source.denies_configs = consents;
		if (consents)
			mirror_accept_loss();
		run_ms(5000);
		assert_equal_to_source();
	}
}
END_TEST

START_TEST(compaction_is_judged_by_a_value_that_was_copied_meanwhile)
{
	config_is("t", "cleanup.policy", "compact");
	add(3);
	mirror_start();
	source.down = true;
	run_ms(2000);
	config_is("t", "delete.retention.ms", "1000");
	t_begin();
	meta_periods_note(t_plan.view.txn, &(struct kp_config_record){ 2, rk_lit("t"), rk_lit("delete.retention.ms"),
	    RK_STR_NULL }, b.w.wall_ms); /* the fixture's controller has another clock */
	meta_plan_add(&t_plan, KP_NO_OP_RECORD, &(struct kp_no_op_record){ 0 });
	t_commit();
	config_is("t", "delete.retention.ms", "20000");
	compact_during_outage(1000);
	assert_fails(MIRROR_COMPACTION_PASSED, "delete.retention.ms", 6);
}
END_TEST

START_TEST(passing_problems_are_named_and_retried)
{
	add(1);
	mirror_start();
	source.down = true;
	run_ms(5000);
	ck_assert_int_eq(status().state, MIRROR_RETRYING);
	ck_assert_ptr_nonnull(strstr(status().message, "source:9092 (connection refused)"));
	ck_assert_int_ge(status().lag_ms, 5000);
	source.down = false;
	source.fetch_error = RK_TOPIC_AUTHORIZATION_FAILED;
	run_ms(3000);
	ck_assert_int_eq(status().problem, MIRROR_UNAUTHORIZED);
	source.fetch_error = RK_OK;
	add(1);
	uint8_t *damaged = source_add(batch_of(2, 0));
	damaged[70] ^= 1;
	run_ms(3000);
	ck_assert_int_eq(status().problem, MIRROR_CORRUPT_BATCH);
	ck_assert_int_eq(status().lag, 2);
	damaged[70] ^= 1;
	run_ms(3000);
	assert_equal_to_source();
}
END_TEST

static void
damage_sometimes(uint8_t *response, size_t len)
{
	if (rk_chance(&b.w.env) % 4 == 0)
		response[rk_chance(&b.w.env) % len] ^= (uint8_t)(1 << rk_chance(&b.w.env) % 8);
}

START_TEST(damaged_responses_never_put_a_wrong_batch_in_the_log)
{
	setting_is("sync.log.start.enabled", "false");
	setting_is("fetch.backoff.ms", "10");
	setting_is("fetch.wait.max.ms", "10");
	add(1);
	mirror_start();
	source.damage = damage_sometimes;
	for (int i = 0; i < 250; i++) {
		add(2);
		run_ms(200);
		if (status().state == MIRROR_FAILED)
			mirror_is((struct meta_mirror_topic){ 0 }, 0);
	}
	source.damage = NULL;
	mirror_start();
	run_ms(310000); /* a damaged throttle time */
	assert_equal_to_source();
}
END_TEST

START_TEST(the_bandwidth_limit_holds_and_changes_at_run_time)
{
	setting_is("throttled.rate", "100000");
	add_large(400, 10000);
	mirror_start();
	run_ms(9500);
	ck_assert_double_eq_tol((double)source.sent_bytes, 1000000, 50000);
	ck_assert_int_ge(status().lag_ms, 9000);
	setting_is("throttled.rate", NULL);
	run_ms(500);
	assert_equal_to_source();
}
END_TEST

START_TEST(fetches_stay_within_an_eighth_of_the_memory_budget)
{
	b.w.env.budget.limit = 4 << 20;
	source.delay_ms = 80;
	add_large(8, 1000000);
	mirror_start();
	run_ms(2000);
	ck_assert_int_eq(status().high_watermark, source.end);
	ck_assert_int_eq(source.largest_fetch, (512 << 10) / 2); /* the bootstrap connection is a fetcher too */
}
END_TEST

START_TEST(fetches_grow_on_a_long_link)
{
	source.delay_ms = 80;
	add_large(24, 1000000);
	mirror_start();
	run_ms(2000);
	ck_assert_int_eq(status().high_watermark, source.end);
	ck_assert_int_eq(source.largest_fetch, 48 << 20);
}
END_TEST

START_TEST(the_leader_waits_for_followers_that_fall_behind)
{
	broker_is(2, false);
	replicas_are(1, 0, (const int32_t[]){ 1, 2 }, 2);
	partition_is(1, 0, 1, (const int32_t[]){ 1, 2 }, 2, false);
	mirror_start();
	for (int i = 0; i < 10; i++) {
		add(1);
		run_ms(900);
	}
	ck_assert_int_le(status().log_end, 8);
	ck_assert(!status().replicated);
	ck_assert_int_eq(core_set_fetched(part("t", 0), 2, 102, status().log_end, 0, 0), RK_OK);
	run_ms(100);
	ck_assert_int_eq(status().log_end, 20);
}
END_TEST

START_TEST(a_fail_back_drops_only_what_this_cluster_wrote_after_the_copy)
{
	for (int i = 0; i < 3; i++)
		ck_assert_int_eq(put(part("t", 0), batch_of(2, i)).err, RK_OK);
	settle();
	source_add(batch_of(2, 0));
	source.epoch = kp_history_promote(1100, NULL);
	add(3);
	mirror_is((struct meta_mirror_topic){ .fail_back_epoch = 1100 }, source.epoch + META_MIRROR_EPOCH_MARGIN);
	run_ms(500);
	assert_equal_to_source();
	elect_uncleanly(2);
	assert_fails(MIRROR_DIVERGED, "offsets 4 to 7", 8);
}
END_TEST

START_TEST(a_fail_back_does_not_cover_a_later_loss_at_the_source)
{
	ck_assert_int_eq(put(part("t", 0), batch_of(2, 0)).err, RK_OK);
	settle();
	source_add(batch_of(2, 0));
	source.epoch = kp_history_promote(1100, NULL);
	mirror_is((struct meta_mirror_topic){ .fail_back_epoch = 1100 }, source.epoch + META_MIRROR_EPOCH_MARGIN);
	run_ms(500);
	mirror_is((struct meta_mirror_topic){ .fail_back_epoch = 1100, .aligned = true }, -1);
	elect_uncleanly(0);
	assert_fails(MIRROR_DIVERGED, "offsets 0 to 1", 2);
}
END_TEST

START_TEST(a_pause_does_not_hide_a_failure)
{
	add(3);
	mirror_start();
	run_ms(500);
	elect_uncleanly(1);
	run_ms(20000);
	mirror_is((struct meta_mirror_topic){ .state = META_MIRROR_PAUSED }, -1);
	run_ms(500);
	ck_assert_int_eq(status().state, MIRROR_FAILED);
	ck_assert_int_ne(status().lag, 0);
}
END_TEST

START_TEST(a_fail_back_keeps_no_records_that_the_source_cannot_confirm)
{
	for (int i = 0; i < 3; i++)
		ck_assert_int_eq(put(part("t", 0), batch_of(2, i)).err, RK_OK);
	settle();
	add(2);
	source.epoch = kp_history_promote(1100, NULL);
	add(3);
	source.start = 4;
	mirror_is((struct meta_mirror_topic){ .fail_back_epoch = 1100 }, source.epoch + META_MIRROR_EPOCH_MARGIN);
	assert_fails(MIRROR_RETENTION_PASSED, "where the difference begins", 6);
	mirror_accept_loss();
	assert_equal_to_source();
}
END_TEST

START_TEST(a_source_that_starts_inside_a_batch_at_the_mirrors_end_has_diverged)
{
	ck_assert_int_eq(put(part("t", 0), batch_of(3, 0)).err, RK_OK);
	settle();
	add(2);
	source.epoch = kp_history_promote(1100, NULL);
	add(1);
	source.start = 3;
	mirror_is((struct meta_mirror_topic){ .fail_back_epoch = 1100 }, source.epoch + META_MIRROR_EPOCH_MARGIN);
	assert_fails(MIRROR_RETENTION_PASSED, "differ at this log's end", 3);
	mirror_accept_loss();
	assert_equal_to_source();
}
END_TEST

START_TEST(a_loss_within_one_epoch_cannot_be_accepted)
{
	source.topic_id.id[0] = 0;
	add(2);
	mirror_start();
	source_truncate(0);
	mirror_accept_loss();
	assert_fails(MIRROR_TOPIC_RECREATED, "shrunk", 4);
}
END_TEST

/* Mirrors offsets 0 to 6, in several segments. Offset 4 is a transaction marker. */
static void
mirror_a_marker(const char *policy, bool commit, bool removed)
{
	config_is("t", "cleanup.policy", policy);
	config_is("t", "min.compaction.lag.ms", "3600000");
	config_is("t", "segment.ms", "100");
	add(2);
	mirror_start();
	source_add(core_marker_batch(1, 0, 0, commit, b.w.wall_ms, &b.arena));
	add(1);
	if (removed)
		source_remove(2);
	run_ms(2000);
	assert_equal_to_source();
}

static void
assert_is_copied_again(void)
{
	assert_fails(MIRROR_DIVERGED, "cannot be truncated", 7);
	mirror_accept_loss();
	assert_equal_to_source();
	ck_assert(is_there("t-0/00000000000000000000.log.cut"));
}

START_TEST(a_compacted_topic_that_loses_a_marker_is_copied_again)
{
	mirror_a_marker("compact", false, false);
	elect_uncleanly(2);
	assert_is_copied_again();
}
END_TEST

START_TEST(a_compacted_topic_does_not_follow_an_election_that_lost_a_marker)
{
	setting_is("mirror.unclean.leader.election.enable", "true");
	mirror_a_marker("compact", true, false);
	elect_uncleanly(1);
	assert_is_copied_again();
}
END_TEST

START_TEST(a_gap_of_compaction_counts_as_a_marker)
{
	mirror_a_marker("compact", false, true);
	elect_uncleanly(1);
	assert_is_copied_again();
}
END_TEST

START_TEST(so_does_a_gap_just_below_the_divergence)
{
	mirror_a_marker("compact", false, true);
	elect_uncleanly(2);
	assert_is_copied_again();
}
END_TEST

START_TEST(and_a_gap_that_reaches_down_to_the_sources_start)
{
	setting_is("sync.log.start.enabled", "false");
	mirror_a_marker("compact", false, true);
	source.start = 4;
	elect_uncleanly(2);
	assert_is_copied_again();
}
END_TEST

START_TEST(a_compacted_topic_is_truncated_after_its_last_marker_or_completely)
{
	mirror_a_marker("compact", false, false);
	elect_uncleanly(3);
	mirror_accept_loss();
	assert_equal_to_source();
	elect_uncleanly(0);
	mirror_accept_loss();
	assert_equal_to_source();
}
END_TEST

START_TEST(without_compaction_a_marker_is_truncated)
{
	mirror_a_marker("delete", false, false);
	elect_uncleanly(1);
	mirror_accept_loss();
	assert_equal_to_source();
}
END_TEST

START_TEST(a_base_offset_that_was_damaged_in_transit_skips_nothing)
{
	setting_is("fetch.response.max.bytes", "1024");
	add(1);
	mirror_start();
	add_large(9, 2000);
	uint8_t *next = (uint8_t *)(uintptr_t)source.batch[1].at;
	kp_batch_set_base(next, 6);
	run_ms(5);
	ck_assert_int_gt(source.sent_bytes, 2000);
	kp_batch_set_base(next, 2);
	run_ms(500);
	assert_equal_to_source();
}
END_TEST

START_TEST(retention_also_fails_a_partition_that_was_mirrored_while_empty)
{
	setting_is("sync.log.start.enabled", "false");
	mirror_start();
	mirror_is((struct meta_mirror_topic){ .aligned = true }, -1);
	mirror_restart(true);
	add(3);
	source.start = 4;
	assert_fails(MIRROR_RETENTION_PASSED, "offsets 0 to 3", 0);
}
END_TEST

START_TEST(a_fail_back_is_not_repeated_when_the_records_have_expired_here)
{
	source.epoch = kp_history_promote(1100, NULL);
	add(3);
	mirror_is((struct meta_mirror_topic){ .fail_back_epoch = 1100 }, 0);
	run_ms(500);
	mirror_is((struct meta_mirror_topic){ .fail_back_epoch = 1100, .aligned = true }, -1);
	ck_assert_int_eq(st_log_restart(part("t", 0)->log, 6), RK_OK); /* empty, and without epochs */
	mirror_restart(true);
	run_ms(500);
	ck_assert_int_eq(status().state, MIRROR_MIRRORING);
	ck_assert_int_eq(status().log_start, 6);
}
END_TEST

int
main(void)
{
	const TTest *all[] = {
		batches_are_copied_unchanged_and_clients_cannot_write,
		no_batch_has_an_epoch_above_the_partitions,
		the_log_start_follows_the_sources_even_inside_a_batch,
		a_divergence_keeps_the_records_until_the_loss_is_accepted_once,
		a_mirror_may_be_configured_to_follow_unclean_elections,
		retention_that_passes_the_mirror_fails_it,
		another_topic_id_fails_it,
		without_topic_ids_the_last_batch_reveals_a_new_topic,
		without_topic_ids_a_lower_epoch_reveals_a_new_topic,
		another_cluster_behind_the_address_fails_it,
		an_old_message_format_fails_it,
		compaction_fails_a_mirror_that_was_behind_for_longer_than_tombstones_stay,
		compaction_is_judged_by_the_current_configs_of_the_source,
		a_mirror_that_copies_no_configs_goes_by_its_own_if_they_are_denied,
		compacted_records_wait_for_denied_configs_or_consent,
		compaction_is_judged_by_a_value_that_was_copied_meanwhile,
		passing_problems_are_named_and_retried,
		damaged_responses_never_put_a_wrong_batch_in_the_log,
		the_bandwidth_limit_holds_and_changes_at_run_time,
		fetches_stay_within_an_eighth_of_the_memory_budget,
		fetches_grow_on_a_long_link,
		the_leader_waits_for_followers_that_fall_behind,
		a_fail_back_drops_only_what_this_cluster_wrote_after_the_copy,
		a_fail_back_does_not_cover_a_later_loss_at_the_source, a_pause_does_not_hide_a_failure,
		a_fail_back_keeps_no_records_that_the_source_cannot_confirm,
		a_source_that_starts_inside_a_batch_at_the_mirrors_end_has_diverged,
		a_loss_within_one_epoch_cannot_be_accepted,
		a_compacted_topic_that_loses_a_marker_is_copied_again,
		a_compacted_topic_does_not_follow_an_election_that_lost_a_marker,
		a_gap_of_compaction_counts_as_a_marker,
		so_does_a_gap_just_below_the_divergence,
		and_a_gap_that_reaches_down_to_the_sources_start,
		a_compacted_topic_is_truncated_after_its_last_marker_or_completely,
		without_compaction_a_marker_is_truncated,
		a_base_offset_that_was_damaged_in_transit_skips_nothing,
		retention_also_fails_a_partition_that_was_mirrored_while_empty,
		a_fail_back_is_not_repeated_when_the_records_have_expired_here,
	};

	return broker_claims("mirror copy", all, rk_countof(all), source_begin, source_end);
}
