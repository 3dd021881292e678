/* resume.c - a leader continues its log from the remote history, and serves nobody until it has.
 *
 * That happens in three cases: its log was lost, its topic is being restored into a new cluster, or the operator has
 * requested an abandoned history (abandoned.c). rebuild.c downloads the state at the end of the chosen segment. */
#include "base/logging/rare.h"
#include "src/core/partition/offsets.h"
#include "src/core/replication/epoch_jump.h"
#include "src/tier/inside.h"
#include "storage/dir/pledge.h"

enum object { DESCRIPTOR, RESTORE_POINT, OBJECTS };

/* What the store says about the partition. Two reads of each object must agree, because one that is damaged in transit
 * would be ignored, and an older descriptor has no checksum. */
struct tier_descriptor {
	struct st_remote_op *op;
	enum object next; /* OBJECTS: all are known */
	uint32_t reads, crc;
	int64_t log_start, leader_epoch; /* -1: there is no usable descriptor */
	struct st_restore_point point;
};

static bool
suspects_loss(const struct tier_replica *r)
{
	const struct tier *t = r->tier;
	bool lost = tier_metadata_lost(r);

	for (uint32_t i = 0; i < core_dirs(t->core); i++)
		lost |= st_pledge_losses(core_dir(t->core, i)) > 0;
	return lost;
}

/* Another in-sync replica vouches for the log. */
static bool
is_vouched_for(const struct tier_replica *r)
{
	return r->at->isr > 1;
}

/* A log that never had a record looks like one that was lost. A mirror also empties logs on purpose. Opens no log. */
static bool
may_be_lost(const struct tier_replica *r)
{
	const struct core_partition *p = r->at;

	if (p->leader_epoch == 0 || is_vouched_for(r) || (p->log != NULL ? st_log_end(p->log) : p->high) > 0)
		return false;
	return p->topic->mirror == NULL || (!core_read_only(p) && suspects_loss(r));
}

/* A log that has lost its files keeps its log start, and then looks like one whose records have all expired. Opens no
 * log, so one that is not open is in doubt. */
static bool
may_have_lost_files(const struct tier_replica *r)
{
	const struct core_partition *p = r->at;

	if (p->leader_epoch == 0 || is_vouched_for(r) || p->broken)
		return false;
	if (p->topic->mirror != NULL)
		return false;
	return p->log == NULL ? p->high > 0 : st_log_end(p->log) > 0 && st_log_start(p->log) == st_log_end(p->log);
}

static bool
may_be_restored(const struct core_partition *p)
{
	return p->leader_epoch >= ST_EPOCH_JUMP && p->topic->mirror == NULL;
}

void
tier_resume_on_followed(struct core_partition *p, bool electable, int64_t high)
{
	struct tier_resume *resume = &p->tier->resume;

	resume->clean_epoch = electable ? (int64_t)p->partition_epoch + 1 : 0;
	if (high < 0)
		return;
	resume->caught_up = core_end(p) >= high;
	if (resume->caught_up) {
		resume->unfinished = (struct st_restore_request){ 0 };
	}
}

/* Its previous leader has confirmed its log in this process, and it was then elected cleanly. Being in the ISR is not
 * enough: a replica can return without its folder before the controller has removed it. */
static bool
is_complete(const struct tier_replica *r)
{
	return r->resume.caught_up && r->resume.clean_epoch == r->at->partition_epoch && !suspects_loss(r);
}

void
tier_resume_on_role(struct tier_replica *r)
{
	struct core_partition *p = r->at;

	r->resume.must_abort &= p->leads;
	r->resume.replaced_end = 0;
	r->resume.replaced = false;
	r->resume.point = (struct st_restore_point){ 0 };
	p->restoring = p->leads && (r->resume.must_abort || !rk_uuid_zero(r->resume.unfinished.segment) || may_be_restored(p)
	    || ((may_be_lost(r) || may_have_lost_files(r)) && !is_complete(r)));
}

void
tier_resume_cancel(struct tier_replica *r)
{
	struct tier_descriptor *d = r->resume.descriptor;

	if (d != NULL && d->op != NULL)
		tier_slot_release(r->tier, SLOT_REBUILD);
	if (d != NULL)
		st_remote_cancel(&d->op);
	rk_mem_put(d);
	r->resume.descriptor = NULL;
	st_remote_cancel(&r->resume.saving);
}

/* --- The log start and the restore point */

