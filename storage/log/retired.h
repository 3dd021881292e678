/* retired.h - recognizes retries from before an epoch jump (doc/internals/mirroring.md#stopping), or before a copy.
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
/* The last offsets of the retired producers, unsorted. There must be room for all. */
uint32_t st_producers_retired_ends(const struct st_producers *, int64_t *last);
void st_producers_retire_all(struct st_producers *); /* also those with an open transaction */

/* For a whole data batch. RK_DUPLICATE_SEQUENCE_NUMBER: it was appended at *base, with the timestamp *ms.
 * RK_INVALID_TXN_STATE: the same, but the jump has ended its transaction. RK_OK: it is new. May block on one read. */
rk_must_use enum rk_err st_log_check_retired(struct st_log *, const uint8_t *batch, int64_t *base, int64_t *ms);

/* --- A copy that begins after deleted batches inherits their producers from the original.
 *
 * It inherits only sequences, and no open transactions. Between nodes, the state is a .snapshot file followed by its
 * .batches file (producers.c). */
enum { ST_EXPORTED_PRODUCERS = 20000 }; /* at most 3 MB */

/* Adds the producers to an empty table, with only their batches below the offset. */
void st_producers_inherit(struct st_producers *, const struct st_producers *from, int64_t below);
/* The same as bytes, for the producers that wrote last. Empty if there is none, or if the arena is full. */
struct rk_str st_producers_export(const struct st_producers *, int64_t below, struct rk_arena *);
rk_must_use enum rk_err st_producers_import(struct st_producers *, struct rk_str); /* as st_producers_read */

/* Inherits durably. Does nothing to a log that has a batch or a producer, or if from is NULL. After an error, it can be
 * repeated. Blocks on I/O. */
rk_must_use enum rk_err st_log_inherit_producers(struct st_log *, const struct st_producers *from);
rk_must_use enum rk_err st_log_import_producers(struct st_log *, struct rk_str exported); /* which may be empty */
#endif
