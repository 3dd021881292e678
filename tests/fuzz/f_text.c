/* f_text.c - any bytes as a text file of a person: what is read is UTF-8 without a zero, within the room that was said,
 * and reads again. */
#include "base/formats/text.h"
#include "tests/fuzz/fuzz.h"

enum { ROOM = 2 * (1 << 16) + 2 };

int
LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
	static char once[ROOM], again[2 * ROOM];
	size_t len, more;
	uint32_t line = 0;

	const char *why = rk_text_read(p, n, once, &len, &line);
	rk_assert(len < rk_text_room(n) && strlen(once) == len && line >= 1);
	if (why == NULL)
		rk_assert(rk_text_read(once, len, again, &more, &line) == NULL && more <= len);
	return 0;
}

size_t
fuzz_sample(uint64_t seed, uint8_t *to, size_t size)
{
	static const char text[] = "process.roles=broker\r\nnode.id=1\n\xc3\xa4\xe2\x82\xac\xf0\x9f\x90\xa6 # rook\r\n";
	uint64_t s = seed;
	size_t n = 0, form = fuzz_draw(&s) % 4;

	rk_assert(size > 4 * sizeof text);
	if (form == 1)
		memcpy(to, "\xef\xbb\xbf", n = 3);
	else if (form > 1)
		memcpy(to, form == 2 ? "\xff\xfe" : "\xfe\xff", n = 2);
	for (size_t i = 0; i < sizeof text - 1; i++) {
		if (form == 3)
			to[n++] = 0;
		to[n++] = (uint8_t)text[i];
		if (form == 2)
			to[n++] = 0;
	}
	return n;
}
