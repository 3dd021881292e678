/* recover.c - records segments again that __remote_log_metadata has lost.
 *
 * A broker cannot always tell that the topic has lost records. So a replica with a hole in its remote range lists the
 * partition's objects. A deletion removes the manifest first, so a segment that has all its objects has not been
 * deleted. The reverse does not hold: only the descriptor and the discard object show a deletion. A leader reports any
 * other hole, and keeps searching. A follower keeps searching while its log is open. */
#include "base/limits/limit.h"
#include "base/logging/rare.h"
#include "src/tier/inside.h"
#include "storage/remote/descriptor.h"
#include "storage/remote/notes.h"

enum { AUDIT_INTERVALS = 20, HOLE_INTERVALS = 4 };

struct tier_recovery {
	struct tier_replica *replica;
	int64_t end; /* of the remote range, when the search began; or TIER_EVERYTHING */
	bool audits; /* it lists all segments, to end the doubt that a loss of metadata has left */
	uint32_t unreadable; /* of the replica, when the search began; it lists all segments then too */
	bool found_other; /* an unrecorded segment of another history */
	struct st_discard discard; /* if there is one, it lists all segments too */
	int64_t log_start;         /* in the descriptor; -1: there is none */
	int64_t read_crc;          /* of the object that has been read once; or -1 */
	struct st_remote_op *op;
	struct st_listed_segment *page;
	uint32_t next, count, recovered, discarded;
	struct st_list_cursor cursor;
	bool more; /* pages */
	struct st_remote_segment *segment;
	bool start_lost; /* too, and not only the record of the segment's finish */
	struct tier_write *writing;
};

static void
end_recovery(struct tier_recovery *v)
{
	struct tier_replica *r = v->replica;

	st_remote_cancel(&v->op);
	tier_write_cancel(&v->writing);
	rk_mem_put(v->segment);
	rk_mem_put(v->page);
	rk_mem_put(v);
	r->recovery = NULL;
	tier_slot_release(r->tier, SLOT_RECOVER);
}

void
tier_recover_cancel(struct tier_replica *r)
{
	if (r->recovery != NULL)
		end_recovery(r->recovery);
	r->searched_end = r->found_start = r->discarded_end = 0;
	r->audited = false;
}

/* After a failure, the search begins again when the store has responded to a probe. */
static bool
continues(struct tier_recovery *v, const struct st_remote_result *result)
{
	struct tier_replica *r = v->replica;

	v->op = NULL;
	if (result->cause == RK_OBJECT_OK && tier_running(r->tier)
	    && (v->end == TIER_EVERYTHING || (v->end == 0 && !v->audits) || tier_chain(r) != NULL))
		return true;
	if (result->cause != RK_OBJECT_OK) {
		RK_RARE("tier: a search of the store fails");
		tier_report(r->tier, r, result->cause, "failed to search remote storage for offsets that " ST_REMOTE_TOPIC " lacks "
		    "(%s). Retrying; %s. Check that brokers may list the bucket.", result->why,
		    r->at->restoring ? "the partition is offline, because its leader has an empty log" : "retention waits");
	}
	r->recover_after = r->tier->probes + 1;
	end_recovery(v);
	return false;
}

static void examine_next(struct tier_recovery *);

static void
record(struct tier_recovery *v, enum st_remote_state state, tier_written *done)
{
	const struct st_remote_segment *s = v->segment;

	tier_write(v->replica->tier, &v->writing, &s, 1, state, false, done, v);
}

static void
on_finish_recorded(void *arg, bool ok)
{
	struct tier_recovery *v = arg;

	v->recovered += ok;
	if (ok) {
		RK_RARE("tier: a lost segment is recorded again");
		examine_next(v);
	} else {
		end_recovery(v);
	}
}

static void
on_start_recorded(void *arg, bool ok)
{
	if (ok)
		record(arg, ST_COPY_FINISHED, on_finish_recorded);
	else
		end_recovery(arg);
}

