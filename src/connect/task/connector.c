/* connector.c - see connector.h. */
#include "base/formats/escape.h"
#include "base/formats/jaas.h"
#include "base/formats/utf8.h"
#include "src/connect/kafka/client.h"
#include "src/connect/task/task.h"

enum { CREATION_GROUPS_MAX = 100 };
/* A task compiles the patterns of a valid config again, and that must not fail. */
enum { OPEN_BYTES_MAX = CONNECT_REGEX_ARENA_MAX / 4 };

const struct connect_key connect_common_keys[] = {
	{ "name", CONNECT_KEY_STRING, .doc = "The connector's unique name.", .is_required = true },
	{ "connector.class", CONNECT_KEY_STRING, .doc = "The plugin's class, or its simple name.", .is_required = true },
	{ "tasks.max", CONNECT_KEY_INT, "1", .doc = "The largest number of tasks.", .least = 1 },
	{ "key.converter", CONNECT_KEY_CLASS, .doc = "The converter for keys, instead of the worker's." },
	{ "value.converter", CONNECT_KEY_CLASS, .doc = "The converter for values, instead of the worker's." },
	{ "header.converter", CONNECT_KEY_CLASS, .doc = "The converter for header values, instead of the worker's." },
	{ "transforms", CONNECT_KEY_LIST, "", .doc = "The aliases of the transformations, in order." },
	{ "predicates", CONNECT_KEY_LIST, "", .doc = "The aliases of the predicates." },
	{ "errors.tolerance", CONNECT_KEY_STRING, "none", .choices = "none, all",
	    .doc = "With all, a record is skipped if it fails because of its own content." },
	{ "errors.retry.timeout", CONNECT_KEY_LONG, "0", .least = INT64_MIN,
	    .doc = "Has no effect: a task retries transient errors without a limit." },
	{ "errors.retry.delay.max.ms", CONNECT_KEY_LONG, "60000",
	    .doc = "The longest delay between retries, up to 10 seconds." },
	{ "errors.log.enable", CONNECT_KEY_BOOLEAN, "false",
	    .doc = "Whether a skipped record is logged as an error, not a warning." },
	{ "errors.log.include.messages", CONNECT_KEY_BOOLEAN, "false",
	    .doc = "Has no effect: the log always names the record's topic, partition and offset." },
	CONNECT_UNSUPPORTED("producer.override.interceptor.classes", NULL),
	CONNECT_UNSUPPORTED("producer.override.partitioner.class", NULL),
	CONNECT_UNSUPPORTED("producer.override.transactional.id", NULL),
	CONNECT_UNSUPPORTED("consumer.override.interceptor.classes", NULL),
	{ 0 }
};

const struct connect_key connect_source_keys[] = {
	{ "topic.creation.groups", CONNECT_KEY_LIST, "", .doc = "The groups of topics with their own creation settings." },
	{ "exactly.once.support", CONNECT_KEY_STRING, "requested", .choices = "requested, required",
	    .doc = "With required, the worker must have exactly.once.source.support=enabled." },
	{ "transaction.boundary", CONNECT_KEY_STRING, "poll", .choices = "poll, interval", .others = "connector",
	    .doc = "A transaction ends when the source has no more records or after 100 ms, or at an interval." },
	{ "transaction.boundary.interval.ms", CONNECT_KEY_LONG, .doc = "That interval, instead of offset.flush.interval.ms." },
	{ "offsets.storage.topic", CONNECT_KEY_STRING, .doc = "A topic for this connector's offsets, besides the worker's." },
	{ 0 }
};

const struct connect_key connect_sink_keys[] = {
	{ "topics", CONNECT_KEY_LIST, "", .doc = "The topics to consume." },
	{ "topics.regex", CONNECT_KEY_STRING, "", .doc = "An expression for the topics to consume, instead of topics." },
	{ "errors.deadletterqueue.topic.name", CONNECT_KEY_STRING, "", .doc = "The topic that gets the failed records." },
	{ "errors.deadletterqueue.topic.replication.factor", CONNECT_KEY_INT, "3", .doc = "For a new such topic.",
	    .least = -1 },
	{ "errors.deadletterqueue.context.headers.enable", CONNECT_KEY_BOOLEAN, "false",
	    .doc = "Whether those records get headers that describe the error." },
	{ 0 }
};

