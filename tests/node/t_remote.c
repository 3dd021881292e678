/* t_remote.c - links to another cluster: addresses, old sources, limits, and failed authentication. */
#include "protocol/gen/keys.h"
#include "protocol/gen/metadata.h"
#include "protocol/gen/sasl_authenticate.h"
#include "protocol/gen/sasl_handshake.h"
#include "src/node/client/remote.h"
#include "tests/claim.h"
#include "tests/node/link_fixture.h"

#define MODULE "org.apache.kafka.common.security.plain.PlainLoginModule required "

static struct rk_arena arena;
static struct conf *conf;
static struct node_remote *remote;
static uint32_t logged;

static uint64_t
chance(struct rk_env *e)
{
	(void)e;
	return 0;
}

static void
count_line(void *arg, enum rk_level level, const char *line)
{
	(void)arg;
	(void)level;
	(void)line;
	logged++;
}

/* The node has credentials of its own, which no test may see in use. */
static void
setup(void)
{
	static const char *const lines[] = { "process.roles=broker", "node.id=7", "controller.listener.names=C",
		"controller.quorum.bootstrap.servers=h:9", "listeners=IN://h:1", "inter.broker.listener.name=IN",
		"listener.security.protocol.map=IN:SASL_PLAINTEXT,C:PLAINTEXT", "sasl.enabled.mechanisms=PLAIN",
		"sasl.mechanism.inter.broker.protocol=PLAIN",
		("listener.name.in.plain.sasl.jaas.config=" MODULE "username=node password=own;") };
	static struct rk_world with_chance;
	struct conf_notes notes = { .arena = &arena };

	with_chance = calls;
	with_chance.chance = chance;
	world = (struct world){ .env.world = &with_chance, .now_ms = 5000, .to = RK_TO_BROKER };
	rk_arena_init(&arena, 16 << 20);
	node = rk_new(struct node);
	node->env = &world.env;
	node->conf = conf = conf_make(lines, rk_countof(lines), &notes);
	ck_assert_uint_eq(notes.errors, 0);
	rk_list_init(&node->wires);
	kp_defaults(&kp_describe_cluster_req_d, &req);
	rk_say_to(count_line, NULL, RK_INFO);
	link_ = NULL;
}

static void
teardown(void)
{
	ck_assert_uint_eq(logged, 0);
	node_link_free(link_);
	node_remote_free(remote);
	node_links_free(node);
	rk_timers_free(&node->timers);
	rk_mem_put(node);
	conf_free(conf);
	rk_arena_free(&arena);
}

/* Creates the remote and a link, and sends a request. */
static struct asker *
start(const char *mechanism, const char *jaas)
{
	const struct conf_pair pairs[] = { { rk_lit("bootstrap.servers"), rk_lit("a:1,b:2") },
		{ rk_lit("security.protocol"), rk_lit("SASL_PLAINTEXT") }, { rk_lit("sasl.mechanism"), rk_str_of(mechanism) },
		{ rk_lit("sasl.jaas.config"), rk_str_of(jaas) } };
	struct asker *k = asker();
	struct conf_mirror m;
	struct rk_str why;

	ck_assert(conf_mirror_parse(pairs, mechanism == NULL ? 1 : 4, true, &arena, &m, &why));
	remote = node_remote_new(node, rk_lit("m"), &m, &arena, &why);
	ck_assert_ptr_nonnull(remote);
	rk_arena_free(&arena);
	ck_assert(node_remote_connect(remote, NODE_ANY_BROKER, "test", &link_));
	ask(k);
	return k;
}

static struct kp_head
pending(void)
{
	return request(last(), last()->sends - 1);
}

static void
respond(int16_t key, const void *res)
{
	struct kp_head h = pending();

	ck_assert_int_eq(h.key, key);
	all_left(last());
	answer(last(), key, h.version, h.version, h.correlation_id, res);
}

static void
negotiate(void)
{
	struct kp_api_versions_res_api_keys keys[] = { { .api_key = API_VERSIONS, .max_version = 2 },
		{ .api_key = DESCRIBE_CLUSTER }, { .api_key = KP_SASL_HANDSHAKE, .max_version = 1 },
		{ .api_key = KP_SASL_AUTHENTICATE, .max_version = 1 }, { .api_key = KP_DESCRIBE_MIRRORS }, { .api_key = -5 } };
	struct kp_api_versions_res res;

	kp_defaults(&kp_api_versions_res_d, &res);
	res.api_keys.at = keys;
	res.api_keys.len = rk_countof(keys);
	reach(last());
	respond(API_VERSIONS, &res);
}

