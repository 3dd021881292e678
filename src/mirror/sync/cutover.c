/* cutover.c - decides whether topics can be stopped without losing a record or a committed offset.
 *
 * A topic starts as CAUGHT_UP and must pass every check: equal ends, no open transaction, no missing beginning, a
 * complete sync of the group offsets, and after that the same ends and partitions at the source. A topic that only lags
 * takes the other checks too, so that the command knows when it is worth making the source read-only. */
#include "base/logging/rare.h"
#include "protocol/gen/describe_groups.h"
#include "src/mirror/sync/round.h"

enum { GROUPS_PER_REQUEST = 100, NEAR_MS = 5000 /* a lag that ends soon after the source's writes do */ };

static void
behind(struct sync_topic *t, struct rk_str why)
{
	if (!t->blocked)
		t->message = why;
	t->verdict = KP_VERDICT_BEHIND;
	t->blocked = true;
}

static void
unknown(struct sync_topic *t, struct rk_str why)
{
	behind(t, why);
	t->records = -1;
}

static void
partition_behind(struct sync_round *r, struct sync_topic *t, const struct sync_partition *p, const char *why)
{
	if (!t->blocked)
		behind(t, mirror_sync_print(r, "Partition %d %s.", (int)(p - t->partitions.at), why));
}

static void
partition_lags(struct sync_round *r, struct sync_topic *t, const struct sync_partition *p, const char *why)
{
	if (!p->compared || p->lag_ms > NEAR_MS)
		partition_behind(r, t, p, why);
	else if (t->verdict != KP_VERDICT_BEHIND)
		t->message = mirror_sync_print(r, "Partition %d %s.", (int)(p - t->partitions.at), why);
	t->verdict = KP_VERDICT_BEHIND;
}

static bool
is_candidate(const struct sync_topic *t)
{
	return t->verdict == KP_VERDICT_CAUGHT_UP || (t->verdict == KP_VERDICT_BEHIND && !t->blocked);
}

static bool
responded(struct sync_round *r, struct sync_topic *t, const struct sync_partition *p)
{
	if (p->err != RK_OK && t->records >= 0) {
		RK_RARE("mirror: a cut-over gets no end offset from the source");
		unknown(t, mirror_sync_print(r, "The source did not return the end of partition %d: %s.",
		    (int)(p - t->partitions.at), rk_err_name(p->err)));
	}
	return p->err == RK_OK;
}

static void
query_candidates(struct sync_round *r, enum sync_query query)
{
	SYNC_TOPICS(t, r) {
		t->wanted = is_candidate(t);
		SYNC_EACH(p, t->partitions)
			p->asked = t->wanted;
	}
	mirror_sync_query(r, SYNC_SOURCE, query);
}

static bool
has_moved(const struct sync_round *r, const struct sync_topic *t)
{
	const struct core_topic *local = core_topic_of(r->node->core, t->id);

	return local != NULL && local->conf->mirror_read_only;
}

/* See retention.c. A stop would make the empty policy permanent, and a fail-back would copy it to the source. */
static bool
has_emptied_policy(const struct sync_round *r, const struct sync_topic *t)
{
	const struct core_topic *local = core_topic_of(r->node->core, t->id);

	return local != NULL && local->conf->mirror_keep_history && local->conf->cleanup_policy == 0
	    && t->source_retention.policy != 0;
}

void
mirror_sync_cutover_ends(struct sync_round *r)
{
	SYNC_TOPICS(t, r) {
		if (!t->reported || (!t->ours && (!t->started || t->verdict == KP_VERDICT_SKIPPED)))
			t->verdict = 0;
		else if (t->state.state == META_MIRROR_STOPPED && t->ours && has_moved(r, t))
			unknown(t, rk_lit("The stopped topic has mirror.read.only. If it has moved to another cluster, fail it back "
			    "first. Otherwise delete that config."));
		else if (t->state.state == META_MIRROR_STOPPED && t->ours)
			t->verdict = KP_VERDICT_STOPPED;
		else if (!r->listed)
			unknown(t, rk_lit("The source is not available."));
		else if (t->verdict == KP_VERDICT_REFUSED)
			unknown(t, t->message);
		else if (t->violation.len > 0)
			unknown(t, t->violation);
		else if (t->state.state == META_MIRROR_PAUSED)
			unknown(t, rk_lit("The topic is paused. Resume it first."));
		else if (t->state.state != META_MIRROR_MIRRORING || !t->ours)
			unknown(t, rk_lit("The topic is not mirrored yet."));
		else if (!mirror_sync_same_source(t))
			unknown(t, rk_lit("The source topic is missing or was created again."));
		else if (t->partitions.len != t->local_partitions)
			unknown(t, rk_lit("The source topic has a different number of partitions."));
		else if (t->unsynced)
			unknown(t, rk_lit("The topic's configs are not synced yet. Check that this cluster has an active controller."));
		else if (!t->has_configs && !t->configs_denied && r->conf->sync_topic_configs_enabled)
			unknown(t, rk_lit("The source did not return the topic's configs. Resolve the problem that --describe lists."));
		else if (has_emptied_policy(r, t))
			unknown(t, rk_lit("Its cleanup.policy is empty because of " META_MIRROR_KEEP_HISTORY ", and would stay so. Add "
			    "cleanup.policy to the mirror's topic.properties.exclude, set it here to the source's value, and remove the "
			    "exclusion again. This can delete older records; check the retention first. Or delete "
			    META_MIRROR_KEEP_HISTORY ", which deletes the older records."));
		else
			t->verdict = KP_VERDICT_CAUGHT_UP;
	}
	query_candidates(r, SYNC_END);
	mirror_sync_describe(r);
}

