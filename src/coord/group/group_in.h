/* group_in.h - what the files of groups share: a shard's groups, a group, a member, an offset. */
#ifndef COORD_GROUP_IN_H
#define COORD_GROUP_IN_H
#include "protocol/gen/group_records.h"
#include "src/coord/group/group.h"
#include "src/coord/inside.h"
#include "src/coord/group/subscribed.h"

/* simple: offsets alone */
enum coord_group_kind {
	COORD_GROUP_SIMPLE, COORD_GROUP_CLASSIC, COORD_GROUP_CONSUMER, COORD_GROUP_STREAMS, COORD_GROUP_SHARE
};
/* Protocols, and by how many members each is known: group_known.c. Zeroed it is empty. */
struct coord_known {
	struct rk_map by_name;
	uint64_t mark; /* of who speaks */
};
/* Of a classic group. Kafka's names are in coord_group_state_name. */
enum coord_group_state { COORD_GROUP_EMPTY, COORD_GROUP_PREPARING, COORD_GROUP_COMPLETING, COORD_GROUP_STABLE };

struct coord_group_protocol {
	struct rk_str name, metadata; /* in the member's own memory */
};

struct coord_group_member {
	struct rk_list link;          /* in the group's members, in the order they joined */
	struct rk_node by_id, by_instance; /* in the group's maps; the latter only if it is static */
	struct coord_group *group;
	struct rk_str id, instance;   /* instance null: dynamic */
	struct rk_str client_id, client_host;
	int32_t session_ms, rebalance_ms;
	struct coord_group_protocol *protocol; /* one allocation, with all their bytes */
	int32_t protocols;
	struct rk_str assignment;     /* its own allocation; empty: none */
	struct coord_group_asker *join, *sync; /* what waits */
	struct rk_timer session;
	int64_t bytes;                /* its part of the group's charge */
	bool fresh;                   /* has not been in a finished rebalance yet: it may take long to come */
	bool synced;                  /* of this generation */
};

struct coord_group_pending {      /* an id given out with MEMBER_ID_REQUIRED, whose owner has not come back yet */
	struct rk_list link;
	struct rk_node by_id;
	struct coord_group *group;
	struct rk_str id;
	struct rk_timer timer;
};

struct coord_offset {
	struct rk_node node;          /* in the group's offsets, by topic and partition */
	struct rk_str topic, metadata; /* behind the struct */
	int32_t partition, leader_epoch;
	int64_t offset, commit_date_ms;
	int64_t commit_ms, keep_ms;   /* monotonic; its own retention, or -1 for offsets.retention.minutes */
	int64_t used_ms, used_date_ms; /* its commit, or a later time at which the group was subscribed to its topic */
	int64_t record;               /* where in the log it is written: the later one counts */
	uint64_t commits;             /* it and those before it, as far as this coordinator has seen them */
	struct coord_open *txn;       /* the transaction it is of, not decided; else NULL */
	struct rk_list link;          /* in it */
	struct coord_group *group;
	struct rk_uuid topic_id;
	bool mirrored;                /* a mirror copied it from its source */
	bool lacks_id;                /* its record has no topic ID yet */
	bool loss_logged;             /* it lies below its log's start, and that has been logged */
	int32_t unchanged_s;          /* for so long before commit_ms, commits only repeated this offset */
};

struct coord_groups {             /* a shard's state */
	struct coord_shard *shard;
	struct core *core;
	struct coord_all *all;
	struct rk_map by_name;
	struct rk_timer expiry;       /* offsets and empty groups whose time is over */
	struct rk_timer gone;         /* offsets of topics that were deleted are to be forgotten */
	uint32_t gone_slot;           /* of by_name, where the search for them goes on; 0: none is under way */
	bool gone_again;              /* it has to be repeated */
	struct rk_map txns;          /* of coord_open: transactions with offsets here; group_offsets.c's */
	struct rk_list assigning;     /* records of assignments under way; group_sync.c's */
	struct coord_group *last;     /* what the last record was about; NULL: it is gone */
	uint64_t offsets;
	bool own;                     /* a record is applied that the groups in memory have given: they know */
	int64_t loaded_ms;            /* when the shard began to load */
};

