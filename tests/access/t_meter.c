/* t_meter.c - who used how much: counters that never go back, however many names come; bills read as written. */
#include <check.h>
#include "src/access/usage/meter.h"

static struct access_meter *m;
static struct access_bill *bill;
static int64_t now;

static void
setup(void)
{
	m = access_meter_new();
	bill = access_bill_new(ACCESS_BILL_PRINCIPALS, 2026 * 12 + 11);
	now = 1000;
}

static void
teardown(void)
{
	access_meter_free(m);
	access_bill_free(bill);
}

static void
use(const char *name, uint64_t bytes)
{
	static uint32_t place; /* of the name before, mostly: that must do no harm */

	access_meter_count(m, ACCESS_BY_PRINCIPAL, rk_str_of(name), bytes % 3 == 0 ? NULL : &place,
	    (struct access_use){ 1, bytes, 2 * bytes }, now, bill);
}

/* -1: it has no counter. */
static int64_t
told(const char *want)
{
	struct access_use u;
	struct rk_str name;

	for (uint32_t i = 0; access_meter_next(m, ACCESS_BY_PRINCIPAL, &i, &name, &u);)
		if (rk_str_is(name, want))
			return (int64_t)u.in_bytes;
	return -1;
}

static uint32_t
counters(void)
{
	struct access_use u;
	struct rk_str name;
	uint32_t n = 0;

	for (uint32_t i = 0; access_meter_next(m, ACCESS_BY_PRINCIPAL, &i, &name, &u);)
		n++;
	return n;
}

static void
fill(uint32_t names, uint64_t bytes)
{
	char name[20];

	for (uint32_t i = 0; i < names; i++) {
		snprintf(name, sizeof name, "n%" PRIu32, i);
		use(name, bytes);
	}
}

START_TEST(few_names_are_counted_from_their_first_byte)
{
	use("User:a", 5);
	use("User:b", 7);
	use("User:a", 5);
	ck_assert_int_eq(told("User:a"), 10);
	ck_assert_int_eq(told("User:b"), 7);
	ck_assert_uint_eq(access_meter_rest(m, ACCESS_BY_PRINCIPAL).requests, 0);
	use(NULL, 3); /* a client may have no id */
	ck_assert_int_eq(told(""), 3);
}
END_TEST

START_TEST(more_names_share_one_counter)
{
	fill(ACCESS_SERIES + 50, 10);
	ck_assert_uint_eq(counters(), ACCESS_SERIES);
	ck_assert_uint_eq(access_meter_rest(m, ACCESS_BY_PRINCIPAL).in_bytes, 500);
	ck_assert_uint_eq(access_meter_rest(m, ACCESS_BY_PRINCIPAL).requests, 50);
}
END_TEST

START_TEST(who_grows_gets_a_counter_and_small_ones_do_not_take_turns)
{
	fill(ACCESS_SERIES + 500, 10);
	for (int i = 0; i < 12; i++, now += 1000)
		use("big", 1000000);
	ck_assert_int_gt(told("big"), 0);
	ck_assert_uint_eq(counters(), ACCESS_SERIES);
	ck_assert_int_eq(told("n150"), -1);
	for (int i = 0; i < 30; i++, now += 1000)
		use("n150", 100);
	ck_assert_int_eq(told("n150"), -1); /* its share is nothing */
}
END_TEST

/* Seeded traffic of many names, whose sizes change: each counter, and the rest, only grows, and all of it is billed. */
START_TEST(no_counter_ever_goes_back)
{
	static int64_t last[3000];
	uint64_t seed = (uint64_t)_i + 1, rest = 0, sent = 0, billed = 0;
	struct access_use u;
	struct rk_str name;
	char text[20];

	memset(last, 0, sizeof last);
	for (int step = 0; step < 60000; step++, now += 13) {
		seed = seed * 6364136223846793005u + 1442695040888963407u;
		uint32_t who = (uint32_t)(seed >> 40) % (step % 7 == 0 ? 3000 : 300);
		uint64_t bytes = (seed >> 33) % 1000 * (who % 97 == (uint32_t)step / 9000 ? 5000 : 1);
		snprintf(text, sizeof text, "%" PRIu32, who);
		use(text, bytes);
		sent += bytes;
		if (step % 500 != 0)
			continue;
		ck_assert_uint_le(counters(), ACCESS_SERIES);
		for (uint32_t i = 0; access_meter_next(m, ACCESS_BY_PRINCIPAL, &i, &name, &u);) {
			int64_t id;
			ck_assert(rk_str_int(name, &id));
			ck_assert_int_ge((int64_t)u.in_bytes, last[id]);
			last[id] = (int64_t)u.in_bytes;
		}
		ck_assert_uint_ge(access_meter_rest(m, ACCESS_BY_PRINCIPAL).in_bytes, rest);
		rest = access_meter_rest(m, ACCESS_BY_PRINCIPAL).in_bytes;
	}
	access_meter_settle(m, bill);
	for (uint32_t i = 0; access_bill_row(bill, i, &name, &u); i++)
		billed += u.in_bytes;
	ck_assert_uint_eq(billed, sent);
}
END_TEST

