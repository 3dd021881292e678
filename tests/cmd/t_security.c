/* t_security.c - what rookery security writes is what nodes and clients read. */
#include <sys/stat.h>
#include "src/access/authn/jaas.h"
#include "src/cmd/conf.h"
#include "src/cmd/security/security.h"
#include "src/host/host.h"
#include "src/host/tls/tls.h"
#include "tests/claim.h"

static char complaint[700];

/* The program's own says it on standard error. */
int
cmd_fail(const struct cmd_args *a, const char *fmt, ...)
{
	va_list ap;

	(void)a;
	va_start(ap, fmt);
	vsnprintf(complaint, sizeof complaint, fmt, ap);
	va_end(ap);
	return 1;
}

int
cmd_say(const char *fmt, ...)
{
	(void)fmt;
	return 1;
}

static void
go_somewhere(void)
{
	char folder[] = "/tmp/t_security.XXXXXX";

	ck_assert(mkdtemp(folder) != NULL && chdir(folder) == 0);
	ck_assert_ptr_nonnull(freopen("/dev/null", "w", stdout));
}

static void
clean_up(void)
{
	char folder[PATH_MAX], command[PATH_MAX + 10];

	ck_assert_ptr_nonnull(getcwd(folder, sizeof folder));
	snprintf(command, sizeof command, "rm -r %s", folder);
	ck_assert_int_eq(system(command), 0);
}

static int
init(const char *hosts)
{
	char text[4][20] = {"security", "init", "made", "--hosts"}, list[300];
	char *argv[] = {text[0], text[1], text[2], text[3], list};
	struct cmd_args a = {0};

	snprintf(list, sizeof list, "%s", hosts);
	complaint[0] = '\0';
	ck_assert_int_eq(cmd_parse(&a, &cmd_security_spec, 5, argv), -1);
	int rc = cmd_security_spec.run(&a);
	cmd_args_free(&a);
	return rc;
}

static char *
text_of(const char *path)
{
	size_t len;
	char *bytes = host_read_all(path, &len);

	ck_assert_msg(bytes != NULL, "%s", path);
	char *text = rk_mem_str(bytes, len);
	rk_mem_put(bytes);
	return text;
}

/* The way of one node to another, or into it, with the keys that its folder has. */
static struct host_tls *
tls_of(const char *node, bool dials)
{
	char key[100], ca[100], why[300];
	struct host_tls_rules r = {.name = node, .dials = dials, .keystore = key, .truststore = ca, .client_auth = "required"};

	snprintf(key, sizeof key, "made/%s/node.pem", node);
	snprintf(ca, sizeof ca, "made/%s/ca.pem", node);
	struct host_tls *t = host_tls_new(&r, why, sizeof why);
	ck_assert_msg(t != NULL, "%s", why);
	return t;
}

static void
meets(const char *one, const char *other)
{
	struct host_tls *from = tls_of(one, true), *to = tls_of(other, false);
	char why[300] = "";

	ck_assert_msg(host_tls_meet(from, to, why, sizeof why), "%s", why);
	host_tls_free(from);
	host_tls_free(to);
}

/* A node would start with it: nothing is wrong, and it is what we expect. */
static void
reads(const char *node, int32_t id, bool controller)
{
	struct rk_arena a;
	struct conf_notes notes = {.arena = &a};
	char path[100];

	rk_arena_init(&a, 1 << 20);
	snprintf(path, sizeof path, "made/%s/server.properties", node);
	struct conf *c = cmd_conf_read(path, NULL, 0, &notes);
	ck_assert_ptr_nonnull(c);
	ck_assert_msg(notes.errors == 0, "%s", notes.count == 0 ? "" : notes.at[0].text.at);
	ck_assert_int_eq(c->node_id, id);
	ck_assert_uint_eq(c->listener_count, controller ? 3 : 2);
	conf_free(c);
	rk_arena_free(&a);
}

START_TEST(three_nodes_know_each_other)
{
	ck_assert_int_eq(init("a,b.example.org:9192,127.0.0.1:9292"), 0);
	reads("a", 1, true);
	reads("b.example.org-9192", 2, true);
	reads("127.0.0.1-9292", 3, true);
	meets("a", "b.example.org-9192");
	meets("127.0.0.1-9292", "a");
}
END_TEST

START_TEST(secrets_are_their_owners_alone)
{
	static const char *const secret[] = {"made/ca.key", "made/cluster.properties", "made/a/node.pem", "made/a/format.sh",
	    "made/admin/client.properties", "made/admin/librdkafka.conf", "made/admin/kafka_settings.py"};
	struct stat st;

	umask(0);
	ck_assert_int_eq(init("a"), 0);
	for (size_t i = 0; i < rk_countof(secret); i++) {
		ck_assert_int_eq(stat(secret[i], &st), 0);
		ck_assert_msg((st.st_mode & 077) == 0, "%s", secret[i]);
	}
}
END_TEST

