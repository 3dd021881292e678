/* min_isr.h - min.insync.replicas as the metadata has it. src/config/replication/min_isr.h has the rule.
 *
 * The controller must not count with a higher value than a partition's leader, which would then commit records that
 * the ELR lacks. Where neither the topic nor the cluster has a value, leaders go by their files. So each broker
 * registers the value of its file, and the controller takes the lowest that a replica would use. */
#ifndef META_MIN_ISR_H
#define META_MIN_ISR_H
#include "src/config/replication/min_isr.h"
#include "src/meta/meta.h"

/* Its highest version is the file's value, or CONF_MIN_ISR_UNSET. It is never finalized. */
#define META_MIN_ISR_FEATURE "rookery.min.insync.replicas"

struct meta_candidates;

/* The number of replicas without those that a reassignment is adding. */
int32_t meta_replication_factor(const struct kp_partition_record *);
int32_t meta_topic_replication_factor(const struct meta_view *, struct rk_uuid topic); /* of its first partition */
/* What the topic or else the cluster has set; otherwise fallback. */
int32_t meta_min_isr_set(const struct meta_view *, struct rk_str topic, int32_t fallback);
/* What the broker goes by if neither has. */
int32_t meta_min_isr_of_broker(const struct meta_plan *, const struct kp_register_broker_record *);
/* The value with which the controller counts. */
int32_t meta_min_isr(const struct meta_plan *, const struct meta_candidates *, struct rk_str topic,
    const struct kp_partition_record *);
/* Stores the cluster-wide value that Kafka's nodes expect with the ELR. */
void meta_plan_cluster_min_isr(struct meta_plan *);
#endif
