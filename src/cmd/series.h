/* series.h - reads lines of /metrics: NAME{LABEL="TEXT",...} NUMBER. Any bytes will do; a line that is not one is
 * passed over. Nothing is copied: results point into the text. */
#ifndef CMD_SERIES_H
#define CMD_SERIES_H
#include "src/cmd/cmd.h"

struct cmd_series {
	struct rk_str labels; /* between the braces */
	double value;         /* finite */
};
/* Finds the next series of that name, and leaves in *text what follows it. */
bool cmd_series_next(struct rk_str *text, const char *name, struct cmd_series *);
/* A label's text as it is written, backslashes and all; null: there is no such label. */
struct rk_str cmd_series_label(const struct cmd_series *, const char *label);
#endif
