/* calendar.c - see calendar.h. */
#include "src/connect/data/calendar.h"
#include <strings.h>
#include "base/formats/escape.h"

/* 400 years have 146,097 days, and 719,468 days lie between 1 March of the year 0 and 1970. */
enum { ERA_DAYS = 146097, EPOCH_DAYS = 719468, HOUR_MS = 3600000 };

static const char *const months[] = { "January", "February", "March", "April", "May", "June", "July", "August",
	"September", "October", "November", "December", NULL };
static const char *const weekdays[] = { "Sunday", "Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday",
	NULL };

int64_t
connect_days_of(struct connect_date d)
{
	int64_t since_march = d.year * 12 + d.month - 3, year = connect_floor_div(since_march, 12);
	int64_t era = connect_floor_div(year, 400), in_era = year - era * 400;

	return era * ERA_DAYS + in_era * 365 + in_era / 4 - in_era / 100 + (153 * (since_march - year * 12) + 2) / 5 + d.day
	    - 1 - EPOCH_DAYS;
}

struct connect_date
connect_date_of(int64_t days)
{
	int64_t era = connect_floor_div(days + EPOCH_DAYS, ERA_DAYS), day = days + EPOCH_DAYS - era * ERA_DAYS;
	int64_t year = (day - day / 1460 + day / 36524 - day / 146096) / 365;
	int64_t in_year = day - (365 * year + year / 4 - year / 100), since_march = (5 * in_year + 2) / 153;

	return (struct connect_date){ era * 400 + year + (since_march >= 10), (int32_t)((since_march + 2) % 12 + 1),
		(int32_t)(in_year - (153 * since_march + 2) / 5 + 1) };
}

/* --- patterns */

/* A run of one letter, or a literal character if count is 0. */
struct token {
	char letter;
	int32_t count;
};
struct lexer {
	const char *at;
	bool is_quoted;
};

static bool
next_token(struct lexer *l, struct token *t)
{
	while (l->at[0] == '\'' && l->at[1] != '\'') {
		l->is_quoted = !l->is_quoted;
		l->at++;
	}
	*t = (struct token){ *l->at, 0 };
	if (t->letter == '\0')
		return false;
	if (l->is_quoted || (t->letter | 0x20) < 'a' || (t->letter | 0x20) > 'z')
		l->at += t->letter == '\'' ? 2 : 1;
	else
		for (; *l->at == t->letter; l->at++)
			t->count++;
	return true;
}

bool
connect_pattern_check(const char *pattern, struct connect_error *e)
{
	struct lexer l = { pattern, false };

	for (struct token t; next_token(&l, &t);)
		if (t.count > 0 && (strchr("GyYMLwDdEuaHkKhmsSzZX", t.letter) == NULL || (t.letter == 'X' && t.count > 3)))
			return connect_fail(e, "Illegal or unsupported pattern character '%c'", t.letter);
	return !l.is_quoted || connect_fail(e, "Unterminated quote");
}

/* The value of a numeric field. Weeks start on Sunday, and a week belongs to the year of its Saturday. */
static int64_t
field_value(char letter, int64_t ms)
{
	int64_t days = connect_floor_div(ms, CONNECT_DAY_MS), in_day = connect_floor_mod(ms, CONNECT_DAY_MS);
	int64_t weekday = connect_floor_mod(days + 4, 7), saturday = days + 6 - weekday, hour = in_day / HOUR_MS;
	struct connect_date d = connect_date_of(letter == 'Y' || letter == 'w' ? saturday : days);
	int64_t new_year = connect_days_of((struct connect_date){ d.year, 1, 1 });

	switch (letter) {
	case 'G': return d.year > 0;
	case 'y': case 'Y': return d.year > 0 ? d.year : 1 - d.year;
	case 'M': case 'L': return d.month;
	case 'w': return (saturday - new_year) / 7 + 1;
	case 'D': return days - new_year + 1;
	case 'd': return d.day;
	case 'E': return weekday;
	case 'u': return (weekday + 6) % 7 + 1;
	case 'a': return hour / 12;
	case 'H': return hour;
	case 'k': return (hour + 23) % 24 + 1;
	case 'K': return hour % 12;
	case 'h': return (hour + 11) % 12 + 1;
	case 'm': return in_day / 60000 % 60;
	case 's': return in_day / 1000 % 60;
	default: return in_day % 1000;
	}
}

static bool
is_month_name(struct token t)
{
	return (t.letter == 'M' || t.letter == 'L') && t.count >= 3;
}

void
connect_put_date(struct connect_buffer *b, const char *pattern, int64_t ms)
{
	struct lexer l = { pattern, false };

	for (struct token t; next_token(&l, &t);) {
		int64_t n = t.count == 0 ? 0 : field_value(t.letter, ms);
		if (t.count == 0)
			connect_put_char(b, t.letter);
		else if (is_month_name(t) || t.letter == 'E')
			connect_put_format(b, t.count > 3 ? "%s" : "%.3s", t.letter == 'E' ? weekdays[n] : months[n - 1]);
		else if (t.letter == 'G' || t.letter == 'a')
			connect_put_text(b, t.letter == 'G' ? (n ? "AD" : "BC") : n ? "PM" : "AM");
		else if (t.letter == 'z')
			connect_put_text(b, t.count > 3 ? "Coordinated Universal Time" : "UTC");
		else if (t.letter == 'Z' || t.letter == 'X')
			connect_put_text(b, t.letter == 'Z' ? "+0000" : "Z");
		else
			connect_put_format(b, "%0*" PRId64, t.count, (t.letter | 0x20) == 'y' && t.count == 2 ? n % 100 : n);
	}
}

