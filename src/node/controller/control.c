/* control.c - the active controller's desk: requests are planned in batches, a batch is one append.
 *
 * What waits is planned together: one top transaction on the image, a child for each request, one record
 * batch for the log. Nothing is planned while a batch is under way: readers keep seeing the image as of
 * the last commit, and a lost leadership only has to abort the transaction. The answer leaves when the
 * quorum has the batch on stable storage and this node has taken it in. */
#include "base/formats/clock.h"
#include "base/limits/limit.h"
#include "base/mem.h"
#include "protocol/batch.h"
#include "protocol/gen/keys.h"
#include "src/node/controller/controller.h"
#include "src/node/inside.h"
#include "src/node/liveness/liveness.h"
#include "src/node/quorum/quorum.h"
#include "storage/file.tbl"
#include "storage/metadata/mdb.h"

enum {
	BATCH_BYTES = 4 << 20, /* no further request past it: Raft takes batches of 8 MiB */
	GROW_BYTES = NODE_METADATA_FREE_BYTES,
	SHRINK_BYTES = 1 << 20,
	COMMIT_BYTES = 128 << 10 /* the pages that a commit of the log copies, besides those for its records */
};

static void resume_later(struct rk_timer *, int64_t now_ms);

bool
node_control_open(struct node *n)
{
	struct node_control *c = rk_new(struct node_control);

	n->control = c;
	rk_list_init(&c->waiting);
	rk_list_init(&c->planned);
	rk_list_init(&c->later);
	c->later_timer = (struct rk_timer){ .at_ms = INT64_MAX, .fire = resume_later };
	rk_arena_init(&c->arena, 1u << 30);
	c->batch = RK_STR_NULL;
	return true;
}

void
node_errand_add(struct node *n, struct node_errand *e)
{
	rk_assert(e->plan != NULL && e->done != NULL);
	e->planned = false;
	e->since_ns = rk_now_ns(n->env);
	rk_list_add(&n->control->waiting, &e->link);
}

void
node_errand_first(struct node *n, struct node_errand *e)
{
	rk_assert(e->plan != NULL && e->done != NULL);
	e->planned = false;
	e->since_ns = rk_now_ns(n->env);
	rk_list_add(n->control->waiting.next, &e->link); /* before what is first now */
}

static void
postpone(struct node *n, struct node_errand *e, int64_t until_ms)
{
	struct node_control *c = n->control;

	rk_list_add(&c->later, &e->link);
	if (c->later_timer.place == 0 || c->later_timer.at_ms > until_ms)
		rk_timer_set(&n->timers, &c->later_timer, until_ms);
}

void
node_errand_later(struct node *n, struct node_errand *e)
{
	e->planned = e->dropped = false;
	e->since_ns = rk_now_ns(n->env);
	postpone(n, e, rk_now(n->env) + 1);
}

bool
node_errand_recall(struct node *n, struct node_errand *e)
{
	(void)n;
	if (e->planned)
		return false;
	rk_list_del(&e->link);
	return true;
}

/* A log that cannot be written stops the node, so requests are refused before the disk is full. Removals and the
 * controller's own records can still use the log's preallocated blocks (storage/metadata/mdb.h). */
bool
node_control_scarce(struct node *n, bool removal, uint64_t batch_bytes)
{
	char folder[PATH_MAX];
	struct rk_space s;

	if (rk_space_of(n->env, n->conf->metadata_dir, &s) != RK_OK || s.free_bytes >= (removal ? SHRINK_BYTES : GROW_BYTES))
		return false;
	return !removal || !node_metadata_folder(n, folder)
	    || st_mdb_spare_below(folder, ST_FILE_METADATA_LOG, COMMIT_BYTES + 2 * (int64_t)batch_bytes);
}

static void
move(struct rk_list *from, struct rk_list *to)
{
	while (!rk_list_empty(from)) {
		struct rk_list *m = from->next;
		rk_list_del(m);
		rk_list_add(to, m);
	}
}

static void
resume_later(struct rk_timer *t, int64_t now_ms)
{
	struct node_control *c = rk_of(t, struct node_control, later_timer);

	(void)now_ms;
	move(&c->later, &c->waiting);
}

/* Everybody in the batch hears how it ended, and when leadership is lost those who wait, too. Their done may
 * add new errands. */
static void
answer(struct node *n, enum rk_err err)
{
	struct rk_list mine;

	rk_list_init(&mine);
	move(&n->control->planned, &mine);
	if (err == RK_NOT_CONTROLLER) {
		move(&n->control->waiting, &mine);
		move(&n->control->later, &mine);
	}
	/* The answers live in the plan's arena until they are written; a new plan may begin meanwhile. */
	struct rk_arena held = n->control->arena;
	rk_arena_init(&n->control->arena, held.limit);
	while (!rk_list_empty(&mine)) {
		struct node_errand *e = rk_of(mine.next, struct node_errand, link);
		rk_list_del(&e->link);
		e->done(e, err);
	}
	rk_arena_free(&held);
}

static void
share_time(struct node *n, int64_t began_ns)
{
	int64_t took_ns = rk_now_ns(n->env) - began_ns, weights = 0;

	rk_list_each(&n->control->planned, m)
		weights += rk_of(m, struct node_errand, link)->weight;
	rk_list_each(&n->control->planned, m) {
		struct node_errand *e = rk_of(m, struct node_errand, link);
		e->applied_ns = took_ns * e->weight / weights;
	}
}

