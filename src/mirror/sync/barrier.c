/* barrier.c - before a fail-back, waits until the brokers that it relies on have all committed metadata.
 *
 * Otherwise the source's broker could describe an outdated retention, and this one could ask a former leader for its
 * count. The quorum leader's high watermark counts once a majority of the voters has fetched from it since its first
 * response, because a deposed leader responds too. */
#include "protocol/gen/describe_mirrors.h"
#include "protocol/gen/describe_quorum.h"
#include "src/mirror/sync/round.h"

enum { POLL_MS = 50, WAIT_MS = 3000 };

static void
on_quorum(struct sync_round *r, void *arg, const void *request, const void *response)
{
	const struct kp_describe_quorum_res *res = response;
	struct sync_barrier *b = arg;
	int64_t latest_ms = 0;
	int32_t fetched = 0;

	(void)r, (void)request;
	if (rk_err_of_wire(res->error_code) == RK_CLUSTER_AUTHORIZATION_FAILED)
		b->state = SYNC_BARRIER_IMPOSSIBLE;
	if (res->error_code != 0 || res->topics.len != 1 || res->topics.at->partitions.len != 1)
		return;
	const struct kp_describe_quorum_res_topics_partitions *p = res->topics.at->partitions.at;
	if (p->error_code != 0)
		return;
	SYNC_EACH(v, p->current_voters)
		latest_ms = rk_max(latest_ms, v->last_fetch_timestamp);
	if (p->leader_epoch != b->epoch)
		b->since_ms = latest_ms;
	b->epoch = p->leader_epoch;
	SYNC_EACH(v, p->current_voters)
		fetched += v->last_fetch_timestamp >= b->since_ms;
	if (fetched > p->current_voters.len / 2)
		b->offset = p->high_watermark;
}

static void
on_applied(struct sync_round *r, void *arg, const void *request, const void *response)
{
	const struct kp_describe_mirrors_res *res = response;
	struct sync_barrier *b = arg;

	(void)r, (void)request;
	if (res->metadata_offset >= b->offset)
		b->state = SYNC_BARRIER_PASSED;
}

static void
advance(struct sync_round *r, enum sync_side side)
{
	static const struct sync_api quorum = { KP_DESCRIBE_QUORUM, 1, -1, 1, true, on_quorum },
	    applied = { KP_DESCRIBE_MIRRORS, 0, -1, 1, true, on_applied };
	int32_t broker = side == SYNC_SOURCE ? r->mirror->server : r->node->conf->node_id;
	struct sync_barrier *b = &r->barrier[side];

	if (b->state == SYNC_BARRIER_WAITING && b->offset < 0) {
		struct kp_describe_quorum_req *q = SYNC_NEW(r, struct kp_describe_quorum_req);
		SYNC_ADD(r, q->topics)->topic_name = rk_lit("__cluster_metadata");
		(void)SYNC_ADD(r, q->topics.at->partitions);
		mirror_sync_send(r, side, broker, &quorum, q, b);
	} else if (b->state == SYNC_BARRIER_WAITING) {
		struct kp_describe_mirrors_req *q = SYNC_NEW(r, struct kp_describe_mirrors_req);
		q->mirror = RK_STR_NULL;
		mirror_sync_send(r, side, broker, &applied, q, b);
	}
}

/* The count that a fail-back acts on is confirmed by the leaders (announced.c), so only a plan needs this cluster's.
 * So does an undo that finds a topic mirrored, because this broker may have missed the stop. */
static void
begin(struct sync_round *r)
{
	const struct sync_barrier waiting = { SYNC_BARRIER_WAITING, .epoch = -1, .offset = -1 };
	bool undoes = mirror_sync_request_of(r)->undo_stop, any = false, undone = false;

	SYNC_TOPICS(t, r) {
		any |= t->reported && t->local_partitions > 0 && !meta_mirror_read_only(t->state.state);
		undone |= undoes && t->reported && meta_mirror_read_only(t->state.state);
	}
	if (!(any || undone) || r->mode == KP_SYNC_RUN || !(undoes || mirror_sync_source_is_rookery(r)))
		return;
	if (!undoes)
		r->barrier[SYNC_SOURCE] = waiting;
	if (r->mode == KP_SYNC_PLAN || undone)
		r->barrier[SYNC_LOCAL] = waiting;
	r->barrier_until_ms = rk_now(r->node->env) + WAIT_MS;
}

bool
mirror_sync_may_be_stale(const struct sync_round *r)
{
	return r->barrier[SYNC_SOURCE].state == SYNC_BARRIER_WAITING || r->barrier[SYNC_LOCAL].state == SYNC_BARRIER_WAITING;
}

/* Two passes send requests, and the third one pauses. */
void
mirror_sync_await_metadata(struct sync_round *r)
{
	if (r->pass == 0)
		begin(r);
	r->again = mirror_sync_may_be_stale(r) && (r->pass < 5 || rk_now(r->node->env) < r->barrier_until_ms);
	if (r->again && r->pass % 3 == 2) {
		r->delay_ms = POLL_MS;
	} else if (r->again) {
		advance(r, SYNC_SOURCE);
		advance(r, SYNC_LOCAL);
	}
}
