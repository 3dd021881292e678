/* quota.c - how a request meets its caller's quotas: see quota.h. */
#include "src/api/quota.h"
#include "protocol/desc.h"
#include "protocol/gen/produce.h"
#include "src/access/quota/quota_topics.h"
#include "src/api/tenant.h"
#include "src/core/core.h"

struct quota_who
api_quota_who(const struct api_call *c)
{
	struct rk_str client = c->head.client_id;
	const struct tenant *t = api_caller_tenant(c);

	return (struct quota_who){ .user = c->who->user, .client = client.len < 0 ? rk_lit("") : client,
		.seen = &c->who->seen, .tenant = t == NULL ? NULL : &t->quota };
}

int32_t
api_fetch_most(const struct api_call *c, int32_t wanted)
{
	if (c->shared->quotas == NULL || !access_quota_any(c->shared->quotas, QUOTA_FETCH))
		return wanted;
	double most = access_quota_most(c->shared->quotas, QUOTA_FETCH, api_quota_who(c), wanted, rk_now(c->shared->env));
	return rk_min(wanted, rk_max((int32_t)most, 1)); /* for none it need not wait */
}

bool
api_fetch_fits(struct api_call *c, uint64_t bytes)
{
	return c->shared->node->fetch_fits == NULL || c->shared->node->fetch_fits(c, bytes);
}

int64_t
api_topic_use(struct api_call *c, enum quota_kind kind, struct rk_str topic, uint64_t bytes)
{
	struct quota_topics *t = c->shared->topics;

	if (t == NULL || !access_topics_any(t, kind))
		return 0;
	return access_topics_use(t, kind, topic, api_quota_who(c), (double)bytes, rk_now(c->shared->env));
}

int64_t
api_topics_produced(struct api_call *c)
{
	const struct kp_produce_req *q = c->req;
	const struct kp_produce_res *a = c->res; /* in the same order */
	int64_t silent = 0;

	if (c->shared->topics == NULL || !access_topics_any(c->shared->topics, QUOTA_PRODUCE))
		return 0;
	for (int32_t i = 0; i < a->responses.len; i++) {
		const struct kp_produce_req_topic_data *t = &q->topic_data.at[i];
		const struct kp_produce_res_responses *o = &a->responses.at[i];
		const struct core_topic *known = c->head.version < 13 ? NULL : core_topic_of(c->shared->core, t->topic_id);
		uint64_t bytes = 0;
		for (int32_t k = 0; k < o->partition_responses.len; k++)
			if (o->partition_responses.at[k].base_offset >= 0)
				bytes += (uint64_t)rk_max(t->partition_data.at[k].records.len, 0);
		if (bytes > 0 && (known != NULL || c->head.version < 13))
			silent = rk_max(silent, api_topic_use(c, QUOTA_PRODUCE, known != NULL ? known->name : t->name, bytes));
	}
	return silent;
}

static bool
is_throttle(const struct kp_field *f, int16_t version)
{
	return strcmp(f->name, "throttle_time_ms") == 0 && f->type == KP_T_INT32 && f->from <= version && version <= f->to;
}

void
api_throttle_say(struct api_call *c, int32_t ms)
{
	const struct kp_desc *d = c->api->res;

	rk_assert(ms >= 0 && c->res != NULL);
	for (uint32_t i = 0; i < d->count; i++)
		if (is_throttle(&d->field[i], c->head.version))
			memcpy((char *)c->res + d->field[i].at, &ms, sizeof ms);
}

/* The first plain field that this version has, or the last; NULL: none. */
static const struct kp_field *
outermost(const struct kp_desc *d, int16_t version, bool last)
{
	for (uint32_t i = 0; i < d->plain; i++) {
		const struct kp_field *f = &d->field[last ? d->plain - 1 - i : i];
		if (f->from <= version && version <= f->to)
			return f;
	}
	return NULL;
}

uint8_t *
api_throttle_in(int16_t key, int16_t version, uint8_t *answer, size_t len)
{
	const struct kp_api *api = kp_api(key);
	bool flex = api != NULL && version >= api->flex;
	size_t head = flex ? 5 : 4;

	if (api == NULL || len < head + 4 + flex || (flex && answer[4] != 0)) /* tags before the body: nobody sends any */
		return NULL;
	const struct kp_field *first = outermost(api->res, version, false), *last = outermost(api->res, version, true);
	if (first != NULL && is_throttle(first, version))
		return answer + head;
	if (last != NULL && is_throttle(last, version) && (!flex || answer[len - 1] == 0))
		return answer + len - 4 - flex;
	return NULL;
}
