/* sink_config.c - the keys of Debezium's and Confluent's JDBC sinks. Those for connection pools, batch sizes and
 * retries have no effect, and are not listed. */
#include <strings.h>
#include "src/connect/postgres/sink.h"

#define URL_KEY { "connection.url", CONNECT_KEY_STRING, .doc = "jdbc:postgresql://HOST:PORT/DATABASE", \
    .is_required = true }
#define PASSWORD_KEY { "connection.password", CONNECT_KEY_PASSWORD, .doc = "The role's password." }
#define MODE_KEY { "insert.mode", CONNECT_KEY_STRING, "insert", .choices = "insert, upsert, update", \
	.doc = "How a row is written. Only upsert and update are safe to repeat." }
#define DELETE_KEY { "delete.enabled", CONNECT_KEY_BOOLEAN, "false", \
    .doc = "Whether deletes and tombstones delete the row. If it is not set, they fail the task." }
#define KEY_MODES "none, kafka, record_key, record_value"

const struct connect_key connect_pg_debezium_sink_keys[] = {
	URL_KEY,
	{ "connection.username", CONNECT_KEY_STRING, .doc = "The role." },
	PASSWORD_KEY, MODE_KEY, DELETE_KEY,
	{ "primary.key.mode", CONNECT_KEY_STRING, "none", .doc = "Where the key comes from.", .choices = KEY_MODES,
	    .others = "record_header" },
	{ "primary.key.fields", CONNECT_KEY_LIST, "", .doc = "The key's fields, if not all." },
	{ "truncate.enabled", CONNECT_KEY_BOOLEAN, "false",
	    .doc = "Whether a truncate event empties the table. If it is not set, the event fails a sink that deletes." },
	{ "schema.evolution", CONNECT_KEY_STRING, "none", .doc = "With basic, tables and columns are created.",
	    .choices = "none, basic" },
	{ "collection.name.format", CONNECT_KEY_STRING, "${topic}",
	    .doc = "The table. It may also use ${source.FIELD} of an event." },
	{ "table.name.format", CONNECT_KEY_STRING, "${topic}", .doc = "The older name of collection.name.format." },
	{ "quote.identifiers", CONNECT_KEY_BOOLEAN, "false", .doc = "Whether names keep their upper-case letters." },
	{ "field.include.list", CONNECT_KEY_LIST, "", .doc = "The fields to write, each as field or topic:field." },
	{ "field.exclude.list", CONNECT_KEY_LIST, "", .doc = "The fields to leave out." },
	CONNECT_UNSUPPORTED("collection.naming.strategy", "io.debezium.sink.naming.DefaultCollectionNamingStrategy"),
	CONNECT_UNSUPPORTED("table.naming.strategy",
	    "io.debezium.sink.naming.DefaultCollectionNamingStrategy, "
	    "io.debezium.connector.jdbc.naming.DefaultTableNamingStrategy"),
	CONNECT_UNSUPPORTED("column.naming.strategy", "io.debezium.connector.jdbc.naming.DefaultColumnNamingStrategy"),
	CONNECT_UNSUPPORTED("collection.table.format", "${table}"),
	CONNECT_UNSUPPORTED("use.time.zone", "UTC"),
	CONNECT_UNSUPPORTED("database.time_zone", "UTC"),
	{ 0 }
};

const struct connect_key connect_pg_confluent_sink_keys[] = {
	URL_KEY,
	{ "connection.user", CONNECT_KEY_STRING, .doc = "The role." },
	PASSWORD_KEY, MODE_KEY, DELETE_KEY,
	{ "pk.mode", CONNECT_KEY_STRING, "none", .doc = "Where the key comes from.", .choices = KEY_MODES },
	{ "pk.fields", CONNECT_KEY_LIST, "", .doc = "The key's fields, if not all; with pk.mode=kafka, three column names." },
	{ "auto.create", CONNECT_KEY_BOOLEAN, "false", .doc = "Whether missing tables are created." },
	{ "auto.evolve", CONNECT_KEY_BOOLEAN, "false", .doc = "Whether missing columns are added." },
	{ "table.name.format", CONNECT_KEY_STRING, "${topic}", .doc = "The table. A dot separates the schema." },
	{ "quote.sql.identifiers", CONNECT_KEY_STRING, "always", .doc = "With never, names become lower case.",
	    .choices = "always, never" },
	{ "fields.whitelist", CONNECT_KEY_LIST, "", .doc = "The value's fields to write, if not all." },
	{ "replace.null.with.default", CONNECT_KEY_BOOLEAN, "false", .doc = "Whether a null becomes its field's default." },
	CONNECT_UNSUPPORTED("dialect.name", "PostgreSqlDatabaseDialect"),
	CONNECT_UNSUPPORTED("db.timezone", "UTC"),
	CONNECT_UNSUPPORTED("date.timezone", "DB_TIMEZONE, UTC"),
	CONNECT_UNSUPPORTED("jdbc.credentials.provider.*", NULL),
	CONNECT_UNSUPPORTED("timestamp.fields.list", NULL),
	CONNECT_UNSUPPORTED("trim.sensitive.log", "false"),
	CONNECT_UNSUPPORTED("connection.ssl*", NULL),
	{ 0 }
};

