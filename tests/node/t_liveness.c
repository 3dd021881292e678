/* t_liveness.c - the early detection of hung nodes, on three simulated nodes. All times are simulated. */
#include "base/limits/limit.h"
#include "protocol/gen/create_topics.h"
#include "protocol/gen/keys.h"
#include "src/core/lease.h"
#include "src/node/inside.h"
#include "src/node/liveness/liveness_in.h"
#include "tests/claim.h"
#include "tests/node/logged_cluster.h"

#define EARLY "Fenced broker ?: neither the controllers nor the other brokers hear from it"
#define LATE "Fenced broker ?: no heartbeat within broker.session.timeout.ms"

static int32_t
follower(void)
{
	return cluster_controller() % NODES + 1;
}

static void
create_topic(const char *name, int16_t factor)
{
	struct kp_create_topics_req_topics t = { .name = rk_str_of(name), .num_partitions = NODES,
		.replication_factor = factor };
	struct kp_create_topics_res *res = cluster_ask(cluster_controller(), KP_CREATE_TOPICS, 7,
	    &(struct kp_create_topics_req){ .topics = { &t, 1 }, .timeout_ms = 30000 });

	ck_assert_int_eq(res->topics.at[0].error_code, 0);
	cluster_pass(1000);
}

static void
freeze(int32_t id, int64_t ms)
{
	cluster_world(id)->asleep_us = cluster_world(id)->sim->now_us + ms * 1000;
}

static uint32_t
leases_expired(void)
{
	uint32_t count = 0;

	for (int32_t id = 1; id <= NODES; id++)
		count += cluster_node(id) != NULL && core_lease_expired(cluster_node(id)->core);
	return count;
}

static void
restart_with(int32_t id, const char *setting)
{
	cluster_kill(id);
	cluster_restart(id, setting);
	ck_assert_int_ge(log_await(id, "ready in", 60000), 0);
	cluster_pass(5000);
	log_clear();
}

START_TEST(a_frozen_broker_is_fenced_after_its_short_lease)
{
	int32_t id = follower();

	create_topic("t", 3);
	freeze(id, 20000);
	int64_t took_ms = log_await(ANY_NODE, EARLY, 20000);
	ck_assert_int_ge(took_ms, NODE_LEASE_MS - NODE_PING_MS);
	ck_assert_int_le(took_ms, 1700);
	ck_assert_int_ge(log_await(id, "Reconnected to the active controller", 25000), 0);
	ck_assert_int_eq(node_liveness_lease_ms(cluster_node(id)), NODE_LEASE_MS); /* that was no false alarm */
}
END_TEST

START_TEST(an_isolated_controller_is_replaced_and_fenced)
{
	int32_t id = cluster_controller();

	create_topic("t", 3);
	cluster_isolate(id, true);
	int64_t took_ms = log_await(ANY_NODE, EARLY, 20000);
	ck_assert(took_ms >= 0 && took_ms <= 2200);
	ck_assert(core_lease_expired(cluster_node(id)->core));
	ck_assert_uint_eq(leases_expired(), 1);
	cluster_isolate(id, false);
	ck_assert_int_ge(log_await(id, "Reconnected to the active controller", 8000), 0);
}
END_TEST

START_TEST(a_ping_from_before_a_voter_change_does_not_count)
{
	struct node *controller = cluster_node(cluster_controller());

	create_topic("t", 3);
	freeze(follower(), 20000);
	cluster_pass(NODE_PING_MS);
	controller->liveness->voters--; /* its next round finds one more */
	ck_assert_int_ge(log_await(ANY_NODE, LATE, 20000), 6000);
}
END_TEST

START_TEST(a_last_in_sync_replica_has_its_whole_session)
{
	create_topic("t", 1);
	freeze(follower(), 20000);
	ck_assert_int_ge(log_await(ANY_NODE, LATE, 20000), 7000);
	ck_assert_uint_eq(log_count(ANY_NODE, RK_WARN, "is not fenced before * the last in-sync replica"), 1);
}
END_TEST

static uint32_t
count_leaderless(const char *topic)
{
	struct kp_partition_record r;
	struct meta_topic t;
	struct meta_view v;
	uint32_t count = 0;

	meta_view_begin(cluster_node(cluster_controller())->image, &v);
	ck_assert(meta_topic_named(&v, rk_str_of(topic), &t));
	for (int32_t i = 0; meta_partition(&v, t.id, i, cluster_arena(), &r); i++)
		count += r.leader < 0;
	meta_view_end(&v);
	return count;
}

START_TEST(a_broker_that_returns_during_its_fencing_leads_again)
{
	struct kp_create_topics_req_topics t = { .name = rk_lit("t"), .num_partitions = 600, .replication_factor = 1 };
	int32_t id = follower();

	cluster_ask(id, KP_CREATE_TOPICS, 7, &(struct kp_create_topics_req){ .topics = { &t, 1 }, .timeout_ms = 30000 });
	cluster_pass(1000);
	rk_limit(FENCED_PARTITIONS) = 1;
	while (count_leaderless("t") == 0) {
		freeze(id, 40);
		cluster_pass(30);
	}
	cluster_pass(5000);
	rk_limit(FENCED_PARTITIONS) = RK_DEFAULT_FENCED_PARTITIONS;
	ck_assert_uint_eq(log_count(ANY_NODE, RK_WARN, "Fenced broker"), 0);
	ck_assert_uint_eq(count_leaderless("t"), 0);
}
END_TEST

