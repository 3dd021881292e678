/* abandoned.c - remote records that the log has replaced with newer ones, or lacks at its end.
 *
 * An unclean election leaves such a history, and so does a leader that started at offset 0 although the store had its
 * segments. The leader reports it. rookery tiered-storage --restore --partition gives the partition a new leader epoch,
 * and then asks for one of these segments, with a record in __remote_log_metadata. */
#include "src/core/partition/offsets.h"
#include "src/core/upkeep/shared_retention.h"
#include "src/tier/history/history.h"

/* A log with an older epoch than the segment's has won an unclean election, or else it was restored. */
static bool
lost_election(const struct core_partition *p, int32_t epoch)
{
	const struct st_branch *b = tier_branch(p->tier);

	return epoch < p->lineage->unclean_epoch && !kp_history_promoted(epoch, p->leader_epoch)
	    && (b == NULL || epoch >= b->restore.leader_epoch);
}

/* The chain also corrects an outdated leader-epoch-checkpoint. */
static bool
is_in_chain(struct tier_replica *r, const struct st_remote_segment *s)
{
	const struct tier_chain *c = tier_chain(r);
	uint32_t i = c == NULL ? 0 : tier_chain_find(c, s->end - 1);

	return c != NULL && i < c->count && c->link[i].from < s->end
	    && st_epochs_at(&c->link[i].segment->epochs, s->end - 1) == st_epochs_last(&s->epochs);
}

/* The first offset from which the segment is abandoned, or else its end. An epoch jump drops records on purpose. */
static int64_t
abandoned_from(struct core_partition *p, const struct st_epochs *epochs, const struct st_remote_segment *s)
{
	int32_t last = st_epochs_last(&s->epochs);
	int64_t from = rk_max(st_remote_shared_end(s, epochs, core_end(p)), core_start(p));

	if (s->state != ST_COPY_FINISHED || last >= p->leader_epoch || from >= s->end)
		return s->end;
	int32_t successor = from < core_end(p) ? st_epochs_at(epochs, from) : p->leader_epoch;
	if (successor > last)
		return kp_history_promoted(last, successor) ? s->end : from;
	return lost_election(p, last) && !is_in_chain(p->tier, s) ? from : s->end;
}

/* The log may also differ from the history at lower offsets, where it has the earlier epoch, as after a restore. */
static int64_t
fork_offset(struct core_partition *p, const struct st_epochs *epochs, const struct st_history *h,
    struct tier_abandoned all)
{
	rk_list_each(&h->entries, m) {
		const struct st_remote_segment *s = &rk_of(m, struct st_catalog_entry, link)->segment;
		if (s->state != ST_COPY_FINISHED || st_epochs_last(&s->epochs) > all.epoch)
			continue;
		int64_t from = rk_max(st_remote_shared_end(s, epochs, core_end(p)), core_start(p));
		if (from < s->end && st_epochs_at(epochs, from) >= 0 && st_epochs_at(epochs, from) < st_epochs_at(&s->epochs, from))
			all.start = rk_min(all.start, from);
	}
	return all.start;
}

/* NULL: they cannot be read, or a mirror decides what the log has. */
static const struct st_epochs *
epochs_of(const struct core_partition *p)
{
	static const struct st_epochs none;

	return core_read_only(p) ? NULL : p->log == NULL ? &none : st_log_epochs(p->log);
}

struct tier_abandoned
tier_abandoned(struct tier_replica *r)
{
	const struct st_history *h = tier_history(r);
	const struct st_epochs *epochs = r->at->leads && h != NULL ? epochs_of(r->at) : NULL;
	struct tier_abandoned all = { .start = -1, .end = -1, .epoch = -1 };

	if (epochs == NULL)
		return all;
	rk_list_each(&h->entries, m) {
		const struct st_remote_segment *s = &rk_of(m, struct st_catalog_entry, link)->segment;
		int64_t from = abandoned_from(r->at, epochs, s);
		if (from == s->end || (rk_of(m, struct st_catalog_entry, link)->absent && !r->at->restoring))
			continue;
		all.start = all.start < 0 ? from : rk_min(all.start, from);
		all.end = rk_max(all.end, s->end);
		all.epoch = (int32_t)rk_max(all.epoch, st_epochs_last(&s->epochs));
	}
	if (all.start >= 0)
		all.start = fork_offset(r->at, epochs, h, all);
	return all;
}

bool
tier_would_be_abandoned(struct tier_replica *r, const struct st_remote_segment *unrecorded)
{
	const struct st_epochs *epochs = epochs_of(r->at);
	struct st_remote_segment s = *unrecorded;

	s.state = ST_COPY_FINISHED;
	return epochs != NULL && abandoned_from(r->at, epochs, &s) < s.end;
}

/* --- Expiry. The log's records at the same offsets may be older, so the log start does not decide it. */

/* A restore gives up all other histories, and so does an epoch jump. */
static bool
is_given_up(const struct tier_replica *r, const struct st_remote_segment *s)
{
	const struct st_branch *b = tier_branch(r);
	int32_t last = st_epochs_last(&s->epochs);

	return s->state > ST_COPY_FINISHED || (b != NULL && last < b->restore.leader_epoch)
	    || kp_history_promoted(last, r->at->leader_epoch) || core_read_only(r->at);
}

