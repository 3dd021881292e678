/* t_large.c - large responses are built in slices, and requests with too many list entries are refused. */
#include "base/wary.h"
#include "protocol/gen/consumer_group_heartbeat.h"
#include "protocol/gen/create_acls.h"
#include "protocol/gen/create_topics.h"
#include "protocol/gen/delete_acls.h"
#include "protocol/gen/describe_configs.h"
#include "protocol/gen/describe_groups.h"
#include "protocol/gen/describe_producers.h"
#include "protocol/gen/elect_leaders.h"
#include "protocol/gen/fetch.h"
#include "protocol/gen/find_coordinator.h"
#include "protocol/gen/incremental_alter_configs.h"
#include "protocol/gen/init_producer_id.h"
#include "protocol/gen/join_group.h"
#include "protocol/gen/keys.h"
#include "protocol/gen/list_offsets.h"
#include "protocol/gen/list_transactions.h"
#include "protocol/gen/metadata.h"
#include "protocol/gen/offset_commit.h"
#include "protocol/gen/offset_fetch.h"
#include "src/access/acl.h"
#include "src/api/limits.h"
#include "src/core/core.h"
#include "src/node/inside.h"
#include "src/node/request/request.h"
#include "tests/claim.h"
#include "tests/sim/world/one.h"
#include "tests/sim/world/whole.h"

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
create_topics_from(int32_t from, int32_t count)
{
	struct kp_create_topics_req q = { .timeout_ms = 1000 };

	for (; from < count; from += q.topics.len) {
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
create_topics(int32_t count)
{
	create_topics_from(0, count);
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

START_TEST(cached_topics_keep_their_place_among_errors)
{
	struct kp_metadata_req_topics names[] = { { .name = rk_lit("t00007") }, { .name = rk_lit("missing") },
		{ .name = rk_lit("t00003") }, { .name = rk_lit("not a name") } };
	const enum rk_err errors[] = { RK_OK, RK_UNKNOWN_TOPIC_OR_PARTITION, RK_OK, RK_INVALID_TOPIC_EXCEPTION };

	create_topics(200);
	for (int round = 0; round < 4; round++) {
		struct kp_metadata_req q = { .topics = { names, 4 }, .include_topic_authorized_operations = round == 2 };
		const struct kp_metadata_res *r = one_ask(ONE_BROKER, KP_METADATA, 12, &q);
		ck_assert_int_eq(r->topics.len, 4);
		for (int32_t i = 0; i < 4; i++) {
			ck_assert(rk_str_eq(r->topics.at[i].name, names[i].name));
			ck_assert_int_eq(rk_err_of_wire(r->topics.at[i].error_code), errors[i]);
			ck_assert_int_eq(r->topics.at[i].partitions.len, errors[i] == RK_OK);
			ck_assert((r->topics.at[i].topic_authorized_operations != INT32_MIN) == (round == 2));
		}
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
		q.groups.at[i] = (typeof(*q.groups.at)){ rk_lit("g"), RK_STR_NULL, -1, { NULL, -1 }, false };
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

START_TEST(the_coordinators_of_many_groups_are_found_in_slices)
{
	struct kp_find_coordinator_req q = { .key_type = 0 };
	int32_t right = 0;

	start_coordinator();
	ARRAY(q.coordinator_keys, 2000);
	for (int32_t i = 0; i < q.coordinator_keys.len; i++)
		q.coordinator_keys.at[i] = numbered("g", i);
	const struct kp_find_coordinator_res *r = one_ask(ONE_BROKER, KP_FIND_COORDINATOR, 4, &q);
	for (int32_t i = 0; i < r->coordinators.len; i++)
		right += rk_str_eq(r->coordinators.at[i].key, numbered("g", i)) && r->coordinators.at[i].node_id == 1
		    && rk_str_is(r->coordinators.at[i].host, "127.0.0.1");
	ck_assert_int_eq(right, q.coordinator_keys.len);
}
END_TEST

/* --- short requests that cost much */

static int64_t
ticking_ns(struct rk_env *env)
{
	static int64_t now_ns;

	(void)env;
	return now_ns += 1000000;
}

/* From now on, each piece of work that is timed takes a millisecond. */
static void
slow_down(void)
{
	static struct rk_world slow;

	slow = *one_node()->env->world;
	slow.now_ns = ticking_ns;
	one_node()->env->world = &slow;
}

/* Sends a heartbeat of a group's only member, and returns the number of topics in its assignment. */
static int32_t
heartbeat(struct rk_str group, struct rk_str regex, int32_t *epoch)
{
	struct kp_consumer_group_heartbeat_req q;

	kp_defaults(&kp_consumer_group_heartbeat_req_d, &q);
	q.group_id = group;
	q.member_id = rk_lit("m");
	q.member_epoch = *epoch;
	q.rebalance_timeout_ms = 60000;
	q.subscribed_topic_regex = regex;
	q.topic_partitions.len = 0;
	const struct kp_consumer_group_heartbeat_res *r = one_ask(ONE_BROKER, KP_CONSUMER_GROUP_HEARTBEAT, 1, &q);
	ck_assert(r != NULL && r->error_code == 0);
	*epoch = r->member_epoch;
	return r->assignment == NULL ? 0 : r->assignment->topic_partitions.len;
}

START_TEST(a_slow_regular_expression_is_matched_between_heartbeats)
{
	int32_t epoch = 0, second = 0;

	create_topics(100);
	start_coordinator();
	slow_down();
	ck_assert_int_eq(heartbeat(rk_lit("g"), rk_lit("t.*7"), &epoch), 0);
	create_topics_from(100, 110); /* after the matching has begun */
	one_pass(2 * ONE_SECOND);
	ck_assert_int_eq(heartbeat(rk_lit("g"), rk_lit("t.*7"), &epoch), 11);
	ck_assert_int_eq(heartbeat(rk_lit("h"), rk_lit("t.*7"), &second), 11);
	create_topics_from(110, 200); /* too many to match at once */
	one_pass(11 * ONE_SECOND);
	ck_assert_int_eq(heartbeat(rk_lit("g"), rk_lit("t.*7"), &epoch), 11);
	one_pass(2 * ONE_SECOND);
	ck_assert_int_eq(heartbeat(rk_lit("g"), rk_lit("t.*7"), &epoch), 20);
}
END_TEST

START_TEST(more_slow_expressions_than_jobs_are_all_matched)
{
	enum { GROUPS = 40 };
	int32_t epoch[GROUPS] = { 0 }, served = 0;

	create_topics(GROUPS);
	start_coordinator();
	slow_down();
	for (int round = 0; round < 4; round++, one_pass(5 * ONE_SECOND)) {
		served = 0;
		for (int32_t i = 0; i < GROUPS; i++)
			served += heartbeat(numbered("g", i), numbered("t", i), &epoch[i]);
		ck_assert(round > 0 || served == 0);
	}
	ck_assert_int_eq(served, GROUPS);
}
END_TEST

START_TEST(results_that_nobody_asks_for_make_room)
{
	int32_t epoch = 0;

	create_topics(40);
	start_coordinator();
	slow_down();
	for (int32_t i = 0; i < 16; i++)
		heartbeat(numbered("g", i), numbered("t", i), &(int32_t){ 0 });
	ck_assert_int_eq(heartbeat(rk_lit("late"), rk_lit("t.*7"), &epoch), 0);
	ck_assert_msg(strstr(warning, "t.*7 is delayed") != NULL, "%s", warning);
	int64_t before_ns = ticking_ns(NULL);
	ck_assert_int_eq(heartbeat(rk_lit("late"), rk_lit("t.*7"), &epoch), 0);
	ck_assert_int_lt(ticking_ns(NULL) - before_ns, 30000000); /* an attempt to match reads the clock 32 times */
	one_pass(20 * ONE_SECOND);
	ck_assert_int_eq(heartbeat(rk_lit("late"), rk_lit("t.*7"), &epoch), 0);
	one_pass(2 * ONE_SECOND);
	ck_assert_int_eq(heartbeat(rk_lit("late"), rk_lit("t.*7"), &epoch), 4);
}
END_TEST

START_TEST(a_slow_pattern_of_transactional_ids_is_matched_in_slices)
{
	struct kp_create_topics_req_topics t = { rk_lit("__transaction_state"), 1, 1, { NULL, 0 }, { NULL, 0 } };
	struct kp_init_producer_id_req init = { .transaction_timeout_ms = 1000, .producer_id = -1, .producer_epoch = -1 };
	struct kp_list_transactions_req q = { .duration_filter = -1, .transactional_id_pattern = rk_lit("x.*7") };

	one_ask(ONE_BROKER, KP_CREATE_TOPICS, 4, &(struct kp_create_topics_req){ .topics = { &t, 1 }, .timeout_ms = 1000 });
	one_pass(ONE_SECOND);
	for (int32_t i = 0; i < 100; i++) {
		init.transactional_id = numbered("x", i);
		ck_assert(((struct kp_init_producer_id_res *)one_ask(ONE_BROKER, KP_INIT_PRODUCER_ID, 4, &init))->error_code == 0);
	}
	slow_down();
	int64_t before_us = one_sim()->now_us;
	const struct kp_list_transactions_res *r = one_ask(ONE_BROKER, KP_LIST_TRANSACTIONS, 2, &q);
	ck_assert_int_eq(r->transaction_states.len, 10);
	ck_assert_int_ge(one_sim()->now_us - before_us, 15000); /* 20 slices, and the pauses between them */
	sim_client_ask(&other, KP_LIST_TRANSACTIONS, 2, 1, &q);
	one_pass(5000);
	sim_client_close(&other); /* the pattern must be freed */
	one_pass(ONE_SECOND);
	ck_assert_int_eq(other_answered_us, -1);
}
END_TEST

START_TEST(filters_that_are_all_compared_with_all_acls_are_refused)
{
	enum { COUNT = 2000, MATCH = 2 };
	struct kp_create_acls_req create;
	struct kp_delete_acls_req q;
	struct access_book *book = access_book_new(rk_lit("User:ANONYMOUS"), false);

	access_book_ready(book);
	one_book(book);
	ARRAY(create.creations, COUNT);
	ARRAY(q.filters, COUNT);
	for (int32_t i = 0; i < COUNT; i++) {
		create.creations.at[i] = (typeof(*create.creations.at)){ ACCESS_TOPIC, numbered("t", i), ACCESS_LITERAL,
			rk_lit("User:a"), rk_lit("*"), ACCESS_READ, ACCESS_ALLOW };
		q.filters.at[i] = (typeof(*q.filters.at)){ ACCESS_TOPIC, numbered("t", i), MATCH, RK_STR_NULL, RK_STR_NULL,
			ACCESS_READ, ACCESS_ALLOW };
	}
	one_ask(ONE_BROKER, KP_CREATE_ACLS, 1, &create);
	const struct kp_delete_acls_res *r = one_ask(ONE_BROKER, KP_DELETE_ACLS, 1, &q);
	ck_assert(r->filter_results.at[0].error_code == rk_err_wire(RK_INVALID_REQUEST) && one_said("Split the request."));
	ck_assert_uint_eq(access_book_count(book), COUNT);
	q.filters.len = 400;
	one_ask(ONE_BROKER, KP_DELETE_ACLS, 1, &q);
	ck_assert_uint_eq(access_book_count(book), COUNT - 400);
}
END_TEST

/* A value of NULL deletes the key. */
static void
set_defaults(const char *const (*pairs)[2], int32_t count)
{
	struct kp_incremental_alter_configs_req_resources all = { .resource_type = 4, .resource_name = rk_lit("") };
	struct kp_incremental_alter_configs_req q = { .resources = { &all, 1 } };

	ARRAY(all.configs, count);
	for (int32_t i = 0; i < count; i++)
		all.configs.at[i] = (typeof(*all.configs.at)){ rk_str_of(pairs[i][0]), pairs[i][1] == NULL, rk_str_of(pairs[i][1]) };
	const struct kp_incremental_alter_configs_res *r = one_ask(ONE_BROKER, KP_INCREMENTAL_ALTER_CONFIGS, 1, &q);
	ck_assert_int_eq(r->responses.at[0].error_code, 0);
}

START_TEST(one_tenants_slow_expressions_leave_room_for_another)
{
	static const char *const tenants[][2] = { { "rookery.tenant.a.prefix", "a." }, { "rookery.tenant.b.prefix", "b." } };
	int32_t epoch = 0;

	create_topics(40);
	start_coordinator();
	set_defaults(tenants, 2);
	slow_down();
	for (int32_t i = 0; i < 20; i++)
		heartbeat(numbered("a.", i), numbered("t", i), &(int32_t){ 0 });
	ck_assert_int_eq(heartbeat(rk_lit("b.late"), rk_lit("t.*7"), &epoch), 0);
	one_pass(2 * ONE_SECOND);
	ck_assert_int_eq(heartbeat(rk_lit("b.late"), rk_lit("t.*7"), &epoch), 4);
	ck_assert_msg(strstr(warning, "its tenant may have") != NULL, "%s", warning);
}
END_TEST

START_TEST(all_defaults_of_one_request_reach_old_and_new_topics)
{
	static const char *const first[][2] = { { "log.retention.bytes", "111" }, { "message.max.bytes", "222" } },
	    *const second[][2] = { { "log.roll.ms", "333" }, { "log.retention.bytes", NULL }, { "message.max.bytes", "444" } };

	create_topics(1);
	set_defaults(first, 2);
	const struct conf_topic *t = core_topic_named(one_core(), numbered("t", 0))->conf;
	ck_assert(t->retention_bytes == 111 && t->max_message_bytes == 222);
	set_defaults(second, 3);
	create_topics_from(1, 2);
	for (int32_t i = 0; i < 2; i++) {
		t = core_topic_named(one_core(), numbered("t", i))->conf;
		ck_assert(t->segment_ms == 333 && t->retention_bytes == -1 && t->max_message_bytes == 444);
	}
}
END_TEST

/* The core hears of the first record only, while the view has the whole batch. */
START_TEST(a_batch_of_broker_configs_takes_effect_as_a_whole)
{
	struct kp_incremental_alter_configs_req_resources_configs all = { rk_lit("log.roll.ms"), 0, rk_lit("111") },
	    own = { rk_lit("log.retention.bytes"), 0, rk_lit("222") };
	struct kp_incremental_alter_configs_req_resources both[] = { { 4, rk_lit(""), { &all, 1 } },
		{ 4, rk_lit("1"), { &own, 1 } } };
	struct kp_config_record first = { .resource_type = 4, .resource_name = rk_lit(""), .name = all.name,
		.value = rk_lit("5") }; /* superseded within the batch */
	struct meta_view view;
	struct rk_str why;

	create_topics(1);
	one_ask(ONE_BROKER, KP_INCREMENTAL_ALTER_CONFIGS, 1, &(struct kp_incremental_alter_configs_req){ { both, 2 }, false });
	ck_assert(conf_set_dynamic(one_node()->conf, CONF_THIS_BROKER, own.name, RK_STR_NULL, one_arena(), &why) == RK_OK);
	meta_view_begin(one_node()->image, &view);
	core_heard(one_core(), &view, KP_CONFIG_RECORD, &first);
	meta_view_end(&view);
	const struct conf_topic *t = core_topic_named(one_core(), numbered("t", 0))->conf;
	ck_assert(t->segment_ms == 111 && t->retention_bytes == 222);
}
END_TEST

/* --- limits */

START_TEST(all_configs_of_all_topics_fit_in_one_request)
{
	struct kp_incremental_alter_configs_req q = { .validate_only = false };
	typeof(q.resources.at->configs) deletes;
	uint32_t rows;
	const struct conf_row *row = conf_rows(CONF_TOPICS, &rows);

	ARRAY(deletes, (int32_t)rk_min(rows, 39));
	for (int32_t i = 0; i < deletes.len; i++)
		deletes.at[i] = (typeof(*deletes.at)){ rk_str_of(row[i].name), 1, RK_STR_NULL };
	ARRAY(q.resources, 2000);
	for (int32_t i = 0; i < q.resources.len; i++)
		q.resources.at[i] = (typeof(*q.resources.at)){ 2, numbered("t", i), deletes };
	create_topics(q.resources.len);
	const struct kp_incremental_alter_configs_res *r = one_ask(ONE_BROKER, KP_INCREMENTAL_ALTER_CONFIGS, 1, &q);
	ck_assert(r != NULL && r->responses.at[q.resources.len - 1].error_code == 0);
}
END_TEST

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
	int32_t limit = (int32_t)api_entries_max(&one_node()->shared, NULL, NULL, KP_LIST_OFFSETS);

	ck_assert_ptr_nonnull(list_offsets(249, limit - 1));
	ck_assert_ptr_null(list_offsets(249, limit));
	ck_assert_msg(strstr(warning, "its ListOffsets request has more than") != NULL, "%s", warning);
}
END_TEST

START_TEST(a_request_may_name_every_partition_of_a_large_cluster)
{
	struct kp_create_topics_req_topics t = { .num_partitions = 9000, .replication_factor = 1 };
	struct kp_create_topics_req q = { .topics = { &t, 1 }, .timeout_ms = 1000 };

	for (int32_t i = 0; i < 3; i++) {
		t.name = numbered("t", i);
		one_ask(ONE_BROKER, KP_CREATE_TOPICS, 4, &q);
	}
	ck_assert_ptr_nonnull(list_offsets(1, 27002));
	ck_assert_ptr_null(list_offsets(1, 27003));
	ck_assert_msg(strstr(warning, "more than 27003 list entries") != NULL, "%s", warning);
}
END_TEST

START_TEST(entries_under_a_long_name_count_more)
{
	int32_t limit = (int32_t)api_entries_max(&one_node()->shared, NULL, NULL, KP_LIST_OFFSETS) / 100;

	ck_assert_ptr_nonnull(list_offsets(99 * 256, limit - 1));
	ck_assert_ptr_null(list_offsets(99 * 256, limit));
}
END_TEST

START_TEST(the_controllers_requests_are_refused_with_a_message)
{
	struct kp_incremental_alter_configs_req q = { .validate_only = false };
	struct kp_elect_leaders_req_topic_partitions t = { .topic = rk_lit("t") };
	struct kp_elect_leaders_req elect = { .topic_partitions = { &t, 1 } };

	ARRAY(q.resources, (int32_t)api_resources_max(&one_node()->shared, NULL, NULL, KP_INCREMENTAL_ALTER_CONFIGS) + 1);
	q.resources.at[7].resource_name = rk_lit("seven");
	const struct kp_incremental_alter_configs_res *r = one_ask(ONE_BROKER, KP_INCREMENTAL_ALTER_CONFIGS, 1, &q);
	ck_assert(r != NULL && r->responses.len == q.resources.len && one_said("list entries. Split it."));
	ck_assert(rk_str_is(r->responses.at[7].resource_name, "seven"));
	ck_assert_int_eq(r->responses.at[7].error_code, rk_err_wire(RK_INVALID_REQUEST));
	q.resources.len--;
	ck_assert(one_ask(ONE_BROKER, KP_INCREMENTAL_ALTER_CONFIGS, 1, &q) != NULL && !one_said("Split it."));
	ARRAY(t.partitions, (int32_t)api_entries_max(&one_node()->shared, NULL, NULL, KP_ELECT_LEADERS));
	const struct kp_elect_leaders_res *e = one_ask(ONE_BROKER, KP_ELECT_LEADERS, 2, &elect);
	ck_assert(e != NULL && e->error_code == rk_err_wire(RK_INVALID_REQUEST));
	int32_t twice = 2 * q.resources.len;
	ARRAY(q.resources, twice + 1);
	ck_assert_ptr_null(one_ask(ONE_BROKER, KP_INCREMENTAL_ALTER_CONFIGS, 1, &q));
	ck_assert_msg(strstr(warning, "more than 20000 resources or 50000 list entries") != NULL, "%s", warning);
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
	ARRAY(t.partitions, (int32_t)api_entries_max(&one_node()->shared, NULL, NULL, KP_FETCH));
	access_book_ready(book);
	one_book(book); /* the node frees it */
	ck_assert_ptr_null(one_ask(ONE_BROKER, KP_FETCH, 11, &q));
	ck_assert(access_book_add(book, &acl) == RK_OK);
	ck_assert_ptr_nonnull(one_ask(ONE_BROKER, KP_FETCH, 11, &q));
}
END_TEST

static void
stopped(void *arg, enum rk_err err)
{
	(void)arg;
	ck_assert_int_eq(err, RK_OK);
}

/* Slices go on after a stopping broker has closed its logs, which would then seem to have no producers. */
START_TEST(a_stopping_broker_describes_no_producers)
{
	struct kp_describe_producers_req_topics topic = { numbered("t", 0), { &(int32_t){ 0 }, 1 } };
	struct kp_describe_producers_req q = { .topics = { &topic, 1 } };

	create_topics(1);
	for (int stopping = 0; stopping <= 1; stopping++) {
		if (stopping)
			core_stop(one_core(), -1, stopped, NULL);
		one_pass(ONE_SECOND);
		const struct kp_describe_producers_res *res = one_ask(ONE_BROKER, KP_DESCRIBE_PRODUCERS, 0, &q);
		ck_assert_int_eq(rk_err_of_wire(res->topics.at[0].partitions.at[0].error_code),
		    stopping ? RK_NOT_LEADER_OR_FOLLOWER : RK_OK);
	}
}
END_TEST

int
main(void)
{
	const TTest *const all[] = { the_configs_of_15000_topics_are_described, others_are_served_between_the_slices,
		a_client_may_leave_between_the_slices, metadata_lists_each_topic_once_across_slices,
		cached_topics_keep_their_place_among_errors,
		slices_wait_for_the_coordinator, a_response_that_exceeds_its_memory_closes_only_that_connection,
		a_request_above_its_limit_closes_the_connection_with_the_reason, entries_under_a_long_name_count_more,
		the_controllers_requests_are_refused_with_a_message, nodes_of_the_cluster_have_no_limit,
		a_request_may_name_every_partition_of_a_large_cluster, the_coordinators_of_many_groups_are_found_in_slices,
		a_slow_regular_expression_is_matched_between_heartbeats, more_slow_expressions_than_jobs_are_all_matched,
		a_slow_pattern_of_transactional_ids_is_matched_in_slices, filters_that_are_all_compared_with_all_acls_are_refused,
		all_defaults_of_one_request_reach_old_and_new_topics, a_batch_of_broker_configs_takes_effect_as_a_whole,
		one_tenants_slow_expressions_leave_room_for_another,
		results_that_nobody_asks_for_make_room, all_configs_of_all_topics_fit_in_one_request,
		a_stopping_broker_describes_no_producers };

	return claims("large", all, rk_countof(all), before, one_stop);
}
