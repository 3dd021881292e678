/* json_out.h - the output of --json: one JSON object on standard output.
 *
 * A command lists CMD_JSON_OPTION or CMD_JSON_OPTION_WITH among its options. If that option is given, main collects
 * what the functions below add, and prints the object when the command has returned 0. Meanwhile stdout is an alias of
 * stderr, so the errors and notices that Kafka's tools print to standard output cannot corrupt the document.
 *
 * Without --json these functions do nothing. A name is a snake_case key inside an object, and NULL inside an array. */
#ifndef CMD_JSON_OUT_H
#define CMD_JSON_OUT_H
#include "src/cmd/cmd.h"

/* For a command with actions; acts as in struct cmd_opt. */
#define CMD_JSON_OPTION(acts) {"json", CMD_FLAG, CMD_JSON, 0, acts, NULL, NULL, "Print the result as one JSON object."}
/* For a command whose actions are options. The parser requires one of them: "--list or --describe". */
#define CMD_JSON_OPTION_WITH(actions) \
	{"json", CMD_FLAG, CMD_JSON, 0, 0, actions, NULL, "With " actions ": print the result as one JSON object."}

bool cmd_out_json(void); /* True if --json was given. */

void cmd_out_object(const char *name);
void cmd_out_array(const char *name);
void cmd_out_end(void); /* Closes the innermost object or array. */
/* A null string becomes null, and each byte of invalid UTF-8 becomes U+FFFD. */
void cmd_out_str(const char *name, struct rk_str);
void cmd_out_text(const char *name, const char *); /* NULL becomes null. */
void cmd_out_int(const char *name, int64_t);
void cmd_out_known(const char *name, int64_t); /* A negative number means "unknown" and becomes null. */
void cmd_out_double(const char *name, double); /* Infinity and NaN become null. */
void cmd_out_bool(const char *name, bool);
void cmd_out_uuid(const char *name, struct rk_uuid); /* The zero UUID becomes null. */
void cmd_out_ints(const char *name, const int32_t *, int32_t count); /* A negative count becomes null. */
void cmd_out_strs(const char *name, const struct rk_str *, int32_t count);
/* The key of the next value, for a key that is data, such as a config name. Pass NULL as that value's name. */
void cmd_out_key(struct rk_str);

/* The document is complete, and is printed even if the exit status is not 0. */
void cmd_out_keep(void);
/* The command has failed: nothing is printed, and an exit status of 0 becomes 1. */
void cmd_out_discard(void);

/* main calls these around a command. cmd_out_finish returns the exit status. */
void cmd_out_begin(const struct cmd_args *);
int cmd_out_finish(int status);
#endif
