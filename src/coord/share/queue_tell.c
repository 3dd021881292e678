/* queue_tell.c - what queues say of themselves: their records in flight, their problems, and the lines of /metrics. */
#include "base/formats/metric_text.h"
#include "src/coord/share/queue_in.h"
#include "src/core/problems.h"

bool
coord_queue_flights(struct coord_queues *h, const struct coord_share_key *key, struct rk_arena *a, int64_t *start,
    struct coord_flight **out, int32_t *count)
{
	const struct coord_name *name = coord_name_find(h, key->group);
	const struct coord_queue *q = name == NULL ? NULL : coord_queue_find(h, name, key->topic, key->partition);
	int64_t now_ms = rk_now(h->all->env);

	if (q == NULL || q->phase < COORD_UNSAID)
		return false;
	const struct coord_runs *r = &q->runs;
	*start = r->start;
	*count = 0;
	*out = rk_arena_get(a, (size_t)r->count + 1, sizeof **out);
	for (int32_t i = 0; *out != NULL && i < r->count; i++) {
		const struct coord_run *x = &r->at[i];
		const struct coord_session *s = x->state == COORD_ACQUIRED && x->owner > 0 ? h->numbered[x->owner - 1] : NULL;
		bool timed = x->state == COORD_ACQUIRED || x->state == COORD_DELAYED;
		rk_assert(s == NULL || s->name == name);
		(*out)[(*count)++] = (struct coord_flight){ coord_runs_first(r, i), coord_runs_last(r, i),
			x->state == COORD_DELAYED ? COORD_AVAILABLE : (int8_t)x->state, x->deliveries,
			s == NULL ? RK_STR_NULL : rk_arena_str(a, (struct rk_str){ s->member, s->member_len }),
			timed ? (int32_t)rk_max(coord_run_left_ms(x, now_ms), 0) : -1 };
	}
	return true;
}

/* True if the records have come back from so many deliveries, and are still not given up. */
static bool
has_failed(const struct coord_run *x, int32_t times)
{
	if (x->state == COORD_ACQUIRED)
		return x->deliveries > times;
	return (x->state == COORD_AVAILABLE || x->state == COORD_DELAYED) && x->deliveries >= times;
}

/* Every delivery ends with a write, after which this is called. The record with the most deliveries is named. */
void
coord_queue_report_retries(struct coord_queue *q)
{
	struct core *core = q->home->all->core;
	struct coord_share_conf c = coord_queue_conf(q);
	const struct coord_runs *r = &q->runs;
	uint64_t id = q->node.hash; /* of the group, the topic and the partition */
	struct rk_str who = { (const char *)&id, sizeof id };
	int32_t worst = -1;

	for (int32_t i = 0; q->limit == COORD_UNLIMITED && i < r->count; i++)
		if (has_failed(&r->at[i], c.deliveries) && (worst < 0 || r->at[i].deliveries > r->at[worst].deliveries))
			worst = i;
	if (worst < 0) {
		core_problem_close(core_problem_find(core, CORE_SHARE_RECORD_STUCK, q->name->text, -1, who));
		return;
	}
	struct core_problem *x = core_problem_note(core, CORE_SHARE_RECORD_STUCK, q->name->text, -1, who,
	    (int64_t)CORE_PROBLEM_LASTS_MS + c.lock_ms + c.delay_ms);
	if (x != NULL)
		core_problem_open(core, x, "Share group %.200s can stall in %.250s-%d, because no consumer has accepted or rejected "
		    "the record at offset %" PRId64 " in %d or more deliveries", x->name, q->at->topic->name.at, q->at->index,
		    coord_runs_first(r, worst), r->at[worst].deliveries - (r->at[worst].state == COORD_ACQUIRED));
}

void
coord_queues_metrics(const struct coord_queues *h, struct rk_out *out)
{
	static const char *const type[COORD_ACK_TYPES] = { "gap", "accept", "release", "reject", "renew" };
	static const char *const state[] = { "available", "acquired", "acknowledged", "archiving", "archived", "delayed" };
	const char *acks = "rookery_share_acknowledgements_total", *flight = "rookery_share_records_in_flight";
	uint64_t records[rk_countof(state)] = { 0 }, bytes = 0;

	rk_assert(h->magic == COORD_QUEUES_MAGIC);
	for (struct rk_node *n = rk_map_walk(&h->queues, NULL); n != NULL; n = rk_map_walk(&h->queues, n)) {
		const struct coord_runs *r = &rk_of(n, struct coord_queue, node)->runs;
		bytes += (uint64_t)r->cap * sizeof *r->at;
		for (int32_t i = 0; i < r->count; i++)
			records[r->at[i].state] += (uint64_t)(coord_runs_last(r, i) - coord_runs_first(r, i) + 1);
	}
	const struct {
		const char *name;
		uint64_t value;
	} rows[] = {
		{ "rookery_share_sessions", h->sessions.count },
		{ "rookery_share_session_partitions", h->seats.count },
		{ "rookery_share_sessions_refused_total", h->counts.refused_sessions },
		{ "rookery_share_partitions", h->queues.count },
		{ "rookery_share_in_flight_bytes", bytes },
		{ "rookery_share_deliveries_total", h->counts.delivered },
		{ "rookery_share_lock_timeouts_total", h->counts.timeouts },
		{ "rookery_share_writes_total", h->counts.writes },
		{ "rookery_share_writes_failed_total", h->counts.failed_writes },
		{ "rookery_share_dead_letters_total", h->counts.letters },
		{ "rookery_share_dead_letters_lost_total", h->counts.lost_letters },
	};
	for (size_t i = 0; i < rk_countof(rows); i++)
		rk_out_print(out, "%s%s %" PRIu64 "\n", rk_metric_header(rows[i].name), rows[i].name, rows[i].value);
	rk_out_print(out, "%s", rk_metric_header(acks));
	for (size_t i = 0; i < rk_countof(type); i++)
		rk_out_print(out, "%s{type=\"%s\"} %" PRIu64 "\n", acks, type[i], h->counts.acks[i]);
	rk_out_print(out, "%s", rk_metric_header(flight));
	for (size_t i = 0; i < rk_countof(state); i++)
		rk_out_print(out, "%s{state=\"%s\"} %" PRIu64 "\n", flight, state[i], records[i]);
}
