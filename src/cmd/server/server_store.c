/* server_store.c - see server_store.h. */
#include "src/cmd/server/server_store.h"
#include "base/mem.h"
#include "src/cmd/posix.h"
#include "src/config/remote/tiering.h"
#include "src/host/objects/store.h"
#include "src/node/tier/tier.h"
#include "storage/remote/claims.h"
#include "storage/remote/known_claims.h"

bool
cmd_server_store_valid(const struct conf *c)
{
	if (!conf_tiers(c))
		return true;
	struct st_remote *remote = host_store_valid(c) ? node_tier_remote(cmd_env(), c) : NULL;
	if (remote == NULL)
		return false;
	st_remote_free(remote);
	return true;
}

static bool
failed(struct host_world *w, const struct rk_object_request *q, const char *why)
{
	static const char *const verb[] = { [RK_OBJECT_PUT] = "write", [RK_OBJECT_GET] = "read", [RK_OBJECT_DELETE] = "delete",
		[RK_OBJECT_LIST] = "list" };

	rk_say(RK_ERROR, "object store %s: cannot %s %s: %s", host_env(w)->objects->name, verb[q->verb], q->key, why);
	return false;
}

static bool
succeeds(struct host_world *w, struct rk_object_request *q)
{
	return host_store_wait(w, q) == RK_OBJECT_OK || failed(w, q, q->why);
}

static bool
check_owner(struct host_world *w, const char *prefix, const char *cluster_id, bool *found)
{
	char key[ST_REMOTE_KEY], text[64];
	struct rk_object_request get = { .verb = RK_OBJECT_GET, .key = key, .data = text, .len = sizeof text };

	snprintf(key, sizeof key, "%s" ST_REMOTE_OWNER, prefix);
	*found = host_store_wait(w, &get) == RK_OBJECT_OK;
	if (!*found)
		return get.cause == RK_OBJECT_MISSING || failed(w, &get, get.why);
	struct rk_str owner = rk_str_trim((struct rk_str){ text, (int32_t)get.count });
	if (cluster_id[0] == '\0' || rk_str_is(owner, cluster_id))
		return true;
	rk_say(RK_ERROR, "object store %s: the key prefix belongs to cluster %.*s, so nothing would be copied. Set another "
	    "rsm.config.key.prefix; if that cluster is gone, restore its topics or delete the object %s",
	    host_env(w)->objects->name, owner.len, owner.at, key);
	return false;
}

/* As in the broker (src/tier/owner.c). The keys of claims sort by generation. */
static bool
check_claims(struct host_world *w, const struct conf *c, const char *cluster_id)
{
	char name[ST_REMOTE_KEY], folder[2 * ST_REMOTE_KEY], after[2 * ST_REMOTE_KEY];
	struct rk_object_request list = { .verb = RK_OBJECT_LIST, .key = folder, .after = after };
	struct st_known_claims known = { 0 };
	bool has_owner;

	if (!check_owner(w, conf_remote_prefix(c), cluster_id, &has_owner))
		return false;
	for (uint32_t i = 0; i < c->dirs.count; i++)
		st_known_claims_load(&known, host_env(w), c->dirs.at[i]);
	const struct st_claim expected = { .generation = st_claims_expected(&known.catalog) };
	st_known_claims_free(&known);
	if (expected.generation == 0 || cluster_id[0] == '\0')
		return true;
	st_claim_name(cluster_id, &expected, name);
	snprintf(after, sizeof after, "%s%.*s", conf_remote_prefix(c), (int)strcspn(name, "-"), name);
	strrchr(memcpy(folder, after, sizeof folder), '/')[1] = '\0';
	if (has_owner && !succeeds(w, &list))
		return false;
	if (list.count == 0)
		rk_say(RK_ERROR, "object store %s: this cluster has used a store, but the key prefix \"%s\" shows no sign of it, or "
		    "only an earlier state, so nothing would be copied. Check the bucket or mount point, and rsm.config.key.prefix. "
		    "If they are right, start the node and run rookery tiered-storage --take-ownership",
		    host_env(w)->objects->name, conf_remote_prefix(c));
	return list.count > 0;
}

static bool
check_access(struct host_world *w, const char *prefix)
{
	char key[ST_REMOTE_KEY], body[] = "written by rookery-server -t", back[sizeof body - 1] = "";
	struct rk_object_request put = { .verb = RK_OBJECT_PUT, .key = key, .data = body, .len = sizeof body,
		.crc32c = rk_crc32c(0, body, sizeof body) };
	struct rk_object_request get = { .verb = RK_OBJECT_GET, .key = key, .data = back, .pos = 1, .len = sizeof back };
	struct rk_object_request list = { .verb = RK_OBJECT_LIST, .key = key };
	struct rk_object_request drop = { .verb = RK_OBJECT_DELETE, .key = key };

	snprintf(key, sizeof key, "%srookery/test-%016" PRIx64, prefix, rk_chance(host_env(w)));
	if (!succeeds(w, &put))
		return false;
	bool ok = succeeds(w, &get) && (memcmp(back, body + 1, sizeof back) == 0 || failed(w, &get, "its bytes have changed"));
	ok &= succeeds(w, &list) && (list.count == 1 || failed(w, &list, "the listing omits it"));
	return succeeds(w, &drop) && ok;
}

/* A multipart upload, as for a segment, unless no segment can exceed the part size. */
static bool
check_large_object(struct host_world *w, const char *prefix)
{
	enum { PART_BYTES = 5 << 20, BYTES = PART_BYTES + 1000 };
	char key[ST_REMOTE_KEY], *body = rk_mem_get(2 * BYTES + 1), *back = body + BYTES;
	bool in_parts = host_env(w)->objects->part_bytes < INT32_MAX;

	for (uint32_t i = 0; i < BYTES; i += 4)
		rk_put32(body + i, i);
	const uint32_t crc[] = { rk_crc32c(0, body, PART_BYTES), rk_crc32c(0, body + PART_BYTES, BYTES - PART_BYTES) };
	struct rk_object_request put = { .verb = RK_OBJECT_PUT, .key = key, .data = body, .len = BYTES,
		.crc32c = rk_crc32c(0, body, BYTES), .part_crc32c = in_parts ? crc : NULL, .part_bytes = PART_BYTES };
	struct rk_object_request get = { .verb = RK_OBJECT_GET, .key = key, .data = back, .len = BYTES + 1 };
	struct rk_object_request drop = { .verb = RK_OBJECT_DELETE, .key = key, .with_parts = in_parts };
	snprintf(key, sizeof key, "%srookery/test-%016" PRIx64, prefix, rk_chance(host_env(w)));
	bool ok = succeeds(w, &put) && succeeds(w, &get)
	    && ((get.count == BYTES && memcmp(back, body, BYTES) == 0) || failed(w, &get, "its bytes have changed"));
	rk_mem_put(body);
	return succeeds(w, &drop) && ok;
}

bool
cmd_server_store_works(const struct conf *c, const char *cluster_id)
{
	struct host_world *w = conf_tiers(c) ? host_open(&(struct host_options){ 0 }) : NULL;

	if (w == NULL)
		return !conf_tiers(c);
	bool ok = host_store_open(w, c) && check_access(w, conf_remote_prefix(c))
	    && check_large_object(w, conf_remote_prefix(c))
	    && check_claims(w, c, cluster_id);
	if (ok)
		rk_say(RK_INFO, "object store %s: a test object was written, read, listed and deleted", host_env(w)->objects->name);
	host_store_close(w);
	host_close(w);
	return ok;
}
