/* base.c - see base.h. */
#include "src/connect/base.h"
#include "base/formats/base64.h"
#include "base/formats/escape.h"
#include "base/formats/json_write.h"
#include "src/connect/secrets.h"

enum { KEPT_BYTES = 4 << 20 };

/* --- errors */

static bool
set_error(struct connect_error *e, bool retriable, const char *cause, const char *fmt, va_list ap)
{
	char text[sizeof e->text];
	int len = vsnprintf(text, sizeof text, fmt, ap);

	if (cause != NULL && (size_t)len + 3 < sizeof text) {
		memcpy(text + len, ": ", 2);
		rk_str_copy(text + len + 2, sizeof text - (size_t)len - 2, rk_str_of(cause));
	}
	connect_secrets_hide(text, sizeof text);
	memcpy(e->text, text, strlen(text) + 1);
	e->retriable = retriable;
	e->is_fatal = cause != NULL && e->is_fatal;
	return false;
}

bool
connect_fail(struct connect_error *e, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	set_error(e, false, NULL, fmt, ap);
	va_end(ap);
	return false;
}

bool
connect_retry(struct connect_error *e, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	set_error(e, true, NULL, fmt, ap);
	va_end(ap);
	return false;
}

bool
connect_fatal(struct connect_error *e, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	set_error(e, false, NULL, fmt, ap);
	va_end(ap);
	e->is_fatal = true;
	return false;
}

bool
connect_wrap(struct connect_error *e, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	set_error(e, e->retriable, e->text, fmt, ap);
	va_end(ap);
	return false;
}

/* --- arenas */

void *
connect_alloc(struct rk_arena *a, size_t count, size_t each)
{
	void *p = rk_arena_get(a, count, each);

	rk_assert(p != NULL);
	return p;
}

const char *
connect_copy(struct rk_arena *a, struct rk_str s)
{
	return rk_arena_str(a, s).at;
}

void *
connect_grow(struct rk_arena *a, const void *array, uint32_t count, size_t each)
{
	if (count > 0 && (count < 4 || (count & (count - 1)) != 0))
		return (void *)array;
	void *larger = connect_alloc(a, count == 0 ? 4 : 2 * (size_t)count, each);
	return count == 0 ? larger : memcpy(larger, array, count * each);
}

struct connect_list
connect_split(struct rk_arena *a, const char *text, char separator)
{
	struct connect_list list = { 0 };

	if (rk_str_trim(rk_str_of(text)).len <= 0)
		return list;
	for (const char *end = text; *end != '\0'; text = end + 1) {
		end = strchrnul(text, separator);
		const char *item = connect_copy(a, rk_str_trim((struct rk_str){ text, (int32_t)(end - text) }));
		connect_append(a, list.at, list.count) = item;
	}
	return list;
}

int32_t
connect_list_find(struct connect_list list, struct rk_str item)
{
	for (uint32_t i = 0; i < list.count; i++)
		if (rk_str_is(item, list.at[i]))
			return (int32_t)i;
	return -1;
}

const char *
connect_url_decode(struct rk_arena *a, const char *text, size_t len, bool is_query)
{
	char *out = connect_alloc(a, len + 1, 1), *to = out;

	for (size_t i = 0; i < len; i++) {
		bool is_escape = text[i] == '%' && i + 2 < len && strspn(text + i + 1, "0123456789abcdefABCDEF") >= 2;
		long byte = is_escape ? strtol((char[]){ text[i + 1], text[i + 2], '\0' }, NULL, 16) : 0;
		*to++ = byte != 0 ? (char)byte : is_query && text[i] == '+' ? ' ' : text[i];
		i += byte != 0 ? 2 : 0;
	}
	return out;
}

bool
connect_has_suffix(const char *text, const char *suffix)
{
	return rk_str_has_suffix(rk_str_of(text), rk_str_of(suffix));
}

/* --- buffers */

void
connect_buffer_grow(struct connect_buffer *b, size_t more)
{
	b->cap = (size_t)rk_max((int64_t)(b->len + more + 256), (int64_t)rk_arena_next_size(b->cap));
	b->at = rk_mem_grow(b->at, b->cap);
}

void
connect_buffer_clear(struct connect_buffer *b)
{
	if (b->cap > KEPT_BYTES)
		connect_buffer_free(b);
	b->len = 0;
}

void
connect_buffer_free(struct connect_buffer *b)
{
	rk_mem_put(b->at);
	*b = (struct connect_buffer){ 0 };
}

void
connect_buffer_consume(struct connect_buffer *b, size_t len)
{
	rk_assert(len <= b->len);
	b->len -= len;
	if (b->len == 0)
		connect_buffer_clear(b);
	else if (len > 0)
		memmove(b->at, b->at + len, b->len);
}

struct rk_str
connect_buffer_str(const struct connect_buffer *b)
{
	rk_assert(b->len <= INT32_MAX);
	return (struct rk_str){ b->len == 0 ? "" : b->at, (int32_t)b->len };
}

struct rk_str
connect_buffer_finish(struct connect_buffer *b, struct rk_arena *a)
{
	struct rk_str s = rk_arena_str(a, connect_buffer_str(b));

	connect_buffer_free(b);
	return s;
}

void
connect_put_format(struct connect_buffer *b, const char *fmt, ...)
{
	va_list ap;

	for (size_t room = 100;;) {
		va_start(ap, fmt);
		size_t len = (size_t)vsnprintf(connect_room(b, room), room, fmt, ap);
		va_end(ap);
		if (len < room) {
			b->len += len;
			return;
		}
		room = len + 1;
	}
}

