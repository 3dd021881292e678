/* cl_streams.c - threads of a Streams application in cluster_sim (KIP-1071). See cluster.h.
 *
 * The first subtopology reads the first topic and writes a repartition topic; the second reads that, and has state and
 * a standby. The cluster makes the internal topics. Threads 0 and 1 are one process, each other one is its own; every
 * other one is static. Each beats, gives up what it is not to have, takes what it is given, says so, and commits from
 * where the group stands; it leaves, crashes and comes back as somebody else, or sleeps. As Kafka's client it does not
 * ask for its tasks when an answer was lost. */
#include "protocol/gen/find_coordinator.h"
#include "protocol/gen/offset_commit.h"
#include "protocol/gen/offset_fetch.h"
#include "tests/coord/streams_help.h"
#include "tests/sim/cluster/cluster.h"

enum { TIMEOUT = 5 * SECOND, SLACK = 100 * MS, NOT = 0, ACTIVE, STANDBY };
#define GROUP "app"

static void go(void *arg, bool lost);

static uint32_t
process_of(const struct cl_thread *m)
{
	return m->number == 0 ? 1 : m->number;
}

static void
again(struct cl_thread *m, int64_t us)
{
	cl_after(m->client.cl, 1 + sim_below(m->client.cl->sim, us), go, m);
}

static struct cl_ask *
ask(struct cl_thread *m, int32_t node, int16_t key, int16_t version, const void *req, cl_done *done)
{
	m->asked_us = m->client.cl->sim->now_us;
	return cl_ask(&m->client, node, key, version, req, TIMEOUT, done, m);
}

static void
outside(struct cl_thread *m)
{
	m->epoch = 0;
	m->good_us = 0;
	memset(m->runs, NOT, sizeof m->runs);
}

/* As somebody who was never there. */
static void
renamed(struct cl_thread *m)
{
	outside(m);
	snprintf(m->id, sizeof m->id, "thread-%u-%u", m->number, m->life++);
}

static bool
well(struct cl_ask *a, enum rk_err err)
{
	struct cl_thread *m = a->arg;
	struct cl *cl = m->client.cl;

	again(m, err == RK_OK ? 20 * MS : 300 * MS);
	if (err == RK_OK)
		return true;
	cl_tell(cl, "%s: %s in epoch %d at node %d: %s", m->id, kp_api(a->key)->name, m->epoch, a->node + 1, rk_err_name(err));
	m->tells = true;
	if (err == RK_UNKNOWN_MEMBER_ID || err == RK_FENCED_MEMBER_EPOCH || err == RK_FENCED_INSTANCE_ID
	    || err == RK_UNRELEASED_INSTANCE_ID)
		outside(m);
	else if (err == RK_NETWORK_EXCEPTION || err == RK_NOT_COORDINATOR || err == RK_COORDINATOR_NOT_AVAILABLE)
		m->node = -1;
	else if (err != RK_STALE_MEMBER_EPOCH && err != RK_COORDINATOR_LOAD_IN_PROGRESS
	    && err != RK_UNKNOWN_TOPIC_OR_PARTITION && !(err == RK_POLICY_VIOLATION && cl_state_refuses(cl)))
		cl_fail(cl, "%s hears %s, which ends an application", m->id, rk_err_name(err));
	return false;
}

static void
found(struct cl_ask *a, const void *res)
{
	struct cl_thread *m = a->arg;
	const struct kp_find_coordinator_res *r = res;

	if (r != NULL && r->error_code == 0 && r->node_id >= 1 && r->node_id <= (int32_t)m->client.cl->nodes)
		m->node = r->node_id - 1;
	again(m, 100 * MS);
}

