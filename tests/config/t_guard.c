/* t_guard.c - the classes of dynamic keys, providers and placeholders, and misnamed keys that ask for protection. */
#include "src/config/guard.h"
#include "src/config/network/listeners.h"
#include "src/config/scope.h"
#include "tests/claim.h"

#define PROVIDER "org.apache.kafka.common.config.provider."

static struct rk_arena arena;
static struct conf_notes notes;
static struct conf *conf;
static struct rk_str why;

static const char *
variable(void *arg, const char *name)
{
	(void)arg;
	return strcmp(name, "OPEN") == 0 ? "hunter2,swordfish" : strcmp(name, "CLOSED") == 0 ? "closed" : NULL;
}

static bool
matches(void *arg, const char *pattern, const char *text, struct rk_arena *a, struct rk_str *wrong)
{
	(void)arg;
	(void)a;
	(void)wrong;
	return strcmp(pattern, text) == 0;
}

/* A node with the listeners IN (PLAINTEXT), EXT (SSL) and SASL_SSL, and these lines. Lines that begin with
 * listeners= override those defaults. */
static void
configure(const char *lines)
{
	static const struct conf_world world = { .folder = "/", .variable = variable, .matches = matches };

	conf_free(conf);
	notes = (struct conf_notes){ .arena = &arena };
	conf = conf_read(&world, "f", rk_arena_print(&arena, "%s\nprocess.roles=broker\nnode.id=1\n"
	    "controller.listener.names=CONTROLLER\ncontroller.quorum.bootstrap.servers=h:9\ninter.broker.listener.name=IN\n"
	    "listeners=IN://h:1,EXT://h:2,SASL_SSL://h:3\nsasl.enabled.mechanisms=PLAIN\nsuper.users=User:admin\n"
	    "listener.security.protocol.map=IN:PLAINTEXT,EXT:SSL,SASL_SSL:SASL_SSL,CONTROLLER:PLAINTEXT,ELSEWHERE:SSL\n"
	    "config.providers=env\nconfig.providers.env.class=" PROVIDER "EnvVarConfigProvider\n"
	    "config.providers.env.param.allowlist.pattern=OPEN\n%s", lines,
	    strstr(lines, "listeners=") == lines ? lines : ""), NULL, 0, &notes);
	ck_assert_msg(notes.errors == 0, "%s", notes.at[notes.count - 1].text.at);
}

static void
setup(void)
{
	rk_arena_init(&arena, 64 << 20);
	configure("");
}

static void
teardown(void)
{
	conf_free(conf);
	conf = NULL;
	rk_arena_free(&arena);
}

static enum rk_err
store(const char *name, const char *value)
{
	return conf_set_dynamic(conf, CONF_THIS_BROKER, rk_str_of(name), rk_str_of(value), &arena, &why);
}

static bool
needs_super_user(const char *prefix, const char *key)
{
	return conf_needs_super_user(rk_arena_print(&arena, "%s%s", prefix, key), rk_lit("1"));
}

/* The pairs of "k=v;k=v". A bare key is a deletion. */
static uint32_t
pairs_of(const char *text, struct conf_pair p[8])
{
	struct rk_str rest = rk_str_of(text), one;
	uint32_t n = 0;

	for (; conf_cut(&rest, ';', &one); n++) {
		ck_assert(conf_cut(&one, '=', &p[n].name));
		p[n].value = one.len > 0 ? one : RK_STR_NULL;
	}
	return n;
}

static bool
accepts(const char *changes)
{
	struct conf_pair p[8];

	return conf_dynamic_check(conf, CONF_THIS_BROKER, p, pairs_of(changes, p), &arena, &why) == RK_OK;
}

/* Stores the changes without a check, and returns how many listeners would then be opened. */
static uint32_t
opens_after(const char *changes)
{
	struct conf_listener_changes result;
	struct conf_pair p[8];

	for (uint32_t i = 0, n = pairs_of(changes, p); i < n; i++)
		(void)!conf_set_dynamic(conf, CONF_THIS_BROKER, p[i].name, p[i].value, &arena, &why);
	why = conf_listener_changes(conf, &arena, &result);
	return result.adds;
}

