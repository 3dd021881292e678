/* reclaim.c - closes stalled connections while the memory budget is exhausted: see budget.h.
 *
 * Waiting alone would never end if the memory is held by clients that do not finish their requests, do not read their
 * responses, or ask the node to wait for hours. Patience is counted in checks, ten a second, and not in time, so that a
 * node that was itself stalled does not blame its clients. */
#include <sys/ioctl.h>
#include "base/direct/buffer.h"
#include "src/host/net/porter.h"

enum {
	PEER_CHECKS = 20,  /* the peer neither sends nor reads */
	NODE_CHECKS = 300, /* its request waits in the node; clients' default request.timeout.ms */
	PROGRESS_BYTES = 64 << 10,
	PROGRESS_PARTS = 32, /* a peer must also move this fraction of what it holds, so that a trickle is no progress */
	WORTH_LOG2 = 17,     /* a connection that holds less than 128 KiB is closed only near the ceiling */
	LEAST_LOG2 = 12,
	SAY_MS = 10000,
};

/* Unsent responses keep whole blocks of tiered storage's cache in memory, even after their eviction. */
static int64_t
blocks_held_by(const struct host_conn *c)
{
	const struct rk_buffer *last = NULL;
	int64_t bytes = 0;

	for (const struct host_send *s = c->head; s != NULL; s = s->next)
		for (uint32_t i = s->at; i < s->count; i++)
			if (s->piece[i].kind == RK_BUFFER && s->piece[i].u.held.buffer != last)
				bytes += (last = s->piece[i].u.held.buffer)->size;
	return bytes;
}

static int64_t
held_by(const struct host_conn *c)
{
	int64_t bytes = c->account.charged + blocks_held_by(c) + (c->known ? node_budget_held(&c->conn) : 0);

	for (const struct host_frame *f = c->ahead; f != NULL; f = f->next)
		bytes += f->len;
	return bytes;
}

static int
log2_of(int64_t bytes)
{
	return 63 - __builtin_clzll((uint64_t)bytes | 1);
}

static bool
stalled(const struct host_conn *c)
{
	return !c->conn.exempt && c->account.stalls >= (c->account.peers_turn ? PEER_CHECKS : NODE_CHECKS);
}

/* It waits with a large frame, of which it has sent no more than the node has read. */
static bool
only_announced(const struct host_conn *c)
{
	int unread = 0;

	return c->account.waiting && c->account.queue >= HOST_QUEUE_LARGE && ioctl(c->fd, FIONREAD, &unread) == 0
	    && unread == 0;
}

static void
observe(struct host_conn *c, int64_t held)
{
	struct host_account *a = &c->account;
	bool silent = c->head == NULL && only_announced(c), peers_turn = c->head != NULL || c->frame != NULL || silent;
	bool idle = silent || (c->head != NULL ? c->blocked : c->frame != NULL ? !c->readable : c->paused);

	if (c->loan != NULL) { /* only the thread that has the socket sees its progress */
		if (!c->conn.exempt)
			host_loan_recall(c);
		a->stalls = 0;
		return;
	}
	if (peers_turn != a->peers_turn || a->moved >= rk_max(PROGRESS_BYTES, held / PROGRESS_PARTS)) {
		a->stalls = 0;
		a->moved = 0;
	}
	a->peers_turn = peers_turn;
	if (a->stalls < NODE_CHECKS && idle)
		a->stalls++;
}

/* The largest holders are closed first, until half of the budget is free. Returns log2 of the smallest such holding. */
static int
threshold(const struct rk_budget *t, const int64_t stalled_bytes[64])
{
	int64_t used = rk_budget_used(t);
	int least = used >= t->ceiling - t->limit / 2 ? LEAST_LOG2 : WORTH_LOG2, at = 64;

	while (at > least && used > t->limit / 2)
		used -= stalled_bytes[--at];
	return at;
}

static void
report(struct host_world *w, const struct host_conn *largest, int64_t held)
{
	struct host_budget *b = &w->budget;

	if (largest == NULL || (b->said_ms != 0 && w->now_ms - b->said_ms < SAY_MS))
		return;
	b->said_ms = w->now_ms;
	rk_say(RK_WARN, "The memory budget is exhausted: requests and responses hold %" PRId64 " of %" PRId64 " KiB, %" PRIu32
	    " connections wait, and %" PRIu64 " stalled connections have been closed so far. %s holds the most (%" PRId64
	    " KiB). If this load is expected, raise queued.max.request.bytes.", rk_budget_used(b->total) >> 10,
	    b->total->limit >> 10, b->waiting + b->total->deferred, b->closed, largest->peer, held >> 10);
}

void
host_reclaim(struct host_world *w)
{
	struct host_budget *b = &w->budget;
	int64_t stalled_bytes[64] = { 0 }, most = 0;
	const struct host_conn *largest = NULL;

	rk_list_each(&w->idle, m) {
		struct host_conn *c = rk_of(m, struct host_conn, lru);
		int64_t held = held_by(c);
		observe(c, held);
		if (stalled(c))
			stalled_bytes[log2_of(held)] += held;
		if (held > most) {
			most = held;
			largest = c;
		}
	}
	report(w, largest, most);
	int least = threshold(b->total, stalled_bytes);
	rk_list_each_safe(&w->idle, m, next) {
		struct host_conn *c = rk_of(m, struct host_conn, lru);
		if (!stalled(c))
			continue;
		bool blocks_queue = host_budget_awaited(c) || only_announced(c);
		if (!blocks_queue && log2_of(held_by(c)) < least)
			continue;
		b->closed++;
		host_conn_kill(c, RK_DEBUG, "it holds memory without making progress while the memory budget is exhausted");
	}
}
