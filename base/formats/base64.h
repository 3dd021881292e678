/* base64.h - base64 (RFC 4648), in the standard and the URL-safe alphabet.
 *
 * Like Java's, the decoder accepts no white space and ignores the unused bits of the last character. */
#ifndef RK_BASE64_H
#define RK_BASE64_H
#include "base/arena.h"

enum rk_base64_alphabet {
	RK_BASE64_STANDARD = 1, /* + and /; written with padding */
	RK_BASE64_URL = 2,      /* - and _; written without padding */
	RK_BASE64_EITHER = 3    /* for decoding only */
};

/* --- in the caller's buffer */

/* Writes at most (len + 2) / 3 * 4 characters and a terminating zero. Returns the number of characters. */
int32_t rk_base64_encode(const void *bytes, int32_t len, enum rk_base64_alphabet, char *to);
/* Decodes text without padding into text.len * 3 / 4 bytes, and returns that number. Returns -1 if the text is null or
 * invalid; part of the output may have been written then. */
int32_t rk_base64_decode(struct rk_str text, enum rk_base64_alphabet, void *to);

/* --- in an arena, with a terminating zero. The result is null if the arena is full or the text is invalid. */

struct rk_str rk_base64(struct rk_str bytes, struct rk_arena *);
struct rk_str rk_base64_url(struct rk_str bytes, struct rk_arena *);
/* The standard alphabet. Padding is optional, but must be complete if it is present. */
struct rk_str rk_unbase64(struct rk_str text, struct rk_arena *);
/* For JWTs and JWKS: either alphabet, and any amount of padding. */
struct rk_str rk_unbase64_url(struct rk_str text, struct rk_arena *);
#endif
