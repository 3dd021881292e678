/* seglist_file.c - reads and writes rookery-segments. See seglist.h.
 *
 * All numbers are big-endian:
 *
 *	header   u32 CRC-32C of the rest, u8 version, u8 clean, i64 broker epoch, u32 the seal before this write
 *	log      u8 name length, u8 accepted, i32 partition, u32 segments, i64 log start offset, the topic's name
 *	segment  i64 base, i64 end, i64 aborts_end, i64 aborts_seen, u32 bytes, u32 aborts_len, u32 aborts_crc,
 *	         u32 original_bytes
 *
 * The seal is one empty file, whose name ends in 31 bits of the CRC after each write. An older list does not match
 * it. The name is that of an inventory entry (inventory.h) of no topic, so an earlier release removes it before it
 * opens a log. Releases without an inventory, and Kafka, remove or replace the clean shutdown marker, which the header
 * describes. An accident can remove either file too, so the list of a clean shutdown needs only one of them, unless the
 * checkpoints or the segments show that other software has run. */
#include "storage/dir/seglist_in.h"
#include "base/mem.h"

#define FILE_NAME "rookery-segments"
enum { FORMAT = 1, HEADER = 18, LOG = 18, SEGMENT = 48, FILE_MAX = 1 << 30, PROBE_MS = 5000 };
enum { NEW_SEALS = 1 << 12 }; /* until a list has been written, the seal is below this */
enum { DELAY_MS = 500, BYTES_PER_MS = 100 }; /* a large segment list is written less often */

void
st_seglist_new(struct st_dir *d)
{
	d->seglist = rk_new(struct st_seglist);
	*d->seglist = (struct st_seglist){.seal = -1, .due_ms = INT64_MAX};
}

void
st_seglist_soon(struct st_dir *d)
{
	struct st_seglist *m = d->seglist;

	if (m->enabled && m->due_ms == INT64_MAX)
		m->due_ms = rk_now(d->env) + DELAY_MS + m->bytes / BYTES_PER_MS;
}

void
st_seglist_removed(struct st_dir *d)
{
	d->seglist->removals++;
	d->seglist->changed = true;
	st_seglist_soon(d);
}

void
st_seglist_forget(struct st_dir *d, struct st_entry *e)
{
	if (e->expected == NULL)
		return;
	rk_mem_put(e->expected->at);
	rk_mem_put(e->expected);
	e->expected = NULL;
	d->seglist->lists_deleted = true;
	st_seglist_removed(d);
}

static void
forget_all(struct st_dir *d)
{
	for (struct st_entry *e = st_entry_after(d, NULL); e != NULL; e = st_entry_after(d, e))
		st_seglist_forget(d, e);
	d->seglist->usable = false;
}

void
st_seglist_free(struct st_dir *d)
{
	d->seglist->enabled = false;
	forget_all(d);
	rk_mem_put(d->seglist);
}

/* --- the seal */

static bool
seal_path(const struct st_dir *d, int64_t seal, char to[PATH_MAX])
{
	return snprintf(to, PATH_MAX, "%s/" ST_SEAL_PREFIX "%" PRId64, d->path, seal) < PATH_MAX;
}

static int64_t
seal_of(const void *file)
{
	return rk_get32(file) & INT32_MAX;
}

struct seals {
	int64_t *at;
	uint32_t count, cap;
};

static void
note_seal(void *arg, const char *name, bool is_dir)
{
	struct seals *all = arg;
	int64_t seal;

	if (is_dir || strncmp(name, ST_SEAL_PREFIX, sizeof ST_SEAL_PREFIX - 1) != 0
	    || !rk_str_int(rk_str_of(name + sizeof ST_SEAL_PREFIX - 1), &seal) || seal < 0 || seal > INT32_MAX)
		return;
	*(int64_t *)rk_mem_room((void **)&all->at, all->count, &all->cap, sizeof seal) = seal;
	all->count++;
}

