/* print.c - see print.h. */
#include "protocol/print.h"
#include "protocol/field.h"

static void
print_hex(const struct rk_json_writer *w, struct rk_str bytes)
{
	char text[4];

	rk_json_put(w, "\"");
	for (int32_t i = 0; i < bytes.len; i++) {
		snprintf(text, sizeof text, "%02x", (uint8_t)bytes.at[i]);
		rk_json_put(w, text);
	}
	rk_json_put(w, "\"");
}

static void
print_string_or_bytes(const struct kp_printer *p, const struct kp_field *f, struct rk_str s)
{
	if (s.len < 0)
		rk_json_put(&p->json, "null");
	else if (f->type == KP_T_STRING)
		rk_json_put_string(&p->json, s);
	else
		(p->like_kafka ? rk_json_put_base64 : print_hex)(&p->json, s);
}

/* Record batches are shown by their size only. */
static void
print_records(const struct kp_printer *p, const struct kp_records *records)
{
	int64_t len = records->out != NULL ? (int64_t)records->out->bytes : records->len;

	if (len < 0 && !p->like_kafka) {
		rk_json_put(&p->json, "null");
		return;
	}
	struct rk_json_writer w = p->json;
	rk_json_object(&w, NULL);
	rk_json_add_int(&w, "bytes", len);
	rk_json_end(&w);
}

static void
print_value(const struct kp_printer *p, const struct kp_field *f, int16_t version, const void *v)
{
	const struct rk_json_writer *w = &p->json;
	char text[40];

	if (p->print_value != NULL && p->print_value(f, v))
		return;
	switch ((enum kp_type)f->type) {
	case KP_T_BOOL: rk_json_put(w, *(const bool *)v ? "true" : "false"); break;
	case KP_T_INT8:
	case KP_T_INT16:
	case KP_T_INT32:
	case KP_T_INT64:
	case KP_T_UINT16:
	case KP_T_UINT32: rk_json_put_int(w, kp_field_number(f, v)); break;
	case KP_T_FLOAT64: rk_json_put(w, p->format_double(*(const double *)v, text)); break;
	case KP_T_UUID: rk_json_put_string(w, rk_str_of(rk_uuid_text(*(const struct rk_uuid *)v, text))); break;
	case KP_T_RECORDS: print_records(p, v); break;
	case KP_T_STRUCT: kp_print_with(p, f->sub, version, v); break;
	case KP_T_STRING:
	case KP_T_BYTES: print_string_or_bytes(p, f, *(const struct rk_str *)v); break;
	}
}

static void
print_field(const struct kp_printer *p, const struct kp_field *f, int16_t version, const char *v)
{
	struct kp_any a = { .len = -1 };

	if (f->shape == KP_ONE) {
		print_value(p, f, version, v);
		return;
	}
	memcpy(&a, v, f->shape == KP_ARRAY ? sizeof a : sizeof a.at);
	if (f->shape == KP_POINTER && a.at != NULL) {
		kp_print_with(p, f->sub, version, a.at);
	} else if (a.len < 0) {
		rk_json_put(&p->json, "null");
	} else {
		uint32_t each = kp_type_size(f);
		rk_json_put(&p->json, "[");
		for (int32_t i = 0; i < a.len; i++) {
			rk_json_put(&p->json, i > 0 ? "," : "");
			print_value(p, f, version, (const char *)a.at + (size_t)i * each);
		}
		rk_json_put(&p->json, "]");
	}
}

static void
print_name(const struct kp_printer *p, const char *name)
{
	char text[128];
	int32_t len = 0;

	rk_assert(strlen(name) <= sizeof text);
	for (; *name != 0; name++) {
		bool starts_word = p->like_kafka && name[0] == '_' && name[1] != 0;
		name += starts_word;
		text[len++] = starts_word && *name >= 'a' && *name <= 'z' ? (char)(*name - 'a' + 'A') : *name;
	}
	rk_json_put_string(&p->json, (struct rk_str){ text, len });
	rk_json_put(&p->json, ":");
}

static bool
is_default(const struct kp_field *f, const void *v)
{
	const struct kp_any *a = v;

	if (f->shape == KP_POINTER)
		return a->at == NULL;
	if (f->shape == KP_ARRAY)
		return a->len == f->def;
	if (f->type == KP_T_STRING || f->type == KP_T_BYTES)
		return ((const struct rk_str *)v)->len == f->def;
	if (f->type == KP_T_UUID)
		return rk_uuid_zero(*(const struct rk_uuid *)v);
	return f->type < KP_T_FLOAT64 && kp_field_number(f, v) == f->def;
}

/* The field after f (NULL: the first one), or NULL. The table is in wire order, with the tagged fields last. The
 * members of the struct are in the schema's order. */
static const struct kp_field *
next_field(const struct kp_printer *p, const struct kp_desc *d, const struct kp_field *f)
{
	const struct kp_field *next = NULL;

	if (!p->like_kafka) {
		uint32_t i = f == NULL ? 0 : (uint32_t)(f - d->field) + 1;
		return i < d->count ? &d->field[i] : NULL;
	}
	for (uint32_t i = 0; i < d->count; i++)
		if ((f == NULL || d->field[i].at > f->at) && (next == NULL || d->field[i].at < next->at))
			next = &d->field[i];
	return next;
}

void
kp_print_with(const struct kp_printer *p, const struct kp_desc *d, int16_t version, const void *msg)
{
	const char *comma = "";

	rk_json_put(&p->json, "{");
	for (const struct kp_field *f = next_field(p, d, NULL); f != NULL; f = next_field(p, d, f)) {
		const char *value = (const char *)msg + f->at;
		if (version < f->from || version > f->to || (p->like_kafka && f->tag >= 0 && is_default(f, value)))
			continue;
		if (p->first_hidden_tag > 0 && f->tag >= p->first_hidden_tag)
			continue;
		rk_json_put(&p->json, comma);
		print_name(p, f->name);
		print_field(p, f, version, value);
		comma = ",";
	}
	rk_json_put(&p->json, "}");
}

static const char *
exact_double(double value, char to[40])
{
	snprintf(to, 40, "%.17g", value);
	return to;
}

void
kp_print(const struct kp_desc *d, int16_t version, const void *msg, struct rk_out *out)
{
	const struct kp_printer p = { .json = { .out = out }, .format_double = exact_double };

	kp_print_with(&p, d, version, msg);
}