/* --- what it is given. An answer that came later than a session after its request proves nothing. */
static void
given(struct cl_thread *m, int32_t sub, int32_t p, uint8_t role, bool fresh)
{
	struct cl *cl = m->client.cl;

	if (m->runs[sub][p] == role)
		return;
	for (uint32_t i = 0; fresh && i < cl->plan.threads; i++) {
		const struct cl_thread *o = &cl->thread[i];
		if (o != m && o->runs[sub][p] != NOT && cl->sim->now_us < o->good_us
		    && (process_of(o) == process_of(m) || (role == ACTIVE && o->runs[sub][p] == ACTIVE)))
			cl_fail(cl, "%s is given task %d_%d as %d in epoch %d, which %s has as %d in epoch %d", m->id, sub, p, role,
			    m->epoch, o->id, o->runs[sub][p], o->epoch);
	}
	m->runs[sub][p] = role;
	if (sub == 0)
		m->next[p] = -1;
	if (sub == 0 && fresh)
		cl->app.owner[p].member = (int32_t)m->number;
}

#define NOTE(list, role)                                                                                             \
	for (int32_t i = 0; i < (list).len; i++)                                                                         \
		for (int32_t k = 0; k < (list).at[i].partitions.len; k++) {                                                  \
			int32_t sub = rk_str_is((list).at[i].subtopology_id, "1"), p = (list).at[i].partitions.at[k];            \
			if (p < 0 || p >= CL_PARTS || to[sub][p] != NOT || (role == STANDBY && sub == 0))                        \
				cl_fail(m->client.cl, "%s is given task %d_%d as %d, which cannot be", m->id, sub, p, role);         \
			else                                                                                                     \
				to[sub][p] = role;                                                                                   \
		}

static void
assigned(struct cl_thread *m, const struct kp_streams_group_heartbeat_res *r, bool fresh)
{
	uint8_t to[2][CL_PARTS] = { { NOT } };

	NOTE(r->active_tasks, ACTIVE)
	NOTE(r->standby_tasks, STANDBY)
	for (int32_t sub = 0; sub < 2; sub++)
		for (int32_t p = 0; p < CL_PARTS; p++)
			if (to[sub][p] == NOT)
				m->runs[sub][p] = NOT;
			else
				given(m, sub, p, to[sub][p], fresh);
	m->tells = true;
	cl_thread_tell(m);
}

static void
beaten(struct cl_ask *a, const void *res)
{
	struct cl_thread *m = a->arg;
	struct cl *cl = m->client.cl;
	const struct kp_streams_group_heartbeat_res *r = res;
	int64_t good_us = cl_session_end(a, m->asked_us + (int64_t)CL_READER_SESSION_MS * MS - SLACK);

	if (a->number < 0) { /* it has left, whatever it hears */
		renamed(m);
		again(m, SECOND);
		return;
	}
	if (!well(a, r == NULL ? RK_NETWORK_EXCEPTION : rk_err_of_wire(r->error_code)))
		return;
	if (r->member_epoch < m->epoch)
		cl_fail(cl, "%s goes back from epoch %d to %d", m->id, m->epoch, r->member_epoch);
	m->epoch = r->member_epoch;
	m->good_us = rk_max(m->good_us, good_us);
	m->told_us = cl->sim->now_us;
	m->waits = r->status.len > 0;
	if (r->active_tasks.len >= 0)
		assigned(m, r, cl->sim->now_us < good_us);
}

#define SAY(list, role)                                                                                              \
	(list).at = rk_arena_get(&a, 2, sizeof *(list).at);                                                              \
	for ((list).len = 0; (list).len < 2; (list).len++) {                                                             \
		typeof((list).at) one = &(list).at[(list).len];                                                              \
		*one = (typeof(*one)){ (list).len == 0 ? rk_lit("0") : rk_lit("1"), { rk_arena_get(&a, CL_PARTS, 4), 0 } };  \
		for (int32_t p = 0; p < CL_PARTS; p++)                                                                       \
			if (m->runs[(list).len][p] == role)                                                                      \
				one->partitions.at[one->partitions.len++] = p;                                                       \
	}

