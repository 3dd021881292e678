/* txn_commits.c - which producer epochs of a transactional ID had only committed transactions. */
#include "src/coord/txn/txn_in.h"

static void
drop_oldest(struct coord_txn_commits *c)
{
	c->count -= 2;
	memmove(c->bound, c->bound + 2, c->count * sizeof *c->bound);
}

void
coord_txn_note_end(struct coord_txn_commits *c, int16_t epoch, bool commit, bool own_epoch)
{
	int32_t last = c->count == 0 ? INT32_MIN : c->bound[c->count - 1];

	rk_assert(c->count % 2 == 0 && last <= epoch);
	c->no_abort = commit && (c->no_abort || (own_epoch && !c->had_abort));
	c->had_abort = !own_epoch && !c->no_abort && (!commit || c->had_abort);
	if (c->no_abort && last >= epoch - 1) {
		c->bound[c->count - 1] = epoch;
	} else if (c->no_abort) {
		if (c->count == rk_countof(c->bound))
			drop_oldest(c);
		c->bound[c->count++] = epoch;
		c->bound[c->count++] = epoch;
	} else if (last == epoch && --c->bound[c->count - 1] < c->bound[c->count - 2]) {
		c->count -= 2;
	}
}

void
coord_txn_note_new_id(struct coord_txn_commits *c, int64_t former_id)
{
	while (c->count > 0 && c->bound[1] < 0)
		drop_oldest(c);
	for (uint32_t i = 0; i < c->count; i++)
		c->bound[i] = (int16_t)(rk_max(c->bound[i], 0) + INT16_MIN);
	c->former_id = former_id;
	c->no_abort = true;
}

int64_t
coord_txn_former_id(const struct coord_txn_commits *c)
{
	return c->count > 0 && c->bound[0] < 0 ? c->former_id : -1;
}

bool
coord_txn_was_committed(const struct coord_txn_values *v, int64_t producer_id, int16_t epoch)
{
	const struct coord_txn_commits *c = &v->commits;
	int32_t at = producer_id == v->producer_id ? epoch : epoch + INT16_MIN;

	if (epoch < 0 || (producer_id != v->producer_id && producer_id != coord_txn_former_id(c)))
		return false;
	for (uint32_t i = 0; i < c->count; i += 2)
		if (c->bound[i] <= at && at <= c->bound[i + 1])
			return true;
	/* Kafka's records have neither ranges nor no_abort. */
	return !c->no_abort && v->state == COORD_TXN_COMPLETE_COMMIT && v->version >= COORD_TXN_V2 && at >= 0
	    && v->epoch == at + 1;
}
