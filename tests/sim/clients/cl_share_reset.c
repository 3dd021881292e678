/* cl_share_reset.c - a second share group in cluster_sim, whose offsets are set and deleted all the time. See
 * cluster.h.
 *
 * It has no members. A round: its start in the first partition is altered, asked for, read from and acknowledged; then
 * its offsets are deleted, or the group, or nothing, and it is asked for again. A request that failed may be carried
 * out at any later time. Until one has, every answer must be as expected; afterwards that must be so of a whole round
 * in the end. */
#include "protocol/gen/alter_share_group_offsets.h"
#include "protocol/gen/delete_groups.h"
#include "protocol/gen/delete_share_group_offsets.h"
#include "protocol/gen/describe_share_group_offsets.h"
#include "protocol/gen/keys.h"
#include "protocol/gen/share_acknowledge.h"
#include "protocol/gen/share_fetch.h"
#include "src/coord/share/queue.h"
#include "tests/sim/clients/cl_share.h"

#define GROUP rk_lit("reset")
#define MEMBER rk_lit("s0")
enum { ALTER, TELL, FETCH, CLOSE, DELETE, TELL_AGAIN, STEPS };

static void go(void *arg, bool lost);

static void
next(struct cl_reset *r, int step)
{
	r->step = step;
	cl_after(r->client.cl, 1 + sim_below(r->client.cl->sim, 200 * MS), go, r);
}

/* False: the round begins anew. */
static bool
well(struct cl_ask *a, int16_t code)
{
	struct cl_reset *r = a->arg;

	if (code == 0)
		return true;
	cl_tell(r->client.cl, "group reset: %s at node %d: %s", kp_api(a->key)->name, a->node + 1,
	    code == INT16_MIN ? "no answer" : rk_err_name(rk_err_of_wire(code)));
	r->unsure |= code != rk_err_wire(RK_COORDINATOR_LOAD_IN_PROGRESS);
	r->node = -1;
	cl_hang_up(&r->client);
	cl_metadata(&r->client);
	next(r, ALTER);
	return false;
}

static bool
expected(struct cl_reset *r, int64_t got, const char *what)
{
	if (got == r->start)
		return true;
	if (!r->unsure)
		cl_fail(r->client.cl, "group reset %s %" PRId64 ", although %" PRId64 " was acknowledged", what, got, r->start);
	cl_tell(r->client.cl, "group reset %s %" PRId64 ", not %" PRId64, what, got, r->start);
	cl_hang_up(&r->client);
	next(r, ALTER);
	return false;
}

#define CODE(x, below) ((x) == NULL ? INT16_MIN : (x)->error_code != 0 ? (x)->error_code : (below))

static void
altered(struct cl_ask *a, const void *res)
{
	const struct kp_alter_share_group_offsets_res *x = res;

	if (well(a, CODE(x, x->responses.at[0].partitions.at[0].error_code)))
		next(a->arg, TELL);
}

static void
told(struct cl_ask *a, const void *res)
{
	const struct kp_describe_share_group_offsets_res *x = res;
	const struct kp_describe_share_group_offsets_res_groups *g = x == NULL ? NULL : x->groups.at;
	struct cl_reset *r = a->arg;

	if (!well(a, CODE(g, g->topics.at[0].partitions.at[0].error_code)))
		return;
	int64_t start = g->topics.at[0].partitions.at[0].start_offset;
	if (r->step == TELL_AGAIN && r->start >= 0 && start == r->start + 1) /* it has moved past the one that was accepted */
		r->start++;
	if (!expected(r, start, "is told to start at"))
		return;
	if (r->step == TELL_AGAIN)
		r->rounds++, r->whole_us = r->began_us;
	next(r, (r->step + 1) % STEPS);
}

static void
fetched(struct cl_ask *a, const void *res)
{
	const struct kp_share_fetch_res *x = res;
	const struct kp_share_fetch_res_responses_partitions *p = x == NULL || x->responses.len == 0 ? NULL
	    : x->responses.at[0].partitions.at;

	if (!well(a, CODE(x, p == NULL || (p->error_code == 0 && p->acquired_records.len == 0)
	    ? rk_err_wire(RK_REQUEST_TIMED_OUT) : p->error_code)))
		return;
	if (expected(a->arg, p->acquired_records.at[0].first_offset, "is given the offset"))
		next(a->arg, CLOSE);
}

static void
closed(struct cl_ask *a, const void *res)
{
	const struct kp_share_acknowledge_res *x = res;

	if (well(a, CODE(x, x->responses.at[0].partitions.at[0].error_code)))
		next(a->arg, DELETE);
}

static void
deleted(struct cl_ask *a, const void *res)
{
	const struct kp_delete_share_group_offsets_res *x = res;
	const struct kp_delete_groups_res *y = res;
	struct cl_reset *r = a->arg;

	r->start = -1;
	if (well(a, res == NULL ? INT16_MIN : a->key == KP_DELETE_GROUPS ? y->results.at[0].error_code
	    : CODE(x, x->responses.at[0].error_code)))
		next(r, TELL_AGAIN);
}

