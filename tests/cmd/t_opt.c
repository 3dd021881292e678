/* t_opt.c - options are read as Kafka's parsers read them. */
#include <check.h>
#include "src/cmd/json_out.h"
#include "src/cmd/size.h"
#include "src/cmd/suggest.h"

static const struct cmd_act acts[] = {{"one", ""}, {"two", ""}, {NULL, NULL}};
static const struct cmd_opt opts[] = {
    {"topic", CMD_TEXT, 0, 0, 0, "topic", NULL, "A topic."},
    {"config", CMD_TEXT, CMD_REPEAT, 0, 0, "k=v", NULL, "Many."},
    {"list", CMD_FLAG, 0, 'l', 0, NULL, NULL, "A flag."},
    {"count", CMD_INT, 0, 'c', 0, NULL, "7", "A number."},
    {"codec", CMD_MAYBE, 0, 0, 0, NULL, "gzip", "Its value may be left out."},
    {"props", CMD_MANY, 0, 0, 0, NULL, NULL, "One or more."},
    {"bootstrap-server", CMD_TEXT, 0, 0, 0, NULL, NULL, "An address."},
    {"size", CMD_INT, CMD_SIZE, 0, 0, NULL, NULL, "Bytes."},
    CMD_JSON_OPTION_WITH("--list or --topic"),
    {"second", CMD_FLAG, 0, 0, 1 << 1, NULL, NULL, "Only with the second action."},
};
static int
nothing(struct cmd_args *a)
{
	(void)a;
	return 0;
}
static const struct cmd_spec jopt = {.name = "j",
    .peer = "kafka-j",
    .summary = "s",
    .about = "a",
    .style = CMD_JOPT,
    .opt = opts,
    .count = rk_countof(opts) - 1,
    .help_exit = 1,
    .bare_exit = 1,
    .run = nothing};
static const struct cmd_spec argparse = {.name = "p",
    .peer = "kafka-p",
    .summary = "s",
    .about = "a",
    .style = CMD_ARGPARSE,
    .opt = opts,
    .count = rk_countof(opts),
    .act = acts,
    .help_exit = 0,
    .bare_exit = 1,
    .run = nothing};
static struct cmd_args a;

static int
parse(const struct cmd_spec *s, const char *line)
{
	static char text[300];
	char *argv[20] = {text};
	int argc = 1;

	cmd_args_free(&a);
	snprintf(text, sizeof text, "x %s", line);
	for (char *w = strtok(text, " "); (w = strtok(NULL, " ")) != NULL;)
		argv[argc++] = w;
	return cmd_parse(&a, s, argc, argv);
}

START_TEST(a_value_follows_or_is_stuck_on)
{
	ck_assert_int_eq(parse(&jopt, "--topic t --count=3 --list"), -1);
	ck_assert_str_eq(cmd_text(&a, "topic"), "t");
	ck_assert_int_eq(cmd_number(&a, "count", 0), 3);
	ck_assert(cmd_given(&a, "list"));
	ck_assert_int_eq(parse(&jopt, "-topic t"), -1);
	ck_assert_str_eq(cmd_text(&a, "topic"), "t");
}
END_TEST

START_TEST(a_value_may_begin_with_a_dash)
{
	ck_assert_int_eq(parse(&jopt, "--count -1"), -1);
	ck_assert_int_eq(cmd_number(&a, "count", 0), -1);
}
END_TEST

START_TEST(a_default_stands_for_what_is_not_given)
{
	ck_assert_int_eq(parse(&jopt, "--list"), -1);
	ck_assert_int_eq(cmd_number(&a, "count", 0), 7);
	ck_assert_ptr_null(cmd_text(&a, "topic"));
	ck_assert_ptr_null(cmd_text(&a, "codec")); /* not given at all: no codec */
	ck_assert_int_eq(parse(&jopt, "--codec --list"), -1);
	ck_assert_str_eq(cmd_text(&a, "codec"), "gzip");
	ck_assert_int_eq(parse(&jopt, "--codec zstd"), -1);
	ck_assert_str_eq(cmd_text(&a, "codec"), "zstd");
}
END_TEST

START_TEST(what_is_wrong_ends_with_one)
{
	static const char *const lines[] = {"--no-such-flag", "--topic", "--count abc",
	    "--count 99999999999", "--topic a --topic b"};

	for (uint32_t i = 0; i < rk_countof(lines); i++)
		ck_assert_msg(parse(&jopt, lines[i]) == 1, "%s", lines[i]);
	ck_assert_int_eq(parse(&jopt, ""), 1);
	ck_assert_int_eq(parse(&jopt, "--help"), 1);
	ck_assert_int_eq(parse(&jopt, "--version"), 0);
}
END_TEST

