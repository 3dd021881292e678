/* group_classic.c - the classic protocol's members and rebalances; the rest of it is in group_sync.c.
 *
 *	Empty -> PreparingRebalance -> CompletingRebalance -> Stable -> PreparingRebalance ...
 *
 * Preparing: everybody is to join (again); it ends when all have, or when the longest rebalance timeout is over, and
 * then those who did not come are out (but for static members). A new group waits group.initial.rebalance.delay.ms
 * first, and as long again while members keep coming. Completing: the leader has the members' metadata and brings
 * the assignments; they are in a record before anybody hears of them. Session timers run for everybody who is not
 * waiting in a join or a sync. */
#include "protocol/gen/join_group.h"
#include "protocol/gen/sync_group.h"
#include "src/config/config.h"
#include "src/coord/consumer/group_consumer.h"
#include "base/mem.h"
#include "src/coord/group/rebalance.h"
#include "src/coord/group/subscribed.h"

enum { FIRST_JOIN_MS = 300000 }; /* a new member may take so long to come back with its first join answered */
enum { ID_PREFIX_MAX = INT16_MAX - 37 }; /* a member ID, with its UUID, must fit a string */
enum { ABSENT_MS = 100 };        /* static members that are away are looked for no more often, whatever they said */

static void completed(struct rk_timer *, int64_t);

struct rk_timers *
coord_group_timers(const struct coord_group *g)
{
	return g->home->all->timers;
}

static int64_t
now(const struct coord_group *g)
{
	return rk_now(g->home->all->env);
}

/* --- members */
static void session_over(struct rk_timer *, int64_t);

static void
free_member(struct coord_group_member *m)
{
	rk_mem_put((char *)(uintptr_t)m->id.at);
	rk_mem_put((char *)(uintptr_t)m->instance.at);
	rk_mem_put((char *)(uintptr_t)m->client_id.at);
	rk_mem_put((char *)(uintptr_t)m->client_host.at);
	rk_mem_put((char *)(uintptr_t)m->assignment.at);
	rk_mem_put(m->protocol);
	rk_mem_put(m);
}

struct coord_group_member *
coord_group_add_member(struct coord_group *g, struct rk_str id, struct rk_str instance, struct rk_str client_id,
    struct rk_str host)
{
	struct coord_group_member *m = rk_new(struct coord_group_member);

	*m = (struct coord_group_member){ .group = g, .id = RK_STR_NULL, .instance = RK_STR_NULL, .assignment = rk_lit(""),
		.session = { .at_ms = INT64_MAX, .fire = session_over } };
	m->assignment.at = NULL;
	coord_group_set(&m->id, id);
	coord_group_set(&m->instance, instance);
	coord_group_set(&m->client_id, client_id.len < 0 ? rk_lit("") : client_id);
	coord_group_set(&m->client_host, host);
	rk_list_add(&g->members, &m->link);
	rk_map_add(&g->member_ids, &m->by_id, coord_group_hash(m->id));
	if (m->instance.len >= 0)
		rk_map_add(&g->instance_ids, &m->by_instance, coord_group_hash(m->instance));
	g->count++;
	coord_member_resized(m);
	return m;
}

void
coord_group_remove(struct coord_group_member *m)
{
	struct coord_group *g = m->group;

	rk_assert(g->count > 0);
	rk_timer_stop(coord_group_timers(g), &m->session);
	g->joining -= m->join != NULL;
	if (m->join != NULL)
		m->join->member = NULL;
	if (m->sync != NULL)
		m->sync->member = NULL;
	if (g->leader == m)
		g->leader = NULL;
	rk_list_del(&m->link);
	rk_map_del(&g->member_ids, &m->by_id);
	if (m->instance.len >= 0)
		rk_map_del(&g->instance_ids, &m->by_instance);
	coord_known_take(m);
	g->count--;
	coord_group_resize(g, &m->bytes, 0);
	free_member(m);
	if (g->leader == NULL && g->count > 0)
		g->leader = rk_of(g->members.next, struct coord_group_member, link);
}