static const struct connect_key creation_keys[] = {
	{ "partitions", CONNECT_KEY_INT, .doc = "The number of partitions.", .least = -1 },
	{ "replication.factor", CONNECT_KEY_INT, .doc = "The number of replicas.", .least = -1 },
	{ "include", CONNECT_KEY_LIST, "", .doc = "Expressions for the topics of the group." },
	{ "exclude", CONNECT_KEY_LIST, "", .doc = "Expressions for topics that are not in the group." },
	{ 0 }
};

/* --- validation */

/* A converter that uses a service may read key stores. */
static void
check_store_paths(struct connect_connector *c, const char *prefix)
{
	struct connect_error e;

	for (const struct cmd_prop *p = c->props.at; p < c->props.at + c->props.count; p++) {
		if (rk_after_prefix(p->key, prefix) == NULL || !connect_has_suffix(p->key, "store.location"))
			continue;
		const char *path = connect_copy(&c->arena, rk_str_trim(rk_str_of(p->value)));
		if (*path != '\0' && !connect_allowed_path(c->settings->allowed_paths, &c->arena, path, &e))
			connect_problem(&c->problems, p->key, "%s: %s", p->key, e.text);
	}
}

static void
open_converter(struct connect_connector *c, struct connect_converter *v, const char *key)
{
	struct connect_config worker = connect_settings_config(c->settings, &c->arena);
	const struct connect_config *from = connect_config_has(&c->common, key) ? &c->common : &worker;
	uint32_t kinds = 1u << CONNECT_CONVERTER | (v == &c->header ? 1u << CONNECT_HEADER_CONVERTER : 0);

	if ((v->plugin = connect_plugin_find(connect_config_text(from, key), kinds)) == NULL) {
		connect_config_invalid(from, &c->problems, key,
		    "%srookery has no such converter, and cannot load Java classes such as those for Protobuf. It has %s.",
		    from == &worker ? "This value is from the worker's file. " : "", connect_plugin_names(&c->arena, kinds));
		return;
	}
	struct connect_config config = { from->props, connect_print(&c->arena, "%s.", key), v->plugin->keys, &c->arena };
	v->ops = v->plugin->ops;
	if (from != &worker && v->ops->probe != NULL)
		check_store_paths(c, config.prefix);
	if (connect_config_check(&config, &c->problems))
		v->state = v->ops->create(v->plugin, &config, &c->problems);
}

/* These options name files, and librdkafka puts the Kerberos ones into a shell command. */
static bool
is_safe_login(const char *jaas)
{
	struct rk_jaas j;
	enum rk_jaas_event event;

	if (*jaas == '"' || *jaas == '\'') /* the admin client would remove the quotes, and then read other options */
		return false;
	rk_jaas_begin(&j, rk_str_of(jaas), RK_JAAS_PROPERTY);
	while ((event = rk_jaas_next(&j)) < RK_JAAS_END)
		if (event == RK_JAAS_OPTION
		    && (rk_jaas_is(&j.name, "ssl.", RK_STR_NULL) || rk_jaas_is(&j.name, "", rk_lit("keyTab"))
		        || rk_jaas_is(&j.name, "", rk_lit("principal"))))
			return false;
	return event == RK_JAAS_END;
}

static void
check_override(struct connect_connector *c, const char *key, const char *client_key, const char *value)
{
	struct connect_config worker = connect_settings_config(c->settings, &c->arena);
	const char *policy = connect_config_text(&worker, "connector.client.config.override.policy");
	const char *lists[] = { NULL, "", "sasl.jaas.config,sasl.mechanism,security.protocol",
		connect_config_text(&worker, "connector.client.config.override.allowlist") };
	const char *allowed = lists[connect_config_choice(&worker, "connector.client.config.override.policy")];
	const char *worker_value = cmd_props_get(&c->settings->props, client_key);
	struct connect_error e;

	if (allowed != NULL && connect_list_find(connect_split(&c->arena, allowed, ','), rk_str_of(client_key)) < 0)
		connect_problem(&c->problems, key,
		    "The '%s' policy does not allow '%s' to be overridden in the connector configuration.", policy, client_key);
	else if (!connect_is_java_client_key(client_key))
		connect_problem(&c->problems, key, "%s is not a config of Kafka's clients that rookery supports.", key);
	else if (connect_has_suffix(key, ".location")
	    && !connect_allowed_path(c->settings->allowed_paths, &c->arena, value, &e))
		connect_problem(&c->problems, key, "%s: %s", key, e.text);
	else if (connect_has_suffix(key, ".url") && (worker_value == NULL || strcmp(value, worker_value) != 0))
		connect_problem(&c->problems, key, "%s must equal the worker's %s.", key, client_key);
	else if (connect_has_suffix(key, ".file") || (strcmp(client_key, "sasl.jaas.config") == 0 && !is_safe_login(value)))
		connect_problem(&c->problems, key, "%s must be valid, and must not name files or Kerberos credentials.", key);
	else
		connect_client_check(&c->problems, key, client_key, value);
}

