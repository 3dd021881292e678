/* world.h - what the files of src/host share: the world, its connections, files and workers.
 *
 * Threads: everything here belongs to the loop's thread, except struct host_pool's queues (under its
 * mutex) and the fields of a task that a worker runs at the moment. A porter has a world of its own (porter.h). */
#ifndef HOST_WORLD_H
#define HOST_WORLD_H
#include <event2/event.h>
#include <event2/event_struct.h>
#include <pthread.h>
#include <sys/socket.h>
#include "base/lately.h"
#include "base/list.h"
#include "base/mem.h"
#include "base/say.h"
#include "src/host/clock.h"
#include "src/host/net/budget.h"
#include "src/host/net/coalesce.h"
#include "src/host/net/gate.h"
#include "src/host/host.h"
#include "src/host/tls/handshake_queue.h"

enum {
	HOST_SCRATCH = 128 * 1024, /* one buffer for all small reads and gathered writes */
	HOST_SMALL = 32 * 1024,    /* file pieces up to this are gathered, longer ones go by sendfile */
	HOST_CHUNK = 1024 * 1024,  /* at most this much of a file piece is looked for, or read ahead, at a time */
	HOST_TURN = 256 * 1024,    /* one connection's share of one pass, in: a fraction of a millisecond */
	HOST_GIVE = 64 * 1024,     /* and out, at least: long responses may get more (net/slice.h) */
	HOST_TURN_US = 200,        /* a turn that has taken so long looks at the sockets again */
	HOST_ANSWER_MAX = 1 << 30,  /* of a frame on a connection we made: a fetch may be long */
	HOST_IOV = 64,
	HOST_PORTERS = 64,
	HOST_DISKS = 65,
	HOST_DRAIN_MS = 5000,      /* how long a closing connection may take to read its last answer */
	HOST_COLD_MS = 60000,      /* a descriptor unused so long is closed */
	HOST_NAMES_LANE = 0x444e53, /* name servers may take long: one worker asks them */
	HOST_COLD_LANE = 0x636f6c00, /* and the next: reads of old records leave half of the workers to others */
};

/* --- work off the core (pool.c) */
struct host_task {
	struct rk_list link;
	uint32_t lane;
	rk_job *fn;    /* on a worker */
	rk_done *done; /* in the loop */
	void *arg;
	enum rk_err err; /* fn may set it through its own struct; RK_OK otherwise */
};

struct host_worker {
	struct host_pool *pool;
	pthread_t thread;
	pthread_cond_t woken;
	struct rk_list idle; /* in pool.idle, in pool.to_wake, or in none */
};

struct host_pool {
	const char *stage;    /* for the metrics, and the name of its threads */
	pthread_mutex_t lock; /* guards everything below, up to the threads */
	struct rk_list idle;  /* workers; the last has rested least */
	struct host_worker *waking; /* signalled, and not running yet; NULL: none is */
	struct rk_list to_wake;     /* workers that it will signal */
	struct rk_list run, finished;
	struct rk_map lanes; /* the lanes that have a job running or in run */
	bool stopping;
	struct host_worker *worker;
	uint32_t threads, threads_max;
	uint32_t queued;       /* tasks whose done was not called yet */
	int wake_fd;           /* eventfd, never read: an edge says that finished is not empty */
	uint32_t cold;         /* the loop's: reads so far */
	struct host_pool *next; /* the loop's: others that ring the same bell, and are reaped and stopped with this one */
	struct host_pool *background; /* the one of those for RK_OBJECT_LANE; NULL: not needed yet */
	struct host_pool *compute;    /* the same for RK_COMPUTE_LANE */
	struct host_pool *reads;      /* and for RK_READ_LANE */
};

