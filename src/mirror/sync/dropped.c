/* dropped.c - finds the groups that have copied offsets here, but none at the source any more.
 *
 * A missing name in ListGroups proves nothing, so such a group's coordinator at the source is asked for its offsets.
 * groups.c then compares them as any others, and offsets.c deletes those that the source lacks. */
#include "protocol/gen/describe_share_group_offsets.h"
#include "protocol/gen/find_coordinator.h"
#include "protocol/gen/list_groups.h"
#include "protocol/gen/offset_fetch.h"
#include "src/coord/group/mirrored.h"
#include "src/mirror/sync/round.h"

enum { LIST, READ_COPIES, LOCATE, READ_SOURCE }; /* the passes */
enum { GROUPS_PER_REQUEST = 100 };

/* The review of a fail-back covers every group, because one that is synced later would lose its inherited copies. */
static bool
reviews(const struct sync_round *r)
{
	return r->any_failed_back && r->mode != KP_SYNC_CUTOVER;
}

static void
on_list(struct sync_round *r, void *arg, const void *request, const void *response)
{
	const struct kp_list_groups_res *res = response;

	(void)arg, (void)request;
	if (res->error_code != 0)
		mirror_sync_error(r, KP_PROBLEM_OFFSETS, mirror_sync_print(r, "broker %" PRId32, r->responder),
		    "list the groups in this cluster", rk_err_of_wire(res->error_code));
	SYNC_EACH(from, res->groups) {
		const struct sync_group *g = mirror_sync_group(r, from->group_id);
		bool wanted = g == NULL || (g->all_read && !g->relevant);
		if (wanted && !r->arena.over && (reviews(r) || mirror_sync_selects_group(r, from->group_id)))
			*SYNC_ADD(r, r->idle_groups) = (struct sync_listed_group){ mirror_sync_copy(r, from->group_id), r->responder,
				rk_str_is(from->protocol_type, "share") };
	}
}

static void
list_idle_groups(struct sync_round *r)
{
	static const struct sync_api api = { KP_LIST_GROUPS, 4, -1, 1, false, on_list };
	struct rk_str name = rk_lit("__consumer_offsets");
	const struct core_topic *t = core_topic_named(r->node->core, name);

	for (uint32_t i = 0; t != NULL && i < t->partitions; i++) {
		int32_t leader = mirror_sync_leadership(r, t->id, (int32_t)i).leader;
		if (leader < 0) {
			mirror_sync_error(r, KP_PROBLEM_OFFSETS, name, "list the groups in this cluster", RK_COORDINATOR_NOT_AVAILABLE);
			continue;
		}
		struct kp_list_groups_req *q = mirror_sync_batch(r, SYNC_LOCAL, leader, &api, 0, 1);
		/* A group that the list misses would count as reviewed, or keep its deleted offsets through a cut-over. */
		*SYNC_ADD(r, q->required) = (int32_t)i;
		q->partitions++;
		/* The members may be left from a drill, or consume topics that have moved earlier. */
		if (q->states_filter.len == 0 && !r->any_switched && r->mode != KP_SYNC_CUTOVER)
			*SYNC_ADD(r, q->states_filter) = rk_lit("Empty");
	}
}

static bool
source_has_share_groups(struct sync_round *r)
{
	static const struct sync_api api = { KP_DESCRIBE_SHARE_GROUP_OFFSETS, 0, 1, 1, false, NULL };

	SYNC_EACH(broker, r->brokers)
		if (mirror_sync_supports(r, *broker, &api))
			return true;
	return false;
}

static void
take_topic(struct sync_round *r, struct rk_str group, bool share, bool copied, struct rk_str topic)
{
	const struct sync_topic *t = mirror_sync_offsets_topic(r, SYNC_LOCAL, topic);
	struct sync_group *g = mirror_sync_group(r, group);

	if (t == NULL || r->arena.over || !(copied || coord_was_writable(r->node->core, t->id)))
		return;
	if (g == NULL) {
		bool absent = share && !source_has_share_groups(r);
		if (absent && r->incomplete[r->phase]) /* a broker that has not responded may have them */
			return;
		g = mirror_sync_group_add(r, group);
		g->broker = -1;
		g->unsynced = !mirror_sync_selects_group(r, group);
		g->fetched = g->all_read = g->unsynced || absent;
	}
	if (g->share != share) /* the source's group of this name is another one, without offsets of the mirror's topics */
		g->state.len = 0;
	g->share = share;
	g->has_copies = true;
}

static void
take_error(struct sync_round *r, struct rk_str group, int16_t error)
{
	if (error != 0 && rk_err_of_wire(error) != RK_UNSUPPORTED_VERSION) /* share groups may have been disabled */
		mirror_sync_error(r, KP_PROBLEM_OFFSETS, group, "read the group's offsets in this cluster", rk_err_of_wire(error));
}

