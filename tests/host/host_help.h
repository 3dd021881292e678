/* host_help.h - for the tests of src/host: a node that only echoes, and a client that runs in a thread of its own.
 *
 * serve runs host_run in this process; the client talks to it and ends it with SIGTERM. The first byte of a frame
 * tells the little node what to do with it: node_frame has the list. */
#ifndef HOST_HELP_H
#define HOST_HELP_H
#include <arpa/inet.h>
#include <check.h>
#include <netdb.h>
#include <stdatomic.h>
#include "base/mem.h"
#include "base/say.h"
#include "src/config/config.h"
#include "src/host/world.h"
#include "tests/timing.h"

struct node {
	struct rk_env *env;
	struct rk_file *file;
};
extern struct node the_node;
extern atomic_int opened, gone, frames, flushes, ticks; /* what it was told */
extern int64_t ticked_ms;
extern atomic_bool failing, unregistered, waiting; /* what it says of itself */
extern bool on_hold;                               /* its stop takes for ever */
extern void (*addresses_told)(struct node_addresses *); /* what it tells of their limits; NULL: there are none */
extern bool timed;                                 /* it asks what connections take of the thread */
extern atomic_llong read_ns, sent_ns;              /* what it was told of that */
extern char subject_seen[300];                     /* of the last connection's certificate */

/* --- the server. The host "four.test" has two addresses that are here, one of them twice, and one that is not. */
extern struct host_world *the_world;
extern char dir[64];
extern uint16_t port, http_port;
extern const char *listen_on;               /* 127.0.0.1 */
extern const struct host_line *line_spoken; /* NULL */
extern bool old_kernel;                     /* no cachestat */
int serve(struct host_options, void (*client)(void)); /* the exit status */

/* --- the client. Where something can fail it asserts that it did not. */
extern const char *where; /* 127.0.0.1 */
extern void (*client_dialled)(int fd); /* for lines that are not plain; NULL: nothing */
extern ssize_t (*client_recv)(int fd, char *, size_t);
extern ssize_t (*client_send)(int fd, const char *, size_t);
extern char client_mask; /* changes each byte that is given */
int dial(uint16_t port);
void give(int fd, const void *, size_t);
bool want(int fd, void *, size_t); /* false at the end of the stream */
void give_frame(int fd, const void *, uint32_t len);
uint8_t *want_frame(int fd, uint32_t *len); /* to be freed */
void echo(int fd, uint32_t len, uint8_t seed);
bool within(atomic_int *what, int target, int ms); /* the bound holds only if timing_asserted() */
void await_lookups(void); /* until "four.test", and the names queued with it, have been looked up */
long rss_kb(void);

/* --- what several suites play */
extern uint64_t cold_reads;
void echoes(void); /* frames of all sizes */
void make_file(size_t len);
void ask_range(int fd, char kind, uint32_t pos, uint32_t len);
void check_range(int fd, uint32_t pos, uint32_t len);
void ranges(void); /* file ranges of all sizes */
extern char last_line[400]; /* what the server said last, but for its end */
void keep_line(void *, enum rk_level, const char *);
#endif
