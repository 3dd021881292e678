/* txn_move.c - what is under way: a record that is not committed yet, markers that are not all written.
 *
 *	start: the record is appended -> committed: the values are what it says, the asker is told ->
 *	    of a prepared transaction: markers are asked for -> all written: Complete is appended: over
 *
 * Complete is believed before it is committed: whatever is decided by it stands behind it in the log. Nothing of this
 * waits for the asker, who may be gone. A Complete that cannot be appended (too few replicas) is tried again; a
 * Prepare that cannot is not: the client hears of it. When the shard goes, so does all of this: the next coordinator
 * finds the records.
 *
 * Who wants to add a partition meanwhile would be told CONCURRENT_TRANSACTIONS, and come again some twenty
 * milliseconds later. It waits here instead, for a short time, and all who wait are added by one record. */
#include "src/coord/txn/txn_in.h"
#include "base/mem.h"
#include "base/logging/rare.h"
#include "protocol/batch.h"
#include "src/config/config.h"

enum { RECORD_MAX = 64 << 20, AGAIN_MS = 100, EXPIRE_AT_ONCE = 1000, PATIENCE_MS = 200 };

struct coord_txn_move {
	struct coord_txn *txn;
	struct coord_txn_values to;
	struct coord_write put;
	struct rk_list askers;        /* who waits until it is written */
	enum rk_err then;             /* what they hear when all is well */
	struct rk_list parked;        /* who waits until it is over, to add partitions */
	struct rk_timer patience;     /* and no longer than this */
	struct core_marker marker;
	struct rk_timer step;         /* all markers are written: Complete is to be */
	bool marking;                 /* the world has the marker */
};

int64_t
coord_txn_move_bytes(const struct coord_txn *t)
{
	const struct coord_txn_move *m = t->move;

	return m == NULL ? 0
	    : rk_heap_bytes(sizeof *m) + (m->to.parts == NULL || m->to.parts == t->now.parts ? 0 : m->to.parts->bytes);
}

static enum rk_err
write_record(struct coord_txn *t, const struct coord_txn_values *v, struct coord_write *w)
{
	struct coord_txns *home = t->home;
	enum rk_err err = RK_UNKNOWN_SERVER_ERROR;
	struct rk_arena a;

	rk_assert(!home->own);
	rk_arena_init(&a, RECORD_MAX);
	/* Version 0 cannot say that a decision has raised the epoch, and so which epoch it decides. */
	bool raised = (v->state == COORD_TXN_PREPARE_COMMIT || v->state == COORD_TXN_PREPARE_ABORT)
	    && v->outcomes.current == COORD_TXN_SAW_ALL;
	struct kp_pair r = coord_txn_record(t->id, v, raised ? COORD_TXN_V2 : core_transaction_version(home->core), &a);
	if (r.key.len >= 0 && r.value.len >= 0) {
		home->own = true;
		err = coord_shard_write(home->shard, &r, 1, -1, -1, w);
		home->own = false;
	}
	rk_arena_free(&a);
	return err == RK_RECORD_LIST_TOO_LARGE ? RK_UNKNOWN_SERVER_ERROR : err;
}

static void
free_move(struct coord_txn_move *m)
{
	struct coord_txn *t = m->txn;

	rk_assert(t->move == m && !m->marking && rk_list_empty(&m->askers) && rk_list_empty(&m->parked));
	coord_write_forget(&m->put);
	rk_timer_stop(t->home->all->timers, &m->step);
	rk_timer_stop(t->home->all->timers, &m->patience);
	if (m->to.parts != t->now.parts)
		rk_mem_put(m->to.parts);
	t->move = NULL;
	coord_txn_resized(t);
	rk_mem_put(m);
}

static void
take(struct rk_list *from, struct rk_list *to, enum rk_err err)
{
	while (!rk_list_empty(from)) {
		struct coord_txn_asker *a = rk_of(from->next, struct coord_txn_asker, link);
		rk_list_del(&a->link);
		a->err = err;
		rk_list_add(to, &a->link);
	}
}

