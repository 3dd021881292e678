/* group_sync.c - the rest of the classic protocol: sync, heartbeat, leave; and members from records. */
#include "protocol/gen/heartbeat.h"
#include "protocol/gen/join_group.h"
#include "protocol/gen/leave_group.h"
#include "protocol/gen/sync_group.h"
#include "src/coord/consumer/group_consumer.h"
#include "base/mem.h"
#include "src/coord/group/rebalance.h"

/* --- SyncGroup */
static void
fill_sync(const struct coord_group_member *m, struct coord_group_asker *a)
{
	struct kp_sync_group_res *res = a->res;

	res->error_code = 0;
	res->protocol_type = rk_arena_str(a->arena, m->group->protocol_type);
	res->protocol_name = rk_arena_str(a->arena, m->group->protocol);
	res->assignment = rk_arena_str(a->arena, m->assignment);
}

static void
answer_syncs(struct coord_group *g)
{
	rk_list_each_safe(&g->members, l, n) {
		struct coord_group_member *m = rk_of(l, struct coord_group_member, link);
		struct coord_group_asker *a = m->sync;
		if (a == NULL)
			continue;
		m->sync = NULL;
		m->synced = true;
		fill_sync(m, a);
		coord_group_heard(m);
		coord_group_answer(a);
	}
}

/* The assignments are in a record of the log that is committed: everybody may hear of theirs. */
struct assigned {
	struct rk_list link;          /* in the shard's assigning */
	struct coord_write put;
	struct coord_groups *home;
	struct rk_str group;
	int32_t generation;
};

static void
free_assigned(struct assigned *x)
{
	rk_list_del(&x->link);
	rk_mem_put((char *)(uintptr_t)x->group.at);
	rk_mem_put(x);
}

void
coord_group_forget_assigning(struct coord_groups *home)
{
	while (!rk_list_empty(&home->assigning)) {
		struct assigned *x = rk_of(home->assigning.next, struct assigned, link);
		coord_write_forget(&x->put);
		free_assigned(x);
	}
	rk_assert(rk_list_empty(&home->assigning));
}

static void
assigned(struct coord_write *w, enum rk_err err)
{
	struct assigned *x = rk_of(w, struct assigned, put);
	struct coord_group *g = err == RK_NOT_COORDINATOR ? NULL : coord_group_get(x->home, x->group);

	/* Another rebalance may have begun; when leadership went, everybody is told by the shard's end. */
	if (g != NULL && g->state == COORD_GROUP_COMPLETING && g->generation == x->generation) {
		if (err == RK_OK) {
			coord_group_state_set(g, COORD_GROUP_STABLE);
			answer_syncs(g);
		} else {
			rk_list_each_safe(&g->members, l, n)
				coord_group_refuse_sync(rk_of(l, struct coord_group_member, link), err);
			coord_rebalance_note(g, COORD_WRITE_FAILED, NULL, RK_STR_NULL);
			coord_group_prepare(g);
		}
	}
	free_assigned(x);
}

static int64_t
assignments_growth(const struct coord_group *g, const struct kp_sync_group_req *q)
{
	int64_t bytes = 0;

	for (int32_t i = 0; i < q->assignments.len; i++)
		bytes += rk_max(q->assignments.at[i].assignment.len, 0);
	rk_list_each(&g->members, l)
		bytes -= rk_max(rk_of(l, struct coord_group_member, link)->assignment.len, 0);
	return bytes;
}

static void
take_assignments(struct coord_group *g, struct coord_group_asker *a, const struct kp_sync_group_req *q)
{
	rk_list_each(&g->members, l)
		coord_group_set(&rk_of(l, struct coord_group_member, link)->assignment, rk_lit(""));
	for (int32_t i = 0; i < q->assignments.len; i++) {
		struct coord_group_member *m = coord_group_member(g, q->assignments.at[i].member_id);
		if (m != NULL)
			coord_group_set(&m->assignment, q->assignments.at[i].assignment);
	}
	rk_list_each(&g->members, l)
		coord_member_resized(rk_of(l, struct coord_group_member, link));
	struct kp_pair r = coord_group_record(g, a->arena);
	struct assigned *x = rk_new(struct assigned);
	*x = (struct assigned){ .put.done = assigned, .home = g->home, .group = RK_STR_NULL, .generation = g->generation };
	coord_group_set(&x->group, g->name);
	rk_list_add(&g->home->assigning, &x->link);
	enum rk_err err = coord_group_write(g->home, &r, 1, &x->put);
	coord_rebalance_end(g, err);
	if (err != RK_OK)
		coord_write_later(g->home->shard, &x->put, err);
}

/* What keeps a member that is known and up to date from going on. */
static enum rk_err
between(const struct coord_group *g)
{
	return g->state == COORD_GROUP_PREPARING ? RK_REBALANCE_IN_PROGRESS
	    : g->state == COORD_GROUP_EMPTY ? RK_UNKNOWN_MEMBER_ID : RK_OK;
}

