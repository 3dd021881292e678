/* fields.c - transformations that add, change or remove fields: InsertField, MaskField, ReplaceField and HeaderFrom. */
#include "src/connect/data/number.h"
#include "src/connect/transforms/transform.h"

/* --- InsertField */

enum { TOPIC, PARTITION, OFFSET, TIMESTAMP, STATIC, INSERTED };

/* The first rows are in the order of the enum. */
static const struct connect_key insert_keys[] = {
	{ "topic.field", CONNECT_KEY_STRING, .doc = "The field for the topic. A name that ends in ! is a required field." },
	{ "partition.field", CONNECT_KEY_STRING, .doc = "The field for the partition." },
	{ "offset.field", CONNECT_KEY_STRING, .doc = "For sinks: the field for the offset." },
	{ "timestamp.field", CONNECT_KEY_STRING, .doc = "The field for the record's timestamp." },
	{ "static.field", CONNECT_KEY_STRING, .doc = "The field for static.value." },
	{ "static.value", CONNECT_KEY_STRING, .doc = "The text for static.field." },
	CONNECT_USE_DEFAULTS_KEY,
	{ 0 }
};

struct insert {
	const char *name[INSERTED]; /* NULL: not inserted */
	bool is_optional[INSERTED];
	struct rk_str text;
};

static void *
create_insert(const struct connect_config *config, struct connect_problems *problems)
{
	struct insert *t = connect_new(config->arena, struct insert);
	bool any = false;

	for (int i = 0; i < INSERTED; i++) {
		const char *name = connect_config_text(config, insert_keys[i].name);
		struct rk_str bare = rk_str_of(name);
		t->is_optional[i] = !connect_has_suffix(name, "!");
		bare.len -= connect_has_suffix(name, "!") || connect_has_suffix(name, "?");
		t->name[i] = connect_copy(config->arena, bare);
		any |= name != NULL;
	}
	t->text = rk_str_of(connect_config_text(config, "static.value"));
	if (!any)
		connect_config_invalid(config, problems, "static.field", "No field insertion configured");
	if (t->name[STATIC] != NULL && t->text.len < 0)
		connect_config_invalid(config, problems, "static.value", "No value specified for the static field");
	return t;
}

static const struct connect_schema *
build_insert(const void *state, const struct connect_schema *in, struct rk_arena *a, struct connect_error *e)
{
	static const enum connect_type types[] = { CONNECT_STRING, CONNECT_INT32, CONNECT_INT64, CONNECT_INT64,
		CONNECT_STRING };
	const struct insert *t = state;
	struct connect_schema *s = connect_schema_copy(a, in);

	s->is_optional = false;
	s->fallback = CONNECT_NULL_VALUE;
	for (int i = 0; i < INSERTED; i++)
		if (t->name[i] != NULL
		    && !connect_schema_add_checked(a, s, t->name[i],
		        i == TIMESTAMP ? connect_schema_logical(a, CONNECT_LOGICAL_TIMESTAMP, t->is_optional[i], 0)
		                       : connect_schema_primitive(types[i], t->is_optional[i]),
		        e))
			return NULL;
	return s;
}

static bool
apply_insert(void *state, struct connect_step *step)
{
	const struct insert *t = state;
	const struct connect_record *r = step->record;
	struct connect_datum in = *step->datum;
	struct connect_value values[INSERTED] = { connect_string(r->topic),
		connect_integer(r->partition < 0 ? CONNECT_NULL : CONNECT_INT32, r->partition),
		connect_integer(CONNECT_INT64, r->offset),
		connect_integer(r->timestamp_ms < 0 ? CONNECT_NULL : in.schema == NULL ? CONNECT_INT64 : CONNECT_DATE,
		    r->timestamp_ms),
		connect_string(t->text) };

	if (in.value.type == CONNECT_NULL)
		return true;
	if (!connect_step_require_fields(step, false))
		return false;
	if (t->name[OFFSET] != NULL && r->offset < 0)
		return connect_fail(step->error, "offset.field works only in sink connectors");
	if (in.schema == NULL) {
		step->datum->value = connect_map_copy(step->arena, in.value, INSERTED);
		for (int i = 0; i < INSERTED; i++)
			if (t->name[i] != NULL && values[i].type != CONNECT_NULL)
				connect_map_put(&step->datum->value, t->name[i], values[i]);
		return true;
	}
	const struct connect_schema *s = connect_step_derive(step, t, build_insert);
	if (s == NULL)
		return false;
	struct connect_value out = connect_struct(step->arena, s);
	uint32_t count = 0;
	for (; count < in.schema->field_count; count++)
		out.items[count] = connect_field(in.value, count, step->use_defaults);
	for (int i = 0; i < INSERTED; i++)
		if (t->name[i] != NULL)
			out.items[count++] = values[i];
	return connect_step_set_struct(step, out);
}

/* --- MaskField */

