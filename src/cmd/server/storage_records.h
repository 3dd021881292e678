/* storage_records.h - reads the metadata records of a stopped node without changing its files. */
#ifndef CMD_STORAGE_RECORDS_H
#define CMD_STORAGE_RECORDS_H
#include "src/meta/meta.h"
#include "storage/metadata/mlog.h"

/* Visits the records of the snapshot in the folder, then those of the log. Stops at the first error. */
rk_must_use enum rk_err cmd_storage_each_record(struct st_mlog *, const char *folder, meta_heard *, void *arg);
#endif
