/* child.c - the processes of subprocess connectors; see system.h. */
#include <signal.h>
#include <spawn.h>
#include <sys/wait.h>
#include "src/host/connect/system.h"

/* Returns 0 or an error number. */
static int
spawn(int *pid, const int streams[3], const char *const *argv, const char *directory)
{
	posix_spawn_file_actions_t actions;
	posix_spawnattr_t attributes;
	sigset_t none, all;

	sigemptyset(&none);
	sigfillset(&all);
	posix_spawnattr_init(&attributes);
	posix_spawnattr_setsigmask(&attributes, &none);
	posix_spawnattr_setsigdefault(&attributes, &all);
	posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF | POSIX_SPAWN_SETPGROUP);
	posix_spawn_file_actions_init(&actions);
	for (int i = 0; i < 3; i++)
		posix_spawn_file_actions_adddup2(&actions, streams[i], i);
	posix_spawn_file_actions_addclosefrom_np(&actions, 3);
	posix_spawn_file_actions_addchdir_np(&actions, directory);
	int error = posix_spawnp(pid, argv[0], &actions, &attributes, (char *const *)argv, environ);
	posix_spawn_file_actions_destroy(&actions);
	posix_spawnattr_destroy(&attributes);
	return error;
}

bool
host_child_start(struct host_child *c, const char *const *argv, const char *directory)
{
	int ours[3] = { -1, -1, -1 }, theirs[3] = { -1, -1, -1 }, error = 0, pid = 0;

	for (int i = 0; i < 3 && error == 0; i++) {
		int ends[2];
		if (pipe2(ends, O_CLOEXEC) != 0) {
			error = errno;
			break;
		}
		ours[i] = ends[i == 0];
		theirs[i] = ends[i != 0];
		fcntl(ours[i], F_SETFL, O_NONBLOCK);
	}
	if (error == 0)
		error = spawn(&pid, theirs, argv, directory);
	for (int i = 0; i < 3; i++) {
		host_fd_close(theirs[i]);
		if (error != 0)
			host_fd_close(ours[i]);
	}
	*c = error == 0 ? (struct host_child){ pid, ours[0], ours[1], ours[2] } : (struct host_child){ 0, -1, -1, -1 };
	errno = error;
	return error == 0;
}

/* Leaves the child unreaped, so that the ID of its group cannot be reused before the group is killed. */
static bool
has_exited(int pid)
{
	siginfo_t info = { 0 };

	return waitid(P_PID, (id_t)pid, &info, WEXITED | WNOHANG | WNOWAIT) != 0 || info.si_pid != 0;
}

int
host_child_stop(struct host_child *c, int64_t until_ms)
{
	int status = 0;

	if (c->pid == 0)
		return 0;
	host_fd_close(c->input);
	host_fd_close(c->output);
	while (!has_exited(c->pid) && host_clock_ms() < until_ms)
		host_sleep_ms(5);
	host_fd_close(c->error);
	kill(-c->pid, SIGKILL);
	kill(c->pid, SIGKILL);
	TEMP_FAILURE_RETRY(waitpid(c->pid, &status, 0));
	*c = (struct host_child){ 0, -1, -1, -1 };
	return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}
