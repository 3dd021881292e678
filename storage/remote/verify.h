/* verify.h - checks a segment's batches as their bytes stream by, before an upload and after a download. */
#ifndef ST_REMOTE_VERIFY_H
#define ST_REMOTE_VERIFY_H
#include "storage/remote/segment.h"

struct st_verifier {
	/* Set by the caller; the rest is zero at first. */
	const struct st_remote_segment *segment;
	void (*on_batch)(void *arg, const uint8_t *head, uint32_t pos); /* a sound batch; pos counts the bytes fed */
	void *arg;

	const char *fault;   /* sticky: what is wrong with the batch at pos */
	uint32_t pos;        /* of the current batch */
	int64_t first, next; /* the offsets of the batches before pos */
	bool gaps;           /* offsets are missing between them */
	uint32_t have, crc;  /* of the current batch */
	uint8_t head[128];   /* its header; of a control batch, also the marker */
};

void st_verifier_feed(struct st_verifier *, const void *, uint32_t len);
void st_verifier_end(struct st_verifier *); /* the bytes must have ended with a batch */
#endif
