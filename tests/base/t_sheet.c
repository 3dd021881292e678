/* t_sheet.c - the table of metrics, the text that is made of a sheet, and what was so lately. */
#include <math.h>
#include "base/lately.h"
#include "base/list.h"
#include "tests/claim.h"
#include "tests/scrape.h"

static struct rk_arena arena;

static void
begin(void)
{
	rk_arena_init(&arena, 256 << 20);
}

static void
end(void)
{
	rk_arena_free(&arena);
}

/* One row of every kind, with the longest labels. */
static const char *
everything(uint32_t names)
{
	struct rk_sheet *s = rk_sheet_new(names);
	char longest[2 * RK_SHEET_LABEL_MAX];

	memset(longest, '"', sizeof longest);
	struct rk_str x = s->cluster = rk_sheet_text(s, (struct rk_str){ longest, sizeof longest });
#define ROWS(kind, most, count, labels)                                                            \
	if (RK_ROWS_##kind != RK_ROWS_scrape)                                                      \
		rk_sheet_add(s, RK_ROWS_##kind, (struct rk_str[]){ x, x, x, x, x }, count);
#include "base/metric.tbl"
	return sheet_text(s, &arena);
}

START_TEST(every_name_is_there_once_and_has_a_line)
{
	const char *text = everything(RK_NAMES_ALL);
	char name[200], line[220];
	int count = 0;

	for (const char *at = text; (at = strstr(at + 1, "\n# TYPE ")) != NULL; count++) {
		ck_assert_int_eq(sscanf(at, "\n# TYPE %199[a-z_] ", name), 1);
		snprintf(line, sizeof line, "\n# TYPE %s ", name);
		ck_assert_msg(strstr(text, line) == at && strstr(at + 1, line) == NULL, "%s", name);
		ck_assert_msg(strncmp(strchr(at + 1, '\n') + 1, name, strlen(name)) == 0, "%s", name);
	}
	ck_assert_int_gt(count, 200);
}
END_TEST

START_TEST(a_scrape_has_the_names_that_it_asks_for)
{
	uint32_t names;

	ck_assert(rk_names_read(rk_lit(""), &names) && names == RK_JMX);
	ck_assert(rk_names_read(rk_lit("burrow,strimzi,"), &names) && names == (RK_JMX | RK_BURROW | RK_STRIMZI));
	const char *text = everything(names);
	ck_assert(strstr(text, "\nkafka_burrow_") && strstr(text, "_raftmetrics_") && !strstr(text, "minion"));
	ck_assert(rk_names_read(rk_lit("all"), &names) && names == RK_NAMES_ALL);
	for (int32_t len = 1; len < 14; len++)
		ck_assert_int_eq(rk_names_read((struct rk_str){ "usual,kminion", len }, &names), len == 5 || len == 6 || len == 13);
	ck_assert(!rk_names_read(rk_lit(",jmx"), &names) && !rk_names_read(rk_lit("JMX"), &names));
	struct rk_sheet *s = rk_sheet_new(RK_JMX);
	ck_assert(rk_sheet_wants(s, RK_ROWS_log) && !rk_sheet_wants(s, RK_ROWS_led));
	rk_sheet_free(s);
}
END_TEST

START_TEST(numbers_are_read_back_and_what_is_not_known_has_no_line)
{
	static const struct {
		double is;
		const char *said;
	} cases[] = { { 0, "0" }, { -1, "-1" }, { 1.5, "1.5" }, { 0.000123, "0.000123" }, { 0.9999999, "1" },
		{ 1798254266.125, "1798254266.125" }, { 9007199254740991, "9007199254740991" },
		{ -9223372036854775807.0, "-9.2233720368547758e+18" }, { 1e-9, "0" }, { 1000000, "1000000" } };

	for (size_t i = 0; i < rk_countof(cases); i++) {
		struct rk_sheet *s = rk_sheet_new(RK_JMX);
		*rk_sheet_row(s, log, rk_lit("t"), rk_lit("0")) = (struct rk_log_row){ .size = cases[i].is, .end = RK_NONE };
		const char *text = sheet_text(s, &arena);
		ck_assert_msg(strstr(text, rk_arena_print(&arena, "size{topic=\"t\",partition=\"0\"} %s\n", cases[i].said).at),
		    "%s", text);
		ck_assert(strstr(text, "# TYPE kafka_log_log_logendoffset gauge\n") && !strstr(text, "logendoffset{"));
	}
}
END_TEST

START_TEST(labels_are_quoted_and_empty_ones_left_out)
{
	struct rk_sheet *s = rk_sheet_new(RK_NAMES_ALL);
	struct rk_str odd = rk_sheet_text(s, rk_lit("a\"\\\n\xff\t")), good = rk_sheet_text(s, rk_lit("gr\xc3\xbc\xc3\x9f"));

	rk_sheet_row(s, flow, rk_lit(""), odd)->rate = 1;
	rk_sheet_row(s, flow, good, rk_sheet_text(s, RK_STR_NULL))->rate = 2;
	rk_sheet_row(s, behind, rk_lit(""))->records = 3;
	rk_sheet_row(s, address, rk_lit("1"), rk_lit("h"), rk_lit("9"), rk_lit(""), rk_lit("true"))->is = 1;
	const char *text = sheet_text(s, &arena);
	ck_assert(strstr(text, "rate{topic=\"a\\\"\\\\\\n??\"} 1\n") && strstr(text, "rate{name=\"gr\xc3\xbc\xc3\x9f\"} 2\n"));
	ck_assert(strstr(text, "_maxlag 3\n") && strstr(text, "\nkafka_broker_info{id=\"1\",address=\"h:9\"} 1\n"));
}
END_TEST

START_TEST(rows_beyond_the_limit_are_counted_and_pieces_make_a_whole)
{
	struct rk_sheet *s = rk_sheet_new(RK_JMX);
	int lines = 0;

	for (int i = 0; i < 10005; i++) {
		rk_sheet_row(s, group, rk_sheet_number(s, i))->members = i;
		rk_out_put(&s->text, "own_line 1\n", 11);
	}
	const char *text = sheet_text(s, &arena);
	for (const char *at = text; *at != '\0'; at++)
		lines += strncmp(at, "\nkafka_consumergroup_members{", 29) == 0 || strncmp(at, "\nown_line 1\n", 12) == 0;
	ck_assert_int_eq(lines, 20005);
	ck_assert_double_eq(sheet_value(text, "kafka_consumergroup_members{consumergroup=\"9999\"}"), 9999);
	ck_assert_double_eq(sheet_value(text, "rookery_metrics_left_out"), 5);
}
END_TEST

START_TEST(a_walk_by_places_meets_once_what_stays_while_the_map_grows)
{
	static struct rk_node node[3000];
	static uint8_t met[3000];
	struct rk_map m = { 0 };
	uint32_t count = 0;

	ck_assert_ptr_null(rk_map_from(&m, 0));
	rk_map_add(&m, &node[count++], 0);
	rk_map_add(&m, &node[count++], UINT64_MAX);
	for (; count < 100; count++)
		rk_map_add(&m, &node[count], rk_hash(&count, sizeof count, 0));
	for (struct rk_node *n = rk_map_from(&m, 0); n != NULL; n = rk_map_from(&m, rk_map_place(n) + 1)) {
		ck_assert_int_eq(met[n - node]++, 0);
		for (int i = 0; i < 20 && count < rk_countof(node); i++, count++)
			rk_map_add(&m, &node[count], rk_hash(&count, sizeof count, 0));
		if ((n - node) % 3 == 0)
			rk_map_del(&m, n);
	}
	for (int i = 0; i < 100; i++)
		ck_assert_int_eq(met[i], 1);
	rk_map_free(&m);
}
END_TEST

START_TEST(a_rate_is_the_same_however_often_it_is_looked_at)
{
	struct rk_rate often = { 0 }, seldom = { 0 };

	ck_assert_double_eq(rk_rate_look(&often, 0, 500, 500, RK_MINUTE_MS), 0);
	for (int64_t ms = 1000; ms <= 600000; ms += 1000)
		ck_assert_double_eq_tol(rk_rate_look(&often, (double)ms / 10, 500, 500 + ms, RK_MINUTE_MS), 100, 1e-6);
	ck_assert_double_eq_tol(rk_rate_look(&seldom, 60000, 500, 600500, RK_MINUTE_MS), 100, 1e-6);
	for (int64_t ms = 1000; ms < 60000; ms += 1000)
		rk_rate_look(&often, 60000, 500, 600500 + ms, RK_MINUTE_MS);
	ck_assert_double_eq_tol(rk_rate_look(&often, 60000, 500, 660500, RK_MINUTE_MS), 100 / M_E, 0.5);
	ck_assert_double_eq_tol(rk_rate_look(&seldom, 60000, 500, 660500, RK_MINUTE_MS), 100 / M_E, 0.5);
}
END_TEST

START_TEST(quantiles_are_near_and_of_the_last_minute_that_had_any)
{
	struct rk_times t = { 0 };

	ck_assert(isnan(rk_times_quantile(&t, 0.5)) && isnan(rk_times_mean(&t)));
	for (int64_t us = 1; us <= 100000; us++)
		rk_times_add(&t, us, 1, 0);
	for (int i = 0; i < RK_QUANTILES; i++)
		ck_assert_double_eq_tol(rk_times_quantile(&t, rk_quantiles[i].share), 100 * rk_quantiles[i].share, 3);
	ck_assert_double_eq_tol(rk_times_mean(&t), 50, 0.001);
	rk_times_add(&t, -5, 900000, 30000);
	ck_assert(rk_times_quantile(&t, 0.75) == 0 && rk_times_quantile(&t, 1) == 100);
	rk_times_add(&t, 7, 1, 60000);
	ck_assert_double_eq(rk_times_quantile(&t, 1), 0.007);
	for (int64_t us = 1, at = 200000; us < INT64_MAX / 4; us = us * 3 / 2 + 1, at += 200000) {
		rk_times_add(&t, us, 1, at);
		ck_assert_double_le(rk_times_quantile(&t, 0.5), (double)us / 1000);
		ck_assert_double_ge(rk_times_quantile(&t, 0.5), (double)us / 1000 * 0.875);
	}
}
END_TEST

int
main(void)
{
	const TTest *all[] = { every_name_is_there_once_and_has_a_line, a_scrape_has_the_names_that_it_asks_for,
		numbers_are_read_back_and_what_is_not_known_has_no_line, labels_are_quoted_and_empty_ones_left_out,
		rows_beyond_the_limit_are_counted_and_pieces_make_a_whole,
		a_walk_by_places_meets_once_what_stays_while_the_map_grows, a_rate_is_the_same_however_often_it_is_looked_at,
		quantiles_are_near_and_of_the_last_minute_that_had_any };

	return claims("sheet", all, rk_countof(all), begin, end);
}
