/* branch.h - a partition's current branch (protocol/history.h), as the catalog and the descriptor store it. No I/O.
 * See doc/internals/tiering.md#histories. */
#ifndef ST_REMOTE_BRANCH_H
#define ST_REMOTE_BRANCH_H
#include "storage/remote/descriptor.h"

enum { ST_BRANCH_EPOCHS = 32 };

struct st_branch {
	int64_t leader_epoch;
	int64_t generation;     /* above that of the branch that its writer knew */
	int64_t log_start, end; /* of the inherited records */
	/* A leader has continued from the store after this record, so the transactions that were open have lost their
	 * markers; or zero. */
	int64_t continued_epoch, continued_end;
	struct st_restore_point restore; /* the latest one that this history has followed; or zero */
	struct rk_uuid segment;          /* that the operator has chosen for that restore */
	uint32_t epochs;
	struct kp_epoch epoch[ST_BRANCH_EPOCHS]; /* the last ones of the inherited records */
};

/* Adds the next epoch of a log, and forgets the oldest if there is no room. The branch's own epoch lowers its end. */
void st_branch_inherit(struct st_branch *, struct kp_epoch);
struct kp_history st_branch_history(const struct st_branch *); /* NULL has every record */

/* Which stored records are current. Only a mirror's history needs more than the branch. */
struct st_kept {
	const struct st_branch *branch; /* NULL: all */
	/* A descriptor's branch says nothing about later segments, or those that end in later epochs. 0: no such limit. */
	int64_t written_ms, below_epoch;
	struct kp_history truncation; /* a later branch, without entries; or zero */
};
/* The last record of the segment that is current. Its epoch is -1 if none is. */
struct kp_tip st_kept_tip(const struct st_kept *, const struct st_remote_segment *);
/* True if a log should rather continue from the first segment. */
bool st_kept_prefers(const struct st_kept *, const struct st_remote_segment *, const struct st_remote_segment *);

/* A JSON object with a checksum. It is the custom metadata of a barrier, and the descriptor's member "history". */
struct rk_str st_branch_write(const struct st_branch *, struct rk_arena *);
rk_must_use bool st_branch_read(const struct rk_json *, struct st_branch *); /* accepts NULL */
struct st_branch *st_branch_parse(struct rk_str);                            /* for rk_mem_put; NULL: it is none */
#endif
