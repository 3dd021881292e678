/* moments.c - PostgreSQL's dates, times and intervals; see types.h. */
#include "base/formats/escape.h"
#include "src/connect/data/calendar.h"
#include "src/connect/postgres/types.h"

static bool
take(struct rk_str *s, char c)
{
	if (s->len <= 0 || *s->at != c)
		return false;
	*s = rk_str_from(*s, 1);
	return true;
}

static bool
take_digits(struct rk_str *s, int32_t most, int64_t *n)
{
	int32_t len = 0;

	for (*n = 0; len < s->len && len < most && s->at[len] >= '0' && s->at[len] <= '9'; len++)
		*n = *n * 10 + (s->at[len] - '0');
	*s = rk_str_from(*s, len);
	return len > 0;
}

static int64_t
take_fraction_us(struct rk_str *s)
{
	int64_t us = 0;

	if (!take(s, '.'))
		return 0;
	int32_t before = s->len;
	take_digits(s, 6, &us);
	for (int32_t digits = before - s->len; digits < 6; digits++)
		us *= 10;
	return us;
}

/* HH[:MM[:SS]] in seconds. */
static bool
take_clock(struct rk_str *s, int64_t *seconds)
{
	int64_t n;

	*seconds = 0;
	for (int64_t unit = 3600; unit == 3600 || (unit > 0 && take(s, ':')); unit /= 60) {
		if (!take_digits(s, 2, &n))
			return false;
		*seconds += n * unit;
	}
	return true;
}

bool
connect_pg_moment_parse(struct rk_str s, struct connect_pg_moment *m)
{
	bool has_date = s.len > 2 && s.at[2] != ':';
	int64_t year = 1970, month = 1, day = 1, seconds;

	*m = (struct connect_pg_moment){ .infinity = rk_str_is(s, "infinity") - rk_str_is(s, "-infinity") };
	if (m->infinity != 0)
		return true;
	bool is_bc = s.len > 3 && memcmp(s.at + s.len - 3, " BC", 3) == 0;
	s.len -= is_bc ? 3 : 0;
	if (has_date
	    && !(take_digits(&s, 7, &year) && take(&s, '-') && take_digits(&s, 2, &month) && take(&s, '-')
	        && take_digits(&s, 2, &day)))
		return false;
	m->days = connect_days_of((struct connect_date){ is_bc ? 1 - year : year, (int32_t)month, (int32_t)day });
	if (has_date && !take(&s, ' '))
		return s.len == 0;
	if (!take_clock(&s, &seconds))
		return false;
	m->day_us = seconds * 1000000 + take_fraction_us(&s);
	int sign = take(&s, '+') ? 1 : take(&s, '-') ? -1 : 0;
	if (sign != 0 && !take_clock(&s, &seconds))
		return false;
	m->day_us -= sign * seconds * 1000000;
	return s.len == 0;
}

bool
connect_pg_interval_parse(struct rk_str s, struct connect_pg_interval *v)
{
	bool in_time = false;
	int64_t n;

	*v = (struct connect_pg_interval){ 0 };
	if (!take(&s, 'P'))
		return false;
	while (s.len > 0) {
		in_time |= take(&s, 'T');
		int sign = take(&s, '-') ? -1 : 1;
		if (!take_digits(&s, 10, &n))
			return false;
		int64_t us = take_fraction_us(&s);
		int64_t *field = take(&s, 'Y') ? &v->years
		    : take(&s, 'M')            ? (in_time ? &v->minutes : &v->months)
		    : take(&s, 'D')            ? &v->days
		    : take(&s, 'H')            ? &v->hours
		    : take(&s, 'S')            ? &v->micros
		                               : NULL;
		if (field == NULL)
			return false;
		*field = sign * (field == &v->micros ? n * 1000000 + us : n);
	}
	return true;
}

void
connect_pg_put_time(struct connect_buffer *b, int64_t day_us, int32_t digits)
{
	char text[] = "00:00:00.000000";
	int64_t parts[] = { day_us / 3600000000, day_us / 60000000 % 60, day_us / 1000000 % 60 }, fraction = day_us % 1000000;
	int32_t len = (int32_t)sizeof text - 1;

	rk_assert(day_us >= 0 && day_us <= CONNECT_PG_DAY_US);
	for (int i = 0; i < 3; i++) {
		text[3 * i] = (char)('0' + parts[i] / 10);
		text[3 * i + 1] = (char)('0' + parts[i] % 10);
	}
	for (int i = len - 1; fraction > 0; i--, fraction /= 10)
		text[i] = (char)('0' + fraction % 10);
	while (len > 9 + digits && text[len - 1] == '0')
		len--;
	connect_put(b, text, (size_t)(len == 9 ? 8 : len));
}
