/* tenants.c - keeps the node's set of tenants, their quotas and their counts in step with the committed image. */
#include "base/mem.h"
#include "src/config/identity/user_groups.h"
#include "src/coord/share/queue.h"
#include "src/meta/policy/enforce.h"
#include "src/node/inside.h"
#include "src/node/request/request.h"
#include "src/node/senders/senders.h"
#include "src/tenant/tenant.h"

enum { FAULTS_LOGGED = 10 };
_Static_assert((int)TENANT_MUTATIONS == (int)QUOTA_CHANGES && (int)TENANT_STORAGE == (int)QUOTA_KINDS, "limit.tbl");

static void
count_name(const struct node *n, enum tenant_limit limit, struct rk_str name, int change)
{
	struct tenant *t = tenant_of_resource(n->shared.tenants, name);

	if (t == NULL)
		return;
	t->count[limit] += change;
	rk_assert(t->count[limit] >= 0);
}

static void
count_group(void *node, struct rk_str name, int change)
{
	count_name(node, TENANT_GROUPS, name, change);
}

static void
count_transactional_id(void *node, struct rk_str name, int change)
{
	count_name(node, TENANT_TRANSACTIONAL_IDS, name, change);
}

static void
count_share_session(void *node, struct rk_str group, int change)
{
	count_name(node, TENANT_SHARE_SESSIONS, group, change);
}

static void
set_quotas(struct node *n)
{
	struct quota_book *rates = access_quota_tenants(n->shared.quotas), *changes = access_quota_tenants(n->shared.changes);
	bool good = rates != NULL && changes != NULL;

	if (good) {
		access_quota_clear(rates);
		access_quota_clear(changes);
	}
	for (uint32_t i = 0; i < tenant_count(n->shared.tenants); i++) {
		const struct tenant *t = &n->shared.tenants->at[i];
		for (int kind = 0; kind < QUOTA_KINDS && good; kind++)
			good = access_quota_set(kind == QUOTA_CHANGES ? changes : rates, kind,
			    (struct quota_part){ QUOTA_NAMED, t->name }, (struct quota_part){ .is = QUOTA_ABSENT },
			    (double)t->max[kind]) == RK_OK;
	}
	if (!good)
		node_fail(n, "out of memory for the tenants' quotas");
	n->limits_changed = true;
	n->env->timed = access_quota_any(n->shared.quotas, QUOTA_REQUEST);
}

static void
log_new_faults(const struct tenant_set *set, const struct tenant_set *previous)
{
	for (uint32_t i = 0, logged = 0; i < tenant_count(set) && logged < FAULTS_LOGGED; i++) {
		const struct tenant *t = &set->at[i], *old = t->fault.len < 0 ? t : tenant_named(previous, t->name);
		if (old != NULL && rk_str_eq(old->fault, t->fault))
			continue;
		rk_say(RK_WARN, "Ignoring a part of tenant %.100s: %s. Correct it with rookery configs.", t->name.at, t->fault.at);
		logged++;
	}
}

static struct tenant_set *
read_set(struct node *n)
{
	struct conf_pair *pairs;
	struct meta_view v;

	meta_view_begin(n->image, &v);
	uint32_t count = meta_policy_configs(&v, rk_lit(""), conf_is_tenant_key, &pairs);
	struct tenant_set *set = tenant_set_new(pairs, count);
	meta_view_end(&v);
	rk_mem_put(pairs);
	if (set != NULL)
		set->version = ++n->tenants_version;
	return set;
}

void
node_tenants_load(struct node *n)
{
	struct tenant_set *previous = n->shared.tenants, *set = read_set(n);

	n->tenants_stale = false;
	if (set == NULL && previous == NULL)
		return;
	node_tenants_settle(n);
	log_new_faults(set, previous);
	tenant_move_usage(set, previous);
	tenant_set_free(previous);
	n->shared.tenants = set;
	set_quotas(n);
	node_tenant_count_connections(n);
	if (!n->conf->is_broker)
		return;
	coord_observe(n->shared.groups, count_group, n);
	coord_observe(n->shared.txns, count_transactional_id, n);
	coord_sessions_observe(n->shared.queues, count_share_session, n);
	if (set != NULL)
		node_tenant_storage_start(n, node_tenants_settle);
	else
		node_tenant_storage_stop(n);
}

void
node_tenants_on_record(struct node *n, int16_t type, const void *record)
{
	const struct kp_config_record *r = record;

	n->tenants_stale |= type == KP_END_TRANSACTION_RECORD || (type == KP_CONFIG_RECORD && (conf_is_tenant_key(r->name)
	    || conf_is_user_group_key(r->name) || rk_str_is(r->name, CONF_USER_GROUPS_ENABLE)));
}

void
node_tenants_end_of_turn(struct node *n)
{
	if (n->tenants_stale && !n->ended)
		node_tenants_load(n);
}

void
node_tenants_settle(struct node *n)
{
	for (uint32_t i = 0; i < tenant_count(n->shared.tenants); i++) {
		struct tenant *t = &n->shared.tenants->at[i];
		struct tenant_usage *u = &t->usage;
		struct access_use recent = { u->traffic.requests - u->billed.requests, u->traffic.in_bytes - u->billed.in_bytes,
			u->traffic.out_bytes - u->billed.out_bytes };
		uint64_t byte_hours = (uint64_t)u->unbilled_byte_hours;
		if (recent.requests + byte_hours > 0)
			node_meter_tenant(n, t->name, recent, byte_hours);
		u->billed = u->traffic;
		u->unbilled_byte_hours -= (double)byte_hours;
	}
}

void
node_tenants_close(struct node *n)
{
	node_tenant_storage_stop(n);
	tenant_set_free(n->shared.tenants);
	n->shared.tenants = NULL;
}
