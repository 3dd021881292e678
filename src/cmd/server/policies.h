/* policies.h - topic policies for the commands that work on a node's own files. */
#ifndef CMD_POLICIES_H
#define CMD_POLICIES_H
#include "src/config/config.h"
#include "storage/metadata/mlog.h"

/* Adds an error to the notes if the policies in the file are invalid; with rookery.unprotected, a warning. */
void cmd_policies_validate(const struct conf *, struct conf_notes *);
/* Prints that Apache Kafka ignores policies, if the file or the metadata log in the folder has any. The conf and the
 * log may be NULL. */
void cmd_policies_warn_of_kafka(const struct conf *, struct st_mlog *, const char *folder);
#endif
