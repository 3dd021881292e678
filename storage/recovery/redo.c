/* redo.c - see redo.h.
 *
 * Copies are written even where the segment seems to have them: after a failed sync, the page cache shows what the disk
 * does not have. */
#include "storage/log/log_in.h"
#include "storage/dir/pledge.h"
#include "base/mem.h"
#include "base/logging/rare.h"
#include "protocol/batch.h"

enum { KEEP_MS = 60000 };

static enum rk_err
load(struct st_dir *d)
{
	const char *wrong = NULL;
	char path[PATH_MAX];

	enum rk_err err = st_journal_path(d, path) ? st_ring_read(d, path, &wrong) : RK_KAFKA_STORAGE_ERROR;
	if (err != RK_OK || wrong == NULL)
		return err;
	rk_say(RK_ERROR, "The journal %s %s, and the last shutdown was unclean. This directory's "
	    "replicas may have lost their newest records, which are replicated again if another broker has them. Check the "
	    "disk. Copy a log directory only while its node is stopped.", path, wrong);
	RK_RARE("journal: missing or corrupt");
	st_pledge_break(d, "the journal is missing or corrupt");
	return RK_OK;
}

/* --- writing the segments */

/* Whether the segment has whole batches from pos to end, and nothing else. */
static enum rk_err
sound(struct st_segment *s, uint32_t pos, int64_t end, bool *is)
{
	struct st_scan scan;
	enum rk_err err;

	*is = pos == end;
	if (pos >= end || end > s->bytes)
		return RK_OK;
	st_scan_begin(&scan, s, pos, s->base, true);
	scan.size = (uint32_t)end;
	while ((err = st_scan_next(&scan)) == RK_OK)
		;
	st_scan_end(&scan);
	*is = err == RK_NOT_FOUND;
	rk_assert(!*is || scan.pos == end);
	return err == RK_KAFKA_STORAGE_ERROR || err == RK_NO_DESCRIPTOR ? err : RK_OK;
}

/* Whether another whole batch stands where this one stood: a program that knows no journal has had the log since. */
static enum rk_err
replaced(struct st_segment *s, uint32_t pos, const uint8_t *batch, bool *is)
{
	uint8_t h[KP_BATCH_HEAD];

	rk_assert(pos <= s->bytes);
	*is = false;
	if (s->bytes - pos < sizeof h)
		return RK_OK;
	enum rk_err err = rk_file_read(s->log, pos, h, sizeof h);
	if (err != RK_OK || kp_batch_magic(h) != 2 || kp_batch_bytes(h) < KP_BATCH_HEAD
	    || (kp_batch_crc(h) == kp_batch_crc(batch) && kp_batch_epoch(h) <= kp_batch_epoch(batch)))
		return err;
	return sound(s, pos, pos + kp_batch_bytes(h), is);
}

/* *pos: behind the batches that are known to be whole. RK_NOT_FOUND: this copy does not continue them. */
static enum rk_err
redo(struct st_redo *r, const struct st_redo_copy *c, struct st_segment *s, uint32_t *pos)
{
	enum rk_err err = rk_file_read(r->file, c->at, r->bytes, c->len);

	rk_assert(c->len <= ST_WRITE_MAX && *pos <= s->bytes);
	for (uint32_t in = 0, len; err == RK_OK && c->len - in >= KP_BATCH_HEAD; in += len) {
		const uint8_t *b = r->bytes + in;
		bool joins, other = false;
		if (kp_batch_bytes(b) < KP_BATCH_HEAD || kp_batch_bytes(b) > c->len - in)
			return RK_NOT_FOUND;
		len = (uint32_t)kp_batch_bytes(b);
		if (c->pos + in + len <= *pos)
			continue;
		err = sound(s, *pos, c->pos + in, &joins);
		if (err == RK_OK && joins)
			err = replaced(s, c->pos + in, b, &other);
		if (err == RK_OK)
			err = joins && !other ? rk_file_write(s->log, c->pos + in, b, len) : RK_NOT_FOUND;
		if (err == RK_OK)
			*pos = c->pos + in + len;
		s->bytes = (uint32_t)rk_max(s->bytes, *pos);
	}
	return err;
}

static struct st_dir *
journal_dir(const struct st_log *l)
{
	return l->entry->origin != NULL ? l->entry->origin : l->dir;
}

static uint32_t
first_copy(const struct st_redo *r, uint64_t tag)
{
	uint32_t i = 0;

	for (uint32_t end = r->copies; i < end;) {
		uint32_t mid = i + (end - i) / 2;
		if (r->copy[mid].tag < tag)
			i = mid + 1;
		else
			end = mid;
	}
	return i;
}

