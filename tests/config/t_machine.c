/* t_machine.c - a configuration and the machine it is read on: which folders it means, how its file was saved, and that
 * no node serves without the protection it is asked for. */
#include <check.h>
#include "src/config/config.h"

static const char *kafka_opts; /* NULL: that variable is not set */

/* A machine of three variables, three files and a pattern that matches what it says. */
static const char *
variable(void *arg, const char *name)
{
	(void)arg;
	if (strcmp(name, "KAFKA_OPTS") == 0)
		return kafka_opts;
	return strcmp(name, "HOME") == 0  ? "/root"
	       : strcmp(name, "SIX") == 0 ? "6"
	       : strcmp(name, "PW") == 0  ? "hunter2"
					  : NULL;
}

static struct rk_str
machine_file(void *arg, const char *path, struct rk_arena *a, struct rk_str *why)
{
	(void)arg;
	if (strcmp(path, "/etc/k/s.properties") == 0 || strcmp(path, "s.properties") == 0)
		return rk_lit("k1=7\nspaced= a b \nempty=\nnest=${env:HOME}\npw=hunter2\n");
	if (strcmp(path, "/etc/k/seven") == 0)
		return rk_lit("7\n");
	if (strcmp(path, "/etc/k/jaas") == 0)
		return rk_lit("KafkaServer { m required user_a=b; };");
	*why = rk_arena_print(a, "%s: Permission denied", path);
	return RK_STR_NULL;
}

static bool
exists(void *arg, const char *path)
{
	(void)arg;
	return strcmp(path, "/etc/k/seven") == 0 || strcmp(path, "/etc/k/closed") == 0 || strcmp(path, "/etc/k") == 0
	       || strcmp(path, "/etc") == 0 || strcmp(path, "/var") == 0;
}

static bool
matches(void *arg, const char *pattern, const char *text, struct rk_arena *a, struct rk_str *why)
{
	(void)arg;
	(void)a;
	if (strcmp(pattern, "(") == 0)
		*why = rk_lit("Unclosed group");
	return strcmp(pattern, text) == 0;
}

static const struct conf_world here = {
    .folder = "/srv/k", .variable = variable, .file = machine_file, .exists = exists, .matches = matches};
static struct rk_arena arena;
static struct conf_notes notes;
static struct conf *c;

static const char base[] = "process.roles=broker,controller\nnode.id=1\ncontroller.listener.names=CONTROLLER\n"
			   "listeners=PLAINTEXT://127.0.0.1:1,CONTROLLER://127.0.0.1:2\n"
			   "controller.quorum.bootstrap.servers=127.0.0.1:2\n";

static void
start(void)
{
	rk_arena_init(&arena, 64 << 20);
}

static void
end(void)
{
	conf_free(c);
	c = NULL;
	rk_arena_free(&arena);
}

static void
read_bytes(struct rk_str bytes)
{
	conf_free(c);
	notes = (struct conf_notes){.arena = &arena};
	c = conf_read(&here, "s.properties", bytes, NULL, 0, &notes);
}

/* The base file with these lines behind it. */
static void
with(const char *lines)
{
	read_bytes(rk_arena_print(&arena, "%s%s", base, lines));
}

/* What was noted at this level, "where: text", the first one; "" when nothing was. */
static const char *
said(enum rk_level level)
{
	for (uint32_t i = 0; i < notes.count; i++)
		if (notes.at[i].level == level)
			return rk_arena_print(&arena, "%.*s: %.*s", notes.at[i].where.len, notes.at[i].where.at,
			    notes.at[i].text.len, notes.at[i].text.at).at;
	return "";
}

static uint32_t
count(enum rk_level level)
{
	uint32_t n = 0;

	for (uint32_t i = 0; i < notes.count; i++)
		n += notes.at[i].level == level;
	return n;
}

/* ---- folders */

START_TEST(a_relative_folder_lies_in_the_working_directory)
{
	static const char *const means[][2] = {{"./data", "/srv/k/data"}, {"data", "/srv/k/data"},
	    {"data//x/./", "/srv/k/data/x"}, {"/d/", "/d"}, {"/d  ", "/d"}, {"../d", "/srv/k/../d"}, {".", "/srv/k"},
	    {"/", "/"}, {"..", "/srv/k/.."}};

	for (size_t i = 0; i < rk_countof(means); i++) {
		with(rk_arena_print(&arena, "log.dirs=%s\n", means[i][0]).at);
		ck_assert_str_eq(said(RK_ERROR), "");
		ck_assert_str_eq(c->dirs.at[0], means[i][1]);
		ck_assert_str_eq(c->metadata_dir, means[i][1]);
	}
	with("log.dir=one\nmetadata.log.dir=meta\ncordoned.log.dirs=./one\n");
	ck_assert_str_eq(c->dirs.at[0], "/srv/k/one");
	ck_assert_str_eq(c->metadata_dir, "/srv/k/meta");
	ck_assert(conf_cordoned(c, "/srv/k/one") && !conf_cordoned(c, "/srv/k/meta"));
	conf_folder_hints(c, &notes);
	ck_assert_str_eq(said(RK_INFO), ": log.dir: the relative path one resolves to /srv/k/one");
	ck_assert_str_eq(said(RK_WARN), "");
}
END_TEST