void
connect_put_int(struct connect_buffer *b, int64_t n)
{
	char digits[24], *end = digits + sizeof digits, *p = end;
	uint64_t rest = n < 0 ? -(uint64_t)n : (uint64_t)n;

	for (; rest >= 100; rest /= 100) {
		uint32_t pair = (uint32_t)(rest % 100);
		*--p = (char)('0' + pair % 10);
		*--p = (char)('0' + pair / 10);
	}
	*--p = (char)('0' + rest % 10);
	if (rest >= 10)
		*--p = (char)('0' + rest / 10);
	if (n < 0)
		*--p = '-';
	connect_put(b, p, (size_t)(end - p));
}

void
connect_put_base64(struct connect_buffer *b, struct rk_str bytes)
{
	for (int32_t n; bytes.len > 0; bytes = rk_str_from(bytes, n)) {
		n = (int32_t)rk_min(bytes.len, 3 << 20);
		b->len += (size_t)rk_base64_encode(bytes.at, n, RK_BASE64_STANDARD, connect_room(b, (size_t)n / 3 * 4 + 5));
	}
}

/* --- JSON */

static void
append(void *buffer, const char *bytes, size_t len)
{
	connect_put(buffer, bytes, len);
}
#define WRITER(buffer) (&(struct rk_json_writer){ .append = append, .arg = buffer, .style = RK_JSON_CONVERTER })

void
connect_put_json_str(struct connect_buffer *b, struct rk_str s)
{
	if (rk_json_plain_len(s) != s.len) {
		rk_json_add_str(WRITER(b), NULL, s);
		return;
	}
	connect_put_char(b, '"'); /* most strings of a record need no writer */
	connect_put_str(b, s);
	connect_put_char(b, '"');
}

void
connect_put_json_text(struct connect_buffer *b, const char *text)
{
	connect_put_json_str(b, rk_str_of(text));
}

void
connect_put_json_tree(struct connect_buffer *b, const struct rk_json *j)
{
	rk_json_put_tree(WRITER(b), j);
}

void
connect_put_comma(struct connect_buffer *b)
{
	if (b->len > 0 && memchr("{[:\n", b->at[b->len - 1], 4) == NULL)
		connect_put_char(b, ',');
}

void
connect_put_member(struct connect_buffer *b, const char *name)
{
	connect_put_comma(b);
	if (name == NULL)
		return;
	connect_put_json_text(b, name);
	connect_put_char(b, ':');
}

void
connect_put_member_text(struct connect_buffer *b, const char *name, const char *value)
{
	connect_put_member(b, name);
	connect_put_json_text(b, value);
}

void
connect_put_member_int(struct connect_buffer *b, const char *name, int64_t value)
{
	connect_put_member(b, name);
	connect_put_int(b, value);
}

void
connect_put_member_str(struct connect_buffer *b, const char *name, struct rk_str value)
{
	connect_put_member(b, name);
	connect_put_json_str(b, value);
}

void
connect_put_member_bool(struct connect_buffer *b, const char *name, bool value)
{
	connect_put_member(b, name);
	connect_put_text(b, value ? "true" : "false");
}

void
connect_put_object(struct connect_buffer *b, const char *name)
{
	connect_put_member(b, name);
	connect_put_char(b, '{');
}

void
connect_put_array(struct connect_buffer *b, const char *name)
{
	connect_put_member(b, name);
	connect_put_char(b, '[');
}

struct rk_str
connect_json_of_text(struct rk_arena *a, const char *name, const char *value)
{
	struct connect_buffer b = { 0 };

	connect_put_object(&b, NULL);
	connect_put_member_text(&b, name, value);
	connect_put_char(&b, '}');
	return connect_buffer_finish(&b, a);
}

struct rk_str
connect_json_of_int(struct rk_arena *a, const char *name, int64_t value)
{
	struct connect_buffer b = { 0 };

	connect_put_object(&b, NULL);
	connect_put_member_int(&b, name, value);
	connect_put_char(&b, '}');
	return connect_buffer_finish(&b, a);
}

static int32_t
line_of(struct rk_str text, int32_t pos)
{
	int32_t line = 1;

	for (int32_t i = 0; i < pos && i < text.len; i++)
		line += text.at[i] == '\n';
	return line;
}

const struct rk_json *
connect_json_parse(struct rk_arena *a, struct rk_str text, struct connect_error *e)
{
	const char *why;
	int32_t pos;

	rk_assert(a->limit == SIZE_MAX && !a->over);
	a->limit = a->used + (size_t)rk_max(text.len, 0) + CONNECT_JSON_TREE_MAX;
	const struct rk_json *j = rk_json_read_lenient(text, a, &why, &pos);
	a->limit = SIZE_MAX;
	if (a->over)
		connect_fail(e, "The JSON document has too many values: they need more than 256 MiB of memory");
	else if (j == NULL)
		connect_fail(e, "Invalid JSON in line %d, at byte %d: %s", line_of(text, pos), pos, why);
	a->over = false;
	return j;
}

bool
connect_json_is(const struct rk_json *j, enum rk_json_kind kind)
{
	return j != NULL && j->kind == kind;
}

bool
connect_json_int(const struct rk_json *object, const char *name, int64_t *n)
{
	const struct rk_json *j = rk_json_get(object, name);

	return connect_json_is(j, RK_JSON_NUMBER) && rk_str_int(j->text, n);
}

bool
connect_json_true(const struct rk_json *object, const char *name)
{
	return connect_json_is(rk_json_get(object, name), RK_JSON_TRUE);
}
