/* t_tokens.c - who gets delegation tokens made, and who sees which; the answers are those of Kafka 4.4. */
#include "protocol/desc.h"
#include "protocol/gen/create_delegation_token.h"
#include "protocol/gen/describe_delegation_token.h"
#include "protocol/gen/expire_delegation_token.h"
#include "protocol/gen/keys.h"
#include "protocol/gen/renew_delegation_token.h"
#include "src/access/acl.h"
#include "src/api/handlers.h"
#include "src/meta/revoke.h"
#include "tests/meta/meta_help.h"
#include "tests/claim.h"

static struct api_shared shared;
static struct api_call call;
static struct kp_create_delegation_token_res made;
static struct kp_describe_delegation_token_res told;

static void
start(void)
{
	t_start();
	t_bootstrap();
	t_conf->delegation_token_secret_key = "secret";
	shared = (struct api_shared){ .book = access_book_new(RK_STR_NULL, false), .conf = t_conf };
	access_book_ready(shared.book);
	call = (struct api_call){ .shared = &shared };
	rk_arena_init(&call.arena, 1u << 20);
}

static void
stop(void)
{
	access_who_drop(call.who);
	rk_arena_free(&call.arena);
	access_book_free(shared.book);
	t_conf->delegation_token_secret_key = NULL;
	t_stop();
}

static void
as(const char *principal)
{
	access_who_drop(call.who);
	call.who = access_who_new(rk_str_of(principal), rk_lit("127.0.0.1:1"));
}

static void
add_acl(uint8_t permission, int op, enum access_kind kind, struct rk_str name, const char *principal)
{
	static uint8_t id;
	struct access_acl a = { .id = { { ++id } }, .kind = (uint8_t)kind, .pattern = ACCESS_LITERAL, .op = (uint8_t)op,
		.permission = permission, .name = name, .principal = rk_str_of(principal), .host = rk_lit("*") };

	ck_assert_int_eq(access_book_add(shared.book, &a), RK_OK);
}
#define allow(...) add_acl(ACCESS_ALLOW, __VA_ARGS__)
#define deny(...) add_acl(ACCESS_DENY, __VA_ARGS__)

/* Null texts are allowed. */
static int
make(struct rk_str type, struct rk_str name, const char *renewer_type)
{
	struct kp_create_delegation_token_req_renewers r = { rk_str_of(renewer_type), rk_lit("r") };
	struct kp_create_delegation_token_req q = { type, name, { &r, 1 }, -1 };

	call.api = kp_api(KP_CREATE_DELEGATION_TOKEN);
	call.head = (struct kp_head){ .key = KP_CREATE_DELEGATION_TOKEN, .version = 3 };
	kp_defaults(&kp_create_delegation_token_res_d, &made);
	t_begin();
	call.plan = &t_plan;
	ck_assert_int_eq(api_create_delegation_token(&call, &q, &made), API_NOW);
	made.token_id = rk_arena_str(&call.arena, made.token_id);
	if (made.error_code == 0)
		t_commit();
	else
		meta_plan_abort(&t_plan);
	ck_assert_int_eq(made.error_code == 0, made.issue_timestamp_ms > 0);
	return made.error_code;
}

static int32_t
seen(int32_t owners)
{
	struct kp_describe_delegation_token_req_owners zed = { rk_lit("User"), rk_lit("zed") };
	struct kp_describe_delegation_token_req q = { { &zed, owners } };

	call.api = kp_api(KP_DESCRIBE_DELEGATION_TOKEN);
	call.head = (struct kp_head){ .key = KP_DESCRIBE_DELEGATION_TOKEN, .version = 3 };
	kp_defaults(&kp_describe_delegation_token_res_d, &told);
	meta_view_begin(t_image, &call.view);
	ck_assert_int_eq(api_describe_delegation_token(&call, &q, &told), API_NOW);
	meta_view_end(&call.view);
	return told.error_code == 0 ? told.tokens.len : -told.error_code;
}

