/* table.c - the metadata image's tables: LMDB on a file in memory.
 *
 * LMDB has no checksums and trusts every page that it maps. A page of a file on disk can change between any two reads,
 * because the kernel may evict it and read it again. So LMDB never sees the disk: it works on a memfd, which
 * table_file.c saves at a clean shutdown, and verifies while it loads it.
 *
 * LMDB runs without its lock file. One thread uses the tables, so the only thing lost is the list of readers. LMDB then
 * keeps the last two commits whole, and a reader must not be used once it is older (usable asserts it).
 *
 * The map grows, and callers do not notice. mdb_env_set_mapsize would move it from under the readers and the open write
 * transaction, and leaves no map at all when it fails. So the file is opened once more with a larger map, which is safe
 * without a lock file, and the old map stays until its last transaction has ended. Normally that happens before a write
 * transaction begins. One that fills the map all the same is repeated in the new map from its recorded changes. The
 * original is never written or committed again, but stays open, so that what was read from it remains in memory.
 *
 * This file does its own I/O, as LMDB beneath it does; it is built without the poison. */
#include "storage/metadata/frozen.h"
#include "storage/file.tbl"
#include "storage/metadata/map.h"
#include "storage/metadata/mdb.h"
#include "storage/metadata/table.h"
#include "storage/metadata/table_file.h"
#include "storage/metadata/table_redo.h"
#include "base/mem.h"
#include "base/say.h"
#include <lmdb.h>
#include <sys/mman.h>
#include <sys/stat.h>

enum { TABLES_MAX = 64, SPARE_MAX = 64, KEY_MAX = 511, DEPTH_MAX = 16 };
enum { MAP_STEP = 4 << 20 }; /* the least room in a new map; sizes are multiples of it, and so of any page size */

/* One opening of the file. */
struct map {
	MDB_env *env;
	size_t bytes;
	MDB_dbi table[TABLES_MAX];
	int fd;             /* LMDB's own */
	uint32_t holders;   /* the tables while it is their newest, each reader, and an outgrown transaction */
	MDB_txn *outgrown;  /* the top write transaction that filled it */
	struct map *next;   /* among those that have one */
};

struct st_txn {
	uint32_t magic;
	struct st_tables *tables;
	struct st_txn *parent; /* of a write transaction inside another */
	struct st_txn *next;   /* among the spare readers */
	struct map *map;
	MDB_txn *txn;
	size_t redo_pos;       /* where a write transaction's changes begin */
	bool reader;
	uint64_t commits;      /* of the tables when this reader began */
	int error;             /* the first LMDB refused with; sticky until the commit answers it */
};

struct st_tables {
	uint32_t magic;
	char path[PATH_MAX];
	struct map *map;      /* the newest; NULL while it is closed */
	struct map *outgrown; /* those that the open write transaction has filled */
	struct st_redo redo;  /* its changes */
	struct st_frozen *frozen; /* NULL: none */
	uint32_t count;
	struct st_txn *spare; /* readers that were reset and wait to be renewed */
	uint32_t spares;
	bool marked;          /* the marker of the saved copy is (or may be) there */
	bool rebuilt;         /* that copy was not loaded; it stays marked until a commit, in case the rebuild fails */
	bool writing;
	uint64_t commits;     /* of top write transactions */
};

enum { TABLES_MAGIC = 0x7ab1e500, TXN_MAGIC = 0x7ab1e501 };

static enum rk_err
err_of(int rc)
{
	switch (rc) {
	case 0:
		return RK_OK;
	case ENOSPC:
	case EDQUOT:
		return RK_NO_SPACE;
	case ENOMEM:
	case EMFILE: /* a larger map needs descriptors too */
	case ENFILE:
		return RK_NO_MEMORY;
	case MDB_CORRUPTED:
	case MDB_INVALID:
	case MDB_VERSION_MISMATCH:
	case MDB_PAGE_NOTFOUND:
		return RK_CORRUPT_MESSAGE;
	default:
		return RK_KAFKA_STORAGE_ERROR;
	}
}

