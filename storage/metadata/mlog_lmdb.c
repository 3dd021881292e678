/* mlog_lmdb.c - the metadata log in one LMDB file, DIR/log.mdb.
 *
 * Two tables. "log": key = base offset, 8 bytes big-endian; value = the batch as on the wire. "meta":
 * "state" and "lists", the blobs of mlog.c. Every commit is synced (no MDB_NOSYNC, no MDB_NOMETASYNC), so a
 * crash leaves the last committed transaction.
 *
 * LMDB has no checksums, so every commit also writes "check" in "meta", big-endian: LMDB's transaction ID u64, the
 * log's end i64, the CRC-32C of "state" u32 and of "lists" u32, the standing u8, and the CRC-32C of all that u32.
 * Earlier releases ignore it, and expect "state" without the standing. A "check" of an older transaction therefore
 * means that one of them has written since. A batch is verified by its CRC, its key, its neighbor and the epoch list.
 *
 * Only the worker writes; the core reads in transactions of its own and copies out.
 * The map may only be replaced when no transaction is open: a worker that runs out of map ends its
 * transaction and says so, and the core ends its reader and grows the map.
 *
 * LMDB runs without its lock file: it writes to that file through a mapping, which is SIGBUS on a full disk. It then
 * knows no readers, and keeps the last two commits whole. While a commit is under way the core reads the commit
 * before it, through a transaction that began earlier. A command that reads the log of a running node checks after
 * each read that the node has not gone further, and otherwise reads again. */
#include <lmdb.h>
#include <sys/stat.h>
#include "storage/metadata/map.h"
#include "storage/file.tbl"
#include "storage/metadata/mdb.h"
#include "storage/metadata/mlog.h"
#include "storage/metadata/mlog_file.h"
#include "base/mem.h"
#include "base/say.h"
#include "protocol/batch.h"

enum { MAP_MIN_BYTES = 16 << 20, MAP_STEP_BYTES = 4 << 20, READ_TRIES = 100 };
enum { STORED_STATE_BYTES = ST_MLOG_STATE_BYTES - 1 };
enum { CHECK_END = 8, CHECK_STATE = 16, CHECK_LISTS = 20, CHECK_STANDING = 24, CHECK_CRC = 25, CHECK_BYTES = 29 };

struct lmdb {
	struct st_mlog ml;
	MDB_env *env;
	MDB_dbi log, meta;
	MDB_txn *before; /* the core's reader while a commit is under way; NULL: none */
	size_t map_bytes; /* 0: the map was lost in an attempt to replace it */
	int64_t have_bytes; /* the worker's: see st_mdb_spare */
	uint8_t check[CHECK_BYTES]; /* the worker's: the value of "check" */
	const char *why; /* the damage that was found at opening */
	char path[];
};

static struct lmdb *
of(struct st_mlog *ml)
{
	return rk_of(ml, struct lmdb, ml);
}

static enum rk_err
complain(const struct lmdb *l, const char *doing, int rc)
{
	if (rc == ENOSPC || rc == EDQUOT) {
		rk_say(RK_ERROR, "Metadata log %s: error while %s: the disk is full. No acknowledged data is lost. Free some space "
		    "and restart this node.", l->path, doing);
		return RK_NO_SPACE;
	}
	if (rc == ENOMEM) {
		rk_say(RK_ERROR, "Metadata log %s: error while %s: %s. %s", l->path, doing, mdb_strerror(rc), ST_MAP_ADVICE);
		return RK_KAFKA_STORAGE_ERROR;
	}
	if (rc == ENOTSUP) {
		rk_say(RK_ERROR, "Metadata log %s has a format that this release does not know. Run the release that wrote it.",
		    l->path);
		return RK_KAFKA_STORAGE_ERROR;
	}
	if (rc > 0) { /* an errno, which says nothing about the contents */
		rk_say(RK_ERROR, "Metadata log %s: error while %s: %s. Check the disk and the file's permissions, then restart this "
		    "node.", l->path, doing, mdb_strerror(rc));
		return RK_KAFKA_STORAGE_ERROR;
	}
	rk_say(RK_ERROR, "Metadata log %s is damaged: error while %s: %s. Check the disk. If the quorum has other voters, "
	    "this node copies their log when it starts. If this node is the only voter, restore the directory from a backup "
	    "(doc/recovery.md, \"Lost or damaged metadata log\").", l->path, doing,
	    l->why != NULL ? l->why : rc == MDB_CORRUPTED ? "a batch or a page fails verification" : mdb_strerror(rc));
	return RK_CORRUPT_MESSAGE;
}

