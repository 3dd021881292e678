/* tasks.h - tasks of a streams group, who is to run them, and a member's step towards that (KIP-1071).
 *
 * A task is a subtopology and a partition. A set of tasks is a set of partitions (assign.h) whose topic is the
 * subtopology's number. An active task does the work; a standby or warm-up one keeps a copy of its state. Members are
 * threads, and those of one process share a directory: so a process may hold a task once, in whichever role.
 *
 * Pure functions, as those of assign.h. */
#ifndef COORD_TASKS_H
#define COORD_TASKS_H
#include "src/coord/group/assign.h"

enum coord_role { COORD_ACTIVE, COORD_STANDBY, COORD_WARMUP, COORD_ROLES };
struct coord_tasks {
	struct coord_parts role[COORD_ROLES]; /* epochs count for active ones alone */
};

static inline struct rk_uuid
coord_task_topic(uint32_t number)
{
	struct rk_uuid u = { { 0 } };

	rk_put32(u.id, number);
	return u;
}
static inline uint32_t
coord_task_number(const struct coord_part *p)
{
	return rk_get32(p->topic.id);
}

/* --- tasks.c */
bool coord_tasks_same(const struct coord_tasks *, const struct coord_tasks *); /* with the same epochs */
bool coord_tasks_within(const struct coord_tasks *a, const struct coord_tasks *b); /* b has all of a, role by role */
int32_t coord_tasks_count(const struct coord_tasks *);

enum coord_task_state {         /* as records have them */
	COORD_TASKS_STABLE = 1,     /* it has all of its target */
	COORD_TASKS_UNREVOKED,      /* it is to give something back, and has not said that it has */
	COORD_TASKS_UNRELEASED      /* something of its target is still another's */
};
struct coord_tasks_at {         /* where a member stands */
	int32_t epoch, previous;
	int8_t state;
	struct coord_tasks has, leaves; /* what it may run; what it is to give back */
};
struct coord_tasks_way {
	struct coord_tasks target;
	int32_t target_epoch;
	const struct coord_tasks *owned; /* what the member says it runs; NULL: it has not said */
	/* Has any member, the one at hand too, this task in this role, or not given it back? near: of its process. */
	bool (*held)(const void *arg, const struct coord_part *, enum coord_role, bool near);
	const void *arg;
};
/* The member goes as far towards its target as it can now. Sets may be shared with what was given. */
void coord_tasks_step(struct coord_tasks_at *, const struct coord_tasks_way *, struct rk_arena *);

/* --- sticky.c */
struct coord_task_kind {        /* a subtopology, by its number */
	int32_t tasks;
	bool stateful;
};
struct coord_task_offset {      /* how much of a task's state a member has */
	uint32_t number;
	int32_t index;
	int64_t offset;
};
struct coord_task_offsets {
	struct coord_task_offset *at; /* ascending, each task once */
	int32_t count;
};
int coord_task_offset_order(const void *, const void *);
struct coord_task_member {
	struct rk_str id, process;
	struct coord_tasks has;     /* now */
	struct coord_task_offsets offsets;
	void *who;                  /* the caller's */
	struct coord_tasks gets;    /* out */
};
/* Every task is active with one member; one with state has so many standbys in other processes, as far as there are
 * such. Members get equally many, and among them first what they run, then what they have state of. Nobody gets a
 * warm-up task. The members are sorted in place, by process and id. False: the arena is over. */
bool coord_assign_sticky(const struct coord_task_kind *, uint32_t kinds, struct coord_task_member *, int32_t members,
    int32_t standbys, struct rk_arena *);
#endif
