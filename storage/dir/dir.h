/* dir.h - one directory of log.dirs: meta.properties, the lock, the manifest, the clean-shutdown marker.
 *
 * A directory fails as a whole (JBOD): after EIO, a failed sync or a failed write of the manifest it is offline,
 * its logs broken; the node decides whether it can go on without it. */
#ifndef ST_DIR_H
#define ST_DIR_H
#include "base/env.h"
#include "storage/log/log.h"

struct st_meta { /* meta.properties */
	int32_t version, node_id;
	char cluster_id[64];
	struct rk_uuid directory_id; /* zero: not there */
};

/* meta.properties as Kafka's formatter writes it. Durable when it returns. Waits. */
rk_must_use enum rk_err st_meta_write(struct rk_env *, const char *dir, const struct st_meta *);
/* RK_NOT_FOUND: the directory is not formatted. RK_CORRUPT_MESSAGE: why says what is wrong. */
rk_must_use enum rk_err st_meta_read(struct rk_env *, const char *dir, struct st_meta *, char why[256]);

struct st_found { /* a partition folder */
	struct rk_str topic;
	int32_t partition;
	int64_t recovery_point, start, high; /* from the manifest; -1: not in it */
	bool future;                         /* <topic>-<p>.<hex>-future: it was on its way here */
};
struct st_dir_opened {
	bool clean;              /* the marker was there (and has been removed durably) */
	int64_t broker_epoch;    /* of the marker, -1: none */
};
/* Opens a formatted directory: loads or imports its manifest, and removes the marker. Removes .deleted leftovers later
 * (st_dir_tick), finishes -delete folders. A partition has one folder in a directory: its own, or one that is on its
 * way here (-future). Does not open logs. Waits. */
rk_must_use enum rk_err st_dir_open(struct rk_env *, const char *path, const struct st_meta *, struct st_dir **,
    struct st_dir_opened *);
/* The same if Apache Kafka has used the directory last. */
rk_must_use enum rk_err st_dir_take_over(struct rk_env *, const char *path, const struct st_meta *, struct st_dir **,
    struct st_dir_opened *);
/* One that cannot be opened, beside others that can: it is failed, holds nothing, and has no id. */
struct st_dir *st_dir_offline(struct rk_env *, const char *path);
/* Short appends go through a journal that grows to about so many bytes (storage/commit/journal.h). 0, as without this
 * call: there is none. Before a log is opened. */
void st_dir_journal(struct st_dir *, uint32_t bytes);
/* Starts the writes, the syncs and the checkpoint step that are due. To be called at the end of each round of
 * events, and no later than the time that it returns. */
int64_t st_dir_flush(struct st_dir *);
const char *st_dir_path(const struct st_dir *);
struct rk_uuid st_dir_id(const struct st_dir *);
bool st_dir_failed(const struct st_dir *);
void st_dir_fail(struct st_dir *, const char *why); /* says it once */
/* No record finds room in it now: it was refused some, or hardly any space is left. Looks at the disk. */
bool st_dir_full(struct st_dir *);
/* Every partition folder that was there at open, in order of names; fn may open its log, or move it away
 * as a stray. Touches no file. */
rk_must_use enum rk_err st_dir_each(struct st_dir *, void (*fn)(void *arg, const struct st_found *), void *arg);
/* What the manifest says of one partition; false: nothing is known of it. */
bool st_dir_lookup(const struct st_dir *, struct rk_str topic, int32_t partition, struct st_found *);
/* Whether this process may write the partition's folder, its segments, indexes and producer snapshots. The
 * world logs which file it may not. Lists the folder, and waits. */
rk_must_use enum rk_err st_dir_check_writable(struct st_dir *, struct rk_str topic, int32_t partition);
/* Reads the topic ID of a partition's folder without opening its log; zero: it has none. Waits. */
rk_must_use enum rk_err st_dir_topic_id(struct st_dir *, struct rk_str topic, int32_t partition, struct rk_uuid *);
/* Removes a partition's folder that is of no use any more (a move that was given up, a copy that was left behind): at
 * once and durably by name, its files later. RK_NOT_FOUND: there is none. Its log is not open. Waits. */
rk_must_use enum rk_err st_dir_discard(struct st_dir *, struct rk_str topic, int32_t partition);
/* A folder that metadata does not know: renamed to <name>.<hex>-stray, said in the log. */
rk_must_use enum rk_err st_dir_stray(struct st_dir *, struct rk_str topic, int32_t partition);

/* Commits the recovery points and log starts of all open logs to the manifest. That bounds the work of a start after
 * a crash. The first waits. The second also happens without a call, whenever enough has been appended (resume.h). */
rk_must_use enum rk_err st_dir_save(struct st_dir *);
rk_must_use enum rk_err st_dir_save_later(struct st_dir *);
void st_dir_set_high(struct st_dir *, struct rk_str topic, int32_t partition, int64_t offset); /* with the next edit */

/* Writes Kafka's checkpoints, then .kafka_cleanshutdown. Every log has been closed: when one is open, or was
 * freed without st_log_close, the answer is RK_KAFKA_STORAGE_ERROR and there is no marker. Waits. */
rk_must_use enum rk_err st_dir_mark_clean(struct st_dir *, int64_t broker_epoch);
/* Has path removed (a folder with all in it) after delay_ms. */
void st_dir_remove_later(struct st_dir *, const char *path, bool is_dir, int64_t delay_ms);
/* The same for a path with so many bytes of a topic's segments, which st_dir_next_deleted reports until then. */
void st_dir_remove_records_later(struct st_dir *, const char *path, bool is_dir, int64_t delay_ms, const char *topic,
    int64_t bytes);
/* The bytes of one topic's deleted segments that are still on the disk; -1: there is no further topic. *place starts
 * at 0, and stays valid when topics come and go. */
int64_t st_dir_next_deleted(const struct st_dir *, uint64_t *place, struct rk_str *topic);
/* Removes what waited for file.delete.delay.ms, or all that waits when a twentieth of the disk or less is free; returns
 * when to be called again, INT64_MAX: nothing waits. */
int64_t st_dir_tick(struct st_dir *, int64_t now_ms);
/* Frees it, without a write; its logs have been closed or freed. */
void st_dir_close(struct st_dir *);
/* The same at the end of a node: the world will call no sync back, so what waits for that is freed too. */
void st_dir_free(struct st_dir *);
#endif
