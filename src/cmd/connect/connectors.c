/* connectors.c - rookery connectors: the states of connectors and tasks, from a worker's REST API. */
#include "base/formats/base64.h"
#include "base/formats/json.h"
#include "src/cmd/table.h"
#include "src/host/http/fetch.h"

enum { TIMEOUT_MS = 30000, RESPONSE_BYTES_MAX = 64 << 20, ARENA_BYTES_MAX = 1 << 30 };

static const struct cmd_opt opts[] = {
	{ "connector", CMD_TEXT, 0, 0, 0, "name", NULL, "Show only this connector." },
	{ "describe", CMD_FLAG, 0, 0, 0, NULL, NULL, "Show each task with its state, its worker and its last error." },
	CMD_JSON_OPTION_WITH("--list or --describe"),
	{ "list", CMD_FLAG, 0, 0, 0, NULL, NULL, "List the connectors with their states and those of their tasks." },
	{ "rest-config", CMD_TEXT, 0, 0, 0, "file", NULL,
	    "Properties file for the REST API: basic.auth.user.info (USER:PASSWORD), ssl.truststore.location, "
	    "ssl.keystore.location and the stores' passwords." },
	{ "url", CMD_TEXT, 0, 0, 0, "url", "http://127.0.0.1:8083", "The REST API of any worker of the group." },
};

/* --- the request */

static int
configure(const struct cmd_args *a, const struct cmd_props *p, struct rk_arena *arena, struct host_fetch *f)
{
	const char *user = cmd_props_get(p, "basic.auth.user.info");
	struct rk_str url = rk_str_of(cmd_text(a, "url"));

	if (strncasecmp(url.at, "http://", 7) != 0 && strncasecmp(url.at, "https://", 8) != 0)
		return cmd_fail(a, "--url must start with http:// or https://");
	if (strpbrk(url.at, "@?#") != NULL)
		return cmd_fail(a, "--url must have no user, query or fragment. Give credentials with --rest-config");
	while (url.at[url.len - 1] == '/')
		url.len--;
	f->url = rk_arena_print(arena, "%.*s/connectors?expand=status", url.len, url.at).at;
	if (user != NULL) {
		struct rk_str encoded = rk_base64(rk_str_of(user), arena);
		f->authorization = rk_arena_print(arena, "Basic %.*s", encoded.len, encoded.at).at;
	}
	f->trust = (struct host_tls_rules){
		.name = "the REST API",
		.keystore = cmd_props_get(p, "ssl.keystore.location"),
		.keystore_password = cmd_props_get(p, "ssl.keystore.password"),
		.key_password = cmd_props_get(p, "ssl.key.password"),
		.truststore = cmd_props_get(p, "ssl.truststore.location"),
		.truststore_password = cmd_props_get(p, "ssl.truststore.password"),
	};
	return 0;
}

/* An object with a member for each connector. NULL: an error was reported. */
static const struct rk_json *
fetch_connectors(const struct cmd_args *a, struct rk_arena *arena, struct host_fetch *f)
{
	const char *why;

	if (!host_fetch(f)) {
		cmd_fail(a, "%s: %s%s", f->url, f->why,
		    f->status == 401 ? ". The file of --rest-config needs a correct basic.auth.user.info=USER:PASSWORD, "
		    "without spaces after it"
		    : f->status == 0 ? ". Check --url, and that the worker is running" : "");
		return NULL;
	}
	const struct rk_json *all = rk_json_read((struct rk_str){ f->text, (int32_t)f->len }, arena, &why);
	bool good = all != NULL && all->kind == RK_JSON_OBJECT;

	for (const struct rk_json *c = good ? all->first : NULL; c != NULL; c = c->next)
		good = good && rk_json_get(c, "status") != NULL;
	if (!good)
		cmd_fail(a, "%s: the response is not a list of connectors. Check that --url is a Connect worker", f->url);
	return good ? all : NULL;
}

/* --- output. An instance is a connector or a task: an object with state, worker_id and trace. */

static const char *
shown(const struct rk_json *object, const char *name)
{
	struct rk_str text = rk_json_text(object, name);

	return text.len <= 0 ? "-" : text.at;
}

static const struct rk_json *
first_task(const struct rk_json *status)
{
	return rk_json_items(rk_json_get(status, "tasks"));
}

static int64_t
task_id(const struct rk_json *task)
{
	int64_t id;

	return rk_json_int(rk_json_get(task, "id"), &id) ? id : -1;
}

static void
output_instance(const struct rk_json *instance)
{
	cmd_out_str("state", rk_json_text(instance, "state"));
	cmd_out_str("worker", rk_json_text(instance, "worker_id"));
	cmd_out_str("trace", rk_json_text(instance, "trace"));
}

static void
output_connector(const struct rk_json *connector)
{
	const struct rk_json *status = rk_json_get(connector, "status");

	cmd_out_object(NULL);
	cmd_out_str("name", connector->name);
	cmd_out_str("type", rk_json_text(status, "type"));
	output_instance(rk_json_get(status, "connector"));
	cmd_out_array("tasks");
	for (const struct rk_json *t = first_task(status); t != NULL; t = t->next) {
		cmd_out_object(NULL);
		cmd_out_known("id", task_id(t));
		output_instance(t);
		cmd_out_end();
	}
	cmd_out_end();
	cmd_out_end();
}

