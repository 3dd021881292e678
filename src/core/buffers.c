/* buffers.c - see buffers.h. */
#include "src/core/buffers.h"
#include "src/core/inside.h"

const struct rk_tail_limits *core_tail_limits = &rk_tail_defaults;

static void
fire(struct rk_timer *timer, int64_t now_ms)
{
	struct core *c = rk_of(timer, struct core, buffers_timer);

	(void)now_ms;
	rk_tail_pool_tick(c->env->tails);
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
	if (c->env->tails != NULL && rk_tail_pool_due_ms(c->env->tails) < c->buffers_timer.at_ms)
		rk_timer_set(c->timers, &c->buffers_timer, rk_tail_pool_due_ms(c->env->tails));
}

void
core_buffers_free(struct core *c)
{
	rk_timer_stop(c->timers, &c->buffers_timer);
	rk_tail_pool_free(c->env->tails);
	c->env->tails = NULL;
}