static bool
has_own_login(const struct connect_connector *c, const char *role)
{
	char key[60];

	snprintf(key, sizeof key, "%s.override.sasl.jaas.config", role);
	return rk_str_trim(rk_str_of(cmd_props_get(&c->props, key))).len > 0;
}

static bool
is_credential(const char *key)
{
	static const char *const prefixes[] = { "sasl.username", "sasl.password", "sasl.oauthbearer.client.",
		"sasl.oauthbearer.assertion.", "sasl.oauthbearer.config" };

	for (uint32_t i = 0; i < rk_countof(prefixes); i++)
		if (rk_after_prefix(key, prefixes[i]) != NULL)
			return true;
	return false;
}

/* The worker's login is for the worker's brokers. A token file is the worker's, whatever the JAAS entry says. */
static void
check_destination(struct connect_connector *c, const char *role)
{
	const char *key = connect_print(&c->arena, "%s.override.bootstrap.servers", role);
	const char *servers = cmd_props_get(&c->props, key);
	const char *own = cmd_props_get(&c->settings->props, connect_print(&c->arena, "%s.bootstrap.servers", role))
	    ?: cmd_props_get(&c->settings->props, "bootstrap.servers");
	struct cmd_props client = { 0 };

	if (servers == NULL || rk_str_is(rk_str_of(own), servers))
		return;
	connect_connector_client(c, role, &client);
	const char *one = cmd_props_get(&client, "sasl.mechanism") ?: "GSSAPI";
	const char *other = cmd_props_get(&client, "sasl.mechanisms") ?: "GSSAPI";
	const char *url = cmd_props_get(&client, "sasl.oauthbearer.token.endpoint.url") ?: "";
	bool has_token_file = (strcasecmp(one, "OAUTHBEARER") == 0 || strcasecmp(other, "OAUTHBEARER") == 0)
	    && strncasecmp(url, "file:", 5) == 0;
	if (strcasestr(cmd_props_get(&client, "security.protocol") ?: "", "SASL") != NULL
	    && (strcasecmp(one, "GSSAPI") != 0 || strcasecmp(other, "GSSAPI") != 0)
	    && (has_token_file || !has_own_login(c, role)))
		connect_problem(&c->problems, key,
		    "%s would send the worker's login to other brokers. Set %s.override.sasl.jaas.config%s too.", key, role,
		    has_token_file ? " and another sasl.mechanism" : "");
	cmd_props_free(&client);
}

static void
check_overrides(struct connect_connector *c)
{
	static const char *const prefixes[] = { "producer.override.", "consumer.override.", "admin.override.",
		"signal.consumer." };

	for (uint32_t i = 0; i < c->props.count; i++)
		for (uint32_t k = 0; k < rk_countof(prefixes); k++) {
			const char *client_key = rk_after_prefix(c->props.at[i].key, prefixes[k]);
			if (client_key != NULL)
				check_override(c, c->props.at[i].key, client_key, c->props.at[i].value);
		}
	check_destination(c, "producer");
	check_destination(c, "consumer");
	check_destination(c, "admin");
}

