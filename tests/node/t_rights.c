/* t_rights.c - what AlterConfigs allows a principal who is not a super user, on a whole node.
 *
 * Each test runs over three routes: the broker's listener, the controller's listener, and an Envelope from a broker. */
#include "protocol/gen/alter_client_quotas.h"
#include "protocol/gen/alter_configs.h"
#include "protocol/gen/envelope.h"
#include "protocol/gen/incremental_alter_configs.h"
#include "protocol/gen/keys.h"
#include "src/access/acl.h"
#include "src/meta/own_configs.h"
#include "src/node/controller/controller.h"
#include "src/node/inside.h"
#include "tests/claim.h"
#include "tests/sim/world/one.h"

#define JWKS "listener.name.plaintext.oauthbearer.sasl.oauthbearer.jwks.endpoint.url"
#define JAAS "listener.name.plaintext.plain.sasl.jaas.config"
#define DEAD "errors.deadletterqueue.topic.name"

enum { TOPIC = 2, BROKER = 4, GROUP = 32 };
enum { SET, DELETE, APPEND, SUBTRACT };
enum { TOPIC_DENIED = 29, CLUSTER_DENIED = 31, INVALID_REQUEST = 42 };
enum route { TO_BROKER, TO_CONTROLLER, IN_ENVELOPE, ROUTES };

static struct access_book *book;
static enum route route;
static bool validate_only;

static void
ignore(void *arg, enum rk_level level, const char *line)
{
	(void)arg;
	(void)level;
	(void)line;
}

/* The principal that asks. In an Envelope the connection's own principal is a super user, as a broker's is. */
static const char *
asker(void)
{
	return route == IN_ENVELOPE ? "User:ops" : "User:ANONYMOUS";
}

static void
allow(enum access_op op, enum access_kind kind, const char *name)
{
	static uint8_t count;
	uint8_t id = ++count;
	const struct access_acl a = { .id = { { id } }, .kind = (uint8_t)kind, .pattern = ACCESS_LITERAL, .op = (uint8_t)op,
		.permission = ACCESS_ALLOW, .name = rk_str_of(name), .principal = rk_str_of(asker()), .host = rk_lit("*") };

	ck_assert_int_eq(access_book_add(book, &a), RK_OK);
}

static void
become(bool super_user)
{
	struct access_book *old = book;

	book = access_book_new(rk_str_of(super_user ? "User:ANONYMOUS;User:ops" : route == IN_ENVELOPE ? "User:ANONYMOUS"
	    : "User:admin"), false);
	access_book_ready(book);
	one_book(book);
	access_book_free(old);
	allow(ACCESS_ALTER_CONFIGS, ACCESS_CLUSTER, "kafka-cluster");
	allow(ACCESS_ALTER_CONFIGS, ACCESS_GROUP, "g");
}

static void
setup(void)
{
	one_start(ignore);
}

static void
teardown(void)
{
	one_book(NULL);
	one_stop();
	access_book_free(book);
	book = NULL;
}

static const void *
ask(int16_t key, const void *req)
{
	const struct kp_api *api = kp_api(key);
	const struct kp_head head = { .key = key, .version = 0, .client_id = rk_lit("t") };
	struct kp_envelope_req envelope;
	struct rk_out out;

	if (route != IN_ENVELOPE)
		return one_ask(route == TO_BROKER ? ONE_BROKER : ONE_CONTROLLER, key, 0, req);
	struct access_who *who = access_who_new(rk_str_of(asker()), rk_lit("127.0.0.1:1"));
	rk_out_init(&out, one_arena());
	kp_head_write(&head, &out);
	kp_write(api->req, 0, req, &out);
	node_forward_pack(&envelope, rk_out_flat(&out, one_arena()), who, one_arena());
	const struct kp_envelope_res *r = one_ask(ONE_CONTROLLER, KP_ENVELOPE, 0, &envelope);
	access_who_drop(who);
	ck_assert(r != NULL && r->error_code == 0);
	void *res = rk_arena_get(one_arena(), 1, kp_desc_size(api->res));
	ck_assert_int_eq(kp_read(api->res, 0, r->response_data.at + 4, (size_t)r->response_data.len - 4, one_arena(), res,
	    NULL), RK_OK);
	return res;
}

