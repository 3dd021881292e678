/* session.c - a fetcher's incremental fetch session (KIP-227): a request names only the partitions that changed. */
#include "base/mem.h"
#include "base/logging/rare.h"
#include "protocol/gen/fetch.h"
#include "src/mirror/inside.h"

enum { FETCH_OLDEST = 10, FULL = 0 };

/* A partition that has left the fetcher, but not yet the source's session. */
struct mirror_forgotten {
	struct mirror_forgotten *next;
	struct rk_uuid id;
	int32_t index;
	char name[];
};

static void
drop_forgotten(struct mirror_fetcher *f)
{
	while (f->forgotten != NULL) {
		struct mirror_forgotten *gone = f->forgotten;
		f->forgotten = gone->next;
		rk_mem_put(gone);
	}
}

void
mirror_session_reset(struct mirror_fetcher *f)
{
	f->session_epoch = FULL; /* with the old ID, which closes that session */
	drop_forgotten(f);
}

void
mirror_session_update(struct mirror_partition *p)
{
	rk_assert(p->phase == PHASE_FETCH);
	rk_list_del(&p->changed);
	rk_list_add(&p->fetcher->changed, &p->changed);
	/* Without a session, the source serves partitions in the order of the request. */
	rk_list_del(&p->in_phase);
	rk_list_add(&p->fetcher->phase[PHASE_FETCH], &p->in_phase);
}

void
mirror_session_remove(struct mirror_partition *p)
{
	struct rk_str name = mirror_source_name(p);
	struct mirror_forgotten *gone = rk_mem_get(sizeof *gone + (size_t)name.len + 1);

	gone->next = p->fetcher->forgotten;
	gone->id = p->source_id;
	gone->index = p->at->index;
	memcpy(gone->name, name.at, (size_t)name.len);
	p->fetcher->forgotten = gone;
	rk_list_del(&p->changed);
	p->in_session = false;
}

static void
add_forgotten(struct mirror_fetcher *f, struct kp_fetch_req *q)
{
	size_t count = 0;

	for (const struct mirror_forgotten *gone = f->forgotten; gone != NULL; gone = gone->next)
		count++;
	q->forgotten_topics_data.at = rk_arena_get(&f->arena, count, sizeof *q->forgotten_topics_data.at);
	int32_t *index = rk_arena_get(&f->arena, count, sizeof *index);
	for (const struct mirror_forgotten *gone = f->forgotten; gone != NULL && index != NULL; gone = gone->next) {
		if (mirror_find_by_name(f, PHASE_FETCH, rk_str_of(gone->name), gone->index) != NULL)
			continue; /* it is back, and the source would forget it after updating it */
		*index = gone->index;
		q->forgotten_topics_data.at[q->forgotten_topics_data.len++] = (struct kp_fetch_req_forgotten_topics_data){
			.topic = rk_arena_str(&f->arena, rk_str_of(gone->name)), .topic_id = gone->id, .partitions = { index++, 1 } };
	}
}

static void
add_changed(struct mirror_fetcher *f, struct kp_fetch_req *q)
{
	uint32_t count = rk_list_count(&f->changed);
	const struct core_topic *previous = NULL;

	q->topics.at = rk_arena_get(&f->arena, count, sizeof *q->topics.at);
	struct kp_fetch_req_topics_partitions *o = rk_arena_get(&f->arena, count, sizeof *o);
	for (; o != NULL && !rk_list_empty(&f->changed); o++) {
		struct mirror_partition *p = rk_of(f->changed.next, struct mirror_partition, changed);
		rk_list_del(&p->changed);
		if (p->at->topic != previous)
			q->topics.at[q->topics.len++] = (struct kp_fetch_req_topics){ .topic_id = p->source_id,
				.topic = rk_arena_str(&f->arena, mirror_source_name(p)), .partitions.at = o };
		previous = p->at->topic;
		q->topics.at[q->topics.len - 1].partitions.len++;
		*o = (struct kp_fetch_req_topics_partitions){ .partition = p->at->index, .current_leader_epoch = p->source_epoch,
			.fetch_offset = p->probe >= 0 ? p->probe : core_end(p->at), .last_fetched_epoch = -1, .log_start_offset = -1,
			.partition_max_bytes = mirror_partition_fetch_bytes(p), .high_watermark = INT64_MAX };
		if (!p->in_session && !p->answered)
			q->max_wait_ms = 0; /* its lag is known sooner */
		p->in_session = true;
	}
}

