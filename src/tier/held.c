/* held.c - a topic stays tiered until there is evidence that its tiering was disabled.
 *
 * Metadata that was rolled back can lack remote.storage.enable=true too, and a log that is not tiered starts at its
 * first local segment. So each log directory has an empty file for each tiered topic. A topic that has the file but not
 * the config is held: its remote records stay readable, and nothing is copied or expires. */
#include "base/logging/rare.h"
#include "src/tier/owner.h"
#include "storage/file.tbl"

struct tiered_topic {
	struct rk_node node;
	struct rk_uuid id;
	bool saved; /* by this process. The directory's next checkpoint makes the file durable */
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

/* --- The files */

static bool
path_of(const struct tier *t, uint32_t dir, struct rk_uuid id, char to[PATH_MAX])
{
	struct st_dir *d = core_dir(t->core, dir);
	char text[RK_UUID_TEXT];

	return !st_dir_failed(d)
	    && snprintf(to, PATH_MAX, "%s/" ST_FILE_TIERED_TOPIC "%s", st_dir_path(d), rk_uuid_text(id, text)) < PATH_MAX;
}

static void
save(struct tier *t, struct tiered_topic *e)
{
	char path[PATH_MAX];
	struct rk_file *file;

	if (e->saved)
		return;
	e->saved = true;
	for (uint32_t i = 0; i < core_dirs(t->core); i++) {
		if (!path_of(t, i, e->id, path))
			continue;
		if (rk_file_open(t->env, path, RK_OPEN_CREATE, &file) == RK_OK)
			rk_file_drop(file);
		else
			e->saved = false;
	}
}

/* If a file stays, the next start holds the topic, and releases it again. */
static void
forget(struct tier *t, struct tiered_topic *e)
{
	char path[PATH_MAX];

	for (uint32_t i = 0; i < core_dirs(t->core); i++)
		if (path_of(t, i, e->id, path))
			(void)!rk_path_remove(t->env, path);
	rk_map_del(&t->tiered_topics, &e->node);
	rk_mem_put(e);
}

static void
on_listed(void *tier, const char *name, bool is_dir)
{
	const char *text = rk_after_prefix(name, ST_FILE_TIERED_TOPIC);
	struct rk_uuid id;

	if (!is_dir && text != NULL && rk_uuid_parse(rk_str_of(text), &id))
		add(tier, id);
}

void
tier_held_load(struct tier *t)
{
	for (uint32_t i = 0; i < core_dirs(t->core); i++)
		if (!st_dir_failed(core_dir(t->core, i)))
			(void)!rk_dir_list(t->env, st_dir_path(core_dir(t->core, i)), on_listed, t);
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
	save(t, e);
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
		} else {
			save(t, e);
		}
	}
}
