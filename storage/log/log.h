/* log.h - one partition's records: append at the end, read anywhere, forget the oldest.
 *
 * A log is a folder <topic>-<partition> with a row of segment files in Kafka's format (.log, .index,
 * .timeindex, .txnindex, <offset>.snapshot, leader-epoch-checkpoint, partition.metadata). It keeps no
 * thread and no lock: one owner calls it. Offsets are absolute and end-exclusive; positions are bytes
 * in a file. A log that was closed cleanly is opened without reading anything ("cold"): its start and
 * end come from the checkpoints of its directory; the files are looked at when it is first used. A cold
 * log costs a few hundred bytes and no descriptor.
 *
 * Durability: st_log_append only writes to the page cache or to write buffers. st_log_sync asks for stable storage of
 * all that was appended so far; the stable end moves when it is done. What is below st_log_stable survives a loss of
 * power; nothing else is promised. After a failed write or sync the log is "broken": reads of what was stable go on,
 * every append answers RK_KAFKA_STORAGE_ERROR, until the process starts anew. */
#ifndef ST_LOG_H
#define ST_LOG_H
#include "base/env.h"
#include "base/list.h"
#include "storage/log/producers.h"

struct st_dir;
struct st_log;

/* What a topic's configs say to its logs. Shared by many logs, the caller's, may change in place. */
struct st_rules {
	int64_t segment_bytes, segment_ms, segment_jitter_ms, segment_index_bytes;
	int64_t index_interval_bytes;
	int64_t retention_bytes, retention_ms; /* -1: no limit */
	int64_t flush_messages, flush_ms;      /* INT64_MAX: never */
	int64_t file_delete_delay_ms;
	int64_t producer_age_max_ms;           /* an appended batch counts as no older for its producer's expiry; 0: any age */
	int32_t record_max;                    /* bytes of one that was compressed; 0: no limit */
	bool preallocate, delete_old, compact; /* cleanup.policy */
	bool cached; /* write.caching: nobody was promised stable storage, so a start need not wait for it */
	bool tiered;       /* the log may have a remote range (tiered.h) */
	bool maybe_tiered; /* or may have had one, so its checkpointed start can lie below its first segment */
	bool uploads;      /* segments above the log start are deleted only by st_log_delete_first */
};

/* --- opening. A new log's folder, partition.metadata and first segment are made, but on stable storage only with
 * the first round of st_log_sync (so that a thousand partitions can be made without a thousand waits): before it
 * nothing in the log is promised either, and metadata has the partition made again. RK_EXISTS: the folder is
 * there. */
rk_must_use enum rk_err st_log_create(struct st_dir *, struct rk_str topic, int32_t partition, struct rk_uuid topic_id,
    const struct st_rules *, struct st_log **);
/* A partition that moves here from another directory of this node: an empty log beginning at start, in a folder
 * <topic>-<partition>.<32 hex>-future, filled with st_log_append_as_is. It is found again by st_dir_open and opened by
 * st_log_open. As above; RK_INVALID_TOPIC_EXCEPTION: no file system takes so long a name. Waits when start > 0. */
rk_must_use enum rk_err st_log_create_future(struct st_dir *, struct rk_str topic, int32_t partition,
    struct rk_uuid topic_id, const struct st_rules *, int64_t start, struct st_log **);
bool st_log_is_future(const struct st_log *);
/* It is the partition's log now: the folder gets its name, durably. What was appended should be stable before. On an
 * error it is broken, and after a crash has either name. Waits. */
rk_must_use enum rk_err st_log_promote(struct st_log *);
/* One that exists (st_dir_open found it). clean: the marker was there, recovery_point is its end. Not
 * clean: segments from the recovery point on are read, checked, and cut at the first bad batch;
 * indexes, epochs and producer snapshots are rebuilt; progress goes to the log. Waits. */
rk_must_use enum rk_err st_log_open(struct st_dir *, struct rk_str topic, int32_t partition, bool clean,
    const struct st_rules *, struct st_log **);
/* Closes files; writes the producer snapshot and completes the indexes when it was used since it was last
 * cold, and syncs all of that (waits; st_log_cool does the same without waiting, and leaves nothing to do here).
 * The log is freed. */
rk_must_use enum rk_err st_log_close(struct st_log *);
/* Has those files written and synced in the background, together with other logs'. False: there is nothing to do.
 * Otherwise the watcher is called until the log is broken or st_log_is_quiet. */
