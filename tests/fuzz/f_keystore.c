/* f_keystore.c - any bytes as a key store and as a trust store: they are read, or a cause is given. */
#include <openssl/x509.h>
#include "base/formats/base64.h"
#include "src/host/tls/keystore.h"
#include "tests/fuzz/fuzz.h"
#include "tests/fuzz/store_samples.h"
#include "tests/host/stores.h"

/* Returns the password that a failure is blamed on. */
static enum host_keystore_password
read_as(const uint8_t *p, size_t n, bool trust, const char *password)
{
	struct host_keystore_source in = { p, n, trust, password, "k\xc3\xa9ypwd", .iterations_max = 1000 };
	struct host_keystore s;
	char why[400] = "";

	if (!host_keystore_parse(&s, &in, why, sizeof why)) {
		rk_assert(why[0] != 0 && s.cert == NULL && s.key == NULL && s.warnings == 0);
		return s.blamed;
	}
	rk_assert(s.form != NULL && s.blamed == HOST_NO_PASSWORD);
	rk_assert(!trust || (s.key == NULL && (s.certs > 0 || s.warnings > 0)));
	for (const struct host_keystore *e = &s; e != NULL; e = e->next) {
		rk_assert((int)e->certs == sk_X509_num(e->cert));
		rk_assert(e->key == NULL || e->certs == 0 || X509_check_private_key(sk_X509_value(e->cert, 0), e->key) == 1);
	}
	host_keystore_free(&s);
	return HOST_NO_PASSWORD;
}

/* Without the store's password no checksum hides a mutation from the parser. */
int
LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
	if (read_as(p, n, false, "storepw") == HOST_STORE_PASSWORD)
		(void)read_as(p, n, false, NULL);
	(void)read_as(p, n, true, NULL);
	return 0;
}

size_t
fuzz_sample(uint64_t seed, uint8_t *to, size_t size)
{
	static const struct {
		const void *bytes;
		size_t len;
	} from_keytool[] = { { key_jks, sizeof key_jks }, { trust_jks, sizeof trust_jks }, { key_p12, sizeof key_p12 },
		{ cert_pem, sizeof cert_pem - 1 } };
	size_t i = seed % (rk_countof(from_keytool) + rk_countof(store_sample));

	if (i < rk_countof(from_keytool)) {
		rk_assert(from_keytool[i].len <= size);
		memcpy(to, from_keytool[i].bytes, from_keytool[i].len);
		return from_keytool[i].len;
	}
	const char *base64 = store_sample[i - rk_countof(from_keytool)];
	struct rk_str text = { base64, (int32_t)strcspn(base64, "=") };
	rk_assert((size_t)text.len <= size);
	int32_t len = rk_base64_decode(text, RK_BASE64_STANDARD, to);
	rk_assert(len > 0);
	return (size_t)len;
}