static void
take_object(struct tier_replica *r, struct tier_descriptor *d, struct rk_str text)
{
	struct st_descriptor parsed;
	struct rk_arena a;

	rk_arena_init(&a, TIER_ARENA_MAX);
	const char *why = d->next == DESCRIPTOR ? st_descriptor_parse(text, &a, &parsed)
	    : st_restore_point_parse(text, &a, &d->point);
	if (d->next == DESCRIPTOR) {
		d->log_start = why == NULL ? parsed.log_start : -1;
		d->leader_epoch = why == NULL ? parsed.leader_epoch : -1;
	}
	if (why != NULL && text.len > 0)
		rk_say(RK_WARN, "%s-%d: ignoring its %s in remote storage (%s). Deleted records may return.", r->at->topic->name.at,
		    r->at->index, d->next == DESCRIPTOR ? "log start offset" : "restore point", why);
	rk_arena_free(&a);
	d->next++;
	d->reads = 0;
}

static void
on_descriptor(void *arg, struct st_remote_result *result)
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

/* NULL: it is being read. */
static const struct tier_descriptor *
read_descriptor(struct tier_replica *r)
{
	struct st_remote_partition id = tier_partition(r);
	char name[ST_REMOTE_KEY];

	if (r->resume.descriptor == NULL)
		r->resume.descriptor = rk_new(struct tier_descriptor);
	struct tier_descriptor *d = r->resume.descriptor;
	if (d->next < OBJECTS && d->op == NULL && tier_slot_take(r, SLOT_REBUILD)) {
		(d->next == DESCRIPTOR ? st_remote_descriptor_name : st_remote_restore_point_name)(&id, name);
		d->op = st_remote_get(r->tier->remote, name, on_descriptor, r);
	}
	return d->next == OBJECTS ? d : NULL;
}

/* --- Choosing a segment */

/* The newest finished segment whose last epoch is at most max_epoch; or NULL. The point may be NULL. */
static const struct st_remote_segment *
newest(const struct st_history *h, int32_t max_epoch, const struct st_restore_point *point)
{
	const struct st_remote_segment *best = NULL;

	rk_list_each(&h->entries, m) {
		const struct st_remote_segment *s = &rk_of(m, struct st_catalog_entry, link)->segment;
		if (s->state == ST_COPY_FINISHED && st_epochs_last(&s->epochs) <= max_epoch && st_remote_is_newer(s, best)
		    && (point == NULL || !st_restore_point_removes(point, s)))
			best = s;
	}
	return best;
}

/* Of any history, because only the store knows which one a restore has removed. */
static bool
has_segment_above(const struct st_history *h, int32_t max_epoch, int64_t offset)
{
	rk_list_each(&h->entries, m) {
		const struct st_remote_segment *s = &rk_of(m, struct st_catalog_entry, link)->segment;
		if (s->state == ST_COPY_FINISHED && st_epochs_last(&s->epochs) <= max_epoch && s->end > offset)
			return true;
	}
	return false;
}

static void
serve(struct tier_replica *r)
{
	rk_assert(!r->resume.must_abort && rk_uuid_zero(r->resume.unfinished.segment) && r->rebuild == NULL);
	r->at->restoring = false;
	tier_resume_cancel(r);
	bool searched = r->searched_end == TIER_EVERYTHING;
	tier_recover_cancel(r);
	r->searched_end = searched ? core_end(r->at) : 0;
}

/* s may be NULL. */
static void
continue_after(struct tier_replica *r, const struct st_remote_segment *s, int64_t start)
{
	const struct st_epochs none = { 0 };
	struct core_partition *p = r->at;

	rk_assert(core_start(p) == core_end(p));
	if (s != NULL && s->end > start)
		tier_rebuild_leader(r, s, start, s->end);
	else if (start <= core_end(p) || core_rebuild(p, start, start, &none, RK_STR_NULL) == RK_OK)
		serve(r);
}

/* The catalog may have been lost together with the log, and a restart forgets every sign of that. Only the store can
 * show that a partition has no history. */
static void
resume_lost(struct tier_replica *r, const struct st_history *h)
{
	const struct tier_descriptor *d;

	if (!tier_recover_everything(r) || (d = read_descriptor(r)) == NULL)
		return;
	const struct st_remote_segment *s = newest(h, r->at->leader_epoch - 1, &d->point);
	/* An earlier leader's log start may belong to a lineage that an unclean election has dropped. */
	bool current = d->leader_epoch >= (s == NULL ? 0 : st_epochs_last(&s->epochs));
	continue_after(r, s, rk_max(rk_max(h->restore_start, core_start(r->at)), current ? d->log_start : 0));
}

static void
resume_restored(struct tier_replica *r, const struct st_history *h)
{
	int32_t max_epoch = r->at->leader_epoch - ST_EPOCH_JUMP;
	int64_t start = rk_max(h->restore_start, core_start(r->at));
	const struct tier_descriptor *d;

	if (!has_segment_above(h, max_epoch, start))
		continue_after(r, NULL, start);
	else if ((d = read_descriptor(r)) != NULL)
		continue_after(r, newest(h, max_epoch, &d->point), start);
}

