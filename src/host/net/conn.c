/* conn.c - connections: whole frames in, one at a time, and the end of each.
 *
 * A connection's event is edge-triggered and added once; readable remembers an edge until the socket is
 * drained. Small reads go through the world's scratch buffer, so that an idle connection holds no
 * buffer. A frame's memory is reserved when its size is known, but costs nothing until the kernel is
 * handed bytes for it: pages that were never written are not there (transparent huge pages are off).
 * What was received behind a frame waits in the stash until the node wants more; so does the beginning of a frame that
 * waits for the memory budget (budget.h). */
#include <event2/event.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include "src/host/net/porter.h"
#include "src/node/health.h"

enum { TIGHT_READ_BYTES = 4096 }; /* of a new frame, once half of the memory budget is used */
enum { BURY_BATCH = 128 };        /* closed connections that one pass frees */
enum { HALF_CLOSED_MS = 1000 };   /* a client may close its side right after a request */
enum { CROWD_TURN_US = 10000, CROWD_CHECK = 64 }; /* the length of a long turn; connections between checks of it */

static struct host_world *
world_of(struct host_conn *c)
{
	return host_of(c->conn.env);
}

void
host_conn_touch(struct host_conn *c)
{
	struct host_world *w = world_of(c);

	if (c->closing || c->dead || c->active_ms == w->now_ms)
		return;
	c->active_ms = w->now_ms;
	rk_list_del(&c->lru);
	rk_list_add(c->conn.ours ? &w->kept : &w->idle, &c->lru);
}

/* Whoever has sent a single short request is served before those who pipeline, or send long ones. */
void
host_conn_wants_read(struct host_conn *c)
{
	struct host_world *w = world_of(c);
	bool much = c->stash_len > 0 || c->frame != NULL || (c->ahead != NULL && c->ahead->next != NULL);

	if (!c->paused && !c->closing && !c->dead && !c->account.waiting && rk_list_empty(&c->ready))
		rk_list_add(much ? &w->eager : &w->ready, &c->ready);
}

static bool
broken(int fd)
{
	int error = 0;
	socklen_t len = sizeof error;

	return getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &len) == 0 && error != 0;
}

bool
host_peer_has_left(int fd)
{
	return poll(&(struct pollfd){ .fd = fd, .events = POLLRDHUP }, 1, 0) > 0;
}

void
host_conn_io(evutil_socket_t fd, short what, void *arg)
{
	struct host_conn *c = arg;

	if (c->dead)
		return;
	host_turn_begin(world_of(c));
	if ((what & EV_CLOSED) && c->dial == NULL)
		c->half = true;
	if (c->dial != NULL)
		host_dial_io(c, what);
	else if (c->greeting)
		host_conn_greet(c);
	if (c->dead || c->dial != NULL || c->greeting)
		return;
	if ((c->paused || c->account.waiting) && (what & EV_WRITE) && (what & EV_READ) && broken(fd)) {
		host_conn_kill(c, RK_DEBUG, c->conn.ours ? "connection reset by peer"
		    : "connection reset by peer while a request was in progress");
		return;
	}
	if ((what & (EV_READ | EV_CLOSED)) || ((what & EV_WRITE) && c->read_on_write)) {
		c->readable = true;
		host_conn_wants_read(c);
	}
	if (c->blocked && ((what & EV_WRITE) || ((what & EV_READ) && c->send_on_read))) {
		c->blocked = false;
		host_conn_wants_write(c);
	}
}

struct host_ip *
host_ip_add(struct host_world *w, uint8_t side, struct rk_str ip, uint32_t most)
{
	uint64_t hash = rk_hash(ip.at, (size_t)ip.len, 0);
	struct host_ip *a = NULL;

	for (struct rk_node *n = rk_map_first(&w->ips, hash); n != NULL && a == NULL; n = rk_map_next(n))
		if (rk_of(n, struct host_ip, node)->side == side && rk_str_is(ip, rk_of(n, struct host_ip, node)->text))
			a = rk_of(n, struct host_ip, node);
	if (a != NULL ? a->conns >= most : most == 0)
		return NULL;
	if (a == NULL) {
		a = rk_mem_get(sizeof *a + (size_t)ip.len + 1);
		memcpy(a->text, ip.at, (size_t)ip.len);
		a->side = side;
		rk_map_add(&w->ips, &a->node, hash);
	}
	a->conns++;
	return a;
}

