/* tier.c - the tiered replicas of this broker, and when their tasks run.
 *
 * A task compares a replica with the catalog and starts what is missing. It runs every
 * remote.log.manager.task.interval.ms, and whenever either of the two has changed. */
#include "base/limits/limit.h"
#include "base/sched/sched.h"
#include "src/core/replication/rollback.h"
#include "src/tier/cache.h"
#include "src/tier/owner.h"

/* A leader with an epoch below its segments' was replaced, or else the cluster metadata was rolled back. */
static bool
is_outdated(struct tier_replica *r)
{
	const struct st_history *h = tier_history(r);

	if (r->at->leads && h != NULL && h->version != r->epochs_version) {
		int32_t highest = h->branch != NULL ? (int32_t)h->branch->leader_epoch : 0;
		rk_list_each(&h->entries, m)
			highest = (int32_t)rk_max(highest, st_epochs_last(&rk_of(m, struct st_catalog_entry, link)->segment.epochs));
		r->epochs_version = h->version;
		(void)core_require_epoch(r->at, highest);
	}
	if (r->at->status.epoch_state == CORE_EPOCH_CONCEDED && core_epoch_outdated(r->at))
		tier_report(r->tier, r, RK_OBJECT_OK, "writes wait, because its records need leader epoch %d, and the controller "
		    "cannot raise epoch %d. If the cluster metadata was rolled back, run this release on the controllers.",
		    r->at->status.min_epoch, r->at->leader_epoch);
	return core_require_log_epoch(r->at);
}

static void
run_task(struct tier_replica *r)
{
	struct st_remote_partition id = tier_partition(r);
	struct core_partition *p = r->at;
	struct st_log *log;

	if (tier_is_idle(r)) /* a periodic task, whose log was closed while it was queued */
		return;
	r->idle.until_ms = 0;
	if (r->since < 0)
		r->since = tier_metadata_offset(r->tier);
	if (core_open(p, &log) != RK_OK || core_broken(p) || is_outdated(r))
		return;
	tier_resume(r);
	if (p->restoring || !tier_loaded(r->tier, &id))
		return;
	tier_rewind(r);
	if (r->offset_moved)
		tier_rebuild(r);
	if (r->tier->readable)
		tier_recover(r);
	bool leads = r->resume.state == TIER_SERVING && core_check_leader(p, -1) == RK_OK;
	if (leads && tier_chain(r) != NULL)
		tier_expire(r);
	if (!p->leads && tier_chain(r) != NULL)
		tier_follow_deletions(r);
	bool recorded = !leads || tier_chain(r) == NULL || tier_record_mirrored(r);
	if (leads && r->tier->writable && tier_chain(r) != NULL) {
		if (recorded)
			tier_describe(r);
		tier_delete_garbage(r);
		if (recorded)
			tier_copy(r);
	} else if (!p->leads && r->suspects > 0 && r->tier->writable && tier_chain(r) != NULL) {
		tier_copy(r);
	}
	if (tier_chain(r) != NULL)
		tier_trim_local(r);
	if (leads == p->leads && recorded && !r->offset_moved && tier_chain(r) != NULL)
		tier_note_idle(r);
}

/* Replicas that have waited for a slot come first. */
static struct tier_replica *
take_next(struct tier *t)
{
	for (enum tier_slot slot = 0; slot < SLOTS; slot++) {
		struct rk_list *first = t->slot[slot].waiting.next;
		if (first != &t->slot[slot].waiting && tier_slot_available(t, slot)) {
			struct tier_replica *r = rk_of(first - slot, struct tier_replica, slot);
			rk_list_del(first);
			r->idle.until_ms = 0;
			return r;
		}
	}
	if (rk_list_empty(&t->due))
		return NULL;
	struct tier_replica *r = rk_of(t->due.next, struct tier_replica, due);
	rk_list_del(&r->due);
	return r;
}

static void
run_due(struct rk_timer *timer, int64_t now_ms)
{
	struct tier *t = rk_of(timer, struct tier, due_timer);
	struct rk_slice slice = { 0 };

	if (!tier_running(t))
		return;
	for (int n = 0; !rk_limit_reached(TIER_TASKS, n); n++) {
		if (n > 0 && !rk_slice_more(t->timers, &slice, RK_WORK_NODE))
			break;
		bool sweeps = t->sweeping && tier_slot_available(t, SLOT_DELETE);
		if (sweeps)
			tier_sweep(t);
		struct tier_replica *r = take_next(t);
		if (r != NULL)
			run_task(r);
		else if (!sweeps)
			return;
	}
	rk_timer_set(t->timers, timer, now_ms + 1);
}

