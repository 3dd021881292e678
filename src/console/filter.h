/* filter.h - the conditions of a message search, and whether a record meets them.
 *
 * Patterns are literal bytes, and matching takes time linear in the size of the record, whatever the pattern. A filter
 * is immutable once it has been read, so any thread may use it. */
#ifndef PAGE_FILTER_H
#define PAGE_FILTER_H
#include "base/formats/json.h"
#include "protocol/batch.h"

enum { PAGE_PATTERN_MAX = 1024 };

struct page_pattern {
	int32_t len;                     /* -1: no condition */
	uint8_t bytes[PAGE_PATTERN_MAX]; /* case-folded */
	/* For each prefix of bytes, the length of the longest proper prefix that is also its suffix. */
	uint16_t border[PAGE_PATTERN_MAX];
};

struct page_filter {
	struct page_pattern key, text, header_name, header_text;
	int64_t since_ms, until_ms; /* both inclusive */
	bool whole_key;
	uint8_t fold[256]; /* maps each byte to the one that it is compared as */
};

/* Reads an object whose members are all optional. A record must meet every condition that is given.
 *
 *	key          the key contains this string; with whole_key, it is this string
 *	text         the value contains this string
 *	header_name  a header has this name
 *	header_text  the value of a header (that header, with header_name) contains this string
 *	since, until the timestamp is in this range of milliseconds
 *	match_case   true: the letters A to Z differ from a to z
 *
 * Returns NULL, or a string literal that says what is invalid. */
rk_must_use const char *page_filter_read(struct page_filter *, const struct rk_json *);
/* A null key or value contains nothing. A control record meets no condition other than the time range. */
bool page_filter_matches(const struct page_filter *, const struct kp_record *, bool control);
#endif
