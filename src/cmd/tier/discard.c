/* discard.c - a takeover discards the former owner's later segments by renaming their manifests.
 *
 * Their leader epochs do not tell them from the segments that this cluster will copy at the same offsets. Without its
 * manifest, a segment is used by no restore and by no search of the store. Its records stay, as orphans. */
#include "src/cmd/tier/inventory.h"

#define SUFFIX ".discarded"

struct rename {
	struct cmd_tier *session;
	char from[ST_REMOTE_KEY], to[ST_REMOTE_KEY + sizeof SUFFIX];
};

static void
on_saved(void *arg, struct st_remote_result *result)
{
	struct rename *r = arg;
	struct cmd_tier *s = r->session;

	if (result->cause == RK_OBJECT_OK) {
		printf("Discarding a segment of the former owner. Its manifest is now %s%s.\n", s->prefix, r->to);
		st_remote_put(s->remote, r->from, RK_STR_NULL, cmd_tier_changed, s);
	} else {
		cmd_tier_changed(s, result);
	}
	rk_mem_put(r);
}

static void
on_read(void *arg, struct st_remote_result *result)
{
	struct rename *r = arg;

	if (result->cause == RK_OBJECT_OK) {
		st_remote_put_verified(r->session->remote, r->to, result->bytes, on_saved, r);
		return;
	}
	cmd_tier_changed(r->session, result);
	rk_mem_put(r);
}

/* A broker may have recorded the segment since the report, because its log needs it. */
static void
discard(struct cmd_tier *s, const struct cmd_stored_segment *g)
{
	char key[ST_REMOTE_KEY];

	if (!g->discarded || st_catalog_entry(&s->catalog, g->segment.id) != NULL || !cmd_tier_begin(s))
		return;
	struct rename *r = rk_new(struct rename);
	r->session = s;
	st_remote_key(s->remote, &g->segment, ST_OBJECT_MANIFEST, key);
	rk_str_copy(r->from, sizeof r->from, rk_str_of(key + strlen(s->prefix)));
	snprintf(r->to, sizeof r->to, "%s" SUFFIX, r->from);
	st_remote_get(s->remote, r->from, on_read, r);
}

static void
discard_point(struct cmd_inventory *v, const struct cmd_stored_partition *p)
{
	const struct st_remote_partition id = cmd_inventory_id(p);
	struct cmd_tier *s = v->session;
	char *name = p->point_discarded ? cmd_inventory_alloc(v, ST_REMOTE_KEY) : NULL;

	if (name == NULL || !cmd_tier_begin(s))
		return;
	st_remote_restore_point_name(&id, name);
	printf("Deleting %s%s, because this cluster's log has not followed that restore.\n", s->prefix, name);
	st_remote_put(s->remote, name, RK_STR_NULL, cmd_tier_changed, s);
}

bool
cmd_takeover_discard(struct cmd_inventory *v)
{
	if (!cmd_tier_read_metadata(v->session))
		return false;
	for (const struct cmd_stored_topic *t = v->topics; t != NULL; t = t->next)
		for (const struct cmd_stored_partition *p = t->partitions; p != NULL; p = p->next) {
			for (const struct cmd_stored_segment *g = p->segments; g != NULL; g = g->next)
				discard(v->session, g);
			discard_point(v, p);
		}
	return cmd_tier_drain(v->session);
}