START_TEST(a_process_that_has_not_registered_is_no_successor)
{
	struct node *controller = cluster_node(cluster_controller());
	int32_t id = follower();

	create_topic("t", 3);
	ck_assert(node_liveness_reports_registered(controller, id));
	cluster_node(id)->broker_incarnation.id[0] ^= 1;
	cluster_pass(2 * NODE_PING_MS);
	ck_assert(node_liveness_reports(controller, id) && !node_liveness_reports_registered(controller, id));
}
END_TEST

START_TEST(false_alarms_double_the_lease_and_calm_halves_it)
{
	static const int32_t lease_ms[] = { 2 * NODE_LEASE_MS, 4 * NODE_LEASE_MS, 0, 0 };
	int32_t id = follower();

	create_topic("t", 3);
	for (size_t i = 0; i < rk_countof(lease_ms); i++) {
		freeze(id, 6000);
		cluster_pass(12000);
		ck_assert_int_eq(node_liveness_lease_ms(cluster_node(id)), lease_ms[i]);
	}
	ck_assert_uint_eq(log_count(ANY_NODE, RK_WARN, "Fenced broker"), 3);
	cluster_pass(300000);
	ck_assert_int_eq(node_liveness_lease_ms(cluster_node(id)), 4 * NODE_LEASE_MS);
}
END_TEST

START_TEST(a_stall_of_all_nodes_fences_nobody)
{
	create_topic("t", 3);
	for (int32_t id = 1; id <= NODES; id++)
		freeze(id, id == follower() ? 4500 : 4000); /* a majority wakes up first */
	cluster_pass(10000);
	ck_assert_uint_eq(log_count(ANY_NODE, RK_INFO, "Fenced broker"), 0);
	ck_assert_uint_eq(log_count(ANY_NODE, RK_INFO, "Suspended"), 0);
	ck_assert_uint_eq(leases_expired(), 0);
}
END_TEST

/* With this fetch timeout, the controller stays active. It wakes first, so it finds no heartbeat waiting. */
START_TEST(a_stall_of_the_controller_does_not_count_as_silence)
{
	for (int32_t id = 1; id <= NODES; id++)
		restart_with(id, "controller.quorum.fetch.timeout.ms=20000");
	int32_t controller = cluster_controller(), returns = follower(), stays = returns % NODES + 1;

	freeze(controller, 11000);
	freeze(returns, 12000);
	freeze(stays, 60000);
	cluster_pass(15000);
	ck_assert_int_eq(cluster_controller(), controller);
	ck_assert_uint_eq(log_count(ANY_NODE, RK_WARN, "Fenced broker"), 0);
	cluster_pass(6000);
	ck_assert_uint_eq(log_count(ANY_NODE, RK_WARN, LATE), 1);
}
END_TEST

START_TEST(slow_disks_expire_no_lease)
{
	create_topic("t", 3);
	for (int32_t id = 1; id <= NODES; id++)
		cluster_world(id)->disk_us = 1200000;
	cluster_pass(7000);
	ck_assert_uint_eq(log_count(ANY_NODE, RK_INFO, "Fenced broker"), 0);
	ck_assert_uint_eq(log_count(ANY_NODE, RK_INFO, "No controller has responded"), 0);
}
END_TEST

/* The broker cannot tell this from a firewall that rejects its connections, behind which it is replaced at once. */
START_TEST(a_majority_that_refuses_connections_ends_the_lease)
{
	int32_t survivor = follower();

	create_topic("t", 3);
	for (int32_t id = 1; id <= NODES; id++)
		if (id != survivor)
			cluster_kill(id);
	cluster_pass(2 * NODE_PING_MS);
	ck_assert(core_lease_expired(cluster_node(survivor)->core));
}
END_TEST

START_TEST(a_timeout_that_the_operator_has_set_is_respected)
{
	static const char *const settings[] = { "broker.session.timeout.ms=9000", "broker.heartbeat.interval.ms=2000",
		"controller.quorum.fetch.timeout.ms=2000" };

	create_topic("t", 3);
	for (size_t i = 0; i < rk_countof(settings); i++) {
		int32_t id = follower();
		restart_with(id, settings[i]);
		for (int32_t other = 1; other <= NODES; other++)
			ck_assert_int_eq(node_liveness_lease_ms(cluster_node(other)), 0);
		freeze(id, 12000);
		ck_assert_int_ge(log_await(ANY_NODE, LATE, 20000), 7000);
		cluster_pass(12000);
		log_clear();
		restart_with(id, NULL);
		for (int32_t other = 1; other <= NODES; other++)
			ck_assert_int_eq(node_liveness_lease_ms(cluster_node(other)), NODE_LEASE_MS);
	}
}
END_TEST

int
main(void)
{
	const TTest *const all[] = { a_frozen_broker_is_fenced_after_its_short_lease,
		an_isolated_controller_is_replaced_and_fenced, a_last_in_sync_replica_has_its_whole_session,
	    a_ping_from_before_a_voter_change_does_not_count,
		a_process_that_has_not_registered_is_no_successor, a_broker_that_returns_during_its_fencing_leads_again,
		false_alarms_double_the_lease_and_calm_halves_it, a_stall_of_all_nodes_fences_nobody, slow_disks_expire_no_lease,
		a_majority_that_refuses_connections_ends_the_lease, a_timeout_that_the_operator_has_set_is_respected,
		a_stall_of_the_controller_does_not_count_as_silence };

	return claims("liveness", all, rk_countof(all), cluster_start, cluster_stop);
}
