/* settings.c - see settings.h. */
#include "src/connect/settings.h"
#include "src/cmd/conf.h"
#include "src/connect/environment.h"
#include "src/host/connect/system.h"
#include "src/connect/secrets.h"

#define BASIC_AUTH "org.apache.kafka.connect.rest.basic.auth.extension.BasicAuthSecurityRestExtension"

const struct connect_key connect_worker_keys[] = {
	{ "bootstrap.servers", CONNECT_KEY_LIST, .doc = "The brokers to connect to first.", .is_required = true },
	{ "key.converter", CONNECT_KEY_CLASS, .doc = "The converter for keys.", .is_required = true },
	{ "value.converter", CONNECT_KEY_CLASS, .doc = "The converter for values.", .is_required = true },
	{ "header.converter", CONNECT_KEY_CLASS, "org.apache.kafka.connect.storage.SimpleHeaderConverter",
	    .doc = "The converter for header values." },
	{ "offset.storage.file.filename", CONNECT_KEY_STRING, .doc = "Standalone: the file for source offsets." },
	{ "group.id", CONNECT_KEY_STRING, .doc = "Distributed: the group of the workers." },
	{ "config.storage.topic", CONNECT_KEY_STRING, .doc = "Distributed: the topic for connector configs." },
	{ "config.storage.replication.factor", CONNECT_KEY_INT, "3", .doc = "For a new config topic.", .least = -1 },
	{ "offset.storage.topic", CONNECT_KEY_STRING, .doc = "Distributed: the topic for source offsets." },
	{ "offset.storage.partitions", CONNECT_KEY_INT, "25", .doc = "For a new offset topic.", .least = -1 },
	{ "offset.storage.replication.factor", CONNECT_KEY_INT, "3", .doc = "For a new offset topic.", .least = -1 },
	{ "status.storage.topic", CONNECT_KEY_STRING, .doc = "Distributed: the topic for statuses." },
	{ "status.storage.partitions", CONNECT_KEY_INT, "5", .doc = "For a new status topic.", .least = -1 },
	{ "status.storage.replication.factor", CONNECT_KEY_INT, "3", .doc = "For a new status topic.", .least = -1 },
	{ "session.timeout.ms", CONNECT_KEY_INT, "10000", .least = 1,
	    .doc = "A worker that the group has not heard from for so long stops its tasks, and others take them." },
	{ "heartbeat.interval.ms", CONNECT_KEY_INT, "3000", .doc = "The time between heartbeats to the group.", .least = 1 },
	{ "rebalance.timeout.ms", CONNECT_KEY_INT, "60000", .doc = "How long the group waits for a worker to rejoin.",
	    .least = 1 },
	{ "metadata.max.age.ms", CONNECT_KEY_LONG, "300000",
	    .doc = "Distributed: the time between reads of the offset topic, from 1 second to 5 minutes." },
	{ "exactly.once.source.support", CONNECT_KEY_STRING, "disabled", .choices = "disabled, preparing, enabled",
	    .doc = "Distributed: with enabled, sources write records and offsets in transactions." },
	{ "offset.flush.interval.ms", CONNECT_KEY_LONG, "60000", .doc = "The time between offset commits.", .least = 1 },
	{ "offset.flush.timeout.ms", CONNECT_KEY_LONG, "5000", .doc = "How long a source's offset write may take.",
	    .least = 1 },
	{ "task.shutdown.graceful.timeout.ms", CONNECT_KEY_LONG, "5000", .doc = "How long tasks have to commit and stop." },
	{ "connector.client.config.override.policy", CONNECT_KEY_STRING, "All", .choices = "All, None, Principal, Allowlist",
	    .doc = "Which client configs a connector may override." },
	{ "connector.client.config.override.allowlist", CONNECT_KEY_LIST, "",
	    .doc = "The keys that the policy Allowlist allows." },
	{ "topic.creation.enable", CONNECT_KEY_BOOLEAN, "true", .doc = "Whether sources may create their topics." },
	{ "topic.tracking.enable", CONNECT_KEY_BOOLEAN, "true", .doc = "Whether the topics of each connector are recorded." },
	{ "topic.tracking.allow.reset", CONNECT_KEY_BOOLEAN, "true", .doc = "Whether that record may be reset." },
	{ "plugin.path", CONNECT_KEY_LIST, "", .doc = "The directories with manifests of subprocess connectors." },
	{ "config.providers", CONNECT_KEY_LIST, "",
	    .doc = "The names of the providers for placeholders such as ${file:PATH:KEY}." },
	{ CONNECT_ALLOWED_PATHS, CONNECT_KEY_LIST, "", .doc = "The directories in which connector configs may name files." },
	{ "listeners", CONNECT_KEY_LIST, "http://127.0.0.1:8083", .doc = "The http and https addresses of the REST API." },
	{ "rest.advertised.host.name", CONNECT_KEY_STRING, .doc = "The host in this worker's ID." },
	{ "rest.advertised.port", CONNECT_KEY_INT, .doc = "The port in this worker's ID." },
	{ "rest.extension.classes", CONNECT_KEY_STRING, "", .choices = ", " BASIC_AUTH,
	    .doc = "Java's BasicAuthSecurityRestExtension needs rookery.rest.password.file. No other class is supported." },
	{ "rookery.rest.password.file", CONNECT_KEY_STRING,
	    .doc = "A file with lines of `user: password`. If it is set, the REST API requires basic authentication." },
	{ "access.control.allow.origin", CONNECT_KEY_LIST, "", .doc = "The origins of web pages that may call the REST API." },
	{ "access.control.allow.methods", CONNECT_KEY_STRING, "GET,POST,HEAD",
	    .doc = "The methods that those pages may use." },
	CONNECT_UNSUPPORTED("admin.listeners", NULL),
	CONNECT_UNSUPPORTED("producer.interceptor.classes", NULL),
	CONNECT_UNSUPPORTED("producer.partitioner.class", NULL),
	CONNECT_UNSUPPORTED("consumer.interceptor.classes", NULL),
	{ 0 }
};

