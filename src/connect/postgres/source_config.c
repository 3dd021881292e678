/* source_config.c - the keys of Debezium's PostgreSQL connector. Its keys that only tune Java's threads, queues and
 * timeouts have no effect, and are not listed. */
#include "src/connect/postgres/source.h"
#include "src/connect/transforms/debezium.h"

#define OVERRIDES "snapshot.select.statement.overrides"
#define PATTERNS(name, text) { name, CONNECT_KEY_LIST, .doc = text }
const struct connect_key connect_pg_source_keys[] = {
	{ "database.hostname", CONNECT_KEY_STRING, .doc = "The database's host.", .is_required = true },
	{ "database.port", CONNECT_KEY_INT, "5432", .doc = "The database's port.", .least = 1 },
	{ "database.user", CONNECT_KEY_STRING, .doc = "A role with the REPLICATION attribute.", .is_required = true },
	{ "database.password", CONNECT_KEY_PASSWORD, .doc = "The role's password." },
	{ "database.dbname", CONNECT_KEY_STRING, .doc = "The database to capture.", .is_required = true },
	{ "database.sslmode", CONNECT_KEY_STRING,
	    .doc = "Whether to use TLS, and what to verify. The default is verify-full, and prefer for a loopback address.",
	    .choices = "disable, allow, prefer, require, verify-ca, verify-full" },
	{ "database.sslrootcert", CONNECT_KEY_STRING,
	    .doc = "A PEM file with the trusted certificate authorities. With it, database.sslmode defaults to verify-full." },
	{ "database.sslcert", CONNECT_KEY_STRING, .doc = "A PEM file with the client's certificate." },
	{ "database.sslkey", CONNECT_KEY_STRING, .doc = "A file with the client's key." },
	{ "database.sslpassword", CONNECT_KEY_PASSWORD, .doc = "The password of that key." },
	{ "database.ssl", CONNECT_KEY_STRING,
	    .doc = "With true, the default of database.sslmode is verify-full." },
	{ "database.sslfactory", CONNECT_KEY_STRING, .doc = "With NonValidatingFactory, that default is require." },
	{ "database.initial.statements", CONNECT_KEY_STRING, "", .doc = "SQL to run in each new session." },
	{ "topic.prefix", CONNECT_KEY_STRING, .doc = "The start of all topic names, and the name of the offset.",
	    .is_required = true },
	{ "plugin.name", CONNECT_KEY_STRING, "pgoutput", .choices = "pgoutput, decoderbufs",
	    .doc = "It has no effect. The slot always uses pgoutput." },
	{ "slot.name", CONNECT_KEY_STRING, "debezium",
	    .doc = "The replication slot. Deleting the connector does not drop it." },
	{ "slot.failover", CONNECT_KEY_BOOLEAN, "false", .doc = "Whether standbys copy a new slot, from PostgreSQL 17." },
	{ "slot.drop.on.stop", CONNECT_KEY_BOOLEAN, "false",
	    .doc = "For tests: drop the slot when the task stops. Changes until its next start are lost." },
	{ "replica.identity.autoset.values", CONNECT_KEY_LIST, "",
	    .doc = "Replica identities to set: an expression for tables, a colon, and DEFAULT, FULL, NOTHING or INDEX name." },
	{ "publication.name", CONNECT_KEY_STRING, "dbz_publication", .doc = "The publication." },
	{ "publication.autocreate.mode", CONNECT_KEY_STRING, "all_tables",
	    .choices = "all_tables, filtered, disabled, no_tables",
	    .doc = "Which tables a new publication has. With filtered, missing tables are added to an existing one." },
	{ "publish.via.partition.root", CONNECT_KEY_BOOLEAN, "false",
	    .doc = "For a new publication: use the parent table's name." },
	{ "snapshot.mode", CONNECT_KEY_STRING, "initial",
	    .choices = "initial, always, no_data, initial_only, when_needed, never",
	    .others = "custom, configuration_based",
	    .doc = "When to read the tables. when_needed is initial; never is no_data." },
	PATTERNS("snapshot.include.collection.list", "If it is set, the snapshot reads only these captured tables."),
	PATTERNS("schema.include.list", "Expressions for the schemas to capture."),
	PATTERNS("schema.exclude.list", "Expressions for the schemas to leave out."),
	PATTERNS("table.include.list", "Expressions for the tables to capture, as schema.table."),
	PATTERNS("table.exclude.list", "Expressions for the tables to leave out."),
	PATTERNS("column.include.list", "Expressions for the columns of the value, as schema.table.column."),
	PATTERNS("column.exclude.list", "Expressions for the columns to leave out of the value."),
	PATTERNS("message.prefix.include.list", "Expressions for the prefixes of logical messages to capture."),
	PATTERNS("message.prefix.exclude.list", "Expressions for the prefixes to leave out."),
	{ "message.key.columns", CONNECT_KEY_STRING,
	    .doc = "Keys other than the primary key: table:column,column;table:column." },
	{ "skipped.operations", CONNECT_KEY_LIST, "none", .doc = "The operations to leave out: c, u, d, t, or none." },
	{ "skip.messages.without.change", CONNECT_KEY_BOOLEAN, "false",
	    .doc = "Leave out updates that change no included column." },
	{ "tombstones.on.delete", CONNECT_KEY_BOOLEAN, "true", .doc = "Whether a tombstone follows each delete." },
	{ "decimal.handling.mode", CONNECT_KEY_STRING, "precise", .choices = "precise, double, string",
	    .doc = "For numeric and money. If it is not set, NaN or an infinity fails the task; with precise, it is null." },
	{ "money.fraction.digits", CONNECT_KEY_INT,
	    .doc = "The scale of money. The default is 2, or that of the database's lc_monetary if it is higher." },
	{ "time.precision.mode", CONNECT_KEY_STRING, "adaptive", .doc = "For date, time and timestamp.",
	    .choices = "adaptive, adaptive_time_microseconds, connect, isostring, microseconds",
	    .others = "nanoseconds, structured" },
	{ "binary.handling.mode", CONNECT_KEY_STRING, "bytes", .doc = "For bytea.",
	    .choices = "bytes, base64, base64-url-safe, hex" },
	{ "interval.handling.mode", CONNECT_KEY_STRING, "string", .choices = "numeric, string",
	    .doc = "For interval. numeric gives microseconds, with 30.4375 days for a month." },
	{ "hstore.handling.mode", CONNECT_KEY_STRING, "json", .doc = "For hstore.", .choices = "json, map" },
	{ "include.unknown.datatypes", CONNECT_KEY_BOOLEAN, "false",
	    .doc = "Whether columns of other types are included as bytes. If it is not set, they and bit varying are strings, "
	           "and timetz keeps its offset." },
	{ "unavailable.value.placeholder", CONNECT_KEY_STRING, CONNECT_UNAVAILABLE_VALUE,
	    .doc = "The value of a TOASTed column that an update did not change." },
	{ "extended.headers.enabled", CONNECT_KEY_BOOLEAN, "true",
	    .doc = "Whether records have the __debezium.context headers." },
	{ "heartbeat.interval.ms", CONNECT_KEY_INT, "0",
	    .doc = "The time between heartbeat records. The slot advances without them." },
	{ "heartbeat.action.query", CONNECT_KEY_STRING, .doc = "SQL to run with each heartbeat." },
	{ "topic.heartbeat.prefix", CONNECT_KEY_STRING, "__debezium-heartbeat",
	    .doc = "The start of the heartbeat topic's name." },
	{ "topic.heartbeat.name", CONNECT_KEY_STRING, .doc = "The whole name of the heartbeat topic." },
	{ "topic.delimiter", CONNECT_KEY_STRING, ".", .doc = "The text between the parts of a topic's name." },
	{ "topic.naming.strategy", CONNECT_KEY_STRING, "io.debezium.schema.SchemaTopicNamingStrategy",
	    .choices = "io.debezium.schema.SchemaTopicNamingStrategy, io.debezium.schema.DefaultTopicNamingStrategy",
	    .doc = "Whether a topic's name has the table's schema." },
	{ "provide.transaction.metadata", CONNECT_KEY_BOOLEAN, "false",
	    .doc = "Whether events are numbered within their transaction, and a topic has its BEGIN and END." },
	{ "topic.transaction", CONNECT_KEY_STRING, "transaction", .doc = "The end of that topic's name." },
	CONNECT_ADJUSTMENT_KEY("schema"),
	CONNECT_ADJUSTMENT_KEY("field"),
	PATTERNS("column.propagate.source.type", "Expressions for the columns whose schemas name their type and size."),
	PATTERNS("datatype.propagate.source.type", "The same by type, as schema.table.type."),
	PATTERNS("database.include.list", "It has no effect, because a connector captures only database.dbname."),
	{ "event.processing.failure.handling.mode", CONNECT_KEY_STRING, "fail", .choices = "fail, warn, skip, ignore",
	    .doc = "Except with fail, a row that cannot be converted is logged and skipped." },
	{ OVERRIDES, CONNECT_KEY_LIST, .doc = "Tables whose snapshot runs the query in this key followed by .SCHEMA.TABLE." },
	{ "signal.enabled.channels", CONNECT_KEY_LIST, "source", .doc = "Where signals come from: source, kafka, or both." },
	{ "signal.data.collection", CONNECT_KEY_STRING, .doc = "The signal table, as schema.table. It is always captured." },
	{ "signal.kafka.topic", CONNECT_KEY_STRING, .doc = "The signal topic. The default is PREFIX-signal." },
	{ "signal.kafka.bootstrap.servers", CONNECT_KEY_STRING,
	    .doc = "Its brokers, with the client configs signal.consumer.*. The default is the worker's consumer." },
	{ "signal.kafka.groupId", CONNECT_KEY_STRING, "kafka-signal", .doc = "The consumer group for that topic." },
	{ "incremental.snapshot.chunk.size", CONNECT_KEY_INT, "1024", .doc = "The most rows that one query reads.",
	    .least = 1 },
	{ "notification.enabled.channels", CONNECT_KEY_LIST, .doc = "With sink, a topic gets the steps of snapshots." },
	{ "notification.sink.topic.name", CONNECT_KEY_STRING, .doc = "That topic." },
	{ "read.only", CONNECT_KEY_BOOLEAN, "false", .doc = "It has no effect, because no snapshot writes to a table." },
	{ "status.update.interval.ms", CONNECT_KEY_INT, "10000", .doc = "The time between signs of life to the server.",
	    .least = 1 },
	/* The filters of Debezium 1, which later releases ignore. Those that are meant to hide something are refused. */
	PATTERNS("schema.whitelist", "It has no effect. Use schema.include.list."),
	PATTERNS("table.whitelist", "It has no effect. Use table.include.list."),
	CONNECT_UNSUPPORTED("schema.blacklist", NULL), CONNECT_UNSUPPORTED("table.blacklist", NULL),
	CONNECT_UNSUPPORTED("column.whitelist", NULL), CONNECT_UNSUPPORTED("column.blacklist", NULL),

	CONNECT_UNSUPPORTED("converters", NULL),
	CONNECT_UNSUPPORTED("post.processors", NULL),
	CONNECT_UNSUPPORTED("database.exclude.list", NULL),
	CONNECT_UNSUPPORTED("flush.lsn.source", "true"),
	CONNECT_UNSUPPORTED("lsn.flush.mode", "connector, connector_and_driver"),
	CONNECT_UNSUPPORTED("offset.mismatch.strategy", "no_validation, trust_offset"),
	CONNECT_UNSUPPORTED("include.schema.comments", "false"),
	CONNECT_UNSUPPORTED("openlineage.integration.enabled", "false"),
	CONNECT_UNSUPPORTED("slot.stream.params", NULL),
	CONNECT_UNSUPPORTED("snapshot.query.mode", "select_all"),
	CONNECT_UNSUPPORTED("snapshot.tables.order.by.row.count", "disabled"),
	CONNECT_UNSUPPORTED("sourceinfo.struct.maker", "io.debezium.connector.postgresql.PostgresSourceInfoStructMaker"),
	CONNECT_UNSUPPORTED("table.ignore.builtin", "true"),
	CONNECT_UNSUPPORTED("transaction.metadata.factory",
	    "io.debezium.pipeline.txmetadata.DefaultTransactionMetadataFactory"),
	CONNECT_UNSUPPORTED("xmin.fetch.interval.ms", "0"),
	{ 0 }
};

