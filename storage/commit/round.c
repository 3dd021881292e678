/* round.c - one log's rounds of fdatasync that move the stable end.
 *
 * One round at a time and log. A round names the files that were written since the last one began,
 * asks for all of them at once, and when the last has answered the stable end moves to where the
 * log's end was when it began. Whoever asks meanwhile is served by the one round that follows. What
 * a round carries is told in log_in.h. */
#include "storage/log/log_in.h"
#include "storage/dir/pledge.h"
#include "base/device.h"
#include "base/mem.h"

enum { STATE_MAX = 256 << 20 };

struct list {
	struct rk_file **at;
	uint32_t count, cap;
	bool root_synced; /* the caller has just synced the log directory */
};

static void
take(struct list *x, struct rk_file *f)
{
	rk_assert(f != NULL);
	*(struct rk_file **)rk_mem_room((void **)&x->at, x->count, &x->cap, sizeof(f)) = f;
	x->count++;
}

static void
take_held(struct list *x, struct rk_file *f)
{
	rk_file_hold(f);
	take(x, f);
}

/* Adds a file that is not kept open. A folder is opened like a file: syncing it makes its names
 * durable. */
static enum rk_err
take_path(struct st_log *l, struct list *x, const char *path)
{
	struct rk_file *f;
	enum rk_err err = rk_file_open(st_log_env(l), path, RK_OPEN_READ, &f);

	if (err == RK_OK)
		take(x, f);
	return err;
}

/* After a crash such a file is compared with the device, so an error that the last process left on it means nothing. */
static enum rk_err
take_small(struct st_log *l, struct list *x, const char *path)
{
	enum rk_err err = take_path(l, x, path);

	if (err == RK_OK && l->hot->unverified != NULL)
		(void)rk_file_take_error(x->at[x->count - 1]);
	return err;
}

/* Where it cannot be opened as a file, it waits. */
static enum rk_err
take_folder(struct st_log *l, struct list *x, const char *path)
{
	/* Sync kept: it replaces the background sync of the folder when no descriptor is free. */
	return take_path(l, x, path) == RK_OK ? RK_OK : rk_dir_sync(st_log_env(l), path);
}

static enum rk_err
take_segment(struct st_log *l, struct list *x, struct st_segment *s)
{
	char path[PATH_MAX];
	enum rk_err err = RK_OK;

	if (s->dirty) {
		err = st_segment_open(l, s, false);
		if (err != RK_OK)
			return err;
		take_held(x, s->log);
	}
	if (s->closing && s->offsets.file != NULL)
		take_held(x, s->offsets.file);
	if (s->closing && s->times.file != NULL)
		take_held(x, s->times.file);
	if (s->txn_dirty && st_segment_path(l, s->base, ST_FILE_TXN_INDEX, path))
		err = take_path(l, x, path);
	st_durable_take_segment(s);
	return err;
}

/* Either file may be missing: there is no companion without a producer, and a truncation removes
 * both. */
static void
take_snapshot(struct st_log *l, struct list *x, int64_t offset)
{
	char path[PATH_MAX];

	if (st_segment_path(l, offset, ST_FILE_PRODUCERS, path))
		(void)!take_small(l, x, path);
	if (st_segment_path(l, offset, ST_FILE_PRODUCER_BATCHES, path))
		(void)!take_small(l, x, path);
}

/* Overwrites leader-epoch-checkpoint, which only other software and the import read. A full disk only puts it off. */
static enum rk_err
take_epochs(struct st_log *l, struct list *x)
{
	char path[PATH_MAX];
	struct rk_arena a;
	struct rk_file *f;

	if (!st_log_file(l, ST_FILE_LEADER_EPOCHS, path))
		return RK_KAFKA_STORAGE_ERROR;
	rk_arena_init(&a, STATE_MAX);
	struct rk_str text = st_epochs_write(&l->hot->epochs, &a);
	enum rk_err err = text.len < 0 ? RK_NO_SPACE : st_durable_create(l, path, &f);
	if (err == RK_OK) {
		(void)rk_file_take_error(f); /* it concerns bytes that are replaced */
		if ((err = rk_file_write(f, 0, text.at, (uint32_t)text.len)) == RK_OK)
			err = rk_file_truncate(f, (uint64_t)text.len);
		take(x, f);
	}
	rk_arena_free(&a);
	l->hot->epochs_dirty = err != RK_OK;
	return err == RK_NO_SPACE ? RK_OK : err;
}

