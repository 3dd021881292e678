/* group_streams.h - groups of Kafka Streams' threads (KIP-1071), as the coordinator keeps them.
 *
 * Such a group goes the way of one of consumers (group_consumer.h): a group epoch, a target made for it, and for each
 * member where it stands. But what is assigned is tasks (tasks.h), and they follow from the application's topology
 * (topology.h), which its first member brings. A decision makes records, and only applying them changes the group.
 *
 *	record 19: what a member says    23: the topology    17: the group's epoch, and for what it stands
 *	record 21: a member's target     20: the epoch of the targets    22: where a member stands
 *
 * In memory alone, as in Kafka: timers, the topology's layout and description, how much state members have, the epoch
 * of their endpoints, and the wish that the application ends. */
#ifndef COORD_GROUP_STREAMS_H
#define COORD_GROUP_STREAMS_H
#include "src/coord/group/group_in.h"
#include "src/coord/group/rebalance.h"
#include "src/coord/streams/tasks.h"
#include "src/coord/streams/topology.h"

typedef struct kp_streams_group_member_metadata_value coord_streamer_says;
typedef struct kp_streams_group_metadata_value coord_streams_epochs;

enum { COORD_STREAMER_LEFT = -1, COORD_STREAMER_AWAY = -2 }; /* epochs: it leaves; static: it will be back */
enum coord_streams_record {
	COORD_STREAMS_EPOCHS = 17, COORD_STREAMS_MEMBER = 19, COORD_STREAMS_TARGET_EPOCH, COORD_STREAMS_TARGET,
	COORD_STREAMS_AT, COORD_STREAMS_TOPOLOGY
};

struct coord_streamer {           /* a member */
	struct rk_node by_id;
	struct rk_list link;          /* in the group's members, in the order they came */
	struct coord_group *group;
	struct rk_str id;
	struct rk_str said;           /* the value of its record 19; null: only its other records were there */
	struct rk_str instance, process; /* out of that */
	int32_t rebalance_ms;
	bool endpoint;                /* it has one */
	struct coord_tasks_at at;
	struct coord_tasks target;
	bool targeted;                /* there is a record of that */
	struct coord_hold *hold;      /* one for each task that it has, or has not given back */
	int32_t holds;
	struct coord_task_offsets offsets, ends;
	int64_t bytes;                /* its part of the group's charge */
	struct rk_timer session;      /* silence */
	struct rk_timer slow;         /* a revocation that takes too long */
	uint64_t heard_on;            /* the connection of its last heartbeat; 0: none reached this coordinator */
	uint64_t told_on;             /* the connection on which it was last sent its tasks; 0: not by this coordinator */
};

struct coord_streams {            /* what a group of this kind has more */
	struct coord_group *group;
	struct rk_str epochs;         /* the value of record 17; null: there is none yet */
	int32_t epoch, validated;     /* out of that: the group's, and that of the topology when it was ready, else -1 */
	int32_t target_epoch;
	bool loaded_overlap;          /* the log gave an active task to two members, as after a missed tombstone */
	int64_t target_ms;            /* when the target was made; RK_LONG_AGO: never */
	struct coord_topology *topology; /* NULL: its record has not been seen */
	struct rk_map by_id;
	struct rk_list members;
	int32_t count;
	struct rk_map holds;          /* task -> who has it, in which role */
	/* Subtopologies have numbers, from when they are first named until the group is over. */
	struct rk_map numbers;
	struct rk_str *sub;           /* by number */
	uint32_t subs, room;
	struct rk_timer delay;        /* armed: it was empty a moment ago, and waits for more members */
	int64_t bytes;                /* the part of the group's charge that is not for members or numbers */
	int32_t endpoints_epoch;
	struct rk_str ender;          /* the member that wants the application to end; null: none */
	struct rk_str drawing;        /* the topology's description, as on the wire; null: none */
	int64_t drawing_ms, drawing_pause_ms; /* nobody is asked for one before; how long the last pause was */
};

/* --- group_streams_log.c: the state, its records */
struct coord_streams *coord_streams_of(struct coord_group *); /* made when there is none */
bool coord_streams_overlap(const struct coord_streams *); /* some task is active twice */
void coord_streams_free(struct coord_group *);
struct coord_streamer *coord_streamer_get(const struct coord_streams *, struct rk_str id); /* of which it is known */
struct coord_streamer *coord_streamer_static(const struct coord_streams *, struct rk_str instance);
/* What records have said, with arrays in the arena; m NULL: of who has said nothing. */
void coord_streamer_said(const struct coord_streamer *m, struct rk_arena *, coord_streamer_says *);
void coord_streams_stand(const struct coord_streams *, struct rk_arena *, coord_streams_epochs *);
/* Has a member (of this process, unless that is null) the task in this role, or not given it back? */
bool coord_streams_held(const struct coord_streams *, const struct coord_part *, enum coord_role,
    struct rk_str process);