static MDB_val
key_of(uint8_t raw[8], int64_t offset)
{
	rk_assert(offset >= 0);
	rk_put64(raw, (uint64_t)offset);
	return (MDB_val){ 8, raw };
}

/* What the table holds under this key must be the batch of that offset, all of it. */
static bool
sound(const MDB_val *k, const MDB_val *v)
{
	const uint8_t *p = v->mv_data;

	return k->mv_size == 8 && v->mv_size >= KP_BATCH_HEAD && v->mv_size <= INT32_MAX
	    && kp_batch_magic(p) == 2 && kp_batch_bytes(p) == (int64_t)v->mv_size
	    && kp_batch_base(p) == (int64_t)rk_get64(k->mv_data) && kp_batch_last_delta(p) >= 0;
}

/* --- the worker's side */

static int
put_batches(struct lmdb *l, MDB_txn *t, const struct st_mlog_op *o)
{
	rk_assert(o->bytes != NULL && o->len >= KP_BATCH_HEAD);
	for (uint8_t *p = o->bytes; p < o->bytes + o->len; p += kp_batch_bytes(p)) {
		uint8_t raw[8];
		MDB_val k = key_of(raw, kp_batch_base(p));
		MDB_val v = { (size_t)kp_batch_bytes(p), p };
		int rc = mdb_put(t, l->log, &k, &v, MDB_APPEND);
		if (rc != 0)
			return rc;
	}
	return 0;
}

/* Deletes from the first key >= from on, while the key is below the limit. */
static int
drop(struct lmdb *l, MDB_txn *t, int64_t from, int64_t below)
{
	rk_assert(from <= below);
	MDB_cursor *c;
	uint8_t raw[8];
	MDB_val k = key_of(raw, from), v;
	int rc = mdb_cursor_open(t, l->log, &c);

	if (rc != 0)
		return rc;
	rc = mdb_cursor_get(c, &k, &v, MDB_SET_RANGE);
	while (rc == 0 && k.mv_size == 8 && (int64_t)rk_get64(k.mv_data) < below) {
		rc = mdb_cursor_del(c, 0);
		if (rc == 0)
			rc = mdb_cursor_get(c, &k, &v, MDB_NEXT); /* the one behind the deleted */
	}
	mdb_cursor_close(c);
	return rc == MDB_NOTFOUND ? 0 : rc;
}

static int
put_blob(struct lmdb *l, MDB_txn *t, const char *name, uint8_t *at, uint32_t len)
{
	MDB_val k = { strlen(name), (char *)name }, v = { len, at };

	return at == NULL ? 0 : mdb_put(t, l->meta, &k, &v, 0);
}

static int
put_check(struct lmdb *l, MDB_txn *t, const struct st_mlog_tx *tx)
{
	rk_put64(l->check, mdb_txn_id(t));
	rk_put64(l->check + CHECK_END, (uint64_t)tx->end);
	if (tx->state != NULL) {
		rk_put32(l->check + CHECK_STATE, rk_crc32c(0, tx->state, STORED_STATE_BYTES));
		l->check[CHECK_STANDING] = tx->state[STORED_STATE_BYTES];
	}
	if (tx->lists != NULL)
		rk_put32(l->check + CHECK_LISTS, rk_crc32c(0, tx->lists, tx->lists_len));
	rk_put32(l->check + CHECK_CRC, rk_crc32c(0, l->check, CHECK_CRC));
	return put_blob(l, t, "check", l->check, CHECK_BYTES);
}

