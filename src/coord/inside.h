/* inside.h - what the files of src/coord share: the coordinators of one core, and what stands beside them. */
#ifndef COORD_INSIDE_H
#define COORD_INSIDE_H
#include "base/formats/clock.h"
#include "src/config/topic.h"
#include "src/coord/coord.h"
#include "src/coord/events.h"

struct coord_queues;
struct coord_regex_jobs;
struct coord_share_world;

/* Made with the first coordinator, gone with the core. */
struct coord_all {
	uint32_t magic;
	struct core *core;
	struct rk_env *env;        /* the core's, with conf and timers */
	struct conf *conf;
	struct rk_timers *timers;
	struct core_above above;
	struct rk_list coords;     /* of coord */
	struct rk_map group_confs; /* of groups that have configs of their own (group_conf.c) */
	struct conf_defaults_cache defaults;
	struct coord_regex_jobs *regex_jobs; /* regex_topics.c; NULL: there has been none */
	struct rk_map ends;        /* of coord_end (ends.h) */
	struct rk_list ends_due;
	void (*ask_ends)(void *), *ends_asker;
	struct rk_list decided;    /* shards with decisions of this round */
	struct coord_events events;
	const struct coord_share_world *share; /* share.h; NULL: nobody carries asks */
	struct coord_queues *queues;           /* queue.h; NULL: there are none */
	uint64_t streams_epochs;   /* how often the epoch of a streams group has risen here */
	uint64_t share_epochs;     /* that of a share group */
	uint64_t txn_timeouts;     /* transactions that were aborted for their time, since began_ms */
	struct rk_rate txn_timeout_rate;
	int64_t began_ms;
	int64_t sweep_ms, sweep_effort; /* see coord_may_sweep */
	struct rk_say_limit large_groups, unread_lines;
	bool writing;              /* a shard's record is being appended */
	bool configured;           /* the configs were read once */
};
struct coord_all *coord_all(const struct core *); /* of a core that has coordinators */
struct coord_all *coord_all_of(const struct coord *);

/* After a topic's deletion all shards search for its state, and share one allowance for each turn of the loop. They add
 * to sweep_effort: 1 for an entry that they look at, and these for writing. False: go on in a millisecond. */
enum { COORD_TOMBSTONE_EFFORT = 10, COORD_WRITE_EFFORT = 50, COORD_SWEEP_EFFORT_MAX = 20000 };
static inline bool
coord_may_sweep(struct coord_all *all, int64_t now_ms)
{
	if (all->sweep_ms != now_ms)
		all->sweep_effort = 0;
	all->sweep_ms = now_ms;
	return all->sweep_effort < COORD_SWEEP_EFFORT_MAX;
}

/* --- group_conf.c */
/* One group's have changed. */
void coord_group_conf_read(struct coord_all *, const struct meta_view *, struct rk_str group);
void coord_group_confs_read(struct coord_all *, const struct meta_view *);
void coord_assignors_tell(const struct conf *); /* warns of those that are not ours */
void coord_streams_plugins_tell(const struct conf *); /* the same of streams groups */
void coord_group_confs_free(struct coord_all *);
enum coord_share_reset { COORD_FROM_LATEST, COORD_FROM_EARLIEST, COORD_FROM_DURATION };
struct coord_share_conf {
	int32_t session_ms, heartbeat_ms, assignment_ms;
	int32_t lock_ms, deliveries, locks; /* of a record; of a record, at most; records of a partition in flight, at most */
	bool has_limit;                     /* the group's own configs set deliveries */
	int32_t delay_ms;                   /* before a released record is delivered again */
	enum coord_share_reset reset;       /* where a queue without a start begins */
	int64_t reset_ms;                   /* COORD_FROM_DURATION: so long ago */
	bool committed, renew;              /* read_committed; locks may be renewed */
	bool dead_copy;                     /* dead letters have key and value */
	struct rk_str dead;                 /* their topic; empty: none. Valid until the next event */
};
/* What holds for a share group: its own configs within the broker's bounds, else the broker's. One look into a map. */
struct coord_share_conf coord_share_conf(const struct coord_all *, struct rk_str group);

void coord_regex_jobs_free(struct coord_all *);

/* --- ends.c */
void coord_ends_forget(struct coord_all *, struct rk_str topic); /* it is gone: one of its name has other ends */
void coord_ends_free(struct coord_all *);
#endif
