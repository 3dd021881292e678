/* t_keystore.c - one key and one certificate come out of every form that Java keeps them in. */
#include <check.h>
#include <sys/stat.h>
#include "base/mem.h"
#include "src/host/tls/keystore.h"
#include "tests/host/stores.h"

static struct host_keystore s;
static char why[300], seen[4000];

static bool
open_bytes(const void *bytes, size_t len, const char *password, const char *key_password)
{
	char path[] = "/tmp/t_keystore.XXXXXX";
	int fd = mkstemp(path);

	ck_assert(fd >= 0 && write(fd, bytes, len) == (ssize_t)len);
	close(fd);
	*why = 0;
	host_keystore_free(&s);
	bool ok = host_keystore_read(&s, path, password, key_password, why, sizeof why);
	unlink(path);
	return ok;
}
#define OPENS(bytes, password, key) ck_assert_msg(open_bytes(bytes, sizeof bytes, password, key), "%s", why)
#define REFUSES(bytes, password, key, text)                                                        \
	do {                                                                                       \
		ck_assert(!open_bytes(bytes, sizeof bytes, password, key));                        \
		ck_assert_msg(strstr(why, text) != NULL, "%s", why);                               \
	} while (0)

/* What a library that wants files is given. */
static const char *
content(bool key)
{
	char path[40];

	ck_assert(host_keystore_file(&s, key, path));
	int fd = open(path, O_RDONLY);
	ssize_t n = read(fd, seen, sizeof seen - 1);

	ck_assert(fd >= 0 && n >= 0);
	close(fd);
	seen[n] = 0;
	return seen;
}

START_TEST(a_trust_store_gives_its_certificate)
{
	OPENS(trust_p12, "changeit", NULL);
	ck_assert_str_eq(s.form, "PKCS12");
	ck_assert(s.certs == 1 && s.key == NULL);
	ck_assert_str_eq(content(false), cert_pem);
	OPENS(trust_jks, "changeit", NULL);
	ck_assert_str_eq(s.form, "JKS");
	ck_assert_str_eq(content(false), cert_pem);
	OPENS(trust_jks, NULL, NULL); /* as in Java, a password is not needed for what is not secret */
	ck_assert_uint_eq(s.certs, 1);
	ck_assert(open_bytes(cert_pem, sizeof cert_pem - 1, NULL, NULL));
	ck_assert_str_eq(s.form, "PEM");
	ck_assert_str_eq(content(false), cert_pem);
}
END_TEST

START_TEST(a_key_store_gives_its_key_whatever_its_form)
{
	static char first[sizeof seen];

	OPENS(key_p12, "changeit", NULL);
	ck_assert(s.key != NULL && s.certs == 1);
	ck_assert_str_eq(content(false), cert_pem);
	strcpy(first, content(true));
	ck_assert_ptr_nonnull(strstr(first, "BEGIN PRIVATE KEY"));
	OPENS(key_jks, "storepw", "k\xc3\xa9ypwd");
	ck_assert(s.key != NULL && s.certs == 1);
	ck_assert_str_eq(content(false), cert_pem);
	ck_assert_str_eq(content(true), first);
	/* The key that came out, as PEM with its certificate. */
	strcat(first, cert_pem);
	ck_assert_msg(open_bytes(first, strlen(first), NULL, NULL), "%s", why);
	ck_assert(s.key != NULL && s.certs == 1);
}
END_TEST

START_TEST(pem_in_a_property_may_be_one_line)
{
	char line[sizeof cert_pem];

	for (size_t i = 0; i < sizeof cert_pem; i++)
		line[i] = cert_pem[i] == '\n' ? ' ' : cert_pem[i];
	host_keystore_free(&s);
	ck_assert_msg(host_keystore_text(&s, line, NULL, why, sizeof why), "%s", why);
	ck_assert_str_eq(content(false), cert_pem);
	host_keystore_free(&s);
	ck_assert(!host_keystore_text(&s, "MIIB", NULL, why, sizeof why));
}
END_TEST

