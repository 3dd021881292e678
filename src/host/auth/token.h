/* token.h - what a node or a command asks for a token of its own, by its configuration. */
#ifndef HOST_TOKEN_H
#define HOST_TOKEN_H
#include "src/config/identity/oauth.h"
#include "src/host/http/fetch.h"

/* Where the words are: a key of Kafka's, and an option of the JAAS line. Both answers live until the call is over;
 * NULL: it is not set. */
struct host_token_words {
	const void *arg;
	const char *(*key)(const void *arg, const char *name);
	struct rk_str jaas; /* null: there is none */
	const struct conf_oauth *oauth; /* a node's, for Strimzi's options; may be NULL */
};
struct host_token {
	char *text, *user;
	int64_t made_ms, ends_ms;       /* by the wall clock */
};
/* What is to be asked, in the arena: from sasl.oauthbearer.token.endpoint.url, with the client's id and secret where it
 * is no file. False: why tells which key is missing. */
rk_must_use bool host_token_plan(const struct host_token_words *, struct rk_arena *, struct host_fetch *, char *why,
    size_t why_size);
/* Asks, and waits for the answer: for workers and commands. False: why tells. */
rk_must_use bool host_token_get(struct host_fetch *, struct host_token *, char *why, size_t why_size);
void host_token_free(struct host_token *); /* and again, harmlessly */
/* The trust that a line or keys of the mechanism's own set for https. */
void host_token_trust(const struct host_token_words *, struct rk_arena *, struct host_tls_rules *);
#endif
