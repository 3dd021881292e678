/* core.c - the broker follows the metadata: what it holds at start, what each committed record
 * changes, how it stops. */
#include "base/limits/limit.h"
#include "base/mem.h"
#include "base/sched/sched.h"
#include "src/core/buffers.h"
#include "src/core/broker.h"
#include "src/core/partition/offsets.h"
#include "src/core/replication/feed.h"
#include "src/core/replication/follow_in.h"
#include "src/core/inside.h"
#include "src/core/replication/racks.h"
#include "src/core/replication/mirror.h"
#include "src/core/replication/truncation.h"
#include "src/core/dirs/departed.h"
#include "src/core/dirs/promised.h"
#include "src/core/dirs/relief.h"
#include "src/core/replication/replica.h"
#include "src/core/upkeep/scrub.h"
#include "src/meta/image.h"
#include "storage/dir/deletion.h"
#include "storage/dir/opening.h"
#include "storage/dir/pledge.h"
#include "storage/manifest/check.h"
#include "src/core/dirs/incomplete.h"

enum { TOPIC_CONFIGS = 2, BROKER_CONFIGS = 4, GROUP_CONFIGS = 32, ARENA_MAX = 64 << 20 };

static void stop_now(struct rk_timer *, int64_t now_ms);
static void fire_refill(struct rk_timer *, int64_t now_ms);

static void
only_flush(struct rk_timer *timer, int64_t now_ms)
{
	(void)timer;
	(void)now_ms;
}

struct core *
core_new(struct rk_env *env, struct conf *conf, struct rk_timers *timers, int32_t node_id,
    struct st_dir **dirs, const struct st_dir_opened *opened, uint32_t count)
{
	struct core *c = rk_new(struct core);

	rk_assert(count > 0 && count <= CORE_DIRS_MAX);
	c->magic = CORE_MAGIC;
	c->env = env;
	c->conf = conf;
	c->timers = timers;
	c->node_id = node_id;
	c->dirs = count;
	for (uint32_t i = 0; i < count; i++) {
		c->dir[i] = dirs[i];
		c->clean[i] = opened[i].clean;
		core_pace_init(&c->pace[i], rk_now(env));
	}
	rk_list_init(&c->touched);
	c->stop_timer = (struct rk_timer){.at_ms = INT64_MAX, .fire = stop_now};
	c->sync_timer = (struct rk_timer){.at_ms = INT64_MAX, .fire = only_flush};
	c->refill_timer = (struct rk_timer){.at_ms = INT64_MAX, .fire = fire_refill, .work = RK_WORK_NODE};
	core_upkeep_init(c);
	core_buffers_open(c);
	core_cleaner_init(c);
	core_scrub_init(c);
	core_moves_init(c);
	core_relief_init(c);
	core_departed_init(c);
	core_preferred_init(&c->preferred);
	core_markers_init(c);
	core_sessions_init(&c->sessions);
	core_isr_init(c);
	core_lead_init(c);
	core_truncation_init(c);
	rk_list_init(&c->feed_sessions_used);
	rk_list_init(&c->feed_sessions_woken);
	rk_list_init(&c->sources);
	rk_list_init(&c->sources_due);
	c->flows.since_ms = rk_now(env);
	return c;
}

/* r assigns the partition to other brokers; NULL: its topic is deleted. */
static void
drop_partition(struct core_partition *p, const struct kp_partition_record *r)
{
	struct core *c = core_of(p);
	bool in_step = r != NULL && core_departed_in_step(p, r), was_copy = p->follow != NULL && !p->follow->electable;

	core_cleaner_forget(p);
	core_move_drop(p);
	core_lead_over(p, RK_UNKNOWN_TOPIC_OR_PARTITION);
	for (uint32_t d = 0; d < c->dirs; d++)
		st_inventory_remove(c->dir[d], core_replica_id(p));
	core_departed_take(p, r, in_step, was_copy);
	core_cached_soon(c);
	core_partition_free(p);
}

