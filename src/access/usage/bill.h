/* bill.h - what each principal used in one month, and its form as a text file.
 *
 *	rookery-usage 1 2026-12
 *	REQUESTS RECEIVED-BYTES SENT-BYTES PRINCIPAL
 *	...
 *	end ROWS
 *
 * A bill of tenants starts with rookery-tenant-usage, and has STORED-BYTE-HOURS before each name.
 *
 * Months are UTC's, by number: year * 12 + month, January 0. Up to ACCESS_BILL_MAX principals have a row; all others
 * share the one without a name. No clock, no I/O. */
#ifndef ACCESS_BILL_H
#define ACCESS_BILL_H
#include "base/arena.h"
#include "base/str.h"

enum { ACCESS_BILL_MAX = 10000, ACCESS_NAME_MAX = 255, ACCESS_MONTH_TEXT = 24 };

struct access_use {
	uint64_t requests, in_bytes, out_bytes;
};
static inline void
access_use_add(struct access_use *to, struct access_use u)
{
	to->requests += u.requests;
	to->in_bytes += u.in_bytes;
	to->out_bytes += u.out_bytes;
}

/* Any bytes as a name that may be printed: at most ACCESS_NAME_MAX bytes of UTF-8, whole characters, with a question
 * mark for each byte that is a control character's or none of UTF-8. The name itself, or a copy in to. */
struct rk_str access_name_clean(struct rk_str, char to[ACCESS_NAME_MAX]);
/* The same as it stands between the quotes of a metric's label; returns its length. */
enum { ACCESS_LABEL_MAX = 2 * ACCESS_NAME_MAX };
size_t access_name_label(char *to, struct rk_str);

int32_t access_month_of(int64_t wall_ms);
int64_t access_month_begins(int32_t month); /* wall_ms */
char *access_month_text(int32_t month, char to[ACCESS_MONTH_TEXT]); /* "2026-12" */
rk_must_use bool access_month_parse(struct rk_str, int32_t *month); /* of the years 1970 to 9999 */

struct access_bill;
enum access_bill_of { ACCESS_BILL_PRINCIPALS, ACCESS_BILL_TENANTS };
const char *access_bill_file(enum access_bill_of); /* the file's name, up to the month */
struct access_bill *access_bill_new(enum access_bill_of, int32_t month);
void access_bill_free(struct access_bill *); /* NULL is harmless */
int32_t access_bill_month(const struct access_bill *);
/* A clean name; empty: the rest. */
void access_bill_add(struct access_bill *, struct rk_str principal, struct access_use);
/* The i-th row, in the order in which they came; false: past the last. name lives as long as the bill. */
bool access_bill_row(const struct access_bill *, uint32_t i, struct rk_str *name, struct access_use *);
struct access_use access_bill_rest(const struct access_bill *);
/* These return zero for a name without a row, and the rest for the empty name. */
struct access_use access_bill_find(const struct access_bill *, struct rk_str name);
uint64_t access_bill_byte_hours(const struct access_bill *, struct rk_str tenant);
void access_bill_add_byte_hours(struct access_bill *, struct rk_str tenant, uint64_t);

/* The file; null: the arena is over. */
struct rk_str access_bill_write(const struct access_bill *, struct rk_arena *);
/* Adds what a file of the same month says. False: nothing is added, and *line is the first that is not understood. */
rk_must_use bool access_bill_read(struct access_bill *, struct rk_str text, uint32_t *line);
#endif