/* The last thing that is done: the next request of whoever is told may come at once. */
static void
tell(struct coord_txns *home, struct rk_list *askers)
{
	while (!rk_list_empty(askers)) {
		struct coord_txn_asker *a = rk_of(askers->next, struct coord_txn_asker, link);
		rk_list_del(&a->link);
		if (coord_txn_refuse(home, a))
			continue;
		a->tell(a, a->err);
		a->done(a);
	}
}

/* --- markers */
static void
mark(struct coord_txn_move *m)
{
	struct coord_txn *t = m->txn;
	const struct core_txn_world *w = core_txn_world_of(t->home->core);
	const struct core_partition *at = coord_shard_partition(t->home->shard);
	struct coord_txn_parts *p = t->now.parts;

	rk_assert(t->now.state == COORD_TXN_PREPARE_COMMIT || t->now.state == COORD_TXN_PREPARE_ABORT);
	rk_assert(w != NULL && !m->marking);
	coord_txn_decide_complete(t, &m->to);
	if (at == NULL) /* lost, and about to be buried: the next coordinator finds it */
		return;
	if (p == NULL || p->count == 0) {
		rk_timer_set(t->home->all->timers, &m->step, rk_now(t->home->all->env));
		return;
	}
	for (int32_t i = 0; i < p->count; i++)
		p->at[i].done = false;
	m->marker = (struct core_marker){ .producer_id = t->now.producer_id, .producer_epoch = t->now.epoch,
		.transaction_version = t->now.version, .coordinator_epoch = at->leader_epoch,
		.commit = t->now.state == COORD_TXN_PREPARE_COMMIT, .part = p->at, .count = p->count, .left = p->count };
	m->marking = true;
	w->mark(w->arg, &m->marker);
}

static void
unmark(struct coord_txn_move *m)
{
	const struct core_txn_world *w = core_txn_world_of(m->txn->home->core);

	if (!m->marking)
		return;
	m->marking = false;
	w->unmark(w->arg, &m->marker);
}

void
coord_txn_marked(struct core_marker *k, int32_t part, enum rk_err err)
{
	struct coord_txn_move *m = rk_of(k, struct coord_txn_move, marker);
	struct coord_txn *t = m->txn;

	rk_assert(m->marking && t->move == m && part >= 0 && part < k->count && !k->part[part].done && k->left > 0);
	if (err != RK_OK) {
		RK_RARE("txn: a partition leader fences the coordinator's marker");
		rk_say(RK_WARN,
		    "The transaction marker of transactional ID %.*s for %.*s-%" PRId32 " was rejected (%s): a newer coordinator or "
		    "producer epoch exists. This coordinator leaves the transaction unchanged until it reloads its state.",
		    t->id.len, t->id.at, k->part[part].topic.len, k->part[part].topic.at, k->part[part].partition,
		    rk_err_name(err));
		unmark(m);
		return;
	}
	k->part[part].done = true;
	if (--k->left > 0)
		return;
	m->marking = false;
	rk_timer_set(t->home->all->timers, &m->step, rk_now(t->home->all->env));
}

/* --- the record is committed, or will never be */
/* Nothing is under way any more; who has waited for that goes on. */
static void over(struct coord_txn_move *, struct rk_list *told);

static void
written(struct coord_write *w, enum rk_err err)
{
	struct coord_txn_move *m = rk_of(w, struct coord_txn_move, put);
	struct coord_txn *t = m->txn;
	struct rk_list told;

	rk_assert(t->move == m && !m->marking);
	if (err != RK_OK)
		RK_RARE("txn: an appended transition is not committed");
	rk_list_init(&told);
	take(&m->askers, &told, err == RK_OK ? m->then : err);
	if (err == RK_OK) {
		coord_txn_become(t, &m->to);
		m->to.parts = t->now.parts;
	}
	if (err == RK_OK && (t->now.state == COORD_TXN_PREPARE_COMMIT || t->now.state == COORD_TXN_PREPARE_ABORT))
		mark(m);
	else
		over(m, &told);
	coord_txn_watch(t->home);
	tell(t->home, &told);
}

