/* t_series.c - claims about what becomes of the metrics that clients push. */
#include <math.h>
#include "src/access/usage/series.h"
#include "tests/access/otlp_help.h"
#include "tests/claim.h"

#define OF "{client_id=\"app\",client_instance_id=\"AQAAAAAAAAAAAAAAAAAAAA\",principal=\"User:a\""
#define LABELS(...) (const char *const[]){ __VA_ARGS__, NULL }

static struct rk_arena a;
static struct access_series *book;
static struct rk_str prefix;
static int64_t now;

static void
begin(void)
{
	rk_arena_init(&a, 256 << 20);
	book = access_series_new(40, 1);
	prefix = rk_lit("*");
	now = 1000;
}

static void
end(void)
{
	access_series_free(book);
	rk_arena_free(&a);
}

static bool
push_as(uint8_t who, struct rk_str otlp)
{
	struct access_push p = { { { who } }, rk_lit("app"), rk_lit("User:a"), &prefix, 1, otlp, now + 60000, NULL,
		RK_STR_NULL };

	return access_series_push(book, &p, now);
}

static void
push(const char *name, enum otlp_is is, double value, const char *const *labels)
{
	ck_assert(push_as(1, otlp_metric(&a, name, is, value, labels)));
}

static bool
shows(const char *text)
{
	struct rk_out o;

	rk_out_init(&o, &a);
	access_series_print(book, now, &o);
	return strstr(rk_out_flat(&o, &a).at, text) != NULL;
}

static struct rk_str
many(int count)
{
	struct rk_str all = rk_lit("");

	for (int i = 0; i < count; i++)
		all = pb_join(&a, all, otlp_metric(&a, "m", GAUGE, i, LABELS("n", rk_arena_print(&a, "%d", i).at)));
	return all;
}

START_TEST(deltas_are_summed_and_totals_are_not)
{
	for (int i = 0; i < 2; i++) {
		push("org.apache.kafka.producer.sent.total", DELTA, 21, NULL);
		push("own", TOTAL, 21, NULL);
	}
	ck_assert(shows("# TYPE kafka_client_producer_sent_total counter\nkafka_client_producer_sent_total" OF "} 42\n"));
	ck_assert(shows("\nkafka_client_own_total" OF "} 21\n"));
}
END_TEST

START_TEST(a_gauge_goes_with_the_first_push_without_it_and_a_sum_with_the_tenth)
{
	push("sum", DELTA, 1, NULL);
	push("mean", GAUGE, 0.25, NULL);
	ck_assert(shows("# TYPE kafka_client_mean gauge\nkafka_client_mean" OF "} 0.25\n"));
	for (int i = 2; i <= 10; i++) {
		ck_assert(shows("kafka_client_sum_total"));
		push("mean", GAUGE, NAN, NULL);
		ck_assert(!shows("kafka_client_mean"));
	}
	ck_assert(!shows("kafka_client_") && shows("\nrookery_telemetry_clients 0\n"));
}
END_TEST

START_TEST(who_is_silent_is_forgotten)
{
	push("sum", DELTA, 1, NULL);
	now += 59999;
	ck_assert(shows("kafka_client_sum_total"));
	now++;
	ck_assert(shows("\nrookery_telemetry_series 0\n"));
}
END_TEST

START_TEST(only_what_was_asked_for_is_kept)
{
	prefix = rk_lit("a.b");
	ck_assert(push_as(1, pb_join(&a, otlp_metric(&a, "a.bc", GAUGE, 1, NULL), otlp_metric(&a, "a.", GAUGE, 1, NULL))));
	ck_assert(shows("kafka_client_a_bc{") && shows("\nrookery_telemetry_series 1\n"));
}
END_TEST

START_TEST(no_name_or_label_spoils_the_page)
{
	push("x y\n{", GAUGE, 1, LABELS("z", "\"\\\n\xff", "b.c", "1", "b_c", "2", "principal", "User:root", "__name__", "x",
	    "9", "x", "", "x", "empty", ""));
	ck_assert(shows("\nkafka_client_x_y__" OF ",b_c=\"2\",z=\"\\\"\\\\??\"} 1\n"));
	push("x.total", GAUGE, 1, NULL);
	ck_assert(shows("# TYPE kafka_client_x_total_now gauge\n"));
}
END_TEST