bool st_log_prepare_close(struct st_log *);
bool st_log_is_quiet(const struct st_log *);
void st_log_free(struct st_log *); /* frees without a write: as a crash would */
/* Lets go of memory and files of a log not used for a while: true when it is cold. Else false: it asked for a sync
 * of what has to be written first; try again later. Any use makes it warm again. */
bool st_log_cool(struct st_log *);
/* Renames the folder to <topic>-<p>.<32 hex>-delete and frees the log; files go away after
 * file.delete.delay.ms (st_dir_tick). */
rk_must_use enum rk_err st_log_delete(struct st_log *);

/* --- what it holds */
int64_t st_log_start(const struct st_log *);   /* log start offset */
int64_t st_log_end(const struct st_log *);     /* log end offset: the next to be assigned */
int64_t st_log_stable(const struct st_log *);  /* below it: on stable storage */
int64_t st_log_bytes(struct st_log *);         /* of all segments; looks at the files when cold */
int64_t st_log_bytes_known(struct st_log *);   /* the same without a look; -1: it has not been warm yet */
int64_t st_log_written_ms(struct st_log *);    /* wall time of the last append, by its file; -1: unknown */
bool st_log_broken(const struct st_log *);
/* Of partition.metadata; zero: there is none in it, or no such file, then give it with st_log_set_topic_id (durable;
 * waits). Reads one small file the first time; the log stays cold. An error: it cannot be read, now or ever. */
rk_must_use enum rk_err st_log_topic_id(struct st_log *, struct rk_uuid *);
rk_must_use enum rk_err st_log_set_topic_id(struct st_log *, struct rk_uuid);
const char *st_log_path(const struct st_log *, char to[PATH_MAX]);
struct st_dir *st_log_dir(const struct st_log *);

/* --- writing */
/* What the batches of one append carried; offsets are in place in the bytes afterwards. */
struct st_appended {
	int64_t first, last;     /* offsets; last is inclusive */
	int64_t max_ms, max_ms_offset;
	uint32_t batches;
};
/* Appends whole, checked batches (kp_batch_check has passed) as the leader: sets base offsets and the
 * leader epoch in the bytes, rolls segments, feeds indexes, the leader epochs and the producer table.
 * The caller has asked st_producers_check first. At most one write for each segment.
 * RK_NO_SPACE, RK_KAFKA_STORAGE_ERROR: nothing was appended (a partial write is cut off again; when
 * even that fails the log is broken). now_ms is monotonic (segment age, flush.ms). */
rk_must_use enum rk_err st_log_append(struct st_log *, uint8_t *batches, uint32_t len, int32_t leader_epoch,
    int64_t now_ms, struct st_appended *);
/* True: an append would now wait for the disk, because Linux has evicted the page in which the log ends. */
bool st_log_end_is_cold(const struct st_log *);
void st_log_prefetch_end(const struct st_log *); /* then: reads that page in the background */
/* Appends batches that carry their offsets and epochs already, verbatim (a follower). The first must be
 * at st_log_end or later (a gap left by compaction). */
rk_must_use enum rk_err st_log_append_as_is(struct st_log *, const uint8_t *batches, uint32_t len, int64_t now_ms);
/* The log ends at offset, past its end, from here on: nothing is before it, for compaction left nothing. What a copy of
 * another log needs. Durable. RK_NO_SPACE: nothing has changed. Waits. */
rk_must_use enum rk_err st_log_leap(struct st_log *, int64_t offset);
/* For records that are acknowledged without a sync: moves buffered records to the page cache, where they survive kill
 * -9, and has the next appends go there too. RK_REQUEST_TIMED_OUT: the disk is slow. RK_NO_SPACE: it is
 * full. RK_KAFKA_STORAGE_ERROR: it broke. */
rk_must_use enum rk_err st_log_unbuffer(struct st_log *);
/* A hint that these producers are about to append to these logs, which may be NULL. */
struct st_preload {
	const struct st_log *log;
	int64_t producer_id;
};
void st_logs_preload(const struct st_preload *, uint32_t count);
/* Asks for stable storage of all appended so far. One sync runs at a time; calls meanwhile make one
 * more follow it: that is the group commit. on_stable (st_log_watch) tells the new stable end. With a journal, the work
 * may start only in st_dir_flush. */
void st_log_sync(struct st_log *);
/* The same by the log's own files, whatever the directory's journal has or is about to write. */
void st_log_sync_files(struct st_log *);
/* The same at once, for the last bytes of a move: all is stable when it answers RK_OK. Waits. */
rk_must_use enum rk_err st_log_sync_now(struct st_log *);
/* flush.ms, for whoever keeps the clock: begins a sync when the oldest append is that old. (flush.messages is seen to
 * by the appends themselves; both only begin a sync.) */
