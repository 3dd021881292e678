/* sender.h - the state of a producer's thread, for producer.c, sender.c and transaction.c.
 *
 * Each partition has at most one batch in flight, so a retry cannot reorder records. */
#ifndef CONNECT_SENDER_H
#define CONNECT_SENDER_H
#include "base/list.h"
#include "src/connect/kafka/admin.h"
#include "src/connect/kafka/producer.h"

struct connect_queued {
	struct connect_queued *next;
	struct connect_producer_topic *topic;
	struct connect_message message;
	int64_t wire_bytes, memory; /* the first is an upper bound */
};
struct connect_queue {
	struct connect_queued *first, *last;
};
void connect_queue_add(struct connect_queue *, struct connect_queued *);
struct connect_queued *connect_queue_take(struct connect_queue *); /* NULL: it is empty */

struct connect_backoff {
	int64_t since_ms, until_ms; /* the first failure and the next attempt; 0: the last attempt succeeded */
};

struct connect_partition {
	struct connect_queue records;
	int32_t leader;   /* -1: none */
	int32_t sequence; /* of the first record */
	/* The batch that was sent. A retry must have the same records, or the broker cannot recognize a duplicate. */
	int32_t batch_count;
	int64_t batch_bytes;
	bool is_in_flight;
	int64_t transaction; /* the last one that the coordinator has added it to */
	struct connect_backoff backoff;
};

struct connect_producer_topic {
	struct connect_producer_topic *next; /* among all; only the task's thread uses it */
	struct rk_str name;
	struct rk_node node;
	struct rk_list active;
	bool is_mapped;
	int64_t queued; /* records, routed or not */
	struct connect_queue unrouted;
	struct connect_partition *partitions;
	int32_t count;
	int32_t turn;         /* the partition that comes first in the next request */
	int32_t sticky;       /* the partition for records without a key */
	int64_t sticky_bytes; /* what it takes before the next one has its turn */
	int64_t sticky_ms;    /* the end of its turn */
	int64_t batch_bytes_max;
	int64_t refresh_ms; /* when the metadata expires */
	struct connect_backoff backoff;
};

struct connect_sender {
	/* These are constant while the thread runs. */
	const char *bootstrap, *client_id;
	struct rk_str transactional_id; /* the task's ID; null without transactions */
	int64_t request_bytes_max, request_ms, metadata_age_ms, sticky_bytes;
	enum kp_codec codec;
	int level;
	bool ignores_keys;
	const _Atomic int64_t *lease_until_ms;
	_Atomic bool is_closed;

	struct connect_buffer addresses; /* the bootstrap list and the known brokers, with commas */
	struct rk_map topics;
	struct rk_list active; /* the topics with records */
	struct rk_str task_id; /* under which it gets its epochs; may be null */
	int64_t producer_id;   /* -1: none yet */
	int16_t epoch;
	bool needs_epoch, can_bump_epoch;
	int64_t epoch_ms; /* when it got the epoch */
	int32_t coordinator; /* -1: unknown */
	int64_t transaction; /* counts from 1 */
	int64_t transaction_timeout_ms, fallback_timeout_ms;
	bool is_in_transaction, must_commit, has_stray_commit;

	struct connect_backoff backoff; /* of everything */
	int64_t due_ms;                 /* of the next pass, unless records arrive */
	int64_t trouble_since_ms;       /* the oldest failure that the last pass has not overcome; INT64_MAX: none */
	int64_t written, freed_bytes;
	bool has_failed, is_login_error;
	struct connect_error error; /* the latest */
};

void connect_backoff_extend(struct connect_backoff *);
void connect_sender_accept(struct connect_sender *, struct connect_queued *);
struct connect_producer_topic *connect_sender_find(const struct connect_sender *, struct rk_str name);
/* Records the client's error, and sets has_failed unless the request can be repeated. The topic may be NULL. */
void connect_sender_note_error(struct connect_sender *, const struct cmd_client *,
    const struct connect_producer_topic *);
/* Connects to the node, and then checks that the producer may still write. */
rk_must_use bool connect_sender_reach(struct connect_sender *, struct cmd_client *, int32_t node);

/* The steps of a pass, in their order. False: the client has the error, which concerns no particular partition. */
rk_must_use bool connect_sender_init_epoch(struct connect_sender *, struct cmd_client *);
rk_must_use bool connect_sender_route(struct connect_sender *, struct cmd_client *);
rk_must_use bool connect_sender_add_partitions(struct connect_sender *, struct cmd_client *);
void connect_sender_produce(struct connect_sender *, struct cmd_client *);
rk_must_use bool connect_sender_end_transaction(struct connect_sender *, struct cmd_client *, bool commits);
#endif