/* A partition as the metadata has it now. */
static void
take_partition(struct core_topic *t, const struct meta_view *view, const struct kp_partition_record *r)
{
	struct core *c = t->core;
	bool mine = core_among(r->replicas.at, r->replicas.len, c->node_id);
	struct core_partition *p = core_partition(t, r->partition_id);
	uint8_t dir;

	rk_assert(r->partition_id >= 0);
	core_topic_room(t, r->partition_id);
	if (!mine) {
		if (p != NULL)
			drop_partition(p, r);
		return;
	}
	if (p == NULL) {
		p = core_partition_make(t, r->partition_id);
		if (core_assigned_dir(c, r, &dir))
			core_lies_in(p, dir);
		core_departed_return(p);
	}
	core_told(p, r);
	core_racks_on_partition(p, view, r);
	core_lead(p, r);
	core_refill_soon(p);
	rk_assert(p->partition_epoch == r->partition_epoch);
}

/* Puts an empty replica in the place of an incomplete one (incomplete.h). */
static void
replace_partition(struct core_partition *p, const struct meta_view *view, const struct kp_partition_record *r)
{
	struct core_topic *t = p->topic;
	uint8_t dir = p->dir;
	int64_t high = p->high;

	core_cleaner_forget(p);
	core_move_drop(p);
	core_lead_over(p, RK_UNKNOWN_TOPIC_OR_PARTITION); /* after any other error, a fetch may wait for it again */
	core_incomplete_set_aside(p);
	core_cached_soon(t->core);
	core_partition_free(p);
	p = core_partition_make(t, r->partition_id);
	core_lies_in(p, dir);
	take_partition(t, view, r);
	(void)core_apply(p, &(struct core_event){ .kind = CORE_ON_REPLACED, .high = high });
	core_place(p);
	core_refill_soon(p);
}

static void
fire_refill(struct rk_timer *timer, int64_t now_ms)
{
	struct core *c = rk_of(timer, struct core, refill_timer);
	struct kp_partition_record r;
	struct meta_view view;
	struct rk_arena arena;
	struct rk_slice slice = { 0 };
	bool more = true; /* each replaced replica waits for the disk */

	rk_arena_init(&arena, ARENA_MAX);
	meta_view_begin(c->image, &view);
	for (struct core_topic *t = core_topics_walk(c, NULL); t != NULL; t = core_topics_walk(c, t))
		for (uint32_t i = 0; i < t->partitions; i++) {
			struct core_partition *p = t->partition[i];
			if (p == NULL || !(core_incomplete(p) || core_refilling(p)) || st_dir_failed(c->dir[p->dir]))
				continue;
			core_refill_soon(p);
			rk_arena_reset(&arena);
			if (meta_partition(&view, t->id, p->index, &arena, &r) && r.partition_epoch == p->partition_epoch
			    && core_incomplete_step(p, &r) && more) {
				replace_partition(p, &view, &r);
				more = rk_slice_more(c->timers, &slice, RK_WORK_NODE);
			}
		}
	if (!more)
		rk_timer_set(c->timers, timer, now_ms);
	meta_view_end(&view);
	rk_arena_free(&arena);
}

/* A topic becomes read-only before its partitions get their new leader epochs, and writable after that. */
static void
take_mirror_state(struct core_topic *t, const struct meta_view *view, bool read_only)
{
	struct meta_mirror_topic m;

	(void)meta_mirror_topic(view, t->id, &m);
	if (meta_mirror_read_only(m.state) == read_only)
		core_mirror_set(t, &m);
}

static void
take_topic(struct core *c, const struct meta_view *view, const struct meta_topic *m,
    struct rk_arena *arena)
{
	struct core_topic *t = core_topic_of(c, m->id);
	struct kp_partition_record r;

	rk_assert(m->partitions >= 0);
	if (t == NULL)
		t = core_topic_make(c, m->name, m->id);
	core_topic_configure(t, view);
	take_mirror_state(t, view, true);
	for (int32_t i = 0; i < m->partitions; i++) {
		if (meta_partition(view, m->id, i, arena, &r))
			take_partition(t, view, &r);
		rk_assert(!arena->over); /* a partition that was not read would become a stray */
		rk_arena_reset(arena);
	}
	take_mirror_state(t, view, false);
}

struct seen {
	struct core *core;
	uint8_t dir;
	uint32_t found;
};

static void
see(void *arg, const struct st_found *f)
{
	struct seen *s = arg;
	struct core *c = s->core;
	struct core_partition *p = core_partition(core_topic_named(c, f->topic), f->partition);

	rk_assert(s->dir < c->dirs && f->partition >= 0);
	if (rk_str_is(f->topic, "__cluster_metadata"))
		return;
	if (p != NULL && f->future) {
		core_move_found(p, s->dir);
		return;
	}
	if (p != NULL && p->found && !core_duplicate_resolve(p, s->dir))
		return;
	if (p == NULL) {
		core_departed_found(c, s->dir, f);
		return;
	}
	rk_assert(p->log == NULL);
	core_lies_in(p, s->dir);
	p->found = true;
	core_offsets_load(p, f->high);
	s->found++;
}

