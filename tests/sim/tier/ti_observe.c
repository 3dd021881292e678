/* ti_observe.c - feeds the model from the brokers: after each round of their events, and through functions that the
 * linker wraps. It never consults the catalog or a replica's chain. See tier.h. */
#include "src/core/inside.h"
#include "src/core/replication/tiering.h"
#include "src/node/inside.h"
#include "src/node/quorum/quorum.h"
#include "src/tier/inside.h"
#include "storage/log/log_in.h"
#include "storage/remote/op.h"
#include "tests/sim/tier/ti_owner.h"

struct core_partition *
ti_replica(const struct ti_log *l, int32_t node_id)
{
	const struct cl_node *n = node_id < 1 ? NULL : &ti.cl->node[node_id - 1];

	if (n == NULL || n->state == CL_DOWN || !n->broker)
		return NULL;
	return core_partition(core_topic_of(n->node->core, l->part->topic->id), l->part->index);
}

static struct ti_log *
log_named(struct rk_str topic, int32_t index)
{
	for (uint32_t t = 0; ti.cl != NULL && t < TI_TOPICS && index < TI_PARTS; t++)
		if (ti.log[t][index].part != NULL && rk_str_is(topic, ti.cl->topic[t].name))
			return &ti.log[t][index];
	return NULL;
}

struct ti_log *
ti_log_of(const struct core_partition *p)
{
	return ti_in_clone(core_of(p)->env) ? NULL : log_named(p->topic->name, p->index);
}

static struct ti_batch *
batch_before(const struct ti_log *l, const struct st_epochs *epochs, int64_t offset)
{
	struct ti_batch *b = ti_find(l, st_epochs_at(epochs, offset - 1), offset - 1);

	if (b == NULL && offset > 0)
		ti_fail(l, "a replica has offset %" PRId64 " in epoch %d, where no leader has appended it", offset - 1,
		    st_epochs_at(epochs, offset - 1));
	return b;
}

/* A log knows no epochs below its start. */
static struct ti_batch *
local_batch_before(const struct ti_log *l, struct st_log *log, int64_t offset)
{
	return batch_before(l, offset > st_log_start(log) ? st_log_epochs(log) : &(struct st_epochs){ 0 }, offset);
}

int32_t
ti_last_epoch(const struct ti_log *l, int32_t node_id)
{
	const struct core_partition *p = ti_replica(l, node_id);

	return p == NULL || p->log == NULL || p->log->hot == NULL ? -1
	    : st_epochs_at(&p->log->hot->epochs, st_log_end(p->log) - 1);
}

/* Where a replica's log continues with records that an unclean election has dropped; INT64_MAX: nowhere. */
static int64_t
divergence(const struct ti_log *l, const struct core_partition *p)
{
	int64_t offset = INT64_MAX;

	if (l->branch_epoch == 0 || p == NULL || p->log == NULL || st_log_epochs(p->log) == NULL)
		return offset;
	int64_t last = st_log_end(p->log) - 1;
	int32_t epoch = last < st_log_start(p->log) ? -1 : st_epochs_at(st_log_epochs(p->log), last);
	const struct ti_batch *b = ti_find(l, epoch, last);
	for (; b != NULL && !ti_on_path(b); b = b->parent)
		offset = b->orphaned ? b->base : offset;
	if (offset != INT64_MAX && b != NULL && b->depth + 1 < l->count && l->path[b->depth + 1]->base < b->end)
		offset = l->path[b->depth + 1]->base; /* the winner has begun inside that batch */
	return offset;
}

/* The winner of an unclean election was outside the ISR, so the former leader's acknowledgements did not wait for its
 * sync. They may still leave after the election. */
static bool
inherited_unsynced(const struct ti_batch *b, const struct core_partition *p)
{
	int32_t epoch = kp_batch_epoch(b->bytes);

	return p != NULL && core_of(p)->node_id == b->log->branch_leader && epoch < b->log->branch_epoch && p->log != NULL
	    && b->end > st_log_stable(p->log) && b->end <= st_log_end(p->log) && st_log_epochs(p->log) != NULL
	    && st_epochs_at(st_log_epochs(p->log), b->end - 1) == epoch;
}

/* A leader that has lost the controller completes a restore without serving clients, so the model still has the
 * records that the operator has given up. */
