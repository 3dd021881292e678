/* rd_trust.c - makes librdkafka read a trust store as Java does.
 *
 * librdkafka accepts a chain only if it ends in a self-signed certificate of its CA file, so it cannot pin a broker's
 * own certificate or an intermediate. It therefore gets the anchors and the store's untrusted chain certificates. The
 * callback here excuses what Java excuses, and refuses a chain that contains no anchor. */
#include <openssl/x509v3.h>
#include "base/mem.h"
#include "src/cmd/client/rd.h"
#include "src/host/tls/keystore.h"
#include "src/host/tls/tls.h"

/* Lives until cmd_rd_release, because librdkafka's threads use it until they end. */
struct cmd_rd_trust {
	STACK_OF(X509) *certs; /* the anchors come first */
	int anchors;
	bool allow_weak;
};

static _Thread_local struct cmd_rd_trust *volatile newest; /* for LeakSanitizer: commands exit without a release */
/* OpenSSL reports a chain from the top down, and each broker has its own thread. */
static _Thread_local bool saw_anchor;

/* Its position in the store; INT_MAX: it is not there. */
static int
position(const struct cmd_rd_trust *t, const X509 *x)
{
	for (int i = 0; i < sk_X509_num(t->certs); i++)
		if (X509_cmp(sk_X509_value(t->certs, i), x) == 0)
			return i;
	return INT_MAX;
}

/* librdkafka 2.0 looks for an IP address among the certificate's DNS names if the address has brackets. */
static bool
matches_ipv6(X509 *x, const char *host_and_port)
{
	char host[256];

	if (host_and_port[0] != '[')
		return false;
	rk_str_copy(host, sizeof host, (struct rk_str){ host_and_port + 1, (int32_t)strcspn(host_and_port + 1, "]") });
	return X509_check_ip_asc(x, host, 0) == 1;
}

static bool
matches_broker(const X509 *x, const char *host_and_port)
{
	char host[256];

	rk_str_copy(host, sizeof host, (struct rk_str){ host_and_port, (int32_t)strcspn(host_and_port, ":") });
	return host_tls_java_wildcard(x, host);
}

static bool
accepts(const struct cmd_rd_trust *t, X509 *x, int error, int depth, const char *broker)
{
	if (error == X509_V_ERR_HOSTNAME_MISMATCH && matches_ipv6(x, broker))
		return true;
	if (t == NULL)
		return error == X509_V_OK;
	int at = position(t, x);
	bool is_anchor = at < t->anchors;

	switch (error) {
	case X509_V_OK:
	case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT:
	case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
	case X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE:
		if (error != X509_V_OK && at == INT_MAX)
			return false;
		bool anchored = saw_anchor || is_anchor;
		saw_anchor = anchored && depth > 0;
		return anchored || depth > 0;
	case X509_V_ERR_CERT_HAS_EXPIRED:
	case X509_V_ERR_CERT_NOT_YET_VALID:
		return is_anchor;
	case X509_V_ERR_HOSTNAME_MISMATCH:
		return matches_broker(x, broker);
	default:
		return t->allow_weak && host_tls_weak_error(error, x);
	}
}

static int
verify(rd_kafka_t *rk, const char *broker, int32_t broker_id, int *error, int depth, const char *der, size_t len,
    char *why, size_t why_size, void *state)
{
	const uint8_t *p = (const uint8_t *)der;
	X509 *x = d2i_X509(NULL, &p, (long)len);
	bool good = x != NULL && accepts(((struct cmd_rd_state *)state)->trust, x, *error, depth, broker);

	(void)rk;
	(void)broker_id;
	X509_free(x);
	if (good) {
		*error = X509_V_OK;
		return 1;
	}
	saw_anchor = false;
	if (*error == X509_V_OK)
		*error = X509_V_ERR_CERT_UNTRUSTED;
	snprintf(why, why_size, "%s", X509_verify_cert_error_string(*error));
	return 0;
}

void
cmd_rd_trust(const struct cmd_rd *rd, rd_kafka_conf_t *conf, struct cmd_rd_state *state, struct host_keystore *s,
    bool allow_weak)
{
	rk_assert(rd->conf_set_ssl_cert_verify_cb(conf, verify) == RD_KAFKA_CONF_OK);
	if (s == NULL)
		return;
	struct cmd_rd_trust *t = rk_new(struct cmd_rd_trust);
	t->anchors = sk_X509_num(s->cert);
	for (X509 *x; (x = sk_X509_shift(s->untrusted)) != NULL; s->certs++)
		rk_assert(sk_X509_push(s->cert, x) > 0);
	t->certs = X509_chain_up_ref(s->cert);
	t->allow_weak = allow_weak;
	state->trust = newest = t;
	rk_assert(t->certs != NULL);
}

void
cmd_rd_release(struct cmd_rd_state *state)
{
	if (state->trust != NULL)
		sk_X509_pop_free(state->trust->certs, X509_free);
	rk_mem_put(state->trust);
	state->trust = NULL;
	while (state->store_count > 0)
		close(state->store_fds[--state->store_count]);
}
