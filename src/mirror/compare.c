/* compare.c - decides whether the source's log continues this one. Records are dropped or skipped only with the
 * operator's consent, or if the source has deleted them and the mirror follows that, and never without a log line. */
#include "base/logging/rare.h"
#include "src/mirror/inside.h"
#include "storage/log/retired.h"
#include "storage/tiered/tiered.h"

enum { STALE_TRIES = 16 }; /* until an epoch that went back is no longer taken for stale metadata */

static int32_t
last_epoch(const struct mirror_partition *p)
{
	return p->at->log == NULL ? -1 : (int32_t)rk_max(st_log_record_epoch(p->at->log), -1);
}

void
mirror_on_leader(struct mirror_partition *p, struct rk_uuid topic_id, int32_t leader, int32_t epoch)
{
	bool identified = !rk_uuid_zero(topic_id) && !rk_uuid_zero(p->source_id);
	struct mirror_fetcher *f;

	if (identified && !rk_uuid_eq(topic_id, p->source_id)) {
		if (p->tries < MIRROR_QUIET_TRIES) /* a broker may still report the topic's predecessor */
			mirror_retry(p);
		else
			mirror_fail(p, MIRROR_TOPIC_RECREATED, "The source topic was deleted and created again: its topic ID has changed. "
			    "The records here are kept. Stop the topic to keep them, or delete it to copy the new topic.");
	} else if (leader < 0 || epoch < 0) {
		RK_RARE("mirror: the source partition has no leader");
		mirror_fail_source(p, rk_err_wire(RK_LEADER_NOT_AVAILABLE));
	} else if (epoch > META_MIRROR_EPOCH_MAX - META_MIRROR_EPOCH_MARGIN) {
		mirror_fail(p, MIRROR_INVALID_EPOCH, "The source's leader epoch %" PRId32 " is too high to mirror. Copy the topic "
		    "with a consumer and a producer instead.", epoch);
	} else if (p->fetcher->broker == leader) {
		p->source_epoch = epoch;
		p->anonymous = !identified;
		mirror_enter(p, p->fetcher, PHASE_FIND_START);
	} else if (p->fetcher->broker != MIRROR_ANY_BROKER) {
		RK_RARE("mirror: the source's leader has moved");
		mirror_fail_source(p, rk_err_wire(RK_NOT_LEADER_OR_FOLLOWER));
	} else if ((f = mirror_fetcher_for(p, leader)) != NULL) {
		mirror_enter(p, f, PHASE_LOCATE);
	} else {
		mirror_fail(p, MIRROR_INVALID_CONFIG, "This broker already has %d connections to source brokers, which is the "
		    "limit. Lower mirror.num.replica.fetchers.", MIRROR_FETCHERS_MAX);
	}
}

/* The log may still end with records that this cluster wrote before it lost the topic to the source. */
static bool
failing_back(const struct mirror_partition *p)
{
	const struct meta_mirror_topic *t = p->at->topic->mirror;

	return t->fail_back_epoch > 0 && (last_epoch(p) < 0 ? !t->aligned : last_epoch(p) < t->fail_back_epoch);
}

/* The log ends with records that this cluster wrote after a stop that was undone. The source never had their epochs. */
static bool
undoing_stop(const struct mirror_partition *p)
{
	int32_t boundary = p->at->topic->mirror->undo_epoch;

	return p->source_epoch < boundary && boundary <= last_epoch(p);
}

static void diverged(struct mirror_partition *, int64_t shared);

static void
drop_own_records(struct mirror_partition *p)
{
	int32_t epoch;
	int64_t end;
	enum rk_err err = st_log_epoch_end(p->at->log, p->at->topic->mirror->undo_epoch - 1, &epoch, &end);

	if (err != RK_OK)
		mirror_fail_storage(p, err);
	else
		diverged(p, rk_max(end, core_start(p->at)));
}