static const struct connect_key mask_keys[] = {
	{ "fields", CONNECT_KEY_LIST, .doc = "The fields to mask.", .is_required = true },
	{ "replacement", CONNECT_KEY_STRING, .doc = "The value for masked strings and numbers, instead of an empty one." },
	CONNECT_USE_DEFAULTS_KEY,
	{ 0 }
};

struct mask {
	struct connect_list fields;
	struct rk_str replacement;
};

static void *
create_mask(const struct connect_config *config, struct connect_problems *problems)
{
	struct mask *t = connect_new(config->arena, struct mask);

	*t = (struct mask){ connect_config_list(config, "fields"), rk_str_of(connect_config_text(config, "replacement")) };
	if (t->replacement.len == 0)
		connect_config_invalid(config, problems, "replacement", "String must be non-empty");
	return t;
}

static bool
mask_value(const struct mask *t, struct connect_step *step, struct connect_value *v)
{
	enum connect_type type = v->type;
	struct connect_value number;

	if (type == CONNECT_NULL)
		return true;
	if (t->replacement.len < 0 && type != CONNECT_BYTES && type != CONNECT_STRUCT) {
		*v = (struct connect_value){ .type = type, .scale = v->scale };
		if (type == CONNECT_STRING || type == CONNECT_DECIMAL)
			v->text = type == CONNECT_STRING ? rk_lit("") : rk_lit("\0");
		return true;
	}
	if (type == CONNECT_STRING) {
		v->text = t->replacement;
		return true;
	}
	if (!connect_is_integer(type) && !connect_is_real(type) && type != CONNECT_DECIMAL)
		return connect_fail(step->error, "Cannot mask a value of type %s", connect_type_name(type));
	if (!connect_decimal_parse(step->arena, t->replacement, &number))
		return connect_fail(step->error, "The replacement is not a number, so it cannot mask %s", connect_type_name(type));
	*v = type == CONNECT_DECIMAL ? number
	    : connect_is_real(type)  ? connect_real(type, connect_decimal_to_real(number, type))
	                             : connect_integer(type, connect_narrow(type, connect_decimal_to_int(number)));
	return true;
}

static bool
apply_mask(void *state, struct connect_step *step)
{
	const struct mask *t = state;
	struct connect_datum in = *step->datum, member;

	if (!connect_step_require_fields(step, false))
		return false;
	if (in.schema == NULL) {
		step->datum->value = connect_map_copy(step->arena, in.value, t->fields.count);
		for (uint32_t i = 0; i < t->fields.count; i++) {
			connect_member(in.value, t->fields.at[i], false, &member);
			if (!mask_value(t, step, &member.value))
				return false;
			connect_map_put(&step->datum->value, t->fields.at[i], member.value);
		}
		return true;
	}
	struct connect_value out = connect_struct(step->arena, in.schema);
	for (uint32_t i = 0; i < in.schema->field_count; i++) {
		out.items[i] = connect_field(in.value, i, step->use_defaults);
		if (connect_list_find(t->fields, in.schema->fields[i].name) >= 0 && !mask_value(t, step, &out.items[i]))
			return false;
	}
	return connect_step_set_struct(step, out);
}

/* --- ReplaceField */

static const struct connect_key replace_keys[] = {
	{ "exclude", CONNECT_KEY_LIST, "", .doc = "The fields to remove. This takes precedence over include." },
	{ "include", CONNECT_KEY_LIST, "", .doc = "If it is set, only these fields are kept." },
	{ "renames", CONNECT_KEY_LIST, "", .doc = "old:new pairs." },
	{ "blacklist", CONNECT_KEY_LIST, "", .doc = "The name of exclude before Kafka 4.0." },
	{ "whitelist", CONNECT_KEY_LIST, "", .doc = "The name of include before Kafka 4.0." },
	CONNECT_USE_DEFAULTS_KEY,
	{ 0 }
};

struct replace {
	struct connect_list exclude, include, old_names, new_names;
};

static void *
create_replace(const struct connect_config *config, struct connect_problems *problems)
{
	struct replace *t = connect_new(config->arena, struct replace);
	struct connect_list renames = connect_config_list(config, "renames");

	t->exclude = connect_config_list(config, connect_config_has(config, "exclude") ? "exclude" : "blacklist");
	t->include = connect_config_list(config, connect_config_has(config, "include") ? "include" : "whitelist");
	for (uint32_t i = 0; i < renames.count; i++) {
		struct connect_list pair = connect_split(config->arena, renames.at[i], ':');
		if (pair.count != 2 || *pair.at[1] == '\0') {
			connect_config_invalid(config, problems, "renames", "Invalid rename mapping: %.200s", renames.at[i]);
			break;
		}
		connect_append(config->arena, t->old_names.at, t->old_names.count) = pair.at[0];
		connect_append(config->arena, t->new_names.at, t->new_names.count) = pair.at[1];
	}
	return t;
}

