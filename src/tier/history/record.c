/* record.c - makes a new history durable: its branch in __remote_log_metadata, and a restore's point in the store. */
#include "src/tier/history/history.h"

const struct st_branch *
tier_branch(const struct tier_replica *r)
{
	const struct st_history *h = tier_history(r);

	return h != NULL && tier_branch_applies(h->branch, r->at->leader_epoch) ? h->branch : NULL;
}

bool
tier_departs(struct tier_replica *r, const struct st_branch *b)
{
	const struct st_history *h = tier_history(r);
	const struct tier_chain *c = h == NULL ? NULL : tier_chain(r);

	if (c == NULL)
		return h != NULL && r->at->log == NULL && h->count > 0;
	const struct kp_history log = st_epochs_history(st_log_epochs(r->at->log), c->key.start, st_log_end(r->at->log));
	const struct kp_history branch = st_branch_history(b);
	struct kp_tip inherited = kp_history_epoch_end(log, branch.own_epoch - 1);
	if (inherited.epoch >= 0 && inherited.end > log.start && !kp_history_contains(branch, inherited))
		return true;
	if (h->count == c->count && !c->partial)
		return false;
	rk_list_each(&h->entries, m) {
		const struct st_remote_segment *s = &rk_of(m, struct st_catalog_entry, link)->segment;
		const struct kp_history segment = st_epochs_history(&s->epochs, s->start, s->end);
		struct kp_tip tip = kp_history_fork(segment, branch);
		if (s->state <= ST_COPY_FINISHED && tip.epoch >= 0 && tip.epoch < r->at->leader_epoch
		    && tip.end > rk_max(log.start, kp_history_fork(segment, log).end))
			return true;
	}
	return false;
}

/* --- The branch */

/* The record's metadata offset must lie before the next election, and the image can be ahead of the core. */
static bool
still_leads(const struct tier_replica *r, struct rk_arena *a)
{
	struct kp_partition_record now;
	struct meta_view view;

	meta_view_begin(core_image(r->tier->core), &view);
	bool leads = meta_partition(&view, r->at->topic->id, r->at->index, a, &now) && now.leader_epoch == r->at->leader_epoch;
	meta_view_end(&view);
	return leads;
}

static void
on_recorded(void *replica, bool ok)
{
	(ok ? tier_schedule : tier_schedule_later)(replica);
}

static void
record(struct tier_replica *r, struct st_branch *b)
{
	const struct st_history *h = tier_history(r);
	struct st_remote_segment barrier = { .partition = tier_partition(r) };
	struct rk_arena a;

	rk_assert(r->at->leads && b->leader_epoch == r->at->leader_epoch && b->log_start <= b->end);
	if (r->resume.recording != NULL || !tier_loaded(r->tier, &barrier.partition))
		return;
	b->generation = h != NULL && h->branch != NULL ? h->branch->generation + 1 : 1;
	rk_arena_init(&a, TIER_ARENA_MAX);
	barrier.custom = st_branch_write(b, &a);
	if (barrier.custom.len > 0 && (h == NULL || h->fence <= tier_metadata_offset(r->tier)) && still_leads(r, &a))
		tier_write(r->tier, &r->resume.recording, &(const struct st_remote_segment *){ &barrier }, 1, ST_DELETE_FINISHED,
		    false, on_recorded, r);
	else if (r->tier->stats.owner != TIER_OWNER_OTHER)
		tier_schedule_later(r);
	rk_arena_free(&a);
}

static void
inherit(struct st_branch *b, const struct st_epochs *epochs, int64_t below)
{
	for (uint32_t i = 0; i < epochs->count && epochs->at[i].start < below; i++)
		st_branch_inherit(b, epochs->at[i]);
}

/* The log's checkpoint may be lost or outdated. */
static bool
knows_epochs(const struct tier_chain *c, const struct st_epochs *epochs)
{
	for (uint32_t i = 0; i < c->count; i++)
		if (st_epochs_at(&c->link[i].segment->epochs, c->link[i].to - 1) != st_epochs_at(epochs, c->link[i].to - 1))
			return false;
	return true;
}

void
tier_record_log(struct tier_replica *r, const struct tier_facts *f)
{
	struct st_branch b = tier_next_branch(f, TIER_BRANCHING);
	const struct tier_chain *c = tier_chain(r);

	if (c == NULL && r->at->log != NULL)
		return;
	if (c != NULL) {
		const struct st_epochs *epochs = st_log_epochs(r->at->log);
		for (uint32_t i = knows_epochs(c, epochs) ? c->count : 0; i < c->count; i++)
			inherit(&b, &c->link[i].segment->epochs, c->link[i].to);
		inherit(&b, epochs, b.end);
	}
	record(r, &b);
}

void
tier_record_segment(struct tier_replica *r, struct st_branch b, const struct st_remote_segment *s)
{
	if (s != NULL)
		inherit(&b, &s->epochs, b.end);
	record(r, &b);
}

/* --- The restore point */

/* A segment of the restored log's own epochs makes the point unnecessary. */
bool
tier_restore_unsaved(const struct tier_replica *r)
{
	const struct st_branch *b = tier_branch(r);

	if (!r->at->leads || b == NULL || b->restore.leader_epoch == 0 || b->restore.leader_epoch == r->resume.saved_epoch
	    || r->tier->stats.owner == TIER_OWNER_OTHER)
		return false;
	rk_list_each(&tier_history(r)->entries, m) {
		const struct st_remote_segment *s = &rk_of(m, struct st_catalog_entry, link)->segment;
		if (s->state == ST_COPY_FINISHED && st_epochs_last(&s->epochs) >= b->restore.leader_epoch)
			return false;
	}
	return true;
}

static void
on_saved(void *arg, struct st_remote_result *result)
{
	struct tier_replica *r = arg;

	r->resume.saving = NULL;
	if (result->cause != RK_OBJECT_OK) {
		tier_report(r->tier, r, result->cause, "failed to record the restore in remote storage (%s). Retrying.", result->why);
		return;
	}
	r->resume.saved_epoch = r->resume.saving_epoch;
	tier_schedule(r);
}

void
tier_restore_save(struct tier_replica *r)
{
	const struct st_remote_partition id = tier_partition(r);
	char name[ST_REMOTE_KEY];
	struct rk_arena a;

	if (!tier_restore_unsaved(r) || r->resume.saving != NULL || !r->tier->writable || !tier_sync(r))
		return;
	const struct st_restore_point *point = &tier_branch(r)->restore;
	r->resume.saving_epoch = point->leader_epoch;
	st_remote_restore_point_name(&id, name);
	rk_arena_init(&a, TIER_ARENA_MAX);
	struct rk_str text = st_restore_point_write(point, &a);
	if (text.len > 0)
		r->resume.saving = st_remote_put_verified(r->tier->remote, name, text, on_saved, r);
	rk_arena_free(&a);
}
