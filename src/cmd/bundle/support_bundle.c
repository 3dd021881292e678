/* support_bundle.c - rookery cluster support-bundle: the output of read-only commands and of the nodes' HTTP routes,
 * in one archive.
 *
 * Each item is a job of its own (jobs.h), so an item that hangs during an outage delays no other.
 * Nothing here fetches records or reads a node's files, and the nodes never return sensitive configs. */
#include <sys/stat.h>
#include "base/formats/escape.h"
#include "base/version/version.h"
#include "protocol/gen/describe_cluster.h"
#include "src/cmd/bundle/archive.h"
#include "src/cmd/client/view.h"
#include "src/cmd/bundle/jobs.h"
#include "src/cmd/ops/quotas.h"
#include "src/cmd/bundle/support_bundle.h"

enum { TIMEOUT_MAX_S = 3600, NODES_MAX = 1000, ENDPOINTS_MAX = 100, WORDS_MAX = 16, REASON_MAX = 300, PAGE = 2000 };
enum { TIMEOUT_S = 30 };
enum target { BROKERS = 1, CONTROLLERS = 2, EITHER = 3 };

/* With both kinds of bootstrap addresses, a command that accepts either uses the brokers. */
static const struct {
	const char *file, *command;
	enum target target;
} commands[] = {
	{ "doctor", "cluster doctor --sample 2", EITHER },
	{ "quorum-status", "metadata-quorum describe --status", EITHER },
	{ "quorum-replication", "metadata-quorum describe --replication", EITHER },
	{ "features", "features describe", EITHER },
	{ "topics", "topics --describe", BROKERS },
	{ "topic-configs", "configs --describe --entity-type topics", BROKERS },
	{ "reassignments", "reassign-partitions --list", EITHER },
	{ "broker-defaults", "configs --describe --broker-defaults", EITHER },
	{ "users", "configs --describe --entity-type users", BROKERS },
	{ "client-quotas", "configs --describe --entity-type clients", BROKERS },
	{ "acls", "acls --list", EITHER },
	{ "groups", "groups --list", BROKERS },
	{ "consumer-groups", "consumer-groups --describe --all-groups", BROKERS },
	{ "transactions", "transactions list", BROKERS },
};

static const struct {
	const char *file, *route;
} routes[] = {
	{ "metrics", "/metrics" },
	{ "health-ready", "/health/ready" },
	{ "health-cluster", "/health/cluster" },
};

struct bundle {
	const struct cmd_args *args;
	struct rk_arena arena;
	struct rk_list queue;
	struct cmd_archive *archive;
	const char *name;   /* of the folder in the archive */
	const char *config; /* the client's properties file, or NULL */
	FILE *collected, *missing; /* lines of the manifest */
	uint32_t collected_count, missing_count;
	bool responded;     /* some node did */
};

struct item {
	struct cmd_job job;
	struct bundle *bundle;
	const char *file;    /* without .txt */
	const char *source;  /* for the manifest; for run_command, the command */
	enum target target;  /* BROKERS or CONTROLLERS */
	int32_t node;
	const char *folder, *address, *route;
	void (*then)(const struct item *, const char *output); /* adds the items that depend on this one */
};

#define PRINT(b, ...) rk_arena_print(&(b)->arena, __VA_ARGS__).at

static const char *
bootstrap_option(enum target target)
{
	return target == BROKERS ? "bootstrap-server" : "bootstrap-controller";
}

/* --- the jobs, each in a child process */

static int
run_command(struct cmd_job *job)
{
	const struct item *it = rk_of(job, struct item, job);
	struct bundle *b = it->bundle;
	const char *argv[WORDS_MAX + 6] = { "rookery" };
	char **word;
	uint32_t count = cmd_split(&b->arena, it->source, ' ', &word), n = 1;
	/* Only rookery cluster takes its options after the action. */
	bool options_first = strcmp(word[0], "cluster") != 0;

	rk_assert(count <= WORDS_MAX);
	for (uint32_t i = 0; i < count; i++) {
		argv[n++] = word[i];
		if (i != (options_first ? 0 : 1))
			continue;
		argv[n++] = PRINT(b, "--%s", bootstrap_option(it->target));
		argv[n++] = cmd_text(b->args, bootstrap_option(it->target));
		if (b->config != NULL)
			argv[n++] = "--command-config", argv[n++] = b->config;
	}
	execv("/proc/self/exe", (char *const *)(uintptr_t)argv);
	return cmd_say("cannot run rookery: %s", strerror(errno));
}