static struct connect_patterns
read_patterns(struct connect_connector *c, const char *key, const char *list)
{
	struct connect_patterns p;
	struct connect_error e;

	if (!connect_patterns_new(&p, &c->arena, list, true, &e))
		connect_config_invalid(&c->config, &c->problems, key, "%s", e.text);
	return p;
}

static struct connect_pg_filter
read_filter(struct connect_connector *c, const char *subject)
{
	const char *include = connect_print(&c->arena, "%s.include.list", subject);
	const char *exclude = connect_print(&c->arena, "%s.exclude.list", subject);

	if (connect_config_has(&c->config, include) && connect_config_has(&c->config, exclude))
		connect_config_invalid(&c->config, &c->problems, exclude, "%s is already specified", include);
	return (struct connect_pg_filter){ read_patterns(c, include, connect_config_text(&c->config, include)),
		read_patterns(c, exclude, connect_config_text(&c->config, exclude)) };
}

bool
connect_pg_filter_passes(struct connect_pg_filter f, const char *name, bool *passes, struct connect_error *e)
{
	if (!connect_patterns_match(f.include.count > 0 ? f.include : f.exclude, rk_str_of(name), passes, e))
		return false;
	*passes ^= f.include.count == 0;
	return true;
}

static void
read_custom_keys(struct connect_pg_options *o, struct connect_connector *c)
{
	static const char key[] = "message.key.columns";
	struct connect_list items = connect_split(&c->arena, connect_config_text(&c->config, key), ';');

	for (uint32_t i = 0; i < items.count; i++) {
		struct connect_list parts = connect_split(&c->arena, items.at[i], ':');
		if (parts.count == 2) {
			struct connect_pg_custom_key k = { read_patterns(c, key, parts.at[0]), read_patterns(c, key, parts.at[1]) };
			connect_append(&c->arena, o->custom_keys, o->custom_key_count) = k;
		} else if (parts.count != 0) {
			connect_config_invalid(&c->config, &c->problems, key, "Each item must be table:columns");
		}
	}
}