/* Several seals come from a copy that was restored over the directory, and none of them counts. */
static enum rk_err
find_seal(struct st_dir *d)
{
	struct seals all = {0};
	char path[PATH_MAX];
	enum rk_err err = rk_dir_list(d->env, d->path, note_seal, &all);

	d->seglist->seal = all.count == 1 ? all.at[0] : -1;
	for (uint32_t i = 0; all.count > 1 && !d->seglist->read_only && i < all.count; i++)
		if (seal_path(d, all.at[i], path))
			(void)!rk_path_remove(d->env, path);
	rk_mem_put(all.at);
	return err;
}

/* A new seal becomes durable with the segment list. */
static enum rk_err
create_seal(struct st_dir *d)
{
	int64_t seal = d->seglist->seal >= 0 ? d->seglist->seal : (int64_t)(rk_chance(d->env) % NEW_SEALS);
	char path[PATH_MAX];
	struct rk_file *f;
	enum rk_err err = seal_path(d, seal, path) ? rk_file_open(d->env, path, RK_OPEN_CREATE, &f) : RK_KAFKA_STORAGE_ERROR;

	if (err == RK_OK) {
		(void)!rk_file_truncate(f, 0); /* renews its modification time, so that a cleanup of old files spares it */
		rk_file_drop(f);
		d->seglist->seal = seal;
	}
	return err;
}

/* --- reading */

static bool
decode_segments(struct st_expected *x, const char *p)
{
	for (uint32_t i = 0; i < x->count; i++, p += SEGMENT) {
		x->at[i] = (struct st_expected_segment){.base = (int64_t)rk_get64(p), .end = (int64_t)rk_get64(p + 8),
		    .aborts_end = (int64_t)rk_get64(p + 16), .aborts_seen = (int64_t)rk_get64(p + 24), .bytes = rk_get32(p + 32),
		    .aborts_len = rk_get32(p + 36), .aborts_crc = rk_get32(p + 40), .original_bytes = rk_get32(p + 44)};
		if (x->at[i].base <= (i == 0 ? -1 : x->at[i - 1].base) || x->at[i].end <= x->at[i].base)
			return false;
	}
	return true;
}

static bool
decode_logs(struct st_dir *d, const char *p, const char *end, st_entry_fn *entry)
{
	while (end - p >= LOG) {
		struct rk_str topic = {p + LOG, (uint8_t)p[0]};
		uint32_t accepted = (uint8_t)p[1], partition = rk_get32(p + 2), count = rk_get32(p + 6);
		int64_t len = LOG + topic.len + (int64_t)count * SEGMENT;
		if (topic.len == 0 || topic.len > ST_NAME_MAX || accepted > ST_ACCEPT_ANY || partition > INT32_MAX || count == 0
		    || len > end - p)
			return false;
		struct st_entry *e = entry(d, topic, (int32_t)partition, true);
		if (e->expected != NULL)
			return false;
		e->expected = rk_new(struct st_expected);
		*e->expected = (struct st_expected){.at = rk_mem_get(count * sizeof(struct st_expected_segment)), .count = count,
		    .cap = count, .start = (int64_t)rk_get64(p + 10), .accepted = (enum st_accept)accepted};
		if (!decode_segments(e->expected, topic.at + topic.len))
			return false;
		d->seglist->usable = true;
		p += len;
	}
	return p == end;
}

/* True if other software has written a checkpoint, or begun a segment, since the clean shutdown. */
static bool
used_since(struct st_dir *d)
{
	bool used = d->seglist->foreign;

	for (struct st_entry *e = st_entry_after(d, NULL); e != NULL && !used; e = st_entry_after(d, e))
		used = e->recovery >= 0 && e->tail == NULL && st_entry_bases(d, e).last > e->recovery;
	return used;
}

/* Returns why the file is ignored, or NULL. */
static const char *
decode(struct st_dir *d, struct rk_str file, const struct st_dir_opened *marker, st_entry_fn *entry)
{
	struct st_seglist *m = d->seglist;

	m->lost = file.len < HEADER || rk_get32(file.at) != rk_crc32c(0, file.at + 4, (size_t)file.len - 4);
	if (m->lost)
		return "is corrupt";
	if (file.at[4] != FORMAT)
		return "is from a later release";
	m->clean = file.at[5] != 0;
	m->broker_epoch = (int64_t)rk_get64(file.at + 6);
	bool sealed = m->seal == seal_of(file.at) || m->seal == rk_get32(file.at + 14);
	bool marked = marker->clean == m->clean && (!m->clean || marker->broker_epoch == m->broker_epoch);
	bool one_is_left = m->clean && (sealed || (marked && m->seal < 0));
	if (!(sealed && marked) && (!one_is_left || used_since(d)))
		return "is not from the last use of the directory";
	return decode_logs(d, file.at + HEADER, file.at + file.len, entry) ? NULL : "is corrupt";
}

