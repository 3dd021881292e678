/* streams_groups.c - rookery streams-groups: lists, describes and deletes the groups of Kafka Streams applications,
 * their offsets and their internal topics. */
#include "protocol/gen/delete_topics.h"
#include "src/cmd/groups/streams_groups.h"
#include "src/cmd/json_out.h"

#define TEXT(s) (s).len, (s).at

static const struct cmd_opt opts[] = {
    {"all-groups", CMD_FLAG, 0, 0, 0, NULL, NULL, "Select all streams groups, instead of --group."},
    {"all-input-topics", CMD_FLAG, 0, 0, 0, NULL, NULL,
	"With --reset-offsets and --delete-offsets: select all source topic partitions for which the group has "
	"committed offsets."},
    {"bootstrap-server", CMD_TEXT, CMD_REQUIRED, 0, 0, "server to connect to", NULL,
        "Brokers to connect to: host:port,..."},
    {"by-duration", CMD_TEXT, 0, 0, 0, "duration", NULL,
	"With --reset-offsets: reset to this long before now, in the format PnDTnHnMnS, such as P1D or PT2H30M."},
    {"command-config", CMD_TEXT, 0, 0, 0, "command config property file", NULL,
	"Properties file with client configs, such as TLS and SASL settings."},
    {"delete", CMD_FLAG, CMD_CHANGES, 0, 0, NULL, NULL,
	"Delete groups with their topologies and committed offsets. The groups must have no members."},
    {"delete-all-internal-topics", CMD_FLAG, 0, 0, 0, NULL, NULL,
	"With --delete, or --reset-offsets --execute: also delete the group's repartition and changelog topics."},
    {"delete-internal-topic", CMD_TEXT, CMD_REPEAT, 0, 0, "topic", NULL,
	"With --reset-offsets --execute: also delete this internal topic. Can be repeated."},
    {"delete-offsets", CMD_FLAG, CMD_CHANGES, 0, 0, NULL, NULL,
	"Delete the committed offsets of one --group for --input-topic or --all-input-topics."},
    {"describe", CMD_FLAG, 0, 0, 0, NULL, NULL,
	"Show the lag of groups, or their --members, --state or --topology."},
    {"dry-run", CMD_FLAG, 0, 0, 0, NULL, NULL,
	"With --reset-offsets: show the new offsets without applying them."},
    {"execute", CMD_FLAG, CMD_CHANGES, 0, 0, NULL, NULL, "With --reset-offsets: commit the new offsets."},
    {"export", CMD_FLAG, 0, 0, 0, NULL, NULL, "With --reset-offsets: print CSV for --from-file instead of a table."},
    {"from-file", CMD_TEXT, 0, 0, 0, "path to CSV file", NULL,
	"With --reset-offsets: reset to the offsets in a CSV file with lines topic,partition,offset. With more than "
	"one --group, each line starts with the group."},
    {"group", CMD_TEXT, CMD_REPEAT, 0, 0, "group id", NULL,
	"The streams group, which is the application.id. Can be repeated."},
    {"input-topic", CMD_TEXT, CMD_REPEAT, 0, 0, "topic", NULL,
	"With --reset-offsets and --delete-offsets: a topic, or some of its partitions (topic:0,1,2). Can "
	"be repeated."},
    CMD_JSON_OPTION_WITH("--list or --describe"),
    {"list", CMD_FLAG, 0, 0, 0, NULL, NULL, "List the names of streams groups."},
    {"members", CMD_FLAG, 0, 0, 0, NULL, NULL, "With --describe: show the members of the group and their tasks."},
    {"offsets", CMD_FLAG, 0, 0, 0, NULL, NULL,
	"With --describe: show the lag of each partition that an active task reads. This is the default."},
    {"reset-offsets", CMD_FLAG, 0, 0, 0, NULL, NULL,
	"Reset the offsets of groups that have no members. Choose the partitions with --input-topic or "
	"--all-input-topics, and the offsets with --to-earliest, --to-latest, --to-current, --to-offset, "
	"--to-datetime, --by-duration, --shift-by or --from-file. Requires --dry-run or --execute."},
    {"shift-by", CMD_LONG, CMD_LATE, 0, 0, "number-of-offsets", NULL,
	"With --reset-offsets: move the committed offset forward by this number, or backward if it is negative."},
    {"state", CMD_MAYBE, 0, 0, 0, NULL, NULL,
	"With --describe: show the group's state and coordinator. With --list: show each group's state; a value lists "
	"only groups in those states (Empty, NotReady, Assigning, Reconciling, Stable, Dead)."},
    {"timeout", CMD_LONG, CMD_LATE, 0, 0, "timeout (ms)", "30000",
	"How long to wait for a response, and to retry while the group coordinator is loading, in milliseconds."},
    {"to-current", CMD_FLAG, 0, 0, 0, NULL, NULL,
	"With --reset-offsets: reset to the committed offset, or to the latest offset if none is committed."},
    {"to-datetime", CMD_TEXT, 0, 0, 0, "datetime", NULL,
	"With --reset-offsets: reset to the first record at or after this time: YYYY-MM-DDThh:mm:ss.sss, in UTC unless "
	"a time zone (Z, +02, +0200, +02:00) follows."},
    {"to-earliest", CMD_FLAG, 0, 0, 0, NULL, NULL, "With --reset-offsets: reset to the earliest offset."},
    {"to-latest", CMD_FLAG, 0, 0, 0, NULL, NULL, "With --reset-offsets: reset to the latest offset."},
    {"to-offset", CMD_LONG, CMD_LATE, 0, 0, "offset", NULL,
	"With --reset-offsets: reset to this offset, or to the nearest valid one if it is out of range."},
    {"topology", CMD_FLAG, 0, 0, 0, NULL, NULL,
	"With --describe: show the sources, processors and sinks. The brokers must store topology descriptions "
	"(group.streams.topology.description.plugin.class)."},
    {"verbose", CMD_FLAG, 0, 0, 0, NULL, NULL, "With --describe: show additional columns, such as epochs."},
};

