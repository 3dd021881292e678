/* import_epochs.c - reads leader-epoch-checkpoint, for a log whose epochs the manifest does not have yet. */
#include "storage/log/log_in.h"

enum { EPOCHS_BYTES_MAX = 256 << 20 };

enum rk_err
st_import_epochs(const struct st_dir *d, const struct st_entry *e, struct st_epochs *to)
{
	char path[PATH_MAX];
	struct rk_arena a;
	struct rk_str text;

	rk_arena_init(&a, EPOCHS_BYTES_MAX);
	enum rk_err err = st_entry_file(d, e, ST_FILE_LEADER_EPOCHS, path) ? rk_env_slurp(d->env, path, &a, &text)
									   : RK_KAFKA_STORAGE_ERROR;
	if (err == RK_OK) /* a file that was shortened inside its last number would still parse */
		err = text.len > 0 && text.at[text.len - 1] != '\n' ? RK_CORRUPT_MESSAGE : st_epochs_read(to, text);
	rk_arena_free(&a);
	return err;
}

int32_t
st_import_epoch_at(const struct st_dir *d, const struct st_entry *e, int64_t offset)
{
	struct st_epochs all = {0};
	int32_t epoch = st_import_epochs(d, e, &all) == RK_OK ? st_epochs_at(&all, offset) : -1;

	st_epochs_free(&all);
	return epoch;
}

int32_t
st_entry_epoch_at(const struct st_dir *d, const struct st_entry *e, int64_t offset)
{
	return e->has_epochs ? st_epochs_at(&e->epochs, offset) : st_import_epoch_at(d, e, offset);
}
