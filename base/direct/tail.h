/* tail.h - write-behind buffers that take appends around the page cache.
 *
 * A file's tail keeps its newest bytes in recycled, aligned buffers from one bounded pool. Whole blocks are written
 * with O_DIRECT, in order and one write at a time, into space that was reserved before the append was accepted. The
 * file is never padded, so it is always a prefix of what was appended. A block in which a sync ends is written through
 * the page cache, and never while a direct write is in progress: the kernel does not keep such a pair coherent.
 *
 * Buffered bytes are lost when the process is killed. The owner acknowledges them only after a sync or a journal write,
 * or ends the tail first.
 *
 * The file calls of env.h know about tails. Reads, rk_out_file, rk_file_size and rk_file_sync use the buffers. The
 * other calls end the tail first, which writes the remaining bytes to the page cache. Only for the core thread. */
#ifndef RK_TAIL_H
#define RK_TAIL_H
#include "base/env.h"

enum { RK_DIRECT_SPANS = 32 };
enum { RK_SPARE_DISK = 8 }; /* disk space is taken in advance only while this many times as much is free */

/* The world's part. Between begin and end, nothing else changes the file while a write is in progress. */
struct rk_direct {
	/* Returns the alignment of writes, a power of two, or 0 if this file cannot be written directly. */
	uint32_t (*begin)(struct rk_file *);
	/* Allocates blocks without changing the size, so that writing them does not find the disk full. */
	bool (*reserve)(struct rk_file *, uint64_t pos, uint64_t len);
	/* Writes the spans at pos without waiting. The bytes stay unchanged until done; the array need not. They are durable
	 * after a later sync. RK_KAFKA_STORAGE_ERROR is a disk failure. After another error, the page cache may work. */
	void (*submit)(struct rk_file *, uint64_t pos, const struct rk_str *span, uint32_t count, rk_done *, void *arg);
	/* Waits for that write and returns its result instead of calling done. RK_NOT_FOUND: it had not started, and is
	 * cancelled. RK_REQUEST_TIMED_OUT, unless patient: the disk is slow, and nothing has changed. */
	enum rk_err (*wait)(struct rk_file *, bool patient);
	/* Releases the reserved blocks, at the latest after the next sync. A write in progress is not called back. */
	void (*end)(struct rk_file *);
	void (*trim)(struct rk_file *); /* rk_tail_trim; may be NULL */
	/* For rk_io_memory: one resident, aligned huge page, or ordinary pages in its place. Both are NULL without them. */
	void *(*page_new)(void);
	void (*page_free)(void *);
};

/* All in bytes, except for the times. */
struct rk_tail_limits {
	uint32_t buffer;     /* size of one buffer, a power of two */
	uint32_t slab;       /* buffers are allocated this much at a time */
	uint32_t batch;      /* a direct write starts at this many unwritten bytes; journal writes wait behind it */
	uint32_t keep;       /* how far back written bytes stay in the buffers while the file has readers */
	uint32_t reserve;    /* how far ahead disk space is reserved */
	uint32_t busy;       /* a tail is worthwhile from this many bytes in a period on */
	int64_t period_ms;
};
extern const struct rk_tail_limits rk_tail_defaults;

struct rk_tail_pool;

/* The pool takes at most an eighth of the memory budget, and charges it. NULL: the world has no direct writes, or bytes
 * is too small for one tail. */
struct rk_tail_pool *rk_tail_pool_new(struct rk_env *, int64_t bytes, const struct rk_tail_limits *);
/* Discards all tails, as a crash does. Responses may still hold buffers. */
void rk_tail_pool_free(struct rk_tail_pool *);
const struct rk_tail_limits *rk_tail_pool_limits(const struct rk_tail_pool *);
/* How far from the end of a file with a tail a reader is served from the buffers. */
uint32_t rk_tail_pool_window(const struct rk_tail_pool *);
/* Ends the tails of files that are no longer busy, and frees unused buffers. Due at rk_tail_pool_due_ms, which is
 * INT64_MAX while the pool is empty. */
void rk_tail_pool_tick(struct rk_tail_pool *);
int64_t rk_tail_pool_due_ms(const struct rk_tail_pool *);

/* Called once when the tail has ended, possibly inside a call for the file. After an error the file may lack appended
 * bytes, and the result of a sync means nothing. */
typedef void rk_tail_ended(void *arg, enum rk_err);

/* Gives the file a tail. size is its expected size, and it grows to max_size at most. False: not now. */
bool rk_tail_begin(struct rk_tail_pool *, struct rk_file *, uint64_t size, uint64_t max_size, rk_tail_ended *,
    void *arg);
/* Appends at pos, the end of the file. False: nothing was appended, for lack of buffers or reserved space. */
rk_must_use bool rk_tail_append(struct rk_tail *, uint64_t pos, const void *, uint32_t len);
/* Makes the tail end as soon as that needs no wait. */
void rk_tail_retire(struct rk_tail *);
/* The same, and its owner is not told. For a file that this process will not write again. */
void rk_tail_abandon(struct rk_tail *);
/* Writes the remaining bytes to the page cache and frees the tail, if the file has one. Waits for a direct write.
 * RK_REQUEST_TIMED_OUT, unless patient: the disk is slow, and the tail goes on. RK_KAFKA_STORAGE_ERROR: it has
 * ended with an error, which its owner was told. */
rk_must_use enum rk_err rk_tail_end(struct rk_file *, bool patient);
/* Frees the disk space that earlier tails have left beyond the end of the file. */
void rk_tail_trim(struct rk_file *);

/* --- for env.c and out.c */
uint64_t rk_tail_start(const struct rk_tail *); /* the bytes before it are only in the file */
uint64_t rk_tail_size(const struct rk_tail *);
void rk_tail_read(const struct rk_tail *, uint64_t pos, void *to, uint32_t len);
void rk_tail_wanted(struct rk_tail *); /* the file has a reader: written bytes stay in the buffers for a while */
void rk_tail_sync(struct rk_tail *, rk_done *, void *arg); /* one at a time */
/* Fills in a piece of up to len bytes from pos on, which holds its buffer until rk_buffer_drop. */
void rk_tail_piece(struct rk_tail *, uint64_t pos, uint32_t len, struct rk_piece *);
#endif