struct connect_config
connect_settings_config(const struct connect_settings *s, struct rk_arena *a)
{
	return (struct connect_config){ &s->props, "", connect_worker_keys, a };
}

/* --- paths */

static void
add_paths(struct rk_arena *a, struct connect_list *to, const char *key, const char *list, struct connect_problems *p)
{
	struct connect_list paths = connect_split(a, list, ',');

	for (uint32_t i = 0; i < paths.count; i++) {
		const char *resolved = host_path_resolve(a, paths.at[i]);
		if (resolved == NULL)
			connect_problem(p, key, "%s: cannot resolve %s: %s", key, paths.at[i], strerror(errno));
		else
			connect_append(a, to->at, to->count) = resolved;
	}
}

const char *
connect_allowed_path(struct connect_list allowed, struct rk_arena *a, const char *path, struct connect_error *e)
{
	const char *resolved = host_path_resolve(a, path);

	for (uint32_t i = 0; i < allowed.count; i++) {
		const char *rest = rk_after_prefix(resolved, strcmp(allowed.at[i], "/") == 0 ? "" : allowed.at[i]);
		if (rest != NULL && (*rest == '/' || *rest == '\0'))
			return resolved;
	}
	/* One message for both causes, so that it reveals nothing about other directories. */
	connect_fail(e, "%.500s is not in an existing directory below the worker's " CONNECT_ALLOWED_PATHS, path);
	return NULL;
}

/* --- providers */

static struct rk_str
read_allowed_file(void *arg, const char *path, struct rk_arena *a, struct rk_str *why)
{
	const struct connect_settings *s = arg;
	struct connect_error e;
	const char *resolved = connect_allowed_path(s->provider_paths, a, path, &e);

	if (resolved != NULL)
		return s->machine.file(s->machine.arg, resolved, a, why);
	*why = rk_arena_str(a, rk_str_of(e.text));
	return RK_STR_NULL;
}

