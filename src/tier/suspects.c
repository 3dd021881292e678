/* suspects.c - the remote segments that a replica has lately found damaged or missing.
 *
 * Segments overlap after a change of leader or a repair. A chain then takes each offset from the least suspect segment
 * that has it. The damage may have happened in transit, so a suspect is still used if no other segment is better. */
#include "base/logging/rare.h"
#include "src/tier/inside.h"

/* 0: it is not suspect. The latest failure has the highest rank. */
static uint32_t
rank(const struct tier_replica *r, struct rk_uuid segment)
{
	for (uint32_t i = 0; i < r->suspects; i++)
		if (rk_uuid_eq(r->suspect[i].segment, segment))
			return i + 1;
	return 0;
}

void
tier_suspect_clear(struct tier_replica *r, struct rk_uuid segment)
{
	uint32_t n = rank(r, segment);

	if (n == 0)
		return;
	memmove(&r->suspect[n - 1], &r->suspect[n], (r->suspects-- - n) * sizeof *r->suspect);
	r->chain.key.version = -1;
}

/* Once for each segment, recover.c looks for copies of its offsets that the metadata has lost. */
static void
request_search(struct tier_replica *r, struct rk_uuid segment)
{
	struct st_catalog_entry *e = st_catalog_entry(&r->tier->catalog, segment);

	if (e == NULL || e->segment.state != ST_COPY_FINISHED || e->unreadable)
		return;
	e->unreadable = true;
	r->unreadable++;
	tier_schedule(r);
}

struct tier_suspect *
tier_suspect(struct tier_replica *r, struct rk_uuid segment)
{
	uint32_t n = rank(r, segment);
	struct tier_suspect s = n > 0 ? r->suspect[n - 1] : (struct tier_suspect){ .segment = segment };

	request_search(r, segment);
	if (n == 0 || n < r->suspects) {
		tier_suspect_clear(r, n == 0 && r->suspects == TIER_SUSPECTS ? r->suspect[0].segment : segment);
		r->suspect[r->suspects++] = s;
		r->chain.key.version = -1;
	}
	return &r->suspect[r->suspects - 1];
}

/* The first part of the link. It ends where its segment does, or where a better one begins. */
static struct tier_link
best_part(const struct tier_replica *r, const struct st_epochs *epochs, struct tier_link link)
{
	struct tier_link best = link;
	uint32_t n = rank(r, link.segment->id);

	/* Other replicas read an incomplete segment without an error, so no deletion may rely on a way around it. */
	if (n == 0 || r->suspect[n - 1].incomplete)
		return link;
	const struct st_history *h = tier_history(r);
	rk_list_each(&h->entries, m) {
		const struct st_remote_segment *s = &rk_of(m, struct st_catalog_entry, link)->segment;
		if (s->start >= best.to)
			break;
		if (s->end <= link.from || s->state != ST_COPY_FINISHED || rank(r, s->id) >= rank(r, best.segment->id))
			continue;
		int64_t to = st_remote_shared_end(s, epochs, r->chain.key.end);
		if (to <= rk_max(s->start, link.from))
			continue;
		RK_RARE("tier: another segment has offsets of a damaged one");
		if (s->start > link.from)
			best.to = s->start;
		else
			best = (struct tier_link){ .segment = s, .from = link.from, .to = rk_min(to, link.to) };
	}
	return best;
}

void
tier_avoid_suspects(struct tier_replica *r, const struct st_epochs *epochs)
{
	struct tier_chain *c = &r->chain;

	for (uint32_t i = r->suspects; i-- > 0;)
		if (st_catalog_entry(&r->tier->catalog, r->suspect[i].segment) == NULL)
			tier_suspect_clear(r, r->suspect[i].segment);
	if (r->suspects == 0)
		return;
	for (uint32_t i = 0; i < c->count; i++) {
		struct tier_link part = best_part(r, epochs, c->link[i]);
		rk_assert(part.from < part.to && part.to <= c->link[i].to);
		if (part.to < c->link[i].to) {
			(void)rk_mem_room((void **)&c->link, c->count, &c->cap, sizeof part);
			memmove(&c->link[i + 1], &c->link[i], (c->count++ - i) * sizeof part);
			c->link[i + 1].from = part.to;
			c->partial = true;
		}
		c->link[i] = part;
	}
	for (uint32_t i = c->count, next = c->count; i-- > 0;) {
		c->link[i].next_aborts = next;
		if (!c->link[i].segment->txn_empty || (i > 0 && c->link[i - 1].to < c->link[i].from))
			next = i;
	}
}
