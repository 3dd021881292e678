/* paths.c - the paths of the files in a log directory, and lookups of them. */
#include "storage/log/log_in.h"
#include "storage/text.h"
#include "storage/dir/deletion.h"

static const char *const point_name[] = {"recovery-point" ST_FILE_CHECKPOINT,
    "replication" ST_FILE_CHECKPOINT, "log-start" ST_FILE_CHECKPOINT, "cleaner" ST_FILE_CHECKPOINT};

const char *
st_dir_path(const struct st_dir *d)
{
	return st_dir_checked(d)->path;
}

bool
st_dir_file(const struct st_dir *d, const char *name, char to[PATH_MAX])
{
	int n = snprintf(to, PATH_MAX, "%s/%s", d->path, name);

	return n > 0 && n < PATH_MAX;
}

bool
st_dir_point_path(const struct st_dir *d, enum st_point kind, char to[PATH_MAX])
{
	rk_assert(kind <= ST_CLEANER);
	return st_dir_file(st_dir_checked(d), point_name[kind], to);
}

bool
st_manifest_path(const struct st_dir *d, uint32_t copy, char to[PATH_MAX])
{
	return st_dir_file(d, copy == 0 ? ST_FILE_MANIFEST "0" : ST_FILE_MANIFEST "1", to);
}

bool
st_log_file(const struct st_log *l, const char *name, char to[PATH_MAX])
{
	rk_assert(l->magic == ST_LOG_MAGIC);
	return st_entry_file(l->dir, l->entry, name, to);
}

const char *
st_log_path(const struct st_log *l, char to[PATH_MAX])
{
	if (!st_log_file(l, "", to))
		to[0] = '\0';
	return to;
}

bool
st_segment_path(const struct st_log *l, int64_t base, const char *suffix, char to[PATH_MAX])
{
	return st_entry_segment_path(l->dir, l->entry, base, suffix, to);
}

bool
st_folder_retired_path(struct st_dir *d, struct rk_str head, const char *index, const char *kind, char path[PATH_MAX])
{
	char tail[ST_FOLDER_NAME_MAX + 1];
	uint64_t high = rk_chance(d->env), low = rk_chance(d->env);
	int n = snprintf(tail, sizeof tail, "%s.%016" PRIx64 "%016" PRIx64 "-%s", index, high, low, kind);

	return n <= ST_FOLDER_NAME_MAX && snprintf(path, PATH_MAX, "%s/%.*s%s", d->path,
	    (int)rk_min(head.len, ST_FOLDER_NAME_MAX - n), head.at, tail) < PATH_MAX;
}

enum rk_err
st_dir_try_open(const struct st_dir *d, const char *path, enum rk_open how)
{
	struct rk_file *f;
	enum rk_err err = rk_file_open(d->env, path, how, &f);

	if (err == RK_OK)
		rk_file_drop(f);
	return err;
}

/* --- the folder of a log that need not be open */

bool
st_entry_file(const struct st_dir *d, const struct st_entry *e, const char *name, char to[PATH_MAX])
{
	return snprintf(to, PATH_MAX, "%s/%s-%" PRId32 "%s%s%s", d->path, e->topic, e->partition,
	    e->tail == NULL ? "" : e->tail, name[0] == '\0' ? "" : "/", name) < PATH_MAX;
}

bool
st_entry_segment_path(const struct st_dir *d, const struct st_entry *e, int64_t base, const char *suffix,
    char to[PATH_MAX])
{
	char name[100];

	rk_assert(base >= 0 && strlen(suffix) < 80);
	snprintf(name, sizeof name, "%020" PRId64 "%s", base, suffix);
	return st_entry_file(d, e, name, to);
}

bool
st_entry_has_file(const struct st_dir *d, const struct st_entry *e, int64_t base, const char *suffix)
{
	char path[PATH_MAX];

	return st_entry_segment_path(d, e, base, suffix, path) && st_dir_try_open(d, path, RK_OPEN_READ) == RK_OK;
}

enum rk_err
st_entry_list(const struct st_dir *d, const struct st_entry *e, rk_entry *fn, void *arg)
{
	char path[PATH_MAX];

	return st_entry_file(d, e, "", path) ? rk_dir_list(d->env, path, fn, arg) : RK_KAFKA_STORAGE_ERROR;
}

static void
note_base(void *arg, const char *name, bool is_dir)
{
	struct st_bases *bases = arg;
	int64_t base;
	const char *suffix = st_text_offset_name(name, &base);

	if (is_dir || suffix == NULL || strcmp(suffix, ST_FILE_SEGMENT) != 0)
		return;
	bases->first = rk_min(bases->first, base);
	bases->last = rk_max(bases->last, base);
}

struct st_bases
st_entry_bases(const struct st_dir *d, const struct st_entry *e)
{
	struct st_bases bases = {.first = INT64_MAX, .last = -1};

	bases.err = st_entry_list(d, e, note_base, &bases);
	return bases;
}
