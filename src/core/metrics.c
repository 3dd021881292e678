/* metrics.c - the core's rows of a scrape (base/metric.tbl): the broker's, its topics', its partitions'.
 *
 * The walk goes on over several turns, by the topics' places in their map: what is there all the time is seen once.
 * A log that nobody has looked at since the start has no size yet. A scrape looks at a few of those, and leaves the
 * others to the next one, and to retention's first round. */
#include "base/sheet.h"
#include "src/core/replication/follow.h"
#include "src/core/inside.h"
#include "src/core/replication/racks.h"
#include "src/core/upkeep/scrub.h"

enum { LOOKS_MAX = 200, LOOK_WORK = 500, QUARTER_MS = 15 * RK_MINUTE_MS };

struct walk {
	struct rk_broker_row *all;
	struct rk_uncleanable_row *uncleanable[CORE_DIRS_MAX];
	uint64_t place;     /* of the topic that is under way, or behind the last one that was */
	uint32_t index;     /* its next partition */
	struct rk_str name; /* its label; null: it was not begun */
	uint32_t looks;
	int64_t lag;
	bool led, topics, flows; /* which rows are wanted */
};

struct core_counts *
core_counts(struct core *c)
{
	return &c->counts;
}

static void
flows(struct core *c, struct rk_sheet *s, struct rk_str topic, const struct core_counts *n, struct core_flows *f)
{
	const uint64_t bytes[] = { n->bytes_in, n->bytes_out };
	const struct rk_str name[] = { rk_lit("BytesInPerSec"), rk_lit("BytesOutPerSec") };

	for (int i = 0; i < 2; i++)
		if (bytes[i] > 0 || topic.len == 0)
			rk_sheet_row(s, flow, name[i], topic)->rate =
			    rk_rate_look(&f->rate[i], (double)bytes[i], f->since_ms, rk_now(c->env), QUARTER_MS);
}

/* A counter has a line from when it, or the one that it is a part of, has counted. */
static double
counted(uint64_t n, uint64_t of)
{
	return n > 0 || of > 0 ? (double)n : RK_NONE;
}

static void
topic(struct core *c, struct rk_sheet *s, const struct walk *w, struct core_topic *t)
{
	const struct core_counts *n = &t->counts;
	const struct core_partition *first = core_partition(t, 0);

	if (memcmp(n, &(struct core_counts){ 0 }, sizeof *n) != 0)
		*rk_sheet_row(s, traffic, w->name) = (struct rk_traffic_row){ .messages_in = counted(n->messages_in, 0),
			.bytes_in = counted(n->bytes_in, 0), .bytes_out = counted(n->bytes_out, 0),
			.produce_requests = counted(n->produce_requests, 0), .fetch_requests = counted(n->fetch_requests, 0),
			.failed_produce = counted(n->failed_produce, n->produce_requests),
			.failed_fetch = counted(n->failed_fetch, n->fetch_requests),
			.replicated_in = counted(n->replicated_in, 0), .replicated_out = counted(n->replicated_out, 0) };
	if (w->flows)
		flows(c, s, w->name, n, &t->flows);
	if (!w->topics || first == NULL || core_check_leader(first, -1) != RK_OK)
		return;
	struct rk_str count = rk_sheet_number(s, t->partitions), replicas = rk_sheet_number(s, first->replicas);
	const char *policy = !t->rules.compact ? (t->rules.delete_old ? "delete" : "") : t->rules.delete_old ? "compact,delete"
	    : "compact";
	*rk_sheet_row(s, topic, w->name, count, replicas, rk_str_of(policy)) = (struct rk_topic_row){ t->partitions, 1 };
}

