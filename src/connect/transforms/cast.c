/* cast.c - the transformation Cast. */
#include <math.h>
#include <strings.h>
#include "src/connect/data/number.h"
#include "src/connect/data/text.h"
#include "src/connect/transforms/transform.h"

static const struct connect_key keys[] = {
	{ "spec", CONNECT_KEY_LIST, .doc = "field:type pairs, or one type for the whole datum.", .is_required = true },
	CONNECT_USE_DEFAULTS_KEY,
	{ 0 }
};

struct cast {
	struct connect_list fields; /* empty: the whole datum is cast to types[0] */
	enum connect_type *types;
};

static void *
create(const struct connect_config *config, struct connect_problems *problems)
{
	struct cast *c = connect_new(config->arena, struct cast);
	struct connect_list spec = connect_config_list(config, "spec");

	c->types = connect_alloc(config->arena, spec.count, sizeof *c->types);
	for (uint32_t i = 0; i < spec.count; i++) {
		struct connect_list parts = connect_split(config->arena, spec.at[i], ':');
		enum connect_type type = CONNECT_INT8;
		if (parts.count != 2 && (parts.count != 1 || spec.count > 1)) {
			connect_config_invalid(config, problems, "spec", "Give either one type, or a list of field:type");
			return NULL;
		}
		while (type <= CONNECT_STRING && strcasecmp(parts.at[parts.count - 1], connect_type_name(type)) != 0)
			type++;
		if (type > CONNECT_STRING) {
			connect_config_invalid(config, problems, "spec",
			    "The types are int8, int16, int32, int64, float32, float64, boolean and string");
			return NULL;
		}
		c->types[i] = type;
		if (parts.count == 2)
			connect_append(config->arena, c->fields.at, c->fields.count) = parts.at[0];
	}
	return c;
}

/* As Java's cast: it saturates at the limits of long, or of int for the smaller types, and then wraps. */
static int64_t
truncate_real(double d, enum connect_type type)
{
	int64_t n = isnan(d) ? 0 : d >= 0x1p63 ? INT64_MAX : d <= -0x1p63 ? INT64_MIN : (int64_t)d;

	return type == CONNECT_INT64 || type == CONNECT_BOOLEAN ? n : rk_min(rk_max(n, INT32_MIN), INT32_MAX);
}

static struct connect_value
cast_number(struct connect_value v, enum connect_type to)
{
	if (connect_is_real(to))
		return connect_real(to,
		    v.type == CONNECT_DECIMAL     ? connect_decimal_to_real(v, to)
		        : connect_is_real(v.type) ? v.real
		        : to == CONNECT_FLOAT32   ? (double)(float)v.integer
		                                  : (double)v.integer);
	int64_t n = v.type == CONNECT_DECIMAL ? connect_decimal_to_int(v)
	    : connect_is_real(v.type)         ? truncate_real(v.real, to)
	                                      : v.integer;
	return connect_integer(to, to == CONNECT_BOOLEAN ? n != 0 : connect_narrow(to, n));
}

static bool
cast_value(struct rk_arena *a, struct connect_datum d, enum connect_type to, struct connect_value *out,
    struct connect_error *e)
{
	struct connect_value v = d.value;
	struct connect_buffer b = { 0 };

	*out = v;
	if (v.type == CONNECT_NULL || v.type == to)
		return true;
	if (v.type == CONNECT_ARRAY || v.type == CONNECT_MAP || v.type == CONNECT_STRUCT
	    || (v.type == CONNECT_BYTES && to != CONNECT_STRING) || (v.type > CONNECT_STRUCT && d.schema == NULL))
		return connect_fail(e, "Cannot cast %s to %s", connect_type_name(v.type), connect_type_name(to));
	if (to == CONNECT_STRING) {
		connect_put_header_text(&b, v);
		*out = connect_string(connect_buffer_finish(&b, a));
	} else if (v.type != CONNECT_STRING) {
		if (d.schema != NULL && d.schema->logical == CONNECT_LOGICAL_DATE)
			v.integer /= CONNECT_DAY_MS;
		*out = cast_number(v, to);
	} else if (to == CONNECT_BOOLEAN) {
		*out = connect_integer(to, rk_str_is_nocase(v.text, "true"));
	} else if (!(connect_is_real(to) ? connect_real_parse : connect_integer_parse)(v.text, to, out)) {
		return connect_fail(e, "The string is not a number of type %s", connect_type_name(to));
	}
	return true;
}

/* Completes the schema that replaces another. */
static const struct connect_schema *
with_default(struct rk_arena *a, struct connect_schema *s, const struct connect_schema *old, struct connect_error *e)
{
	s->is_optional = old->is_optional;
	return cast_value(a, (struct connect_datum){ old, old->fallback }, s->type, &s->fallback, e) ? s : NULL;
}

static const struct connect_schema *
build_schema(const void *state, const struct connect_schema *in, struct rk_arena *a, struct connect_error *e)
{
	const struct cast *c = state;

	if (c->fields.count == 0)
		return with_default(a, connect_schema_like(a, in, c->types[0]), in, e);
	struct connect_schema *s = connect_schema_like(a, in, CONNECT_STRUCT);
	s->is_optional = in->is_optional;
	for (uint32_t i = 0; i < in->field_count; i++) {
		const struct connect_schema *field = in->fields[i].schema;
		int32_t index = connect_list_find(c->fields, in->fields[i].name);
		if (index >= 0 && (field = with_default(a, connect_schema_new(a, c->types[index], false), field, e)) == NULL)
			return NULL;
		connect_schema_add(a, s, in->fields[i].name.at, field);
	}
	return s;
}

static bool
cast_map(const struct cast *c, struct connect_step *step)
{
	struct connect_value map = connect_map_copy(step->arena, step->datum->value, c->fields.count), v;
	struct connect_datum member;

	for (uint32_t i = 0; i < c->fields.count; i++) {
		connect_member(step->datum->value, c->fields.at[i], false, &member);
		if (!cast_value(step->arena, member, c->types[i], &v, step->error))
			return connect_wrap(step->error, "Field %s", c->fields.at[i]);
		connect_map_put(&map, c->fields.at[i], v);
	}
	step->datum->value = map;
	return true;
}

static bool
apply(void *state, struct connect_step *step)
{
	const struct cast *c = state;
	struct connect_datum in = *step->datum;
	const struct connect_schema *s = NULL;

	if (in.value.type == CONNECT_NULL)
		return true;
	if (c->fields.count > 0 && !connect_step_require_fields(step, false))
		return false;
	if (in.schema != NULL && (s = connect_step_derive(step, c, build_schema)) == NULL)
		return false;
	if (c->fields.count == 0) {
		step->datum->schema = s;
		return cast_value(step->arena, in, c->types[0], &step->datum->value, step->error);
	}
	if (s == NULL)
		return cast_map(c, step);
	struct connect_value out = connect_struct(step->arena, s);
	for (uint32_t i = 0; i < s->field_count; i++) {
		struct connect_datum field = { in.schema->fields[i].schema, connect_field(in.value, i, step->use_defaults) };
		out.items[i] = field.value;
		if (s->fields[i].schema != field.schema
		    && !cast_value(step->arena, field, s->fields[i].schema->type, &out.items[i], step->error))
			return connect_wrap(step->error, "Field %s", s->fields[i].name.at);
	}
	return connect_step_set_struct(step, out);
}

static const struct connect_transform_ops ops = { create, apply };
const struct connect_plugin connect_cast_transforms[] = { CONNECT_BOTH_FORMS(CONNECT_TRANSFORMS "Cast", keys, ops),
    { 0 } };
