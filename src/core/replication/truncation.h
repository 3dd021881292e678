/* truncation.h - applies the truncation that a mirror has recorded in the partition's metadata
 * (doc/internals/mirroring.md#truncating).
 *
 * While it is pending, no leader copies a record, and every leader applies it before it serves anybody. A stopped topic
 * can keep it for ever, but its own records have later epochs. */
#ifndef CORE_TRUNCATION_H
#define CORE_TRUNCATION_H
#include "protocol/mirror.h"
#include "src/core/core.h"

/* True if this replica may have records that a truncation has dropped, and must not serve consumers. */
bool core_truncation_hides(struct core_partition *);
/* Whether the store has what a truncation needs. One that is recorded, but impossible, keeps the partition offline. */
rk_must_use enum rk_err core_truncation_check(struct core_partition *, int64_t offset);
/* Before the leader requests a truncation: the source's producers below its offset, as st_producers_export has them. If
 * this leader's log is left empty, it inherits them before it serves anybody, also after a stop. An error means that
 * they are malformed. */
rk_must_use enum rk_err core_truncation_inherit(struct core_partition *, struct rk_str producers);

/* --- for src/core */
void core_truncation_init(struct core *);
void core_truncation_free(struct core *);
#endif
