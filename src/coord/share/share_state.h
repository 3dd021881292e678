/* share_state.h - the share coordinator: what of a queue outlives its leader (KIP-932).
 *
 * The third kind on the coordinator runtime (coord.h), over __share_group_state. For each key (a group's partition) it
 * has a start offset and runs of offsets above it. A snapshot record replaces that, an update record is merged into it.
 * The topic is not compacted: the log is cut below the oldest snapshot that is still some key's last one, and keys that
 * lie idle get new snapshots so that it can be. */
#ifndef COORD_SHARE_STATE_H
#define COORD_SHARE_STATE_H
#include "src/coord/share/share.h"

#define COORD_SHARE_TOPIC "__share_group_state"

const struct coord_kind *coord_share_kind(void);

/* What a key's place in the topic is found by (coord_find): "group:topic id:partition". Null: the arena is over. */
struct rk_str coord_share_name(const struct coord_share_key *, struct rk_arena *);
/* The other way; the group is borrowed. False: it is no such name. */
rk_must_use bool coord_share_key_of(struct rk_str name, struct coord_share_key *);

/* One request for one key at its coordinator, in the asker's memory. */
struct coord_share_job {
	void (*done)(struct coord_share_job *);
	/* out */
	enum rk_err err;
	struct rk_str message;        /* a literal; null with RK_OK */
	struct coord_share_state got; /* READ, SUM; its runs are in the arena */
	/* share_state.c's */
	struct coord_write commit;
	bool waits;
};
/* Decides at once, in the shard of the key's name; state as in coord_share_ask, but its runs may overlap and be in any
 * order. True: done comes from the loop when what the answer rests on is committed. False: the answer is there. */
rk_must_use bool coord_share_do(struct coord_shard *, struct coord_share_job *, enum coord_share_what,
    const struct coord_share_key *, const struct coord_share_state *, struct rk_arena *);
void coord_share_job_fail(struct coord_share_job *, enum rk_err); /* it waits no more, and this is its answer */

/* --- share_state_runs.c. Runs are tidy when they ascend, do not overlap, and neighbours that touch differ. Where two
 * say something of one offset, the one with more deliveries counts, then the one with the higher state: so the order of
 * writes does not matter, nor does one that comes twice. */
struct coord_share_runs {
	struct coord_share_run *at;
	int32_t count;
};
/* Any runs, made tidy, without what lies below start (-1: all stays). None when the arena is over. */
struct coord_share_runs coord_share_tidy(const struct coord_share_run *, int32_t count, int64_t start,
    struct rk_arena *);
/* The same of two tidy rows together. */
struct coord_share_runs coord_share_merge(struct coord_share_runs, struct coord_share_runs, int64_t start,
    struct rk_arena *);
bool coord_share_is_tidy(struct coord_share_runs, int64_t start);
/* What a write leaves of a start offset and its count of finished records: neither goes back. */
void coord_share_advance(struct coord_share_state *, int64_t start, int32_t complete);

/* Between runs and the batches of any message or record, whose structs differ only in their names. */
#define COORD_SHARE_RUN(b) \
	((struct coord_share_run){ (b).first_offset, (b).last_offset, (b).delivery_count, (b).delivery_state })
#define COORD_SHARE_BATCH(b, r) \
	((b).first_offset = (r).first, (b).last_offset = (r).last, (b).delivery_count = (r).deliveries, \
	    (b).delivery_state = (r).state)
#endif
