/* election.c - how a partition changes: its replicas while they are reassigned, its ISR, the replicas that may lead it
 * without losing anything (ELR, KIP-966), and its leader. One builder for every event.
 *
 * Who may lead, in this order: the first replica when it is preferred; the leader there is; the first in the
 * order of replicas that is live and in the new ISR, or (with the ISR empty) in the ELR; with ISR and
 * ELR empty, the one last-known leader; with an unclean election allowed, any live replica. Otherwise nobody.
 * Live: its broker is unfenced and not about to leave, and its directory there is online. Of several that may, one
 * that the controller is sure of comes first: a new controller knows brokers by their records alone, and after a power
 * cut those say "unfenced" of everybody.
 *
 * While nobody leads nothing is acknowledged, so whoever was in the ISR or the ELR at that moment has all that was.
 * Where a leader registers anew and nobody is there to follow it, the ISR is emptied and all of them are eligible;
 * otherwise it stays as Kafka's controller leaves it. (Without the ELR: the last ISR is kept whole.)
 *
 * A broker that registers anew and has lost nothing leaves the ISR as a fenced one does where somebody is sure to lead.
 * Where the leader may be as dead as it was, it stays: when every node loses power at once, each partition is then led
 * as soon as any of its ISR is back, and not only when its last leader is.
 *
 * Its disk may have been rolled back, though. So if all replicas report their logs, a partition that has a leader never
 * keeps a restarted broker in its ISR: either the broker leaves, or the leader does. Every election but a failover
 * within such an ISR then goes through compare.h.
 *
 * A replica that is taken away is not eligible any more: should it ever come back, it comes back empty. (Kafka 4.3
 * leaves it in the ELR.) */
#include "src/meta/election/election.h"
#include "base/logging/rare.h"

struct work {
	const struct meta_election_rules *rules;
	const struct meta_change *how;
	const struct kp_partition_record *old;
	struct rk_arena *arena;
	struct kp_partition_record now; /* what it will be */
	bool unclean, unclean_won;
	bool compared; /* the verdict is set */
	struct meta_verdict verdict;
};

/* No doubt that it runs: the active controller has just heard of it. */
static bool
sure(const struct work *w, int32_t id)
{
	const struct meta_candidate *c = meta_candidate(w->how->brokers, id);

	return id == w->how->back || (c != NULL && c->sure);
}

static bool
live(const struct work *w, int32_t id)
{
	const struct meta_candidate *c = meta_candidate(w->how->brokers, id);
	const struct kp_partition_record *o = w->old;

	if (id == w->how->gone || c == NULL || !(c->state == META_ACTIVE || id == w->how->back))
		return false;
	if (w->how->directory != NULL && id == w->how->directory_of &&
	    meta_directory_online(c->dirs, c->dir_count, *w->how->directory))
		return true; /* where it is said to be from now on */
	for (int32_t i = 0; i < o->replicas.len; i++)
		if (o->replicas.at[i] == id)
			return i >= o->directories.len ||
			    meta_directory_online(c->dirs, c->dir_count, o->directories.at[i]);
	return false;
}

/* --- lists */

/* Those of a list that are (in) or are not (out) in another, in the work arena. */
static bool
sift(const struct work *w, const int32_t *at, int32_t len, const int32_t *other, int32_t others, bool in,
    struct meta_ids *out)
{
	out->len = 0;
	out->at = rk_arena_get(w->arena, (size_t)(len > 0 ? len : 0), sizeof *out->at);
	for (int32_t i = 0; out->at != NULL && i < len; i++)
		if (meta_has(other, others, at[i]) == in)
			out->at[out->len++] = at[i];
	return out->at != NULL;
}

static bool
holds_all(const int32_t *at, int32_t len, const int32_t *wanted, int32_t count)
{
	for (int32_t i = 0; i < count; i++)
		if (!meta_has(at, len, wanted[i]))
			return false;
	return true;
}

#define SET(list, ids)                        \
	do {                                  \
		w->now.list.at = (ids).at;    \
		w->now.list.len = (ids).len;  \
	} while (0)