/* --- the JDBC URL. It may hold a password, so messages do not quote it. */

static void
read_parameter(struct connect_pg_sink_options *o, struct connect_connector *c, const char *name, const char *value)
{
	static const char *same[] = { "user", "password", "sslmode", "sslpassword" },
	                  *files[] = { "sslrootcert", "sslcert", "sslkey" };
	static const char *harmless[] = { "stringtype", "reWriteBatchedInserts", "tcpKeepAlive",
		"socketTimeout", "loginTimeout", "prepareThreshold", "ApplicationName", "loggerLevel", "loadBalanceHosts",
		"hostRecheckSeconds", "preparedStatementCacheQueries", "preferQueryMode", "binaryTransfer", "autosave" };

	if (connect_list_find((struct connect_list){ same, rk_countof(same) }, rk_str_of(name)) >= 0)
		cmd_props_set(&o->connection, name, value);
	else if (connect_list_find((struct connect_list){ files, rk_countof(files) }, rk_str_of(name)) >= 0)
		connect_pg_set_file(c, &o->connection, name, "connection.url", value);
	else if (strcmp(name, "ssl") == 0 && strcasecmp(value, "false") != 0)
		connect_props_default(&o->connection, "sslmode", "verify-full");
	else if (strcmp(name, "connectTimeout") == 0)
		cmd_props_set(&o->connection, "connect_timeout", value);
	else if (strcmp(name, "currentSchema") == 0)
		o->search_path = value;
	else if (strcmp(name, "targetServerType") == 0 && (strcmp(value, "primary") == 0 || strcmp(value, "master") == 0))
		cmd_props_set(&o->connection, "target_session_attrs", "read-write");
	else if (strcmp(name, "ssl") != 0
	    && connect_list_find((struct connect_list){ harmless, rk_countof(harmless) }, rk_str_of(name)) < 0)
		connect_problem(&c->problems, "connection.url",
		    "The parameter %.100s of connection.url is not supported by rookery.", name);
}

/* HOST[:PORT],... */
static bool
read_hosts(struct cmd_props *to, struct rk_arena *a, const char *text)
{
	struct connect_list addresses = connect_split(a, text, ',');
	struct connect_buffer hosts = { 0 }, ports = { 0 };

	for (uint32_t i = 0; i < addresses.count; i++) {
		const char *host = addresses.at[i] + (*addresses.at[i] == '['),
		           *end = host + strcspn(host, host > addresses.at[i] ? "]" : ":");
		const char *port = strchr(end, ':');
		connect_put_format(&hosts, "%s%.*s", i == 0 ? "" : ",", end > host ? (int)(end - host) : 9,
		    end > host ? host : "localhost");
		connect_put_format(&ports, "%s%s", i == 0 ? "" : ",", port == NULL ? "5432" : port + 1);
	}
	cmd_props_set(to, "host", connect_buffer_finish(&hosts, a).at);
	cmd_props_set(to, "port", connect_buffer_finish(&ports, a).at);
	if (addresses.count > 1)
		cmd_props_set(to, "target_session_attrs", "read-write");
	return addresses.count > 0 && strchr(text, '@') == NULL;
}

