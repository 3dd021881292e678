/* txn_check.c - tells a partition's leader whether the marker of an open transaction will still come. */
#include "base/set.h"
#include "protocol/gen/check_transactions.h"
#include "src/coord/txn/txn_in.h"

/* Before version 2, a leader cannot tell from a fencing marker that it is meant for the preceding epoch. */
static bool
is_being_fenced(const struct coord_txn_values *v, const struct kp_check_transactions_req_transactions *q)
{
	return v->state == COORD_TXN_PREPARE_ABORT && v->outcomes.current == COORD_TXN_SAW_ALL
	    && q->producer_id == v->producer_id && q->producer_epoch == v->epoch - 1
	    && coord_txn_has(v->parts, q->topic, q->partition);
}

/* An ended transaction or an earlier epoch is never pending, because the current one may await that verdict. */
static enum coord_txn_verdict
judge(const struct coord_txn *t, const struct kp_check_transactions_req_transactions *q)
{
	if (t == NULL)
		return COORD_TXN_UNKNOWN;
	const struct coord_txn_values *v = &t->now;
	if (q->ended)
		return coord_txn_outcome(v, q->producer_id, q->producer_epoch);
	bool raised = v->version >= COORD_TXN_V2
	    && (v->state == COORD_TXN_PREPARE_COMMIT || v->state == COORD_TXN_PREPARE_ABORT);
	if (q->producer_id == v->producer_id && q->producer_epoch >= v->epoch - raised
	    && (t->move != NULL || (v->state == COORD_TXN_ONGOING && coord_txn_has(v->parts, q->topic, q->partition))))
		return COORD_TXN_PENDING;
	return is_being_fenced(v, q) ? COORD_TXN_ABORTED : coord_txn_outcome(v, q->producer_id, q->producer_epoch);
}

static void
respond(struct coord_txn_asker *a, enum rk_err err)
{
	struct kp_check_transactions_res *res = a->res;

	res->error_code = rk_err_wire(err);
	if (err != RK_OK)
		res->verdicts.len = 0;
}

bool
coord_txn_check(struct coord_shard *s, struct coord_txn_asker *a, const struct kp_check_transactions_req *q,
    struct kp_check_transactions_res *res)
{
	struct coord_txns *home = coord_shard_state(s);
	const struct kp_check_transactions_req_transactions *asked = q->transactions.at;
	int32_t count = rk_max(q->transactions.len, 0);
	struct rk_set producers = rk_set_make(a->arena, count);
	const struct coord_txn **owner = rk_arena_get(a->arena, (size_t)count + 1, sizeof *owner);

	a->res = res;
	a->tell = respond;
	a->err = RK_OK;
	res->verdicts.at = rk_arena_get(a->arena, (size_t)count + 1, sizeof *res->verdicts.at);
	for (int32_t i = 0; i < count; i++)
		rk_set_add(&producers, RK_STR_NULL, asked[i].producer_id);
	if (a->arena->over) {
		respond(a, RK_UNKNOWN_SERVER_ERROR);
		return false;
	}
	for (const struct coord_txn *t = NULL; (t = coord_txn_next(home, t)) != NULL;) {
		const struct rk_set_entry *e = rk_set_find(&producers, RK_STR_NULL, t->now.producer_id);
		if (e != NULL)
			owner[e->index] = t;
		int64_t former_id = coord_txn_former_id(&t->now.outcomes);
		if (former_id >= 0 && (e = rk_set_find(&producers, RK_STR_NULL, former_id)) != NULL)
			owner[e->index] = t;
	}
	res->verdicts.len = count;
	for (int32_t i = 0; i < count; i++)
		res->verdicts.at[i]
		    = (int8_t)judge(owner[rk_set_find(&producers, RK_STR_NULL, asked[i].producer_id)->index], &asked[i]);
	if (coord_txn_confirm(home, a))
		return true;
	respond(a, a->err);
	return false;
}
