/* shape.c - transformations that change the nesting or the schema of a datum: ExtractField, ValueToKey, HoistField,
 * Flatten and SetSchemaMetadata. */
#include "src/connect/transforms/transform.h"

enum { FLAT_NAMES_BYTES_MAX = 256 << 20 };

/* --- field paths */

#define SYNTAX_KEY { "field.syntax.version", CONNECT_KEY_STRING, "V1", \
	.doc = "With V2, dots separate nested fields, and backticks quote a name.", .choices = "V1, V2" }

/* Reads a name in backticks, which ends at a backtick that is not escaped and that a dot or the end follows.
 * Returns the position behind it, or NULL. */
static const char *
read_quoted(const char *start, struct connect_buffer *name)
{
	for (const char *p = start + 1; *p != '\0'; p++) {
		bool at_edge = p[1] == '\0' || p[1] == '.';
		if (*p == '`' && at_edge && p[-1] != '\\')
			return p + 1;
		if (*p != '\\' || p[1] != '`' || (p[2] != '\0' && p[2] != '.' && p[-1] != '.'))
			connect_put_char(name, *p);
	}
	return NULL;
}

static struct connect_list
parse_path(const struct connect_config *config, struct connect_problems *problems, const char *key, const char *text)
{
	struct connect_list path = { 0 };
	bool is_nested = connect_config_is(config, "field.syntax.version", "V2");

	for (const char *p = text; p == text || *p != '\0';) {
		struct connect_buffer b = { 0 };
		bool is_quoted = is_nested && *p == '`';
		const char *end = is_quoted ? read_quoted(p, &b) : strchrnul(p, is_nested ? '.' : '\0');
		if (!is_quoted)
			connect_put(&b, p, (size_t)(end - p));
		const char *name = connect_buffer_finish(&b, config->arena).at;
		connect_append(config->arena, path.at, path.count) = name;
		if (end == NULL)
			connect_config_invalid(config, problems, key, "Incomplete backtick pair in a path");
		if (end == NULL || *end == '\0')
			break;
		p = end + 1;
	}
	return path;
}

static const struct connect_schema *
schema_at(const struct connect_schema *s, struct connect_list path)
{
	for (uint32_t i = 0; i < path.count && s != NULL; i++) {
		int32_t index = connect_schema_find(s, rk_str_of(path.at[i]));
		s = index < 0 ? NULL : s->fields[index].schema;
	}
	return s;
}

static bool
value_at(struct connect_step *step, struct connect_list path, struct connect_value *v)
{
	struct connect_datum d = *step->datum;

	for (uint32_t i = 0; i < path.count && d.value.type != CONNECT_NULL; i++) {
		if (d.value.type != CONNECT_MAP && d.value.type != CONNECT_STRUCT)
			return connect_fail(step->error, "Cannot find the field %.200s in %s", path.at[i], connect_type_name(d.value.type));
		connect_member(d.value, path.at[i], step->use_defaults, &d);
	}
	*v = d.value;
	return true;
}

/* --- ExtractField and ValueToKey */

static const struct connect_key extract_keys[] = {
	{ "field", CONNECT_KEY_STRING, .doc = "The field that replaces the datum.", .is_required = true },
	SYNTAX_KEY, CONNECT_USE_DEFAULTS_KEY, { 0 }
};
static const struct connect_key to_key_keys[] = {
	{ "fields", CONNECT_KEY_LIST, .doc = "The value's fields that form the key.", .is_required = true },
	SYNTAX_KEY, CONNECT_USE_DEFAULTS_KEY, { 0 }
};

struct selection {
	struct connect_list names, *paths;
};

static void *
create_selection(const struct connect_config *config, struct connect_problems *problems)
{
	struct selection *t = connect_new(config->arena, struct selection);
	const char *key = config->keys[0].name;

	t->names = connect_split(config->arena, connect_config_text(config, key), config->keys == to_key_keys ? ',' : '\0');
	t->paths = connect_alloc(config->arena, t->names.count, sizeof *t->paths);
	for (uint32_t i = 0; i < t->names.count; i++)
		t->paths[i] = parse_path(config, problems, key, t->names.at[i]);
	return t;
}

static bool
apply_extract(void *state, struct connect_step *step)
{
	const struct selection *t = state;
	struct connect_datum out = { schema_at(step->datum->schema, t->paths[0]), CONNECT_NULL_VALUE };

	if (!connect_step_require_fields(step, true) || !value_at(step, t->paths[0], &out.value))
		return false;
	if (step->datum->schema != NULL && out.schema == NULL)
		return connect_fail(step->error, "Unknown field: %.200s", t->names.at[0]);
	*step->datum = out;
	return true;
}

static const struct connect_schema *
build_key(const void *state, const struct connect_schema *in, struct rk_arena *a, struct connect_error *e)
{
	const struct selection *t = state;
	struct connect_schema *s = connect_schema_new(a, CONNECT_STRUCT, false);

	for (uint32_t i = 0; i < t->names.count; i++) {
		const struct connect_schema *field = schema_at(in, t->paths[i]);
		if (field == NULL)
			connect_fail(e, "Field does not exist: %.200s", t->names.at[i]);
		if (field == NULL || !connect_schema_add_checked(a, s, t->names.at[i], field, e))
			return NULL;
	}
	return s;
}