/* The copies of a group that has moved are not deleted, so only a cut-over needs to ask the source about them. */
static void
take_copies(struct sync_round *r, const struct kp_offset_fetch_res_groups *g)
{
	bool wanted = mirror_sync_group(r, g->group_id) != NULL || r->mode == KP_SYNC_CUTOVER, moved = false;

	SYNC_EACH(t, g->topics)
		SYNC_EACH(p, t->partitions)
			moved = moved || (!wanted && mirror_sync_shows_move(r, t->name, p->origin));
	SYNC_EACH(t, g->topics) {
		bool copied = g->only_mirrored;
		SYNC_EACH(p, t->partitions)
			copied |= p->origin == KP_ORIGIN_COPY;
		take_topic(r, g->group_id, false, copied && !moved, t->name);
	}
}

static void
on_copies(struct sync_round *r, void *arg, const void *request, const void *response)
{
	const struct kp_offset_fetch_res *res = response;

	(void)arg, (void)request;
	SYNC_EACH(g, res->groups) {
		take_error(r, g->group_id, g->error_code);
		take_copies(r, g);
	}
}

static void
on_share_copies(struct sync_round *r, void *arg, const void *request, const void *response)
{
	const struct kp_describe_share_group_offsets_res *res = response;

	(void)arg, (void)request;
	SYNC_EACH(g, res->groups) {
		bool copied = g->only_mirrored || mirror_sync_group(r, g->group_id) != NULL
		    || (g->was_mirrored && r->mode == KP_SYNC_CUTOVER);
		take_error(r, g->group_id, g->error_code);
		SYNC_EACH(t, g->topics)
			SYNC_EACH(p, t->partitions)
				if (p->start_offset >= 0 || p->error_code != 0)
					take_topic(r, g->group_id, true, copied, t->topic_name);
	}
}

static void
read_copies(struct sync_round *r)
{
	static const struct sync_api api = { KP_OFFSET_FETCH, 8, 9, 32, false, on_copies },
	    share = { KP_DESCRIBE_SHARE_GROUP_OFFSETS, 0, 1, 32, false, on_share_copies };

	SYNC_EACH(g, r->idle_groups) {
		if (g->share)
			continue;
		struct kp_offset_fetch_req *q = mirror_sync_batch(r, SYNC_LOCAL, g->broker, &api, 1, GROUPS_PER_REQUEST);
		*SYNC_ADD(r, q->groups) = (struct kp_offset_fetch_req_groups){ .group_id = g->name, .member_id = RK_STR_NULL,
			.member_epoch = -1, .topics.len = -1, .for_mirror = true };
	}
	SYNC_EACH(g, r->idle_groups) {
		if (!g->share || !(r->any_switched || source_has_share_groups(r)))
			continue;
		struct kp_describe_share_group_offsets_req *q = mirror_sync_batch(r, SYNC_LOCAL, g->broker, &share, 1,
		    GROUPS_PER_REQUEST);
		*SYNC_ADD(r, q->groups) = (struct kp_describe_share_group_offsets_req_groups){ .group_id = g->name,
			.topics.len = -1, .for_mirror = true };
	}
}

static void
on_coordinator(struct sync_round *r, void *arg, const void *request, const void *response)
{
	const struct kp_find_coordinator_res *res = response;
	enum rk_err err = rk_err_of_wire(res->error_code);
	struct sync_group *g = arg;

	(void)request;
	if (err == RK_OK)
		g->broker = res->node_id;
	else if (err == RK_GROUP_AUTHORIZATION_FAILED) /* its rights may have been removed together with it */
		mirror_sync_warning(r, KP_PROBLEM_OFFSETS, g->name, "The source no longer lets the mirror describe this group, so "
		    "its offsets here may be outdated. Grant Describe on it there, or delete the group here.");
	else
		mirror_sync_error(r, KP_PROBLEM_OFFSETS, g->name, "find the group's coordinator at the source", err);
	g->fetched = g->failed = err != RK_OK;
	g->unsynced = g->all_read = err == RK_GROUP_AUTHORIZATION_FAILED && reviews(r);
	if (g->failed) /* the next round tries again, which also keeps the problem in the report */
		r->mirror->searched_generation = 0;
}

static void
locate(struct sync_round *r, struct sync_group *g)
{
	static const struct sync_api api = { KP_FIND_COORDINATOR, 0, 3, 256, false, on_coordinator };
	struct kp_find_coordinator_req *q = SYNC_NEW(r, struct kp_find_coordinator_req);

	q->key = g->name;
	mirror_sync_send(r, SYNC_SOURCE, r->mirror->server, &api, q, g);
}

/* Periodic rounds do this only when they compare all groups. */
void
mirror_sync_find_dropped(struct sync_round *r)
{
	if (r->pass == LIST) {
		if (!r->conf->sync_group_offsets_enabled
		    || (r->mode == SYNC_PERIODIC_OFFSETS && r->generation == r->mirror->searched_generation))
			return;
		r->mirror->searched_generation = r->generation;
		list_idle_groups(r);
	} else if (r->pass == READ_COPIES) {
		read_copies(r);
	}
	SYNC_EACH(g, r->groups)
		if (r->pass == LOCATE && g->has_copies && !g->fetched)
			locate(r, g);
		else if (r->pass == READ_SOURCE && g->has_copies && !g->fetched && g->broker >= 0)
			mirror_sync_fetch_group(r, SYNC_SOURCE, g->broker, g);
	r->again = r->pass == LIST || (r->pass < READ_SOURCE && r->idle_groups.len > 0);
}
