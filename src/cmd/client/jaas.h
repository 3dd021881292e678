/* jaas.h - the JAAS login module of a command: sasl.jaas.config, or else the KafkaClient section of the JAAS file that
 * KAFKA_OPTS names. */
#ifndef CMD_JAAS_H
#define CMD_JAAS_H
#include "src/cmd/cmd.h"

/* Validates the property or reads the file, if the properties ask for SASL. Call it before connecting and before any
 * thread starts. False: why has the position and the cause. */
rk_must_use bool cmd_jaas_check(const struct cmd_props *, char *why, size_t why_size);
/* The module, for src/access/authn/jaas.h; null: there is none. A secret. */
struct rk_str cmd_jaas(const struct cmd_props *);
#endif
