/* exec.c - runs the operator's command for some nodes.
 *
 * The shell gets the command exactly as the operator wrote it. The node is in the environment, so nothing that a
 * node has registered is ever parsed as shell syntax. The command is never killed, because it may be half-way between
 * stopping and starting a node. */
#include <fcntl.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>
#include "base/formats/escape.h"
#include "src/cmd/ops/jobs/job.h"

enum { POLL_MS = 100 };

/* ssh would take a leading dash for an option, and passes its arguments to another shell. */
bool
cmd_job_can_exec(struct cmd_job *j, const struct cmd_peer *m)
{
	struct rk_arena *a = &j->s.c.arena;

	if (m->host.len <= 0)
		cmd_job_fail(j, "the cluster does not know the host of node %d, so --exec cannot be run for it. Stop or "
		    "restart that node yourself", m->id);
	else if (m->host.at[0] == '-' || strspn(rk_arena_str(a, m->host).at, RK_ALNUM ".-_:%") != (size_t)m->host.len)
		cmd_job_fail(j, "node %d advertises %s, which is not a host name. Correct its advertised.listeners", m->id,
		    rk_shell_word(a, m->host));
	else
		return true;
	return false;
}

/* Returns 0, or an errno. */
static int
spawn(struct cmd_job *j, const struct cmd_peer *m, pid_t *pid)
{
	struct rk_arena *a = &j->s.c.arena;
	char shell[] = "/bin/sh", option[] = "-c", *command = strdup(cmd_text(&j->a, "exec"));
	char *argv[] = {shell, option, command, NULL};
	posix_spawn_file_actions_t files;
	posix_spawnattr_t attributes;
	sigset_t none, broken_pipe;

	setenv("NODE_ID", rk_arena_print(a, "%d", m->id).at, 1);
	setenv("NODE_HOST", rk_arena_str(a, m->host).at, 1);
	sigemptyset(&none);
	sigemptyset(&broken_pipe);
	sigaddset(&broken_pipe, SIGPIPE);
	posix_spawnattr_init(&attributes);
	posix_spawnattr_setsigmask(&attributes, &none);
	posix_spawnattr_setsigdefault(&attributes, &broken_pipe);
	posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF);
	posix_spawn_file_actions_init(&files);
	posix_spawn_file_actions_addopen(&files, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
	int err = command == NULL ? ENOMEM : posix_spawn(pid, shell, &files, &attributes, argv, environ);
	posix_spawn_file_actions_destroy(&files);
	posix_spawnattr_destroy(&attributes);
	free(command);
	return err;
}

static bool
await(struct cmd_job *j, int32_t id, pid_t pid, int64_t deadline_ms, bool *succeeded)
{
	int status = 0;
	pid_t ended;

	while ((ended = waitpid(pid, &status, WNOHANG)) == 0) {
		if (cmd_now_ms() >= deadline_ms) {
			cmd_job_fail(j, "the command for node %d (process %ld) is still running after %" PRId64 " s. When it has "
			    "ended, run the same command again to continue", id, (long)pid, j->timeout_ms / 1000);
			return false;
		}
		if (!cmd_job_pause(j, POLL_MS))
			return false;
	}
	if (ended == pid && status == 0)
		return true;
	*succeeded = false;
	cmd_job_fail(j, "the command for node %d %s %d. Fix the cause, then run the same command again to continue", id,
	    WIFSIGNALED(status) ? "was killed by signal" : "exited with status",
	    WIFSIGNALED(status) ? WTERMSIG(status) : WEXITSTATUS(status));
	return true;
}

bool
cmd_job_exec(struct cmd_job *j, struct cmd_ids ids)
{
	pid_t *pid = rk_arena_get(&j->s.c.arena, (size_t)ids.len, sizeof *pid);
	int64_t deadline_ms = cmd_now_ms() + j->timeout_ms;
	int32_t started = 0;
	int err = 0;

	for (int32_t i = 0; i < ids.len; i++)
		if (!cmd_job_can_exec(j, cmd_job_member(j, ids.at[i])))
			return false;
	fflush(stdout);
	signal(SIGCHLD, SIG_DFL); /* if it is ignored, the exit status is lost */
	while (started < ids.len && (err = spawn(j, cmd_job_member(j, ids.at[started]), &pid[started])) == 0)
		started++;
	if (err != 0)
		cmd_job_fail(j, "cannot run the command for node %d: %s", ids.at[started], strerror(err));
	bool succeeded = err == 0;
	for (int32_t i = 0; i < started; i++)
		if (!await(j, ids.at[i], pid[i], deadline_ms, &succeeded))
			return false;
	return succeeded;
}