/* Debezium accepts r, but skips no row of a snapshot. */
static void
read_skipped(struct connect_pg_options *o, struct connect_connector *c)
{
	struct connect_list operations = connect_config_list(&c->config, "skipped.operations");

	for (uint32_t i = 0; i < operations.count; i++) {
		const char *op = operations.at[i];
		if (strcmp(op, "none") != 0 && (strlen(op) != 1 || strchr("cudtr", *op) == NULL))
			connect_config_invalid(&c->config, &c->problems, "skipped.operations", "The operations are c, u, d, t and none");
		else if (op[1] == '\0' && *op != 'r' && strchr(o->skipped, *op) == NULL)
			o->skipped[strlen(o->skipped)] = *op;
	}
}

static void
check_names(const struct connect_pg_options *o, struct connect_connector *c)
{
	size_t len = strlen(o->slot);

	if (len == 0 || len > 63 || strspn(o->slot, "abcdefghijklmnopqrstuvwxyz0123456789_") != len)
		connect_config_invalid(&c->config, &c->problems, "slot.name",
		    "It must have 1 to 63 lower-case letters, digits or underscores");
	if (o->prefix[strspn(o->prefix, RK_ALNUM "._-")] != '\0')
		connect_config_invalid(&c->config, &c->problems, "topic.prefix",
		    "It may only have letters, digits, dots, underscores and hyphens");
	if (rk_after_prefix(o->modes.placeholder.at, "hex:") != NULL)
		connect_config_invalid(&c->config, &c->problems, "unavailable.value.placeholder", "The form hex: is not supported");
}

