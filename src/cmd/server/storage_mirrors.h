/* storage_mirrors.h - finds mirror topics in the metadata log of a stopped node. Apache Kafka must not get such a log:
 * it would accept writes to them. */
#ifndef CMD_STORAGE_MIRRORS_H
#define CMD_STORAGE_MIRRORS_H
#include "storage/metadata/mlog.h"

/* NULL if no topic is read-only; otherwise a message in the arena that names one, and the next step. If the log cannot
 * be read to its end, prints a warning and judges by what was read. Changes nothing. */
const char *cmd_storage_mirror_obstacle(struct st_mlog *, const char *folder, struct rk_arena *);
#endif
