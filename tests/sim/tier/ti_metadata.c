/* ti_metadata.c - __remote_log_metadata loses records, without a trace in its offsets; the checks of its checkpoints.
 * See tier.h. */
#include "src/node/inside.h"
#include "src/tier/inside.h"
#include "storage/remote/descriptor.h"
#include "tests/sim/tier/ti_owner.h"

enum { SPLIT_MS = 10000 };

__typeof__(st_remote_record_read) __real_st_remote_record_read, __wrap_st_remote_record_read;
__typeof__(st_catalog_load) __real_st_catalog_load, __wrap_st_catalog_load;

static void
lose_claims(struct cl_node *n, const char *dir)
{
	char from[PATH_MAX], to[PATH_MAX];

	snprintf(from, sizeof from, "%s/rookery-remote-claims", dir);
	snprintf(to, sizeof to, "%s/lost-claims-%d", n->root, dir == n->second);
	(void)sim_disk_move(n->disk, from, to);
}

void
ti_lose_metadata(void)
{
	int64_t border_ms = ti_wall_ms() - ti_below(ti.cl->sim->now_us / MS), kind = ti_below(3);

	ti.splits_copies = ti.discarded_ms == 0 || ti_percent(30);
	if (!ti.splits_copies) { /* the catalog keeps segments that were deleted, and lacks their second copies */
		border_ms = ti.discarded_ms - ti_below(TI_CLOCK_SKEW_MS);
		kind = 0;
	}
	ti.lost_from_ms = kind == 0 ? border_ms : 0;
	ti.lost_until_ms = kind == 1 ? border_ms : ti_wall_ms();
	cl_tell(ti.cl, "the remote metadata from %" PRId64 " to %" PRId64 " ms is lost", ti.lost_from_ms, ti.lost_until_ms);
	ti.covered[TI_METADATA_LOST]++;
	if (ti_percent(40)) { /* nothing then tells the cluster from an outdated copy of itself */
		cl_tell(ti.cl, "the brokers' files of claims are lost too");
		for (struct cl_node *n = ti.cl->node; n < ti.cl->node + ti.cl->nodes; n++) {
			lose_claims(n, n->data);
			lose_claims(n, n->second);
		}
		ti.covered[TI_CLAIMS_LOST]++;
		ti_take_ownership(ti.cl);
	} else {
		ti_confirm_store(ti.cl);
	}
}

static bool
store_shows_deletion(const struct st_remote_segment *s)
{
	char name[ST_REMOTE_KEY];

	st_remote_descriptor_name(&s->partition, name);
	const struct ti_object *descriptor = ti_object(name);
	st_remote_discard_name(&s->partition, name);
	const struct ti_object *discard = ti_object(name);
	return (descriptor->exists && st_descriptor_log_start(descriptor->bytes) >= s->end)
	    || (discard->exists && st_discard_covers(st_discard_parse(discard->bytes), s));
}

bool
ti_lists_deleted_segment(const struct tier *t, const struct ti_log *l)
{
	const struct st_history *h = t == NULL ? NULL : st_catalog_history(&t->catalog, l->part->topic->id, l->part->index);
	char key[ST_REMOTE_KEY];

	if (h == NULL || ti.lost_until_ms == 0)
		return false;
	rk_list_each(&h->entries, m) {
		const struct st_remote_segment *s = &rk_of(m, struct st_catalog_entry, link)->segment;
		st_remote_key(t->remote, s, ST_OBJECT_MANIFEST, key);
		if (s->state == ST_COPY_FINISHED && ti_object(key)->deleted && !store_shows_deletion(s))
			return true;
	}
	return false;
}

static bool
is_unrecorded_branch(const struct st_remote_segment *s)
{
	if (ti.unrecorded_until == 0 || s->partition.index != 0 || !rk_uuid_eq(s->partition.topic_id, ti.cl->topic[0].id))
		return false;
	struct st_branch *b = st_branch_parse(s->custom);
	bool unrecorded = b != NULL && ti.unrecorded_from <= b->leader_epoch && b->leader_epoch < ti.unrecorded_until;
	rk_mem_put(b);
	return unrecorded;
}