START_TEST(a_token_for_somebody_else_takes_a_right)
{
	as("User:alice");
	ck_assert_int_eq(make(RK_STR_NULL, RK_STR_NULL, "User"), 0);
	ck_assert(rk_str_is(made.principal_name, "alice") && rk_str_is(made.token_requester_principal_name, "alice"));
	ck_assert_int_eq(make(rk_lit("User"), rk_lit("alice"), "User"), 0);
	ck_assert_int_eq(make(rk_lit("User"), rk_lit("zed"), "User"), 65);
	ck_assert(rk_str_is(made.principal_name, "zed") && made.max_timestamp_ms == -1);
	allow(ACCESS_CREATE_TOKENS, ACCESS_USER, rk_lit("User:zed"), "User:alice");
	ck_assert_int_eq(make(rk_lit("User"), rk_lit("zed"), "User"), 0);
	ck_assert_int_eq(make(rk_lit("Group"), rk_lit("zed"), "User"), 65);
	ck_assert_int_eq(make(RK_STR_NULL, RK_STR_NULL, "Group"), 67);
	ck_assert_int_eq(make(RK_STR_NULL, rk_lit("alice"), "User"), -1);
	ck_assert(rk_str_is(made.principal_name, "ANONYMOUS"));
}
END_TEST

/* Both parts of a name fit on the wire, and together they do not: no record could hold them. */
START_TEST(names_and_lists_that_no_record_holds_are_refused)
{
	struct kp_create_delegation_token_req q = { .max_lifetime_ms = -1 };
	static struct kp_create_delegation_token_req_renewers many[1002];
	char *text = rk_arena_raw(&call.arena, INT16_MAX);

	memset(text, 'x', INT16_MAX);
	struct rk_str longest = { text, INT16_MAX };
	as("User:alice");
	allow(ACCESS_CREATE_TOKENS, ACCESS_USER, rk_lit("*"), "User:alice");
	ck_assert_int_eq(make(rk_lit("a:"), longest, "User"), -1);
	ck_assert_int_eq(make(rk_lit("User"), (struct rk_str){ text, INT16_MAX - 5 }, "User"), 0);
	for (int i = 0; i < 1002; i++)
		many[i] = (struct kp_create_delegation_token_req_renewers){ rk_lit("User"), i == 0 ? longest : rk_lit("r") };
	call.api = kp_api(KP_CREATE_DELEGATION_TOKEN);
	for (q.renewers.len = 1; q.renewers.len <= 1001; q.renewers.len += 1000) {
		q.renewers.at = q.renewers.len == 1 ? many : many + 1; /* too long a name; too many of them */
		kp_defaults(&kp_create_delegation_token_res_d, &made);
		ck_assert_int_eq(api_create_delegation_token(&call, &q, &made), API_NOW);
		ck_assert_int_eq(made.error_code, 42);
	}
	for (int i = 0; i < 3; i++)
		many[i].principal_name = (struct rk_str){ text, 8000 };
	for (q.renewers.at = many, q.renewers.len = 2; q.renewers.len <= 3; q.renewers.len++) {
		kp_defaults(&kp_create_delegation_token_res_d, &made);
		t_begin();
		ck_assert_int_eq(api_create_delegation_token(&call, &q, &made), API_NOW);
		meta_plan_abort(&t_plan);
		ck_assert_int_eq(made.error_code, q.renewers.len == 2 ? 0 : 42); /* together too long */
	}
}
END_TEST

START_TEST(who_has_not_logged_in_or_did_by_a_token_gets_none)
{
	struct kp_create_delegation_token_req q = { .max_lifetime_ms = -1 };

	as("User:ANONYMOUS");
	ck_assert_int_eq(make(RK_STR_NULL, RK_STR_NULL, "User"), 64);
	ck_assert_int_eq(seen(-1), -64);
	as("User:alice");
	call.who->token = true;
	ck_assert_int_eq(make(RK_STR_NULL, RK_STR_NULL, "User"), 64);
	ck_assert_int_eq(seen(-1), -64);
	ck_assert(!api_token_barred(&call)); /* it is no change */
	call.head.key = KP_CREATE_DELEGATION_TOKEN;
	call.req = &q;
	call.res = &made;
	made.error_code = 0;
	ck_assert(api_token_barred(&call) && made.error_code == 64);
	call.who->token = false;
	ck_assert(!api_token_barred(&call));
}
END_TEST