START_TEST(a_folder_that_looks_like_something_else_is_a_path_and_a_warning)
{
	static const char *const odd[][3] = {
	    {"\"/srv/kafka\"", "/srv/k/\"/srv/kafka\"", "quotes"},
	    {"C:\\kafka-logs", "/srv/k/C:kafka-logs", "Windows"}, /* one backslash is an escape in such a file */
	    {"C:/kafka-logs", "/srv/k/C:/kafka-logs", "Windows"},
	    {"~/data", "/srv/k/~/data", "~ is not expanded"},
	    {"$HOME/data", "/srv/k/$HOME/data", "shell"},
	    {"${env:HOME}/data", "/srv/k/${env:HOME}/data", "provider"},
	    {"/a;/b", "/a;/b", "commas"},
	    {"a\\\\b", "/srv/k/a\\b", "use / as the path separator"},
	};

	for (size_t i = 0; i < rk_countof(odd); i++) {
		with(rk_arena_print(&arena, "log.dirs=%s\n", odd[i][0]).at);
		ck_assert_str_eq(said(RK_ERROR), "");
		ck_assert_str_eq(c->dirs.at[0], odd[i][1]);
		conf_folder_hints(c, &notes);
		const char *last = notes.at[notes.count - 1].text.at;
		ck_assert_msg(strstr(last, odd[i][2]) != NULL && strstr(last, odd[i][1]) != NULL, "%s: %s", odd[i][0], last);
	}
}
END_TEST

START_TEST(one_folder_by_two_names_is_refused)
{
	with("log.dirs=/a,/b,/a/\n");
	ck_assert_str_eq(said(RK_ERROR), ": Duplicate log directory found: /a");
	with("log.dirs=data,/srv/k/./data\n");
	ck_assert_str_eq(said(RK_ERROR), ": Duplicate log directory found: /srv/k/data");
	with("log.dirs=/a,/a\n"); /* a word of a list counts once */
	ck_assert_uint_eq(c->dirs.count, 1);
	with("log.dirs=/a,,/b\n");
	ck_assert_str_eq(said(RK_ERROR), "s.properties:6: Configuration 'log.dirs' values must not be empty.");
}
END_TEST

/* ---- files as people save them */

/* base and a rack with a letter beyond ASCII, as UTF-16. */
static struct rk_str
utf16(bool big, bool mark)
{
	struct rk_str t = rk_arena_print(&arena, "%sbroker.rack=\xe9\r\n", base);
	char *to = rk_arena_get(&arena, (size_t)t.len * 2 + 2, 1), *p = to;

	if (mark)
		*p++ = (char)(big ? 0xfe : 0xff), *p++ = (char)(big ? 0xff : 0xfe);
	for (int32_t i = 0; i < t.len; i++, p += 2)
		p[big] = t.at[i];
	return (struct rk_str){to, (int32_t)(p - to)};
}

START_TEST(a_file_reads_the_same_however_it_was_saved)
{
	struct rk_str saved[] = {
	    rk_arena_print(&arena, "%sbroker.rack=\xc3\xa9\n", base),
	    rk_arena_print(&arena, "\xef\xbb\xbf%sbroker.rack=\xc3\xa9\n", base),
	    rk_arena_print(&arena, "%sbroker.rack=\\u00e9", base),
	    utf16(false, true),
	    utf16(true, true),
	};

	for (size_t i = 0; i < rk_countof(saved); i++) {
		read_bytes(saved[i]);
		ck_assert_msg(notes.count == 0, "%zu: %s%s", i, said(RK_ERROR), said(RK_WARN));
		ck_assert_str_eq(c->broker_rack, "\xc3\xa9");
		ck_assert_int_eq(c->node_id, 1);
	}
	read_bytes(rk_lit("node.id=1\nbroker.rack=\xe9"));
	ck_assert_str_eq(said(RK_ERROR), "s.properties:2: invalid UTF-8: save the file as UTF-8");
	read_bytes(utf16(false, false));
	ck_assert_str_eq(said(RK_ERROR),
	    "s.properties:1: found a zero byte: this is not a text file, or is UTF-16 without a byte-order mark");
}
END_TEST

/* ---- placeholders */

#define OF_KAFKA "org.apache.kafka.common.config.provider."
static const char providers[] = "config.providers=file,env,dir\n"
				"config.providers.file.class=" OF_KAFKA "FileConfigProvider\n"
				"config.providers.env.class=" OF_KAFKA "EnvVarConfigProvider\n"
				"config.providers.dir.class=" OF_KAFKA "DirectoryConfigProvider\n";