static enum rk_err
failed(const struct st_tables *t, const char *what, int rc)
{
	rk_say(RK_ERROR, "The metadata image %s cannot be %s: %s. %s", t->path, what, mdb_strerror(rc),
	    rc == ENOSPC || rc == EDQUOT ? "Nothing is lost: free some space on that disk, then start the node again."
	    : rc == ENOMEM ? ST_MAP_ADVICE
	    : rc == EMFILE || rc == ENFILE ? "The file is not damaged. Raise the limit on open files (ulimit -n)."
	    : rc == EFBIG ? "The file is not damaged. Raise the limit on file size (ulimit -f)."
	    : "You can remove the image: it is rebuilt from the newest snapshot and the metadata log.");
	return err_of(rc);
}

/* --- opening */

static void
map_drop(struct map *m)
{
	rk_assert(m->holders > 0);
	if (--m->holders > 0)
		return;
	if (m->env != NULL)
		mdb_env_close(m->env);
	rk_mem_put(m);
}

static size_t
with_room(size_t bytes)
{
	return (bytes + MAP_STEP - 1) / MAP_STEP * MAP_STEP + MAP_STEP;
}

/* LMDB opens files only by name, and a memfd has one only in /proc. Returns -1 after an error. */
static int
create_memory_file(void)
{
	char path[32];
	int fd = memfd_create("metadata-image", MFD_CLOEXEC);

	if (fd < 0)
		return -1;
	snprintf(path, sizeof path, "/proc/self/fd/%d", fd);
	int named = open(path, O_RDWR | O_CLOEXEC);
	close(fd);
	return named;
}

static enum rk_err
no_memory_file(const struct st_tables *t, int rc)
{
	if (err_of(rc) == RK_NO_MEMORY)
		return failed(t, "created", rc);
	rk_say(RK_ERROR, "The metadata image %s needs a file in memory, which cannot be opened: %s. Mount /proc and allow "
	    "memfd_create(2), then start the node again.", t->path, strerror(rc));
	return RK_KAFKA_STORAGE_ERROR;
}

/* The size is always given: the file's header has the largest that was ever used. */
static int
map_open(int fd, size_t bytes, struct map **out)
{
	struct map *m = rk_new(struct map);
	char path[32];
	int rc = mdb_env_create(&m->env);

	snprintf(path, sizeof path, "/proc/self/fd/%d", fd);
	m->holders = 1;
	m->bytes = bytes;
	if (rc == 0)
		rc = mdb_env_set_mapsize(m->env, bytes);
	if (rc == 0)
		rc = mdb_env_set_maxdbs(m->env, TABLES_MAX);
	if (rc == 0)
		rc = mdb_env_open(m->env, path, MDB_NOSUBDIR | MDB_NOSYNC | MDB_NOLOCK | MDB_NORDAHEAD | MDB_NOMEMINIT, 0600);
	if (rc == 0)
		rc = mdb_env_get_fd(m->env, &m->fd);
	if (rc == 0)
		*out = m;
	else
		map_drop(m);
	return rc;
}

static int
open_tables(const struct st_tables *t, struct map *m, bool create)
{
	MDB_txn *txn;
	char name[12];
	int rc = mdb_txn_begin(m->env, NULL, create ? 0 : MDB_RDONLY, &txn);

	if (rc != 0)
		return rc;
	for (uint32_t i = 0; i < t->count && rc == 0; i++) {
		snprintf(name, sizeof name, "%u", i);
		rc = mdb_dbi_open(txn, name, create ? MDB_CREATE : 0, &m->table[i]);
	}
	if (rc == 0)
		return mdb_txn_commit(txn);
	mdb_txn_abort(txn);
	return rc;
}

/* After an error there is no map. */
static int
open_first_map(struct st_tables *t, int fd)
{
	struct stat st;

	if (fstat(fd, &st) != 0)
		return errno;
	int rc = map_open(fd, st_map_bytes(with_room((size_t)st.st_size)), &t->map);
	if (rc == 0 && (rc = open_tables(t, t->map, st.st_size == 0)) != 0) {
		map_drop(t->map);
		t->map = NULL;
	}
	return rc;
}

/* A marker that stays describes an intact older copy, which the log brings up to date. So a failure stops no write. */
static void
unmark(struct st_tables *t)
{
	int rc = t->marked ? st_table_file_unmark(t->path) : 0;

	t->marked = t->rebuilt = false;
	if (rc != 0)
		rk_say(RK_WARN, "Failed to remove %s/clean: %s. Check the disk and the folder's permissions.", t->path,
		    mdb_strerror(rc));
}

