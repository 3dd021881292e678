/* t_events.c - the log lines for state changes and waits, on three simulated nodes. All times are simulated. */
#include "protocol/gen/add_partitions_to_txn.h"
#include "protocol/gen/alter_partition_reassignments.h"
#include "protocol/gen/consumer_group_heartbeat.h"
#include "protocol/gen/create_partitions.h"
#include "protocol/gen/create_topics.h"
#include "protocol/gen/delete_groups.h"
#include "protocol/gen/delete_records.h"
#include "protocol/gen/delete_topics.h"
#include "protocol/gen/elect_leaders.h"
#include "protocol/gen/find_coordinator.h"
#include "protocol/gen/incremental_alter_configs.h"
#include "protocol/gen/init_producer_id.h"
#include "protocol/gen/join_group.h"
#include "protocol/gen/keys.h"
#include "protocol/gen/leave_group.h"
#include "protocol/gen/produce.h"
#include "protocol/gen/share_group_heartbeat.h"
#include "protocol/gen/sync_group.h"
#include "tests/claim.h"
#include "tests/coord/streams_help.h"
#include "tests/node/logged_cluster.h"
#include "tests/sim/world/whole.h"

enum { TOPIC = 2, BROKER = 4, GROUP_KEY = 0, TRANSACTION_KEY = 1 };

#define TEXT(...) rk_arena_print(cluster_arena(), __VA_ARGS__).at
#define CHECK_LOG(condition, ...) ck_assert_msg((condition) || (log_print(), false), __VA_ARGS__)
#define expect_within(ms, id, pattern) CHECK_LOG(log_await(id, pattern, ms) >= 0, "node %d: no line %s", id, pattern)
#define expect(id, pattern) expect_within(60000, id, pattern)
#define expect_count(count, id, pattern) \
	CHECK_LOG(log_count(id, RK_INFO, pattern) == (count), "%u lines %s", log_count(id, RK_INFO, pattern), pattern)

static int32_t
other_than(int32_t a, int32_t b)
{
	return a != 1 && b != 1 ? 1 : a != 2 && b != 2 ? 2 : 3;
}

/* replicas: the same for all partitions, one digit per broker. */
static void
create_topic(const char *name, int32_t partitions, const char *replicas)
{
	struct kp_create_topics_req_topics_assignments *where
	    = rk_arena_get(cluster_arena(), (size_t)partitions, sizeof *where);
	struct kp_create_topics_req_topics t = { rk_str_of(name), -1, -1, .assignments = { where, partitions } };
	int32_t ids[NODES], count = 0;

	for (; replicas[count] != '\0'; count++)
		ids[count] = replicas[count] - '0';
	for (int32_t i = 0; i < partitions; i++)
		where[i] = (struct kp_create_topics_req_topics_assignments){ i, { ids, count } };
	struct kp_create_topics_res *res = cluster_ask(cluster_controller(), KP_CREATE_TOPICS, 7,
	    &(struct kp_create_topics_req){ .topics = { &t, 1 }, .timeout_ms = 30000 });
	ck_assert_int_eq(res->topics.at[0].error_code, 0);
	cluster_pass(100);
}

static int16_t
set_config(int8_t type, const char *resource, const char *key, const char *value, bool validate_only)
{
	struct kp_incremental_alter_configs_req_resources_configs c = { rk_str_of(key), value == NULL, rk_str_of(value) };
	struct kp_incremental_alter_configs_req_resources r = { type, rk_str_of(resource), { &c, 1 } };
	struct kp_incremental_alter_configs_res *res = cluster_ask(1, KP_INCREMENTAL_ALTER_CONFIGS, 1,
	    &(struct kp_incremental_alter_configs_req){ { &r, 1 }, validate_only });

	return res->responses.at[0].error_code;
}

static int16_t
produce(int32_t id, const char *topic, int16_t acks)
{
	struct sim_batch b = { .seed = 1, .count = 5, .value_max = 500, .ms = rk_wall(&cluster_world(id)->env),
		.producer = -1 };
	struct rk_str bytes = sim_batch_make(&b, cluster_arena());
	struct kp_produce_req_topic_data_partition_data part = { 0, { (uint8_t *)(uintptr_t)bytes.at, bytes.len, NULL } };
	struct kp_produce_req_topic_data t = { .name = rk_str_of(topic), .partition_data = { &part, 1 } };
	struct kp_produce_res *res = cluster_ask(id, KP_PRODUCE, 12,
	    &(struct kp_produce_req){ RK_STR_NULL, acks, 1000, { &t, 1 } });

	return res->responses.at[0].partition_responses.at[0].error_code;
}