/* The number of a subtopology; COORD_NO_SUB: it has none, and is to get none. */
#define COORD_NO_SUB UINT32_MAX
uint32_t coord_streams_number(struct coord_streams *, struct rk_str id, bool give);
int64_t coord_streams_bytes(const struct coord_group *); /* computed again */
void coord_streams_resized(struct coord_streams *, struct coord_streamer *); /* updates the charge; member or NULL */
int64_t coord_streamer_bytes(struct rk_str id, int32_t record_bytes); /* without its tasks and offsets */
int64_t coord_topology_bytes(const struct coord_topology *);          /* NULL is allowed */
/* For each task of a target: it, the member's copy and its hold. So reconciling needs no further room. */
enum { COORD_TASK_BYTES = 2 * sizeof(struct coord_part) + 40 };
/* True: a record of one of these kinds, and it is applied. */
bool coord_streams_apply(struct coord_groups *, int16_t type, const struct coord_entry *);
struct kp_pair coord_streamer_target_record(const struct coord_group *, struct rk_str id, const struct coord_tasks *,
    struct rk_arena *);
struct kp_pair coord_streamer_at_record(const struct coord_group *, struct rk_str id, const struct coord_tasks_at *,
    struct rk_arena *);
int coord_streams_tombstones(const struct coord_group *, struct kp_pair *, struct rk_arena *);
void coord_streams_check(const struct coord_group *, bool dear);

/* Tasks as messages have them: a run for each subtopology, by id, in the arena. Each message has types of its own. */
struct coord_run {
	struct rk_str id;
	int32_t *index, *epoch;
	int32_t count;
};
int32_t coord_streams_runs(const struct coord_streams *, struct coord_parts, struct rk_arena *, struct coord_run **);
#define COORD_RUNS_PUT(list, k, parts, a, more)                                                                      \
	do {                                                                                                             \
		struct coord_run *run_;                                                                                      \
		int32_t n_ = coord_streams_runs(k, parts, a, &run_);                                                         \
		(list).at = rk_arena_get(a, (size_t)n_ + 1, sizeof *(list).at);                                              \
		for ((list).len = 0; (list).at != NULL && (list).len < n_; (list).len++, run_++) {                           \
			(list).at[(list).len].subtopology_id = run_->id;                                                         \
			(list).at[(list).len].partitions.at = run_->index;                                                       \
			(list).at[(list).len].partitions.len = run_->count;                                                      \
			more;                                                                                                    \
		}                                                                                                            \
	} while (0)
/* Into the three lists of a message. */
#define COORD_TASKS_PUT(to, k, tasks, a)                                                                             \
	do {                                                                                                             \
		COORD_RUNS_PUT((to).active_tasks, k, (tasks).role[COORD_ACTIVE], a, (void)0);                                \
		COORD_RUNS_PUT((to).standby_tasks, k, (tasks).role[COORD_STANDBY], a, (void)0);                              \
		COORD_RUNS_PUT((to).warmup_tasks, k, (tasks).role[COORD_WARMUP], a, (void)0);                                \
	} while (0)
/* epoch: of the task at [i_].partitions[p_]. */
#define COORD_RUNS_TAKE(parts, k, list, give, a, epoch)                                                              \
	do {                                                                                                             \
		int32_t n_ = 0;                                                                                              \
		for (int32_t i_ = 0; i_ < (list).len; i_++)                                                                  \
			n_ += (list).at[i_].partitions.len;                                                                      \
		(parts) = coord_parts_make(n_, a);                                                                           \
		for (int32_t i_ = 0; i_ < (list).len; i_++) {                                                                \
			struct rk_uuid sub_ = coord_task_topic(coord_streams_number(k, (list).at[i_].subtopology_id, give));     \
			for (int32_t p_ = 0; p_ < (list).at[i_].partitions.len; p_++)                                            \
				coord_parts_add(&(parts), sub_, (list).at[i_].partitions.at[p_], epoch);                             \
		}                                                                                                            \
		coord_parts_sort(&(parts));                                                                                  \
	} while (0)
#define COORD_TASKS_TAKE(tasks, k, from, give, a)                                                                    \
	do {                                                                                                             \
		COORD_RUNS_TAKE((tasks).role[COORD_ACTIVE], k, (from).active_tasks, give, a, 0);                             \
		COORD_RUNS_TAKE((tasks).role[COORD_STANDBY], k, (from).standby_tasks, give, a, 0);                           \
		COORD_RUNS_TAKE((tasks).role[COORD_WARMUP], k, (from).warmup_tasks, give, a, 0);                             \
	} while (0)

