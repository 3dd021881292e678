/* schema.c - see schema.h. */
#include "base/avro/schema.h"
#include "base/formats/escape.h"

enum { NESTING_MAX = 256 }; /* of the JSON text. It bounds the recursion, also the JSON reader's. */
enum { PROPERTIES_MAX = 256, NAME_BYTES_MAX = 4096 };

const char *const rk_avro_kind_names[] = { "null", "boolean", "int", "long", "float", "double", "bytes", "string",
	"array", "map", "record", "enum", "fixed", "union" };

static bool
fail(struct rk_avro_parser *p, const char *what, struct rk_str name)
{
	snprintf(p->why, sizeof p->why, "%s%s%.200s", what, name.len > 0 ? ": " : "", name.len > 0 ? name.at : "");
	rk_mask_unprintable(p->why);
	return false;
}

const char *
rk_avro_simple_name(const char *full_name)
{
	const char *dot = strrchr(full_name, '.');

	return dot == NULL ? full_name : dot + 1;
}

static bool
is_name(struct rk_str name)
{
	return name.len > 0 && name.len <= NAME_BYTES_MAX && strlen(name.at) == (size_t)name.len;
}

static struct rk_str
qualify(struct rk_avro_parser *p, struct rk_str name, struct rk_str space)
{
	if (name.at[0] == '.')
		return rk_str_from(name, 1);
	if (space.len <= 0 || strchr(name.at, '.') != NULL)
		return name;
	return rk_arena_print(p->arena, "%.*s.%s", space.len, space.at, name.at);
}

/* Names the type, and makes its namespace the current one. Of two definitions, later uses get the later one. */
static bool
define(struct rk_avro_parser *p, struct rk_avro_type *t, struct rk_str *space)
{
	struct rk_str name = rk_json_text(t->json, "name"), own = rk_json_text(t->json, "namespace");
	size_t count = p->names.count, each = sizeof *p->named;

	if (!is_name(name) || !is_name(t->name = qualify(p, name, own.len >= 0 ? own : *space)))
		return fail(p, "a type has no valid name", name);
	*space = (struct rk_str){ t->name.at, (int32_t)(rk_avro_simple_name(t->name.at) - t->name.at) - 1 };
	const struct rk_set_entry *e = rk_set_add(&p->names, t->name, 0);
	if (e->times == 1 && (count & (count - 1)) == 0) {
		void *larger = rk_arena_get(p->arena, 2 * count + 1, each);
		p->named = larger == NULL || count == 0 ? larger : memcpy(larger, p->named, count * each);
	}
	if (p->arena->over)
		return false;
	p->named[e->index] = t;
	return true;
}

static bool
look_up(struct rk_avro_parser *p, struct rk_str name, struct rk_str space, const struct rk_avro_type **out)
{
	const struct rk_set_entry *e = rk_set_find(&p->names, qualify(p, name, space), 0);

	if (e == NULL && (e = rk_set_find(&p->names, name, 0)) == NULL)
		return fail(p, "a type is not defined", name);
	*out = p->named[e->index];
	return true;
}

static bool parse_type(struct rk_avro_parser *, const struct rk_json *, struct rk_str, const struct rk_avro_type **);

static bool
parse_member(struct rk_avro_parser *p, enum rk_avro_kind parent, struct rk_avro_member *m, struct rk_str space)
{
	if (parent == RK_AVRO_ENUM) {
		m->name = m->json->kind == RK_JSON_STRING ? m->json->text : RK_STR_NULL;
		return true;
	}
	if (parent == RK_AVRO_RECORD) {
		m->name = rk_json_text(m->json, "name");
		return (m->json->count <= PROPERTIES_MAX || fail(p, "a field has too many properties", m->name))
		    && parse_type(p, rk_json_get(m->json, "type"), space, &m->type);
	}
	if (!parse_type(p, m->json, space, &m->type))
		return false;
	m->name = m->type->name;
	return m->type->kind != RK_AVRO_UNION || fail(p, "a union contains a union", RK_STR_NULL);
}

static bool
parse_members(struct rk_avro_parser *p, struct rk_avro_type *t, const struct rk_json *list, struct rk_str space)
{
	if (list == NULL || list->kind != RK_JSON_ARRAY)
		return fail(p, "a type lacks its fields or symbols", t->name);
	struct rk_set seen = rk_set_make(p->arena, list->count);
	if ((t->members = rk_arena_get(p->arena, list->count, sizeof *t->members)) == NULL)
		return false;
	for (const struct rk_json *j = list->first; j != NULL; j = j->next) {
		struct rk_avro_member *m = &t->members[t->count++];
		m->json = j;
		if (!parse_member(p, t->kind, m, space))
			return false;
		if (!is_name(m->name) || rk_set_seen(&seen, m->name, 0))
			return fail(p, "a field, symbol or branch has an invalid or repeated name", m->name);
	}
	return true;
}

