/* group_lag.c - groups' rows of a scrape (base/metric.tbl), and how far they are behind: told by the coordinator, which
 * knows what was committed. Of a partition with a replica on this node the end is known here (a follower's high
 * watermark is its leader's, up to half a second old); of any other it is what the leader told when a scrape had wanted
 * it (ends.h), so that it is shown from the second scrape on. Committed offsets whose end is not known are counted.
 *
 * The text is bounded: after ROWS_MAX rows of offsets, a group gets rows only for the partition that is furthest behind
 * and the one that has lost most, so that its alerts still fire. The others are counted. No log is
 * opened or read. A group's name that Prometheus would not take, or that is very long, is counted, too, and not shown.
 * The walk goes on over several turns: shard by shard, groups and offsets by their places in their maps. */
#include "src/coord/share/group_share.h"
#include "src/coord/group/ends.h"
#include "src/coord/group/group_problems.h"
#include "base/mem.h"
#include "base/sheet.h"

enum { SEEN_MAX = 10000, ROWS_MAX = 100000, NAME_MAX_BYTES = 255, SUMS = 1024, OFFSET_WORK = 4 };
enum { SUBSCRIPTION_WORK = 20 };

/* Of the kinds of groups that have a label for it; which of them a kind can be in. */
static const struct {
	const char *name, *label;
	bool consumers, sharers;
} states[] = { { "Empty", "empty", true, true }, { "NotReady", "not_ready", false, false },
	{ "Assigning", "assigning", true, false }, { "Reconciling", "reconciling", true, false },
	{ "Stable", "stable", true, true } };

struct sum { /* of one group and one topic */
	struct sum *next;
	const struct rk_group_row *group;
	struct rk_str topic;
	struct rk_reading_row *row;
};

struct worst { /* of a group that is not shown whole */
	char topic[NAME_MAX_BYTES + 1]; /* "": none so far */
	int32_t partition;
	struct rk_offset_row row;
};

struct walk {
	struct rk_sheet *sheet;
	struct core *core;
	int64_t now_ms;
	struct rk_groups_row *all;
	struct rk_state_row *state[rk_countof(states)];
	struct sum **sum;           /* NULL: nobody wants them */
	uint32_t groups, seen, shared; /* so many have rows; the same of offsets, and of share groups' partitions */
	int32_t shard;              /* the partition that is under way */
	uint64_t place;             /* of the group that is, or behind the last one that was */
	struct rk_group_row *group; /* NULL: none is */
	struct rk_str name;         /* its label */
	uint64_t offset;            /* the place of its next offset */
	uint32_t left;              /* of those that it had, so many have no row */
	bool whole;                 /* all of them will have one */
	struct worst behind, lost;
};

/* The end of the offset's partition, and its trail; NULL: not known. */
static const struct coord_trail *
end_of(const struct walk *w, const struct coord_offset *o, int64_t *high)
{
	struct core_partition *p = core_partition(core_topic_named(w->core, o->topic), o->partition);
	struct coord_end *e;

	/* A follower that has not heard yet has 0, and what was committed is past it. */
	if (p != NULL && !core_offline(p) && (p->leads || p->high >= o->offset)) {
		if (p->noted == NULL)
			p->noted = rk_new(struct coord_trail);
		coord_trail_note(p->noted, p->high, w->now_ms);
		*high = p->high;
		return p->noted;
	}
	if ((e = coord_end_want(w->core, o->topic, o->partition, w->now_ms)) == NULL)
		return NULL;
	*high = e->high;
	return &e->trail;
}

static void
add_up(struct walk *w, struct rk_str topic, double offset, double lag)
{
	struct sum **slot = &w->sum[rk_hash(topic.at, (size_t)rk_max(topic.len, 0), w->groups) % SUMS], *x = *slot;

	while (x != NULL && x->group == w->group && !rk_str_eq(x->topic, topic)) /* this group's come first */
		x = x->next;
	x = x != NULL && x->group == w->group ? x : NULL;
	if (x == NULL && (x = rk_arena_get(&w->sheet->arena, 1, sizeof *x)) != NULL) {
		*x = (struct sum){ *slot, w->group, topic, rk_sheet_row(w->sheet, reading, w->name, topic) };
		*slot = x;
	}
	if (x == NULL)
		return;
	x->row->offsets += offset;
	x->row->lag += lag;
}

/* What is not known may be the largest. */
static double
larger(double most, double v)
{
	return most != most || most > v ? most : v;
}

static void
keep(struct worst *x, const struct coord_offset *o, const struct rk_offset_row *row)
{
	rk_str_copy(x->topic, sizeof x->topic, o->topic);
	x->partition = o->partition;
	x->row = *row;
}

