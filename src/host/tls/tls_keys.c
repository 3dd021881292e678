/* tls_keys.c - from ssl.* of server.properties to what OpenSSL wants: keys, trust, versions, ciphers.
 *
 * The form of a store is seen in it, whatever ssl.keystore.type says. Java's rules hold: every anchor of a trust
 * store is trusted, whether it is a root or not; without a trust store the system's authorities are. */
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include "src/host/tls/keystore.h"
#include "src/host/tls/tls.h"

enum { NAMES_MAX = 100 }; /* of authorities, told to clients; with more a client may show what it likes */

struct job {
	const struct host_tls_rules *r;
	SSL_CTX *ctx;
	char *why;
	size_t why_size;
};

static bool rk_format(2, 3)
wrong(struct job *j, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(j->why, j->why_size, fmt, ap);
	va_end(ap);
	return false;
}

static bool
is_set(const char *text)
{
	return text != NULL && text[0] != '\0';
}

/* OpenSSL's last word, for what has no words of ours. */
static const char *
reason(void)
{
	const char *text = ERR_reason_error_string(ERR_peek_last_error());

	return text == NULL ? "OpenSSL reports no reason" : text;
}

void
host_tls_warn(const struct host_tls_rules *r, const char *fmt, ...)
{
	char line[1000];
	va_list ap;

	if (r->warn == NULL)
		return;
	va_start(ap, fmt);
	vsnprintf(line, sizeof line, fmt, ap);
	va_end(ap);
	r->warn(r->warn_arg, line);
}

static void
pass_warnings(const struct job *j, const char *name, const struct host_keystore *s)
{
	for (uint32_t i = 0; i < s->warnings; i++)
		host_tls_warn(j->r, "%s: %s", name, s->warning[i]);
}

static bool
unreadable(struct job *j, const char *name, const struct host_keystore *s, bool trust, const char *why)
{
	const char *password = host_keystore_blamed(s, trust);

	return password == NULL ? wrong(j, "%s: %s", name, why) : wrong(j, "%s: %s (%s)", name, why, password);
}

/* --- who we are */

/* OpenSSL keeps one key for each algorithm. The primary one is set last, which makes it the context's current one. */
static bool
use_entries(struct job *j, const char *name, const struct host_keystore *s, bool primary)
{
	if (s->next != NULL && !use_entries(j, name, s->next, false))
		return false;
	STACK_OF(X509) *issuers = sk_X509_dup(s->cert);
	rk_assert(issuers != NULL);
	X509 *own = sk_X509_shift(issuers);
	bool good = SSL_CTX_use_cert_and_key(j->ctx, own, s->key, issuers, 1) == 1;
	sk_X509_free(issuers);
	if (good && j->r->reviews)
		host_tls_review_chain(j->r, name, s->cert, primary);
	return good || wrong(j, "%s: it cannot be used: %s", name, reason());
}

/* Frees the store. */
static bool
use(struct job *j, const char *name, struct host_keystore *s)
{
	bool good;

	pass_warnings(j, name, s);
	if (s->key == NULL)
		good = wrong(j, "%s: there is no private key in it: is it a trust store?", name);
	else if (s->certs == 0)
		good = wrong(j, "%s: there is no certificate in it", name);
	else
		good = use_entries(j, name, s, true);
	host_keystore_free(s);
	return good;
}

/* The key and its certificates stand in properties of their own. */
static bool
identity_text(struct job *j)
{
	struct host_keystore s;
	char why[400];

	if (!is_set(j->r->key) || !is_set(j->r->chain))
		return wrong(j, "ssl.keystore.key and ssl.keystore.certificate.chain must be set together, but one is missing");
	if (!host_keystore_pair(&s, j->r->key, j->r->chain, j->r->key_password, why, sizeof why))
		return wrong(j, "%s%s", why, s.blamed == HOST_KEY_PASSWORD ? " (ssl.key.password)" : "");
	return use(j, "ssl.keystore.key and ssl.keystore.certificate.chain", &s);
}

static bool
identity(struct job *j)
{
	struct host_keystore s;
	char why[400], name[500];

	host_tls_allow_weak_identity(j->ctx);
	if (is_set(j->r->key) || is_set(j->r->chain))
		return identity_text(j);
	if (!is_set(j->r->keystore))
		return j->r->dials || wrong(j, "ssl.keystore.location is not set: a TLS listener needs a private key and a "
		    "certificate");
	snprintf(name, sizeof name, "ssl.keystore.location=%s", j->r->keystore);
	if (!host_keystore_read(&s, j->r->keystore, j->r->keystore_password, j->r->key_password, why, sizeof why))
		return unreadable(j, name, &s, false, why);
	return use(j, name, &s);
}

/* --- whom we trust */

static bool
verifies_peers(const struct host_tls_rules *r)
{
	return r->dials || (is_set(r->client_auth) && strcmp(r->client_auth, "none") != 0);
}

