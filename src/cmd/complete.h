/* complete.h - completion scripts for shells, made from the commands' tables of options. */
#ifndef CMD_COMPLETE_H
#define CMD_COMPLETE_H
#include "src/cmd/cmd.h"

/* Prints the script that option (--bash-completion, --zsh-..., --fish-...) asks for; says has a line for each command.
 * False: it is no such option. */
bool cmd_complete(const char *option, const struct cmd_spec *const *, const char *const *says, uint32_t count);
#endif
