/* ti_clone.c - a second cluster with the same ID, host names and bucket, restored from backups on a network of its own.
 *
 * One clone runs beside the original, and must not change the bucket. Another succeeds the original with its current
 * logs and its earliest metadata, and must delete nothing even as the owner. The model does not see a clone's logs, but
 * it checks every DELETE. A clone's files are copies, or else images that no broker can tell from the originals. See
 * ti_owner.h. */
#include <sys/stat.h>
#include "protocol/gen/delete_topics.h"
#include "protocol/gen/incremental_alter_configs.h"
#include "src/node/inside.h"
#include "src/tier/owner.h"
#include "storage/log/log_in.h"
#include "tests/sim/tier/ti_owner.h"

enum { BESIDE, ROLLED_BACK, CLONES };
enum { TOPIC_RESOURCE = 2, WRITE_PATIENCE = 200 * MS };
#define INTERVAL "remote.log.manager.task.interval.ms="

struct file {
	struct file *next;
	const char *path; /* below the node's root */
	struct rk_str bytes;
	int64_t born_us;
};

struct backup { /* of all nodes at one moment, as by snapshots of their disks */
	struct file *files[CL_NODES];
	struct sim_mdisk *mdisk[CL_NODES];
	bool lacks_data[CL_NODES], lacks_second[CL_NODES]; /* the directory was removed from log.dirs */
	int64_t generation; /* of the last claim in the store */
	int64_t metadata_end;
	bool untiered;      /* it has the topics, and they are not tiered yet */
};

struct clone {
	struct cl cl;
	struct sim_net net;
	struct cl_client operator;
	struct clone_endpoint {
		struct rk_objects objects;
		struct ti_endpoint store;
		struct clone *clone;
	} endpoint[CL_NODES];
	const char *settings[TI_SETTINGS + 1];
	bool stopped, may_write;
	uint32_t refused;       /* one bit for each node ID that has found another owner */
	bool expects_objection; /* it is an image, and as recent as the last claim */
	int64_t claimed;               /* the generation of its latest tentative claim */
	uint32_t objectors;            /* one bit for each index of an original broker that could renew ever since */
	int64_t recorded_us[CL_NODES]; /* when that broker last had no write to the remote metadata pending */
};

static struct clone *clones[CLONES];
static struct backup earliest, early, current;

bool
ti_in_clone(const struct rk_env *env)
{
	const struct cl *cl = rk_of((struct rk_env *)(uintptr_t)env, struct cl_node, w.env)->cl;

	return (clones[BESIDE] != NULL && cl == &clones[BESIDE]->cl)
	    || (clones[ROLLED_BACK] != NULL && cl == &clones[ROLLED_BACK]->cl);
}

/* --- Backups */

struct saving {
	const struct cl_node *node;
	struct file **files;
};

static void
save_file(void *arg, const char *path, struct sim_inode *inode, uint64_t size)
{
	const struct saving *s = arg;
	struct file *f = rk_arena_get(&ti.arena, 1, sizeof *f);
	char *bytes = rk_arena_raw(&ti.arena, size + 1);

	rk_assert(size == 0 || sim_inode_peek(inode, false, 0, bytes, (uint32_t)size));
	*f = (struct file){ *s->files, rk_arena_print(&ti.arena, "%s%c", path + strlen(s->node->root), '\0').at,
		{ bytes, (int32_t)size }, *sim_disk_birth(s->node->disk, path) };
	*s->files = f;
}

static void
free_backup(struct backup *b)
{
	for (uint32_t i = 0; i < CL_NODES; i++)
		if (b->mdisk[i] != NULL)
			sim_mdisk_free(b->mdisk[i]);
	memset(b, 0, sizeof *b);
}

static void
save(struct backup *b)
{
	free_backup(b);
	cl_tell(ti.cl, "all nodes are backed up");
	b->generation = ti_claim_generation(false);
	for (uint32_t i = 0; i < ti.cl->nodes; i++) {
		const struct cl_node *n = &ti.cl->node[i];
		sim_disk_each(n->disk, false, n->root, save_file, &(struct saving){ n, &b->files[i] });
		b->lacks_data[i] = n->unlisted == n->data;
		b->lacks_second[i] = n->unlisted == n->second;
		sim_mdisk_copy(b->mdisk[i] = sim_mdisk_new(), n->mdisk);
		b->metadata_end = rk_max(b->metadata_end, sim_mdisk_end(n->mdisk));
	}
}