/* The request's protocols, in one allocation. */
void
coord_group_set_protocols(struct coord_group_member *m, const struct kp_join_group_req_protocols *at, int32_t len)
{
	size_t bytes = (size_t)rk_max(len, 1) * sizeof *m->protocol;

	for (int32_t i = 0; i < len; i++)
		bytes += (size_t)rk_max(at[i].name.len, 0) + (size_t)rk_max(at[i].metadata.len, 0);
	coord_known_take(m);
	rk_mem_put(m->protocol);
	m->protocol = rk_mem_get(bytes);
	m->protocols = len;
	char *to = (char *)(m->protocol + rk_max(len, 1));
	for (int32_t i = 0; i < len; i++) {
		struct rk_str *out[2] = { &m->protocol[i].name, &m->protocol[i].metadata };
		struct rk_str in[2] = { at[i].name, at[i].metadata };
		for (int k = 0; k < 2; k++) {
			*out[k] = (struct rk_str){ to, rk_max(in[k].len, 0) };
			if (in[k].len > 0)
				memcpy(to, in[k].at, (size_t)in[k].len);
			to += out[k]->len;
		}
	}
	rk_assert(to == (char *)m->protocol + bytes);
	coord_known_add(m);
	coord_member_resized(m);
}

static bool
same_protocols(const struct coord_group_member *m, const struct kp_join_group_req *q)
{
	bool same = m->protocols == q->protocols.len;

	for (int32_t i = 0; same && i < m->protocols; i++)
		same = rk_str_eq(m->protocol[i].name, q->protocols.at[i].name)
		    && rk_str_eq(m->protocol[i].metadata, q->protocols.at[i].metadata);
	return same;
}

/* Is there a protocol that all others have too? */
static bool
fits(struct coord_group *g, const struct kp_join_group_req *q, const struct coord_group_member *but)
{
	if (q->protocol_type.len <= 0 || q->protocols.len <= 0)
		return false;
	if (g->count - (but != NULL) <= 0)
		return true;
	if (!rk_str_eq(g->protocol_type, q->protocol_type))
		return false;
	return coord_known_fits(g, q, but);
}

/* --- pending ids */
void
coord_group_drop_pending(struct coord_group_pending *p)
{
	struct coord_group *g = p->group;

	rk_assert(g->pendings > 0);
	rk_timer_stop(coord_group_timers(g), &p->timer);
	rk_list_del(&p->link);
	rk_map_del(&g->pending_ids, &p->by_id);
	g->pendings--;
	rk_charge_add(&g->charge, -coord_pending_bytes(p->id), 0);
	rk_mem_put((char *)(uintptr_t)p->id.at);
	rk_mem_put(p);
}

struct coord_group_pending *
coord_group_pending_of(const struct coord_group *g, struct rk_str id)
{
	for (struct rk_node *n = rk_map_first(&g->pending_ids, coord_group_hash(id)); n != NULL; n = rk_map_next(n))
		if (rk_str_eq(rk_of(n, struct coord_group_pending, by_id)->id, id))
			return rk_of(n, struct coord_group_pending, by_id);
	return NULL;
}

static void
pending_over(struct rk_timer *t, int64_t now_ms)
{
	struct coord_group_pending *p = rk_of(t, struct coord_group_pending, timer);
	struct coord_group *g = p->group;

	(void)now_ms;
	coord_group_drop_pending(p);
	coord_group_try(g);
}

static void
add_pending(struct coord_group *g, struct rk_str id, int32_t session_ms)
{
	struct coord_group_pending *p = rk_new(struct coord_group_pending);

	*p = (struct coord_group_pending){ .group = g, .id = RK_STR_NULL,
		.timer = { .at_ms = INT64_MAX, .fire = pending_over } };
	coord_group_set(&p->id, id);
	rk_list_add(&g->pending, &p->link);
	rk_map_add(&g->pending_ids, &p->by_id, coord_group_hash(p->id));
	g->pendings++;
	rk_charge_add(&g->charge, coord_pending_bytes(p->id), 0);
	coord_group_resized(g);
	rk_timer_set(coord_group_timers(g), &p->timer, now(g) + session_ms);
}