static bool
followed_restore(const struct ti_log *l, const struct core_partition *p, int64_t offset)
{
	return l->unconfirmed && l->survivor->continued && !ti_on_path(l->survivor) && l->unclean_leaders != 0
	    && offset >= l->shared_end && p != NULL && p->log != NULL && st_log_end(p->log) == l->survivor->end;
}

/* An unclean election drops exactly the records that its winner lacks. The model learns which when that node leads. */
bool
ti_off_disk(const struct cl_node *n, const struct cl_part *p, int64_t offset)
{
	const struct ti_log *l = log_named(rk_str_of(p->topic->name), p->index);

	if (l == NULL)
		return false;
	const struct core_partition *replica = ti_replica(l, n->id);
	const struct ti_batch *b = ti_committed_at(l, offset);
	if (ti_holds_damage(n, b))
		return false;
	bool left_to_store = b != NULL && ((b->evicted_by >> n->id & 1) || l->unconfirmed) && ti_in_store(b);
	bool died_unsynced = replica == NULL && n->id == l->branch_leader && b != NULL && b->end > l->branch_synced
	    && kp_batch_epoch(b->bytes) < l->branch_epoch;
	return (l->unclean_leaders >> n->id & 1) || left_to_store || died_unsynced || followed_restore(l, replica, offset)
	    || (b != NULL && (ti_expendable(b) || inherited_unsynced(b, replica)))
	    || (offset >= divergence(l, replica) && offset < st_log_local_start(replica->log));
}

/* --- after each round */

static void
observe_elections(const struct cl_node *controller)
{
	struct kp_partition_record r;

	if (node_failed(controller->node) || node_quorum_applied(controller->node) <= ti.controller_offset)
		return;
	ti.controller_offset = node_quorum_applied(controller->node);
	ti_each_log(l) {
		if (!cl_partition_record(ti.cl, l->part, &r) || r.leader < 0 || r.leader == l->appointed)
			continue;
		l->appointed = r.leader;
		if (!l->unclean_requested || r.leader_recovery_state == 0)
			continue;
		cl_tell(ti.cl, "%s: node %d is elected uncleanly in epoch %d", l->name, r.leader, r.leader_epoch);
		l->unclean_epoch = r.leader_epoch;
		l->unclean_leaders |= 1u << r.leader;
	}
}

bool
ti_is_settled(const struct core_partition *p)
{
	const struct tier_replica *r = p->tier;

	return r != NULL && r->resume.state == TIER_SERVING && r->described_start >= 0 && r->describing == NULL;
}

static bool
is_blank(struct core_partition *p)
{
	struct st_producers *all = p->log == NULL || core_start(p) < core_end(p) ? NULL : st_log_producers(p->log);

	return all != NULL && st_producers_walk(all, NULL) == NULL;
}

static void
observe_leader(struct ti_log *l, struct cl_node *n, struct core_partition *p)
{
	int64_t *high = &l->high[n->id - 1];

	if (l->unconfirmed)
		ti_restore_observe(l, p);
	bool unclean = (l->unclean_leaders >> n->id & 1) != 0;
	bool readable = !core_offline(p) || (unclean && p->log != NULL); /* followers truncate to a failed log too */
	bool elected = p->leads && p->leader_epoch > l->epoch && !p->found && readable && !core_stopping(n->node->core)
	    && (unclean || !cl_disk_excused(n)) && core_check_leader(p, -1) == RK_OK;

	int32_t former_epoch = l->led_epoch[n->id - 1];
	if (p->leads)
		l->led_epoch[n->id - 1] = p->leader_epoch;
	if (p->leads && p->leader_epoch == l->epoch && ti_is_settled(p))
		l->settled_epoch = l->epoch;
	if (l->replacing || (l->unconfirmed && p->restoring))
		return;
	if ((!elected && p->high == *high) || (p->log != NULL && st_log_epochs(p->log) == NULL))
		return;
	if (elected) {
		l->epoch = p->leader_epoch;
		l->leader = n->id;
		if (unclean)
			l->skipped_end = is_blank(p) ? core_end(p) : rk_min(l->skipped_end, core_start(p));
		l->branch_end = unclean && p->log != NULL ? st_log_end(p->log) : l->branch_end;
		ti_elect(l, p->log == NULL ? NULL : local_batch_before(l, p->log, st_log_end(p->log)));
		ti_check_choice(l, p);
	}
	/* A deposed leader may commit records and learn of its unclean election in one round. It serves only later. */
	if (p->log != NULL && unclean && !elected && *high >= 0 && p->high > rk_max(*high, st_log_start(p->log))
	    && former_epoch < l->led_epoch[n->id - 1])
		ti_commit(local_batch_before(l, p->log, p->high), former_epoch == l->epoch ? former_epoch : -1);
	if (p->log == NULL || (unclean && l->led_epoch[n->id - 1] > l->epoch))
		return;
	*high = p->high;
	struct ti_batch *b = local_batch_before(l, p->log, p->high);
	if (b != NULL && (elected || p->high > st_log_start(p->log) || l->unclean_epoch == 0))
		ti_commit(b, l->led_epoch[n->id - 1]);
}