static void
make_folder(struct cl_node *n, char *path)
{
	char *slash = strrchr(path, '/');

	(void)!rk_dir_make(&n->w.env, path);
	*slash = '\0';
	(void)!sim_disk_syncdir(n->disk, slash == path ? "/" : path);
	*slash = '/';
}

static void
restore_files(struct cl_node *n, const struct file *f, bool metadata)
{
	char path[PATH_MAX];

	for (; f != NULL; f = f->next) {
		snprintf(path, sizeof path, "%s%s", n->root, f->path);
		if (rk_str_has_prefix(rk_str_of(path), rk_str_of(n->meta)) != metadata)
			continue;
		for (char *slash = path; (slash = strchr(slash + 1, '/')) != NULL; *slash = '/') {
			*slash = '\0';
			make_folder(n, path);
		}
		rk_assert(rk_env_spill(&n->w.env, path, f->bytes.at, (uint32_t)f->bytes.len) == RK_OK);
		if (ti.plan.images)
			*sim_disk_birth(n->disk, path) = f->born_us;
	}
}

/* --- A clone */

static void
start_request(struct rk_objects *objects, struct rk_object_request *r)
{
	struct clone_endpoint *e = rk_of(objects, struct clone_endpoint, objects);
	struct st_claim claim;
	bool tentative = r->verb == RK_OBJECT_PUT && st_claim_parse(ti.cl->cluster_id, r->key, &claim) && !claim.firm;

	if ((r->verb == RK_OBJECT_PUT || r->verb == RK_OBJECT_DELETE) && !(tentative && ti.plan.images)
	    && !e->clone->may_write)
		cl_fail(&e->clone->cl, "node %d of a clone %s %s", e->store.node->id, r->verb == RK_OBJECT_PUT ? "puts" : "deletes",
		    r->key);
	if (tentative && e->clone->claimed <= ti_claim_generation(true))
		e->clone->objectors = (1u << ti.cl->nodes) - 1;
	if (tentative)
		e->clone->claimed = rk_max(e->clone->claimed, claim.generation);
	ti.covered[TI_CLONE_CLAIM] += tentative && !e->clone->may_write;
	e->store.objects.start(&e->store.objects, r);
}

static void
cancel_request(struct rk_objects *objects, struct rk_object_request *r)
{
	struct rk_objects *store = &rk_of(objects, struct clone_endpoint, objects)->store.objects;

	store->cancel(store, r);
}

static struct core_partition *
replica_of(const struct cl_node *n, const struct ti_log *l)
{
	return n->broker && n->state == CL_UP
	    ? core_partition(core_topic_of(n->node->core, l->part->topic->id), l->part->index) : NULL;
}

static void
observe(struct cl_node *n)
{
	struct clone *c = rk_of(n->cl, struct clone, cl);
	const struct tier *t = n->broker ? n->node->shared.tier : NULL;

	if (t == NULL || !tier_running(t))
		return;
	if (t->stats.owner == TIER_OWNER_OTHER)
		c->refused |= 1u << n->id;
	if (c == clones[ROLLED_BACK])
		ti_each_log(l) {
			const struct core_partition *p = replica_of(n, l);
			if (p != NULL && p->log != NULL && st_log_start(p->log) > ti_required_start(l))
				ti_fail(l, "after a rollback, node %d starts its log at %" PRId64 ", but offset %" PRId64 " must be kept",
				    n->id, st_log_start(p->log), ti_required_start(l));
		}
}

void
ti_check_clone_append(struct st_log *log, int32_t epoch)
{
	const struct st_epochs *epochs = ti_in_clone(st_log_env(log)) ? st_log_epochs(log) : NULL;

	if (epochs != NULL && epoch < st_epochs_last(epochs))
		cl_fail(ti.cl, "a clone appends to %s in epoch %d, after epoch %d", log->entry->topic, epoch, st_epochs_last(epochs));
}

