/* write.c - the writer: the same tables as the reader's, the other way round.
 *
 * Bytes are gathered in a small stage and given to the answer in runs. A tag's size stands before its
 * value: the value is walked twice, once only counting. */
#include "protocol/large.h"

enum { STAGE = 480, DEPTH_MAX = 8 };

struct writer {
	struct rk_out *out;   /* NULL: only count */
	uint64_t bytes;       /* what was counted */
	uint32_t used;        /* bytes staged */
	int16_t version;
	bool flex, cuts;
	uint8_t stage[STAGE];
};

static void
flush(struct writer *w)
{
	if (w->out != NULL && w->used > 0)
		rk_out_put(w->out, w->stage, w->used);
	else
		w->bytes += w->used;
	w->used = 0;
}

static inline uint8_t *
room(struct writer *w, uint32_t n)
{
	if (w->used + n > STAGE)
		flush(w);
	w->used += n;
	return w->stage + w->used - n;
}

static inline void
uvarint(struct writer *w, uint32_t v)
{
	enum { LONGEST = 5 };

	if (v < 0x80) {
		*room(w, 1) = (uint8_t)v;
		return;
	}
	uint32_t n = kp_put_uvarint(room(w, LONGEST), v);
	w->used -= LONGEST - n;
}

static void
put(struct writer *w, const void *at, uint32_t len)
{
	if (len == 0)
		return;
	if (len <= STAGE / 4) {
		memcpy(room(w, len), at, len);
		return;
	}
	flush(w);
	if (w->out != NULL)
		rk_out_put(w->out, at, len);
	else
		w->bytes += len;
}

static bool
in(int16_t version, int8_t from, int8_t to)
{
	return version >= from && version <= to;
}

static void
length(struct writer *w, const struct kp_field *f, int64_t n, unsigned wide)
{
	rk_assert(n >= 0 || in(w->version, f->null_from, f->null_to)); /* null where it may not be */
	rk_assert(n <= (wide == 2 ? INT16_MAX : INT32_MAX));
	if (w->flex)
		uvarint(w, (uint32_t)(n < 0 ? 0 : n + 1));
	else if (wide == 2)
		rk_put16(room(w, 2), (uint16_t)n);
	else
		rk_put32(room(w, 4), (uint32_t)n);
}

static void
write_records(struct writer *w, const struct kp_field *f, const struct kp_records *k)
{
	length(w, f, k->out != NULL ? (int64_t)k->out->bytes : k->len, 4);
	if (k->out == NULL) {
		put(w, k->at, k->len < 0 ? 0 : (uint32_t)k->len);
		return;
	}
	flush(w);
	if (w->out != NULL)
		rk_out_join(w->out, k->out);
	else
		w->bytes += k->out->bytes;
}

static void
write_string(struct writer *w, const struct kp_field *f, struct rk_str s)
{
	if (w->cuts && s.len > INT16_MAX)
		for (s.len = INT16_MAX; s.len > INT16_MAX - 3 && ((uint8_t)s.at[s.len] & 0xc0) == 0x80; s.len--)
			; /* not in the middle of a letter, which has four bytes at most */
	length(w, f, s.len, 2);
	put(w, s.at, s.len < 0 ? 0 : (uint32_t)s.len);
}

static void
write_value(struct writer *w, const struct kp_field *f, const void *v)
{
	const struct rk_str *s = v;

	switch ((enum kp_type)f->type) {
	case KP_T_BOOL:
		*room(w, 1) = *(const bool *)v;
		break;
	case KP_T_INT8:
		*room(w, 1) = *(const uint8_t *)v;
		break;
	case KP_T_INT16:
	case KP_T_UINT16:
		rk_put16(room(w, 2), *(const uint16_t *)v);
		break;
	case KP_T_INT32:
	case KP_T_UINT32:
		rk_put32(room(w, 4), *(const uint32_t *)v);
		break;
	case KP_T_INT64:
	case KP_T_FLOAT64: {
		uint64_t bits;
		memcpy(&bits, v, 8);
		rk_put64(room(w, 8), bits);
		break;
	}
	case KP_T_UUID:
		memcpy(room(w, sizeof(struct rk_uuid)), v, sizeof(struct rk_uuid));
		break;
	case KP_T_STRING:
		write_string(w, f, *s);
		break;
	case KP_T_BYTES:
		length(w, f, s->len, 4);
		put(w, s->at, s->len < 0 ? 0 : (uint32_t)s->len);
		break;
	case KP_T_RECORDS:
		write_records(w, f, v);
		break;
	case KP_T_STRUCT:
		rk_assert(f->type != KP_T_STRUCT);
	}
}

