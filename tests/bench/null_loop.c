/* null_loop.c - the durable null server's event loop. As in rookery, one thread reads the requests of all
 * connections, and the appends of one round share their disk writes.
 *
 * A Produce response is held until its records are durable. A Fetch that finds too few bytes stays in the receive
 * buffer and is tried again after each disk write. Sends block: a benchmark client always reads its responses. */
#include <sys/epoll.h>
#include <sys/socket.h>
#include "base/mem.h"
#include "base/str.h"
#include "tests/bench/null.h"

enum { EVENTS = 256, FIRST_BUFFER = 64 * 1024, LONGEST_REQUEST = 128 << 20, PIECES = 64 };
enum { CLIENT_WINDOW = 5, COALESCE_BYTES = 72 << 10, COALESCE_MS = 3 };

/* A response that waits for the disk, or for earlier responses. Its bytes follow wait[]. */
struct held {
	struct held *next;
	uint32_t len, waits;
	struct wait wait[];
};

struct conn {
	struct conn *next_waiting;
	int fd;
	bool listed, broken;
	uint8_t *in;
	uint32_t have, cap;
	int64_t deadline_ms; /* of the Fetch at the start of in[]; 0: there is none */
	struct held *head, *tail;
	uint32_t held_count;
};

static struct out response;
static struct conn *waiting; /* connections with a held response or a waiting Fetch */
static int64_t next_deadline_ms = INT64_MAX;
static bool may_coalesce;
static struct conn *coalesced; /* One at a time, until the loop has been idle for COALESCE_MS. */

int64_t
null_now_ms(void)
{
	struct timespec t;

	clock_gettime(CLOCK_MONOTONIC, &t);
	return t.tv_sec * 1000ll + t.tv_nsec / 1000000;
}

static void
set_coalesced(struct conn *c, bool on)
{
	int bytes = on ? COALESCE_BYTES : 1;

	(void)setsockopt(c->fd, SOL_SOCKET, SO_RCVLOWAT, &bytes, sizeof bytes);
	coalesced = on ? c : NULL;
}

/* --- sending */

struct pieces {
	struct iovec v[PIECES];
	size_t count, bytes;
};

static void
flush(struct conn *c, struct pieces *p, bool more)
{
	struct msghdr m = { .msg_iov = p->v, .msg_iovlen = p->count };

	if (p->bytes > 0 && sendmsg(c->fd, &m, MSG_NOSIGNAL | (more ? MSG_MORE : 0)) != (ssize_t)p->bytes)
		c->broken = true;
	p->count = p->bytes = 0;
}

static void
add(struct conn *c, struct pieces *p, struct iovec v)
{
	if (p->count == PIECES)
		flush(c, p, true);
	p->v[p->count++] = v;
	p->bytes += v.iov_len;
}

/* Records come from the tail buffers if they are still there, and otherwise from the file. */
static void
send_response(struct conn *c, struct out *o)
{
	struct pieces p;
	uint32_t at = 0;

	p.count = p.bytes = 0;
	for (const struct range *g = o->range; g < o->range + o->ranges; at = g++->at) {
		int64_t end = g->pos + g->len, pos = rk_min(end, rk_max(g->pos, store_buffered_from(g->log)));
		add(c, &p, (struct iovec){ o->b + at, g->at - at });
		if (pos > g->pos) {
			flush(c, &p, true);
			c->broken |= !null_send_file(c->fd, g->fd, g->pos, pos - g->pos);
		}
		while (pos < end) {
			struct iovec v = store_piece(g->log, pos, end);
			add(c, &p, v);
			pos += (int64_t)v.iov_len;
		}
	}
	add(c, &p, (struct iovec){ o->b + at, o->len - at });
	flush(c, &p, false);
}

static void
hold(struct conn *c, const struct out *o)
{
	struct held *h = rk_mem_get(sizeof *h + o->waits * sizeof *h->wait + o->len);

	h->len = o->len;
	h->waits = o->waits;
	memcpy(h->wait, o->wait, o->waits * sizeof *h->wait);
	memcpy(h->wait + h->waits, o->b, o->len);
	*(c->head == NULL ? &c->head : &c->tail->next) = h;
	c->tail = h;
	if (++c->held_count == CLIENT_WINDOW && may_coalesce && coalesced == NULL)
		set_coalesced(c, true);
}

static bool
is_durable(const struct held *h)
{
	return store_is_durable(h->wait, h->waits);
}

static void
send_held(struct conn *c)
{
	while (c->head != NULL && (c->broken || is_durable(c->head))) {
		struct held *h = c->head;
		c->head = h->next;
		c->held_count--;
		bool more = c->head != NULL && is_durable(c->head);
		c->broken = c->broken || !null_send(c->fd, (uint8_t *)(h->wait + h->waits), h->len, more);
		rk_mem_put(h);
	}
}

