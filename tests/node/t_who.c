/* t_who.c - who a new connection is, by the certificate it showed. */
#include <check.h>
#include "base/mem.h"
#include "src/access/access.h"
#include "src/node/auth/auth.h"
#include "src/node/inside.h"

static struct rk_arena arena;
static char last[600];

static const char *
peer(const struct rk_conn *c)
{
	(void)c;
	return "192.0.2.1:5";
}

static int64_t
now(struct rk_env *e)
{
	(void)e;
	return 1000;
}

static const struct rk_world world = { .conn_peer = peer, .now_ms = now };
static struct rk_env env = { .world = &world };

static void
keep(void *arg, enum rk_level level, const char *line)
{
	(void)arg;
	(void)level;
	snprintf(last, sizeof last, "%s", line);
}

static struct node *made;

static void
unmake(void)
{
	node_who_close(made);
	conf_free(made->conf);
	rk_mem_put(made);
	rk_arena_free(&arena);
}

/* NULL: it did not open. */
static struct node *
node_with(const char *rule, const char *of_a)
{
	const char *pair[] = { "process.roles=broker,controller", "node.id=1", "controller.quorum.voters=1@localhost:9",
		"listeners=A://:1,B://:2,LOGIN://:3,PLAIN://:4,C://:9", "controller.listener.names=C",
		"inter.broker.listener.name=PLAIN",
		"listener.security.protocol.map=A:SSL,B:SSL,LOGIN:SASL_SSL,PLAIN:PLAINTEXT,C:PLAINTEXT", rule, of_a };
	struct conf_notes notes = { .arena = &arena };
	struct node *n = made = rk_mem_get(sizeof *n);

	rk_arena_init(&arena, 1 << 20);
	rk_say_to(keep, NULL, RK_INFO);
	n->env = &env;
	n->conf = conf_make(pair, rk_countof(pair), &notes);
	ck_assert_uint_eq(notes.errors, 0);
	return node_who_open(n) ? n : NULL;
}

static const char *
who(struct node *n, uint32_t listener, const char *subject)
{
	static char name[300];
	struct access_who *w = node_who(n, &(struct rk_conn){ .env = &env, .subject = subject }, listener);

	if (w == NULL)
		return NULL;
	ck_assert_str_eq(w->peer, "192.0.2.1:5");
	rk_str_copy(name, sizeof name, w->principal);
	access_who_drop(w);
	return name;
}

START_TEST(a_certificate_names_its_user)
{
	struct node *n = node_with("ssl.principal.mapping.rules=RULE:^CN=([a-z]+),.*$/$1/U",
	    "listener.name.a.ssl.principal.mapping.rules=DEFAULT");

	ck_assert_ptr_nonnull(n);
	ck_assert_str_eq(who(n, 0, "CN=alice,O=x"), "User:CN=alice,O=x");
	ck_assert_str_eq(who(n, 1, "CN=alice,O=x"), "User:ALICE");
	ck_assert_str_eq(who(n, 0, NULL), "User:ANONYMOUS");
	ck_assert_str_eq(who(n, 2, "CN=alice,O=x"), "User:ANONYMOUS"); /* until it has logged in */
	ck_assert_str_eq(who(n, 3, NULL), "User:ANONYMOUS");
	ck_assert_ptr_null(who(n, 1, "O=x"));
	ck_assert_str_eq(last, "Closing the connection from 192.0.2.1:5: no rule in ssl.principal.mapping.rules "
		"matches the certificate subject O=x");
}
END_TEST

START_TEST(a_name_too_long_for_memory_is_none)
{
	struct node *n = node_with("auto.create.topics.enable=true", "listener.name.a.ssl.principal.mapping.rules=DEFAULT");
	char *subject = rk_mem_get(200001);

	memset(subject, 'a', 200000);
	ck_assert_ptr_null(who(n, 0, subject));
	ck_assert_msg(strstr(last, "connection from 192.0.2.1:5: no rule in") != NULL, "%s", last);
	rk_mem_put(subject);
}
END_TEST

START_TEST(wrong_rules_stop_the_start)
{
	ck_assert_ptr_null(node_with("ssl.principal.mapping.rules=RULE:a", "auto.create.topics.enable=true"));
	ck_assert_msg(strstr(last, "ssl.principal.mapping.rules of listener A: a slash is missing:") != NULL, "%s", last);
}
END_TEST

int
main(void)
{
	Suite *s = suite_create("node_who");
	TCase *t = tcase_create("node_who");

	tcase_add_checked_fixture(t, NULL, unmake);
	tcase_add_test(t, a_certificate_names_its_user);
	tcase_add_test(t, a_name_too_long_for_memory_is_none);
	tcase_add_test(t, wrong_rules_stop_the_start);
	suite_add_tcase(s, t);
	SRunner *r = srunner_create(s);
	srunner_run_all(r, CK_NORMAL);
	int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed > 0;
}
