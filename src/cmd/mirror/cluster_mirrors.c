/* cluster_mirrors.c - rookery cluster-mirrors: its options, and which of them each action takes. */
#include "src/cmd/json_out.h"
#include "src/cmd/mirror/session.h"
#include "src/config/mirror.h"

enum { TIMEOUT_S = 60, PLANNED_TIMEOUT_S = 300, TIMEOUT_MAX_S = 86400 };

static const struct cmd_opt opts[] = {
    {"accept-loss", CMD_FLAG, 0, 0, 0, NULL, NULL,
	"With --recover: follow the source over a divergence, or over records that its retention or compaction removed. "
	"Truncated records are set aside in .cut files. With --fail-back, --undo-stop or --planned: accept the loss that "
	"--dry-run names."},
    {"add-config", CMD_TEXT, CMD_REPEAT, 0, 0, "key=value,...", NULL,
	"With --alter: set mirror configs, such as throttled.rate=50M."},
    {"alter", CMD_FLAG, 0, 0, 0, NULL, NULL, "Change a mirror's configs. Keys that are not given keep their values."},
    {"bootstrap-server", CMD_TEXT, CMD_REQUIRED, 0, 0, "server to connect to", NULL,
	"Brokers of the destination cluster: host:port,..."},
    {"command-config", CMD_TEXT, 0, 0, 0, "command config property file", NULL,
	"Properties file with client configs for the destination, such as TLS and SASL settings."},
    {"confirm-configs", CMD_FLAG, 0, 0, 0, NULL, NULL,
	"After a failover: apply the retention and compaction configs that the source has not confirmed."},
    {"create", CMD_FLAG, 0, 0, 0, NULL, NULL,
	"Check the source and create a mirror of it. No topic is copied before --start."},
    {"delete", CMD_FLAG, 0, 0, 0, NULL, NULL,
	"Delete a mirror whose topics are all stopped. The topics remain. Names those that stay read-only at the source."},
    {"delete-config", CMD_TEXT, CMD_REPEAT, 0, 0, "key,...", NULL,
	"With --alter: reset mirror configs to their defaults."},
    {"describe", CMD_FLAG, 0, 0, 0, NULL, NULL,
	"Show each partition's state, offsets and lag, and the mirror's problems."},
    {"dry-run", CMD_FLAG, 0, 0, 0, NULL, NULL,
	"With --start or --stop: show what would be lost or changed, and change nothing."},
    {"exclude", CMD_TEXT, CMD_REPEAT, 0, 0, "patterns", NULL,
	"With --start: add these patterns to the mirror's topics.exclude. With --stop: leave out the topics that match."},
    {"fail-back", CMD_FLAG, 0, 0, 0, NULL, NULL,
	"With --start: turn topics that failed over to the source into its mirrors, and drop the records that it lacks."},
    {"failed", CMD_FLAG, 0, 0, 0, NULL, NULL, "With --describe: only partitions that have a problem or no leader."},
    {"flow", CMD_TEXT, 0, 0, 0, "source->target", NULL,
	"The flow to read from a MirrorMaker 2 file that enables several."},
    {"force", CMD_FLAG, 0, 0, 0, NULL, NULL,
	"With --create or --alter: continue although the check of the source fails."},
    {"if-confirmed", CMD_FLAG, 0, 0, 0, NULL, NULL,
	"Has no effect: --delete always fails while retention or compaction is suspended."},
    CMD_JSON_OPTION_WITH("--list or --describe"),
    {"keep-source-writable", CMD_FLAG, 0, 0, 0, NULL, NULL,
	"With --planned: do not make the topics of a rookery source read-only."},
    {"list", CMD_FLAG, 0, 0, 0, NULL, NULL, "List the mirrors."},
    {"mirror", CMD_TEXT, 0, 0, 0, "name", NULL, "The mirror's name."},
    {"mirror-config", CMD_TEXT, 0, 0, 0, "file", NULL,
	"With --create or --alter: a properties file with the source's bootstrap.servers and other mirror configs, or a "
	"MirrorMaker 2 properties file."},
    {"pause", CMD_FLAG, 0, 0, 0, NULL, NULL, "Suspend copying. The topics stay read-only."},
    {"planned", CMD_FLAG, 0, 0, 0, NULL, NULL,
	"With --stop: first wait until there is no lag, no open transaction and no consumer at the source, and sync the "
	"offsets once more. The topics of a rookery source become read-only. Stop the producers first."},
    {"quiet-period", CMD_INT, 0, 0, 0, "seconds", NULL,
	"With --planned: how long source topics that stay writable must get no records. The default is 10."},
    {"recover", CMD_FLAG, 0, 0, 0, NULL, NULL, "Retry failed partitions."},
    {"resume", CMD_FLAG, 0, 0, 0, NULL, NULL, "Continue copying paused topics."},
    {"reverse", CMD_TEXT, 0, 0, 0, "name", NULL,
	"With --planned: then start this mirror of the source cluster, so that it copies the topics back. The command can "
	"be repeated after an interruption."},
    {"source-bootstrap-server", CMD_TEXT, 0, 0, 0, "servers", NULL,
	"With --reverse: brokers of the source cluster: host:port,..."},
    {"source-command-config", CMD_TEXT, 0, 0, 0, "file", NULL,
	"With --reverse: properties file with client configs for the source. --command-config is not used there."},
    {"start", CMD_FLAG, 0, 0, 0, NULL, NULL,
	"Mirror the source's topics that match --topics, now and when they are created."},
    {"stop", CMD_FLAG, 0, 0, 0, NULL, NULL,
	"Fail over: end mirroring and make the topics writable. This does not need the source."},
    {"timeout", CMD_INT, 0, 0, 0, "seconds", NULL,
	"How long each step may wait. The default is 60, or 300 with --planned."},
    {"topics", CMD_TEXT, CMD_REPEAT, 0, 0, "patterns", NULL,
	"Comma-separated regular expressions, each matching whole topic names. '.*' selects all topics."},
    {"undo-stop", CMD_FLAG, 0, 0, 0, NULL, NULL,
	"With --start: continue mirroring stopped topics where the copy ended, and drop the records written here since."},
};

