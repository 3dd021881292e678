/* stored.c - finds the end of a partition's current history in the store.
 *
 * The catalog may have been lost together with the log. So the leader also lists the partition's segments, and reads
 * its descriptor and its restore point. */
#include "src/tier/history/history.h"

/* --- The descriptor and the restore point */

static void
take_object(struct tier_replica *r, struct tier_descriptor *d, struct rk_str text)
{
	bool descriptor = d->next == TIER_DESCRIPTOR;
	struct st_descriptor parsed;
	struct rk_arena a;

	rk_arena_init(&a, TIER_ARENA_MAX);
	const char *why = descriptor ? st_descriptor_parse(text, &a, &parsed) : st_restore_point_parse(text, &a, &d->point);
	if (descriptor) {
		d->log_start = why == NULL ? parsed.log_start : -1;
		d->leader_epoch = why == NULL ? parsed.leader_epoch : -1;
		if (why != NULL || !st_branch_read(parsed.history, &d->branch))
			d->branch = (struct st_branch){ 0 };
		d->dropped_below = why == NULL ? parsed.dropped_below : 0;
		d->written_ms = why == NULL ? parsed.written_ms : 0;
		d->branch.continued_end = 0; /* so that the catalog learns it again */
	} else {
		r->resume.saved_epoch = d->point.leader_epoch;
	}
	if (why != NULL && text.len > 0)
		rk_say(RK_WARN, "%s-%d: ignoring its %s in remote storage (%s). Deleted records may return.", r->at->topic->name.at,
		    r->at->index, descriptor ? "log start offset" : "restore point", why);
	rk_arena_free(&a);
	d->next++;
	d->reads = 0;
}

/* Two reads must agree, because one that is damaged in transit would be ignored, and an older descriptor has no
 * checksum. */
static void
on_object(void *arg, struct st_remote_result *result)
{
	struct tier_replica *r = arg;
	struct tier_descriptor *d = r->resume.descriptor;

	d->op = NULL;
	tier_slot_release(r->tier, SLOT_REBUILD);
	if (result->cause != RK_OBJECT_OK && result->cause != RK_OBJECT_MISSING) {
		tier_report(r->tier, r, result->cause, "failed to read the log start offset from remote storage (%s). The "
		    "partition is offline until that succeeds.", result->why);
		return;
	}
	struct rk_str text = result->cause == RK_OBJECT_OK ? result->bytes : rk_lit("");
	uint32_t crc = rk_crc32c(0, text.at, (size_t)text.len);
	if (d->reads++ > 0 && crc == d->crc)
		take_object(r, d, text);
	d->crc = crc;
	tier_schedule(r);
}

static void
read_objects(struct tier_replica *r)
{
	struct st_remote_partition id = tier_partition(r);
	char name[ST_REMOTE_KEY];

	if (r->resume.descriptor == NULL)
		r->resume.descriptor = rk_new(struct tier_descriptor);
	struct tier_descriptor *d = r->resume.descriptor;
	if (d->next < TIER_OBJECTS && d->op == NULL && tier_slot_take(r, SLOT_REBUILD)) {
		(d->next == TIER_DESCRIPTOR ? st_remote_descriptor_name : st_remote_restore_point_name)(&id, name);
		d->op = st_remote_get(r->tier->remote, name, on_object, r);
	}
}

void
tier_stored_cancel(struct tier_replica *r)
{
	struct tier_descriptor *d = r->resume.descriptor;

	if (d != NULL && d->op != NULL)
		tier_slot_release(r->tier, SLOT_REBUILD);
	if (d != NULL)
		st_remote_cancel(&d->op);
	rk_mem_put(d);
	r->resume.descriptor = NULL;
}

/* --- Choosing a segment */

struct choice {
	const struct st_remote_segment *segment;
	struct kp_tip tip;
	int64_t highest_end; /* of all that were considered */
};

/* The point may be NULL. */
static struct choice
newest(const struct tier_replica *r, int32_t max_epoch, const struct st_kept *kept,
    const struct st_restore_point *point)
{
	struct choice best = { .tip.epoch = -1 };

	rk_list_each(&tier_history(r)->entries, m) {
		const struct st_catalog_entry *e = rk_of(m, struct st_catalog_entry, link);
		const struct st_remote_segment *s = &e->segment;
		struct kp_tip tip = st_kept_tip(kept, s);
		if (s->state != ST_COPY_FINISHED || tip.epoch < 0 || tip.epoch > max_epoch || tier_found_discarded(r, e)
		    || (point != NULL && st_restore_point_removes(point, s)))
			continue;
		best.highest_end = rk_max(best.highest_end, tip.end);
		if (best.segment == NULL || st_kept_prefers(kept, s, best.segment))
			best = (struct choice){ s, tip, best.highest_end };
	}
	return best;
}