void
node_control_run(struct node *n)
{
	struct node_control *c = n->control;

	if (c->batch.len >= 0 || rk_list_empty(&c->waiting) || !node_quorum_leads(n))
		return;
	meta_plan_begin(&c->plan, n->image, n->env, n->conf, &c->arena, node_quorum_end(n));
	c->plan.cluster_id = n->cluster_id;
	c->plan.sessions = node_sessions_of(n);
	c->plan.quorum = node_quorum_meta(n);
	while (!rk_list_empty(&c->waiting) && c->plan.bytes < BATCH_BYTES
	    && !rk_limit_reached(CONTROLLER_BATCH_RECORDS, rk_max(c->plan.count, c->plan.examined))) {
		struct node_errand *e = rk_of(c->waiting.next, struct node_errand, link);
		rk_list_del(&e->link);
		int64_t resume_ms = e->resume_ms == NULL ? 0 : e->resume_ms(e);
		if (resume_ms > rk_now(n->env)) {
			postpone(n, e, resume_ms);
			continue;
		}
		rk_list_add(&c->planned, &e->link);
		e->planned = true;
		int64_t began_ns = rk_now_ns(n->env);
		rk_times_add(&c->waits, (began_ns - e->since_ns) / 1000, 1, rk_now(n->env));
		uint32_t before = c->plan.count;
		meta_plan_enter(&c->plan);
		e->plan(e, &c->plan);
		meta_plan_leave(&c->plan, !e->dropped);
		e->weight = c->plan.count - before + 1;
		rk_times_add(&c->takes, (rk_now_ns(n->env) - began_ns) / 1000, 1, rk_now(n->env));
	}
	c->batch = meta_plan_batch(&c->plan, node_quorum_epoch(n), rk_wall(n->env) + rk_clock_behind_ms(n->env));
	if (c->batch.len < 0) { /* nothing to change: the answers say why */
		bool over = c->arena.over;
		int64_t began_ns = rk_now_ns(n->env);
		meta_plan_abort(&c->plan);
		share_time(n, began_ns);
		if (!rk_list_empty(&c->waiting)) /* no commit will bring about the next turn */
			rk_timer_set(&n->timers, &c->later_timer, rk_now(n->env));
		answer(n, over ? RK_NO_MEMORY : RK_OK);
		return;
	}
	c->end_offset = meta_plan_end(&c->plan);
	c->planned_ms = rk_now(n->env);
	c->planned_ns = rk_now_ns(n->env);
	rk_assert(kp_batch_base(c->batch.at) == node_quorum_end(n));
	node_quorum_append(n, c->batch);
}

bool
node_control_owns(const struct node *n, int64_t offset)
{
	return n->control->batch.len >= 0 && offset == kp_batch_base(n->control->batch.at);
}

/* A leader that is to recover was not known to have all records. */
static void
heard(void *arg, int16_t type, int16_t version, const void *record, int64_t offset)
{
	struct node *n = arg;

	if (type == KP_PARTITION_CHANGE_RECORD)
		n->control->unclean += ((const struct kp_partition_change_record *)record)->leader_recovery_state == 1;
	n->quorum_listener->on_record(n, type, version, record, offset);
}

void
node_control_committed(struct node *n, int64_t high, int64_t *applied)
{
	struct node_control *c = n->control;
	struct rk_arena arena;

	if (c->batch.len < 0 || high < c->end_offset)
		return;
	int64_t began_ns = rk_now_ns(n->env);
	if (meta_plan_commit(&c->plan, c->end_offset, kp_batch_epoch(c->batch.at)) != RK_OK) {
		node_fail(n, "the metadata image cannot be written (see the previous error)");
		c->batch = RK_STR_NULL; /* its plan is over */
		answer(n, RK_KAFKA_STORAGE_ERROR);
		return;
	}
	*applied = c->end_offset;
	c->proof_ms = c->planned_ms;
	rk_times_add(&c->commits, (rk_now_ns(n->env) - c->planned_ns) / 1000, 1, rk_now(n->env));
	rk_arena_init(&arena, SIZE_MAX);
	if (meta_each((const uint8_t *)c->batch.at, (uint32_t)c->batch.len, &arena, heard, n) != RK_OK)
		rk_die(__FILE__, __LINE__, "a batch this node planned can be read by it");
	rk_arena_free(&arena);
	c->batch = RK_STR_NULL;
	share_time(n, began_ns);
	answer(n, RK_OK);
}

void
node_control_lost(struct node *n)
{
	struct node_control *c = n->control;

	if (c->batch.len >= 0) {
		meta_plan_abort(&c->plan);
		c->batch = RK_STR_NULL;
	}
	answer(n, RK_NOT_CONTROLLER);
}

bool
node_control_busy(const struct node *n)
{
	return n->control->batch.len >= 0;
}

/* Events that have not finished are unlinked, so that their owners can free them in any order. */
void
node_control_free(struct node *n)
{
	struct node_control *c = n->control;

	if (c->batch.len >= 0)
		meta_plan_abort(&c->plan);
	move(&c->planned, &c->waiting);
	move(&c->later, &c->waiting);
	rk_timer_stop(&n->timers, &c->later_timer);
	while (!rk_list_empty(&c->waiting)) {
		struct node_errand *e = rk_of(c->waiting.next, struct node_errand, link);
		rk_list_del(&e->link);
		e->planned = false;
	}
	rk_arena_free(&c->arena);
	rk_mem_put(c);
	n->control = NULL;
}
