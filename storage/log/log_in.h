/* log_in.h - what the files of a log and of its directory know of each other. Not for other layers.
 *
 * What is on stable storage when. A log's folder, its partition.metadata and its first segment are made
 * without a sync; so is every later segment. st_log_sync's round then syncs, at once and side by side:
 * every segment file written since the last round; of a rolled segment also its indexes and the producer
 * snapshot behind it; the aborted-transaction index when it has a new line; the folder when a name in it
 * is new; the directory when the folder is new; and leader-epoch-checkpoint if the epochs
 * have changed. Only then the stable end moves. So below st_log_stable hold the bytes, and the names that lead
 * to them.
 *
 * Short appends are durable sooner than that, through the directory's journal. The files' own rounds then follow with
 * the checkpoint, and recovery points and compaction go by those. See storage/commit.
 *
 * Rebuilt, not synced: the active segment's indexes, and producer snapshots between rolls. A start after
 * a crash makes them anew from the resume point (resume.h), or else from the recovery point and the last good
 * snapshot, on. A clean close syncs them too, for the marker says that they are right. */
#ifndef ST_LOG_IN_H
#define ST_LOG_IN_H
#include "storage/integrity/damage.h"
#include "storage/file.tbl"
#include "storage/integrity/read_check.h"
#include "storage/integrity/sweep.h"
#include "storage/dir/dir.h"
#include "storage/dir/charge.h"
#include "storage/log/epochs.h"
#include "storage/commit/checkpoint.h"
#include "storage/commit/commit.h"
#include "storage/commit/durable.h"
#include "storage/recovery/redo.h"
#include "storage/dir/replace.h"
#include "storage/dir/resume.h"
#include "storage/log/segment.h"
#include "storage/manifest/manifest.h"
#include "storage/tiered/tiered.h"
#include "base/say.h"

enum { ST_LOG_MAGIC = 0x726c6f67, ST_DIR_MAGIC = 0x72646972, ST_RECENT = 32, ST_NAME_MAX = 249,
	ST_STRAYS = 2 };

/* What is still to be done with a folder that is no partition any more (leftover.c). An unrecovered one becomes a
 * stray once it has its records from the journal. */
enum st_leftover { ST_NO_LEFTOVER, ST_LEFTOVER_DELETE, ST_LEFTOVER_STRAY, ST_LEFTOVER_UNRECOVERED };
enum { ST_FULL_RETRY_MS = 1000 }; /* pause before work that found the disk full is retried */

/* One partition of a directory. It lives as long as the folder. Its first part is its account in the manifest. */
struct st_entry {
	struct rk_uuid topic_id;         /* zero: the manifest does not expect the folder (inventory.h) */
	union {                          /* -1: none */
		int64_t point[ST_POINTS];
		struct {
			int64_t recovery, high, start;
			int64_t cleaned; /* compacted below */
		};
	};
	int64_t gaps_end;                /* no gap between segments was made above it; -1: not known (log_gaps.c) */
	bool truncating;                 /* records were cut off, and that may not be durable */
	bool preallocated;               /* the last segment may end in zeros, whatever the config is by then */
	bool elsewhere, tiered;          /* inventory.h */
	bool has_epochs;                 /* false until the log's first load, which takes them from Kafka's file */
	bool epochs_changed;             /* the next edit has them */
	struct st_tag tag;               /* storage/commit/journal.h */
	struct st_listing listed;
	struct st_epochs epochs;         /* complete below the recovery point */

	struct rk_node node;
	struct rk_list changed;          /* in the manifest's entries */
	uint64_t start_edit;             /* the edit that carries start. Until it is durable, former_start counts */
	int64_t former_start;
	bool forgotten;                  /* it has left the directory, and waits for the next edit */
	struct st_log *log;              /* NULL: not open */
	int64_t retry_ms;                /* recovery found the disk full, and is not retried before; 0: it did not */
	struct st_dir *origin;           /* moved here by hand: that directory's journal may have its records */
	struct st_deletion *deletion;    /* the folder waits for its rename (deletion.h); else NULL */
	struct st_resume_point *resume;  /* the newest, which may not be on disk yet; NULL: none */
	enum st_leftover leftover;
	int32_t partition;
	bool found;                      /* the folder was there at open */
	bool kept;                       /* st_inventory_keep */
	bool left;                       /* not opened since a crash, or freed without a close: no clean stop */
	char *tail;                      /* ".<32 hex>-future": a replica that moves here; NULL: the partition's own folder */
	uint8_t topic_len;
	char topic[];                    /* zero-terminated */
};

