/* f_checksums.c - any frame: a network thread vouches only for Produce requests whose CRCs the core would accept. */
#include "protocol/batch.h"
#include "protocol/gen/keys.h"
#include "protocol/gen/produce.h"
#include "src/node/node.h"
#include "tests/fuzz/fuzz.h"

enum { TOPICS = 2, PARTITIONS = 2, BATCH_BYTES = 1100, CRC_FROM = 21 };

int
LLVMFuzzerTestOneInput(const uint8_t *frame, size_t len)
{
	struct kp_produce_req q;
	struct kp_head head;
	struct rk_arena arena;

	if (!node_verify_checksums(frame, (uint32_t)len))
		return 0;
	rk_arena_init(&arena, SIZE_MAX);
	rk_assert(kp_head_read(frame, len, &head) == RK_OK && head.key == KP_PRODUCE);
	rk_assert(kp_read(&kp_produce_req_d, head.version, frame + head.body, len - head.body, &arena, &q, NULL) == RK_OK);
	for (int32_t i = 0; i < q.topic_data.len; i++)
		for (int32_t k = 0; k < q.topic_data.at[i].partition_data.len; k++) {
			const struct kp_records *r = &q.topic_data.at[i].partition_data.at[k].records;
			rk_assert(r->len >= KP_BATCH_HEAD && kp_batch_bytes(r->at) == r->len);
			rk_assert(rk_crc32c(0, r->at + CRC_FROM, (size_t)r->len - CRC_FROM) == kp_batch_crc(r->at));
		}
	rk_arena_free(&arena);
	return 0;
}

size_t
fuzz_sample(uint64_t seed, uint8_t *to, size_t size)
{
	const struct kp_api *api = kp_api(KP_PRODUCE);
	int16_t version = (int16_t)(api->min + fuzz_draw(&seed) % (uint64_t)(api->max - api->min + 1));
	uint8_t batch[BATCH_BYTES] = { [16] = 2 }; /* the magic byte */
	struct kp_produce_req_topic_data_partition_data partitions[PARTITIONS];
	struct kp_produce_req_topic_data topics[TOPICS];
	struct kp_produce_req q = { .transactional_id = RK_STR_NULL, .topic_data = { topics, TOPICS } };
	struct rk_arena arena;
	struct rk_out out;

	rk_put64(batch + KP_BATCH_HEAD, fuzz_draw(&seed));
	kp_batch_seal(batch, sizeof batch);
	for (int32_t k = 0; k < PARTITIONS; k++)
		partitions[k] = (struct kp_produce_req_topic_data_partition_data){ .index = k,
			.records = { .at = batch, .len = BATCH_BYTES } };
	for (int32_t i = 0; i < TOPICS; i++)
		topics[i] = (struct kp_produce_req_topic_data){ .name = rk_lit("t"),
			.partition_data = { partitions, PARTITIONS } };
	rk_arena_init(&arena, SIZE_MAX);
	rk_out_init(&out, &arena);
	kp_head_write(&(struct kp_head){ .key = KP_PRODUCE, .version = version, .client_id = rk_lit("fuzz"),
	    .flex = version >= api->flex }, &out);
	kp_write(api->req, version, &q, &out);
	struct rk_str frame = rk_out_flat(&out, &arena);
	rk_assert((size_t)frame.len <= size && node_verify_checksums((const uint8_t *)frame.at, (uint32_t)frame.len));
	memcpy(to, frame.at, (size_t)frame.len);
	rk_arena_free(&arena);
	return (size_t)frame.len;
}
