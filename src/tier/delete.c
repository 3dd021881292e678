/* delete.c - deletes remote segments: records the start, deletes the objects, and records the finish.
 *
 * Objects are deleted only while the catalog says DELETE_SEGMENT_STARTED. Everything is derived from the catalog, so
 * any broker can finish a deletion that another has begun. */
#include "base/logging/rare.h"
#include "src/tier/inside.h"

enum { BATCH = 16, GRACE_INTERVALS = 10 };

struct deletion {
	struct rk_list link;
	struct tier *tier;
	struct st_remote_partition partition; /* without the name */
	bool failed;
	struct tier_write *writing;
	struct st_remote_op *descriptor;
	uint32_t count, pending;
	struct target {
		struct deletion *deletion;
		struct st_remote_segment *segment;
		struct st_remote_op *op;
		bool deleted;
	} target[BATCH];
};

static void sweep_history(struct tier *, struct st_history *);

static void
free_deletion(struct deletion *d)
{
	for (uint32_t i = 0; i < d->count; i++) {
		st_remote_cancel(&d->target[i].op);
		rk_mem_put(d->target[i].segment);
	}
	st_remote_cancel(&d->descriptor);
	tier_write_cancel(&d->writing);
	tier_slot_release(d->tier, SLOT_DELETE);
	rk_list_del(&d->link);
	rk_mem_put(d);
}

void
tier_deletions_free(struct tier *t)
{
	rk_list_each_safe(&t->deletions, m, next)
		free_deletion(rk_of(m, struct deletion, link));
}

/* After a failure, the next task interval tries again. */
static void
finish(void *arg, bool ok)
{
	struct deletion *d = arg;
	struct tier *t = d->tier;
	struct st_history *h = st_catalog_history(&t->catalog, d->partition.topic_id, d->partition.index);
	bool more = ok && !d->failed && h != NULL && tier_running(t);

	if (more && d->count == 0)
		h->swept = true;
	free_deletion(d);
	if (more) {
		tier_schedule(tier_replica_of(t, &h->partition));
		sweep_history(t, h);
	}
}

static void
record_finish(struct deletion *d)
{
	const struct st_remote_segment *deleted[BATCH];
	uint32_t count = 0;

	for (uint32_t i = 0; i < d->count; i++)
		if (d->target[i].deleted)
			deleted[count++] = d->target[i].segment;
	d->failed = count < d->count;
	if (count == 0)
		finish(d, false);
	else
		tier_write(d->tier, &d->writing, deleted, count, ST_DELETE_FINISHED, tier_replica_of(d->tier, &d->partition) == NULL,
		    finish, d);
}

static bool
succeeded(struct deletion *d, const struct st_remote_result *result)
{
	if (result->cause != RK_OBJECT_OK) {
		RK_RARE("tier: a deletion from the store fails");
		tier_report(d->tier, NULL, result->cause, "Failed to delete from remote storage (%s). Retrying.", result->why);
	}
	return result->cause == RK_OBJECT_OK;
}

static void
on_deleted(void *arg, struct st_remote_result *result)
{
	struct target *x = arg;
	struct deletion *d = x->deletion;

	x->op = NULL;
	x->deleted = succeeded(d, result);
	tier_count(d->tier, tier_replica_of(d->tier, &d->partition), TIER_DELETE, x->deleted, x->segment->bytes);
	if (--d->pending == 0)
		record_finish(d);
}

static void
delete_objects(void *arg, bool recorded)
{
	struct deletion *d = arg;

	for (uint32_t i = 0; recorded && i < d->count; i++) {
		const struct st_catalog_entry *e = st_catalog_entry(&d->tier->catalog, d->target[i].segment->id);
		if (e == NULL || e->segment.state != ST_DELETE_STARTED)
			continue;
		d->target[i].op = st_remote_delete(d->tier->remote, &e->segment, on_deleted, &d->target[i]);
		d->pending++;
	}
	if (d->pending == 0) {
		RK_RARE("tier: the start of a deletion is not recorded");
		finish(d, false);
	}
}

static void
on_descriptor_deleted(void *arg, struct st_remote_result *result)
{
	struct deletion *d = arg;

	d->descriptor = NULL;
	finish(d, succeeded(d, result));
}

/* The caller has taken a slot. Without segments, the partition's descriptor is deleted. */
static void
start(struct tier *t, const struct st_history *h, const struct st_remote_segment **segment, uint32_t count,
    bool untiered)
{
	struct deletion *d = rk_new(struct deletion);
	char name[ST_REMOTE_KEY];
	uint32_t unrecorded = 0;

	*d = (struct deletion){ .tier = t, .partition = { RK_STR_NULL, h->partition.topic_id, h->partition.index },
		.count = count };
	rk_list_add(&t->deletions, &d->link);
	for (uint32_t i = 0; i < count; i++) {
		d->target[i] = (struct target){ .deletion = d, .segment = st_remote_segment_copy(segment[i]) };
		if (segment[i]->state != ST_DELETE_STARTED)
			segment[unrecorded++] = segment[i];
	}
	st_remote_descriptor_name(&h->partition, name);
	if (count == 0) {
		d->descriptor = st_remote_put(t->remote, name, RK_STR_NULL, on_descriptor_deleted, d);
	} else if (unrecorded > 0) {
		tier_write(t, &d->writing, segment, unrecorded, ST_DELETE_STARTED, untiered, delete_objects, d);
	} else {
		RK_RARE("tier: an interrupted deletion is resumed");
		delete_objects(d, true);
	}
}

