/* bounds.h - the bounds of the metadata that ordinary clients can create. They apply with or without a policy.
 *
 * The active controller computes the usage from the image, so there is no count to keep. A check returns false with
 * *why in the plan's arena. Nothing that shrinks or keeps its size is refused. */
#ifndef META_POLICY_BOUNDS_H
#define META_POLICY_BOUNDS_H
#include "src/meta/policy/enforce.h"

struct rk_ledger;

/* What topics and partitions take on every node, without their logs. */
int64_t meta_topics_bytes(const struct meta_view *);
int64_t meta_tokens_bytes(const struct meta_view *, struct rk_ledger *);

/* topics and partitions: those that the request adds, and that are not in the view yet. */
rk_must_use bool meta_admit_partitions(struct meta_plan *, struct rk_str topic, int64_t topics, int64_t partitions,
    struct rk_str *why);
/* For CREATE and CONFIGURE: the size of the resulting configs. */
rk_must_use bool meta_admit_configs(struct meta_plan *, const struct meta_topic_change *, struct rk_str *why);
rk_must_use bool meta_admit_token(struct meta_plan *, const struct kp_delegation_token_record *);
#endif
