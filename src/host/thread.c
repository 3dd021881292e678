/* thread.c - starts a thread with a small stack and with signals blocked. */
#include <pthread.h>
#include <signal.h>
#include "src/host/world.h"

enum { STACK = 256 * 1024 };

bool
host_thread_start(pthread_t *thread, void *(*fn)(void *), void *arg)
{
	/* A fault whose signal is blocked would bypass crash.c, and dump the heap. */
	const int unblocked[] = { HOST_STAND_STILL, SIGSEGV, SIGBUS, SIGILL, SIGFPE, SIGSYS, SIGTRAP };
	pthread_attr_t attr;
	sigset_t all, old;

	pthread_attr_init(&attr);
	pthread_attr_setstacksize(&attr, STACK);
	sigfillset(&all);
	for (size_t i = 0; i < rk_countof(unblocked); i++)
		sigdelset(&all, unblocked[i]);
	pthread_sigmask(SIG_SETMASK, &all, &old);
	bool good = pthread_create(thread, &attr, fn, arg) == 0;
	pthread_sigmask(SIG_SETMASK, &old, NULL);
	pthread_attr_destroy(&attr);
	return good;
}

int64_t
host_thread_cpu_ms(pthread_t thread)
{
	clockid_t id;

	return pthread_getcpuclockid(thread, &id) == 0 ? host_read_clock_ns(id) / 1000000 : 0;
}
