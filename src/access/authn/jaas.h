/* jaas.h - looks up options in one login module, given in the form of sasl.jaas.config (base/formats/jaas.h).
 *
 * Values are validated where they enter a configuration. One that Kafka would reject can still come from the metadata
 * log of an earlier release, and is then read leniently, so that it keeps its meaning. Nothing is kept or logged. */
#ifndef ACCESS_JAAS_H
#define ACCESS_JAAS_H
#include "base/arena.h"

/* The value of the option that is called prefix and name ("user_" and "alice"), in the arena. False: there is no such
 * option, the module cannot be read, or the arena is full. */
rk_must_use bool access_jaas_get(struct rk_str module, const char *prefix, struct rk_str name, struct rk_arena *,
    struct rk_str *value);
/* All options whose name begins with prefix, as "name=value" without the prefix, each followed by a byte 1. Null: the
 * arena is full. */
struct rk_str access_jaas_all(struct rk_str module, const char *prefix, struct rk_arena *);
#endif
