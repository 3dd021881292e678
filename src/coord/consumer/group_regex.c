/* group_regex.c - regular expressions that consumers subscribe by: RE2's syntax, matched by PCRE2 within bounds.
 *
 * Kafka has RE2/J: no backreferences, no looking around, and time linear in the text. What RE2 does not take is refused
 * in its words (base/formats/re2.h) before PCRE2 sees it; PCRE2's backtracking is bounded for each name. */
#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>
#include "base/mem.h"
#include "base/formats/re2.h"
#include "src/coord/consumer/regex.h"

enum { TEXT_MAX = 4096, STEPS_MAX = 20000, HEAP_KIB = 512 };

static pcre2_code *
compile(struct rk_str s, int *code)
{
	PCRE2_SIZE at;

	*code = 0;
	return pcre2_compile((PCRE2_SPTR)s.at, (PCRE2_SIZE)s.len,
	    PCRE2_UTF | PCRE2_DOLLAR_ENDONLY | PCRE2_NEVER_BACKSLASH_C | PCRE2_NO_AUTO_CAPTURE, code, &at, NULL);
}

enum rk_err
coord_regex_check(struct rk_str s, struct rk_arena *a, struct rk_str *why)
{
	const char *text = s.len > TEXT_MAX ? "it is longer than 4096 bytes" : rk_re2_wrong(s);
	char own[128];
	int code;

	if (text == NULL) {
		pcre2_code *c = compile(s, &code);
		if (c != NULL) {
			pcre2_code_free(c);
			return RK_OK;
		}
		pcre2_get_error_message(code, (PCRE2_UCHAR *)own, sizeof own);
		text = own;
	}
	*why = rk_arena_print(a, "%s", text);
	return RK_INVALID_REGULAR_EXPRESSION;
}

/* --- matching */
struct coord_regex {
	pcre2_code *code;
	pcre2_match_data *data;
	pcre2_match_context *bounds;
};

struct coord_regex *
coord_regex_new(struct rk_str text)
{
	struct coord_regex *r = rk_new(struct coord_regex);
	int code;

	r->code = compile(text, &code);
	r->data = r->code == NULL ? NULL : pcre2_match_data_create_from_pattern(r->code, NULL);
	r->bounds = pcre2_match_context_create(NULL);
	if (r->data == NULL || r->bounds == NULL) {
		coord_regex_free(r);
		return NULL;
	}
	pcre2_set_match_limit(r->bounds, STEPS_MAX);
	pcre2_set_heap_limit(r->bounds, HEAP_KIB);
	return r;
}

enum coord_regex_verdict
coord_regex_match(struct coord_regex *r, struct rk_str name)
{
	int got = pcre2_match(r->code, (PCRE2_SPTR)name.at, (PCRE2_SIZE)name.len, 0, PCRE2_ANCHORED | PCRE2_ENDANCHORED,
	    r->data, r->bounds);

	if (got == PCRE2_ERROR_MATCHLIMIT || got == PCRE2_ERROR_HEAPLIMIT || got == PCRE2_ERROR_DEPTHLIMIT)
		return COORD_REGEX_UNDECIDED;
	return got >= 0 ? COORD_REGEX_YES : COORD_REGEX_NO;
}

void
coord_regex_free(struct coord_regex *r)
{
	pcre2_match_context_free(r->bounds);
	pcre2_match_data_free(r->data);
	pcre2_code_free(r->code);
	rk_mem_put(r);
}
