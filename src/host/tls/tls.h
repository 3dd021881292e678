/* tls.h - TLS below Kafka's protocol: what one listener speaks, or what connections of ours do.
 *
 * A struct host_tls is made of the texts of server.properties and has to outlive the connections that speak it. Its
 * keys may be renewed; open connections keep those that they began with. All of this is the loop's, but for the
 * handshakes: they run on workers, each with its connection's state to itself. */
#ifndef HOST_TLS_H
#define HOST_TLS_H
#include "src/host/world.h"

/* What server.properties says of one listener, or of the way to it; NULL or "" is not set. */
struct host_tls_rules {
	const char *name; /* of the listener, for people */
	bool dials;       /* for connections of ours: we are the client */
	const char *keystore, *keystore_password, *key_password, *key, *chain; /* ssl.keystore.*, ssl.key.password */
	const char *truststore, *truststore_password, *trusted;                /* ssl.truststore.* */
	const char *protocol, *protocols, *ciphers;
	const char *client_auth;    /* none, requested, required */
	const char *identification; /* "https": whom we dial has to show a certificate for the name that was dialled */
	int64_t rekey_bytes;        /* so much is sent with one key, in TLS 1.3; 0: 128 GiB, as Java does it */
	bool allow_weak;            /* HOST_TLS_ALLOW_WEAK */
	bool reviews;               /* also warn of expired and weak certificates */
	void (*warn)(void *arg, const char *line); /* gets the warnings about stores and cipher suites; NULL: dropped */
	void *warn_arg;
};
#define HOST_TLS_ALLOW_WEAK "rookery.ssl.allow.weak.certificates"

struct host_tls {
	struct host_line line; /* what a listener or a connection is given */
	struct ssl_ctx_st *ctx;
	char name[100];
	bool dials, identifies;
	int64_t rekey_bytes;
	int64_t ends_s; /* since 1970: when its certificate ends; 0: it has none */
	uint64_t full, resumed, failed; /* handshakes */
	struct host_tls_kept *kept;     /* tls_resume.c; NULL: nothing yet */
};

/* Fills in the rules' texts from the ssl.* keys. Returns a hash that changes with them and with the stores' files. */
uint64_t host_tls_read_rules(struct host_tls_rules *, const char *(*value)(const void *arg, const char *key),
    const void *arg);
/* NULL: why tells which key of server.properties is wrong, and how. */
struct host_tls *host_tls_new(const struct host_tls_rules *, char *why, size_t why_size);
/* Connections that come from now on get what the rules say. False: everything stays as it was. */
rk_must_use bool host_tls_renew(struct host_tls *, const struct host_tls_rules *, char *why, size_t why_size);
/* The same with the keys of fresh, which has the same direction and is freed. */
void host_tls_adopt(struct host_tls *, struct host_tls *fresh);
void host_tls_free(struct host_tls *); /* NULL is allowed */
/* Whether who dials this host, a name or an address, takes its certificate for the right one; true without any. */
bool host_tls_is_for(const struct host_tls *, const char *host);

/* Whether the one could connect to the other, names aside: each trusts the other's certificate, and both have a
 * version and a cipher suite in common. False: why tells. */
rk_must_use bool host_tls_meet(const struct host_tls *dials, const struct host_tls *listens, char *why,
    size_t why_size);