static struct clone *
start_clone(int kind, const struct backup *data, const struct backup *metadata)
{
	struct clone *c = clones[kind] = rk_new(struct clone);
	struct cl *cl = &c->cl, *original = ti.cl;

	*cl = (struct cl){ .sim = original->sim, .net = &c->net, .peer = original, .label = "clone: ", .seed = original->seed,
		.cluster_id = original->cluster_id, .settings = c->settings, .plan = original->plan, .on_round = observe };
	bool hasty = kind == BESIDE && ti_percent(50);
	for (uint32_t i = 0; original->settings[i] != NULL; i++)
		c->settings[i] = hasty && strstr(original->settings[i], INTERVAL) != NULL ? INTERVAL "100" : original->settings[i];
	snprintf(cl->root, sizeof cl->root, "%.30s/c%d", original->root, kind);
	(void)mkdir(cl->root, 0755);
	sim_net_init(cl->net, cl->sim);
	cl_build(cl);
	cl_client_init(cl, &c->operator, CL_CLIENT_PLACE + 7);
	for (uint32_t i = 0; i < cl->nodes; i++) {
		struct cl_node *n = &cl->node[i];
		c->endpoint[i] = (struct clone_endpoint){ ti.endpoint[i].objects,
			{ .objects = ti.endpoint[i].objects, .node = n }, c };
		c->endpoint[i].objects.start = start_request;
		c->endpoint[i].objects.cancel = cancel_request;
		if (n->broker)
			n->w.env.objects = &c->endpoint[i].objects;
		restore_files(n, data->files[i], false);
		restore_files(n, metadata->files[i], true);
		sim_mdisk_copy(n->mdisk, metadata->mdisk[i]);
		n->unlisted = data->lacks_data[i] ? n->data : data->lacks_second[i] ? n->second : NULL;
		n->lives = 1; /* so that it is not formatted */
		cl_restart_within(n, 500 * MS);
	}
	return c;
}

static void
stop_clone(struct clone *c)
{
	if (c == NULL || c->stopped)
		return;
	c->stopped = true;
	cl_client_free(&c->operator);
	for (struct cl_node *n = c->cl.node; n < c->cl.node + c->cl.nodes; n++) {
		n->down_until_us = INT64_MAX;
		if (n->state != CL_DOWN)
			cl_node_die(n, false);
	}
}

static bool
is_refused(void)
{
	const struct clone *c = clones[clones[ROLLED_BACK] != NULL ? ROLLED_BACK : BESIDE];

	for (const struct cl_node *n = c->cl.node; n < c->cl.node + c->cl.nodes; n++)
		if (n->broker && !c->stopped && (c->refused >> n->id & 1) == 0)
			return ti_waiting("node %d of the clone does not notice the bucket's owner", n->id);
	return true;
}

static void
ignore(struct cl_ask *a, const void *res)
{
	(void)a;
	(void)res;
}

/* What somebody may do to a copy that seems to be of no importance. */
static void
abuse(struct clone *c)
{
	struct rk_str name = rk_str_of(ti_some_log()->part->topic->name);
	struct kp_incremental_alter_configs_req_resources_configs configs[] = {
		{ .name = rk_lit("local.retention.ms"), .value = rk_lit("-2") },
		{ .name = rk_lit("remote.copy.lag.ms"), .value = rk_lit("0") },
		{ .name = rk_lit("retention.ms"), .value = rk_lit("1") },
		{ .name = rk_lit("remote.storage.enable"), .value = rk_lit("false") },
		{ .name = rk_lit("remote.log.delete.on.disable"), .value = rk_lit("true") } };
	struct kp_incremental_alter_configs_req_resources r = { .resource_type = TOPIC_RESOURCE, .resource_name = name,
		.configs = { configs, ti_percent(75) ? 3 : 5 } };
	struct kp_delete_topics_req_topics topic = { .name = name };
	int32_t broker = cl_some_broker(&c->cl);

	if (ti_percent(15))
		cl_ask(&c->operator, broker, KP_DELETE_TOPICS, 6, &(struct kp_delete_topics_req){ .topics = { &topic, 1 },
		    .timeout_ms = 1000 }, TI_TIMEOUT, ignore, NULL);
	else
		cl_ask(&c->operator, broker, KP_INCREMENTAL_ALTER_CONFIGS, 1,
		    &(struct kp_incremental_alter_configs_req){ .resources = { &r, 1 } }, TI_TIMEOUT, ignore, NULL);
}

/* With write.caching, a failed disk may lose acknowledged records. */
static void
disturb(struct clone *c)
{
	struct cl_node *n = &c->cl.node[ti_below(c->cl.nodes)];

	if (n->state != CL_UP)
		return;
	if (!c->cl.plan.caching && ti_percent(60)) {
		cl_disk_fail(n, ti_percent(50) ? CL_FULL : CL_SYNC_EIO);
		ti.covered[TI_CLONE_DISK]++;
	} else {
		cl_node_die(n, false);
		cl_restart_within(n, SECOND);
	}
}

