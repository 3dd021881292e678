/* scrape.h - the metrics as text, for suites. */
#ifndef SCRAPE_H
#define SCRAPE_H
#include "base/sheet.h"

/* Prints the sheet into the arena, behind a line feed, and frees it. */
const char *sheet_text(struct rk_sheet *, struct rk_arena *);
/* The value of a series, as its line has it; not a number: there is none. A check fails where there are two. */
double sheet_value(const char *text, const char *series);

/* All that step(of, sheet) tells, in turns of little work. */
#define SCRAPE(step, of, names, arena)                                                             \
	({                                                                                         \
		struct rk_sheet *sheet_ = rk_sheet_new(names);                                     \
		for (sheet_->work = 7; step(of, sheet_);)                                          \
			sheet_->work = 7;                                                          \
		sheet_text(sheet_, arena);                                                         \
	})
#endif
