/* security_cert.c - a small authority of one's own, by OpenSSL's library. */
#include <openssl/bn.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include "src/cmd/security/security.h"
#include "src/host/tls/keystore.h"
#include "src/host/tls/tls.h"

enum { EARLIER_S = 3600 }; /* for machines whose clocks are late */

static void
add(X509 *x, X509V3_CTX *ctx, int nid, const char *value)
{
	X509_EXTENSION *e = X509V3_EXT_conf_nid(NULL, ctx, nid, value);

	rk_assert(e != NULL && X509_add_ext(x, e, -1) == 1);
	X509_EXTENSION_free(e);
}

/* The last name is the one that is read first: "CN=name,OU=unit". */
static X509 *
blank(EVP_PKEY *key, const char *name, const char *unit, int days)
{
	X509 *x = X509_new();
	BIGNUM *serial = BN_new();
	X509_NAME *subject = X509_get_subject_name(x);

	rk_assert(x != NULL && serial != NULL && X509_set_version(x, 2) == 1);
	rk_assert(BN_rand(serial, 127, BN_RAND_TOP_ONE, BN_RAND_BOTTOM_ANY) == 1);
	rk_assert(BN_to_ASN1_INTEGER(serial, X509_get_serialNumber(x)) != NULL);
	BN_free(serial);
	rk_assert(X509_gmtime_adj(X509_getm_notBefore(x), -EARLIER_S) != NULL);
	rk_assert(X509_time_adj_ex(X509_getm_notAfter(x), days, 0, NULL) != NULL);
	if (unit != NULL)
		rk_assert(X509_NAME_add_entry_by_txt(subject, "OU", MBSTRING_UTF8, (const unsigned char *)unit, -1, -1, 0) == 1);
	/* a subject's name has 64 characters at most; who looks at hosts looks at the alternative names */
	rk_assert(X509_NAME_add_entry_by_txt(subject, "CN", MBSTRING_UTF8, (const unsigned char *)name,
		      (int)rk_min((int64_t)strlen(name), 64), -1, 0) == 1);
	rk_assert(X509_set_pubkey(x, key) == 1);
	return x;
}

void
cmd_authority_new(struct cmd_authority *a, const char *name, int days)
{
	X509V3_CTX ctx;

	*a = (struct cmd_authority){ .key = EVP_EC_gen("P-256"), .count = 1, .is_last = true };
	rk_assert(a->key != NULL);
	a->cert = blank(a->key, name, NULL, days);
	rk_assert(X509_set_issuer_name(a->cert, X509_get_subject_name(a->cert)) == 1);
	X509V3_set_ctx(&ctx, a->cert, a->cert, NULL, NULL, 0);
	add(a->cert, &ctx, NID_basic_constraints, "critical,CA:TRUE,pathlen:0");
	add(a->cert, &ctx, NID_key_usage, "critical,keyCertSign,cRLSign");
	add(a->cert, &ctx, NID_subject_key_identifier, "hash");
	rk_assert(X509_sign(a->cert, a->key, EVP_sha256()) > 0);
	a->trusted = cmd_authority_text(a, false);
}

static void
take_certificates(struct cmd_authority *a, STACK_OF(X509) *all, EVP_PKEY *key)
{
	BIO *b = BIO_new(BIO_s_mem());
	char *text;

	a->count = (uint32_t)sk_X509_num(all);
	(void)X509_NAME_oneline(X509_get_subject_name(sk_X509_value(all, 0)), a->first_name, sizeof a->first_name);
	for (uint32_t i = 0; i < a->count; i++) {
		X509 *x = sk_X509_value(all, (int)i);
		rk_assert(b != NULL && PEM_write_bio_X509(b, x) == 1);
		if (key == NULL || a->key != NULL || X509_check_private_key(x, key) != 1)
			continue;
		rk_assert(X509_up_ref(x) == 1 && EVP_PKEY_up_ref(key) == 1);
		a->key = key;
		a->cert = x;
		a->is_last = i + 1 == a->count;
	}
	long len = BIO_get_mem_data(b, &text);
	a->trusted = rk_mem_str(text, (size_t)len);
	BIO_free(b);
}

bool
cmd_authority_read(struct cmd_authority *a, const char *cert_path, const char *key_path, char *why, size_t size)
{
	struct host_keystore cert, key = { 0 };
	char said[300];

	*a = (struct cmd_authority){ 0 };
	if (!host_keystore_read(&cert, cert_path, NULL, NULL, said, sizeof said)) {
		snprintf(why, size, "%s: %s", cert_path, said);
		return false;
	}
	if (key_path != NULL && !host_keystore_read(&key, key_path, NULL, NULL, said, sizeof said)) {
		snprintf(why, size, "%s: %s", key_path, said);
		host_keystore_free(&cert);
		return false;
	}
	if (cert.certs == 1 || cert.certs == 2)
		take_certificates(a, cert.cert, key.key);
	bool good = a->count > 0 && (key_path == NULL || a->key != NULL);
	if (a->count == 0)
		snprintf(why, size, "%s must contain one certificate, or two during a rotation", cert_path);
	else if (!good)
		snprintf(why, size, "%s is not the private key of a certificate in %s", key_path, cert_path);
	if (!good)
		cmd_authority_free(a);
	host_keystore_free(&cert);
	host_keystore_free(&key);
	ERR_clear_error();
	return good;
}

