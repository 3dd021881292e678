/* share.h - what the files of src/node that serve share groups have in common (src/coord/share/share.h: the world).
 *
 * share_ask.c takes an ask to its coordinator, share_letter.c over the wire when that is another broker; share_post.c
 * takes dead letters to their topic. Nothing of it is there before the first ask or post. */
#ifndef NODE_SHARE_H
#define NODE_SHARE_H
#include "src/coord/share/share_state.h"
#include "src/node/senders/txn.h"

enum { NODE_SHARE_PATIENCE_MS = 30000, NODE_SHARE_ARENA = 64 << 20 };

struct node_share {
	struct node *node;
	struct rk_map trips;     /* by key */
	struct rk_list by_age;   /* of the trips that somebody waits for */
	struct rk_list due;      /* to be sent off, or answered here and to be told */
	struct rk_map unsent;    /* letters, by broker, API and group */
	struct rk_list dests, parcels;
	struct rk_timer turn, look;
	bool woken;              /* the next turn has something to do */
	struct rk_say_limit lost;
};

struct node_share_dest { /* another broker */
	struct rk_list link;
	int32_t id;
	struct node_link *state, *dead; /* for asks, for posts; NULL: none yet */
	struct rk_list unsent, sent;    /* letters */
	uint32_t flying;
};

struct node_trip { /* an ask on its way */
	struct rk_node node;
	struct rk_list age, at;            /* at: in due, or in its letter */
	struct node_share *share;
	struct coord_share_ask *ask;       /* NULL: taken back when it was sent already; it only holds up those behind it */
	struct node_trip *before, *behind; /* of the same key: only the first is under way */
	bool ordered;                      /* it has a place among those: all but summaries */
	struct node_letter *letter;
	bool sent, decided;                /* its letter is on the wire; job has its answer, or will */
	struct coord_share_key key;        /* its group is the beginning of name */
	struct rk_str name;
	int64_t until_ms;
	int32_t pause_ms;
	struct rk_timer pause;
	struct coord_share_job job;
	struct rk_arena arena;
};

/* --- share.c */
void node_share_wake(struct node_share *); /* there is something for the next turn, and to be looked after */
struct node_share_dest *node_share_dest(struct node_share *, int32_t id);
int32_t node_share_leader(struct node *, struct core_topic *, int32_t partition); /* -1: nobody */
int64_t node_share_again(struct node *, int32_t *pause_ms); /* when to try next: each pause is longer */

/* --- share_ask.c */
void node_trip_begin(struct node_share *, struct coord_share_ask *);
void node_trip_forget(struct coord_share_ask *);
struct node_trip *node_trip_in(struct node_share *, const struct node_letter *, const struct coord_share_key *);
/* What its coordinator said, or RK_NETWORK_EXCEPTION: it ends, or is tried again. It is in no letter then. */
void node_trip_heard(struct node_trip *, enum rk_err, struct rk_str message, const struct coord_share_state *);
void node_trips_turn(struct node_share *);
void node_trips_expire(struct node_share *, int64_t now_ms);
void node_trips_free(struct node_share *); /* after the letters */

/* --- share_letter.c */
void node_letter_put(struct node_share_dest *, struct node_trip *);
void node_letters_send(struct node_share *, struct node_share_dest *);
void node_letters_free(struct node_share_dest *);

/* --- share_post.c */
void node_parcel_begin(struct node_share *, struct coord_share_post *);
void node_parcel_forget(struct coord_share_post *);
void node_parcels_free(struct node_share *);
#endif
