/* partial.c - see partial.h. */
#include "storage/tiered/partial.h"
#include "storage/log/log_in.h"

enum rk_err
st_log_set_partial(struct st_log *l, bool partial)
{
	char path[PATH_MAX];

	if (!st_log_file(l, ST_FILE_PARTIAL, path))
		return RK_KAFKA_STORAGE_ERROR;
	/* Without the mark, a crash would leave a partial copy that counts as a whole log. */
	enum rk_err err = partial ? rk_env_spill(st_log_env(l), path, "", 0) : rk_path_remove(st_log_env(l), path);
	return !partial && err == RK_NOT_FOUND ? RK_OK : err;
}

enum rk_err
st_log_is_partial(struct st_log *l, bool *partial)
{
	char path[PATH_MAX];
	struct rk_file *file;

	if (!st_log_file(l, ST_FILE_PARTIAL, path))
		return RK_KAFKA_STORAGE_ERROR;
	enum rk_err err = rk_file_open(st_log_env(l), path, RK_OPEN_READ, &file);
	*partial = err == RK_OK;
	if (*partial)
		rk_file_drop(file);
	return err == RK_NOT_FOUND ? RK_OK : err;
}
