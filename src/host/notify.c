/* notify.c - words to the service manager (systemd's Type=notify and notify-reload), when there is one.
 *
 * READY=1 goes out when clients may be served, and so `systemctl restart` of one node after the other never takes more
 * than one away. Until then, and while the server stops, every sign of progress extends the manager's time limit: a
 * start that recovers logs for an hour is none that hangs. A cluster that is started one node after the other
 * must not wait for itself, though: a node that has done its part, and knows no leader of the quorum for OTHERS_MS, is
 * reported as started, with what it waits for as its status.
 *
 * With WatchdogSec= the loop shows twice in each interval that it still turns. */
#include <sys/socket.h>
#include <sys/un.h>
#include "src/host/world.h"
#include "src/node/health.h"

enum { EVERY_MS = 10000, OTHERS_MS = 10000 };
#define EXTEND "EXTEND_TIMEOUT_USEC=90000000\n"

/* A datagram to the socket that NOTIFY_SOCKET names; a leading @ is an abstract name. */
void
host_notify(const char *state)
{
	const char *path = getenv("NOTIFY_SOCKET");
	struct sockaddr_un to = { .sun_family = AF_UNIX };

	if (path == NULL || strlen(path) >= sizeof to.sun_path || strlen(path) < 2)
		return;
	int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	if (fd < 0)
		return;
	memcpy(to.sun_path, path, strlen(path));
	if (path[0] == '@')
		to.sun_path[0] = '\0';
	(void)sendto(fd, state, strlen(state), MSG_NOSIGNAL, (struct sockaddr *)&to,
	    (socklen_t)(offsetof(struct sockaddr_un, sun_path) + strlen(path)));
	close(fd);
}

/* words: what goes in front of the status, each with its line's end. */
static void
tell(struct host_world *w, const char *words, const char *status)
{
	char text[400];

	if (status != w->told_status)
		rk_str_copy(w->told_status, sizeof w->told_status, rk_str_of(status));
	snprintf(text, sizeof text, "%sSTATUS=%s", words, w->told_status);
	host_notify(text);
	w->notify_ms = w->now_ms + EVERY_MS;
}

static void
feed_watchdog(struct host_world *w)
{
	if (w->watchdog_ms == 0 || w->now_ms < w->fed_ms + w->watchdog_ms)
		return;
	w->fed_ms = w->now_ms;
	host_notify("WATCHDOG=1");
}

void
host_notify_start(struct host_world *w)
{
	const char *us = getenv("WATCHDOG_USEC"), *pid = getenv("WATCHDOG_PID");

	w->managed = getenv("NOTIFY_SOCKET") != NULL;
	w->started_ms = w->now_ms;
	if (w->managed && us != NULL && (pid == NULL || atoll(pid) == getpid()))
		w->watchdog_ms = atoll(us) <= 0 ? 0 : rk_max(atoll(us) / 2000, 1);
	if (w->managed)
		tell(w, EXTEND, "Opening the log directories.");
}

/* A start or a stop that takes long in one piece reads and writes files, and is seen here. */
void
host_notify_alive(struct host_world *w)
{
	host_look_at_clocks(w);
	if (w->managed && w->now_ms >= w->notify_ms)
		tell(w, EXTEND, w->told_status);
	feed_watchdog(w);
}

static bool
for_others_only(const struct host_world *w)
{
	return node_waits(w->node) && w->now_ms - w->started_ms >= OTHERS_MS;
}

static void
report(struct host_world *w, const char *why)
{
	char status[sizeof w->told_status];
	bool limited = !w->told_ready || w->stopping; /* the manager's patience has an end now */

	snprintf(status, sizeof status, "%s%s.", w->stopping ? "Stopping" : why == NULL ? "Serving" : "Not ready: ",
	    w->stopping || why == NULL ? "" : why);
	if (!w->told_ready && !w->stopping && (why == NULL || for_others_only(w))) {
		w->told_ready = true;
		tell(w, "READY=1\n", status);
	} else if (strcmp(status, w->told_status) != 0 || (limited && w->now_ms >= w->notify_ms)) {
		tell(w, limited ? EXTEND : "", status);
	}
}

/* To know how it is, the node looks at its disks: one that serves is not asked in every round. */
enum { ASK_MS = 100 };

void
host_notify_turn(struct host_world *w)
{
	w->unasked = w->serving && !w->stopping && w->now_ms < w->asked_ms + ASK_MS;
	if (!w->unasked) {
		const char *why = node_why(w->node);
		w->asked_ms = w->now_ms;
		w->serving = why == NULL && !w->stopping;
		if (w->managed)
			report(w, w->told_ready ? node_health_why(w->node) : why);
	}
	feed_watchdog(w);
}

int64_t
host_notify_next_ms(const struct host_world *w)
{
	int64_t at = w->watchdog_ms > 0 ? w->fed_ms + w->watchdog_ms : INT64_MAX;

	if (w->managed && w->unasked)
		at = rk_min(at, w->asked_ms + ASK_MS);
	return w->managed && w->node != NULL && (!w->told_ready || w->stopping) ? rk_min(at, w->notify_ms) : at;
}
