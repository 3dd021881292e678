/* t_health.c - readiness and cluster health of one simulated node. The suite "incidents" covers real outages. */
#include "protocol/gen/broker_heartbeat.h"
#include "protocol/gen/create_topics.h"
#include "protocol/gen/delete_topics.h"
#include "protocol/gen/keys.h"
#include "protocol/gen/ping.h"
#include "src/node/health.h"
#include "src/node/inside.h"
#include "tests/claim.h"
#include "tests/sim/world/one.h"
#include "tests/sim/world/world.h"

static uint32_t completed;
static int64_t sync_ms;
static const char *expired_listener;

static void
quiet(void *arg, enum rk_level level, const char *line)
{
	(void)arg, (void)level, (void)line;
}

static void
complete(struct node_health_wait *w)
{
	(void)w;
	completed++;
}

static void
create(const char *name, int32_t partitions)
{
	struct kp_create_topics_req_topics t = { .name = rk_str_of(name), .num_partitions = partitions,
		.replication_factor = 1 };
	struct kp_create_topics_req q;

	kp_defaults(&kp_create_topics_req_d, &q);
	q.topics.at = &t;
	q.topics.len = 1;
	const struct kp_create_topics_res *res = one_ask(ONE_BROKER, KP_CREATE_TOPICS, 7, &q);
	ck_assert_int_eq(res->topics.at[0].error_code, 0);
}

static void
refresh(struct node_health_wait *w)
{
	w->done = complete;
	node_health_refresh(one_node(), w);
	node_flush(one_node());
}

static bool
reports(const char *text)
{
	struct node_health_wait w;
	struct rk_out out;

	refresh(&w);
	one_pass(ONE_SECOND);
	rk_out_init(&out, one_arena());
	ck_assert(node_health_print(one_node(), &out));
	return strstr(rk_out_flat(&out, one_arena()).at, text) != NULL;
}

START_TEST(a_healthy_node_reports_no_problem)
{
	one_start(quiet);
	create("t", 3);
	ck_assert_ptr_null(node_health_why(one_node()));
	ck_assert(reports("{\"problems\":[],\"status\":\"ok\","));
	ck_assert(reports("\"stale\":false,\"stale_since_ms\":null"));
	ck_assert(reports("\"registered\":1,\"active\":1,\"fenced\":0,\"fenced_ids\":[]"));
	ck_assert(reports("\"total\":3,\"offline\":0,\"under_replicated\":0,\"under_min_isr\":0,\"under_min_racks\":0}}"));
	one_stop();
}
END_TEST

START_TEST(many_partitions_are_counted_in_steps_and_only_after_a_change)
{
	struct node_health_wait first, second, cancelled;

	one_start(quiet);
	create("a", 1100);
	create("b", 1000);
	completed = 0;
	refresh(&first);
	refresh(&cancelled);
	refresh(&second);
	ck_assert_uint_eq(completed, 0);
	rk_list_del(&cancelled.link);
	one_pass(ONE_SECOND);
	ck_assert_uint_eq(completed, 2);
	refresh(&first);
	ck_assert_uint_eq(completed, 3);
	ck_assert(reports("\"total\":2100,"));

	struct rk_str name = rk_lit("a");
	struct kp_delete_topics_req q = { .topic_names = { &name, 1 }, .timeout_ms = 1000 };
	ck_assert_ptr_nonnull(one_ask(ONE_BROKER, KP_DELETE_TOPICS, 5, &q));
	ck_assert(reports("\"total\":1000,"));
	one_stop();
}
END_TEST

static int64_t
oldest_sync_ms(void *arg, char *path, size_t size)
{
	(void)arg;
	if (path != NULL)
		snprintf(path, size, "/data/\"t\"-0");
	return sync_ms;
}

static bool
certificate_expired(void *arg, const char *listener)
{
	(void)arg;
	return expired_listener != NULL && strcmp(listener, expired_listener) == 0;
}

