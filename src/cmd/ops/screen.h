/* screen.h - what commands like top(1) have in common.
 *
 * A terminal has one screen that is drawn anew each time, never more than fits, and takes keys; everything else gets
 * table after table. */
#ifndef CMD_SCREEN_H
#define CMD_SCREEN_H
#include "src/cmd/cmd.h"

struct cmd_screen {
	bool terminal, keys;
	int columns, lines; /* that are left */
};

/* once: it is no screen even on a terminal. The terminal is put back when the command ends, by a signal too. */
void cmd_screen_open(struct cmd_screen *, bool once, int64_t first_ms);
void cmd_screen_begin(struct cmd_screen *);
/* On a terminal no longer than it is wide, and none past its end. */
void cmd_screen_line(struct cmd_screen *, const char *fmt, ...) rk_format(2, 3);
void cmd_screen_end(struct cmd_screen *);
/* Shares the lines that are left among tables of so many rows (NULL: not shown) and a head: the longest gives first. */
void cmd_screen_fit(const struct cmd_screen *, uint32_t *const *rows, int tables);
/* Whole bytes for programs, "12.3 MB" for people. */
const char *cmd_screen_bytes(const struct cmd_screen *, double, char to[24]);
/* The next key; 0: none until then, 'q' also when there will be none. */
int cmd_screen_key(struct cmd_screen *, int64_t until_ms);
/* A word's place in a list; -1: none. */
int cmd_word_of(const char *word, const char *const *list, int count);
#endif
