/* null_net.c - the durable null server with a network thread, in place of null_loop.c.
 *
 * The work is divided as in rookery. The network thread does all socket I/O. The core thread, which is the process's
 * first, handles the requests and drives the store. A frame goes to the core through one ring, and comes back through
 * another with the response in place of the request. A thread signals the other at most once a round, and only if
 * that one sleeps. If lazy, Produce requests do not wake the core during a journal write: they could not be journaled
 * before that write ends, and its end wakes the core anyway.
 *
 * This variant measures the produce path. A Fetch that has records to send or to wait for closes its connection. */
#include <pthread.h>
#include <stdatomic.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include "base/mem.h"
#include "base/str.h"
#include "src/node/node.h"
#include "tests/bench/null.h"

enum { EVENTS = 256, FIRST_BUFFER = 32 * 1024, LONGEST_REQUEST = 128 << 20, SLOTS = 1024, CACHE_LINE = 64 };

/* From the core, bytes holds that many waits, and then len bytes of response. */
struct frame {
	struct frame *next;
	struct conn *conn;
	uint8_t *bytes;
	uint32_t len, cap, waits;
	enum outcome outcome;
	bool verified;
};

struct conn {
	int fd; /* -1: closed, and freed when the core has returned its frames */
	uint32_t at_core;
	struct frame *filling;
	uint64_t blocked_in; /* The core's only field: the last pass that left a response of this connection waiting. */
};

/* One writer and one reader. It cannot overflow, because at most SLOTS frames are at the core or in the rings. */
struct ring {
	_Alignas(CACHE_LINE) atomic_uint put;
	unsigned announced;
	bool urgent; /* Since the last announcement, a frame other than a Produce request was put. */
	_Alignas(CACHE_LINE) atomic_bool sleeping;
	atomic_bool wakes_soon; /* The reader will wake without the writer's signal. */
	unsigned taken;
	int wake_fd;
	_Alignas(CACHE_LINE) struct frame *slot[SLOTS];
};

static struct ring requests, responses;

/* --- rings */

static void
put(struct ring *r, struct frame *f)
{
	unsigned at = atomic_load_explicit(&r->put, memory_order_relaxed);

	r->slot[at % SLOTS] = f;
	atomic_store(&r->put, at + 1);
}

/* The writer calls this before it sleeps. */
static void
announce(struct ring *r)
{
	unsigned at = atomic_load(&r->put);

	if (r->announced != at && (r->urgent || !atomic_load(&r->wakes_soon)) && atomic_exchange(&r->sleeping, false))
		rk_assert(eventfd_write(r->wake_fd, 1) == 0);
	r->announced = at;
	r->urgent = false;
}

static struct frame *
take(struct ring *r)
{
	return r->taken == atomic_load(&r->put) ? NULL : r->slot[r->taken++ % SLOTS];
}

/* True: the ring is empty, and its writer will signal wake_fd. The reader clears sleeping afterwards. */
static bool
may_sleep(struct ring *r)
{
	atomic_store(&r->sleeping, true);
	return r->taken == atomic_load(&r->put);
}

static void
await_signal(struct ring *r)
{
	eventfd_t count;

	if (may_sleep(r))
		rk_assert(eventfd_read(r->wake_fd, &count) == 0 || errno == EINTR);
	atomic_store(&r->sleeping, false);
}

static void
reserve(struct frame *f, uint32_t bytes)
{
	if (f->cap < bytes)
		f->bytes = rk_mem_grow(f->bytes, f->cap = bytes);
}

/* --- the network thread */

static struct frame *spare_frames;
static uint32_t at_core;
static bool verifies;

static struct frame *
get_frame(struct conn *c)
{
	struct frame *f = spare_frames != NULL ? spare_frames : rk_new(struct frame);

	spare_frames = f->next;
	f->conn = c;
	f->len = 0;
	reserve(f, FIRST_BUFFER);
	return f;
}

static void
recycle(struct frame *f)
{
	f->next = spare_frames;
	spare_frames = f;
}

/* A connection that fails here is only shut down. It is closed when epoll reports that. */
static void
send_responses(void)
{
	for (struct frame *f; (f = take(&responses)) != NULL; at_core--) {
		struct conn *c = f->conn;
		const uint8_t *response = f->bytes + f->waits * sizeof(struct wait);
		if (c->fd >= 0 && (f->outcome == CLOSE || (f->outcome == RESPOND && !null_send(c->fd, response, f->len, false))))
			shutdown(c->fd, SHUT_RDWR);
		recycle(f);
		if (--c->at_core == 0 && c->fd < 0)
			rk_mem_put(c);
	}
}

