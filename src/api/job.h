/* job.h - a long request as a job of the scheduler (base/sched/sched.h), within its tenant's pace. */
#ifndef API_JOB_H
#define API_JOB_H
#include "base/sched/sched.h"
#include "src/api/api.h"

struct api_job {
	/* --- set by the caller, which zeroes the rest */
	struct api_call *call;
	void (*run)(struct api_job *); /* one slice; may finish the call */
	bool small; /* it probably needs one slice, and does not queue behind long requests of its API */

	/* --- private */
	struct rk_timer timer;
	bool started;
};

enum rk_work_class api_work_class(const struct api_call *);
bool api_job_may_start(const struct api_job *); /* at once, without queueing */
void api_job_queue(struct api_job *);
void api_job_delay(struct api_job *); /* queues it in a millisecond; for a job that polls */
void api_job_cancel(struct api_job *);
/* Runs work that continues a request, and may finish it. Its time counts for the caller's request_percentage. */
void api_charged(struct api_call *, rk_job *work, void *arg);
#endif
