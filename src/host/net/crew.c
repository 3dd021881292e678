/* crew.c - when connections are lent, to which porter, and when they come back: see porter.h.
 *
 * To hand a frame from thread to thread costs time and CPU, so it is done only while the core's thread has all of a
 * processor and another one is idle. Then some of the connections that give a frame are lent, more with each look.
 * They come back when the core could do all of the work again, and each one when it falls silent.
 *
 * ROOKERY_THREADS=N in the environment is for tests: N porters whatever the configuration and the machine say, every
 * connection is lent as soon as it can be, and called back at each look. With "any" each start draws its N, 0 to 4.
 * With "N,keep", for benchmarks, only idle connections are called back. */
#include <malloc.h>
#include <sys/resource.h>
#include "src/config/config.h"
#include "src/host/cgroup.h"
#include "src/host/net/porter.h"

enum { LOOK_MS = 100, REVIEW_MS = 1000, SILENT_MS = 3000 };
enum { BULK_FRAME = 2048 };
enum { BUSY = 85, FREE = 30, CALM = 70 }; /* percent of one processor */

/* The config can change while the node runs. */
static void
set_allowed(struct host_world *w)
{
	const struct conf *conf = w->opt.conf;
	struct host_crew *c = &w->crew;

	c->allowed = c->forced || conf != NULL ? c->most : 0;
	if (!c->forced && conf != NULL && conf_is_set(conf, "num.network.threads"))
		c->allowed = (uint32_t)rk_min(c->most, conf->num_network_threads);
}

void
host_crew_open(struct host_world *w)
{
	const char *forced = getenv("ROOKERY_THREADS");
	struct host_crew *c = &w->crew;

	rk_list_init(&c->loans);
	c->forced = forced != NULL && forced[0] != '\0';
	c->keeps = c->forced && strstr(forced, ",keep") != NULL;
	int most = host_processors("") - 1;
	if (c->forced)
		most = strcmp(forced, "any") == 0 ? (int)(host_world_calls.chance(&w->env) % 5) : atoi(forced);
	c->most = (uint32_t)rk_max(0, rk_min(most, HOST_PORTERS));
	c->looked_ms = c->reviewed_ms = w->now_ms;
	c->idle_ms = -1;
	set_allowed(w);
	/* The core would wait for the locks of arenas that it shares. But each one takes 64 MiB of address space. */
	struct rlimit space;
	bool has_space = getrlimit(RLIMIT_AS, &space) == 0 && space.rlim_cur == RLIM_INFINITY;
	(void)mallopt(M_ARENA_MAX, has_space ? 2 + (int)c->most : 2);
}

/* The one with the least to do; a new one rather than one that has something. NULL: there is none. */
static struct host_porter *
choose(struct host_world *w)
{
	struct host_crew *c = &w->crew;
	struct host_porter *best = NULL;

	for (uint32_t i = 0; i < c->porters && i < c->allowed; i++)
		if (!c->porter[i]->silent && (best == NULL || c->porter[i]->loans < best->loans))
			best = c->porter[i];
	if ((best == NULL || best->loans > 0) && c->porters < c->allowed
	    && (c->porter[c->porters] = host_porter_start(w, c->porters + 1)) != NULL)
		best = c->porter[c->porters++];
	return best;
}

/* An outgoing connection qualifies when it receives records, as a replica fetcher's does. The others carry small
 * control requests, which a hand-off would only delay. */
static bool
may_lend(const struct host_conn *c, uint32_t len)
{
	return (c->conn.frame_max == 0 || c->conn.remote != NULL)
	    && (!c->conn.ours || c->account.proven || (len > BULK_FRAME && !c->to_controller));
}

void
host_crew_offer(struct host_conn *c, uint32_t len)
{
	struct host_world *w = host_of(c->conn.env);

	if ((w->crew.lends == 0 && !w->crew.forced) || c->loan != NULL || !may_lend(c, len) || c->half
	    || c->head != NULL || c->ahead != NULL || host_budget_tight(&w->budget))
		return;
	struct host_porter *p = choose(w);
	w->crew.lends = p == NULL || w->crew.forced ? 0 : w->crew.lends - 1;
	if (p != NULL)
		host_loan_begin(c, p);
}

/* --- looks */

int64_t
host_crew_cpu_ms(const struct host_world *w)
{
	int64_t ms = 0;

	for (uint32_t i = 0; i < w->crew.porters; i++)
		ms += host_thread_cpu_ms(w->crew.porter[i]->thread);
	return ms;
}

/* Of all processors since the boot. Where nobody tells, one of them is taken to be idle always. */
static int64_t
idle_ms(const struct host_world *w)
{
	FILE *f = fopen("/proc/stat", "re");
	int64_t idle, waiting;

	if (f == NULL)
		return w->now_ms;
	bool told = fscanf(f, "cpu %*d %*d %*d %" SCNd64 " %" SCNd64, &idle, &waiting) == 2;
	fclose(f);
	return told ? (idle + waiting) * 1000 / sysconf(_SC_CLK_TCK) : w->now_ms;
}

