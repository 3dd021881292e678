/* topic_log.c - see topic_log.h.
 *
 * The log fetches uncommitted records and follows the transaction markers itself. A read_committed fetch would stop at
 * the open transaction of any other task, and hide offsets that were committed after it. */
#include "src/connect/kafka/topic_log.h"
#include <librdkafka/rdkafka.h>
#include "protocol/batch.h"
#include "protocol/gen/fetch.h"
#include "protocol/gen/list_offsets.h"
#include "protocol/gen/produce.h"
#include "src/host/connect/system.h"

enum { FETCH_BY_NAME = 12, PRODUCE_BY_NAME = 11, FETCH_BYTES = 1 << 20, PLAIN_BYTES_MAX = 256 << 20 };
enum { LATEST = -1, EARLIEST = -2 };

/* A record of an open transaction. The key and the value follow it. */
struct pending {
	int64_t producer, time_ms;
	struct connect_entry entry;
};

struct connect_log_partition {
	int64_t position; /* -1: not known */
	int64_t end;
	struct pending **pending;
	uint32_t pending_count, pending_cap;
};

int32_t
connect_key_partition(struct rk_str key, int32_t partitions)
{
	return rd_kafka_msg_partitioner_murmur2(NULL, key.at, (size_t)key.len, partitions, NULL, NULL);
}

int64_t
connect_log_position(const struct connect_log *log)
{
	return log->count == 0 ? 0 : rk_max(log->partitions[0].position, 0);
}

void
connect_log_free(struct connect_log *log)
{
	for (int32_t i = 0; i < log->count; i++) {
		for (uint32_t k = 0; k < log->partitions[i].pending_count; k++)
			rk_mem_put(log->partitions[i].pending[k]);
		rk_mem_put(log->partitions[i].pending);
	}
	rk_mem_put(log->partitions);
}

/* --- records */

static void
hold(struct connect_log_partition *p, int64_t producer, int64_t time_ms, struct connect_entry e)
{
	size_t value_len = (size_t)rk_max(e.value.len, 0);
	struct pending *held = rk_mem_get(sizeof *held + (size_t)e.key.len + value_len);
	char *bytes = (char *)(held + 1);

	e.key.at = memcpy(bytes, e.key.at, (size_t)e.key.len);
	if (value_len > 0)
		e.value.at = memcpy(bytes + e.key.len, e.value.at, value_len);
	*held = (struct pending){ producer, time_ms, e };
	rk_mem_room((void **)&p->pending, p->pending_count, &p->pending_cap, sizeof *p->pending);
	p->pending[p->pending_count++] = held;
}

static void
end_transaction(struct connect_log *log, int32_t index, int64_t producer, bool committed)
{
	struct connect_log_partition *p = &log->partitions[index];
	uint32_t kept = 0;

	for (uint32_t i = 0; i < p->pending_count; i++) {
		if (p->pending[i]->producer != producer) {
			p->pending[kept++] = p->pending[i];
			continue;
		}
		if (committed)
			log->apply(log->arg, index, p->pending[i]->time_ms, p->pending[i]->entry);
		rk_mem_put(p->pending[i]);
	}
	p->pending_count = kept;
}

static bool
read_batch(struct connect_log *log, int32_t index, const uint8_t *batch)
{
	struct connect_log_partition *p = &log->partitions[index];
	int16_t attributes = kp_batch_attr(batch);
	struct rk_arena a = CONNECT_ARENA;
	struct rk_str plain = { NULL, 0 };
	struct kp_records_iter it;
	struct kp_record r;

	if ((attributes & KP_ATTR_CODEC) != KP_NONE
	    && kp_inflate_all(attributes & KP_ATTR_CODEC, batch + KP_BATCH_HEAD,
	           (size_t)kp_batch_bytes(batch) - KP_BATCH_HEAD, PLAIN_BYTES_MAX, &a, &plain)
	        != RK_OK) {
		rk_arena_free(&a);
		return false;
	}
	kp_records_start(&it, batch, (const uint8_t *)plain.at, (size_t)plain.len);
	while (kp_records_next(&it, &r)) {
		struct connect_entry e = { r.key, r.value, r.offset };
		if (r.offset < p->position || r.key.len < 0)
			continue;
		if ((attributes & KP_ATTR_CONTROL) && r.key.len >= 4 && rk_get16(r.key.at + 2) <= 1)
			end_transaction(log, index, kp_batch_producer(batch), rk_get16(r.key.at + 2) == 1);
		else if ((attributes & (KP_ATTR_CONTROL | KP_ATTR_TXN)) == KP_ATTR_TXN)
			hold(p, kp_batch_producer(batch), r.ms, e);
		else if (!(attributes & KP_ATTR_CONTROL))
			log->apply(log->arg, index, r.ms, e);
		p->position = r.offset + 1;
	}
	rk_arena_free(&a);
	if (!it.bad)
		p->position = rk_max(p->position, kp_batch_last(batch) + 1);
	return !it.bad;
}

