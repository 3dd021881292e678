/* t_doctor.c - the arithmetic and the words of the doctor and of surveys; lines of /metrics. */
#include <check.h>
#include "src/cmd/ops/doctor.h"
#include "src/cmd/series.h"

static struct rk_arena a;
static char notes[2000]; /* what the last check printed on standard error */

/* The program's own say it on standard error. */
int
cmd_fail(const struct cmd_args *args, const char *fmt, ...)
{
	(void)args;
	(void)fmt;
	return 1;
}

int
cmd_say(const char *fmt, ...)
{
	(void)fmt;
	return 1;
}

static const char *
word(const char *name)
{
	rk_arena_init(&a, 1 << 20);
	static char text[200];
	snprintf(text, sizeof text, "%s", rk_shell_word(&a, rk_str_of(name)));
	rk_arena_free(&a);
	return text;
}

START_TEST(a_name_is_one_word_for_a_shell_whatever_is_in_it)
{
	ck_assert_str_eq(word("orders.v2-x_y"), "orders.v2-x_y");
	ck_assert_str_eq(word(""), "''");
	ck_assert_str_eq(word("a b;$(c)"), "'a b;$(c)'");
	ck_assert_str_eq(word("it's"), "'it'\\''s'");
	ck_assert_str_eq(word("a\n'\\"), "$'a\\012\\047\\134'");
}
END_TEST

START_TEST(of_many_names_the_first_are_told)
{
	struct cmd_some s = {0};

	rk_arena_init(&a, 1 << 20);
	cmd_some_add(&a, &s, rk_lit("a"), -1);
	ck_assert_str_eq(cmd_some_text(&a, &s), "a");
	for (int32_t i = 0; i < 9; i++)
		cmd_some_add(&a, &s, rk_lit("t"), i);
	ck_assert_str_eq(cmd_some_text(&a, &s), "a, t-0, t-1 and 7 more");
	rk_arena_free(&a);
}
END_TEST

START_TEST(a_partition_grows_until_retention_holds_it)
{
	ck_assert(cmd_doctor_growth(500, 10, 1000, -1, -1, 100) == 10000);
	ck_assert(cmd_doctor_growth(500, 10, 1000, 60000, -1, 100) == 200);
	ck_assert(cmd_doctor_growth(500, 10, 1000, -1, 1000, 100) == 600);
	ck_assert(cmd_doctor_growth(5000, 10, 1000, 60000, 1000, 100) == 0);
	ck_assert(cmd_doctor_growth(0, 10, 1000, INT64_MAX, INT64_MAX, INT32_MAX) == 10000);
}
END_TEST

START_TEST(clocks_are_judged_by_the_middle_one)
{
	ck_assert_int_eq(cmd_doctor_middle(NULL, 0), 0);
	ck_assert_int_eq(cmd_doctor_middle((int64_t[]){9000}, 1), 0);
	ck_assert_int_eq(cmd_doctor_middle((int64_t[]){3, 9000, -2}, 3), 0);
	ck_assert_int_eq(cmd_doctor_middle((int64_t[]){9001, 9000, 9002}, 3), 9000); /* ours is wrong */
	ck_assert_int_eq(cmd_doctor_middle((int64_t[]){-9001, -9000}, 2), -9000);
}
END_TEST

START_TEST(versions_are_compared_by_their_numbers)
{
	static const char *const older[] = {"1.8.1", "0.11.6", "v1.6.0-RC1", "1.8", "1"},
			  *const others[] = {"1.8.2", "1.10.0", "2.0.2", "1.8.2-dirty", "unknown", "", "99999999999999999999"};

	for (uint32_t i = 0; i < rk_countof(older); i++)
		ck_assert_msg(cmd_version_before(rk_str_of(older[i]), "1.8.2"), "%s", older[i]);
	for (uint32_t i = 0; i < rk_countof(others); i++)
		ck_assert_msg(!cmd_version_before(rk_str_of(others[i]), "1.8.2"), "%s", others[i]);
}
END_TEST

