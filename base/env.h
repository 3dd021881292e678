/* env.h - the world, as a node sees it: src/host fills it in from libevent and the kernel,
 * tests/sim from a seed. A node is handed one and knows no other.
 *
 * One thread calls everything here and gets every callback: the core's. No call waits, except those
 * marked "waits", which are for start, stop and rare small files. Paths are absolute. Every callback
 * comes from the world's loop, never from inside the call that asked for it. */
#ifndef RK_ENV_H
#define RK_ENV_H
#include "base/budget.h"
#include "base/err.h"
#include "base/gss.h"
#include "base/out.h"

struct conf;
struct rk_compute;
struct rk_direct;
struct rk_env;
struct rk_frame;
struct rk_ledger;
struct rk_objects;
struct rk_remote;
struct rk_remote_ops;
struct rk_tail;
struct rk_tail_pool;

/* A counted file: keeps a path, and an open descriptor only while it is warm. The world embeds this
 * head in its own struct. */
struct rk_file {
	struct rk_env *env;
	struct rk_tail *tail; /* its write-behind buffers (direct/tail.h), which only the rk_file_ calls see; NULL: none */
};

/* One connection; the world embeds this head too. */
struct rk_conn {
	struct rk_env *env;
	void *node;          /* src/node's state of this connection; NULL until node_opened, or conn_open's caller set it */
	const char *why;     /* in node_gone of one we made: a literal, "connection refused", "no such host", ... */
	const char *subject; /* of the certificate that the peer showed, as RFC 2253 writes it; NULL: it showed none */
	struct rk_remote *remote; /* the other cluster that it goes to (remote.h); NULL: none */
	uint32_t frame_max;  /* the longest frame that the node takes on it now; 0: as long as the world takes any */
	int64_t took_ns;     /* of the core's thread, since the node took it to 0: see rk_work_for */
	bool ours;           /* made by conn_open: frames on it are answers */
	bool refused;        /* nobody listens there: the process is not running */
	bool tls_failed;     /* in node_gone of one to another cluster: TLS was the cause */
	bool exempt;         /* set by the node: the peer is another node, so the memory budget never delays or closes it */
	bool frame_verified; /* during node_frame: node_prescan was true for that frame */
};

typedef void rk_done(void *arg, enum rk_err);
typedef void rk_job(void *arg);
typedef void rk_entry(void *arg, const char *name, bool is_dir);

enum rk_open { RK_OPEN_READ, RK_OPEN_WRITE, RK_OPEN_CREATE, RK_OPEN_BLOCKS };
enum { RK_BLOCK = 4096 };
/* Whose listener a connection of ours goes to: that says what is spoken on it, and who we are there. A knock ends as
 * soon as it is open: somebody listens, and how to speak there is not known. */
enum rk_to { RK_TO_BROKER, RK_TO_CONTROLLER, RK_TO_KNOCK };

struct rk_space {
	int64_t total_bytes, free_bytes; /* of the file system, free for us */
};

struct rk_origin {
	struct rk_uuid id;  /* of a file: it outlasts reboots, and no copy of the file has it. Zero: unknown */
	int64_t created_ms; /* on the wall clock; the file is no younger */
};

struct rk_world {
	/* --- time and chance */
	int64_t (*now_ms)(struct rk_env *);  /* monotonic */
	int64_t (*wall_ms)(struct rk_env *); /* since 1970; for record timestamps and the like */
	uint64_t (*chance)(struct rk_env *); /* 64 random bits, good enough for ids */
	/* Monotonic and fine: for what a piece of work takes, nothing else. NULL: in this world work takes no time. */
	int64_t (*now_ns)(struct rk_env *);
	/* Asks for node_tick no later than at_ms (monotonic); replaces the earlier wish. */
	void (*wake)(struct rk_env *, int64_t at_ms);
	/* Unless this is called again within timeout_ms, the broker's clients are disconnected until it is. 0 cancels that.
	 * NULL: in this world the loop never blocks. */
	void (*watchdog)(struct rk_env *, int32_t timeout_ms);

