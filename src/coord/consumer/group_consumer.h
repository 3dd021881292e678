/* group_consumer.h - groups of consumers (KIP-848), as the coordinator keeps them.
 *
 * A group of this kind has, beside what every group has (group_in.h), members that say what they are subscribed to,
 * a group epoch that rises with every change of that, a target assignment made for an epoch, and for each member where
 * it stands on the way there. All of it is in records: a decision reads the state, makes records (a turn), writes
 * them, and only applying them changes the state, so that a coordinator which loads them has the same. In memory alone
 * are timers and when topics were last looked at.
 *
 *	record 5: what a member says    3: the group's epoch    7: a member's target    6: the epoch of the targets
 *	record 8: where a member stands    16: the topics that a regular expression has matched
 *
 * Members of the classic protocol may be in such a group (group_consumer_classic.c): they are told of it in
 * JoinGroup's, SyncGroup's and Heartbeat's words. */
#ifndef COORD_GROUP_CONSUMER_H
#define COORD_GROUP_CONSUMER_H
#include "src/coord/group/assign.h"
#include "src/coord/group/group_in.h"
#include "src/coord/group/rebalance.h"
#include "src/coord/consumer/regex.h"

typedef struct kp_consumer_group_member_metadata_value coord_consumer_says;

enum coord_consumer_state {
	COORD_CONSUMER_STABLE,        /* it has what it was given with its epoch */
	COORD_CONSUMER_UNREVOKED,     /* it is to give something back, and has not said that it has */
	COORD_CONSUMER_UNRELEASED     /* something of its target is still another's */
};
enum { COORD_CONSUMER_LEFT = -1, COORD_CONSUMER_AWAY = -2 }; /* epochs: it leaves; static: it will be back */

struct coord_consumer_at {        /* where a member stands */
	int32_t epoch, previous;
	int8_t state;
	struct coord_parts has, leaves; /* what it may read; what it is to give back */
};

struct coord_consumer {           /* a member */
	struct rk_node by_id;
	struct rk_list link;          /* in the group's members, in the order they came */
	struct coord_group *group;
	struct rk_str id;
	coord_consumer_says says;
	void *kept;                   /* what says points to: one allocation */
	struct coord_consumer_at at;
	struct coord_parts target;
	struct rk_timer session;      /* silence */
	struct rk_timer slow;         /* a revocation, or a classic member's join or sync, that takes too long */
	uint64_t told_on;             /* the connection on which it was last told what it has; 0: not by this coordinator */
	int64_t says_bytes, bytes;    /* of kept; its part of the group's charge, with that */
	bool known;                   /* a record has said what it says; else only its other records were there */
};

struct coord_pattern {            /* a regular expression that members are subscribed by */
	struct rk_list link;
	struct rk_str text;
	struct rk_str *topic;         /* the topics it matches, sorted; one allocation with their bytes */
	int32_t topics;
	int64_t ms;                   /* when they were found */
	int64_t bytes;                /* its part of the group's charge */
	int32_t users;                /* members that are subscribed by it */
	uint64_t seen;                /* core's topics_changed when they were found; 0: not in this life */
};

struct coord_consumers {          /* what a group of this kind has more */
	struct coord_group *group;
	int32_t epoch, target_epoch;
	int64_t hash;                 /* of the topics that members are subscribed to, as they were */
	int64_t target_ms;            /* when the target was made; RK_LONG_AGO: never */
	struct rk_map by_id;
	struct rk_list members;
	int32_t count;
	struct rk_map owners;         /* partition -> the member that has it, or has not given it back */
	struct rk_map names;          /* topic -> by how many members it is named */
	struct rk_list patterns;
	int64_t bytes;                /* the part of the group's charge that is for this struct and its maps */
	uint64_t seen;                /* core's hashes_changed when the hash was made; 0: not in this life */
};

/* --- group_consumer_log.c: the state, its records */
struct coord_consumers *coord_consumers_of(struct coord_group *); /* made when there is none */
void coord_consumers_free(struct coord_group *);
struct coord_consumer *coord_consumer_get(const struct coord_consumers *, struct rk_str id);
struct coord_consumer *coord_consumer_static(const struct coord_consumers *, struct rk_str instance);
struct coord_consumer *coord_consumer_owner(const struct coord_consumers *, struct rk_uuid topic, int32_t index);
struct coord_pattern *coord_consumer_pattern(const struct coord_consumers *, struct rk_str text);
bool coord_consumer_named(const struct coord_consumers *, struct rk_str topic);
/* Walks the topics that members name, each with how often: *at NULL first; null at the end. */
struct rk_str coord_consumer_names(const struct coord_consumers *, const struct rk_node **at, int32_t *uses);
bool coord_consumer_classic(const struct coord_consumer *);
int64_t coord_consumers_bytes(const struct coord_group *); /* computed again */
/* By how much the group grows if a member says this; old is what it was, or NULL. */
int64_t coord_consumer_growth(const struct coord_consumers *, const struct coord_consumer *old, struct rk_str id,
    const coord_consumer_says *);