static int64_t
written(int64_t bytes, int64_t start, int64_t end, int32_t leader)
{
	struct cmd_log before = {.part = &(struct cmd_part){.leader = 1}, .bytes = 1000, .start = 0, .end = 100},
		       now = {.part = &(struct cmd_part){.leader = leader}, .bytes = bytes, .start = start, .end = end};

	return cmd_log_written(&now, &before);
}

START_TEST(what_was_written_is_known_when_segments_went_meanwhile)
{
	ck_assert_int_eq(written(1300, 0, 120, 1), 300);
	ck_assert_int_eq(written(700, 50, 120, 1), 200);  /* retention */
	ck_assert_int_eq(written(1100, 50, 160, 1), 600); /* less of it than came */
	ck_assert_int_eq(written(5000, 0, 100, 2), 0);    /* another leader, which has compacted less */
	ck_assert_int_eq(written(-1, -1, -1, -1), 0);
	ck_assert_int_eq(written(0, 120, 120, 1), 0);
}
END_TEST

START_TEST(series_are_found_by_their_whole_name)
{
	struct rk_str text = rk_lit("# HELP m x\nmm 1\nm_total 2\nm{a=\"}\\\" \",b=\"y\"} 3.5 17\n"
				    "m{a=\"open} 4\nm NaN\nm -1e3");
	struct cmd_series s;

	ck_assert(cmd_series_next(&text, "m", &s) && s.value == 3.5);
	ck_assert(rk_str_is(cmd_series_label(&s, "a"), "}\\\" "));
	ck_assert(rk_str_is(cmd_series_label(&s, "b"), "y"));
	ck_assert_int_eq(cmd_series_label(&s, "c").len, -1);
	ck_assert(cmd_series_next(&text, "m", &s) && s.value == -1000 && s.labels.len == 0);
	ck_assert(!cmd_series_next(&text, "m", &s));
}
END_TEST

#define HAS(text, part) ck_assert_msg(strstr(text, part) != NULL, "%s", text)
#define LACKS(text, part) ck_assert_msg(strstr(text, part) == NULL, "%s", text)

/* Returns what a check prints on standard output. */
static const char *
printed(void (*check)(struct cmd_doctor *), struct cmd_survey *before, struct cmd_survey *now)
{
	static char text[2000];
	static struct cmd_triage triage;
	static const struct cmd_opt options[] = {{.name = "tolerance"}, {.name = "bootstrap-controller"}};
	struct cmd_args args = {.spec = &(struct cmd_spec){.opt = options, .count = rk_countof(options)}};
	struct cmd_doctor d = {.a = &args, .before = before, .now = now, .arena = &a, .connect = "-b x", .check = "c",
		.triage = &triage};
	FILE *output = d.out = tmpfile();

	rk_arena_init(&a, 1 << 20);
	rk_arena_init(&now->c.arena, 1 << 20);
	d.notes = fmemopen(notes, sizeof notes, "w");
	ck_assert(output != NULL && d.notes != NULL);
	check(&d);
	cmd_doctor_end_check(&d);
	cmd_props_free(&d.reported);
	rewind(output);
	text[fread(text, 1, sizeof text - 1, output)] = '\0';
	fclose(output);
	fclose(d.notes);
	rk_arena_free(&now->c.arena);
	rk_arena_free(&a);
	return text;
}

/* Returns what the check "brokers" prints for two samples of count brokers. One partition is on brokers 1 and 2. */
static const char *
brokers_check(struct cmd_site *before, struct cmd_site *now, uint32_t count, int32_t leader)
{
	struct cmd_log log = {.part = &(struct cmd_part){.leader = leader, .replicas = {(int32_t[]){1, 2}, 2}}};
	struct cmd_survey first = {.site = before, .sites = count, .log = &log, .logs = 1}, second = first;

	second.site = now;
	return printed(cmd_doctor_brokers, &first, &second);
}

#define UNREACHABLE(n) \
	{.id = n, .host = rk_lit("wrong"), .port = 9092, .why = "long advice", .cause = "refused", .unreachable = true}
