/* writeback.h - early writeback of files that are appended to, and synced much later.
 *
 * Otherwise a sync or Linux would write megabytes at once, and the journal's writes would wait behind them. This makes
 * nothing durable, and leaves errors to the next sync. */
#ifndef HOST_WRITEBACK_H
#define HOST_WRITEBACK_H
#include "src/host/world.h"

enum {
	HOST_WRITEBACK_STEP = 256 << 10, /* the distance between the boundaries of a file */
	HOST_WRITEBACK_FLOOD = 16 << 20, /* appended to one disk in 100 ms: pacing pauses */
};

/* Call after each write through the page cache. */
void host_writeback_note(struct host_file *, uint64_t pos, uint32_t len);
/* What was written to the file so far needs no pacing, because the file is synced or its descriptor is closed. */
void host_writeback_forget(struct host_file *);
/* Call after the workers have stopped. */
void host_writeback_close(struct host_world *);
#endif
