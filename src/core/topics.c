/* topics.c - the topics and partitions this node knows: found by name, by id, by index. */
#include "src/core/inside.h"
#include "base/mem.h"
#include "src/meta/balance/decide.h"
#include "src/meta/balance/moves.h"
#include "storage/log/producers.h"

const struct core_lineage core_no_lineage;

static uint64_t
name_hash(struct rk_str name)
{
	return rk_hash(name.at, (size_t)name.len, 1);
}

static uint64_t
id_hash(const struct rk_uuid *id)
{
	return rk_hash(id->id, sizeof id->id, 2);
}

struct core_topic *
core_topic_named(struct core *c, struct rk_str name)
{
	rk_assert(c->magic == CORE_MAGIC);
	if (name.len <= 0)
		return NULL;
	for (struct rk_node *n = rk_map_first(&c->by_name, name_hash(name)); n != NULL;
	     n = rk_map_next(n)) {
		struct core_topic *t = rk_of(n, struct core_topic, by_name);
		if (rk_str_eq(t->name, name))
			return t;
	}
	return NULL;
}

struct core_topic *
core_topic_of(struct core *c, struct rk_uuid id)
{
	rk_assert(c->magic == CORE_MAGIC);
	for (struct rk_node *n = rk_map_first(&c->by_id, id_hash(&id)); n != NULL;
	     n = rk_map_next(n)) {
		struct core_topic *t = rk_of(n, struct core_topic, by_id);
		if (rk_uuid_eq(t->id, id))
			return t;
	}
	return NULL;
}

struct core_topic *
core_topics_walk(struct core *c, struct core_topic *t)
{
	rk_assert(c->magic == CORE_MAGIC);
	rk_assert(t == NULL || t->core == c);
	struct rk_node *n = rk_map_walk(&c->by_id, t == NULL ? NULL : &t->by_id);

	return n == NULL ? NULL : rk_of(n, struct core_topic, by_id);
}

struct core_topic *
core_topic_from(struct core *c, uint64_t *place)
{
	struct rk_node *n = rk_map_from(&c->by_name, *place);

	if (n == NULL)
		return NULL;
	*place = rk_map_place(n) + 1;
	return rk_of(n, struct core_topic, by_name);
}

struct core_partition *
core_cursor_next(struct core *c, struct core_cursor *at)
{
	struct core_topic *t;

	for (uint64_t next = at->place; (t = core_topic_from(c, &next)) != NULL; at->place = next) {
		if (at->place != next - 1) /* another topic */
			at->index = 0;
		at->place = next - 1;
		while (at->index < t->partitions)
			if (t->partition[at->index++] != NULL)
				return t->partition[at->index - 1];
		at->index = 0;
	}
	return NULL;
}

struct core_partition *
core_partition(struct core_topic *t, int32_t index)
{
	if (t == NULL || index < 0 || (uint32_t)index >= t->partitions)
		return NULL;
	rk_assert(t->partition != NULL);
	return t->partition[index];
}

enum rk_err
core_find(struct core *c, bool by_id, struct rk_uuid id, struct rk_str name, int32_t index,
    struct core_partition **p)
{
	struct core_topic *t = by_id ? core_topic_of(c, id) : core_topic_named(c, name);

	rk_assert(c->magic == CORE_MAGIC);
	*p = core_partition(t, index);
	rk_assert(*p == NULL || (*p)->index == index);
	if (*p != NULL)
		return RK_OK;
	if (t == NULL)
		return by_id ? RK_UNKNOWN_TOPIC_ID : RK_UNKNOWN_TOPIC_OR_PARTITION;
	return index >= 0 && (uint32_t)index < t->partitions ? RK_NOT_LEADER_OR_FOLLOWER
							     : RK_UNKNOWN_TOPIC_OR_PARTITION;
}

uint32_t
core_visit(struct core *c)
{
	return ++c->visit; /* one that comes round after four thousand million requests meets no old
			     mark */
}

uint32_t
core_dirs(const struct core *c)
{
	return c->dirs;
}

struct st_dir *
core_dir(const struct core *c, uint32_t index)
{
	rk_assert(index < c->dirs);
	return c->dir[index];
}