/* --- group_conf.c */
struct coord_streams_conf {
	int32_t session_ms, heartbeat_ms, assignment_ms, delay_ms, offsets_ms, standbys;
	int64_t lag;
};
struct coord_streams_conf coord_streams_conf(const struct coord_group *);
/* The tags that members are to have; how many. Valid until the configs change. */
int32_t coord_streams_tags(const struct coord_group *, struct rk_arena *, struct rk_str **tag);

/* --- group_streams_turn.c: one decision, from what a member says to the records */
enum coord_streams_wait { COORD_WAITS_NOT, COORD_WAITS_FOR_MEMBERS, COORD_WAITS_FOR_INTERVAL };
struct coord_streams_turn {
	struct coord_group *group;
	struct coord_streams *k;
	struct rk_arena *arena;
	struct coord_streams_conf conf;
	struct kp_pair *record;
	int32_t records;
	uint32_t room;
	/* the group, as it will be */
	struct coord_topology *topology; /* the group's, or the first member's; not the turn's to free */
	coord_streams_epochs epochs;
	int32_t target_epoch;
	bool bump;                     /* its epoch is to rise in any case */
	enum coord_cause_kind cause;   /* for the log: why the epoch rises */
	enum coord_streams_wait waits; /* why there is no new target */
	/* the member it is about, as it will be; id null: none */
	struct rk_str id;
	struct coord_streamer *old;    /* who has that id now; NULL: nobody */
	struct coord_streamer *gone;   /* who leaves, or whose place it takes */
	coord_streamer_says says;
	struct rk_str said;            /* before, as its record has it; null: nothing */
	struct coord_tasks_at at, was;
	struct coord_tasks target;
	bool targeted;
	struct coord_task_offsets offsets, ends;
	int64_t growth;                /* in bytes, of what has been admitted */
	bool moved;                    /* it stands elsewhere now */
};
void coord_streams_begin(struct coord_streams_turn *, struct coord_group *, struct rk_arena *);
void coord_streams_put(struct coord_streams_turn *, struct kp_pair);
/* It is about the member of this id, which may be a new one. */
void coord_streams_about(struct coord_streams_turn *, struct rk_str id);
/* It is about one that takes the place of this static one. */
void coord_streams_replace(struct coord_streams_turn *, struct coord_streamer *, struct rk_str id);
/* With all that follows. */
void coord_streams_leave(struct coord_streams_turn *, struct coord_streamer *, enum coord_cause_kind);
void coord_streams_say(struct coord_streams_turn *, bool is_static); /* the member says says from now on */
void coord_streams_lay(struct coord_streams_turn *);    /* the topology is laid out for the topics as they are */
void coord_streams_epoch(struct coord_streams_turn *);  /* the group's epoch rises when there is reason to */
void coord_streams_put_epochs(struct coord_streams_turn *);
void coord_streams_target(struct coord_streams_turn *); /* a new target, when it is due */
/* The member goes on towards its target. owned: what it says it runs; NULL: it has not said. */
void coord_streams_reconcile(struct coord_streams_turn *, const struct coord_tasks *owned);
/* Writes and applies the records; w as for coord_shard_write. */
rk_must_use enum rk_err coord_streams_write(struct coord_streams_turn *, struct coord_write *w);

/* --- group_streams.c: heartbeats, timers */
void coord_streams_start(struct coord_group *); /* the shard is loaded */

/* --- group_streams_tell.c: what is told of such a group, and what others ask of it */
const char *coord_streams_state(const struct coord_group *);
/* The rest of a heartbeat's answer, before its turn is written: statuses, endpoints, what is to be made. */
void coord_streams_statuses(const struct coord_streams_turn *, int16_t version, bool ends,
    struct kp_streams_group_heartbeat_res *);
void coord_streams_endpoints(const struct coord_streams_turn *, struct kp_streams_group_heartbeat_res *);
void coord_streams_missing(const struct coord_topology *, struct rk_arena *, struct kp_create_topics_req *);
/* Is the member that is being answered to bring the topology's description? Then no other is for a while. */
bool coord_streams_wants_drawing(struct coord_streams *, struct rk_arena *);
enum rk_err coord_streams_may_commit(struct coord_group *, const struct kp_offset_commit_req *, int16_t version,
    bool in_txn);
enum rk_err coord_streams_may_commit_part(const struct coord_group *, struct rk_str id, int32_t epoch,
    struct rk_uuid topic, int32_t index);
enum rk_err coord_streams_may_fetch(const struct coord_group *, struct rk_str id, int32_t epoch);
bool coord_streams_reads(const struct coord_group *, struct rk_str topic);
#endif
