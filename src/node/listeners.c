/* listeners.c - see listeners.h. */
#include "src/node/listeners.h"
#include "src/core/problems.h"
#include "src/node/auth/auth.h"
#include "src/node/broker/broker.h"
#include "src/node/inside.h"

bool
node_listener_open(struct node *n, uint32_t index, char *why, size_t size)
{
	return node_who_read(n->conf, index, &n->subjects[index], why, size)
	    && node_tickets_read(n->env, n->conf, index, &n->locals[index], why, size);
}

void
node_listeners_changed(struct node *n)
{
	node_broker_reloaded(n);
}

void
node_listener_failed(struct node *n, const char *name, const char *why)
{
	struct core_problem *x = core_problem_note(n->core, CORE_LISTENER_FAILED, RK_STR_NULL, -1, rk_str_of(name), INT64_MAX);

	if (x == NULL)
		return;
	snprintf(x->place, sizeof x->place, "%s", name);
	if (name[0] == '\0')
		core_problem_open(n->core, x, "The dynamic config \"listeners\" has no effect: %s", why);
	else
		core_problem_open(n->core, x, "The listener %s is not open: %s", name, why);
}

void
node_listeners_retry(struct node *n)
{
	core_problems_close(n->core, CORE_LISTENER_FAILED, RK_STR_NULL, -1);
}