void
host_ip_sub(struct host_world *w, struct host_ip *a)
{
	rk_assert(a->conns > 0);
	if (--a->conns > 0)
		return;
	rk_map_del(&w->ips, &a->node);
	rk_mem_put(a);
}

/* The node hears of it. */
static void
opened(struct host_conn *c)
{
	struct host_world *w = world_of(c);

	w->called = true;
	if (!c->conn.ours) {
		c->active_ms = -1;
		host_conn_touch(c);
		c->known = true;
		node_opened(w->node, &c->conn, c->listener);
		return;
	}
	rk_list_del(&c->lru);
	rk_list_add(&w->kept, &c->lru);
	c->active_ms = w->now_ms;
	c->blocked = false;
	host_conn_wants_write(c);
	node_reached(w->node, &c->conn);
}

void
host_conn_hurry(struct host_conn *c)
{
	struct host_world *w = world_of(c);

	c->active_ms = w->now_ms + w->opt.connect_ms;
	rk_list_del(&c->lru);
	rk_list_add(&w->reaching, &c->lru);
}

void
host_conn_greet(struct host_conn *c)
{
	int64_t *before = rk_work_for(c->conn.env, &c->conn.took_ns);
	enum host_step step = c->line->greet == NULL ? HOST_DONE : c->line->greet(c);

	(void)rk_work_for(c->conn.env, before);
	if (step == HOST_BROKEN || step == HOST_ENDED) {
		host_conn_kill(c, RK_DEBUG, step == HOST_ENDED ? "the peer disconnected during the handshake" : c->trouble);
		return;
	}
	if (step != HOST_DONE && !c->greeting)
		host_conn_hurry(c);
	c->greeting = step != HOST_DONE;
	if (c->greeting)
		return;
	opened(c);
	if (c->line->greet != NULL && !c->dead) { /* the greeting has used up the edges */
		c->readable = true;
		host_conn_wants_read(c);
	}
}

bool
host_conn_watch(struct host_conn *c)
{
	event_assign(&c->io, world_of(c)->base, c->fd, EV_READ | EV_WRITE | EV_CLOSED | EV_ET | EV_PERSIST, host_conn_io, c);
	return event_add(&c->io, NULL) == 0;
}

void
host_conn_new(struct host_listener *l, int fd, const char *peer, struct host_ip *ip)
{
	struct host_world *w = l->world;
	size_t len = strlen(peer);
	struct host_conn *c = rk_mem_try(sizeof *c + len + 1);

	if (c == NULL) {
		close(fd);
		host_ip_sub(w, ip);
		return;
	}
	memset(c, 0, sizeof *c);
	memcpy(c->peer, peer, len + 1);
	c->ip = ip;
	c->handshake_due_ms = w->now_ms + w->opt.handshake_ms;
	c->conn.env = &w->env;
	c->fd = fd;
	c->listener = (uint8_t)l->index;
	c->line = l->line;
	rk_list_init(&c->ready);
	rk_list_init(&c->dirty);
	rk_list_init(&c->lru);
	if (!host_conn_watch(c)) {
		rk_say(RK_ERROR, "Cannot register the connection of %s with epoll: %s", peer, strerror(errno));
		close(fd);
		host_ip_sub(w, ip);
		rk_mem_put(c);
		return;
	}
	w->conns++;
	host_gate_in(w, c->listener);
	host_conn_greet(c);
}

