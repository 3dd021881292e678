/* regex.h - regular expressions as RE2 has them, over names: a whole name matches, or it does not (group_regex.c). */
#ifndef COORD_REGEX_H
#define COORD_REGEX_H
#include "base/arena.h"
#include "base/err.h"
#include "base/str.h"

struct coord_regex;
struct core;

enum { COORD_REGEX_SLICE_NS = 5000000 }; /* whoever matches many names lets others run after this time */

/* RK_INVALID_REGULAR_EXPRESSION: *why is what is wrong with it, in the arena: RE2's words (base/formats/re2.h), or
 * PCRE2's for the little that it does not take of RE2's. */
rk_must_use enum rk_err coord_regex_check(struct rk_str text, struct rk_arena *, struct rk_str *why);
/* Of a text that was found good; it is borrowed. NULL: no memory. */
struct coord_regex *coord_regex_new(struct rk_str text);
/* An expression that takes too many steps again and again is given up: nothing matches any more. */
bool coord_regex_is(struct coord_regex *, struct rk_str name);
bool coord_regex_given_up(const struct coord_regex *);
void coord_regex_free(struct coord_regex *); /* and says what took too many steps */

/* The topics that it matches, sorted by name and borrowed from the core (regex_topics.c). -1: ask again later. Matching
 * takes long and continues in the background, or memory is short. The background job counts for the group's tenant. */
int32_t coord_regex_topics(struct core *, struct rk_str group, struct rk_str text, struct rk_arena *,
    struct rk_str **topic);
uint32_t coord_regex_job_count(struct core *);
#endif
