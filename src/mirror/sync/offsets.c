/* offsets.c - commits the source's group offsets in this cluster, where they differ.
 *
 * The requests are marked as the mirror's, and the group coordinator has the last word (src/coord/group/mirrored.h). */
#include "base/limits/limit.h"
#include "base/logging/rare.h"
#include "protocol/gen/alter_share_group_offsets.h"
#include "protocol/gen/offset_commit.h"
#include "src/coord/coord.h"
#include "src/coord/group/mirrored.h"
#include "src/mirror/sync/round.h"

enum { RECORD_BYTES = 100 };

static int32_t
coordinator_of(struct sync_round *r, struct sync_group *g)
{
	struct rk_str name = rk_lit("__consumer_offsets");
	const struct core_topic *t = core_topic_named(r->node->core, name);
	int32_t leader = t == NULL || t->partitions == 0 ? -1
	    : mirror_sync_leadership(r, t->id, coord_slot(g->name, (int32_t)t->partitions)).leader;

	if (leader >= 0)
		return leader;
	if (t == NULL)
		r->node->create_internal_topic(r->node->arg, name);
	RK_RARE("mirror: an offset sync finds no group coordinator");
	g->failed = true;
	mirror_sync_error(r, KP_PROBLEM_OFFSETS, name, "find a group coordinator in this cluster",
	    RK_COORDINATOR_NOT_AVAILABLE);
	return -1;
}

/* One group type at a time, because a change of API ends a broker's batch. */
void
mirror_sync_read_local_offsets(struct sync_round *r)
{
	for (int share = 0; share < 2; share++)
		SYNC_EACH(g, r->groups)
			if (g->share == share && (g->offsets.len > 0 || (g->has_copies && g->all_read))
			    && (g->local_broker = coordinator_of(r, g)) >= 0)
				mirror_sync_fetch_group(r, SYNC_LOCAL, g->local_broker, g);
}

static bool
equal(struct sync_commit a, struct sync_commit b)
{
	return a.offset == b.offset && a.epoch == b.epoch && rk_str_eq(a.metadata, b.metadata);
}

/* The topic IDs are read after the offsets, so the offsets of a re-created topic are never taken for the old one's. */
void
mirror_sync_read_positions(struct sync_round *r)
{
	if (r->pass > 0) {
		mirror_sync_describe(r);
		return;
	}
	SYNC_TOPICS(t, r)
		t->wanted = false;
	SYNC_EACH(g, r->groups)
		SYNC_EACH(o, g->offsets)
			o->topic->wanted |= g->compared && (g->adopted || !equal(o->source, o->local));
	mirror_sync_refresh(r);
	r->again = true;
}

static void
take_result(struct sync_round *r, struct sync_group *g, int16_t error)
{
	enum rk_err err = rk_err_of_wire(error);

	if (err == RK_OK)
		return;
	RK_RARE("mirror: the group coordinator refuses synced offsets");
	g->failed = true;
	g->has_members_here |= err == RK_UNKNOWN_MEMBER_ID || err == RK_NON_EMPTY_GROUP;
	if (err == RK_UNKNOWN_MEMBER_ID || err == RK_NON_EMPTY_GROUP)
		mirror_sync_problem(r, KP_PROBLEM_ACTIVE_HERE, g->name, "The group has members in this cluster, so its offsets "
		    "are not synced. Add it to groups.exclude if it has moved here.");
	else if (err == RK_OFFSET_OUT_OF_RANGE)
		mirror_sync_problem(r, KP_PROBLEM_ACTIVE_HERE, g->name, "The group has committed higher offsets in this cluster, "
		    "which are kept. Delete them to follow the source, or add the group to groups.exclude.");
	else if (err == RK_GROUP_ID_NOT_FOUND) {
		r->incomplete[r->phase] = true;
		mirror_sync_problem(r, KP_PROBLEM_OFFSETS, g->name, "A group of another type has this name in this cluster. "
		    "Delete it, or add it to groups.exclude.");
	} else
		mirror_sync_error(r, KP_PROBLEM_OFFSETS, g->name, "commit the group's offsets in this cluster", err);
}

static void
on_commit(struct sync_round *r, void *arg, const void *request, const void *response)
{
	const struct kp_offset_commit_res *res = response;
	struct sync_group *g = arg;

	(void)request;
	g->commits--;
	SYNC_EACH(t, res->topics)
		SYNC_EACH(p, t->partitions)
			take_result(r, g, p->error_code);
}

static void
on_share_commit(struct sync_round *r, void *arg, const void *request, const void *response)
{
	const struct kp_alter_share_group_offsets_res *res = response;
	struct sync_group *g = arg;

	(void)request;
	g->commits--;
	take_result(r, g, res->error_code);
	SYNC_EACH(t, res->responses)
		SYNC_EACH(p, t->partitions)
			take_result(r, g, p->error_code);
}

/* Adds the offset to the request, or to a new one if that is NULL. Returns the request. */
static void *
add_commit(struct sync_round *r, struct sync_group *g, void *request, const struct sync_offset *o, struct sync_commit c)
{
	static const struct sync_api api = { KP_OFFSET_COMMIT, 8, -1, 64, false, on_commit };
	struct kp_offset_commit_req *q = request;

	if (q == NULL) {
		q = SYNC_NEW(r, struct kp_offset_commit_req);
		kp_defaults(&kp_offset_commit_req_d, q);
		q->group_id = g->name;
		q->mirror_lowers = o->own;
		mirror_sync_send(r, SYNC_LOCAL, g->local_broker, &api, q, g);
	}
	if (q->topics.len == 0 || SYNC_LAST(q->topics).name.at != o->topic->name.at)
		*SYNC_ADD(r, q->topics) = (struct kp_offset_commit_req_topics){ .name = o->topic->name, .topic_id = o->topic->id };
	*SYNC_ADD(r, SYNC_LAST(q->topics).partitions)
	    = (struct kp_offset_commit_req_topics_partitions){ o->partition, c.offset, c.epoch, c.metadata };
	*SYNC_ADD(r, q->mirror_replaces) = o->local.offset;
	return q;
}