/* --- receiving */

/* False: the request is a Fetch that has to wait, for records or for earlier responses. */
static bool
serve(struct conn *c, uint8_t *frame, uint32_t len)
{
	struct out *o = &response;
	enum outcome outcome = null_handle(frame, len, o);

	if (o->patience_ms > 0) {
		int64_t now = null_now_ms();
		if (c->deadline_ms == 0)
			c->deadline_ms = now + o->patience_ms;
		if (now < c->deadline_ms) {
			next_deadline_ms = rk_min(next_deadline_ms, c->deadline_ms);
			return false;
		}
	}
	if (o->ranges > 0 && c->head != NULL)
		return false;
	c->deadline_ms = 0;
	if (outcome == CLOSE)
		c->broken = true;
	else if (outcome == RESPOND && (o->waits > 0 || c->head != NULL))
		hold(c, o);
	else if (outcome == RESPOND)
		send_response(c, o);
	return true;
}

static void
serve_all(struct conn *c)
{
	uint32_t at = 0;

	while (!c->broken && c->have - at >= 4) {
		uint32_t len = rk_get32(c->in + at);
		c->broken = len > LONGEST_REQUEST;
		if (c->broken || c->have - at - 4 < len || !serve(c, c->in + at + 4, len))
			break;
		at += 4 + len;
	}
	c->have -= at;
	if (at > 0)
		memmove(c->in, c->in + at, c->have);
}

/* Lists a connection that waits, and frees one that is broken. */
static void
settle(struct conn *c)
{
	if (c->broken && c == coalesced)
		set_coalesced(c, false);
	if (c->broken && c->fd >= 0) {
		close(c->fd);
		c->fd = -1;
	}
	if (c->listed)
		return;
	if (c->head != NULL || (!c->broken && c->deadline_ms != 0)) {
		c->listed = true;
		c->next_waiting = waiting;
		waiting = c;
	} else if (c->broken) {
		rk_mem_put(c->in);
		rk_mem_put(c);
	}
}

static void
receive(struct conn *c)
{
	if (c->have == c->cap && c->cap <= LONGEST_REQUEST)
		c->in = rk_mem_grow(c->in, c->cap = c->cap == 0 ? FIRST_BUFFER : c->cap * 2);
	ssize_t n = recv(c->fd, c->in + c->have, c->cap - c->have, MSG_DONTWAIT);
	if (n > 0) {
		c->have += (uint32_t)n;
		serve_all(c);
	} else if (n == 0 || errno != EAGAIN) {
		c->broken = true;
	}
	settle(c);
}

static void
resume_waiting(void)
{
	struct conn *c = waiting;

	waiting = NULL;
	next_deadline_ms = INT64_MAX;
	while (c != NULL) {
		struct conn *next = c->next_waiting;
		c->listed = false;
		send_held(c);
		serve_all(c);
		settle(c);
		c = next;
	}
}

void
null_watch(int poller, int fd, uint32_t events, void *owner)
{
	struct epoll_event e = { .events = events, .data.ptr = owner };

	rk_assert(epoll_ctl(poller, EPOLL_CTL_ADD, fd, &e) == 0);
}

static void
admit(int poller, int listener)
{
	int fd = null_accept(listener);

	if (fd < 0)
		return;
	struct conn *c = rk_new(struct conn);
	c->fd = fd;
	null_watch(poller, fd, EPOLLIN, c);
}

void
null_loop(int listener, int store_events, bool coalesce)
{
	int poller = epoll_create1(EPOLL_CLOEXEC);
	struct epoll_event e[EVENTS];

	may_coalesce = coalesce;
	null_watch(poller, listener, EPOLLIN, &listener);
	null_watch(poller, store_events, EPOLLIN | EPOLLET, &store_events); /* Edge-triggered, so it need not be read. */
	for (;;) {
		bool timed = next_deadline_ms != INT64_MAX, reaped = false;
		int wait_ms = timed ? (int)rk_max(0, next_deadline_ms - null_now_ms()) : -1;
		int n = epoll_wait(poller, e, EVENTS, coalesced != NULL ? COALESCE_MS : wait_ms);
		if (n == 0 && coalesced != NULL)
			set_coalesced(coalesced, false);
		for (int i = 0; i < n; i++)
			if (e[i].data.ptr == &listener)
				admit(poller, listener);
			else if (e[i].data.ptr == &store_events)
				reaped = true;
			else
				receive(e[i].data.ptr);
		if (reaped)
			store_reap();
		store_end_round();
		if (reaped || (timed && null_now_ms() >= next_deadline_ms)) {
			resume_waiting();
			store_end_round();
		}
	}
}
