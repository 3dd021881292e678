/* decode.c - runs a reader: a value from Avro's binary encoding.
 *
 * The bytes lack the names of fields and symbols, defaults, and the zeros that a scale stands for. These count as the
 * record's expansion, because a sink may write them. */
#include "src/connect/avro/avro.h"
#include "src/connect/data/number.h"

struct decoder {
	struct rk_avro_cursor in;
	struct rk_arena *arena;
	size_t expansion_bytes;
};

/* A reader without a schema reads Anything. The value is null at first. */
static void read_value(struct decoder *, const struct connect_avro_reader *, struct connect_value *);

/* The readers are those of an array's items, or of a map's keys and values. */
static void
read_container(struct decoder *d, enum connect_type type, const struct connect_avro_reader *readers,
    struct connect_value *v)
{
	uint32_t width = type == CONNECT_MAP ? 2 : 1, capacity = 0;

	*v = connect_container(d->arena, type, 0);
	if (!rk_avro_enter(&d->in, 0))
		return;
	for (uint32_t more; (more = rk_avro_block(&d->in)) > 0; v->count += more) {
		if (v->count + more > capacity) {
			capacity = (uint32_t)rk_max(v->count + more, 2 * capacity);
			v->items = memcpy(connect_container(d->arena, type, capacity).items, v->items, sizeof *v * width * v->count);
		}
		for (uint32_t i = width * v->count; i < width * (v->count + more) && d->in.why == NULL; i++)
			read_value(d, &readers[i % width], &v->items[i]);
	}
	d->in.depth--;
}

static void
read_anything(struct decoder *d, struct connect_value *v)
{
	static const enum connect_type types[] = CONNECT_AVRO_ANYTHING_TYPES;
	static const struct connect_avro_reader anything[2];

	for (uint32_t i = 0, is_set; i < rk_countof(types) && rk_avro_index(&d->in, 2, &is_set); i++) {
		if (is_set && (types[i] == CONNECT_ARRAY || types[i] == CONNECT_MAP)) {
			read_container(d, types[i], anything, v);
		} else if (is_set) {
			struct connect_avro_reader scalar = { .schema = connect_schema_primitive(types[i], false) };
			scalar.kind = connect_avro_kind(&(struct connect_avro_options){ 0 }, scalar.schema);
			read_value(d, &scalar, v);
		}
	}
}

static bool
enter_struct(struct decoder *d, const struct connect_avro_reader *r, struct connect_value *v)
{
	if (!rk_avro_enter(&d->in, r->schema->field_count))
		return false;
	*v = connect_struct(d->arena, r->schema);
	d->expansion_bytes += r->name_bytes;
	return true;
}

static void
read_record(struct decoder *d, const struct connect_avro_reader *r, struct connect_value *v)
{
	if (!enter_struct(d, r, v))
		return;
	for (uint32_t i = 0; i < r->count; i++)
		read_value(d, &r->children[i], &v->items[i]);
	d->in.depth--;
}

static void
read_choice(struct decoder *d, const struct connect_avro_reader *r, struct connect_value *v)
{
	uint32_t i;

	if (!rk_avro_index(&d->in, r->count, &i))
		return;
	if (r->kind == RK_AVRO_ENUM) {
		*v = connect_string(r->symbols[i]);
		d->expansion_bytes += (size_t)v->text.len;
	} else if (r->children[i].kind == RK_AVRO_NULL) {
		d->expansion_bytes += r->schema->fallback_bytes;
	} else if (!r->is_union_struct) {
		read_value(d, &r->children[i], v);
	} else if (enter_struct(d, r, v)) {
		d->expansion_bytes += r->schema->all_fallbacks_bytes;
		read_value(d, &r->children[i], &v->items[r->children[i].field]);
		d->in.depth--;
	}
}