uint32_t
core_topics_count(const struct core *c)
{
	return (uint32_t)c->by_id.count;
}

uint32_t
core_partitions_count(const struct core *c)
{
	return c->partitions;
}

uint32_t
core_leaders_count(const struct core *c)
{
	return c->leaders;
}

struct rk_env *
core_env(const struct core *c)
{
	rk_assert(c->magic == CORE_MAGIC);
	return c->env;
}

struct conf *
core_settings(const struct core *c)
{
	rk_assert(c->magic == CORE_MAGIC);
	return c->conf;
}

struct rk_timers *
core_timers(const struct core *c)
{
	rk_assert(c->magic == CORE_MAGIC);
	return c->timers;
}

struct meta_image *
core_image(const struct core *c)
{
	rk_assert(c->magic == CORE_MAGIC);
	return c->image;
}

int16_t
core_transaction_version(const struct core *c)
{
	rk_assert(c->magic == CORE_MAGIC);
	return c->transaction_version;
}

uint64_t
core_topics_changed(const struct core *c)
{
	rk_assert(c->magic == CORE_MAGIC);
	return c->topics_changed;
}

uint64_t
core_hashes_changed(const struct core *c)
{
	rk_assert(c->magic == CORE_MAGIC);
	return c->hashes_changed;
}

void
core_replicas_changed(struct core_topic *t)
{
	t->hashed = false;
	t->core->hashes_changed++;
}

void
core_racks_changed(struct core *c)
{
	for (struct core_topic *t = core_topics_walk(c, NULL); t != NULL; t = core_topics_walk(c, t))
		core_replicas_changed(t);
}

/* It is there, or gone, or has more partitions. */
static void
changed(struct core_topic *t)
{
	rk_assert(t->core->magic == CORE_MAGIC);
	core_replicas_changed(t);
	t->core->topics_changed++;
}

struct core_topic *
core_topic_make(struct core *c, struct rk_str name, struct rk_uuid id)
{
	rk_assert(name.len > 0);
	rk_assert(core_topic_of(c, id) == NULL);
	struct core_topic *t = rk_new(struct core_topic);

	t->core = c;
	changed(t);
	t->id = id;
	t->flows.since_ms = rk_now(c->env);
	t->internal = meta_topic_internal(name);
	t->name = (struct rk_str){rk_mem_str(name.at, (size_t)name.len), name.len};
	rk_assert(core_topic_named(c, name) == NULL);
	rk_map_add(&c->by_name, &t->by_name, name_hash(name));
	rk_map_add(&c->by_id, &t->by_id, id_hash(&id));
	return t;
}

void
core_topic_free(struct core_topic *t)
{
	struct core *c = t->core;

	for (uint32_t i = 0; i < t->partitions; i++)
		rk_assert(t->partition[i] == NULL);
	changed(t);
	rk_map_del(&c->by_name, &t->by_name);
	rk_map_del(&c->by_id, &t->by_id);
	if (t->conf != NULL)
		conf_pool_drop(&c->pool, t->conf);
	rk_mem_put((char *)(uintptr_t)t->name.at);
	rk_mem_put(t->partition);
	rk_mem_put(t->mirror);
	rk_mem_put(t);
}

/* Whether directory a is to be avoided rather than b: it has failed, or it is cordoned and b is not. */
static bool
worse(const struct core *c, uint32_t a, uint32_t b)
{
	int of_a = st_dir_failed(c->dir[a]) ? 2 : conf_cordoned(c->conf, st_dir_path(c->dir[a]));
	int of_b = st_dir_failed(c->dir[b]) ? 2 : conf_cordoned(c->conf, st_dir_path(c->dir[b]));

	return of_a > of_b;
}

static bool
arrives_by_own_move(const struct core_topic *t, int32_t index)
{
	struct kp_partition_record r;
	struct meta_view view;
	struct rk_arena arena;

	rk_arena_init(&arena, SIZE_MAX);
	meta_view_begin(t->core->image, &view);
	bool arrives = meta_partition(&view, t->id, index, &arena, &r) && meta_mover_of(&r) == META_OWN_MOVE
	    && META_LISTED(r.adding_replicas, t->core->node_id);
	meta_view_end(&view);
	rk_arena_free(&arena);
	return arrives;
}

