/* remote.c - turns the rsm.config.* settings into the options of the object format. */
#include "src/config/remote/tiering.h"
#include "src/node/tier/tier.h"
#include "storage/remote/remote.h"

struct st_remote *
node_tier_remote(struct rk_env *env, const struct conf *c)
{
	const struct st_remote_options options = { conf_remote_prefix(c), conf_remote_chunk_bytes(c) };

	if (strlen(options.prefix) > ST_REMOTE_PREFIX_MAX) {
		rk_say(RK_ERROR, "rsm.config.key.prefix is longer than %d bytes.", ST_REMOTE_PREFIX_MAX);
		return NULL;
	}
	return st_remote_new(env, env->objects, &options);
}