static bool
parse_bytes(struct rk_avro_parser *p, struct rk_avro_type *t)
{
	int64_t size = 0, scale;

	if (t->kind == RK_AVRO_FIXED && (!rk_json_int(rk_json_get(t->json, "size"), &size) || size < 0 || size > INT32_MAX))
		return fail(p, "a fixed type has no valid size", t->name);
	t->count = (uint32_t)size;
	t->is_decimal = rk_str_is(rk_json_text(t->json, "logicalType"), "decimal");
	if (t->is_decimal && rk_json_int(rk_json_get(t->json, "scale"), &scale))
		t->scale = (int32_t)rk_max(rk_min(scale, INT32_MAX), -INT32_MAX);
	return true;
}

static bool
parse_type(struct rk_avro_parser *p, const struct rk_json *j, struct rk_str space, const struct rk_avro_type **out)
{
	enum rk_avro_kind kind = RK_AVRO_UNION;

	if (j == NULL)
		return fail(p, "a field, array or map lacks its type", RK_STR_NULL);
	if (j->kind != RK_JSON_ARRAY) {
		struct rk_str name = j->kind == RK_JSON_STRING ? j->text : rk_json_text(j, "type");
		enum rk_avro_kind last = j->kind == RK_JSON_STRING ? RK_AVRO_STRING : RK_AVRO_FIXED;
		if (!is_name(name) || j->count > PROPERTIES_MAX)
			return fail(p, "a type is malformed", name);
		for (kind = RK_AVRO_NULL; kind <= last && !rk_str_is(name, rk_avro_kind_names[kind]);)
			kind++;
		if (j->kind == RK_JSON_OBJECT && rk_str_is(name, "error"))
			kind = RK_AVRO_RECORD;
		if (kind > last)
			return look_up(p, name, space, out);
	}
	struct rk_avro_type *t = rk_arena_get(p->arena, 1, sizeof *t);
	if (t == NULL)
		return false;
	*t = (struct rk_avro_type){ .kind = kind, .name = rk_str_of(rk_avro_kind_names[kind]), .json = j };
	*out = t;
	switch (kind) {
	case RK_AVRO_BYTES: return parse_bytes(p, t);
	case RK_AVRO_ARRAY: return parse_type(p, rk_json_get(j, "items"), space, &t->items);
	case RK_AVRO_MAP: return parse_type(p, rk_json_get(j, "values"), space, &t->items);
	case RK_AVRO_RECORD: return define(p, t, &space) && parse_members(p, t, rk_json_get(j, "fields"), space);
	case RK_AVRO_ENUM: return define(p, t, &space) && parse_members(p, t, rk_json_get(j, "symbols"), space);
	case RK_AVRO_FIXED: return define(p, t, &space) && parse_bytes(p, t);
	case RK_AVRO_UNION: return parse_members(p, t, j, space);
	default: return true;
	}
}

static bool
is_too_deep(struct rk_str text)
{
	bool is_quoted = false;
	int32_t depth = 0;

	for (int64_t i = 0; i < text.len && depth <= NESTING_MAX; i++) {
		char c = text.at[i];
		is_quoted ^= c == '"';
		i += is_quoted && c == '\\';
		depth += is_quoted ? 0 : (c == '{' || c == '[') - (c == '}' || c == ']');
	}
	return depth > NESTING_MAX;
}

void
rk_avro_parser_init(struct rk_avro_parser *p, struct rk_arena *a)
{
	*p = (struct rk_avro_parser){ .arena = a, .names = rk_set_make(a, 8) };
}

const struct rk_avro_type *
rk_avro_parse(struct rk_avro_parser *p, struct rk_str text)
{
	const char *why = "it has more than 256 levels";
	const struct rk_avro_type *t = NULL;
	int32_t pos;
	const struct rk_json *j = is_too_deep(text) ? NULL : rk_json_read_lenient(text, p->arena, &why, &pos);
	bool good = j == NULL ? fail(p, "its JSON is invalid", rk_str_of(why)) : parse_type(p, j, RK_STR_NULL, &t);

	if (p->arena->over)
		good = fail(p, "it is too large", RK_STR_NULL);
	return good ? t : NULL;
}
