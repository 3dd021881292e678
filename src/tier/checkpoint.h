/* checkpoint.h - keeps one shard of __remote_log_metadata in proportion to its live segments. */
#ifndef TIER_CHECKPOINT_H
#define TIER_CHECKPOINT_H
#include "src/tier/inside.h"

struct tier_checkpoint { /* all zero at first */
	struct st_restatement *writing;
	int32_t leader_epoch; /* in which that began */
	int64_t written_end;  /* of this broker's latest checkpoint, which may not be committed yet */
	bool paused;          /* until the next task interval, because an append has failed */
	int64_t seen_start;   /* of the latest complete checkpoint, in the previous task interval */
	int64_t rolled_start; /* the log start for which this replica has rolled its segment */
};

/* For a loaded shard: in each task interval, and after its leader has applied records. */
void tier_checkpoint_round(struct tier *, uint32_t shard, struct tier_checkpoint *);
void tier_checkpoint_continue(struct tier *, uint32_t shard, struct tier_checkpoint *);
void tier_checkpoint_cancel(struct tier_checkpoint *);

extern uint32_t tier_checkpoint_ratio; /* the records that a shard may have for each live item; tests lower it */
#endif
