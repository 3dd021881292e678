/* reserve.c - room that is held back on a log directory's disk, so that a full one can be made emptier.
 *
 * Deleting takes a little space: the start of a log goes to a checkpoint, which is written beside the old one, and a
 * log of which nothing is left gets a new segment. So every directory holds a file of RESERVE_BYTES that has its
 * blocks. When there is no room for a deletion the file is given up, and the directory is tight: nobody may write
 * records, or they would have that room at once. As soon as there is space again the file is made anew.
 *
 * A directory with a journal holds back the journal's size as well, in a second file. After a power cut the journal's
 * records must be written into their segments, and another program may have taken the space that they had.
 * Write buffers whose records find the disk full get that space too (log_tail.c). */
#include "storage/dir/reserve.h"
#include "storage/log/log_in.h"

enum { RESERVE_BYTES = 512 << 10, FULL_BYTES = 1 << 20, HURRY = 20, REFUSED_MS = 10000, PROBE_FOR_MS = 30000 };
#define NAME "rookery" ST_FILE_RESERVE
#define REPLAY_NAME ST_FILE_JOURNAL ST_FILE_RESERVE

static bool
path_of(const struct st_dir *d, const char *name, char to[PATH_MAX])
{
	int n = snprintf(to, PATH_MAX, "%s/%s", d->path, name);

	rk_assert(d->magic == ST_DIR_MAGIC);
	return n > 0 && n < PATH_MAX;
}

static int64_t
free_bytes(const struct st_dir *d, int64_t *total)
{
	struct rk_space s;

	if (rk_space_of(d->env, d->path, &s) != RK_OK)
		s = (struct rk_space){.total_bytes = INT64_MAX, .free_bytes = INT64_MAX};
	*total = s.total_bytes;
	return s.free_bytes;
}

void
st_reserve_open(struct st_dir *d)
{
	char path[PATH_MAX];
	struct rk_file *f;
	uint64_t size = 0;

	d->refused_ms = -1;
	if (path_of(d, NAME, path) && rk_file_open(d->env, path, RK_OPEN_READ, &f) == RK_OK) {
		if (rk_file_size(f, &size) != RK_OK)
			size = 0;
		rk_file_drop(f);
	}
	d->tight = size < RESERVE_BYTES;
	(void)st_dir_refill(d);
}

/* The caller needs the space at once, and a worker would free the blocks of a file that is only removed. */
static bool
release(struct st_dir *d, const char *name)
{
	char path[PATH_MAX];
	struct rk_file *f;

	if (!path_of(d, name, path))
		return false;
	if (rk_file_open(d->env, path, RK_OPEN_WRITE, &f) == RK_OK) {
		(void)!rk_file_truncate(f, 0);
		rk_file_drop(f);
	}
	return rk_path_remove(d->env, path) == RK_OK;
}

/* A file that got only a part of its blocks is removed again. */
static enum rk_err
hold(struct st_dir *d, const char *name, uint64_t bytes)
{
	char path[PATH_MAX];
	struct rk_file *f;
	uint64_t had = 0;
	enum rk_err err = path_of(d, name, path) ? rk_file_open(d->env, path, RK_OPEN_CREATE, &f) : RK_KAFKA_STORAGE_ERROR;

	if (err != RK_OK)
		return err;
	if (rk_file_size(f, &had) != RK_OK || had != bytes)
		err = rk_file_reserve(f, bytes);
	rk_file_drop(f);
	if (err != RK_OK)
		(void)release(d, name);
	return err;
}

bool
st_replay_reserve_hold(struct st_dir *d, uint64_t bytes)
{
	return hold(d, REPLAY_NAME, bytes) == RK_OK;
}

bool
st_replay_reserve_release(struct st_dir *d)
{
	return release(d, REPLAY_NAME);
}

/* btrfs counts the blocks of a removed file as free only after its next commit, which an allocation forces. */
static bool
probe(struct st_dir *d)
{
	int64_t now = rk_now(d->env);

	if (d->freed_ms == 0 || now - d->freed_ms > PROBE_FOR_MS || now < d->probe_ms)
		return false;
	d->probe_ms = now + ST_FULL_RETRY_MS;
	return hold(d, NAME, 2 * RESERVE_BYTES) == RK_OK;
}

void
st_reserve_take_back(struct st_dir *d)
{
	d->tight = hold(d, NAME, RESERVE_BYTES) == RK_NO_SPACE;
}

bool
st_dir_refill(struct st_dir *d)
{
	int64_t total;

	rk_assert(d->magic == ST_DIR_MAGIC);
	if (!d->tight)
		return true;
	if (free_bytes(d, &total) < 2 * RESERVE_BYTES && !probe(d))
		return false;
	st_reserve_take_back(d);
	return !d->tight;
}

bool
st_dir_spare(struct st_dir *d)
{
	if (d->tight || d->failed || !release(d, NAME))
		return false;
	rk_say(RK_WARN, "The disk of log directory %s is full. Released the space that was reserved for deletions. Writes are "
	    "rejected until space is freed.", d->path);
	d->tight = true;
	return true;
}

enum rk_err
st_dir_unlink(struct st_dir *d, const char *path)
{
	enum rk_err err = st_with_reserve(d, rk_path_remove(d->env, path));

	if (err == RK_OK && d->tight)
		d->freed_ms = rk_max(rk_now(d->env), 1);
	return err;
}

/* A twentieth of the disk is left: what waits to be removed goes at once. */
bool
st_dir_hurries(const struct st_dir *d)
{
	int64_t total, left = free_bytes(d, &total);

	rk_assert(total >= 0);
	return d->tight || left < total / HURRY;
}

void
st_dir_refused(struct st_dir *d)
{
	rk_assert(d->magic == ST_DIR_MAGIC);
	d->refused_ms = rk_now(d->env);
}

bool
st_dir_rejects_writes(const struct st_dir *d)
{
	int64_t total;

	if (d->failed || d->refused_ms < 0)
		return false;
	return d->tight || rk_now(d->env) - d->refused_ms < REFUSED_MS || free_bytes(d, &total) < FULL_BYTES;
}

bool
st_dir_full(struct st_dir *d)
{
	int64_t total;

	rk_assert(d->magic == ST_DIR_MAGIC);
	if (d->failed)
		return false;
	return !st_dir_refill(d) || free_bytes(d, &total) < FULL_BYTES
	       || (d->refused_ms >= 0 && rk_now(d->env) - d->refused_ms < REFUSED_MS);
}