struct st_dir {
	uint32_t magic;
	struct rk_env *env;
	struct rk_uuid id;
	char *path;
	bool failed;
	bool was_clean;                  /* at open: its recovery points were the ends of the logs */
	bool imported;                   /* at open: the manifest did not describe it */
	bool pledge_broken;              /* pledge.h */
	bool torn;                       /* pledge.h: a power failure may have torn the logs that are not recovered yet */
	bool rebooted;                   /* pledge.h: the page cache has nothing of the last process */
	bool interrupted;                /* the last process ended during its recovery, perhaps after a truncation */
	uint32_t losses;                 /* calls of st_pledge_break */
	bool cached;                     /* pledge.h: the manifest durably says so */
	int64_t cached_retry_ms;         /* recording that failed, and is not retried before; 0: it did not */
	uint32_t broker_dirs;            /* pledge.h: how many directories the broker has online; 0: unknown */
	struct rk_map parts;             /* of st_entry */
	struct rk_list syncs;            /* of st_sync: rounds under way */
	struct rk_list brings;           /* of st_bring, whose logs are gone */
	struct rk_list waiting;          /* of what is to be removed, in order of due_ms */
	struct rk_map deleted;           /* of st_deleted: the bytes of the segments among that, by topic */
	struct rk_list deletions;        /* of st_deletion, the oldest first */
	uint32_t deleted_since_tick;     /* logs of deleted topics */
	struct rk_list futures;          /* while it is opened: names of -future folders */
	bool tight;                      /* what was held back for deletions is used up (reserve.c) */
	int64_t freed_ms, probe_ms;      /* when a file was last removed while tight (0: never); the next probe for room */
	uint32_t leftovers;              /* entries that are leftovers */
	int64_t refused_ms;              /* when a record last found no room; -1: never */
	struct st_waiter saving;         /* st_dir_save_later */
	struct st_journal *journal;      /* NULL: it is disabled */
	struct st_commit_dir commit;
	struct st_checkpoint_dir checkpoint;
	struct st_buffers_dir {          /* log_tail.c */
		int64_t period_end_ms;   /* appends are counted until then */
		uint64_t bytes, appends;
		int64_t busy_until_ms;   /* tails may begin until then */
		int64_t full_until_ms;   /* appends are refused until then */
		bool took_reserve;       /* the journal's, which is not back yet */
		bool stopping;           /* no buffer waits for room any more */
	} buffers;
	struct st_redo *redo;            /* the last process's, while logs are recovered */
	uint32_t journal_bytes;          /* its greatest size */
	int64_t journal_tidy_ms;         /* when to look next whether the file of a journal that is not open can go */
	struct st_suspicion *suspicion;  /* damage.h: the latest of each log */
	uint32_t suspicions, suspicion_cap;
	struct rk_say_limit damage_lines;
	uint32_t checks;                 /* that workers were given (read_check.h) */
	struct st_resume_dir resume;
	struct st_dir_manifest *manifest;
	struct st_sweep *sweep;
};

/* Where a recent batch is: what spares the tail's readers a look at the file. */
struct st_recent {
	int64_t base, segment;
	uint32_t pos, len;
	int32_t last_delta, epoch;
};

/* Where an offset is that a reader waited for (bring.c). segment -1: it could not be found out. */
enum { ST_BROUGHT = 16 };
struct st_brought {
	int64_t offset, segment;
	uint32_t pos, len;
	int64_t base; /* of the batch there */
	int32_t epoch;
};

/* A round of group commit under way: it may outlive its log. */
struct st_sync {
	struct rk_list in_dir;
	struct st_log *log;              /* NULL: closed or freed meanwhile */
	struct st_dir *dir;
	int64_t target;                  /* the stable end when all went well */
	uint32_t left, count;
	enum rk_err err;
	bool settles;                    /* carries all that a close would write */
	enum st_round kind;
	struct st_waiter listing;        /* it has made a new folder or segment durable, which the manifest must list */
	struct st_verify *verify;        /* its comparison with the device, on a worker; NULL: none */
	struct rk_file *file[];
};