void
cmd_authority_free(struct cmd_authority *a)
{
	EVP_PKEY_free(a->key);
	X509_free(a->cert);
	rk_mem_put(a->trusted);
	*a = (struct cmd_authority){ 0 };
}

static bool
contains(const struct host_keystore *s, const X509 *x)
{
	for (int i = 0; i < sk_X509_num(s->cert); i++)
		if (X509_cmp(sk_X509_value(s->cert, i), x) == 0)
			return true;
	return false;
}

char *
cmd_trust_edit(const char *trusted, const char *add, const char *drop)
{
	struct host_keystore has = { 0 }, more = { 0 }, less = { 0 };
	char why[300], *text, *result = NULL;
	BIO *b = BIO_new(BIO_s_mem());

	if ((trusted == NULL || host_truststore_text(&has, trusted, why, sizeof why))
	    && host_truststore_text(&more, add, why, sizeof why)
	    && (drop == NULL || host_truststore_text(&less, drop, why, sizeof why))) {
		for (int i = 0; i < sk_X509_num(has.cert); i++)
			rk_assert(contains(&less, sk_X509_value(has.cert, i)) || PEM_write_bio_X509(b, sk_X509_value(has.cert, i)) == 1);
		for (int i = 0; i < sk_X509_num(more.cert); i++) {
			X509 *x = sk_X509_value(more.cert, i);
			rk_assert(contains(&has, x) || contains(&less, x) || PEM_write_bio_X509(b, x) == 1);
		}
		long len = BIO_get_mem_data(b, &text);
		result = len > 0 ? rk_mem_str(text, (size_t)len) : NULL;
	}
	BIO_free(b);
	host_keystore_free(&has);
	host_keystore_free(&more);
	host_keystore_free(&less);
	return result;
}

bool
cmd_trust_includes(const struct cmd_props *p, const char *pem)
{
	const char *text = cmd_props_get(p, "ssl.truststore.certificates"), *path = cmd_props_get(p,
	    "ssl.truststore.location");
	struct host_keystore has = { 0 }, wanted = { 0 };
	char why[300];
	bool found = false;

	if ((text != NULL ? host_truststore_text(&has, text, why, sizeof why) : path != NULL
	    && host_truststore_read(&has, path, cmd_props_get(p, "ssl.truststore.password"), why, sizeof why))
	    && host_truststore_text(&wanted, pem, why, sizeof why))
		for (int i = 0; i < sk_X509_num(wanted.cert); i++)
			found |= contains(&has, sk_X509_value(wanted.cert, i));
	host_keystore_free(&has);
	host_keystore_free(&wanted);
	return found;
}

char *
cmd_certificate_names(const char *path, char *to, size_t size)
{
	struct host_keystore s;
	char why[300];

	to[0] = '\0';
	if (!host_keystore_read(&s, path, NULL, NULL, why, sizeof why))
		return to;
	if (s.certs > 0)
		host_tls_names(sk_X509_value(s.cert, 0), to, size);
	host_keystore_free(&s);
	return to;
}

static char *
text_of(EVP_PKEY *key, X509 *cert)
{
	BIO *b = BIO_new(BIO_s_secmem());
	char *text;

	rk_assert(b != NULL && (key == NULL || PEM_write_bio_PKCS8PrivateKey(b, key, NULL, NULL, 0, NULL, NULL) == 1)
		  && (cert == NULL || PEM_write_bio_X509(b, cert) == 1));
	long len = BIO_get_mem_data(b, &text);
	char *copy = rk_mem_str(text, (size_t)len);
	BIO_free(b);
	return copy;
}

char *
cmd_authority_text(const struct cmd_authority *a, bool key)
{
	return text_of(key ? a->key : NULL, key ? NULL : a->cert);
}

char *
cmd_authority_issue(const struct cmd_authority *a, const char *name, const char *unit, const char *names, int days)
{
	EVP_PKEY *key = EVP_EC_gen("P-256");
	X509V3_CTX ctx;

	rk_assert(key != NULL);
	X509 *x = blank(key, name, unit, days);
	rk_assert(X509_set_issuer_name(x, X509_get_subject_name(a->cert)) == 1);
	X509V3_set_ctx(&ctx, a->cert, x, NULL, NULL, 0);
	X509_EXTENSION *e = X509V3_EXT_conf_nid(NULL, &ctx, NID_subject_alt_name, names);
	char *text = NULL;
	if (e != NULL && X509_add_ext(x, e, -1) == 1) {
		add(x, &ctx, NID_basic_constraints, "critical,CA:FALSE");
		add(x, &ctx, NID_key_usage, "critical,digitalSignature");
		add(x, &ctx, NID_ext_key_usage, "serverAuth,clientAuth");
		add(x, &ctx, NID_subject_key_identifier, "hash");
		add(x, &ctx, NID_authority_key_identifier, "keyid");
		rk_assert(X509_sign(x, a->key, EVP_sha256()) > 0);
		text = text_of(key, x);
	}
	X509_EXTENSION_free(e);
	EVP_PKEY_free(key);
	X509_free(x);
	ERR_clear_error();
	return text;
}
