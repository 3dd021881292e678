/* steps.c - see steps.h. */
#include "src/api/steps.h"
#include "base/limits/limit.h"
#include "protocol/gen/keys.h"
#include "src/core/core.h"

/* Steps that touch files take a hundred times as long as others, so a turn is limited by time too. The clock is not
 * read for the first steps, which are all that most requests have. */
enum { UNTIMED_STEPS = 4 };

bool
api_steps_more(struct api_steps *s)
{
	rk_assert(!s->paused);
	if (s->count++ < rk_min(UNTIMED_STEPS, rk_limit(REQUEST_STEPS)))
		return true;
	return !rk_limit_exceeded(REQUEST_STEPS, s->count)
	    && rk_slice_more(s->call->shared->timers, &s->slice, api_work_class(s->call));
}

static void
end_pause(struct api_steps *s)
{
	rk_assert(s->paused);
	s->paused = false;
	s->count = 0;
	s->slice = (struct rk_slice){ 0 };
	rk_list_del(&s->link);
	api_job_cancel(&s->job);
}

static void
cancel(struct api_steps *s)
{
	end_pause(s);
	s->call->fate = API_CLOSE;
	s->cancel(s->call);
}

static bool
only_reads(const struct api_call *c)
{
	return c->head.key == KP_FETCH || api_row(c->head.key)->right.op == ACCESS_DESCRIBE;
}

static void
resume(void *arg)
{
	struct api_steps *s = arg;
	struct api_call *c = s->call;

	if (core_stopping(c->shared->core) || (c->gone && only_reads(c))) { /* a stopping node may have closed its logs */
		cancel(s);
		return;
	}
	end_pause(s);
	c->now_ms = rk_now(c->shared->env);
	c->wall_ms = rk_wall(c->shared->env);
	enum api_fate fate = s->resume(s);
	if (s->paused)
		return;
	if (fate != API_LATER) {
		c->fate = fate;
		api_finish(c);
	} else if (c->gone) {
		c->abandon(c);
	} else {
		api_pass(c);
	}
}

static void
on_turn(struct api_job *j)
{
	api_charged(j->call, resume, rk_of(j, struct api_steps, job));
}

enum api_fate
api_steps_pause(struct api_steps *s)
{
	struct api_call *c = s->call;

	rk_assert(!s->paused && s->resume != NULL && s->cancel != NULL);
	if (c->shared->paused.next == NULL)
		rk_list_init(&c->shared->paused);
	rk_list_add(&c->shared->paused, &s->link);
	s->paused = true;
	s->job.call = c;
	s->job.run = on_turn;
	c->first = true;
	c->abandon = NULL;
	api_job_queue(&s->job);
	return API_LATER;
}

enum api_fate
api_steps_wait(struct api_steps *s)
{
	enum api_fate fate = api_steps_pause(s);

	api_job_delay(&s->job);
	return fate;
}

void
api_steps_close(struct api_shared *shared)
{
	while (shared->paused.next != NULL && !rk_list_empty(&shared->paused))
		cancel(rk_of(shared->paused.next, struct api_steps, link));
}
