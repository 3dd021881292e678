/* job.c - see job.h. */
#include "src/api/job.h"
#include "src/api/account.h"
#include "src/api/tenant.h"

/* Only the connections of other nodes are exempt from the memory budget. They also carry forwarded requests. */
enum rk_work_class
api_work_class(const struct api_call *c)
{
	return c->arena.exempt && !c->sent_on ? RK_WORK_REPLICATION : RK_WORK_REQUEST;
}

static uint64_t
kind_of(const struct api_job *j)
{
	return 1 + 2 * (uint64_t)j->call->head.key + j->small;
}

bool
api_job_may_start(const struct api_job *j)
{
	return rk_sched_admits(j->call->shared->timers, api_work_class(j->call), kind_of(j));
}

static void
on_pause_end(struct rk_timer *t, int64_t now_ms)
{
	(void)now_ms;
	api_job_queue(rk_of(t, struct api_job, timer));
}

static void
on_turn(struct rk_timer *t, int64_t now_ms)
{
	struct api_job *j = rk_of(t, struct api_job, timer);

	(void)now_ms;
	*t = (struct rk_timer){ .at_ms = INT64_MAX, .fire = on_pause_end };
	if (api_pace_postpones(j->call, t))
		return;
	j->started = true;
	j->run(j);
}

static void
enqueue(struct api_job *j, int64_t last_turn_ms)
{
	struct api_call *c = j->call;
	struct rk_sched_key key = { .kind = kind_of(j) };

	if (c->who != NULL) {
		key.owner = api_owner(c);
		key.client = rk_hash(c->head.client_id.at, (size_t)rk_max(c->head.client_id.len, 0),
		    rk_hash(c->who->host, strlen(c->who->host), 0));
	}
	api_job_cancel(j);
	j->timer = (struct rk_timer){ .fire = on_turn, .work = api_work_class(c), .started = j->started };
	rk_sched_add(c->shared->timers, &j->timer, key, last_turn_ms);
}

void
api_job_queue(struct api_job *j)
{
	enqueue(j, rk_now(j->call->shared->env));
}

static void
on_delay_end(struct rk_timer *t, int64_t now_ms)
{
	enqueue(rk_of(t, struct api_job, timer), now_ms - 1);
}

void
api_job_delay(struct api_job *j)
{
	api_job_cancel(j);
	j->timer = (struct rk_timer){ .fire = on_delay_end };
	rk_timer_set(j->call->shared->timers, &j->timer, rk_now(j->call->shared->env) + 1);
}

void
api_job_cancel(struct api_job *j)
{
	rk_timer_stop(j->call->shared->timers, &j->timer);
}

void
api_charged(struct api_call *c, rk_job *work, void *arg)
{
	if (c->shared->node->charged != NULL)
		c->shared->node->charged(c, work, arg);
	else
		work(arg);
}
