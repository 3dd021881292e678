/* ti_abandoned.c - the operator restores a history that an unclean election has abandoned. See tier.h.
 *
 * The request reaches the leader's handler directly, not through __remote_log_metadata. The model ignores the leader
 * until the request has ended. Once any leader has begun to replace its log, every later one must serve the restored
 * history. The model takes the first of them for the winner of an unclean election. */
#include "protocol/gen/restore_topic.h"
#include "src/core/inside.h"
#include "src/tier/inside.h"
#include "tests/sim/tier/tier.h"

static struct ti_log *restored;
static struct st_restore_request requested;
static struct kp_restore_topic_req raise_epoch;
static bool decided;

static void
ignore(struct cl_ask *a, const void *res)
{
	(void)a;
	(void)res;
}

static bool
is_stored(const struct tier_replica *r, const struct st_remote_segment *s)
{
	char key[ST_REMOTE_KEY];

	for (enum st_remote_object i = 0; i < ST_OBJECTS; i++) {
		st_remote_key(r->tier->remote, s, i, key);
		if (!ti_object(key)->exists)
			return false;
	}
	return true;
}

static const struct st_remote_segment *
newest_abandoned(const struct tier_replica *r, struct tier_abandoned all)
{
	const struct st_remote_segment *best = NULL;

	rk_list_each(&tier_history(r)->entries, m) {
		const struct st_remote_segment *s = &rk_of(m, struct st_catalog_entry, link)->segment;
		if (s->state == ST_COPY_FINISHED && st_epochs_last(&s->epochs) == all.epoch && (best == NULL || s->end > best->end)
		    && s->end > all.start && is_stored(r, s))
			best = s;
	}
	return best;
}

/* Returns the request for the controller. */
static struct kp_restore_topic_req
hand_over(struct ti_log *l, struct core_partition *p, const struct st_restore_request *q)
{
	const struct st_remote_partition id = tier_partition(p->tier);
	struct kp_records_iter it;
	struct st_remote_record read;
	struct kp_record record;
	struct kp_build batch;

	l->restored_us = ti.cl->sim->now_us;
	kp_build_start(&batch, &ti.arena, 0, 0, ti_wall_ms());
	st_restore_request_add(&batch, &id, q);
	kp_records_start(&it, kp_build_end(&batch, -1, -1, -1, -1).at, NULL, 0);
	rk_assert(kp_records_next(&it, &record) && st_remote_record_read(&record, &ti.arena, &read) == RK_OK);
	tier_on_restore_request(p->tier, &read);
	return (struct kp_restore_topic_req){ .name = rk_str_of(l->part->topic->name), .topic_id = p->topic->id,
		.source_epoch = p->leader_epoch, .partition_index = p->index };
}

static void
request(struct core_partition *p, const struct st_remote_segment *s, int64_t start)
{
	cl_tell(ti.cl, "%s: the operator restores the abandoned offsets below %" PRId64, restored->name, s->end);
	requested = (struct st_restore_request){ s->id, p->leader_epoch + 1, core_end(p), start };
	restored->replacing = restored->unconfirmed = true;
	decided = false;
	raise_epoch = hand_over(restored, p, &requested);
}

/* The highest log start that disabling tiering may have caused. A replica that was away at that time raises its start
 * when it finds its remote segments deleted. */
static int64_t
discarded_end(const struct ti_log *l)
{
	int64_t end = l->discarded_end;

	for (uint32_t i = 0; i < l->count; i++)
		if (l->path[i]->evicted_offset < ti.topic[l->topic].untiered_offset && !ti_in_store(l->path[i]))
			end = rk_max(end, l->path[i]->end);
	return end;
}

/* The command announces the loss of the offsets before a gap, and below the leader's log start. Retention must not
 * have raised that past unexpired records, but disabling tiering may have, also on a follower. It restores nothing
 * that the uploader of the chosen segment had deleted. */
static int64_t
accept_start(struct ti_log *l, const struct st_remote_segment *s)
{
	const struct ti_batch *b = l->survivor;

	while (b->parent != NULL && ti_in_store(b->parent))
		b = b->parent;
	l->deleted = rk_max(l->deleted, b->base);
	for (int32_t id = 1; id <= (int32_t)ti.cl->nodes; id++) {
		struct core_partition *replica = ti_replica(l, id);
		int64_t start = replica != NULL ? core_start(replica) : l->discarded_by[id - 1];
		l->deleted = rk_max(l->deleted, rk_min(start, discarded_end(l)));
	}
	return rk_max(b->base, rk_min(s->log_start, s->end - 1));
}

/* No restore returns what is below a log start that disabling tiering has raised, so the leader does not offer it. */
static void
check_nothing_abandoned(const struct ti_log *l, struct core_partition *p)
{
	int64_t start = rk_min(core_start(p), discarded_end(l));

	for (const struct ti_batch *b = l->newest; b != NULL; b = b->earlier)
		if (!ti_on_path(b) && ti_only_in_store(b) && b->end > start)
			ti_fail(l, "leader %d does not report that offset %" PRId64 " of epoch %d is abandoned", l->leader, b->base,
			    kp_batch_epoch(b->bytes));
}

