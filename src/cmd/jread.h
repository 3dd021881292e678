/* jread.h - JSON files as Kafka's commands read them: a chain of questions, one look at the end.
 *
 * The first thing that is not as asked for is remembered with Kafka's words for it; from then on
 * every answer is empty (NULL, 0, a null string) and nothing crashes on it. */
#ifndef CMD_JREAD_H
#define CMD_JREAD_H
#include "base/formats/json_write.h"
#include "src/cmd/cmd.h"

struct cmd_read {
	/* The caller sets these two, and cmd_read_text keeps them. Without a path, cmd_read_error prints nothing. */
	const struct cmd_args *args;
	const char *path;
	const char *text; /* what the tree was parsed from */
	uint32_t errors;
	const struct rk_json *culprit; /* with bad: the wrong value, or the object that lacks a field */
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
/* Prints "PATH, line 3, column 9, field partitions[1].topic: ..." for a value of the tree, at most 20 times. Does
 * nothing if the value is NULL. Returns 1. */
int cmd_read_error(struct cmd_read *, const struct rk_json *, const char *fmt, ...) rk_format(3, 4);
int cmd_read_report(struct cmd_read *); /* The same for the error that made it bad. */
/* The same for the list with this name in the root object, which is missing or empty. */
int cmd_read_no_list(struct cmd_read *, const char *name);
/* The first element after "after" (NULL: the start) of the root's list that has this "topic" and, unless it is
 * CMD_READ_ANY, this "partition". NULL: there is none. */
#define CMD_READ_ANY INT64_MIN
const struct rk_json *cmd_read_entry(
    const struct cmd_read *, const char *list, const struct rk_json *after, struct rk_str topic, int64_t partition);
/* Reports each element of "partitions" that repeats this partition. */
void cmd_read_repeated(struct cmd_read *, struct rk_str topic, int32_t partition);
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

/* A writer of JSON as Kafka's tools write it. */
struct rk_json_writer cmd_jackson_writer(FILE *);

/* jmend.c: the text with plain quotes, without commas behind the last element; the caller frees it. */
char *cmd_json_mend(const char *text);
/* Blanks the text up to the end of the first line that begins so. False: there is none. */
bool cmd_json_after(char *text, const char *heading);
#endif
