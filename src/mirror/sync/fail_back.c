/* fail_back.c - works out what a fail-back would drop or change, and decides whether it may happen.
 *
 * The source and the local leader are asked in turn where an epoch ends, starting below the boundary. Each returns its
 * highest epoch that is not above the requested one. When both name the same epoch, the lower end is the divergence.
 *
 * An election at the source can drop its uncommitted records, so the divergence must not be above its high watermark.
 * That is read first, because a later one may count other records. */
#include "base/logging/rare.h"
#include "protocol/gen/list_offsets.h"
#include "src/mirror/sync/round.h"

enum { PASSES_MAX = 200, TOPIC_RESOURCE = 2, PER_REQUEST = 2000, EARLIEST = -2, AS_DEBUGGER = -2 };
enum { LOCAL_END, SOURCE_END, FIRST_EPOCH_END }; /* the result that each pass takes */

/* Takes the result of the previous query. */
static enum rk_err
narrow(const struct sync_topic *t, struct sync_partition *p, uint32_t pass)
{
	if (p->err != RK_OK)
		return p->err;
	if (pass == LOCAL_END) {
		p->end = p->shared_end = p->offset;
		p->asked = p->end > 0 && !t->previewed;
		return RK_OK;
	}
	if (pass == SOURCE_END) {
		p->source_committed = p->offset;
		p->epoch = p->shared_epoch = t->origin.boundary_epoch - 1;
		return RK_OK;
	}
	if (p->epoch < 0 || p->epoch > p->shared_epoch || pass > PASSES_MAX)
		return RK_UNKNOWN_LEADER_EPOCH;
	p->shared_end = rk_min(p->shared_end, p->offset);
	p->asked = p->shared_end > 0 && (pass == FIRST_EPOCH_END || p->epoch != p->shared_epoch);
	p->shared_epoch = p->epoch;
	return p->asked || p->shared_end <= p->source_committed ? RK_OK : RK_NOT_ENOUGH_REPLICAS;
}

/* True if the topic needs another query. */
static bool
narrow_topic(struct sync_round *r, struct sync_topic *t)
{
	bool more = false;

	for (int32_t i = 0; i < t->partitions.len; i++) {
		struct sync_partition *p = &t->partitions.at[i];
		p->asked &= t->verdict == KP_VERDICT_FAIL_BACK && t->reported;
		if (!p->asked)
			continue;
		struct sync_leadership local = mirror_sync_leadership(r, t->id, i);
		enum rk_err err = !local.exists ? RK_UNKNOWN_TOPIC_OR_PARTITION : narrow(t, p, r->pass);
		if (err != RK_OK) {
			mirror_sync_error(r, KP_PROBLEM_TOPIC, t->name, err == RK_NOT_ENOUGH_REPLICAS
			    ? "confirm that the source has committed the records that it copied" : "find where the two logs diverge", err);
			p->asked = false;
			t->records = -1;
		} else if (!p->asked && t->records >= 0) {
			t->records += p->end - p->shared_end;
		} else if (r->pass >= FIRST_EPOCH_END) {
			p->epoch = (int32_t)rk_min(p->epoch, local.epoch); /* a leader rejects a later epoch */
		}
		more |= p->asked;
	}
	return more;
}

void
mirror_sync_find_divergence(struct sync_round *r)
{
	SYNC_TOPICS(t, r)
		r->again |= narrow_topic(r, t);
	if (r->again && r->pass == LOCAL_END)
		mirror_sync_query(r, SYNC_SOURCE, SYNC_END);
	else if (r->again)
		mirror_sync_query(r, r->pass % 2 == 1 ? SYNC_SOURCE : SYNC_LOCAL, SYNC_EPOCH_END);
}

static bool
is_candidate(const struct sync_topic *t)
{
	return t->verdict == KP_VERDICT_FAIL_BACK && t->reported && t->records >= 0;
}

