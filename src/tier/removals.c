/* removals.c - the topics whose deletion this broker has seen in the cluster metadata.
 *
 * The image keeps no trace of a deleted topic, and a missing topic is no evidence: the metadata may have been rolled
 * back. So RemoveTopicRecords are remembered until delete.c has recorded them in __remote_log_metadata. Those from
 * before the start are searched in the metadata log, and only if a missing topic has remote segments. */
#include "protocol/gen/metadata_records.h"
#include "src/tier/owner.h"

enum { READ_BYTES = 256 << 10, KEEP_MS = 3600 * 1000 };

struct removal {
	struct rk_node node;
	struct rk_list link; /* ascending by used_ms */
	struct rk_uuid topic;
	int64_t offset, used_ms;
};

struct tier_removals {
	struct tier *tier;
	struct rk_map map;
	struct rk_list list;
	struct rk_timer timer;
	int64_t next; /* the offset that the search has reached */
	bool searched;
};

/* Also counts as a use. */
static struct removal *
find(struct tier_removals *all, struct rk_uuid topic)
{
	for (struct rk_node *n = rk_map_first(&all->map, rk_hash(&topic, sizeof topic, 0)); n != NULL; n = rk_map_next(n)) {
		struct removal *r = rk_of(n, struct removal, node);
		if (!rk_uuid_eq(r->topic, topic))
			continue;
		r->used_ms = rk_now(all->tier->env);
		rk_list_del(&r->link);
		rk_list_add(&all->list, &r->link);
		return r;
	}
	return NULL;
}

static void
add(struct tier_removals *all, struct rk_uuid topic, int64_t offset)
{
	struct removal *r = find(all, topic);

	if (r == NULL) {
		r = rk_new(struct removal);
		*r = (struct removal){ .topic = topic, .used_ms = rk_now(all->tier->env) };
		rk_map_add(&all->map, &r->node, rk_hash(&topic, sizeof topic, 0));
		rk_list_add(&all->list, &r->link);
	}
	r->offset = rk_max(r->offset, offset);
}

void
tier_topic_removed(struct tier *t, struct rk_uuid topic)
{
	/* Before the start, the core may have no image yet. The search finds the record then. */
	if (t->started)
		add(t->removals, topic, tier_metadata_offset(t));
}

static void
on_record(void *all, int16_t type, int16_t version, const void *record, int64_t offset)
{
	(void)version;
	if (type == KP_REMOVE_TOPIC_RECORD)
		add(all, ((const struct kp_remove_topic_record *)record)->topic_id, offset);
}

static void
search(struct rk_timer *timer, int64_t now_ms)
{
	struct tier_removals *all = rk_of(timer, struct tier_removals, timer);
	struct tier *t = all->tier;
	struct rk_arena a, scratch;

	(void)now_ms;
	if (!tier_running(t))
		return;
	rk_arena_init(&a, TIER_ARENA_MAX);
	rk_arena_init(&scratch, TIER_ARENA_MAX);
	struct rk_str got = t->transport->read_metadata(t->transport, all->next, READ_BYTES, &a);
	all->searched = got.len <= 0
	    || meta_each((const uint8_t *)got.at, (uint32_t)got.len, &scratch, on_record, all) != RK_OK;
	for (int64_t pos = 0; !all->searched && pos < got.len; pos += kp_batch_bytes(got.at + pos))
		all->next = kp_batch_last(got.at + pos) + 1;
	rk_arena_free(&scratch);
	rk_arena_free(&a);
	if (!all->searched)
		tier_arm(t, timer, 1);
}

enum tier_removal
tier_find_removal(struct tier *t, struct rk_uuid topic, int64_t offset)
{
	const struct removal *r = find(t->removals, topic);

	if (r != NULL && r->offset >= offset)
		return TIER_REMOVED;
	if (t->removals->searched)
		return TIER_NOT_FOUND;
	tier_arm(t, &t->removals->timer, 0);
	return TIER_SEARCHING;
}

static void
forget_until(struct tier_removals *all, int64_t used_ms)
{
	rk_list_each_safe(&all->list, m, next) {
		struct removal *r = rk_of(m, struct removal, link);
		if (r->used_ms > used_ms)
			return;
		rk_map_del(&all->map, &r->node);
		rk_list_del(&r->link);
		rk_mem_put(r);
		all->searched = false; /* a later search finds it again */
		all->next = 0;
	}
}

void
tier_removals_expire(struct tier *t)
{
	forget_until(t->removals, rk_now(t->env) - KEEP_MS);
}

struct tier_removals *
tier_removals_new(struct tier *t)
{
	struct tier_removals *all = rk_new(struct tier_removals);

	*all = (struct tier_removals){ .tier = t, .timer = TIER_TIMER(search) };
	rk_list_init(&all->list);
	return all;
}

void
tier_removals_free(struct tier_removals *all)
{
	forget_until(all, INT64_MAX);
	rk_timer_stop(all->tier->timers, &all->timer);
	rk_map_free(&all->map);
	rk_mem_put(all);
}