static bool
was_dropped(const struct ti_log *l, int64_t offset)
{
	for (const struct ti_batch *b = l->newest; b != NULL; b = b->earlier)
		if (b->base <= offset && offset < b->end && !ti_on_path(b))
			return true;
	return false;
}

/* A segment has no epochs below its uploader's log start, so nothing shows that the log shares those records. */
static bool
precedes_dropped_epochs(const struct ti_log *l, const struct tier_replica *r, int64_t offset)
{
	rk_list_each(&tier_history(r)->entries, m) {
		const struct st_remote_segment *s = &rk_of(m, struct st_catalog_entry, link)->segment;
		int64_t first = s->epochs.count > 0 ? s->epochs.at[0].start : -1;
		if (s->start <= offset && offset < first && was_dropped(l, first))
			return true;
	}
	return false;
}

static void
check_abandoned(const struct ti_log *l, const struct tier_replica *r, struct tier_abandoned all)
{
	const struct st_remote_segment *s = newest_abandoned(r, all);

	bool starts_right = was_dropped(l, all.start) || precedes_dropped_epochs(l, r, all.start);
	if (l->unclean_epoch == 0 || s == NULL || ti_on_path(ti_find(l, all.epoch, s->end - 1)) || !starts_right
	    || !was_dropped(l, all.end - 1))
		ti_fail(l, "leader %d wrongly calls offsets %" PRId64 " to %" PRId64 " of epoch %d abandoned", l->leader, all.start,
		    all.end - 1, all.epoch);
}

bool
ti_restore_abandoned(struct ti_log *l)
{
	struct core_partition *p = ti_replica(l, l->leader);
	struct tier_status status;

	if (p == NULL || !tier_status(p, &status))
		return false;
	if (status.abandoned.start < 0) {
		check_nothing_abandoned(l, p);
		return false;
	}
	check_abandoned(l, p->tier, status.abandoned);
	const struct st_remote_segment *s = newest_abandoned(p->tier, status.abandoned);
	if (ti.cl->failure[0] != 0)
		return false;
	l->survivor = ti_find(l, st_epochs_last(&s->epochs), s->end - 1);
	if (ti_on_path(l->survivor))
		ti_fail(l, "leader %d calls offset %" PRId64 " abandoned, which is in the committed log", l->leader, s->end - 1);
	restored = l;
	const struct ti_batch *shared = l->survivor;
	while (shared != NULL && !ti_on_path(shared))
		shared = shared->parent;
	l->shared_end = shared == NULL ? 0 : shared->end;
	request(p, s, accept_start(l, s));
	return true;
}

static bool
has_restore_point(const struct core_partition *p)
{
	struct st_remote_partition id = tier_partition(p->tier);
	struct st_restore_point point;
	char key[ST_REMOTE_KEY];

	st_remote_restore_point_name(&id, key);
	const struct ti_object *o = ti_object(key);
	return o->exists && st_restore_point_parse(o->bytes, &ti.arena, &point) == NULL
	    && point.leader_epoch == requested.leader_epoch;
}

bool
ti_restore_ended(void)
{
	struct core_partition *p = ti_replica(restored, restored->leader);
	struct tier_status status;

	if (restored->replacing) /* it is repeated, because the operator's connection may be stale */
		cl_ask(&ti.operator, cl_some_broker(ti.cl), KP_RESTORE_TOPIC, 0, &raise_epoch, TI_TIMEOUT, ignore, NULL);
	if (restored->replacing || p == NULL || !tier_status(p, &status) || status.restoring)
		return ti_waiting("%s is not restored", restored->name);
	if (decided && !has_restore_point(p))
		return ti_waiting("%s has no restore point", restored->name);
	if (restored->unconfirmed && status.restored_end >= 0) {
		cl_tell(ti.cl, "%s: the restore is confirmed", restored->name);
		restored->unconfirmed = false;
		ti.covered[TI_RESTORED]++;
	}
	return true;
}

bool
ti_restore_repeat(struct ti_log *l)
{
	struct core_partition *p = ti_replica(l, l->leader);
	const struct st_catalog_entry *e = st_catalog_entry(&p->tier->tier->catalog, requested.segment);

	for (const struct ti_batch *b = l->survivor; b != NULL && b->base >= requested.log_start; b = b->parent)
		if (!ti_expendable(b) && !ti_in_store(b))
			ti_fail(l, "the restore has lost offset %" PRId64 " from the store", b->base);
	if (!l->unconfirmed)
		return false;
	if (ti_on_path(l->survivor)) {
		ti.covered[TI_RESTORE_KEPT]++;
	} else if (e != NULL && e->segment.end > core_start(p) && tier_abandoned(p->tier).start >= 0) {
		ti.covered[TI_RESTORE_AGAIN]++;
		request(p, &e->segment, requested.log_start);
		return true;
	}
	l->unconfirmed = false;
	return false;
}

static void
allow_loss(struct ti_log *l, const struct core_partition *p)
{
	l->unclean_epoch = (int32_t)rk_max(l->unclean_epoch, requested.leader_epoch);
	l->unclean_leaders |= 1u << core_of(p)->node_id;
}

