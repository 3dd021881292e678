/* data.h - Connect's data model: schemas, values and records.
 *
 * A value's type mirrors its Java class, because transformations and converters depend on it: a Decimal is a decimal
 * and not bytes, and a Date, Time or Timestamp is a date. Values borrow their strings and children. */
#ifndef CONNECT_DATA_H
#define CONNECT_DATA_H
#include "base/list.h"
#include "src/connect/base.h"

enum connect_type {
	CONNECT_NULL, /* only for values */
	CONNECT_INT8,
	CONNECT_INT16,
	CONNECT_INT32,
	CONNECT_INT64,
	CONNECT_FLOAT32,
	CONNECT_FLOAT64,
	CONNECT_BOOLEAN,
	CONNECT_STRING,
	CONNECT_BYTES,
	CONNECT_ARRAY,
	CONNECT_MAP,
	CONNECT_STRUCT,
	CONNECT_DECIMAL, /* only for values */
	CONNECT_DATE     /* only for values */
};
const char *connect_type_name(enum connect_type); /* "INT8" */

enum connect_logical {
	CONNECT_PLAIN,
	CONNECT_LOGICAL_DECIMAL,
	CONNECT_LOGICAL_DATE,
	CONNECT_LOGICAL_TIME,
	CONNECT_LOGICAL_TIMESTAMP
};

enum { CONNECT_FIELDS_MAX = 4096, CONNECT_DAY_MS = 86400000 };

struct connect_schema;
struct connect_value {
	enum connect_type type;
	int32_t scale; /* of a decimal */
	union {
		int64_t integer; /* also a boolean, and a date in milliseconds since 1970 */
		double real;
		struct rk_str text; /* also bytes, and a decimal's unscaled number in big-endian two's complement */
		struct {
			struct connect_value *items; /* of an array or struct; a map has keys and values in turn */
			union {
				uint32_t count;                      /* of an array's items or a map's pairs */
				const struct connect_schema *schema; /* of a struct */
			};
		};
	};
};

struct connect_field {
	struct rk_str name; /* zero-terminated */
	const struct connect_schema *schema;
};
struct connect_parameter {
	const char *name, *value;
};

/* A schema does not change after it was first used for a record. */
struct connect_schema {
	uint64_t id; /* never reused within the process */
	enum connect_type type;
	enum connect_logical logical;
	bool is_optional, has_version;
	int32_t version, scale;
	const char *name, *doc; /* NULL: none */
	struct connect_value fallback; /* the default; null: none */
	/* Only for decoders: the expanded size of the default, and that of all defaults including the children's. */
	size_t fallback_bytes, all_fallbacks_bytes;
	struct connect_parameter *parameters;
	struct connect_field *fields;
	uint32_t parameter_count, field_count;
	const struct connect_schema *keys, *values; /* of a map; an array has only values */
};

struct connect_datum {
	const struct connect_schema *schema; /* NULL: schemaless */
	struct connect_value value;
};
struct connect_header {
	struct rk_str name;
	struct connect_datum datum;
};
struct connect_record {
	struct rk_str topic;
	int32_t partition;    /* -1: none */
	int64_t timestamp_ms; /* -1: none */
	int64_t offset;       /* of a sink's record; -1 for a source's */
	struct connect_datum key, value;
	const struct connect_header *headers;
	uint32_t header_count;
	bool is_dropped;
};

/* --- schemas. They borrow the strings that they are given. */

struct connect_schema *connect_schema_new(struct rk_arena *, enum connect_type, bool optional);
/* Version 0 is none. The names of Kafka's logical types select them. */
struct connect_schema *connect_schema_named(struct rk_arena *, enum connect_type, bool optional, const char *name,
    int32_t version);
const struct connect_schema *connect_schema_primitive(enum connect_type, bool optional); /* a constant */
struct connect_schema *connect_schema_logical(struct rk_arena *, enum connect_logical, bool optional, int32_t scale);
struct connect_schema *connect_schema_copy(struct rk_arena *, const struct connect_schema *);
/* A required schema with the name, version, doc and parameters of another, but without its fields and default. */
struct connect_schema *connect_schema_like(struct rk_arena *, const struct connect_schema *, enum connect_type);
void connect_schema_set_name(struct connect_schema *, const char *name);
void connect_schema_set_parameter(struct rk_arena *, struct connect_schema *, const char *name, const char *value);
const char *connect_schema_parameter(const struct connect_schema *, const char *name);
bool connect_schema_is(const struct connect_schema *, const char *name);      /* false for NULL */
int32_t connect_schema_find(const struct connect_schema *, struct rk_str name); /* a field's index, or -1 */
/* For names that are known to be distinct. */
void connect_schema_add(struct rk_arena *, struct connect_schema *, const char *name, const struct connect_schema *);
/* Copies the name. Fails for a duplicate, and past CONNECT_FIELDS_MAX. */
rk_must_use bool connect_schema_add_checked(struct rk_arena *, struct connect_schema *, const char *name,
    const struct connect_schema *, struct connect_error *);

