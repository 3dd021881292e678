/* racks.h - min.insync.racks on a broker.
 *
 * While a partition is under_min_racks, its leader rejects acks=all and its high watermark does not advance. A follower
 * outside the ISR then catches up at full speed. The flag changes only with the metadata, so appends and fetches count
 * no racks.
 *
 * The ISR, the racks and the minimum are all read from one view. A mix of older and newer values could commit records
 * that the eligible leader replicas lack (src/meta/racks/racks.h). */
#ifndef CORE_RACKS_H
#define CORE_RACKS_H
#include "src/config/replication/min_isr.h"
#include "src/config/topic.h"
#include "src/core/core.h"

static inline int32_t
core_min_isr(const struct core_partition *p)
{
	return conf_min_isr(p->topic->conf->min_insync_replicas, p->factor);
}

/* True if the ISR has too few replicas or racks to commit records. */
static inline bool
core_isr_insufficient(const struct core_partition *p)
{
	return p->under_min_racks || p->isr < rk_min(core_min_isr(p), p->replicas);
}

/* Call before core_lead, with the view's record of the partition. */
void core_racks_on_partition(struct core_partition *, const struct meta_view *, const struct kp_partition_record *);
/* The topic's configs or a broker's rack have changed. May advance high watermarks. */
void core_racks_refresh(struct core_topic *, const struct meta_view *);
/* The error message for a producer, in the arena. */
struct rk_str core_racks_refusal(const struct core_partition *, struct rk_arena *);
#endif
