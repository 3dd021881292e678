/* tls_say.c - names and reasons of TLS, in words. */
#include <arpa/inet.h>
#include <ctype.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include "src/host/tls/tls.h"

/* --- subjects */

/* What Java has a name for; everything else is written with its number. */
static const struct {
	int nid;
	const char *name;
} short_name[] = {
	{ NID_commonName, "CN" }, { NID_countryName, "C" }, { NID_localityName, "L" }, { NID_stateOrProvinceName, "ST" },
	{ NID_organizationName, "O" }, { NID_organizationalUnitName, "OU" }, { NID_streetAddress, "STREET" },
	{ NID_domainComponent, "DC" }, { NID_userId, "UID" },
};

static void
add_text(BIO *to, const char *p, int len)
{
	int lead = 0, trail = len;

	while (lead < len && (p[lead] == ' ' || p[lead] == '\r'))
		lead++;
	while (trail > lead && (p[trail - 1] == ' ' || p[trail - 1] == '\r'))
		trail--;
	for (int i = 0; i < len; i++) {
		if (p[i] == '\0') {
			BIO_puts(to, "\\00");
			continue;
		}
		if (i < lead || i >= trail || strchr(",=+<>#;\"\\", p[i]) != NULL)
			BIO_write(to, "\\", 1);
		BIO_write(to, p + i, 1);
	}
}

static void
add_entry(BIO *to, const X509_NAME_ENTRY *e)
{
	const ASN1_OBJECT *what = X509_NAME_ENTRY_get_object(e);
	const ASN1_STRING *value = X509_NAME_ENTRY_get_data(e);
	const char *name = NULL;
	unsigned char *der = NULL, *text = NULL;
	char number[100];
	int len;

	for (size_t i = 0; i < rk_countof(short_name); i++)
		if (short_name[i].nid == OBJ_obj2nid(what))
			name = short_name[i].name;
	if (name != NULL && (len = ASN1_STRING_to_UTF8(&text, value)) >= 0) {
		BIO_printf(to, "%s=", name);
		add_text(to, (char *)text, len);
		OPENSSL_free(text);
		return;
	}
	OBJ_obj2txt(number, sizeof number, what, 1);
	BIO_printf(to, "%s=#", name != NULL ? name : number);
	ASN1_TYPE any = { .type = ASN1_STRING_type(value), .value.asn1_string = (ASN1_STRING *)(uintptr_t)value };
	len = i2d_ASN1_TYPE(&any, &der);
	for (int i = 0; i < len; i++)
		BIO_printf(to, "%02x", der[i]);
	OPENSSL_free(der);
}

char *
host_tls_subject(const X509 *x)
{
	const X509_NAME *name = X509_get_subject_name(x);
	BIO *b = BIO_new(BIO_s_mem());
	char *text;

	rk_assert(b != NULL);
	for (int end = X509_NAME_entry_count(name); end > 0;) { /* the last first; those of one set in their order */
		int set = X509_NAME_ENTRY_set(X509_NAME_get_entry(name, end - 1)), from = end;
		while (from > 0 && X509_NAME_ENTRY_set(X509_NAME_get_entry(name, from - 1)) == set)
			from--;
		for (int i = from; i < end; i++) {
			if (i > from)
				BIO_puts(b, "+");
			add_entry(b, X509_NAME_get_entry(name, i));
		}
		if (from > 0)
			BIO_puts(b, ",");
		end = from;
	}
	long len = BIO_get_mem_data(b, &text);
	char *copy = rk_mem_str(text, (size_t)len);
	BIO_free(b);
	return copy;
}

/* --- reasons */

char *
host_tls_cause(SSL *s)
{
	char **cause = SSL_get_app_data(s);

	if (*cause == NULL)
		*cause = rk_mem_get(HOST_TLS_CAUSE);
	return *cause;
}

static void
day(const ASN1_TIME *t, char to[40])
{
	struct tm tm;

	if (ASN1_TIME_to_tm(t, &tm) != 1 || strftime(to, 40, "%Y-%m-%d %H:%M UTC", &tm) == 0)
		strcpy(to, "an invalid date");
}

