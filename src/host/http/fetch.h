/* fetch.h - a small text from behind a URL: file, http or https.
 *
 * Waits, so workers and commands call it, never the loop. Uses a proxy as src/host/http/proxy.h says. Follows up to
 * five redirects: to http and https only, never from https to http, and with a form or an authorization only on the
 * same server. */
#ifndef HOST_FETCH_H
#define HOST_FETCH_H
#include <stdatomic.h>
#include "src/host/tls/tls.h"

struct host_fetch {
	const char *url;
	const char *form;          /* what is posted; NULL: it is only asked for */
	const char *authorization; /* the header's text; NULL: none */
	struct host_tls_rules trust; /* https: whom to believe; all empty: the system's authorities */
	int64_t limit_ms;          /* for all of it */
	size_t most;               /* bytes that the text may have */
	const atomic_bool *stop;   /* ends it when it becomes true; NULL: nothing does */
	bool (*keep_waiting)(void *arg); /* called ten times a second; false ends it. May be NULL */
	void *arg;
	const char *const *headers; /* further names and values in turn, up to a NULL. May be NULL */
	bool keeps_error_text;      /* the body of a response with another status becomes the text too */
	bool direct;                /* for a node's HTTP listener: no proxy is used, and no redirect is followed */
	const char *sub_claim;     /* for host_token_get: the claim that names the principal; NULL: "sub" */
	char *text;                /* the answer, a zero behind it; the caller frees it (base/mem.h) */
	size_t len;
	int status;                /* of HTTP; 0: there was no answer */
	char why[500];
};
/* False: there is no text, and why tells. An answer other than 200 and 201 is none. */
rk_must_use bool host_fetch(struct host_fetch *);
/* ": ERROR: DESCRIPTION" from an OAuth error response (RFC 6749, 5.2), in printable ASCII; "" if the body is none. */
void host_fetch_oauth_error(struct rk_str body, char *to, size_t size);
/* What Kafka takes as the URL of a key; false: why tells. */
rk_must_use bool host_fetch_can(const char *url, char *why, size_t why_size);
#endif
