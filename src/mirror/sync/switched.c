/* switched.c - tracks the offsets that groups committed here before a topic failed back or undid its stop.
 *
 * Nothing stored shows when an offset was committed. So the controller notes the switch, and all of the topic's offsets
 * count as stale until one round has compared every group. After that only the groups count whose offsets it could not
 * delete. The note is removed when none is left; until then, a new coordinator begins again. */
#include "src/meta/mirror/switched.h"
#include "src/coord/group/mirrored.h"
#include "src/mirror/sync/round.h"

enum { TOPICS_PER_REQUEST = 1000 };

/* Without a group, it stands for the complete round. */
static uint64_t
fingerprint(const struct sync_topic *t, const struct sync_group *g)
{
	uint64_t hash = rk_hash(&t->id, sizeof t->id, (uint64_t)t->switch_epoch);

	return g == NULL ? hash : rk_hash(g->name.at, (size_t)g->name.len, hash);
}

static bool
remembers(const struct sync_round *r, const struct sync_topic *t, const struct sync_group *g)
{
	return mirror_sync_memo_has(&r->mirror->stale_offsets, fingerprint(t, g));
}

bool
mirror_sync_predates_switch(const struct sync_round *r, const struct sync_topic *t, const struct sync_group *g)
{
	return t->switch_epoch > 0 && (!remembers(r, t, NULL) || remembers(r, t, g));
}

void
mirror_sync_find_switched(struct sync_round *r)
{
	const struct core_topic *local;
	uint64_t place = 0;

	while ((local = core_topic_from(r->node->core, &place)) != NULL) {
		int32_t epoch = local->mirror == NULL || !coord_was_writable(r->node->core, local->id) ? 0
		    : meta_mirror_switch_epoch(&r->view, rk_str_of(r->mirror->name), local->id);
		struct sync_topic *t = epoch == 0 ? NULL : mirror_sync_offsets_topic(r, SYNC_LOCAL, local->name);
		if (t == NULL)
			continue;
		t->switch_epoch = epoch;
		r->any_switched = true;
		r->mirror->searched_generation = 0;
		r->mirror->generation += !remembers(r, t, NULL);
	}
}

/* If the note stays, the next round asks again. */
static void
on_reviewed(struct sync_round *r, void *arg, const void *request, const void *response)
{
	(void)r, (void)arg, (void)request, (void)response;
}

void
mirror_sync_finish_switched(struct sync_round *r)
{
	static const struct sync_api api = { KP_UPDATE_MIRROR_TOPICS, 0, -1, 1, false, on_reviewed };
	struct sync_memo stale = { 0 };

	if (r->incomplete[r->phase] || r->coordinators_unstable)
		return;
	SYNC_EACH(g, r->groups)
		SYNC_EACH(o, g->offsets)
			if (g->failed && o->source.offset < 0 && mirror_sync_predates_switch(r, o->topic, g)) {
				*SYNC_ADD(r, stale) = fingerprint(o->topic, g);
				o->topic->has_stale_offsets = true;
			}
	SYNC_TOPICS(t, r) {
		if (t->switch_epoch == 0)
			continue;
		*SYNC_ADD(r, stale) = fingerprint(t, NULL);
		if (t->has_stale_offsets)
			continue;
		struct kp_update_mirror_topics_req *q = mirror_sync_update_request(r, &api, 1, TOPICS_PER_REQUEST);
		*SYNC_ADD(r, q->topics) = (struct kp_update_mirror_topics_req_topics){ .operation = KP_UPDATE_REVIEWED,
			.name = t->name, .topic_id = t->id, .boundary_epoch = t->switch_epoch };
	}
	mirror_sync_memo_keep(&r->mirror->stale_offsets, stale);
}
