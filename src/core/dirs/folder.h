/* folder.h - a replica's folder that no partition uses any more. For the files of src/core only. */
#ifndef CORE_FOLDER_H
#define CORE_FOLDER_H
#include "src/core/inside.h"

struct core_folder {
	struct core_topic *topic;
	int32_t index;
	uint8_t dir;
	struct st_log *log; /* NULL: not open */
};

static inline struct st_dir *
core_folder_dir(const struct core_folder *f)
{
	return f->topic->core->dir[f->dir];
}

struct core_folder core_folder_take(struct core_partition *); /* the partition has no log afterwards */
bool core_folder_is_incomplete(const struct core_folder *);
/* Frees the log, and renames the folder to end in -stray; on a full disk, as soon as there is room. In a failed
 * directory, the next start finds the folder again, with the records that only the journal has. */
rk_must_use enum rk_err core_folder_set_aside(const struct core_folder *);
#endif
