/* share_groups.c - rookery share-groups: lists, describes and deletes share groups, resets and deletes their
 * offsets. */
#include "protocol/gen/alter_share_group_offsets.h"
#include "protocol/gen/delete_share_group_offsets.h"
#include "src/cmd/groups/share_groups.h"
#include "src/cmd/json_out.h"

#define TEXT(s) (s).len, (s).at
#define HAS(option) cmd_given(a, option)

static const struct cmd_opt opts[] = {
    {"all-groups", CMD_FLAG, 0, 0, 0, NULL, NULL,
	"With --describe and --delete: select all share groups, instead of --group."},
    {"all-topics", CMD_FLAG, 0, 0, 0, NULL, NULL,
	"With --reset-offsets: select all partitions for which the group has offsets."},
    {"bootstrap-server", CMD_TEXT, CMD_REQUIRED, 0, 0, "server to connect to", NULL,
        "Brokers to connect to: host:port,..."},
    {"command-config", CMD_TEXT, 0, 0, 0, "command config property file", NULL,
	"Properties file with client configs, such as TLS and SASL settings."},
    {"delete", CMD_FLAG, CMD_CHANGES, 0, 0, NULL, NULL,
	"Delete groups and their offsets. The groups must have no members."},
    {"delete-offsets", CMD_FLAG, CMD_CHANGES, 0, 0, NULL, NULL,
	"Delete the offsets of one --group for whole topics (--topic). The group must have no members."},
    {"describe", CMD_FLAG, 0, 0, 0, NULL, NULL,
	"Show the start offsets and lag of groups, or their --members, --state or --records."},
    {"dry-run", CMD_FLAG, 0, 0, 0, NULL, NULL, "With --reset-offsets: show the new offsets without applying them."},
    {"execute", CMD_FLAG, CMD_CHANGES, 0, 0, NULL, NULL, "With --reset-offsets: set the new offsets."},
    {"export", CMD_FLAG, 0, 0, 0, NULL, NULL, "With --reset-offsets: print CSV for --from-file instead of a table."},
    {"from-file", CMD_TEXT, 0, 0, 0, "path to CSV file", NULL,
	"With --reset-offsets: reset to the offsets in a CSV file with lines topic,partition,offset."},
    {"group", CMD_TEXT, CMD_REPEAT, 0, 0, "group id", NULL,
	"The share group. Can be repeated with --describe and --delete."},
    CMD_JSON_OPTION_WITH("--list or --describe"),
    {"list", CMD_FLAG, 0, 0, 0, NULL, NULL, "List the names of share groups."},
    {"members", CMD_FLAG, 0, 0, 0, NULL, NULL,
        "With --describe: show the members of the group and their assigned partitions."},
    {"offsets", CMD_FLAG, 0, 0, 0, NULL, NULL,
	"With --describe: show each partition's start offset (the first unfinished record) and lag. This is the "
	"default."},
    {"records", CMD_FLAG, 0, 0, 0, NULL, NULL,
	"With --describe: show the in-flight records, with their offsets, state, delivery count, remaining lock or "
	"delay time, and owner. Requires rookery brokers."},
    {"reset-offsets", CMD_FLAG, 0, 0, 0, NULL, NULL,
	"Reset the start offsets of one --group that has no members. Use --from-file, or --topic or --all-topics with "
	"--to-earliest, --to-latest, --to-current, --to-offset or --to-datetime. Requires --dry-run or --execute."},
    {"state", CMD_MAYBE, 0, 0, 0, NULL, NULL,
	"With --describe: show the group's state and coordinator. With --list: show each group's state; a value lists "
	"only groups in those states (Empty, Stable, Dead)."},
    {"timeout", CMD_LONG, CMD_LATE, 0, 0, "timeout (ms)", "30000",
	"How long to wait for a response, and to retry while the group coordinator is loading, in milliseconds."},
    {"to-current", CMD_FLAG, 0, 0, 0, NULL, NULL,
	"With --reset-offsets: reset to the current start offset, or to the latest offset if the group has none."},
    {"to-datetime", CMD_TEXT, 0, 0, 0, "datetime", NULL,
	"With --reset-offsets: reset to the first record at or after this time: YYYY-MM-DDThh:mm:ss.sss, in UTC unless "
	"a time zone (Z, +02, +0200, +02:00) follows."},
    {"to-earliest", CMD_FLAG, 0, 0, 0, NULL, NULL, "With --reset-offsets: reset to the earliest offset."},
    {"to-latest", CMD_FLAG, 0, 0, 0, NULL, NULL, "With --reset-offsets: reset to the latest offset."},
    {"to-offset", CMD_LONG, CMD_LATE, 0, 0, "offset", NULL,
	"With --reset-offsets: reset to this offset, or to the nearest valid one if it is out of range."},
    {"topic", CMD_TEXT, CMD_REPEAT, 0, 0, "topic", NULL,
	"With --reset-offsets: a topic, or some of its partitions (topic:0,1,2). With --delete-offsets: a topic. Can "
	"be repeated."},
    {"verbose", CMD_FLAG, 0, 0, 0, NULL, NULL, "With --describe: show additional columns, such as epochs."},
};