/* Every list names replicas, each once; the ISR and the ELR share nobody; who leads is in the ISR. Short lists, and on
 * in every build: whatever else goes wrong with a partition, this is how it shows first. */
void
meta_check_partition(const struct kp_partition_record *r)
{
	const int32_t *isr = r->isr.at, *elr = r->eligible_leader_replicas.at;

	rk_assert(r->replicas.len > 0 && r->leader >= META_NO_LEADER);
	for (int32_t i = 0; i < r->replicas.len; i++)
		rk_assert(r->replicas.at[i] >= 0 && !meta_has(r->replicas.at, i, r->replicas.at[i]));
	for (int32_t i = 0; i < r->isr.len; i++) {
		rk_assert(meta_has(r->replicas.at, r->replicas.len, isr[i]));
		rk_assert(!meta_has(isr, i, isr[i]));
	}
	for (int32_t i = 0; i < r->eligible_leader_replicas.len; i++) {
		rk_assert(meta_has(r->replicas.at, r->replicas.len, elr[i]));
		rk_assert(!meta_has(elr, i, elr[i]));
		rk_assert(!meta_has(isr, r->isr.len, elr[i]));
	}
	rk_assert(r->leader < 0 || meta_has(isr, r->isr.len, r->leader));
}

/* --- what it will be */

static bool
take_targets(struct work *w)
{
	const struct meta_change *how = w->how;
	struct meta_ids isr;

	if (how->isr != NULL)
		SET(isr, *how->isr);
	if (how->replicas != NULL)
		SET(replicas, *how->replicas);
	if (how->adding != NULL)
		SET(adding_replicas, *how->adding);
	if (how->removing != NULL)
		SET(removing_replicas, *how->removing);
	if (how->recovered)
		w->now.leader_recovery_state = 0;
	if (!sift(w, w->now.isr.at, w->now.isr.len, &how->gone, 1, false, &isr))
		return false;
	SET(isr, isr);
	return true;
}

/* A reassignment is over when every added replica that stays is in the ISR and, if it lowers the replication factor,
 * every one that stays. It waits until those meet min.insync.replicas, because even an ineligible replica may have one
 * of the copies that this promises, and while only the removed replicas supply a rack that min.insync.racks needs.
 * A cancellation waits for no rack that the original replicas lack. */
static bool
complete(struct work *w)
{
	struct meta_ids isr, replicas, added;
	struct kp_partition_record *n = &w->now;

	if (!meta_reassigning(n))
		return true;
	if (!sift(w, n->isr.at, n->isr.len, n->removing_replicas.at, n->removing_replicas.len, false, &isr) ||
	    !sift(w, n->replicas.at, n->replicas.len, n->removing_replicas.at, n->removing_replicas.len, false, &replicas) ||
	    !sift(w, n->adding_replicas.at, n->adding_replicas.len, n->removing_replicas.at, n->removing_replicas.len, false,
	    &added))
		return false;
	if (isr.len == 0 || isr.len < rk_min(w->rules->min_isr, replicas.len))
		return true;
	bool shrinks = n->adding_replicas.len < n->removing_replicas.len;
	bool lacks_rack = w->rules->loses_racks(w->rules, n->replicas.at, n->replicas.len, replicas.at, replicas.len);
	if (!meta_cancelling(n) && (lacks_rack || !holds_all(isr.at, isr.len, added.at, added.len)
	    || (shrinks && !holds_all(isr.at, isr.len, replicas.at, replicas.len))))
		return true;
	if (!lacks_rack && w->rules->loses_racks(w->rules, n->isr.at, n->isr.len, isr.at, isr.len))
		return true;
	SET(isr, isr);
	SET(replicas, replicas);
	n->adding_replicas.len = n->removing_replicas.len = 0;
	return true;
}

/* True if every possible leader in the ISR is certain to wait for more racks. Configuration files do not count, because
 * they can differ between nodes. Kafka's brokers ignore the config; they are the ones that cannot mirror. */