enum rk_err
st_redo_load(struct st_log *l)
{
	struct st_dir *d = journal_dir(l);
	enum rk_err err = d->redo == NULL ? load(d) : RK_OK;

	if (d->redo != NULL && l->entry->retry_ms != 0)
		d->redo->needed_until_ms = rk_now(d->env) + KEEP_MS;
	return err;
}

enum rk_err
st_redo_segment(struct st_log *l, struct st_segment *s, uint64_t tag, uint32_t pos, bool *to_end)
{
	enum rk_err err = st_redo_load(l);
	struct st_redo *r = journal_dir(l)->redo;
	uint32_t bytes = s->bytes, from = pos;

	rk_assert(s->log != NULL && pos <= s->bytes);
	if (err != RK_OK)
		return err;
	for (uint32_t i = first_copy(r, tag); err == RK_OK && i < r->copies && r->copy[i].tag == tag; i++)
		if (r->copy[i].len > 0 && r->copy[i].pos + r->copy[i].len > pos)
			err = redo(r, &r->copy[i], s, &pos);
	rk_assert(pos <= s->bytes);
	*to_end = err == RK_OK && pos > from && pos == s->bytes;
	if (s->bytes > bytes)
		RK_RARE("journal: the replay extends a segment");
	if (err == RK_NOT_FOUND)
		RK_RARE("journal: an entry does not continue its segment");
	return err == RK_NOT_FOUND ? RK_OK : err;
}

int64_t
st_redo_durable(const struct st_log *l)
{
	const struct st_redo *r = journal_dir(l)->redo;
	struct st_tag tag = l->entry->tag;
	int64_t durable = 0;

	if (r == NULL || tag.number == 0)
		return 0;
	for (uint32_t i = first_copy(r, tag.number); i < r->copies && r->copy[i].tag == tag.number; i++)
		if (r->copy[i].len == 0 && tag.segment <= INT64_MAX - r->copy[i].pos)
			durable = rk_max(durable, tag.segment + r->copy[i].pos);
	return durable;
}

/* --- saving what cannot be replayed */

/* The copies of one tag that end beyond a position. Marks among them have no bytes. */
struct remainder {
	const struct st_redo_copy *first, *end;
	uint64_t bytes;
	uint64_t digest; /* of the tag, and of where each copy belongs */
};

static struct remainder
remainder_of(const struct st_redo *r, uint64_t tag, uint32_t pos)
{
	struct remainder rest = { .digest = tag };

	for (uint32_t i = first_copy(r, tag); i < r->copies && r->copy[i].tag == tag; i++) {
		const struct st_redo_copy *c = &r->copy[i];
		uint64_t extent = (uint64_t)c->pos << 32 | c->len;
		if (c->len == 0 || c->pos + c->len <= pos)
			continue;
		rest = (struct remainder){ rest.first == NULL ? c : rest.first, c + 1, rest.bytes + c->len,
			rk_hash(&extent, sizeof extent, rest.digest) };
	}
	return rest;
}

/* The file may be from an earlier attempt. A new one must not use up the space that deletions need. */
static enum rk_err
write_remainder(struct st_dir *d, struct st_redo *r, struct remainder rest, struct rk_file *to)
{
	struct rk_space space;
	uint64_t had = 0, pos = 0;
	enum rk_err err = rk_file_size(to, &had);

	if (err == RK_OK && rk_space_of(d->env, d->path, &space) == RK_OK
	    && space.free_bytes < (int64_t)rest.bytes - (int64_t)had)
		return RK_NO_SPACE;
	for (const struct st_redo_copy *c = rest.first; err == RK_OK && c < rest.end; pos += c++->len)
		if (c->len > 0 && (err = rk_file_read(r->file, c->at, r->bytes, c->len)) == RK_OK)
			err = rk_file_write(to, pos, r->bytes, c->len);
	return err == RK_OK ? rk_file_sync_wait(to) : err;
}