struct coord_group {
	struct rk_node node;
	struct coord_groups *home;
	struct rk_str name;
	enum coord_group_kind kind;
	enum coord_group_state state;
	int32_t generation;
	struct rk_str protocol_type, protocol; /* own allocations; null: none */
	struct coord_group_member *leader;
	struct rk_list members, pending;
	struct rk_map member_ids, instance_ids, pending_ids; /* of the same, by coord_group_hash */
	int32_t count, pendings;      /* of each */
	int32_t joining;              /* members whose join waits */
	struct rk_timer timer;        /* of the rebalance: its first wait, its end, or the wait for syncs */
	int64_t state_ms;             /* when the state last changed */
	int64_t state_date_ms;        /* the stored date that state_ms was converted from, or 0 */
	int32_t delay_left_ms;        /* what may still be waited at the beginning */
	struct coord_known known;     /* the protocols that its members know */
	struct coord_rebalance *rebalance; /* its causes, for the log (rebalance.c); NULL: none is in progress */
	bool first_wait, grown;       /* it is the first wait of a new group; somebody has come since it was set */
	struct rk_map offsets;       /* of coord_offset: decided ones */
	uint64_t commits;            /* of them, as far as this coordinator has seen them */
	struct rk_map undecided;     /* of coord_offset: of open transactions, of each its own */
	struct rk_charge charge, offsets_charge;
	int64_t bytes;               /* the part of charge that is for this struct, its strings and its maps */
	int64_t offset_bytes;        /* the part of offsets_charge that is not for the maps */
	int64_t active_ms;           /* when it was last seen with a member */
	int64_t postponed_ms;        /* there was no room for a target, so none is computed before this time */
	struct coord_consumers *consumers; /* of a group of consumers (group_consumer.h); else NULL */
	struct coord_streams *streams;     /* of a streams group (group_streams.h); else NULL */
	struct coord_sharers *sharers;     /* of a share group (group_share.h); else NULL */
};

/* --- group_ways.c: what each kind of groups does in a way of its own. Whoever is not of a kind's own files asks here
 * and not for the kind: a new kind is a row, and its files. */
struct coord_ways {
	const char *type;          /* as ListGroups has it */
	const char *protocol_type; /* NULL: what its members said */
	bool classic;              /* it is of the classic protocol: DescribeGroups tells of it */
	bool apart;                /* it has no offsets, does not expire, and does not make way for another kind */
	const char *(*state)(const struct coord_group *);
	/* Members of the classic protocol. join NULL: it is a group of theirs, or becomes one. */
	bool (*join)(struct coord_group *, struct coord_group_asker *, const struct kp_join_group_req *,
	    struct kp_join_group_res *);
	bool (*sync)(struct coord_group *, struct coord_group_asker *, const struct kp_sync_group_req *,
	    struct kp_sync_group_res *);
	bool (*heartbeat)(struct coord_group *, const struct kp_heartbeat_req *, struct kp_heartbeat_res *);
	bool (*leave)(struct coord_group *, struct coord_group_asker *, const struct kp_leave_group_req *,
	    struct kp_leave_group_res *);
	/* Offsets. may_commit also for a group that is not there; may_commit_part, may_fetch NULL: whatever, whoever. */
	enum rk_err (*may_commit)(struct coord_group *, const struct kp_offset_commit_req *, int16_t version, bool in_txn);
	enum rk_err (*may_commit_part)(const struct coord_group *, struct rk_str id, int32_t epoch, struct rk_uuid topic,
	    int32_t index);
	enum rk_err (*may_fetch)(const struct coord_group *, struct rk_str id, int32_t epoch);
	bool (*subscribed)(struct coord_subscribed *, struct rk_str topic); /* is somebody in it? */
	/* Since when an offset is of no use to it; INT64_MAX: it is in use. */
	int64_t (*idle_ms)(struct coord_subscribed *, const struct coord_offset *);
	/* Tombstones of the group itself, when nobody is in it; at most 4. NULL: offsets are all that it is. */
	int (*tombstones)(const struct coord_group *, struct kp_pair *, struct rk_arena *);
	/* Deletes it when nobody is in it, and wakes the asker's put. NULL: coord_group_erase is all. */
	enum rk_err (*delete)(struct coord_group *, struct coord_group_asker *);
	/* What must hold whenever nothing is being decided; dear: all that is known of it, however long that takes. */
	void (*check)(const struct coord_group *, bool dear);
};
const struct coord_ways *coord_ways(const struct coord_group *);
bool coord_group_nothing(const struct coord_group *); /* offsets were all that it was, and there are none */