/* As the controller counts it. */
static int64_t
room_in(const struct core *c, uint32_t dir)
{
	struct rk_space s;

	if (st_dir_failed(c->dir[dir]) || rk_space_of(c->env, st_dir_path(c->dir[dir]), &s) != RK_OK)
		return 0;
	return rk_max(meta_room_below(s.total_bytes, s.free_bytes, META_DISK_REPAIR), 0);
}

/* The directory with the fewest partitions, as Kafka places new ones; by_room: of those with the most room. The figures
 * of directories on one file system differ a little, because it changes between the queries. */
static uint8_t
emptiest(const struct core *c, bool by_room)
{
	uint32_t best = 0;
	int64_t most = by_room ? room_in(c, 0) : 0;

	for (uint32_t i = 1; i < c->dirs; i++) {
		int64_t room = by_room ? room_in(c, i) : 0;
		bool alike = rk_max(room - most, most - room) <= most / 1000;
		if (worse(c, best, i) || (!worse(c, i, best) && (alike ? c->held[i] < c->held[best] : room > most))) {
			best = i;
			most = room;
		}
	}
	rk_assert(best < c->dirs && best <= UINT8_MAX);
	return (uint8_t)best;
}

static uint8_t
first_dir(struct core_topic *t, int32_t index)
{
	struct core *c = t->core;
	uint8_t usual = emptiest(c, c->dirs > 1 && c->image != NULL && arrives_by_own_move(t, index));
	uint8_t preferred = core_preferred_take(&c->preferred, t->name, index, usual);

	return worse(c, preferred, usual) ? usual : preferred;
}

void
core_topic_room(struct core_topic *t, int32_t index)
{
	uint32_t count = (uint32_t)index + 1;

	rk_assert(index >= 0 && index < INT32_MAX);
	if (count <= t->partitions)
		return;
	t->partition = rk_mem_grow(t->partition, count * sizeof(*t->partition));
	for (uint32_t i = t->partitions; i < count; i++)
		t->partition[i] = NULL;
	t->partitions = count;
	changed(t);
	rk_assert(t->partitions > (uint32_t)index);
}

struct core_partition *
core_partition_make(struct core_topic *t, int32_t index)
{
	struct core *c = t->core;

	core_topic_room(t, index);
	rk_assert(t->partition[index] == NULL);
	struct core_partition *p = rk_new(struct core_partition);
	p->topic = t;
	p->lineage = &core_no_lineage;
	p->index = index;
	p->leader = p->leader_epoch = p->partition_epoch = -1;
	p->dir = first_dir(t, index);
	rk_list_init(&p->acks);
	rk_list_init(&p->fetches);
	rk_list_init(&p->lows);
	rk_list_init(&p->touched);
	rk_list_init(&p->place);
	rk_list_init(&p->jump);
	p->told = CORE_DIR_NONE;
	c->held[p->dir]++;
	c->partitions++;
	t->partition[index] = p;
	rk_assert(core_of(p) == c);
	return p;
}

void
core_partition_free(struct core_partition *p)
{
	struct core *c = core_of(p);

	rk_assert(p->topic->partition[p->index] == p);
	rk_assert(rk_list_empty(&p->acks) && rk_list_empty(&p->fetches) && rk_list_empty(&p->lows));
	rk_assert(p->set == NULL && p->follow == NULL && p->move == NULL && p->log == NULL);
	rk_assert(c->partitions > 0 && c->held[p->dir] > 0);
	rk_list_del(&p->touched);
	rk_list_del(&p->place);
	c->partitions--;
	c->held[p->dir]--;
	c->leaders -= p->leads;
	p->topic->partition[p->index] = NULL;
	rk_mem_put(p->noted);
	st_producers_free(p->lineage->inheritance);
	if (p->lineage != &core_no_lineage)
		rk_mem_put((void *)p->lineage);
	rk_mem_put(p);
}
