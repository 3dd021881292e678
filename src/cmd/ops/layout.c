/* layout.c - between a survey and the planner. */
#include "src/cmd/ops/layout.h"
#include "src/cmd/ops/drain.h"

static void
broker_of(struct meta_even_broker *to, struct cmd_survey *s, uint32_t i)
{
	const struct cmd_site *b = &s->site[i];
	struct rk_space *space = rk_arena_get(&s->c.arena, b->disks + 1, sizeof *space);
	uint32_t count = 0;
	bool told = false;

	to->usable = !b->fenced && b->why == NULL && !b->cordoned;
	to->rack = -1;
	for (uint32_t k = 0; k <= i && b->rack.len > 0 && to->rack < 0; k++)
		to->rack = rk_str_eq(s->site[k].rack, b->rack) ? (int32_t)k : -1;
	for (const struct cmd_disk *d = b->disk; d < b->disk + b->disks; d++) {
		told = told || d->err != RK_OK || d->free_bytes >= 0;
		if (d->err == RK_OK && !d->cordoned && d->free_bytes >= 0)
			space[count++] = (struct rk_space){d->total_bytes, d->free_bytes};
	}
	struct rk_space sum = meta_even_space(space, count);
	to->free_bytes = told ? sum.free_bytes : INT64_MAX;
	to->spare_bytes = sum.total_bytes / 10;
}

static void
part_of(struct meta_even_part *to, const struct meta_even *e, struct cmd_survey *s, const struct cmd_log *l)
{
	const struct cmd_part *p = l->part;
	int32_t *was = rk_arena_get(&s->c.arena, (size_t)rk_max(p->replicas.len, 1), sizeof *was);

	*to = (struct meta_even_part){.was = was,
	    .bytes = rk_max(l->bytes, 0),
	    .rate = (int64_t)l->rate,
	    .fixed = p->moving || p->leader < 0 || p->isr.len < p->replicas.len};
	for (int32_t i = 0; i < p->replicas.len; i++) {
		int32_t b = (int32_t)(cmd_survey_site(s, p->replicas.at[i]) - s->site);
		if (!cmd_ids_has(p->removing, p->replicas.at[i]))
			to->had = cmd_ids_add(was, to->had, (struct cmd_ids){&b, 1});
		to->fixed = to->fixed || !e->broker[b].usable;
	}
	to->fixed = to->fixed || to->had == 0; /* no cluster says that */
	to->want = to->had = (int32_t)rk_max(to->had, 1);
	to->at = rk_arena_get(&s->c.arena, (size_t)to->want, sizeof *to->at);
}

void
cmd_layout_of(struct meta_even *e, struct cmd_survey *s, int64_t tolerance_percent)
{
	*e = (struct meta_even){.broker = rk_arena_get(&s->c.arena, s->sites + 1, sizeof *e->broker),
	    .part = rk_arena_get(&s->c.arena, s->logs, sizeof *e->part),
	    .brokers = s->sites,
	    .parts = s->logs,
	    .tolerance = (double)tolerance_percent / 100};
	for (uint32_t i = 0; i < s->sites; i++)
		broker_of(&e->broker[i], s, i);
	for (uint32_t i = 0; i < s->logs; i++)
		part_of(&e->part[i], e, s, &s->log[i]);
}

struct cmd_ids
cmd_layout_ids(const struct meta_even *e, struct cmd_survey *s, uint32_t i)
{
	const struct meta_even_part *p = &e->part[i];
	int32_t *id = rk_arena_get(&s->c.arena, (size_t)p->len, sizeof *id);

	for (int32_t k = 0; k < p->len; k++)
		id[k] = s->site[p->at[k]].id;
	return (struct cmd_ids){id, p->len};
}

const char *
cmd_load_text(enum meta_load d, double v, char to[32])
{
	char size[24];

	if (d == META_LOAD_REPLICAS || d == META_LOAD_LEADS)
		snprintf(to, 32, "%.0f", v);
	else
		snprintf(to, 32, "%s%s", cmd_bytes(v < 1e18 ? (int64_t)v : INT64_MAX, size), d == META_LOAD_BYTES ? "" : "/s");
	return to;
}

void
cmd_layout_print(const struct meta_even *e, const struct cmd_survey *s)
{
	static const int wide[] = {20, 24, 14, 14};

	printf("%6s  %*s  %*s  %*s  %*s  %s\n", "BROKER", wide[0], "SIZE", wide[1], "WRITTEN", wide[2], "REPLICAS", wide[3],
	    "LEADS", "RACK");
	for (uint32_t i = 0; i < e->brokers; i++) {
		const struct cmd_site *b = &s->site[i];
		printf("%6d", b->id);
		for (enum meta_load d = 0; d < rk_countof(wide); d++) {
			char now[32], then[32], both[72];
			bool same = strcmp(cmd_load_text(d, e->broker[i].before[d], now),
					cmd_load_text(d, e->broker[i].load[d], then)) == 0;
			snprintf(both, sizeof both, same ? "%s" : "%s -> %s", now, then);
			printf("  %*s", wide[d], both);
		}
		printf("  %.*s%s\n", b->rack.len > 0 ? b->rack.len : 1, b->rack.len > 0 ? b->rack.at : "-",
		    b->fenced ? " (down)" : b->why != NULL ? " (unreachable)" : b->cordoned ? " (cordoned)" : "");
	}
}

int64_t
cmd_layout_needs(const struct meta_even_part *p)
{
	int32_t come = meta_even_arrivals(p);

	return come == 0 ? 0 : p->rate * (p->had - 1 + come);
}

bool
cmd_layout_passes(const struct meta_even *e, const struct cmd_survey *s, const struct cmd_args *a, int64_t throttle)
{
	uint32_t worst = 0;
	int64_t most = 0;
	char rate[32];

	for (uint32_t i = 0; i < e->parts; i++)
		if (cmd_layout_needs(&e->part[i]) > most)
			most = cmd_layout_needs(&e->part[worst = i]);
	if (most == 0 || most < throttle)
		return true;
	const struct cmd_log *l = &s->log[worst];
	cmd_fail(a, "%.*s-%d receives %s, so a new replica would never catch up at %" PRId64 " bytes per second; use "
	    "--throttle %" PRId64 " or more",
	    l->topic->name.len, l->topic->name.at, l->part->index, cmd_load_text(META_LOAD_RATE, l->rate, rate), throttle,
	    2 * most);
	return false;
}