static void
open_creation_group(struct connect_connector *c, const char *name)
{
	struct connect_creation_group g = { .prefix = connect_print(&c->arena, "topic.creation.%s.", name) };
	struct connect_config config = { &c->props, g.prefix, creation_keys, &c->arena };
	struct connect_error e;

	if (!connect_config_check(&config, &c->problems))
		return;
	if (!connect_patterns_new(&g.include, &c->arena, connect_config_text(&config, "include"), false, &e))
		connect_config_invalid(&config, &c->problems, "include", "%s", e.text);
	if (!connect_patterns_new(&g.exclude, &c->arena, connect_config_text(&config, "exclude"), false, &e))
		connect_config_invalid(&config, &c->problems, "exclude", "%s", e.text);
	for (int i = 0; i < 2 && strcmp(name, "default") == 0; i++)
		if (!connect_config_has(&config, creation_keys[i].name))
			connect_config_invalid(&config, &c->problems, creation_keys[i].name, "Topic creation needs it");
	connect_append(&c->arena, c->groups, c->group_count) = g;
}

static void
check_source(struct connect_connector *c)
{
	struct connect_config worker = connect_settings_config(c->settings, &c->arena);
	struct connect_list groups = connect_config_list(&c->of_kind, "topic.creation.groups");
	bool creates = false;

	if (connect_config_is(&c->of_kind, "exactly.once.support", "required") && !c->settings->exactly_once)
		connect_problem(&c->problems, "exactly.once.support",
		    "This worker does not have exactly-once source support enabled.");
	for (uint32_t i = 0; i < c->props.count; i++)
		creates |= rk_after_prefix(c->props.at[i].key, "topic.creation.") != NULL;
	if (!creates || !connect_config_true(&worker, "topic.creation.enable"))
		return;
	if (groups.count > CREATION_GROUPS_MAX)
		connect_config_invalid(&c->of_kind, &c->problems, "topic.creation.groups", "It may have at most 100 groups");
	for (uint32_t i = 0; i < groups.count && i < CREATION_GROUPS_MAX; i++)
		if (strcmp(groups.at[i], "default") != 0 && connect_list_find(groups, rk_str_of(groups.at[i])) == (int32_t)i)
			open_creation_group(c, groups.at[i]);
	open_creation_group(c, "default");
}

static void
check_sink(struct connect_connector *c)
{
	const struct connect_config *k = &c->of_kind;
	struct rk_str dead_letters = rk_str_of(connect_config_text(k, "errors.deadletterqueue.topic.name"));
	bool has_regex = connect_config_has(k, "topics.regex");
	bool loops = connect_list_find(connect_config_list(k, "topics"), dead_letters) >= 0;
	struct connect_regex *regex;
	struct connect_error e;

	for (int i = 0; i < 2 && has_regex == connect_config_has(k, "topics"); i++)
		connect_problem(&c->problems, connect_sink_keys[i].name,
		    has_regex ? "topics and topics.regex are mutually exclusive options, but both are set."
		              : "Must configure one of topics or topics.regex");
	if (has_regex
	    && ((regex = connect_regex_new(&c->arena, connect_config_text(k, "topics.regex"), false, &e)) == NULL
	        || !connect_regex_match(regex, dead_letters, &loops, &e)))
		connect_config_invalid(k, &c->problems, "topics.regex", "%s", e.text);
	else if (loops && dead_letters.len > 0)
		connect_problem(&c->problems, has_regex ? "topics.regex" : "topics",
		    "The connector must not consume its dead-letter topic %s.", dead_letters.at);
}

static void
check_name(struct connect_connector *c)
{
	c->name = cmd_props_get(&c->props, "name");
	struct rk_str rest = rk_str_of(c->name);
	bool is_valid = rest.len <= CONNECT_NAME_MAX;
	while (is_valid && rest.len > 0) {
		uint32_t code;
		int32_t len = rk_utf8_decode(rest, &code);
		is_valid = len > 0 && code >= ' ' && code != 0x7f;
		rest = rk_str_from(rest, len);
	}
	if (!is_valid)
		connect_problem(&c->problems, "name", "A name must have at most %d bytes of UTF-8, and no control characters.",
		    CONNECT_NAME_MAX);
}

/* --- secrets. A message may quote a value, but what a provider supplied is a secret. */

static bool
is_provided(const struct connect_connector *c, const char *key)
{
	const char *written = cmd_props_get(c->raw, key);

	return written != NULL && strcmp(written, cmd_props_get(&c->props, key)) != 0;
}