/* --- sessions */
void
coord_group_heard(struct coord_group_member *m)
{
	if (m->join == NULL)
		rk_timer_set(coord_group_timers(m->group), &m->session, now(m->group) + m->session_ms);
}

/* Gone, by itself or by silence: the others share what it had. */
void
coord_group_lost(struct coord_group_member *m)
{
	struct coord_group *g = m->group;

	coord_group_remove(m);
	if (g->state == COORD_GROUP_STABLE || g->state == COORD_GROUP_COMPLETING)
		coord_group_prepare(g);
	else if (g->state == COORD_GROUP_PREPARING)
		coord_group_try(g);
}

void
coord_group_refuse_sync(struct coord_group_member *m, enum rk_err err)
{
	struct coord_group_asker *a = m->sync;
	struct kp_sync_group_res *res;

	if (a == NULL)
		return;
	m->sync = NULL;
	coord_group_heard(m);
	res = a->res;
	res->error_code = rk_err_wire(err);
	res->assignment = rk_lit("");
	coord_group_answer(a);
}

void
coord_group_refuse_join(struct coord_group_member *m, enum rk_err err)
{
	struct coord_group_asker *a = m->join;
	struct kp_join_group_res *res;

	if (a == NULL)
		return;
	m->join = NULL;
	m->group->joining--;
	res = a->res;
	res->error_code = rk_err_wire(err);
	res->generation_id = -1;
	res->member_id = rk_arena_str(a->arena, m->id);
	coord_group_answer(a);
}

static void
session_over(struct rk_timer *t, int64_t now_ms)
{
	struct coord_group_member *m = rk_of(t, struct coord_group_member, session);

	if (m->sync != NULL) { /* it cannot send heartbeats; the leader's timeouts limit the wait */
		rk_timer_set(coord_group_timers(m->group), t, now_ms + rk_max(m->session_ms, ABSENT_MS));
		return;
	}
	coord_rebalance_note(m->group, COORD_SESSION_TIMEOUT, m, RK_STR_NULL);
	coord_group_refuse_join(m, RK_UNKNOWN_MEMBER_ID);
	coord_group_lost(m);
}

/* --- answering joins */
static void
fill_members(const struct coord_group *g, struct kp_join_group_res *res, struct rk_arena *a)
{
	int32_t n = 0;

	res->members.at = rk_arena_get(a, (size_t)g->count + 1, sizeof *res->members.at);
	res->members.len = 0;
	if (res->members.at == NULL)
		return;
	rk_list_each(&g->members, l) {
		const struct coord_group_member *m = rk_of(l, struct coord_group_member, link);
		res->members.at[n].member_id = rk_arena_str(a, m->id);
		res->members.at[n].group_instance_id = rk_arena_str(a, m->instance);
		res->members.at[n++].metadata = rk_arena_str(a, coord_group_metadata(g, m));
	}
	rk_assert(n == g->count);
	res->members.len = n;
}

/* The generation as it is, for this member. */
static void
fill_join(const struct coord_group_member *m, struct coord_group_asker *a, bool with_members)
{
	const struct coord_group *g = m->group;
	struct kp_join_group_res *res = a->res;

	res->error_code = 0;
	res->generation_id = g->generation;
	res->protocol_type = rk_arena_str(a->arena, g->protocol_type);
	if (g->protocol.len > 0) /* else what its version says for none */
		res->protocol_name = rk_arena_str(a->arena, g->protocol);
	res->leader = g->leader == NULL ? rk_lit("") : rk_arena_str(a->arena, g->leader->id);
	res->member_id = rk_arena_str(a->arena, m->id);
	if (with_members)
		fill_members(g, res, a->arena);
}

