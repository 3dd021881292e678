/* t_coord_random.c - properties of a node's coordinators under random requests and stored records.
 *
 * A run alternates between requests and restarts. Before a restart it appends to the coordinators' topics: random
 * records, and random subsets of the earlier ones, as compaction or a lost tombstone would leave them.
 *
 *	t_coord_random [FIRST_SEED END_SEED] */
#include <check.h>
#include "base/sheet.h"
#include "base/wary.h"
#include "protocol/gen/create_topics.h"
#include "protocol/gen/offset_commit.h"
#include "protocol/gen/keys.h"
#include "src/coord/consumer/group_consumer.h"
#include "src/coord/share/group_share.h"
#include "src/coord/streams/group_streams.h"
#include "src/coord/txn/txn_in.h"
#include "src/node/inside.h"
#include "tests/node/coord/coord_random.h"
#include "tests/sim/world/one.h"
#include "tests/sim/world/whole.h"
#include "tests/sim/world/world.h"

#define BELOW(n) sim_below(&r.dice, (int64_t)(n))
enum { CLIENTS = 8, RESTARTS = 6, REQUESTS = 60, HISTORY_MAX = 2000, SEEDS = 60 };
enum { GROUPS, TXNS, SHARES, LOGS };

static const char *const topics[] = { "__consumer_offsets", "__transaction_state", "__share_group_state", "t", "u" };
static const char *const families[LOGS] = { "group_records", "txn_records", "share_records" };

/* A run concentrates on one of these at a time, to get beyond the first checks. */
static const struct focus {
	const char *records; /* a prefix of their names */
	int16_t api[6];
} focuses[] = {
	{ "kp_group_", { KP_JOIN_GROUP, KP_JOIN_GROUP, KP_SYNC_GROUP, KP_SYNC_GROUP, KP_HEARTBEAT, KP_OFFSET_COMMIT } },
	{ "kp_consumer_", { KP_CONSUMER_GROUP_HEARTBEAT, KP_CONSUMER_GROUP_HEARTBEAT, KP_CONSUMER_GROUP_HEARTBEAT,
		KP_JOIN_GROUP, KP_SYNC_GROUP, KP_CONSUMER_GROUP_DESCRIBE } },
	{ "kp_streams_", { KP_STREAMS_GROUP_HEARTBEAT, KP_STREAMS_GROUP_HEARTBEAT, KP_STREAMS_GROUP_HEARTBEAT,
		KP_STREAMS_GROUP_HEARTBEAT, KP_OFFSET_COMMIT, KP_STREAMS_GROUP_DESCRIBE } },
	{ "kp_share_", { KP_SHARE_GROUP_HEARTBEAT, KP_SHARE_GROUP_HEARTBEAT, KP_SHARE_FETCH, KP_SHARE_FETCH,
		KP_SHARE_ACKNOWLEDGE, KP_SHARE_GROUP_DESCRIBE } },
	{ "kp_offset_", { KP_INIT_PRODUCER_ID, KP_ADD_PARTITIONS_TO_TXN, KP_ADD_OFFSETS_TO_TXN, KP_TXN_OFFSET_COMMIT,
		KP_END_TXN, KP_OFFSET_FETCH } },
};
static const int16_t other_apis[] = { KP_LEAVE_GROUP, KP_DESCRIBE_GROUPS, KP_LIST_GROUPS, KP_DELETE_GROUPS,
	KP_OFFSET_DELETE, KP_DESCRIBE_TRANSACTIONS, KP_LIST_TRANSACTIONS, KP_WRITE_TXN_MARKERS, KP_FIND_COORDINATOR,
	KP_INITIALIZE_SHARE_GROUP_STATE, KP_READ_SHARE_GROUP_STATE, KP_WRITE_SHARE_GROUP_STATE, KP_DELETE_SHARE_GROUP_STATE,
	KP_READ_SHARE_GROUP_STATE_SUMMARY, KP_DESCRIBE_SHARE_GROUP_OFFSETS, KP_ALTER_SHARE_GROUP_OFFSETS,
	KP_DELETE_SHARE_GROUP_OFFSETS, KP_STREAMS_GROUP_TOPOLOGY_DESCRIPTION_UPDATE, KP_DESCRIBE_PROBLEMS };

/* One for each run. Small batches make the coordinators' writes fail. */
static const char *const settings[] = { "offsets.retention.check.interval.ms=20000", "message.max.bytes=400",
	"group.streams.initial.rebalance.delay.ms=0", "share.coordinator.snapshot.update.records.per.snapshot=1" };