static bool
waits_for_racks(const struct work *w)
{
	for (int32_t i = 0; i < w->now.isr.len; i++) {
		const struct meta_candidate *c = meta_candidate(w->how->brokers, w->now.isr.at[i]);
		if (c == NULL || !c->can_mirror)
			return false;
	}
	return w->rules->under_min_racks(w->rules, &w->now);
}

/* The ISR may acknowledge by itself, so nobody else has for certain all that is acknowledged. */
static bool
enough(const struct work *w)
{
	return w->now.isr.len >= rk_min(w->rules->min_isr, w->now.replicas.len) && !waits_for_racks(w);
}

/* Members that leave the ISR while it is too small go to the ELR, unless they may have lost what they had. */
static bool
work_elr(struct work *w)
{
	const struct kp_partition_record *o = w->old;
	int32_t n = 0, in_isr = o->isr.len > 0 ? o->isr.len : 0;
	int32_t room = in_isr + (o->eligible_leader_replicas.len > 0 ? o->eligible_leader_replicas.len : 0);

	if (!w->rules->elr)
		return true;
	if (enough(w)) {
		w->now.eligible_leader_replicas.len = 0;
		return true;
	}
	int32_t *elr = rk_arena_get(w->arena, (size_t)room, sizeof *elr);
	if (elr == NULL)
		return false;
	for (int32_t i = 0; i < room; i++) {
		int32_t id = i < in_isr ? o->isr.at[i] : o->eligible_leader_replicas.at[i - in_isr];
		if (!meta_has(w->now.isr.at, w->now.isr.len, id) && !meta_has(elr, n, id) &&
		    meta_has(w->now.replicas.at, w->now.replicas.len, id) &&
		    !(id == w->how->gone && w->how->gone_unclean))
			elr[n++] = id;
	}
	if (n > 1)
		qsort(elr, (size_t)n, sizeof *elr, rk_by_i32);
	w->now.eligible_leader_replicas.at = elr;
	w->now.eligible_leader_replicas.len = n;
	return true;
}

static bool
eligible(const struct work *w, int32_t id)
{
	const struct kp_partition_record *n = &w->now;

	return live(w, id) && (meta_has(n->isr.at, n->isr.len, id) ||
	    (n->isr.len <= 0 && meta_has(n->eligible_leader_replicas.at, n->eligible_leader_replicas.len, id)));
}

/* Cleanly: from the ISR or, when that is empty, from the ELR. What a broker led that registers anew is given to nobody
 * whom the controller is not sure of: it is about to lead itself. */
static int32_t
choose(const struct work *w)
{
	const struct kp_partition_record *o = w->old, *n = &w->now;

	if (w->how->election == META_PREFERRED && eligible(w, n->replicas.at[0]))
		return n->replicas.at[0];
	if (o->leader >= 0 && eligible(w, o->leader))
		return o->leader;
	for (int32_t i = 0; i < n->replicas.len; i++)
		if (sure(w, n->replicas.at[i]) && eligible(w, n->replicas.at[i]))
			return n->replicas.at[i];
	for (int32_t i = 0; i < n->replicas.len && !(w->how->registers && !w->how->gone_unclean); i++)
		if (eligible(w, n->replicas.at[i]))
			return n->replicas.at[i];
	return META_NO_LEADER;
}

/* A replica that the controller has added by itself may have only a small part of the log. Without the move, the
 * partition would wait for another replica, so only the operator's command makes this one a candidate. */
static bool
is_unfinished_copy(const struct work *w, int32_t id)
{
	return w->how->election != META_UNCLEAN && w->rules->own_move
	    && meta_has(w->now.adding_replicas.at, w->now.adding_replicas.len, id) && !meta_is_electable(&w->now, id);
}

static int32_t
elect_by_metadata(struct work *w)
{
	const struct kp_partition_record *o = w->old, *n = &w->now;
	int32_t leader = choose(w);

	if (leader < 0 && w->rules->elr && w->how->registers && o->leader >= 0 && n->isr.len > 0) {
		w->now.isr.len = 0; /* nobody in it can lead: they are eligible, beside those who were */
		if (!work_elr(w))
			return META_NO_LEADER;
		leader = choose(w);
	}
	if (leader >= 0)
		return leader;
	if (w->rules->elr && n->isr.len <= 0 && n->eligible_leader_replicas.len <= 0 && o->last_known_elr.len == 1 &&
	    live(w, o->last_known_elr.at[0])) {
		w->unclean_won = true;
		return o->last_known_elr.at[0];
	}
	for (int32_t i = 0; w->unclean && i < n->replicas.len; i++)
		if (live(w, n->replicas.at[i]) && !is_unfinished_copy(w, n->replicas.at[i])) {
			w->unclean_won = true;
			return n->replicas.at[i];
		}
	return META_NO_LEADER;
}

