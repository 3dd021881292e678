/* slice.h - how many bytes of a long response a connection is sent at a time.
 *
 * Large slices cost about half the CPU per byte of small ones, but a request that arrives waits for the slice under
 * way. Each event loop, the core's or a network thread's, therefore chooses by its own recent traffic:
 *
 *   only long responses    1 MiB: a consumer's usual fetch leaves with one system call
 *   also short responses   256 KiB, and down to HOST_GIVE when many connections take turns
 *
 * Short responses go before all slices, and the loop polls its sockets after HOST_TURN bytes of slices. TLS always gets
 * HOST_GIVE, because it encrypts a slice as a whole and buffers what the socket does not take. */
#ifndef HOST_SLICE_H
#define HOST_SLICE_H
#include "src/host/world.h"

enum {
	HOST_SLICE_MAX = HOST_CHUNK + HOST_SMALL, /* with room for the response's other fields */
	HOST_SHARED_US = 100000,                  /* how long a short response keeps the slices small */
};

/* Called before the response joins the connection's queue. A response of more than HOST_TURN bytes is long. */
void host_slice_classify(struct host_conn *, const struct host_send *);
/* The next slice of a connection that is in its world's heavy list. */
uint32_t host_slice_bytes(const struct host_conn *);
#endif