rk_must_use bool host_thread_start(pthread_t *, void *(*)(void *), void *arg); /* small, and deaf to signals */
int64_t host_thread_cpu_ms(pthread_t);
void host_run_in_background(void); /* the calling thread, from now on */
void host_background_yield(void);  /* between pieces of work; does nothing on other threads */
enum rk_err host_pool_start(struct host_pool *, uint32_t threads);
/* Another pool that rings the same bell. NULL: no thread can be had. */
struct host_pool *host_pool_beside(struct host_pool *, const char *stage, uint32_t threads);
uint32_t host_pool_queued(const struct host_pool *);     /* with those beside it */
/* Takes the task's memory as it is: the caller embeds it and frees it in done. */
void host_pool_give(struct host_pool *, struct host_task *);
/* Calls done for all that is finished. */
void host_pool_reap(struct host_pool *);
/* Lets the running tasks end and forgets the rest. Every task's done is called, for its memory; world.ending
 * is set before, so that none of them calls the node. */
void host_pool_stop(struct host_pool *);
/* For what reads from the disk: spreads it over half of the workers. */
uint32_t host_pool_cold(struct host_pool *);
void host_work(struct rk_env *, uint32_t lane, rk_job *, rk_done *, void *arg);
int64_t host_thread_cpu_ns(void);
uint32_t host_compute_share(const struct rk_budget *); /* for rk_env */

/* --- logins by Kerberos (gss_turn.c) */
struct rk_gss *host_gss_begin(struct rk_env *, const struct rk_gss_rules *, const char **why);
void host_gss_turn(struct rk_gss *, struct rk_str heard, rk_gss_done *, void *arg);
void host_gss_end(struct rk_gss *);

/* --- names and files (name.c, file.c, sync.c, dir.c) */

/* One component of a path that some open file lives under. A rename moves one of these, so that every
 * file below follows at no cost. */
struct host_name {
	struct rk_node node;
	struct host_name *up; /* NULL: the root, or a name that is gone */
	uint32_t refs;
	bool lost; /* removed or replaced: opening it again must not find a newer file */
	bool has_tail; /* one of its files has */
	uint16_t len;
	char *text;
};

struct host_name *host_name_of(struct rk_map *, const char *path); /* one count */
struct host_name *host_name_find(struct rk_map *, const char *path); /* NULL; no count */
void host_name_drop(struct rk_map *, struct host_name *);
/* False when the path is longer than PATH_MAX or gone. */
bool host_name_path(const struct host_name *, char to[PATH_MAX]);
/* What is known as from is known as to; a file that was known as to is lost. */
void host_name_move(struct rk_map *, const char *from, const char *to);
void host_name_lose(struct rk_map *, const char *path);

/* The latest run of appends whose writeback has not been started (writeback.c). */
struct host_unsynced {
	uint64_t from, to;
	struct rk_list link; /* in its disk's queue, or in none */
};

/* The state of a file of RK_OPEN_BLOCKS (sync.c). */
struct host_blocks {
	uint64_t blank_from, blank_to; /* reserved by this handle, and never written */
	bool in_place;                 /* O_DIRECT works, and overwrites allocate nothing: ext4 or XFS */
};

struct host_file {
	struct rk_file file;
	struct host_name *name;
	struct host_write *write; /* of its tail, in progress (tail.c); NULL: none */
	struct rk_list lru; /* in files.warm while fd >= 0 */
	struct host_unsynced unsynced;
	struct host_blocks *blocks; /* NULL unless RK_OPEN_BLOCKS */
	void *mapping; /* keeps the inode in memory if the file was closed while dirty; else NULL */
	int64_t used_ms;
	int fd;        /* -1: closed for now */
	uint32_t refs;
	uint32_t pins; /* a worker or a sender needs fd: not to be closed */
	uint8_t how;   /* enum rk_open */
	uint8_t disk;  /* whose workers sync it; 0: those of everybody */
	bool dirty;    /* written since the last good sync: closed only when nothing else is left */
	bool linked;   /* by inodes.h, and not synced since */
	bool broken;   /* a sync failed: what the disk has is unknown for good */
};

struct host_files {
	struct rk_map names;
	struct rk_list warm; /* open descriptors, coldest first */
	uint32_t open, max, all;
	uint32_t tails, write_jobs; /* of the open ones, those with a tail; the jobs in world.write_job */
	uint32_t deleted; /* of the open ones: for files that are being freed (freeing.c) */
	uint32_t mappings;
};