static void
wait_for_join(struct coord_group_member *m, struct coord_group_asker *a)
{
	coord_group_refuse_join(m, RK_UNKNOWN_MEMBER_ID); /* an older request of the same member */
	m->join = a;
	a->member = m;
	m->group->joining++;
	rk_timer_stop(coord_group_timers(m->group), &m->session);
	if (m->fresh)
		rk_timer_set(coord_group_timers(m->group), &m->session, now(m->group) + FIRST_JOIN_MS);
	rk_assert(m->join == a && m->group->joining <= m->group->count);
}

/* --- the rebalance */
static int32_t
longest(const struct coord_group *g)
{
	int32_t ms = 0;

	rk_list_each(&g->members, l)
		ms = rk_max(ms, rk_of(l, struct coord_group_member, link)->rebalance_ms);
	return ms;
}

static void
first_wait_over(struct rk_timer *t, int64_t now_ms)
{
	struct coord_group *g = rk_of(t, struct coord_group, timer);
	int32_t delay = rk_min(g->home->all->conf->group_initial_rebalance_delay_ms, g->delay_left_ms);

	rk_assert(g->first_wait);
	if (!g->grown || delay <= 0) {
		g->first_wait = false;
		completed(t, now_ms);
		return;
	}
	g->grown = false;
	g->delay_left_ms -= delay;
	rk_timer_set(coord_group_timers(g), t, now_ms + delay);
}

void
coord_group_prepare(struct coord_group *g)
{
	int32_t delay = g->home->all->conf->group_initial_rebalance_delay_ms;

	rk_list_each(&g->members, l) {
		struct coord_group_member *m = rk_of(l, struct coord_group_member, link);
		if (g->state == COORD_GROUP_COMPLETING) { /* else each still has it, and it is told and taken along */
			coord_group_set(&m->assignment, rk_lit(""));
			coord_member_resized(m);
		}
		m->synced = false;
		coord_group_refuse_sync(m, RK_REBALANCE_IN_PROGRESS);
	}
	g->first_wait = g->state == COORD_GROUP_EMPTY;
	g->grown = false;
	coord_group_state_set(g, COORD_GROUP_PREPARING);
	if (g->first_wait) {
		g->delay_left_ms = rk_max(longest(g) - delay, 0);
		g->timer.fire = first_wait_over;
		rk_timer_set(coord_group_timers(g), &g->timer, now(g) + rk_max(delay, 0));
	} else {
		g->timer.fire = completed;
		rk_timer_set(coord_group_timers(g), &g->timer, now(g) + longest(g));
		coord_group_try(g);
	}
}

void
coord_group_try(struct coord_group *g)
{
	if (g->state == COORD_GROUP_PREPARING && !g->first_wait && g->joining == g->count && g->pendings == 0) {
		g->timer.fire = completed; /* from the loop: nobody is answered inside a request of their own */
		rk_timer_set(coord_group_timers(g), &g->timer, now(g));
	}
}

/* Those who did not come are out; static ones may come later. */
static void
drop_absent(struct coord_group *g)
{
	rk_list_each_safe(&g->members, l, n) {
		struct coord_group_member *m = rk_of(l, struct coord_group_member, link);
		if (m->join != NULL || m->instance.len >= 0)
			continue;
		coord_rebalance_note(g, COORD_REBALANCE_TIMEOUT, m, RK_STR_NULL);
		coord_group_remove(m);
	}
	/* Who leads must be here. */
	if (g->leader != NULL && g->leader->join == NULL)
		g->leader = NULL;
	rk_list_each(&g->members, l)
		if (g->leader == NULL && rk_of(l, struct coord_group_member, link)->join != NULL)
			g->leader = rk_of(l, struct coord_group_member, link);
	rk_assert(g->leader == NULL || g->leader->join != NULL);
}

/* Whoever does not sync in time is out. */
static void
syncs_over(struct rk_timer *t, int64_t now_ms)
{
	struct coord_group *g = rk_of(t, struct coord_group, timer);

	(void)now_ms;
	if (g->state != COORD_GROUP_COMPLETING && g->state != COORD_GROUP_STABLE)
		return;
	bool any = false;
	rk_list_each_safe(&g->members, l, n) {
		struct coord_group_member *m = rk_of(l, struct coord_group_member, link);
		if (m->synced || m->sync != NULL)
			continue;
		coord_rebalance_note(g, COORD_SYNC_TIMEOUT, m, RK_STR_NULL);
		coord_group_remove(m);
		any = true;
	}
	if (any)
		coord_group_prepare(g);
}

