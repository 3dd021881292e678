/* t_rollback.c - one of three simulated nodes returns with an older copy of its log directory. */
#include "protocol/gen/create_topics.h"
#include "protocol/gen/delete_records.h"
#include "protocol/gen/elect_leaders.h"
#include "protocol/gen/keys.h"
#include "protocol/gen/produce.h"
#include "src/core/core.h"
#include "src/node/inside.h"
#include "tests/claim.h"
#include "tests/node/logged_cluster.h"
#include "tests/sim/world/whole.h"

enum { RECORDS = 10, SETTLE_MS = 20000, MANY = 2500 };

static struct core_partition *
replica(int32_t id, int32_t index)
{
	return core_topic_named(cluster_node(id)->core, rk_lit("t"))->partition[index];
}

/* To the first NODES partitions, which have different leaders. */
static void
produce(void)
{
	for (int32_t index = 0; index < NODES; index++) {
		int32_t leader = replica(cluster_controller(), index)->leader;
		struct rk_str bytes = sim_batch_make(&(struct sim_batch){ .seed = 1, .count = RECORDS, .value_max = 100, .seq = -1,
		    .ms = rk_wall(&cluster_world(leader)->env), .producer = -1, .epoch = -1 }, cluster_arena());
		struct kp_produce_req_topic_data_partition_data part = { .index = index,
			.records.at = (uint8_t *)(uintptr_t)bytes.at, .records.len = bytes.len };
		struct kp_produce_req_topic_data topic = { .name = rk_lit("t"), .partition_data = { &part, 1 } };
		const struct kp_produce_res *res = cluster_ask(leader, KP_PRODUCE, 12, &(struct kp_produce_req){
		    .transactional_id = RK_STR_NULL, .acks = -1, .timeout_ms = 30000, .topic_data = { &topic, 1 } });
		ck_assert_int_eq(res->responses.at[0].partition_responses.at[0].error_code, 0);
	}
}

static void
create_topic(int32_t partitions, const char *min_isr)
{
	struct kp_create_topics_req_topics_configs config = { rk_lit("min.insync.replicas"), rk_str_of(min_isr) };
	struct kp_create_topics_req_topics t = { .name = rk_lit("t"), .num_partitions = partitions,
		.replication_factor = NODES, .configs = { &config, 1 } };
	const struct kp_create_topics_res *res = cluster_ask(cluster_controller(), KP_CREATE_TOPICS, 7,
	    &(struct kp_create_topics_req){ .topics = { &t, 1 }, .timeout_ms = 30000 });

	ck_assert_int_eq(res->topics.at[0].error_code, 0);
	cluster_pass(1000);
	produce();
}

static void
kill_all(void)
{
	for (int32_t id = 1; id <= NODES; id++)
		cluster_isolate(id, true);
	for (int32_t id = 1; id <= NODES; id++)
		if (cluster_node(id) != NULL)
			cluster_kill(id);
	for (int32_t id = 1; id <= NODES; id++)
		cluster_isolate(id, false);
}

/* For each node that is rolled back, each that returns late, and both minimums. */
START_TEST(a_restart_of_all_nodes_keeps_all_records)
{
	struct sim_world *world = cluster_world(_i % NODES + 1);
	int32_t late = _i / NODES % NODES + 1;

	create_topic(NODES, _i < NODES * NODES ? "1" : "2");
	struct sim_disk *snapshot = sim_disk_copy(world->disk, world->sim);
	produce();
	kill_all();
	sim_disk_free(world->disk);
	world->disk = snapshot;
	for (int32_t id = 1; id <= NODES; id++)
		if (id != late)
			cluster_restart(id, NULL);
	cluster_pass(SETTLE_MS);
	produce();
	cluster_restart(late, NULL);
	cluster_pass(SETTLE_MS);
	ck_assert_uint_eq(log_count(ANY_NODE, RK_INFO, "no acknowledged records were lost"), NODES);
	ck_assert_uint_eq(log_count(ANY_NODE, RK_WARN, "without proof"), 0);
	for (int32_t i = 0; i < NODES * NODES; i++) {
		ck_assert_int_eq(core_end(replica(i % NODES + 1, i / NODES)), 3 * RECORDS);
		ck_assert_int_eq(replica(i % NODES + 1, i / NODES)->isr, NODES);
	}
}
END_TEST

START_TEST(many_elections_wait_for_an_absent_replica)
{
	create_topic(MANY, "2");
	cluster_kill(3);
	cluster_pass(SETTLE_MS);
	kill_all();
	cluster_restart(1, NULL);
	cluster_restart(3, NULL);
	cluster_pass(SETTLE_MS);
	for (int32_t i = 0; i < MANY; i++)
		ck_assert_int_eq(replica(1, i)->leader, -1);
	cluster_restart(2, NULL);
	ck_assert_int_ge(log_await(2, "ready in", SETTLE_MS), 0);
	cluster_pass(3000);
	for (int32_t i = 0; i < MANY; i++)
		ck_assert_int_gt(replica(1, i)->leader, 0);
}
END_TEST

START_TEST(elections_after_a_clean_start_open_no_log)
{
	int32_t leaderless = 0;

	create_topic(NODES, "3");
	for (int32_t id = 1; id <= NODES; id++) {
		log_clear();
		cluster_shut_down(id);
		ck_assert_int_ge(log_await(ANY_NODE, "The test's node stopped", 3 * SETTLE_MS), 0);
		cluster_kill(id);
	}
	for (int32_t id = 1; id <= NODES; id++)
		cluster_restart(id, NULL);
	for (int32_t ms = 0; ms < SETTLE_MS; ms++, cluster_pass(1))
		for (int32_t id = 1; id <= NODES; id++)
			if (cluster_node(id)->ready && replica(id, 0)->leader < 0) {
				ck_assert_ptr_null(replica(id, 0)->log);
				leaderless++;
			}
	ck_assert_int_gt(leaderless, 0);
	produce();
	ck_assert_int_eq(core_end(replica(1, 0)), 2 * RECORDS);
}
END_TEST

