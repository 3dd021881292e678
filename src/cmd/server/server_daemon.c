/* server_daemon.c - rookery server --daemon: detaches the node, and reports whether it has started.
 *
 * The parent's wait is limited. A script may start the voters of a quorum one after another, and a recovery can take
 * minutes. */
#include <stdatomic.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include "src/cmd/server/server.h"
#include "src/host/say.h"

enum { WAIT_MS = 5000, LISTENING_WAIT_MS = 1000, POLL_US = 10000, SHOWN_BYTES = 8192 };

static atomic_int *stage; /* shared by both processes; NULL without --daemon */

void
cmd_server_daemon_reached(enum cmd_daemon_stage reached)
{
	if (stage != NULL)
		atomic_store(stage, (int)reached);
}

/* Copies the end of what the node has logged to standard error. */
static void
show_log(const char *path, off_t start_pos, off_t end_pos)
{
	char text[SHOWN_BYTES];
	int fd = end_pos > start_pos ? open(path, O_RDONLY) : -1;

	if (fd < 0)
		return;
	ssize_t len = pread(fd, text, sizeof text, rk_max(start_pos, end_pos - SHOWN_BYTES));
	if (len > 0)
		fwrite(text, 1, (size_t)len, stderr);
	close(fd);
}

/* False: the node has exited. */
static bool
await_start(pid_t node)
{
	int64_t deadline_ms = cmd_now_ms() + WAIT_MS;

	while (waitpid(node, NULL, WNOHANG) == 0) {
		if (atomic_load(stage) == CMD_DAEMON_READY || cmd_now_ms() >= deadline_ms)
			return true;
		if (atomic_load(stage) == CMD_DAEMON_LISTENING)
			deadline_ms = rk_min(deadline_ms, cmd_now_ms() + LISTENING_WAIT_MS);
		usleep(POLL_US);
	}
	return false;
}

int
cmd_server_daemon(const struct cmd_args *a)
{
	const char *dir = getenv("LOG_DIR");
	char path[PATH_MAX];

	snprintf(path, sizeof path, "%s/rookery-server.out", dir == NULL ? "." : dir);
	int out = open(path, O_WRONLY | O_CREAT | O_APPEND, 0644);
	if (out < 0) {
		rk_say(RK_ERROR, "%s cannot be written: %s", path, strerror(errno));
		return 1;
	}
	off_t start_pos = lseek(out, 0, SEEK_END);
	stage = mmap(NULL, sizeof *stage, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	pid_t node = stage == MAP_FAILED ? -1 : fork();
	if (node < 0) {
		rk_say(RK_ERROR, "cannot run in the background: %s", strerror(errno));
		close(out);
		return 1;
	}
	if (node == 0) {
		setsid();
		dup2(open("/dev/null", O_RDONLY), 0);
		dup2(out, 1);
		dup2(out, 2);
		return 0;
	}
	bool runs = await_start(node);
	if (!runs) {
		show_log(path, start_pos, lseek(out, 0, SEEK_END));
		cmd_fail(a, "the node has exited during its start. Its output is in %s.", path);
	} else if (atomic_load(stage) != CMD_DAEMON_READY) {
		cmd_say("The node (process %d) is still starting. Its output is in %s.", (int)node, path);
	}
	fflush(stderr);
	_exit(runs ? 0 : 1); /* the node owns everything that the callers would clean up */
}
