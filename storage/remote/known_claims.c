/* known_claims.c - see known_claims.h. */
#include "storage/remote/known_claims.h"
#include "base/mem.h"
#include "storage/dir/replace.h"
#include "storage/file.tbl"

#define PATH "%s/" ST_FILE_REMOTE_CLAIMS
enum { ARENA_MAX = 1 << 20 };

struct saving {
	struct st_replace replace; /* first, because it frees itself */
	struct st_known_claims *known;
};

int64_t
st_claims_highest(const struct st_catalog *c)
{
	int64_t highest = 0;

	for (uint32_t i = 0; i < c->claims; i++)
		highest = rk_max(highest, c->claim[i].generation);
	return highest;
}

/* A claim is recorded before it is stored, and its writer has seen the generation before it. The last record counts,
 * because earlier releases began again with 1 in a new prefix. */
int64_t
st_claims_expected(const struct st_catalog *c)
{
	return st_claims_highest(c) <= 1 ? 0 : rk_max(c->claim[c->claims - 1].generation - 1, 1);
}

static void
clear(struct st_catalog *c)
{
	st_catalog_reset(c, c->topic_id, 0);
}

/* A file without an origin still shows that it was copied if it is dated before its birth, as by tar or rsync. */
static enum st_lineage
lineage_of(struct rk_env *env, const char *path, struct rk_uuid recorded, struct rk_uuid actual)
{
	if (!rk_uuid_zero(recorded))
		return rk_uuid_eq(recorded, actual) ? ST_LINEAGE_OWNER : ST_LINEAGE_COPY;
	return env->world->path_changed_ms != NULL && env->world->path_changed_ms(env, path) == INT64_MAX ? ST_LINEAGE_COPY
	    : ST_LINEAGE_UNRECORDED;
}

struct rk_origin
st_known_claims_load(struct st_known_claims *k, struct rk_env *env, const char *dir)
{
	enum st_lineage lineage = ST_LINEAGE_UNRECORDED;
	struct rk_origin origin = { 0 };
	struct st_catalog found = { 0 };
	char path[PATH_MAX];
	struct rk_str bytes;
	struct rk_arena a;

	if (env->world->path_origin != NULL && snprintf(path, sizeof path, "%s/" ST_FILE_META_PROPERTIES, dir) < PATH_MAX) {
		origin = env->world->path_origin(env, path);
		lineage = lineage_of(env, path, found.topic_id, origin.id); /* Kafka leaves no claims */
	}
	rk_arena_init(&a, ARENA_MAX);
	if (snprintf(path, sizeof path, PATH, dir) < PATH_MAX && rk_env_slurp(env, path, &a, &bytes) == RK_OK
	    && st_catalog_load(&found, bytes))
		lineage = lineage_of(env, path, found.topic_id, origin.id);
	if (lineage > k->lineage) {
		k->lineage = lineage;
		k->recorded = found.topic_id;
	}
	if (st_claims_highest(&found) > st_claims_highest(&k->catalog)) {
		clear(&k->catalog);
		for (uint32_t i = 0; i < found.claims; i++)
			st_catalog_add_claim(&k->catalog, found.claim[i]);
	}
	clear(&found);
	rk_arena_free(&a);
	return origin;
}

static void
on_replaced(struct st_replace *r, enum rk_err err)
{
	struct st_known_claims *k = rk_of(r, struct saving, replace)->known;

	k->saving = NULL;
	k->saved(k, err == RK_OK);
}

void
st_known_claims_save(struct st_known_claims *k, struct st_dir *d, struct rk_uuid origin)
{
	static const struct rk_uuid foreign = { { UINT8_MAX } };
	/* The original keeps its proof through a start at which its volume looks like another. */
	const struct rk_uuid copy = rk_uuid_zero(k->recorded) ? foreign : k->recorded;
	const struct rk_uuid recorded[] = { [ST_LINEAGE_COPY] = copy, [ST_LINEAGE_OWNER] = origin };
	struct saving *s = rk_new(struct saving);
	struct st_replace *r = &s->replace;
	enum rk_err err = RK_NO_MEMORY;
	struct rk_arena a;

	rk_assert(k->saving == NULL && k->catalog.entries.count == 0);
	*s = (struct saving){ { .dir = d, .done = on_replaced, .sync_folder = true }, k };
	k->saving = r;
	k->catalog.topic_id = recorded[k->lineage];
	rk_arena_init(&a, ARENA_MAX);
	struct rk_str bytes = st_catalog_save(&k->catalog, &a);
	if (bytes.len > 0 && snprintf(r->path, sizeof r->path, PATH, st_dir_path(d)) < PATH_MAX
	    && (err = st_replace_open(r)) == RK_OK)
		err = rk_file_write(r->file, 0, bytes.at, (uint32_t)bytes.len);
	rk_arena_free(&a);
	st_replace_run(r, err);
}

void
st_known_claims_free(struct st_known_claims *k)
{
	st_replace_forget(&k->saving, true);
	clear(&k->catalog);
}