/* What a log needs only while it is used. */
struct st_hot {
	struct st_segment *seg;          /* ascending; the last one is active */
	uint32_t count, cap;
	struct st_epochs epochs;
	struct st_producers *producers;
	struct st_recent recent[ST_RECENT];
	struct st_brought brought[ST_BROUGHT];
	struct st_check_log check;
	uint32_t brought_count;          /* ever */
	uint32_t recent_count;           /* ever noted; the ring holds the last ST_RECENT */
	bool folder_dirty, root_dirty;   /* a name in it is not on stable storage */
	bool excess;                     /* a full disk kept bytes behind the last batch from being cut off */
	bool rebuilt;                    /* the folder has the marker of storage/integrity/rebuild.h */
	bool cutting;                    /* a truncation is in progress, or recovery finds that one may have been */
	bool damaged_end;                /* st_log_check_end has to look */
	bool epochs_dirty;               /* leader-epoch-checkpoint is behind */
	bool ours;                       /* a companion of a snapshot was seen */
	bool all_known;                  /* the producers' table was loaded with all five batches of each */
	bool settled;                    /* nothing to write at close: indexes and snapshot are there, synced */
	bool settling;                   /* the round under way, if nothing comes between, makes it so */
	struct st_unverified *unverified; /* what the next sync compares with the device; NULL: nothing */
	struct st_resume_log resume;
	int64_t rebuilt_start;           /* in the name of a rebuild's marker */
	int64_t listed_below;            /* the manifest has all that there is to say about the segments below */
	int64_t aborted_end;             /* the offset after the latest marker that was written to a .txnindex */
	int64_t stray[ST_STRAYS];        /* snapshots besides those of segments' bases, older first; -1: none */
	uint64_t since_snapshot;         /* bytes appended since the last one */
	int64_t unsynced_ms;             /* time of the oldest append not asked to be stable; -1: none */
	int64_t unsynced_from;           /* first offset of those */
	int64_t jitter_ms;
	struct st_commit_log commit;
	struct st_checkpoint_log checkpoint;
	struct {                         /* log_tail.c */
		bool direct;             /* the active segment has a tail that bypasses the page cache */
		int64_t period_end_ms;   /* appended bytes are counted until then */
		uint64_t period_bytes;
		int64_t busy_until_ms, lags_until_ms; /* the log counts as busy; a reader may lag behind the buffers */
		int64_t consumed_until_ms; /* a consumer is expected until then */
		uint64_t unread_bytes;   /* appended since a consumer last read */
		uint64_t sample_in, sample_out; /* bytes appended and consumed in the current sample */
		uint64_t fan_out;        /* how often the last sample's bytes were consumed */
		uint64_t missed_bytes;   /* the most that a stopped one of several consumers has not read */
	} tail;
};

/* The part of a scrub (scrub.h) that its log knows. */
struct st_scrubbed {
	struct st_log *log;              /* NULL: the scrub is cancelled */
	int64_t segment;
};

/* A cold log keeps the charges for its producers and segments, because any read loads them again. */
struct st_counted {
	struct rk_charge charge, segments;
	int64_t rolls_paid_ms;          /* when its small segments above the bound are paid off (charge.c); 0: none */
	int64_t last_ms;                /* st_producers_last_ms when the log became cold */
	int64_t expired_ms, expired_end; /* producers up to that time had expired when the log had that end */
};