static bool
compares_logs(const struct work *w)
{
	for (int32_t i = 0; i < w->now.replicas.len; i++) {
		const struct meta_candidate *c = meta_candidate(w->how->brokers, w->now.replicas.at[i]);
		if (c != NULL && !c->reports_logs)
			return false;
	}
	return w->now.replicas.len > 1;
}

/* A replica that the metadata would let lead if it were live. */
static int32_t
first_candidate(const struct work *w)
{
	const struct kp_partition_record *n = &w->now;

	if (n->isr.len > 0)
		return n->isr.at[0];
	if (n->eligible_leader_replicas.len > 0)
		return n->eligible_leader_replicas.at[0];
	return n->last_known_elr.len > 0 ? n->last_known_elr.at[0] : n->replicas.at[0];
}

/* The only member of the ISR and the ELR, or the last known leader if both are empty; else -1. */
static int32_t
only_candidate(const struct work *w)
{
	const struct kp_partition_record *n = &w->now;
	int64_t members = rk_max(n->isr.len, 0) + rk_max(n->eligible_leader_replicas.len, 0);

	return members == 1 || (members == 0 && w->rules->elr && n->last_known_elr.len == 1) ? first_candidate(w) : -1;
}

/* The report of an incomplete replica, or else that of a live one. */
static const struct meta_log_report *
report_of(const struct work *w, int32_t id, bool incomplete)
{
	const struct meta_candidate *c = meta_candidate(w->how->brokers, id);

	if (w->old->leader >= 0 || c == NULL || id == w->how->gone || live(w, id) == incomplete)
		return NULL;
	const struct meta_log_report *log = w->rules->log_of(w->rules, c);
	return log != NULL && log->incomplete == incomplete ? log : NULL;
}

static const struct meta_log_report *
log_of(const struct work *w, int32_t id)
{
	return report_of(w, id, false);
}

static const struct meta_log_report *
contending_log(const struct work *w, int32_t id)
{
	const struct meta_log_report *reported = log_of(w, id);
	struct meta_log_report *log;

	if (reported == NULL || (log = rk_arena_get(w->arena, 1, sizeof *log)) == NULL)
		return NULL;
	*log = *reported;
	meta_date_log(log, w->old, meta_is_electable(&w->now, id));
	return log;
}

static int32_t
elect_by_logs(struct work *w, int32_t first_id)
{
	const struct kp_partition_record *o = w->old, *n = &w->now;
	struct meta_contender *all = rk_arena_get(w->arena, (size_t)n->replicas.len, sizeof *all), *first = NULL;
	int32_t count = 0;

	for (int32_t i = 0; all != NULL && i < n->replicas.len; i++) {
		int32_t id = n->replicas.at[i];
		bool in_isr = meta_has(n->isr.at, n->isr.len, id);
		const struct meta_candidate *broker = meta_candidate(w->how->brokers, id);
		if (broker == NULL)
			continue;
		if (id == first_id)
			first = &all[count];
		all[count++] = (struct meta_contender){ .id = id, .live = live(w, id), .log = contending_log(w, id),
			.offline = broker->state == META_ACTIVE && id != w->how->gone && !live(w, id)
			    && meta_has(o->replicas.at, o->replicas.len, id),
			/* Without the ELR, nothing shows that a former member has one of the copies that the minimum promised. */
			.spare = is_unfinished_copy(w, id) && (w->rules->elr || w->rules->min_isr <= 1),
			.electable = meta_is_electable(n, id),
			.led = w->rules->elr ? meta_has(o->last_known_elr.at, o->last_known_elr.len, id) : in_isr };
	}
	if (first == NULL)
		return META_NO_LEADER;
	w->compared = true;
	if (!first->live) {
		first->log = report_of(w, first_id, true);
		w->verdict = meta_replace_incomplete(all, count, first);
		return w->verdict.leader;
	}
	w->verdict = meta_compare_logs(all, count, first,
	    w->how->election == META_UNCLEAN ? META_AWAIT_NONE : w->unclean ? META_AWAIT_LIVE : META_AWAIT_ALL);
	w->unclean_won |= w->verdict.unproven;
	/* A replica that only adds uncommitted records to an electable one's log is a clean choice. Records that were
	 * dropped may have been committed. */
	for (int32_t i = 0; i < count; i++)
		w->unclean_won |= all[i].id == w->verdict.leader && !all[i].electable
		    && (w->verdict.lacking >= 0 || (all[i].log != NULL && all[i].log->age != META_AFTER_DROP));
	w->unclean_won &= w->verdict.leader >= 0;
	return w->verdict.leader;
}