/* The source's start is read last, so that it is as recent as possible. */
void
mirror_sync_compare_starts(struct sync_round *r)
{
	SYNC_TOPICS(t, r)
		for (int32_t i = 0; i < t->partitions.len; i++) {
			struct sync_partition *p = &t->partitions.at[i];
			if (r->pass > 0 && p->asked && p->err != RK_OK) {
				mirror_sync_error(r, KP_PROBLEM_TOPIC, t->name, "find where the two logs start", p->err);
				t->records = -1;
			} else if (r->pass > 0 && p->asked) {
				*(r->pass == 1 ? &p->start : &p->source_start) = p->offset;
			}
			p->asked = r->pass < 2 && is_candidate(t) && i < t->local_partitions;
			r->again |= p->asked;
		}
	mirror_sync_query(r, r->pass == 0 ? SYNC_LOCAL : SYNC_SOURCE, SYNC_START);
}

static void
on_follower_starts(struct sync_round *r, void *arg, const void *request, const void *response)
{
	const struct kp_list_offsets_res *res = response;

	(void)arg, (void)request;
	SYNC_EACH(from, res->topics) {
		struct sync_topic *t = mirror_sync_topic(r, from->name);
		SYNC_EACH(p, from->partitions)
			if (t != NULL && p->error_code == 0 && p->partition_index >= 0 && p->partition_index < t->partitions.len)
				t->doubtful_followers -= p->offset >= 0 && p->offset <= t->partitions.at[p->partition_index].start;
	}
}

static void
ask_follower(struct sync_round *r, int32_t broker, struct rk_str name, int32_t index)
{
	static const struct sync_api api = { KP_LIST_OFFSETS, 4, 7, 8, true, on_follower_starts };
	struct kp_list_offsets_req *q = mirror_sync_batch(r, SYNC_SOURCE, broker, &api, 1, PER_REQUEST);

	q->replica_id = AS_DEBUGGER;
	if (q->topics.len == 0 || SYNC_LAST(q->topics).name.at != name.at)
		SYNC_ADD(r, q->topics)->name = name;
	*SYNC_ADD(r, SYNC_LAST(q->topics).partitions) = (struct kp_list_offsets_req_topics_partitions){ index, -1,
		.timestamp = EARLIEST };
}

/* The source's leader may have missed a deletion. The next one would then have this cluster delete its history. */
void
mirror_sync_ask_followers(struct sync_round *r)
{
	SYNC_TOPICS(t, r)
		SYNC_EACH(p, t->partitions) {
			if (!is_candidate(t) || t->undoes || p->start >= p->shared_end)
				continue;
			t->doubtful_followers += p->followers.len;
			SYNC_EACH(broker, p->followers)
				if (*broker >= 0)
					ask_follower(r, *broker, t->source_name, (int32_t)(p - t->partitions.at));
		}
}

/* --- the decision */

const struct kp_sync_mirror_req *
mirror_sync_request_of(const struct sync_round *r)
{
	static const struct kp_sync_mirror_req none;

	return r->waiter != NULL ? r->waiter->call.req : &none;
}

static void
add_change(struct sync_round *r, struct sync_topic *t, struct rk_str text)
{
	*SYNC_ADD(r, t->changes) = text;
}

static bool
equals_default(const struct sync_round *r, struct rk_str key, struct rk_str value)
{
	struct conf_topic applied = r->defaults;

	return value.len >= 0 && conf_topic_apply(&applied, key, value) == RK_OK && conf_topic_eq(&applied, &r->defaults);
}

static void
list_changes(struct sync_round *r, struct sync_topic *t)
{
	struct rk_str old;

	if (t->partitions.len > t->local_partitions)
		add_change(r, t, mirror_sync_print(r, "The number of partitions grows from %" PRId32 " to %" PRId32 ".",
		    t->local_partitions, t->partitions.len));
	SYNC_EACH(c, t->update.configs) {
		if (!meta_config(&r->view, TOPIC_RESOURCE, t->name, c->name, &old)) {
			if (equals_default(r, c->name, c->value))
				continue;
			old = rk_lit("the default");
		}
		struct rk_str value = c->value.len < 0 ? rk_lit("the default") : c->value.len == 0 ? rk_lit("empty") : c->value;
		add_change(r, t, mirror_sync_print(r, "%.*s changes from %.*s to %.*s.", SYNC_TEXT(c->name), SYNC_TEXT(old),
		    SYNC_TEXT(value)));
	}
}