static int
carry_out(struct lmdb *l, MDB_txn *t, const struct st_mlog_tx *tx)
{
	int rc = 0;

	for (uint32_t i = 0; rc == 0 && i < tx->count; i++) {
		const struct st_mlog_op *o = &tx->op[i];
		if (o->kind == ST_MLOG_PUT)
			rc = put_batches(l, t, o);
		else if (o->kind == ST_MLOG_CUT)
			rc = drop(l, t, o->offset, INT64_MAX);
		else
			rc = drop(l, t, 0, o->offset);
	}
	if (rc == 0)
		rc = put_blob(l, t, "state", tx->state, STORED_STATE_BYTES);
	if (rc == 0)
		rc = put_blob(l, t, "lists", tx->lists, tx->lists_len);
	return rc == 0 ? put_check(l, t, tx) : rc;
}

static void
spare(struct lmdb *l)
{
	MDB_envinfo info;
	MDB_stat page;
	mdb_filehandle_t fd;

	if (mdb_env_info(l->env, &info) == 0 && mdb_env_stat(l->env, &page) == 0 && mdb_env_get_fd(l->env, &fd) == 0)
		st_mdb_spare(fd, (int64_t)(info.me_last_pgno + 1) * page.ms_psize, &l->have_bytes);
}

static enum rk_err
lmdb_commit(struct st_mlog *ml, const struct st_mlog_tx *tx)
{
	struct lmdb *l = of(ml);
	mdb_filehandle_t fd;
	MDB_txn *t;
	int rc = mdb_txn_begin(l->env, NULL, 0, &t);

	if (rc != 0)
		return complain(l, "starting a transaction", rc);
	rc = carry_out(l, t, tx);
	if (rc == 0)
		rc = mdb_txn_commit(t);
	else
		mdb_txn_abort(t);
	if (rc == MDB_MAP_FULL)
		return RK_NO_MEMORY;
	if (rc == 0)
		spare(l);
	else if (rc > 0 && mdb_env_get_fd(l->env, &fd) == 0)
		st_mlog_file_undo_header(fd);
	return rc == 0 ? RK_OK : complain(l, "committing", rc);
}

/* --- the core's side */

static void
end_reader(struct lmdb *l)
{
	if (l->before != NULL)
		mdb_txn_abort(l->before);
	l->before = NULL;
}

static void
lmdb_prepare(struct st_mlog *ml)
{
	struct lmdb *l = of(ml);

	end_reader(l);
	if (l->map_bytes == 0 || mdb_txn_begin(l->env, NULL, MDB_RDONLY, &l->before) != 0)
		l->before = NULL; /* the next read meets the error, and reports it */
}

/* Doubles the map, or adds what still fits. LMDB unmaps the file first and has no map if the new one fails, so the
 * address space is probed beforehand; another thread may still take it in between. */
static int
remap(struct lmdb *l)
{
	size_t more = l->map_bytes;

	while (more > MAP_STEP_BYTES && !st_map_fits(2 * more))
		more = (more / 2 + MAP_STEP_BYTES - 1) / MAP_STEP_BYTES * MAP_STEP_BYTES;
	if (more == 0 || !st_map_fits(more))
		return ENOMEM;
	end_reader(l);
	int rc = mdb_env_set_mapsize(l->env, l->map_bytes + more);
	l->map_bytes = rc == 0 ? l->map_bytes + more : 0;
	return rc;
}

static enum rk_err
lmdb_grow(struct st_mlog *ml)
{
	struct lmdb *l = of(ml);
	int rc = remap(l);

	if (rc == 0)
		lmdb_prepare(ml);
	return rc == 0 ? RK_OK : complain(l, "growing the memory map", rc);
}

/* MDB_MAP_RESIZED: a command reads the log of a running node, which has written beyond the command's map. */
static int
begin_reader(struct lmdb *l, MDB_txn **t)
{
	int rc = l->map_bytes == 0 ? ENOMEM : 0;

	while (rc == 0 && (rc = mdb_txn_begin(l->env, NULL, MDB_RDONLY, t)) == MDB_MAP_RESIZED && !st_mlog_busy(&l->ml))
		rc = remap(l);
	return rc;
}

/* Stands on the batch that holds offset: the last key not above it. */
static int
seek(MDB_cursor *c, int64_t offset, MDB_val *k, MDB_val *v)
{
	uint8_t raw[8];

	rk_assert(offset >= 0);
	*k = key_of(raw, offset);
	int rc = mdb_cursor_get(c, k, v, MDB_SET_RANGE);
	if (rc == 0 && (int64_t)rk_get64(k->mv_data) == offset)
		return 0;
	if (rc != 0 && rc != MDB_NOTFOUND)
		return rc;
	return mdb_cursor_get(c, k, v, rc == 0 ? MDB_PREV : MDB_LAST);
}