static enum rk_err
list_dir(struct core *c, uint8_t dir)
{
	struct seen s = {.core = c, .dir = dir};

	rk_assert(dir < c->dirs && !c->loaded);
	enum rk_err err = st_dir_each(c->dir[dir], see, &s);
	if (err != RK_OK)
		st_dir_fail(c->dir[dir], "its partitions cannot be listed");
	else if (s.found > 0)
		rk_say(RK_INFO, "Log directory %s has %" PRIu32 " partitions%s.", st_dir_path(c->dir[dir]),
		    s.found,
		    c->clean[dir] ? " and was shut down cleanly"
				  : " and was not shut down cleanly; recovering their logs");
	return err;
}

static bool
closed_cleanly(const struct core_partition *p)
{
	const struct core *c = core_of(p);
	struct st_found f;

	return c->clean[p->dir] && st_dir_lookup(c->dir[p->dir], p->topic->name, p->index, &f) && f.recovery_point >= 0;
}

/* Opens, and so recovers, what was not closed cleanly. */
static void
recover(struct core *c)
{
	struct core_partition *group[RK_DEFAULT_RECOVERED_LOGS];
	struct st_log *log;
	uint32_t done = 0, count = 0;
	int64_t said_ns = rk_now_ns(c->env);

	rk_assert(c->magic == CORE_MAGIC && !c->loaded);
	for (struct core_topic *t = core_topics_walk(c, NULL); t != NULL;
	     t = core_topics_walk(c, t))
		for (uint32_t i = 0; i < t->partitions; i++) {
			struct core_partition *p = t->partition[i];
			/* A replica that was reported as lost returns only on evidence that it can be written. */
			if (p != NULL && p->found && p->told == CORE_DIR_LOST && closed_cleanly(p))
				(void)!core_open(p, &log);
			if (p == NULL || !p->found || closed_cleanly(p))
				continue;
			done++;
			if (p->log == NULL && !core_broken(p))
				group[count++] = p;
			if (!rk_limit_reached(RECOVERED_LOGS, count))
				continue;
			core_open_together(group, count);
			count = 0;
			if (rk_now_ns(c->env) - said_ns >= 1000000000) {
				said_ns = rk_now_ns(c->env);
				rk_say(RK_INFO,
				    "Recovering logs after an unclean shutdown: %" PRIu32 " done.",
				    done);
			}
		}
	core_open_together(group, count);
	if (done > 0)
		rk_say(RK_INFO, "Recovered %" PRIu32 " logs after an unclean shutdown.", done);
}

/* Dynamic broker configs: the cluster's default first, this broker's own over it. */
static void
take_broker_config(struct core *c, struct rk_str resource, struct rk_str name, struct rk_str value)
{
	struct rk_arena arena;
	struct rk_str why;
	int64_t id;

	if (resource.len != 0 && !(rk_str_int(resource, &id) && id == c->node_id))
		return;
	rk_arena_init(&arena, 1u << 20);
	if (conf_set_dynamic(c->conf, resource.len == 0 ? CONF_ALL_BROKERS : CONF_THIS_BROKER, name,
		value, &arena, &why)
	    != RK_OK)
		rk_say(RK_WARN, "Ignoring the dynamic broker config %.*s on this broker: %.*s", name.len,
		    name.at, why.len < 0 ? 0 : why.len, why.at);
	rk_arena_free(&arena);
}

static void
take_broker_configs(struct core *c, const struct meta_view *view)
{
	char own[12];
	struct meta_configs it;

	snprintf(own, sizeof own, "%d", c->node_id);
	struct rk_str who[2] = {rk_lit(""), rk_str_of(own)};
	for (int i = 0; i < 2; i++) {
		for (bool more = meta_configs_begin(&it, view, BROKER_CONFIGS, who[i]); more;
		     more = meta_configs_next(&it))
			take_broker_config(c, who[i], it.name, it.value);
		meta_configs_end(&it);
	}
}

static void
take_features(struct core *c, const struct meta_view *view)
{
	c->transaction_version = meta_feature(view, rk_lit("transaction.version"));
	c->share_version = meta_feature(view, rk_lit("share.version"));
	c->has_directories = meta_feature(view, rk_lit("metadata.version")) >= META_MV_DIRECTORIES;
}

