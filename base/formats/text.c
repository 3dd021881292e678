/* text.c - finds out how a file was saved, and decodes it character by character. */
#include "base/formats/text.h"
#include "base/formats/utf8.h"

enum { BAD = UINT32_MAX };
enum form { UTF8, LITTLE, BIG }; /* the latter two: UTF-16 */

struct in {
	const uint8_t *at, *end;
	enum form form;
};

/* Without a mark it is UTF-16 when the first two characters have a zero half: every file that is read here begins with
 * ASCII. */
static struct in
open_bytes(const uint8_t *p, size_t len)
{
	const uint8_t *end = p + len;

	if (len >= 3 && memcmp(p, "\xef\xbb\xbf", 3) == 0)
		return (struct in){p + 3, end, UTF8};
	if (len >= 2 && memcmp(p, "\xff\xfe", 2) == 0)
		return (struct in){p + 2, end, LITTLE};
	if (len >= 2 && memcmp(p, "\xfe\xff", 2) == 0)
		return (struct in){p + 2, end, BIG};
	if (len >= 4 && p[0] != 0 && p[1] == 0 && p[2] != 0 && p[3] == 0)
		return (struct in){p, end, LITTLE};
	if (len >= 4 && p[0] == 0 && p[1] != 0 && p[2] == 0 && p[3] != 0)
		return (struct in){p, end, BIG};
	return (struct in){p, end, UTF8};
}

/* BAD: not UTF-8 (too long a form, half a pair and what is cut off count as that); one byte was taken. */
static uint32_t
next8(struct in *in)
{
	uint32_t code;
	int32_t n = rk_utf8_decode((struct rk_str){(const char *)in->at, (int32_t)rk_min(in->end - in->at, 4)}, &code);

	in->at += rk_max(n, 1);
	return n == 0 ? BAD : code;
}

static uint32_t
unit(struct in *in)
{
	const uint8_t *p = in->at;

	if (in->end - p < 2)
		return BAD;
	in->at += 2;
	return in->form == BIG ? (uint32_t)(p[0] << 8 | p[1]) : (uint32_t)(p[1] << 8 | p[0]);
}

static uint32_t
next16(struct in *in)
{
	uint32_t high = unit(in), low;

	if (high == BAD || high < 0xd800 || high >= 0xe000)
		return high;
	low = high < 0xdc00 ? unit(in) : BAD;
	return low == BAD || low < 0xdc00 || low >= 0xe000 ? BAD : 0x10000 + ((high - 0xd800) << 10) + (low - 0xdc00);
}

const char *
rk_text_read(const void *bytes, size_t len, enum rk_text_how how, char *to, size_t *to_len, uint32_t *line)
{
	struct in in = open_bytes(bytes, len);
	const char *wrong = NULL;
	uint32_t last = 0;
	size_t n = 0;

	*line = 1;
	while (in.at < in.end && wrong == NULL) {
		const uint8_t *from = in.at;
		uint32_t code = in.form == UTF8 ? next8(&in) : next16(&in);

		if (code == BAD && in.form == UTF8 && how == RK_TEXT_JAVA)
			code = *from;
		if (code == BAD) {
			wrong = in.form == UTF8 ? "invalid UTF-8: save the file as UTF-8"
						: "invalid UTF-16: save the file as UTF-8";
		} else if (code == 0) {
			wrong = "found a zero byte: this is not a text file";
		} else if (code != '\n' || last != '\r') {
			n += rk_utf8_encode(to + n, code == '\r' ? '\n' : code);
			*line += code == '\r' || code == '\n';
		}
		last = code;
	}
	to[n] = 0;
	*to_len = n;
	rk_assert(n < rk_text_room(len));
	return wrong;
}

uint32_t
rk_text_apart(const char *a, const char *b)
{
	size_t n = strlen(a), m = strlen(b);
	uint32_t row[RK_TEXT_NEAR + 1]; /* the distances of a's beginning from every beginning of b */

	if (n > RK_TEXT_NEAR || m > RK_TEXT_NEAR)
		return UINT32_MAX;
	for (uint32_t k = 0; k <= m; k++)
		row[k] = k;
	for (uint32_t i = 1; i <= n; i++) {
		uint32_t corner = row[0];
		row[0] = i;
		for (uint32_t k = 1; k <= m; k++) {
			uint32_t change = corner + (a[i - 1] != b[k - 1]);
			corner = row[k];
			row[k] = (uint32_t)rk_min(rk_min(row[k], row[k - 1]) + 1, change);
		}
	}
	return row[m];
}
