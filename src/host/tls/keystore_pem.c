/* keystore_pem.c - reads PEM as Kafka does: white space does not matter, and text between blocks is skipped.
 *
 * OpenSSL's reader needs each marker at the start of a line, and does not say where it failed. Unlike Kafka, which
 * skips a block that it cannot match, this reader fails on any damaged block and names its line. */
#include <ctype.h>
#include <openssl/pem.h>
#include "base/formats/base64.h"
#include "base/mem.h"
#include "src/host/tls/keystore_in.h"

enum { LABEL = 48, HEADERS = 256 };

struct marker {
	const char *start, *end; /* including its dashes */
	bool begins;
	char label[LABEL];
};

struct pem {
	struct store_reader *r;
	const char *text, *end;
	const char *counted; /* line is the line of this byte */
	uint32_t line;
	bool with_certs, with_key;
};

struct block {
	const char *label;
	char headers[HEADERS]; /* of a key that is encrypted in OpenSSL's traditional way */
	uint8_t *der;
	size_t room;
	long len;
};

/* Makes the line of at the place for messages. Positions are asked for in ascending order. */
static uint32_t
locate(struct pem *p, const char *at)
{
	for (; p->counted < at; p->counted++)
		p->line += *p->counted == '\n' || (*p->counted == '\r' && (p->counted + 1 == p->end || p->counted[1] != '\n'));
	host_store_at(p->r, "line %" PRIu32, p->line);
	return p->line;
}

/* --- markers */

static bool
has_at(const struct pem *p, const char *at, const char *word)
{
	return (size_t)(p->end - at) >= strlen(word) && memcmp(at, word, strlen(word)) == 0;
}

static bool
is_commented_out(const struct pem *p, const char *at)
{
	while (at > p->text && (at[-1] == ' ' || at[-1] == '\t' || at[-1] == '-'))
		at--;
	const char *behind = at;
	while (at > p->text && at[-1] == '#')
		at--;
	if (at == behind)
		return false;
	while (at > p->text && (at[-1] == ' ' || at[-1] == '\t'))
		at--;
	return at == p->text || at[-1] == '\n' || at[-1] == '\r';
}

/* word: where BEGIN or END stands. */
static bool
parse_marker(const struct pem *p, const char *word, struct marker *m)
{
	const char *at = word + (m->begins ? 5 : 3);
	size_t len = 0;

	for (m->start = word; m->start > p->text && m->start[-1] == '-';)
		m->start--;
	for (; at < p->end && (isalnum((uint8_t)*at) || isspace((uint8_t)*at)) && len < LABEL - 1; at++)
		if (!isspace((uint8_t)*at) || (len > 0 && m->label[len - 1] != ' '))
			m->label[len++] = isspace((uint8_t)*at) ? ' ' : *at;
	m->label[len > 0 && m->label[len - 1] == ' ' ? len - 1 : len] = '\0';
	for (m->end = at; m->end < p->end && *m->end == '-';)
		m->end++;
	bool known = strstr(m->label, "CERTIFICATE") != NULL || strstr(m->label, "PRIVATE KEY") != NULL;
	if (word - m->start == 1 && m->start > p->text && isalnum((uint8_t)m->start[-1]) && isspace((uint8_t)at[-1]))
		return false; /* a comment such as "FRONT-END CERTIFICATE", followed by the dashes of the next block */
	return m->start < word && m->end > at && len > 0 && (known || word - m->start >= 5);
}

/* outside: between blocks, where a marker without its dashes would hide a whole block. */
static bool
next_marker(struct pem *p, const char *from, bool outside, struct marker *m)
{
	for (const char *at = from; at < p->end; at++) {
		m->begins = *at == 'B' && has_at(p, at, "BEGIN");
		if ((!m->begins && (*at != 'E' || !has_at(p, at, "END"))) || is_commented_out(p, at))
			continue;
		if (parse_marker(p, at, m))
			return true;
		if (outside && m->begins && strncmp(m->label, "CERTIFICATE", 11) == 0) {
			(void)locate(p, at);
			host_store_warn(p->r, "BEGIN CERTIFICATE is ignored because it is not enclosed in ASCII dashes");
		}
	}
	return false;
}