void
host_conn_stop(struct host_conn *c)
{
	struct host_world *w = world_of(c);

	c->dead = true;
	host_coalesce_stop(c);
	host_budget_leave(c);
	rk_list_del(&c->ready);
	rk_list_del(&c->dirty);
	rk_list_del(&c->lru);
	host_loan_recall(c);
	if (c->loan != NULL)
		w->crew.dying++;
	else
		rk_list_add(&w->dead, &c->lru);
}

void
host_conn_kill(struct host_conn *c, enum rk_level level, const char *why)
{
	if (c->dead)
		return;
	if (world_of(c)->porter == NULL)
		rk_say(level, "Closed the connection %s %s: %s", c->conn.ours ? "to" : "from", c->peer, why);
	c->conn.why = why;
	host_conn_stop(c);
}

void
host_conn_close(struct rk_conn *conn, bool now, const char *why)
{
	struct host_conn *c = host_conn_of(conn);

	if (c->dead)
		return;
	if (now || c->head == NULL || c->dial != NULL || c->greeting) {
		host_conn_kill(c, RK_DEBUG, why);
		return;
	}
	if (c->closing)
		return;
	rk_say(RK_DEBUG, "Closing the connection from %s after its last response is sent: %s", c->peer, why);
	c->closing = true;
	host_budget_leave(c);
	host_loan_recall(c);
	c->active_ms = world_of(c)->now_ms + HOST_DRAIN_MS;
	rk_list_del(&c->ready);
	rk_list_del(&c->lru);
	rk_list_add(&world_of(c)->closing, &c->lru);
}

void
host_conn_resume(struct rk_conn *conn)
{
	struct host_conn *c = host_conn_of(conn);

	c->paused = false;
	host_budget_resume(c);
	if (c->conn.frame_max > 0 && c->conn.remote == NULL)
		host_loan_recall(c);
	if (c->stash_len > 0 || c->readable || c->ahead != NULL)
		host_conn_wants_read(c);
}

const char *
host_conn_peer(const struct rk_conn *conn)
{
	return rk_of(conn, struct host_conn, conn)->peer;
}

/* Or may have: a network thread's buffers are its own. */
static bool
has_later_bytes(const struct host_conn *c)
{
	int unread = 0;

	return c->loan != NULL || c->ahead != NULL || c->frame != NULL || c->stash_len > 0
	    || ioctl(c->fd, FIONREAD, &unread) != 0 || unread > 0;
}

int64_t
host_conn_frame_age_ms(const struct rk_conn *conn)
{
	const struct host_conn *c = rk_of(conn, struct host_conn, conn);
	struct tcp_info t = { 0 };

	if (c->dead)
		return INT64_MAX;
	if (getsockopt(c->fd, IPPROTO_TCP, TCP_INFO, &t, &(socklen_t){ sizeof t }) != 0)
		return -1;
	/* In any other state, it was reset, or the watchdog has shut it down. */
	if (t.tcpi_state != TCP_ESTABLISHED && (t.tcpi_state != TCP_CLOSE_WAIT || t.tcpi_last_data_recv >= HALF_CLOSED_MS))
		return INT64_MAX;
	return has_later_bytes(c) ? -1 : (int64_t)t.tcpi_last_data_recv;
}

static uint32_t
largest(struct host_conn *c)
{
	uint32_t most = c->conn.ours ? HOST_ANSWER_MAX : world_of(c)->opt.request_max_bytes;

	return c->conn.frame_max > 0 ? rk_min(most, c->conn.frame_max) : most;
}

/* What a stranger on this port seems to speak, for the log. */
static const char *
tongue(struct host_conn *c, const uint8_t p[4])
{
	if (p[0] == 0x16 && p[1] == 3)
		return "The data looks like TLS on a PLAINTEXT listener: the client's security.protocol does not match the "
		    "listener's.";
	if (memcmp(p, "GET ", 4) == 0 || memcmp(p, "POST", 4) == 0 || memcmp(p, "HEAD", 4) == 0
	    || memcmp(p, "PUT ", 4) == 0)
		return "The data looks like HTTP, but this port uses the Kafka protocol.";
	if (memcmp(p, "SSH-", 4) == 0)
		return "The data looks like SSH, but this port uses the Kafka protocol.";
	if (largest(c) < world_of(c)->opt.request_max_bytes)
		return "The client has not authenticated yet. If its SASL message is that large, raise sasl.server.max.receive.size.";
	return "If the request is legitimate, raise socket.request.max.bytes.";
}

