/* group_conf.c - what groups have configured for themselves (resource type 32), as far as their coordinator acts on
 * it. */
#include "base/mem.h"
#include "src/config/config.h"
#include "src/coord/consumer/group_consumer.h"
#include "src/coord/streams/group_streams.h"

enum { GROUP_CONFIGS = 32, ARENA_MAX = 1 << 20 };

struct own { /* of one group */
	struct rk_node node;
	struct rk_str group;
	struct coord_group_times times;
	struct coord_streams_conf streams;
	struct coord_share_conf share; /* dead is its own allocation */
	struct rk_str tags; /* streams.rack.aware.assignment.tags, its own allocation; null: the broker's */
};

static struct own *
own_of(const struct coord_all *c, struct rk_str group)
{
	for (struct rk_node *n = rk_map_first(&c->group_confs, rk_hash(group.at, (size_t)rk_max(group.len, 0), 13)); n != NULL;
	     n = rk_map_next(n))
		if (rk_str_eq(rk_of(n, struct own, node)->group, group))
			return rk_of(n, struct own, node);
	return NULL;
}

static void
drop(struct coord_all *c, struct own *o)
{
	rk_map_del(&c->group_confs, &o->node);
	rk_mem_put((char *)(uintptr_t)o->group.at);
	coord_group_set(&o->tags, RK_STR_NULL);
	coord_group_set(&o->share.dead, RK_STR_NULL);
	rk_mem_put(o);
}

struct coord_group_times
coord_group_times(const struct coord_all *c, struct rk_str group)
{
	const struct own *o = c->group_confs.count == 0 ? NULL : own_of(c, group);

	return o != NULL ? o->times
	    : (struct coord_group_times){ c->conf->group_consumer_session_timeout_ms,
		c->conf->group_consumer_heartbeat_interval_ms, c->conf->group_consumer_assignment_interval_ms };
}

struct coord_streams_conf
coord_streams_conf(const struct coord_group *g)
{
	const struct conf *c = g->home->all->conf;
	const struct own *o = own_of(g->home->all, g->name);

	rk_assert(g->streams != NULL);
	return o != NULL ? o->streams
	    : (struct coord_streams_conf){ c->group_streams_session_timeout_ms, c->group_streams_heartbeat_interval_ms,
		c->group_streams_assignment_interval_ms, c->group_streams_initial_rebalance_delay_ms,
		c->group_streams_task_offset_interval_ms, c->group_streams_num_standby_replicas,
		c->group_streams_acceptable_recovery_lag };
}

struct coord_share_conf
coord_share_conf(const struct coord_all *all, struct rk_str group)
{
	const struct conf *c = all->conf;
	const struct own *o = all->group_confs.count == 0 ? NULL : own_of(all, group);

	rk_assert(o == NULL || o->share.dead.len >= 0);
	return o != NULL ? o->share
	    : (struct coord_share_conf){ .session_ms = c->group_share_session_timeout_ms,
		.heartbeat_ms = c->group_share_heartbeat_interval_ms, .assignment_ms = c->group_share_assignment_interval_ms,
		.lock_ms = c->group_share_record_lock_duration_ms, .deliveries = c->group_share_delivery_count_limit,
		.locks = c->group_share_partition_max_record_locks, .renew = true, .dead = rk_lit("") };
}

/* Texts of a conf_group are gone with the walk that found them, so these are taken at once. */
static void
take_text(struct coord_share_conf *s, struct rk_str name, struct rk_str value)
{
	const int32_t skip = sizeof "by_duration:" - 1;
	struct rk_str v = rk_str_trim(value);

	rk_assert(name.len > 0 && value.len >= 0);
	if (rk_str_is(name, "errors.deadletterqueue.topic.name"))
		coord_group_set(&s->dead, v);
	s->has_limit |= rk_str_is(name, "share.delivery.count.limit");
	if (!rk_str_is(name, "share.auto.offset.reset"))
		return;
	s->reset = rk_str_is(v, "earliest") ? COORD_FROM_EARLIEST : COORD_FROM_LATEST;
	if (v.len > skip && conf_duration((struct rk_str){ v.at + skip, v.len - skip }, &s->reset_ms))
		s->reset = COORD_FROM_DURATION;
	rk_assert(s->reset_ms >= 0);
}