/* False: the partition retries. */
static bool
can_truncate(struct mirror_partition *p, int64_t offset)
{
	enum rk_err err = core_truncation_check(p->at, offset);

	if (err == RK_NOT_AT_HAND)
		mirror_retry(p);
	else if (err == RK_NOT_FOUND)
		mirror_fail(p, MIRROR_STORAGE, "The log cannot be truncated at offset %" PRId64 ", because the records before it "
		    "are missing or damaged in remote storage. Run rookery tiered-storage --check. If they are lost, stop the "
		    "topic, or delete it here to copy it again.", offset);
	else if (err != RK_OK)
		mirror_fail_storage(p, err);
	return err == RK_OK;
}

static void
await_replicas(struct mirror_partition *p)
{
	if (p->problem != MIRROR_NO_PROBLEM)
		mirror_clear_problem(p);
	mirror_retry(p);
}

static void
count_consented_skip(struct mirror_partition *p, int64_t from, int64_t to)
{
	p->skipped += (uint64_t)(to - from);
	rk_say(RK_WARN, "Mirror %s: skipped offsets %" PRId64 " to %" PRId64 " of %s-%d, which the source has deleted, as "
	    "--accept-loss allows. The earlier records are saved in .cut files, unless they were remote; see doc/recovery.md.",
	    p->mirror->name, from, to - 1, p->at->topic->name.at, p->at->index);
}

/* While a truncation is pending, the leader does nothing else. Its next epoch ends it. */
static void
end_truncation(struct mirror_partition *p)
{
	if (p->former_end > 0 && p->former_end < core_start(p->at))
		count_consented_skip(p, p->former_end, core_start(p->at));
	p->former_end = 0;
	if (core_mirror_followed(p->at))
		mirror_raise_epoch(p);
	else
		await_replicas(p);
}

void
mirror_on_start(struct mirror_partition *p, int64_t offset)
{
	p->wanted = KP_TRUNCATION_NONE;
	if (p->at->lineage->truncation.pending != KP_TRUNCATION_NONE) {
		end_truncation(p);
	} else if (offset < 0 || offset > MIRROR_OFFSET_MAX) {
		mirror_fail_source(p, rk_err_wire(RK_OFFSET_NOT_AVAILABLE));
	} else if (p->source_epoch >= last_epoch(p)) {
		p->source_start = offset;
		mirror_enter(p, p->fetcher, PHASE_COMPARE);
	} else if (undoing_stop(p)) {
		p->source_start = offset;
		drop_own_records(p);
	} else if (p->anonymous && p->tries >= STALE_TRIES) {
		mirror_fail_replaced(p, "its leader epoch has gone back");
	} else {
		mirror_fail(p, MIRROR_SOURCE_ERROR, "The source's leader epoch is %" PRId32 ", but records of epoch %" PRId32 " were "
		    "already copied. If this lasts, check whether the source lost its metadata or was restored from a backup.",
		    p->source_epoch, last_epoch(p));
	}
}

int32_t
mirror_epoch_to_compare(const struct mirror_partition *p)
{
	if (last_epoch(p) >= 0)
		return last_epoch(p);
	if (failing_back(p)) {
		RK_RARE("mirror: an empty log fails back");
		return (int32_t)rk_min(p->at->topic->mirror->fail_back_epoch - 1, p->source_epoch);
	}
	return p->source_epoch; /* which ends where the source's log does */
}

/* The highest offset up to which the logs can be equal, given that the source has `epoch` up to `end`. */
static enum rk_err
shared_end(struct mirror_partition *p, int32_t epoch, int64_t end, int64_t *shared)
{
	int32_t own_epoch;
	int64_t own_end;
	bool empty = core_start(p->at) == core_end(p->at);

	*shared = rk_min(empty ? rk_max(end, p->source_start) : end, core_end(p->at));
	if (empty || last_epoch(p) <= epoch)
		return RK_OK;
	RK_RARE("mirror: the source lacks the last copied epoch");
	enum rk_err err = st_log_epoch_end(p->at->log, epoch, &own_epoch, &own_end);
	*shared = rk_min(*shared, own_epoch < 0 ? core_start(p->at) : own_end);
	return err;
}