/* The process ends with its job, so the jobs close and free nothing. */
static bool
connect_to_cluster(const struct item *it, struct cmd_client *c)
{
	return cmd_client_open(c, cmd_text(it->bundle->args, bootstrap_option(it->target)), it->bundle->config,
	    it->target == CONTROLLERS);
}

static int
run_nodes(struct cmd_job *job)
{
	const struct item *it = rk_of(job, struct item, job);
	struct kp_describe_cluster_res res;
	struct cmd_client c;

	if (!connect_to_cluster(it, &c) || !cmd_client_describe(&c, it->target == BROKERS, &res))
		return cmd_say("%s", c.why);
	printf("Cluster ID: %s\n", rk_shell_word(&c.arena, res.cluster_id));
	for (int32_t i = 0; i < res.brokers.len; i++) {
		const struct kp_describe_cluster_res_brokers *n = &res.brokers.at[i];
		printf("%d %s host=%s port=%d rack=%s\n", n->broker_id, n->is_fenced ? "fenced" : "registered",
		    rk_shell_word(&c.arena, n->host), n->port, n->rack.len < 0 ? "" : rk_shell_word(&c.arena, n->rack));
	}
	return 0;
}

/* Unlike topics --describe, this does not wait for the active controller. */
static int
run_partitions(struct cmd_job *job)
{
	struct cmd_view v = { .topics = 0 };
	struct cmd_client c;
	struct rk_str *name;
	uint32_t names;

	if (!connect_to_cluster(rk_of(job, struct item, job), &c) || !cmd_view_names(&c, &name, &names)
	    || (names > 0 && !cmd_view_topics(&v, &c, name, names, PAGE)))
		return cmd_say("%s", c.why);
	for (const struct cmd_topic *t = v.topic; t < v.topic + v.topics; t++)
		for (const struct cmd_part *p = t->part; p < t->part + t->parts; p++)
			printf("%.*s-%d leader=%d replicas=%s isr=%s elr=%s\n", t->name.len, t->name.at, p->index, p->leader,
			    cmd_ids_text(&c.arena, p->replicas, ","), cmd_ids_text(&c.arena, p->isr, ","),
			    cmd_ids_text(&c.arena, p->elr, ","));
	return 0;
}

static int
run_http_address(struct cmd_job *job)
{
	const struct item *it = rk_of(job, struct item, job);
	struct cmd_source source = { .broker = it->node };
	struct cmd_client c;

	if (!connect_to_cluster(it, &c) || !cmd_client_brokers(&c))
		return cmd_say("%s", c.why);
	const struct cmd_broker *node = cmd_client_broker(&c, it->node);
	if (node == NULL)
		return cmd_say("the node is no longer in the cluster's metadata");
	if (!cmd_source_find(&c, node, &source))
		return cmd_say("no metrics or health checks: %s", source.why);
	printf("%s\n", source.name);
	return 0;
}

static bool
parse_address(struct cmd_source *s, const char *address)
{
	return rk_all_printable(rk_str_of(address)) && cmd_source_parse(s, address);
}

/* Prints the status and the body: a 503 of a health route is a result too. */
static int
run_http(struct cmd_job *job)
{
	const struct item *it = rk_of(job, struct item, job);
	struct cmd_source source;
	size_t len;

	if (!parse_address(&source, it->address))
		return cmd_say("the address is not HOST:PORT");
	char *body = cmd_source_fetch(&source, it->route, cmd_number(it->bundle->args, "timeout", TIMEOUT_S) * 1000, &len);
	if (body == NULL)
		return cmd_say("%s", source.why);
	if (source.status != 200 && source.status != 503)
		return cmd_say("%s responded with HTTP status %d", it->address, source.status);
	printf("HTTP %d\n\n", source.status);
	fwrite(body, 1, len, stdout);
	return 0;
}

/* --- the results */

/* A config that is not marked sensitive can still hold a URL with a password or a token. Overwrites "USER:PASSWORD",
 * the query and the fragment of each URL. A password may contain an unescaped "/", so it ends at the last "@". */