/* A fetch that waits at the source delays the partitions that are about to join it. */
static int32_t
wait_ms(const struct mirror_fetcher *f, int64_t now_ms)
{
	for (int i = 0; i < PHASE_FETCH; i++)
		if (!rk_list_empty(&f->phase[i]))
			return 0;
	if (rk_list_empty(&f->phase[PHASE_HELD]))
		return mirror_fetch_wait_ms(f);
	return (int32_t)rk_min(f->mirror->conf.fetch_wait_max_ms, (now_ms - f->held_ms) / 2);
}

/* The source's session reports a partition only if it has news, so one that needs a first response, and that the
 * session may still have, takes a new session. */
static bool
must_restart(struct mirror_fetcher *f)
{
	for (const struct mirror_forgotten *gone = f->forgotten; gone != NULL; gone = gone->next) {
		const struct mirror_partition *p = mirror_find_by_name(f, PHASE_FETCH, rk_str_of(gone->name), gone->index);
		if (p != NULL && !p->answered) {
			RK_RARE("mirror: a returning partition restarts the fetch session");
			return true;
		}
	}
	return f->session_epoch == FULL;
}

struct mirror_request
mirror_session_request(struct mirror_fetcher *f, int64_t now_ms)
{
	struct kp_fetch_req *q = rk_arena_get(&f->arena, 1, sizeof *q);

	if (q == NULL)
		return (struct mirror_request){ 0 };
	if (must_restart(f)) {
		mirror_session_reset(f);
		for (uint32_t n = rk_list_count(&f->phase[PHASE_FETCH]); n > 0; n--)
			mirror_session_update(rk_of(f->phase[PHASE_FETCH].next, struct mirror_partition, in_phase));
	}
	kp_defaults(&kp_fetch_req_d, q);
	q->max_wait_ms = wait_ms(f, now_ms);
	q->max_bytes = mirror_fetch_bytes(f);
	q->min_bytes = (int32_t)rk_min(f->mirror->conf.fetch_min_bytes, q->max_bytes);
	q->session_id = f->session_id;
	q->session_epoch = f->session_epoch;
	add_changed(f, q);
	add_forgotten(f, q);
	drop_forgotten(f);
	return (struct mirror_request){ .key = KP_FETCH, .min_version = FETCH_OLDEST,
		.max_version = f->by_id ? MIRROR_FETCH_BY_ID : MIRROR_FETCH_BY_ID - 1, .timeout_ms = q->max_wait_ms,
		.body = f->arena.over ? NULL : q };
}

bool
mirror_session_response(struct mirror_fetcher *f, const struct kp_fetch_res *res)
{
	if (res->error_code == 0) {
		f->session_id = res->session_id;
		f->session_epoch = res->session_id == 0 ? FULL : f->session_epoch % INT32_MAX + 1;
		return res->responses.len > 0 || res->throttle_time_ms <= 0; /* a throttled one is empty, news or not */
	}
	while (f->session_epoch == FULL && !rk_list_empty(&f->phase[PHASE_FETCH]))
		mirror_fail_source(rk_of(f->phase[PHASE_FETCH].next, struct mirror_partition, in_phase), res->error_code);
	RK_RARE("mirror: the source has lost the fetch session");
	f->session_id = 0;
	mirror_session_reset(f);
	return false;
}
