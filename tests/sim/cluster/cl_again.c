/* cl_again.c - a group of cluster_sim whose topic is deleted and made again, and again. See cluster.h.
 *
 * Its client names the topic by the id that it was told when it made it, commits greater and greater offsets, and asks
 * for what is committed. Of a new topic nothing is, whatever was of the one that had its name before; what was
 * acknowledged of this one is told, whichever node coordinates then and whatever it had heard when it began. */
#include "protocol/gen/create_topics.h"
#include "protocol/gen/delete_topics.h"
#include "protocol/gen/find_coordinator.h"
#include "protocol/gen/keys.h"
#include "protocol/gen/offset_commit.h"
#include "protocol/gen/offset_fetch.h"
#include "tests/sim/cluster/cl_corrupt.h"

enum { TIMEOUT = 6 * SECOND, LOST = 50 };
#define GROUP rk_lit("again")
#define TOPIC rk_lit("made-again")

static void go(void *arg, bool lost);

static void
again(struct cl_again *g, int64_t us)
{
	cl_after(g->client.cl, 1 + sim_below(g->client.cl->sim, us), go, g);
}

/* --- the topic */
static void
made(struct cl_ask *a, const void *res)
{
	struct cl_again *g = a->arg;
	const struct kp_create_topics_res *r = res;
	enum rk_err err = r == NULL || r->topics.len != 1 ? RK_NETWORK_EXCEPTION : rk_err_of_wire(r->topics.at[0].error_code);

	again(g, 200 * MS);
	if (err == RK_OK) {
		g->id = r->topics.at[0].topic_id;
		g->made = true;
		g->lives++;
		g->first = g->next + 1;
		g->acked = -1;
		g->unsures = g->lost = 0;
		cl_tell(g->client.cl, "the topic of group again is made for the %uth time", g->lives);
	} else if (err == RK_TOPIC_ALREADY_EXISTS) {
		g->leaves = true; /* made by a request whose answer was lost: its id is not known */
	}
}

static void
make(struct cl_again *g)
{
	struct cl *cl = g->client.cl;
	struct kp_create_topics_req q;
	struct kp_create_topics_req_topics t = { .name = TOPIC, .num_partitions = 1, .replication_factor = cl->plan.factor };

	kp_defaults(&kp_create_topics_req_d, &q);
	q.topics.at = &t;
	q.topics.len = 1;
	q.timeout_ms = 5000;
	cl_ask(&g->client, cl_some_broker(cl), KP_CREATE_TOPICS, 7, &q, TIMEOUT, made, g);
}

static void
gone(struct cl_ask *a, const void *res)
{
	struct cl_again *g = a->arg;
	const struct kp_delete_topics_res *r = res;
	enum rk_err err = r == NULL || r->responses.len != 1 ? RK_NETWORK_EXCEPTION
	    : rk_err_of_wire(r->responses.at[0].error_code);

	again(g, 200 * MS);
	if (err == RK_OK || err == RK_UNKNOWN_TOPIC_OR_PARTITION)
		g->leaves = g->made = false;
}

static void
delete(struct cl_again *g)
{
	struct kp_delete_topics_req q;
	struct kp_delete_topics_req_topics t = { .name = TOPIC };

	kp_defaults(&kp_delete_topics_req_d, &q);
	q.topics.at = &t;
	q.topics.len = 1;
	q.timeout_ms = 5000;
	cl_ask(&g->client, cl_some_broker(g->client.cl), KP_DELETE_TOPICS, 6, &q, TIMEOUT, gone, g);
}

/* --- the group */
static void
found(struct cl_ask *a, const void *res)
{
	struct cl_again *g = a->arg;
	const struct kp_find_coordinator_res *r = res;

	if (r != NULL && r->error_code == 0 && r->node_id >= 1 && r->node_id <= (int32_t)g->client.cl->nodes)
		g->node = r->node_id - 1;
	again(g, 100 * MS);
}

static void
find(struct cl_again *g)
{
	struct kp_find_coordinator_req q;

	kp_defaults(&kp_find_coordinator_req_d, &q);
	q.key = GROUP;
	cl_ask(&g->client, cl_some_broker(g->client.cl), KP_FIND_COORDINATOR, 3, &q, TIMEOUT, found, g);
}

/* A node that does not know the topic is behind; when none does it is gone: a deletion that had no answer came late. */
static bool
well(struct cl_again *g, enum rk_err err)
{
	again(g, 100 * MS);
	g->lost = err == RK_UNKNOWN_TOPIC_ID ? g->lost + 1 : 0;
	if (g->lost > LOST)
		g->made = false;
	if (err != RK_OK && err != RK_UNKNOWN_TOPIC_ID)
		g->node = -1;
	return err == RK_OK;
}

