/* tenant.c - see tenant.h. */
#include "src/api/tenant.h"
#include "src/api/may.h"
#include "src/coord/share/queue.h"

/* Most records come from a member, which spares the search. */
static struct tenant *
owner_of(const struct api_call *c, struct rk_str topic)
{
	struct tenant *t = api_caller_tenant(c);

	return t != NULL && t->prefix.len > 0 && rk_str_has_prefix(topic, t->prefix) ? t
	    : tenant_of_resource(c->shared->tenants, topic);
}

bool
api_tenant_is_full(const struct api_call *c, const struct core_partition *p)
{
	return tenant_at_limit(owner_of(c, p->topic->name), TENANT_STORAGE);
}

/* Brokers produce dead letters, which a refusal would lose. */
static bool
is_broker(struct api_call *c)
{
	return rk_str_has_prefix(c->head.client_id, rk_lit("broker-")) && api_sees_cluster(c, ACCESS_CLUSTER_ACTION);
}

void
api_tenant_append(struct api_call *c, struct core_partition *p, struct core_append *a)
{
	struct tenant *t = c->shared->tenants == NULL ? NULL : owner_of(c, p->topic->name);
	uint64_t before = p->topic->counts.bytes_in;

	a->over_limit = tenant_at_limit(t, TENANT_STORAGE) && !is_broker(c);
	core_append(p, a);
	if (t == NULL)
		return;
	t->usage.local_bytes += (int64_t)(p->topic->counts.bytes_in - before);
	if (!a->over_limit || a->err != RK_POLICY_VIOLATION || a->message.len > 0)
		return;
	tenant_note_refusal(t, TENANT_STORAGE, rk_now(c->shared->env));
	a->message = rk_arena_print(&c->arena, "Tenant %s stores %" PRId64 " bytes, and its storage limit is %" PRId64 ". "
	    "Delete records or topics, shorten their retention, or ask for a higher limit.", t->name.at,
	    tenant_used(t, TENANT_STORAGE), t->max[TENANT_STORAGE]);
}

enum rk_err
api_tenant_admit(struct api_call *c, enum tenant_limit limit, struct rk_str name, struct coord_shard **shard)
{
	struct tenant *t = tenant_of_resource(c->shared->tenants, name);

	if (!tenant_at_limit(t, limit) || coord_shard_has(*shard, name))
		return RK_OK;
	tenant_note_refusal(t, limit, rk_now(c->shared->env));
	*shard = NULL;
	return RK_POLICY_VIOLATION;
}

bool
api_tenant_admit_session(struct api_call *c, struct rk_str group, struct rk_str member)
{
	struct tenant *t = tenant_of_resource(c->shared->tenants, group);

	if (!tenant_at_limit(t, TENANT_SHARE_SESSIONS) || coord_session_exists(c->shared->queues, group, member))
		return true;
	tenant_note_refusal(t, TENANT_SHARE_SESSIONS, rk_now(c->shared->env));
	return false;
}
