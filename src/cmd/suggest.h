/* suggest.h - "Did you mean ...?" for misspelled commands, actions, options and config keys. */
#ifndef CMD_SUGGEST_H
#define CMD_SUGGEST_H
#include "src/cmd/cmd.h"

/* Set word, then offer each valid name. */
struct cmd_suggestion {
	struct rk_str word;
	const char *best; /* NULL: no name was similar */
	uint32_t cost;
};
/* True if the name is the most similar so far. Case, and the differences between '-', '_' and '.', do not count. */
bool cmd_suggest(struct cmd_suggestion *, const char *name);

/* These print one line to standard error, if they have a suggestion. */
void cmd_suggest_command(const struct cmd_spec *const *, uint32_t count, const char *word);
/* For an unknown option or action, as it was typed. */
void cmd_suggest_argument(const struct cmd_args *, const char *word);
/* For an option without its dashes, as in "rookery topics list". */
void cmd_suggest_dashes(const struct cmd_args *);
#endif
