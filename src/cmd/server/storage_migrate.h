/* storage_migrate.h - what give-back changes in the metadata log before Apache Kafka gets it. */
#ifndef CMD_STORAGE_MIGRATE_H
#define CMD_STORAGE_MIGRATE_H
#include "src/config/config.h"
#include "storage/metadata/mlog.h"

/* Appends, durably, the records that carry rookery's own topic and group configs through Kafka, if the log in folder
 * lacks them and this node is the only voter. Another controller only prints a warning. The node is not running. May
 * be interrupted and repeated. */
rk_must_use enum rk_err cmd_storage_migrate_configs(const struct conf *, struct st_mlog *, const char *folder);
#endif