bool
coord_group_sync(struct coord_shard *s, struct coord_group_asker *a, const struct kp_sync_group_req *q,
    struct kp_sync_group_res *res)
{
	struct coord_group *g = coord_group_get(coord_shard_state(s), q->group_id);

	a->res = res;
	a->member = NULL;
	res->assignment = rk_lit("");
	if (g != NULL)
		return coord_ways(g)->sync(g, a, q, res);
	res->error_code = rk_err_wire(RK_UNKNOWN_MEMBER_ID);
	return false;
}

bool
coord_classic_sync(struct coord_group *g, struct coord_group_asker *a, const struct kp_sync_group_req *q,
    struct kp_sync_group_res *res)
{
	struct coord_group_member *m = NULL;
	enum rk_err err = coord_group_check(g, q->member_id, q->group_instance_id, q->generation_id, &m);

	if (err == RK_OK && ((q->protocol_type.len >= 0 && !rk_str_eq(q->protocol_type, g->protocol_type))
	    || (q->protocol_name.len >= 0 && !rk_str_eq(q->protocol_name, g->protocol))))
		err = RK_INCONSISTENT_GROUP_PROTOCOL;
	if (err == RK_OK)
		err = between(g);
	if (err == RK_OK && g->state == COORD_GROUP_COMPLETING && m == g->leader)
		err = coord_group_admit(g, assignments_growth(g, q), RK_GROWTH_RUNNING, NULL, NULL);
	if (err != RK_OK) {
		res->error_code = rk_err_wire(err);
		return false;
	}
	coord_group_heard(m);
	if (g->state == COORD_GROUP_STABLE) {
		m->synced = true;
		fill_sync(m, a);
		return false;
	}
	coord_group_refuse_sync(m, RK_UNKNOWN_MEMBER_ID);
	m->sync = a;
	a->member = m;
	if (m == g->leader)
		take_assignments(g, a, q);
	return true;
}

/* --- Heartbeat */
bool
coord_group_heartbeat(struct coord_shard *s, struct coord_group_asker *a, const struct kp_heartbeat_req *q,
    struct kp_heartbeat_res *res)
{
	struct coord_group *g = coord_group_get(coord_shard_state(s), q->group_id);

	(void)a;
	if (g != NULL && q->group_id.len > 0)
		return coord_ways(g)->heartbeat(g, q, res);
	res->error_code = rk_err_wire(q->group_id.len <= 0 ? RK_INVALID_GROUP_ID : RK_UNKNOWN_MEMBER_ID);
	return false;
}

bool
coord_classic_heartbeat(struct coord_group *g, const struct kp_heartbeat_req *q, struct kp_heartbeat_res *res)
{
	struct coord_group_member *m = NULL;
	enum rk_err err = coord_group_check(g, q->member_id, q->group_instance_id, q->generation_id, &m);

	if (err == RK_OK) {
		coord_group_heard(m);
		err = between(g);
	}
	res->error_code = rk_err_wire(err);
	return false;
}

/* --- LeaveGroup */
static enum rk_err
leave_one(struct coord_group *g, struct rk_str id, struct rk_str instance, struct rk_str reason)
{
	struct coord_group_member *m;
	struct coord_group_pending *p = instance.len < 0 ? coord_group_pending_of(g, id) : NULL;

	if (p != NULL) {
		coord_group_drop_pending(p);
		coord_group_try(g);
		return RK_OK;
	}
	if (instance.len >= 0) {
		m = coord_group_static(g, instance);
		if (m == NULL)
			return RK_UNKNOWN_MEMBER_ID;
		if (id.len > 0 && !rk_str_eq(m->id, id))
			return RK_FENCED_INSTANCE_ID;
	} else if ((m = coord_group_member(g, id)) == NULL) {
		return RK_UNKNOWN_MEMBER_ID;
	}
	coord_group_refuse_join(m, RK_UNKNOWN_MEMBER_ID);
	coord_group_refuse_sync(m, RK_UNKNOWN_MEMBER_ID);
	coord_rebalance_note(g, COORD_MEMBER_LEFT, m, reason);
	coord_group_lost(m);
	return RK_OK;
}

bool
coord_group_leave(struct coord_shard *s, struct coord_group_asker *a, const struct kp_leave_group_req *q,
    struct kp_leave_group_res *res)
{
	struct coord_group *g = coord_group_get(coord_shard_state(s), q->group_id);

	if (q->group_id.len <= 0) {
		res->error_code = rk_err_wire(RK_INVALID_GROUP_ID);
		return false;
	}
	a->res = res;
	a->member = NULL;
	return (g == NULL ? coord_classic_leave : coord_ways(g)->leave)(g, a, q, res);
}