/* All markers are written. */
static void
step(struct rk_timer *timer, int64_t now_ms)
{
	struct coord_txn_move *m = rk_of(timer, struct coord_txn_move, step);
	struct coord_txn *t = m->txn;
	struct rk_list told;

	rk_assert(!m->marking && t->move == m);
	if (write_record(t, &m->to, NULL) != RK_OK) {
		rk_timer_set(t->home->all->timers, timer, now_ms + AGAIN_MS);
		return;
	}
	rk_list_init(&told);
	coord_txn_become(t, &m->to);
	over(m, &told);
	coord_txn_watch(t->home);
	tell(t->home, &told);
}

static void
impatient(struct rk_timer *timer, int64_t now_ms)
{
	struct coord_txn_move *m = rk_of(timer, struct coord_txn_move, patience);
	struct rk_list told;

	(void)now_ms;
	if (!rk_list_empty(&m->parked))
		RK_RARE("txn: AddPartitionsToTxn waits too long for a transition");
	rk_list_init(&told);
	take(&m->parked, &told, RK_CONCURRENT_TRANSACTIONS);
	tell(m->txn->home, &told);
}

static struct coord_txn_move *
make(struct coord_txn *t)
{
	struct coord_txn_move *m = rk_new(struct coord_txn_move);

	rk_assert(t->move == NULL);
	*m = (struct coord_txn_move){ .txn = t, .put.done = written, .step = { .at_ms = INT64_MAX, .fire = step },
		.patience = { .at_ms = INT64_MAX, .fire = impatient } };
	rk_list_init(&m->askers);
	rk_list_init(&m->parked);
	m->to.parts = t->now.parts;
	rk_list_init(&m->put.on.wait.link);
	m->put.soon = (struct rk_timer){ .at_ms = INT64_MAX };
	m->put.all = t->home->all;
	t->move = m;
	coord_txn_resized(t);
	return m;
}

/* Askers are taken from a list, when all is well. */
static enum rk_err
start(struct coord_txn *t, const struct coord_txn_values *to, struct rk_list *askers, enum rk_err then)
{
	struct coord_txn_move *m = make(t);
	enum rk_err err = write_record(t, to, &m->put);

	if (err != RK_OK) {
		RK_RARE("txn: a transition cannot be appended");
		free_move(m);
		return err;
	}
	m->to = *to;
	coord_txn_resized(t);
	m->then = then;
	take(askers, &m->askers, RK_OK);
	return RK_OK;
}

enum rk_err
coord_txn_start(struct coord_txn *t, const struct coord_txn_values *to, struct coord_txn_asker *a, enum rk_err then)
{
	struct rk_list one;

	rk_list_init(&one);
	if (a != NULL)
		rk_list_add(&one, &a->link);
	enum rk_err err = start(t, to, &one, then);
	if (a != NULL && err != RK_OK)
		rk_list_del(&a->link);
	return err;
}

/* --- who waits to add partitions */
/* One record for all of them. Who is answered at once goes to told. */
static void
add_all(struct coord_txn *t, struct rk_list *askers, struct rk_list *told)
{
	struct coord_txn_values to, more;
	struct rk_list go;
	enum rk_err err = RK_OK;
	bool there;

	rk_list_init(&go);
	while (!rk_list_empty(askers)) {
		struct coord_txn_asker *a = rk_of(askers->next, struct coord_txn_asker, link);
		rk_list_del(&a->link);
		a->err = coord_txn_decide_add(t, a->producer_id, a->producer_epoch, a->part, a->count, a->client, &there, &more);
		if (a->err != RK_OK || there) {
			rk_list_add(told, &a->link);
			continue;
		}
		if (!rk_list_empty(&go)) {
			RK_RARE("txn: one record adds partitions for several requests");
			struct coord_txn_parts *both = coord_txn_join(more.parts, to.parts->at, to.parts->count);
			rk_mem_put(more.parts);
			more.parts = both;
		}
		if (more.parts != NULL && !coord_txn_admit(t, more.parts, a->part, a->count)) {
			rk_mem_put(more.parts);
			a->err = RK_POLICY_VIOLATION;
			rk_list_add(told, &a->link);
			continue;
		}
		if (!rk_list_empty(&go))
			rk_mem_put(to.parts);
		to = more;
		rk_list_add(&go, &a->link);
		if (to.parts == NULL) { /* no memory */
			take(&go, told, RK_UNKNOWN_SERVER_ERROR);
			take(askers, told, RK_UNKNOWN_SERVER_ERROR);
			return;
		}
	}
	if (rk_list_empty(&go))
		return;
	err = start(t, &to, &go, RK_OK);
	if (err == RK_OK)
		return;
	rk_mem_put(to.parts);
	take(&go, told, err);
}

