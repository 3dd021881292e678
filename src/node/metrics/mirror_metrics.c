/* mirror_metrics.c - the mirroring rows of a scrape: the partitions that this broker leads, their sums
 * for each mirror, and the mirrors that it coordinates. Without mirrors there are no rows, and no topic is visited. */
#include "base/set.h"
#include "base/sheet.h"
#include "src/meta/mirror.h"
#include "src/mirror/status.h"
#include "src/mirror/sync/sync.h"
#include "src/node/inside.h"
#include "src/node/metrics/metrics.h"

enum { OPEN_WORK = 500 };

struct sums {
	struct rk_str label;
	struct rk_mirror_row *lag;
	struct rk_mirror_state_row *state[MIRROR_STATES];
	struct rk_mirror_problem_row *problem[MIRROR_PROBLEMS];
};

/* Topics can come and go between the steps, so the walk remembers a place in their map rather than a pointer. */
struct walk {
	struct rk_set names; /* of the mirrors; the index leads to the sums */
	struct sums *sums;
	uint64_t place;      /* of the current topic, or before it */
	uint32_t index;      /* its next partition */
};

static double
known(int64_t value)
{
	return value < 0 ? RK_NONE : (double)value;
}

static void
add_mirror(struct rk_sheet *s, struct rk_str name, struct sums *sums)
{
	sums->label = rk_sheet_text(s, name);
	sums->lag = rk_sheet_row(s, mirror, sums->label);
	for (enum mirror_state i = 0; i < MIRROR_STATES; i++)
		sums->state[i] = rk_sheet_row(s, mirror_state, sums->label, rk_str_of(mirror_state_name(i)));
	for (enum mirror_problem i = MIRROR_NO_PROBLEM + 1; i < MIRROR_PROBLEMS; i++)
		sums->problem[i] = rk_sheet_row(s, mirror_problem, sums->label, rk_str_of(mirror_problem_name(i)));
}

static void
add_syncs(const struct node *n, struct rk_sheet *s)
{
	struct mirror_sync_status status;

	for (uint32_t i = 0; mirror_sync_status(n->sync, i, &status); i++) {
		struct rk_str label = rk_sheet_text(s, rk_str_of(status.mirror));
		*rk_sheet_row(s, mirror_sync, label) = (struct rk_mirror_sync_row){
			.topics_age = known(status.topics_age_ms) / 1000, .offsets_age = known(status.offsets_age_ms) / 1000,
			.groups = status.groups_synced, .problems = status.problems };
	}
}

/* NULL: there is no mirror, or no memory. */
static struct walk *
begin(struct node *n, const struct meta_view *view, struct rk_sheet *s)
{
	char name[CONF_MIRROR_NAME_MAX + 1] = "";
	uint32_t count = 0;

	while (meta_mirror_next(view, name))
		count++;
	struct walk *w = count == 0 ? NULL : rk_arena_get(&s->arena, 1, sizeof *w);
	if (w == NULL)
		return NULL;
	w->names = rk_set_make(&s->arena, count);
	w->sums = rk_arena_get(&s->arena, count, sizeof *w->sums);
	name[0] = '\0';
	for (uint32_t i = 0; !s->arena.over && meta_mirror_next(view, name); i++) {
		rk_set_add(&w->names, rk_arena_str(&s->arena, rk_str_of(name)), 0);
		add_mirror(s, rk_str_of(name), &w->sums[i]);
	}
	add_syncs(n, s);
	return s->arena.over ? NULL : w;
}

/* mirror_status opens a log that has not been used since the start. A stopped topic's log can stay closed. */
static struct mirror_status
status_of(struct rk_sheet *s, struct core_partition *p)
{
	struct mirror_status status = { .state = MIRROR_STOPPED };

	if (p->found && p->topic->mirror->state == META_MIRROR_STOPPED)
		return status;
	s->work -= p->found ? OPEN_WORK : 0;
	mirror_status(p, &status);
	return status;
}

static void
add_partition(struct rk_sheet *s, const struct sums *sums, struct rk_str topic, struct core_partition *p)
{
	struct rk_str index = rk_sheet_number(s, p->index);
	struct mirror_status status = status_of(s, p);

	sums->state[status.state]->partitions++;
	if (status.problem != MIRROR_NO_PROBLEM)
		sums->problem[status.problem]->partitions++;
	rk_sheet_row(s, mirror_partition_state, sums->label, topic, index, rk_str_of(mirror_state_name(status.state)),
	    rk_str_of(mirror_problem_name(status.problem)))->is = 1;
	if (status.state == MIRROR_STOPPING || status.state == MIRROR_STOPPED)
		return;
	struct rk_mirror_partition_row row = { .lag = known(status.lag), .lag_seconds = known(status.lag_ms) / 1000,
		.bytes = (double)status.bytes, .skipped = (double)status.skipped };
	*rk_sheet_row(s, mirror_partition, sums->label, topic, index) = row;
	if (status.state == MIRROR_PAUSED)
		return;
	sums->lag->lag += (double)rk_max(status.lag, 0);
	sums->lag->lag_unknown += status.lag < 0;
	if (row.lag_seconds > sums->lag->lag_seconds)
		sums->lag->lag_seconds = row.lag_seconds;
}

/* False: the step ended before the topic's last partition. */
static bool
add_topic(struct rk_sheet *s, struct walk *w, struct core_topic *t)
{
	const struct rk_set_entry *found = t->mirror == NULL ? NULL : rk_set_find(&w->names, rk_str_of(t->mirror->mirror), 0);

	if (found == NULL)
		return true;
	struct rk_str label = rk_sheet_text(s, t->name);
	for (; w->index < t->partitions && s->work > 0; w->index++, s->work--) {
		struct core_partition *p = t->partition[w->index];
		if (p != NULL && core_check_leader(p, -1) == RK_OK)
			add_partition(s, &w->sums[found->index], label, p);
	}
	return w->index >= t->partitions;
}

bool
node_mirror_metrics(struct node *n, struct rk_sheet *s)
{
	if (s->walk == NULL && n->conf->is_broker) {
		struct meta_view view;
		meta_view_begin(n->image, &view);
		s->walk = begin(n, &view, s);
		meta_view_end(&view);
	}
	struct walk *w = s->walk;
	if (w == NULL)
		return false;
	for (;; s->work--) {
		uint64_t next = w->place;
		struct core_topic *t = core_topic_from(n->core, &next);
		if (t == NULL)
			return false;
		if (w->place != next - 1) /* a new topic, or the unfinished one was deleted */
			w->index = 0;
		w->place = next - 1;
		if (s->work <= 0 || !add_topic(s, w, t))
			return true;
		w->place = next;
		w->index = 0;
	}
}
