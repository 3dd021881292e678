/* account.c - see account.h. */
#include "src/api/account.h"
#include "base/mem.h"
#include "src/api/tenant.h"

/* A paused task asks again at this interval, so that a raised or removed quota takes effect. */
enum { RECHECK_MS = 1000, PERCENT_NS = 10000000 };
enum { BUDGET_PARTS = 4 }; /* one owner's waiting requests may hold one of them */

struct account {
	struct rk_account head;
	struct api_shared *shared;
	struct access_who *who;
	struct quota_seen seen;
	bool exempt;
	int32_t client_len;
	char client[];
};

static bool
is_limited(const struct account *a)
{
	return !a->exempt && a->shared->quotas != NULL && access_quota_any(a->shared->quotas, QUOTA_REQUEST);
}

static struct quota_who
quota_who(struct account *a)
{
	const struct tenant *t = tenant_of_caller(a->shared->tenants, a->shared->book, a->who);

	return (struct quota_who){ .user = a->who->user, .client = { a->client, a->client_len }, .seen = &a->seen,
		.tenant = t == NULL ? NULL : &t->quota };
}

static void
charge(struct rk_account *head, int64_t cpu_ns)
{
	struct account *a = rk_of(head, struct account, head);

	if (is_limited(a))
		access_quota_count_worker(a->shared->quotas, quota_who(a), (double)cpu_ns / PERCENT_NS, rk_now(a->shared->env));
}

static int64_t
resume_ms(struct rk_account *head)
{
	struct account *a = rk_of(head, struct account, head);
	int64_t now_ms = rk_now(a->shared->env);

	if (!is_limited(a))
		return 0;
	return rk_min(access_quota_worker_resume_ms(a->shared->quotas, quota_who(a), now_ms), now_ms + RECHECK_MS);
}

static void
free_account(struct rk_account *head)
{
	struct account *a = rk_of(head, struct account, head);

	access_who_drop(a->who);
	rk_mem_put(a);
}

uint64_t
api_owner(const struct api_call *c)
{
	const struct tenant *t = api_caller_tenant(c);
	struct rk_str owner = t != NULL ? t->name : c->who->principal;

	return rk_hash(owner.at, (size_t)owner.len, t != NULL);
}

/* A refusal reorders the batches of producers that are not idempotent, and loses those with acks=0. So a caller without
 * a tenant is refused only while a quota pauses it. Otherwise the budget holds it back, by not reading its sockets.
 * A tenant that no quota pauses may exceed its part by one request of any size. */
static bool
has_room(const struct api_call *c, struct rk_account *a)
{
	struct rk_env *env = c->shared->env;
	int64_t most = env->budget.limit / BUDGET_PARTS, held = rk_compute_bytes(env, a->owner);

	if (most == 0 || c->arena.exempt || held + a->bytes <= most)
		return true;
	return resume_ms(a) <= rk_now(env) && (held < most || api_caller_tenant(c) == NULL);
}

struct rk_account *
api_account(struct api_call *c)
{
	int32_t client_len = (int32_t)rk_max(c->head.client_id.len, 0);
	struct account *a = rk_mem_get(sizeof *a + (size_t)client_len);

	a->head = (struct rk_account){ .holds = 1, .owner = api_owner(c), .bytes = c->frame.len + (int64_t)c->arena.used,
		.timers = c->shared->timers, .charge = charge, .resume_ms = resume_ms, .destroy = free_account };
	a->shared = c->shared;
	a->who = access_who_hold(c->who);
	a->exempt = c->exempt || c->own;
	a->client_len = client_len;
	if (client_len > 0)
		memcpy(a->client, c->head.client_id.at, (size_t)client_len);
	c->used_workers = true;
	if (has_room(c, &a->head))
		return &a->head;
	rk_account_drop(&a->head);
	return NULL;
}