START_TEST(a_hung_disk_or_an_expired_client_certificate_ends_readiness)
{
	one_start(quiet);
	struct node *n = one_node();
	node_health_set_host(n, (struct node_health_host){ oldest_sync_ms, certificate_expired, NULL });
	sync_ms = 4999;
	ck_assert_ptr_null(node_health_why(n));
	sync_ms = 5000;
	ck_assert_str_eq(node_health_why(n),
	    "the disk does not respond: an fsync of /data/\"t\"-0 has not completed after 5 s");
	ck_assert(reports("\"ready\":false,\"reason\":\"the disk does not respond: an fsync of /data/\\\"t\\\"-0"));
	sync_ms = 0;

	expired_listener = n->conf->listener[ONE_CONTROLLER].name;
	ck_assert_ptr_null(node_health_why(n));
	ck_assert(reports("on this node has expired\"],\"status\":\"degraded\""));
	expired_listener = n->conf->listener[ONE_BROKER].name;
	ck_assert_ptr_nonnull(strstr(node_health_why(n), "has expired"));
	one_stop();
}
END_TEST

START_TEST(a_fenced_broker_is_not_ready_and_its_partitions_are_offline)
{
	struct kp_broker_heartbeat_req q;
	struct node_health_wait w;
	struct rk_out out;

	one_start(quiet);
	create("t", 3);
	struct node *n = one_node();
	kp_defaults(&kp_broker_heartbeat_req_d, &q);
	q.broker_id = n->conf->node_id;
	q.broker_epoch = n->shared.broker_epoch;
	q.current_metadata_offset = n->shared.quorum_high - 1;
	q.want_fence = true;
	const struct kp_broker_heartbeat_res *res = one_ask(ONE_CONTROLLER, KP_BROKER_HEARTBEAT, 1, &q);
	ck_assert(res->is_fenced);
	ck_assert_pstr_ne(node_health_why(n), NULL);
	ck_assert_ptr_nonnull(strstr(node_health_why(n), "has fenced this broker"));
	refresh(&w);
	rk_out_init(&out, one_arena());
	ck_assert(!node_health_print(n, &out));
	ck_assert_ptr_nonnull(strstr(rk_out_flat(&out, one_arena()).at,
	    "\"fenced_ids\":[1]},\"partitions\":{\"total\":3,\"offline\":3,"));
	one_pass(10 * ONE_SECOND); /* its own next heartbeat unfences it */
	ck_assert_pstr_eq(node_health_why(n), NULL);
	ck_assert(reports("\"status\":\"ok\""));
	one_stop();
}
END_TEST

static int32_t
leader_in_ping(void)
{
	const struct kp_ping_res *res = one_ask(ONE_CONTROLLER, KP_PING, 0,
	    &(struct kp_ping_req){ .cluster_id = rk_str_of(one_node()->shared.cluster_id), .voter_id = 1, .node_id = 2,
	    .leader_epoch = -1 });

	ck_assert(res != NULL && res->error_code == 0);
	return res->leader_id;
}

START_TEST(an_only_voter_announces_no_epoch_that_a_crash_could_undo)
{
	const char *why;

	ck_assert(one_start_with(quiet, "initial.broker.registration.timeout.ms=120000", &why));
	struct sim_world *w = rk_of(one_node()->env, struct sim_world, env);
	w->hang = (struct sim_hang){ .until_us = w->sim->now_us + 70 * ONE_SECOND, .metadata = true };
	ck_assert(!one_again(false));
	ck_assert_int_eq(one_node()->shared.leader_id, 1);
	ck_assert_int_eq(leader_in_ping(), -1);
	one_pass(20 * ONE_SECOND);
	ck_assert_int_eq(leader_in_ping(), 1);
	one_stop();
}
END_TEST

int
main(void)
{
	const TTest *all[] = { a_healthy_node_reports_no_problem, many_partitions_are_counted_in_steps_and_only_after_a_change,
		a_hung_disk_or_an_expired_client_certificate_ends_readiness,
		a_fenced_broker_is_not_ready_and_its_partitions_are_offline,
		an_only_voter_announces_no_epoch_that_a_crash_could_undo };

	return claims("health", all, rk_countof(all), NULL, NULL);
}