static void
mask_url_credentials(struct rk_str text, const char *before)
{
	char *at = (char *)(uintptr_t)text.at, *end = at + text.len;

	while ((at = memmem(at, (size_t)(end - at), before, strlen(before))) != NULL) {
		at += strlen(before);
		size_t len = strcspn(at, " \t\r\n"), query = strcspn(at, "?# \t\r\n") + 1;
		const char *last = memrchr(at, '@', len);
		if (before[0] != ':' && memmem(at, len, "://", 3) != NULL)
			continue;
		if (query < len)
			memset(at + query, '*', len - query - (at[len - 1] == ',' || at[len - 1] == '}')); /* ends a synonym */
		if (last != NULL)
			memset(at, '*', (size_t)(last - at));
		at += len;
	}
}

/* Clients choose group IDs and client IDs, and the archive's files will be printed on somebody's terminal. */
static void
mask_controls(struct rk_str text)
{
	for (int32_t n; text.len > 0; text = rk_str_from(text, (int32_t)rk_max(n, 1)))
		if ((n = rk_printable(text)) == 0 && text.at[0] != '\n' && text.at[0] != '\t'
		    && !rk_str_has_prefix(text, rk_lit("\r\n")))
			*(char *)(uintptr_t)text.at = '?';
}

static void
store(struct bundle *b, const char *file, const char *suffix, struct rk_str text)
{
	mask_url_credentials(text, "://");
	mask_url_credentials(text, ".url="); /* a value whose scheme is missing or mistyped */
	mask_controls(text);
	cmd_archive_add(b->archive, PRINT(b, "%s/%s%s", b->name, file, suffix), text);
}

static void
note_missing(struct bundle *b, const char *file, const char *reason)
{
	char line[REASON_MAX];

	rk_str_copy(line, sizeof line, (struct rk_str){ reason, (int32_t)strcspn(reason, "\n") });
	rk_mask_unprintable(line);
	fprintf(b->missing, "  %s: %s\n", file, line);
	b->missing_count++;
}

/* Skips the lines that precede the cause of a failure, unless nothing follows them. */
static const char *
cause_in(const char *text)
{
	static const char configs[] = "Error while executing config command", waiting[] = "Waiting for ";

	text += strspn(text, "\n");
	while (strncmp(text, configs, sizeof configs - 1) == 0 || strncmp(text, waiting, sizeof waiting - 1) == 0) {
		const char *next = strchrnul(text, '\n');
		next += strspn(next, "\n");
		if (*next == '\0')
			break;
		text = next;
	}
	return text;
}

/* NULL: the item is complete. Commands that imitate Kafka's print some errors on standard output. */
static const char *
failure(const struct item *it, const struct cmd_job_result *r)
{
	struct bundle *b = it->bundle;
	const char *said = cause_in(r->err.len > 0 ? r->err.at : r->out.at);
	bool findings = strcmp(it->file, "doctor") == 0 && r->status == 1 && r->out.len > 0;
	/* Like Kafka's tool, consumer-groups exits with 0 after an error. */
	const char *error = strcmp(it->file, "consumer-groups") == 0 ? strstr(r->out.at, "\nError: ") : NULL;

	switch (r->end) {
	case CMD_JOB_EXITED:
		if (error != NULL)
			return error + 1;
		return r->status == 0 || findings ? NULL : said[0] != '\0' ? said : PRINT(b, "exit status %d", r->status);
	case CMD_JOB_CRASHED:
		return PRINT(b, "ended by signal %d", r->status);
	case CMD_JOB_TOO_LARGE:
		return PRINT(b, "truncated at %d MiB", CMD_JOB_OUTPUT_MAX >> 20);
	case CMD_JOB_TIMED_OUT:
		return PRINT(b, "not finished after %" PRId64 " s%s%.*s", (r->took_ms + 500) / 1000, r->err.len > 0 ? ": " : "",
		    (int)rk_min(r->err.len, REASON_MAX), r->err.at);
	case CMD_JOB_INTERRUPTED:
		return "interrupted by a signal";
	default:
		return r->status == 0 ? "not started within --timeout" : PRINT(b, "not started: %s", strerror(r->status));
	}
}

