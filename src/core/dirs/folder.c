/* folder.c - see folder.h. */
#include "src/core/dirs/folder.h"
#include "storage/manifest/check.h"

bool
core_folder_is_incomplete(const struct core_folder *f)
{
	struct st_missing missing;

	return st_dir_missing(core_folder_dir(f), f->topic->name, f->index, &missing);
}

struct core_folder
core_folder_take(struct core_partition *p)
{
	struct core_folder f = { p->topic, p->index, p->dir, p->log };

	if (f.log != NULL) {
		st_log_watch(f.log, NULL, NULL);
		st_log_set_reader(f.log, NULL, NULL);
	}
	p->log = NULL;
	p->found = false;
	return f;
}

enum rk_err
core_folder_set_aside(const struct core_folder *f)
{
	if (core_folder_is_incomplete(f))
		st_log_abandon(f->log); /* closing it would fail the directory */
	else if (f->log != NULL)
		(void)!st_log_close(f->log); /* fails the directory if buffered records cannot be written */
	core_dirs_tick(f->topic->core);
	return st_dir_failed(core_folder_dir(f)) ? RK_OK : st_dir_stray(core_folder_dir(f), f->topic->name, f->index);
}