/* Debezium writes the name into SQL without quotes, so PostgreSQL folds it to lower case. */
static const char *
folded(struct rk_arena *a, const char *name)
{
	char *copy = (char *)connect_print(a, "%s", name);

	for (char *p = copy; *p != '\0'; p++)
		*p = *p >= 'A' && *p <= 'Z' ? (char)(*p + 'a' - 'A') : *p;
	return copy;
}

static bool
read_identity(struct connect_pg_identity *id, struct connect_connector *c, const char *key, const char *item)
{
	struct connect_list parts = connect_split(&c->arena, item, ':');

	if (parts.count != 2)
		return false;
	const char *value = folded(&c->arena, parts.at[1]), *index = rk_after_prefix(value, "index ");
	*id = (struct connect_pg_identity){ read_patterns(c, key, parts.at[0]), *value, index,
		index == NULL ? parts.at[1] : connect_print(&c->arena, "USING INDEX %s", connect_pg_name(&c->arena, index)) };
	return index != NULL || strcmp(value, "default") == 0 || strcmp(value, "full") == 0 || strcmp(value, "nothing") == 0;
}

static void
read_setup(struct connect_pg_options *o, struct connect_connector *c)
{
	static const char key[] = "replica.identity.autoset.values";
	static const char *const filters[] = { "schema.include.list", "schema.exclude.list", "table.include.list",
		"table.exclude.list", "snapshot.include.collection.list" };
	struct connect_list items = connect_config_list(&c->config, key);

	o->fails_over = connect_config_true(&c->config, "slot.failover");
	o->drops_slot = connect_config_true(&c->config, "slot.drop.on.stop") && o->snapshot_mode != CONNECT_PG_INITIAL_ONLY;
	o->identities = connect_alloc(&c->arena, items.count, sizeof *o->identities);
	for (uint32_t i = 0; i < items.count; i++)
		if (*items.at[i] != '\0' && !read_identity(&o->identities[o->identity_count++], c, key, items.at[i]))
			connect_config_invalid(&c->config, &c->problems, key,
			    "Each item must be tables:DEFAULT, tables:FULL, tables:NOTHING or tables:INDEX name");
	for (uint32_t i = 0; i < rk_countof(filters); i++) {
		const char *value = connect_config_text(&c->config, filters[i]) ?: "";
		o->filters_crc = rk_crc32c(o->filters_crc, value, strlen(value) + 1);
	}
}

