/* t_mirror_topics.c - the states and leader epochs of mirror topics. */
#include "base/wary.h"
#include "protocol/batch.h"
#include "protocol/gen/create_partitions.h"
#include "protocol/history.h"
#include "src/meta/mirror/store.h"
#include "src/meta/mirror/switched.h"
#include "tests/meta/mirror_help.h"

#define epoch_of(topic, index) t_partition(topic, index).leader_epoch
#define expect_state(topic, want) ck_assert_str_eq(meta_mirror_state_name(t_state(topic).state), want)
enum { JUMP = 1000000 };
static const struct rk_uuid source_id = { { 7, 7, 7 } };

static void
start(void)
{
	t_mirror_start();
	expect(OK, t_act(KP_MIRROR_START, ".*"));
}

static void
note_record(void *letters, int16_t type, int16_t version, const void *record, int64_t offset)
{
	struct meta_mirror_topic t;
	char letter = type == KP_TOPIC_RECORD ? 'T' : type == KP_PARTITION_RECORD ? 'P'
	    : meta_mirror_sets_state(type, record, &t) ? 'S' : '\0';

	(void)version, (void)offset;
	if (letter != '\0')
		*(*(char **)letters)++ = letter;
}

/* The topic, state and partition records in the batches, as the letters T, S and P. */
static const char *
order_of(struct rk_str batches)
{
	char *letters = rk_arena_get(&t_arena, (size_t)batches.len, 1), *next = letters;

	ck_assert_int_eq(meta_each((const uint8_t *)batches.at, (uint32_t)batches.len, &t_arena, note_record, &next), RK_OK);
	return letters;
}

START_TEST(a_new_topic_is_read_only_before_it_has_partitions)
{
	struct kp_update_mirror_topics_req_topics_configs config = { rk_lit("retention.ms"), rk_lit("5000") };
	mirror_item item = { KP_UPDATE_CREATE, .source_topic_id = source_id, .partition_count = 3, .replication_factor = 2,
		.source_epoch = 7, .configs = { &config, 1 } };
	struct rk_str value;

	expect(OK, t_update_one("orders", item));
	ck_assert_str_eq(order_of(t_batch), "TSPPP");
	struct meta_mirror_topic t = t_state("orders");
	ck_assert(t.state == META_MIRROR_MIRRORING && rk_uuid_eq(t.source_id, source_id) && !rk_uuid_eq(t.id, source_id));
	ck_assert_str_eq(t.mirror, "dr");
	ck_assert(meta_config(t_view(), META_OF_TOPIC, rk_lit("orders"), config.name, &value) && rk_str_is(value, "5000"));
	unchanged(OK, t_update_one("orders", item));
	unchanged(TOPIC_ALREADY_EXISTS, t_mirrored("orders", 3)); /* from another source topic */

	config.value = rk_lit("soon");
	unchanged(INVALID_CONFIG, t_update_one("other", item));
	expect(INVALID_CONFIG, t_update(SYNC, "orders", .partition_count = 9, .source_epoch = 20, .configs = { &config, 1 }));
	for (int32_t i = 0; i < 9; i++) {
		struct kp_partition_record p = t_partition("orders", i);
		ck_assert_int_eq(p.leader_epoch, (i < 3 ? 7 : 20) + META_MIRROR_EPOCH_MARGIN);
		ck_assert(p.replicas.len == 2 && !meta_has(p.replicas.at, 2, 3));
	}
	config.value = RK_STR_NULL;
	expect(OK, t_update(SYNC, "orders", .configs = { &config, 1 }));
	ck_assert(!meta_config(t_view(), META_OF_TOPIC, rk_lit("orders"), config.name, &value));
	unchanged(OK, t_update(SYNC, "orders", .partition_count = 2, .configs = { &config, 1 }));
}
END_TEST