/* All as Kafka 4.4.0 read the same lines. */
START_TEST(placeholders_stand_for_what_kafka_finds)
{
	static const char *const rack[][2] = {
	    {"a-${env:HOME}-b", "a-/root-b"},
	    {"${env:NOSUCH}", "${env:NOSUCH}"},
	    {"${file:/etc/k/s.properties:k1}${file:/etc/k/s.properties:spaced}x", "7a b x"},
	    {"${file:/etc/k/s.properties:nokey}", "${file:/etc/k/s.properties:nokey}"},
	    {"${file:/etc/k/s.properties:nest}", "${env:HOME}"},
	    {"${file:s.properties:k1}", "7"},
	    {"${file:k1}", "${file:k1}"},
	    {"[${dir:/etc/k:seven}]", "[7\n]"},
	    {"${dir:/etc/k:eight}", "${dir:/etc/k:eight}"},
	    {"${dir:/nowhere:seven}", "${dir:/nowhere:seven}"},
	    {"${vault:/a:b}", "${vault:/a:b}"},
	    {"${file:/etc/k/s.properties:empty}|", "|"},
	    {"${env:HOME", "${env:HOME"},
	    {"${HOME}", "${HOME}"},
	    {"$${env:HOME}", "$/root"},
	};

	for (size_t i = 0; i < rk_countof(rack); i++) {
		with(rk_arena_print(&arena, "broker.rack=%s\n%s", rack[i][0], providers).at);
		ck_assert_str_eq(said(RK_ERROR), "");
		ck_assert_str_eq(c->broker_rack, rack[i][1]);
		/* Whoever wrote it hears that it stands for nothing. */
		bool stays = strcmp(rack[i][0], rack[i][1]) == 0 && strchr(rack[i][0], ':') != NULL
			     && strchr(rack[i][0], '}') != NULL;
		ck_assert_msg(stays == (strstr(said(RK_WARN), "is not resolved and is used "
		    "literally") != NULL), "%s", rack[i][0]);
	}
	with(rk_arena_print(&arena, "%snum.partitions=${env:SIX}\n", providers).at);
	ck_assert_int_eq(c->num_partitions, 6);
	with("broker.rack=${env:HOME}\n");
	ck_assert_str_eq(c->broker_rack, "${env:HOME}");
	with("config.providers=env\nbroker.rack=${env:HOME}\n");
	ck_assert_str_eq(c->broker_rack, "${env:HOME}");
}
END_TEST

START_TEST(a_provider_reads_only_what_it_may)
{
	static const char *const may[][2] = {
	    {"config.providers.env.param.allowlist.pattern=HOME\nbroker.rack=${env:HOME}\n", "/root"},
	    {"config.providers.env.param.allowlist.pattern=PATH\nbroker.rack=${env:HOME}\n", "${env:HOME}"},
	    {"config.providers.file.param.allowed.paths=/var,/etc/k\nbroker.rack=${file:/etc/k/s.properties:k1}\n", "7"},
	    {"config.providers.file.param.allowed.paths=/var\nbroker.rack=${file:/etc/k/s.properties:k1}\n",
		"${file:/etc/k/s.properties:k1}"},
	    {"config.providers.file.param.allowed.paths=/var\nbroker.rack=${file:/var/../etc/k/s.properties:k1}\n",
		"${file:/var/../etc/k/s.properties:k1}"},
	    {"config.providers.dir.param.allowed.paths=/var\nbroker.rack=${dir:/etc/k:seven}\n", "${dir:/etc/k:seven}"},
	    {"broker.rack=${dir:/etc:k/seven}\n", "${dir:/etc:k/seven}"},
	};

	for (size_t i = 0; i < rk_countof(may); i++) {
		with(rk_arena_print(&arena, "%s%s", providers, may[i][0]).at);
		ck_assert_str_eq(said(RK_ERROR), "");
		ck_assert_str_eq(c->broker_rack, may[i][1]);
	}
}
END_TEST

START_TEST(a_provider_that_fails_stops_the_start)
{
	static const char *const fails[][2] = {
	    {"broker.rack=${file:/no/file:k}", "has no value: Could not read /no/file: Permission denied"},
	    {"broker.rack=${dir:/etc/k:closed}", "has no value: Could not read /etc/k/closed: Permission denied"},
	    {"broker.rack=${env:HOME:x}", "Path is not supported for EnvVarConfigProvider, invalid value 'HOME'"},
	    {"config.providers.env.param.allowlist.pattern=(\nbroker.rack=${env:HOME}", "Unclosed group"},
	    {"config.providers.file.param.allowed.paths=etc\nbroker.rack=${file:/a:k}", "Path etc is not absolute"},
	    {"config.providers.file.param.allowed.paths=/gone\nbroker.rack=${file:/a:k}", "Path /gone does not exist"},
	    {"config.providers.env.class=com.example.Vault\nbroker.rack=${env:HOME}",
		"Invalid value com.example.Vault for configuration config.providers.env.class: Could not load config provider"},
	};

	for (size_t i = 0; i < rk_countof(fails); i++) {
		with(rk_arena_print(&arena, "%s%s\n", providers, fails[i][0]).at);
		ck_assert_msg(strstr(said(RK_ERROR), fails[i][1]) != NULL, "%s: %s", fails[i][0], said(RK_ERROR));
	}
}
END_TEST

