/* transform.h - transformations and predicates, and what their implementations share. */
#ifndef CONNECT_TRANSFORM_H
#define CONNECT_TRANSFORM_H
#include "src/connect/config.h"
#include "src/connect/data/data.h"

/* One application of a transformation to a record. */
struct connect_step {
	struct connect_context *context;
	struct rk_arena *arena; /* the record's */
	struct connect_error *error;
	struct connect_record *record;
	struct connect_datum *datum; /* the record's key for a $Key class, otherwise its value */
	bool use_defaults;           /* replace.null.with.default */
	bool matches;                /* the result of a predicate */
};

struct connect_transform_ops {
	/* The config has passed its table's check. Returns a state in the config's arena; it is unused if this added a
	 * problem. NULL ops: the transformation has no state. */
	void *(*create)(const struct connect_config *, struct connect_problems *);
	/* Replaces parts of the record, but never changes the values or schemas that they point to. */
	bool (*apply)(void *state, struct connect_step *);
};

enum { CONNECT_ON_VALUE, CONNECT_ON_KEY }; /* a plugin's variant */
#define CONNECT_TRANSFORMS "org.apache.kafka.connect.transforms."
#define CONNECT_ONE_FORM(name, keys, ops) { name, CONNECT_TRANSFORMATION, keys, &(ops), .variant = CONNECT_ON_VALUE }
#define CONNECT_BOTH_FORMS(name, keys, ops) \
	{ name "$Key", CONNECT_TRANSFORMATION, keys, &(ops), .variant = CONNECT_ON_KEY }, \
	CONNECT_ONE_FORM(name "$Value", keys, ops)
#define CONNECT_USE_DEFAULTS_KEY \
	{ "replace.null.with.default", CONNECT_KEY_BOOLEAN, "false", .doc = "Whether a null becomes its field's default." }

extern const struct connect_plugin connect_cast_transforms[], connect_field_transforms[], connect_shape_transforms[],
    connect_route_transforms[], connect_timestamp_transforms[], connect_unwrap_transforms[],
    connect_header_transforms[], connect_partition_transforms[],
    connect_outbox_transforms[], connect_logical_transforms[];

/* --- chains */

struct connect_chain {
	struct connect_link *links;
	uint32_t count;
};
/* Builds the transformations and predicates that a connector's properties name. It is usable if no problem was
 * added. */
void connect_chain_create(struct connect_chain *, const struct cmd_props *, struct rk_arena *,
    struct connect_problems *);
bool connect_chain_has(const struct connect_chain *, const struct connect_plugin *transformation);
/* Stops when the record is dropped. After a failure, *failed is the class of the transformation. */
rk_must_use bool connect_chain_apply(const struct connect_chain *, struct connect_context *, struct connect_record *,
    const char **failed);
/* Applies the transformations that rename or drop a whole topic, to a record that has only a topic. False: the new
 * topic depends on more than that. */
rk_must_use bool connect_chain_route(const struct connect_chain *, struct rk_arena *, struct connect_record *);

/* --- for implementations */

/* Fails unless the datum is a struct, or a map without a schema. */
rk_must_use bool connect_step_require_fields(struct connect_step *, bool allow_null);
/* Derives a schema from the datum's, once for each schema. build allocates in the given arena, and returns NULL after
 * setting the error. */
typedef const struct connect_schema *connect_derive_fn(const void *state, const struct connect_schema *,
    struct rk_arena *, struct connect_error *);
const struct connect_schema *connect_step_derive(struct connect_step *, const void *state, connect_derive_fn *build);
/* Fails if a field of the struct is null, required and without a default, as Java's Struct does. */
rk_must_use bool connect_step_set_struct(struct connect_step *, struct connect_value);
#endif