/* tls_check.c. Where one of these is false, why tells. Without a certificate, all but the first are true. */
enum { HOST_TLS_CAUSE = 600 };
bool host_tls_same_certificate(const struct host_tls *, const struct host_tls *);
bool host_tls_has_begun(const struct host_tls *, char why[HOST_TLS_CAUSE]);
bool host_tls_is_unexpired(const struct host_tls *, char why[HOST_TLS_CAUSE]);
bool host_tls_has_current_chain(const struct host_tls *, char why[HOST_TLS_CAUSE]); /* the dates of its issuers */
bool host_tls_fits_role(const struct host_tls *, char why[HOST_TLS_CAUSE]); /* as a client if it dials */
/* Dates aside, the trust store of by accepts the certificate. by NULL: the system's authorities do. */
bool host_tls_is_trusted(const struct host_tls *, const struct host_tls *by, char why[HOST_TLS_CAUSE]);
bool host_tls_keeps_subject(const struct host_tls *old, const struct host_tls *fresh, char why[HOST_TLS_CAUSE]);
bool host_tls_keeps_names(const struct host_tls *old, const struct host_tls *fresh, char why[HOST_TLS_CAUSE]);
/* Sets the digests and the issuer. Only before the first handshake, which may change the trust store on a worker. */
void host_tls_describe(const struct host_tls *, struct conf_tls_status *);

/* Loads all TLS settings as a start would, and passes each warning and error to the sink. False: a start would fail. */
struct conf;
bool host_secure_inspect(const struct conf *, rk_sink *, void *arg);

/* --- between the files of it: tls.c speaks, tls_keys.c makes contexts, tls_say.c finds the words. The commands' own
 * client (src/cmd/client/wire.c) stands on the same. */
struct ssl_st;
struct ssl_session_st;
struct x509_st;
struct x509_store_ctx_st;
struct ssl_ctx_st *host_tls_context(const struct host_tls_rules *, int64_t *ends_s, char *why, size_t why_size);
/* The last session of ours with that peer is taken over; the one there is, NULL: none, not to be freed; all go. */
void host_tls_keep(struct host_tls *, const char *peer, struct ssl_session_st *);
struct ssl_session_st *host_tls_kept(const struct host_tls *, const char *peer);
void host_tls_forget(struct host_tls *);
/* A certificate's subject as Java writes it (RFC 2253), which is what Kafka's rules for principals see; the caller
 * frees it (base/mem.h). */
char *host_tls_subject(const struct x509_st *);
/* OpenSSL's callback for each certificate that it looks at; the words for a bad one go to host_tls_cause. */
int host_tls_verified(int good, struct x509_store_ctx_st *);
void host_tls_explain(int verify_error, const struct x509_st *, char to[HOST_TLS_CAUSE]);
/* So many bytes, "" at first; their owner's char * is what SSL_set_app_data was given the address of. */
char *host_tls_cause(struct ssl_st *);
/* The names in a certificate that it is good for, as "localhost, 127.0.0.1"; returns to. */
char *host_tls_names(const struct x509_st *, char *to, size_t size);
/* Whom we dial has to be who we think: the name, or the address, stands in peer before the port. identifies: the
 * certificate has to have it. False: there is no memory. */
bool host_tls_expect(struct ssl_st *, const char *peer, bool identifies);
/* What this thread's first error means; a literal. */
const char *host_tls_reason(void);
/* What a client speaks that begins with this byte where a TLS client begins with 22. */
const char *host_tls_stranger(uint8_t first);

/* tls_verify.c: Java's rules for certificates. Weak means weak but accepted by Java, which MD5 and RSA-512 are not. */
void host_tls_set_verify(struct ssl_ctx_st *, int mode, bool allow_weak);
void host_tls_allow_weak_identity(struct ssl_ctx_st *); /* our own chain may be weak; peers decide */
bool host_tls_java_wildcard(const struct x509_st *, const char *host);
bool host_tls_weak_key(const struct x509_st *);
bool host_tls_weak_signature(struct x509_st *);
bool host_tls_weak_error(int verify_error, struct x509_st *); /* allow_weak would excuse this error */

/* tls_review.c: warnings about a store's certificates. primary: the chain that most peers are shown. */
struct stack_st_X509;
void host_tls_review_anchors(const struct host_tls_rules *, const char *store, const struct stack_st_X509 *);
void host_tls_review_chain(const struct host_tls_rules *, const char *store, const struct stack_st_X509 *,
    bool primary);
void host_tls_warn(const struct host_tls_rules *, const char *fmt, ...) rk_format(2, 3);
#endif
