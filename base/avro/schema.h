/* schema.h - parses Avro schemas.
 *
 * The parser checks what decoding depends on. It accepts any characters in names, because registries hold such schemas,
 * and leaves defaults and other properties to the caller. */
#ifndef RK_AVRO_SCHEMA_H
#define RK_AVRO_SCHEMA_H
#include "base/formats/json.h"
#include "base/set.h"

enum rk_avro_kind {
	RK_AVRO_NULL,
	RK_AVRO_BOOLEAN,
	RK_AVRO_INT,
	RK_AVRO_LONG,
	RK_AVRO_FLOAT,
	RK_AVRO_DOUBLE,
	RK_AVRO_BYTES,
	RK_AVRO_STRING,
	RK_AVRO_ARRAY,
	RK_AVRO_MAP,
	RK_AVRO_RECORD,
	RK_AVRO_ENUM,
	RK_AVRO_FIXED,
	RK_AVRO_UNION
};
extern const char *const rk_avro_kind_names[RK_AVRO_UNION + 1];

/* A record's field, a union's branch or an enum's symbol. */
struct rk_avro_member {
	struct rk_str name;              /* zero-terminated; a branch has its type's name */
	const struct rk_avro_type *type; /* NULL for a symbol */
	const struct rk_json *json;
};

struct rk_avro_type {
	enum rk_avro_kind kind;
	uint32_t count;     /* of members; the size of a fixed */
	struct rk_str name; /* the full name, or else the kind's; zero-terminated */
	struct rk_avro_member *members;
	const struct rk_avro_type *items; /* of an array or map */
	const struct rk_json *json;       /* its definition */
	bool is_decimal;
	int32_t scale;
};

/* The named types of a schema and of those that it refers to. */
struct rk_avro_parser {
	struct rk_arena *arena;
	struct rk_set names;
	const struct rk_avro_type **named; /* by the index in names */
	char why[300];
};
enum { RK_AVRO_SCHEMA_MEMORY = 32 << 20 }; /* a suitable limit for the arena */

void rk_avro_parser_init(struct rk_avro_parser *, struct rk_arena *);
/* The text may use the names that earlier texts have defined. The result borrows it. NULL: see why. */
const struct rk_avro_type *rk_avro_parse(struct rk_avro_parser *, struct rk_str text);
const char *rk_avro_simple_name(const char *full_name); /* without the namespace */
#endif
