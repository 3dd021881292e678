/* t_telemetry.c - claims about clients' own metrics, of a whole node in the simulator's world. */
#include <check.h>
#include "protocol/batch.h"
#include "protocol/gen/api_versions.h"
#include "protocol/gen/get_telemetry_subscriptions.h"
#include "protocol/gen/incremental_alter_configs.h"
#include "protocol/gen/keys.h"
#include "protocol/gen/push_telemetry.h"
#include "src/node/inside.h"
#include "tests/access/otlp_help.h"
#include "tests/sim/world/one.h"
#include "tests/sim/world/whole.h"
#include "tests/scrape.h"

enum { TOO_EARLY = 89, UNKNOWN_SUBSCRIPTION = 117, MS = ONE_SECOND / 1000 };
typedef struct kp_get_telemetry_subscriptions_res wanted;

static const struct rk_uuid me = { { 7 } };

static void
begin(void)
{
	const char *why;

	ck_assert(one_start_with(NULL, "rookery.http.listeners=127.0.0.1:9644", &why));
}

static void
subscribe(const char *name, const char *key, const char *value)
{
	struct kp_incremental_alter_configs_req_resources_configs c = { .name = rk_str_of(key), .value = rk_str_of(value) };
	struct kp_incremental_alter_configs_req_resources r = { .resource_type = 16, .resource_name = rk_str_of(name),
		.configs = { &c, 1 } };
	struct kp_incremental_alter_configs_res *res = one_ask(ONE_BROKER, KP_INCREMENTAL_ALTER_CONFIGS, 1,
	    &(struct kp_incremental_alter_configs_req){ .resources = { &r, 1 } });

	ck_assert_int_eq(res->responses.at[0].error_code, 0);
}

static wanted *
ask(void)
{
	return one_ask(ONE_BROKER, KP_GET_TELEMETRY_SUBSCRIPTIONS, 0, &(struct kp_get_telemetry_subscriptions_req){ me });
}

static int
push(int32_t id, enum kp_codec codec, double delta)
{
	struct rk_str plain = otlp_metric(one_arena(), "a.sent", DELTA, delta, NULL);
	struct kp_push_telemetry_req q = { .client_instance_id = me, .subscription_id = id, .compression_type = (int8_t)codec,
		.metrics = codec == KP_NONE ? plain : kp_deflate(codec, INT_MIN, plain.at, (size_t)plain.len, one_arena()) };

	return ((struct kp_push_telemetry_res *)one_ask(ONE_BROKER, KP_PUSH_TELEMETRY, 0, &q))->error_code;
}

/* -1: it is not on the page. */
static double
sum(void)
{
	const char *line = strstr(SCRAPE(node_metrics, one_node(), RK_JMX, one_arena()), "\nkafka_client_a_sent_total{");

	return line == NULL ? -1 : strtod(strchr(line, '}') + 1, NULL);
}

static bool
offered(void)
{
	struct kp_api_versions_res *res = one_ask(ONE_BROKER, KP_API_VERSIONS, 3, &(struct kp_api_versions_req){
	    .client_software_name = rk_lit("lib"), .client_software_version = rk_lit("1.2") });
	int n = 0;

	for (int32_t i = 0; i < res->api_keys.len; i++)
		n += res->api_keys.at[i].api_key == KP_GET_TELEMETRY_SUBSCRIPTIONS
		    || res->api_keys.at[i].api_key == KP_PUSH_TELEMETRY;
	ck_assert_int_ne(n, 1);
	return n == 2;
}

START_TEST(only_a_node_with_a_page_for_them_asks_for_metrics)
{
	ck_assert(offered());
	one_stop();
	one_start(NULL);
	ck_assert(!offered());
}
END_TEST

START_TEST(subscriptions_that_match_are_united)
{
	ck_assert(offered());
	subscribe("one", "metrics", "b.,a.");
	subscribe("two", "metrics", "b.,c.");
	subscribe("two", "match", "client_software_name=(?i)LIB,client_id=(?!other).*,client_software_version=1\\.\\d");
	subscribe("two", "interval.ms", "5000");
	subscribe("not", "match", "client_id=ap");
	subscribe("not", "metrics", "*");
	subscribe("not", "interval.ms", "100");
	wanted *w = ask();
	ck_assert_int_eq(w->push_interval_ms, 5000);
	ck_assert_int_eq(w->requested_metrics.len, 3);
	ck_assert(rk_str_is(w->requested_metrics.at[0], "a.") && rk_str_is(w->requested_metrics.at[2], "c."));
	subscribe("not", "match", "client_id=app");
	ck_assert_int_eq(push(w->subscription_id, KP_NONE, 1), UNKNOWN_SUBSCRIPTION);
	w = ask();
	ck_assert_int_eq(w->push_interval_ms, 100);
	ck_assert(w->requested_metrics.len == 1 && rk_str_is(w->requested_metrics.at[0], "*"));
}
END_TEST