int16_t
core_share_version(const struct core *c)
{
	rk_assert(c->magic == CORE_MAGIC);
	return c->share_version;
}

enum rk_err
core_load(struct core *c, struct meta_image *image)
{
	struct meta_view v, *view = &v;
	struct rk_arena arena;
	struct meta_topics it;
	uint32_t good = 0;

	rk_assert(c->magic == CORE_MAGIC);
	rk_assert(!c->loaded && image != NULL);
	c->image = image;
	meta_view_begin(image, view);
	take_broker_configs(c, view);
	take_features(c, view);
	core_brokers_read(c, view);
	rk_arena_init(&arena, ARENA_MAX);
	for (bool more = meta_topics_begin(&it, view, rk_lit("")); more;
	     more = meta_topics_next(&it))
		take_topic(c, view, &it.topic, &arena);
	meta_topics_end(&it);
	rk_arena_free(&arena);
	for (uint32_t d = 0; d < c->dirs; d++)
		good += list_dir(c, (uint8_t)d) == RK_OK;
	core_moves_load(c);
	core_missing_look(c);
	core_inventory_check(c, view);
	core_missing_look(c); /* again, for the partitions whose folder that has set aside */
	core_incomplete_look(c);
	recover(c);
	core_departed_recover(c);
	core_cached_load(c);
	core_configured(c, view);
	meta_view_end(view);
	c->loaded = true;
	core_lead_found(c);
	if (!rk_list_empty(&c->moves))
		rk_timer_set(c->timers, &c->move_timer, rk_now(c->env));
	core_clean_soon(c);
	core_cleaner_soon(c);
	core_scrub_start(c);
	core_relief_soon(c);
	core_dirs_tick(c);
	rk_say(RK_INFO, "This broker hosts %" PRIu32 " partitions and leads %" PRIu32 " of them.",
	    c->partitions, c->leaders);
	return good > 0 ? RK_OK : RK_KAFKA_STORAGE_ERROR;
}

/* write.caching may be on now, or min.insync.replicas lower. */
static void
advance_after_config(struct core_topic *t, const struct meta_view *view)
{
	for (uint32_t i = 0; i < t->partitions; i++)
		if (t->partition[i] != NULL)
			core_set_configured(t->partition[i], view);
	core_racks_refresh(t, view);
	for (uint32_t i = 0; i < t->partitions; i++)
		if (t->partition[i] != NULL)
			core_advance(t->partition[i]);
}

void
core_reconfigure(struct core *c, const struct meta_view *view)
{
	rk_assert(c->magic == CORE_MAGIC);
	for (struct core_topic *t = core_topics_walk(c, NULL); t != NULL;
	     t = core_topics_walk(c, t)) {
		core_topic_configure(t, view);
		advance_after_config(t, view);
	}
	core_configured(c, view);
	core_upkeep_changed(c);
	core_scrub_schedule(c);
}

static void
heard_partition(struct core *c, const struct meta_view *view, struct rk_uuid topic, int32_t index, bool replicas)
{
	struct core_topic *t = core_topic_of(c, topic);
	struct kp_partition_record r;
	struct rk_arena arena;

	if (t == NULL)
		return; /* removed by a later record of the same batch, which the view shows already
			 */
	if (replicas)
		core_replicas_changed(t);
	rk_arena_init(&arena, ARENA_MAX);
	if (meta_partition(view, topic, index, &arena, &r))
		take_partition(t, view, &r);
	rk_arena_free(&arena);
}

static void
take_newer_partitions(struct core_topic *t, const struct meta_view *view)
{
	struct kp_partition_record r;
	struct rk_arena arena;

	rk_arena_init(&arena, ARENA_MAX);
	for (uint32_t i = 0; t != NULL && i < t->partitions; i++, rk_arena_reset(&arena))
		if (t->partition[i] != NULL && meta_partition(view, t->id, (int32_t)i, &arena, &r)
		    && r.partition_epoch > t->partition[i]->partition_epoch)
			take_partition(t, view, &r);
	rk_arena_free(&arena);
}

/* Every partition that had an ELR has a new partition epoch now, which its leader needs for AlterPartition. An empty
 * name means all topics. */