static bool
fills_hole(const struct tier_recovery *v, const struct st_remote_segment *s)
{
	const struct tier_chain *c = &v->replica->chain;
	int64_t from = rk_max(s->start, c->key.start), to = rk_min(s->end, v->end);
	struct st_log *log = v->replica->at->log;

	if (v->audits) /* a log that is lost later needs the copies of its local records too */
		to = rk_max(to, st_remote_shared_end(s, st_log_epochs(log), st_log_end(log)));
	return v->end == TIER_EVERYTHING || tier_chain_covered(c, from, to) < to;
}

/* The lost records may include a segment's deletion or replacement. Chains prefer the newer copies. */
static bool
replaces_unreadable(const struct tier_recovery *v, const struct st_remote_segment *s)
{
	const struct st_history *h = tier_history(v->replica);

	if (h == NULL || (v->unreadable == 0 && v->discard.end == 0))
		return false;
	rk_list_each(&h->entries, m) {
		const struct st_catalog_entry *e = rk_of(m, struct st_catalog_entry, link);
		if (((v->unreadable > 0 && e->unreadable) || (e->unlisted && st_discard_covers(v->discard, &e->segment)))
		    && e->segment.start < s->end && s->start < e->segment.end)
			return true;
	}
	return false;
}

static void
on_described(void *arg, struct st_remote_result *result)
{
	struct tier_recovery *v = arg;
	struct tier_replica *r = v->replica;
	const struct st_remote_segment *s = result->segment;

	if (!continues(v, result))
		return;
	const struct st_history *h = tier_history(r);
	r->found_damage |= s == NULL && (h == NULL || v->page[v->next - 1].start >= h->deleted_end);
	if (s == NULL)
		tier_report(r->tier, r, RK_OBJECT_CORRUPT, "the unrecorded remote segment at offset %" PRId64 " is damaged, and is "
		    "left out. Run rookery tiered-storage --check.", v->page[v->next - 1].start);
	if (s == NULL || !(fills_hole(v, s) || replaces_unreadable(v, s) || (v->audits && tier_would_be_abandoned(r, s)))) {
		v->found_other |= v->audits && s != NULL && s->end > r->chain.key.start
		    && st_remote_shared_end(s, st_log_epochs(r->at->log), st_log_end(r->at->log)) < s->end;
		examine_next(v);
		return;
	}
	rk_mem_put(v->segment);
	v->segment = st_remote_segment_copy(s);
	if (v->start_lost)
		record(v, ST_COPY_STARTED, on_start_recorded);
	else
		on_start_recorded(v, true);
}

static void
on_page(void *arg, struct st_remote_result *result)
{
	struct tier_recovery *v = arg;
	size_t size = result->listed_count * sizeof *v->page;

	if (!continues(v, result))
		return;
	rk_mem_put(v->page);
	v->page = memcpy(rk_mem_get(size + 1), result->listed, size);
	v->count = result->listed_count;
	v->next = 0;
	v->more = result->next != NULL;
	if (v->more)
		v->cursor = *result->next;
	examine_next(v);
}

static void
on_audited(void *arg, bool ok)
{
	struct tier_recovery *v = arg;

	v->replica->audited |= v->audits && ok;
	v->replica->ever_audited |= v->replica->audited;
	tier_schedule(v->replica);
	end_recovery(v);
}

/* The catalog may have lost a segment's deletion. Nothing is recorded, because the store may be incomplete instead. */
static void
note_absent(struct tier_replica *r, const struct st_history *h)
{
	r->audit_after = 0;
	rk_list_each(&h->entries, m) {
		struct st_catalog_entry *e = rk_of(m, struct st_catalog_entry, link);
		e->absent = e->unlisted && e->segment.state == ST_COPY_FINISHED;
		if (e->absent)
			r->audit_after = r->tier->probes + AUDIT_INTERVALS;
	}
}

/* The first offset of the remote range that no segment has and no deletion explains; or -1. */
static int64_t
missing_offset(const struct tier_replica *r)
{
	const struct tier_chain *c = &r->chain;
	int64_t hole = tier_chain_covered(c, tier_readable_start(r), c->key.local_start);

	return hole < c->key.local_start ? hole : -1;
}

/* Kafka stores no descriptor, and may not checkpoint the log start. But it cuts the leader epochs off there. They may
 * also have been lost, so this explains only offsets before the first segment. */
