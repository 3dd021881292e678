/* pool.c - the workers: jobs in, completions out, one lock for both.
 *
 * A lane is a queue of its own: while one of its jobs is running or waits in run, the others wait in the
 * lane. Threads are started as they are needed, never more than threads_max, and stay. A job goes to the one that has
 * rested least: a steady stream of them finds its caches warm, and its processor awake. For a burst of jobs, the event
 * loop wakes one worker, which wakes the others. */
#include <pthread.h>
#include <sys/eventfd.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include "base/compute/compute.h"
#include "base/device.h"
#include "base/objects.h"
#include "src/host/cgroup.h"
#include "src/host/world.h"

enum { BACKGROUND_SLICE_NS = 200000, COMPUTE_SLICE_NS = 5000000 };

static _Thread_local bool in_background;

struct lane {
	struct rk_node node;
	uint32_t id;
	struct rk_list waiting;
};

static struct lane *
lane_of(struct host_pool *p, uint32_t id)
{
	struct rk_node *n = rk_map_first(&p->lanes, id * 0x9e3779b97f4a7c15u >> 7);

	while (n != NULL && rk_of(n, struct lane, node)->id != id)
		n = rk_map_next(n);
	return n == NULL ? NULL : rk_of(n, struct lane, node);
}

/* With the lock: the lane's next job may run, or the lane is forgotten. */
static void
pass_lane_on(struct host_pool *p, uint32_t id)
{
	struct lane *l = lane_of(p, id);

	rk_assert(l != NULL);
	if (rk_list_empty(&l->waiting)) {
		rk_map_del(&p->lanes, &l->node);
		rk_mem_put(l);
		return;
	}
	struct rk_list *next = l->waiting.next;
	rk_list_del(next);
	rk_list_add(&p->run, next);
}

/* With the lock. True: the loop is to be woken. */
static bool
finish(struct host_pool *p, struct host_task *t)
{
	bool first = rk_list_empty(&p->finished);

	if (t->lane > 0)
		pass_lane_on(p, t->lane);
	rk_list_add(&p->finished, &t->link);
	return first;
}

/* With the lock. Workers that are no longer needed stay asleep. */
static void
wake_others(struct host_pool *p)
{
	while (!rk_list_empty(&p->to_wake)) {
		struct host_worker *x = rk_of(p->to_wake.next, struct host_worker, idle);
		rk_list_del(&x->idle);
		if (rk_list_empty(&p->run))
			rk_list_add(&p->idle, &x->idle);
		else
			pthread_cond_signal(&x->woken);
	}
	p->waking = NULL;
}

static void *
worker(void *arg)
{
	struct host_worker *me = arg;
	struct host_pool *p = me->pool;

	pthread_mutex_lock(&p->lock);
	while (!p->stopping) {
		if (p->waking == me)
			wake_others(p);
		if (rk_list_empty(&p->run)) {
			if (rk_list_empty(&me->idle))
				rk_list_add(&p->idle, &me->idle);
			pthread_cond_wait(&me->woken, &p->lock);
			continue;
		}
		rk_list_del(&me->idle);
		struct host_task *t = rk_of(p->run.next, struct host_task, link);
		rk_list_del(&t->link);
		pthread_mutex_unlock(&p->lock);
		t->fn(t->arg);
		pthread_mutex_lock(&p->lock);
		if (!finish(p, t))
			continue;
		if (rk_list_empty(&p->run)) /* who is woken may have the next job at once */
			rk_list_add(&p->idle, &me->idle);
		pthread_mutex_unlock(&p->lock); /* who is woken wants it first of all */
		(void)eventfd_write(p->wake_fd, 1);
		pthread_mutex_lock(&p->lock);
	}
	pthread_mutex_unlock(&p->lock);
	return NULL;
}

/* With the lock. A thread that cannot be had is no misfortune as long as there is another. */
static void
hire(struct host_pool *p)
{
	struct host_worker *x = &p->worker[p->threads];

	x->pool = p;
	rk_list_init(&x->idle);
	rk_list_add(&p->idle, &x->idle);
	pthread_cond_init(&x->woken, NULL);
	if (host_thread_start(&x->thread, worker, x)) {
		(void)pthread_setname_np(x->thread, p->stage);
		p->threads++;
		return;
	}
	rk_list_del(&x->idle);
	pthread_cond_destroy(&x->woken);
}

