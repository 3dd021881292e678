/* apply.c - rookery apply: its options, its output, and its attempts.
 *
 * An attempt connects, makes a plan, validates it, prints it, sends it, and waits until a new plan is empty. If
 * something that can pass gets in the way, the next attempt starts from the cluster's state again. That one rule covers
 * a cluster that is starting, a failover, and other runs at the same time. */
#include <sys/stat.h>
#include "src/cmd/apply/plan.h"
#include "src/cmd/client/request/retry.h"
#include "src/cmd/client/settings.h"
#include "src/cmd/json_out.h"

enum { PAUSE_MS = 200, PROGRESS_FIRST_MS = 2000, PROGRESS_MS = 10000 };

static const struct cmd_opt opts[] = {
    {"accept-loss", CMD_FLAG, 0, 0, 0, NULL, NULL,
	"Allow config changes that delete records, such as a lower retention.ms, and allow --prune to delete topics in a "
	"run that also creates topics."},
    {"bootstrap-server", CMD_TEXT, CMD_REQUIRED, 0, 0, "server to connect to", NULL, "Brokers: host:port,..."},
    {"command-config", CMD_TEXT, 0, 0, 0, "command config property file", NULL,
	"Properties file with client configs, such as TLS and SASL settings."},
    {"dry-run", CMD_FLAG, 0, 0, 0, NULL, NULL, "Validate and show the plan, and change nothing."},
    {"file", CMD_TEXT, CMD_REPEAT, 'f', 0, "path", NULL,
	"A YAML or JSON file, a folder with such files, or - for standard input."},
    {"generate-passwords", CMD_FLAG, 0, 0, 0, NULL, NULL,
	"With --secrets: generate the password of a new KafkaUser that has none, and save it as FOLDER/USER/password."},
    CMD_JSON_OPTION(0),
    {"keep", CMD_TEXT, 0, 0, 0, "regex", NULL,
	"With --prune: remove nothing from topics and users whose whole name matches this regular expression, such as "
	"my-.* or a|b. If it matches no name, nothing is deleted."},
    {"login-config", CMD_TEXT, 0, 0, 0, "file", NULL,
	"Client configs, with bootstrap.servers, for a SCRAM listener on which passwords are checked. Default: the "
	"command's own listener."},
    {"prune", CMD_TEXT, CMD_REPEAT, 0, 0, "kinds", NULL,
	"Delete what the files do not declare. A list of: topics; users; acls, of the principals in the files; configs, "
	"which are the config overrides and quotas of the topics and users in the files."},
    {"secrets", CMD_TEXT, 0, 0, 0, "folder", NULL,
	"Read the Secrets that KafkaUsers refer to, and that the input lacks, from the files FOLDER/SECRET/KEY."},
    {"strimzi-cluster", CMD_TEXT, 0, 0, 0, "name", NULL,
	"Require the label strimzi.io/cluster, and skip the manifests in which it has another value."},
    {"timeout", CMD_INT, 0, 0, 0, "seconds", "60",
	"How long to wait for a cluster that is starting or makes no progress."},
};

static const char *const prune_kinds[CMD_PRUNE_KINDS] = {"topics", "users", "acls", "configs"};
static const struct {
	const char *verb, *type, *noun;
} words[CMD_APPLY_ACTIONS] = {
    [CMD_CREATE_TOPIC] = {"create", "topic", "topic"},
    [CMD_ADD_PARTITIONS] = {"alter", "partitions", "topic"},
    [CMD_ALTER_CONFIGS] = {"alter", "configs", "topic"},
    [CMD_ALTER_QUOTAS] = {"alter", "quotas", "quotas of"},
    [CMD_CREATE_DENY] = {"create", "acl", "ACL for"},
    [CMD_CREATE_ALLOW] = {"create", "acl", "ACL for"},
    [CMD_SET_PASSWORD] = {"set", "password", "password of"},
    [CMD_DELETE_PASSWORD] = {"delete", "password", "password of"},
    [CMD_DELETE_ACL] = {"delete", "acl", "ACL for"},
    [CMD_DELETE_TOPIC] = {"delete", "topic", "topic"},
};