static void
reassign(const char *topic, int32_t *replicas, int32_t count)
{
	struct kp_alter_partition_reassignments_req_topics_partitions p = { 0, { replicas, count } };
	struct kp_alter_partition_reassignments_req_topics t = { rk_str_of(topic), { &p, 1 } };
	struct kp_alter_partition_reassignments_res *res = cluster_ask(1, KP_ALTER_PARTITION_REASSIGNMENTS, 0,
	    &(struct kp_alter_partition_reassignments_req){ 30000, true, { &t, 1 } });

	ck_assert_int_eq(res->responses.at[0].partitions.at[0].error_code, 0);
}

/* The internal topics have one partition, so one node coordinates all keys of a type. */
static int32_t
coordinator(int8_t type)
{
	struct kp_find_coordinator_req q = { .key = rk_lit("any"), .key_type = type };
	struct kp_find_coordinator_res *res;

	for (int tries = 0; (res = cluster_ask(1, KP_FIND_COORDINATOR, 3, &q))->error_code != 0; tries++) {
		ck_assert_int_lt(tries, 100);
		cluster_pass(100);
	}
	cluster_pass(1000);
	return res->node_id;
}

/* --- metadata */

START_TEST(every_node_logs_topic_changes_once)
{
	struct kp_create_partitions_req_topics more = { rk_lit("orders"), 5, { NULL, -1 } };
	struct rk_str name = rk_lit("orders");

	create_topic("orders", 3, "12");
	cluster_ask(2, KP_CREATE_PARTITIONS, 3, &(struct kp_create_partitions_req){ { &more, 1 }, .timeout_ms = 30000 });
	cluster_ask(3, KP_DELETE_TOPICS, 5,
	    &(struct kp_delete_topics_req){ .topic_names = { &name, 1 }, .timeout_ms = 30000 });
	cluster_pass(5000);
	for (int32_t id = 1; id <= NODES; id++) {
		expect_count(1, id, "Created topic orders (ID *) with 3 partitions and replication factor 2.");
		expect_count(1, id, "Increased the partition count of topic orders from 3 to 5.");
		expect_count(1, id, "Deleted topic orders (ID ");
		expect_count(3, id, "");
	}
}
END_TEST

START_TEST(configs_are_logged_without_secrets_or_rejected_changes)
{
	create_topic("t", 1, "1");
	ck_assert_int_eq(set_config(TOPIC, "t", "retention.ms", "77777", false), 0);
	ck_assert_int_eq(set_config(TOPIC, "t", "retention.ms", NULL, false), 0);
	ck_assert_int_eq(set_config(TOPIC, "t", "retention.ms", "88888", true), 0);
	ck_assert_int_ne(set_config(TOPIC, "t", "segment.ms", "soon", false), 0);
	ck_assert_int_eq(set_config(BROKER, "1", "listener.name.x.ssl.key.password", "hunter2", false), 0);
	ck_assert_int_eq(set_config(BROKER, "", "plugin.api.key", "hunter2", false), 0);
	cluster_pass(1000);
	expect_count(NODES, ANY_NODE, "Set the config retention.ms=77777 for topic t.");
	expect_count(NODES, ANY_NODE, "Removed the config retention.ms of topic t.");
	expect_count(NODES, ANY_NODE, "Set the config listener.name.x.ssl.key.password=?hidden? for broker 1.");
	expect_count(NODES, ANY_NODE, "Set the config plugin.api.key=?hidden? for all brokers.");
	expect_count(4 * NODES, ANY_NODE, "the config");
	ck_assert_uint_eq(log_count(ANY_NODE, RK_DEBUG, "hunter2"), 0);
}
END_TEST

