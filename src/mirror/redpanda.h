/* redpanda.h - where a Redpanda source differs from Kafka (doc/migration.md#from-redpanda). */
#ifndef MIRROR_REDPANDA_H
#define MIRROR_REDPANDA_H
#include "base/str.h"

#define MIRROR_REDPANDA_ROLE "RedpandaRole:" /* a type of principal */
/* The beginning of a transaction takes an offset, and is not returned. So many may begin together. */
enum { MIRROR_REDPANDA_GAP_MAX = 1000 };

bool mirror_is_redpanda(struct rk_str cluster_id);
/* A source's value of a topic config, as it is written here. Only values that are invalid in Kafka change. */
struct rk_str mirror_redpanda_value(struct rk_str key, struct rk_str value);
#endif