START_TEST(what_is_there_stays)
{
	ck_assert_int_eq(init("a,b,c"), 0);
	char *key = text_of("made/a/node.pem"), *admin = text_of("made/admin/client.properties");

	ck_assert_int_eq(init("a,b,c"), 0);
	char *key_now = text_of("made/a/node.pem"), *admin_now = text_of("made/admin/client.properties");
	ck_assert_str_eq(key, key_now);
	ck_assert_str_eq(admin, admin_now);
	rk_mem_put(key_now);
	rk_mem_put(admin_now);
	rk_mem_put(admin);

	ck_assert_int_eq(unlink("made/a/node.pem"), 0); /* which is how to get a new one */
	ck_assert_int_eq(init("a"), 0);
	key_now = text_of("made/a/node.pem");
	ck_assert_str_ne(key, key_now);
	meets("a", "b");
	rk_mem_put(key);
	rk_mem_put(key_now);
}
END_TEST

START_TEST(further_nodes_are_brokers)
{
	ck_assert_int_eq(init("a,b,c"), 0);
	ck_assert_int_eq(init("d"), 0);
	ck_assert_int_eq(init("e,d"), 0);
	reads("d", 4, false);
	reads("e", 5, false);
	meets("d", "a");
	meets("a", "e");
}
END_TEST

/* Runs init with --at in a new directory, and returns true if it warns about log.dirs. */
static bool
warns_about_log_dirs(const char *folder, const char *at)
{
	char text[7][40] = {"security", "init", "", "--hosts", "a", "--at", ""};
	char *argv[] = {text[0], text[1], text[2], text[3], text[4], text[5], text[6]};
	struct cmd_args a = {0};

	snprintf(text[2], sizeof text[2], "%s", folder);
	snprintf(text[6], sizeof text[6], "%s", at);
	ck_assert_ptr_nonnull(freopen("output", "w", stdout));
	ck_assert_int_eq(cmd_parse(&a, &cmd_security_spec, 7, argv), -1);
	ck_assert_int_eq(cmd_security_spec.run(&a), 0);
	cmd_args_free(&a);
	fflush(stdout);
	char *output = text_of("output");
	bool warns = strstr(output, "set log.dirs=/var/lib/rookery/data") != NULL;
	rk_mem_put(output);
	return warns;
}

START_TEST(init_warns_if_the_systemd_unit_cannot_write_to_log_dirs)
{
	ck_assert(warns_about_log_dirs("etc", "/etc/rookery"));
	ck_assert(warns_about_log_dirs("sibling", "/var/lib/rookery2"));
	ck_assert(!warns_about_log_dirs("state", "/var/lib/rookery"));
	ck_assert(!warns_about_log_dirs("below", "/var/lib/rookery/node"));

	char *properties = text_of("etc/a/server.properties");
	ck_assert_ptr_nonnull(strstr(properties, "\nlog.dirs=/etc/rookery/data\n"));
	rk_mem_put(properties);
}
END_TEST

START_TEST(a_lost_key_is_not_replaced)
{
	ck_assert_int_eq(init("a"), 0);
	ck_assert_int_eq(unlink("made/ca.key"), 0);
	ck_assert_int_eq(init("b"), 1);
	ck_assert_ptr_nonnull(strstr(complaint, "made/ca.key is missing"));
	ck_assert_int_eq(unlink("made/ca.pem") | unlink("made/a/node.pem"), 0);
	ck_assert_int_eq(init("a"), 1);
	ck_assert_ptr_nonnull(strstr(complaint, "made/ca.key is missing"));
	ck_assert_int_eq(unlink("made/cluster.properties") | rename("made/admin", "safe"), 0);
	ck_assert_int_eq(init("a"), 1);
	ck_assert_ptr_nonnull(strstr(complaint, "made/cluster.properties is missing"));
	ck_assert(access("made/ca.pem", F_OK) != 0 && access("made/a/node.pem", F_OK) != 0);
	ck_assert_int_ne(access("made/cluster.properties", F_OK), 0);
}
END_TEST

START_TEST(what_is_no_host_is_refused)
{
	static const char *const bad[] = {"", ",", "a b", "../a", "a:", "a:0", "a:70000", "[::1", "-a", "a,a", "a:9092,a:9094",
	    "a\nDNS:b", "x,DNS:b"};

	for (size_t i = 0; i < rk_countof(bad); i++) {
		ck_assert_msg(init(bad[i]) == 1, "%s", bad[i]);
		ck_assert_str_ne(complaint, "");
		ck_assert_int_ne(access("made", F_OK), 0);
	}
}
END_TEST