START_TEST(what_is_wrong_is_said)
{
	static uint8_t cut[sizeof key_jks];
	static const uint8_t jceks[] = {0xce, 0xce, 0xce, 0xce, 0, 0, 0, 2};

	REFUSES(trust_p12, "wrong", NULL, "the password is wrong");
	REFUSES(trust_p12, NULL, NULL, "it needs the password");
	REFUSES(trust_jks, "wrong", NULL, "the password is wrong");
	REFUSES(key_jks, "storepw", NULL, "the key's password is wrong");
	REFUSES(jceks, NULL, NULL, "keytool -importkeystore");
	REFUSES("hello", NULL, NULL, "not in PKCS12, JKS or PEM");
	ck_assert(!open_bytes("", 0, NULL, NULL));
	ck_assert_str_eq(why, "it is empty");
	ck_assert(!host_keystore_read(&s, "/nonexistent/x", NULL, NULL, why, sizeof why));
	ck_assert_str_eq(why, "No such file or directory");
	for (size_t len = 0; len < sizeof key_jks; len++) { /* cut anywhere, its sum made right or not */
		memcpy(cut, key_jks, len);
		ck_assert(!open_bytes(cut, len, NULL, "k\xc3\xa9ypwd"));
	}
	for (size_t len = 0; len < sizeof key_p12; len++)
		ck_assert(!open_bytes(key_p12, len, "changeit", NULL));
}
END_TEST

static bool
parse(struct host_keystore_source in)
{
	host_keystore_free(&s);
	return host_keystore_parse(&s, &in, why, sizeof why);
}

START_TEST(a_key_store_read_as_a_trust_store_needs_no_key_password)
{
	ck_assert_msg(parse((struct host_keystore_source){key_jks, sizeof key_jks, .trust = true, "storepw"}), "%s", why);
	ck_assert(s.key == NULL && s.certs == 1 && s.warnings == 0);
	ck_assert_str_eq(content(false), cert_pem);
	ck_assert(parse((struct host_keystore_source){key_p12, sizeof key_p12, .trust = true, "changeit"}));
	ck_assert(s.key == NULL && s.certs == 1 && s.warnings == 0);
}
END_TEST

/* keytool derives keys for the MAC, the key and the certificates in 10,000 iterations each. */
START_TEST(key_derivation_is_bounded_for_the_whole_store)
{
	struct host_keystore_source in = {key_p12, sizeof key_p12, .password = "changeit", .iterations_max = 30000};

	ck_assert_msg(parse(in), "%s", why);
	in.iterations_max--;
	ck_assert(!parse(in));
	ck_assert_ptr_nonnull(strstr(why, "more than 29999 iterations"));
	ck_assert_int_eq(s.blamed, HOST_NO_PASSWORD);
}
END_TEST

START_TEST(warnings_about_one_store_are_bounded)
{
	static const char crl[] = "-----BEGIN X509 CRL-----\nAAAA\n-----END X509 CRL-----\n";
	char *text = rk_mem_get(100000 * sizeof crl + sizeof cert_pem), *end = stpcpy(text, cert_pem);

	for (int i = 0; i < 100000; i++)
		end = stpcpy(end, crl);
	ck_assert(parse((struct host_keystore_source){text, (size_t)(end - text), .trust = true}));
	ck_assert(s.certs == 1 && s.warnings == HOST_KEYSTORE_WARNINGS);
	ck_assert_ptr_nonnull(strstr(s.warning[0], "the X509 CRL block is ignored"));
	ck_assert_ptr_nonnull(strstr(s.warning[s.warnings - 1], "further warnings"));
	rk_mem_put(text);
}
END_TEST

START_TEST(a_named_pipe_is_refused_without_waiting_for_it)
{
	char dir[] = "/tmp/t_keystore.XXXXXX", path[60];

	snprintf(path, sizeof path, "%s/pipe", mkdtemp(dir));
	ck_assert_int_eq(mkfifo(path, 0600), 0);
	host_keystore_free(&s);
	ck_assert(!host_truststore_read(&s, path, NULL, why, sizeof why));
	ck_assert_msg(strstr(why, "regular file") != NULL, "%s", why);
	ck_assert(unlink(path) == 0 && rmdir(dir) == 0);
}
END_TEST

int
main(void)
{
	Suite *suite = suite_create("keystore");
	TCase *t = tcase_create("keystore");
	const TTest *all[] = {a_trust_store_gives_its_certificate, a_key_store_gives_its_key_whatever_its_form,
	    pem_in_a_property_may_be_one_line, what_is_wrong_is_said,
	    a_key_store_read_as_a_trust_store_needs_no_key_password, key_derivation_is_bounded_for_the_whole_store,
	    warnings_about_one_store_are_bounded, a_named_pipe_is_refused_without_waiting_for_it};

	for (size_t i = 0; i < rk_countof(all); i++)
		tcase_add_test(t, all[i]);
	tcase_set_timeout(t, 20);
	suite_add_tcase(suite, t);
	SRunner *r = srunner_create(suite);
	srunner_run_all(r, CK_NORMAL);
	int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed > 0;
}