/* The syncs of one disk. Only those that its workers have pin a descriptor. */
struct host_sync_queue {
	bool background;
	uint32_t started;
	struct rk_list waiting; /* oldest first */
	uint32_t writing;       /* joint syncs whose data is not written yet */
	struct rk_list written; /* joint syncs that wait for those */
};

/* Makes f->fd valid and f the warmest. */
rk_must_use enum rk_err host_file_warm_fd(struct host_file *);
void host_file_pin(struct host_file *);
void host_file_unpin(struct host_file *);
/* Closes up to n of the coldest descriptors; how many it got. */
uint32_t host_files_shed(struct host_world *, uint32_t n);
void host_files_close_idle(struct host_world *);
int64_t host_files_next_ms(const struct host_world *);
/* Maps errno and says op, path and errno's text at error level (NOT_FOUND is not worth a line). */
enum rk_err host_fail(int error, const char *op, const char *path);
enum rk_err host_file_fail(struct host_file *, int error, const char *op); /* the same by the file's name */
int host_fd_write(int fd, uint64_t pos, const void *, uint32_t len);       /* all of it: 0, or errno. Any thread */
uint8_t host_disk_of(const struct host_world *, const char *path);
void host_syncs_look(struct host_world *); /* says one that takes long */
int64_t host_syncs_next_ms(const struct host_world *);
static inline struct host_file *
host_file_of(struct rk_file *f)
{
	return rk_of(f, struct host_file, file);
}
extern const struct rk_world host_world_calls;
extern const struct rk_direct host_direct_calls;
void host_writes_start(struct host_world *); /* gives the writes of tails that were submitted to the workers */
int host_fd_open_direct(int fd, int flags); /* another descriptor of the file, with O_DIRECT; -1: errno */

enum rk_err host_file_open(struct rk_env *, const char *path, enum rk_open, struct rk_file **);
void host_file_hold(struct rk_file *);
void host_file_drop(struct rk_file *);
enum rk_err host_file_size(struct rk_file *, uint64_t *);
bool host_file_has_name(struct rk_file *);
enum rk_err host_file_read(struct rk_file *, uint64_t pos, void *, uint32_t len);
enum rk_err host_file_write(struct rk_file *, uint64_t pos, const void *, uint32_t len);
enum rk_err host_file_truncate(struct rk_file *, uint64_t len);
enum rk_err host_file_reserve(struct rk_file *, uint64_t len);
void host_file_sync(struct rk_file *, rk_done *, void *arg);
void host_file_sync_jointly(struct rk_file *, bool background, rk_done *, void *arg);
enum rk_err host_file_sync_wait(struct rk_file *);
void host_file_keep(struct rk_file *, uint64_t pos, const void *, uint32_t len, rk_job *fill, rk_done *, void *arg);
enum rk_err host_file_pin_for_jobs(struct rk_file *);
void host_file_unpin_for_jobs(struct rk_file *);
enum rk_err host_job_read(struct rk_file *, uint64_t pos, void *, uint32_t len);
enum rk_err host_job_write(struct rk_file *, uint64_t pos, const void *, uint32_t len);
enum rk_err host_job_read_device(struct rk_file *, uint64_t pos, void *, uint32_t len);
enum rk_err host_file_write_device(struct rk_file *, uint64_t pos, const void *, uint32_t len);
bool host_file_take_error(struct rk_file *);
enum rk_err host_file_rename(struct rk_file *, const char *to);
void host_file_warm(struct rk_file *, uint64_t pos, uint32_t len);
void host_job_prefetch_file(struct rk_file *, uint64_t pos, uint32_t len);
void host_fd_prefetch(int fd, int64_t pos, int64_t end);
/* Waits until these bytes are in the page cache. Any thread. */
void host_fd_bring(int fd, uint64_t pos, uint64_t end);
void host_file_bring(struct rk_file *, uint64_t pos, uint32_t len, rk_done *, void *arg);
bool host_cold(struct rk_env *, struct rk_file *, uint64_t pos, uint32_t len);
enum rk_err host_dir_make(struct rk_env *, const char *);
enum rk_err host_dir_list(struct rk_env *, const char *, rk_entry *, void *arg);
enum rk_err host_dir_sync(struct rk_env *, const char *);
enum rk_err host_path_rename(struct rk_env *, const char *from, const char *to);
enum rk_err host_path_remove(struct rk_env *, const char *);
enum rk_err host_path_lock(struct rk_env *, const char *path);
int64_t host_path_changed_ms(struct rk_env *, const char *path);
struct rk_origin host_path_origin(struct rk_env *, const char *path); /* origin.c */
const char *host_boot(struct rk_env *);
enum rk_err host_path_writable(struct rk_env *, const char *);
enum rk_err host_space(struct rk_env *, const char *, struct rk_space *);