/* No note and no description holds it, whatever key it went to by mistake. */
START_TEST(a_secret_from_elsewhere_is_never_told)
{
	static const char *const key[] = {"num.partitions", "process.roles", "listener.name.x.ssl.client.auth", "no.such.key",
	    "sasl.jaas.config", "group.consumer.migration.policy", "log.retention.ms", "auto.create.topics.enable"};

	for (size_t i = 0; i < rk_countof(key); i++) {
		with(rk_arena_print(&arena, "%s%s=${file:s.properties:pw}\n", providers, key[i]).at);
		struct conf_entries all = conf_describe_broker(c, (struct conf_want){0}, &arena);
		for (uint32_t k = 0; k < notes.count; k++)
			ck_assert_msg(strstr(notes.at[k].text.at, "hunter2") == NULL, "%s", notes.at[k].text.at);
		for (uint32_t k = 0; k < all.count; k++)
			ck_assert(all.at[k].value.len < 0 || strstr(all.at[k].value.at, "hunter2") == NULL);
	}
	with(rk_arena_print(&arena, "%ssasl.jaas.config=${env:PW}\n", providers).at);
	ck_assert_str_eq(c->sasl_jaas_config, "hunter2");
}
END_TEST

/* Whoever may change a key could else read this node's files and environment through it. */
START_TEST(a_records_placeholder_acts_and_is_shown_as_it_is_written)
{
	static const char *const key[] = {"listener.name.plaintext.ssl.keystore.password",
	    "listener.name.plaintext.ssl.keystore.location", "ssl.keystore.location"};
	const struct rk_str want = rk_lit("ssl.keystore.location"), six = rk_lit("${env:SIX}"), pw = rk_lit("${env:PW}");
	struct rk_str why;

	with(providers);
	for (size_t i = 0; i < rk_countof(key); i++) {
		ck_assert_int_eq(conf_set_dynamic(c, CONF_THIS_BROKER, rk_str_of(key[i]), pw, &arena, &why), RK_OK);
		ck_assert_str_eq(conf_text(c, key[i]), "hunter2");
	}
	ck_assert_str_eq(c->ssl_keystore_location, "hunter2");
	struct conf_entries e = conf_describe_broker(c, (struct conf_want){&want, 1}, &arena);
	ck_assert(e.count == 1 && rk_str_eq(e.at[0].value, pw) && rk_str_eq(e.at[0].synonyms[0].value, pw));

	ck_assert_int_eq(conf_set_dynamic(c, CONF_ALL_BROKERS, rk_lit("message.max.bytes"), six, &arena, &why), RK_OK);
	ck_assert_int_eq(c->message_max_bytes, 6);
	ck_assert_int_eq(conf_set_dynamic(c, CONF_ALL_BROKERS, rk_lit("message.max.bytes"), pw, &arena, &why),
	    RK_INVALID_CONFIG);
	ck_assert_str_eq(why.at, "the value that ${env:PW} resolves to is not valid for this key");
	ck_assert_int_eq(c->message_max_bytes, 1048588);
	ck_assert_int_eq(conf_set_dynamic(c, CONF_THIS_BROKER, want, RK_STR_NULL, &arena, &why), RK_OK);
	ck_assert_ptr_null(c->ssl_keystore_location);
}
END_TEST

START_TEST(a_key_that_is_set_twice_counts_once)
{
	with("num.partitions=x\nnum.partitions=4\n");
	ck_assert_str_eq(said(RK_ERROR), "");
	ck_assert_int_eq(c->num_partitions, 4);
	ck_assert_str_eq(said(RK_WARN), "s.properties:7: num.partitions is set more than once; the value on line 6 is "
	    "ignored");
}
END_TEST

START_TEST(a_slip_is_named)
{
	static const char *const slip[][2] = {
	    {"log.segment.bytes=1GB", "size suffixes are not supported; write log.segment.bytes=1000000000 for powers of "
		"1000, or 1073741824 for powers of 1024"},
	    {"log.segment.bytes=512 MiB", "size suffixes are not supported; write log.segment.bytes=536870912"},
	    {"log.segment.bytes=1_000_000", "log.segment.bytes: write only digits, without a unit or separators"},
	    {"log.retention.ms=7 m", "log.retention.ms: write only digits, without a unit or separators"},
	    {"num.partitions=3 # three", "num.partitions: put the comment on a separate line"},
	    {"num.partitions=\"3\"", "num.partitions: remove the quotes around the value"},
	    {"num.partitions=3;", "num.partitions: remove the semicolon at the end of the line"},
	    {"NUM_PARTITIONS=3", "unknown configuration NUM_PARTITIONS is ignored; did you mean num.partitions?"},
	};

	for (size_t i = 0; i < rk_countof(slip); i++) {
		with(rk_arena_print(&arena, "%s\n", slip[i][0]).at);
		ck_assert_str_eq(said(RK_WARN), rk_arena_print(&arena, "s.properties:6: %s", slip[i][1]).at);
	}
}
END_TEST

/* ---- protection */

#define SASL "listeners=PLAINTEXT://127.0.0.1:1,LOGIN://127.0.0.1:3,CONTROLLER://127.0.0.1:2\n" \
	"inter.broker.listener.name=PLAINTEXT\n" \
	"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,LOGIN:SASL_SSL,CONTROLLER:PLAINTEXT\n"
