/* regex.h - Java's regular expressions, for mapping rules, configs and commands, and Java's replacement strings.
 *
 * PCRE2 matches what Java would, within bounds: what takes too many steps is an error. The text that replaces a match
 * is put together here, for Java and PCRE2 spell it differently: $1 and ${name} are groups, a backslash takes the next
 * sign as it is. */
#ifndef ACCESS_REGEX_H
#define ACCESS_REGEX_H
#include "base/arena.h"
#include "base/str.h"

struct access_regex;

/* NULL: *why tells what is wrong with it, in the arena. */
struct access_regex *access_regex_new(struct rk_str pattern, struct rk_arena *, struct rk_str *why);
void access_regex_free(struct access_regex *); /* NULL is allowed */
enum access_match { ACCESS_MATCHES, ACCESS_DIFFERS, ACCESS_TOO_MUCH };
/* The whole text. TOO_MUCH: steps or memory ran short, and nobody knows. */
enum access_match access_regex_whole(const struct access_regex *, struct rk_str text);
enum access_match access_regex_whole_within(const struct access_regex *, struct rk_str text, uint32_t steps);
/* The text with every match in it, or the first one, replaced, in the arena; null: with cannot be used for a match, or
 * steps or memory ran short. */
struct rk_str access_regex_replace(const struct access_regex *, struct rk_str text, struct rk_str with, bool all,
    struct rk_arena *);
/* In lower (L) or upper (U) case, where a letter has one; 0: as it is. Null: the arena is over. */
struct rk_str access_letters(struct rk_str, char letters, struct rk_arena *);
#endif
