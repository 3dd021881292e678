/* signal.c - what the process does when it is sent a signal.
 *
 * Most signals end a process that says nothing about them, and tools send them by habit: SIGUSR1 to have log files
 * opened again, SIGQUIT to see what a Java server is doing. None of them ends this one without a word: they stop it
 * cleanly, do what is meant, or are overlooked, which a line says. Faults of our own (SIGSEGV, SIGABRT, ...) end it,
 * SIGPIPE and SIGXFSZ become errors of the call that met them. */
#include <event2/event.h>
#include <signal.h>
#include "src/host/listeners.h"
#include "src/host/say.h"
#include "src/host/world.h"

static void
quit(struct host_world *w, int sig)
{
	if (sig != SIGTERM && sig != SIGINT)
		rk_say(RK_INFO, "Received signal %d (%s), which shuts down this node.", sig, strsignal(sig));
	host_quit(w);
}

static void
ignore(struct host_world *w, int sig)
{
	static struct rk_say_limit limit;

	rk_say_limited(&limit, w->now_ms, RK_INFO, "Ignoring signal %d (%s). SIGTERM shuts down the node, SIGHUP reloads its "
	    "configuration, SIGUSR1 reopens its log file, and SIGQUIT logs its status.", sig, strsignal(sig));
}

static void
reopen(struct host_world *w, int sig)
{
	char path[PATH_MAX];

	(void)w;
	(void)sig;
	switch (host_say_reopen(path)) {
	case HOST_SAY_NO_FILE:
		rk_say(RK_INFO, "SIGUSR1: the output is not a file, so there is no log file to reopen");
		return;
	case HOST_SAY_SAME:
		rk_say(RK_INFO, "SIGUSR1: the log file %s has not been rotated, so it is not reopened", path);
		return;
	case HOST_SAY_FAILED:
		rk_say(RK_WARN, "SIGUSR1: failed to reopen the log file %s: %s. Logging continues to the previous file.",
		    path, strerror(errno));
		return;
	case HOST_SAY_REOPENED:
		rk_say(RK_INFO, "SIGUSR1: reopened the log file %s", path);
	}
}

/* What is under way, and the last events, where a Java server would print its threads. */
static void
report(struct host_world *w, int sig)
{
	const char *why = w->node == NULL ? "starting" : node_why(w->node);

	(void)sig;
	rk_say(RK_INFO, "SIGQUIT: %s%s; %" PRIu32 " connections, %" PRIu32 " jobs on workers, %" PRIu32 " open files, %" PRIu64
	    " requests so far; the last events:", why == NULL ? "serving" : "not ready: ", why == NULL ? "" : why, w->conns,
	    host_pool_queued(&w->pool), w->files.open, w->frames);
	host_say_events();
}

static void
reload(struct host_world *w, int sig)
{
	char word[64], path[PATH_MAX];

	if (w->stopping)
		return;
	if (w->opt.reload == NULL) {
		quit(w, sig);
		return;
	}
	/* systemd compares this with the moment at which it sent the signal: to the microsecond. */
	snprintf(word, sizeof word, "RELOADING=1\nMONOTONIC_USEC=%" PRId64, host_read_clock_ns(CLOCK_MONOTONIC) / 1000);
	if (w->told_ready)
		host_notify(word);
	if (host_say_reopen(path) == HOST_SAY_REOPENED)
		rk_say(RK_INFO, "SIGHUP: reopened the log file %s", path);
	w->called = true;
	w->opt.reload(w->opt.reload_arg, w->node);
	host_listeners_look(w);
	if (w->told_ready)
		host_notify("READY=1");
}

typedef void action(struct host_world *, int sig);

/* NULL: the signal is left as it is. SIGPWR is how containers are told to halt; SIGXCPU comes shortly before the
 * kernel's own end of it; whoever sends SIGALRM has set a time limit. */
static action *
action_of(int sig)
{
	switch (sig) {
	case SIGTERM:
	case SIGINT:
	case SIGPWR:
	case SIGXCPU:
	case SIGALRM:
		return quit;
	case SIGHUP:
		return reload;
	case SIGUSR1:
		return reopen;
	case SIGQUIT:
		return report;
	case SIGUSR2:
	case SIGVTALRM:
	case SIGPROF:
	case SIGIO:
	case SIGSTKFLT:
		return ignore;
	default:
		return sig >= SIGRTMIN && sig <= SIGRTMAX ? ignore : NULL;
	}
}

static void
on_signal(evutil_socket_t sig, short what, void *arg)
{
	struct host_world *w = arg;

	(void)what;
	host_look_at_clocks(w);
	action_of((int)sig)(w, (int)sig);
}

/* A signal that a profiler or the like handles in this process stays with it. */
static bool
taken(int sig)
{
	struct sigaction now;

	return sig != SIGTERM && sig != SIGINT && sig != SIGHUP && sig != SIGQUIT
	    && (sigaction(sig, NULL, &now) != 0 || now.sa_handler != SIG_DFL);
}

void
host_signals_open(struct host_world *w)
{
	signal(SIGPIPE, SIG_IGN);
	signal(SIGXFSZ, SIG_IGN);
	w->signal = rk_mem_get((size_t)SIGRTMAX * sizeof *w->signal);
	for (int sig = 1; sig <= SIGRTMAX; sig++) {
		if (action_of(sig) == NULL || taken(sig))
			continue;
		struct event *e = &w->signal[w->signals++];
		evsignal_assign(e, w->base, sig, on_signal, w);
		event_add(e, NULL);
	}
}

void
host_signals_close(struct host_world *w)
{
	while (w->signals > 0)
		event_del(&w->signal[--w->signals]);
	rk_mem_put(w->signal);
	w->signal = NULL;
}
