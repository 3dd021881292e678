/* bootstrap.h - the cluster's address from the client configs, for commands that were given none as an option. */
#ifndef CMD_BOOTSTRAP_H
#define CMD_BOOTSTRAP_H
#include "src/cmd/cmd.h"

/* Adds --bootstrap-server or --bootstrap-controller to the parsed arguments, if the command lacks an address and its
 * client configs have bootstrap.servers or bootstrap.controllers. False: the file is unreadable, which was reported. */
rk_must_use bool cmd_bootstrap_from_configs(struct cmd_args *);
#endif
