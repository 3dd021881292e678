/* racks.h - min.insync.racks as the metadata has it, and the controller's rules for it.
 *
 * A leader commits nothing while its ISR spans too few racks (src/core/replication/racks.h). Replicas that leave such
 * an ISR have every committed record, so they become eligible leader replicas (ELR). That is safe only while the
 * leader and the controller agree that racks are missing. doc/internals/replication.md lists the rules that ensure it.
 *
 * A broker without broker.rack is in no rack. A minimum of 1 requires nothing. */
#ifndef META_RACKS_H
#define META_RACKS_H
#include "src/meta/meta.h"

#define META_MIN_RACKS "min.insync.racks"

/* The topic's value, else the dynamic cluster-wide default, else the fallback. */
int32_t meta_min_racks(const struct meta_view *, struct rk_str topic, int32_t fallback);
/* The number of racks that these brokers are registered in, but at most max. */
int32_t meta_racks_spanned(const struct meta_view *, const int32_t *broker, int32_t count, int32_t max);
bool meta_under_min_racks(const struct meta_view *, const struct kp_partition_record *, int32_t min_racks);

/* True if the target spans fewer racks than min.insync.racks, and fewer than the current brokers do. */
bool meta_loses_racks(const struct meta_plan *, struct rk_str topic, const int32_t *current, int32_t currents,
    const int32_t *target, int32_t targets);
/* True if the partition's ELR may depend on min.insync.racks. */
bool meta_has_rack_elr(const struct meta_view *, struct rk_str topic, const struct kp_partition_record *);
/* Before a record of min.insync.racks is added: empties the ELR of every partition that it allows to commit again. */
void meta_plan_rack_elrs(struct meta_plan *, const struct kp_config_record *);
/* After a record of that or of min.insync.replicas was added: completes the reassignments that need wait no longer. */
void meta_plan_waiting_reassignments(struct meta_plan *, const struct kp_config_record *);
#endif
