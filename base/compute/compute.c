/* compute.c - see compute.h. The scheduler's state exists only while there are tasks. */
#include "base/compute/compute.h"
#include "base/mem.h"

struct rk_compute_owner {
	struct rk_list link;
	struct rk_list queued;
	uint64_t id;
	uint32_t running;
	int64_t bytes;
	int64_t resume_ms; /* the quotas let none of the queued tasks start before this time */
};

struct rk_compute {
	struct rk_env *env;
	struct rk_list owners; /* the one that has waited longest is first */
	struct rk_task *lane[RK_COMPUTE_LANES];
	uint32_t running;
	struct rk_timers *timers; /* from the accounts; NULL: no task has had one */
	struct rk_timer timer;
};

struct rk_account *
rk_account_hold(struct rk_account *a)
{
	if (a != NULL)
		a->holds++;
	return a;
}

void
rk_account_drop(struct rk_account *a)
{
	rk_assert(a == NULL || a->holds > 0);
	if (a != NULL && --a->holds == 0)
		a->destroy(a);
}

static int64_t
resume_ms_of(const struct rk_task *t)
{
	return t->account == NULL ? 0 : t->account->resume_ms(t->account);
}

static void
leave_lane(struct rk_compute *c, struct rk_task *t)
{
	rk_assert(t->lane >= 0 && c->lane[t->lane] == t && t->owner->running > 0 && c->running >= t->owner->running);
	c->lane[t->lane] = NULL;
	c->running--;
	t->owner->running--;
	t->lane = -1;
}

void
rk_compute_forget(struct rk_task *t)
{
	if (t->env == NULL)
		return;
	struct rk_compute *c = t->env->compute;
	struct rk_compute_owner *o = t->owner;
	if (t->lane >= 0)
		leave_lane(c, t);
	rk_list_del(&t->link);
	t->env = NULL;
	if (t->account != NULL && --t->account->tasks == 0)
		o->bytes -= t->account->bytes;
	if (o->running > 0 || !rk_list_empty(&o->queued))
		return;
	rk_assert(o->bytes == 0);
	rk_list_del(&o->link);
	rk_mem_put(o);
	if (!rk_list_empty(&c->owners))
		return;
	rk_assert(c->running == 0);
	if (c->timers != NULL)
		rk_timer_stop(c->timers, &c->timer);
	c->env->compute = NULL;
	rk_mem_put(c);
}

/* The owner's first task that its quota allows; NULL: there is none. Members of one owner may have different quotas. */
static struct rk_task *
first_ready(struct rk_compute_owner *o, int64_t now_ms)
{
	int64_t earliest_ms = INT64_MAX;

	if (o->resume_ms > now_ms)
		return NULL;
	rk_list_each(&o->queued, m) {
		struct rk_task *t = rk_of(m, struct rk_task, link);
		int64_t resume_ms = resume_ms_of(t);
		if (resume_ms <= now_ms)
			return t;
		earliest_ms = rk_min(earliest_ms, resume_ms);
	}
	o->resume_ms = earliest_ms;
	return NULL;
}

static void
run(void *arg)
{
	struct rk_task *t = arg;
	int64_t (*cpu_ns)(void) = t->env->world->thread_cpu_ns;
	int64_t before = cpu_ns == NULL ? 0 : cpu_ns();

	t->fn(t->arg);
	t->cpu_ns = cpu_ns == NULL ? 0 : cpu_ns() - before;
}

static void ran(void *arg, enum rk_err);

static void
start(struct rk_compute *c, struct rk_task *t)
{
	rk_assert(t->lane < 0 && c->running < RK_COMPUTE_LANES);
	for (t->lane = 0; c->lane[t->lane] != NULL;)
		t->lane++;
	c->lane[t->lane] = t;
	c->running++;
	t->owner->running++;
	t->again = false;
	rk_list_del(&t->link);
	rk_work(c->env, RK_COMPUTE_LANE + (uint32_t)t->lane, run, ran, t);
}

static void
move_last(struct rk_compute *c, struct rk_compute_owner *o)
{
	rk_list_del(&o->link);
	rk_list_add(&c->owners, &o->link);
}

static bool
has_room(const struct rk_compute *c, const struct rk_compute_owner *o)
{
	return o->running == 0 ? c->running < RK_COMPUTE_LANES
	    : o->running < c->env->compute_share && c->running < RK_COMPUTE_LANES / 2;
}