/* Kafka starts with a store that has no anchors. That is harmless only where no peer is verified. */
static bool
trust_store(struct job *j, const struct host_keystore *s, const char *name)
{
	bool asks = !j->r->dials && s->certs <= NAMES_MAX;

	if (s->certs == 0 && verifies_peers(j->r))
		return wrong(j, "%s: %s", name, s->warning[0]);
	X509_STORE *all = X509_STORE_new();
	rk_assert(all != NULL);
	X509_STORE_set_flags(all, X509_V_FLAG_PARTIAL_CHAIN);
	for (int i = 0; i < sk_X509_num(s->cert); i++) {
		X509 *x = sk_X509_value(s->cert, i);
		rk_assert(X509_STORE_add_cert(all, x) == 1 && (!asks || SSL_CTX_add_client_CA(j->ctx, x) == 1));
	}
	SSL_CTX_set_cert_store(j->ctx, all);
	pass_warnings(j, name, s);
	if (j->r->reviews && verifies_peers(j->r))
		host_tls_review_anchors(j->r, name, s->cert);
	return true;
}

static bool
trust(struct job *j)
{
	const struct host_tls_rules *r = j->r;
	struct host_keystore s;
	char why[400], name[500] = "ssl.truststore.certificates";

	if (!is_set(r->trusted) && !is_set(r->truststore))
		return SSL_CTX_set_default_verify_paths(j->ctx) == 1 || wrong(j, "cannot load the system's CA certificates: %s",
		    reason());
	if (!is_set(r->trusted))
		snprintf(name, sizeof name, "ssl.truststore.location=%s", r->truststore);
	if (is_set(r->trusted) ? !host_truststore_text(&s, r->trusted, why, sizeof why)
	    : !host_truststore_read(&s, r->truststore, r->truststore_password, why, sizeof why))
		return unreadable(j, name, &s, true, why);
	bool good = trust_store(j, &s, name);
	host_keystore_free(&s);
	return good;
}

/* Who is asked for a certificate, and what happens without one. */
static bool
demand(struct job *j)
{
	const char *auth = j->r->client_auth;
	int mode = SSL_VERIFY_PEER;

	if (j->r->dials || !is_set(auth) || strcmp(auth, "none") == 0)
		mode = j->r->dials ? SSL_VERIFY_PEER : SSL_VERIFY_NONE;
	else if (strcmp(auth, "required") == 0)
		mode |= SSL_VERIFY_FAIL_IF_NO_PEER_CERT;
	else if (strcmp(auth, "requested") != 0)
		return wrong(j, "ssl.client.auth=%s is invalid: use required, requested or none", auth);
	host_tls_set_verify(j->ctx, mode, j->r->allow_weak);
	return true;
}

/* --- how it is spoken */

/* The next word of a list; false: there is none. */
static bool
word(const char **at, char to[100])
{
	*at += strspn(*at, ", \t");
	size_t n = strcspn(*at, ", \t");

	rk_str_copy(to, 100, (struct rk_str){ *at, (int32_t)n });
	*at += n;
	return n > 0;
}

/* Java has long stopped speaking what is older than 1.2. */
static bool
versions(struct job *j)
{
	const char *at = is_set(j->r->protocols) ? j->r->protocols
	    : j->r->protocol != NULL && strcmp(j->r->protocol, "TLSv1.2") == 0 ? "TLSv1.2" : "TLSv1.2,TLSv1.3";
	int least = 0, most = 0;
	char name[100];

	for (const char *p = at; word(&p, name);) {
		int v = strcmp(name, "TLSv1.3") == 0 ? TLS1_3_VERSION : strcmp(name, "TLSv1.2") == 0 ? TLS1_2_VERSION : 0;
		if (v == 0 && strncmp(name, "TLSv1", 5) != 0 && strncmp(name, "SSL", 3) != 0)
			return wrong(j, "ssl.enabled.protocols: %s is unknown; TLSv1.2 and TLSv1.3 are supported", name);
		least = v == 0 || (least > 0 && least < v) ? least : v;
		most = most > v ? most : v;
	}
	if (most == 0)
		return wrong(j, "ssl.enabled.protocols=%s: only TLSv1.2 and TLSv1.3 are supported", at);
	return SSL_CTX_set_min_proto_version(j->ctx, least) == 1 && SSL_CTX_set_max_proto_version(j->ctx, most) == 1;
}

/* OpenSSL's name for one of Java's; NULL: it has no such suite, or only one without encryption or authentication. */
static const char *
openssl_suite(const char *java)
{
	char standard[100];

	snprintf(standard, sizeof standard, "%s", java);
	if (strncmp(standard, "SSL_", 4) == 0) /* Java's prefix for the oldest suites */
		memcpy(standard, "TLS_", 4);
	const char *name = OPENSSL_cipher_name(standard);
	bool unprotected = strstr(java, "_NULL_") != NULL || strstr(java, "_anon_") != NULL;
	return name == NULL || strcmp(name, "(NONE)") == 0 || unprotected ? NULL : name;
}

