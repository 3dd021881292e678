/* streams_reset.h - the parts of streams-application-reset. Functions return 0, or 1 after printing an error. */
#ifndef CMD_STREAMS_RESET_H
#define CMD_STREAMS_RESET_H
#include "src/cmd/groups/streams_groups.h"

struct cmd_streams_reset {
	struct cmd_groups_job job; /* its only group is the application */
	struct rk_str application;
	bool dry_run;
	struct cmd_spots existing, input, intermediate, internal; /* topics: sorted, with partition -1 */
	int64_t time_ms;                                          /* of --to-datetime or --by-duration; else -1 */
	struct cmd_spots file;                                    /* the offsets of --from-file */
};

/* Sets time_ms and file from the options. */
int cmd_streams_reset_read_target(struct cmd_streams_reset *);
/* Prints the new offsets of the input and intermediate topics that exist, and commits them unless it is a dry run. */
int cmd_streams_reset_offsets(struct cmd_streams_reset *);
#endif
