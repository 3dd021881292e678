/* read_share_group_state.c - key 84: a partition's leader reads what is kept of its queue, and fences those before
 * it. */
#include "protocol/gen/read_share_group_state.h"
#include "src/api/share/share_state.h"

static void
asked(const void *partition, struct coord_share_state *s, struct rk_arena *a)
{
	const struct kp_read_share_group_state_req_topics_partitions *p = partition;

	(void)a;
	s->leader_epoch = p->leader_epoch;
}

static void
tell(void *row, const struct coord_share_state *s, struct rk_arena *a)
{
	struct kp_read_share_group_state_res_results_partitions *p = row;

	p->state_epoch = s->state_epoch;
	p->start_offset = s->start;
	p->state_batches.at = rk_arena_get(a, (size_t)s->count + 1, sizeof *p->state_batches.at);
	p->state_batches.len = p->state_batches.at == NULL ? 0 : s->count;
	for (int32_t i = 0; i < p->state_batches.len; i++)
		COORD_SHARE_BATCH(p->state_batches.at[i], s->runs[i]);
}

enum api_fate
api_read_share_group_state(struct api_call *c, const struct kp_read_share_group_state_req *q,
    struct kp_read_share_group_state_res *res)
{
	static const struct api_share_way way = { COORD_SHARE_READ, asked, tell };

	rk_assert(q == c->req && res == c->res);
	return api_share_state(c, &way);
}