static void
hide_provided(struct connect_connector *c, uint32_t first)
{
	for (struct connect_problem *p = c->problems.at + first; p < c->problems.at + c->problems.count; p++) {
		if (is_provided(c, p->key))
			p->text = connect_print(&c->arena,
			    "The value that the placeholder in %s stands for is invalid or not supported.", p->key);
		if (cmd_props_get(c->raw, p->key) == NULL) /* a missing key may contain an alias */
			p->key = connect_secrets_hidden(&c->arena, p->key);
	}
}

/* --- life cycle */

const struct connect_plugin *
connect_connector_plugin(const struct cmd_props *props)
{
	struct rk_str name = rk_str_trim(rk_str_of(cmd_props_get(props, "connector.class")));
	char copy[500];

	return name.len <= 0 ? NULL : connect_plugin_find(rk_str_copy(copy, sizeof copy, name), CONNECT_CONNECTORS);
}

static void
open_plugin(struct connect_connector *c)
{
	const struct connect_connector_ops *ops = c->plugin->ops;
	bool is_source = c->plugin->kind == CONNECT_SOURCE;

	c->of_kind = (struct connect_config){ &c->props, "", is_source ? connect_source_keys : connect_sink_keys, &c->arena };
	c->config = (struct connect_config){ &c->props, "", c->plugin->keys, &c->arena };
	if (connect_config_check(&c->of_kind, &c->problems))
		(is_source ? check_source : check_sink)(c);
	if (connect_config_check(&c->config, &c->problems) && ops->check != NULL)
		ops->check(c);
}

bool
connect_connector_open(struct connect_connector *c, const struct connect_settings *settings,
    const struct cmd_props *raw)
{
	*c = (struct connect_connector){ .arena = CONNECT_ARENA, .problems.arena = &c->arena, .settings = settings,
		.common = { &c->props, "", connect_common_keys, &c->arena }, .plugin = connect_connector_plugin(raw), .raw = raw };
	connect_settings_provide(settings, raw, &c->props, &c->problems);
	connect_secrets_enter(&c->secrets, &c->props, raw, &c->arena);
	uint32_t first = c->problems.count;
	if (connect_config_check(&c->common, &c->problems)) {
		check_name(c);
		c->task_count = (int32_t)connect_config_int(&c->common, "tasks.max");
		if (c->task_count > CONNECT_TASKS_MAX)
			connect_config_invalid(&c->common, &c->problems, "tasks.max", "Value must be at most %d", CONNECT_TASKS_MAX);
	}
	if (c->plugin != NULL)
		open_plugin(c);
	else if (connect_config_has(&c->common, "connector.class"))
		connect_config_invalid(&c->common, &c->problems, "connector.class",
		    "rookery has no such connector, and cannot load Java classes. Use one of %s, or keep it on a Java worker in "
		    "another group.",
		    connect_plugin_names(&c->arena, CONNECT_CONNECTORS));
	if (c->plugin != NULL && ((const struct connect_connector_ops *)c->plugin->ops)->has_one_task)
		c->task_count = 1;
	open_converter(c, &c->key, "key.converter");
	open_converter(c, &c->value, "value.converter");
	open_converter(c, &c->header, "header.converter");
	connect_chain_create(&c->chain, &c->props, &c->arena, &c->problems);
	check_overrides(c);
	if (c->problems.count == 0 && c->arena.used > OPEN_BYTES_MAX)
		connect_problem(&c->problems, "connector.class",
		    "The lists and regular expressions need too much memory. The limit for a connector is 16 MiB.");
	hide_provided(c, first);
	return c->problems.count == 0;
}

void
connect_connector_warn(struct connect_connector *c, const char *label)
{
	const struct connect_config tables[] = { c->common, c->of_kind, c->config,
		{ &c->props, "key.converter.", c->key.plugin == NULL ? NULL : c->key.plugin->keys, NULL },
		{ &c->props, "value.converter.", c->value.plugin == NULL ? NULL : c->value.plugin->keys, NULL } };

	/* A subprocess connector has no list of its keys. */
	if (c->plugin != NULL && ((const struct connect_connector_ops *)c->plugin->ops)->task_class != NULL)
		connect_config_warn_of_typos(tables, rk_countof(tables), label);
}

void
connect_connector_close(struct connect_connector *c)
{
	const struct connect_converter *const converters[] = { &c->key, &c->value, &c->header };

	for (uint32_t i = 0; i < rk_countof(converters); i++)
		if (converters[i]->state != NULL && converters[i]->ops->destroy != NULL)
			converters[i]->ops->destroy(converters[i]->state);
	connect_secrets_leave(&c->secrets);
	cmd_props_free(&c->props);
	rk_arena_free(&c->arena);
}

