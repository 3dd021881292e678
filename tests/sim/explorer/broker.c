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
	return k->electable == is_electable(d, b) || !(s->deleted != 0 || ex_may_happen(s, EX_DELETION));
}

void
ex_take_metadata(struct ex_state *s, uint8_t b, const struct ex_metadata *d)
{
	struct ex_broker *k = &s->broker[b];
	bool newly = k->leader_epoch != d->leader_epoch || k->leader != d->leader;

	if (newly) {
		ex_abandon_request(s, b);
		k->as_leader = (struct ex_leader){ 0 };
		k->delayed = (struct ex_response){ 0 };
		k->start_verified = k->tail_verified = k->diverged = k->next = 0;
	}
	if (is_in_sync(d, b))
		k->trust = EX_IN_SYNC;
	k->leader = d->leader;
	k->leader_epoch = d->leader_epoch;
	k->electable = d->leader != b && is_electable(d, b);
	if (d->leader == b)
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
