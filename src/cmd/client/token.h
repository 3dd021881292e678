/* token.h - the token of a command that logs in by OAUTHBEARER, from the settings that Kafka's clients have. */
#ifndef CMD_TOKEN_H
#define CMD_TOKEN_H
#include "src/cmd/client/rd.h"
#include "src/host/auth/token.h"

/* One that is still good for a while: the last for the same settings, or a new one, which may take time. It is a
 * copy in the arena. Any thread may call this. NULL: why tells, and *is_outage whether the issuer was unavailable,
 * rather than the settings wrong. */
const struct host_token *cmd_token(const struct cmd_props *, struct rk_arena *, bool *is_outage, char *why,
    size_t why_size);
/* The settings say that tokens are wanted. */
bool cmd_token_wanted(const struct cmd_props *);
/* librdkafka gets its tokens from here, whether it can ask for some itself or not: before it is made, and after. The
 * client's opaque must be its cmd_rd_state. */
void cmd_token_lend(const struct cmd_rd *, rd_kafka_conf_t *, const struct cmd_props *);
void cmd_token_start(const struct cmd_rd *, rd_kafka_t *, const struct cmd_props *);
#endif