int64_t coord_pattern_bytes(struct rk_str text, const struct rk_str *topic, int32_t topics);
/* For each partition of a target: it, the member's copy and the owner's entry. So reconciling needs no further room. */
enum { COORD_ASSIGNED_BYTES = 2 * sizeof(struct coord_part) + 64 };
/* True: a record of one of these kinds (types 3 to 8 and 16), and it is applied. */
bool coord_consumer_apply(struct coord_groups *, int16_t type, const struct coord_entry *);
/* Records; a null value of a struct: a tombstone. */
struct kp_pair coord_consumer_member_record(const struct coord_group *, struct rk_str id, const coord_consumer_says *,
    struct rk_arena *);
struct kp_pair coord_consumer_epoch_record(const struct coord_group *, int32_t epoch, int64_t hash, struct rk_arena *);
struct kp_pair coord_consumer_target_record(const struct coord_group *, struct rk_str id, const struct coord_parts *,
    struct rk_arena *);
/* epoch -1: a tombstone. */
struct kp_pair coord_consumer_target_epoch_record(const struct coord_group *, int32_t epoch, int64_t ms,
    struct rk_arena *);
struct kp_pair coord_consumer_at_record(const struct coord_group *, struct rk_str id, const struct coord_consumer_at *,
    struct rk_arena *);
struct kp_pair coord_consumer_pattern_record(const struct coord_group *, struct rk_str text, const struct rk_str *topic,
    int32_t topics, int64_t ms, struct rk_arena *);
/* Tombstones of a member (three); of a group that has nobody (6, 4, 3). */
int coord_consumer_tombstones(const struct coord_group *, struct rk_str id, struct kp_pair *, struct rk_arena *);
int coord_consumers_tombstones(const struct coord_group *, struct kp_pair *, struct rk_arena *);

/* --- group_conf.c: what a group may have configured for itself (in inside.h: how the core hears of it) */
struct coord_group_times {
	int32_t session_ms, heartbeat_ms, assignment_ms;
};
struct coord_group_times coord_group_times(const struct coord_all *, struct rk_str group);

/* --- group_consumer_turn.c: one decision, from what a member says to the records */
struct coord_turn {
	struct coord_group *group;
	struct coord_group_asker *asker; /* whose heartbeat it is; NULL: nobody's */
	struct coord_consumers *k;
	struct rk_arena *arena;
	struct kp_pair *record;
	int32_t records;
	uint32_t room;
	/* the member it is about; id null: none */
	struct rk_str id;
	struct coord_consumer *old;    /* as it is; NULL: it comes new */
	struct coord_consumer *gone;   /* who leaves, or whose place it takes */
	coord_consumer_says says;      /* as it will be: begin with a copy of what it is */
	struct coord_consumer_at at;
	const coord_consumer_says *said; /* before; NULL: nothing */
	struct coord_consumer_at was;  /* before, when placed */
	bool placed;
	struct coord_parts target;
	int32_t epoch, target_epoch;   /* of the group, as they will be */
	bool changed;                  /* the member's topics are others now */
	bool bump;                     /* the group's epoch is to rise in any case */
	bool too_complex;              /* the member's regular expression cannot be matched, so it is refused */
	/* inside */
	struct rk_str pattern;         /* one that was matched in this turn, with its topics */
	struct rk_str *pattern_topic;
	int32_t pattern_topics;
	struct coord_assign_topic *topic; /* the table of topics; NULL: not made yet */
	int32_t topics;
	int64_t growth;                /* in bytes, of what has been admitted */
	bool downgrades;               /* a classic group comes out of it */
	const struct coord_cause *removal; /* for the log: why members are removed; NULL: none is */
};
void coord_turn_begin(struct coord_turn *, struct coord_group *, struct rk_arena *);
void coord_turn_member(struct coord_turn *, struct coord_consumer *); /* it is about this one */
void coord_turn_put(struct coord_turn *, struct kp_pair);
/* It is about a new one that takes the place of this static one. */
void coord_turn_replace(struct coord_turn *, struct coord_consumer *, struct rk_str id);
/* Whether there is room for what the member says. An error of coord_group_admit or RK_GROUP_MAX_SIZE_REACHED,
 * with *why unless that is NULL. */