static const struct action {
	const char *name;
	int (*run)(struct cmd_mirror_session *);
	const char *required, *optional; /* option names, each between spaces */
} actions[] = {
    {"create", cmd_mirror_create, " mirror mirror-config ", " flow force "},
    {"alter", cmd_mirror_alter, " mirror ", " mirror-config flow force add-config delete-config "},
    {"start", cmd_mirror_start, " mirror topics ", " exclude dry-run fail-back undo-stop accept-loss "},
    {"stop", cmd_mirror_stop, " mirror topics ",
	" planned exclude dry-run accept-loss keep-source-writable quiet-period reverse source-bootstrap-server "
	"source-command-config "},
    {"confirm-configs", cmd_mirror_confirm, " mirror topics ", ""},
    {"pause", cmd_mirror_pause, " mirror topics ", ""},
    {"resume", cmd_mirror_resume, " mirror topics ", ""},
    {"recover", cmd_mirror_recover, " mirror topics ", " accept-loss "},
    {"list", cmd_mirror_list, "", " mirror json "},
    {"describe", cmd_mirror_describe, "", " mirror topics failed json "},
    {"delete", cmd_mirror_delete, " mirror ", " if-confirmed "},
};

static bool
is_listed(const char *list, const char *option)
{
	char word[40];

	snprintf(word, sizeof word, " %s ", option);
	return strstr(list, word) != NULL;
}

static int
check_combinations(const struct cmd_args *a)
{
	static const char *const planned_only[] = {"accept-loss", "keep-source-writable", "quiet-period", "reverse"};
	static const char *const not_reversed[] = {"exclude", "keep-source-writable", "quiet-period"};
	int64_t quiet = cmd_number(a, "quiet-period", 1);

	for (uint32_t i = 0; i < rk_countof(planned_only); i++)
		if (cmd_given(a, "stop") && cmd_given(a, planned_only[i]) && !cmd_given(a, "planned"))
			return cmd_fail(a, "--stop takes --%s only with --planned", planned_only[i]);
	for (uint32_t i = 0; i < rk_countof(not_reversed); i++)
		if (cmd_given(a, "reverse") && cmd_given(a, not_reversed[i]))
			return cmd_fail(a, "--%s cannot be used with --reverse", not_reversed[i]);
	if (cmd_given(a, "reverse") && !cmd_given(a, "source-bootstrap-server"))
		return cmd_fail(a, "--reverse requires --source-bootstrap-server");
	if (!cmd_given(a, "reverse") && (cmd_given(a, "source-bootstrap-server") || cmd_given(a, "source-command-config")))
		return cmd_fail(a, "--source-bootstrap-server and --source-command-config require --reverse");
	if (cmd_given(a, "fail-back") && cmd_given(a, "undo-stop"))
		return cmd_fail(a, "--fail-back cannot be used with --undo-stop");
	if (quiet < 1 || quiet > TIMEOUT_MAX_S)
		return cmd_fail(a, "--quiet-period must be between 1 and %d seconds", TIMEOUT_MAX_S);
	return 0;
}