static void
add_name(char *to, size_t size, const char *p, int len)
{
	size_t n = strlen(to);

	if (n + (size_t)len + 3 >= size)
		return;
	n += (size_t)sprintf(to + n, "%s", n > 0 ? ", " : "");
	for (int i = 0; i < len; i++)
		to[n++] = (char)(isprint((unsigned char)p[i]) ? p[i] : '?');
	to[n] = '\0';
}

char *
host_tls_names(const X509 *x, char *to, size_t size)
{
	GENERAL_NAMES *all = X509_get_ext_d2i(x, NID_subject_alt_name, NULL, NULL);
	char ip[INET6_ADDRSTRLEN], cn[256];
	bool dns = false;

	rk_assert(size > 0);
	to[0] = '\0';
	for (int i = 0; i < sk_GENERAL_NAME_num(all); i++) {
		const GENERAL_NAME *name = sk_GENERAL_NAME_value(all, i);
		if (name->type != GEN_DNS && name->type != GEN_IPADD)
			continue;
		const ASN1_STRING *s = name->type == GEN_DNS ? name->d.dNSName : name->d.iPAddress;
		const uint8_t *p = ASN1_STRING_get0_data(s);
		int len = ASN1_STRING_length(s);
		if (name->type == GEN_DNS)
			add_name(to, size, (const char *)p, len);
		else if ((len == 4 || len == 16) && inet_ntop(len == 4 ? AF_INET : AF_INET6, p, ip, sizeof ip) != NULL)
			add_name(to, size, ip, (int)strlen(ip));
		dns |= name->type == GEN_DNS;
	}
	GENERAL_NAMES_free(all);
	/* the subject's own counts where there is no other */
	if (!dns && X509_NAME_get_text_by_NID(X509_get_subject_name(x), NID_commonName, cn, sizeof cn) > 0)
		add_name(to, size, cn, (int)strlen(cn));
	return to;
}

static void
explain_name(X509_STORE_CTX *s, const X509 *x, const char *subject, char *to)
{
	X509_VERIFY_PARAM *p = X509_STORE_CTX_get0_param(s);
	const char *host = X509_VERIFY_PARAM_get0_host(p, 0);
	char *ip = host == NULL ? X509_VERIFY_PARAM_get1_ip_asc(p) : NULL, names[200];

	snprintf(to, HOST_TLS_CAUSE, "hostname verification failed: the certificate of %s is for %s, not for %s; check its "
	    "subject alternative names, advertised.listeners and ssl.endpoint.identification.algorithm",
	    subject, host_tls_names(x, names, sizeof names), host != NULL ? host : ip != NULL ? ip : "this host");
	OPENSSL_free(ip);
}

static void
explain(int error, const X509 *x, const char *subject, char *to)
{
	char when[40], *issuer;

	switch (error) {
	case X509_V_ERR_CERT_HAS_EXPIRED:
		day(X509_get0_notAfter(x), when);
		snprintf(to, HOST_TLS_CAUSE, "the certificate of %s expired on %s", subject, when);
		return;
	case X509_V_ERR_CERT_NOT_YET_VALID:
		day(X509_get0_notBefore(x), when);
		snprintf(to, HOST_TLS_CAUSE, "the certificate of %s is not valid before %s", subject, when);
		return;
	case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
	case X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN:
	case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT:
	case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
	case X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE:
		issuer = X509_NAME_oneline(X509_get_issuer_name(x), NULL, 0);
		snprintf(to, HOST_TLS_CAUSE, "the certificate of %s was issued by %s, a certificate authority that is not in the "
		    "trust store", subject, issuer == NULL ? "an unknown issuer" : issuer);
		OPENSSL_free(issuer);
		return;
	default:
		snprintf(to, HOST_TLS_CAUSE, "the certificate of %s: %s", subject, X509_verify_cert_error_string(error));
	}
}

void
host_tls_explain(int error, const X509 *x, char to[HOST_TLS_CAUSE])
{
	char *subject = host_tls_subject(x);

	explain(error, x, subject, to);
	rk_mem_put(subject);
}