START_TEST(a_restart_does_not_log_old_records)
{
	int32_t follower = other_than(cluster_controller(), 0);

	create_topic("before", 1, "123");
	cluster_kill(follower);
	create_topic("meanwhile", 1, TEXT("%d", cluster_controller()));
	cluster_pass(5000);
	log_clear();
	cluster_restart(follower, NULL);
	expect(follower, TEXT("Broker %d registered with broker epoch * PLAINTEXT://n%d:9092.", follower, follower));
	expect(follower, TEXT("Broker %d is unfenced", follower));
	create_topic("after", 1, "123");
	expect(follower, "Created topic after");
	expect_count(1, follower, "Created topic");
	expect_count(0, follower, "is fenced");
}
END_TEST

START_TEST(a_failover_of_10000_partitions_takes_a_few_lines)
{
	int32_t active = cluster_controller(), victim = other_than(active, 0), heir = other_than(active, victim);

	for (int i = 0; i < 4; i++)
		create_topic(TEXT("t%d", i), 2500, TEXT("%d%d", victim, heir));
	cluster_pass(3000);
	log_clear();
	cluster_kill(victim);
	cluster_pass(10000);
	expect_count(1, active, TEXT("Fenced broker %d: its connection was lost", victim));
	const char *detail = TEXT("Partition t?-*: the leader changed from broker %d to broker %d (broker %d is fenced). "
	    "Leader %d, leader epoch 1, ISR ?%d?", victim, heir, victim, heir, heir);
	for (int32_t id = active, i = 0; i < 2; id = heir, i++) {
		expect_count(1, id, TEXT("Broker %d is fenced", victim));
		expect_count(3, id, detail);
		expect_count(1, id, TEXT("9997 more leader changes (broker %d is fenced)", victim));
		ck_assert_uint_eq(log_count(id, RK_DEBUG, detail), 10000);
		CHECK_LOG(log_count(id, RK_INFO, "") <= 6, "node %d logged too much", id);
	}
	log_clear();
	cluster_restart(victim, NULL);
	cluster_pass(15000);
	ck_assert_uint_eq(log_count(active, RK_DEBUG, TEXT("the ISR expanded from * (broker %d caught up)", victim)), 10000);
	CHECK_LOG(log_count(active, RK_INFO, "") <= 15, "the recovery logged too much");
}
END_TEST

START_TEST(leader_changes_have_their_reason)
{
	int32_t active = cluster_controller(), first = other_than(active, 0), second = other_than(active, first);

	create_topic("pair", 1, TEXT("%d%d", first, second));
	create_topic("sole", 1, TEXT("%d", first));
	cluster_shut_down(first);
	expect(active, TEXT("Partition pair-0: the leader changed from * (broker %d is shutting down)", first));
	expect(active, TEXT("Partition sole-0: no leader (broker %d is shutting down", first));
	expect(active, TEXT("Broker %d is fenced *: its controlled shutdown is complete", first));
	expect(first, "node stopped");
	cluster_kill(first);
	cluster_restart(first, NULL);
	expect(active, TEXT("Partition sole-0: the leader changed from none to broker %d", first));
	expect(active, "Partition pair-0: the ISR expanded");
	cluster_ask(active, KP_ELECT_LEADERS, 2, &(struct kp_elect_leaders_req){ 0, { NULL, -1 }, 30000 });
	expect(active, TEXT("Partition pair-0: the leader changed from * (broker %d is the preferred leader)", first));
}
END_TEST

START_TEST(reassignments_start_complete_and_are_cancelled)
{
	create_topic("t", 1, "12");
	reassign("t", (int32_t[]){ 2, 3 }, 2);
	expect(1, "Partition t-0: a reassignment started, adding ?3? and removing ?1?.");
	expect(1, "Partition t-0: the reassignment was completed. Leader 2, * replicas ?2,3?.");
	int32_t down = cluster_controller() == 2 ? 3 : 2, up = 5 - down;
	create_topic("u", 1, TEXT("%d", up));
	cluster_kill(down);
	reassign("u", &down, 1);
	reassign("u", NULL, -1);
	expect(1, TEXT("Partition u-0: the reassignment was cancelled. Leader %d", up));
	expect_count(0, 1, "Partition u-0: the reassignment was completed");
}
END_TEST

/* --- outages */