/* --- faults on purpose (fault.c) */
enum host_fault { HOST_FAULT_OPEN, HOST_FAULT_READ, HOST_FAULT_WRITE, HOST_FAULT_FSYNC,
	HOST_FAULT_RENAME, HOST_FAULT_DIRSYNC, HOST_FAULT_DIRECT, HOST_FAULTS };
void host_fault_setup(const char *text); /* ROOKERY_FAULT's value; NULL: none */
/* The errno to fail with, or 0. Any thread. */
int host_fault(enum host_fault, const char *path);
int host_file_fault(struct host_file *, enum host_fault);
int host_fault_wait(int error); /* what is left of it when a slow disk has answered */
extern bool host_faulty; /* false: do not even compose the path */

/* --- connections (conn.c, send.c, listen.c) */
struct host_send { /* the rest of one conn_send */
	struct host_send *next;
	struct rk_piece *piece;
	uint32_t count, at;
	uint32_t done; /* bytes of piece[at] that have left */
	bool lent;     /* it was given to a porter */
};

/* How the bytes of a connection come and go (line.c). A line that encrypts may have to write before it can read, and
 * read before it can write; it never waits itself. A call that says to wait has met the end of the socket's buffer
 * (EAGAIN), for only then does the kernel tell when it is over. */
enum host_step {
	HOST_DONE,
	HOST_WAITS_READ,  /* again when there is something to read */
	HOST_WAITS_WRITE, /* again when something can be written */
	HOST_ENDED,       /* receive: the peer has finished */
	HOST_NO_FILE,     /* send_file: the file did not give the bytes; trouble says why */
	HOST_BROKEN,      /* the connection is over; trouble says why */
};
struct iovec;
struct host_conn;
struct host_line {
	/* Agrees with the peer on what there is to agree on, before the node hears of the connection; called until it is
	 * done. NULL: there is nothing. */
	enum host_step (*greet)(struct host_conn *);
	/* Up to room bytes. *more: there may be others, and no event of the socket will tell. */
	enum host_step (*receive)(struct host_conn *, void *to, uint32_t room, uint32_t *got, bool *more);
	/* Takes bytes from the front of the pieces. What was not taken is offered again, from the same byte, perhaps at
	 * another address and with more behind it. more: other bytes follow at once. */
	enum host_step (*send)(struct host_conn *, struct iovec *, int count, bool more, uint32_t *taken);
	/* The same with bytes of a file, which are in the page cache. */
	enum host_step (*send_file)(struct host_conn *, int fd, uint64_t pos, uint32_t len, uint32_t *taken);
	/* The connection ends: says goodbye if that is possible at once, frees what it kept. NULL: nothing to do. */
	void (*leave)(struct host_conn *);
};
extern const struct host_line host_plain, host_knock;