static int64_t
start_without_descriptor(struct tier_replica *r)
{
	const struct tier_chain *c = r->found_damage || tier_metadata_lost(r) ? NULL : tier_chain(r);
	const struct st_epochs *epochs = c == NULL ? NULL : st_log_epochs(r->at->log);

	if (epochs == NULL || epochs->count == 0)
		return 0;
	return rk_min(epochs->at[0].start, c->count > 0 ? c->link[0].from : c->key.local_start);
}

static void
end_search(struct tier_recovery *v)
{
	struct tier_replica *r = v->replica;
	const struct tier_chain *c = v->audits && !v->found_other && !r->found_damage ? tier_chain(r) : NULL;
	char bytes[ST_NOTE_BYTES];

	if (v->audits && tier_history(r) != NULL)
		note_absent(r, tier_history(r));
	r->searched_end = v->end;
	r->search_after = r->tier->probes + HOLE_INTERVALS;
	r->discard = v->discard;
	r->found_start = v->log_start < 0 && v->end != TIER_EVERYTHING ? start_without_descriptor(r) : v->log_start;
	/* A replica that has since deleted later local segments has not missed the disabling, and relies on new copies. */
	if (v->end != TIER_EVERYTHING && !r->found_damage && r->chain.key.local_start <= v->discard.end)
		r->discarded_end = v->discard.end;
	r->unreadable -= v->unreadable;
	if (r->at->leads && v->end != TIER_EVERYTHING && tier_chain(r) != NULL && missing_offset(r) >= 0)
		r->audit_after = r->search_after; /* abandoned segments may still arrive too */
	if (c == NULL || !tier_metadata_lost(r)
	    || tier_chain_covered(c, c->key.start, c->key.local_start) < c->key.local_start) {
		on_audited(v, true);
		return;
	}
	const struct st_remote_segment *note = &(struct st_remote_segment){ .partition = tier_partition(r),
		.custom = st_note_write((struct st_note){ .kind = ST_NOTE_COMPLETE }, bytes) };
	tier_write(r->tier, &v->writing, &note, 1, ST_DELETE_FINISHED, false, on_audited, v);
}

/* Replicas pass a recorded deletion without a search, so every later copy of its offsets must be recorded by now. */
static void
record_discards(void *arg, bool ok)
{
	struct tier_recovery *v = arg;
	struct tier_replica *r = v->replica;
	const struct st_history *h = tier_history(r);
	const struct st_remote_segment *gone[RK_DEFAULT_TIER_REMOTE_DELETIONS];
	uint32_t count = 0;

	if (!ok) {
		end_recovery(v);
		return;
	}
	if (h != NULL && !r->found_damage && r->tier->writable)
		rk_list_each(&h->entries, m) {
			const struct st_catalog_entry *e = rk_of(m, struct st_catalog_entry, link);
			if (e->unlisted && e->segment.state == ST_COPY_FINISHED && st_discard_covers(v->discard, &e->segment))
				gone[count++] = &e->segment;
			if (rk_limit_reached(TIER_REMOTE_DELETIONS, count))
				break;
		}
	v->discarded += count;
	if (count > 0) {
		tier_write(r->tier, &v->writing, gone, count, ST_DELETE_STARTED, false, record_discards, v);
		return;
	}
	if (v->discarded > 0)
		rk_say(RK_WARN, "%s-%d: " ST_REMOTE_TOPIC " had lost the deletion of %u remote segments, from when tiered storage "
		    "was disabled. It is recorded again.", r->at->topic->name.at, r->at->index, v->discarded);
	end_search(v);
}

static void
read_discard(struct tier_recovery *v, st_remote_done *done)
{
	const struct st_remote_partition id = tier_partition(v->replica);
	char name[ST_REMOTE_KEY];

	st_remote_discard_name(&id, name);
	v->op = st_remote_get(v->replica->tier->remote, name, done, v);
}

static void
read_descriptor(struct tier_recovery *v, st_remote_done *done)
{
	const struct st_remote_partition id = tier_partition(v->replica);
	char name[ST_REMOTE_KEY];

	st_remote_descriptor_name(&id, name);
	v->op = st_remote_get(v->replica->tier->remote, name, done, v);
}