void st_log_flush(struct st_log *, int64_t now_ms);
/* Sets the function that hears, at the end of each round of sync: the stable end moved, or the log broke (look with
 * st_log_broken; a broken log, or one of a failed directory, begins no more rounds). It may close the log. */
void st_log_watch(struct st_log *, void (*on_stable)(void *arg, struct st_log *), void *arg);
/* Cuts back: no batch with a record at or past offset stays. The end becomes that of what is left: offset, or less
 * where it lay inside a batch or where compaction had left nothing. Epochs and producers follow. Durable before it
 * returns. When it fails the log is broken, or, for want of descriptors, as it was. Waits. */
rk_must_use enum rk_err st_log_truncate(struct st_log *, int64_t offset);
/* Lowers *offset to the end of the last batch below it, also across segments. Segments that end at or before the log
 * start are not searched. Changes nothing. Waits. */
rk_must_use enum rk_err st_log_end_below(struct st_log *, int64_t *offset);
/* Sets *found if the log has a transaction marker from offset on, or an offset where compaction may have removed one.
 * Blocks on I/O. */
rk_must_use enum rk_err st_log_may_have_marker(struct st_log *, int64_t offset, bool *found);
/* Forgets everything and starts anew at offset (a follower whose leader's log starts later). Waits. */
rk_must_use enum rk_err st_log_restart(struct st_log *, int64_t offset);

/* Moves the log start (DeleteRecords, retention on the leader). Whole segments below go away later.
 * RK_OFFSET_OUT_OF_RANGE: past the end. It outlives a crash when st_log_start_kept says so: the next st_dir_save has
 * it, or, for somebody who waits, the edit of the manifest that st_log_keep_start asks for. */
rk_must_use enum rk_err st_log_set_start(struct st_log *, int64_t offset);
int64_t st_log_start_kept(const struct st_log *); /* no crash brings back what lies below it */
/* Asks for the log start to be kept. on_stable (st_log_watch) tells when that is so; or that there was no room for it:
 * then st_log_start_waits is false and it is not kept. */
void st_log_keep_start(struct st_log *);
bool st_log_start_waits(const struct st_log *);
/* Removes segments that retention by time or size asks for, or that lie below the log start, never past limit
 * (the high watermark). Rolls the active segment when its records have all outlived retention. (As in Kafka,
 * segment.ms is seen to by appends only, and an idle segment is not rolled by it.) A segment without any
 * timestamp is as old as its file. Returns bytes freed. When a log becomes empty its new segment is synced first:
 * st_log_cleans is true when that is done and there is more to free. */
int64_t st_log_clean(struct st_log *, int64_t limit, int64_t now_ms);
bool st_log_cleans(const struct st_log *);

/* --- reading */
/* Adds to out, as a file piece of one segment, batches from the one that holds offset on, up to max_bytes, never
 * past limit. As in Kafka, the first batch is whole or not there at all: one larger than max_bytes comes whole
 * with at_least_one, else nothing does; the last one may be cut by max_bytes (a client ignores a partial batch).
 * The pieces keep the file alive. The first batch may begin below offset; the client skips.
 * RK_OFFSET_OUT_OF_RANGE: offset < start or > limit; out is untouched. RK_KAFKA_STORAGE_ERROR: offset is past
 * what a broken log still serves, or its batch is damaged or unreadable. RK_NOT_AT_HAND: a worker is looking it up
 * or checking it (storage/integrity/read_check.h); ask again when st_log_news. */
rk_must_use enum rk_err st_log_read(struct st_log *, int64_t offset, int64_t limit, uint32_t max_bytes,
    bool at_least_one, struct rk_out *out);
/* A consumer, not a follower, has read records. If it stops, the next records are kept in the page cache for it. */
void st_log_consumed(struct st_log *, uint64_t bytes);
/* Whether the place of the offset is known; else it is being looked up, as above. */
bool st_log_at_hand(struct st_log *, int64_t offset);
/* For the watcher (st_log_watch): something that a read was told to wait for has come since it last asked. */
bool st_log_news(struct st_log *);
/* Records from offset on will be read soon, about so many bytes of them: asks for their pages. Only a hint. */
void st_log_soon(struct st_log *, int64_t offset, uint32_t bytes);
/* Bytes from offset to limit without naming pieces: for min_bytes. Cheap, by positions; INT64_MAX at most. */
int64_t st_log_bytes_between(struct st_log *, int64_t offset, int64_t limit);
/* Record batches into memory (recovery tools, coordinators that load). len 0 at the limit. */
rk_must_use enum rk_err st_log_load(struct st_log *, int64_t offset, int64_t limit, uint32_t max_bytes,
    struct rk_arena *, struct rk_str *batches);

