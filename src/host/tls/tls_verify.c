/* tls_verify.c - where Java accepts a certificate that OpenSSL rejects.
 *
 * Java ignores the validity period of a trust anchor, allows a wildcard over a single label (*.kafka) unless a public
 * authority issued it, and accepts RSA-1024 and SHA-1. The first two hold for every configured trust store. The third
 * needs rookery.ssl.allow.weak.certificates. OpenSSL's security level stays in force for everything else. */
#include <fnmatch.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include "src/host/tls/tls.h"

enum { JAVA_KEY_BITS_MIN = 1024, STRONG_BITS = 112 };

/* --- names */

/* Wildcards count in the leftmost label only, and at least one label must follow. */
static bool
matches_wildcard(const ASN1_STRING *name, const char *host)
{
	static const char allowed[] = RK_ALNUM "-.*";
	size_t len = (size_t)ASN1_STRING_length(name);
	char pattern[256], label[64];

	if (len == 0 || len >= sizeof pattern)
		return false;
	*(char *)mempcpy(pattern, ASN1_STRING_get0_data(name), len) = '\0';
	char *domain = strchr(pattern, '.');
	size_t label_len = strcspn(host, ".");
	if (strspn(pattern, allowed) != len || domain == NULL || domain[1] == '\0' || strchr(domain, '*') != NULL
	    || label_len == 0 || label_len >= sizeof label || strcasecmp(domain, host + label_len) != 0)
		return false;
	*domain = '\0';
	*(char *)mempcpy(label, host, label_len) = '\0';
	return fnmatch(pattern, label, FNM_CASEFOLD) == 0;
}

bool
host_tls_java_wildcard(const X509 *x, const char *host)
{
	GENERAL_NAMES *names = X509_get_ext_d2i(x, NID_subject_alt_name, NULL, NULL);
	const X509_NAME *subject = X509_get_subject_name(x);
	bool has_dns = false, matches = false;
	int last_cn = -1;

	for (int i = 0; i < sk_GENERAL_NAME_num(names); i++) {
		const GENERAL_NAME *name = sk_GENERAL_NAME_value(names, i);
		has_dns |= name->type == GEN_DNS;
		matches |= name->type == GEN_DNS && matches_wildcard(name->d.dNSName, host);
	}
	GENERAL_NAMES_free(names);
	for (int i = -1; !has_dns && (i = X509_NAME_get_index_by_NID(subject, NID_commonName, i)) >= 0;)
		last_cn = i;
	return last_cn < 0 ? matches : matches_wildcard(X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, last_cn)), host);
}

/* --- weak keys and signatures that Java accepts */

bool
host_tls_weak_key(const X509 *x)
{
	const EVP_PKEY *key = X509_get0_pubkey(x);

	return key != NULL && EVP_PKEY_get_bits(key) >= JAVA_KEY_BITS_MIN && EVP_PKEY_get_security_bits(key) < STRONG_BITS;
}

bool
host_tls_weak_signature(X509 *x)
{
	int digest;

	return X509_get_signature_info(x, &digest, NULL, NULL, NULL) == 1 && digest == NID_sha1;
}

bool
host_tls_weak_error(int error, X509 *x)
{
	if (error == X509_V_ERR_EE_KEY_TOO_SMALL || error == X509_V_ERR_CA_KEY_TOO_SMALL)
		return host_tls_weak_key(x);
	return error == X509_V_ERR_CA_MD_TOO_WEAK && host_tls_weak_signature(x);
}

/* --- the peer's chain */

static bool
is_anchor(X509_STORE_CTX *s, const X509 *x)
{
	STACK_OF(X509) *same_subject = X509_STORE_CTX_get1_certs(s, X509_get_subject_name(x));
	bool found = false;

	for (int i = 0; i < sk_X509_num(same_subject) && !found; i++)
		found = X509_cmp(sk_X509_value(same_subject, i), x) == 0;
	sk_X509_pop_free(same_subject, X509_free);
	return found;
}

static bool
java_accepts(X509_STORE_CTX *s, bool allow_weak)
{
	X509_VERIFY_PARAM *param = X509_STORE_CTX_get0_param(s);
	X509 *x = X509_STORE_CTX_get_current_cert(s);
	int error = X509_STORE_CTX_get_error(s);

	if (x == NULL)
		return false;
	if (host_tls_weak_error(error, x))
		return allow_weak;
	if ((X509_VERIFY_PARAM_get_flags(param) & X509_V_FLAG_PARTIAL_CHAIN) == 0) /* the system's authorities */
		return false;
	if (error == X509_V_ERR_CERT_HAS_EXPIRED || error == X509_V_ERR_CERT_NOT_YET_VALID)
		return is_anchor(s, x);
	const char *host = error == X509_V_ERR_HOSTNAME_MISMATCH ? X509_VERIFY_PARAM_get0_host(param, 0) : NULL;
	return host != NULL && host_tls_java_wildcard(x, host);
}

static int
verify(int good, X509_STORE_CTX *s, bool allow_weak)
{
	if (good || !java_accepts(s, allow_weak))
		return host_tls_verified(good, s);
	X509_STORE_CTX_set_error(s, X509_V_OK);
	return 1;
}

static int
verify_strong(int good, X509_STORE_CTX *s)
{
	return verify(good, s, false);
}

static int
verify_allowing_weak(int good, X509_STORE_CTX *s)
{
	return verify(good, s, true);
}

void
host_tls_set_verify(SSL_CTX *ctx, int mode, bool allow_weak)
{
	SSL_CTX_set_verify(ctx, mode, allow_weak ? verify_allowing_weak : verify_strong);
}

/* --- our own chain */

typedef int security_callback(const SSL *, const SSL_CTX *, int op, int bits, int nid, void *other, void *arg);

/* arg is OpenSSL's own callback, which takes no argument itself. */
static int
check_security(const SSL *ssl, const SSL_CTX *ctx, int op, int bits, int nid, void *other, void *arg)
{
	if ((op == SSL_SECOP_EE_KEY || op == SSL_SECOP_CA_KEY) && host_tls_weak_key(other))
		return 1;
	if (op == SSL_SECOP_CA_MD && host_tls_weak_signature(other))
		return 1;
	return ((security_callback *)arg)(ssl, ctx, op, bits, nid, other, NULL);
}

void
host_tls_allow_weak_identity(SSL_CTX *ctx)
{
	SSL_CTX_set0_security_ex_data(ctx, (void *)SSL_CTX_get_security_callback(ctx));
	SSL_CTX_set_security_callback(ctx, check_security);
}