static bool
because(const char *part)
{
	return rk_str_contains(why, rk_str_of(part));
}

#define ADD "listeners=IN://h:1,EXT://h:2,SASL_SSL://h:3,ELSEWHERE://h:4"
#define OWN "listener.name.elsewhere."

START_TEST(every_dynamic_key_is_classified)
{
	uint32_t count, listed = 0, lines = 0;
	const struct conf_row *row = conf_rows(CONF_BROKERS, &count);

	for (uint32_t i = 0; i < count; i++) {
		bool dynamic = row[i].mode != CONF_READ_ONLY || row[i].shown == CONF_PLUGIN;
		bool classified = conf_guard_listed(rk_str_of(row[i].name)) != CONF_UNCLASSIFIED;
		ck_assert_msg(dynamic == classified, "%s: %s src/config/guard.tbl", row[i].name,
		    dynamic ? "add it to" : "remove it from");
		listed += classified;
	}
#define GUARD(name, guard) lines++;
#include "src/config/guard.tbl"
#undef GUARD
	ck_assert_uint_eq(lines, listed);
}
END_TEST

START_TEST(security_keys_need_a_super_user_with_every_prefix)
{
	static const char *const prefixes[] = { "listener.name.ext.", "listener.name.ext.oauthbearer.",
		"listener.name.a.b.scram-sha-256." };
	uint32_t count;
	const struct conf_row *row = conf_rows(CONF_BROKERS, &count);

	for (uint32_t i = 0; i < count; i++) {
		const char *key = row[i].name;
		bool limit = strcmp(key, "max.connections") == 0 || strcmp(key, "max.connection.creation.rate") == 0
		    || strcmp(key, "num.network.threads") == 0;
		bool security = strncmp(key, "ssl.", 4) == 0 || strncmp(key, "sasl.", 5) == 0 || row[i].type == CONF_CLASS
		    || row[i].type == CONF_PASSWORD;
		for (size_t k = 0; k < rk_countof(prefixes); k++)
			ck_assert_msg(needs_super_user(prefixes[k], key) == (!limit || k == 2), "%s%s", prefixes[k], key);
		ck_assert_msg(!security || row[i].mode == CONF_READ_ONLY || needs_super_user("", key), "%s", key);
	}
	ck_assert(!needs_super_user("", "log.retention.ms"));
	ck_assert(needs_super_user("", "no.such.key"));
	ck_assert(conf_needs_super_user(rk_lit("listener.name.ext.ssl.client.auth\0.max.connections"), rk_lit("none")));
	ck_assert(conf_needs_super_user(rk_lit("listener.name.ext.listeners\0.max.connections"), rk_lit("1")));
	ck_assert(conf_needs_super_user(rk_lit("errors.deadletterqueue.topic.name.prefix"), rk_lit("a\0b")));
	ck_assert(conf_needs_super_user(rk_lit("errors.deadletterqueue.topic.name.prefix"), rk_lit("a${env:OPEN}")));
}
END_TEST

START_TEST(stored_providers_and_super_users_are_ignored)
{
	static const char *const stored[][2] = { { "config.providers", "env,more" },
		{ "config.providers.more.class", PROVIDER "EnvVarConfigProvider" },
		{ "config.providers.env.param.allowlist.pattern", "CLOSED" }, { "super.users", "User:ops" },
		{ "allow.everyone.if.no.acl.found", "true" } };
	static const char key[] = "listener.name.ext.ssl.key.password";

	for (size_t i = 0; i < rk_countof(stored); i++) {
		ck_assert_int_eq(store(stored[i][0], stored[i][1]), RK_INVALID_CONFIG);
		ck_assert_ptr_nonnull(strstr(why.at, "server.properties only"));
	}
	ck_assert_str_eq(conf_text(conf, "super.users"), "User:admin");
	ck_assert(!conf->allow_everyone_if_no_acl_found);
	ck_assert_int_eq(store(key, "${env:CLOSED}"), RK_INVALID_CONFIG);
	ck_assert_int_eq(store(key, "${more:CLOSED}"), RK_INVALID_CONFIG);
	ck_assert_int_eq(store(key, "${env:OPEN}"), RK_OK);
	ck_assert_int_eq(store("super.users", NULL), RK_OK);
}
END_TEST