static void
run_later(struct rk_timer *timer, int64_t now_ms)
{
	struct tier *t = rk_of(timer, struct tier, later_timer);

	(void)now_ms;
	while (!rk_list_empty(&t->later))
		tier_schedule(rk_of(t->later.next, struct tier_replica, due));
}

static void
run_round(struct rk_timer *timer, int64_t now_ms)
{
	struct tier *t = rk_of(timer, struct tier, round_timer);

	(void)now_ms;
	if (!tier_running(t))
		return;
	tier_arm(t, timer, t->conf->remote_log_manager_task_interval_ms);
	tier_cache_expire(t->cache);
	tier_removals_expire(t);
	tier_consumer_round(t->consumer);
	tier_held_review(t);
	tier_probe(t);
	tier_schedule_all(t);
}

/* --- Events of the core */

static struct tier_replica *
add_replica(struct tier *t, struct core_partition *p)
{
	struct tier_replica *r = p->tier = rk_new(struct tier_replica);

	*r = (struct tier_replica){ .tier = t, .at = p, .since = -1, .committed_start = -1, .damaged_segment = -1,
		.chain.key.version = -1 };
	rk_list_add(&t->replicas, &r->link);
	rk_list_init(&r->due);
	rk_list_init(&r->reading);
	for (int i = 0; i < SLOTS; i++)
		rk_list_init(&r->slot[i]);
	return r;
}

static void
reset_replica(struct tier *t, struct core_partition *p, bool configured)
{
	struct tier_replica *r = p->tier != NULL ? p->tier : add_replica(t, p);

	if (configured || p->leads)
		r->since = -1;
	if (!configured)
		r->committed_start = -1;
	if (!p->leads || !p->topic->rules.uploads)
		tier_copy_cancel(r);
	tier_rewind_cancel(r);
	tier_rebuild_cancel(r);
	tier_describe_cancel(r);
	tier_check_cancel(r);
	tier_recover_cancel(r);
	tier_resume_cancel(r);
	tier_schedule(r);
}

static void
remove_replica(struct core_partition *p)
{
	struct tier_replica *r = p->tier;
	struct st_history *h = tier_history(r);

	if (h != NULL) {
		h->led = p->leads;
		h->swept = false;
		h->seen_offset = rk_max(h->seen_offset, r->since);
		tier_arm(r->tier, &r->tier->round_timer, TIER_SOON_MS);
	}
	tier_copy_cancel(r);
	tier_rewind_cancel(r);
	tier_rebuild_cancel(r);
	tier_describe_cancel(r);
	tier_check_cancel(r);
	tier_recover_cancel(r);
	tier_resume_cancel(r);
	tier_resume_forget_request(r);
	tier_write_cancel(&r->barrier);
	rk_list_del(&r->link);
	rk_list_del(&r->due);
	rk_list_del(&r->reading);
	for (int i = 0; i < SLOTS; i++)
		rk_list_del(&r->slot[i]);
	rk_mem_put(r->chain.link);
	rk_mem_put(r->problem.text);
	rk_mem_put(r);
	p->tier = NULL;
}

static void
on_role(void *tier, struct core_partition *p)
{
	if (!p->topic->rules.tiered)
		return;
	reset_replica(tier, p, false);
	tier_resume_on_role(p->tier);
}

static void
on_remove(void *tier, struct core_partition *p)
{
	(void)tier;
	if (p->tier != NULL)
		remove_replica(p);
	core_set_restoring(p, false, false);
}

static void
on_config(void *tier, struct core_partition *p, enum core_config_change change)
{
	/* A stop raises the leader epoch while the topic is still a mirror, whose leader does not doubt its log. */
	if (change == CORE_MIRROR_STATE && p->tier != NULL && p->tier->resume.mirror && !core_read_only(p))
		on_role(tier, p);
	if (change != CORE_TOPIC_CONFIG)
		return;
	if (p->topic->rules.tiered)
		reset_replica(tier, p, true);
	else
		on_remove(tier, p);
}

