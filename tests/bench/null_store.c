/* null_store.c - the durable null server's storage: rookery's write path without indexes or recovery.
 *
 * An append is copied into recycled, aligned tail buffers. It becomes durable in one of two ways:
 *
 *  - A short append is also copied into the next journal write (O_DIRECT and O_DSYNC; one is in flight).
 *  - A long append, or one for which the journal has no room, waits for a sync of its segment.
 *
 * Workers write whole blocks to the segment with O_DIRECT. The block in which a sync ends goes through the page cache,
 * and is completed there. A place in the journal is reused only after the segments of its entries were synced. */
#include <linux/aio_abi.h>
#include <pthread.h>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include "base/mem.h"
#include "base/str.h"
#include "tests/bench/null.h"
#ifdef __SSE2__
#include <emmintrin.h>
#endif

enum {
	MIB = 1 << 20,
	BLOCK = 4096,
	HUGE_PAGE = 2 * MIB,
	BUFFER = 256 * 1024,
	RING = 256,         /* tail buffers that one log can hold */
	SHORT = 160 * 1024, /* journaled bytes of one log in one round */
	WRITE_AT = MIB,
	WRITE_AFTER_MS = 40, /* for an eighth of WRITE_AT */
	SYNC_AT = 8 * MIB,
	CACHED_SYNC_AT = 2 * MIB,
	KEEP = 8 * MIB, /* written bytes that stay buffered if the log has consumers */
	KEEP_ALL = 32 * MIB,
	RESERVE = 32 * MIB,
	JOURNAL = 32 * MIB,
	ROUND = 4 * MIB, /* the longest journal write */
	ENTRY_HEAD = 16,
	CHECKSUM = 4,
	IN_FLIGHT = 4, /* writes to one file, if it is extended in advance */
	WORKERS = 6,
};

/* All positions are in bytes from the start of the segment, except journal_from. */
struct log {
	struct log *next;
	uint32_t id;
	int fd, direct_fd;
	int64_t end, durable;
	int64_t issued, written;                  /* given to workers; whole blocks known to be in the file */
	int64_t sync_needed, sync_issued, synced; /* sync_needed: the end of the last append that is not journaled */
	int64_t gathered, journaling, journaled;  /* its last entry: in the next write, in flight, on disk */
	int64_t journal_from;                     /* no unsynced entry is before this journal position; -1: none */
	int64_t first, last;                      /* buffer[] holds the bytes between these multiples of BUFFER */
	int64_t issued_ms;
	uint32_t round_bytes, jobs;
	uint64_t tickets;
	bool consumed;
	uint8_t *buffer[RING];

	/* The workers' part, under the lock. */
	pthread_mutex_t lock;
	pthread_cond_t turn_changed;
	uint64_t turn; /* the jobs with lower tickets have finished writing */
	int64_t reserved;
};

/* Writes the log's bytes between from and to. Without a log, it is the journal write. */
struct job {
	struct job *next;
	struct log *log;
	uint64_t ticket;
	int64_t from, to, journal_head;
	bool sync;
};

struct queue {
	pthread_mutex_t lock;
	pthread_cond_t filled;
	struct job *head, *tail;
};

static struct store_options options;
static struct queue segment_jobs = { .lock = PTHREAD_MUTEX_INITIALIZER, .filled = PTHREAD_COND_INITIALIZER };
static struct queue journal_jobs = { .lock = PTHREAD_MUTEX_INITIALIZER, .filled = PTHREAD_COND_INITIALIZER };
static struct queue finished = { .lock = PTHREAD_MUTEX_INITIALIZER, .filled = PTHREAD_COND_INITIALIZER };
static struct log *logs;
static void *free_buffers; /* each starts with the address of the next */
static int events;
static uint32_t background_writes; /* jobs in progress that do not sync */

