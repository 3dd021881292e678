/* switched.c - tracks the offsets that groups committed here before a topic failed back or undid its stop.
 *
 * Nothing stored shows when an offset was committed. So the controller notes the switch, and all of the topic's offsets
 * count as stale until one round has compared every group. Until its log is compared, a group with such an offset can
 * still read records that will be dropped, so its next commits are stale too. An offset that could not be deleted or
 * lowered by then stays stale while none of the group's offsets moves. Digests of these groups replace the note, for
 * the next coordinator. So do those of groups that have inherited copies, but are not synced. */
#include "protocol/history.h"
#include "src/meta/mirror/switched.h"
#include "src/coord/group/mirrored.h"
#include "src/mirror/sync/round.h"

enum { ITEMS_PER_REQUEST = 1000 };
enum { NAMES_MAX = META_MIRROR_STALE_GROUPS_MAX / 2 }; /* the rest of the list is for the groups that are synced */

static uint64_t
round_key(const struct sync_topic *t)
{
	return rk_hash(&t->id, sizeof t->id, (uint64_t)t->switch_epoch);
}

/* This coordinator knows the topic's stale offsets, which is more exact than the stored digests. */
static uint64_t
known_key(const struct sync_topic *t)
{
	return rk_hash(&t->id, sizeof t->id, UINT64_MAX);
}

/* Without may_move, it matches only the offsets that the group has now. */
static uint64_t
offset_key(const struct sync_group *g, const struct sync_topic *t, int32_t partition, bool may_move)
{
	uint64_t numbers[] = { (uint64_t)partition, may_move ? round_key(t) : g->local_fingerprint };

	return rk_hash(g->name.at, (size_t)g->name.len, rk_hash(numbers, sizeof numbers, rk_hash(&t->id, sizeof t->id, 0)));
}

/* It is stored, so a change of it, or of the fingerprint, forgets the groups of earlier releases. */
static int64_t
group_digest(const struct sync_group *g)
{
	return 1 + (int64_t)(g->local_fingerprint >> 16);
}

/* Stored too, for a group whose inherited copies have not become its own offsets yet. */
static int64_t
name_digest(const struct sync_group *g)
{
	return 1 + (int64_t)(rk_hash(g->name.at, (size_t)g->name.len, 1) >> 16);
}

static bool
remembers(const struct sync_round *r, uint64_t key)
{
	return mirror_sync_memo_has(&r->mirror->stale_offsets, key);
}

static bool
is_any_offset_stale(const struct sync_round *r, const struct sync_group *g, const struct sync_topic *t,
    int32_t partition)
{
	return t->switch_epoch > 0 && (!remembers(r, round_key(t)) || remembers(r, offset_key(g, t, partition, true)));
}

static bool
is_noted(const struct sync_topic *t, int64_t digest)
{
	return t->noted_groups.len > 0
	    && bsearch(&digest, t->noted_groups.at, (size_t)t->noted_groups.len, sizeof digest, rk_by_i64) != NULL;
}

bool
mirror_sync_predates_switch(const struct sync_round *r, const struct sync_group *g, const struct sync_topic *t,
    int32_t partition)
{
	return is_any_offset_stale(r, g, t, partition) || remembers(r, offset_key(g, t, partition, false))
	    || (!remembers(r, known_key(t)) && is_noted(t, group_digest(g)));
}

static int32_t
fail_back_epoch(const struct sync_topic *t)
{
	return t->state.fail_back_epoch ?: t->noted_fail_back;
}

/* The topic may have failed back since this round began. */
bool
mirror_sync_is_inherited(const struct sync_round *r, const struct sync_group *g, const struct sync_topic *t,
    const struct sync_row *row)
{
	if (row->origin != KP_ORIGIN_COPY || fail_back_epoch(t) == 0 || row->commit.epoch >= fail_back_epoch(t))
		return false;
	if (is_noted(t, name_digest(g)) || is_noted(t, META_MIRROR_ANY_GROUP))
		return true;
	if (t->state.fail_back_epoch == 0 && t->noted_groups.len > 0) /* the review came before the stop */
		return false;
	return t->switch_epoch > 0 || meta_mirror_switch_epoch(&r->view, rk_str_of(r->mirror->name), t->id) > 0;
}

