/* utf8.c - see utf8.h. */
#include "base/formats/utf8.h"

int32_t
rk_utf8_decode(struct rk_str s, uint32_t *code)
{
	const uint8_t *p = (const uint8_t *)s.at;

	rk_assert(s.len > 0);
	int32_t n = p[0] < 0x80 ? 1 : p[0] < 0xc2 ? 0 : p[0] < 0xe0 ? 2 : p[0] < 0xf0 ? 3 : p[0] < 0xf5 ? 4 : 0;
	*code = n == 1 ? p[0] : p[0] & (0x7fu >> n);
	if (n > s.len)
		return 0;
	for (int32_t i = 1; i < n; i++) {
		if ((p[i] & 0xc0) != 0x80)
			return 0;
		*code = *code << 6 | (p[i] & 0x3f);
	}
	bool overlong = (n == 3 && *code < 0x800) || (n == 4 && *code < 0x10000);
	return overlong || (*code >= 0xd800 && *code < 0xe000) || *code > 0x10ffff ? 0 : n;
}

size_t
rk_utf8_encode(char *to, uint32_t code)
{
	size_t n = code < 0x80 ? 1 : code < 0x800 ? 2 : code < 0x10000 ? 3 : 4;

	rk_assert(code <= 0x10ffff);
	if (n == 1) {
		to[0] = (char)code;
		return 1;
	}
	for (size_t i = n - 1; i > 0; i--, code >>= 6)
		to[i] = (char)(0x80 | (code & 63));
	to[0] = (char)((0xf00 >> n & 0xff) | code); /* as many ones as bytes, then a zero */
	return n;
}
