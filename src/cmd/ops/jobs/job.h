/* job.h - rookery cluster replace, retire and restart: jobs that take many steps, and wait between them.
 *
 * A job is a loop: it takes a snapshot of the cluster, and a step function decides from that snapshot alone what to do
 * next. A request that fails or times out therefore needs no handling of its own: the next snapshot shows its effect.
 * Each snapshot has a new client, and everything that it points to lives until the next one. */
#ifndef CMD_JOB_H
#define CMD_JOB_H
#include "src/cmd/admin/membership.h"
#include "src/cmd/ops/drain.h"
#include "src/cmd/ops/survey.h"

/* Each returns the exit status. */
int cmd_cluster_replace(const struct cmd_args *, int32_t id);
int cmd_cluster_retire(const struct cmd_args *, int32_t id);
int cmd_cluster_restart(const struct cmd_args *);

/* A node that is registered, votes, fetches the metadata log, or has replicas assigned. */
struct cmd_peer {
	int32_t id;
	struct rk_str host, rack;      /* null: unknown */
	const struct cmd_site *broker; /* NULL: it is no broker */
	bool is_voter, is_controller;  /* a controller may be only registered */
	bool is_up;                    /* a broker is unfenced and responds; another node has caught up */
	struct rk_uuid incarnation;    /* of the process that registered last; zero: the active controller does not tell */
	struct kp_add_raft_voter_req_listeners *listener; /* a controller's */
	int32_t listeners;

	/* A node with a new disk fetches as an observer, while its former directory is still the voter. */
	struct cmd_fetcher {
		struct rk_uuid directory; /* zero for a static quorum's voter */
		int64_t fetched_ms, caught_up_ms; /* by the leader's clock; -1: not in this epoch */
	} voter, observer;

	uint32_t replicas; /* assigned to it, with those that a reassignment adds or removes */
	uint32_t lagging;  /* out of sync, apart from those */
	uint32_t sole;     /* partitions without an in-sync replica on another running broker */
	const struct cmd_log *first_sole;
};

struct cmd_job {
	struct cmd_args a;   /* the command's, with the running brokers' addresses as --bootstrap-server */
	const char *options; /* for suggested commands */
	struct rk_arena arena;
	struct cmd_watch watch;
	int64_t timeout_ms;             /* of each wait */
	void (*tick)(struct cmd_job *); /* called about every second while the job waits; may be NULL */
	struct rk_str cluster_id;

	/* The snapshot. */
	struct cmd_survey s;
	const cmd_quorum *quorum;
	struct cmd_peer *member;
	uint32_t members;
	int64_t clock_ms, clock_read_ms; /* the quorum leader's wall clock, and our monotonic one at that time */

	/* Private. */
	char *addresses;
	struct cmd_ids avoided;
	int32_t via;      /* the broker that the next snapshot is to come from, or -1 */
	int32_t epoch;    /* the quorum's; -1: a wait begins */
	int64_t since_ms; /* the leader's clock when this wait or this epoch began */
	const char *reason_format;
	char reason[1000];
};

/* Connects, and waits until the snapshot shows which voters run. False: an error was reported. Closing is needed either
 * way. timeout_s: the default of --timeout. */
rk_must_use bool cmd_job_open(struct cmd_job *, const struct cmd_args *, int64_t timeout_s);
void cmd_job_close(struct cmd_job *);

enum cmd_step { CMD_STEP_DONE, CMD_STEP_WAIT, CMD_STEP_FAILED };
typedef enum cmd_step cmd_job_step(struct cmd_job *, int32_t id);
/* Calls the step with new snapshots until it is done. False: a failure, timeout or signal was reported. */
rk_must_use bool cmd_job_run(struct cmd_job *j, cmd_job_step *step, int32_t id);
/* Results of a step. The reason for a wait is printed if the wait lasts. */
enum cmd_step cmd_job_wait(struct cmd_job *, const char *fmt, ...) rk_format(2, 3);
enum cmd_step cmd_job_fail(struct cmd_job *, const char *fmt, ...) rk_format(2, 3);
/* After a failed request: a wait if the next snapshot may help, and otherwise a failure. */
enum cmd_step cmd_job_retry(struct cmd_job *, const char *doing);
/* A step that is done when every controller has either caught up or had the time to. */
cmd_job_step cmd_job_voters_are_known;
/* A step that is done when the node runs, is in all its ISRs and has caught up with the quorum. */
cmd_job_step cmd_job_node_is_back;
/* The last step of a job that has moved leaders. A failure is only mentioned. */
cmd_job_step cmd_job_elects_preferred;
/* From now on, these nodes are the last to be asked for a snapshot. */
void cmd_job_avoid(struct cmd_job *, struct cmd_ids);
/* Sleeps, and calls tick. False: a signal came, which is reported. */
rk_must_use bool cmd_job_pause(struct cmd_job *, int64_t ms);

const struct cmd_peer *cmd_job_member(const struct cmd_job *, int32_t id); /* NULL: there is none */
/* Whether it has caught up with the leader recently, and since this wait began. */
bool cmd_job_is_current(const struct cmd_job *, const struct cmd_fetcher *);
/* Whether it has not fetched for so long that it cannot be running. */
bool cmd_job_is_silent(const struct cmd_job *, const struct cmd_fetcher *);
/* What can-stop says of these nodes. */
struct cmd_stop cmd_job_judge_stop(struct cmd_job *, struct cmd_ids);
/* "node 3 (node3)", in the snapshot's arena. */
const char *cmd_job_name(struct cmd_job *, const struct cmd_peer *);
void cmd_job_say(const char *fmt, ...) rk_format(1, 2); /* a line of progress */

/* --- exec.c */

/* Whether the node's host is known, and is safe as an argument of a program. False: an error was reported. */
rk_must_use bool cmd_job_can_exec(struct cmd_job *, const struct cmd_peer *);
/* Runs --exec for these members at the same time, and waits for all. False: a failure was reported. */
rk_must_use bool cmd_job_exec(struct cmd_job *, struct cmd_ids);
#endif
