/* t_meter.c - a node counts what its clients use, tells it in the metrics, and has it on the disk within a minute. */
#include <check.h>
#include "protocol/gen/create_topics.h"
#include "protocol/gen/fetch.h"
#include "protocol/gen/keys.h"
#include "protocol/gen/produce.h"
#include "src/access/usage/bill.h"
#include "src/config/config.h"
#include "src/node/inside.h"
#include "tests/sim/world/one.h"
#include "tests/sim/world/whole.h"
#include "tests/sim/world/world.h"
#include "tests/scrape.h"

static void
quiet(void *arg, enum rk_level level, const char *line)
{
	(void)arg;
	if (level >= RK_WARN)
		fprintf(stderr, "%s\n", line);
}

static void
create(void)
{
	struct kp_create_topics_req_topics t = { .name = rk_lit("orders"), .num_partitions = 1, .replication_factor = 1 };
	struct kp_create_topics_req c;

	kp_defaults(&kp_create_topics_req_d, &c);
	c.topics.at = &t;
	c.topics.len = 1;
	ck_assert_ptr_nonnull(one_ask(ONE_BROKER, KP_CREATE_TOPICS, 7, &c));
}

/* Returns the bytes of the records. */
static int32_t
produce(int count)
{
	const struct sim_batch b = { .seed = 1, .count = count, .value_max = 400, .ms = one_wall_ms(), .producer = -1,
		.keys = 3 };
	struct rk_str bytes = sim_batch_make(&b, one_arena());
	struct kp_produce_req_topic_data_partition_data part = { 0, { (uint8_t *)(uintptr_t)bytes.at, bytes.len, NULL } };
	struct kp_produce_req_topic_data topic = { .name = rk_lit("orders"), .partition_data = { &part, 1 } };
	struct kp_produce_req p;

	kp_defaults(&kp_produce_req_d, &p);
	p.acks = -1;
	p.timeout_ms = 1000;
	p.topic_data.at = &topic;
	p.topic_data.len = 1;
	struct kp_produce_res *r = one_ask(ONE_BROKER, KP_PRODUCE, 12, &p);
	ck_assert(r != NULL && r->responses.at[0].partition_responses.at[0].error_code == 0);
	return bytes.len;
}

static void
fetch(int32_t replica)
{
	struct kp_fetch_req_topics_partitions part = { .partition_max_bytes = 1 << 20 };
	struct kp_fetch_req_topics t = { .topic = rk_lit("orders"), .partitions = { &part, 1 } };
	struct kp_fetch_req q;

	kp_defaults(&kp_fetch_req_d, &q);
	q.replica_id = replica;
	q.max_bytes = 1 << 20;
	q.topics.at = &t;
	q.topics.len = 1;
	ck_assert_ptr_nonnull(one_ask(ONE_BROKER, KP_FETCH, 11, &q));
}

/* What the metrics say behind this; -1: nothing. */
static int64_t
told(const char *series)
{
	const char *at = strstr(SCRAPE(node_metrics, one_node(), RK_JMX, one_arena()), series);

	return at == NULL ? -1 : strtoll(at + strlen(series), NULL, 10);
}

/* Requests in a month's file; -1: it is not there, or has no such principal. */
static int64_t
billed_in(int32_t when, const char *principal)
{
	struct access_bill *b = access_bill_new(ACCESS_BILL_PRINCIPALS, when);
	char path[300], month[ACCESS_MONTH_TEXT];
	struct access_use u;
	struct rk_str text, name;
	int64_t requests = -1;
	uint32_t line;

	snprintf(path, sizeof path, "%s/.rookery-usage-%s", one_node()->conf->metadata_dir,
	    access_month_text(access_bill_month(b), month));
	if (rk_env_slurp(one_node()->env, path, one_arena(), &text) == RK_OK) {
		ck_assert(access_bill_read(b, text, &line));
		for (uint32_t i = 0; access_bill_row(b, i, &name, &u); i++)
			if (rk_str_is(name, principal))
				requests = (int64_t)u.requests;
	}
	access_bill_free(b);
	return requests;
}

static int64_t
billed(const char *principal)
{
	return billed_in(access_month_of(one_wall_ms()), principal);
}

static void
set_clock(int64_t wall_ms)
{
	rk_of(one_node()->env, struct sim_world, env)->wall_ms += wall_ms - one_wall_ms();
}