/* --- group.c */
/* Whether group.consumer.migration.policy allows an "upgrade" or a "downgrade". */
bool coord_group_may_migrate(const struct coord_group *, const char *way);
bool coord_group_admits_classic(const struct coord_group *); /* a consumer group does if it allows either */
struct coord_group *coord_group_get(struct coord_groups *, struct rk_str name);
struct coord_group *coord_group_make(struct coord_groups *, struct rk_str name, enum coord_group_kind);
/* For a streams or share group's record: the group, made when there is none, without what other kinds had of it. */
struct coord_group *coord_group_clear_for(struct coord_groups *, struct rk_str name, enum coord_group_kind);
void coord_group_drop(struct coord_group *); /* from memory; nobody waits in it */
/* Walks the groups: NULL first, NULL at the end. The one after a group may be asked for before that is dropped. */
struct coord_group *coord_group_next(const struct coord_groups *, const struct coord_group *);
uint64_t coord_group_hash(struct rk_str id);
struct coord_group_member *coord_group_member(const struct coord_group *, struct rk_str id);
struct coord_group_member *coord_group_static(const struct coord_group *, struct rk_str instance);
void coord_group_set(struct rk_str *, struct rk_str to); /* a string of its own */
const char *coord_group_state_name(const struct coord_group *);
/* What a member said with the protocol that the group has chosen; empty when it said nothing. */
struct rk_str coord_group_metadata(const struct coord_group *, const struct coord_group_member *);
int32_t coord_group_size(const struct coord_group *); /* members, of either protocol, and ids given out */
/* Whether the group epoch can still rise. If not, members can only leave, and the epochs restart once all have left. */
bool coord_group_has_epochs(int32_t *epoch, int32_t *target_epoch, int32_t members, struct rk_str *why);
/* The record of the group as it is; assignments are the members'. Key and value in the arena. */
struct kp_pair coord_group_record(const struct coord_group *, struct rk_arena *);
struct kp_pair coord_group_record_of(struct rk_str name, const struct kp_group_metadata_value *, struct rk_arena *);
struct kp_pair coord_group_tombstone(const struct coord_group *, struct rk_arena *);
/* A record of the newer protocols: its key is the group, and a second string unless that is null. v NULL: a
 * tombstone. */
struct kp_pair coord_group_pair(int16_t type, const struct coord_group *, struct rk_str second, const struct kp_desc *,
    const void *v, struct rk_arena *);
/* Reads such a value; false: the shard has been told that it cannot be. */
bool coord_group_value(struct coord_groups *, const struct kp_desc *, struct rk_str value, struct rk_arena *, void *v);
/* Adds to the records of one decision, which grow in the arena; when that is over nothing of it is to be written. */
void coord_group_put(struct kp_pair **record, int32_t *count, uint32_t *room, struct kp_pair, struct rk_arena *);
/* coord_shard_write of what the group in memory says. */
rk_must_use enum rk_err coord_group_write(struct coord_groups *, const struct kp_pair *, int32_t count,
    struct coord_write *);
/* The same within a producer's transaction; txn NULL: in none. */
rk_must_use enum rk_err coord_group_write_in(struct coord_groups *, const struct kp_pair *, int32_t count,
    const struct coord_group_txn *txn, struct coord_write *);
void coord_group_answer(struct coord_group_asker *); /* calls done */
void coord_group_written(struct coord_write *, enum rk_err); /* for put.done: sets code and responds */
int64_t coord_group_state_since(const struct coord_group *); /* state_ms, confirmed by both clocks */
void coord_group_state_set(struct coord_group *, enum coord_group_state);

/* --- group_memory.c. A group's charge is the sum of its parts. A part that changes remembers what it has added. */
void coord_group_open_charges(struct coord_group *);
void coord_group_close_charges(struct coord_group *); /* all other parts are gone */
void coord_group_resize(struct coord_group *, int64_t *counted, int64_t bytes);
void coord_group_resized(struct coord_group *);       /* its own strings or maps have changed */
void coord_member_resized(struct coord_group_member *);
int64_t coord_pending_bytes(struct rk_str id);
int64_t coord_classic_bytes(const struct coord_group *); /* the group and its classic members, computed again */
int64_t coord_new_group_bytes(struct rk_str name);
/* Whether the group may grow by so many bytes. RK_GROWTH_RUNNING holds only for a group that has members or offsets, or
 * had members recently. A refusal is RK_POLICY_VIOLATION, or RK_COORDINATOR_NOT_AVAILABLE for running work of a group
 * with members. It has *why in the arena unless why is NULL. */
rk_must_use enum rk_err coord_group_admit(struct coord_group *, int64_t bytes, enum rk_growth, struct rk_arena *,
    struct rk_str *why);
/* The same for a JoinGroup of a classic group. */
rk_must_use enum rk_err coord_group_admit_join(struct coord_group *, const struct coord_group_asker *,
    const struct kp_join_group_req *);
void coord_group_postpone(struct coord_group *); /* there is no room for a new target: a later heartbeat tries again */
bool coord_group_is_postponed(const struct coord_group *);
void coord_group_release_if_idle(struct coord_group *); /* called periodically */
/* An assignment is computed in one turn of the loop, so a tenant's group has limits. True: the group is a tenant's, and
 * count is above the limit. That is logged, with the same text in *why unless why is NULL. */
enum { COORD_TENANT_MEMBERS_MAX = 5000 };
bool coord_group_too_large(const struct coord_group *, int64_t count, int64_t limit, const char *unit,
    struct rk_arena *, struct rk_str *why);
static inline int64_t
coord_parts_bytes(int64_t count)
{
	return count == 0 ? 0 : rk_heap_bytes(count * (int64_t)sizeof(struct coord_part));
}

