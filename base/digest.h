/* digest.h - SHA-2 and what is built of it, for logins: HMAC and PBKDF2.
 *
 * The arithmetic is OpenSSL's. Nothing here keeps a state, waits or logs. Outputs have rk_digest_len bytes. */
#ifndef RK_DIGEST_H
#define RK_DIGEST_H
#include "base/arena.h"

enum rk_digest { RK_SHA256, RK_SHA512 };
enum { RK_DIGEST_MAX = 64 };

uint32_t rk_digest_len(enum rk_digest);
void rk_digest(enum rk_digest, struct rk_str, uint8_t *out);
void rk_hmac(enum rk_digest, struct rk_str key, struct rk_str text, uint8_t *out);
/* One block of PBKDF2 with HMAC: costs iterations times two digests (4096: about 2 ms). iterations > 0. */
void rk_pbkdf2(enum rk_digest, struct rk_str password, struct rk_str salt, int32_t iterations, uint8_t *out);
/* Compares without telling by its time where they differ; different lengths are told at once. */
bool rk_secret_eq(struct rk_str, struct rk_str);
void rk_secret_wipe(void *, size_t len); /* zeroes that the compiler leaves in place */
#endif
