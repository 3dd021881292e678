/* tail.h - write buffers: a file's newest bytes stay in memory until a worker has written them.
 *
 * An append only notes where its bytes are, which is usually the frame that they arrived in. Readers are served from
 * there. A worker writes many appends at a time, in order and with one write in progress for each file, so the file is
 * always a prefix of what was appended. A tail is written when it has a batch of bytes, when it is synced, a period
 * after its oldest append, and oldest first while a quarter of the pool waits.
 *
 * Buffered bytes are lost when the process is killed. The owner acknowledges them only after a sync or a journal write,
 * or ends the tail first. A full disk does not end a tail: the bytes stay in memory, a sync waits, and the write is
 * repeated each period, until the owner gives the file up.
 *
 * The file calls of env.h know about tails. Reads, rk_out_file, rk_file_size and syncs use the buffers. The other calls
 * end the tail first, which writes the remaining bytes to the page cache. Only for the core thread. */
#ifndef RK_TAIL_H
#define RK_TAIL_H
#include "base/env.h"

enum { RK_WRITE_SPANS = 1024 };
enum { RK_SPARE_DISK = 8 }; /* disk space is taken in advance only while this many times as much is free */

/* The world's part. Between begin and end, nothing else changes the file while a write is in progress. */
struct rk_direct {
	bool (*begin)(struct rk_file *); /* false: it cannot keep a descriptor */
	/* Writes the spans at pos without waiting; with direct, past the page cache as far as the file allows. The bytes stay
	 * unchanged until done; the array need not. They are durable after a later sync. RK_KAFKA_STORAGE_ERROR is a disk
	 * failure. After another error, the same bytes can be written again. */
	void (*submit)(struct rk_file *, uint64_t pos, const struct rk_str *span, uint32_t count, bool direct, rk_done *,
	    void *arg);
	/* Waits for that write and returns its result instead of calling done. RK_NOT_FOUND: it had not started, and is
	 * cancelled. RK_REQUEST_TIMED_OUT, unless patient: the disk is slow, and nothing has changed. */
	enum rk_err (*wait)(struct rk_file *, bool patient);
	void (*end)(struct rk_file *); /* a write in progress is not called back */
	/* For rk_io_memory: one resident, aligned huge page, or ordinary pages in its place. Both are NULL without them. */
	void *(*page_new)(void);
	void (*page_free)(void *);
};

/* All in bytes, except for the time. */
struct rk_tail_limits {
	uint32_t copied; /* a shorter append is copied, so that it does not keep its frame */
	uint32_t block;  /* a direct write ends at a multiple of this, unless it is overdue or a sync waits */
	uint32_t batch;  /* a write starts at this many unwritten bytes; journal writes wait behind a direct one */
	uint32_t keep;   /* how far back directly written bytes stay in memory while the file has readers */
	uint32_t busy;   /* direct writes are worthwhile from this many bytes in a period on */
	int64_t period_ms;
};
extern const struct rk_tail_limits rk_tail_defaults;

struct rk_tail_pool;

/* The pool takes at most an eighth of the memory budget. A frame counts with its whole size, for as long as a tail or a
 * response refers to it. NULL: the world has no such writes, or bytes is less than two batches. */
struct rk_tail_pool *rk_tail_pool_new(struct rk_env *, int64_t bytes, const struct rk_tail_limits *);
/* Discards all tails, as a crash does. Responses may still hold buffers. */
void rk_tail_pool_free(struct rk_tail_pool *);
const struct rk_tail_limits *rk_tail_pool_limits(const struct rk_tail_pool *);
int64_t rk_tail_pool_bytes(const struct rk_tail_pool *); /* its size */
/* How far from the end of a directly written file a reader is served from memory. */
uint32_t rk_tail_pool_window(const struct rk_tail_pool *);
/* Starts the writes that are due, and ends idle tails. Returns when to be called again at the latest. Call it after
 * each event loop iteration. The pool may be NULL. */
int64_t rk_tail_pool_flush(struct rk_tail_pool *);

enum rk_tail_full {
	RK_TAIL_RETRY,  /* space has been released */
	RK_TAIL_WAIT,
	RK_TAIL_GIVE_UP /* the tail ends with RK_NO_SPACE */
};

/* Both may be called inside a call for the file. */
struct rk_tail_owner {
	enum rk_tail_full (*full)(void *arg); /* a write has found no space */
	/* After an error the file may lack appended bytes, and the result of a sync means nothing. */
	void (*ended)(void *arg, enum rk_err);
};

/* Gives the file a tail, whose bytes begin at pos. It ends by itself when it holds nothing. False: not now. */
bool rk_tail_begin(struct rk_tail_pool *, struct rk_file *, uint64_t pos, bool direct, const struct rk_tail_owner *,
    void *arg);
/* Appends at pos, the end of the file. Bytes within env->frame are not copied, and must not change any more. False:
 * nothing was appended, because the pool is full, half of it waits for this file, or the tail is ending. */
rk_must_use bool rk_tail_append(struct rk_tail *, uint64_t pos, const void *, uint32_t len);
/* Makes the tail end as soon as that needs no wait. */
void rk_tail_retire(struct rk_tail *);
/* The same, and its owner is not told. For a file that this process will not write again. */
void rk_tail_abandon(struct rk_tail *);
/* Writes the remaining bytes to the page cache and frees the tail, if the file has one. Waits for a write in progress.
 * RK_NO_SPACE, or RK_REQUEST_TIMED_OUT unless patient: the disk is full or slow, and the tail goes on.
 * RK_KAFKA_STORAGE_ERROR: it has ended with an error, which its owner was told. */
rk_must_use enum rk_err rk_tail_end(struct rk_file *, bool patient);
void rk_tail_close(struct rk_file *); /* the same for a file that is given up: it ends on a full disk too */
void rk_tail_wanted(struct rk_tail *); /* the file has a reader: directly written bytes stay in memory for a while */
void rk_tail_preload(const struct rk_tail *, int depth); /* into the CPU's cache: the tail at depth 0, then its end */

/* --- for env.c and out.c */
uint64_t rk_tail_start(const struct rk_tail *); /* the bytes before it are only in the file */
uint64_t rk_tail_size(const struct rk_tail *);
void rk_tail_read(const struct rk_tail *, uint64_t pos, void *to, uint32_t len);
enum rk_sync_group { RK_SYNC_ALONE, RK_SYNC_JOINT, RK_SYNC_BACKGROUND };
void rk_tail_sync(struct rk_tail *, enum rk_sync_group, rk_done *, void *arg); /* one at a time */
void rk_file_sync_written(struct rk_file *, enum rk_sync_group, rk_done *, void *arg); /* env.c: ignores the tail */
/* Fills in a piece of up to len bytes from pos on, which holds its buffer until rk_buffer_drop. */
void rk_tail_piece(struct rk_tail *, uint64_t pos, uint32_t len, struct rk_piece *);
#endif