/* The name determines the contents, so a start that is repeated neither fills the disk nor changes a saved byte. */
static enum rk_err
save_tag(struct st_dir *d, struct st_redo *r, const char *folder, const struct st_tag *tag, uint32_t pos)
{
	struct remainder rest = remainder_of(r, tag->number, pos);
	char path[PATH_MAX];
	struct rk_file *to;

	if (rest.first == NULL)
		return RK_OK;
	RK_RARE("journal: records beyond a loss are set aside");
	if (snprintf(path, sizeof path, "%s/%020" PRId64 ".%016" PRIx64 ST_SAVED_SUFFIX, folder, tag->segment, rest.digest)
	    >= PATH_MAX)
		return RK_KAFKA_STORAGE_ERROR;
	enum rk_err err = rk_file_open(d->env, path, RK_OPEN_CREATE, &to);
	if (err != RK_OK)
		return err;
	st_sweep_note(d, folder);
	err = write_remainder(d, r, rest, to);
	rk_file_drop(to);
	if (err == RK_OK)
		/* Sync kept: the name must be durable before the tag is retracted. The tests' recoveries sync the folder again. */
		err = rk_dir_sync(d->env, folder);
	if (err == RK_OK)
		rk_say(RK_WARN, "%s has the journal's records that could not be replayed. `rookery-dump-log --files` shows them, and "
		    "doc/recovery.md describes how to restore them.", path);
	return err;
}

enum rk_err
st_redo_save(struct st_log *l, int64_t segment, uint32_t pos)
{
	const struct st_tag *tag = &l->entry->tag;
	char folder[PATH_MAX];

	if (tag->number == 0 || tag->segment < segment)
		return RK_OK;
	enum rk_err err = st_redo_load(l);
	return err != RK_OK ? err
	    : save_tag(l->dir, journal_dir(l)->redo, st_log_path(l, folder), tag, tag->segment == segment ? pos : 0);
}

/* Damage is a loss only for a replica, whose recovery reads the journal again and reports it. */
static enum rk_err
load_quietly(struct st_dir *d, const char **wrong)
{
	char path[PATH_MAX];

	return d->redo != NULL ? RK_OK : st_journal_path(d, path) ? st_ring_read(d, path, wrong) : RK_KAFKA_STORAGE_ERROR;
}

enum rk_err
st_redo_save_folder(struct st_dir *d, struct st_tag tag, const char *folder)
{
	const char *wrong = NULL;

	if (tag.number == 0)
		return RK_OK;
	enum rk_err err = load_quietly(d, &wrong);
	if (err == RK_OK)
		do
			err = save_tag(d, d->redo, folder, &tag, 0);
		while (err == RK_NO_SPACE && st_replay_reserve_release(d));
	if (wrong != NULL)
		st_redo_forget(d);
	return err;
}

/* --- tags that the manifest has lost */

/* The tag may have been retracted later. A truncated tail that returns is truncated again, but a compacted segment has
 * other positions. */
static void
take_name(struct st_dir *d, const uint8_t *name, uint32_t len)
{
	struct st_tag tag = { (int64_t)rk_get64(name + 8), rk_get64(name), rk_get64(name + 16) };
	struct rk_str topic = { (const char *)name + ST_NAME_HEAD, (int32_t)(len - ST_NAME_HEAD) };
	struct st_entry *e = st_dir_entry(d, topic, (int32_t)(rk_get32(name + 24) & INT32_MAX), false);
	struct rk_uuid id;

	if (e == NULL || !e->found || tag.edit <= e->tag.edit || tag.segment < rk_max(e->cleaned, 0)
	    || st_dir_topic_id(d, topic, e->partition, &id) != RK_OK || memcmp(id.id, name + 28, sizeof id.id) != 0)
		return;
	e->tag = tag;
}

void
st_redo_take_names(struct st_dir *d)
{
	struct st_dir_manifest *m = d->manifest;
	const char *wrong = NULL;
	uint64_t latest = m->edits;

	if (load_quietly(d, &wrong) != RK_OK)
		return;
	struct st_redo *r = d->redo;
	for (const struct st_redo_copy *c = r->copy; r->copies > 0 && c < r->copy + r->copies && c->tag == 0; c++) {
		if (c->len <= ST_NAME_HEAD || c->len > ST_NAME_HEAD + ST_NAME_MAX
		    || rk_file_read(r->file, c->at, r->bytes, c->len) != RK_OK)
			continue;
		uint64_t edit = rk_get64(r->bytes + 16);
		if (edit <= m->edits || edit > INT64_MAX / 2) /* no directory has had so many */
			continue;
		latest = (uint64_t)rk_max(latest, edit);
		take_name(d, r->bytes, c->len);
	}
	if (latest > m->edits && !d->imported)
		rk_say(RK_WARN, "%s/rookery-manifest is older than the journal, so missing segments can go unnoticed this time, and "
		    "this broker counts as having lost records. Check the disk.", d->path);
	if (latest > m->edits)
		m->state.incarnations.len = 0;
	m->edits = m->durable = latest;
	if (wrong != NULL)
		st_redo_forget(d);
}
