/* describe_transactions.c - key 65: what is known of transactional ids. */
#include "protocol/gen/describe_transactions.h"
#include "src/api/may.h"
#include "src/api/slices.h"
#include "src/api/txn/txn.h"

/* Topics that may not be described are left out. */
static void
hide(struct api_call *c, struct kp_describe_transactions_res_transaction_states *o)
{
	int32_t n = 0;

	for (int32_t i = 0; i < o->topics.len; i++)
		if (api_sees(c, ACCESS_DESCRIBE, ACCESS_TOPIC, o->topics.at[i].topic))
			o->topics.at[n++] = o->topics.at[i];
	o->topics.len = n;
}

static void
describe(struct api_call *c, struct rk_str id, struct kp_describe_transactions_res_transaction_states *o)
{
	struct coord_shard *s;
	enum rk_err err = api_may(c, id) ? api_txn_shard(c, id, &s) : RK_TRANSACTIONAL_ID_AUTHORIZATION_FAILED;

	o->transactional_id = id;
	o->transaction_state = rk_lit("");
	o->error_code = rk_err_wire(err);
	if (err != RK_OK)
		return;
	coord_txn_describe(s, id, &c->arena, o);
	if (!api_free(c))
		hide(c, o);
}

static void
fill_slice(struct api_slices *s)
{
	const struct kp_describe_transactions_req *q = s->call->req;
	struct kp_describe_transactions_res *res = s->call->res;

	for (; api_slices_more(s); s->next++)
		describe(s->call, q->transactional_ids.at[s->next], &res->transaction_states.at[res->transaction_states.len++]);
}

enum api_fate
api_describe_transactions(struct api_call *c, const struct kp_describe_transactions_req *q,
    struct kp_describe_transactions_res *res)
{
	rk_assert(q == c->req && res == c->res);
	return api_slices_run(&(struct api_slices){ .call = c, .list = "transaction_states", .count = q->transactional_ids.len,
		.fill = fill_slice });
}