/* First adds up, then copies: the pages do not move inside one transaction. */
static int
gather(MDB_cursor *c, int64_t offset, int64_t limit, uint32_t max_bytes, struct rk_arena *a, struct rk_str *out)
{
	rk_assert(offset < limit);
	MDB_val k, v;
	size_t len = 0, batches = 0;
	int rc = seek(c, offset, &k, &v);

	if (rc == 0 && (!sound(&k, &v) || kp_batch_last(v.mv_data) < offset))
		return MDB_CORRUPTED;
	for (; rc == 0; rc = mdb_cursor_get(c, &k, &v, MDB_NEXT), batches++) {
		if (batches > 0 && ((int64_t)rk_get64(k.mv_data) >= limit || len + v.mv_size > max_bytes))
			break;
		if (!sound(&k, &v))
			return MDB_CORRUPTED;
		len += v.mv_size;
	}
	if ((rc != 0 && rc != MDB_NOTFOUND) || batches == 0)
		return rc;
	char *to = rk_arena_raw(a, len);
	if (to == NULL)
		return ENOMEM;
	*out = (struct rk_str){ to, (int32_t)len };
	rc = seek(c, offset, &k, &v);
	while (rc == 0 && batches > 0) {
		memcpy(to, v.mv_data, v.mv_size);
		if (rk_crc32c(0, (uint8_t *)to + 21, v.mv_size - 21) != kp_batch_crc(to))
			return MDB_CORRUPTED;
		to += v.mv_size;
		if (--batches > 0)
			rc = mdb_cursor_get(c, &k, &v, MDB_NEXT);
	}
	return rc;
}

/* The batches begin with the one that holds offset, have no gap, and have the epochs that they were appended with. */
static bool
in_sequence(const struct st_mlog *ml, int64_t offset, struct rk_str batches)
{
	int64_t next = rk_min(kp_batch_base(batches.at), offset);

	for (const char *b = batches.at; b < batches.at + batches.len; b += kp_batch_bytes(b)) {
		if (kp_batch_base(b) != next || kp_batch_epoch(b) != st_mlog_epoch_at(ml, kp_batch_last(b)))
			return false;
		next = kp_batch_last(b) + 1;
	}
	return true;
}

/* Another process has committed so often that it may have reused this reader's pages. */
static bool
overtaken(const struct lmdb *l, MDB_txn *t)
{
	MDB_envinfo info;

	return mdb_env_info(l->env, &info) == 0 && info.me_last_txnid > mdb_txn_id(t) + 1;
}

static enum rk_err
lmdb_get(struct st_mlog *ml, int64_t offset, int64_t limit, uint32_t max_bytes, struct rk_arena *a,
    struct rk_str *out)
{
	struct lmdb *l = of(ml);
	bool again = true;
	int rc = 0;

	for (uint32_t tries = 0; again && tries < READ_TRIES; tries++) {
		MDB_txn *own = NULL, *t = st_mlog_busy(ml) ? l->before : NULL;
		MDB_cursor *c;
		if (t == NULL && (rc = begin_reader(l, &own)) != 0)
			return complain(l, "starting a read transaction", rc);
		rc = mdb_cursor_open(t != NULL ? t : own, l->log, &c);
		if (rc == 0) {
			rc = gather(c, offset, limit, max_bytes, a, out);
			mdb_cursor_close(c);
		}
		again = own != NULL && overtaken(l, own);
		if (own != NULL)
			mdb_txn_abort(own);
	}
	if (again)
		rc = EAGAIN;
	if (rc == 0 && !in_sequence(ml, offset, *out))
		rc = MDB_CORRUPTED;
	if (rc == ENOMEM)
		return RK_NO_MEMORY;
	return rc == 0 ? RK_OK : complain(l, "reading a batch", rc);
}

static void
lmdb_shut(struct st_mlog *ml)
{
	struct lmdb *l = of(ml);

	rk_assert(l->env != NULL);
	end_reader(l);
	mdb_env_close(l->env);
	rk_mem_put(l);
}

