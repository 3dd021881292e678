/* folder.c - what can be found out about a partition's folder without opening its log. See dir.h. */
#include "storage/log/log_in.h"
#include "storage/text.h"

struct probe {
	struct st_dir *dir;
	char folder[PATH_MAX];
	int64_t last_base; /* of the listed segments */
	enum rk_err err;
};

static bool
folder_path(struct st_dir *d, struct rk_str topic, int32_t partition, const char *name, char to[PATH_MAX])
{
	const struct st_entry *e = st_dir_entry(d, topic, partition, false);
	int n = snprintf(to, PATH_MAX, "%s/%.*s-%" PRId32 "%s%s", d->path, topic.len, topic.at, partition,
	    e == NULL || e->tail == NULL ? "" : e->tail, name);

	return n > 0 && n < PATH_MAX;
}

/* Each file costs a read of its inode, so of the closed segments only the records are checked. */
static void
check_file(void *arg, const char *name, bool is_dir)
{
	struct probe *p = arg;
	char path[PATH_MAX];
	int64_t base;
	const char *kind = st_text_offset_name(name, &base);

	if (kind != NULL && base < p->last_base && strcmp(kind, ST_FILE_SEGMENT) != 0)
		return;
	if (!is_dir && p->err == RK_OK && st_text_is_written(name))
		p->err = snprintf(path, sizeof path, "%s/%s", p->folder, name) < PATH_MAX ? rk_path_writable(p->dir->env, path)
											 : RK_KAFKA_STORAGE_ERROR;
}

enum rk_err
st_dir_check_writable(struct st_dir *d, struct rk_str topic, int32_t partition)
{
	const struct st_entry *e = st_dir_entry(d, topic, partition, false);
	struct probe p = {.dir = d};

	if (e != NULL && !e->left && e->listed.count > 0) /* recovery may write earlier ones */
		p.last_base = e->listed.at[e->listed.count - 1].base;
	if (d->env->world->path_writable == NULL)
		return RK_OK;
	enum rk_err err = folder_path(d, topic, partition, "", p.folder) ? rk_path_writable(d->env, p.folder)
									 : RK_KAFKA_STORAGE_ERROR;
	if (err == RK_OK)
		err = rk_dir_list(d->env, p.folder, check_file, &p);
	return err == RK_OK ? p.err : err;
}

enum rk_err
st_folder_topic_id(struct st_dir *d, const char *folder, struct rk_uuid *id)
{
	static const char key[] = "topic_id: ";
	char path[PATH_MAX];
	struct rk_arena a;
	struct rk_str text;

	*id = (struct rk_uuid){{0}};
	if (snprintf(path, sizeof path, "%s/" ST_FILE_TOPIC_ID, folder) >= PATH_MAX)
		return RK_KAFKA_STORAGE_ERROR;
	rk_arena_init(&a, 65536);
	enum rk_err err = rk_env_slurp(d->env, path, &a, &text);
	const char *at = err == RK_OK ? strstr(text.at, key) : NULL;
	if (at != NULL)
		at += sizeof key - 1;
	if (err == RK_OK && (at == NULL || !rk_uuid_parse((struct rk_str){at, (int32_t)strcspn(at, " \r\n")}, id)))
		*id = (struct rk_uuid){{0}};
	rk_arena_free(&a);
	return err == RK_NOT_FOUND ? RK_OK : err;
}

enum rk_err
st_dir_topic_id(struct st_dir *d, struct rk_str topic, int32_t partition, struct rk_uuid *id)
{
	char folder[PATH_MAX];

	*id = (struct rk_uuid){{0}};
	return folder_path(d, topic, partition, "", folder) ? st_folder_topic_id(d, folder, id) : RK_KAFKA_STORAGE_ERROR;
}
