/* journal.c - see journal.h. */
#include "storage/log/log_in.h"
#include "base/mem.h"

enum { VOID_TAG = 2 };
enum { UNUSED_MS = 5000, HEADS_MAX = 3 * ST_COPY_HEAD + ST_NAME_HEAD + ST_NAME_MAX };

static void
free_journal(struct st_journal *j)
{
	rk_assert(rk_list_empty(&j->in_frame));
	st_fill_free(&j->fill);
	st_ring_free(&j->ring);
	rk_mem_put(j);
}

/* --- copies */

bool
st_journal_accepts(const struct st_dir *d, uint64_t bytes)
{
	return d->journal != NULL && d->journal->ring.state == ST_RING_OPEN
	    && bytes + HEADS_MAX <= st_ring_payload_max(&d->journal->ring);
}

/* The size of the entry with the log's name. The zone that a log pins has one. */
static uint32_t
name_bytes(const struct st_log *l)
{
	return l->copies->zone == ST_NO_ZONE ? ST_COPY_HEAD + ST_NAME_HEAD + l->entry->topic_len : 0;
}

bool
st_journal_has_room(struct st_log *l)
{
	struct st_journal *j = l->dir->journal;

	return st_fill_has_room(&j->fill, st_log_active(l)->log)
	    && st_ring_make_room(&j->ring, (uint32_t)l->hot->commit.bytes + 2 * ST_COPY_HEAD + name_bytes(l));
}

static void
add_entry(struct st_ring *r, uint64_t tag, uint32_t pos, uint32_t len)
{
	rk_put64(r->frame.bytes + r->len, tag);
	rk_put32(r->frame.bytes + r->len + 8, pos);
	rk_put32(r->frame.bytes + r->len + 12, len);
	r->len += ST_COPY_HEAD + len;
}

static void
add_name(struct st_ring *r, const struct st_log *l)
{
	const struct st_entry *e = l->entry;
	uint8_t *to = r->frame.bytes + r->len + ST_COPY_HEAD;
	struct rk_uuid id = l->has_id ? l->topic_id : e->topic_id;

	rk_put64(to, e->tag.number);
	rk_put64(to + 8, (uint64_t)e->tag.segment);
	rk_put64(to + 16, r->dir->manifest->durable);
	rk_put32(to + 24, (uint32_t)e->partition);
	memcpy(to + 28, id.id, sizeof id.id);
	memcpy(to + ST_NAME_HEAD, e->topic, e->topic_len);
	add_entry(r, 0, 0, ST_NAME_HEAD + e->topic_len);
}

bool
st_journal_copy(struct st_log *l)
{
	struct st_journal *j = l->dir->journal;
	const struct st_commit_log *waiting = &l->hot->commit;
	const struct st_segment *s = st_log_active(l);
	struct st_copies *c = l->copies;
	uint8_t *to = j->ring.frame.bytes + j->ring.len + name_bytes(l) + 2 * ST_COPY_HEAD;
	uint32_t len = (uint32_t)waiting->bytes;

	rk_assert(c->segment == s->base && len <= s->bytes && rk_list_empty(&c->in_frame));
	rk_assert(s->base <= waiting->from && waiting->from <= l->stable);
	rk_assert(l->entry->tag.number == c->tag && l->entry->tag.edit <= l->dir->manifest->durable);
	c->fill = j->fill.count;
	if (!st_fill_add(&j->fill, (struct st_fill_copy){ s->log, .to = to, .from = waiting->from, .end = l->end },
	    s->bytes - len, len))
		return false;
	if (c->zone == ST_NO_ZONE)
		add_name(&j->ring, l);
	add_entry(&j->ring, c->tag, (uint32_t)(l->stable - s->base), 0);
	add_entry(&j->ring, c->tag, s->bytes - len, len);
	c->from = waiting->from;
	c->to = l->end;
	rk_list_add(&j->in_frame, &c->in_frame);
	if (c->zone == ST_NO_ZONE)
		c->zone = st_ring_pin_current(&j->ring);
	st_checkpoint_count(l, 0);
	return true;
}

/* On the journal's worker. */
static void
fill_frame(void *arg)
{
	struct st_journal *j = arg;

	for (uint32_t i = 0; i < j->fill.count; i++) {
		struct st_fill_copy *c = &j->fill.copy[i];
		st_fill_run(c);
		if (!c->filled) {
			memset(c->to, 0, c->pieces.bytes);
			rk_put64(c->to - ST_COPY_HEAD, VOID_TAG);
		}
	}
	st_ring_seal(&j->ring);
}