struct host_warmup;
struct host_dial;
struct host_conn {
	struct rk_conn conn;
	struct event io;      /* read and write, edge-triggered: added once */
	struct rk_list ready; /* in world.ready, or eager: may give a frame */
	struct rk_list dirty; /* in world.dirty, or heavy: has something to send */
	struct rk_list lru;   /* in world.idle (ours: kept, and reaching before), or closing when on its way out */
	int64_t active_ms;    /* last sign of life; while closing or reaching: when patience ends */
	int64_t unheard_ms;   /* ours: since when bytes have been under way; 0: all have arrived */
	int64_t handshake_due_ms; /* accepted: when its handshake times out */
	uint8_t *frame;       /* the frame that is arriving: got of want bytes */
	uint32_t want, got;
	uint8_t *stash; /* bytes received behind the last frame */
	uint32_t stash_at, stash_len;
	struct host_send *head, *tail;
	struct host_warmup *warmup; /* a worker fetches cold pages for us */
	uint64_t warm_to;           /* the current file piece is warm up to here */
	const struct host_line *line;
	void *line_keeps;    /* what the line keeps for this connection */
	const char *trouble; /* why a step of the line failed */
	int fd;
	uint8_t listener;
	bool readable : 1, paused : 1, half : 1; /* half: the peer has finished sending */
	bool greeting : 1, known : 1;            /* the line greets; the node was told of an accepted one */
	bool read_on_write : 1, send_on_read : 1; /* the line waits for the other direction */
	bool blocked : 1, corked : 1, closing : 1, dead : 1;
	bool heavy : 1;   /* what it is sent takes more than one turn */
	bool to_controller : 1;
	bool cooling : 1; /* it was blocked since warm_to was found out */
	struct host_ip *ip;     /* NULL: ours */
	struct host_dial *dial; /* ours, and not open yet */
	struct host_loan *loan; /* a porter has its socket */
	struct host_frame *ahead; /* what one has read */
	struct host_account account;
	struct host_coalesce coalesce;
	char peer[];
};

struct host_ip { /* an address that has connections */
	struct rk_node node;
	uint32_t conns;
	uint8_t side;
	char text[];
};

struct host_listener {
	struct event io;
	struct host_world *world;
	const struct host_line *line;
	int fd;
	uint32_t place, index; /* in options.listen; what the node calls it */
	uint16_t port;
	bool paused;
	int64_t rest_ms;              /* paused until then; 0: it is not, or was never opened */
	int held;                     /* accepted, and waits to be let in; -1: none */
	struct sockaddr_storage from; /* whose that is */
	bool counted;                 /* it is in the rates, which let it in at free_ms */
	int64_t free_ms;
	int64_t throttled_ms; /* until then it counts as held back by a creation rate */
};

/* The sockets of one listener: one for each address, all with the same port (bind.c). */
enum { HOST_ADDRESSES = 16 };
struct host_sockets {
	int fd[HOST_ADDRESSES];
	uint32_t count;
	uint16_t port;
};
/* False: why not, and what to do, has been said; nothing is open. */
rk_must_use bool host_bind(const struct host_listen *, int receive_bytes, struct host_sockets *);
void host_unbind(struct host_sockets *);
void host_say_refused(const struct host_listen *, int error);

/* How many connections the address may have (limits.c). */
uint32_t host_limit_of(struct host_world *, struct rk_str ip);
/* Takes over a setting that has changed; host names in it are looked up on a worker. */
void host_limits_look(struct host_world *);
void host_limits_free(struct host_world *);

/* --- how long the loop is busy at a time (turns.c) */
enum { HOST_TURN_BOUNDS = 6 };
extern const uint32_t host_turn_bound_ms[HOST_TURN_BOUNDS];
struct host_turns {
	int64_t since_us;       /* of the turn under way; 0: the loop waits */
	uint64_t frames, bytes; /* what the world had counted then */
	uint64_t count[HOST_TURN_BOUNDS + 1], sum_us;
	uint64_t heavy_bytes;   /* sent to heavy connections in this turn */
	int64_t shared_us;      /* until then, long responses share this loop with short ones (net/slice.h) */
	int64_t idle_us;        /* between turns, when the metrics last told it */
	struct rk_rate busy;
};
void host_turn_begin(struct host_world *); /* as often as one likes */
bool host_turn_over(const struct host_world *); /* it has taken HOST_TURN_US, or HOST_TURN heavy bytes */
int64_t host_turn_us(const struct host_world *); /* how long it has taken so far */
void host_turn_end(struct host_world *);

