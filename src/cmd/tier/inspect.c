/* inspect.c - reads the objects of a segment, to learn its description or to verify it. */
#include "src/cmd/tier/inventory.h"
#include "storage/remote/chunks.h"

enum { JSON_MAX = 128 << 20 };

static struct st_epochs
keep_epochs(struct cmd_inventory *v, const struct st_epochs *e)
{
	struct kp_epoch *at = e->count == 0 ? NULL : cmd_inventory_alloc(v, e->count * sizeof *at);

	if (at == NULL)
		return (struct st_epochs){0};
	return (struct st_epochs){memcpy(at, e->at, e->count * sizeof *at), e->count, 0};
}

/* Returns NULL, or the object whose listed size contradicts the manifest. */
static const char *
wrong_size(struct cmd_inventory *v, const struct st_remote_segment *s, const struct st_manifest *m,
    const int64_t *listed)
{
	int64_t expected[] = {[ST_OBJECT_LOG] = m->transformed ? st_chunk_start(m, m->chunks) : m->log_bytes,
	    [ST_OBJECT_INDEXES] = 0};
	char key[ST_REMOTE_KEY];

	for (int i = 0; i < ST_INDEXES; i++)
		expected[ST_OBJECT_INDEXES] += m->index[i].len;
	for (enum st_remote_object o = 0; o < rk_countof(expected); o++)
		if (listed[o] >= 0 && listed[o] != expected[o]) {
			st_remote_key(v->session->remote, s, o, key);
			return cmd_inventory_text(v, "%s has %" PRId64 " bytes instead of %" PRId64, key, listed[o], expected[o]);
		}
	return NULL;
}

/* --- A segment that is known only by its keys */

struct manifest_read {
	struct cmd_inventory *inventory;
	struct cmd_stored_segment *stored;
	char key[ST_REMOTE_KEY];
};

static const char *
apply_manifest(struct manifest_read *r, struct rk_str text, struct rk_arena *scratch)
{
	struct cmd_inventory *v = r->inventory;
	struct st_remote_segment found;
	char key[ST_REMOTE_KEY];
	const char *why;
	struct st_manifest *m = st_manifest_read(text, scratch, &found, &why);

	if (m == NULL)
		return cmd_inventory_text(v, "%s is unreadable: %s", r->key, why);
	st_remote_key(v->session->remote, &found, ST_OBJECT_MANIFEST, key);
	why = strcmp(key, r->key) != 0 ? cmd_inventory_text(v, "%s describes another segment", r->key)
	    : wrong_size(v, &found, m, r->stored->bytes);
	r->stored->own_format = m->has_crcs;
	rk_mem_put(m);
	if (why != NULL)
		return why;
	found.partition = r->stored->segment.partition;
	found.epochs = keep_epochs(v, &found.epochs);
	found.custom = RK_STR_NULL;
	r->stored->segment = found;
	return NULL;
}

static void
on_manifest_text(void *arg, struct st_remote_result *result)
{
	struct manifest_read *r = arg;
	struct rk_arena scratch;

	rk_arena_init(&scratch, JSON_MAX);
	r->stored->damage = cmd_tier_end(r->inventory->session, result) ? apply_manifest(r, result->bytes, &scratch)
	    : cmd_inventory_text(r->inventory, "%s", result->why);
	r->stored->described = r->stored->damage == NULL;
	rk_arena_free(&scratch);
	rk_mem_put(r);
}

void
cmd_inspect_manifest(struct cmd_inventory *v, struct cmd_stored_segment *g)
{
	struct cmd_tier *s = v->session;

	if (g->bytes[ST_OBJECT_MANIFEST] < 0 || !cmd_tier_begin(s))
		return;
	struct manifest_read *r = rk_new(struct manifest_read);
	*r = (struct manifest_read){.inventory = v, .stored = g};
	st_remote_key(s->remote, &g->segment, ST_OBJECT_MANIFEST, r->key);
	st_remote_get(s->remote, r->key + strlen(s->prefix), on_manifest_text, r);
}

