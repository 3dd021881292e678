/* main.c - rookery-connect-worker [--check] [--mode MODE] (WORKER.properties | --env) [CONNECTOR]..., which `rookery
 * connect` runs. */
#include "base/formats/escape.h"
#include "base/version/version.h"
#include "src/connect/avro/avro.h"
#include "src/connect/file/file.h"
#include "src/connect/kafka/client.h"
#include "src/connect/postgres/postgres.h"
#include "src/connect/rest/rest.h"
#include "src/connect/subprocess/subprocess.h"
#include "src/connect/task/offsets.h"

/* Other threads use these until the process exits. */
static struct rk_arena arena = { .limit = SIZE_MAX };
static struct connect_settings settings;
static struct connect_worker worker;
static struct connect_rest rest;

int
cmd_fail(const struct cmd_args *args, const char *fmt, ...)
{
	va_list ap;

	(void)args;
	va_start(ap, fmt);
	connect_client_report(fmt, ap);
	va_end(ap);
	return 1;
}

int
cmd_say(const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	connect_client_report(fmt, ap);
	va_end(ap);
	return 1;
}

static int
fail(const char *text)
{
	rk_say(RK_ERROR, "%s", text);
	return 1;
}

static void
register_plugins(struct connect_problems *problems)
{
	static const struct connect_plugin *const built_in[] = { connect_pg_sinks, connect_pg_sources, connect_file_connectors,
		connect_converters, connect_cast_transforms, connect_field_transforms, connect_shape_transforms,
		connect_route_transforms, connect_timestamp_transforms, connect_unwrap_transforms, connect_outbox_transforms,
		connect_header_transforms, connect_partition_transforms, connect_logical_transforms, connect_avro_converters };

	for (uint32_t i = 0; i < rk_countof(built_in); i++)
		connect_plugins_add(built_in[i]);
	connect_subprocess_discover(&settings, &arena, problems);
}

static void
check_client_configs(struct connect_problems *problems)
{
	static const char *const roles[] = { "producer.", "consumer.", "admin." };
	static const char *const own[] = { "sasl.", "ssl.", "security." };

	for (const struct cmd_prop *p = settings.props.at; p < settings.props.at + settings.props.count; p++) {
		for (uint32_t i = 0; i < rk_countof(roles); i++)
			if (rk_after_prefix(p->key, roles[i]) != NULL)
				connect_client_check(problems, p->key, p->key + strlen(roles[i]), p->value);
		for (uint32_t i = 0; i < rk_countof(own); i++)
			if (rk_after_prefix(p->key, own[i]) != NULL)
				connect_client_check(problems, p->key, p->key, p->value);
		if (strcmp(p->key, "producer.enable.ssl.certificate.verification") == 0)
			rk_say(RK_WARN, "%s has no effect on sources. They always verify the brokers.", p->key);
	}
}

static void
warn_of_typos(const char *path)
{
	struct connect_config tables[] = { connect_settings_config(&settings, &arena),
		{ &settings.props, "key.converter.", NULL, NULL }, { &settings.props, "value.converter.", NULL, NULL } };

	for (uint32_t i = 1; i < rk_countof(tables); i++) {
		const char *name = connect_config_text(tables, i == 1 ? "key.converter" : "value.converter");
		const struct connect_plugin *converter = connect_plugin_find(name, 1u << CONNECT_CONVERTER);
		tables[i].keys = converter == NULL ? NULL : converter->keys;
	}
	connect_config_warn_of_typos(tables, rk_countof(tables), path);
}

/* --- connector files */

/* A file has properties, a JSON object of them, or the body of a request that creates a connector. */
static bool
read_connector(const char *path, struct connect_stored *s, struct connect_error *e)
{
	char why[500];
	size_t len;
	char *text = cmd_file_read(path, &len, why, sizeof why);
	struct rk_str content = rk_str_trim(rk_arena_str(&arena, rk_str_of(text)));

	*s = (struct connect_stored){ 0 };
	rk_mem_put(text);
	if (content.len > 0 && content.at[0] == '{') {
		const struct rk_json *j = connect_json_parse(&arena, content, e), *config = rk_json_get(j, "config");
		struct rk_str state = rk_json_text(j, "initial_state"), name = rk_json_text(j, "name");
		if (j == NULL || !connect_props_from_json(&s->props, config != NULL ? config : j, e))
			return connect_wrap(e, "%s", path);
		if (name.len > 0)
			cmd_props_set(&s->props, "name", name.at);
		s->target = rk_str_is(state, "STOPPED") ? CONNECT_STOPPED
		    : rk_str_is(state, "PAUSED")        ? CONNECT_PAUSED
		                                        : CONNECT_STARTED;
	} else if (content.len < 0 || !cmd_props_load(&s->props, path, why, sizeof why)) {
		return connect_fail(e, "%s", why);
	}
	s->name = connect_copy(&arena, rk_str_trim(rk_str_of(cmd_props_get(&s->props, "name"))));
	if (s->name != NULL)
		cmd_props_set(&s->props, "name", s->name);
	return true;
}

