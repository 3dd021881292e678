/* mlog_kafka.h - the metadata log as Apache Kafka keeps it: segments, checkpoints, quorum-state.
 *
 * One folder is Kafka's or ours at a time. What is read of Kafka's is its newest checkpoint and the log behind that:
 * all before is committed, and summed up there. Everything here waits. */
#ifndef ST_MLOG_KAFKA_H
#define ST_MLOG_KAFKA_H
#include "storage/metadata/mlog.h"

/* Kafka takes it for a segment, cannot read its offset, and ends with this name in its last words. */
#define ST_KAFKAS_KEPT "kafka" /* the folder inside, where its files lie after a takeover */
enum { ST_KAFKAS_WHY = 512 };

struct st_kafkas {
	struct st_mlog_snap snap; /* end 0: there is none */
	struct st_mlog_vote vote;
	int64_t end;
	uint64_t torn; /* bytes behind the last whole batch, which Kafka would cut off */
};
/* One sound batch: of the checkpoint, then of the log. Anything but RK_OK ends the walk. */
typedef enum rk_err st_kafkas_batch(void *arg, const uint8_t *batch, bool of_snapshot);

bool st_kafkas_there(struct rk_env *, const char *folder); /* it has a segment */
/* Reads all and changes nothing. Else why says what is wrong with which file, and what to do. */
rk_must_use enum rk_err st_kafkas_read(struct rk_env *, const char *folder, struct st_kafkas *, st_kafkas_batch *,
    void *arg, char why[ST_KAFKAS_WHY]);
/* What was read so takes the place of all that the log has, in one transaction, durably. */
rk_must_use enum rk_err st_kafkas_take(struct st_mlog *, const char *folder, const struct st_kafkas *);
/* Moves Kafka's files into ST_KAFKAS_KEPT, in the place of those that were there; of the checkpoints that the log
 * needs a copy stays. May be broken off and begun again. */
rk_must_use enum rk_err st_kafkas_set_aside(struct st_mlog *, const char *folder);
/* Whether Kafka is kept from starting on the folder. Durable. */
rk_must_use enum rk_err st_kafkas_bar(struct rk_env *, const char *folder, bool barred);

/* Writes the log into a folder as segments and Kafka's small files, durably; no checkpoints. each may be NULL. */
rk_must_use enum rk_err st_kafkas_write(struct st_mlog *, const char *folder, st_kafkas_batch *each, void *arg,
    uint32_t *segments);
rk_must_use enum rk_err st_kafkas_write_vote(struct st_mlog *, const char *folder, int16_t kraft_version);
#endif
