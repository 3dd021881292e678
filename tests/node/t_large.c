/* t_large.c - large responses are built in slices, and requests with too many list entries are refused. */
#include "base/wary.h"
#include "protocol/gen/create_topics.h"
#include "protocol/gen/describe_configs.h"
#include "protocol/gen/describe_groups.h"
#include "protocol/gen/elect_leaders.h"
#include "protocol/gen/fetch.h"
#include "protocol/gen/incremental_alter_configs.h"
#include "protocol/gen/join_group.h"
#include "protocol/gen/keys.h"
#include "protocol/gen/list_offsets.h"
#include "protocol/gen/metadata.h"
#include "protocol/gen/offset_commit.h"
#include "protocol/gen/offset_fetch.h"
#include "src/access/acl.h"
#include "src/api/limits.h"
#include "src/node/inside.h"
#include "tests/claim.h"
#include "tests/sim/one.h"
#include "tests/sim/whole.h"

#define ARRAY(list, n) ((list).len = (n), (list).at = rk_arena_get(one_arena(), (size_t)(n), sizeof *(list).at))

static char warning[1024];
static struct sim_client other;
static int64_t other_answered_us;

static void
say(void *arg, enum rk_level level, const char *line)
{
	(void)arg;
	if (level >= RK_WARN)
		snprintf(warning, sizeof warning, "%s", line);
}

static void
answered(struct sim_client *c, const uint8_t *frame, uint32_t len)
{
	(void)c, (void)frame, (void)len;
	other_answered_us = one_sim()->now_us;
}

static void
closed(struct sim_client *c)
{
	(void)c;
}

static void
before(void)
{
	const char *why;

	ck_assert(one_start_with(say, "rookery.scrub.bytes.per.second=0", &why));
	rk_wary = false; /* the expensive assertions walk all topics after each change */
	other = (struct sim_client){ .answer = answered, .closed = closed };
	other_answered_us = -1;
	one_dial(&other);
}

static struct rk_str
numbered(const char *prefix, int32_t i)
{
	return rk_arena_print(one_arena(), "%s%05d", prefix, i);
}

/* Topics t00000 and so on, each with a retention.ms of its own. */
static void
create_topics(int32_t count)
{
	struct kp_create_topics_req q = { .timeout_ms = 1000 };

	for (int32_t from = 0; from < count; from += q.topics.len) {
		ARRAY(q.topics, (int32_t)rk_min(count - from, 3000));
		for (int32_t i = 0; i < q.topics.len; i++) {
			struct kp_create_topics_req_topics *t = &q.topics.at[i];
			*t = (typeof(*t)){ .name = numbered("t", from + i), .num_partitions = 1, .replication_factor = 1 };
			ARRAY(t->configs, 1);
			t->configs.at[0] = (typeof(*t->configs.at)){ rk_lit("retention.ms"), numbered("1", from + i) };
		}
		const struct kp_create_topics_res *r = one_ask(ONE_BROKER, KP_CREATE_TOPICS, 4, &q);
		ck_assert(r != NULL && r->topics.at[0].error_code == 0);
	}
}

static void
start_coordinator(void)
{
	struct kp_create_topics_req_topics t = { rk_lit("__consumer_offsets"), 1, 1, { NULL, 0 }, { NULL, 0 } };
	struct kp_create_topics_req q = { .topics = { &t, 1 }, .timeout_ms = 1000 };

	ck_assert(one_ask(ONE_BROKER, KP_CREATE_TOPICS, 4, &q) != NULL);
	one_pass(ONE_SECOND);
}

static struct kp_describe_configs_req
describe_configs(int32_t count)
{
	struct kp_describe_configs_req q = { .include_synonyms = true };

	ARRAY(q.resources, count);
	for (int32_t i = 0; i < count; i++)
		q.resources.at[i] = (typeof(*q.resources.at)){ 2, numbered("t", i), { NULL, -1 } };
	return q;
}

static struct rk_str
retention_of(const struct kp_describe_configs_res_results *r)
{
	for (int32_t i = 0; i < r->configs.len; i++)
		if (rk_str_is(r->configs.at[i].name, "retention.ms"))
			return r->configs.at[i].value;
	return RK_STR_NULL;
}

START_TEST(the_configs_of_15000_topics_are_described)
{
	struct kp_describe_configs_req q = describe_configs(15000);
	int32_t right = 0;

	create_topics(q.resources.len);
	const struct kp_describe_configs_res *r = one_ask(ONE_BROKER, KP_DESCRIBE_CONFIGS, 4, &q);
	ck_assert_msg(r != NULL, "%s", warning);
	ck_assert_int_eq(r->results.len, q.resources.len);
	for (int32_t i = 0; i < r->results.len; i++)
		right += rk_str_eq(r->results.at[i].resource_name, numbered("t", i))
		    && rk_str_eq(retention_of(&r->results.at[i]), numbered("1", i));
	ck_assert_int_eq(right, q.resources.len);
}
END_TEST