static enum rk_err
take_all(struct st_log *l, struct list *x)
{
	struct st_hot *h = l->hot;
	char path[PATH_MAX];
	enum rk_err err = RK_OK;

	/* What is dirty stands at the end of the row. */
	for (uint32_t i = h->count; err == RK_OK && i-- > 0;) {
		if (!h->seg[i].dirty && !h->seg[i].txn_dirty && i + 1 < h->count)
			break;
		bool rolled = h->seg[i].closing && i + 1 < h->count;
		err = take_segment(l, x, &h->seg[i]);
		if (err == RK_OK && rolled)
			take_snapshot(l, x, h->seg[i + 1].base);
	}
	if (err == RK_OK && h->epochs_dirty)
		err = take_epochs(l, x);
	if (err == RK_OK && h->settling)
		take_snapshot(l, x, l->end);
	if (err == RK_OK && h->root_dirty && st_log_file(l, ST_FILE_TOPIC_ID, path)) {
		err = take_small(l, x, path);
		if (err == RK_NOT_FOUND)
			err = RK_OK; /* lost with the power, before anything was promised: it is written anew */
	}
	if (err == RK_OK && h->root_dirty && !x->root_synced)
		err = take_folder(l, x, l->dir->path);
	if (err == RK_OK && h->folder_dirty)
		err = take_folder(l, x, st_log_path(l, path));
	if (err == RK_OK && x->count == 0) { /* a round has an answer to wait for */
		st_durable_written(st_log_active(l), ST_FILE_RECORDS);
		err = take_segment(l, x, st_log_active(l));
	}
	return err;
}

/* The pages may be evicted now, and with write.caching their records were acknowledged: even a full disk loses them. */
static void
sync_failed(struct st_log *l, enum rk_err err)
{
	st_log_break(l, "fsync failed", err);
	if (l->rules->cached || l->stable < l->cached_end)
		st_pledge_break(l->dir, "acknowledged records could not be written");
}

/* The tag goes when its segment will get no more copies. */
static void
release_copies(struct st_log *l, const struct st_sync *r)
{
	if (l->copies == NULL || !st_journal_round_over(l))
		return;
	if (l->copies->segment != st_log_active(l)->base || r->settles || l->dir->journal->ring.state != ST_RING_OPEN)
		st_journal_untag(l);
}

static void
files_synced(struct st_log *l, const struct st_sync *r)
{
	struct st_hot *h = l->hot;

	st_check_written(l);
	st_durable_synced(l, rk_min(r->target, l->end));
	st_resume_round_over(l);
	if (h->checkpoint.state == ST_CHECKPOINT_SYNCING)
		st_checkpoint_end(l);
	release_copies(l, r);
	if (r->settles) {
		h->settled = h->settling && r->target == l->end; /* a write or a cut has cleared it */
		h->settling = false;
	}
}

void
st_round_abandon(struct st_log *l)
{
	if (l->sync == NULL)
		return;
	l->dir->commit.rounds -= st_round_commits(l->sync);
	l->sync->log = NULL;
	l->sync = NULL;
}

static void
finish_round(struct st_sync *r)
{
	struct st_log *l = r->log;

	rk_assert(r->left == 0);
	rk_list_del(&r->in_dir);
	for (uint32_t i = 0; i < r->count; i++)
		rk_file_drop(r->file[i]);
	if (l != NULL) {
		rk_assert(l->magic == ST_LOG_MAGIC && l->sync == r);
		st_round_abandon(l);
		if (r->err != RK_OK)
			sync_failed(l, r->err);
		if (!st_log_broken(l) && r->kind != ST_ROUND_TAG)
			files_synced(l, r);
		st_commit_review(l);
		bool more = l->again;
		l->again = false;
		if (more)
			st_log_start_round(l, ST_ROUND_PLAIN);
	}
	rk_mem_put(r);
	/* Last, for the watcher may close the log. */
	if (l != NULL && l->on_stable != NULL)
		l->on_stable(l->on_stable_arg, l);
}

/* The directory has failed after an error, unless it is full or out of descriptors. The edit is then written later. */
static void
listed(struct st_waiter *w, enum rk_err err)
{
	struct st_sync *r = rk_of(w, struct st_sync, listing);

	if (err != RK_OK && r->log != NULL && r->log->entry->tag.edit > r->dir->manifest->durable)
		st_journal_untag(r->log);
	r->left = 0;
	finish_round(r);
}

/* No record is reported as durable before the manifest expects its segment, or copied before it has the tag. */
static bool
awaits_manifest(struct st_sync *r)
{
	bool lists = r->log != NULL && r->kind != ST_ROUND_TAG && st_account_synced(r->log, rk_min(r->target, r->log->end));

	if (r->log == NULL || (!st_journal_claim(r->log) && !lists))
		return false;
	r->listing.done = listed;
	st_manifest_await(r->dir, &r->listing);
	return true;
}