#define TOKENS "sasl.enabled.mechanisms=OAUTHBEARER\nsasl.oauthbearer.jwks.endpoint.url=file:///keys\n"
#ifdef HAVE_GSSAPI
#define KNOWN "use PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER or GSSAPI"
#else
#define KNOWN "use PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 or OAUTHBEARER (GSSAPI needs a build with libkrb5-dev)"
#endif
#define AUTHORIZER "org.apache.kafka.metadata.authorizer.StandardAuthorizer"

START_TEST(protection_that_is_not_there_stops_the_start)
{
	static const char *const asks[][2] = {
#ifndef HAVE_GSSAPI
	    {SASL, "s.properties: listener LOGIN enables the unsupported SASL mechanism GSSAPI (sasl.enabled.mechanisms, by "
	    "default): " KNOWN},
#endif
	    {SASL "sasl.enabled.mechanisms=PLAIN, DIGEST-MD5, SCRAM-SHA-256,NTLM\n",
		"s.properties:9: listener LOGIN enables the unsupported SASL mechanism DIGEST-MD5, NTLM "
		"(sasl.enabled.mechanisms): " KNOWN},
	    {SASL "sasl.enabled.mechanisms=PLAIN\nlistener.name.login.sasl.enabled.mechanisms=DIGEST-MD5\n",
		"s.properties:10: listener LOGIN enables the unsupported SASL mechanism DIGEST-MD5 "
		"(sasl.enabled.mechanisms): " KNOWN},
	    {"listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT\n"
	     "sasl.enabled.mechanisms=PLAIN\nsasl.mechanism.inter.broker.protocol=NTLM\n",
		"s.properties:8: this node would authenticate to brokers with the unsupported SASL mechanism NTLM "
		"(sasl.mechanism.inter.broker.protocol): " KNOWN},
	    {"process.roles=broker\nlisteners=PLAINTEXT://127.0.0.1:1\nsasl.mechanism.controller.protocol=DIGEST-MD5\n"
	     "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:SASL_SSL\n",
		"s.properties:8: this node would authenticate to controllers with the unsupported SASL mechanism DIGEST-MD5 "
		"(sasl.mechanism.controller.protocol): " KNOWN},
	    {SASL "sasl.enabled.mechanisms=OAUTHBEARER\nsasl.oauthbearer.expected.audience=a\n"
		"sasl.oauthbearer.expected.issuer=i\n",
		"s.properties: listener LOGIN enables OAUTHBEARER, but sasl.oauthbearer.jwks.endpoint.url is not set: set it "
		"to the file:///, http:// or https:// URL of the issuer's signing keys, which are needed to verify tokens"},
	    {SASL TOKENS "sasl.oauthbearer.expected.audience=a\n",
		"s.properties: listener LOGIN enables OAUTHBEARER, but sasl.oauthbearer.expected.issuer is not set: set it, "
		"or accept tokens with any issuer by setting sasl.oauthbearer.allow.unverified.issuer=true"},
	    {"authorizer.class.name=x.Y\n",
		"s.properties:6: authorizer.class.name=x.Y is not supported: the only supported authorizer is "
		AUTHORIZER},
	    {"create.topic.policy.class.name=x.Y\n",
		"s.properties:6: create.topic.policy.class.name=x.Y is not supported: rookery cannot load a Java policy that "
		"validates new topics; write its rules as rookery.policy.NAME.KEY (doc/multi-tenancy.md)"},
	    {"\nalter.config.policy.class.name=x.Y\n",
		"s.properties:7: alter.config.policy.class.name=x.Y is not supported: rookery cannot load a Java policy that "
		"validates config changes; write its rules as rookery.policy.NAME.KEY (doc/multi-tenancy.md)"},
	};

	for (size_t i = 0; i < rk_countof(asks); i++) {
		with(asks[i][0]);
		ck_assert_str_eq(said(RK_ERROR), "");
		conf_protection(c, &notes);
		ck_assert_str_eq(said(RK_ERROR), asks[i][1]);
		ck_assert_uint_eq(notes.errors, 1);

		with(rk_arena_print(&arena, "%srookery.unprotected=true\n", asks[i][0]).at);
		uint32_t before = count(RK_WARN);
		conf_protection(c, &notes);
		ck_assert_str_eq(said(RK_ERROR), "");
		ck_assert_uint_eq(count(RK_WARN), before + 1);
	}
}
END_TEST

/* What Apache Kafka 4.4 did with each of these, asked with classes that say when they are called. */
#define NODES "listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT\n" \
	"sasl.enabled.mechanisms=PLAIN\nsasl.mechanism.inter.broker.protocol="
#define KAFKAS "org.apache.kafka.common.security.oauthbearer."
#define SIGNED SASL TOKENS "sasl.oauthbearer.expected.audience=a\nsasl.oauthbearer.expected.issuer=i\n"
#define CHECKS "sasl.server.callback.handler.class="
#define GETS "sasl.login.callback.handler.class="
#define KAFKA_CHECKS "listener.name.login.oauthbearer." CHECKS KAFKAS "OAuthBearerValidatorCallbackHandler\n"
#define KAFKA_GETS "OAUTHBEARER\nlistener.name.plaintext.oauthbearer." GETS KAFKAS "OAuthBearerLoginCallbackHandler\n"