static void
heard_elr_cleared(struct core *c, const struct meta_view *view, struct rk_str name)
{
	if (name.len > 0) {
		take_newer_partitions(core_topic_named(c, name), view);
		return;
	}
	for (struct core_topic *t = core_topics_walk(c, NULL); t != NULL; t = core_topics_walk(c, t))
		take_newer_partitions(t, view);
}

static void
heard_mirror_state(struct core_topic *t, const struct meta_view *view)
{
	if (t == NULL)
		return;
	take_mirror_state(t, view, true);
	take_newer_partitions(t, view);
	take_mirror_state(t, view, false);
}

static void
heard_removed(struct core *c, struct rk_uuid topic)
{
	struct core_topic *t = core_topic_of(c, topic);

	if (t == NULL)
		return;
	for (uint32_t i = 0; i < t->partitions; i++)
		if (t->partition[i] != NULL)
			drop_partition(t->partition[i], NULL);
	core_departed_topic_deleted(t);
	if (c->above != NULL && c->above->topic_gone != NULL)
		c->above->topic_gone(c->above->arg, t);
	rk_assert(core_topic_of(c, topic) == t);
	core_topic_free(t);
}

/* Dynamic configs that were taken back while the records passed us by. */
static void
drop_broker_configs(struct core *c, const struct meta_view *view)
{
	uint32_t n;
	const struct conf_row *row = conf_rows(CONF_BROKERS, &n);
	struct rk_str ignored;
	char own[12];

	snprintf(own, sizeof own, "%d", c->node_id);
	for (uint32_t i = 0; i < n && i < CONF_SLOTS; i++) {
		struct rk_str name = rk_str_of(row[i].name);
		if (c->conf->slot[i].broker_default != NULL
		    && !meta_config(view, BROKER_CONFIGS, rk_lit(""), name, &ignored))
			take_broker_config(c, rk_lit(""), name, RK_STR_NULL);
		if (c->conf->slot[i].broker != NULL
		    && !meta_config(view, BROKER_CONFIGS, rk_str_of(own), name, &ignored))
			take_broker_config(c, rk_str_of(own), name, RK_STR_NULL);
	}
}

/* NULL for keys outside the table, which affect neither topics nor groups. */
static const struct conf_slot *
slot_of(const struct core *c, struct rk_str name)
{
	uint32_t n;
	const struct conf_row *row = conf_row_find(CONF_BROKERS, name);

	return row == NULL ? NULL : &c->conf->slot[row - conf_rows(CONF_BROKERS, &n)];
}

/* Changes when a dynamic value does, or what its placeholders stand for. */
static uint64_t
stamp_of(const struct conf_slot *s)
{
	uint64_t hash = 0;

	if (s == NULL)
		return 0;
	const char *const text[] = { s->broker, s->broker_default, s->found[0], s->found[1] };
	for (size_t i = 0; i < rk_countof(text); i++)
		hash = rk_hash(text[i], text[i] == NULL ? 0 : strlen(text[i]) + 1, hash);
	return hash;
}

static void
take_changed_configs(struct core *c, const struct meta_view *view, struct rk_str resource)
{
	struct meta_configs it;

	for (bool more = meta_configs_begin(&it, view, BROKER_CONFIGS, resource); more; more = meta_configs_next(&it)) {
		const struct conf_slot *slot = slot_of(c, it.name);
		const char *has = slot == NULL ? NULL : resource.len == 0 ? slot->broker_default : slot->broker;
		if (slot != NULL && (has == NULL || !rk_str_is(rk_str_trim(it.value), has)))
			take_broker_config(c, resource, it.name, it.value);
	}
	meta_configs_end(&it);
}

/* The view already has the rest of the batch. Taking all of it now spares a walk over all topics for each record.
 * It must be all, of both resources: a mix of old and new values could acknowledge what no committed state allows. */
static void
take_rest_of_batch(struct core *c, const struct meta_view *view)
{
	char own[12];

	snprintf(own, sizeof own, "%d", c->node_id);
	drop_broker_configs(c, view);
	take_changed_configs(c, view, rk_lit(""));
	take_changed_configs(c, view, rk_str_of(own));
}

static void
heard_broker_config(struct core *c, const struct meta_view *view, const struct kp_config_record *r)
{
	const struct conf_slot *slot = slot_of(c, r->name);
	uint64_t before = stamp_of(slot);

	take_broker_config(c, r->resource_name, r->name, r->value);
	if (stamp_of(slot) == before) {
		core_upkeep_changed(c);
		core_scrub_schedule(c);
		return;
	}
	if (!meta_transaction_open(view->txn)) /* else the view may lack this record */
		take_rest_of_batch(c, view);
	core_reconfigure(c, view);
}