static void
begin(struct host_pool *p, const char *stage, uint32_t threads, int wake_fd)
{
	rk_assert(threads > 0);
	*p = (struct host_pool){ .stage = stage, .threads_max = threads, .wake_fd = wake_fd };
	pthread_mutex_init(&p->lock, NULL);
	rk_list_init(&p->idle);
	rk_list_init(&p->to_wake);
	rk_list_init(&p->run);
	rk_list_init(&p->finished);
	p->worker = rk_mem_get(threads * sizeof *p->worker);
	hire(p);
}

struct host_pool *
host_pool_beside(struct host_pool *first, const char *stage, uint32_t threads)
{
	struct host_pool *p = rk_new(struct host_pool);

	begin(p, stage, threads, first->wake_fd);
	if (p->threads == 0) {
		rk_mem_put(p->worker);
		rk_mem_put(p);
		return NULL;
	}
	p->next = first->next;
	return first->next = p;
}

uint32_t
host_pool_queued(const struct host_pool *p)
{
	uint32_t sum = 0;

	for (; p != NULL; p = p->next)
		sum += p->queued;
	return sum;
}

enum rk_err
host_pool_start(struct host_pool *p, uint32_t threads)
{
	int fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);

	if (fd < 0) {
		rk_say(RK_ERROR, "Cannot create an eventfd: %s. Check the limit on open files (ulimit -n).", strerror(errno));
		return RK_NO_DESCRIPTOR;
	}
	begin(p, "worker", threads, fd);
	if (p->threads == 0)
		rk_say(RK_ERROR, "Cannot start any worker thread. Check the limit on processes (ulimit -u).");
	return p->threads == 0 ? RK_NO_MEMORY : RK_OK;
}

uint32_t
host_pool_cold(struct host_pool *p)
{
	return HOST_COLD_LANE + p->cold++ % (uint32_t)rk_max(1, p->threads_max / 2);
}

void
host_pool_give(struct host_pool *p, struct host_task *t)
{
	pthread_mutex_lock(&p->lock);
	struct lane *l = t->lane == 0 ? NULL : lane_of(p, t->lane);
	p->queued++;
	if (l != NULL) {
		rk_list_add(&l->waiting, &t->link);
		pthread_mutex_unlock(&p->lock);
		return;
	}
	if (t->lane > 0) {
		l = rk_new(struct lane);
		l->id = t->lane;
		rk_list_init(&l->waiting);
		rk_map_add(&p->lanes, &l->node, l->id * 0x9e3779b97f4a7c15u >> 7);
	}
	rk_list_add(&p->run, &t->link);
	if (rk_list_empty(&p->idle) && p->threads < p->threads_max)
		hire(p);
	struct host_worker *x = rk_list_empty(&p->idle) ? NULL : rk_of(p->idle.prev, struct host_worker, idle);
	if (x != NULL)
		rk_list_del(&x->idle);
	bool first = x != NULL && p->waking == NULL;
	if (first)
		p->waking = x;
	else if (x != NULL)
		rk_list_add(&p->to_wake, &x->idle);
	pthread_mutex_unlock(&p->lock);
	if (first)
		pthread_cond_signal(&x->woken);
}

static void
move_all(struct rk_list *from, struct rk_list *to)
{
	while (!rk_list_empty(from)) {
		struct rk_list *m = from->next;
		rk_list_del(m);
		rk_list_add(to, m);
	}
}

static void
reap(struct host_pool *p)
{
	struct rk_list batch;

	rk_list_init(&batch);
	pthread_mutex_lock(&p->lock);
	move_all(&p->finished, &batch);
	rk_list_each(&batch, m)
		p->queued--;
	pthread_mutex_unlock(&p->lock);
	while (!rk_list_empty(&batch)) {
		struct host_task *t = rk_of(batch.next, struct host_task, link);
		rk_list_del(&t->link);
		t->done(t->arg, t->err);
	}
}

void
host_pool_reap(struct host_pool *p)
{
	for (; p != NULL; p = p->next)
		if (p->queued > 0)
			reap(p);
}

static void
stop(struct host_pool *p)
{
	pthread_mutex_lock(&p->lock);
	p->stopping = true;
	pthread_mutex_unlock(&p->lock);
	for (uint32_t i = 0; i < p->threads; i++) {
		pthread_cond_signal(&p->worker[i].woken);
		pthread_join(p->worker[i].thread, NULL);
		pthread_cond_destroy(&p->worker[i].woken);
	}
	move_all(&p->run, &p->finished);
	for (struct rk_node *n; (n = rk_map_walk(&p->lanes, NULL)) != NULL;) {
		struct lane *l = rk_of(n, struct lane, node);
		move_all(&l->waiting, &p->finished);
		rk_map_del(&p->lanes, n);
		rk_mem_put(l);
	}
	rk_map_free(&p->lanes);
	reap(p);
	rk_mem_put(p->worker);
	pthread_mutex_destroy(&p->lock);
}