static struct coord_random r;
static const struct focus *focus;
static struct client {
	struct sim_client sim;
	int16_t api;
	bool waiting;
} clients[CLIENTS];
static uint64_t digest; /* of the responses without dates */
static bool default_retention; /* OffsetCommit sets no retention time of its own, which would be stored as a date */

static void
discard(void *arg, enum rk_level level, const char *line)
{
	(void)arg, (void)level, (void)line;
}

static struct core_partition *
partition_of(int topic)
{
	return core_partition(core_topic_named(one_core(), rk_str_of(topics[topic])), 0);
}

/* NULL if the shard is not active. */
static void *
state_of(int log)
{
	struct coord_shard *s = coord_walk(log == GROUPS ? one_node()->shared.groups : one_node()->shared.txns, NULL, NULL);

	return s == NULL ? NULL : coord_shard_state(s);
}

static void
maybe_become(struct rk_str member, int32_t epoch)
{
	if (BELOW(2) == 0)
		return;
	r.member = rk_arena_str(r.arena, member);
	r.epoch = epoch;
}

/* The next message is usually from a current member and producer. */
static void
choose_sender(void)
{
	const struct coord_group *g = state_of(GROUPS) == NULL ? NULL : coord_group_get(state_of(GROUPS), rk_lit("g"));
	const struct coord_txn *t = state_of(TXNS) == NULL ? NULL : coord_txn_get(state_of(TXNS), rk_lit("x"));

	r.odd_percent = (int[]){ 0, 0, 4, 20 }[BELOW(4)];
	r.member = BELOW(4) == 0 ? rk_lit("") : rk_arena_print(r.arena, "m%d", (int)BELOW(3));
	r.epoch = 0;
	r.producer_id = t == NULL ? 0 : t->now.producer_id;
	r.producer_epoch = t == NULL ? 0 : t->now.epoch;
	if (g == NULL)
		return;
	rk_list_each(&g->pending, l)
		maybe_become(rk_of(l, struct coord_group_pending, link)->id, 0);
	rk_list_each(&g->members, l)
		maybe_become(rk_of(l, struct coord_group_member, link)->id, g->generation);
	if (g->consumers != NULL)
		rk_list_each(&g->consumers->members, l)
			maybe_become(rk_of(l, struct coord_consumer, link)->id, rk_of(l, struct coord_consumer, link)->at.epoch);
	if (g->streams != NULL)
		rk_list_each(&g->streams->members, l)
			maybe_become(rk_of(l, struct coord_streamer, link)->id, rk_of(l, struct coord_streamer, link)->at.epoch);
	if (g->sharers != NULL)
		rk_list_each(&g->sharers->members, l)
			maybe_become(rk_of(l, struct coord_sharer, link)->id, rk_of(l, struct coord_sharer, link)->epoch);
	if (BELOW(5) == 0)
		r.epoch = (int32_t)-BELOW(3);
}

/* --- requests */
static void
on_response(struct sim_client *c, const uint8_t *frame, uint32_t len)
{
	struct client *x = rk_of(c, struct client, sim);

	x->waiting = false;
	if (x->api != KP_DESCRIBE_TRANSACTIONS && x->api != KP_DESCRIBE_PROBLEMS)
		digest = rk_hash(frame, len, digest);
}

static void
on_close(struct sim_client *c)
{
	rk_of(c, struct client, sim)->waiting = false;
}

static void
send_request(void)
{
	const struct focus *from = BELOW(8) > 0 ? focus : &focuses[BELOW(rk_countof(focuses))];
	const struct kp_api *api = kp_api(BELOW(6) > 0 ? from->api[BELOW(6)] : other_apis[BELOW(rk_countof(other_apis))]);
	struct kp_head head = { .key = api->key, .version = (int16_t)(api->min + BELOW(api->stable_max - api->min + 1)) };
	struct client *c = &clients[BELOW(CLIENTS)];
	struct rk_out out;

	if (c->waiting && c->sim.link != NULL)
		sim_client_close(&c->sim);
	if (c->sim.link == NULL)
		one_dial(&c->sim);
	choose_sender();
	head.flex = head.version >= api->flex;
	head.client_id = BELOW(100) < r.odd_percent ? rk_arena_print(r.arena, "%*s", INT16_MAX, "app") : rk_lit("app");
	rk_out_init(&out, r.arena);
	kp_head_write(&head, &out);
	void *request = random_message(&r, api->req, head.version);
	if (default_retention && api->key == KP_OFFSET_COMMIT)
		((struct kp_offset_commit_req *)request)->retention_time_ms = -1;
	kp_write(api->req, head.version, request, &out);
	struct rk_str frame = rk_out_flat(&out, r.arena);
	c->api = api->key;
	c->waiting = true;
	sim_client_send(&c->sim, frame.at, (uint32_t)frame.len);
	one_pass(BELOW(30) == 0 ? BELOW(60 * ONE_SECOND) : BELOW(ONE_SECOND));
}

