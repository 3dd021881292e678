/* commit.c - serves the queues at the end of each event loop iteration. See commit.h. */
#include "storage/log/log_in.h"
#include "storage/commit/mode.h"
#include "storage/commit/progress.h"
#include "base/limits/limit.h"

static bool
is_behind(const struct st_dir *d)
{
	return rk_now(d->env) < d->commit.behind_until_ms;
}

static bool
is_large(const struct st_log *l)
{
	return rk_limit_reached(JOURNAL_SKIP_BYTES, l->hot->commit.bytes / (is_behind(l->dir) ? 1 : ST_SKIP_FACTOR));
}

static enum st_write_mode
mode_of(const struct st_log *l)
{
	const struct st_commit_log *c = &l->hot->commit;
	bool tagged = l->copies != NULL && l->copies->segment == st_log_active(l)->base;

	return st_write_mode((struct st_write_state){
	    .copyable = c->bytes > 0 && c->copyable && !c->must_sync && !c->closing && (tagged || l->copies == NULL)
		&& st_journal_accepts(l->dir, c->bytes),
	    .large = is_large(l),
	    .tagged = tagged,
	    .in_round = l->sync != NULL,
	    .committing = l->sync != NULL && st_round_commits(l->sync) });
}

static bool
needs_work(const struct st_log *l)
{
	const struct st_commit_log *c = &l->hot->commit;

	return c->wanted && !st_log_broken(l) && (c->must_sync || c->closing || (c->bytes > 0 && l->stable < l->end));
}

static struct rk_list *
queue_for(const struct st_log *l)
{
	enum st_write_mode mode = needs_work(l) ? mode_of(l) : ST_WRITE_WAIT;

	return mode == ST_WRITE_WAIT ? NULL : mode == ST_WRITE_JOURNAL ? &l->dir->commit.journal : &l->dir->commit.syncs;
}

/* Returns whether a watcher was called, which may have closed or appended to any log. */
static bool
review(struct st_log *l)
{
	struct st_commit_log *c = &l->hot->commit;

	rk_list_del(&c->review);
	if (c->wanted && l->copies != NULL) /* it is from before a crash if the ring is closed */
		st_journal_open(l->dir);
	st_commit_enqueue(l, queue_for(l));
	if (l->hot->checkpoint.state == ST_CHECKPOINT_DUE && l->sync == NULL && c->queue != &l->dir->commit.syncs)
		st_log_start_round(l, ST_ROUND_CHECKPOINT);
	if (!c->wanted || needs_work(l))
		return false;
	c->wanted = false;
	if (l->on_stable == NULL || (l->stable < l->end && !st_log_broken(l))) /* the write in progress will call it */
		return false;
	l->on_stable(l->on_stable_arg, l);
	return true;
}

/* The first log that still belongs in the queue; NULL: there is none. */
static struct st_log *
first_of(struct rk_list *queue)
{
	while (!rk_list_empty(queue)) {
		struct st_log *l = rk_of(queue->next, struct st_commit_log, in_queue)->log;
		if (queue_for(l) == queue)
			return l;
		st_commit_enqueue(l, queue_for(l));
		st_commit_review(l);
	}
	return NULL;
}

/* Returns the size of the write. */
static int64_t
serve_journal(struct st_dir *d)
{
	for (struct st_log *l; (l = first_of(&d->commit.journal)) != NULL && st_journal_has_room(l);) {
		struct st_commit_log *c = &l->hot->commit;
		st_commit_enqueue(l, NULL);
		if (st_journal_copy(l)) {
			c->bytes = 0;
			c->wanted = false;
		} else {
			c->copyable = false;
			st_commit_review(l);
		}
	}
	uint32_t bytes = d->journal->ring.len;
	st_journal_write(d);
	return bytes;
}

/* A new log needs a sync anyway, so its tag costs nothing more. */
static void
start_round(struct st_log *l)
{
	struct st_commit_log *c = &l->hot->commit;
	bool only_tag = mode_of(l) == ST_WRITE_TAG;

	if (c->closing && !l->hot->settled && !l->hot->settling)
		(void)!st_log_settle(l); /* st_log_close tries again, and reports the error */
	else if (l->copies == NULL && l->stable < l->end && !is_large(l) && st_journal_accepts(l->dir, c->bytes))
		st_journal_tag(l);
	if (c->closing && l->hot->settling)
		st_checkpoint_leave(l);
	c->closing = false;
	st_log_start_round(l, only_tag && l->copies != NULL ? ST_ROUND_TAG : ST_ROUND_COMMIT);
	if (l->sync == NULL)
		st_commit_review(l);
	else if (l->sync->kind == ST_ROUND_COMMIT)
		c->wanted = false;
}

static void
serve_syncs(struct st_dir *d)
{
	bool wants_journal = false;

	for (struct st_log *l; (l = first_of(&d->commit.syncs)) != NULL && !rk_limit_reached(SYNCED_LOGS, d->commit.rounds);) {
		wants_journal |= l->stable < l->end && !l->hot->commit.closing && !is_large(l);
		st_commit_enqueue(l, NULL);
		start_round(l);
	}
	if (wants_journal)
		st_journal_open(d);
}

