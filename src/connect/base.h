/* base.h - errors, memory and text buffers for the whole Connect layer.
 *
 * The layer's arenas have no limit of their own, because each input has one. Running out of memory aborts. */
#ifndef CONNECT_BASE_H
#define CONNECT_BASE_H
#include "base/formats/json.h"
#include "base/mem.h"
#include "base/say.h"

/* --- errors. These functions return false, and their arguments may point into the error. */

struct connect_error {
	char text[2000];
	bool retriable; /* the cause may go away without a change of the config or the data */
	bool is_fatal;  /* the current record is not the cause, so errors.tolerance must not skip it */
};
/* While a record is processed, this means that the record itself is at fault. Only then may it be skipped. */
bool connect_fail(struct connect_error *, const char *fmt, ...) rk_format(2, 3);
bool connect_retry(struct connect_error *, const char *fmt, ...) rk_format(2, 3);
bool connect_fatal(struct connect_error *, const char *fmt, ...) rk_format(2, 3);
/* Puts the text and a colon before the message. */
bool connect_wrap(struct connect_error *, const char *fmt, ...) rk_format(2, 3);
/* The arguments for "%.*s" that show at most 200 bytes of a string. */
#define CONNECT_SHOWN(s) (int)rk_min(rk_max((s).len, 0), 200), (s).len > 0 ? (s).at : ""

/* --- arenas */

#define CONNECT_ARENA ((struct rk_arena){ .limit = SIZE_MAX })
void *connect_alloc(struct rk_arena *, size_t count, size_t each); /* zeroed; never NULL */
#define connect_new(arena, type) ((type *)connect_alloc(arena, 1, sizeof(type)))
#define connect_print(...) (rk_arena_print(__VA_ARGS__).at)
const char *connect_copy(struct rk_arena *, struct rk_str); /* zero-terminated; NULL for the null string */
/* Returns an array with the same elements and room for one more. The array must have been built by this function. */
void *connect_grow(struct rk_arena *, const void *array, uint32_t count, size_t each);
/* Appends an element, as in connect_append(a, list.at, list.count) = element. The element must not use the array. */
#define connect_append(arena, array, count) \
	(*((array) = connect_grow(arena, array, count, sizeof *(array)), (count)++, &(array)[(count) - 1]))

struct connect_list {
	const char **at;
	uint32_t count;
};
/* Splits at the separator and trims the items. NULL and blank text give an empty list. */
struct connect_list connect_split(struct rk_arena *, const char *text, char separator);
int32_t connect_list_find(struct connect_list, struct rk_str); /* -1: it is not there */
/* Decodes the percent escapes of a part of a URL, except %00. In a query, a plus sign is a space. */
const char *connect_url_decode(struct rk_arena *, const char *text, size_t len, bool is_query);
bool connect_has_suffix(const char *text, const char *suffix);

/* --- a growing buffer on the heap. A zeroed one is empty. */

struct connect_buffer {
	char *at;
	size_t len, cap;
};
void connect_buffer_grow(struct connect_buffer *, size_t more);
void connect_buffer_clear(struct connect_buffer *); /* also releases the memory if it is large */
void connect_buffer_free(struct connect_buffer *);
void connect_buffer_consume(struct connect_buffer *, size_t len); /* removes bytes from the front */
struct rk_str connect_buffer_str(const struct connect_buffer *);  /* of at most INT32_MAX bytes */
struct rk_str connect_buffer_finish(struct connect_buffer *, struct rk_arena *); /* moves the text to the arena */

/* Room for so many more bytes, which the caller adds to len. */
static inline char *
connect_room(struct connect_buffer *b, size_t len)
{
	if (b->cap - b->len <= len)
		connect_buffer_grow(b, len);
	return b->at + b->len;
}

static inline void
connect_put(struct connect_buffer *b, const void *bytes, size_t len)
{
	if (len > 0)
		memcpy(connect_room(b, len), bytes, len);
	b->len += len;
}

static inline void
connect_put_text(struct connect_buffer *b, const char *text)
{
	connect_put(b, text, strlen(text));
}

static inline void
connect_put_str(struct connect_buffer *b, struct rk_str s)
{
	connect_put(b, s.at, s.len > 0 ? (size_t)s.len : 0);
}

static inline void
connect_put_char(struct connect_buffer *b, char c)
{
	connect_put(b, &c, 1);
}

void connect_put_format(struct connect_buffer *, const char *fmt, ...) rk_format(2, 3);
void connect_put_int(struct connect_buffer *, int64_t);
void connect_put_base64(struct connect_buffer *, struct rk_str bytes);

/* --- JSON, byte for byte as Jackson writes it */

/* With quotes. Invalid UTF-8 becomes U+FFFD, and the null string becomes null. */
void connect_put_json_str(struct connect_buffer *, struct rk_str);
void connect_put_json_text(struct connect_buffer *, const char *);
void connect_put_json_tree(struct connect_buffer *, const struct rk_json *);
/* A comma, unless the buffer is empty, or ends in an opening bracket, a colon or a line feed. */
void connect_put_comma(struct connect_buffer *);
/* These write the comma if it is needed, and the name with its colon. The name is NULL outside an object. */
void connect_put_member(struct connect_buffer *, const char *name);
void connect_put_member_text(struct connect_buffer *, const char *name, const char *value);
void connect_put_member_str(struct connect_buffer *, const char *name, struct rk_str value);
void connect_put_member_int(struct connect_buffer *, const char *name, int64_t value);
void connect_put_member_bool(struct connect_buffer *, const char *name, bool value);
void connect_put_object(struct connect_buffer *, const char *name); /* the caller writes the closing bracket */
void connect_put_array(struct connect_buffer *, const char *name);
/* An object with one member. */
struct rk_str connect_json_of_text(struct rk_arena *, const char *name, const char *value);
struct rk_str connect_json_of_int(struct rk_arena *, const char *name, int64_t value);

enum { CONNECT_JSON_TREE_MAX = 256 << 20 }; /* bytes of memory for a document's tree, besides its strings */
/* As Jackson does, this ignores text after the value and keeps the last of duplicate keys. NULL: see the error. */
const struct rk_json *connect_json_parse(struct rk_arena *, struct rk_str text, struct connect_error *);
/* The member, if it is an integer that fits. */
bool connect_json_int(const struct rk_json *object, const char *name, int64_t *);
bool connect_json_true(const struct rk_json *object, const char *name);
bool connect_json_is(const struct rk_json *, enum rk_json_kind); /* false for NULL */
#endif
