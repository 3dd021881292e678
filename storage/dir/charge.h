/* charge.h - what a log's segments count in the ledger of client state (base/state/ledger.h).
 *
 * Clients decide when a log rolls, through their timestamps and the topic's configs. Every segment but the active one
 * is charged, also while the log is cold, and a deleted one until it leaves the disk. A roll is never refused, and
 * ordinary rolls may exceed the bound. Above it, clients must pause if they close small segments too often. */
#ifndef ST_CHARGE_H
#define ST_CHARGE_H
#include "base/state/ledger.h"

struct st_dir;
struct st_log;

enum { ST_SEGMENT_BYTES = 1024 }; /* with its three files and their paths */

bool st_log_rolled_above_bound(struct st_log *); /* too often, and there is still no room */
void st_log_forget_rolls(struct st_log *);       /* for a new leader: catching up is no fault of the clients */
/* These count anew, to check the ledger. */
int64_t st_log_segment_bytes(const struct st_log *);
int64_t st_dir_deleted_segment_bytes(const struct st_dir *);

/* --- For storage/log */
void st_log_open_charges(struct st_log *); /* harmless twice */
void st_log_close_charges(struct st_log *);
void st_log_count_segments(struct st_log *); /* their number has changed */
void st_log_count_roll(struct st_log *);     /* a new active segment was added */
#endif
