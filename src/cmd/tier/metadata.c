/* metadata.c - reads __remote_log_metadata into the catalog, and appends to it. Repeating a record is harmless. */
#include "protocol/gen/fetch.h"
#include "protocol/gen/list_offsets.h"
#include "protocol/gen/produce.h"
#include "src/cmd/client/view.h"
#include "src/cmd/tier/session.h"

#define READING "reading " ST_REMOTE_TOPIC
enum { FETCH_BYTES = 8 << 20, ACKS_ALL = -1, PRODUCE_MS = 10000, EARLIEST = -2, LATEST = -1, PAGE = 2000 };

struct shard_request {
	uint32_t shard;
	bool repeated, out_of_range;
	int64_t offset; /* ListOffsets: the timestamp, and then the result */
	struct rk_str batch;
};

static bool
succeeded(struct cmd_client *c, int16_t code, const char *permission)
{
	if (rk_err_of_wire(code) == RK_TOPIC_AUTHORIZATION_FAILED)
		return cmd_client_fail(c, RK_TOPIC_AUTHORIZATION_FAILED, "it needs %s on that topic", permission);
	return cmd_client_good(c, code, RK_STR_NULL);
}

static bool
malformed(struct cmd_client *c)
{
	return cmd_client_fail(c, RK_LEADER_NOT_AVAILABLE, "the response lacks the requested partition");
}

static bool
note_leaders(struct cmd_tier *s, const struct cmd_topic *t)
{
	if (t == NULL || t->parts == 0)
		return succeeded(&s->client, rk_err_wire(t == NULL ? RK_OK : t->err), "Read") && malformed(&s->client);
	if (s->catalog.shards == 0) {
		st_catalog_reset(&s->catalog, t->id, t->parts);
		s->shard_leader = rk_mem_get(t->parts * sizeof *s->shard_leader);
	}
	if (t->parts != s->catalog.shards || !rk_uuid_eq(t->id, s->catalog.topic_id))
		return cmd_client_fail(&s->client, RK_INVALID_REQUEST, "the topic was replaced; run the command again");
	for (uint32_t i = 0; i < t->parts; i++)
		if ((s->shard_leader[i] = t->part[i].leader) < 0)
			return cmd_client_fail(&s->client, RK_LEADER_NOT_AVAILABLE, "its partition %u has no leader", i);
	return true;
}

static bool
find_leaders(struct cmd_tier *s, void *arg)
{
	const struct rk_str name = rk_lit(ST_REMOTE_TOPIC);
	struct cmd_view view = {0};
	bool ok = cmd_view_topics(&view, &s->client, &name, 1, PAGE) && note_leaders(s, cmd_view_topic(&view, name));

	(void)arg;
	cmd_view_free(&view);
	return ok;
}

static bool
call_leader(struct cmd_tier *s, struct shard_request *r, int16_t key, const void *req, void *res)
{
	if (r->repeated && !find_leaders(s, NULL))
		return false;
	r->repeated = true;
	return cmd_client_call(&s->client, s->shard_leader[r->shard], key, req, res);
}

/* A new leader refuses this until its high watermark is current, which a fetch would not show. */
static bool
list_offset(struct cmd_tier *s, void *arg)
{
	struct shard_request *r = arg;
	struct kp_list_offsets_req_topics_partitions partition = {(int32_t)r->shard, -1, .timestamp = r->offset};
	struct kp_list_offsets_req_topics topic = {rk_lit(ST_REMOTE_TOPIC), {&partition, 1}};
	struct kp_list_offsets_req req = {.replica_id = -1, .topics = {&topic, 1}};
	struct kp_list_offsets_res res;

	if (!call_leader(s, r, KP_LIST_OFFSETS, &req, &res))
		return false;
	if (res.topics.len != 1 || res.topics.at[0].partitions.len != 1)
		return malformed(&s->client);
	if (!succeeded(&s->client, res.topics.at[0].partitions.at[0].error_code, "Read"))
		return false;
	r->offset = res.topics.at[0].partitions.at[0].offset;
	return true;
}

