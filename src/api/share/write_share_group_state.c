/* write_share_group_state.c - key 85: a partition's leader has changes of its queue kept. */
#include "protocol/gen/write_share_group_state.h"
#include "src/api/share/share_state.h"

static void
asked(const void *partition, struct coord_share_state *s, struct rk_arena *a)
{
	const struct kp_write_share_group_state_req_topics_partitions *p = partition;
	struct coord_share_run *runs = rk_arena_get(a, (size_t)p->state_batches.len + 1, sizeof *runs);

	*s = (struct coord_share_state){ .state_epoch = p->state_epoch, .leader_epoch = p->leader_epoch,
		.start = p->start_offset, .complete = p->delivery_complete_count, .runs = runs,
		.count = runs == NULL ? 0 : p->state_batches.len };
	for (int32_t i = 0; i < s->count; i++)
		runs[i] = COORD_SHARE_RUN(p->state_batches.at[i]);
}

enum api_fate
api_write_share_group_state(struct api_call *c, const struct kp_write_share_group_state_req *q,
    struct kp_write_share_group_state_res *res)
{
	static const struct api_share_way way = { COORD_SHARE_WRITE, asked, NULL };

	rk_assert(q == c->req && res == c->res);
	return api_share_state(c, &way);
}
