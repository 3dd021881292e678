/* resume_file.c - reads, writes and removes a directory's file of resume points. See resume.h.
 *
 * The points are written in slices with pauses, because megabytes at once would delay the journal. The recovery points
 * are taken after the last slice. Once those have their name, the file is synced and renamed, and then the directory is
 * synced, so that the bound also holds after a power failure. */
#include "storage/log/log_in.h"
#include "base/limits/limit.h"
#include "base/logging/rare.h"
#include "base/mem.h"

enum { FORMAT = 1, HEAD = 24, ITEM_HEAD = 9, FILE_MAX = 1 << 30, SLICE_PAUSE_MS = 50 };

static bool
path_of(const struct st_dir *d, const char *suffix, char to[PATH_MAX])
{
	int n = snprintf(to, PATH_MAX, "%s/" ST_FILE_RESUME_POINTS "%s", d->path, suffix);

	rk_assert(d->magic == ST_DIR_MAGIC);
	return n > 0 && n < PATH_MAX;
}

/* --- reading */

/* False: some point cannot be used. */
static bool
take_points(struct st_dir *d, const uint8_t *at, const uint8_t *end)
{
	bool all = true;

	while (end - at >= ITEM_HEAD && at[0] > 0 && at[0] <= rk_min(ST_NAME_MAX, end - at - ITEM_HEAD)) {
		struct rk_str topic = {(const char *)at + 1, at[0]};
		uint32_t partition = rk_get32(at + 1 + topic.len), len = rk_get32(at + 5 + topic.len);
		at += ITEM_HEAD + topic.len;
		if (partition > INT32_MAX || len > end - at)
			return false;
		struct st_entry *e = st_dir_entry(d, topic, (int32_t)partition, false);
		if (e != NULL && e->found && e->resume == NULL) {
			e->resume = st_resume_copy(d, at, len);
			st_resume_cut(d, e, e->recovery);
		}
		all &= e != NULL && e->resume != NULL;
		at += len;
	}
	return all && at == end;
}

void
st_resume_load(struct st_dir *d)
{
	char path[PATH_MAX];
	struct rk_arena a;
	struct rk_str text;

	rk_arena_init(&a, FILE_MAX);
	enum rk_err err = path_of(d, "", path) ? rk_env_slurp(d->env, path, &a, &text) : RK_NOT_FOUND;
	const uint8_t *p = err == RK_OK && text.len >= HEAD ? (const uint8_t *)text.at : NULL;
	d->resume.present = err != RK_NOT_FOUND;
	bool usable = p != NULL && rk_get32(p) == rk_crc32c(0, p + 4, (size_t)text.len - 4) && rk_get32(p + 4) == FORMAT
	    && memcmp(p + 8, d->id.id, sizeof d->id.id) == 0 && take_points(d, p + HEAD, p + text.len);
	rk_arena_free(&a);
	if (d->resume.present && !usable) {
		RK_RARE("resume: the file has a point that cannot be used");
		d->resume.stale = d->resume.changed = true; /* not due: the checkpoints are evidence until the logs are open */
	}
}

/* --- removing */

void
st_resume_invalidate(struct st_dir *d)
{
	struct st_resume_dir *r = &d->resume;

	if (!r->present && r->saving == NULL)
		return;
	if (r->saving != NULL && !r->saving->cancelled) {
		r->saving->cancelled = true;
		r->present |= r->saving->renamed;
	}
	r->stale = r->present;
	r->changed = r->due = true;
}

enum rk_err
st_resume_remove_stale(struct st_dir *d)
{
	char path[PATH_MAX];

	if (!d->resume.stale)
		return RK_OK;
	RK_RARE("resume: the file is removed");
	enum rk_err err = path_of(d, "", path) ? st_dir_unlink(d, path) : RK_NOT_FOUND;
	if (err == RK_OK || err == RK_NOT_FOUND)
		/* Sync kept: before indexes are rebuilt, no checkpoint follows whose sync would cover the removal. */
		err = rk_dir_sync(d->env, d->path);
	if (err == RK_KAFKA_STORAGE_ERROR)
		st_dir_fail(d, "a checkpoint file could not be removed");
	d->resume.present = d->resume.stale = err != RK_OK;
	return err;
}

/* --- writing */

static uint8_t *
extend(uint8_t **text, uint32_t *len, uint32_t *cap, uint32_t bytes)
{
	if (*len + bytes > *cap)
		*text = rk_mem_grow(*text, *cap = 2 * (*len + bytes));
	*len += bytes;
	return *text + *len - bytes;
}

