/* t_acls.c - claims about how ACLs are told, and what is answered where nobody keeps them. */
#include "protocol/desc.h"
#include "protocol/gen/create_acls.h"
#include "protocol/gen/delete_acls.h"
#include "protocol/gen/describe_acls.h"
#include "protocol/gen/keys.h"
#include "src/access/acl.h"
#include "src/api/handlers.h"
#include "tests/meta/meta_help.h"

static struct api_shared shared;
static struct api_call call;
static struct kp_describe_acls_req ask;
static struct kp_describe_acls_res told;

static void
start(void)
{
	t_start();
	t_bootstrap();
	shared = (struct api_shared){ .image = t_image, .book = access_book_new(RK_STR_NULL, false) };
	call = (struct api_call){ .shared = &shared, .api = kp_api(KP_DESCRIBE_ACLS), .head = { .key = KP_DESCRIBE_ACLS,
		.version = 3 }, .req = &ask, .res = &told };
	rk_arena_init(&call.arena, 1u << 20);
	ask = (struct kp_describe_acls_req){ 1, RK_STR_NULL, 1, RK_STR_NULL, RK_STR_NULL, 1, 1, rk_lit("") };
	kp_defaults(&kp_describe_acls_res_d, &told);
}

static void
stop(void)
{
	rk_arena_free(&call.arena);
	access_book_free(shared.book);
	t_stop();
}

static void
describe(void)
{
	meta_view_begin(t_image, &call.view);
	ck_assert_int_eq(api_describe_acls(&call, &ask, &told), API_NOW);
	meta_view_end(&call.view);
}

START_TEST(acls_of_one_resource_stand_together)
{
	static const char *const names[] = { "b", "a", "b", "a", "b" };

	t_begin();
	for (uint8_t i = 0; i < 5; i++) {
		struct kp_access_control_entry_record r = { { { (uint8_t)(i + 1) } }, ACCESS_TOPIC, rk_str_of(names[i]),
			ACCESS_LITERAL, rk_lit("User:a"), rk_lit("*"), (int8_t)(8 - i), ACCESS_ALLOW };
		meta_plan_add(&t_plan, KP_ACCESS_CONTROL_ENTRY_RECORD, &r);
	}
	t_commit();
	describe();
	ck_assert_int_eq(told.error_code, 0);
	ck_assert_int_eq(told.resources.len, 2);
	ck_assert(rk_str_is(told.resources.at[0].resource_name, "a") && told.resources.at[0].acls.len == 2);
	ck_assert(rk_str_is(told.resources.at[1].resource_name, "b") && told.resources.at[1].acls.len == 3);
	ck_assert_int_eq(told.resources.at[1].acls.at[0].operation, 4);
	ck_assert_int_eq(told.resources.at[1].acls.at[2].operation, 8);
	ask.operation = ACCESS_WRITE;
	describe();
	ck_assert(told.resources.len == 1 && told.resources.at[0].acls.len == 1);
}
END_TEST

/* Kafka's words; they differ between what a broker and what the controller answers. */
START_TEST(without_an_authorizer_there_are_no_acls)
{
	struct kp_delete_acls_req_filters f = { 1, RK_STR_NULL, 1, RK_STR_NULL, RK_STR_NULL, 1, 1 };
	struct kp_delete_acls_req q = { .filters = { &f, 1 } };
	struct kp_delete_acls_res r = { 0 };

	access_book_free(shared.book);
	shared.book = NULL;
	describe();
	ck_assert_int_eq(told.error_code, rk_err_wire(RK_SECURITY_DISABLED));
	ck_assert(rk_str_is(told.error_message, "No Authorizer is configured on the broker"));
	call.head.key = KP_DELETE_ACLS;
	call.api = kp_api(KP_DELETE_ACLS);
	call.req = &q;
	call.res = &r;
	t_begin();
	call.plan = &t_plan;
	ck_assert_int_eq(api_delete_acls(&call, &q, &r), API_NOW);
	ck_assert_int_eq(r.filter_results.len, 1);
	ck_assert_int_eq(r.filter_results.at[0].error_code, rk_err_wire(RK_SECURITY_DISABLED));
	ck_assert(rk_str_is(r.filter_results.at[0].error_message, "No Authorizer is configured."));
	meta_plan_abort(&t_plan);
}
END_TEST

START_TEST(what_says_unknown_is_not_answered)
{
	struct kp_create_acls_req_creations w[2] = { { 2, rk_lit("t"), 3, rk_lit("User:a"), rk_lit("*"), 3, 3 },
		{ 2, rk_lit("t"), 3, rk_lit("User:a"), rk_lit("*"), 3, 3 } };
	struct kp_create_acls_req q = { .creations = { w, 2 } };

	ck_assert(!api_senseless(&call));
	ask.pattern_type_filter = 0;
	ck_assert(api_senseless(&call));
	call.head.key = KP_CREATE_ACLS;
	call.req = &q;
	ck_assert(!api_senseless(&call));
	w[1].operation = 0;
	ck_assert(api_senseless(&call));
	call.head.key = KP_METADATA;
	ck_assert(!api_senseless(&call));
}
END_TEST

int
main(void)
{
	Suite *s = suite_create("api_acls");
	TCase *c = tcase_create("api_acls");
	tcase_add_checked_fixture(c, start, stop);
	tcase_add_test(c, acls_of_one_resource_stand_together);
	tcase_add_test(c, without_an_authorizer_there_are_no_acls);
	tcase_add_test(c, what_says_unknown_is_not_answered);
	suite_add_tcase(s, c);
	SRunner *r = srunner_create(s);
	srunner_run_all(r, CK_NORMAL);
	int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed != 0;
}