static void
synced(void *arg, enum rk_err err)
{
	struct st_sync *r = arg;

	rk_assert(r->left > 0);
	if (r->log != NULL)
		r->dir->commit.completed++;
	if (r->err == RK_OK)
		r->err = err;
	if (r->left == 1 && r->err == RK_OK && (st_verify_begin(r, synced) || awaits_manifest(r)))
		return;
	if (--r->left == 0)
		finish_round(r);
}

static bool
clean(const struct st_log *l)
{
	const struct st_hot *h = l->hot;

	rk_assert(h != NULL && h->count > 0);
	return l->synced == l->end && !h->folder_dirty && !h->root_dirty && !h->epochs_dirty
	       && !h->settling && h->checkpoint.state != ST_CHECKPOINT_DUE && !h->seg[h->count - 1].dirty;
}

/* A sync of all files takes the place of the journal for everything that waits. */
static void
take_waiting(struct st_log *l)
{
	l->hot->commit.bytes = 0;
	l->hot->commit.must_sync = false;
}

/* Fills in what the round will have achieved, and lists its files. */
static enum rk_err
plan_round(struct st_log *l, struct st_sync *r, struct list *x)
{
	struct st_hot *h = l->hot;

	if (r->kind == ST_ROUND_COMMIT)
		take_waiting(l);
	if (st_checkpoint_begin(l) || st_checkpoint_catch_up(l))
		st_resume_round_begins(l);
	st_journal_round_begins(l);
	enum rk_err err = take_all(l, x);
	r->target = l->end;
	r->settles = h->settling;
	st_durable_take_names(l);
	h->unsynced_ms = -1;
	h->unsynced_from = l->end;
	return err;
}

void
st_log_start_round(struct st_log *l, enum st_round kind)
{
	struct st_sync plan = {.log = l, .dir = l->dir, .kind = kind};
	struct list x = {0};

	rk_assert(l->sync == NULL && l->hot != NULL);
	if (st_log_broken(l))
		return;
	if (clean(l)) {
		take_waiting(l);
		return;
	}
	enum rk_err err = kind == ST_ROUND_TAG ? RK_OK : plan_round(l, &plan, &x);
	if (err != RK_OK) {
		for (uint32_t i = 0; i < x.count; i++)
			rk_file_drop(x.at[i]);
		rk_mem_put(x.at);
		st_log_break(l, "a file could not be opened for fsync", err);
		return;
	}
	struct st_sync *r = rk_mem_get(sizeof *r + x.count * sizeof r->file[0]);
	*r = plan;
	rk_list_init(&r->listing.in);
	r->left = r->count = x.count;
	for (uint32_t i = 0; i < x.count; i++)
		r->file[i] = x.at[i];
	rk_mem_put(x.at);
	rk_list_add(&l->dir->syncs, &r->in_dir);
	l->sync = r;
	l->dir->commit.rounds += st_round_commits(r);
	bool waits = kind == ST_ROUND_TAG ? awaits_manifest(r) : r->count > 0;
	rk_assert(waits);
	/* Otherwise the next commit of a log that does not use the journal would wait for the whole step. */
	bool background = kind == ST_ROUND_CHECKPOINT && l->copies != NULL && l->copies->syncing_zone != ST_NO_ZONE;
	for (uint32_t i = 0; i < r->count; i++) {
		if (!background && !st_round_commits(r))
			rk_file_sync(r->file[i], synced, r);
		else
			rk_file_sync_jointly(r->file[i], background, synced, r);
	}
}

void
st_log_sync(struct st_log *l)
{
	rk_assert(l->magic == ST_LOG_MAGIC && l->synced <= l->stable);
	if (l->hot == NULL || st_log_broken(l))
		return;
	if (!st_commit_uses_queues(l))
		st_log_sync_files(l);
	else if (l->stable < l->end || l->hot->commit.must_sync)
		st_commit_request(l);
}

void
st_log_sync_files(struct st_log *l)
{
	rk_assert(l->magic == ST_LOG_MAGIC);
	if (l->hot == NULL || st_log_broken(l))
		return;
	if (l->sync != NULL)
		l->again = true;
	else
		st_log_start_round(l, ST_ROUND_PLAIN);
}

void
st_log_flush(struct st_log *l, int64_t now_ms)
{
	rk_assert(l->magic == ST_LOG_MAGIC);
	if (l->hot != NULL && l->hot->unsynced_ms >= 0
	    && now_ms - l->hot->unsynced_ms >= l->rules->flush_ms)
		st_log_sync(l);
}

