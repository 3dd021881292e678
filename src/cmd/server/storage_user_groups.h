/* storage_user_groups.h - what inspect and give-back say about user groups. */
#ifndef CMD_STORAGE_USER_GROUPS_H
#define CMD_STORAGE_USER_GROUPS_H
#include "src/cmd/server/storage_records.h"

/* Prints a warning if the file or the metadata enables user groups. The log may be NULL. */
void cmd_storage_warn_of_user_groups(const struct conf *, struct st_mlog *, const char *folder);
#endif
