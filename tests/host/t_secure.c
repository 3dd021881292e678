/* t_secure.c - TLS as server.properties asks for it, and keys that change while the server runs. */
#include <openssl/x509v3.h>
#include <signal.h>
#include "src/host/tls/tls.h"
#include "tests/host/tls_help.h"

static struct id authority, first, second;
static struct host_settings h;
static struct host_options options;
static const char *store, *subjects = "ssl.allow.dn.changes=false";
extern int64_t no_page_denied_ms;
extern bool no_page_starting;
static char text[8][300];

static struct conf *
configured(const char *more)
{
	const char *pair[] = { "process.roles=broker,controller", "node.id=1", "controller.quorum.voters=1@localhost:9093",
		"listeners=SECURE://127.0.0.1:9092,LOGIN://127.0.0.1:9094,CONTROLLER://127.0.0.1:9093",
		"controller.listener.names=CONTROLLER", "inter.broker.listener.name=SECURE",
		"listener.security.protocol.map=SECURE:SSL,LOGIN:SASL_SSL,CONTROLLER:PLAINTEXT", text[0], text[1], subjects, more };
	struct rk_arena a;
	struct conf_notes notes = { .arena = &a };

	rk_arena_init(&a, 1 << 20);
	snprintf(text[0], sizeof text[0], "ssl.keystore.location=%s", store);
	snprintf(text[1], sizeof text[1], "ssl.truststore.location=%s", id_file(&authority, false));
	struct conf *c = conf_make(pair, rk_countof(pair), &notes);
	for (uint32_t i = 0; i < notes.count; i++)
		ck_assert_msg(notes.at[i].level < RK_ERROR, "%.*s", notes.at[i].text.len, notes.at[i].text.at);
	rk_arena_free(&a);
	return c;
}

static void
setup(void)
{
	authority = id_new("CN=authority", NULL, 0, 100, NULL);
	first = id_new("CN=first", "DNS:localhost,IP:127.0.0.1", 0, 40, &authority);
	second = id_new("CN=second", "DNS:localhost,IP:127.0.0.1", 0, 5, &authority);
	store = id_file(&first, true);
	client_secure(NULL, &authority);
	rk_say_to(keep_line, NULL, RK_INFO);
}

static void
reload(void *arg, struct node *n)
{
	(void)arg;
	(void)n;
}

static void
run(void (*client)(void))
{
	struct conf *c = configured("ssl.client.auth=requested");
	http_port = (uint16_t)(21300 + getpid() % 100);
	const struct host_listen http = { .host = "127.0.0.1", .port = http_port };

	ck_assert(host_settings_of(&h, c) && host_settings_secure(&h, c));
	line_spoken = h.listen[0].line;
	options = (struct host_options){ .secure = &h.secure, .conf = c, .reload = reload, .http = &http, .http_count = 1 };
	ck_assert_int_eq(serve(options, client), 0);
	host_settings_free(&h);
	conf_free(c);
	ids_end();
}

static void
put(const char *from)
{
	char cmd[300];

	snprintf(cmd, sizeof cmd, "cp %s %s.new && mv %s.new %s", from, store, store, store);
	ck_assert_int_eq(system(cmd), 0);
}

/* Whose certificate a new connection is shown. */
static const char *
shown(void)
{
	static char name[100];
	int fd = dial(port);
	X509 *x = SSL_get1_peer_certificate(client_ssl(fd));

	X509_NAME_get_text_by_NID(X509_get_subject_name(x), NID_commonName, name, sizeof name);
	X509_free(x);
	echo(fd, 100, 1);
	close(fd);
	return name;
}

static bool
shows(const char *name)
{
	for (int i = 0; i < HANG_MS / 10; i++) {
		if (strcmp(shown(), name) == 0)
			return true;
		usleep(10000);
	}
	return false;
}