struct st_log {
	uint32_t magic;
	bool incomplete;                 /* broken, and segments are missing from the row: a reader would skip records */
	bool broken, again;              /* again: another round of sync follows the one under way */
	bool has_id;
	bool claimed;                    /* st_log_claim */
	bool more;                       /* st_log_clean waits for a sync before it goes on */
	bool cooled;                     /* while it is cold, bytes says how many it has */
	bool looked;                     /* the next four are as when it was last looked at by retention */
	uint32_t oldest_bytes;
	int64_t oldest_ms, oldest_end, bytes;
	struct st_dir *dir;
	struct st_entry *entry;
	const struct st_rules *rules;
	int64_t start, end, stable;
	int64_t synced;                  /* below it the log's own files are stable */
	int64_t cached_end;              /* below it records may have been acknowledged without a sync (pledge.h) */
	int64_t tail_after_ms;           /* no tail begins before (log_tail.c); also set while the log is cold */
	struct st_copies *copies;        /* NULL: the journal takes no copies of it */
	struct st_counted *counted;      /* NULL: it has had neither producers loaded nor a second segment */
	int32_t begun;                   /* an epoch that began at the end and has no record yet, -1 */
	int32_t last_epoch;              /* of the last record; ST_EPOCH_UNREAD: not looked yet (cold) */
	struct rk_uuid topic_id;
	void (*on_stable)(void *, struct st_log *);
	void *on_stable_arg;
	struct st_sync *sync;            /* under way */
	struct rk_list brings;           /* of st_bring: look-ups under way */
	bool news;                       /* one is done */
	struct st_waiter keeps;          /* st_log_keep_start */
	int64_t keeps_start;             /* what it has asked for last */
	uint64_t retracts, gaps_edit;    /* the edits that must be durable before the next append, and the next roll */
	struct st_compact *compact;      /* a round of compaction; NULL: none */
	struct st_scrubbed *scrubbed;    /* NULL: no scrub is running */
	struct st_damage *damage;        /* known damaged ranges, ascending */
	uint32_t damage_count;
	bool sets_aside;                 /* during a cut: dropped segments become .cut files (aside.h) */
	const char *aside_tag;           /* a part of their names (stale.h), or NULL */
	int64_t first_base;              /* of the first segment while the log is cold, if that is above start */
	const struct st_remote_reader *reader; /* NULL: none */
	void *reader_arg;
	struct st_hot *hot;              /* NULL: cold */
};

static inline struct st_dir *
st_dir_checked(const struct st_dir *d)
{
	rk_assert(d != NULL && d->magic == ST_DIR_MAGIC);
	return (struct st_dir *)(uintptr_t)d;
}

static inline struct st_entry *
st_entry_after(const struct st_dir *d, const struct st_entry *e)
{
	struct rk_node *n = d->parts.count == 0 ? NULL : rk_map_walk(&d->parts, e == NULL ? NULL : &e->node);

	return n == NULL ? NULL : rk_of(n, struct st_entry, node);
}

/* NULL: the manifest does not list that segment. */
static inline st_listed *
st_entry_listed(const struct st_entry *e, int64_t base)
{
	uint32_t i = st_listing_find(&e->listed, base);

	return i < e->listed.count && e->listed.at[i].base == base ? &e->listed.at[i] : NULL;
}

static inline bool
st_entry_is_incomplete(const struct st_entry *e)
{
	return e->listed.incomplete && !e->listed.giving_up;
}

/* The offset at which the log begins if its first file has this base. The listed one may have been removed. */
static inline int64_t
st_entry_first_base(const struct st_entry *e, int64_t base)
{
	return e->listed.count > 0 ? rk_min(base, e->listed.at[0].base) : base;
}

/* True for a tiered log's file below its listed segments. Local retention may have deleted it once. */
static inline bool
st_log_listed_after(const struct st_log *l, int64_t base)
{
	return l->rules->tiered && l->entry->listed.count > 0 && base < l->entry->listed.at[0].base;
}

static inline int64_t
st_whole_blocks(int64_t bytes)
{
	return (bytes + RK_BLOCK - 1) / RK_BLOCK * RK_BLOCK;
}

/* --- paths.c */
bool st_dir_file(const struct st_dir *, const char *name, char to[PATH_MAX]);
bool st_dir_point_path(const struct st_dir *, enum st_point, char to[PATH_MAX]);
/* The path of a file of the log; false: too long. */
bool st_log_file(const struct st_log *, const char *name, char to[PATH_MAX]);
bool st_manifest_path(const struct st_dir *, uint32_t copy, char to[PATH_MAX]);
enum rk_err st_dir_try_open(const struct st_dir *, const char *path, enum rk_open); /* and closes it */
/* For a log that need not be open. An empty name gives the folder. */
bool st_entry_file(const struct st_dir *, const struct st_entry *, const char *name, char to[PATH_MAX]);
bool st_entry_segment_path(const struct st_dir *, const struct st_entry *, int64_t base, const char *suffix,
    char to[PATH_MAX]);
bool st_entry_has_file(const struct st_dir *, const struct st_entry *, int64_t base, const char *suffix);
rk_must_use enum rk_err st_entry_list(const struct st_dir *, const struct st_entry *, rk_entry *, void *arg);
struct st_bases {
	int64_t first, last; /* of the .log files; INT64_MAX and -1 if there is none */
	enum rk_err err;
};
struct st_bases st_entry_bases(const struct st_dir *, const struct st_entry *);

/* --- folder.c */
rk_must_use enum rk_err st_folder_topic_id(struct st_dir *, const char *folder_path, struct rk_uuid *); /* zero: none */

