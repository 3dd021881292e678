/* t_full_disk.c - a whole node on a disk that fills up: random histories of writes, deletions, crashes and starts.
 *
 *	t_full_disk [FIRST [LAST]]    these seeds; TALK=1 prints the node's log
 *
 * No history may end in an assertion or lose an acknowledged record, and a topic never shows the records of an earlier
 * topic of its name. On a disk that is merely full the node keeps running, serves reads and deletes topics. When calls
 * fail by chance it may stop, since a failed sync is final. With room again everything works without a restart. */
#include "protocol/batch.h"
#include "protocol/gen/create_topics.h"
#include "protocol/gen/delete_records.h"
#include "protocol/gen/delete_topics.h"
#include "protocol/gen/fetch.h"
#include "protocol/gen/keys.h"
#include "protocol/gen/produce.h"
#include "src/node/inside.h"
#include "storage/dir/pledge.h"
#include "storage/log/log_in.h"
#include "tests/sim/world/one.h"
#include "tests/sim/world/whole.h"
#include "tests/sim/world/world.h"

enum { TOPICS = 3, COMPACTED = 2, PARTITIONS = 3, SENT_MAX = 2048, STEPS = 120, SEEDS = 60, COW_CHANCE = 15000 };
/* FULL: space that the node frees is its own. CLOGGED: another program takes it at once, the reserves too. */
enum disk { ROOMY, FULL, CLOGGED, FLAKY, FLAKY_COW, DISKS };

struct partition {
	struct {
		uint64_t hash;
		int64_t offset; /* -1: not acknowledged */
	} sent[SENT_MAX];
	uint32_t count;
	int64_t deleted_below; /* the highest offset that a DeleteRecords request has named */
	int64_t start;         /* the highest that a response has confirmed */
};

static struct {
	struct partition partition[TOPICS][PARTITIONS];
	bool exists[TOPICS];
	enum disk disk;
	bool flaky; /* calls have failed by chance in this process */
	bool waits; /* this process has logged that a recovery waits for room */
	struct sim_faults *cow_later; /* a start with copy-on-write faults is under way */
	uint64_t random, batches;
} g;

static uint32_t waited; /* recoveries that had to wait for room, in all histories */
static const char *const names[TOPICS] = { "orders", "preallocated", "compacted" };

static void
expect(bool good, const char *what)
{
	if (good)
		return;
	fprintf(stderr, "seed %" PRIu64 ": %s\n", one_seed, what);
	exit(1);
}

static uint32_t
below(uint32_t n)
{
	g.random++;
	return (uint32_t)(rk_hash(&g.random, sizeof g.random, one_seed) % n);
}

static void
say(void *arg, enum rk_level level, const char *line)
{
	(void)arg;
	(void)level;
	if (strstr(line, "cannot be recovered yet") != NULL) {
		g.waits = true;
		waited++;
	}
	if (g.cow_later != NULL && strstr(line, "recovering their logs") != NULL)
		g.cow_later->enospc_cow = COW_CHANCE;
	if (getenv("TALK") != NULL)
		fprintf(stderr, "%s\n", line);
}

static struct sim_disk *
disk(void)
{
	return rk_of(one_node()->env, struct sim_world, env)->disk;
}

/* A full disk also takes whatever was freed since the last call, as another program would. */
static void
set_disk(enum disk kind)
{
	struct sim_faults *f = sim_disk_faults(disk());

	g.disk = kind;
	g.flaky |= kind >= FLAKY;
	f->names_need_space = true;
	f->space_bytes = kind == FULL ? sim_disk_used(disk()) + below(2) * below(6000) : kind == CLOGGED;
	f->enospc = kind >= FLAKY ? 150000 : 0;
	f->enospc_cow = kind == FLAKY_COW ? COW_CHANCE : 0;
}

static void
restart(bool power)
{
	enum disk kind = g.disk;

	/* A start whose first sync fails is refused, so those faults begin with the recovery of the logs. */
	set_disk(kind == FLAKY_COW ? FLAKY : kind);
	g.cow_later = kind == FLAKY_COW ? sim_disk_faults(disk()) : NULL;
	g.flaky = kind >= FLAKY;
	g.waits = false;
	bool ready = one_again(power);
	g.cow_later = NULL;
	if (!ready) {
		expect(g.flaky && node_failed(one_node()), "the node does not start");
		set_disk(ROOMY);
		expect(one_again(true), "the node does not start with room");
	}
	one_pass(ONE_SECOND / 10); /* the client notices that its connection is gone */
	set_disk(kind);
}