/* A surviving active controller plans changes that are never committed. */
static void
lose_the_quorum(bool controller_survives)
{
	int32_t survivor = controller_survives ? cluster_controller() : other_than(cluster_controller(), 0);
	int32_t a = other_than(survivor, 0), b = other_than(survivor, a);

	create_topic("led", 1, TEXT("%d%d%d", survivor, a, b));
	create_topic("followed", 1, TEXT("%d%d%d", a, survivor, b));
	ck_assert_int_eq(produce(survivor, "led", -1), 0);
	log_clear();
	cluster_kill(a);
	cluster_kill(b);
	ck_assert_int_eq(produce(survivor, "led", 1), 0);
	expect_within(7000, survivor, TEXT("The metadata quorum has no leader: 1 of 3 voters is reachable from this node. "
	    "Unreachable: node %d at n%d:9093 (*), node %d at n%d:9093 (*). Waited 3 s so far.", a, a, b, b));
	cluster_pass(90000);
	expect_count(5, survivor, "The metadata quorum has no leader"); /* after 3, 8, 18, 38 and 78 s */
	expect(survivor, "Waiting for the active controller to commit ISR changes");
	expect(survivor, TEXT("Cannot replicate from broker %d at n%d:9092", a, a));
	expect_count(0, survivor, "Partition ");
	expect_count(0, survivor, "[Ff]enc");
	expect_count(0, survivor, "shrink");
	cluster_restart(a, NULL);
	expect(survivor, "The metadata quorum has a leader again: node ");
	expect(survivor, "The pending ISR changes were resolved");
	expect(survivor, TEXT("Broker %d is fenced", b));
}

START_TEST(a_controller_without_a_quorum_logs_the_wait_and_no_changes)
{
	lose_the_quorum(true);
}
END_TEST

START_TEST(a_follower_without_a_quorum_logs_the_wait_and_no_changes)
{
	lose_the_quorum(false);
}
END_TEST

START_TEST(a_network_partition_shows_on_both_sides)
{
	int32_t alone = cluster_controller(), other = other_than(alone, 0);

	create_topic("t", 1, TEXT("%d%d", alone, other));
	ck_assert_int_eq(produce(alone, "t", -1), 0);
	cluster_isolate(alone, true);
	ck_assert_int_eq(produce(alone, "t", 1), 0);
	expect_within(8000, alone, "The metadata quorum has no leader: 1 of 3 voters is reachable");
	expect(ANY_NODE, TEXT("leads the metadata quorum in epoch *. The previous leader, node %d, stopped respond", alone));
	expect(ANY_NODE, TEXT("Fenced broker %d: neither the controllers nor the other brokers hear from it", alone));
	expect(other, TEXT("Partition t-0: the leader changed from broker %d to broker %d", alone, other));
	cluster_isolate(alone, false);
	expect(alone, "The metadata quorum has a leader again");
	expect(alone, TEXT("t-0: truncated the log from offset 10 to 5, where * the leader (broker %d)", other));
}
END_TEST

START_TEST(a_wrong_advertised_address_shows_on_the_followers)
{
	int32_t active = cluster_controller(), wrong = other_than(active, 0);

	cluster_kill(wrong);
	cluster_restart(wrong, "advertised.listeners=PLAINTEXT://nowhere:9092");
	expect(active, TEXT("Broker %d registered * PLAINTEXT://nowhere:9092", wrong));
	expect(wrong, "ready in");
	create_topic("t", 1, TEXT("%d%d", wrong, active));
	expect_within(5000, active, TEXT("Cannot replicate from broker %d at nowhere:9092 (*advertised.listeners", wrong));
	ck_assert_int_eq(produce(wrong, "t", 1), 0);
	expect(active, TEXT("Partition t-0: the ISR shrank * (broker %d did not keep up with the leader)", active));
	cluster_kill(wrong);
	cluster_restart(wrong, NULL);
	expect(active, TEXT("Replication from broker %d * after", wrong));
}
END_TEST

/* The jobs that the node gives its workers from now on end 15 s from now. */
static void
hang_disk(int32_t id)
{
	struct sim_world *w = cluster_world(id);

	for (uint32_t i = 0; i < w->lanes; i++)
		w->lane[i].free_us = w->sim->now_us + 15000000;
}

