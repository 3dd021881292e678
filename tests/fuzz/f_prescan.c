/* f_prescan.c - any frame: what a network thread finds valid has a correct CRC and records that can be read. */
#include "base/mem.h"
#include "protocol/gen/keys.h"
#include "protocol/gen/produce.h"
#include "src/core/partition/prescan.h"
#include "src/node/node.h"
#include "tests/fuzz/fuzz.h"

enum { TOPICS = 2, PARTITIONS = 2, RECORDS = 5 };

static void
check_records(const uint8_t *batch, const struct kp_summary *summary, struct rk_arena *arena)
{
	enum kp_codec codec = kp_batch_attr(batch) & KP_ATTR_CODEC;
	struct kp_records_iter it;
	struct kp_record record;
	struct rk_str plain;
	bool has_null_key = false;

	rk_assert(kp_inflate_all(codec, batch + KP_BATCH_HEAD,
	    (size_t)kp_batch_bytes(batch) - KP_BATCH_HEAD, INT32_MAX, arena, &plain) == RK_OK);
	kp_records_start(&it, batch, codec == KP_NONE ? NULL : (const uint8_t *)plain.at, (size_t)plain.len);
	while (kp_records_next(&it, &record))
		has_null_key |= record.key.len < 0;
	rk_assert(!it.bad && plain.len == summary->bytes && has_null_key == summary->has_null_key);
}

/* Returns the number of batches with a summary. With reseal, damage gets past the CRCs. */
static int
prescan(const void *bytes, uint32_t len, bool reseal)
{
	uint8_t *frame = memcpy(rk_mem_get(len + 1), bytes, len);
	struct kp_produce_req q;
	struct kp_head head;
	struct rk_arena arena;
	int valid = 0;

	rk_arena_init(&arena, 64 << 20);
	if (reseal && kp_head_read(frame, len, &head) == RK_OK && head.key == KP_PRODUCE
	    && kp_read(&kp_produce_req_d, head.version, frame + head.body, len - head.body, &arena, &q, NULL) == RK_OK)
		for (int32_t i = 0; i < q.topic_data.len; i++)
			for (int32_t k = 0; k < q.topic_data.at[i].partition_data.len; k++) {
				const struct kp_records *r = &q.topic_data.at[i].partition_data.at[k].records;
				if (r->len >= KP_BATCH_HEAD)
					kp_batch_seal(r->at, (size_t)r->len);
			}
	const struct core_prescan *s = node_prescan(&frame, len, true, NULL) ? (void *)(frame + core_prescan_pos(len)) : NULL;
	for (uint32_t i = 0; s != NULL && i < s->count; i++) {
		const struct core_prescanned *b = &s->batch[i];
		rk_assert(core_prescan_find(s, frame + b->pos) == b && kp_batch_check(frame + b->pos, len - b->pos) == RK_OK);
		rk_arena_reset(&arena);
		if (b->has_summary)
			check_records(frame + b->pos, &b->summary, &arena);
		valid += b->has_summary;
	}
	rk_arena_free(&arena);
	rk_mem_put(frame);
	return valid;
}

int
LLVMFuzzerTestOneInput(const uint8_t *frame, size_t len)
{
	(void)prescan(frame, (uint32_t)len, false);
	(void)prescan(frame, (uint32_t)len, true);
	return 0;
}

size_t
fuzz_sample(uint64_t seed, uint8_t *to, size_t size)
{
	const struct kp_api *api = kp_api(KP_PRODUCE);
	int16_t version = (int16_t)(api->min + fuzz_draw(&seed) % (uint64_t)(api->max - api->min + 1));
	struct kp_build b;
	struct kp_produce_req_topic_data_partition_data partitions[PARTITIONS];
	struct kp_produce_req_topic_data topics[TOPICS];
	struct kp_produce_req q = { .transactional_id = RK_STR_NULL, .topic_data = { topics, TOPICS } };
	struct rk_arena arena;
	struct rk_out out;

	rk_arena_init(&arena, SIZE_MAX);
	kp_build_start(&b, &arena, 0, (int16_t)(fuzz_draw(&seed) % KP_CODECS), 0);
	for (int i = 0; i < RECORDS; i++)
		kp_build_add(&b, (int64_t)(fuzz_draw(&seed) % 1000), rk_lit("key"), rk_lit("a value that repeats"));
	struct rk_str batch = kp_build_end(&b, -1, -1, -1, -1);
	for (int32_t k = 0; k < PARTITIONS; k++)
		partitions[k] = (struct kp_produce_req_topic_data_partition_data){ .index = k,
			.records = { .at = (uint8_t *)(uintptr_t)batch.at, .len = batch.len } };
	for (int32_t i = 0; i < TOPICS; i++)
		topics[i] = (struct kp_produce_req_topic_data){ .name = rk_lit("t"),
			.partition_data = { partitions, PARTITIONS } };
	rk_out_init(&out, &arena);
	kp_head_write(&(struct kp_head){ .key = KP_PRODUCE, .version = version, .client_id = rk_lit("fuzz"),
	    .flex = version >= api->flex }, &out);
	kp_write(api->req, version, &q, &out);
	struct rk_str frame = rk_out_flat(&out, &arena);
	rk_assert((size_t)frame.len <= size && prescan(frame.at, (uint32_t)frame.len, false) == TOPICS * PARTITIONS);
	memcpy(to, frame.at, (size_t)frame.len);
	rk_arena_free(&arena);
	return (size_t)frame.len;
}
