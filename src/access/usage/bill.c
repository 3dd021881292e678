/* bill.c - what each principal used in one month, and its form as a text file. */
#include "base/formats/utf8.h"
#include "base/list.h"
#include "base/mem.h"
#include "src/access/usage/bill.h"
#include "storage/file.tbl"

enum { DAY_MS = 86400000, CHARACTER_MAX = 4 };
/* More than a month of 200 Gbit/s: a number beyond that was never written here. */
#define NUMBER_MAX ((int64_t)1 << 56)
static const char *const first_lines[] = { "rookery-usage 1 ", "rookery-tenant-usage 1 " }; /* by access_bill_of */

struct row {
	struct rk_node node; /* in the map, by name */
	struct access_use use;
	uint64_t byte_hours;
	int32_t len;
	char name[];
};
struct access_bill {
	enum access_bill_of of;
	int32_t month;
	struct rk_map map;
	struct row **row;
	uint32_t count, cap;
	struct access_use rest;
	uint64_t rest_byte_hours;
};

/* --- names */

/* How many bytes the character has that begins here; 0: it is none that may be printed. */
static int32_t
character(const uint8_t *p, int32_t left)
{
	uint32_t code;
	int32_t n = rk_utf8_decode((struct rk_str){ (const char *)p, left }, &code);

	return code < 0x20 || (code >= 0x7f && code < 0xa0) ? 0 : n;
}

/* Nothing but printable ASCII: what nearly every name is, eight bytes at a time. */
static bool
plain(const char *p, int32_t len)
{
	const uint64_t high = 0x8080808080808080u, ones = 0x0101010101010101u;
	uint64_t odd = 0;

	for (; len > 0; p += 8, len -= 8) {
		uint64_t v = 0x2020202020202020u;
		memcpy(&v, p, (size_t)rk_min(len, 8));
		odd |= v | (v - 0x20 * ones) | (v + ones); /* beyond ASCII, below a blank, 0x7f */
	}
	return (odd & high) == 0;
}

struct rk_str
access_name_clean(struct rk_str s, char to[ACCESS_NAME_MAX])
{
	struct rk_str out = { to, 0 };

	if (s.len <= 0)
		return rk_lit("");
	if (s.len <= ACCESS_NAME_MAX && plain(s.at, s.len))
		return s;
	for (int32_t i = 0; i < s.len;) {
		int32_t n = character((const uint8_t *)s.at + i, s.len - i), take = rk_max(n, 1);
		rk_assert(take <= CHARACTER_MAX);
		if (out.len + take > ACCESS_NAME_MAX)
			break;
		if (n == 0)
			to[out.len] = '?';
		else
			memcpy(to + out.len, s.at + i, (size_t)n);
		out.len += take;
		i += take;
	}
	return out;
}

size_t
access_name_label(char *to, struct rk_str s)
{
	char clean[ACCESS_NAME_MAX];
	size_t n = 0;

	s = access_name_clean(s, clean);
	for (int32_t i = 0; i < s.len; i++) {
		if (s.at[i] == '"' || s.at[i] == '\\')
			to[n++] = '\\';
		to[n++] = s.at[i];
	}
	return n;
}

/* --- months */

/* Days from 1970 to the first of the month. */
static int64_t
days(int32_t month)
{
	static const int16_t before[] = { 0, 31, 59, 90, 120, 151, 181, 212, 243, 273, 304, 334 };
	int64_t year = month / 12, past = year - 1;
	bool leap = (year % 4 == 0 && year % 100 != 0) || year % 400 == 0;

	return year * 365 + past / 4 - past / 100 + past / 400 + before[month % 12] + (leap && month % 12 > 1) - 719527;
}

int64_t
access_month_begins(int32_t month)
{
	rk_assert(month >= 1970 * 12);
	return days(month) * DAY_MS;
}

int32_t
access_month_of(int64_t wall_ms)
{
	int64_t day = rk_min(rk_max(wall_ms, 0) / DAY_MS, days(10000 * 12) - 1);
	int32_t month = 1970 * 12 + (int32_t)(day / 31); /* it is this one or a later one */

	while (days(month + 1) <= day)
		month++;
	return month;
}

char *
access_month_text(int32_t month, char to[ACCESS_MONTH_TEXT])
{
	snprintf(to, ACCESS_MONTH_TEXT, "%04d-%02d", month / 12, month % 12 + 1);
	return to;
}