/* Below 0: not known. */
static int64_t
size_of(struct core *c, struct rk_sheet *s, struct walk *w, struct core_partition *p)
{
	int64_t bytes = core_bytes_known(p);

	if (bytes >= 0 || core_broken(p) || core_offline(p))
		return bytes;
	if (w->looks < LOOKS_MAX && !c->stopping) {
		w->looks++;
		s->work -= LOOK_WORK;
		return core_bytes(p);
	}
	w->all->unsized++;
	w->all->bytes = RK_NONE;
	return -1;
}

/* Counts the partition if replicas are being added or removed. True if its first replica leads it. */
static bool
read_assignment(const struct core_partition *p, double *reassigning)
{
	struct kp_partition_record r;
	struct meta_view view;
	struct rk_arena arena;

	rk_arena_init(&arena, SIZE_MAX);
	meta_view_begin(core_of(p)->image, &view);
	bool found = meta_partition(&view, p->topic->id, p->index, &arena, &r);
	*reassigning += found && (r.adding_replicas.len > 0 || r.removing_replicas.len > 0);
	bool preferred = found && r.replicas.len > 0 && r.replicas.at[0] == p->leader;
	meta_view_end(&view);
	rk_arena_free(&arena);
	return preferred;
}

static void
partition(struct core *c, struct rk_sheet *s, struct walk *w, struct core_partition *p)
{
	int64_t bytes = size_of(c, s, w, p), least = rk_min(core_min_isr(p), p->replicas);
	bool known = p->log != NULL || !(p->found || core_broken(p)); /* one that was never written is empty */
	double start = !known ? RK_NONE : p->log == NULL ? 0 : (double)st_log_start(p->log);
	struct rk_str index = rk_sheet_number(s, p->index);
	struct rk_broker_row *all = w->all;

	if (known)
		*rk_sheet_row(s, log, w->name, index) = (struct rk_log_row){ .size = bytes < 0 ? RK_NONE : (double)bytes,
			.start = start, .end = p->log == NULL ? 0 : (double)st_log_end(p->log) };
	all->bytes += (double)rk_max(bytes, 0);
	all->offline += core_broken(p);
	all->unreplicated += p->replicas == 1;
	w->uncleanable[p->dir]->partitions += p->uncleanable;
	w->uncleanable[p->dir]->bytes += p->uncleanable ? (double)rk_max(bytes, 0) : 0;
	all->failed_follows += core_broken(p) && !p->leads;
	if (p->follow != NULL && p->follow->source != NULL)
		w->lag = rk_max(w->lag, p->follow->lag);
	if (!p->leads)
		return;
	all->under_replicated += p->isr < p->replicas;
	all->under_min_isr += p->isr < least;
	all->under_min_racks += p->under_min_racks;
	all->at_min_isr += p->isr == least;
	bool preferred = read_assignment(p, &all->reassigning);
	if (!w->led || core_check_leader(p, -1) != RK_OK) /* another may lead it by now */
		return;
	double high = known && !core_end_unknown(p) ? (double)p->high : RK_NONE;
	*rk_sheet_row(s, led, w->name, index) = (struct rk_led_row){ .replicas = p->replicas, .isr = p->isr,
		.lacks = p->isr < p->replicas, .under_min = p->isr < least, .at_min = p->isr == least,
		.preferred = preferred, .high = high, .low = start, .records = high - start };
}

static void
sources(struct core *c, struct rk_broker_row *all)
{
	for (struct core_source *x = core_sources_walk(c, NULL); x != NULL; x = core_sources_walk(c, x)) {
		double rate = rk_rate_look(&x->rate, (double)x->fetches, x->made_ms, rk_now(c->env), RK_MINUTE_MS);
		if (x->count > 0 && (all->sources++ == 0 || rate < all->fetch_rate))
			all->fetch_rate = rate;
	}
}