/* --- failure.c */
/* No more writes: says why, once, and tells the watcher from the next round on. */
void st_log_break(struct st_log *, const char *why, enum rk_err);

/* --- removal.c */
int64_t st_removals_run(struct st_dir *, int64_t now_ms); /* returns when to call it again */
void st_removals_forget(struct st_dir *);                 /* the directory is closed */

/* --- entries.c */
struct st_entry **st_dir_sorted(struct st_dir *, uint32_t *count); /* by name; the caller frees the array */
bool st_dir_has_unrecovered(const struct st_dir *);
struct st_entry *st_dir_entry(struct st_dir *, struct rk_str topic, int32_t partition, bool make);
void st_dir_forget(struct st_dir *, struct st_entry *);       /* frees the entry, and retracts its account */
void st_dir_drop_account(struct st_dir *, struct st_entry *); /* the same, but the entry stays */
/* Lowers the recovery point and the high watermark to offset, and drops later resume points. Writes nothing. */
void st_dir_lower(struct st_dir *, struct st_entry *, int64_t offset);

/* --- points.c */
/* Notes the log's recovery point, start offset and segments as they are now. The second also commits them. */
rk_must_use enum rk_err st_log_note_points(struct st_log *);
rk_must_use enum rk_err st_log_save(struct st_log *);
/* The log may have become shorter: retracts what describes records that are gone, before others take their offsets. */
void st_log_lower_points(struct st_log *);

/* --- reserve.c */
void st_reserve_open(struct st_dir *);
bool st_dir_refill(struct st_dir *);         /* false: no record is to be taken now */
bool st_dir_spare(struct st_dir *);          /* a deletion found no room; true: now there is some, try again */
bool st_dir_hurries(const struct st_dir *);
void st_dir_refused(struct st_dir *);
/* Runs the call; if the disk is full, releases the reserve and runs it once more. For work that frees space or that a
 * log cannot do without. The call must be safe to repeat. */
#define st_with_reserve(d, call) \
	({ enum rk_err first_ = (call); first_ == RK_NO_SPACE && st_dir_spare(d) ? (call) : first_; })
void st_reserve_take_back(struct st_dir *); /* after st_dir_spare, however little else is free */
rk_must_use enum rk_err st_dir_unlink(struct st_dir *, const char *path); /* rk_path_remove, with the reserve */
/* Holds back so many bytes for the replay of the journal after a power cut. False: there is no room for them. */
bool st_replay_reserve_hold(struct st_dir *, uint64_t bytes);
bool st_replay_reserve_release(struct st_dir *); /* false: there was none */

/* --- deletion.c */
/* Gives the folder a name that ends in -delete, and has it removed after the delay. bytes: of its segments, or -1. */
rk_must_use enum rk_err st_folder_rename_deleted(struct st_dir *, const struct st_entry *, int64_t delay_ms,
    int64_t bytes);
void st_log_free_deleted(struct st_log *);                   /* log.c: nothing of it needs to reach the disk */
void st_deletion_finish(struct st_dir *, struct st_entry *); /* of a queued entry, which it may free */
void st_deletions_forget(struct st_dir *);                   /* the directory is closed */

/* --- leftover.c */
/* Deletes the entry's folder without a rename, or renames it to a stray, durably, and frees the entry. On a full disk
 * that is put off, and the answer is RK_OK as well. The log is not open. */
rk_must_use enum rk_err st_leftover_add(struct st_dir *, struct st_entry *, enum st_leftover);
rk_must_use enum rk_err st_leftover_clear(struct st_dir *, struct st_entry *); /* RK_OK: the entry is freed */
void st_leftovers_retry(struct st_dir *);

/* --- future.c */
void st_future_listed(struct st_dir *, const char *name); /* a -future folder, met while the directory is listed */
void st_futures_take(struct st_dir *);                    /* the listing is over: they get entries */
void st_futures_forget(struct st_dir *);

/* --- log.c */
struct st_log *st_log_new(struct st_dir *, struct st_entry *, const struct st_rules *, bool hot); /* without segments */
/* st_log_create with a folder of another name: tail, from the heap, is the entry's from here. */
rk_must_use enum rk_err st_log_make(struct st_dir *, struct rk_str topic, int32_t partition, struct rk_uuid topic_id,
    const struct st_rules *, char *tail, struct st_log **);
