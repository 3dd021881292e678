/* buffer.h - aligned memory for direct I/O, and a bounded pool of counted buffers made of it. For the core thread. */
#ifndef RK_BUFFER_H
#define RK_BUFFER_H
#include "base/env.h"
#include "base/list.h"

/* A direct write from a huge page is one piece for the kernel and the device instead of hundreds. */
enum { RK_HUGE_PAGE = 2 << 20 };

struct rk_io_memory {
	uint8_t *bytes; /* aligned to RK_BLOCK; NULL: there was no memory */
	void *heap;     /* its allocation; NULL: it is a page of the world */
};

struct rk_io_memory rk_io_memory_new(struct rk_env *, uint32_t bytes); /* a huge page if it has that size */
void rk_io_memory_free(struct rk_env *, struct rk_io_memory);

struct rk_buffer {
	struct rk_list in_spare;
	struct rk_slab *slab; /* NULL: it is from rk_buffer_new */
	uint8_t *bytes;
	uint32_t refs;
};

struct rk_buffers {
	struct rk_env *env;
	struct rk_list slabs;
	struct rk_list spare; /* the most recently used one is last */
	uint32_t size, slab_bytes;
	uint32_t capacity, allocated, used; /* in buffers */
	bool closed;
};

/* Up to capacity buffers of size bytes. They are allocated a slab at a time, and charged to the memory budget. */
struct rk_buffers *rk_buffers_new(struct rk_env *, uint32_t capacity, uint32_t size, uint32_t slab_bytes);
void rk_buffers_free(struct rk_buffers *);   /* now, or when the last buffer is dropped */
void rk_buffers_shrink(struct rk_buffers *); /* frees the slabs that were not used since the last call */
struct rk_buffer *rk_buffer_take(struct rk_buffers *); /* with one count; NULL: all are in use */
void rk_buffer_drop(struct rk_buffer *);
void rk_buffer_hold(struct rk_buffer *);

/* An unaligned buffer outside any pool, with one count. It is charged to the memory budget until its last count is
 * dropped. NULL: there is no memory. */
struct rk_buffer *rk_buffer_new(struct rk_env *, uint32_t size);
uint32_t rk_buffer_own_bytes(const struct rk_buffer *); /* its size if it is from rk_buffer_new, otherwise 0 */
/* out.c: adds a piece that holds the buffer. Adjacent ranges are merged. */
void rk_out_buffer(struct rk_out *, struct rk_buffer *, uint32_t pos, uint32_t len);
#endif
