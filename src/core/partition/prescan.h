/* prescan.h - what a network thread has found out about the batches of a Produce request.
 *
 * The result is stored after the frame, in the same allocation, so it has the frame's lifetime. */
#ifndef CORE_PRESCAN_H
#define CORE_PRESCAN_H
#include "protocol/scan.h"

struct core_prescanned { /* a batch with a correct CRC */
	uint32_t pos;     /* in the frame */
	bool has_summary; /* it has also passed kp_frames_check and kp_scan_batch */
	struct kp_summary summary;
};
struct core_prescan {
	const uint8_t *frame;
	uint32_t count;
	struct core_prescanned batch[]; /* by position */
};

/* Where the result begins in the allocation of a frame. */
static inline size_t
core_prescan_pos(uint32_t frame_len)
{
	return ((size_t)frame_len + 7) & ~(size_t)7;
}

/* NULL: nothing is known about the batch, or the prescan itself is NULL. */
static inline const struct core_prescanned *
core_prescan_find(const struct core_prescan *s, const uint8_t *batch)
{
	for (uint32_t low = 0, high = s == NULL || batch == NULL ? 0 : s->count; low < high;) {
		uint32_t middle = (low + high) / 2;
		const uint8_t *at = s->frame + s->batch[middle].pos;
		if (at == batch)
			return &s->batch[middle];
		if (at < batch)
			low = middle + 1;
		else
			high = middle;
	}
	return NULL;
}
#endif
