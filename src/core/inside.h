/* inside.h - what the files of src/core share: the core itself. */
#ifndef CORE_INSIDE_H
#define CORE_INSIDE_H
#include "base/logging/burst.h"
#include "protocol/batch.h"
#include "src/config/topic.h"
#include "src/core/core.h"
#include "src/core/dirs/preferred.h"
#include "src/core/lease.h"
#include "src/core/observers.h"
#include "src/core/problems.h"
#include "src/core/replica/apply.h"
#include "src/core/session.h"
#include "src/core/replication/pace.h"
#include "src/core/replication/throttle.h"
#include "src/core/replication/tiering.h"
#include "src/core/partition/txn_world.h"
#include "storage/log/compact.h"

/* What the metadata says of a replica's directory besides those that are here. */
enum { CORE_DIR_LOST = 252, CORE_DIR_NONE = 253, CORE_DIR_OTHER = 254, CORE_DIR_UNTOLD = 255 };
enum { CORE_DIRS_MAX = 64, CORE_POINTS_MS = 5000 };

/* The log cleaner (cleaner.c). */
struct core_cleaner {
	struct rk_timer timer;      /* looks for a dirty log; during a round: the throttle */
	struct st_compact *round;   /* NULL: none */
	struct core_partition *at;  /* whose log it is; NULL: gone */
	double rest_ms;             /* the throttle: the round's next step does not begin before then */
	double rate;                /* bytes per second, for which rest_ms was computed */
	uint64_t charged;           /* the round's bytes that rest_ms includes */
	uint64_t rounds;
	bool busy;                  /* a job of it runs */
	struct core_partition *best; /* the dirtiest of those that this sweep has looked at; NULL: none is dirty enough */
	double best_ratio;
	uint32_t swept;             /* so many partitions of compacted topics have been passed */
	bool any;                   /* one of them was worth a look */
	int64_t swept_ms;           /* for the metrics: when the last sweep ended, */
	double chosen_ratio;        /* the ratio of its best log, */
	int64_t began_ms, took_ms, delay_ms; /* and the last round's figures */
	double recopied, buffer_used;
};

struct core_observing { /* a row of the table in observers.h */
	const struct core_observer *observer; /* NULL: none */
	void *arg;
};

struct core_set;
struct core_follower;
struct core_source;

struct core_cursor { /* of a walk over all partitions in several turns; zero: at the start */
	uint64_t place; /* for core_topic_from */
	uint32_t index;
	uint32_t visited;
};

/* The next local partition. NULL: the walk is complete. One that is created meanwhile may be missed. */
struct core_partition *core_cursor_next(struct core *, struct core_cursor *);

