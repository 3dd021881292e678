/* cases.c - Unicode's simple case folding, as a table that PCRE2 fills.
 *
 * A letter folds to the lower case of its upper case, so that both lower-case forms of the Greek sigma are equal. */
#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>
#include "base/formats/utf8.h"
#include "base/mem.h"
#include "src/console/search/pattern.h"

enum { BLOCK = 128, BLOCK_BYTES = 4 * BLOCK + 1, SURROGATES = 0xd800, SURROGATES_END = 0xe000 };

/* Each character maps to exactly one. Returns the null string if memory is short. */
static struct rk_str
convert(const pcre2_code *everything, struct rk_str text, const char *replacement, char to[BLOCK_BYTES])
{
	PCRE2_SIZE len = BLOCK_BYTES;

	if (text.len < 0 || pcre2_substitute(everything, (PCRE2_SPTR)text.at, (PCRE2_SIZE)text.len, 0,
	    PCRE2_SUBSTITUTE_EXTENDED, NULL, NULL, (PCRE2_SPTR)replacement, PCRE2_ZERO_TERMINATED, (PCRE2_UCHAR *)to,
	    &len) != 1)
		return RK_STR_NULL;
	return (struct rk_str){ to, (int32_t)len };
}

static bool
fold_block(const pcre2_code *everything, uint32_t first, struct page_cases *cases)
{
	char text[BLOCK_BYTES], upper[BLOCK_BYTES];
	struct rk_str s = { text, 0 };

	for (uint32_t c = first; c < first + BLOCK; c++)
		s.len += (int32_t)rk_utf8_encode(text + s.len, c);
	s = convert(everything, convert(everything, s, "\\U$0", upper), "\\L$0", text);
	if (s.len < 0)
		return false;
	for (uint32_t c = first; c < first + BLOCK; c++) {
		uint32_t folded;
		s = rk_str_from(s, rk_utf8_decode(s, &folded));
		/* The Kelvin sign and the long s stay apart from ASCII, so that ASCII matches only single bytes. */
		cases->folded[c] = (uint16_t)(c >= 0x80 && folded < 0x80 ? c : folded);
	}
	return true;
}

struct page_cases *
page_cases_new(void)
{
	PCRE2_SIZE at;
	int error;
	pcre2_code *everything = pcre2_compile((PCRE2_SPTR)".+", PCRE2_ZERO_TERMINATED, PCRE2_UTF | PCRE2_DOTALL, &error,
	    &at, NULL);
	struct page_cases *cases = rk_new(struct page_cases);
	bool good = everything != NULL;

	for (uint32_t first = 0; good && first < PAGE_CASED_END; first += BLOCK)
		good = (first >= SURROGATES && first < SURROGATES_END) || fold_block(everything, first, cases);
	pcre2_code_free(everything);
	if (!good)
		rk_mem_put(cases);
	return good ? cases : NULL;
}