const char *
connect_connector_report(struct connect_connector *c)
{
	struct connect_buffer b = { 0 };

	connect_put_format(&b,
	    "Connector configuration is invalid and contains the following %u error(s):", c->problems.count);
	for (uint32_t i = 0; i < c->problems.count; i++)
		connect_put_format(&b, "\n%s", c->problems.at[i].text);
	return connect_buffer_finish(&b, &c->arena).at;
}

/* --- clients */

void
connect_connector_client(const struct connect_connector *c, const char *role, struct cmd_props *to)
{
	const struct cmd_props *worker = &c->settings->props;
	struct cmd_props inherited = { 0 };
	char prefix[40];

	cmd_props_set(to, "bootstrap.servers", cmd_props_get(worker, "bootstrap.servers"));
	if (strcmp(role, "admin") == 0) /* as in Java, only this role inherits the worker's own security settings */
		connect_props_take(&inherited, worker, "");
	snprintf(prefix, sizeof prefix, "%s.", role);
	connect_props_take(&inherited, worker, prefix);
	bool has_login = has_own_login(c, role); /* the worker's credentials would take precedence over it */
	for (const struct cmd_prop *p = inherited.at; p < inherited.at + inherited.count; p++)
		if (!has_login || !is_credential(p->key))
			cmd_props_set(to, p->key, p->value);
	cmd_props_free(&inherited);
	snprintf(prefix, sizeof prefix, "%s.override.", role);
	connect_props_take(to, &c->props, prefix);
}

void
connect_connector_admin(const struct connect_connector *c, const char *role, struct connect_admin *admin)
{
	struct cmd_props props = { 0 };

	connect_connector_client(c, role, &props);
	connect_admin_init(admin, &props);
	cmd_props_free(&props);
}

const char *
connect_connector_group(struct connect_connector *c)
{
	const char *group = cmd_props_get(&c->props, "consumer.override.group.id");

	group = group != NULL ? group : cmd_props_get(&c->settings->props, "consumer.group.id");
	return group != NULL ? group : connect_print(&c->arena, "connect-%s", c->name);
}

const char *
connect_connector_transactional_id(struct connect_connector *c, int32_t task)
{
	return connect_print(&c->arena, "%s-%s-%d", c->settings->group_id, c->name, task);
}

/* The topic configs of a group, and its partitions and replicas if it has them. */
static void
apply_group(const struct connect_connector *c, const struct connect_creation_group *g, struct connect_topic *t,
    struct cmd_props *configs)
{
	int64_t n;

	for (uint32_t i = 0; i < c->props.count; i++) {
		const char *key = rk_after_prefix(c->props.at[i].key, g->prefix), *value = c->props.at[i].value;
		if (key == NULL || strcmp(key, "include") == 0 || strcmp(key, "exclude") == 0)
			continue;
		int32_t *count = strcmp(key, "partitions") == 0 ? &t->partitions
		    : strcmp(key, "replication.factor") == 0    ? &t->replicas
		                                                : NULL;
		if (count == NULL)
			cmd_props_set(configs, key, value);
		else if (rk_str_int(rk_str_trim(rk_str_of(value)), &n))
			*count = (int32_t)n;
	}
}

bool
connect_connector_create_topic(struct connect_connector *c, struct connect_admin *admin, const char *name,
    struct connect_error *e)
{
	struct cmd_props configs = { 0 };
	struct connect_topic topic = { name, -1, -1, &configs, .needs_no_leaders = true };
	uint32_t index = 0;

	if (c->group_count == 0)
		return true;
	for (bool in, out; index + 1 < c->group_count; index++) {
		if (!connect_patterns_match(c->groups[index].include, rk_str_of(name), &in, e)
		    || !connect_patterns_match(c->groups[index].exclude, rk_str_of(name), &out, e))
			return false;
		if (in && !out)
			break;
	}
	apply_group(c, &c->groups[c->group_count - 1], &topic, &configs);
	apply_group(c, &c->groups[index], &topic, &configs);
	bool good = connect_admin_create(admin, &topic, e);
	cmd_props_free(&configs);
	return good;
}