/* --- waits */

/* Only node 2 has the second batch, and it is down. Node 1 has lost it, and node 3 never had it. */
static void
roll_back_beside_a_lagging_node(const char *min_isr)
{
	struct sim_world *world = cluster_world(1);

	create_topic(NODES, min_isr);
	cluster_kill(3);
	cluster_pass(SETTLE_MS);
	struct sim_disk *snapshot = sim_disk_copy(world->disk, world->sim);
	produce();
	cluster_pass(SETTLE_MS);
	kill_all();
	sim_disk_free(world->disk);
	world->disk = snapshot;
	cluster_restart(1, NULL);
	cluster_restart(3, NULL);
	cluster_pass(10 * SETTLE_MS);
	for (int32_t i = 0; i < NODES; i++)
		ck_assert_int_eq(replica(1, i)->leader, -1);
	ck_assert_uint_gt(log_count(ANY_NODE, RK_WARN, "has no leader: broker 2 may have * unclean --topic t"), 0);
}

static void
return_and_expect(int64_t end, bool truncates)
{
	cluster_restart(2, NULL);
	cluster_pass(SETTLE_MS);
	for (int32_t i = 0; i < NODES * NODES; i++) {
		ck_assert_int_eq(replica(i % NODES + 1, i / NODES)->high, end);
		ck_assert_int_eq(replica(i % NODES + 1, i / NODES)->isr, NODES);
	}
	ck_assert_uint_eq(log_count(2, RK_ERROR, "below the high watermark"), truncates ? NODES : 0);
}

static void
crash_again(void)
{
	kill_all();
	cluster_restart(1, NULL);
	cluster_restart(3, NULL);
	cluster_pass(2 * SETTLE_MS);
}

static void
force_elections(void)
{
	(void)cluster_ask(1, KP_ELECT_LEADERS, 2,
	    &(struct kp_elect_leaders_req){ .election_type = 1, .topic_partitions.len = -1, .timeout_ms = 30000 });
	cluster_pass(SETTLE_MS);
	ck_assert_uint_gt(log_count(ANY_NODE, RK_WARN, "without proof"), 0);
	ck_assert_int_gt(replica(1, 0)->lineage->unclean_epoch, 0);
}

START_TEST(a_snapshot_waits_for_the_replica_with_the_records)
{
	roll_back_beside_a_lagging_node(_i % 2 ? "1" : "2");
	if (_i >= 2)
		crash_again();
	return_and_expect(2 * RECORDS, false);
}
END_TEST

START_TEST(an_operator_ends_the_wait)
{
	roll_back_beside_a_lagging_node("2");
	force_elections();
	for (int32_t i = 0; i < 2 * (_i / 2); i++)
		produce();
	if (_i % 2)
		crash_again();
	return_and_expect((1 + 2 * (_i / 2)) * RECORDS, true);
}
END_TEST

/* --- deletions */

static enum rk_err
delete_records(int32_t leader)
{
	struct kp_delete_records_req_topics_partitions part = { .offset = RECORDS };
	struct kp_delete_records_req_topics topic = { .name = rk_lit("t"), .partitions = { &part, 1 } };
	const struct kp_delete_records_res *res = cluster_ask(leader, KP_DELETE_RECORDS, 2,
	    &(struct kp_delete_records_req){ .topics = { &topic, 1 }, .timeout_ms = 3000 });

	return rk_err_of_wire(res->topics.at[0].partitions.at[0].error_code);
}

START_TEST(a_deletion_is_confirmed_only_when_every_eligible_replica_has_it)
{
	create_topic(NODES, "3");
	int32_t leader = replica(1, 0)->leader, away = leader % NODES + 1;
	cluster_kill(away);
	cluster_pass(SETTLE_MS);
	ck_assert_int_eq(delete_records(leader), RK_REQUEST_TIMED_OUT);
	ck_assert_uint_eq(log_count(leader, RK_WARN, "t-0: DeleteRecords waits for broker"), 1);
	cluster_restart(away, NULL);
	cluster_pass(SETTLE_MS);
	ck_assert_int_eq(delete_records(leader), RK_OK);
	kill_all();
	for (int32_t id = 1; id <= NODES; id++)
		if (id != leader)
			cluster_restart(id, NULL);
	cluster_pass(SETTLE_MS);
	ck_assert_int_gt(replica(away, 0)->leader, 0);
	ck_assert_int_eq(core_start(replica(away, 0)), RECORDS);
}
END_TEST

int
main(void)
{
	Suite *s = suite_create("rollback");
	TCase *t = tcase_create("rollback");

	tcase_add_checked_fixture(t, cluster_start, cluster_stop);
	tcase_set_timeout(t, 120);
	tcase_add_loop_test(t, a_restart_of_all_nodes_keeps_all_records, 0, 2 * NODES * NODES);
	tcase_add_test(t, many_elections_wait_for_an_absent_replica);
	tcase_add_test(t, elections_after_a_clean_start_open_no_log);
	tcase_add_loop_test(t, a_snapshot_waits_for_the_replica_with_the_records, 0, 4);
	tcase_add_loop_test(t, an_operator_ends_the_wait, 0, 4);
	tcase_add_test(t, a_deletion_is_confirmed_only_when_every_eligible_replica_has_it);
	suite_add_tcase(s, t);
	SRunner *runner = srunner_create(s);
	srunner_run_all(runner, CK_NORMAL);
	int failed = srunner_ntests_failed(runner);
	srunner_free(runner);
	return failed != 0;
}
