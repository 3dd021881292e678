/* tenants.c - keeps the node's set of tenants, their quotas and their counts in step with the committed image. */
#include "base/mem.h"
#include "src/config/identity/user_groups.h"
#include "src/coord/share/queue.h"
#include "src/meta/policy/family.h"
#include "src/node/inside.h"
#include "src/node/request/request.h"
#include "src/node/senders/senders.h"
#include "src/tenant/tenant.h"

enum { FAULTS_LOGGED = 10 };
_Static_assert((int)TENANT_MUTATIONS == (int)QUOTA_CHANGES && (int)TENANT_STORAGE == (int)QUOTA_KINDS, "limit.tbl");

struct node_tenant_changes {
	struct meta_pairs keys;
	bool any;        /* other tenants may have changed too */
	bool recounting; /* the coordinators are reporting all their names, for the tenants with a new prefix */
	uint32_t logged;
};

static void
count_name(const struct node *n, enum tenant_limit limit, struct rk_str name, int change)
{
	struct tenant *t = tenant_of_resource(n->shared.tenants, name);

	if (t == NULL || (n->tenant_changes != NULL && n->tenant_changes->recounting
	    && t->recount_version != n->tenants_version))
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
set_quotas(struct node *n, const struct tenant *t)
{
	struct quota_book *rates = access_quota_tenants(n->shared.quotas), *changes = access_quota_tenants(n->shared.changes);
	bool good = rates != NULL && changes != NULL;

	for (int kind = 0; kind < QUOTA_KINDS && good; kind++)
		good = access_quota_set(kind == QUOTA_CHANGES ? changes : rates, kind, (struct quota_part){ QUOTA_NAMED, t->name },
		    (struct quota_part){ .is = QUOTA_ABSENT }, (double)t->max[kind]) == RK_OK;
	if (!good)
		node_fail(n, "out of memory for the tenants' quotas");
}

static void
settle(struct node *n, struct tenant *t)
{
	struct tenant_usage *u = &t->usage;
	struct access_use recent = { u->traffic.requests - u->billed.requests, u->traffic.in_bytes - u->billed.in_bytes,
		u->traffic.out_bytes - u->billed.out_bytes };
	uint64_t byte_hours = (uint64_t)u->unbilled_byte_hours;

	if (recent.requests + byte_hours > 0)
		node_meter_tenant(n, t->name, recent, byte_hours);
	u->billed = u->traffic;
	u->unbilled_byte_hours -= (double)byte_hours;
}

void
node_tenants_settle(struct node *n)
{
	for (uint32_t i = 0; i < tenant_count(n->shared.tenants); i++)
		settle(n, n->shared.tenants->at[i]);
}

/* --- Changes */

static uint64_t
hash_of(struct rk_str text)
{
	return text.len <= 0 ? 0 : rk_hash(text.at, (size_t)text.len, 0);
}

static void
on_change(void *node, struct tenant *t, bool deleted)
{
	struct node *n = node;
	struct node_tenant_changes *changes = n->tenant_changes;

	set_quotas(n, t);
	if (deleted) {
		settle(n, t);
		return;
	}
	if (t->fault.len > 0 && t->logged_fault != hash_of(t->fault) && changes->logged++ < FAULTS_LOGGED)
		rk_say(RK_WARN, "Ignoring a part of tenant %.100s: %s. Correct it with rookery configs.", t->name.at, t->fault.at);
	t->logged_fault = hash_of(t->fault);
	if (t->counted_prefix == hash_of(t->prefix))
		return;
	t->counted_prefix = hash_of(t->prefix);
	t->recount_version = n->tenants_version;
	memset(t->count, 0, sizeof t->count);
	changes->recounting = true;
}

static struct node_tenant_changes *
changes_of(struct node *n)
{
	if (n->tenant_changes == NULL)
		n->tenant_changes = rk_new(struct node_tenant_changes);
	return n->tenant_changes;
}

static void
clear_changes(struct node *n)
{
	if (n->tenant_changes != NULL)
		meta_family_clear(&n->tenant_changes->keys);
	rk_mem_put(n->tenant_changes);
	n->tenant_changes = NULL;
	n->tenants_stale = false;
}

static void
update_set(struct node *n, const struct node_tenant_changes *changes)
{
	struct tenant_set *set = n->shared.tenants != NULL ? n->shared.tenants : rk_new(struct tenant_set);
	struct meta_view v;

	set->version = ++n->tenants_version;
	meta_view_begin(n->image, &v);
	meta_tenants_refresh(&v, set, changes->any ? NULL : &changes->keys, on_change, n);
	meta_view_end(&v);
	n->shared.tenants = set->count > 0 ? set : NULL;
	if (set->count == 0)
		tenant_set_free(set);
}

static void
apply_changes(struct node *n)
{
	struct node_tenant_changes *changes = changes_of(n);
	bool had_tenants = n->shared.tenants != NULL;

	if (had_tenants)
		rk_list_each(&n->conns, m)
			node_tenant_disconnect(rk_of(m, struct node_conn, link));
	update_set(n, changes);
	if (changes->recounting && n->conf->is_broker) {
		coord_observe(n->shared.groups, count_group, n);
		coord_observe(n->shared.txns, count_transactional_id, n);
		coord_sessions_observe(n->shared.queues, count_share_session, n);
	}
	clear_changes(n);
	if (!had_tenants && n->shared.tenants == NULL)
		return;
	n->limits_changed = true;
	n->env->timed = access_quota_any(n->shared.quotas, QUOTA_REQUEST);
	node_tenant_count_connections(n);
	if (n->conf->is_broker && n->shared.tenants != NULL)
		node_tenant_storage_start(n, node_tenants_settle);
	else
		node_tenant_storage_stop(n);
}

void
node_tenants_load(struct node *n)
{
	changes_of(n)->any = true;
	apply_changes(n);
}

void
node_tenants_on_record(struct node *n, int16_t type, const void *record)
{
	const struct kp_config_record *r = record;

	if (type == KP_END_TRANSACTION_RECORD)
		changes_of(n)->any = true;
	else if (type == KP_CONFIG_RECORD && conf_is_tenant_key(r->name))
		meta_family_note(&changes_of(n)->keys, CONF_TENANT_PREFIX, r->name);
	else if (type != KP_CONFIG_RECORD || !(conf_is_user_group_key(r->name) || rk_str_is(r->name, CONF_USER_GROUPS_ENABLE)))
		return;
	n->tenants_stale = true;
}

void
node_tenants_end_of_turn(struct node *n)
{
	if (n->tenants_stale && !n->ended)
		apply_changes(n);
}

void
node_tenants_close(struct node *n)
{
	node_tenant_storage_stop(n);
	clear_changes(n);
	tenant_set_free(n->shared.tenants);
	n->shared.tenants = NULL;
}