static void
set_integer(struct decoder *d, const struct connect_schema *s, int64_t n, struct connect_value *v)
{
	if (connect_narrow(s->type, n) != n || (s->logical == CONNECT_LOGICAL_TIME && (n < 0 || n > CONNECT_DAY_MS)))
		rk_avro_fail(&d->in, "a number is outside the range of its type");
	else
		*v = connect_integer(connect_value_type(s), s->logical == CONNECT_LOGICAL_DATE ? n * CONNECT_DAY_MS : n);
}

static void
set_bytes(struct decoder *d, const struct connect_schema *s, struct rk_str bytes, struct connect_value *v)
{
	/* A decimal of a fixed size is extended with its sign. */
	while (s->logical != CONNECT_PLAIN && bytes.len > 1 && (int8_t)bytes.at[0] == ((int8_t)bytes.at[1] < 0 ? -1 : 0))
		bytes = (struct rk_str){ bytes.at + 1, bytes.len - 1 };
	if (s->logical == CONNECT_PLAIN)
		*v = connect_bytes(bytes);
	else if (connect_decimal_from_bytes(bytes, s->scale, v))
		d->expansion_bytes += (size_t)llabs(s->scale);
	else
		rk_avro_fail(&d->in, "a decimal is empty or too large");
}

static void
read_value(struct decoder *d, const struct connect_avro_reader *r, struct connect_value *v)
{
	switch (r->kind) {
	case RK_AVRO_NULL: read_anything(d, v); break;
	case RK_AVRO_BOOLEAN: *v = connect_integer(CONNECT_BOOLEAN, rk_avro_boolean(&d->in)); break;
	case RK_AVRO_INT:
	case RK_AVRO_LONG: set_integer(d, r->schema, rk_avro_long(&d->in), v); break;
	case RK_AVRO_FLOAT:
	case RK_AVRO_DOUBLE: *v = connect_real(r->schema->type, rk_avro_real(&d->in, r->kind == RK_AVRO_FLOAT)); break;
	case RK_AVRO_BYTES: set_bytes(d, r->schema, rk_avro_bytes(&d->in), v); break;
	case RK_AVRO_FIXED: set_bytes(d, r->schema, rk_avro_fixed(&d->in, r->count), v); break;
	case RK_AVRO_STRING: *v = connect_string(rk_avro_bytes(&d->in)); break;
	case RK_AVRO_ARRAY:
	case RK_AVRO_MAP: read_container(d, r->schema->type, r->children, v); break;
	case RK_AVRO_RECORD: read_record(d, r, v); break;
	case RK_AVRO_ENUM:
	case RK_AVRO_UNION: read_choice(d, r, v); break;
	}
}

bool
connect_avro_decode(const struct connect_avro_reader *r, struct connect_context *c, struct rk_str bytes,
    struct connect_datum *out)
{
	struct decoder d = { rk_avro_begin(bytes), &c->arena, r->schema == NULL ? 0 : r->schema->all_fallbacks_bytes };

	out->value = CONNECT_NULL_VALUE;
	if (r->kind == RK_AVRO_BYTES)
		set_bytes(&d, r->schema, rk_avro_fixed(&d.in, bytes.len), &out->value);
	else
		read_value(&d, r, &out->value);
	out->schema = out->value.type == CONNECT_NULL ? NULL : r->schema;
	if (!rk_avro_end(&d.in))
		return connect_fail(&c->error, "%s", d.in.why);
	return connect_expand(&c->expansion_bytes, d.expansion_bytes, &c->error)
	    || connect_fail(&c->error, "its names, defaults and decimal scales add more than 64 MiB");
}

void
connect_avro_decode_default(const struct connect_avro_reader *r, struct rk_arena *a, struct rk_str bytes,
    struct connect_schema *s)
{
	struct decoder d = { rk_avro_begin(bytes), a, (size_t)bytes.len };
	struct connect_value v = CONNECT_NULL_VALUE;
	int64_t budget = d.in.values_left;

	read_value(&d, r, &v);
	if (!rk_avro_end(&d.in))
		return;
	s->fallback = v;
	s->fallback_bytes = d.expansion_bytes + (size_t)(budget - d.in.values_left) * sizeof v;
}
