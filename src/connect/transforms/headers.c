/* headers.c - Debezium's ExtractChangedRecordState, which adds headers, and HeaderToValue, which makes them fields. */
#include "src/connect/transforms/debezium.h"

enum { PATH_PARTS_MAX = 100 };

/* --- ExtractChangedRecordState */

static const struct connect_key changed_keys[] = {
	{ "header.changed.name", CONNECT_KEY_STRING, .doc = "The header that lists the fields that an update changed." },
	{ "header.unchanged.name", CONNECT_KEY_STRING, .doc = "The header that lists the other fields." },
	{ 0 }
};

/* The state has a schema for each key, which is named like the header, or NULL. */
static void *
create_changed(const struct connect_config *config, struct connect_problems *problems)
{
	struct connect_schema **schemas = connect_alloc(config->arena, 2, sizeof *schemas);

	(void)problems;
	for (int i = 0; i < 2; i++) {
		const char *key = changed_keys[i].name;
		if (!connect_config_has(config, key))
			continue;
		schemas[i] = connect_schema_new(config->arena, CONNECT_ARRAY, true);
		schemas[i]->name = connect_config_text(config, key);
		schemas[i]->values = connect_schema_primitive(CONNECT_STRING, true);
	}
	return schemas;
}

static bool
apply_changed(void *state, struct connect_step *step)
{
	struct connect_schema *const *schemas = state;
	struct connect_value names[2] = { { .type = CONNECT_ARRAY }, { .type = CONNECT_ARRAY } };
	struct connect_event event;
	struct connect_datum old;

	if (!connect_event_read(*step->datum, &event))
		return true;
	bool has_both = event.before.value.type == CONNECT_STRUCT && event.after.value.type == CONNECT_STRUCT;
	for (uint32_t i = 0; has_both && i < event.after.value.schema->field_count; i++) {
		struct rk_str name = event.after.value.schema->fields[i].name;
		bool is_same = connect_member(event.before.value, name.at, false, &old)
		    && connect_value_equal(old.value, event.after.value.items[i]);
		connect_append(step->arena, names[is_same].items, names[is_same].count) = connect_string(name);
	}
	for (int i = 0; i < 2; i++)
		if (schemas[i] != NULL)
			connect_record_add_header(step->arena, step->record, schemas[i]->name,
			    (struct connect_datum){ schemas[i], names[i] });
	return true;
}

/* --- HeaderToValue */

static const struct connect_key to_value_keys[] = {
	{ "headers", CONNECT_KEY_LIST, .doc = "The headers.", .is_required = true },
	{ "fields", CONNECT_KEY_LIST, .doc = "A field for each header. Dots separate nested fields.", .is_required = true },
	{ "operation", CONNECT_KEY_STRING, .doc = "With move, the headers are removed.", .choices = "move, copy",
	    .is_required = true },
	{ 0 }
};

struct to_value {
	struct connect_list headers, *paths;
	bool moves;
};

static void *
create_to_value(const struct connect_config *config, struct connect_problems *problems)
{
	struct to_value *t = connect_new(config->arena, struct to_value);
	struct connect_list fields = connect_config_list(config, "fields");

	t->headers = connect_config_list(config, "headers");
	t->paths = connect_alloc(config->arena, fields.count, sizeof *t->paths);
	t->moves = connect_config_is(config, "operation", "move");
	bool is_valid = fields.count == t->headers.count;
	for (uint32_t i = 0; i < fields.count; i++) {
		t->paths[i] = connect_split(config->arena, fields.at[i], '.');
		is_valid &= t->paths[i].count > 0 && t->paths[i].count <= PATH_PARTS_MAX;
	}
	if (!is_valid)
		connect_config_invalid(config, problems, "fields", "It must name one field for each header");
	return t;
}

static struct connect_list
rest_of(struct connect_list path)
{
	return (struct connect_list){ path.at + 1, path.count - 1 };
}