/* Days that are left, as machines are told. */
static double
days(const char *listener)
{
	static char page[100000];
	char line[200];
	size_t got = 0;

	client_dialled = NULL;
	int fd = dial(http_port);
	ck_assert_int_gt(send(fd, "GET /metrics HTTP/1.0\r\n\r\n", 25, 0), 0);
	for (ssize_t n; (n = recv(fd, page + got, sizeof page - 1 - got, 0)) > 0;)
		got += (size_t)n;
	close(fd);
	client_secure(NULL, &authority);
	page[got] = '\0';
	snprintf(line, sizeof line, "\nrookery_host_certificate_days{listener=\"%s\"} ", listener);
	const char *at = strstr(page, line);
	ck_assert_msg(at != NULL, "%s", page);
	return atof(at + strlen(line));
}

static void
changes(void)
{
	int old = dial(port);

	ck_assert_str_eq(shown(), "first");
	ck_assert_double_eq_tol(days("SECURE"), 40, 0.1);
	put(id_file(&second, true));
	ck_assert_str_eq(shown(), "first"); /* nobody has looked */
	kill(getpid(), SIGHUP);
	ck_assert(shows("second"));
	ck_assert_msg(strstr(last_line, "expires in 5 days") != NULL, "%s", last_line);
	ck_assert_double_eq_tol(days("LOGIN"), 5, 0.1);
	echo(old, 1000, 1); /* who was there stays */
	put("/etc/hostname");
	kill(getpid(), SIGHUP);
	for (int i = 0; i < HANG_MS / 10 && strstr(last_line, "the previous one") == NULL; i++)
		usleep(10000);
	ck_assert_msg(strstr(last_line, "previous one stays in use: ssl.keystore.location=") != NULL, "%s", last_line);
	ck_assert_str_eq(shown(), "second");
	put(id_file(&first, true));
	h.secure.look_ms = 0; /* a minute is over */
	ck_assert(shows("first"));
	echo(old, 1000, 1);
	close(old);
}

START_TEST(new_keys_are_noticed_and_bad_ones_refused)
{
	subjects = "ssl.allow.dn.changes=true";
	run(changes);
}
END_TEST

/* A node without sockets. */
static struct host_world *
running(const char *more, bool serving)
{
	static struct host_world w;

	w = (struct host_world){ .opt.secure = &h.secure, .opt.conf = configured(more), .now_ms = 1000 };
	no_page_starting = !serving;
	rk_list_init(&w.kept);
	rk_list_init(&w.reaching);
	ck_assert(host_settings_of(&h, w.opt.conf) && host_settings_secure(&h, w.opt.conf));
	return &w;
}

static void
end(struct host_world *w)
{
	host_settings_free(&h);
	conf_free(w->opt.conf);
}

/* The stored key store need not continue the one in the file, which the node never serves with. */
START_TEST(a_dynamic_change_acts_at_once)
{
	struct host_world *w = running("ssl.client.auth=none", false);
	const char *path = id_file(&second, true);
	struct rk_str why;
	struct rk_arena a;

	rk_arena_init(&a, 1 << 20);
	host_secure_look(w);
	ck_assert_int_eq(host_secure_next_ms(w), 61000);
	ck_assert_int_eq(conf_set_dynamic(w->opt.conf, CONF_THIS_BROKER, rk_lit("listener.name.secure.ssl.keystore.location"),
		rk_str_of(path), &a, &why), RK_OK);
	ck_assert_int_eq(host_secure_next_ms(w), 0);
	host_secure_look(w);
	ck_assert_int_eq(host_secure_next_ms(w), 61000);
	ck_assert_int_eq(X509_cmp(SSL_CTX_get0_certificate(h.secure.at[0].tls->ctx), second.cert), 0);
	ck_assert_int_eq(X509_cmp(SSL_CTX_get0_certificate(h.secure.at[1].tls->ctx), first.cert), 0);
	end(w);
	rk_arena_free(&a);
	ids_end();
}
END_TEST