static void
committed(struct cl_ask *a, const void *res)
{
	struct cl_again *g = a->arg;
	const struct kp_offset_commit_res *r = res;
	enum rk_err err = r == NULL ? RK_NETWORK_EXCEPTION : rk_err_of_wire(r->topics.at[0].partitions.at[0].error_code);

	if (well(g, err)) {
		g->acked = a->number;
		g->commits++;
	} else { /* it may be written down all the same, and late */
		g->unsure[g->unsures++ % rk_countof(g->unsure)] = a->number;
	}
}

static void
commit(struct cl_again *g)
{
	struct kp_offset_commit_req q;
	struct kp_offset_commit_req_topics_partitions p = { 0, ++g->next, -1, rk_lit("") };
	struct kp_offset_commit_req_topics t = { .topic_id = g->id, .partitions = { &p, 1 } };

	kp_defaults(&kp_offset_commit_req_d, &q);
	q.group_id = GROUP;
	q.topics.at = &t;
	q.topics.len = 1;
	cl_ask(&g->client, g->node, KP_OFFSET_COMMIT, 10, &q, TIMEOUT, committed, g)->number = g->next;
}

static bool
unsure(const struct cl_again *g, int64_t offset)
{
	for (uint32_t i = 0; i < rk_min(g->unsures, (uint32_t)rk_countof(g->unsure)); i++)
		if (g->unsure[i] == offset)
			return true;
	return false;
}

static void
told(struct cl_ask *a, const void *res)
{
	struct cl_again *g = a->arg;
	struct cl *cl = g->client.cl;
	const struct kp_offset_fetch_res *r = res;
	enum rk_err err = r == NULL || r->groups.len != 1 ? RK_NETWORK_EXCEPTION : rk_err_of_wire(r->groups.at[0].error_code);

	if (err == RK_OK && r->groups.at[0].topics.len == 1)
		err = rk_err_of_wire(r->groups.at[0].topics.at[0].partitions.at[0].error_code);
	if (!well(g, err))
		return;
	int64_t offset = r->groups.at[0].topics.at[0].partitions.at[0].committed_offset;
	g->tells++;
	g->told_us = cl->sim->now_us;
	if (offset >= 0 && offset < g->first)
		cl_fail(cl, "node %d tells that group again has committed %" PRId64 " of a topic that was made after that, from %"
		    PRId64 " on", a->node + 1, offset, g->first);
	else if (offset < a->number && !unsure(g, offset))
		cl_fail(cl, "node %d tells that group again has committed %" PRId64 ", and %" PRId64 " was acknowledged before",
		    a->node + 1, offset, a->number);
	else if (offset > g->next)
		cl_fail(cl, "node %d tells that group again has committed %" PRId64 ", which nobody did", a->node + 1, offset);
}

static void
fetch(struct cl_again *g)
{
	struct kp_offset_fetch_req q;
	int32_t zero = 0;
	struct kp_offset_fetch_req_groups_topics t = { .topic_id = g->id, .partition_indexes = { &zero, 1 } };
	struct kp_offset_fetch_req_groups one = { .group_id = GROUP, .member_id = RK_STR_NULL, .member_epoch = -1,
		.topics = { &t, 1 } };

	kp_defaults(&kp_offset_fetch_req_d, &q);
	q.groups.at = &one;
	q.groups.len = 1;
	cl_ask(&g->client, g->node, KP_OFFSET_FETCH, 10, &q, TIMEOUT, told, g)->number = g->acked;
}

static void
go(void *arg, bool lost)
{
	struct cl_again *g = arg;
	struct cl *cl = g->client.cl;

	if (lost || cl->ending || cl->failure[0] != 0)
		return;
	cl_first_sync_check(cl, TOPIC);
	if (g->made && !g->leaves && cl->producing)
		cl_first_sync_write(g, TOPIC);
	if (g->leaves || (g->made && cl->producing && sim_chance(cl->sim, 50000))) {
		g->leaves = true;
		delete(g);
	} else if (!g->made) {
		make(g);
	} else if (g->node < 0) {
		find(g);
	} else if (cl->producing && sim_chance(cl->sim, 500000)) {
		commit(g);
	} else {
		fetch(g);
	}
}

void
cl_again_start(struct cl *cl)
{
	struct cl_again *g = &cl->again;

	if (!cl->plan.again)
		return;
	cl_client_init(cl, &g->client, CL_CLIENT_PLACE + 6);
	g->node = -1;
	again(g, SECOND);
}

bool
cl_again_told(const struct cl *cl, int64_t since_us, char why[256])
{
	if (!cl->plan.again || cl->again.told_us >= since_us)
		return true;
	snprintf(why, 256, "nobody tells what group again has committed");
	return false;
}
