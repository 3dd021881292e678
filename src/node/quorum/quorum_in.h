/* quorum_in.h - what the files of the quorum share; nobody else includes it.
 *
 *	quorum.c        events into raft_step, its orders carried out; the image kept up
 *	quorum_post.c   messages: held until what they tell is durable, sent over links, answers heard
 *	quorum_snap.c   which snapshots there are, and their retention; snapshot.h lists the jobs on them
 *	quorum_wire.c   raft's messages to and from Kafka's structs */
#ifndef NODE_QUORUM_IN_H
#define NODE_QUORUM_IN_H
#include "raft/raft.h"
#include "src/node/inside.h"
#include "src/node/client/client.h"
#include "src/node/quorum/quorum.h"
#include "src/node/quorum/quorum_wire.h"
#include "storage/metadata/mlog.h"

enum { QUORUM_SNAPS_MAX = 64 };

struct quorum_flush { /* one under way; raft hears its mark when it is done */
	struct node *node;
	struct raft_mark mark;
	uint64_t number;
};

struct quorum_snapshot { /* a frozen one, on disk */
	struct raft_snap id;
	int64_t bytes, last_ms; /* last_ms: wall clock of its last record */
	int64_t keep_ms;        /* until then, other nodes may need it or the log after it */
	uint64_t gone;          /* its file goes when this flush is done; 0: it stays */
};

struct quorum_post {
	struct rk_list held;   /* letters in the order raft wrote them; each leaves when its flush is done */
	struct rk_list asked;  /* requests of ours under way */
	struct rk_list called; /* peers' requests that raft has not answered */
	struct rk_list postponed; /* observers' fetches that raft receives again in a later turn */
	int64_t served_bytes;     /* in this turn */
	struct rk_list peers;
	uint64_t calls;
	struct rk_say_limit foreign;
};

struct quorum_watch { /* observations for quorum_status.c */
	struct quorum_contact {
		int32_t id;
		enum node_reach reach;
		int64_t at_ms;
	} contact[RAFT_VOTERS_MAX]; /* the result of the last request to each voter, by its place in the voter set */
	int64_t leader_ms;     /* when this node last led, or fetched from the leader; 0: never */
	int64_t current_ms;    /* the same, with an image that had reached needed_offset */
	int64_t needed_offset; /* the leader's high watermark when contact was last restored; -1: not known yet */
	int64_t flush_ms;      /* the last progress of the flushes in progress */
};

struct quorum_events { /* quorum_events.c */
	int32_t leader;        /* the last one that worked; -1: none since the start */
	const char *why_lost;  /* NULL: it still leads, or the reason is unknown */
	int64_t voters_offset; /* of the last committed voter set */
	uint64_t voters_hash;  /* of its IDs; 0: none was committed yet */
	bool abstains;
};

struct node_quorum {
	struct node *node;
	struct raft raft;
	struct raft_todo todo;
	struct st_mlog *log;
	struct rk_timer timer;
	struct node_wire wire;
	struct quorum_post post;
	struct quorum_watch watch;
	int64_t applied, high;      /* the image has all below applied, and may have all below high */
	bool applying;
	int64_t trimmed_end;        /* of the last batch that this process has trimmed from the log */
	uint32_t trimmed_crc;
	int64_t turn_bytes;         /* the cost of what this turn has applied */
	bool apply_paused;          /* they have reached their limit */
	struct rk_str slice;        /* the bytes of the answer that is being heard */
	int64_t slice_total;        /* the size of the snapshot that they belong to */
	struct raft_snap jump;      /* the image starts over from this snapshot when it is durable; end 0: no */
	uint64_t jump_flush;
	int64_t load_ms;            /* the latest step of a load; 0: none */
	uint64_t flushes, flushed;  /* begun; done */
	uint64_t need;              /* messages wait for this flush */
	bool flush_wanted, snapshot_wanted, began;
	bool closing;               /* the last flush is begun: what is staged from now on is not kept, and not told */
	/* snapshots */
	struct quorum_snapshot snap[QUORUM_SNAPS_MAX]; /* ascending */
	uint32_t snaps;
	uint64_t bytes_since;       /* appended since the last one became due */
	int64_t due_offset;         /* the end of the log at that time: the snapshot waits for these records */
	uint64_t bytes_in, records_in; /* taken in since the start */
	int64_t snapshot_ms;        /* when it was made, or the start */
	int64_t retain_ms;          /* when retention looks again at what it kept for other nodes; 0: it kept nothing */
	struct snapshot_job *writing, *verifying, *download, *installing, *loading; /* NULL: none */
	uint32_t downloads;         /* numbers their files */
	int64_t download_end;       /* the highest end offset among them */
	struct quorum_damage {      /* a follower needs a snapshot or a batch that cannot be read */
		bool found;
		int64_t since_ms;
		struct rk_say_limit supplied, received;
	} damage;
	/* where bootstrap server i is */
	struct conf_voter bootstrap[RAFT_BOOTSTRAPS_MAX];
	uint32_t bootstraps;
	struct quorum_moved { /* voters whose address in the metadata log is replaced (quorum_moved.c) */
		int32_t id;
		struct raft_end former;
	} moved[RAFT_VOTERS_MAX];
	uint32_t moves;
	struct quorum_route { /* which of the leader's two addresses is used (quorum_address.c) */
		int32_t epoch;
		bool use_listed;          /* the voter set's, not the announced one */
		bool tried, worked;       /* a fetch has ended in this epoch; the last one reached the leader */
	} route;
	/* what the rest of the node was last told */
	int32_t told_leader, told_epoch;
	int32_t stored_leader, stored_epoch; /* as read from the log at startup */
	enum raft_role told_role;
	struct quorum_events events;
	/* for the metrics */
	uint64_t appended;          /* those of records_in that were this leader's own */
	struct rk_rate append_rate, fetch_rate;
	struct node_traffic traffic;
	int64_t applied_ms;         /* wall clock of the last record that came from the log; 0: none has */
	int64_t leaderless_ms;      /* since when no leader is known, while none is */
	struct rk_times elections;
	/* UpdateFeatures */
	struct meta_quorum meta;
	int16_t upgrade_to;         /* kraft.version; -1: nobody asks for another */
	/* stopping */
	rk_done *stopped;
	void *stopped_arg;
	bool stopping;
	char folder[PATH_MAX];
};