/* Sends a DescribeConfigs from the other client, and returns when the node has begun to work on it. */
static void
begin_large_request(void)
{
	struct kp_describe_configs_req q = describe_configs(2000);

	create_topics(q.resources.len);
	uint64_t requests = one_node()->requests;
	sim_client_ask(&other, KP_DESCRIBE_CONFIGS, 4, 1, &q);
	while (one_node()->requests == requests)
		ck_assert(sim_run(one_sim(), INT64_MAX));
}

/* Whether a request has been read, and its response is not complete yet. */
static bool
is_building(void)
{
	rk_list_each(&one_node()->conns, m)
		if (!rk_list_empty(&rk_of(m, struct node_conn, link)->calls))
			return true;
	return false;
}

START_TEST(others_are_served_between_the_slices)
{
	struct kp_metadata_req q = { .topics = { NULL, 0 } };

	begin_large_request();
	ck_assert(one_ask(ONE_BROKER, KP_METADATA, 9, &q) != NULL);
	ck_assert(is_building());
	one_pass(10 * ONE_SECOND);
	ck_assert(!is_building() && other_answered_us > 0);
}
END_TEST

START_TEST(a_client_may_leave_between_the_slices)
{
	begin_large_request();
	one_pass(3000);
	ck_assert(is_building());
	sim_client_close(&other);
	one_pass(10 * ONE_SECOND);
	ck_assert(!is_building() && other_answered_us < 0 && !node_failed(one_node()));
}
END_TEST

START_TEST(metadata_lists_each_topic_once_across_slices)
{
	enum { TOPICS = 1500 };
	struct kp_metadata_req all = { .topics = { NULL, -1 } }, twice = { .allow_auto_topic_creation = false };

	create_topics(TOPICS);
	ARRAY(twice.topics, 2 * TOPICS);
	for (int32_t i = 0; i < twice.topics.len; i++)
		twice.topics.at[i].name = numbered("t", i % TOPICS);
	for (int round = 0; round < 4; round++) {
		const struct kp_metadata_res *r = one_ask(ONE_BROKER, KP_METADATA, round < 2 ? 4 : 13, round % 2 ? &all : &twice);
		int32_t right = 0;
		ck_assert(r != NULL && r->brokers.len == 1 && r->topics.len == TOPICS);
		for (int32_t i = 0; i < TOPICS; i++)
			right += rk_str_eq(r->topics.at[i].name, numbered("t", i)) && r->topics.at[i].partitions.len == 1;
		ck_assert_int_eq(right, TOPICS);
	}
}
END_TEST

/* The other client commits all the time, so slices have to wait until what they tell is durable. */
START_TEST(slices_wait_for_the_coordinator)
{
	enum { GROUPS = 2000 };
	struct kp_offset_commit_req_topics_partitions p = { .committed_offset = 7, .committed_metadata = rk_lit("m") };
	struct kp_offset_commit_req_topics t = { .name = rk_lit("t00000"), .partitions = { &p, 1 } };
	struct kp_offset_commit_req commit = { .group_id = rk_lit("g"), .generation_id_or_member_epoch = -1,
		.member_id = rk_lit(""), .group_instance_id = RK_STR_NULL, .topics = { &t, 1 } };
	struct kp_offset_fetch_req q = { .require_stable = false };
	int32_t right = 0;

	create_topics(1);
	start_coordinator();
	ck_assert(one_ask(ONE_BROKER, KP_OFFSET_COMMIT, 8, &commit) != NULL);
	ARRAY(q.groups, GROUPS);
	for (int32_t i = 0; i < GROUPS; i++)
		q.groups.at[i] = (typeof(*q.groups.at)){ rk_lit("g"), RK_STR_NULL, -1, { NULL, -1 } };
	for (int i = 0; i < 200; i++)
		sim_client_ask(&other, KP_OFFSET_COMMIT, 8, i, &commit);
	const struct kp_offset_fetch_res *r = one_ask(ONE_BROKER, KP_OFFSET_FETCH, 8, &q);
	ck_assert(r != NULL && r->groups.len == GROUPS);
	for (const typeof(*r->groups.at) *g = r->groups.at; g < r->groups.at + GROUPS; g++)
		right += g->error_code == 0 && g->topics.len == 1 && g->topics.at[0].partitions.at[0].committed_offset == 7;
	ck_assert_int_eq(right, GROUPS);
}
END_TEST

START_TEST(a_response_that_exceeds_its_memory_closes_only_that_connection)
{
	struct kp_join_group_req_protocols p = { rk_lit("range"), rk_lit("") };
	struct kp_join_group_req join = { .group_id = rk_lit("g"), .session_timeout_ms = 60000, .rebalance_timeout_ms = 60000,
		.member_id = rk_lit(""), .protocol_type = { rk_arena_get(one_arena(), 30000, 1), 30000 }, .protocols = { &p, 1 } };
	struct kp_describe_groups_req q = { .include_authorized_operations = false };

	start_coordinator();
	ck_assert_int_eq(((struct kp_join_group_res *)one_ask(ONE_BROKER, KP_JOIN_GROUP, 3, &join))->error_code, 0);
	ARRAY(q.groups, 10000);
	for (int32_t i = 0; i < q.groups.len; i++)
		q.groups.at[i] = rk_lit("g");
	ck_assert_ptr_null(one_ask(ONE_BROKER, KP_DESCRIBE_GROUPS, 5, &q));
	ck_assert_msg(strstr(warning, "DescribeGroups") != NULL, "%s", warning);
	q.groups.len = 1;
	ck_assert_ptr_nonnull(one_ask(ONE_BROKER, KP_DESCRIBE_GROUPS, 5, &q));
}
END_TEST

