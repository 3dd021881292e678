/* unwrap.c - Debezium's ExtractNewRecordState, which replaces a change event with the row. */
#include "src/connect/transforms/debezium.h"
#include "src/connect/data/text.h"

enum { PREFIX_BYTES_MAX = 200 };

/* In the order of the choices of delete.tombstone.handling.mode. */
enum mode { DROP, TOMBSTONE, REWRITE, REWRITE_WITH_TOMBSTONE, DELETE_TO_TOMBSTONE };

static const struct connect_key keys[] = {
	{ "delete.tombstone.handling.mode", CONNECT_KEY_STRING, "tombstone", .doc = "What a delete and its tombstone become.",
	    .choices = "drop, tombstone, rewrite, rewrite-with-tombstone, delete-to-tombstone" },
	{ "delete.handling.mode", CONNECT_KEY_STRING, "drop", .choices = "drop, rewrite, none",
	    .doc = "The key of Debezium 2. It applies if delete.tombstone.handling.mode is not set." },
	{ "drop.tombstones", CONNECT_KEY_BOOLEAN, "true",
	    .doc = "The key of Debezium 2. It applies if delete.tombstone.handling.mode is not set." },
	{ "add.fields", CONNECT_KEY_LIST, "", .doc = "Metadata to add to the value, such as op or source.lsn:position." },
	{ "add.fields.prefix", CONNECT_KEY_STRING, "__", .doc = "The prefix of the added fields." },
	{ "add.headers", CONNECT_KEY_LIST, "", .doc = "Metadata to add as headers." },
	{ "add.headers.prefix", CONNECT_KEY_STRING, "__", .doc = "The prefix of the added headers." },
	{ "route.by.field", CONNECT_KEY_STRING, "", .doc = "The column whose value becomes the topic." },
	CONNECT_USE_DEFAULTS_KEY,
	CONNECT_UNSUPPORTED("drop.fields.header.name", NULL),
	{ 0 }
};

/* A field of the envelope, or of one of its structs. */
struct reference {
	const char *parent, *field, *name;
};
struct references {
	struct reference *at;
	uint32_t count;
};
/* The rows before and after a change may have different schemas, so each has its own derived schema. */
struct side {
	const struct unwrap *unwrap;
	const char *field;
};
struct unwrap {
	bool keeps_deletes, rewrites, keeps_tombstones, deletes_are_tombstones;
	struct references fields, headers;
	const char *route_by;
	struct side before, after;
};

static struct references
parse_references(const struct connect_config *config, const char *key, struct connect_problems *problems)
{
	static const char *top[] = { "op", "ts_ms", "ts_us", "ts_ns" };
	static const char *transaction[] = { "id", "total_order", "data_collection_order" };
	struct rk_arena *a = config->arena;
	struct connect_list items = connect_config_list(config, key);
	const char *prefix_key = connect_print(a, "%s.prefix", key), *prefix = connect_config_text(config, prefix_key);
	struct references all = { 0 };

	if (strlen(prefix) > PREFIX_BYTES_MAX) {
		connect_config_invalid(config, problems, prefix_key, "It may have at most %d bytes", PREFIX_BYTES_MAX);
		return all;
	}
	for (uint32_t i = 0; i < items.count; i++) {
		struct connect_list parts = connect_split(a, items.at[i], ':');
		struct connect_list path = connect_split(a, parts.count == 0 ? NULL : parts.at[0], '.');
		if (path.count == 0)
			continue;
		struct reference r = { path.at[0], path.at[path.count - 1], NULL };
		r.name = parts.count > 1
		    ? connect_print(a, "%s%s", prefix, parts.at[1])
		    : connect_print(a, "%s%s%s%s", prefix, path.count > 1 ? r.parent : "", path.count > 1 ? "_" : "", r.field);
		if (path.count == 1)
			r.parent = connect_list_find((struct connect_list){ top, rk_countof(top) }, rk_str_of(r.field)) >= 0 ? NULL
			    : connect_list_find((struct connect_list){ transaction, rk_countof(transaction) }, rk_str_of(r.field))
			        >= 0
			    ? "transaction"
			    : "source";
		connect_append(a, all.at, all.count) = r;
	}
	return all;
}

static void *
create(const struct connect_config *config, struct connect_problems *problems)
{
	struct unwrap *t = connect_new(config->arena, struct unwrap);
	enum mode mode = connect_config_choice(config, "delete.tombstone.handling.mode");

	*t = (struct unwrap){
		.keeps_deletes = mode != DROP,
		.rewrites = mode == REWRITE || mode == REWRITE_WITH_TOMBSTONE,
		.keeps_tombstones = mode == REWRITE_WITH_TOMBSTONE,
		.deletes_are_tombstones = mode == DELETE_TO_TOMBSTONE,
		.fields = parse_references(config, "add.fields", problems),
		.headers = parse_references(config, "add.headers", problems),
		.route_by = connect_config_text(config, "route.by.field"),
		.before = { t, "before" },
		.after = { t, "after" },
	};
	if (!connect_config_has(config, "delete.tombstone.handling.mode")
	    && (connect_config_has(config, "delete.handling.mode") || connect_config_has(config, "drop.tombstones"))) {
		t->keeps_deletes = !connect_config_is(config, "delete.handling.mode", "drop");
		t->rewrites = connect_config_is(config, "delete.handling.mode", "rewrite");
		t->keeps_tombstones = !connect_config_true(config, "drop.tombstones");
	}
	return t;
}

static const struct connect_schema *
field_schema(const struct connect_schema *s, const char *name)
{
	int32_t index = s == NULL ? -1 : connect_schema_find(s, rk_str_of(name));

	return index < 0 ? NULL : s->fields[index].schema;
}