/* A deposed leader may commit records and lose its replica in one round. */
void
ti_observe_high(struct core_partition *p, int64_t high)
{
	const struct ti_log *l = ti.cl == NULL || ti.dropping ? NULL : ti_log_of(p);

	if (l != NULL && !core_truncating(p) && p->leader_epoch < l->branch_epoch && l->high[core_of(p)->node_id - 1] >= 0
	    && high > rk_max(l->high[core_of(p)->node_id - 1], st_log_start(p->log)) && st_log_epochs(p->log) != NULL)
		ti_commit(local_batch_before(l, p->log, high), p->leader_epoch);
}

static void
check_start(struct ti_log *l, const struct cl_node *n, const struct core_partition *p)
{
	int64_t start = st_log_start(p->log);

	if (start > ti_required_start(l) && divergence(l, p) > ti_required_start(l))
		ti_fail(l, "node %d starts its log at %" PRId64 ", but offset %" PRId64 " must be kept", n->id, start,
		    ti_required_start(l));
	if (p->leads && start > l->highest_start) {
		l->highest_start = start;
		ti.covered[TI_START_RAISED]++;
	}
}

static void
observe_topic(struct ti_topic *t, const struct cl_node *n, bool tiered)
{
	int64_t offset = node_quorum_applied(n->node);

	if (!tiered || (t->disabling >> n->id & 1))
		t->untiered_offset = rk_max(t->untiered_offset, offset);
	t->disabling &= ~(1u << n->id);
	if (offset <= t->seen_offset)
		return;
	t->seen_offset = offset;
	if (tiered == t->tiered)
		return;
	cl_tell(ti.cl, "t%d: tiering is %s at metadata offset %" PRId64, (int)(t - ti.topic), tiered ? "on" : "off", offset);
	t->tiered = tiered;
	t->was_disabled |= !tiered;
	ti.covered[tiered ? TI_REENABLED : TI_DISABLED] += t->was_disabled;
}

static void
observe_retention(struct ti_topic *t, const struct cl_node *n, int64_t retention_ms)
{
	if (t->expiring != 0)
		t->expired_ms = ti_wall_ms();
	t->expiring = (t->expiring & ~(1u << n->id)) | (uint32_t)(retention_ms == ti.plan.retention_ms) << n->id;
}

/* The winner of an unclean election may have lost what it had inherited and not synced. */
static void
observe_restart(const struct cl_node *n)
{
	ti.life[n->id - 1] = n->lives;
	ti_each_log(l)
		if (l->branch_leader == n->id && l->leader == n->id) {
			l->branch_leader = 0;
			l->unclean_epoch = (int32_t)rk_max(l->unclean_epoch, l->epoch + 1);
			l->unclean_leaders |= 1u << n->id;
		}
}

static void
observe_winner(struct ti_log *l, const struct core_partition *p)
{
	l->branch_synced = p->log == NULL ? INT64_MAX : st_log_stable(p->log);
	if (p->log == NULL || l->branch_synced >= rk_min(l->branch_end, st_log_end(p->log)))
		l->branch_leader = 0;
}