static bool
is(const struct cmd_listed *g)
{
	return rk_str_is_nocase(g->type, "streams");
}

static int
list(struct cmd_groups_job *j)
{
	static const char *const states[] = {"Empty", "NotReady", "Assigning", "Reconciling", "Stable", "Dead", NULL};

	return cmd_groups_list_kind(j, states);
}

/* --- internal topics. They are kept as spots without a partition. */
/* Only what is named as Streams names its own is deleted with a group: a changelog may be a topic of the user's. */
bool
cmd_streams_named_internal(struct rk_str topic, struct rk_str group)
{
	char why[200];

	if (topic.len <= group.len || !rk_str_has_prefix(topic, group) || topic.at[group.len] != '-')
		return false;
	struct cmd_regex *re = cmd_regex_new(".*-(changelog|repartition|subscription-(registration|response)-topic)"
					     "|.+-KTABLE-FK-JOIN-SUBSCRIPTION-(REGISTRATION|RESPONSE)-\\d+-topic", why, sizeof why);
	bool is_so = re != NULL && cmd_regex_is(re, topic);

	cmd_regex_free(re);
	return is_so;
}

static void
add_internal(struct cmd_groups_job *j, const struct cmd_streams_group *g, struct rk_str topic, struct cmd_spots *s)
{
	if (cmd_streams_reads(g, topic, false) || cmd_spots_find(s, topic, -1) != NULL)
		return;
	if (cmd_streams_named_internal(topic, g->told->group_id))
		cmd_spots_add(&j->c.arena, s, topic, -1);
	else if (cmd_given(j->a, "delete-all-internal-topics"))
		cmd_groups_wrong("The internal topic '%.*s' is not inferred as internal and thus will not be deleted with the "
				 "group '%.*s'.", TEXT(topic), TEXT(g->told->group_id));
	cmd_spots_sort(s);
}

