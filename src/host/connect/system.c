/* system.c - the Connect worker's process, clocks, threads and descriptors. */
#include <malloc.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <sys/eventfd.h>
#include <sys/prctl.h>
#include <sys/random.h>
#include <sys/resource.h>
#include "src/host/connect/system.h"
#include "src/host/world.h"

enum { TIMER_SLACK_NS = 1500000, STACK_BYTES = 8 << 20, WAIT_MAX_MS = 3600000 };

void
host_process_prepare(void)
{
	struct rlimit files;

	host_say(RK_INFO);
	signal(SIGPIPE, SIG_IGN);
	/* librdkafka before 2.3 spins through the last fraction of a millisecond before each of its timers. With this slack,
	 * which all threads inherit, it wakes up after the timer instead. */
	prctl(PR_SET_TIMERSLACK, TIMER_SLACK_NS);
	/* By default each of the many threads keeps freed memory in an arena of its own. */
	mallopt(M_ARENA_MAX, 2);
	mallopt(M_MMAP_THRESHOLD, 4 << 20);
	mallopt(M_TRIM_THRESHOLD, 16 << 20);
	if (getrlimit(RLIMIT_NOFILE, &files) == 0) {
		files.rlim_cur = files.rlim_max;
		setrlimit(RLIMIT_NOFILE, &files);
	}
}

void
host_process_exit(int status)
{
	fflush(NULL);
	_exit(status);
}

void
host_process_ready(void)
{
	host_notify("READY=1");
}

char **
host_variables(void)
{
	return environ;
}

const char *
host_machine_name(struct rk_arena *a)
{
	char name[256] = "";

	return rk_arena_print(a, "%s", gethostname(name, sizeof name - 1) == 0 ? name : "localhost").at;
}

void
host_sleep_ms(int64_t ms)
{
	host_fd_wait(NULL, 0, host_clock_ms() + ms);
}

void
host_random_fill(void *to, size_t len)
{
	rk_assert(getrandom(to, len, 0) == (ssize_t)len);
}

int32_t
host_digest(const char *algorithm, struct rk_str bytes, uint8_t digest[HOST_DIGEST_MAX])
{
	size_t len = 0;

	ERR_set_mark();
	bool good = EVP_Q_digest(NULL, algorithm, NULL, bytes.at, (size_t)bytes.len, digest, &len);
	ERR_pop_to_mark();
	return good ? (int32_t)len : 0;
}

static int64_t
ms_until(int64_t until_ms)
{
	return rk_min(rk_max(until_ms - host_clock_ms(), 0), WAIT_MAX_MS);
}

/* --- threads */

struct start {
	char name[16];
	void (*run)(void *);
	void *arg;
};

static void *
thread_main(void *arg)
{
	struct start s = *(struct start *)arg;

	rk_mem_put(arg);
	pthread_setname_np(pthread_self(), s.name);
	s.run(s.arg);
	return NULL;
}

bool
host_thread_spawn(const char *name, void (*run)(void *), void *arg)
{
	struct start *s = rk_new(struct start);
	pthread_attr_t attributes;
	pthread_t thread;
	sigset_t all, old;

	*s = (struct start){ .run = run, .arg = arg };
	rk_str_copy(s->name, sizeof s->name, rk_str_of(name));
	pthread_attr_init(&attributes);
	pthread_attr_setdetachstate(&attributes, PTHREAD_CREATE_DETACHED);
	pthread_attr_setstacksize(&attributes, STACK_BYTES);
	sigfillset(&all);
	pthread_sigmask(SIG_SETMASK, &all, &old);
	int error = pthread_create(&thread, &attributes, thread_main, s);
	pthread_sigmask(SIG_SETMASK, &old, NULL);
	pthread_attr_destroy(&attributes);
	if (error != 0) {
		rk_mem_put(s);
		errno = error;
	}
	return error == 0;
}

struct host_monitor {
	pthread_mutex_t mutex;
	pthread_cond_t condition;
};

struct host_monitor *
host_monitor_new(void)
{
	struct host_monitor *m = rk_new(struct host_monitor);

	pthread_mutex_init(&m->mutex, NULL);
	pthread_cond_init(&m->condition, NULL);
	return m;
}

void
host_monitor_free(struct host_monitor *m)
{
	pthread_cond_destroy(&m->condition);
	pthread_mutex_destroy(&m->mutex);
	rk_mem_put(m);
}

void
host_monitor_enter(struct host_monitor *m)
{
	pthread_mutex_lock(&m->mutex);
}

void
host_monitor_leave(struct host_monitor *m)
{
	pthread_mutex_unlock(&m->mutex);
}

bool
host_monitor_wait(struct host_monitor *m, int64_t until_ms)
{
	int64_t ms = ms_until(until_ms), at = host_read_clock_ns(CLOCK_MONOTONIC) + ms * 1000000;

	if (ms > 0)
		pthread_cond_clockwait(&m->condition, &m->mutex, CLOCK_MONOTONIC,
		    &(struct timespec){ .tv_sec = at / 1000000000, .tv_nsec = at % 1000000000 });
	return ms > 0;
}

void
host_monitor_notify(struct host_monitor *m)
{
	pthread_cond_broadcast(&m->condition);
}

/* --- descriptors */

int
host_event_new(void)
{
	return eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
}

void
host_event_set(int fd)
{
	eventfd_write(fd, 1);
}

void
host_event_clear(int fd)
{
	eventfd_t count;

	eventfd_read(fd, &count);
}

void
host_fd_close(int fd)
{
	if (fd >= 0)
		close(fd);
}

void
host_fd_wait(struct host_watch *watch, uint32_t count, int64_t until_ms)
{
	struct pollfd fds[HOST_WATCHES_MAX] = { 0 };

	rk_assert(count <= HOST_WATCHES_MAX);
	for (uint32_t i = 0; i < count; i++) {
		fds[i].fd = watch[i].in || watch[i].out ? watch[i].fd : -1;
		fds[i].events = (short)((watch[i].in ? POLLIN : 0) | (watch[i].out ? POLLOUT : 0));
	}
	poll(fds, count, (int)ms_until(until_ms));
	for (uint32_t i = 0; i < count; i++)
		watch[i].is_ready = fds[i].revents != 0;
}

int64_t
host_fd_read(int fd, void *to, size_t len)
{
	return TEMP_FAILURE_RETRY(read(fd, to, len));
}

int64_t
host_fd_write_some(int fd, const void *from, size_t len)
{
	return TEMP_FAILURE_RETRY(write(fd, from, len));
}