/* The source is first asked for its producers below the offset, because a stop can follow the truncation at once. Even
 * a request to the controller that times out can take effect, so nothing more is copied in this leader epoch. */
static void
drop_records(struct mirror_partition *p, enum kp_truncation kind, int64_t offset)
{
	p->needs_epoch = p->truncated = true;
	p->source_offset = -1;
	p->former_end = core_end(p->at);
	p->wanted = kind;
	p->wanted_offset = offset;
	mirror_enter(p, p->fetcher, PHASE_COMPARE);
}

static void
request_truncation(struct mirror_partition *p, struct rk_str producers)
{
	enum rk_err err = core_truncation_inherit(p->at, producers);

	if (err != RK_OK)
		mirror_fail_source(p, rk_err_wire(err));
	else
		mirror_raise_epoch(p);
}

/* The controller may refuse a truncation for a long time, and each retry decides on it again. */
static enum rk_level
announcement_level(const struct mirror_partition *p)
{
	return p->former_end > 0 && p->problem == MIRROR_CONTROLLER ? RK_DEBUG : RK_INFO;
}

static void
start_over(struct mirror_partition *p, const char *cause)
{
	rk_say(announcement_level(p), "Mirror %s: %s-%d will be copied again from offset %" PRId64 ", as --accept-loss "
	    "allows, because %s.", p->mirror->name, p->at->topic->name.at, p->at->index, p->source_start, cause);
	drop_records(p, KP_TRUNCATION_ALL, p->source_start);
}

static void
on_unknown_history(struct mirror_partition *p)
{
	if (p->accept_loss)
		start_over(p, "the logs cannot be compared");
	else
		mirror_fail(p, MIRROR_HISTORY_UNKNOWN, "The source may never have had offsets %" PRId64 " to %" PRId64 " as they are "
		    "here: it has deleted them, and may have had an unclean election, a restore or a failover since the last "
		    "comparison. The records here are kept. If that lost none of them, use --recover to continue after them. "
		    "Otherwise stop the topic, or use --recover --accept-loss to set them all aside.", core_start(p->at),
		    core_end(p->at) - 1);
}

void
mirror_on_incomparable(struct mirror_partition *p, const char *cause)
{
	if (p->accept_holes)
		start_over(p, "the logs cannot be compared");
	else
		mirror_fail(p, MIRROR_RETENTION_PASSED, "The logs cannot be compared: %s. The records here are kept. Stop the topic "
		    "to keep them, or use --recover --accept-loss to set them all aside and follow the source.", cause);
}

/* Truncating a marker reopens its transaction, but only on the replicas that have not compacted its records away. A
 * leader that has done so would never abort it. False: the partition has failed, retries, or starts over. */
static bool
keeps_transactions_closed(struct mirror_partition *p, int64_t shared)
{
	int64_t cut = shared, start = core_start(p->at);
	bool marker = false;

	if (!p->at->topic->rules.compact || shared <= rk_max(start, p->source_start)) /* then no record stays */
		return true;
	enum rk_err err = st_log_end_below(p->at->log, &cut); /* as the truncation does */
	if (err == RK_OK && cut > start)
		err = st_log_may_have_marker(p->at->log, cut, &marker);
	if (err != RK_OK)
		mirror_fail_storage(p, err);
	else if (marker && p->accept_loss)
		start_over(p, "a compacted log cannot be truncated at a transaction marker");
	else if (marker)
		mirror_fail(p, MIRROR_DIVERGED, "The source no longer has offsets %" PRId64 " to %" PRId64 " as they were copied. "
		    "They cannot be truncated, because they may end a transaction whose records compaction has removed. The records "
		    "here are kept. Stop the topic to keep them, or use --recover --accept-loss to set them all aside and copy the "
		    "partition again.", shared, core_end(p->at) - 1);
	return err == RK_OK && !marker;
}

