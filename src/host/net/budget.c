/* budget.c - admission of frames to the memory budget, and the return of freed memory: see budget.h. */
#include <malloc.h>
#include "src/host/cgroup.h"
#include "src/host/world.h"

enum { CHECK_MS = 100, TRIM_MS = 1000, TRIM_BYTES = 8 << 20, HEADROOM_BYTES = 256 << 20 };

void
host_budget_open(struct host_world *w)
{
	struct host_budget *b = &w->budget;
	int64_t memory = host_memory_bytes(""), quarter = rk_max(memory / 4, 1);
	int64_t limit = w->opt.budget_bytes > 0 ? rk_min(w->opt.budget_bytes, INT64_MAX / 8) : quarter;

	w->env.memory_bytes = memory;
	/* A small configured budget does not limit the size of one response on a machine that has the memory. */
	w->env.budget = (struct rk_budget){ .limit = limit,
		.ceiling = limit + rk_max(limit, rk_min(quarter, HEADROOM_BYTES)) };
	*b = (struct host_budget){ .total = &w->env.budget, .check_ms = INT64_MAX, .trim_ms = INT64_MAX };
	for (int q = 0; q < HOST_QUEUES; q++)
		rk_list_init(&b->queue[q].waiting);
	rk_list_init(&b->remote);
}

void
host_budget_add(struct host_world *w, int64_t bytes)
{
	if (w->porter != NULL)
		rk_budget_add_shared(w->budget.total, bytes);
	else
		rk_budget_add(w->budget.total, bytes);
}

void
host_budget_settle(struct host_conn *c)
{
	struct host_account *a = &c->account;
	uint32_t bytes = c->stash_at + c->stash_len + c->want + (a->waiting ? 0 : a->wanted);

	if (c->blocked && c->line->greet != NULL) /* TLS keeps the records that the socket has not taken */
		bytes += HOST_GIVE;
	if (bytes == a->charged || c->conn.ours)
		return;
	host_budget_add(host_of(c->conn.env), (int64_t)bytes - a->charged);
	a->charged = bytes;
}

static enum host_queue
queue_for(const struct host_account *a, uint32_t bytes)
{
	if (bytes <= HOST_SMALL_FRAME)
		return HOST_QUEUE_SMALL;
	if (bytes <= HOST_MEDIUM_FRAME)
		return a->proven ? HOST_QUEUE_PROVEN : HOST_QUEUE_MEDIUM;
	return a->proven ? HOST_QUEUE_LARGE_PROVEN : HOST_QUEUE_LARGE;
}

static int64_t *
share_of(struct host_budget *b, enum host_queue q)
{
	return &b->queue[rk_min(q, HOST_QUEUE_LARGE)].shared;
}

/* Large frames leave a quarter of the budget to the others; small ones may use part of the room above it. */
static bool
fits(const struct rk_budget *t, enum host_queue q, uint32_t bytes)
{
	int64_t most = q == HOST_QUEUE_SMALL ? t->ceiling - t->limit / 2
	    : q >= HOST_QUEUE_LARGE	     ? t->limit - t->limit / 4
					     : t->limit;

	return rk_budget_used(t) + bytes <= most;
}

/* Admits the frame if it fits in the budget or in its queue's share: a sixteenth of the budget, or any one frame. */
static bool
grant(struct host_budget *b, struct host_account *a, uint32_t bytes)
{
	int64_t *shared = share_of(b, a->queue);

	rk_assert(a->share == 0 && *shared >= 0);
	if (fits(b->total, a->queue, bytes))
		return true;
	if (*shared > 0 && *shared + bytes > b->total->limit / 16)
		return false;
	*shared += a->share = bytes;
	if (a->queue >= HOST_QUEUE_LARGE)
		b->proven_next = a->queue == HOST_QUEUE_LARGE;
	return true;
}

static void
enqueue(struct rk_list *queue, struct host_account *a, uint32_t bytes)
{
	a->waiting = a->waited = true;
	a->wanted = bytes;
	rk_list_init(&a->link);
	rk_list_add(queue, &a->link);
}

/* Responses of other clusters have their own queue, so that a slow source never holds a share that clients wait for.
 * They are charged on admission, until they are complete. The timeouts of their requests end any stall. */
static bool
admits_remote(struct host_conn *c, uint32_t bytes)
{
	struct host_world *w = host_of(c->conn.env);
	struct rk_budget *t = w->budget.total;
	bool first = bytes <= RK_REMOTE_SMALL_BYTES || __atomic_load_n(&t->remote_waiting, __ATOMIC_RELAXED) == 0;

	if (first && rk_budget_take_remote(t, bytes))
		return true;
	if (w->porter != NULL) {
		host_conn_stop(c);
		return false;
	}
	enqueue(&w->budget.remote, &c->account, bytes);
	__atomic_fetch_add(&t->remote_waiting, 1, __ATOMIC_RELAXED);
	return false;
}

