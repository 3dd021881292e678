/* prescan.c - validates the record batches of a Produce request on a network thread (src/core/partition/prescan.h).
 *
 * This only saves work later. A batch that is not found valid here, whatever the reason, is checked by the core or a
 * compute thread, which also finds the error to report. */
#include "src/core/partition/prescan.h"
#include "base/mem.h"
#include "protocol/gen/keys.h"
#include "protocol/gen/produce.h"
#include "protocol/large.h"
#include "src/core/partition/early.h"
#include "src/node/node.h"

enum {
	ENTRIES_MAX = 1024,           /* topics and partitions */
	ARENA_BYTES = 256 << 10,
	DECOMPRESSED_BYTES = 2 << 20, /* of a request: more would delay the thread's other connections */
};

struct pass {
	const uint8_t *frame;
	struct rk_budget *budget;
	int32_t bytes_left; /* to decompress */
	struct core_prescan *result;
};

static void
scan_batch(struct pass *x, const struct kp_records *r)
{
	if (r->len <= 0 || kp_batch_check(r->at, (size_t)r->len) != RK_OK)
		return;
	enum kp_codec codec = kp_batch_attr(r->at) & KP_ATTR_CODEC;
	struct kp_scan scan = { .batch = r->at, .max_bytes = x->bytes_left, .budget = x->budget };
	bool readable = codec == KP_NONE || (x->bytes_left > 0
	    && kp_frames_check(codec, r->at + KP_BATCH_HEAD, (size_t)kp_batch_bytes(r->at) - KP_BATCH_HEAD) == RK_OK);
	bool valid = readable && kp_scan_batch(&scan) == RK_OK;

	if (codec != KP_NONE)
		x->bytes_left = valid ? x->bytes_left - scan.summary.bytes : 0;
	x->result->batch[x->result->count++] = (struct core_prescanned){ .pos = (uint32_t)(r->at - x->frame),
		.has_summary = valid, .summary = scan.summary };
}

static size_t
result_bytes(size_t batches)
{
	return sizeof(struct core_prescan) + batches * sizeof(struct core_prescanned);
}

static bool
scan_request(struct pass *x, const struct kp_produce_req *q, struct rk_arena *arena)
{
	size_t batches = 0;

	for (int32_t i = 0; i < q->topic_data.len; i++)
		batches += (size_t)rk_max(q->topic_data.at[i].partition_data.len, 0);
	if ((x->result = rk_arena_get(arena, 1, result_bytes(batches))) == NULL)
		return false;
	for (int32_t i = 0; i < q->topic_data.len; i++)
		for (int32_t k = 0; k < q->topic_data.at[i].partition_data.len; k++)
			scan_batch(x, &q->topic_data.at[i].partition_data.at[k].records);
	return x->result->count > 0;
}

static bool
attach(uint8_t **frame, uint32_t len, struct core_prescan *result)
{
	size_t pos = core_prescan_pos(len), bytes = result_bytes(result->count);
	uint8_t *grown = rk_mem_try_grow(*frame, pos + bytes);

	if (grown == NULL)
		return false;
	result->frame = *frame = grown;
	memcpy(grown + pos, result, bytes);
	return true;
}

bool
node_prescan(uint8_t **frame, uint32_t len, bool decompress, struct rk_budget *budget)
{
	bool has_memory = budget == NULL || !rk_budget_full(budget);
	struct pass x = { .frame = *frame, .budget = budget, .bytes_left = decompress && has_memory ? DECOMPRESSED_BYTES : 0 };
	struct kp_produce_req q;
	struct kp_head head;
	struct rk_arena arena;

	if (len > CORE_EARLY_BYTES || kp_head_read(*frame, len, &head) != RK_OK || head.key != KP_PRODUCE)
		return false;
	rk_arena_init(&arena, ARENA_BYTES);
	enum rk_err err = kp_read_limited(&kp_produce_req_d, head.version, *frame + head.body, len - head.body, &arena, &q,
	    NULL, ENTRIES_MAX);
	bool attached = err == RK_OK && scan_request(&x, &q, &arena) && attach(frame, len, x.result);
	rk_arena_free(&arena);
	return attached;
}