#define IDS(...) {(int32_t[]){__VA_ARGS__}, sizeof (int32_t[]){__VA_ARGS__} / sizeof(int32_t)}

/* Returns what a check prints for three brokers and a topic t with one or two partitions. */
static const char *
topic_check(void (*check)(struct cmd_doctor *), struct cmd_site site[3], struct cmd_part *part, uint32_t parts)
{
	const struct kp_describe_configs_res_results *configs = NULL;
	struct cmd_topic topic = {.name = rk_lit("t"), .part = part, .parts = parts};
	struct cmd_log log[] = {{.topic = &topic, .part = part}, {.topic = &topic, .part = part + 1}};
	struct cmd_survey first = {.site = site, .sites = 3, .log = log, .logs = parts, .configs = &configs,
	    .view = {.topic = &topic, .topics = 1}}, second = first;

	return printed(check, &first, &second);
}

START_TEST(no_preferred_election_is_suggested_that_could_elect_an_unreachable_broker)
{
	struct cmd_site up[] = {{.id = 1}, {.id = 2}, {.id = 3}}, site[] = {{.id = 1}, UNREACHABLE(2), {.id = 3}};
	struct cmd_part part[] = {{.index = 0, .leader = 1, .replicas = IDS(2, 1), .isr = IDS(1, 2)},
	    {.index = 1, .leader = 1, .replicas = IDS(3, 1), .isr = IDS(1, 3)}};
	const char *text = topic_check(cmd_doctor_balance, up, part, 2);

	HAS(text, "in sync: t-0, t-1\n  fix: rookery leader-election --election-type preferred");

	text = topic_check(cmd_doctor_balance, site, part, 1);
	ck_assert_str_eq(text, "");

	text = topic_check(cmd_doctor_balance, site, part, 2); /* the election for t-1 would include t-0 */
	HAS(text, "in sync: t-1\n  on the host of broker 2: make the broker reachable before any leader election");
	LACKS(text, "fix:");

	text = topic_check(cmd_doctor_balance, site, part + 1, 1); /* broker 2 is no preferred leader */
	HAS(text, "fix: rookery leader-election");
}
END_TEST

START_TEST(no_unclean_election_is_suggested_that_could_elect_an_unreachable_broker)
{
	struct cmd_site site[] = {{.id = 1, .fenced = true}, UNREACHABLE(2), {.id = 3}};
	struct cmd_part part[] = {{.index = 0, .leader = -1, .replicas = IDS(1, 3), .isr = IDS(1)},
	    {.index = 1, .leader = -1, .replicas = IDS(1, 2), .isr = IDS(1)}};
	const char *text = topic_check(cmd_doctor_replicas, site, part, 1);

	HAS(text, "or: rookery leader-election --election-type unclean");

	text = topic_check(cmd_doctor_replicas, site, part, 2);
	HAS(text, "on the host of broker 2: make the broker reachable before any leader election");
	LACKS(text, "leader-election");
}
END_TEST

START_TEST(no_reassignment_is_suggested_while_a_broker_is_unreachable)
{
	struct cmd_site up[] = {{.id = 1}, {.id = 2}, {.id = 3}}, site[] = {{.id = 1}, UNREACHABLE(2), {.id = 3}};
	struct cmd_part lone = {.leader = 1, .replicas = IDS(1), .isr = IDS(1)};
	struct cmd_part pair = {.leader = 2, .replicas = IDS(1, 2), .isr = IDS(2)};
	const char *text = topic_check(cmd_doctor_configs, up, &lone, 1);

	HAS(text, "fix: rookery cluster balance --topic=t --min-replicas 3");

	text = topic_check(cmd_doctor_configs, site, &lone, 1);
	HAS(text, "on the host of broker 2: make the broker reachable before any reassignment");
	LACKS(text, "cluster balance");

	site[0].fenced = true;
	text = topic_check(cmd_doctor_brokers, site, &pair, 1);
	HAS(text, "before any reassignment");
	LACKS(text, "drain");
}
END_TEST

