/* t_mirror.c - the configuration of a mirror: defaults, refusals, secrets and placeholders. */
#include "src/config/mirror.h"
#include "tests/claim.h"

#define PLAIN "org.apache.kafka.common.security.plain.PlainLoginModule required "
#define SASL "security.protocol=SASL_SSL\nsasl.mechanism=PLAIN\nsasl.jaas.config="

static struct rk_arena arena;
static struct conf *conf;
static struct conf_pair pairs[16];
static uint32_t count;
static struct conf_mirror m;
static struct rk_str why;

static const char *
variable(void *arg, const char *name)
{
	(void)arg;
	return strcmp(name, "SECRET") == 0 ? "hunter2" : NULL;
}

static void
setup(void)
{
	static const struct conf_world world = { .folder = "/", .variable = variable };

	rk_arena_init(&arena, 16 << 20);
	conf = conf_read(&world, "f", rk_lit("config.providers=env\n"
	    "config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider\n"), NULL, 0,
	    &(struct conf_notes){ .arena = &arena });
}

static void
teardown(void)
{
	conf_free(conf);
	rk_arena_free(&arena);
}

static void
add(void *arg, struct rk_str key, struct rk_str value, uint32_t line)
{
	(void)arg;
	(void)line;
	pairs[count++] = (struct conf_pair){ rk_arena_str(&arena, key), rk_arena_str(&arena, value) };
}

static bool
parse(const char *lines)
{
	uint32_t bad;

	count = 0;
	ck_assert(conf_properties(rk_arena_print(&arena, "bootstrap.servers=h:1\n%s", lines), &arena, add, NULL, &bad));
	return conf_mirror_parse(pairs, count, true, &arena, &m, &why);
}

START_TEST(defaults_are_filled_in)
{
	ck_assert(parse("fetch.min.bytes=5\nfetch.min.bytes=7"));
	ck_assert(m.pair_count == 2 && m.fetch_min_bytes == 7 && m.topics_started.len == 0);
	ck_assert(rk_str_is(m.topics_include, ".*") && rk_str_is(m.topics_exclude, "__.*"));
	ck_assert(m.sync_group_offsets_enabled && !m.sync_acls_enabled && m.replication_factor == -1);
	ck_assert(m.fetch_max_bytes == 48 << 20 && m.throttled_rate == INT64_MAX);
}
END_TEST

START_TEST(a_start_position_is_a_word_or_a_time)
{
	ck_assert(parse("fetch.min.bytes=1") && m.start_timestamp == CONF_MIRROR_EARLIEST);
	ck_assert(parse("start.position=latest") && m.start_timestamp == CONF_MIRROR_LATEST);
	ck_assert(parse("start.position=2000-02-29T23:59:59Z") && m.start_timestamp == 951868799000);
	ck_assert(parse("start.position=2101-03-01T00:00:00Z") && m.start_timestamp == 4139078400000);
	ck_assert(!parse("start.position=2100-02-29T00:00:00Z") && !parse("start.position=2026-13-01T00:00:00Z"));
	ck_assert(!parse("start.position=-1") && !parse("start.position="));
}
END_TEST

START_TEST(refusals_name_the_cause_and_no_secret)
{
	static const char *const cases[][2] = {
		{ "bootstrap.servers=", "is required" }, { "bootstrap.servers=a:1,b", "address 2" },
		{ "bootstrap.servers=a:65536", "address 1" }, { "bootstrap.servers=u:hunter2@a:1", "address 1" },
		{ "topic.include=a", "Did you mean topics.include?" }, { "MIGHAgEAMBMGByqhunter2", "backslash" },
		{ "config.providers=file", "server.properties" }, { "fetch.max.bytes=67108865", "no more than" },
		{ "replication.factor=0", "replication.factor" }, { "request.timeout.ms=1000", "must be less" },
		{ "topic.prefix=a/b", "topic.prefix" }, { "client.id=a\\u001b[m", "control character" },
		{ "client.id=${env:SECRET}", "config provider" }, { "ssl.keystore.key=hunter2", "PLAINTEXT" },
		{ "sasl.mechanism=AWS_MSK_IAM", "one of" }, { "security.protocol=sasl_ssl", "must be set" },
		{ SASL PLAIN "password=\"hunter2\"", "sasl.jaas.config" }, { SASL "hunter2 required;", "PlainLoginModule" },
		{ SASL PLAIN "password hunter2;", "sasl.jaas.config" }, { SASL PLAIN "password=a hunter2;", "sasl.jaas.config" },
		{ SASL PLAIN ";\nsasl.mechanism=GSSAPI", "Krb5LoginModule" },
		{ SASL "\nsasl.mechanism=OAUTHBEARER", "token.endpoint.url" },
	};

	for (size_t i = 0; i < rk_countof(cases); i++) {
		ck_assert_msg(!parse(cases[i][0]), "%s", cases[i][0]);
		ck_assert_msg(strstr(why.at, cases[i][1]) != NULL && strstr(why.at, "hunter2") == NULL, "%s", why.at);
	}
	ck_assert(parse(rk_arena_print(&arena, "topics.started=%032767d", 0).at));
	ck_assert(!parse(rk_arena_print(&arena, "topics.started=%032768d", 0).at));
	ck_assert(!parse("of.a.later.release=1") && conf_mirror_parse(pairs, count, false, &arena, &m, &why));
}
END_TEST