/* --- the content of a block */

/* Copies lines like "Proc-Type: 4,ENCRYPTED", and returns where the base64 begins. */
static const char *
read_headers(const char *at, const char *end, struct block *b)
{
	for (size_t used = 0;;) {
		while (at < end && isspace((uint8_t)*at))
			at++;
		const char *name_end = at, *line_end = at;
		while (name_end < end && (isalnum((uint8_t)*name_end) || *name_end == '-' || *name_end == ' '))
			name_end++;
		while (line_end < end && *line_end != '\n' && *line_end != '\r')
			line_end++;
		size_t len = (size_t)(line_end - at);
		if (name_end == end || *name_end != ':' || line_end == end || used + len + 2 > HEADERS)
			return at;
		memcpy(b->headers + used, at, len);
		used += len;
		b->headers[used++] = '\n';
		at = line_end;
	}
}

static void
fail_on_character(struct pem *p, const char *at, const char *label)
{
	(void)locate(p, at);
	if (has_at(p, at, "\\n"))
		host_store_fail(p->r, HOST_NO_PASSWORD, "the %s block has a literal \\n where a line break belongs", label);
	else if (isgraph((uint8_t)*at) && (uint8_t)*at < 0x80)
		host_store_fail(p->r, HOST_NO_PASSWORD, "the %s block is damaged: '%c' is not valid base64 here", label, *at);
	else
		host_store_fail(p->r, HOST_NO_PASSWORD, "the %s block is damaged: the byte 0x%02x is not base64", label,
		    (uint8_t)*at);
}

/* False: an error was recorded. The caller frees b->der in any case. */
static bool
decode(struct pem *p, const char *at, const char *end, struct block *b)
{
	size_t n = 0;
	bool padded = false;

	at = read_headers(at, end, b);
	b->room = 2 * ((size_t)(end - at) + 4); /* the bytes, and behind them the base64 without white space */
	b->der = rk_mem_get(b->room);
	uint8_t *base64 = b->der + b->room / 2;
	for (; at < end; at++) {
		uint8_t c = (uint8_t)*at;
		padded |= c == '=';
		if (c == '=' || isspace(c))
			continue;
		if (padded || c >= 0x80 || (!isalnum(c) && c != '+' && c != '/')) {
			fail_on_character(p, at, b->label);
			return false;
		}
		base64[n++] = c;
	}
	n -= n % 4 == 1; /* a single last character holds no whole byte */
	b->len = rk_base64_decode((struct rk_str){ (const char *)base64, (int32_t)n }, RK_BASE64_STANDARD, b->der);
	rk_assert(b->len >= 0);
	return true;
}

static int
give_password(char *to, int size, int writing, void *arg)
{
	const struct store_reader *r = arg;
	const char *password = r->in.key_password;

	(void)writing;
	if (password == NULL || strlen(password) >= (size_t)size)
		return -1;
	return (int)((char *)mempcpy(to, password, strlen(password)) - to);
}

static EVP_PKEY *
open_traditional_key(struct store_reader *r, struct block *b)
{
	const uint8_t *der = b->der;
	EVP_CIPHER_INFO cipher;
	EVP_PKEY *key = NULL;

	host_store_load_legacy_ciphers();
	if (PEM_get_EVP_CIPHER_INFO(b->headers, &cipher) != 1)
		host_store_fail(r, HOST_NO_PASSWORD, "the key's DEK-Info line is damaged, or names an unsupported cipher");
	else if (PEM_do_header(&cipher, b->der, &b->len, give_password, r) != 1
	    || (key = d2i_AutoPrivateKey(NULL, &der, b->len)) == NULL)
		host_store_key_failed(r);
	return key;
}

