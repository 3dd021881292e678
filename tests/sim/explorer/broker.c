/* broker.c - a broker applies metadata, as src/core does. */
#include "tests/sim/explorer/model.h"

static bool
is_electable(const struct ex_metadata *d, uint8_t b)
{
	return (ex_isr_bits(d->isr) | d->elr) >> b & 1;
}

static bool
is_in_sync(const struct ex_metadata *d, uint8_t b)
{
	return d->leader != EX_NOBODY && ex_isr_bits(d->isr) >> b & 1;
}

bool
ex_ignores(const struct ex_state *s, uint8_t b, const struct ex_metadata *d)
{
	const struct ex_broker *k = &s->broker[b];

	if (ex_leads(s, b) || k->leader_epoch != d->leader_epoch || (k->trust != EX_IN_SYNC && is_in_sync(d, b)))
		return false;
	if (ex_scope->detailed)
		return false;
	return k->electable == is_electable(d, b) || !(s->deleted != 0 || ex_may_happen(s, EX_DELETION));
}

void
ex_take_metadata(struct ex_state *s, uint8_t b, const struct ex_metadata *d)
{
	struct ex_broker *k = &s->broker[b];
	bool newly = k->leader_epoch != d->leader_epoch || k->leader != d->leader, was_electable = k->electable;

	if (newly) {
		ex_abandon_request(s, b);
		k->as_leader = (struct ex_leader){ 0 };
		k->delayed = (struct ex_response){ 0 };
		k->start_verified = k->tail_verified = k->diverged = k->next = 0;
	}
	k->leader = d->leader;
	k->leader_epoch = d->leader_epoch;
	k->electable = d->leader != b && is_electable(d, b);
	if (ex_scope->detailed) {
		k->details.in_isr = ex_isr_bits(d->isr) >> b & 1;
		k->details.reported_lost = d->lost >> b & 1;
		k->details.isr = ex_scope->compacts ? (uint8_t)__builtin_popcount(ex_isr_bits(d->isr)) : 0;
		k->details.fork_epoch = d->unclean_epoch;
	}
	(void)ex_replica_step(s, b, (struct core_event){ .kind = CORE_ON_RECORD, .in_isr = ex_isr_bits(d->isr) >> b & 1 });
	if (d->leader != b) {
		(void)ex_replica_step(s, b, (struct core_event){ .kind = CORE_ON_FOLLOW, .rejoins = k->electable && !was_electable });
		return;
	}
	k->details.former_high = k->details.safe_end = 0;
	ex_leader_take(s, b, d, newly);
}

/* It may skip entries, as the view after a batch of records does, or apply its current one again. */
bool
ex_apply_metadata(struct ex_state *s, uint8_t b, uint8_t entry)
{
	struct ex_broker *k = &s->broker[b];

	if (entry >= k->unseen && !(entry == 0 && ex_leads(s, b)))
		return false;
	ex_trace("broker %d applies the metadata%s%s\n", b, entry > 0 ? ", but not all of it" : "",
	    k->unseen == 0 ? " again" : "");
	k->unseen = entry;
	ex_take_metadata(s, b, &s->history[entry]);
	return true;
}

/* This also stands for a config that the broker applies before or after the partition record of the same batch. */
bool
ex_override_min_isr(struct ex_state *s, uint8_t b, uint8_t variant)
{
	if (!ex_leads(s, b) || s->broker[b].as_leader.min_isr == variant + 1)
		return false;
	ex_trace("broker %d takes min.insync.replicas to be %d\n", b, variant + 1);
	s->broker[b].own_min_isr = s->broker[b].as_leader.min_isr = variant + 1;
	ex_leader_step(s, b, (struct core_isr_event){ .kind = CORE_ISR_FACTS }, EX_NOBODY);
	return true;
}

/* One round of the cleaner, up to the offset variant + 1. It removes the record before the tombstone. A later round
 * removes the tombstone, unless it is the last committed record, or a follower that is catching up needs it. The
 * cleaner of broker 2, which copies the log, could only remove the record sooner. */
bool
ex_compact(struct ex_state *s, uint8_t b, uint8_t variant)
{
	struct ex_log *log = &s->broker[b].log;
	uint8_t end = variant + 1, t = s->tombstone;
	bool expires = t < log->cleaned && t + 1 < log->high;

	if (b == 2 || end <= t || end < log->cleaned || end > log->high)
		return false;
	for (int i = 0; i < EX_BROKERS - 1 && ex_leads(s, b); i++)
		expires &= !s->broker[b].as_leader.follower[i].catching_up || s->broker[b].as_leader.follower[i].end > t;
	ex_trace("broker %d compacts its log up to offset %d\n", b, end);
	log->gaps |= (uint8_t)(1 << (t - 1) | expires << t);
	log->cleaned = end;
	return true;
}
