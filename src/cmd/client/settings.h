/* settings.h - finds misspelled keys in client configs. */
#ifndef CMD_SETTINGS_H
#define CMD_SETTINGS_H
#include "src/cmd/cmd.h"

/* The client config that an unknown key resembles; NULL if there is none, or the key is known. */
const char *cmd_setting_similar(const char *key);
/* For rookery's own client, which ignores unknown keys: warns about those that resemble a known one. Only the first
 * call does anything, because a command can open many clients with the same configs. */
void cmd_settings_warn(const struct cmd_props *);
#endif