/* Their retention depends on their mirror's definition. */
static void
configure_mirror_topics(struct core *c, const struct meta_view *view)
{
	for (struct core_topic *t = core_topics_walk(c, NULL); t != NULL; t = core_topics_walk(c, t))
		if (t->mirror != NULL)
			core_topic_configure(t, view);
}

static void
heard_config(struct core *c, const struct meta_view *view, const struct kp_config_record *r)
{
	if (r->resource_type == BROKER_CONFIGS) {
		heard_broker_config(c, view, r);
		if (meta_mirror_changes_retention(r))
			configure_mirror_topics(c, view);
		return;
	}
	if (r->resource_type == GROUP_CONFIGS && c->above != NULL && c->above->group_configured != NULL)
		c->above->group_configured(c->above->arg, view, r->resource_name);
	struct core_topic *t =
	    r->resource_type == TOPIC_CONFIGS ? core_topic_named(c, r->resource_name) : NULL;
	if (t == NULL)
		return;
	int64_t applied = meta_applied(view, NULL);
	if (t->configured_offset == applied) /* the view had all configs of the batch at its first record */
		return;
	t->configured_offset = applied;
	core_problems_close(c, CORE_WRITES_REJECTED, t->name, -1); /* the new config may accept them */
	core_topic_configure(t, view);
	advance_after_config(t, view);
	core_upkeep_changed(c);
}

/* A broker came, went, moved, or may or may not be in sync now. */
static void
heard_broker(struct core *c, const struct meta_view *view, int32_t id)
{
	rk_assert(c->loaded && !c->stopping);
	uint64_t hashes = c->hashes_changed;
	bool changed = core_broker_read(c, view, id);
	if (c->hashes_changed != hashes) /* its rack has changed */
		for (struct core_topic *t = core_topics_walk(c, NULL); t != NULL; t = core_topics_walk(c, t))
			core_racks_refresh(t, view);
	if (!changed)
		return;
	core_set_look_again(c, id);
	for (struct core_source *s = core_sources_walk(c, NULL); s != NULL; s = core_sources_walk(c, s))
		if (s->broker == id)
			core_source_due(s);
}

struct config_scope {
	struct core *core;
	const struct meta_view *view;
	struct rk_str resource;
};

static void
drop_if_deleted(void *arg, struct rk_str name, struct rk_str value, uint32_t line)
{
	const struct config_scope *s = arg;

	(void)line;
	if (!meta_config(s->view, BROKER_CONFIGS, s->resource, name, &value))
		take_broker_config(s->core, s->resource, name, RK_STR_NULL);
}

void
core_follow_configs(struct core *c, const struct meta_view *view)
{
	char own[12];

	rk_assert(c->magic == CORE_MAGIC);
	snprintf(own, sizeof own, "%d", c->node_id);
	conf_each_dynamic_extra(c->conf, true, drop_if_deleted, &(struct config_scope){ c, view, rk_lit("") });
	conf_each_dynamic_extra(c->conf, false, drop_if_deleted, &(struct config_scope){ c, view, rk_str_of(own) });
	drop_broker_configs(c, view);
	take_broker_configs(c, view);
}

static void
remove_deleted_topics(struct core *c, const struct meta_view *view)
{
	struct meta_topic m;

	for (struct core_topic *t = core_topics_walk(c, NULL), *next; t != NULL; t = next) {
		next = core_topics_walk(c, t);
		if (!meta_topic_of(view, t->id, &m))
			heard_removed(c, t->id);
	}
}

void
core_resync(struct core *c, const struct meta_view *view)
{
	struct rk_arena arena;
	struct meta_topics it;

	rk_assert(c->magic == CORE_MAGIC);
	if (!c->loaded || c->stopping)
		return;
	core_follow_configs(c, view);
	take_features(c, view);
	core_brokers_read(c, view);
	core_racks_changed(c);
	remove_deleted_topics(c, view); /* first, because a new topic may have the name of one */
	rk_arena_init(&arena, ARENA_MAX);
	for (bool more = meta_topics_begin(&it, view, rk_lit("")); more; more = meta_topics_next(&it))
		take_topic(c, view, &it.topic, &arena);
	meta_topics_end(&it);
	rk_arena_free(&arena);
	core_reconfigure(c, view);
	rk_list_each(&c->brokers, m)
	    core_set_look_again(c, rk_of(m, struct core_broker, link)->id);
	for (struct core_source *s = core_sources_walk(c, NULL); s != NULL; s = core_sources_walk(c, s))
		core_source_due(s);
}

