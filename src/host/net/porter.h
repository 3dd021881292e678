/* porter.h - threads that move bytes for the core (num.network.threads).
 *
 * A busy core *lends* connections to *porters*. A porter is a loop with a small world of its own, in which conn.c and
 * send.c serve a *twin* of each connection: the twin has the socket, the line's state and what has come of the next
 * frame. The connection itself stays in the core's world with its queue of answers, and the node sees no difference.
 *
 * A porter does the ordinary only. At the end of a stream, a frame of a wrong size, a cold page or any error it stops
 * serving that connection and says so; the core calls it back, and finds the same. Calling back is the one way in which
 * a loan ends: after HOST_RECALL the core says nothing of it, after HOST_BACK the porter.
 *
 * What both threads read: the pieces of an answer, their bytes and their files' descriptors, which the core keeps as
 * they are until it hears that they have left. */
#ifndef HOST_PORTER_H
#define HOST_PORTER_H
#include "src/host/net/ring.h"
#include "src/host/world.h"

enum host_word {
	/* to a porter */
	HOST_LEND,
	HOST_SEND,       /* with count pieces */
	HOST_READ_ON,    /* the node has had the LAST_FRAME */
	HOST_RECALL,
	HOST_PING,       /* comes back as it is */
	HOST_QUIT,
	/* to the core */
	HOST_FRAME,      /* with count bytes */
	HOST_LAST_FRAME, /* the same, and it has read far enough ahead */
	HOST_SENT,       /* count answers */
	HOST_STOPPED,
	HOST_BACK,
};

struct host_porter {
	struct host_ring to, from;
	atomic_bool timed; /* as in the core's rk_env */
	_Atomic uint64_t relay; /* a bit for each porter of the crew that it is to wake for the core */
	const struct host_crew *crew;
	bool decompresses; /* rookery.validate.compressed.batches */
	/* the core's */
	pthread_t thread;
	struct event heard;
	uint32_t loans;
	bool pinged;       /* and has not answered */
	int64_t waited_ms; /* for that, while the core ran */
	bool silent;       /* for so long that it was said */
	/* its own, while it runs */
	struct host_world world;
	struct event told;
};

struct host_loan {
	struct host_conn *twin; /* the porter's from LEND to BACK, as the next two */
	uint32_t frames, bytes; /* read ahead */
	struct host_conn *conn; /* the core's, as all below */
	struct host_porter *porter;
	struct rk_list in;      /* in the crew's loans */
	uint32_t counted;       /* bytes of its next frames that the core had received itself */
	bool recalled, used;    /* used: since the crew last looked */
};

struct host_frame { /* a porter read it, and the node is not ready for it */
	struct host_frame *next;
	uint8_t *bytes;
	uint32_t len;
	bool last, verified;
};

/* --- porter.c */
struct host_porter *host_porter_start(struct host_world *core, uint32_t number); /* NULL: it cannot be had now */
void host_porters_end(struct host_crew *);                                        /* none has a loan. Waits */
/* On its thread, of a twin. */
void host_porter_frame(struct host_conn *, uint8_t *frame, uint32_t len);
void host_porter_sent(struct host_conn *, uint32_t answers);

/* --- loan.c, on the core's */
void host_loan_begin(struct host_conn *, struct host_porter *); /* it has nothing to send, and no frame waits */
void host_loan_send(struct host_conn *, struct host_send *);    /* the last of its queue */
void host_loan_read_on(struct host_conn *);
void host_loan_recall(struct host_conn *);                      /* harmless when it is not lent */
void host_loans_hear(struct host_porter *);                     /* all that it has said */

/* --- free.c */
void host_frame_free(struct rk_env *, void *frame, uint32_t len);
void host_frees_start(struct host_world *); /* of the frames that wait for a full batch */

/* --- crew.c: how many there are, and who is lent when */
void host_crew_open(struct host_world *);
void host_crew_offer(struct host_conn *, uint32_t len); /* it has a frame for the node: it may be lent now */
void host_crew_hear(struct host_world *);  /* before a pass */
void host_crew_wake(struct host_world *);  /* after one */
bool host_crew_sleep(struct host_world *); /* false: there is something to hear */
int64_t host_crew_next_ms(const struct host_world *);
void host_crew_end(struct host_world *);   /* every connection is dead: waits for those that are lent */
#endif