START_TEST(a_hung_disk_is_not_blamed_on_the_quorum)
{
	int32_t slow = other_than(cluster_controller(), 0);

	hang_disk(slow);
	expect_within(5000, slow, "Waiting for the disk of the metadata log: a write to *data has not completed after 3 s");
	expect(slow, "The write to the metadata log completed after 1? s");
	cluster_pass(5000);
	expect_count(0, ANY_NODE, "The metadata quorum has no leader");
	hang_disk(slow);
	cluster_pass(2000);
	cluster_shut_down(slow);
	expect(slow, "Shutdown has been waiting for 2 s for the * to be synced to disk");
}
END_TEST

START_TEST(a_full_disk_is_logged_until_there_is_space)
{
	struct sim_disk *disk = cluster_world(1)->disk;

	create_topic("t", 1, "1");
	ck_assert_int_eq(produce(1, "t", -1), 0);
	sim_disk_faults(disk)->space_bytes = sim_disk_used(disk);
	for (int i = 0; produce(1, "t", -1) == 0; i++)
		ck_assert_int_lt(i, 1000);
	expect_within(1000, 1, "The disk of log directory *data is full, and produce requests");
	cluster_pass(30000);
	expect_count(0, 1, "accepts writes again");
	sim_disk_faults(disk)->space_bytes = 0;
	ck_assert_int_eq(produce(1, "t", -1), 0);
	expect(1, "Log directory *data accepts writes again");
}
END_TEST

START_TEST(startup_says_what_it_waits_for)
{
	for (int32_t id = 1; id <= NODES; id++)
		cluster_kill(id);
	cluster_restart(1, NULL);
	expect_within(5000, 1, "Startup has been waiting for ? s: no leader of the metadata quorum is known");
	expect_within(1000, 1, "1 of 3 voters is reachable");
	cluster_restart(2, NULL);
	expect(1, "Startup is complete after waiting for");
}
END_TEST

START_TEST(a_healthy_idle_cluster_logs_nothing)
{
	create_topic("t", 3, "123");
	log_clear();
	cluster_pass(60000);
	expect_count(0, ANY_NODE, "");
}
END_TEST

/* --- groups and transactions */

static struct rk_str
classic_join(int32_t at, const char *reason)
{
	struct kp_join_group_req_protocols protocol = { rk_lit("range"), rk_lit("") };
	struct kp_join_group_req q = { rk_lit("old"), 30000, 5000, rk_lit(""), RK_STR_NULL, rk_lit("consumer"),
		{ &protocol, 1 }, rk_str_of(reason) };

	q.member_id = ((struct kp_join_group_res *)cluster_ask(at, KP_JOIN_GROUP, 9, &q))->member_id;
	struct kp_join_group_res *res = cluster_ask(at, KP_JOIN_GROUP, 9, &q);
	ck_assert_int_eq(res->error_code, 0);
	struct kp_sync_group_req sync = { q.group_id, res->generation_id, q.member_id, RK_STR_NULL, q.protocol_type,
		.protocol_name = protocol.name };
	ck_assert_int_eq(((struct kp_sync_group_res *)cluster_ask(at, KP_SYNC_GROUP, 5, &sync))->error_code, 0);
	return q.member_id;
}

static int16_t
consumer_heartbeat(int32_t at, const char *group, int32_t epoch, const char *topic)
{
	struct rk_str name = rk_str_of(topic);
	struct kp_consumer_group_heartbeat_req q = { rk_str_of(group), rk_lit("m1"), epoch, RK_STR_NULL, RK_STR_NULL, 60000,
		{ &name, 1 }, RK_STR_NULL, RK_STR_NULL, { NULL, 0 } };

	return ((struct kp_consumer_group_heartbeat_res *)cluster_ask(at, KP_CONSUMER_GROUP_HEARTBEAT, 1, &q))->error_code;
}