void
ti_restore_on_rebuild(struct ti_log *l, const struct core_partition *p)
{
	decided = true;
	ti.covered[TI_TAKEN_OVER] |= p->leader_epoch > requested.leader_epoch;
	if (l->replacing)
		allow_loss(l, p);
}

void
ti_restore_observe(struct ti_log *l, const struct core_partition *p)
{
	if (p->tier == NULL || p->leader_epoch < requested.leader_epoch || p->leader_epoch <= l->epoch
	    || core_check_leader(p, -1) != RK_OK || !rk_uuid_zero(p->tier->resume.request.segment))
		return;
	const struct st_epochs *epochs = p->log == NULL || cl_disk_excused(&ti.cl->node[core_of(p)->node_id - 1]) ? NULL
	    : st_log_epochs(p->log);
	int64_t last = l->survivor->end - 1;
	if (decided && epochs != NULL && st_log_start(p->log) <= last
	    && (st_log_end(p->log) <= last || st_epochs_at(epochs, last) != kp_batch_epoch(l->survivor->bytes)))
		ti_fail(l, "leader %d undoes the restore", core_of(p)->node_id);
	if (decided && !ti_on_path(l->survivor))
		allow_loss(l, p);
	l->replacing = false;
	ti.covered[TI_RESTORE_MOVED] += core_of(p)->node_id != l->leader;
}

/* --- a leader that cannot know the current history */

void
ti_choose_history(struct ti_log *l)
{
	struct kp_partition_record r;
	struct core_partition *p = cl_partition_record(ti.cl, l->part, &r) ? ti_replica(l, r.leader) : NULL;
	struct tier_status status;

	if (p == NULL || !p->restoring || !tier_status(p, &status) || !status.undecided)
		return;
	const struct st_remote_segment *s = newest_abandoned(p->tier, status.abandoned);
	if (s == NULL || l->settled_epoch >= r.served_unclean_epoch) {
		ti_fail(l, "leader %d asks for a history, but %s", r.leader, s == NULL ? "offers none" : "that is recorded");
		return;
	}
	cl_tell(ti.cl, "%s: the operator chooses the history that ends at offset %" PRId64, l->name, s->end);
	l->survivor = l->chosen = ti_find(l, st_epochs_last(&s->epochs), s->end - 1);
	struct kp_restore_topic_req q = hand_over(l, p,
	    &(struct st_restore_request){ s->id, p->leader_epoch + 1, core_end(p), accept_start(l, s) });
	cl_ask(&ti.operator, cl_some_broker(ti.cl), KP_RESTORE_TOPIC, 0, &q, TI_TIMEOUT, ignore, NULL);
}

/* Another unclean election may have come before the decision. Switching tiering off deletes every remote history. */
void
ti_check_choice(struct ti_log *l, const struct core_partition *p)
{
	const struct ti_batch *b = l->chosen;

	l->chosen = NULL;
	if (b == NULL || (!p->topic->conf->remote_storage_enable && p->topic->conf->remote_log_delete_on_disable)
	    || (!b->continued && p->lineage->unclean_epoch > p->lineage->restore_epoch))
		return;
	ti.covered[TI_CHOSEN]++;
	if (p->log == NULL || st_log_end(p->log) < b->end
	    || (!ti_expendable(b) && st_log_epoch_at(p->log, b->end - 1) != kp_batch_epoch(b->bytes)))
		ti_fail(l, "leader %d does not serve the history that the operator has chosen", l->leader);
}

/* --- faults that are aimed at the restore */

static void
crash(void *arg, bool lost)
{
	struct cl_node *n = arg;

	if (lost || !ti.cl->chaos || n->state != CL_UP)
		return;
	cl_node_die(n, !ti.cl->plan.caching && ti_percent(60));
	cl_restart_within(n, 3 * SECOND);
}

void
ti_restore_ambush(struct ti_log *l, struct cl_node *n, const struct core_partition *p)
{
	char config[40];

	if ((p->tier->rebuild == NULL && p->tier->resume.state < TIER_RESTORING) || !ti_percent(5))
		return;
	int64_t fault = ti_below(6);
	if (fault == 0) {
		snprintf(config, sizeof config, "local.retention.ms=%" PRId64, 60000 + ti_below(60000));
		ti_alter(l->part->topic->name, config);
	} else if (fault == 1) {
		ti_store_fail(ti_percent(50) ? TI_DOWN : TI_GARBLING, 1u << (n->id - 1), 70, 300 * MS);
	} else if (fault == 2) {
		ti_restore_fail_disk(n);
	} else {
		cl_after(ti.cl, ti_below(30 * MS), crash, fault == 3 ? n : &ti.cl->node[l->leader - 1]);
	}
}

void
ti_restore_fail_disk(struct cl_node *n)
{
	if (ti.cl->chaos && !ti.cl->plan.caching && ti_percent(60))
		cl_disk_fail(n, ti_percent(60) ? CL_FULL : ti_percent(50) ? CL_WRITE_EIO : CL_SYNC_EIO);
}
