/* remote.c - turns the rsm.config.* settings into the options of the object format. */
#include "base/digest.h"
#include "src/config/remote/tiering.h"
#include "src/node/tier/tier.h"
#include "storage/remote/remote.h"

/* Null: *why tells. */
static struct rk_str
read_key(const struct conf *c, struct rk_str id, const char *half, struct rk_arena *a, struct rk_str *why)
{
	char key[RK_KEY_ID_MAX + 64];

	snprintf(key, sizeof key, "encryption.key.pairs.%.*s.%s.key.file", id.len, id.at, half);
	const char *path = conf_rsm(c, key);
	if (path != NULL && c->world != NULL && strstr(path, "-----BEGIN") == NULL) /* a pasted key must not be logged */
		return c->world->file(c->world->arg, path, a, why);
	*why = rk_arena_print(a, "set rsm.config.%s to the name of a PEM file", key);
	return RK_STR_NULL;
}

static bool
add_pair(const struct conf *c, struct rk_str id, struct rk_keyring **keys)
{
	struct rk_str why = rk_lit("out of memory");
	struct rk_arena a;

	rk_arena_init(&a, 8 << 20);
	struct rk_str public = read_key(c, id, "public", &a, &why), private = read_key(c, id, "private", &a, &why);
	if (public.len >= 0 && private.len >= 0)
		why = rk_str_of(rk_keyring_add(keys, id, public, private));
	if (private.len > 0)
		rk_secret_wipe((void *)(uintptr_t)private.at, (size_t)private.len);
	if (why.len >= 0)
		rk_say(RK_ERROR, "Cannot use the key pair \"%.*s\" of rsm.config.encryption.key.pairs: %.*s.", id.len, id.at,
		    why.len, why.at);
	rk_arena_free(&a);
	return why.len < 0;
}

/* The keys are loaded even if encryption is disabled, so that older segments stay readable. */
static bool
load_keys(const struct conf *c, struct st_remote_options *o)
{
	for (struct rk_str rest = rk_str_of(conf_rsm(c, "encryption.key.pairs")), id; conf_next_key_pair(&rest, &id);)
		if (!add_pair(c, id, &o->keys))
			return false;
	if (conf_rsm_number(c, "encryption.enabled") == 0)
		return true;
	rk_str_copy(o->key_id, sizeof o->key_id, rk_str_of(conf_rsm(c, "encryption.key.pair.id")));
	if (rk_keyring_has(o->keys, o->key_id) && o->key_id[strcspn(o->key_id, ":\"\\\t\r\n")] == '\0')
		return true;
	rk_say(RK_ERROR, "rsm.config.encryption.key.pair.id must be one of rsm.config.encryption.key.pairs, and must not "
	    "contain a colon, a quote or a backslash.");
	return false;
}

struct st_remote *
node_tier_remote(struct rk_env *env, const struct conf *c)
{
	static const char *const field[ST_CUSTOM_FIELDS] = { "REMOTE_SIZE", "OBJECT_PREFIX", "OBJECT_KEY" };
	struct st_remote_options o = { .prefix = conf_remote_prefix(c), .chunk_bytes = conf_remote_chunk_bytes(c),
		.compress = conf_rsm_number(c, "compression.enabled") == 1,
		.skip_compressed = conf_rsm_number(c, "compression.heuristic.enabled") == 1 };

	for (int i = 0; i < ST_CUSTOM_FIELDS; i++)
		o.custom[i] = strstr(conf_rsm(c, "custom.metadata.fields.include"), field[i]) != NULL;
	if (strlen(o.prefix) > ST_REMOTE_PREFIX_MAX)
		rk_say(RK_ERROR, "rsm.config.key.prefix is longer than %d bytes.", ST_REMOTE_PREFIX_MAX);
	else if (o.chunk_bytes > ST_CHUNK_MAX && (o.compress || conf_rsm_number(c, "encryption.enabled") == 1))
		rk_say(RK_ERROR, "rsm.config.chunk.size is above %d, and larger compressed or encrypted chunks cannot be read. "
		    "Lower it. If Kafka has stored such chunks, migrate with a mirror.", ST_CHUNK_MAX);
	else if (load_keys(c, &o))
		return st_remote_new(env, env->objects, &o);
	rk_keyring_free(o.keys);
	return NULL;
}
