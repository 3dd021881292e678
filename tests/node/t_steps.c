/* t_steps.c - long requests run in several turns, and a tenant's requests have lower limits. */
#include "base/wary.h"
#include "protocol/gen/create_partitions.h"
#include "protocol/gen/create_topics.h"
#include "protocol/gen/delete_groups.h"
#include "protocol/gen/delete_records.h"
#include "protocol/gen/delete_topics.h"
#include "protocol/gen/fetch.h"
#include "protocol/gen/incremental_alter_configs.h"
#include "protocol/gen/keys.h"
#include "protocol/gen/list_offsets.h"
#include "protocol/gen/metadata.h"
#include "protocol/gen/offset_commit.h"
#include "protocol/gen/offset_for_leader_epoch.h"
#include "protocol/gen/produce.h"
#include "protocol/gen/streams_group_heartbeat.h"
#include "protocol/gen/write_txn_markers.h"
#include "src/coord/group/group.h"
#include "src/coord/group/group_in.h"
#include "src/core/partition/cold.h"
#include "base/limits/limit.h"
#include "src/core/partition/early.h"
#include "src/node/controller/controller.h"
#include "src/node/inside.h"
#include "src/node/request/request.h"
#include "src/tenant/tenant.h"
#include "storage/dir/deletion.h"
#include "storage/dir/pledge.h"
#include "storage/log/log_in.h"
#include "tests/claim.h"
#include "tests/sim/world/one.h"
#include "tests/sim/world/whole.h"

#define ARRAY(list, n) ((list).len = (n), (list).at = rk_arena_get(one_arena(), (size_t)(n), sizeof *(list).at))
#define EXPECT(code, err) ck_assert_int_eq(code, rk_err_wire(err))

/* Topic t has two partitions. Long requests name them first and last, because the simulated disk is slow with many. */
enum { LONG = 10000, LAST = LONG - 1, TOPIC = 2, BROKER = 4 };

static struct sim_client other;
static struct access_book *book;
static struct rk_str response;
static char warning[1024];
static int32_t audited_in_doubt;

static void
say(void *arg, enum rk_level level, const char *line)
{
	(void)arg;
	audited_in_doubt += strstr(line, "unknown, NOT_CONTROLLER") != NULL;
	if (level >= RK_WARN)
		snprintf(warning, sizeof warning, "%s", line);
}

static void
answered(struct sim_client *c, const uint8_t *frame, uint32_t len)
{
	(void)c;
	if (response.len < 0)
		response = rk_arena_str(one_arena(), (struct rk_str){ (const char *)frame, (int32_t)len });
}

static void
closed(struct sim_client *c)
{
	(void)c;
}

static struct rk_str
numbered(const char *prefix, int32_t i)
{
	return rk_arena_print(one_arena(), "%s%05d", prefix, i);
}

static void
create_topic(const char *name, int32_t partitions)
{
	struct kp_create_topics_req_topics t = { .name = rk_str_of(name), .num_partitions = partitions,
		.replication_factor = 1 };
	const struct kp_create_topics_res *r = one_ask(ONE_BROKER, KP_CREATE_TOPICS, 4,
	    &(struct kp_create_topics_req){ .topics = { &t, 1 }, .timeout_ms = 1000 });

	EXPECT(r->topics.at[0].error_code, RK_OK);
}

static void
delete_topic_t(void)
{
	one_ask(ONE_BROKER, KP_DELETE_TOPICS, 3,
	    &(struct kp_delete_topics_req){ .topic_names = { &rk_lit("t"), 1 }, .timeout_ms = 1000 });
}

static void
before(void)
{
	const char *why;

	sim_format_streams = true;
	ck_assert(one_start_with(say, "rookery.scrub.bytes.per.second=0", &why));
	other = (struct sim_client){ .answer = answered, .closed = closed };
	one_dial(&other);
	st_deletions_at_once = ST_DELETIONS_AT_ONCE;
	create_topic("t", 2);
}

static bool
is_paused(void)
{
	const struct rk_list *paused = &one_node()->shared.paused;

	return paused->next != NULL && !rk_list_empty(paused);
}

/* Sends the request from the other client, and returns in its first pause. */
static void
begin(int16_t key, int16_t version, const void *request)
{
	int64_t until_us = one_sim()->now_us + 10 * ONE_SECOND;

	response = RK_STR_NULL;
	rk_wary = false; /* the expensive assertions walk the whole state after each change */
	sim_client_ask(&other, key, version, 1, request);
	while (!is_paused())
		ck_assert_msg(sim_run(one_sim(), until_us), "the request was served in one turn");
}

/* The response to begin, in a version without tagged fields. */
static void *
end(int16_t key, int16_t version)
{
	const struct kp_desc *d = kp_api(key)->res;
	void *res = rk_arena_get(one_arena(), 1, kp_desc_size(d));

	one_pass(10 * ONE_SECOND);
	ck_assert(!is_paused() && response.len > 4);
	ck_assert(kp_read(d, version, response.at + 4, (size_t)response.len - 4, one_arena(), res, NULL) == RK_OK);
	return res;
}

static int32_t
index_at(int32_t place, int32_t count)
{
	return place == count - 1 ? 1 : place == 0 ? 0 : 1 + place;
}

