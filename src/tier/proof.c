/* proof.c - a replica deletes a local segment only after it has proved the remote copy intact. The metadata knows
 * nothing of a damaged upload, of a lifecycle rule, or of a broker that is configured with another bucket.
 *
 * A replica that has the records replaces a damaged or missing copy by copying its offsets again, and chains then leave
 * it out. It stays in the store until it expires: the damage may have happened in transit, and another replica may rely
 * on it. */
#include "base/logging/rare.h"
#include "src/tier/owner.h"
#include "storage/tiered/compare.h"

enum { FAILURES_TO_REPLACE = 2, DOUBLINGS_MAX = 4, PROOF_LIFETIME_MS = 3600000 };

static void
end_check(struct tier_replica *r)
{
	r->checking = NULL;
	rk_mem_put(r->ownership);
	r->ownership = NULL;
	tier_slot_release(r->tier, SLOT_CHECK);
}

/* The failures still count, because frequent config changes or elections must not prevent a replacement. */
void
tier_check_cancel(struct tier_replica *r)
{
	if (r->checking != NULL) {
		st_remote_cancel(&r->checking);
		end_check(r);
	}
	r->checked_end = r->checked_until_ms = 0;
	r->proof = (struct tier_proof){ 0 };
}

static const char *
advice(enum rk_object_cause cause)
{
	if (cause == RK_OBJECT_MISSING)
		return "Check that all brokers use the same bucket and prefix, and that nothing else deletes objects. If so, "
		       "the local records are copied again.";
	if (cause != RK_OBJECT_CORRUPT)
		return "Retrying when remote storage is available.";
	return "If the copy stays damaged, the local records are copied again.";
}

/* A follower gives the leader time to do it. */
static uint32_t
failures_to_replace(const struct tier_replica *r)
{
	return r->at->leads ? FAILURES_TO_REPLACE : 2 * FAILURES_TO_REPLACE;
}

/* The next proof waits, because it may download the whole segment. */
static void
postpone(struct tier_replica *r)
{
	struct tier_proof *p = &r->proof;
	int64_t interval_ms = rk_min(r->tier->conf->remote_log_manager_task_interval_ms, INT32_MAX);

	p->retry_ms = rk_after(rk_now(r->tier->env), interval_ms << p->doublings);
	p->doublings += p->doublings < DOUBLINGS_MAX;
}

static void
count_failure(struct tier_replica *r, bool incomplete)
{
	struct tier_suspect *s = tier_suspect(r, r->proof.segment);

	if (s->incomplete != incomplete)
		r->chain.key.version = -1;
	s->incomplete = incomplete;
	postpone(r);
	if (++s->failures == failures_to_replace(r))
		tier_schedule(r);
}

static void
accept_proof(struct tier_replica *r)
{
	tier_suspect_clear(r, r->proof.segment);
	r->checked_end = r->checking_end;
	r->checked_until_ms = rk_after(rk_now(r->tier->env), PROOF_LIFETIME_MS);
	r->proof = (struct tier_proof){ 0 };
	tier_schedule(r);
}

static void
on_ownership(void *arg, struct st_remote_result *result)
{
	struct tier_replica *r = arg;
	bool right_store = result->cause == RK_OBJECT_OK && tier_running(r->tier)
	    && strcmp(r->ownership->owner, r->tier->cluster_id) == 0 && r->ownership->generation >= r->proof.generation;

	end_check(r);
	if (right_store && r->proof.intact)
		accept_proof(r);
	else if (right_store)
		count_failure(r, false);
	else /* the next probe reports the cause */
		r->proof.retry_ms = rk_after(rk_now(r->tier->env), r->tier->conf->remote_log_manager_task_interval_ms);
}

/* A copy that lacks a part of this replica's log is replaced like a damaged one. */
static bool
is_complete(struct tier_replica *r, const struct st_outline *outline)
{
	int64_t at;

	if (!tier_running(r->tier) || r->at->log == NULL)
		return false;
	enum st_comparison c = st_log_compare_copy(r->at->log, outline, r->proof.from, r->checking_end, &at);
	if (c == ST_COPY_COMPLETE || (c == ST_LOCAL_UNREADABLE && r->proof.own))
		return true;
	if (c == ST_LOCAL_UNREADABLE) {
		postpone(r);
		tier_report(r->tier, r, RK_OBJECT_LOCAL, "keeping a local segment, because offset %" PRId64 " cannot be read for "
		    "a comparison with its remote copy. Retrying. Check the disk.", at);
	} else if (c == ST_GAPS_UNEXPLAINED) {
		postpone(r);
		tier_report(r->tier, r, RK_OBJECT_CORRUPT, "keeping a local segment, because its remote copy has %" PRIu32 " gaps, "
		    "the last at offset %" PRId64 ", and this replica shows no sign of compaction. To read the missing records, make "
		    "this broker the leader. If the topic was once compacted, or to give them up, reassign the partition away from "
		    "this broker.", outline->gaps, at);
	} else {
		count_failure(r, true);
		tier_report(r->tier, r, RK_OBJECT_CORRUPT, "keeping a local segment, because its remote copy lacks %s offset "
		    "%" PRId64 ". The local records will be copied again.",
		    c == ST_COPY_LACKS_RECORDS ? "records from" : "a correct index entry for the transaction aborted at", at);
	}
	return false;
}

