/* jread.h - JSON files as Kafka's commands read them: a chain of questions, one look at the end.
 *
 * The first thing that is not as asked for is remembered with Kafka's words for it; from then on
 * every answer is empty (NULL, 0, a null string) and nothing crashes on it. */
#ifndef CMD_JREAD_H
#define CMD_JREAD_H
#include "base/formats/json.h"
#include "src/cmd/cmd.h"

struct cmd_read {
	struct rk_arena arena; /* holds the tree and a copy of the text */
	const struct rk_json *root;
	bool bad;    /* sticky */
	bool broken; /* bad because the text is no JSON at all; why is then where and what: "line 3, column 5: ..." */
	char why[300];
};

/* Parses a text: what follows a whole value is ignored, what is plainly meant is taken (jmend.c). */
void cmd_read_text(struct cmd_read *, const char *text, size_t len);
/* Says in one line on standard error where the file is no JSON; returns 1. */
int cmd_read_place(const struct cmd_read *, const struct cmd_args *, const char *path);
void cmd_read_free(struct cmd_read *);

const struct rk_json *cmd_read_object(struct cmd_read *, const struct rk_json *); /* must be one */
const struct rk_json *cmd_read_field(struct cmd_read *, const struct rk_json *object, const char *name); /* required */
const struct rk_json *cmd_read_list(struct cmd_read *, const struct rk_json *);
const struct rk_json *cmd_read_inner_list(struct cmd_read *, const struct rk_json *); /* with Kafka's other message */
int32_t cmd_read_int(struct cmd_read *, const struct rk_json *);
int64_t cmd_read_long(struct cmd_read *, const struct rk_json *);
const char *cmd_read_string(struct cmd_read *, const struct rk_json *);
/* "version": 1 when it is not there. */
int32_t cmd_read_version(struct cmd_read *, const struct rk_json *object);

/* A text in quotes. */
void cmd_write_string(FILE *, struct rk_str);

/* jmend.c: the text with plain quotes, without commas behind the last element; the caller frees it. */
char *cmd_json_mend(const char *text);
/* Blanks the text up to the end of the first line that begins so. False: there is none. */
bool cmd_json_after(char *text, const char *heading);
#endif