static inline struct rk_env *
st_log_env(const struct st_log *l)
{
	rk_assert(l->magic == ST_LOG_MAGIC);
	return l->dir->env;
}
static inline struct st_segment *
st_log_active(const struct st_log *l)
{
	rk_assert(l->hot != NULL && l->hot->count > 0);
	return &l->hot->seg[l->hot->count - 1];
}
/* Call before the log's files change. A sync that is under way then no longer allows the log to be closed. */
static inline void
st_log_unsettle(struct st_log *l)
{
	l->hot->settled = l->hot->settling = false;
}

/* --- log_warm.c */
void st_log_make_hot(struct st_log *); /* without segments */
void st_log_free_hot(struct st_log *);
/* Makes a cold log hot. RK_KAFKA_STORAGE_ERROR: its files cannot be read; it is broken then, and it has been said. */
rk_must_use enum rk_err st_log_warm(struct st_log *);

/* --- log_segments.c */
/* Adds a segment behind the last one; its file is made. */
rk_must_use enum rk_err st_log_grow(struct st_log *, int64_t base);
/* Closes the active segment and starts another at base. */
rk_must_use enum rk_err st_log_roll(struct st_log *, int64_t base);
/* Renames a segment's files to .deleted and has them removed later; takes it out of the row. Waits if the manifest
 * still expects it. */
rk_must_use enum rk_err st_log_drop_segment(struct st_log *, uint32_t at);
/* From before records are cut off until that is durable, the manifest says so. A start then syncs the log first:
 * otherwise a power failure could bring the old records back among the new ones. The caller settles the manifest. */
void st_log_cut_begins(struct st_log *);
void st_log_cut_ends(struct st_log *);

/* --- log_info.c */
void st_log_check(const struct st_log *); /* what must hold between any two calls */
uint32_t st_log_floor(const struct st_log *, int64_t offset); /* the segment with the largest base <= offset, or 0 */
/* Offset below which a start after a crash has nothing to read. */
int64_t st_log_recovery_point(const struct st_log *);
void st_log_forget_recent(struct st_log *);
void st_log_forget_checks(struct st_log *); /* the log's files change: nothing is trusted (read_check.h) */

/* --- segment_trim.c */
rk_must_use enum rk_err st_log_cut_excess(struct st_log *);
/* Cuts off what a failed append has left. If hot->excess is still set, the disk is too full for that, and nothing may
 * be appended. */
void st_log_retry_cut(struct st_log *);

/* --- log_state.c: epochs and producers on disk */
/* Writes <end>.snapshot (and .batches), unsynced: a torn one is found out by its CRC. Keeps those of segment
 * bases and the last two. */
rk_must_use enum rk_err st_log_snapshot(struct st_log *);
/* Only writes the two files, for an offset at or past the end. */
rk_must_use enum rk_err st_log_write_snapshot(struct st_log *, int64_t offset);
/* Loads the newest good snapshot at or below from and replays batches up to the end; aborted transactions
 * whose marker is at or past txn_from are written to the segments' .txnindex. Removes snapshots past the end. */
rk_must_use enum rk_err st_log_load_producers(struct st_log *, int64_t from, int64_t txn_from);
/* For a table from a resume point: replays the batch that the scan has found. *epoch is that of the batch before it. */
rk_must_use enum rk_err st_log_replay_batch(struct st_log *, uint32_t seg, const struct st_scan *, int32_t *epoch,
    int64_t txn_from);
rk_must_use enum rk_err st_log_prune_snapshots(struct st_log *); /* after that, in place of st_log_load_producers */
void st_log_new_producers(struct st_log *); /* charge.c: an empty table that keeps the charge */
/* Tells the producers' table of a batch of this segment, of which got bytes are there; with note_aborts, an
 * abort goes to the segment's .txnindex. */
rk_must_use enum rk_err st_log_note_producer(struct st_log *, uint32_t seg, const uint8_t *batch, uint32_t got,
    bool note_aborts);
/* For the first batch after an epoch jump: clears the table if all its open transactions lie below the log start. */
void st_forget_deleted_transactions(struct st_producers *, int64_t log_start, const uint8_t *batch);
enum rk_err st_log_remove_snapshot(struct st_log *, int64_t offset); /* RK_OK also when there is none */
rk_must_use enum rk_err st_log_drop_snapshots(struct st_log *); /* all */
/* The producer snapshot at a segment's base offset. A missing or damaged one is rebuilt, which blocks on I/O. */
rk_must_use enum rk_err st_log_snapshot_at(struct st_log *, int64_t offset, struct rk_arena *, struct rk_str *);
/* For a batch that the log's end is about to pass. True: an epoch begins with it. The second gives its ID, or 0. */
bool st_log_note_epoch(struct st_log *, const uint8_t *batch);
uint32_t st_log_id_of_epoch(const struct st_log *, const uint8_t *batch);