void
ti_observe(struct cl_node *n)
{
	if (ti.life[n->id - 1] != n->lives)
		observe_restart(n);
	if (n->controller && ti.plan.unclean && !ti.dropping)
		observe_elections(n);
	if (!n->broker || ti.dropping)
		return;
	ti_check_catalog(n);
	if (ti.cl->damage.node == n)
		ti_note_damage();
	for (uint32_t t = 0; t < ti.cl->plan.topics; t++) {
		struct core_topic *topic = core_topic_of(n->node->core, ti.cl->topic[t].id);
		if (topic == NULL)
			continue;
		observe_retention(&ti.topic[t], n, topic->conf->retention_ms);
		if (!core_stopping(n->node->core) && !node_failed(n->node))
			observe_topic(&ti.topic[t], n, topic->conf->remote_storage_enable);
		for (uint32_t i = 0; i < topic->partitions && i < TI_PARTS; i++) {
			struct core_partition *p = topic->partition[i];
			struct ti_log *l = &ti.log[t][i];
			/* A leader may commit records and resign in one round. */
			if (p != NULL && (p->leads || (l->high[n->id - 1] >= 0 && p->high > l->high[n->id - 1])))
				observe_leader(l, n, p);
			if (p == NULL || !p->leads)
				l->high[n->id - 1] = -1;
			if (p != NULL && l->branch_leader == n->id)
				observe_winner(l, p);
			if (p != NULL && p->log != NULL)
				check_start(l, n, p);
			if (p != NULL)
				ti_ambush(l, n, p);
		}
	}
}

/* --- what the linker calls instead (sim.am) */

__typeof__(st_log_append) __real_st_log_append, __wrap_st_log_append;
__typeof__(st_log_restart_like) __real_st_log_restart_like, __wrap_st_log_restart_like;
__typeof__(st_remote_upload) __real_st_remote_upload, __wrap_st_remote_upload;
__typeof__(core_delete_local_segment) __real_core_delete_local_segment, __wrap_core_delete_local_segment;
__typeof__(core_rebuild) __real_core_rebuild, __wrap_core_rebuild;
__typeof__(core_tiering_before_rules) __real_core_tiering_before_rules, __wrap_core_tiering_before_rules;

enum rk_err
__wrap_st_log_append(struct st_log *log, uint8_t *batches, uint32_t len, int32_t epoch, int64_t now_ms,
    struct st_appended *result)
{
	int64_t end = st_log_end(log);
	ti_check_clone_append(log, epoch);
	enum rk_err err = __real_st_log_append(log, batches, len, epoch, now_ms, result);
	const struct core_topic *topic = rk_of((struct st_rules *)(uintptr_t)log->rules, struct core_topic, rules);

	/* An append that breaks the log can leave its batches there. */
	for (uint32_t i = 0; ti.cl != NULL && (err == RK_OK || st_log_end(log) > end) && i < topic->partitions; i++) {
		const struct core_partition *p = topic->partition[i];
		struct ti_log *l = p != NULL && p->log == log ? ti_log_of(p) : NULL;
		for (const uint8_t *b = batches; l != NULL && b < batches + len; b += kp_batch_bytes(b))
			if (kp_batch_base(b) < st_log_end(log))
				ti_append(l, local_batch_before(l, log, kp_batch_base(b)), b);
	}
	return err;
}

enum rk_err
__wrap_st_log_restart_like(struct st_log *log, struct st_log *other)
{
	ti.covered[TI_MOVED] += st_log_is_remote(other, st_log_start(other));
	return __real_st_log_restart_like(log, other);
}

struct st_remote_op *
__wrap_st_remote_upload(struct st_remote *remote, const struct st_remote_segment *s, const struct st_export *from,
    const struct st_damaged_ranges *damaged, st_remote_done *done, void *arg)
{
	struct ti_log *l = ti_in_clone(remote->env) ? NULL : log_named(s->partition.topic, s->partition.index);
	struct ti_batch *last = l == NULL ? NULL : batch_before(l, &s->epochs, s->end);
	char key[ST_REMOTE_KEY];

	ti.covered[TI_OTHER_UPLOAD] += l == NULL;
	if (last != NULL) {
		struct ti_segment *upload = rk_arena_get(&ti.arena, 1, sizeof *upload);
		*upload = (struct ti_segment){ .next = l->segments, .start = s->start, .last = last };
		l->segments = upload;
		ti_check_copied_damage(l, s, damaged);
		for (enum st_remote_object i = 0; i < ST_OBJECTS; i++) {
			st_remote_key(remote, s, i, key);
			upload->object[i] = ti_object(key);
			upload->object[i]->segment = upload;
		}
	}
	return __real_st_remote_upload(remote, s, from, damaged, done, arg);
}

