/* gate.h - may one more connection come in, and when: by the numbers and rates of listeners (gate.c), and by the rates
 * of addresses (rates.c).
 *
 * As in Kafka the listeners of controllers and those of brokers know nothing of each other's connections: clients
 * that take all there are do not keep the quorum's nodes from one another. The listener that brokers use among
 * themselves, when there is another one for clients, ignores what holds for the whole broker; a client's
 * connection that was silent longest is closed for what comes in there. */
#ifndef HOST_GATE_H
#define HOST_GATE_H
#include "base/lately.h"
#include "src/config/config.h"
#include "src/host/net/pace.h"
#include "src/node/node.h"

struct host_world;
struct host_listener;

struct host_door { /* a listener, with all its sockets */
	bool own;     /* between brokers: free of the broker's limits */
	uint8_t side; /* of whose connections it is */
	uint64_t conns;
	uint32_t most; /* max.connections, as it is for this listener */
	double rate;   /* max.connection.creation.rate likewise */
	struct host_pace *pace;
	uint64_t accepted, waited_ms;          /* accepting paused for so long, for its rates */
	uint64_t silenced, silenced_ms;        /* connections closed after so long, for their addresses' rates */
	struct rk_rate opening, closing;       /* for the metrics */
};
enum { HOST_BROKER, HOST_CONTROLLER, HOST_SIDES };
struct host_gate {
	struct quota_span windows;
	struct host_door door[CONF_LISTENERS];
	struct host_pace *pace[HOST_SIDES];
	uint32_t conns[HOST_SIDES];
	uint32_t changes; /* of the configuration, that were looked at */
	uint32_t waiting; /* listeners that wait for another connection's end */
};

void host_gate_open(struct host_world *);
void host_gate_free(struct host_world *);
/* 0: the listener may accept one more now. Else when to ask again. */
int64_t host_gate_wait(struct host_listener *);
void host_gate_in(struct host_world *, uint8_t listener);
void host_gate_out(struct host_world *, uint8_t listener);
/* Closes what is more than max.connections, silent ones first. After every round. */
void host_gate_shed(struct host_world *);

/* The connection_creation_rate of addresses. A name counts for its first address; it is looked up on a worker, and
 * looked for again after a while when it cannot be found. */
enum { HOST_ADDRESSES_KEPT = 100000, HOST_SILENCED_MAX = 1024 };
struct host_rates {
	struct node_addresses told; /* what the node calls */
	struct host_world *world;
	struct rk_map limit;        /* by address */
	struct rk_map name;         /* by the name that somebody wrote */
	struct rk_list lost;        /* names without an address, the first to be looked up in front */
	double other;               /* an address without a limit of its own; below 0: none */
	struct rk_map seen;         /* addresses with a limit that came lately */
	struct rk_list latest;      /* the same, the longest silent first */
	bool busy;                  /* a worker looks a name up */
	struct host_silenced {
		int64_t until_ms;
		int fd;
	} silenced[HOST_SILENCED_MAX]; /* accepted, and closed when their time is over */
	uint32_t silent;
};
struct host_rates *host_rates_new(struct host_world *);
void host_rates_free(struct host_world *);
/* One more comes from that address: for how long it is to be silent before it is closed; 0: it is welcome. */
int64_t host_rates_come(struct host_world *, uint8_t side, struct rk_str ip);
/* Takes fd over. */
void host_rates_silence(struct host_world *, int fd, int64_t for_ms);
int64_t host_rates_next_ms(const struct host_world *);
void host_rates_look(struct host_world *); /* what is due */
#endif