static void
beat(struct cl_thread *m, int32_t epoch)
{
	struct rk_arena a;

	rk_arena_init(&a, 1 << 20);
	struct kp_streams_group_heartbeat_req q = streams_beat(GROUP, m->id, epoch,
	    epoch == 0 ? "t0 >app-r; <app-r =app-log" : NULL, &a);
	q.instance_id = m->instance;
	if (epoch == 0)
		q.process_id = rk_arena_print(&a, "process-%u", process_of(m));
	if (epoch > 0 && m->tells) {
		SAY(q.active_tasks, ACTIVE)
		SAY(q.standby_tasks, STANDBY)
		q.warmup_tasks.len = 0;
	}
	m->tells = false;
	m->beat_us = m->client.cl->sim->now_us;
	cl_as_member(ask(m, m->node, KP_STREAMS_GROUP_HEARTBEAT, 1, &q, beaten), GROUP)->number = epoch;
	rk_arena_free(&a);
}

/* --- offsets */
static void
placed(struct cl_ask *a, const void *res)
{
	struct cl_thread *m = a->arg;
	struct cl *cl = m->client.cl;
	const struct kp_offset_fetch_res *r = res;
	const struct kp_offset_fetch_res_groups *g = r == NULL ? NULL : &r->groups.at[0];

	if (!well(a, g == NULL ? RK_NETWORK_EXCEPTION
	    : rk_err_of_wire(g->error_code != 0 ? g->error_code : g->topics.at[0].partitions.at[0].error_code)))
		return;
	int64_t offset = g->topics.at[0].partitions.at[0].committed_offset;
	if (offset < a->number || offset > cl->app.sent[m->asks])
		cl_fail(cl, "node %d tells that the application has committed %" PRId64 " of partition %d, %" PRId64
		    " was acknowledged, %" PRId64 " sent", a->node + 1, offset, m->asks, a->number, cl->app.sent[m->asks]);
	m->next[m->asks] = rk_max(offset, 0) + 1;
}

static void
place(struct cl_thread *m)
{
	struct kp_offset_fetch_req_groups_topics t = { .name = rk_lit("t0"), .partition_indexes = { &m->asks, 1 } };
	struct kp_offset_fetch_req_groups g = { rk_lit(GROUP), rk_str_of(m->id), m->epoch, { &t, 1 }, false };
	struct kp_offset_fetch_req q = { .groups = { &g, 1 } };

	ask(m, m->node, KP_OFFSET_FETCH, 9, &q, placed)->number = m->client.cl->app.acked[m->asks];
}

static void
committed(struct cl_ask *a, const void *res)
{
	struct cl_thread *m = a->arg;
	struct cl *cl = m->client.cl;
	const struct kp_offset_commit_res *r = res;

	if (!well(a, r == NULL ? RK_NETWORK_EXCEPTION : rk_err_of_wire(r->topics.at[0].partitions.at[0].error_code)))
		return;
	if (a->owner != (int32_t)m->number)
		cl_fail(cl, "node %d accepts what %s commits for partition %d, which was thread %d's already", a->node + 1, m->id,
		    m->asks, a->owner);
	cl->app.acked[m->asks] = rk_max(cl->app.acked[m->asks], a->number);
	m->commits++;
}

static void
commit(struct cl_thread *m)
{
	struct cl_crowd *app = &m->client.cl->app;
	struct kp_offset_commit_req_topics_partitions p = { m->asks, m->next[m->asks]++, -1, rk_lit("") };
	struct kp_offset_commit_req_topics t = { .name = rk_lit("t0"), .partitions = { &p, 1 } };
	struct kp_offset_commit_req q = { .group_id = rk_lit(GROUP), .generation_id_or_member_epoch = m->epoch,
		.member_id = rk_str_of(m->id), .group_instance_id = RK_STR_NULL, .topics = { &t, 1 } };
	struct cl_ask *a = ask(m, m->node, KP_OFFSET_COMMIT, 9, &q, committed);

	app->sent[m->asks] = rk_max(app->sent[m->asks], p.committed_offset);
	a->number = p.committed_offset;
	a->owner = app->owner[m->asks].member;
}

