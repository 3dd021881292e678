/* regex_topics.c - matches a regular expression against all topics without holding the event loop.
 *
 * Most expressions are matched at once. One that takes too long becomes a job, which a timer advances in slices.
 * The job keeps a verdict for each name, and a later heartbeat gets the result. Kafka, too, resolves expressions
 * between heartbeats. Groups with the same expression share its job, which counts for the first group's tenant. */
#include "base/mem.h"
#include "base/say.h"
#include "base/set.h"
#include "base/state/ledger.h"
#include "src/coord/inside.h"
#include "src/coord/consumer/regex.h"
#include "src/coord/group/group.h"

enum {
	AT_ONCE_NS = 15000000, AT_ONCE_NAMES = 8, /* so many names are matched at once, whatever the clock says */
	PAUSE_MS = 5, TENANT_PAUSE_MS = 15, KEEP_MS = 60000, JOBS_MAX = 16,
	UNCLAIMED_MS = 15000, /* a result that no heartbeat has asked for in this time makes room for another job */
};

struct job {
	struct rk_list link;
	struct rk_charge charge;
	struct rk_arena arena;
	struct rk_str text;
	struct coord_regex *regex;
	struct rk_set verdicts; /* by name; value: enum coord_regex_verdict */
	struct rk_str *pending; /* names without a verdict, from next on */
	uint32_t next, count;
	int64_t advanced_ms;    /* its last slice */
	bool delivered;         /* a group has got the result, so another job may take its place */
};

struct coord_regex_jobs {
	struct coord_all *all;
	struct rk_list list;
	uint32_t count;
	struct rk_timer timer;
	uint64_t waiting[256]; /* hashes of slow expressions that found no room; they are not tried at once again */
	struct rk_say_limit full;
};

static void
drop(struct coord_regex_jobs *jobs, struct job *j)
{
	rk_assert(jobs->count > 0);
	jobs->count--;
	rk_list_del(&j->link);
	rk_charge_close(&j->charge);
	coord_regex_free(j->regex);
	rk_arena_free(&j->arena);
	rk_mem_put(j);
}

static void
advance(struct job *j, struct rk_env *env)
{
	int64_t until_ns = rk_now_ns(env) + COORD_REGEX_SLICE_NS;

	rk_assert(j->next < j->count);
	do {
		struct rk_str name = j->pending[j->next++];
		rk_set_add(&j->verdicts, name, 0)->value = coord_regex_match(j->regex, name);
	} while (j->next < j->count && rk_now_ns(env) < until_ns);
	j->advanced_ms = rk_now(env);
}

/* One job gets a slice and goes to the end of the list. */
static void
fire(struct rk_timer *timer, int64_t now_ms)
{
	struct coord_regex_jobs *jobs = rk_of(timer, struct coord_regex_jobs, timer);
	struct job *busy = NULL;

	rk_list_each_safe(&jobs->list, l, next) {
		struct job *j = rk_of(l, struct job, link);
		if (j->arena.over || (j->next == j->count && j->advanced_ms + KEEP_MS <= now_ms))
			drop(jobs, j);
		else if (j->next < j->count && busy == NULL)
			busy = j;
	}
	if (busy != NULL) {
		advance(busy, jobs->all->env);
		rk_list_del(&busy->link);
		rk_list_add(&jobs->list, &busy->link);
	}
	int64_t pause_ms = busy != NULL && busy->charge.account != NULL ? TENANT_PAUSE_MS : PAUSE_MS;
	if (jobs->count > 0) /* the slice itself has taken part of this time */
		rk_timer_set(jobs->all->timers, timer, now_ms + (busy != NULL ? COORD_REGEX_SLICE_NS / 1000000 + pause_ms : KEEP_MS));
}

static struct job *
find(const struct coord_regex_jobs *jobs, struct rk_str text)
{
	if (jobs == NULL)
		return NULL;
	rk_list_each(&jobs->list, l)
		if (rk_str_eq(rk_of(l, struct job, link)->text, text))
			return rk_of(l, struct job, link);
	return NULL;
}

static uint64_t *
waiting_slot(struct coord_regex_jobs *jobs, struct rk_str text)
{
	return &jobs->waiting[rk_str_hash(text, 0) % rk_countof(jobs->waiting)];
}

static bool
has_share(const struct coord_regex_jobs *jobs, struct rk_str group)
{
	return rk_ledger_has_slot(jobs->all->env->ledger, RK_STATE_REGEX_JOBS, group, JOBS_MAX);
}

static bool
is_of_tenant(const struct job *j, struct rk_str group)
{
	struct rk_str prefix = rk_charge_name(&j->charge);

	return prefix.len > 0 && rk_str_has_prefix(group, prefix);
}

static bool
make_room(struct coord_regex_jobs *jobs, struct rk_str group, struct rk_str text)
{
	int64_t now_ms = rk_now(jobs->all->env);

	rk_list_each_safe(&jobs->list, l, next) {
		struct job *j = rk_of(l, struct job, link);
		bool spent = j->next == j->count && (j->delivered || j->advanced_ms + UNCLAIMED_MS <= now_ms);
		if (spent && (has_share(jobs, group) ? jobs->count == JOBS_MAX : is_of_tenant(j, group)))
			drop(jobs, j);
	}
	bool room = jobs->count < JOBS_MAX && has_share(jobs, group);
	*waiting_slot(jobs, text) = room ? 0 : rk_str_hash(text, 0);
	if (room)
		return true;
	rk_ledger_count_overflow(jobs->all->env->ledger, RK_STATE_REGEX_JOBS);
	rk_say_limited(&jobs->full, now_ms, RK_WARN, "The subscription to the regular expression %.*s is delayed: %s%d slow "
	    "expressions are already being evaluated. If this persists, simplify the consumers' expressions.",
	    (int)rk_min(text.len, 200), text.at, jobs->count < JOBS_MAX ? "as many as its tenant may have of " : "", JOBS_MAX);
	return false;
}

