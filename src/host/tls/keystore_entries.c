/* keystore_entries.c - the entries of a store, and which of them Java uses as identity and as trust anchors. */
#include <ctype.h>
#include <openssl/x509v3.h>
#include "base/mem.h"
#include "src/host/tls/keystore_in.h"

enum { CHAIN_MAX = 32, NAME = 160 };

struct store_cert *
host_store_add_cert(struct store_reader *r, X509 *x, bool trusted)
{
	if (x == NULL || r->certs == STORE_CERTS_MAX) {
		host_store_fail(r, HOST_NO_PASSWORD, "%s",
		    x == NULL ? "the certificate is damaged" : "the store has more than 10,000 certificates");
		X509_free(x);
		return NULL;
	}
	struct store_cert *c = rk_mem_room((void **)&r->cert, r->certs++, &r->certs_cap, sizeof *c);
	c->x509 = x;
	c->trusted = trusted;
	return c;
}

struct store_key *
host_store_add_key(struct store_reader *r, EVP_PKEY *key)
{
	if (r->keys == STORE_KEYS_MAX) {
		host_store_fail(r, HOST_NO_PASSWORD, "the store has more than 1,000 private keys");
		EVP_PKEY_free(key);
		return NULL;
	}
	struct store_key *k = rk_mem_room((void **)&r->key, r->keys++, &r->keys_cap, sizeof *k);
	k->key = key;
	return k;
}

/* Java keeps aliases in lower case. */
void
host_store_set_alias(struct store_label *label, const void *utf8, size_t len)
{
	const uint8_t *p = utf8;
	size_t n = len < STORE_ALIAS ? len : STORE_ALIAS - 1;

	for (size_t i = 0; i < n; i++)
		label->alias[i] = (char)(p[i] >= 0x80 ? p[i] : iscntrl(p[i]) ? '?' : tolower(p[i]));
	label->alias[n] = '\0';
}

static const char *
subject(const X509 *x, char to[NAME])
{
	return X509_NAME_oneline(X509_get_subject_name(x), to, NAME) == NULL ? "?" : to;
}

static void
append(struct host_keystore *s, X509 *x)
{
	rk_assert(X509_up_ref(x) == 1 && sk_X509_push(s->cert, x) > 0);
	s->certs++;
}

/* --- trust */

static void
keep_untrusted(struct host_keystore *s, X509 *x)
{
	if (s->untrusted == NULL)
		s->untrusted = sk_X509_new_null();
	rk_assert(s->untrusted != NULL && X509_up_ref(x) == 1 && sk_X509_push(s->untrusted, x) > 0);
}

static bool
is_anchor(const struct host_keystore *s, const X509_NAME *name)
{
	for (int i = 0; i < sk_X509_num(s->cert); i++)
		if (X509_NAME_cmp(X509_get_subject_name(sk_X509_value(s->cert, i)), name) == 0)
			return true;
	return false;
}

/* Java trusts trusted certificate entries and the first certificate of each key entry, never the rest of a chain. */
static void
select_anchors(struct store_reader *r)
{
	char name[NAME];

	for (uint32_t i = 0; i < r->keys; i++)
		if (r->key[i].count > 0)
			r->cert[r->key[i].first].trusted = true;
	for (uint32_t i = 0; i < r->certs; i++)
		if (r->cert[i].trusted)
			append(r->out, r->cert[i].x509);
		else
			keep_untrusted(r->out, r->cert[i].x509);
	for (uint32_t i = 0; i < r->certs && r->out->warnings < HOST_KEYSTORE_WARNINGS; i++) {
		const X509 *x = r->cert[i].x509;
		if (!r->cert[i].trusted && !is_anchor(r->out, X509_get_subject_name(x)))
			host_store_warn(r, "the certificate of %s is not trusted, as in Java, because it is not a trusted "
				"certificate entry; to trust it, add it with \"keytool -importcert\"",
			    subject(x, name));
	}
	if (r->out->certs == 0 && r->out->warnings == 0)
		host_store_warn(r, "there is no certificate in it");
}

/* --- identity */

static bool
is_current(const X509 *x)
{
	return X509_cmp_current_time(X509_get0_notBefore(x)) < 0 && X509_cmp_current_time(X509_get0_notAfter(x)) > 0;
}

/* A renewed certificate has the subject and often the key of the expired one: prefer one that is valid now, and then
 * one that is not a trusted entry. */
static struct store_cert *
find_issuer(struct store_reader *r, X509 *of, bool only_current)
{
	struct store_cert *best = NULL;
	int best_rank = only_current ? 1 : -1;

	for (struct store_cert *c = r->cert; c < r->cert + r->certs; c++) {
		if (c->used || X509_check_issued(c->x509, of) != X509_V_OK)
			continue;
		int rank = 2 * is_current(c->x509) + !c->trusted;
		if (rank > best_rank) {
			best = c;
			best_rank = rank;
		}
	}
	return best;
}

/* Makes k->first the key's own certificate, or k->count 0 if there is none. */
static void
find_own_cert(struct store_reader *r, struct store_key *k)
{
	if (k->count > 0 && X509_check_private_key(r->cert[k->first].x509, k->key) == 1)
		return;
	k->count = 0;
	for (uint32_t i = 0; i < r->certs && k->count == 0; i++)
		if (X509_check_private_key(r->cert[i].x509, k->key) == 1) {
			k->first = i;
			k->count = 1;
		}
}

