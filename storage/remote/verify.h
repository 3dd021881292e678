/* verify.h - checks a segment's batches as their bytes stream by, before an upload and after a download. */
#ifndef ST_REMOTE_VERIFY_H
#define ST_REMOTE_VERIFY_H
#include "storage/remote/manifest.h"

struct st_verifier {
	/* Set by the caller; the rest is zero at first. */
	const struct st_remote_segment *segment;
	void (*on_batch)(void *arg, const uint8_t *head, uint32_t pos); /* a sound batch; pos counts the bytes fed */
	void (*on_gap)(void *arg, int64_t from, int64_t to); /* may be NULL; the bytes must be the whole segment */
	void *arg;
	struct st_damaged_ranges *damaged; /* may be NULL. Of these, only the CRC is checked; the bytes begin at position 0 */
	bool sums_damage;                  /* their CRCs are stored instead */

	const char *fault;   /* sticky: what is wrong with the batch at pos */
	uint32_t pos;        /* of the current batch */
	int64_t first, next; /* the offsets of the batches before pos */
	bool gaps;           /* offsets are missing between them */
	bool unordered;      /* the fault is in the offsets, so it may be the previous batch's */
	uint32_t passed;     /* damaged ranges */
	uint32_t have, crc;  /* of the current batch */
	uint8_t head[128];   /* its header; of a control batch, also the marker */
};

void st_verifier_feed(struct st_verifier *, const void *, uint32_t len);
void st_verifier_end(struct st_verifier *); /* the bytes must have ended with a batch */
/* The first sound batch after the damaged one at which the bytes begin. Its offsets are not below next. 0: none. */
uint32_t st_verifier_resume(const struct st_remote_segment *, int64_t next, const uint8_t *, uint32_t len);
#endif
