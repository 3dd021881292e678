/* cl_share.c - a share group in cluster_sim (KIP-932): its members as its coordinator sees them, and its admin. See
 * cluster.h.
 *
 * Two to four workers subscribe to the first topic. Each beats, reads what it is told to (cl_share_fetch.c), and
 * leaves, crashes and comes back as somebody else, or sleeps. The admin sets the group's configs, and asks where it
 * stands. */
#include "tests/sim/clients/cl_share.h"
#include "protocol/gen/describe_share_group_offsets.h"
#include "protocol/gen/find_coordinator.h"
#include "protocol/gen/incremental_alter_configs.h"
#include "protocol/gen/keys.h"
#include "protocol/gen/share_group_heartbeat.h"
#include "src/coord/inside.h"
#include "src/node/inside.h"

enum { GROUP_CONFIGS = 32 };

static bool
over(const struct cl *cl, bool lost)
{
	return lost || cl->ending || cl->failure[0] != 0;
}

void
cl_share_find(struct cl_client *c, struct rk_str group, cl_done *done, void *arg)
{
	struct kp_find_coordinator_req q = { .key = group };

	cl_ask(c, cl_some_broker(c->cl), KP_FIND_COORDINATOR, 3, &q, CL_SHARE_TIMEOUT, done, arg);
}

int32_t
cl_share_found(const struct cl *cl, const void *res)
{
	const struct kp_find_coordinator_res *r = res;

	return r != NULL && r->error_code == 0 && r->node_id >= 1 && r->node_id <= (int32_t)cl->nodes ? r->node_id - 1 : -1;
}

/* --- members */
static void beat(void *arg, bool lost);

static void
again(struct cl_worker *w, int64_t us)
{
	cl_after(w->beats.cl, 1 + sim_below(w->beats.cl->sim, us), beat, w);
}

static void
outside(struct cl_worker *w)
{
	w->epoch = 0;
	memset(w->reads, 0, sizeof w->reads);
}

static void
renamed(struct cl_worker *w)
{
	outside(w);
	snprintf(w->id, sizeof w->id, "worker-%u-%u", w->number, w->life++);
}

static void
found(struct cl_ask *a, const void *res)
{
	struct cl_worker *w = a->arg;

	w->node = cl_share_found(w->beats.cl, res);
	again(w, 200 * MS);
}

static void
assigned(struct cl_worker *w, const struct kp_share_group_heartbeat_res_assignment *to)
{
	struct cl *cl = w->beats.cl;

	memset(w->reads, 0, sizeof w->reads);
	for (int32_t i = 0; i < to->topic_partitions.len; i++)
		for (int32_t k = 0; k < to->topic_partitions.at[i].partitions.len; k++) {
			int32_t p = to->topic_partitions.at[i].partitions.at[k];
			if (p < 0 || p >= CL_PARTS || w->reads[p] || !rk_uuid_eq(to->topic_partitions.at[i].topic_id, cl->topic[0].id))
				cl_fail(cl, "%s is to read partition %d, which cannot be", w->id, p);
			else
				w->reads[p] = true;
		}
}

static void
beaten(struct cl_ask *a, const void *res)
{
	struct cl_worker *w = a->arg;
	struct cl *cl = w->beats.cl;
	const struct kp_share_group_heartbeat_res *r = res;
	enum rk_err err = r == NULL ? RK_NETWORK_EXCEPTION : rk_err_of_wire(r->error_code);

	again(w, err == RK_OK ? SECOND : 300 * MS);
	if (a->number < 0) { /* it has left, whatever it hears */
		renamed(w);
		return;
	}
	if (err != RK_OK)
		cl_tell(cl, "%s: a heartbeat in epoch %d at node %d: %s", w->id, w->epoch, a->node + 1, rk_err_name(err));
	if (err == RK_UNKNOWN_MEMBER_ID || err == RK_FENCED_MEMBER_EPOCH)
		outside(w);
	else if (err == RK_NETWORK_EXCEPTION || err == RK_NOT_COORDINATOR || err == RK_COORDINATOR_NOT_AVAILABLE)
		w->node = -1;
	else if (err != RK_OK && err != RK_COORDINATOR_LOAD_IN_PROGRESS
	    && !(err == RK_POLICY_VIOLATION && cl_state_refuses(cl)))
		cl_fail(cl, "%s hears %s, which ends a share consumer", w->id, rk_err_name(err));
	if (err != RK_OK) {
		w->told_us = 0;
		return;
	}
	if (r->member_epoch < w->epoch)
		cl_fail(cl, "%s goes back from epoch %d to %d", w->id, w->epoch, r->member_epoch);
	w->epoch = r->member_epoch;
	w->told_us = cl->sim->now_us;
	if (r->assignment != NULL)
		assigned(w, r->assignment);
}