/* --- limits */

static const struct kp_list_offsets_res *
list_offsets(int32_t name_len, int32_t partitions)
{
	struct kp_list_offsets_req_topics t = { .name = { rk_arena_get(one_arena(), (size_t)name_len, 1), name_len } };
	struct kp_list_offsets_req q = { .replica_id = -1, .topics = { &t, 1 } };

	ARRAY(t.partitions, partitions);
	return one_ask(ONE_BROKER, KP_LIST_OFFSETS, 1, &q);
}

START_TEST(a_request_above_its_limit_closes_the_connection_with_the_reason)
{
	int32_t limit = (int32_t)api_entries_max(KP_LIST_OFFSETS);

	ck_assert_ptr_nonnull(list_offsets(249, limit - 1));
	ck_assert_ptr_null(list_offsets(249, limit));
	ck_assert_msg(strstr(warning, "its ListOffsets request has more than") != NULL, "%s", warning);
}
END_TEST

START_TEST(entries_under_a_long_name_count_more)
{
	int32_t limit = (int32_t)api_entries_max(KP_LIST_OFFSETS) / 100;

	ck_assert_ptr_nonnull(list_offsets(99 * 256, limit - 1));
	ck_assert_ptr_null(list_offsets(99 * 256, limit));
}
END_TEST

START_TEST(the_controllers_requests_are_refused_with_a_message)
{
	struct kp_incremental_alter_configs_req q = { .validate_only = false };
	struct kp_elect_leaders_req_topic_partitions t = { .topic = rk_lit("t") };
	struct kp_elect_leaders_req elect = { .topic_partitions = { &t, 1 } };

	ARRAY(q.resources, (int32_t)api_entries_max(KP_INCREMENTAL_ALTER_CONFIGS) + 1);
	q.resources.at[7].resource_name = rk_lit("seven");
	const struct kp_incremental_alter_configs_res *r = one_ask(ONE_BROKER, KP_INCREMENTAL_ALTER_CONFIGS, 1, &q);
	ck_assert(r != NULL && r->responses.len == q.resources.len && one_said("list entries. Split it."));
	ck_assert(rk_str_is(r->responses.at[7].resource_name, "seven"));
	ck_assert_int_eq(r->responses.at[7].error_code, rk_err_wire(RK_INVALID_REQUEST));
	ARRAY(t.partitions, (int32_t)api_entries_max(KP_ELECT_LEADERS));
	const struct kp_elect_leaders_res *e = one_ask(ONE_BROKER, KP_ELECT_LEADERS, 2, &elect);
	ck_assert(e != NULL && e->error_code == rk_err_wire(RK_INVALID_REQUEST));
}
END_TEST

START_TEST(nodes_of_the_cluster_have_no_limit)
{
	struct kp_fetch_req_forgotten_topics_data t = { .topic = rk_lit("t") };
	struct access_book *book = access_book_new(rk_lit("User:root"), false);
	struct access_acl acl = { .id = { { 1 } }, .kind = ACCESS_CLUSTER, .pattern = ACCESS_LITERAL,
		.op = ACCESS_CLUSTER_ACTION, .permission = ACCESS_ALLOW, .name = rk_lit("kafka-cluster"),
		.principal = rk_lit("User:ANONYMOUS"), .host = rk_lit("*") };
	struct kp_fetch_req q;

	kp_defaults(&kp_fetch_req_d, &q);
	q.forgotten_topics_data = (typeof(q.forgotten_topics_data)){ &t, 1 };
	ARRAY(t.partitions, (int32_t)api_entries_max(KP_FETCH));
	access_book_ready(book);
	one_book(book); /* the node frees it */
	ck_assert_ptr_null(one_ask(ONE_BROKER, KP_FETCH, 11, &q));
	ck_assert(access_book_add(book, &acl) == RK_OK);
	ck_assert_ptr_nonnull(one_ask(ONE_BROKER, KP_FETCH, 11, &q));
}
END_TEST

int
main(void)
{
	const TTest *const all[] = { the_configs_of_15000_topics_are_described, others_are_served_between_the_slices,
		a_client_may_leave_between_the_slices, metadata_lists_each_topic_once_across_slices,
		slices_wait_for_the_coordinator, a_response_that_exceeds_its_memory_closes_only_that_connection,
		a_request_above_its_limit_closes_the_connection_with_the_reason, entries_under_a_long_name_count_more,
		the_controllers_requests_are_refused_with_a_message, nodes_of_the_cluster_have_no_limit };

	return claims("large", all, rk_countof(all), before, one_stop);
}