/* IncrementalAlterConfigs; the error code. */
static int
change(int8_t type, const char *resource, int8_t op, const char *key, const char *value)
{
	struct kp_incremental_alter_configs_req_resources_configs c = { rk_str_of(key), op, rk_str_of(value) };
	struct kp_incremental_alter_configs_req_resources r = { type, rk_str_of(resource), { &c, 1 } };
	const struct kp_incremental_alter_configs_req q = { { &r, 1 }, validate_only };
	const struct kp_incremental_alter_configs_res *res = ask(KP_INCREMENTAL_ALTER_CONFIGS, &q);

	ck_assert(res != NULL && res->responses.len == 1);
	return res->responses.at[0].error_code;
}

/* AlterConfigs with one config, or none if key is NULL. */
static int
replace(int8_t type, const char *resource, const char *key, const char *value)
{
	struct kp_alter_configs_req_resources_configs c = { rk_str_of(key), rk_str_of(value) };
	struct kp_alter_configs_req_resources r = { type, rk_str_of(resource), { &c, key != NULL } };
	const struct kp_alter_configs_req q = { { &r, 1 }, validate_only };
	const struct kp_alter_configs_res *res = ask(KP_ALTER_CONFIGS, &q);

	ck_assert(res != NULL && res->responses.len == 1);
	return res->responses.at[0].error_code;
}

START_TEST(security_configs_need_a_super_user)
{
	static const char *const refused[][2] = { { JWKS, "file:///keys" }, { JAAS, "m required user_admin=\"mine\";" },
		{ "listener.name.plaintext.sasl.enabled.mechanisms", "PLAIN" }, { "sasl.enabled.mechanisms", "PLAIN" },
		{ "listener.name.plaintext.ssl.truststore.location", "/ca" }, { "ssl.client.auth", "none" },
		{ "listener.name.plaintext.ssl.principal.mapping.rules", "RULE:.*/admin/" }, { "super.users", "User:ops" },
		{ "allow.everyone.if.no.acl.found", "true" }, { "config.providers", "file" },
		{ "config.providers.file.param.allowed.paths", "/" }, { "unknown.key", "1" } };

	for (route = 0; route < ROUTES; route++) {
		become(false);
		uint64_t before = one_state();
		for (size_t i = 0; i < 4 * rk_countof(refused); i++) {
			const char *key = refused[i / 4][0], *value = refused[i / 4][1], *broker = (i & 1) != 0 ? "1" : "";
			validate_only = (i & 2) != 0;
			for (int8_t op = SET; op <= SUBTRACT; op++)
				ck_assert_msg(change(BROKER, broker, op, key, value) == CLUSTER_DENIED, "%s, operation %d", key, op);
			ck_assert_msg(replace(BROKER, broker, key, value) == CLUSTER_DENIED, "%s", key);
			ck_assert(one_said("Only a super user") && one_said(key));
		}
		validate_only = false;
		ck_assert_int_eq(change(BROKER, "1", SET, "errors.deadletterqueue.topic.name.prefix", "${env:A}"), CLUSTER_DENIED);
		ck_assert(one_state() == before);
		ck_assert_int_eq(change(BROKER, "", SET, "log.retention.ms", "100000"), 0);
		ck_assert_int_eq(change(BROKER, "1", APPEND, "log.cleanup.policy", "compact"), 0);
		ck_assert_str_eq(conf_text(one_node()->conf, "log.cleanup.policy"), "delete,compact");
		ck_assert_int_eq(change(BROKER, "1", SET, "listener.name.plaintext.max.connections", "100"), 0);
		become(true);
		ck_assert_int_eq(change(BROKER, "1", SET, JWKS, "file:///keys"), 0);
		ck_assert_int_eq(replace(BROKER, "1", NULL, NULL), 0);
	}
}
END_TEST

START_TEST(omitting_a_security_config_is_deleting_it)
{
	for (route = 0; route < ROUTES; route++) {
		become(true);
		ck_assert_int_eq(replace(BROKER, "1", JWKS, "file:///keys"), 0);
		become(false);
		ck_assert_int_eq(replace(BROKER, "1", NULL, NULL), CLUSTER_DENIED);
		ck_assert_int_eq(replace(BROKER, "1", "log.retention.ms", "100000"), CLUSTER_DENIED);
		ck_assert(one_said("which this request omits"));
		ck_assert_int_eq(replace(BROKER, "1", JWKS, "file:///keys"), 0);
		ck_assert_str_eq(conf_text(one_node()->conf, JWKS), "file:///keys");
		become(true);
		ck_assert_int_eq(replace(BROKER, "1", JAAS, "m required;"), 0);
		become(false);
		ck_assert_int_eq(replace(BROKER, "1", JAAS, "m required;"), CLUSTER_DENIED); /* a right guess is not confirmed */
	}
}
END_TEST

