/* ti_owner.h - copies of the cluster on the same bucket, and the operator who takes ownership of it. */
#ifndef SIM_TI_OWNER_H
#define SIM_TI_OWNER_H
#include "tests/sim/tier/tier.h"

enum { TI_DELETE_DELAY_MS = 8000 }; /* the least rookery.remote.topic.delete.delay.ms, unless that is 0 */

/* ti_script.c. False: the seed has failed. */
bool ti_run_for(int64_t us);
bool ti_await(bool (*condition)(void));

/* ti_claims.c */
int64_t ti_claim_generation(bool firm);     /* the highest in the store, of firm claims or of all */
int64_t ti_claimed_offset(void);            /* the end of the cluster metadata in the last firm claim */
bool ti_owns(const struct cl *);            /* all its brokers run, and have found that */
void ti_confirm_store(struct cl *);         /* takes ownership if the store looks outdated */
void ti_take_ownership(struct cl *);        /* from now on, whenever a broker finds another owner */
void ti_stop_taking_ownership(void);

/* ti_clone.c. The steps of a run, in order; each does nothing unless the plan has it. */
bool ti_back_up_metadata(void); /* before the topics exist */
bool ti_back_up_untiered(void); /* before they are tiered */
void ti_back_up(void);          /* before the faults */
bool ti_start_clone(void);      /* once converged. True: it has run, and the cluster must converge again */
void ti_check_clone_append(struct st_log *, int32_t epoch); /* before any append of a leader */
void ti_roll_back(void);        /* at the end */
bool ti_in_clone(const struct rk_env *);
void ti_clones_after_event(void);
void ti_clones_shut_down(void);
void ti_clones_release(void);
#endif
