/* chain.c - which remote segments hold a replica's records. The answer is derived from the catalog and the log's leader
 * epochs whenever either has changed, and is never carried forward. */
#include "base/logging/rare.h"
#include "src/tier/inside.h"

/* The epoch of the offset before first.start, or -1. A finished segment that also has first.epoch proves it. Without
 * one, the highest epoch is taken, but none below least. */
static int32_t
epoch_before(const struct st_history *h, struct kp_epoch first, int32_t least)
{
	int32_t highest = -1;

	rk_list_each(&h->entries, m) {
		const struct st_remote_segment *s = &rk_of(m, struct st_catalog_entry, link)->segment;
		int32_t epoch = s->state == ST_COPY_FINISHED && s->end >= first.start
		    ? st_epochs_at(&s->epochs, first.start - 1) : -1;
		if (epoch < 0 || epoch > first.epoch)
			continue;
		if (kp_history_epoch_end(st_epochs_history(&s->epochs, s->start, s->end), first.epoch).epoch == first.epoch)
			return epoch;
		highest = epoch > highest ? epoch : highest;
	}
	return highest < least ? -1 : highest;
}

/* A log whose leader-epoch-checkpoint was lost knows only its local epochs. The earlier ones are taken from the
 * finished segments, backwards, and are added to all, followed by the known ones. */
static void
recover_epochs(const struct tier_chain_key *key, const struct st_history *h, const struct st_epochs *known,
    struct st_epochs *all)
{
	struct kp_epoch first = known->count > 0 ? known->at[0] : (struct kp_epoch){ INT32_MAX, key->local_start, 0 };
	struct st_epochs found = { 0 }; /* descending */

	while (first.start > key->start) {
		struct kp_epoch best = { epoch_before(h, first, st_epochs_last(all)), first.start, 0 };
		if (best.epoch < 0)
			break;
		rk_list_each(&h->entries, m) {
			const struct st_epochs *e = &rk_of(m, struct st_catalog_entry, link)->segment.epochs;
			for (uint32_t i = 0; i < e->count; i++)
				if (e->at[i].epoch == best.epoch)
					best.start = rk_min(best.start, e->at[i].start);
		}
		*(struct kp_epoch *)rk_mem_room((void **)&found.at, found.count, &found.cap, sizeof best) = first = best;
		found.count++;
	}
	for (uint32_t i = found.count; i-- > 0;)
		st_epochs_begin(all, found.at[i].epoch, found.at[i].start);
	for (uint32_t i = 0; i < known->count; i++)
		st_epochs_begin(all, known->at[i].epoch, known->at[i].start);
	st_epochs_free(&found);
}

static void
add_link(struct tier_chain *c, const struct st_remote_segment *s, int64_t to)
{
	int64_t from = rk_max(s->start, c->key.start);

	if (to <= from || (c->count > 0 && to <= c->link[c->count - 1].to))
		return;
	while (c->count > 0 && c->link[c->count - 1].from >= from) {
		RK_RARE("tier: a segment replaces one that it covers");
		c->count--;
	}
	if (c->count > 0)
		from = rk_max(from, c->link[c->count - 1].to);
	*(struct tier_link *)rk_mem_room((void **)&c->link, c->count, &c->cap, sizeof *c->link) =
	    (struct tier_link){ .segment = s, .from = from, .to = to };
	c->count++;
}

int64_t
tier_replaced_end(const struct st_history *h, const struct rk_list *first, const struct st_remote_segment *s,
    const struct tier_chain_key *key, const struct st_epochs *epochs)
{
	int64_t end = rk_max(s->start, key->start);

	for (const struct rk_list *m = first; m != &h->entries && end < s->end; m = m->next) {
		const struct st_remote_segment *other = &rk_of(m, struct st_catalog_entry, link)->segment;
		if (other->start > end)
			break;
		if (other->state == ST_COPY_FINISHED && other->event_ms > s->event_ms && other->end > end
		    && st_remote_shared_end(other, epochs, key->end) == other->end)
			end = other->end;
	}
	return end;
}

/* Only the offsets that it would add to the chain count, because no replica may have had the others to copy them. */
static bool
is_replaced(const struct tier_chain *c, const struct st_history *h, const struct rk_list *first, struct tier_link l,
    const struct st_epochs *epochs)
{
	struct tier_chain_key rest = c->key;

	if (c->count > 0 && c->link[c->count - 1].from < l.segment->start)
		rest.start = c->link[c->count - 1].to;
	return tier_replaced_end(h, first, l.segment, &rest, epochs) >= l.to;
}