static bool
size_ok(struct host_conn *c, const uint8_t *p)
{
	static struct rk_say_limit limit;
	struct host_world *w = world_of(c);
	int32_t size = (int32_t)rk_get32(p);

	if (size >= 0 && (uint32_t)size <= largest(c))
		return true;
	if (w->porter != NULL) {
		host_conn_stop(c);
		return false;
	}
	if (c->conn.remote != NULL) {
		host_conn_kill(c, RK_DEBUG, p[0] == 0x15 && p[1] == 3 ? "the peer responded with TLS"
		    : "a response is too large, or is not in the Kafka protocol");
		return false;
	}
	if (c->conn.ours) {
		host_conn_kill(c, RK_WARN, p[0] == 0x15 && p[1] == 3
		    ? "the peer uses TLS, but this connection is plaintext: check that listener.security.protocol.map is the same on "
		    "both nodes"
		    : "the peer's response is not in the Kafka protocol");
		return false;
	}
	rk_say_limited(&limit, w->now_ms, RK_WARN,
	    "Closed the connection from %s: invalid request size of %" PRId32 " bytes (the limit is %" PRIu32 "). %s",
	    c->peer, size, largest(c), tongue(c, p));
	node_connection_refused(w->node, c->listener, c->peer, p[0] == 0x16 && p[1] == 3 ? "UNEXPECTED_TLS"
	    : "REQUEST_TOO_LARGE", tongue(c, p), p[0] >= 'A'); /* no client sends a gigabyte */
	host_conn_stop(c);
	return false;
}

/* A porter does not know what the node takes at the moment. */
static bool
still_ok(struct host_conn *c, uint32_t len)
{
	uint8_t size[4];

	rk_put32(size, len);
	return size_ok(c, size);
}

void
host_conn_back(struct host_conn *c, const char *why)
{
	if (c->dead) {
		world_of(c)->crew.dying--;
		host_conn_stop(c);
	} else if (why != NULL || (c->closing && c->head == NULL)) {
		host_conn_kill(c, RK_DEBUG, why != NULL ? why : "the last response was sent");
	} else if (!host_conn_watch(c)) {
		host_conn_kill(c, RK_ERROR, "epoll registration failed");
	}
	host_conn_wants_read(c);
	host_conn_wants_write(c);
}

static void
deliver(struct host_conn *c, uint8_t *frame, uint32_t len)
{
	struct host_world *w = world_of(c);

	if (w->porter != NULL) {
		host_porter_frame(c, frame, len);
		return;
	}
	host_coalesce_request(c, len);
	host_crew_offer(c, len);
	if (len > HOST_SMALL_FRAME)
		c->account.proven = true;
	c->paused = true;
	w->frames++;
	w->called = true;
	node_frame(w->node, &c->conn, frame, len);
}

/* Takes one frame's worth from the front of the n bytes at p: how many were used; 0: the size itself is
 * not all there, the frame waits for memory, or the connection died. A frame that is all there comes back in
 * *whole; one that is not becomes the arriving one. */