/* The schema with the leaf at the path. from is NULL for a new field. */
static const struct connect_schema *
schema_with(struct connect_step *step, const struct connect_schema *from, struct connect_list path,
    const struct connect_schema *leaf)
{
	struct rk_arena *a = &step->context->cache;

	if (path.count == 0)
		return leaf;
	from = from != NULL ? from : connect_schema_new(a, CONNECT_STRUCT, true);
	if (from->type != CONNECT_STRUCT) {
		connect_fail(step->error, "The parent of the field %.200s is not a struct", path.at[0]);
		return NULL;
	}
	int32_t index = connect_schema_find(from, rk_str_of(path.at[0]));
	const struct connect_schema *old = index < 0 ? NULL : from->fields[index].schema,
	                            *child = schema_with(step, old, rest_of(path), leaf);
	struct connect_schema *s = connect_schema_like(a, from, CONNECT_STRUCT);
	if (child == NULL)
		return NULL;
	s->is_optional = from->is_optional && from != step->datum->value.schema;
	for (uint32_t i = 0; i < from->field_count; i++)
		connect_schema_add(a, s, from->fields[i].name.at, (int32_t)i == index ? child : from->fields[i].schema);
	return index >= 0 || connect_schema_add_checked(a, s, path.at[0], child, step->error) ? s : NULL;
}

/* from is null for a new struct. An existing parent that is null stays null. */
static struct connect_value
value_with(struct rk_arena *a, const struct connect_schema *s, struct connect_value from, struct connect_list path,
    struct connect_value leaf)
{
	if (path.count == 0)
		return leaf;
	struct connect_value v = connect_struct(a, s);
	uint32_t index = (uint32_t)connect_schema_find(s, rk_str_of(path.at[0])),
	         count = from.type == CONNECT_STRUCT ? from.schema->field_count : 0;
	for (uint32_t i = 0; i < count; i++)
		v.items[i] = connect_field(from, i, false);
	if (path.count == 1 || index >= count || v.items[index].type == CONNECT_STRUCT)
		v.items[index] = value_with(a, s->fields[index].schema, v.items[index], rest_of(path), leaf);
	return v;
}

static bool
insert(struct connect_step *step, const struct connect_list *path, struct connect_datum header)
{
	struct connect_value from = step->datum->value;

	if (header.schema == NULL && header.value.type != CONNECT_NULL)
		return connect_fail(step->error, "The header for the field %.200s has no schema", path->at[path->count - 1]);
	header.schema = header.schema != NULL ? header.schema : connect_schema_primitive(CONNECT_STRING, true);
	const uint64_t ids[] = { from.schema->id, header.schema->id };
	const void **slot = connect_context_slot(step->context, path, rk_hash(ids, sizeof ids, 0));
	if (*slot == NULL)
		*slot = schema_with(step, from.schema, *path, header.schema);
	return *slot != NULL && connect_step_set_struct(step, value_with(step->arena, *slot, from, *path, header.value));
}

static bool
apply_to_value(void *state, struct connect_step *step)
{
	const struct to_value *t = state;
	struct connect_record *r = step->record;
	struct connect_header *kept = connect_alloc(step->arena, r->header_count, sizeof *kept);
	uint32_t count = 0;

	if (r->value.value.type != CONNECT_STRUCT)
		return r->value.value.type == CONNECT_NULL
		    || connect_fail(step->error, "The value must be a struct, but it is %s", connect_type_name(r->value.value.type));
	for (uint32_t i = 0; i < r->header_count; i++) {
		int32_t index = connect_list_find(t->headers, r->headers[i].name);
		bool is_repeated = false; /* the last of a name wins, and a record may have very many */
		for (uint32_t k = i + 1; index >= 0 && !is_repeated && k < r->header_count; k++)
			is_repeated = rk_str_eq(r->headers[k].name, r->headers[i].name);
		if (index >= 0 && !is_repeated && !insert(step, &t->paths[index], r->headers[i].datum))
			return false;
		if (index < 0 || !t->moves)
			kept[count++] = r->headers[i];
	}
	r->headers = kept;
	r->header_count = count;
	return true;
}

static const struct connect_transform_ops changed_ops = { create_changed, apply_changed },
                                          to_value_ops = { create_to_value, apply_to_value };
const struct connect_plugin connect_header_transforms[] = {
	CONNECT_DEBEZIUM_TRANSFORM("ExtractChangedRecordState", changed_keys, changed_ops),
	CONNECT_DEBEZIUM_TRANSFORM("HeaderToValue", to_value_keys, to_value_ops),
	{ 0 }
};
