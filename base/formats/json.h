/* json.h - the JSON reader (RFC 8259). It builds a tree in an arena, and keeps no state and does no I/O.
 *
 * rk_json_read is for untrusted input, such as tokens and key sets. It rejects all that the standard does not allow,
 * and also invalid UTF-8, unpaired surrogates, duplicate keys and deep nesting. json_write.h has the writer. */
#ifndef RK_JSON_H
#define RK_JSON_H
#include "base/arena.h"

enum { RK_JSON_DEPTH = 32, RK_JSON_LENIENT_DEPTH = 2048 }; /* levels of nested objects and arrays */
enum rk_json_kind {
	RK_JSON_NULL,
	RK_JSON_FALSE,
	RK_JSON_TRUE,
	RK_JSON_NUMBER,
	RK_JSON_STRING,
	RK_JSON_ARRAY,
	RK_JSON_OBJECT
};

struct rk_json {
	enum rk_json_kind kind;
	int32_t pos;                  /* the offset of the value in the input */
	struct rk_str name;           /* the key of an object's member; otherwise null */
	/* STRING: decoded and zero-terminated, but it may contain zeros. NUMBER: as written; points into the input. */
	struct rk_str text;
	struct rk_json *first, *next; /* the first child of an array or object; the next sibling */
	uint32_t count;               /* of children */
};

/* Returns NULL if the text is invalid or the arena is full; *why is then a string literal. The tree takes up to 50
 * times the size of the text. */
const struct rk_json *rk_json_read(struct rk_str text, struct rk_arena *, const char **why);
/* Only for files that the user gives to a command. As in Kafka's tools, text after the value is ignored, and the last
 * of duplicate keys wins. On failure, *pos is the offset of the unexpected token or byte. */
const struct rk_json *rk_json_read_lenient(struct rk_str text, struct rk_arena *, const char **why, int32_t *pos);

/* These accept NULL and values of any kind. */
const struct rk_json *rk_json_get(const struct rk_json *object, const char *name); /* NULL: no such member */
struct rk_str rk_json_text(const struct rk_json *object, const char *name);        /* null: no such string member */
const struct rk_json *rk_json_items(const struct rk_json *array);                  /* the first one, or NULL */
uint32_t rk_json_item_count(const struct rk_json *array);                          /* 0 if it is not an array */
/* Truncates and saturates like Java's longValue. False: it is not a number. */
rk_must_use bool rk_json_int(const struct rk_json *, int64_t *);
#endif
