/* tenant.h - the limits of tenants that request handlers enforce. For their quotas, see quota.h. */
#ifndef API_TENANT_H
#define API_TENANT_H
#include "src/api/api.h"
#include "src/tenant/tenant.h"

struct coord_shard;
struct core_append;
struct core_partition;

static inline struct tenant *
api_caller_tenant(const struct api_call *c)
{
	return tenant_of_caller(c->shared->tenants, c->shared->book, c->who);
}

/* Null without a tenant. */
static inline struct rk_str
api_caller_prefix(const struct api_call *c)
{
	const struct tenant *t = api_caller_tenant(c);

	return t == NULL ? RK_STR_NULL : t->prefix;
}

/* --- Pacing (src/tenant/pace.c) */
struct api_pace {
	struct api_shared *shared;
	struct tenant *tenant; /* NULL: nothing is timed */
	int64_t began_ns;
};
/* The time between the two counts for the caller's tenant. They may nest, and the call may be freed in between. */
struct api_pace api_pace_begin(const struct api_call *);
void api_pace_end(struct api_pace);
void api_pace_charge(const struct api_call *, int64_t took_ns);
void api_pace_bytes(const struct api_call *, int64_t bytes);
/* When the next piece of a started request may run. If that is now, the caller runs it. */
int64_t api_pace_take_turn(const struct api_call *);
/* For the next piece of a long request. True: its tenant is paused, and the timer is set to the end of the pause. */
bool api_pace_postpones(const struct api_call *, struct rk_timer *);

/* A paused request keeps its memory, which other clients may be waiting for. */
static inline bool
api_pace_is_lifted(const struct rk_env *env)
{
	return rk_budget_full(&env->budget);
}

/* --- Limits */
/* A partition that is added to a transaction gets a marker, which no limit refuses. These two decide before that.
 * On the leader: why a new batch of this producer would be refused; null if it would not. */
struct rk_str api_tenant_refusal(struct api_call *, struct core_partition *, int64_t producer_id);
/* On the coordinator: false if the topic's tenant stores twice its limit. */
rk_must_use bool api_tenant_admit_markers(struct api_call *, struct rk_str topic);
/* The same: false if the marker may add a producer state for which there is no room. */
rk_must_use bool api_admit_marked_producer(struct api_call *, struct rk_str topic, int32_t partition,
    int64_t producer_id);
/* core_append, within the limits of the topic's tenant. */
void api_tenant_append(struct api_call *, struct core_partition *, struct core_append *);
/* Call before a request may create this group or transactional ID in the shard.
 * RK_POLICY_VIOLATION: it is new, and its tenant is at the limit. *shard is then NULL. */
rk_must_use enum rk_err api_tenant_admit(struct api_call *, enum tenant_limit, struct rk_str name,
    struct coord_shard **shard);
rk_must_use bool api_tenant_admit_session(struct api_call *, struct rk_str group, struct rk_str member);
#endif