/* Writes the record of a group without members. Nothing waits for its commit. */
static enum rk_err
write_empty(struct coord_group *g)
{
	struct rk_arena a;

	rk_assert(g->count == 0 && g->state == COORD_GROUP_EMPTY);
	rk_arena_init(&a, 1u << 20);
	struct kp_pair r = coord_group_record(g, &a);
	enum rk_err err = coord_group_write(g->home, &r, 1, NULL);
	rk_arena_free(&a);
	return err;
}

static void
now_empty(struct coord_group *g)
{
	rk_assert(g->count == 0 && g->joining == 0);
	coord_group_set(&g->protocol, RK_STR_NULL);
	coord_group_resized(g);
	g->leader = NULL;
	coord_group_state_set(g, COORD_GROUP_EMPTY);
	enum rk_err err = write_empty(g);
	coord_rebalance_end(g, err);
	if (err != RK_OK)
		rk_say(RK_WARN, "Failed to write the Empty state of group %.*s to __consumer_offsets. The state is written again at "
		    "the group's next change.", g->name.len, g->name.at);
}

static void
answer_joins(struct coord_group *g)
{
	rk_list_each_safe(&g->members, l, n) {
		struct coord_group_member *m = rk_of(l, struct coord_group_member, link);
		struct coord_group_asker *a = m->join;
		m->synced = false;
		if (a == NULL)
			continue;
		m->join = NULL;
		m->fresh = false;
		g->joining--;
		fill_join(m, a, m == g->leader);
		coord_group_heard(m);
		coord_group_answer(a);
	}
}

static void
completed(struct rk_timer *t, int64_t now_ms)
{
	struct coord_group *g = rk_of(t, struct coord_group, timer);

	rk_assert(g->state == COORD_GROUP_PREPARING);
	g->first_wait = false;
	drop_absent(g);
	if (g->count > 0 && g->leader == NULL) { /* only static members, and none of them is here */
		g->timer.fire = completed;
		rk_timer_set(coord_group_timers(g), &g->timer, now_ms + rk_max(longest(g), ABSENT_MS));
		return;
	}
	g->generation = g->generation == INT32_MAX ? 1 : g->generation + 1;
	if (g->count == 0) {
		now_empty(g);
		return;
	}
	coord_group_set(&g->protocol, coord_known_elect(g));
	coord_group_resized(g);
	rk_assert(g->protocol.len >= 0);
	coord_group_state_set(g, COORD_GROUP_COMPLETING);
	g->timer.fire = syncs_over;
	rk_timer_set(coord_group_timers(g), &g->timer, now_ms + longest(g));
	answer_joins(g);
}

/* --- JoinGroup */
static bool
refused(struct kp_join_group_res *res, enum rk_err err, struct rk_str member)
{
	res->error_code = rk_err_wire(err);
	res->generation_id = -1;
	res->member_id = member.len < 0 ? rk_lit("") : member;
	return false;
}

static void
learn(struct coord_group_member *m, const struct coord_group_asker *a, const struct kp_join_group_req *q)
{
	m->session_ms = q->session_timeout_ms;
	m->rebalance_ms = a->version >= 1 && q->rebalance_timeout_ms >= 0 ? q->rebalance_timeout_ms : q->session_timeout_ms;
	coord_group_set_protocols(m, q->protocols.at, q->protocols.len);
}

/* What the request says is learnt: it waits, and the group rebalances. */
static void
enter(struct coord_group_member *m, struct coord_group_asker *a, const struct kp_join_group_req *q,
    enum coord_cause_kind cause)
{
	struct coord_group *g = m->group;

