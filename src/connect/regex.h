/* regex.h - Java's regular expressions, on PCRE2. An expression lives in an arena and belongs to one thread. */
#ifndef CONNECT_REGEX_H
#define CONNECT_REGEX_H
#include "src/connect/base.h"

/* A short pattern can compile to 64 KiB, so no pattern is added to an arena that is larger than this. */
enum { CONNECT_REGEX_ARENA_MAX = 64 << 20 };

struct connect_regex;
struct connect_regex *connect_regex_new(struct rk_arena *, const char *pattern, bool ignore_case,
    struct connect_error *);

/* Whether the whole text matches. A match that takes too much time or memory is an error. */
rk_must_use bool connect_regex_match(struct connect_regex *, struct rk_str text, bool *matches, struct connect_error *);
/* Replaces the first match, as Java's replaceFirst does: the replacement may have $1, ${name} and backslashes. */
rk_must_use bool connect_regex_replace(struct connect_regex *, struct rk_str text, const char *replacement,
    struct connect_buffer *, struct connect_error *);

struct connect_patterns {
	struct connect_regex **at;
	uint32_t count;
};
/* A list with commas. A comma that follows a backslash, or stands inside brackets, belongs to its expression. */
rk_must_use bool connect_patterns_new(struct connect_patterns *, struct rk_arena *, const char *list, bool ignore_case,
    struct connect_error *);
rk_must_use bool connect_patterns_match(struct connect_patterns, struct rk_str text, bool *any, struct connect_error *);
#endif
