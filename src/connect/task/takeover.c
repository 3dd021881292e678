/* takeover.c - names what changes when rookery takes a connector over from Java's worker and Debezium. */
#include "src/connect/task/probe.h"
#include "src/connect/transforms/debezium.h"

#define RELEASE(major, minor) ((major) * 100 + (minor))

/* The range of releases that may have run the connector. */
struct releases {
	long oldest, newest;
};

void
connect_takeover_note_offset(struct connect_probe *p, const struct rk_json *offset)
{
	bool is_ours = rk_json_get(offset, "system_id") != NULL
	    || (rk_str_is(rk_json_text(offset, "messageType"), "COMMIT") && rk_json_get(offset, "lsn_proc") == NULL);

	p->previous = is_ours ? CONNECT_RAN_HERE : CONNECT_RAN_ELSEWHERE;
	p->has_recent_offset = rk_json_get(offset, "lsn_events_processed") != NULL;
}

static struct releases
previous_releases(const struct connect_probe *p)
{
	char *rest;

	if (p->previous_version != NULL && rk_after_prefix(p->connector->plugin->name, "io.debezium.") != NULL) {
		long major = strtol(p->previous_version, &rest, 10), minor = *rest == '.' ? strtol(rest + 1, NULL, 10) : -1;
		if (major > 0 && major < 100 && minor >= 0 && minor < 100)
			return (struct releases){ RELEASE(major, minor), RELEASE(major, minor) };
	}
	return (struct releases){ p->has_recent_offset ? RELEASE(3, 4) : 0, INT32_MAX };
}

static void
check_unwrap(struct connect_probe *p, struct releases r, const char *alias)
{
	static const char mode[] = "delete.tombstone.handling.mode";
	struct connect_connector *c = p->connector;
	struct connect_config k = { &c->props, connect_print(&c->arena, "transforms.%s.", alias),
		connect_unwrap_transforms->keys, &c->arena };
	struct rk_str type = rk_str_trim(rk_str_of(cmd_props_get(&c->props, connect_print(&c->arena, "%stype", k.prefix))));
	const char *key = connect_print(&c->arena, "%s%s", k.prefix, mode);

	if (connect_plugin_find(connect_copy(&c->arena, type), 1u << CONNECT_TRANSFORMATION) != connect_unwrap_transforms)
		return;
	bool has_old_keys = connect_config_has(&k, "delete.handling.mode") || connect_config_has(&k, "drop.tombstones");
	if (connect_config_has(&k, mode)) {
		if (r.newest < RELEASE(2, 5))
			connect_probe_report(p, CONNECT_CHANGE, key, "Debezium before 2.5 ignores %s, but it applies here.", key);
	} else if (!has_old_keys && r.oldest < RELEASE(3, 2)) {
		connect_probe_report(p, p->previous == CONNECT_RAN_ELSEWHERE ? CONNECT_CHANGE : CONNECT_WARNING, key,
		    "ExtractNewRecordState drops deletes by default in Debezium 2 and up to 3.1. Here, as from 3.2, a delete gives "
		    "a record with a null value. Set %s to drop for the former, or to tombstone for the latter.",
		    key);
	} else if (has_old_keys && r.oldest >= RELEASE(3, 2)
	    && !(connect_config_is(&k, "delete.handling.mode", "none") && connect_config_true(&k, "drop.tombstones"))) {
		connect_probe_report(p, CONNECT_CHANGE, key,
		    "Debezium ignores delete.handling.mode and drop.tombstones from 3.2, but they apply here. To keep its "
		    "behavior, set %s=tombstone.",
		    key);
	}
}

static void
check_source(struct connect_probe *p, struct releases r)
{
	static const struct {
		long since;
		const char *text;
	} additions[] = { { RELEASE(2, 6), "the fields ts_us and ts_ns" }, { RELEASE(3, 0), "columns of pgvector's types" },
		{ RELEASE(3, 2), "the __debezium.context headers, unless extended.headers.enabled=false" },
		{ RELEASE(3, 3), "tsvector columns" }, { RELEASE(3, 5), "the fields source.origin and source.origin_lsn" } };
	struct connect_connector *c = p->connector;
	struct connect_buffer b = { 0 };

	for (uint32_t i = 0; i < rk_countof(additions); i++)
		if (r.oldest < additions[i].since)
			connect_put_format(&b, "%s%s (%ld.%ld)", b.len == 0 ? "" : "; ", additions[i].text, additions[i].since / 100,
			    additions[i].since % 100);
	struct rk_str list = connect_buffer_finish(&b, &c->arena);
	if (list.len > 0)
		connect_probe_report(p, CONNECT_WARNING, "connector.class",
		    "Events have these parts, which Debezium added in the given release: %s.", list.at);
	if (r.oldest < RELEASE(2, 2) && cmd_props_true(&c->props, "sanitize.field.names", false)
	    && cmd_props_get(&c->props, "field.name.adjustment.mode") == NULL)
		connect_probe_report(p, CONNECT_CHANGE, "sanitize.field.names",
		    "sanitize.field.names is ignored, as from Debezium 2.2. Set field.name.adjustment.mode to avro or none.");
}