static bool
read_records(struct connect_log *log, struct cmd_client *c, const struct kp_fetch_res_responses_partitions *got)
{
	struct connect_log_partition *p = &log->partitions[got->partition_index];
	const uint8_t *at = got->records.at;
	int64_t before = p->position;

	if (rk_err_of_wire(got->error_code) == RK_OFFSET_OUT_OF_RANGE)
		p->position = -1;
	if (!cmd_client_good(c, got->error_code, RK_STR_NULL))
		return false;
	for (size_t left = (size_t)rk_max(got->records.len, 0); left > 0;) {
		enum rk_err e = kp_batch_check(at, left);
		if (e == RK_TRUNCATED)
			break;
		if (e != RK_OK || !read_batch(log, got->partition_index, at))
			return cmd_client_fail(c, RK_INVALID_RECORD, "partition %d has a corrupt batch at offset %" PRId64,
			    got->partition_index, p->position);
		left -= (size_t)kp_batch_bytes(at);
		at += kp_batch_bytes(at);
	}
	/* Compaction can remove the last records below the end. */
	if (got->records.len <= 0 && got->high_watermark >= p->end)
		p->position = rk_max(p->position, p->end);
	return p->position > before
	    || cmd_client_fail(c, RK_OFFSET_NOT_AVAILABLE, "partition %d returned no records at offset %" PRId64,
	        got->partition_index, p->position);
}

/* --- requests */

static bool
fetch(struct cmd_client *c, int32_t node, const char *topic, int32_t partition, int64_t offset, int64_t wait_ms,
    const struct kp_fetch_res_responses_partitions **got)
{
	struct kp_fetch_req_topics_partitions part = { .partition = partition, .current_leader_epoch = -1,
	    .fetch_offset = offset,
		.last_fetched_epoch = -1, .log_start_offset = -1, .partition_max_bytes = FETCH_BYTES };
	struct kp_fetch_req_topics wanted = { .topic = rk_str_of(topic), .partitions = { &part, 1 } };
	struct kp_fetch_req req;
	struct kp_fetch_res res;

	kp_defaults(kp_api(KP_FETCH)->req, &req);
	req.max_wait_ms = (int32_t)wait_ms;
	req.min_bytes = 1;
	req.topics.at = &wanted;
	req.topics.len = 1;
	c->limit_ms = wait_ms == 0 ? 0 : wait_ms + c->timeout_ms;
	bool answered = cmd_client_call_max(c, node, KP_FETCH, FETCH_BY_NAME, &req, &res);
	c->limit_ms = 0;
	if (!answered || !cmd_client_good(c, res.error_code, RK_STR_NULL))
		return false;
	if (res.responses.len != 1 || res.responses.at[0].partitions.len != 1
	    || res.responses.at[0].partitions.at[0].partition_index != partition)
		return cmd_client_fail(c, RK_THROTTLING_QUOTA_EXCEEDED, "the fetch was throttled");
	*got = res.responses.at[0].partitions.at;
	return true;
}

/* Sets the ends, or the unknown positions, of the partitions that have this leader. */
static bool
list_offsets(struct connect_log *log, struct cmd_client *c, const int32_t *leaders, int32_t node, int64_t which)
{
	struct kp_list_offsets_req_topics topic = { .name = rk_str_of(log->topic) };
	struct kp_list_offsets_req req = { .replica_id = -1, .topics = { &topic, 1 }, .timeout_ms = CONNECT_ADMIN_TIMEOUT_MS };
	struct kp_list_offsets_res res;

	topic.partitions.at = connect_alloc(&c->arena, (size_t)log->count, sizeof *topic.partitions.at);
	for (int32_t i = 0; i < log->count; i++)
		if (leaders[i] == node && (which == LATEST || log->partitions[i].position < 0))
			topic.partitions.at[topic.partitions.len++] = (struct kp_list_offsets_req_topics_partitions){ i, -1,
				.timestamp = which };
	if (topic.partitions.len == 0)
		return true;
	if (!cmd_client_call(c, node, KP_LIST_OFFSETS, &req, &res))
		return false;
	for (int32_t i = 0; res.topics.len == 1 && i < res.topics.at[0].partitions.len; i++) {
		const struct kp_list_offsets_res_topics_partitions *got = &res.topics.at[0].partitions.at[i];
		if (!cmd_client_good(c, got->error_code, RK_STR_NULL))
			return false;
		if (got->partition_index >= 0 && got->partition_index < log->count)
			*(which == LATEST ? &log->partitions[got->partition_index].end
			                  : &log->partitions[got->partition_index].position) = got->offset;
	}
	return true;
}

