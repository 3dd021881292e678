/* json_write.c - see json_write.h. */
#include "base/formats/json_write.h"
#include "base/formats/base64.h"
#include "base/formats/escape.h"
#include "base/formats/utf8.h"

enum { BASE64_GROUPS = 64 }; /* encoded at a time */

static void
put_bytes(const struct rk_json_writer *w, const char *bytes, int32_t len)
{
	if (len <= 0)
		return;
	if (w->out != NULL)
		rk_out_put(w->out, bytes, (uint32_t)len);
	else if (w->append != NULL)
		w->append(w->arg, bytes, (size_t)len);
	else
		fwrite(bytes, 1, (size_t)len, w->file);
}

void
rk_json_append(void *buffer, const char *bytes, size_t len)
{
	struct rk_json_buffer *b = buffer;

	rk_assert(len < (size_t)(b->end - b->at));
	b->at = mempcpy(b->at, bytes, len);
	*b->at = '\0';
}

void
rk_json_put(const struct rk_json_writer *w, const char *json)
{
	put_bytes(w, json, (int32_t)strlen(json));
}

void
rk_json_put_int(const struct rk_json_writer *w, int64_t n)
{
	char text[24];

	put_bytes(w, text, snprintf(text, sizeof text, "%" PRId64, n));
}

int32_t
rk_json_plain_len(struct rk_str s)
{
	const uint64_t ones = 0x0101010101010101;
	int32_t n = 0;

	for (uint64_t x; s.len - n >= 8; n += 8) {
		memcpy(&x, s.at + n, 8);
		if ((x | (x + ones) | (x - ones * ' ') | ((x ^ ones * '"') - ones) | ((x ^ ones * '\\') - ones)) & ones * 0x80)
			break;
	}
	while (n < s.len && s.at[n] >= ' ' && s.at[n] < 0x7f && s.at[n] != '"' && s.at[n] != '\\')
		n++;
	return n;
}

/* The length of the first byte or character if it needs no escape, otherwise 0. */
static int32_t
literal_len(struct rk_str s, enum rk_json_style style)
{
	uint8_t c = (uint8_t)*s.at;

	if (c < ' ' || c == '"' || c == '\\')
		return 0;
	if (style == RK_JSON_CONVERTER)
		return c < 0xf0 ? rk_utf8_decode(s, &(uint32_t){ 0 }) : 0;
	return style == RK_JSON_STRICT ? rk_printable(s) : 1;
}

int32_t
rk_json_escape_next(struct rk_str *s, enum rk_json_style style, char to[RK_JSON_ESCAPE_MAX])
{
	rk_assert(s->len > 0);
	int32_t len = literal_len(*s, style);
	uint32_t code;

	if (len > 0) {
		memcpy(to, s->at, (size_t)len);
		*s = rk_str_from(*s, len);
		return len;
	}
	if ((len = rk_utf8_decode(*s, &code)) == 0)
		code = 0xfffd;
	*s = rk_str_from(*s, (int32_t)rk_max(len, 1));
	if (code == '"' || code == '\\')
		return snprintf(to, RK_JSON_ESCAPE_MAX, "\\%c", (char)code);
	if (style == RK_JSON_JACKSON && code >= '\b' && code <= '\r' && code != '\v')
		return snprintf(to, RK_JSON_ESCAPE_MAX, "\\%c", "btnvfr"[code - '\b']);
	return snprintf(to, RK_JSON_ESCAPE_MAX, style == RK_JSON_STRICT ? "\\u%04x" : "\\u%04X", (uint16_t)code);
}

/* Writes and removes the first character, which needs an escape. */
static void
put_escape(const struct rk_json_writer *w, struct rk_str *s)
{
	char text[2 * RK_JSON_ESCAPE_MAX] = "\xef\xbf\xbd";
	uint32_t code;

	if (w->style != RK_JSON_CONVERTER || (uint8_t)*s->at < 0x80) {
		put_bytes(w, text, rk_json_escape_next(s, w->style == RK_JSON_CONVERTER ? RK_JSON_JACKSON : w->style, text));
		return;
	}
	int32_t len = rk_utf8_decode(*s, &code);
	if (len > 0)
		snprintf(text, sizeof text, "\\u%04X\\u%04X", 0xd800 + ((code - 0x10000) >> 10), 0xdc00 + (code & 0x3ff));
	rk_json_put(w, text);
	*s = rk_str_from(*s, len > 0 ? len : 1);
}

void
rk_json_put_string(const struct rk_json_writer *w, struct rk_str s)
{
	rk_json_put(w, "\"");
	while (s.len > 0) {
		const char *run = s.at;
		for (int32_t n; s.len > 0 && ((n = rk_json_plain_len(s)) > 0 || (n = literal_len(s, w->style)) > 0);)
			s = rk_str_from(s, n);
		put_bytes(w, run, (int32_t)(s.at - run));
		if (s.len > 0)
			put_escape(w, &s);
	}
	rk_json_put(w, "\"");
}