START_TEST(only_connection_keys_change_the_hash)
{
	ck_assert(parse(""));
	uint64_t hash = m.connection_hash;
	ck_assert(parse("throttled.rate=5\ntopics.started=a\nsecurity.protocol=PLAINTEXT") && m.connection_hash == hash);
	ck_assert(parse("bootstrap.servers=h:2") && m.connection_hash != hash);
	ck_assert(parse("ssl.key.password=x") && m.connection_hash != hash);
}
END_TEST

START_TEST(lists_are_split)
{
	static const char *const wanted[] = { "a{1,2}", "[,{]", "\\[", "b\\,c", "d\\" };
	struct rk_str list = rk_lit(" a{1,2} ,,[,{],\\[,b\\,c,d\\"), one;
	uint16_t port;

	for (size_t i = 0; i < rk_countof(wanted); i++)
		ck_assert(conf_mirror_next_pattern(&list, &one) && rk_str_is(one, wanted[i]));
	ck_assert(!conf_mirror_next_pattern(&list, &one));
	list = rk_lit("SASL_SSL://a-1.b:9092, [::1]:5");
	ck_assert(conf_mirror_next_server(&list, &one, &port) && rk_str_is(one, "a-1.b") && port == 9092);
	ck_assert(conf_mirror_next_server(&list, &one, &port) && rk_str_is(one, "::1") && port == 5);
}
END_TEST

START_TEST(files_urls_and_placeholders_are_privileged)
{
	struct rk_str jaas = rk_lit("sasl.jaas.config");
	uint32_t n;
	const struct conf_row *r = conf_mirror_rows(&n);

	for (; n > 0; n--, r++) {
		struct rk_str key = rk_str_of(r->name);
		ck_assert(conf_mirror_privileged(key, rk_lit("x")) == (strstr(key.at, "location") || strstr(key.at, "point.url")));
		ck_assert(conf_mirror_privileged(key, rk_lit("${env:A}")));
		ck_assert(conf_mirror_key_secret(key) || !(strstr(key.at, "password") || strstr(key.at, "secret")));
	}
	ck_assert(!conf_mirror_privileged(jaas, rk_lit(PLAIN "username=a password=b;")));
	ck_assert(conf_mirror_privileged(jaas, rk_lit("/**/ com.sun.security.auth.module.Krb5LoginModule required;")));
	ck_assert(conf_mirror_key_secret(jaas) && conf_mirror_key_secret(rk_lit("unknown")));
}
END_TEST

START_TEST(placeholders_are_resolved_and_concealed)
{
	struct conf_mirror resolved;
	char message[100] = "cannot read hunter2";

	ck_assert(parse(SASL PLAIN "password=\"${env:SECRET}\";\nssl.keystore.location=${env:SECRET}"));
	ck_assert(conf_mirror_resolve(conf, &m, &arena, &resolved, &why));
	ck_assert_str_eq(conf_mirror_value(&resolved, "sasl.jaas.config"), PLAIN "password=\"hunter2\";");
	conf_mirror_conceal(&m, &resolved, message, sizeof message);
	ck_assert_str_eq(message, "cannot read ${env:SECRET}");
	ck_assert(parse(SASL "${env:SECRET}") && !conf_mirror_resolve(conf, &m, &arena, &resolved, &why));
	ck_assert_ptr_null(strstr(why.at, "hunter2"));
	ck_assert(parse(SASL "${env:UNSET}") && !conf_mirror_resolve(conf, &m, &arena, &resolved, &why));
	ck_assert_ptr_nonnull(strstr(why.at, "${env:UNSET} has no value"));
}
END_TEST

START_TEST(a_brokers_configuration_ignores_stored_mirrors)
{
	struct rk_str key = rk_lit("rookery.mirror.a.ssl.key.password");

	ck_assert_int_eq(conf_set_dynamic(conf, CONF_ALL_BROKERS, key, rk_lit("${env:UNSET}"), &arena, &why), RK_OK);
	ck_assert_int_eq(conf_set_dynamic(conf, CONF_ALL_BROKERS, key, rk_lit("hunter2"), &arena, &why), RK_OK);
	ck_assert_uint_eq(conf_describe_all_brokers(conf, (struct conf_want){ 0 }, &arena).count, 0);
	ck_assert(conf->changes == 0 && !conf_is_shown(key));
}
END_TEST

int
main(void)
{
	const TTest *const all[] = { defaults_are_filled_in, a_start_position_is_a_word_or_a_time,
		refusals_name_the_cause_and_no_secret,
		only_connection_keys_change_the_hash, lists_are_split, files_urls_and_placeholders_are_privileged,
		placeholders_are_resolved_and_concealed, a_brokers_configuration_ignores_stored_mirrors };

	return claims("mirror config", all, rk_countof(all), setup, teardown);
}
