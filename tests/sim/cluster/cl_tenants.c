/* cl_tenants.c - with --rights --tenants, tenants come, change and go while nodes fail. See cl_rights.h.
 *
 * The tenant "a" owns the guarded topic, and has members and limits. The tenant "b" has neither, and its prefix moves
 * over the names of the other clients, so that every kind of group and transaction is counted. */
#include "protocol/gen/incremental_alter_configs.h"
#include "protocol/gen/keys.h"
#include "src/coord/group/group_in.h"
#include "src/coord/share/queue_in.h"
#include "src/coord/txn/txn_in.h"
#include "src/node/inside.h"
#include "src/node/request/request.h"
#include "src/tenant/tenant.h"
#include "tests/sim/cluster/cl_bugs.h"
#include "tests/sim/cluster/cl_rights.h"

#define KEY(name) CONF_TENANT_PREFIX name
enum { BROKER_RESOURCE = 4, CHOICES = 6, QUIET_US = 5 * SECOND };
enum { B_PREFIX, A_PREFIX, PRINCIPALS, STORAGE, KEYS = 8 };

bool cl_tenants;

/* The first values are those after the faults. */
static const struct {
	const char *name, *values[CHOICES];
} keys[KEYS] = {
	{ KEY("b.prefix"), { "t", "g", "g1", "x", "c", "q" } },
	{ KEY("a.prefix"), { "gua", "gua", "gua", "gua", "gua", "gua" } },
	{ KEY("a.principals"), { "User:p1;Group:g0", "User:p0", "Group:g1", "User:p0;User:p1;User:p2" } },
	{ KEY("a.storage.bytes.max"), { "1", "0", "2000", "10000" } },
	{ KEY("a.connections.max"), { NULL, "0", "1", "2" } },
	{ KEY("a.producer_byte_rate"), { NULL, "20", "500" } },
	{ KEY("a.consumer_byte_rate"), { NULL, "20", "5000" } },
	{ KEY("a.request_percentage"), { NULL, "1" } },
};

static struct rk_str
stored(const struct meta_view *v, int key)
{
	struct rk_str value;

	return meta_config(v, BROKER_RESOURCE, rk_lit(""), rk_str_of(keys[key].name), &value) ? value : RK_STR_NULL;
}

/* --- Each node's state, computed anew */

static int64_t
connections(const struct cl_node *n, const struct meta_view *v, bool with_closing)
{
	int64_t count = 0;

	rk_list_each(&n->node->conns, m) {
		const struct node_conn *c = rk_of(m, struct node_conn, link);
		bool member = false;
		for (const struct cl_person *p = n->cl->rights->person; p < n->cl->rights->person + CL_PERSONS; p++)
			for (struct rk_str rest = stored(v, PRINCIPALS), one; conf_cut(&rest, ';', &one);)
				member |= rk_str_is(c->who->user, p->name) && (rk_str_eq(one, c->who->principal) || cl_user_group_has(v, one, p));
		count += member && (with_closing || !c->closing);
	}
	return count;
}

static int64_t
names(const struct node *n, const struct tenant *t, enum tenant_limit limit)
{
	bool groups = limit == TENANT_GROUPS;
	const struct coord *k = groups ? n->shared.groups : n->shared.txns;
	int64_t count = 0;

	for (struct coord_shard *s = NULL; k != NULL && (s = coord_walk(k, s, NULL)) != NULL;) {
		const struct rk_map *map = groups ? &((struct coord_groups *)coord_shard_state(s))->by_name
		    : &((struct coord_txns *)coord_shard_state(s))->by_id;
		for (struct rk_node *m = rk_map_walk(map, NULL); m != NULL; m = rk_map_walk(map, m))
			count += rk_str_has_prefix(groups ? rk_of(m, struct coord_group, node)->name
			    : rk_of(m, struct coord_txn, node)->id, t->prefix);
	}
	return count;
}

static int64_t
share_sessions(const struct coord_queues *q, const struct tenant *t)
{
	int64_t count = 0;

	for (struct rk_node *m = rk_map_walk(&q->sessions, NULL); m != NULL; m = rk_map_walk(&q->sessions, m))
		count += rk_str_has_prefix(rk_of(m, struct coord_session, node)->name->text, t->prefix);
	return count;
}

static int64_t
guarded_bytes(const struct cl *cl)
{
	int64_t sum = 0;

	for (const struct cl_node *n = cl->node; n < cl->node + cl->nodes; n++) {
		struct core_partition *p = core_partition(core_topic_named(n->node->core, rk_lit(CL_GUARDED)), 0);
		sum += p == NULL || p->log == NULL ? 0 : st_log_bytes(p->log);
		for (uint32_t d = 0; d < n->node->dirs; d++) { /* deleted segments count until their files are removed */
			struct rk_str topic;
			uint64_t place = 0;
			for (int64_t bytes; (bytes = st_dir_next_deleted(n->node->dir[d], &place, &topic)) >= 0;)
				sum += rk_str_is(topic, CL_GUARDED) ? bytes : 0;
		}
	}
	return sum;
}

