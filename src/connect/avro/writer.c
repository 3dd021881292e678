/* writer.c - matches a Connect schema with an Avro type, which is its own description or a registered schema. */
#include "src/connect/avro/avro.h"

struct compiler {
	const struct connect_avro_options *options;
	struct rk_arena *arena, *scratch;
	struct connect_error *error;
	size_t used_max;
	int64_t steps_left;
};

static bool compile(struct compiler *, const struct connect_schema *, const struct rk_avro_type *,
    struct connect_avro_writer *);

static void
add_children(struct compiler *c, struct connect_avro_writer *w, uint32_t count)
{
	w->count = count;
	w->children = connect_alloc(c->arena, count, sizeof *w->children);
}

/* The unit of a date or time, in Avro's terms; NULL: it has none. */
static const char *
unit_of(const struct connect_schema *s)
{
	static const char *const units[][2] = { { "Date", "date" }, { "Time", "time-millis" }, { "MicroTime", "time-micros" },
		{ "NanoTime", "time-nanos" }, { "Timestamp", "timestamp-millis" }, { "MicroTimestamp", "timestamp-micros" },
		{ "NanoTimestamp", "timestamp-nanos" } };

	if (s->logical == CONNECT_PLAIN && rk_after_prefix(s->name, "io.debezium.time.") == NULL)
		return NULL;
	for (uint32_t i = 0; i < rk_countof(units); i++)
		if (strcmp(rk_avro_simple_name(s->name), units[i][0]) == 0)
			return units[i][1];
	return NULL;
}

/* Whether the type holds the schema's values with the same meaning, apart from their children. */
static bool
fits(const struct connect_schema *s, const struct rk_avro_type *t)
{
	const char *unit = unit_of(s), *logical_type = rk_json_text(t->json, "logicalType").at;

	if (unit != NULL && logical_type != NULL && !rk_str_has_suffix(rk_str_of(logical_type), rk_str_of(unit)))
		return false;
	switch (t->kind) {
	case RK_AVRO_BOOLEAN: return s->type == CONNECT_BOOLEAN;
	case RK_AVRO_INT: return connect_is_integer(s->type) && s->type != CONNECT_INT64;
	case RK_AVRO_LONG: return connect_is_integer(s->type);
	case RK_AVRO_FLOAT: return s->type == CONNECT_FLOAT32;
	case RK_AVRO_DOUBLE: return connect_is_real(s->type);
	case RK_AVRO_BYTES:
	case RK_AVRO_FIXED:
		return s->type == CONNECT_BYTES && (s->logical == CONNECT_PLAIN || !t->is_decimal || t->scale == s->scale);
	case RK_AVRO_STRING:
	case RK_AVRO_ENUM: return s->type == CONNECT_STRING;
	case RK_AVRO_ARRAY:
		return s->type == CONNECT_ARRAY || (s->type == CONNECT_MAP && t->items->kind == RK_AVRO_RECORD
		    && t->items->count == 2 && rk_str_is(t->items->members[0].name, "key"));
	case RK_AVRO_MAP: return s->type == CONNECT_MAP && s->keys->type == CONNECT_STRING;
	case RK_AVRO_RECORD: return s->type == CONNECT_STRUCT;
	default: return false;
	}
}

/* The branch of the same name, or else of the same kind, or else any that fits; of equals, the preferred one. */
static int32_t
choose_branch(struct compiler *c, const struct connect_schema *s, const struct rk_avro_type *t, uint32_t preferred)
{
	const char *name = s->name == NULL ? "" : connect_avro_name(c->options, c->scratch, s->name, true);
	enum rk_avro_kind kind = connect_avro_kind(c->options, s);
	int32_t best = -1, best_score = -1;

	for (uint32_t i = 0; i < t->count; i++) {
		const struct rk_avro_type *branch = t->members[i].type;
		int32_t score = 4 * rk_str_is(branch->name, name) + 2 * (branch->kind == kind) + (i == preferred);
		if (score > best_score && fits(s, branch)) {
			best = (int32_t)i;
			best_score = score;
		}
	}
	return best;
}

static bool
compile_absent(struct compiler *c, const struct rk_avro_member *m, struct connect_avro_writer *w)
{
	struct rk_str bytes = connect_avro_default(m->type, rk_json_get(m->json, "default"), &c->steps_left, c->arena);

	*w = (struct connect_avro_writer){ .kind = RK_AVRO_NULL, .count = (uint32_t)bytes.len, .constant = bytes.at };
	return bytes.len >= 0 || connect_fatal(c->error, "The record lacks it, and it has no valid default");
}

static struct rk_set_entry *
find_field(const struct rk_set *fields, const struct rk_avro_member *m)
{
	const struct rk_json *alias = rk_json_items(rk_json_get(m->json, "aliases"));
	struct rk_set_entry *e = rk_set_find(fields, m->name, 0);

	for (; e == NULL && alias != NULL; alias = alias->next)
		e = alias->kind == RK_JSON_STRING ? rk_set_find(fields, alias->text, 0) : NULL;
	return e;
}

