/* compact_txn.c - transactions while their batches go by in order.
 *
 * The aborted ones are known beforehand, from the segments' .txnindex: one is open from its first record to its
 * marker, and whatever its producer wrote between belongs to it. Any other transaction is presumed committed until its
 * marker is read. An abort marker then shows that the index lacks an entry, as the cleaner of earlier releases could
 * leave it, and the entry is restored. It covers only batches that no gap separates from the marker: a gap may
 * have held a commit marker. Producer epochs prove nothing more, because several transactions can share one. */
#include "storage/log/compact_in.h"
#include "base/mem.h"

enum marker { ABORT, COMMIT, OTHER };

struct open_txn {
	struct rk_node node;
	struct st_aborted txn; /* last -1: presumed committed */
	bool met;              /* one of its batches has gone by */
	int64_t first_data;    /* base offset of its first batch with records; -1: none */
	int64_t run_first;     /* base offset of its first batch in the current run; below run_start: none */
};

void
st_txns_add(struct st_txns *t, struct st_aborted txn)
{
	*(struct st_aborted *)rk_mem_room((void **)&t->all, t->count++, &t->cap, sizeof txn) = txn;
}

static int
by_first(const void *a, const void *b)
{
	const struct st_aborted *x = a, *y = b;

	return x->first != y->first ? rk_by_i64(&x->first, &y->first) : rk_by_i64(&x->last, &y->last);
}

static void
close_all(struct st_txns *t)
{
	for (uint32_t i = 0; i < t->under.cap; i++)
		for (struct rk_node *n = t->under.slot[i], *next; n != NULL; n = next) {
			next = n->next;
			rk_mem_put(rk_of(n, struct open_txn, node));
		}
	rk_map_free(&t->under);
}

void
st_txns_start(struct st_txns *t)
{
	close_all(t);
	if (t->sorted < t->count)
		qsort(t->all, t->count, sizeof *t->all, by_first);
	t->sorted = t->count;
	t->next = t->uncertain = 0;
	t->run_start = t->run_end = 0;
}

void
st_txns_free(struct st_txns *t)
{
	close_all(t);
	rk_mem_put(t->all);
	*t = (struct st_txns){ .all = NULL };
}

/* The producer's transaction at this offset. If none is open, one begins there. */
static struct open_txn *
txn_at(struct st_txns *t, int64_t producer, int64_t offset)
{
	uint64_t hash = rk_hash(&producer, sizeof producer, 0);
	struct rk_node *n = t->under.count == 0 ? NULL : rk_map_first(&t->under, hash);

	while (n != NULL && rk_of(n, struct open_txn, node)->txn.producer_id != producer)
		n = rk_map_next(n);
	struct open_txn *o = n != NULL ? rk_of(n, struct open_txn, node) : rk_new(struct open_txn);
	if (n == NULL)
		rk_map_add(&t->under, &o->node, hash);
	if (n == NULL || (o->txn.last >= 0 && o->txn.last < offset)) { /* an entry ends even if its marker is gone */
		o->txn = (struct st_aborted){ .producer_id = producer, .first = offset, .last = -1 };
		o->met = false;
		o->first_data = o->run_first = -1;
	}
	return o;
}

/* Those that begin at or before this batch's end and have not ended before it are open now. */
static void
open_up_to(struct st_txns *t, const uint8_t *batch)
{
	for (; t->next < t->sorted && t->all[t->next].first <= kp_batch_last(batch); t->next++) {
		const struct st_aborted *txn = &t->all[t->next];
		if (txn->last < kp_batch_base(batch))
			continue; /* read from the middle on, or its marker has gone already */
		struct open_txn *o = txn_at(t, txn->producer_id, txn->first);
		if (o->txn.last < txn->last) /* entries of one producer overlap only in a damaged index */
			o->txn = *txn;
	}
}

/* A run ends at an offset gap, and at an empty batch that may once have been a marker. */
static void
extend_run(struct st_txns *t, const uint8_t *batch)
{
	if (kp_batch_base(batch) != t->run_end)
		t->run_start = kp_batch_base(batch);
	t->run_end = kp_batch_last(batch) + 1;
	if (kp_batch_count(batch) == 0 && (kp_batch_producer(batch) < 0 || (kp_batch_attr(batch) & KP_ATTR_CONTROL) != 0))
		t->run_start = t->run_end;
}

bool
st_txns_data(struct st_txns *t, const uint8_t *batch)
{
	extend_run(t, batch);
	open_up_to(t, batch);
	if ((kp_batch_attr(batch) & KP_ATTR_TXN) == 0 || kp_batch_producer(batch) < 0)
		return false;
	struct open_txn *o = txn_at(t, kp_batch_producer(batch), kp_batch_base(batch));
	o->met = true;
	if (o->run_first < t->run_start)
		o->run_first = kp_batch_base(batch);
	if (o->first_data < 0 && kp_batch_count(batch) > 0)
		o->first_data = kp_batch_base(batch);
	return o->txn.last >= 0;
}

static enum marker
marker_of(const uint8_t *batch)
{
	struct kp_records_iter it;
	struct kp_record r;

	kp_records_start(&it, batch, NULL, 0);
	return kp_records_next(&it, &r) && r.key.len >= 4 ? (enum marker)rk_min(rk_get16(r.key.at + 2), OTHER) : OTHER;
}

/* The entry for the abort marker at this offset, or first -1. One restored by a pass from the middle of the log
 * may have begun too late. A restored entry has the stable offset 0, which only makes readers search further. */
static struct st_aborted
abort_entry(struct st_txns *t, const struct open_txn *o, int64_t marker)
{
	struct st_aborted txn = o->txn;
	bool known = txn.last >= 0;

	txn.first = rk_min(known ? txn.first : INT64_MAX, o->run_first >= t->run_start ? o->run_first : INT64_MAX);
	txn.last = marker;
	if (o->first_data >= 0 && o->first_data < txn.first) {
		t->uncertain++;
		t->uncertain_offset = o->first_data;
	}
	if (txn.first == INT64_MAX)
		txn.first = -1;
	else if (!known)
		st_txns_add(t, txn);
	return txn;
}

bool
st_txns_marker(struct st_txns *t, const uint8_t *batch, struct st_aborted *kept)
{
	enum marker marker = marker_of(batch);

	rk_assert((kp_batch_attr(batch) & KP_ATTR_CONTROL) != 0);
	extend_run(t, batch);
	open_up_to(t, batch);
	*kept = (struct st_aborted){ .first = -1 };
	if (marker == OTHER)
		return kp_batch_count(batch) == 0;
	struct open_txn *o = txn_at(t, kp_batch_producer(batch), kp_batch_base(batch));
	bool met = o->met;
	if (met && marker == ABORT)
		*kept = abort_entry(t, o, kp_batch_last(batch));
	rk_map_del(&t->under, &o->node);
	rk_mem_put(o);
	return !met;
}