int64_t
tier_abandoned_unexpired(struct tier_replica *r, int64_t ms, int32_t epoch)
{
	const struct st_history *h = tier_history(r);
	const struct st_epochs *epochs = epochs_of(r->at);
	int64_t first = INT64_MAX;

	if (h == NULL || epochs == NULL)
		return first;
	rk_list_each(&h->entries, m) {
		const struct st_remote_segment *s = &rk_of(m, struct st_catalog_entry, link)->segment;
		if (s->max_ms < ms || st_epochs_last(&s->epochs) < epoch || is_given_up(r, s))
			continue;
		int64_t from = abandoned_from(r->at, epochs, s);
		first = from < s->end ? rk_min(first, from) : first;
	}
	return first;
}

/* An old log with a high start can win an unclean election. A newer segment of another history then stays until it is
 * too old, or the log has deleted a still newer record. A log that was empty does not know its own segments. */
bool
tier_outlives_log_start(const struct tier_replica *r, const struct st_remote_segment *s)
{
	const struct st_branch *b = tier_branch(r);
	int32_t last = st_epochs_last(&s->epochs);

	if (b == NULL || last >= b->leader_epoch || is_given_up(r, s)
	    || (b->epochs > 0 && kp_history_contains(st_branch_history(b), (struct kp_tip){ last, s->end, 0 }))
	    || core_start(r->at) > kp_history_epoch_end(st_branch_history(b), last).end)
		return false;
	const struct st_rules rules = core_shared_retention(r->at);
	return !rules.delete_old || rules.retention_ms < 0 || core_configs_outdated(r->tier->core)
	    || s->max_ms >= rk_expiry_date(r->tier->env) - rules.retention_ms;
}

/* --- The operator's request */

void
tier_on_restore_request(struct tier_replica *r, const struct st_remote_record *record)
{
	struct st_restore_request q;

	if (r != NULL && st_restore_request_read(record, &q) && q.leader_epoch >= r->at->leader_epoch)
		r->resume.request = q;
}

/* Returns NULL, or why the request is refused. A record in this epoch would get a second value at its offset. */
static const char *
refusal(struct tier_replica *r, const struct st_catalog_entry *e)
{
	struct core_partition *p = r->at;
	const struct st_epochs *epochs = epochs_of(p);

	if (epochs == NULL)
		return "the log is read-only or unreadable";
	if (tier_branch(r) != NULL && tier_branch(r)->restore.leader_epoch == p->leader_epoch)
		return "a restore is decided already";
	if (p->lineage->restore_epoch != p->leader_epoch) /* a successor would not look for the decision */
		return "an election came first";
	if (core_end(p) != r->resume.request.log_end || st_epochs_last(epochs) >= p->leader_epoch)
		return "records were appended meanwhile; stop the producers";
	if (e == NULL || e->segment.partition.index != p->index || !rk_uuid_eq(e->segment.partition.topic_id, p->topic->id)
	    || abandoned_from(p, epochs, &e->segment) == e->segment.end || r->resume.request.log_start > e->segment.end)
		return "the requested segment is not abandoned";
	if (r->resume.request.log_start == e->segment.end && core_start(p) < core_end(p) && !p->restoring)
		return "the log has records";
	return NULL;
}

/* From here on the leader serves nobody, because even a record that seems to have failed may still arrive. */
static void
accept_request(struct tier_replica *r, const struct st_remote_segment *s)
{
	struct core_partition *p = r->at;
	struct st_branch *b = r->resume.chosen = rk_new(struct st_branch);

	*b = tier_restored_branch(p->leader_epoch, (struct kp_tip){ st_epochs_last(&s->epochs), s->end, 0 },
	    rk_max(r->resume.request.log_start, core_start(p)));
	b->segment = s->id;
	for (uint32_t i = 0; i < s->epochs.count; i++)
		st_branch_inherit(b, s->epochs.at[i]);
	b->restore.copied_ms = rk_wall(r->tier->env);
	rk_list_each(&tier_history(r)->entries, m) /* other brokers' clocks may be ahead */
		b->restore.copied_ms = rk_max(b->restore.copied_ms, rk_of(m, struct st_catalog_entry, link)->segment.event_ms);
	r->resume.accepted_epoch = p->leader_epoch;
	r->resume.unusable = false;
}

void
tier_restore_requested(struct tier_replica *r)
{
	struct core_partition *p = r->at;
	struct st_restore_request *q = &r->resume.request;

	if (rk_uuid_zero(q->segment) || q->leader_epoch > p->leader_epoch)
		return;
	if (p->leads && q->leader_epoch == p->leader_epoch && r->resume.accepted_epoch < p->leader_epoch) {
		if (!tier_sync(r))
			return;
		const struct st_catalog_entry *e = st_catalog_entry(&r->tier->catalog, q->segment);
		const char *why = refusal(r, e);
		if (why != NULL)
			tier_report(r->tier, r, RK_OBJECT_OK, "the request to restore this partition is refused: %s.", why);
		else
			accept_request(r, &e->segment);
	}
	*q = (struct st_restore_request){ 0 };
}
