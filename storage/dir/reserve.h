/* reserve.h - whether a log directory is out of space, for observers. */
#ifndef ST_RESERVE_H
#define ST_RESERVE_H
#include "storage/dir/dir.h"

/* True from a write that was rejected for lack of space until there is space again. Unlike st_dir_full, this changes
 * nothing, and it asks the file system only after such a write. */
bool st_dir_rejects_writes(const struct st_dir *);
#endif