static struct kp_produce_req *
produce(int32_t count, int16_t acks)
{
	struct kp_produce_req *q = rk_arena_get(one_arena(), 1, sizeof *q);
	struct sim_batch b = { .seed = 1, .count = 3, .value_max = 9, .ms = one_wall_ms(), .producer = -1 };
	struct rk_str batch = sim_batch_make(&b, one_arena());

	*q = (struct kp_produce_req){ .transactional_id = RK_STR_NULL, .acks = acks, .timeout_ms = 5000 };
	ARRAY(q->topic_data, 1);
	struct kp_produce_req_topic_data *t = q->topic_data.at;
	t->name = rk_lit("t");
	ARRAY(t->partition_data, count);
	for (int32_t i = 0; i < count; i++)
		t->partition_data.at[i] = (typeof(*t->partition_data.at)){ index_at(i, count),
			{ (uint8_t *)(uintptr_t)batch.at, batch.len, NULL } };
	return q;
}

static struct core_partition *
partition(int32_t index)
{
	return core_partition(core_topic_named(one_core(), rk_lit("t")), index);
}

START_TEST(a_long_produce_lets_others_pass_but_not_its_own_successor)
{
	begin(KP_PRODUCE, 8, produce(LONG, -1));
	sim_client_ask(&other, KP_PRODUCE, 8, 2, produce(1, -1));
	ck_assert(one_ask(ONE_BROKER, KP_METADATA, 9, &(struct kp_metadata_req){ .topics = { NULL, 0 } }) != NULL);
	ck_assert(is_paused() && core_end(partition(0)) == 3 && core_end(partition(1)) == 0);
	const struct kp_produce_res *r = end(KP_PRODUCE, 8);
	const struct kp_produce_res_responses_partition_responses *p = r->responses.at[0].partition_responses.at;
	ck_assert_int_eq(r->responses.at[0].partition_responses.len, LONG);
	ck_assert(p[0].error_code == 0 && p[LAST].error_code == 0 && p[LAST].base_offset == 0);
	for (int32_t i = 1; i < LAST; i++)
		EXPECT(p[i].error_code, RK_UNKNOWN_TOPIC_OR_PARTITION);
	ck_assert_int_eq(partition(1)->high, 6);
}
END_TEST

START_TEST(a_long_produce_is_acknowledged_only_when_all_of_it_is_durable)
{
	begin(KP_PRODUCE, 8, produce(LONG, -1));
	while (response.len < 0)
		ck_assert(sim_run(one_sim(), INT64_MAX));
	ck_assert(one_again(true));
	ck_assert(core_end(partition(0)) == 3 && core_end(partition(1)) == 3);
}
END_TEST

START_TEST(a_long_produce_goes_on_when_its_client_leaves)
{
	for (int16_t acks = -1; acks <= 0; acks++) {
		begin(KP_PRODUCE, 8, produce(LONG, acks));
		sim_client_close(&other);
		one_pass(ONE_SECOND);
		ck_assert(!is_paused() && partition(1)->high == 3 * (acks + 2));
		one_dial(&other);
	}
}
END_TEST

START_TEST(a_topic_may_be_deleted_in_a_pause)
{
	begin(KP_PRODUCE, 8, produce(2 * LONG, -1));
	delete_topic_t();
	ck_assert(is_paused());
	const struct kp_produce_res *r = end(KP_PRODUCE, 8);
	EXPECT(r->responses.at[0].partition_responses.at[2 * LONG - 1].error_code, RK_UNKNOWN_TOPIC_OR_PARTITION);
}
END_TEST

START_TEST(a_topic_that_is_created_in_a_pause_gets_none_of_the_duplicates)
{
	struct kp_produce_req *q = produce(2 * LONG, -1);

	q->topic_data.at[0].name = rk_lit("late");
	for (int32_t i = 0; i < 2 * LONG; i++)
		q->topic_data.at[0].partition_data.at[i].index = 0;
	begin(KP_PRODUCE, 8, q);
	create_topic("late", 1);
	ck_assert(is_paused());
	const struct kp_produce_res *r = end(KP_PRODUCE, 8);
	EXPECT(r->responses.at[0].partition_responses.at[2 * LONG - 1].error_code, RK_UNKNOWN_TOPIC_OR_PARTITION);
	ck_assert_int_eq(core_end(core_partition(core_topic_named(one_core(), rk_lit("late")), 0)), 0);
}
END_TEST

START_TEST(a_produce_does_not_wait_for_the_budget_that_it_holds)
{
	static struct node_call large_response;
	struct node *n = one_node();
	int64_t before = rk_budget_used(&n->env->budget);

	n->env->budget.limit = 1;
	n->env->budget.ceiling = INT32_MAX;
	n->large = &large_response;
	core_early_bytes = 0; /* a worker checks the batches */
	sim_client_ask(&other, KP_PRODUCE, 8, 1, produce(2 * LONG, -1));
	one_pass(ONE_SECOND);
	sim_client_close(&other);
	one_pass(ONE_SECOND);
	core_early_bytes = CORE_EARLY_BYTES;
	n->large = NULL;
	ck_assert_int_eq(partition(1)->high, 3);
	ck_assert_int_lt(rk_budget_used(&n->env->budget), before + (1 << 20));
}
END_TEST

/* Each step takes a millisecond. */
static int64_t
ticking_ns(struct rk_env *env)
{
	static int64_t now_ns;

	(void)env;
	return now_ns += 1000000;
}