static void
internal_topics(struct cmd_groups_job *j, struct rk_str id, struct cmd_spots *s)
{
	struct cmd_streams_group g;
	char name[100];

	if (!cmd_streams_ask(&j->c, id, &g)) {
		cmd_groups_wrong("Retrieving internal topics failed due to %s: %s", cmd_java_error(j->c.err, name, sizeof name),
		    j->c.why);
		return;
	}
	for (int32_t i = 0; i < g.told->topology->subtopologies.len; i++) {
		const typeof(*g.told->topology->subtopologies.at) *sub = &g.told->topology->subtopologies.at[i];
		for (int32_t k = 0; k < sub->repartition_source_topics.len; k++)
			add_internal(j, &g, sub->repartition_source_topics.at[k].name, s);
		for (int32_t k = 0; k < sub->state_changelog_topics.len; k++)
			add_internal(j, &g, sub->state_changelog_topics.at[k].name, s);
	}
}

enum rk_err
cmd_streams_delete_topics(struct cmd_client *c, struct cmd_spots *s)
{
	struct kp_delete_topics_req req = {.timeout_ms = 60000};
	struct kp_delete_topics_res res;
	enum rk_err first = RK_OK;

	if (s->count == 0)
		return RK_OK;
	req.topics.at = rk_arena_get(&c->arena, s->count, sizeof *req.topics.at);
	for (uint32_t i = 0; req.topics.at != NULL && i < s->count; i++)
		req.topics.at[req.topics.len++].name = s->at[i].topic;
	if (!cmd_client_call(c, CMD_DECIDER, KP_DELETE_TOPICS, &req, &res))
		return c->err;
	for (int32_t i = 0; i < res.responses.len; i++) {
		struct cmd_spot *one = cmd_spots_find(s, res.responses.at[i].name, -1);
		if (one != NULL && (one->err = rk_err_of_wire(res.responses.at[i].error_code)) != RK_OK && first == RK_OK)
			first = one->err;
	}
	return first;
}

/* --- --delete */
struct gone {
	struct rk_str why;       /* the group is not; null: it is */
	struct cmd_spots topics;
	enum rk_err topics_err;
};

static struct rk_str
why_not(struct cmd_groups_job *j, const struct cmd_listed *g, uint32_t n, struct rk_str id)
{
	for (uint32_t i = 0; i < n; i++)
		if (is(&g[i]) && rk_str_eq(g[i].id, id))
			return rk_str_is(g[i].state, "Empty") ? RK_STR_NULL : rk_arena_print(&j->c.arena,
			    "org.apache.kafka.common.errors.GroupNotEmptyException: Streams group '%.*s' is not EMPTY.", TEXT(id));
	return rk_arena_print(&j->c.arena,
	    "java.lang.IllegalArgumentException: Group '%.*s' does not exist or is not a streams group.", TEXT(id));
}

static void
delete_one(struct cmd_groups_job *j, struct rk_str id, struct gone *x)
{
	enum rk_err e;
	char name[100];

	if (cmd_given(j->a, "delete-all-internal-topics"))
		internal_topics(j, id, &x->topics);
	if (!cmd_group_delete(&j->c, id, &e))
		e = j->c.err;
	if (e != RK_OK) {
		x->why = rk_arena_print(&j->c.arena, "%s: %s", cmd_java_error(e, name, sizeof name), rk_err_text(e));
		return;
	}
	x->topics_err = cmd_streams_delete_topics(&j->c, &x->topics);
	for (uint32_t i = 0; i < x->topics.count; i++)
		if (x->topics.at[i].err != RK_OK)
			printf("Failed to delete internal topic: %.*s\n", TEXT(x->topics.at[i].topic));
}

/* The groups that are gone; topics: of them those that had internal ones. */
static void
print_gone(const struct cmd_groups_job *j, const struct gone *x, bool topics, const char *before, const char *behind)
{
	printf("%s'", before);
	for (uint32_t i = 0, n = 0; i < j->ids; i++)
		if (x[i].why.len < 0 && (!topics || x[i].topics.count > 0))
			printf("%s%.*s", n++ == 0 ? "" : "', '", TEXT(j->id[i]));
	printf("'%s\n", behind);
}

