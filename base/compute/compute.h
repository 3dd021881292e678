/* compute.h - CPU work that clients cause, such as recompression: it runs on threads of its own, and owners take turns.
 *
 * An owner is a tenant, or a principal without one. Its tasks start in order, on at most env->compute_share threads.
 * Half of the threads are reserved for owners that have none, so a long task delays only its owner's other tasks.
 * The scheduler runs on the core's thread, and passes each task to a free lane of rk_work. */
#ifndef RK_COMPUTE_H
#define RK_COMPUTE_H
#include "base/env.h"
#include "base/list.h"

enum { RK_COMPUTE_LANE = 0x63707500, RK_COMPUTE_LANES = 16 };

/* Pays for tasks. It is counted, because a task can outlive its request. */
struct rk_account {
	uint32_t holds;
	uint32_t tasks; /* private: queued or running */
	uint64_t owner;
	int64_t bytes; /* the memory that its request holds while it has tasks */
	struct rk_timers *timers;
	void (*charge)(struct rk_account *, int64_t cpu_ns);
	int64_t (*resume_ms)(struct rk_account *); /* none of its tasks starts before this time */
	void (*destroy)(struct rk_account *);
};
struct rk_account *rk_account_hold(struct rk_account *); /* NULL is harmless in both */
void rk_account_drop(struct rk_account *);

struct rk_task {
	/* Set by the caller, which keeps the account until done. Tasks without one share an owner, and are not charged. */
	struct rk_account *account;
	rk_job *fn;
	rk_done *done;
	void *arg;
	bool again;     /* set by fn: it has more to do, and runs again as its owner's next task */
	bool cancelled; /* atomic: a running fn should return soon */
	/* Private, and zero at first. */
	struct rk_env *env; /* NULL: neither queued nor running */
	struct rk_compute_owner *owner;
	struct rk_list link;
	int32_t lane; /* -1: queued */
	int64_t cpu_ns;
};

void rk_compute(struct rk_env *, struct rk_task *);
int64_t rk_compute_bytes(const struct rk_env *, uint64_t owner); /* of the owner's accounts that have tasks */
/* True: it was not running, and done will not be called. False: done follows, and fn is not repeated. */
rk_must_use bool rk_compute_cancel(struct rk_task *);
/* For the node's end: asks the running tasks to return. */
void rk_compute_interrupt(struct rk_env *);
/* Before a task is freed after the workers have stopped. Harmless if it is neither queued nor running. */
void rk_compute_forget(struct rk_task *);
#endif