int
host_tls_verified(int good, X509_STORE_CTX *s)
{
	SSL *ssl = X509_STORE_CTX_get_ex_data(s, SSL_get_ex_data_X509_STORE_CTX_idx());
	X509 *x = X509_STORE_CTX_get_current_cert(s);
	char *to = good ? NULL : host_tls_cause(ssl);

	if (good || to[0] != '\0')
		return good;
	char *subject = x == NULL ? NULL : host_tls_subject(x);
	int error = X509_STORE_CTX_get_error(s);
	if (subject == NULL)
		snprintf(to, HOST_TLS_CAUSE, "%s", X509_verify_cert_error_string(error));
	else if (error == X509_V_ERR_HOSTNAME_MISMATCH || error == X509_V_ERR_IP_ADDRESS_MISMATCH)
		explain_name(s, x, subject, to);
	else if (host_tls_weak_error(error, x))
		snprintf(to, HOST_TLS_CAUSE, "the certificate of %s has %s; replace it, or set " HOST_TLS_ALLOW_WEAK "=true to "
			"accept it as Apache Kafka does", subject,
		    error == X509_V_ERR_CA_MD_TOO_WEAK ? "a SHA-1 signature" : "a key of less than 2048 bits");
	else
		explain(error, x, subject, to);
	rk_mem_put(subject);
	return 0;
}

static const struct {
	int reason;
	const char *says;
} words[] = {
	{ SSL_R_NO_SHARED_CIPHER, "the peer supports none of the enabled cipher suites (ssl.cipher.suites)" },
	{ SSL_R_NO_SUITABLE_SIGNATURE_ALGORITHM, "the peer supports no signature algorithm for the type of our key" },
	{ SSL_R_UNSUPPORTED_PROTOCOL, "the peer supports none of the enabled TLS versions (ssl.enabled.protocols)" },
	{ SSL_R_VERSION_TOO_LOW, "the peer supports none of the enabled TLS versions (ssl.enabled.protocols)" },
	/* Java and librdkafka keep a certificate to themselves whose issuer is not among those that the handshake names. */
	{ SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE, "the peer sent no client certificate, but ssl.client.auth=required (most "
	    "clients also send none if their certificate's issuer is not in this listener's trust store)" },
	{ SSL_R_WRONG_VERSION_NUMBER, "the response is not TLS: check whether the peer's listener is plaintext" },
	{ SSL_AD_REASON_OFFSET + SSL_AD_CERTIFICATE_UNKNOWN,
	    "the peer rejected our certificate (alert: certificate unknown)" },
	{ SSL_AD_REASON_OFFSET + SSL_AD_UNKNOWN_CA,
	    "the peer does not trust the certificate authority that issued our certificate (alert: unknown CA)" },
	{ SSL_AD_REASON_OFFSET + SSL_AD_BAD_CERTIFICATE, "the peer rejected our certificate (alert: bad certificate)" },
	{ SSL_AD_REASON_OFFSET + SSL_AD_CERTIFICATE_EXPIRED, "the peer reports that our certificate has expired" },
	{ SSL_AD_REASON_OFFSET + SSL_AD_PROTOCOL_VERSION,
	    "the peer supports none of the enabled TLS versions (ssl.enabled.protocols)" },
	{ SSL_AD_REASON_OFFSET + SSL_AD_HANDSHAKE_FAILURE, "the peer found no common TLS version or cipher suite, or requires "
	    "a client certificate (alert: handshake failure)" },
	{ SSL_AD_REASON_OFFSET + TLS13_AD_CERTIFICATE_REQUIRED,
	    "the peer requires a client certificate (ssl.keystore.location)" },
};

const char *
host_tls_reason(void)
{
	unsigned long e = ERR_peek_error();
	const char *text = ERR_reason_error_string(e);

	for (size_t i = 0; i < rk_countof(words); i++)
		if (ERR_GET_REASON(e) == words[i].reason)
			return words[i].says;
	return text == NULL ? "the peer closed the connection" : text;
}

const char *
host_tls_stranger(uint8_t first)
{
	if (first == 0)
		return "the client sent plaintext: its security.protocol is not SSL or SASL_SSL";
	if (isupper(first))
		return "the client sent plaintext that looks like HTTP; this port uses the Kafka protocol over TLS";
	return "the client sent data that is not TLS";
}