/* Positions only grow; the place in the file is the position modulo JOURNAL. */
static struct {
	int fd;
	uint8_t *gather, *flying;
	uint32_t gathered, crc;
	int64_t head, oldest; /* where the next write goes; no unsynced entry is before oldest */
	bool busy;
	aio_context_t aio;
	struct job job;
} journal;

static void
must(bool good, const char *what)
{
	if (!good) {
		fprintf(stderr, "null: %s: %s\n", what, strerror(errno));
		exit(1);
	}
}

static int64_t
block_start(int64_t pos)
{
	return pos / BLOCK * BLOCK;
}

/* --- buffers */

static uint8_t *
aligned_memory(size_t bytes)
{
	uint8_t *p = aligned_alloc(HUGE_PAGE, bytes);

	must(p != NULL, "allocating buffers");
	if (!options.small_pages)
		(void)madvise(p, bytes, MADV_HUGEPAGE); /* A kernel without huge pages refuses this. */
	return memset(p, 0, bytes);
}

static void
put_buffer(void *b)
{
	*(void **)b = free_buffers;
	free_buffers = b;
}

static uint8_t *
get_buffer(void)
{
	if (free_buffers == NULL) {
		uint8_t *slab = aligned_memory(HUGE_PAGE);
		for (size_t at = BUFFER; at < HUGE_PAGE; at += BUFFER)
			put_buffer(slab + at);
		return slab;
	}
	void *b = free_buffers;
	free_buffers = *(void **)b;
	return b;
}

/* Recycles the buffers that are in the file, except for the last keep bytes. A running job may still read any
 * buffer from its start on, but that start is never below written. */
static void
release_buffers(struct log *l, int64_t keep)
{
	for (; l->first + BUFFER <= l->written - keep; l->first += BUFFER)
		put_buffer(l->buffer[l->first / BUFFER % RING]);
}

struct iovec
store_piece(const struct log *l, int64_t pos, int64_t end)
{
	int64_t in = pos % BUFFER;

	return (struct iovec){ l->buffer[pos / BUFFER % RING] + in, (size_t)rk_min(end - pos, BUFFER - in) };
}

int64_t
store_buffered_from(struct log *l)
{
	l->consumed = true;
	return options.cached ? l->end : l->first;
}

/* --- workers */

static void
push(struct queue *q, struct job *j)
{
	j->next = NULL;
	pthread_mutex_lock(&q->lock);
	*(q->head == NULL ? &q->head : &q->tail->next) = j;
	q->tail = j;
	pthread_mutex_unlock(&q->lock);
	pthread_cond_signal(&q->filled);
}

static struct job *
pop(struct queue *q, bool wait)
{
	pthread_mutex_lock(&q->lock);
	while (wait && q->head == NULL)
		pthread_cond_wait(&q->filled, &q->lock);
	struct job *j = q->head;
	if (j != NULL)
		q->head = j->next;
	pthread_mutex_unlock(&q->lock);
	return j;
}

/* One direct write from a block boundary. A partial last block is padded with zeros. */
static void
write_direct(const struct log *l, int64_t from, int64_t to)
{
	_Alignas(BLOCK) uint8_t padded[BLOCK];
	struct iovec v[RING + 2];
	int64_t pos = from, whole = block_start(to);
	int n = 0;

	if (from >= to)
		return;
	for (; pos < whole; pos += (int64_t)v[n++].iov_len)
		v[n] = store_piece(l, pos, whole);
	if (to > whole) {
		struct iovec rest = store_piece(l, whole, to);
		memset(padded, 0, BLOCK);
		memcpy(padded, rest.iov_base, rest.iov_len);
		v[n++] = (struct iovec){ padded, BLOCK };
		pos += BLOCK;
	}
	must(pwritev(l->direct_fd, v, n, from) == pos - from, "writing a segment");
}

/* A part of one block, through the page cache. */
static void
write_partial(const struct log *l, int64_t from, int64_t to)
{
	if (from >= to)
		return;
	struct iovec part = store_piece(l, from, to);
	must(pwritev(l->fd, &part, 1, from) == to - from, "writing a partial block");
}