START_TEST(a_stored_placeholder_without_a_value_does_not_become_a_password)
{
	static const char key[] = "listener.name.sasl_ssl.plain.sasl.jaas.config";

	configure("listener.name.sasl_ssl.plain.sasl.jaas.config=m required user_a=b;");
	ck_assert_int_eq(store(key, "m required user_a=\"${vault:a}\";"), RK_INVALID_CONFIG);
	ck_assert_str_eq(why.at, "${vault:a} has no value: the provider is not listed in config.providers");
	ck_assert_str_eq(conf_text(conf, key), "m required user_a=b;");
}
END_TEST

START_TEST(an_added_listener_waits_for_its_placeholders)
{
	static const char key[] = "listener.name.elsewhere.ssl.truststore.location";
	struct conf_listener_changes changes;

	ck_assert_int_eq(store("listeners", "IN://h:1,EXT://h:2,SASL_SSL://h:3,ELSEWHERE://h:4"), RK_OK);
	ck_assert_int_eq(store(key, "${env:MISSING}"), RK_INVALID_CONFIG);
	why = rk_arena_str(&arena, conf_listener_changes(conf, &arena, &changes));
	ck_assert(changes.adds == 0 && strstr(why.at, key) != NULL);
	ck_assert_int_eq(store(key, "${env:OPEN}"), RK_OK);
	ck_assert(conf_listener_changes(conf, &arena, &changes).len < 0 && changes.adds == 1);
}
END_TEST

static const char *
concealed(const char *message)
{
	static char text[300];

	snprintf(text, sizeof text, "%s", message);
	conf_conceal(conf, text, sizeof text);
	return text;
}

START_TEST(messages_show_the_placeholder)
{
	static const char withheld[] = "the reason is not shown because it may quote the value of "
	    "listener.name.ext.ssl.keystore.location=${env:OPEN}; check that value";

	ck_assert_int_eq(store("listener.name.ext.ssl.keystore.location", "${env:OPEN}"), RK_OK);
	ck_assert_str_eq(concealed("hunter2,swordfish: No such file (hunter2,swordfish)"),
	    "${env:OPEN}: No such file (${env:OPEN})");
	ck_assert_str_eq(concealed("no such word: HUNTER2"), withheld);
	ck_assert_str_eq(concealed("cut: swordfis"), withheld);
	ck_assert_str_eq(concealed("something else"), "something else");
}
END_TEST

/* An older error counts only against a key that it names. */
START_TEST(changing_one_key_does_not_reveal_the_value_of_another)
{
	const struct conf_pair other = { rk_lit("log.retention.ms"), rk_lit("5") },
	    named = { rk_lit("string"), rk_lit("5") }; /* For input string: ... */

	ck_assert_int_eq(store("max.connections.per.ip.overrides", "h:${env:OPEN}"), RK_OK);
	ck_assert_int_eq(conf_dynamic_check(conf, CONF_THIS_BROKER, &other, 1, &arena, &why), RK_OK);
	ck_assert_int_lt(why.len, 0);
	ck_assert_int_eq(conf_dynamic_check(conf, CONF_THIS_BROKER, &named, 1, &arena, &why), RK_INVALID_REQUEST);
	ck_assert_msg(strstr(why.at, "hunter2") == NULL && strstr(why.at, "${env:OPEN}") != NULL, "%s", why.at);
}
END_TEST