/* The next part of the file, from the heap: a slice, or all. The CRC in its header is right only if it is the last. */
static uint8_t *
next_text(const struct st_dir *d, struct st_resume_cursor *c, bool all, uint32_t *len)
{
	struct rk_node *n = NULL;
	uint32_t cap = HEAD, crc_from = c->pos == 0 ? 4 : 0;
	uint8_t *text = rk_mem_get(cap);

	*len = c->pos == 0 ? HEAD : 0;
	rk_put32(text + 4, FORMAT);
	memcpy(text + 8, d->id.id, sizeof d->id.id);
	while (d->parts.count > 0 && c->place < UINT64_MAX && (n = rk_map_from(&d->parts, c->place)) != NULL
	    && (all || !rk_limit_reached(RESUME_SLICE_BYTES, *len))) {
		const struct st_entry *e = rk_of(n, struct st_entry, node);
		c->place = rk_map_place(n) + (rk_map_place(n) < UINT64_MAX);
		if (e->resume == NULL)
			continue;
		uint8_t *at = extend(&text, len, &cap, ITEM_HEAD + e->topic_len + e->resume->len);
		at[0] = e->topic_len;
		memcpy(at + 1, e->topic, e->topic_len);
		rk_put32(at + 1 + e->topic_len, (uint32_t)e->partition);
		rk_put32(at + 5 + e->topic_len, e->resume->len);
		memcpy(at + ITEM_HEAD + e->topic_len, e->resume->bytes, e->resume->len);
	}
	c->state = n == NULL ? ST_RESUME_WRITTEN : ST_RESUME_WRITING;
	c->crc = rk_crc32c(c->crc, text + crc_from, *len - crc_from);
	if (c->pos == 0)
		rk_put32(text, c->crc);
	return text;
}

static void
finish(struct st_replace *w, enum rk_err err)
{
	struct st_dir *d = w->dir;
	char path[PATH_MAX];

	rk_assert(d->resume.saving == w);
	d->resume.saving = NULL;
	d->resume.present |= w->renamed && !w->cancelled;
	if (!w->renamed) {
		if (w->cancelled)
			RK_RARE("resume: a write is cancelled");
		d->resume.changed = d->resume.due = true;
		if (path_of(d, ST_FILE_DRAFT, path)) /* a full disk needs its space */
			(void)!rk_path_remove(d->env, path);
	}
	if (err != RK_OK) {
		RK_RARE("resume: the file cannot be written");
		d->resume.retry_ms = rk_max(d->resume.retry_ms, rk_now(d->env) + ST_FULL_RETRY_MS);
	}
}

static enum rk_err
write_slice(struct st_dir *d)
{
	struct st_resume_cursor *c = &d->resume.cursor;
	uint32_t len;
	uint8_t *text = next_text(d, c, false, &len);
	enum rk_err err = len == 0 ? RK_OK : rk_file_write(d->resume.saving->file, c->pos, text, len);

	if (err == RK_OK && c->pos > 0 && c->state == ST_RESUME_WRITTEN) {
		rk_put32(text, c->crc);
		err = rk_file_write(d->resume.saving->file, 0, text, 4);
	}
	rk_mem_put(text);
	c->pos += len;
	c->due_ms = rk_now(d->env) + SLICE_PAUSE_MS;
	return err;
}

int64_t
st_resume_write_more(struct st_dir *d)
{
	struct st_resume_dir *r = &d->resume;

	if (r->saving == NULL || r->cursor.state != ST_RESUME_WRITING)
		return INT64_MAX;
	if (rk_now(d->env) < r->cursor.due_ms)
		return r->cursor.due_ms;
	bool ends = r->saving->cancelled || d->failed;
	enum rk_err err = ends ? RK_OK : d->tight ? RK_NO_SPACE : write_slice(d);
	if (ends || err != RK_OK)
		st_replace_run(r->saving, err);
	r->due |= r->cursor.state == ST_RESUME_WRITTEN;
	return r->cursor.due_ms; /* also after the last slice, for the recovery points */
}

void
st_resume_write_begin(struct st_dir *d)
{
	struct st_resume_dir *r = &d->resume;

	rk_assert(!r->stale && !d->failed);
	if (r->saving != NULL && r->cursor.state != ST_RESUME_WRITTEN)
		return;
	r->due = false;
	if (r->saving == NULL && r->changed) {
		d->checkpoint.saved_bytes = d->checkpoint.bytes;
		r->changed = false;
		r->cursor = (struct st_resume_cursor){0};
		struct st_replace *w = r->saving = rk_new(struct st_replace);
		*w = (struct st_replace){.dir = d, .done = finish, .sync_folder = true};
		enum rk_err err = path_of(d, "", w->path) ? st_replace_open(w) : RK_NO_MEMORY;
		if (err != RK_OK || (err = write_slice(d)) != RK_OK)
			st_replace_run(w, err);
	}
	if (r->cursor.state == ST_RESUME_WRITTEN)
		r->cursor.state = ST_RESUME_COVERED;
}

void
st_resume_write_continue(struct st_dir *d, enum rk_err recovery_points)
{
	struct st_replace *w = d->resume.saving;

	if (w != NULL && !w->running && d->resume.cursor.state == ST_RESUME_COVERED)
		st_replace_run(w, recovery_points);
}

void
st_resume_write_last(struct st_dir *d)
{
	struct st_resume_dir *r = &d->resume;
	char path[PATH_MAX];
	uint32_t len = 0;

	rk_assert(!r->stale);
	r->retry_ms = INT64_MAX;
	if (r->saving == NULL && !r->changed)
		return;
	if (r->saving != NULL)
		r->saving->cancelled = true;
	uint8_t *text = path_of(d, "", path) ? next_text(d, &(struct st_resume_cursor){0}, true, &len) : NULL;
	r->present = true;
	r->changed = text == NULL || rk_env_spill(d->env, path, text, len) != RK_OK;
	rk_mem_put(text);
}