static const struct st_mlog_body body = { lmdb_commit, lmdb_grow, lmdb_get, lmdb_shut, lmdb_prepare };

/* --- opening */

/* What only shows while running: LMDB gives up, and the operator should know on what. */
static void
on_assert(MDB_env *env, const char *what)
{
	struct lmdb *l = mdb_env_get_userctx(env);

	rk_say(RK_FATAL, "LMDB: %s", what);
	(void)complain(l, "accessing the file", MDB_CORRUPTED);
}

static int
open_env(struct lmdb *l)
{
	struct stat file;
	MDB_envinfo info;

	/* LMDB maps the file and trusts every page: what it would crash on is looked for first. */
	if ((l->why = st_mlog_file_damage(l->path)) != NULL)
		return l->why == st_mdb_unmapped ? ENOMEM : l->why == st_mdb_unreadable ? EIO : MDB_CORRUPTED;
	int rc = mdb_env_create(&l->env);
	if (rc != 0)
		return rc;
	st_mdb_create(l->path);
	l->map_bytes = MAP_MIN_BYTES;
	if (stat(l->path, &file) == 0)
		while (l->map_bytes < (size_t)file.st_size + MAP_STEP_BYTES)
			l->map_bytes += MAP_STEP_BYTES;
	rc = mdb_env_set_maxdbs(l->env, 2);
	if (rc == 0)
		rc = mdb_env_set_mapsize(l->env, l->map_bytes);
	if (rc == 0)
		rc = mdb_env_open(l->env, l->path, MDB_NOSUBDIR | MDB_NOLOCK | MDB_NORDAHEAD, 0644);
	if (rc == 0)
		rc = mdb_env_set_userctx(l->env, l);
	if (rc == 0)
		rc = mdb_env_set_assert(l->env, on_assert);
	if (rc == 0 && (rc = mdb_env_info(l->env, &info)) == 0)
		l->map_bytes = info.me_mapsize;
	return rc;
}

/* Only the file's first transaction creates tables: later, a missing one is damage. */
static int
open_table(MDB_txn *t, const char *name, MDB_dbi *table)
{
	unsigned flags = 0;
	int rc = mdb_dbi_open(t, name, mdb_txn_id(t) == 1 ? MDB_CREATE : 0, table);

	if (rc == 0)
		rc = mdb_dbi_flags(t, *table, &flags);
	return flags == 0 ? rc : MDB_CORRUPTED;
}

static int
open_tables(struct lmdb *l)
{
	MDB_txn *t;
	int rc = mdb_txn_begin(l->env, NULL, 0, &t);

	if (rc != 0)
		return rc;
	rc = open_table(t, "log", &l->log);
	if (rc == 0)
		rc = open_table(t, "meta", &l->meta);
	if (rc == 0)
		return mdb_txn_commit(t);
	mdb_txn_abort(t);
	return rc;
}

static int
blob(struct lmdb *l, MDB_txn *t, const char *name, MDB_val *v)
{
	MDB_val k = { strlen(name), (char *)name };
	int rc = mdb_get(t, l->meta, &k, v);

	if (rc == MDB_NOTFOUND)
		*v = (MDB_val){ 0, NULL };
	return rc == MDB_NOTFOUND ? 0 : rc;
}

/* The end of the last batch, whose checksum is looked at: it is what a crash would have hurt. */
static int
last_end(struct lmdb *l, MDB_txn *t, int64_t *end)
{
	MDB_cursor *c;
	MDB_val k, v;
	int rc = mdb_cursor_open(t, l->log, &c);

	*end = -1;
	if (rc != 0)
		return rc;
	rc = mdb_cursor_get(c, &k, &v, MDB_LAST);
	if (rc == 0 && (!sound(&k, &v)
	    || rk_crc32c(0, (uint8_t *)v.mv_data + 21, v.mv_size - 21) != kp_batch_crc(v.mv_data)))
		rc = MDB_CORRUPTED;
	if (rc == 0)
		*end = kp_batch_last(v.mv_data) + 1;
	mdb_cursor_close(c);
	return rc == MDB_NOTFOUND ? 0 : rc;
}