START_TEST(a_huge_produce_creates_few_logs_in_a_turn)
{
	enum { TINY = 60, ALL = TINY + 9, BYTES = 1000000 };
	static struct rk_world timed;
	struct kp_produce_req *q = produce(ALL, 1);
	struct kp_build large;
	int32_t logs = 0;

	create_topic("wide", ALL);
	kp_build_start(&large, one_arena(), 0, 0, one_wall_ms());
	kp_build_add(&large, one_wall_ms(), RK_STR_NULL, (struct rk_str){ rk_arena_get(one_arena(), 1, BYTES), BYTES });
	struct rk_str batch = kp_build_end(&large, -1, -1, -1, -1);
	q->topic_data.at[0].name = rk_lit("wide");
	for (int32_t i = 0; i < ALL; i++) {
		q->topic_data.at[0].partition_data.at[i].index = i;
		if (i >= TINY)
			q->topic_data.at[0].partition_data.at[i].records =
			    (struct kp_records){ (uint8_t *)(uintptr_t)batch.at, batch.len, NULL };
	}
	rk_wary = false;
	timed = *one_node()->env->world;
	timed.now_ns = ticking_ns;
	one_node()->env->world = &timed;
	sim_client_ask(&other, KP_PRODUCE, 8, 1, q);
	for (int64_t until_us = one_sim()->now_us + 60 * ONE_SECOND; logs < TINY;) {
		int32_t before = logs;
		ck_assert(sim_run(one_sim(), until_us));
		while (logs < TINY && core_partition(core_topic_named(one_core(), rk_lit("wide")), logs)->log != NULL)
			logs++;
		ck_assert_int_le(logs - before, 32);
	}
}
END_TEST

static void
stopped(void *arg, enum rk_err err)
{
	(void)arg;
	ck_assert_int_eq(err, RK_OK);
}

START_TEST(a_crash_or_a_stop_ends_a_paused_request)
{
	begin(KP_PRODUCE, 8, produce(LONG, -1));
	ck_assert(one_again(false));
	one_pass(ONE_SECOND);
	one_dial(&other);
	begin(KP_PRODUCE, 8, produce(LONG, -1));
	core_stop(one_core(), -1, stopped, NULL);
	one_pass(ONE_SECOND);
	ck_assert(!is_paused() && response.len < 0 && other.link == NULL);
}
END_TEST

/* These two sort their partitions, so the unknown ones lie on both sides of the real ones. */
START_TEST(records_are_deleted_and_offsets_listed_in_steps)
{
	struct kp_delete_records_req_topics gone = { .name = rk_lit("t") };
	struct kp_list_offsets_req_topics listed = { .name = rk_lit("t") };

	one_ask(ONE_BROKER, KP_PRODUCE, 8, produce(2, -1));
	ARRAY(gone.partitions, 2000);
	ARRAY(listed.partitions, 2000);
	for (int32_t i = 0; i < 2000; i++) {
		gone.partitions.at[i] = (typeof(*gone.partitions.at)){ i - 1000, i - 999 };
		listed.partitions.at[i] = (typeof(*listed.partitions.at)){ .partition_index = i - 1000, .timestamp = -2 };
	}
	begin(KP_DELETE_RECORDS, 1, &(struct kp_delete_records_req){ { &gone, 1 }, 5000 });
	const struct kp_delete_records_res *d = end(KP_DELETE_RECORDS, 1);
	begin(KP_LIST_OFFSETS, 1, &(struct kp_list_offsets_req){ .replica_id = -1, .topics = { &listed, 1 } });
	const struct kp_list_offsets_res *l = end(KP_LIST_OFFSETS, 1);
	ck_assert(d->topics.len == 1 && d->topics.at[0].partitions.len == 2000);
	ck_assert(l->topics.len == 1 && l->topics.at[0].partitions.len == 2000);
	for (int32_t i = 0; i < 2000; i++) {
		int64_t start = i == 1000 || i == 1001 ? i - 999 : -1;
		ck_assert_int_eq(d->topics.at[0].partitions.at[i].low_watermark, start);
		ck_assert_int_eq(l->topics.at[0].partitions.at[i].offset, start);
	}
}
END_TEST

START_TEST(epochs_are_looked_up_in_steps)
{
	struct kp_offset_for_leader_epoch_req q = { .replica_id = -1 };

	one_ask(ONE_BROKER, KP_PRODUCE, 8, produce(2, -1));
	ARRAY(q.topics, 1000);
	for (int32_t i = 0; i < q.topics.len; i++) {
		q.topics.at[i].topic = rk_lit("t");
		ARRAY(q.topics.at[i].partitions, i % 4);
		for (int32_t k = 0; k < i % 4; k++)
			q.topics.at[i].partitions.at[k] = (typeof(*q.topics.at[i].partitions.at)){ k, -1, .leader_epoch = 0 };
	}
	begin(KP_OFFSET_FOR_LEADER_EPOCH, 3, &q);
	const struct kp_offset_for_leader_epoch_res *r = end(KP_OFFSET_FOR_LEADER_EPOCH, 3);
	ck_assert_int_eq(r->topics.len, q.topics.len);
	for (int32_t i = 0; i < q.topics.len; i++) {
		ck_assert_int_eq(r->topics.at[i].partitions.len, i % 4);
		for (int32_t k = 0; k < i % 4; k++)
			ck_assert_int_eq(r->topics.at[i].partitions.at[k].end_offset, k < 2 ? 3 : -1);
	}
}
END_TEST

