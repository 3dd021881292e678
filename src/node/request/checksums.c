/* checksums.c - verifies the record batches of a Produce request on a network thread.
 *
 * This only spares the core thread a CRC pass. Every request that is not vouched for here, whatever the reason, is
 * checked by the core thread, which also finds the error to report. */
#include "protocol/batch.h"
#include "protocol/gen/keys.h"
#include "protocol/gen/produce.h"
#include "protocol/large.h"
#include "src/core/partition/early.h"
#include "src/node/node.h"

enum {
	FRAME_MIN_BYTES = 4096, /* below it, decoding the request twice costs more than the CRC */
	ENTRIES_MAX = 1024,     /* topics and partitions */
	ARENA_BYTES = 256 << 10,
};

static bool
is_one_valid_batch(const struct kp_records *r)
{
	return r->len > 0 && kp_batch_check(r->at, (size_t)r->len) == RK_OK && kp_batch_bytes(r->at) == r->len;
}

static bool
has_valid_batches(const struct kp_produce_req *q)
{
	for (int32_t i = 0; i < q->topic_data.len; i++)
		for (int32_t k = 0; k < q->topic_data.at[i].partition_data.len; k++)
			if (!is_one_valid_batch(&q->topic_data.at[i].partition_data.at[k].records))
				return false;
	return true;
}

/* Longer frames would delay the thread's other connections. Workers check long batches (src/core/partition/early.h). */
bool
node_verify_checksums(const uint8_t *frame, uint32_t len)
{
	struct kp_produce_req q;
	struct kp_head head;
	struct rk_arena arena;

	if (len < FRAME_MIN_BYTES || len > CORE_EARLY_BYTES || kp_head_read(frame, len, &head) != RK_OK
	    || head.key != KP_PRODUCE)
		return false;
	rk_arena_init(&arena, ARENA_BYTES);
	enum rk_err err = kp_read_limited(&kp_produce_req_d, head.version, frame + head.body, len - head.body, &arena, &q,
	    NULL, ENTRIES_MAX);
	bool valid = err == RK_OK && has_valid_batches(&q);
	rk_arena_free(&arena);
	return valid;
}
