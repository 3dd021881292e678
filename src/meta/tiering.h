/* tiering.h - the controller's part of tiered storage (doc/internals/tiering.md). */
#ifndef META_TIERING_H
#define META_TIERING_H
#include "protocol/gen/restore_topic.h"
#include "src/meta/meta.h"

void meta_restore_topic(struct meta_plan *, const struct kp_restore_topic_req *, struct kp_restore_topic_res *);

/* --- for src/meta */
/* Why the topic cannot be deleted; null if it can. */
struct rk_str meta_tiering_needs(struct meta_plan *, struct rk_str topic);
/* topics.c: CreateTopics for one topic, with this ID and leader epoch. */
rk_must_use enum rk_err meta_create_topic_as(struct meta_plan *, const struct kp_create_topics_req *, struct rk_uuid id,
    int32_t leader_epoch, struct rk_str *why);
#endif