static void
commit_groups(int32_t count)
{
	struct kp_offset_commit_req_topics_partitions p = { .committed_metadata = RK_STR_NULL };
	struct kp_offset_commit_req_topics t = { .name = rk_lit("t"), .partitions = { &p, 1 } };
	struct kp_offset_commit_req q = { .generation_id_or_member_epoch = -1, .topics = { &t, 1 } };

	create_topic("__consumer_offsets", 1);
	one_pass(ONE_SECOND);
	rk_wary = false;
	for (int32_t i = 0; i < count; i++) {
		q.group_id = numbered("g", i);
		const struct kp_offset_commit_res *r = one_ask(ONE_BROKER, KP_OFFSET_COMMIT, 5, &q);
		EXPECT(r->topics.at[0].partitions.at[0].error_code, RK_OK);
	}
}

static int32_t
count_groups(void)
{
	struct coord_shard *s;
	int32_t n = 0;

	ck_assert(coord_find(one_node()->shared.groups, rk_lit("g"), &s) == RK_OK);
	for (struct coord_group *g = coord_group_walk(s, NULL); g != NULL; g = coord_group_walk(s, g))
		n++;
	return n;
}

START_TEST(groups_are_deleted_in_steps)
{
	struct kp_delete_groups_req q = { 0 };

	commit_groups(1100);
	ARRAY(q.groups_names, 1200);
	for (int32_t i = 0; i < q.groups_names.len; i++)
		q.groups_names.at[i] = numbered("g", i);
	begin(KP_DELETE_GROUPS, 1, &q);
	const struct kp_delete_groups_res *r = end(KP_DELETE_GROUPS, 1);
	ck_assert(r->results.len == 1200 && count_groups() == 0);
	for (int32_t i = 0; i < r->results.len; i++)
		EXPECT(r->results.at[i].error_code, i < 1100 ? RK_OK : RK_GROUP_ID_NOT_FOUND);
}
END_TEST

START_TEST(the_offsets_of_a_deleted_topic_are_removed_in_slices)
{
	commit_groups(2000);
	delete_topic_t();
	ck_assert_int_gt(count_groups(), 0);
	one_pass(ONE_SECOND);
	ck_assert_int_eq(count_groups(), 0);
}
END_TEST

START_TEST(a_new_topic_inherits_no_offset_that_has_its_own_retention)
{
	struct kp_offset_commit_req_topics_partitions p = { .committed_metadata = RK_STR_NULL };
	struct kp_offset_commit_req_topics t = { .name = rk_lit("t"), .partitions = { &p, 1 } };
	struct kp_offset_commit_req q = { .generation_id_or_member_epoch = -1, .retention_time_ms = 1000000,
		.topics = { &t, 1 } };

	commit_groups(0);
	for (int32_t i = 0; i < 5000; i++) {
		q.group_id = numbered("g", i);
		one_ask(ONE_BROKER, KP_OFFSET_COMMIT, 2, &q);
	}
	delete_topic_t();
	create_topic("t", 2);
	ck_assert_int_gt(count_groups(), 0);
	one_pass(5 * ONE_SECOND);
	ck_assert_int_eq(count_groups(), 0);
}
END_TEST

/* Applies a commit for partition 0 of t, as the log would. */
static void
apply_offset(struct coord_groups *home, int64_t producer, struct rk_uuid topic)
{
	struct kp_offset_commit_key k = { rk_lit("g"), rk_lit("t"), 0 };
	struct kp_offset_commit_value v = { .commit_timestamp = rk_wall(one_node()->env), .topic_id = topic,
		.expires_ms = -1 };

	coord_offset_apply(home, &(struct coord_entry){ .producer_id = producer,
	    .key = coord_bytes(1, &kp_offset_commit_key_d, 0, &k, one_arena()),
	    .value = coord_bytes(4, &kp_offset_commit_value_d, 4, &v, one_arena()) });
}

START_TEST(a_late_tombstone_spares_the_pending_offset_of_a_new_topic)
{
	struct coord_shard *s;

	commit_groups(1);
	ck_assert(coord_find(one_node()->shared.groups, rk_lit("g"), &s) == RK_OK);
	struct coord_groups *home = coord_shard_state(s);
	apply_offset(home, -1, (struct rk_uuid){ { 7 } });
	apply_offset(home, 5, core_topic_named(one_core(), rk_lit("t"))->id);
	struct coord_group *g = coord_group_get(home, rk_lit("g"));
	ck_assert(!coord_offsets_forget_gone(g) && g->undecided.count == 1);
	coord_offset_decide(home, 5, false);
	ck_assert(coord_offsets_forget_gone(g) && g->offsets.count == 0);
}
END_TEST

/* --- many logs */

enum { WIDE = 100 };

static void
make_t_wide(void)
{
	delete_topic_t();
	create_topic("t", WIDE);
	rk_wary = false;
}

static void
write_to_all(void)
{
	struct kp_produce_req *q = produce(WIDE, -1);

	for (int32_t i = 0; i < WIDE; i++)
		q->topic_data.at->partition_data.at[i].index = i;
	one_ask(ONE_BROKER, KP_PRODUCE, 8, q);
	for (int32_t i = 0; i < WIDE; i++)
		ck_assert_int_eq(partition(i)->high, 3);
}