/* This cluster may have compacted earlier values away because of its own records, which it now gives up. */
static void
copy_compacted_again(struct mirror_partition *p, int64_t shared)
{
	RK_RARE("mirror: a compacted log that is ahead fails back");
	if (p->accept_loss)
		start_over(p, "compaction may have removed the earlier values of the dropped keys");
	else
		mirror_fail(p, MIRROR_DIVERGED, "The source does not have offsets %" PRId64 " to %" PRId64 ". They cannot be "
		    "truncated, because compaction may have removed the earlier values of their keys. The records here are kept. Use "
		    "--recover --accept-loss to set them all aside and copy the source's log, which starts at offset %" PRId64 ".",
		    shared, core_end(p->at) - 1, p->source_start);
}

static void
diverged(struct mirror_partition *p, int64_t shared)
{
	int64_t end = core_end(p->at);
	/* Without topic IDs, a divergence may also be a new topic of the same name. */
	bool follows = p->mirror->conf.mirror_unclean_leader_election_enable && !p->anonymous;
	bool undoing = undoing_stop(p);
	/* A fail-back has announced only the first divergence. In an idle log, a later one looks the same. */
	bool announced = failing_back(p) && !p->at->topic->mirror->aligned;
	const char *consent = undoing ? "--undo-stop" : announced ? "the fail-back" : p->accept_loss ? "--accept-loss"
	    : follows ? "mirror.unclean.leader.election.enable" : NULL;

	/* Followers could not tell the source's new records in that epoch from the old ones. */
	if (p->source_epoch <= last_epoch(p) && !undoing) {
		mirror_fail_replaced(p, "its log has shrunk within one leader epoch");
		return;
	}
	if (p->at->topic->rules.compact && (undoing || announced) && shared > core_start(p->at)) {
		copy_compacted_again(p, shared);
		return;
	}
	if (!keeps_transactions_closed(p, shared))
		return;
	if (consent == NULL) {
		RK_RARE("mirror: a divergence waits for consent");
		mirror_fail(p, MIRROR_DIVERGED, "The source no longer has offsets %" PRId64 " to %" PRId64 " as they were copied, "
		    "probably after an unclean leader election%s. The records here are kept. Stop the topic to keep them, or use "
		    "--recover --accept-loss to set them aside and follow the source.", shared, end - 1,
		    p->anonymous ? ", or because the topic was created again" : "");
		return;
	}
	/* The source reports no divergence below its log start, so the earlier records may differ too. */
	bool incomparable = !undoing && core_start(p->at) < shared && shared <= p->source_start;
	if (incomparable && !p->accept_loss) {
		mirror_fail(p, MIRROR_RETENTION_PASSED, "The logs differ, and the source deleted the offsets below %" PRId64 ", so "
		    "it is unknown where the difference begins. The records here are kept. Stop the topic to keep them, or use "
		    "--recover --accept-loss to set them all aside and follow the source.", p->source_start);
		return;
	}
	if (!incomparable && !can_truncate(p, shared))
		return;
	RK_RARE("mirror: diverged records are dropped");
	rk_say(announcement_level(p), "Mirror %s: the source does not have offsets %" PRId64 " to %" PRId64 " of %s-%d. They "
	    "will be dropped, as %s allows.", p->mirror->name, incomparable ? core_start(p->at) : shared, end - 1,
	    p->at->topic->name.at, p->at->index, consent);
	drop_records(p, incomparable ? KP_TRUNCATION_ALL : KP_TRUNCATION_TAIL, incomparable ? p->source_start : shared);
}

