/* regex_java.h - rewrites a java.util.regex pattern for PCRE2.
 *
 * The result means what the pattern means to Java, or the pattern is refused with the cause. Not supported: Unicode
 * blocks other than Basic Latin, Latin-1, Greek and Cyrillic, \N{name}, \b{g}, the flag c, a few \p{java...}
 * properties, and an intersection with an empty side. \b is that of Java 19 and later: ASCII, unless (?U) is set. */
#ifndef ACCESS_REGEX_JAVA_H
#define ACCESS_REGEX_JAVA_H
#include "base/arena.h"

enum { ACCESS_PATTERN_MAX = 32767, ACCESS_PATTERN_DEPTH = 50 }; /* bytes; groups and classes within each other */

struct access_translation {
	char *text; /* the caller frees it (base/mem.h); NULL: see error */
	size_t len;
	const char *error; /* a literal */
	int32_t error_at;  /* in characters */
};
struct access_translation access_regex_translate(struct rk_str pattern);
/* To Java, [[:digit:]] is a set of five characters, which nobody means. Commands and connectors refuse it. */
bool access_regex_has_posix_class(const char *pattern);
#define ACCESS_REGEX_POSIX_CLASS "Java has no POSIX classes such as [[:digit:]]; write \\p{Digit} or [0-9]"
#endif
