/* schedule.c - the queues and slots of the tasks that tier.c runs, and lookups that all tasks use. */
#include "src/core/upkeep/shared_retention.h"
#include "src/tier/inside.h"

void
tier_arm(struct tier *t, struct rk_timer *timer, int64_t within_ms)
{
	int64_t at = rk_after(rk_now(t->env), within_ms);

	if (tier_running(t) && at < timer->at_ms)
		rk_timer_set(t->timers, timer, at);
}

int64_t
tier_metadata_offset(const struct tier *t)
{
	struct meta_view view;
	int32_t epoch;

	meta_view_begin(core_image(t->core), &view);
	int64_t offset = meta_applied(&view, &epoch);
	meta_view_end(&view);
	return offset;
}

bool
tier_path(const struct tier *t, const char *name, char to[PATH_MAX])
{
	for (uint32_t i = 0; i < core_dirs(t->core); i++)
		if (!st_dir_failed(core_dir(t->core, i)))
			return snprintf(to, PATH_MAX, "%s/%s", st_dir_path(core_dir(t->core, i)), name) < PATH_MAX;
	return false;
}

struct tier_replica *
tier_replica_of(struct tier *t, const struct st_remote_partition *id)
{
	const struct core_partition *p = core_partition(core_topic_of(t->core, id->topic_id), id->index);

	return p == NULL ? NULL : p->tier;
}

/* --- Scheduling */

void
tier_schedule(struct tier_replica *r)
{
	if (r == NULL)
		return;
	r->idle.until_ms = 0;
	rk_list_del(&r->due);
	rk_list_add(&r->tier->due, &r->due);
	tier_arm(r->tier, &r->tier->due_timer, 0);
}

void
tier_schedule_later(struct tier_replica *r)
{
	r->idle.until_ms = 0;
	if (rk_list_empty(&r->due))
		rk_list_add(&r->tier->later, &r->due);
	tier_arm(r->tier, &r->tier->later_timer, TIER_SOON_MS / 4);
}

struct tier_idle_key
tier_idle_key(const struct tier_replica *r)
{
	const struct st_history *h = tier_history(r);
	const struct core_partition *p = r->at;
	const struct st_rules rules = r->idle.extended ? core_shared_retention(p) : p->topic->rules;

	return (struct tier_idle_key){ h == NULL ? 0 : (int64_t)h->version, st_log_start(p->log), st_log_local_start(p->log),
		st_log_end(p->log), p->high, p->topic->partitions, p->dir, rules.delete_old ? rules.retention_ms : -1,
		rules.delete_old ? rules.retention_bytes : -1 };
}

bool
tier_is_idle(const struct tier_replica *r)
{
	const struct st_log *log = r->at->log;

	if (log == NULL || !st_log_is_closed(log) || rk_wall(r->tier->env) >= r->idle.until_ms)
		return false;
	struct tier_idle_key key = tier_idle_key(r);
	return memcmp(&key, &r->idle.key, sizeof key) == 0;
}

/* Replicas that are due keep their place, so all get a turn even if a round takes longer than the interval. */
void
tier_schedule_all(struct tier *t)
{
	rk_list_each(&t->replicas, m) {
		struct tier_replica *r = rk_of(m, struct tier_replica, link);
		if (rk_list_empty(&r->due) && !tier_is_idle(r))
			rk_list_add(&t->due, &r->due);
	}
	t->sweeping = true;
	tier_arm(t, &t->due_timer, 0);
}

bool
tier_slot_take(struct tier_replica *r, enum tier_slot slot)
{
	bool available = tier_slot_available(r->tier, slot);

	r->tier->slot[slot].used += available;
	if (!available && rk_list_empty(&r->slot[slot]))
		rk_list_add(&r->tier->slot[slot].waiting, &r->slot[slot]);
	return available;
}

void
tier_slot_release(struct tier *t, enum tier_slot slot)
{
	rk_assert(t->slot[slot].used > 0);
	t->slot[slot].used--;
	tier_arm(t, &t->due_timer, 0);
}
