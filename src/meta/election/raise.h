/* raise.h - how far the controller raises a leader epoch that has gone back (src/core/replication/rollback.h). */
#ifndef META_RAISE_H
#define META_RAISE_H
#include "storage/log/producers.h"

enum { META_RAISE_MARGIN = 1000 }; /* for later epochs that only clients, or replicas that are down, know */

static inline bool
meta_epoch_raisable(int32_t from, int32_t to)
{
	return to > from && (int64_t)to - from < ST_EPOCH_JUMP / 2 && to < INT32_MAX - ST_EPOCH_JUMP;
}
#endif