START_TEST(a_class_is_a_demand_where_kafka_uses_it)
{
	static const char *const asks[][2] = {
	    {SASL "sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256\nlistener.name.login.plain." CHECKS "x.Y\n",
		":10: sasl.server.callback.handler.class=x.Y is not supported: rookery cannot load a Java class to "
		"authenticate clients on listener LOGIN"},
	    {SASL "sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256\n" CHECKS "x.Z\nlistener.name.login." CHECKS "x.Z\n"
		"listener.name.login.scram-sha-256." CHECKS "x.Y\n",
		":12: sasl.server.callback.handler.class=x.Y is not supported: rookery cannot load a Java class to "
		"authenticate clients on listener LOGIN"},
	    {SASL "sasl.enabled.mechanisms=PLAIN\nlistener.name.login.plain." CHECKS KAFKAS
		"OAuthBearerValidatorCallbackHandler\n",
		":10: sasl.server.callback.handler.class=" KAFKAS "OAuthBearerValidatorCallbackHandler is not supported: "
		    "rookery cannot load a Java class to authenticate clients on listener LOGIN"},
	    {SIGNED "listener.name.login.oauthbearer." CHECKS "a.b.OAuthBearerValidatorCallbackHandler\n",
		":13: sasl.server.callback.handler.class=a.b.OAuthBearerValidatorCallbackHandler is not supported: rookery "
		"cannot load a Java class to authenticate clients on listener LOGIN"},
	    {SIGNED KAFKA_CHECKS "sasl.oauthbearer.jwt.validator.class=" KAFKAS "ClientJwtValidator\n",
		":14: sasl.oauthbearer.jwt.validator.class=" KAFKAS "ClientJwtValidator is not supported: rookery cannot "
		    "load a Java class to validate OAuth tokens on listener LOGIN"},
	    {SASL "sasl.enabled.mechanisms=PLAIN\nlistener.name.login.principal.builder.class=x.Y\n",
		":10: principal.builder.class=x.Y is not supported: rookery cannot load a Java class to build the principals "
		"of listener LOGIN"},
	    {"listener.name.plaintext.principal.builder.class=x.Y\n",
		":6: principal.builder.class=x.Y is not supported: rookery cannot load a Java class to build the principals "
		"of listener PLAINTEXT"},
	    {SASL "sasl.enabled.mechanisms=PLAIN\nssl.engine.factory.class=x.Y\n",
		":10: ssl.engine.factory.class=x.Y is not supported: rookery cannot load a Java class to provide TLS for "
		"listener LOGIN"},
	    {"process.roles=broker\nlisteners=PLAINTEXT://127.0.0.1:1\nssl.engine.factory.class=x.Y\n"
	     "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:SSL\n",
		":8: ssl.engine.factory.class=x.Y is not supported: rookery cannot load a Java class to provide TLS for "
		"listener CONTROLLER"},
	    {NODES "PLAIN\nsasl.client.callback.handler.class=x.Y\n",
		":9: sasl.client.callback.handler.class=x.Y is not supported: rookery cannot load a Java class to "
		"authenticate this node to listener PLAINTEXT"},
	    {NODES "OAUTHBEARER\nlistener.name.plaintext.oauthbearer." GETS "x.Y\n",
		":9: sasl.login.callback.handler.class=x.Y is not supported: rookery cannot load a Java class to get this "
		"node's OAuth tokens for listener PLAINTEXT"},
	    {NODES KAFKA_GETS "listener.name.plaintext.sasl.oauthbearer.jwt.retriever.class=" KAFKAS
		"JwtBearerJwtRetriever\n",
		":10: sasl.oauthbearer.jwt.retriever.class=" KAFKAS "JwtBearerJwtRetriever is not supported: rookery cannot "
		    "load a Java class to get this node's OAuth tokens for listener PLAINTEXT"},
	};

	for (size_t i = 0; i < rk_countof(asks); i++) {
		with(asks[i][0]);
		conf_protection(c, &notes);
		const char *says = rk_arena_print(&arena, "s.properties%s", asks[i][1]).at;
		ck_assert_str_eq(said(RK_ERROR), says);
		ck_assert_uint_eq(notes.errors, 1);
	}
}
END_TEST