static void
over(struct coord_txn_move *m, struct rk_list *told)
{
	struct coord_txn *t = m->txn;
	struct rk_list parked;

	rk_assert(t->move == m);
	rk_list_init(&parked);
	take(&m->parked, &parked, RK_OK);
	free_move(m);
	add_all(t, &parked, told);
}

bool
coord_txn_add_soon(struct coord_txn *t, struct coord_txn_asker *a, enum rk_err *err)
{
	struct rk_list one, told;

	rk_list_init(&a->link);
	*err = RK_CONCURRENT_TRANSACTIONS;
	if (t->dying)
		return false;
	if (t->move != NULL) {
		if (rk_list_empty(&t->move->parked))
			rk_timer_set(t->home->all->timers, &t->move->patience, rk_now(t->home->all->env) + PATIENCE_MS);
		rk_list_add(&t->move->parked, &a->link);
		return true;
	}
	rk_list_init(&one);
	rk_list_init(&told);
	rk_list_add(&one, &a->link);
	add_all(t, &one, &told);
	if (rk_list_empty(&told))
		return true;
	rk_list_del(&a->link);
	*err = a->err;
	return false;
}

void
coord_txn_resume(struct coord_txn *t)
{
	rk_assert(t->now.state == COORD_TXN_PREPARE_COMMIT || t->now.state == COORD_TXN_PREPARE_ABORT);
	mark(make(t));
}

void
coord_txn_stop(struct coord_txn *t, enum rk_err err)
{
	struct coord_txn_move *m = t->move;
	struct rk_list told;

	if (m == NULL)
		return;
	RK_RARE("txn: the coordinator resigns during a transition");
	rk_list_init(&told);
	take(&m->askers, &told, err);
	take(&m->parked, &told, err);
	unmark(m);
	free_move(m);
	if (err != RK_OK)
		tell(t->home, &told);
	while (!rk_list_empty(&told))
		rk_list_del(told.next);
}

/* --- transactions that take too long */
static void
log_timeout(const struct coord_txn *t)
{
	static const struct rk_burst_kind kind = { "transaction_timeout", "transaction timeout", RK_LOGGER_TRANSACTIONS,
		RK_INFO, 10 };
	struct coord_event_about about = { &kind, "", "transactional_id", t->id, RK_STR_NULL, -1 };

	coord_event_written(t->home->shard, coord_event_new(&about,
	    "Aborting the transaction of transactional ID %.*s (producer ID %" PRId64 "): it exceeded its timeout of "
	    "%" PRId32 " ms (transaction.timeout.ms).", (int)rk_min(t->id.len, 250), t->id.at, t->now.producer_id,
	    t->now.timeout_ms), RK_OK);
}

static void
fire_late(struct rk_timer *timer, int64_t now_ms)
{
	struct coord_txns *home = rk_of(timer, struct coord_txns, late);

	rk_list_each_safe(&home->ongoing, m, next) {
		struct coord_txn *t = rk_of(m, struct coord_txn, link);
		struct coord_txn_values to;
		rk_assert(t->now.state == COORD_TXN_ONGOING);
		if (t->move != NULL || t->now.started_at_ms + t->now.timeout_ms >= now_ms)
			continue;
		if (coord_txn_decide_fence(t, &to) != RK_OK || coord_txn_start(t, &to, NULL, RK_OK) != RK_OK)
			continue;
		RK_RARE("txn: a transaction times out");
		home->all->txn_timeouts++;
		log_timeout(t);
	}
	coord_txn_watch(home);
}