/* True if only the restore of the topic can be due. Its command has recorded the usable segments and the log start. */
static bool
restores_topic(const struct tier_replica *r, const struct st_history *h)
{
	const struct core_partition *p = r->at;
	const struct st_branch *b = tier_branch(r);

	if (!kp_history_promoted(0, p->leader_epoch) || p->topic->mirror != NULL || (b != NULL && b->restore.leader_epoch > 0))
		return false;
	struct choice c = newest(r, p->leader_epoch - 1, &(const struct st_kept){ 0 }, NULL);
	return p->isr > 1 || r->resume.complete
	    || (c.segment != NULL ? kp_history_promoted(c.tip.epoch, p->leader_epoch) : h->end == 0 && h->restore_start > 0);
}

/* What a wrong store lacks is no evidence. A restore depends only on the catalog and the chosen segment. */
static bool
doubts_store(const struct tier_replica *r)
{
	return r->tier->stats.unmarked_store && r->resume.restored_end == 0;
}

void
tier_stored_search(struct tier_replica *r)
{
	if (doubts_store(r)) {
		tier_stored_cancel(r);
		tier_recover_cancel(r);
		tier_report(r->tier, r, RK_OBJECT_OK, "the partition is offline, because its log may be lost and remote storage may "
		    "be misconfigured. Run rookery cluster doctor.");
	} else if (restores_topic(r, tier_history(r)) || tier_recover_everything(r)) {
		read_objects(r);
	}
}

/* Takes the latest of the catalog's branch, the descriptor's and the restore point. Returns the point in that case. */
static const struct st_restore_point *
choose_history(const struct tier_descriptor *d, struct tier_facts *f)
{
	const struct st_branch *b = f->branch;

	if (tier_branch_applies(&d->branch, f->leader_epoch) && (b == NULL || d->branch.leader_epoch > b->leader_epoch))
		b = f->branch = &d->branch;
	if (b != NULL && (d->point.leader_epoch < b->leader_epoch || d->point.leader_epoch == b->restore.leader_epoch
	    || d->point.leader_epoch >= f->leader_epoch))
		return NULL;
	f->branch = NULL;
	return &d->point;
}

const struct st_remote_segment *
tier_stored_facts(struct tier_replica *r, struct tier_facts *f)
{
	const struct st_history *h = tier_history(r);
	const struct tier_descriptor *d = r->resume.descriptor;

	if (h == NULL)
		return NULL;
	bool topic = restores_topic(r, h), synced = tier_synced(r);
	bool probed = r->tier->readable || r->resume.restored_end > 0;
	bool known = synced && probed && !doubts_store(r) && d != NULL && d->next == TIER_OBJECTS
	    && (topic || r->searched_end == TIER_EVERYTHING);
	const struct st_restore_point *point = known ? choose_history(d, f) : NULL;
	const struct st_kept kept = f->branch == NULL ? tier_mirrored_at_most(r, known ? d : NULL, f)
	    : (struct st_kept){ .branch = f->branch };
	struct choice c = newest(r, topic ? kp_history_closing_epoch(f->leader_epoch) : f->leader_epoch - 1, &kept, point);
	const struct st_branch *b = kept.truncation.own_epoch == 0 ? kept.branch : NULL;
	int64_t start = rk_max(h->restore_start, b != NULL && (b == f->branch || !topic) ? b->log_start : 0);
	int64_t began = b != NULL ? b->leader_epoch : kept.truncation.own_epoch;

	if (f->start == f->log.end || !tier_lacks_restore(f))
		start = rk_max(start, f->start);
	/* An earlier leader's log start may belong to a history that was dropped. */
	if (known && !topic && d->leader_epoch >= rk_max(c.tip.epoch, began))
		start = rk_max(start, d->log_start);
	if (known && !topic && c.segment != NULL && c.tip.epoch >= began)
		start = rk_max(start, rk_min(c.segment->log_start, c.tip.end));
	f->catalog_end = h->end;
	f->stored_start = start;
	f->stored = (struct kp_tip){ c.tip.epoch, known ? c.tip.end : c.highest_end, 0 }; /* the store may choose any */
	if (synced)
		f->knowledge = known || (topic && c.highest_end <= start) ? TIER_SEARCHED : TIER_SYNCED;
	return c.segment;
}