START_TEST(settings_that_are_gone_come_back)
{
	char path[PATH_MAX];

	ck_assert(!cmd_security_settings_in("made/admin", path, sizeof path));
	ck_assert_int_eq(init("a"), 0);
	char *conf = text_of("made/admin/librdkafka.conf");

	ck_assert_int_eq(unlink("made/admin/client.properties") | unlink("made/admin/librdkafka.conf"), 0);
	ck_assert(cmd_security_settings_in("made/admin", path, sizeof path)); /* one is left */
	ck_assert_str_eq(path, "made/admin/kafka_settings.py");
	ck_assert_int_eq(init("a"), 0);
	char *now = text_of("made/admin/librdkafka.conf");
	ck_assert_str_eq(conf, now);
	ck_assert_int_eq(access("made/admin/client.properties", F_OK), 0);
	rk_mem_put(conf);
	rk_mem_put(now);
}
END_TEST

START_TEST(what_cannot_be_a_user_is_refused)
{
	static const char *const bad[][2] = {{"User:alice", "omit the User: prefix and specify alice"},
	    {"alice\r", "control characters"}, {"a\nb", "control characters"}, {"\x7f", "control characters"}};
	struct cmd_args a = {.spec = &cmd_security_spec};

	for (size_t i = 0; i < rk_countof(bad); i++) {
		ck_assert_int_eq(cmd_security_user(&a, bad[i][0]), 1);
		ck_assert_msg(strstr(complaint, bad[i][1]) != NULL, "%s", complaint);
	}
	ck_assert_int_eq(cmd_security_user(&a, "alice"), 1);
	ck_assert_ptr_nonnull(strstr(complaint, "bootstrap.servers")); /* it is asked where she shall be */
}
END_TEST

START_TEST(check_wants_one_address)
{
	static const char *const bad[] = {"a", ":1", "a:", "a:0", "a:65536", "a:1,b:1", "SSL://a", "[::1:1"};
	struct cmd_args a = {.spec = &cmd_security_spec};

	for (size_t i = 0; i < rk_countof(bad); i++) {
		complaint[0] = '\0';
		ck_assert_int_eq(cmd_security_check(&a, bad[i]), 1);
		ck_assert_msg(strstr(complaint, "expected one HOST:PORT") != NULL, "%s", bad[i]);
	}
}
END_TEST

START_TEST(a_password_may_have_anything_in_it)
{
	static const char password[] = "a \"b\" \\ 'c' = # \xc3\xa9\xf0\x9f\x98\x80;";
	struct cmd_settings s = {.servers = "a:1", .protocol = "SASL_SSL", .mechanism = "SCRAM-SHA-512", .user = "x\"y",
	    .password = password, .trusted = "-----BEGIN X-----\nYQ==\n-----END X-----\n"};
	struct cmd_props p = {0};
	struct rk_arena a;
	struct rk_str got;
	char why[300];

	ck_assert_int_eq(cmd_security_settings("x", &s, why, sizeof why), CMD_WRITTEN);
	ck_assert_int_eq(cmd_security_settings("x", &s, why, sizeof why), CMD_THERE);
	ck_assert(cmd_props_read(&p, "x/client.properties"));
	rk_arena_init(&a, 1 << 20);
	struct rk_str line = rk_str_of(cmd_props_get(&p, "sasl.jaas.config"));
	ck_assert(access_jaas_get(line, "", rk_lit("password"), &a, &got));
	ck_assert_str_eq(got.at, password);
	ck_assert(access_jaas_get(line, "", rk_lit("username"), &a, &got));
	ck_assert_str_eq(got.at, "x\"y");
	ck_assert_str_eq(cmd_props_get(&p, "ssl.truststore.certificates"), "-----BEGIN X-----\nYQ==\n-----END X-----");
	rk_arena_free(&a);
	cmd_props_free(&p);
}
END_TEST

int
main(void)
{
	const TTest *const all[] = { three_nodes_know_each_other, secrets_are_their_owners_alone,
		what_is_there_stays, further_nodes_are_brokers, a_lost_key_is_not_replaced,
		init_warns_if_the_systemd_unit_cannot_write_to_log_dirs,
		what_is_no_host_is_refused, settings_that_are_gone_come_back,
		what_cannot_be_a_user_is_refused, check_wants_one_address, a_password_may_have_anything_in_it };

	return claims("cmd_security", all, rk_countof(all), go_somewhere, clean_up);
}