/* A file system may have been unmounted since the last probe, and the copy have gone to its mount point. */
static void
on_proved(void *arg, struct st_remote_result *result)
{
	struct tier_replica *r = arg;

	r->proof.intact = result->cause == RK_OBJECT_OK && is_complete(r, result->outline);
	if ((r->proof.intact || result->cause == RK_OBJECT_MISSING) && tier_running(r->tier)) {
		r->proof.generation = tier_expected_generation(r->tier);
		r->ownership = rk_new(struct st_ownership);
		r->checking = st_remote_read_ownership(r->tier->remote, r->tier->cluster_id, r->ownership, on_ownership, r);
	} else {
		end_check(r);
	}
	if (result->cause == RK_OBJECT_OK)
		return;
	if (result->cause == RK_OBJECT_CORRUPT)
		count_failure(r, false);
	if (tier_running(r->tier) && core_start(r->at) < r->checking_end) {
		RK_RARE("tier: a local segment stays because its copy cannot be read");
		tier_report(r->tier, r, result->cause, "keeping a local segment, because its remote copy cannot be read (%s). %s",
		    result->why, advice(result->cause));
	}
}

/* The chain and the leader epochs begin at the log start. Below it, a local batch shows which copy has the same
 * history. The segment is NULL if there is none. */
static struct tier_link
find_copy(struct tier_replica *r, int64_t from)
{
	const struct st_history *h = tier_history(r);
	int64_t start = st_log_start(r->at->log);
	struct tier_link newest = { 0 };

	if (from >= start) {
		uint32_t i = tier_chain_find(&r->chain, from);
		rk_assert(i < r->chain.count);
		return r->chain.link[i];
	}
	if (h == NULL)
		return newest;
	rk_list_each(&h->entries, m) {
		const struct st_remote_segment *s = &rk_of(m, struct st_catalog_entry, link)->segment;
		int64_t to = rk_min(s->end, start);
		if (s->state == ST_COPY_FINISHED && s->start <= from && from < to
		    && (newest.segment == NULL || s->event_ms > newest.segment->event_ms)
		    && st_log_batch_has_epoch(r->at->log, to - 1, st_epochs_at(&s->epochs, to - 1)))
			newest = (struct tier_link){ .segment = s, .from = from, .to = to };
	}
	return newest;
}

bool
tier_copy_is_proved(struct tier_replica *r, int64_t end)
{
	/* One copy may cover several local segments, whose deletions are days apart. */
	if (r->checked_until_ms != 0 && rk_now(r->tier->env) >= r->checked_until_ms)
		r->checked_end = r->checked_until_ms = 0;
	/* A crash brings back the offsets from the durable log start on. */
	int64_t first = rk_max(st_log_start_kept(r->at->log), st_log_segment_at(r->at->log, 0).start);
	int64_t from = rk_max(r->checked_end, first);
	struct tier_proof *p = &r->proof;

	if (from >= end || r->checking != NULL)
		return from >= end;
	const struct tier_link l = find_copy(r, from);
	if (l.segment == NULL)
		return false;
	if (!rk_uuid_eq(p->segment, l.segment->id))
		*p = (struct tier_proof){ .segment = l.segment->id, .doublings = p->doublings };
	if (rk_now(r->tier->env) >= p->retry_ms && tier_slot_take(r, SLOT_CHECK)) {
		p->from = from;
		p->own = l.segment->broker == r->tier->conf->node_id;
		r->checking_end = l.to;
		r->checking = st_remote_prove(r->tier->remote, l.segment, on_proved, r);
	}
	return false;
}

/* A new replica must prove the segment that has records on both sides of the leader's local start. So the leader proves
 * it too while a replica is out of sync, although no local deletion may be due. */
static void
prove_for_followers(struct tier_replica *r)
{
	const struct tier_chain *c = &r->chain;
	int64_t start = c->key.local_start;
	uint32_t i = tier_chain_find(c, start);

	if (r->at->leads && r->at->isr < r->at->replicas && i < c->count && c->link[i].from < start)
		(void)tier_copy_is_proved(r, start + 1);
}

static int64_t
next_to_replace(const struct tier_replica *r, const struct st_catalog_entry *e)
{
	const struct tier_chain *c = &r->chain;

	/* A copy that is not newer by its timestamp would replace nothing. */
	if (e == NULL || e->segment.state != ST_COPY_FINISHED || e->segment.event_ms >= rk_wall(r->tier->env))
		return c->copied_end;
	const struct st_history *h = tier_history(r);
	const struct st_epochs *epochs = st_log_epochs(r->at->log);
	struct tier_chain_key local = c->key; /* the earlier records cannot be copied again */
	local.start = rk_max(local.start, local.local_start);
	int64_t next = tier_replaced_end(h, h->entries.next, &e->segment, &local, epochs);
	bool replaceable = next < st_remote_shared_end(&e->segment, epochs, c->key.end);
	return replaceable ? rk_min(next, c->copied_end) : c->copied_end;
}

int64_t
tier_next_to_copy(struct tier_replica *r)
{
	int64_t next = r->chain.copied_end;

	prove_for_followers(r);
	for (uint32_t i = 0; i < r->suspects; i++)
		if (r->suspect[i].failures >= failures_to_replace(r))
			next = rk_min(next, next_to_replace(r, st_catalog_entry(&r->tier->catalog, r->suspect[i].segment)));
	return next;
}
