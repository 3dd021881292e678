/* filter.c - see filter.h. */
#include "src/console/search/filter.h"

static bool
has_header(const struct page_filter *f, struct kp_record record)
{
	struct rk_str name, value;

	while (kp_record_header(&record, &name, &value))
		if (page_pattern_find(&f->header_name, name, NULL) && page_pattern_find(&f->header_text, value, NULL))
			return true;
	return false;
}

bool
page_filter_admits(const struct page_filter *f, const struct kp_record *r, bool control)
{
	bool by_header = f->header_name.given || f->header_text.given;

	if (r->ms < f->since_ms || r->ms > f->until_ms)
		return false;
	if (control)
		return !by_header && !f->key.given && !f->text.given;
	return !by_header || has_header(f, *r);
}

/* --- reading a filter */

static bool
read_pattern(const struct rk_json *j, bool whole, const struct page_cases *cases, struct page_pattern *p)
{
	if (j != NULL && (j->kind != RK_JSON_STRING || j->text.len > PAGE_PATTERN_MAX))
		return false;
	page_pattern_init(p, j == NULL ? RK_STR_NULL : j->text, whole, cases);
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
page_filter_read(struct page_filter *f, const struct rk_json *j, const struct page_cases *cases)
{
	bool match_case, whole_key;

	if (j == NULL || j->kind != RK_JSON_OBJECT || !has_only_known_members(j))
		return "filter must be an object with only key, whole_key, text, header_name, header_text, match_case, "
		    "since and until";
	if (!read_flag(rk_json_get(j, "match_case"), &match_case)
	    || !read_flag(rk_json_get(j, "whole_key"), &whole_key))
		return "match_case and whole_key must be true or false";
	cases = match_case ? NULL : cases;
	if (!read_pattern(rk_json_get(j, "key"), whole_key, cases, &f->key)
	    || !read_pattern(rk_json_get(j, "text"), false, cases, &f->text)
	    || !read_pattern(rk_json_get(j, "header_name"), true, cases, &f->header_name)
	    || !read_pattern(rk_json_get(j, "header_text"), false, cases, &f->header_text))
		return "a search pattern must be a string of at most 1,024 bytes";
	f->since_ms = INT64_MIN;
	f->until_ms = INT64_MAX;
	if (!read_time(rk_json_get(j, "since"), &f->since_ms) || !read_time(rk_json_get(j, "until"), &f->until_ms))
		return "since and until must be whole numbers of milliseconds";
	return f->since_ms > f->until_ms ? "the time range ends before it starts" : NULL;
}
