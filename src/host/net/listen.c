/* listen.c - the listeners: bound before the node starts, open when it has. Others may come and go later.
 *
 * No accept error is fatal. When the process is out of descriptors, cold files are closed; when that is
 * not enough, one connection is accepted and dropped by means of a spare descriptor (so that it does not
 * hang) and accepting rests for a moment. */
#include <arpa/inet.h>
#include <event2/event.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include "src/config/config.h"
#include "src/host/listeners.h"
#include "src/host/net/watchdog.h"
#include "src/host/world.h"
#include "src/node/health.h"

enum { ACCEPT_BATCH = 64, REST_MS = 200 };

/* The address as text, "1.2.3.4:56" or "[::1]:56"; returns the length of what stands before ":56". An
 * IPv4 client of an IPv6 socket looks like the IPv4 client it is. */
static uint32_t
peer_text(const struct sockaddr_storage *a, char to[64])
{
	char ip[INET6_ADDRSTRLEN];
	const struct sockaddr_in *v4 = (const void *)a;
	const struct sockaddr_in6 *v6 = (const void *)a;

	if (a->ss_family == AF_INET) {
		inet_ntop(AF_INET, &v4->sin_addr, ip, sizeof ip);
		snprintf(to, 64, "%s:%u", ip, ntohs(v4->sin_port));
	} else if (IN6_IS_ADDR_V4MAPPED(&v6->sin6_addr)) {
		inet_ntop(AF_INET, (const char *)&v6->sin6_addr + 12, ip, sizeof ip);
		snprintf(to, 64, "%s:%u", ip, ntohs(v6->sin6_port));
	} else {
		inet_ntop(AF_INET6, &v6->sin6_addr, ip, sizeof ip);
		snprintf(to, 64, "[%s]:%u", ip, ntohs(v6->sin6_port));
	}
	return (uint32_t)(strrchr(to, ':') - to);
}

static void
rest_until(struct host_listener *l, int64_t at_ms)
{
	struct host_world *w = l->world;

	rk_assert(at_ms > 0);
	if (!l->paused)
		event_del(&l->io);
	l->paused = true;
	l->rest_ms = at_ms;
	w->accept_ms = w->accept_ms > 0 ? rk_min(w->accept_ms, at_ms) : at_ms;
}

static void
rest_all(struct host_world *w)
{
	for (uint32_t i = 0; i < w->listeners; i++)
		rest_until(&w->listener[i], w->now_ms + REST_MS);
}

/* A reader that does not read keeps what it has asked for in the kernel's memory, which all connections share
 * (net.ipv4.tcp_mem): left alone, a thousand of them take 4 MiB each and starve everybody. What was not yet sent
 * may be a mebibyte while there are few connections, so that a fast reader is served in long strokes, and less
 * when there are many. A cgroup pays for this memory too, so it shrinks with the memory budget. */
static void
limit_unsent(struct host_world *w, int fd)
{
	enum { ALL = 256 << 20, LEAST = 64 << 10, MOST = 1 << 20 };
	int64_t all = rk_min(ALL, w->env.budget.limit / 4);
	int bytes = (int)rk_max(LEAST, rk_min(MOST, all / (int64_t)(w->conns + 1)));

	(void)setsockopt(fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &bytes, sizeof bytes);
}

static void
welcome(struct host_listener *l, int fd, const struct sockaddr_storage *from)
{
	static struct rk_say_limit limit;
	struct host_world *w = l->world;
	struct host_door *d = &w->gate->door[l->index];
	char peer[64];
	int one = 1;
	struct rk_str addr = { peer, (int32_t)peer_text(from, peer) };

	if (peer[0] == '[')
		addr = (struct rk_str){ peer + 1, addr.len - 2 };
	if (fd > w->highest_accepted_fd)
		__atomic_store_n(&w->highest_accepted_fd, fd, __ATOMIC_RELAXED);
	w->accepted++;
	d->accepted++;
	int64_t silent_ms = host_rates_come(w, d->side, addr);
	if (silent_ms > 0) {
		rk_say(RK_DEBUG, "Throttling the connection from %s for %" PRId64 " ms and then closing it: its address exceeds the "
		    "connection_creation_rate quota.", peer, silent_ms);
		node_connection_refused(w->node, l->index, peer, "CONNECTION_RATE",
		    "the address exceeds its connection_creation_rate quota", false);
		d->silenced++;
		d->silenced_ms += (uint64_t)silent_ms;
		host_rates_silence(w, fd, silent_ms);
		return;
	}
	uint32_t most = host_limit_of(w, addr);
	struct host_ip *ip = host_ip_add(w, d->side, addr, most);
	if (ip == NULL) {
		rk_say_limited(&limit, w->now_ms, RK_WARN,
		    "Rejected the connection from %s: its address already has %" PRIu32 " connections (max.connections.per.ip).",
		    peer, most);
		node_connection_refused(w->node, l->index, peer, "CONNECTION_LIMIT", "max.connections.per.ip is reached", false);
		close(fd);
		return;
	}
	(void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &one, sizeof one);
	(void)setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &one, sizeof one);
	limit_unsent(w, fd);
	if (w->opt.send_bytes > 0)
		(void)setsockopt(fd, SOL_SOCKET, SO_SNDBUF, &w->opt.send_bytes, sizeof w->opt.send_bytes);
	host_conn_new(l, fd, peer, ip);
}