START_TEST(a_classic_rebalance_names_its_causes)
{
	int32_t at = coordinator(GROUP_KEY);
	struct rk_str first = classic_join(at, NULL), group = rk_lit("old");

	expect(at, TEXT("Classic group old rebalanced to generation 1 with 1 member in * ms: member %.*s (client ID sim, "
	    "host *) joined.", first.len, first.at));
	struct rk_str second = classic_join(at, "scaling\nup");
	expect(at, TEXT("generation 2 with 1 member in 50?? ms: member %.*s * joined with the reason \"scaling?up\"; "
	    "member %.*s * was removed: it did not complete the rebalance", second.len, second.at, first.len, first.at));
	struct kp_leave_group_req_members leaver = { second, RK_STR_NULL, rk_lit("poll timeout") };
	cluster_ask(at, KP_LEAVE_GROUP, 5, &(struct kp_leave_group_req){ group, rk_lit(""), { &leaver, 1 } });
	expect(at, "generation 3 with 0 members * left with the reason \"poll timeout\".");
	classic_join(at, NULL);
	expect(at, "generation 5 with 0 members * was removed: no heartbeat within the session timeout of 30000 ms.");
	cluster_ask(at, KP_DELETE_GROUPS, 2, &(struct kp_delete_groups_req){ { &group, 1 } });
	expect(at, "Deleted group old with 0 committed offsets (DeleteGroups request).");
	expect_count(5, ANY_NODE, "Classic group");
}
END_TEST

START_TEST(consumer_share_and_streams_groups_name_the_member)
{
	int32_t at = coordinator(GROUP_KEY);
	struct rk_str topic = rk_lit("t");
	struct kp_share_group_heartbeat_req share = { rk_lit("queue"), rk_lit("s1"), 0, RK_STR_NULL, { &topic, 1 } };
	struct kp_streams_group_heartbeat_req streams = streams_beat("app", "x1", 0, "t", cluster_arena());

	create_topic("t", 2, "123");
	ck_assert_int_eq(consumer_heartbeat(at, "new", 0, "t"), 0);
	expect(at, "Consumer group new rebalances to epoch ? with 1 member: member m1 (client ID sim, host *) joined.");
	ck_assert_int_eq(consumer_heartbeat(at, "new", 0, "later"), 0);
	expect(at, "Consumer group new * with 1 member: member m1 * changed its subscription");
	create_topic("later", 1, "123");
	ck_assert_int_eq(consumer_heartbeat(at, "new", 0, "later"), 0);
	expect(at, "Consumer group new * with 1 member: the subscribed topics or their partitions changed.");
	ck_assert_int_eq(consumer_heartbeat(at, "new", -1, "later"), 0);
	expect(at, "Consumer group new * with 0 members: member m1 * left.");
	cluster_ask(at, KP_SHARE_GROUP_HEARTBEAT, 1, &share);
	cluster_ask(at, KP_STREAMS_GROUP_HEARTBEAT, 0, &streams);
	expect(at, "Share group queue rebalances to epoch ? with 1 member: member s1 * joined.");
	expect(at, "Streams group app rebalances to epoch ? with 1 member: member x1 * joined.");
	expect(at, "Share group queue * with 0 members: member s1 * was removed: no heartbeat");
	expect(at, "Streams group app * with 0 members: member x1 was removed: no heartbeat");
}
END_TEST

START_TEST(a_thousand_groups_take_a_few_lines)
{
	int32_t at = coordinator(GROUP_KEY);

	for (int i = 0; i < 1000; i++)
		ck_assert_int_eq(consumer_heartbeat(at, TEXT("g%d", i), 0, "t"), 0);
	cluster_pass(15000);
	log_clear();
	cluster_pass(60000);
	ck_assert_uint_eq(log_count(at, RK_DEBUG, "was removed: no heartbeat"), 1000);
	expect(at, " more group rebalances (session timeout) in the last");
	CHECK_LOG(log_count(at, RK_INFO, "") <= 33, "too many lines"); /* three intervals of 10 lines and a summary */
}
END_TEST

/* A new coordinator starts all sessions at once, so more events wait for their commit than it keeps lines for. */
START_TEST(events_beyond_the_limit_are_still_counted)
{
	int32_t at = coordinator(GROUP_KEY);

	for (int i = 0; i < 4200; i++)
		ck_assert_int_eq(consumer_heartbeat(at, TEXT("g%d", i), 0, "t"), 0);
	cluster_kill(at);
	log_clear();
	cluster_pass(60000);
	expect_count(10, ANY_NODE, "was removed: no heartbeat");
	expect_count(1, ANY_NODE, "4190 more group rebalances (session timeout)");
	ck_assert_uint_eq(log_count(ANY_NODE, RK_DEBUG, "was removed: no heartbeat"), 4096);
}
END_TEST