/* Each watcher may close its log, or append to any. */
static void
on_written(void *arg, enum rk_err err)
{
	struct st_journal *j = arg;

	if (j->ring.dir == NULL) {
		free_journal(j);
		return;
	}
	if (err != RK_OK)
		rk_say(RK_WARN, "%s/" ST_FILE_JOURNAL " could not be written (%s). No data is lost. Until the node is restarted, "
		    "each partition in this directory is fsynced separately, which is slower. Check the disk.", j->ring.dir->path,
		    rk_err_text(err));
	while (!rk_list_empty(&j->in_frame)) {
		struct st_copies *c = rk_of(j->in_frame.next, struct st_copies, in_frame);
		struct st_log *l = c->log;
		rk_list_del(&c->in_frame);
		if (err == RK_OK && j->fill.copy[c->fill].filled) {
			if (!j->fill.copy[c->fill].named)
				st_check_written(l);
			st_durable_journaled(l, c->from, c->to);
		} else {
			l->hot->commit.must_sync = true;
			st_commit_request(l);
		}
		if (l->on_stable != NULL)
			l->on_stable(l->on_stable_arg, l);
	}
	st_fill_clear(&j->fill);
	if (err != RK_OK)
		j->ring.dir->journal_tidy_ms = rk_now(j->ring.dir->env) + UNUSED_MS;
	st_ring_written(&j->ring, err, on_written, j);
}

void
st_journal_write(struct st_dir *d)
{
	d->checkpoint.bytes += st_ring_write(&d->journal->ring, fill_frame, on_written, d->journal);
}

void
st_journal_round_begins(struct st_log *l)
{
	struct st_copies *c = l->copies;

	if (c == NULL)
		return;
	rk_assert(c->syncing_zone == ST_NO_ZONE);
	c->syncing_zone = c->zone;
	c->zone = ST_NO_ZONE;
}

bool
st_journal_round_over(struct st_log *l)
{
	struct st_copies *c = l->copies;

	st_ring_unpin(&l->dir->journal->ring, &c->syncing_zone);
	if (l->synced >= c->to)
		st_ring_unpin(&l->dir->journal->ring, &c->zone);
	rk_assert((l->synced >= c->to) == (c->zone == ST_NO_ZONE));
	return c->zone == ST_NO_ZONE;
}

/* --- tags */

static struct st_copies *
new_copies(struct st_log *l, struct st_tag tag)
{
	struct st_copies *c = rk_new(struct st_copies);

	rk_assert(l->copies == NULL && l->sync == NULL && tag.segment == st_log_active(l)->base);
	*c = (struct st_copies){ .log = l, .tag = tag.number, .segment = tag.segment, .zone = ST_NO_ZONE,
		.syncing_zone = ST_NO_ZONE };
	rk_list_init(&c->in_frame);
	l->dir->journal->tags++;
	return c;
}

/* A crash would repeat an unfinished import, which knows no new tag. */
void
st_journal_tag(struct st_log *l)
{
	if (!l->dir->manifest->needs_snapshot && !l->dir->manifest->state.importing)
		l->copies = new_copies(l, (struct st_tag){ st_log_active(l)->base, rk_chance(st_log_env(l)) | 1, 0 });
}

bool
st_journal_claim(struct st_log *l)
{
	if (l->copies == NULL || l->entry->tag.number == l->copies->tag)
		return false;
	l->entry->tag = (struct st_tag){ l->copies->segment, l->copies->tag, l->dir->manifest->edits + 1 };
	st_manifest_note(l->dir, l->entry);
	return true;
}

bool
st_journal_adopt(struct st_log *l, const struct st_ring_position *at)
{
	if (l->dir->journal == NULL || !st_ring_continue(&l->dir->journal->ring, at))
		return false;
	l->copies = new_copies(l, l->entry->tag);
	l->copies->to = l->end;
	l->copies->zone = st_ring_pin_oldest(&l->dir->journal->ring);
	st_checkpoint_count(l, 0);
	return true;
}