bool
access_month_parse(struct rk_str s, int32_t *month)
{
	int64_t year, m;

	if (s.len != 7 || s.at[4] != '-' || s.at[0] == '-' || s.at[5] == '-'
	    || !rk_str_int((struct rk_str){ s.at, 4 }, &year) || !rk_str_int((struct rk_str){ s.at + 5, 2 }, &m)
	    || year < 1970 || m < 1 || m > 12)
		return false;
	*month = (int32_t)(year * 12 + m - 1);
	return true;
}

/* --- the bill */

const char *
access_bill_file(enum access_bill_of of)
{
	return of == ACCESS_BILL_TENANTS ? ".rookery-tenant" ST_FILE_USAGE : ".rookery" ST_FILE_USAGE;
}

struct access_bill *
access_bill_new(enum access_bill_of of, int32_t month)
{
	struct access_bill *b = rk_new(struct access_bill);

	b->of = of;
	b->month = month;
	return b;
}

static void
empty(struct access_bill *b)
{
	for (uint32_t i = 0; i < b->count; i++)
		rk_mem_put(b->row[i]);
	rk_mem_put(b->row);
	rk_map_free(&b->map);
	*b = (struct access_bill){ .month = b->month };
}

void
access_bill_free(struct access_bill *b)
{
	if (b == NULL)
		return;
	empty(b);
	rk_mem_put(b);
}

int32_t
access_bill_month(const struct access_bill *b)
{
	return b->month;
}

static struct row *
find(const struct access_bill *b, struct rk_str name)
{
	for (struct rk_node *m = rk_map_first(&b->map, rk_hash(name.at, (size_t)name.len, 0)); m != NULL; m = rk_map_next(m)) {
		struct row *r = rk_of(m, struct row, node);
		if (rk_str_eq((struct rk_str){ r->name, r->len }, name))
			return r;
	}
	return NULL;
}

static struct row *
row_of(struct access_bill *b, struct rk_str name)
{
	struct row *r = find(b, name);

	if (r != NULL)
		return r;
	if (b->count == ACCESS_BILL_MAX || (r = rk_mem_try(sizeof *r + (size_t)name.len)) == NULL)
		return NULL;
	*r = (struct row){ .len = name.len };
	memcpy(r->name, name.at, (size_t)name.len);
	*(struct row **)rk_mem_room((void **)&b->row, b->count, &b->cap, sizeof *b->row) = r;
	b->count++;
	rk_map_add(&b->map, &r->node, rk_hash(name.at, (size_t)name.len, 0));
	return r;
}

void
access_bill_add(struct access_bill *b, struct rk_str principal, struct access_use u)
{
	rk_assert(principal.len <= ACCESS_NAME_MAX);
	struct row *r = principal.len <= 0 ? NULL : row_of(b, principal);

	access_use_add(r == NULL ? &b->rest : &r->use, u);
}

bool
access_bill_row(const struct access_bill *b, uint32_t i, struct rk_str *name, struct access_use *use)
{
	if (i >= b->count)
		return false;
	*name = (struct rk_str){ b->row[i]->name, b->row[i]->len };
	*use = b->row[i]->use;
	return true;
}

struct access_use
access_bill_rest(const struct access_bill *b)
{
	return b->rest;
}

struct access_use
access_bill_find(const struct access_bill *b, struct rk_str name)
{
	const struct row *r = find(b, name);

	return r != NULL ? r->use : name.len == 0 ? b->rest : (struct access_use){ 0 };
}

uint64_t
access_bill_byte_hours(const struct access_bill *b, struct rk_str tenant)
{
	const struct row *r = find(b, tenant);

	return r != NULL ? r->byte_hours : tenant.len == 0 ? b->rest_byte_hours : 0;
}

void
access_bill_add_byte_hours(struct access_bill *b, struct rk_str tenant, uint64_t amount)
{
	rk_assert(tenant.len <= ACCESS_NAME_MAX && amount <= INT64_MAX);
	struct row *r = tenant.len <= 0 ? NULL : row_of(b, tenant);
	uint64_t *sum = r == NULL ? &b->rest_byte_hours : &r->byte_hours;

	*sum = *sum + amount > INT64_MAX ? INT64_MAX : *sum + amount;
}

