/* jobs.h - runs functions in child processes, in parallel and with a time limit, and captures their output.
 *
 * The clients of the commands block. A process for each job lets a command stop any of them at its deadline. */
#ifndef CMD_JOBS_H
#define CMD_JOBS_H
#include "base/list.h"
#include "base/str.h"

enum { CMD_JOBS_PARALLEL = 48, CMD_JOB_OUTPUT_MAX = 32 << 20 };

enum cmd_job_end {
	CMD_JOB_EXITED,
	CMD_JOB_CRASHED,     /* status is the signal */
	CMD_JOB_TOO_LARGE,   /* its output reached CMD_JOB_OUTPUT_MAX */
	CMD_JOB_TIMED_OUT,
	CMD_JOB_INTERRUPTED, /* by SIGINT or SIGTERM to this process */
	CMD_JOB_NOT_STARTED  /* status is errno, or 0 if no time was left */
};

struct cmd_job_result {
	enum cmd_job_end end;
	int status;
	int64_t took_ms;
	struct rk_str out, err; /* zero-terminated and never null; valid, and writable, during done */
};

/* In the caller's memory, until done is called. */
struct cmd_job {
	int (*run)(struct cmd_job *);                                 /* in the child; returns the exit status */
	void (*done)(struct cmd_job *, const struct cmd_job_result *); /* in this process, once; may add jobs */
	/* private */
	struct rk_list link;
	pid_t pid;
	int out, err;
	int64_t began_ms;
};

/* Runs the jobs of the queue in its order, until it is empty. Each gets at most each_ms, and none runs after until_ms
 * (cmd_now_ms). */
void cmd_jobs_run(struct rk_list *queue, int64_t each_ms, int64_t until_ms);
static inline void
cmd_jobs_add(struct rk_list *queue, struct cmd_job *job)
{
	rk_list_add(queue, &job->link);
}
#endif
