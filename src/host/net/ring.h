/* ring.h - messages from one thread to one other, in order, without a lock.
 *
 * The writer never waits: a full stretch of the ring is followed by another, and the reader frees what it has passed.
 * Nor does a message cost a system call: the writer rings once for all that it has put, and only if the reader
 * sleeps. */
#ifndef HOST_RING_H
#define HOST_RING_H
#include <stdatomic.h>

struct host_message {
	int what;
	uint32_t count;
	struct host_loan *loan;
	void *with;
	int64_t took_ns;
	bool can_wait; /* it does not wake the reader */
	bool verified; /* of a frame: the result of node_prescan */
};

struct host_ring {
	struct host_stretch *last; /* the writer's */
	bool news;
	char apart[64];
	struct host_stretch *first; /* the reader's */
	uint32_t taken;
	atomic_bool asleep;
	int bell; /* an eventfd that nobody reads: the reader waits for its edges */
};

rk_must_use bool host_ring_open(struct host_ring *); /* false: no descriptor; it is to be closed all the same */
void host_ring_close(struct host_ring *);
/* --- the writer */
void host_ring_put(struct host_ring *, struct host_message);
bool host_ring_owes_wake(struct host_ring *); /* true once: the reader sleeps on news, and any thread is to ring */
void host_ring_ring(const struct host_ring *);
void host_ring_wake(struct host_ring *); /* both */
/* --- the reader */
bool host_ring_take(struct host_ring *, struct host_message *);
/* True: it is empty, and the bell will ring when it is not; so it stays until host_ring_awake. */
bool host_ring_sleep(struct host_ring *);
void host_ring_awake(struct host_ring *);
#endif