static void
compare_local(struct sync_round *r, struct sync_topic *t, const struct sync_partition *p)
{
	if (!p->described) {
		RK_RARE("mirror: a cut-over finds no local leader");
		partition_behind(r, t, p, "has no available leader here");
		t->records = -1;
		return;
	}
	if (p->failed) {
		partition_behind(r, t, p, "has failed; see --describe");
	} else if (p->high_watermark != p->end) {
		RK_RARE("mirror: a cut-over finds records missing");
		partition_lags(r, t, p, "does not end at the source's offset yet");
	} else if (!p->compared || !p->settled) {
		RK_RARE("mirror: a cut-over finds a partition not yet replicated");
		partition_lags(r, t, p, "is not yet compared with the source and replicated");
	}
	if (t->records >= 0)
		t->records += rk_min(rk_max(p->end - p->high_watermark, 0), INT64_MAX - t->records);
}

void
mirror_sync_cutover_lag(struct sync_round *r)
{
	SYNC_TOPICS(t, r)
		SYNC_EACH(p, t->partitions)
			if (p->asked && responded(r, t, p)) {
				p->end = p->offset;
				compare_local(r, t, p);
			}
	query_candidates(r, SYNC_STABLE_END);
}

void
mirror_sync_cutover_transactions(struct sync_round *r)
{
	SYNC_TOPICS(t, r)
		SYNC_EACH(p, t->partitions)
			if (p->asked && responded(r, t, p) && p->offset != p->end) {
				RK_RARE("mirror: a cut-over finds an open transaction or a new record");
				partition_lags(r, t, p, p->offset < p->end ? "has an open transaction at the source"
									   : "is still being written at the source");
			} else if (p->asked && p->err == RK_OK && p->unstable && t->verdict == KP_VERDICT_CAUGHT_UP) {
				/* A source can forget a transaction whose records it has deleted, and still commit it. */
				partition_lags(r, t, p, "has an open transaction here, but not at the source. If --describe shows no "
				    "problem after a minute, --pause and --resume the topic");
			}
	query_candidates(r, SYNC_START);
}

/* The clusters delete expired segments at different times, so the source is asked for its first unexpired record. */
void
mirror_sync_cutover_starts(struct sync_round *r)
{
	SYNC_TOPICS(t, r) {
		const struct sync_retention *kept = &t->source_retention;
		SYNC_EACH(p, t->partitions) {
			bool known = p->asked && responded(r, t, p);
			p->source_start = known ? p->offset : p->start;
			p->asked = p->source_start < p->start && (kept->policy & CONF_DELETE) != 0 && kept->ms >= 0;
			p->offset = rk_max(rk_wall(r->node->env) - rk_max(kept->ms, 0), 0);
		}
	}
	mirror_sync_query(r, SYNC_SOURCE, SYNC_TIME);
}

static void
check_beginning(struct sync_round *r, struct sync_topic *t)
{
	SYNC_EACH(p, t->partitions) {
		if (p->asked && responded(r, t, p))
			p->source_start = p->offset < 0 ? p->start : rk_max(p->offset, p->source_start);
		t->older_records += rk_min(rk_max(p->start - p->source_start, 0), INT64_MAX - t->older_records);
	}
	if (t->older_records > 0 && !mirror_sync_request_of(r)->accept_loss)
		behind(t, mirror_sync_print(r, "The copy lacks its beginning: %" PRId64 " older records exist only at the source. "
		    "Delete the topic here to copy it again, or add --accept-loss to leave them there.", t->older_records));
}

/* A record that was appended before the source became read-only can still be committed and acknowledged. */
void
mirror_sync_cutover_expired(struct sync_round *r)
{
	SYNC_TOPICS(t, r) {
		if (is_candidate(t))
			check_beginning(r, t);
		SYNC_EACH(p, t->partitions)
			p->asked = is_candidate(t) && t->access == KP_ACCESS_READ_ONLY;
	}
	mirror_sync_query(r, SYNC_SOURCE, SYNC_LOG_END);
}

