/* budget.h - the host's part of the memory budget (base/budget.h): which sockets are read.
 *
 * A frame is charged in full before its memory is allocated, so a frame that has begun can always be completed. A frame
 * that does not fit waits in the queue for its size, and its socket is not read. Each queue also has a guaranteed
 * share, which it may use however much the others hold; no queue can therefore block another, and none can deadlock.
 * While anything waits, connections that hold memory and make no progress are closed (reclaim.c).
 *
 * Everything here runs on the core's thread unless it says otherwise. A network thread hands a connection back to the
 * core instead of reading it when half of the budget is used. */
#ifndef HOST_BUDGET_H
#define HOST_BUDGET_H
#include "base/budget.h"
#include "base/list.h"

struct host_conn;
struct host_world;

enum { HOST_SMALL_FRAME = 64 << 10, HOST_MEDIUM_FRAME = 2 << 20 };
enum host_queue {
	HOST_QUEUE_SMALL,
	HOST_QUEUE_PROVEN, /* medium frames of connections that have completed one before: established producers */
	HOST_QUEUE_MEDIUM,
	HOST_QUEUE_LARGE,
	HOST_QUEUE_LARGE_PROVEN, /* has no share of its own: the two queues of large frames take turns at one */
	HOST_QUEUES
};

struct host_account { /* of one connection */
	struct rk_list link; /* in its queue while waiting */
	uint32_t charged;    /* for the host's buffers */
	uint32_t wanted;     /* the size of the frame that waits, or was granted and is not allocated yet */
	uint32_t share;      /* bytes of its queue's guaranteed share, until the node asks for the next frame */
	uint32_t moved;      /* bytes received and sent since it last counted as making progress */
	uint16_t stalls;     /* checks without progress */
	uint8_t queue;       /* enum host_queue */
	bool waiting : 1, proven : 1;
	bool waited : 1;     /* the arriving frame had to wait */
	bool peers_turn : 1; /* at the last check the node was waiting for the peer, not the reverse */
};

struct host_budget {
	struct rk_budget *total; /* the core's, in a network thread's world too */
	struct {
		struct rk_list waiting;
		int64_t shared; /* bytes of the guaranteed share that are in use */
	} queue[HOST_QUEUES];
	struct rk_list remote; /* connections to other clusters whose responses wait; they are not counted in waiting */
	bool proven_next; /* of the two queues of large frames */
	uint32_t waiting;
	uint64_t closed;
	int64_t check_ms;      /* the next check for stalled connections; INT64_MAX: none is needed */
	int64_t peak, trim_ms; /* the highest use since memory was last returned to the kernel, and when to return it */
	int64_t said_ms;       /* of the last log line; 0: none */
};

void host_budget_open(struct host_world *);
/* Half of the budget is used. Any thread. */
static inline bool
host_budget_tight(const struct host_budget *b)
{
	return rk_budget_used(b->total) >= b->total->limit / 2;
}
/* Whether a frame of this size may be allocated now. If not, the connection waits until it is made ready again; on a
 * network thread it is stopped. */
rk_must_use bool host_budget_admits(struct host_conn *, uint32_t bytes);
/* Charges what the connection's buffers hold now. On the thread that has the connection, as the next function. */
void host_budget_settle(struct host_conn *);
void host_budget_add(struct host_world *, int64_t bytes);
void host_budget_resume(struct host_conn *); /* the node asks for its next frame */
void host_budget_leave(struct host_conn *);  /* it will not be read again */
void host_budget_turn(struct host_world *);  /* after each pass */
int64_t host_budget_next_ms(const struct host_world *);
bool host_budget_awaited(const struct host_conn *); /* it uses a share that others wait for */
/* reclaim.c: one check for stalled connections. */
void host_reclaim(struct host_world *);
#endif