/* --- The scenarios */

static bool
original_owns(void)
{
	return ti_owns(ti.cl);
}

bool
ti_back_up_metadata(void)
{
	if (!ti.plan.clones && !ti.plan.rolls_back)
		return true;
	if (!ti_await(original_owns))
		return false;
	if (ti.plan.rolls_back)
		save(&earliest);
	return true;
}

static bool
topics_exist(void)
{
	for (uint32_t t = 0; t < ti.cl->plan.topics; t++)
		if (!ti.cl->topic[t].made)
			return ti_waiting("t%u is not created", t);
	return true;
}

bool
ti_back_up_untiered(void)
{
	if (!ti.plan.rolls_back || ti_percent(30))
		return true;
	if (!ti_await(topics_exist))
		return false;
	save(&earliest);
	earliest.untiered = true;
	return true;
}

void
ti_back_up(void)
{
	if (ti.plan.clones && ti_percent(65))
		save(&early);
	if (ti.plan.rolls_back && ti_percent(35))
		save(&earliest);
}

/* A renewal needs a running owner, its disk, the remote metadata and the store. */
static bool
can_renew(struct clone *c, uint32_t i)
{
	const struct cl_node *n = &ti.cl->node[i];
	const struct tier *t = n->broker && n->state == CL_UP && !node_failed(n->node) ? n->node->shared.tier : NULL;
	int64_t now_us = ti.cl->sim->now_us;

	if (t == NULL || t->writes.count == 0)
		c->recorded_us[i] = now_us;
	return t != NULL && tier_running(t) && t->stats.owner == TIER_OWNER_SELF && n->w.asleep_us <= now_us
	    && n->w.disk_us <= SIM_DISK_US && tier_loaded(t, NULL) && now_us - c->recorded_us[i] < WRITE_PATIENCE
	    && now_us >= ti.slow_until_us && (ti.endpoint[i].fault == TI_HEALTHY || now_us >= ti.endpoint[i].until_us);
}

static void
track_objectors(struct clone *c)
{
	for (uint32_t i = 0; i < ti.cl->nodes; i++)
		if (!can_renew(c, i))
			c->objectors &= ~(1u << i);
	if (c->objectors != 0 || c->claimed == 0)
		return;
	if (c->claimed <= ti_claim_generation(true)) {
		c->claimed = 0;
		return;
	}
	cl_tell(ti.cl, "the original cannot renew its claim");
	ti.covered[TI_CLONE_UNOPPOSED]++;
	stop_clone(c);
}

/* A clone is always refused. Only a current image needs the original's objection, and stops when none can come. */
bool
ti_start_clone(void)
{
	if (!ti.plan.clones || !ti_await(original_owns))
		return false;
	if (ti.slow_until_us > ti.cl->sim->now_us && !ti_run_for(ti.slow_until_us - ti.cl->sim->now_us))
		return false;
	if (early.mdisk[0] == NULL)
		save(&early);
	bool outdated = ti_claim_generation(true) > early.generation + 1;
	struct clone *c = start_clone(BESIDE, &early, &early);
	ti.covered[outdated ? TI_CLONE_OUTDATED : TI_CLONE_CURRENT]++;
	c->expects_objection = !outdated && ti.plan.images;
	cl_chaos_start(ti.cl);
	if (!outdated && ti_percent(60)) /* one broker is enough to object, and a copy needs none */
		ti_store_fail(TI_DOWN, ti_percent(30) ? ~0u : ~(1u << cl_some_broker(ti.cl)), 100, ti_below(10 * SECOND));
	for (int64_t n = 4 + ti_below(8); n > 0 && ti_run_for(ti_below(2 * SECOND)) && !c->stopped; n--)
		ti_percent(25) ? disturb(c) : abuse(c);
	if (!c->stopped)
		cl_heal(&c->cl);
	cl_heal(ti.cl);
	if (ti_await(is_refused) && !c->stopped)
		abuse(c);
	ti_run_for(3 * SECOND);
	stop_clone(c);
	if (c->expects_objection) /* a restarting original yields to the image's tentative claim */
		ti_take_ownership(ti.cl);
	bool owns = ti_await(original_owns);
	ti_stop_taking_ownership();
	return owns;
}

