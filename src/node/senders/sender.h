/* sender.h - the inter-broker sender: a queue for each broker, batching, retries, timeouts and cancellation.
 * It corresponds to Kafka's InterBrokerSendThread.
 *
 * A user describes its requests in a struct node_sender_kind, and embeds a struct node_item in each unit of work, such
 * as one marker for one partition. Each sender has its own connections, so one user never delays another.
 *
 *	       schedule         kind->route         enqueue          kind->build
 *	HELD ------------> READY -----------> HELD ---------> QUEUED -----------> IN_FLIGHT
 *	 ^ |     retry       ^                                  |                     |
 *	 | +----> BACKOFF ---+                                  | kind->on_failure    | kind->on_response,
 *	 +------------------------------------------------------+---------------------+ kind->on_failure
 *
 * A HELD item is the user's: the user moves it on, handles it locally, or removes it. The sender never retries by
 * itself, because only the user knows which errors are retriable. Each retry is routed again.
 *
 * Order: items with the same broker, lane and group are sent in the order of node_item_enqueue, except as unique_key
 * requires. A retry loses its place; a user that needs more order holds later items back.
 * Callbacks: they come from the event loop or node_sender_flush, never from a node_item_ function. They may call every
 * node_item_ function on any item. Once the node is stopping or has failed, nothing is sent, and only local responses
 * and on_close are delivered.
 * Cost: an item operation takes constant time, apart from finding the broker in a short list. Items are the user's
 * memory. The sender adds a header for each non-empty queue, and at most in_flight_max arenas for each connection. */
#ifndef NODE_SENDER_H
#define NODE_SENDER_H
#include "src/node/client/client.h"

/* --- local_cluster.c: the brokers and leaders in this node's metadata */

enum node_liveness {
	NODE_BROKER_ACTIVE,
	NODE_BROKER_INACTIVE, /* in controlled shutdown, or without a usable listener */
	NODE_BROKER_FENCED,   /* or not registered */
};

enum node_liveness node_broker_liveness(const struct node *, int32_t broker);
/* The partition's leader in the metadata image; *leader is -1 if it has none. False: there is no such partition. */
bool node_partition_leader(struct node *, struct rk_str topic, int32_t partition, int32_t *leader);

/* --- Items, batches and senders */

enum node_item_state {
	NODE_ITEM_UNUSED, NODE_ITEM_HELD, NODE_ITEM_READY, NODE_ITEM_BACKOFF, NODE_ITEM_QUEUED, NODE_ITEM_IN_FLIGHT
};
enum { NODE_BACKOFF_STEPS = 8, NODE_BATCH_BYTES_MAX = 64 << 20 };

struct node_item { /* zeroed by the user */
	/* Set by the user before node_item_enqueue. */
	uint8_t lane;        /* each lane has its own connection to a broker */
	int16_t group_tag;   /* only items with the same tag and name share a request */
	struct rk_str group_name;
	/* The user may read these. */
	uint8_t retries;     /* stops counting at NODE_BACKOFF_STEPS - 1 */
	enum node_item_state state;
	struct node_sender *sender;
	struct node_batch *batch; /* while IN_FLIGHT */
	/* Private. */
	struct node_queue *queue; /* while QUEUED */
	struct rk_list link, by_age;
	int64_t retry_ms, deadline_ms;
};

struct node_request {
	int16_t key, min_version, max_version; /* as for node_link_ask */
	int64_t timeout_ms;                    /* includes the time to connect */
	const void *body;
};

struct node_batch { /* the items of one request */
	struct node_sender *sender;
	struct rk_list items;        /* of node_item.link, in queue order */
	int32_t count;               /* of items when the request was built; at least 1 */
	struct rk_arena arena;       /* lives until on_response has returned */
	struct node_request request; /* set by build */
	void *local;                 /* for send_local and cancel_local */
	/* Private. */
	struct node_destination *destination;
	struct rk_list link;
	struct node_ask ask;
};