static void
evict(const struct core_partition *p, struct ti_batch *last)
{
	int32_t id = core_of(p)->node_id;

	ti_evict(last, id, node_quorum_applied(ti.cl->node[id - 1].node));
}

/* A deletion that fails may have removed the file. */
bool
__wrap_core_delete_local_segment(struct core_partition *p)
{
	const struct ti_log *l = ti_log_of(p);
	int64_t end = st_log_segment_at(p->log, 0).end;
	struct ti_batch *last = l == NULL || end <= st_log_start(p->log) ? NULL : local_batch_before(l, p->log, end);
	bool deleted = __real_core_delete_local_segment(p);

	if (last != NULL && (deleted || st_log_broken(p->log) || st_log_local_start(p->log) >= end))
		evict(p, last);
	if (cl_mirror && (deleted || st_log_broken(p->log)))
		ti_mirror_evict(p, core_of(p)->node_id, end);
	ti.covered[TI_EVICTED] += deleted;
	return deleted;
}

/* An unclean winner with an empty log continues from the store, and loses what the store lacks. */
static void
lose_uncopied(struct ti_batch *b)
{
	for (; b != NULL; b = b->parent)
		b->uncopied |= b->evicted_by == 0 && !ti_in_store(b);
}

/* An unclean winner leads at once while tiering is off, so the model counts its empty log as chosen. It may still
 * continue from the store until it has a record or has left RECOVERING, also in a later epoch. */
static bool
is_undecided_winner(const struct ti_log *l, struct core_partition *p)
{
	return ti.topic[l->topic].was_disabled && l->leader == core_of(p)->node_id && core_is_recovering(p)
	    && core_start(p) == core_end(p) && ti_end(l) <= core_end(p);
}

static void
check_continuation(struct ti_log *l, struct core_partition *p, struct ti_batch *last)
{
	last->continued = true;
	if (l->unconfirmed && last == l->survivor)
		ti_restore_on_rebuild(l, p);
	else if (is_undecided_winner(l, p))
		lose_uncopied(last);
	else if (!ti_on_path(last) && p->leader_epoch > l->epoch && last != l->chosen)
		ti_fail(l, "leader %d continues from a dropped history at offset %" PRId64, core_of(p)->node_id, last->end);
}

enum rk_err
__wrap_core_rebuild(struct core_partition *p, int64_t start, int64_t end, const struct st_epochs *epochs,
    struct rk_str producers)
{
	struct ti_log *l = ti_log_of(p);
	struct ti_batch *last = l != NULL && start < end ? batch_before(l, epochs, end) : NULL;

	if (last != NULL && p->leads)
		check_continuation(l, p, last);
	if (last != NULL && p->leads && (l->unclean_leaders >> core_of(p)->node_id & 1))
		lose_uncopied(last);
	if (last != NULL)
		evict(p, last);
	if (cl_mirror)
		ti_mirror_evict(p, core_of(p)->node_id, end);
	if (l != NULL && l->replacing && p->leads) {
		ti_restore_fail_disk(&ti.cl->node[core_of(p)->node_id - 1]);
		if (ti_percent(50))
			return RK_NO_DESCRIPTOR; /* as st_log_rebuild does before its first change */
	}
	enum rk_err err = __real_core_rebuild(p, start, end, epochs, producers);
	ti.covered[TI_REBUILT] += err == RK_OK;
	return err;
}

static void
note_discard(const struct core_partition *p)
{
	struct ti_log *l = p == NULL || p->log == NULL ? NULL : ti_log_of(p);

	if (l == NULL)
		return;
	l->discarded_by[core_of(p)->node_id - 1] = st_log_local_start(p->log);
	l->discarded_end = rk_max(l->discarded_end, st_log_local_start(p->log));
}

/* Tiering may be switched off and on again within one round. */
void
__wrap_core_tiering_before_rules(struct core_topic *t)
{
	const struct ti_log *l = ti_in_clone(t->core->env) ? NULL : log_named(t->name, 0);

	if (l != NULL && t->rules.tiered && !t->conf->remote_storage_enable) {
		ti.topic[l->topic].disabling |= 1u << t->core->node_id;
		for (uint32_t i = 0; t->conf->remote_log_delete_on_disable && i < t->partitions; i++)
			note_discard(t->partition[i]);
	}
	__real_core_tiering_before_rules(t);
}
