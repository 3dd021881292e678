/* host.h - the real world: sockets, files, clocks and threads of one machine, behind struct rk_env.
 *
 * One thread, the core's, runs the loop: it accepts, reads whole frames, sends answers and gives every
 * event to the node. A few workers beside it do what would make it wait (fdatasync, cold reads, the
 * node's jobs); what they finish comes back to the loop in batches. While it is busy, porters move the
 * bytes of its connections (porter.h). No lock leaves this folder. */
#ifndef HOST_H
#define HOST_H
#include "base/say.h"
#include "src/config/network/tls_status.h"
#include "src/node/node.h"

struct host_world;
struct host_line;

struct host_listen {
	const char *host; /* NULL or "": every address; a name: each of its addresses that this machine has */
	uint16_t port;    /* 0: the kernel chooses, the same for every address; host_port tells */
	uint32_t index;   /* what node_opened is told */
	const char *key;  /* the setting to name when it cannot be had; NULL: `listeners` */
	const struct host_line *line; /* what is spoken below Kafka's protocol; NULL: nothing, plain TCP */
};
/* Whether a node could listen there now; why not has been said. */
bool host_can_bind(const struct host_listen *);

/* Zero means the default given here. The strings and arrays must outlive the world. */
struct host_options {
	const struct host_listen *listen;
	uint32_t listen_count;
	int backlog;                /* the kernel's maximum */
	const struct host_listen *http; /* metrics and health; index has no meaning */
	uint32_t http_count;
	const struct host_listen *https; /* the page alone, with the TLS of its listener */
	uint32_t https_count;
	uint32_t workers;           /* 8 */
	uint32_t files_max;         /* descriptors for files: half of RLIMIT_NOFILE */
	uint32_t conns_max;         /* connections: what RLIMIT_NOFILE leaves; past it accepting waits */
	uint32_t conns_per_ip_max;  /* no limit */
	uint32_t request_max_bytes; /* 100 MiB, as in Kafka */
	int64_t budget_bytes;       /* queued.max.request.bytes: a quarter of the memory that the process may use */
	uint32_t http_conns_max;    /* 256, and at most a sixteenth of RLIMIT_NOFILE */
	int64_t http_idle_ms;       /* 30,000 */
	int64_t idle_ms;            /* 600,000; a connection that is silent so long is closed */
	int64_t connect_ms;         /* 10,000; how long one address may take to accept a connection of ours */
	/* What connections of ours speak below Kafka's protocol, by whose listener they go to; NULL: plain TCP. */
	const struct host_line *line[RK_TO_CONTROLLER + 1];
	struct host_secure *secure; /* looked at for changes while the node runs; NULL: nothing speaks TLS */
	int64_t handshake_ms; /* for the handshake of an accepted connection; rounded up to a multiple of connect_ms */
	int receive_bytes, send_bytes; /* socket buffers; 0: the kernel tunes them, which is faster */
	struct conf *conf;          /* handed to node_start; what may change while running is read from it */
	/* Called on SIGHUP, from the loop: reads the configuration again, calls node_reload. NULL: SIGHUP ends the node. */
	void (*reload)(void *arg, struct node *);
	void *reload_arg;
	/* Called once the listeners are open, from the loop, before the first connection. */
	void (*started)(void *arg, struct host_world *);
	/* Called once, from the loop, when the node first serves clients. It also gets started_arg. */
	void (*ready)(void *arg);
	void *started_arg;
};

/* All TLS of a node (secure.c): of each listener, and of the ways to other nodes' listeners. */
struct host_tls;
struct host_secured {
	struct host_tls *tls;
	const char *name;     /* for people */
	const char *listener; /* whose keys of server.properties hold */
	bool dials, logins;   /* it is for connections of ours; clients log in besides */
	bool between_nodes;   /* nodes connect to each other with it */
	bool refused;         /* its stores have changed, and the new ones are not in use */
	uint64_t stamp;       /* of all texts and files, when they were last read */
	int64_t loaded_ms;    /* when its stores were last replaced */
	int64_t warned_day;
};
enum { HOST_SECURED_MAX = 32 + 2 };
struct host_secure {
	struct host_secured at[HOST_SECURED_MAX];
	struct conf_tls_status status[HOST_SECURED_MAX]; /* of each */
	uint32_t count;
	int64_t look_ms;  /* when files are looked at next */
	uint32_t changes; /* of the configuration, that were looked at */
};

/* What others will make of the certificate that is shown there (own.c). Its subject, as Kafka's rules see it; NULL:
 * there is none. */
char *host_own_subject(const struct host_secured *); /* the caller frees these texts (base/mem.h) */
/* Whether who dials that host finds it in the certificate, which there has to be. */
bool host_own_named(const struct host_secured *, const char *host);
/* Neither of the stores has who issued this subject's certificate, its own or one above it; NULL: they do. */
char *host_own_orphan(const struct host_secured *);

/* The options that a configuration makes, with room for the arrays they point into. */
struct host_settings {
	struct host_secure secure;
	struct host_options options;
	struct host_listen listen[32], http[8], https[8];
	char http_host[8][256], https_host[8][256];
};
/* False: rookery.http.listeners cannot be understood, which was said. The conf must outlive it. */
rk_must_use bool host_settings_of(struct host_settings *, struct conf *);
/* Then, for whoever serves: TLS where the configuration has it. False: a key or a certificate cannot be used, which was
 * said. host_settings_free in any case. */
rk_must_use bool host_settings_secure(struct host_settings *, const struct conf *);
/* Says which listeners' certificates have ended, or will soon; a running node does so itself, once a day. */
void host_secure_warn(struct host_secure *, int64_t wall_ms);
void host_settings_free(struct host_settings *);

/* Runs one node until SIGTERM or SIGINT (or host_quit): listeners are bound, the node starts, the service manager
 * hears when clients are served (notify.c), and other signals do what is meant by them (signal.c). The first signal
 * stops the node cleanly, a second one (half a second later or more) leaves at once. Returns the exit status: 0
 * after a clean stop, else 1; the reason has been said. */
int host_run(const struct host_options *);
/* What the first SIGTERM does; from the loop's thread. */
void host_quit(struct host_world *);
/* The port that listener number i (place in options.listen) got. */
uint16_t host_port(const struct host_world *, uint32_t i);

/* A world without a node and listeners, for programs that only want its files: format, dump-log and the
 * like. NULL when the machine has no memory or descriptors; the reason has been said. */
struct host_world *host_open(const struct host_options *);
struct rk_env *host_env(struct host_world *);
/* One round of the loop: waits at most wait_ms for an event. For tests and one-shot commands. */
void host_round(struct host_world *, int64_t wait_ms);
void host_close(struct host_world *);

/* A file's bytes, which the caller frees (base/mem.h); NULL: errno tells, EFBIG past the maximum. */
enum { HOST_READ_MAX = 256 << 20 };
char *host_read_all(const char *path, size_t *len);

/* An environment variable; NULL if it is unset or empty. */
static inline const char *
host_variable(const char *name)
{
	const char *value = getenv(name);

	return value == NULL || *value == '\0' ? NULL : value;
}

/* The kind of file system, when another machine serves the one that path is on; NULL: it is local, or unknown. */
const char *host_remote_fs(const char *path);

/* Sends the operator's lines to stderr: with time stamp and level, or with <N> levels and no time
 * when stderr is systemd's journal. */
void host_say(enum rk_level least);
#endif