static void
log_rebuild(const struct st_tables *t, int rc)
{
	if (rc == ST_FILE_NO_CHECKSUM)
		rk_say(RK_INFO, "The metadata image %s was saved by an earlier release and has no checksum. Rebuilding it from "
		    "the newest snapshot and the metadata log.", t->path);
	else if (rc != ST_FILE_UNMARKED)
		rk_say(RK_WARN, "The metadata image %s is damaged (%s). Rebuilding it from the newest snapshot and the metadata "
		    "log; no action is needed.", t->path,
		    rc == ST_FILE_MISMATCH ? "data.mdb does not match its checksum" : mdb_strerror(rc));
}

/* Opens the saved copy, or else empty tables. */
static enum rk_err
load(struct st_tables *t, int fd, bool *fresh)
{
	int rc = st_table_file_load(t->path, fd);

	t->marked = rc != ST_FILE_UNMARKED;
	if (rc == 0 && (rc = open_first_map(t, fd)) == 0)
		return RK_OK;
	if (err_of(rc) == RK_NO_MEMORY || err_of(rc) == RK_NO_SPACE || rc == EFBIG)
		return failed(t, "opened", rc);
	int created = ftruncate(fd, 0) != 0 ? errno : open_first_map(t, fd);
	if (created != 0)
		return failed(t, "created", created);
	log_rebuild(t, rc);
	*fresh = t->rebuilt = true;
	return RK_OK;
}