static void
keep_worst(struct walk *w, const struct coord_offset *o, const struct rk_offset_row *row)
{
	const struct rk_offset_row *most = &w->behind.row;

	if (w->behind.topic[0] == '\0' || row->lag_ms > most->lag_ms || (row->lag_ms == most->lag_ms && row->lag > most->lag))
		keep(&w->behind, o, row);
	if (row->deleted > (w->lost.topic[0] == '\0' ? 0 : w->lost.row.deleted))
		keep(&w->lost, o, row);
}

static void
count_shown(struct walk *w)
{
	w->all->left_out -= w->left > 0;
	w->left -= w->left > 0;
}

static void
show_worst(struct walk *w, const struct worst *x)
{
	if (x->topic[0] == '\0')
		return;
	struct rk_str topic = rk_sheet_text(w->sheet, rk_str_of(x->topic)), index = rk_sheet_number(w->sheet, x->partition);
	*rk_sheet_row(w->sheet, offset, w->name, topic, index) = x->row;
	count_shown(w);
}

/* A group that has moved to other topics keeps its old offsets until they expire, but no record waits for it there. */
static bool
has_left(struct coord_subscribed *reads, const struct coord_offset *o)
{
	const struct coord_group *g = reads->group;

	return coord_group_size(g) > 0 && coord_ways(g)->subscribed != NULL && !coord_ways(g)->subscribed(reads, o->topic);
}

static void
offset(struct walk *w, struct coord_subscribed *reads, struct coord_offset *o)
{
	struct rk_sheet *s = w->sheet;
	int64_t high = 0;

	if (coord_offset_gone(o)) {
		w->all->unknown++;
		return;
	}
	const struct coord_trail *trail = end_of(w, o, &high);
	bool left = high > o->offset && has_left(reads, o);
	double lag = trail == NULL ? RK_NONE : (double)high - (double)o->offset;
	double ms = trail == NULL ? RK_NONE : left ? 0 : (double)coord_trail_age(trail, o->offset, w->now_ms);
	int64_t deleted = left ? 0 : coord_offset_deleted_unread(o);
	if (deleted > 0 && trail != NULL) /* the records' age is gone with them: count from the last commit */
		ms = larger(ms, (double)w->now_ms - (double)o->commit_ms + o->unchanged_s * 1000.0);
	struct rk_offset_row row = { .offset = (double)o->offset, .lag = lag, .lag_s = ms / 1000, .lag_ms = ms,
		.commits = (double)o->commits, .commit_ms = (double)o->commit_date_ms,
		.deleted = deleted > 0 ? (double)deleted : RK_NONE };
	w->all->unknown += trail == NULL;
	w->group->lag = larger(w->group->lag, lag);
	w->group->lag_s = larger(w->group->lag_s, ms / 1000);
	if (!w->whole) {
		if (trail != NULL)
			keep_worst(w, o, &row);
		return;
	}
	struct rk_str topic = rk_sheet_text(s, o->topic), index = rk_sheet_number(s, o->partition);
	if (w->sum != NULL)
		add_up(w, topic, (double)o->offset, lag);
	if (trail != NULL)
		*rk_sheet_row(s, offset, w->name, topic, index) = row;
}

/* False: the turn is over before the group is. */
static bool
offsets(struct walk *w, const struct coord_group *g)
{
	struct coord_subscribed reads;
	struct rk_node *n;

	coord_subscribed_begin(&reads, g);
	while ((n = rk_map_from(&g->offsets, w->offset)) != NULL && w->sheet->work > 0) {
		w->sheet->work -= OFFSET_WORK;
		w->offset = rk_map_place(n) + 1;
		w->seen += w->whole;
		if (w->whole)
			count_shown(w);
		offset(w, &reads, rk_of(n, struct coord_offset, node));
	}
	if (reads.last != NULL)
		w->sheet->work -= SUBSCRIPTION_WORK + coord_group_size(g);
	coord_subscribed_end(&reads);
	if (n != NULL)
		return false;
	show_worst(w, &w->behind);
	if (w->lost.partition != w->behind.partition || strcmp(w->lost.topic, w->behind.topic) != 0)
		show_worst(w, &w->lost);
	return true;
}

/* The lag of a share group is what the share coordinators and the leaders told after the scrape before. */
static void
shares(struct walk *w, const struct coord_group *g)
{
	struct coord_sharers *k = g->sharers;
	int32_t most = w->group != NULL ? (int32_t)rk_min(SEEN_MAX - w->shared, k->states.ready.count) : 0;

	w->all->share_unknown += k->states.ready.count;
	w->shared += (uint32_t)most;
	w->sheet->work -= most * OFFSET_WORK;
	if (most == 0) {
		coord_sharers_unwatch(k);
		return;
	}
	const struct coord_share_look *l = coord_sharers_watch(k, most);
	for (int32_t i = 0; l != NULL && i < l->parts.count && most > 0; i++) {
		const struct coord_part *p = &l->parts.at[i];
		const struct core_topic *t = core_topic_of(w->core, p->topic);
		if (t == NULL || l->stand[i].lag == -1 || !coord_parts_find(&k->states.ready, p->topic, p->index))
			continue;
		struct rk_str topic = rk_sheet_text(w->sheet, t->name), index = rk_sheet_number(w->sheet, p->index);
		rk_sheet_row(w->sheet, share, w->name, topic, index)->lag = (double)l->stand[i].lag;
		w->all->share_unknown--;
		most--;
	}
}

