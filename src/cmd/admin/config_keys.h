/* config_keys.h - help with the configs that users type: sizes as values, and misspelled keys. */
#ifndef CMD_CONFIG_KEYS_H
#define CMD_CONFIG_KEYS_H
#include "src/cmd/cmd.h"
#include "src/config/config.h"

/* The value to send. If the key is known to count bytes, a size such as 50M becomes a plain number in the arena. All
 * other values are unchanged, and the broker validates them. */
const char *cmd_config_value(struct rk_arena *, struct rk_str key, const char *value);
/* Suggests a similar key on standard error, if this key is unknown. */
void cmd_config_suggest(const struct cmd_args *, enum conf_scope, struct rk_str key);
void cmd_config_suggest_quota(const struct cmd_args *, struct rk_str key);
#endif