START_TEST(a_misnamed_demand_for_protection_stops_the_start)
{
	static const char *const cases[][2] = {
		{ "cfg.listener.name.ext.ssl.client.auth=required", "write listener.name.ext.ssl.client.auth," },
		{ "listener.name.EXT.ssl.client.auth=required", "write listener.name.ext.ssl.client.auth," },
		{ "listener.ext.ssl.client.auth=required", "write listener.name.ext.ssl.client.auth," },
		{ "listener.name.ext.ssl.cleint.auth=required", "write listener.name.ext.ssl.client.auth," },
		{ "listener.name.sasl.ssl.ssl.client.auth=required", "write listener.name.sasl_ssl.ssl.client.auth," },
		{ "listener.name.sasl_ssl.plain.ssl.client.auth=required", "write listener.name.sasl_ssl.ssl.client.auth," },
		{ "listener.name.external.ssl.client.auth=required", "this node has no listener external;" },
		{ "listener.name.in.ssl.client.auth=required", "listener IN uses PLAINTEXT" },
		{ "listener.name.EXT.ssl.enabled.protocols=TLSv1.3", "write listener.name.ext.ssl.enabled.protocols," },
		{ "listener.name.extt.ssl.truststore.location=/ca", "this node has no listener extt;" },
		{ "SSL_CLIENT_AUTH=required", "write ssl.client.auth," },
		{ "tls.client.auth=required", "write ssl.client.auth," },
		{ "authoriser.class.name=" CONF_AUTHORIZER, "write authorizer.class.name," },
		{ "kafka.authorizer.class.name=" CONF_AUTHORIZER, "write authorizer.class.name," },
	};

	for (size_t i = 0; i < rk_countof(cases); i++) {
		configure(cases[i][0]);
		uint32_t first = notes.count;
		conf_protection(conf, &notes);
		ck_assert_msg(notes.errors == 1, "%s: %u errors", cases[i][0], notes.errors);
		ck_assert_str_eq(notes.at[first].where.at, "f:1");
		ck_assert_msg(strstr(notes.at[first].text.at, cases[i][1]) != NULL, "%s", notes.at[first].text.at);
		configure(rk_arena_print(&arena, "%s\nrookery.unprotected=true", cases[i][0]).at);
		conf_protection(conf, &notes);
		ck_assert_uint_eq(notes.errors, 0);
	}
}
END_TEST

START_TEST(a_demand_that_is_met_or_is_for_others_does_not)
{
	static const char *const cases[] = {
		"listener.name.ext.ssl.client.auth=required\nlistener.name.sasl_ssl.ssl.client.auth=required",
		"listener.name.EXT.ssl.client.auth=required\nssl.client.auth=required",
		"listener.name.EXT.ssl.client.auth=none",
		"listener.name.elsewhere.ssl.client.auth=required\nlistener.name.controller.ssl.client.auth=required",
		"listener.name.removed.ssl.truststore.location=/ca",
		"listener.name.sasl_ssl.plain.connections.max.reauth.ms=5\nlistener.name.in.ssl.enabled.protocols=TLSv1.3",
		"rsm.config.ssl.truststore.location=/ca\nconfluent.http.server.ssl.client.auth=required",
		"ssl.keystore.passwort=x",
	};

	for (size_t i = 0; i < rk_countof(cases); i++) {
		configure(cases[i]);
		conf_protection(conf, &notes);
		ck_assert_msg(notes.errors == 0, "%s", cases[i]);
	}
}
END_TEST

