/* uring.h - direct writes that the core thread submits through io_uring, and that complete on its event loop.
 *
 * This saves the hand-over to a worker thread. It is only a shortcut: the caller must be able to make every write on a
 * worker instead. All functions belong to the core thread. */
#ifndef HOST_URING_H
#define HOST_URING_H
#include "src/host/world.h"

#define HOST_JOURNAL_FILE "rookery-journal" /* ST_JOURNAL_FILE of storage/commit/ring.h */
enum { HOST_URING_DEPTH = 64 }; /* writes in progress */

/* The caller embeds it, and keeps it, the descriptor and the bytes unchanged until done is called. */
struct host_uring_write {
	int fd;
	uint32_t len;
	uint64_t pos;
	const void *from;
	/* error is 0 or the disk's errno. EAGAIN: any part of the write may be missing, and a worker must repeat it. */
	void (*done)(struct host_uring_write *, int error);
};

/* Call once for each descriptor with O_DIRECT. False: its file system might block or write through the page cache. */
rk_must_use bool host_uring_accepts(int fd);
/* False: nothing was submitted. Otherwise done is called later, never from this call. Sets up the ring on first use. */
rk_must_use bool host_uring_submit(struct host_world *, struct host_uring_write *);
/* Waits for the writes in progress, calls their done and frees the ring. */
void host_uring_close(struct host_world *);
/* A write can outlive a killed process. This waits for any such write to the journal in the folder of lock_path. */
void host_uring_await_previous(struct host_world *, const char *lock_path);
#endif