static const struct {
	struct rk_str name, clean;
} names[] = {
	{ rk_lit("User:alice"), rk_lit("User:alice") },
	{ rk_lit("User:CN=Jürgen,O=鸦"), rk_lit("User:CN=Jürgen,O=鸦") },
	{ rk_lit("a\nb\x1b[2J\x7f"), rk_lit("a?b?[2J?") },
	{ rk_lit("12345678\t"), rk_lit("12345678?") },
	{ rk_lit("\0x"), rk_lit("?x") },
	{ rk_lit("\xff\xc3"), rk_lit("??") },
	{ rk_lit("\xc2\x9b" "1m"), rk_lit("??1m") }, /* a terminal takes that for an escape, too */
	{ rk_lit("\xc0\xaf\xed\xa0\x80\xf5"), rk_lit("??????") },
	{ { NULL, -1 }, rk_lit("") },
};

START_TEST(a_stranger_s_name_is_made_fit_to_print)
{
	char to[ACCESS_NAME_MAX], longer[ACCESS_NAME_MAX + 20];
	struct rk_str s = access_name_clean(names[_i].name, to);

	ck_assert_msg(rk_str_eq(s, names[_i].clean), "%.*s", s.len, s.at);
	memset(longer, 'a', sizeof longer);
	memcpy(longer + ACCESS_NAME_MAX - 1, "é", 2);
	ck_assert_int_eq(access_name_clean((struct rk_str){ longer, sizeof longer }, to).len, ACCESS_NAME_MAX - 1);
}
END_TEST

START_TEST(months_are_the_calendar_s)
{
	char text[ACCESS_MONTH_TEXT];
	int32_t month;

	for (int32_t i = 1970 * 12; i < 2200 * 12; i++) {
		ck_assert_int_eq(access_month_of(access_month_begins(i)), i);
		ck_assert_int_eq(access_month_of(access_month_begins(i + 1) - 1), i);
		ck_assert(access_month_parse(rk_str_of(access_month_text(i, text)), &month) && month == i);
	}
	ck_assert_int_eq(access_month_begins(2026 * 12 + 11), 1796083200000); /* date -d 2026-12-01Z +%s */
	ck_assert_int_eq(access_month_begins(2000 * 12 + 2), 951868800000);
	static const char *const odd[] = { "", "2026", "2026-13", "2026-00", "2026-1", "-026-01", "2026--1", "1969-12",
		"2026-12 " };
	for (uint32_t i = 0; i < rk_countof(odd); i++)
		ck_assert_msg(!access_month_parse(rk_str_of(odd[i]), &month), "%s", odd[i]);
}
END_TEST

START_TEST(a_bill_is_read_as_it_was_written)
{
	struct access_bill *again = access_bill_new(ACCESS_BILL_PRINCIPALS, access_bill_month(bill));
	struct rk_arena a;
	struct access_use u;
	struct rk_str name;
	uint32_t line;

	rk_arena_init(&a, 1 << 20);
	access_bill_add(bill, rk_lit("User:CN=a b, O=c"), (struct access_use){ 1, 2, 3 });
	access_bill_add(bill, rk_lit("User:x"), (struct access_use){ 4, 5, 6 });
	access_bill_add(bill, rk_lit(""), (struct access_use){ 7, 8, 9 });
	struct rk_str text = access_bill_write(bill, &a);
	ck_assert_str_eq(text.at, "rookery-usage 1 2026-12\n7 8 9 \n1 2 3 User:CN=a b, O=c\n4 5 6 User:x\nend 3\n");
	for (int twice = 0; twice < 2; twice++)
		ck_assert(access_bill_read(again, text, &line));
	ck_assert(access_bill_row(again, 1, &name, &u) && rk_str_is(name, "User:x") && u.out_bytes == 12);
	ck_assert(!access_bill_row(again, 2, &name, &u));
	ck_assert_uint_eq(access_bill_rest(again).requests, 14);
	for (int32_t cut = 0; cut < text.len; cut++)
		ck_assert(!access_bill_read(again, (struct rk_str){ text.at, cut }, &line));
	ck_assert_uint_eq(access_bill_rest(again).requests, 14); /* of a damaged one nothing is taken */
	access_bill_free(again);
	rk_arena_free(&a);
}
END_TEST

START_TEST(a_bill_has_room_for_so_many_and_a_row_for_all_others)
{
	struct access_use u;
	struct rk_str name;
	uint32_t rows = 0;
	char text[20];

	for (uint32_t i = 0; i < ACCESS_BILL_MAX + 5; i++) {
		snprintf(text, sizeof text, "%" PRIu32, i);
		access_bill_add(bill, rk_str_of(text), (struct access_use){ 1, 1, 1 });
	}
	while (access_bill_row(bill, rows, &name, &u))
		rows++;
	ck_assert_uint_eq(rows, ACCESS_BILL_MAX);
	ck_assert_uint_eq(access_bill_rest(bill).requests, 5);
}
END_TEST

int
main(void)
{
	Suite *s = suite_create("meter");
	TCase *t = tcase_create("meter");

	tcase_add_checked_fixture(t, setup, teardown);
	tcase_add_test(t, few_names_are_counted_from_their_first_byte);
	tcase_add_test(t, more_names_share_one_counter);
	tcase_add_test(t, who_grows_gets_a_counter_and_small_ones_do_not_take_turns);
	tcase_add_loop_test(t, no_counter_ever_goes_back, 0, 5);
	tcase_add_loop_test(t, a_stranger_s_name_is_made_fit_to_print, 0, rk_countof(names));
	tcase_add_test(t, months_are_the_calendar_s);
	tcase_add_test(t, a_bill_is_read_as_it_was_written);
	tcase_add_test(t, a_bill_has_room_for_so_many_and_a_row_for_all_others);
	suite_add_tcase(s, t);
	SRunner *r = srunner_create(s);
	srunner_run_all(r, CK_ENV);
	int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed != 0;
}