/* A path that is not allowed counts as present, so that reading it fails in the same way whether it exists or not. */
static bool
allowed_file_exists(void *arg, const char *path)
{
	const struct connect_settings *s = arg;
	struct rk_arena a = CONNECT_ARENA;
	struct connect_error e;
	bool exists = connect_allowed_path(s->provider_paths, &a, path, &e) == NULL || s->machine.exists(s->machine.arg, path);

	rk_arena_free(&a);
	return exists;
}

static const char *
get_property(const void *props, const char *key)
{
	return cmd_props_get(props, key);
}

static void
provide(const struct conf_providers *providers, const struct cmd_props *from, struct cmd_props *to,
    struct connect_problems *p)
{
	enum { RESOLVED_BYTES_MAX = 16 << 20 };
	int64_t bytes = 0;

	for (uint32_t i = 0; i < from->count; i++) {
		if (bytes > RESOLVED_BYTES_MAX) {
			cmd_props_set(to, from->at[i].key, from->at[i].value);
			continue;
		}
		struct rk_arena a = { .limit = 64 << 20 };
		struct conf_notes notes = { .arena = &a };
		struct rk_str value = conf_provide(providers, rk_str_of(from->at[i].value), from->at[i].key, &notes);
		struct rk_str why = notes.count > 0 ? notes.at[notes.count - 1].text : rk_lit("the value is too long");
		if (value.len < 0)
			connect_problem(p, from->at[i].key, "%.*s", why.len, why.at);
		else if ((bytes += value.len) > RESOLVED_BYTES_MAX)
			connect_problem(p, from->at[i].key, "The config is larger than 16 MiB after its placeholders are resolved.");
		cmd_props_set(to, from->at[i].key, value.len < 0 ? from->at[i].value : value.at);
		rk_arena_free(&a);
	}
}

void
connect_settings_provide(const struct connect_settings *s, const struct cmd_props *from, struct cmd_props *to,
    struct connect_problems *p)
{
	struct conf_world confined = s->machine;

	confined.arg = (void *)s;
	confined.file = read_allowed_file;
	confined.exists = allowed_file_exists;
	provide(&(struct conf_providers){ &confined, get_property, &s->props }, from, to, p);
}

/* --- loading */

static void
check_mode(struct connect_settings *s, const struct connect_config *c, const char *mode, struct connect_problems *p)
{
	static const char *const needed[] = { "group.id", "config.storage.topic", "offset.storage.topic",
		"status.storage.topic" };

	s->is_distributed = mode != NULL ? strcmp(mode, "distributed") == 0 : connect_config_has(c, "config.storage.topic");
	s->exactly_once = connect_config_is(c, "exactly.once.source.support", "enabled");
	for (uint32_t i = 0; s->is_distributed && i < rk_countof(needed); i++)
		if (!connect_config_has(c, needed[i]))
			connect_problem(p, needed[i], "A distributed worker needs %s.", needed[i]);
	if (!s->is_distributed && !connect_config_has(c, "offset.storage.file.filename"))
		connect_problem(p, "offset.storage.file.filename",
		    "Set offset.storage.file.filename for a standalone worker, or group.id and the config, offset and "
		    "status.storage.topic for a distributed one.");
	if (!s->is_distributed && s->exactly_once)
		connect_config_invalid(c, p, "exactly.once.source.support", "Only a distributed worker supports it");
	int64_t lease_ms = rk_min(connect_config_int(c, "session.timeout.ms"), connect_config_int(c, "rebalance.timeout.ms"));
	if (s->is_distributed && 2 * connect_config_int(c, "heartbeat.interval.ms") > lease_ms)
		connect_config_invalid(c, p, "heartbeat.interval.ms",
		    "It must be at most half of session.timeout.ms and of rebalance.timeout.ms");
	if (connect_config_has(c, "rest.extension.classes") && !connect_config_has(c, "rookery.rest.password.file"))
		connect_problem(p, "rookery.rest.password.file",
		    "Basic authentication needs rookery.rest.password.file: set it to the file of the JAAS configuration's "
		    "PropertyFileLoginModule.");
}