static void
await_turn(const struct job *j)
{
	struct log *l = j->log;

	pthread_mutex_lock(&l->lock);
	while (l->turn != j->ticket)
		pthread_cond_wait(&l->turn_changed, &l->lock);
	pthread_mutex_unlock(&l->lock);
}

/* With padding, the previous job may be writing this job's first block. If so, that block is written last. */
static void
write_segment(const struct job *j)
{
	struct log *l = j->log;
	int64_t from = options.padded ? block_start(j->from) : rk_min(block_start(j->from + BLOCK - 1), j->to);
	int64_t to = options.padded ? j->to : rk_max(from, block_start(j->to));

	if (!options.extend)
		await_turn(j);
	pthread_mutex_lock(&l->lock);
	for (; l->reserved < j->to + BLOCK; l->reserved += RESERVE)
		must(fallocate(l->fd, options.extend ? 0 : FALLOC_FL_KEEP_SIZE, l->reserved, RESERVE) == 0, "fallocate");
	int64_t shared = options.padded && l->turn != j->ticket ? rk_min(from + BLOCK, to) : from;
	pthread_mutex_unlock(&l->lock);
	write_partial(l, j->from, from);
	write_direct(l, shared, to);
	await_turn(j);
	write_direct(l, from, shared);
	write_partial(l, to, j->to);

	pthread_mutex_lock(&l->lock);
	l->turn++;
	pthread_mutex_unlock(&l->lock);
	pthread_cond_broadcast(&l->turn_changed);
}

static void
run(struct job *j)
{
	if (j->log == NULL) {
		int64_t len = j->to - j->from;
		must(pwrite(journal.fd, journal.flying, (size_t)len, j->from % JOURNAL) == len, "writing the journal");
	} else {
		if (!options.cached)
			write_segment(j);
		must(!j->sync || fdatasync(j->log->fd) == 0, "fdatasync");
	}
	push(&finished, j);
	must(eventfd_write(events, 1) == 0, "waking the loop");
}

static void *
worker(void *queue)
{
	for (;;)
		run(pop(queue, true));
	return NULL;
}

/* --- the loop's side */

static void
start_journal_write(void)
{
	uint8_t *full = journal.gather;
	int64_t len = block_start(journal.gathered + CHECKSUM + BLOCK - 1);

	memset(full + journal.gathered, 0, (size_t)(len - journal.gathered));
	rk_put32(full + len - CHECKSUM, journal.crc);
	journal.gather = journal.flying;
	journal.flying = full;
	journal.gathered = journal.crc = 0;
	journal.busy = true;
	journal.job = (struct job){ .from = journal.head, .to = journal.head + len };
	journal.head += len;
	if (journal.head % JOURNAL > JOURNAL - ROUND) /* A write never wraps around. */
		journal.head += JOURNAL - journal.head % JOURNAL;
	for (struct log *l = logs; l != NULL; l = l->next) {
		l->journaling = l->gathered;
		l->round_bytes = 0;
	}
	if (options.journal == JOURNAL_WORKER) {
		push(&journal_jobs, &journal.job);
	} else if (options.journal == JOURNAL_LOOP) {
		run(&journal.job);
	} else {
		struct iocb request = { .aio_lio_opcode = IOCB_CMD_PWRITE, .aio_fildes = (uint32_t)journal.fd,
			.aio_buf = (uintptr_t)full, .aio_nbytes = (uint64_t)len, .aio_offset = journal.job.from % JOURNAL,
			.aio_flags = IOCB_FLAG_RESFD, .aio_resfd = (uint32_t)events };
		struct iocb *list = &request;
		must(syscall(SYS_io_submit, journal.aio, 1, &list) == 1, "io_submit");
	}
}