/* Replaces the key store. Returns "" if all listeners use it, or the reason if none does. */
static const char *
reloaded(struct host_world *w, struct id id)
{
	const char *why = "";
	uint32_t users = 0;

	put(id_file(&id, true));
	host_secure_look(w);
	for (uint32_t i = 0; i < h.secure.count; i++) {
		users += X509_cmp(SSL_CTX_get0_certificate(h.secure.at[i].tls->ctx), id.cert) == 0;
		why = why[0] != '\0' ? why : h.secure.status[i].refusal;
	}
	ck_assert_uint_eq(users, why[0] == '\0' ? h.secure.count : 0);
	return why;
}

#define NAMES "DNS:localhost,IP:127.0.0.1"
#define REFUSED(w, id, text) ck_assert_msg(strstr(reloaded(w, id), text) != NULL, "%s", last_line)

static struct id
for_servers_only(void)
{
	struct id id = id_new("CN=first", NAMES, 0, 9, &authority);
	X509_EXTENSION *e = X509V3_EXT_conf_nid(NULL, NULL, NID_ext_key_usage, "serverAuth");

	ck_assert(X509_add_ext(id.cert, e, -1) == 1 && X509_sign(id.cert, authority.key, EVP_sha256()) > 0);
	X509_EXTENSION_free(e);
	return id;
}

START_TEST(a_worse_certificate_replaces_the_working_one_nowhere)
{
	struct host_world *w = running("ssl.client.auth=required", true);

	REFUSED(w, id_new("CN=first", NAMES, -9, -1, &authority), "expired on");
	REFUSED(w, id_new("CN=first", NAMES, 1, 9, &authority), "is not valid before");
	REFUSED(w, id_new("CN=first", NAMES, 0, 9, NULL), "not in the trust store");
	REFUSED(w, for_servers_only(), "does not allow client authentication");
	REFUSED(w, id_new("CN=first", "DNS:elsewhere", 0, 9, &authority), "not valid for the advertised host 127.0.0.1");
	REFUSED(w, second, "ssl.allow.dn.changes");
	ck_assert_str_eq(reloaded(w, id_new("CN=first", NAMES, 0, 9, &authority)), "");
	end(w);
	w = running("ssl.client.auth=none", true);
	ck_assert_str_eq(reloaded(w, for_servers_only()), "");
	end(w);
	ids_end();
}
END_TEST

START_TEST(a_certificate_that_does_not_work_can_be_corrected)
{
	struct id elsewhere = id_new("CN=elsewhere", "DNS:elsewhere", 0, 9, &authority);

	store = id_file(&elsewhere, true);
	struct host_world *w = running("ssl.client.auth=required", true);
	ck_assert_str_eq(reloaded(w, id_new("CN=elsewhere", "DNS:elsewhere", 0, 20, &authority)), ""); /* it is no worse */
	ck_assert_str_eq(reloaded(w, second), "");
	REFUSED(w, first, "ssl.allow.dn.changes");
	no_page_denied_ms = w->now_ms += 1000;
	ck_assert_str_eq(reloaded(w, first), "");
	REFUSED(w, second, "ssl.allow.dn.changes"); /* the denial was about the previous one */
	end(w);
	ids_end();
}
END_TEST

static void
trust(const struct id *one, const struct id *other)
{
	FILE *f = fopen(strchr(text[1], '=') + 1, "w");

	ck_assert(f != NULL && PEM_write_X509(f, one->cert) == 1 && PEM_write_X509(f, other->cert) == 1 && fclose(f) == 0);
}

START_TEST(another_authority_must_be_in_the_trust_store)
{
	struct id next = id_new("CN=next", NULL, 0, 100, NULL), renewed = id_new("CN=first", NAMES, 0, 9, &next);
	struct host_world *w = running("ssl.client.auth=required", true);

	trust(&next, &next);
	host_secure_look(w);
	ck_assert_ptr_nonnull(strstr(h.secure.status[0].refusal, "not in the trust store"));
	put(id_file(&renewed, true));
	struct rk_arena a;
	rk_arena_init(&a, 1 << 20);
	ck_assert_int_gt(host_secure_fit(&w->env, w->opt.conf, &a).len, 0); /* a request cannot change both at once */
	rk_arena_free(&a);
	ck_assert_str_eq(reloaded(w, renewed), ""); /* files can, as a Kubernetes Secret does */
	end(w);
	ids_end();
}
END_TEST

