/* inside.h - what the files of src/tier share. */
#ifndef TIER_INSIDE_H
#define TIER_INSIDE_H
#include "base/mem.h"
#include "base/say.h"
#include "src/config/remote/tiering.h"
#include "src/core/observers.h"
#include "src/core/replication/tiering.h"
#include "src/tier/chain.h"
#include "src/tier/history/state.h"
#include "src/tier/status.h"
#include "src/tier/tier.h"
#include "storage/remote/catalog.h"
#include "storage/remote/descriptor.h"
#include "storage/remote/remote.h"

enum { TIER_ARENA_MAX = 1 << 30, TIER_SOON_MS = 1000 };
#define TIER_EVERYTHING INT64_MAX /* as the end of a search */
#define TIER_TIMER(fn) ((struct rk_timer){ .at_ms = INT64_MAX, .fire = (fn) })

/* Work of which only so much runs at once. */
enum tier_slot { SLOT_COPY, SLOT_DELETE, SLOT_DESCRIBE, SLOT_REBUILD, SLOT_CHECK, SLOT_RECOVER, SLOTS };

struct tier_problem {
	char *text;
	int64_t at_ms;
};

struct tier_quota {
	double bytes;
	int64_t at_ms;
	bool exceeded;
};

struct tier_idle {
	struct tier_idle_key {
		int64_t version, start, local_start, end, high, partitions, dir;
		int64_t retention_ms, retention_bytes;
	} key;
	int64_t until_ms; /* on the wall clock; 0: the replica is not idle */
	bool extended;    /* another replica's retention applies, which can change without an event */
	struct tier_status status;
};

struct tier_resume { /* src/tier/history */
	enum tier_state state;
	struct tier_descriptor *descriptor;
	struct tier_write *recording;      /* a branch */
	struct st_restore_request request; /* its segment is zero: there is none */
	struct st_branch *chosen;          /* by an accepted request, until it is recorded */
	int32_t accepted_epoch;            /* of that request; a controller of an earlier release would forget it */
	int64_t restored_end;              /* of the restore that this leader has decided or taken over; or 0 */
	struct st_remote_op *saving;       /* a restore point */
	int64_t saving_epoch, saved_epoch; /* of that point, and of the one in the store */
	int64_t overdue_ms;                /* see struct tier_facts; 0: no task has run in this epoch */
	int64_t clean_epoch;               /* 1 + the partition epoch at which it last followed; 0: it was not electable */
	int32_t truncated_epoch;           /* of the latest truncation by a mirror that it has seen pending */
	bool caught_up;                    /* as a follower in this process, at its latest fetch */
	bool mirror;                       /* it began this leader epoch as a mirror's leader */
	bool examined;                     /* partial is known */
	bool complete, partial;            /* as in struct tier_facts */
	bool unusable;                     /* the segment to continue from is missing or damaged */
};

struct tier_proof { /* of the copy that the next local deletion depends on */
	struct rk_uuid segment;
	int64_t from;       /* the first offset that it is proved for */
	bool own;           /* this broker has uploaded it */
	uint32_t doublings; /* of the delay, since the last success */
	bool intact;        /* the latest result, which counts if the store has a claim of this generation */
	int64_t generation;
	int64_t retry_ms;
};

enum { TIER_SUSPECTS = 8 };
struct tier_suspect {
	struct rk_uuid segment;
	uint32_t failures; /* of proofs */
	bool incomplete;   /* the latest has found it intact, but without a part of this log */
};

struct tier_replica {
	struct tier *tier;
	struct core_partition *at;
	struct rk_list link, due, reading, slot[SLOTS]; /* in the tier's lists */
	int64_t since; /* a metadata offset after its latest config change or election as leader; -1: not taken yet */
	struct tier_chain chain;
	uint64_t epochs_version; /* of its history, when that was last compared with the leader epoch */
	struct tier_idle idle;
	struct tier_write *barrier;
	struct tier_copy *copy;
	uint64_t copy_after;     /* after a failed copy, the next waits for this many probes */
	int64_t committed_start; /* the highest that it has seen in this role, with a valid lease; -1: none yet */
	uint32_t copy_failures;  /* in a row */
	int64_t damaged_segment; /* the latest that a copy could not read; -1: none */
	int64_t damaged_ms;      /* when that first happened */
	struct st_remote_op *checking;
	struct st_ownership *ownership;    /* that checking reads, after the copy */
	int64_t checked_end, checking_end; /* the copies of the local offsets below it are proved intact */
	int64_t checked_until_ms;          /* when that proof expires; 0: there is none */
	struct tier_proof proof;
	struct tier_suspect suspect[TIER_SUSPECTS]; /* in the order of their latest failure */
	uint32_t suspects;
	struct tier_recovery *recovery;
	uint64_t recover_after;  /* as copy_after */
	int64_t searched_end;    /* the store has no segments for the chain's holes below it */
	struct st_discard discard; /* that this search has read */
	int64_t found_start;     /* the log start that it has found evidence of */
	int64_t discarded_end;   /* of that discard object, if this replica may have missed the disabling */
	bool found_damage;       /* it has left out an unusable segment */
	uint64_t search_after;   /* as copy_after, for a hole that it has left, because the segments may still arrive */
	uint32_t unreadable;     /* segments that have failed since the last search for other copies began */
	bool audited;            /* this leader has listed all segments since the loss of metadata */
	bool ever_audited;       /* or at any time in this process */
	uint64_t audit_after;    /* as copy_after, because absent segments may be put back; 0: there are none */
	int64_t hole_end;        /* the local log lacks records just below it that the store has */
	struct tier_rewind *rewind;
	struct tier_rebuild *rebuild;
	uint64_t rebuild_after;  /* as copy_after */
	struct tier_resume resume;
	bool offset_moved;       /* it needs a rebuild */
	bool read_committed;     /* read-ahead includes the transaction indexes */
	struct st_remote_op *describing;
	int64_t described_start; /* in its descriptor; -1: that must be written */
	int64_t described_branch; /* its generation */
	uint32_t described_partitions;
	struct tier_counts counts[TIER_ACTIVITIES];
	struct tier_problem problem;
};

