/* manifest.h - the one account of what a log directory should hold. Not for other layers.
 *
 * The rule: the manifest may claim too little, but never too much. A claim is added after the files are durable, and is
 * retracted durably before they change. So whatever contradicts the manifest is damage.
 *
 * The accounts of the logs are in the directory's entries (struct st_entry), and are true at all times, so they can be
 * written at any time. An edit carries the entries that have changed. format.c describes the bytes.
 *
 * There are two identical copies, so no accident to one file loses an edit. Both are preallocated and written in
 * place, so a full disk prevents an edit only if it copies on write. Kafka's checkpoints are outputs (export.c),
 * which only the import believes (import.c). */
#ifndef ST_MANIFEST_H
#define ST_MANIFEST_H
#include "protocol/gen/dir_manifest.h"
#include "storage/dir/dir.h"
#include "storage/manifest/check.h"

enum { ST_COPIES = 2, ST_INCARNATIONS = 16 };
enum st_point { ST_RECOVERY_POINT, ST_HIGH_WATERMARK, ST_LOG_START, ST_CLEANER, ST_POINTS };
#define ST_UNKNOWN_SEGMENTS UINT32_MAX /* in place of a size: the oldest segments are missing, and were never listed */

struct st_entry;
struct st_epochs;
struct st_segment;

/* The claim about one segment:
 *
 *	end                        the offsets below it are durable
 *	bytes                      the file has at least this size
 *	timed, max_ms, max_last    as in struct st_segment, if the file has exactly that size
 *	aborts_len, aborts_crc     of the beginning of the .txnindex, whose last marker is before aborts_end
 *	aborts_seen                the .txnindex has no further marker below this offset
 *	lacks_records, _aborts     the result of the latest check; each start looks again */
typedef struct kp_dir_manifest_logs_segments st_listed;

struct st_listing {
	st_listed *at; /* ascending */
	uint32_t count, cap, next_probe;
	int64_t changed_base; /* the next edit has the segments from here on, */
	uint32_t kept_last;   /* except so many at the end, which have not changed */
	enum st_accept accepted;
	bool incomplete, giving_up; /* not stored */
	bool lacks_outcome;         /* a marker is damaged, so a lost .txnindex cannot be rebuilt; not stored */
};

/* Waits for an edit, without blocking. */
struct st_waiter {
	struct rk_list in; /* empty while it does not wait */
	uint64_t edit;
	void (*done)(struct st_waiter *, enum rk_err);
};

/* The directory's part. Of the state,
 *
 *	stopped to checkpoint_crc  describe a clean shutdown, and the two of Kafka's files that identify it
 *	importing                  files of an earlier release may be left to remove
 *	recovering                 the process has not recovered all logs after a crash yet
 *	boot to incarnations       are explained in storage/dir/pledge.h */
struct st_dir_manifest {
	struct st_dir *dir; /* NULL: it was closed during a sync */
	struct kp_dir_manifest_state state;
	struct rk_uuid incarnations[ST_INCARNATIONS];
	struct rk_list entries;     /* that have changed, in order. Those that have left the directory are freed here */
	struct rk_list waiters;
	uint64_t edits;             /* the number of the latest edit that was begun */
	uint64_t durable, retracts; /* of the latest one that both copies have; of the one with the latest retraction */
	uint32_t end, crc;          /* of the copies, and of their last frame */
	uint32_t first;             /* the copy that a snapshot replaces first, because the other one is known to be good */
	int64_t retry_ms, probe_ms;
	enum rk_err failure;        /* that the waiters have not been told */
	bool changed;               /* since the latest edit began */
	bool needs_snapshot;        /* a copy cannot be appended to */
	bool names_durable;         /* of the directory's folders, which an edit may list or forget */
	bool vital;                 /* st_manifest_commit_vital has not succeeded yet */
	bool alarm;                 /* st_dir_take_alarm */
	struct {                    /* the edit in progress */
		struct rk_arena arena;
		struct rk_str frame;    /* its len is 0: there is none */
		struct rk_file *file[ST_COPIES];
		uint32_t pos;
		unsigned todo, step;    /* copies, by bit: that lack it; that are being synced */
		unsigned drafts;        /* that were missing, and are written under another name */
		uint32_t syncs;         /* whose callbacks are still to come, perhaps for an earlier edit */
		enum rk_err err;
	} edit;
	struct {                    /* export.c */
		unsigned outdated;      /* of enum st_point, by bit */
		enum st_point next;
		int64_t due_ms;
		struct st_replace *saving;
	} export;
};