static bool
is(const struct cmd_listed *g)
{
	return rk_str_is_nocase(g->type, "share");
}

static int
list(struct cmd_groups_job *j)
{
	static const char *const states[] = {"Dead", "Stable", "Empty", NULL};

	return cmd_groups_list_kind(j, states);
}

/* --- --delete */
static struct rk_str
delete_one(struct cmd_groups_job *j, const struct cmd_listed *g, uint32_t n, struct rk_str id)
{
	struct rk_arena *a = &j->c.arena;
	char name[100];
	enum rk_err e;

	while (n > 0 && !(is(g) && rk_str_eq(g->id, id)))
		g++, n--;
	if (n == 0)
		return rk_arena_print(a, "%s: Group '%.*s' is not a share group.",
		    cmd_java_error(RK_GROUP_ID_NOT_FOUND, name, sizeof name), TEXT(id));
	if (!rk_str_is(g->state, "Empty"))
		return rk_arena_print(a, "%s: Share group '%.*s' is not EMPTY.",
		    cmd_java_error(RK_NON_EMPTY_GROUP, name, sizeof name), TEXT(id));
	if (!cmd_group_delete(&j->c, id, &e))
		e = j->c.err;
	return e == RK_OK ? RK_STR_NULL : rk_arena_print(a, "%s: %s", cmd_java_error(e, name, sizeof name), rk_err_text(e));
}

static int
delete_groups(struct cmd_groups_job *j)
{
	struct rk_str *why = rk_arena_get(&j->c.arena, (size_t)j->ids + 1, sizeof *why);
	struct cmd_listed *g;
	uint32_t n, bad = 0;

	if (!cmd_group_list(&j->c, NULL, "share", &g, &n))
		return cmd_groups_failed(j, 2);
	for (uint32_t i = 0; i < j->ids; i++) {
		if ((why[i] = delete_one(j, g, n, j->id[i])).len < 0)
			continue;
		if (bad++ == 0)
			cmd_groups_wrong("Deletion of some share groups failed:");
		printf("* Group '%.*s' could not be deleted due to: %.*s\n", TEXT(j->id[i]), TEXT(why[i]));
	}
	if (bad > 0 && bad == j->ids)
		return 0;
	fputs(bad > 0 ? "\nThese share groups were deleted successfully: " : "Deletion of requested share groups (", stdout);
	for (uint32_t i = 0, said = 0; i < j->ids; i++)
		if (why[i].len < 0)
			printf("%s'%.*s'", said++ == 0 ? "" : ", ", TEXT(j->id[i]));
	puts(bad > 0 ? "" : ") was successful.");
	return 0;
}

/* --- --delete-offsets */
static const char *
outcome(struct cmd_client *c, const struct kp_delete_share_group_offsets_res *res, struct rk_str topic, bool *left_out)
{
	if (res->error_code != 0)
		return cmd_client_says(c, res->error_code, res->error_message);
	for (int32_t i = 0; i < res->responses.len; i++)
		if (rk_str_eq(res->responses.at[i].topic_name, topic))
			return res->responses.at[i].error_code == 0 ? NULL
			    : cmd_client_says(c, res->responses.at[i].error_code, res->responses.at[i].error_message);
	*left_out = true;
	return rk_arena_print(&c->arena, "Offset deletion result for topic \"%.*s\" was not included in the response",
	    TEXT(topic)).at;
}