/* Returns the leaders on the heap, because the client's arena is reset between fetches. */
static int32_t *
find_partitions(struct connect_log *log, struct cmd_client *c)
{
	int32_t *leaders, count;

	if (!connect_find_leaders(c, log->topic, false, &leaders, &count))
		return NULL;
	if (count < log->count) {
		cmd_client_fail(c, RK_LEADER_NOT_AVAILABLE, "it has %d partitions, but it had %d", count, log->count);
		return NULL;
	}
	log->partitions = rk_mem_grow(log->partitions, (size_t)count * sizeof *log->partitions);
	for (; log->count < count; log->count++)
		log->partitions[log->count] = (struct connect_log_partition){ .position = -1 };
	return memcpy(rk_mem_get((size_t)count * sizeof *leaders), leaders, (size_t)count * sizeof *leaders);
}

static bool
read_partition(struct connect_log *log, struct cmd_client *c, const int32_t *leaders, int32_t index)
{
	struct connect_log_partition *p = &log->partitions[index];
	const struct kp_fetch_res_responses_partitions *got;
	int32_t node = leaders[index];

	if (node < 0)
		return cmd_client_fail(c, RK_LEADER_NOT_AVAILABLE, "partition %d has no leader", index);
	if (p->end < 0 && (!list_offsets(log, c, leaders, node, EARLIEST) || !list_offsets(log, c, leaders, node, LATEST)))
		return false;
	if (p->position < 0 || p->end < p->position)
		return cmd_client_fail(c, RK_OFFSET_NOT_AVAILABLE,
		    "partition %d ends at offset %" PRId64 ", but it was read up to %" PRId64
		    ". If the topic was re-created or truncated, restart the worker",
		    index, p->end, p->position);
	while (p->position < p->end) {
		if (!fetch(c, node, log->topic, index, p->position, 0, &got) || !read_records(log, c, got))
			return false;
		cmd_client_forget(c);
	}
	return true;
}

bool
connect_log_read_to_end(struct connect_log *log, struct cmd_client *c)
{
	int32_t *leaders = find_partitions(log, c);
	bool good = leaders != NULL;

	for (int32_t i = 0; i < log->count; i++)
		log->partitions[i].end = -1;
	for (int32_t i = 0; good && i < log->count; i++)
		good = read_partition(log, c, leaders, i);
	rk_mem_put(leaders);
	return good;
}

bool
connect_log_await(const char *topic, struct cmd_client *c, int64_t position, int64_t wait_ms)
{
	const struct kp_fetch_res_responses_partitions *got;
	int32_t *leaders, count;

	if (!connect_find_leaders(c, topic, false, &leaders, &count))
		return false;
	if (leaders[0] < 0)
		return cmd_client_fail(c, RK_LEADER_NOT_AVAILABLE, "it has no leader");
	return fetch(c, leaders[0], topic, 0, position, wait_ms, &got) && cmd_client_good(c, got->error_code, RK_STR_NULL);
}

static bool
produce(struct cmd_client *c, int32_t node, const char *name, int32_t partition, struct rk_str batch)
{
	struct kp_produce_req_topic_data_partition_data part = { partition, { (uint8_t *)batch.at, batch.len, NULL } };
	struct kp_produce_req_topic_data topic = { .name = rk_str_of(name), .partition_data = { &part, 1 } };
	struct kp_produce_req req = { RK_STR_NULL, .acks = -1, .timeout_ms = CONNECT_ADMIN_TIMEOUT_MS,
		.topic_data = { &topic, 1 } };
	struct kp_produce_res res;

	if (node < 0)
		return cmd_client_fail(c, RK_LEADER_NOT_AVAILABLE, "partition %d has no leader", partition);
	if (!cmd_client_call_max(c, node, KP_PRODUCE, PRODUCE_BY_NAME, &req, &res))
		return false;
	if (res.responses.len != 1 || res.responses.at[0].partition_responses.len != 1)
		return cmd_client_fail(c, RK_UNKNOWN_SERVER_ERROR, "the response does not contain the partition");
	return cmd_client_good(c, res.responses.at[0].partition_responses.at[0].error_code,
	    res.responses.at[0].partition_responses.at[0].error_message);
}

bool
connect_log_append(struct connect_log *log, struct cmd_client *c, struct connect_entries entries)
{
	int64_t now_ms = host_wall_ns() / 1000000;
	int32_t *leaders, count;

	if (!connect_find_leaders(c, log->topic, false, &leaders, &count))
		return false;
	struct kp_build *batches = connect_alloc(&c->arena, (size_t)count, sizeof *batches);
	for (uint32_t i = 0; i < entries.count; i++) {
		struct kp_build *b = &batches[log->is_ordered ? 0 : connect_key_partition(entries.at[i].key, count)];
		if (b->arena == NULL)
			kp_build_start(b, &c->arena, 0, KP_NONE, now_ms);
		kp_build_add(b, now_ms, entries.at[i].key, entries.at[i].value);
	}
	for (int32_t i = 0; i < count; i++)
		if (batches[i].arena != NULL && !produce(c, leaders[i], log->topic, i, kp_build_end(&batches[i], -1, -1, -1, -1)))
			return false;
	return true;
}
