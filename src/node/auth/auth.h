/* auth.h - authentication without a connection: principal mapping, credentials, tokens, Kerberos and counters.
 *
 * Both sides of SASL use it: the server in request/login.c and the client in client/guest.c. */
#ifndef NODE_AUTH_H
#define NODE_AUTH_H
#include "base/gss.h"
#include "src/access/access.h"
#include "src/access/authn/sasl.h"
#include "src/config/config.h"
#include "src/node/node.h"

struct rk_out;

/* --- who a new connection is (who.c) */
bool node_who_open(struct node *); /* false: a rule for names is wrong, which was said */
/* Replaces *subjects with the rules of one listener, or with NULL if it needs none. False: why tells. */
struct access_subjects;
bool node_who_read(const struct conf *, uint32_t listener, struct access_subjects **subjects, char *why, size_t size);
void node_who_close(struct node *);
/* Held once. NULL: its certificate makes no user here, which was said; it is not to be served. */
struct access_who *node_who(struct node *, const struct rk_conn *, uint32_t listener);
struct access_who *node_who_of(struct node *, const char *subject, const char *peer, uint32_t listener); /* the same */

/* --- jaas.c: the line with users, or with whom this node is, for a mechanism on the listener of that name: its own
 * key's, else the JAAS file's, from the section LISTENER.KafkaServer (in small letters) or KafkaServer. Null: none. A
 * secret. */
struct rk_str node_jaas(const struct conf *, const char *listener, enum access_mechanism);

/* --- bearer.c: validates an OAUTHBEARER token by the configs of a listener, for struct access_keeper. */
enum access_turn node_bearer_hear(struct node *, uint32_t listener, struct access_login *, struct rk_str token);

/* --- delegated.c: the SCRAM key of a delegation token, valid until the next event. False: no memory. */
bool node_token_key(struct node *, enum access_mechanism, struct rk_str id, struct access_scram_key *);
void node_delegated_free(struct node *);

/* --- ticket.c: Kerberos (GSSAPI). The environment runs each step of an exchange (base/gss.h). */
/* Reads the rules for users' names of all listeners that Kerberos's clients come to. False: a rule is wrong, or there
 * is no key, which was said. */
rk_must_use bool node_tickets_open(struct node *);
struct access_locals;
bool node_tickets_read(struct rk_env *, const struct conf *, uint32_t listener, struct access_locals **, char *why,
    size_t size); /* as node_who_read; it also looks for the key */
void node_tickets_close(struct node *);

struct node_ticket;
/* Of a client (host NULL), or for a login of ours at that host. woken is called whenever a turn that had to WAIT is to
 * be asked for again; it is the caller's last chance to have it. NULL: it cannot be; *why is a literal. */
struct node_ticket *node_ticket_new(struct node *, const char *listener, const char *host, void (*woken)(void *arg),
    void *arg, const char **why);
/* The same for a mirror's source, with the mirror's keytab only. */
struct conf_mirror;
struct node_ticket *node_ticket_new_remote(struct node *, const struct conf_mirror *, const char *host,
    void (*woken)(void *arg), void *arg, const char **why);
/* WAIT: the message is taken; what is given with the next turn is not looked at. The answer and what the turn points to
 * live until the turn after it. */
enum access_turn node_ticket_turn(struct node_ticket *, struct rk_str message, const struct rk_gss_said **);
void node_ticket_free(struct node_ticket *); /* NULL is harmless */
/* The user's name of a client whose login passed; null: it has none. */
struct rk_str node_ticket_user(struct node *, uint32_t listener, const struct rk_gss_said *, struct rk_arena *);

/* --- count.c: authentication and authorization counters */
/* A login ended. again: the connection was logged in before; ACCESS_MECHANISMS: by none that is known. */
void node_login_count(struct node *, uint32_t listener, enum access_mechanism, bool again, bool good);
void node_count_metrics(struct node *, struct rk_out *, struct rk_arena *);
void node_count_turn(struct node *); /* after every round of events: tells how many lines were held back */
void node_count_free(struct node *);
#endif