START_TEST(invalid_updates_write_nothing)
{
	struct kp_update_mirror_topics_res r = { 0 };

	t_ordinary("a.b", 1);
	unchanged(TOPIC_ALREADY_EXISTS, t_mirrored("a.b", 1));
	unchanged(INVALID_TOPIC_EXCEPTION, t_mirrored("a_b", 1));
	unchanged(INVALID_TOPIC_EXCEPTION, t_mirrored("../t", 1));
	unchanged(INVALID_REQUEST, t_mirrored("__consumer_offsets", 1));
	unchanged(INVALID_REQUEST, t_mirrored("__cluster_metadata", 1));
	unchanged(INVALID_PARTITIONS, t_mirrored("t", INT32_MIN));
	unchanged(POLICY_VIOLATION, t_mirrored("t", INT32_MAX));
	unchanged(INVALID_REPLICATION_FACTOR, t_update(CREATE, "t", .partition_count = 1, .replication_factor = 3));
	unchanged(INVALID_REPLICATION_FACTOR, t_update(CREATE, "t", .partition_count = 1, .replication_factor = 0));
	unchanged(INVALID_REQUEST,
	    t_update(CREATE, "t", .partition_count = 1, .replication_factor = -1, .source_epoch = INT32_MAX));
	unchanged(UNKNOWN_TOPIC_ID, t_update(SYNC, "t"));
	unchanged(POLICY_VIOLATION, t_update(SYNC, "a.b", .partition_count = 2));
	unchanged(INVALID_REQUEST, t_update_one("a.b", (mirror_item){ .operation = INT8_MAX }));
	t_mirror_begin();
	meta_update_mirror_topics(&t_plan, &(struct kp_update_mirror_topics_req){ 1, -1, .mirror = rk_lit("dr") }, &r);
	unchanged(STALE_BROKER_EPOCH, t_mirror_commit(r.error_code, r.error_message));
}
END_TEST

START_TEST(topics_are_selected_by_source_name_local_name_or_id)
{
	expect(OK, t_configure(KP_MIRROR_ALTER, "dr", "topic.prefix=eu.\ntopics.started=a,b"));
	unchanged(INVALID_REQUEST, t_mirrored("a", 1));
	unchanged(POLICY_VIOLATION, t_mirrored("eu.c", 1));
	expect(OK, t_mirrored("eu.a", 1));
	expect(OK, t_mirrored("eu.b", 1));
	expect(OK, t_act(KP_MIRROR_PAUSE, "a"));
	expect_state("eu.a", "PAUSED");
	expect_state("eu.b", "MIRRORING");
	expect(OK, t_act(KP_MIRROR_RESUME, "eu.a"));
	expect_state("eu.a", "MIRRORING");
	unchanged(INVALID_REQUEST, t_act(KP_MIRROR_STOP, NULL));

	struct rk_uuid id = t_topic("eu.b").id;
	struct kp_alter_mirror_req q = { rk_lit("other"), KP_MIRROR_STOP, .topic_ids = { &id, 1 } };
	expect(OK, t_configure(KP_MIRROR_CREATE, "other", "bootstrap.servers=other:9092"));
	unchanged(OK, t_alter(q));
	q.mirror = rk_lit("dr");
	q.validate_only = true;
	unchanged(OK, t_alter(q));
	ck_assert_int_eq(t_mirror.res.topics.len, 1);
	ck_assert(rk_str_is(t_mirror.res.topics.at[0].name, "eu.b") && t_mirror.res.topics.at[0].state == META_MIRROR_STOPPED);
	expect(OK, t_act(KP_MIRROR_STOP, "a"));
	ck_assert_str_eq(t_setting("topics.started"), "b");
	q.validate_only = false;
	expect(OK, t_alter(q));
	ck_assert_str_eq(t_setting("topics.started"), "");
}
END_TEST

static enum rk_err
raise_epoch(int32_t partition, int32_t from, int32_t to)
{
	struct kp_update_mirror_topics_req_topics_partitions p = { .partition_index = partition, .leader_epoch = from,
		.new_leader_epoch = to };

	return t_update(RAISE_EPOCHS, "orders", .partitions = { &p, 1 });
}

/* Creates "orders" with two partitions, and returns the one that broker 1 leads. */
static int32_t
create_orders(void)
{
	expect(OK, t_mirrored("orders", 2));
	return t_partition("orders", 0).leader == 1 ? 0 : 1;
}

