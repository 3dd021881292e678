/* read_check.h - a local batch is served only if this process has just written it, or has just checked it.
 *
 * The kernel may read any page from the disk again, so neither a write nor a check is trusted for long: for up to a
 * second after the append, or after the first read that used the check. A check covers the CRC, and the base offset,
 * length and leader epoch that the CRC leaves out (order.h).
 *
 * A short range that is in memory is checked at once. Any other is checked by a worker, which thereby reads it into
 * the page cache, while the reader waits for st_log_news. If the reader has come back soon after its previous read, the
 * worker then checks the next range, so a reader of a backlog seldom waits. The response is sent from the file.
 *
 * A read ends before a damaged batch. A read that begins with it fails, and reports it to the scrub for repair. */
#ifndef ST_READ_CHECK_H
#define ST_READ_CHECK_H
#include "storage/log/order.h"
#include "storage/log/log.h"

/* As st_log_read, for one of the many reads of a response. The bytes that need a check are subtracted from *budget,
 * unless their worker hangs. If out is NULL, the read is only prepared: after any other result than RK_NOT_AT_HAND, it
 * need not wait. While the budget is negative, no worker is started and no preparation checks anything; such a read
 * returns RK_NOT_AT_HAND. */
rk_must_use enum rk_err st_log_read_within(struct st_log *, int64_t offset, int64_t limit, uint32_t max_bytes,
    bool at_least_one, int64_t *budget, struct rk_out *out);

/* A paced copy is about to read. The disk is then asked for exactly the ranges that are checked. The kernel's readahead
 * costs less CPU, but comes in bursts of megabytes at any pace, and commits would wait behind them. */
void st_log_note_copy(struct st_log *);

/* --- for storage */
struct st_place;

/* The part of a hot log. */
struct st_check_log {
	struct {
		int64_t offset, until_ms;
	} written[2];               /* the records from these offsets on are trusted until then; the newer one is last */
	struct st_served {
		uint32_t pos, end;
		int64_t until_ms;
	} served[4];                /* the latest reads that a worker had checked, which may be of several readers */
	int64_t copied_until_ms;    /* st_log_note_copy */
	struct st_checked *checked; /* the results of recent checks */
	uint32_t count, cap;
};

struct st_check_request {
	uint32_t bytes;  /* to be served from the place on; afterwards, those of them that may be */
	bool partial;    /* the reader does not wait for more than the first batch */
	bool patient;    /* the first batch is checked at once, even if that waits for the disk */
	bool preparing;  /* nothing is served yet */
	int64_t *budget; /* NULL: there is no limit */
};

/* RK_OK: at least the first batch may be served. RK_NOT_AT_HAND: ask again at st_log_news. RK_KAFKA_STORAGE_ERROR: it
 * is damaged or unreadable. The segment is open. */
rk_must_use enum rk_err st_check_read(struct st_log *, const struct st_place *, struct st_check_request *);
bool st_check_is_fresh(const struct st_log *, int64_t offset); /* the records from there on need no check now */
void st_check_note_append(struct st_log *);                    /* before the log's end moves */
#endif
