/* visit.h - the node asks brokers, itself too, in the name of somebody who looks at its page (src/console).
 *
 * A request goes over the brokers' own listener, behind a SaslAuthenticate that vouches for the visitor: "the next
 * request on this connection is this principal's, from this address". A broker takes that from whom it would take an
 * Envelope (CLUSTER_ACTION), for the APIs below alone, and serves the request like any client's: rights, quotas and
 * lines in the log are the visitor's. Apache Kafka's brokers take no such word; their answers count only where nobody
 * has more rights than anybody.
 *
 * An action is a request that changes something. It is sent only after the broker has accepted the user's identity for
 * it, which a broker does only with rookery.page.actions. */
#ifndef NODE_VISIT_H
#define NODE_VISIT_H
#include "src/access/access.h"
#include "src/access/authn/sasl.h"
#include "src/node/client/client.h"

/* What may be asked so; none of it changes anything. */
struct node_visit_api {
	int16_t key, min, max;
};
extern const struct node_visit_api node_visit_apis[];
extern const uint32_t node_visit_apis_count;
/* For a request of one of these APIs: NULL if it only reads, otherwise a literal that says what is allowed. */
const char *node_visit_query_check(int16_t key, const void *req);
/* The actions (visit_action.c). The check returns NULL if the request is one, otherwise a literal that says why not. */
extern const struct node_visit_api node_visit_actions[];
extern const uint32_t node_visit_actions_count;
const char *node_visit_action_check(int16_t key, const void *req);

/* Connections to brokers, each with one request at a time; those that nobody has used for a while are closed. */
struct node_visits;
struct node_visits *node_visits_new(struct node *);
void node_visits_free(struct node_visits *); /* nothing is under way; before node_free */
struct rk_timers *node_visits_timers(struct node_visits *);

struct node_visit {
	/* The asker's. why NULL: res is the answer, and lives until node_visit_end. From the loop. */
	void (*done)(struct node_visit *, const char *why, const void *res, int16_t version);
	bool sent; /* the action may have reached the broker */
	/* visit.c's */
	const struct node_visit_api *action;
	const void *req;
	struct node_visits *all;
	struct node_way *way;
	struct node_ask vouch, ask;
	struct node_kept kept;
	enum rk_err vouched;
	bool nobody; /* the visitor has no name */
};
/* broker -1: this one, or any. req and the arena stay until done. Other than NULL: why it cannot be asked, a literal;
 * done is not called. */
const char *node_visit_ask(struct node_visits *, struct node_visit *, const struct access_who *, int32_t broker,
    const struct node_visit_api *, const void *req, struct rk_arena *);
/* The same for an action. */
const char *node_visit_act(struct node_visits *, struct node_visit *, const struct access_who *, int32_t broker,
    const struct node_visit_api *, const void *req, struct rk_arena *);
/* The same for the broker's node_visit_print_health. res is a struct rk_str that lives only until done returns. It is
 * empty if the broker responds without a report. */
const char *node_visit_probe(struct node_visits *, struct node_visit *, const struct access_who *, int32_t broker,
    struct rk_arena *);
void node_visit_end(struct node_visit *); /* at any time; harmless of one that is all zero */

/* --- visit_cluster.c: this node's own knowledge as JSON. Describe on the cluster is needed for the reasons in the
 * health, and for the brokers' addresses other than those of the given listener and the inter-broker listener. */
void node_visit_print_health(struct node *, const struct access_who *, struct rk_out *);
void node_visit_print_cluster(struct node *, uint32_t listener, const struct access_who *, struct rk_arena *,
    struct rk_out *);
/* True if the user is anonymous and the broker has a listener with authentication. */
struct kp_register_broker_record;
bool node_visit_needs_login(const struct node *, const struct access_who *, const struct kp_register_broker_record *);

/* --- diagnose.c: the doctor that the console runs */
/* Returns NULL if the user has every permission that the doctor's requests use, or else a literal that says what is
 * missing. *transactions: the user also has those of the transactions check. */
const char *node_doctor_authorize(struct node *, const struct access_who *, struct rk_arena *, bool *transactions);
struct node_doctor_connection {
	bool controllers;         /* the addresses are controllers', because no broker is known to be serving */
	const char *addresses;    /* "host:port,..." */
	struct rk_str properties; /* client configs with this node's credentials; empty for PLAINTEXT */
};
/* The result is in the arena. False: no address is known, or the arena is full. */
rk_must_use bool node_doctor_connection(struct node *, struct rk_arena *, struct node_doctor_connection *);

/* --- who a visitor is, by the rules of the listener with that place in the conf */
/* Without a login; subject: of a certificate, or NULL. Held once. NULL: no user, which was said. */
struct access_who *node_visit_who(struct node *, uint32_t listener, const char *subject, const char *peer);
/* What is known of a user's password, for each mechanism that is enabled there; in the arena. */
struct node_secrets {
	struct rk_str plain;              /* null: nothing */
	struct access_scram_key scram[2]; /* SHA-256, SHA-512; iterations 0: nothing */
};
void node_visit_secrets(struct node *, uint32_t listener, struct rk_str user, struct rk_arena *, struct node_secrets *);
/* A token of OAUTHBEARER: the login's user and ends_ms are set, or (false) its why. Its arena is the caller's. */
bool node_visit_token(struct node *, uint32_t listener, struct rk_str token, struct access_login *);
/* A login has ended, for the metrics and the log; why NULL: well. */
void node_visit_login(struct node *, uint32_t listener, enum access_mechanism, const char *peer, struct rk_str user,
    const char *why);
#endif
