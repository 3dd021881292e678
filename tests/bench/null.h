/* null.h - the parts of the null server: requests (null.c), and the event loops (null_loop.c, null_net.c) and the
 * storage (null_store.c) of its durable mode. */
#ifndef TESTS_BENCH_NULL_H
#define TESTS_BENCH_NULL_H
#include <sys/uio.h>

enum { PRODUCE = 0, FETCH = 1, LIST_OFFSETS = 2, METADATA = 3, API_VERSIONS = 18, INIT_PRODUCER = 22 };
enum { OUT = 256 * 1024, RANGES = 4096 };

struct log; /* One partition in the durable store. */

/* Records in a Fetch response. */
struct range {
	uint32_t at; /* the place in the response that the records follow */
	int fd;
	struct log *log; /* NULL unless the server is durable */
	int64_t pos;
	uint32_t len;
};
/* A Produce response may leave once the log is durable up to pos. */
struct wait {
	const struct log *log;
	int64_t pos;
};
/* A response. */
struct out {
	bool crc_verified; /* Set by the caller: the CRCs of the request are known to be correct. */
	uint8_t b[OUT];
	uint32_t len, file_bytes, ranges, waits;
	int32_t patience_ms; /* durable mode: a Fetch found too few bytes, and may wait this long for more */
	struct range range[RANGES];
	struct wait wait[RANGES];
};

/* --- null.c */

enum outcome { CLOSE, NO_RESPONSE, RESPOND };
enum outcome null_handle(uint8_t *frame, uint32_t len, struct out *);
bool null_send(int socket, const uint8_t *, size_t len, bool more);
bool null_send_file(int socket, int file, int64_t pos, int64_t len);
/* The next connection, with TCP_NODELAY; or -1. */
int null_accept(int listener);

/* --- null_loop.c */

int64_t null_now_ms(void);
void null_watch(int poller, int fd, uint32_t events, void *owner);
/* Serves all connections from one thread. store_events is the result of store_start. */
void null_loop(int listener, int store_events, bool coalesce) __attribute__((noreturn));

/* --- null_net.c */

/* Like null_loop, but a second thread does the socket I/O, and checks the CRCs if asked to. */
void null_net(int listener, int store_events, bool lazy, bool checksums) __attribute__((noreturn));

/* --- null_store.c: only the first thread calls these. A disk error ends the process. */

enum journal_writer { JOURNAL_WORKER, JOURNAL_AIO, JOURNAL_LOOP };
struct store_options {
	bool cached; /* Segments are written through the page cache. There are no tail buffers. */
	bool padded; /* A sync pads the last partial block and writes it directly. */
	bool extend; /* Files grow ahead of the data, so several direct writes to one file can be in flight. */
	bool small_pages; /* The buffers are not in huge pages. */
	bool checksums;   /* A journal write ends with its CRC-32C. */
	bool streaming;   /* Copies to the tail buffers bypass the processor's cache. x86-64 only. */
	enum journal_writer journal;
};

/* Returns a blocking eventfd that is signalled when store_reap has work. */
int store_start(const char *folder, const struct store_options *);
/* fd is the file at path, open without O_DIRECT. */
struct log *store_open(const char *path, int fd);
void store_append(struct log *, const uint8_t *, uint32_t len);
/* Starts the writes that are due. */
void store_end_round(void);
/* Takes note of the writes that have finished. */
void store_reap(void);
/* Whether a journal write is in flight. */
bool store_is_journaling(void);
int64_t store_durable(const struct log *);
bool store_is_durable(const struct wait *, uint32_t count);
/* Bytes from here on are in the tail buffers, and earlier ones are in the file. */
int64_t store_buffered_from(struct log *);
/* The buffered bytes from pos up to end, or up to the end of their buffer. */
struct iovec store_piece(const struct log *, int64_t pos, int64_t end);
#endif
