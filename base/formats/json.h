/* json.h - JSON (RFC 8259) as strangers send it: read strictly, into an arena, to a stated depth.
 *
 * Taken is what the standard takes, in UTF-8, and nothing else: no comments, no commas at the end, nothing behind the
 * value, no name twice in one object. Nothing here waits, logs or keeps a state. */
#ifndef RK_JSON_H
#define RK_JSON_H
#include "base/arena.h"

enum { RK_JSON_DEPTH = 32 }; /* objects and arrays in each other */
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
	struct rk_str name;          /* of a member of an object; null otherwise */
	struct rk_str text;          /* STRING: what it says, a zero behind it; NUMBER: as it is written */
	struct rk_json *first, *next; /* of an array or object; its neighbour there */
	uint32_t count;
};

/* NULL: it is none, or the arena is over; *why tells, a literal. Takes up to 50 times the text's size in the arena. */
const struct rk_json *rk_json_read(struct rk_str text, struct rk_arena *, const char **why);
/* An object's member; NULL: there is none, or it is no object. */
const struct rk_json *rk_json_get(const struct rk_json *, const char *name);
/* What a member says that is a string; null: there is none. */
struct rk_str rk_json_text(const struct rk_json *, const char *name);
/* A number's whole part, as Java's longValue has it: INT64_MIN or _MAX where it is beyond. False: it is no number. */
rk_must_use bool rk_json_int(const struct rk_json *, int64_t *);
#endif