/* --- format.c */
/* The next edit, with the entries that have changed, or else a snapshot. The null string: it is too large. */
struct rk_str st_manifest_encode(struct st_dir *, bool snapshot, struct rk_arena *);
struct st_copy {
	struct rk_str bytes; /* of its intact frames; its len is 0 if it has none */
	uint64_t edits;
	uint32_t last;       /* the position of the last frame */
	bool exists;         /* and is not empty */
};
rk_must_use enum rk_err st_manifest_read_copy(const struct st_dir *, uint32_t copy, struct rk_arena *,
    struct st_copy *);
/* Loads the state of the last frame. False: it is from a later release. */
rk_must_use bool st_manifest_decode_state(struct st_dir *, const struct st_copy *, int64_t *written_ms);
rk_must_use enum rk_err st_manifest_decode_logs(struct st_dir *, const struct st_copy *);

/* --- commit.c, the only writer */
void st_manifest_new(struct st_dir *);
void st_manifest_close(struct st_dir *, bool crash); /* crash: no callback will come */
/* The entry has changed, or with NULL the state. The next st_manifest_flush begins to write that. */
void st_manifest_note(struct st_dir *, struct st_entry *);
void st_manifest_retract(struct st_dir *, struct st_entry *); /* the same, and st_manifest_settle waits for it */
void st_manifest_await(struct st_dir *, struct st_waiter *);  /* for all that was noted. st_manifest_flush calls it */
/* Returns when to be called again. Sets *called if a waiter was. */
int64_t st_manifest_flush(struct st_dir *, bool *called);
void st_manifest_probe(struct st_dir *); /* has a copy written again if it was removed */
/* These block on I/O, and use the reserve. Afterwards, all that was noted or all retractions are durable. */
rk_must_use enum rk_err st_manifest_commit(struct st_dir *);
rk_must_use enum rk_err st_manifest_settle(struct st_dir *);
/* For an edit that cannot be refused, also in a failed directory. Until it is written, one copy is removed, which needs
 * neither space nor a write. A start that finds only one does not count the directory as intact. */
enum rk_err st_manifest_commit_vital(struct st_dir *);
/* The last process may have left this copy in the page cache only. Call it before the other one is replaced. */
rk_must_use enum rk_err st_manifest_rewrite_copy(struct st_dir *, uint32_t copy, struct rk_str bytes);

/* --- load.c */
enum st_load { ST_LOAD_START, ST_LOAD_FROM_KAFKA, ST_LOAD_STOPPED, ST_LOAD_READ_ONLY };
/* Fills the entries of a listed directory from the manifest, or imports them. The last two ways leave the directory
 * stopped, and its clean shutdown marker in place. Blocks on I/O. */
rk_must_use enum rk_err st_manifest_load(struct st_dir *, enum st_load, struct st_dir_opened *);
/* storage/dir/dir.c: the directory of a stopped node, with its accounts. Close it also after an error. */
rk_must_use enum rk_err st_dir_inspect(struct rk_env *, const char *path, enum st_load, struct st_dir **);
void st_manifest_describe_stop(struct st_dir *, struct rk_str marker, int64_t broker_epoch);

