/* delegated.c - the passwords of delegation tokens, as SCRAM keeps passwords.
 *
 * A token's password is its HMAC in base64. What SCRAM keeps of it costs 4096 rounds, some milliseconds of the core's
 * thread, so it is kept here for the next login by the same token: where its id's hash says, until another token takes
 * the place. Salts are this process's own. */
#include "base/mem.h"
#include "src/node/auth/auth.h"
#include "src/node/inside.h"

enum { PLACES = 256, SALT = 24 };

struct kept {
	char id[RK_UUID_TEXT]; /* "": the place is free */
	enum access_mechanism mechanism;
	uint8_t salt[SALT], stored[RK_DIGEST_MAX], server[RK_DIGEST_MAX];
};
struct node_delegated {
	struct kept at[PLACES];
};

static bool
make(struct node *n, enum access_mechanism m, struct rk_str id, struct kept *k)
{
	enum rk_digest d = m == ACCESS_SCRAM_SHA_256 ? RK_SHA256 : RK_SHA512;
	uint8_t salted[RK_DIGEST_MAX];
	struct rk_str stored, server;
	struct rk_arena a;

	k->id[0] = 0; /* whose it was is gone, whatever comes now */
	rk_arena_init(&a, 4096);
	for (int i = 0; i < SALT; i += 8) {
		uint64_t chance = rk_chance(n->env);
		memcpy(k->salt + i, &chance, 8);
	}
	struct rk_str password = rk_base64(meta_token_hmac(n->conf, id, &a), &a);
	if (password.len > 0)
		rk_pbkdf2(d, password, (struct rk_str){ (char *)k->salt, SALT }, ACCESS_ITERATIONS_MIN, salted);
	bool made = password.len > 0
	    && access_scram_keys(d, (struct rk_str){ (char *)salted, (int32_t)rk_digest_len(d) }, &a, &stored, &server);
	if (made) {
		memcpy(k->stored, stored.at, (size_t)stored.len);
		memcpy(k->server, server.at, (size_t)server.len);
		k->mechanism = m;
		rk_str_copy(k->id, sizeof k->id, id);
	}
	rk_secret_wipe(salted, sizeof salted);
	rk_arena_free(&a);
	return made;
}

bool
node_token_key(struct node *n, enum access_mechanism m, struct rk_str id, struct access_scram_key *to)
{
	int32_t len = (int32_t)rk_digest_len(m == ACCESS_SCRAM_SHA_256 ? RK_SHA256 : RK_SHA512);

	rk_assert(m == ACCESS_SCRAM_SHA_256 || m == ACCESS_SCRAM_SHA_512);
	if (id.len <= 0 || id.len >= RK_UUID_TEXT)
		return false; /* no controller makes such a token */
	if (n->delegated == NULL)
		n->delegated = rk_new(struct node_delegated);
	struct kept *k = &n->delegated->at[rk_hash(id.at, (size_t)id.len, m) % PLACES];
	if ((k->mechanism != m || !rk_str_is(id, k->id)) && !make(n, m, id, k))
		return false;
	*to = (struct access_scram_key){ { (char *)k->salt, SALT }, { (char *)k->stored, len }, { (char *)k->server, len },
		ACCESS_ITERATIONS_MIN };
	return true;
}

void
node_delegated_free(struct node *n)
{
	if (n->delegated != NULL)
		rk_secret_wipe(n->delegated, sizeof *n->delegated);
	rk_mem_put(n->delegated);
	n->delegated = NULL;
}
