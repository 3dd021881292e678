/* patterns.h - a compiled list of Java regular expressions, with limits on its size and on the work of matching. */
#ifndef META_MIRROR_PATTERNS_H
#define META_MIRROR_PATTERNS_H
#include "base/arena.h"

enum { META_PATTERNS_MAX = 1000, META_PATTERNS_BYTES = 32767, META_PATTERNS_STEPS = 100000000 };
#define META_PATTERNS_TOO_COSTLY "The patterns take too long to match. Use fewer or simpler patterns."

/* A zeroed list is empty. Free it also after a failure. */
struct meta_patterns {
	struct meta_pattern *at;
	uint32_t count, cap, bytes;
	uint32_t steps;  /* the work of all matches so far; reset it and too_costly to use the list for another pass */
	bool too_costly; /* a match exceeded the limits: its result and all later ones are false, and mean nothing */
};

/* Adds a copy of one pattern, or of each in a comma-separated list. False: *why is in the arena. */
rk_must_use bool meta_patterns_add(struct meta_patterns *, struct rk_str pattern, struct rk_arena *,
    struct rk_str *why);
rk_must_use bool meta_patterns_add_list(struct meta_patterns *, struct rk_str text, struct rk_arena *,
    struct rk_str *why);
/* True if any pattern matches the whole name. */
bool meta_patterns_match(struct meta_patterns *, struct rk_str name);
/* The pattern without its escapes if it is only a name, with dots taken literally. Otherwise null. */
struct rk_str meta_patterns_plain_name(struct rk_str pattern, struct rk_arena *);
void meta_patterns_free(struct meta_patterns *); /* leaves it empty */
#endif
