/* disks.c - see disks.h; and how a node opens them: none is changed before all are known to fit. */
#include "src/node/broker/broker.h"
#include "src/node/broker/disks.h"
#include "src/config/remote/tiering.h"
#include "src/node/inside.h"
#include "src/node/quorum/quorum.h"
#include "base/mem.h"
#include "base/say.h"
#include "storage/file.tbl"

#define UNFIT(d, ...) (snprintf((d)->why, sizeof (d)->why, __VA_ARGS__), false)

struct node_disks
node_disks_of(const struct conf *c)
{
	return (struct node_disks){ .dirs = c->dirs, .metadata = c->metadata_dir, .node_id = c->node_id,
		.lacks_store = c->remote_log_storage_system_enable && c->is_broker && !conf_tiers(c) };
}

/* The metadata's first, then each of the others. NULL: it is the metadata's again. */
static const char *
nth(const struct node_disks *d, uint32_t i)
{
	rk_assert(i <= d->dirs.count);
	return i == 0 ? d->metadata : strcmp(d->dirs.at[i - 1], d->metadata) != 0 ? d->dirs.at[i - 1] : NULL;
}

static bool
can_spare(const struct node_disks *d, const char *path)
{
	return d->dirs.count > 1 && strcmp(path, d->metadata) != 0;
}

/* To format what is only not mounted would hide its records, and fill the disk beneath it. */
static bool
missing(struct node_disks *d, const char *path)
{
	if (d->cluster_id[0] != '\0' && path == d->metadata) /* the next of log.dirs would be taken for it */
		return UNFIT(d, "%.400s has no meta.properties. If its disk is not mounted, mount it. If the disk is "
		    "lost, so is this node's metadata log: replace the node (doc/recovery.md).", path);
	if (d->cluster_id[0] != '\0')
		return UNFIT(d, "%.400s has no meta.properties. If its disk is not mounted, mount it. If the disk is "
		    "lost, remove it from log.dirs. If it is new, run: rookery-storage format --ignore-formatted "
		    "--no-initial-controllers -t %s -c FILE", path,
		    d->cluster_id);
	return UNFIT(d, "%.400s has no meta.properties. If its disk is not mounted, mount it. If this node is new, "
	    "run: rookery-storage format -t ID -c FILE, with the cluster ID (for a new cluster: rookery-storage "
	    "random-uuid)", path);
}

bool
node_disks_fit(struct rk_env *env, struct node_disks *d)
{
	const char *first = NULL, *absent = NULL;

	d->cluster_id[0] = d->why[0] = '\0';
	for (uint32_t i = 0; i <= d->dirs.count; i++) {
		const char *path = nth(d, i);
		struct st_meta m;
		char why[256];
		if (path == NULL)
			continue;
		enum rk_err err = st_meta_read(env, path, &m, why);
		if (err == RK_NOT_FOUND && absent == NULL)
			absent = path;
		if (err == RK_NOT_FOUND || (err == RK_KAFKA_STORAGE_ERROR && can_spare(d, path)))
			continue;
		if (err == RK_KAFKA_STORAGE_ERROR)
			return UNFIT(d, "%.400s/meta.properties cannot be read. Check the disk, and the owner and "
			    "permissions of the file.", path);
		if (err != RK_OK)
			return UNFIT(d, "%s.", why);
		if (first == NULL) {
			first = path;
			d->node_id = d->node_id < 0 ? m.node_id : d->node_id;
			snprintf(d->cluster_id, sizeof d->cluster_id, "%s", m.cluster_id);
		}
		if (strcmp(d->cluster_id, m.cluster_id) != 0)
			return UNFIT(d, "Cluster ID mismatch: %.400s belongs to cluster %s, but %.400s to cluster %s. "
			    "Remove the wrong one from log.dirs.",
			    path, m.cluster_id, first, d->cluster_id);
		if (m.node_id != d->node_id)
			return UNFIT(d, "Node ID mismatch: %.400s belongs to node %" PRId32 ", but node.id is "
			    "%" PRId32 ". Correct log.dirs or node.id. A new node needs empty directories.",
			    path, m.node_id, d->node_id);
	}
	rk_assert(absent != NULL || first != NULL);
	return absent == NULL || missing(d, absent);
}

