/* branch.h - the identity of a partition's current history (doc/internals/tiering.md#histories). No I/O.
 *
 * A history is named by the leader epoch in which it began. Its records are those of that epoch and later ones, and
 * those that it has inherited. So the leader epochs of a log or a segment tell whether it belongs to the history. */
#ifndef ST_REMOTE_BRANCH_H
#define ST_REMOTE_BRANCH_H
#include "storage/remote/descriptor.h"

enum { ST_BRANCH_EPOCHS = 32 };

/* The end of a log, and the leader epoch of its last record; -1 if that is unknown. */
struct st_tip {
	int32_t epoch;
	int64_t end;
};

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
	struct st_epoch epoch[ST_BRANCH_EPOCHS]; /* the last ones of the inherited records */
};

static inline bool
st_tip_precedes(struct st_tip a, struct st_tip b)
{
	return a.epoch != b.epoch ? a.epoch < b.epoch : a.end < b.end;
}

/* Adds the next epoch of a log, and forgets the oldest if there is no room. The branch's own epoch lowers its end. */
void st_branch_inherit(struct st_branch *, struct st_epoch);
/* The offset at which the history leaves a leader epoch; INT64_MAX: it does not. NULL stands for the first history. */
int64_t st_branch_epoch_end(const struct st_branch *, int32_t epoch);
/* The last record of the segment that belongs to the history. Its epoch is -1 if none does. */
struct st_tip st_branch_tip(const struct st_branch *, const struct st_remote_segment *);

/* Which stored records are current. Only a mirror's history needs more than the branch. */
struct st_kept {
	const struct st_branch *branch; /* NULL: all */
	/* A descriptor's branch says nothing about later segments, or those that end in later epochs. 0: no such limit. */
	int64_t written_ms, below_epoch;
	int32_t truncated_epoch;        /* of a truncation after the branch; or 0 */
	int64_t truncated_end;
	int32_t undone_epoch; /* that truncation has also dropped the records from this epoch on; or 0 */
};
struct st_tip st_kept_tip(const struct st_kept *, const struct st_remote_segment *); /* as st_branch_tip */
/* True if a log should rather continue from the first segment. */
bool st_kept_prefers(const struct st_kept *, const struct st_remote_segment *, const struct st_remote_segment *);

/* A JSON object with a checksum. It is the custom metadata of a barrier, and the descriptor's member "history". */
struct rk_str st_branch_write(const struct st_branch *, struct rk_arena *);
rk_must_use bool st_branch_read(const struct rk_json *, struct st_branch *); /* accepts NULL */
struct st_branch *st_branch_parse(struct rk_str);                            /* for rk_mem_put; NULL: it is none */
#endif