START_TEST(only_the_current_leader_raises_its_epoch)
{
	int32_t led = create_orders();

	unchanged(OK, raise_epoch(1 - led, 100, 300));
	unchanged(OK, raise_epoch(led, 99, 300));
	unchanged(OK, raise_epoch(led, 100, 50));
	unchanged(OK, raise_epoch(-1, 100, 300));
	unchanged(INVALID_REQUEST, raise_epoch(led, 100, META_MIRROR_EPOCH_MAX + 1));
	expect(OK, raise_epoch(led, 100, META_MIRROR_EPOCH_MAX));
	ck_assert_int_eq(epoch_of("orders", led), META_MIRROR_EPOCH_MAX);
	unchanged(POLICY_VIOLATION, t_act(KP_MIRROR_RECOVER, ".*"));
	expect(OK, t_act(KP_MIRROR_STOP, ".*"));
	ck_assert_int_eq(t_state("orders").boundary_epoch, kp_history_boundary(META_MIRROR_EPOCH_MAX));
}
END_TEST

static enum rk_err
add_partition(void)
{
	struct kp_create_partitions_req_topics t = { rk_lit("orders"), 3, { NULL, -1 } };
	struct kp_create_partitions_res r = { 0 };

	t_mirror_begin();
	meta_create_partitions(&t_plan, 3, &(struct kp_create_partitions_req){ .topics = { &t, 1 }, .timeout_ms = 1 }, &r);
	return t_mirror_commit(r.results.at[0].error_code, r.results.at[0].error_message);
}

START_TEST(a_stop_jumps_the_epochs_once_and_outlasts_late_requests)
{
	int32_t led = create_orders();

	t_ordinary("local", 1);
	expect(OK, raise_epoch(led, 100, 300));
	unchanged(POLICY_VIOLATION, add_partition());
	expect(OK, t_act(KP_MIRROR_STOP, "orders"));
	ck_assert_str_eq(order_of(t_batch), "PPS");
	ck_assert_int_eq(t_state("orders").boundary_epoch, 1300);
	int32_t epoch = epoch_of("orders", 0), jump = epoch - 1300;
	ck_assert(jump >= JUMP && jump < JUMP + JUMP / 4);
	for (int8_t action = KP_MIRROR_STOP; action <= KP_MIRROR_RECOVER; action++)
		unchanged(OK, t_act(action, "orders"));
	unchanged(POLICY_VIOLATION, raise_epoch(led, epoch, epoch + 1));
	unchanged(POLICY_VIOLATION, t_update(SYNC, "orders", .partition_count = 5));
	unchanged(TOPIC_ALREADY_EXISTS, t_mirrored("orders", 5));
	unchanged(POLICY_VIOLATION, t_mirrored("late", 1));
	unchanged(POLICY_VIOLATION, t_update(CLAIM, "local"));
	unchanged(POLICY_VIOLATION, t_update(FAIL_BACK, "local", .boundary_epoch = 1000));
	expect(OK, add_partition());
	for (int32_t i = 0; i < 3; i++)
		ck_assert_int_eq(epoch_of("orders", i), epoch);
}
END_TEST

START_TEST(recover_gives_a_topic_one_new_epoch)
{
	struct rk_str all = rk_lit(".*");

	expect(OK, raise_epoch(create_orders(), 100, 300));
	expect(OK, t_alter((struct kp_alter_mirror_req){ rk_lit("dr"), KP_MIRROR_RECOVER, .patterns = { &all, 1 },
	    .accept_loss = true }));
	ck_assert(epoch_of("orders", 0) == 301 && epoch_of("orders", 1) == 301 && t_state("orders").accept_loss_epoch == 301);
	expect(OK, t_act(KP_MIRROR_RECOVER, ".*"));
	ck_assert(epoch_of("orders", 0) == 302 && t_state("orders").accept_loss_epoch == 0);
	expect(OK, t_act(KP_MIRROR_PAUSE, ".*"));
	unchanged(OK, t_alter((struct kp_alter_mirror_req){ rk_lit("dr"), KP_MIRROR_RECOVER, .patterns = { &all, 1 },
	    .accept_loss = true }));
	expect(OK, t_act(KP_MIRROR_RESUME, ".*"));

	struct kp_update_mirror_topics_req_topics_partitions failed = { .leader_epoch = 301 };
	unchanged(OK, t_update(LAGGED, "orders", .partitions = { &failed, 1 }));
	failed.leader_epoch++;
	expect(OK, t_update(LAGGED, "orders", .partitions = { &failed, 1 }));
	expect(OK, t_update(ALIGNED, "orders"));
	expect(OK, t_act(KP_MIRROR_RECOVER, "orders"));
	ck_assert(t_state("orders").lagged && t_state("orders").aligned);
	expect(OK, t_alter((struct kp_alter_mirror_req){ .mirror = rk_lit("dr"), .action = KP_MIRROR_RECOVER,
	    .patterns = { &rk_lit("orders"), 1 }, .topic_ids.len = -1, .accept_loss = true }));
	ck_assert(!t_state("orders").lagged && t_state("orders").aligned);
}
END_TEST