struct run {
	struct cmd_apply s;
	struct cmd_props props;
	struct cmd_retry retry;
	int64_t progress_ms;
	struct rk_set shown; /* the changes of all plans so far, by key_of */
	bool planned, sent;
};

/* --- output */

static void
print_messages(const struct cmd_args *a, struct cmd_apply_messages *m, const char *prefix)
{
	fflush(stdout);
	for (uint32_t i = 0; i < m->count && i < CMD_APPLY_MESSAGES_MAX; i++)
		cmd_fail(a, "%s%s", prefix, m->text[i]);
	if (m->count > CMD_APPLY_MESSAGES_MAX)
		cmd_fail(a, "%sand %u more", prefix, m->count - CMD_APPLY_MESSAGES_MAX);
	m->count = 0;
}

static const char *
line_of(struct cmd_apply *s, enum cmd_apply_action action, const struct cmd_apply_change *c)
{
	const char *mark = c->loss_unknown ? "; MAY DELETE RECORDS, depending on the cluster's default: "
	    : "; DELETES RECORDS: ";

	return rk_arena_print(&s->client.arena, "%s %s %s: %s%s%s", words[action].verb, words[action].noun, c->name, c->detail,
	    c->loss == NULL ? "" : mark, c->loss == NULL ? "" : c->loss).at;
}

/* With the ID, because a topic that has been created again is another topic. */
static struct rk_str
key_of(struct cmd_apply *s, const char *line, const struct cmd_apply_change *c)
{
	uint64_t id[2];

	memcpy(id, &c->topic_id, sizeof id);
	return rk_arena_print(&s->client.arena, "%" PRIx64 " %" PRIx64 " %s", id[0], id[1], line);
}

static void
print_change(struct run *r, enum cmd_apply_action action, const struct cmd_apply_change *c)
{
	const char *line = line_of(&r->s, action, c);
	struct rk_str key = key_of(&r->s, line, c);

	if (rk_set_find(&r->shown, key, 0) != NULL)
		return;
	rk_set_add(&r->shown, rk_arena_str(&r->s.in.arena, key), 0);
	if (!cmd_out_json())
		puts(line);
	cmd_out_object(NULL);
	cmd_out_text("action", words[action].verb);
	cmd_out_text("type", words[action].type);
	cmd_out_text("name", c->name);
	cmd_out_text("detail", c->detail);
	cmd_out_bool("removes", c->removes);
	cmd_out_bool("deletes_records", c->loss != NULL);
	cmd_out_text("file", c->at.file);
	cmd_out_known("line", c->at.line > 0 ? (int64_t)c->at.line : -1);
	cmd_out_end();
}

static void
note_unlisted(struct cmd_apply *s, int kind)
{
	static const char *const nouns[CMD_PRUNE_KINDS] = {"topics", "users", "ACLs", "configs and quotas"};
	const struct cmd_apply_unlisted *u = &s->unlisted[kind];
	const char *names = u->name[0];

	for (uint32_t i = 1; i < u->names; i++)
		names = rk_arena_print(&s->client.arena, "%s, %s", names, u->name[i]).at;
	if (u->count > 0)
		cmd_apply_note(&s->in, (struct cmd_line){0}, "%s that the files do not list remain: %u (%s%s%s). --prune %s "
		    "removes them", nouns[kind], u->count, kind >= CMD_PRUNE_ACLS ? "of " : "", names,
		    u->names == rk_countof(u->name) && u->count > u->names ? ", ..." : "", prune_kinds[kind]);
}

static void
print_plan(struct run *r)
{
	struct cmd_apply *s = &r->s;

	for (enum cmd_apply_action action = 0; action < CMD_APPLY_ACTIONS; action++)
		for (uint32_t i = 0; i < s->plan[action].count; i++)
			print_change(r, action, &s->plan[action].at[i]);
	for (int kind = 0; kind < CMD_PRUNE_KINDS; kind++)
		note_unlisted(s, kind);
	if (!r->planned)
		print_messages(s->args, &s->in.notes, "note: ");
	r->planned = true;
	fflush(stdout);
}