static void
found(struct cl_ask *a, const void *res)
{
	struct cl_reset *r = a->arg;

	r->node = cl_share_found(r->client.cl, res);
	next(r, ALTER);
}

static void
ask(struct cl_reset *r, int32_t node, int16_t key, int16_t version, const void *q, cl_done *done)
{
	cl_ask(&r->client, node, key, version, q, CL_SHARE_TIMEOUT, done, r);
}

static void
read_one(struct cl_reset *r)
{
	struct rk_uuid id = r->client.cl->topic[0].id;
	struct kp_share_fetch_req_topics_partitions p = { .partition_index = 0 };
	struct kp_share_fetch_req_topics t = { id, { &p, 1 } };
	struct kp_share_fetch_req q = { .group_id = GROUP, .member_id = MEMBER, .max_wait_ms = 3000, .min_bytes = 1,
		.max_bytes = 1 << 20, .max_records = 1, .batch_size = 1, .share_acquire_mode = 1, .topics = { &t, 1 } };
	int8_t type = COORD_ACCEPT;
	struct kp_share_acknowledge_req_topics_partitions_acknowledgement_batches one = { r->start, r->start, { &type, 1 } };
	struct kp_share_acknowledge_req_topics_partitions ap = { 0, { &one, 1 } };
	struct kp_share_acknowledge_req_topics at = { id, { &ap, 1 } };
	struct kp_share_acknowledge_req ack = { GROUP, MEMBER, COORD_SESSION_CLOSE, false, { &at, 1 } };

	if (r->step == FETCH)
		ask(r, r->leader, KP_SHARE_FETCH, 2, &q, fetched);
	else
		ask(r, r->leader, KP_SHARE_ACKNOWLEDGE, 2, &ack, closed);
}

static void
delete_some(struct cl_reset *r)
{
	struct rk_str group = GROUP;
	struct kp_delete_share_group_offsets_req_topics t = { rk_lit("t0") };
	int64_t how = sim_below(r->client.cl->sim, 3);

	if (how == 0)
		ask(r, r->node, KP_DELETE_GROUPS, 2, &(struct kp_delete_groups_req){ { &group, 1 } }, deleted);
	else if (how == 1)
		ask(r, r->node, KP_DELETE_SHARE_GROUP_OFFSETS, 0, &(struct kp_delete_share_group_offsets_req){ group, { &t, 1 } },
		    deleted);
	else
		next(r, TELL_AGAIN);
}

/* To the beginning of some batch that is known to be committed, and is no marker. */
static void
alter(struct cl_reset *r)
{
	struct cl *cl = r->client.cl;
	const struct cl_part *part = &cl->topic[0].part[0];
	const struct cl_seen *b = part->count == 0 ? NULL : &part->seen[sim_below(cl->sim, part->count)];

	r->leader = r->client.at[0][0].leader - 1;
	if (r->leader < 0)
		cl_metadata(&r->client);
	if (b == NULL || b->control || r->leader < 0) {
		next(r, ALTER);
		return;
	}
	struct kp_alter_share_group_offsets_req_topics_partitions p = { 0, r->start = b->base };
	struct kp_alter_share_group_offsets_req_topics t = { rk_lit("t0"), { &p, 1 } };
	r->began_us = cl->sim->now_us;
	ask(r, r->node, KP_ALTER_SHARE_GROUP_OFFSETS, 0,
	    &(struct kp_alter_share_group_offsets_req){ .group_id = GROUP, .topics = { &t, 1 } },
	    altered);
}

static void
go(void *arg, bool lost)
{
	struct cl_reset *r = arg;
	int32_t first = 0;
	struct kp_describe_share_group_offsets_req_groups_topics t = { rk_lit("t0"), { &first, 1 } };
	struct kp_describe_share_group_offsets_req_groups g = { GROUP, { &t, 1 }, false };
	struct kp_describe_share_group_offsets_req q = { .groups = { &g, 1 } };

	if (lost || r->client.cl->ending || r->client.cl->failure[0] != 0)
		return;
	if (r->node < 0)
		cl_share_find(&r->client, GROUP, found, r);
	else if (r->step == ALTER)
		alter(r);
	else if (r->step == FETCH || r->step == CLOSE)
		read_one(r);
	else if (r->step == DELETE)
		delete_some(r);
	else
		ask(r, r->node, KP_DESCRIBE_SHARE_GROUP_OFFSETS, 1, &q, told);
}

void
cl_reset_start(struct cl *cl, struct cl_reset *r)
{
	cl_client_init(cl, &r->client, CL_CLIENT_PLACE + 6);
	r->node = -1;
	next(r, ALTER);
}
