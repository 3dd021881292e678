/* tenant.c - see tenant.h. */
#include "src/api/tenant.h"
#include "src/api/may.h"
#include "src/coord/share/queue.h"
#include "storage/dir/charge.h"
#include "storage/remote/segment.h"

/* Most records come from a member, which spares the search. */
static struct tenant *
owner_of(const struct api_call *c, struct rk_str topic)
{
	struct tenant *t = api_caller_tenant(c);

	return t != NULL && t->prefix.len > 0 && rk_str_has_prefix(topic, t->prefix) ? t
	    : tenant_of_resource(c->shared->tenants, topic);
}

static struct rk_str
storage_refusal(struct api_call *c, struct tenant *t)
{
	tenant_note_refusal(t, TENANT_STORAGE, rk_now(c->shared->env));
	return rk_arena_print(&c->arena, "Tenant %s stores %" PRId64 " bytes, and its storage limit is %" PRId64 ". "
	    "Delete records or topics, shorten their retention, or ask for a higher limit. Deleted segments count until "
	    "they leave the disk (file.delete.delay.ms).", t->name.at,
	    tenant_used(t, TENANT_STORAGE), t->max[TENANT_STORAGE]);
}

static struct rk_str
producers_refusal(struct api_call *c, struct tenant *t)
{
	tenant_note_refusal(t, TENANT_PRODUCERS, rk_now(c->shared->env));
	return rk_arena_print(&c->arena, "The partition already remembers %" PRId64 " producers, which is the limit of tenant "
	    "%s. Reuse producers, wait until idle ones expire (producer.id.expiration.ms), or ask for a higher limit.",
	    t->max[TENANT_PRODUCERS], t->name.at);
}

struct rk_str
api_tenant_refusal(struct api_call *c, struct core_partition *p, int64_t producer_id)
{
	struct tenant *t = owner_of(c, p->topic->name);

	if (tenant_at_limit(t, TENANT_STORAGE))
		return storage_refusal(c, t);
	return t != NULL && core_exceeds_producers(p, producer_id, t->max[TENANT_PRODUCERS]) ? producers_refusal(c, t)
	    : RK_STR_NULL;
}

/* Not at the limit itself: librdkafka cannot abort a transaction whose first partition was refused, and stops. */
bool
api_tenant_admit_markers(struct api_call *c, struct rk_str topic)
{
	struct tenant *t = owner_of(c, topic);

	if (!tenant_at_limit(t, TENANT_STORAGE) || tenant_used(t, TENANT_STORAGE) / 2 < t->max[TENANT_STORAGE])
		return true;
	tenant_note_refusal(t, TENANT_STORAGE, rk_now(c->shared->env));
	return false;
}

/* Only a local replica shows whether the producer is known. */
bool
api_admit_marked_producer(struct api_call *c, struct rk_str topic, int32_t partition, int64_t producer_id)
{
	if (rk_ledger_fits(c->shared->env->ledger, RK_STATE_PRODUCERS, topic, ST_PRODUCER_BYTES, RK_GROWTH_RUNNING))
		return true;
	struct core_partition *p = core_partition(core_topic_named(c->shared->core, topic), partition);
	struct st_log *log;
	return p == NULL || core_open(p, &log) != RK_OK || core_admit_producer(p, producer_id, true);
}

/* Brokers produce dead letters, which a refusal would lose. */
static bool
is_broker(struct api_call *c)
{
	return rk_str_has_prefix(c->head.client_id, rk_lit("broker-")) && api_sees_cluster(c, ACCESS_CLUSTER_ACTION);
}

/* Brokers also produce the metadata of remote segments, without which none could be deleted. */
static bool
lacks_segments(struct api_call *c, const struct core_partition *p)
{
	return p->log != NULL && st_log_rolled_above_bound(p->log) && !rk_str_is(p->topic->name, ST_REMOTE_TOPIC)
	    && !is_broker(c)
	    && !rk_ledger_admit(c->shared->env->ledger, RK_STATE_SEGMENTS, p->topic->name, ST_SEGMENT_BYTES, RK_GROWTH_NEW);
}

void
api_tenant_append(struct api_call *c, struct core_partition *p, struct core_append *a)
{
	struct tenant *t = c->shared->tenants == NULL ? NULL : owner_of(c, p->topic->name);
	uint64_t before = p->topic->counts.bytes_in;
	bool no_segments = lacks_segments(c, p);

	a->over_limit = no_segments || (tenant_at_limit(t, TENANT_STORAGE) && !is_broker(c));
	a->producers_max = t == NULL ? 0 : t->max[TENANT_PRODUCERS];
	core_append(p, a);
	if (no_segments && a->err == RK_POLICY_VIOLATION)
		a->message = rk_ledger_refusal(c->shared->env->ledger, a->arena);
	if (t == NULL)
		return;
	t->usage.local_bytes += (int64_t)(p->topic->counts.bytes_in - before);
	if (a->err == RK_POLICY_VIOLATION && a->message.len <= 0 && (a->over_limit || a->producers_max > 0))
		a->message = a->over_limit ? storage_refusal(c, t) : producers_refusal(c, t);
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

	if (t == NULL || coord_session_exists(c->shared->queues, group, member))
		return true;
	if (t->max[TENANT_SHARE_SESSIONS] < 0)
		return rk_ledger_admit_slot(c->shared->env->ledger, RK_STATE_SHARE_SESSIONS, group,
		    c->shared->conf->group_share_max_share_sessions, "group.share.max.share.sessions");
	if (!tenant_at_limit(t, TENANT_SHARE_SESSIONS))
		return true;
	tenant_note_refusal(t, TENANT_SHARE_SESSIONS, rk_now(c->shared->env));
	return false;
}
