/* t_fail.c - claims about answers that are one error as a whole, and about who is forwarded. */
#include "protocol/gen/alter_partition.h"
#include "protocol/gen/alter_user_scram_credentials.h"
#include "protocol/gen/create_topics.h"
#include "protocol/gen/delete_topics.h"
#include "protocol/gen/incremental_alter_configs.h"
#include "protocol/gen/keys.h"
#include "protocol/gen/read_share_group_state_summary.h"
#include "protocol/gen/update_features.h"
#include "src/access/acl.h"
#include "src/api/may.h"
#include <check.h>

static struct api_call call;

static void *
asked(int16_t key, int16_t version)
{
	call = (struct api_call){ .api = kp_api(key), .head = { .key = key, .version = version } };
	rk_arena_init(&call.arena, 1u << 20);
	call.req = rk_arena_get(&call.arena, 1, kp_desc_size(call.api->req));
	call.res = rk_arena_get(&call.arena, 1, kp_desc_size(call.api->res));
	kp_defaults(call.api->req, call.req);
	kp_defaults(call.api->res, call.res);
	return call.req;
}

/* What the answer says can be written: nothing in it is missing. */
static void
writes(void)
{
	struct rk_out o;

	rk_out_init(&o, &call.arena);
	kp_write(call.api->res, call.head.version, call.res, &o);
	ck_assert(!o.over);
}

static void
stop(void)
{
	rk_arena_free(&call.arena);
}

START_TEST(each_topic_that_was_to_be_made_carries_the_error)
{
	struct kp_create_topics_req *q = asked(KP_CREATE_TOPICS, 7);
	struct kp_create_topics_res *a = call.res;
	struct kp_create_topics_req_topics t[2] = { { .name = rk_lit("a") }, { .name = rk_lit("b") } };

	q->topics.at = t;
	q->topics.len = 2;
	api_fail(&call, RK_NOT_CONTROLLER, rk_lit("elsewhere"));
	ck_assert_int_eq(a->topics.len, 2);
	ck_assert(rk_str_is(a->topics.at[1].name, "b"));
	ck_assert_int_eq(a->topics.at[1].error_code, 41);
	ck_assert(rk_str_is(a->topics.at[1].error_message, "elsewhere"));
	ck_assert(api_failed(KP_CREATE_TOPICS, a, RK_NOT_CONTROLLER));
	ck_assert(!api_failed(KP_CREATE_TOPICS, a, RK_REQUEST_TIMED_OUT));
	writes();
}
END_TEST

START_TEST(topics_to_be_deleted_are_named_in_two_ways)
{
	struct kp_delete_topics_req *q = asked(KP_DELETE_TOPICS, 4);
	struct kp_delete_topics_res *a = call.res;
	struct rk_str name = rk_lit("old");

	q->topic_names.at = &name;
	q->topic_names.len = 1;
	api_fail(&call, RK_REQUEST_TIMED_OUT, RK_STR_NULL);
	ck_assert_int_eq(a->responses.len, 1);
	ck_assert(rk_str_is(a->responses.at[0].name, "old"));
	ck_assert_int_eq(a->responses.at[0].error_code, 7);
	writes();
	stop();

	struct kp_delete_topics_req_topics t = { .name = RK_STR_NULL, .topic_id = { { 5 } } };
	q = asked(KP_DELETE_TOPICS, 6);
	a = call.res;
	q->topics.at = &t;
	q->topics.len = 1;
	api_fail(&call, RK_REQUEST_TIMED_OUT, RK_STR_NULL);
	ck_assert_int_eq(a->responses.len, 1);
	ck_assert_int_lt(a->responses.at[0].name.len, 0);
	ck_assert_int_eq(a->responses.at[0].topic_id.id[0], 5);
	ck_assert(rk_str_is(a->responses.at[0].error_message, rk_err_text(RK_REQUEST_TIMED_OUT)));
	writes();
}
END_TEST

START_TEST(each_resource_carries_the_error)
{
	struct kp_incremental_alter_configs_req *q = asked(KP_INCREMENTAL_ALTER_CONFIGS, 1);
	struct kp_incremental_alter_configs_res *a = call.res;
	struct kp_incremental_alter_configs_req_resources r = { .resource_type = 2, .resource_name = rk_lit("a") };

	q->resources.at = &r;
	q->resources.len = 1;
	api_fail(&call, RK_NOT_CONTROLLER, RK_STR_NULL);
	ck_assert_int_eq(a->responses.len, 1);
	ck_assert_int_eq(a->responses.at[0].resource_type, 2);
	ck_assert(rk_str_is(a->responses.at[0].resource_name, "a"));
	ck_assert_int_eq(a->responses.at[0].error_code, 41);
	writes();
}
END_TEST