/* NULL: there is no room now. */
static struct job *
add_job(struct coord_all *all, struct rk_str group, struct rk_str text)
{
	struct coord_regex_jobs *jobs = all->regex_jobs;

	if (jobs == NULL) {
		jobs = all->regex_jobs = rk_new(struct coord_regex_jobs);
		*jobs = (struct coord_regex_jobs){ .all = all,
			.timer = { .at_ms = INT64_MAX, .fire = fire, .work = RK_WORK_NODE } };
		rk_list_init(&jobs->list);
	}
	if (!make_room(jobs, group, text))
		return NULL;
	struct job *j = rk_new(struct job);
	rk_arena_init(&j->arena, (size_t)core_topics_count(all->core) * 1024 + (1 << 20));
	j->text = rk_arena_str(&j->arena, text);
	j->verdicts = rk_set_make(&j->arena, core_topics_count(all->core));
	if (j->arena.over || (j->regex = coord_regex_new(j->text)) == NULL) {
		rk_arena_free(&j->arena);
		rk_mem_put(j);
		return NULL;
	}
	rk_list_add(&jobs->list, &j->link);
	rk_charge_open_for(&j->charge, all->env->ledger, RK_STATE_REGEX_JOBS, group);
	rk_charge_add(&j->charge, 0, 1);
	jobs->count++;
	return j;
}

/* Gives the job the topics for which it has no verdict. If its arena runs over, the timer drops it. */
static void
enqueue(struct coord_all *all, struct job *j)
{
	j->next = j->count = 0;
	j->delivered = false;
	j->pending = rk_arena_get(&j->arena, core_topics_count(all->core), sizeof *j->pending);
	for (struct core_topic *t = core_topics_walk(all->core, NULL); t != NULL && !j->arena.over;
	     t = core_topics_walk(all->core, t))
		if (rk_set_find(&j->verdicts, t->name, 0) == NULL)
			j->pending[j->count++] = rk_arena_str(&j->arena, t->name);
	rk_timer_set(all->timers, &all->regex_jobs->timer, rk_now(all->env) + PAUSE_MS);
}

/* Uses the verdicts of the job, which may be NULL, and matches the other names. */
static int32_t
collect(struct coord_all *all, struct coord_regex *r, const struct job *j, struct coord_group_asker *asker,
    struct rk_str *topic)
{
	int64_t spent_ns = 0;
	int32_t n = 0, tried = 0;

	for (struct core_topic *t = core_topics_walk(all->core, NULL); t != NULL; t = core_topics_walk(all->core, t)) {
		const struct rk_set_entry *known = j == NULL ? NULL : rk_set_find(&j->verdicts, t->name, 0);
		if (known == NULL && tried++ >= AT_ONCE_NAMES && spent_ns > AT_ONCE_NS)
			return COORD_REGEX_LATER;
		int64_t before_ns = known == NULL ? rk_now_ns(all->env) : 0;
		enum coord_regex_verdict v = known == NULL ? coord_regex_match(r, t->name) : (enum coord_regex_verdict)known->value;
		spent_ns += known == NULL ? rk_now_ns(all->env) - before_ns : 0;
		if (v == COORD_REGEX_NO || (asker != NULL && asker->sees != NULL && !asker->sees(asker, t->name)))
			continue;
		if (v == COORD_REGEX_UNDECIDED)
			return COORD_REGEX_TOO_COMPLEX;
		topic[n++] = t->name;
	}
	return n;
}

static int
by_text(const void *a, const void *b)
{
	return rk_str_cmp(*(const struct rk_str *)a, *(const struct rk_str *)b);
}

int32_t
coord_regex_topics(struct core *core, struct rk_str group, struct coord_group_asker *asker, struct rk_str text,
    struct rk_arena *a, struct rk_str **topic)
{
	struct coord_all *all = coord_all(core);
	struct job *j = find(all->regex_jobs, text);

	*topic = NULL;
	if (j != NULL && (j->next < j->count || j->arena.over))
		return COORD_REGEX_LATER;
	int32_t n = COORD_REGEX_LATER;
	if (j != NULL || all->regex_jobs == NULL || *waiting_slot(all->regex_jobs, text) != rk_str_hash(text, 0)) {
		*topic = rk_arena_get(a, (size_t)core_topics_count(core) + 1, sizeof **topic);
		struct coord_regex *r = *topic == NULL ? NULL : coord_regex_new(text);
		if (r == NULL)
			return COORD_REGEX_LATER;
		n = collect(all, r, j, asker, *topic);
		coord_regex_free(r);
	}
	if (j != NULL)
		j->delivered = true;
	if (n == COORD_REGEX_LATER && (j != NULL || (j = add_job(all, group, text)) != NULL))
		enqueue(all, j);
	if (n > 1)
		qsort(*topic, (size_t)n, sizeof **topic, by_text);
	return n;
}

uint32_t
coord_regex_job_count(struct core *core)
{
	const struct coord_all *all = coord_all(core);

	return all->regex_jobs == NULL ? 0 : all->regex_jobs->count;
}

void
coord_regex_jobs_free(struct coord_all *all)
{
	struct coord_regex_jobs *jobs = all->regex_jobs;

	if (jobs == NULL)
		return;
	while (jobs->count > 0)
		drop(jobs, rk_of(jobs->list.next, struct job, link));
	rk_timer_stop(all->timers, &jobs->timer);
	rk_mem_put(jobs);
	all->regex_jobs = NULL;
}
