/* jwks.h - the public keys of whoever signs tokens (JSON Web Key Set, RFC 7517), and whether a signature is theirs.
 *
 * The arithmetic is OpenSSL's. A set is never changed once it is read, so any thread may use it; whoever has it frees
 * it. Keys that say nothing to us (for encryption, of unknown kinds, damaged) are left out, as Kafka leaves them. */
#ifndef RK_JWKS_H
#define RK_JWKS_H
#include "base/formats/json.h"

enum { RK_JWKS_MAX = 1000 }; /* keys; further ones are left out */
struct rk_jwks;

/* NULL: the text is not a key set; why tells. A set may have no usable key: that is how an issuer revokes them all. */
struct rk_jwks *rk_jwks_read(struct rk_str text, char *why, size_t why_size);
uint32_t rk_jwks_count(const struct rk_jwks *); /* usable keys */
void rk_jwks_free(struct rk_jwks *); /* NULL is harmless */

/* UNKNOWN_ALGORITHM: neither RS, PS or ES with 256, 384 or 512, nor EdDSA: "none" and secrets shared with the issuer
 * (HS256) least of all. NO_KEY: the set has none of that name (kid; null: any) and kind. */
enum rk_signed { RK_SIGNED, RK_FORGED, RK_NO_KEY, RK_UNKNOWN_ALGORITHM, RK_WEAK_KEY };
enum rk_signed rk_jwks_check(const struct rk_jwks *, struct rk_str alg, struct rk_str kid, struct rk_str text,
    struct rk_str signature);
#endif
