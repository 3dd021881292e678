/* watchdog.c - see watchdog.h.
 *
 * The event loop may be blocked anywhere, so the thread shares none of its data, and finds the connections by their
 * ports. It closes only descriptors that it has accepted. */
#include <netinet/in.h>
#include <sys/socket.h>
#include "src/host/net/watchdog.h"
#include "src/host/world.h"

enum { TICK_MS = 250, ACCEPTS_PER_TICK = 4096 };

struct watched_listener {
	int fd;
	uint16_t port;
};

struct host_watchdog {
	pthread_t thread;
	struct watched_listener *listener;
	uint32_t listeners;
	const int *highest_fd;
	pthread_mutex_t lock; /* for the rest */
	pthread_cond_t changed;
	int32_t timeout_ms;
	int64_t silent_ms;    /* counted in ticks, so that a pause of the whole process is not included */
	bool fired, stopping;
};

static bool
is_client(const struct host_watchdog *d, int fd)
{
	union {
		struct sockaddr any;
		struct sockaddr_in v4;
		struct sockaddr_in6 v6;
	} a = { 0 };

	if (getpeername(fd, &a.any, &(socklen_t){ sizeof a }) != 0 || getsockname(fd, &a.any, &(socklen_t){ sizeof a }) != 0
	    || (a.any.sa_family != AF_INET && a.any.sa_family != AF_INET6))
		return false;
	for (uint32_t i = 0; i < d->listeners; i++)
		if (d->listener[i].port == ntohs(a.any.sa_family == AF_INET ? a.v4.sin_port : a.v6.sin6_port))
			return true;
	return false;
}

/* If the loop resumes meanwhile and reuses a descriptor, at worst another connection breaks. */
static void
disconnect_clients(const struct host_watchdog *d)
{
	for (int fd = __atomic_load_n(d->highest_fd, __ATOMIC_RELAXED); fd >= 0; fd--)
		if (is_client(d, fd))
			(void)shutdown(fd, SHUT_WR);
}

static void
reject_new_clients(const struct host_watchdog *d)
{
	for (uint32_t i = 0; i < d->listeners; i++)
		for (int n = 0; n < ACCEPTS_PER_TICK; n++) {
			struct sockaddr from = { 0 };
			socklen_t len = sizeof from;
			int fd = accept4(d->listener[i].fd, &from, &len, SOCK_CLOEXEC);
			if (fd < 0)
				break;
			close(fd);
		}
}

static bool
await_tick(struct host_watchdog *d)
{
	struct timespec until;

	clock_gettime(CLOCK_MONOTONIC, &until);
	until.tv_nsec += TICK_MS * 1000000L;
	until.tv_sec += until.tv_nsec / 1000000000;
	until.tv_nsec %= 1000000000;
	while (!d->stopping && pthread_cond_clockwait(&d->changed, &d->lock, CLOCK_MONOTONIC, &until) == 0)
		;
	return !d->stopping;
}

static void *
watch(void *arg)
{
	struct host_watchdog *d = arg;

	pthread_mutex_lock(&d->lock);
	while (await_tick(d)) {
		d->silent_ms += TICK_MS;
		if (d->timeout_ms == 0 || d->silent_ms <= d->timeout_ms)
			continue;
		if (!d->fired)
			disconnect_clients(d);
		d->fired = true;
		reject_new_clients(d);
	}
	pthread_mutex_unlock(&d->lock);
	return NULL;
}

static void
destroy(struct host_watchdog *d)
{
	pthread_cond_destroy(&d->changed);
	pthread_mutex_destroy(&d->lock);
	rk_mem_put(d->listener);
	rk_mem_put(d);
}

/* NULL: no thread is available now. */
static struct host_watchdog *
start(struct host_world *w)
{
	struct host_watchdog *d = rk_new(struct host_watchdog);

	d->highest_fd = &w->highest_accepted_fd;
	d->listener = rk_mem_get(w->listeners * sizeof *d->listener);
	for (const struct host_listener *l = w->listener; l < w->listener + w->listeners; l++)
		if (w->gate->door[l->index].side == HOST_BROKER)
			d->listener[d->listeners++] = (struct watched_listener){ l->fd, l->port };
	pthread_mutex_init(&d->lock, NULL);
	pthread_cond_init(&d->changed, NULL);
	if (host_thread_start(&d->thread, watch, d))
		return d;
	destroy(d);
	return NULL;
}

void
host_watchdog_set(struct rk_env *e, int32_t timeout_ms)
{
	struct host_world *w = host_of(e);

	if (w->watchdog == NULL && timeout_ms > 0 && w->listeners > 0)
		w->watchdog = start(w);
	struct host_watchdog *d = w->watchdog;
	if (d == NULL)
		return;
	pthread_mutex_lock(&d->lock);
	int64_t blocked_ms = d->fired ? d->silent_ms : 0;
	d->timeout_ms = timeout_ms;
	d->silent_ms = 0;
	d->fired = false;
	pthread_mutex_unlock(&d->lock);
	if (blocked_ms > 0)
		rk_say(RK_WARN, "The event loop was blocked for about %" PRId64 " ms, so this broker's clients were disconnected "
		    "to let them find other leaders. Check its disks and its CPU load.", blocked_ms);
}

void
host_watchdog_stop(struct host_world *w)
{
	struct host_watchdog *d = w->watchdog;

	if (d == NULL)
		return;
	pthread_mutex_lock(&d->lock);
	d->stopping = true;
	pthread_cond_signal(&d->changed);
	pthread_mutex_unlock(&d->lock);
	pthread_join(d->thread, NULL);
	destroy(d);
	w->watchdog = NULL;
}