START_TEST(a_listener_that_stays_closed_blocks_no_other_change)
{
	ck_assert_uint_eq(opens_after(ADD ";" OWN "ssl.key.password=${env:A};" OWN "ssl.truststore.location=${env:B}"), 0);
	ck_assert(accepts("log.retention.ms=5"));
	ck_assert(accepts(OWN "ssl.key.password=x") && accepts(OWN "ssl.truststore.location=/ca"));
	ck_assert(!accepts(ADD) && because("has no value"));
	ck_assert(accepts("listeners"));
	ck_assert_uint_eq(opens_after(OWN "ssl.key.password;" OWN "ssl.truststore.location;"
	    OWN "principal.builder.class=x.Y"), 0);
	ck_assert(accepts("log.retention.ms=5"));
}
END_TEST

START_TEST(another_brokers_listeners_are_not_mistaken_for_ours)
{
	static const char *const changes[] = { "listener.name.sasl_ssl.principal.builder.class",
		"listener.name.new.ssl.client.auth=required", "listeners=IN://h:1;listener.name.in.ssl.client.auth=required" };
	struct conf_pair p[8];

	configure("listener.name.sasl_ssl.principal.builder.class=x.Y");
	(void)opens_after("listener.name.sasl_ssl.principal.builder.class=org.apache.kafka.DefaultKafkaPrincipalBuilder");
	for (size_t i = 0; i < rk_countof(changes); i++)
		ck_assert_int_eq(conf_dynamic_check_foreign(conf, CONF_THIS_BROKER, p, pairs_of(changes[i], p), &arena, &why), RK_OK);
	uint32_t count = pairs_of("listener.name.ext.principal.builder.class=x.Y", p); /* this node has EXT too */
	ck_assert_int_ne(conf_dynamic_check_foreign(conf, CONF_THIS_BROKER, p, count, &arena, &why), RK_OK);
}
END_TEST

START_TEST(a_change_that_would_close_the_added_listeners_is_refused)
{
	configure("listeners=IN://h:1\nrookery.page.listener=IN\nrookery.http.listeners=:9644");
	ck_assert_uint_eq(opens_after("listeners=IN://h:1,ELSEWHERE://h:4"), 1);
	ck_assert(!accepts(OWN "ssl.client.auth=required") && because("web console"));
	ck_assert(!accepts(OWN "advertised.listeners=h:9095") && because("NAME://host:port"));
	ck_assert(accepts(OWN "advertised.listeners=ELSEWHERE://h:9095"));
}
END_TEST

START_TEST(a_misnamed_key_keeps_an_added_listener_closed)
{
	ck_assert(!accepts(ADD ";listener.name.ELSEWHERE.ssl.client.auth=required"));
	ck_assert(because("write " OWN "ssl.client.auth,"));
	ck_assert(!accepts("listener.name.EXT.ssl.client.auth=required"));
	ck_assert(accepts(ADD ";" OWN "ssl.client.auth=required"));
	ck_assert(accepts(ADD ";" OWN "advertised.listeners=ELSEWHERE://${env:OPEN}:9095"));

	configure("listener.name.ELSEWHERE.ssl.client.auth=required");
	ck_assert(!accepts(ADD));
	ck_assert_uint_eq(opens_after(ADD), 0);

	configure(""); /* this key is also a mistake without the added listener */
	ck_assert_uint_eq(opens_after("listener.name.elsewere.ssl.client.auth=required"), 0);
	ck_assert(accepts("log.retention.ms=5") && !accepts(ADD));
	ck_assert_uint_eq(opens_after(ADD), 0);
	ck_assert_uint_eq(opens_after("listener.name.elsewere.ssl.client.auth"), 1);
}
END_TEST

