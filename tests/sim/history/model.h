/* model.h - one tiered partition on two brokers, with its controller, catalog and store. See README.md. */
#ifndef SIM_HISTORY_MODEL_H
#define SIM_HISTORY_MODEL_H
#include "src/tier/history/state.h"

enum { HI_REPLICAS = 2, HI_RECORDS = 3, HI_SEGMENTS = 3 };

struct hi_scope {
	int8_t epochs, records, appends, faults;
};

/* A segment is a log's last record. The earlier ones are its lineage. */
struct hi_log {
	int8_t start, end, epoch[HI_RECORDS];
};

struct hi_branch { /* a short form of struct st_branch; all zero: none */
	int8_t leader_epoch, generation, continued_epoch, continued_end, restore_epoch, restore_last_epoch, restore_end;
	struct hi_log log;
};

/* Only bytes, so that states compare with memcmp. */
struct hi_state {
	int8_t leader, epoch, isr, restore_epoch, unclean_epoch, served_unclean_epoch;
	bool recovering;
	bool elr; /* the election of a lost log is unclean */
	struct hi_replica {
		struct hi_log log;
		bool partial;
	} replica[HI_REPLICAS];
	struct hi_leader {
		int8_t state, knowledge;
		int8_t request; /* 1 + the index of a segment; or 0 */
		bool lags;      /* its catalog still has the former branch */
	} led;
	struct hi_branch branch, former, in_flight;
	int8_t fence; /* as a leader epoch */
	struct hi_log segment[HI_SEGMENTS];
	int8_t segments;
	bool uploading; /* the last segment is not finished */
	int8_t appends, faults;

	/* What the invariants compare with. */
	struct hi_log committed; /* of the last leader that served */
	struct hi_log current;   /* the history that a lost log must continue */
	struct hi_log restored;
	bool may_lose; /* committed records, by an unclean election, a loss of all logs or a restore */
};

/* A planted bug withholds one fact from the decision. */
enum hi_bug { HI_NO_BUG, HI_NO_RESTORE_EPOCH, HI_NO_BRANCH, HI_NO_PARTIAL, HI_NO_SERVED_EPOCH, HI_BUGS };

struct hi_action {
	const char *name;
	bool (*run)(struct hi_state *, int arg); /* false: it is not possible */
	int args;
};

extern struct hi_scope hi_scope;
extern enum hi_bug hi_bug;
extern const char *hi_violation;
extern const struct hi_action hi_actions[]; /* the last one has no name */

/* --- leader.c */
bool hi_has(const struct hi_log *, const struct hi_log *segment); /* or has deleted its offset */
void hi_lead(struct hi_state *, int replica);                     /* in a new epoch */
bool hi_step(struct hi_state *, int overdue);
bool hi_deliver(struct hi_state *, int lost);
void hi_check_progress(struct hi_state);
#endif
