/* pace.c - a paced tenant's requests wait while it is paused (src/tenant/pace.c), and start in order of arrival.
 *
 * A waiting connection holds one request and is not read. Only the first one in a queue has its timer set. */
#include "src/api/tenant.h"
#include "src/node/inside.h"
#include "src/node/request/request.h"

static bool
is_paused(const struct node *n, const struct tenant *t, int64_t now_ms)
{
	return t->pace.resume_ms > now_ms && !api_pace_is_lifted(n->env);
}

static void
wake_first(struct node *n, struct tenant *t)
{
	int64_t now_ms = rk_now(n->env);

	if (!rk_list_empty(&t->pace.waiting))
		rk_timer_set(&n->timers, &rk_of(t->pace.waiting.next, struct node_conn, pace.link)->pace.timer,
		    is_paused(n, t, now_ms) ? t->pace.resume_ms : now_ms);
}

static void
dequeue(struct node_conn *c)
{
	rk_list_del(&c->pace.link);
	wake_first(c->node, c->tenant);
}

static void
on_timer(struct rk_timer *timer, int64_t now_ms)
{
	struct node_conn *c = rk_of(timer, struct node_conn, pace.timer);
	void (*resume)(struct node_conn *) = c->pace.resume;
	bool queued = !rk_list_empty(&c->pace.link); /* otherwise the tenants have changed, and it must queue again */

	rk_assert(c->held != NULL && resume != NULL);
	now_ms = rk_now(c->node->env);
	if (queued && is_paused(c->node, c->tenant, now_ms)) {
		wake_first(c->node, c->tenant);
		return;
	}
	c->pace.resume = NULL;
	if (queued) {
		c->tenant->pace.queue_is_next = false;
		dequeue(c);
	}
	if (queued || !node_pace_holds(c->held, now_ms, resume))
		resume(c);
}

void
node_pace_open(struct node_conn *c)
{
	rk_list_init(&c->pace.link);
	c->pace.timer = (struct rk_timer){ .at_ms = INT64_MAX, .fire = on_timer };
}

bool
node_pace_holds(struct node_call *k, int64_t now_ms, void (*resume)(struct node_conn *))
{
	struct node_conn *c = k->conn;
	struct tenant *t = c->tenant;

	if (k->node->shared.tenants == NULL || c->conn->exempt || c->conn->frame_max > 0) /* a node, or not authenticated */
		return false;
	tenant_note_caller(k->node->shared.tenants, t, now_ms);
	if (t == NULL || (!is_paused(k->node, t, now_ms) && rk_list_empty(&t->pace.waiting)))
		return false;
	rk_assert(c->pace.resume == NULL);
	c->held = k;
	c->pace.resume = resume;
	k->timing.muted = true;
	rk_list_add(&t->pace.waiting, &c->pace.link);
	if (t->pace.waiting.next == &c->pace.link)
		wake_first(k->node, t);
	return true;
}

static int64_t
took_ns(struct rk_conn *conn)
{
	if (conn->env->for_ns == &conn->took_ns)
		(void)rk_work_for(conn->env, &conn->took_ns);
	return conn->took_ns;
}

void
node_pace_sending(struct node_call *k)
{
	if (k->conn->tenant != NULL)
		k->unsent_ns = took_ns(k->conn->conn);
}

void
node_pace_sent(struct node_call *k)
{
	if (k->conn != NULL && k->conn->tenant != NULL)
		api_pace_charge(&k->api, took_ns(k->conn->conn) - k->unsent_ns);
}

void
node_pace_release(struct node_conn *c)
{
	if (rk_list_empty(&c->pace.link))
		return;
	dequeue(c);
	rk_timer_set(&c->node->timers, &c->pace.timer, rk_now(c->node->env));
}