struct old_formats {
	uint32_t count;
	char first[400];
};

static void
count_old(void *arg, const char *folder)
{
	struct old_formats *old = arg;

	if (old->count++ == 0)
		rk_str_copy(old->first, sizeof old->first, rk_str_of(folder));
}

bool
node_disks_readable(struct rk_env *env, struct node_disks *d)
{
	struct old_formats old = { 0 };

	node_takeover_old_formats(env, d->dirs, count_old, &old);
	return old.count == 0 || UNFIT(d, "%s holds messages in a format from before Kafka 0.11, which rookery cannot read "
	    "(such partitions: %" PRIu32 "; rookery-storage inspect lists them). Start Kafka again. From 4.0 on, its "
	    "cleaner converts compacted topics such as __consumer_offsets; copy any other topic into a new one, or wait "
	    "until retention has deleted those segments (doc/reference/migration.md).", old.first, old.count);
}

bool
node_disks_kafkas(struct rk_env *env, struct node_disks *d, struct node_found *found)
{
	char folder[PATH_MAX];

	snprintf(folder, sizeof folder, "%.*s/__cluster_metadata-0", PATH_MAX - 32, d->metadata);
	bool fit = node_takeover_look(env, folder, found);
	if (!found->there)
		return true;
	if (found->ours) /* Kafka may have run here since */
		return node_disks_readable(env, d);
	if (!fit)
		return UNFIT(d, "%s", found->why);
	if (d->lacks_store)
		return UNFIT(d, "Tiered storage is enabled, but no object store is configured, so Kafka's remote records cannot "
		    "be read. Keep the rsm.config.* settings of Aiven's plug-in (doc/reference/tiered-storage.md). "
		    "If Kafka used another plug-in, migrate with a mirror.");
	_Static_assert(sizeof d->why >= ST_KAFKAS_WHY, "room for why");
	return node_disks_readable(env, d) && node_takeover_whole(env, d->dirs, d->why);
}

/* --- a node opens them */

static const char *
lock_path(const char *dir, char path[PATH_MAX])
{
	snprintf(path, PATH_MAX, "%.*s/" ST_FILE_LOCK, PATH_MAX - 8, dir);
	return path;
}

/* *made: the lock file was not there before. */
static bool
lock_dir(struct node *n, const char *dir, bool *made)
{
	char path[PATH_MAX];
	struct rk_file *f;

	if (n->env->world->path_lock == NULL)
		return true;
	enum rk_err err = rk_file_open(n->env, lock_path(dir, path), RK_OPEN_READ, &f);
	bool absent = err == RK_NOT_FOUND;
	if (err == RK_OK)
		rk_file_drop(f);
	err = n->env->world->path_lock(n->env, path);
	*made = absent && err == RK_OK;
	if (err == RK_EXISTS)
		rk_say(RK_FATAL, "%s is in use by another process (rookery or Kafka): stop that one first.", dir);
	else if (err != RK_OK)
		rk_say(RK_FATAL, "%s cannot be locked (%s).", path, rk_err_name(err));
	return err == RK_OK;
}

/* Locks them all, and reads what Apache Kafka has left. meta: of each of log.dirs; version < 0: its disk fails.
 * A refusal leaves no new lock file behind: Kafka may run as another user, who could not open it. */
static bool
claim(struct node *n, struct node_disks *d, struct st_meta *meta)
{
	char why[256], path[PATH_MAX];
	bool *made = rk_mem_get((d->dirs.count + 1) * sizeof *made);
	bool good = lock_dir(n, d->metadata, &made[0]);

	for (uint32_t i = 0; good && i < d->dirs.count; i++)
		if (st_meta_read(n->env, d->dirs.at[i], &meta[i], why) != RK_OK)
			meta[i].version = -1;
		else if (nth(d, i + 1) != NULL)
			good = lock_dir(n, d->dirs.at[i], &made[i + 1]);
	if (good && !(good = node_disks_kafkas(n->env, d, n->kafkas)))
		rk_say(RK_FATAL, "%s", d->why);
	for (uint32_t i = 0; !good && i <= d->dirs.count; i++)
		if (made[i])
			(void)!rk_path_remove(n->env, lock_path(nth(d, i), path));
	rk_mem_put(made);
	return good;
}