/* True if all that the catalog knows of the partition was recorded by --restore. */
static bool
is_newly_restored(const struct core_partition *p, const struct st_history *h)
{
	const struct st_remote_segment *s = newest(h, p->leader_epoch - 1, NULL);

	return may_be_restored(p)
	    && (s != NULL ? st_epoch_jumps(st_epochs_last(&s->epochs), p->leader_epoch) : h->end == 0 && h->restore_start > 0);
}

/* Segments are copied only below the last stable offset. So a transaction that is open at the end of one had ended, and
 * its marker is lost. */
static void
abort_transactions(struct tier_replica *r)
{
	enum rk_err err = core_read_only(r->at) ? RK_OK : core_abort_open(r->at);

	if (err != RK_OK) {
		tier_report(r->tier, r, RK_OBJECT_LOCAL, "failed to abort the transactions whose markers were lost (%s). The "
		    "partition is offline until that succeeds. Check the disk.", rk_err_name(err));
		return;
	}
	r->resume.must_abort = false;
	serve(r);
}

/* True if a log may have lost its files, and the catalog has records above its end or may have been lost too. */
static bool
has_lost_files(const struct tier_replica *r)
{
	const struct st_history *h = tier_history(r);

	return may_have_lost_files(r)
	    && (suspects_loss(r) || (h != NULL && has_segment_above(h, r->at->leader_epoch - 1, core_end(r->at))));
}

void
tier_resume(struct tier_replica *r)
{
	struct core_partition *p = r->at;
	const struct st_remote_partition id = tier_partition(r);
	bool lost = may_be_lost(r) || has_lost_files(r);

	rk_assert(p->leads && p->restoring);
	if (r->rebuild != NULL)
		return;
	if (!rk_uuid_zero(r->resume.unfinished.segment)) {
		tier_restore_finish(r);
	} else if (r->resume.must_abort) {
		abort_transactions(r);
	} else if (core_start(p) < core_end(p)) {
		serve(r);
	} else if (!lost && !may_be_restored(p)) {
		if (!may_have_lost_files(r) || tier_loaded(r->tier, &id))
			serve(r);
	} else if (tier_sync(r)) {
		const struct st_history *h = tier_history(r);
		if (lost && !is_newly_restored(p, h))
			resume_lost(r, h);
		else
			resume_restored(r, h);
	}
}

/* --- Installing it */

enum rk_err
tier_resume_empty(struct tier_replica *r, int64_t end)
{
	const struct st_epochs none = { 0 };
	struct core_partition *p = r->at;

	rk_assert(p->leads && core_start(p) == core_end(p) && core_end(p) < end);
	p->restoring = true;
	enum rk_err err = core_rebuild(p, end, end, &none, RK_STR_NULL);
	if (err != RK_OK)
		return err;
	rk_say(RK_WARN, "%s-%d: continuing with an empty log at offset %" PRId64 ", because the operator has given up the "
	    "unusable remote segments below it. They will be deleted.", p->topic->name.at, p->index, end);
	r->resume.replaced_end = end;
	r->resume.replaced = true;
	r->resume.must_abort = false;
	r->resume.unfinished = (struct st_restore_request){ 0 };
	serve(r);
	return RK_OK;
}

enum rk_err
tier_resume_install(struct tier_replica *r, const struct st_remote_segment *s, int64_t start, int64_t end,
    const struct st_epochs *epochs, struct rk_str producers)
{
	struct core_partition *p = r->at;
	bool jumps = st_epoch_jumps(st_epochs_last(&s->epochs), p->leader_epoch), requested = r->resume.replaced_end > 0;

	rk_assert(p->leads && p->restoring && st_epochs_last(&s->epochs) < p->leader_epoch);
	rk_assert(requested || core_start(p) == core_end(p));
	int64_t former_start = core_start(p), former_end = core_end(p);
	char path[PATH_MAX];
	enum rk_err err = core_rebuild(p, start, end, epochs, producers);
	if (err != RK_OK)
		return err;
	r->resume.unfinished = (struct st_restore_request){ 0 };
	r->resume.replaced = s->end == r->resume.replaced_end;
	r->resume.must_abort = !jumps; /* after a jump, the core aborts them */
	if (former_start < former_end) {
		rk_say(RK_WARN, "%s-%d: removed the offsets %" PRId64 " to %" PRId64 " from the log, because the operator restores "
		    "an abandoned history. The local records are saved in %s/*.cut; see doc/recovery.md.", p->topic->name.at,
		    p->index, former_start, former_end - 1, st_log_path(p->log, path));
	} else if (!jumps && !requested) {
		RK_RARE("tier: a leader without a log continues from the store");
		rk_say(RK_WARN, "%s-%d: this leader had no log, so it continues from remote storage at offset %" PRId64 ". Later "
		    "records that were not copied are lost, and new records reuse their offsets.", p->topic->name.at, p->index,
		    s->end);
	}
	return err;
}