START_TEST(a_request_for_markers_creates_only_a_few_logs)
{
	struct kp_write_txn_markers_req_markers_topics t = { .name = rk_lit("t") };
	struct kp_write_txn_markers_req_markers m = { .producer_id = 7, .topics = { &t, 1 } };

	make_t_wide();
	ARRAY(t.partition_indexes, WIDE);
	for (int32_t i = 0; i < WIDE; i++)
		t.partition_indexes.at[i] = i;
	for (int32_t round = 1; round <= 2; round++) {
		const struct kp_write_txn_markers_res *r = one_ask(ONE_BROKER, KP_WRITE_TXN_MARKERS, 1,
		    &(struct kp_write_txn_markers_req){ .markers = { &m, 1 } });
		for (int32_t i = 0; i < WIDE; i++)
			EXPECT(r->markers.at->topics.at->partitions.at[i].error_code,
			    i < round * CORE_COLD_AT_ONCE ? RK_OK : RK_NOT_LEADER_OR_FOLLOWER);
	}
}
END_TEST

static int32_t
count_cold(void)
{
	int32_t n = 0;

	for (int32_t i = 0; i < WIDE; i++)
		n += core_is_cold(partition(i));
	return n;
}

START_TEST(logs_stay_open_while_a_fetch_waits_for_them)
{
	struct kp_fetch_req_topics t = { .topic = rk_lit("t") };

	make_t_wide();
	write_to_all();
	one_pass(1000LL * ONE_SECOND);
	ck_assert_int_eq(count_cold(), WIDE);
	ARRAY(t.partitions, WIDE);
	for (int32_t i = 0; i < WIDE; i++)
		t.partitions.at[i] = (typeof(*t.partitions.at)){ .partition = i, .fetch_offset = 3, .partition_max_bytes = 1000 };
	if (other.link == NULL) /* it was idle for too long */
		one_dial(&other);
	sim_client_ask(&other, KP_FETCH, 4, 1, &(struct kp_fetch_req){ .replica_id = -1, .max_wait_ms = 500000, .min_bytes = 1,
	    .max_bytes = 1000, .topics = { &t, 1 } });
	one_pass(ONE_SECOND);
	ck_assert_int_eq(count_cold(), 0);
	one_pass(400LL * ONE_SECOND);
	ck_assert_int_eq(count_cold(), 0);
}
END_TEST

START_TEST(a_followers_fetch_opens_logs_in_steps)
{
	struct kp_fetch_req_topics t = { .topic = rk_lit("t") };

	make_t_wide();
	write_to_all();
	one_pass(1000LL * ONE_SECOND);
	ARRAY(t.partitions, WIDE);
	for (int32_t i = 0; i < WIDE; i++)
		t.partitions.at[i] = (typeof(*t.partitions.at)){ .partition = i, .fetch_offset = 3, .partition_max_bytes = 1000 };
	if (other.link == NULL)
		one_dial(&other);
	int32_t steps = rk_limit(REQUEST_STEPS);
	rk_limit(REQUEST_STEPS) = WIDE / 10; /* simulated steps take no time */
	begin(KP_FETCH, 4, &(struct kp_fetch_req){ .replica_id = 2, .max_bytes = 1000, .topics = { &t, 1 } });
	rk_limit(REQUEST_STEPS) = steps;
	ck_assert(count_cold() > 0 && count_cold() < WIDE);
	one_pass(ONE_SECOND);
	ck_assert_int_eq(count_cold(), 0);
}
END_TEST

struct folders {
	int32_t named, deleted, strays, listed;
};

static void
count_folder(void *arg, const char *name, bool is_dir)
{
	struct folders *n = arg;

	if (is_dir && strncmp(name, "t-", 2) == 0)
		++*(strstr(name, "-delete") != NULL ? &n->deleted : strstr(name, "-stray") != NULL ? &n->strays : &n->named);
}

static struct folders
folders(void)
{
	struct folders n = { 0 };

	ck_assert(rk_dir_list(one_node()->env, one_dir(0), count_folder, &n) == RK_OK);
	for (struct st_entry *e = NULL; (e = st_entry_after(one_node()->dir[0], e)) != NULL;)
		n.listed += !rk_uuid_zero(e->topic_id);
	return n;
}

/* Returns while most folders are queued. */
static void
begin_wide_deletion(bool open)
{
	make_t_wide();
	write_to_all();
	if (!open) {
		core_stop(one_core(), -1, stopped, NULL);
		one_pass(ONE_SECOND);
		ck_assert(one_again(false) && partition(WIDE - 1)->log == NULL);
	}
	st_deletions_at_once = 1;
	delete_topic_t();
	ck_assert_int_gt(folders().named, WIDE / 2);
}

START_TEST(the_folders_of_a_deleted_topic_are_renamed_in_slices)
{
	for (int open = 0; open < 2; open++) {
		begin_wide_deletion(open);
		one_pass(ONE_SECOND);
		struct folders n = folders();
		ck_assert(n.named == 0 && n.deleted == WIDE && n.strays == 0 && n.listed == 0);
		one_pass(70 * ONE_SECOND);
		ck_assert_int_eq(folders().deleted, 0);
	}
}
END_TEST

START_TEST(a_new_topic_takes_the_name_of_a_queued_folder)
{
	begin_wide_deletion(true);
	create_topic("t", WIDE);
	ck_assert_int_gt(folders().named, 0);
	write_to_all();
	one_pass(ONE_SECOND);
	struct folders n = folders();
	ck_assert(n.named == WIDE && n.deleted == WIDE && n.strays == 0 && n.listed == WIDE);
	ck_assert(one_again(true));
	for (int32_t i = 0; i < WIDE; i++)
		ck_assert_int_eq(core_end(partition(i)), 3);
}
END_TEST