static bool
is_deleting(const struct tier *t, const struct st_history *h)
{
	rk_list_each(&t->deletions, m) {
		const struct st_remote_partition *p = &rk_of(m, struct deletion, link)->partition;
		if (p->index == h->partition.index && rk_uuid_eq(p->topic_id, h->partition.topic_id))
			return true;
	}
	return false;
}

/* --- Partitions that are tiered */

/* Another broker's unfinished copy may finish at any moment, and a replica may then rely on it. It can go only if
 * finished segments have the same records. */
static bool
is_superseded(const struct tier_replica *r, const struct st_remote_segment *s)
{
	const struct conf *conf = r->tier->conf;
	int64_t idle_ms = rk_wall(r->tier->env) - rk_max(s->event_ms, 0);

	return (s->broker == conf->node_id || idle_ms / GRACE_INTERVALS >= conf->remote_log_manager_task_interval_ms)
	    && st_remote_shared_end(s, st_log_epochs(r->at->log), st_log_end(r->at->log)) == s->end
	    && tier_chain_covered(&r->chain, rk_max(s->start, r->chain.key.start), s->end) >= s->end;
}

void
tier_delete_garbage(struct tier_replica *r)
{
	const struct st_history *h = tier_history(r);
	const struct st_remote_segment *chosen[BATCH];
	int64_t committed_start = core_committed_start(r->at);
	uint32_t count = 0;

	if (h == NULL || h->count == r->chain.count || is_deleting(r->tier, h))
		return;
	if (r->chain.garbage > 0 && committed_start < r->chain.key.start) {
		RK_RARE("tier: a deletion waits for the followers' log start");
		tier_schedule_later(r);
	}
	for (const struct rk_list *m = h->entries.next; m != &h->entries && count < BATCH; m = m->next) {
		const struct st_catalog_entry *e = rk_of(m, struct st_catalog_entry, link);
		const struct st_remote_segment *s = &e->segment;
		/* A later epoch means that this leader is deposed, and its log start says nothing about the segment. */
		if (tier_is_copying(r, s->id) || st_epochs_last(&s->epochs) > r->at->leader_epoch)
			continue;
		if (s->state == ST_DELETE_STARTED || s->end <= committed_start
		    || (s->state == ST_COPY_STARTED && (e->abandoned || is_superseded(r, s))))
			chosen[count++] = s;
	}
	if (count > 0 && tier_slot_take(r, SLOT_DELETE))
		start(r->tier, h, chosen, count, false);
}

/* --- Partitions that were deleted, or whose tiering was disabled */

/* The last leader and the leader of the metadata begin. The others wait, in case those are gone or run Kafka. */
static bool
is_responsible(struct tier *t, struct st_history *h)
{
	if (h->missing_since_ms == 0)
		h->missing_since_ms = rk_now(t->env);
	int64_t intervals = (rk_now(t->env) - h->missing_since_ms) / t->conf->remote_log_manager_task_interval_ms;
	bool leads_shard = tier_shard_leader(t, st_remote_shard(&h->partition, t->catalog.shards)) == t->conf->node_id;
	return h->led || intervals >= (leads_shard ? 2 : GRACE_INTERVALS);
}

static void
sweep_history(struct tier *t, struct st_history *h)
{
	struct core_topic *topic = core_topic_of(t->core, h->partition.topic_id);
	const struct core_partition *p = core_partition(topic, h->partition.index);
	const struct st_remote_segment *chosen[BATCH];
	uint32_t count = 0;

	if (topic != NULL && h->seen_offset == 0)
		h->seen_offset = tier_metadata_offset(t);
	if (topic != NULL && (topic->rules.tiered || !topic->conf->remote_log_delete_on_disable || p == NULL
	    || core_check_leader(p, -1) != RK_OK))
		return;
	/* A topic that this broker does not know yet is not a deleted topic. */
	if (!t->writable || !tier_loaded(t, &h->partition) || is_deleting(t, h) || h->seen_offset > tier_metadata_offset(t)
	    || (topic == NULL && !is_responsible(t, h)))
		return;
	for (const struct rk_list *m = h->entries.next; m != &h->entries && count < BATCH; m = m->next) {
		const struct st_remote_segment *s = &rk_of(m, struct st_catalog_entry, link)->segment;
		if (h->seen_offset > 0 || s->state == ST_DELETE_STARTED)
			chosen[count++] = s;
	}
	if (count > 0 || (h->seen_offset > 0 && !h->swept)) {
		RK_RARE("tier: a deleted or untiered partition is swept");
		t->slot[SLOT_DELETE].used++;
		start(t, h, chosen, count, true);
	} else if (topic == NULL && h->swept && !tier_catalog_frozen(t)) {
		st_catalog_forget(&t->catalog, h);
	}
}

void
tier_sweep(struct tier *t)
{
	struct rk_node *n = rk_map_from(&t->catalog.histories, t->sweep_place);

	t->sweeping = n != NULL;
	t->sweep_place = n == NULL ? 0 : rk_map_place(n) + 1;
	if (n != NULL)
		sweep_history(t, rk_of(n, struct st_history, node));
}
