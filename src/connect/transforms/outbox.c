/* outbox.c - Debezium's outbox EventRouter, which turns the inserts into one table into messages for several topics. */
#include "src/connect/data/converter.h"
#include "src/connect/data/number.h"
#include "src/connect/regex.h"
#include "src/connect/transforms/debezium.h"

enum { EXPANDED_DEPTH_MAX = 100, EXPANDED_NAME_MAX = 1000 };

static const struct connect_key keys[] = {
	{ "table.field.event.id", CONNECT_KEY_STRING, "id", .doc = "The column for the header id." },
	{ "table.field.event.key", CONNECT_KEY_STRING, "aggregateid", .doc = "The column for the key." },
	{ "table.field.event.payload", CONNECT_KEY_STRING, "payload", .doc = "The column for the value." },
	{ "table.field.event.timestamp", CONNECT_KEY_STRING, .doc = "The column for the timestamp, instead of ts_ms." },
	{ "table.fields.additional.placement", CONNECT_KEY_LIST, "",
	    .doc = "More columns, each as column:header, column:envelope or column:partition, with an optional :alias." },
	{ "table.fields.additional.error.on.missing", CONNECT_KEY_BOOLEAN, "true",
	    .doc = "The older form of table.field.additional.missing." },
	{ "table.field.additional.missing", CONNECT_KEY_STRING, "error", .choices = "error, ignore",
	    .doc = "Whether a missing additional column is an error." },
	{ "table.expand.json.payload", CONNECT_KEY_BOOLEAN, "false", .doc = "Whether a JSON object becomes a struct." },
	{ "table.json.payload.null.behavior", CONNECT_KEY_STRING, "ignore", .doc = "What a null in that object becomes.",
	    .choices = "ignore, optional_bytes" },
	{ "table.json.payload.empty.array.behavior", CONNECT_KEY_STRING, "ignore", .choices = "ignore, optional_string",
	    .doc = "Whether an empty array in that object is left out, or becomes an array of strings." },
	{ "table.op.invalid.behavior", CONNECT_KEY_STRING, "warn",
	    .doc = "An update is logged and dropped, or fails the task.",
	    .choices = "warn, error, fatal" },
	{ "route.by.field", CONNECT_KEY_STRING, "aggregatetype", .doc = "The column that selects the topic." },
	{ "route.topic.regex", CONNECT_KEY_STRING, "(?<routedByValue>.*)", .doc = "The expression for that column's value." },
	{ "route.topic.replacement", CONNECT_KEY_STRING, "outbox.event.${routedByValue}", .doc = "The topic." },
	{ "route.tombstone.on.empty.payload", CONNECT_KEY_BOOLEAN, "false",
	    .doc = "Whether an empty payload is a tombstone." },
	{ "table.field.event.schema.version", CONNECT_KEY_STRING, .doc = "The column for the version of an envelope." },
	{ 0 }
};

enum place { IN_HEADER, IN_ENVELOPE, AS_PARTITION };
struct placement {
	const char *column, *alias;
	enum place place;
};

struct outbox {
	const char *id, *key, *payload, *timestamp, *version, *route_by, *replacement;
	struct connect_regex *regex;
	struct placement *placements;
	uint32_t placement_count;
	bool has_envelope, needs_all, expands, keeps_nulls, keeps_empty_arrays, update_is_fatal, empty_is_tombstone;
};

static void *
create(const struct connect_config *config, struct connect_problems *problems)
{
	static const char *places[] = { "header", "envelope", "partition" };
	struct outbox *t = connect_new(config->arena, struct outbox);
	struct connect_list items = connect_config_list(config, "table.fields.additional.placement");
	struct connect_error e;

	t->id = connect_config_text(config, "table.field.event.id");
	t->key = connect_config_text(config, "table.field.event.key");
	t->payload = connect_config_text(config, "table.field.event.payload");
	t->timestamp = connect_config_text(config, "table.field.event.timestamp");
	t->version = connect_config_text(config, "table.field.event.schema.version");
	t->route_by = connect_config_text(config, "route.by.field");
	t->replacement = connect_config_text(config, "route.topic.replacement");
	t->needs_all = connect_config_true(config, "table.fields.additional.error.on.missing")
	    && connect_config_is(config, "table.field.additional.missing", "error");
	t->expands = connect_config_true(config, "table.expand.json.payload");
	t->keeps_nulls = connect_config_is(config, "table.json.payload.null.behavior", "optional_bytes");
	t->keeps_empty_arrays = connect_config_is(config, "table.json.payload.empty.array.behavior", "optional_string");
	t->update_is_fatal = connect_config_is(config, "table.op.invalid.behavior", "fatal");
	t->empty_is_tombstone = connect_config_true(config, "route.tombstone.on.empty.payload");
	if ((t->regex = connect_regex_new(config->arena, connect_config_text(config, "route.topic.regex"), false, &e)) == NULL)
		connect_config_invalid(config, problems, "route.topic.regex", "%s", e.text);
	for (uint32_t i = 0; i < items.count; i++) {
		struct connect_list parts = connect_split(config->arena, items.at[i], ':');
		int32_t place = parts.count < 2 || parts.count > 3
		    ? -1
		    : connect_list_find((struct connect_list){ places, rk_countof(places) }, rk_str_of(parts.at[1]));
		if (place < 0) {
			connect_config_invalid(config, problems, "table.fields.additional.placement",
			    "Each item must be column:header, column:envelope or column:partition, with an optional :alias");
			break;
		}
		t->has_envelope |= place == IN_ENVELOPE;
		connect_append(config->arena, t->placements, t->placement_count) =
		    (struct placement){ parts.at[0], parts.at[parts.count == 3 ? 2 : 0], (enum place)place };
	}
	return t;
}