START_TEST(a_claimed_topic_is_confirmed_or_released_without_an_epoch_jump)
{
	struct kp_update_mirror_topics_req_topics_partitions seen = { .leader_epoch = 1 };

	t_ordinary("orders", 1);
	expect(OK, t_update(CLAIM, "orders", .source_epoch = 5 * JUMP));
	ck_assert_str_eq(order_of(t_batch), "SP");
	unchanged(OK, t_update(CLAIM, "orders"));
	unchanged(OK, t_act(KP_MIRROR_RESUME, ".*"));
	unchanged(POLICY_VIOLATION, raise_epoch(0, 1, 5 * JUMP));
	expect_state("orders", "PENDING");
	expect(OK, t_update(RELEASE, "orders"));
	ck_assert_str_eq(order_of(t_batch), "PS");
	unchanged(OK, t_update(RELEASE, "orders"));
	unchanged(POLICY_VIOLATION, t_update(CONFIRM, "orders"));
	expect(OK, t_update(CLAIM, "orders"));
	expect(OK, t_act(KP_MIRROR_STOP, ".*"));
	expect_state("orders", "NONE");
	ck_assert_int_eq(epoch_of("orders", 0), 4);

	expect(OK, t_act(KP_MIRROR_START, ".*"));
	expect(OK, t_update(CLAIM, "orders"));
	unchanged(FENCED_LEADER_EPOCH, t_update(CONFIRM, "orders", .partitions = { &seen, 1 }));
	seen.leader_epoch = 5;
	expect(OK, t_update(CONFIRM, "orders", .partitions = { &seen, 1 }));
	expect_state("orders", "MIRRORING");
	unchanged(POLICY_VIOLATION, t_update(RELEASE, "orders"));
}
END_TEST

START_TEST(fail_back_needs_epochs_below_the_boundary)
{
	create_orders();
	expect(OK, t_act(KP_MIRROR_STOP, ".*"));
	expect(OK, t_act(KP_MIRROR_START, ".*"));
	mirror_item item = { KP_UPDATE_FAIL_BACK, .source_topic_id = source_id, .boundary_epoch = epoch_of("orders", 0),
		.source_epoch = 3 * JUMP };
	unchanged(POLICY_VIOLATION, t_update(CLAIM, "orders"));
	unchanged(POLICY_VIOLATION, t_update_one("orders", item));
	item.boundary_epoch++;
	expect(OK, t_update_one("orders", item));
	ck_assert_str_eq(order_of(t_batch), "SPP");
	struct meta_mirror_topic t = t_state("orders");
	ck_assert(t.state == META_MIRROR_MIRRORING && t.fail_back_epoch == item.boundary_epoch && t.boundary_epoch == 0);
	ck_assert(rk_uuid_eq(t.source_id, source_id));
	unchanged(OK, t_update(REVIEWED, "orders", .boundary_epoch = item.boundary_epoch - 1)); /* of an earlier switch */
	ck_assert_uint_eq(st_count(t_view()->txn, META_QUOTA), 5);
	expect(OK, t_update(REVIEWED, "orders", .boundary_epoch = item.boundary_epoch));
	ck_assert_uint_eq(st_count(t_view()->txn, META_QUOTA), 3);
	ck_assert_int_eq(epoch_of("orders", 1), item.source_epoch + META_MIRROR_EPOCH_MARGIN);
	unchanged(OK, t_update_one("orders", item));
}
END_TEST