struct host_crew { /* crew.c */
	struct host_porter *porter[HOST_PORTERS];
	uint32_t porters, most, allowed; /* started; that the machine has room for; that the config allows of those */
	struct rk_list loans;
	uint32_t lent, dying; /* connections; those of them that are buried when they are back */
	uint32_t lends;       /* so many more may be until the next look */
	uint32_t pins;        /* of files in their answers */
	uint64_t lent_ever;
	struct host_frees *frees; /* frames that a worker is to free; NULL: none */
	uint32_t freeing;         /* such batches that workers have */
	struct rk_rate busy;  /* their processor time, for the metrics */
	bool forced;
	bool keeps; /* forced, and busy connections stay lent */
	int64_t looked_ms, core_ms, idle_ms; /* the last look; the core's CPU time then, and idle time (-1: not asked) */
	int64_t reviewed_ms, all_ms;         /* the last review; the CPU time of core and porters then */
};

struct host_world {
	struct rk_env env;
	struct host_options opt;
	struct event_base *base;
	struct node *node;
	struct host_pool pool;
	struct event pool_io;
	struct host_pool *disk[HOST_DISKS]; /* beside it, by host_file.disk; NULL: not needed yet */
	struct host_writeback *writeback[HOST_DISKS]; /* likewise */
	struct host_freeing *freeing[HOST_DISKS];     /* likewise */
	struct host_sync_queue sync_queue[HOST_DISKS][2]; /* likewise; the second is for background syncs */
	struct host_pool *journal_worker[HOST_DISKS];
	struct host_write_job *write_job[HOST_DISKS]; /* that more writes may join; NULL: none */
	struct host_inodes *inodes[HOST_DISKS];
	struct rk_list syncing;             /* oldest first */
	int64_t slow_ms;                    /* no slow one is said before */
	struct host_files files;
	int64_t now_ms, wall_ms, born_ms; /* born_ms: wall_ms at the start */
	int64_t up_ms;   /* now_ms then */
	int64_t wake_ms; /* the node's wish */
	struct event tick; /* the earliest of the wish and our own chores */
	int tick_fd;
	int64_t tick_ms;
	uint64_t chance[64];
	uint32_t chance_left;
	struct rk_list ready, dirty, idle, kept, reaching, closing, dead;
	struct rk_list eager, heavy; /* come after ready and dirty: those of whom there is more than one turn's work */
	struct rk_map ips; /* struct host_ip by address */
	uint32_t conns;
	struct host_limits *limits; /* max.connections.per.ip.overrides, understood */
	int64_t limits_ms;          /* when its host names are looked up next */
	bool limits_busy;           /* a worker does */
	struct host_listener *listener;
	uint32_t listeners;
	int *lock;             /* descriptors that hold a lock, open to the end */
	uint32_t locks, lock_cap;
	int spare_fd; /* given up for a moment when the process has no descriptor left */
	int64_t path_ms;   /* when connections of ours with bytes under way are looked at */
	int64_t accept_ms; /* some listener rests until then; 0: none does */
	struct host_gate *gate;
	struct host_watchdog *watchdog; /* NULL until it is first set */
	int highest_accepted_fd;        /* atomic: the watchdog reads it */
	struct host_handshake_queue handshakes;
	struct host_rates *rates;
	bool called; /* the node was called since its last flush */
	bool no_nowait, no_cachestat; /* this kernel or file system cannot say */
	bool stopping, stopped; /* the node was told to stop; it has */
	int64_t quit_ms; /* when it was told */
	bool shut;   /* every connection was closed, none is made any more */
	bool ending; /* nothing calls the node any more */
	int status;
	struct event *signal;
	uint32_t signals;
	/* the service manager (notify.c) */
	bool managed, told_ready; /* there is one; it was told that we have started */
	bool serving;             /* clients are: no single step takes long any more */
	int64_t started_ms, notify_ms;
	int64_t asked_ms;            /* when the node last said how it is */
	bool unasked;                /* there was a round since */
	int64_t watchdog_ms, fed_ms; /* how often it wants to hear that the loop turns, 0: never; when it last did */
	char told_status[200];
	struct evhttp *http, *https;
	struct page *page;   /* NULL: it is off */
	uint64_t page_bytes; /* of its answers that have not left */
	struct host_tokens *tokens; /* NULL: nobody logs in by them */
	struct host_scrapes *scrapes; /* NULL: nobody asks for the metrics now */
	struct host_turns turns;
	struct host_crew crew;
	struct host_budget budget;
	struct host_http_limit *http_limit; /* NULL: nothing serves HTTP */
	struct host_porter *porter; /* whose world this is; NULL: the core's */
	uint64_t frames, bytes_in, bytes_out, accepted, dialled, warmups, syncs, keeps, buffered_bytes, direct_bytes;
	uint64_t trimmed_at; /* the bytes received and sent when the heap was last trimmed */
	bool trimmed_with_tails;
	int64_t trimmed_ms;
	struct rk_list coalescing; /* net/coalesce.h */
	uint8_t *scratch; /* HOST_SCRATCH bytes, for one receive or one gathered write */
};

