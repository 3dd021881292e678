/* copy.c - the leader copies closed segments, one at a time: it records the start, uploads, and records the finish.
 * A follower does so only to replace a damaged copy (proof.c). */
#include "base/logging/rare.h"
#include "src/core/lease.h"
#include "src/core/partition/offsets.h"
#include "src/core/replication/follow.h"
#include "src/tier/inside.h"
#include "storage/integrity/damage.h"

enum { BACKOFF_DOUBLINGS = 6, UNDELETED_MAX = 8 };

struct tier_copy {
	struct tier_replica *replica;
	struct st_remote_segment *segment;
	struct tier_write *writing;
	struct st_remote_op *upload;
	bool uploaded; /* its manifest may exist, and any replica may record the finish, so the objects must stay */
};

bool
tier_is_copying(const struct tier_replica *r, struct rk_uuid segment)
{
	return r->copy != NULL && rk_uuid_eq(r->copy->segment->id, segment);
}

void
tier_copy_cancel(struct tier_replica *r)
{
	struct tier_copy *c = r->copy;

	if (c == NULL)
		return;
	struct st_catalog_entry *e = st_catalog_entry(&r->tier->catalog, c->segment->id);
	if (e != NULL && !c->uploaded && (c->upload == NULL || !st_remote_may_be_stored(c->upload))) {
		RK_RARE("tier: an unfinished copy is abandoned");
		e->abandoned = true;
	}
	tier_write_cancel(&c->writing);
	st_remote_cancel(&c->upload);
	tier_slot_release(r->tier, SLOT_COPY);
	rk_mem_put(c->segment);
	rk_mem_put(c);
	r->copy = NULL;
}

/* Every attempt leaves records, so the next one waits: see may_retry. */
static void
end_copy(struct tier_replica *r, bool ok)
{
	tier_count(r->tier, r, TIER_COPY, ok, r->copy->segment->bytes);
	tier_copy_cancel(r);
	if (ok) {
		r->copy_failures = 0;
		tier_schedule(r);
		return;
	}
	r->copy_after = r->tier->probes + (UINT64_C(1) << rk_min(r->copy_failures, BACKOFF_DOUBLINGS));
	r->copy_failures++;
	tier_describe_cancel(r); /* so that the descriptor is written again */
}

/* If the store refuses the descriptor too, that write shows when it is back, and no long back-off is needed. */
void
tier_copy_on_described(struct tier_replica *r, bool ok)
{
	if (ok) {
		tier_schedule(r);
	} else if (r->copy_failures > 0) {
		r->copy_failures = 1;
		r->copy_after = rk_min(r->copy_after, r->tier->probes + 1);
	}
}

static void
record(struct tier_copy *c, enum st_remote_state state, tier_written *done)
{
	const struct st_remote_segment *s = c->segment;

	tier_write(c->replica->tier, &c->writing, &s, 1, state, false, done, c);
}

/* A mirror's leader can truncate its log, and the log start can pass the segment. */
static bool
still_in_log(const struct tier_copy *c)
{
	struct st_log *log = c->replica->at->log;
	const struct st_epochs *epochs = log == NULL ? NULL : st_log_epochs(log);
	const struct st_remote_segment *s = c->segment;

	return epochs != NULL && st_log_start(log) < s->end && s->end <= st_log_end(log)
	    && rk_max(st_epochs_at(epochs, s->end - 1), 0) == st_epochs_last(&s->epochs);
}

static void
on_finish_recorded(void *arg, bool ok)
{
	struct tier_copy *c = arg;
	struct tier_replica *r = c->replica;
	const struct st_remote_segment *s = c->segment;

	if (!ok) {
		record(c, ST_COPY_FINISHED, on_finish_recorded);
		return;
	}
	rk_say(RK_DEBUG, "%s-%d: copied offsets %" PRId64 " to %" PRId64 " (%u bytes) to remote storage.",
	    s->partition.topic.at,
	    s->partition.index, s->start, s->end - 1, s->bytes);
	end_copy(r, tier_chain(r) != NULL && r->chain.copied_end >= s->end);
}