/* The mirror would have deleted all offsets below the source's start anyway. Without topic IDs, the source may be a new
 * topic instead, so the records are set aside then. They also are before this leader's first fetch, because an earlier
 * release may have failed the partition at this gap, and promised to keep them. */
static bool
skip_deleted(struct mirror_partition *p)
{
	int64_t start = core_start(p->at), end = core_end(p->at);
	bool keep = p->anonymous || (!p->fetched && start < end);

	rk_assert(mirror_follows_start(p) && end < p->source_start);
	if (!keep || (!p->anonymous && core_mirror_expired(p->at))) /* or a long pause would double the disk use */
		core_mirror_raise_start(p->at, end);
	if (core_start(p->at) > start) { /* followers that learn this first do not set their records aside */
		rk_say(RK_INFO, "Mirror %s: deleted offsets %" PRId64 " to %" PRId64 " of %s-%d, which the source has deleted.",
		    p->mirror->name, start, core_start(p->at) - 1, p->at->topic->name.at, p->at->index);
		mirror_retry(p);
		return false;
	}
	enum rk_err err = (keep ? core_mirror_restart : core_mirror_discard)(p->at, p->source_start);
	if (err != RK_OK) {
		mirror_fail_storage(p, err);
		return false;
	}
	p->skipped += (uint64_t)(p->source_start - end);
	rk_say(RK_WARN, "Mirror %s: skipped offsets %" PRId64 " to %" PRId64 " of %s-%d, which the source deleted before they "
	    "were copied. The earlier records are %s, because sync.log.start.enabled is true.", p->mirror->name,
	    end, p->source_start - 1, p->at->topic->name.at, p->at->index,
	    keep ? "set aside in .cut files (see doc/recovery.md)" : "removed here too");
	return true;
}

static void
fail_at_gap(struct mirror_partition *p)
{
	if (core_start(p->at) == core_end(p->at) && p->at->topic->rules.tiered)
		mirror_fail(p, MIRROR_RETENTION_PASSED, "The log here is empty, and the source has deleted offsets %" PRId64 " to %"
		    PRId64 ". If the log was lost, remote storage may still have them: use --stop, which continues from there, and "
		    "then --start --undo-stop. --recover --accept-loss deletes those remote records.", core_end(p->at),
		    p->source_start - 1);
	else
		mirror_fail(p, MIRROR_RETENTION_PASSED, "The source deleted offsets %" PRId64 " to %" PRId64 " before they were "
		    "copied. The records here are kept. Stop the topic to keep them, or use --recover --accept-loss to set them "
		    "aside and continue after the gap.", core_end(p->at), p->source_start - 1);
}

/* The source's log starts after this one's end. False: the partition has failed, or retries. */
static bool
cross_gap(struct mirror_partition *p)
{
	int64_t end = core_end(p->at);
	bool first = mirror_is_first_copy(p);

	if (!first && !p->accept_loss && mirror_follows_start(p) && !(failing_back(p) && core_start(p->at) < end))
		return skip_deleted(p);
	if (!first && !p->accept_loss) {
		RK_RARE("mirror: the source deleted records before the copy");
		mirror_lag_update(p, rk_max(p->source_offset, p->source_start), rk_now(p->mirror->set->env));
		fail_at_gap(p);
		return false;
	}
	if (!first)
		RK_RARE("mirror: a gap is skipped with consent");
	/* The source may never have had the records here, so they go by a truncation, which no election undoes. */
	if (core_start(p->at) < end) {
		start_over(p, "the source has deleted records that were not copied");
		return false;
	}
	enum rk_err err = core_mirror_restart(p->at, p->source_start);
	if (err != RK_OK) {
		mirror_fail_storage(p, err);
	} else if (first) {
		RK_RARE("mirror: the first copy starts above offset 0");
		rk_say(RK_INFO, "Mirror %s: %s-%d begins at offset %" PRId64 ", where the source's log starts.", p->mirror->name,
		    p->at->topic->name.at, p->at->index, p->source_start);
	} else {
		count_consented_skip(p, end, p->source_start);
	}
	return err == RK_OK;
}