START_TEST(a_rebalance_that_is_never_committed_is_not_logged)
{
	int32_t at = coordinator(GROUP_KEY);

	ck_assert_int_eq(consumer_heartbeat(at, "g", 0, "t"), 0);
	cluster_pass(44000); /* the session ends at 45 s, while the isolated coordinator still appends */
	cluster_isolate(at, true);
	expect(ANY_NODE, TEXT("Broker %d is fenced", at));
	cluster_isolate(at, false);
	expect(at, "__consumer_offsets-0: truncated the log");
	expect_count(0, ANY_NODE, "was removed");
	expect(ANY_NODE, "Consumer group g * was removed: no heartbeat");
	expect_count(0, at, "was removed");
}
END_TEST

START_TEST(a_transaction_timeout_is_logged)
{
	int32_t at = coordinator(TRANSACTION_KEY), partition = 0;
	struct kp_add_partitions_to_txn_req_v3_and_below_topics t = { rk_lit("t"), { &partition, 1 } };

	create_topic("t", 1, "123");
	struct kp_init_producer_id_res *id = cluster_ask(at, KP_INIT_PRODUCER_ID, 4,
	    &(struct kp_init_producer_id_req){ rk_lit("pay"), 2000, -1, .producer_epoch = -1 });
	ck_assert_int_eq(id->error_code, 0);
	cluster_ask(at, KP_ADD_PARTITIONS_TO_TXN, 3, &(struct kp_add_partitions_to_txn_req){
	    .v3_and_below_transactional_id = rk_lit("pay"), id->producer_id, id->producer_epoch, { &t, 1 } });
	expect(at, "Aborting the transaction of transactional ID pay (producer ID *): it exceeded its timeout of 2000 ms");
}
END_TEST

/* --- retention */

START_TEST(a_segment_deletion_names_its_rule)
{
	static const char *const topics[] = { "old", "large", "trimmed" };
	struct kp_delete_records_req_topics_partitions all = { 0, -1 };
	struct kp_delete_records_req_topics t = { rk_lit("trimmed"), { &all, 1 } };

	for (size_t i = 0; i < rk_countof(topics); i++) {
		create_topic(topics[i], 1, "12");
		ck_assert_int_eq(produce(1, topics[i], -1), 0);
	}
	ck_assert_int_eq(set_config(TOPIC, "old", "retention.ms", "1000", false), 0);
	ck_assert_int_eq(set_config(TOPIC, "large", "retention.bytes", "0", false), 0);
	cluster_ask(1, KP_DELETE_RECORDS, 2, &(struct kp_delete_records_req){ { &t, 1 }, 30000 });
	expect(1, "old-0: deleted 1 segment (* bytes, offsets 0 to 4): the records are older than retention.ms=1000. The log "
	    "starts at offset 5.");
	expect(1, "large-0: deleted 1 segment *: the log exceeded retention.bytes=0.");
	expect(1, "trimmed-0: deleted 1 segment *: DeleteRecords");
	expect(2, "trimmed-0: deleted 1 segment *: the leader raised the log start offset");
}
END_TEST

int
main(void)
{
	const TTest *const all[] = { every_node_logs_topic_changes_once,
		configs_are_logged_without_secrets_or_rejected_changes, a_restart_does_not_log_old_records,
		a_failover_of_10000_partitions_takes_a_few_lines, leader_changes_have_their_reason,
		reassignments_start_complete_and_are_cancelled, a_controller_without_a_quorum_logs_the_wait_and_no_changes,
		a_follower_without_a_quorum_logs_the_wait_and_no_changes, a_network_partition_shows_on_both_sides,
		a_wrong_advertised_address_shows_on_the_followers, a_hung_disk_is_not_blamed_on_the_quorum,
		a_full_disk_is_logged_until_there_is_space, startup_says_what_it_waits_for,
		a_healthy_idle_cluster_logs_nothing, a_classic_rebalance_names_its_causes,
		consumer_share_and_streams_groups_name_the_member, a_thousand_groups_take_a_few_lines,
		events_beyond_the_limit_are_still_counted, a_rebalance_that_is_never_committed_is_not_logged,
		a_transaction_timeout_is_logged, a_segment_deletion_names_its_rule };

	return claims("events", all, rk_countof(all), cluster_start, cluster_stop);
}
