/* t_one_bad_node.c - an accident on one of three simulated nodes deletes no committed record. */
#include "base/formats/clock.h"
#include "protocol/gen/create_topics.h"
#include "protocol/gen/keys.h"
#include "protocol/gen/produce.h"
#include "src/core/core.h"
#include "src/node/inside.h"
#include "storage/tiered/tiered.h"
#include "tests/claim.h"
#include "tests/node/logged_cluster.h"
#include "tests/sim/world/whole.h"

#define YEAR_MS (INT64_C(365) * 24 * 3600 * 1000)
enum { CHECK_MS = 5000, FIRST_CHECK_MS = 30000, RECORDS = 10 };

static struct core_partition *
replica(int32_t id)
{
	return core_topic_named(cluster_node(id)->core, rk_lit("t"))->partition[0];
}

static int32_t
leader(void)
{
	return replica(cluster_controller())->leader;
}

static void
produce(int batches)
{
	for (int i = 0; i < batches; i++) {
		struct rk_str bytes = sim_batch_make(&(struct sim_batch){ .seed = 1, .count = RECORDS, .value_max = 100, .seq = -1,
		    .ms = rk_wall(&cluster_world(leader())->env), .producer = -1, .epoch = -1 }, cluster_arena());
		struct kp_produce_req_topic_data_partition_data part = { .records.at = (uint8_t *)(uintptr_t)bytes.at,
			.records.len = bytes.len };
		struct kp_produce_req_topic_data topic = { .name = rk_lit("t"), .partition_data = { &part, 1 } };
		const struct kp_produce_res *res = cluster_ask(leader(), KP_PRODUCE, 12, &(struct kp_produce_req){
		    .transactional_id = RK_STR_NULL, .acks = -1, .timeout_ms = 30000, .topic_data = { &topic, 1 } });
		ck_assert_int_eq(res->responses.at[0].partition_responses.at[0].error_code, 0);
	}
}

static void
create_topic_with(const char *name, const char *value)
{
	struct kp_create_topics_req_topics_configs config = { rk_str_of(name), rk_str_of(value) };
	struct kp_create_topics_req_topics_assignments replicas = { .broker_ids = { (int32_t[]){ 1, 2, 3 }, NODES } };
	struct kp_create_topics_req_topics t = { .name = rk_lit("t"), .num_partitions = -1, .replication_factor = -1,
		.assignments = { &replicas, 1 }, .configs = { &config, 1 } };
	const struct kp_create_topics_res *res = cluster_ask(cluster_controller(), KP_CREATE_TOPICS, 7,
	    &(struct kp_create_topics_req){ .topics = { &t, 1 }, .timeout_ms = 30000 });

	ck_assert_int_eq(res->topics.at[0].error_code, 0);
	cluster_pass(FIRST_CHECK_MS);
	produce(1);
}

static void
create_topic(const char *retention_ms)
{
	create_topic_with("retention.ms", retention_ms);
}

static void
expect_logs(int64_t start, int64_t end)
{
	for (int32_t id = 1; id <= NODES; id++) {
		ck_assert_int_eq(core_start(replica(id)), start);
		ck_assert_int_eq(core_end(replica(id)), end);
		ck_assert((core_bytes(replica(id)) == 0) == (start == end));
	}
}

START_TEST(a_jump_for_one_check_deletes_nothing)
{
	create_topic("86400000");
	for (int32_t id = 1; id <= NODES; id++) {
		cluster_world(id)->wall_ms += YEAR_MS;
		cluster_pass(CHECK_MS + 100);
		cluster_world(id)->wall_ms -= YEAR_MS;
		cluster_pass(3 * CHECK_MS);
		expect_logs(0, RECORDS);
	}
}
END_TEST

START_TEST(a_start_with_a_wrong_clock_deletes_nothing)
{
	create_topic("86400000");
	int32_t id = leader();
	cluster_kill(id);
	cluster_world(id)->wall_ms += YEAR_MS;
	cluster_isolate(id, true);
	cluster_restart(id, "log.initial.task.delay.ms=0");
	cluster_pass(3 * CHECK_MS);
	ck_assert_int_eq(rk_expiry_date(&cluster_world(id)->env), 0);
	cluster_isolate(id, false);
	cluster_pass(6 * CHECK_MS);
	expect_logs(0, RECORDS);
}
END_TEST