	coord_group_set(&m->client_id, a->client_id.len < 0 ? rk_lit("") : a->client_id);
	coord_group_set(&m->client_host, a->client_host);
	if (g->count == 1)
		coord_group_set(&g->protocol_type, q->protocol_type);
	coord_member_resized(m);
	if (g->leader == NULL)
		g->leader = m;
	wait_for_join(m, a);
	if (g->state != COORD_GROUP_PREPARING || cause == COORD_MEMBER_JOINED || cause == COORD_MEMBER_REPLACED)
		coord_rebalance_note(g, cause, m, q->reason);
	if (g->state == COORD_GROUP_PREPARING) {
		g->grown |= m->fresh;
		coord_group_try(g);
	} else {
		coord_group_prepare(g);
	}
}

static void
take_join(struct coord_group_member *m, struct coord_group_asker *a, const struct kp_join_group_req *q,
    enum coord_cause_kind cause)
{
	learn(m, a, q);
	enter(m, a, q, cause);
}

static struct rk_str
new_id(struct coord_group *g, struct coord_group_asker *a, const struct kp_join_group_req *q)
{
	struct rk_uuid u = rk_env_uuid(g->home->all->env);
	struct rk_str front = q->group_instance_id.len >= 0 ? q->group_instance_id : a->client_id;
	const uint8_t *b = u.id;

	return rk_arena_print(a->arena,
	    "%.*s-%02x%02x%02x%02x-%02x%02x-%02x%02x-%02x%02x-%02x%02x%02x%02x%02x%02x",
	    (int)rk_min(rk_max(front.len, 0), ID_PREFIX_MAX),
	    front.len > 0 ? front.at : "", b[0], b[1], b[2], b[3], b[4], b[5], b[6], b[7], b[8], b[9], b[10], b[11], b[12],
	    b[13], b[14], b[15]);
}

static bool
is_full(const struct coord_group *g)
{
	return g->count + g->pendings >= g->home->all->conf->group_max_size;
}

static void
set_member_id(struct coord_group_member *m, struct rk_str id)
{
	rk_map_del(&m->group->member_ids, &m->by_id);
	coord_group_set(&m->id, id);
	rk_map_add(&m->group->member_ids, &m->by_id, coord_group_hash(m->id));
	coord_member_resized(m);
}

static void
replaced(struct coord_write *w, enum rk_err err)
{
	struct coord_group_asker *a = rk_of(w, struct coord_group_asker, put);
	struct kp_join_group_res *res = a->res;

	if (err != RK_OK)
		(void)refused(res, err, rk_lit("")); /* the new ID may never be committed */
	coord_group_answer(a);
}

/* A static member comes back under a new id, and what it has to do is known: no rebalance. A leader of before version 9
 * (KIP-814) is told the old leader's id, for it would assign among the members it is not told of. */
static bool
replace_stable(struct coord_group_member *m, struct coord_group_asker *a, struct rk_str leader_before,
    struct rk_str id_before)
{
	struct coord_group *g = m->group;
	struct kp_join_group_res *res = a->res;
	struct kp_pair r = coord_group_record(g, a->arena);

	fill_join(m, a, a->version >= 9 && m == g->leader);
	if (a->version >= 9)
		res->skip_assignment = m == g->leader;
	else
		res->leader = leader_before;
	coord_group_heard(m);
	a->put.done = replaced;
	enum rk_err err = coord_group_write(g->home, &r, 1, &a->put);
	if (err == RK_OK)
		return true;
	set_member_id(m, id_before); /* as the log has it */
	return refused(res, err, rk_lit(""));
}

static bool
join_static(struct coord_group *g, struct coord_group_member *m, struct coord_group_asker *a,
    const struct kp_join_group_req *q)
{
	struct rk_str leader = g->leader == NULL ? rk_lit("") : rk_arena_str(a->arena, g->leader->id);
	struct rk_str id = rk_arena_str(a->arena, m->id);

	if (id.len < 0)
		return refused(a->res, RK_UNKNOWN_SERVER_ERROR, rk_lit(""));
	coord_group_refuse_join(m, RK_FENCED_INSTANCE_ID);
	coord_group_refuse_sync(m, RK_FENCED_INSTANCE_ID);
	set_member_id(m, new_id(g, a, q));
	/* The new process owns nothing, so it would not start the rebalance that its predecessor owed. */
	bool settled = g->state == COORD_GROUP_STABLE && !coord_subscribed_must_revoke(m);
	learn(m, a, q);
	if (settled && rk_str_eq(coord_known_elect(g), g->protocol))
		return replace_stable(m, a, leader, id);
	enter(m, a, q, COORD_MEMBER_REPLACED);
	return true;
}