/* One log between the steps of its recovery (opening.c). */
struct st_recovery {
	struct st_log *log;
	bool needs_sync;
	enum rk_err err;     /* later steps skip the log unless this is RK_OK */
};

/* --- storage/commit/round.c */
static inline bool
st_round_commits(const struct st_sync *r)
{
	return r->kind == ST_ROUND_COMMIT || r->kind == ST_ROUND_TAG;
}
void st_round_abandon(struct st_log *); /* the log is freed; its round in progress, if any, ends without it */
void st_log_start_round(struct st_log *, enum st_round); /* unless the log is broken or has nothing to sync */
void st_logs_sync_recovered(struct st_recovery *, uint32_t count); /* st_log_sync_wait for those that need it */
rk_must_use enum rk_err st_log_sync_wait(struct st_log *); /* all of it, before it returns */
/* Writes indexes and snapshot; the next sync of either kind then leaves nothing to do at close. */
rk_must_use enum rk_err st_log_settle(struct st_log *);

/* --- log_tail.c. After an error nothing was written: the log is broken, or the disk is full or slow
 * (RK_REQUEST_TIMED_OUT). */
/* Appends to the active segment's write buffers. RK_NOT_FOUND: it has none now, and takes a plain write. */
rk_must_use enum rk_err st_tail_append(struct st_log *, const uint8_t *batches, uint32_t len);
rk_must_use enum rk_err st_tail_end(struct st_log *, bool patient); /* rk_tail_end, for the active segment */
void st_tail_abandon(struct st_log *); /* before a deleted or broken log is freed: does not wait for the disk */
bool st_tail_may_begin(const struct st_log *); /* it is hot */
bool st_tail_in_use(const struct st_log *);
void st_tail_note_read(struct st_log *, uint32_t seg, uint32_t pos); /* a consumer or follower reads there */

/* --- storage/tiered/read.c, for offsets in the remote range */
rk_must_use enum rk_err st_log_locate(struct st_log *, int64_t offset, struct st_remote_run *);
rk_must_use enum rk_err st_log_read_remote(struct st_log *, int64_t offset, int64_t limit, uint32_t max_bytes,
    bool at_least_one, struct rk_out *);
int64_t st_log_remote_read_end(struct st_log *, int64_t offset, uint64_t bytes);

/* --- storage/recovery/device.c */
/* Recovery is about to check this segment, and has checked this batch of it. */
void st_verify_segment(struct st_log *, const struct st_segment *, int64_t recovery_point);
void st_verify_batch(struct st_log *, const struct st_scan *);
/* Takes the writeback errors that the last process left on the segment's files. True: its records had one. */
bool st_verify_take_errors(struct st_log *, struct st_segment *);
/* False: a segment ends in a block of zeros, of which a comparison proves nothing. Only st_verify_now handles that. */
bool st_verify_can_wait(struct st_log *);
/* The round's files are synced. True: there is something to compare, and done is called with the round afterwards. */
bool st_verify_begin(struct st_sync *, rk_done *done);
/* Compares and repairs. After an error the log must not be used any more. Waits. */
rk_must_use enum rk_err st_verify_now(struct st_log *);
/* Compares the logs that needed a sync and have had it, in parallel. st_verify_now is left with those that differ. */
void st_verify_recovered(const struct st_recovery *, uint32_t count);
void st_verify_forget(struct st_log *);
void st_verify_free(struct st_verify *); /* its job will not come back */

/* --- log_gaps.c */
/* Before a segment is added at base. Waits if that leaves a gap. */
rk_must_use enum rk_err st_gaps_before_roll(struct st_log *, int64_t base);
/* There may be gaps up to the segment at base. Everything before it is synced. The caller commits the manifest. */
void st_gaps_allow(struct st_log *, int64_t base);
void st_gaps_lower(struct st_log *);                         /* segments have gone from the end */
bool st_gaps_allowed(const struct st_log *, int64_t base);   /* a gap before this segment is no loss */