START_TEST(a_plaintext_listener_that_left_the_file_stays_closed)
{
	static const char stored[] = "listeners=OLD://h:1,IN://h:2,EXT://h:3;"
	    "listener.security.protocol.map=OLD:PLAINTEXT,IN:SASL_SSL,EXT:SSL,CONTROLLER:PLAINTEXT";

	configure("listeners=IN://h:2\nlistener.security.protocol.map=IN:SASL_SSL,CONTROLLER:PLAINTEXT");
	ck_assert(!accepts(stored) && because("OLD has no authentication"));
	ck_assert(opens_after(stored) == 0 && because("OLD has no authentication"));
	ck_assert(accepts("log.retention.ms=5"));
	ck_assert(!accepts("listeners=IN://h:2,EXT://h:3") && because("EXT has no authentication"));
	ck_assert(accepts("listeners=IN://h:2,EXT://h:3;listener.name.ext.ssl.client.auth=required"));
	ck_assert_uint_eq(opens_after("listeners=IN://h:2,EXT://h:3;listener.name.ext.ssl.client.auth=required"), 1);
	ck_assert(!accepts("listener.name.ext.ssl.client.auth"));
	/* This map is from before the file secured IN. */
	ck_assert_uint_eq(opens_after("listener.security.protocol.map=IN:PLAINTEXT,EXT:PLAINTEXT,CONTROLLER:PLAINTEXT"), 0);
	ck_assert(because("IN the protocol that it has in server.properties"));
	ck_assert(opens_after("listeners;listener.name.ext.ssl.client.auth") == 0 && why.len < 0);
}
END_TEST

START_TEST(a_placeholder_that_loses_its_value_keeps_the_last_one)
{
	static const char key[] = "listener.name.ext.ssl.truststore.location";

	ck_assert_int_eq(store(key, "${env:OPEN}"), RK_OK);
	ck_assert_int_eq(store(key, "${env:MISSING}"), RK_INVALID_CONFIG);
	ck_assert_pstr_eq(conf_text(conf, key), "hunter2,swordfish");
}
END_TEST

static void
delete_key(void *arg, struct rk_str name, struct rk_str value, uint32_t line)
{
	(void)arg;
	(void)value;
	(void)line;
	ck_assert_int_eq(store(name.at, NULL), RK_OK);
}

START_TEST(a_snapshot_deletes_a_placeholder_without_a_value)
{
	ck_assert_uint_eq(opens_after(ADD ";" OWN "ssl.truststore.location=${env:MISSING}"), 0);
	conf_each_dynamic_extra(conf, false, delete_key, NULL);
	ck_assert_uint_eq(opens_after(ADD), 1);
}
END_TEST

START_TEST(a_stored_map_does_not_change_the_protocol_for_the_controllers)
{
	static const char *const maps[] = { "IN:PLAINTEXT", "IN:PLAINTEXT,CONTROLLER:PLAINTEXT" };
	struct conf_listener to;

	configure("listeners=IN://h:1\nlistener.security.protocol.map=IN:PLAINTEXT,CONTROLLER:SASL_SSL");
	for (size_t i = 0; i < rk_countof(maps); i++) {
		ck_assert_int_eq(store("listener.security.protocol.map", maps[i]), RK_OK);
		ck_assert(conf_reaches(conf, true, &to) && to.protocol == CONF_SASL_SSL);
	}
}
END_TEST

int
main(void)
{
	const TTest *const all[] = { every_dynamic_key_is_classified, security_keys_need_a_super_user_with_every_prefix,
		stored_providers_and_super_users_are_ignored, a_stored_placeholder_without_a_value_does_not_become_a_password,
		an_added_listener_waits_for_its_placeholders,
		messages_show_the_placeholder, changing_one_key_does_not_reveal_the_value_of_another,
		a_misnamed_demand_for_protection_stops_the_start, a_demand_that_is_met_or_is_for_others_does_not,
		a_listener_that_stays_closed_blocks_no_other_change,
		another_brokers_listeners_are_not_mistaken_for_ours,
		a_change_that_would_close_the_added_listeners_is_refused,
		a_misnamed_key_keeps_an_added_listener_closed,
		a_plaintext_listener_that_left_the_file_stays_closed,
		a_placeholder_that_loses_its_value_keeps_the_last_one,
		a_snapshot_deletes_a_placeholder_without_a_value,
		a_stored_map_does_not_change_the_protocol_for_the_controllers };

	return claims("guard", all, rk_countof(all), setup, teardown);
}
