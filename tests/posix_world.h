/* posix_world.h - a world for unit tests: plain files below a scratch folder, a clock that stands still, and
 * syncs that answer when they are pumped. Faults on demand. */
#ifndef POSIX_WORLD_H
#define POSIX_WORLD_H
#include "base/env.h"

enum { POSIX_BLOCK = 4096 };
struct posix_world {
	struct rk_env env;
	int64_t now_ms, wall_ms;
	uint64_t seed;
	struct posix_wait *first, *last; /* syncs asked for, not answered */
	uint32_t syncs, writes, reads, opens, files; /* counts of calls; files: not dropped yet */
	/* The next write of a file whose path contains fail_on (all when NULL) writes this many bytes and fails. -1: none. */
	int64_t fail_write_after;
	enum rk_err fail_with;
	bool fail_truncate, fail_sync;
	int32_t fail_rename_after; /* so many renames go well, then none; -1: all do */
	const char *fail_on;
	bool no_descriptor; /* nothing can be opened or listed */
	const char *fail_list; /* a folder whose path contains it cannot be listed */
	bool cold; /* whatever is looked for has to be brought: the blocks in warm are */
	uint64_t warm[256];
	uint32_t brought;
};

/* The calls below this world, without counters, faults or deferred callbacks (src/host/disk/posix.h). */
struct rk_world posix_plain_calls(void);

void posix_world_init(struct posix_world *);
/* Answers the syncs asked for so far, and those asked for by their callbacks; returns how many. */
uint32_t posix_pump(struct posix_world *);
uint32_t posix_pump_some(struct posix_world *, uint32_t most);
/* Forgets them: a crash. */
void posix_forget(struct posix_world *);
/* A fresh scratch folder below TMPDIR; to must have 64 bytes. */
char *posix_scratch(char to[64]);
void posix_remove(const char *path); /* and all in it */
#endif