static void
print_problems(FILE *to, const char *label, const struct connect_problems *problems)
{
	for (uint32_t i = 0; i < problems->count; i++) {
		char *line = (char *)connect_print(problems->arena, "%s: %s", label, problems->at[i].text);
		rk_mask_unprintable(line);
		fprintf(to, "%s\n", line);
	}
}

/* With what the running workers have stored. A connector's own offset topic may be newer than the worker's. */
static void
probe(const char *label, struct connect_connector *c)
{
	struct connect_probe p = { .connector = c, .is_take_over = true };
	struct connect_offsets offsets = { 0 };
	struct connect_error e;

	if (worker.runtime.statuses != NULL)
		p.previous_version = connect_status_read(&worker, &arena, connect_status_key(&arena, c->name, -1)).version;
	if (rk_str_is(rk_str_of(p.previous_version), connect_plugin_version(c->plugin)))
		p.previous = CONNECT_RAN_HERE;
	else if (worker.configs != NULL
	    && connect_stored_json(worker.configs, &arena, connect_print(&arena, "connector-%s", c->name), NULL) != NULL)
		p.previous = CONNECT_RAN_ELSEWHERE;
	if (c->plugin->kind == CONNECT_SOURCE && worker.runtime.offsets != NULL
	    && !connect_config_has(&c->of_kind, "offsets.storage.topic")) {
		p.offsets = &offsets;
		if (!connect_offsets_peek(&offsets, c->name, worker.runtime.offsets, &e))
			connect_probe_error(&p, "name", &e);
	}
	connect_probe_run(&p);
	for (uint32_t i = 0; i < p.warnings.count; i++)
		rk_say(RK_WARN, "%s: %s", label, p.warnings.at[i]);
	connect_offsets_close(&offsets);
}

/* Prints the connector's problems. Only --check probes, because a worker must start while a database is down. */
static bool
can_run(const char *label, const struct cmd_props *props, bool only_checks)
{
	struct connect_connector c;

	connect_connector_open(&c, &settings, props);
	if (only_checks && c.problems.count == 0)
		probe(label, &c);
	print_problems(only_checks ? stdout : stderr, label, &c.problems);
	bool good = c.problems.count == 0;
	if (only_checks || !good) /* otherwise its task does this */
		connect_connector_warn(&c, label);
	connect_connector_close(&c);
	return good;
}

/* --- the check before a take-over */

/* Clears the name of a topic that does not exist. */
static bool
find_topic(struct cmd_client *c, void *arg)
{
	const char **topic = arg;
	int32_t *leaders, count;

	if (connect_find_leaders(c, *topic, false, &leaders, &count))
		return true;
	*topic = NULL;
	return c->err == RK_UNKNOWN_TOPIC_OR_PARTITION;
}

/* The table stays NULL if there is no such topic. */
static bool
read_topic(const struct connect_config *config, const char *key, struct connect_table **table, struct connect_error *e)
{
	const char *topic = connect_config_text(config, key);
	struct connect_admin admin;

	connect_admin_init(&admin, &settings.props);
	bool good = topic == NULL || connect_admin_run(&admin, find_topic, &topic, 0, e);
	connect_admin_free(&admin);
	if (!good || topic == NULL)
		return good;
	*table = connect_table_in_topic(&settings.props, topic);
	return connect_table_sync(*table, CONNECT_ADMIN_TIMEOUT_MS, e);
}

/* The check may run as another user than the worker. */
static void
read_offset_file(const char *path)
{
	struct connect_error e;

	if (path != NULL && (worker.runtime.offsets = connect_table_copy_of_file(path, &e)) == NULL)
		rk_say(RK_WARN, "The stored offsets were not checked: %s", e.text);
}

static bool
read_stores(struct connect_list *names, struct connect_error *e)
{
	struct connect_config config = connect_settings_config(&settings, &arena);

	if (!settings.is_distributed) {
		read_offset_file(connect_config_text(&config, "offset.storage.file.filename"));
		return true;
	}
	if (!connect_config_has(&config, "bootstrap.servers") || !connect_config_has(&config, "config.storage.topic"))
		return connect_fail(e, "bootstrap.servers or config.storage.topic is not set");
	if (!read_topic(&config, "config.storage.topic", &worker.configs, e))
		return false;
	if (worker.configs == NULL)
		puts("The config topic does not exist, so there are no connectors to take over.");
	else
		*names = connect_stored_names(&worker, &arena);
	return read_topic(&config, "status.storage.topic", &worker.runtime.statuses, e)
	    && read_topic(&config, "offset.storage.topic", &worker.runtime.offsets, e);
}

