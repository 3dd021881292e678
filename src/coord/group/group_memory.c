/* group_memory.c - the charge of a group, and the sizes of the parts that classic groups have. */
#include "base/logging/rare.h"
#include "protocol/gen/join_group.h"
#include "src/coord/group/group_in.h"
#include "src/coord/group/rebalance.h"

enum { ID_SUFFIX_BYTES = 37, KNOWN_BYTES = 48 }; /* a dash and a UUID; an entry of struct coord_known */
enum { POSTPONE_MS = 5000 };

int64_t
coord_new_group_bytes(struct rk_str name)
{
	return rk_heap_bytes(sizeof(struct coord_group)) + rk_heap_bytes(name.len + 1) + RK_SLOT_BYTES;
}

static int64_t
own_bytes(const struct coord_group *g)
{
	return coord_new_group_bytes(g->name) + rk_str_bytes(g->protocol_type) + rk_str_bytes(g->protocol)
	    + rk_map_bytes(&g->member_ids) + rk_map_bytes(&g->instance_ids) + rk_map_bytes(&g->pending_ids)
	    + rk_map_bytes(&g->known.by_name) + coord_rebalance_bytes(g);
}

void
coord_group_resize(struct coord_group *g, int64_t *counted, int64_t bytes)
{
	rk_charge_add(&g->charge, bytes - *counted, 0);
	*counted = bytes;
}

void
coord_group_resized(struct coord_group *g)
{
	coord_group_resize(g, &g->bytes, own_bytes(g));
}

void
coord_group_open_charges(struct coord_group *g)
{
	rk_charge_open(&g->charge, g->home->all->env->ledger, RK_STATE_GROUPS, g->name);
	rk_charge_open(&g->offsets_charge, g->home->all->env->ledger, RK_STATE_OFFSETS, g->name);
	coord_group_resized(g);
}

void
coord_group_close_charges(struct coord_group *g)
{
	rk_assert(g->charge.bytes == g->bytes && g->offset_bytes == 0);
	rk_charge_close(&g->charge);
	rk_charge_close(&g->offsets_charge);
}

enum rk_err
coord_group_admit(struct coord_group *g, int64_t bytes, enum rk_growth growth, struct rk_arena *a,
    struct rk_str *why)
{
	bool running = coord_group_size(g) > 0 || g->offsets.count > 0 || g->charge.reserved > 0;

	if (rk_charge_admit(&g->charge, bytes, running ? growth : RK_GROWTH_NEW)) {
		g->active_ms = rk_now(g->home->all->env);
		return RK_OK;
	}
	RK_RARE("state: a group cannot grow");
	if (why != NULL)
		*why = rk_ledger_refusal(g->charge.ledger, a);
	/* Killed members hold their room until their sessions end, so their successors must retry. */
	return growth == RK_GROWTH_RUNNING && coord_group_size(g) > 0 ? RK_COORDINATOR_NOT_AVAILABLE : RK_POLICY_VIOLATION;
}

void
coord_group_postpone(struct coord_group *g)
{
	RK_RARE("state: a group's assignment is postponed");
	g->postponed_ms = rk_now(g->home->all->env) + POSTPONE_MS;
}

bool
coord_group_is_postponed(const struct coord_group *g)
{
	return rk_now(g->home->all->env) < g->postponed_ms;
}

void
coord_group_release_if_idle(struct coord_group *g)
{
	int64_t now_ms = rk_now(g->home->all->env);

	if (coord_group_size(g) > 0)
		g->active_ms = now_ms;
	else if (now_ms - g->active_ms >= RK_IDLE_MS)
		rk_charge_reserve(&g->charge, 0);
}

bool
coord_group_too_large(const struct coord_group *g, int64_t count, int64_t limit, const char *unit, struct rk_arena *a,
    struct rk_str *why)
{
	struct rk_ledger *ledger = g->charge.ledger;
	char text[512];

	if (count <= limit || ledger == NULL || ledger->resource_owner(ledger, g->name).name.len <= 0)
		return false;
	snprintf(text, sizeof text, "Group %.*s would have %" PRId64 " %s, but the limit for a tenant's group is %" PRId64 ". "
	    "Divide the work among several groups.", (int)rk_min(g->name.len, 200), g->name.at, count, unit, limit);
	rk_say_limited(&g->home->all->large_groups, rk_now(g->home->all->env), RK_WARN, "%s", text);
	if (why != NULL)
		*why = rk_arena_str(a, rk_str_of(text));
	return true;
}

/* --- Classic members */

/* Includes the name's entry in the group's table, as if no other member had it. */
static int64_t
protocol_bytes(struct rk_str name, struct rk_str metadata)
{
	return (int64_t)sizeof(struct coord_group_protocol) + rk_max(name.len, 0) + rk_max(metadata.len, 0)
	    + rk_heap_bytes(KNOWN_BYTES + rk_max(name.len, 0));
}

/* What every JoinGroup request replaces. */
static int64_t
joined_bytes(const struct coord_group_member *m)
{
	int64_t bytes = rk_str_bytes(m->client_id);

	for (int32_t i = 0; i < m->protocols; i++)
		bytes += protocol_bytes(m->protocol[i].name, m->protocol[i].metadata);
	return bytes;
}

static int64_t
member_bytes(const struct coord_group_member *m)
{
	return rk_heap_bytes(sizeof *m) + RK_SLOT_BYTES + rk_str_bytes(m->id) + rk_str_bytes(m->instance)
	    + rk_str_bytes(m->client_host) + rk_str_bytes(m->assignment) + joined_bytes(m);
}

void
coord_member_resized(struct coord_group_member *m)
{
	coord_group_resize(m->group, &m->bytes, member_bytes(m));
	coord_group_resized(m->group);
}

int64_t
coord_pending_bytes(struct rk_str id)
{
	return rk_heap_bytes(sizeof(struct coord_group_pending)) + RK_SLOT_BYTES + rk_str_bytes(id);
}

int64_t
coord_classic_bytes(const struct coord_group *g)
{
	int64_t bytes = own_bytes(g);

	rk_list_each(&g->members, l)
		bytes += member_bytes(rk_of(l, struct coord_group_member, link));
	rk_list_each(&g->pending, l)
		bytes += coord_pending_bytes(rk_of(l, struct coord_group_pending, link)->id);
	return bytes;
}

enum rk_err
coord_group_admit_join(struct coord_group *g, const struct coord_group_asker *a, const struct kp_join_group_req *q)
{
	const struct coord_group_member *m = q->group_instance_id.len >= 0 ? coord_group_static(g, q->group_instance_id)
	    : coord_group_member(g, q->member_id);
	bool pending = coord_group_pending_of(g, q->member_id) != NULL;
	int64_t bytes = rk_heap_bytes(rk_max(a->client_id.len, 0) + 1);

	if (m == NULL && !pending && q->member_id.len > 0)
		return RK_OK; /* it gets UNKNOWN_MEMBER_ID */
	for (int32_t i = 0; i < q->protocols.len; i++)
		bytes += protocol_bytes(q->protocols.at[i].name, q->protocols.at[i].metadata);
	bytes += rk_max(q->protocol_type.len - rk_max(g->protocol_type.len, 0), 0);
	if (m != NULL)
		bytes -= joined_bytes(m);
	else
		bytes += rk_heap_bytes(sizeof *m) + ID_SUFFIX_BYTES + rk_max(a->client_id.len, 2 * q->group_instance_id.len);
	return coord_group_admit(g, bytes, RK_GROWTH_RUNNING, NULL, NULL);
}
