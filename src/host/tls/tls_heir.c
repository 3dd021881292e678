/* tls_heir.c - whether a new certificate is the old one's heir: the same subject, and no name less. */
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include "src/host/tls/tls.h"

static bool
same_subject(const X509 *old, const X509 *fresh, char *why, size_t why_size)
{
	char *was = host_tls_subject(old), *is = host_tls_subject(fresh);
	bool same = strcasecmp(was, is) == 0;

	if (!same)
		snprintf(why, why_size, "the new certificate's distinguished name is %s, but the current one's is %s "
		    "(ssl.allow.dn.changes)", is, was);
	rk_mem_put(was);
	rk_mem_put(is);
	return same;
}

static void
say_missing(GENERAL_NAME *name, char *why, size_t why_size)
{
	BIO *b = BIO_new(BIO_s_mem());
	char *text;

	rk_assert(b != NULL);
	(void)GENERAL_NAME_print(b, name);
	int len = (int)BIO_get_mem_data(b, &text);
	snprintf(why, why_size, "the new certificate lacks a subject alternative name of the current one, %.*s "
	    "(ssl.allow.san.changes)", len, text);
	BIO_free(b);
}

static bool
keeps_names(const X509 *old, const X509 *fresh, char *why, size_t why_size)
{
	GENERAL_NAMES *had = X509_get_ext_d2i(old, NID_subject_alt_name, NULL, NULL),
		      *has = X509_get_ext_d2i(fresh, NID_subject_alt_name, NULL, NULL);
	bool good = true;

	for (int i = 0; i < sk_GENERAL_NAME_num(had) && good; i++) { /* of none: -1 */
		GENERAL_NAME *one = sk_GENERAL_NAME_value(had, i);
		good = false;
		for (int k = 0; k < sk_GENERAL_NAME_num(has) && !good; k++)
			good = GENERAL_NAME_cmp(one, sk_GENERAL_NAME_value(has, k)) == 0;
		if (!good)
			say_missing(one, why, why_size);
	}
	GENERAL_NAMES_free(had);
	GENERAL_NAMES_free(has);
	return good;
}

bool
host_tls_heir(const struct host_tls *old, const struct host_tls *fresh, bool any_subject, bool any_names, char *why,
    size_t why_size)
{
	const X509 *was = SSL_CTX_get0_certificate(old->ctx), *is = SSL_CTX_get0_certificate(fresh->ctx);

	if (was == NULL || is == NULL)
		return true;
	return (any_subject || same_subject(was, is, why, why_size)) && (any_names || keeps_names(was, is, why, why_size));
}