struct tier {
	struct core_tiering hooks;
	struct core *core;
	struct rk_env *env;
	const struct conf *conf;
	struct rk_timers *timers;
	struct tier_transport *transport;
	struct st_remote *remote;
	const char *cluster_id;
	bool started;

	struct rk_list replicas, due, later, reading;
	struct {
		uint32_t used;
		struct rk_list waiting;
	} slot[SLOTS];
	struct rk_timer round_timer, due_timer, later_timer, read_timer;

	struct st_catalog catalog;
	struct tier_consumer *consumer;
	struct rk_map writes; /* by token */
	struct tier_snapshot *snapshot;
	uint64_t unsaved_records;

	struct tier_claimant *claimant;
	struct tier_removals *removals;
	struct rk_map tiered_topics; /* held.c */
	uint64_t probes; /* that have succeeded */
	bool readable;   /* the latest one did */
	bool writable;   /* and it has shown that this cluster owns the key prefix */

	struct rk_list deletions, seeks;
	uint32_t seek_steps; /* downloads of time indexes, and scans of blocks */
	bool sweeping;
	uint64_t sweep_place;
	struct tier_cache *cache;
	struct tier_quota copy_quota, fetch_quota;

	struct tier_stats stats;
	struct tier_problem problem;
	int64_t quiet_until_ms[RK_OBJECT_CAUSES];
};

static inline bool
tier_running(const struct tier *t)
{
	return t->started && !core_stopping(t->core);
}

static inline struct st_remote_partition
tier_partition(const struct tier_replica *r)
{
	return (struct st_remote_partition){ r->at->topic->name, r->at->topic->id, r->at->index };
}

/* Its shard has lost records, and no leader has shown since that the catalog has all of the partition's segments. */
static inline bool
tier_metadata_lost(const struct tier_replica *r)
{
	const struct st_remote_partition id = tier_partition(r);

	return st_catalog_may_lack(&r->tier->catalog, &id);
}

static inline struct st_history *
tier_history(const struct tier_replica *r)
{
	return st_catalog_history(&r->tier->catalog, r->at->topic->id, r->at->index);
}

/* --- schedule.c */
void tier_arm(struct tier *, struct rk_timer *, int64_t within_ms); /* never postpones it */
void tier_schedule(struct tier_replica *);                          /* runs its task; NULL is allowed */
void tier_schedule_later(struct tier_replica *);
void tier_schedule_all(struct tier *);
struct tier_idle_key tier_idle_key(const struct tier_replica *);
bool tier_is_idle(const struct tier_replica *); /* its log is closed, and a task would do nothing */
struct tier_replica *tier_replica_of(struct tier *, const struct st_remote_partition *);
bool tier_slot_take(struct tier_replica *, enum tier_slot); /* false: its task runs when one is available */
void tier_slot_release(struct tier *, enum tier_slot);
int64_t tier_metadata_offset(const struct tier *);
bool tier_path(const struct tier *, const char *name, char to[PATH_MAX]); /* in the first online log directory */

/* --- idle.c */
void tier_note_idle(struct tier_replica *); /* at the end of a complete task */

/* --- limits.c */
bool tier_may_start(const struct tier *, uint32_t running, int64_t max); /* another operation of one kind */
bool tier_slot_available(const struct tier *, enum tier_slot);
int64_t tier_downloads_max(const struct tier *);
int64_t tier_index_bytes_max(const struct tier *); /* the cache's memory, without its blocks */
int64_t tier_cache_bytes_max(const struct tier *); /* its blocks */

