/* tls_check.c - the questions that secure.c asks about the certificate in a context. None of them changes anything. */
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include "src/host/tls/tls.h"

static X509 *
own(const struct host_tls *t)
{
	return SSL_CTX_get0_certificate(t->ctx);
}

static bool
fail(const X509 *x, int error, char why[HOST_TLS_CAUSE])
{
	host_tls_explain(error, x, why);
	return false;
}

bool
host_tls_same_certificate(const struct host_tls *a, const struct host_tls *b)
{
	return own(a) != NULL && own(b) != NULL && X509_cmp(own(a), own(b)) == 0;
}

static bool
has_begun(const X509 *x, char why[HOST_TLS_CAUSE])
{
	return x == NULL || X509_cmp_current_time(X509_get0_notBefore(x)) < 0 || fail(x, X509_V_ERR_CERT_NOT_YET_VALID, why);
}

static bool
is_unexpired(const X509 *x, char why[HOST_TLS_CAUSE])
{
	return x == NULL || X509_cmp_current_time(X509_get0_notAfter(x)) > 0 || fail(x, X509_V_ERR_CERT_HAS_EXPIRED, why);
}

bool
host_tls_has_begun(const struct host_tls *t, char why[HOST_TLS_CAUSE])
{
	return has_begun(own(t), why);
}

bool
host_tls_is_unexpired(const struct host_tls *t, char why[HOST_TLS_CAUSE])
{
	return is_unexpired(own(t), why);
}

bool
host_tls_has_current_chain(const struct host_tls *t, char why[HOST_TLS_CAUSE])
{
	STACK_OF(X509) *chain = NULL;

	(void)SSL_CTX_get0_chain_certs(t->ctx, &chain);
	for (int i = 0; i < sk_X509_num(chain); i++)
		if (!has_begun(sk_X509_value(chain, i), why) || !is_unexpired(sk_X509_value(chain, i), why))
			return false;
	return true;
}

bool
host_tls_fits_role(const struct host_tls *t, char why[HOST_TLS_CAUSE])
{
	if (own(t) == NULL || X509_check_purpose(own(t), t->dials ? X509_PURPOSE_SSL_CLIENT : X509_PURPOSE_SSL_SERVER, 0) > 0)
		return true;
	char *subject = host_tls_subject(own(t));
	snprintf(why, HOST_TLS_CAUSE, "the key usage of the certificate of %s does not allow %s", subject, t->dials
	    ? "client authentication (clientAuth), which this node needs to connect to other nodes"
	    : "server authentication (serverAuth)");
	rk_mem_put(subject);
	return false;
}

static bool
chains_to(const struct host_tls *t, X509_STORE *store)
{
	STACK_OF(X509) *chain = NULL;
	X509_STORE_CTX *c = X509_STORE_CTX_new();

	(void)SSL_CTX_get0_chain_certs(t->ctx, &chain);
	rk_assert(c != NULL && X509_STORE_CTX_init(c, store, own(t), chain) == 1);
	X509_STORE_CTX_set_flags(c, X509_V_FLAG_NO_CHECK_TIME);
	bool good = X509_verify_cert(c) == 1;
	X509_STORE_CTX_free(c);
	ERR_clear_error();
	return good;
}

bool
host_tls_is_trusted(const struct host_tls *t, const struct host_tls *by, char why[HOST_TLS_CAUSE])
{
	if (own(t) == NULL)
		return true;
	X509_STORE *system = by == NULL ? X509_STORE_new() : NULL;
	if (by == NULL) {
		rk_assert(system != NULL);
		(void)X509_STORE_set_default_paths(system);
	}
	bool good = chains_to(t, by == NULL ? system : SSL_CTX_get_cert_store(by->ctx));
	X509_STORE_free(system);
	return good || fail(own(t), X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT, why);
}

bool
host_tls_keeps_subject(const struct host_tls *old, const struct host_tls *fresh, char why[HOST_TLS_CAUSE])
{
	if (own(old) == NULL || own(fresh) == NULL)
		return true;
	char *was = host_tls_subject(own(old)), *is = host_tls_subject(own(fresh));
	bool same = strcasecmp(was, is) == 0;
	if (!same)
		snprintf(why, HOST_TLS_CAUSE, "the new certificate's distinguished name is %s, but the current one's is %s "
		    "(ssl.allow.dn.changes)", is, was);
	rk_mem_put(was);
	rk_mem_put(is);
	return same;
}

static void
say_missing(GENERAL_NAME *name, char why[HOST_TLS_CAUSE])
{
	BIO *b = BIO_new(BIO_s_mem());
	char *text;

	rk_assert(b != NULL);
	(void)GENERAL_NAME_print(b, name);
	int len = (int)BIO_get_mem_data(b, &text);
	snprintf(why, HOST_TLS_CAUSE, "the new certificate lacks a subject alternative name of the current one, %.*s "
	    "(ssl.allow.san.changes)", len, text);
	BIO_free(b);
}

bool
host_tls_keeps_names(const struct host_tls *old, const struct host_tls *fresh, char why[HOST_TLS_CAUSE])
{
	if (own(old) == NULL || own(fresh) == NULL)
		return true;
	GENERAL_NAMES *had = X509_get_ext_d2i(own(old), NID_subject_alt_name, NULL, NULL),
		      *has = X509_get_ext_d2i(own(fresh), NID_subject_alt_name, NULL, NULL);
	bool good = true;

	for (int i = 0; i < sk_GENERAL_NAME_num(had) && good; i++) { /* of none: -1 */
		GENERAL_NAME *one = sk_GENERAL_NAME_value(had, i);
		good = false;
		for (int k = 0; k < sk_GENERAL_NAME_num(has) && !good; k++)
			good = GENERAL_NAME_cmp(one, sk_GENERAL_NAME_value(has, k)) == 0;
		if (!good)
			say_missing(one, why);
	}
	GENERAL_NAMES_free(had);
	GENERAL_NAMES_free(has);
	return good;
}

/* --- the status */

static void
add_digest(const X509 *x, uint8_t sum[SHA256_DIGEST_LENGTH])
{
	uint8_t one[SHA256_DIGEST_LENGTH];

	rk_assert(X509_digest(x, EVP_sha256(), one, NULL) == 1);
	for (size_t i = 0; i < sizeof one; i++)
		sum[i] ^= one[i];
}

void
host_tls_describe(const struct host_tls *t, struct conf_tls_status *to)
{
	const STACK_OF(X509_OBJECT) *anchors = X509_STORE_get0_objects(SSL_CTX_get_cert_store(t->ctx));
	uint8_t trust[SHA256_DIGEST_LENGTH] = { 0 }, certificate[SHA256_DIGEST_LENGTH] = { 0 };

	for (int i = 0; i < sk_X509_OBJECT_num(anchors); i++)
		if (X509_OBJECT_get_type(sk_X509_OBJECT_value(anchors, i)) == X509_LU_X509)
			add_digest(X509_OBJECT_get0_X509(sk_X509_OBJECT_value(anchors, i)), trust);
	rk_assert(OPENSSL_buf2hexstr_ex(to->trust, sizeof to->trust, NULL, trust, sizeof trust, '\0') == 1);
	to->certificate[0] = to->issuer[0] = '\0';
	if (own(t) == NULL)
		return;
	add_digest(own(t), certificate);
	rk_assert(OPENSSL_buf2hexstr_ex(to->certificate, sizeof to->certificate, NULL, certificate, sizeof certificate,
	    '\0') == 1);
	(void)X509_NAME_oneline(X509_get_issuer_name(own(t)), to->issuer, sizeof to->issuer);
}