static void
tell_gone(const struct cmd_groups_job *j, const struct gone *x)
{
	uint32_t bad = 0, topics = 0, topics_bad = 0;
	char name[100];

	for (uint32_t i = 0; i < j->ids; i++) {
		if (x[i].why.len >= 0 && bad++ == 0)
			cmd_groups_wrong("Deletion of some streams groups failed:");
		if (x[i].why.len >= 0)
			printf("* Group '%.*s' could not be deleted due to: %.*s\n", TEXT(j->id[i]), TEXT(x[i].why));
		topics += x[i].why.len < 0 && x[i].topics.count > 0;
	}
	if (bad == 0)
		print_gone(j, x, false, "Deletion of requested streams groups (", ") was successful.");
	else if (bad < j->ids)
		print_gone(j, x, false, "\nThese streams groups were deleted successfully: ", ".");
	for (uint32_t i = 0; i < j->ids; i++) {
		if (x[i].topics_err == RK_OK)
			continue;
		cmd_groups_note_error();
		if (topics_bad++ == 0)
			puts("Deletion of some associated internal topics failed:");
		printf("* Internal topics of the streams group '%.*s' could not be deleted due to: %s: %s\n", TEXT(j->id[i]),
		    cmd_java_error(x[i].topics_err, name, sizeof name), rk_err_text(x[i].topics_err));
	}
	if (topics > 0 && topics_bad == 0)
		print_gone(j, x, true, "Deletion of associated internal topics of the streams groups (", ") was successful.");
}

static int
delete_groups(struct cmd_groups_job *j)
{
	struct gone *x = rk_arena_get(&j->c.arena, j->ids, sizeof *x);
	struct cmd_listed *g;
	uint32_t n;

	if (!cmd_group_list(&j->c, NULL, "streams", &g, &n))
		return cmd_groups_failed(j, 2);
	for (uint32_t i = 0; i < j->ids; i++)
		if ((x[i].why = why_not(j, g, n, j->id[i])).len < 0)
			delete_one(j, j->id[i], &x[i]);
	tell_gone(j, x);
	return 0;
}

/* --- offsets */
static int
delete_offsets(struct cmd_groups_job *j)
{
	struct cmd_spots s = {0};
	int rc = 0;

	if (!cmd_given(j->a, "all-input-topics"))
		rc = cmd_groups_topics(j, true, &s);
	else if (!cmd_streams_committed(&j->c, j->id[0], false, &s))
		return cmd_groups_failed(j, 2);
	return rc != 0 ? rc - 1 : cmd_groups_forget(j, &s);
}

static bool
state_of(struct cmd_groups_job *j, struct rk_str id, struct rk_str *state)
{
	struct cmd_streams_group g;
	bool there = cmd_streams_ask(&j->c, id, &g);

	*state = there ? g.told->group_state : RK_STR_NULL;
	return there;
}

static bool
committed(struct cmd_groups_job *j, struct rk_str id, struct cmd_spots *s)
{
	return cmd_streams_committed(&j->c, id, true, s);
}

/* Of partitions that are named the group must have committed something, or none of them is reset. */
static int
scope(struct cmd_groups_job *j, struct rk_str id, struct cmd_spots *s)
{
	struct cmd_spots done = {0};
	int rc;

	if (cmd_given(j->a, "all-input-topics"))
		return cmd_streams_committed(&j->c, id, false, s) ? 0 : cmd_groups_failed(j, 2) + 1;
	if (!cmd_given(j->a, "input-topic"))
		return cmd_usage(j->a, "One of the reset scopes should be defined: --all-input-topics, --input-topic.") + 1;
	if ((rc = cmd_groups_topics(j, false, s)) != 0 || (rc = cmd_groups_exist(j, s)) != 0)
		return rc;
	if (!cmd_group_committed(&j->c, id, &done))
		return cmd_groups_failed(j, 2) + 1;
	for (uint32_t i = 0; i < s->count; i++)
		if (cmd_spots_find(&done, s->at[i].topic, s->at[i].partition) == NULL) {
			cmd_groups_wrong("One or more topics are not part of the group '%.*s'.", TEXT(id));
			s->count = 0;
		}
	return 0;
}