static void
print_summary(const struct run *r)
{
	uint32_t count = r->shown.count;

	if (count == 0)
		puts("Nothing to change.");
	else if (cmd_given(r->s.args, "dry-run"))
		printf("Dry run: %u change%s not applied.\n", count, count == 1 ? " was" : "s were");
	else
		printf("Applied %u change%s.\n", count, count == 1 ? "" : "s");
}

/* --- attempts */

/* A --keep without a match is probably a glob or a list, and protects nothing. The guards of refuse_losses judge a
 * whole plan. A later plan is only the rest of it, so it may remove nothing new. */
static void
refuse_removals(struct run *r)
{
	struct cmd_apply *s = &r->s;

	for (enum cmd_apply_action action = 0; action < CMD_APPLY_ACTIONS; action++)
		for (uint32_t i = 0; i < s->plan[action].count; i++) {
			const struct cmd_apply_change *c = &s->plan[action].at[i];
			if (c->removes && s->keep != NULL && !s->keep_matches) {
				cmd_apply_error(&s->in, (struct cmd_line){0}, "--prune is refused, because --keep matches "
				    "no name in the cluster. It is a regular expression for whole names: write my-.* "
				    "for a prefix, and a|b for a list");
				return;
			}
			const char *line = c->removes && r->sent ? line_of(s, action, c) : NULL;
			if (line != NULL && rk_set_find(&r->shown, key_of(s, line, c), 0) == NULL)
				cmd_apply_error(&s->in, c->at, "the cluster changed during the run, and this removal was not in the "
				    "plan: %s. Check it with --dry-run", line);
		}
}

static bool
make_plan(struct run *r)
{
	struct cmd_apply *s = &r->s;

	for (enum cmd_apply_action action = 0; action < CMD_APPLY_ACTIONS; action++)
		s->plan[action].count = 0;
	memset(s->unlisted, 0, sizeof s->unlisted);
	s->in.notes.count = 0;
	cmd_client_forget(&s->client);
	if (!cmd_apply_plan_topics(s) || !cmd_apply_plan_access(s))
		return false;
	refuse_removals(r);
	return !s->client.arena.over || cmd_client_fail(&s->client, RK_NO_MEMORY, "the plan does not fit in memory");
}

/* A misspelled name looks like one topic to create and one to delete. */
static void
refuse_losses(struct cmd_apply *s)
{
	const struct cmd_apply_changes *altered = &s->plan[CMD_ALTER_CONFIGS];
	const struct cmd_apply_changes *created = &s->plan[CMD_CREATE_TOPIC], *deleted = &s->plan[CMD_DELETE_TOPIC];

	for (uint32_t i = 0; i < altered->count; i++)
		if (altered->at[i].loss != NULL)
			cmd_apply_error(&s->in, altered->at[i].at, "this change can delete records of %s: %s. Confirm it with "
			    "--accept-loss", altered->at[i].name, altered->at[i].loss);
	if (created->count > 0 && deleted->count > 0)
		cmd_apply_error(&s->in, created->at[0].at, "the plan creates %s and deletes %s. If no name is misspelled, "
		    "confirm it with --accept-loss", created->at[0].name, deleted->at[0].name);
}

static bool
pause_for(struct run *r, const char *why)
{
	char line[800];

	snprintf(line, sizeof line, "Waiting for the cluster: %s", why);
	return cmd_retry_pause(&r->retry, line);
}

static void
restart_timeout(struct run *r)
{
	r->retry.deadline_ms = cmd_now_ms() + 1000 * cmd_number(r->s.args, "timeout", 60);
}

/* Brokers learn of a change a moment after the controller has accepted it. */
static bool
await_changes(struct run *r)
{
	struct cmd_apply *s = &r->s;

	while (make_plan(r)) {
		enum cmd_apply_action action = 0;
		while (action < CMD_APPLY_ACTIONS && s->plan[action].count == 0)
			action++;
		if (action == CMD_APPLY_ACTIONS || s->in.errors.count > 0)
			return true;
		const struct cmd_apply_change *c = s->plan[action].at;
		const char *why = rk_arena_print(&s->client.arena, "the broker does not show an accepted change: %s %s %s: %s",
		    words[action].verb, words[action].noun, c->name, c->detail).at;
		if (!pause_for(r, why))
			return !cmd_apply_error(&s->in, c->at, "%s. The broker is behind, or another program changed it again", why);
	}
	return false;
}

