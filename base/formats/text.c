/* text.c - see text.h. */
#include <iconv.h>
#include "base/formats/text.h"
#include "base/formats/utf8.h"

/* Converts up to the first error, and returns whether that is the end. */
static bool
from_utf16(const void *bytes, size_t len, char *to, size_t *to_len)
{
	iconv_t converter = iconv_open("UTF-8", "UTF-16");
	char *in = (char *)(uintptr_t)bytes, *out = to;
	size_t room = rk_text_room(len);
	bool good = converter != (iconv_t)-1 && iconv(converter, &in, &len, &out, &room) != (size_t)-1;

	if (converter != (iconv_t)-1)
		iconv_close(converter);
	*to_len = (size_t)(out - to);
	return good;
}

const char *
rk_text_read(const void *bytes, size_t len, char *to, size_t *to_len, uint32_t *line)
{
	const char *at = bytes, *wrong = NULL;
	uint32_t code, last = 0;

	if (len >= 2 && (memcmp(at, "\xff\xfe", 2) == 0 || memcmp(at, "\xfe\xff", 2) == 0)) {
		wrong = from_utf16(bytes, len, to, &len) ? NULL : "cannot decode UTF-16: save the file as UTF-8";
		at = to;
	} else if (len >= 3 && memcmp(at, "\xef\xbb\xbf", 3) == 0) {
		at += 3;
		len -= 3;
	}
	*line = 1;
	*to_len = 0;
	for (size_t n; len > 0; at += n, len -= n, last = code) {
		n = (size_t)rk_utf8_decode((struct rk_str){ at, (int32_t)rk_min((int64_t)len, 4) }, &code);
		if (n == 0 || code == 0) {
			wrong = n == 0 ? "invalid UTF-8: save the file as UTF-8"
			    : "found a zero byte: this is not a text file, or is UTF-16 without a byte-order mark";
			break;
		}
		if (code == '\n' && last == '\r')
			continue;
		*to_len += rk_utf8_encode(to + *to_len, code == '\r' ? '\n' : code);
		*line += code == '\r' || code == '\n';
	}
	to[*to_len] = '\0';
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