static bool
fetch(struct cmd_tier *s, void *arg)
{
	struct shard_request *r = arg;
	int64_t from = s->catalog.position[r->shard].next;
	struct kp_fetch_req_topics_partitions partition = {.partition = (int32_t)r->shard, .current_leader_epoch = -1,
	    .fetch_offset = from, .last_fetched_epoch = -1, .log_start_offset = -1, .partition_max_bytes = FETCH_BYTES,
	    .high_watermark = INT64_MAX};
	struct kp_fetch_req_topics topic = {rk_lit(ST_REMOTE_TOPIC), s->catalog.topic_id, {&partition, 1}};
	struct kp_fetch_req req;
	struct kp_fetch_res res;

	kp_defaults(kp_api(KP_FETCH)->req, &req);
	req.topics.at = &topic;
	req.topics.len = 1;
	if (!call_leader(s, r, KP_FETCH, &req, &res) || !succeeded(&s->client, res.error_code, "Read"))
		return false;
	if (res.responses.len != 1 || res.responses.at[0].partitions.len != 1)
		return malformed(&s->client);
	const struct kp_fetch_res_responses_partitions *got = res.responses.at[0].partitions.at;
	r->out_of_range = rk_err_of_wire(got->error_code) == RK_OFFSET_OUT_OF_RANGE;
	if (r->out_of_range)
		return true;
	if (!succeeded(&s->client, got->error_code, "Read"))
		return false;
	struct rk_str batches = {(const char *)got->records.at, got->records.len};
	if (st_catalog_consume(&s->catalog, r->shard, batches, s->on_record, s->on_record_arg) != RK_OK)
		return cmd_client_fail(&s->client, RK_INVALID_RECORD, "its partition %u is damaged at offset %" PRId64, r->shard,
		    s->catalog.position[r->shard].next);
	return s->catalog.position[r->shard].next > from || cmd_client_fail(&s->client, RK_OFFSET_NOT_AVAILABLE,
	    "its partition %u returns no records at offset %" PRId64, r->shard, from);
}

/* The leader may delete the records before a checkpoint at any time. The end is listed after the start, so that it lies
 * after that checkpoint. */
static bool
read_shard(struct cmd_tier *s, uint32_t shard)
{
	const struct st_catalog_position *at = &s->catalog.position[shard];
	struct shard_request fetched = {0};

	do {
		struct shard_request start = {.shard = shard, .offset = EARLIEST}, end = {.shard = shard, .offset = LATEST};
		if (!cmd_tier_retry(s, READING, list_offset, &start) || !cmd_tier_retry(s, READING, list_offset, &end))
			return false;
		if (at->next < start.offset)
			st_catalog_restart_shard(&s->catalog, shard, start.offset);
		else if (fetched.out_of_range)
			return cmd_tier_fail(s, ST_REMOTE_TOPIC "-%u has changed while it was read; run the command again", shard);
		for (fetched.out_of_range = false; at->next < end.offset && !fetched.out_of_range;) {
			fetched = (struct shard_request){.shard = shard};
			if (!cmd_tier_retry(s, READING, fetch, &fetched))
				return false;
		}
	} while (fetched.out_of_range);
	return true;
}

bool
cmd_tier_read_metadata(struct cmd_tier *s)
{
	if (!cmd_tier_retry(s, READING, find_leaders, NULL))
		return false;
	for (uint32_t i = 0; i < s->catalog.shards; i++) {
		if (!read_shard(s, i))
			return false;
		cmd_tier_progress(s, "Segments read from the metadata", s->catalog.entries.count);
	}
	return true;
}

static bool
produce(struct cmd_tier *s, void *arg)
{
	struct shard_request *r = arg;
	struct kp_produce_req_topic_data_partition_data partition = {.index = (int32_t)r->shard,
	    .records = {(uint8_t *)(uintptr_t)r->batch.at, r->batch.len, NULL}};
	struct kp_produce_req_topic_data topic = {rk_lit(ST_REMOTE_TOPIC), s->catalog.topic_id, {&partition, 1}};
	struct kp_produce_req req = {RK_STR_NULL, ACKS_ALL, PRODUCE_MS, {&topic, 1}};
	struct kp_produce_res res;

	if (!call_leader(s, r, KP_PRODUCE, &req, &res))
		return false;
	if (res.responses.len != 1 || res.responses.at[0].partition_responses.len != 1)
		return malformed(&s->client);
	return succeeded(&s->client, res.responses.at[0].partition_responses.at[0].error_code,
	    "ClusterAction on the cluster, and Write");
}

bool
cmd_tier_write_metadata(struct cmd_tier *s, const struct st_remote_partition *p, struct rk_str batch)
{
	struct shard_request r = {.shard = st_remote_shard(p, s->catalog.shards), .batch = batch};

	s->client.name = ST_REMOTE_CLIENT_ID "_restore";
	return batch.at == NULL ? cmd_tier_fail(s, "out of memory")
	    : cmd_tier_retry(s, "writing to " ST_REMOTE_TOPIC, produce, &r);
}
