/* arena.h - memory that lives exactly as long as one request.
 *
 * An arena is a chain of blocks taken from the base heap as they are needed, never more than limit
 * bytes in all. Running out is sticky: do all the work, then look at over once. An arena that was
 * never asked holds no memory. */
#ifndef RK_ARENA_H
#define RK_ARENA_H
#include "base/str.h"

struct rk_block;
struct rk_budget;
struct rk_arena {
	struct rk_block *block; /* newest first; the arena's own */
	char *at, *end;         /* free bytes of the newest block */
	size_t used;            /* bytes of all blocks */
	size_t limit;           /* never past this */
	/* Set by the owner, and kept by reset and free: further blocks are charged to this budget (base/budget.h), except a
	 * small first one. NULL: nothing is charged. */
	struct rk_budget *budget;
	size_t charged;         /* bytes of used that are charged */
	bool exempt;            /* set by the owner, until reset or free: charged, but never refused by the budget */
	bool over;              /* sticky: some request did not fit */
	bool refused;           /* over, because the budget's ceiling was reached: a later attempt may succeed */
};

void rk_arena_init(struct rk_arena *, size_t limit_bytes);
/* n * each zeroed bytes, 16-aligned; NULL once over (and for every later call). n 0 gives a
 * pointer that must not be read. */
void *rk_arena_get(struct rk_arena *, size_t n, size_t each);
/* Like rk_arena_get but not zeroed: for buffers that are filled at once. */
void *rk_arena_raw(struct rk_arena *, size_t len);
/* Changes the size of a buffer from rk_arena_raw (NULL: none yet), and keeps its first keep bytes. A large buffer that
 * was allocated last leaves no old copy behind. NULL once over. */
void *rk_arena_resize(struct rk_arena *, void *, size_t size, size_t keep, size_t new_size);
/* The next size of such a buffer: it doubles while it is small, and then grows by quarters. */
static inline size_t
rk_arena_next_size(size_t size)
{
	return size < (4u << 20) ? 2 * size : size + size / 4;
}
/* A copy of the string, zero-terminated behind len; the null string stays null. */
struct rk_str rk_arena_str(struct rk_arena *, struct rk_str);
/* Formatted text in the arena; the null string when over. */
struct rk_str rk_arena_print(struct rk_arena *, const char *fmt, ...) rk_format(2, 3);
/* Gives everything back except one small block kept for the next request; over is false again. */
void rk_arena_reset(struct rk_arena *);
/* Gives everything back. The arena may be used again. */
void rk_arena_free(struct rk_arena *);
#endif
