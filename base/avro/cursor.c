/* cursor.c - see cursor.h. */
#include "base/avro/cursor.h"
#include "base/formats/escape.h"

enum { VALUES_MIN = 100000, VALUES_PER_BYTE = 8, VALUES_MAX = 4000000 };

bool
rk_avro_unframe(struct rk_str bytes, struct rk_str header, struct rk_avro_frame *f)
{
	struct rk_str from = header.len > 0 ? header : bytes;
	int32_t len = header.len > 0 && header.at[0] == 1 ? RK_AVRO_GUID_BYTES : RK_AVRO_ID_BYTES;

	if (bytes.len < 0 || from.len < len || (len == RK_AVRO_ID_BYTES && (from.at[0] != 0 || (from.at[1] & 0x80) != 0)))
		return false;
	*f = (struct rk_avro_frame){ { from.at, len }, header.len > 0 ? bytes : rk_str_from(bytes, len) };
	return true;
}

char *
rk_avro_id_text(struct rk_str id, char to[RK_AVRO_ID_TEXT])
{
	const char *p = id.at + 1;

	if (id.len == RK_AVRO_ID_BYTES)
		snprintf(to, RK_AVRO_ID_TEXT, "%u", rk_get32(p));
	else
		snprintf(to, RK_AVRO_ID_TEXT, "%08x-%04x-%04x-%04x-%04x%08x", rk_get32(p), rk_get16(p + 4), rk_get16(p + 6),
		    rk_get16(p + 8), rk_get16(p + 10), rk_get32(p + 12));
	return to;
}

struct rk_avro_cursor
rk_avro_begin(struct rk_str datum)
{
	rk_assert(datum.len >= 0);
	return (struct rk_avro_cursor){ (const uint8_t *)datum.at, (const uint8_t *)datum.at + datum.len,
		.values_left = rk_min(VALUES_MIN + (int64_t)VALUES_PER_BYTE * datum.len, VALUES_MAX) };
}

bool
rk_avro_fail(struct rk_avro_cursor *c, const char *why)
{
	if (c->why == NULL)
		c->why = why;
	c->at = c->end;
	return false;
}

bool
rk_avro_end(struct rk_avro_cursor *c)
{
	return c->at == c->end ? c->why == NULL : rk_avro_fail(c, "bytes follow its end");
}

static bool
spend(struct rk_avro_cursor *c, uint64_t values)
{
	if (values > (uint64_t)c->values_left)
		return rk_avro_fail(c, "it has too many values");
	c->values_left -= (int64_t)values;
	return c->why == NULL;
}

bool
rk_avro_enter(struct rk_avro_cursor *c, uint32_t fields)
{
	return ++c->depth <= RK_AVRO_DEPTH_MAX ? spend(c, fields) : rk_avro_fail(c, "it has more than 100 levels");
}

int64_t
rk_avro_long(struct rk_avro_cursor *c)
{
	uint64_t n = 0;

	for (int shift = 0; c->at < c->end; shift += 7) {
		uint8_t byte = *c->at++;
		if (shift == 63 && byte > 1)
			return rk_avro_fail(c, "a number has more than 64 bits");
		n |= (uint64_t)(byte & 0x7f) << shift;
		if (byte < 0x80)
			return (int64_t)(n >> 1 ^ -(n & 1));
	}
	return rk_avro_fail(c, "it ends too early");
}

int32_t
rk_avro_int(struct rk_avro_cursor *c)
{
	int64_t n = rk_avro_long(c);

	return n == (int32_t)n ? (int32_t)n : rk_avro_fail(c, "an int has more than 32 bits");
}

uint32_t
rk_avro_block(struct rk_avro_cursor *c)
{
	int64_t n = rk_avro_long(c);
	uint64_t count = n < 0 ? -(uint64_t)n : (uint64_t)n;

	if (n < 0)
		(void)rk_avro_long(c); /* the block's size in bytes */
	return spend(c, count) ? (uint32_t)count : 0;
}

bool
rk_avro_index(struct rk_avro_cursor *c, uint32_t count, uint32_t *index)
{
	int64_t n = rk_avro_long(c);

	*index = (uint32_t)n;
	return n >= 0 && n < count ? c->why == NULL : rk_avro_fail(c, "a union or enum has an invalid index");
}

struct rk_str
rk_avro_fixed(struct rk_avro_cursor *c, int64_t size)
{
	if (size < 0 || size > c->end - c->at) {
		rk_avro_fail(c, size < 0 ? "a length is negative" : "it ends too early");
		return rk_lit("");
	}
	c->at += size;
	return (struct rk_str){ (const char *)c->at - size, (int32_t)size };
}

struct rk_str
rk_avro_bytes(struct rk_avro_cursor *c)
{
	return rk_avro_fixed(c, rk_avro_long(c));
}

bool
rk_avro_boolean(struct rk_avro_cursor *c)
{
	uint8_t byte = (uint8_t)*rk_avro_fixed(c, 1).at;

	return byte <= 1 ? byte : rk_avro_fail(c, "a boolean is neither 0 nor 1");
}

double
rk_avro_real(struct rk_avro_cursor *c, bool is_float)
{
	struct rk_str bytes = rk_avro_fixed(c, is_float ? 4 : 8);
	union { float single; double real; } number = { .real = 0 };

	memcpy(&number, bytes.at, (size_t)bytes.len);
	return is_float ? number.single : number.real;
}
