/* coalesce.h - reads several requests of a saturated producer at a time.
 *
 * A producer whose five requests in flight all wait for the disk sends each further request when a response arrives.
 * Handled one by one, they cost a wake-up each, and a journal write for every two or three. With SO_RCVLOWAT the kernel
 * reports the socket only when five have arrived, so they share one wake-up, one journal write and one send.
 *
 * The network and the disk then take turns, which can lower the throughput. A connection's traffic is therefore divided
 * into cycles. Each begins with a sample that is read at once. The rest is coalesced only if the sample came from a
 * fast and saturated producer, and only while it keeps the sample's pace and seldom waits for its deadline. If it
 * does not, the next cycle begins at once. After a few such retries, the rest of each failed cycle is read at once.
 *
 * While the socket option is set, the connection has a deadline at which the option is reset and the socket is read.
 * Network threads do not coalesce. */
#ifndef HOST_COALESCE_H
#define HOST_COALESCE_H
#include "base/list.h"

enum {
	HOST_COALESCE_SAMPLE_BYTES = 8 << 20,
	HOST_COALESCE_CYCLE_BYTES = 16 * HOST_COALESCE_SAMPLE_BYTES,
	HOST_COALESCE_RETRIES = 3,
	HOST_COALESCE_DEADLINE_MS = 3,
	HOST_COALESCE_STEPS = 8, /* reads and deliveries in one pass: enough for five requests */
};

struct host_conn;
struct host_world;

struct host_coalesce_cycle {
	int64_t start_us, sample_us;
	int64_t bytes;
	uint32_t requests, saturated; /* in the sample; those of them that reached the client's limit */
	uint32_t lateness;            /* grows with each deadline that passes, and falls with each request */
	uint32_t retries;             /* cycles begun early since the last that was coalesced to its end */
	int watermark;                /* bytes to wait for; 0: none */
};

/* All zero at first. */
struct host_coalesce {
	struct host_coalesce_cycle cycle;
	struct rk_list link; /* in the world's coalescing list, by deadline, while is_on */
	int64_t deadline_ms;
	uint8_t in_flight; /* requests without a response. With acks=0 it stays at its maximum */
	bool is_on;        /* the socket option is set */
};

void host_coalesce_request(struct host_conn *, uint32_t len); /* before the node gets it */
void host_coalesce_response(struct host_conn *);
/* Resets the socket option until the next request. Required before the connection ends or goes to a network thread. */
void host_coalesce_stop(struct host_conn *);
/* Makes the connections whose deadline has passed readable. Due at host_coalesce_next_ms. */
void host_coalesce_expire(struct host_world *);
int64_t host_coalesce_next_ms(const struct host_world *);
#endif
