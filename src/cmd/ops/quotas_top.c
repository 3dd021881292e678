/* quotas_top.c - rookery quotas top: who uses what right now, from what brokers tell (quotas_ask.c), look after
 * look. */
#include "src/cmd/json_out.h"
#include "src/cmd/ops/drain.h"
#include "src/cmd/ops/quotas.h"
#include "src/cmd/ops/screen.h"

enum { WIDE = 12, TIGHT = 8, TIGHT_BELOW = 70 };

struct shown {
	struct rk_str name;
	bool rest;
	double of[3]; /* a second: requests, received, sent */
};
struct table {
	struct shown *row;
	uint32_t rows, cap;
	uint32_t most; /* are shown */
};
struct top {
	struct cmd_args *a;
	struct cmd_sources from;
	struct table by[ACCESS_METERS];
	int only;      /* -1: all kinds */
	int64_t most;  /* rows of a kind */
	uint32_t good; /* brokers that answered */
	struct cmd_screen screen;
};

static const char *const kinds[] = {"principal", "client", "topic"};
static const char *const heads[] = {"PRINCIPAL", "CLIENT ID", "TOPIC"};
static const char *const orders[] = {"requests", "received", "sent", "bytes"};
static int order;

/* --- what there is to show */

static void
add(struct table *t, const struct cmd_source *p, enum access_meter_of by, const struct cmd_user *u)
{
	struct access_use d = cmd_usage_since(&p->usage, by, u);
	struct rk_str name = {u->name, u->len};
	double s = (double)rk_max(p->took_ms, 1) / 1000;
	uint32_t i = 0;

	if (d.requests + d.in_bytes + d.out_bytes == 0)
		return;
	while (i < t->rows && (t->row[i].rest != u->rest || !rk_str_eq(t->row[i].name, name)))
		i++;
	if (i == t->rows)
		*(struct shown *)rk_mem_room((void **)&t->row, t->rows++, &t->cap, sizeof *t->row) =
		    (struct shown){.name = name, .rest = u->rest};
	t->row[i].of[0] += (double)d.requests / s;
	t->row[i].of[1] += (double)d.in_bytes / s;
	t->row[i].of[2] += (double)d.out_bytes / s;
}

static double
weight(const struct shown *s)
{
	return order < 3 ? s->of[order] : s->of[1] + s->of[2];
}

static int
heavier(const void *a, const void *b)
{
	const struct shown *x = a, *y = b;
	double d = weight(y) - weight(x);

	return d > 0 ? 1 : d < 0 ? -1 : x->rest != y->rest ? x->rest - y->rest : rk_str_cmp(x->name, y->name);
}

static void
gather(struct top *t, enum access_meter_of by)
{
	struct table *to = &t->by[by];

	to->rows = 0;
	for (uint32_t i = 0; i < t->from.count; i++) {
		const struct cmd_source *s = &t->from.at[i];
		for (uint32_t k = 0; s->why[0] == 0 && k < s->usage.by[by].count; k++)
			add(to, s, by, &s->usage.by[by].at[k]);
	}
	if (to->rows > 0)
		qsort(to->row, to->rows, sizeof *to->row, heavier);
	to->most = (uint32_t)rk_min(to->rows, t->most);
}

static bool
is_shown(const struct top *t, int by)
{
	return t->only < 0 || t->only == by;
}

/* --- showing it */

static void
table(struct top *t, enum access_meter_of by)
{
	const struct table *b = &t->by[by];
	bool tight = t->screen.terminal && t->screen.columns < TIGHT_BELOW;
	int wide = tight ? TIGHT : WIDE;
	char in[24], out[24];

	cmd_screen_line(&t->screen, "%*s %*s %*s %s", wide, tight ? "RECV/s" : "RECEIVED/s", wide, "SENT/s",
	    wide, tight ? "REQ/s" : "REQUESTS/s", heads[by]);
	for (uint32_t i = 0; i < b->most; i++) {
		const struct shown *s = &b->row[i];
		struct rk_str name = s->rest ? rk_lit("(all others)") : s->name.len == 0 ? rk_lit("(no name)") : s->name;
		cmd_screen_line(&t->screen, "%*s %*s %*.1f %.*s", wide, cmd_screen_bytes(&t->screen, s->of[1], in), wide,
		    cmd_screen_bytes(&t->screen, s->of[2], out), wide, s->of[0], name.len, name.at);
	}
}

/* The first line of a screen: everything that clients do, and where we know it from. */
static void
summary(struct top *t)
{
	const struct table *b = &t->by[ACCESS_BY_PRINCIPAL];
	double all[3] = {0};
	char in[24], out[24], of[24] = "";

	for (uint32_t i = 0; i < b->rows; i++)
		for (int k = 0; k < 3; k++)
			all[k] += b->row[i].of[k];
	if (t->good < t->from.count)
		snprintf(of, sizeof of, " of %u", t->from.count);
	cmd_screen_line(&t->screen, "%u%s broker%s: %s/s in, %s/s out, %.0f requests/s, by %s (s: next)", t->good, of,
	    t->from.count == 1 ? "" : "s", cmd_bytes((int64_t)all[1], in), cmd_bytes((int64_t)all[2], out), all[0],
	    orders[order]);
}