/* --- its life: one request at a time, or one wait */
static void
go(void *arg, bool lost)
{
	struct cl_thread *m = arg;
	struct cl *cl = m->client.cl;

	if (lost || cl->ending || cl->failure[0] != 0 || cl_asleep(&m->client, go, m))
		return;
	m->asks = (int32_t)sim_below(cl->sim, CL_PARTS / 2);
	if (cl->producing && sim_chance(cl->sim, 3000)) {
		cl_hang_up(&m->client);
		renamed(m);
		again(m, 3 * SECOND);
	} else if (cl->producing && sim_chance(cl->sim, 3000)) {
		cl_sleep(&m->client, sim_below(cl->sim, 15 * SECOND));
		again(m, 1);
	} else if (m->node < 0) {
		struct kp_find_coordinator_req q = { .key = rk_lit(GROUP) };
		ask(m, cl_some_broker(cl), KP_FIND_COORDINATOR, 3, &q, found);
	} else if (m->epoch > 0 && cl->producing && sim_chance(cl->sim, 3000)) {
		outside(m);
		beat(m, m->instance.len >= 0 && sim_chance(cl->sim, 750000) ? -2 : -1);
	} else if (m->epoch == 0 || m->tells || m->beat_us + 700 * MS < cl->sim->now_us) {
		beat(m, m->epoch);
	} else if (m->runs[0][m->asks] == ACTIVE && m->next[m->asks] < 0) {
		place(m);
	} else if (m->runs[0][m->asks] == ACTIVE && cl->producing) {
		commit(m);
	} else {
		again(m, 200 * MS);
	}
}

void
cl_thread_start(struct cl *cl, uint32_t number)
{
	struct cl_thread *m = &cl->thread[number];

	cl_client_init(cl, &m->client, CL_CLIENT_PLACE + number);
	m->number = number;
	m->node = -1;
	m->instance = cl_place(cl, number, m->place);
	renamed(m);
	if (number == 0)
		cl_crowd_start(&cl->app, GROUP);
	again(m, SECOND);
}

void
cl_thread_tell(const struct cl_thread *m)
{
	char runs[2][CL_PARTS + 1] = { "" };

	for (int32_t i = 0; i < 2 * CL_PARTS; i++)
		runs[i % 2][i / 2] = ".As"[m->runs[i % 2][i / 2]];
	cl_tell(m->client.cl, "%s: epoch %d, runs %s %s, %u commits", m->id, m->epoch, runs[0], runs[1], m->commits);
}

/* A source that has grown since its internal topics were made stops the application, as with Kafka: that is told, and
 * nobody runs anything. */
bool
cl_threads_done(const struct cl *cl, int64_t since_us, char why[256])
{
	int32_t count[3] = { 0 }, parts = cl->thread[0].waits && cl->topic[0].parts > (int32_t)cl->plan.parts ? 0
	    : cl->topic[0].parts;

	for (uint32_t i = 0; i < cl->plan.threads; i++) {
		const struct cl_thread *m = &cl->thread[i];
		for (int32_t k = 0; k < 2 * CL_PARTS; k++)
			count[m->runs[k % 2][k / 2]]++;
		if (m->epoch > 0 && m->told_us >= since_us && m->epoch == cl->thread[0].epoch)
			continue;
		snprintf(why, 256, "thread %u is in epoch %d, thread 0 in %d", i, m->epoch, cl->thread[0].epoch);
		return false;
	}
	if (cl->plan.threads == 0 || (count[ACTIVE] == 2 * parts && count[STANDBY] == (cl->plan.threads > 2 ? parts : 0)))
		return true;
	snprintf(why, 256, "of %d tasks %d are active, and %d have a standby", 2 * parts, count[ACTIVE], count[STANDBY]);
	return false;
}
