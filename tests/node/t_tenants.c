/* t_tenants.c - a node enforces a tenant's limits and keeps its monthly sums, also across crashes and disk faults. */
#include "protocol/batch.h"
#include "protocol/gen/add_partitions_to_txn.h"
#include "protocol/gen/create_topics.h"
#include "protocol/gen/delete_groups.h"
#include "protocol/gen/delete_records.h"
#include "protocol/gen/delete_topics.h"
#include "protocol/gen/describe_tenants.h"
#include "protocol/gen/end_txn.h"
#include "protocol/gen/find_coordinator.h"
#include "protocol/gen/incremental_alter_configs.h"
#include "protocol/gen/init_producer_id.h"
#include "protocol/gen/keys.h"
#include "protocol/gen/offset_commit.h"
#include "protocol/gen/produce.h"
#include "src/node/inside.h"
#include "src/tenant/tenant.h"
#include "tests/claim.h"
#include "tests/sim/world/one.h"
#include "tests/sim/world/whole.h"
#include "tests/sim/world/world.h"

#define MINUTE (60 * (int64_t)ONE_SECOND)
enum { POLICY_VIOLATION = 44, INVALID_CONFIG = 40, PARTITIONS = 60 };

static void
quiet(void *arg, enum rk_level level, const char *line)
{
	(void)arg, (void)level, (void)line;
}

static int16_t
set_for(const char *broker, const char *key, const char *value)
{
	struct kp_incremental_alter_configs_req_resources_configs c = {
		rk_arena_print(one_arena(), CONF_TENANT_PREFIX "%s", key), value == NULL, rk_str_of(value) };
	struct kp_incremental_alter_configs_req_resources r = { 4, rk_str_of(broker), { &c, 1 } };
	const struct kp_incremental_alter_configs_res *res = one_ask(ONE_BROKER, KP_INCREMENTAL_ALTER_CONFIGS, 1,
	    &(struct kp_incremental_alter_configs_req){ .resources = { &r, 1 } });

	return res->responses.at[0].error_code;
}

static void
set(const char *key, const char *value)
{
	ck_assert_int_eq(set_for("", key, value), 0);
}

static void
setup(void)
{
	struct kp_create_topics_req_topics t[] = {
		{ .name = rk_lit("shop.orders"), .num_partitions = PARTITIONS, .replication_factor = 1 },
		{ .name = rk_lit("shop_other"), .num_partitions = 1, .replication_factor = 1 } };

	one_start(quiet);
	one_ask(ONE_BROKER, KP_CREATE_TOPICS, 7, &(struct kp_create_topics_req){ .topics = { t, 2 }, .timeout_ms = 1000 });
	set("shop.prefix", "shop.");
}

static const struct kp_describe_tenants_res_tenants *
shop(void)
{
	const struct kp_describe_tenants_res *r = one_ask(ONE_BROKER, KP_DESCRIBE_TENANTS, 0,
	    &(struct kp_describe_tenants_req){ .name = rk_lit("shop") });

	ck_assert_int_eq(r->tenants.len, 1);
	return r->tenants.at;
}

static struct rk_str
batch(int32_t number)
{
	return sim_batch_make(&(struct sim_batch){ .seed = 1, .count = 10, .value_max = 600, .seq = 10 * number,
	    .ms = one_wall_ms(), .producer = 7 }, one_arena());
}

static const struct kp_produce_res_responses_partition_responses *
send_batch(const char *topic, int32_t partition, struct rk_str bytes, const char *transactional_id)
{
	struct kp_produce_req_topic_data_partition_data p = { partition, { (uint8_t *)(uintptr_t)bytes.at, bytes.len, NULL } };
	struct kp_produce_req_topic_data t = { .name = rk_str_of(topic), .partition_data = { &p, 1 } };
	const struct kp_produce_res *r = one_ask(ONE_BROKER, KP_PRODUCE, 12, &(struct kp_produce_req){
	    .transactional_id = rk_str_of(transactional_id), .acks = -1, .timeout_ms = 1000, .topic_data = { &t, 1 } });

	return r->responses.at[0].partition_responses.at;
}

static const struct kp_produce_res_responses_partition_responses *
produce(const char *topic, int32_t partition, int32_t number)
{
	return send_batch(topic, partition, batch(number), NULL);
}