/* Java has one list for both versions; a version without a suite in it is not spoken. */
static bool
ciphers(struct job *j)
{
	char name[100], list[2][4000] = { "", "" };
	size_t len[2] = { 0, 0 };

	if (!is_set(j->r->ciphers))
		return true;
	for (const char *p = j->r->ciphers; word(&p, name);) {
		bool new = strstr(name, "_WITH_") == NULL;
		const char *theirs = openssl_suite(name);
		if (strcmp(name, "TLS_EMPTY_RENEGOTIATION_INFO_SCSV") == 0) /* a signal, which OpenSSL sends by itself */
			continue;
		if (theirs == NULL)
			host_tls_warn(j->r, "ssl.cipher.suites: %s is not supported and is ignored; clients that have no other suite "
				"of the list cannot connect", name);
		else if (len[new] + strlen(theirs) + 2 < sizeof list[new])
			len[new] += (size_t)sprintf(list[new] + len[new], "%s%s", len[new] > 0 ? ":" : "", theirs);
	}
	if (len[0] + len[1] == 0)
		return wrong(j, "ssl.cipher.suites=%s: none of these suites is supported", j->r->ciphers);
	if ((len[0] > 0 && SSL_CTX_set_cipher_list(j->ctx, list[0]) != 1) || SSL_CTX_set_ciphersuites(j->ctx, list[1]) != 1)
		return wrong(j, "ssl.cipher.suites=%s: %s", j->r->ciphers, reason());
	if (len[0] == 0 ? SSL_CTX_get_max_proto_version(j->ctx) == TLS1_2_VERSION
			: len[1] == 0 && SSL_CTX_get_min_proto_version(j->ctx) == TLS1_3_VERSION)
		return wrong(j, "ssl.cipher.suites has no suite for the TLS versions in ssl.enabled.protocols");
	return (len[0] > 0 || SSL_CTX_set_min_proto_version(j->ctx, TLS1_3_VERSION) == 1)
	    && (len[1] > 0 || SSL_CTX_set_max_proto_version(j->ctx, TLS1_2_VERSION) == 1);
}

/* An idle connection keeps no buffers. A ticket has all that a session needs, so the server remembers none; its key is
 * this context's, so who was trusted by an older one is looked at again. */
static void
habits(struct job *j)
{
	static const unsigned char here[] = "rookery";

	SSL_CTX_set_mode(j->ctx, SSL_MODE_RELEASE_BUFFERS | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
	SSL_CTX_set_options(j->ctx, SSL_OP_NO_RENEGOTIATION | SSL_OP_IGNORE_UNEXPECTED_EOF | SSL_OP_CIPHER_SERVER_PREFERENCE
	    | SSL_OP_PRIORITIZE_CHACHA | SSL_OP_NO_COMPRESSION);
	SSL_CTX_set_session_cache_mode(j->ctx, SSL_SESS_CACHE_OFF);
	SSL_CTX_set_num_tickets(j->ctx, 1);
	SSL_CTX_set_read_ahead(j->ctx, 1);
	(void)SSL_CTX_set_dh_auto(j->ctx, 1);
	rk_assert(SSL_CTX_set_session_id_context(j->ctx, here, sizeof here - 1) == 1);
}

bool
host_tls_is_for(const struct host_tls *t, const char *host)
{
	X509 *own = SSL_CTX_get0_certificate(t->ctx);
	int as_address = own == NULL ? 1 : X509_check_ip_asc(own, host, 0); /* -2: it is none */

	return as_address == 1
	    || (as_address == -2 && (X509_check_host(own, host, 0, 0, NULL) == 1 || host_tls_java_wildcard(own, host)));
}

static int64_t
end_of(SSL_CTX *ctx)
{
	X509 *own = SSL_CTX_get0_certificate(ctx);
	struct tm t;

	return own == NULL || ASN1_TIME_to_tm(X509_get0_notAfter(own), &t) != 1 ? 0 : (int64_t)timegm(&t);
}

/* OpenSSL leaves passwords behind on the stack, which is in a core dump. */
static void __attribute__((noinline))
wipe(void)
{
	char below[64 << 10];

	explicit_bzero(below, sizeof below);
}

SSL_CTX *
host_tls_context(const struct host_tls_rules *r, int64_t *ends_s, char *why, size_t why_size)
{
	struct job j = { r, SSL_CTX_new(r->dials ? TLS_client_method() : TLS_server_method()), why, why_size };

	rk_assert(j.ctx != NULL);
	ERR_clear_error();
	snprintf(why, why_size, "OpenSSL accepts none of the enabled TLS versions");
	habits(&j);
	if (!versions(&j) || !ciphers(&j) || !identity(&j) || !trust(&j) || !demand(&j)) {
		SSL_CTX_free(j.ctx);
		j.ctx = NULL;
	}
	ERR_clear_error();
	wipe();
	*ends_s = j.ctx == NULL ? 0 : end_of(j.ctx);
	return j.ctx;
}
