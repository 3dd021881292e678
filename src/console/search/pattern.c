/* pattern.c - Knuth-Morris-Pratt over symbols, which never moves back in its input. See pattern.h.
 *
 * One reader turns both the pattern and the text into symbols, so the rules apply to both alike. */
#include "base/formats/utf8.h"
#include "src/console/search/pattern.h"

enum { BLOCK = 16, CASE_BIT = 0x20, NOT_UTF8 = 0x110000, END = 0x120000 };
enum form { AS_STORED, UNESCAPED, BYTES };
typedef uint8_t block __attribute__((vector_size(BLOCK)));

/* --- symbols */

struct reader {
	const struct page_pattern *pattern;
	enum form form;
	struct rk_str text;
	int32_t start, pos; /* of the last symbol, and behind it */
	uint32_t last;      /* the last character that was read */
};

static bool
is_space(uint32_t c)
{
	return c == ' ' || c == '\n' || c == '\t' || c == '\r';
}

static bool
is_word(uint32_t c)
{
	return (c >= '0' && c <= '9') || ((c | CASE_BIT) >= 'a' && (c | CASE_BIT) <= 'z');
}

/* The value of so many hexadecimal digits at the start of s, or -1. */
static int32_t
hexadecimal(struct rk_str s, int32_t digits)
{
	int32_t n = s.len < digits ? -1 : 0;

	for (int32_t i = 0; i < digits && n >= 0; i++)
		n = rk_hex_digit(s.at[i]) < 0 ? -1 : n << 4 | rk_hex_digit(s.at[i]);
	return n;
}

static int32_t
utf16_escape(struct rk_str s)
{
	return rk_str_skip(&s, rk_lit("\\u")) ? hexadecimal(s, 4) : -1;
}

/* Decodes the JSON escape at the start of s, and returns its length. A backslash without one stands for itself. */
static int32_t
unescape(struct rk_str s, uint32_t *c)
{
	static const char letters[] = "\"\\/bfnrt", meanings[] = "\"\\/\b\f\n\r\t";
	const char *letter = s.len < 2 ? NULL : memchr(letters, s.at[1], sizeof letters - 1);
	int32_t high = letter != NULL ? -1 : utf16_escape(s);

	if (high < 0) {
		*c = letter != NULL ? (uint32_t)meanings[letter - letters] : '\\';
		return letter != NULL ? 2 : 1;
	}
	int32_t low = high >> 10 == 0xd800 >> 10 ? utf16_escape(rk_str_from(s, 6)) : -1;
	bool pair = low >= 0xdc00 && low < 0xe000;
	*c = (uint32_t)(pair ? 0x10000 + ((high - 0xd800) << 10) + (low - 0xdc00) : high);
	return pair ? 12 : 6;
}

static inline uint32_t
next_character(struct reader *r)
{
	uint32_t byte = (uint8_t)r->text.at[r->pos], c = byte;
	int32_t len = r->form == BYTES ? 1
	    : byte >= 0x80 ? rk_utf8_decode(rk_str_from(r->text, r->pos), &c)
	    : byte == '\\' && r->form == UNESCAPED ? unescape(rk_str_from(r->text, r->pos), &c) : 1;

	r->start = r->pos;
	r->pos += len == 0 ? 1 : len;
	return len == 0 ? NOT_UTF8 + byte : c;
}

static inline uint32_t
next_symbol(struct reader *r)
{
	const struct page_cases *cases = r->pattern->cases;
	const uint32_t before = r->last;

	while (r->pos < r->text.len) {
		bool after_space = is_space(r->last);
		uint32_t c = next_character(r);
		if (r->form == BYTES)
			return c;
		if (r->pattern->ignores_space && after_space && is_word(before) && is_word(c)) {
			r->pos = r->start; /* the space between two words counts, so c is read again */
			return ' ';
		}
		r->last = c;
		if (!is_space(c))
			return cases == NULL || c >= PAGE_CASED_END ? c : (c & ~0xffffu) | cases->folded[c];
		if (!after_space && !r->pattern->ignores_space)
			return ' ';
	}
	return END;
}

/* --- matching */

/* Setting CASE_BIT on both sides admits more bytes than case folding does, and never fewer. */
static inline block
resembles(const uint8_t *s, uint32_t c)
{
	block bytes;

	memcpy(&bytes, s, BLOCK);
	return (block)((bytes | CASE_BIT) == (block){ 0 } + (uint8_t)(c | CASE_BIT));
}

/* The first position from pos on at which these single-byte symbols could start, judging by three; or the end. */
static int32_t
next_candidate(const uint32_t *at, int32_t count, struct rk_str text, int32_t pos)
{
	const int32_t middle = count / 2, last = count - 1, last_start = text.len - count;
	const uint8_t *s = (const uint8_t *)text.at;

	for (; pos <= last_start - (BLOCK - 1); pos += BLOCK) {
		block found = resembles(s + pos, at[0]) & resembles(s + pos + middle, at[middle])
		    & resembles(s + pos + last, at[last]);
		uint64_t any[2];
		memcpy(any, &found, BLOCK);
		if ((any[0] | any[1]) == 0)
			continue;
		for (int i = 0;; i++)
			if (found[i] != 0)
				return pos + i;
	}
	for (; pos <= last_start; pos++)
		if ((((s[pos] ^ at[0]) | (s[pos + middle] ^ at[middle]) | (s[pos + last] ^ at[last])) | CASE_BIT) == CASE_BIT)
			return pos;
	return text.len;
}