/* The error code for the producer's first batch. */
static int16_t
produce_as(int64_t producer, const char *topic, int32_t partition, const char *transactional_id)
{
	struct sim_batch b = { .seed = 1, .count = 1, .value_max = 10, .ms = one_wall_ms(), .producer = producer,
		.attr = transactional_id == NULL ? 0 : KP_ATTR_TXN };

	return send_batch(topic, partition, sim_batch_make(&b, one_arena()), transactional_id)->error_code;
}

START_TEST(the_controller_refuses_invalid_tenants)
{
	ck_assert_int_eq(set_for("", "other.prefix", "shop_x"), INVALID_CONFIG);
	ck_assert_int_eq(set_for("1", "other.prefix", "other."), INVALID_CONFIG);
	ck_assert_int_eq(set_for("", "shop.prefix", "store."), INVALID_CONFIG);
	set("shop.groups.max", "1");
	ck_assert_int_eq(set_for("", "shop.prefix", NULL), INVALID_CONFIG);
	set("shop.groups.max", NULL);
	set("shop.prefix", NULL);
	ck_assert(one_node()->shared.tenants == NULL && one_node()->tenant_storage == NULL);
}
END_TEST

START_TEST(a_full_tenant_gets_its_retries_acknowledged_and_resumes_after_a_deletion)
{
	struct kp_delete_records_req_topics_partitions all = { 0, -1 };
	struct kp_delete_records_req_topics topic = { rk_lit("shop.orders"), { &all, 1 } };

	set("shop.storage.bytes.max", "1000");
	ck_assert_int_eq(produce("shop.orders", 0, 0)->error_code, 0);
	ck_assert_int_eq(produce("shop.orders", 0, 1)->error_code, POLICY_VIOLATION);
	ck_assert(one_said("its storage limit is 1000"));
	ck_assert_int_eq(produce("shop.orders", 0, 0)->base_offset, 0);
	ck_assert_int_eq(produce("shop_other", 0, 0)->error_code, 0);
	ck_assert_int_eq(shop()->stored_bytes, batch(0).len);
	ck_assert(one_again(true));
	one_pass(ONE_SECOND);
	ck_assert_int_eq(produce("shop.orders", 1, 0)->error_code, POLICY_VIOLATION);
	one_ask(ONE_BROKER, KP_DELETE_RECORDS, 2, &(struct kp_delete_records_req){ { &topic, 1 }, 1000 });
	one_pass(50 * ONE_SECOND); /* the segment is still on the disk */
	ck_assert_int_eq(produce("shop.orders", 0, 1)->error_code, POLICY_VIOLATION);
	ck_assert_int_eq(shop()->stored_bytes, batch(0).len);
	one_pass(15 * ONE_SECOND);
	ck_assert_int_eq(produce("shop.orders", 0, 1)->base_offset, 10);
}
END_TEST

START_TEST(deleted_segments_count_until_their_deleted_folder_has_left_the_disk)
{
	struct kp_delete_records_req_topics_partitions all = { 0, -1 };
	struct kp_delete_records_req_topics topic = { rk_lit("shop.orders"), { &all, 1 } };

	for (int32_t partition = 0; partition < 2; partition++)
		ck_assert_int_eq(produce("shop.orders", partition, 0)->error_code, 0);
	one_ask(ONE_BROKER, KP_DELETE_RECORDS, 2, &(struct kp_delete_records_req){ { &topic, 1 }, 1000 });
	one_pass(40 * ONE_SECOND);
	one_ask(ONE_BROKER, KP_DELETE_TOPICS, 5,
	    &(struct kp_delete_topics_req){ .topic_names = { &topic.name, 1 }, .timeout_ms = 1000 });
	one_pass(50 * ONE_SECOND);
	ck_assert_int_eq(shop()->stored_bytes, 2 * batch(0).len);
	one_pass(15 * ONE_SECOND);
	ck_assert_int_eq(shop()->stored_bytes, 0);
}
END_TEST