/* A cell such as "3 RUNNING, 1 FAILED". */
static void
put_task_states(struct cmd_table *table, const struct rk_json *status)
{
	static const char *const states[] = { "RUNNING", "RETRYING", "PAUSED", "RESTARTING", "UNASSIGNED", "FAILED", "OTHER" };
	uint32_t counts[rk_countof(states)] = { 0 };
	char text[200] = "-";
	int len = 0;

	for (const struct rk_json *t = first_task(status); t != NULL; t = t->next) {
		uint32_t i = 0;
		while (i + 1 < rk_countof(states) && strcmp(states[i], shown(t, "state")) != 0)
			i++;
		counts[i == 0 && rk_json_text(t, "trace").len > 0 ? 1 : i]++;
	}
	for (uint32_t i = 0; i < rk_countof(states); i++)
		if (counts[i] > 0)
			len += snprintf(text + len, sizeof text - (size_t)len, "%s%u %s", len > 0 ? ", " : "", counts[i], states[i]);
	cmd_table_put(table, "%s", text);
}

static void
print_list(const struct rk_json *const *connectors, uint32_t count, struct rk_arena *arena)
{
	struct cmd_table table;

	cmd_table_begin(&table, arena, (const char *const[]){ "CONNECTOR", "TYPE", "STATE", "TASKS", NULL });
	for (uint32_t i = 0; i < count; i++) {
		const struct rk_json *status = rk_json_get(connectors[i], "status");
		cmd_table_put(&table, "%.*s", connectors[i]->name.len, connectors[i]->name.at);
		cmd_table_put(&table, "%s", shown(status, "type"));
		cmd_table_put(&table, "%s", shown(rk_json_get(status, "connector"), "state"));
		put_task_states(&table, status);
	}
	cmd_table_print(&table);
}

static void
print_instance(const struct rk_json *instance)
{
	const char *line = rk_json_text(instance, "trace").at;

	printf(": %s on %s\n", shown(instance, "state"), shown(instance, "worker_id"));
	while (line != NULL && *line != '\0') {
		int len = (int)strcspn(line, "\n");
		printf("      %.*s\n", len, line);
		line += len + (line[len] == '\n');
	}
}

static void
print_description(const struct rk_json *connector)
{
	const struct rk_json *status = rk_json_get(connector, "status");

	printf("Connector %.*s (%s)", connector->name.len, connector->name.at, shown(status, "type"));
	print_instance(rk_json_get(status, "connector"));
	for (const struct rk_json *t = first_task(status); t != NULL; t = t->next) {
		printf("  Task %" PRId64, task_id(t));
		print_instance(t);
	}
}

static int
by_name(const void *a, const void *b)
{
	return rk_str_cmp((*(const struct rk_json *const *)a)->name, (*(const struct rk_json *const *)b)->name);
}

static int
show(const struct cmd_args *a, const struct rk_json *all, struct rk_arena *arena)
{
	const struct rk_json **connectors = rk_arena_get(arena, all->count + 1, sizeof *connectors);
	const char *only = cmd_text(a, "connector");
	uint32_t count = 0;

	if (connectors == NULL)
		return cmd_fail(a, "the response is too large");
	for (const struct rk_json *c = all->first; c != NULL; c = c->next)
		if (only == NULL || rk_str_is(c->name, only))
			connectors[count++] = c;
	if (only != NULL && count == 0)
		return cmd_fail(a, "the worker has no status for a connector named %s. --list shows the names", only);
	qsort(connectors, count, sizeof *connectors, by_name);
	if (cmd_out_json()) {
		cmd_out_array("connectors");
		for (uint32_t i = 0; i < count; i++)
			output_connector(connectors[i]);
		cmd_out_end();
	} else if (cmd_given(a, "list") || count == 0) {
		print_list(connectors, count, arena);
	} else {
		for (uint32_t i = 0; i < count; i++)
			print_description(connectors[i]);
	}
	return 0;
}

static int
run(struct cmd_args *a)
{
	struct host_fetch f = { .limit_ms = TIMEOUT_MS, .most = RESPONSE_BYTES_MAX };
	struct cmd_props props = { 0 };
	const struct rk_json *all;
	struct rk_arena arena;
	int rc = 1;

	if (cmd_given(a, "list") == cmd_given(a, "describe"))
		return cmd_usage(a, "Command must include exactly one action: --list or --describe");
	if (a->rest_count > 0)
		return cmd_fail(a, "an argument belongs to no option. Use --connector NAME or --url URL");
	rk_arena_init(&arena, ARENA_BYTES_MAX);
	if (cmd_props_from(a, &props, cmd_text(a, "rest-config")) && configure(a, &props, &arena, &f) == 0
	    && (all = fetch_connectors(a, &arena, &f)) != NULL)
		rc = show(a, all, &arena);
	rk_mem_put(f.text);
	rk_arena_free(&arena);
	cmd_props_free(&props);
	return rc;
}

const struct cmd_spec cmd_connectors_spec = {
	.name = "connectors",
	.style = CMD_JOPT,
	.opt = opts,
	.count = rk_countof(opts),
	.summary = "Shows the connectors and tasks of a Kafka Connect cluster.",
	.about = "Reads the states from the REST API of one worker, which may be rookery connect or a Java worker. "
	    "The command changes nothing, and its exit status does not depend on the states.\n.PP\n"
	    "A task of rookery connect stays RUNNING while it retries after a transient error. The table of --list "
	    "counts it as RETRYING, and --describe shows the error.",
	.odd_usage = true,
	.help_exit = 0,
	.bare_exit = 1,
	.run = run,
};
