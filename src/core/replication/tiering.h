/* tiering.h - what tiered storage (src/tier) needs from the partitions. */
#ifndef CORE_TIERING_H
#define CORE_TIERING_H
#include "src/core/core.h"
#include "storage/tiered/tiered.h"

struct core_rewind;

/* How the core reaches remote records; observers.h has the partitions' changes. These must not touch the log. */
struct core_tiering {
	void (*offset_moved)(struct core_partition *); /* its leader has the next records only in remote storage */
	/* A follower has a new partition record (high is -1), or a fetch response with its leader's high watermark. */
	void (*followed)(struct core_partition *, bool electable, int64_t high);
	/* The topic has a new config. True: it stays tiered, although that lacks remote.storage.enable=true. */
	bool (*holds)(struct core_tiering *, const struct core_topic *);
	/* For core_rewind_tiered, with its errors. May lower the offset, and add the producers there. */
	enum rk_err (*prepare_rewind)(struct core_partition *, struct core_rewind *, bool asks_leader);
	enum rk_err (*find_mirrored)(struct core_partition *); /* for core_mirror_find_remote */
	struct st_remote_reader reader;                /* its argument is the partition */
};
void core_tiering_attach(struct core *, struct core_tiering *); /* before core_load; NULL before core_free */
void core_tiering_release(struct core_topic *);                 /* it is no longer held */

/* The controller does not know yet that this winner of an unclean election serves. It is told once the leader is
 * branching or no longer restoring. */
bool core_is_recovering(const struct core_partition *);
void core_set_restoring(struct core_partition *, bool restoring, bool branching);

/* The log start that no crash and no election from the ISR can undo. */
int64_t core_committed_start(const struct core_partition *);
int64_t core_elr_start(const struct core_partition *); /* the lowest that a member of the ELR may have (low.c) */
/* For a leader: no other replica has records from this offset on. INT64_MAX: one of them has not fetched since
 * since_ms, so it may have more than it has told. */
int64_t core_others_end(const struct core_partition *, int64_t since_ms);
bool core_delete_local_segment(struct core_partition *); /* st_log_delete_first */
/* st_log_rebuild for a follower, or for a leader that is being restored. If start equals end, the log is empty. */
rk_must_use enum rk_err core_rebuild(struct core_partition *, int64_t start, int64_t end, const struct st_epochs *,
    struct rk_str producers);

/* Log lines (events.c). */
void core_log_tiered_start(struct core_partition *, const char *reason); /* a literal */
void core_log_local_deletion(struct core_partition *, uint32_t segments);
void core_log_rebuilt(struct core_partition *);

/* --- for src/core */
void core_tiering_before_rules(struct core_topic *); /* it has its new config, and still its old rules */
void core_tiering_configured(struct core_topic *, const struct meta_view *);
#endif