/* --- group_known.c: the protocols that members of the classic protocol know */
struct kp_join_group_req;
void coord_known_speaker(struct coord_known *);           /* another member speaks from here on */
void coord_known_says(struct coord_known *, struct rk_str); /* it knows that one */
int32_t coord_known_by(const struct coord_known *, struct rk_str);
void coord_known_free(struct coord_known *);
/* The table of a classic group: what a member says counts, and not any more. */
void coord_known_add(struct coord_group_member *);
void coord_known_take(struct coord_group_member *);
/* Does the request name one that all know, but for the member whose request it is (NULL: a new one's)? */
bool coord_known_fits(struct coord_group *, const struct kp_join_group_req *, const struct coord_group_member *but);
/* The protocol that most want first, of those that all have; its string is the table's. Null: there is none. */
struct rk_str coord_known_elect(struct coord_group *);

/* --- group_classic.c: members and the rebalance */
struct kp_join_group_req_protocols;
struct rk_timers *coord_group_timers(const struct coord_group *);
struct coord_group_member *coord_group_add_member(struct coord_group *, struct rk_str id, struct rk_str instance,
    struct rk_str client_id, struct rk_str host);
void coord_group_set_protocols(struct coord_group_member *, const struct kp_join_group_req_protocols *, int32_t len);
struct coord_group_pending *coord_group_pending_of(const struct coord_group *, struct rk_str id);
void coord_group_drop_pending(struct coord_group_pending *);
void coord_group_refuse_join(struct coord_group_member *, enum rk_err); /* answers a join that waits */
void coord_group_refuse_sync(struct coord_group_member *, enum rk_err);
void coord_group_lost(struct coord_group_member *);      /* it is gone: the others share what it had */
void coord_group_prepare(struct coord_group *);          /* a rebalance begins */
void coord_group_try(struct coord_group *);              /* has everybody joined? then it ends */

/* It is of another kind now: classic members are gone, and who waits is sent to join again. */
void coord_group_end_classic(struct coord_group *);

/* --- group_sync.c */
void coord_group_take_members(struct coord_group *, const struct kp_group_metadata_value *); /* from a record */
void coord_group_remove(struct coord_group_member *);    /* from memory; whoever waits is not told */
void coord_group_forget_assigning(struct coord_groups *);
void coord_group_start_sessions(struct coord_group *);   /* the shard is loaded */
void coord_group_end(struct coord_group *, enum rk_err); /* answers all who wait, stops timers */
/* Who asks: UNKNOWN_MEMBER_ID, FENCED_INSTANCE_ID. coord_group_check: and is of this very generation, else
 * ILLEGAL_GENERATION. */
enum rk_err coord_group_who(struct coord_group *, struct rk_str member, struct rk_str instance,
    struct coord_group_member **);
enum rk_err coord_group_check(struct coord_group *, struct rk_str member, struct rk_str instance, int32_t generation,
    struct coord_group_member **);
void coord_group_heard(struct coord_group_member *);     /* a sign of life */

/* The classic protocol's own ways; who leaves may leave a group that is not there. */
bool coord_classic_sync(struct coord_group *, struct coord_group_asker *, const struct kp_sync_group_req *,
    struct kp_sync_group_res *);
bool coord_classic_heartbeat(struct coord_group *, const struct kp_heartbeat_req *, struct kp_heartbeat_res *);
bool coord_classic_leave(struct coord_group *, struct coord_group_asker *, const struct kp_leave_group_req *,
    struct kp_leave_group_res *);
enum rk_err coord_classic_may_commit(struct coord_group *, const struct kp_offset_commit_req *, int16_t version,
    bool in_txn);
void coord_classic_check(const struct coord_group *, bool dear);

/* --- group_offsets.c */
void coord_offset_apply(struct coord_groups *, const struct coord_entry *);
void coord_offset_free(struct rk_map *);
int64_t coord_offsets_bytes(const struct coord_group *); /* computed again */
struct coord_offset *coord_offset_get(const struct rk_map *, struct rk_str topic, int32_t partition);
void coord_offset_decide(struct coord_groups *, int64_t producer, bool commit);
void coord_offsets_expire(struct coord_groups *);
/* Its topic was deleted: there is none of that name, or another. One whose record has no topic id is believed. */
bool coord_offset_gone(const struct coord_offset *);
/* Writes the tombstones of such offsets. False: some could not be written. */
bool coord_offsets_forget_gone(struct coord_group *);
/* Tombstones of all its offsets and of the group itself; count is added to. */
void coord_offset_tombstones(const struct coord_group *, struct rk_arena *, struct kp_pair *, int32_t *count);
/* Writes them, and drops the group; w as for coord_shard_write. */
rk_must_use enum rk_err coord_group_erase(struct coord_group *, struct rk_arena *, struct coord_write *w);
#endif