static void write_struct(struct writer *, const struct kp_desc *, const char *at, unsigned depth);

static void
write_pointer(struct writer *w, const struct kp_field *f, const char *at, unsigned depth)
{
	bool nullable = in(w->version, f->null_from, f->null_to);

	rk_assert(at != NULL || nullable);
	if (f->tag >= 0)
		uvarint(w, at != NULL);
	else if (nullable)
		*room(w, 1) = at != NULL ? 1 : 0xff;
	if (at != NULL)
		write_struct(w, f->sub, at, depth + 1);
}

/* --- arrays of flat entries
 *
 * Many long arrays have entries of nothing but integers. Their layout in this version is looked up once for the array,
 * and not once for each entry. */

enum { FLAT_FIELDS_MAX = 8, FLAT_ENTRIES_MIN = 4 };

struct flat {
	struct {
		uint16_t at, bytes;
	} field[FLAT_FIELDS_MAX];
	uint32_t count, bytes;
};

/* False: in this version an entry has a field that is tagged or no integer, or too many fields. */
static bool
find_flat(const struct kp_desc *d, int16_t version, struct flat *flat)
{
	static const uint8_t width[KP_T_STRUCT + 1] = { [KP_T_INT16] = 2, [KP_T_INT32] = 4, [KP_T_INT64] = 8 };

	flat->count = flat->bytes = 0;
	for (const struct kp_field *f = d->field; f < d->field + d->count; f++) {
		if (!in(version, f->from, f->to))
			continue;
		if (f->tag >= 0 || f->shape != KP_ONE || width[f->type] == 0 || flat->count == FLAT_FIELDS_MAX)
			return false;
		flat->field[flat->count].at = f->at;
		flat->field[flat->count++].bytes = width[f->type];
		flat->bytes += width[f->type];
	}
	return true;
}

/* False: the entries are not flat, and nothing was written. */
static bool
write_flat(struct writer *w, const struct kp_desc *d, const struct kp_any *a)
{
	struct flat flat;

	if (!find_flat(d, w->version, &flat))
		return false;
	for (const char *entry = a->at, *end = entry + (size_t)a->len * d->size; entry < end; entry += d->size) {
		uint8_t *to = room(w, flat.bytes + w->flex);
		for (uint32_t i = 0; i < flat.count; i++) {
			const void *v = entry + flat.field[i].at;
			uint32_t bytes = flat.field[i].bytes;
			if (bytes == 2)
				rk_put16(to, *(const uint16_t *)v);
			else if (bytes == 4)
				rk_put32(to, *(const uint32_t *)v);
			else
				rk_put64(to, *(const uint64_t *)v);
			to += bytes;
		}
		if (w->flex)
			*to = 0; /* no tagged fields */
	}
	return true;
}

static void
write_field(struct writer *w, const struct kp_field *f, const char *v, unsigned depth)
{
	if (f->shape == KP_POINTER) {
		write_pointer(w, f, *(const char *const *)(const void *)v, depth);
	} else if (f->shape == KP_ARRAY) {
		const struct kp_any *a = (const void *)v;
		uint32_t each = kp_type_size(f);
		length(w, f, a->len, 4);
		if (f->type == KP_T_STRUCT && a->len >= FLAT_ENTRIES_MIN && write_flat(w, f->sub, a))
			return;
		for (int32_t i = 0; i < a->len; i++)
			if (f->type == KP_T_STRUCT)
				write_struct(w, f->sub, (char *)a->at + (size_t)i * each, depth + 1);
			else
				write_value(w, f, (char *)a->at + (size_t)i * each);
	} else if (f->type == KP_T_STRUCT) {
		write_struct(w, f->sub, v, depth + 1);
	} else {
		write_value(w, f, v);
	}
}

static bool same_struct(const struct kp_desc *, const char *at);

/* Whether the field holds its default, so that a tag may be left out. */
static bool
same(const struct kp_field *f, const char *v)
{
	static const struct rk_uuid none;

	if (f->shape == KP_POINTER) {
		const char *at = *(const char *const *)(const void *)v;
		return f->def != 0 ? at == NULL : at != NULL && same_struct(f->sub, at);
	}
	if (f->shape == KP_ARRAY)
		return ((const struct kp_any *)(const void *)v)->len == f->def;
	switch ((enum kp_type)f->type) {
	case KP_T_STRUCT:
		return same_struct(f->sub, v);
	case KP_T_UUID:
		return memcmp(v, &none, sizeof none) == 0;
	case KP_T_STRING:
	case KP_T_BYTES:
		return ((const struct rk_str *)(const void *)v)->len == f->def;
	case KP_T_RECORDS:
		return ((const struct kp_records *)(const void *)v)->out == NULL
		    && ((const struct kp_records *)(const void *)v)->len == f->def;
	case KP_T_FLOAT64:
		return memcmp(v, &(double){ (double)f->def }, sizeof(double)) == 0;
	default:
		return memcmp(v, &f->def, kp_type_size(f)) == 0;
	}
}

