/* f_sheet.c - any bytes as the names that a scrape asks for, and as a label: its line stays one line of UTF-8 whose
 * quotes close. */
#include "base/sheet.h"
#include "tests/fuzz/fuzz.h"

int
LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
	static char text[RK_SHEET_ROOM_MIN + 1];
	struct rk_str in = { (const char *)p, (int32_t)n };
	uint32_t names;

	if (rk_names_read(in, &names))
		rk_assert((names & RK_JMX) != 0 && names <= RK_NAMES_ALL);
	struct rk_sheet *s = rk_sheet_new(RK_JMX);
	struct rk_str label = rk_sheet_text(s, in);
	rk_sheet_row(s, share, rk_lit("g"), label, rk_lit("0"))->lag = 7;
	text[rk_sheet_print(s, text, RK_SHEET_ROOM_MIN)] = '\0';
	rk_sheet_free(s);
	const char *line = strstr(text, "\nrookery_share_group_lag{"), *at;
	int quotes = 0;
	rk_assert(line != NULL);
	for (at = ++line; *at != '\n'; at += *at == '\\' ? 2 : 1) {
		rk_assert(*at != '\0');
		quotes += *at == '"';
	}
	rk_assert(quotes == (n == 0 ? 4 : 6) && memcmp(at - 6, "\"0\"} 7", 6) == 0);
	rk_assert(rk_sheet_fits((struct rk_str){ line, (int32_t)(at - line) }));
	return 0;
}

size_t
fuzz_sample(uint64_t seed, uint8_t *to, size_t size)
{
	static const char *const word[] = { "jmx,", "all,", "kafka_exporter,", "gr\xc3\xbc\xc3\x9f", "\"\\\n" };
	size_t n = 0, words = fuzz_draw(&seed) % 2 ? 3 : 300, kinds = fuzz_draw(&seed) % 2 ? 3 : rk_countof(word);

	for (size_t i = 0; i < words && n + 20 < size; i++)
		n += (size_t)sprintf((char *)to + n, "%s", word[fuzz_draw(&seed) % kinds]);
	return n;
}
