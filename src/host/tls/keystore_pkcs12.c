/* keystore_pkcs12.c - reads PKCS12 bag by bag.
 *
 * PKCS12_parse cannot do it: it knows one password and one key, demands a MAC, and drops Java's mark on trusted
 * certificates. The store's password protects the MAC and the encrypted parts; the key's password protects the keys. */
#include <openssl/pkcs12.h>
#include "src/host/tls/keystore_in.h"

#define JAVA_TRUSTED_KEY_USAGE "2.16.840.1.113894.746875.1.1"

struct pkcs12 {
	struct store_reader *r;
	uint32_t bags, unnamed;
	bool decrypted; /* the store's password has opened an encrypted part */
};

static bool
is_marked_trusted(const PKCS12_SAFEBAG *bag)
{
	ASN1_OBJECT *mark = OBJ_txt2obj(JAVA_TRUSTED_KEY_USAGE, 1);

	rk_assert(mark != NULL);
	bool marked = X509at_get_attr_by_OBJ(PKCS12_SAFEBAG_get0_attrs(bag), mark, -1) >= 0;
	ASN1_OBJECT_free(mark);
	return marked;
}

/* is_entry: Java numbers the entries that have no name. */
static struct store_label
label_of(struct pkcs12 *p, PKCS12_SAFEBAG *bag, bool is_entry)
{
	struct store_label label = { .id = 0 };
	const ASN1_TYPE *id = PKCS12_SAFEBAG_get0_attr(bag, NID_localKeyID);
	char *name = PKCS12_get_friendlyname(bag);

	if (name != NULL)
		host_store_set_alias(&label, name, strlen(name));
	else if (is_entry)
		snprintf(label.alias, sizeof label.alias, "%" PRIu32, ++p->unnamed);
	OPENSSL_free(name);
	if (id != NULL && id->type == V_ASN1_OCTET_STRING && id->value.octet_string->length > 0)
		label.id = rk_hash(id->value.octet_string->data, (size_t)id->value.octet_string->length, 0) | 1;
	return label;
}

static EVP_PKEY *
open_key(struct store_reader *r, const PKCS12_SAFEBAG *bag)
{
	const X509_SIG *encrypted = PKCS12_SAFEBAG_get0_pkcs8(bag);
	EVP_PKEY *key;

	if (encrypted == NULL) {
		key = EVP_PKCS82PKEY(PKCS12_SAFEBAG_get0_p8inf(bag));
		if (key == NULL)
			host_store_fail(r, HOST_NO_PASSWORD, "the private key is damaged, or its algorithm is not supported");
		return key;
	}
	key = host_store_decrypt_key(r, encrypted, r->in.key_password);
	if (key == NULL)
		host_store_key_failed(r);
	return key;
}

static void
read_bag(struct pkcs12 *p, PKCS12_SAFEBAG *bag)
{
	struct store_reader *r = p->r;
	int type = PKCS12_SAFEBAG_get_nid(bag);
	bool is_key = type == NID_pkcs8ShroudedKeyBag || type == NID_keyBag;
	bool trusted = type == NID_certBag && is_marked_trusted(bag);
	struct store_label label = label_of(p, bag, is_key || trusted || type == NID_secretBag);

	p->bags++;
	if (label.alias[0] != '\0')
		host_store_at(r, "entry \"%.80s\"", label.alias);
	else
		host_store_at(r, "bag %" PRIu32, p->bags);
	if (type == NID_certBag) {
		struct store_cert *c = host_store_add_cert(r, PKCS12_SAFEBAG_get1_cert(bag), trusted);
		if (c != NULL)
			c->label = label;
	} else if (is_key && !(r->in.trust && type == NID_keyBag)) { /* Java does not see an unencrypted key */
		struct store_key *k = host_store_add_key(r, r->in.trust ? NULL : open_key(r, bag));
		if (k != NULL)
			k->label = label;
	} else if (type != NID_secretBag) {
		host_store_warn(r, "a bag of the type %s is ignored, as in Java", OBJ_nid2sn(type));
	}
}

/* NULL: an error or a warning was recorded. */
static STACK_OF(PKCS12_SAFEBAG) *
decrypt_part(struct pkcs12 *p, const PKCS7_ENC_CONTENT *part)
{
	struct store_reader *r = p->r;
	STACK_OF(PKCS12_SAFEBAG) *bags = host_store_decrypt(r, part->algorithm, part->enc_data, r->in.password,
	    ASN1_ITEM_rptr(PKCS12_SAFEBAGS));

	p->decrypted |= bags != NULL;
	if (bags != NULL)
		return bags;
	if (r->in.password != NULL)
		host_store_fail(r, HOST_STORE_PASSWORD, "the password is wrong for the encrypted certificates, or they are "
			"damaged");
	else if (r->in.trust) /* Java skips the part */
		host_store_warn(r, "the certificates are encrypted, and none of them is trusted: it needs the password "
			"(ssl.truststore.password)");
	else
		host_store_fail(r, HOST_STORE_PASSWORD, "it needs the password");
	return NULL;
}

static void
read_part(struct pkcs12 *p, PKCS7 *part)
{
	STACK_OF(PKCS12_SAFEBAG) *bags = NULL;

	if (part->d.ptr != NULL && PKCS7_type_is_encrypted(part) && part->d.encrypted->enc_data->enc_data != NULL) {
		bags = decrypt_part(p, part->d.encrypted->enc_data);
	} else {
		if (part->d.ptr != NULL && PKCS7_type_is_data(part))
			bags = PKCS12_unpack_p7data(part);
		if (bags == NULL)
			host_store_fail(p->r, HOST_NO_PASSWORD,
			    "it is damaged, or is protected by a public key instead of a password, which is not supported");
	}
	for (int i = 0; i < sk_PKCS12_SAFEBAG_num(bags) && store_ok(p->r); i++)
		read_bag(p, sk_PKCS12_SAFEBAG_value(bags, i));
	sk_PKCS12_SAFEBAG_pop_free(bags, PKCS12_SAFEBAG_free);
}

