/* converter.h - converters between data and the bytes of keys, values and headers. */
#ifndef CONNECT_CONVERTER_H
#define CONNECT_CONVERTER_H
#include "src/connect/config.h"
#include "src/connect/data/data.h"

/* The functions that return false leave the cause in the context's error. */
struct connect_converter_ops {
	/* The config has passed its table's check. Returns a state in the config's arena, or NULL after adding problems. */
	void *(*create)(const struct connect_plugin *, const struct connect_config *, struct connect_problems *);
	/* Appends the bytes, or sets *is_null, which is false at first. */
	bool (*encode)(void *state, struct connect_context *, struct connect_datum, struct connect_buffer *, bool *is_null);
	/* The result may borrow the bytes, which may be null. */
	bool (*decode)(void *state, struct connect_context *, struct rk_str bytes, struct connect_datum *);
	bool (*probe)(void *state, struct connect_error *); /* optional: tries the service that it needs */
	void (*destroy)(void *state);                       /* optional: frees what is outside the config's arena */
};

extern const struct connect_plugin connect_converters[];
extern const struct connect_key connect_binary_keys[];
extern const struct connect_converter_ops connect_binary_converter;

/* --- JSON, also for others than JsonConverter */

extern const struct connect_key connect_json_keys[];
extern const struct connect_converter_ops connect_json_converter;

struct connect_json_options {
	bool use_defaults;     /* replace.null.with.default */
	bool numeric_decimals; /* decimal.format=NUMERIC */
	bool fills_gaps;       /* the default stands for an omitted field, and for a null in a required one */
};
/* A datum's value without its schema. */
rk_must_use bool connect_json_put_value(struct connect_json_options, struct connect_datum, struct connect_buffer *,
    struct connect_error *);
/* A datum's schema, or null. The text is cached. */
rk_must_use bool connect_json_put_schema(const struct connect_json_options *, struct connect_context *,
    const struct connect_schema *, struct connect_buffer *);
/* The results borrow strings from the tree. A missing or null tree gives no schema, or a null value. */
rk_must_use bool connect_json_to_schema(struct rk_arena *, const struct rk_json *, const struct connect_schema **,
    struct connect_error *);
rk_must_use bool connect_json_to_value(struct connect_json_options, struct rk_arena *, const struct connect_schema *,
    const struct rk_json *, struct connect_value *, struct connect_error *);
/* Reads the value for the datum's schema, as a part of the current record. All parts share one limit on expansion. */
rk_must_use bool connect_json_to_datum(struct connect_json_options, struct connect_context *, const struct rk_json *,
    struct connect_datum *);
/* Parses a schema's text, once for each text. The result lives in the context's cache. */
rk_must_use bool connect_json_cached_schema(struct connect_context *, struct rk_str text,
    const struct connect_schema **);
/* The text of a member's value, with whatever follows it up to the next value. */
struct rk_str connect_json_source(struct rk_str document, const struct rk_json *member);
extern const char *const connect_json_type_names[CONNECT_STRUCT + 1];
#endif
