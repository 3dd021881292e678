/* damage.h - the known damage of a log.
 *
 * A reader that meets a damaged header reports a suspicion. The scrub (scrub.h) finds the exact range and records it
 * here, in memory. Reads then end before the range and fail inside it, until it is repaired or its segment is gone. */
#ifndef ST_DAMAGE_H
#define ST_DAMAGE_H
#include "storage/log/log.h"
#include "storage/log/order.h"

/* The bytes between two sound batches, or between one and an end of the segment. */
struct st_damage {
	int64_t segment;                  /* its base offset */
	uint32_t pos, len;
	int64_t first_offset, end_offset; /* the offsets that the range may have held */
	enum st_fault fault;
	bool scrubbed;                    /* the scrub has confirmed it */
	bool set_aside;                   /* a .cut file has the damaged bytes */
};

/* The ranges in ascending order; NULL: there are no more. Valid until the log changes. */
const struct st_damage *st_log_damage(const struct st_log *, uint32_t index);
/* True if the log was loaded with a damaged batch near its end, and no append has found that repaired. */
bool st_log_has_damaged_end(const struct st_log *);

struct st_suspicion {
	char topic[250];
	int32_t partition;
	int64_t offset;
};
/* Takes a suspicion of the directory's readers, which is the latest for its log. False: there is none. */
bool st_dir_take_suspicion(struct st_dir *, struct st_suspicion *);

/* --- for storage */
/* A reader met damage in the segment while it looked for the offset. Logs it, and leaves a suspicion. */
void st_damage_suspect(struct st_log *, int64_t segment, uint32_t pos, int64_t offset, enum st_fault);
/* Records a range in place of those that it overlaps. True if it was not known, or is confirmed only now. */
bool st_damage_add(struct st_log *, const struct st_damage *);
/* The bytes of the segment from pos to end were verified. */
void st_damage_clear(struct st_log *, int64_t segment, uint32_t pos, uint32_t end);
/* The segments with base offsets from first to last are about to change, so a scrub of one of them is cancelled. */
void st_damage_cancel_scrub(struct st_log *, int64_t first, int64_t last);
/* The same for segments that are removed: their damage is forgotten too. */
void st_damage_forget(struct st_log *, int64_t first, int64_t last);
/* The last range of the segment that ends at or before the offset; NULL: none. */
const struct st_damage *st_damage_before(const struct st_log *, int64_t segment, int64_t offset);
/* Where a read of the segment from pos to end must stop; pos: it begins inside a damaged range. */
uint32_t st_damage_limit(const struct st_log *, int64_t segment, uint32_t pos, uint32_t end);
bool st_damage_covers(const struct st_log *, int64_t offset);
#endif