rk_must_use enum rk_err coord_turn_admit(struct coord_turn *, struct rk_str *why);
/* The member says says from now on. */
void coord_turn_subscribe(struct coord_turn *);
/* It goes: tombstones. The rest of the turn sees the group without it. */
void coord_turn_leave(struct coord_turn *, struct coord_consumer *);
/* Regular expressions are matched again when topics have come and gone since. */
void coord_turn_refresh(struct coord_turn *);
/* The hash of all topics that these name, and how many partitions these have. */
int64_t coord_turn_hash(struct coord_turn *, const coord_consumer_says *const *says, int32_t count,
    int64_t *partitions);
void coord_turn_epoch(struct coord_turn *);  /* the group's epoch rises when there is reason to */
/* What the group's members want most; t NULL: as it is. */
struct rk_str coord_consumer_assignor(const struct coord_turn *, const struct coord_consumers *);
void coord_turn_target(struct coord_turn *); /* a new target assignment, when it is due */
/* The member goes on towards its target. owned: what it says it has; NULL: it has not said. */
void coord_turn_reconcile(struct coord_turn *, const struct coord_parts *owned);
void coord_turn_seen(struct coord_turn *);
/* Writes and applies the records; w as for coord_shard_write. */
rk_must_use enum rk_err coord_turn_write(struct coord_turn *, struct coord_write *w);

/* --- group_consumer.c: heartbeats, timers */
struct kp_consumer_group_heartbeat_req;
struct kp_consumer_group_heartbeat_res;
void coord_consumer_alive(struct coord_consumer *);          /* a sign of life: its session begins anew */
/* The member stands otherwise now: a revocation has so long, or there is none. */
void coord_consumer_watch(struct coord_consumer *);
void coord_consumers_start(struct coord_group *);            /* the shard is loaded */
void coord_consumer_hurry(struct coord_consumer *);          /* its next step has as long as its rebalances may take */
void coord_consumer_names_set(coord_consumer_says *, const struct rk_str *name, int32_t len, struct rk_arena *);
/* A new group of consumers when this turn came to nothing: as it was. */
void coord_consumer_undo(struct coord_group *);
/* A turn in which members go, with what follows for the group; false: it could not be written. */
rk_must_use enum rk_err coord_consumer_remove(struct coord_group *, struct coord_consumer *const *, int32_t count,
    enum coord_cause_kind, struct rk_str client_reason, struct coord_write *w);
const char *coord_consumers_state(const struct coord_group *);
void coord_consumers_check(const struct coord_group *, bool dear);

/* --- group_consumer_classic.c: between the two protocols */
/* A group of another kind becomes one of these; the turn begins anew. RK_GROUP_ID_NOT_FOUND: it may not (why: in
 * Kafka's words). Others: it could not be written. */
rk_must_use enum rk_err coord_consumer_upgrade(struct coord_turn *, struct rk_str *why);
/* When only classic members are left without these, with the turn's own: true: the turn makes a classic group of it. */
bool coord_consumer_downgrade(struct coord_turn *, struct coord_consumer *const *gone, int32_t count);
/* It is written, and its members are to join again. */
void coord_consumer_downgraded(struct coord_groups *, struct rk_str name);
struct kp_join_group_req;
bool coord_consumer_join(struct coord_group *, struct coord_group_asker *, const struct kp_join_group_req *,
    struct kp_join_group_res *);
bool coord_consumer_sync(struct coord_group *, struct coord_group_asker *, const struct kp_sync_group_req *,
    struct kp_sync_group_res *);
bool coord_consumer_classic_heartbeat(struct coord_group *, const struct kp_heartbeat_req *, struct kp_heartbeat_res *);
bool coord_consumer_classic_leave(struct coord_group *, struct coord_group_asker *, const struct kp_leave_group_req *,
    struct kp_leave_group_res *);

/* --- group_consumer_tell.c: what others ask of such a group */
/* May this member (id, epoch) commit offsets now? For its partitions see coord_consumer_may_commit_part. */
enum rk_err coord_consumer_may_commit(const struct coord_group *, struct rk_str id, int32_t epoch, int16_t version,
    bool in_txn);
/* It came with an older epoch: was this partition its own already? */
enum rk_err coord_consumer_may_commit_part(const struct coord_group *, struct rk_str id, int32_t epoch,
    struct rk_uuid topic, int32_t index);
enum rk_err coord_consumer_may_fetch(const struct coord_group *, struct rk_str id, int32_t epoch);
#endif
