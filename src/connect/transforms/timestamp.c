/* timestamp.c - the transformation TimestampConverter. */
#include "src/connect/data/calendar.h"
#include "src/connect/transforms/transform.h"

/* In the order of the choices of target.type and unix.precision. */
enum target { TO_STRING, TO_UNIX, TO_DATE, TO_TIME, TO_TIMESTAMP };
enum precision { NANOSECONDS, MICROSECONDS, MILLISECONDS, WHOLE_SECONDS };

static const struct connect_key keys[] = {
	{ "field", CONNECT_KEY_STRING, "", .doc = "The field to convert. If it is empty, the whole datum is converted." },
	{ "target.type", CONNECT_KEY_STRING, .doc = "The new type.", .choices = "string, unix, Date, Time, Timestamp",
	    .is_required = true },
	{ "format", CONNECT_KEY_STRING, "", .doc = "For strings: a pattern of Java's SimpleDateFormat, in UTC." },
	{ "unix.precision", CONNECT_KEY_STRING, "milliseconds", .doc = "The unit of a Unix time.",
	    .choices = "nanoseconds, microseconds, milliseconds, seconds" },
	CONNECT_USE_DEFAULTS_KEY,
	{ 0 }
};

struct converter {
	const char *field, *format;
	enum target target;
	enum precision precision;
};

static void *
create(const struct connect_config *config, struct connect_problems *problems)
{
	struct converter *t = connect_new(config->arena, struct converter);
	struct connect_error e;

	*t = (struct converter){ connect_config_text(config, "field"), connect_config_text(config, "format"),
		connect_config_choice(config, "target.type"), connect_config_choice(config, "unix.precision") };
	if (t->target == TO_STRING && *t->format == '\0')
		connect_config_invalid(config, problems, "format", "target.type=string needs a format");
	else if (!connect_pattern_check(t->format, &e))
		connect_config_invalid(config, problems, "format", "%s", e.text);
	return t;
}

/* Converts between units as Java's TimeUnit does: it truncates and saturates. */
static int64_t
rescale(int64_t n, enum precision from, enum precision to)
{
	for (; from < to; from++)
		n /= 1000;
	for (; from > to; from--)
		n = n > INT64_MAX / 1000 ? INT64_MAX : n < INT64_MIN / 1000 ? INT64_MIN : n * 1000;
	return n;
}

static bool
convert(const struct converter *t, struct rk_arena *a, struct connect_value *v, struct connect_error *e)
{
	struct connect_buffer b = { 0 };
	int64_t ms = v->integer;

	if (v->type == CONNECT_NULL)
		return true;
	if (v->type == CONNECT_INT64)
		ms = rescale(ms, t->precision, MILLISECONDS);
	else if (v->type == CONNECT_STRING && (*t->format == '\0' || !connect_date_parse(t->format, v->text, &ms)))
		return connect_fail(e, "Could not parse a timestamp: the string does not match the format \"%.200s\"", t->format);
	else if (v->type != CONNECT_STRING && v->type != CONNECT_DATE)
		return connect_fail(e, "TimestampConverter does not support %s as a timestamp", connect_type_name(v->type));
	int64_t in_day = connect_floor_mod(ms, CONNECT_DAY_MS);
	if (t->target == TO_STRING) {
		connect_put_date(&b, t->format, ms);
		*v = connect_string(connect_buffer_finish(&b, a));
	} else if (t->target == TO_UNIX) {
		*v = connect_integer(CONNECT_INT64, rescale(ms, MILLISECONDS, t->precision));
	} else if (t->target == TO_DATE) {
		*v = connect_integer(CONNECT_DATE, (int64_t)((uint64_t)ms - (uint64_t)in_day));
	} else {
		*v = connect_integer(CONNECT_DATE, t->target == TO_TIME ? in_day : ms);
	}
	return true;
}

static struct connect_schema *
target_schema(const struct converter *t, struct rk_arena *a, bool optional)
{
	if (t->target == TO_STRING || t->target == TO_UNIX)
		return connect_schema_new(a, t->target == TO_STRING ? CONNECT_STRING : CONNECT_INT64, optional);
	return connect_schema_logical(a,
	    t->target == TO_DATE       ? CONNECT_LOGICAL_DATE
	        : t->target == TO_TIME ? CONNECT_LOGICAL_TIME
	                               : CONNECT_LOGICAL_TIMESTAMP,
	    optional, 0);
}

static const struct connect_schema *
build_schema(const void *state, const struct connect_schema *in, struct rk_arena *a, struct connect_error *e)
{
	const struct converter *t = state;

	if (*t->field == '\0')
		return target_schema(t, a, in->is_optional);
	struct connect_schema *s = connect_schema_copy(a, in);
	int32_t index = connect_schema_find(s, rk_str_of(t->field));
	s->fallback = CONNECT_NULL_VALUE;
	if (index < 0)
		return s;
	struct connect_schema *field = target_schema(t, a, in->fields[index].schema->is_optional);
	field->fallback = in->fields[index].schema->fallback;
	s->fields[index].schema = field;
	return convert(t, a, &field->fallback, e) ? s : NULL;
}

static bool
apply(void *state, struct connect_step *step)
{
	const struct converter *t = state;
	struct connect_datum in = *step->datum, member;
	const struct connect_schema *s = NULL;

	if (*t->field != '\0' && !connect_step_require_fields(step, true))
		return false;
	if (in.schema != NULL && (s = connect_step_derive(step, t, build_schema)) == NULL)
		return false;
	step->datum->schema = s;
	if (*t->field == '\0' || in.value.type == CONNECT_NULL)
		return convert(t, step->arena, &step->datum->value, step->error);
	connect_member(in.value, t->field, step->use_defaults, &member);
	if (!convert(t, step->arena, &member.value, step->error))
		return false;
	if (s == NULL) {
		step->datum->value = connect_map_copy(step->arena, in.value, 1);
		connect_map_put(&step->datum->value, t->field, member.value);
		return true;
	}
	struct connect_value out = connect_struct(step->arena, s);
	for (uint32_t i = 0; i < s->field_count; i++)
		out.items[i] = rk_str_is(s->fields[i].name, t->field) ? member.value : connect_field(in.value, i, step->use_defaults);
	return connect_step_set_struct(step, out);
}

static const struct connect_transform_ops ops = { create, apply };
const struct connect_plugin connect_timestamp_transforms[] = {
	CONNECT_BOTH_FORMS(CONNECT_TRANSFORMS "TimestampConverter", keys, ops), { 0 }
};
