/* t_check.c - what rookery server -t says of a configuration with protection in it. */
#include <check.h>
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <sys/wait.h>

static char dir[64], said[16384];
static const char *names, *issuer; /* of the next certificate; NULL: it has no other names, it vouches for itself */

static FILE *
file(const char *name)
{
	char path[160];

	snprintf(path, sizeof path, "%s/%s", dir, name);
	FILE *f = fopen(path, "w");
	ck_assert_ptr_nonnull(f);
	return f;
}

/* A key, and a certificate that lasts so many days from now, of that key or of another one. */
static void
store(const char *name, int days, bool fits)
{
	EVP_PKEY *key = EVP_EC_gen("P-256"), *other = EVP_EC_gen("P-256");
	X509 *x = X509_new();
	X509_NAME *n = X509_get_subject_name(x);

	X509_set_version(x, X509_VERSION_3);
	X509_gmtime_adj(X509_getm_notBefore(x), -100 * 86400L);
	X509_gmtime_adj(X509_getm_notAfter(x), days * 86400L);
	ck_assert_int_eq(X509_NAME_add_entry_by_txt(n, "CN", MBSTRING_UTF8, (const unsigned char *)"node", -1, -1, 0), 1);
	X509_set_issuer_name(x, n);
	if (issuer != NULL)
		ck_assert_int_eq(X509_NAME_add_entry_by_txt(X509_get_issuer_name(x), "O", MBSTRING_UTF8,
		    (const unsigned char *)issuer, -1, -1, 0), 1);
	if (names != NULL) {
		X509_EXTENSION *e = X509V3_EXT_conf_nid(NULL, NULL, NID_subject_alt_name, names);
		ck_assert_int_eq(X509_add_ext(x, e, -1), 1);
		X509_EXTENSION_free(e);
	}
	X509_set_pubkey(x, fits ? key : other);
	ck_assert_int_gt(X509_sign(x, fits ? key : other, EVP_sha256()), 0);
	FILE *f = file(name);
	PEM_write_PrivateKey(f, key, NULL, NULL, 0, NULL, NULL);
	PEM_write_X509(f, x);
	fclose(f);
	X509_free(x);
	EVP_PKEY_free(key);
	EVP_PKEY_free(other);
}

static int
run(const char *what)
{
	char line[300];

	snprintf(line, sizeof line, "$EMULATOR ./rookery %s %s/s.p 2>&1", what, dir);
	FILE *f = popen(line, "r");
	ck_assert_ptr_nonnull(f);
	said[fread(said, 1, sizeof said - 1, f)] = '\0';
	int rc = pclose(f);
	return WIFEXITED(rc) ? WEXITSTATUS(rc) : -1;
}

/* Two listeners that clients and nodes use, and one more of that protocol. */
static int
test(const char *protocol, const char *more)
{
	FILE *f = file("s.p");

	fprintf(f, "process.roles=broker,controller\nnode.id=1\ncontroller.listener.names=CONTROLLER\nlog.dirs=%s/data\n"
	    "controller.quorum.bootstrap.servers=127.0.0.1:1\ninter.broker.listener.name=PLAINTEXT\n"
	    "listeners=PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:0,MORE://127.0.0.1:0\n"
	    "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,MORE:%s\n%s\n", dir, protocol, more);
	fclose(f);
	return run("server -t");
}

static void
start(void)
{
	snprintf(dir, sizeof dir, "/tmp/t_check.XXXXXX");
	ck_assert_ptr_nonnull(mkdtemp(dir));
	(void)test("PLAINTEXT", "");
	ck_assert_msg(run("storage format --standalone --ignore-formatted -t AAAAAAAAAAAAAAAAAAAAAQ -c") == 0, "%s", said);
}

static void
stop(void)
{
	char rm[96];

	snprintf(rm, sizeof rm, "rm -rf %s", dir);
	ck_assert_int_eq(system(rm), 0);
}

#define PLAIN "org.apache.kafka.common.security.plain.PlainLoginModule required "
#define SAYS(text) ck_assert_msg(strstr(said, text) != NULL, "%s", said)
#define SILENT(text) ck_assert_msg(strstr(said, text) == NULL, "%s", said)

static int
with_store(const char *name)
{
	char more[200];

	snprintf(more, sizeof more, "ssl.keystore.location=%s/%s", dir, name);
	return test("SSL", more);
}

START_TEST(keys_and_certificates_are_looked_at)
{
	names = "IP:127.0.0.1";
	store("good", 100, true);
	store("late", -3, true);
	store("soon", 3, true);
	store("mixed", 100, false);
	ck_assert_int_eq(with_store("good"), 0);
	SILENT("certificate");
	ck_assert_int_eq(with_store("soon"), 0);
	SAYS("The certificate of listener MORE expires in 3 days");
	ck_assert_int_eq(with_store("late"), 0); /* a node goes on, too */
	SAYS("The certificate of listener MORE expired 3 days ago, and clients reject it");
	ck_assert_int_eq(with_store("mixed"), 1);
	SAYS("the certificate does not match the private key");
	ck_assert_int_eq(test("SSL", ""), 1);
	SAYS("ssl.keystore.location is not set");
}
END_TEST

