/* java_map.c - the standalone worker's offset file: a HashMap<byte[], byte[]> in Java's object serialization format.
 *
 *	header, loadFactor f32, threshold i32, block of 8 bytes (buckets i32, size i32), size * (key, value), end of block
 *
 * A byte array is TC_ARRAY, its class, a length and the bytes. Only the first array spells out the class; the others
 * refer to it. A value may be TC_NULL. */
#include "base/formats/escape.h"
#include "src/connect/kafka/table.h"

#define HEADER "\xac\xed\0\5sr\0\21java.util.HashMap\5\7\xda\xc1\xc3\x16\x60\xd1\3\0\2F\0\12loadFactorI\0\11thresholdxp"
#define FIRST_ARRAY "ur\0\2[B\xac\xf3\x17\xf8\6\10\x54\xe0\2\0\0xp"
#define NEXT_ARRAY "uq\0\x7e\0\2"
#define NULL_OBJECT "p"
#define BLOCK_OF_8 "w\10"
#define END_OF_BLOCK "x"

static bool
take_int(struct rk_str *rest, int32_t *n)
{
	if (rest->len < 4)
		return false;
	*n = (int32_t)rk_get32(rest->at);
	*rest = rk_str_from(*rest, 4);
	return *n >= 0;
}

static bool
take_array(struct rk_str *rest, struct rk_str *bytes)
{
	*bytes = RK_STR_NULL;
	if (rk_str_skip(rest, rk_lit(NULL_OBJECT)))
		return true;
	if (!(rk_str_skip(rest, rk_lit(FIRST_ARRAY)) || rk_str_skip(rest, rk_lit(NEXT_ARRAY))) || !take_int(rest, &bytes->len)
	    || bytes->len > rest->len)
		return false;
	bytes->at = rest->at;
	*rest = rk_str_from(*rest, bytes->len);
	return true;
}

bool
connect_java_map_read(struct rk_str rest, struct rk_arena *a, struct connect_entries *all)
{
	int32_t ignored, size;

	*all = (struct connect_entries){ 0 };
	if (!rk_str_skip(&rest, rk_lit(HEADER)) || !take_int(&rest, &ignored) || !take_int(&rest, &ignored)
	    || !rk_str_skip(&rest, rk_lit(BLOCK_OF_8)) || !take_int(&rest, &ignored) || !take_int(&rest, &size))
		return false;
	for (int32_t i = 0; i < size; i++) {
		struct connect_entry e = { 0 };
		if (!take_array(&rest, &e.key) || !take_array(&rest, &e.value))
			return false;
		if (e.key.len >= 0)
			connect_append(a, all->at, all->count) = e;
	}
	return rk_str_is(rest, END_OF_BLOCK);
}

static void
put_int(struct connect_buffer *b, uint32_t n)
{
	rk_put32(connect_room(b, 4), n);
	b->len += 4;
}

void
connect_java_map_write(struct connect_buffer *b, struct connect_entries all)
{
	connect_put_str(b, rk_lit(HEADER));
	put_int(b, 0x3f400000); /* 0.75 */
	put_int(b, 12);
	connect_put_str(b, rk_lit(BLOCK_OF_8));
	put_int(b, 16);
	put_int(b, all.count);
	for (uint32_t i = 0; i < 2 * all.count; i++) {
		struct rk_str bytes = i % 2 == 0 ? all.at[i / 2].key : all.at[i / 2].value;
		connect_put_str(b, bytes.len < 0 ? rk_lit(NULL_OBJECT) : i == 0 ? rk_lit(FIRST_ARRAY) : rk_lit(NEXT_ARRAY));
		if (bytes.len >= 0)
			put_int(b, (uint32_t)bytes.len);
		connect_put_str(b, bytes);
	}
	connect_put_str(b, rk_lit(END_OF_BLOCK));
}