START_TEST(after_a_crash_queued_folders_are_strays_and_no_part_of_a_new_topic)
{
	begin_wide_deletion(true);
	create_topic("t", WIDE);
	int32_t queued = folders().named;
	ck_assert(queued > 0 && one_again(false));
	ck_assert(folders().named == 0 && folders().strays == queued && folders().listed == 0);
	ck_assert(!st_pledge_broken(core_dir(one_core(), 0)));
	write_to_all();
}
END_TEST

START_TEST(a_stop_renames_the_queued_folders)
{
	begin_wide_deletion(true);
	core_stop(one_core(), -1, stopped, NULL);
	one_pass(ONE_SECOND);
	ck_assert(folders().named == 0 && folders().deleted == WIDE);
}
END_TEST

/* --- tenants */

static void
log_in(void)
{
	one_ask(ONE_BROKER, KP_METADATA, 9, &(struct kp_metadata_req){ .topics = { NULL, 0 } });
	rk_list_each(&one_node()->conns, m) {
		struct node_conn *conn = rk_of(m, struct node_conn, link);
		access_who_drop(conn->who);
		conn->who = access_who_new(rk_lit("User:alice"), rk_lit("127.0.0.1:1"));
	}
}

static void
become_tenant(void)
{
	struct kp_incremental_alter_configs_req_resources_configs keys[] = {
		{ rk_lit(CONF_TENANT_PREFIX "shop.prefix"), 0, rk_lit("shop.") },
		{ rk_lit(CONF_TENANT_PREFIX "shop.principals"), 0, rk_lit("User:alice") } };
	struct kp_incremental_alter_configs_req_resources cluster = { BROKER, rk_lit(""), { keys, 2 } };

	book = access_book_new(rk_lit("User:root"), false);
	rk_wary = false;
	one_ask(ONE_BROKER, KP_INCREMENTAL_ALTER_CONFIGS, 1,
	    &(struct kp_incremental_alter_configs_req){ .resources = { &cluster, 1 } });
	access_book_ready(book);
	ck_assert(access_book_add(book, &(struct access_acl){ { { 1 } }, ACCESS_TOPIC, ACCESS_PREFIXED, ACCESS_ALL,
	    ACCESS_ALLOW, rk_lit("shop."), rk_lit("User:alice"), rk_lit("*") }) == RK_OK);
	one_book(book); /* the node frees it */
	log_in();
}

enum { TOPICS = 1600, FIRST_PIECE = 500 }; /* each request has a topic and a partition for each name */

static struct kp_create_topics_req
many_topics(void)
{
	struct kp_create_topics_req q = { .timeout_ms = 1000 };

	ARRAY(q.topics, TOPICS);
	for (int32_t i = 0; i < TOPICS; i++)
		q.topics.at[i] = (typeof(*q.topics.at)){ .name = numbered("shop.", i), .num_partitions = 1, .replication_factor = 1 };
	return q;
}

START_TEST(a_tenants_large_change_is_applied_in_pieces_and_has_one_response)
{
	enum { BAD = 1200 };
	struct kp_incremental_alter_configs_req_resources_configs keys[] = { { rk_lit("retention.ms"), 0, rk_lit("1234567") },
		{ rk_lit("retention.bytes"), 0, rk_lit("7654321") } };
	struct kp_create_topics_req create = many_topics();
	struct kp_incremental_alter_configs_req alter = { .validate_only = false };
	struct kp_delete_topics_req delete = { .timeout_ms = 1000 };

	become_tenant();
	create.topics.at[BAD].replication_factor = 2;
	const struct kp_create_topics_res *made = one_ask(ONE_BROKER, KP_CREATE_TOPICS, 7, &create);
	ARRAY(alter.resources, TOPICS);
	ARRAY(delete.topics, TOPICS);
	for (int32_t i = 0; i < TOPICS; i++) {
		struct rk_str name = create.topics.at[i].name;
		ck_assert(made->topics.len == TOPICS && rk_str_eq(made->topics.at[i].name, name));
		EXPECT(made->topics.at[i].error_code, i == BAD ? RK_INVALID_REPLICATION_FACTOR : RK_OK);
		alter.resources.at[i] = (typeof(*alter.resources.at)){ TOPIC, name, { keys, 2 } };
		delete.topics.at[i] = (typeof(*delete.topics.at)){ .name = i % 2 == 0 ? name : RK_STR_NULL };
		if (i % 2 == 1)
			delete.topics.at[i].topic_id = made->topics.at[i].topic_id;
	}
	const struct kp_incremental_alter_configs_res *set = one_ask(ONE_BROKER, KP_INCREMENTAL_ALTER_CONFIGS, 1, &alter);
	for (int32_t i = 0; i < TOPICS; i++) {
		const struct core_topic *t = core_topic_named(one_core(), set->responses.at[i].resource_name);
		EXPECT(set->responses.at[i].error_code, i == BAD ? RK_UNKNOWN_TOPIC_OR_PARTITION : RK_OK);
		ck_assert(i == BAD || (t->conf->retention_ms == 1234567 && t->conf->retention_bytes == 7654321));
	}
	const struct kp_delete_topics_res *gone = one_ask(ONE_BROKER, KP_DELETE_TOPICS, 6, &delete);
	ck_assert(gone->responses.len == TOPICS && core_topics_count(one_core()) == 1);
	for (int32_t i = 0; i < TOPICS; i++)
		EXPECT(gone->responses.at[i].error_code, i == 0 ? RK_UNKNOWN_TOPIC_OR_PARTITION : RK_OK);
}
END_TEST