/* A member keeps its log start when it follows, and would impose it after a failover. Any other replica verifies it. */
static bool
has_doubtful_start(const struct work *w, int32_t id, int32_t leader)
{
	const struct meta_log_report *log = contending_log(w, id), *elected = log_of(w, leader);

	return log != NULL && meta_log_hides_branch(log) && (elected == NULL || elected->start < log->start);
}

static void
disqualify(struct work *w, int32_t id)
{
	struct meta_ids rest;

	if (sift(w, w->now.isr.at, w->now.isr.len, &id, 1, false, &rest))
		SET(isr, rest);
	if (sift(w, w->now.eligible_leader_replicas.at, w->now.eligible_leader_replicas.len, &id, 1, false, &rest))
		SET(eligible_leader_replicas, rest);
}

static int32_t
elect(struct work *w)
{
	int32_t leader = elect_by_metadata(w);

	if (leader < 0 && compares_logs(w) && report_of(w, only_candidate(w), true) != NULL)
		leader = only_candidate(w);
	if (leader < 0)
		w->verdict = meta_verdict_wait(META_WAIT_REPORT, first_candidate(w));
	if (leader < 0 || (w->old->leader >= 0 && meta_has(w->now.isr.at, w->now.isr.len, leader)) || !compares_logs(w))
		return leader;
	leader = elect_by_logs(w, leader);
	for (int32_t i = 0; leader >= 0 && i < w->now.replicas.len; i++) {
		int32_t id = w->now.replicas.at[i];
		if (id != leader && (id == w->verdict.lacking || has_doubtful_start(w, id, leader)))
			disqualify(w, id);
	}
	return leader;
}

/* After a comparison, a replica stays in the ISR only if it is known to have all committed records. */
static bool
is_complete(const struct work *w, int32_t id)
{
	if (!w->compared || id == w->now.leader)
		return true;
	const struct meta_log_report *log = log_of(w, id), *leader = log_of(w, w->now.leader);
	if (log == NULL || log->trust == META_LOG_TRUSTED)
		return log != NULL;
	return leader != NULL && (leader->epochs > 0 || leader->end == 0) && meta_log_covers(log, leader);
}

/* The last ISR of a partition that nobody led: who is not there would hold up its new leader. */
static bool
keep_live(struct work *w)
{
	struct meta_ids isr = { rk_arena_get(w->arena, (size_t)w->now.isr.len, sizeof *isr.at), 0 };

	for (int32_t i = 0; isr.at != NULL && i < w->now.isr.len; i++)
		if (live(w, w->now.isr.at[i]) && is_complete(w, w->now.isr.at[i]))
			isr.at[isr.len++] = w->now.isr.at[i];
	rk_assert(isr.at == NULL || meta_has(isr.at, isr.len, w->now.leader));
	SET(isr, isr);
	return isr.at != NULL;
}