static bool
apply_to_key(void *state, struct connect_step *step)
{
	const struct selection *t = state;
	const struct connect_schema *s = NULL;

	if (!connect_step_require_fields(step, false)
	    || (step->datum->schema != NULL && (s = connect_step_derive(step, t, build_key)) == NULL))
		return false;
	struct connect_value key = s == NULL ? connect_container(step->arena, CONNECT_MAP, t->names.count)
	                                     : connect_struct(step->arena, s);
	for (uint32_t i = 0; i < t->names.count; i++) {
		if (s == NULL)
			key.items[2 * i] = connect_string(rk_str_of(t->names.at[i]));
		if (!value_at(step, t->paths[i], &key.items[s == NULL ? 2 * i + 1 : i]))
			return false;
	}
	step->record->key = (struct connect_datum){ s, key };
	return true;
}

/* --- HoistField and Flatten */

static const struct connect_key hoist_keys[] = {
	{ "field", CONNECT_KEY_STRING, .doc = "The field that holds the datum.", .is_required = true }, { 0 }
};
static const struct connect_key flatten_keys[] = {
	{ "delimiter", CONNECT_KEY_STRING, ".", .doc = "The text between the names of nested fields." }, { 0 }
};

/* The state is the text of the only key. */
static void *
create_text(const struct connect_config *config, struct connect_problems *problems)
{
	(void)problems;
	return (void *)connect_config_text(config, config->keys[0].name);
}

static const struct connect_schema *
build_hoist(const void *name, const struct connect_schema *in, struct rk_arena *a, struct connect_error *e)
{
	struct connect_schema *s = connect_schema_new(a, CONNECT_STRUCT, false);

	return connect_schema_add_checked(a, s, name, in, e) ? s : NULL;
}

static bool
apply_hoist(void *name, struct connect_step *step)
{
	struct connect_value inner = step->datum->value, out = connect_container(step->arena, CONNECT_MAP, 1);

	if (step->datum->schema == NULL) {
		out.items[0] = connect_string(rk_str_of(name));
		out.items[1] = inner;
		step->datum->value = out;
		return true;
	}
	out = connect_struct(step->arena, connect_step_derive(step, name, build_hoist));
	out.items[0] = inner;
	return connect_step_set_struct(step, out);
}

struct flattening {
	const char *delimiter;
	struct rk_arena *arena;
	struct connect_error *error;
	struct connect_schema *schema; /* the result, if there is a schema */
	struct connect_value *items;   /* the result, if there is none */
	uint32_t count;
	size_t name_bytes;
};

static const char *
flat_name(struct flattening *f, const char *prefix, struct rk_str name)
{
	f->name_bytes += strlen(prefix) + (size_t)name.len;
	if (f->name_bytes > FLAT_NAMES_BYTES_MAX) {
		connect_fail(f->error, "The flattened names are longer than 256 MiB");
		return NULL;
	}
	return connect_print(f->arena, "%s%s%.*s", prefix, *prefix == '\0' ? "" : f->delimiter, name.len, name.at);
}

static bool
flatten_schema(struct flattening *f, const struct connect_schema *in, const char *prefix, bool optional,
    struct connect_value defaults)
{
	for (uint32_t i = 0; i < in->field_count; i++) {
		const struct connect_schema *field = in->fields[i].schema;
		const char *name = flat_name(f, prefix, in->fields[i].name);
		struct connect_schema *flat = connect_schema_like(f->arena, field, field->type);
		flat->is_optional = optional || field->is_optional;
		flat->fallback = field->fallback.type == CONNECT_NULL && defaults.type == CONNECT_STRUCT ? defaults.items[i]
		                                                                                         : field->fallback;
		if (name == NULL)
			return false;
		if (field->type == CONNECT_MAP)
			return connect_fail(f->error, "Flatten does not support MAP for a record with a schema (field %.200s)", name);
		if (field->type == CONNECT_STRUCT ? !flatten_schema(f, field, name, flat->is_optional, flat->fallback)
		                                  : !connect_schema_add_checked(f->arena, f->schema, name, flat, f->error))
			return false;
	}
	return true;
}

static const struct connect_schema *
build_flat(const void *delimiter, const struct connect_schema *in, struct rk_arena *a, struct connect_error *e)
{
	struct flattening f = { delimiter, a, e, .schema = connect_schema_like(a, in, CONNECT_STRUCT) };

	return flatten_schema(&f, in, "", in->is_optional, in->fallback) ? f.schema : NULL;
}

/* Returns the position behind the items that it filled. The fields of a null struct stay null. */
static struct connect_value *
flatten_struct(const struct connect_schema *s, struct connect_value v, struct connect_value *to)
{
	for (uint32_t i = 0; i < s->field_count; i++) {
		struct connect_value field = v.type == CONNECT_NULL ? v : connect_field(v, i, false);
		if (s->fields[i].schema->type == CONNECT_STRUCT)
			to = flatten_struct(s->fields[i].schema, field, to);
		else
			*to++ = field;
	}
	return to;
}

