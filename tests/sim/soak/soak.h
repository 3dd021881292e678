/* soak.h - cluster_sim --soak: the usual clients work without faults, and no node's heap may keep growing. */
#ifndef SIM_SOAK_H
#define SIM_SOAK_H
#include "tests/sim/cluster/cluster.h"

extern bool cl_soak;

/* These do nothing without --soak. */
void soak_plan(struct cl *);   /* after cl_plan */
void soak_play(struct cl *);   /* once the clients have started */
void soak_verify(struct cl *); /* last: it kills the nodes */

/* heap.c */
enum { SOAK_PERIODS = 5 };
struct soak_site {
	uintptr_t address;             /* of the call that allocated, in the program's file */
	int64_t objects[SOAK_PERIODS]; /* blocks or array elements, by the period in which they were allocated */
};
void soak_heap_period(int period); /* later allocations belong to it; -1: forgets all blocks, and tracks none */
/* Sums up, by allocation site, the blocks that are freed between these calls. The result lasts until the next one. */
void soak_heap_collect(void);
const struct soak_site *soak_heap_collected(uint32_t *count);
#endif
