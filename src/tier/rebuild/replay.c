/* replay.c - the producer state at any offset of a remote history.
 *
 * The store has a producer snapshot only for the end of each segment. A replay takes that of the last segment that lies
 * wholly in the history, and applies the batches after it. Without such a segment it begins with no producers: their
 * earlier records are deleted. */
#include "src/tier/inside.h"
#include "storage/remote/replay.h"

struct step {
	struct st_remote_segment *segment;
	struct st_replay_range range;
};

struct tier_replay {
	struct st_remote *remote;
	struct st_remote_op *op;
	char *producers; /* the result of the previous step */
	st_remote_done *done;
	void *arg;
	uint32_t next, count;
	struct step step[];
};

void
tier_replay_cancel(struct tier_replay **handle)
{
	struct tier_replay *y = *handle;

	if (y == NULL)
		return;
	st_remote_cancel(&y->op);
	for (uint32_t i = 0; i < y->count; i++)
		rk_mem_put(y->step[i].segment);
	rk_mem_put(y->producers);
	rk_mem_put(y);
	*handle = NULL;
}

static void on_manifest(void *, struct st_remote_result *);

static void
on_producers(void *arg, struct st_remote_result *result)
{
	struct tier_replay *y = arg;
	struct step *s = &y->step[y->next++];

	y->op = NULL;
	if (s->range.to == s->segment->end)
		result->replayed_end = s->range.to;
	if (result->cause != RK_OBJECT_OK || y->next == y->count) {
		y->done(y->arg, result);
		return;
	}
	rk_mem_put(y->producers);
	y->producers = rk_mem_str(result->bytes.at, (size_t)result->bytes.len);
	s[1].range.producers = (struct rk_str){ y->producers, result->bytes.len };
	y->op = st_remote_read_manifest(y->remote, s[1].segment, on_manifest, y);
}

static void
on_manifest(void *arg, struct st_remote_result *result)
{
	struct tier_replay *y = arg;
	const struct step *s = &y->step[y->next];

	if (result->cause != RK_OBJECT_OK)
		on_producers(y, result);
	else if (s->range.to == s->segment->end)
		y->op = st_remote_read_index(y->remote, s->segment, result->manifest, ST_INDEX_PRODUCERS, on_producers, y);
	else
		y->op = st_remote_replay(y->remote, s->segment, result->manifest, &s->range, on_producers, y);
}

/* The number of links at the chain's end that the replay needs; 0: one is missing. */
static uint32_t
count_steps(const struct tier_chain *c, const struct st_history *h)
{
	int64_t end = c->key.end;

	for (uint32_t i = c->count; i-- > 0 && c->link[i].to == end; end = c->link[i].from) {
		const struct tier_link *l = &c->link[i];
		bool follows = i > 0 && l[-1].to == l->from;
		if (l->to == l->segment->end
		    || (!follows && l->from <= rk_max(c->key.start, rk_max(h->deleted_end, l->segment->log_start))))
			return c->count - i;
	}
	return 0;
}

struct tier_replay *
tier_replay(struct tier_replica *r, const struct st_epochs *all, int64_t log_start, int64_t end, st_remote_done *done,
    void *arg)
{
	struct tier_chain c = { .key = { .start = log_start, .local_start = end, .end = end } };
	struct st_epochs epochs = *all;
	struct tier_replay *y = NULL;

	rk_assert(log_start < end);
	st_epochs_cut_end(&epochs, end);
	tier_chain_build(&c, tier_history(r), &epochs);
	uint32_t count = count_steps(&c, tier_history(r));
	if (count > 0) {
		y = rk_mem_get(sizeof *y + count * sizeof y->step[0]);
		*y = (struct tier_replay){ .remote = r->tier->remote, .done = done, .arg = arg, .count = count };
		for (uint32_t i = 0; i < count; i++) {
			const struct tier_link *l = &c.link[c.count - count + i];
			y->step[i] = (struct step){ st_remote_segment_copy(l->segment),
				{ .from = i == 0 ? l->segment->start : l->from, .to = l->to, .log_start = log_start,
				    .epoch = i == 0 ? -1 : st_epochs_at(&l[-1].segment->epochs, l->from - 1) } };
		}
		y->op = st_remote_read_manifest(y->remote, y->step[0].segment, on_manifest, y);
	}
	rk_mem_put(c.link);
	return y;
}
