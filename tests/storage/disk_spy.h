/* disk_spy.h - counts the disk operations of the logs of journal_help.h, and can stall the background syncs. */
#ifndef DISK_SPY_H
#define DISK_SPY_H
#include "tests/storage/journal_help.h"

enum { SPY_LOGS = 1024 };

struct disk_counts {
	uint32_t foreground, background; /* syncs of segments that have started */
	uint32_t of_log[SPY_LOGS];       /* both kinds */
	uint32_t blocking;               /* syncs of anything in a partition's folder that the caller waits for */
	uint64_t journal_bytes_read;
};
extern struct disk_counts spy;

void spy_begin(void); /* after shelf_begin */
void spy_reset(void);
void spy_stall(void); /* call it again after a crash, which loses the stalled syncs */
void spy_resume(void);
#endif