void
mirror_sync_cutover_uncommitted(struct sync_round *r)
{
	SYNC_TOPICS(t, r)
		SYNC_EACH(p, t->partitions)
			if (p->asked && responded(r, t, p) && p->offset != p->end)
				partition_lags(r, t, p, "has records at the source that are not committed yet");
}

static void
check_state(struct sync_round *r, struct rk_str group, struct rk_str state)
{
	if (rk_str_is(state, "Empty") || rk_str_is(state, "Dead"))
		return;
	r->incomplete[r->phase] |= mirror_sync_report(r)->listed == SYNC_PROBLEMS_MAX; /* the command would not see it */
	mirror_sync_problem(r, KP_PROBLEM_ACTIVE_AT_SOURCE, group, "The group still has members at the source. Stop them, "
	    "or they may read records that the group reads again here.");
}

static void
on_groups(struct sync_round *r, void *arg, const void *request, const void *response)
{
	const struct kp_describe_groups_res *res = response;

	(void)arg, (void)request;
	SYNC_EACH(from, res->groups) {
		struct sync_group *g = mirror_sync_group(r, from->group_id);
		if (from->error_code != 0)
			mirror_sync_error(r, KP_PROBLEM_OFFSETS, from->group_id, "describe the group at the source",
			    rk_err_of_wire(from->error_code));
		else if (g != NULL)
			g->state = mirror_sync_copy(r, from->group_state);
	}
}

/* Before Kafka 2.6, ListGroups has no states. They are read before the offsets, as members commit on leaving. */
void
mirror_sync_cutover_groups(struct sync_round *r)
{
	static const struct sync_api api = { KP_DESCRIBE_GROUPS, 0, 5, 8, false, on_groups };

	SYNC_EACH(g, r->groups) {
		if (g->state.len > 0)
			continue;
		struct kp_describe_groups_req *q = mirror_sync_batch(r, SYNC_SOURCE, g->broker, &api, 1, GROUPS_PER_REQUEST);
		*SYNC_ADD(r, q->groups) = g->name;
	}
}

/* Members that died count until their sessions expire, so members are no evidence that the group has moved here. */
static void
check_refused(struct sync_round *r, const struct sync_group *g)
{
	SYNC_EACH(o, g->offsets)
		if (is_candidate(o->topic) && o->local.offset != o->source.offset)
			behind(o->topic, mirror_sync_print(r, "Group %.*s has members in this cluster, so its offset in partition %" PRId32
			    " is %" PRId64 " instead of %" PRId64 ". Stop them and wait for their sessions to expire, or add the group to "
			    "groups.exclude if it has moved here.", SYNC_TEXT(g->name), o->partition, o->local.offset, o->source.offset));
}

void
mirror_sync_cutover_recheck(struct sync_round *r)
{
	SYNC_EACH(g, r->groups) {
		if (g->relevant && g->state.len > 0)
			check_state(r, g->name, g->state);
		if (g->has_members_here)
			check_refused(r, g);
		struct rk_str why = mirror_sync_group_obstacle(r, g);
		SYNC_EACH(o, g->offsets)
			if (why.len > 0 && is_candidate(o->topic))
				behind(o->topic, why);
	}
	/* Keeping them skips the records of a replay. Deleting them skips records if the group was only cleaned up. */
	SYNC_TOPICS(t, r)
		if (t->doubted.len > 0 && is_candidate(t) && !mirror_sync_request_of(r)->accept_loss)
			behind(t, mirror_sync_print(r, "Group %.*s has offsets of this topic that the source no longer has, and has "
			    "been used in this cluster. For a replay, delete them here too. To keep them, add the group to "
			    "groups.exclude, or add --accept-loss.", SYNC_TEXT(t->doubted)));
	query_candidates(r, SYNC_END);
	mirror_sync_refresh(r);
	mirror_sync_describe(r);
}

void
mirror_sync_cutover_verdicts(struct sync_round *r)
{
	bool synced = !r->incomplete[SYNC_OFFSETS] && !(r->coordinators_unstable && r->conf->sync_group_offsets_enabled);

	SYNC_TOPICS(t, r) {
		if (!is_candidate(t))
			continue;
		t->records = 0;
		SYNC_EACH(p, t->partitions) {
			if (!responded(r, t, p))
				continue;
			if (p->offset != p->end) {
				RK_RARE("mirror: the source is written during a cut-over");
				partition_lags(r, t, p, "is still being written at the source");
			}
			p->end = p->offset;
			compare_local(r, t, p);
		}
		if (!t->unchanged) {
			unknown(t, rk_lit("The source topic changed during the check."));
		} else if (!synced || t->offsets_skipped) {
			RK_RARE("mirror: a cut-over cannot sync all offsets");
			behind(t, rk_lit("Not all group offsets could be synced."));
		}
		rk_assert(t->verdict != KP_VERDICT_CAUGHT_UP || (t->records == 0 && !t->blocked));
	}
}