struct st_stamp {
	int64_t offset, ms; /* -1, -1: none */
	int32_t epoch;      /* leader epoch at that offset; -1: unknown */
};
/* The first record at or after ms, below limit (ListOffsets by time). Decompresses at most one batch.
 * RK_INVALID_RECORD: in it stands one above record_max. */
rk_must_use enum rk_err st_log_find_time(struct st_log *, int64_t ms, int64_t limit, struct st_stamp *);
/* The record with the largest timestamp (ListOffsets -3): the first offset that carries it. */
rk_must_use enum rk_err st_log_find_max_time(struct st_log *, struct st_stamp *);
/* Both (ms -1: the largest) without holding up the thread: what is not in the page cache is read, and a compressed
 * batch opened, on a worker. RK_NOT_AT_HAND: that is under way, and found is called once, from the loop, unless
 * st_seek_forget comes before. It may say RK_NOT_LEADER_OR_FOLLOWER: the log went away. The seek is its own until
 * then. The account (base/compute; may be NULL) pays for the worker. RK_REQUEST_TIMED_OUT: the memory budget has no
 * room for the batch. */
struct rk_account;
struct st_seek;
typedef void st_found(void *arg, enum rk_err, const struct st_stamp *);
rk_must_use enum rk_err st_log_seek(struct st_log *, int64_t ms, int64_t limit, struct rk_account *, struct st_stamp *,
    st_found *, void *arg, struct st_seek **);
void st_seek_forget(struct st_seek *);

/* --- leader epochs */
/* Notes that epoch begins at the end of the log. It is only in memory until it has a record. */
void st_log_begin_epoch(struct st_log *, int32_t epoch);
void st_log_abandon_epoch(struct st_log *); /* undoes that, if the epoch has no record */
enum { ST_EPOCH_UNREAD = -2 };
int32_t st_log_last_epoch(struct st_log *); /* -1: none; ST_EPOCH_UNREAD: its files cannot be read, now or ever */
int32_t st_log_record_epoch(struct st_log *); /* the same, without an epoch that has no record */
int32_t st_log_checked_epoch(struct st_log *); /* st_log_last_epoch, but loads a log that is not in the manifest yet */
int32_t st_log_epoch_at(struct st_log *, int64_t offset);      /* -1: unknown */
uint32_t st_log_epoch_id(const struct st_log *, int32_t epoch); /* as in protocol/history.h; reads no file */
/* The largest epoch not above the asked one and where it ends (the next one's start, or the log end);
 * when there is none, -1 and the start of the first epoch or -1. RK_KAFKA_STORAGE_ERROR: its files cannot be read. */
rk_must_use enum rk_err st_log_epoch_end(struct st_log *, int32_t asked, int32_t *epoch, int64_t *end);
/* Reads the local batch with this offset, which may lie below the log start. False also if that fails. */
bool st_log_batch_has_epoch(struct st_log *, int64_t offset, int32_t epoch);

/* --- idempotent and transactional producers of this log */
struct st_producers *st_log_producers(struct st_log *); /* loads a cold log's; NULL: its files cannot be read */
/* Forgets idle producers, and reads no file: if they are not loaded, they go when they are. Such a log releases
 * their charge when all of them have expired. */
void st_log_expire_producers(struct st_log *, int64_t now_ms, int64_t expire_ms);
int64_t st_log_producer_bytes(const struct st_log *); /* their memory, now or when they were last loaded */
/* No record of so many bytes, as st_log_read gave them from offset on, has this offset or a later one. */
int64_t st_log_read_end(struct st_log *, int64_t offset, uint64_t bytes);
/* Aborted transactions with records in [offset, limit), for a read_committed fetch. */
struct st_aborted {
	int64_t producer_id, first, last, stable; /* last: the abort marker's offset */
};
rk_must_use enum rk_err st_log_aborted(struct st_log *, int64_t offset, int64_t limit, struct rk_arena *,
    struct st_aborted **, uint32_t *count);
/* The first offset of an open transaction, or -1. */
int64_t st_log_first_open(struct st_log *);
/* The same, counting those whose marker is at or past the high watermark: what bounds read_committed. */
int64_t st_log_first_unstable(struct st_log *, int64_t high);
/* Frees what that needs for markers below the high watermark. Every replica must call it as that rises. No I/O. */
void st_log_replicated(struct st_log *, int64_t high);
#endif