/* Gives the core the first size bytes that the connection has received. */
static void
hand_over(struct conn *c, uint32_t size)
{
	struct frame *f = c->filling;

	c->filling = NULL;
	if (f->len > size) {
		c->filling = get_frame(c);
		reserve(c->filling, f->len - size);
		memcpy(c->filling->bytes, f->bytes + size, c->filling->len = f->len - size);
	}
	f->len = size;
	f->verified = verifies && node_verify_checksums(f->bytes + 4, size - 4);
	while (at_core == SLOTS) {
		announce(&requests);
		await_signal(&responses);
		send_responses();
	}
	at_core++;
	c->at_core++;
	requests.urgent |= size < 6 || rk_get16(f->bytes + 4) != PRODUCE;
	put(&requests, f);
}

/* False: the connection has ended. */
static bool
receive(struct conn *c)
{
	struct frame *f = c->filling = c->filling != NULL ? c->filling : get_frame(c);
	ssize_t n = recv(c->fd, f->bytes + f->len, f->cap - f->len, MSG_DONTWAIT);

	if (n <= 0)
		return n < 0 && errno == EAGAIN;
	f->len += (uint32_t)n;
	while ((f = c->filling) != NULL && f->len >= 4) {
		uint32_t len = rk_get32(f->bytes);
		if (len > LONGEST_REQUEST)
			return false;
		reserve(f, 4 + len);
		if (f->len < 4 + len)
			break;
		hand_over(c, 4 + len);
	}
	return true;
}

static void
end_conn(struct conn *c)
{
	close(c->fd);
	c->fd = -1;
	recycle(c->filling);
	if (c->at_core == 0)
		rk_mem_put(c);
}

static void *
network_thread(void *arg)
{
	int listener = (int)(intptr_t)arg, poller = epoll_create1(EPOLL_CLOEXEC);
	struct epoll_event e[EVENTS];

	null_watch(poller, listener, EPOLLIN, &listener);
	null_watch(poller, responses.wake_fd, EPOLLIN | EPOLLET, &responses); /* Edge-triggered, so it need not be read. */
	for (;;) {
		int n = epoll_wait(poller, e, EVENTS, may_sleep(&responses) ? -1 : 0), fd;
		atomic_store(&responses.sleeping, false);
		for (int i = 0; i < n; i++) {
			if (e[i].data.ptr != &listener && e[i].data.ptr != &responses && !receive(e[i].data.ptr))
				end_conn(e[i].data.ptr);
			if (e[i].data.ptr == &listener && (fd = null_accept(listener)) >= 0) {
				struct conn *c = rk_new(struct conn);
				c->fd = fd;
				null_watch(poller, fd, EPOLLIN, c);
			}
		}
		announce(&requests);
		send_responses();
	}
	return NULL;
}

/* --- the core thread */

static struct frame *held, **held_end = &held; /* handled requests, in the order of their arrival */

static void
handle(struct frame *f)
{
	static struct out o;

	o.crc_verified = f->verified;
	f->outcome = null_handle(f->bytes + 4, f->len - 4, &o);
	if (o.ranges > 0 || o.patience_ms > 0)
		f->outcome = CLOSE;
	uint32_t wait_bytes = o.waits * (uint32_t)sizeof *o.wait;
	reserve(f, wait_bytes + o.len);
	memcpy(f->bytes, o.wait, wait_bytes);
	memcpy(f->bytes + wait_bytes, o.b, o.len);
	f->waits = o.waits;
	f->len = o.len;
	f->next = NULL;
	*held_end = f;
	held_end = &f->next;
}

static void
release_durable(void)
{
	static uint64_t pass;

	pass++;
	held_end = &held;
	for (struct frame *f; (f = *held_end) != NULL;)
		if (f->conn->blocked_in != pass && store_is_durable((const void *)f->bytes, f->waits)) {
			*held_end = f->next;
			put(&responses, f);
		} else {
			f->conn->blocked_in = pass;
			held_end = &f->next;
		}
}

void
null_net(int listener, int store_events, bool lazy, bool checksums)
{
	pthread_t thread;

	verifies = checksums;
	requests.wake_fd = store_events; /* The core then sleeps in one read, without a poller. */
	responses.wake_fd = eventfd(0, EFD_CLOEXEC);
	rk_assert(responses.wake_fd >= 0);
	rk_assert(pthread_create(&thread, NULL, network_thread, (void *)(intptr_t)listener) == 0);
	for (;;) {
		atomic_store(&requests.wakes_soon, lazy && store_is_journaling());
		await_signal(&requests);
		store_reap();
		for (struct frame *f; (f = take(&requests)) != NULL;)
			handle(f);
		store_end_round();
		release_durable();
		announce(&responses);
	}
}