START_TEST(tokens_are_seen_by_those_whom_they_concern_and_those_who_may)
{
	as("User:alice");
	allow(ACCESS_CREATE_TOKENS, ACCESS_USER, rk_lit("User:zed"), "User:alice");
	ck_assert_int_eq(make(rk_lit("User"), rk_lit("zed"), "User"), 0);
	struct rk_str one = made.token_id;
	ck_assert_int_eq(make(rk_lit("User"), rk_lit("zed"), "User"), 0);
	ck_assert_int_eq(make(RK_STR_NULL, RK_STR_NULL, "User"), 0);
	ck_assert_int_eq(seen(-1), 3);
	ck_assert_int_eq(seen(1), 2);
	ck_assert_int_eq(seen(0), 0);
	as("User:zed");
	ck_assert_int_eq(seen(-1), 2);
	ck_assert_int_eq(told.tokens.at[0].hmac.len, 64);
	ck_assert(told.tokens.at[0].renewers.len == 1 && rk_str_is(told.tokens.at[0].renewers.at[0].principal_name, "r"));
	as("User:r");
	ck_assert_int_eq(seen(-1), 3);
	as("User:dave");
	ck_assert_int_eq(seen(-1), 0);
	allow(ACCESS_DESCRIBE, ACCESS_DELEGATION_TOKEN, one, "User:dave");
	ck_assert_int_eq(seen(-1), 1);
	allow(ACCESS_DESCRIBE_TOKENS, ACCESS_USER, rk_lit("User:zed"), "User:dave");
	ck_assert_int_eq(seen(-1), 2);
	t_conf->delegation_token_secret_key = NULL;
	ck_assert_int_eq(seen(-1), -61);
}
END_TEST

/* A million bytes are not enough for what all of these take. */
START_TEST(who_sees_one_token_among_many_needs_memory_for_one)
{
	struct kp_create_delegation_token_req q = { .max_lifetime_ms = -1 };

	as("User:alice");
	ck_assert_int_eq(make(RK_STR_NULL, RK_STR_NULL, "User"), 0);
	t_begin();
	for (int i = 0; i < 10000; i++) {
		kp_defaults(&kp_create_delegation_token_res_d, &made);
		meta_create_token(&t_plan, rk_lit("User:zed"), rk_lit("User:zed"), &q, &made);
		ck_assert_int_eq(made.error_code, 0);
	}
	t_commit();
	ck_assert_int_eq(seen(-1), 1);
	ck_assert(!call.arena.over);
	as("User:zed");
	(void)seen(-1);
	ck_assert(call.arena.over); /* the answer is not sent, and the log says why */
	rk_arena_free(&call.arena);
	rk_arena_init(&call.arena, 64u << 20);
	ck_assert_int_eq(seen(-1), 10000);
	for (int32_t i = 0; i < told.tokens.len; i++)
		ck_assert(rk_str_is(told.tokens.at[i].principal_name, "zed") && told.tokens.at[i].hmac.len == 64);
}
END_TEST

/* The number of removed tokens, or the negated error code. */
static int64_t
revoke_alice(void)
{
	struct kp_expire_delegation_token_req q = { rk_lit(META_REVOKE_PREFIX "User:alice"), -1 };
	struct kp_expire_delegation_token_res r = { 0 };

	call.api = kp_api(KP_EXPIRE_DELEGATION_TOKEN);
	call.head = (struct kp_head){ .key = KP_EXPIRE_DELEGATION_TOKEN, .version = 2 };
	call.req = &q;
	ck_assert(!api_token_barred(&call));
	t_begin();
	call.plan = &t_plan;
	ck_assert_int_eq(api_expire_delegation_token(&call, &q, &r), API_NOW);
	if (r.expiry_timestamp_ms > 0)
		t_commit();
	else
		meta_plan_abort(&t_plan);
	return r.error_code == 0 ? r.expiry_timestamp_ms : -r.error_code;
}