/* --- report.c. The replica may be NULL. */
void tier_count(struct tier *, struct tier_replica *, enum tier_activity, bool ok, uint64_t bytes);
/* Counts, remembers and logs a failure. RK_OBJECT_OK: it is not the store's. */
void tier_report(struct tier *, struct tier_replica *, enum rk_object_cause, const char *fmt, ...) rk_format(4, 5);
bool tier_quota_exceeded(struct tier *, enum tier_activity);

/* --- consumer.c reads __remote_log_metadata; topic.c creates it */
struct tier_consumer *tier_consumer_new(struct tier *);
void tier_consumer_free(struct tier_consumer *);
void tier_consumer_round(struct tier_consumer *); /* in each task interval */
bool tier_loaded(const struct tier *, const struct st_remote_partition *); /* NULL: all of it */
int32_t tier_shard_leader(const struct tier *, uint32_t shard);            /* -1: none */
struct tier_creation *tier_topic_create(struct tier *, struct tier_creation *); /* the previous result, or NULL */
void tier_creation_free(struct tier_creation *);

/* --- writer.c. ok: the catalog has applied the records. Otherwise they may still appear at any time. */
typedef void tier_written(void *arg, bool ok);
/* Moves segments of one partition to the state. *handle is cleared before done is called. */
void tier_write(struct tier *, struct tier_write **handle, const struct st_remote_segment *const *, uint32_t count,
    enum st_remote_state, bool untiered, tier_written *done, void *arg);
/* The same with a mark. The stamp's metadata offset and token are set here. */
void tier_write_stamped(struct tier *, struct tier_write **handle, const struct st_remote_segment *const *,
    uint32_t count, enum st_remote_state, struct st_remote_stamp, tier_written *done, void *arg);
void tier_write_cancel(struct tier_write **);
void tier_write_seen(struct tier *, uint64_t token);
/* True if the catalog has every record from before r->since, and no earlier decision to discard the partition's
 * segments can take effect any more. tier_sync also brings that about. */
bool tier_synced(const struct tier_replica *);
bool tier_sync(struct tier_replica *);

/* --- snapshot.c */
void tier_snapshot_load(struct tier *);
void tier_snapshot_save(struct tier *); /* if enough has changed */
bool tier_catalog_frozen(const struct tier *); /* it is being encoded, and must not change */
void tier_snapshot_free(struct tier *);

/* --- chain.c */
const struct tier_chain *tier_chain(struct tier_replica *); /* NULL: there is no readable log */
/* Up to where newer whole segments of the lineage have the segment's offsets. No entry before first overlaps it. */
int64_t tier_replaced_end(const struct st_history *, const struct rk_list *first, const struct st_remote_segment *,
    const struct tier_chain_key *, const struct st_epochs *);

/* --- The parts of a replica's task: copy.c, retention.c, delete.c, bucket.c, rebuild.c, recover.c */
void tier_copy(struct tier_replica *);
void tier_copy_cancel(struct tier_replica *);
void tier_copy_on_described(struct tier_replica *, bool ok); /* a write of its descriptor has ended */
bool tier_is_copying(const struct tier_replica *, struct rk_uuid segment);
int64_t tier_local_limit(int64_t local, int64_t total); /* the effective local.retention.*; negative: none */
int64_t tier_readable_start(const struct tier_replica *); /* the log start, or the end of what was deleted */
int64_t tier_retained_start(const struct tier_replica *); /* where an owner's retention would move the log start */
void tier_expire(struct tier_replica *);
void tier_follow_deletions(struct tier_replica *);
bool tier_may_skip(void *partition, int64_t from, int64_t to, bool explained); /* see st_remote_reader */
void tier_trim_local(struct tier_replica *);
int64_t tier_retention_due_ms(const struct tier_replica *); /* when either of these next has work in an idle log */
void tier_delete_garbage(struct tier_replica *);
void tier_sweep(struct tier *); /* one step */
void tier_deletions_free(struct tier *);
void tier_probe(struct tier *);
void tier_describe(struct tier_replica *);
void tier_describe_cancel(struct tier_replica *);
void tier_rebuild(struct tier_replica *);
void tier_rebuild_ask(struct tier_replica *); /* for tier_rewind_on_offsets; needs neither the catalog nor the store */
void tier_rebuild_leader(struct tier_replica *, const struct st_remote_segment *, int64_t log_start, int64_t end);
void tier_rebuild_cancel(struct tier_replica *);
bool tier_needs_recovery(const struct tier_replica *); /* the store may have the records of a hole in its chain */
bool tier_needs_audit(const struct tier_replica *);    /* or abandoned segments that the catalog lacks */
bool tier_search_due(const struct tier_replica *);     /* for that or any other reason */
void tier_recover(struct tier_replica *);
bool tier_recover_everything(struct tier_replica *); /* for a synced leader without records; true: it is done */
/* True if that search has shown that disabling tiering deleted the segment, though the catalog may not say so. */
bool tier_found_discarded(const struct tier_replica *, const struct st_catalog_entry *);
void tier_recover_cancel(struct tier_replica *);