static int
check(const struct connect_stored *files, char **paths, int file_count, bool is_worker_valid)
{
	struct connect_list names = { 0 };
	struct connect_stored s;
	struct connect_error e;
	uint32_t unsupported = 0;
	bool is_complete = read_stores(&names, &e);

	for (uint32_t i = 0; i < names.count; i++) {
		connect_stored_read(&worker, &arena, names.at[i], &s);
		unsupported += !can_run(s.name, &s.props, true);
		cmd_props_free(&s.props);
	}
	for (int i = 0; i < file_count; i++)
		unsupported += !can_run(paths[i], &files[i].props, true);
	if (!is_complete)
		return fail(connect_print(&arena, "Cannot check the stored connectors: %s", e.text));
	uint32_t count = names.count + (uint32_t)file_count;
	printf("%u of %u connectors can run on this worker%s.\n", count - unsupported, count,
	    is_worker_valid ? "" : ", once its own configuration is fixed");
	return unsupported > 0 || !is_worker_valid;
}

/* --- running */

struct files {
	struct connect_stored *at;
	int count;
};

static void
quit(void *server, int status)
{
	host_rest_quit(server, status);
}

/* Creates the connectors of the command line, or updates their configs, once the worker is ready. */
static void
store_connectors(void *arg)
{
	const struct files *files = arg;
	struct rk_arena a = CONNECT_ARENA;
	struct connect_error e;

	while (!worker.is_ready)
		host_sleep_ms(10);
	for (const struct connect_stored *file = files->at; file < files->at + files->count; file++) {
		struct connect_entries entries = { 0 };
		struct rk_str old = connect_table_get(worker.configs, &a, rk_arena_print(&a, "connector-%s", file->name)).value;
		if (old.len < 0 && file->target != CONNECT_STARTED)
			connect_entries_add_target(&entries, &a, file->name, file->target);
		connect_entries_add_config(&entries, &a, file->name, &file->props);
		if (!rk_str_eq(old, entries.at[entries.count - 1].value) && !connect_table_put(worker.configs, entries, 60000, &e))
			host_rest_quit(rest.server, fail(e.text));
	}
	host_event_set(worker.runtime.wakeup);
	rk_arena_free(&a);
}

static int
serve(struct files *files, char **paths)
{
	struct connect_error e;
	uint32_t problems = 0;

	for (int i = 0; i < files->count; i++) {
		problems += !can_run(paths[i], &files->at[i].props, false);
		for (int k = 0; k < i && problems == 0; k++)
			if (strcmp(files->at[k].name, files->at[i].name) == 0)
				return fail(connect_print(&arena, "%s and %s have the same connector name.", paths[k], paths[i]));
	}
	if (problems > 0 || cmd_rd(NULL) == NULL)
		return 1;
	if (!connect_worker_init(&worker, &e) || !connect_rest_open(&rest, &worker, &arena, &e))
		return fail(e.text);
	rk_say(RK_INFO, "rookery %s: Connect worker", rk_version);
	worker.quit = quit;
	worker.quit_arg = rest.server;
	if (!connect_worker_start(&worker) || (files->count > 0 && !host_thread_spawn("files", store_connectors, files)))
		return fail(connect_print(&arena, "Cannot start a thread: %s", strerror(errno)));
	int status = host_rest_run(rest.server);
	connect_worker_stop(&worker);
	return status;
}

static int
run(int argc, char **argv)
{
	static struct files files;
	struct connect_problems problems = { .arena = &arena };
	struct connect_error e;
	int at = 1;

	bool only_checks = at < argc && strcmp(argv[at], "--check") == 0;
	at += only_checks;
	const char *mode = at + 1 < argc && strcmp(argv[at], "--mode") == 0 ? argv[at + 1] : NULL;
	at += mode == NULL ? 0 : 2;
	bool has_file = at == argc || strcmp(argv[at], "--env") != 0;
	if (at == argc || (has_file && argv[at][0] == '-'))
		return fail("Run this program through `rookery connect`.");
	if (!connect_settings_load(&settings, has_file ? argv[at] : NULL, mode, &problems))
		return fail(connect_print(&arena, "%s: %s", argv[at], problems.at[0].text));
	check_client_configs(&problems);
	register_plugins(&problems);
	warn_of_typos(argv[at]);
	print_problems(only_checks ? stdout : stderr, argv[at], &problems);
	if (problems.count > 0 && !only_checks)
		return 1;
	worker.settings = &settings;
	files = (struct files){ connect_alloc(&arena, (size_t)argc, sizeof *files.at), argc - at - 1 };
	for (int i = 0; i < files.count; i++)
		if (!read_connector(argv[at + 1 + i], &files.at[i], &e))
			return fail(e.text);
	return only_checks ? check(files.at, argv + at + 1, files.count, problems.count == 0) : serve(&files, argv + at + 1);
}

int
main(int argc, char **argv)
{
	host_process_prepare();
	host_process_exit(run(argc, argv));
}