static void
print_deleted(struct cmd_client *c, const struct cmd_spots *s, const struct kp_delete_share_group_offsets_res *res)
{
	bool left_out = false;
	int width = 15;

	if (res->error_code != 0)
		cmd_groups_wrong("%s", cmd_client_says(c, res->error_code, res->error_message));
	for (uint32_t i = 0; i < s->count; i++) {
		bool said = left_out;
		const char *why = outcome(c, res, s->at[i].topic, &left_out);
		width = (int)rk_max(width, s->at[i].topic.len);
		if (left_out && !said)
			cmd_groups_wrong("Encounter some unknown error: java.lang.IllegalArgumentException: %s", why);
	}
	printf("\n%-*s STATUS\n", width, "TOPIC");
	for (uint32_t i = 0; i < s->count; i++) {
		const char *why = outcome(c, res, s->at[i].topic, &left_out);
		printf("%-*.*s %s%s\n", width, TEXT(s->at[i].topic), why == NULL ? "Successful" : "Error: ", why == NULL ? "" : why);
		if (why != NULL)
			cmd_groups_note_error();
	}
}

static int
delete_offsets(struct cmd_groups_job *j)
{
	struct kp_delete_share_group_offsets_req req = {.group_id = j->id[0]};
	struct kp_delete_share_group_offsets_res res;
	struct cmd_spots s = {0};
	const char *topic;
	int32_t node;

	for (uint32_t i = 0; (topic = cmd_nth(j->a, "topic", i)) != NULL; i++)
		if (cmd_spots_find(&s, rk_str_of(topic), -1) == NULL) {
			cmd_spots_add(&j->c.arena, &s, rk_str_of(topic), -1);
			cmd_spots_sort(&s);
		}
	req.topics.at = rk_arena_get(&j->c.arena, s.count, sizeof *req.topics.at);
	for (uint32_t i = 0; req.topics.at != NULL && i < s.count; i++)
		req.topics.at[req.topics.len++].topic_name = s.at[i].topic;
	do
		if (!cmd_coordinator(&j->c, 0, j->id[0], &node)
		    || !cmd_client_call(&j->c, node, KP_DELETE_SHARE_GROUP_OFFSETS, &req, &res))
			return cmd_groups_failed(j, 1);
	while (cmd_client_again(&j->c, rk_err_of_wire(res.error_code)));
	print_deleted(&j->c, &s, &res);
	return 0;
}

/* --- --reset-offsets */
static bool
state_of(struct cmd_groups_job *j, struct rk_str id, struct rk_str *state)
{
	struct cmd_share_group g;
	bool there = cmd_share_ask(&j->c, id, &g);

	*state = there ? g.told->group_state : RK_STR_NULL;
	return there;
}

static bool
begun(struct cmd_groups_job *j, struct rk_str id, struct cmd_spots *s)
{
	uint32_t kept = 0;

	if (!cmd_share_starts(&j->c, id, s, NULL))
		return false;
	for (uint32_t i = 0; i < s->count; i++)
		if (s->at[i].offset >= 0)
			s->at[kept++] = s->at[i];
	s->count = kept;
	return true;
}

static int
scope(struct cmd_groups_job *j, struct rk_str id, struct cmd_spots *s)
{
	if (!cmd_given(j->a, "all-topics"))
		return cmd_groups_topics(j, false, s);
	return cmd_share_starts(&j->c, id, s, NULL) ? 0 : cmd_groups_failed(j, 2) + 1;
}

/* The partitions that were refused, with the first reason; all, when the whole request was. */
static int
refused(struct cmd_groups_job *j, struct cmd_spots *s, const struct kp_alter_share_group_offsets_res *res)
{
	const char *why = res->error_code == 0 ? NULL : cmd_client_says(&j->c, res->error_code, res->error_message);
	uint32_t said = 0;

	for (int32_t i = 0; i < res->responses.len; i++)
		for (int32_t k = 0; k < res->responses.at[i].partitions.len; k++) {
			const typeof(*res->responses.at->partitions.at) *p = &res->responses.at[i].partitions.at[k];
			struct cmd_spot *one = cmd_spots_find(s, res->responses.at[i].topic_name, p->partition_index);
			if (one != NULL && (one->err = rk_err_of_wire(p->error_code)) != RK_OK && why == NULL)
				why = cmd_client_says(&j->c, p->error_code, p->error_message);
		}
	if (why == NULL)
		return 0;
	printf("\nError: Executing share group command failed due to %s Failed altering group offsets for the following "
	       "partitions: [", why);
	for (uint32_t i = 0; i < s->count; i++)
		if (res->error_code != 0 || s->at[i].err != RK_OK)
			printf("%s%.*s-%d", said++ == 0 ? "" : ", ", TEXT(s->at[i].topic), s->at[i].partition);
	puts("]");
	cmd_groups_note_error();
	return j->kind->broken + 1;
}

