/* mirror.h - what the leader of a mirror partition does to its log (doc/internals/mirroring.md).
 *
 * Such a leader follows another cluster. It refuses clients' records, appends batches unchanged, and begins no epoch
 * of its own in the log. Its followers and its high watermark work as for any partition. src/mirror decides what to
 * append or truncate. */
#ifndef CORE_MIRROR_H
#define CORE_MIRROR_H
#include "src/core/core.h"
#include "src/meta/mirror.h"

static inline bool
core_read_only(const struct core_partition *p)
{
	return p->topic->mirror != NULL && meta_mirror_read_only(p->topic->mirror->state);
}

/* Called when a partition's leader epoch or its topic's mirror state changes. active: this broker leads it, and it is
 * read-only. Otherwise the listener must clear p->mirror. It must not touch the log. */
typedef void core_mirror_listener(void *arg, struct core_partition *, bool active);
void core_mirror_listen(struct core *, core_mirror_listener *, void *arg);

/* These need core_check_leader to pass. After an error the log is usable, unless the partition is broken. */
/* Appends whole, verified batches whose epochs are below the partition's. */
rk_must_use enum rk_err core_mirror_append(struct core_partition *, const uint8_t *batches, uint32_t len);
/* Sets aside the records from offset on, even committed ones. Blocks on I/O. */
rk_must_use enum rk_err core_mirror_truncate(struct core_partition *, int64_t offset);
/* Sets aside all records, and continues at offset. Blocks on I/O. */
rk_must_use enum rk_err core_mirror_restart(struct core_partition *, int64_t offset);
/* Raises the log start, at most to the high watermark. */
void core_mirror_raise_start(struct core_partition *, int64_t offset);

/* True if every in-sync replica has fetched at the log's end in this leader epoch, and that end is committed. */
bool core_fully_replicated(struct core_partition *);

/* --- for src/core */
void core_mirror_set(struct core_topic *, const struct meta_mirror_topic *);
void core_mirror_notify(struct core_partition *, bool leads);
/* The partition has a new leader epoch, or has become writable or read-only, and this broker leads it. */
void core_begin_epoch(struct core_partition *);
struct rk_str core_mirror_refusal(const struct core_partition *, struct rk_arena *);
#endif