/* The new name of a field; null: it is removed. */
static struct rk_str
replaced_name(const struct replace *t, struct rk_str name)
{
	int32_t index = connect_list_find(t->old_names, name);

	if (connect_list_find(t->exclude, name) >= 0 || (t->include.count > 0 && connect_list_find(t->include, name) < 0))
		return RK_STR_NULL;
	return index < 0 ? name : rk_str_of(t->new_names.at[index]);
}

static const struct connect_schema *
build_replace(const void *state, const struct connect_schema *in, struct rk_arena *a, struct connect_error *e)
{
	struct connect_schema *s = connect_schema_like(a, in, CONNECT_STRUCT);

	for (uint32_t i = 0; i < in->field_count; i++) {
		struct rk_str name = replaced_name(state, in->fields[i].name);
		if (name.len >= 0 && !connect_schema_add_checked(a, s, name.at, in->fields[i].schema, e))
			return NULL;
	}
	return s;
}

/* A renamed member replaces one that has its new name already. */
static struct connect_value
replace_members(const struct replace *t, struct rk_arena *a, struct connect_value in)
{
	struct connect_value out = connect_container(a, CONNECT_MAP, in.count);

	out.count = 0;
	for (uint32_t i = 0; i < in.count; i++) {
		struct connect_value key = in.items[2 * i];
		if (key.type == CONNECT_STRING && (key.text = replaced_name(t, key.text)).len < 0)
			continue;
		if (key.type == CONNECT_STRING && connect_list_find(t->new_names, key.text) >= 0) {
			connect_map_put(&out, connect_copy(a, key.text), in.items[2 * i + 1]);
		} else {
			out.items[2 * out.count] = key;
			out.items[2 * out.count++ + 1] = in.items[2 * i + 1];
		}
	}
	return out;
}

static bool
apply_replace(void *state, struct connect_step *step)
{
	struct connect_datum in = *step->datum;

	if (in.value.type == CONNECT_NULL)
		return true;
	if (!connect_step_require_fields(step, false))
		return false;
	if (in.schema == NULL) {
		step->datum->value = replace_members(state, step->arena, in.value);
		return true;
	}
	const struct connect_schema *s = connect_step_derive(step, state, build_replace);
	if (s == NULL)
		return false;
	struct connect_value out = connect_struct(step->arena, s);
	for (uint32_t i = 0, count = 0; i < in.schema->field_count; i++)
		if (replaced_name(state, in.schema->fields[i].name).len >= 0)
			out.items[count++] = connect_field(in.value, i, step->use_defaults);
	return connect_step_set_struct(step, out);
}

/* --- HeaderFrom */

static const struct connect_key header_keys[] = {
	{ "fields", CONNECT_KEY_LIST, .doc = "The fields whose values become headers.", .is_required = true },
	{ "headers", CONNECT_KEY_LIST, .doc = "A header name for each field.", .is_required = true },
	{ "operation", CONNECT_KEY_STRING, .doc = "move also removes the fields.", .choices = "move, copy",
	    .is_required = true },
	CONNECT_USE_DEFAULTS_KEY,
	{ 0 }
};

struct header_from {
	struct replace removal; /* its exclude has the fields */
	struct connect_list headers;
	bool moves;
};

static void *
create_header_from(const struct connect_config *config, struct connect_problems *problems)
{
	struct header_from *t = connect_new(config->arena, struct header_from);

	t->removal.exclude = connect_config_list(config, "fields");
	t->headers = connect_config_list(config, "headers");
	t->moves = connect_config_is(config, "operation", "move");
	if (t->headers.count != t->removal.exclude.count)
		connect_config_invalid(config, problems, "headers", "It must have as many elements as fields");
	return t;
}

static bool
apply_header_from(void *state, struct connect_step *step)
{
	struct header_from *t = state;
	struct connect_datum member;

	if (!connect_step_require_fields(step, false))
		return false;
	for (uint32_t i = 0; i < t->headers.count; i++) {
		const char *field = t->removal.exclude.at[i];
		if (!connect_member(step->datum->value, field, step->use_defaults, &member) && step->datum->schema != NULL)
			return connect_fail(step->error, "%.200s is not a valid field name", field);
		connect_record_add_header(step->arena, step->record, t->headers.at[i], member);
	}
	return !t->moves || apply_replace(&t->removal, step);
}

static const struct connect_transform_ops insert_ops = { create_insert, apply_insert }, mask_ops = { create_mask,
    apply_mask },
    replace_ops = { create_replace, apply_replace }, header_ops = { create_header_from, apply_header_from };

const struct connect_plugin connect_field_transforms[] = {
	CONNECT_BOTH_FORMS(CONNECT_TRANSFORMS "HeaderFrom", header_keys, header_ops),
	CONNECT_BOTH_FORMS(CONNECT_TRANSFORMS "InsertField", insert_keys, insert_ops),
	CONNECT_BOTH_FORMS(CONNECT_TRANSFORMS "MaskField", mask_keys, mask_ops),
	CONNECT_BOTH_FORMS(CONNECT_TRANSFORMS "ReplaceField", replace_keys, replace_ops),
	{ 0 }
};
