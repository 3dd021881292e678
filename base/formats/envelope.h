/* envelope.h - envelope encryption as Aiven's tiered storage plug-in does it: AES-256-GCM under a data key, which is
 * wrapped by RSA-OAEP with SHA3-512. The arithmetic is OpenSSL's. Any thread may call. */
#ifndef RK_ENVELOPE_H
#define RK_ENVELOPE_H
#include "base/str.h"

/* A sealed message is the IV, the ciphertext and the tag. */
enum { RK_SEAL_IV = 12, RK_SEAL_TAG = 16, RK_SEAL_EXTRA = RK_SEAL_IV + RK_SEAL_TAG };
enum { RK_KEY_ID_MAX = 255, RK_WRAPPED_MAX = 1024 };

struct rk_envelope {
	char key_id[RK_KEY_ID_MAX + 1];
	uint8_t wrapped[RK_WRAPPED_MAX];
	uint32_t wrapped_len;
	uint8_t aad[32], key[32];
	bool has_key;
};

struct rk_keyring; /* RSA key pairs by ID; NULL is the empty one */
/* Returns NULL, or what is wrong with the pair. */
const char *rk_keyring_add(struct rk_keyring **, struct rk_str id, struct rk_str public_pem, struct rk_str private_pem);
bool rk_keyring_has(const struct rk_keyring *, const char *id);
void rk_keyring_free(struct rk_keyring *);

/* Both use the pair key_id. The padding takes OpenSSL's randomness, so only the length of wrapped is deterministic. */
rk_must_use bool rk_envelope_wrap(struct rk_envelope *, const struct rk_keyring *);
rk_must_use bool rk_envelope_unwrap(struct rk_envelope *, const struct rk_keyring *);

/* Writes len + RK_SEAL_EXTRA bytes. from may be to + RK_SEAL_IV. A serial must never be used for two different messages
 * under one key. */
rk_must_use bool rk_seal(const struct rk_envelope *, uint64_t serial, const void *from, uint32_t len, uint8_t *to);
/* Decrypts in place. Null: the message is not authentic. */
struct rk_str rk_unseal(const struct rk_envelope *, uint8_t *sealed, uint32_t len);
#endif