void
host_pool_stop(struct host_pool *p)
{
	for (struct host_pool *other; (other = p->next) != NULL; rk_mem_put(other)) {
		p->next = other->next;
		stop(other);
	}
	stop(p);
	close(p->wake_fd);
}

/* With SCHED_BATCH, a thread never preempts the core. */
static void
enter_background(uint64_t slice_ns)
{
	if (in_background)
		return;
	const struct {
		uint32_t size, policy;
		uint64_t flags;
		int32_t nice;
		uint32_t priority;
		uint64_t runtime, deadline, period;
	} attr = { .size = sizeof attr, .policy = SCHED_BATCH, .nice = getpriority(PRIO_PROCESS, 0),
		.runtime = slice_ns };
	(void)syscall(SYS_sched_setattr, 0, &attr, 0);
	in_background = true;
}

/* The slices are short because a yield forfeits the rest of one. */
void
host_run_in_background(void)
{
	enter_background(BACKGROUND_SLICE_NS);
}

/* A thread that failed to preempt this one when it woke up would otherwise wait for the next clock tick. */
void
host_background_yield(void)
{
	if (in_background)
		sched_yield();
}

/* A job of the node's. */
struct job {
	struct host_task task;
	struct host_world *world;
	rk_job *fn;
	rk_done *done;
	void *arg;
};

static void
run_job(void *arg)
{
	struct job *j = arg;
	j->fn(j->arg);
}

static void
run_background_job(void *arg)
{
	host_run_in_background();
	run_job(arg);
}

/* These jobs never yield. Their slices are long, because a thread that wakes up preempts one with a longer slice. */
static void
run_compute_job(void *arg)
{
	enter_background(COMPUTE_SLICE_NS);
	run_job(arg);
}

static void
job_done(void *arg, enum rk_err err)
{
	struct job *j = arg;
	rk_done *done = j->done;
	void *theirs = j->arg;

	j->world->called = true;
	bool ending = j->world->ending;
	rk_mem_put(j);
	if (!ending)
		done(theirs, err);
}

/* The pool for a lane with long jobs, which then delay neither the core nor disk I/O. NULL: the common pool. */
static struct host_pool *
background_pool(struct host_pool *p, uint32_t lane)
{
	if (lane - RK_OBJECT_LANE < RK_OBJECT_LANES)
		return p->background != NULL ? p->background : (p->background = host_pool_beside(p, "tiering", RK_OBJECT_LANES));
	if (lane - RK_COMPUTE_LANE < RK_COMPUTE_LANES)
		return p->compute != NULL ? p->compute : (p->compute = host_pool_beside(p, "compute", RK_COMPUTE_LANES));
	if (lane - RK_READ_LANE < RK_READ_LANES)
		return p->reads != NULL ? p->reads : (p->reads = host_pool_beside(p, "read", RK_READ_THREADS));
	return NULL;
}

void
host_work(struct rk_env *e, uint32_t lane, rk_job *fn, rk_done *done, void *arg)
{
	struct job *j = rk_new(struct job);
	struct host_pool *p = &host_of(e)->pool, *background = background_pool(p, lane);
	rk_job *run = background == NULL || background == p->reads ? run_job
	    : background == p->compute ? run_compute_job : run_background_job;

	*j = (struct job){ .world = host_of(e), .fn = fn, .done = done, .arg = arg };
	j->task = (struct host_task){ .lane = lane, .fn = run, .done = job_done, .arg = j };
	rk_list_init(&j->task.link);
	host_pool_give(background != NULL ? background : p, &j->task);
}

int64_t
host_thread_cpu_ns(void)
{
	return host_read_clock_ns(CLOCK_THREAD_CPUTIME_ID);
}

/* One owner leaves a processor to the others, and its largest tasks fit into the memory budget together. */
uint32_t
host_compute_share(const struct rk_budget *b)
{
	enum { SHARE_MAX = 4, TASK_BYTES = 128 << 20 };
	int64_t threads = rk_min(host_processors("") - 1, b->limit / TASK_BYTES);

	return (uint32_t)rk_max(1, rk_min(threads, SHARE_MAX));
}
