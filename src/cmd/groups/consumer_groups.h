/* consumer_groups.h - the parts of rookery consumer-groups, and what streams-groups and share-groups share with it. */
#ifndef CMD_CONSUMER_GROUPS_H
#define CMD_CONSUMER_GROUPS_H
#include "src/cmd/client/group.h"

struct cmd_groups_job;
struct cmd_plan {
	struct rk_str group;
	struct cmd_spots spots;
};

/* What the commands of the kinds of groups do each in its own way. */
struct cmd_groups_kind {
	const char *name;  /* "consumer" */
	const char *topic; /* the option that names topics */
	int broken;        /* the exit status when it cannot go on */
	bool needs_complete_rows; /* a number that --from-file lacks is an error, instead of 0 */
	bool (*is)(const struct cmd_listed *);
	/* Of --reset-offsets. Those that return false leave the reason with the client; scope returns 0, or the exit status
	 * + 1: said. */
	bool (*state)(struct cmd_groups_job *, struct rk_str group, struct rk_str *);
	bool (*committed)(struct cmd_groups_job *, struct rk_str group, struct cmd_spots *);
	int (*scope)(struct cmd_groups_job *, struct rk_str group, struct cmd_spots *);
	int (*commit)(struct cmd_groups_job *, struct rk_str group, struct cmd_spots *); /* as scope; NULL: OffsetCommit */
	void (*executed)(struct cmd_groups_job *, struct rk_str group); /* after a reset without an error; may be NULL */
	void (*table)(const struct cmd_groups_job *, const struct cmd_plan *); /* a plan for each id */
};

struct cmd_groups_job {
	const struct cmd_groups_kind *kind;
	const struct cmd_args *a;
	struct cmd_client c;
	struct rk_str *id; /* the groups asked for: --group, or all there are; sorted, each once */
	uint32_t ids;
};

#define CMD_GROUPS_EXIT_STATUS "The exit status is 1 if any part of a deletion or of an executed reset fails."

/* After this, a command that was asked to change something exits with 1. The next two functions call it. */
void cmd_groups_note_error(void);
uint32_t cmd_groups_errors(void); /* how often that was called */
/* Kafka's command says on standard output what went wrong, and goes on. Returns 0. */
int cmd_groups_wrong(const char *fmt, ...) rk_format(1, 2);
/* The same when it cannot go on; returns the kind's exit status for that. */
int cmd_groups_broke(const struct cmd_groups_job *, const char *fmt, ...) rk_format(2, 3);
/* Says on standard error which topic it is that the next complaint speaks of; returns 0. */
int cmd_groups_topic_wrong(const struct cmd_groups_job *, const struct cmd_topic *);
/* What the client reports, as the exception that Kafka's command would show; wrapped: inside of how
 * many others. */
int cmd_groups_failed(const struct cmd_groups_job *, int wrapped);
/* The spots that --topic asks for ("t", "t:0,1"); of a topic that is not there one without a
 * partition, when that is allowed. Returns 0, or the exit status + 1: said. */
int cmd_groups_topics(struct cmd_groups_job *, bool may_be_unknown, struct cmd_spots *);

/* Complains, with its first words, of a word in the list that is none of these, whatever their case. */
int cmd_groups_known(struct cmd_groups_job *, const char *list, const char *const *word, const char *complaint);
/* --list [--state] of a kind that is a type of groups, and has these states. */
int cmd_groups_list_kind(struct cmd_groups_job *, const char *const *states);
bool cmd_groups_given(const struct cmd_args *, const char *option); /* one that not all these commands have */
bool cmd_groups_choose(struct cmd_groups_job *); /* sets the ids. False: it has been said */
/* Connects, and has act do the rest; the exit status. */
int cmd_groups_run(struct cmd_args *, const struct cmd_groups_kind *, int (*act)(struct cmd_groups_job *));
int cmd_groups_one_way(const struct cmd_args *); /* complains of two ways to reset */
/* Deletes what the one group has committed for these, and tells. */
int cmd_groups_forget(struct cmd_groups_job *, struct cmd_spots *);

int cmd_groups_describe(struct cmd_groups_job *);
/* Are all these partitions there? Returns 0, or the exit status + 1: said. */
int cmd_groups_exist(struct cmd_groups_job *, const struct cmd_spots *);
int cmd_groups_reset(struct cmd_groups_job *);
/* Sets the time that --to-datetime or --by-duration means, if one is given. Returns 0, or the exit status + 1: said. */
int cmd_groups_reset_time(struct cmd_groups_job *, int64_t *at_ms);
extern const struct cmd_groups_kind cmd_groups_of_consumers;

/* "2020-01-31T23:59:59.999", with a time zone behind it or not (then it is UTC), in ms since 1970.
 * False: why is Kafka's complaint. */
bool cmd_when(const char *text, int64_t *ms, char *why, size_t why_size);
/* "PnDTnHnMnS" in ms. */
bool cmd_duration(const char *text, int64_t *ms, const char **why);
/* The offsets of a file: "topic,partition,offset" where one group is meant, else the group before
 * that. The rows of a group are sorted, and their epoch is the line number.
 * Returns 0, or the exit status + 1: said. */
int cmd_plan_read(struct cmd_groups_job *, const char *path, struct cmd_plan **, uint32_t *);
#endif
