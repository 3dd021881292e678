/* orphans.c - classifies the objects that the metadata does not refer to, and implements --remove-orphans. */
#include "src/cmd/json_out.h"
#include "src/cmd/tier/inventory.h"
#include "src/config/config.h"
#include "src/host/host.h"

enum kind {
	ORPHAN,     /* of a deleted topic after the delay, below the log start offset, or without a manifest */
	UNRECORDED, /* it may hold the only copy of a live partition's records */
	UNKNOWN,    /* of a topic that this cluster lacks, without a record of its deletion */
	KINDS
};
static const char *const kind_name[KINDS] = {"orphan", "unrecorded", "unknown"};

enum { RECORD_ARENA = 1 << 20 };

struct sweep {
	struct cmd_inventory *inventory;
	bool removes, dry_run, include_unknown;
	int64_t before_ms; /* newer objects stay */
	bool exists, deleted; /* the current topic */
	struct total {
		int64_t objects, bytes;
	} kept[KINDS], removed;
};

static void
handle(struct sweep *w, enum kind kind, const char *name, int64_t bytes, int64_t modified_ms)
{
	struct cmd_tier *s = w->inventory->session;
	bool removes = w->removes && modified_ms <= w->before_ms
	    && (kind == ORPHAN || (kind == UNKNOWN && w->include_unknown));
	struct total *total = removes ? &w->removed : &w->kept[kind];
	char key[2 * ST_REMOTE_KEY];

	if (removes && !w->dry_run) {
		if (!cmd_tier_begin(s))
			return;
		st_remote_put(s->remote, name, RK_STR_NULL, cmd_tier_changed, s);
	}
	total->objects++;
	total->bytes += bytes;
	snprintf(key, sizeof key, "%s%s", s->prefix, name);
	cmd_out_object(NULL);
	cmd_out_text("kind", kind_name[kind]);
	cmd_out_text("key", key);
	cmd_out_int("bytes", bytes);
	cmd_out_int("modified_ms", modified_ms);
	cmd_out_end();
	if (!cmd_out_json() && (w->removes ? removes : kind != UNKNOWN))
		printf("%-10s %s\n", kind_name[kind], key);
}

static bool
is_recorded(const struct cmd_tier *s, const struct cmd_stored_segment *g)
{
	return st_catalog_entry(&s->catalog, g->segment.id) != NULL;
}

/* A segment is also missing from the metadata if a broker has deleted it since the listing. */
static bool
confirm_unrecorded(struct cmd_inventory *v, const struct cmd_stored_partition *p)
{
	for (struct cmd_stored_segment *g = p->segments; g != NULL; g = g->next)
		if (!is_recorded(v->session, g))
			return cmd_inventory_confirm(v, g);
	return true;
}

/* The brokers may have another delay than --server-config, so they must have deleted the recorded segments too. */
static bool
delay_has_passed(const struct cmd_tier *s, const struct st_history *h)
{
	return h != NULL && h->deleted_ms > 0 && h->count == 0
	    && rk_wall(host_env(s->world)) - h->deleted_ms >= s->conf->rookery_remote_topic_delete_delay_ms;
}

/* The brokers then finish the deletion, and remove the segment from their metadata. */
static bool
record_deletion(const struct sweep *w, const struct cmd_stored_segment *g)
{
	struct cmd_tier *s = w->inventory->session;
	struct st_remote_record r = {.segment = g->segment};
	struct kp_build batch;
	struct rk_arena a;

	if (!w->removes || w->dry_run || !w->include_unknown || g->modified_ms > w->before_ms)
		return true;
	r.segment.state = ST_DELETE_STARTED;
	r.segment.event_ms = rk_wall(host_env(s->world));
	rk_arena_init(&a, RECORD_ARENA);
	kp_build_start(&batch, &a, 0, 0, r.segment.event_ms);
	st_remote_record_add(&batch, &r);
	bool ok = cmd_tier_write_metadata(s, &g->segment.partition, kp_build_end(&batch, -1, -1, -1, -1));
	rk_arena_free(&a);
	return ok;
}