static void
out_of_descriptors(struct host_listener *l, int error)
{
	static struct rk_say_limit limit;
	struct host_world *w = l->world;

	if (host_files_shed(w, 16) > 0)
		return;
	rk_say_limited(&limit, w->now_ms, RK_ERROR, "Rejected a connection: %s (%" PRIu32 " connections are open). Raise the "
	    "limit on open files (LimitNOFILE=, ulimit -n).", strerror(error), w->conns);
	node_connection_refused(w->node, l->index, "", "OPEN_FILES_LIMIT", strerror(error), false);
	if (w->spare_fd >= 0) {
		close(w->spare_fd);
		int fd = accept4(l->fd, NULL, NULL, SOCK_CLOEXEC);
		if (fd >= 0)
			close(fd);
		w->spare_fd = open("/dev/null", O_RDONLY | O_CLOEXEC);
	}
	rest_all(w);
}

/* One that waits in the kernel, if there is any: it is held until it may come in. */
static bool
hold(struct host_listener *l)
{
	for (;;) {
		socklen_t len = sizeof l->from;
		l->held = accept4(l->fd, (struct sockaddr *)&l->from, &len, SOCK_NONBLOCK | SOCK_CLOEXEC);
		if (l->held >= 0)
			return true;
		if (errno == EMFILE || errno == ENFILE || errno == ENOBUFS || errno == ENOMEM)
			out_of_descriptors(l, errno);
		else if (errno == EINTR || errno == ECONNABORTED)
			continue;
		return false;
	}
}

static void
let_in(struct host_listener *l)
{
	static struct rk_say_limit limit;
	struct host_world *w = l->world;

	for (uint32_t i = 0; i < ACCEPT_BATCH && !l->paused; i++) {
		if (w->conns + w->rates->silent >= w->opt.conns_max) {
			rk_say_limited(&limit, w->now_ms, RK_WARN, "Reached %" PRIu32 " connections, the most that the limit on open files "
			    "allows. New connections wait. Raise the limit (LimitNOFILE=, ulimit -n).", w->conns);
			node_connection_refused(w->node, l->index, "", "OPEN_FILES_LIMIT", "new connections wait", false);
			rest_all(w);
			return;
		}
		if (l->held < 0 && !hold(l))
			return;
		if (w->now_ms < l->throttled_ms && !l->counted && host_peer_has_left(l->held)) {
			close(l->held); /* clients that gave up in the backlog must not use up the rate */
			l->held = -1;
			continue;
		}
		int64_t at = host_gate_wait(l);
		if (at > 0) {
			rest_until(l, at);
			return;
		}
		int fd = l->held;
		l->held = -1;
		l->counted = false;
		welcome(l, fd, &l->from);
	}
}

static void
on_accept(evutil_socket_t fd, short what, void *arg)
{
	struct host_listener *l = arg;

	(void)fd;
	(void)what;
	host_turn_begin(l->world);
	host_look_at_clocks(l->world);
	let_in(l);
}

void
host_listen_go_on(struct host_world *w)
{
	w->accept_ms = 0;
	for (uint32_t i = 0; i < w->listeners; i++) {
		struct host_listener *l = &w->listener[i];
		if (!l->paused)
			continue;
		if (w->now_ms < l->rest_ms) {
			w->accept_ms = w->accept_ms > 0 ? rk_min(w->accept_ms, l->rest_ms) : l->rest_ms;
			continue;
		}
		l->paused = false;
		l->rest_ms = 0;
		event_add(&l->io, NULL);
		if (l->held >= 0)
			let_in(l);
	}
}

static void
take_sockets(struct host_world *w, uint32_t place, const struct host_listen *at, const struct host_sockets *s)
{
	for (uint32_t k = 0; k < s->count; k++)
		w->listener[w->listeners++] = (struct host_listener){ .world = w, .fd = s->fd[k], .place = place, .index = at->index,
			.port = s->port, .paused = true, .held = -1, .line = at->line != NULL ? at->line : &host_plain };
}