/* Nobody waits for these bytes. They go in small writes, one log at a time, because the journal queues behind them. */
static bool
is_write_due(const struct log *l)
{
	int64_t bytes = block_start(l->end) - l->issued;

	if (options.cached || l->jobs > (l->sync_issued > l->synced ? 1 : 0))
		return false;
	if (background_writes > 0)
		return bytes >= WRITE_AT + WRITE_AT / 2;
	return bytes >= WRITE_AT || (bytes >= WRITE_AT / 8 && null_now_ms() - l->issued_ms >= WRITE_AFTER_MS);
}

/* A second job lets the next direct write start during an fdatasync. */
static void
start_segment_job(struct log *l)
{
	bool holds_journal = l->journal_from >= 0 && journal.head - l->journal_from > JOURNAL / 2;
	bool sync = l->sync_needed > l->sync_issued || l->end - l->sync_issued >= (options.cached ? CACHED_SYNC_AT : SYNC_AT)
	    || (holds_journal && l->sync_issued == l->synced);

	if (l->jobs >= (options.extend ? IN_FLIGHT : options.cached ? 1 : 2) || (!sync && !is_write_due(l)))
		return;
	struct job *j = rk_new(struct job);
	*j = (struct job){ .log = l, .ticket = l->tickets++, .from = l->issued, .to = sync ? l->end : block_start(l->end),
		.journal_head = journal.head, .sync = sync };
	l->issued = j->to;
	l->issued_ms = null_now_ms();
	if (sync)
		l->sync_issued = l->end;
	else
		background_writes++;
	l->jobs++;
	push(&segment_jobs, j);
}

void
store_end_round(void)
{
	if (!journal.busy && journal.gathered > 0)
		start_journal_write();
	journal.oldest = journal.head;
	for (struct log *l = logs; l != NULL; l = l->next) {
		start_segment_job(l);
		if (l->journal_from >= 0)
			journal.oldest = rk_min(journal.oldest, l->journal_from);
	}
}

/* Journal entries count only when every append that bypassed the journal has been synced. */
static void
advance(struct log *l)
{
	l->durable = rk_max(l->durable, l->synced >= l->sync_needed ? rk_max(l->synced, l->journaled) : l->synced);
}

static void
finish_journal_write(void)
{
	journal.busy = false;
	for (struct log *l = logs; l != NULL; l = l->next) {
		l->journaled = l->journaling;
		advance(l);
	}
}

static void
finish_segment_job(struct job *j)
{
	struct log *l = j->log;

	l->jobs--;
	if (!j->sync)
		background_writes--;
	if (!options.cached) {
		l->written = rk_max(l->written, block_start(j->to));
		release_buffers(l, l->consumed ? rk_min(KEEP, KEEP_ALL / (logs->id + 1)) : 0);
	}
	if (j->sync && j->to > l->synced) {
		l->synced = j->to;
		l->journal_from = l->gathered > l->synced ? j->journal_head : -1;
		advance(l);
	}
	rk_mem_put(j);
}

void
store_reap(void)
{
	struct timespec no_wait = { 0 };
	struct io_event e = { 0 };

	if (options.journal == JOURNAL_AIO && journal.busy
	    && syscall(SYS_io_getevents, journal.aio, 0, 1, &e, &no_wait) == 1) {
		errno = e.res < 0 ? (int)-e.res : EIO;
		must(e.res == journal.job.to - journal.job.from, "writing the journal");
		finish_journal_write();
	}
	for (struct job *j; (j = pop(&finished, false)) != NULL;)
		if (j->log == NULL)
			finish_journal_write();
		else
			finish_segment_job(j);
}

/* Back-pressure: the whole server waits while a log holds all the buffers that it may. */
static void
add_buffer(struct log *l)
{
	while (l->last - l->first == (int64_t)RING * BUFFER) {
		store_end_round();
		usleep(1000);
		store_reap();
	}
	l->buffer[l->last / BUFFER % RING] = get_buffer();
	l->last += BUFFER;
}