START_TEST(who_dials_has_to_find_the_name_and_the_issuer)
{
	char more[500];

	store("nameless", 100, true);
	ck_assert_int_eq(with_store("nameless"), 0);
	SAYS("Listener MORE advertises the host 127.0.0.1, which is not among its certificate's");
	SILENT("the issuer of the certificate");
	names = "IP:127.0.0.1";
	issuer = "Somebody";
	store("orphan", 100, true);
	ck_assert_int_eq(with_store("orphan"), 0);
	SAYS("listener MORE: the issuer of the certificate of CN=node is in neither the key store nor the trust store");
	SILENT("not among its certificate's");
	snprintf(more, sizeof more, "ssl.keystore.location=%s/orphan\ncontroller.quorum.bootstrap.servers=\n"
		"controller.quorum.voters=1@elsewhere:1\n"
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:SSL,MORE:PLAINTEXT", dir);
	ck_assert_int_eq(test("SSL", more), 0);
	SAYS("listener CONTROLLER: controller.quorum.voters lists this node as elsewhere, which is not a subject");
}
END_TEST

START_TEST(a_listener_for_everybody_is_told_of)
{
	ck_assert_int_eq(test("PLAINTEXT", "listeners=PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:0,MORE://:0"), 0);
	SAYS("listener MORE: anyone who can reach port 0 has full access: it has no authentication, and no authorizer");
	SILENT("listener PLAINTEXT: anyone");
}
END_TEST

#define AUTHORIZER "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n"

START_TEST(beside_an_authorizer_strangers_are_told_of)
{
	ck_assert_int_eq(test("PLAINTEXT", ""), 0);
	SILENT("ANONYMOUS");
	ck_assert_int_eq(test("SASL_PLAINTEXT", "sasl.enabled.mechanisms=PLAIN\n" AUTHORIZER), 0);
	SILENT("listener MORE: clients that connect");
	SAYS("listener CONTROLLER: other nodes connect to it as User:ANONYMOUS and are denied, unless");
	ck_assert_int_eq(test("PLAINTEXT", AUTHORIZER), 0);
	SAYS("listener MORE: clients that connect to it are User:ANONYMOUS, and have the access that ACLs grant");
	ck_assert_int_eq(test("PLAINTEXT", AUTHORIZER "allow.everyone.if.no.acl.found=true"), 0);
	SAYS("listener CONTROLLER: clients that connect to it are User:ANONYMOUS, and have full access to every resource");
	SAYS("other nodes need a ClusterAction ACL");
	SILENT("are denied");
	ck_assert_int_eq(test("PLAINTEXT", AUTHORIZER "super.users=User:a;User:ANONYMOUS"), 0);
	SAYS("listener MORE: clients that connect to it are User:ANONYMOUS, which is in super.users");
}
END_TEST

START_TEST(super_users_can_log_in_and_nodes_are_some)
{
	const char *more = AUTHORIZER "sasl.enabled.mechanisms=PLAIN\n"
		"listener.name.more.plain.sasl.jaas.config=" PLAIN "username=\"node\" password=\"p\" "
		"user_node=\"p\" user_alice=\"q\";\n"
		"sasl.mechanism.inter.broker.protocol=PLAIN\ninter.broker.listener.name=MORE\n";
	char all[1000];

	snprintf(all, sizeof all, "%ssuper.users=User:alice; User:bob;Group:x", more);
	ck_assert_int_eq(test("SASL_PLAINTEXT", all), 0);
	SAYS("super.users contains User:bob, but no listener of this node can authenticate a client as that");
	SAYS("super.users contains Group:x, but no listener");
	SILENT("super.users contains User:alice");
	SAYS("super.users does not include User:node, the principal with which this node connects "
	    "to brokers on listener MORE");
	snprintf(all, sizeof all, "%ssuper.users=User:alice;User:node", more);
	ck_assert_int_eq(test("SASL_PLAINTEXT", all), 0);
	SILENT("super.users contains");
	SILENT("super.users does not");
	snprintf(all, sizeof all, "%ssuper.users=User:alice,User:node", more);
	ck_assert_int_eq(test("SASL_PLAINTEXT", all), 0);
	SAYS("super.users contains User:alice,User:node as a single principal: separate principals with ';'");
}
END_TEST

#define BY_PLAIN "sasl.enabled.mechanisms=PLAIN\n"
#define JAAS_KEY "listener.name.more.plain.sasl.jaas.config"

static int
with_jaas_file(const char *text, const char *more)
{
	FILE *f = file("jaas.conf");
	char options[200];

	fputs(text, f);
	fclose(f);
	snprintf(options, sizeof options, "-Dset=x -Djava.security.auth.login.config=file://%s/jaas.conf", dir);
	setenv("KAFKA_OPTS", options, 1);
	return test("SASL_PLAINTEXT", more);
}

START_TEST(a_jaas_error_stops_the_check_with_the_place_and_the_cause)
{
	ck_assert_int_eq(with_jaas_file("KafkaServer {\n" PLAIN "\n  user_alice=\"${alice.pw}\";\n};", BY_PLAIN), 1);
	SAYS("/jaas.conf, line 3, column 14: the system property in ${alice.pw} is not set");
	ck_assert_int_eq(run("storage inspect -c"), 1);
	SAYS("/jaas.conf, line 3, column 14");
	ck_assert_int_eq(run("storage format --standalone --ignore-formatted -t AAAAAAAAAAAAAAAAAAAAAQ -c"), 0);
	ck_assert_int_eq(with_jaas_file("KafkaServer {\n" PLAIN "user_a=\"hush\"\n};", BY_PLAIN), 1);
	SAYS("/jaas.conf, line 3, column 1: the login module must end with a semicolon");
	SILENT("hush");
	ck_assert_int_eq(with_jaas_file("KafkaServer {\n" PLAIN ";\ncom.example.Ldap required;\n};", BY_PLAIN), 1);
	SAYS("/jaas.conf, line 3: the login module com.example.Ldap is not built in");
	ck_assert_int_eq(with_jaas_file("KafkaSever { " PLAIN "; };", BY_PLAIN), 1);
	SAYS("/jaas.conf has no KafkaServer section");
	ck_assert_int_eq(with_jaas_file("unused", BY_PLAIN JAAS_KEY "=" PLAIN "user_a=\"x\";"), 0);
	ck_assert_int_eq(with_jaas_file("", BY_PLAIN JAAS_KEY "=" PLAIN "user_a=\"x\"; " PLAIN "user_b=\"y\";"), 1);
	SAYS("/s.p:10: " JAAS_KEY ": character 78 of the value: the property takes one login module");
	ck_assert_int_eq(with_jaas_file("", BY_PLAIN JAAS_KEY "=" PLAIN "user_a=1;\nrookery.unprotected=true"), 0);
	SAYS("must be in double quotes");
	setenv("KAFKA_OPTS", "-Djava.security.auth.login.config=/nowhere/jaas.conf", 1);
	ck_assert_int_eq(test("SASL_PLAINTEXT", BY_PLAIN), 1);
	SAYS("KAFKA_OPTS: JAAS file /nowhere/jaas.conf: No such file");
}
END_TEST

START_TEST(an_unsupported_mapping_rule_fails_the_check_and_inspect)
{
	char more[300];

	store("good.pem", 400, true);
	snprintf(more, sizeof more, "ssl.keystore.location=%s/good.pem\nssl.principal.mapping.rules=RULE:[a&&]/x/", dir);
	ck_assert_int_eq(test("SSL", more), 1);
	SAYS("ssl.principal.mapping.rules of listener MORE: [a&&] is not a valid regular expression: "
	    "&& needs a class on each side");
	ck_assert_int_eq(run("storage inspect -c"), 1);
	SAYS("&& needs a class on each side");
}
END_TEST

START_TEST(a_jaas_file_may_be_saved_on_windows)
{
	ck_assert_int_eq(with_jaas_file("\xef\xbb\xbfKafkaServer {\r\n" PLAIN "\r\nuser_alice=\"${set}\";\r\n};\r\n",
	    BY_PLAIN AUTHORIZER "super.users=User:alice;User:ANONYMOUS"), 0);
	SILENT("super.users contains User:alice");
	SILENT("JAAS");
	ck_assert_int_eq(with_jaas_file("KafkaServer {\n" PLAIN "user_a=\"p\xe4ss\";\n};", BY_PLAIN), 1);
	SAYS("/jaas.conf, line 2: invalid UTF-8");
}
END_TEST

int
main(void)
{
	Suite *s = suite_create("cmd_check");
	TCase *t = tcase_create("cmd_check");

	tcase_add_checked_fixture(t, start, stop);
	tcase_add_test(t, keys_and_certificates_are_looked_at);
	tcase_add_test(t, who_dials_has_to_find_the_name_and_the_issuer);
	tcase_add_test(t, a_listener_for_everybody_is_told_of);
	tcase_add_test(t, super_users_can_log_in_and_nodes_are_some);
	tcase_add_test(t, beside_an_authorizer_strangers_are_told_of);
	tcase_add_test(t, a_jaas_error_stops_the_check_with_the_place_and_the_cause);
	tcase_add_test(t, an_unsupported_mapping_rule_fails_the_check_and_inspect);
	tcase_add_test(t, a_jaas_file_may_be_saved_on_windows);
	suite_add_tcase(s, t);
	SRunner *r = srunner_create(s);
	srunner_run_all(r, CK_NORMAL);
	int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed > 0;
}
