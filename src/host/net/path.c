/* path.c - is there still a way to the peer of a connection that we made?
 *
 * A path that is gone is to be noticed by its silence and not by a request's time limit, so that the next try finds the
 * way as soon as there is one (TCP itself waits longer each time it sends something again, for a quarter of an hour). A
 * silent connection is probed by the kernel's keepalive. One with bytes under way is not, and is looked at here: bytes
 * that the peer has room for, and that nobody acknowledges for DEAD_MS, go nowhere.
 *
 * A peer that is busy or stopped is alive: its kernel acknowledges until its buffers are full, and then answers probes
 * of its closed window. (TCP_USER_TIMEOUT would end such a connection, however many probes were answered.) */
#include <linux/tcp.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include "src/host/world.h"

enum { DEAD_MS = 3000, LOOK_MS = 500, PROBES = 3 };

void
host_path_watch(int fd)
{
	/* The first probe after 2 s of silence; 1 s later without an answer it is over. */
	const struct {
		int option, value;
	} set[] = { { TCP_NODELAY, 1 }, { TCP_KEEPIDLE, 2 }, { TCP_KEEPINTVL, 1 }, { TCP_KEEPCNT, 1 }, { TCP_SYNCNT, 1 } };
	int one = 1;

	(void)setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &one, sizeof one);
	for (size_t i = 0; i < rk_countof(set); i++)
		(void)setsockopt(fd, IPPROTO_TCP, set[i].option, &set[i].value, sizeof set[i].value);
}

void
host_path_used(struct host_conn *c)
{
	struct host_world *w = host_of(c->conn.env);

	if (c->unheard_ms > 0)
		return;
	c->unheard_ms = w->now_ms;
	w->path_ms = rk_min(w->path_ms, w->now_ms + LOOK_MS);
}

/* Looks at one with bytes under way; false: there is no way to the peer any more. */
static bool
look(struct host_conn *c, int64_t now_ms)
{
	struct tcp_info t = { 0 };
	socklen_t len = sizeof t;

	if (getsockopt(c->fd, IPPROTO_TCP, TCP_INFO, &t, &len) != 0 || len < offsetof(struct tcp_info, tcpi_snd_wnd) + 4
	    || (t.tcpi_unacked == 0 && t.tcpi_notsent_bytes == 0)) {
		c->unheard_ms = 0;
		return true;
	}
	int64_t quiet_ms = rk_min(now_ms - c->unheard_ms, (int64_t)t.tcpi_last_ack_recv);
	bool room = t.tcpi_snd_wnd >= t.tcpi_snd_mss;
	return quiet_ms < DEAD_MS || (!room && t.tcpi_probes < PROBES);
}

void
host_paths_look(struct host_world *w)
{
	if (w->now_ms < w->path_ms)
		return;
	w->path_ms = INT64_MAX;
	rk_list_each_safe(&w->kept, m, next) {
		struct host_conn *c = rk_of(m, struct host_conn, lru);
		if (c->unheard_ms > 0 && !look(c, w->now_ms)) {
			/* Otherwise the kernel would still deliver the requests if the path returned a minute later. */
			(void)setsockopt(c->fd, SOL_SOCKET, SO_LINGER, &(struct linger){ .l_onoff = 1 }, sizeof(struct linger));
			host_conn_kill(c, RK_DEBUG, "the peer does not acknowledge TCP packets");
		} else if (c->unheard_ms > 0) {
			w->path_ms = w->now_ms + LOOK_MS;
		}
	}
}