static void
item_done(struct cmd_job *job, const struct cmd_job_result *r)
{
	const struct item *it = rk_of(job, struct item, job);
	struct bundle *b = it->bundle;
	struct cmd_job_result no_acls;

	if (strcmp(it->file, "acls") == 0 && r->end == CMD_JOB_EXITED && r->status != 0
	    && strstr(r->out.at, "SecurityDisabledException") != NULL) {
		no_acls = *r;
		no_acls.status = 0;
		no_acls.out = rk_arena_print(&b->arena, "The cluster has no authorizer, so no ACLs apply.\n");
		r = &no_acls;
	}
	if (r->out.len > 0 || failure(it, r) == NULL)
		store(b, it->file, ".txt", r->out);
	if (r->err.len > 0)
		store(b, it->file, ".stderr.txt", r->err);
	const char *why = failure(it, r); /* after the masking */
	if (why != NULL) {
		note_missing(b, it->file, why);
		return;
	}
	fprintf(b->collected, "  %s: %s (%" PRId64 " ms)%s\n", it->file, it->source, r->took_ms,
	    r->err.len > 0 ? ", with messages in its .stderr.txt" : "");
	b->collected_count++;
	b->responded |= it->job.run != run_command;
	if (it->then != NULL)
		it->then(it, r->out.at);
}

/* --- the items */

static void
add(struct bundle *b, int (*run)(struct cmd_job *), struct item what)
{
	struct item *it = rk_arena_get(&b->arena, 1, sizeof *it);

	*it = what;
	it->bundle = b;
	it->job = (struct cmd_job){ .run = run, .done = item_done };
	cmd_jobs_add(&b->queue, &it->job);
}

static void
add_routes(struct bundle *b, const char *folder, const char *address)
{
	for (size_t i = 0; i < rk_countof(routes); i++)
		add(b, run_http, (struct item){ .file = PRINT(b, "%s/%s", folder, routes[i].file), .address = address,
		    .source = PRINT(b, "GET http://%s%s", address, routes[i].route), .route = routes[i].route });
}

static void
after_http_address(const struct item *it, const char *output)
{
	add_routes(it->bundle, it->folder, PRINT(it->bundle, "%.*s", (int)strcspn(output, "\n"), output));
}

/* Each line of the output but the first begins with a node's ID and its state. */
static void
after_nodes(const struct item *it, const char *output)
{
	struct bundle *b = it->bundle;
	uint32_t count = 0;

	for (const char *line = strchr(output, '\n'); line != NULL && line[1] != '\0'; line = strchr(line + 1, '\n')) {
		char *state;
		int32_t id = (int32_t)strtol(line + 1, &state, 10);
		const char *folder = PRINT(b, "%s-%d", it->target == BROKERS ? "broker" : "controller", id);
		if (count++ == NODES_MAX) {
			note_missing(b, folder, PRINT(b, "this and all further nodes exceed the limit of %d", NODES_MAX));
			return;
		}
		if (strncmp(state, " fenced", 7) == 0) {
			note_missing(b, folder, "the broker is fenced; if it is running, pass its HTTP address to --metrics");
			continue;
		}
		add(b, run_http_address, (struct item){ .file = PRINT(b, "%s/http-address", folder), .target = it->target,
		    .source = "rookery.http.listeners", .node = id, .folder = folder, .then = after_http_address });
		add(b, run_command, (struct item){ .file = PRINT(b, "%s/configs", folder), .target = it->target,
		    .source = PRINT(b, "configs --describe --all --broker %d", id) });
		if (it->target == BROKERS)
			add(b, run_command, (struct item){ .file = PRINT(b, "%s/log-dirs", folder), .target = BROKERS,
			    .source = PRINT(b, "log-dirs --describe --broker-list %d", id) });
	}
}

static void
add_items(struct bundle *b, char **endpoint, uint32_t endpoints)
{
	unsigned given = (cmd_given(b->args, "bootstrap-server") ? BROKERS : 0)
	    | (cmd_given(b->args, "bootstrap-controller") ? CONTROLLERS : 0);

	if (given & BROKERS) {
		add(b, run_nodes, (struct item){ .file = "brokers", .source = "DescribeCluster", .target = BROKERS,
		    .then = after_nodes });
		add(b, run_partitions, (struct item){ .file = "partitions", .source = "DescribeTopicPartitions",
		    .target = BROKERS });
	}
	if (given & CONTROLLERS)
		add(b, run_nodes, (struct item){ .file = "controllers", .source = "DescribeCluster", .target = CONTROLLERS,
		    .then = after_nodes });
	for (uint32_t i = 0; i < endpoints; i++)
		add_routes(b, PRINT(b, "http-%u", i + 1), endpoint[i]);
	for (size_t i = 0; i < rk_countof(commands); i++)
		if (given & commands[i].target)
			add(b, run_command, (struct item){ .file = commands[i].file, .source = commands[i].command,
			    .target = given & commands[i].target & BROKERS ? BROKERS : CONTROLLERS });
		else
			note_missing(b, commands[i].file, "needs --bootstrap-server");
}