static bool
flatten_map(struct flattening *f, struct connect_value map, const char *prefix)
{
	for (uint32_t i = 0; i < map.count; i++) {
		struct connect_value key = map.items[2 * i], v = map.items[2 * i + 1];
		if (key.type != CONNECT_STRING || v.type >= CONNECT_STRUCT)
			return connect_fail(f->error, "Flatten needs string keys and plain values for a record without a schema");
		const char *name = flat_name(f, prefix, key.text);
		if (name == NULL || (v.type == CONNECT_MAP && !flatten_map(f, v, name)))
			return false;
		if (v.type != CONNECT_MAP) {
			connect_append(f->arena, f->items, f->count) = connect_string(rk_str_of(name));
			connect_append(f->arena, f->items, f->count) = v;
		}
	}
	return true;
}

static bool
apply_flatten(void *delimiter, struct connect_step *step)
{
	struct flattening f = { delimiter, step->arena, .error = step->error };
	struct connect_datum in = *step->datum;

	if (in.value.type == CONNECT_NULL)
		return true;
	if (!connect_step_require_fields(step, false))
		return false;
	if (in.schema == NULL) {
		bool done = flatten_map(&f, in.value, "");
		step->datum->value = (struct connect_value){ .type = CONNECT_MAP, .items = f.items, .count = f.count / 2 };
		return done;
	}
	const struct connect_schema *s = connect_step_derive(step, delimiter, build_flat);
	if (s == NULL)
		return false;
	struct connect_value out = connect_struct(step->arena, s);
	flatten_struct(in.schema, in.value, out.items);
	return connect_step_set_struct(step, out);
}

/* --- SetSchemaMetadata */

static const struct connect_key metadata_keys[] = {
	{ "schema.name", CONNECT_KEY_STRING, .doc = "The schema's new name." },
	{ "schema.version", CONNECT_KEY_INT, .doc = "The schema's new version.", .least = INT32_MIN },
	CONNECT_USE_DEFAULTS_KEY, { 0 }
};

/* The state is a schema that holds the new name and version. */
static void *
create_metadata(const struct connect_config *config, struct connect_problems *problems)
{
	struct connect_schema *t = connect_new(config->arena, struct connect_schema);

	t->name = connect_config_text(config, "schema.name");
	t->has_version = connect_config_has(config, "schema.version");
	t->version = t->has_version ? (int32_t)connect_config_int(config, "schema.version") : 0;
	if (t->name == NULL && !t->has_version)
		connect_config_invalid(config, problems, "schema.name", "Neither schema name nor version configured");
	return t;
}

static const struct connect_schema *
build_metadata(const void *state, const struct connect_schema *in, struct rk_arena *a, struct connect_error *e)
{
	const struct connect_schema *t = state;
	struct connect_schema *s = connect_schema_copy(a, in);

	if (t->name != NULL)
		connect_schema_set_name(s, t->name);
	s->has_version |= t->has_version;
	s->version = t->has_version ? t->version : s->version;
	if (s->logical == in->logical || in->logical == CONNECT_PLAIN)
		return s;
	connect_fail(e, "Cannot rename the schema of a logical type");
	return NULL;
}

static bool
apply_metadata(void *state, struct connect_step *step)
{
	struct connect_datum in = *step->datum;

	if (in.schema == NULL)
		return in.value.type == CONNECT_NULL || connect_fail(step->error, "SetSchemaMetadata needs a schema");
	if ((step->datum->schema = connect_step_derive(step, state, build_metadata)) == NULL)
		return false;
	if (in.value.type != CONNECT_STRUCT)
		return true;
	struct connect_value out = connect_struct(step->arena, step->datum->schema);
	for (uint32_t i = 0; i < in.schema->field_count; i++)
		out.items[i] = connect_field(in.value, i, step->use_defaults);
	return connect_step_set_struct(step, out);
}

static const struct connect_transform_ops extract_ops = { create_selection, apply_extract },
    to_key_ops = { create_selection, apply_to_key }, hoist_ops = { create_text, apply_hoist },
    flatten_ops = { create_text, apply_flatten }, metadata_ops = { create_metadata, apply_metadata };

const struct connect_plugin connect_shape_transforms[] = {
	CONNECT_BOTH_FORMS(CONNECT_TRANSFORMS "ExtractField", extract_keys, extract_ops),
	CONNECT_BOTH_FORMS(CONNECT_TRANSFORMS "Flatten", flatten_keys, flatten_ops),
	CONNECT_BOTH_FORMS(CONNECT_TRANSFORMS "HoistField", hoist_keys, hoist_ops),
	CONNECT_BOTH_FORMS(CONNECT_TRANSFORMS "SetSchemaMetadata", metadata_keys, metadata_ops),
	CONNECT_ONE_FORM(CONNECT_TRANSFORMS "ValueToKey", to_key_keys, to_key_ops),
	{ 0 }
};
