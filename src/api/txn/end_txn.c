/* end_txn.c - key 26: a transaction is committed or aborted. From version 5 (KIP-890) the answer tells the epoch, or
 * the producer id, with which the next one begins. */
#include "protocol/gen/end_txn.h"
#include "protocol/gen/request_markers.h"
#include "src/api/may.h"
#include "src/api/txn/txn.h"

enum api_fate
api_end_txn(struct api_call *c, const struct kp_end_txn_req *q, struct kp_end_txn_res *res)
{
	struct api_txn_asks *all = api_txn_asks(c, 1);
	struct coord_shard *s;

	if (all == NULL)
		return API_CLOSE;
	res->producer_id = res->producer_epoch = -1;
	enum rk_err err = api_may(c, q->transactional_id) ? api_txn_shard(c, q->transactional_id, &s)
							  : RK_TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
	res->error_code = rk_err_wire(err);
	if (err != RK_OK)
		return API_NOW;
	struct coord_txn_asker *a = api_txn_next(all);
	if (coord_txn_end(s, a, q, res))
		api_txn_kept(a);
	return api_txn_fate(all);
}

/* --- RequestMarkers, key 1291: a mirror asks to end the transactions that only its copy has open. */

static enum rk_err
request(struct api_call *c, const struct kp_request_markers_req_transactions *t)
{
	const struct core_txn_world *w = core_txn_world_of(c->shared->core);
	struct core_partition *p = core_partition(core_topic_named(c->shared->core, t->topic), t->partition);

	if (!api_may(c, t->topic))
		return RK_TOPIC_AUTHORIZATION_FAILED;
	if (p == NULL || !rk_uuid_eq(p->topic->id, t->topic_id))
		return RK_UNKNOWN_TOPIC_OR_PARTITION;
	if (t->producer_id < 0 || meta_topic_internal(t->topic))
		return RK_INVALID_REQUEST;
	if (w == NULL || w->request_marker == NULL || !p->leads)
		return RK_NOT_LEADER_OR_FOLLOWER;
	w->request_marker(w->arg, p, t->producer_id);
	return RK_OK;
}

enum api_fate
api_request_markers(struct api_call *c, const struct kp_request_markers_req *q, struct kp_request_markers_res *res)
{
	for (int32_t i = 0; i < q->transactions.len; i++) {
		enum rk_err err = request(c, &q->transactions.at[i]);
		if (res->error_code == 0)
			res->error_code = rk_err_wire(err);
	}
	return API_NOW;
}
