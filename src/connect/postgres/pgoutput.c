/* pgoutput.c - see pgoutput.h, and "Logical Replication Message Formats" in PostgreSQL's manual. */
#include "src/connect/postgres/pgoutput.h"
#include "base/formats/escape.h"

#define EPOCH_US INT64_C(946684800000000) /* PostgreSQL counts from the year 2000 */

struct reader {
	struct rk_str rest;
	bool is_bad; /* sticky */
};

static struct rk_str
take(struct reader *r, int64_t len)
{
	r->is_bad |= len < 0 || len > r->rest.len;
	if (r->is_bad)
		return rk_lit("");
	struct rk_str bytes = { r->rest.at, (int32_t)len };
	r->rest = rk_str_from(r->rest, bytes.len);
	return bytes;
}

static uint64_t
take_number(struct reader *r, int len)
{
	struct rk_str bytes = take(r, len);
	uint64_t n = 0;

	for (int32_t i = 0; i < bytes.len; i++)
		n = n << 8 | (uint8_t)bytes.at[i];
	return n;
}

static const char *
take_string(struct reader *r)
{
	return take(r, (int64_t)strnlen(r->rest.at, (size_t)r->rest.len) + 1).at;
}

/* Allocates for a count that the input announces, if each item can take at least one of the remaining bytes. */
static void *
take_items(struct reader *r, struct rk_arena *a, uint32_t *count, size_t each)
{
	r->is_bad |= *count > (uint32_t)r->rest.len;
	*count = r->is_bad ? 0 : *count;
	return connect_alloc(a, *count, each);
}

static struct connect_pg_tuple
take_tuple(struct reader *r, struct rk_arena *a)
{
	struct connect_pg_tuple t = { .count = (uint32_t)take_number(r, 2) };

	t.values = take_items(r, a, &t.count, sizeof *t.values);
	for (uint32_t i = 0; i < t.count; i++) {
		uint64_t kind = take_number(r, 1);
		r->is_bad |= kind != 'n' && kind != 'u' && kind != 't';
		t.values[i] = kind == 't' ? take(r, (int64_t)take_number(r, 4))
		                          : (struct rk_str){ NULL, kind == 'u' ? CONNECT_PG_UNCHANGED : -1 };
	}
	return t;
}

static void
take_change(struct reader *r, struct rk_arena *a, struct connect_pg_message *m)
{
	m->relation = (uint32_t)take_number(r, 4);
	uint64_t marker = take_number(r, 1);
	if (m->kind != 'I' && (marker == 'K' || marker == 'O')) {
		m->flag = marker == 'K';
		m->old = take_tuple(r, a);
		if (m->kind == 'D')
			return;
		marker = take_number(r, 1);
	}
	r->is_bad |= marker != 'N' || m->kind == 'D';
	m->new = take_tuple(r, a);
}

static void
take_relation(struct reader *r, struct rk_arena *a, struct connect_pg_message *m)
{
	m->relation = (uint32_t)take_number(r, 4);
	m->schema = take_string(r);
	m->name = take_string(r);
	m->identity = (char)take_number(r, 1);
	m->count = (uint32_t)take_number(r, 2);
	m->attributes = take_items(r, a, &m->count, sizeof *m->attributes);
	for (uint32_t i = 0; i < m->count; i++) {
		m->attributes[i].is_identity = take_number(r, 1) & 1;
		m->attributes[i].name = take_string(r);
		m->attributes[i].type = (uint32_t)take_number(r, 4);
		m->attributes[i].modifier = (int32_t)take_number(r, 4);
	}
}

static void
take_body(struct reader *r, struct rk_arena *a, struct connect_pg_message *m)
{
	switch (m->kind) {
	case 'B':
		m->commit_lsn = take_number(r, 8);
		m->time_us = (int64_t)(take_number(r, 8) + EPOCH_US);
		m->xid = (uint32_t)take_number(r, 4);
		break;
	case 'C':
		take(r, 9);
		m->lsn = take_number(r, 8);
		take(r, 8);
		break;
	case 'O':
		m->origin_lsn = take_number(r, 8);
		m->name = take_string(r);
		break;
	case 'M':
		m->flag = take_number(r, 1) & 1;
		take(r, 8);
		m->name = take_string(r);
		m->content = take(r, (int64_t)take_number(r, 4));
		break;
	case 'T':
		m->count = (uint32_t)take_number(r, 4);
		take(r, 1);
		m->relations = take_items(r, a, &m->count, sizeof *m->relations);
		for (uint32_t i = 0; i < m->count; i++)
			m->relations[i] = (uint32_t)take_number(r, 4);
		break;
	case 'Y': take(r, r->rest.len); break;
	case 'R': take_relation(r, a, m); break;
	case 'I': case 'U': case 'D': take_change(r, a, m); break;
	default: r->is_bad = true;
	}
}

bool
connect_pg_message_read(struct rk_str bytes, struct rk_arena *a, struct connect_pg_message *m)
{
	struct reader r = { bytes, false };

	*m = (struct connect_pg_message){ .kind = (char)take_number(&r, 1) };
	m->lsn = take_number(&r, 8);
	if (m->kind == 'k') {
		take(&r, 8);
		m->flag = take_number(&r, 1) != 0;
	} else if (m->kind == 'w') {
		take(&r, 16);
		m->kind = (char)take_number(&r, 1);
		take_body(&r, a, m);
	} else {
		return false;
	}
	return !r.is_bad && r.rest.len == 0 && m->lsn <= INT64_MAX;
}

void
connect_pg_status_write(uint8_t to[CONNECT_PG_STATUS_BYTES], uint64_t confirmed_lsn, int64_t now_us)
{
	to[0] = 'r';
	for (int i = 0; i < 3; i++) /* written, flushed and applied */
		rk_put64(to + 1 + 8 * i, confirmed_lsn);
	rk_put64(to + 25, (uint64_t)(now_us - EPOCH_US));
	to[33] = 0;
}

/* COPY TO writes no octal or hexadecimal escapes. */
static int32_t
unescape(char *field, int32_t len)
{
	static const char letters[] = "bfnrtv", meanings[] = "\b\f\n\r\t\v";
	char *to = memchr(field, '\\', (size_t)len);

	if (to == NULL)
		return len;
	for (const char *p = to; p < field + len; p++) {
		const char *letter = *p == '\\' && p + 1 < field + len && *++p != '\0' ? strchr(letters, *p) : NULL;
		*to++ = letter == NULL ? *p : meanings[letter - letters];
	}
	return (int32_t)(to - field);
}

bool
connect_pg_row_read(char *row, int32_t len, struct connect_pg_tuple t)
{
	if (len <= 0 || row[--len] != '\n')
		return false;
	char *end = row + len;
	for (uint32_t i = 0; i < t.count; i++) {
		char *tab = memchr(row, '\t', (size_t)(end - row));
		if ((tab == NULL) != (i + 1 == t.count))
			return false;
		len = (int32_t)((tab == NULL ? end : tab) - row);
		t.values[i] = len == 2 && row[0] == '\\' && row[1] == 'N' ? RK_STR_NULL : (struct rk_str){ row, unescape(row, len) };
		row += len + 1;
	}
	return t.count > 0 || len == 0;
}

bool
connect_pg_lsn_parse(const char *text, uint64_t *lsn)
{
	unsigned high, low;

	if (sscanf(text, "%8X/%8X", &high, &low) != 2)
		return false;
	*lsn = (uint64_t)high << 32 | low;
	return true;
}