/* Returns the fail-back's epoch. */
static int32_t
stop_and_fail_back(void)
{
	expect(OK, t_act(KP_MIRROR_STOP, ".*"));
	expect(OK, t_act(KP_MIRROR_START, ".*"));
	int32_t boundary = epoch_of("orders", 0) + 1;
	expect(OK, t_update(FAIL_BACK, "orders", .source_topic_id = source_id, .boundary_epoch = boundary));
	return boundary;
}

START_TEST(a_stop_keeps_the_note_of_a_fail_back_only_before_its_review)
{
	create_orders();
	int32_t epoch = stop_and_fail_back();
	struct meta_mirror_topic t = t_state("orders");
	for (int i = 0; i < 2; i++) {
		expect(OK, t_act(KP_MIRROR_STOP, ".*"));
		ck_assert_int_eq(meta_mirror_stale_fail_back(t_view(), rk_lit("dr"), t.id), epoch);
	}
	stop_and_fail_back();
	t_begin();
	meta_mirror_plan_switch_epoch(&t_plan, &t, 0); /* the review of an earlier release */
	t_commit();
	expect(OK, t_act(KP_MIRROR_STOP, ".*"));
	ck_assert_int_eq(meta_mirror_stale_fail_back(t_view(), rk_lit("dr"), t.id), 0);
}
END_TEST

START_TEST(a_list_of_stale_groups_only_shrinks)
{
	int64_t any = META_MIRROR_ANY_GROUP, groups[] = { 7, 8, 9 };

	create_orders();
	stop_and_fail_back();
	struct rk_uuid id = t_state("orders").id;
	int32_t epoch = meta_mirror_switch_epoch(t_view(), rk_lit("dr"), id);
	unchanged(OK, t_update(REVIEWED, "orders", .boundary_epoch = -1, .stale_groups = { groups, 3 }));
	expect(OK, t_update(REVIEWED, "orders", .boundary_epoch = epoch, .stale_groups = { &any, 1 }));
	for (int first = 0; first < 3; first++) {
		expect(OK, t_update(REVIEWED, "orders", .boundary_epoch = -1, .stale_groups = { groups + first, 3 - first }));
		for (int i = first; i <= 3; i++)
			ck_assert_int_eq(meta_mirror_stale_group(t_view(), rk_lit("dr"), id, i - first), i < 3 ? groups[i] : 0);
	}
	unchanged(OK, t_update(REVIEWED, "orders", .boundary_epoch = -1, .stale_groups = { groups + 1, 2 })); /* late */
}
END_TEST

START_TEST(only_the_named_stop_is_undone)
{
	create_orders();
	expect(OK, t_act(KP_MIRROR_STOP, ".*"));
	int32_t first = t_state("orders").boundary_epoch, epoch = epoch_of("orders", 0);
	mirror_item item = { KP_UPDATE_UNDO_STOP, .source_topic_id = t_state("orders").source_id, .boundary_epoch = first };
	unchanged(POLICY_VIOLATION, t_update_one("orders", item)); /* it is not started */
	expect(OK, t_act(KP_MIRROR_START, ".*"));
	item.source_epoch = first;
	unchanged(POLICY_VIOLATION, t_update_one("orders", item));
	item.source_epoch = first - 1;
	expect(OK, t_update_one("orders", item));
	ck_assert(t_state("orders").state == META_MIRROR_MIRRORING && t_state("orders").undo_epoch == first);
	ck_assert_int_eq(epoch_of("orders", 0), epoch + 1);
	unchanged(OK, t_update_one("orders", item));
	expect(OK, t_act(KP_MIRROR_STOP, ".*"));
	expect(OK, t_act(KP_MIRROR_START, ".*"));
	unchanged(POLICY_VIOLATION, t_update_one("orders", item));
	item.boundary_epoch = t_state("orders").boundary_epoch;
	expect(OK, t_update_one("orders", item));
	ck_assert_int_eq(t_state("orders").undo_epoch, first); /* a replica may still have the first stop's records */
}
END_TEST

