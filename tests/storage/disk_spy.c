/* disk_spy.c - see disk_spy.h. */
#include "tests/storage/disk_spy.h"

#define LOG_PREFIX "/d/t-"

struct disk_counts spy;
static const struct rk_world *real;
static bool stalling;
static struct stalled_sync {
	struct rk_file *file;
	rk_done *done;
	void *arg;
} stalled[SPY_LOGS];
static uint32_t stalled_count;

static const char *
path_of(struct rk_file *f)
{
	const char *path = sim_inode_path(shelf.disk, sim_file_of(f)->inode);

	return path == NULL ? "" : path;
}

static void
sync_jointly(struct rk_file *f, bool background, rk_done *done, void *arg)
{
	if (strstr(path_of(f), "0.log") != NULL) {
		spy.background += background;
		spy.foreground += !background;
		spy.of_log[strtoul(path_of(f) + strlen(LOG_PREFIX), NULL, 10)]++;
	}
	rk_assert(stalled_count < rk_countof(stalled));
	if (background && stalling)
		stalled[stalled_count++] = (struct stalled_sync){ f, done, arg };
	else
		real->file_sync(f, done, arg);
}

static void
sync_alone(struct rk_file *f, rk_done *done, void *arg)
{
	sync_jointly(f, false, done, arg);
}

static enum rk_err
sync_wait(struct rk_file *f)
{
	spy.blocking += strstr(path_of(f), LOG_PREFIX) != NULL;
	return real->file_sync_wait(f);
}

static enum rk_err
sync_folder(struct rk_env *e, const char *path)
{
	spy.blocking += strstr(path, LOG_PREFIX) != NULL;
	return real->dir_sync(e, path);
}

static enum rk_err
read_file(struct rk_file *f, uint64_t pos, void *to, uint32_t len)
{
	if (strcmp(path_of(f), SHELF_JOURNAL) == 0)
		spy.journal_bytes_read += len;
	return real->file_read(f, pos, to, len);
}

void
spy_begin(void)
{
	static struct rk_world world;

	real = shelf.w.env.world;
	world = *real;
	world.file_sync = sync_alone;
	world.file_sync_jointly = sync_jointly;
	world.file_sync_wait = sync_wait;
	world.dir_sync = sync_folder;
	world.file_read = read_file;
	shelf.w.env.world = &world;
	stalling = false;
	stalled_count = 0;
	spy_reset();
}

void
spy_reset(void)
{
	spy = (struct disk_counts){ 0 };
}

void
spy_stall(void)
{
	stalling = true;
	stalled_count = 0;
}

void
spy_resume(void)
{
	for (uint32_t i = 0; i < stalled_count; i++)
		real->file_sync(stalled[i].file, stalled[i].done, stalled[i].arg);
	stalling = false;
	stalled_count = 0;
}