/* What the node would hear of a change to these keys; "" when nothing is wrong with them. */
static const char *
fit(struct host_world *w, const char *path, const char *more)
{
	static struct rk_arena a;
	const struct conf_pair p[] = { { rk_lit("listener.name.login.ssl.keystore.location"), rk_str_of(path) },
		{ rk_str_of(more), rk_lit("true") } };

	rk_arena_free(&a);
	rk_arena_init(&a, 1 << 20);
	struct conf *with = conf_changed(w->opt.conf, p, more[0] == '\0' ? 1 : 2, false, &a);
	struct rk_str why = host_secure_fit(&w->env, with, &a);
	conf_free(with);
	return why.len < 0 ? "" : why.at;
}

START_TEST(a_new_certificate_keeps_the_names_of_the_old_one)
{
	struct host_world *w = running("ssl.client.auth=none", true);
	struct id more = id_new("CN=FIRST", "IP:127.0.0.1,DNS:new,DNS:localhost", 0, 9, &authority),
		  less = id_new("CN=first", "IP:127.0.0.1", 0, 9, &authority), alien = id_new("CN=first", NAMES, 0, 9, NULL);

	ck_assert_str_eq(fit(w, store, ""), "");
	ck_assert_str_eq(fit(w, id_file(&more, true), ""), "");
	ck_assert_ptr_nonnull(strstr(fit(w, id_file(&alien, true), ""), "not in the trust store"));
	ck_assert_str_eq(fit(w, id_file(&second, true), ""), "listener LOGIN: the new certificate's distinguished name is "
		"CN=second, but the current one's is CN=first (ssl.allow.dn.changes)");
	ck_assert_str_eq(fit(w, id_file(&less, true), ""), "listener LOGIN: the new certificate lacks a subject alternative "
		"name of the current one, DNS:localhost (ssl.allow.san.changes)");
	ck_assert_str_eq(fit(w, id_file(&less, true), "listener.name.login.ssl.allow.san.changes"), "");
	ck_assert_ptr_nonnull(strstr(fit(w, "/nonexistent", ""), "No such file or directory"));
	ck_assert_int_eq(X509_cmp(SSL_CTX_get0_certificate(h.secure.at[1].tls->ctx), first.cert), 0);
	end(w);
	snprintf(text[2], sizeof text[2], "listener.name.login.ssl.keystore.location=%s", id_file(&alien, true));
	w = running(text[2], true); /* a listener for clients whose authority the node has never known */
	alien = id_new("CN=first", NAMES, 0, 20, NULL);
	ck_assert_str_eq(fit(w, id_file(&alien, true), ""), "");
	end(w);
	ids_end();
}
END_TEST