/* Compares the blobs and the last batch's end (-1: none) with "check", and prepares l->check for the next commit. */
static int
verify(struct lmdb *l, MDB_txn *t, MDB_val state, MDB_val lists, int64_t end)
{
	MDB_val check;
	MDB_stat table;
	int rc = blob(l, t, "check", &check);

	if (rc != 0 || (rc = mdb_stat(t, l->meta, &table)) != 0)
		return rc;
	if (state.mv_size == 0 || lists.mv_size == 0) /* the first flush, which is the second transaction, writes both */
		return mdb_txn_id(t) == 1 && table.ms_entries == 0 ? 0 : MDB_CORRUPTED;
	rk_put32(l->check + CHECK_STATE, rk_crc32c(0, state.mv_data, state.mv_size));
	rk_put32(l->check + CHECK_LISTS, rk_crc32c(0, lists.mv_data, lists.mv_size));
	const uint8_t *c = check.mv_data;
	if (c == NULL)
		return table.ms_entries == 2 ? 0 : MDB_CORRUPTED;
	if (check.mv_size != CHECK_BYTES || rk_get32(c + CHECK_CRC) != rk_crc32c(0, c, CHECK_CRC))
		return MDB_CORRUPTED;
	if (rk_get64(c) != mdb_txn_id(t))
		return 0;
	l->check[CHECK_STANDING] = c[CHECK_STANDING];
	return memcmp(c + CHECK_STATE, l->check + CHECK_STATE, CHECK_STANDING - CHECK_STATE) == 0
	    && (end < 0 || end == (int64_t)rk_get64(c + CHECK_END)) ? 0 : MDB_CORRUPTED;
}

static int
init_front(struct lmdb *l, MDB_val state, MDB_val lists, int64_t end)
{
	uint8_t whole[ST_MLOG_STATE_BYTES] = { [STORED_STATE_BYTES] = l->check[CHECK_STANDING] };

	if (state.mv_size > 0) {
		if (*(const uint8_t *)state.mv_data > ST_MLOG_STATE_VERSION)
			return ENOTSUP;
		if (state.mv_size != STORED_STATE_BYTES)
			return MDB_INVALID;
		memcpy(whole, state.mv_data, STORED_STATE_BYTES);
	}
	return st_mlog_init(&l->ml, state.mv_size > 0 ? whole : NULL, sizeof whole, lists.mv_data, (uint32_t)lists.mv_size,
	    end) == RK_OK ? 0 : MDB_INVALID;
}

static int
load(struct lmdb *l)
{
	MDB_txn *t;
	MDB_val state, lists;
	int64_t end;
	int rc = mdb_txn_begin(l->env, NULL, MDB_RDONLY, &t);

	if (rc != 0)
		return rc;
	rc = blob(l, t, "state", &state);
	if (rc == 0)
		rc = blob(l, t, "lists", &lists);
	if (rc == 0)
		rc = last_end(l, t, &end);
	if (rc == 0 && (rc = verify(l, t, state, lists, end)) == MDB_CORRUPTED)
		l->why = "the election state or the log's bounds do not match their checksum";
	if (rc == 0)
		rc = init_front(l, state, lists, end);
	mdb_txn_abort(t);
	return rc;
}

enum rk_err
st_mlog_open(struct rk_env *env, const char *dir, uint32_t lane, struct st_mlog **out)
{
	static const char name[] = "/" ST_FILE_METADATA_LOG;
	size_t n = strlen(dir);
	struct lmdb *l = rk_mem_get(sizeof *l + n + sizeof name);
	const char *doing = "opening";

	memcpy(l->path, dir, n);
	memcpy(l->path + n, name, sizeof name);
	l->ml.body = &body;
	l->ml.env = env;
	l->ml.lane = lane;
	int rc = open_env(l);
	if (rc == 0)
		rc = open_tables(l);
	if (rc == 0) {
		doing = "loading";
		rc = load(l);
	}
	enum rk_err e = rc == 0 ? rk_dir_sync(env, dir) : complain(l, doing, rc);
	if (e == RK_OK) {
		*out = &l->ml;
		return RK_OK;
	}
	if (rc == 0)
		st_mlog_fini(&l->ml);
	if (l->env != NULL)
		mdb_env_close(l->env);
	rk_mem_put(l);
	return e;
}