/* An optional copy of the schema of the referenced field. */
static const struct connect_schema *
reference_schema(const struct reference *r, const struct connect_schema *envelope, struct rk_arena *a,
    struct connect_error *e)
{
	const struct connect_schema *s =
	    field_schema(r->parent == NULL ? envelope : field_schema(envelope, r->parent), r->field);

	if (s == NULL) {
		connect_fail(e, "The change event has no field %.200s", r->field);
		return NULL;
	}
	struct connect_schema *optional = connect_schema_copy(a, s);
	optional->is_optional = true;
	optional->fallback = CONNECT_NULL_VALUE;
	return optional;
}

static struct connect_value
reference_value(const struct reference *r, struct connect_value envelope)
{
	struct connect_datum d = { NULL, envelope };

	if (r->parent != NULL)
		connect_member(d.value, r->parent, false, &d);
	connect_member(d.value, r->field, false, &d);
	return d.value;
}

static const struct connect_schema *
build_schema(const void *state, const struct connect_schema *envelope, struct rk_arena *a, struct connect_error *e)
{
	const struct side *side = state;
	const struct unwrap *t = side->unwrap;
	const struct connect_schema *row = field_schema(envelope, side->field), *added;
	struct connect_schema *s = connect_schema_copy(a, row);

	s->is_optional = false;
	s->fallback = CONNECT_NULL_VALUE;
	if (t->rewrites && !connect_schema_add_checked(a, s, "__deleted", connect_schema_primitive(CONNECT_STRING, true), e))
		return NULL;
	for (uint32_t i = 0; i < t->fields.count; i++)
		if ((added = reference_schema(&t->fields.at[i], envelope, a, e)) == NULL
		    || !connect_schema_add_checked(a, s, t->fields.at[i].name, added, e))
			return NULL;
	return s;
}

static bool
add_headers(const struct unwrap *t, struct connect_step *step)
{
	for (uint32_t i = 0; i < t->headers.count; i++) {
		const struct reference *r = &t->headers.at[i];
		struct connect_datum d = { connect_schema_primitive(CONNECT_STRING, false), connect_string(rk_lit("d")) };
		if (step->datum->value.type != CONNECT_NULL) {
			d.value = reference_value(r, step->datum->value);
			if ((d.schema = reference_schema(r, step->datum->schema, step->arena, step->error)) == NULL)
				return false;
		} else if (strcmp(r->field, "op") != 0) {
			continue;
		}
		connect_record_add_header(step->arena, step->record, r->name, d);
	}
	return true;
}

static bool
route(const struct unwrap *t, struct connect_step *step, struct connect_value row)
{
	struct connect_buffer b = { 0 };
	struct connect_datum column;

	if (*t->route_by == '\0')
		return true;
	if (!connect_member(row, t->route_by, step->use_defaults, &column))
		return connect_fail(step->error, "The row has no column %.200s for route.by.field", t->route_by);
	if (column.value.type != CONNECT_NULL) {
		connect_put_java_text(&b, column.value);
		step->record->topic = connect_buffer_finish(&b, step->arena);
	}
	return true;
}

static bool
extend_row(const struct unwrap *t, struct connect_step *step, struct connect_value row, bool is_delete)
{
	const struct connect_schema *s = connect_step_derive(step, is_delete ? &t->before : &t->after, build_schema);
	uint32_t count = 0;

	if (s == NULL)
		return false;
	if (s->field_count != row.schema->field_count + t->rewrites + t->fields.count)
		return connect_fail(step->error, "The row of the change event does not match its schema");
	struct connect_value out = connect_struct(step->arena, s);
	for (; count < row.schema->field_count; count++)
		out.items[count] = connect_field(row, count, t->rewrites && step->use_defaults);
	if (t->rewrites)
		out.items[count++] = connect_string(rk_str_of(is_delete ? "true" : "false"));
	for (uint32_t i = 0; i < t->fields.count; i++)
		out.items[count++] = reference_value(&t->fields.at[i], step->datum->value);
	return connect_step_set_struct(step, out);
}

static bool
apply(void *state, struct connect_step *step)
{
	const struct unwrap *t = state;
	struct connect_event event;

	if (step->datum->value.type == CONNECT_NULL) {
		step->record->is_dropped = !t->keeps_tombstones;
		return add_headers(t, step);
	}
	if (!connect_event_read(*step->datum, &event))
		return true;
	if (event.op == 't' && t->keeps_deletes)
		return connect_fail(step->error,
		    "The table was truncated, and ExtractNewRecordState has no record for that, so copies would keep its rows. "
		    "Empty them. Then go on with skipped.operations=t in a source, or errors.tolerance=all in a sink");
	bool is_delete = event.after.value.type == CONNECT_NULL;
	struct connect_value row = is_delete ? event.before.value : event.after.value;
	step->record->is_dropped = row.type == CONNECT_NULL || (is_delete && !t->keeps_deletes);
	if (step->record->is_dropped)
		return true;
	if (!add_headers(t, step) || !route(t, step, row))
		return false;
	if (!is_delete || t->rewrites)
		return extend_row(t, step, row, is_delete);
	*step->datum = event.after;
	if (t->deletes_are_tombstones)
		step->datum->schema = NULL;
	return true;
}

static const struct connect_transform_ops ops = { create, apply };
const struct connect_plugin connect_unwrap_transforms[] = {
	{ "io.debezium.transforms.ExtractNewRecordState", CONNECT_TRANSFORMATION, keys, &ops,
	    .version = CONNECT_DEBEZIUM_VERSION },
	{ 0 }
};
