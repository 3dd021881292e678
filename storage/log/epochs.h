/* epochs.h - which leader epoch began at which offset. The manifest has them for each log.
 *
 * A plain row of (epoch, start), both ascending strictly. An epoch ends where the next one starts, the last
 * one at the log's end. The text is Kafka's leader-epoch-checkpoint: "0\n<count>\n<epoch> <start>\n"... */
#ifndef ST_EPOCHS_H
#define ST_EPOCHS_H
#include "base/arena.h"
#include "base/err.h"
#include "protocol/history.h"

struct st_epochs {
	struct kp_epoch *at;
	uint32_t count, cap;
};

static inline struct kp_history
st_epochs_history(const struct st_epochs *e, int64_t start, int64_t end)
{
	return (struct kp_history){ .kind = KP_HISTORY_LOG, .count = e->count, .entry = e->at, .start = start, .end = end };
}

void st_epochs_free(struct st_epochs *);
void st_epochs_copy(struct st_epochs *to, const struct st_epochs *from);
int32_t st_epochs_last(const struct st_epochs *); /* -1: none */
/* Notes that epoch begins at start. Later or larger ones that contradict it go away, as in Kafka. False
 * when it was known with that start or an earlier one: nothing changed. */
bool st_epochs_begin(struct st_epochs *, int32_t epoch, int64_t start);
int32_t st_epochs_at(const struct st_epochs *, int64_t offset); /* the epoch of an offset; -1: unknown */
/* The ID of the epoch that begins with this batch: a digest of its header. Every replica that has appended the
 * batch derives the same one, whichever software leads. */
uint32_t st_epoch_id(const uint8_t *batch);
/* True if the batch's epoch would move the beginning of an epoch that has an ID, and so is known exactly. */
bool st_epochs_refute(const struct st_epochs *, const uint8_t *batch);
/* The largest epoch not above asked, and its end when the log ends at log_end. If there is none: -1, and the start
 * of the first epoch or -1. */
void st_epochs_end(const struct st_epochs *, int32_t asked, int64_t log_end, int32_t *epoch, int64_t *end);
/* Forgets epochs that begin at or past offset (truncation). True: something changed. */
bool st_epochs_cut_end(struct st_epochs *, int64_t offset);
/* Forgets what lies below offset (retention); the epoch that holds offset then begins there. */
bool st_epochs_cut_start(struct st_epochs *, int64_t offset);
struct rk_str st_epochs_write(const struct st_epochs *, struct rk_arena *); /* null string: the arena is over */
/* RK_CORRUPT_MESSAGE: not such a text; the table is then empty. */
rk_must_use enum rk_err st_epochs_read(struct st_epochs *, struct rk_str);
#endif