START_TEST(what_a_client_uses_is_told_and_kept)
{
	one_start(quiet);
	create();
	int64_t before = told("rookery_client_requests_total{client_id=\"app\"} ");
	int32_t bytes = produce(5);
	fetch(-1);
	ck_assert_int_eq(told("rookery_client_requests_total{client_id=\"app\"} "), before + 2);
	ck_assert_int_ge(told("rookery_principal_received_bytes_total{principal=\"User:ANONYMOUS\"} "), bytes);
	ck_assert_int_ge(told("rookery_principal_sent_bytes_total{principal=\"User:ANONYMOUS\"} "), bytes);
	ck_assert_int_eq(told("rookery_topic_received_bytes_total{topic=\"orders\"} "), bytes);
	ck_assert_int_eq(told("rookery_topic_sent_bytes_total{topic=\"orders\"} "), bytes);
	ck_assert_int_eq(told("rookery_topic_requests_total{topic=\"orders\"} "), 2);
	ck_assert_int_eq(told("rookery_topic_requests_total{topic=\"\",rest=\"yes\"} "), 0);
	fetch(1); /* a replica's */
	ck_assert_int_eq(told("rookery_client_requests_total{client_id=\"app\"} "), before + 2);
	int64_t all = told("rookery_principal_requests_total{principal=\"User:ANONYMOUS\"} ");
	one_pass(60 * (int64_t)ONE_SECOND);
	ck_assert_int_eq(billed("User:ANONYMOUS"), all);
	produce(1);
	ck_assert_int_eq(billed("User:ANONYMOUS"), all); /* seldom */
	one_pass(60 * (int64_t)ONE_SECOND);
	ck_assert_int_eq(billed("User:ANONYMOUS"), all + 1);
	one_stop();
}
END_TEST

START_TEST(each_month_has_its_own_sum_whatever_the_clock_does)
{
	const int32_t may = 2030 * 12 + 4, june = may + 1;
	const int64_t turn = access_month_begins(june);

	one_start(quiet);
	create();
	set_clock(turn - 5000);
	fetch(-1);
	set_clock(turn + 5000);
	fetch(-1);
	int64_t before = billed_in(may, "User:ANONYMOUS"); /* written when the first call of June came */
	ck_assert_int_ge(before, 1);
	set_clock(turn - 3600000); /* set right by an hour: what is begun goes on */
	fetch(-1);
	one_pass(60 * (int64_t)ONE_SECOND);
	ck_assert_int_eq(billed_in(may, "User:ANONYMOUS"), before);
	ck_assert_int_eq(billed_in(june, "User:ANONYMOUS"), 2);
	set_clock(turn - 9 * (int64_t)86400000);
	fetch(-1);
	set_clock(turn + 5000);
	fetch(-1);
	one_pass(60 * (int64_t)ONE_SECOND);
	ck_assert_int_eq(billed_in(may, "User:ANONYMOUS"), before + 1);
	ck_assert_int_eq(billed_in(june, "User:ANONYMOUS"), 3);
	one_stop();
}
END_TEST

START_TEST(a_clock_far_ahead_costs_no_bill_and_25_months_are_kept)
{
	const int32_t may = 2030 * 12 + 4;

	one_start(quiet);
	create();
	for (int32_t i = 0; i < 25; i++) {
		set_clock(access_month_begins(may + i));
		fetch(-1);
	}
	set_clock(access_month_begins(may + 240)); /* twenty years */
	fetch(-1);
	set_clock(access_month_begins(may + 25));
	fetch(-1);
	one_pass(60 * (int64_t)ONE_SECOND);
	ck_assert_int_eq(billed_in(may, "User:ANONYMOUS"), -1);
	for (int32_t i = 2; i <= 25; i++)
		ck_assert_msg(billed_in(may + i, "User:ANONYMOUS") == 1, "month %" PRId32, i);
	one_stop();
}
END_TEST

int
main(void)
{
	Suite *s = suite_create("node_meter");
	TCase *t = tcase_create("node_meter");

	tcase_set_timeout(t, 60);
	tcase_add_test(t, what_a_client_uses_is_told_and_kept);
	tcase_add_test(t, each_month_has_its_own_sum_whatever_the_clock_does);
	tcase_add_test(t, a_clock_far_ahead_costs_no_bill_and_25_months_are_kept);
	suite_add_tcase(s, t);
	SRunner *r = srunner_create(s);
	srunner_run_all(r, CK_NORMAL);
	int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed != 0;
}