static bool
join_new(struct coord_group *g, struct coord_group_asker *a, const struct kp_join_group_req *q,
    struct kp_join_group_res *res)
{
	if (!fits(g, q, NULL))
		return refused(res, RK_INCONSISTENT_GROUP_PROTOCOL, rk_lit(""));
	struct coord_group_member *m = coord_group_static(g, q->group_instance_id);
	if (m != NULL)
		return join_static(g, m, a, q);
	if (is_full(g))
		return refused(res, RK_GROUP_MAX_SIZE_REACHED, rk_lit(""));
	struct rk_str id = new_id(g, a, q);
	if (id.len < 0)
		return refused(res, RK_UNKNOWN_SERVER_ERROR, rk_lit(""));
	if (q->group_instance_id.len < 0 && a->version >= 4) { /* KIP-394 */
		add_pending(g, id, q->session_timeout_ms);
		return refused(res, RK_MEMBER_ID_REQUIRED, id);
	}
	m = coord_group_add_member(g, id, q->group_instance_id, a->client_id, a->client_host);
	m->fresh = true;
	take_join(m, a, q, COORD_MEMBER_JOINED);
	return true;
}

static bool
join_pending(struct coord_group *g, struct coord_group_pending *p, struct coord_group_asker *a,
    const struct kp_join_group_req *q, struct kp_join_group_res *res)
{
	if (!fits(g, q, NULL))
		return refused(res, RK_INCONSISTENT_GROUP_PROTOCOL, q->member_id);
	if (q->group_instance_id.len >= 0)
		return refused(res, RK_UNKNOWN_MEMBER_ID, q->member_id);
	struct coord_group_member *m = coord_group_add_member(g, p->id, RK_STR_NULL, a->client_id, a->client_host);
	coord_group_drop_pending(p);
	m->fresh = true;
	take_join(m, a, q, COORD_MEMBER_JOINED);
	return true;
}

static bool
join_known(struct coord_group *g, struct coord_group_asker *a, const struct kp_join_group_req *q,
    struct kp_join_group_res *res)
{
	struct coord_group_member *m;
	enum rk_err err = coord_group_who(g, q->member_id, q->group_instance_id, &m);

	if (!fits(g, q, err == RK_OK ? m : NULL))
		return refused(res, RK_INCONSISTENT_GROUP_PROTOCOL, q->member_id);
	if (err != RK_OK)
		return refused(res, err, q->member_id);
	bool same = same_protocols(m, q);
	switch (g->state) {
	case COORD_GROUP_COMPLETING: /* it has lost the answer */
		if (!same)
			break;
		fill_join(m, a, m == g->leader);
		return false;
	case COORD_GROUP_STABLE:
		if (!same || m == g->leader)
			break;
		fill_join(m, a, false);
		return false;
	case COORD_GROUP_EMPTY:
		return refused(res, RK_UNKNOWN_MEMBER_ID, q->member_id);
	default:
		break;
	}
	take_join(m, a, q, same ? COORD_MEMBER_REJOINED : COORD_MEMBER_CHANGED);
	return true;
}

void
coord_group_end_classic(struct coord_group *g)
{
	rk_timer_stop(coord_group_timers(g), &g->timer);
	while (g->pendings > 0)
		coord_group_drop_pending(rk_of(g->pending.next, struct coord_group_pending, link));
	while (g->count > 0) {
		struct coord_group_member *m = rk_of(g->members.next, struct coord_group_member, link);
		coord_group_refuse_join(m, RK_REBALANCE_IN_PROGRESS);
		coord_group_refuse_sync(m, RK_REBALANCE_IN_PROGRESS);
		coord_group_remove(m);
	}
	coord_group_set(&g->protocol, RK_STR_NULL);
	coord_group_set(&g->protocol_type, RK_STR_NULL);
	coord_group_resized(g);
	g->leader = NULL;
	g->state = COORD_GROUP_EMPTY;
	g->generation = 0;
	coord_rebalance_forget(g);
	g->first_wait = false;
}

