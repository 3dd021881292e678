/* set.h - a set of keys in an arena: finds duplicates in a request's lists, and looks up one list in another.
 *
 * A key is a string and a number, such as a topic and a partition. The set borrows the strings. Each slot of its hash
 * table is a balanced tree, so an operation costs O(log n) even when a client chooses keys whose hashes collide, or
 * when the expected size was wrong. When the arena is over, every added key counts as new. */
#ifndef RK_SET_H
#define RK_SET_H
#include "base/arena.h"

struct rk_set_entry {
	uint32_t times; /* how often the key was added */
	uint32_t index; /* how many distinct keys were added before it */
	uint32_t value; /* the caller's; 0 at first */
};

struct rk_set_node;
struct rk_set {
	struct rk_arena *arena;
	struct rk_set_node **slot, *root; /* a small set has no slots, only the root */
	uint32_t mask, count;             /* count: distinct keys */
	struct rk_set_entry spare;        /* returned when the arena is over */
};

/* An empty set that is fastest for up to `expected` keys. */
struct rk_set rk_set_make(struct rk_arena *, int64_t expected);
/* Adds the key or counts it again. Never NULL. The null string differs from the empty one. */
struct rk_set_entry *rk_set_add(struct rk_set *, struct rk_str name, int64_t number);
/* NULL: the key was never added. */
struct rk_set_entry *rk_set_find(const struct rk_set *, struct rk_str name, int64_t number);

/* Adds the key; true if it was there already. */
static inline bool
rk_set_seen(struct rk_set *s, struct rk_str name, int64_t number)
{
	return rk_set_add(s, name, number)->times > 1;
}

static inline uint32_t
rk_set_times(const struct rk_set *s, struct rk_str name, int64_t number)
{
	const struct rk_set_entry *e = rk_set_find(s, name, number);

	return e == NULL ? 0 : e->times;
}

/* An ID as the string of a key. The ID must outlive the set if it is added. */
static inline struct rk_str
rk_set_id(const struct rk_uuid *id)
{
	return (struct rk_str){ (const char *)id->id, sizeof id->id };
}
#endif
