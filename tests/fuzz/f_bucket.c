/* f_bucket.c - any text as an object's key, a descriptor and a restore point. An accepted key has exactly one spelling,
 * because the command deletes objects by the keys that it derives again. */
#include "src/cmd/tier/parse.h"
#include "base/mem.h"
#include "storage/remote/branch.h"
#include "storage/remote/claims.h"
#include "tests/fuzz/fuzz.h"

static void
check_key(const char *key)
{
	static struct st_remote *remote;
	char again[ST_REMOTE_KEY];
	struct cmd_tier_key k;
	struct st_claim claim;

	if (st_claim_parse("", key, &claim)) {
		st_claim_name("", &claim, again);
		rk_assert(strcmp(key, again) == 0 && claim.generation > 0 && !cmd_tier_parse_key(key, &k));
	}
	if (remote == NULL)
		remote = st_remote_new(NULL, NULL, &(struct st_remote_options){ .prefix = "", .chunk_bytes = 1 });
	if (!cmd_tier_parse_key(key, &k))
		return;
	const struct st_remote_segment segment = { .partition = k.partition, .id = k.id, .start = k.start };
	if (k.restore_point)
		st_remote_restore_point_name(&k.partition, again);
	else if (k.descriptor)
		st_remote_descriptor_name(&k.partition, again);
	else
		st_remote_key(remote, &segment, k.object, again);
	rk_assert(strcmp(key, again) == 0);
}

int
LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
	char *text = rk_mem_str((const char *)p, n);
	struct st_descriptor d;
	struct st_restore_point point, again;
	struct rk_arena a;

	check_key(text);
	rk_arena_init(&a, 1 << 20);
	if (st_descriptor_parse((struct rk_str){ text, (int32_t)n }, &a, &d) == NULL)
		rk_assert(d.partitions > 0 && d.log_start >= 0 && strlen(d.topic.at) == (size_t)d.topic.len);
	if (st_restore_point_parse((struct rk_str){ text, (int32_t)n }, &a, &point) == NULL) {
		rk_arena_reset(&a);
		rk_assert(st_restore_point_parse(st_restore_point_write(&point, &a), &a, &again) == NULL);
		rk_assert(memcmp(&point, &again, sizeof point) == 0);
	}
	struct st_discard discard = st_discard_parse((struct rk_str){ text, (int32_t)n });
	rk_arena_reset(&a);
	struct st_discard reread = st_discard_parse(st_discard_write(discard, &a));
	rk_assert(reread.end == discard.end && reread.copied_ms == discard.copied_ms);
	struct st_branch *branch = st_branch_parse((struct rk_str){ text, (int32_t)n });
	rk_arena_reset(&a);
	struct st_branch *copy = branch == NULL ? NULL : st_branch_parse(st_branch_write(branch, &a));
	rk_assert(branch == NULL || (copy != NULL && copy->epochs == branch->epochs));
	rk_mem_put(copy);
	rk_mem_put(branch);
	rk_arena_free(&a);
	rk_mem_put(text);
	return 0;
}

size_t
fuzz_sample(uint64_t seed, uint8_t *to, size_t size)
{
	static const char *const samples[] = { "rookery/BBBBBBBBBBBBBBBBBBBBBA/12.json",
		"rookery/BBBBBBBBBBBBBBBBBBBBBA/0.restored.json",
		"{\"version\":1,\"leaderEpoch\":3,\"lastEpoch\":0,\"endOffset\":40,\"copiedMs\":1,\"crc32c\":1489189927}",
		"{\"version\":1,\"endOffset\":40,\"copiedMs\":1,\"crc32c\":3800026304}",
		("{\"leaderEpoch\":3,\"generation\":1,\"logStartOffset\":0,\"endOffset\":40,\"continuedEpoch\":0,"
		"\"continuedOffset\":40,\"restoreEpoch\":3,\"restoreLastEpoch\":0,\"restoreEndOffset\":40,\"restoreCopiedMs\":1,"
		"\"restoreSegment\":\"AAAAAAAAAAAAAAAAAAAAAA\",\"epochs\":[[0,0]],\"crc32c\":3447963891}"),
		"a-b-BBBBBBBBBBBBBBBBBBBBBA/10/09223372036854775807-BBBBBBBBB-_BBBBBBBBBBA.rsm-manifest",
		"t-BBBBBBBBBBBBBBBBBBBBBA/0/00000000000000000010-BBBBBBBBBBBBBBBBBBBBBQ.log",
		"rookery/claims/0000000000/00000000000000000007-BBBBBBBBBBBBBBBBBBBBBQ-00000000000000000120-4294967295.firm",
		("{\"version\":1,\"topic\":\"t\",\"partitions\":3,\"replicationFactor\":1,\"leaderEpoch\":0,"
		"\"logStartOffset\":15,\"writtenMs\":1,\"configs\":{\"retention.ms\":\"-1\"}}") };
	const char *sample = samples[fuzz_draw(&seed) % rk_countof(samples)];
	size_t n = strlen(sample) < size ? strlen(sample) : size;

	memcpy(to, sample, n);
	return n;
}