START_TEST(an_option_may_repeat_where_its_table_says_so)
{
	ck_assert_int_eq(parse(&jopt, "--config a=1 --config b=2"), -1);
	ck_assert_str_eq(cmd_nth(&a, "config", 0), "a=1");
	ck_assert_str_eq(cmd_nth(&a, "config", 1), "b=2");
	ck_assert_ptr_null(cmd_nth(&a, "config", 2));
}
END_TEST

START_TEST(an_action_has_options_of_its_own)
{
	ck_assert_int_eq(parse(&argparse, "two --second -c 4"), -1);
	ck_assert_int_eq(a.act, 1);
	ck_assert_int_eq(cmd_number(&a, "count", 0), 4);
	ck_assert_int_eq(parse(&argparse, "one --second"), 1);
	ck_assert_int_eq(parse(&argparse, "three"), 1);
	ck_assert_int_eq(parse(&argparse, ""), 1);
	ck_assert_int_eq(parse(&argparse, "--help"), 0);
	ck_assert_int_eq(parse(&argparse, "one --props a=1 b=2 --list"), -1);
	ck_assert_str_eq(cmd_nth(&a, "props", 1), "b=2");
	ck_assert(cmd_given(&a, "list"));
}
END_TEST

START_TEST(combinations_are_refused_by_name)
{
	ck_assert_int_eq(parse(&jopt, "--topic t --list"), -1);
	ck_assert_int_eq(cmd_require(&a, "topic", NULL), 0);
	ck_assert_int_eq(cmd_require(&a, "topic", "config", NULL), 1);
	ck_assert_int_eq(cmd_exclude(&a, "topic", "config", NULL), 0);
	ck_assert_int_eq(cmd_exclude(&a, "topic", "config", "list", NULL), 1);
	ck_assert_int_eq(cmd_exclude(&a, "config", "list", NULL), 0);
}
END_TEST

START_TEST(a_manual_page_names_every_option)
{
	char *text = NULL;
	size_t len;
	FILE *f = open_memstream(&text, &len);

	cmd_print_man(&argparse, f);
	fclose(f);
	for (char *from = text, *to = text; (*to = *from) != '\0'; from++) /* roff writes a hyphen as \- */
		to += *from != '\\';
	for (uint32_t i = 0; i < argparse.count; i++)
		ck_assert_msg(strstr(text, opts[i].name) != NULL, "%s", opts[i].name);
	ck_assert_ptr_nonnull(strstr(text, ".SH OPTIONS"));
	free(text);
}
END_TEST

START_TEST(b_is_short_for_bootstrap_server)
{
	ck_assert_int_eq(parse(&jopt, "-b h:1"), -1);
	ck_assert_str_eq(cmd_text(&a, "bootstrap-server"), "h:1");
	ck_assert_int_eq(parse(&argparse, "-b h:2 one"), -1);
	ck_assert_str_eq(cmd_text(&a, "bootstrap-server"), "h:2");
}
END_TEST

START_TEST(sizes_become_plain_numbers)
{
	static const struct {
		const char *text;
		int64_t bytes;
	} good[] = {{"0", 0}, {"-1", -1}, {"7B", 7}, {"50M", 50000000}, {"50mb", 50000000}, {"50 MB", 50000000},
	    {"16Ki", 16384}, {"1GiB", 1 << 30}, {"1.5K", 1500}, {"0.000001T", 1000000}, {"2Ti", (int64_t)2 << 40},
	    {"9223372036854775807", INT64_MAX}, {"8388607.999999Ti", 9223372036853676296}};
	static const char *const bad[] = {"", "M", "-1M", "1.000", "1.M", ".5M", "1,5M", "5X", "5MM", "5iB", "5M/s", "1e6",
	    "1.0000001T", "9223372036854775808", "8388608Ti", "9223372.036855T", "99999999999999999999K"};
	int64_t n;

	for (uint32_t i = 0; i < rk_countof(good); i++)
		ck_assert_msg(cmd_size_parse(good[i].text, &n) == NULL && n == good[i].bytes, "%s", good[i].text);
	for (uint32_t i = 0; i < rk_countof(bad); i++)
		ck_assert_msg(cmd_size_parse(bad[i], &n) != NULL, "%s", bad[i]);
	ck_assert_int_eq(parse(&jopt, "--size=2M"), -1);
	ck_assert_str_eq(cmd_text(&a, "size"), "2000000");
	ck_assert_int_eq(parse(&jopt, "--size 2Gi"), 1);
	ck_assert_int_eq(parse(&jopt, "--count 2M"), 1);
}
END_TEST

