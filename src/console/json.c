/* json.c - a request out of JSON, by the table of its schema: what kp_print does, backwards. */
#include "protocol/desc.h"
#include "src/console/json.h"

struct making {
	struct rk_arena *arena;
	int16_t min, max;
	struct rk_str why;
};

static bool
wrong(struct making *m, struct rk_str name, const char *what)
{
	m->why = rk_arena_print(m->arena, "%.*s %s", (int)rk_min(name.len, 80), name.at, what);
	return false;
}

static bool
number(const struct kp_field *f, const struct rk_json *j, void *to)
{
	int64_t n;

	if (j->kind != RK_JSON_NUMBER || !rk_str_int(j->text, &n))
		return false;
	switch (f->type) {
	case KP_T_INT8: return (*(int8_t *)to = (int8_t)n) == n;
	case KP_T_INT16: return (*(int16_t *)to = (int16_t)n) == n;
	case KP_T_INT32: return (*(int32_t *)to = (int32_t)n) == n;
	case KP_T_INT64: *(int64_t *)to = n; return true;
	default: return false; /* no question has the others */
	}
}

static bool object(struct making *, const struct kp_desc *, const struct rk_json *, char *to);

static bool
value(struct making *m, const struct kp_field *f, const struct rk_json *j, void *to)
{
	if (f->type == KP_T_STRUCT && j->kind == RK_JSON_OBJECT)
		return object(m, f->sub, j, to);
	if (f->type == KP_T_STRING && j->kind == RK_JSON_STRING && j->text.len <= INT16_MAX)
		*(struct rk_str *)to = j->text;
	else if (f->type == KP_T_BOOL && (j->kind == RK_JSON_TRUE || j->kind == RK_JSON_FALSE))
		*(bool *)to = j->kind == RK_JSON_TRUE;
	else if (!number(f, j, to))
		return wrong(m, rk_str_of(f->name), "has an invalid value");
	return true;
}

static bool
null(struct making *m, const struct kp_field *f, char *to)
{
	if (f->null_from > m->min || f->null_to < m->max || (f->shape == KP_ONE && f->type != KP_T_STRING))
		return wrong(m, rk_str_of(f->name), "cannot be null");
	if (f->shape == KP_ARRAY)
		memcpy(to, &(struct kp_any){ NULL, -1 }, sizeof(struct kp_any));
	else if (f->shape == KP_POINTER)
		memset(to, 0, sizeof(void *));
	else
		memcpy(to, &RK_STR_NULL, sizeof(struct rk_str));
	return true;
}

static bool
field(struct making *m, const struct kp_field *f, const struct rk_json *j, char *to)
{
	if (j->kind == RK_JSON_NULL)
		return null(m, f, to);
	if (f->shape == KP_ONE)
		return value(m, f, j, to);
	if (f->shape == KP_ARRAY && j->kind != RK_JSON_ARRAY)
		return wrong(m, rk_str_of(f->name), "must be an array");
	size_t each = f->shape == KP_ARRAY ? kp_type_size(f) : f->sub->size;
	struct kp_any a = { rk_arena_get(m->arena, f->shape == KP_ARRAY ? j->count : 1, each), 0 };
	if (a.at == NULL)
		return false;
	if (f->shape == KP_POINTER) {
		memcpy(to, &a.at, sizeof a.at);
		return value(m, f, j, a.at);
	}
	for (const struct rk_json *e = j->first; e != NULL; e = e->next)
		if (!value(m, f, e, (char *)a.at + each * (size_t)a.len++))
			return false;
	memcpy(to, &a, sizeof a);
	return true;
}

/* As deep as the schema, no deeper. */
static bool
object(struct making *m, const struct kp_desc *d, const struct rk_json *j, char *to)
{
	kp_defaults(d, to);
	for (const struct rk_json *e = j->first; e != NULL; e = e->next) {
		const struct kp_field *f = d->field, *end = f + d->count;
		while (f < end && !(rk_str_is(e->name, f->name) && f->from <= m->max && f->to >= m->min))
			f++;
		if (f == end)
			return wrong(m, e->name, "is an unknown field");
		if (!field(m, f, e, to + f->at))
			return false;
	}
	return true;
}

struct rk_str
page_message(const struct kp_desc *d, int16_t min, int16_t max, const struct rk_json *j, struct rk_arena *a, void *msg)
{
	struct making m = { a, min, max, RK_STR_NULL };

	rk_assert(d->min <= min && min <= max && max <= d->max);
	if (j == NULL || j->kind != RK_JSON_OBJECT)
		return rk_lit("request must be an object");
	if (object(&m, d, j, msg))
		return RK_STR_NULL;
	return m.why.len < 0 ? rk_lit("the request is too large") : m.why;
}
