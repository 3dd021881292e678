/* omit.h - the switches that tools/syncs puts around each sync call, in its own copy of the sources. */
#ifndef CRASH_OMIT_H
#define CRASH_OMIT_H
#include "tests/sim/world/disk.h"

/* True if SYNC_OMIT has this site's number. Appends the number to the file SYNC_REACHED, once. */
bool sync_is_omitted(uint32_t site);
bool sync_mute(uint32_t site); /* returns the state to restore */
void sync_restore(const bool *state);

#define SYNC_SKIP(site, call) (sync_is_omitted(site) ? (__typeof__(call))0 : (call))
#define SYNC_MUTE(site, call)                                                         \
	({                                                                            \
		__attribute__((cleanup(sync_restore))) bool state_ = sync_mute(site); \
		call;                                                                 \
	})
#endif