START_TEST(one_error_says_it_for_all_where_there_is_one)
{
	asked(KP_ALTER_PARTITION, 3);
	struct kp_alter_partition_res *a = call.res;

	api_fail(&call, RK_NOT_CONTROLLER, RK_STR_NULL);
	ck_assert_int_eq(a->error_code, 41);
	ck_assert_int_eq(a->topics.len, 0);
	ck_assert(api_failed(KP_ALTER_PARTITION, a, RK_NOT_CONTROLLER));
	writes();
}
END_TEST

START_TEST(users_of_both_lists_hear_of_it)
{
	asked(KP_ALTER_USER_SCRAM_CREDENTIALS, 0);
	struct kp_alter_user_scram_credentials_req *q = call.req;
	struct kp_alter_user_scram_credentials_res *a = call.res;
	struct kp_alter_user_scram_credentials_req_deletions off = { .name = rk_lit("a") };
	struct kp_alter_user_scram_credentials_req_upsertions up[2] = { { .name = rk_lit("b") }, { .name = rk_lit("c") } };

	q->deletions.at = &off;
	q->deletions.len = 1;
	q->upsertions.at = up;
	q->upsertions.len = 2;
	api_fail(&call, RK_NOT_CONTROLLER, RK_STR_NULL);
	ck_assert_int_eq(a->results.len, 3);
	for (int i = 0; i < 3; i++) {
		ck_assert(a->results.at[i].user.len == 1 && a->results.at[i].user.at[0] == "abc"[i]);
		ck_assert_int_eq(a->results.at[i].error_code, 41);
	}
	writes();
}
END_TEST

START_TEST(who_is_no_broker_hears_so_of_each_share_partition)
{
	struct kp_read_share_group_state_summary_req *q = asked(KP_READ_SHARE_GROUP_STATE_SUMMARY, 1);
	struct kp_read_share_group_state_summary_res *a = call.res;
	struct kp_read_share_group_state_summary_req_topics_partitions p[] = { { 4, 9 }, { 2, 9 } };
	struct kp_read_share_group_state_summary_req_topics t[] = { { { { 1 } }, { p, 0 } }, { { { 2 } }, { p, 2 } } };

	q->topics.at = t;
	q->topics.len = 2;
	api_deny(&call);
	ck_assert(a->results.len == 2 && a->results.at[0].partitions.len == 0 && a->results.at[1].topic_id.id[0] == 2);
	ck_assert_int_eq(a->results.at[1].partitions.len, 2);
	for (int i = 0; i < 2; i++) {
		const struct kp_read_share_group_state_summary_res_results_partitions *o = &a->results.at[1].partitions.at[i];
		ck_assert(o->partition == p[i].partition && o->error_code == 31 && o->leader_epoch == 0);
		ck_assert(rk_str_is(o->error_message, rk_err_text(RK_CLUSTER_AUTHORIZATION_FAILED)));
	}
	writes();
}
END_TEST

/* Whatever the active controller serves can be refused, in every version. */
START_TEST(every_row_for_the_controller_can_be_refused)
{
	for (uint32_t i = 0; i < api_rows_count; i++) {
		const struct api_row *r = &api_rows[i];
		if ((r->where & API_RUNS) != API_CONTROL)
			continue;
		ck_assert_msg(api_refusable(r->key), "API %d", r->key);
		for (int16_t v = r->min; v <= r->max; v++) {
			asked(r->key, v);
			api_fail(&call, RK_NOT_CONTROLLER, RK_STR_NULL);
			writes();
			stop();
		}
	}
	asked(KP_ALTER_PARTITION, 3);
}
END_TEST

START_TEST(what_succeeded_is_refused_and_what_failed_keeps_its_reason)
{
	struct kp_create_topics_res_topics t[2] = { { .error_code = 0 }, { .error_code = 36 } };
	asked(KP_CREATE_TOPICS, 7);
	struct kp_create_topics_res *a = call.res;

	a->topics.at = t;
	a->topics.len = 2;
	api_refuse(&call, RK_KAFKA_STORAGE_ERROR, rk_lit("full"));
	ck_assert_int_eq(t[0].error_code, 56);
	ck_assert(rk_str_is(t[0].error_message, "full"));
	ck_assert_int_eq(t[1].error_code, 36);
	stop();
	asked(KP_UPDATE_FEATURES, 2);
	struct kp_update_features_res *f = call.res;
	api_refuse(&call, RK_KAFKA_STORAGE_ERROR, rk_lit("full"));
	ck_assert_int_eq(f->error_code, 56);
	stop();
}
END_TEST