/* True if the node has the final definitions. Shards that are loading or were just lost add to the counts. */
static bool
check_node(const struct cl_node *n)
{
	const struct tenant_set *set = n->node->shared.tenants;
	struct meta_view v;
	bool final = true;

	meta_view_begin(n->node->image, &v);
	for (int key = B_PREFIX; key <= A_PREFIX; key++) {
		const struct tenant *t = tenant_named(set, rk_str_of(key == A_PREFIX ? "a" : "b"));
		if (!rk_str_eq(t == NULL ? RK_STR_NULL : t->prefix, stored(&v, key)) || (t != NULL && t->fault.len >= 0))
			cl_fail(n->cl, "node %d has a tenant that is invalid, or differs from its metadata", n->id);
		for (int limit = TENANT_GROUPS; t != NULL && limit <= TENANT_TRANSACTIONAL_IDS; limit++)
			if (t->count[limit] < names(n->node, t, limit))
				cl_fail(n->cl, "node %d counts too few for a tenant's %s", n->id, tenant_limit_keys[limit]);
		if (t != NULL && n->broker && t->count[TENANT_SHARE_SESSIONS] != share_sessions(n->node->shared.queues, t))
			cl_fail(n->cl, "node %d has a wrong count of a tenant's share sessions", n->id);
		if (t != NULL && key == A_PREFIX && (t->count[TENANT_CONNECTIONS] < connections(n, &v, false)
		    || t->count[TENANT_CONNECTIONS] > connections(n, &v, true)))
			cl_fail(n->cl, "node %d has a wrong count of a tenant's connections", n->id);
	}
	for (int key = 0; key < KEYS; key++)
		final &= rk_str_eq(stored(&v, key), rk_str_of(keys[key].values[0]));
	meta_view_end(&v);
	return final;
}

static bool
check_nodes(const struct cl *cl)
{
	bool final = true;

	for (const struct cl_node *n = cl->node; n < cl->node + cl->nodes; n++)
		final &= n->state == CL_UP && !n->node->failed && !n->node->tenants_stale && check_node(n);
	return final;
}

/* --- The administrator */

static void
on_change(struct cl_ask *ask, const void *response)
{
	const struct kp_incremental_alter_configs_res *r = response;
	enum rk_err err = r == NULL || r->responses.len != 1 ? RK_REQUEST_TIMED_OUT
	    : rk_err_of_wire(r->responses.at[0].error_code);
	bool moved = err == RK_INVALID_CONFIG && rk_str_has_prefix(r->responses.at[0].error_message, rk_lit("The prefix of"));

	((struct cl *)ask->arg)->rights->deletes_b = moved;
	if (!moved && err == (ask->number != 0 ? RK_OK : RK_INVALID_CONFIG))
		cl_fail(ask->arg, "tenants whose prefixes %s get %s", ask->number != 0 ? "overlap" : "differ", rk_err_name(err));
	cl_after(ask->arg, 1 + sim_below(((struct cl *)ask->arg)->sim, 2 * SECOND), cl_tenants_act, ask->arg);
}

void
cl_tenants_act(void *arg, bool lost)
{
	struct kp_incremental_alter_configs_req_resources_configs c[KEYS];
	struct kp_incremental_alter_configs_req_resources r = { BROKER_RESOURCE, rk_lit(""), { c, KEYS } };
	struct cl *cl = arg;

	if (lost || cl->ending || cl->failure[0] != 0)
		return;
	if (check_nodes(cl) && !cl->producing) {
		cl_after(cl, SECOND, cl_tenants_act, cl);
		return;
	}
	bool deletes_a = cl->producing && sim_below(cl->sim, 4) == 0;
	for (int i = 0; i < KEYS; i++) {
		const char *value = (i == B_PREFIX ? cl->rights->deletes_b : deletes_a) ? NULL
		    : keys[i].values[cl->producing ? sim_below(cl->sim, CHOICES) : 0];
		c[i] = (struct kp_incremental_alter_configs_req_resources_configs){ rk_str_of(keys[i].name), value == NULL,
			rk_str_of(value) };
	}
	cl_ask(&cl->rights->client, cl_some_broker(cl), KP_INCREMENTAL_ALTER_CONFIGS, 1,
	    &(struct kp_incremental_alter_configs_req){ .resources = { &r, 1 } }, 6 * SECOND, on_change, cl)->number =
	    c[B_PREFIX].value.len > 0 && rk_str_has_prefix(c[A_PREFIX].value, c[B_PREFIX].value);
}

bool
cl_tenants_done(const struct cl *cl, char why[256])
{
	struct cl_rights *r = cl->rights;
	int64_t bytes = check_nodes(cl) ? guarded_bytes(cl) : -1;

	if (bytes != r->full_bytes || bytes <= 0) {
		r->full_bytes = bytes;
		r->full_us = cl->sim->now_us;
	}
	snprintf(why, 256, "the tenants are not final, or a full one still grows (%" PRId64 " bytes)", bytes);
	if (r->refused_us < r->full_us + QUIET_US)
		return false;
	for (const struct cl_node *n = cl->node; n < cl->node + cl->nodes; n++) {
		const struct tenant *a = n->node->shared.tenants->at[0], *b = n->node->shared.tenants->at[1];
		snprintf(why, 256, "node %d has wrong sums for a tenant: %" PRId64 " bytes of %" PRId64, n->id,
		    tenant_used(a, TENANT_STORAGE), bytes);
		if ((n->broker && tenant_used(a, TENANT_STORAGE) != bytes)
		    || b->count[TENANT_GROUPS] != names(n->node, b, TENANT_GROUPS)
		    || b->count[TENANT_TRANSACTIONAL_IDS] != names(n->node, b, TENANT_TRANSACTIONAL_IDS))
			return false;
	}
	return true;
}

/* --- The planted bug (sim.am: --wrap) */

void __real_tenant_report_bytes(struct tenant *, int32_t broker, int64_t bytes, int64_t now_ms);
void __wrap_tenant_report_bytes(struct tenant *, int32_t broker, int64_t bytes, int64_t now_ms);

void
__wrap_tenant_report_bytes(struct tenant *t, int32_t broker, int64_t bytes, int64_t now_ms)
{
	__real_tenant_report_bytes(t, cl_bug_is(CL_BUG_TENANT_REPORT) ? 0 : broker, bytes, now_ms);
}