/* --- transactional ids that nobody uses any more */
struct coord_txn_expiry {
	struct coord_write put;
	struct coord_txns *home;
	int32_t count;
	struct coord_txn *txn[EXPIRE_AT_ONCE];
};

static void
expired(struct coord_write *w, enum rk_err err)
{
	struct coord_txn_expiry *e = rk_of(w, struct coord_txn_expiry, put);
	struct coord_txns *home = e->home;
	bool more = e->count == EXPIRE_AT_ONCE;

	rk_assert(home->expiring == e);
	home->expiring = NULL;
	for (int32_t i = 0; i < e->count; i++) {
		e->txn[i]->dying = false;
		if (err == RK_OK)
			coord_txn_drop(e->txn[i]);
	}
	rk_mem_put(e);
	if (err == RK_OK && more)
		rk_timer_set(home->all->timers, &home->expiry, rk_now(home->all->env));
}

static bool
unused(const struct coord_txn *t, int64_t now_ms)
{
	return t->move == NULL
	    && (t->now.state == COORD_TXN_EMPTY || t->now.state == COORD_TXN_COMPLETE_COMMIT
		|| t->now.state == COORD_TXN_COMPLETE_ABORT)
	    && rk_confirmed_instant(t->home->all->env, t->now.updated_at_ms, t->now.update_ms, t->home->loaded_ms)
		<= now_ms - t->home->all->conf->transactional_id_expiration_ms;
}

static void
fire_expiry(struct rk_timer *timer, int64_t now_ms)
{
	struct coord_txns *home = rk_of(timer, struct coord_txns, expiry);
	struct rk_arena a;

	coord_txn_watch(home);
	if (home->expiring != NULL)
		return;
	rk_arena_init(&a, RECORD_MAX);
	struct coord_txn_expiry *e = rk_new(struct coord_txn_expiry);
	struct kp_pair *r = rk_arena_get(&a, EXPIRE_AT_ONCE, sizeof *r);
	*e = (struct coord_txn_expiry){ .put.done = expired, .home = home };
	for (struct coord_txn *t = coord_txn_next(home, NULL); r != NULL && t != NULL && e->count < EXPIRE_AT_ONCE;
	     t = coord_txn_next(home, t)) {
		coord_txn_release_if_idle(t);
		if (unused(t, now_ms)) {
			r[e->count] = coord_txn_tombstone(t->id, &a);
			e->txn[e->count++] = t;
		}
	}
	rk_assert(e->count <= EXPIRE_AT_ONCE);
	home->own = true;
	bool written = e->count > 0 && !a.over && coord_shard_write(home->shard, r, e->count, -1, -1, &e->put) == RK_OK;
	home->own = false;
	rk_arena_free(&a);
	for (int32_t i = 0; written && i < e->count; i++)
		e->txn[i]->dying = true;
	if (written)
		home->expiring = e;
	else
		rk_mem_put(e);
}

/* --- timers: none runs for what is not there */
void
coord_txn_timers_init(struct coord_txns *home)
{
	home->late = (struct rk_timer){ .at_ms = INT64_MAX, .fire = fire_late };
	home->expiry = (struct rk_timer){ .at_ms = INT64_MAX, .fire = fire_expiry, .work = RK_WORK_NODE };
}

void
coord_txn_timers_stop(struct coord_txns *home)
{
	rk_timer_stop(home->all->timers, &home->late);
	rk_timer_stop(home->all->timers, &home->expiry);
	if (home->expiring == NULL)
		return;
	coord_write_forget(&home->expiring->put);
	rk_mem_put(home->expiring);
	home->expiring = NULL;
}

void
coord_txn_watch(struct coord_txns *home)
{
	const struct conf *conf = home->all->conf;
	int64_t now = rk_now(home->all->env);

	if (home->late.at_ms == INT64_MAX && !rk_list_empty(&home->ongoing))
		rk_timer_set(home->all->timers, &home->late,
		    now + conf->transaction_abort_timed_out_transaction_cleanup_interval_ms);
	if (home->expiry.at_ms == INT64_MAX && home->by_id.count > 0)
		rk_timer_set(home->all->timers, &home->expiry,
		    now + conf->transaction_remove_expired_transaction_cleanup_interval_ms);
}