/* A UUID of version 3 without a namespace, as Java derives it from bytes. */
static void
derive_uuid(struct rk_str name, char text[37])
{
	uint8_t bytes[HOST_DIGEST_MAX] = { 0 };

	host_digest("MD5", name, bytes);
	bytes[6] = (bytes[6] & 0x0f) | 0x30;
	bytes[8] = (bytes[8] & 0x3f) | 0x80;
	for (int i = 0; i < 16; i++)
		text += sprintf(text, i == 4 || i == 6 || i == 8 || i == 10 ? "-%02x" : "%02x", bytes[i]);
}

static const char *
unquoted(struct rk_arena *a, const char *name)
{
	char *copy = connect_alloc(a, strlen(name) + 1, 1), *to = copy;

	for (; *name != '\0'; name++)
		if (*name != '"')
			*to++ = *name;
	return copy;
}

static void
read_overrides(struct connect_pg_options *o, struct connect_connector *c)
{
	o->overridden = connect_config_list(&c->config, OVERRIDES);
	for (uint32_t i = 0; i < o->overridden.count; i++) {
		const char **table = &o->overridden.at[i];
		const char *key = connect_print(&c->arena, OVERRIDES ".%s", *table), *statement = cmd_props_get(&c->props, key);
		if (statement == NULL)
			connect_config_invalid(&c->config, &c->problems, OVERRIDES, "The key %.200s is missing", key);
		connect_append(&c->arena, o->statements.at, o->statements.count) = statement;
		*table = unquoted(&c->arena, *table);
	}
}

/* Nothing can send to the channels jmx and in-process, so they lose no signal. */
static void
read_signals(struct connect_pg_options *o, struct connect_connector *c)
{
	const struct connect_config *k = &c->config;
	struct connect_list channels = connect_config_list(k, "signal.enabled.channels");

	o->chunk_rows = connect_config_int(k, "incremental.snapshot.chunk.size");
	if (connect_config_has(k, "signal.data.collection"))
		o->signal_table = unquoted(k->arena, connect_config_text(k, "signal.data.collection"));
	for (uint32_t i = 0; i < channels.count; i++)
		if (strcmp(channels.at[i], "source") == 0)
			o->reads_signal_table = true;
		else if (strcmp(channels.at[i], "kafka") == 0)
			o->signal_topic = connect_config_has(k, "signal.kafka.topic") ? connect_config_text(k, "signal.kafka.topic")
			                                                              : connect_print(k->arena, "%s-signal", o->prefix);
		else if (strcmp(channels.at[i], "jmx") != 0 && strcmp(channels.at[i], "in-process") != 0)
			connect_config_invalid(k, &c->problems, "signal.enabled.channels", "rookery supports source and kafka");
}

/* The log and the metrics always have the steps. */
static void
read_notifications(struct connect_pg_options *o, struct connect_connector *c)
{
	static const char key[] = "notification.enabled.channels", topic[] = "notification.sink.topic.name";
	struct connect_list channels = connect_config_list(&c->config, key);

	for (uint32_t i = 0; i < channels.count; i++)
		if (strcmp(channels.at[i], "sink") == 0 && connect_config_has(&c->config, topic))
			o->notification_topic = connect_config_text(&c->config, topic);
		else if (strcmp(channels.at[i], "log") != 0 && strcmp(channels.at[i], "jmx") != 0)
			connect_config_invalid(&c->config, &c->problems, key, "rookery supports log, and sink with %s", topic);
}

