/* format_scram.c - --add-scram: MECHANISM=[name=N,password=P,...] becomes a credential (RFC 5802).
 */
#include "base/formats/base64.h"
#include "src/cmd/server/format.h"
#include "src/cmd/posix.h"
#include "src/access/authn/sasl.h"

enum { SALT_BYTES = 24 };

static const struct mechanism {
	const char *name, *java;
	int8_t id;
	enum rk_digest hash;
} mechanism[] = {
    {"SCRAM-SHA-256", "SCRAM_SHA_256", 1, RK_SHA256},
    {"SCRAM-SHA-512", "SCRAM_SHA_512", 2, RK_SHA512},
};

#define SAID(...) (fprintf(stderr, __VA_ARGS__), 1)

enum key { NAME, PASSWORD, SALTED_PASSWORD, SALT, ITERATIONS, KEYS };

/* Splits "a=b,c=d" as Kafka does: at every comma, even within quotes, and without trimming. The last value of a key
 * counts, and trailing commas are ignored. A message shows no part of what may be a password. */
static int
split(struct cmd_format *f, struct rk_str text, const char *value[KEYS])
{
	static const char *const keys[KEYS] = { "name", "password", "saltedpassword", "salt", "iterations" };
	const char *end = text.at + text.len;
	bool after_password = false;

	while (end > text.at && end[-1] == ',')
		end--;
	for (const char *at = text.at, *stop; at < end; at = stop + 1) {
		stop = memchr(at, ',', (size_t)(end - at));
		stop = stop == NULL ? end : stop;
		const char *equals = memchr(at, '=', (size_t)(stop - at));
		struct rk_str name = { at, (int32_t)((equals == NULL ? stop : equals) - at) };
		const char *hint = after_password ? " (a password cannot contain a comma, even in quotes)" : "";
		struct rk_str shown = after_password ? rk_lit("[hidden]") : name;
		enum key k = 0;
		if (equals == NULL)
			return SAID("No equals sign found in SCRAM component: %.*s%s\n", shown.len, shown.at, hint);
		while (k < KEYS && !rk_str_is(name, keys[k]))
			k++;
		if (k == KEYS)
			return SAID("Unknown SCRAM configurations: %.*s%s. The keys are name, password, saltedpassword, salt and "
			    "iterations, without spaces around them.\n", shown.len, shown.at, hint);
		struct rk_str v = { equals + 1, (int32_t)(stop - equals - 1) };
		if (v.len >= 2 && v.at[0] == '"' && v.at[v.len - 1] == '"')
			v = (struct rk_str){ v.at + 1, v.len - 2 };
		value[k] = rk_arena_str(&f->arena, v).at;
		after_password = k == PASSWORD;
	}
	return 0;
}

static int
credential(struct cmd_format *f, const struct mechanism *m, const char *const value[KEYS])
{
	const char *name = value[NAME], *password = value[PASSWORD], *ready = value[SALTED_PASSWORD];
	const char *salt = value[SALT], *times = value[ITERATIONS];
	struct kp_user_scram_credential_record *r = &f->scram[f->scrams];
	int64_t iterations = ACCESS_ITERATIONS_MIN;
	struct rk_str salted;
	uint8_t bytes[RK_DIGEST_MAX];

	if (name == NULL)
		return SAID("You must supply 'name' to add-scram\n");
	if (times != NULL && !rk_str_int(rk_str_of(times + (times[0] == '+')), &iterations))
		return SAID("Failed to parse iterations count: %s\n", times);
	if (iterations < ACCESS_ITERATIONS_MIN)
		return SAID("The 'iterations' value must be >= %d for add-scram using %s\n",
		    ACCESS_ITERATIONS_MIN, m->java);
	if (iterations > ACCESS_ITERATIONS_MAX)
		return SAID(
		    "The 'iterations' value must be <= %d for add-scram using %s\n",
		    ACCESS_ITERATIONS_MAX, m->java);
	if (password == NULL && ready == NULL)
		return SAID("You must supply one of 'password' or 'saltedpassword' to add-scram\n");
	if (password != NULL && password[0] == '\0')
		return SAID("The 'password' of add-scram is empty\n");
	if (password == NULL && salt == NULL)
		return SAID("You must supply 'salt' with 'saltedpassword' to add-scram\n");
	*r = (struct kp_user_scram_credential_record){
	    .name = rk_str_of(name), .mechanism = m->id, .iterations = (int32_t)iterations};
	if (salt != NULL) {
		r->salt = rk_unbase64(rk_str_of(salt), &f->arena);
		if (r->salt.len < 0)
			return SAID("The 'salt' of add-scram is not base64\n");
	} else {
		uint64_t *chance = rk_arena_get(&f->arena, SALT_BYTES / 8, 8);
		for (uint32_t i = 0; chance != NULL && i < SALT_BYTES / 8; i++)
			chance[i] = rk_chance(cmd_env());
		r->salt = (struct rk_str){(const char *)chance, SALT_BYTES};
	}
	if (password != NULL) {
		salted = (struct rk_str){(const char *)bytes, (int32_t)rk_digest_len(m->hash)};
		rk_pbkdf2(m->hash, rk_str_of(password), r->salt, r->iterations, bytes);
	} else if ((salted = rk_unbase64(rk_str_of(ready), &f->arena)).len <= 0) {
		return SAID("The 'saltedpassword' of add-scram is not base64\n");
	}
	if (!access_scram_keys(m->hash, salted, &f->arena, &r->stored_key, &r->server_key))
		return SAID("out of memory\n");
	f->scrams++;
	return 0;
}

int
cmd_format_scram(struct cmd_format *f, const char *text)
{
	struct rk_str all = rk_str_trim(rk_str_of(text));
	const char *equals = memchr(all.at, '=', (size_t)all.len), *value[KEYS] = { NULL };
	const struct mechanism *m = mechanism;

	if (equals == NULL)
		return SAID("Failed to find equals sign in SCRAM argument '%.*s'\n", all.len, all.at);
	struct rk_str name = { all.at, (int32_t)(equals - all.at) }, list = { equals + 1, all.len - name.len - 1 };
	while (m < mechanism + rk_countof(mechanism) && !rk_str_is(name, m->name))
		m++;
	if (m == mechanism + rk_countof(mechanism))
		return SAID("The add-scram mechanism %.*s is not supported.\n", (int)name.len, name.at);
	if (list.len == 0 || list.at[0] != '[')
		return SAID("Expected configuration string to start with [\n");
	if (list.at[list.len - 1] != ']')
		return SAID("Expected configuration string to end with ]\n");
	if (f->scrams == CMD_SCRAMS)
		return SAID("At most %d credentials can be added while formatting\n", CMD_SCRAMS);
	return split(f, (struct rk_str){ list.at + 1, list.len - 2 }, value) || credential(f, m, value);
}
