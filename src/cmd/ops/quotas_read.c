/* quotas_read.c - who used how much, out of the text of /metrics (src/node/request/meter.c writes it). */
#include "src/cmd/ops/quotas.h"

enum { NAMES_MAX = 10 * ACCESS_SERIES };

static const struct {
	const char *begins;
	size_t at;
} lines[ACCESS_METERS][3] = {
#define COUNTERS(kind, label) { \
	{ "rookery_" kind "_requests_total{" label "=\"", offsetof(struct access_use, requests) }, \
	{ "rookery_" kind "_received_bytes_total{" label "=\"", offsetof(struct access_use, in_bytes) }, \
	{ "rookery_" kind "_sent_bytes_total{" label "=\"", offsetof(struct access_use, out_bytes) } }
	[ACCESS_BY_PRINCIPAL] = COUNTERS("principal", "principal"),
	[ACCESS_BY_CLIENT] = COUNTERS("client", "client_id"),
	[ACCESS_BY_TOPIC] = COUNTERS("topic", "topic"),
};

/* Names come and go at a node for as long as somebody looks: only those that were told the last time are kept. */
static void
forget(struct cmd_users *s, uint32_t look)
{
	uint32_t kept = 0;

	for (uint32_t i = 0; i < s->count; i++)
		if (s->at[i].look == look)
			s->at[kept++] = s->at[i];
	s->count = kept;
}

static void
turn(struct cmd_usage *u)
{
	for (int k = 0; k < ACCESS_METERS; k++)
		if (u->by[k].count > NAMES_MAX)
			forget(&u->by[k], u->look);
	u->look++;
	for (int k = 0; k < ACCESS_METERS; k++)
		for (uint32_t i = 0; i < u->by[k].count; i++) {
			struct cmd_user *w = &u->by[k].at[i];
			if (w->look + 1 == u->look) { /* else it was not told the last time, and before stays */
				w->before = w->now;
				w->now = (struct access_use){ 0 };
			}
		}
}

static struct cmd_user *
user_of(struct cmd_users *u, struct rk_str name, bool rest, uint32_t look)
{
	for (uint32_t i = 0; i < u->count; i++)
		if (u->at[i].rest == rest && rk_str_eq((struct rk_str){ u->at[i].name, u->at[i].len }, name))
			return &u->at[i];
	struct cmd_user *w = rk_mem_room((void **)&u->at, u->count++, &u->cap, sizeof *w);
	w->rest = rest;
	w->born = look;
	w->len = name.len;
	memcpy(w->name, name.at, (size_t)name.len);
	return w;
}

/* One line: NAME"} VALUE, or NAME",rest="yes"} VALUE, behind the label's quote. */
static bool
take(struct cmd_usage *u, int kind, size_t at, const char *p, const char *end)
{
	char text[2 * ACCESS_NAME_MAX], clean[ACCESS_NAME_MAX];
	int32_t len = 0;
	int64_t v;

	for (; p < end && *p != '"' && len < (int32_t)sizeof text; p++) {
		if (*p == '\\' && ++p == end)
			return false;
		text[len++] = *p;
	}
	const char *value = p < end ? memchr(p, '}', (size_t)(end - p)) : NULL;
	if (value == NULL || value + 2 > end || !rk_str_int((struct rk_str){ value + 2, (int32_t)(end - value - 2) }, &v)
	    || v < 0)
		return false;
	bool rest = value > p + 1;
	struct rk_str name = access_name_clean((struct rk_str){ text, len }, clean);
	struct cmd_user *w = user_of(&u->by[kind], name, rest, u->look);
	*(uint64_t *)(void *)((char *)&w->now + at) += (uint64_t)v;
	w->look = u->look;
	return true;
}

bool
cmd_usage_read(struct cmd_usage *u, struct rk_str s)
{
	bool any = false;

	turn(u);
	for (const char *p = s.at, *end = s.at + rk_max(s.len, 0), *next; p < end; p = next + 1) {
		next = memchr(p, '\n', (size_t)(end - p));
		next = next == NULL ? end : next;
		for (int i = 0; i < ACCESS_METERS * 3; i++) {
			const char *begins = lines[i / 3][i % 3].begins;
			size_t n = strlen(begins);
			if ((size_t)(next - p) > n && memcmp(p, begins, n) == 0)
				any |= take(u, i / 3, lines[i / 3][i % 3].at, p + n, next);
		}
	}
	return any;
}

static uint64_t
grown(uint64_t now, uint64_t before)
{
	return now >= before ? now - before : now;
}

struct access_use
cmd_usage_since(const struct cmd_usage *u, enum access_meter_of by, const struct cmd_user *w)
{
	if (w->born == u->look && (u->look == 1 || u->by[by].count > ACCESS_SERIES + 1))
		return (struct access_use){ 0 };
	return (struct access_use){ grown(w->now.requests, w->before.requests), grown(w->now.in_bytes, w->before.in_bytes),
		grown(w->now.out_bytes, w->before.out_bytes) };
}

void
cmd_usage_free(struct cmd_usage *u)
{
	for (int k = 0; k < ACCESS_METERS; k++)
		rk_mem_put(u->by[k].at);
	*u = (struct cmd_usage){ 0 };
}
