/* avro.h - the mapping between Connect's data and Avro, as in Confluent's AvroData.
 *
 * Writers and readers are compiled into an arena, and borrow nothing from the schemas that they were compiled from. */
#ifndef CONNECT_AVRO_H
#define CONNECT_AVRO_H
#include "base/avro/cursor.h"
#include "base/avro/schema.h"
#include "src/connect/data/converter.h"

#define CONNECT_AVRO_SPACE "io.confluent.connect.avro"
#define CONNECT_AVRO_ANYTHING CONNECT_AVRO_SPACE ".Anything" /* the record for data without a schema */
#define CONNECT_AVRO_UNNAMED CONNECT_AVRO_SPACE ".ConnectDefault"
#define CONNECT_AVRO_MAP_ENTRY CONNECT_AVRO_SPACE ".MapEntry"
#define CONNECT_AVRO_UNION CONNECT_AVRO_SPACE ".Union" /* the struct with a field for each branch */
#define CONNECT_AVRO_ENUM CONNECT_AVRO_SPACE ".Enum"
#define CONNECT_AVRO_FIELD_DEFAULT CONNECT_AVRO_SPACE ".field.default"

/* The types of the fields of Anything, in their order. */
#define CONNECT_AVRO_ANYTHING_TYPES { CONNECT_BOOLEAN, CONNECT_BYTES, CONNECT_FLOAT64, CONNECT_FLOAT32, CONNECT_INT32, \
	CONNECT_INT64, CONNECT_STRING, CONNECT_ARRAY, CONNECT_MAP }

enum { CONNECT_AVRO_COMPILED_MAX = 16 << 20 }; /* bytes of one writer or reader */

extern const struct connect_plugin connect_avro_converters[];
extern const struct connect_key connect_avro_keys[];

struct connect_avro_options {
	bool has_metadata;      /* connect.meta.data */
	bool is_enhanced;       /* enhanced.avro.schema.support */
	bool scrubs_names;      /* scrub.invalid.names */
	bool has_optional_keys; /* allow.optional.map.keys */
	bool keeps_nulls;       /* ignore.default.for.nullables */
	bool may_drop_fields;   /* a struct may have fields that its Avro record lacks */
};

/* --- describe.c. The results are in the context's arena. */

/* The null string: see the context's error. */
struct rk_str connect_avro_describe(const struct connect_avro_options *, struct connect_context *,
    const struct connect_schema *);
/* A field's name, or a full name, as the Avro schema has it. */
const char *connect_avro_name(const struct connect_avro_options *, struct rk_arena *, const char *, bool is_full);
enum rk_avro_kind connect_avro_kind(const struct connect_avro_options *, const struct connect_schema *);

/* --- writer.c, encode.c */

struct connect_avro_writer {
	enum rk_avro_kind kind;      /* NULL: a constant. UNION: a union struct, whose children have the branches */
	int32_t branch, null_branch; /* in the union around it; -1: there is none */
	uint32_t field;              /* of the parent's struct */
	uint32_t count;              /* of children or symbols; the size of a fixed or a constant */
	union {
		struct connect_avro_writer *children; /* an array has one; a map has the key's and the value's */
		struct rk_str *symbols;
		const char *constant;
	};
};

/* Fields are matched by name. NULL: values of the schema cannot be written as that type; see the context's error. */
const struct connect_avro_writer *connect_avro_writer_new(const struct connect_avro_options *, struct connect_context *,
    const struct connect_schema *, const struct rk_avro_type *, struct rk_arena *);
/* Appends a frame's datum. The datum's schema must have the same description as the writer's. */
rk_must_use bool connect_avro_encode(const struct connect_avro_options *, const struct connect_avro_writer *,
    struct connect_datum, struct connect_buffer *, struct connect_error *);

static inline void
connect_avro_put_long(struct connect_buffer *b, int64_t n)
{
	uint64_t rest = (uint64_t)n << 1 ^ (n < 0 ? UINT64_MAX : 0);
	char *to = connect_room(b, 10);

	for (; rest >= 0x80; rest >>= 7)
		*to++ = (char)(rest | 0x80);
	*to++ = (char)rest;
	b->len = (size_t)(to - b->at);
}

static inline void
connect_avro_put_bytes(struct connect_buffer *b, struct rk_str s)
{
	connect_avro_put_long(b, s.len);
	connect_put_str(b, s);
}

static inline void
connect_avro_put_real(struct connect_buffer *b, double d, bool is_float)
{
	if (is_float)
		connect_put(b, &(float){ (float)d }, 4);
	else
		connect_put(b, &d, 8);
}

/* --- defaults.c */

enum { CONNECT_AVRO_DEFAULT_STEPS = 4 << 20 }; /* for all defaults of a schema */
/* The binary encoding. The null string: the default is missing or invalid, or the steps have run out. */
struct rk_str connect_avro_default(const struct rk_avro_type *, const struct rk_json *, int64_t *steps_left,
    struct rk_arena *);

/* --- reader.c, decode.c */

struct connect_avro_reader {
	enum rk_avro_kind kind;              /* an array of map entries counts as a map */
	bool is_union_struct;                /* otherwise a union has one branch besides null */
	uint32_t field;                      /* of a branch in a union struct */
	uint32_t count;                      /* of children or symbols; the size of a fixed */
	size_t name_bytes;                   /* of a struct's fields */
	const struct connect_schema *schema; /* NULL: Anything, or a null branch */
	union {
		struct connect_avro_reader *children;
		struct rk_str *symbols;
	};
};

/* NULL: Connect has no schema for the type; see the context's error. */
const struct connect_avro_reader *connect_avro_reader_new(const struct connect_avro_options *, struct connect_context *,
    const struct rk_avro_type *, struct rk_arena *);
/* Reads a frame's datum as a part of the current record. The result borrows the bytes and the reader. */
rk_must_use bool connect_avro_decode(const struct connect_avro_reader *, struct connect_context *, struct rk_str,
    struct connect_datum *);
/* Reads a default into the schema, unless it is invalid. */
void connect_avro_decode_default(const struct connect_avro_reader *, struct rk_arena *, struct rk_str,
    struct connect_schema *);
#endif