void
core_heard(struct core *c, const struct meta_view *view, int16_t type, const void *record)
{
	rk_assert(c->magic == CORE_MAGIC);
	if (!c->loaded || c->stopping)
		return;
	switch (type) {
	case KP_TOPIC_RECORD: {
		const struct kp_topic_record *r = record;
		if (core_topic_of(c, r->topic_id) == NULL)
			core_topic_configure(core_topic_make(c, r->name, r->topic_id), view);
		heard_mirror_state(core_topic_of(c, r->topic_id), view);
		break;
	}
	case KP_CLIENT_QUOTA_RECORD: {
		struct rk_uuid id;
		struct core_topic *t = meta_mirror_changes_topic(type, record, &id) ? core_topic_of(c, id) : NULL;
		if (t != NULL)
			core_topic_configure(t, view); /* its retention depends on the state */
		heard_mirror_state(t, view);
		break;
	}
	case KP_PARTITION_RECORD: {
		const struct kp_partition_record *r = record;
		heard_partition(c, view, r->topic_id, r->partition_id, true);
		break;
	}
	case KP_PARTITION_CHANGE_RECORD: {
		const struct kp_partition_change_record *r = record;
		heard_partition(c, view, r->topic_id, r->partition_id, r->replicas.len >= 0);
		break;
	}
	case KP_CLEAR_ELR_RECORD:
		heard_elr_cleared(c, view, ((const struct kp_clear_elr_record *)record)->topic_name);
		break;
	case KP_REMOVE_TOPIC_RECORD:
		heard_removed(c, ((const struct kp_remove_topic_record *)record)->topic_id);
		break;
	case KP_CONFIG_RECORD:
		heard_config(c, view, record);
		break;
	case KP_FEATURE_LEVEL_RECORD:
		take_features(c, view);
		break;
	case KP_REGISTER_BROKER_RECORD:
		heard_broker(c, view, ((const struct kp_register_broker_record *)record)->broker_id);
		break;
	case KP_UNREGISTER_BROKER_RECORD:
		heard_broker(c, view, ((const struct kp_unregister_broker_record *)record)->broker_id);
		break;
	case KP_FENCE_BROKER_RECORD:
		heard_broker(c, view, ((const struct kp_fence_broker_record *)record)->id);
		break;
	case KP_UNFENCE_BROKER_RECORD:
		heard_broker(c, view, ((const struct kp_unfence_broker_record *)record)->id);
		break;
	case KP_BROKER_REGISTRATION_CHANGE_RECORD:
		heard_broker(c, view, ((const struct kp_broker_registration_change_record *)record)->broker_id);
		break;
	default:
		break;
	}
}

/* --- stopping */
static void
each_partition(struct core *c, void (*fn)(struct core_partition *))
{
	for (struct core_topic *t = core_topics_walk(c, NULL); t != NULL;
	     t = core_topics_walk(c, t))
		for (uint32_t i = 0; i < t->partitions; i++)
			if (t->partition[i] != NULL)
				fn(t->partition[i]);
}

static void
ask_last_sync(struct core_partition *p)
{
	rk_assert(!p->last_sync);
	if (p->log == NULL || !st_log_prepare_close(p->log))
		return;
	p->last_sync = true;
	core_of(p)->stop_left++;
}

static void
close_log(struct core_partition *p)
{
	struct core *c = core_of(p);
	struct st_log *log = p->log;

	core_move_close(p);
	if (log == NULL)
		return;
	rk_assert(st_log_broken(log) || st_log_stable(log) == st_log_end(log));
	st_log_watch(log, NULL, NULL);
	p->log = NULL;
	if (st_log_broken(log)) {
		c->stop_err = RK_KAFKA_STORAGE_ERROR;
		st_log_free(log);
		return;
	}
	enum rk_err err = st_log_close(log);
	if (err != RK_OK)
		c->stop_err = err;
}

/* A directory that has lost records gets no broker epoch, so that the next registration is unclean. */
static enum rk_err
mark_clean(const struct core *c, struct st_dir *d)
{
	(void)st_pledge_uncache(d);
	return st_dir_mark_clean(d, st_pledge_broken(d) ? -1 : c->stop_epoch);
}

