/* tier.h - cluster_sim --tier: tiered topics on a faulty object store. See README.md. */
#ifndef SIM_TIER_H
#define SIM_TIER_H
#include "protocol/gen/keys.h"
#include "src/core/core.h"
#include "storage/remote/remote.h"
#include "tests/sim/cluster/cluster.h"

enum { TI_TOPICS = 2, TI_PARTS = 4, TI_PRODUCERS = 3, TI_READERS = 2, TI_SETTINGS = 32, TI_TIMEOUT = 6 * SECOND };

enum { TI_POOLS = 3, TI_CLOCK_SKEW_MS = 2100 /* cl_node.c */ };

enum ti_cover {
#define COVER(name, text) TI_##name,
#include "tests/sim/tier/coverage.tbl"
#undef COVER
	TI_COVERS
};

struct ti_plan {
	bool transactions, unclean, switches, deletes, drops_topics, loses_metadata;
	bool clones, rolls_back, images;       /* ti_clone.c */
	int64_t delete_delay_ms;               /* the least that the brokers may have */
	bool loses_folders, damages_only_replica;
	int64_t retention_ms, retention_bytes; /* -1: unlimited */
};

/* --- the store */
enum ti_fault { TI_HEALTHY, TI_DOWN, TI_SLOW, TI_THROTTLING, TI_TRUNCATING, TI_GARBLING, TI_LOSING_REPLIES, TI_LATE,
	TI_SPOILING, TI_FAULTS };
struct ti_object {
	const char *key;
	struct rk_str bytes;
	uint32_t version;
	bool exists;
	bool damaged;               /* it differs from what its uploader has sent */
	int64_t arrives_us;         /* until then, the bucket is an unfinished copy that lacks it */
	bool deleted;               /* a DELETE has arrived, so the object exists only if a PUT came after it */
	struct ti_segment *segment; /* or NULL */
};
struct ti_endpoint { /* one node's access to the store */
	struct rk_objects objects;
	struct cl_node *node;
	enum ti_fault fault;
	uint32_t percent; /* of the requests */
	int64_t until_us;
};
struct ti_table {
	struct sim_known index;
	void **at;
	uint32_t count, cap;
};

