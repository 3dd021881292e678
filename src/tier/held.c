/* held.c - a topic stays tiered until there is evidence that its tiering was disabled.
 *
 * Metadata that was rolled back can lack remote.storage.enable=true too, and a log that is not tiered starts at its
 * first local segment. So each log directory's manifest lists the tiered topics. A topic that is listed but lacks
 * the config is held: its remote records stay readable, and nothing is copied or expires. */
#include "base/logging/rare.h"
#include "src/tier/owner.h"
#include "storage/dir/inventory.h"

struct tiered_topic {
	struct rk_node node;
	struct rk_uuid id;
	bool held;
};

static uint64_t
hash(struct rk_uuid id)
{
	return rk_hash(id.id, sizeof id.id, 0);
}

static struct tiered_topic *
find(const struct tier *t, struct rk_uuid id)
{
	for (struct rk_node *n = rk_map_first(&t->tiered_topics, hash(id)); n != NULL; n = rk_map_next(n))
		if (rk_uuid_eq(rk_of(n, struct tiered_topic, node)->id, id))
			return rk_of(n, struct tiered_topic, node);
	return NULL;
}

static struct tiered_topic *
add(struct tier *t, struct rk_uuid id)
{
	struct tiered_topic *e = find(t, id);

	if (e == NULL) {
		e = rk_new(struct tiered_topic);
		e->id = id;
		rk_map_add(&t->tiered_topics, &e->node, hash(id));
	}
	return e;
}

/* --- The manifests */

static void
save(struct tier *t, const struct tiered_topic *e, bool tiered)
{
	for (uint32_t i = 0; i < core_dirs(t->core); i++)
		st_inventory_set_tiered(core_dir(t->core, i), e->id, tiered);
}

/* If a crash comes first, the next start holds the topic, and releases it again. */
static void
forget(struct tier *t, struct tiered_topic *e)
{
	save(t, e, false);
	rk_map_del(&t->tiered_topics, &e->node);
	rk_mem_put(e);
}

static void
on_listed(void *tier, struct rk_uuid id)
{
	add(tier, id);
}

void
tier_held_load(struct tier *t)
{
	for (uint32_t i = 0; i < core_dirs(t->core); i++)
		st_inventory_each_tiered(core_dir(t->core, i), on_listed, t);
}

void
tier_held_free(struct tier *t)
{
	for (struct rk_node *n = rk_map_walk(&t->tiered_topics, NULL), *next; n != NULL; n = next) {
		next = rk_map_walk(&t->tiered_topics, n);
		rk_map_del(&t->tiered_topics, n);
		rk_mem_put(rk_of(n, struct tiered_topic, node));
	}
	rk_map_free(&t->tiered_topics);
}

/* --- Holding and releasing */

/* A change that a running broker sees is later than its logs. */
bool
tier_holds(struct core_tiering *hooks, const struct core_topic *topic)
{
	struct tier *t = rk_of(hooks, struct tier, hooks);
	const struct conf_topic *conf = topic->conf;
	struct tiered_topic *e = conf->remote_storage_enable ? add(t, topic->id) : find(t, topic->id);

	if (e == NULL)
		return false;
	if (!conf->remote_storage_enable && conf->remote_log_delete_on_disable && t->started && !e->held) {
		forget(t, e);
		return false;
	}
	save(t, e, true);
	e->held = !conf->remote_storage_enable;
	return e->held;
}

static bool
may_have_remote_records(struct tier_replica *r)
{
	const struct st_remote_partition id = tier_partition(r);
	const struct tier_chain *c = tier_chain(r);

	if (r->at->restoring || !tier_loaded(r->tier, &id))
		return true;
	if (c == NULL)
		return r->at->found || r->at->log != NULL;
	return tier_needs_recovery(r) || tier_readable_start(r) < c->key.local_start;
}

/* The metadata of an owner was not rolled back, or else the operator has accepted it. */
static bool
may_release(struct tier *t, const struct core_topic *topic)
{
	bool owns = t->stats.owner == TIER_OWNER_SELF, needed = false;

	for (uint32_t i = 0; i < topic->partitions && !topic->conf->remote_log_delete_on_disable; i++) {
		struct tier_replica *r = topic->partition[i] == NULL ? NULL : topic->partition[i]->tier;
		if (r == NULL || !may_have_remote_records(r))
			continue;
		needed = true;
		if (t->stats.owner != TIER_OWNER_UNKNOWN)
			tier_report(t, r, RK_OBJECT_OK, "the log has remote records, but the topic has lost remote.storage.enable=true, "
			    "as after a rollback of the cluster metadata. They stay readable, and nothing is copied or expires. Set that "
			    "config again, or give them up with remote.log.delete.on.disable=true.");
	}
	return owns && !needed;
}

void
tier_held_review(struct tier *t)
{
	for (struct rk_node *n = rk_map_walk(&t->tiered_topics, NULL), *next; n != NULL; n = next) {
		struct tiered_topic *e = rk_of(n, struct tiered_topic, node);
		struct core_topic *topic = core_topic_of(t->core, e->id);
		next = rk_map_walk(&t->tiered_topics, n);
		if (topic == NULL) {
			forget(t, e);
		} else if (e->held && may_release(t, topic)) {
			RK_RARE("tier: a held topic is released");
			forget(t, e);
			core_tiering_release(topic);
		}
	}
}