START_TEST(providers_and_super_users_come_from_the_file_only)
{
	static const char *const keys[] = { "config.providers", "config.providers.file.param.allowed.paths", "super.users" };

	for (route = 0; route < ROUTES; route++) {
		become(true);
		for (size_t i = 0; i < rk_countof(keys); i++) {
			ck_assert_int_eq(change(BROKER, "", SET, keys[i], "x"), INVALID_REQUEST);
			ck_assert_int_eq(change(BROKER, "1", APPEND, keys[i], "x"), INVALID_REQUEST);
			ck_assert_int_eq(replace(BROKER, "1", keys[i], "x"), INVALID_REQUEST);
			ck_assert(one_said("server.properties"));
			ck_assert_int_eq(change(BROKER, "", DELETE, keys[i], NULL), 0);
		}
	}
}
END_TEST

START_TEST(a_dead_letter_topic_needs_write)
{
	for (route = 0; route < ROUTES; route++) {
		become(false);
		ck_assert_int_eq(change(GROUP, "g", SET, DEAD, "dlq.other"), TOPIC_DENIED);
		ck_assert(one_said("dlq.other requires Write"));
		ck_assert_int_eq(replace(GROUP, "g", DEAD, "dlq.other"), TOPIC_DENIED);
		allow(ACCESS_WRITE, ACCESS_TOPIC, " dlq.other");
		ck_assert_int_eq(change(GROUP, "g", SET, DEAD, " dlq.other"), TOPIC_DENIED);
		allow(ACCESS_WRITE, ACCESS_TOPIC, "dlq.own");
		ck_assert_int_eq(change(GROUP, "g", SET, DEAD, "dlq.own"), 0);
		become(false);
		ck_assert_int_eq(change(GROUP, "g", SET, "errors.deadletterqueue.copy.record.enable", "true"), TOPIC_DENIED);
		ck_assert_int_eq(change(GROUP, "g", SET, "share.auto.offset.reset", "earliest"), 0);
		ck_assert_int_eq(replace(GROUP, "g", DEAD, "dlq.own"), 0);
		ck_assert_int_eq(change(GROUP, "g", SET, DEAD, ""), 0);
		ck_assert_int_eq(change(GROUP, "g", DELETE, DEAD, NULL), 0);
	}
}
END_TEST

START_TEST(the_records_that_carry_own_configs_are_out_of_reach)
{
	struct kp_alter_client_quotas_req_entries_entity user = { rk_lit("user"),
		rk_lit(META_CARRIER_PREFIX "group:share.delivery.delay.ms:g") };
	struct kp_alter_client_quotas_req_entries_ops op = { .key = rk_lit("controller_mutation_rate"), .value = 9 };
	struct kp_alter_client_quotas_req_entries entry = { { &user, 1 }, { &op, 1 } };
	const struct kp_alter_client_quotas_req q = { { &entry, 1 }, false };

	for (route = 0; route < ROUTES; route++) {
		become(true);
		ck_assert_int_eq(change(GROUP, "g", SET, "share.delivery.delay.ms", "5"), 0);
		uint64_t before = one_state();
		for (int remove = 0; remove < 2; remove++) {
			op.remove = remove == 1;
			const struct kp_alter_client_quotas_res *res = ask(KP_ALTER_CLIENT_QUOTAS, &q);
			ck_assert(res != NULL && res->entries.at[0].error_code == INVALID_REQUEST && one_said("are reserved"));
		}
		ck_assert_int_ne(change(TOPIC, META_WITNESS_TOPIC, DELETE, "write.caching", NULL), 0);
		ck_assert_int_ne(replace(TOPIC, META_WITNESS_TOPIC, NULL, NULL), 0);
		ck_assert(one_state() == before);
	}
}
END_TEST

int
main(void)
{
	const TTest *const all[] = { security_configs_need_a_super_user, omitting_a_security_config_is_deleting_it,
		providers_and_super_users_come_from_the_file_only, a_dead_letter_topic_needs_write,
		the_records_that_carry_own_configs_are_out_of_reach };

	return claims("rights", all, rk_countof(all), setup, teardown);
}