/* As Kafka's client it says all again after any error. */
static void
send_beat(struct cl_worker *w, int32_t epoch)
{
	struct rk_str topic = rk_lit("t0");
	struct kp_share_group_heartbeat_req q = { .group_id = rk_lit(CL_SHARE_GROUP), .member_id = rk_str_of(w->id),
		.member_epoch = epoch, .rack_id = RK_STR_NULL,
		.subscribed_topic_names = { &topic, epoch == 0 || w->told_us == 0 ? 1 : -1 } };

	cl_ask(&w->beats, w->node, KP_SHARE_GROUP_HEARTBEAT, 1, &q, CL_SHARE_TIMEOUT, beaten, w)->number = epoch;
}

static void
beat(void *arg, bool lost)
{
	struct cl_worker *w = arg;
	struct cl *cl = w->beats.cl;

	if (over(cl, lost) || cl_asleep(&w->beats, beat, w))
		return;
	if (cl->producing && sim_chance(cl->sim, 15000)) {
		cl_tell(cl, "%s crashes", w->id);
		cl_hang_up(&w->beats);
		cl_hang_up(&w->client);
		for (uint32_t i = 0; i < cl->nodes; i++)
			cl_line_forget(&w->line[i]);
		renamed(w);
		again(w, 3 * SECOND);
	} else if (cl->producing && sim_chance(cl->sim, 15000)) {
		int64_t us = sim_below(cl->sim, 10 * SECOND);
		cl_tell(cl, "%s sleeps for %" PRId64 " ms", w->id, us / MS);
		cl_sleep(&w->beats, us);
		cl_sleep(&w->client, us);
		again(w, 1);
	} else if (w->node < 0) {
		cl_share_find(&w->beats, rk_lit(CL_SHARE_GROUP), found, w);
	} else if (w->epoch > 0 && cl->producing && sim_chance(cl->sim, 15000)) {
		outside(w);
		send_beat(w, -1);
	} else {
		send_beat(w, w->epoch);
	}
}

/* --- the admin */
static void look(void *arg, bool lost);

static void
admin_found(struct cl_ask *a, const void *res)
{
	struct cl_share *s = a->arg;

	s->node = cl_share_found(s->cl, res);
	cl_after(s->cl, 200 * MS, look, s);
}

static void
described(struct cl_ask *a, const void *res)
{
	struct cl_share *s = a->arg;
	const struct kp_describe_share_group_offsets_res *r = res;

	cl_after(s->cl, 700 * MS, look, s);
	if (r == NULL || r->groups.len != 1 || r->groups.at[0].error_code != 0) {
		s->node = -1;
		return;
	}
	for (int32_t i = 0; i < r->groups.at[0].topics.len; i++)
		for (int32_t k = 0; k < r->groups.at[0].topics.at[i].partitions.len; k++) {
			const struct kp_describe_share_group_offsets_res_groups_topics_partitions *p =
			    &r->groups.at[0].topics.at[i].partitions.at[k];
			if (p->error_code == 0 && p->partition_index >= 0 && p->partition_index < CL_PARTS)
				s->part[p->partition_index].lag = p->lag;
		}
}

static void
look(void *arg, bool lost)
{
	struct cl_share *s = arg;
	struct kp_describe_share_group_offsets_req_groups g = { rk_lit(CL_SHARE_GROUP), { NULL, -1 }, false };
	struct kp_describe_share_group_offsets_req q = { .groups = { &g, 1 } };

	if (over(s->cl, lost))
		return;
	if (s->node < 0)
		cl_share_find(&s->admin, rk_lit(CL_SHARE_GROUP), admin_found, s);
	else
		cl_ask(&s->admin, s->node, KP_DESCRIBE_SHARE_GROUP_OFFSETS, 1, &q, CL_SHARE_TIMEOUT, described, s);
}

static void configure(void *arg, bool lost);

static void
configured(struct cl_ask *a, const void *res)
{
	const struct kp_incremental_alter_configs_res *r = res;

	if (r == NULL || r->responses.len != 1 || r->responses.at[0].error_code != 0)
		cl_after(a->conn->who->cl, 500 * MS, configure, a->arg);
}

