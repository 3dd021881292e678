/* store.h - how mirrors are stored in records that Apache Kafka keeps; for src/meta only.
 *
 * A mirror's definition is the cluster-wide broker configs rookery.mirror.NAME.KEY. A topic's state is up to nine
 * ClientQuotaRecords with the key controller_mutation_rate, whose values must be positive:
 *
 *	user                                         value
 *	rookery-mirror:ID:source:SOURCE_ID:MIRROR    1
 *	rookery-mirror:ID:state                      enum meta_mirror_state + 8 * boundary_epoch
 *	rookery-mirror:ID:fail-back                  fail_back_epoch
 *	rookery-mirror:ID:accept-loss                accept_loss_epoch
 *	rookery-mirror:ID:recover                    recover_epoch
 *	rookery-mirror:ID:undo                       undo_epoch
 *	rookery-mirror:ID:aligned, ...:lagged        1
 *	rookery-mirror:ID:unconfirmed                1
 *
 * A topic belongs to a mirror only if it has the first two. ID is the topic ID in hexadecimal, so that the rows are
 * sorted by it. It ends at byte 47, and the image's keys keep that much even of a long user name.
 *
 * A mirror's notes are records of the same kind:
 *
 *	rookery-mirror:note:MIRROR:deleted:TOPIC     1 + the first 48 bits of SOURCE_ID; the stopped topic was deleted
 *	rookery-mirror:note:MIRROR:rookery           1; the source is rookery
 *	rookery-mirror:note:MIRROR:group:DIGEST      1 + 48 bits of a digest of the last value that both clusters had for
 *	                                             a group's config. DIGEST covers the group and the key
 *	rookery-mirror:note:MIRROR:switched:ID       see switched.h; the IDs of notes are in base64
 *	rookery-mirror:note:MIRROR:stale:INDEX:ID    likewise
 *	rookery-mirror:note:MIRROR:failed-back:ID    likewise
 *	rookery-mirror:note:MIRROR:behind:[INDEX:]ID see behind.h
 *	rookery-mirror:note:MIRROR:copied:ID         the bits of the topic's copied defaults (defaults.h)
 *	rookery-mirror:note:MIRROR:default:KEY       a digest of the coordinator's own default
 *
 * A copied ACL is an ordinary AccessControlEntryRecord whose ID is not random. Its first 8 bytes are a digest of the
 * mirror's name and the source's cluster ID, and the other 8 a digest of those bytes and the ACL (acls.c). */
#ifndef META_MIRROR_STORE_H
#define META_MIRROR_STORE_H
#include "src/meta/image.h"
#include "src/meta/mirror.h"

struct kp_incremental_alter_configs_req;
struct kp_incremental_alter_configs_res;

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

/* --- notes.c */
void meta_mirror_plan_topic_deleted(struct meta_plan *, struct rk_str topic, struct rk_uuid id); /* before it is */
void meta_mirror_plan_undelete(struct meta_plan *, struct rk_str mirror, struct rk_str topic);
void meta_mirror_plan_source_is_rookery(struct meta_plan *, struct rk_str mirror);
bool meta_mirror_is_shared_config(const struct meta_view *, struct rk_str mirror, struct rk_str group,
    struct conf_pair);
void meta_mirror_plan_shared_config(struct meta_plan *, struct rk_str mirror, struct rk_str group, struct conf_pair);
void meta_mirror_plan_drop_notes(struct meta_plan *, struct rk_str mirror);
void meta_mirror_plan_switch_epoch(struct meta_plan *, const struct meta_mirror_topic *, int32_t epoch);
void meta_mirror_plan_stale_fail_back(struct meta_plan *, const struct meta_mirror_topic *, int32_t epoch);
void meta_mirror_plan_stale_groups(struct meta_plan *, const struct meta_mirror_topic *, const int64_t *,
    int32_t count);
void meta_mirror_plan_copied_defaults(struct meta_plan *, const struct meta_mirror_topic *, uint8_t bits);
/* Leaves the stale groups and their fail-back, which an undone stop needs. */
void meta_mirror_plan_drop_topic_notes(struct meta_plan *, const struct meta_mirror_topic *);
bool meta_mirror_is_local_default(const struct meta_view *, struct rk_str mirror, const char *key, int64_t digest);
void meta_mirror_plan_local_default(struct meta_plan *, struct rk_str mirror, const char *key, int64_t digest);

