/* own.c - what others will make of the certificate that this node shows them. */
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include "src/host/tls/tls.h"

char *
host_own_subject(const struct host_secured *s)
{
	const X509 *own = SSL_CTX_get0_certificate(s->tls->ctx);

	return own == NULL ? NULL : host_tls_subject(own);
}

bool
host_own_named(const struct host_secured *s, const char *host)
{
	return host_tls_is_for(s->tls, host);
}

char *
host_own_orphan(const struct host_secured *s)
{
	X509 *own = SSL_CTX_get0_certificate(s->tls->ctx);
	STACK_OF(X509) *chain = NULL;
	X509_STORE_CTX *c = X509_STORE_CTX_new();
	char *orphan = NULL;

	rk_assert(own != NULL && c != NULL);
	(void)SSL_CTX_get0_chain_certs(s->tls->ctx, &chain);
	rk_assert(X509_STORE_CTX_init(c, SSL_CTX_get_cert_store(s->tls->ctx), own, chain) == 1);
	int error = X509_verify_cert(c) == 1 ? X509_V_OK : X509_STORE_CTX_get_error(c);
	if (error == X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT || error == X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY
	    || error == X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE)
		orphan = host_tls_subject(X509_STORE_CTX_get_current_cert(c));
	X509_STORE_CTX_free(c);
	return orphan;
}
