/* state.c - the node's run state and its next wake-up. Every sub-folder may call this file. */
#include "base/say.h"
#include "src/node/inside.h"

void
node_fail(struct node *n, const char *why)
{
	if (!n->failed)
		rk_say(RK_FATAL, "Stopping after a fatal error: %s.", why);
	n->failed = true;
}

bool
node_ready(const struct node *n)
{
	return n->ready && !n->stopping && !n->failed;
}

bool
node_failed(const struct node *n)
{
	return n->failed;
}

static int64_t
current_stall_ms(const struct node *n)
{
	int64_t late_ms = rk_now(n->env) - n->due_ms;

	return n->due_ms > 0 && late_ms >= NODE_STALL_MS ? late_ms : 0;
}

int64_t
node_stall_end_ms(const struct node *n)
{
	return current_stall_ms(n) > 0 ? rk_now(n->env) : n->stall_end_ms;
}

int64_t
node_stalled_ms(const struct node *n)
{
	return n->stalled_ms + current_stall_ms(n);
}

void
node_rearm(struct node *n)
{
	int64_t at = rk_timers_next(&n->timers);

	n->stall_end_ms = node_stall_end_ms(n);
	n->stalled_ms = node_stalled_ms(n);
	n->due_ms = rk_max(at, rk_now(n->env));
	if (at != INT64_MAX)
		n->env->world->wake(n->env, at);
}
