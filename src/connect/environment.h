/* environment.h - a worker's properties from the variables of Debezium's and Confluent's container images. */
#ifndef CONNECT_ENVIRONMENT_H
#define CONNECT_ENVIRONMENT_H
#include "src/connect/config.h"

/* Also sets the log level. The variables are NAME=VALUE, and end with NULL. False: a required one is missing. */
rk_must_use bool connect_environment_load(struct cmd_props *, char *const *variables, struct connect_problems *);
#endif
