/* base64.c - see base64.h. */
#include "base/formats/base64.h"

#define COMMON "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789"

int32_t
rk_base64_encode(const void *bytes, int32_t len, enum rk_base64_alphabet alphabet, char *to)
{
	const char *letters = alphabet == RK_BASE64_URL ? COMMON "-_" : COMMON "+/";
	const uint8_t *from = bytes;
	int32_t n = 0;

	rk_assert(len >= 0 && len < INT32_MAX / 2);
	rk_assert(alphabet != RK_BASE64_EITHER);
	for (int32_t i = 0; i < len; i += 3) {
		uint32_t bits = 0;
		for (int32_t k = 0; k < 3; k++)
			bits = bits << 8 | (i + k < len ? from[i + k] : 0);
		for (int32_t k = 0; k < 4 && i + k <= len; k++)
			to[n++] = letters[bits >> (18 - 6 * k) & 63];
	}
	while (alphabet == RK_BASE64_STANDARD && n % 4 != 0)
		to[n++] = '=';
	to[n] = 0;
	return n;
}

static int
value_of(char c, enum rk_base64_alphabet alphabet)
{
	if (c == '+' || c == '/')
		return alphabet == RK_BASE64_URL ? -1 : c == '+' ? 62 : 63;
	if (c == '-' || c == '_')
		return alphabet == RK_BASE64_STANDARD ? -1 : c == '-' ? 62 : 63;
	return c >= 'A' && c <= 'Z' ? c - 'A' : c >= 'a' && c <= 'z' ? c - 'a' + 26 : c >= '0' && c <= '9' ? c - '0' + 52 : -1;
}

int32_t
rk_base64_decode(struct rk_str text, enum rk_base64_alphabet alphabet, void *to)
{
	uint8_t *bytes = to;
	uint32_t bits = 0;
	int32_t n = 0;

	if (text.len < 0 || text.len % 4 == 1)
		return -1;
	for (int32_t i = 0; i < text.len; i++) {
		int value = value_of(text.at[i], alphabet);
		if (value < 0)
			return -1;
		bits = bits << 6 | (uint32_t)value;
		if (i % 4 != 0)
			bytes[n++] = (uint8_t)(bits >> (6 - 2 * (i % 4)));
	}
	return n;
}

static struct rk_str
encoded(struct rk_str bytes, enum rk_base64_alphabet alphabet, struct rk_arena *a)
{
	rk_assert(bytes.len >= 0);
	char *to = rk_arena_raw(a, ((size_t)bytes.len + 2) / 3 * 4 + 1);

	return to == NULL ? RK_STR_NULL : (struct rk_str){ to, rk_base64_encode(bytes.at, bytes.len, alphabet, to) };
}

static struct rk_str
decoded(struct rk_str text, enum rk_base64_alphabet alphabet, struct rk_arena *a)
{
	char *to = text.len < 0 ? NULL : rk_arena_raw(a, (size_t)text.len / 4 * 3 + 3);
	int32_t n = to == NULL ? -1 : rk_base64_decode(text, alphabet, to);

	if (n < 0)
		return RK_STR_NULL;
	to[n] = 0;
	return (struct rk_str){ to, n };
}

struct rk_str
rk_base64(struct rk_str bytes, struct rk_arena *a)
{
	return encoded(bytes, RK_BASE64_STANDARD, a);
}

struct rk_str
rk_base64_url(struct rk_str bytes, struct rk_arena *a)
{
	return encoded(bytes, RK_BASE64_URL, a);
}

struct rk_str
rk_unbase64(struct rk_str text, struct rk_arena *a)
{
	if (text.len > 0 && text.len % 4 == 0)
		for (int k = 0; k < 2 && text.at[text.len - 1] == '='; k++)
			text.len--;
	return decoded(text, RK_BASE64_STANDARD, a);
}

struct rk_str
rk_unbase64_url(struct rk_str text, struct rk_arena *a)
{
	while (text.len > 0 && text.at[text.len - 1] == '=')
		text.len--;
	return decoded(text, RK_BASE64_EITHER, a);
}