static void
build(struct tier_chain *c, const struct st_history *h, const struct st_epochs *epochs)
{
	struct st_epochs recovered = { 0 };

	*c = (struct tier_chain){ .key = c->key, .link = c->link, .cap = c->cap, .copied_end = c->key.local_start };
	if (h == NULL)
		return;
	if (epochs->count == 0 || epochs->at[0].start > c->key.start) {
		RK_RARE("tier: leader epochs are recovered from remote segments");
		recover_epochs(&c->key, h, epochs, &recovered);
		epochs = &recovered;
	}
	const struct rk_list *overlapping = h->entries.next; /* the first that ends above the current one's start */
	rk_list_each(&h->entries, m) {
		const struct st_remote_segment *s = &rk_of(m, struct st_catalog_entry, link)->segment;
		while (overlapping != m && rk_of(overlapping, struct st_catalog_entry, link)->segment.end <= s->start)
			overlapping = overlapping->next;
		if (s->state == ST_DELETE_STARTED || s->end <= c->key.start) {
			c->garbage++;
			c->garbage_bytes += s->bytes;
		} else if (s->state == ST_COPY_FINISHED) {
			int64_t to = st_remote_shared_end(s, epochs, c->key.end);
			if (!is_replaced(c, h, overlapping, (struct tier_link){ .segment = s, .to = to }, epochs))
				add_link(c, s, to);
			if (to == s->end && s->start <= c->copied_end)
				c->copied_end = rk_max(c->copied_end, to);
		}
	}
	for (uint32_t i = c->count, next = c->count; i-- > 0;) {
		struct tier_link *l = &c->link[i];
		l->next_aborts = next;
		c->bytes += l->segment->bytes;
		c->partial |= l->to < l->segment->end;
		if (!l->segment->txn_empty || (i > 0 && l[-1].to < l->from))
			next = i;
	}
	st_epochs_free(&recovered);
}

/* The last entry whose epoch begins earlier in a finished segment, or 0. The entries before it are from an outdated
 * leader-epoch-checkpoint, which recovery has continued from the local records. */
static uint32_t
first_reliable_epoch(const struct tier_chain_key *key, const struct st_history *h, const struct st_epochs *epochs)
{
	uint32_t first = 0;

	rk_list_each(&h->entries, m) {
		const struct st_remote_segment *s = &rk_of(m, struct st_catalog_entry, link)->segment;
		for (uint32_t k = 0; s->state == ST_COPY_FINISHED && s->end > key->start && k < s->epochs.count; k++) {
			struct kp_epoch e = s->epochs.at[k];
			if (st_epochs_at(epochs, rk_max(e.start, key->start)) >= e.epoch)
				continue;
			for (uint32_t i = first + 1; i < epochs->count && epochs->at[i].start <= key->local_start; i++)
				if (epochs->at[i].epoch == e.epoch)
					first = i;
		}
	}
	return first;
}

/* An uploader in this log's history has deleted these records, whatever other histories the store has. The result
 * deletes records, so it is 0 if an imported log lacks their epochs, or has outdated ones. */
static int64_t
uploaders_start(const struct tier_chain *c, const struct st_history *h, const struct st_epochs *epochs)
{
	int64_t start = 0;

	for (uint32_t i = 0; i < c->count; i++)
		start = rk_max(start, rk_min(c->link[i].segment->log_start, c->link[i].to));
	bool known = start > c->key.start && st_epochs_at(epochs, start - 1) >= 0;
	return known && first_reliable_epoch(&c->key, h, epochs) == 0 ? start : 0;
}

void
tier_chain_build(struct tier_chain *c, const struct st_history *h, const struct st_epochs *epochs)
{
	build(c, h, epochs);
	c->uploaders_start = h == NULL ? 0 : uploaders_start(c, h, epochs);
	if (h == NULL || tier_chain_covered(c, c->key.start, c->key.local_start) >= c->key.local_start)
		return;
	uint32_t first = first_reliable_epoch(&c->key, h, epochs);
	if (first == 0)
		return;
	struct st_epochs all = { 0 }, later = { .at = epochs->at + first, .count = epochs->count - first };
	struct tier_chain_key key = c->key;
	key.start = rk_max(key.start, epochs->at[first - 1].start);
	for (uint32_t i = 0; i < first; i++)
		st_epochs_begin(&all, epochs->at[i].epoch, epochs->at[i].start);
	recover_epochs(&key, h, &later, &all);
	build(c, h, &all);
	st_epochs_free(&all);
}

const struct tier_chain *
tier_chain(struct tier_replica *r)
{
	struct st_log *log = r->at->log;
	const struct st_epochs *epochs = log == NULL ? NULL : st_log_epochs(log);
	const struct st_history *h = tier_history(r);

	if (epochs == NULL)
		return NULL;
	int64_t end = rk_min(st_log_end(log), h == NULL ? 0 : h->end);
	struct tier_chain_key key = { h == NULL ? 0 : (int64_t)h->version, st_log_start(log), st_log_local_start(log), end,
		st_epochs_at(epochs, end - 1) };
	if (memcmp(&key, &r->chain.key, sizeof key) != 0) {
		r->chain.key = key;
		tier_chain_build(&r->chain, h, epochs);
		tier_avoid_suspects(r, epochs);
		r->chain.key = key;
	}
	return &r->chain;
}

uint32_t
tier_chain_find(const struct tier_chain *c, int64_t offset)
{
	uint32_t low = 0, high = c->count;

	while (low < high) {
		uint32_t middle = low + (high - low) / 2;
		if (c->link[middle].to <= offset)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

int64_t
tier_chain_covered(const struct tier_chain *c, int64_t from, int64_t limit)
{
	for (uint32_t i = tier_chain_find(c, from); from < limit && i < c->count && c->link[i].from <= from; i++)
		from = c->link[i].to;
	return from;
}
