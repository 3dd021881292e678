/* storage_extensions.h - what inspect and give-back say about features that Apache Kafka ignores. */
#ifndef CMD_STORAGE_EXTENSIONS_H
#define CMD_STORAGE_EXTENSIONS_H
#include "src/cmd/server/storage_records.h"
#include "src/config/config.h"

/* Prints a warning for each one that the file or the metadata uses. The log may be NULL. */
void cmd_storage_warn_of_extensions(const struct conf *, struct st_mlog *, const char *folder);
#endif