/* What the operator does about the LOSS lines of --take-ownership, and about a held topic. */
static bool
configs_repeated(void)
{
	struct clone *c = clones[ROLLED_BACK];
	struct kp_incremental_alter_configs_req_resources_configs configs[] = {
		{ .name = rk_lit("retention.ms"), .value = rk_lit("-1") },
		{ .name = rk_lit("retention.bytes"), .value = rk_lit("-1") },
		{ .name = rk_lit("remote.storage.enable"), .value = rk_lit("true") } };

	for (const struct cl_node *n = c->cl.node; n < c->cl.node + c->cl.nodes; n++)
		ti_each_log(l) {
			if (n->state != CL_UP)
				return ti_waiting("node %d of the clone is down", n->id);
			const struct core_partition *p = replica_of(n, l);
			if (p == NULL || (p->topic->conf->retention_ms < 0 && p->topic->conf->retention_bytes < 0))
				continue;
			struct kp_incremental_alter_configs_req_resources r = { .resource_type = TOPIC_RESOURCE,
				.resource_name = rk_str_of(l->part->topic->name), .configs = { configs, 2 + ti_percent(50) } };
			cl_ask(&c->operator, cl_some_broker(&c->cl), KP_INCREMENTAL_ALTER_CONFIGS, 1,
			    &(struct kp_incremental_alter_configs_req){ .resources = { &r, 1 } }, TI_TIMEOUT, ignore, NULL);
			return ti_waiting("%s keeps its former retention", l->name);
		}
	return true;
}

static bool
successor_owns(void)
{
	return ti_owns(&clones[ROLLED_BACK]->cl);
}

/* Nothing has announced a loss, so every batch that a replica has left to the store must still be there. */
static void
check_store(void)
{
	ti_each_log(l)
		for (uint32_t i = 0; i < l->count; i++)
			if (l->path[i]->evicted_by != 0 && !ti_expendable(l->path[i]) && !ti_in_store(l->path[i]))
				ti_fail(l, "offset %" PRId64 " has left the store after a rollback of the metadata", l->path[i]->base);
}

void
ti_roll_back(void)
{
	if (!ti.plan.rolls_back)
		return;
	if (ti_percent(25)) {
		save(&earliest);
		cl_chaos_start(ti.cl);
		ti_run_for(ti_below(3 * SECOND));
		cl_heal(ti.cl);
	}
	ti_stop_taking_ownership();
	for (struct cl_node *n = ti.cl->node; n < ti.cl->node + ti.cl->nodes; n++) {
		n->down_until_us = INT64_MAX;
		if (n->state != CL_DOWN)
			cl_node_die(n, false);
	}
	save(&current);
	struct clone *c = start_clone(ROLLED_BACK, &current, &earliest);
	c->may_write = ti.plan.images && ti_claimed_offset() <= earliest.metadata_end; /* nothing tells this from a restart */
	ti.covered[TI_ROLLED_RECENT] += c->may_write;
	if (!(c->may_write ? ti_run_for(ti_below(15 * SECOND)) : ti_await(is_refused)) || !ti_await(configs_repeated))
		return;
	disturb(c);
	ti_run_for(ti_below(4 * SECOND));
	c->may_write = true;
	ti_take_ownership(&c->cl);
	for (int64_t n = ti_below(6); n > 0 && ti_run_for(ti_below(2 * SECOND)); n--)
		disturb(c);
	cl_heal(&c->cl);
	if (ti_await(successor_owns) && ti_run_for(25 * SECOND))
		check_store();
	ti.covered[TI_ROLLED_BACK]++;
	ti.covered[TI_UNTIERED] += earliest.untiered;
}

void
ti_clones_after_event(void)
{
	if (clones[BESIDE] != NULL && clones[BESIDE]->expects_objection && !clones[BESIDE]->stopped)
		track_objectors(clones[BESIDE]);
	for (int i = 0; i < CLONES; i++)
		if (clones[i] != NULL && !clones[i]->stopped)
			cl_nodes_look(&clones[i]->cl);
}

void
ti_clones_shut_down(void)
{
	ti_stop_taking_ownership();
	for (int i = 0; i < CLONES; i++)
		if (clones[i] != NULL) {
			stop_clone(clones[i]);
			cl_shut_down(&clones[i]->cl);
		}
}

void
ti_clones_release(void)
{
	for (int i = 0; i < CLONES; i++) {
		if (clones[i] != NULL)
			cl_release(&clones[i]->cl);
		rk_mem_put(clones[i]);
		clones[i] = NULL;
	}
	free_backup(&earliest);
	free_backup(&early);
	free_backup(&current);
}