	/* --- files. RK_KAFKA_STORAGE_ERROR for EIO and its like, RK_NO_SPACE for ENOSPC/EDQUOT,
	 * RK_NO_DESCRIPTOR for EMFILE/ENFILE (a later try may go well), RK_NOT_FOUND. */
	/* Opens (WRITE: must exist; CREATE: made when absent; READ: never written; BLOCKS: as CREATE, for file_keep, and
	 * neither read nor written otherwise). The descriptor may be closed and opened again behind the caller's back.
	 * The caller gets one count. */
	enum rk_err (*file_open)(struct rk_env *, const char *path, enum rk_open, struct rk_file **);
	void (*file_hold)(struct rk_file *);
	void (*file_drop)(struct rk_file *);
	enum rk_err (*file_size)(struct rk_file *, uint64_t *);
	/* False also if that is not known without its path. Also for a job, if the file is pinned. May be NULL. */
	bool (*file_has_name)(struct rk_file *);
	/* Reads exactly len bytes; RK_NOT_FOUND when the file ends before. May wait for the disk. */
	enum rk_err (*file_read)(struct rk_file *, uint64_t pos, void *to, uint32_t len);
	/* Writes all or, on an error, reports it: the file's tail past pos is then undefined. */
	enum rk_err (*file_write)(struct rk_file *, uint64_t pos, const void *, uint32_t len);
	enum rk_err (*file_truncate)(struct rk_file *, uint64_t len);
	/* Reserves disk space up to len bytes where the file system can; the size becomes len. */
	enum rk_err (*file_reserve)(struct rk_file *, uint64_t len);
	/* fdatasync on a worker; done with RK_OK means: all that was written before the call is on
	 * stable storage. Any other answer: nothing is known, and the page cache is not to be trusted. */
	void (*file_sync)(struct rk_file *, rk_done *, void *arg);
	/* The same for files that are synced together: it may wait for the others, to share a commit of the file system.
	 * Background syncs form a group of their own, and only a few of them use the disk at a time. NULL: file_sync. */
	void (*file_sync_jointly)(struct rk_file *, bool background, rk_done *, void *arg);
	enum rk_err (*file_sync_wait)(struct rk_file *); /* waits */
	/* Writes past the page cache, without waiting; done with RK_OK means: they are on stable storage. pos, len and the
	 * address are multiples of RK_BLOCK. The job fill, unless it is NULL, completes the bytes on the writing thread.
	 * Nothing else changes them until done. */
	void (*file_keep)(struct rk_file *, uint64_t pos, const void *, uint32_t len, rk_job *fill, rk_done *, void *arg);
	/* The path of the file follows a rename of it or of its folder. */
	enum rk_err (*file_rename)(struct rk_file *, const char *to);

	/* For jobs (work below): a pinned file keeps its descriptor, and jobs may read it, or one may write it. Answers as
	 * file_open; unpin as often. The two for jobs say nothing: their caller does, back in the loop. */
	enum rk_err (*file_pin)(struct rk_file *);
	void (*file_unpin)(struct rk_file *);
	enum rk_err (*job_read)(struct rk_file *, uint64_t pos, void *to, uint32_t len);
	enum rk_err (*job_write)(struct rk_file *, uint64_t pos, const void *, uint32_t len);
	/* Past the page cache, for a pinned file: base/device.h. All three are NULL in a world without one. */
	/* As job_read, but returns what the device holds once the dirty pages of the range are written. */
	enum rk_err (*job_read_device)(struct rk_file *, uint64_t pos, void *to, uint32_t len);
	/* pos is a multiple of RK_BLOCK, and so is len unless the file ends there. Durable after a sync. Waits. */
	enum rk_err (*file_write_device)(struct rk_file *, uint64_t pos, const void *, uint32_t len);
	bool (*file_take_error)(struct rk_file *); /* rk_file_take_error; the file need not be pinned */
	const struct rk_direct *direct; /* the writes of write buffers (direct/tail.h); NULL: this world has none */