static void
read_naming(struct connect_pg_options *o, const struct connect_config *k)
{
	o->schema_names = connect_config_choice(k, "schema.name.adjustment.mode");
	o->field_names = connect_config_choice(k, "field.name.adjustment.mode");
	o->delimiter = connect_config_text(k, "topic.delimiter");
	o->topics_have_schema = connect_config_choice(k, "topic.naming.strategy") == 0;
	o->shares_topics = connect_config_has(k, "topic.naming.strategy");
	o->heartbeat_topic = connect_config_has(k, "topic.heartbeat.name")
	    ? connect_config_text(k, "topic.heartbeat.name")
	    : connect_print(k->arena, "%s%s%s", connect_config_text(k, "topic.heartbeat.prefix"), o->delimiter, o->prefix);
	if (connect_config_true(k, "provide.transaction.metadata"))
		o->transaction_topic =
		    connect_print(k->arena, "%s%s%s", o->prefix, o->delimiter, connect_config_text(k, "topic.transaction"));
}

void
connect_pg_options_read(struct connect_pg_options *o, struct connect_connector *c)
{
	static const enum connect_pg_snapshot_mode modes[] = { CONNECT_PG_INITIAL, CONNECT_PG_ALWAYS, CONNECT_PG_NO_DATA,
		CONNECT_PG_INITIAL_ONLY, CONNECT_PG_INITIAL, CONNECT_PG_NO_DATA };
	const struct connect_config *k = &c->config;

	*o = (struct connect_pg_options){
		.prefix = connect_config_text(k, "topic.prefix"),
		.database = connect_config_text(k, "database.dbname"),
		.slot = connect_config_text(k, "slot.name"),
		.publication = folded(&c->arena, connect_config_text(k, "publication.name")),
		.heartbeat_query = connect_config_has(k, "heartbeat.action.query")
		    ? connect_config_text(k, "heartbeat.action.query") : NULL,
		.snapshot_mode = modes[connect_config_choice(k, "snapshot.mode")],
		.modes = { connect_config_choice(k, "decimal.handling.mode"), connect_config_choice(k, "time.precision.mode"),
			connect_config_choice(k, "binary.handling.mode"), connect_config_is(k, "interval.handling.mode", "string"),
			connect_config_is(k, "hstore.handling.mode", "map"), connect_config_true(k, "include.unknown.datatypes"),
			rk_str_of(connect_config_text(k, "unavailable.value.placeholder")), "",
			!connect_config_has(k, "include.unknown.datatypes"), connect_config_has(k, "money.fraction.digits") },
		.drops_special_numbers = connect_config_has(k, "decimal.handling.mode"),
		.has_tombstones = connect_config_true(k, "tombstones.on.delete"),
		.has_headers = connect_config_true(k, "extended.headers.enabled"),
		.skips_unchanged = connect_config_true(k, "skip.messages.without.change"),
		.skips_bad_rows = !connect_config_is(k, "event.processing.failure.handling.mode", "fail"),
		.heartbeat_ms = connect_config_int(k, "heartbeat.interval.ms"),
		.status_ms = connect_config_int(k, "status.update.interval.ms"),
	};
	if (o->modes.has_money_scale)
		o->modes.money_scale = (int32_t)rk_min(connect_config_int(k, "money.fraction.digits"), 1000);
	/* EventRouter would publish each row of such a snapshot as one more event. */
	o->follows_ddl = o->snapshot_mode != CONNECT_PG_NO_DATA && o->snapshot_mode != CONNECT_PG_INITIAL_ONLY
	    && !connect_chain_has(&c->chain, connect_outbox_transforms);
	derive_uuid(o->modes.placeholder, o->modes.placeholder_uuid);
	read_naming(o, k);
	read_overrides(o, c);
	read_signals(o, c);
	read_notifications(o, c);
	connect_pg_rules_read(o, c);
	o->schemas = read_filter(c, "schema");
	o->tables = read_filter(c, "table");
	o->columns = read_filter(c, "column");
	o->messages = read_filter(c, "message.prefix");
	o->snapshot_tables = read_patterns(c, "snapshot.include.collection.list",
	    connect_config_text(k, "snapshot.include.collection.list"));
	connect_pg_login_read(o, c);
	read_setup(o, c);
	read_custom_keys(o, c);
	read_skipped(o, c);
	check_names(o, c);
}
