/* succession.h - the one check of a node's key and trust stores: at the start, on a reload and for dynamic configs.
 *
 * New stores must not have a flaw that the current ones lack. A setup that works in spite of a flaw can therefore still
 * be renewed, and an expired certificate does not block a new trust store.
 *
 * Peers know a node by its subject, its names and its issuer, so new stores must also continue those. That rule
 * protects only what works: it is waived for a certificate that cures a flaw, or if the current ones are not proven.
 *
 * A certificate is replaced everywhere on the node, or nowhere. */
#ifndef HOST_SUCCESSION_H
#define HOST_SUCCESSION_H
#include "src/host/tls/tls.h"

enum host_flaw {
	HOST_EXPIRED,
	HOST_NOT_YET_VALID,
	HOST_OUTDATED_CHAIN,
	HOST_WRONG_USAGE,
	HOST_UNTRUSTED,    /* between nodes only: the trust store does not accept the node's own certificate */
	HOST_WRONG_NAME,
	HOST_NO_HANDSHAKE, /* the node cannot connect to its own listener, for one of those reasons or any other */
	HOST_NO_FLAW
};

/* Of the stores in use. why describes the flaw. */
bool host_has_flaw(const struct host_secure *, const struct host_secured *, const struct conf *, enum host_flaw,
    char why[HOST_TLS_CAUSE]);
enum host_flaw host_first_flaw(const struct host_secure *, const struct host_secured *, const struct conf *,
    char why[HOST_TLS_CAUSE]);
/* The advertised host that peers look for in the certificate; NULL: none. */
const char *host_verified_name(const struct host_secured *, const struct conf *);

struct host_successor {
	struct host_tls *tls; /* the caller's; NULL: the stores are unchanged, or could not be loaded */
	uint64_t stamp;
	bool refused;
	char why[HOST_TLS_CAUSE]; /* "" if it is refused for the reason of another one */
};
/* Sets refused and why. next has an entry for each of the node's. proven: the node works with the current stores. */
void host_judge_successors(const struct host_secure *, const struct conf *, bool proven, struct host_successor *next);
#endif