/* The source has deleted the place where the logs meet, so the leader can keep none of the shared records. */
static bool
is_cut_off(const struct sync_topic *t, const struct sync_partition *p)
{
	bool diverged = p->shared_end < p->end && !t->undoes;

	return p->start < p->shared_end && (diverged ? p->source_start >= p->shared_end : p->source_start > p->shared_end);
}

/* Counts the offsets below the divergence that only this cluster still has. */
static int64_t
count_older(const struct sync_topic *t, bool only_cut_off)
{
	int64_t sum = 0;

	SYNC_EACH(p, t->partitions)
		if (!only_cut_off || is_cut_off(t, p))
			sum += rk_max(rk_min(p->source_start, p->shared_end) - p->start, 0);
	return sum;
}

/* The source reports no divergence below its log start, so it may never have had any record of such a partition. */
static int64_t
count_unconfirmed(const struct sync_topic *t)
{
	return t->undoes || t->previewed ? 0 : count_older(t, true);
}

/* A fail-back keeps the history, unless the source is known to keep as much. A topic whose stop is undone follows its
 * source as it did before. */
static bool
keeps_history(const struct sync_round *r, const struct sync_topic *t, const struct conf_topic *local)
{
	bool keeps_more = count_older(t, false) > 0 || t->doubtful_followers > 0
	    || r->barrier[SYNC_SOURCE].state == SYNC_BARRIER_IMPOSSIBLE
	    || mirror_sync_expires_sooner(t->source_retention, mirror_sync_retention_of(local));

	return local->mirror_keep_history || (keeps_more && !t->undoes);
}

/* What would be lost in addition to the diverged records of a fail-back. Empty: nothing. */
static struct rk_str
further_loss(struct sync_round *r, const struct sync_topic *t, const struct conf_topic *local)
{
	struct sync_retention now = mirror_sync_retention_of(local), next = mirror_sync_next_retention(r, t, local);

	if (count_unconfirmed(t) > 0)
		return mirror_sync_print(r, "drop %" PRId64 " records that may never have reached the source", count_unconfirmed(t));
	if (t->older_records > 0)
		return mirror_sync_print(r, "drop %" PRId64 " older records, which the source has deleted or never received",
		    t->older_records);
	if ((next.policy & ~now.policy) != 0)
		return rk_lit("copy a cleanup.policy that removes records which this cluster keeps");
	if (mirror_sync_expires_sooner(next, now))
		return rk_lit("shorten the retention");
	if (t->undoes && t->records > 0)
		return mirror_sync_print(r, "drop %" PRId64 " records that were written here since the stop", t->records);
	return rk_str_of(t->skips_records ? "leave out the source's earlier records, as start.position does" : "");
}

/* Once the end of the copy is deleted here, the local log may start beyond source records that were never copied. A
 * copy that was still empty at its start.position looks the same, so the operator decides about such a mirror. */
static bool
refuse_lost_copy(struct sync_round *r, struct sync_topic *t)
{
	for (int32_t i = 0; i < t->local_partitions; i++) {
		const struct sync_partition *p = &t->partitions.at[i];
		if (p->start < p->shared_end || p->start <= p->source_start)
			continue;
		if (r->conf->start_timestamp != CONF_MIRROR_EARLIEST) {
			add_change(r, t, mirror_sync_print(r, "Partition %" PRId32 " has no copied record, and continues at offset %" PRId64
			    ".", i, p->start));
			t->skips_records = true;
			continue;
		}
		mirror_sync_refuse(r, t, mirror_sync_print(r, "The stop cannot be undone: this cluster has no copied "
		    "record of partition %" PRId32 ", so the source's records below offset %" PRId64 " would be missing. The "
		    "records written since the stop exist only here. Read them if you need them, delete the topic here, and use "
		    "--start with its name to copy it in full.", i, p->start));
		return true;
	}
	return false;
}

