/* txn_outcomes.c - how the transactions of a transactional ID's latest producer epochs have ended. */
#include "src/coord/txn/txn_in.h"

static void
drop_oldest(struct coord_txn_outcomes *o)
{
	o->count--;
	memmove(o->first, o->first + 1, o->count * sizeof *o->first);
	memmove(o->verdict, o->verdict + 1, o->count * sizeof *o->verdict);
}

static enum coord_txn_verdict
current_verdict(const struct coord_txn_outcomes *o)
{
	if (o->current == (COORD_TXN_SAW_ALL | COORD_TXN_SAW_COMMIT))
		return COORD_TXN_COMMITTED;
	return (o->current & ~COORD_TXN_SAW_ABORT) == COORD_TXN_SAW_ALL ? COORD_TXN_ABORTED : COORD_TXN_FORGOTTEN;
}

void
coord_txn_note_end(struct coord_txn_outcomes *o, bool commit, bool own_epoch)
{
	o->current |= (commit ? COORD_TXN_SAW_COMMIT : COORD_TXN_SAW_ABORT) | (own_epoch ? COORD_TXN_SAW_ALL : 0);
}

void
coord_txn_close_epoch(struct coord_txn_outcomes *o, int16_t epoch)
{
	int8_t verdict = (int8_t)current_verdict(o);

	rk_assert(o->count == 0 || o->first[o->count - 1] < epoch);
	o->current = COORD_TXN_SAW_ALL;
	if (verdict == (o->count == 0 ? COORD_TXN_FORGOTTEN : o->verdict[o->count - 1]))
		return;
	if (o->count == COORD_TXN_RANGES)
		drop_oldest(o);
	o->first[o->count] = epoch;
	o->verdict[o->count++] = verdict;
}

void
coord_txn_close_id(struct coord_txn_outcomes *o, int64_t producer_id, int16_t epoch)
{
	coord_txn_close_epoch(o, epoch);
	while (o->count > 1 && o->first[1] <= 0)
		drop_oldest(o);
	for (uint32_t i = 0; i < o->count; i++)
		o->first[i] = (int16_t)(rk_max(o->first[i], 0) + INT16_MIN);
	o->former_id = producer_id;
}

int64_t
coord_txn_former_id(const struct coord_txn_outcomes *o)
{
	return o->count > 0 && o->first[0] < 0 ? o->former_id : -1;
}

enum coord_txn_verdict
coord_txn_outcome(const struct coord_txn_values *v, int64_t producer_id, int16_t epoch)
{
	const struct coord_txn_outcomes *o = &v->outcomes;
	int32_t at = producer_id == v->producer_id ? epoch : epoch + INT16_MIN;

	if (epoch < 0 || at > v->epoch || (producer_id != v->producer_id && producer_id != coord_txn_former_id(o)))
		return COORD_TXN_FORGOTTEN;
	if (at == v->epoch)
		return current_verdict(o);
	for (uint32_t i = o->count; i-- > 0;)
		if (o->first[i] <= at)
			return (enum coord_txn_verdict)o->verdict[i];
	/* Kafka's records show only the last commit. */
	return o->current == 0 && v->state == COORD_TXN_COMPLETE_COMMIT && v->version >= COORD_TXN_V2 && at >= 0
	    && v->epoch == at + 1 ? COORD_TXN_COMMITTED : COORD_TXN_FORGOTTEN;
}