/* --- expanding JSON. The schema is inferred from the document, and all its parts are optional. */

struct inference {
	const struct outbox *outbox;
	struct rk_arena *arena;
	struct connect_error *error;
};

static enum connect_type
inferred_type(const struct rk_json *j)
{
	struct connect_value v;

	if (j->kind == RK_JSON_NUMBER)
		return connect_integer_parse(j->text, CONNECT_INT32, &v) ? CONNECT_INT32
		    : connect_integer_parse(j->text, CONNECT_INT64, &v)  ? CONNECT_INT64
		                                                         : CONNECT_FLOAT64;
	return j->kind == RK_JSON_STRING ? CONNECT_STRING
	    : j->kind == RK_JSON_OBJECT  ? CONNECT_STRUCT
	    : j->kind == RK_JSON_ARRAY   ? CONNECT_ARRAY
	                                 : CONNECT_BOOLEAN;
}

/* Extends *schema, which may be NULL, so that it also describes the value. A struct is named by its path. */
static bool
infer(const struct inference *in, const struct rk_json *j, const char *path, const struct connect_schema **schema,
    int depth)
{
	if (j->kind == RK_JSON_NULL && *schema == NULL && in->outbox->keeps_nulls)
		*schema = connect_schema_primitive(CONNECT_BYTES, true);
	if (j->kind == RK_JSON_NULL || (j->kind == RK_JSON_ARRAY && j->count == 0 && !in->outbox->keeps_empty_arrays))
		return true;
	enum connect_type type = inferred_type(j);
	if (*schema == NULL || (*schema)->type == CONNECT_BYTES)
		*schema = connect_schema_new(in->arena, type, true);
	struct connect_schema *s = (struct connect_schema *)*schema; /* it is still being built */
	if (depth == EXPANDED_DEPTH_MAX || type != s->type)
		return false;
	if (type == CONNECT_ARRAY) {
		if (j->count == 0 && s->values == NULL)
			s->values = connect_schema_primitive(CONNECT_STRING, true);
		for (const struct rk_json *m = j->first; m != NULL; m = m->next)
			if (!infer(in, m, path, &s->values, depth + 1))
				return false;
		return s->values != NULL;
	}
	if (type != CONNECT_STRUCT)
		return true;
	if (s->name == NULL)
		s->name = connect_print(in->arena, "%s", path);
	for (const struct rk_json *m = j->first; m != NULL; m = m->next) {
		int32_t index = connect_schema_find(s, m->name);
		const struct connect_schema *field = index >= 0 ? s->fields[index].schema : NULL;
		char inner[EXPANDED_NAME_MAX];
		if (snprintf(inner, sizeof inner, "%s.%s", path, m->name.at) < 0 || !infer(in, m, inner, &field, depth + 1))
			return false;
		if (index >= 0)
			s->fields[index].schema = field;
		else if (field != NULL && !connect_schema_add_checked(in->arena, s, m->name.at, field, in->error))
			return false;
	}
	return true;
}

/* As in Debezium, a payload that cannot be expanded stays a string. */
static void
expand(const struct outbox *t, struct connect_step *step, struct connect_datum *payload)
{
	struct inference in = { t, step->arena, step->error };
	const struct rk_json *j = connect_json_parse(step->arena, payload->value.text, step->error);
	struct connect_datum out = { 0 };

	if (j != NULL && *payload->value.text.at == '{' && infer(&in, j, t->payload, &out.schema, 0)
	    && connect_json_to_value((struct connect_json_options){ 0 }, step->arena, out.schema, j, &out.value,
	        step->error))
		*payload = out;
}

/* --- routing */

static bool
column(struct connect_step *step, struct connect_value row, const char *name, struct connect_datum *d)
{
	return connect_member(row, name, false, d)
	    || connect_fatal(step->error, "The outbox table has no column %.200s", name);
}

static bool
set_timestamp(const struct outbox *t, struct connect_step *step, struct connect_value row)
{
	struct connect_datum d;

	if (t->timestamp == NULL)
		connect_member(step->datum->value, "ts_ms", false, &d);
	else if (!column(step, row, t->timestamp, &d))
		return false;
	if (d.value.type == CONNECT_NULL)
		return true;
	if (d.value.type != CONNECT_INT64 && d.value.type != CONNECT_DATE)
		return connect_fatal(step->error, "The column of table.field.event.timestamp must be a bigint or a timestamp");
	step->record->timestamp_ms = d.value.integer
	    / (connect_schema_is(d.schema, "io.debezium.time.NanoTimestamp")         ? 1000000
	            : connect_schema_is(d.schema, "io.debezium.time.MicroTimestamp") ? 1000
	                                                                             : 1);
	return true;
}

