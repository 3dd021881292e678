/* t_manifest.c - manifests, chunks and keys of remote segments. */
#include "base/mem.h"
#include "storage/remote/chunks.h"
#include "storage/remote/op.h"
#include "tests/claim.h"

/* Written by Aiven's plug-in 1.0.0. */
#define SIZES "\"type\":\"variable\",\"transformedChunks\":\"KLUv/SATmQAAAAAABAABUWkCAOwZEAAAAAD+zQ==\""
#define PLACE "{\"position\":0,\"size\":8}"

static struct rk_arena arena;
static const char *why;
static struct kp_epoch epoch = { 3, 10, 0 };
static struct st_remote_segment segment = { .partition = { { "t", 1 }, { { 4 } }, 2 }, .id = { { 8 } }, .start = 10,
	.end = 20, .epochs = { &epoch, 1, 0 } };

static void
before(void)
{
	rk_arena_init(&arena, 256 << 20);
}

static void
after(void)
{
	rk_arena_free(&arena);
}

static struct st_manifest *
compressed(int chunk_bytes, int log_bytes)
{
	return st_manifest_read(rk_arena_print(&arena, "{\"version\":\"1\",\"compression\":true,\"chunkIndex\":{" SIZES
	    ",\"originalChunkSize\":%d,\"originalFileSize\":%d},\"segmentIndexes\":{\"offset\":" PLACE ",\"timestamp\":" PLACE
	    ",\"producerSnapshot\":" PLACE ",\"leaderEpoch\":" PLACE ",\"transaction\":null}}", chunk_bytes, log_bytes),
	    &arena, NULL, &why);
}

START_TEST(the_plugins_chunk_sizes_are_read_and_checked)
{
	static const uint32_t size[] = { 86613, 92793, 86377, 65229 };
	struct st_manifest *m = compressed(262144, 1000720);

	ck_assert(m != NULL && m->chunks == 4);
	for (uint32_t i = 0; i < 4; i++)
		ck_assert_uint_eq(st_chunk_stored(m, i), size[i]);
	rk_mem_put(m);
	ck_assert_ptr_null(compressed(262144, 2000720));
	ck_assert_ptr_null(compressed(1000, 4000));
	ck_assert_ptr_null(compressed(1, INT32_MAX));
	ck_assert_ptr_null(compressed(500 << 20, 2000 << 20));
}
END_TEST

START_TEST(no_flipped_bit_switches_the_checksums_off)
{
	struct rk_str text = st_manifest_write(&(struct st_manifest){ .log_bytes = 9, .chunk_bytes = 9, .log_version = 7 },
	    &segment, &arena);

	for (int32_t bit = -1; bit < 8 * text.len; bit++) {
		struct rk_str copy = rk_arena_str(&arena, text);
		if (bit >= 0)
			((uint8_t *)(uintptr_t)copy.at)[bit / 8] ^= (uint8_t)(1 << bit % 8);
		struct st_manifest *m = st_manifest_read(copy, &arena, NULL, &why);
		ck_assert_msg(m == NULL ? bit >= 0 : m->has_crcs, "bit %d", bit);
		/* Only the checksum's own name is not covered, and without it the version is not trusted. */
		ck_assert_msg(m == NULL || (m->log_version == (bit < 0 ? 7 : 0) && (bit < 0 || bit / 8 > text.len - 32)),
		    "bit %d", bit);
		rk_mem_put(m);
	}
}
END_TEST

static void
round_trip(bool compress, bool encrypt, uint32_t bytes)
{
	struct st_manifest *m = rk_arena_get(&arena, 2, sizeof *m);
	uint8_t plain[300], stored[1000], copy[1000], scratch[100];
	struct st_remote_segment described;

	*m = (struct st_manifest){ .log_bytes = bytes, .chunk_bytes = 100, .chunks = (bytes + 99) / 100,
		.compressed = compress, .encrypted = encrypt,
		.envelope = { "k", .wrapped_len = 1024, .aad = { 5 }, .has_key = true } };
	for (size_t i = 0; i < sizeof plain; i++)
		plain[i] = (uint8_t)(i / 7);
	for (uint32_t i = 0; i < m->chunks; i++)
		ck_assert(st_chunk_place(m, i, st_chunk_encode(m, i, plain + i * 100, stored + st_chunk_start(m, i))));
	struct st_manifest *back = st_manifest_read(st_manifest_write(m, &segment, &arena), &arena, &described, &why);
	ck_assert_msg(back != NULL, "%s", why);
	ck_assert(back->chunks == m->chunks && described.end == 20 && described.bytes == bytes);
	back->envelope.has_key = true;
	for (uint32_t i = 0; i < m->chunks; i++) {
		uint8_t *chunk = stored + st_chunk_start(back, i);
		for (uint32_t flip = 0; encrypt && flip < st_chunk_stored(back, i); flip++) {
			memcpy(copy, chunk, st_chunk_stored(back, i));
			copy[flip] ^= 1;
			ck_assert_ptr_null(st_chunk_decode(back, i, copy, scratch));
		}
		ck_assert(!encrypt || i == 0 || memcmp(chunk, stored, RK_SEAL_IV) != 0);
		const uint8_t *decoded = st_chunk_decode(back, i, chunk, scratch);
		ck_assert(decoded != NULL && memcmp(decoded, plain + i * 100, st_chunk_plain(back, i)) == 0);
	}
	rk_mem_put(back);
}

START_TEST(chunks_survive_at_every_boundary)
{
	static const uint32_t bytes[] = { 0, 1, 99, 100, 101, 200, 299 };

	for (int mode = 1; mode < 4; mode++)
		for (size_t i = 0; i < rk_countof(bytes); i++)
			round_trip(mode & 1, mode & 2, bytes[i]);
}
END_TEST

START_TEST(custom_metadata_overrides_the_keys_of_data)
{
	struct st_remote r = { .options = { .prefix = "old/", .custom = { true, true, false } } };
	struct st_remote_segment s = segment;
	struct st_remote_op op = { .remote = &r, .segment = &s };
	char key[ST_REMOTE_KEY];

	rk_arena_init(&op.arena, 1 << 20);
	s.custom = st_op_custom_metadata(&op, 64);
	ck_assert(rk_str_eq(s.custom, rk_lit("\2\0\2\x80\1\1\5\5old/")));
	r.options.prefix = "new/";
	st_remote_key(&r, &s, ST_OBJECT_LOG, key);
	ck_assert_str_eq(key, "old/t-BAAAAAAAAAAAAAAAAAAAAA/2/00000000000000000010-CAAAAAAAAAAAAAAAAAAAAA.log");
	st_remote_key(&r, &s, ST_OBJECT_MANIFEST, key);
	ck_assert_mem_eq(key, "new/t-", 6);
	s.custom = rk_lit("\1\2\2\2x");
	st_remote_key(&r, &s, ST_OBJECT_INDEXES, key);
	ck_assert_mem_eq(key, "new/t-", 6);
	s.custom = rk_lit("\2\1\4\4../\2\30\30xCAAAAAAAAAAAAAAAAAAAAA");
	st_remote_key(&r, &s, ST_OBJECT_INDEXES, key);
	ck_assert_str_eq(key, "new/xCAAAAAAAAAAAAAAAAAAAAA.indexes");
	rk_arena_free(&op.arena);
}
END_TEST

int
main(void)
{
	const TTest *const all[] = { the_plugins_chunk_sizes_are_read_and_checked, chunks_survive_at_every_boundary,
		custom_metadata_overrides_the_keys_of_data, no_flipped_bit_switches_the_checksums_off };

	return claims("manifest", all, rk_countof(all), before, after);
}