enum rk_err
st_seglist_read(struct st_dir *d, const struct st_dir_opened *marker, st_entry_fn *entry)
{
	char path[PATH_MAX];
	struct rk_arena a;
	struct rk_str file;
	enum rk_err err = st_dir_file(d, FILE_NAME, path) ? find_seal(d) : RK_KAFKA_STORAGE_ERROR;

	if (err != RK_OK)
		return err;
	rk_arena_init(&a, FILE_MAX);
	err = rk_env_slurp(d->env, path, &a, &file);
	d->seglist->exists = err != RK_NOT_FOUND;
	d->seglist->lost = err == RK_NOT_FOUND && d->seglist->seal >= NEW_SEALS;
	const char *why = err == RK_OK ? decode(d, file, marker, entry) : d->seglist->lost ? "is missing" : NULL;
	rk_arena_free(&a);
	if (why != NULL) {
		rk_say(RK_INFO, "%s %s, so missing segments can go unnoticed this time. It will be rebuilt.", path, why);
		forget_all(d);
		st_seglist_removed(d);
	}
	return err == RK_NOT_FOUND ? RK_OK : err;
}

void
st_seglist_probe_file(struct st_dir *d)
{
	struct st_seglist *m = d->seglist;
	char path[PATH_MAX];

	if (!m->exists || d->failed || rk_now(d->env) < m->probe_ms)
		return;
	m->probe_ms = rk_now(d->env) + PROBE_MS;
	if ((st_dir_file(d, FILE_NAME, path) && st_dir_try_open(d, path, RK_OPEN_READ) == RK_NOT_FOUND)
	    || (seal_path(d, m->seal, path) && st_dir_try_open(d, path, RK_OPEN_READ) == RK_NOT_FOUND)) {
		m->changed = true;
		st_seglist_soon(d);
	}
}

/* --- writing */

static size_t
log_len(const struct st_entry *e)
{
	return e->expected == NULL || e->expected->count == 0 ? 0 : LOG + e->topic_len + (size_t)e->expected->count * SEGMENT;
}

static void
encode_log(const struct st_entry *e, uint8_t *p)
{
	struct st_expected *x = e->expected;
	int64_t start = e->log != NULL ? rk_min(e->start, e->log->start) : e->start;

	x->start = rk_max(x->start, start);
	p[0] = e->topic_len;
	p[1] = (uint8_t)x->accepted;
	rk_put32(p + 2, (uint32_t)e->partition);
	rk_put32(p + 6, x->count);
	rk_put64(p + 10, (uint64_t)start);
	memcpy(p + LOG, e->topic, e->topic_len);
	p += LOG + e->topic_len;
	for (const struct st_expected_segment *s = x->at; s < x->at + x->count; s++, p += SEGMENT) {
		rk_put64(p, (uint64_t)s->base);
		rk_put64(p + 8, (uint64_t)s->end);
		rk_put64(p + 16, (uint64_t)s->aborts_end);
		rk_put64(p + 24, (uint64_t)s->aborts_seen);
		rk_put32(p + 32, s->bytes);
		rk_put32(p + 36, s->aborts_len);
		rk_put32(p + 40, s->aborts_crc);
		rk_put32(p + 44, s->original_bytes);
	}
}

