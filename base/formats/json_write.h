/* json_write.h - writes compact JSON to a buffer or a stream. Every JSON string in the program is escaped here,
 * and tools/tidy rejects JSON members in string literals.
 *
 * Errors are sticky in the destination: rk_out's over, or ferror. */
#ifndef RK_JSON_WRITE_H
#define RK_JSON_WRITE_H
#include "base/formats/json.h"
#include "base/out.h"

/* Every style escapes quotes, backslashes and the control characters below U+0020. */
enum rk_json_style {
	/* rookery's own output: also escapes all that rk_printable rejects. An invalid byte becomes \ufffd. */
	RK_JSON_STRICT,
	RK_JSON_JACKSON,  /* as Kafka's tools write it; non-ASCII bytes are copied unchecked */
	RK_JSON_CONVERTER /* Jackson's with surrogate pairs above U+FFFF, and U+FFFD for an invalid byte: Connect. */
};
enum { RK_JSON_ESCAPE_MAX = 8 };

struct rk_json_writer {
	struct rk_out *out; /* exactly one of out, file and append is set */
	FILE *file;
	void (*append)(void *arg, const char *bytes, size_t len);
	void *arg;
	enum rk_json_style style;
	uint32_t depth, objects; /* a bit for each open level, the innermost lowest: it is an object, not an array */
	bool needs_comma, has_key;
};

/* Initializes a writer that fills a char array with zero-terminated text, without allocating. The text must fit. */
#define RK_JSON_INTO(text) { .append = rk_json_append, .arg = &(struct rk_json_buffer){ text, text + sizeof text } }
struct rk_json_buffer {
	char *at, *end;
};
void rk_json_append(void *buffer, const char *bytes, size_t len);

/* Initializes out, and begins an object in it. */
struct rk_json_writer rk_json_start(struct rk_out *, struct rk_arena *);
/* Ends every open level and adds the suffix. Returns the text in out's arena, or the null string if that is over. */
struct rk_str rk_json_finish(struct rk_json_writer *, const char *suffix);

/* These track nesting and write the punctuation. The name is the key inside an object, and NULL elsewhere. */
void rk_json_object(struct rk_json_writer *, const char *name);
void rk_json_array(struct rk_json_writer *, const char *name);
void rk_json_end(struct rk_json_writer *);
void rk_json_key(struct rk_json_writer *, struct rk_str); /* for the next value, whose name is NULL then */
void rk_json_add(struct rk_json_writer *, const char *name, const char *json); /* unchanged */
void rk_json_begin_value(struct rk_json_writer *, const char *name); /* the caller writes the value next */
void rk_json_add_str(struct rk_json_writer *, const char *name, struct rk_str); /* the null string is null */
void rk_json_add_text(struct rk_json_writer *, const char *name, const char *); /* NULL is null */
void rk_json_add_int(struct rk_json_writer *, const char *name, int64_t);
void rk_json_add_bool(struct rk_json_writer *, const char *name, bool);
void rk_json_add_base64(struct rk_json_writer *, const char *name, struct rk_str bytes);
/* Several members, in order: rk_json_add_ints(w, { "position", pos }, { "size", len }). */
#define rk_json_add_ints(w, ...) rk_json_add_int_list(w, (const struct rk_json_named_int[]){ __VA_ARGS__, { 0 } })
struct rk_json_named_int {
	const char *name; /* NULL ends the list */
	int64_t value;
};
void rk_json_add_int_list(struct rk_json_writer *, const struct rk_json_named_int *);

/* These write one value, without punctuation around it. */
void rk_json_put(const struct rk_json_writer *, const char *json); /* unchanged */
void rk_json_put_int(const struct rk_json_writer *, int64_t);
/* These write the quotes too. A null string is written as an empty one. */
void rk_json_put_string(const struct rk_json_writer *, struct rk_str);
void rk_json_put_base64(const struct rk_json_writer *, struct rk_str bytes);
/* A tree from the reader, with its numbers as they were written. */
void rk_json_put_tree(const struct rk_json_writer *, const struct rk_json *);

/* The number of bytes at the start that no style escapes. */
int32_t rk_json_plain_len(struct rk_str);
/* For callers that limit or split their output; not for RK_JSON_CONVERTER. Removes the first byte or character from a
 * non-empty string, and writes it as it appears between quotes. Returns the length written; no zero need follow. */
int32_t rk_json_escape_next(struct rk_str *, enum rk_json_style, char to[RK_JSON_ESCAPE_MAX]);
#endif