START_TEST(both_causes_are_named_if_a_stopped_broker_would_not_be_fenced)
{
	struct cmd_site site[] = {UNREACHABLE(2)};
	struct cmd_survey first = {.site = site, .sites = 1}, second = first;
	const char *text = printed(cmd_doctor_brokers, &first, &first); /* --sample 0 */

	HAS(text, "(refused): either the broker has stopped, or advertised.listeners is wrong\n");

	second.controller_wait_ms = 10000;
	text = printed(cmd_doctor_brokers, &first, &second);
	HAS(text, "(refused): either the broker has stopped, or advertised.listeners is wrong\n");
}
END_TEST

START_TEST(after_a_timeout_the_quorum_check_sends_nothing_and_states_the_wait)
{
	struct cmd_survey s = {.impatient = true, .controller_wait_ms = 10000}; /* its client has no connection */
	const char *text = printed(cmd_doctor_quorum, &s, &s);

	HAS(text, "the metadata quorum has no leader");
	HAS(text, "did not respond within 10.0 s; to wait longer, set request.timeout.ms");
}
END_TEST

START_TEST(an_unreachable_unfenced_broker_points_to_advertised_listeners)
{
	struct cmd_site up[] = {{.id = 1}, {.id = 2}};
	struct cmd_site now[] = {{.id = 1}, UNREACHABLE(2)};
	const char *text = brokers_check(now, now, 2, 1);

	HAS(text, "on the host of broker 2: check advertised.listeners");
	HAS(text, "broker 2 is not fenced, but its advertised address wrong:9092 is unreachable (refused)\n");
	LACKS(text, "restart");

	text = brokers_check(up, now, 2, 1); /* it stopped between the samples */
	HAS(text, "on wrong: systemctl restart rookery");

	now[1].unreachable = false; /* it accepts connections, but hangs */
	text = brokers_check(now, now, 2, 1);
	HAS(text, "on wrong: systemctl restart rookery");
	LACKS(text, "advertised.listeners");
}
END_TEST

START_TEST(drain_is_suggested_only_if_it_can_move_a_replica)
{
	struct cmd_site site[] = {{.id = 1}, {.id = 2, .fenced = true}, {.id = 3}};
	const char *text = brokers_check(site, site, 3, 1);

	HAS(text, "or: rookery cluster drain 2 --wait");

	text = brokers_check(site, site, 2, 1);
	HAS(text, "or: rookery cluster replace 2 -b x");
	LACKS(text, "drain");

	text = brokers_check(site, site, 3, -1); /* there is no leader to copy from */
	HAS(text, "broker 2 is down");
	LACKS(text, "drain");

	site[2].cordoned = true;
	text = brokers_check(site, site, 3, 1);
	LACKS(text, "drain");
}
END_TEST

START_TEST(a_cordoned_broker_is_a_finding_only_if_a_usual_topic_cannot_be_placed)
{
	struct cmd_site site[] = {{.id = 1}, {.id = 2, .cordoned = true}, {.id = 3}};
	struct cmd_part three = {.leader = 1, .replicas = IDS(1, 2, 3)}, two = {.leader = 1, .replicas = IDS(1, 3)};
	const char *text = topic_check(cmd_doctor_cordoned, site, &three, 1);

	HAS(text, "c: broker 2 is cordoned (cordoned.log.dirs), which leaves 2 brokers");
	HAS(text, "replication factor 3 fails\n  fix: rookery configs --alter --broker 2 --delete-config cordoned.log.dirs");

	text = topic_check(cmd_doctor_cordoned, site, &two, 1);
	ck_assert_str_eq(text, "");
	ck_assert_str_eq(notes, "note: c: broker 2 is cordoned (cordoned.log.dirs), so it gets no new partitions\n"
	    "  fix: rookery configs --alter --broker 2 --delete-config cordoned.log.dirs -b x\n");
}
END_TEST