/* --- defaults.c: a copied default is redundant if it equals this cluster's. */
struct meta_mirror_digests;
uint64_t meta_mirror_policy_bits(uint8_t defaults);
void meta_mirror_plan_local_defaults(struct meta_plan *, struct rk_str mirror, const int64_t *digests, int32_t count);
bool meta_mirror_is_redundant_default(const struct meta_view *, struct rk_str topic, struct rk_str key);
void meta_mirror_plan_drop_defaults(struct meta_plan *, struct rk_str topic, const struct meta_mirror_topic *,
    const struct meta_mirror_digests *basis);

/* --- group_configs.c */
rk_must_use enum rk_err meta_mirror_update_groups(struct meta_plan *, const struct kp_update_mirror_topics_req *,
    struct kp_update_mirror_topics_res *, struct rk_str *why);

/* --- acls.c */
rk_must_use enum rk_err meta_mirror_update_acls(struct meta_plan *, const struct kp_update_mirror_topics_req *,
    const struct conf_mirror *, struct kp_update_mirror_topics_res *, struct rk_str *why);
/* Turns a copy into a local ACL, which no mirror removes. The strings must not be the view's. */
void meta_mirror_plan_disown(struct meta_plan *, struct kp_access_control_entry_record);
/* RK_THROTTLING_QUOTA_EXCEEDED: it has turned only some of them, so that the controller is not blocked for long. */
rk_must_use enum rk_err meta_mirror_plan_disown_all(struct meta_plan *, struct rk_str mirror, bool validate_only,
    struct rk_str *why);
/* From ../acls.c: the checks of CreateAcls, and an ACL without its ID as the key of a set. */
rk_must_use enum rk_err meta_acl_check(const struct meta_plan *, const struct kp_access_control_entry_record *,
    struct rk_str *why);
struct rk_str meta_acl_key(const struct kp_access_control_entry_record *, struct rk_arena *);

/* --- configs.c: refuses the change of a topic config that the topic's mirror copies. A null value removes it. */
rk_must_use enum rk_err meta_mirror_check_config(struct meta_plan *, struct rk_str topic, struct conf_pair change,
    struct rk_str *why);
bool meta_mirror_raises_min_isr(struct meta_plan *, struct rk_str topic, struct conf_pair change); /* or keeps it */
/* An operator has changed this key. If it sets the retention, that ends the topic's `unconfirmed`. */
void meta_mirror_plan_confirm(struct meta_plan *, struct rk_str topic, struct rk_str key);
/* From ../configs.c: IncrementalAlterConfigs without that check. It must not lower min.insync.replicas. */
void meta_alter_mirrored_configs(struct meta_plan *, const struct kp_incremental_alter_configs_req *,
    struct kp_incremental_alter_configs_res *, uint8_t copied_defaults);

/* --- epochs.c */
int32_t meta_mirror_highest_epoch(struct meta_plan *, const struct meta_topic *); /* of its partitions; at least 0 */
int32_t meta_mirror_first_epoch(const struct meta_plan *, struct rk_uuid topic);  /* of a partition that a user adds */
void meta_mirror_plan_epoch(struct meta_plan *, struct kp_partition_record *, int32_t epoch);
/* Raises each partition's leader epoch by one, or to at_least if that is higher. */
void meta_mirror_plan_epochs(struct meta_plan *, const struct meta_topic *, int32_t at_least);
/* Stores the state and raises the epochs as above, in one group and in the safe order. */
void meta_mirror_plan_transition(struct meta_plan *, const struct meta_topic *, const struct meta_mirror_topic *,
    int32_t at_least);
/* The leader epoch that a partition's leader has requested, with what it records. */
struct kp_update_mirror_topics_req_topics_partitions;
void meta_mirror_plan_raise(struct meta_plan *, struct kp_partition_record *, int8_t operation,
    const struct kp_update_mirror_topics_req_topics_partitions *);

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