/* True: the work is done, or the input has errors. Otherwise the obstacle or the client has the reason. */
static bool
attempt(struct run *r)
{
	struct cmd_apply *s = &r->s;
	uint32_t accepted = s->accepted;

	s->obstacle = NULL;
	if (!cmd_client_open_as(&s->client, cmd_text(s->args, "bootstrap-server"), &r->props, false) || !make_plan(r)
	    || !cmd_apply_send(s, true) || s->obstacle != NULL || s->in.errors.count > 0)
		return s->in.errors.count > 0;
	print_plan(r);
	if (!cmd_given(s->args, "accept-loss"))
		refuse_losses(s);
	if (s->in.errors.count > 0 || cmd_given(s->args, "dry-run") || r->shown.count == 0)
		return true;
	r->sent = true;
	bool responded = cmd_apply_send(s, false);
	if (s->accepted > accepted)
		restart_timeout(r);
	return s->in.errors.count > 0 || (responded && s->obstacle == NULL && await_changes(r));
}

static void
reconcile(struct run *r)
{
	struct cmd_apply *s = &r->s;

	r->progress_ms = cmd_now_ms() + PROGRESS_FIRST_MS;
	r->retry = (struct cmd_retry){.pause_ms = PAUSE_MS, .progress_ms = &r->progress_ms,
	    .progress_interval_ms = PROGRESS_MS};
	restart_timeout(r);
	for (bool done = false; !done; cmd_client_close(&s->client)) {
		if ((done = attempt(r)))
			continue;
		const char *why = s->obstacle != NULL ? s->obstacle : s->client.why;
		bool may_pass = s->obstacle != NULL || cmd_is_connection_error(s->client.err) || rk_err_retriable(s->client.err);
		if ((done = !may_pass || !pause_for(r, why)))
			cmd_apply_error(&s->in, (struct cmd_line){0}, "%s%s", why, may_pass ? " (--timeout has passed)" : "");
	}
}

/* --- the command line */

static int
read_prune(struct cmd_apply *s)
{
	const char *list;
	char **piece, why[200];

	for (uint32_t i = 0; (list = cmd_nth(s->args, "prune", i)) != NULL; i++)
		for (uint32_t k = 0, count = cmd_split(&s->in.arena, list, ',', &piece); k < count; k++) {
			int kind = 0;
			while (kind < CMD_PRUNE_KINDS && strcasecmp(piece[k], prune_kinds[kind]) != 0)
				kind++;
			if (kind == CMD_PRUNE_KINDS)
				return cmd_fail(s->args, "--prune takes a list of topics, users, acls and configs, not \"%.100s\"", piece[k]);
			s->prune[kind] = true;
		}
	if (cmd_given(s->args, "keep") && (s->keep = cmd_regex_new(cmd_text(s->args, "keep"), why, sizeof why)) == NULL)
		return cmd_fail(s->args, "--keep is not a regular expression: %s", why);
	return 0;
}

static int
read_options(struct run *r)
{
	const struct cmd_args *a = r->s.args;
	const char *login = cmd_text(a, "login-config"), *secrets = cmd_text(a, "secrets");
	struct stat st;

	if (!cmd_given(a, "file") || a->rest_count > 0)
		return cmd_fail(a, "put --file before each file or folder, or use --file - for standard input");
	if (cmd_require(a, "bootstrap-server", (const char *)NULL) != 0)
		return 1;
	if (cmd_given(a, "generate-passwords") && secrets == NULL)
		return cmd_fail(a, "--generate-passwords requires --secrets, the folder in which they are saved");
	int wrong = secrets == NULL ? 0 : stat(secrets, &st) != 0 ? errno : S_ISDIR(st.st_mode) ? 0 : ENOTDIR;
	if (wrong != 0 && (wrong != ENOENT || !cmd_given(a, "generate-passwords")))
		return cmd_fail(a, "cannot use the --secrets folder %s: %s. Correct the path, or remove the option", secrets,
		    strerror(wrong));
	if (cmd_number(a, "timeout", 60) < 1)
		return cmd_fail(a, "--timeout must be at least 1 second");
	if (read_prune(&r->s) != 0 || !cmd_props_from(a, &r->props, cmd_text(a, "command-config"))
	    || !cmd_props_from(a, &r->s.login, login != NULL ? login : cmd_text(a, "command-config")))
		return 1;
	cmd_settings_warn(&r->props);
	cmd_props_unquote(&r->s.login);
	if (login == NULL || cmd_props_get(&r->s.login, "bootstrap.servers") == NULL)
		cmd_props_set(&r->s.login, "bootstrap.servers", cmd_text(a, "bootstrap-server"));
	return 0;
}

