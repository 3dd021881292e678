/* resume.h - the limits of resume points (storage/dir/resume.h), scaled down to the simulators' short logs. */
#ifndef SIM_RESUME_H
#define SIM_RESUME_H
#include "storage/commit/checkpoint.h"
#include "storage/dir/resume.h"

/* Two seeds in three get a cycle of 4 to 128 KiB, and seed 0 keeps the default. This draws nothing from the history. */
static inline void
sim_resume_limits_of(uint64_t seed)
{
	uint64_t mixed = seed * 0x9e3779b97f4a7c15u >> 32;

	st_cycle_bytes = mixed % 3 == 0 ? ST_CYCLE_BYTES : UINT64_C(4096) << mixed / 3 % 6;
	st_resume_producer_bytes = mixed % 5 == 1 ? 800 : ST_RESUME_PRODUCER_BYTES;
}
#endif
