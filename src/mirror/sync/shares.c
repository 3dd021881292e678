/* shares.c - for a cut-over, advances a share group's start offsets past the records that it has completed.
 *
 * The source's stored start offset trails the last acknowledgements. The lag tells how many records above it are
 * complete, but not which. Unless that is all or none, only the share coordinator knows, and reading its state needs
 * ClusterAction. Complete records that cannot be skipped safely are reported. */
#include "protocol/gen/find_coordinator.h"
#include "protocol/gen/read_share_group_state.h"
#include "src/coord/share/share.h"
#include "src/mirror/sync/round.h"

enum { SHARE_KEY_TYPE = 2, MEMO_MAX = 100000 };

#define EACH_SHARE(r, g, o) SYNC_EACH(g, (r)->groups) SYNC_EACH(o, g->offsets) if (o->share != NULL)

static struct sync_partition *
partition_of(const struct sync_offset *o)
{
	return &o->topic->partitions.at[o->partition];
}

/* A lasting error only means that records are delivered again. A fenced epoch lasts after a reset of the offsets. */
static bool
succeeded(struct sync_round *r, const struct sync_offset *o, int16_t error)
{
	enum rk_err err = rk_err_of_wire(error);

	if (rk_err_retriable(err) && err != RK_FENCED_LEADER_EPOCH)
		mirror_sync_error(r, KP_PROBLEM_OFFSETS, o->share->group, "read the share group's state at the source", err);
	o->share->denied = err == RK_CLUSTER_AUTHORIZATION_FAILED;
	return err == RK_OK;
}

static void
on_coordinator(struct sync_round *r, void *arg, const void *request, const void *response)
{
	const struct kp_find_coordinator_res *res = response;
	struct sync_offset *o = arg;

	(void)request;
	if (res->coordinators.len == 1 && succeeded(r, o, res->coordinators.at->error_code))
		o->share->coordinator = res->coordinators.at->node_id;
}

static void
on_state(struct sync_round *r, void *arg, const void *request, const void *response)
{
	const struct kp_read_share_group_state_res *res = response;
	struct sync_offset *o = arg;
	struct sync_share *s = o->share;

	(void)request;
	if (res->results.len != 1 || res->results.at->partitions.len != 1)
		return;
	const struct kp_read_share_group_state_res_results_partitions *p = res->results.at->partitions.at;
	int64_t counted = o->source.offset;
	if (!succeeded(r, o, p->error_code) || p->start_offset != o->source.offset)
		return;
	s->repeats = 0;
	SYNC_EACH(b, p->state_batches) {
		int64_t first = rk_max(b->first_offset, counted), end = rk_min(b->last_offset, partition_of(o)->end - 1) + 1;
		if (first >= end || (b->delivery_state != COORD_ACKNOWLEDGED && b->delivery_state != COORD_ARCHIVED))
			continue;
		if (first == s->start)
			s->start = end;
		else
			s->repeats += end - first;
		counted = end;
	}
}

static const struct sync_api find_api = { KP_FIND_COORDINATOR, 6, 6, 256, false, on_coordinator },
    state_api = { KP_READ_SHARE_GROUP_STATE, 0, 0, 256, false, on_state };

static void
find_coordinator(struct sync_round *r, const struct sync_group *g, struct sync_offset *o)
{
	struct kp_find_coordinator_req *q = SYNC_NEW(r, struct kp_find_coordinator_req);
	char id[RK_UUID_TEXT];

	q->key_type = SHARE_KEY_TYPE;
	*SYNC_ADD(r, q->coordinator_keys) = rk_arena_print(&r->arena, "%s:%s:%" PRId32, g->name.at,
	    rk_uuid_text(o->topic->source_id, id), o->partition);
	mirror_sync_send(r, SYNC_SOURCE, g->broker, &find_api, q, o);
}

/* A higher leader epoch would be stored, and could fence the partition's leader. The stored one changes nothing. */
static void
read_state(struct sync_round *r, const struct sync_group *g, struct sync_offset *o)
{
	struct kp_read_share_group_state_req *q = SYNC_NEW(r, struct kp_read_share_group_state_req);

	q->group_id = g->name;
	SYNC_ADD(r, q->topics)->topic_id = o->topic->source_id;
	*SYNC_ADD(r, q->topics.at->partitions)
	    = (struct kp_read_share_group_state_req_topics_partitions){ o->partition, o->summary.leader_epoch };
	mirror_sync_send(r, SYNC_SOURCE, o->share->coordinator, &state_api, q, o);
}