/* --- records */
static void
append(int topic, struct kp_pair record)
{
	struct kp_build b;

	kp_build_start(&b, r.arena, 0, 0, one_wall_ms());
	kp_build_add(&b, one_wall_ms(), record.key, record.value);
	struct rk_str batch = kp_build_end(&b, -1, -1, -1, -1);
	struct core_append a = { .at = (uint8_t *)(uintptr_t)batch.at, .len = batch.len, .acks = -1, .own = true,
		.arena = r.arena, .wall_ms = one_wall_ms() };
	core_append(partition_of(topic), &a);
	ck_assert(a.err == RK_OK || a.err == RK_MESSAGE_TOO_LARGE);
}

static struct kp_pair
random_record(int log)
{
	const char *prefix = log == GROUPS && BELOW(8) > 0 ? focus->records : "";
	const struct kp_desc *const *d; /* in a schema, the value follows its key */

	do
		d = &kp_messages[BELOW(kp_messages_count)];
	while (strcmp(d[0]->family, families[log]) != 0 || strstr(d[0]->name, "_key") == NULL
	    || strncmp(d[0]->name, prefix, strlen(prefix)) != 0);
	ck_assert_int_eq(d[0]->id, d[1]->id);
	choose_sender();
	int16_t version = (int16_t)BELOW(d[1]->max + 1);
	struct rk_str key = coord_bytes(d[0]->id, d[0], 0, random_message(&r, d[0], 0), r.arena);
	r.odd_percent *= 2;
	return (struct kp_pair){ key,
		BELOW(8) == 0 ? RK_STR_NULL : coord_bytes(version, d[1], version, random_message(&r, d[1], version), r.arena) };
}

static void
append_garbage(int log)
{
	struct kp_pair record = random_record(log);
	struct rk_str *s = record.value.len > 0 && BELOW(4) > 0 ? &record.value : &record.key;
	int32_t at = (int32_t)BELOW(s->len);

	if (BELOW(4) == 0)
		s->len = at;
	else
		((char *)(uintptr_t)s->at)[at] = (char)BELOW(256);
	append(log, record);
}

static void
repeat_history(int log)
{
	static struct kp_pair history[HISTORY_MAX];
	struct core_partition *p = partition_of(log);
	struct rk_str bytes = { NULL, 0 };
	struct kp_records_iter it;
	struct kp_record record;
	int count = 0;

	if (p->log != NULL && core_start(p) < core_end(p))
		ck_assert_int_eq(st_log_load(p->log, core_start(p), core_end(p), 1 << 20, r.arena, &bytes), RK_OK);
	for (int32_t at = 0; at < bytes.len; at += (int32_t)kp_batch_bytes(bytes.at + at)) {
		kp_records_start(&it, bytes.at + at, NULL, 0);
		while (!(kp_batch_attr(bytes.at + at) & KP_ATTR_CONTROL) && count < HISTORY_MAX && kp_records_next(&it, &record))
			history[count++] = (struct kp_pair){ record.key, record.value };
	}
	bool ordered = BELOW(3) > 0;
	for (int64_t first = BELOW(count), i = first; i < rk_min(count, first + 40); i++) {
		struct kp_pair next = history[ordered ? i : BELOW(count)];
		if (BELOW(10) < (next.value.len < 0 ? 3 : 8))
			append(log, next);
	}
}

