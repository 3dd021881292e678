/* maintenance.h - announces maintenance, during which the cluster starts no repair and no balancing.
 *
 * The announcement is a date in a cluster-wide config. It is kept a few minutes ahead of the active controller's clock,
 * so it expires by itself if the command is killed. A value that the job has not written is the operator's: it is
 * never lowered, and it is put back at the end. A cluster that refuses or hides the key gets no announcement. */
#ifndef CMD_MAINTENANCE_H
#define CMD_MAINTENANCE_H
#include "src/cmd/ops/jobs/job.h"

struct cmd_maintenance {
	/* These outlive a killed command, in the caller's file. */
	int64_t found_ms;      /* the operator's value; -1: none */
	int64_t written_ms[2]; /* the job's last two values, because a broker may lag; 0: none */

	void (*save)(struct cmd_job *); /* called before each write */
	int64_t due_ms;
	bool unavailable;
};

/* Cheap unless a renewal is due. A failure is retried at a later call. */
void cmd_maintenance_renew(struct cmd_maintenance *, struct cmd_job *);
void cmd_maintenance_end(struct cmd_maintenance *, struct cmd_job *);
#endif
