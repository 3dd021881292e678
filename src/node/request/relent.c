/* relent.c - a quota that is raised or removed frees at once whom it silenced. Kafka lets them wait to the end: after a
 * limit of one byte a second, set by mistake, that is weeks.
 *
 * A silenced connection keeps who was silenced and the limits that counted then. When limits change, those who have a
 * higher one now, or none any more, are heard again, and weighed by it at their next request. */
#include "base/mem.h"
#include "src/node/inside.h"
#include "src/node/request/request.h"
#include "src/tenant/tenant.h"

struct node_verdict {
	double limit[QUOTA_KINDS]; /* below 0: there was none */
	double shared[QUOTA_KINDS]; /* the same of the connection's tenant */
	bool topic;                /* it was a topic's quota: which one is not known */
	struct quota_who who;
	char text[];
};

static double
limit_now(const struct node *n, int kind, struct quota_who who)
{
	return access_quota_limit(kind == QUOTA_CHANGES ? n->shared.changes : n->shared.quotas, kind, who);
}

static double
shared_limit(const struct node_conn *c, int kind)
{
	return c->tenant == NULL ? -1 : (double)c->tenant->max[kind];
}

void
node_relent_note(struct node_conn *c, struct quota_who who, bool topic)
{
	struct node_verdict *v = rk_mem_try(sizeof *v + (size_t)who.user.len + (size_t)who.client.len);

	rk_assert(who.user.len >= 0 && who.client.len >= 0);
	node_relent_forget(c);
	if (v == NULL)
		return; /* it waits to the end */
	*v = (struct node_verdict){ .topic = topic, .who = { .user = { v->text, who.user.len },
		.client = { v->text + who.user.len, who.client.len } } };
	memcpy(v->text, who.user.at, (size_t)who.user.len);
	memcpy(v->text + who.user.len, who.client.at, (size_t)who.client.len);
	for (int k = 0; k < QUOTA_KINDS; k++) {
		v->limit[k] = limit_now(c->node, k, who);
		v->shared[k] = shared_limit(c, k);
	}
	c->verdict = v;
}

void
node_relent_forget(struct node_conn *c)
{
	rk_mem_put(c->verdict);
	c->verdict = NULL;
}

static bool
is_raised(double before, double now)
{
	return before >= 0 && (now < 0 || now > before);
}

static bool
eased(const struct node_conn *c, const struct node_verdict *v)
{
	for (int k = 0; k < QUOTA_KINDS; k++)
		if (is_raised(v->limit[k], limit_now(c->node, k, v->who)) || is_raised(v->shared[k], shared_limit(c, k)))
			return true;
	return v->topic && c->node->topics_changed;
}

void
node_relent_turn(struct node *n)
{
	int64_t now_ms = rk_now(n->env);

	if (!n->limits_changed)
		return;
	rk_list_each(&n->conns, m) {
		struct node_conn *c = rk_of(m, struct node_conn, link);
		if (c->verdict != NULL && node_throttled(c) && c->silent.at_ms > now_ms && eased(c, c->verdict))
			rk_timer_set(&n->timers, &c->silent, now_ms);
	}
	n->limits_changed = n->topics_changed = false;
}
