/* streams_reset.c - rookery streams-application-reset: lets a Kafka Streams application process its input again.
 *
 * The topics to delete are chosen before anything changes, and are deleted last. */
#include "src/cmd/groups/streams_reset.h"

#define TEXT(s) (s).len, (s).at
#define TARGETS "to-offset", "to-datetime", "by-duration", "to-earliest", "to-latest", "from-file", "shift-by"

static const struct cmd_opt opts[] = {
    {"application-id", CMD_TEXT, CMD_REQUIRED, 0, 0, "id", NULL, "The application.id of the application."},
    {"bootstrap-server", CMD_TEXT, 0, 0, 0, "server to connect to", NULL, "Brokers to connect to: host:port,..."},
    {"by-duration", CMD_TEXT, 0, 0, 0, "duration", NULL,
	"Reset to this long before now, in the format PnDTnHnMnS, such as P1D or PT2H30M."},
    {"command-config", CMD_TEXT, 0, 0, 0, "file name", NULL,
	"Properties file with client configs, such as TLS and SASL settings."},
    {"config-file", CMD_TEXT, CMD_OLD, 0, 0, "file name", NULL, "Use --command-config instead."},
    {"dry-run", CMD_FLAG, 0, 0, 0, NULL, NULL, "Show the new offsets and the topics to delete, and change nothing."},
    {"force", CMD_FLAG, 0, 0, 0, NULL, NULL,
	"Remove members whose sessions have not expired yet. Stop all instances first. Not for group.protocol=streams."},
    {"from-file", CMD_TEXT, 0, 0, 0, "path to CSV file", NULL,
	"Reset to the offsets in a CSV file with a line topic,partition,offset for each input partition."},
    {"input-topics", CMD_TEXT, CMD_REPEAT, 0, 0, "topic,...", NULL, "The topics whose offsets are reset."},
    {"intermediate-topics", CMD_TEXT, CMD_REPEAT | CMD_OLD, 0, 0, "topic,...", NULL,
	"Topics that the application both writes and reads. Their offsets move to the end."},
    {"internal-topics", CMD_TEXT, CMD_REPEAT, 0, 0, "topic,...", NULL, "Delete only these internal topics."},
    {"shift-by", CMD_LONG, 0, 0, 0, "number-of-offsets", NULL,
	"Move the committed offset forward by this number, or backward if it is negative."},
    {"to-datetime", CMD_TEXT, 0, 0, 0, "datetime", NULL,
	"Reset to the first record at or after this time: YYYY-MM-DDThh:mm:ss.sss, in UTC unless a time zone follows."},
    {"to-earliest", CMD_FLAG, 0, 0, 0, NULL, NULL, "Reset to the earliest offset. This is the default."},
    {"to-latest", CMD_FLAG, 0, 0, 0, NULL, NULL, "Reset to the latest offset."},
    {"to-offset", CMD_LONG, 0, 0, 0, "offset", NULL,
	"Reset to this offset, or to the nearest valid one if it is out of range."},
};

static int
failed(const struct cmd_streams_reset *r)
{
	return cmd_fail(r->job.a, "%s", r->job.c.why);
}

/* --- topics */

static bool
has(const struct cmd_spots *topics, struct rk_str name)
{
	return cmd_spots_find(topics, name, -1) != NULL;
}

static struct cmd_spots
topics_of(struct cmd_groups_job *j, const char *option)
{
	struct cmd_spots topics = {0};
	const char *list;
	char **name;

	for (uint32_t i = 0; (list = cmd_nth(j->a, option, i)) != NULL; i++)
		for (uint32_t k = 0, count = cmd_split(&j->c.arena, list, ',', &name); k < count; k++)
			if (name[k][0] != '\0' && !has(&topics, rk_str_of(name[k]))) {
				cmd_spots_add(&j->c.arena, &topics, rk_str_of(name[k]), -1);
				cmd_spots_sort(&topics);
			}
	return topics;
}

static void
print_topics(const char *label, const struct cmd_spots *topics)
{
	printf("%s topics [", label);
	for (uint32_t i = 0; i < topics->count; i++)
		printf("%s%.*s", i == 0 ? "" : ", ", TEXT(topics->at[i].topic));
	puts("]");
}

static bool
is_internal(const struct cmd_streams_reset *r, struct rk_str topic)
{
	return has(&r->existing, topic) && !has(&r->input, topic) && !has(&r->intermediate, topic)
	    && cmd_streams_named_internal(topic, r->application);
}