static void
select_partition(struct sync_round *r, const struct sync_group *g, struct sync_offset *o)
{
	int64_t complete = partition_of(o)->end - o->source.offset, lag = rk_max(o->summary.lag, 0);

	if (complete <= lag)
		return;
	o->share = SYNC_NEW(r, struct sync_share);
	*o->share = (struct sync_share){ g->name, o->source.offset, complete - lag, .coordinator = -1 };
	partition_of(o)->asked = true;
	if (o->summary.lag != 0 && o->summary.leader_epoch >= 0 && mirror_sync_supports(r, g->broker, &state_api))
		find_coordinator(r, g, o);
}

void
mirror_sync_select_shares(struct sync_round *r)
{
	SYNC_TOPICS(t, r)
		SYNC_EACH(p, t->partitions)
			p->asked = false;
	SYNC_EACH(g, r->groups)
		SYNC_EACH(o, g->offsets)
			if (g->share && rk_str_is(g->state, "Empty") && o->topic->verdict == KP_VERDICT_CAUGHT_UP
			    && o->partition < o->topic->partitions.len && !r->arena.over)
				select_partition(r, g, o);
	mirror_sync_query(r, SYNC_SOURCE, SYNC_END);
}

/* A lag can refer to an outdated end, for example a new leader's. So it is read again after the leader's end. */
void
mirror_sync_read_shares(struct sync_round *r)
{
	const struct sync_group *last = NULL;

	EACH_SHARE(r, g, o) {
		if (o->share->coordinator >= 0 && !r->arena.over)
			read_state(r, g, o);
		if (g != last)
			mirror_sync_fetch_group(r, SYNC_SOURCE, g->broker, g);
		last = g;
	}
}

static uint64_t
fingerprint(const struct sync_group *g, const struct sync_offset *o, int64_t advanced)
{
	int64_t numbers[] = { o->partition, o->source.offset, o->summary.lag, advanced };

	return rk_hash(numbers, sizeof numbers, rk_hash(&o->topic->id, sizeof o->topic->id,
	    rk_hash(g->name.at, (size_t)g->name.len, 0)));
}

bool
mirror_sync_share_advanced(const struct sync_round *r, const struct sync_group *g, const struct sync_offset *o)
{
	return g->share && r->mode != KP_SYNC_CUTOVER
	    && mirror_sync_memo_has(&r->mirror->advanced_shares, fingerprint(g, o, o->local.offset));
}

static void
advance_group(struct sync_round *r, const struct sync_group *g, struct sync_memo *added)
{
	int64_t repeats = 0;
	bool denied = false;

	SYNC_EACH(o, g->offsets) {
		struct sync_share *s = o->share;
		if (s == NULL)
			continue;
		const struct sync_partition *p = partition_of(o);
		if (!s->confirmed || p->err != RK_OK || p->offset != p->end) {
			o->topic->offsets_skipped = true;
			continue;
		}
		if (o->summary.lag == 0) {
			s->start = p->end;
			s->repeats = 0;
		}
		rk_assert(s->start >= o->source.offset && s->start <= p->end);
		if (!mirror_sync_memo_has(&r->mirror->advanced_shares, fingerprint(g, o, s->start)))
			*SYNC_ADD(r, *added) = fingerprint(g, o, s->start);
		o->source.offset = s->start;
		repeats += rk_min(s->repeats, INT64_MAX - repeats);
		denied |= s->denied;
	}
	if (repeats > 0)
		mirror_sync_problem(r, KP_PROBLEM_REDELIVERY, g->name, "The share group gets up to %" PRId64 " acknowledged "
		    "record%s again in this cluster. To avoid that, let a share group reach a lag of 0 before its cut-over%s.",
		    repeats, repeats == 1 ? "" : "s", denied ? ", or grant the mirror ClusterAction at the source" : "");
}

void
mirror_sync_advance_shares(struct sync_round *r)
{
	struct sync_memo *memo = &r->mirror->advanced_shares, all = { 0 };

	if (memo->len > MEMO_MAX)
		mirror_sync_memo_keep(memo, all);
	SYNC_EACH(g, r->groups)
		advance_group(r, g, &all);
	SYNC_EACH(earlier, *memo) /* the cut-over of other topics may be in progress */
		*SYNC_ADD(r, all) = *earlier;
	mirror_sync_memo_keep(memo, all);
}