/* --- the model. The batches that leaders have appended to a partition form a tree. */
struct ti_batch {
	struct ti_batch *parent;
	uint32_t depth;         /* the number of its ancestors */
	int64_t base, end;
	const uint8_t *bytes;
	struct ti_log *log;
	int64_t appended_us;
	struct ti_batch *earlier; /* the previous one that any leader appended to the partition */
	const struct ti_batch *marker; /* the first that was appended for its transaction */
	bool committed;         /* by any leader */
	bool orphaned;          /* it has been committed without being in the committed log */
	bool oversize;          /* retention.bytes have followed it */
	bool displaced;         /* the same in later epochs of any history; void once it is restored intact */
	bool damaged;           /* on some disk */
	bool copied_damaged;    /* by its only replica, so a read must fail */
	bool continued;         /* a leader has continued from the store just after it */
	bool uncopied;          /* when an unclean winner continued from the store after it */
	uint32_t evicted_by;    /* one bit for each node ID that has left it to the store */
	int64_t evicted_offset; /* the lowest metadata offset at which a node did so */
};
struct ti_segment { /* an upload */
	struct ti_segment *next;
	int64_t start;
	struct ti_batch *last;
	struct ti_object *object[ST_OBJECTS];
};
struct ti_log { /* a partition's committed log: a path from the root of its tree */
	struct cl_part *part;
	uint32_t topic;
	char name[32];
	struct ti_batch **path;
	uint32_t count, cap;
	uint32_t expendable;    /* so many batches at its start are known to be */
	struct ti_segment *segments;
	struct ti_batch *newest; /* that any leader has appended */
	int32_t epoch, leader;  /* the latest that were seen */
	int32_t written_epoch;  /* the highest of any batch; a leader that has just lost a disk is not seen at once */
	int64_t high[CL_NODES]; /* each leader's last high watermark that was seen; -1: the node does not lead */
	int64_t deleted;        /* the highest offset of a DeleteRecords request */
	int64_t highest_start;  /* of any leader */
	int32_t led_epoch[CL_NODES]; /* the latest in which each node was seen to lead */
	bool unclean_requested;
	int32_t appointed;      /* the controller's latest choice of a leader */
	int64_t discarded_end;  /* the highest log start that remote.log.delete.on.disable has caused */
	int64_t discarded_by[CL_NODES]; /* the same, of the last time on each node */
	int32_t unclean_epoch;  /* of its latest unclean election; 0: there was none */
	uint32_t unclean_leaders; /* one bit for each node ID that it has elected uncleanly after the epoch that was seen */
	int32_t branch_epoch;   /* the first that was seen after an unclean election; earlier leaders no longer count */
	int32_t branch_leader;  /* in that epoch, until it has synced what it inherited */
	int64_t skipped_end;    /* of such a leader's log, if that was empty and knew no producer */
	int64_t branch_end, branch_synced; /* of that leader's log: its end at the election, and how much is durable */
	int32_t settled_epoch;  /* the latest whose leader had no history left to record */
	const struct ti_batch *survivor; /* after which the log must continue from the store; or NULL */
	const struct ti_batch *chosen;   /* the same for a leader that has asked the operator, until one serves */
	bool replacing;         /* the operator has requested that, and the request has not ended yet */
	bool unconfirmed;       /* no leader has reported that the ISR has followed */
	int64_t shared_end;     /* of the records that the restored history and the replaced one both have */
	int64_t restored_us;    /* the operator has then given up the other histories; 0: never */
	int64_t compared[CL_NODES]; /* the position at which each node's catalog was last checked */
	uint32_t verified;      /* replicas that the final pass has read */
};
struct ti_topic {
	bool tiered, was_disabled;
	int64_t seen_offset;     /* the metadata offset that tiered is from */
	int64_t untiered_offset; /* the highest one at which a node saw tiering switched off */
	uint32_t disabling;      /* one bit for each node ID that has switched it off in this round */
	uint32_t expiring;       /* one bit for each node ID that had the plan's retention.ms after its last round */
	int64_t expired_ms;      /* when that was last true of any node */
};

struct ti_producer {
	struct cl_client client;
	char name[8];
	bool transactional, in_transaction, ending, commits;
	int64_t id, pace_us;
	int16_t epoch;
	int32_t coordinator; /* a node's index; -1: unknown */
	int32_t sequence[TI_TOPICS][TI_PARTS];
	struct ti_log *log;  /* of the batch that is not acknowledged yet; NULL: there is none */
	struct rk_str batch;
};
struct ti_reader { /* it has one request in flight */
	struct cl_client client;
	struct ti_log *log;
	int32_t node, epoch; /* an ID; the leader epoch in the request */
	int64_t position, timestamp;
	int64_t end;         /* of the committed log when the request was sent */
	int32_t last_epoch;  /* of the replica's log at that time */
	bool committed, final;
	enum rk_err err;
};

struct ti {
	struct cl *cl; /* NULL: this mode is not running */
	struct ti_plan plan;
	struct rk_arena arena; /* lasts for the run */
	const char *settings[TI_SETTINGS + 1];
	struct ti_table objects, batches, catalogs;
	struct ti_endpoint endpoint[CL_NODES];
	bool ignores_checksums; /* the store does */
	uint32_t store_faults; /* one bit for each kind that this seed has */
	struct ti_topic topic[TI_TOPICS];
	struct ti_log log[TI_TOPICS][TI_PARTS];
	struct ti_producer producer[TI_PRODUCERS];
	struct ti_reader reader[TI_READERS];
	struct cl_client operator;
	uint32_t life[CL_NODES];   /* as last observed */
	int64_t controller_offset; /* up to which its elections were seen */
	int64_t threads[TI_POOLS]; /* in the brokers' files */
	int64_t discarded_ms;      /* the latest DELETE of offsets that are still in the log; 0: there was none */
	int64_t lost_from_ms, lost_until_ms; /* the timestamps of the lost records of __remote_log_metadata */
	int32_t unrecorded_from, unrecorded_until; /* the first partition's branches of these epochs never arrive */
	bool splits_copies;       /* some earlier copies have lost only the record of their finish */
	int64_t put_until_us;     /* when the last PUT of a modeled topic takes effect */
	int64_t slow_until_us;    /* when the last slow request to the store ends */
	bool verifying, dropping; /* the final pass has begun; the topics are being deleted */
	int64_t dropped_us;       /* when that began */
	char why[256];            /* what the script is waiting for */
	int64_t evicted_end[CL_NODES][CL_TOPICS][CL_PARTS]; /* --mirror: the highest local start so far */
	uint64_t covered[TI_COVERS];
};
extern struct ti ti;