static void
count(struct walk *w, const struct coord_group *g)
{
	struct rk_groups_row *all = w->all;

	if (coord_ways(g)->classic) {
		all->classic++;
		all->empty += g->state == COORD_GROUP_EMPTY;
		all->preparing += g->state == COORD_GROUP_PREPARING;
		all->completing += g->state == COORD_GROUP_COMPLETING;
		all->stable += g->state == COORD_GROUP_STABLE;
		return;
	}
	const char *is = coord_ways(g)->state(g);
	for (size_t i = 0; i < rk_countof(states); i++)
		if (strcmp(is, states[i].name) == 0) {
			w->state[i]->consumers += g->kind == COORD_GROUP_CONSUMER;
			w->state[i]->streams += g->kind == COORD_GROUP_STREAMS;
			w->state[i]->sharers += g->kind == COORD_GROUP_SHARE;
		}
	w->sheet->work -= coord_group_size(g) / 8; /* its state is its members' */
}

/* w->group stays NULL when it is not shown. */
static void
enter(struct walk *w, const struct coord_group *g)
{
	count(w, g);
	w->offset = 0;
	w->left = g->offsets.count;
	w->all->left_out += w->left;
	w->whole = w->seen + w->left <= ROWS_MAX;
	w->behind.topic[0] = w->lost.topic[0] = '\0';
	if (w->groups < SEEN_MAX && g->name.len <= NAME_MAX_BYTES && rk_sheet_fits(g->name)) {
		double lag = w->left > 0 ? 0 : RK_NONE;
		w->groups++;
		w->name = rk_sheet_text(w->sheet, g->name);
		w->group = rk_sheet_row(w->sheet, group, w->name);
		*w->group = (struct rk_group_row){ coord_group_size(g), (double)g->commits, lag, lag };
	}
	if (g->sharers != NULL)
		shares(w, g);
}

/* False: the turn is over before the shard is. */
static bool
shard(struct walk *w, const struct coord_groups *home)
{
	for (struct rk_node *n; (n = rk_map_from(&home->by_name, w->place)) != NULL; w->place++, w->group = NULL) {
		const struct coord_group *g = rk_of(n, struct coord_group, node);
		if (w->sheet->work-- <= 0)
			return false;
		if (w->group == NULL || rk_map_place(n) != w->place) { /* the one that was under way may be gone */
			w->group = NULL;
			w->place = rk_map_place(n);
			enter(w, g);
		}
		if (w->group != NULL && !offsets(w, g))
			return false;
	}
	return true;
}

static struct walk *
begin(const struct coord_all *all, struct rk_sheet *s)
{
	struct walk *w = rk_arena_get(&s->arena, 1, sizeof *w);

	if (w == NULL)
		return NULL;
	*w = (struct walk){ .sheet = s, .core = all->core, .all = rk_sheet_one(s, groups),
		.sum = rk_sheet_wants(s, RK_ROWS_reading) ? rk_arena_get(&s->arena, SUMS, sizeof *w->sum) : NULL };
	w->all->streams_epochs = (double)all->streams_epochs;
	w->all->share_epochs = (double)all->share_epochs;
	for (size_t i = 0; i < rk_countof(states); i++) {
		w->state[i] = rk_sheet_row(s, state, rk_str_of(states[i].label));
		w->state[i]->consumers = states[i].consumers ? 0 : RK_NONE;
		w->state[i]->sharers = states[i].sharers ? 0 : RK_NONE;
	}
	rk_sheet_open(s, RK_ROWS_group);
	rk_sheet_open(s, RK_ROWS_offset);
	rk_sheet_open(s, RK_ROWS_share);
	return w;
}

bool
coord_group_metrics(const struct coord *coord, struct rk_sheet *s)
{
	const struct coord_all *all = coord_all_of(coord);
	struct walk *w = s->walk = s->walk != NULL ? s->walk : begin(all, s);

	for (struct coord_shard *x; w != NULL && (x = coord_from(coord, w->shard)) != NULL;) {
		int32_t index = coord_shard_partition(x)->index;
		if (index != w->shard) /* the one that was under way is done, or lost */
			w->shard = index, w->place = 0, w->group = NULL;
		w->now_ms = rk_now(all->env);
		if (!shard(w, coord_shard_state(x)))
			return true;
		w->shard++, w->place = 0, w->group = NULL;
	}
	return false;
}
