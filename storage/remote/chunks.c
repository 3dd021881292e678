/* chunks.c - see chunks.h. The list of sizes is base64 of a zstd frame with these big-endian fields:
 *
 *	count i32 | if count > 1: base i32, width i8, count - 1 sizes minus base | if count > 0: last size i32 */
#include "storage/remote/chunks.h"
#include <zstd.h>
#include "base/formats/base64.h"

enum { LIST_HEAD = 9 };

uint32_t
st_chunk_start(const struct st_manifest *m, uint32_t chunk)
{
	return chunk == 0 ? 0 : m->chunk_end[chunk - 1];
}

uint32_t
st_chunk_stored(const struct st_manifest *m, uint32_t chunk)
{
	return m->chunk_end[chunk] - st_chunk_start(m, chunk);
}

uint32_t
st_chunk_plain(const struct st_manifest *m, uint32_t chunk)
{
	return (uint32_t)rk_min(m->chunk_bytes, m->log_bytes - chunk * m->chunk_bytes);
}

uint32_t
st_chunk_stored_max(const struct st_manifest *m)
{
	return (uint32_t)ZSTD_compressBound(st_chunk_plain(m, 0)) + RK_SEAL_EXTRA;
}

uint32_t
st_chunk_encode(const struct st_manifest *m, uint32_t chunk, const uint8_t *plain, uint8_t *to)
{
	uint8_t *frame = to + (m->encrypted ? RK_SEAL_IV : 0);
	size_t len = st_chunk_plain(m, chunk);

	if (m->compressed
	    && ZSTD_isError(len = ZSTD_compress(frame, ZSTD_compressBound(len), plain, len, ZSTD_CLEVEL_DEFAULT)))
		return 0;
	if (!m->encrypted)
		return (uint32_t)len;
	/* The first serials belong to the indexes. */
	return rk_seal(&m->envelope, ST_INDEXES + chunk, m->compressed ? frame : plain, (uint32_t)len, to)
	    ? (uint32_t)len + RK_SEAL_EXTRA : 0;
}

const uint8_t *
st_chunk_decode(const struct st_manifest *m, uint32_t chunk, uint8_t *stored, uint8_t *scratch)
{
	uint32_t len = st_chunk_stored(m, chunk), plain = st_chunk_plain(m, chunk);
	struct rk_str in = m->encrypted ? rk_unseal(&m->envelope, stored, len)
					: (struct rk_str){ (char *)stored, (int32_t)len };

	if (!m->compressed)
		return in.len == (int32_t)plain ? (const uint8_t *)in.at : NULL;
	return in.len > 0 && ZSTD_decompress(scratch, plain, in.at, (size_t)in.len) == plain ? scratch : NULL;
}

bool
st_chunk_place(struct st_manifest *m, uint32_t chunk, int64_t stored)
{
	m->chunk_end[chunk] = st_chunk_start(m, chunk) + (uint32_t)stored;
	return stored > 0 && stored <= st_chunk_stored_max(m) && m->chunk_end[chunk] > st_chunk_start(m, chunk);
}

struct rk_str
st_chunk_sizes_write(const struct st_manifest *m, struct rk_arena *a)
{
	size_t head = m->chunks > 1 ? LIST_HEAD : 4, len = head + (size_t)m->chunks * 4, room = ZSTD_compressBound(len);
	uint8_t *list = rk_arena_get(a, len, 1);
	char *frame = rk_arena_raw(a, room);

	if (a->over)
		return RK_STR_NULL;
	rk_put32(list, m->chunks);
	if (m->chunks > 1)
		list[LIST_HEAD - 1] = 4;
	for (uint32_t i = 0; i < m->chunks; i++)
		rk_put32(list + head + (size_t)i * 4, st_chunk_stored(m, i));
	len = ZSTD_compress(frame, room, list, len, ZSTD_CLEVEL_DEFAULT);
	a->over = ZSTD_isError(len);
	return a->over ? RK_STR_NULL : rk_base64((struct rk_str){ frame, (int32_t)len }, a);
}

bool
st_chunk_sizes_read(struct st_manifest *m, struct rk_str text, struct rk_arena *a)
{
	struct rk_str frame = text.len <= 0 ? RK_STR_NULL : rk_unbase64(text, a);
	size_t room = LIST_HEAD + (size_t)m->chunks * 4;
	uint8_t *list = rk_arena_get(a, room, 1);

	if (m->chunks == 0 || frame.len <= 0 || list == NULL)
		return m->chunks == 0;
	size_t len = ZSTD_decompress(list, room, frame.at, (size_t)frame.len), width = list[LIST_HEAD - 1];
	const uint8_t *at = list + (m->chunks > 1 ? LIST_HEAD : 4);
	if (rk_get32(list) != m->chunks || width > 4 || len != (size_t)(at - list) + (m->chunks - 1) * width + 4)
		return false;
	for (uint32_t i = 0; i + 1 < m->chunks; i++) {
		int64_t size = 0;
		for (size_t n = 0; n < width; n++)
			size = size << 8 | *at++;
		if (!st_chunk_place(m, i, size + rk_get32(list + 4)))
			return false;
	}
	return st_chunk_place(m, m->chunks - 1, rk_get32(at));
}