static const char *
suggestion(const char *word)
{
	static const char *const names[] = {"bootstrap-controller", "bootstrap-server", "list", "partition", "partitions"};
	struct cmd_suggestion s = {.word = rk_str_of(word)};

	for (uint32_t i = 0; i < rk_countof(names); i++)
		cmd_suggest(&s, names[i]);
	return s.best == NULL ? "" : s.best;
}

START_TEST(only_similar_names_are_suggested)
{
	static const char *const cases[][2] = {{"lsit", "list"}, {"LIST", "list"}, {"partitons", "partitions"},
	    {"bootstrap", "bootstrap-server"}, {"bootstrap.servers", "bootstrap-server"},
	    {"controller", "bootstrap-controller"}, {"delete", ""}, {"l", ""}, {"", ""}};

	for (uint32_t i = 0; i < rk_countof(cases); i++)
		ck_assert_str_eq(suggestion(cases[i][0]), cases[i][1]);
}
END_TEST

/* What a command with this exit status prints. The caller frees it. */
static char *
document(int *status, void (*then)(void))
{
	FILE *real = stdout;
	char *text;
	size_t len;

	stdout = open_memstream(&text, &len);
	cmd_out_begin(&a);
	cmd_out_array("a");
	cmd_out_str(NULL, (struct rk_str){"\"\n\0\xff\xc3\xa9", 6});
	cmd_out_known(NULL, -1);
	cmd_out_object(NULL);
	cmd_out_key(rk_lit("k\\"));
	cmd_out_double(NULL, 0.5);
	cmd_out_end();
	cmd_out_end();
	cmd_out_ints("b", (const int32_t[]){1, 2}, 2);
	if (then != NULL)
		then();
	*status = cmd_out_finish(*status);
	fclose(stdout);
	stdout = real;
	return text;
}

START_TEST(json_is_printed_whole_or_not_at_all)
{
	static const char whole[] = "{\"a\":[\"\\\"\\u000a\\u0000\\ufffd\xc3\xa9\",null,{\"k\\\\\":0.5}],\"b\":[1,2]}\n";
	static const struct {
		const char *line;
		int status;
		void (*then)(void);
		int final_status;
		const char *text;
	} cases[] = {{"--list --json", 0, NULL, 0, whole}, {"--topic t --json", 2, cmd_out_keep, 2, whole},
	    {"--list --json", 2, NULL, 2, ""}, {"--list --json", 0, cmd_out_discard, 1, ""},
	    {"--list", 0, cmd_out_discard, 0, ""}};

	for (uint32_t i = 0; i < rk_countof(cases); i++) {
		int status = cases[i].status;
		ck_assert_int_eq(parse(&jopt, cases[i].line), -1);
		char *text = document(&status, cases[i].then);
		ck_assert_str_eq(text, cases[i].text);
		ck_assert_int_eq(status, cases[i].final_status);
		free(text);
	}
	ck_assert_int_eq(parse(&jopt, "--json --count 1"), 1);
}
END_TEST

int
cmd_fail(const struct cmd_args *x, const char *fmt, ...)
{
	(void)x;
	(void)fmt;
	return 1;
}

int
main(void)
{
	Suite *s = suite_create("cmd_opt");
	TCase *t = tcase_create("options");
	SRunner *r;
	int failed;

	tcase_add_test(t, a_value_follows_or_is_stuck_on);
	tcase_add_test(t, a_value_may_begin_with_a_dash);
	tcase_add_test(t, a_default_stands_for_what_is_not_given);
	tcase_add_test(t, what_is_wrong_ends_with_one);
	tcase_add_test(t, an_option_may_repeat_where_its_table_says_so);
	tcase_add_test(t, an_action_has_options_of_its_own);
	tcase_add_test(t, combinations_are_refused_by_name);
	tcase_add_test(t, a_manual_page_names_every_option);
	tcase_add_test(t, b_is_short_for_bootstrap_server);
	tcase_add_test(t, sizes_become_plain_numbers);
	tcase_add_test(t, only_similar_names_are_suggested);
	tcase_add_test(t, json_is_printed_whole_or_not_at_all);
	suite_add_tcase(s, t);
	r = srunner_create(s);
	srunner_run_all(r, CK_NORMAL);
	failed = srunner_ntests_failed(r);
	srunner_free(r);
	cmd_args_free(&a);
	return failed > 0;
}
