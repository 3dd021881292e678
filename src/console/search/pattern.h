/* pattern.h - finds what a user has typed in a key, value or header, as it is stored or as the console displays it.
 *
 * No character of a pattern is a wildcard. A text contains a pattern if it does so under these rules:
 *
 *	- Case is ignored, if a case table is given.
 *	- Any run of white space equals any other. If the pattern has one of { } [ ] : and the comma, white space counts
 *	  only between ASCII letters or digits, because the console indents JSON.
 *	- The text is read as it is, and again with JSON's escapes decoded.
 *	- Two or more bytes in hexadecimal, such as "00 2a", also stand for those bytes. */
#ifndef PAGE_PATTERN_H
#define PAGE_PATTERN_H
#include "base/str.h"

enum { PAGE_PATTERN_MAX = 1024 };     /* bytes */
enum { PAGE_CASED_END = 0x1f000 };    /* no later code point has a case */

/* Letters that differ only in case have the same entry: the low bits of one of them, which is in the same plane. */
struct page_cases {
	uint16_t folded[PAGE_CASED_END];
};
/* Takes a few milliseconds. Free the table with rk_mem_put. NULL: memory is short. */
struct page_cases *page_cases_new(void);

/* A symbol is a case-folded code point, or stands for one byte. */
struct page_symbols {
	int32_t count;
	uint32_t at[PAGE_PATTERN_MAX];
	/* For each prefix, the length of the longest proper prefix that is also its suffix. */
	uint16_t border[PAGE_PATTERN_MAX];
	int32_t lead; /* so many of the first symbols are adjacent single bytes in any match without escapes */
};

struct page_span {
	int32_t start, end;
};

enum { PAGE_WORDS_MAX = 8 };
struct page_pattern {
	bool given, whole, ignores_space;
	const struct page_cases *cases;
	struct page_symbols text, bytes; /* bytes.count is 0 unless the pattern is hexadecimal */
	struct page_span words[PAGE_WORDS_MAX]; /* the first runs of ASCII letters and digits in text */
	int32_t word_count;
};

/* The null string gives a pattern that everything matches. whole: the pattern must cover all of a text.
 * cases: NULL to match case; otherwise it must outlive the pattern. */
void page_pattern_init(struct page_pattern *, struct rk_str, bool whole, const struct page_cases *cases);
/* The null string contains no pattern that is given. found, which may be NULL, gets positions in the text. */
bool page_pattern_find(const struct page_pattern *, struct rk_str text, struct page_span *found);
#endif