START_TEST(every_listener_has_its_own_rules)
{
	struct conf *c = configured("ssl.client.auth=required");

	ck_assert(host_settings_of(&h, c) && host_settings_secure(&h, c));
	ck_assert_uint_eq(h.secure.count, 3); /* and the way to brokers; controllers speak plainly */
	ck_assert(h.listen[0].line == &h.secure.at[0].tls->line && h.listen[1].line == &h.secure.at[1].tls->line);
	ck_assert_ptr_null(h.listen[2].line);
	ck_assert(h.options.line[RK_TO_BROKER] == &h.secure.at[2].tls->line && h.secure.at[2].dials);
	ck_assert_ptr_null(h.options.line[RK_TO_CONTROLLER]);
	ck_assert_int_ne(SSL_CTX_get_verify_mode(h.secure.at[0].tls->ctx), SSL_VERIFY_NONE);
	ck_assert_int_eq(SSL_CTX_get_verify_mode(h.secure.at[1].tls->ctx), SSL_VERIFY_NONE); /* they log in */
	ck_assert(h.secure.at[2].tls->identifies);
	host_settings_free(&h);
	conf_free(c);
	c = configured("listener.name.login.ssl.client.auth=required");
	ck_assert(host_settings_of(&h, c) && host_settings_secure(&h, c));
	ck_assert_int_eq(SSL_CTX_get_verify_mode(h.secure.at[0].tls->ctx), SSL_VERIFY_NONE);
	ck_assert_int_ne(SSL_CTX_get_verify_mode(h.secure.at[1].tls->ctx), SSL_VERIFY_NONE);
	host_settings_free(&h);
	conf_free(c);
	second = id_new("CN=second", NULL, 0, 5, NULL); /* nobody vouches for it */
	snprintf(text[2], sizeof text[2], "listener.name.secure.ssl.keystore.location=%s", id_file(&second, true));
	c = configured(text[2]);
	ck_assert(host_settings_of(&h, c) && !host_settings_secure(&h, c));
	ck_assert_str_eq(last_line, "Brokers could not connect to each other with the TLS configuration of listener SECURE: "
		"the certificate of CN=second was issued by /CN=second, a certificate authority that is not in the trust store");
	host_settings_free(&h);
	conf_free(c);
	c = configured("listener.name.login.ssl.keystore.location=/nonexistent");
	ck_assert(host_settings_of(&h, c) && !host_settings_secure(&h, c));
	ck_assert_str_eq(last_line, "Invalid TLS configuration for listener LOGIN (SASL_SSL): "
		"ssl.keystore.location=/nonexistent: No such file or directory");
	host_settings_free(&h);
	conf_free(c);
	ids_end();
}
END_TEST

START_TEST(a_certificate_for_another_name_is_told_before_anybody_refuses_it)
{
	static const char says[] = "advertises the host 127.0.0.1, which is not among its certificate's subject alternative";
	struct conf *c = configured("ssl.client.auth=none");

	ck_assert(host_settings_of(&h, c) && host_settings_secure(&h, c));
	ck_assert(strstr(last_line, says) == NULL);
	ck_assert(host_tls_is_for(h.secure.at[0].tls, "localhost"));
	ck_assert(!host_tls_is_for(h.secure.at[0].tls, "127.0.0.2") && !host_tls_is_for(h.secure.at[0].tls, "local"));
	host_settings_free(&h);
	conf_free(c);
	second = id_new("CN=second", "DNS:localhost", 0, 5, &authority);
	store = id_file(&second, true);
	c = configured("ssl.client.auth=none");
	ck_assert(host_settings_of(&h, c) && host_settings_secure(&h, c));
	ck_assert_msg(strstr(last_line, says) != NULL, "%s", last_line);
	host_settings_free(&h);
	conf_free(c);
	last_line[0] = '\0';
	c = configured("ssl.endpoint.identification.algorithm=");
	ck_assert(host_settings_of(&h, c) && host_settings_secure(&h, c));
	ck_assert(strstr(last_line, says) == NULL); /* this cluster does not look at names */
	host_settings_free(&h);
	conf_free(c);
	ids_end();
}
END_TEST

int
main(void)
{
	Suite *s = suite_create("host_secure");
	TCase *t = tcase_create("host_secure");

	tcase_set_timeout(t, 60);
	tcase_add_checked_fixture(t, setup, NULL);
	tcase_add_test(t, new_keys_are_noticed_and_bad_ones_refused);
	tcase_add_test(t, a_dynamic_change_acts_at_once);
	tcase_add_test(t, a_worse_certificate_replaces_the_working_one_nowhere);
	tcase_add_test(t, a_certificate_that_does_not_work_can_be_corrected);
	tcase_add_test(t, another_authority_must_be_in_the_trust_store);
	tcase_add_test(t, a_new_certificate_keeps_the_names_of_the_old_one);
	tcase_add_test(t, every_listener_has_its_own_rules);
	tcase_add_test(t, a_certificate_for_another_name_is_told_before_anybody_refuses_it);
	suite_add_tcase(s, t);
	SRunner *r = srunner_create(s);
	srunner_run_all(r, CK_NORMAL);
	int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed > 0;
}