static void
authenticate(enum rk_err err, const char *text, int64_t lifetime_ms)
{
	respond(KP_SASL_HANDSHAKE, &(struct kp_sasl_handshake_res){ 0 });
	respond(KP_SASL_AUTHENTICATE, &(struct kp_sasl_authenticate_res){ .error_code = rk_err_wire(err),
	    .error_message = rk_str_of(text), .auth_bytes = rk_str_of(text), .session_lifetime_ms = lifetime_ms });
}

static void
expect_rejected(const char *cause)
{
	ck_assert(last()->closed);
	gone(last(), NULL, false);
	ck_assert(node_link_rejected(link_));
	ck_assert_msg(strstr(node_link_why(link_), cause) != NULL, "%s", node_link_why(link_));
}

static void
learn(struct kp_metadata_res_brokers *brokers, int32_t count)
{
	node_remote_learn(remote, &(struct kp_metadata_res){ .brokers = { .at = brokers, .len = count } });
}

START_TEST(a_source_before_2_4_gets_api_versions_0)
{
	struct asker *k = start(NULL, NULL);

	ck_assert(rk_str_is(pending().client_id, "rookery-mirror-m-7-test"));
	frame(last(), "\0\0\0\0" "\0\43" "\0\0\0\0", 10);
	ck_assert_int_eq(pending().version, 0);
	negotiate();
	describe(last(), 0, pending().correlation_id, "old");
	ck_assert_str_eq(k->cluster, "old");
	ck_assert_int_eq(node_link_version(link_, KP_DESCRIBE_MIRRORS, 0, -1), 0);
	ck_assert_int_eq(node_link_version(link_, KP_SYNC_MIRROR, 0, -1), -1);
}
END_TEST

START_TEST(a_source_that_rejects_version_0_too_is_dropped)
{
	start(NULL, NULL);
	frame(last(), "\0\0\0\0" "\0\43" "\0\0\0\0", 10);
	frame(last(), "\0\0\0\1" "\0\43" "\0\0\0\0", 10);
	ck_assert(last()->closed);
}
END_TEST

START_TEST(any_broker_rotates_through_all_addresses_until_one_works)
{
	struct asker *k = start(NULL, NULL);

	learn(&(struct kp_metadata_res_brokers){ .node_id = 3, .host = rk_lit("c"), .port = 3 }, 1);
	for (int i = 0; i < 4; i++) {
		ck_assert(node_remote_connect(remote, NODE_ANY_BROKER, "test", &link_)); /* a request waits, so it stays */
		ck_assert_int_eq(last()->port, 1 + i % 3);
		gone(last(), "connection refused", true);
		ck_assert_str_eq(node_link_why(link_), "connection refused");
		ck_assert(node_remote_connect(remote, NODE_ANY_BROKER, "test", &link_));
		ask(k);
		ck_assert_uint_eq(node_link_connections(link_), i + 1u);
		pass(1000);
	}
	negotiate();
	ck_assert(node_remote_connect(remote, NODE_ANY_BROKER, "test", &link_));
	ck_assert_str_eq(node_link_address(link_), "b:2");
}
END_TEST

START_TEST(invalid_and_excess_brokers_have_no_address)
{
	enum { INVALID = 4, COUNT = INVALID + NODE_REMOTE_BROKERS + 1 };
	static struct kp_metadata_res_brokers b[COUNT];

	start(NULL, NULL);
	for (int32_t i = 0; i < COUNT; i++)
		b[i] = (struct kp_metadata_res_brokers){ .node_id = COUNT - i, .host = rk_lit("::1"), .port = 9 };
	b[0].host = rk_lit("a\nb");
	b[1].host = rk_arena_print(&arena, "%0256d", 0);
	b[2].host = rk_lit("");
	b[3].port = 65536 + 9;
	learn(b, COUNT);
	learn(NULL, 0);
	for (int32_t i = 0; i < COUNT; i++)
		ck_assert(node_remote_connect(remote, COUNT - i, "test", &link_) == (i >= INVALID && i < COUNT - 1));
	ck_assert_str_eq(node_link_address(link_), "[::1]:9");
}
END_TEST