START_TEST(a_counted_topic_fails_back_only_while_it_is_read_only)
{
	mirror_item freeze = { KP_UPDATE_READ_ONLY, .boundary_epoch = 1000 };
	mirror_item follow = { KP_UPDATE_FAIL_BACK, .boundary_epoch = 1000, .needs_read_only = true };

	t_ordinary("orders", 1);
	unchanged(POLICY_VIOLATION, t_update_one("orders", follow));
	expect(OK, t_update_one("orders", freeze));
	unchanged(OK, t_update_one("orders", freeze));
	expect(OK, t_update_one("orders", follow));
	unchanged(OK, t_update_one("orders", freeze));
	expect(OK, t_act(KP_MIRROR_STOP, ".*"));
	expect(OK, t_act(KP_MIRROR_START, ".*"));
	unchanged(POLICY_VIOLATION, t_update_one("orders", freeze)); /* it arrives after the next stop */
	follow.operation = KP_UPDATE_UNDO_STOP;
	follow.boundary_epoch = freeze.boundary_epoch = t_state("orders").boundary_epoch;
	unchanged(POLICY_VIOLATION, t_update_one("orders", follow));
	expect(OK, t_update_one("orders", freeze));
	expect(OK, t_update_one("orders", follow));
}
END_TEST

START_TEST(repeated_admissions_do_not_read_the_partitions_again)
{
	static mirror_item items[100000];

	expect(OK, t_mirrored("wide", 5000));
	expect(OK, t_act(KP_MIRROR_STOP, ".*"));
	expect(OK, t_act(KP_MIRROR_START, ".*"));
	struct rk_uuid id = t_topic("wide").id;
	for (size_t i = 0; i < rk_countof(items); i++)
		items[i] = (mirror_item){ i % 2 == 0 ? KP_UPDATE_FAIL_BACK : KP_UPDATE_CLAIM, .topic_id = id, .boundary_epoch = 1 };
	unchanged(POLICY_VIOLATION, t_update_all(items, 1));
	unchanged(INVALID_REQUEST, t_update_all(items, 3));
	unchanged(INVALID_REQUEST, t_update_all(items, rk_countof(items)));
	mentions("twice");
}
END_TEST

START_TEST(one_request_stops_100000_partitions_and_no_batch_splits_a_topic)
{
	enum { TOPICS = 10000 };
	static mirror_item items[TOPICS];
	static char names[TOPICS][8];
	struct meta_mirror_topic t;
	size_t records = 0;

	rk_wary = false;
	for (int i = 0; i < TOPICS; i++) {
		snprintf(names[i], sizeof names[i], "t%d", i);
		items[i] = (mirror_item){ KP_UPDATE_CREATE, rk_str_of(names[i]), .partition_count = 10, .replication_factor = 2 };
	}
	expect(THROTTLING_QUOTA_EXCEEDED, t_update_all(items, TOPICS));
	expect(THROTTLING_QUOTA_EXCEEDED, t_update_all(items, TOPICS));
	expect(OK, t_update_all(items, TOPICS));
	expect(OK, t_act(KP_MIRROR_STOP, "t.*"));
	ck_assert_int_eq(t_mirror.res.topics.len, TOPICS);
	ck_assert(!meta_mirror_find_read_only(t_view(), &t));
	for (const char *at = t_batch.at; at < t_batch.at + t_batch.len; at += kp_batch_bytes(at)) {
		size_t count = strlen(order_of((struct rk_str){ at, (int32_t)kp_batch_bytes(at) }));
		ck_assert(count % 11 == 0 && count < META_RECORDS_MAX + 11);
		records += count;
	}
	ck_assert_uint_eq(records, 11 * TOPICS);
}
END_TEST

int
main(void)
{
	const TTest *const tests[] = { a_new_topic_is_read_only_before_it_has_partitions, invalid_updates_write_nothing,
		topics_are_selected_by_source_name_local_name_or_id, only_the_current_leader_raises_its_epoch,
		a_stop_jumps_the_epochs_once_and_outlasts_late_requests, recover_gives_a_topic_one_new_epoch,
		a_claimed_topic_is_confirmed_or_released_without_an_epoch_jump, fail_back_needs_epochs_below_the_boundary,
		a_stop_keeps_the_note_of_a_fail_back_only_before_its_review, a_list_of_stale_groups_only_shrinks,
		only_the_named_stop_is_undone,
		a_counted_topic_fails_back_only_while_it_is_read_only,
		repeated_admissions_do_not_read_the_partitions_again,
		one_request_stops_100000_partitions_and_no_batch_splits_a_topic };

	return claims("mirror_topics", tests, rk_countof(tests), start, t_mirror_stop);
}
