/* store.h - how mirrors are stored in records that Apache Kafka keeps; for src/meta only.
 *
 * A mirror's definition is the cluster-wide broker configs rookery.mirror.NAME.KEY. A topic's state is up to six
 * ClientQuotaRecords with the key controller_mutation_rate, whose values must be positive:
 *
 *	user                                         value
 *	rookery-mirror:ID:source:SOURCE_ID:MIRROR    1
 *	rookery-mirror:ID:state                      enum meta_mirror_state + 8 * boundary_epoch
 *	rookery-mirror:ID:fail-back                  fail_back_epoch
 *	rookery-mirror:ID:accept-loss                accept_loss_epoch
 *	rookery-mirror:ID:aligned, ...:lagged        1
 *
 * A topic belongs to a mirror only if it has the first two. ID is the topic ID in hexadecimal, so that the rows are
 * sorted by it. It ends at byte 47, and the image's keys keep that much even of a long user name. */
#ifndef META_MIRROR_STORE_H
#define META_MIRROR_STORE_H
#include "src/meta/image.h"
#include "src/meta/mirror.h"

#define META_MIRROR_USER_PREFIX "rookery-mirror:"
/* Sets *why and evaluates to the error. */
#define META_MIRROR_FAIL(arena, why, err, ...) (*(why) = rk_arena_print(arena, __VA_ARGS__), (err))

/* --- topic_state.c */
/* Adds the records that differ from the stored state. META_MIRROR_NONE removes them all. */
void meta_mirror_plan_state(struct meta_plan *, const struct meta_mirror_topic *);
void meta_mirror_plan_forget(struct meta_plan *, struct rk_uuid topic);
/* Removes the states of topics that a controller without mirroring has deleted. */
void meta_mirror_plan_cleanup(struct meta_plan *);

/* --- definition.c */
rk_must_use enum rk_err meta_mirror_check_name(struct rk_str name, struct rk_str *why);
rk_must_use enum rk_err meta_mirror_not_found(struct rk_str name, struct rk_arena *, struct rk_str *why);
rk_must_use enum rk_err meta_mirror_check_source_id(struct meta_plan *, struct rk_str cluster_id, struct rk_str *why);
/* Adds a record unless the setting already has this value. A null value removes it. */
void meta_mirror_plan_setting(struct meta_plan *, struct rk_str mirror, struct rk_str key, struct rk_str value);
void meta_mirror_plan_delete(struct meta_plan *, struct rk_str mirror);

/* --- epochs.c */
int32_t meta_mirror_highest_epoch(struct meta_plan *, const struct meta_topic *); /* of its partitions; at least 0 */
int32_t meta_mirror_first_epoch(const struct meta_view *, struct rk_uuid topic);  /* of a partition that a user adds */
void meta_mirror_plan_epoch(struct meta_plan *, struct kp_partition_record *, int32_t epoch);
/* Raises each partition's leader epoch by one, or to at_least if that is higher. */
void meta_mirror_plan_epochs(struct meta_plan *, const struct meta_topic *, int32_t at_least);
/* Stores the state and raises the epochs as above, in one group and in the safe order. */
void meta_mirror_plan_transition(struct meta_plan *, const struct meta_topic *, const struct meta_mirror_topic *,
    int32_t at_least);

/* --- nodes.c: a node is capable if it has registered with META_MIRROR_FEATURE. False from a check: *why is set. */
bool meta_mirror_broker_capable(const struct kp_register_broker_record *);
bool meta_mirror_check_voters(struct meta_plan *, struct rk_str *why);
bool meta_mirror_check_replicas(struct meta_plan *, const struct meta_candidates *, const int32_t *id, int32_t count,
    struct rk_str *why);
bool meta_mirror_check_broker(struct meta_plan *, const struct kp_broker_registration_req *, struct rk_str *why);
/* A refusal also removes the feature from a stored registration with the same ID. */
bool meta_mirror_check_controller(struct meta_plan *, const struct kp_controller_registration_req *,
    struct rk_str *why);

/* --- actions.c: STOP, PAUSE, RESUME and RECOVER. Nothing is written after an error. */
rk_must_use enum rk_err meta_mirror_act_on_topics(struct meta_plan *, const struct kp_alter_mirror_req *,
    struct kp_alter_mirror_res *, struct rk_str *why);
#endif
