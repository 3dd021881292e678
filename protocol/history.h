/* history.h - a partition's history: which leader wrote which offsets (doc/internals/controller.md#histories). Pure.
 *
 * A history is a list of entries, one for each leader epoch. An entry forks from the one before it, its parent, at the
 * offset of its first record. One leader writes all records of an epoch, and only appends. So two histories that share
 * an entry also share its ancestors, and are equal until the first of them leaves that entry.
 *
 * A rollback of the metadata can give two leaders the same epoch, so an entry also has an ID. Entries are the same if
 * their epochs are, unless both IDs are known and differ. */
#ifndef KP_HISTORY_H
#define KP_HISTORY_H

struct kp_epoch {
	int32_t epoch;
	int64_t start;
	uint32_t id; /* 0: unknown */
};

/* The end of a history, and the leader epoch of its last record; -1 if that is unknown. */
struct kp_tip {
	int32_t epoch;
	int64_t end;
	uint32_t id;
};

enum kp_history_kind {
	/* A leader's choice of the records to continue from. It also has all records from own_epoch on, and those of
	 * earlier epochs than its first entry's, up to that entry. So a zeroed one has every record. */
	KP_HISTORY_BRANCH,
	KP_HISTORY_REPORT, /* the last entries of a log; an epoch also has the records that were deleted from its beginning */
	KP_HISTORY_LOG,    /* an epoch has no records below its start, because a rollback may have used it twice */
};

struct kp_history {
	enum kp_history_kind kind;
	uint32_t count;
	const struct kp_epoch *entry; /* ascending in both fields; borrowed */
	int64_t start, end;
	int32_t own_epoch;     /* of a branch */
	int32_t dropped_epoch; /* a branch has inherited no record from this epoch on; 0: no such limit */
};

static inline bool
kp_ids_differ(uint32_t a, uint32_t b)
{
	return a != 0 && b != 0 && a != b;
}

static inline bool
kp_tip_precedes(struct kp_tip a, struct kp_tip b)
{
	return a.epoch != b.epoch ? a.epoch < b.epoch : a.end < b.end;
}

/* The last entry that is not above the epoch, and its end. If there is none: -1, and where the entries begin. */
struct kp_tip kp_history_epoch_end(struct kp_history, int32_t epoch);
/* True if the history continues a log with this tip. */
bool kp_history_contains(struct kp_history, struct kp_tip);
/* The last record of the log that the other history has too. If there is none: -1, and the log's start. */
struct kp_tip kp_history_fork(struct kp_history log, struct kp_history other);

/* --- Entries that skip leader epochs
 *
 * A promotion makes a copy writable: a mirror stops, or a topic is restored from the object store. The producers before
 * it are another cluster's. Only the gap between the epochs records that, so it survives wherever the batches do. */

/* The first epoch that nobody can know yet, if this is the highest known one. -1: too few epochs are left. */
int32_t kp_history_boundary(int32_t highest);
/* The epoch of a promotion after that boundary. With an ID, different clusters almost always get different ones. */
int32_t kp_history_promote(int32_t boundary, const char *cluster_id);
/* True if a promotion lies between the epochs. From epoch 0, that is whether there has ever been one. */
bool kp_history_promoted(int32_t from, int32_t to);
/* The last epoch that precedes a promotion for this leader, and that no other leader uses. Negative: there is none. */
int32_t kp_history_closing_epoch(int32_t leader_epoch);
/* An epoch above all that precede the latest promotion, which later elections rarely change; or 0. */
int32_t kp_history_promotion_floor(int32_t leader_epoch);
/* The epoch that follows a rollback of the metadata, if records need min_epoch. 0: none is needed, or allowed. */
int32_t kp_history_after_rollback(int32_t leader_epoch, int32_t min_epoch);
#endif
