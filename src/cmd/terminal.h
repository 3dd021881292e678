/* terminal.h - keeps text from the cluster from controlling the user's terminal.
 *
 * Clients choose the names of groups, members and principals. Output to a terminal therefore passes through a filter
 * that shows unprintable bytes as octal escapes (\033). Output to a file or pipe is unchanged, for scripts. */
#ifndef CMD_TERMINAL_H
#define CMD_TERMINAL_H
#include "base/arena.h"

/* Replaces stdout and stderr with filtering streams if they are terminals. Line feeds and tabs pass. */
void cmd_terminal_protect(void);
/* Writes one of our own control sequences to stdout or stderr, past the filter. */
void cmd_terminal_control(FILE *, const char *sequence);
/* A name for a listing on stdout. On a terminal, a name with unprintable bytes becomes a quoted shell word: a line
 * feed in it cannot fake a row, and it can be pasted into a command. */
struct rk_str cmd_terminal_name(struct rk_arena *, struct rk_str);
#endif
