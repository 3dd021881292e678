/* policies.h - topic policies for the commands that work on a node's own files. */
#ifndef CMD_POLICIES_H
#define CMD_POLICIES_H
#include "src/config/config.h"

/* Adds an error to the notes if the policies in the file are invalid; with rookery.unprotected, a warning. */
void cmd_policies_validate(const struct conf *, struct conf_notes *);
#endif
