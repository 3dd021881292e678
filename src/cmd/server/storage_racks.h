/* storage_racks.h - the warning of give-back and inspect about min.insync.racks. */
#ifndef CMD_STORAGE_RACKS_H
#define CMD_STORAGE_RACKS_H
#include "src/config/config.h"
#include "storage/metadata/mlog.h"

/* Prints that Apache Kafka ignores the config, if the file or the metadata log in the folder sets it above 1. The conf
 * and the log may be NULL. */
void cmd_storage_warn_of_racks(const struct conf *, struct st_mlog *, const char *folder);
#endif