START_TEST(a_partition_takes_no_more_producers_than_its_tenant_allows)
{
	set("shop.partition.producers.max", "2");
	ck_assert_int_eq(produce("shop.orders", 0, 0)->error_code, 0);
	ck_assert_int_eq(produce_as(1, "shop.orders", 0, NULL), 0);
	ck_assert_int_eq(produce_as(2, "shop.orders", 0, NULL), POLICY_VIOLATION);
	ck_assert(one_said("already remembers 2 producers"));
	ck_assert_int_eq(produce("shop.orders", 0, 1)->error_code, 0);
	ck_assert_int_eq(produce_as(-1, "shop.orders", 0, NULL), 0);
	ck_assert_int_eq(produce_as(2, "shop.orders", 1, NULL), 0);
	for (int producer = 0; producer < 3; producer++)
		ck_assert_int_eq(produce_as(producer, "shop_other", 0, NULL), 0);
	ck_assert(one_again(true));
	one_pass(ONE_SECOND);
	ck_assert_int_eq(produce_as(2, "shop.orders", 0, NULL), POLICY_VIOLATION);
	rk_of(one_node()->env, struct sim_world, env)->wall_ms += one_node()->conf->producer_id_expiration_ms;
	one_pass(11 * MINUTE);
	ck_assert_int_eq(produce_as(2, "shop.orders", 0, NULL), 0);
}
END_TEST

/* Returns the producer ID of shop.tx. */
static int64_t
init_transactions(void)
{
	one_ask(ONE_BROKER, KP_FIND_COORDINATOR, 3, &(struct kp_find_coordinator_req){ .key = rk_lit("x"), .key_type = 1 });
	one_ask(ONE_BROKER, KP_INIT_PRODUCER_ID, 2, &(struct kp_init_producer_id_req){ .transactional_id = RK_STR_NULL });
	one_pass(ONE_SECOND);
	const struct kp_init_producer_id_res *r = one_ask(ONE_BROKER, KP_INIT_PRODUCER_ID, 2,
	    &(struct kp_init_producer_id_req){ .transactional_id = rk_lit("shop.tx"), .transaction_timeout_ms = 60000 });
	return r->producer_id;
}

static int16_t
add_partition(int64_t producer, int32_t partition)
{
	struct kp_add_partitions_to_txn_req_v3_and_below_topics t = { rk_lit("shop.orders"), { &partition, 1 } };
	const struct kp_add_partitions_to_txn_res *r = one_ask(ONE_BROKER, KP_ADD_PARTITIONS_TO_TXN, 3,
	    &(struct kp_add_partitions_to_txn_req){ .v3_and_below_transactional_id = rk_lit("shop.tx"),
	    .v3_and_below_producer_id = producer, .v3_and_below_topics = { &t, 1 } });

	return r->results_by_topic_v3_and_below.at[0].results_by_partition.at[0].partition_error_code;
}

START_TEST(a_refused_partition_gets_no_transaction_marker)
{
	static const int64_t ends[] = { 2, 10, 0, 1, 0 };
	int64_t id = init_transactions();

	set("shop.partition.producers.max", "1");
	ck_assert_int_eq(produce_as(id, "shop.orders", 0, "shop.tx"), 0);
	ck_assert_int_eq(produce("shop.orders", 1, 0)->error_code, 0);
	ck_assert_int_eq(produce_as(id, "shop.orders", 1, "shop.tx"), POLICY_VIOLATION);
	set("shop.storage.bytes.max", rk_arena_print(one_arena(), "%d", batch(0).len).at);
	ck_assert_int_eq(produce_as(id, "shop.orders", 0, "shop.tx"), 0); /* a retry */
	ck_assert_int_eq(produce_as(id, "shop.orders", 2, "shop.tx"), POLICY_VIOLATION);
	ck_assert_int_eq(add_partition(id, 3), 0);
	set("shop.storage.bytes.max", rk_arena_print(one_arena(), "%d", batch(0).len / 2).at);
	ck_assert_int_eq(add_partition(id, 4), POLICY_VIOLATION);
	const struct kp_end_txn_res *r = one_ask(ONE_BROKER, KP_END_TXN, 5,
	    &(struct kp_end_txn_req){ rk_lit("shop.tx"), id, 0, true });
	ck_assert_int_eq(r->error_code, 0);
	one_pass(ONE_SECOND);
	for (int32_t i = 0; i < (int32_t)rk_countof(ends); i++)
		ck_assert_int_eq(core_end(core_partition(core_topic_named(one_node()->core, rk_lit("shop.orders")), i)), ends[i]);
}
END_TEST