/* --- history/ */
void tier_resume_on_role(struct tier_replica *); /* decides whether a new leader may serve at once */
void tier_resume(struct tier_replica *);         /* the first part of every task */
void tier_resume_on_followed(struct core_partition *, bool electable, int64_t high);
void tier_resume_cancel(struct tier_replica *); /* its operations; the next task repeats them */
void tier_resume_forget_request(struct tier_replica *);
enum rk_err tier_resume_install(struct tier_replica *, int64_t log_start, int64_t end, const struct st_epochs *,
    struct rk_str producers);
const struct st_branch *tier_branch(const struct tier_replica *); /* the catalog's, if it applies; or NULL */
const struct st_branch *tier_described_branch(const struct tier_replica *, int64_t *dropped_below); /* or NULL */
bool tier_record_mirrored(struct tier_replica *); /* for a leader with a chain; false: its copies must wait */
enum rk_err tier_find_mirrored(struct core_partition *); /* see core_mirror_find_remote */
struct tier_abandoned tier_abandoned(struct tier_replica *);
/* Retention has expired the records with a timestamp below ms, and all those of leader epochs below epoch. */
int64_t tier_abandoned_unexpired(struct tier_replica *, int64_t ms, int32_t epoch); /* their first offset; INT64_MAX */
bool tier_outlives_log_start(const struct tier_replica *, const struct st_remote_segment *); /* which has passed it */
bool tier_would_be_abandoned(struct tier_replica *, const struct st_remote_segment *unrecorded);
void tier_on_restore_request(struct tier_replica *, const struct st_remote_record *); /* any record; r may be NULL */
bool tier_restore_unsaved(const struct tier_replica *); /* a restore point is due */

/* --- replay.c */
/* For a synced replica, and the history that has these epochs from log_start to end. The result is that of
 * st_remote_replay, and done may cancel the replay. NULL: the catalog lacks some of the necessary offsets. */
struct tier_replay *tier_replay(struct tier_replica *, const struct st_epochs *, int64_t log_start, int64_t end,
    st_remote_done *done, void *arg);
void tier_replay_cancel(struct tier_replay **); /* also frees one that is done; it may be NULL */

/* --- rewind.c */
enum rk_err tier_rewind_prepare(struct core_partition *, struct core_rewind *, bool asks_leader);
void tier_rewind(struct tier_replica *); /* a part of its task */
void tier_rewind_cancel(struct tier_replica *);
bool tier_rewind_replaces(const struct tier_replica *); /* the log has diverged, and a rebuild may replace it */
bool tier_rewind_on_offsets(struct tier_replica *, int64_t log_start, int64_t local_start); /* true: one must */

/* --- damage.c */
/* Collects the ranges that no other replica can repair. Returns one that the copy must wait for, or NULL. */
const struct st_damage *tier_damage_to_copy(const struct tier_replica *, int64_t segment, struct st_damaged_ranges *);
/* The leader's last local segment that is damaged and has a copy; or -1. Followers cannot fetch past irreparable
 * damage, so that segment is deleted early, and they continue from the store. */
int64_t tier_copied_damage(const struct tier_replica *, bool irreparable);
void tier_damage_found(struct tier_replica *, int64_t segment);
/* Handles damage in the leader's next segment. True: no copy may begin, and the log may have changed. */
bool tier_damage_blocks(struct tier_replica *, struct st_local_segment);

/* --- suspects.c */
struct tier_suspect *tier_suspect(struct tier_replica *, struct rk_uuid segment); /* it was found damaged or missing */
void tier_suspect_clear(struct tier_replica *, struct rk_uuid segment);
void tier_avoid_suspects(struct tier_replica *, const struct st_epochs *); /* in the chain that was just built */

/* --- proof.c */
bool tier_copy_is_proved(struct tier_replica *, int64_t end); /* for the local offsets below it; or begins the proof */
void tier_check_cancel(struct tier_replica *);
int64_t tier_next_to_copy(struct tier_replica *); /* an offset that has no copy, or a damaged one */

/* --- read.c, seek.c */
void tier_reads_init(struct tier *);
enum rk_err tier_hole_error(struct tier_replica *, int64_t offset); /* always a retriable one */
void *tier_seek(void *partition, int64_t ms, int64_t limit, struct rk_account *, st_found *, void *arg);
void tier_seek_cancel(void *);
void tier_seeks_outdate(struct tier_replica *); /* its searches end with a retriable error */
void tier_seeks_resume(struct tier *);
void tier_seeks_free(struct tier *);
#endif
