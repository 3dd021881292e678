/* behind.c - has the controller note since when a compacted topic is behind (src/meta/mirror/behind.h).
 *
 * A log does not show that: a slow mirror appends all the time, and the timestamps are the producers'. */
#include "src/meta/mirror/behind.h"
#include "base/formats/clock.h"
#include "src/mirror/sync/round.h"

enum { TOPICS_PER_REQUEST = 1000, PRECISION_MS = 2000 };

/* If the note is unchanged, the next round asks again. */
static void
on_noted(struct sync_round *r, void *arg, const void *request, const void *response)
{
	(void)r, (void)arg, (void)request, (void)response;
}

/* A partition without a report may be as far behind as the note says. */
static int64_t
behind_since_ms(const struct sync_round *r, const struct sync_topic *t, int64_t noted_ms)
{
	int64_t date_ms = rk_wall(r->node->env) + rk_clock_behind_ms(r->node->env), since_ms = INT64_MAX;

	SYNC_EACH(p, t->partitions)
		if (p->described && p->behind_ms > PRECISION_MS)
			since_ms = rk_min(since_ms, rk_max(date_ms - p->behind_ms, 1));
		else if ((!p->described || p->behind_ms < 0) && noted_ms > 0)
			since_ms = rk_min(since_ms, noted_ms);
	return since_ms == INT64_MAX ? 0 : since_ms;
}

static void
update_note(struct sync_round *r, const struct sync_topic *t)
{
	static const struct sync_api api = { KP_UPDATE_MIRROR_TOPICS, 0, -1, 1, false, on_noted };
	int64_t noted_ms = meta_mirror_behind_since_ms(&r->view, &t->state), since_ms = behind_since_ms(r, t, noted_ms);

	if ((since_ms == 0) == (noted_ms == 0) && rk_max(since_ms - noted_ms, noted_ms - since_ms) <= PRECISION_MS)
		return;
	struct kp_update_mirror_topics_req *q = mirror_sync_update_request(r, &api, 1, TOPICS_PER_REQUEST);
	*SYNC_ADD(r, q->topics) = (struct kp_update_mirror_topics_req_topics){ .operation = KP_UPDATE_BEHIND,
		.name = t->name, .topic_id = t->id, .behind_since_ms = since_ms };
}

static bool
is_tracked(const struct sync_round *r, const struct sync_topic *t)
{
	const struct core_topic *local = t->ours ? core_topic_of(r->node->core, t->id) : NULL;

	if (local == NULL || !meta_mirror_read_only(t->state.state) || t->state.lagged || !mirror_sync_same_source(t))
		return false;
	return ((local->conf->cleanup_policy | t->source_retention.policy) & CONF_COMPACT) != 0
	    || meta_mirror_behind_since_ms(&r->view, &t->state) > 0;
}

void
mirror_sync_note_behind(struct sync_round *r)
{
	SYNC_TOPICS(t, r)
		if (r->pass == 0) {
			t->wanted = is_tracked(r, t);
			r->again |= t->wanted;
		} else if (t->wanted) {
			update_note(r, t);
		}
	if (r->again)
		mirror_sync_describe(r);
}
