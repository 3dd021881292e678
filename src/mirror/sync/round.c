/* round.c - runs the steps of one round. */
#include "src/mirror/sync/round.h"
#include "base/mem.h"

enum { MEMORY_MAX = 256 << 20, CONNECT_MS = 10000 };
enum { NOTHING, SOURCE };
enum {
	CHECK = 1 << KP_SYNC_CHECK,
	PLAN = 1 << KP_SYNC_PLAN,
	RUN = 1 << KP_SYNC_RUN | 1 << KP_SYNC_FAIL_BACK,
	CUTOVER = 1 << KP_SYNC_CUTOVER,
	TOPICS = RUN | CUTOVER | 1 << SYNC_PERIODIC_TOPICS,
	OFFSETS = RUN | CUTOVER | 1 << SYNC_PERIODIC_OFFSETS,
	ALL = CHECK | PLAN | TOPICS | OFFSETS,
};

static const struct step {
	void (*run)(struct sync_round *);
	enum sync_phase phase;
	int needs, modes;
} steps[] = {
#define STEP(name, phase, needs, modes) { mirror_sync_##name, SYNC_##phase, needs, modes },
#include "src/mirror/sync/steps.tbl"
#undef STEP
};

enum { FILTERS = 8 };
struct filter {
	const char *name;
	struct sync_patterns *patterns;
	struct rk_str list;
};

static struct filter
filter(struct sync_round *r, int i)
{
	const struct filter all[FILTERS] = {
		{ "topics.started", &r->started, r->conf->topics_started },
		{ "topics.include", &r->include, r->conf->topics_include },
		{ "topics.exclude", &r->exclude, r->conf->topics_exclude },
		{ "topic.properties.exclude", &r->config_exclude, r->conf->topic_properties_exclude },
		{ "groups.include", &r->group_include, r->conf->groups_include },
		{ "groups.exclude", &r->group_exclude, r->conf->groups_exclude },
		{ "--topics", &r->asked, rk_lit("") },
		{ "--exclude", &r->asked_exclude, rk_lit("") },
	};

	return all[i];
}

void
mirror_sync_round_start(struct sync_mirror *m, int mode, struct sync_waiter *w)
{
	struct sync_round *r = rk_new(struct sync_round);

	rk_assert(m->round == NULL);
	m->round = r;
	*r = (struct sync_round){ .node = m->node, .mirror = m, .conf = &m->conf, .waiter = w, .mode = mode,
		.cluster_id = RK_STR_NULL, .connect_ms = rk_min(m->conf.request_timeout_ms, CONNECT_MS) };
	rk_arena_init(&r->arena, (size_t)rk_budget_headroom(&m->node->env->budget, MEMORY_MAX));
	r->arena.budget = &m->node->env->budget;
	r->arena.exempt = m->ticket != 0;
	rk_list_init(&r->spills);
	rk_list_init(&r->requests);
	r->topic_names = rk_set_make(&r->arena, 4096);
	r->group_names = rk_set_make(&r->arena, 1024);
	r->users = rk_set_make(&r->arena, 0);
	for (int i = 0; i < FILTERS; i++) {
		struct filter f = filter(r, i);
		mirror_sync_patterns_init(f.patterns, &r->arena, f.list);
	}
	if (w == NULL)
		return;
	const struct kp_sync_mirror_req *q = w->call.req;
	r->connect_ms = rk_min(r->connect_ms, rk_max(q->timeout_ms / 3, 1000));
	SYNC_EACH(pattern, q->patterns)
		mirror_sync_patterns_add(&r->asked, mirror_sync_copy(r, *pattern));
	SYNC_EACH(pattern, q->exclude)
		mirror_sync_patterns_add(&r->asked_exclude, mirror_sync_copy(r, *pattern));
}

/* A round must not act on partial data, or on an exclusion that could not be evaluated. */
static bool
must_abort(struct sync_round *r)
{
	for (int i = 0; i < FILTERS; i++) {
		struct filter f = filter(r, i);
		if (f.patterns->error.len > 0)
			r->aborted = mirror_sync_print(r, "The sync fails until %s is corrected, but records are still copied: %.*s", f.name,
			    SYNC_TEXT(f.patterns->error));
	}
	r->unsettled |= r->arena.refused;
	if (r->arena.refused)
		r->aborted = rk_lit("The broker's memory budget is exhausted. The mirror keeps trying. If this repeats, raise "
		    "queued.max.request.bytes.");
	else if (r->arena.over)
		r->aborted = mirror_sync_print(r, "The source's topics, offsets and ACLs need more than %d MiB. Divide the topics "
		    "and groups among several mirrors.", (int)(r->arena.limit >> 20));
	if (r->aborted.len == 0)
		return false;
	mirror_sync_problem(r, KP_PROBLEM_TOPIC, rk_str_of(r->mirror->name), "%s", r->aborted.at);
	r->incomplete[SYNC_METADATA] = r->incomplete[SYNC_OFFSETS] = true;
	return true;
}

bool
mirror_sync_round_advance(struct sync_round *r)
{
	while (rk_list_empty(&r->requests)) {
		if (must_abort(r) || r->step == rk_countof(steps))
			return true;
		const struct step *s = &steps[r->step];
		r->again = false;
		r->delay_ms = 0;
		if ((s->modes & 1 << r->mode) != 0 && (s->needs == NOTHING || r->connected)) {
			r->phase = s->phase;
			meta_view_begin(r->node->image, &r->view);
			s->run(r);
			meta_view_end(&r->view);
			if (must_abort(r))
				return true;
			mirror_sync_flush(r);
		}
		r->pass = r->again ? r->pass + 1 : 0;
		r->step += !r->again;
		if (r->delay_ms > 0) {
			mirror_sync_wake(r->mirror, r->delay_ms);
			break;
		}
	}
	return false;
}

void
mirror_sync_round_free(struct sync_mirror *m)
{
	struct sync_round *r = m->round;

	if (r == NULL)
		return;
	m->memory_refused = r->arena.refused;
	m->ticket = 0;
	mirror_sync_cancel(r);
	for (int i = 0; i < FILTERS; i++)
		mirror_sync_patterns_free(filter(r, i).patterns);
	for (int i = 0; i < SYNC_PHASES; i++)
		mirror_sync_report_free(r->report[i]);
	rk_list_each_safe(&r->spills, spill, next)
		rk_mem_put(spill);
	rk_arena_free(&r->arena);
	rk_mem_put(r);
	m->round = NULL;
}
