/* keystore_jks.c - reads Java's JKS format, for which OpenSSL has no decoder.
 *
 * Layout: magic, version, count; then the entries: tag, alias, time, and for a trusted certificate (2) its type and
 * bytes, for a key (1) the protected key and its chain of certificates. Version 1 has no certificate types. Then SHA-1
 * of the password (UTF-16), a fixed phrase and all bytes so far. A key is protected by a stream of SHA-1: of the
 * password and 20 random bytes first, of the password and the previous block after that; SHA-1 of password and key
 * follows it. */
#include "base/mem.h"
#include "src/host/tls/keystore_in.h"

enum { SHA = 20, KEY_ENTRY = 1, TRUSTED_ENTRY = 2 };

struct jks {
	struct store_reader *r;
	const uint8_t *at, *end;
	uint32_t version;
	bool store_password_checked;
};

/* Past the end it records an error and returns zeros. */
static const uint8_t *
take(struct jks *j, size_t n)
{
	static const uint8_t zeros[SHA];
	const uint8_t *p = j->at;

	if (n > (size_t)(j->end - p))
		host_store_fail(j->r, HOST_NO_PASSWORD, "it is damaged: it ends too early, at byte %zu", j->r->in.len);
	if (!store_ok(j->r))
		return zeros;
	j->at += n;
	return p;
}

/* SHA-1 of the password in UTF-16, a and b. */
static void
digest(const char *password, const void *a, size_t a_len, const void *b, size_t b_len, uint8_t to[SHA])
{
	EVP_MD_CTX *c = EVP_MD_CTX_new();
	uint16_t unit[2];
	uint8_t two[2];

	rk_assert(c != NULL && EVP_DigestInit_ex(c, EVP_sha1(), NULL) == 1);
	for (int32_t i = 0, len = (int32_t)strlen(password); i < len;)
		for (int k = 0, n = rk_utf16_next((struct rk_str){ password, len }, &i, unit); k < n; k++) {
			rk_put16(two, unit[k]);
			EVP_DigestUpdate(c, two, 2);
		}
	EVP_DigestUpdate(c, a, a_len);
	EVP_DigestUpdate(c, b, b_len);
	EVP_DigestFinal_ex(c, to, NULL);
	EVP_MD_CTX_free(c);
}

/* box: the salt, len bytes of key, and the check sum. */
static EVP_PKEY *
decrypt_key(struct store_reader *r, const uint8_t *box, size_t len)
{
	const char *password = r->in.key_password == NULL ? "" : r->in.key_password;
	uint8_t block[SHA], check[SHA], *plain = rk_mem_get(len);
	const uint8_t *p = plain;
	EVP_PKEY *key = NULL;

	memcpy(block, box, SHA);
	for (size_t i = 0; i < len; i++) {
		if (i % SHA == 0)
			digest(password, block, SHA, "", 0, block);
		plain[i] = box[SHA + i] ^ block[i % SHA];
	}
	digest(password, plain, len, "", 0, check);
	if (memcmp(check, box + SHA + len, SHA) == 0)
		key = d2i_AutoPrivateKey(NULL, &p, (long)len);
	else
		host_store_key_failed(r);
	OPENSSL_cleanse(plain, len);
	rk_mem_put(plain);
	return key;
}

static EVP_PKEY *
open_key(struct store_reader *r, const uint8_t *p, uint32_t len)
{
	X509_SIG *sig = d2i_X509_SIG(NULL, &p, (long)len);
	const ASN1_OCTET_STRING *box = NULL;
	EVP_PKEY *key = NULL;

	if (sig != NULL)
		X509_SIG_get0(sig, NULL, &box);
	if (box != NULL && ASN1_STRING_length(box) > 2 * SHA)
		key = decrypt_key(r, ASN1_STRING_get0_data(box), (size_t)ASN1_STRING_length(box) - 2 * SHA);
	X509_SIG_free(sig);
	if (key == NULL)
		host_store_fail(r, HOST_NO_PASSWORD, "the private key is damaged, or its algorithm is not supported");
	return key;
}

static void
read_cert(struct jks *j, bool trusted)
{
	if (j->version == 2)
		(void)take(j, rk_get16(take(j, 2))); /* "X.509" */
	uint32_t len = rk_get32(take(j, 4));
	const uint8_t *p = take(j, len);

	if (j->store_password_checked && store_ok(j->r))
		(void)host_store_add_cert(j->r, d2i_X509(NULL, &p, (long)len), trusted);
}

static void
read_key_entry(struct jks *j, const struct store_label *label)
{
	struct store_reader *r = j->r;
	uint32_t len = rk_get32(take(j, 4));
	const uint8_t *protected = take(j, len);
	uint32_t count = rk_get32(take(j, 4)), first = r->certs;

	for (uint32_t i = 0; i < count && store_ok(r); i++)
		read_cert(j, false);
	if (!j->store_password_checked || !store_ok(r))
		return;
	struct store_key *k = host_store_add_key(r, r->in.trust ? NULL : open_key(r, protected, len));
	if (k != NULL)
		*k = (struct store_key){ k->key, *label, first, count };
}

static void
read_entries(struct jks *j, uint32_t count)
{
	for (uint32_t i = 0; i < count && store_ok(j->r); i++) {
		struct store_label label = { .id = 0 };
		host_store_at(j->r, "entry %" PRIu32, i + 1);
		uint32_t tag = rk_get32(take(j, 4));
		if (tag != KEY_ENTRY && tag != TRUSTED_ENTRY)
			host_store_fail(j->r, HOST_NO_PASSWORD, "it is damaged: the entry has the unknown type %" PRIu32, tag);
		uint16_t len = rk_get16(take(j, 2));
		const uint8_t *alias = take(j, len);
		if (!store_ok(j->r))
			return;
		host_store_set_alias(&label, alias, len);
		host_store_at(j->r, "entry \"%.80s\"", label.alias);
		(void)take(j, 8); /* when it was created */
		if (tag == KEY_ENTRY)
			read_key_entry(j, &label);
		else
			read_cert(j, true);
	}
	j->r->place[0] = '\0';
}

/* The first pass only finds the checksum. So a cut file is not blamed on the store's password, nor a wrong store
 * password on the key's. */
void
host_store_jks(struct store_reader *r)
{
	static const char phrase[] = "Mighty Aphrodite";
	const uint8_t *start = r->in.bytes;
	struct jks j = { .r = r, .at = start + 4, .end = start + r->in.len };
	uint8_t sum[SHA];

	j.version = rk_get32(take(&j, 4));
	if (j.version != 1 && j.version != 2)
		host_store_fail(r, HOST_NO_PASSWORD, "it is damaged, or of the unknown JKS version %" PRIu32, j.version);
	uint32_t count = rk_get32(take(&j, 4));
	const uint8_t *entries = j.at;
	read_entries(&j, count);
	const uint8_t *stored = take(&j, SHA);
	if (store_ok(r) && r->in.password != NULL) { /* as in Java, there is no check without a password */
		digest(r->in.password, phrase, sizeof phrase - 1, start, (size_t)(stored - start), sum);
		if (memcmp(sum, stored, SHA) != 0)
			host_store_fail(r, HOST_STORE_PASSWORD, "the password is wrong, or the file is damaged");
	}
	j.at = entries;
	j.store_password_checked = true;
	read_entries(&j, count);
}
