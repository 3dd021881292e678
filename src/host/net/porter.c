/* porter.c - one thread that moves bytes: see porter.h. */
#include "src/host/net/porter.h"
#include "src/config/config.h"

enum { AHEAD_FRAMES = 32, AHEAD_BYTES = 1 << 20 };

static void
tell(struct host_conn *c, struct host_message m)
{
	m.loan = c->conn.node;
	m.took_ns = c->conn.took_ns;
	host_ring_put(&host_of(c->conn.env)->porter->from, m);
	c->conn.took_ns = 0;
}

void
host_porter_frame(struct host_conn *c, uint8_t *frame, uint32_t len)
{
	struct host_loan *l = c->conn.node;
	struct host_world *w = host_of(c->conn.env);
	bool verified = !c->conn.ours && node_prescan(&frame, len, w->porter->decompresses, w->budget.total);

	host_budget_add(w, len);
	l->bytes += len;
	c->paused = ++l->frames == AHEAD_FRAMES || l->bytes >= AHEAD_BYTES;
	(void)rk_work_for(c->conn.env, &c->conn.took_ns);
	tell(c, (struct host_message){ .what = c->paused ? HOST_LAST_FRAME : HOST_FRAME, .count = len, .with = frame,
		.verified = verified });
}

/* The core only frees a request that was sent, which can wait for the response or for the core's next look. */
void
host_porter_sent(struct host_conn *c, uint32_t answers)
{
	(void)rk_work_for(c->conn.env, &c->conn.took_ns);
	tell(c, (struct host_message){ .what = HOST_SENT, .count = answers, .can_wait = c->conn.ours });
}

static void
give_back(struct host_porter *p, struct host_conn *c)
{
	if (!rk_list_empty(&c->dirty)) /* the core, too, would have tried before it closes */
		host_conns_send(&p->world);
	event_del(&c->io);
	rk_list_del(&c->ready);
	rk_list_del(&c->dirty);
	rk_list_del(&c->lru);
	host_ring_put(&p->from, (struct host_message){ .what = HOST_BACK, .loan = c->conn.node });
}

/* False: it is to end. */
static bool
obey(struct host_porter *p)
{
	for (struct host_message m; host_ring_take(&p->to, &m);)
		switch (m.what) {
		case HOST_LEND:
			if (!host_conn_watch(m.loan->twin))
				host_conn_stop(m.loan->twin);
			host_conn_resume(&m.loan->twin->conn);
			break;
		case HOST_SEND:
			host_conn_queue(m.loan->twin, m.with, m.count);
			break;
		case HOST_READ_ON:
			m.loan->frames = m.loan->bytes = 0;
			host_conn_resume(&m.loan->twin->conn);
			break;
		case HOST_RECALL:
			give_back(p, m.loan->twin);
			break;
		case HOST_PING:
			host_ring_put(&p->from, m);
			break;
		default:
			rk_assert(m.what == HOST_QUIT);
			return false;
		}
	return true;
}

static void *
run(void *arg)
{
	struct host_porter *p = arg;
	struct host_world *w = &p->world;

	for (bool going = true; going; host_turn_end(w)) {
		event_base_loop(w->base, EVLOOP_ONCE | (!host_busy(w) && host_ring_sleep(&p->to) ? 0 : EVLOOP_NONBLOCK));
		host_ring_awake(&p->to);
		for (uint64_t others = atomic_exchange(&p->relay, 0); others != 0; others &= others - 1)
			host_ring_ring(&p->crew->porter[__builtin_ctzll(others)]->to);
		host_turn_begin(w);
		w->env.timed = atomic_load_explicit(&p->timed, memory_order_relaxed);
		going = obey(p);
		host_conns_read(w);
		host_ring_wake(&p->from);
		host_conns_send(w);
		while (!rk_list_empty(&w->dead)) {
			tell(rk_of(w->dead.next, struct host_conn, lru), (struct host_message){ .what = HOST_STOPPED });
			rk_list_del(w->dead.next);
		}
		host_ring_wake(&p->from);
	}
	return NULL;
}

/* --- on the core's thread */

/* A bell only ends the wait. */
static void
rung(evutil_socket_t fd, short what, void *arg)
{
	(void)fd;
	(void)what;
	(void)arg;
}

static bool
listen_to(struct event *e, struct event_base *base, const struct host_ring *r)
{
	return event_assign(e, base, r->bell, EV_READ | EV_ET | EV_PERSIST, rung, NULL) == 0 && event_add(e, NULL) == 0;
}

static void
free_porter(struct host_porter *p)
{
	if (event_initialized(&p->heard))
		event_del(&p->heard);
	if (p->world.base != NULL)
		event_base_free(p->world.base);
	host_ring_close(&p->to);
	host_ring_close(&p->from);
	rk_mem_put(p->world.scratch);
	rk_mem_put(p);
}

/* libevent ends the process when it finds no descriptors for a new loop. */
static bool
descriptors_left(int any)
{
	int fd[8], n = 0;

	while (n < (int)rk_countof(fd) && (fd[n] = fcntl(any, F_DUPFD_CLOEXEC, 0)) >= 0)
		n++;
	for (int i = 0; i < n; i++)
		close(fd[i]);
	return n == rk_countof(fd);
}

struct host_porter *
host_porter_start(struct host_world *core, uint32_t number)
{
	struct host_porter *p = rk_new(struct host_porter);
	bool to = host_ring_open(&p->to), from = host_ring_open(&p->from);
	char name[32];

	p->world.porter = p;
	p->crew = &core->crew;
	p->world.budget.total = core->budget.total;
	p->world.opt.request_max_bytes = core->opt.request_max_bytes;
	p->world.no_cachestat = core->no_cachestat;
	p->decompresses = core->opt.conf != NULL && core->opt.conf->rookery_validate_compressed_batches;
	atomic_init(&p->timed, core->env.timed);
	if (!to || !from || !descriptors_left(p->to.bell) || !host_loop_open(&p->world)
	    || !listen_to(&p->told, p->world.base, &p->to) || !listen_to(&p->heard, core->base, &p->from)
	    || !host_thread_start(&p->thread, run, p)) {
		free_porter(p);
		return NULL;
	}
	snprintf(name, sizeof name, "network-%" PRIu32, number);
	(void)pthread_setname_np(p->thread, name);
	return p;
}

/* One may still ring another's bell, so none is freed before all have ended. */
void
host_porters_end(struct host_crew *c)
{
	for (uint32_t i = 0; i < c->porters; i++) {
		rk_assert(c->porter[i]->loans == 0);
		host_ring_put(&c->porter[i]->to, (struct host_message){ .what = HOST_QUIT });
		host_ring_ring(&c->porter[i]->to);
		pthread_join(c->porter[i]->thread, NULL);
	}
	while (c->porters > 0)
		free_porter(c->porter[--c->porters]);
}