START_TEST(clients_may_send_on_what_they_may_ask_a_broker)
{
	ck_assert(api_forwarded(api_row(KP_CREATE_TOPICS)));
	ck_assert(api_forwarded(api_row(KP_DESCRIBE_QUORUM)));
	ck_assert(!api_forwarded(api_row(KP_BROKER_HEARTBEAT)));
	ck_assert(!api_forwarded(api_row(KP_ENVELOPE)));
	ck_assert(!api_forwarded(api_row(KP_METADATA)));
	ck_assert(!api_forwarded(api_row(KP_PRODUCE)));
}
END_TEST

START_TEST(a_principal_goes_as_kafka_writes_it)
{
	static const uint8_t seen[] = { 0, 0, 5, 'U', 's', 'e', 'r', 10, 'A', 'N', 'O', 'N', 'Y', 'M', 'O', 'U', 'S', 0, 0 };

	asked(KP_ENVELOPE, 0);
	struct rk_str got = api_principal_bytes(rk_lit("User:ANONYMOUS"), false, RK_STR_NULL, &call.arena);
	ck_assert_int_eq(got.len, sizeof seen);
	ck_assert_int_eq(memcmp(got.at, seen, sizeof seen), 0);
	got = api_principal_bytes(rk_lit("User:ANONYMOUS"), true, RK_STR_NULL, &call.arena);
	ck_assert_int_eq(got.at[sizeof seen - 2], 1);
}
END_TEST

/* What a controller that does not lead answers that user, to a request with nothing in it. */
static bool
elsewhere(const struct api_row *r, struct api_shared *shared, const char *user, enum rk_err err)
{
	(void)asked(r->key, r->max);
	call.shared = shared;
	call.controller = true;
	call.who = access_who_new(rk_str_of(user), rk_lit("10.0.0.1:1"));
	api_elsewhere(&call, 3);
	bool so = api_failed(r->key, call.res, err);
	access_who_drop(call.who);
	stop();
	return so;
}

START_TEST(who_lacks_a_right_is_not_sent_to_the_leader)
{
	struct api_shared shared = { .book = access_book_new(rk_lit("User:root"), false) };
	uint32_t told = 0;

	access_book_ready(shared.book);
	for (uint32_t i = 0; i < api_rows_count; i++) {
		const struct api_row *r = &api_rows[i];
		if ((r->where & API_RUNS) != API_CONTROL || r->right.kind != ACCESS_CLUSTER
		    || !elsewhere(r, &shared, "User:root", RK_NOT_CONTROLLER))
			continue; /* its answer has errors for each thing alone, and here is none */
		told++;
		ck_assert_msg(elsewhere(r, &shared, "User:app", RK_CLUSTER_AUTHORIZATION_FAILED), "API %d", r->key);
		ck_assert_msg(!elsewhere(r, &shared, "User:app", RK_NOT_CONTROLLER), "API %d", r->key);
	}
	ck_assert_uint_ge(told, 6);
	access_book_free(shared.book);
}
END_TEST

int
main(void)
{
	Suite *s = suite_create("api_fail");
	TCase *c = tcase_create("all");

	tcase_add_checked_fixture(c, NULL, stop);
	tcase_add_test(c, each_topic_that_was_to_be_made_carries_the_error);
	tcase_add_test(c, topics_to_be_deleted_are_named_in_two_ways);
	tcase_add_test(c, each_resource_carries_the_error);
	tcase_add_test(c, one_error_says_it_for_all_where_there_is_one);
	tcase_add_test(c, users_of_both_lists_hear_of_it);
	tcase_add_test(c, who_is_no_broker_hears_so_of_each_share_partition);
	tcase_add_test(c, every_row_for_the_controller_can_be_refused);
	tcase_add_test(c, clients_may_send_on_what_they_may_ask_a_broker);
	tcase_add_test(c, what_succeeded_is_refused_and_what_failed_keeps_its_reason);
	tcase_add_test(c, a_principal_goes_as_kafka_writes_it);
	tcase_add_test(c, who_lacks_a_right_is_not_sent_to_the_leader);
	suite_add_tcase(s, c);
	SRunner *r = srunner_create(s);
	srunner_run_all(r, CK_NORMAL);
	int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed != 0;
}