START_TEST(a_lagging_replica_gets_the_advice_for_the_broker_at_fault)
{
	struct cmd_cause full = {.step = {{"h1", "make room"}}, .steps = 1};
	struct cmd_site site[] = {{.id = 1}, UNREACHABLE(2), {.id = 3}};
	struct cmd_part part = {.leader = 2, .replicas = IDS(2, 1), .isr = IDS(2)};
	const char *text = topic_check(cmd_doctor_replicas, site, &part, 1);

	HAS(text, "out of sync on broker 1: t-0\n  on the host of broker 2: fix this broker first");
	LACKS(text, "restart");

	site[0].diagnosis = &full;
	text = topic_check(cmd_doctor_replicas, site, &part, 1);
	HAS(text, "out of sync on broker 1: t-0\n  on h1: make room\n");

	site[0].fenced = true; /* it responds, so it is not down */
	text = topic_check(cmd_doctor_replicas, site, &part, 1);
	HAS(text, "out of sync on broker 1, which is fenced: t-0\n  on h1: make room\n");
}
END_TEST

static void
report_as_json(struct cmd_doctor *d)
{
	d->json = true;
	cmd_doctor_found(d, "topic %s", "\"a\\\n\xff");
	cmd_doctor_on(d, rk_lit("h"), "wait");
	cmd_doctor_or(d, "loses", "topics --delete");
	cmd_doctor_unseen(d, "rates");
	cmd_doctor_found(d, "last");
}

START_TEST(json_has_one_object_on_each_line_whatever_a_name_contains)
{
	struct cmd_survey s = {0};

	ck_assert_str_eq(printed(report_as_json, &s, &s),
	    "{\"type\":\"finding\",\"check\":\"c\",\"text\":\"topic \\\"a\\\\?" "?\",\"severity\":\"warning\",\"steps\":["
	    "{\"kind\":\"on\",\"host\":\"h\",\"text\":\"wait\"},"
	    "{\"kind\":\"or\",\"text\":\"rookery topics --delete -b x\",\"price\":\"loses\"}]}\n"
	    "{\"type\":\"not_checked\",\"check\":\"c\",\"text\":\"rates\"}\n"
	    "{\"type\":\"finding\",\"check\":\"c\",\"text\":\"last\",\"severity\":\"warning\",\"steps\":[]}\n");
}
END_TEST

int
main(void)
{
	Suite *s = suite_create("doctor");
	TCase *t = tcase_create("all");
	SRunner *run;
	int failed;

	tcase_add_test(t, a_name_is_one_word_for_a_shell_whatever_is_in_it);
	tcase_add_test(t, of_many_names_the_first_are_told);
	tcase_add_test(t, a_partition_grows_until_retention_holds_it);
	tcase_add_test(t, clocks_are_judged_by_the_middle_one);
	tcase_add_test(t, versions_are_compared_by_their_numbers);
	tcase_add_test(t, what_was_written_is_known_when_segments_went_meanwhile);
	tcase_add_test(t, series_are_found_by_their_whole_name);
	tcase_add_test(t, an_unreachable_unfenced_broker_points_to_advertised_listeners);
	tcase_add_test(t, drain_is_suggested_only_if_it_can_move_a_replica);
	tcase_add_test(t, no_preferred_election_is_suggested_that_could_elect_an_unreachable_broker);
	tcase_add_test(t, no_unclean_election_is_suggested_that_could_elect_an_unreachable_broker);
	tcase_add_test(t, no_reassignment_is_suggested_while_a_broker_is_unreachable);
	tcase_add_test(t, both_causes_are_named_if_a_stopped_broker_would_not_be_fenced);
	tcase_add_test(t, after_a_timeout_the_quorum_check_sends_nothing_and_states_the_wait);
	tcase_add_test(t, a_cordoned_broker_is_a_finding_only_if_a_usual_topic_cannot_be_placed);
	tcase_add_test(t, json_has_one_object_on_each_line_whatever_a_name_contains);
	tcase_add_test(t, a_lagging_replica_gets_the_advice_for_the_broker_at_fault);
	suite_add_tcase(s, t);
	run = srunner_create(s);
	srunner_run_all(run, CK_NORMAL);
	failed = srunner_ntests_failed(run);
	srunner_free(run);
	return failed != 0;
}