bool
host_budget_admits(struct host_conn *c, uint32_t bytes)
{
	struct host_world *w = host_of(c->conn.env);
	struct host_budget *b = &w->budget;
	struct host_account *a = &c->account;

	rk_assert(!a->waiting && (a->wanted == 0 || a->wanted == bytes));
	if (a->wanted == 0 && c->conn.remote != NULL)
		return admits_remote(c, bytes);
	if (a->wanted > 0 || c->conn.ours || c->conn.exempt) {
		a->wanted = 0;
		return true;
	}
	if (w->porter != NULL) {
		if (rk_budget_used(b->total) + bytes >= b->total->limit / 2)
			host_conn_stop(c);
		return !c->dead;
	}
	a->queue = queue_for(a, bytes);
	if (rk_list_empty(&b->queue[a->queue].waiting) && grant(b, a, bytes))
		return true;
	enqueue(&b->queue[a->queue].waiting, a, bytes);
	b->waiting++;
	return false;
}

static void
dequeue(struct host_budget *b, struct host_conn *c)
{
	uint32_t before = c->conn.remote != NULL ? __atomic_fetch_sub(&b->total->remote_waiting, 1, __ATOMIC_RELAXED)
						 : b->waiting--;

	rk_assert(c->account.waiting && before > 0);
	rk_list_del(&c->account.link);
	c->account.waiting = false;
}

void
host_budget_resume(struct host_conn *c)
{
	struct host_account *a = &c->account;

	a->stalls = 0;
	if (a->share == 0)
		return;
	*share_of(&host_of(c->conn.env)->budget, a->queue) -= a->share;
	a->share = 0;
}

void
host_budget_leave(struct host_conn *c)
{
	struct host_budget *b = &host_of(c->conn.env)->budget;

	if (c->account.waiting)
		dequeue(b, c);
	else if (c->conn.remote != NULL)
		rk_budget_add_remote(b->total, -(int64_t)c->account.wanted);
	c->account.wanted = 0;
	host_budget_resume(c);
}

bool
host_budget_awaited(const struct host_conn *c)
{
	const struct host_budget *b = &host_of(c->conn.env)->budget;
	enum host_queue q = c->account.queue;

	if (c->account.share == 0)
		return false;
	if (q < HOST_QUEUE_LARGE)
		return !rk_list_empty(&b->queue[q].waiting);
	return !rk_list_empty(&b->queue[HOST_QUEUE_LARGE].waiting)
	    || !rk_list_empty(&b->queue[HOST_QUEUE_LARGE_PROVEN].waiting);
}

static void
admit_waiting(struct host_budget *b)
{
	bool swap = b->proven_next;

	for (int i = 0; i < HOST_QUEUES; i++) {
		int q = swap && i >= HOST_QUEUE_LARGE ? HOST_QUEUE_LARGE + HOST_QUEUE_LARGE_PROVEN - i : i;
		while (!rk_list_empty(&b->queue[q].waiting)) {
			struct host_conn *c = rk_of(b->queue[q].waiting.next, struct host_conn, account.link);
			if (!grant(b, &c->account, c->account.wanted))
				break;
			dequeue(b, c);
			c->account.stalls = 0;
			host_budget_settle(c);
			host_conn_wants_read(c);
		}
	}
}

static void
admit_remote(struct host_budget *b)
{
	while (b->total->remote_waiting > 0) {
		struct host_conn *c = rk_of(b->remote.next, struct host_conn, account.link);
		if (!rk_budget_take_remote(b->total, c->account.wanted))
			return;
		dequeue(b, c);
		host_conn_wants_read(c);
	}
}

/* The heap keeps freed memory that lies between blocks in use. It is returned a second after the use has halved. */
static void
return_memory(struct host_world *w, int64_t used)
{
	struct host_budget *b = &w->budget;

	b->peak = rk_max(b->peak, used);
	if (b->peak < TRIM_BYTES || used > b->peak / 2) {
		b->trim_ms = INT64_MAX;
	} else if (b->trim_ms == INT64_MAX) {
		b->trim_ms = w->now_ms + TRIM_MS;
	} else if (w->now_ms >= b->trim_ms) {
		malloc_trim(256 * 1024);
		b->peak = used;
		b->trim_ms = INT64_MAX;
	}
}

void
host_budget_turn(struct host_world *w)
{
	struct host_budget *b = &w->budget;

	if (b->waiting > 0)
		admit_waiting(b);
	admit_remote(b);
	int64_t used = rk_budget_used(b->total);
	return_memory(w, used);
	if (b->waiting == 0 && b->total->deferred == 0 && used < b->total->limit) {
		b->check_ms = INT64_MAX;
	} else if (b->check_ms == INT64_MAX || w->now_ms >= b->check_ms) {
		if (b->check_ms != INT64_MAX)
			host_reclaim(w);
		b->check_ms = w->now_ms + CHECK_MS;
	}
}

int64_t
host_budget_next_ms(const struct host_world *w)
{
	return rk_min(w->budget.check_ms, w->budget.trim_ms);
}
