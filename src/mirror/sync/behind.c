/* behind.c - has the controller note since when a topic is behind (src/meta/mirror/behind.h).
 *
 * A log does not show that: a slow mirror appends all the time, the timestamps are the producers', and recovery renews
 * the files' dates. Every topic has a note, because its source can begin to compact at any time.
 * Partitions with an ordinary lag share one. A partition that is far behind, or has had no exact report for long, gets
 * its own until it has caught up, so that the others do not inherit its lag. Without a lag, the shared note has a
 * recent date. */
#include "src/meta/mirror/behind.h"
#include "base/formats/clock.h"
#include "src/mirror/sync/round.h"

enum { NOTES_PER_REQUEST = 1000, PRECISION_MS = META_MIRROR_BEHIND_PRECISION_MS, RENEWALS_PER_RETENTION = 20 };

/* If the note is unchanged, the next round asks again. */
static void
on_noted(struct sync_round *r, void *arg, const void *request, const void *response)
{
	(void)r, (void)arg, (void)request, (void)response;
}

static void
change_note(struct sync_round *r, const struct sync_topic *t, int32_t partition, int64_t noted_ms, int64_t since_ms)
{
	static const struct sync_api api = { KP_UPDATE_MIRROR_TOPICS, 0, -1, 1, false, on_noted };

	if ((since_ms == 0) == (noted_ms == 0) && rk_max(since_ms - noted_ms, noted_ms - since_ms) <= PRECISION_MS)
		return;
	struct kp_update_mirror_topics_req *q = mirror_sync_update_request(r, &api, 1, NOTES_PER_REQUEST);
	*SYNC_ADD(r, q->topics) = (struct kp_update_mirror_topics_req_topics){ .operation = KP_UPDATE_BEHIND,
		.name = t->name, .topic_id = t->id, .behind_since_ms = since_ms };
	if (partition != META_MIRROR_WHOLE_TOPIC)
		SYNC_ADD(r, SYNC_LAST(q->topics).partitions)->partition_index = partition;
}

/* The config may be excluded from copying. */
static int64_t
shorter_retention_ms(const struct core_topic *local, const struct sync_topic *t)
{
	int64_t ms = local->conf->delete_retention_ms;

	return t->has_configs && t->source_tombstones_ms >= 0 ? rk_min(ms, t->source_tombstones_ms) : ms;
}

static void
update_notes(struct sync_round *r, const struct sync_topic *t)
{
	const struct core_topic *local = core_topic_of(r->node->core, t->id);
	struct rk_env *env = r->node->env;
	int64_t date_ms = rk_date_of(env, r->described_ms) - rk_clock_skew_ms(env, rk_wall(env)), earliest_ms = INT64_MAX;
	int64_t shared_ms = meta_mirror_behind_note(&r->view, &t->state, META_MIRROR_WHOLE_TOPIC);

	if (local == NULL)
		return;
	/* An older date makes the next leader assume more lag, which is safe. */
	int64_t recent_ms = date_ms - shorter_retention_ms(local, t) / RENEWALS_PER_RETENTION;
	for (int32_t i = 0; i < t->local_partitions; i++) {
		const struct sync_partition *p = &t->partitions.at[i];
		int64_t own_ms = meta_mirror_behind_note(&r->view, &t->state, i);
		int64_t since_ms = own_ms > 0 ? own_ms : shared_ms <= date_ms ? shared_ms : 0;
		/* An estimate comes from the note, so the difference between two clocks must not move that forward. */
		int64_t latest_ms = p->compared || p->failed || since_ms == 0 ? INT64_MAX : since_ms;
		if (p->described && p->behind_ms > PRECISION_MS)
			since_ms = rk_max(rk_min(date_ms - p->behind_ms, latest_ms), 1);
		else if (p->compared && p->behind_ms >= 0)
			since_ms = 0;
		if (own_ms > 0 || (!p->compared && since_ms <= recent_ms)
		    || p->behind_ms > rk_max(local->conf->delete_retention_ms / 2, PRECISION_MS)) {
			change_note(r, t, i, own_ms, since_ms);
			since_ms = own_ms > 0 ? 0 : shared_ms; /* it needs the shared note until its own is committed */
		}
		if (since_ms > 0)
			earliest_ms = rk_min(earliest_ms, since_ms);
	}
	if (earliest_ms == INT64_MAX)
		earliest_ms = shared_ms > rk_max(recent_ms, 0) && shared_ms <= date_ms ? shared_ms : date_ms;
	change_note(r, t, META_MIRROR_WHOLE_TOPIC, shared_ms, earliest_ms);
}

static bool
is_tracked(const struct sync_topic *t)
{
	return t->ours && meta_mirror_read_only(t->state.state) && !t->state.lagged;
}

/* The source may be unreachable, so the local partitions replace its own. No later step of the round needs those. */
void
mirror_sync_note_behind(struct sync_round *r)
{
	SYNC_TOPICS(t, r)
		if (r->pass == 0 && (t->wanted = is_tracked(t))) {
			t->unsynced |= !mirror_sync_same_source(t); /* which depends on the source's partitions */
			t->partitions.at = mirror_sync_alloc(r, (size_t)t->local_partitions * sizeof *t->partitions.at);
			t->partitions.len = t->local_partitions;
			r->again = true;
		} else if (t->wanted) {
			update_notes(r, t);
		}
	if (r->again)
		mirror_sync_describe(r);
}
