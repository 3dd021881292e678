/* leftover.c - folders that must lose their partition's name on a disk that has no room for a rename.
 *
 * A rename can need a new block in the log directory, because the new name is longer. A folder that is to be
 * deleted is then emptied in place, which frees space at once. If even that fails (btrfs needs room to unlink), or
 * the folder is a stray that must be kept, its entry stays as a leftover: it is no partition any more, the operation
 * is retried every second, and no log of that name is created before it has succeeded.
 *
 * A crash can interrupt the removal. Segments go first, newest first, so the rest is a valid prefix of the log. The
 * topic ID goes last, so a new topic of the same name never adopts old records. */
#include "storage/log/log_in.h"
#include "base/mem.h"
#include "storage/dir/deletion.h"
#include "storage/integrity/aside.h"

struct files {
	char **name;
	uint32_t count, cap;
	bool keeps; /* there are .cut files, which stay (aside.h) */
};

static void
collect(void *arg, const char *name, bool is_dir)
{
	struct files *all = arg;

	all->keeps |= st_aside_is_name(name);
	if (is_dir || strcmp(name, ST_FILE_TOPIC_ID) == 0 || st_aside_is_name(name))
		return;
	*(char **)rk_mem_room((void **)&all->name, all->count, &all->cap, sizeof *all->name) = rk_mem_str(name, strlen(name));
	all->count++;
}

static int
removal_order(const void *a, const void *b)
{
	const char *x = *(char *const *)a, *y = *(char *const *)b;
	int segments_first = (strstr(y, ST_FILE_SEGMENT) != NULL) - (strstr(x, ST_FILE_SEGMENT) != NULL);

	return segments_first != 0 ? segments_first : strcmp(y, x);
}

static enum rk_err
remove_file(struct st_dir *d, const char *folder, const char *name)
{
	char path[PATH_MAX];

	if (snprintf(path, sizeof path, "%s/%s", folder, name) >= PATH_MAX)
		return RK_KAFKA_STORAGE_ERROR;
	enum rk_err err = st_dir_unlink(d, path);
	return err == RK_NOT_FOUND ? RK_OK : err;
}

static enum rk_err
rename_stray(struct st_dir *d, const char *from)
{
	char to[PATH_MAX];
	const char *name = strrchr(from, '/') + 1, *index = strrchr(name, '-');

	rk_assert(index != NULL);
	if (!st_folder_retired_path(d, (struct rk_str){ name, (int32_t)(index - name) }, index, "stray", to))
		return RK_KAFKA_STORAGE_ERROR;
	enum rk_err err = rk_path_rename(d->env, from, to);
	if (err != RK_OK)
		return err;
	rk_say(RK_WARN, "%s is a stray partition that is not assigned to this broker. It was renamed to %s; delete it if you "
	    "do not need its records.", from, to);
	st_sweep_note(d, to);
	return RK_OK;
}

static enum rk_err
remove_in_place(struct st_dir *d, const char *folder)
{
	struct files all = {0};
	enum rk_err err = st_manifest_settle(d);

	if (err == RK_OK || err == RK_NO_SPACE) /* the removal may make room for that */
		err = rk_dir_list(d->env, folder, collect, &all);
	if (all.count > 1)
		qsort(all.name, all.count, sizeof *all.name, removal_order);
	for (uint32_t i = 0; i < all.count; i++) {
		if (err == RK_OK)
			err = remove_file(d, folder, all.name[i]);
		rk_mem_put(all.name[i]);
	}
	rk_mem_put(all.name);
	if (err == RK_OK)
		err = rk_dir_sync(d->env, folder);
	if (err == RK_OK && all.keeps)
		return rename_stray(d, folder);
	if (err == RK_OK)
		err = remove_file(d, folder, ST_FILE_TOPIC_ID);
	return err == RK_OK ? st_dir_unlink(d, folder) : err;
}

enum rk_err
st_leftover_clear(struct st_dir *d, struct st_entry *e)
{
	char path[PATH_MAX];
	enum rk_err err = RK_KAFKA_STORAGE_ERROR;

	rk_assert(e->leftover != ST_NO_LEFTOVER && e->log == NULL && !e->found);
	rk_assert(d->leftovers > 0);
	if (st_entry_file(d, e, "", path))
		err = st_redo_save_folder(d, e->tag, path);
	if (err == RK_OK)
		err = e->leftover == ST_LEFTOVER_DELETE ? remove_in_place(d, path) : rename_stray(d, path);
	if (err == RK_OK || err == RK_NOT_FOUND)
		err = rk_dir_sync(d->env, d->path);
	if (err != RK_OK)
		return err;
	d->leftovers--;
	st_dir_forget(d, e);
	return RK_OK;
}

enum rk_err
st_leftover_add(struct st_dir *d, struct st_entry *e, enum st_leftover kind)
{
	struct st_tag tag = e->tag;

	rk_assert(kind != ST_NO_LEFTOVER && e->leftover == ST_NO_LEFTOVER && e->log == NULL);
	st_dir_drop_account(d, e);
	if (kind == ST_LEFTOVER_UNRECOVERED)
		e->tag = tag;
	e->found = false;
	e->left = true; /* no clean-shutdown marker may vouch for it */
	e->leftover = kind;
	d->leftovers++;
	enum rk_err err = st_leftover_clear(d, e);
	if (err != RK_NO_SPACE)
		return err;
	rk_say(RK_WARN, "The folder of %s-%" PRId32 " in %s cannot be %s yet: the disk is full. Retrying every second.",
	    e->topic, e->partition, d->path, kind == ST_LEFTOVER_DELETE ? "deleted" : "renamed as a stray");
	return RK_OK;
}

void
st_leftovers_retry(struct st_dir *d)
{
	rk_assert(d->magic == ST_DIR_MAGIC);
	if (d->leftovers == 0 || d->failed)
		return;
	for (struct rk_node *n = rk_map_walk(&d->parts, NULL), *next; n != NULL; n = next) {
		struct st_entry *e = rk_of(n, struct st_entry, node);
		next = rk_map_walk(&d->parts, n);
		if (e->leftover != ST_NO_LEFTOVER)
			(void)!st_leftover_clear(d, e);
	}
}
