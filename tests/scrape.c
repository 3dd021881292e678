/* scrape.c - see scrape.h. */
#include <check.h>
#include "tests/scrape.h"

const char *
sheet_text(struct rk_sheet *s, struct rk_arena *a)
{
	char piece[RK_SHEET_ROOM_MIN];
	struct rk_out o;

	ck_assert(!rk_sheet_over(s));
	rk_out_init(&o, a);
	rk_out_put(&o, "\n", 1);
	for (size_t n; (n = rk_sheet_print(s, piece, sizeof piece)) > 0;)
		rk_out_put(&o, piece, (uint32_t)n);
	rk_sheet_free(s);
	const char *text = rk_out_flat(&o, a).at;
	ck_assert_ptr_nonnull(text);
	return text;
}

double
sheet_value(const char *text, const char *series)
{
	char line[2000];
	int n = snprintf(line, sizeof line, "\n%s ", series);
	const char *at = strstr(text, line);

	ck_assert_msg(at == NULL || strstr(at + 1, line) == NULL, "twice: %s", series);
	return at == NULL ? RK_NONE : strtod(at + n, NULL);
}