/* --- values */

#define CONNECT_NULL_VALUE ((struct connect_value){ .type = CONNECT_NULL })

static inline struct connect_value
connect_integer(enum connect_type type, int64_t n)
{
	return (struct connect_value){ .type = type, .integer = n };
}

static inline struct connect_value
connect_real(enum connect_type type, double d)
{
	return (struct connect_value){ .type = type, .real = type == CONNECT_FLOAT32 ? (float)d : d };
}

/* The null string gives null. */
static inline struct connect_value
connect_string(struct rk_str s)
{
	return (struct connect_value){ .type = s.len < 0 ? CONNECT_NULL : CONNECT_STRING, .text = s };
}

static inline struct connect_value
connect_bytes(struct rk_str s)
{
	return (struct connect_value){ .type = s.len < 0 ? CONNECT_NULL : CONNECT_BYTES, .text = s };
}

static inline bool
connect_is_integer(enum connect_type type)
{
	return type >= CONNECT_INT8 && type <= CONNECT_INT64;
}

static inline bool
connect_is_real(enum connect_type type)
{
	return type == CONNECT_FLOAT32 || type == CONNECT_FLOAT64;
}

int64_t connect_narrow(enum connect_type, int64_t); /* as a Java cast to that integer type does */
/* These have null items. */
struct connect_value connect_struct(struct rk_arena *, const struct connect_schema *);
struct connect_value connect_container(struct rk_arena *, enum connect_type array_or_map, uint32_t count);
/* A struct's field. A null in an optional field is a value, so it becomes the field's default only with use_default,
 * which is for replace.null.with.default. A required field without a value has its default. */
struct connect_value connect_field(struct connect_value, uint32_t index, bool use_default);
/* A member of a struct or a map. False: there is none, or the value is neither. */
bool connect_member(struct connect_value, const char *name, bool use_default, struct connect_datum *);
/* A copy of a map with room for more pairs, and the way to add a pair to such a copy. */
struct connect_value connect_map_copy(struct rk_arena *, struct connect_value map, uint32_t more);
void connect_map_put(struct connect_value *map, const char *key, struct connect_value);
bool connect_value_equal(struct connect_value, struct connect_value);
/* The type of the values of a schema, which differs from the schema's for logical types. */
enum connect_type connect_value_type(const struct connect_schema *);
/* Checks that a decimal or date can be written as its schema's base type. */
rk_must_use bool connect_value_check_logical(const struct connect_schema *, const struct connect_value *,
    struct connect_error *);
void connect_record_add_header(struct rk_arena *, struct connect_record *, const char *name, struct connect_datum);

/* --- the state of a thread that processes records, one at a time */

struct connect_context {
	struct rk_arena arena; /* the current record */
	size_t expansion_bytes; /* how much larger than its input the current record can be when it is written */
	struct connect_error error;
	/* Schemas and other results that are derived from a schema, in an arena of their own. */
	struct rk_arena cache;
	struct rk_map cached;

	/* The task sets these for converters. */
	struct rk_str topic;
	struct rk_str (*header)(const void *message, const char *name); /* in a sink: the last one's bytes, or null */
	const void *message;
	bool (*keep_waiting)(void *waiter); /* to be called often during a wait; false: the task is stopping */
	void *waiter;
};
/* Adds to a record's expansion_bytes, and fails above their limit. */
rk_must_use bool connect_expand(size_t *expansion_bytes, size_t more, struct connect_error *);
void connect_context_init(struct connect_context *);
void connect_context_free(struct connect_context *);
/* Frees the current record, and the cache if it is large. No pointer into either may be kept across this call. */
void connect_context_next(struct connect_context *);
/* The cache slot for an owner and a schema's ID or another number; it holds NULL at first. */
const void **connect_context_slot(struct connect_context *, const void *owner, uint64_t key);
#endif