static inline struct host_world *
host_of(struct rk_env *e)
{
	return rk_of(e, struct host_world, env);
}
static inline struct host_conn *
host_conn_of(struct rk_conn *c)
{
	return rk_of(c, struct host_conn, conn);
}

/* Takes fd over, and one of the address's count. peer: the address with its port, as text. */
void host_conn_new(struct host_listener *, int fd, const char *peer, struct host_ip *);
/* The connection's socket is open: the line greets, then the node hears of it. */
void host_conn_greet(struct host_conn *);
/* It is to be open, or its next address tried, in connect_ms. */
void host_conn_hurry(struct host_conn *);
/* Counts a connection of the address; NULL: it has most already. */
struct host_ip *host_ip_add(struct host_world *, uint8_t side, struct rk_str ip, uint32_t most);
void host_ip_sub(struct host_world *, struct host_ip *);
void host_conn_kill(struct host_conn *, enum rk_level, const char *why);
void host_conn_stop(struct host_conn *); /* the same without a word; a twin goes back to the core */
/* Its loan is over. why: it broke meanwhile; NULL: it goes on here. */
void host_conn_back(struct host_conn *, const char *why);
rk_must_use bool host_conn_watch(struct host_conn *); /* its world's loop hears of its socket */
void host_conn_wants_read(struct host_conn *);
void host_conn_queue(struct host_conn *, struct rk_piece *, uint32_t count); /* one more answer */
void host_conn_advance(struct host_conn *, uint64_t bytes);                  /* of them have left */
void host_conn_touch(struct host_conn *);
void host_conn_wants_write(struct host_conn *); /* it has something to send, and may be able to */
void host_conns_read(struct host_world *);    /* at most one frame of each ready connection */
void host_conns_send(struct host_world *);    /* what the dirty ones have, up to a turn each */
void host_conns_bury(struct host_world *);    /* the dead: node_gone, freed */
void host_conns_expire(struct host_world *);  /* the idle and those that would not drain */
int64_t host_conns_next_ms(const struct host_world *);
void host_conns_close(struct host_world *);   /* all, at once */
void host_conn_drop_sends(struct host_conn *);
void host_conn_send(struct rk_conn *, struct rk_out *);
void host_conn_resume(struct rk_conn *);
void host_conn_close(struct rk_conn *, bool now, const char *why);
const char *host_conn_peer(const struct rk_conn *);
int64_t host_conn_frame_age_ms(const struct rk_conn *);

bool host_peer_has_left(int fd); /* it has closed or reset the socket, whatever it sent before */
void host_conn_io(evutil_socket_t, short what, void *conn); /* libevent's callback */

