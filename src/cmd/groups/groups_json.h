/* groups_json.h - the parts of --json that the commands for all types of groups share. */
#ifndef CMD_GROUPS_JSON_H
#define CMD_GROUPS_JSON_H
#include "src/cmd/client/group.h"
#include "src/cmd/json_out.h"

/* One element of "groups" for --list. */
void cmd_groups_json_listed(const struct cmd_listed *);
/* Opens an element of "groups" for --describe, with the group's state. The caller adds more and closes it. */
void cmd_groups_json_open(const struct cmd_client *, const struct cmd_group *);
/* Opens an element of an array with a topic and a partition. The caller closes it. */
void cmd_groups_json_partition(const struct cmd_spot *);
void cmd_groups_json_partitions(const char *name, const struct cmd_spots *);
/* end - position, or null if either is unknown. */
void cmd_groups_json_lag(int64_t position, int64_t end);
#endif