/* --- A described segment: its objects' existence, the manifest, each index, and the records */

struct verification {
	struct cmd_inventory *inventory;
	const struct st_remote_segment *segment;
	const int64_t *listed;
	enum cmd_inspect_depth depth;
	struct cmd_inspection *result;
	struct st_manifest *manifest;
	enum st_remote_index index;
};

static void
finish(void *arg, struct st_remote_result *result)
{
	struct verification *x = arg;

	x->result->cause = result->cause;
	if (!cmd_tier_end(x->inventory->session, result))
		x->result->why = cmd_inventory_text(x->inventory, "%s", result->why);
	rk_mem_put(x->manifest);
	rk_mem_put(x);
}

static void
damaged(struct verification *x, const char *why)
{
	finish(x, &(struct st_remote_result){.cause = RK_OBJECT_CORRUPT, .why = why});
}

static bool
read_epochs(struct verification *x, struct rk_str text)
{
	struct st_epochs epochs = {0};
	bool valid = st_epochs_read(&epochs, text) == RK_OK
	    && rk_max(st_epochs_at(&epochs, x->segment->end - 1), 0) == st_epochs_last(&x->segment->epochs);

	if (valid && x->depth != CMD_INSPECT_RECORDS)
		x->result->epochs = keep_epochs(x->inventory, &epochs);
	st_epochs_free(&epochs);
	return valid;
}

static void
on_index(void *arg, struct st_remote_result *result)
{
	struct verification *x = arg;
	struct st_remote *remote = x->inventory->session->remote;
	const struct st_remote_segment *s = x->segment;
	bool ok = result->cause == RK_OBJECT_OK;

	if (ok && x->index == ST_INDEX_EPOCHS && !read_epochs(x, result->bytes))
		damaged(x, "the leader epochs in its .indexes object are damaged");
	else if (ok && ++x->index < ST_INDEXES)
		st_remote_read_index(remote, s, x->manifest, x->index, on_index, x);
	else if (ok && x->depth >= CMD_INSPECT_RECORDS && s->bytes > 0)
		st_remote_download(remote, s, x->manifest, (struct st_remote_range){.len = s->bytes}, NULL, finish, x);
	else
		finish(x, result);
}

static void
on_manifest(void *arg, struct st_remote_result *result)
{
	struct verification *x = arg;
	bool ok = result->cause == RK_OBJECT_OK;
	const char *why = ok && x->listed != NULL ? wrong_size(x->inventory, x->segment, result->manifest, x->listed) : NULL;

	x->manifest = result->manifest;
	result->manifest = NULL;
	if (why != NULL)
		damaged(x, why);
	else if (ok && x->depth != CMD_INSPECT_SIZES)
		st_remote_read_index(x->inventory->session->remote, x->segment, x->manifest, x->index, on_index, x);
	else
		finish(x, result);
}

static void
on_exists(void *arg, struct st_remote_result *result)
{
	struct verification *x = arg;

	if (result->cause == RK_OBJECT_OK)
		st_remote_read_manifest(x->inventory->session->remote, x->segment, on_manifest, x);
	else
		finish(x, result);
}

void
cmd_inspect_segment(struct cmd_inventory *v, const struct st_remote_segment *s, const int64_t *listed,
    enum cmd_inspect_depth depth, struct cmd_inspection *result)
{
	if (!cmd_tier_begin(v->session))
		return;
	struct verification *x = rk_new(struct verification);
	*x = (struct verification){v, s, listed, depth, result, NULL, 0};
	/* An object may have been uploaded after the listing. */
	if (listed == NULL || !cmd_inventory_complete(listed))
		st_remote_exists(v->session->remote, s, on_exists, x);
	else
		st_remote_read_manifest(v->session->remote, s, on_manifest, x);
}

int64_t
cmd_restored_end(const struct st_remote_segment *s, const struct st_epochs *log, int64_t end)
{
	return log->count == 0 || s->start < log->at[0].start ? rk_min(s->end, end) : st_remote_shared_end(s, log, end);
}