	/* --- the file system around them. All may wait; none syncs unless it says so. */
	enum rk_err (*dir_make)(struct rk_env *, const char *path); /* one level; exists is OK */
	enum rk_err (*dir_list)(struct rk_env *, const char *path, rk_entry *, void *arg);
	enum rk_err (*dir_sync)(struct rk_env *, const char *path);
	enum rk_err (*path_rename)(struct rk_env *, const char *from, const char *to);
	enum rk_err (*path_remove)(struct rk_env *, const char *path); /* a file or an empty folder */
	/* Whether this process may change the file or the folder's entries. Changes nothing. NULL: it always may. */
	enum rk_err (*path_writable)(struct rk_env *, const char *path);
	enum rk_err (*space)(struct rk_env *, const char *path, struct rk_space *);
	/* Locks the file (made when absent) against every other process until this world ends, as Kafka's
	 * .lock is. RK_EXISTS: another process holds it. NULL in a world of one process. */
	enum rk_err (*path_lock)(struct rk_env *, const char *path);
	/* When the file's bytes were written, as wall_ms tells it; a change of owner or mode should not count. INT64_MAX:
	 * it is a copy that was given an earlier time. -1: unknown. NULL likewise. */
	int64_t (*path_changed_ms)(struct rk_env *, const char *path);
	struct rk_origin (*path_origin)(struct rk_env *, const char *path); /* NULL: unknown */
	/* A name without blanks for this boot and these mounts of log.dirs: with another one the page cache is gone.
	 * NULL, or an answer of NULL: nobody knows. */
	const char *(*boot)(struct rk_env *);

	/* Whether TLS could go on with the keys that conf (src/config) names, where they are others than now: null, or which
	 * listener could not, and why. May wait. NULL: nothing is encrypted in this world. */
	struct rk_str (*keys_fit)(struct rk_env *, const struct conf *, struct rk_arena *);

	/* --- work off the core: fn on some worker thread (it may touch only arg), then done here.
	 * Jobs of one lane run one after the other; lane 0 has no order. */
	void (*work)(struct rk_env *, uint32_t lane, rk_job *fn, rk_done *done, void *arg);
	/* The CPU time of the calling thread; for jobs. NULL: in this world work takes no time. */
	int64_t (*thread_cpu_ns)(void);
	/* For a start, which has many files to wait for. The first two use several threads, and wait. All may be NULL. */
	void (*work_wait)(struct rk_env *, rk_job *fn, void *args, size_t size, uint32_t count); /* rk_work_wait */
	void (*files_sync_wait)(struct rk_file *const *, enum rk_err *, uint32_t count);         /* rk_files_sync_wait */
	/* For jobs: reads as much of this range as exists into the page cache. Only a hint. */
	void (*job_prefetch)(const char *path, uint64_t pos, uint32_t len);
	/* The same for a pinned file. Reading the range then starts no readahead beyond it. May be NULL. */
	void (*job_prefetch_file)(struct rk_file *, uint64_t pos, uint32_t len);

	/* --- connections. The host reads whole frames and gives each to node_frame; it then reads no
	 * further frame of that connection until conn_resume. */
	void (*frame_free)(struct rk_env *, void *frame, uint32_t len); /* rk_frame_free; NULL: rk_mem_put */
	/* Sends the pieces after all that was given before, taking over the counts of files; memory
	 * pieces must stay until node_sent, which comes once for each call when all of it has left (never
	 * from inside this call; not after node_gone). */
	void (*conn_send)(struct rk_conn *, struct rk_out *);
	void (*conn_resume)(struct rk_conn *);
	/* Closes after what was given to conn_send has left (at most some seconds later), or at once when
	 * now. why goes to the log at debug level. node_gone follows, never from inside this call. */
	void (*conn_close)(struct rk_conn *, bool now, const char *why);
	const char *(*conn_peer)(const struct rk_conn *); /* "127.0.0.1:51234" */
	/* The time since the last delivered frame reached this machine. -1: later bytes hide that. INT64_MAX: the peer has
	 * left: the connection is broken, or closed and silent for a second. Also works while the connection is paused. */
	int64_t (*conn_frame_age_ms)(const struct rk_conn *);
	/* Begins a connection to host:port; a name is looked up on a worker. It is handed back at once, and its owner
	 * sets conn->node. Then from the loop: node_reached when it is open, and in any case, once, node_gone:
	 * it could not be opened, broke, or was closed by conn_close (which does not wait for one that is not open
	 * yet). What conn_send was given before it is open leaves then. Frames come as on any connection: one, then none
	 * until conn_resume. It counts as no client's connection, and the world never closes it for being silent: its
	 * owner does, or the other side. Never NULL. */
	struct rk_conn *(*conn_open)(struct rk_env *, enum rk_to, const char *host, uint16_t port);
	const struct rk_remote_ops *remote; /* connections to other clusters (remote.h); NULL: only conn_open */
	/* --- logins by Kerberos (gss.h), each step on a worker. NULL: this world has none. */
	/* NULL: it cannot be done here; *why is a literal. */
	struct rk_gss *(*gss_begin)(struct rk_env *, const struct rk_gss_rules *, const char **why);
	/* Whether there is a key to these rules. Waits: for the start. False: why tells. */
	bool (*gss_look)(struct rk_env *, const struct rk_gss_rules *, char *why, size_t size);
	/* One step at a time; heard is copied. */
	void (*gss_turn)(struct rk_gss *, struct rk_str heard, rk_gss_done *, void *arg);
	/* At any time: a step under way ends without a word. */
	void (*gss_end)(struct rk_gss *);
	/* Whether reading these bytes of the file (NULL: looking into a folder that was not listed yet) would wait
	 * for the disk now. NULL: this world does not say; whoever reads waits. */
	bool (*cold)(struct rk_env *, struct rk_file *, uint64_t pos, uint32_t len);
	/* Has these bytes, and what lies around them, read into the page cache on a worker; then done. NULL:
	 * nothing is cold. */
	void (*file_bring)(struct rk_file *, uint64_t pos, uint32_t len, rk_done *done, void *arg);
	/* Moves the bytes on: asks for the file's pages soon, on a worker. Only a hint. */
	void (*file_warm)(struct rk_file *, uint64_t pos, uint32_t len);
};