static void
on_uploaded(void *arg, struct st_remote_result *result)
{
	struct tier_copy *c = arg;
	struct tier_replica *r = c->replica;

	c->uploaded = st_remote_may_be_stored(c->upload);
	c->upload = NULL;
	if (!tier_running(r->tier) || !still_in_log(c)) {
		RK_RARE("tier: a segment leaves the log during its upload");
		tier_copy_cancel(r);
		tier_schedule_later(r);
		return;
	}
	if (result->cause != RK_OBJECT_OK) {
		if (result->damaged_offset >= 0)
			st_damage_suspect(r->at->log, c->segment->start, result->damaged_pos, result->damaged_offset, ST_BAD_CRC);
		if (result->cause == RK_OBJECT_LOCAL)
			tier_damage_found(r, c->segment->start);
		RK_RARE("tier: an upload fails");
		tier_report(r->tier, r, result->cause, "failed to copy a segment to remote storage (%s). It stays on the local disk, "
		    "and the copy is retried.", result->why);
		end_copy(r, false);
		return;
	}
	struct st_remote_segment *started = c->segment;
	started->custom = result->bytes;
	c->segment = st_remote_segment_copy(started);
	rk_mem_put(started);
	record(c, ST_COPY_FINISHED, on_finish_recorded);
}

static bool
export(struct tier_replica *r, int64_t offset, struct rk_arena *a, struct st_export *to)
{
	enum rk_err err = st_log_export(r->at->log, offset, a, to);

	if (err == RK_CORRUPT_MESSAGE)
		tier_damage_found(r, offset);
	if (err != RK_OK && err != RK_REQUEST_TIMED_OUT)
		tier_report(r->tier, r, RK_OBJECT_LOCAL, "failed to read the segment at offset %" PRId64 " for a copy to remote "
		    "storage (%s). Retrying. Check the disk.", offset, rk_err_name(err));
	return err == RK_OK;
}

static void
on_start_recorded(void *arg, bool ok)
{
	struct tier_copy *c = arg;
	struct tier_replica *r = c->replica;
	const struct st_remote_segment *s = c->segment;
	struct st_export from;
	struct rk_arena a;

	rk_arena_init(&a, TIER_ARENA_MAX);
	if (ok && still_in_log(c)) {
		struct st_local_segment local = st_log_segment_at(r->at->log, s->start);
		struct st_damaged_ranges damaged;
		if (!local.active && local.start == s->start && local.end == s->end && local.bytes == s->bytes
		    && tier_damage_to_copy(r, s->start, &damaged) == NULL && export(r, s->start, &a, &from)) {
			c->upload = st_remote_upload(r->tier->remote, s, &from, &damaged, on_uploaded, c);
			rk_file_drop(from.file);
		}
	}
	rk_arena_free(&a);
	if (c->upload == NULL) {
		RK_RARE("tier: a copy ends before its upload");
		end_copy(r, false);
	}
}

/* NULL: its files cannot be read now. */
static struct st_remote_segment *
describe(struct tier_replica *r, struct st_local_segment local)
{
	const struct st_epochs *epochs = st_log_epochs(r->at->log);
	int64_t max_ms = st_log_segment_ms(r->at->log, local.start), now = rk_wall(r->tier->env);
	struct st_export from;
	struct rk_arena a;

	rk_arena_init(&a, TIER_ARENA_MAX);
	bool readable = export(r, local.start, &a, &from);
	rk_arena_free(&a);
	if (!readable)
		return NULL;
	rk_file_drop(from.file);
	struct st_remote_segment s = { .partition = tier_partition(r), .id = rk_env_uuid(r->tier->env), .start = local.start,
		.end = local.end, .max_ms = max_ms == INT64_MAX ? now : max_ms, .event_ms = now, .custom = RK_STR_NULL,
		.broker = r->tier->conf->node_id, .bytes = local.bytes, .txn_empty = from.aborted.len == 0,
		.log_start = rk_max(r->committed_start, 0) };
	for (uint32_t i = 0; i < epochs->count && epochs->at[i].start < s.end; i++)
		st_epochs_begin(&s.epochs, epochs->at[i].epoch, rk_max(epochs->at[i].start, s.start));
	if (s.epochs.count == 0) /* compaction has removed all of epoch 0 */
		st_epochs_begin(&s.epochs, 0, s.start);
	struct st_remote_segment *copy = st_remote_segment_copy(&s);
	st_epochs_free(&s.epochs);
	return copy;
}

