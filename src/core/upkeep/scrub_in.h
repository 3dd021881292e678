/* scrub_in.h - the state that scrub.c, scrub_state.c and repair.c share. */
#ifndef CORE_SCRUB_IN_H
#define CORE_SCRUB_IN_H
#include "src/core/inside.h"
#include "src/core/upkeep/scrub.h"
#include "storage/integrity/scrub.h"

/* Partitions are named by ID and looked up at each step, because they may be deleted between two steps. */
struct core_scrub_place {
	struct rk_uuid topic;
	int32_t index;
	int64_t offset;
};

struct core_scrub_places {
	struct core_scrub_place *at;
	uint32_t count, cap;
};

struct core_repair {
	struct rk_timer timer;
	void (*due)(void *arg);
	void *due_arg;
	int64_t pause_ms;          /* after this sweep, if damage remains */

	bool sweeping, requested;
	/* The position of the sweep: a damaged partition, the range at or after an offset, and one of its replicas. */
	uint32_t partition, peer;
	int64_t offset;
	/* The range that is being fetched. */
	bool fetching;
	struct st_damage range;
	int32_t broker;
	int64_t next_offset;
	uint8_t *patch;
	uint32_t patch_len;
	struct rk_say_limit failures;
};

struct core_scrub {
	struct core *core;
	struct rk_timer timer;
	bool started;
	int64_t earliest_ms;               /* no pass begins or resumes before this */
	int64_t pass_wall_ms;              /* when the latest pass began; -1: never */
	int64_t pass_ms;                   /* the same on the monotonic clock */
	bool passing;
	struct core_scrub_place cursor;    /* of the pass */
	int64_t cursor_end;                /* the log's end when the cursor reached it; -1: not known yet */
	struct core_scrub_places suspects;
	struct core_scrub_places segments; /* of core_scrub_segment; they come after the suspects */
	struct core_scrub_places damaged;  /* partitions with known damage; their offsets are unused */
	struct st_scrub *job;              /* NULL: none */
	struct core_scrub_place job_place;
	struct core_scrub_places *job_list; /* suspects or segments, of which it is the first; NULL: it is the pass's */
	bool busy;
	int64_t cold_end;                  /* the log at the cursor was cold and ended here; -1: it was in use */
	int64_t paid_ms;                   /* the throttle: debt_bytes were read since then */
	uint64_t debt_bytes;
	int64_t save_ms, save_every_ms;
	struct core_scrub_counts counts;
	struct core_repair repair;
};

/* --- scrub.c */
struct core_partition *core_scrub_partition(struct core *, const struct core_scrub_place *); /* NULL: it is gone */
void core_scrub_add(struct core_scrub_places *, struct core_scrub_place); /* unless it is there already */

/* --- scrub_state.c */
void core_scrub_load(struct core_scrub *);
void core_scrub_save(struct core_scrub *);

/* --- repair.c */
void core_repair_init(struct core_scrub *);
void core_repair_soon(struct core_scrub *); /* there is new damage */
#endif