static uint32_t
take(struct host_conn *c, const uint8_t *p, uint32_t n, uint8_t **whole, uint32_t *len)
{
	*whole = NULL;
	if (n < 4 || !size_ok(c, p))
		return 0;
	uint32_t want = rk_get32(p), have = (uint32_t)rk_min(want, n - 4);
	if (have < want && !host_budget_admits(c, want))
		return 0;
	uint8_t *frame = rk_mem_try(want + (world_of(c)->porter != NULL ? NODE_PRESCAN_ROOM : 0));
	if (frame == NULL) {
		if (have < want && c->conn.remote != NULL)
			rk_budget_add_remote(world_of(c)->budget.total, -(int64_t)want);
		host_conn_kill(c, RK_ERROR, "out of memory for a request");
		return 0;
	}
	memcpy(frame, p + 4, have);
	if (have == want) {
		*whole = frame;
		*len = want;
	} else {
		c->frame = frame;
		c->want = want;
		c->got = have;
	}
	return 4 + have;
}

static void
unstash(struct host_conn *c)
{
	rk_mem_put(c->stash);
	c->stash = NULL;
	c->stash_at = c->stash_len = 0;
}

/* Keeps what was received behind a frame. */
static void
stash(struct host_conn *c, const uint8_t *p, uint32_t n)
{
	rk_assert(c->stash == NULL);
	if (n == 0)
		return;
	c->stash = rk_mem_try(n);
	if (c->stash == NULL) {
		host_conn_kill(c, RK_ERROR, "out of memory for pipelined requests");
		return;
	}
	memcpy(c->stash, p, n);
	c->stash_len = n;
}

/* True when the stash gave a frame. Else the stash is empty, holds less than a frame's size, or waits for memory. */
static bool
from_stash(struct host_conn *c)
{
	uint8_t *whole;
	uint32_t len, used = take(c, c->stash + c->stash_at, c->stash_len, &whole, &len);

	c->stash_at += used;
	c->stash_len -= used;
	if (c->stash_len == 0)
		unstash(c);
	if (whole != NULL)
		deliver(c, whole, len);
	return whole != NULL;
}

/* How many bytes came; 0: nothing now, or the connection died. */
static uint32_t
receive(struct host_conn *c, uint8_t *to, uint32_t room)
{
	uint32_t n = 0;
	bool more = false;
	enum host_step step = c->line->receive(c, to, room, &n, &more);

	c->readable = step == HOST_DONE && more;
	c->read_on_write = step == HOST_WAITS_WRITE;
	if (step == HOST_DONE) {
		rk_assert(n > 0 && n <= room);
		world_of(c)->bytes_in += n;
		c->account.moved += n;
		host_conn_touch(c);
		return n;
	}
	if (step == HOST_ENDED && world_of(c)->porter != NULL) {
		c->half = true;
		host_conn_stop(c);
	} else if (step == HOST_ENDED)
		host_conn_kill(c, RK_DEBUG, c->want > 0 ? "the peer disconnected in the middle of a message"
		    : "the peer disconnected");
	else if (step == HOST_BROKEN)
		host_conn_kill(c, RK_DEBUG, c->trouble);
	return 0;
}

/* Goes on with the frame that is arriving: a long one takes many passes. */
static void
receive_rest(struct host_conn *c)
{
	if (!still_ok(c, c->want))
		return;
	uint32_t n = receive(c, c->frame + c->got, (uint32_t)rk_min(c->want - c->got, HOST_TURN));
	c->got += n;
	/* A reset behind unread bytes has no event of its own: only a further read finds it, and frees the frame. */
	if (n > 0 && c->got < c->want && c->account.waited)
		c->readable = true;
	if (c->dead || c->got < c->want)
		return;
	uint8_t *frame = c->frame;
	uint32_t len = c->want;
	if (c->conn.remote != NULL)
		rk_budget_add_remote(world_of(c)->budget.total, -(int64_t)len);
	c->frame = NULL;
	c->want = c->got = 0;
	c->account.waited = false;
	host_budget_settle(c); /* the node charges the frame from here on */
	deliver(c, frame, len);
}