/* --- parsing */

struct parse {
	struct rk_str text;
	struct connect_date date;
	int64_t ms;
	bool is_bc, is_pm, has_day_hour;
};

static bool
take_word(struct parse *p, const char *word, size_t len)
{
	if ((size_t)p->text.len < len || strncasecmp(p->text.at, word, len) != 0)
		return false;
	p->text = rk_str_from(p->text, (int32_t)len);
	return true;
}

/* Returns the index of the name, which may be abbreviated to three letters, or -1. */
static int32_t
take_name(struct parse *p, const char *const *names)
{
	for (int32_t i = 0; names[i] != NULL; i++)
		if (take_word(p, names[i], strlen(names[i])) || take_word(p, names[i], strnlen(names[i], 3)))
			return i;
	return -1;
}

/* Returns the number of digits. */
static int32_t
take_number(struct parse *p, int32_t digits_max, int64_t *n)
{
	int32_t len = 0;

	for (*n = 0; len < rk_min(p->text.len, digits_max) && p->text.at[len] >= '0' && p->text.at[len] <= '9'; len++)
		*n = *n * 10 + p->text.at[len] - '0';
	p->text = rk_str_from(p->text, len);
	return len;
}

static bool
take_zone(struct parse *p, struct token t)
{
	bool named = t.letter == 'X' ? take_word(p, "Z", 1) : take_word(p, "UTC", 3) || take_word(p, "GMT", 3);
	int64_t sign = take_word(p, "+", 1) ? 1 : take_word(p, "-", 1) ? -1 : 0, hours, minutes = 0;

	if (sign == 0)
		return named;
	if (take_number(p, 2, &hours) == 0 || (take_word(p, ":", 1) != (t.letter == 'X' ? t.count == 3 : named)))
		return false;
	if ((t.letter != 'X' || t.count > 1) && take_number(p, 2, &minutes) != 2)
		return false;
	p->ms -= sign * (hours * 60 + minutes) * 60000;
	return hours < 24 && minutes < 60;
}

static bool
take_text_field(struct parse *p, struct token t)
{
	static const char *const eras[] = { "AD", "BC", NULL }, *const halves[] = { "AM", "PM", NULL };
	int32_t index = take_name(p, t.letter == 'G' ? eras : t.letter == 'a' ? halves : t.letter == 'E' ? weekdays : months);

	p->is_bc |= t.letter == 'G' && index == 1;
	p->is_pm |= t.letter == 'a' && index == 1;
	if (is_month_name(t))
		p->date.month = index + 1;
	return index >= 0;
}

/* A number that another field follows directly has as many digits as its pattern. */
static bool
take_field(struct parse *p, struct token t, bool is_adjacent)
{
	int64_t n;

	while (take_word(p, " ", 1))
		;
	if (strchr("zZX", t.letter) != NULL)
		return take_zone(p, t);
	if (strchr("GaE", t.letter) != NULL || is_month_name(t))
		return take_text_field(p, t);
	int32_t digits = take_number(p, (int32_t)rk_min(is_adjacent ? t.count : 9, t.letter == 'y' ? 6 : 9), &n);
	switch (t.letter) {
	/* Java puts a two-digit year within 80 years before and 20 years after today. This window is fixed. */
	case 'y': p->date.year = t.count > 2 || digits != 2 ? n : n < 47 ? 2000 + n : 1900 + n; break;
	case 'M': case 'L': p->date.month = (int32_t)n; break;
	case 'd': case 'D': p->date.day = (int32_t)n; break;
	case 'H': case 'k': p->ms += (t.letter == 'k' && n == 24 ? 0 : n) * HOUR_MS; p->has_day_hour = true; break;
	case 'h': case 'K': p->ms += (t.letter == 'h' && n == 12 ? 0 : n) * HOUR_MS; break;
	case 'm': p->ms += n * 60000; break;
	case 's': p->ms += n * 1000; break;
	case 'S': p->ms += n; break;
	case 'u': break;
	default: return false; /* week dates are only written */
	}
	return digits > 0;
}

bool
connect_date_parse(const char *pattern, struct rk_str text, int64_t *ms)
{
	struct parse p = { .text = text, .date = { 1970, 1, 1 } };
	struct lexer l = { pattern, false };

	for (struct token t, next; next_token(&l, &t);) {
		struct lexer ahead = l;
		bool is_adjacent = next_token(&ahead, &next) && next.count > 0 && strchr("GaEzZX", next.letter) == NULL
		    && !is_month_name(next);
		if (t.count > 0 ? !take_field(&p, t, is_adjacent) : p.text.len == 0 || p.text.at[0] != t.letter)
			return false;
		if (t.count == 0)
			p.text = rk_str_from(p.text, 1);
	}
	if (p.is_bc)
		p.date.year = 1 - p.date.year;
	*ms = connect_days_of(p.date) * CONNECT_DAY_MS + p.ms + (p.is_pm && !p.has_day_hour ? 12 * HOUR_MS : 0);
	return true;
}