/* The chain that the file lists comes first and as it is. Other certificates only continue it. */
static void
put_identity(struct store_reader *r, const struct store_key *k, struct host_keystore *to)
{
	bool listed = strcmp(r->out->form, "JKS") == 0;

	rk_assert(k->count > 0 && EVP_PKEY_up_ref(k->key) == 1);
	to->key = k->key;
	for (uint32_t i = 0; i < r->certs; i++) {
		r->cert[i].used = i >= k->first && i < k->first + k->count;
		if (r->cert[i].used)
			append(to, r->cert[i].x509);
	}
	X509 *last = r->cert[k->first + k->count - 1].x509;
	while (to->certs < CHAIN_MAX && X509_check_issued(last, last) != X509_V_OK) {
		struct store_cert *issuer = find_issuer(r, last, listed);
		if (issuer == NULL)
			break;
		issuer->used = true;
		last = issuer->x509;
		append(to, last);
	}
}

/* Java's default key manager takes the first suitable entry of a HashMap keyed by alias. */
static uint32_t
java_bucket(const struct store_reader *r, const struct store_key *k)
{
	uint32_t hash = rk_java_hash(rk_str_of(k->label.alias)), buckets = 16;

	while (r->keys > buckets / 4 * 3)
		buckets *= 2;
	return (hash ^ hash >> 16) & (buckets - 1);
}

static const struct store_key *
chosen_for_algorithm(const struct store_reader *r, int algorithm)
{
	const struct store_key *best = NULL;

	for (const struct store_key *k = r->key; k < r->key + r->keys; k++)
		if (k->count > 0 && EVP_PKEY_get_base_id(k->key) == algorithm
		    && (best == NULL || java_bucket(r, k) < java_bucket(r, best)))
			best = k;
	return best;
}

/* Puts the entry for each key algorithm into out, in the order in which peers prefer them. */
static void
select_by_algorithm(struct store_reader *r)
{
	static const int algorithms[] = { EVP_PKEY_EC, EVP_PKEY_ED25519, EVP_PKEY_ED448, EVP_PKEY_RSA, EVP_PKEY_RSA_PSS,
		EVP_PKEY_DSA };
	struct host_keystore *to = r->out;

	for (size_t i = 0; i < rk_countof(algorithms); i++) {
		const struct store_key *k = chosen_for_algorithm(r, algorithms[i]);
		if (k == NULL)
			continue;
		if (to->key != NULL) {
			to = to->next = rk_new(struct host_keystore);
			to->cert = sk_X509_new_null();
			rk_assert(to->cert != NULL);
		}
		put_identity(r, k, to);
	}
}

static void
warn_of_unused_keys(struct store_reader *r)
{
	char name[NAME];

	for (const struct store_key *k = r->key; k < r->key + r->keys; k++) {
		const struct store_key *chosen = chosen_for_algorithm(r, EVP_PKEY_get_base_id(k->key));
		if (k->count == 0 || chosen == NULL)
			host_store_warn(r, "key entry \"%s\" is not used: it has no certificate that TLS can use", k->label.alias);
		else if (chosen != k)
			host_store_warn(r, "key entry \"%s\" is not used: Java's default key manager prefers \"%s\" (%s), which has the "
				"same algorithm; remove the unwanted one with \"keytool -delete -alias NAME\"", k->label.alias,
			    chosen->label.alias, subject(r->cert[chosen->first].x509, name));
	}
}

/* In PEM every certificate is meant to be part of the chain. A repeated one is not worth a warning. */
static void
warn_of_unused_certs(struct store_reader *r)
{
	char name[NAME];

	for (uint32_t i = 0; i < r->certs; i++) {
		bool sent = false;
		for (int k = 0; k < sk_X509_num(r->out->cert) && !sent; k++)
			sent = X509_cmp(sk_X509_value(r->out->cert, k), r->cert[i].x509) == 0;
		if (!sent)
			host_store_warn(r, "certificate %" PRIu32 " (%s) is not part of the key's chain and is not sent to peers", i + 1,
			    subject(r->cert[i].x509, name));
	}
}

static void
select_identity(struct store_reader *r)
{
	bool matched = false;

	for (uint32_t i = 0; i < r->keys; i++) {
		find_own_cert(r, &r->key[i]);
		matched |= r->key[i].count > 0;
	}
	select_by_algorithm(r);
	if (r->out->key == NULL) {
		host_store_fail(r, HOST_NO_PASSWORD, "%s", matched ? "TLS cannot use the algorithm of the private key"
								   : "the certificate does not match the private key");
		return;
	}
	warn_of_unused_keys(r);
	if (strcmp(r->out->form, "PEM") == 0)
		warn_of_unused_certs(r);
}

void
host_store_select(struct store_reader *r)
{
	if (r->in.trust) {
		select_anchors(r);
	} else if (r->keys == 0) {
		for (uint32_t i = 0; i < r->certs; i++)
			append(r->out, r->cert[i].x509);
	} else if (r->certs == 0) {
		rk_assert(EVP_PKEY_up_ref(r->key[0].key) == 1);
		r->out->key = r->key[0].key;
	} else {
		select_identity(r);
	}
}