/* Starts what may start, and arms the timer for the owners that wait for their quotas. */
static void
dispatch(struct rk_compute *c)
{
	int64_t now_ms = rk_now(c->env), wake_ms = INT64_MAX;

	for (struct rk_list *m = c->owners.next; m != &c->owners && c->running < RK_COMPUTE_LANES;) {
		struct rk_compute_owner *o = rk_of(m, struct rk_compute_owner, link);
		struct rk_task *t = has_room(c, o) ? first_ready(o, now_ms) : NULL;
		m = m->next;
		if (t == NULL) {
			wake_ms = o->resume_ms > now_ms ? rk_min(wake_ms, o->resume_ms) : wake_ms;
			continue;
		}
		start(c, t);
		move_last(c, o);
		m = m == &c->owners ? &o->link : m;
	}
	if (wake_ms != INT64_MAX)
		rk_timer_set(c->timers, &c->timer, wake_ms);
}

static void
ran(void *arg, enum rk_err err)
{
	struct rk_task *t = arg;
	struct rk_env *e = t->env;
	bool again = t->again && !t->cancelled;

	if (t->account != NULL && t->cpu_ns > 0)
		t->account->charge(t->account, t->cpu_ns);
	move_last(e->compute, t->owner);
	if (again) {
		leave_lane(e->compute, t);
		rk_list_add(t->owner->queued.next, &t->link);
		t->owner->resume_ms = 0;
	} else {
		rk_compute_forget(t);
	}
	if (e->compute != NULL)
		dispatch(e->compute);
	if (!again)
		t->done(t->arg, err);
}

static void
resume(struct rk_timer *timer, int64_t now_ms)
{
	(void)now_ms;
	dispatch(rk_of(timer, struct rk_compute, timer));
}

static struct rk_compute_owner *
find_owner(const struct rk_compute *c, uint64_t id)
{
	rk_list_each(&c->owners, m)
		if (rk_of(m, struct rk_compute_owner, link)->id == id)
			return rk_of(m, struct rk_compute_owner, link);
	return NULL;
}

int64_t
rk_compute_bytes(const struct rk_env *e, uint64_t owner)
{
	const struct rk_compute_owner *o = e->compute == NULL ? NULL : find_owner(e->compute, owner);

	return o == NULL ? 0 : o->bytes;
}

static struct rk_compute_owner *
owner_of(struct rk_compute *c, uint64_t id)
{
	struct rk_compute_owner *o = find_owner(c, id);

	if (o != NULL)
		return o;
	o = rk_new(struct rk_compute_owner);
	o->id = id;
	rk_list_init(&o->queued);
	rk_list_add(&c->owners, &o->link);
	return o;
}

void
rk_compute(struct rk_env *e, struct rk_task *t)
{
	struct rk_compute *c = e->compute;

	rk_assert(t->env == NULL && t->fn != NULL && t->done != NULL);
	if (c == NULL) {
		c = e->compute = rk_new(struct rk_compute);
		*c = (struct rk_compute){ .env = e, .timer = { .at_ms = INT64_MAX, .fire = resume } };
		rk_list_init(&c->owners);
	}
	t->env = e;
	t->lane = -1;
	t->cancelled = false;
	t->owner = owner_of(c, t->account == NULL ? 0 : t->account->owner);
	t->owner->resume_ms = rk_min(t->owner->resume_ms, resume_ms_of(t));
	if (t->account != NULL)
		c->timers = t->account->timers;
	if (t->account != NULL && t->account->tasks++ == 0)
		t->owner->bytes += t->account->bytes;
	rk_list_add(&t->owner->queued, &t->link);
	dispatch(c);
}

bool
rk_compute_cancel(struct rk_task *t)
{
	rk_assert(t->env != NULL);
	__atomic_store_n(&t->cancelled, true, __ATOMIC_RELAXED);
	if (t->lane >= 0)
		return false;
	rk_compute_forget(t);
	return true;
}

void
rk_compute_interrupt(struct rk_env *e)
{
	for (uint32_t i = 0; e->compute != NULL && i < RK_COMPUTE_LANES; i++)
		if (e->compute->lane[i] != NULL)
			__atomic_store_n(&e->compute->lane[i]->cancelled, true, __ATOMIC_RELAXED);
}
