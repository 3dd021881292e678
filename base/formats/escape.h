/* escape.h - untrusted names as text that stays text in a log line, on a terminal and in a shell command. */
#ifndef RK_ESCAPE_H
#define RK_ESCAPE_H
#include "base/arena.h"

/* The length of the first character of a non-empty string, or 0 if it is unsafe to display: invalid UTF-8, a control
 * character (C0, DEL, C1), a Unicode line separator, or a bidirectional override. */
int32_t rk_printable(struct rk_str);
bool rk_all_printable(struct rk_str);
/* Replaces each unprintable byte with a question mark. */
void rk_mask_unprintable(char *text);

/* A URL for a message or a log: with *** for its user and password, its query and its fragment, and cut to fit.
 * Invalid URLs are masked too, because they are the ones that get printed. Returns `to`. */
enum { RK_URL_SHOWN = 256 };
char *rk_url_shown(struct rk_str url, char to[RK_URL_SHOWN]);
bool rk_is_url_key(struct rk_str key); /* a config that ends in .url or .uri */

/* Quotes a string as one word of a shell command. Unprintable bytes become octal escapes in $'...', so the result is
 * always printable. Returns '' if the arena is full. */
const char *rk_shell_word(struct rk_arena *, struct rk_str);
#endif
