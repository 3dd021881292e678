/* t_quotas.c - what rookery quotas top makes of the metrics of a node, look after look. */
#include <check.h>
#include "src/cmd/ops/quotas.h"

/* The program's own says it on standard error. */
int
cmd_fail(const struct cmd_args *a, const char *fmt, ...)
{
	(void)a;
	(void)fmt;
	return 1;
}

int
cmd_say(const char *fmt, ...)
{
	(void)fmt;
	return 1;
}

static struct cmd_usage u;

static bool
look(const char *text)
{
	return cmd_usage_read(&u, rk_str_of(text));
}

/* Bytes received since the last look; -1: nobody of that name. */
static int64_t
got(enum access_meter_of by, const char *name)
{
	for (uint32_t i = 0; i < u.by[by].count; i++)
		if (rk_str_is((struct rk_str){u.by[by].at[i].name, u.by[by].at[i].len}, name))
			return (int64_t)cmd_usage_since(&u, by, &u.by[by].at[i]).in_bytes;
	return -1;
}

#define A "rookery_principal_received_bytes_total{principal=\"User:a\"} "
#define B "rookery_principal_received_bytes_total{principal=\"User:b\"} "

START_TEST(what_came_between_two_looks_is_told)
{
	ck_assert(look("# HELP x\n" A "1000\nother 5\n"));
	ck_assert_int_eq(got(ACCESS_BY_PRINCIPAL, "User:a"), 0); /* nobody knows since when */
	ck_assert(look(A "1500\n" B "70\n"));
	ck_assert_int_eq(got(ACCESS_BY_PRINCIPAL, "User:a"), 500);
	ck_assert_int_eq(got(ACCESS_BY_PRINCIPAL, "User:b"), 70); /* it is new there */
	ck_assert(look(B "70\n"));
	ck_assert_int_eq(got(ACCESS_BY_PRINCIPAL, "User:a"), 0); /* its counter went to another name */
	ck_assert(look(A "1600\n" B "75\n"));
	ck_assert_int_eq(got(ACCESS_BY_PRINCIPAL, "User:a"), 100); /* and came back */
	ck_assert(look(A "30\n" B "5\n"));
	ck_assert_int_eq(got(ACCESS_BY_PRINCIPAL, "User:a"), 30); /* the node was started anew */
	cmd_usage_free(&u);
}
END_TEST

START_TEST(names_that_come_and_go_are_forgotten)
{
	char text[200];

	for (int i = 0; i < 5000; i++) {
		snprintf(text, sizeof text, A "%d\n" "rookery_principal_received_bytes_total{principal=\"User:%d\"} 1\n", 10 * i, i);
		ck_assert(look(text));
		ck_assert_uint_le(u.by[ACCESS_BY_PRINCIPAL].count, 10 * ACCESS_SERIES + 2);
		ck_assert_int_eq(got(ACCESS_BY_PRINCIPAL, "User:a"), i == 0 ? 0 : 10);
	}
	cmd_usage_free(&u);
}
END_TEST

START_TEST(names_are_read_as_they_were_meant)
{
	ck_assert(look("rookery_client_received_bytes_total{client_id=\"a\\\"\\\\b}\"} 1\n"
		       "rookery_client_received_bytes_total{client_id=\"\"} 2\n"
		       "rookery_client_received_bytes_total{client_id=\"\",rest=\"yes\"} 3\n"));
	ck_assert_uint_eq(u.by[ACCESS_BY_CLIENT].count, 3);
	ck_assert_int_eq(got(ACCESS_BY_CLIENT, "a\"\\b}"), 0);
	ck_assert(!u.by[ACCESS_BY_CLIENT].at[1].rest && u.by[ACCESS_BY_CLIENT].at[2].rest);
	cmd_usage_free(&u);
}
END_TEST

START_TEST(what_is_no_broker_s_is_known_as_such)
{
	ck_assert(!look("HTTP/1.0 404 Not Found\r\n\r\n"));
	ck_assert(!look(""));
	ck_assert(!look("rookery_principal_received_bytes_total{principal=\"User:a"));
	ck_assert(!look(A "-5\n" A "x\n"));
	cmd_usage_free(&u);
}
END_TEST

static const struct {
	const char *listeners, *host, *at; /* NULL: nobody else reaches it */
} sources[] = {
	{"0.0.0.0:9644", "node1", "node1:9644"},
	{":9644", "node1", "node1:9644"},
	{"[::]:9644", "fe80::1", "[fe80::1]:9644"},
	{"10.0.0.7:9644", "node1", "10.0.0.7:9644"},
	{"[fd00::7]:9644", "node1", "[fd00::7]:9644"},
	{"127.0.0.1:9644, 10.0.0.7:9645", "node1", "10.0.0.7:9645"},
	{"127.0.0.1:9644", "127.0.0.1", "127.0.0.1:9644"},
	{"localhost:9644", "127.0.0.1", "localhost:9644"},
	{"127.0.0.1:9644", "node1", NULL}, /* that would be this machine's */
	{"[::1]:9644", "node1", NULL},
	{"", "node1", NULL},
	{"nonsense", "node1", NULL},
};

START_TEST(metrics_are_looked_for_where_clients_reach_the_broker)
{
	char to[300];
	bool found = cmd_source_of(rk_str_of(sources[_i].listeners), rk_str_of(sources[_i].host), to, sizeof to);

	ck_assert_msg(found == (sources[_i].at != NULL), "%s: %s", sources[_i].listeners, to);
	if (found)
		ck_assert_str_eq(to, sources[_i].at);
	else
		ck_assert_ptr_nonnull(strstr(to, "rookery.http.listeners"));
}
END_TEST

int
main(void)
{
	Suite *s = suite_create("quotas");
	TCase *t = tcase_create("quotas");

	tcase_add_test(t, what_came_between_two_looks_is_told);
	tcase_add_test(t, names_that_come_and_go_are_forgotten);
	tcase_add_test(t, names_are_read_as_they_were_meant);
	tcase_add_test(t, what_is_no_broker_s_is_known_as_such);
	tcase_add_loop_test(t, metrics_are_looked_for_where_clients_reach_the_broker, 0, rk_countof(sources));
	suite_add_tcase(s, t);
	SRunner *r = srunner_create(s);
	srunner_run_all(r, CK_NORMAL);
	int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed != 0;
}
