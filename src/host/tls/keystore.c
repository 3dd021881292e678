/* keystore.c - recognizes a store's format, runs its reader, and reports errors and warnings. */
#include <openssl/err.h>
#include <openssl/pem.h>
#include <sys/mman.h>
#include "base/mem.h"
#include "base/formats/text.h"
#include "src/host/tls/keystore_in.h"
#include "src/host/disk/regular.h"

enum {
	FILE_BYTES_MAX = 32 << 20,
	ITERATIONS_MAX = 20000000, /* Java allows 5,000,000 each for the MAC, the certificates and a key */
};

/* --- messages */

void
host_store_at(struct store_reader *r, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(r->place, sizeof r->place, fmt, ap);
	va_end(ap);
}

static void rk_format(4, 0)
print_at_place(const struct store_reader *r, char *to, size_t size, const char *fmt, va_list ap)
{
	size_t n = (size_t)snprintf(to, size, "%s%s", r->place, r->place[0] == '\0' ? "" : ": ");

	rk_assert(n < size);
	vsnprintf(to + n, size - n, fmt, ap);
}

void
host_store_fail(struct store_reader *r, enum host_keystore_password blamed, const char *fmt, ...)
{
	va_list ap;

	if (!store_ok(r))
		return;
	r->out->blamed = blamed;
	va_start(ap, fmt);
	print_at_place(r, r->error, sizeof r->error, fmt, ap);
	va_end(ap);
}

void
host_store_warn(struct store_reader *r, const char *fmt, ...)
{
	struct host_keystore *s = r->out;
	char text[600] = "further warnings about this store are suppressed";
	va_list ap;

	if (s->warnings == HOST_KEYSTORE_WARNINGS)
		return;
	va_start(ap, fmt);
	if (s->warnings < HOST_KEYSTORE_WARNINGS - 1)
		print_at_place(r, text, sizeof text, fmt, ap);
	va_end(ap);
	s->warning[s->warnings++] = rk_mem_str(text, strlen(text));
}

const char *
host_keystore_blamed(const struct host_keystore *s, bool trust)
{
	if (s->blamed == HOST_STORE_PASSWORD)
		return trust ? "ssl.truststore.password" : "ssl.keystore.password";
	return s->blamed == HOST_KEY_PASSWORD ? "ssl.key.password" : NULL;
}

/* --- formats */

static bool
begins_with(const struct store_reader *r, const char *magic)
{
	return r->in.len >= strlen(magic) && memcmp(r->in.bytes, magic, strlen(magic)) == 0;
}

/* Binary certificates, one after the other. False: the file does not begin with one. */
static bool
read_der(struct store_reader *r)
{
	const uint8_t *start = r->in.bytes, *p = start, *end = start + r->in.len;

	while (p < end && store_ok(r)) {
		size_t pos = (size_t)(p - start);
		X509 *x = d2i_X509(NULL, &p, end - p);
		if (x == NULL && pos == 0)
			return false;
		r->out->form = "DER";
		host_store_at(r, "byte %zu", pos);
		(void)host_store_add_cert(r, x, true);
		while (p < end && (*p == '\r' || *p == '\n'))
			p++;
	}
	return true;
}

static bool
has_pem_marker(const void *text, size_t len)
{
	return memmem(text, len, "-BEGIN", 6) != NULL || memmem(text, len, "-END ", 5) != NULL;
}

/* False: it is not PEM. */
static bool
read_pem(struct store_reader *r)
{
	const char *text = r->in.bytes;
	size_t len = r->in.len, room = 0;
	char *decoded = NULL;
	const char *trouble = NULL;
	uint32_t line = 0;

	if (begins_with(r, "\xff\xfe") || begins_with(r, "\xfe\xff")) { /* UTF-16, as PowerShell writes it */
		room = rk_text_room(len);
		text = decoded = rk_mem_get(room);
		trouble = rk_text_read(r->in.bytes, r->in.len, decoded, &len, &line);
	}
	bool is_pem = trouble != NULL || has_pem_marker(text, len);
	if (is_pem)
		r->out->form = "PEM";
	if (trouble != NULL)
		host_store_fail(r, HOST_NO_PASSWORD, "line %" PRIu32 ": %s", line, trouble);
	else if (is_pem)
		host_store_pem(r, text, len, true, !r->in.trust);
	if (decoded != NULL)
		OPENSSL_cleanse(decoded, room);
	rk_mem_put(decoded);
	return is_pem;
}

static void
read_any(struct store_reader *r)
{
	const uint8_t *p = r->in.bytes;
	bool asn1 = r->in.len >= 3 && p[0] == 0x30 && ((p[1] >= 0x80 && p[1] <= 0x84) || p[2] == V_ASN1_INTEGER);

	if (r->in.len == 0) {
		host_store_fail(r, HOST_NO_PASSWORD, "it is empty");
	} else if (begins_with(r, "\xfe\xed\xfe\xed")) {
		r->out->form = "JKS";
		host_store_jks(r);
	} else if (begins_with(r, "\xce\xce\xce\xce")) {
		r->out->form = "JCEKS";
		host_store_fail(r, HOST_NO_PASSWORD, "JCEKS is not supported: convert it with \"keytool -importkeystore "
			"-srckeystore FILE -srcstoretype JCEKS -destkeystore NEW.p12 -deststoretype PKCS12\"");
	} else if (asn1) {
		if (!read_der(r))
			host_store_pkcs12(r);
	} else if (!read_pem(r)) {
		bool base64 = begins_with(r, "MII") || begins_with(r, "/u3+7Q") || begins_with(r, "LS0tLS1");
		host_store_fail(r, HOST_NO_PASSWORD, "it is not in PKCS12, JKS or PEM format%s",
		    base64 ? "; it looks like base64: decode it with \"base64 -d\"" : "");
	}
}