/* These keys protect the worker, so a misspelled one must not be ignored. None of them is about PostgreSQL. */
static void
check_own_keys(const struct cmd_props *props, struct connect_problems *p)
{
	for (uint32_t i = 0; i < props->count; i++) {
		const struct connect_key *k = connect_worker_keys;
		while (k->name != NULL && strcmp(k->name, props->at[i].key) != 0)
			k++;
		if (k->name == NULL && rk_after_prefix(props->at[i].key, "rookery.") != NULL
		    && rk_after_prefix(props->at[i].key, "rookery.postgres.") == NULL)
			connect_problem(p, props->at[i].key, "%s is not a key of the worker. Correct or remove it.", props->at[i].key);
	}
}

static void
unset_invalid(struct cmd_props *props, const struct connect_problems *p)
{
	struct cmd_props valid = { 0 };

	for (uint32_t i = 0; i < props->count; i++) {
		bool is_valid = p->omitted == 0;
		for (uint32_t k = 0; k < p->count; k++)
			is_valid &= strcmp(p->at[k].key, props->at[i].key) != 0;
		if (is_valid)
			cmd_props_set(&valid, props->at[i].key, props->at[i].value);
	}
	cmd_props_free(props);
	*props = valid;
}

bool
connect_settings_load(struct connect_settings *s, const char *path, const char *mode, struct connect_problems *p)
{
	struct cmd_props raw = { 0 };
	char why[500];

	*s = (struct connect_settings){ .arena = CONNECT_ARENA, .machine = *cmd_world() };
	if (path == NULL ? !connect_environment_load(&raw, host_variables(), p)
	    : !cmd_props_load(&raw, path, why, sizeof why)) {
		if (path != NULL)
			connect_problem(p, "", "%s", why);
		cmd_props_free(&raw);
		return false;
	}
	provide(&(struct conf_providers){ &s->machine, get_property, &raw }, &raw, &s->props, p);
	cmd_props_free(&raw);
	connect_secrets_start(&s->props, &s->arena);
	struct connect_config c = connect_settings_config(s, &s->arena);
	if (!connect_config_check(&c, p))
		unset_invalid(&s->props, p);
	check_mode(s, &c, mode, p);
	check_own_keys(&s->props, p);
	s->group_id = connect_config_text(&c, "group.id");
	s->tracks_topics = connect_config_true(&c, "topic.tracking.enable");
	s->flush_interval_ms = rk_min(connect_config_int(&c, "offset.flush.interval.ms"), INT32_MAX);
	s->flush_timeout_ms = rk_min(connect_config_int(&c, "offset.flush.timeout.ms"), INT32_MAX);
	s->shutdown_timeout_ms = rk_min(connect_config_int(&c, "task.shutdown.graceful.timeout.ms"), INT32_MAX);
	add_paths(&s->arena, &s->allowed_paths, CONNECT_ALLOWED_PATHS, connect_config_text(&c, CONNECT_ALLOWED_PATHS), p);
	for (uint32_t i = 0; i < s->allowed_paths.count; i++)
		connect_append(&s->arena, s->provider_paths.at, s->provider_paths.count) = s->allowed_paths.at[i];
	for (uint32_t i = 0; i < s->props.count; i++)
		if (rk_after_prefix(s->props.at[i].key, "config.providers.") != NULL
		    && connect_has_suffix(s->props.at[i].key, ".param.allowed.paths"))
			add_paths(&s->arena, &s->provider_paths, s->props.at[i].key, s->props.at[i].value, p);
	return true;
}