static void
take_share(struct own *o, const struct conf_group *f, struct coord_share_conf texts)
{
	coord_group_set(&o->share.dead, RK_STR_NULL);
	o->share = (struct coord_share_conf){ .session_ms = f->share_session_timeout_ms,
		.heartbeat_ms = f->share_heartbeat_interval_ms, .assignment_ms = f->share_assignment_interval_ms,
		.lock_ms = f->share_record_lock_duration_ms, .deliveries = f->share_delivery_count_limit,
		.locks = f->share_partition_max_record_locks, .delay_ms = f->share_delivery_delay_ms, .reset = texts.reset,
		.reset_ms = texts.reset_ms, .committed = f->share_isolation_level == CONF_READ_COMMITTED,
		.renew = f->share_renew_acknowledge_enable, .dead_copy = f->errors_deadletterqueue_copy_record_enable,
		.dead = texts.dead, .has_limit = texts.has_limit };
	if (texts.dead.len < 0)
		coord_group_set(&o->share.dead, rk_lit(""));
}

int32_t
coord_streams_tags(const struct coord_group *g, struct rk_arena *a, struct rk_str **tag)
{
	const struct own *o = own_of(g->home->all, g->name);
	struct conf_list all = g->home->all->conf->group_streams_rack_aware_assignment_tags;
	struct rk_str own = o == NULL ? RK_STR_NULL : o->tags;
	size_t most = own.len < 0 ? all.count : (size_t)own.len;
	int32_t n = 0;

	*tag = rk_arena_get(a, most + 1, sizeof **tag);
	for (uint32_t i = 0; *tag != NULL && own.len < 0 && i < all.count; i++)
		(*tag)[n++] = rk_str_of(all.at[i]);
	for (int32_t from = 0, to = 0; *tag != NULL && own.len > 0 && to <= own.len; to++)
		if (to == own.len || own.at[to] == ',') {
			(*tag)[n] = rk_str_trim((struct rk_str){ own.at + from, to - from });
			n += (*tag)[n].len > 0;
			from = to + 1;
		}
	rk_assert((size_t)n <= most);
	return n;
}

void
coord_group_conf_read(struct coord_all *c, const struct meta_view *view, struct rk_str group)
{
	struct own *o = own_of(c, group);
	struct meta_configs it;
	struct conf_group f = *conf_cached_group(c->conf, &c->defaults);
	struct rk_str tags = RK_STR_NULL;
	struct coord_share_conf texts = { .dead = RK_STR_NULL };
	bool any = false;

	for (bool more = meta_configs_begin(&it, view, GROUP_CONFIGS, group); more; more = meta_configs_next(&it)) {
		if (conf_group_apply(c->conf, &f, it.name, it.value) != RK_OK)
			continue;
		any = true;
		take_text(&texts, it.name, it.value);
		if (rk_str_is(it.name, "streams.rack.aware.assignment.tags"))
			coord_group_set(&tags, it.value);
	}
	meta_configs_end(&it);
	if (!any && o != NULL)
		drop(c, o);
	if (!any)
		return;
	if (o == NULL) {
		o = rk_new(struct own);
		o->group = (struct rk_str){ rk_mem_str(group.at, (size_t)group.len), group.len };
		rk_map_add(&c->group_confs, &o->node, rk_hash(group.at, (size_t)group.len, 13));
	}
	o->times = (struct coord_group_times){ f.consumer_session_timeout_ms, f.consumer_heartbeat_interval_ms,
		f.consumer_assignment_interval_ms };
	o->streams = (struct coord_streams_conf){ f.streams_session_timeout_ms, f.streams_heartbeat_interval_ms,
		f.streams_assignment_interval_ms, f.streams_initial_rebalance_delay_ms, f.streams_task_offset_interval_ms,
		f.streams_num_standby_replicas, f.streams_acceptable_recovery_lag };
	coord_group_set(&o->tags, RK_STR_NULL);
	o->tags = tags;
	take_share(o, &f, texts);
}

void
coord_group_confs_free(struct coord_all *c)
{
	while (c->group_confs.count > 0)
		drop(c, rk_of(rk_map_walk(&c->group_confs, NULL), struct own, node));
	rk_map_free(&c->group_confs);
}

void
coord_group_confs_read(struct coord_all *c, const struct meta_view *view)
{
	struct rk_str name = RK_STR_NULL;
	struct rk_arena a;

	coord_group_confs_free(c);
	rk_arena_init(&a, ARENA_MAX);
	while (meta_config_resource_next(view, GROUP_CONFIGS, name, &a, &name))
		coord_group_conf_read(c, view, name);
	rk_arena_free(&a);
}