/* An option that does not apply is an error: --pause --dry-run must not pause. */
static int
check_options(const struct cmd_args *a, const struct action *action)
{
	int64_t timeout = cmd_number(a, "timeout", TIMEOUT_S);

	for (uint32_t i = 0; i < rk_countof(opts); i++) {
		const char *name = opts[i].name;
		bool required = is_listed(action->required, name) || (opts[i].flags & CMD_REQUIRED) != 0;
		if (required && !cmd_given(a, name))
			return cmd_fail(a, "--%s requires --%s", action->name, name);
		if (cmd_given(a, name) && !required && strcmp(name, action->name) != 0 && !is_listed(action->optional, name)
		    && !is_listed(" command-config timeout ", name))
			return cmd_fail(a, "--%s cannot be used with --%s", name, action->name);
	}
	if (a->rest_count > 0)
		return cmd_fail(a, "an argument belongs to no option. Separate patterns with commas, and quote them so that "
		    "the shell does not expand them: --topics 'orders,logs-.*'");
	if (cmd_given(a, "flow") && !cmd_given(a, "mirror-config"))
		return cmd_fail(a, "--flow requires --mirror-config");
	if (check_combinations(a) != 0)
		return 1;
	if (timeout < 1 || timeout > TIMEOUT_MAX_S)
		return cmd_fail(a, "--timeout must be between 1 and %d seconds", TIMEOUT_MAX_S);
	return 0;
}

static int
read_patterns(const struct cmd_args *a, const char *option, struct cmd_patterns *to)
{
	uint32_t text_cap = 0, regex_cap = 0;
	struct rk_str pattern;
	char error[300];

	for (uint32_t i = 0; cmd_nth(a, option, i) != NULL; i++)
		for (struct rk_str list = rk_str_of(cmd_nth(a, option, i)); conf_mirror_next_pattern(&list, &pattern);) {
			char *text = rk_mem_str(pattern.at, (size_t)pattern.len);
			struct cmd_regex *regex = cmd_regex_new(text, error, sizeof error);
			rk_mem_put(text);
			if (regex == NULL)
				return cmd_fail(a, "--%s: %s", option, error);
			uint32_t n = (uint32_t)to->len++;
			*(struct rk_str *)rk_mem_room((void **)&to->at, n, &text_cap, sizeof pattern) = pattern;
			*(struct cmd_regex **)rk_mem_room((void **)&to->compiled, n, &regex_cap, sizeof regex) = regex;
		}
	return cmd_given(a, option) && to->len == 0 ? cmd_fail(a, "--%s needs at least one pattern", option) : 0;
}

static void
free_patterns(struct cmd_patterns *p)
{
	for (int32_t i = 0; i < p->len; i++)
		cmd_regex_free(p->compiled[i]);
	rk_mem_put(p->compiled);
	rk_mem_put(p->at);
}

static int
run(struct cmd_args *a)
{
	struct cmd_mirror_session s = {.args = a, .name = cmd_text(a, "mirror")};
	const struct action *action = NULL;
	int status = 1;

	for (uint32_t i = 0; i < rk_countof(actions) && action == NULL; i++)
		if (cmd_given(a, actions[i].name))
			action = &actions[i];
	if (action == NULL)
		return cmd_usage(a, "Command must include exactly one action: --create, --alter, --start, --stop, --pause, "
		    "--resume, --recover, --confirm-configs, --list, --describe or --delete.");
	if (check_options(a, action) == 0 && read_patterns(a, "topics", &s.topics) == 0
	    && read_patterns(a, "exclude", &s.exclude) == 0) {
		s.timeout_ms = 1000 * cmd_number(a, "timeout", cmd_given(a, "planned") ? PLANNED_TIMEOUT_S : TIMEOUT_S);
		rk_arena_init(&s.arena, (size_t)1 << 30);
		status = cmd_mirror_connect(&s) ? action->run(&s) : cmd_mirror_failed(&s);
		cmd_client_close(&s.client);
		rk_arena_free(&s.arena);
	}
	free_patterns(&s.topics);
	free_patterns(&s.exclude);
	return status;
}

const struct cmd_spec cmd_cluster_mirrors_spec = {
    .name = "cluster-mirrors",
    .style = CMD_JOPT,
    .opt = opts,
    .count = rk_countof(opts),
    .summary = "Mirrors topics from another cluster at the same offsets, and fails over to them.",
    .about = "Run this command against the destination cluster. Its brokers copy records, topic configs and group "
	"offsets from the source, which is Apache Kafka 2.1 or later, or rookery. A mirror topic is read-only until it "
	"is stopped.\n.PP\nThe exit status is 1 if a request or a topic is refused, or if a step times out. "
	"Progress goes to standard error.",
    .bare_exit = 1,
    .run = run,
};