void
mirror_sync_find_switched(struct sync_round *r)
{
	const struct core_topic *local;
	struct rk_str mirror = rk_str_of(r->mirror->name);
	uint64_t place = 0;

	r->any_switched = r->mirror->stale_offsets.len > 0;
	while ((local = core_topic_from(r->node->core, &place)) != NULL) {
		if (local->mirror == NULL || !coord_was_writable(r->node->core, local->id))
			continue;
		int32_t epoch = meta_mirror_switch_epoch(&r->view, mirror, local->id);
		int64_t digest = meta_mirror_stale_group(&r->view, mirror, local->id, 0);
		struct sync_topic *t = epoch == 0 && digest == 0 ? NULL : mirror_sync_offsets_topic(r, SYNC_LOCAL, local->name);
		if (t == NULL)
			continue;
		for (; digest != 0; digest = meta_mirror_stale_group(&r->view, mirror, local->id, t->noted_groups.len))
			*SYNC_ADD(r, t->noted_groups) = digest;
		t->switch_epoch = epoch;
		t->noted_fail_back = meta_mirror_stale_fail_back(&r->view, mirror, local->id);
		r->any_switched = true;
		r->any_failed_back |= fail_back_epoch(t) > 0;
		r->mirror->generation += !remembers(r, round_key(t));
	}
	if (r->any_switched)
		r->mirror->searched_generation = 0;
}

/* A truncation before the latest stop belongs to an earlier switch. */
static int64_t
undone_from(struct sync_round *r, const struct sync_offset *o)
{
	struct kp_partition_record p;

	if ((o->local.epoch >= 0 && o->local.epoch < o->topic->state.undo_epoch)
	    || !meta_partition(&r->view, o->topic->id, o->partition, &r->arena, &p) || p.truncation_epoch == 0
	    || kp_history_promoted(p.truncation_epoch, p.leader_epoch))
		return INT64_MAX;
	return p.truncation_offset;
}

/* Whether the offset may name records that the fail-back has dropped, rather than those of an undone stop. */
static bool
is_from_fail_back(const struct sync_offset *o)
{
	const struct sync_topic *t = o->topic;

	return t->state.undo_epoch == 0
	    || (t->noted_fail_back > 0 && o->local.epoch < t->noted_fail_back && (o->copied || o->local.epoch >= 0));
}

static void
lower(struct sync_round *r, struct sync_group *g, struct sync_offset *o)
{
	struct sync_topic *t = o->topic;
	struct sync_partition *p = o->partition < t->partitions.len ? &t->partitions.at[o->partition] : NULL;

	o->source = o->local;
	if (p == NULL || !t->unchanged || !p->compared) {
		g->failed = t->offsets_skipped = true;
	} else if (r->pass == 0) {
		p->asked |= is_from_fail_back(o);
		p->epoch = fail_back_epoch(t) - 1;
		r->again = true;
	} else if (p->asked && p->err != RK_OK) {
		o->copied = false; /* so that it is not written */
		g->failed = true;
		mirror_sync_error(r, KP_PROBLEM_OFFSETS, g->name, "find where the two logs diverged", p->err);
	} else {
		int64_t shared_end = p->asked && is_from_fail_back(o) ? p->offset : undone_from(r, o);
		if (shared_end < o->local.offset)
			o->source = (struct sync_commit){ shared_end, -1, o->local.metadata };
	}
}

/* The source has other records at the dropped offsets, and a group that only this cluster has must not skip them. */
void
mirror_sync_lower_offsets(struct sync_round *r)
{
	SYNC_TOPICS(t, r)
		SYNC_EACH(p, t->partitions)
			p->asked &= r->pass > 0;
	SYNC_EACH(g, r->groups)
		SYNC_EACH(o, g->offsets)
			if (o->own)
				lower(r, g, o);
	if (r->again)
		mirror_sync_query(r, SYNC_SOURCE, SYNC_EPOCH_END);
}

/* If the note stays, the next round asks again. */
static void
on_reviewed(struct sync_round *r, void *arg, const void *request, const void *response)
{
	(void)r, (void)arg, (void)request, (void)response;
}