#define ti_each_log(l) for (struct ti_log *l = ti_next_log(NULL); l != NULL; l = ti_next_log(l))
#define ti_fail(l, fmt, ...) cl_fail(ti.cl, "%s: " fmt, (l)->name, ##__VA_ARGS__)
#define ti_waiting(...) (snprintf(ti.why, sizeof ti.why, __VA_ARGS__), false)

static inline int64_t
ti_below(int64_t limit)
{
	return sim_below(ti.cl->sim, limit);
}

static inline bool
ti_percent(uint32_t percent)
{
	return ti_below(100) < percent;
}

static inline int64_t
ti_wall_ms(void)
{
	return 1790000000000 + ti.cl->sim->now_us / MS;
}

/* ti_setup.c */
void ti_set_up(struct cl *);
void ti_configure_brokers(struct cl *); /* adds to the settings that it has */
void ti_shut_down(void); /* these two do nothing in other modes */
void ti_release(void);
void ti_print_coverage(void);
void ti_table_add(struct ti_table *, uint64_t key, void *); /* replaces an entry with that key */
void *ti_table_find(const struct ti_table *, uint64_t key);
struct ti_log *ti_next_log(struct ti_log *);
struct ti_log *ti_some_log(void);
int32_t ti_leader(struct cl_client *, const struct ti_log *); /* an index; -1: unknown, and metadata is requested */

/* ti_script.c */
void ti_play(struct cl *);

/* ti_store.c */
void ti_store_start(void); /* before the nodes start. It has faults whenever the cluster has */
void ti_store_fail(enum ti_fault, uint32_t nodes, uint32_t percent, int64_t us); /* nodes: one bit for each index */
struct ti_object *ti_object(const char *key);
void ti_store_copy_slowly(void); /* some objects of segments arrive only later */
bool ti_store_is_copied(void);
bool ti_store_is_empty(void); /* of the modeled topics */

/* ti_spoil.c */
void ti_spoil(struct rk_str *bytes);                   /* they have room for one more */
void ti_spoil_unnoticed(const struct ti_segment *);   /* sometimes, when its upload ends */

/* ti_model.c */
enum ti_outcome { TI_OPEN, TI_COMMITTED, TI_ABORTED };
void ti_append(struct ti_log *, struct ti_batch *parent, const uint8_t *bytes);
/* The batch with that offset. With a negative epoch, the best guess for a batch below a log start. */
struct ti_batch *ti_find(const struct ti_log *, int32_t epoch, int64_t offset);
const struct ti_batch *ti_committed_at(const struct ti_log *, int64_t offset); /* NULL: beyond the committed log */
bool ti_on_path(const struct ti_batch *);
int64_t ti_end(const struct ti_log *);
void ti_commit(struct ti_batch *last, int32_t leader_epoch);
void ti_elect(struct ti_log *, struct ti_batch *last); /* the new leader's last batch, or NULL */
bool ti_expendable(const struct ti_batch *);           /* the cluster may have deleted it */
int64_t ti_required_start(struct ti_log *);            /* every committed record from here on must be readable */
bool ti_in_store(const struct ti_batch *);
bool ti_only_in_store(const struct ti_batch *);        /* a replica has left it to the store, which must keep it */
void ti_evict(struct ti_batch *last, int32_t node, int64_t metadata_offset);
void ti_segment_deleted(const struct ti_segment *);
enum ti_outcome ti_outcome(const struct ti_batch *);
enum ti_outcome ti_marker_outcome(const struct ti_batch *marker);