/* A leader from outside the ISR, or without proof, makes an ISR of itself. */
static bool
crown(struct work *w, int32_t leader)
{
	struct meta_ids elr, isr = { rk_arena_get(w->arena, 1, sizeof *isr.at), 1 };

	w->now.leader = leader;
	if (leader >= 0)
		w->now.last_known_elr.len = 0;
	if (leader < 0 || (meta_has(w->now.isr.at, w->now.isr.len, leader) && w->old->leader >= 0))
		return true;
	if (meta_has(w->now.isr.at, w->now.isr.len, leader) && !w->unclean_won)
		return keep_live(w);
	if (isr.at == NULL || !sift(w, w->now.eligible_leader_replicas.at, w->now.eligible_leader_replicas.len, &leader, 1,
	    false, &elr))
		return false;
	isr.at[0] = leader;
	SET(isr, isr);
	SET(eligible_leader_replicas, elr);
	if (w->unclean_won)
		w->now.leader_recovery_state = 1;
	if (w->unclean_won || enough(w))
		w->now.eligible_leader_replicas.len = 0; /* it may acknowledge what they will not have */
	return true;
}

/* When a partition becomes leaderless, its leader is remembered. Without the ELR the last ISR is kept. */
static bool
remember(struct work *w)
{
	const struct kp_partition_record *o = w->old;

	if (!w->rules->elr) {
		bool whole = w->now.leader < 0 && w->how->gone >= 0 && !w->how->gone_unclean
		    && w->now.replicas.at == o->replicas.at;
		if (w->now.isr.len == 0 || whole) {
			w->now.isr.at = o->isr.at;
			w->now.isr.len = o->isr.len;
		}
		w->now.eligible_leader_replicas.len = w->now.last_known_elr.len = 0;
		return true;
	}
	if (w->now.leader >= 0 || o->leader < 0)
		return true;
	int32_t *last = rk_arena_get(w->arena, 1, sizeof *last);
	if (last == NULL)
		return false;
	last[0] = o->leader;
	w->now.last_known_elr.at = last;
	w->now.last_known_elr.len = 1;
	return true;
}

/* The partition loses its leader, and every member of the ISR stays electable. */
static enum meta_outcome
depose(struct work *w, struct kp_partition_record *now)
{
	w->now.leader = META_NO_LEADER;
	w->now.isr.len = 0;
	if (!work_elr(w) || !remember(w))
		return META_NO_ROOM;
	*now = w->now;
	return META_NEW_EPOCH;
}

#undef SET

/* The same leader begins a new epoch when a replica is taken away, so that nobody fetches as one any more. */
static bool
bumps(const struct work *w)
{
	const struct kp_partition_record *o = w->old, *n = &w->now;

	return !holds_all(n->replicas.at, n->replicas.len, o->replicas.at, o->replicas.len) ||
	    (w->rules->shrink_bumps && !holds_all(n->isr.at, n->isr.len, o->isr.at, o->isr.len));
}

static void
count_rare(const struct work *w)
{
	const struct kp_partition_record *o = w->old, *n = &w->now;

	if (n->leader >= 0 && n->leader != o->leader && !w->unclean_won && !meta_has(o->isr.at, o->isr.len, n->leader))
		RK_RARE("election: a leader was elected from the ELR");
	if (w->unclean_won && w->unclean)
		RK_RARE("election: an unclean election was allowed and needed");
	if (w->unclean_won && !w->unclean)
		RK_RARE("election: the last known leader was elected");
	if (w->how->gone_unclean && meta_has(o->eligible_leader_replicas.at, o->eligible_leader_replicas.len, w->how->gone))
		RK_RARE("election: a broker that lost records left the ELR");
	if (w->how->isr != NULL && o->leader >= 0 && n->leader != o->leader)
		RK_RARE("election: a new ISR or assignment replaced the leader");
}