static void
send_reviewed(struct sync_round *r, const struct sync_topic *t, int32_t epoch, int64_t *digests, int32_t count)
{
	static const struct sync_api api = { KP_UPDATE_MIRROR_TOPICS, 0, -1, 1, false, on_reviewed };
	struct kp_update_mirror_topics_req *q = mirror_sync_update_request(r, &api, 1 + count, ITEMS_PER_REQUEST);

	if (count > 0)
		qsort(digests, (size_t)count, sizeof *digests, rk_by_i64);
	*SYNC_ADD(r, q->topics) = (struct kp_update_mirror_topics_req_topics){ .operation = KP_UPDATE_REVIEWED,
		.name = t->name, .topic_id = t->id, .boundary_epoch = epoch, .stale_groups = { digests, count } };
}

/* A group has at most two digests, and they are adjacent. */
static void
note(struct sync_round *r, struct sync_topic *t, int64_t digest)
{
	for (int32_t i = (int32_t)rk_max(t->stale_groups.len - 2, 0); i < t->stale_groups.len; i++)
		if (t->stale_groups.at[i] == digest)
			return;
	*SYNC_ADD(r, t->stale_groups) = digest;
}

void
mirror_sync_defer_review(struct sync_round *r, const struct sync_group *g, struct sync_topic *t)
{
	note(r, t, t->stale_groups.len < NAMES_MAX ? name_digest(g) : META_MIRROR_ANY_GROUP);
}

/* A name that stayed in the list would make this mirror's later copies count as inherited. */
static void
shorten_list(struct sync_round *r, struct sync_topic *t)
{
	bool any = is_noted(t, META_MIRROR_ANY_GROUP);
	int32_t count = 0;

	for (int32_t i = 0; i < t->stale_groups.len; i++) {
		int64_t digest = t->stale_groups.at[i];
		if (digest == META_MIRROR_ANY_GROUP)
			return;
		if (any || is_noted(t, digest))
			t->stale_groups.at[count++] = digest;
	}
	if (count > 0 && (any || count < t->noted_groups.len))
		send_reviewed(r, t, -1, t->stale_groups.at, count);
}

static void
end_review(struct sync_round *r, struct sync_topic *t)
{
	if (!r->conf->sync_group_offsets_enabled && fail_back_epoch(t) > 0) /* this round has seen no group */
		note(r, t, META_MIRROR_ANY_GROUP);
	if (t->switch_unfinished)
		return;
	if (t->switch_epoch > 0)
		send_reviewed(r, t, t->switch_epoch, t->stale_groups.at, t->stale_groups.len);
	else if (t->stale_groups.len == 0)
		send_reviewed(r, t, 0, t->noted_groups.at, 1);
	else
		shorten_list(r, t);
}

void
mirror_sync_finish_switched(struct sync_round *r)
{
	struct sync_memo stale = { 0 };

	if (r->incomplete[r->phase] || r->coordinators_unstable)
		return;
	SYNC_EACH(g, r->groups)
		SYNC_EACH(o, g->offsets) {
			struct sync_topic *t = o->topic;
			bool inherited = o->own && o->copied;
			if (!g->failed || (o->source.offset >= 0 && !o->own)
			    || !(inherited || mirror_sync_predates_switch(r, g, t, o->partition)))
				continue;
			bool compared = o->partition < t->partitions.len ? t->partitions.at[o->partition].compared : t->unchanged;
			bool may_move = !compared && is_any_offset_stale(r, g, t, o->partition);
			*SYNC_ADD(r, stale) = offset_key(g, t, o->partition, may_move);
			note(r, t, group_digest(g));
			if (inherited)
				note(r, t, name_digest(g));
			t->switch_unfinished |= may_move || t->stale_groups.len > META_MIRROR_STALE_GROUPS_MAX;
		}
	SYNC_TOPICS(t, r) {
		if (t->switch_epoch == 0 && t->noted_groups.len == 0)
			continue;
		*SYNC_ADD(r, stale) = round_key(t);
		*SYNC_ADD(r, stale) = known_key(t);
		end_review(r, t);
	}
	mirror_sync_memo_keep(&r->mirror->stale_offsets, stale);
}
