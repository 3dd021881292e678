/* sync.h - observes the fsyncs in progress. world.h declares the functions that start them. */
#ifndef HOST_SYNC_H
#define HOST_SYNC_H
#include "src/host/world.h"

/* Returns how long the oldest fsync on a worker has been running, or 0. If path is not NULL, writes its file. Time in
 * the queue does not count: a disk that works through a long queue is busy, not hung. */
int64_t host_syncs_oldest_ms(const struct host_world *, char *path, size_t size);
/* Runs job on a worker of the file's disk, where it is watched like a sync. done is called even at shutdown. */
void host_file_job(struct host_file *, rk_job *job, rk_done *done, void *arg);
/* Returns the workers of the disk that the file is on. */
struct host_pool *host_disk_workers(struct host_file *);
struct host_pool *host_workers_of_disk(struct host_world *, uint8_t disk);
#endif