/* quorum.c */
void node_quorum_step(struct node *, struct raft_event *);

enum api_fate node_quorum_describe(struct node *, struct api_call *, const void *req, void *res);

/* quorum_why.c: the words beside the error of an answer to AddRaftVoter or RemoveRaftVoter */
void node_quorum_why(const struct node_quorum *, const struct raft_msg *, const void *req, void *res,
    struct rk_arena *);

/* quorum_status.c */
void node_quorum_note_contact(struct node *, int32_t peer, bool responded); /* peer: as raft_msg.to */
void node_quorum_note_step(struct node *, const struct raft_event *);       /* after raft_step */

/* quorum_events.c */
void node_quorum_observe(struct node *, bool leader_changed); /* after each step */

/* quorum_post.c */
/* For the log: the last failure of a connection to this peer, or to a bootstrap server with that address. */
const char *node_post_failure(const struct node *, int32_t id, const char *address);
void node_post_init(struct node *);
void node_post_write(struct node *, const struct raft_msg *); /* puts a message of the todo with the held ones */
void node_post_resume(struct node *);                         /* postponed fetches, as far as the turn allows */
bool node_post_send(struct node *);                           /* those that may leave; true: something left */
void node_post_free(struct node *);

/* quorum_snap.c */
void node_snap_find(struct node *);    /* at start: which there are */
void node_snap_turn(struct node *);    /* at the end of a turn: starts the jobs that are due */
void node_snap_flushed(struct node *); /* what is durable now lets older files go */
void node_snap_stop(struct node *);    /* when closing: removes the files of unfinished jobs */
void node_snap_free(struct node *);

/* snapshot_write.c */
void node_snap_replace(struct node *); /* a new snapshot is to replace all others, and the log before it */

/* snapshot_serve.c */
/* For a SNAPSHOT response: reads its bytes, and sets size or err. False: the file is being verified, and the message
 * will be passed to node_post_write again. */
bool node_snap_read(struct node *, struct raft_msg *, struct rk_arena *, struct rk_str *bytes);

/* snapshot_download.c */
void node_snap_keep(struct node *, const struct raft_todo *, struct rk_str slice);

/* snapshot_load.c */
bool node_snap_load(struct node *, struct raft_snap); /* at start: the image starts over. Blocks */

/* --- quorum_address.c */
/* Settles this node's advertised address, given the voter sets. False: the node must not start, which is logged. */
bool node_address_choose(struct node *, const struct raft_start *);
/* Where to contact a node for which raft has these endpoints; NULL: unknown. */
const struct raft_end *node_address_of(const struct node_quorum *, int32_t id, const struct raft_ends *);
/* After a fetch that was sent in this epoch, to the voter set's address if listed. True: it failed, but
 * the leader's other address has not been tried. */
bool node_address_note_fetch(struct node_quorum *, int32_t id, int32_t epoch, bool listed, bool reached);
/* After a request to a voter. failure says what is wrong with the address; NULL: the voter has responded. */
void node_address_note_result(struct node *, int32_t id, const char *address, const char *failure);
void node_address_note_running(struct node *, int32_t id); /* a message from that node has arrived */

/* --- quorum_moved.c */
void node_moved_begin(struct node *); /* after raft_init */
/* Where to contact a voter: at the known address, which may be NULL, or at one that is written to the last argument. */
const struct raft_end *node_moved_address(const struct node *, int32_t id, const struct raft_end *known,
    struct raft_end *);
#endif