enum rk_err
st_log_settle(struct st_log *l)
{
	struct st_segment *s = st_log_active(l);

	rk_assert(l->sync == NULL || !l->hot->settling);
	st_log_retry_cut(l);
	enum rk_err err = l->hot->excess ? RK_NO_SPACE : st_segment_finish(l, s);
	if (err == RK_OK)
		err = st_segment_trim(l, s);
	if (err == RK_OK)
		err = st_log_snapshot(l);
	if (err != RK_OK)
		return err;
	st_durable_written(s, ST_FILE_RECORDS | ST_FILE_INDEXES);
	l->hot->epochs_dirty |= l->end > 0; /* a crash or damage may have left the file wrong */
	l->hot->settling = true;
	return RK_OK;
}

/* The files of take_all have been synced, with this result. */
static enum rk_err
finish_wait(struct st_log *l, enum rk_err err)
{
	if (err == RK_OK)
		err = st_verify_now(l);
	if (err != RK_OK) {
		sync_failed(l, err);
		return err;
	}
	if (st_log_broken(l))
		return RK_KAFKA_STORAGE_ERROR;
	l->hot->settled |= l->hot->settling;
	l->hot->settling = false;
	if (l->stable < l->end && l->on_stable != NULL && st_commit_uses_queues(l)) /* st_log_sync will find nothing to do */
		st_commit_request(l);
	st_check_written(l);
	st_durable_synced(l, l->end);
	take_waiting(l);
	st_commit_review(l);
	rk_assert(l->start <= l->end);
	if (l->copies != NULL)
		st_journal_untag(l);
	st_durable_take_names(l);
	return RK_OK;
}

enum rk_err
st_log_sync_wait(struct st_log *l)
{
	struct list x = {0};

	rk_assert(l->hot != NULL);
	if (st_tail_end(l, true) == RK_NO_SPACE)
		return RK_NO_SPACE; /* nothing has failed */
	enum rk_err err = take_all(l, &x);
	if (err == RK_OK && l->sync != NULL) /* a file of that round may have failed, which no second sync reports */
		err = l->sync->err;
	if (l->sync != NULL) /* its files are under way, and not in the list: once more */
		for (uint32_t i = 0; i < l->sync->count; i++)
			take_held(&x, l->sync->file[i]);
	for (uint32_t i = 0; i < x.count; i++) {
		if (err == RK_OK)
			err = rk_file_sync_wait(x.at[i]);
		rk_file_drop(x.at[i]);
	}
	rk_mem_put(x.at);
	if ((err = finish_wait(l, err)) == RK_OK
	    && (st_account_synced(l, l->end) || (l->sync != NULL && !rk_list_empty(&l->sync->listing.in)))
	    && st_manifest_commit(l->dir) == RK_KAFKA_STORAGE_ERROR)
		err = RK_KAFKA_STORAGE_ERROR;
	return err;
}

void
st_logs_sync_recovered(struct st_recovery *all, uint32_t count)
{
	struct {
		uint32_t files_end;
		bool waits;
	} *of = rk_mem_get(count * sizeof *of);
	struct list x = {.root_synced = true};
	const struct st_dir *root = NULL;
	enum rk_err root_err = RK_OK;

	for (uint32_t i = 0; i < count; i++) {
		struct st_log *l = all[i].log;
		if ((of[i].waits = all[i].err == RK_OK && all[i].needs_sync)) {
			rk_assert(l->sync == NULL && l->hot->root_dirty);
			if (root != l->dir)
				/* Sync kept: the start's edit of the manifest does the same, unless a full disk prevents it. */
				root_err = rk_dir_sync(st_log_env(l), l->dir->path);
			root = l->dir;
			all[i].err = root_err == RK_OK ? take_all(l, &x) : root_err;
		}
		of[i].files_end = x.count;
	}
	enum rk_err *result = rk_mem_get((x.count + 1) * sizeof *result);
	rk_files_sync_wait(x.at, result, x.count);
	for (uint32_t i = 0, k = 0; i < count; i++)
		for (; k < of[i].files_end; k++) {
			all[i].err = all[i].err == RK_OK ? result[k] : all[i].err;
			rk_file_drop(x.at[k]);
		}
	st_verify_recovered(all, count);
	for (uint32_t i = 0; i < count; i++)
		if (of[i].waits)
			all[i].err = finish_wait(all[i].log, all[i].err);
	rk_mem_put(result);
	rk_mem_put(x.at);
	rk_mem_put(of);
}