/* Applies the additional placements. *value is the payload, and becomes the envelope if there is one. */
static bool
place_columns(const struct outbox *t, struct connect_step *step, struct connect_value row, struct connect_datum *value)
{
	const char *name = row.schema->name == NULL ? "" : row.schema->name, *last = strrchr(name, '.');
	struct connect_value *items = connect_alloc(step->arena, t->placement_count + 1, sizeof *items);
	struct connect_schema *s = connect_schema_named(step->arena, CONNECT_STRUCT, false,
	    connect_print(step->arena, "%.*s.%.*s%s", last == NULL ? (int)strlen(name) : (int)(last - name), name,
	        CONNECT_SHOWN(step->record->topic), last == NULL ? "" : last),
	    0);
	struct connect_datum d;

	if (t->has_envelope && t->version != NULL) {
		if (!column(step, row, t->version, &d))
			return false;
		if (d.schema->type != CONNECT_INT32)
			return connect_fatal(step->error, "The column %.200s for the version must be an integer", t->version);
		s->has_version = d.value.type == CONNECT_INT32;
		s->version = (int32_t)d.value.integer;
	}
	connect_schema_add(step->arena, s, "payload", value->schema);
	items[0] = value->value;
	for (uint32_t i = 0; i < t->placement_count; i++) {
		const struct placement *p = &t->placements[i];
		if (!column(step, row, p->column, &d)) {
			if (t->needs_all)
				return false;
		} else if (p->place == IN_HEADER) {
			connect_record_add_header(step->arena, step->record, p->alias, d);
		} else if (p->place == IN_ENVELOPE) {
			items[s->field_count] = d.value;
			if (!connect_schema_add_checked(step->arena, s, p->alias, d.schema, step->error))
				return false;
		} else if (d.value.type == CONNECT_INT32) {
			step->record->partition = (int32_t)d.value.integer;
		} else if (d.value.type != CONNECT_NULL) {
			return connect_fail(step->error, "The column %.200s for the partition must be an integer", p->column);
		}
	}
	if (t->has_envelope)
		*value = (struct connect_datum){ s, { .type = CONNECT_STRUCT, .items = items, .schema = s } };
	return true;
}

static bool
route_row(const struct outbox *t, struct connect_step *step, struct connect_value row)
{
	struct connect_record *r = step->record;
	struct connect_datum id, value, routed;
	struct connect_buffer b = { 0 };

	if (!column(step, row, t->id, &id) || !column(step, row, t->key, &r->key) || !column(step, row, t->payload, &value)
	    || !column(step, row, t->route_by, &routed) || !set_timestamp(t, step, row))
		return false;
	if (routed.value.type != CONNECT_STRING)
		return connect_fail(step->error, "The column %.200s of route.by.field must hold a string", t->route_by);
	bool is_string = value.value.type == CONNECT_STRING;
	bool is_empty = value.value.type == CONNECT_NULL || (is_string && rk_str_trim(value.value.text).len == 0);
	r->topic = routed.value.text;
	connect_record_add_header(step->arena, r, "id", id);
	if (t->expands && is_string)
		expand(t, step, &value);
	if (!place_columns(t, step, row, &value) || !connect_regex_match(t->regex, r->topic, &step->matches, step->error))
		return false;
	r->value = value;
	if (is_empty && t->empty_is_tombstone)
		r->value = (struct connect_datum){ 0 };
	if (!step->matches)
		return true;
	bool done = connect_regex_replace(t->regex, r->topic, t->replacement, &b, step->error);
	r->topic = connect_buffer_finish(&b, step->arena);
	return done;
}

static bool
apply(void *state, struct connect_step *step)
{
	const struct outbox *t = state;
	struct connect_event event;

	step->record->is_dropped = step->datum->value.type == CONNECT_NULL;
	if (!connect_event_read(*step->datum, &event))
		return true;
	if (event.op == 'u' && t->update_is_fatal)
		return connect_fail(step->error, "A row of the outbox table was updated, but only inserts are expected");
	if (event.op == 'u')
		rk_say(RK_WARN, "Ignoring an update of the outbox table in topic %.*s: only inserts are expected.",
		    CONNECT_SHOWN(step->record->topic));
	step->record->is_dropped = event.op == 'u' || event.after.value.type == CONNECT_NULL;
	return step->record->is_dropped || route_row(t, step, event.after.value);
}

static const struct connect_transform_ops ops = { create, apply };
const struct connect_plugin connect_outbox_transforms[] = {
	{ "io.debezium.transforms.outbox.EventRouter", CONNECT_TRANSFORMATION, keys, &ops,
	    .version = CONNECT_DEBEZIUM_VERSION },
	{ 0 }
};
