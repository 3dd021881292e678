/* check_transactions.c - key 1290: whether a coordinator will still send the markers of these transactions. */
#include "protocol/gen/check_transactions.h"
#include "src/api/txn/txn.h"

enum api_fate
api_check_transactions(struct api_call *c, const struct kp_check_transactions_req *q,
    struct kp_check_transactions_res *res)
{
	struct coord_shard *s = c->shared->txns == NULL || q->state_partition < 0 ? NULL
	    : coord_from(c->shared->txns, q->state_partition);
	const struct core_partition *p = s == NULL ? NULL : coord_shard_partition(s);

	if (p == NULL || p->index != q->state_partition) {
		res->error_code = rk_err_wire(RK_NOT_COORDINATOR);
		return API_NOW;
	}
	struct api_txn_asks *all = api_txn_asks(c, 1);
	if (all == NULL)
		return API_CLOSE;
	struct coord_txn_asker *a = api_txn_next(all);
	if (coord_txn_check(s, a, q, res))
		api_txn_kept(a);
	return api_txn_fate(all);
}