static bool
has_producers(struct st_log *log)
{
	const struct st_producers *producers = st_log_producers(log);

	return producers != NULL && st_producers_stored(producers) > 0;
}

int64_t
mirror_producers_below(const struct mirror_partition *p)
{
	if (p->wanted != KP_TRUNCATION_NONE)
		return p->wanted_offset;
	int64_t end = core_end(p->at), next = rk_max(end, rk_max(p->source_start, p->first_offset));
	bool known = core_start(p->at) < end
	    || (p->at->log != NULL && st_log_producer_bytes(p->at->log) >= ST_PRODUCER_BYTES && has_producers(p->at->log));

	return known && next == end ? 0 : next;
}

/* Followers ask for the producers when they restart their logs, and in each leader epoch. False: the partition
 * retries. */
static bool
inherit_producers(struct mirror_partition *p, struct rk_str producers, bool restarted)
{
	struct st_log *log = p->at->log;

	if (producers.len <= 0 || log == NULL || has_producers(log))
		return true;
	enum rk_err err = st_log_import_producers(log, producers);
	if (err != RK_OK)
		mirror_fail_storage(p, err);
	else if (!restarted && p->at->set != NULL && has_producers(log))
		p->needs_epoch = true;
	return err == RK_OK;
}

/* An earlier leader may have emptied the log. A replica that met the new copy could keep a part of its own. */
static bool
waits_for_replicas(struct mirror_partition *p)
{
	int64_t start = core_start(p->at);
	const struct core_topic *t = p->at->topic;
	bool emptied = start == core_end(p->at) && (start > 0 || t->rules.compact || t->mirror->undo_epoch > 0);

	return (p->truncated || emptied) && !mirror_followed(p);
}

/* False: the partition waits for a new leader epoch, or for its replicas. */
static bool
is_ready(struct mirror_partition *p)
{
	if (p->needs_epoch || p->leader_epoch <= p->source_epoch) {
		mirror_raise_epoch(p);
		return false;
	}
	if (waits_for_replicas(p)) {
		await_replicas(p);
		return false;
	}
	p->truncated = false;
	return true;
}

void
mirror_on_epoch_end(struct mirror_partition *p, struct kp_tip source, struct rk_str producers)
{
	int64_t shared = core_end(p->at);
	enum rk_err err = RK_OK;

	if (p->wanted != KP_TRUNCATION_NONE) {
		request_truncation(p, producers);
		return;
	}
	if (source.epoch == last_epoch(p) && p->at->log != NULL
	    && kp_ids_differ(source.id, st_log_epoch_id(p->at->log, source.epoch))) {
		mirror_fail_replaced(p, "it has used a leader epoch again for other records");
		return;
	}
	if (source.end < 0 || source.epoch < 0) /* a log in an old message format has no epochs */
		p->anonymous = true;
	else
		err = shared_end(p, source.epoch, source.end, &shared);
	if (err != RK_OK) {
		mirror_fail_storage(p, err);
		return;
	}
	if (shared < core_end(p->at)) {
		diverged(p, shared);
		return;
	}
	if (mirror_history_unknown(p)) {
		on_unknown_history(p);
		return;
	}
	if (p->first_offset > core_end(p->at) && p->at->topic->mirror->undo_epoch > 0 && !is_ready(p))
		return; /* the truncation is committed before the log moves to start.position */
	if (!mirror_begin(p) || (p->source_start > core_end(p->at) && !cross_gap(p)))
		return;
	if (!inherit_producers(p, producers, core_end(p->at) > shared))
		return;
	p->accept_loss = false;
	core_mirror_compared(p->at);
	if (is_ready(p)) {
		mirror_verify_begin(p);
		mirror_enter(p, p->fetcher, PHASE_FETCH);
	}
}