static bool
is_writing(const struct st_dir *d)
{
	return d->journal != NULL && d->journal->ring.writing;
}

bool
st_dir_awaits_disk(const struct st_dir *d, uint64_t *completed)
{
	*completed = d->commit.completed;
	if (d->failed)
		return false;
	if ((is_writing(d) && !d->journal->ring.tidying) || !rk_list_empty(&d->commit.journal)
	    || !rk_list_empty(&d->commit.syncs))
		return true;
	rk_list_each(&d->syncs, m) {
		const struct st_log *l = rk_of(m, struct st_sync, in_dir)->log;
		if (l != NULL && l->stable < l->end && !l->rules->cached)
			return true;
	}
	return false;
}

void
st_dir_note_stall(struct st_dir *d, int64_t until_ms)
{
	d->commit.stalled_at = d->commit.completed;
	d->commit.stalled_until_ms = until_ms;
}

static void
note_end(struct st_commit_dir *c, int64_t *began_ms, int64_t now_ms)
{
	if (*began_ms > 0 && now_ms - *began_ms >= ST_BEHIND_MS) {
		c->behind_until_ms = now_ms + ST_BEHIND_FOR_MS;
		c->resume_ms = now_ms + ST_GATHER_MS;
	}
	*began_ms = 0;
}

/* While the disk is behind, the queues wait for each other and for the producers that were just answered, so that more
 * logs have enough bytes to skip the journal. Returns when to be called again. */
static int64_t
serve(struct st_dir *d)
{
	struct st_commit_dir *c = &d->commit;
	int64_t now_ms = rk_now(d->env);
	bool writing = is_writing(d), syncing = c->rounds > 0;

	if (!writing)
		note_end(c, &c->write_ms, now_ms);
	if (!syncing)
		note_end(c, &c->sync_ms, now_ms);
	int64_t due_ms = writing || syncing ? c->behind_until_ms : c->resume_ms;
	if (now_ms < due_ms && !c->overflow)
		return rk_list_empty(&c->journal) && rk_list_empty(&c->syncs) ? INT64_MAX : due_ms;
	if (!writing && d->journal != NULL) {
		/* A short write that is slow shows latency, not a lack of bandwidth. */
		c->write_ms = serve_journal(d) >= rk_limit(JOURNAL_SKIP_BYTES) ? now_ms : 0;
		c->overflow = !rk_list_empty(&c->journal);
	}
	if (!syncing) {
		serve_syncs(d);
		c->sync_ms = c->rounds > 0 && is_behind(d) ? now_ms : 0;
	}
	return INT64_MAX;
}

int64_t
st_dir_flush(struct st_dir *d)
{
	struct rk_list *logs = &d->commit.review;
	bool called = false;
	int64_t due_ms;

	rk_assert(d->magic == ST_DIR_MAGIC);
	if (d->redo != NULL && (rk_now(d->env) >= d->redo->needed_until_ms || st_journal_accepts(d, 0)))
		st_redo_forget(d);
	do {
		int64_t manifest_ms = st_manifest_flush(d, &called);
		while (!rk_list_empty(logs))
			called |= review(rk_of(logs->next, struct st_commit_log, review)->log);
		int64_t commit_ms = serve(d), checkpoint_ms = st_checkpoint_step(d);
		due_ms = rk_min(manifest_ms, rk_min(commit_ms, checkpoint_ms));
	} while (!rk_list_empty(logs));
	int64_t tidy_ms = st_journal_tidy(d);
	due_ms = rk_min(due_ms, tidy_ms);
	if (st_dir_is_stalled(d))
		return called ? rk_now(d->env) : rk_min(due_ms, d->commit.stalled_until_ms);
	if (st_checkpoint_should_save(d) && st_dir_save_later(d) != RK_OK)
		d->resume.retry_ms = rk_now(d->env) + ST_FULL_RETRY_MS;
	int64_t slice_ms = st_resume_write_more(d), export_ms = st_export_flush(d), sweep_ms = st_sweep_step(d);
	due_ms = rk_min(due_ms, st_manifest_flush(d, &called));
	return called ? rk_now(d->env) : rk_min(rk_min(due_ms, sweep_ms), rk_min(slice_ms, export_ms));
}

bool
st_log_prepare_close(struct st_log *l)
{
	if (l->hot == NULL || st_log_broken(l) || (l->hot->settled && l->sync == NULL && l->stable == l->end))
		return false;
	l->dir->buffers.stopping = true;
	l->hot->commit.closing = true;
	st_commit_request(l);
	return true;
}

bool
st_log_is_quiet(const struct st_log *l)
{
	return l->stable == l->end && l->sync == NULL && (l->hot == NULL || !l->hot->commit.closing);
}