/* --- storage/recovery/recover.c */
/* Both fill an empty hot from the folder. The first believes the files of a log that was closed with that end. */
rk_must_use enum rk_err st_log_scan(struct st_log *, int64_t end);
void st_log_recover(struct st_recovery *, int64_t recovery_point); /* checks and cuts all from there on */
/* RK_KAFKA_STORAGE_ERROR: the log must not grow, because it was loaded with a damaged end that is not repaired yet. */
rk_must_use enum rk_err st_log_check_end(struct st_log *);

/* --- compact.c */
void st_compact_void(struct st_log *); /* the log goes away: its round, if there is one, is over */
rk_must_use enum rk_err st_compact_cut(struct st_log *); /* the same before a cut: no start will finish it. Waits */

/* --- log_read.c */
struct st_place {
	uint32_t seg, pos, len; /* index in the row, position, bytes of the batch there (0: the log's end) */
	int32_t epoch;          /* that batch's, when its place was found */
	int64_t base;
};
rk_must_use enum rk_err st_log_place(struct st_log *, int64_t offset, struct st_place *);
bool st_log_recent(const struct st_log *, int64_t offset, struct st_place *); /* among the last batches */

/* --- log_time.c */
struct st_opened { /* a batch that is looked into for a time */
	int64_t segment, ms, from;
	uint32_t pos, len;
	int32_t record_max;
	struct rk_budget *budget; /* for its memory */
	struct rk_file *file; /* it is in; while a worker is at it held, and pinned */
	enum rk_err err; /* RK_NOT_FOUND: no such record in it */
	struct st_stamp found;
};
void st_opened_look(void *opened); /* a job: reads it, too, so that those who wait take no memory */
void st_opened_search(struct st_opened *, const uint8_t *batch); /* for a batch that is in memory */
/* A search that may not hold up its thread: of RK_NOT_AT_HAND it says what it waits for (lack), or what is to be
 * opened first; with neither it only makes room for others. */
struct st_search {
	struct rk_lack *lack;
	struct st_opened look;
	bool patient;       /* reads wait after all */
	bool opens, opened; /* look is to be done; it was, and tells */
	int64_t next;       /* the batches below were opened, and have no such record, whatever their headers say */
	uint32_t segments;
};
/* ms -1: the largest timestamp of all. k NULL: waits, and answers. */
rk_must_use enum rk_err st_log_search(struct st_log *, int64_t ms, int64_t limit, struct st_search *,
    struct st_stamp *);

/* --- bring.c */
enum { ST_ROUNDS = 100 };
/* Somebody who waits for the disk or a worker: a reader of an offset, or a search (log_seek.c). */
struct st_bring {
	struct rk_list in;   /* in the log's, or when that is gone in its directory's */
	struct st_log *log;  /* NULL: freed meanwhile */
	int64_t offset;      /* that a reader waits for; -1: it is a search */
	struct rk_lack lack; /* what is to be read */
	uint32_t rounds;     /* so often something was brought: not for ever (st_bring_patient) */
	bool outdated;       /* the log's files have changed since it began (st_log_forget_checks) */
	void (*again)(struct st_bring *); /* it is there; also when the log is gone */
	void (*drop)(struct st_bring *);  /* nobody comes back: frees it */
};
/* Puts it into the log's list, unless it is there, and has again called when what lacks is in memory. */
void st_bring_wait(struct st_bring *);
/* Memory does not keep what is brought, or the world errs: the next look is to wait for the disk after all. */
static inline bool
st_bring_patient(const struct st_bring *b)
{
	return b->rounds >= ST_ROUNDS;
}
/* again and drop for one that is no part of something larger: both free it, the first has the readers look anew. */
void st_bring_tell(struct st_bring *);
void st_bring_free(struct st_bring *);
/* Runs the task, whose argument it is, and then again. */
struct rk_task;
void st_bring_work(struct st_bring *, struct rk_task *);
void st_bring_job(struct st_bring *, uint32_t lane, rk_job *); /* the same for a job that reads files */
/* Prefetches the range for a reader, unless that is in progress. Takes over the reference to the file. */
void st_bring_lack(struct st_log *, struct rk_lack);
bool st_log_brought_place(const struct st_log *, int64_t offset, struct st_place *);
void st_brings_free(struct st_dir *);    /* of logs that are gone; no job will come back */
void st_log_bring_over(struct st_log *); /* the log goes: nobody is to come back to it */
#endif