/* Earlier releases kept a large image in these files, and a crash left them behind. */
static void
remove_work_files(const struct st_tables *t)
{
	int dir = open(t->path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

	if (dir < 0)
		return;
	unlinkat(dir, ST_FILE_WORK_IMAGE, 0);
	unlinkat(dir, "load.mdb", 0);
	close(dir);
}

static enum rk_err
open_file(struct st_tables *t, bool *fresh)
{
	if (mkdir(t->path, 0755) != 0 && errno != EEXIST)
		return failed(t, "created", errno);
	remove_work_files(t);
	int fd = create_memory_file();
	if (fd < 0)
		return no_memory_file(t, errno);
	enum rk_err err = load(t, fd, fresh);
	close(fd);
	return err;
}

enum rk_err
st_tables_open(const char *path, uint32_t count, struct st_tables **out, bool *fresh)
{
	rk_assert(count > 0 && count <= TABLES_MAX);
	*out = NULL;
	*fresh = false;
	struct st_tables *t = rk_new(struct st_tables);
	t->magic = TABLES_MAGIC;
	t->count = count;
	if ((size_t)snprintf(t->path, sizeof t->path, "%s", path) >= sizeof t->path) {
		rk_mem_put(t);
		return RK_KAFKA_STORAGE_ERROR;
	}
	enum rk_err err = open_file(t, fresh);
	if (err != RK_OK) {
		st_tables_free(t);
		return err;
	}
	*out = t;
	return RK_OK;
}

static void
reader_free(struct st_txn *x)
{
	mdb_txn_abort(x->txn);
	map_drop(x->map);
	x->magic = 0;
	rk_mem_put(x);
}

static void
drop_spares(struct st_tables *t)
{
	while (t->spare != NULL) {
		struct st_txn *x = t->spare;
		t->spare = x->next;
		reader_free(x);
	}
	t->spares = 0;
	rk_assert(t->spare == NULL);
}

/* The bytes up to the end of the last page in use, and the number of the last commit. */
static size_t
used_bytes(const struct st_tables *t, size_t *txn)
{
	MDB_envinfo info = { 0 };
	MDB_stat page = { 0 };
	bool known = mdb_env_info(t->map->env, &info) == 0 && mdb_env_stat(t->map->env, &page) == 0;

	rk_assert(known);
	*txn = info.me_last_txnid;
	return (info.me_last_pgno + 1) * page.ms_psize;
}

enum rk_err
st_tables_mark_clean(struct st_tables *t)
{
	size_t txn;

	rk_assert(t->magic == TABLES_MAGIC && !t->writing);
	unmark(t);
	/* Pages that were given back before they were written may leave the file shorter than LMDB counts. */
	int rc = ftruncate(t->map->fd, (off_t)used_bytes(t, &txn)) != 0 ? errno : 0;
	if (rc == 0) {
		t->marked = true; /* a failure can leave the marker behind, too */
		rc = st_table_file_save(t->path, t->map->fd, txn);
	}
	if (rc != 0)
		rk_say(RK_WARN, "The metadata image %s cannot be saved: %s. Nothing is lost: the next start rebuilds it from the "
		    "newest snapshot and the metadata log.", t->path, mdb_strerror(rc));
	return err_of(rc);
}

/* Releases what was kept for the write transaction. */
static void
end_outgrown(struct st_tables *t)
{
	while (t->outgrown != NULL) {
		struct map *m = t->outgrown;
		t->outgrown = m->next;
		mdb_txn_abort(m->outgrown); /* with its children and their cursors */
		map_drop(m);
	}
	st_redo_free(&t->redo);
}

void
st_tables_free(struct st_tables *t)
{
	if (t == NULL)
		return;
	rk_assert(t->magic == TABLES_MAGIC);
	st_thaw(t);
	drop_spares(t);
	end_outgrown(t);
	if (t->map != NULL)
		map_drop(t->map);
	t->magic = 0;
	rk_mem_put(t);
}

/* --- growing */

/* Opens the file once more. */
static int
open_larger(const struct st_tables *t, size_t bytes, struct map **out)
{
	rk_assert(bytes > t->map->bytes);
	int rc = map_open(t->map->fd, bytes, out);
	if (rc == 0 && (rc = open_tables(t, *out, false)) != 0)
		map_drop(*out);
	return rc;
}

static void
adopt(struct st_tables *t, struct map *m)
{
	drop_spares(t);
	map_drop(t->map);
	t->map = m;
}

/* Makes room for a transaction that copies every page, if address space is plentiful. */
static void
grow_ahead(struct st_tables *t)
{
	size_t txn, used = used_bytes(t, &txn);
	struct map *m;

	if (t->map->bytes >= 2 * used + MAP_STEP)
		return;
	size_t least = with_room(used), bytes = st_map_bytes(least);
	if (bytes > least && bytes > t->map->bytes && open_larger(t, bytes, &m) == 0)
		adopt(t, m);
}

/* Repeats x's ancestors, and x up to end, in another map. If all succeed, the caller gets their transactions in
 * txns, x's first. */
static int
repeat(const struct st_txn *x, size_t end, const struct map *m, MDB_txn **txns)
{
	uint64_t deleted;
	int rc = x->parent == NULL ? 0 : repeat(x->parent, x->redo_pos, m, txns + 1);

	txns[0] = NULL;
	if (rc == 0)
		rc = mdb_txn_begin(m->env, x->parent == NULL ? NULL : txns[1], 0, &txns[0]);
	return rc != 0 ? rc : st_redo_run(&x->tables->redo, x->redo_pos, end, txns[0], m->table, &deleted);
}

/* Moves the innermost write transaction and its ancestors to a larger map, with the changes up to end. After an error
 * they are where they were. */
static int
outgrow(struct st_txn *x, size_t end)
{
	struct st_tables *t = x->tables;
	struct st_txn *top = x;
	MDB_txn *txns[DEPTH_MAX];
	struct map *m;
	uint32_t depth = 0;
	int rc;

	for (; top->parent != NULL; top = top->parent)
		depth++;
	rk_assert(depth < DEPTH_MAX && x->map == t->map);
	for (size_t bytes = t->map->bytes;;) {
		bytes = st_map_bytes(with_room(bytes + bytes / 4));
		if ((rc = open_larger(t, bytes, &m)) != 0)
			return rc;
		if ((rc = repeat(x, end, m, txns)) == 0)
			break;
		if (txns[depth] != NULL)
			mdb_txn_abort(txns[depth]);
		map_drop(m);
		if (rc != MDB_MAP_FULL)
			return rc;
	}
	if (top->txn != NULL) {
		t->map->holders++;
		t->map->outgrown = top->txn;
		t->map->next = t->outgrown;
		t->outgrown = t->map;
	}
	adopt(t, m);
	for (uint32_t i = 0; x != NULL; x = x->parent) {
		x->txn = txns[i++];
		x->map = m;
	}
	return 0;
}

/* --- transactions */

static struct st_txn *
txn_new(struct st_tables *t)
{
	struct st_txn *x = rk_new(struct st_txn);

	x->magic = TXN_MAGIC;
	x->tables = t;
	x->map = t->map;
	return x;
}

struct st_txn *
st_write_begin(struct st_tables *t, struct st_txn *parent)
{
	rk_assert(t->magic == TABLES_MAGIC);
	if (parent == NULL)
		grow_ahead(t);
	struct st_txn *x = txn_new(t);
	x->parent = parent;
	x->redo_pos = t->redo.len;
	if (parent == NULL) {
		rk_assert(!t->writing);
		t->writing = true;
		if (!t->rebuilt)
			unmark(t);
	} else {
		rk_assert(parent->magic == TXN_MAGIC && !parent->reader);
		x->error = parent->error;
	}
	if (x->error == 0)
		x->error = mdb_txn_begin(t->map->env, parent == NULL ? NULL : parent->txn, 0, &x->txn);
	return x;
}

static void
write_end(struct st_txn *x)
{
	rk_assert(x->tables->writing && !x->reader);
	if (x->parent == NULL) {
		x->tables->writing = false;
		end_outgrown(x->tables);
	}
	x->magic = 0;
	rk_mem_put(x);
}

/* A memfd that cannot grow reports a full disk. */
static int
write_error(int rc)
{
	return rc == ENOSPC ? ENOMEM : rc;
}

static void
on_commit(struct st_tables *t)
{
	t->commits++;
	unmark(t);
}

/* A top transaction also needs pages for the list of those that it has freed. */
static int
commit(struct st_txn *x)
{
	for (;;) {
		int rc = mdb_txn_commit(x->txn);
		x->txn = NULL; /* LMDB has ended it either way */
		if (rc != MDB_MAP_FULL || (rc = outgrow(x, x->tables->redo.len)) != 0)
			return write_error(rc);
	}
}

enum rk_err
st_write_commit(struct st_txn *x)
{
	rk_assert(x->magic == TXN_MAGIC && !x->reader);
	int rc = x->error;

	if (rc == 0 && x->parent == NULL && x->tables->frozen != NULL) {
		struct st_txn *before = st_read_begin(x->tables);
		st_frozen_save(x->tables->frozen, before, &x->tables->redo);
		st_read_end(before);
	}
	if (rc == 0)
		rc = commit(x);
	else if (x->txn != NULL)
		mdb_txn_abort(x->txn);
	if (rc != 0 && x->parent != NULL && x->parent->error == 0)
		x->parent->error = rc; /* the parent lacks what it was told */
	enum rk_err err = rc == 0 ? RK_OK : failed(x->tables, "written", rc);
	if (rc == 0 && x->parent == NULL)
		on_commit(x->tables);
	write_end(x);
	return err;
}

void
st_write_abort(struct st_txn *x)
{
	rk_assert(x->magic == TXN_MAGIC && !x->reader);
	if (x->txn != NULL)
		mdb_txn_abort(x->txn);
	if (st_failed(x))
		(void)failed(x->tables, "written", x->error);
	x->tables->redo.len = x->redo_pos;
	write_end(x);
}

struct st_txn *
st_read_begin(struct st_tables *t)
{
	rk_assert(t->magic == TABLES_MAGIC);
	struct st_txn *x = t->spare;
	if (x != NULL) {
		t->spare = x->next;
		t->spares--;
		x->error = mdb_txn_renew(x->txn);
	} else {
		x = txn_new(t);
		x->reader = true;
		x->map->holders++;
		x->error = mdb_txn_begin(t->map->env, NULL, MDB_RDONLY, &x->txn);
	}
	if (x->error != 0)
		rk_die(__FILE__, __LINE__, mdb_strerror(x->error)); /* no memory */
	x->commits = t->commits;
	rk_assert(x->reader && x->magic == TXN_MAGIC);
	return x;
}

void
st_read_end(struct st_txn *x)
{
	rk_assert(x->magic == TXN_MAGIC && x->reader);
	struct st_tables *t = x->tables;
	if (t->spares < SPARE_MAX && x->map == t->map) {
		mdb_txn_reset(x->txn);
		x->next = t->spare;
		t->spare = x;
		t->spares++;
		return;
	}
	reader_free(x);
}

/* --- for snapshots */

struct st_frozen *
st_freeze(struct st_tables *t, uint64_t table_bits, size_t max_bytes)
{
	rk_assert(t->magic == TABLES_MAGIC && t->frozen == NULL);
	return t->frozen = st_frozen_new(table_bits, max_bytes);
}

void
st_thaw(struct st_tables *t)
{
	st_frozen_free(t->frozen);
	t->frozen = NULL;
}

enum rk_err
st_tables_stage(const struct st_tables *t, struct st_tables **out)
{
	struct st_tables *s = rk_new(struct st_tables);

	s->magic = TABLES_MAGIC;
	s->count = t->count;
	memcpy(s->path, t->path, sizeof s->path);
	int fd = create_memory_file(), rc = fd < 0 ? errno : open_first_map(s, fd);
	if (fd >= 0)
		close(fd);
	*out = rc == 0 ? s : NULL;
	if (rc == 0)
		return RK_OK;
	st_tables_free(s);
	return failed(t, "created", rc);
}

enum rk_err
st_tables_replace(struct st_tables *t, struct st_tables *staged)
{
	struct map *old = t->map;

	rk_assert(!t->writing && !staged->writing && t->frozen == NULL && t->count == staged->count);
	drop_spares(t);
	drop_spares(staged);
	t->map = staged->map;
	staged->map = old->holders == 1 ? old : NULL; /* a map that a reader still holds stays with this thread */
	if (staged->map == NULL)
		map_drop(old);
	on_commit(t);
	return RK_OK;
}

/* --- rows */

static MDB_val
val(struct rk_str s)
{
	return (MDB_val){ .mv_size = (size_t)(s.len > 0 ? s.len : 0), .mv_data = (void *)(uintptr_t)s.at };
}

static struct rk_str
str(MDB_val v)
{
	rk_assert(v.mv_size <= INT32_MAX);
	return (struct rk_str){ v.mv_data, (int32_t)v.mv_size };
}

/* Takes LMDB's result of a read. An error means that the process is out of memory, or that its memory or the work
 * file is corrupt. The caller would take false for a missing row. */
static bool
found(int rc)
{
	char why[256];

	if (rc == 0 || rc == MDB_NOTFOUND)
		return rc == 0;
	snprintf(why, sizeof why, "the metadata image cannot be read (%s); restart the node", mdb_strerror(rc));
	rk_die(__FILE__, __LINE__, why);
}

/* False after a failed write; the commit says why. */
static bool
usable(struct st_txn *x, uint32_t table)
{
	rk_assert(x->magic == TXN_MAGIC);
	rk_assert(table < x->tables->count);
	rk_assert(!x->reader || x->tables->commits - x->commits <= 2);
	return x->error == 0;
}

bool
st_failed(const struct st_txn *x)
{
	rk_assert(x->magic == TXN_MAGIC);
	return x->error != 0;
}

bool
st_out_of_memory(const struct st_txn *x)
{
	return st_failed(x) && err_of(x->error) == RK_NO_MEMORY;
}

bool
st_get(struct st_txn *x, uint32_t table, struct rk_str key, struct rk_str *value)
{
	MDB_val k = val(key), v;

	rk_assert(key.len > 0 && key.len <= KEY_MAX);
	*value = RK_STR_NULL;
	if (!usable(x, table) || !found(mdb_get(x->txn, x->map->table[table], &k, &v)))
		return false;
	*value = str(v);
	return true;
}

/* Records a change and makes it. Returns the number of rows that it removed. */
static uint64_t
change(struct st_txn *x, enum st_redo_kind kind, uint32_t table, struct rk_str key, struct rk_str value)
{
	struct st_redo *redo = &x->tables->redo;
	size_t pos = redo->len;
	uint64_t deleted = 0;

	rk_assert(key.len <= KEY_MAX && !x->reader);
	if (!usable(x, table))
		return 0;
	int rc = st_redo_add(redo, kind, table, key, value) ? 0 : ENOMEM;
	while (rc == 0 && (rc = st_redo_run(redo, pos, redo->len, x->txn, x->map->table, &deleted)) == MDB_MAP_FULL)
		rc = outgrow(x, pos);
	x->error = write_error(rc);
	return rc == 0 ? deleted : 0;
}

void
st_put(struct st_txn *x, uint32_t table, struct rk_str key, struct rk_str value)
{
	rk_assert(key.len > 0);
	(void)change(x, ST_REDO_PUT, table, key, value);
}

bool
st_del(struct st_txn *x, uint32_t table, struct rk_str key)
{
	rk_assert(key.len > 0);
	return change(x, ST_REDO_DEL, table, key, RK_STR_NULL) > 0;
}

uint64_t
st_del_prefix(struct st_txn *x, uint32_t table, struct rk_str prefix)
{
	return change(x, ST_REDO_DEL_PREFIX, table, prefix, RK_STR_NULL);
}

uint64_t
st_count(struct st_txn *x, uint32_t table)
{
	MDB_stat s;

	return usable(x, table) && found(mdb_stat(x->txn, x->map->table[table], &s)) ? s.ms_entries : 0;
}

/* --- cursors */

/* What a cursor owns. In a write transaction it remembers its key, to find its place again in a larger map. */
struct walk {
	MDB_cursor *cursor;
	const struct map *map;
	uint32_t table;
	size_t key_len;
	char key[KEY_MAX];
};

/* The cursor of an outgrown transaction is not closed: it ends with that transaction. */
static int
attach(struct walk *w, const struct st_txn *x)
{
	w->map = x->map;
	w->cursor = NULL;
	return mdb_cursor_open(x->txn, x->map->table[w->table], &w->cursor);
}

/* Takes the result of a step. */
static bool
settle(struct st_cursor *c, int rc, MDB_val k, MDB_val v)
{
	struct walk *w = c->own;

	rk_assert(w != NULL && c->txn->magic == TXN_MAGIC);
	if (!found(rc))
		return false;
	if (!c->txn->reader) {
		rk_assert(k.mv_size <= KEY_MAX);
		w->key_len = k.mv_size;
		memcpy(w->key, k.mv_data, k.mv_size);
	}
	c->key = str(k);
	c->value = str(v);
	return c->prefix.len <= 0 ||
	    (c->key.len >= c->prefix.len && memcmp(c->key.at, c->prefix.at, (size_t)c->prefix.len) == 0);
}

bool
st_cursor_begin(struct st_cursor *c, struct st_txn *x, uint32_t table, struct rk_str prefix, struct rk_str from)
{
	rk_assert(prefix.len <= 0 || from.len < prefix.len
	    || memcmp(from.at, prefix.at, (size_t)prefix.len) == 0);
	*c = (struct st_cursor){ .txn = x, .prefix = prefix };
	if (!usable(x, table))
		return false;
	struct walk *w = c->own = rk_new(struct walk);
	w->table = table;
	if (from.len < prefix.len)
		from = prefix;
	MDB_val k = val(from), v = { 0 };
	int rc = attach(w, x);
	if (rc == 0)
		rc = mdb_cursor_get(w->cursor, &k, &v, from.len > 0 ? MDB_SET_RANGE : MDB_FIRST);
	return settle(c, rc, k, v);
}

/* Steps to the first key after the remembered one, which may have been deleted. */
static int
resume(struct walk *w, const struct st_txn *x, MDB_val *k, MDB_val *v)
{
	int rc = attach(w, x);

	*k = (MDB_val){ w->key_len, w->key };
	if (rc == 0)
		rc = w->key_len == 0 ? MDB_NOTFOUND : mdb_cursor_get(w->cursor, k, v, MDB_SET_RANGE);
	if (rc == 0 && k->mv_size == w->key_len && memcmp(k->mv_data, w->key, w->key_len) == 0)
		rc = mdb_cursor_get(w->cursor, k, v, MDB_NEXT);
	return rc;
}

bool
st_cursor_next(struct st_cursor *c)
{
	struct walk *w = c->own;
	MDB_val k = { 0 }, v = { 0 };

	if (w == NULL || !usable(c->txn, 0))
		return false;
	int rc = w->map == c->txn->map ? mdb_cursor_get(w->cursor, &k, &v, MDB_NEXT) : resume(w, c->txn, &k, &v);
	return settle(c, rc, k, v);
}

void
st_cursor_end(struct st_cursor *c)
{
	struct walk *w = c->own;

	if (w != NULL && w->cursor != NULL)
		mdb_cursor_close(w->cursor);
	rk_mem_put(w);
	c->own = NULL;
}