/* Where Java's default loses or falsifies data, rookery has another. A key that is set means the same to both. */
static const struct {
	const char *class_suffix, *key, *text;
} defaults[] = {
	{ ".PostgresConnector", "skipped.operations", "a TRUNCATE gives an event without a key. Debezium's default is t" },
	{ ".PostgresConnector", "include.unknown.datatypes",
	    "a column whose type has no mapping or is bit varying is a string, and timetz keeps its offset. Debezium's "
	    "default is false" },
	{ ".PostgresConnector", "interval.handling.mode", "an interval is a string. Debezium's default, numeric, rounds it" },
	{ ".PostgresConnector", "decimal.handling.mode",
	    "NaN or an infinity in a decimal fails the task. Debezium's default, precise, loses the value" },
	{ ".PostgresConnector", "money.fraction.digits",
	    "money has the scale of the database's lc_monetary if that is above Debezium's default of 2" },
	{ "debezium.connector.jdbc.JdbcSinkConnector", "truncate.enabled",
	    "a truncate event fails the task unless it has delete.enabled=false. Debezium's default, false, keeps the rows" },
	{ "debezium.connector.jdbc.JdbcSinkConnector", "delete.enabled",
	    "a delete or a tombstone fails the task. Debezium's default, false, keeps the row" },
	{ "confluent.connect.jdbc.JdbcSinkConnector", "replace.null.with.default",
	    "a null stays null. Confluent's default, true, writes the field's default" },
};

static void
check_nulls(struct connect_probe *p)
{
	struct connect_connector *c = p->connector;
	const char *name = c->value.plugin->name;
	const struct cmd_props *props = cmd_props_get(&c->props, "value.converter") != NULL ? &c->props : &c->settings->props;
	const char *key = connect_has_suffix(name, ".AvroConverter") ? "value.converter.ignore.default.for.nullables"
	    : connect_has_suffix(name, ".JsonConverter")             ? "value.converter.replace.null.with.default"
	                                                             : NULL;

	if (key != NULL && cmd_props_get(props, key) == NULL)
		connect_probe_report(p, CONNECT_WARNING, key,
		    "%s is not set, so a null stays null. In Java it becomes the field's default.", key);
	if (connect_config_has(&c->common, "transforms"))
		connect_probe_report(p, CONNECT_WARNING, "transforms",
		    "Unlike in Java, a transformation keeps a null unless it has replace.null.with.default=true.");
}

static void
check_defaults(struct connect_probe *p)
{
	struct connect_connector *c = p->connector;

	check_nulls(p);
	for (uint32_t i = 0; i < rk_countof(defaults); i++)
		if (connect_has_suffix(c->plugin->name, defaults[i].class_suffix) && !connect_config_has(&c->config, defaults[i].key))
			connect_probe_report(p, CONNECT_WARNING, defaults[i].key, "%s is not set, so %s.", defaults[i].key,
			    defaults[i].text);
	if (connect_has_suffix(c->plugin->name, ".PostgresConnector"))
		connect_probe_report(p, CONNECT_WARNING, "connector.class",
		    "Unlike in Debezium, a snapshot has the rows of a partition or a child table only in the topic that gets their "
		    "changes, and an array with several dimensions or a lower bound other than 1 fails the task. So does a mask "
		    "without effect, a rename that escapes a mask or a filter, and a change that may repeat a deferrable key. A "
		    "parent's masks and filters apply to its partitions and child tables. If DDL changes a table's rows without "
		    "events, the source reads the table again, after a truncate event if it has lost rows.");
	if (connect_has_suffix(c->plugin->name, ".FileStreamSourceConnector"))
		connect_probe_report(p, CONNECT_WARNING, "connector.class",
		    "Unlike Java's, this source follows a rotated file. It fails if the file was replaced while it was not running.");
	if (connect_has_suffix(c->plugin->name, ".JdbcSinkConnector"))
		connect_probe_report(p, CONNECT_WARNING, "connector.class",
		    "Unlike Java's, this sink never stores the placeholder of a TOASTed value. It fails if it lacks the value.");
}

void
connect_takeover_check(struct connect_probe *p)
{
	struct connect_list aliases = connect_config_list(&p->connector->common, "transforms");
	struct releases r = previous_releases(p);

	if (p->is_take_over)
		check_defaults(p);
	if (p->previous == CONNECT_RAN_HERE)
		return;
	for (uint32_t i = 0; i < aliases.count; i++)
		check_unwrap(p, r, aliases.at[i]);
	if (p->previous == CONNECT_RAN_ELSEWHERE && connect_has_suffix(p->connector->plugin->name, ".PostgresConnector"))
		check_source(p, r);
}