struct node_sender_kind {
	const char *purpose;
	const char *second_purpose; /* of lanes other than 0; NULL: the same */
	int32_t batch_max;     /* items in a request */
	int32_t in_flight_max; /* requests on a connection */
	int32_t backoff_min_ms, backoff_max_ms; /* the delay doubles with each retry of an item */
	/* The user calls node_sender_flush at the end of every event loop iteration, and the sender works only then. */
	bool flushed_by_user;

	/* Deadlines and brokers are checked at this interval while there is work. 0: never. */
	int32_t check_ms;
	int32_t deadline_ms;           /* from node_item_add until on_deadline. 0: none */
	enum node_liveness abandon_at; /* requests to a broker in this state or a worse one fail. ACTIVE: never */
	bool abandon_fails_queue;      /* the items that wait behind those requests fail too */
	bool abandon_disconnects;

	/* Decides where a scheduled or retried item goes, usually by calling node_item_enqueue. */
	void (*route)(struct node_item *);
	/* Optional. Items with equal keys go in separate requests. */
	struct rk_str (*unique_key)(const struct node_item *);
	/* Sets batch->request. The body must not borrow from items, unless the user cancels the batch before it removes
	 * them. If the arena runs over, the batch fails with RK_NO_MEMORY. */
	void (*build)(struct node_batch *);
	/* Takes items with node_batch_take. Items that it leaves fail with RK_NETWORK_EXCEPTION. */
	void (*on_response)(struct node_batch *, const void *response);
	/* No response: an error of node_answered. The broker may have executed the request. To try again, use
	 * node_item_retry; enqueueing the item here could loop without a pause. */
	void (*on_failure)(struct node_item *, enum rk_err);
	/* Once for an item, oldest first, in any state. The state does not change. */
	void (*on_deadline)(struct node_item *);
	/* The sender is closing. Must remove the item. */
	void (*on_close)(struct node_item *);
	/* Optional. Executes a request to this broker without a socket, and calls node_batch_complete now or later.
	 * in_flight_max does not apply. cancel_local stops such a request when the sender closes. */
	void (*send_local)(struct node_batch *);
	void (*cancel_local)(struct node_batch *);
};

struct node_sender {
	struct node *node;
	/* Private. */
	const struct node_sender_kind *kind;
	struct rk_list by_age, overdue; /* every item is in one of these: before and after on_deadline */
	struct rk_list ready;
	struct rk_list backoff[NODE_BACKOFF_STEPS]; /* one delay for each list, so each is sorted by retry_ms */
	struct rk_list destinations;
	struct rk_map queues;
	struct rk_timer flush_timer, check_timer;
	uint32_t batches;
	bool flush_due, flushing;
};

/* Allocates nothing. The kind must outlive the sender. */
void node_sender_open(struct node_sender *, struct node *, const struct node_sender_kind *);
/* Drops the requests in flight, calls on_close for every item and closes the connections. Not from a callback. */
void node_sender_close(struct node_sender *);
/* Routes the items that are due and sends what the limits allow. Not from a callback. A timer does this too, unless the
 * kind is flushed_by_user. */
void node_sender_flush(struct node_sender *);
/* True if a request to that broker is in flight on lane 0. */
bool node_sender_busy(const struct node_sender *, int32_t broker);

void node_item_add(struct node_sender *, struct node_item *); /* UNUSED -> HELD */
void node_item_schedule(struct node_item *);                  /* HELD -> READY: routed by the next flush */
void node_item_retry(struct node_item *);                     /* HELD -> BACKOFF */
void node_item_enqueue(struct node_item *, int32_t broker);   /* HELD -> QUEUED */
/* Any state -> UNUSED: no callback follows, and the item may be freed. A request in flight continues without it. */
void node_item_remove(struct node_item *);

/* The batch's next item, now HELD. NULL: none is left. */
struct node_item *node_batch_take(struct node_batch *);
/* Ends and frees a batch: on_response if err is RK_OK, otherwise on_failure for each item. */
void node_batch_complete(struct node_batch *, enum rk_err err, const void *response);
/* Frees a batch in flight without a callback. Its items are HELD. It is not sent if it still waits for a connection.
 * Not from a callback for that batch. */
void node_batch_cancel(struct node_batch *);
#endif
