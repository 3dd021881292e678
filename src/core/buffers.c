/* buffers.c - see buffers.h. */
#include "src/core/buffers.h"
#include "src/core/inside.h"

const struct rk_tail_limits *core_tail_limits = &rk_tail_defaults;

static void
fire(struct rk_timer *timer, int64_t now_ms)
{
	(void)now_ms;
	core_buffers_flush(rk_of(timer, struct core, buffers_timer));
}

void
core_buffers_open(struct core *c)
{
	rk_assert(c->env->tails == NULL);
	c->buffers_timer = (struct rk_timer){ .at_ms = INT64_MAX, .fire = fire };
	c->env->tails = rk_tail_pool_new(c->env, c->conf->rookery_write_buffer_bytes, core_tail_limits);
}

void
core_buffers_flush(struct core *c)
{
	int64_t due_ms = rk_tail_pool_flush(c->env->tails);

	if (due_ms < c->buffers_timer.at_ms)
		rk_timer_set(c->timers, &c->buffers_timer, due_ms);
}

void
core_buffers_free(struct core *c)
{
	rk_timer_stop(c->timers, &c->buffers_timer);
	rk_tail_pool_free(c->env->tails);
	c->env->tails = NULL;
}