bool
coord_classic_leave(struct coord_group *g, struct coord_group_asker *a, const struct kp_leave_group_req *q,
    struct kp_leave_group_res *res)
{
	if (a->version < 3) {
		res->error_code = rk_err_wire(g == NULL ? RK_UNKNOWN_MEMBER_ID
		    : leave_one(g, q->member_id, RK_STR_NULL, RK_STR_NULL));
		return false;
	}
	res->members.at = rk_arena_get(a->arena, (size_t)rk_max(q->members.len, 0) + 1, sizeof *res->members.at);
	res->members.len = res->members.at == NULL ? 0 : q->members.len;
	for (int32_t i = 0; i < res->members.len; i++) {
		res->members.at[i].member_id = q->members.at[i].member_id;
		res->members.at[i].group_instance_id = q->members.at[i].group_instance_id;
		res->members.at[i].error_code = rk_err_wire(g == NULL ? RK_UNKNOWN_MEMBER_ID
		    : leave_one(g, q->members.at[i].member_id, q->members.at[i].group_instance_id, q->members.at[i].reason));
	}
	return false;
}

void
coord_classic_check(const struct coord_group *g, bool dear)
{
	int32_t members = 0, joining = 0;

	rk_assert(g->consumers == NULL && g->streams == NULL && g->generation >= 0);
	rk_assert(g->count >= 0 && g->pendings >= 0 && g->joining >= 0 && g->joining <= g->count);
	rk_assert(g->member_ids.count == (uint32_t)g->count && g->pending_ids.count == (uint32_t)g->pendings);
	rk_assert(g->leader == NULL || g->leader->group == g);
	rk_assert(g->kind == COORD_GROUP_CLASSIC || g->count == 0);
	if (!dear)
		return;
	rk_list_each(&g->members, l) {
		const struct coord_group_member *m = rk_of(l, struct coord_group_member, link);
		rk_assert(m->group == g && m->id.len > 0);
		rk_assert(m->join == NULL || m->join->member == m);
		rk_assert(m->sync == NULL || m->sync->member == m);
		members++;
		joining += m->join != NULL;
	}
	rk_assert(members == g->count && joining == g->joining);
	rk_assert(g->state != COORD_GROUP_EMPTY || g->count == 0);
}

/* --- from the log, and the end */
void
coord_group_take_members(struct coord_group *g, const struct kp_group_metadata_value *v)
{
	while (!rk_list_empty(&g->members))
		coord_group_remove(rk_of(g->members.next, struct coord_group_member, link));
	g->kind = COORD_GROUP_CLASSIC;
	g->generation = rk_max(v->generation, 0);
	g->state_ms = rk_instant_of(g->home->all->env, v->current_state_timestamp);
	g->state_date_ms = v->current_state_timestamp;
	coord_group_set(&g->protocol_type, v->protocol_type.len > 0 ? v->protocol_type : RK_STR_NULL);
	coord_group_set(&g->protocol, v->protocol.len < 0 && v->members.len > 0 ? rk_lit("") : v->protocol);
	coord_group_resized(g);
	for (int32_t i = 0; i < v->members.len; i++) {
		const struct kp_group_metadata_value_members *in = &v->members.at[i];
		if (in->member_id.len == 0 || coord_group_member(g, in->member_id) != NULL)
			continue; /* no request could name it */
		struct coord_group_member *m = coord_group_add_member(g, in->member_id, in->group_instance_id, in->client_id,
		    in->client_host);
		struct kp_join_group_req_protocols p = { v->protocol, in->subscription };
		m->session_ms = in->session_timeout;
		m->rebalance_ms = in->rebalance_timeout >= 0 ? in->rebalance_timeout : in->session_timeout;
		m->synced = true;
		coord_group_set_protocols(m, &p, 1);
		coord_group_set(&m->assignment, in->assignment);
		coord_member_resized(m);
		if (rk_str_eq(in->member_id, v->leader))
			g->leader = m;
	}
	g->state = g->count > 0 ? COORD_GROUP_STABLE : COORD_GROUP_EMPTY;
}

void
coord_group_start_sessions(struct coord_group *g)
{
	rk_list_each(&g->members, l)
		coord_group_heard(rk_of(l, struct coord_group_member, link));
}

void
coord_group_end(struct coord_group *g, enum rk_err err)
{
	rk_timer_stop(coord_group_timers(g), &g->timer);
	while (!rk_list_empty(&g->pending))
		coord_group_drop_pending(rk_of(g->pending.next, struct coord_group_pending, link));
	rk_list_each_safe(&g->members, l, n) {
		struct coord_group_member *m = rk_of(l, struct coord_group_member, link);
		if (err != RK_OK) {
			coord_group_refuse_join(m, err);
			coord_group_refuse_sync(m, err);
		}
		rk_timer_stop(coord_group_timers(g), &m->session);
	}
}

void
coord_group_forget(struct coord_group_asker *a)
{
	struct coord_group_member *m = a->member;

	if (m != NULL && m->join == a) {
		m->join = NULL;
		m->group->joining--;
		coord_group_heard(m);
	}
	if (m != NULL && m->sync == a) {
		m->sync = NULL;
		coord_group_heard(m);
	}
	a->member = NULL;
	if (a->job != NULL)
		*a->job = NULL;
	a->job = NULL;
	if (a->put.all != NULL)
		coord_write_forget(&a->put);
	rk_assert(a->member == NULL);
}
