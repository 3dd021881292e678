/* broker_leave.c - controlled shutdown: the controllers give away what this broker leads before it goes. */
#include "src/node/broker/broker.h"
#include "src/node/broker/broker_in.h"
#include "src/node/controller/controller.h"
#include "src/node/quorum/quorum.h"

void
node_broker_leave_done(struct node_broker *b)
{
	struct node *n = b->node;

	rk_timer_stop(&n->timers, &b->next);
	rk_timer_set(&n->timers, &b->left_soon, rk_now(n->env));
}

void
node_broker_left_soon(struct rk_timer *t, int64_t now_ms)
{
	struct node_broker *b = rk_of(t, struct node_broker, left_soon);
	void (*done)(struct node *) = b->left;

	(void)now_ms;
	b->left = NULL;
	if (done != NULL)
		done(b->node);
}

void
node_broker_leave(struct node *n, void (*done)(struct node *))
{
	struct node_broker *b = n->broker;

	b->left = done;
	if (b->phase != IN || !n->conf->controlled_shutdown_enable || (node_leads(n) && !node_active_others(n)))
		node_broker_leave_done(b); /* nobody is served, or nobody is there to take over */
	else
		node_broker_beat_now(b);
}

void
node_broker_leave_now(struct node *n)
{
	struct node_broker *b = n->broker;

	b->left = NULL;
	rk_timer_stop(&n->timers, &b->left_soon);
	node_desk_forget(n, &b->beat);
}