static void
decide(struct sync_round *r, struct sync_topic *t, const struct conf_topic *local)
{
	const struct kp_sync_mirror_req *q = mirror_sync_request_of(r);
	const char *action = t->undoes ? "Undoing the stop" : "A fail-back";
	bool keeps = keeps_history(r, t, local);
	int64_t unconfirmed = count_unconfirmed(t);

	if (mirror_sync_may_be_stale(r)) {
		mirror_sync_error(r, KP_PROBLEM_TOPIC, t->name, "confirm the metadata with the controllers of both clusters",
		    RK_REQUEST_TIMED_OUT);
		t->records = -1;
		return;
	}
	if (t->undoes && refuse_lost_copy(r, t))
		return;
	if ((local->cleanup_policy & CONF_COMPACT) != 0 && t->records > 0)
		add_change(r, t, rk_lit("Compaction may have removed the earlier values of these records' keys. Their partitions "
		    "keep all records and fail as diverged, until --recover --accept-loss copies them again."));
	if (unconfirmed > 0)
		add_change(r, t, mirror_sync_print(r, "The source has deleted the place where the logs meet, so %" PRId64 " of "
		    "these records may never have reached it.", unconfirmed));
	if (keeps) {
		mirror_sync_hold_retention(r, t, local);
		add_change(r, t, rk_lit("It keeps its older records and its longer retention, because " META_MIRROR_KEEP_HISTORY
		    " is set to true. Delete that config to follow the source's deletions."));
	}
	t->older_records = count_older(t, keeps || !r->conf->sync_log_start_enabled) - unconfirmed;
	t->records += unconfirmed;
	list_changes(r, t);
	/* The config is not deleted for the user, because nothing shows that it was this mirror's stop that set it. A
	 * previewed source is not stopped yet, and its stop deletes the config. */
	if (t->source_read_only && !t->previewed)
		add_change(r, t, mirror_sync_print(r, "The source topic has " META_MIRROR_READ_ONLY ", so neither cluster will "
		    "accept records. Unless it has moved to a third cluster, run this at the source afterwards: rookery-configs "
		    "--alter --topic %.*s --delete-config " META_MIRROR_READ_ONLY, SYNC_TEXT(t->source_name)));
	struct rk_str loss = further_loss(r, t, local);
	if (loss.len > 0 && !q->accept_loss) {
		mirror_sync_refuse(r, t, mirror_sync_print(r, "%s would %s. Read the records if you need them, and add "
		    "--accept-loss for this topic.", action, loss.at));
		return;
	}
	rk_assert(t->older_records + unconfirmed == 0 || q->accept_loss);
	if (r->mode == KP_SYNC_FAIL_BACK && r->waiter != NULL && t->undoes == q->undo_stop
	    && mirror_sync_within_announced(r, t, local))
		t->update.operation = t->undoes ? KP_UPDATE_UNDO_STOP : keeps ? KP_UPDATE_FAIL_BACK_KEEPING : KP_UPDATE_FAIL_BACK;
}

/* The verdict rests on the topic's state from before the barrier. */
static void
confirm_undone(struct sync_round *r, struct sync_topic *t, const struct core_topic *local)
{
	if (!mirror_sync_may_be_stale(r) && local->mirror != NULL && meta_mirror_read_only(local->mirror->state))
		return;
	mirror_sync_error(r, KP_PROBLEM_TOPIC, t->name, "confirm with the controllers that the topic is mirrored",
	    RK_REQUEST_TIMED_OUT);
	t->verdict = KP_VERDICT_FAIL_BACK;
	t->records = -1;
	t->update.operation = 0;
}

void
mirror_sync_decide_fail_backs(struct sync_round *r)
{
	SYNC_TOPICS(t, r) {
		const struct core_topic *local = core_topic_of(r->node->core, t->id);
		if (local == NULL || !t->reported)
			continue;
		if (t->verdict == KP_VERDICT_FAIL_BACK && !t->undoes && mirror_sync_request_of(r)->undo_stop)
			mirror_sync_refuse(r, t, rk_lit("The other cluster has stopped its mirror of this topic, so there is no stop "
			    "to undo here. Use --undo-stop there, or --fail-back here."));
		else if (t->verdict == KP_VERDICT_MIRRORED && mirror_sync_request_of(r)->undo_stop)
			confirm_undone(r, t, local);
		else if (is_candidate(t))
			decide(r, t, local->conf);
		else if (t->verdict == KP_VERDICT_NEW) /* an empty topic that will be adopted */
			list_changes(r, t);
	}
}
