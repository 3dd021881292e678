/* group_ways.c - the kinds of groups, a row each: see group_in.h. */
#include "protocol/gen/join_group.h"
#include "protocol/gen/offset_commit.h"
#include "src/coord/consumer/group_consumer.h"
#include "src/coord/share/group_share.h"
#include "src/coord/streams/group_streams.h"

/* --- the classic protocol, and groups of which there are offsets alone */
static const char *
classic_state(const struct coord_group *g)
{
	static const char *const name[] = { "Empty", "PreparingRebalance", "CompletingRebalance", "Stable" };

	return name[g->state];
}

static int64_t
classic_idle(struct coord_subscribed *s, const struct coord_offset *o)
{
	const struct coord_group *g = s->group;

	if (g->count == 0)
		return rk_max(o->commit_ms, coord_group_state_since(g));
	/* At work: what nobody is subscribed to any more. */
	return rk_str_is(g->protocol_type, "consumer") && g->state == COORD_GROUP_STABLE
	    && !coord_subscribed_classic(s, o->topic) ? o->commit_ms : INT64_MAX;
}

static int
classic_tombstones(const struct coord_group *g, struct kp_pair *r, struct rk_arena *a)
{
	r[0] = coord_group_tombstone(g, a);
	return 1;
}

static int64_t
simple_idle(struct coord_subscribed *s, const struct coord_offset *o)
{
	return s->group->count == 0 ? o->commit_ms : INT64_MAX;
}

/* --- the consumer protocol, and that of Streams */
static enum rk_err
consumer_may_commit(struct coord_group *g, const struct kp_offset_commit_req *q, int16_t version, bool in_txn)
{
	return coord_consumer_may_commit(g, q->member_id, q->generation_id_or_member_epoch, version, in_txn);
}

static int64_t
unread_idle(struct coord_subscribed *s, const struct coord_offset *o)
{
	return coord_ways(s->group)->subscribed(s, o->topic) ? INT64_MAX : o->commit_ms;
}

/* --- kinds that have no classic members, or no offsets */
static enum rk_err
never_commits(struct coord_group *g, const struct kp_offset_commit_req *q, int16_t version, bool in_txn)
{
	(void)g, (void)q, (void)version, (void)in_txn;
	return RK_GROUP_ID_NOT_FOUND;
}

static bool
never_joins(struct coord_group *g, struct coord_group_asker *a, const struct kp_join_group_req *q,
    struct kp_join_group_res *res)
{
	rk_assert(rk_str_eq(g->name, q->group_id));
	rk_assert(a->res == res);
	res->error_code = rk_err_wire(RK_INCONSISTENT_GROUP_PROTOCOL);
	res->member_id = rk_lit("");
	return false;
}

static const struct coord_ways ways[] = {
	[COORD_GROUP_SIMPLE] = { .type = "classic", .classic = true, .state = classic_state, .sync = coord_classic_sync,
		.heartbeat = coord_classic_heartbeat, .leave = coord_classic_leave, .may_commit = coord_classic_may_commit,
		.subscribed = coord_subscribed_classic, .idle_ms = simple_idle, .check = coord_classic_check },
	[COORD_GROUP_CLASSIC] = { .type = "classic", .classic = true, .state = classic_state, .sync = coord_classic_sync,
		.heartbeat = coord_classic_heartbeat, .leave = coord_classic_leave, .may_commit = coord_classic_may_commit,
		.subscribed = coord_subscribed_classic, .idle_ms = classic_idle, .tombstones = classic_tombstones,
		.check = coord_classic_check },
	[COORD_GROUP_CONSUMER] = { .type = "consumer", .protocol_type = "consumer", .state = coord_consumers_state,
		.join = coord_consumer_join, .sync = coord_consumer_sync, .heartbeat = coord_consumer_classic_heartbeat,
		.leave = coord_consumer_classic_leave, .may_commit = consumer_may_commit,
		.may_commit_part = coord_consumer_may_commit_part, .may_fetch = coord_consumer_may_fetch,
		.subscribed = coord_subscribed_consumer, .idle_ms = unread_idle, .tombstones = coord_consumers_tombstones,
		.check = coord_consumers_check },
	/* It has no classic members: those ways find nobody. */
	[COORD_GROUP_STREAMS] = { .type = "streams", .protocol_type = "streams", .state = coord_streams_state,
		.join = never_joins, .sync = coord_classic_sync, .heartbeat = coord_classic_heartbeat,
		.leave = coord_classic_leave, .may_commit = coord_streams_may_commit,
		.may_commit_part = coord_streams_may_commit_part, .may_fetch = coord_streams_may_fetch,
		.subscribed = coord_subscribed_streams, .idle_ms = unread_idle, .tombstones = coord_streams_tombstones,
		.check = coord_streams_check },
	[COORD_GROUP_SHARE] = { .type = "share", .protocol_type = "share", .apart = true, .state = coord_sharers_state,
		.join = never_joins, .sync = coord_classic_sync, .heartbeat = coord_classic_heartbeat,
		.leave = coord_classic_leave, .may_commit = never_commits, .tombstones = coord_sharers_tombstones,
		.delete = coord_sharers_delete, .check = coord_sharers_check },
};

const struct coord_ways *
coord_ways(const struct coord_group *g)
{
	rk_assert((size_t)g->kind < rk_countof(ways) && ways[g->kind].type != NULL);
	return &ways[g->kind];
}

bool
coord_group_nothing(const struct coord_group *g)
{
	return coord_ways(g)->tombstones == NULL && g->offsets.count == 0 && g->undecided.count == 0;
}