/* Two reads must agree, because an object that is damaged in transit would show no deletion. */
static bool
needs_another_read(struct tier_recovery *v, const struct st_remote_result *result)
{
	int64_t crc = -1;

	if (result->cause == RK_OBJECT_OK && tier_running(v->replica->tier))
		crc = rk_crc32c(0, result->bytes.at, (size_t)result->bytes.len);
	v->read_crc = crc == v->read_crc ? -1 : crc;
	return v->read_crc >= 0;
}

/* The listing would also be empty if a file system had been unmounted before it. */
static void
on_discard_confirmed(void *arg, struct st_remote_result *result)
{
	if (continues(arg, result))
		record_discards(arg, true);
}

static void
examine_next(struct tier_recovery *v)
{
	struct tier_replica *r = v->replica;
	const struct st_remote_partition id = tier_partition(r);

	while (v->next < v->count && (v->audits || v->unreadable > 0 || v->discard.end > 0
	    || v->page[v->next].start < v->end)) {
		const struct st_listed_segment *listed = &v->page[v->next++];
		struct st_catalog_entry *e = st_catalog_entry(&r->tier->catalog, listed->id);
		if (listed->bytes[ST_OBJECT_LOG] < 0 && listed->bytes[ST_OBJECT_INDEXES] < 0)
			continue; /* the manifest has arrived after the segment's deletion */
		if (e != NULL && e->segment.state != ST_COPY_STARTED) {
			e->unlisted = false;
			continue;
		}
		v->start_lost = e == NULL;
		v->op = st_remote_describe(r->tier->remote, &id, listed, on_described, v);
		return;
	}
	if (v->next == v->count && v->more) {
		RK_RARE("tier: a search lists another page");
		v->op = st_remote_list(r->tier->remote, &id, &v->cursor, on_page, v);
		return;
	}
	if (v->recovered > 0)
		rk_say(RK_WARN, "%s-%d: recovered %u remote segments that " ST_REMOTE_TOPIC " lacked. Keep that topic's retention "
		    "unlimited on Kafka brokers, and never elect its leaders uncleanly.", id.topic.at, id.index, v->recovered);
	if (v->discard.end > 0)
		read_discard(v, on_discard_confirmed);
	else
		end_search(v);
}

bool
tier_needs_recovery(const struct tier_replica *r)
{
	const struct tier_chain *c = &r->chain;
	int64_t from = rk_max(c->key.start, r->searched_end);

	return tier_chain_covered(c, from, c->key.local_start) < c->key.local_start;
}

/* The loss of an abandoned segment's records leaves no hole, so it may go unnoticed while the brokers are down. */
bool
tier_needs_audit(const struct tier_replica *r)
{
	return r->at->leads && !r->audited && r->tier->writable
	    && (tier_metadata_lost(r) || (tier_branch(r) != NULL && !r->ever_audited));
}

static bool
audit_due(const struct tier_replica *r)
{
	return tier_needs_audit(r)
	    || (r->at->leads && r->tier->writable && r->audit_after > 0 && r->tier->probes >= r->audit_after);
}

static void
report_missing(struct tier_replica *r)
{
	const struct tier_chain *c = &r->chain;
	int64_t from = missing_offset(r);

	if (from < 0 || !r->at->leads)
		return;
	RK_RARE("tier: a hole has no evidence of a deletion");
	uint32_t next = tier_chain_find(c, from);
	int64_t to = next < c->count ? rk_min(c->link[next].from, c->key.local_start) : c->key.local_start;
	tier_report(r->tier, r, RK_OBJECT_MISSING, "no remote segment has the offsets %" PRId64 " to %" PRId64 ", and nothing "
	    "shows that they were deleted. Reads of them fail, and retention.ms stops before them. Complete the copy of the "
	    "bucket, or give up all offsets below %" PRId64 " with rookery delete-records.%s", from, to - 1, to,
	    core_read_only(r->at) ? " First run rookery cluster-mirrors --stop, and afterwards --start --undo-stop." : "");
}