static bool
compile_record(struct compiler *c, const struct connect_schema *s, const struct rk_avro_type *t,
    struct connect_avro_writer *w)
{
	struct rk_set fields = rk_set_make(c->scratch, s->field_count);
	bool *is_written = connect_alloc(c->scratch, s->field_count, sizeof *is_written);

	for (uint32_t i = 0; i < s->field_count; i++)
		rk_set_add(&fields, rk_str_of(connect_avro_name(c->options, c->scratch, s->fields[i].name.at, false)), 0)->value = i;
	add_children(c, w, t->count);
	for (uint32_t i = 0; i < t->count; i++) {
		const struct rk_avro_member *m = &t->members[i];
		const struct rk_set_entry *e = find_field(&fields, m);
		struct connect_avro_writer *child = &w->children[i];
		if (!(e == NULL ? compile_absent(c, m, child) : compile(c, s->fields[e->value].schema, m->type, child)))
			return connect_wrap(c->error, "Field %.200s", m->name.at);
		if (e != NULL)
			is_written[child->field = e->value] = true;
	}
	for (uint32_t i = 0; i < s->field_count && !c->options->may_drop_fields; i++)
		if (!is_written[i])
			return connect_fatal(c->error, "The registered schema lacks the field %.200s. Register a version that has it",
			    s->fields[i].name.at);
	return true;
}

static bool
compile_container(struct compiler *c, const struct connect_schema *s, const struct rk_avro_type *t,
    struct connect_avro_writer *w)
{
	static const struct rk_avro_type string = { .kind = RK_AVRO_STRING };
	bool has_entries = t->kind == RK_AVRO_ARRAY;

	add_children(c, w, s->type == CONNECT_MAP ? 2 : 1);
	if (s->type == CONNECT_ARRAY)
		return compile(c, s->values, t->items, w->children);
	return compile(c, s->keys, has_entries ? t->items->members[0].type : &string, &w->children[0])
	    && compile(c, s->values, has_entries ? t->items->members[1].type : t->items, &w->children[1]);
}

/* For the values other than null. */
static bool
compile_present(struct compiler *c, const struct connect_schema *s, const struct rk_avro_type *t, uint32_t preferred,
    struct connect_avro_writer *w)
{
	w->branch = t->kind == RK_AVRO_UNION ? choose_branch(c, s, t, preferred) : -1;
	t = w->branch < 0 ? t : t->members[w->branch].type;
	if (!fits(s, t))
		return connect_fatal(c->error, "Its type %.200s does not match the registered %.200s, or its scale or unit differs",
		    s->name != NULL ? s->name : connect_type_name(s->type), t->name.at);
	if (c->arena->used > c->used_max)
		return connect_fatal(c->error, "The schema is too large");
	w->kind = t->kind;
	w->count = t->count;
	if (t->kind == RK_AVRO_ENUM) {
		w->symbols = connect_alloc(c->arena, t->count, sizeof *w->symbols);
		for (uint32_t i = 0; i < t->count; i++)
			w->symbols[i] = rk_arena_str(c->arena, t->members[i].name);
	}
	return t->kind == RK_AVRO_RECORD ? compile_record(c, s, t, w) : t->items == NULL || compile_container(c, s, t, w);
}

static bool
compile(struct compiler *c, const struct connect_schema *s, const struct rk_avro_type *t, struct connect_avro_writer *w)
{
	*w = (struct connect_avro_writer){ RK_AVRO_UNION, .branch = -1, .null_branch = -1 };
	for (uint32_t i = 0; t->kind == RK_AVRO_UNION && i < t->count; i++)
		if (t->members[i].type->kind == RK_AVRO_NULL)
			w->null_branch = (int32_t)i;
	if (connect_avro_kind(c->options, s) != RK_AVRO_UNION)
		return compile_present(c, s, t, 0, w);
	add_children(c, w, s->field_count);
	for (uint32_t i = 0; i < s->field_count; i++)
		if (!compile_present(c, s->fields[i].schema, t, i + s->is_optional, &w->children[i]))
			return false;
	return true;
}

const struct connect_avro_writer *
connect_avro_writer_new(const struct connect_avro_options *o, struct connect_context *context,
    const struct connect_schema *s, const struct rk_avro_type *t, struct rk_arena *a)
{
	struct compiler c = { o, a, &context->arena, &context->error, a->used + CONNECT_AVRO_COMPILED_MAX,
		CONNECT_AVRO_DEFAULT_STEPS };
	struct connect_avro_writer *w = connect_new(a, struct connect_avro_writer);
	bool good = s != NULL ? compile(&c, s, t, w)
	    : rk_str_is(t->name, CONNECT_AVRO_ANYTHING) || connect_fatal(c.error, "The record has no schema");

	return good ? w : NULL;
}
