/* parallel.h - the calls of env.h with which a start waits for many files at once. */
#ifndef HOST_PARALLEL_H
#define HOST_PARALLEL_H
#include "src/host/world.h"

void host_work_wait(struct rk_env *, rk_job *fn, void *args, size_t size, uint32_t count);
void host_job_prefetch(const char *path, uint64_t pos, uint32_t len);
void host_files_sync_wait(struct rk_file *const *, enum rk_err *, uint32_t count); /* in sync.c */
#endif