static EVP_PKEY *
open_key(struct store_reader *r, struct block *b)
{
	const uint8_t *der = b->der;

	if (strncmp(b->headers, "Proc-Type:", 10) == 0)
		return open_traditional_key(r, b);
	if (strcmp(b->label, "ENCRYPTED PRIVATE KEY") != 0)
		return d2i_AutoPrivateKey(NULL, &der, b->len);
	X509_SIG *encrypted = d2i_X509_SIG(NULL, &der, b->len);
	EVP_PKEY *key = encrypted == NULL ? NULL : host_store_decrypt_key(r, encrypted, r->in.key_password);
	if (encrypted != NULL && key == NULL)
		host_store_key_failed(r);
	X509_SIG_free(encrypted);
	return key;
}

static void
read_key(struct store_reader *r, struct block *b)
{
	if (r->keys > 0) {
		host_store_fail(r, HOST_NO_PASSWORD, "it has more than one private key: keep only the one that matches the "
		    "certificate");
		return;
	}
	EVP_PKEY *key = open_key(r, b);
	if (key != NULL)
		(void)host_store_add_key(r, key);
	else
		host_store_fail(r, HOST_NO_PASSWORD, "the %s block is damaged, or is not a PKCS#8, RSA, DSA or EC key", b->label);
}

static void
read_cert(struct store_reader *r, const struct block *b)
{
	const uint8_t *der = b->der;

	if (host_store_add_cert(r, d2i_X509(NULL, &der, b->len), true) != NULL && der != b->der + b->len)
		host_store_warn(r, "%ld bytes after the certificate in the %s block are ignored, as in Java",
		    (long)(b->der + b->len - der), b->label);
}

static bool
ends_with(const char *text, const char *suffix)
{
	return rk_str_has_suffix(rk_str_of(text), rk_str_of(suffix));
}

static void
read_block(struct pem *p, const struct marker *begin, const struct marker *end)
{
	struct block b = { .label = begin->label };
	bool is_cert = ends_with(b.label, "CERTIFICATE"), is_key = ends_with(b.label, "PRIVATE KEY");

	if (!is_cert && !is_key && !ends_with(b.label, "PARAMETERS"))
		host_store_warn(p->r, "the %s block is ignored: only certificates and private keys are read", b.label);
	if (!(is_cert && p->with_certs) && !(is_key && p->with_key))
		return;
	if (decode(p, begin->end, end->start, &b)) {
		if (is_cert)
			read_cert(p->r, &b);
		else
			read_key(p->r, &b);
	}
	OPENSSL_cleanse(b.der, b.room);
	rk_mem_put(b.der);
}

void
host_store_pem(struct store_reader *r, const char *text, size_t len, bool with_certs, bool with_key)
{
	struct pem p = { r, text, text + len, text, 1, with_certs, with_key };
	struct marker begin, end;

	for (const char *at = text; store_ok(r) && next_marker(&p, at, true, &begin);) {
		(void)locate(&p, begin.start);
		if (!begin.begins) {
			host_store_fail(r, HOST_NO_PASSWORD, "END %s has no intact BEGIN line before it", begin.label);
		} else if (!next_marker(&p, begin.end, false, &end) || end.begins || end.start < begin.end
		    || strcmp(begin.label, end.label) != 0) {
			host_store_fail(r, HOST_NO_PASSWORD, "the %s block has no matching END line: it was cut off or damaged",
			    begin.label);
		} else {
			read_block(&p, &begin, &end);
			at = end.end;
		}
	}
	r->place[0] = '\0';
	if (!with_certs && r->keys == 0)
		host_store_fail(r, HOST_NO_PASSWORD, "there is no private key in it");
	else if (with_certs && r->certs == 0 && (!with_key || r->keys == 0))
		host_store_fail(r, HOST_NO_PASSWORD, "there is no certificate%s in it%s%s", with_key ? " and no key" : "",
		    r->out->warnings > 0 ? "; " : "", r->out->warnings > 0 ? r->out->warning[0] : "");
}
