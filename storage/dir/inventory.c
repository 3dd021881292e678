/* inventory.c - see inventory.h. */
#include "storage/dir/inventory.h"
#include "base/mem.h"
#include "storage/log/log_in.h"
#include "storage/dir/seglist_in.h"

#define PREFIX ".rookery-log."

struct item {
	struct rk_uuid topic_id;
	int32_t partition;
};

struct items {
	struct item *at;
	uint32_t count, cap;
};

static bool
path_of(const struct st_dir *d, struct rk_uuid topic_id, int32_t partition, char to[PATH_MAX])
{
	char id[RK_UUID_TEXT];
	int n = snprintf(to, PATH_MAX, "%s/" PREFIX "%s.%" PRId32, d->path, rk_uuid_text(topic_id, id), partition);

	rk_assert(d->magic == ST_DIR_MAGIC && partition >= 0);
	return !d->failed && n > 0 && n < PATH_MAX;
}

static enum rk_err
open_entry(struct st_dir *d, struct rk_uuid topic_id, int32_t partition, enum rk_open how)
{
	char path[PATH_MAX];

	return path_of(d, topic_id, partition, path) ? st_dir_try_open(d, path, how) : RK_KAFKA_STORAGE_ERROR;
}

enum rk_err
st_inventory_add(struct st_dir *d, struct rk_uuid topic_id, int32_t partition)
{
	return open_entry(d, topic_id, partition, RK_OPEN_CREATE);
}

/* An entry that cannot be removed is removed by the next start, or makes that start report a loss that did not
 * happen. */
void
st_inventory_remove(struct st_dir *d, struct rk_uuid topic_id, int32_t partition)
{
	char path[PATH_MAX];

	if (path_of(d, topic_id, partition, path))
		(void)!rk_path_remove(d->env, path);
}

bool
st_inventory_has(struct st_dir *d, struct rk_uuid topic_id, int32_t partition)
{
	return open_entry(d, topic_id, partition, RK_OPEN_READ) == RK_OK;
}

bool
st_inventory_moved(struct st_dir *from, struct st_dir *to, struct rk_str topic, struct rk_uuid topic_id,
    int32_t partition)
{
	struct st_entry *e = st_dir_entry(to, topic, partition, false);

	if (e == NULL || open_entry(to, topic_id, partition, RK_OPEN_READ) != RK_NOT_FOUND)
		return false;
	e->origin = from;
	return true;
}

static void
listed(void *arg, const char *name, bool is_dir)
{
	struct items *all = arg;
	struct rk_uuid topic_id;
	int64_t partition = -1;

	if (is_dir || strncmp(name, PREFIX, sizeof PREFIX - 1) != 0
	    || strncmp(name, ST_SEAL_PREFIX, sizeof ST_SEAL_PREFIX - 1) == 0)
		return;
	const char *id = name + sizeof PREFIX - 1, *dot = strchr(id, '.');
	if (dot == NULL || !rk_uuid_parse((struct rk_str){id, (int32_t)(dot - id)}, &topic_id)
	    || !rk_str_int(rk_str_of(dot + 1), &partition) || partition < 0 || partition > INT32_MAX)
		return;
	struct item *item = rk_mem_room((void **)&all->at, all->count, &all->cap, sizeof *item);
	*item = (struct item){topic_id, (int32_t)partition};
	all->count++;
}

enum rk_err
st_inventory_each(struct st_dir *d, st_inventory_fn *fn, void *arg)
{
	struct items all = {0};

	rk_assert(d->magic == ST_DIR_MAGIC && fn != NULL);
	enum rk_err err = rk_dir_list(d->env, d->path, listed, &all);
	for (uint32_t i = 0; err == RK_OK && i < all.count; i++)
		fn(arg, all.at[i].topic_id, all.at[i].partition);
	rk_mem_put(all.at);
	return err;
}

static bool
elsewhere_path(const struct st_dir *d, struct rk_uuid topic_id, int32_t partition, char to[PATH_MAX])
{
	char entry[PATH_MAX];

	return path_of(d, topic_id, partition, entry) && snprintf(to, PATH_MAX, "%s.elsewhere", entry) < PATH_MAX;
}

static enum rk_err
open_elsewhere(struct st_dir *d, struct rk_uuid topic_id, int32_t partition, enum rk_open how)
{
	char path[PATH_MAX];

	return elsewhere_path(d, topic_id, partition, path) ? st_dir_try_open(d, path, how) : RK_NOT_FOUND;
}

bool
st_inventory_add_elsewhere(struct st_dir *d, struct rk_uuid topic_id, int32_t partition)
{
	return open_elsewhere(d, topic_id, partition, RK_OPEN_CREATE) == RK_OK;
}

bool
st_inventory_is_elsewhere(struct st_dir *d, struct rk_uuid topic_id, int32_t partition)
{
	return open_elsewhere(d, topic_id, partition, RK_OPEN_READ) != RK_NOT_FOUND;
}

void
st_inventory_remove_elsewhere(struct st_dir *d, struct rk_uuid topic_id, int32_t partition)
{
	char path[PATH_MAX];

	if (elsewhere_path(d, topic_id, partition, path))
		(void)!rk_path_remove(d->env, path);
}
