/* filter.c - literal matching for the message search.
 *
 * The search is Knuth-Morris-Pratt, which never moves back in its input. memmem is not used because it cannot ignore
 * case, and because glibc's takes time proportional to pattern times input for patterns of up to 256 bytes. */
#include "src/console/filter.h"

enum { BLOCK = 16, CASE_BIT = 0x20 };
typedef uint8_t block __attribute__((vector_size(BLOCK)));

/* --- matching */

/* Setting CASE_BIT on both sides admits more bytes than case folding does, and never fewer. */
static inline block
resembles(const uint8_t *s, uint8_t c)
{
	block bytes;

	memcpy(&bytes, s, BLOCK);
	return (block)((bytes | CASE_BIT) == (block){ 0 } + (uint8_t)(c | CASE_BIT));
}

/* The first position from pos to last_start at which the pattern could start, judging by three of its bytes; or -1. */
static int64_t
next_candidate(const struct page_pattern *p, const uint8_t *s, int64_t pos, int64_t last_start)
{
	const int32_t middle = p->len / 2, last = p->len - 1;

	for (; pos + BLOCK - 1 <= last_start; pos += BLOCK) {
		block found = resembles(s + pos, p->bytes[0]) & resembles(s + pos + middle, p->bytes[middle])
		    & resembles(s + pos + last, p->bytes[last]);
		uint64_t any[2];
		memcpy(any, &found, BLOCK);
		if ((any[0] | any[1]) == 0)
			continue;
		for (int i = 0;; i++)
			if (found[i] != 0)
				return pos + i;
	}
	for (; pos <= last_start; pos++)
		if ((s[pos] | CASE_BIT) == (p->bytes[0] | CASE_BIT))
			return pos;
	return -1;
}

static bool
contains(const struct page_filter *f, const struct page_pattern *p, struct rk_str text)
{
	const uint8_t *s = (const uint8_t *)text.at;
	int32_t matched = 0;

	if (p->len <= 0)
		return text.len >= p->len; /* a null text has the length -1, as an absent pattern has */
	for (int64_t pos = 0; pos < text.len; pos++) {
		if (matched == 0 && (pos = next_candidate(p, s, pos, text.len - p->len)) < 0)
			return false;
		uint8_t c = f->fold[s[pos]];
		while (matched > 0 && p->bytes[matched] != c)
			matched = p->border[matched - 1];
		matched += p->bytes[matched] == c;
		if (matched == p->len)
			return true;
	}
	return false;
}

static bool
equals(const struct page_filter *f, const struct page_pattern *p, struct rk_str text)
{
	return p->len < 0 || (text.len == p->len && contains(f, p, text));
}

static bool
has_header(const struct page_filter *f, struct kp_record record)
{
	struct rk_str name, value;

	while (kp_record_header(&record, &name, &value))
		if (equals(f, &f->header_name, name) && contains(f, &f->header_text, value))
			return true;
	return false;
}

bool
page_filter_matches(const struct page_filter *f, const struct kp_record *r, bool control)
{
	bool by_header = f->header_name.len >= 0 || f->header_text.len >= 0;

	if (r->ms < f->since_ms || r->ms > f->until_ms)
		return false;
	if (control)
		return !by_header && f->key.len < 0 && f->text.len < 0;
	return (f->whole_key ? equals : contains)(f, &f->key, r->key) && (!by_header || has_header(f, *r))
	    && contains(f, &f->text, r->value);
}

/* --- reading a filter */

static bool
read_pattern(const struct page_filter *f, const struct rk_json *j, struct page_pattern *p)
{
	p->len = -1;
	if (j == NULL)
		return true;
	if (j->kind != RK_JSON_STRING || j->text.len > PAGE_PATTERN_MAX)
		return false;
	p->len = j->text.len;
	for (int32_t i = 0; i < p->len; i++)
		p->bytes[i] = f->fold[(uint8_t)j->text.at[i]];
	p->border[0] = 0;
	for (int32_t i = 1, matched = 0; i < p->len; i++) {
		while (matched > 0 && p->bytes[matched] != p->bytes[i])
			matched = p->border[matched - 1];
		matched += p->bytes[matched] == p->bytes[i];
		p->border[i] = (uint16_t)matched;
	}
	return true;
}

static bool
read_flag(const struct rk_json *j, bool *flag)
{
	*flag = j != NULL && j->kind == RK_JSON_TRUE;
	return j == NULL || *flag || j->kind == RK_JSON_FALSE;
}

static bool
read_time(const struct rk_json *j, int64_t *ms)
{
	return j == NULL || (j->kind == RK_JSON_NUMBER && rk_str_int(j->text, ms));
}

static bool
has_only_known_members(const struct rk_json *j)
{
	static const char *const names[] = { "key", "text", "header_name", "header_text", "since", "until", "whole_key",
		"match_case" };
	uint32_t known = 0;

	for (uint32_t i = 0; i < rk_countof(names); i++)
		known += rk_json_get(j, names[i]) != NULL;
	return known == j->count;
}

const char *
page_filter_read(struct page_filter *f, const struct rk_json *j)
{
	bool match_case;

	if (j == NULL || j->kind != RK_JSON_OBJECT || !has_only_known_members(j))
		return "filter must be an object with only key, whole_key, text, header_name, header_text, match_case, "
		    "since and until";
	if (!read_flag(rk_json_get(j, "match_case"), &match_case)
	    || !read_flag(rk_json_get(j, "whole_key"), &f->whole_key))
		return "match_case and whole_key must be true or false";
	for (int c = 0; c < 256; c++)
		f->fold[c] = (uint8_t)(!match_case && c >= 'A' && c <= 'Z' ? c | CASE_BIT : c);
	if (!read_pattern(f, rk_json_get(j, "key"), &f->key) || !read_pattern(f, rk_json_get(j, "text"), &f->text)
	    || !read_pattern(f, rk_json_get(j, "header_name"), &f->header_name)
	    || !read_pattern(f, rk_json_get(j, "header_text"), &f->header_text))
		return "a search pattern must be a string of at most 1,024 bytes";
	f->since_ms = INT64_MIN;
	f->until_ms = INT64_MAX;
	if (!read_time(rk_json_get(j, "since"), &f->since_ms) || !read_time(rk_json_get(j, "until"), &f->until_ms))
		return "since and until must be whole numbers of milliseconds";
	return f->since_ms > f->until_ms ? "the time range ends before it starts" : NULL;
}