START_TEST(a_class_that_kafka_passes_over_is_no_demand)
{
	static const char *const asks[] = {
	    SASL "sasl.enabled.mechanisms=PLAIN\n" CHECKS "x.Y\nlistener.name.login." CHECKS "x.Y\n"
		"listener.name.login.oauthbearer." CHECKS "x.Y\n",
	    SIGNED "listener.name.login.sasl.enabled.mechanisms=PLAIN,OAUTHBEARER\n" CHECKS KAFKAS
		"OAuthBearerValidatorCallbackHandler\n",
	    SIGNED "sasl.oauthbearer.jwt.validator.class=x.Y\n",
	    SIGNED KAFKA_CHECKS "listener.name.login.oauthbearer.sasl.oauthbearer.jwt.validator.class=x.Y\n",
	    SASL "sasl.enabled.mechanisms=PLAIN\nlistener.name.login.plain.principal.builder.class=x.Y\n"
		"listener.name.login.plain.ssl.engine.factory.class=x.Y\nlistener.name.login.plain." GETS "x.Y\n" GETS "x.Y\n"
		"sasl.client.callback.handler.class=x.Y\n",
	    NODES "SCRAM-SHA-256\nlistener.name.plaintext.scram-sha-256." GETS "x.Y\n",
	    NODES "OAUTHBEARER\n" GETS "x.Y\nsasl.oauthbearer.jwt.retriever.class=x.Y\n",
	    NODES KAFKA_GETS "listener.name.plaintext.oauthbearer.sasl.oauthbearer.jwt.retriever.class=x.Y\n",
	};

	for (size_t i = 0; i < rk_countof(asks); i++) {
		with(asks[i]);
		conf_protection(c, &notes);
		ck_assert_str_eq(said(RK_ERROR), "");
	}
}
END_TEST

START_TEST(protection_that_is_there_is_given)
{
	static const char *const asks[] = {
	    "listeners=SSL://127.0.0.1:1,CONTROLLER://127.0.0.1:2\nsecurity.inter.broker.protocol=SSL\n"
	    "listener.security.protocol.map=SSL:SSL,CONTROLLER:SSL\nssl.client.auth=required\n"
	    "principal.builder.class=org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder\n",
	    SASL "sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512\n",
	    "listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:SASL_SSL\nsasl.enabled.mechanisms=PLAIN\n"
	    "sasl.mechanism.inter.broker.protocol=PLAIN\nsasl.mechanism.controller.protocol=SCRAM-SHA-512\n",
	    "authorizer.class.name=" AUTHORIZER "\nsuper.users=User:a\n",
	    SIGNED KAFKA_CHECKS "sasl.oauthbearer.jwt.validator.class=" KAFKAS "BrokerJwtValidator\n",
	    SASL "sasl.enabled.mechanisms=PLAIN\nlistener.name.login.plain." CHECKS
		"org.apache.kafka.common.security.plain.internals.PlainServerCallbackHandler\n",
	    NODES KAFKA_GETS "sasl.oauthbearer.jwt.retriever.class=" KAFKAS "FileJwtRetriever\n",
	};

	for (size_t i = 0; i < rk_countof(asks); i++) {
		with(asks[i]);
		ck_assert_str_eq(said(RK_ERROR), "");
		uint32_t before = notes.count;
		conf_protection(c, &notes);
		ck_assert_uint_eq(notes.count, before);
	}
}
END_TEST

START_TEST(each_demand_has_a_line_of_its_own)
{
	with(SASL "sasl.enabled.mechanisms=NTLM\nauthorizer.class.name=x.Y\ncreate.topic.policy.class.name=x.Y\n");
	conf_protection(c, &notes);
	ck_assert_uint_eq(notes.errors, 3);
}
END_TEST

START_TEST(what_kafka_overlooks_is_no_demand)
{
	with("ssl.client.auth=required\nssl.keystore.password=x\nsasl.enabled.mechanisms=GSSAPI\nsuper.users=User:a\n"
	     "delegation.token.secret.key=s\nauthorizer.class.name=\nssl.engine.factory.class=x.Y\n"
	     "listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_SSL:SASL_SSL\n");
	conf_protection(c, &notes);
	ck_assert_str_eq(said(RK_ERROR), "");
}
END_TEST

START_TEST(a_running_node_takes_no_demand_for_protection)
{
	const struct conf_pair more[] = {
	    {rk_lit("listener.name.login.sasl.enabled.mechanisms"), rk_lit("PLAIN,DIGEST-MD5")}};
	struct rk_str why;

	with(SASL "sasl.enabled.mechanisms=PLAIN\n");
	ck_assert_int_eq(conf_dynamic_check(c, CONF_THIS_BROKER, more, 1, &arena, &why), RK_INVALID_REQUEST);
	ck_assert_msg(strstr(why.at, "listener LOGIN enables the unsupported SASL mechanism "
	    "DIGEST-MD5") != NULL, "%s", why.at);
	with(SASL "sasl.enabled.mechanisms=PLAIN\nrookery.unprotected=true\n");
	ck_assert_int_eq(conf_dynamic_check(c, CONF_THIS_BROKER, more, 1, &arena, &why), RK_OK);
}
END_TEST

START_TEST(a_running_node_keeps_the_listeners_of_its_file)
{
	static const char *const asks[][2] = {
	    {"PLAINTEXT://127.0.0.1:1,CONTROLLER://127.0.0.1:2,X://127.0.0.1:0", "the listener X cannot be added while"},
	    {"PLAINTEXT://127.0.0.1:1,CONTROLLER://127.0.0.1:2", "must be a subset of listeners"},
	    {"PLAINTEXT://127.0.0.1:7,LOGIN://127.0.0.1:3,CONTROLLER://127.0.0.1:2",
		"existing listener ListenerName(PLAINTEXT)"},
	};
	struct rk_str why;

	for (size_t i = 0; i < rk_countof(asks); i++) {
		const struct conf_pair more[] = {{rk_lit("listeners"), rk_str_of(asks[i][0])},
		    {rk_lit("listener.security.protocol.map"),
			rk_lit("PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,X:SASL_SSL,LOGIN:SASL_SSL")}};
		with(i == 0 ? "" : SASL "sasl.enabled.mechanisms=PLAIN\n");
		ck_assert_int_eq(conf_dynamic_check(c, CONF_THIS_BROKER, more, 2, &arena, &why), RK_INVALID_REQUEST);
		ck_assert_msg(strstr(why.at, asks[i][1]) != NULL, "%s", why.at);
	}
}
END_TEST