/* Several requests are waiting, so they are read in one call, and straight into the stash. False: out of memory. */
static bool
receive_several(struct host_conn *c)
{
	rk_assert(c->stash == NULL);
	if ((c->stash = rk_mem_try(HOST_SCRATCH)) == NULL)
		return false;
	c->stash_len = receive(c, c->stash, HOST_SCRATCH);
	c->stash = rk_mem_grow(c->stash, c->stash_len); /* the budget counts only these bytes */
	(void)from_stash(c);
	return true;
}

/* Reads into the scratch buffer, behind the few bytes of a size that the stash may hold. */
static void
receive_new(struct host_conn *c)
{
	struct host_world *w = world_of(c);
	uint8_t *p = w->scratch, *whole;
	uint32_t kept = c->stash_len, len;
	bool tight = host_budget_tight(&w->budget);

	rk_assert(kept < 4);
	if (tight && w->porter != NULL) {
		host_conn_stop(c);
		return;
	}
	if (c->coalesce.is_on && kept == 0 && !tight && receive_several(c))
		return;
	if (kept > 0)
		memcpy(p, c->stash + c->stash_at, kept);
	uint32_t n = receive(c, p + kept, (tight ? TIGHT_READ_BYTES : HOST_SCRATCH / 2) - kept);
	if (n == 0)
		return;
	unstash(c);
	n += kept;
	uint32_t used = take(c, p, n, &whole, &len);
	stash(c, p + used, n - used);
	if (whole != NULL && c->dead)
		rk_mem_put(whole);
	else if (whole != NULL)
		deliver(c, whole, len);
}

/* Takes the first frame that a porter has read; its bytes are the caller's. */
static struct host_frame
shift_ahead(struct host_conn *c)
{
	struct host_frame f = *c->ahead;

	rk_mem_put(c->ahead);
	c->ahead = f.next;
	host_budget_add(world_of(c), -(int64_t)f.len);
	return f;
}

static void
from_ahead(struct host_conn *c)
{
	if (!still_ok(c, c->ahead->len))
		return;
	struct host_frame f = shift_ahead(c);
	if (f.last)
		host_loan_read_on(c);
	c->conn.frame_verified = f.verified;
	deliver(c, f.bytes, f.len);
	c->conn.frame_verified = false;
}

static void
read_step(struct host_conn *c)
{
	rk_list_del(&c->ready);
	if (c->dead || c->closing || c->paused)
		return;
	(void)rk_work_for(c->conn.env, &c->conn.took_ns);
	if (c->ahead != NULL)
		from_ahead(c);
	else if (c->frame != NULL)
		receive_rest(c);
	else if (c->stash_len < 4 || !from_stash(c))
		if (!c->dead && c->frame == NULL && c->readable && !c->account.waiting)
			receive_new(c);
	host_budget_settle(c);
	if (c->frame != NULL && !c->readable) /* its rest would not reach the watermark */
		host_coalesce_stop(c);
	if (c->readable || c->stash_len >= 4)
		host_conn_wants_read(c);
}

/* Coalesced requests are delivered in one pass, or the first would get a journal write of its own. */
static void
read_turn(struct host_conn *c)
{
	uint32_t steps = 0;

	do
		read_step(c);
	while (c->coalesce.is_on && !rk_list_empty(&c->ready) && ++steps < HOST_COALESCE_STEPS);
}

/* Reads each ready connection once. In a long turn, the remaining clients wait for the next, but other nodes do not. */
static void
read_ready(struct host_world *w)
{
	struct rk_list batch, *last_deferred = &w->ready;
	uint32_t count = 0;

	rk_list_init(&batch);
	while (!rk_list_empty(&w->ready)) {
		struct rk_list *m = w->ready.next;
		rk_list_del(m);
		rk_list_add(&batch, m);
	}
	while (!rk_list_empty(&batch) && (++count % CROWD_CHECK != 0 || host_turn_us(w) < CROWD_TURN_US))
		read_turn(rk_of(batch.next, struct host_conn, ready));
	rk_list_each_safe(&batch, m, next) {
		const struct host_conn *c = rk_of(m, struct host_conn, ready);
		if (c->conn.ours || c->conn.exempt)
			continue;
		rk_list_del(m);
		rk_list_add(last_deferred->next, m); /* ahead of those that have become ready again */
		last_deferred = m;
	}
	while (!rk_list_empty(&batch))
		read_turn(rk_of(batch.next, struct host_conn, ready));
}