/* --- account.c */
bool st_account_is_empty(const struct st_entry *);
void st_account_clear(struct st_dir *, struct st_entry *);
void st_account_set(struct st_dir *, struct st_entry *, enum st_point, int64_t offset); /* lowering it retracts */
int64_t st_account_durable_start(const struct st_dir *, const struct st_entry *);       /* -1: none */
bool st_account_epochs(struct st_log *, bool retracts); /* lists those of a loaded log. True: they have changed */
uint32_t st_listing_find(const struct st_listing *, int64_t base); /* the first one at or above base, or count */
st_listed *st_account_list(struct st_dir *, struct st_entry *, int64_t base); /* adds it or finds it, for a change */
/* These take segments out of the list. True: that is a retraction. The second keeps one that is known to be missing. */
bool st_account_unlist(struct st_dir *, struct st_entry *, uint32_t at);
bool st_account_drop(struct st_log *, int64_t base);
void st_account_cut(struct st_log *, int64_t offset); /* drops all that end later */

/* --- record.c */
void st_account_segment(struct st_log *, struct st_segment *); /* lists it as far as it is durable */
void st_account_record(struct st_log *);                       /* the same for all that may have changed */
/* A sync of all files has reached this offset. True: it has made a folder or a segment durable that was not listed. */
bool st_account_synced(struct st_log *, int64_t offset);
int64_t st_account_bytes(const struct st_log *); /* of a cold log's segments; -1: the manifest lacks a size */
void st_account_take_times(struct st_log *); /* gives a loaded log's segments the timestamps that are listed */

/* --- check.c */
/* At startup: compares a log's files with its account. */
void st_check_log(struct st_dir *, struct st_entry *);
void st_check_prefetch(struct st_dir *);
struct st_missing st_check_describe(const struct st_entry *);
bool st_check_may_open(const struct st_entry *);
bool st_check_may_load(struct st_log *); /* looks for all files of a cold log */
void st_check_written(struct st_log *);  /* looks for the segments of the records that are about to count as durable */
/* False: the segment's .txnindex lacks entries that were written to it, and the log is now incomplete or broken. */
bool st_check_aborts_size(struct st_log *, const struct st_segment *, uint64_t size);
bool st_check_aborts_match(struct st_log *, const struct st_segment *, struct rk_str txnindex);
bool st_check_aborts_file(struct st_log *, const struct st_segment *);
bool st_check_lacks(const struct st_log *, int64_t first, int64_t last); /* a record in that range, inclusive */
bool st_check_lacks_aborts(const struct st_log *, int64_t from);

/* --- import.c */
bool st_import_is_due(const struct st_dir *); /* the directory has files that only an earlier release creates */
/* Fills the entries and the state from the files. marker: the text of the clean shutdown marker, or the null string. */
rk_must_use enum rk_err st_import_dir(struct st_dir *, struct rk_str marker, bool of_kafka, struct st_dir_opened *);
void st_import_folder(struct st_dir *, struct st_entry *, bool of_kafka); /* that has no account */
void st_import_finish(struct st_dir *); /* removes the files of earlier releases, once the manifest is durable */

/* --- import_epochs.c. RK_NOT_FOUND, RK_CORRUPT_MESSAGE or -1: nothing is known. */
rk_must_use enum rk_err st_import_epochs(const struct st_dir *, const struct st_entry *, struct st_epochs *);
int32_t st_import_epoch_at(const struct st_dir *, const struct st_entry *, int64_t offset);
int32_t st_entry_epoch_at(const struct st_dir *, const struct st_entry *, int64_t offset); /* listed or imported */

/* --- export.c */
int64_t st_export_flush(struct st_dir *); /* in the background. Returns when to be called again */
rk_must_use enum rk_err st_export_all(struct st_dir *); /* blocks on I/O */

/* --- storage/recovery/accepted.c */
void st_accepted_check_markers(struct st_dir *, struct st_entry *); /* after st_check_log: sets lacks_outcome */
rk_must_use enum rk_err st_accepted_finish(struct st_log *); /* after the recovery of a log whose entry gives up */
#endif