/* --- the file */

static size_t
line(char *to, size_t room, const struct access_bill *b, struct access_use u, struct rk_str name)
{
	char stored[24] = "";

	if (b->of == ACCESS_BILL_TENANTS)
		snprintf(stored, sizeof stored, "%" PRIu64 " ", access_bill_byte_hours(b, name));
	int n = snprintf(to, room, "%" PRIu64 " %" PRIu64 " %" PRIu64 " %s%.*s\n", u.requests, u.in_bytes, u.out_bytes, stored,
	    name.len, name.at);
	rk_assert(n > 0 && (size_t)n < room);
	return (size_t)n;
}

struct rk_str
access_bill_write(const struct access_bill *b, struct rk_arena *a)
{
	size_t room = 200, at = 0;
	char month[ACCESS_MONTH_TEXT];

	for (uint32_t i = 0; i < b->count; i++)
		room += 90 + (size_t)b->row[i]->len;
	char *to = rk_arena_raw(a, room);
	if (to == NULL)
		return RK_STR_NULL;
	at = (size_t)snprintf(to, room, "%s%s\n", first_lines[b->of], access_month_text(b->month, month));
	at += line(to + at, room - at, b, b->rest, rk_lit(""));
	for (uint32_t i = 0; i < b->count; i++)
		at += line(to + at, room - at, b, b->row[i]->use, (struct rk_str){ b->row[i]->name, b->row[i]->len });
	at += (size_t)snprintf(to + at, room - at, "end %" PRIu32 "\n", b->count + 1);
	rk_assert(at < room);
	return (struct rk_str){ to, (int32_t)at };
}

/* The text up to the character, which is taken off too; null: it is not there. */
static struct rk_str
until(struct rk_str *text, char end)
{
	struct rk_str s;

	return rk_str_cut(text, end, &s) ? s : RK_STR_NULL;
}

static bool
number(struct rk_str *text, int64_t max, uint64_t *to)
{
	struct rk_str s = until(text, ' ');
	int64_t v;

	if (s.len <= 0 || !rk_str_int(s, &v) || v < 0 || v > max)
		return false;
	*to = (uint64_t)v;
	return true;
}

static bool
read_row(struct access_bill *b, struct rk_str l)
{
	char clean[ACCESS_NAME_MAX];
	struct access_use u;
	uint64_t byte_hours = 0;

	if (!number(&l, NUMBER_MAX, &u.requests) || !number(&l, NUMBER_MAX, &u.in_bytes)
	    || !number(&l, NUMBER_MAX, &u.out_bytes) || (b->of == ACCESS_BILL_TENANTS && !number(&l, INT64_MAX, &byte_hours))
	    || !rk_str_eq(access_name_clean(l, clean), l))
		return false;
	access_bill_add(b, l, u);
	access_bill_add_byte_hours(b, l, byte_hours);
	return true;
}

static bool
read_all(struct access_bill *b, struct rk_str text, uint32_t *at)
{
	struct rk_str l = until(&text, '\n');
	int32_t head = (int32_t)strlen(first_lines[b->of]), month;
	int64_t rows = 0, said;

	*at = 1;
	if (l.len < head || memcmp(l.at, first_lines[b->of], (size_t)head) != 0
	    || !access_month_parse((struct rk_str){ l.at + head, l.len - head }, &month) || month != b->month)
		return false;
	for (;; rows++) {
		++*at;
		l = until(&text, '\n');
		if (l.len < 4 || memcmp(l.at, "end ", 4) == 0)
			break;
		if (!read_row(b, l))
			return false;
	}
	return l.len > 4 && text.len == 0 && rk_str_int((struct rk_str){ l.at + 4, l.len - 4 }, &said) && said == rows;
}

bool
access_bill_read(struct access_bill *b, struct rk_str text, uint32_t *at)
{
	struct access_bill *new = access_bill_new(b->of, b->month);
	bool good = read_all(new, text, at);

	for (uint32_t i = 0; good && i <= new->count; i++) {
		struct rk_str name = i < new->count ? (struct rk_str){ new->row[i]->name, new->row[i]->len } : rk_lit("");
		access_bill_add(b, name, access_bill_find(new, name));
		access_bill_add_byte_hours(b, name, access_bill_byte_hours(new, name));
	}
	access_bill_free(new);
	return good;
}
