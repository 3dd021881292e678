/* login.h - clients that log in: what a connection of a listener with SASL may send, and whose it is then.
 *
 * serve.c asks before it reads a request and hands over what belongs to a login; everything else is its own. Without a
 * login (c->login NULL) the listener has none, and everybody is User:ANONYMOUS. */
#ifndef NODE_LOGIN_H
#define NODE_LOGIN_H
#include "src/access/authn/sasl.h"
#include "src/node/inside.h"

/* jaas.c: the line with users, or with whom this node is, for a mechanism on the listener of that name: its own
 * key's, else the JAAS file's, from the section LISTENER.KafkaServer (in small letters) or KafkaServer. Null: none. A
 * secret. */
struct rk_str node_jaas(const struct conf *, const char *listener, enum access_mechanism);
/* count.c: a login ended. again: the connection was logged in before; ACCESS_MECHANISMS: by none that is known. */
void node_login_count(struct node *, uint32_t listener, enum access_mechanism, bool again, bool good);
/* bearer.c: whose token that is, for struct access_keeper. */
enum access_turn node_bearer_hear(const struct node_conn *, struct access_login *, struct rk_str token);
/* delegated.c: what SCRAM needs to know of a delegation token's secret; it is the node's, until the next event. False:
 * no memory. */
bool node_token_key(struct node *, enum access_mechanism, struct rk_str id, struct access_scram_key *);
/* A metadata record was applied. If it can end a SCRAM credential or a delegation token, the next turn closes the
 * connections that authenticated with it. */
void node_login_heard(struct node *, int16_t type);
void node_login_turn(struct node *);
/* The connection is new. */
void node_login_open(struct node_conn *);
void node_login_free(struct node_login *); /* NULL is harmless */
/* The next frame is a message of the mechanism, without a request's header (SaslHandshake 0). */
bool node_login_bare(const struct node_login *);
/* Why a request with this head closes the connection, before its body is looked at; NULL: it does not. */
const char *node_login_bars(const struct node_login *, const struct kp_head *, int64_t now_ms);
/* The call belongs to a login, and is being answered; false: it is served like any other. */
bool node_login_takes(struct node_call *);
#endif
