/* steps.c - see steps.h. */
#include "src/api/steps.h"
#include "base/limits/limit.h"
#include "src/api/tenant.h"
#include "src/core/core.h"

/* Steps that touch files take a hundred times as long as others, so a turn is limited by time too. The clock is not
 * read for the first steps, which are all that most requests have. */
enum { UNTIMED_STEPS = 4, TURN_NS = 5000000, PAUSE_MS = 1 };

bool
api_steps_more(struct api_steps *s)
{
	rk_assert(!s->paused);
	if (s->count++ < rk_min(UNTIMED_STEPS, rk_limit(REQUEST_STEPS)))
		return true;
	int64_t now_ns = rk_now_ns(s->call->shared->env);
	if (s->count == UNTIMED_STEPS + 1)
		s->began_ns = now_ns;
	return !rk_limit_exceeded(REQUEST_STEPS, s->count) && now_ns - s->began_ns < TURN_NS;
}

static void
end_pause(struct api_steps *s)
{
	rk_assert(s->paused);
	s->paused = false;
	s->count = 0;
	rk_list_del(&s->link);
	rk_timer_stop(s->call->shared->timers, &s->timer);
}

static void
cancel(struct api_steps *s)
{
	end_pause(s);
	s->call->fate = API_CLOSE;
	s->cancel(s->call);
}

static void
resume(void *arg)
{
	struct api_steps *s = arg;
	struct api_call *c = s->call;

	if (core_stopping(c->shared->core)) { /* its logs may be closed already */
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

void
api_charged(struct api_call *c, rk_job *work, void *arg)
{
	if (c->shared->node->charged != NULL)
		c->shared->node->charged(c, work, arg);
	else
		work(arg);
}

static void
on_timer(struct rk_timer *t, int64_t now_ms)
{
	struct api_steps *s = rk_of(t, struct api_steps, timer);

	(void)now_ms;
	if (!api_pace_postpones(s->call, t))
		api_charged(s->call, resume, s);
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
	s->timer = (struct rk_timer){ .at_ms = INT64_MAX, .fire = on_timer };
	c->first = true;
	c->abandon = NULL;
	rk_timer_set(c->shared->timers, &s->timer, rk_now(c->shared->env) + PAUSE_MS);
	return API_LATER;
}

void
api_steps_close(struct api_shared *shared)
{
	while (shared->paused.next != NULL && !rk_list_empty(&shared->paused))
		cancel(rk_of(shared->paused.next, struct api_steps, link));
}
