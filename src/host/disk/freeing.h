/* freeing.h - returns the blocks of deleted files to the file system, at a pace that does not delay other writes.
 *
 * Linux frees a file's blocks at once when its last name and descriptor are gone, and a disk that discards them accepts
 * no writes meanwhile. So the name is removed while a descriptor is open, and a worker shortens the file in steps.
 *
 * - A file is shortened only if it has no name, and nobody else has it open or mapped, in any process.
 * - Nothing is left to recover: the kernel frees the rest when the process ends, or at the next mount (on ext4
 *   without a journal, e2fsck does).
 * - A disk that is short of space is not paced. */
#ifndef HOST_FREEING_H
#define HOST_FREEING_H
#include "src/host/world.h"

enum {
	HOST_FREEING_MIN_BYTES = 256 << 10, /* a smaller file is freed at once */
	HOST_FREEING_CHECK_MS = 200,        /* a file that may be in use is checked this often */
	HOST_FREEING_HORIZON_MS = 300000,   /* the backlog is gone this long after the last deletion */
	HOST_FREEING_FULL_MS = 30000,       /* pacing is off for this long after a write found no space */
};

/* As remove(path), or as rename(replacement, path) if replacement is not NULL. Returns 0 or errno. */
int host_freeing_unlink(struct host_world *, const char *path, const char *replacement);
/* After ENOSPC or EDQUOT, frees the disk's backlog without pauses. The free space does not show a user's quota, so
 * EDQUOT ends the pacing for good. */
void host_freeing_on_error(struct host_world *, uint8_t disk, int error);
/* The bytes of the disk's deleted files that wait here, including those that a reader still uses. */
int64_t host_freeing_backlog(const struct host_world *, uint8_t disk);
/* Frees all backlogs, and waits for that. Call after the workers have stopped. */
void host_freeing_close(struct host_world *);

/* --- The pace (freeing_pace.c): no I/O, and no state. */
struct host_freeing_state {
	int64_t backlog_bytes; /* that can be freed now */
	int64_t left_ms;       /* until the horizon; may be negative */
	int64_t unit_bytes;    /* steps are multiples of it */
	int64_t freed_bytes, took_us; /* by the last step */
	struct rk_space space;
};
struct host_freeing_step {
	int64_t pause_us; /* before it */
	int64_t bytes;
};
/* False: the disk is short of space, and everything must be freed at once. */
bool host_freeing_has_room(struct rk_space);
/* The disk must have room. */
struct host_freeing_step host_freeing_next_step(const struct host_freeing_state *);
#endif
