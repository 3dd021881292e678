/* slice.c - see slice.h. */
#include "src/host/net/slice.h"

static bool
is_plain(const struct host_conn *c)
{
	return c->line->greet == NULL;
}

void
host_slice_classify(struct host_conn *c, const struct host_send *s)
{
	struct host_turns *t = &host_of(c->conn.env)->turns;
	uint64_t bytes = 0;

	if (c->loan != NULL)
		return; /* the network thread classifies it for its own loop */
	for (uint32_t i = 0; i < s->count && bytes <= HOST_TURN; i++)
		bytes += s->piece[i].len;
	if (bytes <= HOST_TURN)
		t->shared_us = rk_max(t->shared_us, t->since_us + HOST_SHARED_US);
	if (c->head == NULL)
		c->heavy = bytes > HOST_TURN && is_plain(c);
}

uint32_t
host_slice_bytes(const struct host_conn *c)
{
	const struct host_world *w = host_of(c->conn.env);
	uint32_t sharers = 0;

	if (!is_plain(c))
		return HOST_GIVE;
	if (w->turns.since_us >= w->turns.shared_us && rk_list_empty(&w->ready) && rk_list_empty(&w->eager))
		return HOST_SLICE_MAX;
	/* A round over the heavy connections stays within HOST_CHUNK, because the rest of a short response joins it. */
	for (const struct rk_list *m = w->heavy.next; m != &w->heavy && sharers < HOST_CHUNK / HOST_GIVE; m = m->next)
		sharers++;
	rk_assert(sharers > 0);
	return (uint32_t)rk_min(HOST_CHUNK / sharers / HOST_GIVE * HOST_GIVE, HOST_TURN);
}
