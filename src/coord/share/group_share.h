/* group_share.h - share groups (KIP-932), as the group coordinator keeps them.
 *
 * Such a group goes the way of one of consumers (group_consumer.h): a group epoch, and a target made for it. But a
 * partition may be read by several members, so nobody gives anything back: a member has its target with its next
 * heartbeat. Where the group stands in a partition is not kept here but by a share coordinator (share.h), and only
 * partitions that have such a state are assigned. A decision makes records, and only applying them changes the group.
 *
 *	record 10: what a member says    11: the group's epoch    13: a member's target    12: the epoch of the targets
 *	record 14: what a member has     15: the partitions whose state is being made, is there, is being deleted
 *
 * Record 15 is committed before a share coordinator is asked, so that no state is ever there of which the group does
 * not know; the answers are written into it afterwards. What happens between the two is a job, in memory alone. */
#ifndef COORD_GROUP_SHARE_H
#define COORD_GROUP_SHARE_H
#include "src/coord/group/assign.h"
#include "src/coord/group/group_in.h"
#include "src/coord/share/share_look.h"

typedef struct kp_share_group_member_metadata_value coord_sharer_says;

enum coord_share_record {
	COORD_SHARERS_MEMBER = 10, COORD_SHARERS_EPOCH, COORD_SHARERS_TARGET_EPOCH, COORD_SHARERS_TARGET, COORD_SHARERS_AT,
	COORD_SHARERS_STATES
};

struct coord_sharer {             /* a member */
	struct rk_node by_id;
	struct rk_list link;          /* in the group's members, in the order they came */
	struct coord_group *group;
	struct rk_str id;
	struct rk_str said;           /* the value of its record 10; null: only its other records were there */
	coord_sharer_says says;       /* out of that; the topics sorted, each once, in an allocation of their own */
	int32_t epoch, previous;
	struct coord_parts has, target;
	int64_t bytes;                /* its part of the group's charge */
	bool targeted;                /* there is a record of that */
	struct rk_timer session;      /* silence */
	uint64_t told_on;             /* the connection on which it was last told what it has; 0: not by this coordinator */
};

struct coord_share_states {       /* record 15 */
	struct coord_parts coming, ready;
	struct coord_parts going;     /* whole topics, as their partition 0 */
	/* 1 + the group epoch in which all offsets were a mirror's copies; 0: none; -1: they have been changed since. */
	int32_t mirrored_epoch;
};

struct coord_sharers {            /* what a group of this kind has more */
	struct coord_group *group;
	int32_t epoch, target_epoch;
	int64_t hash;                 /* of the topics that members are subscribed to, as they were */
	int64_t target_ms;            /* when the target was made; RK_LONG_AGO: never */
	struct rk_map by_id;
	struct rk_list members;
	int32_t count;
	struct rk_map names;          /* of coord_share_name */
	struct coord_share_states states;
	bool stated;                  /* there is a record of those */
	/* In memory alone. While neither topics nor states change, a heartbeat looks at none of them. */
	uint64_t seen;                /* core's hashes_changed when it last did */
	int64_t look_ms;              /* from when on it does all the same */
	int64_t pause_ms;             /* no state is made before: it has just failed */
	struct rk_list jobs;
	struct coord_share_watch *watch; /* the lag, for metrics; NULL: nobody has wanted it */
	int64_t bytes, watch_bytes;   /* parts of the group's charge: this struct with its maps and states; the watch */
};
struct coord_share_name {         /* a topic that members name; its bytes are behind it */
	struct rk_node node;
	struct rk_str name;
	int32_t uses;
};

/* --- group_share_log.c: the state, its records */
struct coord_sharers *coord_sharers_of(struct coord_group *); /* made when there is none */
void coord_sharers_free(struct coord_group *);
/* The share group of that name. make: a new one when there is none, which coord_sharers_undo takes back unless a record
 * of it was written. RK_GROUP_ID_NOT_FOUND, with words. */
