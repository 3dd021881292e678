/* tls_status.h - the key store and the trust store that a running node uses in one place: on a listener, or for its
 * connections to that listener of other nodes. The host fills it in, and DescribeProblems reports it. */
#ifndef CONF_TLS_STATUS_H
#define CONF_TLS_STATUS_H

enum { CONF_TLS_DIGEST = 2 * 32 + 1 }; /* SHA-256 in hexadecimal digits */

struct conf_tls_status {
	const char *listener;
	bool between_nodes;                /* nodes connect to each other with these stores */
	char certificate[CONF_TLS_DIGEST]; /* "": there is none */
	char trust[CONF_TLS_DIGEST];       /* the exclusive or of the digests of all trusted certificates */
	char issuer[256];                  /* of the certificate */
	char refusal[700];                 /* why changed stores are not in use; "": they are, or another status says why */
};
#endif
