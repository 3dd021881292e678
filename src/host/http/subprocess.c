/* subprocess.c - runs a command in a child process, with limits on its time, memory and output.
 *
 * A thread of its own starts and watches each process. The core thread cannot, because posix_spawn waits until the
 * executable has been read from disk. A worker is not used, so that the workers stay free and a hung one delays
 * nothing here. The thread only appends to the output buffers and then publishes their lengths, so the core thread
 * reads them without a lock. */
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <spawn.h>
#include <stdatomic.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include "base/digest.h"
#include "src/host/cgroup.h"
#include "src/host/clock.h"
#include "src/host/http/subprocess.h"
#include "src/host/world.h"

enum { WATCH_MS = 25, ARGS_MAX = 16, STREAMS = 2 };

struct page_subprocess {
	struct page_command command; /* points into the arena */
	struct rk_arena arena;
	char *argv[ARGS_MAX + 1];
	pthread_t thread;
	bool has_thread;
	int64_t began_ms;
	atomic_bool cancelled, ended;
	struct {
		char *bytes;
		atomic_int len;
	} stream[STREAMS]; /* stdout and stderr */
	/* The thread's until ended is set. */
	int64_t ended_ms;
	int exit_status;
	char failure[160];
};

static void
close_if_open(int *fd)
{
	if (*fd >= 0)
		close(*fd);
	*fd = -1;
}

/* --- starting */

/* Returns 0 or an errno. The child gets fd as its three standard descriptors, and default signal handling. */
static int
spawn_with(const struct page_subprocess *s, const int fd[3], pid_t *pid)
{
	posix_spawn_file_actions_t actions;
	posix_spawnattr_t attr;
	sigset_t none, all;
	int error = 0;

	sigemptyset(&none);
	sigfillset(&all);
	posix_spawnattr_init(&attr);
	posix_spawnattr_setsigmask(&attr, &none);
	posix_spawnattr_setsigdefault(&attr, &all);
	posix_spawnattr_setflags(&attr, POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF);
	posix_spawn_file_actions_init(&actions);
	for (int i = 0; i < 3 && error == 0; i++)
		error = posix_spawn_file_actions_adddup2(&actions, fd[i], i);
#if defined(__GLIBC__) && __GLIBC__ * 100 + __GLIBC_MINOR__ >= 234
	if (error == 0) /* LMDB opens its data files without O_CLOEXEC */
		error = posix_spawn_file_actions_addclosefrom_np(&actions, 3);
#endif
	if (error == 0)
		error = posix_spawn(pid, s->command.path, &actions, &attr, s->argv, environ);
	posix_spawn_file_actions_destroy(&actions);
	posix_spawnattr_destroy(&attr);
	return error;
}

/* Returns 0 or an errno. In both cases the caller closes the descriptors in from. */
static int
spawn(const struct page_subprocess *s, struct pollfd from[STREAMS], pid_t *pid)
{
	struct rk_str input = s->command.input;
	int fd[3] = { memfd_create("input", MFD_CLOEXEC), -1, -1 };
	int error = fd[0] < 0 ? errno : 0;

	if (error == 0 && pwrite(fd[0], input.at, (size_t)input.len, 0) != input.len)
		error = ENOMEM;
	for (int i = 0, ends[2]; i < STREAMS && error == 0; i++) {
		if (pipe2(ends, O_CLOEXEC) != 0) {
			error = errno;
			break;
		}
		from[i].fd = ends[0];
		fd[i + 1] = ends[1];
	}
	if (error == 0)
		error = spawn_with(s, fd, pid);
	for (int i = 0; i < 3; i++)
		close_if_open(&fd[i]);
	return error;
}

/* If the machine runs out of memory, the kernel kills this process before the node. */
static void
prefer_for_oom_kill(pid_t pid)
{
	char path[64];

	snprintf(path, sizeof path, "/proc/%d/oom_score_adj", (int)pid);
	int fd = open(path, O_WRONLY | O_CLOEXEC);
	if (fd >= 0)
		(void)!write(fd, "1000", 4);
	close_if_open(&fd);
}

/* --- watching */

/* An rlimit would count address space instead, such as unused thread stacks, and would end in an unexplained abort. */
static int64_t
resident_bytes(pid_t pid)
{
	char path[64], text[128] = "";

	snprintf(path, sizeof path, "/proc/%d/statm", (int)pid);
	int fd = open(path, O_RDONLY | O_CLOEXEC);
	if (fd >= 0)
		(void)!read(fd, text, sizeof text - 1);
	close_if_open(&fd);
	const char *second = strchr(text, ' ');
	return second == NULL ? 0 : strtoll(second, NULL, 10) * sysconf(_SC_PAGESIZE);
}

/* Waits up to WATCH_MS for output, and appends it. Closes a pipe at its end. */
static void
collect(struct page_subprocess *s, struct pollfd from[STREAMS])
{
	if (poll(from, STREAMS, WATCH_MS) <= 0)
		return;
	for (int i = 0; i < STREAMS; i++) {
		if (from[i].revents == 0)
			continue;
		int len = atomic_load(&s->stream[i].len), room = s->command.output_max_bytes - len;
		ssize_t n = read(from[i].fd, s->stream[i].bytes + len, (size_t)room + 1);
		if (n > 0)
			atomic_store(&s->stream[i].len, len + (int)rk_min(n, room));
		else if (n == 0 || errno != EINTR)
			close_if_open(&from[i].fd);
		if (n > room)
			snprintf(s->failure, sizeof s->failure, "printed more than %d KiB",
			    s->command.output_max_bytes >> 10);
	}
}

