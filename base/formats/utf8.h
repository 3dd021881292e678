/* utf8.h - UTF-8 as RFC 3629 defines it. Every validity check in the program is built on rk_utf8_decode. */
#ifndef RK_UTF8_H
#define RK_UTF8_H
#include "base/str.h"

/* Decodes the character at the start of a non-empty string and returns its length in bytes. Returns 0, and leaves
 * *code meaningless, for an incomplete or overlong sequence, a surrogate, or a code point above U+10FFFF. */
int32_t rk_utf8_decode(struct rk_str, uint32_t *code);
/* Writes a code point of at most U+10FFFF and returns its length, one to four bytes. A surrogate, which the escapes of
 * a JAAS file can produce, is written like any other code point. */
size_t rk_utf8_encode(char *to, uint32_t code);
#endif