struct core {
	uint32_t magic;
	struct rk_env *env;
	struct conf *conf;
	struct rk_timers *timers;
	int32_t node_id;
	struct st_dir *dir[CORE_DIRS_MAX];
	bool clean[CORE_DIRS_MAX];    /* was closed cleanly, says its marker */
	uint32_t held[CORE_DIRS_MAX]; /* partitions in it, for placing new ones */
	bool lost[CORE_DIRS_MAX];     /* has failed, and its partitions were taken offline */
	struct core_pace pace[CORE_DIRS_MAX];
	uint32_t dirs, dirs_lost;
	struct rk_list moves;         /* of core_move */
	struct rk_list misplaced, placing; /* partitions whose directory the controller is to be told; was told */
	struct rk_timer move_timer;
	struct core_preferred preferred;
	uint64_t moved_in;            /* directories, by bit: with folders that core_moves_keep is to make durable */
	int64_t moves_rest_ms;        /* the throttle: no move copies before then */
	int64_t moves_rate;           /* bytes per second, for which moves_rest_ms was computed */
	struct core_steps moves_steps;
	struct core_departures *departures; /* dirs/departed.h */
	struct core_relief *relief;   /* dirs/relief.h */
	struct rk_map by_name, by_id; /* of core_topic */
	struct conf_pool pool;
	struct conf_defaults_cache defaults;
	uint32_t partitions, leaders;
	struct rk_list touched;      /* partitions with something for core_flush to do */
	struct rk_timer points;      /* writes the checkpoints a while after something changed */
	struct rk_timer flush_timer; /* flush.ms of topics with write.caching */
	struct rk_timer clean_timer; /* retention; runs only while there are records */
	struct rk_timer expiry_timer; /* producer IDs; runs only while there are logs or verification guards */
	struct rk_timer buffers_timer;
	struct rk_timer sync_timer;  /* only causes a core_flush, for syncs that a directory holds back */
	struct rk_timer dir_timer;   /* deletes files whose delay is over */
	struct rk_timer refill_timer; /* incomplete.h; runs only while a replica is being replaced */
	struct core_cursor probe_cursor; /* of the search for missing files */
	uint64_t topics_changed;   /* rises when topics and their partitions come and go */
	uint64_t hashes_changed;   /* rises when a topic's hash (topic_hash.h) may be another */
	struct meta_image *image;  /* since core_load */
	struct core_cleaner cleaner;
	struct core_sessions sessions;
	struct core_missed *missed; /* refused batches (missed.c); NULL: none */
	struct core_counts counts;
	struct core_flows flows;
	uint64_t converted;    /* records that were compressed anew */
	int64_t started_ms;
	int64_t expiry_wall_ms; /* when the last check for expired producers began; 0: none did, or expiry was paused */
	struct core_cursor expiry_cursor;
	int64_t all_points_ms; /* when all checkpoints were last written */
	bool points_soon;      /* the timer stands for what is dirty now */
	struct core_cursor clean_cursor; /* of retention */
	uint32_t visit;        /* see core_visit */
	bool loaded, stopping;
	struct core_mirror_limits { /* topic_config.c's last result, because a mirror has many topics */
		char mirror[CONF_MIRROR_NAME_MAX + 1];
		int64_t metadata_offset;
		struct meta_mirror_retention at_source;
	} mirror_limits;
	bool configs_outdated; /* offsets.h */
	bool cut_off;          /* not registered yet: clients are not served */
	struct core_lease lease;
	/* leading with others: replica.c, isr.c, feed.c */
	struct rk_list brokers;        /* of core_broker */
	struct rk_list sets, wishes, isr_sent; /* of core_set */
	struct rk_timer isr_timer;     /* looks for followers that lag */
	struct rk_timer isr_again;     /* a refused wish may be granted now */
	struct rk_say_limit isr_lines;
	bool isr_busy;
	uint64_t isr_shrinks, isr_expands;
	void (*wished)(void *arg);
	void *wished_arg;
	struct rk_map feed_sessions;   /* of core_feed_session, those in the cache */
	struct rk_list feed_sessions_used, feed_sessions_woken;
	struct core_rate rate_out, rate_in;
	/* following: source.c, follow.c */
	struct rk_list sources, sources_due; /* of core_source */
	void (*source_due)(void *arg, struct core_source *);
	void *source_due_arg;
	bool newly_outdated;            /* see core_take_outdated */
	struct rk_say_limit epoch_lines;
	struct rk_say_limit odd_copies; /* of lines about damaged batches that a leader sent */
	struct rk_say_limit aside_lines; /* offsets.c */
	uint64_t committed_truncations, set_aside_bytes;
	struct core_scrub *scrub;        /* scrub.h */
	const struct core_above *above; /* lead.c; NULL: nobody */
	struct rk_list loadings;
	struct core_txn_world txn_world; /* of transactions (mark.c); mark NULL: there is none */
	uint64_t guards;               /* how many were made (mark.c) */
	int16_t transaction_version;   /* finalised level of the feature; 0: none */
	int16_t share_version;         /* the same */
	bool has_directories;          /* the metadata.version has AssignReplicasToDirs */
	struct core_observing observers[CORE_OBSERVERS];
	struct core_tiering *tiering;  /* NULL: this broker has no remote storage */
	struct rk_list truncations;    /* leaders that are truncating (truncation.h) */
	struct rk_timer truncation_timer;
	struct rk_list jumps;          /* partitions that wait for core_jump_prepare */
	struct rk_timer jump_timer;
	/* core_stop's own */
	struct rk_timer stop_timer;
	rk_done *stopped;
	void *stopped_arg;
	int64_t stop_epoch;
	uint32_t stop_left; /* logs whose last sync has not come back */
	enum rk_err stop_err;
	struct rk_bursts bursts; /* events.h */
	struct core_problems problems;
};
enum { CORE_MAGIC = 0x636f7265 };