static bool
bind_listener(struct host_world *w, uint32_t place, const struct host_listen *at)
{
	struct host_sockets s;

	if (!host_bind(at, w->opt.receive_bytes, &s))
		return false;
	take_sockets(w, place, at, &s);
	return true;
}

bool
host_listen_bind(struct host_world *w)
{
	w->listener = rk_mem_get(CONF_LISTENERS * HOST_ADDRESSES * sizeof *w->listener); /* libevent points into it */
	for (uint32_t i = 0; i < w->opt.listen_count; i++)
		if (!bind_listener(w, i, &w->opt.listen[i]))
			return false;
	return true;
}

bool
host_listen_widen(struct host_world *w, uint32_t place)
{
	struct host_listen all = w->opt.listen[place];
	uint32_t kept = 0;

	all.host = "";
	all.port = host_port(w, place);
	for (uint32_t i = 0; i < w->listeners; i++) {
		if (w->listener[i].place == place)
			close(w->listener[i].fd);
		else
			w->listener[kept++] = w->listener[i];
	}
	w->listeners = kept;
	return bind_listener(w, place, &all);
}

bool
host_listen_open(struct host_world *w)
{
	for (uint32_t i = 0; i < w->listeners; i++) {
		struct host_listener *l = &w->listener[i];
		if (listen(l->fd, w->opt.backlog) != 0) {
			host_say_refused(&w->opt.listen[l->place], errno);
			return false;
		}
		event_assign(&l->io, w->base, l->fd, EV_READ | EV_PERSIST, on_accept, l);
	}
	host_limits_look(w);
	host_listen_go_on(w);
	return true;
}

bool
host_listen_add(struct host_world *w, const struct host_listen *at, char *why, size_t size)
{
	struct host_sockets s;

	if (!host_try_bind(at, w->opt.receive_bytes, &s, why, size))
		return false;
	for (uint32_t k = 0; k < s.count; k++)
		if (listen(s.fd[k], w->opt.backlog) != 0) {
			snprintf(why, size, "Cannot listen on port %u: %s", s.port, strerror(errno));
			host_unbind(&s);
			return false;
		}
	host_watchdog_stop(w); /* it has a copy of the listeners, and starts again when it is next set */
	take_sockets(w, at->index, at, &s);
	for (struct host_listener *l = w->listener + w->listeners - s.count; l < w->listener + w->listeners; l++)
		event_assign(&l->io, w->base, l->fd, EV_READ | EV_PERSIST, on_accept, l);
	host_listen_go_on(w);
	return true;
}

static void
close_listener(struct host_listener *l)
{
	if (!l->paused)
		event_del(&l->io);
	if (l->held >= 0)
		close(l->held);
	close(l->fd);
}

static void
move_listener(struct host_listener *to, struct host_listener *from)
{
	if (!from->paused)
		event_del(&from->io);
	*to = *from;
	event_assign(&to->io, to->world->base, to->fd, EV_READ | EV_PERSIST, on_accept, to);
	if (!to->paused)
		event_add(&to->io, NULL);
}

static void
close_connections(struct rk_list *conns, uint32_t index)
{
	rk_list_each_safe(conns, m, after) {
		struct host_conn *c = rk_of(m, struct host_conn, lru);
		if (!c->conn.ours && c->listener == index)
			host_conn_kill(c, RK_DEBUG, "its listener was removed");
	}
}

void
host_listen_remove(struct host_world *w, uint32_t index)
{
	uint32_t kept = 0;

	host_watchdog_stop(w);
	for (uint32_t i = 0; i < w->listeners; i++)
		if (w->listener[i].index == index)
			close_listener(&w->listener[i]);
		else if (kept++ < i)
			move_listener(&w->listener[kept - 1], &w->listener[i]);
	w->listeners = kept;
	close_connections(&w->idle, index);
	close_connections(&w->kept, index);
	close_connections(&w->reaching, index);
	close_connections(&w->closing, index);
}

void
host_listen_close(struct host_world *w)
{
	host_watchdog_stop(w);
	for (uint32_t i = 0; i < w->listeners; i++)
		close_listener(&w->listener[i]);
	rk_mem_put(w->listener);
	w->listener = NULL;
	w->listeners = 0;
}

uint16_t
host_port(const struct host_world *w, uint32_t i)
{
	for (uint32_t k = 0; k < w->listeners; k++)
		if (w->listener[k].place == i)
			return w->listener[k].port;
	return 0;
}