void
rk_json_put_base64(const struct rk_json_writer *w, struct rk_str bytes)
{
	char text[4 * BASE64_GROUPS + 1];

	rk_json_put(w, "\"");
	for (int32_t n; bytes.len > 0; bytes = rk_str_from(bytes, n)) {
		n = (int32_t)rk_min(bytes.len, 3 * BASE64_GROUPS);
		put_bytes(w, text, rk_base64_encode(bytes.at, n, RK_BASE64_STANDARD, text));
	}
	rk_json_put(w, "\"");
}

static void
put_children(const struct rk_json_writer *w, const struct rk_json *j)
{
	bool object = j->kind == RK_JSON_OBJECT;

	rk_json_put(w, object ? "{" : "[");
	for (const struct rk_json *child = j->first; child != NULL; child = child->next) {
		if (object) {
			rk_json_put_string(w, child->name);
			rk_json_put(w, ":");
		}
		rk_json_put_tree(w, child);
		rk_json_put(w, child->next != NULL ? "," : "");
	}
	rk_json_put(w, object ? "}" : "]");
}

void
rk_json_put_tree(const struct rk_json_writer *w, const struct rk_json *j)
{
	switch (j->kind) {
	case RK_JSON_NULL: rk_json_put(w, "null"); break;
	case RK_JSON_FALSE: rk_json_put(w, "false"); break;
	case RK_JSON_TRUE: rk_json_put(w, "true"); break;
	case RK_JSON_NUMBER: put_bytes(w, j->text.at, j->text.len); break;
	case RK_JSON_STRING: rk_json_put_string(w, j->text); break;
	case RK_JSON_ARRAY:
	case RK_JSON_OBJECT: put_children(w, j); break;
	}
}

/* --- nesting */

void
rk_json_key(struct rk_json_writer *w, struct rk_str key)
{
	rk_assert(!w->has_key);
	rk_json_put(w, w->needs_comma ? "," : "");
	rk_json_put_string(w, key);
	rk_json_put(w, ":");
	w->has_key = true;
}

void
rk_json_begin_value(struct rk_json_writer *w, const char *name)
{
	if (name != NULL)
		rk_json_key(w, rk_str_of(name));
	rk_assert(w->has_key == (w->objects & 1));
	rk_json_put(w, w->needs_comma && !w->has_key ? "," : "");
	w->has_key = false;
	w->needs_comma = true;
}

void
rk_json_add(struct rk_json_writer *w, const char *name, const char *json)
{
	rk_json_begin_value(w, name);
	rk_json_put(w, json);
}

void
rk_json_add_str(struct rk_json_writer *w, const char *name, struct rk_str s)
{
	rk_json_add(w, name, s.len < 0 ? "null" : "");
	if (s.len >= 0)
		rk_json_put_string(w, s);
}

void
rk_json_add_int(struct rk_json_writer *w, const char *name, int64_t n)
{
	rk_json_begin_value(w, name);
	rk_json_put_int(w, n);
}

void
rk_json_add_int_list(struct rk_json_writer *w, const struct rk_json_named_int *member)
{
	for (; member->name != NULL; member++)
		rk_json_add_int(w, member->name, member->value);
}

void
rk_json_add_text(struct rk_json_writer *w, const char *name, const char *text)
{
	rk_json_add_str(w, name, rk_str_of(text));
}

void
rk_json_add_bool(struct rk_json_writer *w, const char *name, bool value)
{
	rk_json_add(w, name, value ? "true" : "false");
}

void
rk_json_add_base64(struct rk_json_writer *w, const char *name, struct rk_str bytes)
{
	rk_json_begin_value(w, name);
	rk_json_put_base64(w, bytes);
}

static void
begin(struct rk_json_writer *w, const char *name, bool is_object)
{
	rk_assert(w->depth < 8 * sizeof w->objects);
	rk_json_add(w, name, is_object ? "{" : "[");
	w->depth++;
	w->objects = w->objects << 1 | is_object;
	w->needs_comma = false;
}

void
rk_json_object(struct rk_json_writer *w, const char *name)
{
	begin(w, name, true);
}

void
rk_json_array(struct rk_json_writer *w, const char *name)
{
	begin(w, name, false);
}

void
rk_json_end(struct rk_json_writer *w)
{
	rk_assert(w->depth > 0);
	rk_json_put(w, w->objects & 1 ? "}" : "]");
	w->depth--;
	w->objects >>= 1;
	w->needs_comma = true;
}

struct rk_json_writer
rk_json_start(struct rk_out *out, struct rk_arena *a)
{
	struct rk_json_writer w = { .out = out };

	rk_out_init(out, a);
	rk_json_object(&w, NULL);
	return w;
}

struct rk_str
rk_json_finish(struct rk_json_writer *w, const char *suffix)
{
	while (w->depth > 0)
		rk_json_end(w);
	rk_json_put(w, suffix);
	return rk_out_flat(w->out, w->out->arena);
}