static bool
same_struct(const struct kp_desc *d, const char *at)
{
	for (uint32_t i = 0; i < d->count; i++)
		if (!same(&d->field[i], at + d->field[i].at))
			return false;
	return true;
}

static void
write_tag(struct writer *w, const struct kp_field *f, const char *v, unsigned depth)
{
	struct writer dry; /* the stage is not worth clearing */

	memcpy(&dry, w, offsetof(struct writer, stage));
	dry.out = NULL;
	dry.bytes = dry.used = 0;
	write_field(&dry, f, v, depth);
	flush(&dry);
	rk_assert(dry.bytes <= INT32_MAX);
	uvarint(w, (uint32_t)f->tag);
	uvarint(w, (uint32_t)dry.bytes);
	write_field(w, f, v, depth);
}

static void
write_tags(struct writer *w, const struct kp_desc *d, const char *at, unsigned depth)
{
	uint64_t here = 0;
	uint32_t n = 0;

	for (uint32_t i = d->plain; i < d->count; i++) {
		const struct kp_field *f = &d->field[i];
		if (in(w->version, f->from, f->to) && !same(f, at + f->at)) {
			here |= 1ull << (i - d->plain);
			n++;
		}
	}
	uvarint(w, n);
	for (uint32_t i = 0; here != 0; i++, here >>= 1)
		if ((here & 1) != 0)
			write_tag(w, &d->field[d->plain + i], at + d->field[d->plain + i].at, depth);
}

static void
write_struct(struct writer *w, const struct kp_desc *d, const char *at, unsigned depth)
{
	rk_assert(depth < DEPTH_MAX);
	for (const struct kp_field *f = d->field, *end = f + d->plain; f < end; f++)
		if (in(w->version, f->from, f->to))
			write_field(w, f, at + f->at, depth);
	if (w->flex)
		write_tags(w, d, at, depth);
}

/* The stage is not worth clearing. */
static void
begin(struct writer *w, const struct kp_desc *d, int16_t version, struct rk_out *out, bool cuts)
{
	rk_assert(d->family != NULL && version >= d->min && version <= d->max);
	w->out = out;
	w->bytes = w->used = 0;
	w->version = version;
	w->flex = version >= d->flex;
	w->cuts = cuts;
}

static void
write_message(const struct kp_desc *d, int16_t version, const void *msg, struct rk_out *out, bool cuts)
{
	struct writer w;

	begin(&w, d, version, out, cuts);
	write_struct(&w, d, msg, 0);
	flush(&w);
}

void
kp_write(const struct kp_desc *d, int16_t version, const void *msg, struct rk_out *out)
{
	write_message(d, version, msg, out, false);
}

void
kp_write_answer(const struct kp_desc *d, int16_t version, const void *msg, struct rk_out *out)
{
	write_message(d, version, msg, out, true);
}

void
kp_write_entries(const struct kp_desc *d, int16_t version, const void *msg, struct kp_encoded *e)
{
	const struct kp_field *f = e->list;
	const struct kp_any *a = (const void *)((const char *)msg + f->at);
	struct writer w;

	rk_assert(f >= d->field && f < d->field + d->plain && f->shape == KP_ARRAY && f->type == KP_T_STRUCT);
	rk_assert(in(version, f->from, f->to) && a->len >= 0);
	begin(&w, d, version, &e->out, true);
	for (int32_t i = 0; i < a->len; i++)
		write_struct(&w, f->sub, (char *)a->at + (size_t)i * f->sub->size, 1);
	flush(&w);
	e->count += a->len;
}

void
kp_write_answer_with(const struct kp_desc *d, int16_t version, const void *msg, struct kp_encoded *e,
    struct rk_out *out)
{
	struct writer w;

	begin(&w, d, version, out, true);
	for (const struct kp_field *f = d->field, *end = f + d->plain; f < end; f++) {
		if (f == e->list) {
			length(&w, f, e->count, 4);
			flush(&w);
			rk_out_join(out, &e->out);
		} else if (in(version, f->from, f->to)) {
			write_field(&w, f, (const char *)msg + f->at, 0);
		}
	}
	if (w.flex)
		write_tags(&w, d, msg, 0);
	flush(&w);
}