static void
sweep_partition(struct sweep *w, const struct cmd_stored_partition *p)
{
	struct cmd_tier *s = w->inventory->session;
	struct st_remote_partition id = cmd_inventory_id(p);
	const struct kp_describe_tiering_res_topics_partitions *status = cmd_tier_status(&s->tiering, &id);
	const struct st_history *h = st_catalog_history(&s->catalog, id.topic_id, id.index);
	/* Lost metadata also raises the log start, so it counts only as far as deletions were recorded. */
	int64_t log_start = status == NULL || h == NULL ? 0 : rk_min(status->log_start_offset, h->deleted_end);
	/* Under an overlapping prefix, a mirror's objects have our topic ID and seem to have another name. */
	bool known = (w->exists || w->deleted) && (h == NULL || id.topic.len == 0 || rk_str_eq(h->partition.topic, id.topic));
	bool expired = !w->exists && delay_has_passed(s, h);
	char key[ST_REMOTE_KEY];

	for (struct cmd_stored_segment *g = p->segments; g != NULL && g->segment.start < log_start; g = g->next)
		if (!is_recorded(s, g))
			cmd_inspect_manifest(w->inventory, g);
	if (!cmd_tier_drain(s) || !confirm_unrecorded(w->inventory, p))
		return;
	for (const struct cmd_stored_segment *g = p->segments; g != NULL; g = g->next) {
		bool obsolete = expired || g->bytes[ST_OBJECT_MANIFEST] < 0 || (g->described && g->segment.end <= log_start);
		bool stranded = !w->exists && !w->deleted && is_recorded(s, g); /* no broker deletes it */
		if (stranded && !record_deletion(w, g))
			return;
		for (enum st_remote_object o = 0; o < ST_OBJECTS && (stranded || (g->confirmed && !is_recorded(s, g))); o++) {
			st_remote_key(s->remote, &g->segment, o, key);
			if (g->bytes[o] >= 0)
				handle(w, !known ? UNKNOWN : obsolete ? ORPHAN : UNRECORDED, key + strlen(s->prefix), g->bytes[o],
				    g->modified_ms);
		}
	}
	if (w->exists || (known && !expired))
		return;
	st_remote_restore_point_name(&id, key);
	if (p->point_bytes >= 0)
		handle(w, known ? ORPHAN : UNKNOWN, key, p->point_bytes, p->point_ms);
	st_remote_descriptor_name(&id, key);
	if (p->descriptor_bytes >= 0)
		handle(w, known ? ORPHAN : UNKNOWN, key, p->descriptor_bytes, p->descriptor_ms);
}

static bool
sweep(struct sweep *w)
{
	struct cmd_tier *s = w->inventory->session;
	char text[RK_UUID_TEXT];

	for (const struct cmd_stored_topic *t = w->inventory->topics; t != NULL && !s->failed; t = t->next) {
		struct st_remote_partition first = cmd_inventory_id(t->partitions);
		int64_t unknown = w->kept[UNKNOWN].objects;
		w->exists = cmd_tier_status(&s->tiering, &first) != NULL;
		if (!w->exists && !cmd_tier_topic_exists(s, t->id, &w->exists))
			break;
		w->deleted = !w->exists && cmd_inventory_deleted(w->inventory, t);
		for (const struct cmd_stored_partition *p = t->partitions; p != NULL; p = p->next)
			sweep_partition(w, p);
		if (!w->removes && !cmd_out_json() && w->kept[UNKNOWN].objects > unknown)
			printf("%-10s topic %s with the ID %s\n", kind_name[UNKNOWN], t->name.at, rk_uuid_text(t->id, text));
	}
	return cmd_tier_drain(s);
}

static void
print_total(const char *what, struct total total, const char *advice)
{
	if (!cmd_out_json() && (total.objects > 0 || *advice == '\0'))
		printf("%s: %" PRId64 " (%" PRId64 " bytes).%s\n", what, total.objects, total.bytes, advice);
}

static void
print_kept(const struct sweep *w)
{
	print_total("Orphans", w->kept[ORPHAN],
	    w->removes ? " They are newer than --min-age, and were kept." : " Delete them with --remove-orphans.");
	print_total("Unrecorded objects", w->kept[UNRECORDED], " They are kept until the log start offset has passed them.");
	print_total("Objects of topics that this cluster lacks", w->kept[UNKNOWN], w->include_unknown
	    ? " They are newer than --min-age, and were kept." : " See --restore and --include-unknown.");
	if (!cmd_out_json() && w->inventory->foreign > 0)
		printf("Other objects under the key prefix: %" PRIu64 ". They are ignored.\n", w->inventory->foreign);
}

bool
cmd_orphans_report(struct cmd_inventory *v)
{
	struct sweep w = {.inventory = v};

	cmd_out_int("other_objects", (int64_t)v->foreign);
	cmd_out_array("unreferenced");
	bool ok = sweep(&w);
	cmd_out_end();
	if (ok)
		print_kept(&w);
	return ok;
}

static bool
may_remove(const struct sweep *w)
{
	struct cmd_tier *s = w->inventory->session;
	char text[CMD_TIER_WHY];
	bool owns;

	if (!cmd_tier_owns(s, &owns))
		return false;
	if (!owns)
		return cmd_tier_fail(s, "nothing was removed, because the key prefix \"%s\" belongs to %s. Run the command against "
		    "the cluster that owns it.", s->prefix, cmd_tier_other_owner(s, text));
	if (w->include_unknown && w->inventory->overlapping != NULL)
		return cmd_tier_fail(s, "nothing was removed, because %s shows that another cluster's key prefix begins with ours. "
		    "The unknown topics may be that cluster's; omit --include-unknown.", w->inventory->overlapping);
	return true;
}

int
cmd_tier_remove_orphans(struct cmd_tier *s)
{
	struct cmd_inventory v;
	struct sweep w = {.inventory = &v, .removes = true, .dry_run = cmd_given(s->args, "dry-run"),
	    .include_unknown = cmd_given(s->args, "include-unknown"),
	    .before_ms = rk_wall(host_env(s->world)) - 1000 * cmd_number(s->args, "min-age", 0)};
	bool ok = cmd_inventory_load(&v, s) && may_remove(&w) && sweep(&w);

	if (ok) {
		print_kept(&w);
		print_total(w.dry_run ? "Objects that would be removed" : "Objects removed", w.removed, "");
	}
	cmd_inventory_free(&v);
	return !ok;
}