static void
executed(struct cmd_groups_job *j, struct rk_str id)
{
	struct cmd_spots internal = {0}, named = {0};
	bool all = cmd_given(j->a, "delete-all-internal-topics");
	const char *topic;
	char name[100];

	if (!all && !cmd_given(j->a, "delete-internal-topic"))
		return;
	internal_topics(j, id, &internal);
	cmd_spots_sort(&internal);
	for (uint32_t i = 0; !all && (topic = cmd_nth(j->a, "delete-internal-topic", i)) != NULL; i++)
		if (cmd_spots_find(&internal, rk_str_of(topic), -1) == NULL) {
			cmd_groups_wrong("%s is not an internal topic of the group '%.*s', so it is not deleted.", topic, TEXT(id));
		} else if (cmd_spots_find(&named, rk_str_of(topic), -1) == NULL) {
			cmd_spots_add(&j->c.arena, &named, rk_str_of(topic), -1);
			cmd_spots_sort(&named);
		}
	enum rk_err e = cmd_streams_delete_topics(&j->c, all ? &internal : &named);
	if (e == RK_UNKNOWN_TOPIC_OR_PARTITION)
		cmd_groups_wrong("Deleting internal topics for group '%.*s' failed because the topics do not exist.", TEXT(id));
	else if (e != RK_OK)
		cmd_groups_wrong("Deleting internal topics for group '%.*s' failed due to %s: %s", TEXT(id),
		    cmd_java_error(e, name, sizeof name), rk_err_text(e));
}

static void
table(const struct cmd_groups_job *j, const struct cmd_plan *got)
{
	if (j->ids > 0)
		printf("\n%-30s %-30s %-10s %-15s", "GROUP", "TOPIC", "PARTITION", "NEW-OFFSET");
	for (uint32_t i = 0; i < j->ids; i++)
		for (const struct cmd_spot *s = got[i].spots.at; s != NULL && s < got[i].spots.at + got[i].spots.count; s++)
			printf("\n%-30.*s %-30.*s %-10d %-15" PRId64, TEXT(got[i].group), TEXT(s->topic), s->partition, s->offset);
	putchar('\n');
}

/* --- what may stand beside what, in the order in which Kafka's command looks: the first rule that is broken */
static const char *
broken_rule(const struct cmd_args *a)
{
#define HAS(option) cmd_given(a, option)
	bool groups = HAS("group") || HAS("all-groups"), topics = HAS("input-topic") || HAS("all-input-topics");
	bool reset = HAS("reset-offsets"), all_internal = HAS("delete-all-internal-topics");
	const struct {
		bool broken;
		const char *text;
	} rule[] = {
	    {HAS("describe") && !groups, "Option [describe] takes one of these options: [all-groups], [group]"},
	    {HAS("describe") && HAS("members") + HAS("offsets") + HAS("state") + HAS("topology") > 1,
		"Option [describe] takes at most one of these options: [members], [offsets], [state], [topology]"},
	    {HAS("describe") && cmd_text(a, "state") != NULL, "Option [describe] does not take a value for [state]"},
	    {HAS("delete") && !groups, "Option [delete] takes one of these options: [all-groups], [group]"},
	    {HAS("delete") && topics, "Kafka Streams does not support topic-specific offset deletion from a streams group."},
	    {HAS("delete-offsets") && (!topics || !HAS("group")),
		"Option [delete-offsets] takes the [group] and one of these options: [all-input-topics], [input-topic]"},
	    {HAS("delete-offsets") && cmd_nth(a, "group", 1) != NULL,
		"Option [delete-offsets] supports only one [group] at a time"},
	    {reset && HAS("dry-run") && HAS("execute"), "Option [reset-offsets] only accepts one of [execute] and [dry-run]"},
	    {reset && !HAS("dry-run") && !HAS("execute"), "Option [reset-offsets] takes the option: [execute] or [dry-run]"},
	    {reset && !groups, "Option [reset-offsets] takes one of these options: [all-groups], [group]"},
	    {all_internal && !reset && !HAS("delete"),
		"Option [delete-all-internal-topics] takes one of these options: [delete], [reset-offsets]"},
	    {all_internal && reset && !HAS("execute"),
		"Option [delete-all-internal-topics] takes [execute] when [reset-offsets] is used."},
	    {!all_internal && HAS("delete-internal-topic") && !(reset && HAS("execute")),
		"Option [delete-internal-topic] takes [reset-offsets] when [execute] is used."},
	    {!reset && (HAS("dry-run") || HAS("execute")), "Only Option [reset-offsets] accepts [execute] or [dry-run]"},
	};

	for (size_t i = 0; i < rk_countof(rule); i++)
		if (rule[i].broken)
			return rule[i].text;
	return NULL;
}

