/* filter.h - the conditions of a message search. A record must meet every condition that is given. */
#ifndef PAGE_FILTER_H
#define PAGE_FILTER_H
#include "base/formats/json.h"
#include "protocol/batch.h"
#include "src/console/search/pattern.h"

struct page_filter {
	struct page_pattern key, text, header_name, header_text;
	int64_t since_ms, until_ms; /* both inclusive */
};

/* Reads an object whose members are all optional.
 *
 *	key          the key contains this string; with whole_key, it is this string
 *	text         the value contains this string
 *	header_name  a header has this name
 *	header_text  the value of a header (that header, with header_name) contains this string
 *	since, until the timestamp is in this range of milliseconds
 *	match_case   true: case is not ignored
 *
 * Returns NULL, or a string literal that says what is invalid. The case table must outlive the filter. */
rk_must_use const char *page_filter_read(struct page_filter *, const struct rk_json *, const struct page_cases *);
/* Whether the time and the headers match. The caller then looks for key and text, because it may have to decode them.
 * A control record meets no condition other than the time range. */
bool page_filter_admits(const struct page_filter *, const struct kp_record *, bool control);
#endif