static void
before_rewind(void *tier, struct core_partition *p, int64_t offset)
{
	(void)tier;
	(void)offset;
	if (p->tier != NULL)
		tier_seeks_outdate(p->tier);
}

static void
on_rewind(void *tier, struct core_partition *p)
{
	(void)tier;
	if (p->tier == NULL)
		return;
	p->tier->committed_start = -1;
	tier_rewind_cancel(p->tier);
}

static const struct core_observer observer = { .on_leader = on_role, .on_follower = on_role, .on_config = on_config,
	.before_rewind = before_rewind, .on_rewind = on_rewind, .on_remove = on_remove };

static void
on_offset_moved(struct core_partition *p)
{
	tier_rewind_cancel(p->tier); /* the leader has accepted the log */
	p->tier->offset_moved = true;
	tier_schedule(p->tier);
}

/* --- Life cycle */

struct tier *
tier_new(struct core *core, struct st_remote *remote, struct tier_transport *transport, const char *cluster_id)
{
	struct tier *t = rk_new(struct tier);
	struct rk_list *const lists[] = { &t->replicas, &t->due, &t->later, &t->reading, &t->deletions, &t->seeks };

	*t = (struct tier){ .hooks = { .offset_moved = on_offset_moved, .followed = tier_resume_on_followed },
		.core = core, .env = core_env(core), .conf = core_settings(core), .timers = core_timers(core),
		.transport = transport, .remote = remote, .cluster_id = cluster_id, .round_timer = TIER_TIMER(run_round),
		.due_timer = { .at_ms = INT64_MAX, .fire = run_due, .work = RK_WORK_NODE },
		.later_timer = TIER_TIMER(run_later) };
	for (size_t i = 0; i < rk_countof(lists); i++)
		rk_list_init(lists[i]);
	for (int i = 0; i < SLOTS; i++)
		rk_list_init(&t->slot[i].waiting);
	t->catalog.ledger = t->env->ledger;
	t->cache = tier_cache_new(t);
	t->consumer = tier_consumer_new(t);
	t->claimant = tier_claimant_new(t);
	t->removals = tier_removals_new(t);
	t->hooks.holds = tier_holds;
	tier_held_load(t);
	t->hooks.prepare_rewind = tier_rewind_prepare;
	t->hooks.find_mirrored = tier_find_mirrored;
	tier_reads_init(t);
	core_tiering_attach(core, &t->hooks);
	core_observe(core, CORE_OBSERVER_TIER, &observer, t);
	return t;
}

void
tier_start(struct tier *t)
{
	if (t->started || core_stopping(t->core))
		return;
	t->started = true;
	tier_snapshot_load(t);
	tier_cache_clear_files(t->cache);
	tier_leaders_changed(t, NULL);
	tier_arm(t, &t->round_timer, 0);
	tier_arm(t, &t->read_timer, 0);
}

int64_t
tier_segment_bytes(const struct tier *t)
{
	return t == NULL ? 0 : (int64_t)t->catalog.entries.count * ST_REMOTE_SEGMENT_BYTES;
}

void
tier_free(struct tier *t)
{
	t->started = false;
	while (!rk_list_empty(&t->replicas))
		remove_replica(rk_of(t->replicas.next, struct tier_replica, link)->at);
	core_observe(t->core, CORE_OBSERVER_TIER, NULL, NULL);
	core_tiering_attach(t->core, NULL);
	tier_seeks_free(t);
	tier_deletions_free(t);
	tier_claimant_free(t->claimant);
	tier_held_free(t);
	tier_removals_free(t->removals);
	tier_cache_free(t->cache);
	tier_consumer_free(t->consumer);
	tier_snapshot_free(t);
	st_remote_free(t->remote);
	st_catalog_reset(&t->catalog, t->catalog.topic_id, 0);
	rk_timer_stop(t->timers, &t->round_timer);
	rk_timer_stop(t->timers, &t->due_timer);
	rk_timer_stop(t->timers, &t->later_timer);
	rk_timer_stop(t->timers, &t->read_timer);
	rk_assert(t->writes.count == 0 && t->seek_steps == 0);
	rk_map_free(&t->writes);
	rk_mem_put(t->problem.text);
	rk_mem_put(t);
}