/* --- the command */

/* Returns the exit status, or -1 if the options are valid. */
static int
check_options(struct bundle *b, char **endpoint, uint32_t endpoints)
{
	const struct cmd_args *a = b->args;
	struct cmd_props props = { .count = 0 };
	struct stat st;

	if (cmd_number(a, "timeout", TIMEOUT_S) < 1 || cmd_number(a, "timeout", TIMEOUT_S) > TIMEOUT_MAX_S)
		return cmd_usage(a, "argument --timeout: must be from 1 to 3600");
	if (endpoints > ENDPOINTS_MAX)
		return cmd_fail(a, "--metrics lists %u addresses; the maximum is %d", endpoints, ENDPOINTS_MAX);
	for (uint32_t i = 0; i < endpoints; i++)
		if (!parse_address(&(struct cmd_source){ 0 }, endpoint[i]))
			return cmd_fail(a, "--metrics %s: expected HOST:PORT", rk_shell_word(&b->arena, rk_str_of(endpoint[i])));
	if (b->config != NULL && stat(b->config, &st) == 0 && !S_ISREG(st.st_mode))
		return cmd_fail(a, "--command-config %s: must be a regular file, because it is read several times", b->config);
	bool readable = cmd_props_from(a, &props, b->config);
	cmd_props_free(&props);
	return readable ? -1 : 1;
}

static int
collect(struct bundle *b, const char *path, const char *stamp, char **endpoint, uint32_t endpoints)
{
	int64_t limit_ms = cmd_number(b->args, "timeout", TIMEOUT_S) * 1000;
	char *collected = NULL, *missing = NULL;
	size_t collected_len, missing_len;

	b->collected = open_memstream(&collected, &collected_len);
	b->missing = open_memstream(&missing, &missing_len);
	rk_assert(b->collected != NULL && b->missing != NULL);
	fprintf(stderr, "Collecting for at most %" PRId64 " s.\n", limit_ms / 1000);
	add_items(b, endpoint, endpoints);
	/* An item that hangs gives up its process early enough for the items that are still queued. */
	cmd_jobs_run(&b->queue, limit_ms * 2 / 3, cmd_now_ms() + limit_ms);
	fclose(b->collected);
	fclose(b->missing);
	store(b, "manifest", ".txt", rk_arena_print(&b->arena, "Support bundle of rookery %s, started at %s."
	    "\n\nNot collected, or incomplete:\n%s\nCollected:\n%s", rk_version, stamp,
	    b->missing_count == 0 ? "  nothing\n" : missing, collected));
	int error = cmd_archive_close(b->archive);
	if (error == 0)
		printf("Wrote %s with %u of %u items.\n%s%s", path, b->collected_count, b->collected_count + b->missing_count,
		    b->missing_count == 0 ? "" : "Not collected, or incomplete:\n", missing);
	free(collected);
	free(missing);
	if (error != 0)
		return cmd_fail(b->args, "cannot write %s: %s. Choose another place with --output.", path, strerror(error));
	return b->responded ? 0 : cmd_fail(b->args, "no node responded, so the archive has only the errors");
}

int
cmd_cluster_support_bundle(const struct cmd_args *a)
{
	struct bundle b = { .args = a, .config = cmd_text(a, cmd_given(a, "config") ? "config" : "command-config") };
	time_t now = time(NULL);
	char stamp[32], **endpoint = NULL;

	rk_arena_init(&b.arena, SIZE_MAX);
	rk_list_init(&b.queue);
	strftime(stamp, sizeof stamp, "%Y%m%dT%H%M%SZ", gmtime_r(&now, &(struct tm){ 0 }));
	b.name = PRINT(&b, "rookery-support-%s", stamp);
	const char *path = cmd_given(a, "output") ? cmd_text(a, "output") : PRINT(&b, "%s.tar.gz", b.name);
	uint32_t endpoints = cmd_given(a, "metrics") ? cmd_split(&b.arena, cmd_text(a, "metrics"), ',', &endpoint) : 0;
	int status = check_options(&b, endpoint, endpoints);
	if (status < 0 && (b.archive = cmd_archive_create(path)) == NULL)
		status = cmd_fail(a, "cannot create %s: %s. Choose another file with --output.", path, strerror(errno));
	if (status < 0)
		status = collect(&b, path, stamp, endpoint, endpoints);
	rk_arena_free(&b.arena);
	return status;
}