static int16_t
commit(const char *group)
{
	struct kp_offset_commit_req_topics_partitions p = { .committed_offset = 1, .committed_metadata = rk_lit("") };
	struct kp_offset_commit_req_topics t = { .name = rk_lit("shop.orders"), .partitions = { &p, 1 } };
	const struct kp_offset_commit_res *r = one_ask(ONE_BROKER, KP_OFFSET_COMMIT, 6, &(struct kp_offset_commit_req){
	    .group_id = rk_str_of(group), .generation_id_or_member_epoch = -1, .member_id = rk_lit(""), .topics = { &t, 1 } });

	return r->topics.at[0].partitions.at[0].error_code;
}

static int16_t
init_producer(const char *id)
{
	const struct kp_init_producer_id_res *r = one_ask(ONE_BROKER, KP_INIT_PRODUCER_ID, 2,
	    &(struct kp_init_producer_id_req){ .transactional_id = rk_str_of(id), .transaction_timeout_ms = 1000 });

	return r->error_code;
}

START_TEST(only_new_groups_and_transactional_ids_are_refused)
{
	int16_t (*const use[])(const char *) = { commit, init_producer };

	for (int8_t type = 0; type < 2; type++) {
		one_ask(ONE_BROKER, KP_FIND_COORDINATOR, 3,
		    &(struct kp_find_coordinator_req){ .key = rk_lit("x"), .key_type = type });
		(void)init_producer(NULL); /* fetches a block of IDs */
		one_pass(ONE_SECOND);
		ck_assert_int_eq(use[type]("shop.1"), 0);
		set(type == 0 ? "shop.groups.max" : "shop.transactional.ids.max", "2");
		ck_assert_int_eq(use[type]("shop.2"), 0);
		ck_assert_int_eq(use[type]("shop.3"), POLICY_VIOLATION);
		ck_assert_int_eq(use[type]("shop.1"), 0);
		ck_assert_int_eq(use[type]("other"), 0);
		ck_assert(one_again(true));
		one_pass(ONE_SECOND);
		ck_assert_int_eq(use[type]("shop.3"), POLICY_VIOLATION);
	}
	one_ask(ONE_BROKER, KP_DELETE_GROUPS, 2, &(struct kp_delete_groups_req){ { &rk_lit("shop.1"), 1 } });
	ck_assert_int_eq(shop()->groups, 1);
	ck_assert_int_eq(commit("shop.3"), 0);
}
END_TEST

static void
expect_minutes(int least, int most)
{
	int64_t per_minute = batch(0).len * PARTITIONS / 60;

	ck_assert_int_ge(shop()->month_byte_hours, least * per_minute);
	ck_assert_int_le(shop()->month_byte_hours, most * per_minute);
}

START_TEST(byte_hours_survive_crashes_and_disk_faults_and_end_with_the_month)
{
	struct sim_world *w = rk_of(one_node()->env, struct sim_world, env);
	struct sim_faults *faults = sim_disk_faults(w->disk);

	for (int i = 0; i < PARTITIONS; i++)
		ck_assert_int_eq(produce("shop.orders", i, 0)->error_code, 0);
	one_pass(10 * MINUTE);
	expect_minutes(9, 11);
	for (int full = 0; full < 2; full++) { /* the last good file stays */
		*(full ? &faults->enospc : &faults->sync_eio) = 1000000;
		one_pass(3 * MINUTE);
		faults->enospc = faults->sync_eio = 0;
		ck_assert(one_again(false));
		expect_minutes(9, 11);
	}
	one_pass(10 * MINUTE);
	ck_assert(one_again(true));
	expect_minutes(18, 21);
	w->wall_ms += access_month_begins(access_month_of(one_wall_ms()) + 1) - one_wall_ms();
	one_pass(ONE_SECOND);
	expect_minutes(0, 1);
}
END_TEST

int
main(void)
{
	const TTest *const all[] = { the_controller_refuses_invalid_tenants,
		a_full_tenant_gets_its_retries_acknowledged_and_resumes_after_a_deletion,
		deleted_segments_count_until_their_deleted_folder_has_left_the_disk,
		a_partition_takes_no_more_producers_than_its_tenant_allows,
		a_refused_partition_gets_no_transaction_marker,
		only_new_groups_and_transactional_ids_are_refused,
		byte_hours_survive_crashes_and_disk_faults_and_end_with_the_month };

	return claims("tenants on a node", all, rk_countof(all), setup, one_stop);
}
