/* cl_twin.c - two processes with one group.instance.id at a time, in cluster_sim. See cluster.h.
 *
 * The application of a static member is started while it still runs: the new process joins in its place, the old one
 * goes on, beats and commits, until it is told that it was fenced. When the new one has been let in (its sync was
 * answered, so its id is in the log) nothing of the old one is accepted any more, whichever node coordinates. */
#include "protocol/gen/heartbeat.h"
#include "protocol/gen/keys.h"
#include "protocol/gen/offset_commit.h"
#include "tests/sim/cluster/cluster.h"

enum { TIMEOUT = 6 * SECOND, LIFE = 30 * SECOND };

static void go(void *arg, bool lost);

static void
answered(struct cl_twin *t, const struct cl_ask *a, int16_t code)
{
	struct cl_member *m = t->of;
	struct cl *cl = t->client.cl;
	enum rk_err err = code == -2 ? RK_NETWORK_EXCEPTION : rk_err_of_wire(code);

	cl_after(cl, 1 + sim_below(cl->sim, 300 * MS), go, t);
	if (err == RK_OK && a->epoch != 0)
		cl_fail(cl, "node %d accepts %s of an old process of member %u, when another had been let in with its instance id",
		    a->node + 1, kp_api(a->key)->name, m->number);
	t->accepted += err == RK_OK;
	if (err == RK_FENCED_INSTANCE_ID || err == RK_UNKNOWN_MEMBER_ID) {
		t->runs = false;
		cl_tell(cl, "member %u: its old process was accepted %u times beside the new one, and is fenced now", m->number,
		    t->accepted);
	}
}

static void
beaten(struct cl_ask *a, const void *res)
{
	const struct kp_heartbeat_res *r = res;

	answered(a->arg, a, r == NULL ? -2 : r->error_code);
}

static void
beat(struct cl_twin *t)
{
	struct kp_heartbeat_req q;

	kp_defaults(&kp_heartbeat_req_d, &q);
	q.group_id = rk_str_of(t->of->crowd->name);
	q.generation_id = t->generation;
	q.member_id = rk_str_of(t->id);
	q.group_instance_id = t->of->instance;
	cl_ask(&t->client, t->of->node, KP_HEARTBEAT, 4, &q, TIMEOUT, beaten, t)->epoch = t->of->synced;
}

static void
committed(struct cl_ask *a, const void *res)
{
	struct cl_twin *t = a->arg;
	struct cl_crowd *c = t->of->crowd;
	const struct kp_offset_commit_res *r = res;
	int16_t code = r == NULL ? -2 : r->topics.at[0].partitions.at[0].error_code;

	if (code == 0)
		c->acked[t->part] = rk_max(c->acked[t->part], a->number);
	answered(t, a, code);
}

static void
commit(struct cl_twin *t)
{
	struct cl_crowd *c = t->of->crowd;
	struct kp_offset_commit_req q;
	struct kp_offset_commit_req_topics_partitions p = { t->part, ++c->sent[t->part], -1, rk_lit("") };
	struct kp_offset_commit_req_topics topic = { .name = rk_str_of(t->client.cl->topic[0].name), .partitions = { &p, 1 } };

	kp_defaults(&kp_offset_commit_req_d, &q);
	q.group_id = rk_str_of(c->name);
	q.generation_id_or_member_epoch = t->generation;
	q.member_id = rk_str_of(t->id);
	q.group_instance_id = t->of->instance;
	q.topics.at = &topic;
	q.topics.len = 1;
	struct cl_ask *a = cl_ask(&t->client, t->of->node, KP_OFFSET_COMMIT, 8, &q, TIMEOUT, committed, t);
	a->number = p.committed_offset;
	a->epoch = t->of->synced;
}

static void
go(void *arg, bool lost)
{
	struct cl_twin *t = arg;
	struct cl *cl = t->client.cl;

	if (lost || cl->ending || cl->failure[0] != 0 || !t->runs)
		return;
	if (!cl->producing || cl->sim->now_us > t->until_us)
		t->runs = false;
	else if (t->of->node < 0)
		cl_after(cl, 100 * MS, go, t);
	else if (t->part >= 0 && sim_chance(cl->sim, 500000))
		commit(t);
	else
		beat(t);
}

bool
cl_twin_start(struct cl_member *m)
{
	struct cl *cl = m->client.cl;
	struct cl_twin *t = &cl->twin[m->number];

	if (t->runs || m->instance.len < 0 || !m->synced || m->node < 0)
		return false;
	if (t->client.cl == NULL)
		cl_client_init(cl, &t->client, CL_CLIENT_PLACE + m->number);
	snprintf(t->id, sizeof t->id, "%s", m->id);
	t->of = m;
	t->generation = m->generation;
	t->part = -1;
	for (int32_t p = 0; p < CL_PARTS; p++)
		t->part = m->owns[p] ? p : t->part;
	t->until_us = cl->sim->now_us + LIFE;
	t->runs = true;
	t->accepted = 0;
	cl->twins++;
	cl_tell(cl, "member %u is started beside itself", m->number);
	cl_after(cl, 1, go, t);
	return true;
}