/* --- runs */
static void
start(int seed)
{
	struct kp_create_topics_req_topics wanted[rk_countof(topics)];
	struct kp_create_topics_req request = { .topics = { wanted, rk_countof(wanted) }, .timeout_ms = 10000 };

	rk_wary = true;
	one_seed = (uint64_t)seed;
	ck_assert(one_start_with(discard, settings[one_seed % rk_countof(settings)], &(const char *){ NULL }));
	r = (struct coord_random){ .arena = one_arena(), .wall_ms = one_wall_ms() };
	sim_seed(&r.dice, one_seed);
	focus = &focuses[one_seed % rk_countof(focuses)];
	digest = 0;
	default_retention = false;
	for (int i = 0; i < CLIENTS; i++)
		clients[i] = (struct client){ .sim = { .answer = on_response, .closed = on_close } };
	for (size_t i = 0; i < rk_countof(topics); i++)
		wanted[i] = (struct kp_create_topics_req_topics){ .name = rk_str_of(topics[i]), .num_partitions = i < LOGS ? 1 : 3,
			.replication_factor = 1 };
	ck_assert_ptr_nonnull(one_ask(ONE_BROKER, KP_CREATE_TOPICS, 7, &request));
	one_pass(ONE_SECOND);
	for (int i = 0; i < 2; i++)
		r.topic[i] = partition_of(LOGS + i)->topic->id;
	for (int i = 0; i < 6; i++)
		append(LOGS, (struct kp_pair){ rk_lit("key"), rk_lit("value") });
}

static void
restart(void)
{
	struct rk_sheet *sheet = rk_sheet_new(UINT32_MAX);

	ck_assert(one_again(false));
	one_pass(ONE_SECOND);
	while (node_metrics(one_node(), sheet))
		one_pass(1000);
	rk_sheet_free(sheet);
}

START_TEST(no_record_or_request_ends_the_node)
{
	start(_i);
	for (int life = 0; life < RESTARTS; life++) {
		for (int i = 0; i < REQUESTS; i++)
			send_request();
		if (BELOW(3) == 0)
			focus = &focuses[BELOW(rk_countof(focuses))];
		r.wall_ms = one_wall_ms();
		for (int log = 0; log < LOGS; log++) {
			if (BELOW(2) == 0)
				repeat_history(log);
			for (int64_t n = BELOW(log == GROUPS ? 12 : 3); n > 0; n--)
				append(log, random_record(log));
			if (life == RESTARTS - 2) /* late, because it may fail the shard */
				append_garbage(log);
		}
		restart();
	}
	one_pass(700 * ONE_SECOND);
	ck_assert_ptr_nonnull(one_ask(ONE_BROKER, KP_LIST_GROUPS, 0, random_message(&r, kp_api(KP_LIST_GROUPS)->req, 0)));
	one_stop();
}
END_TEST

START_TEST(any_subset_of_written_records_loads)
{
	start(_i);
	for (int life = 0; life < RESTARTS; life++) {
		for (int i = 0; i < REQUESTS; i++)
			send_request();
		focus = &focuses[BELOW(rk_countof(focuses))];
		for (int log = 0; log < LOGS; log++)
			repeat_history(log);
		restart();
		ck_assert(state_of(GROUPS) != NULL && state_of(TXNS) != NULL);
	}
	one_stop();
}
END_TEST

static uint64_t
run_with_jumps(int seed, int64_t jump_ms)
{
	start(seed);
	default_retention = true;
	for (int i = 0; i < 3 * REQUESTS; i++) {
		if (i == REQUESTS)
			restart();
		if (i >= REQUESTS && i % 10 == 0)
			rk_of(core_env(one_core()), struct sim_world, env)->wall_ms += jump_ms;
		send_request();
	}
	one_stop();
	return digest;
}

/* The forward jumps stay below the retention of records and producer IDs, which goes by dates. */
START_TEST(responses_do_not_depend_on_the_wall_clock)
{
	uint64_t steady = run_with_jumps(_i, 0);

	ck_assert_uint_eq(run_with_jumps(_i, -3600000), steady);
	ck_assert_uint_eq(run_with_jumps(_i, 3600000), steady);
}
END_TEST

int
main(int argc, char **argv)
{
	const TTest *const tests[] = { no_record_or_request_ends_the_node, any_subset_of_written_records_loads,
		responses_do_not_depend_on_the_wall_clock };
	const char *const names[] = { "random", "subsets", "clock" };
	Suite *s = suite_create("coord_random");

	for (size_t i = 0; i < rk_countof(tests); i++) {
		TCase *t = tcase_create(names[i]);
		tcase_set_timeout(t, 60);
		tcase_add_loop_test(t, tests[i], argc > 2 ? atoi(argv[1]) : 0, argc > 2 ? atoi(argv[2]) : i == 0 ? SEEDS : SEEDS / 3);
		suite_add_tcase(s, t);
	}
	SRunner *runner = srunner_create(s);
	srunner_run_all(runner, CK_NORMAL);
	int failed = srunner_ntests_failed(runner);
	srunner_free(runner);
	return failed != 0;
}
