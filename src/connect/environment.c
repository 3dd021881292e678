/* environment.c - see environment.h. */
#include "src/connect/environment.h"
#include <ctype.h>
#include "base/logging/names.h"
#include "src/host/connect/system.h"

#define JSON "org.apache.kafka.connect.json.JsonConverter"

/* Debezium's image has a short variable for these keys. */
static const struct alias {
	const char *variable, *key;
	const char *fallback; /* in Debezium's image it wins over the CONNECT_ variable, so a take-over needs the same */
	bool is_required;
} aliases[] = {
	{ "BOOTSTRAP_SERVERS", "bootstrap.servers", NULL, true },
	{ "GROUP_ID", "group.id", "1", true },
	{ "CONFIG_STORAGE_TOPIC", "config.storage.topic", NULL, true },
	{ "OFFSET_STORAGE_TOPIC", "offset.storage.topic", NULL, true },
	{ "STATUS_STORAGE_TOPIC", "status.storage.topic", NULL, true },
	{ "KEY_CONVERTER", "key.converter", JSON, true },
	{ "VALUE_CONVERTER", "value.converter", JSON, true },
	{ "OFFSET_FLUSH_INTERVAL_MS", "offset.flush.interval.ms", NULL, false },
	{ "OFFSET_FLUSH_TIMEOUT_MS", "offset.flush.timeout.ms", NULL, false },
	{ "SHUTDOWN_TIMEOUT", "task.shutdown.graceful.timeout.ms", NULL, false },
	{ "HOST_NAME", "rest.advertised.host.name", NULL, false },
	{ "ADVERTISED_HOST_NAME", "rest.advertised.host.name", NULL, false },
	{ "ADVERTISED_PORT", "rest.advertised.port", NULL, false },
	{ "REST_PORT", "rest.port", NULL, false },
	{ "LOG_LEVEL", "log4j.root.loglevel", NULL, false },
};

/* NULL: it is unset or empty. */
static const char *
value_of(char *const *variables, const char *name)
{
	for (; *variables != NULL; variables++) {
		const char *rest = rk_after_prefix(*variables, name);
		if (rest != NULL && rest[0] == '=' && rest[1] != '\0')
			return rest + 1;
	}
	return NULL;
}

/* One underscore is a dot, two are an underscore, and three are a hyphen. */
static const char *
key_of(struct rk_arena *a, const char *name)
{
	struct connect_buffer key = { 0 };

	while (*name != '=') {
		size_t run = rk_min(strspn(name, "_"), (size_t)3);
		connect_put_char(&key, run == 0 ? (char)tolower((unsigned char)*name) : "._-"[run - 1]);
		name += rk_max(run, (size_t)1);
	}
	return connect_buffer_finish(&key, a).at;
}

static void
take_prefixed(struct cmd_props *props, char *const *variables, struct rk_arena *a)
{
	for (; *variables != NULL; variables++) {
		const char *name = rk_after_prefix(*variables, "CONNECT_"), *equals = strchr(*variables, '=');
		if (name == NULL || equals == NULL || equals == name)
			continue;
		const char *value = connect_copy(a, rk_str_trim(rk_str_of(equals + 1)));
		if (rk_after_prefix(value, "io.confluent.monitoring.clients.interceptor.") != NULL && strchr(value, ',') == NULL)
			rk_say(RK_WARN, "CONNECT_%.*s is ignored, so Control Center gets no client metrics.", (int)(equals - name), name);
		else
			cmd_props_set(props, key_of(a, name), value);
	}
}

static void
take_aliases(struct cmd_props *props, char *const *variables, struct rk_arena *a)
{
	for (const struct alias *alias = aliases; alias < aliases + rk_countof(aliases); alias++) {
		const char *value = value_of(variables, alias->variable), *other = cmd_props_get(props, alias->key);
		value = value == NULL ? alias->fallback : connect_copy(a, rk_str_trim(rk_str_of(value)));
		if (value != NULL && other != NULL && alias->is_required && strcmp(value, other) != 0)
			rk_say(RK_WARN, "CONNECT_%s is ignored, as in Debezium's image. To change %s=%s, set %s.", alias->variable,
			    alias->key, value, alias->variable);
		if (value != NULL)
			cmd_props_set(props, alias->key, value);
	}
	connect_props_default(props, "status.storage.topic", "connect-status");
	connect_props_default(props, "task.shutdown.graceful.timeout.ms", "10000");
	/* That image has 1. The brokers' default also suits a single broker, and is safer with several. */
	connect_props_default(props, "config.storage.replication.factor", "-1");
	connect_props_default(props, "offset.storage.replication.factor", "-1");
	connect_props_default(props, "status.storage.replication.factor", "-1");
}

static void
set_log_level(const char *name)
{
	char why[RK_LOGGER_WHY];
	enum rk_level level;

	if (rk_level_find(rk_lit("root"), rk_str_of(name), &level, why))
		rk_logger_set(RK_LOGGER_ROOT, level);
	else
		rk_say(RK_WARN, "LOG_LEVEL or CONNECT_LOG4J_ROOT_LOGLEVEL is ignored: %s", why);
}

bool
connect_environment_load(struct cmd_props *props, char *const *variables, struct connect_problems *p)
{
	bool is_debezium = value_of(variables, "CONFIG_STORAGE_TOPIC") != NULL
	    || (value_of(variables, "CONNECT_CONFIG_STORAGE_TOPIC") == NULL
	    && value_of(variables, "BOOTSTRAP_SERVERS") != NULL);
	struct connect_buffer missing = { 0 };

	take_prefixed(props, variables, p->arena);
	if (is_debezium)
		take_aliases(props, variables, p->arena);
	if (cmd_props_get(props, "listeners") == NULL && connect_props_number(props, "rest.port", 8083) != 8083)
		rk_say(RK_WARN, "REST_PORT and CONNECT_REST_PORT are ignored, as since Kafka 3.0. Set CONNECT_LISTENERS.");
	/* The REST API shows passwords, so it leaves the container by default only with a login. */
	if (cmd_props_get(props, "listeners") == NULL) {
		if (rk_str_of(cmd_props_get(props, "rookery.rest.password.file")).len > 0)
			cmd_props_set(props, "listeners", "http://:8083");
		else
			rk_say(RK_INFO, "The REST API is reachable only inside the container. To open it, set "
			    "CONNECT_ROOKERY_REST_PASSWORD_FILE, or CONNECT_LISTENERS.");
		connect_props_default(props, "rest.advertised.host.name", host_machine_name(p->arena));
	}
	if (cmd_props_get(props, "log4j.root.loglevel") != NULL)
		set_log_level(cmd_props_get(props, "log4j.root.loglevel"));
	for (const struct alias *alias = aliases; alias < aliases + rk_countof(aliases); alias++)
		if (alias->is_required && rk_str_of(cmd_props_get(props, alias->key)).len <= 0)
			connect_put_format(&missing, ", %s%s", is_debezium ? "" : "CONNECT_", alias->variable);
	if (missing.len == 0)
		return true;
	connect_problem(p, "", "Set these variables:%s.", connect_buffer_finish(&missing, p->arena).at + 1);
	return false;
}
