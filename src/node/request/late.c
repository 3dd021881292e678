/* late.c - drops admin requests that are late.
 *
 * A client that has given up on a request may make further changes, which the request would undo. So a request that
 * changes something is not started, forwarded or repeated once its client has left, its timeout has passed, or it has
 * been stuck for a second. A client can give up long before the timeout in its request, and stay connected.
 *
 * A request is stuck while this node does not run, and from when a controller gets it until one responds. It is not
 * stuck while it waits for an election, a quota or its turn. NOT_CONTROLLER within that second counts as a response,
 * unless this node's own controller had already planned the request. */
#include "base/logging/rare.h"
#include "base/say.h"
#include "protocol/field.h"
#include "protocol/gen/keys.h"
#include "protocol/gen/leave_group.h"
#include "protocol/gen/offset_commit.h"
#include "src/api/security/audit.h"
#include "src/api/security/audit_items.h"
#include "src/node/inside.h"
#include "src/node/request/outcomes.h"
#include "src/node/request/request.h"

enum { DEFAULT_TIMEOUT_MS = 30000 }; /* that of Kafka's clients, for a request that states none */
enum lateness { IN_TIME, CLIENT_LEFT, TIMED_OUT, NODE_STALLED, UNANSWERED };

static bool
removes_by_instance_id(const struct kp_leave_group_req *q)
{
	for (int32_t i = 0; i < q->members.len; i++)
		if (q->members.at[i].member_id.len <= 0)
			return true;
	return false;
}

/* A member's request is fenced by its generation or member ID, but one from outside the group is not. A consumer that
 * assigns its own partitions commits exactly as --reset-offsets does, and its late commit could undo as much.
 * Markers have a rule of their own: late_markers.c. */
static bool
changes_something(const struct node_call *k)
{
	if (k->api.head.key == KP_OFFSET_COMMIT)
		return ((const struct kp_offset_commit_req *)k->api.req)->generation_id_or_member_epoch < 0;
	if (k->api.head.key == KP_LEAVE_GROUP)
		return removes_by_instance_id(k->api.req);
	return api_audited(k->row) && k->api.head.key != KP_WRITE_TXN_MARKERS;
}

static int64_t
timeout_ms(const struct api_call *a)
{
	const struct kp_field *f = api_field_named(a->api->req, "timeout_ms");
	int64_t stated = f == NULL ? 0 : kp_field_number(f, (const char *)a->req + f->at);

	return stated > 0 ? rk_max(stated, NODE_STALL_MS) : DEFAULT_TIMEOUT_MS;
}

static enum lateness
lateness(const struct node_call *k)
{
	if (!changes_something(k) && !api_forwarded(k->row))
		return IN_TIME;
	const struct node_call *received = k->outer != NULL ? k->outer : k;
	int64_t age_ms = received->conn == NULL ? INT64_MAX : rk_conn_frame_age_ms(received->conn->conn);
	if (age_ms == INT64_MAX)
		return CLIENT_LEFT;
	if (!changes_something(k))
		return IN_TIME;
	int64_t now_ms = rk_now(k->node->env), arrived_ms = rk_min(received->timing.arrived_ms, now_ms - age_ms);
	if (now_ms - arrived_ms >= timeout_ms(&k->api))
		return TIMED_OUT;
	/* If its age is unknown, a request that was read soon after a stall may have arrived at the stall's beginning. */
	if (arrived_ms + (age_ms < 0 ? -NODE_STALL_MS : NODE_STALL_MS) <= node_stall_end_ms(k->node))
		return NODE_STALLED;
	return k->unanswered_ms > 0 && now_ms - k->unanswered_ms >= NODE_STALL_MS ? UNANSWERED : IN_TIME;
}

bool
node_call_is_late(const struct node_call *k)
{
	return lateness(k) != IN_TIME;
}

void
node_call_unanswered(struct node_call *k, int64_t sent_ms)
{
	if (k->unanswered_ms == 0)
		k->unanswered_ms = sent_ms;
}

/* Closing the connection also drops the requests behind this one, and a client that still waits then sends it again. */
enum api_fate
node_call_refuse_late(struct node_call *k)
{
	static const char *const causes[] = { [TIMED_OUT] = "its timeout has passed",
		[NODE_STALLED] = "this node was stalled while it waited",
		[UNANSWERED] = "the controller did not respond, and may have carried it out" };
	enum lateness cause = lateness(k);
	struct rk_str why = RK_STR_NULL;

	RK_RARE("request: a late admin request is dropped");
	if (causes[cause] != NULL) {
		why = rk_arena_print(&k->api.arena, "The %s request was dropped, because %s. Send it again if it is still wanted.",
		    k->api.api->name, causes[cause]);
		rk_say_limited(&k->node->late_requests, rk_now(k->node->env), RK_WARN, "Client %s: %.*s", k->api.who->peer,
		    (int)rk_max(why.len, 0), why.at);
	}
	if (k->outer != NULL || (cause == TIMED_OUT && api_forwarded(k->row))) {
		api_fail(&k->api, RK_REQUEST_TIMED_OUT, why);
		return API_NOW;
	}
	if (why.len > 0)
		node_outcome_refused(k->conn, "REQUEST_TIMED_OUT", why.at);
	k->abandoned = true;
	return API_CLOSE;
}
