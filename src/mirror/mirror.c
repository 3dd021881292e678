/* mirror.c - the mirrors that have partitions on this broker, and their configurations. */
#include "base/mem.h"
#include "src/mirror/inside.h"

enum { RELOAD_MS = 5000 };

static void
disconnect(struct mirror *m)
{
	while (!rk_list_empty(&m->fetchers))
		mirror_fetcher_free(rk_of(m->fetchers.next, struct mirror_fetcher, link));
	mirror_check_free(m);
	if (m->source != NULL)
		m->set->transport.source_free(m->source);
	m->source = NULL;
}

static void
load(struct mirror *m)
{
	struct mirror_set *s = m->set;
	uint32_t lanes = (uint32_t)rk_max(1, core_settings(s->core)->mirror_num_replica_fetchers);
	struct conf_mirror conf = { 0 };
	struct meta_view view;
	struct rk_arena arena;

	rk_arena_init(&arena, MIRROR_ARENA_MAX);
	meta_view_begin(core_image(s->core), &view);
	bool valid = meta_mirror_conf(&view, rk_str_of(m->name), &arena, &conf, &m->unusable);
	meta_view_end(&view);
	if (!valid || conf.connection_hash != m->conf.connection_hash || lanes != m->lanes
	    || conf.fetch_max_bytes != m->conf.fetch_max_bytes
	    || conf.sync_log_start_enabled != m->conf.sync_log_start_enabled)
		disconnect(m);
	rk_arena_free(&m->arena);
	m->arena = arena;
	m->conf = conf;
	m->lanes = lanes;
	m->reload_ms = rk_now(s->env) + RELOAD_MS;
	if (valid && m->source == NULL)
		m->source = s->transport.source_new(s->transport.arg, rk_str_of(m->name), &m->conf, &m->arena, &m->unusable);
}

bool
mirror_usable(struct mirror *m)
{
	if (m->source == NULL && rk_now(m->set->env) >= m->reload_ms)
		load(m);
	return m->source != NULL;
}

struct mirror *
mirror_get(struct mirror_set *s, const char *name)
{
	rk_list_each(&s->mirrors, i)
		if (strcmp(rk_of(i, struct mirror, link)->name, name) == 0)
			return rk_of(i, struct mirror, link);
	struct mirror *m = rk_new(struct mirror);
	m->set = s;
	rk_str_copy(m->name, sizeof m->name, rk_str_of(name));
	rk_arena_init(&m->arena, 0);
	rk_list_init(&m->partitions);
	rk_list_init(&m->fetchers);
	rk_list_init(&m->fencing);
	rk_list_add(&s->mirrors, &m->link);
	return m;
}

static void
free_mirror(struct mirror *m)
{
	while (!rk_list_empty(&m->partitions))
		mirror_partition_free(rk_of(m->partitions.next, struct mirror_partition, in_mirror));
	disconnect(m);
	rk_list_del(&m->link);
	rk_map_free(&m->by_source_id);
	rk_arena_free(&m->arena);
	rk_mem_put(m);
}

static void
reload_all(struct rk_timer *timer, int64_t now_ms)
{
	struct mirror_set *s = rk_of(timer, struct mirror_set, reload_timer);

	(void)now_ms;
	if (core_stopping(s->core))
		return;
	rk_list_each_safe(&s->mirrors, i, next) {
		struct mirror *m = rk_of(i, struct mirror, link);
		if (rk_list_empty(&m->partitions))
			free_mirror(m);
		else
			load(m);
	}
}

void
mirror_set_reconfigure(struct mirror_set *s)
{
	if (!rk_list_empty(&s->mirrors))
		rk_timer_set(s->timers, &s->reload_timer, rk_now(s->env));
}

struct mirror_set *
mirror_set_new(struct core *c, const struct mirror_transport *transport)
{
	struct mirror_set *s = rk_new(struct mirror_set);

	s->core = c;
	s->env = core_env(c);
	s->timers = core_timers(c);
	s->transport = *transport;
	s->reload_timer = (struct rk_timer){ .at_ms = INT64_MAX, .fire = reload_all };
	s->raise_timer = (struct rk_timer){ .at_ms = INT64_MAX, .fire = mirror_raise_send };
	rk_list_init(&s->mirrors);
	rk_arena_init(&s->raise_arena, MIRROR_ARENA_MAX);
	core_observe(c, CORE_OBSERVER_MIRROR, &mirror_observer, s);
	core_observe(c, CORE_OBSERVER_PERMITS, &mirror_permit_observer, s);
	return s;
}

void
mirror_set_free(struct mirror_set *s)
{
	core_observe(s->core, CORE_OBSERVER_MIRROR, NULL, NULL);
	core_observe(s->core, CORE_OBSERVER_PERMITS, NULL, NULL);
	while (!rk_list_empty(&s->mirrors))
		free_mirror(rk_of(s->mirrors.next, struct mirror, link));
	mirror_permits_free(s);
	rk_assert(s->fetchers == 0);
	rk_timer_stop(s->timers, &s->reload_timer);
	rk_timer_stop(s->timers, &s->raise_timer);
	rk_arena_free(&s->raise_arena);
	rk_mem_put(s);
}
