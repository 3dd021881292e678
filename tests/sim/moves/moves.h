/* moves.h - what the files of cluster_sim --moves share. */
#ifndef SIM_MOVES_H
#define SIM_MOVES_H
#include "src/meta/balance/moves.h"
#include "src/node/inside.h"
#include "tests/sim/moves/cl_moves.h"

enum { MV_STEP = 200 * MS };

struct mv_volume { /* the disk of a log directory */
	int64_t total_bytes, other_bytes;
	int64_t replica_bytes; /* at the last sample */
};

extern struct mv {
	struct cl *cl;
	int32_t unregistered; /* the broker that the operator has unregistered; 0: none */
	const char *settings[4];
	int32_t delay_ms, racks;
	bool balances, heavy; /* heavy: replicas look large enough for their bytes to count */
	bool may_return, flaps, resumes, done;
	struct cl_node *lost;
	struct cl_node *packed;  /* its disks are full from the start until the repairs have ended; or NULL */
	struct cl_node *hurried; /* its clock alone is ahead, which must not end a pause; or NULL */
	uint32_t ambushes;       /* that are left */
	int64_t moved_us;        /* when something last moved */
	/* mv_disks.c */
	struct mv_volume volume[CL_NODES][2];
	int64_t roomy_us[CL_NODES]; /* when it last had room for a repair */
	uint32_t dir_moves;         /* in progress */
	/* mv_rules.c */
	bool planning;    /* inside meta_plan_own_move */
	int64_t ahead_ms; /* the most that a wall clock has been ahead of the simulator's time */
	int64_t present_us[CL_NODES][CL_NODES], empty_us[CL_NODES][CL_NODES]; /* by controller and broker */
} mv;

/* --- cl_moves.c */
void mv_ambush(int32_t target);

/* --- mv_disks.c */
void mv_disks_build(void);
void mv_disks_sample(void);
uint32_t mv_dirs(const struct cl_node *);
/* Resizes a directory's disk, or all of a broker's, so that it is that full now; 0: it is almost empty. */
void mv_fill_dir(const struct cl_node *, uint32_t dir, int32_t percent);
void mv_fill(const struct cl_node *, int32_t percent);
struct mv_volume mv_disks_of(const struct cl_node *); /* their sum */
double mv_percent(struct mv_volume);
int64_t mv_bytes(const struct kp_partition_record *); /* as its leader reports them */

/* --- mv_rules.c */
void mv_rules_sample(void);
int32_t mv_staying(const struct kp_partition_record *);
/* True if the broker could replace that replica without the partition spanning fewer racks. */
bool mv_may_replace(const struct kp_partition_record *, int32_t replica, const struct cl_node *);
#endif
