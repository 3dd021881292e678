/* gss.h - a login by Kerberos: SASL's GSSAPI (RFC 4752) without a security layer, on either side.
 *
 * Tickets, keys and what remembers them lie in files and at the KDC, so the world does it: env.h has the calls for a
 * node, src/host/auth/gss.h those for a command. One message after the other: what the other side said goes in, what it
 * is to hear comes out. */
#ifndef RK_GSS_H
#define RK_GSS_H
#include "base/str.h"

struct rk_gss_rules { /* the texts are copied */
	bool begins;           /* we log in to somebody; false: somebody logs in here */
	const char *keytab;    /* a path. NULL: the machine's keytab; begins: its tickets, as kinit leaves them */
	const char *principal; /* whose key in it; NULL: any; begins: the first there */
	const char *service, *host; /* begins: whom we want to reach */
};

enum rk_gss_turn {
	RK_GSS_MORE,    /* say is for the other side, which answers */
	RK_GSS_PASSED,  /* it is over; accepting: peer is the client's principal */
	RK_GSS_REFUSED, /* why tells */
	RK_GSS_LATER,   /* why tells; the same may go well a moment later */
};
struct rk_gss_said { /* the texts live until the next turn */
	enum rk_gss_turn turn;
	struct rk_str say, peer, realm; /* realm: the default one here; empty: there is none */
	const char *why;
};
typedef void rk_gss_done(void *arg, const struct rk_gss_said *);
struct rk_gss;
#endif
