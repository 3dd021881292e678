/* retired.h - recognizes retries from before a move or an epoch jump (doc/internals/mirroring.md#stopping).
 *
 * The producers before a jump are another cluster's, so their IDs may be reused, and must not constrain anybody. They
 * stay in the table and its snapshots under IDs that no cluster assigns, until they expire. Only the functions here see
 * them. */
#ifndef ST_RETIRED_H
#define ST_RETIRED_H
#include "storage/log/log.h"

enum { ST_RETIRED_GENERATIONS = 8 }; /* how many retired producers can have had the same ID */

/* The retired batch with this one's producer ID, epoch and sequences; or NULL. */
const struct st_producer_batch *st_producers_retired(const struct st_producers *, const void *batch, int generation);
uint32_t st_producers_stored(const struct st_producers *); /* the count with the retired ones */
void st_producers_retire_all(struct st_producers *); /* also those with an open transaction */

/* For a whole data batch. RK_DUPLICATE_SEQUENCE_NUMBER: it was appended at *base, with the timestamp *ms.
 * RK_INVALID_TXN_STATE: the same, but the jump has ended its transaction. RK_OK: it is new. May block on one read. */
rk_must_use enum rk_err st_log_check_retired(struct st_log *, const uint8_t *batch, int64_t *base, int64_t *ms);

/* For a copy that begins after deleted records: adds the missing producers, with only their batches below it. */
void st_producers_inherit(struct st_producers *, const struct st_producers *from, int64_t below);
/* The same for an empty log, durably. Does nothing to any other log. */
rk_must_use enum rk_err st_log_inherit_producers(struct st_log *, struct st_log *from);
#endif
