/* broker_in.h - what the files of this node's place in the cluster share (broker.c tells its steps). */
#ifndef NODE_BROKER_IN_H
#define NODE_BROKER_IN_H
#include "protocol/gen/broker_heartbeat.h"
#include "protocol/gen/broker_registration.h"
#include "src/node/client/client.h"
#include "src/node/controller/controller.h"
#include "src/node/inside.h"
#include "src/node/quorum/quorum.h"

enum { AGAIN_MS = 100, SOON_MS = 50, LEAVING_MS = 20 };
enum phase { OUT, ENTERING, CATCHING, STANDING, IN };

struct node_broker {
	struct node *node;
	struct node_errand enter;
	struct node_seen seen;    /* what the image had of this broker when all below seen_at was applied */
	int64_t seen_at;
	int64_t previous_epoch;   /* of a life that lost nothing, or this life's registration before; -1: it may have */
	bool pledged;             /* that is known (pledge.c) */
	int64_t replaced_epoch;   /* of the registration that the image had then; -1: none */
	struct node_log_ends *log_ends;
	enum phase phase;
	bool served;              /* it has been IN in this life */
	struct rk_arena words, reg_words; /* the arrays of what is asked */
	struct node_ask reg, beat;
	struct kp_broker_registration_req reg_req;
	struct kp_broker_heartbeat_req beat_req;
	bool cordoned;            /* this life has said that directories are */
	uint64_t cordon_told;     /* which ones it said last */
	struct rk_timer next;     /* the next heartbeat or registration */
	struct rk_timer give_up;  /* initial.broker.registration.timeout.ms */
	struct rk_timer lease;
	struct rk_timer amend_again;
	bool beat_again;          /* something changed while one was under way */
	int64_t handover_end; /* the metadata log's end when another broker began to shut down */
	bool cut_off;             /* the lease is over */
	int64_t lost_ms;          /* the last contact with a controller before that */
	bool amended;             /* and the registration was told again since the session last lapsed */
	uint32_t file_version;    /* counts the reloads that changed the configuration */
	uint32_t sent_file_version, registered_file_version; /* in the last registration; in the last accepted one */
	struct node_errand proof;
	bool proving;
	int32_t leader;           /* that a heartbeat was sent to */
	int64_t sent_ms, heard_ms; /* the heartbeat under way; the last that was answered, when it was sent */
	int64_t session_end_ms, short_end_ms; /* the lease ends with the earlier one; see src/node/liveness */
	int64_t contact_ms;       /* since when the short lease has held without a break */
	struct rk_say_limit refused;
	/* leaving */
	void (*left)(struct node *);
	struct rk_timer left_soon;
};

/* --- broker.c: the steps */
void node_broker_arm(struct node_broker *, int64_t in_ms);   /* the next heartbeat or registration */
void node_broker_pledge(struct node_broker *, bool asks);    /* before it registers as another incarnation */
/* The logs were checked, and lack something that was promised: it registers once more, as one that lost records. */
rk_must_use bool node_broker_takes_back(struct node_broker *);
rk_must_use bool node_broker_load(struct node_broker *);     /* the logs, once; false: the node has failed */
const struct node_seen *node_broker_own(struct node_broker *); /* this broker, as the image has it */
void node_broker_set_in(struct node_broker *);               /* unfenced: clients are served */

/* --- broker_enter.c: registration */
void node_broker_enter_here(struct node_broker *);           /* this node is the active controller */
void node_broker_enter_there(struct node_broker *);
void node_broker_amend(struct node_broker *);                /* cut off or reloaded, it may have to register anew */
void node_broker_registered(struct node_ask *, enum rk_err, const void *answer, int16_t version); /* of reg */
void node_broker_amend_again(struct rk_timer *, int64_t now_ms);
void node_broker_gave_up(struct rk_timer *, int64_t now_ms);

/* --- broker_beat.c: heartbeats and the lease */
uint64_t node_broker_cordoned(struct node *);                /* which directories are, as one number; 0: none */
void node_broker_say_beat(struct node_broker *, struct kp_broker_heartbeat_req *, struct rk_arena *);
bool node_broker_needless(struct node_broker *);             /* it need not tell itself that it lives */
bool node_broker_in_contact(const struct node_broker *);     /* the lease would hold if the metadata were current */
void node_broker_follow_short_lease(struct node_broker *);   /* after every round of events */
void node_broker_lift(struct node_broker *);                 /* the lease holds again, if it may */
void node_broker_beat_now(struct node_broker *);
void node_broker_stay(struct node_broker *);                 /* the active controller's own broker goes on */
void node_broker_beaten(struct node_ask *, enum rk_err, const void *answer, int16_t version); /* of beat */
void node_broker_next(struct rk_timer *, int64_t now_ms);
void node_broker_lease_over(struct rk_timer *, int64_t now_ms);

/* --- broker_leave.c: controlled shutdown */
void node_broker_leave_done(struct node_broker *);           /* the controllers let it go, or nobody is served */
void node_broker_left_soon(struct rk_timer *, int64_t now_ms);
#endif
