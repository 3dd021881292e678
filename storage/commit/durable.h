/* durable.h - the only code that changes a log's two durable offsets. Not for other layers.
 *
 *	synced <= stable <= end
 *
 * Below `synced`, the log's own files are durable. Below `stable`, they or the journal have every record. Both rise
 * only on the completion of a write or a sync, and never in a log that has failed. */
#ifndef ST_DURABLE_H
#define ST_DURABLE_H

struct st_log;

/* Sets both offsets of a log that is being opened, or that restarts without records. */
void st_durable_open(struct st_log *, int64_t synced, int64_t stable);
void st_durable_synced(struct st_log *, int64_t offset);
/* The journal has the records from `from` to `to`. All earlier records are durable already. */
void st_durable_journaled(struct st_log *, int64_t from, int64_t to);
/* Call before records are removed from the end. A sync in progress then reaches no further either. */
void st_durable_truncate(struct st_log *, int64_t offset);
#endif
