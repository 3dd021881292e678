/* t_shutdown.c - a stopping broker does not keep its clients waiting for its disk. */
#include "protocol/gen/create_topics.h"
#include "protocol/gen/keys.h"
#include "protocol/gen/produce.h"
#include "src/node/inside.h"
#include "tests/claim.h"
#include "tests/node/logged_cluster.h"
#include "tests/sim/world/net.h"
#include "tests/sim/world/whole.h"

enum { SYNC_MS = 1500, PROMPT_MS = 50 };

static uint32_t acknowledged;

static void
on_produce_response(struct sim_client *c, const uint8_t *frame, uint32_t len)
{
	struct kp_produce_res res;

	(void)c;
	ck_assert_int_eq(kp_read(kp_api(KP_PRODUCE)->res, 8, frame + 4, len - 4, cluster_arena(), &res, NULL), RK_OK);
	acknowledged += res.responses.at[0].partition_responses.at[0].error_code == 0;
}

static void
send_records(struct sim_client *c, int32_t id)
{
	struct sim_batch b = { .seed = 1, .count = 5, .value_max = 50, .ms = rk_wall(&cluster_world(id)->env),
		.producer = -1 };
	struct rk_str bytes = sim_batch_make(&b, cluster_arena());
	struct kp_produce_req_topic_data_partition_data part = { 0, { (uint8_t *)(uintptr_t)bytes.at, bytes.len, NULL } };
	struct kp_produce_req_topic_data t = { .name = rk_lit("t"), .partition_data = { &part, 1 } };

	c->answer = on_produce_response;
	sim_client_ask(c, KP_PRODUCE, 8, 1, &(struct kp_produce_req){ RK_STR_NULL, -1, 30000, { &t, 1 } });
	cluster_pass(PROMPT_MS);
}

START_TEST(each_connection_closes_after_its_last_response)
{
	int32_t id = cluster_controller() % NODES + 1;
	struct sim_world *w = cluster_world(id);
	struct kp_create_topics_req_topics_assignments where = { 0, { &id, 1 } };
	struct kp_create_topics_req_topics t = { rk_lit("t"), -1, -1, .assignments = { &where, 1 } };
	struct sim_client *idle = cluster_connect(id), *writer = cluster_connect(id);

	cluster_ask(id, KP_CREATE_TOPICS, 7, &(struct kp_create_topics_req){ .topics = { &t, 1 }, .timeout_ms = 30000 });
	cluster_pass(1000);
	send_records(writer, id);
	ck_assert_uint_eq(acknowledged, 1);
	w->hang = (struct sim_hang){ w->sim->now_us + SYNC_MS * 1000, w->real, true };
	send_records(writer, id);
	cluster_shut_down(id);
	while (!cluster_node(id)->stopping)
		cluster_pass(1);
	struct sim_client *late = cluster_connect(id);
	send_records(late, id);
	ck_assert(!cluster_node(id)->ended && acknowledged == 1);
	ck_assert_ptr_null(idle->link);
	ck_assert_ptr_null(late->link);
	ck_assert_ptr_nonnull(writer->link);
	ck_assert_int_ge(log_await(ANY_NODE, "node stopped", 20000), 0);
	ck_assert_uint_eq(acknowledged, 2);
	ck_assert_ptr_null(writer->link);
}
END_TEST

START_TEST(connections_close_before_the_logs)
{
	struct sim_client *idle = cluster_connect(1);
	const char *marker = rk_arena_print(cluster_arena(), "%s/data/.kafka_cleanshutdown", cluster_world(1)->real).at;
	struct rk_str text;

	cluster_pass(1000);
	cluster_shut_down(1);
	for (int ms = 0; idle->link != NULL && ms < 20000; ms++)
		cluster_pass(1);
	ck_assert_int_eq(rk_env_slurp(&cluster_world(1)->env, marker, cluster_arena(), &text), RK_NOT_FOUND);
	ck_assert_int_ge(log_await(ANY_NODE, "node stopped", 20000), 0);
	ck_assert_int_eq(rk_env_slurp(&cluster_world(1)->env, marker, cluster_arena(), &text), RK_OK);
}
END_TEST

int
main(void)
{
	const TTest *const all[] = { each_connection_closes_after_its_last_response, connections_close_before_the_logs };

	return claims("shutdown", all, rk_countof(all), cluster_start, cluster_stop);
}