static void
read_url(struct connect_pg_sink_options *o, struct connect_connector *c)
{
	struct rk_arena *a = &c->arena;
	const char *rest = rk_after_prefix(connect_config_text(&c->config, "connection.url"), "jdbc:postgresql://");
	size_t hosts = rest == NULL ? 0 : strcspn(rest, "/?"), end = rest == NULL ? 0 : strcspn(rest, "?");

	if (rest == NULL || !read_hosts(&o->connection, a, connect_print(a, "%.*s", (int)hosts, rest))) {
		connect_problem(&c->problems, "connection.url",
		    "connection.url must have the form jdbc:postgresql://HOST:PORT/DATABASE. rookery does not support other "
		    "databases.");
		return;
	}
	if (end > hosts)
		cmd_props_set(&o->connection, "dbname", connect_url_decode(a, rest + hosts + 1, end - hosts - 1, true));
	struct connect_list parameters = connect_split(a, rest[end] == '?' ? rest + end + 1 : NULL, '&');
	for (uint32_t i = 0; i < parameters.count; i++) {
		const char *item = parameters.at[i], *value = strchrnul(item, '=');
		if (*item != '\0')
			read_parameter(o, c, connect_print(a, "%.*s", (int)(value - item), item),
			    *value == '\0' ? "" : connect_url_decode(a, value + 1, strlen(value + 1), true));
	}
}

/* --- the two flavors */

static void
read_debezium(struct connect_pg_sink_options *o, const struct connect_config *k)
{
	o->key_fields = connect_config_list(k, "primary.key.fields");
	o->truncates = connect_config_true(k, "truncate.enabled");
	o->refuses_deletes = !connect_config_has(k, "delete.enabled");
	o->refuses_truncates = (o->deletes || o->refuses_deletes) && !connect_config_has(k, "truncate.enabled");
	o->creates = o->evolves = connect_config_is(k, "schema.evolution", "basic");
	o->table_format = connect_config_text(k,
	    connect_config_has(k, "collection.name.format") ? "collection.name.format" : "table.name.format");
	o->keeps_case = connect_config_true(k, "quote.identifiers");
	o->included = connect_config_list(k, "field.include.list");
	o->excluded = connect_config_list(k, "field.exclude.list");
}

static void
read_confluent(struct connect_pg_sink_options *o, const struct connect_config *k)
{
	o->key_fields = connect_config_list(k, "pk.fields");
	o->creates = connect_config_true(k, "auto.create");
	o->evolves = connect_config_true(k, "auto.evolve");
	o->table_format = connect_config_text(k, "table.name.format");
	o->keeps_case = connect_config_is(k, "quote.sql.identifiers", "always");
	o->included = connect_config_list(k, "fields.whitelist");
	o->uses_defaults = connect_config_true(k, "replace.null.with.default");
}

void
connect_pg_sink_options_read(struct connect_pg_sink_options *o, struct connect_connector *c)
{
	const struct connect_config *k = &c->config;
	bool is_debezium = c->plugin->variant == CONNECT_PG_DEBEZIUM_SINK;
	const char *key_mode = is_debezium ? "primary.key.mode" : "pk.mode",
	           *user = is_debezium ? "connection.username" : "connection.user";

	*o = (struct connect_pg_sink_options){ .is_debezium = is_debezium, .mode = connect_config_choice(k, "insert.mode"),
		.key_mode = connect_config_choice(k, key_mode), .deletes = connect_config_true(k, "delete.enabled") };
	if (connect_config_has(k, user))
		cmd_props_set(&o->connection, "user", connect_config_text(k, user));
	if (connect_config_has(k, "connection.password"))
		cmd_props_set(&o->connection, "password", cmd_props_get(&c->props, "connection.password"));
	o->has_dead_letters = connect_config_has(&c->of_kind, "errors.deadletterqueue.topic.name");
	read_url(o, c);
	connect_pg_complete_login(c, &o->connection, "connection.url");
	(is_debezium ? read_debezium : read_confluent)(o, k);
	if (cmd_props_get(&o->connection, "user") == NULL)
		connect_config_invalid(k, &c->problems, user, "The connection needs a role");
	if (o->deletes && o->key_mode != CONNECT_PG_RECORD_KEY)
		connect_config_invalid(k, &c->problems, key_mode, "delete.enabled=true needs record_key");
	else if (o->mode != CONNECT_PG_INSERT && o->key_mode == CONNECT_PG_NO_KEY)
		connect_config_invalid(k, &c->problems, key_mode, "insert.mode=%s needs a key",
		    connect_config_text(k, "insert.mode"));
	else if (o->key_mode == CONNECT_PG_KAFKA_KEY && o->key_fields.count != 0 && o->key_fields.count != 3)
		connect_config_invalid(k, &c->problems, key_mode, "It needs three key fields, or none");
}
