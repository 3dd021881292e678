/* tls_review.c - warnings about certificates that work in Kafka but are expired or weak. */
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include "src/host/tls/tls.h"

enum finding { EXPIRED, NOT_YET_VALID, WEAK_KEY, WEAK_SIGNATURE, FINDINGS };

static bool
has(X509 *x, enum finding f)
{
	switch (f) {
	case EXPIRED:
		return X509_cmp_current_time(X509_get0_notAfter(x)) < 0;
	case NOT_YET_VALID:
		return X509_cmp_current_time(X509_get0_notBefore(x)) > 0;
	case WEAK_KEY:
		return host_tls_weak_key(x);
	default:
		return host_tls_weak_signature(x);
	}
}

/* One line for each kind of finding, so that a bundle of public authorities does not flood the log. */
static void
report(const struct host_tls_rules *r, const char *store, const STACK_OF(X509) *certs, enum finding f, int skip,
    const char *consequence)
{
	static const char *const text[FINDINGS] = { "has expired", "is not valid yet", "has a key of less than 2048 bits",
		"has a SHA-1 signature" };
	const X509 *first = NULL;
	char more[60] = "";
	int count = 0;

	for (int i = skip; i < sk_X509_num(certs); i++)
		if (has(sk_X509_value(certs, i), f) && count++ == 0)
			first = sk_X509_value(certs, i);
	if (first == NULL)
		return;
	if (count > 1)
		snprintf(more, sizeof more, " (and %d more)", count - 1);
	char *subject = host_tls_subject(first);
	host_tls_warn(r, "%s: the certificate of %s%s %s. %s", store, subject, more, text[f], consequence);
	rk_mem_put(subject);
}

void
host_tls_review_anchors(const struct host_tls_rules *r, const char *store, const STACK_OF(X509) *anchors)
{
	static const char trusted[] = "It is still trusted, as in Apache Kafka; replace or remove it";
	static const char allowed[] = "Weak certificates are accepted because " HOST_TLS_ALLOW_WEAK "=true; replace it";

	report(r, store, anchors, EXPIRED, 0, trusted);
	report(r, store, anchors, NOT_YET_VALID, 0, trusted);
	report(r, store, anchors, WEAK_KEY, 0, r->allow_weak ? allowed
	    : "Peers that depend on it are refused, although Apache Kafka accepts them; replace it, or set "
	      HOST_TLS_ALLOW_WEAK "=true");
	report(r, store, anchors, WEAK_SIGNATURE, 0, r->allow_weak ? allowed
	    : "If it has also issued certificates with SHA-1, they are refused, although Apache Kafka accepts them; reissue "
	      "them, or set " HOST_TLS_ALLOW_WEAK "=true");
}

void
host_tls_review_chain(const struct host_tls_rules *r, const char *store, const STACK_OF(X509) *chain, bool primary)
{
	static const char weak[] = "It is used, but many clients refuse it, and so do rookery nodes without "
		HOST_TLS_ALLOW_WEAK "=true; replace it";
	STACK_OF(X509) *checked = sk_X509_dup(chain);

	rk_assert(checked != NULL && sk_X509_num(checked) > 0);
	report(r, store, checked, WEAK_KEY, 0, weak);
	/* secure.c watches the expiry of the primary certificate itself. */
	report(r, store, checked, EXPIRED, primary, "Peers refuse it unless it is in their trust store; replace it");
	if (X509_self_signed(sk_X509_value(checked, sk_X509_num(checked) - 1), 0) == 1) /* no peer checks that signature */
		(void)sk_X509_pop(checked);
	report(r, store, checked, WEAK_SIGNATURE, 0, weak);
	sk_X509_free(checked);
}