/* --- entry points */

static struct store_reader
begin(struct host_keystore *s, const struct host_keystore_source *in)
{
	struct store_reader r = { .out = s, .in = *in };

	*s = (struct host_keystore){ .cert = sk_X509_new_null() };
	rk_assert(s->cert != NULL);
	if (in->iterations_max == 0)
		r.in.iterations_max = ITERATIONS_MAX;
	if (in->password != NULL && in->password[0] == '\0')
		r.in.password = NULL;
	if (in->key_password == NULL)
		r.in.key_password = r.in.password;
	return r;
}

static bool
finish(struct store_reader *r, char *why, size_t why_size)
{
	r->place[0] = '\0';
	if (store_ok(r))
		host_store_select(r);
	for (uint32_t i = 0; i < r->certs; i++)
		X509_free(r->cert[i].x509);
	for (uint32_t i = 0; i < r->keys; i++)
		EVP_PKEY_free(r->key[i].key);
	rk_mem_put(r->cert);
	rk_mem_put(r->key);
	ERR_clear_error();
	if (store_ok(r))
		return true;
	host_keystore_free(r->out);
	snprintf(why, why_size, "%s", r->error);
	return false;
}

bool
host_keystore_parse(struct host_keystore *s, const struct host_keystore_source *in, char *why, size_t why_size)
{
	struct store_reader r = begin(s, in);

	read_any(&r);
	return finish(&r, why, why_size);
}

static bool
read_file(struct host_keystore *s, const char *path, struct host_keystore_source in, char *why, size_t why_size)
{
	const char *trouble;
	char *bytes = host_read_regular(path, FILE_BYTES_MAX, &in.len, &trouble);

	*s = (struct host_keystore){ 0 };
	if (bytes == NULL) {
		snprintf(why, why_size, "%s", trouble);
		return false;
	}
	in.bytes = bytes;
	bool good = host_keystore_parse(s, &in, why, why_size);
	OPENSSL_cleanse(bytes, in.len);
	rk_mem_put(bytes);
	return good;
}

bool
host_keystore_read(struct host_keystore *s, const char *path, const char *password, const char *key_password, char *why,
    size_t why_size)
{
	struct host_keystore_source in = { .password = password, .key_password = key_password };

	return read_file(s, path, in, why, why_size);
}

bool
host_truststore_read(struct host_keystore *s, const char *path, const char *password, char *why, size_t why_size)
{
	return read_file(s, path, (struct host_keystore_source){ .trust = true, .password = password }, why, why_size);
}

static bool
read_text(struct host_keystore *s, const char *pem, struct host_keystore_source in, char *why, size_t why_size)
{
	struct store_reader r = begin(s, &in);

	s->form = "PEM";
	host_store_pem(&r, pem, strlen(pem), true, !in.trust);
	return finish(&r, why, why_size);
}

bool
host_keystore_text(struct host_keystore *s, const char *pem, const char *key_password, char *why, size_t why_size)
{
	return read_text(s, pem, (struct host_keystore_source){ .key_password = key_password }, why, why_size);
}

bool
host_truststore_text(struct host_keystore *s, const char *pem, char *why, size_t why_size)
{
	return read_text(s, pem, (struct host_keystore_source){ .trust = true }, why, why_size);
}

bool
host_keystore_pair(struct host_keystore *s, const char *key, const char *chain, const char *key_password, char *why,
    size_t why_size)
{
	struct store_reader r = begin(s, &(struct host_keystore_source){ .key_password = key_password });
	const char *property = "ssl.keystore.key";
	char cause[sizeof r.error];

	s->form = "PEM";
	host_store_pem(&r, key, strlen(key), false, true);
	if (store_ok(&r)) {
		host_store_pem(&r, chain, strlen(chain), true, false);
		if (!store_ok(&r))
			property = "ssl.keystore.certificate.chain";
	}
	if (finish(&r, cause, sizeof cause))
		return true;
	snprintf(why, why_size, "%s: %s", property, cause);
	return false;
}

void
host_keystore_free(struct host_keystore *s)
{
	sk_X509_pop_free(s->cert, X509_free);
	sk_X509_pop_free(s->untrusted, X509_free);
	EVP_PKEY_free(s->key);
	if (s->next != NULL)
		host_keystore_free(s->next);
	rk_mem_put(s->next);
	while (s->warnings > 0)
		rk_mem_put(s->warning[--s->warnings]);
	*s = (struct host_keystore){ .form = s->form, .blamed = s->blamed };
}

bool
host_keystore_file(const struct host_keystore *s, bool key, char path[40])
{
	int fd = memfd_create("keystore", MFD_CLOEXEC);
	BIO *b = BIO_new(BIO_s_mem());
	char *text;

	rk_assert(b != NULL && (!key || s->key != NULL));
	bool good = !key || PEM_write_bio_PrivateKey(b, s->key, NULL, NULL, 0, NULL, NULL) == 1;
	for (int i = 0; !key && good && i < sk_X509_num(s->cert); i++)
		good = PEM_write_bio_X509(b, sk_X509_value(s->cert, i)) == 1;
	long len = BIO_get_mem_data(b, &text);
	good = good && fd >= 0 && write(fd, text, (size_t)len) == len;
	BIO_free(b);
	snprintf(path, 40, "/proc/self/fd/%d", fd);
	return good;
}
