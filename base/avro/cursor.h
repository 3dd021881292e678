/* cursor.h - reads Confluent's framing and Avro's binary encoding.
 *
 *	key or value:  0 | ID (int32) | datum      or only the datum, if a header names the schema
 *	that header:   0 | ID (int32)              or   1 | GUID (16 bytes)
 *
 * A failure is sticky, and later calls return zeros. Empty values need no bytes, so a datum has a budget of values that
 * grows with its size. */
#ifndef RK_AVRO_CURSOR_H
#define RK_AVRO_CURSOR_H
#include "base/str.h"

#define RK_AVRO_KEY_HEADER "__key_schema_id"
#define RK_AVRO_VALUE_HEADER "__value_schema_id"
enum { RK_AVRO_ID_BYTES = 5, RK_AVRO_GUID_BYTES = 17, RK_AVRO_ID_TEXT = 37, RK_AVRO_DEPTH_MAX = 100 };

struct rk_avro_frame {
	struct rk_str id; /* with its first byte */
	struct rk_str datum;
};
/* header is the value of the last such header, or null. False: the bytes are not framed in this way. */
rk_must_use bool rk_avro_unframe(struct rk_str bytes, struct rk_str header, struct rk_avro_frame *);
char *rk_avro_id_text(struct rk_str id, char to[RK_AVRO_ID_TEXT]); /* a number or a GUID */

struct rk_avro_cursor {
	const uint8_t *at, *end;
	int64_t values_left;
	int32_t depth;
	const char *why; /* the first failure, a literal */
};

struct rk_avro_cursor rk_avro_begin(struct rk_str datum);
/* True if nothing has failed and no byte is left. */
rk_must_use bool rk_avro_end(struct rk_avro_cursor *);
bool rk_avro_fail(struct rk_avro_cursor *, const char *why); /* returns false */

/* Starts a record with so many fields, or with 0 an array or map. If it succeeds, decrement depth at the end. */
rk_must_use bool rk_avro_enter(struct rk_avro_cursor *, uint32_t fields);
uint32_t rk_avro_block(struct rk_avro_cursor *); /* the number of items that follow; 0 ends the array or map */
/* A union's branch or an enum's symbol. */
rk_must_use bool rk_avro_index(struct rk_avro_cursor *, uint32_t count, uint32_t *index);

bool rk_avro_boolean(struct rk_avro_cursor *);
int32_t rk_avro_int(struct rk_avro_cursor *);
int64_t rk_avro_long(struct rk_avro_cursor *);
double rk_avro_real(struct rk_avro_cursor *, bool is_float);
struct rk_str rk_avro_fixed(struct rk_avro_cursor *, int64_t size);
struct rk_str rk_avro_bytes(struct rk_avro_cursor *); /* also a string */
#endif
