/* sharer.h - a member of a share group that reads one topic: the client of the two share consumers.
 *
 * One thread, one request at a time: heartbeats leave from inside cmd_sharer_poll. Brokers that go away, leaders and
 * coordinators that move are followed for as long as it takes, with a line on stderr. Nothing is acquired ahead: what
 * the caller holds is the last poll's. */
#ifndef CMD_SHARER_H
#define CMD_SHARER_H
#include "protocol/batch.h"
#include "src/cmd/client/rd.h"

/* As on the wire; CMD_UNSAID: not yet acknowledged. */
enum cmd_ack { CMD_UNSAID = -1, CMD_GAP, CMD_ACCEPT, CMD_RELEASE, CMD_REJECT, CMD_RENEW };

/* An acquired record; or, with ack CMD_GAP, acquired offsets up to last that have none. */
struct cmd_held {
	struct kp_record record;
	int64_t last;
	int32_t partition;
	int16_t deliveries;
	bool append_time;
	enum cmd_ack ack; /* the caller's to set */
	uint32_t renewals;
};
struct cmd_sharer_part {
	int32_t leader;  /* -1: not known */
	int32_t session; /* the broker whose session has it; -1: none */
	bool mine;
};
struct cmd_sharer_session {
	int32_t node, epoch; /* of the next request; 0: there is no session */
};

struct cmd_sharer {
	/* Set by the caller. */
	const struct cmd_args *a;
	struct rk_str topic;
	/* May be NULL: how it went with so many of one partition, gaps among them. */
	void (*acked)(struct cmd_sharer *, const struct cmd_held *, uint32_t count, enum rk_err, const char *why);

	struct cmd_client c;
	struct cmd_held *held; /* of the last poll: partition by partition, ascending */
	uint32_t helds, held_cap;
	bool failed; /* for good; said */

	struct rk_arena kept; /* the client's list of brokers, which outlives the answers */
	struct rk_str group;
	char member[RK_UUID_TEXT];
	int32_t coordinator, epoch;
	int64_t beat_ms, haste_ms, learn_ms, warned_ms;
	struct rk_uuid id; /* the topic's; zero: not known */
	struct rk_uuid assigned_id;
	int32_t *assigned, assigneds;
	struct cmd_sharer_part *part;
	int32_t parts;
	struct cmd_sharer_session *session;
	uint32_t sessions, session_cap, turn;
	uint32_t in_vain; /* fetches in a row that brought nothing */
};

/* Connects, by Java's properties; group.id and bootstrap.servers are among them. False: said. Closing is needed either
 * way. From here on cmd_rd_stopped tells of signals. */
bool cmd_sharer_open(struct cmd_sharer *, const struct cmd_props *);
/* Commits, then waits for records for about so long. All that is held has to have its ack by then. Records that were
 * renewed come again, before any others. False: none came. */
bool cmd_sharer_poll(struct cmd_sharer *, int64_t wait_ms);
/* Sends the acknowledgements that were set, and waits for the answers. Those records are no longer held, unless
 * renewed; who renews one has set all. */
void cmd_sharer_commit(struct cmd_sharer *);
/* Commits, gives back what has no ack, and leaves the group. */
void cmd_sharer_close(struct cmd_sharer *);

/* --- between sharer.c (the group, the cluster) and sharer_fetch.c (sessions, records) */
/* A request to a broker; false: no answer, and its session is gone. */
bool cmd_sharer_call(struct cmd_sharer *, int32_t node, int16_t key, const void *req, void *res);
void cmd_sharer_lost(struct cmd_sharer *, int32_t node); /* hangs up: the broker releases what was held there */
/* An error in an answer. What may pass makes it look at the cluster again; the rest ends it. */
void cmd_sharer_refused(struct cmd_sharer *, int16_t wire, struct rk_str message);
struct cmd_sharer_session *cmd_sharer_session(struct cmd_sharer *, int32_t node); /* made when missing */
/* One fetch from the leader whose turn it is. False: there is none to ask. */
bool cmd_sharer_fetch(struct cmd_sharer *, int64_t wait_ms);
void cmd_sharer_end(struct cmd_sharer *, struct cmd_sharer_session *);
#endif
