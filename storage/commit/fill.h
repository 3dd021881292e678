/* fill.h - the journal's worker copies the records into a frame, so the core thread touches none of their bytes.
 *
 * It takes them from the write buffers, or reads them back from the segment. The page cache may drop a page whose
 * writeback has failed, so batches that are read back are checked. Not for other layers. */
#ifndef ST_FILL_H
#define ST_FILL_H
#include "base/env.h"

/* One copy of a frame. The worker touches nothing else. */
struct st_fill_copy {
	struct rk_file *segment; /* held and pinned */
	struct rk_out pieces;
	uint8_t *to;
	int64_t from, end;       /* its offsets */
	bool filled;             /* the results: the bytes are complete, and the segment still has a name */
	bool named;
};

struct st_fill {
	struct rk_arena arena;
	struct st_fill_copy *copy;
	uint32_t count, cap;
	uint32_t pins; /* of files that have no tail, which would keep them open anyway */
};

void st_fill_init(struct st_fill *);
bool st_fill_has_room(const struct st_fill *, const struct rk_file *segment);
/* Adds a copy of len bytes from pos on; the caller sets segment, to and the offsets. False: it cannot be read now. */
rk_must_use bool st_fill_add(struct st_fill *, struct st_fill_copy, uint32_t pos, uint32_t len);
void st_fill_run(struct st_fill_copy *); /* for a job */
void st_fill_clear(struct st_fill *);    /* the job is over, or will never run */
void st_fill_free(struct st_fill *);
#endif