void
host_conns_read(struct host_world *w)
{
	read_ready(w);
	/* Once round, as far as the turn goes, and one at least; the others come first the next time. */
	for (struct rk_list *last = w->eager.prev, *m = NULL; m != last && !rk_list_empty(&w->eager);) {
		m = w->eager.next;
		read_turn(rk_of(m, struct host_conn, ready));
		if (host_turn_over(w))
			break;
	}
	(void)rk_work_for(&w->env, NULL);
}

static void
bury(struct host_conn *c)
{
	struct host_world *w = world_of(c);

	rk_list_del(&c->lru);
	host_conn_drop_sends(c); /* first: the pieces are in the node's memory */
	w->called = true;
	if (c->conn.ours || c->known)
		node_gone(w->node, &c->conn);
	host_dial_drop(c);
	if (c->conn.remote != NULL && c->frame != NULL)
		rk_budget_add_remote(w->budget.total, -(int64_t)c->want);
	if (c->line->leave != NULL)
		c->line->leave(c);
	if (c->fd >= 0) {
		event_del(&c->io);
		close(c->fd);
	}
	if (c->ip != NULL) {
		host_ip_sub(w, c->ip);
		w->conns--;
		host_gate_out(w, c->listener);
	}
	while (c->ahead != NULL)
		rk_mem_put(shift_ahead(c).bytes);
	host_budget_add(w, -(int64_t)c->account.charged);
	rk_mem_put(c->frame);
	rk_mem_put(c->stash);
	rk_mem_put(c);
}

void
host_conns_bury(struct host_world *w)
{
	for (uint32_t i = 0; (i < BURY_BATCH || w->shut) && !rk_list_empty(&w->dead); i++)
		bury(rk_of(w->dead.next, struct host_conn, lru));
}

void
host_conns_expire(struct host_world *w)
{
	rk_list_each_safe(&w->idle, m, next) {
		struct host_conn *c = rk_of(m, struct host_conn, lru);
		if (w->now_ms - c->active_ms < w->opt.idle_ms)
			break;
		if ((c->paused || c->account.waiting) && c->head == NULL)
			host_conn_touch(c); /* it waits for us, not we for it */
		else
			host_conn_kill(c, RK_DEBUG, "idle for longer than connections.max.idle.ms");
	}
	rk_list_each_safe(&w->closing, m, next) {
		struct host_conn *c = rk_of(m, struct host_conn, lru);
		if (w->now_ms < c->active_ms)
			break;
		host_conn_kill(c, RK_DEBUG, "the peer did not read its last response");
	}
	host_dials_expire(w);
}

int64_t
host_conns_next_ms(const struct host_world *w)
{
	int64_t at = INT64_MAX;

	if (!rk_list_empty(&w->idle))
		at = rk_of(w->idle.next, struct host_conn, lru)->active_ms + w->opt.idle_ms;
	if (!rk_list_empty(&w->closing))
		at = rk_min(at, rk_of(w->closing.next, struct host_conn, lru)->active_ms);
	if (!rk_list_empty(&w->reaching))
		at = rk_min(at, rk_of(w->reaching.next, struct host_conn, lru)->active_ms);
	return at;
}

static void
kill_all(struct rk_list *conns)
{
	while (!rk_list_empty(conns))
		host_conn_kill(rk_of(conns->next, struct host_conn, lru), RK_DEBUG, "this node is shutting down");
}

void
host_conns_close(struct host_world *w)
{
	w->shut = true;
	kill_all(&w->idle);
	kill_all(&w->kept);
	kill_all(&w->reaching);
	kill_all(&w->closing);
	host_crew_end(w);
	host_conns_bury(w);
}