/* Who did not answer, and why. */
static void
tell_troubles(struct top *t)
{
	for (uint32_t i = 0; i < t->from.count; i++)
		if (t->from.at[i].why[0] != 0 && t->screen.terminal)
			cmd_screen_line(&t->screen, "%s", t->from.at[i].why);
		else if (t->from.at[i].why[0] != 0)
			cmd_fail(t->a, "%s", t->from.at[i].why);
}

static void
show(struct top *t)
{
	uint32_t *rows[ACCESS_METERS];
	bool first = true;

	for (int by = 0; by < ACCESS_METERS; by++) {
		gather(t, by);
		rows[by] = is_shown(t, by) ? &t->by[by].most : NULL;
	}
	cmd_screen_begin(&t->screen);
	if (t->screen.terminal)
		summary(t);
	tell_troubles(t);
	cmd_screen_fit(&t->screen, rows, ACCESS_METERS);
	for (int by = 0; by < ACCESS_METERS; by++)
		if (is_shown(t, by)) {
			if (!first)
				cmd_screen_line(&t->screen, "%s", "");
			table(t, by);
			first = false;
		}
	cmd_screen_end(&t->screen);
}

static void
show_json(struct top *t)
{
	static const char *const keys[] = {"principals", "clients", "topics"};

	tell_troubles(t);
	for (int by = 0; by < ACCESS_METERS; by++) {
		if (!is_shown(t, by))
			continue;
		gather(t, by);
		cmd_out_array(keys[by]);
		for (uint32_t i = 0; i < t->by[by].most; i++) {
			const struct shown *s = &t->by[by].row[i];
			cmd_out_object(NULL);
			cmd_out_str("name", s->rest ? RK_STR_NULL : s->name);
			cmd_out_double("requests_per_second", s->of[0]);
			cmd_out_double("bytes_in_per_second", s->of[1]);
			cmd_out_double("bytes_out_per_second", s->of[2]);
			cmd_out_end();
		}
		cmd_out_end();
	}
	cmd_out_keep();
}

/* Until it is time for the next look; keys count at once. False: to the end. */
static bool
pass(struct top *t, int64_t ms)
{
	int64_t until = cmd_now_ms() + ms;
	int key;

	while ((key = cmd_screen_key(&t->screen, until)) != 0 && key != 'q')
		if (key == 's') {
			order = (order + 1) % (int)rk_countof(orders);
			show(t);
		}
	return key == 0;
}

/* --- the command */

static int
watch(struct top *t, int64_t every_ms)
{
	bool once = cmd_given(t->a, "once");

	t->good = cmd_sources_look(&t->from);
	if (t->good == 0) {
		tell_troubles(t);
		return 1;
	}
	cmd_screen_open(&t->screen, once, every_ms);
	while (pass(t, every_ms)) {
		t->good = cmd_sources_look(&t->from);
		if (cmd_out_json())
			show_json(t);
		else
			show(t);
		if (once || ferror(stdout))
			return t->good < t->from.count;
	}
	return 0;
}

int
cmd_quotas_top(struct cmd_args *a)
{
	struct top t = {.a = a, .only = -1, .most = cmd_number(a, "rows", 10)};
	const char *by = cmd_text(a, "by");
	int64_t every = cmd_number(a, "interval", 2);
	int rc = 1;

	if (by != NULL && (t.only = cmd_word_of(by, kinds, 3)) < 0)
		return cmd_usage(a, "argument --by: must be principal, client or topic");
	if ((order = cmd_word_of(cmd_text(a, "sort"), orders, 4)) < 0)
		return cmd_usage(a, "argument --sort: must be bytes, received, sent or requests");
	if (every < 1 || every > 3600 || t.most < 1)
		return cmd_usage(a, every < 1 || every > 3600 ? "argument --interval: must be from 1 to 3600"
		    : "argument --rows: must be at least 1");
	if (cmd_out_json() && !cmd_given(a, "once"))
		return cmd_usage(a, "argument --json: requires --once");
	if (cmd_given(a, "metrics") && cmd_given(a, "bootstrap-server"))
		return cmd_usage(a, "argument --metrics: not allowed with argument --bootstrap-server");
	if (cmd_given(a, "command-config") && !cmd_given(a, "bootstrap-server"))
		return cmd_usage(a,
		    "argument --command-config: requires --bootstrap-server; /metrics uses no authentication");
	if (cmd_sources_find(a, &t.from))
		rc = watch(&t, every * 1000);
	cmd_sources_free(&t.from);
	for (int k = 0; k < ACCESS_METERS; k++)
		rk_mem_put(t.by[k].row);
	return rc;
}