/* --- connections we make (dial.c) */
struct rk_conn *host_conn_open(struct rk_env *, enum rk_to, const char *host, uint16_t port);
void host_dial_io(struct host_conn *, short what); /* while it is not open */
void host_dials_expire(struct host_world *);
void host_dial_drop(struct host_conn *);

/* Whether there is still a way to their peers (path.c). */
void host_path_watch(int fd);
void host_path_used(struct host_conn *); /* bytes have left on it */
void host_paths_look(struct host_world *);

/* --- TLS that changes (secure.c) */
struct evbuffer;
void host_secure_look(struct host_world *);
int64_t host_secure_next_ms(const struct host_world *);
struct rk_str host_secure_fit(struct rk_env *, const struct conf *, struct rk_arena *); /* of rk_world */
void host_secure_metrics(const struct host_world *, struct evbuffer *);

/* --- /metrics (metrics.c, figures.c) */
struct evhttp_request;
void host_metrics_answer(struct host_world *, struct evhttp_request *);
void host_figures(struct host_world *, struct rk_sheet *); /* within a turn */
int64_t host_crew_cpu_ms(const struct host_world *);      /* of all porters (crew.c) */

/* --- logins by OAUTHBEARER (tokens.c) */
struct host_tokens;
void host_tokens_open(struct host_world *);  /* begins to get what the configuration wants, for the node */
void host_tokens_look(struct host_world *);  /* gets anew what is due */
int64_t host_tokens_next_ms(const struct host_world *);
void host_tokens_stop(struct host_world *);  /* no worker waits for an answer any more */
void host_tokens_close(struct host_world *); /* after the workers and the node */

/* Binds all listeners of the options; says why not. */
rk_must_use bool host_listen_bind(struct host_world *);
rk_must_use bool host_listen_open(struct host_world *); /* listens and accepts */
/* Binds options.listen[place] to all addresses instead. Only before host_listen_open. */
rk_must_use bool host_listen_widen(struct host_world *, uint32_t place);
void host_listen_go_on(struct host_world *);            /* those whose rest is over */
void host_listen_close(struct host_world *);

/* What a loop over connections needs of a world: its base, lists and scratch buffer. */
rk_must_use bool host_loop_open(struct host_world *);
bool host_busy(const struct host_world *); /* there is something to do without any event */
/* What now_ms and wall_ms say until the next look. Every callback of libevent's looks first: it has waited. */
void host_look_at_clocks(struct host_world *);

/* --- the process (run.c, signal.c, say.c, notify.c, http.c) */
void host_signals_open(struct host_world *);
void host_signals_close(struct host_world *);
/* Remembers the file that the operator's lines go to, by its name now. */
void host_say_look(void);
/* When that name means another file by now, or none, the lines go to that one; errno tells why not. */
enum host_say_reopened { HOST_SAY_NO_FILE, HOST_SAY_SAME, HOST_SAY_FAILED, HOST_SAY_REOPENED };
enum host_say_reopened host_say_reopen(char path[PATH_MAX]);
void host_notify(const char *state); /* to systemd, when it waits for word */
void host_notify_start(struct host_world *);
void host_notify_turn(struct host_world *);  /* after every round */
void host_notify_alive(struct host_world *); /* looks at the clocks, too */
int64_t host_notify_next_ms(const struct host_world *);
rk_must_use bool host_http_open(struct host_world *);
void host_http_close(struct host_world *); /* after the workers, before the node */
/* page.c. False: the request is none of the page's. */
struct evhttp_request;
bool host_page_takes(struct host_world *, struct evhttp_request *, const char *path);
struct bufferevent *host_page_tls(struct event_base *, void *world); /* for a new connection */
/* No worker runs any more and none will. */
void host_stop_workers(struct host_world *);
/* Raises RLIMIT_NOFILE and divides it; sets up the heap. Once per process. */
void host_tune_heap(bool starting);
void host_process_setup(struct host_options *);
/* From now on a bus error names the file it came from, and the way out, and ends the process with 1. */
void host_crash_setup(void);
#define HOST_STAND_STILL SIGRTMAX /* the one signal that every thread hears: the process is about to be dumped */
#endif
