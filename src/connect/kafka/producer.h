/* producer.h - the idempotent or transactional producer of a source task.
 *
 * A source can write to thousands of topics, and librdkafka sends a request for each partition. This producer sends
 * one for each broker, from a thread of its own. It retries without a time limit, and skips no record. One thread at
 * a time calls these functions. */
#ifndef CONNECT_PRODUCER_H
#define CONNECT_PRODUCER_H
#include "protocol/batch.h"
#include "src/connect/config.h"

#define CONNECT_DENIED_TASK_ID \
	"the ACLs deny the transactional ID that fences a frozen worker's late records. Run rookery acls --add " \
	"--allow-principal User:NAME --operation Write --transactional-id %s"

struct connect_producer;
struct connect_producer_topic;

struct connect_message {
	int32_t partition;    /* -1: chosen by the key */
	int64_t timestamp_ms; /* -1: now */
	struct rk_str key, value;
	struct kp_pair *headers;
	uint32_t header_count;
	bool is_uncounted; /* in connect_progress.written */
};

struct connect_progress {
	int64_t pending_bytes;          /* the memory of all unacknowledged records */
	int64_t written;                /* acknowledged records */
	int64_t transaction_timeout_ms; /* that the brokers have accepted */
	bool is_settled;                /* all records are acknowledged, and no initialization or commit is pending */
	bool has_failed;                /* nothing more is sent. If the error is retriable, a new producer may succeed */
	bool is_login_error;            /* the password, the ticket or a key store was unusable */
	bool is_stalled;                /* something has been retried for several seconds */
	struct connect_error error;     /* why it has failed or is stalled */
};

/* Takes the configs of Java's producer. The task's ID, which may be NULL, is a transactional ID. It gives the producer
 * a higher epoch than its predecessors', so a partition refuses their late records once it has one of this producer.
 * With transactions, it has fenced them everywhere once it is settled. It sends nothing after the lease's end, which
 * must stay readable until the process exits. */
struct connect_producer *connect_producer_open(const struct cmd_props *, const char *task_id, bool has_transactions,
    const _Atomic int64_t *lease_until_ms, struct connect_error *);
/* Drops the unsent records, and tries briefly to abort an open transaction. NULL is allowed. */
void connect_producer_close(struct connect_producer *);

/* Call it once for each name. The topic need not exist yet. */
struct connect_producer_topic *connect_producer_topic(struct connect_producer *, const char *name);
/* Copies the message, which waits for the next flush. Returns its memory, or 0 if it exceeds max.request.size. */
int64_t connect_producer_add(struct connect_producer *, struct connect_producer_topic *, const struct connect_message *,
    struct connect_error *);
void connect_producer_flush(struct connect_producer *);
/* Commits the transaction after all its records. Add no record until the producer is settled. */
void connect_producer_commit(struct connect_producer *);
/* Waits until it has failed, is settled, has fewer pending bytes than given, or the time has come. */
void connect_producer_await(struct connect_producer *, int64_t bytes, int64_t until_ms, struct connect_progress *);
#endif