/* Begins a write. The caller frees the result, whose length is in bytes. */
static uint8_t *
encode(struct st_dir *d)
{
	struct st_seglist *m = d->seglist;
	size_t len = HEADER, pos = HEADER;

	for (struct st_entry *e = st_entry_after(d, NULL); e != NULL; e = st_entry_after(d, e))
		len += log_len(e);
	uint8_t *file = rk_mem_get(len);
	for (struct st_entry *e = st_entry_after(d, NULL); e != NULL; pos += log_len(e), e = st_entry_after(d, e))
		if (log_len(e) > 0)
			encode_log(e, file + pos);
	file[4] = FORMAT;
	file[5] = m->clean;
	rk_put64(file + 6, (uint64_t)m->broker_epoch);
	rk_put32(file + 14, (uint32_t)m->seal);
	rk_put32(file, rk_crc32c(0, file + 4, len - 4));
	m->bytes = (uint32_t)len;
	m->saving_seal = seal_of(file);
	m->saving_removals = m->removals;
	m->changed = false;
	m->exists = true;
	return file;
}

static void
written(struct st_dir *d, enum rk_err err)
{
	struct st_seglist *m = d->seglist;
	char from[PATH_MAX], to[PATH_MAX];

	m->write_failed = err != RK_OK;
	m->changed |= err != RK_OK;
	if (err != RK_OK)
		return;
	m->saved_removals = m->saving_removals;
	m->overtaken = m->saved_removals == m->removals ? 0 : m->overtaken + 1;
	m->lists_deleted &= m->overtaken > 0;
	if (seal_path(d, m->seal, from) && seal_path(d, m->saving_seal, to) && rk_path_rename(d->env, from, to) == RK_OK)
		m->seal = m->saving_seal;
}

static void
replaced(struct st_replace *r, enum rk_err err)
{
	r->dir->seglist->saving = NULL;
	if (!r->cancelled)
		written(r->dir, err);
}

void
st_seglist_write_later(struct st_dir *d)
{
	rk_assert(d->seglist->saving == NULL && !d->failed);
	struct st_replace *r = d->seglist->saving = rk_new(struct st_replace);
	*r = (struct st_replace){.dir = d, .done = replaced, .sync_folder = true};
	enum rk_err err = st_dir_file(d, FILE_NAME, r->path) ? create_seal(d) : RK_KAFKA_STORAGE_ERROR;
	if (err == RK_OK && (err = st_replace_open(r)) == RK_OK) {
		uint8_t *file = encode(d);
		err = rk_file_write(r->file, 0, file, d->seglist->bytes);
		rk_mem_put(file);
	}
	st_replace_run(r, err);
}

enum rk_err
st_seglist_write(struct st_dir *d)
{
	char path[PATH_MAX];
	enum rk_err err = !d->failed && st_dir_file(d, FILE_NAME, path) ? create_seal(d) : RK_KAFKA_STORAGE_ERROR;

	if (d->seglist->saving != NULL)
		d->seglist->saving->cancelled = true;
	if (err == RK_OK) {
		uint8_t *file = encode(d);
		err = rk_env_spill(d->env, path, file, d->seglist->bytes);
		rk_mem_put(file);
	}
	written(d, err);
	return err;
}

/* The seal goes first, because a seal without a list shows an accident. */
static enum rk_err
remove_file(struct st_dir *d)
{
	char path[PATH_MAX];
	enum rk_err err = d->seglist->seal >= 0 && seal_path(d, d->seglist->seal, path) ? st_dir_unlink(d, path) : RK_OK;

	if (err != RK_OK && err != RK_NOT_FOUND)
		return err;
	d->seglist->seal = -1;
	err = st_dir_file(d, FILE_NAME, path) ? st_dir_unlink(d, path) : RK_KAFKA_STORAGE_ERROR;
	if (err == RK_OK || err == RK_NOT_FOUND)
		/* Sync kept: the change that follows is in another folder, and could reach the disk first. */
		err = rk_dir_sync(d->env, d->path);
	d->seglist->exists = err != RK_OK;
	return err;
}

enum rk_err
st_seglist_settle(struct st_dir *d)
{
	const struct st_seglist *m = d->seglist;

	if (!m->exists || m->saved_removals == m->removals)
		return RK_OK;
	enum rk_err err = st_seglist_write(d);
	return err == RK_OK || d->failed ? err : remove_file(d);
}

enum rk_err
st_seglist_discard(struct st_dir *d)
{
	for (struct st_entry *e = st_entry_after(d, NULL); e != NULL; e = st_entry_after(d, e))
		if (e->expected != NULL)
			e->start -= e->expected->start_added;
	forget_all(d);
	return st_seglist_settle(d);
}
