/* initialize_share_group_state.c - key 83: a group's coordinator has share partitions begin, or begin anew. */
#include "protocol/gen/initialize_share_group_state.h"
#include "src/api/share/share_state.h"

static void
asked(const void *partition, struct coord_share_state *s, struct rk_arena *a)
{
	const struct kp_initialize_share_group_state_req_topics_partitions *p = partition;

	(void)a;
	s->state_epoch = p->state_epoch;
	s->start = p->start_offset;
}

enum api_fate
api_initialize_share_group_state(struct api_call *c, const struct kp_initialize_share_group_state_req *q,
    struct kp_initialize_share_group_state_res *res)
{
	static const struct api_share_way way = { COORD_SHARE_INIT, asked, NULL };

	rk_assert(q == c->req && res == c->res);
	return api_share_state(c, &way);
}