/* Java's order: the same key ID and alias, the same key ID, the same alias; a lone key takes the first certificate. */
static void
link_key(struct store_reader *r, struct store_key *k)
{
	int best = 0;

	for (uint32_t i = 0; i < r->certs; i++) {
		const struct store_label *c = &r->cert[i].label;
		int rank = 4 * (k->label.id != 0 && c->id == k->label.id) + 2 * (strcmp(c->alias, k->label.alias) == 0)
		    + (r->keys == 1 && i == 0 && k->label.id == 0 && c->id == 0);
		if (!r->cert[i].trusted && rank > best) {
			best = rank;
			k->first = i;
			k->count = 1;
		}
	}
}

/* True also where Java checks nothing: the store has no MAC, or it is a trust store without a password. */
static bool
mac_matches(struct store_reader *r, PKCS12 *p12)
{
	const X509_ALGOR *digest;
	const ASN1_INTEGER *iterations;
	char name[80];

	if (!PKCS12_mac_present(p12) || (r->in.trust && r->in.password == NULL))
		return true;
	PKCS12_get0_mac(NULL, &digest, NULL, &iterations, p12);
	if (!host_store_spend(r, iterations))
		return false;
	if (r->in.password != NULL ? PKCS12_verify_mac(p12, r->in.password, -1) == 1
				   : PKCS12_verify_mac(p12, "", 0) == 1 || PKCS12_verify_mac(p12, NULL, 0) == 1)
		return true;
	OBJ_obj2txt(name, sizeof name, digest->algorithm, 0);
	if (EVP_get_digestbyobj(digest->algorithm) == NULL)
		host_store_fail(r, HOST_NO_PASSWORD, "the MAC algorithm %s is not supported by this OpenSSL; export the store "
			"again with a SHA-256 MAC", name);
	return false;
}

/* If the password decrypts the certificates, it is not simply wrong. */
static void
explain_mac(struct store_reader *r, const STACK_OF(PKCS7) *parts)
{
	struct pkcs12 p = { .r = r };

	for (int i = 0; i < sk_PKCS7_num(parts) && r->in.password != NULL && store_ok(r) && !p.decrypted; i++)
		if (PKCS7_type_is_encrypted(sk_PKCS7_value(parts, i)))
			read_part(&p, sk_PKCS7_value(parts, i));
	r->error[0] = r->place[0] = '\0';
	if (p.decrypted)
		host_store_fail(r, HOST_NO_PASSWORD, "it is damaged, or its MAC has a separate password: the certificates "
			"decrypt, but the integrity check fails");
	else
		host_store_fail(r, HOST_STORE_PASSWORD, "%s",
		    r->in.password == NULL ? "it needs the password" : "the password is wrong, or the file is damaged");
}

static void
explain_other_der(struct store_reader *r)
{
	const uint8_t *as_key = r->in.bytes, *as_encrypted = as_key, *as_pkcs7 = as_key;
	EVP_PKEY *key = d2i_AutoPrivateKey(NULL, &as_key, (long)r->in.len);
	X509_SIG *encrypted = d2i_X509_SIG(NULL, &as_encrypted, (long)r->in.len);
	PKCS7 *pkcs7 = d2i_PKCS7(NULL, &as_pkcs7, (long)r->in.len);

	r->out->form = key != NULL || encrypted != NULL || pkcs7 != NULL ? "DER" : "PKCS12";
	if (key != NULL || encrypted != NULL)
		host_store_fail(r, HOST_NO_PASSWORD, "it is a private key in DER, not a store: convert it with \"openssl pkey\" "
			"and append the certificates");
	else if (pkcs7 != NULL)
		host_store_fail(r, HOST_NO_PASSWORD, "it is a PKCS#7 bundle, not a store: convert it with \"openssl pkcs7 "
			"-inform DER -print_certs\"");
	else
		host_store_fail(r, HOST_NO_PASSWORD, "it is damaged: its %zu bytes are not a complete PKCS12 structure",
		    r->in.len);
	EVP_PKEY_free(key);
	X509_SIG_free(encrypted);
	PKCS7_free(pkcs7);
}

void
host_store_pkcs12(struct store_reader *r)
{
	const uint8_t *bytes = r->in.bytes;
	PKCS12 *p12 = d2i_PKCS12(NULL, &bytes, (long)r->in.len);
	STACK_OF(PKCS7) *parts = p12 == NULL ? NULL : PKCS12_unpack_authsafes(p12);
	struct pkcs12 p = { .r = r };

	r->out->form = "PKCS12";
	if (parts == NULL)
		explain_other_der(r);
	else if (!mac_matches(r, p12) && store_ok(r))
		explain_mac(r, parts);
	for (int i = 0; i < sk_PKCS7_num(parts) && store_ok(r); i++) {
		host_store_at(r, "part %d", i + 1);
		read_part(&p, sk_PKCS7_value(parts, i));
	}
	for (uint32_t i = 0; i < r->keys && store_ok(r); i++)
		link_key(r, &r->key[i]);
	sk_PKCS7_pop_free(parts, PKCS7_free);
	PKCS12_free(p12);
}