static bool
contains(const struct page_symbols *p, struct reader r, struct page_span *found)
{
	int32_t starts[PAGE_PATTERN_MAX], matched = 0; /* a ring with the positions of the last symbols */
	const bool skips = p->lead > 0 && r.form != UNESCAPED;
	uint32_t seen = 0;

	while (matched < p->count) {
		if (matched == 0 && skips)
			r.pos = next_candidate(p->at, p->lead, r.text, r.pos);
		uint32_t c = next_symbol(&r);
		if (c == END)
			return false;
		starts[seen++ % PAGE_PATTERN_MAX] = r.start;
		while (matched > 0 && p->at[matched] != c)
			matched = p->border[matched - 1];
		matched += p->at[matched] == c;
	}
	*found = (struct page_span){ seen == 0 ? 0 : starts[(seen - (uint32_t)p->count) % PAGE_PATTERN_MAX], r.pos };
	return true;
}

static bool
equals(const struct page_symbols *p, struct reader r, struct page_span *found)
{
	for (int32_t i = 0; i < p->count; i++)
		if (next_symbol(&r) != p->at[i])
			return false;
	*found = (struct page_span){ 0, r.text.len };
	return next_symbol(&r) == END;
}

static bool
matches(const struct page_pattern *p, enum form form, struct rk_str text, struct page_span *found)
{
	struct reader r = { .pattern = p, .form = form, .text = text };

	return (p->whole ? equals : contains)(form == BYTES ? &p->bytes : &p->text, r, found);
}

/* False: the text lacks one of the words. This rejects most texts at a fraction of the cost of reading them. */
static bool
may_have_words(const struct page_pattern *p, struct rk_str text)
{
	for (int32_t i = 0; i < p->word_count; i++)
		if (next_candidate(p->text.at + p->words[i].start, p->words[i].end - p->words[i].start, text, 0) == text.len)
			return false;
	return true;
}

enum escapes { NO_ESCAPES, OTHER_ESCAPES, ESCAPED_WORDS };

static enum escapes
escapes_in(struct rk_str text)
{
	enum escapes found = NO_ESCAPES;
	struct rk_str before;

	while (found != ESCAPED_WORDS && rk_str_cut(&text, '\\', &before))
		found = text.len > 0 && text.at[0] == 'u' && is_word((uint32_t)hexadecimal(rk_str_from(text, 1), 4))
		    ? ESCAPED_WORDS : OTHER_ESCAPES;
	return found;
}

bool
page_pattern_find(const struct page_pattern *p, struct rk_str text, struct page_span *found)
{
	struct page_span unused = { 0, 0 };

	found = found != NULL ? found : &unused;
	*found = (struct page_span){ 0, 0 };
	if (!p->given || text.len < 0)
		return !p->given;
	bool has_words = may_have_words(p, text);
	return (has_words && matches(p, AS_STORED, text, found))
	    || (escapes_in(text) >= (has_words ? OTHER_ESCAPES : ESCAPED_WORDS) && matches(p, UNESCAPED, text, found))
	    || (p->bytes.count > 0 && matches(p, BYTES, text, found));
}

/* --- making a pattern */

static void
add_symbol(struct page_symbols *p, uint32_t c)
{
	int32_t matched = p->count == 0 ? 0 : p->border[p->count - 1];

	while (matched > 0 && p->at[matched] != c)
		matched = p->border[matched - 1];
	p->border[p->count] = (uint16_t)(matched + (p->count > 0 && p->at[matched] == c));
	p->at[p->count++] = c;
}

static void
read_hexadecimal(struct rk_str s, struct page_symbols *p)
{
	for (s = rk_str_trim(s); hexadecimal(s, 2) >= 0 && (s.len == 2 || s.at[2] == ' '); s = rk_str_trim(rk_str_from(s, 2)))
		add_symbol(p, (uint32_t)hexadecimal(s, 2));
	p->lead = p->count = s.len > 0 || p->count < 2 ? 0 : p->count;
}

void
page_pattern_init(struct page_pattern *p, struct rk_str s, bool whole, const struct page_cases *cases)
{
	struct reader r = { .pattern = p, .form = AS_STORED, .text = s };
	struct page_symbols *text = &p->text;

	rk_assert(s.len <= PAGE_PATTERN_MAX);
	*p = (struct page_pattern){ .given = s.len >= 0, .whole = whole, .cases = cases };
	if (!p->given)
		return;
	for (int32_t i = 0; i < s.len; i++)
		p->ignores_space = p->ignores_space || rk_char_in(s.at[i], "{}[]:,");
	for (uint32_t c; (c = next_symbol(&r)) != END;)
		add_symbol(text, c);
	while (text->lead < (p->ignores_space ? rk_min(text->count, 1) : text->count) && text->at[text->lead] < 0x80
	    && text->at[text->lead] != ' ')
		text->lead++;
	for (int32_t i = 0, start = 0; i <= text->count && p->word_count < PAGE_WORDS_MAX; i++) {
		if (i < text->count && is_word(text->at[i]))
			continue;
		if (i > start)
			p->words[p->word_count++] = (struct page_span){ start, i };
		start = i + 1;
	}
	read_hexadecimal(s, &p->bytes);
}
