/* t_scrape.c - what a whole node tells of its requests, its quorum and its cluster. */
#include <math.h>
#include "protocol/gen/api_versions.h"
#include "protocol/gen/create_topics.h"
#include "protocol/gen/fetch.h"
#include "protocol/gen/keys.h"
#include "src/node/quorum/quorum_in.h"
#include "src/node/request/request.h"
#include "tests/claim.h"
#include "tests/scrape.h"
#include "tests/sim/world/one.h"

#define REQUEST "kafka_network_requestmetrics_"

static void
quiet(void *arg, enum rk_level level, const char *line)
{
	(void)arg, (void)level, (void)line;
}

static void
begin(void)
{
	struct kp_create_topics_req_topics t = { .name = rk_lit("t"), .num_partitions = 3, .replication_factor = 1 };
	struct kp_create_topics_req c;
	const char *why;

	ck_assert(one_start_with(quiet, "rookery.http.listeners=127.0.0.1:9644", &why));
	kp_defaults(&kp_create_topics_req_d, &c);
	c.topics.at = &t;
	c.topics.len = 1;
	ck_assert_ptr_nonnull(one_ask(ONE_BROKER, KP_CREATE_TOPICS, 7, &c));
}

static double
told(const char *series)
{
	one_pass(1000);
	return sheet_value(SCRAPE(node_metrics, one_node(), RK_NAMES_ALL, one_arena()), series);
}

/* Of partition 0, and of another. */
static void
fetch(int32_t other, int32_t wait_ms)
{
	struct kp_fetch_req_topics_partitions part[2] = { { .current_leader_epoch = -1 },
		{ .partition = other, .current_leader_epoch = -1 } };
	struct kp_fetch_req_topics t = { .topic = rk_lit("t"), .partitions = { part, 2 } };
	struct kp_fetch_req q;

	kp_defaults(&kp_fetch_req_d, &q);
	q.max_wait_ms = wait_ms;
	q.min_bytes = 1;
	q.topics.at = &t;
	q.topics.len = 1;
	ck_assert_ptr_nonnull(one_ask(ONE_BROKER, KP_FETCH, 11, &q));
}

static void
greet(const char *name)
{
	struct kp_api_versions_req q;

	kp_defaults(&kp_api_versions_req_d, &q);
	q.client_software_name = rk_str_of(name);
	q.client_software_version = rk_lit("1.0");
	ck_assert_ptr_nonnull(one_ask(ONE_BROKER, KP_API_VERSIONS, 3, &q));
}

START_TEST(requests_and_every_error_code_of_their_answers_are_counted)
{
	fetch(1, 0), fetch(7, 0);
	ck_assert_double_eq(told(REQUEST "requests_total{request=\"Fetch\"}"), 2);
	ck_assert_double_eq(told(REQUEST "requestspersec{request=\"FetchConsumer\"}"), 2);
	ck_assert(isnan(told(REQUEST "requests_total{request=\"FetchConsumer\"}")));
	ck_assert_double_eq(told(REQUEST "errors_total{request=\"Fetch\",error=\"NONE\"}"), 5);
	ck_assert_double_eq(told(REQUEST "errors_total{request=\"Fetch\",error=\"UNKNOWN_TOPIC_OR_PARTITION\"}"), 1);
	ck_assert_double_eq(told(REQUEST "errors_total{request=\"CreateTopics\",error=\"NONE\"}"), 2);
	ck_assert_double_eq(told(REQUEST "totaltimems_count{request=\"Fetch\"}"), 2);
	ck_assert_double_eq(told("kafka_network_requestchannel_requestqueuesize"), 0);
	ck_assert_double_eq(told("kafka_network_requestchannel_responsequeuesize"), 0);
}
END_TEST

START_TEST(the_answer_of_every_api_can_be_counted)
{
	for (uint32_t i = 0; i < api_rows_count; i++) {
		struct node_call *k = node_call_take(one_node());
		const struct kp_api *api = kp_api(api_rows[i].key);
		k->api.head = (struct kp_head){ .key = api->key, .version = api->max };
		k->api.res = rk_arena_get(one_arena(), 1, kp_desc_size(api->res));
		kp_defaults(api->res, k->api.res);
		node_calls_answer(k, API_NOW);
		node_call_drop(k);
	}
	ck_assert_double_eq(told(REQUEST "errors_total{request=\"Heartbeat\",error=\"NONE\"}"), 1);
}
END_TEST

START_TEST(a_connection_counts_for_the_software_that_it_named_last)
{
	static const char series[] = "kafka_server_socketservermetrics_connections{client_software_name=\"%s\","
				     "client_software_version=\"1.0\"}";

	for (int i = 0; i < 300; i++)
		greet(rk_arena_print(one_arena(), "lib%d", i).at);
	greet("no such");
	ck_assert_double_eq(told(rk_arena_print(one_arena(), series, "lib299").at), 1);
	ck_assert(isnan(told(rk_arena_print(one_arena(), series, "lib298").at)));
	ck_assert(isnan(told(rk_arena_print(one_arena(), series, "no such").at)));
}
END_TEST

START_TEST(the_active_controller_tells_of_the_cluster)
{
	ck_assert_double_eq(told("kafka_controller_kafkacontroller_globalpartitioncount"), 3);
	ck_assert_double_eq(told("kafka_controller_kafkacontroller_activebrokercount"), 1);
	ck_assert_double_eq(told("kafka_controller_kafkacontroller_offlinepartitionscount"), 0);
	ck_assert_double_eq(told("rookery_quorum_voters_heard"), 1);
	ck_assert_double_eq(told("kafka_server_raftmetrics_current_state{current_state=\"leader\"}"), 1);
	ck_assert_double_eq(told("kafka_server_raft_metrics_log_end_offset"),
	    told("kafka_server_raft_metrics_high_watermark"));
	ck_assert_double_gt(told("kafka_server_raft_metrics_append_records_rate"), 0);
	ck_assert_double_eq(told("kafka_server_raft_metrics_fetch_records_rate"), 0);
}
END_TEST

START_TEST(it_is_the_active_one_while_a_batch_is_under_way_too)
{
	one_node()->quorum->applied--;
	const char *text = SCRAPE(node_metrics, one_node(), RK_JMX, one_arena());
	one_node()->quorum->applied++;
	ck_assert_double_eq(sheet_value(text, "kafka_controller_kafkacontroller_activecontrollercount"), 1);
	ck_assert_double_eq(sheet_value(text, "kafka_controller_kafkacontroller_activebrokercount"), 1);
}
END_TEST

int
main(void)
{
	const TTest *all[] = { requests_and_every_error_code_of_their_answers_are_counted,
		the_answer_of_every_api_can_be_counted, a_connection_counts_for_the_software_that_it_named_last,
		the_active_controller_tells_of_the_cluster, it_is_the_active_one_while_a_batch_is_under_way_too };

	return claims("scrape", all, rk_countof(all), begin, one_stop);
}