/* The internal topics of the application "orders-v2" are also named like those of "orders". */
static int
check_owners(struct cmd_streams_reset *r)
{
	struct cmd_listed *group = NULL;
	uint32_t groups = 0;
	int status = 0;

	if (r->internal.count > 0 && !cmd_group_list(&r->job.c, NULL, NULL, &group, &groups))
		return failed(r);
	for (uint32_t g = 0; g < groups; g++)
		for (uint32_t i = 0; group[g].id.len > r->application.len && i < r->internal.count; i++)
			if (cmd_streams_named_internal(r->internal.at[i].topic, group[g].id))
				status = cmd_fail(r->job.a, "topic %.*s may belong to the application %.*s",
				    TEXT(r->internal.at[i].topic), TEXT(group[g].id));
	if (status == 0)
		return 0;
	print_topics("Inferred internal", &r->internal);
	return cmd_fail(r->job.a, "nothing was changed. Name the topics to delete with --internal-topics, or reset only the "
	    "offsets with rookery consumer-groups or streams-groups.");
}

static int
choose_topics(struct cmd_streams_reset *r)
{
	struct cmd_client *c = &r->job.c;
	struct rk_str *name;
	uint32_t names;

	r->input = topics_of(&r->job, "input-topics");
	r->intermediate = topics_of(&r->job, "intermediate-topics");
	r->internal = topics_of(&r->job, "internal-topics");
	if (!cmd_view_names(c, &name, &names))
		return failed(r);
	for (uint32_t i = 0; i < names; i++)
		cmd_spots_add(&c->arena, &r->existing, name[i], -1);
	cmd_spots_sort(&r->existing);
	for (uint32_t i = 0; i < r->internal.count; i++)
		if (!is_internal(r, r->internal.at[i].topic))
			return cmd_fail(r->job.a, "%.*s is not an internal topic of %s. --dry-run without --internal-topics lists them.",
			    TEXT(r->internal.at[i].topic), r->application.at);
	if (cmd_given(r->job.a, "internal-topics"))
		return r->internal.count > 0 ? 0 : cmd_fail(r->job.a, "--internal-topics names no topic");
	for (uint32_t i = 0; i < r->existing.count; i++)
		if (is_internal(r, r->existing.at[i].topic))
			cmd_spots_add(&c->arena, &r->internal, r->existing.at[i].topic, -1);
	return check_owners(r);
}

/* Returns their number. */
static uint32_t
print_missing(const struct cmd_streams_reset *r, const struct cmd_spots *topics, const char *kind, const char *label)
{
	uint32_t missing = 0;

	for (uint32_t i = 0; i < topics->count; i++) {
		if (has(&r->existing, topics->at[i].topic))
			continue;
		if (missing++ == 0)
			printf("Following %s topics are not found, skipping them\n", kind);
		printf("%s%.*s\n", label, TEXT(topics->at[i].topic));
	}
	return missing;
}

static int
delete_internal(struct cmd_streams_reset *r)
{
	print_topics(cmd_given(r->job.a, "internal-topics") ? "Deleting specified internal" : "Deleting inferred internal",
	    &r->internal);
	enum rk_err err = r->dry_run ? RK_OK : cmd_streams_delete_topics(&r->job.c, &r->internal);
	for (uint32_t i = 0; i < r->internal.count; i++)
		if (r->internal.at[i].err != RK_OK)
			cmd_fail(r->job.a, "topic %.*s: %s", TEXT(r->internal.at[i].topic), rk_err_name(r->internal.at[i].err));
	if (err != RK_OK)
		return cmd_fail(r->job.a, "not all internal topics are known to be deleted: %s", rk_err_text(err));
	puts("Done.");
	return 0;
}

/* --- members */

static int
check_streams_group(struct cmd_streams_reset *r)
{
	struct cmd_client *c = &r->job.c;
	struct cmd_streams_group g;

	if (!cmd_streams_ask(c, r->application, &g))
		return c->err == RK_GROUP_ID_NOT_FOUND || c->err == RK_UNSUPPORTED_VERSION ? 0 : failed(r);
	return g.told->members.len == 0 ? 0 : cmd_fail(r->job.a, "Streams group '%s' is still active. Stop all instances of "
	    "the application, and wait until their sessions expire.", r->application.at);
}

