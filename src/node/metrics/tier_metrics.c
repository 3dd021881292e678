/* tier_metrics.c - the rows of tiered storage in a scrape. Without an object store there are none. */
#include "base/sheet.h"
#include "src/node/inside.h"
#include "src/node/metrics/metrics.h"
#include "src/tier/status.h"
#include "storage/tiered/tiered.h"

enum { OPEN_WORK = 500, STATUS_WORK = 5, SAME_AS_TOTAL = -2 };

/* Topics can come and go between the steps, so the walk remembers a place in their map rather than a pointer. */
struct walk {
	struct rk_tier_row *broker;
	struct rk_tier_topic_row *topic; /* NULL: the current topic has no row yet */
	struct rk_str label;
	uint64_t place;
	uint32_t index; /* the next partition */
};

static struct walk *
begin(const struct tier *tier, struct rk_sheet *s)
{
	static const char *const activity[TIER_ACTIVITIES] = { "copy", "fetch", "delete", "rebuild" };
	struct walk *w = rk_arena_get(&s->arena, 1, sizeof *w);
	struct tier_stats t = tier_stats(tier);

	if (w == NULL)
		return NULL;
	w->broker = rk_sheet_one(s, tier);
	*w->broker = (struct rk_tier_row){ .loaded = t.loaded, .other_owner = t.owner == TIER_OWNER_OTHER,
		.problem = t.problem != NULL, .segments = t.segments, .copies = t.copies, .downloads = t.downloads,
		.waiting = t.waiting_partitions, .cache_bytes = (double)t.cache_bytes, .downloaded = (double)t.downloaded_bytes };
	for (enum rk_object_cause i = RK_OBJECT_OK + 1; i < RK_OBJECT_CAUSES; i++)
		rk_sheet_row(s, tier_failure, rk_str_of(rk_object_cause_name(i)))->count = (double)t.failures[i];
	for (enum tier_activity i = 0; i < TIER_ACTIVITIES; i++)
		*rk_sheet_row(s, tier_activity, rk_str_of(activity[i])) = (struct rk_tier_activity_row){
			.requests = (double)t.counts[i].requests, .errors = (double)t.counts[i].errors,
			.bytes = (double)t.counts[i].bytes };
	rk_sheet_open(s, RK_ROWS_tier_topic);
	return w;
}

static void
add_counts(struct rk_tier_topic_row *row, const struct tier_counts *c)
{
	row->copy_bytes += (double)c[TIER_COPY].bytes;
	row->copy_requests += (double)c[TIER_COPY].requests;
	row->copy_errors += (double)c[TIER_COPY].errors;
	row->fetch_bytes += (double)c[TIER_FETCH].bytes;
	row->fetch_requests += (double)c[TIER_FETCH].requests;
	row->fetch_errors += (double)c[TIER_FETCH].errors;
	row->delete_requests += (double)c[TIER_DELETE].requests;
	row->delete_errors += (double)c[TIER_DELETE].errors;
	row->rebuild_requests += (double)c[TIER_REBUILD].requests;
	row->rebuild_errors += (double)c[TIER_REBUILD].errors;
}

static double
percent(int64_t bytes, int64_t limit)
{
	return limit <= 0 ? RK_NONE : (double)(bytes * 100 / limit);
}

static void
add_leader(struct rk_sheet *s, struct walk *w, struct core_partition *p, const struct tier_status *t)
{
	const struct conf_topic *c = p->topic->conf;
	int64_t local_limit = c->local_retention_bytes == SAME_AS_TOTAL ? c->retention_bytes : c->local_retention_bytes;
	bool copies_at_once = !c->remote_log_copy_disable && (c->remote_copy_lag_ms == 0 || c->remote_copy_lag_bytes == 0);
	double unknown = t->loaded ? 0 : RK_NONE; /* a partial sum would mislead */

	w->topic->bytes += unknown + (double)t->remote_bytes;
	w->topic->segments += unknown + t->remote_segments;
	w->topic->copy_lag_bytes += unknown + (double)t->copy_lag_bytes;
	w->topic->copy_lag_segments += unknown + t->copy_lag_segments;
	w->topic->delete_lag_bytes += unknown + (double)t->delete_lag_bytes;
	w->topic->delete_lag_segments += unknown + t->delete_lag_segments;
	if (t->loaded && copies_at_once && t->copy_lag_segments > w->broker->backlog)
		w->broker->backlog = t->copy_lag_segments;
	if (local_limit > 0 || c->retention_bytes > 0)
		*rk_sheet_row(s, tier_partition, w->label, rk_sheet_number(s, p->index)) = (struct rk_tier_partition_row){
			.total = unknown + percent(t->remote_bytes + t->copy_lag_bytes + t->active_bytes, c->retention_bytes),
			.local = percent(t->local_bytes, local_limit) };
}

static void
add_partition(struct rk_sheet *s, struct walk *w, struct core_partition *p)
{
	struct tier_status status;

	s->work -= p->found || (p->log != NULL && st_log_bytes_known(p->log) < 0) ? OPEN_WORK : STATUS_WORK;
	if (!tier_status(p, &status))
		return;
	if (w->topic == NULL) {
		w->label = rk_sheet_text(s, p->topic->name);
		w->topic = rk_sheet_row(s, tier_topic, w->label);
	}
	add_counts(w->topic, status.counts);
	if (core_check_leader(p, -1) == RK_OK)
		add_leader(s, w, p, &status);
}

bool
node_tier_metrics(struct node *n, struct rk_sheet *s)
{
	if (s->walk == NULL && n->shared.tier != NULL)
		s->walk = begin(n->shared.tier, s);
	struct walk *w = s->walk;
	if (w == NULL)
		return false;
	for (; s->work > 0; s->work--) {
		uint64_t next = w->place;
		struct core_topic *t = core_topic_from(n->core, &next);
		if (t == NULL)
			return false;
		if (w->place != next - 1) /* a new topic, or the unfinished one was deleted */
			*w = (struct walk){ .broker = w->broker, .place = next - 1 };
		for (; t->rules.tiered && w->index < t->partitions; w->index++, s->work--) {
			if (s->work <= 0)
				return true;
			if (t->partition[w->index] != NULL)
				add_partition(s, w, t->partition[w->index]);
		}
		*w = (struct walk){ .broker = w->broker, .place = next };
	}
	return true;
}