static int
alter(struct cmd_groups_job *j, struct rk_str id, struct cmd_spots *s)
{
	struct kp_alter_share_group_offsets_req req = {.group_id = id};
	struct kp_alter_share_group_offsets_req_topics_partitions *p = rk_arena_get(&j->c.arena, s->count, sizeof *p);
	struct kp_alter_share_group_offsets_res res;
	int32_t node;

	req.topics.at = rk_arena_get(&j->c.arena, s->count, sizeof *req.topics.at);
	for (uint32_t i = 0; req.topics.at != NULL && i < s->count; i++) {
		if (i == 0 || !rk_str_eq(s->at[i].topic, s->at[i - 1].topic))
			req.topics.at[req.topics.len++] = (typeof(*req.topics.at)){s->at[i].topic, {&p[i], 0}};
		p[i] = (typeof(*p)){s->at[i].partition, s->at[i].offset};
		req.topics.at[req.topics.len - 1].partitions.len++;
	}
	do
		if (!cmd_coordinator(&j->c, 0, id, &node) || !cmd_client_call(&j->c, node, KP_ALTER_SHARE_GROUP_OFFSETS, &req, &res))
			return cmd_groups_failed(j, 1) + 1;
	while (cmd_client_again(&j->c, rk_err_of_wire(res.error_code)));
	return refused(j, s, &res);
}

static void
table(const struct cmd_groups_job *j, const struct cmd_plan *got)
{
	if (got[0].spots.count > 0)
		cmd_groups_of_consumers.table(j, got);
	else
		putchar('\n');
}

static int
reset(struct cmd_groups_job *j)
{
	struct rk_str state;

	if (state_of(j, j->id[0], &state) && !rk_str_is(state, "Empty") && !rk_str_is(state, "Dead"))
		return cmd_usage(j->a, rk_arena_print(&j->c.arena, "Share group '%.*s' is not empty.", TEXT(j->id[0])).at);
	return cmd_groups_reset(j);
}

/* --- what may stand beside what, in the order in which Kafka's command looks: the first rule that is broken */
static const char *
broken_rule(const struct cmd_args *a)
{
	bool groups = HAS("group") || HAS("all-groups"), topics = HAS("topic") || HAS("all-topics");
	bool resets = HAS("reset-offsets"), file = HAS("from-file");
	bool way = HAS("to-offset") || HAS("to-datetime") || HAS("to-earliest") || HAS("to-latest") || HAS("to-current");
	const struct {
		bool broken;
		const char *text;
	} rule[] = {
	    {HAS("describe") && !groups, "Option [describe] takes one of these options: [all-groups], [group]"},
	    {HAS("describe") && HAS("members") + HAS("offsets") + HAS("state") > 1,
		"Option [describe] takes at most one of these options: [members], [offsets], [state]"},
	    {HAS("records") && (HAS("members") || HAS("offsets") || HAS("state")),
		"Option [describe] takes at most one of these options: [members], [offsets], [records], [state]"},
	    {HAS("describe") && cmd_text(a, "state") != NULL, "Option [describe] does not take a value for [state]"},
	    {HAS("delete") && !groups, "Option [delete] takes the options [group] or [all-groups]."},
	    {HAS("delete") && HAS("group") && HAS("all-groups"),
		"Option [delete] takes either [group] or [all-groups], not both."},
	    {HAS("delete") && topics, "Option [delete] does not take the options [topic] or [all-topics]."},
	    {HAS("delete-offsets") && !(HAS("group") && HAS("topic")),
		"Option [delete-offsets] takes the following options: [group], [topic]"},
	    {resets && HAS("dry-run") && HAS("execute"), "Option [reset-offsets] only accepts one of [execute] and [dry-run]"},
	    {resets && !HAS("dry-run") && !HAS("execute"), "Option [reset-offsets] takes the option: [execute] or [dry-run]"},
	    {resets && !HAS("group"), "Option [reset-offsets] takes the option: [group]"},
	    {resets && !topics && !file,
		"Option [reset-offsets] takes one of these options: [all-topics], [from-file], [topic]"},
	    {resets && !way && !file, "Option [reset-offsets] takes one of these options: [from-file], [to-current], "
				      "[to-datetime], [to-earliest], [to-latest], [to-offset]"},
	};

	for (size_t i = 0; i < rk_countof(rule); i++)
		if (rule[i].broken)
			return rule[i].text;
	return NULL;
}