static void
cleaner(const struct core *c, struct rk_sheet *s)
{
	const struct core_cleaner *k = &c->cleaner;
	bool idle = k->round == NULL && k->timer.at_ms == INT64_MAX;

	*rk_sheet_one(s, cleaner) = (struct rk_cleaner_row){ .dirty = (int)(100 * k->chosen_ratio),
		.since_s = idle ? 0 : (double)(rk_now(c->env) - k->swept_ms) / 1000, .took_s = (double)k->took_ms / 1000,
		.delay_s = (double)k->delay_ms / 1000, .recopied = (int)(100 * k->recopied),
		.buffer = (int)(100 * k->buffer_used) };
}

static struct walk *
begin(struct core *c, struct rk_sheet *s)
{
	struct walk *w = rk_arena_get(&s->arena, 1, sizeof *w);
	struct rk_str id = rk_sheet_number(s, c->node_id);

	rk_assert(c->leaders <= c->partitions);
	if (w == NULL)
		return NULL;
	*w = (struct walk){ .all = rk_sheet_row(s, broker, id), .name = RK_STR_NULL, .led = rk_sheet_wants(s, RK_ROWS_led),
		.topics = rk_sheet_wants(s, RK_ROWS_topic), .flows = rk_sheet_wants(s, RK_ROWS_flow) };
	*w->all = (struct rk_broker_row){ .partitions = c->partitions, .leaders = c->leaders,
		.isr_shrinks = (double)c->isr_shrinks, .isr_expands = (double)c->isr_expands,
		.sessions = c->sessions.count + c->feed_sessions.count, .session_partitions = (double)c->sessions.partitions,
		.evictions = (double)c->sessions.evicted, .dirs_lost = c->dirs_lost, .converted = (double)c->converted,
		.lease_expired = c->lease.expired, .suspended = c->lease.suspended };
	w->all->committed_truncations = (double)c->committed_truncations;
	w->all->set_aside_bytes = (double)c->set_aside_bytes;
	struct core_scrub_counts scrub = core_scrub_counts(c);
	w->all->scrub_bytes = (double)scrub.bytes;
	w->all->scrub_passes = (double)scrub.passes;
	w->all->scrub_found = (double)scrub.damaged;
	w->all->scrub_repaired = (double)scrub.repaired;
	w->all->scrub_damaged = scrub.unrepaired;
	sources(c, w->all);
	cleaner(c, s);
	for (uint32_t d = 0; d < c->dirs; d++) {
		struct rk_str path = rk_sheet_text(s, rk_str_of(st_dir_path(c->dir[d])));
		w->uncleanable[d] = rk_sheet_row(s, uncleanable, path);
	}
	if (w->flows)
		flows(c, s, rk_lit(""), &c->counts, &c->flows);
	rk_sheet_open(s, RK_ROWS_traffic);
	rk_sheet_open(s, RK_ROWS_log);
	return w;
}

bool
core_metrics(struct core *c, struct rk_sheet *s)
{
	struct walk *w = s->walk = s->walk != NULL ? s->walk : begin(c, s);

	rk_assert(c->magic == CORE_MAGIC);
	if (w == NULL)
		return false;
	for (struct rk_node *n; c->loaded && (n = rk_map_from(&c->by_name, w->place)) != NULL; s->work--) {
		struct core_topic *t = rk_of(n, struct core_topic, by_name);
		if (s->work <= 0)
			return true;
		if (w->name.len < 0 || rk_map_place(n) != w->place) { /* the one that was under way may be gone */
			w->place = rk_map_place(n);
			w->index = 0;
			w->name = rk_sheet_text(s, t->name);
			topic(c, s, w, t);
		}
		for (; w->index < t->partitions && s->work > 0; w->index++, s->work--)
			if (t->partition[w->index] != NULL)
				partition(c, s, w, t->partition[w->index]);
		if (w->index >= t->partitions) {
			w->place++;
			w->name = RK_STR_NULL;
		}
	}
	rk_sheet_row(s, behind, rk_lit(""))->records = (double)w->lag;
	if (s->names & RK_CONFLUENT) /* the same name, with a label */
		rk_sheet_row(s, behind, rk_lit("Replica"))->records = (double)w->lag;
	return false;
}
