/* rollback.h - keeps a leader epoch from going back (doc/internals/replication.md#rolled-back-metadata).
 *
 * A partition is outdated while its leader epoch is below one that its records have. Its leader then appends nothing,
 * and its followers truncate nothing, until the metadata has caught up or the controller has raised the epoch. */
#ifndef CORE_ROLLBACK_H
#define CORE_ROLLBACK_H
#include "protocol/history.h"
#include "src/core/core.h"

static inline bool
core_epoch_outdated(const struct core_partition *p)
{
	return p->leader_epoch < p->status.min_epoch;
}

/* These two return core_epoch_outdated. The second loads the epochs of an open log, and opens none. */
bool core_require_epoch(struct core_partition *, int32_t min_epoch);
bool core_require_log_epoch(struct core_partition *);
/* True once after a partition has become outdated. */
bool core_take_outdated(struct core *);
/* The controller cannot raise epochs, so the partition goes on in its present one, as in Kafka. A tiered one stays
 * outdated, because only epochs tell the histories in its store apart. */
void core_concede_epoch(struct core_partition *);
/* True if the reader's last record has its epoch from another leader than this leader's log. */
bool core_epoch_is_reused(struct core_partition *, struct kp_tip reader);
#endif
