/* guest.h - this node logs in to another, on a new connection of its own, or again when its session there is to end.
 *
 * As whom is in the configuration of the listener that it goes to: the mechanism in
 * sasl.mechanism.inter.broker.protocol or sasl.mechanism.controller.protocol, username and password in the JAAS line
 * of that mechanism. peer.c sends what is said here, and brings the answers. */
#ifndef NODE_GUEST_H
#define NODE_GUEST_H
#include "src/access/authn/sasl.h"
#include "src/node/inside.h"

struct node_guest;
/* NULL: nobody logs in there. woken is called when what a turn had to WAIT for is there. */
struct node_guest *node_guest_new(struct node *, enum rk_to, void (*woken)(void *arg), void *arg);
/* The same with a mirror's mechanism and credentials. Failures are not logged. */
struct node_remote;
struct node_guest *node_guest_new_remote(struct node_remote *, void (*woken)(void *arg), void *arg);
/* Why authentication to another cluster failed. NULL if it has not, or if the guest is NULL. */
const char *node_guest_error(const struct node_guest *);
void node_guest_free(struct node_guest *); /* NULL is harmless */

struct node_guest_says {
	int16_t key; /* MORE: the request; it stays until the next turn */
	const void *req;
	const char *why; /* REFUSED: a literal; more of it was said */
};
/* The next turn: res is the answer to the request before; NULL begins. address is for people. */
enum access_turn node_guest_turn(struct node_guest *, const void *res, const char *address, struct node_guest_says *);
/* After WAIT, when it was woken. */
enum access_turn node_guest_again(struct node_guest *, const char *address, struct node_guest_says *);
/* After PASSED: how long the session lasts; 0: for ever. */
int64_t node_guest_life_ms(const struct node_guest *);
#endif
