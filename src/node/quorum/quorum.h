/* quorum.h - the metadata quorum: drives raft, the metadata log and the metadata image. */
#ifndef NODE_QUORUM_H
#define NODE_QUORUM_H
#include "src/api/api.h"
#include "src/node/quorum/log_open.h"
#include "src/node/quorum/takeover.h"
#include "src/node/quorum/voters.h"

struct node;
struct rk_cluster_row;
struct rk_node_row;

/* The quorum's only way to call the folders above it (node->quorum_listener), like Kafka's RaftClient.Listener. */
struct node_quorum_listener {
	/* A committed record is in the image. The first argument is the node. */
	void (*on_record)(void *node, int16_t type, int16_t version, const void *record, int64_t offset);
	void (*on_snapshot)(struct node *);      /* the image was replaced by a snapshot */
	void (*on_leader_change)(struct node *); /* another leader, or none */
	void (*on_resign)(struct node *);        /* this node no longer leads */
	/* The active controller applies the batch that it appended itself. Does that batch begin at offset? */
	bool (*owns_batch)(const struct node *, int64_t offset);
	/* If the high watermark covers that batch, applies it and advances *applied. */
	void (*commit_batch)(struct node *, int64_t high, int64_t *applied);
	bool (*has_batch)(const struct node *); /* such a batch is not committed yet */
	void (*next_batch)(struct node *);      /* the controller may append another one */
};

/* --- image.c: the metadata image */
struct node_seen { /* a broker, as the image has it */
	int64_t epoch; /* -1: it is not registered */
	bool fenced;
	struct rk_uuid incarnation;
};
rk_must_use bool node_image_open(struct node *);
void node_image_free(struct node *);
/* Writes the path of __cluster_metadata-0. False: it is too long, which has been logged. */
rk_must_use bool node_metadata_folder(const struct node *, char folder[PATH_MAX]);
struct node_seen node_broker_seen(struct node *, int32_t id);
int16_t node_metadata_version(struct node *); /* 0: the image is empty */

/* --- quorum.c, quorum_post.c: raft and the metadata log, driven */
enum api_fate node_post_asked(struct api_call *, const void *req, void *res); /* of api_node */
rk_must_use bool node_quorum_open(struct node *);
bool node_leads(const struct node *);                         /* raft says so; the image may lag */
/* The image has everything that the leader had committed at this node's first contact with it. */
bool node_caught_up(struct node *);
bool node_quorum_leads(const struct node *);                  /* leads, and the image has all of the log */
/* The quorum's leader and where its controller listens; false: not known. host is valid until the next event. */
bool node_quorum_leader(const struct node *, int32_t *id, const char **host, uint16_t *port);
int32_t node_quorum_epoch(const struct node *);
int64_t node_quorum_applied(const struct node *);             /* the image has all below */
/* Applied batches from the offset on, or from the log's start if that is later. Empty: there are none. */
struct rk_str node_quorum_read(const struct node *, int64_t offset, uint32_t max_bytes, struct rk_arena *);
/* The CRC of the applied batch before the offset, which covers the batch's timestamp. 0: unknown. */
uint32_t node_quorum_crc_before(const struct node *, int64_t offset);
int64_t node_quorum_end(const struct node *);
bool node_quorum_led(const struct node *); /* a leader is known, and not only remembered from before the start */
void node_quorum_append(struct node *, struct rk_str batch);  /* as the leader */
struct meta_quorum *node_quorum_meta(struct node *);          /* for a plan: its kraft.version, and how to raise it */
void node_quorum_leader_silent(struct node *, int32_t epoch); /* the leader of that epoch has stopped pinging */
void node_quorum_hint(struct node *, int32_t epoch, int32_t leader); /* a voter knows that leader, or -1 */
void node_quorum_flush(struct node *);                        /* starts what was staged */
void node_quorum_stop(struct node *, rk_done *done, void *arg); /* done: all staged is durable */
void node_quorum_free(struct node *);

/* --- quorum_status.c: the quorum as this node sees it */
enum { NODE_VOTERS_MAX = 15 };
enum node_reach { NODE_REACH_UNKNOWN, NODE_REACHABLE, NODE_UNREACHABLE };
struct node_quorum_status {
	int32_t leader;             /* -1: none has responded within controller.quorum.fetch.timeout.ms */
	uint32_t voters, reachable; /* reachable includes this node if it is a voter */
	struct {
		int32_t id;
		enum node_reach reach;
	} voter[NODE_VOTERS_MAX];
	bool stale;       /* no leader is known, or the image has not caught up since the last such period */
	int64_t stale_ms; /* for how long */
	int64_t flush_ms; /* how long the metadata log has been waiting for its disk; 0: it is not */
};
struct node_quorum_status node_quorum_status(const struct node *);

struct node_voter_address {
	int32_t id;
	uint16_t port;
	const char *host; /* NULL: not known. Valid until the next event */
};
uint32_t node_quorum_voters(const struct node *, struct node_voter_address[NODE_VOTERS_MAX]); /* returns their number */

/* --- quorum_disk.c: the disk of the metadata log */
int32_t node_quorum_public_leader(const struct node *); /* the one that other nodes may learn of, or -1 */
bool node_quorum_awaits_disk(const struct node *, uint64_t *flushes_done);
bool node_quorum_abstains(const struct node *);
/* With either flag, this node resigns and starts no election. While hung, it follows the leader in memory. */
void node_quorum_set_disk(struct node *, bool full, bool hung);

/* --- quorum_events.c: for the log */
int64_t node_quorum_contact_ms(const struct node *);       /* when this node last led or heard the leader; 0: never */
int64_t node_quorum_unfinished_write(const struct node *); /* since when a write is in progress; -1: none is */
bool node_quorum_stopping(const struct node *);
/* Writes "1 of 3 voters is reachable ...", with the address and the failure of each other voter. */
void node_quorum_describe_reach(const struct node *, char *to, size_t size);

/* --- snapshot_load.c */
bool node_quorum_loading(const struct node *, int64_t since_ms); /* a load has made progress since then */

/* --- quorum_metrics.c */
void node_quorum_metrics(struct node *, struct rk_node_row *);                /* sets the quorum's fields */
void node_quorum_voter_metrics(const struct node *, struct rk_cluster_row *); /* likewise; on the leader only */
const char *node_quorum_role(const struct node *);
double node_quorum_lag_ms(const struct node *); /* age of the last applied record; 0 on the leader; or RK_NONE */
/* There has been no leader for a while. Opens a problem if this voter's new address may be the cause. */
void node_quorum_note_leaderless(struct node *);
#endif