static void
note_exit(struct page_subprocess *s, pid_t waited, int status)
{
	if (waited < 0)
		snprintf(s->failure, sizeof s->failure, "has an unknown exit status, because SIGCHLD is ignored");
	else if (WIFSIGNALED(status))
		snprintf(s->failure, sizeof s->failure, "was terminated by signal %d", WTERMSIG(status));
	else
		s->exit_status = WEXITSTATUS(status);
}

/* Returns when the process has exited or has been killed, and has been reaped. */
static void
watch(struct page_subprocess *s, struct pollfd from[STREAMS], pid_t pid)
{
	int64_t deadline_ms = host_clock_ms() + s->command.time_max_ms;
	int64_t memory_max = rk_min(s->command.memory_max_bytes, host_memory_bytes("") / 4);
	int status = 0;

	while (s->failure[0] == '\0') {
		collect(s, from);
		pid_t waited = from[0].fd < 0 && from[1].fd < 0 ? waitpid(pid, &status, WNOHANG) : 0;
		if (waited != 0) {
			note_exit(s, waited, status);
			return;
		}
		if (atomic_load(&s->cancelled))
			snprintf(s->failure, sizeof s->failure, "was cancelled");
		else if (host_clock_ms() >= deadline_ms)
			snprintf(s->failure, sizeof s->failure, "timed out after %g s",
			    (double)s->command.time_max_ms / 1000);
		else if (resident_bytes(pid) > memory_max)
			snprintf(s->failure, sizeof s->failure, "used more than %d MiB of memory",
			    (int)(memory_max >> 20));
	}
	kill(pid, SIGKILL);
	while (waitpid(pid, &status, 0) < 0 && errno == EINTR)
		;
}

static void
publish_end(struct page_subprocess *s)
{
	rk_secret_wipe((char *)(uintptr_t)s->command.input.at, (size_t)s->command.input.len);
	s->ended_ms = host_clock_ms();
	atomic_store(&s->ended, true);
}

static void *
run(void *arg)
{
	struct page_subprocess *s = arg;
	struct pollfd from[STREAMS] = { { .fd = -1, .events = POLLIN }, { .fd = -1, .events = POLLIN } };
	char text[100];
	pid_t pid = 0;
	int error = spawn(s, from, &pid);

	if (error == 0) {
		prefer_for_oom_kill(pid);
		watch(s, from, pid);
	} else {
		snprintf(s->failure, sizeof s->failure, "could not be started (%s)",
		    strerror_r(error, text, sizeof text));
	}
	for (int i = 0; i < STREAMS; i++)
		close_if_open(&from[i].fd);
	publish_end(s);
	return NULL;
}

/* --- the core thread's side */

static char *
copy(struct page_subprocess *s, const char *text)
{
	return (char *)(uintptr_t)rk_arena_str(&s->arena, rk_str_of(text)).at;
}

static struct page_subprocess *
subprocess_start(const struct page_command *command)
{
	struct page_subprocess *s = rk_new(struct page_subprocess);

	rk_assert(command->input.len >= 0 && command->output_max_bytes > 0);
	rk_arena_init(&s->arena, SIZE_MAX / 2);
	s->began_ms = host_clock_ms();
	s->command = *command;
	s->command.path = copy(s, command->path != NULL ? command->path : "/proc/self/exe");
	s->command.input = rk_arena_str(&s->arena, command->input);
	s->command.argv = NULL;
	for (int i = 0; command->argv[i] != NULL; i++) {
		rk_assert(i < ARGS_MAX);
		s->argv[i] = copy(s, command->argv[i]);
	}
	for (int i = 0; i < STREAMS; i++) /* the extra byte shows that the limit was exceeded */
		s->stream[i].bytes = rk_arena_raw(&s->arena, (size_t)command->output_max_bytes + 1);
	if (s->arena.over)
		s->command.input = (struct rk_str){ s->failure, 0 };
	s->has_thread = !s->arena.over && host_thread_start(&s->thread, run, s);
	if (!s->has_thread) {
		snprintf(s->failure, sizeof s->failure, "could not be started (the node is out of threads or memory)");
		publish_end(s);
	}
	return s;
}

static struct page_subprocess_state
subprocess_state(const struct page_subprocess *s)
{
	struct page_subprocess_state state = { .ended = atomic_load(&s->ended) }; /* first, so the output is whole */
	int64_t now_ms = host_clock_ms();

	state.out = (struct rk_str){ s->stream[0].bytes, atomic_load(&s->stream[0].len) };
	state.err = (struct rk_str){ s->stream[1].bytes, atomic_load(&s->stream[1].len) };
	state.began_ago_ms = now_ms - s->began_ms;
	if (state.ended) {
		state.ended_ago_ms = now_ms - s->ended_ms;
		state.exit_status = s->exit_status;
		state.failure = s->failure[0] != '\0' ? s->failure : NULL;
	}
	return state;
}

static void
subprocess_release(struct page_subprocess *s)
{
	atomic_store(&s->cancelled, true);
	if (s->has_thread)
		pthread_join(s->thread, NULL);
	rk_arena_free(&s->arena);
	rk_mem_put(s);
}

const struct page_subprocess_ops host_subprocess_ops = { subprocess_start, subprocess_state, subprocess_release };