START_TEST(an_administrator_revokes_the_tokens_that_a_user_owns_or_requested)
{
	allow(ACCESS_CREATE_TOKENS, ACCESS_USER, rk_lit("User:zed"), "User:alice");
	as("User:alice");
	ck_assert_int_eq(make(RK_STR_NULL, RK_STR_NULL, "User"), 0);
	ck_assert_int_eq(make(rk_lit("User"), rk_lit("zed"), "User"), 0);
	as("User:alice2");
	ck_assert_int_eq(make(RK_STR_NULL, RK_STR_NULL, "User"), 0);
	ck_assert_int_eq(revoke_alice(), -31);
	allow(ACCESS_ALTER, ACCESS_CLUSTER, rk_lit("kafka-cluster"), "User:ANONYMOUS");
	as("User:ANONYMOUS");
	ck_assert_int_eq(revoke_alice(), 2);
	ck_assert_int_eq(revoke_alice(), 0);
	as("User:r");
	ck_assert_int_eq(seen(-1), 1);
	ck_assert(rk_str_is(told.tokens.at[0].principal_name, "alice2"));
}
END_TEST

START_TEST(an_owner_of_another_type_counts_as_the_user_of_that_name)
{
	allow(ACCESS_ALL, ACCESS_USER, rk_lit("*"), "User:*");
	deny(ACCESS_ALL, ACCESS_USER, rk_lit("User:alice"), "User:bob");
	as("User:ops");
	ck_assert_int_eq(make(rk_lit("X"), rk_lit("alice"), "User"), 0);
	ck_assert(rk_str_is(made.principal_type, "X"));
	as("User:bob");
	ck_assert_int_eq(make(rk_lit("X"), rk_lit("alice"), "User"), 65);
	ck_assert_int_eq(seen(-1), 0);
	as("User:carol");
	ck_assert_int_eq(seen(-1), 1);
	allow(ACCESS_ALTER, ACCESS_CLUSTER, rk_lit("kafka-cluster"), "User:carol");
	ck_assert_int_eq(revoke_alice(), 1);
}
END_TEST

START_TEST(a_deny_for_a_claimed_group_leaves_only_the_right_to_end_tokens)
{
	struct kp_renew_delegation_token_res renewed = { 0 };
	struct kp_expire_delegation_token_res expired = { 0 };

	access_book_set_directory(shared.book, access_directory_new());
	allow(ACCESS_ALL, ACCESS_USER, rk_lit("*"), "User:alice");
	call.who = access_who_with_groups(rk_lit("User:alice"), rk_lit("127.0.0.1:1"), rk_lit("Group:g\0"));
	ck_assert_int_eq(make(RK_STR_NULL, RK_STR_NULL, "User"), 0);
	ck_assert_int_eq(seen(-1), 1);
	struct rk_str hmac = told.tokens.at[0].hmac;
	deny(ACCESS_READ, ACCESS_TOPIC, rk_lit("t"), "Group:g");
	ck_assert_int_eq(make(rk_lit("X"), rk_lit("alice"), "User"), 65);
	ck_assert_int_eq(make(rk_lit("User"), rk_lit("zed"), "User"), 65);
	ck_assert_int_eq(seen(-1), 0);
	t_begin();
	api_renew_delegation_token(&call, &(struct kp_renew_delegation_token_req){ hmac, -1 }, &renewed);
	ck_assert_int_eq(renewed.error_code, 65);
	api_expire_delegation_token(&call, &(struct kp_expire_delegation_token_req){ hmac, INT32_MAX }, &expired);
	ck_assert_int_eq(expired.error_code, 65);
	api_expire_delegation_token(&call, &(struct kp_expire_delegation_token_req){ hmac, -1 }, &expired);
	ck_assert_int_eq(expired.error_code, 0);
	t_commit();
}
END_TEST

int
main(void)
{
	const TTest *const all[] = { a_token_for_somebody_else_takes_a_right,
		names_and_lists_that_no_record_holds_are_refused,
		who_has_not_logged_in_or_did_by_a_token_gets_none,
		tokens_are_seen_by_those_whom_they_concern_and_those_who_may,
		who_sees_one_token_among_many_needs_memory_for_one,
		an_owner_of_another_type_counts_as_the_user_of_that_name,
		a_deny_for_a_claimed_group_leaves_only_the_right_to_end_tokens,
		an_administrator_revokes_the_tokens_that_a_user_owns_or_requested };

	return claims("api_tokens", all, rk_countof(all), start, stop);
}