/* What a read in haste would have waited for. */
struct rk_lack {
	struct rk_file *file; /* with a count for whoever asked; NULL: nothing lacks */
	uint64_t pos;
	uint32_t len;
};

/* The wall clocks of other nodes, for rk_expiry_date (formats/clock.h). */
struct rk_peer_clocks {
	enum {
		RK_PEER_CLOCKS_NONE,    /* no other node can report its clock */
		RK_PEER_CLOCKS_AWAITED, /* none has responded yet */
		RK_PEER_CLOCKS_KNOWN,
	} state;
	uint32_t count;          /* of the clocks that are known */
	int64_t low_ms, high_ms; /* their lower and upper median, minus rk_now */
};

struct rk_env {
	const struct rk_world *world;
	/* Set: we are in haste. rk_file_read then answers RK_NOT_AT_HAND instead of waiting for the disk, and says
	 * here what it was. Whoever sets it takes it back before anything else can run. */
	struct rk_lack *haste;
	bool timed; /* set by a node that wants to know what its connections take of the thread */
	int64_t *for_ns, since_ns; /* of rk_work_for */
	struct rk_budget budget;   /* the world sets its bounds; the world and the node charge it */
	struct rk_compute *compute; /* the scheduler of compute.h; NULL: it has no task */
	uint32_t compute_share;     /* set by the world: threads that one owner may use at a time; at least one is used */
	int64_t memory_bytes;      /* that the process may use, set by the world; 0: unknown */
	struct rk_ledger *ledger;  /* of client state (state/ledger.h), set by the node; NULL: none */
	struct rk_tail_pool *tails; /* the broker's write buffers (direct/tail.h); NULL: none */
	int64_t buffered_bytes;     /* the memory that counts for them */
	/* Set: appends may refer to its bytes instead of copying them. Whoever sets it takes it back after the append. */
	struct rk_frame *frame;
	uint32_t job_files; /* set by the world: how many files one job may pin; 0: any number */
	struct rk_objects *objects; /* for tiered storage (objects.h), set before the node starts; NULL: none */
	struct rk_peer_clocks peer_clocks; /* set by the node */
};

/* What the core's thread does from now on is done for whoever has their time counted in *took_ns, until the next call;
 * NULL: for nobody. So one look at the clock ends one piece of work and begins the next; while env->timed is not set
 * nobody looks. Returns for whom it was before. The world calls it for each connection that it reads from or sends
 * to, and takes it back before it calls node_gone. */
int64_t *rk_work_for(struct rk_env *, int64_t *took_ns);

