/* f_catalog.c - any bytes as a batch of __remote_log_metadata, as a catalog's snapshot and as a remote segment. The
 * CRCs are corrected first. Whatever is accepted survives a snapshot and yields an ascending chain. */
#include "base/mem.h"
#include "src/tier/chain.h"
#include "storage/remote/restate.h"
#include "storage/remote/verify.h"
#include "tests/fuzz/fuzz.h"

static struct kp_epoch lineage[] = { { 1, 20, 0 }, { 3, 50, 0 } };
static const struct st_epochs epochs = { lineage, 2, 0 };

static void
check(struct st_catalog *c, struct rk_arena *a)
{
	struct tier_chain chain = { .key = { .local_start = 60, .end = 100 } };
	uint32_t count = c->entries.count;

	rk_assert(st_catalog_load(c, st_catalog_save(c, a)) && c->entries.count == count);
	for (struct rk_node *n = rk_map_walk(&c->histories, NULL); n != NULL; n = rk_map_walk(&c->histories, n)) {
		tier_chain_build(&chain, rk_of(n, struct st_history, node), &epochs);
		for (uint32_t i = 0; i < chain.count; i++)
			rk_assert(chain.link[i].from < chain.link[i].to && (i == 0 || chain.link[i - 1].to <= chain.link[i].from));
	}
	rk_mem_put(chain.link);
}

static void
on_batch(void *len, const uint8_t *head, uint32_t pos)
{
	rk_assert((size_t)(pos + kp_batch_bytes(head)) <= *(size_t *)len && kp_batch_last(head) < 100);
}

int
LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
	struct st_remote_segment segment = { .end = 100, .epochs = epochs, .bytes = (uint32_t)n };
	struct st_verifier v = { .segment = &segment, .on_batch = on_batch, .arg = &n };
	struct st_catalog c = { 0 };
	struct rk_arena a;

	if (n < KP_BATCH_HEAD)
		return 0;
	st_verifier_feed(&v, p, (uint32_t)n);
	rk_arena_init(&a, 1 << 30);
	char *bytes = memcpy(rk_arena_raw(&a, n), p, n);
	rk_put32(bytes, rk_crc32c(0, p + 4, n - 4));
	if (st_catalog_load(&c, (struct rk_str){ bytes, (int32_t)n }))
		check(&c, &a);
	st_catalog_reset(&c, c.topic_id, 1);
	kp_batch_seal(memcpy(bytes, p, n), n);
	(void)!st_catalog_consume(&c, 0, (struct rk_str){ bytes, (int32_t)n }, NULL, NULL);
	check(&c, &a);
	st_catalog_reset(&c, c.topic_id, 0);
	rk_arena_free(&a);
	return 0;
}

static struct rk_str checkpoint;

static bool
keep_checkpoint(struct st_restate_sink *sink, struct rk_str batch)
{
	(void)sink;
	checkpoint = batch;
	return true;
}

size_t
fuzz_sample(uint64_t seed, uint8_t *to, size_t size)
{
	struct st_catalog c = { 0 };
	struct kp_build b;
	struct rk_arena a;

	rk_arena_init(&a, 1 << 30);
	st_catalog_reset(&c, c.topic_id, 1);
	kp_build_start(&b, &a, 0, 0, 1);
	for (uint8_t id = 1; id < 6; id++) {
		uint64_t x = fuzz_draw(&seed);
		struct kp_epoch epoch = { (int32_t)(x % 4), (int64_t)(x / 4 % 60), 0 };
		struct st_remote_record r = { { .partition.topic = rk_lit("t"), .id = { { id } }, .start = epoch.start,
			.end = epoch.start + 30, .epochs = { &epoch, 1, 0 } }, { .metadata_offset = id } };
		for (; r.segment.state <= ST_COPY_FINISHED + (x >> 20) % 3 * (id % 2); r.segment.state++) {
			st_remote_record_add(&b, &r);
			st_catalog_apply(&c, &r);
		}
	}
	struct rk_str all = fuzz_draw(&seed) % 2 ? kp_build_end(&b, 0, -1, -1, -1) : st_catalog_save(&c, &a);
	if (fuzz_draw(&seed) % 3 == 0) {
		struct st_restatement *w = st_restate_begin(&c, 0);
		(void)st_restate_step(w, UINT32_MAX, &(struct st_restate_sink){ keep_checkpoint, &a, 1, SIZE_MAX });
		rk_mem_put(w);
		all = checkpoint;
	}
	rk_assert((size_t)all.len <= size);
	memcpy(to, all.at, (size_t)all.len);
	st_catalog_reset(&c, c.topic_id, 0);
	rk_arena_free(&a);
	return (size_t)all.len;
}