/* ti_observe.c */
struct core_partition *ti_replica(const struct ti_log *, int32_t node_id); /* NULL: that node has none now */
struct ti_log *ti_log_of(const struct core_partition *);                   /* NULL: it is not modeled */
int32_t ti_last_epoch(const struct ti_log *, int32_t node_id);             /* of that replica; -1: unknown */
bool ti_is_settled(const struct core_partition *); /* the leader has recorded its history, also in the store */
void ti_observe(struct cl_node *);
void ti_observe_high(struct core_partition *, int64_t high); /* that a leader is about to set */
bool ti_off_disk(const struct cl_node *, const struct cl_part *, int64_t offset);

/* ti_operator.c: none of these waits for the response */
extern const char *const ti_pool_keys[TI_POOLS];
bool ti_operator_changes(const char *key);
void ti_tune_brokers(void);
void ti_alter(const char *topic, const char *pairs);
void ti_unthrottle_moves(int32_t broker);
void ti_enable(uint32_t topic, bool final);
void ti_disable(uint32_t topic);
/* Sometimes disturbs a copy or a rebuild that the replica has under way. */
void ti_ambush(struct ti_log *, struct cl_node *, const struct core_partition *);
void ti_elect_unclean(struct ti_log *);
void ti_delete_topic(uint32_t topic);
void ti_operator_start(void);

/* ti_produce.c, ti_consume.c */
void ti_producers_start(void);
void ti_producers_resume(void); /* after they have been idle for a while */
bool ti_producers_idle(void);
void ti_readers_start(void);
bool ti_replicas_verified(void);

/* ti_metadata.c */
struct tier;
/* True if the catalog has lost the deletion of a segment. */
bool ti_lists_deleted_segment(const struct tier *, const struct ti_log *);
void ti_check_catalog(const struct cl_node *);
bool ti_metadata_is_bounded(void);
void ti_lose_metadata(void); /* the oldest, the newest or all; while the brokers are down */

/* ti_folder.c */
void ti_lose_folders(struct ti_log *); /* while the brokers are down */
void ti_check_survivor(const struct ti_log *);

/* ti_abandoned.c */
bool ti_restore_abandoned(struct ti_log *); /* in a settled cluster. False: its leader reports no such history */
bool ti_restore_ended(void);                /* the request has, with or without a confirmation */
bool ti_restore_repeat(struct ti_log *);    /* once the cluster has settled again. False: nothing is left to restore */
void ti_choose_history(struct ti_log *);    /* if its leader asks for that */
void ti_check_choice(struct ti_log *, const struct core_partition *new_leader);
void ti_restore_observe(struct ti_log *, const struct core_partition *leader);
void ti_restore_on_rebuild(struct ti_log *, const struct core_partition *leader);
void ti_restore_ambush(struct ti_log *, struct cl_node *, const struct core_partition *);
void ti_restore_fail_disk(struct cl_node *); /* sometimes, and only during the faults */

/* ti_damage.c */
void ti_check_copied_damage(struct ti_log *, const struct st_remote_segment *, const struct st_damaged_ranges *);
bool ti_damage_only_replica(void); /* of the first partition; one step towards it, while the producers run */
void ti_note_damage(void);         /* marks the batch of cl->damage */
/* It is the damaged batch, and still in that node's log. Even if it is expendable, it is not repaired yet. */
bool ti_holds_damage(const struct cl_node *, const struct ti_batch *);

/* ti_mirror.c */
void ti_mirror_start(struct cl *); /* between cl_build and cl_boot */
void ti_mirror_evict(const struct core_partition *, int32_t node_id, int64_t end);

/* ti_bugs.c */
void ti_bugs_reset(void);
#endif
