/* writeback.h - paced writeback of files that are appended to but not synced, as with write.caching.
 *
 * Linux lets dirty pages accumulate and then writes gigabytes at once, which stalls other work on that disk. Pacing
 * starts the same writes early and in small steps. It makes nothing durable, and leaves errors to the next sync. */
#ifndef HOST_WRITEBACK_H
#define HOST_WRITEBACK_H
#include "src/host/world.h"

enum {
	HOST_WRITEBACK_UNIT = 64 << 10, /* steps end at a multiple, so the page that is being appended to is left alone */
	HOST_WRITEBACK_STEP = 4 << 20,  /* a file is due when so much was appended, */
	HOST_WRITEBACK_AGE_MS = 10000,  /* or when it has a whole unit and has waited so long */
	HOST_WRITEBACK_FLOOD = 16 << 20, /* appended to one disk in 100 ms: pacing pauses */
};

/* Call after each write through the page cache. */
void host_writeback_note(struct host_file *, uint64_t pos, uint32_t len);
/* Makes the latest appends due now, except their first unit. */
void host_writeback_request(struct rk_file *);
/* What was written to the file so far needs no pacing, because the file is synced or its descriptor is closed. */
void host_writeback_forget(struct host_file *);
/* Call after the workers have stopped. */
void host_writeback_close(struct host_world *);
#endif