enum rk_err
__wrap_st_remote_record_read(struct kp_record *record, struct rk_arena *a, struct st_remote_record *to)
{
	bool lost = ti.lost_from_ms <= record->ms && record->ms < ti.lost_until_ms;
	enum rk_err err = lost ? RK_NOT_FOUND : __real_st_remote_record_read(record, a, to);

	if (err == RK_OK && is_unrecorded_branch(&to->segment))
		return RK_NOT_FOUND;
	/* A loss may begin between the two records of a copy, whose timestamps are too close for a random border. */
	lost = ti.splits_copies && ti.lost_from_ms - SPLIT_MS <= record->ms && record->ms < ti.lost_from_ms;
	return err == RK_OK && lost && to->segment.state == ST_COPY_FINISHED ? RK_NOT_FOUND : err;
}

/* A file of claims is a catalog without shards. */
bool
__wrap_st_catalog_load(struct st_catalog *c, struct rk_str bytes)
{
	return __real_st_catalog_load(c, bytes) && (ti.lost_until_ms == 0 || c->shards == 0
	    || __real_st_catalog_load(c, rk_lit("")));
}

/* --- checkpoints */

static uint64_t
digest_of(const struct st_history *h)
{
	const int64_t field[] = { h->end, h->deleted_end, h->fence, h->deleted_ms,
		h->branch == NULL ? 0 : h->branch->generation };
	uint64_t sum = rk_hash(field, sizeof field, 0);

	rk_list_each(&h->entries, m) {
		const struct st_remote_segment *s = &rk_of(m, struct st_catalog_entry, link)->segment;
		sum += rk_hash(&s->id, sizeof s->id, (uint64_t)(s->state + 4 * (s->log_start + s->event_ms)));
	}
	return sum;
}

/* Brokers at the same position have the same catalog, wherever they have begun to read. */
void
ti_check_catalog(const struct cl_node *n)
{
	const struct tier *t = n->node->shared.tier;

	if (t == NULL || t->catalog.shards == 0 || ti.lost_until_ms > 0 || ti.verifying)
		return;
	ti_each_log(l) {
		const struct st_remote_partition id = { .topic_id = l->part->topic->id, .index = l->part->index };
		const struct st_history *h = st_catalog_history(&t->catalog, id.topic_id, id.index);
		int64_t key[] = { l->part->number, t->catalog.position[st_remote_shard(&id, t->catalog.shards)].next };
		if (!tier_loaded(t, &id) || rk_uuid_zero(id.topic_id) || l->compared[n->id - 1] == key[1])
			continue;
		l->compared[n->id - 1] = key[1];
		void *digest = (void *)(uintptr_t)(h == NULL || h->end == 0 ? 1 : digest_of(h) | 1);
		const void *first = ti_table_find(&ti.catalogs, rk_hash(key, sizeof key, 0));
		if (first != NULL && first != digest)
			ti_fail(l, "node %d has another catalog at offset %" PRId64 " of the remote metadata", n->id, key[1]);
		if (st_catalog_may_lack(&t->catalog, &id))
			ti_fail(l, "node %d takes intact remote metadata for lost", n->id);
		ti_table_add(&ti.catalogs, rk_hash(key, sizeof key, 0), digest);
	}
}

bool
ti_metadata_is_bounded(void)
{
	for (const struct cl_node *n = ti.cl->node; n < ti.cl->node + ti.cl->nodes; n++) {
		const struct tier *t = n->broker && n->state == CL_UP ? n->node->shared.tier : NULL;
		for (uint32_t i = 0; t != NULL && i < t->catalog.shards; i++) {
			struct core_partition *p = core_partition(core_topic_of(t->core, t->catalog.topic_id), (int32_t)i);
			int64_t records = p == NULL || p->log == NULL ? 0 : core_end(p) - core_start(p);
			if (records > 8 * t->catalog.shard[i].items + 2 * (t->catalog.claims + tier_snapshot_records) + 10)
				return ti_waiting("node %d keeps %" PRId64 " records of remote metadata for %u segments and partitions",
				    n->id, records, t->catalog.shard[i].items);
		}
	}
	return true;
}