START_TEST(the_pieces_take_a_turn_each_and_go_on_when_the_client_leaves)
{
	struct kp_create_topics_req create = many_topics();

	become_tenant();
	sim_client_ask(&other, KP_CREATE_TOPICS, 4, 1, &create);
	while (core_topics_count(one_core()) == 1)
		ck_assert(sim_run(one_sim(), INT64_MAX));
	ck_assert_uint_eq(core_topics_count(one_core()), 1 + FIRST_PIECE);
	sim_client_close(&other);
	one_pass(ONE_SECOND);
	ck_assert_uint_eq(core_topics_count(one_core()), 1 + TOPICS);
}
END_TEST

START_TEST(anyones_topics_are_created_and_deleted_in_pieces)
{
	struct kp_create_topics_req create = many_topics();
	struct kp_delete_topics_req delete = { .timeout_ms = 1000 };

	rk_wary = false;
	ARRAY(delete.topic_names, TOPICS);
	for (int32_t i = 0; i < TOPICS; i++)
		delete.topic_names.at[i] = create.topics.at[i].name;
	sim_client_ask(&other, KP_CREATE_TOPICS, 4, 1, &create);
	sim_client_ask(&other, KP_DELETE_TOPICS, 1, 2, &delete);
	for (int64_t count = 1, changes = 0; changes < 2 * TOPICS; count = core_topics_count(one_core())) {
		ck_assert(sim_run(one_sim(), INT64_MAX));
		int64_t change = llabs(core_topics_count(one_core()) - count);
		ck_assert_int_le(change, FIRST_PIECE);
		changes += change;
	}
}
END_TEST

START_TEST(too_many_records_are_still_refused_as_a_whole)
{
	struct kp_create_topics_req create = many_topics();

	for (int32_t i = 0; i < TOPICS; i++)
		create.topics.at[i].num_partitions = 6;
	const struct kp_create_topics_res *r = one_ask(ONE_BROKER, KP_CREATE_TOPICS, 7, &create);
	EXPECT(r->topics.at[0].error_code, RK_POLICY_VIOLATION);
	ck_assert_uint_eq(core_topics_count(one_core()), 1);
}
END_TEST

START_TEST(committed_pieces_are_audited_when_leadership_is_lost)
{
	struct kp_create_topics_req create = many_topics();

	become_tenant();
	one_node()->conf->rookery_audit = true;
	sim_client_ask(&other, KP_CREATE_TOPICS, 4, 1, &create);
	while (core_topics_count(one_core()) == 1)
		ck_assert(sim_run(one_sim(), INT64_MAX));
	audited_in_doubt = 0;
	node_control_lost(one_node());
	ck_assert_int_eq(audited_in_doubt, FIRST_PIECE);
}
END_TEST

START_TEST(invalid_mentions_do_not_displace_a_topic_that_is_postponed_twice)
{
	struct kp_delete_topics_req_topics named[5] = { { .name = RK_STR_NULL }, { .name = RK_STR_NULL },
		{ .name = RK_STR_NULL }, { .name = rk_lit("shop.c") }, { .name = rk_lit("shop.c") } };
	const char *const names[] = { "shop.a", "shop.b", "shop.c" };

	become_tenant();
	for (size_t i = 0; i < rk_countof(names); i++) {
		create_topic(names[i], 4000);
		named[i].topic_id = core_topic_named(one_core(), rk_str_of(names[i]))->id;
	}
	const struct kp_delete_topics_res *r = one_ask(ONE_BROKER, KP_DELETE_TOPICS, 6,
	    &(struct kp_delete_topics_req){ .topics = { named, 5 }, .timeout_ms = 1000 });
	ck_assert(r->responses.len == 4 && rk_uuid_eq(r->responses.at[3].topic_id, named[2].topic_id));
	ck_assert_uint_eq(core_topics_count(one_core()), 1);
}
END_TEST

static int16_t
join_streams(const char *group)
{
	struct kp_streams_group_heartbeat_req q;
	typeof(*q.topology) topology = { 0 };

	kp_defaults(&kp_streams_group_heartbeat_req_d, &q);
	q.group_id = rk_str_of(group);
	q.member_id = q.process_id = rk_lit("m");
	q.rebalance_timeout_ms = 60000;
	q.active_tasks.len = q.standby_tasks.len = q.warmup_tasks.len = 0;
	q.topology = &topology;
	ARRAY(topology.subtopologies, 11);
	struct rk_str source = rk_lit("shop.a");
	for (int32_t i = 0; i < 11; i++)
		topology.subtopologies.at[i] = (typeof(*topology.subtopologies.at)){ .subtopology_id = numbered("s", i),
			.source_topics = { &source, 1 } };
	const struct kp_streams_group_heartbeat_res *r = one_ask(ONE_BROKER, KP_STREAMS_GROUP_HEARTBEAT, 0, &q);
	return r->error_code;
}

START_TEST(only_a_new_streams_group_is_refused_for_its_tasks)
{
	commit_groups(0);
	create_topic("shop.a", 1000);
	EXPECT(join_streams("shop.old"), RK_OK);
	become_tenant();
	ck_assert(access_book_add(book, &(struct access_acl){ { { 2 } }, ACCESS_GROUP, ACCESS_PREFIXED, ACCESS_ALL,
	    ACCESS_ALLOW, rk_lit("shop."), rk_lit("User:alice"), rk_lit("*") }) == RK_OK);
	log_in();
	one_pass(5 * ONE_SECOND);
	EXPECT(join_streams("shop.old"), RK_OK);
	EXPECT(join_streams("shop.new"), RK_GROUP_MAX_SIZE_REACHED);
}
END_TEST