rk_must_use enum rk_err coord_sharers_find(struct coord_groups *, struct rk_str name, bool make, struct rk_arena *,
    struct coord_sharers **, struct rk_str *why);
void coord_sharers_undo(struct coord_sharers *);
struct coord_sharer *coord_sharer_get(const struct coord_sharers *, struct rk_str id); /* of which it is known */
int32_t coord_share_names_sort(struct rk_str *name, int32_t count); /* each once; how many are left */
bool coord_sharer_names(const coord_sharer_says *, struct rk_str topic);
int64_t coord_sharers_bytes(const struct coord_group *); /* computed again */
/* By how much the group grows if a member says this, in a record with so many bytes; old is what it was, or NULL. */
int64_t coord_sharer_growth(const struct coord_sharers *, const struct coord_sharer *old, struct rk_str id,
    const coord_sharer_says *, int32_t record_bytes);
enum { COORD_SHARED_BYTES = 2 * sizeof(struct coord_part) }; /* a target's partition and the member's copy */
/* True: a record of one of these kinds, and it is applied. */
bool coord_sharers_apply(struct coord_groups *, int16_t type, const struct coord_entry *);
/* Topics that are gone are left out. */
struct kp_pair coord_sharers_states_record(const struct coord_group *, struct coord_share_states, struct rk_arena *);
int coord_sharers_tombstones(const struct coord_group *, struct kp_pair *, struct rk_arena *);
void coord_sharers_check(const struct coord_group *, bool dear);

/* A set into a message's list of topics with their partitions; each message has a type of its own. */
#define COORD_PARTS_PUT(list, parts, a)                                                                              \
	do {                                                                                                             \
		(list).at = rk_arena_get(a, (size_t)coord_parts_topics(parts) + 1, sizeof *(list).at);                       \
		(list).len = 0;                                                                                              \
		for (int32_t i_ = 0, to_; !(a)->over && i_ < (parts).count; i_ = to_, (list).len++) {                        \
			to_ = coord_parts_run(parts, i_);                                                                        \
			(list).at[(list).len].topic_id = (parts).at[i_].topic;                                                   \
			(list).at[(list).len].partitions.at = coord_parts_indexes(parts, i_, to_, a);                            \
			(list).at[(list).len].partitions.len = (a)->over ? 0 : to_ - i_;                                         \
		}                                                                                                            \
	} while (0)
/* Those of topics that are there; says not NULL: and that are named in it. */
struct coord_parts coord_share_parts_there(struct core *, struct coord_parts, const coord_sharer_says *says,
    struct rk_arena *);

/* --- group_share.c: heartbeats, timers */
void coord_sharers_start(struct coord_group *); /* the shard is loaded */

/* --- group_share_jobs.c: states are made and deleted */
/* What the states are when those of these partitions are to be made. */
struct coord_share_states coord_share_states_coming(const struct coord_sharers *, struct coord_parts,
    struct rk_arena *);
struct coord_parts coord_share_unasked(const struct coord_sharers *, struct coord_parts, struct rk_arena *);
int64_t coord_share_job_bytes(int32_t partitions);
int64_t coord_share_jobs_bytes(const struct coord_sharers *);
/* Has them made, once the record that says so, which was just written, is committed. */
void coord_share_initialize(struct coord_sharers *, struct coord_parts);
/* Jobs are given up, and who waits for one hears err. RK_OK: nobody is to be answered. */
void coord_sharers_end(struct coord_group *, enum rk_err);
enum rk_err coord_sharers_delete(struct coord_group *, struct coord_group_asker *);
bool coord_sharers_forget_gone(struct coord_group *); /* deleted topics; false: some are left for another time */

/* --- group_share_tell.c: what is told of such a group, and what others ask of it */
const char *coord_sharers_state(const struct coord_group *);
/* What the last look at the group's lag found, NULL: there was none; another one begins, of so many at most. */
const struct coord_share_look *coord_sharers_watch(struct coord_sharers *, int32_t most);
void coord_sharers_unwatch(struct coord_sharers *);
#endif