bool
tier_search_due(const struct tier_replica *r)
{
	return tier_needs_recovery(r) || audit_due(r) || (r->unreadable > 0 && r->tier->writable)
	    || (r->tier->probes >= r->search_after && missing_offset(r) >= 0);
}

/* An earlier disabling may have deleted the same offsets. The catalog then still lists the newest discarded copy. */
static bool
has_deletion(const struct st_history *h, struct st_discard discard)
{
	if (h == NULL || h->deleted_end < discard.end)
		return false;
	rk_list_each(&h->entries, m) {
		const struct st_remote_segment *s = &rk_of(m, struct st_catalog_entry, link)->segment;
		if (s->state <= ST_COPY_FINISHED && s->event_ms == discard.copied_ms)
			return false;
	}
	return true;
}

static void
on_discard_read(void *arg, struct st_remote_result *result)
{
	struct tier_recovery *v = arg;
	const struct st_remote_partition id = tier_partition(v->replica);

	if (needs_another_read(v, result)) {
		read_discard(v, on_discard_read);
		return;
	}
	if (result->cause == RK_OBJECT_OK)
		v->discard = st_discard_parse(result->bytes);
	else if (result->cause == RK_OBJECT_MISSING)
		result->cause = RK_OBJECT_OK;
	if (!continues(v, result))
		return;
	/* A catalog that has the deletion lists only later copies, which the object covers too if a clock was wrong. */
	if (v->end == TIER_EVERYTHING && has_deletion(tier_history(v->replica), v->discard))
		v->discard = (struct st_discard){ 0 };
	v->op = st_remote_list(v->replica->tier->remote, &id, &v->cursor, on_page, v);
}

static void
on_descriptor_read(void *arg, struct st_remote_result *result)
{
	struct tier_recovery *v = arg;

	if (needs_another_read(v, result)) {
		read_descriptor(v, on_descriptor_read);
		return;
	}
	v->log_start = result->cause == RK_OBJECT_OK ? st_descriptor_log_start(result->bytes) : -1;
	if (result->cause == RK_OBJECT_MISSING)
		result->cause = RK_OBJECT_OK;
	if (continues(v, result))
		read_discard(v, on_discard_read);
}

static void
begin(struct tier_replica *r, int64_t end)
{
	if (r->recovery != NULL || !tier_sync(r) || !tier_slot_take(r, SLOT_RECOVER))
		return;
	struct tier_recovery *v = r->recovery = rk_new(struct tier_recovery);
	v->replica = r;
	r->found_damage = false;
	v->read_crc = -1;
	r->searched_end = r->found_start = r->discarded_end = 0; /* no hole is passed until the damage is known again */
	v->end = end;
	v->unreadable = end != TIER_EVERYTHING && r->tier->writable ? r->unreadable : 0;
	v->audits = end != TIER_EVERYTHING && audit_due(r) && tier_chain(r) != NULL;
	rk_list_each(&tier_history(r)->entries, m) {
		struct st_catalog_entry *e = rk_of(m, struct st_catalog_entry, link);
		e->unlisted = e->segment.state == ST_COPY_FINISHED;
	}
	read_descriptor(v, on_descriptor_read);
}

void
tier_recover(struct tier_replica *r)
{
	if (r->recovery != NULL || r->tier->probes < r->recover_after)
		return;
	if (tier_chain(r) == NULL) { /* a new follower, which cannot start from an unreadable segment */
		if (r->unreadable > 0 && r->tier->writable)
			begin(r, 0);
	} else if (tier_search_due(r)) {
		begin(r, r->chain.key.local_start);
	} else {
		report_missing(r);
	}
}

bool
tier_recover_everything(struct tier_replica *r)
{
	if (r->searched_end != TIER_EVERYTHING)
		begin(r, TIER_EVERYTHING);
	return r->searched_end == TIER_EVERYTHING;
}

bool
tier_found_discarded(const struct tier_replica *r, const struct st_catalog_entry *e)
{
	return r->searched_end == TIER_EVERYTHING && e->unlisted && st_discard_covers(r->discard, &e->segment);
}