static int
ensure_inactive(struct cmd_streams_reset *r)
{
	struct cmd_group g = {.id = r->application};

	if (!cmd_group_describe(&r->job.c, &g))
		return r->job.c.err == RK_GROUP_ID_NOT_FOUND ? check_streams_group(r) : failed(r);
	if (g.members == 0)
		return 0;
	if (!cmd_given(r->job.a, "force"))
		return cmd_fail(r->job.a, "Consumer group '%s' is still active, for example on host %.*s. Stop all instances of "
		    "the application. Then wait until their sessions expire, or add --force.", g.id.at, TEXT(g.member[0].host));
	printf("Force deleting all active members in the group: %s\n", g.id.at);
	return r->dry_run || cmd_group_remove_members(&r->job.c, &g) ? 0 : failed(r);
}

/* --- the command */

static int
reset(struct cmd_streams_reset *r)
{
	if (cmd_streams_reset_read_target(r) != 0 || choose_topics(r) != 0 || ensure_inactive(r) != 0)
		return 1;
	if (r->dry_run)
		puts("----Dry run displays the actions which will be performed when running Streams Reset Tool----");
	if (r->input.count + r->intermediate.count == 0)
		puts("No input or intermediate topics specified. Skipping seek.");
	if (r->input.count > 0)
		print_topics("Reset-offsets for input", &r->input);
	if (r->intermediate.count > 0)
		print_topics("Seek-to-end for intermediate", &r->intermediate);
	uint32_t missing = print_missing(r, &r->input, "input", "Topic: ");
	missing += print_missing(r, &r->intermediate, "intermediate", "Topic:");
	return cmd_streams_reset_offsets(r) != 0 || delete_internal(r) != 0 || missing > 0;
}

static int
check_options(const struct cmd_args *a)
{
	static const char *const targets[] = {TARGETS};

	for (size_t i = 0; i < rk_countof(targets); i++)
		if (cmd_exclude(a, targets[i], TARGETS, (char *)NULL) != 0)
			return 1;
	if (cmd_require(a, "application-id", "bootstrap-server", (char *)NULL) != 0
	    || cmd_exclude(a, "config-file", "command-config", (char *)NULL) != 0)
		return 1;
	if (cmd_text(a, "application-id")[0] == '\0')
		return cmd_fail(a, "--application-id is empty");
	if (a->rest_count > 0) /* it may be an input topic that would otherwise be deleted */
		return cmd_fail(a, "unexpected argument \"%s\". Separate topics with commas and no spaces.", a->rest[0]);
	if (cmd_given(a, "config-file"))
		cmd_say("Option --config-file is deprecated. Use --command-config instead.");
	if (cmd_given(a, "intermediate-topics"))
		cmd_say("Option --intermediate-topics is deprecated.");
	return 0;
}

static int
run(struct cmd_args *a)
{
	static const struct cmd_groups_kind kind = {.name = "streams", .broken = 1, .needs_complete_rows = true};
	struct cmd_streams_reset r = {.job = {.kind = &kind, .a = a, .ids = 1}, .dry_run = cmd_given(a, "dry-run")};

	if (check_options(a) != 0)
		return 1;
	r.application = rk_str_of(cmd_text(a, "application-id"));
	r.job.id = &r.application;
	const char *config = cmd_text(a, cmd_given(a, "config-file") ? "config-file" : "command-config");
	int status = cmd_client_open(&r.job.c, cmd_text(a, "bootstrap-server"), config, false) ? reset(&r) : failed(&r);
	cmd_client_close(&r.job.c);
	return status;
}

const struct cmd_spec cmd_streams_application_reset_spec = {
    .name = "streams-application-reset",
    .peer = "kafka-streams-application-reset",
    .style = CMD_JOPT,
    .opt = opts,
    .count = rk_countof(opts),
    .summary = "Resets a stopped Kafka Streams application, so that it processes its input again.",
    .about = "Resets the offsets of --input-topics, and deletes the application's changelog, repartition and "
        "foreign-key join topics, which it recognizes by their names. This cannot be undone, so use --dry-run first. "
        "Output topics remain. An input topic that does not exist is skipped, and the exit status is then 1.\n.PP\n"
        "Before you start the application again, delete each instance's local state: call KafkaStreams.cleanUp(), or "
        "remove its folder in state.dir. Otherwise its results are wrong.",
    .odd_usage = true,
    .help_exit = 1,
    .bare_exit = 1,
    .run = run,
};