/* KIP-1241 */
static bool
lag_reached(const struct tier_replica *r, struct st_local_segment s)
{
	const struct conf_topic *c = r->at->topic->conf;
	int64_t ms = c->remote_copy_lag_ms != -1
	    ? c->remote_copy_lag_ms : tier_local_limit(c->local_retention_ms, c->retention_ms);
	int64_t bytes = c->remote_copy_lag_bytes != -1 ? c->remote_copy_lag_bytes
						       : tier_local_limit(c->local_retention_bytes, c->retention_bytes);

	if (ms == 0 || bytes == 0)
		return true;
	int64_t age = rk_wall(r->tier->env) - st_log_segment_ms(r->at->log, s.start);
	return (ms > 0 && (age < 0 || age >= ms)) || (bytes > 0 && st_log_bytes_from(r->at->log, s.end, NULL) >= bytes);
}

/* Bounds the records and catalog entries of failed copies. A store that refuses all writes gets one attempt, because
 * the next waits until the partition's descriptor has been written, which needs no record. While a search holds the
 * descriptor back, only the back-off applies. */
static bool
may_retry(struct tier_replica *r, int64_t start)
{
	const struct st_history *h = tier_history(r);
	uint32_t attempts = 0, undeleted = 0;

	if (h == NULL || !r->at->leads) /* a follower writes no descriptor, and only backs off */
		return true;
	for (const struct rk_list *m = h->entries.prev; m != &h->entries; m = m->prev) {
		const struct st_remote_segment *s = &rk_of(m, struct st_catalog_entry, link)->segment;
		if (s->start < start)
			break;
		attempts += s->start == start && s->state != ST_COPY_FINISHED;
		undeleted += s->start == start && s->state == ST_DELETE_STARTED;
	}
	if (r->copy_failures > 0 && undeleted >= UNDELETED_MAX) {
		tier_report(r->tier, r, RK_OBJECT_OK, "copying waits, because %u failed copies of the segment at offset %" PRId64
		    " cannot be deleted from remote storage. Check that brokers may write and delete objects.", undeleted, start);
		return false;
	}
	return (attempts == 0 && r->copy_failures == 0) || (r->describing == NULL && r->described_start >= 0)
	    || tier_needs_recovery(r);
}

void
tier_copy(struct tier_replica *r)
{
	struct tier *t = r->tier;
	int64_t offset = tier_next_to_copy(r);
	struct st_local_segment next = st_log_segment_at(r->at->log, offset);

	if (r->at->leads && !core_lease_expired(t->core)) /* copies go on during an outage of the controllers */
		r->committed_start = rk_max(r->committed_start, core_committed_start(r->at));
	if (r->at->leads && core_start(r->at) > 0 && r->committed_start < 0) { /* an in-sync follower has not fetched yet */
		if (!core_lease_expired(t->core)) /* even with nothing to copy, to learn it before an outage */
			tier_schedule_later(r);
		return;
	}
	if (!r->at->leads && (offset >= r->chain.copied_end || !r->at->follow->electable))
		return;
	/* The rest of a damaged copy is in the active segment, which an idle partition would never close. */
	if (next.active && offset < r->chain.copied_end && r->copy == NULL && r->at->topic->rules.uploads) {
		st_log_roll_active(r->at->log);
		tier_schedule_later(r);
	}
	if (r->copy != NULL || !r->at->topic->rules.uploads || next.active || next.end > core_stable(r->at)
	    || tier_damage_blocks(r, next) || t->probes < r->copy_after || !lag_reached(r, next) || !may_retry(r, next.start))
		return;
	if (tier_quota_exceeded(t, TIER_COPY)) {
		RK_RARE("tier: the copy quota delays an upload");
		tier_schedule_later(r);
		return;
	}
	if (!tier_slot_take(r, SLOT_COPY))
		return;
	struct st_remote_segment *segment = describe(r, next);
	if (segment == NULL) {
		tier_slot_release(t, SLOT_COPY);
		return;
	}
	r->copy = rk_new(struct tier_copy);
	*r->copy = (struct tier_copy){ .replica = r, .segment = segment };
	t->copy_quota.bytes += next.bytes;
	record(r->copy, ST_COPY_STARTED, on_start_recorded);
}