void
st_journal_leave(struct st_log *l, bool deleted)
{
	struct st_copies *c = l->copies;

	if (c == NULL)
		return;
	struct st_ring *ring = &l->dir->journal->ring;
	/* A closed ring stays closed until the log is recovered again. */
	if (!deleted && ring->state != ST_RING_CLOSED && (c->zone != ST_NO_ZONE || c->syncing_zone != ST_NO_ZONE))
		ring->state = ST_RING_HALTED;
	st_ring_unpin(ring, &c->zone);
	st_ring_unpin(ring, &c->syncing_zone);
	rk_list_del(&c->in_frame);
	rk_mem_put(c);
	l->copies = NULL;
	l->dir->journal->tags--;
	l->dir->journal_tidy_ms = rk_now(st_log_env(l)) + UNUSED_MS;
}

void
st_journal_untag(struct st_log *l)
{
	const struct st_copies *c = l->copies;

	rk_assert(c == NULL || l->synced >= rk_min(c->to, l->end));
	if (l->entry->tag.number != 0)
		st_manifest_retract(l->dir, l->entry);
	l->entry->tag.number = 0;
	if (c != NULL && !rk_list_empty(&c->in_frame)) /* that write will not call the watcher any more */
		st_commit_request(l);
	st_journal_leave(l, true);
}

/* --- the file */

bool
st_journal_is_inherited(const struct st_dir *d)
{
	return d->journal == NULL || d->journal->ring.state == ST_RING_CLOSED;
}

void
st_dir_journal(struct st_dir *d, uint32_t bytes)
{
	rk_assert(d->magic == ST_DIR_MAGIC && d->journal == NULL);
	d->journal_bytes = bytes;
	d->journal_tidy_ms = rk_now(d->env) + (bytes > 0 ? UNUSED_MS : 0);
	if (bytes > 0) {
		d->journal = rk_new(struct st_journal);
		d->journal->ring.dir = d;
		rk_list_init(&d->journal->in_frame);
		st_fill_init(&d->journal->fill);
	}
}

/* The next start would then miss the file, if it were removed or begun anew. */
static bool
may_have_old_tags(const struct st_dir *d)
{
	return d->manifest->retracts > d->manifest->durable;
}

void
st_journal_open(struct st_dir *d)
{
	struct st_journal *j = d->journal;

	if (j == NULL || j->ring.state != ST_RING_CLOSED || d->failed || rk_now(d->env) < j->retry_ms
	    || (j->tags == 0 && may_have_old_tags(d)))
		return;
	j->retry_ms = rk_now(d->env) + ST_FULL_RETRY_MS;
	if (!st_dir_has_unrecovered(d))
		st_ring_open(&j->ring, on_written, j);
}

/* A ring from before a crash continues if it can. Otherwise the checkpoint removes the tags, also of idle logs. */
static void
continue_or_release(struct st_dir *d)
{
	st_journal_open(d);
	for (struct st_entry *e = NULL; d->journal->ring.state != ST_RING_OPEN && (e = st_entry_after(d, e)) != NULL;)
		if (e->log != NULL && e->log->copies != NULL && !st_log_broken(e->log))
			st_checkpoint_count(e->log, 0);
}

int64_t
st_journal_tidy(struct st_dir *d)
{
	struct st_journal *j = d->journal;

	if ((j != NULL && j->ring.writing) || d->failed)
		return INT64_MAX;
	if (j != NULL && j->ring.state == ST_RING_OPEN) {
		st_ring_tidy(&j->ring, on_written, j);
		return j->ring.writing ? INT64_MAX : j->ring.tidy_ms;
	}
	if (rk_now(d->env) < d->journal_tidy_ms)
		return d->journal_tidy_ms;
	d->journal_tidy_ms = rk_now(d->env) + UNUSED_MS;
	if (j != NULL && j->tags > 0) {
		continue_or_release(d);
	} else if (!may_have_old_tags(d) && !st_dir_has_unrecovered(d) && st_journal_remove(d)) {
		if (j != NULL)
			st_ring_free(&j->ring);
		d->journal_tidy_ms = INT64_MAX;
	}
	return d->journal_tidy_ms;
}

void
st_journal_close(struct st_dir *d, bool crash)
{
	struct st_journal *j = d->journal;

	d->journal = NULL;
	if (j != NULL && j->ring.writing && !crash)
		j->ring.dir = NULL;
	else if (j != NULL)
		free_journal(j);
}