static void
create_topic(uint32_t t)
{
	struct kp_create_topics_req_topics_configs configs[] = {
		{ .name = rk_lit("internal.segment.bytes"), .value = rk_lit("20000") },
		{ .name = rk_lit("index.interval.bytes"), .value = rk_lit("100") },
		{ .name = rk_lit("preallocate"), .value = rk_str_of(t == 1 ? "true" : "false") },
		{ .name = rk_lit("cleanup.policy"), .value = rk_str_of(t == COMPACTED ? "compact,delete" : "delete") },
	};
	struct kp_create_topics_req_topics topic = { .name = rk_str_of(names[t]), .num_partitions = PARTITIONS,
		.replication_factor = 1, .configs = { configs, rk_countof(configs) } };
	struct kp_create_topics_req q = { .topics = { &topic, 1 }, .timeout_ms = 30000 };
	const struct kp_create_topics_res *res = one_ask(ONE_BROKER, KP_CREATE_TOPICS, 7, &q);

	g.exists[t] = res != NULL && res->topics.at[0].error_code == 0;
	expect(g.exists[t] || g.disk != ROOMY || node_failed(one_node()), "a topic cannot be created");
	memset(g.partition[t], 0, sizeof g.partition[t]);
}

static void
delete_topic(uint32_t t)
{
	struct rk_str name = rk_str_of(names[t]);
	struct kp_delete_topics_req q = { .topic_names = { &name, 1 }, .timeout_ms = 30000 };
	const struct kp_delete_topics_res *res = one_ask(ONE_BROKER, KP_DELETE_TOPICS, 5, &q);

	expect(node_failed(one_node()) || (res != NULL && res->responses.at[0].error_code == 0), "DeleteTopics fails");
	g.exists[t] = false;
}

static bool
produce(uint32_t t, int32_t index)
{
	struct partition *p = &g.partition[t][index];
	struct sim_batch b = { .seed = ++g.batches, .count = 1 + (int32_t)below(8), .value_max = 550, .ms = one_wall_ms(),
		.producer = -1, .keys = 5 };
	struct rk_str bytes = sim_batch_make(&b, one_arena());
	struct kp_produce_req_topic_data_partition_data part = { index, { (uint8_t *)(uintptr_t)bytes.at, bytes.len, NULL } };
	struct kp_produce_req_topic_data topic = { .name = rk_str_of(names[t]), .partition_data = { &part, 1 } };
	struct kp_produce_req q = { .transactional_id = RK_STR_NULL, .acks = -1, .timeout_ms = 30000,
		.topic_data = { &topic, 1 } };

	expect(p->count < SENT_MAX, "the history is too long for this test");
	p->sent[p->count].hash = sim_batch_hash((const uint8_t *)bytes.at);
	const struct kp_produce_res *res = one_ask(ONE_BROKER, KP_PRODUCE, 12, &q);
	bool acked = res != NULL && res->responses.at[0].partition_responses.at[0].error_code == 0;
	p->sent[p->count++].offset = acked ? res->responses.at[0].partition_responses.at[0].base_offset : -1;
	return acked;
}

static void
delete_records(uint32_t t, int32_t index)
{
	struct partition *p = &g.partition[t][index];
	struct kp_delete_records_req_topics_partitions part = { .partition_index = index, .offset = -1 };
	struct kp_delete_records_req_topics topic = { .name = rk_str_of(names[t]), .partitions = { &part, 1 } };
	struct kp_delete_records_req q = { .topics = { &topic, 1 }, .timeout_ms = 5000 };
	int64_t end = core_end(core_partition(core_topic_named(one_core(), topic.name), index));

	part.offset = below(2) == 0 || p->count == 0 ? end : rk_max(p->sent[below(p->count)].offset, 0);
	p->deleted_below = rk_max(p->deleted_below, part.offset);
	const struct kp_delete_records_res *res = one_ask(ONE_BROKER, KP_DELETE_RECORDS, 2, &q);
	if (res != NULL && res->topics.at[0].partitions.at[0].error_code == 0)
		p->start = rk_max(p->start, part.offset);
}

static const struct kp_fetch_res_responses_partitions *
fetch(uint32_t t, int32_t index, int64_t offset)
{
	struct kp_fetch_req_topics_partitions part = { .partition = index, .current_leader_epoch = -1,
		.fetch_offset = offset, .last_fetched_epoch = -1, .partition_max_bytes = 1 << 20 };
	struct kp_fetch_req_topics topic = { .topic = rk_str_of(names[t]), .partitions = { &part, 1 } };
	struct kp_fetch_req q;

	kp_defaults(&kp_fetch_req_d, &q);
	q.topics.at = &topic;
	q.topics.len = 1;
	const struct kp_fetch_res *res = one_ask(ONE_BROKER, KP_FETCH, 11, &q);
	return res == NULL ? NULL : &res->responses.at[0].partitions.at[0];
}