static void
ping(struct host_world *w, uint32_t i)
{
	struct host_porter *p = w->crew.porter[i];

	p->waited_ms += rk_min(w->now_ms - w->crew.reviewed_ms, REVIEW_MS); /* the whole process may have been stopped */
	if (!p->pinged) {
		if (p->silent)
			rk_say(RK_INFO, "The thread network-%" PRIu32 " is responding again.", i + 1);
		p->silent = false;
		p->pinged = true;
		p->waited_ms = 0;
		host_ring_put(&p->to, (struct host_message){ .what = HOST_PING });
		host_ring_ring(&p->to); /* the porter that was to wake it may hang */
	} else if (!p->silent && p->waited_ms >= SILENT_MS) {
		p->silent = true;
		rk_say(RK_ERROR, "The thread network-%" PRIu32 " has not responded for %" PRId64 " s. Its %" PRIu32 " connections "
		    "are stalled, and it gets no new ones. Check for a hung disk. If this persists, restart the node.", i + 1,
		    p->waited_ms / 1000, p->loans);
	}
}

static void
review(struct host_world *w)
{
	struct host_crew *c = &w->crew;
	int64_t all_ms = c->core_ms + host_crew_cpu_ms(w);
	bool surplus = false;

	for (uint32_t i = 0; i < c->porters; i++) {
		surplus |= i >= c->allowed && c->porter[i]->loans > 0;
		if (c->porter[i]->loans > 0 || c->porter[i]->silent)
			ping(w, i);
	}
	bool calm = c->lends == 0 && (all_ms - c->all_ms) * 100 < CALM * (w->now_ms - c->reviewed_ms);
	rk_list_each(&c->loans, m) {
		struct host_loan *l = rk_of(m, struct host_loan, in);
		if ((c->forced ? !c->keeps : calm) || surplus || !l->used)
			host_loan_recall(l->conn);
		l->used = false;
	}
	c->all_ms = all_ms;
	c->reviewed_ms = w->now_ms;
}

static void
look(struct host_world *w)
{
	struct host_crew *c = &w->crew;
	int64_t span = w->now_ms - c->looked_ms, core = host_thread_cpu_ms(pthread_self());
	set_allowed(w);
	int64_t idle = c->allowed > 0 && (core - c->core_ms) * 100 >= BUSY * span ? idle_ms(w) : -1;

	c->lends = idle >= 0 && c->idle_ms >= 0 && (idle - c->idle_ms) * 100 >= FREE * span ? 1 + c->lent / 2 : 0;
	c->idle_ms = idle;
	c->core_ms = core;
	c->looked_ms = w->now_ms;
	if ((c->forced && !c->keeps) || w->now_ms - c->reviewed_ms >= REVIEW_MS)
		review(w);
}

int64_t
host_crew_next_ms(const struct host_world *w)
{
	return w->crew.lent > 0 ? w->crew.looked_ms + LOOK_MS : INT64_MAX;
}

/* --- around the core's passes */

void
host_crew_hear(struct host_world *w)
{
	for (uint32_t i = 0; i < w->crew.porters; i++) {
		host_ring_awake(&w->crew.porter[i]->from);
		host_loans_hear(w->crew.porter[i]);
	}
	if (w->now_ms - w->crew.looked_ms >= LOOK_MS)
		look(w);
}

/* The core wakes one porter, which wakes the others. */
void
host_crew_wake(struct host_world *w)
{
	struct host_porter *first = NULL;
	uint64_t others = 0;

	_Static_assert(HOST_PORTERS <= 64, "each has a bit");
	for (uint32_t i = 0; i < w->crew.porters; i++) {
		struct host_porter *p = w->crew.porter[i];
		if (atomic_load_explicit(&p->timed, memory_order_relaxed) != w->env.timed)
			atomic_store_explicit(&p->timed, w->env.timed, memory_order_relaxed);
		if (!host_ring_owes_wake(&p->to))
			continue;
		others |= (uint64_t)(first != NULL) << i;
		first = first != NULL ? first : p;
	}
	if (first == NULL)
		return;
	atomic_fetch_or(&first->relay, others);
	host_ring_ring(&first->to);
}

bool
host_crew_sleep(struct host_world *w)
{
	host_crew_wake(w);
	for (uint32_t i = 0; i < w->crew.porters; i++)
		if (!host_ring_sleep(&w->crew.porter[i]->from))
			return false;
	return true;
}

void
host_crew_end(struct host_world *w)
{
	while (w->crew.lent > 0) {
		host_crew_wake(w);
		usleep(100);
		host_look_at_clocks(w);
		host_crew_hear(w);
	}
	host_porters_end(&w->crew);
}
