/* add_raft_voter.c - key 80: a controller becomes a voter (KIP-853). */
#include "protocol/gen/add_raft_voter.h"
#include "src/api/handlers.h"
#include "src/meta/mirror.h"

enum api_fate
api_add_raft_voter(struct api_call *c, const struct kp_add_raft_voter_req *q, struct kp_add_raft_voter_res *a)
{
	struct meta_mirror_topic t;
	struct meta_view view;

	meta_view_begin(c->shared->image, &view);
	bool refused = c->shared->leader_id == c->shared->node_id && !meta_mirror_controller_capable(&view, q->voter_id)
	    && meta_mirror_find_read_only(&view, &t);
	meta_view_end(&view);
	if (!refused)
		return c->shared->node->quorum(c, q, a);
	api_fail(c, RK_INVALID_REQUEST, rk_arena_print(&c->arena, "Controller %d has not registered with support for "
	    "mirroring, and mirror %s has topics that are not stopped. Start the controller with this release of rookery, "
	    "or stop the topics. Controllers register only from metadata.version %s on.", q->voter_id, t.mirror,
	    meta_version_name(META_MV_CONTROLLERS)));
	return API_NOW;
}
