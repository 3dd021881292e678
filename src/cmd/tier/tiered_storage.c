/* tiered_storage.c - rookery tiered-storage: its options, and which of them each action takes. */
#include "src/cmd/json_out.h"
#include "src/cmd/tier/session.h"

enum { TIMEOUT_MAX_S = 86400 };

static const struct cmd_opt opts[] = {
    {"accept-loss", CMD_FLAG, 0, 0, 0, NULL, NULL,
	"With --restore: also restore topics with missing or damaged objects, or with records older than retention.ms. With "
	"--partition, also remove the records that have replaced the history. With --take-ownership: accept the listed "
	"losses."},
    {"bootstrap-server", CMD_TEXT, CMD_REQUIRED, 0, 0, "server to connect to", NULL, "Brokers: host:port,..."},
    {"check", CMD_FLAG, 0, 0, 0, NULL, NULL,
	"Compare the object store with the cluster's metadata, and list missing, damaged and orphaned objects."},
    {"command-config", CMD_TEXT, 0, 0, 0, "command config property file", NULL,
	"Properties file with client configs, such as TLS and SASL settings."},
    {"config", CMD_TEXT, CMD_REPEAT, 0, 0, "key=value", NULL, "With --restore: override a topic config."},
    {"delete-config", CMD_TEXT, CMD_REPEAT, 0, 0, "key", NULL, "With --restore: leave out a saved topic config."},
    {"describe", CMD_FLAG, 0, 0, 0, NULL, NULL,
	"Show each tiered partition's offsets, local and remote size, and copy lag."},
    {"dry-run", CMD_FLAG, 0, 0, 0, NULL, NULL,
	"With --remove-orphans, --restore or --take-ownership: show what would happen, and change nothing."},
    {"include-unknown", CMD_FLAG, 0, 0, 0, NULL, NULL,
	"With --remove-orphans, and --topics or --topic-id: also delete topics that this cluster lacks, although it has "
	"not recorded their deletion. They can then no longer be restored."},
    CMD_JSON_OPTION_WITH("--describe or --check"),
    {"min-age", CMD_INT, 0, 0, 0, "seconds", "3600", "With --remove-orphans: keep objects that are newer than this."},
    {"partition", CMD_INT, 0, 0, 0, "index", NULL,
	"With --restore, and --topics or --topic-id for one existing topic: replace this partition's log with its abandoned "
	"remote history."},
    {"remove-orphans", CMD_FLAG, 0, 0, 0, NULL, NULL, "Delete the objects that --check lists as orphans."},
    {"replication-factor", CMD_INT, 0, 0, 0, "replicas", NULL,
	"With --restore: override the saved replication factor."},
    {"restore", CMD_FLAG, 0, 0, 0, NULL, NULL,
	"Create the topics that the object store has and the cluster lacks, with their records, offsets and configs."},
    {"server-config", CMD_TEXT, 0, 0, 0, "file", NULL,
	"A broker's server.properties, for the object store's settings. Required except with --describe."},
    {"take-ownership", CMD_FLAG, 0, 0, 0, NULL, NULL,
	"Alone or with --restore: take the whole key prefix from the cluster, or the copy of this cluster, that owns it. The "
	"owner must be shut down."},
    {"timeout", CMD_INT, 0, 0, 0, "seconds", "60", "How long each step may wait for the cluster."},
    {"topic-id", CMD_TEXT, CMD_REPEAT, 0, 0, "id", NULL, "Only the topic with this ID."},
    {"topics", CMD_TEXT, 0, 0, 0, "patterns", NULL,
	"Only these topics: comma-separated regular expressions, each matching whole names."},
    {"verify", CMD_FLAG, 0, 0, 0, NULL, NULL, "With --check: download every segment, and verify its checksums."},
};

static const char common[] = " bootstrap-server command-config timeout topic-id topics ";
static const struct action {
	const char *name;
	int (*run)(struct cmd_tier *);
	const char *options; /* each between spaces */
} actions[] = {
    {"describe", cmd_tier_describe, " json "},
    {"check", cmd_tier_check, " server-config verify json "},
    {"remove-orphans", cmd_tier_remove_orphans, " server-config dry-run min-age include-unknown "},
    {"partition", cmd_tier_restore_partition, " restore server-config dry-run accept-loss "},
    {"restore", cmd_tier_restore,
	" server-config dry-run take-ownership accept-loss config delete-config replication-factor "},
    {"take-ownership", cmd_tier_take_ownership, " server-config dry-run accept-loss "},
};

