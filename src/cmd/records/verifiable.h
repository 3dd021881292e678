/* verifiable.h - what the two programs for tests of others share: events, a line of JSON each. */
#ifndef CMD_VERIFIABLE_H
#define CMD_VERIFIABLE_H
#include "base/formats/json_write.h"
#include "src/cmd/client/rd.h"

struct rk_json_writer *cmd_event(const char *name); /* begins one, with its timestamp and name */
void cmd_event_end(void);                           /* also flushes, because the reader waits for it */
void cmd_event_bare(const char *name);
/* ,"name":"value"; null when value is NULL. */
void cmd_event_text(const char *name, const void *value, size_t len);
void cmd_event_number(const char *name, int64_t value);
void cmd_event_partition(struct rk_str topic, int32_t partition); /* begins an array's item; the caller ends it */

/* The properties of the file and the bootstrap servers. False: said. */
bool cmd_verifiable_props(const struct cmd_args *, const char *old_config, struct cmd_props *);
/* The options that must be there. */
int cmd_verifiable_check(const struct cmd_args *, const char *third);
#endif
