/* csv.h - names in the CSV files of offsets: safe to open in a spreadsheet, and read back exactly. */
#ifndef CMD_CSV_H
#define CMD_CSV_H
#include "base/arena.h"

/* Writes a name as one field. A name that a spreadsheet would run as a formula gets a leading apostrophe. A name that
 * a text file cannot hold (a carriage return, a zero byte, invalid UTF-8) is written as a shell word, $'...'. */
void cmd_csv_write(FILE *, struct rk_arena *, struct rk_str name);
/* The name in a field whose CSV quotes are already removed. Decodes in place. */
struct rk_str cmd_csv_name(char *field);
/* Splits a text into trimmed rows and returns their count. A quoted field may span lines: its row is then followed by
 * empty ones, so that the index of a row remains its line number. Returns 0 if the arena is full. */
uint32_t cmd_csv_rows(struct rk_arena *, const char *text, char ***rows);
#endif