/* What every layer calls. */
#define rk_now(e) ((e)->world->now_ms(e))
#define rk_wall(e) ((e)->world->wall_ms(e))
#define rk_now_ns(e) ((e)->world->now_ns == NULL ? 0 : (e)->world->now_ns(e))
#define rk_chance(e) ((e)->world->chance(e))
#define rk_file_open(e, path, how, out) ((e)->world->file_open(e, path, how, out))
#define rk_file_hold(f) ((f)->env->world->file_hold(f))
#define rk_file_drop(f) ((f)->env->world->file_drop(f))
#define rk_file_keep(f, pos, from, len, fill, done, arg) \
	((f)->env->world->file_keep(f, pos, from, len, fill, done, arg))
#define rk_file_rename(f, to) ((f)->env->world->file_rename(f, to))
#define rk_file_unpin(f) ((f)->env->world->file_unpin(f))
#define rk_job_read(f, pos, to, len) ((f)->env->world->job_read(f, pos, to, len))
#define rk_job_write(f, pos, from, len) ((f)->env->world->job_write(f, pos, from, len))
#define rk_dir_make(e, path) ((e)->world->dir_make(e, path))
#define rk_dir_list(e, path, fn, arg) ((e)->world->dir_list(e, path, fn, arg))
#define rk_dir_sync(e, path) ((e)->world->dir_sync(e, path))
#define rk_path_rename(e, from, to) ((e)->world->path_rename(e, from, to))
#define rk_path_remove(e, path) ((e)->world->path_remove(e, path))
#define rk_path_writable(e, path) ((e)->world->path_writable == NULL ? RK_OK : (e)->world->path_writable(e, path))
#define rk_space_of(e, path, out) ((e)->world->space(e, path, out))
#define rk_conn_send(c, out) ((c)->env->world->conn_send(c, out))
#define rk_conn_resume(c) ((c)->env->world->conn_resume(c))
#define rk_conn_close(c, at_once, why) ((c)->env->world->conn_close(c, at_once, why))
#define rk_conn_open(e, to, host, port) ((e)->world->conn_open(e, to, host, port))
#define rk_conn_frame_age_ms(c) ((c)->env->world->conn_frame_age_ms(c))
#define rk_conn_peer(c) ((c)->env->world->conn_peer(c))
#define rk_file_warm(f, pos, len) ((f)->env->world->file_warm(f, pos, len))
#define rk_work(e, lane, fn, done, arg) ((e)->world->work(e, lane, fn, done, arg))
/* As file_read; in haste also RK_NOT_AT_HAND. */
rk_must_use enum rk_err rk_file_read(struct rk_file *, uint64_t pos, void *to, uint32_t len);
/* The world's calls, for files with or without a tail. */
enum rk_err rk_file_size(struct rk_file *, uint64_t *);
enum rk_err rk_file_write(struct rk_file *, uint64_t pos, const void *, uint32_t len);
enum rk_err rk_file_truncate(struct rk_file *, uint64_t len);
enum rk_err rk_file_reserve(struct rk_file *, uint64_t len);
void rk_file_sync(struct rk_file *, rk_done *, void *arg);
void rk_file_sync_jointly(struct rk_file *, bool background, rk_done *, void *arg);
enum rk_err rk_file_sync_wait(struct rk_file *);
enum rk_err rk_file_pin(struct rk_file *); /* also RK_REQUEST_TIMED_OUT and RK_NO_SPACE, for its tail */
/* Calls fn, as a job, for each of the count arguments of that size, in any order or at the same time. Waits. */
void rk_work_wait(struct rk_env *, rk_job *fn, void *args, size_t size, uint32_t count);
/* As rk_file_sync_wait for each file, in any order or at the same time. The files have no tails. */
void rk_files_sync_wait(struct rk_file *const *, enum rk_err *results, uint32_t count);
struct rk_uuid rk_env_uuid(struct rk_env *); /* random, type 4, not one of Kafka's reserved 0..99 */
/* A whole small file into the arena (zero behind len). RK_NOT_FOUND, RK_KAFKA_STORAGE_ERROR; over: too big. */
rk_must_use enum rk_err rk_env_slurp(struct rk_env *, const char *path, struct rk_arena *, struct rk_str *);
/* Replaces path durably: path.tmp written, synced, renamed, folder synced. Waits. */
rk_must_use enum rk_err rk_env_spill(struct rk_env *, const char *path, const void *, uint32_t len);
#endif