START_TEST(one_client_has_a_quarter_and_what_is_there_stays)
{
	ck_assert(push_as(1, many(100)));
	ck_assert(shows("\nrookery_telemetry_series 10\n") && shows("\nrookery_telemetry_dropped_points_total 90\n"));
	for (uint8_t who = 2; who < 10; who++)
		ck_assert(push_as(who, many(10)));
	ck_assert(shows("\nrookery_telemetry_series 40\n") && shows("\nrookery_telemetry_clients 4\n"));
	ck_assert(shows(OF ",n=\"9\"} 9\n"));
}
END_TEST

START_TEST(a_push_that_is_cut_short_changes_nothing)
{
	struct rk_str one = otlp_metric(&a, "sum", DELTA, 1, LABELS("k", "v")), two = pb_join(&a, one, one);

	ck_assert(push_as(1, one));
	for (int32_t len = one.len + 1; len < two.len; len++)
		ck_assert(!push_as(1, (struct rk_str){ two.at, len }));
	ck_assert(shows(",k=\"v\"} 1\n"));
}
END_TEST

/* A resource with an attribute behind its metrics, a whole number as value and as label, and a field that is new. */
START_TEST(fields_come_in_any_order)
{
	struct rk_str label = pb_join(&a, pb_bytes(&a, 2, rk_lit("\x18\x07")), pb_bytes(&a, 1, rk_lit("node")));
	struct rk_str point = pb_join(&a, rk_lit("\x31\xfe\xff\xff\xff\xff\xff\xff\xff\x7d" "abcd"), pb_bytes(&a, 7, label));
	struct rk_str metric = pb_join(&a, pb_bytes(&a, 5, pb_bytes(&a, 1, point)), pb_bytes(&a, 1, rk_lit("m")));
	struct rk_str rack = pb_join(&a, pb_bytes(&a, 1, rk_lit("rack")), pb_bytes(&a, 2, pb_bytes(&a, 1, rk_lit("r"))));

	ck_assert(push_as(1, pb_bytes(&a, 1, pb_join(&a, pb_bytes(&a, 2, pb_bytes(&a, 2, metric)),
	    pb_bytes(&a, 1, pb_bytes(&a, 1, rack))))));
	ck_assert(shows("\nkafka_client_m" OF ",node=\"7\",rack=\"r\"} -2\n"));
}
END_TEST

START_TEST(a_mebibyte_of_metrics_is_read_but_not_one_of_empty_points)
{
	struct rk_str real = otlp_metric(&a, "producer.node.request.latency.avg", DELTA, 1, LABELS("node_id", "1"));
	struct rk_str empty = pb_bytes(&a, 1, rk_lit(""));

	while (real.len < 1 << 20)
		real = pb_join(&a, real, real);
	while (empty.len < 1 << 20)
		empty = pb_join(&a, empty, empty);
	ck_assert(push_as(1, real));
	ck_assert(!push_as(1, pb_bytes(&a, 1, pb_bytes(&a, 2, pb_bytes(&a, 2, pb_bytes(&a, 7, empty))))));
}
END_TEST

int
main(void)
{
	const TTest *const all[] = {
		deltas_are_summed_and_totals_are_not,
		a_gauge_goes_with_the_first_push_without_it_and_a_sum_with_the_tenth,
		who_is_silent_is_forgotten,
		only_what_was_asked_for_is_kept,
		no_name_or_label_spoils_the_page,
		one_client_has_a_quarter_and_what_is_there_stays,
		a_push_that_is_cut_short_changes_nothing,
		fields_come_in_any_order,
		a_mebibyte_of_metrics_is_read_but_not_one_of_empty_points,
	};

	return claims("series", all, rk_countof(all), begin, end);
}