/* Kafka before 3.7 wrote no directory.id. It is added, as later releases do. */
static enum rk_err
identify(struct node *n, const char *path, struct st_meta *m)
{
	if (!rk_uuid_zero(m->directory_id))
		return RK_OK;
	m->directory_id = rk_env_uuid(n->env);
	enum rk_err err = st_meta_write(n->env, path, m);
	if (err != RK_OK)
		rk_say(RK_ERROR, "A directory.id cannot be added to %s/meta.properties (%s). Check the disk, its free space and the "
		    "permissions.", path, rk_err_text(err));
	return err;
}

/* For a metadata.log.dir that is not one of log.dirs. */
static bool
identify_metadata(struct node *n, const struct node_disks *d)
{
	struct st_meta m;
	char why[256];

	if (conf_list_has(d->dirs, d->metadata))
		return true;
	if (st_meta_read(n->env, d->metadata, &m, why) == RK_OK && identify(n, d->metadata, &m) == RK_OK)
		return true;
	rk_say(RK_FATAL, "The directory %s cannot be opened.", d->metadata);
	return false;
}

/* The next of log.dirs. One whose disk fails is offline, if it can be spared. */
static bool
open_dir(struct node *n, const struct node_disks *d, struct st_meta *m)
{
	const char *path = d->dirs.at[n->dirs];
	struct st_dir_opened *how = &n->dir_opened[n->dirs];
	enum rk_err err = m->version < 0 ? RK_KAFKA_STORAGE_ERROR : identify(n, path, m);

	if (err == RK_OK)
		err = (n->kafkas->there ? st_dir_take_over : st_dir_open)(n->env, path, m, &n->dir[n->dirs], how);
	if (err == RK_OK) {
		st_dir_journal(n->dir[n->dirs++], (uint32_t)n->conf->rookery_journal_max_bytes);
		return true;
	}
	if (err != RK_KAFKA_STORAGE_ERROR || !can_spare(d, path)) {
		rk_say(RK_FATAL, "The directory %s cannot be opened (%s).", path, rk_err_name(err));
		return false;
	}
	*how = (struct st_dir_opened){ .broker_epoch = -1 };
	n->dir[n->dirs++] = st_dir_offline(n->env, path);
	return true;
}

/* The last stop was clean only when every one of them carries the same marker. False: all have failed. */
static bool
last_life(const struct node *n, int64_t *previous_epoch)
{
	bool any = false;

	for (uint32_t i = 0; i < n->dirs; i++) {
		const struct st_dir_opened *how = &n->dir_opened[i];
		if (st_dir_failed(n->dir[i]))
			continue;
		*previous_epoch = how->clean && (!any || how->broker_epoch == *previous_epoch) ? how->broker_epoch : -1;
		any = true;
	}
	if (!any)
		rk_say(RK_FATAL, "None of the directories in log.dirs can be read. Check the disks.");
	return any;
}

bool
node_disks_open(struct node *n)
{
	struct node_disks d = node_disks_of(n->conf);

	rk_assert(n->dirs == 0);
	n->kafkas = rk_new(struct node_found);
	if (!node_disks_fit(n->env, &d)) {
		rk_say(RK_FATAL, "%s", d.why);
		return false;
	}
	snprintf(n->cluster_id, sizeof n->cluster_id, "%s", d.cluster_id);
	n->dir = rk_mem_get(d.dirs.count * sizeof *n->dir);
	n->dir_opened = rk_mem_get(d.dirs.count * sizeof *n->dir_opened);
	struct st_meta *meta = rk_mem_get(d.dirs.count * sizeof *meta);
	bool good = claim(n, &d, meta) && identify_metadata(n, &d);
	while (good && n->dirs < d.dirs.count)
		good = open_dir(n, &d, &meta[n->dirs]);
	rk_mem_put(meta);
	return good && last_life(n, &n->previous_epoch);
}

void
node_disks_free(struct node *n)
{
	for (uint32_t i = 0; i < n->dirs; i++)
		st_dir_free(n->dir[i]);
	rk_mem_put(n->dir);
	rk_mem_put(n->dir_opened);
	rk_mem_put(n->kafkas);
}
