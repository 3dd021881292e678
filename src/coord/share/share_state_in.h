/* share_state_in.h - what the files of the share coordinator know of each other. */
#ifndef COORD_SHARE_STATE_IN_H
#define COORD_SHARE_STATE_IN_H
#include "src/coord/inside.h"
#include "src/coord/share/share_state.h"

enum { COORD_SHARE_ARENA = 256 << 20 };

struct coord_share_record { /* what a snapshot says; an update has no state epoch and no times */
	int32_t snapshot_epoch;
	int64_t made_ms, written_ms; /* they differ when it is cold: written again only to let the log be cut */
	struct coord_share_state state;
};

struct coord_share_kept { /* one key */
	struct rk_node node;
	struct rk_list age;
	struct coord_share_key key;      /* its group is behind the struct */
	struct coord_share_record now;   /* the runs are tidy, and its own */
	struct rk_charge charge;
	int32_t room;                    /* for so many of them */
	int32_t leader_fence, state_fence; /* the highest epochs of any record: lower ones are refused */
	int32_t updates;                 /* since it was last due for a snapshot */
	int64_t snapshot_ms;             /* when its last snapshot was written, on the monotonic clock */
	int64_t offset;                  /* of its last snapshot: the log is needed from there on */
};

struct coord_share_home { /* a shard's state */
	struct coord_shard *shard;
	struct coord_all *all;
	struct rk_map keys;
	struct rk_list by_age;         /* of all keys, by ascending offset */
	uint32_t warm;                 /* keys whose last snapshot is not cold */
	int64_t end;                   /* behind the last record that was applied */
	struct coord_share_kept *last; /* changed last; NULL: it is gone */
	struct rk_arena scratch;       /* of one record that is applied */
	/* share_state_care.c's */
	struct rk_timer chill, prune, sweep;
	struct coord_write pruning;
	bool waits, chilling;
	int64_t cut, cut_end, cut_before; /* where the log is to begin, its end then, and the same a turn earlier */
};

/* --- share_state_log.c */
struct coord_share_kept *coord_share_get(const struct coord_share_home *, const struct coord_share_key *);
/* The size of a state that has room for so many runs, and the room that it makes for so many. */
int64_t coord_share_bytes(const struct coord_share_key *, int32_t room);
static inline int32_t
coord_share_room(int32_t runs)
{
	return runs + runs / 2;
}
void coord_share_apply(void *home, const struct coord_entry *);
void coord_share_drop(struct coord_share_home *, struct coord_share_kept *);
struct kp_pair coord_share_snapshot(const struct coord_share_key *, const struct coord_share_record *,
    struct rk_arena *);
struct kp_pair coord_share_update(const struct coord_share_key *, const struct coord_share_record *, struct rk_arena *);
struct kp_pair coord_share_tombstone(const struct coord_share_key *, struct rk_arena *);

static inline struct coord_share_runs
coord_share_runs_of(const struct coord_share_state *s)
{
	return (struct coord_share_runs){ (struct coord_share_run *)(uintptr_t)s->runs, s->count };
}

/* --- share_state_care.c */
void coord_share_care_init(struct coord_share_home *);
void coord_share_care(struct coord_share_home *); /* something was written, or loaded: the timers run */
void coord_share_care_topics(void *home);         /* some topic may be gone */
void coord_share_care_end(struct coord_share_home *);
#endif
