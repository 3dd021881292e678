/* calendar.h - dates in UTC, in the proleptic Gregorian calendar, and Java's SimpleDateFormat for the US locale. */
#ifndef CONNECT_CALENDAR_H
#define CONNECT_CALENDAR_H
#include "src/connect/data/data.h"

struct connect_date {
	int64_t year; /* 0 is 1 BC */
	int32_t month, day;
};
int64_t connect_days_of(struct connect_date); /* since 1970; the day may lie outside the month */
struct connect_date connect_date_of(int64_t days);

static inline int64_t
connect_floor_div(int64_t n, int64_t positive)
{
	return n / positive - (n % positive < 0);
}

static inline int64_t
connect_floor_mod(int64_t n, int64_t positive)
{
	return n % positive + (n % positive < 0 ? positive : 0);
}

/* Fails for a pattern that is invalid or has an unsupported letter. The other two functions need a valid one. */
rk_must_use bool connect_pattern_check(const char *pattern, struct connect_error *);
void connect_put_date(struct connect_buffer *, const char *pattern, int64_t ms);
/* As in Java, fields may overflow into the next larger one, and text after the date is ignored. */
rk_must_use bool connect_date_parse(const char *pattern, struct rk_str text, int64_t *ms);
#endif