START_TEST(logins_may_be_in_the_file_that_the_jvm_was_told_of)
{
	static const char sasl[] = "listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT\n";

	kafka_opts = "-Xmx1g -Djava.security.auth.login.config=/etc/k/jaas -Dx=y";
	with(sasl);
	ck_assert(c->jaas_file != NULL && strstr(c->jaas_file, "KafkaServer") != NULL);
	with("");
	ck_assert_ptr_nonnull(c->jaas_file); /* for a SASL listener that is added later */
	conf_protection(c, &notes); /* its module is not supported, but no listener uses it */
	ck_assert_uint_eq(count(RK_ERROR) + count(RK_WARN), 0);
	kafka_opts = "-Djava.security.auth.login.config=/etc/k/none";
	with("");
	conf_protection(c, &notes);
	ck_assert_uint_eq(count(RK_ERROR) + count(RK_WARN), 0);
	with(sasl);
	ck_assert_ptr_null(c->jaas_file);
	kafka_opts = "-Xmx1g";
	with(sasl);
	ck_assert_ptr_null(c->jaas_file);
	ck_assert_uint_eq(count(RK_WARN), 0);
	kafka_opts = NULL;
}
END_TEST

START_TEST(a_dynamic_jaas_config_with_a_syntax_error_is_refused_unless_it_is_stored)
{
	struct conf_pair p = {rk_lit("listener.name.plaintext.plain.sasl.jaas.config"), rk_lit("m required user_a=\"x\"")};
	struct rk_str why;

	with("");
	ck_assert_int_eq(conf_dynamic_check(c, CONF_THIS_BROKER, &p, 1, &arena, &why), RK_INVALID_REQUEST);
	ck_assert_msg(strstr(why.at, "character 22 of the value: the login module must end") != NULL, "%s", why.at);
	ck_assert_int_eq(conf_set_dynamic(c, CONF_THIS_BROKER, p.name, p.value, &arena, &why), RK_OK);
	ck_assert_str_eq(conf_listener_own(c, "PLAINTEXT", "PLAIN", "sasl.jaas.config"), p.value.at);
	ck_assert_int_eq(conf_dynamic_check(c, CONF_THIS_BROKER, &p, 1, &arena, &why), RK_OK);
	p.value = rk_lit("${file:/etc/k/s.properties:jaas}");
	ck_assert_int_eq(conf_dynamic_check(c, CONF_THIS_BROKER, &p, 1, &arena, &why), RK_OK);
}
END_TEST

int
main(void)
{
	Suite *s = suite_create("machine");
	TCase *t = tcase_create("machine");
	tcase_add_checked_fixture(t, start, end);
	tcase_add_test(t, a_relative_folder_lies_in_the_working_directory);
	tcase_add_test(t, a_folder_that_looks_like_something_else_is_a_path_and_a_warning);
	tcase_add_test(t, one_folder_by_two_names_is_refused);
	tcase_add_test(t, a_file_reads_the_same_however_it_was_saved);
	tcase_add_test(t, placeholders_stand_for_what_kafka_finds);
	tcase_add_test(t, a_provider_reads_only_what_it_may);
	tcase_add_test(t, a_provider_that_fails_stops_the_start);
	tcase_add_test(t, a_secret_from_elsewhere_is_never_told);
	tcase_add_test(t, a_records_placeholder_acts_and_is_shown_as_it_is_written);
	tcase_add_test(t, a_key_that_is_set_twice_counts_once);
	tcase_add_test(t, a_slip_is_named);
	tcase_add_test(t, logins_may_be_in_the_file_that_the_jvm_was_told_of);
	tcase_add_test(t, a_dynamic_jaas_config_with_a_syntax_error_is_refused_unless_it_is_stored);
	tcase_add_test(t, protection_that_is_not_there_stops_the_start);
	tcase_add_test(t, a_class_is_a_demand_where_kafka_uses_it);
	tcase_add_test(t, a_class_that_kafka_passes_over_is_no_demand);
	tcase_add_test(t, protection_that_is_there_is_given);
	tcase_add_test(t, each_demand_has_a_line_of_its_own);
	tcase_add_test(t, what_kafka_overlooks_is_no_demand);
	tcase_add_test(t, a_running_node_takes_no_demand_for_protection);
	tcase_add_test(t, a_running_node_keeps_the_listeners_of_its_file);
	suite_add_tcase(s, t);
	SRunner *run = srunner_create(s);
	srunner_run_all(run, CK_ENV);
	int failed = srunner_ntests_failed(run);
	srunner_free(run);
	return failed != 0;
}