static int
check(const struct cmd_args *a)
{
	static const char *const only[] = {"members", "offsets", "topology", "verbose", "state"};
	const char *text = broken_rule(a);
	int rc = 0;

	for (size_t i = 0; i < rk_countof(only) && !HAS("describe"); i++)
		if (HAS(only[i]) && !(HAS("list") && strcmp(only[i], "state") == 0))
			return cmd_say("Option(s) [%s] are unavailable given other options on the command line", only[i]);
	if ((rc = cmd_require(a, "bootstrap-server", NULL)) != 0 || (text != NULL && (rc = cmd_usage(a, text)) != 0)
	    || (HAS("reset-offsets") && (rc = cmd_groups_one_way(a)) != 0)
	    || (rc = cmd_exclude(a, "list", "members", "offsets", "topology", NULL)) != 0
	    || (rc = cmd_exclude(a, "group", "all-groups", "list", NULL)) != 0
	    || (rc = cmd_exclude(a, "input-topic", "list", "describe", "all-input-topics", "from-file", NULL)) != 0)
		return rc;
	return HAS("list") + HAS("describe") + HAS("delete") + HAS("reset-offsets") + HAS("delete-offsets") == 1 ? 0
	    : cmd_usage(a, "Command must include exactly one action: --list, --describe, --delete, --reset-offsets, or "
			   "--delete-offsets.");
}

static int
act(struct cmd_groups_job *j)
{
	const struct cmd_args *a = j->a;

	if (HAS("list"))
		return list(j);
	if (!cmd_groups_choose(j))
		return 1;
	return HAS("describe") ? cmd_streams_describe(j) : HAS("delete") ? delete_groups(j)
	    : HAS("delete-offsets") ? delete_offsets(j) : cmd_groups_reset(j);
}

static int
run(struct cmd_args *a)
{
	static const struct cmd_groups_kind kind = {.name = "streams", .topic = "input-topic", .broken = 1, .is = is,
	    .state = state_of, .committed = committed, .scope = scope, .executed = executed, .table = table};
	int rc = check(a);

	return rc != 0 ? rc : cmd_groups_run(a, &kind, act);
}

const struct cmd_spec cmd_streams_groups_spec = {
    .name = "streams-groups",
    .peer = "kafka-streams-groups",
    .style = CMD_JOPT,
    .opt = opts,
    .count = rk_countof(opts),
    .summary = "Lists, describes and deletes streams groups, and resets or deletes their offsets.",
    .about = "A streams group consists of the threads of a Kafka Streams application that has group.protocol=streams. "
        "Specify one of --list, --describe, --delete, --delete-offsets and --reset-offsets.\n.PP\n"
        "A group keeps its initial topology. To run another topology under the same application.id, stop the "
        "application and --delete the group. To reprocess all input, stop the application and run --reset-offsets "
        "--all-input-topics --to-earliest --delete-all-internal-topics --execute.\n.PP\n"
        CMD_GROUPS_EXIT_STATUS,
    .help_exit = 1,
    .bare_exit = 1,
    .run = run,
};