static bool
add_to_journal(struct log *l, const uint8_t *p, uint32_t len)
{
	uint8_t *entry = journal.gather + journal.gathered;

	if (l->round_bytes + len > SHORT || journal.gathered + ENTRY_HEAD + len + CHECKSUM > ROUND
	    || journal.head + ROUND - journal.oldest > JOURNAL)
		return false;
	rk_put32(entry, l->id);
	rk_put32(entry + 4, len);
	rk_put64(entry + 8, (uint64_t)(l->end - len));
	memcpy(entry + ENTRY_HEAD, p, len);
	if (options.checksums) /* now, while the bytes are in the processor's cache */
		journal.crc = rk_crc32c(journal.crc, entry, ENTRY_HEAD + len);
	journal.gathered += ENTRY_HEAD + len;
	l->round_bytes += len;
	l->gathered = l->end;
	if (l->journal_from < 0)
		l->journal_from = journal.head;
	return true;
}

static void
copy_to_tail(uint8_t *to, const uint8_t *from, size_t len)
{
	size_t at = 0;

#ifdef __SSE2__
	if (options.streaming && len >= BLOCK) {
		at = -(uintptr_t)to % sizeof(__m128i);
		memcpy(to, from, at);
#pragma GCC unroll 4
		for (; at + sizeof(__m128i) <= len; at += sizeof(__m128i))
			_mm_stream_si128((void *)(to + at), _mm_loadu_si128((const void *)(from + at)));
		_mm_sfence();
	}
#endif
	memcpy(to + at, from + at, len - at);
}

void
store_append(struct log *l, const uint8_t *p, uint32_t len)
{
	int64_t start = l->end, end = start + len;

	if (options.cached) {
		must(pwrite(l->fd, p, len, start) == (ssize_t)len, "writing a segment");
		l->end = end;
	}
	while (l->end < end) {
		if (l->end == l->last)
			add_buffer(l);
		struct iovec room = store_piece(l, l->end, end);
		copy_to_tail(room.iov_base, p + (l->end - start), room.iov_len);
		l->end += (int64_t)room.iov_len;
	}
	if (!add_to_journal(l, p, len))
		l->sync_needed = end;
}

bool
store_is_journaling(void)
{
	return journal.busy;
}

int64_t
store_durable(const struct log *l)
{
	return l->durable;
}

bool
store_is_durable(const struct wait *w, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++)
		if (w[i].log->durable < w[i].pos)
			return false;
	return true;
}

struct log *
store_open(const char *path, int fd)
{
	struct log *l = rk_new(struct log);

	l->id = logs == NULL ? 0 : logs->id + 1;
	l->fd = fd;
	l->direct_fd = open(path, O_WRONLY | O_DIRECT | O_CLOEXEC);
	must(l->direct_fd >= 0, path);
	l->journal_from = -1;
	pthread_mutex_init(&l->lock, NULL);
	pthread_cond_init(&l->turn_changed, NULL);
	l->next = logs;
	logs = l;
	return l;
}

int
store_start(const char *folder, const struct store_options *chosen)
{
	char path[PATH_MAX];
	pthread_t thread;

	options = *chosen;
	events = eventfd(0, EFD_CLOEXEC);
	must(events >= 0, "eventfd");
	journal.gather = aligned_memory(ROUND);
	journal.flying = aligned_memory(ROUND);
	snprintf(path, sizeof path, "%s/journal", folder);
	journal.fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_DIRECT | O_DSYNC | O_CLOEXEC, 0644);
	must(journal.fd >= 0, path);
	for (int64_t at = 0; at < JOURNAL; at += ROUND) /* Later writes then change no file system metadata. */
		must(pwrite(journal.fd, journal.gather, ROUND, at) == ROUND, path);
	must(options.journal != JOURNAL_AIO || syscall(SYS_io_setup, 1, &journal.aio) == 0, "io_setup");
	for (int i = 0; i <= WORKERS; i++) {
		errno = pthread_create(&thread, NULL, worker, i == WORKERS ? &journal_jobs : &segment_jobs);
		must(errno == 0, "starting a worker");
	}
	return events;
}