/* Seeded: pushes in every codec come early and late, and the subscription changes under them. */
START_TEST(the_page_has_the_sum_of_the_pushes_that_were_taken)
{
	uint64_t seed = (uint64_t)_i;
	int64_t taken_ms = 0, all = 0, early = 0;

	subscribe("s", "metrics", "a.");
	subscribe("s", "interval.ms", "1000");
	int32_t id = ask()->subscription_id;
	for (int i = 0; i < 200; i++) {
		seed = rk_hash(&i, sizeof i, seed);
		one_pass((int64_t)(seed % 1500) * MS);
		if (seed % 23 == 0)
			subscribe("s", "metrics", rk_arena_print(one_arena(), "a.,%d", i).at);
		int64_t since_ms = one_wall_ms() - taken_ms;
		int code = push(id, (enum kp_codec)(seed / 7 % KP_CODECS), i + 1);
		if (code == UNKNOWN_SUBSCRIPTION) {
			id = ask()->subscription_id;
			taken_ms = one_wall_ms(); /* it counts as one that came, as in Kafka */
			continue;
		}
		ck_assert_msg(code == 0 ? since_ms > 900 : code == TOO_EARLY && since_ms < 1100,
		    "%d after %d ms", code, (int)since_ms);
		early += code != 0;
		all += code == 0 ? i + 1 : 0;
		taken_ms = code == 0 ? one_wall_ms() : taken_ms;
		ck_assert_double_eq(sum(), all > 0 ? (double)all : -1);
	}
	ck_assert_int_gt(early, 0);
	one_pass(60 * (int64_t)ONE_SECOND);
	ck_assert_double_eq(sum(), -1);
}
END_TEST

static void
on_answer(struct sim_client *c, const uint8_t *frame, uint32_t len)
{
	(void)c;
	(void)frame;
	(void)len;
}

static void
on_close(struct sim_client *c)
{
	(void)c;
}

/* Returns while a worker has the push, which an unknown field with random bytes makes long. */
static void
begin_long_push(struct sim_client *c, int32_t id)
{
	enum { WORDS = 4096 };
	struct rk_arena *a = one_arena();
	uint64_t *noise = rk_arena_get(a, WORDS, sizeof *noise);

	for (int i = 0; i < WORDS; i++)
		noise[i] = rk_hash(&i, sizeof i, 0);
	struct rk_str plain = pb_join(a, otlp_metric(a, "a.sent", DELTA, 5, NULL),
	    pb_bytes(a, 9, (struct rk_str){ (char *)noise, WORDS * sizeof *noise }));
	struct kp_push_telemetry_req q = { .client_instance_id = me, .subscription_id = id, .compression_type = KP_GZIP,
		.metrics = kp_deflate(KP_GZIP, INT_MIN, plain.at, (size_t)plain.len, a) };
	*c = (struct sim_client){ .answer = on_answer, .closed = on_close };
	one_dial(c);
	sim_client_ask(c, KP_PUSH_TELEMETRY, 0, 1, &q);
	for (int64_t until_us = one_sim()->now_us + ONE_SECOND; one_node()->env->compute == NULL;)
		ck_assert_msg(sim_run(one_sim(), until_us), "no worker got it");
}

START_TEST(a_worker_decompresses_a_long_push)
{
	static struct sim_client clients[3];

	subscribe("s", "metrics", "a.");
	int32_t id = ask()->subscription_id;
	begin_long_push(&clients[0], id);
	one_pass(ONE_SECOND);
	ck_assert_double_eq(sum(), 5);
	begin_long_push(&clients[1], id);
	sim_client_close(&clients[1]);
	one_pass(ONE_SECOND);
	ck_assert(rk_list_empty(&one_node()->shared.pushes));
	begin_long_push(&clients[2], id);
	ck_assert(one_again(false));
}
END_TEST

int
main(void)
{
	Suite *s = suite_create("telemetry");
	TCase *c = tcase_create("telemetry");

	tcase_add_checked_fixture(c, begin, one_stop);
	tcase_set_timeout(c, 30);
	tcase_add_test(c, only_a_node_with_a_page_for_them_asks_for_metrics);
	tcase_add_test(c, subscriptions_that_match_are_united);
	tcase_add_test(c, a_worker_decompresses_a_long_push);
	tcase_add_loop_test(c, the_page_has_the_sum_of_the_pushes_that_were_taken, 1, 11);
	suite_add_tcase(s, c);
	SRunner *r = srunner_create(s);
	srunner_run_all(r, CK_ENV);
	int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed > 0;
}