/* The core of a partition, which must hold together: the high watermark is within the log, who
 * leads is this node, and a log that is open is not waiting to be found. */
static inline struct core *
core_of(const struct core_partition *p)
{
	rk_assert(p->topic != NULL && p->topic->core->magic == CORE_MAGIC);
	rk_assert(p->high >= 0 && p->index >= 0);
	rk_assert(p->dir < p->topic->core->dirs);
	rk_assert(!p->leads || p->leader == p->topic->core->node_id);
	rk_assert(p->log == NULL || !p->found);
	return p->topic->core;
}

static inline bool
core_among(const int32_t *at, int32_t len, int32_t id)
{
	for (int32_t i = 0; i < len; i++)
		if (at[i] == id)
			return true;
	return false;
}

/* A reassignment has added that replica and no longer wants it. It keeps its records until the others can do without
 * them, but copies no more: its disk may be the reason. */
static inline bool
core_is_abandoned(const struct kp_partition_record *r, int32_t broker)
{
	return !core_among(r->isr.at, r->isr.len, broker)
	    && !core_among(r->eligible_leader_replicas.at, r->eligible_leader_replicas.len, broker)
	    && core_among(r->adding_replicas.at, r->adding_replicas.len, broker)
	    && core_among(r->removing_replicas.at, r->removing_replicas.len, broker);
}

static inline const struct conf_topic *
core_conf(const struct core_partition *p)
{
	return p->topic->conf;
}

/* --- topics.c */
struct core_topic *core_topic_make(struct core *, struct rk_str name, struct rk_uuid id);
void core_topic_free(struct core_topic *); /* after its partitions */
void core_topic_room(
    struct core_topic *, int32_t index); /* the topic has a partition of that index */
struct core_partition *core_partition_make(struct core_topic *, int32_t index);
void core_partition_free(struct core_partition *); /* it has no log, role, move or waiter left */
void core_racks_changed(struct core *); /* a broker is in another rack: every topic's hash may be another */
void core_replicas_changed(struct core_topic *); /* one topic's */

/* --- topic_config.c */
/* Effective configs of the topic from the view, into conf and rules. */
void core_topic_configure(struct core_topic *, const struct meta_view *);

/* --- schedule.c */
void core_dirty(struct core_partition *);      /* the checkpoints are to be written again */
void core_clean_soon(struct core *);           /* there are records or producers that may expire */
void core_cleaner_soon(struct core *);         /* a compacted log has grown, or may have to be cleaned */
void core_move_soon(struct core_partition *);  /* there may be more to copy; harmless when it does not move */
void core_flush_in(struct core *, int64_t ms); /* flush.ms: sync what is unsynced, no later than that */
void core_stop_step(struct core_partition *);  /* a log that core_stop waits for is stable, or never will be */
void core_stop_counted(struct core *);         /* one of what core_stop waits for is done */

/* --- waiters.c */
void core_touch(struct core_partition *);     /* core_flush is to look at it */
void core_wake_acks(struct core_partition *); /* those that the high watermark has reached */
void core_fail_acks(struct core_partition *, enum rk_err);
void core_wake_fetches(struct core_partition *, enum rk_err);
void core_wake_all(struct core_partition *, enum rk_err); /* fails every waiter */

/* --- cached.c */
void core_want_sync(struct core_partition *); /* as its topic's configs want it */

/* --- partition.c */
/* The log, made (durably) when it was never written. */
rk_must_use enum rk_err core_log_for_write(struct core_partition *, struct st_log **);
/* Says where the log is what it says: on_stable of st_log_watch, and after every append. */
void core_advance(struct core_partition *);
void core_watch(struct core_partition *);                 /* begins to hear from its log */

