/* node.h - one node: the layers put together behind one loop of events.
 *
 * The world (src/host or tests/sim) creates a node, feeds it events from one thread, and carries out
 * what the node asks of struct rk_env. A node never knows which world it is in. */
#ifndef NODE_H
#define NODE_H
#include "base/env.h"

struct conf;
struct node;

/* Reads the directories, opens the metadata, recovers what was not closed cleanly, takes part in the
 * quorum. May wait for disks. On an error the reason and the way out has been said (base/say.h) and
 * *out is NULL. The conf stays the caller's and must outlive the node. */
rk_must_use enum rk_err node_start(struct rk_env *, struct conf *, struct node **out);
/* True once clients may be served: a leader is known, this broker is registered and unfenced. */
bool node_ready(const struct node *);
/* Why clients cannot be served, for people; NULL: they can. */
const char *node_why(const struct node *);
/* True while what is missing is other nodes: no leader of the quorum is known. */
bool node_waits(const struct node *);
/* True when it cannot go on (said in the log): the world stops it and ends with an error. */
bool node_failed(const struct node *);

/* A connection was accepted on this listener (index in conf's listeners): answers by rk_conn_*. */
void node_opened(struct node *, struct rk_conn *, uint32_t listener);
/* A whole frame without its size. The memory, from rk_mem_try, is the node's from here; it is freed when
 * the answer has left. */
void node_frame(struct node *, struct rk_conn *, void *frame, uint32_t len);
/* Validates the batches of a Produce request ahead of node_frame, on any thread. True: the frame is reallocated with
 * the results after its end, and the connection's frame_verified must tell node_frame so. With NODE_PRESCAN_ROOM spare
 * bytes, a frame with a few batches does not move. The budget may be NULL. */
enum { NODE_PRESCAN_ROOM = 256 };
bool node_prescan(uint8_t **frame, uint32_t len, bool decompress, struct rk_budget *);
/* One rk_conn_send's pieces have all left. */
void node_sent(struct node *, struct rk_conn *);
/* Bytes of the memory budget that the requests and responses of an accepted connection hold. */
int64_t node_budget_held(const struct rk_conn *);
/* A connection made with rk_conn_open is open now. */
void node_reached(struct node *, struct rk_conn *);
/* The connection is closed, or (one of ours) could not be opened; the node forgets it before this returns. */
void node_gone(struct node *, struct rk_conn *);

/* Time has come (rk_env's wake). */
void node_tick(struct node *, int64_t now_ms);
/* The end of one batch of events: what was gathered for it (group commit, wake-ups) starts now. The
 * world calls it after every round of events, before it waits. */
void node_flush(struct node *);
/* When node_flush has a log line to write, even if nothing else happens; INT64_MAX: never. This is not a timer, so that
 * logging does not change the simulator's schedule. */
int64_t node_events_due_ms(const struct node *);

/* Begins a clean stop: the broker's leaderships go to others first, while clients are still served (some seconds at
 * most); then no new requests, logs synced and closed, the clean-shutdown marker written.
 * done comes from the loop; then node_free. */
void node_stop(struct node *, rk_done *done, void *arg);
/* Frees everything without writing a byte: after a stop, or as a crash would leave the disk. */
void node_free(struct node *);

/* What the world knows of tokens for logins by OAUTHBEARER (src/host/auth/tokens.c). None of it waits. */
struct rk_jwks;
struct node_tokens {
	/* The keys that sign the tokens of a listener's clients. NULL: there are none, *why tells; *comes: they are on their
	 * way. Good until the next event. */
	const struct rk_jwks *(*keys)(struct node_tokens *, uint32_t listener, bool *comes, const char **why);
	/* A token names a key that is not among them. True: they are being asked for anew. */
	bool (*missed)(struct node_tokens *, uint32_t listener);
	/* This node's own, for controllers or brokers, and whose it is. Null: there is none, *why tells. */
	struct rk_str (*own)(struct node_tokens *, bool controllers, struct rk_str *user, const char **why);
};
/* Until then no token is good, and this node has none. It must outlive the node. */
void node_tokens(struct node *, struct node_tokens *);

/* A host that is looked for: name lives until done is called. */
struct node_host {
	struct rk_str name;
	void (*done)(struct node_host *, bool there);
};
/* Who keeps the limits of addresses: the connection_creation_rate of quotas for the entity `ip`. None of it waits. */
struct node_addresses {
	/* Connections a second that this host (an address, or a name as somebody wrote it) may open; null: those that have
	 * no limit of their own. Below 0: there is no such limit any more. */
	void (*rate)(struct node_addresses *, struct rk_str host, double rate);
	void (*forget)(struct node_addresses *); /* all of them: they come anew */
	/* Whether there is such a host; host->done hears it, unless the node has gone before. NULL: nobody looks. */
	void (*find)(struct node_addresses *, struct node_host *host);
};
/* From now on it hears of each, beginning with those there are. It must outlive the node. */
void node_addresses(struct node *, struct node_addresses *);

/* Whether clients could log in by Kerberos where they are to; false: why not was said. Waits: for tests of a
 * configuration. */
rk_must_use bool node_tickets_look(struct rk_env *, const struct conf *);
/* The configuration file was read again: takes over what may change while running. */
void node_reload(struct node *, const struct conf *fresh);

/* Fills in a further part of a scrape (base/sheet.h), for about half a millisecond. True: there is more; events may
 * come before the next call, or it may never come. */
struct rk_sheet;
bool node_metrics(struct node *, struct rk_sheet *);
#endif