static void
stop_now(struct rk_timer *timer, int64_t now_ms)
{
	struct core *c = rk_of(timer, struct core, stop_timer);

	(void)now_ms;
	rk_assert(c->stopping && c->stop_left == 0);
	for (uint32_t d = 0; d < c->dirs; d++)
		(void)st_deletions_run(c->dir[d], UINT32_MAX);
	/* High watermarks while the logs are there; recovery points when each is closed at its end.
	 */
	enum rk_err err = core_points_write(c);
	if (err != RK_OK)
		c->stop_err = err;
	each_partition(c, close_log);
	if ((err = core_departed_close(c)) != RK_OK)
		c->stop_err = err;
	for (uint32_t d = 0; c->loaded && d < c->dirs && c->stop_err == RK_OK; d++)
		if (!st_dir_failed(c->dir[d]))
			c->stop_err = st_dir_save(c->dir[d]);
	for (uint32_t d = 0; d < c->dirs && c->stop_err == RK_OK; d++)
		if (!st_dir_failed(c->dir[d]) && (c->loaded || c->clean[d]))
			c->stop_err = mark_clean(c, c->dir[d]);
	rk_assert(c->stopped != NULL);
	c->stopped(c->stopped_arg, c->stop_err);
}

/* Who waits here for other replicas waits in vain: another leads soon, or does already, not yet heard of here. */
static void
send_away(struct core_partition *p)
{
	core_lows_fail(p, RK_NOT_LEADER_OR_FOLLOWER);
	if (p->set != NULL && p->set->isr.count > 0) {
		core_wake_all(p, RK_NOT_LEADER_OR_FOLLOWER);
	} else if (!rk_list_empty(&p->fetches)) {
		core_wake_readers(p);
	}
}

void
core_stop(struct core *c, int64_t broker_epoch, rk_done *done, void *arg)
{
	rk_assert(c->magic == CORE_MAGIC && !c->stopping);
	rk_assert(done != NULL);
	c->stopping = true;
	c->stopped = done;
	c->stopped_arg = arg;
	c->stop_epoch = broker_epoch;
	c->stop_left = 1; /* this function */
	core_upkeep_stop(c);
	rk_timer_stop(c->timers, &c->move_timer);
	core_isr_stop(c);
	core_follow_stop(c);
	each_partition(c, send_away);
	core_flush(c);
	c->stop_left += core_cleaner_stop(c);
	c->stop_left += core_scrub_stop(c);
	core_feed_sessions_wake_all(c);
	if (c->loaded)
		each_partition(c, ask_last_sync);
	core_flush(c);
	core_stop_counted(c);
}

/* Writes nothing, and answers nobody: the waiters go with their requests. */
static void
free_partition(struct core_partition *p)
{
	rk_list_del(&p->acks);
	rk_list_del(&p->fetches);
	rk_list_del(&p->lows);
	core_lead_over(p, RK_OK);
	core_move_free(p);
	if (p->log != NULL)
		st_log_free(p->log);
	p->log = NULL;
	core_partition_free(p);
}

void
core_free(struct core *c)
{
	struct core_topic *t;

	rk_assert(c->magic == CORE_MAGIC);
	core_buffers_free(c);
	rk_timer_stop(c->timers, &c->sync_timer);
	core_upkeep_stop(c);
	rk_timer_stop(c->timers, &c->move_timer);
	core_cleaner_free(c);
	core_scrub_free(c);
	core_relief_free(c);
	core_departed_free(c);
	if (c->above != NULL && c->above->over != NULL)
		c->above->over(c->above->arg);
	core_isr_stop(c);
	core_follow_stop(c);
	core_feed_sessions_free(c);
	core_lead_free(c);
	core_truncation_free(c);
	rk_timer_stop(c->timers, &c->stop_timer);
	each_partition(c, free_partition);
	while ((t = core_topics_walk(c, NULL)) != NULL)
		core_topic_free(t);
	core_follow_free(c);
	core_brokers_free(c);
	core_missed_free(c);
	core_problems_free(c);
	core_preferred_free(&c->preferred);
	core_sessions_free(&c->sessions);
	conf_pool_free(&c->pool);
	rk_map_free(&c->by_name);
	rk_map_free(&c->by_id);
	c->magic = 0;
	rk_mem_put(c);
}
