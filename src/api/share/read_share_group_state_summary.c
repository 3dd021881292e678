/* read_share_group_state_summary.c - key 87: where share partitions begin, and how much above that is finished. */
#include "protocol/gen/read_share_group_state_summary.h"
#include "src/api/share/share_state.h"

static void
tell(void *row, const struct coord_share_state *s, struct rk_arena *a)
{
	struct kp_read_share_group_state_summary_res_results_partitions *p = row;

	(void)a;
	p->state_epoch = s->state_epoch;
	p->leader_epoch = s->leader_epoch;
	p->start_offset = s->start;
	p->delivery_complete_count = s->complete;
}

enum api_fate
api_read_share_group_state_summary(struct api_call *c, const struct kp_read_share_group_state_summary_req *q,
    struct kp_read_share_group_state_summary_res *res)
{
	static const struct api_share_way way = { COORD_SHARE_SUM, NULL, tell };

	rk_assert(q == c->req && res == c->res);
	return api_share_state(c, &way);
}