static void *
add_share_commit(struct sync_round *r, struct sync_group *g, void *request, const struct sync_offset *o,
    struct sync_commit c)
{
	static const struct sync_api api = { KP_ALTER_SHARE_GROUP_OFFSETS, 0, -1, 64, false, on_share_commit };
	struct kp_alter_share_group_offsets_req *q = request;

	if (q == NULL) {
		q = SYNC_NEW(r, struct kp_alter_share_group_offsets_req);
		q->group_id = g->name;
		q->mirrored = true;
		q->mirror_unset = o->own ? -1 : g->unset; /* with -1, they do not count as copies */
		mirror_sync_send(r, SYNC_LOCAL, g->local_broker, &api, q, g);
	}
	if (q->topics.len == 0 || SYNC_LAST(q->topics).topic_name.at != o->topic->name.at)
		SYNC_ADD(r, q->topics)->topic_name = o->topic->name;
	*SYNC_ADD(r, SYNC_LAST(q->topics).partitions)
	    = (struct kp_alter_share_group_offsets_req_topics_partitions){ o->partition, c.offset };
	return q;
}

static void
commit_group(struct sync_round *r, struct sync_group *g, bool own)
{
	void *request = NULL;
	int32_t bytes = 0;

	SYNC_EACH(o, g->offsets) {
		struct sync_topic *t = o->topic;
		bool changes_origin = own ? o->copied : g->adopted && !o->copied;
		if (o->own != own)
			continue;
		/* An offset can outlive its partition at the source. */
		if ((equal(o->source, o->local) && !changes_origin) || (t->unchanged && o->partition >= t->partitions.len))
			continue;
		struct sync_leadership local = mirror_sync_leadership(r, t->id, o->partition);
		if (!local.exists || !t->unchanged || !coord_mirroring(r->node->core, t->id)
		    || !t->partitions.at[o->partition].compared) {
			RK_RARE("mirror: an offset is not synced before the logs are compared");
			g->failed = t->offsets_skipped = true;
			continue;
		}
		const struct sync_partition *p = &t->partitions.at[o->partition];
		/* A new leader's high watermark can be below an offset that was synced earlier. */
		int64_t end = o->local.offset <= p->log_end ? rk_max(o->local.offset, p->high_watermark) : p->high_watermark;
		struct sync_commit c = mirror_sync_clamp(o->source, end, local.epoch);
		if (c.offset < o->source.offset)
			RK_RARE("mirror: a synced offset is lowered to the mirror's end");
		g->clamped |= !equal(c, o->source);
		t->offsets_skipped |= c.offset < rk_min(o->source.offset, t->partitions.at[o->partition].end);
		if (equal(c, o->local) && !changes_origin)
			continue;
		g->commits += request == NULL;
		request = (g->share ? add_share_commit : add_commit)(r, g, request, o, c);
		if (g->share) /* its offsets need not fit in a batch, and only a complete request marks them as copies */
			continue;
		bytes += RECORD_BYTES + g->name.len + t->name.len + c.metadata.len;
		if (rk_limit_reached(MIRROR_COMMIT_BYTES, bytes)) {
			request = NULL;
			bytes = 0;
		}
	}
}

/* Without that topic, a commit would hold up the round until it times out. */
static bool
has_share_states(struct sync_round *r)
{
	struct rk_str name = rk_lit("__share_group_state");

	if (core_topic_named(r->node->core, name) != NULL)
		return true;
	r->node->create_internal_topic(r->node->arg, name);
	r->incomplete[r->phase] = r->unsettled = true;
	if (!r->patient)
		mirror_sync_problem(r, KP_PROBLEM_OFFSETS, name, "The offsets of share groups are not synced until this topic is "
		    "created. Check that this cluster has at least share.coordinator.state.topic.replication.factor brokers.");
	return false;
}

void
mirror_sync_commit_offsets(struct sync_round *r)
{
	SYNC_EACH(g, r->groups) {
		if (g->share && g->compared && g->offsets.len > 0 && !has_share_states(r)) {
			g->failed = true;
			continue;
		}
		for (int own = 0; own < 2 && g->compared; own++)
			commit_group(r, g, own);
	}
}

/* Remembers the groups that need no work until their offsets change at the source. */
void
mirror_sync_count_groups(struct sync_round *r)
{
	struct sync_memo synced = { 0 };

	SYNC_EACH(g, r->groups) {
		bool complete = g->fetched && (g->compared || g->offsets.len == 0) && g->commits == 0;
		r->incomplete[r->phase] |= !complete;
		r->groups_synced += complete && !g->failed && g->relevant;
		bool unsearched = !g->relevant && r->incomplete[r->phase]; /* it may have copies here that dropped.c has missed */
		if (complete && !unsearched && !g->failed && !g->clamped && !g->undecided && r->mode != KP_SYNC_CUTOVER)
			*SYNC_ADD(r, synced) = g->fingerprint | (!g->relevant ? 0 : g->reads_own_topics ? 3 : 1);
	}
	mirror_sync_memo_keep(&r->mirror->synced_groups, synced);
	if (r->incomplete[r->phase])
		r->mirror->searched_generation = 0;
	if (r->mode != KP_SYNC_CUTOVER)
		r->mirror->groups_synced = r->groups_synced;
}