static void
configure(void *arg, bool lost)
{
	struct cl_share *s = arg;
	const struct cl_plan *p = &s->cl->plan;
	struct kp_incremental_alter_configs_req_resources_configs c[] = {
		{ rk_lit("share.auto.offset.reset"), 0, rk_lit("earliest") },
		{ rk_lit("share.isolation.level"), 0, rk_str_of(p->share.committed ? "read_committed" : "read_uncommitted") },
		{ rk_lit("share.delivery.delay.ms"), 0, rk_str_of(p->share.delays ? "300" : "0") },
		{ rk_lit("errors.deadletterqueue.topic.name"), 0, rk_str_of(p->share.dead ? CL_SHARE_DEAD : "") },
		{ rk_lit("errors.deadletterqueue.copy.record.enable"), 0, rk_str_of(p->share.copies ? "true" : "false") } };
	struct kp_incremental_alter_configs_req_resources r = { GROUP_CONFIGS, rk_lit(CL_SHARE_GROUP), { c, rk_countof(c) } };
	struct kp_incremental_alter_configs_req q = { .resources = { &r, 1 } };

	if (!over(s->cl, lost))
		cl_ask(&s->admin, cl_some_broker(s->cl), KP_INCREMENTAL_ALTER_CONFIGS, 1, &q, CL_SHARE_TIMEOUT, configured, s);
}

/* --- the run */
static void
name_topic(struct cl *cl, struct cl_topic *t, const char *name, int32_t parts)
{
	snprintf(t->name, sizeof t->name, "%s", name);
	t->parts = parts;
	for (int32_t p = 0; p < parts; p++)
		t->part[p] = (struct cl_part){ .cl = cl, .topic = t, .index = p };
}

void
cl_share_prepare(struct cl *cl)
{
	if (cl->plan.share.workers == 0)
		return;
	struct cl_share *s = cl->share = rk_new(struct cl_share);
	s->cl = cl;
	s->node = -1;
	for (int32_t p = 0; p < CL_PARTS; p++)
		s->part[p].lag = -1;
	name_topic(cl, &s->state, "__share_group_state", CL_SHARE_STATE_PARTS);
	name_topic(cl, &s->dead, CL_SHARE_DEAD, 1);
	cl_client_init(cl, &s->admin, CL_CLIENT_PLACE + 7);
	cl_share_watched(s);
	configure(s, false);
}

bool
cl_share_prepared(const struct cl *cl)
{
	for (uint32_t i = 0; cl->share != NULL && i < cl->nodes; i++) {
		const struct cl_node *n = &cl->node[i];
		if (n->broker && (n->state != CL_UP
		    || coord_share_conf(coord_all(n->node->core), rk_lit(CL_SHARE_GROUP)).reset != COORD_FROM_EARLIEST))
			return false;
	}
	return true;
}

void
cl_share_start(struct cl *cl)
{
	for (uint32_t i = 0; i < cl->plan.share.workers; i++) {
		struct cl_worker *w = &cl->share->worker[i];
		cl_client_init(cl, &w->client, CL_CLIENT_PLACE + i);
		cl_client_init(cl, &w->beats, CL_CLIENT_PLACE + i);
		w->number = i;
		w->node = -1;
		renamed(w);
		again(w, 3 * SECOND);
		for (uint32_t k = 0; k < cl->nodes; k++)
			if (cl->node[k].broker)
				cl_line_start(w, (int32_t)k);
	}
	if (cl->share == NULL)
		return;
	cl_after(cl, SECOND, look, cl->share);
	cl_reset_start(cl, &cl->share->reset);
}

struct cl_topic *
cl_share_topic(struct cl *cl, uint32_t which)
{
	return cl->share == NULL || which > 1 ? NULL : which == 0 ? &cl->share->state : &cl->share->dead;
}

void
cl_share_hang_up(struct cl *cl)
{
	for (uint32_t i = 0; cl->share != NULL && i < cl->plan.share.workers; i++) {
		cl_client_free(&cl->share->worker[i].client);
		cl_client_free(&cl->share->worker[i].beats);
	}
	if (cl->share == NULL)
		return;
	cl_client_free(&cl->share->admin);
	cl_client_free(&cl->share->reset.client);
}

void
cl_share_free(struct cl *cl)
{
	if (cl->share == NULL)
		return;
	cl_share_watched(NULL);
	for (int32_t p = 0; p < CL_PARTS; p++)
		rk_mem_put(cl->share->part[p].at);
	rk_mem_put(cl->share->reused);
	rk_mem_put(cl->share);
}