START_TEST(a_leader_pauses_expiry_until_its_clock_is_corrected)
{
	create_topic("10000");
	struct rk_env *env = &cluster_world(leader())->env;
	int64_t date_ms = rk_wall(env);
	cluster_world(leader())->wall_ms += YEAR_MS;
	/* A committed offset that a coordinator loads now is not a year old. */
	ck_assert_int_eq(rk_confirmed_instant(env, rk_instant_of(env, date_ms), date_ms, rk_now(env)), rk_now(env));
	cluster_pass(6 * CHECK_MS);
	expect_logs(0, RECORDS);
	ck_assert_uint_eq(log_count(leader(), RK_WARN, "The clock of this node is 3153* s ahead of"), 1);
	ck_assert_uint_eq(log_count(ANY_NODE, RK_WARN, "clock"), 1);
	cluster_world(leader())->wall_ms -= YEAR_MS;
	cluster_pass(3 * CHECK_MS);
	expect_logs(RECORDS, RECORDS);
	ck_assert_uint_eq(log_count(leader(), RK_INFO, "retention and compaction have resumed"), 1);
}
END_TEST

START_TEST(a_small_skew_expires_nothing_early)
{
	create_topic("40000");
	cluster_world(leader())->wall_ms += RK_CLOCK_SKEW_MAX_MS / 2;
	cluster_pass(39000);
	expect_logs(0, RECORDS);
	cluster_pass(3 * CHECK_MS);
	expect_logs(RECORDS, RECORDS);
}
END_TEST

START_TEST(a_follower_with_a_slow_clock_delays_no_expiry)
{
	create_topic("20000");
	cluster_world(leader() % NODES + 1)->wall_ms -= YEAR_MS;
	cluster_pass(20000 + 3 * CHECK_MS);
	expect_logs(RECORDS, RECORDS);
}
END_TEST

START_TEST(a_leader_with_a_slow_clock_writes_no_old_append_time)
{
	struct st_stamp newest;

	create_topic_with("message.timestamp.type", "LogAppendTime");
	cluster_pass(60000);
	int64_t date_ms = rk_wall(&cluster_world(leader())->env);
	cluster_world(leader())->wall_ms -= YEAR_MS;
	produce(1);
	ck_assert_int_eq(st_log_find_max_time(replica(leader())->log, &newest), RK_OK);
	ck_assert_int_lt(llabs(newest.ms - date_ms), 5000);
}
END_TEST

START_TEST(a_leader_takes_no_append_time_from_its_only_peer)
{
	struct st_stamp newest;

	create_topic_with("message.timestamp.type", "LogAppendTime");
	cluster_kill(3);
	cluster_world(2)->wall_ms += YEAR_MS;
	cluster_pass(60000);
	ck_assert_int_eq(leader(), 1);
	produce(1);
	ck_assert_int_eq(st_log_find_max_time(replica(1)->log, &newest), RK_OK);
	ck_assert_int_lt(llabs(newest.ms - rk_wall(&cluster_world(1)->env)), 5000);
}
END_TEST

START_TEST(a_jump_of_all_clocks_is_believed)
{
	create_topic("86400000");
	for (int32_t id = 1; id <= NODES; id++)
		cluster_world(id)->wall_ms += YEAR_MS;
	cluster_pass(5 * CHECK_MS);
	expect_logs(RECORDS, RECORDS);
}
END_TEST

START_TEST(an_isolated_node_remembers_the_other_clocks)
{
	struct rk_env *env = &cluster_world(1)->env;

	cluster_isolate(1, true);
	cluster_pass(90000);
	ck_assert_int_gt(rk_expiry_date(env), rk_wall(env) - 5000);
	cluster_world(1)->wall_ms += YEAR_MS;
	ck_assert_int_eq(rk_expiry_date(env), 0);
}
END_TEST

/* The follower is behind the leader's log start, and has no space for the files that a restart of its log needs. */
START_TEST(a_follower_on_a_full_disk_deletes_what_the_leader_has_expired)
{
	struct sim_faults *faults = sim_disk_faults(cluster_world(3)->disk);

	create_topic("40000");
	cluster_pass(1000);
	st_log_roll_active(replica(3)->log);
	produce(1);
	cluster_pass(1000);
	int64_t bytes = core_bytes(replica(3));
	cluster_isolate(3, true);
	cluster_pass(10000);
	produce(1);
	cluster_pass(40000 + 2 * CHECK_MS);
	faults->space_bytes = 1;
	faults->names_need_space = true;
	cluster_isolate(3, false);
	cluster_pass(8 * CHECK_MS);
	ck_assert_int_lt(core_bytes(replica(3)), bytes);
	faults->space_bytes = 0;
	cluster_pass(4 * CHECK_MS);
	expect_logs(3 * RECORDS, 3 * RECORDS);
}
END_TEST

/* --- leader-epoch-checkpoint */