/* An input that lacks a whole kind, or has an empty part, is more likely broken than a request to delete everything. */
static void
check_input(struct cmd_apply *s)
{
	struct cmd_apply_input *in = &s->in;
	const uint32_t declared[CMD_PRUNE_KINDS] = {in->topics, in->users, in->acls, in->topics + in->users};

	if (in->topics + in->users + in->acls == 0)
		cmd_apply_error(in, (struct cmd_line){0}, "the input declares no topic, user or ACL");
	for (int kind = 0; kind < CMD_PRUNE_KINDS && in->errors.count == 0; kind++)
		if (s->prune[kind] && in->empty_file != NULL)
			cmd_apply_error(in, (struct cmd_line){in->empty_file, 0}, "--prune is refused, because this input "
			    "declares nothing; restore its content, or leave it out");
		else if (s->prune[kind] && declared[kind] == 0)
			cmd_apply_error(in, (struct cmd_line){0}, "--prune %s is refused, because the input declares none",
			    prune_kinds[kind]);
}

static int
apply(struct run *r)
{
	struct cmd_apply *s = &r->s;
	const struct cmd_args *a = s->args;
	const char *path;

	s->in.strimzi_cluster = cmd_text(a, "strimzi-cluster");
	for (uint32_t i = 0; (path = cmd_nth(a, "file", i)) != NULL; i++)
		cmd_apply_load(&s->in, path);
	cmd_apply_find_passwords(&s->in, cmd_text(a, "secrets"));
	if (s->in.errors.count == 0)
		check_input(s);
	print_messages(a, &s->in.notes, "note: ");
	cmd_out_array("changes");
	if (s->in.errors.count == 0)
		reconcile(r);
	cmd_out_end();
	cmd_out_bool("applied", s->in.errors.count == 0 && !cmd_given(a, "dry-run"));
	if (s->in.errors.count > 0) {
		if (r->planned)
			cmd_out_keep();
		print_messages(a, &s->in.errors, "");
		return cmd_fail(a, r->sent ? "the plan may be applied in part; run the command again to finish it"
		    : "nothing was changed");
	}
	if (!cmd_out_json())
		print_summary(r);
	return 0;
}

static int
run(struct cmd_args *a)
{
	struct run r = {.s.args = a};

	cmd_apply_input_init(&r.s.in);
	r.shown = rk_set_make(&r.s.in.arena, 0);
	int status = read_options(&r) != 0 ? 1 : apply(&r);
	for (enum cmd_apply_action action = 0; action < CMD_APPLY_ACTIONS; action++)
		rk_mem_put(r.s.plan[action].at);
	if (r.s.keep != NULL)
		cmd_regex_free(r.s.keep);
	cmd_props_free(&r.props);
	cmd_props_free(&r.s.login);
	cmd_apply_input_free(&r.s.in);
	return status;
}

const struct cmd_spec cmd_apply_spec = {
    .name = "apply",
    .style = CMD_JOPT,
    .opt = opts,
    .count = rk_countof(opts),
    .summary = "Creates and changes topics, users and ACLs as YAML or JSON files declare them.",
    .about = "The files have lists of topics, users and acls, or Strimzi's KafkaTopic and KafkaUser manifests. The "
	"command validates all changes, prints them, and applies them. A second run changes nothing. Nothing is deleted "
	"without --prune, and no records are deleted by a config change without --accept-loss.\n.PP\n"
	"The command waits for a cluster that is starting, and several copies can run at once. It exits with 1 if the "
	"input has an error, which it names with its file and line, or if a change fails.",
    .bare_exit = 1,
    .run = run,
};
