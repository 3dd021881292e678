/* regex.h - regular expressions as RE2 has them, over names: a whole name matches, or it does not (group_regex.c). */
#ifndef COORD_REGEX_H
#define COORD_REGEX_H
#include "base/arena.h"
#include "base/err.h"
#include "base/str.h"

struct coord_group_asker;
struct coord_regex;
struct core;

enum { COORD_REGEX_SLICE_NS = 5000000 }; /* whoever matches many names lets others run after this time */

/* RK_INVALID_REGULAR_EXPRESSION: *why is what is wrong with it, in the arena: RE2's words (base/formats/re2.h), or
 * PCRE2's for the little that it does not take of RE2's. */
rk_must_use enum rk_err coord_regex_check(struct rk_str text, struct rk_arena *, struct rk_str *why);
/* Of a text that was found good. NULL: no memory. */
struct coord_regex *coord_regex_new(struct rk_str text);
enum coord_regex_verdict { COORD_REGEX_NO, COORD_REGEX_YES, COORD_REGEX_UNDECIDED /* it takes too many steps */ };
enum coord_regex_verdict coord_regex_match(struct coord_regex *, struct rk_str name);
void coord_regex_free(struct coord_regex *);

enum {
	COORD_REGEX_LATER = -1,       /* matching takes long and continues in the background, or memory is short */
	COORD_REGEX_TOO_COMPLEX = -2, /* it is undecided for a topic that the asker may see */
};
/* The number of topics that it matches and that the asker (may be NULL) may see, or one of the above. They are sorted
 * by name and borrowed from the core (regex_topics.c). A background job counts for the group's tenant. */
int32_t coord_regex_topics(struct core *, struct rk_str group, struct coord_group_asker *, struct rk_str text,
    struct rk_arena *, struct rk_str **topic);
uint32_t coord_regex_job_count(struct core *);
#endif