START_TEST(a_single_topic_may_be_larger_than_a_piece)
{
	struct kp_create_partitions_req_topics more[] = { { rk_lit("shop.a"), 8000, { NULL, -1 } },
		{ rk_lit("shop.b"), 4000, { NULL, -1 } } };

	become_tenant();
	create_topic("shop.a", 4000);
	create_topic("shop.b", 1);
	const struct kp_create_partitions_res *r = one_ask(ONE_BROKER, KP_CREATE_PARTITIONS, 3,
	    &(struct kp_create_partitions_req){ .topics = { more, 2 }, .timeout_ms = 1000 });
	ck_assert(r->results.len == 2 && r->results.at[0].error_code == 0 && r->results.at[1].error_code == 0);
	ck_assert_uint_eq(core_topic_named(one_core(), rk_lit("shop.b"))->partitions, 4000);
}
END_TEST

static bool
is_served(int32_t entries)
{
	struct kp_list_offsets_req_topics t = { .name = rk_lit("shop.a") };

	ARRAY(t.partitions, entries - 1);
	return one_ask(ONE_BROKER, KP_LIST_OFFSETS, 1, &(struct kp_list_offsets_req){ .replica_id = -1, .topics = { &t, 1 } });
}

START_TEST(a_tenants_list_limit_grows_with_the_partitions_that_it_may_describe)
{
	rk_wary = false;
	create_topic("other", 9000);
	create_topic("shop.a", 9000);
	become_tenant();
	ck_assert(is_served(15000) && !is_served(15001));
	ck_assert_msg(strstr(warning, "15000 list entries, which is the limit for tenant shop") != NULL, "%s", warning);
	log_in();
	create_topic("shop.b", 9000);
	ck_assert(is_served(18002) && !is_served(18003));
	ck_assert(access_book_add(book, &(struct access_acl){ { { 2 } }, ACCESS_TOPIC, ACCESS_LITERAL, ACCESS_READ,
	    ACCESS_ALLOW, rk_lit("other"), rk_lit("User:alice"), rk_lit("*") }) == RK_OK);
	log_in();
	ck_assert(is_served(27003) && !is_served(27004));
}
END_TEST

START_TEST(a_resource_with_too_many_configs_is_refused_at_once)
{
	struct kp_incremental_alter_configs_req_resources r = { TOPIC, rk_lit("t"), { NULL, 0 } };
	struct kp_incremental_alter_configs_req q = { .resources = { &r, 1 } };

	ARRAY(r.configs, 1001);
	for (int32_t i = 0; i < r.configs.len; i++)
		r.configs.at[i] = (typeof(*r.configs.at)){ numbered("key", i), 1, RK_STR_NULL };
	for (; r.configs.len >= 1000; r.configs.len--) {
		one_ask(ONE_BROKER, KP_INCREMENTAL_ALTER_CONFIGS, 1, &q);
		ck_assert(one_said("more than 1000 configs for this resource") == (r.configs.len > 1000));
	}
}
END_TEST

int
main(void)
{
	const TTest *const all[] = { a_long_produce_lets_others_pass_but_not_its_own_successor,
		a_long_produce_is_acknowledged_only_when_all_of_it_is_durable, a_long_produce_goes_on_when_its_client_leaves,
		a_topic_may_be_deleted_in_a_pause, a_crash_or_a_stop_ends_a_paused_request,
		a_topic_that_is_created_in_a_pause_gets_none_of_the_duplicates, a_produce_does_not_wait_for_the_budget_that_it_holds,
		a_huge_produce_creates_few_logs_in_a_turn,
		records_are_deleted_and_offsets_listed_in_steps, epochs_are_looked_up_in_steps, groups_are_deleted_in_steps,
		the_offsets_of_a_deleted_topic_are_removed_in_slices,
		a_new_topic_inherits_no_offset_that_has_its_own_retention,
		a_late_tombstone_spares_the_pending_offset_of_a_new_topic,
		committed_pieces_are_audited_when_leadership_is_lost,
		anyones_topics_are_created_and_deleted_in_pieces, too_many_records_are_still_refused_as_a_whole,
		invalid_mentions_do_not_displace_a_topic_that_is_postponed_twice,
		only_a_new_streams_group_is_refused_for_its_tasks,
		a_request_for_markers_creates_only_a_few_logs, logs_stay_open_while_a_fetch_waits_for_them,
		a_followers_fetch_opens_logs_in_steps,
		the_folders_of_a_deleted_topic_are_renamed_in_slices, a_new_topic_takes_the_name_of_a_queued_folder,
		after_a_crash_queued_folders_are_strays_and_no_part_of_a_new_topic, a_stop_renames_the_queued_folders,
		a_tenants_large_change_is_applied_in_pieces_and_has_one_response,
		the_pieces_take_a_turn_each_and_go_on_when_the_client_leaves, a_single_topic_may_be_larger_than_a_piece,
		a_tenants_list_limit_grows_with_the_partitions_that_it_may_describe,
		a_resource_with_too_many_configs_is_refused_at_once };

	return claims("steps", all, rk_countof(all), before, one_stop);
}
