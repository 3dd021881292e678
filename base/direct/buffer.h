/* buffer.h - counted buffers, and aligned memory for direct I/O. For the core thread. */
#ifndef RK_BUFFER_H
#define RK_BUFFER_H
#include "base/env.h"

/* A direct write from a huge page is one piece for the kernel and the device instead of hundreds. */
enum { RK_HUGE_PAGE = 2 << 20 };

struct rk_io_memory {
	uint8_t *bytes; /* aligned to RK_BLOCK; NULL: there was no memory */
	void *heap;     /* its allocation; NULL: it is a page of the world */
};

struct rk_io_memory rk_io_memory_new(struct rk_env *, uint32_t bytes); /* a huge page if it has that size */
void rk_io_memory_free(struct rk_env *, struct rk_io_memory);

struct rk_buffer {
	struct rk_env *env;
	uint8_t *bytes;
	uint32_t size, refs;
	bool buffered; /* it counts in env->buffered_bytes until its last count is dropped */
	bool borrowed; /* the bytes are those of a frame that has not been released */
};

/* A buffer with one count. It is charged to the memory budget until its last count is dropped. NULL: there is no
 * memory. */
struct rk_buffer *rk_buffer_new(struct rk_env *, uint32_t size);
void rk_buffer_drop(struct rk_buffer *);
void rk_buffer_hold(struct rk_buffer *);
/* out.c: adds a piece that holds the buffer. Adjacent ranges are merged. */
void rk_out_buffer(struct rk_out *, struct rk_buffer *, uint32_t pos, uint32_t len);

/* A received request or response, whose records can stay in its memory until they are written. */
struct rk_frame {
	uint8_t *bytes; /* from the heap */
	uint32_t len;
	struct rk_buffer *shared; /* NULL: nothing else has referred to the bytes */
};

struct rk_buffer *rk_frame_share(struct rk_env *, struct rk_frame *); /* with one more count */
/* Ends the owner's use. Returns the bytes for the owner to free, or NULL if the last count of a buffer will do that. */
rk_must_use void *rk_frame_release(struct rk_frame *);
void rk_frame_free(struct rk_env *, void *bytes, uint32_t len); /* soon, where that is cheapest. NULL is allowed */
#endif