static int
check_options(const struct cmd_args *a, const struct action *action)
{
	char allowed[200];

	snprintf(allowed, sizeof allowed, "%s%s", common, action->options);
	if (cmd_allow_only(a, action->name, allowed) != 0)
		return 1;
	if (cmd_given(a, "partition") && (!cmd_given(a, "restore") || !(cmd_given(a, "topics") || cmd_given(a, "topic-id"))))
		return cmd_fail(a, "--partition requires --restore, and --topics or --topic-id");
	if (!cmd_given(a, "bootstrap-server"))
		return cmd_fail(a, "--%s requires --bootstrap-server", action->name);
	if (!cmd_given(a, "describe") && !cmd_given(a, "server-config"))
		return cmd_fail(a, "--%s requires --server-config with a broker's server.properties", action->name);
	if (cmd_given(a, "include-unknown") && !cmd_given(a, "topics") && !cmd_given(a, "topic-id"))
		return cmd_fail(a, "--include-unknown requires --topics or --topic-id");
	if (a->rest_count > 0)
		return cmd_fail(a, "an argument belongs to no option. Separate patterns with commas, and quote them: "
		    "--topics 'orders,logs-.*'");
	return 0;
}

static int
check_range(const struct cmd_args *a, const char *name, int min, int max)
{
	int64_t n = cmd_number(a, name, min);

	return n >= min && n <= max ? 0 : cmd_fail(a, "--%s must be between %d and %d", name, min, max);
}

static int
check_values(const struct cmd_args *a)
{
	struct rk_uuid id;
	const char *text;

	for (uint32_t i = 0; (text = cmd_nth(a, "config", i)) != NULL; i++)
		if (strchr(text, '=') == NULL)
			return cmd_fail(a, "--config %s is not of the form key=value", text);
	for (uint32_t i = 0; (text = cmd_nth(a, "topic-id", i)) != NULL; i++)
		if (!rk_uuid_parse(rk_str_of(text), &id))
			return cmd_fail(a, "--topic-id %s is not a topic ID of 22 characters", text);
	return check_range(a, "timeout", 1, TIMEOUT_MAX_S) || check_range(a, "min-age", 0, INT32_MAX)
	    || check_range(a, "replication-factor", 1, INT16_MAX) || check_range(a, "partition", 0, INT32_MAX);
}

static int
run(struct cmd_args *a)
{
	struct cmd_tier s = {.args = a, .timeout_ms = 1000 * cmd_number(a, "timeout", 0)};
	const struct action *action = actions;
	char why[200];

	while (action < actions + rk_countof(actions) && !cmd_given(a, action->name))
		action++;
	if (action == actions + rk_countof(actions))
		return cmd_usage(a, "Command must include exactly one action: --describe, --check, --remove-orphans, --restore or "
		    "--take-ownership.");
	if (check_options(a, action) != 0 || check_values(a) != 0)
		return 1;
	if (cmd_given(a, "topics") && (s.topics = cmd_regex_topics(cmd_text(a, "topics"), why, sizeof why)) == NULL)
		return cmd_fail(a, "--topics is not a regular expression: %s. Use .* for any text.", why);
	int status = cmd_tier_open(&s) ? action->run(&s) : 1;
	cmd_tier_close(&s);
	return status;
}

const struct cmd_spec cmd_tiered_storage_spec = {
    .name = "tiered-storage",
    .style = CMD_JOPT,
    .opt = opts,
    .count = rk_countof(opts),
    .summary = "Shows and checks tiered storage, removes orphaned objects, and restores topics from the object store.",
    .about = "All actions need a running cluster. Except for --describe, they also access the object store directly, "
	"with the settings and credentials of a broker.\n.PP\nThe exit status is 1 if a request fails, if --check finds "
	"missing, damaged or abandoned data or cannot check a partition, or if --restore refuses a topic. Orphans alone do "
	"not change it. An interrupted action can be repeated.",
    .bare_exit = 1,
    .run = run,
};
