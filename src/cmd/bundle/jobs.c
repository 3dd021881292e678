/* jobs.c - runs functions in child processes; see jobs.h. The output goes to files in memory, so that a full disk does
 * not matter and no pipe has to be drained. */
#include <signal.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include "src/cmd/cmd.h"
#include "src/cmd/bundle/jobs.h"

struct runner {
	struct rk_list running;
	uint32_t count;
	sigset_t signals, usual_mask;
	int64_t each_ms, until_ms;
	bool interrupted;
};

static void
run_child(const struct runner *r, struct cmd_job *j)
{
	struct rlimit size = { CMD_JOB_OUTPUT_MAX, CMD_JOB_OUTPUT_MAX }, no_core = { 0, 0 };
	int null = open("/dev/null", O_RDONLY | O_CLOEXEC);

	prctl(PR_SET_PDEATHSIG, SIGKILL);
	setpgid(0, 0); /* Ctrl-C reaches only the parent */
	setrlimit(RLIMIT_FSIZE, &size);
	setrlimit(RLIMIT_CORE, &no_core);
	sigprocmask(SIG_SETMASK, &r->usual_mask, NULL);
	if (null < 0 || dup2(null, 0) < 0 || dup2(j->out, 1) < 0 || dup2(j->err, 2) < 0)
		_exit(127);
	int status = j->run(j);
	fflush(stdout);
	fflush(NULL); /* also the streams below the terminal filter */
	_exit(status);
}

/* Reads and closes the file. The caller frees the text. */
static struct rk_str
take_output(int fd)
{
	off_t size = fd < 0 ? 0 : lseek(fd, 0, SEEK_END);
	size_t len = (size_t)rk_min(rk_max(size, 0), CMD_JOB_OUTPUT_MAX);
	char *text = rk_mem_get(len + 1);
	ssize_t got = fd < 0 || len == 0 ? 0 : pread(fd, text, len, 0);

	if (fd >= 0)
		close(fd);
	return (struct rk_str){ text, (int32_t)rk_max(got, 0) };
}

static void
finish(struct cmd_job *j, enum cmd_job_end end, int status)
{
	struct cmd_job_result result = { end, status, cmd_now_ms() - j->began_ms, take_output(j->out), take_output(j->err) };

	if (result.out.len == CMD_JOB_OUTPUT_MAX)
		result.end = CMD_JOB_TOO_LARGE;
	rk_list_del(&j->link);
	j->done(j, &result);
	rk_mem_put((char *)(uintptr_t)result.out.at);
	rk_mem_put((char *)(uintptr_t)result.err.at);
}

static void
start(struct runner *r, struct cmd_job *j)
{
	j->began_ms = cmd_now_ms();
	j->out = j->err = -1;
	if (r->interrupted || j->began_ms >= r->until_ms) {
		finish(j, r->interrupted ? CMD_JOB_INTERRUPTED : CMD_JOB_NOT_STARTED, 0);
		return;
	}
	fflush(stdout);
	fflush(NULL);
	if ((j->out = memfd_create("stdout", MFD_CLOEXEC)) < 0 || (j->err = memfd_create("stderr", MFD_CLOEXEC)) < 0
	    || (j->pid = fork()) < 0) {
		finish(j, CMD_JOB_NOT_STARTED, errno);
		return;
	}
	if (j->pid == 0)
		run_child(r, j);
	rk_list_del(&j->link);
	rk_list_add(&r->running, &j->link);
	r->count++;
}

/* Finishes the jobs that have ended or are out of time. Returns the next deadline. */
static int64_t
reap(struct runner *r)
{
	int64_t next_ms = r->until_ms;

	rk_list_each_safe(&r->running, m, next) {
		struct cmd_job *j = rk_of(m, struct cmd_job, link);
		int64_t due_ms = rk_min(j->began_ms + r->each_ms, r->until_ms);
		int status = 0;
		if (waitpid(j->pid, &status, WNOHANG) != 0) {
			finish(j, WIFEXITED(status) ? CMD_JOB_EXITED : CMD_JOB_CRASHED,
			    WIFEXITED(status) ? WEXITSTATUS(status) : WTERMSIG(status));
		} else if (r->interrupted || cmd_now_ms() >= due_ms) {
			kill(j->pid, SIGKILL);
			waitpid(j->pid, NULL, 0);
			finish(j, r->interrupted ? CMD_JOB_INTERRUPTED : CMD_JOB_TIMED_OUT, 0);
		} else {
			next_ms = rk_min(next_ms, due_ms);
			continue;
		}
		r->count--;
	}
	return next_ms;
}

static void
wait_for_signal(struct runner *r, int64_t until_ms)
{
	int64_t ms = rk_max(until_ms - cmd_now_ms(), 0);
	int got = sigtimedwait(&r->signals, NULL, &(struct timespec){ ms / 1000, ms % 1000 * 1000000 });

	r->interrupted |= got == SIGINT || got == SIGTERM;
}

void
cmd_jobs_run(struct rk_list *queue, int64_t each_ms, int64_t until_ms)
{
	struct runner r = { .each_ms = each_ms, .until_ms = until_ms };

	rk_list_init(&r.running);
	signal(SIGCHLD, SIG_DFL); /* if the parent ignored it, the exit statuses would be lost */
	sigemptyset(&r.signals);
	sigaddset(&r.signals, SIGCHLD);
	sigaddset(&r.signals, SIGINT);
	sigaddset(&r.signals, SIGTERM);
	sigprocmask(SIG_BLOCK, &r.signals, &r.usual_mask);
	while (!rk_list_empty(queue) || r.count > 0) {
		while (!rk_list_empty(queue) && r.count < CMD_JOBS_PARALLEL)
			start(&r, rk_of(queue->next, struct cmd_job, link));
		int64_t next_ms = reap(&r);
		if (r.count > 0 && (rk_list_empty(queue) || r.count == CMD_JOBS_PARALLEL))
			wait_for_signal(&r, next_ms);
	}
	sigprocmask(SIG_SETMASK, &r.usual_mask, NULL);
}