/* A group of another kind that is empty is a classic one for whoever comes. */
static enum rk_err
make_way(struct coord_group *g)
{
	struct coord_groups *home = g->home;
	struct kp_pair r[4];
	struct rk_arena a;

	rk_arena_init(&a, 1u << 20);
	int n = coord_ways(g)->tombstones(g, r, &a);
	enum rk_err err = a.over ? RK_UNKNOWN_SERVER_ERROR : coord_shard_write(home->shard, r, n, -1, -1, NULL);
	rk_arena_free(&a);
	return err;
}

bool
coord_group_join(struct coord_shard *s, struct coord_group_asker *a, const struct kp_join_group_req *q,
    struct kp_join_group_res *res)
{
	struct coord_groups *home = coord_shard_state(s);
	const struct conf *conf = home->all->conf;
	struct coord_group *g = coord_group_get(home, q->group_id);

	a->res = res;
	a->member = NULL;
	if (q->group_id.len <= 0)
		return refused(res, RK_INVALID_GROUP_ID, q->member_id);
	if (q->session_timeout_ms < conf->group_min_session_timeout_ms
	    || q->session_timeout_ms > conf->group_max_session_timeout_ms)
		return refused(res, RK_INVALID_SESSION_TIMEOUT, q->member_id);
	if (g != NULL && coord_ways(g)->join != NULL) {
		if (coord_group_size(g) > 0 || coord_ways(g)->apart)
			return coord_ways(g)->join(g, a, q, res);
		enum rk_err err = make_way(g);
		if (err != RK_OK)
			return refused(res, err, q->member_id);
		g = coord_group_get(home, q->group_id);
	}
	if (g == NULL && q->member_id.len > 0)
		return refused(res, RK_UNKNOWN_MEMBER_ID, q->member_id);
	bool fresh = g == NULL;
	if (fresh) {
		if (q->protocol_type.len <= 0 || q->protocols.len <= 0)
			return refused(res, RK_INCONSISTENT_GROUP_PROTOCOL, rk_lit(""));
		g = coord_group_make(home, q->group_id, COORD_GROUP_CLASSIC);
	}
	enum rk_err refusal = coord_group_admit_join(g, a, q);
	if (refusal == RK_OK && fresh)
		refusal = write_empty(g); /* as in Kafka, the log has a new group from its first JoinGroup on */
	if (refusal != RK_OK) {
		if (fresh)
			coord_group_drop(g);
		return refused(res, refusal, q->member_id);
	}
	g->kind = COORD_GROUP_CLASSIC;
	if (q->member_id.len <= 0)
		return join_new(g, a, q, res);
	struct coord_group_pending *p = coord_group_pending_of(g, q->member_id);
	return p != NULL ? join_pending(g, p, a, q, res) : join_known(g, a, q, res);
}

/* --- who asks */
enum rk_err
coord_group_who(struct coord_group *g, struct rk_str member, struct rk_str instance, struct coord_group_member **out)
{
	*out = instance.len >= 0 ? coord_group_static(g, instance) : coord_group_member(g, member);
	if (*out == NULL)
		return RK_UNKNOWN_MEMBER_ID;
	return instance.len >= 0 && !rk_str_eq((*out)->id, member) ? RK_FENCED_INSTANCE_ID : RK_OK;
}

enum rk_err
coord_group_check(struct coord_group *g, struct rk_str member, struct rk_str instance, int32_t generation,
    struct coord_group_member **out)
{
	enum rk_err err = coord_group_who(g, member, instance, out);

	return err == RK_OK && generation != g->generation ? RK_ILLEGAL_GENERATION : err;
}