START_TEST(a_denial_is_not_blamed_on_super_users)
{
	struct asker *k = start(NULL, NULL);

	negotiate();
	respond(DESCRIBE_CLUSTER,
	    &(struct kp_describe_cluster_res){ .error_code = rk_err_wire(RK_CLUSTER_AUTHORIZATION_FAILED) });
	ck_assert_int_eq(k->heard, 1);
	ck_assert_uint_eq(logged, 0);
}
END_TEST

START_TEST(a_timeout_while_connecting_has_a_cause)
{
	start(NULL, NULL);
	pass(5000);
	ck_assert_str_eq(node_link_why(link_), "connection timed out");
}
END_TEST

START_TEST(frames_are_small_until_authentication)
{
	start("PLAIN", MODULE "username=u password=p;");
	negotiate();
	ck_assert_uint_eq(last()->conn.frame_max, 512 << 10);
	authenticate(RK_OK, "", 0);
	ck_assert_uint_eq(last()->conn.frame_max, (48 + 64) << 20);
}
END_TEST

START_TEST(the_nodes_own_credentials_are_no_fallback)
{
	start("PLAIN", MODULE ";");
	negotiate();
	ck_assert_uint_eq(last()->sends, 1);
	expect_rejected("needs username and password");
}
END_TEST

START_TEST(failed_authentications_back_off_across_addresses)
{
	struct asker *k = start("PLAIN", MODULE "username=u password=p;");

	for (uint32_t i = 0; i < 5; i++) {
		negotiate();
		authenticate(RK_SASL_AUTHENTICATION_FAILED, "no\033[2J", 0);
		expect_rejected("PLAIN credentials: \"no?[2J\"");
		ck_assert(node_remote_connect(remote, NODE_ANY_BROKER, "test", &link_));
		ask_for(k, 0, -1, 60000);
		pass(rk_min(1000 << i, 8000) - 1);
		ck_assert_uint_eq(world.conns, i + 1);
		pass(1);
	}
	negotiate();
	authenticate(RK_OK, "", 0);
	ck_assert(!node_link_rejected(link_));
}
END_TEST

START_TEST(a_new_link_does_not_escape_the_backoff)
{
	struct asker *k = start("PLAIN", MODULE "username=u password=p;");

	negotiate();
	authenticate(RK_SASL_AUTHENTICATION_FAILED, "no", 0);
	expect_rejected("credentials");
	node_link_free(link_);
	link_ = node_link_new_remote(remote, "test", "a", 1);
	ask(k);
	pass(999);
	ck_assert_uint_eq(world.conns, 1);
	pass(1);
	ck_assert_uint_eq(world.conns, 2);
}
END_TEST

START_TEST(excessive_scram_iterations_are_refused)
{
	start("SCRAM-SHA-256", MODULE "username=u password=p;");
	negotiate();
	authenticate(RK_OK, "r=AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA,s=AAAA,i=2000000000", 0);
	expect_rejected("SCRAM iterations");
}
END_TEST

START_TEST(extreme_session_lifetimes_cause_no_reauthentication_loop)
{
	start("PLAIN", MODULE "username=u password=p;");
	negotiate();
	authenticate(RK_OK, "", 1);
	describe(last(), 0, pending().correlation_id, "c");
	pass(1000);
	ck_assert_int_eq(pending().key, DESCRIBE_CLUSTER);
	pass(100);
	pass(30000); /* it may queue behind slow fetches */
	authenticate(RK_OK, "", INT64_MAX);
	pass(INT32_MAX);
	ck_assert_uint_eq(last()->sends, last()->left);
}
END_TEST

int
main(void)
{
	const TTest *const all[] = { a_source_before_2_4_gets_api_versions_0, a_source_that_rejects_version_0_too_is_dropped,
		any_broker_rotates_through_all_addresses_until_one_works, invalid_and_excess_brokers_have_no_address,
		a_denial_is_not_blamed_on_super_users, a_timeout_while_connecting_has_a_cause,
		frames_are_small_until_authentication, the_nodes_own_credentials_are_no_fallback,
		failed_authentications_back_off_across_addresses, excessive_scram_iterations_are_refused,
		extreme_session_lifetimes_cause_no_reauthentication_loop, a_new_link_does_not_escape_the_backoff };

	return claims("remote", all, rk_countof(all), setup, teardown);
}
