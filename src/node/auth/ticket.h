/* ticket.h - logins by Kerberos (GSSAPI): whose keys a listener has, what its clients are called, and the steps of an
 * exchange, which the world takes (base/gss.h) and a login waits for. */
#ifndef NODE_TICKET_H
#define NODE_TICKET_H
#include "src/access/authn/sasl.h"
#include "src/node/inside.h"

/* Reads the rules for users' names of all listeners that Kerberos's clients come to. False: a rule is wrong, or there
 * is no key, which was said. */
rk_must_use bool node_tickets_open(struct node *);
void node_tickets_close(struct node *);

struct node_ticket;
/* Of a client (host NULL), or for a login of ours at that host. woken is called whenever a turn that had to WAIT is to
 * be asked for again; it is the caller's last chance to have it. NULL: it cannot be; *why is a literal. */
struct node_ticket *node_ticket_new(struct node *, const char *listener, const char *host, void (*woken)(void *arg),
    void *arg, const char **why);
/* WAIT: the message is taken; what is given with the next turn is not looked at. The answer and what the turn points to
 * live until the turn after it. */
enum access_turn node_ticket_turn(struct node_ticket *, struct rk_str message, const struct rk_gss_said **);
void node_ticket_free(struct node_ticket *); /* NULL is harmless */
/* The user's name of a client whose login passed; null: it has none. */
struct rk_str node_ticket_user(struct node *, uint32_t listener, const struct rk_gss_said *, struct rk_arena *);
#endif