static int
check(const struct cmd_args *a)
{
#define WAYS "to-offset", "to-datetime", "to-earliest", "to-latest", "to-current", "from-file"
	static const char *const only[] = {"members", "offsets", "records", "verbose", "state"}, *const ways[] = {WAYS};
	const char *text = broken_rule(a);
	int rc = 0;

	for (size_t i = 0; i < rk_countof(only) && !HAS("describe"); i++)
		if (HAS(only[i]) && !(HAS("list") && strcmp(only[i], "state") == 0))
			return cmd_say("Option(s) [%s] are unavailable given other options on the command line", only[i]);
	if ((rc = cmd_require(a, "bootstrap-server", NULL)) != 0 || (text != NULL && (rc = cmd_usage(a, text)) != 0))
		return rc;
	for (size_t i = 0; HAS("reset-offsets") && i < rk_countof(ways) && rc == 0; i++)
		rc = cmd_exclude(a, ways[i], WAYS, NULL);
	if (rc != 0 || (rc = cmd_exclude(a, "group", "all-groups", "list", NULL)) != 0
	    || (rc = cmd_exclude(a, "topic", "all-topics", "from-file", "list", "describe", NULL)) != 0
	    || (rc = cmd_exclude(a, "all-topics", "from-file", NULL)) != 0)
		return rc;
	return HAS("list") + HAS("describe") + HAS("delete") + HAS("reset-offsets") + HAS("delete-offsets") == 1 ? 0
	    : cmd_usage(a, "Command must include exactly one action: --list, --describe, --delete, --reset-offsets, "
			   "--delete-offsets.");
}

static int
act(struct cmd_groups_job *j)
{
	const struct cmd_args *a = j->a;

	if (HAS("list"))
		return list(j);
	if (!cmd_groups_choose(j))
		return HAS("records");
	if (HAS("describe") || HAS("delete"))
		return HAS("describe") ? cmd_share_describe(j) : delete_groups(j);
	if (cmd_nth(a, "group", 1) != NULL)
		return cmd_groups_broke(j, "Found multiple arguments for option group, but you asked for only one");
	return HAS("delete-offsets") ? delete_offsets(j) : reset(j);
}

static int
run(struct cmd_args *a)
{
	static const struct cmd_groups_kind kind = {.name = "share", .topic = "topic", .is = is, .state = state_of,
	    .committed = begun, .scope = scope, .commit = alter, .table = table};
	int rc = check(a);

	return rc != 0 ? rc : cmd_groups_run(a, &kind, act);
}

const struct cmd_spec cmd_share_groups_spec = {
    .name = "share-groups",
    .peer = "kafka-share-groups",
    .style = CMD_JOPT,
    .opt = opts,
    .count = rk_countof(opts),
    .summary = "Lists, describes and deletes share groups, and resets or deletes their offsets.",
    .about = "The members of a share group consume topics as queues: each record is delivered to one member, which "
        "acknowledges it. Specify one of --list, --describe, --delete, --delete-offsets and --reset-offsets.\n.PP\n"
        "A reset discards the in-flight state and the delivery counts. Resetting the offsets of a group that does not "
        "exist creates it, which sets the starting position of its first member.\n.PP\n"
        "--describe --records queries the partition leaders, and needs the same ACLs as --describe. Consecutive "
        "records in the same state share one line.\n.PP\n"
        CMD_GROUPS_EXIT_STATUS " Like Kafka's tool, --list, --describe and a dry run print their errors on standard "
        "output and exit with 0. With --records, the command exits with 1 if a partition could not be described.",
    .help_exit = 1,
    .bare_exit = 1,
    .run = run,
};