/* --- low.c */
void core_lows_look(struct core_partition *);              /* a log start was kept: who has waited for it? */
void core_lows_fail(struct core_partition *, enum rk_err); /* nobody need wait any more */

/* --- append.c */
/* The leader has appended from that offset on: counts it, and starts its sync and replication. */
void core_appended(struct core_partition *, int64_t from, uint64_t records, uint64_t bytes);

/* --- lead.c */
void core_lead_init(struct core *);
/* Who leads, in which epoch, with whom: as the record has it, and what follows for everybody who waits. */
void core_lead(struct core_partition *, const struct kp_partition_record *);
/* The partition has a new leader epoch, or has become writable or read-only, and this broker leads it. */
void core_begin_epoch(struct core_partition *);
void core_set_inheritance(struct core_partition *, struct st_producers *); /* takes them, and frees the former ones */
/* The partition goes away, with the leading or following of it. The waiters hear err (RK_OK: they are gone already). */
void core_lead_over(struct core_partition *, enum rk_err);
void core_lead_found(struct core *); /* every directory was listed: who listens hears what is led */
void core_lead_free(struct core *);
void core_configured(struct core *, const struct meta_view *); /* tells who stands above */

/* --- replica.c, progress.c, proposals.c */
int64_t core_set_epoch_start(struct core_set *); /* where this leader epoch begins */
void core_isr_init(struct core *);
void core_isr_stop(struct core *);
void core_isr_flush(struct core *);

/* --- place.c */
/* The record names a directory of ours for our replica. */
bool core_assigned_dir(const struct core *, const struct kp_partition_record *, uint8_t *dir);
void core_told(struct core_partition *, const struct kp_partition_record *); /* what the metadata says now */
void core_place(struct core_partition *); /* where it lies has changed: is it as the metadata says? */
uint8_t core_wanted_dir(const struct core_partition *);
void core_lies_in(struct core_partition *, uint8_t dir); /* from now on; files are the caller's */
void core_dirs_look(struct core *);       /* has a directory failed? */
void core_missing_look(struct core *);    /* at start: what lies in a directory that is not there is offline */

/* --- move.c */
void core_moves_init(struct core *);
uint8_t core_move_near(const struct core_partition *); /* it has caught up in that directory; CORE_DIRS_MAX: no */
void core_move_drop(struct core_partition *);          /* given up, with what was copied; harmless likewise */
void core_move_lost(struct core_partition *, uint8_t dir);
void core_move_found(struct core_partition *, uint8_t dir); /* a -future folder, at start */
void core_moves_configured(struct core *);             /* the throttle may have changed */
void core_moves_load(struct core *);                   /* every directory was listed */
void core_move_close(struct core_partition *);         /* a clean stop */
void core_move_free(struct core_partition *);          /* without a write */

/* --- mark.c */
void core_markers_init(struct core *);

/* --- missed.c */
/* It must wait for an earlier batch that was refused. */
bool core_behind_missed(struct core *, const struct core_append *, bool new_producer);
void core_missed_free(struct core *);

/* --- upkeep.c */
void core_upkeep_init(struct core *);
void core_upkeep_stop(struct core *);
void core_upkeep_changed(struct core *); /* configs changed: background work may be due at another time */
/* Writes every checkpoint of every directory. */
rk_must_use enum rk_err core_points_write(struct core *);

/* --- cleaner.c */
void core_cleaner_init(struct core *);
void core_cleaner_configured(struct core *);            /* the throttle or the backoff may have changed */
void core_cleaner_forget(struct core_partition *);      /* its log is about to be replaced or freed */
bool core_cleaner_stop(struct core *);                  /* true: a job runs; core_stop_counted comes after it */
void core_cleaner_free(struct core *);

/* --- check.c */
/* Kafka's validation of one produced batch, in its order; a->err RK_OK: fit to be appended. May
 * replace a->at and a->len (recompressed), set log append time, and correct the maximal timestamp.
 */
void core_check(struct core_partition *, struct core_append *);
void core_unchecked(struct core_append *); /* nothing is known of it yet */
#endif