/* Matches the served batches with those that were sent, from *next on. Returns the offset behind the last one. */
static int64_t
match(const struct partition *p, const struct kp_records *records, uint32_t *next)
{
	int64_t end = -1;

	for (int32_t at = 0; at < records->len; at += (int32_t)kp_batch_bytes(records->at + at)) {
		const uint8_t *b = records->at + at;
		expect(kp_batch_check(b, (size_t)(records->len - at)) == RK_OK, "a damaged batch is served");
		for (; *next < p->count && p->sent[*next].hash != sim_batch_hash(b); ++*next)
			expect(p->sent[*next].offset < p->deleted_below, "an acknowledged batch is missing");
		expect(*next < p->count, "a batch is served that was not sent to this topic");
		expect(p->sent[*next].offset < 0 || p->sent[*next].offset == kp_batch_base(b), "a batch has moved");
		++*next;
		end = kp_batch_last(b) + 1;
	}
	return end;
}

/* Compaction rewrites batches, so of that topic only the range of offsets is compared. */
static void
verify(uint32_t t, int32_t index)
{
	const struct partition *p = &g.partition[t][index];
	const struct kp_fetch_res_responses_partitions *got = fetch(t, index, p->deleted_below);
	uint32_t next = 0;

	if (got == NULL || (got->error_code == rk_err_wire(RK_KAFKA_STORAGE_ERROR) && g.disk != ROOMY && (g.waits || g.flaky))
	    || node_failed(one_node()))
		return;
	expect(got->error_code == 0, "a read fails");
	expect(got->log_start_offset >= p->start, "deleted records are back");
	int64_t high = got->high_watermark;
	for (int64_t offset = p->deleted_below; t != COMPACTED && offset < high; got = fetch(t, index, offset)) {
		if (got == NULL || node_failed(one_node()))
			return;
		expect(got->error_code == 0 && got->records.len > 0, "a read below the high watermark fails");
		offset = match(p, &got->records, &next);
	}
	for (; next < p->count; next++)
		expect(p->sent[next].offset < (t == COMPACTED ? high : p->deleted_below), "the last batches are missing");
}

/* A node that has stopped is started again, as a supervisor would. A deletion may have been under way. */
static void
revive(void)
{
	if (!node_failed(one_node()))
		return;
	expect(g.flaky, "a disk that is merely full has stopped the node");
	restart(true);
	for (uint32_t t = 0; t < TOPICS; t++)
		g.exists[t] = core_topic_named(one_core(), rk_str_of(names[t])) != NULL;
}

static void
step(void)
{
	uint32_t t = below(TOPICS), what = below(100);
	int32_t index = (int32_t)below(PARTITIONS);

	if (what < 14) {
		set_disk(below(2) == 0 ? (enum disk)below(one_seed % 2 == 0 ? FLAKY : DISKS) : ROOMY);
		one_pass(2 * ONE_SECOND);
	} else if (what < 20) {
		set_disk(one_seed % 4 == 3 ? FLAKY_COW : one_seed % 4 == 2 ? CLOGGED : FULL);
	} else if (what < 28) {
		restart(below(3) > 0);
	} else if (what < 33) {
		one_pass((int64_t)below(70) * ONE_SECOND);
	} else if (!g.exists[t]) {
		create_topic(t);
	} else if (what < 40) {
		delete_topic(t);
	} else if (what < 47) {
		delete_records(t, index);
	} else if (what < 60) {
		verify(t, index);
	} else {
		for (uint32_t n = 1 + below(25); n > 0 && produce(t, index); n--)
			;
	}
}

static void
run(uint64_t seed)
{
	const char *why = "the node is not ready";

	memset(&g, 0, sizeof g);
	one_seed = seed;
	expect(one_start_with(say, "rookery.journal.max.bytes=262144", &why), why);
	for (uint32_t i = 0; i < STEPS; i++) {
		step();
		revive();
	}
	set_disk(ROOMY);
	one_pass(2 * ONE_SECOND);
	revive();
	for (uint32_t t = 0; t < TOPICS; t++) {
		if (!g.exists[t])
			create_topic(t);
		for (int32_t index = 0; index < PARTITIONS; index++) {
			expect(produce(t, index), "Produce does not resume with room");
			verify(t, index);
		}
	}
	expect(!node_failed(one_node()), "the node stops although there is room");
	one_pass(12 * ONE_SECOND); /* a directory counts as full for 10 s after a rejected write */
	expect(produce(0, 0) && !one_node()->dir[0]->manifest->vital, "the pledge is not written with room");
	one_stop();
}

int
main(int argc, char **argv)
{
	uint64_t first = argc > 1 ? strtoull(argv[1], NULL, 10) : 1;
	uint64_t last = argc > 1 ? strtoull(argv[argc - 1], NULL, 10) : SEEDS;

	for (uint64_t seed = first; seed <= last; seed++)
		run(seed);
	expect(argc > 1 || waited > 0, "no recovery had to wait for room");
	printf("%" PRIu64 " histories on a full disk passed; %" PRIu32 " recoveries waited for room\n", last - first + 1,
	    waited);
	return 0;
}