static void
restart_after_failover(int32_t id)
{
	cluster_kill(id);
	cluster_pass(3000);
	cluster_restart(id, NULL);
	cluster_pass(4000);
	ck_assert_int_eq(replica(leader())->isr, NODES);
}

/* The right one has the epochs 0, 1 and 2, from the offsets 0, 30 and 60. NULL: the file is removed. */
static const char *const checkpoints[] = { NULL, "", "0\n3\n0 0\n1 30\n2 6",
	"0\n2\n0 0\n1 30\n", "0\n3\n0 0\n1 30\n66 60\n", "0\n3\n0 0\n1 30\n3 60\n", "0\n1\n2 60\n" };
enum { WHILE_IDLE, AFTER_CLEAN_STOP, AFTER_CRASH, MOMENTS, CHECKPOINT_CASES = 2 * MOMENTS * rk_countof(checkpoints) };

/* Node 2 has the wrong file, and leads next. If the last epoch has one batch, that batch might be the damaged part. */
START_TEST(a_wrong_epoch_checkpoint_truncates_nothing)
{
	const char *text = checkpoints[_i / (2 * MOMENTS)];
	int moment = _i % MOMENTS, last_batches = _i / MOMENTS % 2 == 0 ? 3 : 1;
	struct rk_env *env = &cluster_world(2)->env;
	const char *path = rk_arena_print(cluster_arena(), "%s/data/t-0/leader-epoch-checkpoint", cluster_world(2)->real).at;
	struct rk_str rebuilt;

	create_topic("-1");
	produce(2);
	restart_after_failover(1);
	produce(3);
	restart_after_failover(2);
	produce(last_batches);
	cluster_pass(70000); /* until the log is closed, and the recovery point is at its end */
	log_clear();
	if (moment == AFTER_CLEAN_STOP) {
		cluster_shut_down(2);
		ck_assert_int_ge(log_await(ANY_NODE, "The test's node stopped", 20000), 0);
	}
	if (moment != WHILE_IDLE)
		cluster_kill(2);
	ck_assert_int_eq(text == NULL ? rk_path_remove(env, path) : rk_env_spill(env, path, text, (uint32_t)strlen(text)),
	    RK_OK);
	if (moment != WHILE_IDLE)
		cluster_restart(2, NULL);
	cluster_pass(5000);
	cluster_shut_down(1); /* after a kill, a new controller would elect whichever replica it has heard from first */
	ck_assert_int_ge(log_await(1, "The test's node stopped", 20000), 0);
	restart_after_failover(1);
	ck_assert_int_eq(leader(), 2);
	ck_assert_uint_eq(log_count(ANY_NODE, RK_INFO, "t-0*runcat") + log_count(ANY_NODE, RK_INFO, "runcat*t-0"), 0);
	produce(1);
	cluster_pass(1000);
	expect_logs(0, (7 + last_batches) * RECORDS);
	log_clear();
	cluster_shut_down(2);
	ck_assert_int_ge(log_await(ANY_NODE, "The test's node stopped", 20000), 0);
	ck_assert_int_eq(rk_env_slurp(env, path, cluster_arena(), &rebuilt), RK_OK);
	ck_assert(rk_str_has_prefix(rebuilt, rk_lit("0\n4\n0 0\n1 30\n2 60\n")));
}
END_TEST

int
main(void)
{
	const TTest *const all[] = { a_jump_for_one_check_deletes_nothing, a_start_with_a_wrong_clock_deletes_nothing,
		a_leader_pauses_expiry_until_its_clock_is_corrected, a_small_skew_expires_nothing_early,
		a_follower_with_a_slow_clock_delays_no_expiry, a_jump_of_all_clocks_is_believed,
		a_leader_with_a_slow_clock_writes_no_old_append_time, a_leader_takes_no_append_time_from_its_only_peer,
		an_isolated_node_remembers_the_other_clocks, a_follower_on_a_full_disk_deletes_what_the_leader_has_expired };
	Suite *s = suite_create("one bad node");
	TCase *t = tcase_create("one bad node");

	tcase_add_checked_fixture(t, cluster_start, cluster_stop);
	tcase_set_timeout(t, 60);
	for (size_t i = 0; i < rk_countof(all); i++)
		tcase_add_test(t, all[i]);
	tcase_add_loop_test(t, a_wrong_epoch_checkpoint_truncates_nothing, 0, CHECKPOINT_CASES);
	suite_add_tcase(s, t);
	SRunner *runner = srunner_create(s);
	srunner_run_all(runner, CK_NORMAL);
	int failed = srunner_ntests_failed(runner);
	srunner_free(runner);
	return failed != 0;
}