enum meta_outcome
meta_decide_change(const struct meta_election_rules *rules, const struct kp_partition_record *old,
    const struct meta_change *how, struct rk_arena *arena, struct kp_partition_record *now)
{
	struct work w = { .rules = rules, .how = how, .old = old, .arena = arena, .now = *old,
		.unclean = how->election == META_UNCLEAN || (how->election == META_AS_CONFIGURED && rules->unclean) };

	rk_assert(old->replicas.len > 0);
	*now = *old;
	if (how->deposes)
		return old->leader >= 0 && compares_logs(&w) ? depose(&w, now) : META_SAME_EPOCH;
	/* Who has lost nothing stays electable where the leader, too, may be about to come back, or never will.
	 * But it may return in another rack, and the ISR could then commit records that the ELR lacks. */
	if (how->registers && !how->gone_unclean && old->leader >= 0 && old->leader != how->gone && !sure(&w, old->leader)
	    && !rules->has_rack_elr(rules, old)) {
		RK_RARE("election: a follower restarted while its leader was in doubt");
		if (!compares_logs(&w))
			return META_SAME_EPOCH;
		if (!meta_has_successor(how->brokers, old, how->gone))
			return depose(&w, now);
	}
	/* The only replica comes back itself, and nobody else could have led meanwhile: it goes on leading. */
	if (old->replicas.len == 1 && how->gone == old->replicas.at[0] && how->registers && old->leader == how->gone)
		return META_NEW_EPOCH;
	if (!take_targets(&w) || !complete(&w) || !work_elr(&w) || !crown(&w, elect(&w)) || !remember(&w))
		return META_NO_ROOM;
	meta_check_partition(&w.now);
	rk_assert(!rules->elr || w.now.eligible_leader_replicas.len == 0 || !enough(&w));
	count_rare(&w);
	if ((w.compared || (old->leader < 0 && w.now.leader < 0)) && rules->on_verdict != NULL)
		rules->on_verdict(rules, &w.verdict);
	*now = w.now;
	return now->leader != old->leader || bumps(&w) ? META_NEW_EPOCH : META_SAME_EPOCH;
}

bool
meta_has_successor(const struct meta_candidates *brokers, const struct kp_partition_record *r, int32_t broker)
{
	const struct work w = { .how = &(struct meta_change){ .brokers = brokers, .gone = broker, .back = -1 }, .old = r };

	for (int32_t i = 0; i < r->isr.len; i++)
		if (sure(&w, r->isr.at[i]) && live(&w, r->isr.at[i]))
			return true;
	return false;
}

/* --- a leader's proposal */

/* Replicas, each once, and the leader is one. */
static bool
is_isr(const struct meta_ids *isr, const struct kp_partition_record *r)
{
	if (isr->len > r->replicas.len)
		return false;
	for (int32_t i = 0; i < isr->len; i++)
		if (!meta_has(r->replicas.at, r->replicas.len, isr->at[i]) || meta_has(isr->at, i, isr->at[i]))
			return false;
	return meta_has(isr->at, isr->len, r->leader);
}

static bool
all_eligible(const struct meta_candidates *brokers, const struct meta_proposal *q)
{
	for (int32_t i = 0; i < q->isr.len; i++) {
		const struct meta_candidate *c = meta_candidate(brokers, q->isr.at[i]);
		if (c == NULL || c->state != META_ACTIVE || (q->epoch[i] != -1 && q->epoch[i] != c->epoch))
			return false;
	}
	return true;
}

enum rk_err
meta_check_proposal(const struct meta_candidates *brokers, const struct kp_partition_record *r,
    const struct meta_proposal *q)
{
	/* It knows more than we do: we are no longer the controller. */
	if (q->leader_epoch > r->leader_epoch || q->partition_epoch > r->partition_epoch)
		return RK_NOT_CONTROLLER;
	if (q->leader_epoch < r->leader_epoch)
		return RK_FENCED_LEADER_EPOCH;
	if (q->leader != r->leader)
		return RK_INVALID_REQUEST;
	if (q->partition_epoch < r->partition_epoch)
		return RK_INVALID_UPDATE_VERSION;
	if (!is_isr(&q->isr, r) || (q->recovery_state != META_RECOVERED && q->recovery_state != META_RECOVERING))
		return RK_INVALID_REQUEST;
	if (q->recovery_state == META_RECOVERING && (q->isr.len > 1 || r->leader_recovery_state == META_RECOVERED))
		return RK_INVALID_REQUEST;
	return all_eligible(brokers, q) ? RK_OK : RK_INELIGIBLE_REPLICA;
}
