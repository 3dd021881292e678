/* log_open.c - see log_open.h.
 *
 * A new log is flushed before the node creates anything else in its folder. A blank log beside an image, a snapshot or
 * the file that keeps Kafka out has therefore been lost. That file is never set aside, so a controller that crashes
 * in the middle of this comes to the same conclusion again. */
#include "src/node/quorum/log_open.h"
#include "base/device.h"
#include "base/say.h"
#include "protocol/batch.h"
#include "src/node/inside.h"
#include "src/node/quorum/quorum.h"
#include "src/node/quorum/snapshot_file.h"
#include "storage/file.tbl"
#include "storage/metadata/mdb.h"

enum { LANE = 1, SCAN_BYTES = 1 << 20 };
#define FIRST_SNAPSHOT "00000000000000000000-0000000000" ST_FILE_METADATA_SNAPSHOT
#define JOIN(buf, ...) ((size_t)snprintf(buf, sizeof buf, __VA_ARGS__) < sizeof buf)

/* --- verification */

static enum rk_err
verify_batches(struct st_mlog *log)
{
	const struct st_mlog_info *info = st_mlog_info(log);
	enum rk_err err = RK_OK;
	struct rk_arena a;
	struct rk_str got;

	rk_arena_init(&a, SIZE_MAX);
	for (int64_t offset = info->start; err == RK_OK && offset < info->end; rk_arena_reset(&a)) {
		err = st_mlog_read(log, offset, info->end, SCAN_BYTES, &a, &got);
		rk_assert(err != RK_OK || got.len > 0);
		for (int32_t at = 0; err == RK_OK && at < got.len; at += (int32_t)kp_batch_bytes(got.at + at))
			offset = kp_batch_last(got.at + at) + 1;
	}
	rk_arena_free(&a);
	return err;
}

static enum rk_err
verify_newest_snapshot(struct st_mlog *log, const char *folder)
{
	struct st_mlog_snap id = st_mlog_info(log)->snap;
	char path[PATH_MAX];

	if (id.end == 0)
		return RK_OK;
	enum rk_err err = JOIN(path, "%s/" ST_SNAPSHOT_NAME, folder, id.end, id.epoch)
	    ? node_snapshot_verify(log->env, path, NULL, NULL) : RK_KAFKA_STORAGE_ERROR;
	if (err == RK_NOT_FOUND && st_mlog_info(log)->start == 0) /* the log has all that the snapshot had */
		return RK_OK;
	if (err != RK_OK)
		rk_say(RK_ERROR, "The metadata snapshot %s cannot be read (%s). Check the disk.", path, rk_err_name(err));
	return err == RK_NOT_FOUND ? RK_CORRUPT_MESSAGE : err;
}

/* --- the folder */

struct contents {
	bool barred;
	bool formatted;    /* it has the snapshot that rookery-storage format writes */
	bool used;         /* it is a log directory with partitions */
	char derived[64];  /* the image or one of the snapshots; empty: there is none */
	int64_t last_lost; /* the highest N of the folders lost-N */
};

static void
note_name(void *arg, const char *name, bool is_dir)
{
	struct contents *c = arg;
	bool snapshot = strlen(name) == strlen(FIRST_SNAPSHOT) && strcmp(name + 31, ST_FILE_METADATA_SNAPSHOT) == 0;
	int64_t number;

	c->barred |= strcmp(name, ST_FILE_KAFKA_BAR) == 0;
	c->formatted |= strcmp(name, FIRST_SNAPSHOT) == 0;
	c->used |= is_dir && node_takeover_partition(name);
	if (is_dir ? strcmp(name, "image") == 0 : snapshot && strcmp(name, FIRST_SNAPSHOT) != 0)
		rk_str_copy(c->derived, sizeof c->derived, rk_str_of(name));
	if (strncmp(name, ST_FILE_LOST_METADATA, 5) == 0 && rk_str_int(rk_str_of(name + 5), &number) && number < INT64_MAX)
		c->last_lost = rk_max(c->last_lost, number);
}

static enum rk_err
list(struct rk_env *env, const char *folder, struct contents *c)
{
	*c = (struct contents){ .barred = false };
	return rk_dir_list(env, folder, note_name, c);
}

static enum rk_err
move(struct rk_env *env, const char *folder, const char *name, const char *aside)
{
	char from[PATH_MAX], to[PATH_MAX];

	if (!JOIN(from, "%s/%s", folder, name) || !JOIN(to, "%s/%s", aside, name))
		return RK_KAFKA_STORAGE_ERROR;
	enum rk_err err = rk_path_rename(env, from, to);
	if (err == RK_OK)
		err = rk_dir_sync(env, aside);
	return err == RK_OK ? rk_dir_sync(env, folder) : err;
}

/* Sets the files aside, and replaces *log, which may be NULL, with a blank one. */
static enum rk_err
start_over(struct rk_env *env, const char *folder, bool controller, struct st_mlog **log)
{
	char aside[PATH_MAX];
	struct contents c;
	enum rk_err err = list(env, folder, &c);

	if (*log != NULL)
		st_mlog_close(*log);
	*log = NULL;
	if (!JOIN(aside, "%s/" ST_FILE_LOST_METADATA "%" PRId64, folder, c.last_lost + 1))
		return RK_KAFKA_STORAGE_ERROR;
	if (err == RK_OK && controller)
		err = st_kafkas_bar(env, folder, true);
	if (err == RK_OK && (err = rk_dir_make(env, aside)) == RK_OK && (err = rk_dir_sync(env, folder)) == RK_OK)
		err = move(env, folder, ST_FILE_METADATA_LOG, aside);
	while (err == RK_OK && (err = list(env, folder, &c)) == RK_OK && c.derived[0] != '\0')
		err = move(env, folder, c.derived, aside);
	if (err != RK_OK)
		return err;
	rk_say(RK_WARN, "Moved this node's remaining metadata to %s, and created an empty metadata log. You can delete that "
	    "directory once the cluster is healthy and has all its topics.", aside);
	return st_mlog_open(env, folder, LANE, log);
}

/* A commit whose sync failed in the last process may have left pages that only the page cache has. */
static bool
prepare_file(struct rk_env *env, const char *folder)
{
	char path[PATH_MAX];

	st_mdb_convert(folder, ST_FILE_METADATA_LOG);
	enum rk_err err = JOIN(path, "%s/" ST_FILE_METADATA_LOG, folder) ? rk_path_repair(env, path) : RK_KAFKA_STORAGE_ERROR;
	if (err == RK_OK)
		return true;
	rk_say(RK_FATAL, "The metadata log %s could not be checked against the disk (%s). Keep the file; free space "
	    "or repair the disk, then restart this node.", path, rk_err_text(err));
	return false;
}

/* RK_CORRUPT_MESSAGE: something is lost, which has been logged. *log may be open even then. */
static enum rk_err
open_verified(struct rk_env *env, const char *folder, bool read_all, struct st_mlog **log)
{
	struct contents c;
	enum rk_err err = st_mlog_open(env, folder, LANE, log);

	if (err == RK_OK && st_mlog_info(*log)->blank && (err = list(env, folder, &c)) == RK_OK
	    && (c.barred || c.derived[0] != '\0')) {
		rk_say(RK_ERROR, "Metadata log %s/log.mdb is missing or empty, although this node has run before.", folder);
		return RK_CORRUPT_MESSAGE;
	}
	if (err == RK_OK && read_all && (err = verify_batches(*log)) == RK_OK)
		err = verify_newest_snapshot(*log, folder);
	return err;
}

/* For a blank log. RK_CORRUPT_MESSAGE: the whole folder was removed from a log directory that has been used. */
static enum rk_err
verify_new_folder(struct rk_env *env, const char *root, const char *folder)
{
	struct contents c;
	enum rk_err err = list(env, folder, &c);

	if (err != RK_OK || c.formatted || (err = list(env, root, &c)) != RK_OK || !c.used)
		return err;
	rk_say(RK_ERROR, "The metadata directory %s is missing or empty, although this node has run before.", folder);
	return RK_CORRUPT_MESSAGE;
}

static enum rk_err
store_standing(struct st_mlog *log, enum raft_standing standing)
{
	enum rk_err err = st_mlog_set_standing(log, (uint8_t)standing);

	return err == RK_OK ? st_mlog_flush_wait(log) : err;
}

static bool
formatted_standalone(struct rk_env *env, const char *folder)
{
	char path[PATH_MAX];
	struct raft_change first;
	struct rk_arena a;
	struct rk_str bytes;

	rk_arena_init(&a, SIZE_MAX);
	bool alone = JOIN(path, "%s/" FIRST_SNAPSHOT, folder) && rk_env_slurp(env, path, &a, &bytes) == RK_OK
	    && node_voters_of(bytes, &a, &first) && first.voters != NULL && first.voters->count == 1;
	rk_arena_free(&a);
	return alone;
}

/* The voter set was in the log, so this can only go by the configuration. */
static bool
has_peers(struct rk_env *env, const struct conf *c, const char *folder)
{
	struct raft_voter self;

	if (!c->is_controller || c->voter_count > 1 || c->bootstrap_count > 1)
		return true;
	if (c->voter_count > 0 || c->bootstrap_count == 0)
		return false;
	node_voters_self(c, (struct rk_uuid){ { 0 } }, &self);
	for (const struct raft_end *e = self.ends.end; e < self.ends.end + self.ends.count; e++)
		if (e->port == c->bootstrap[0].port && strcmp(e->host, c->bootstrap[0].host) == 0)
			return false;
	return !formatted_standalone(env, folder);
}

bool
node_log_would_copy(struct rk_env *env, const struct conf *c, const char *folder)
{
	struct st_mlog *log;

	if (!has_peers(env, c, folder) || st_kafkas_there(env, folder))
		return false;
	enum rk_err err = st_mlog_open(env, folder, LANE, &log);
	if (err == RK_OK) {
		if ((err = verify_batches(log)) == RK_OK)
			err = verify_newest_snapshot(log, folder);
		st_mlog_close(log);
	}
	return err == RK_CORRUPT_MESSAGE;
}

bool
node_log_open(struct node *n)
{
	char folder[PATH_MAX];
	bool controller = n->conf->is_controller;

	if (!node_metadata_folder(n, folder) || !prepare_file(n->env, folder))
		return false;
	if (n->kafkas->there) /* node_takeover decides which log counts */
		return st_mlog_open(n->env, folder, LANE, &n->metadata_log) == RK_OK;
	/* A sole voter has nothing to gain from finding damage in records that it may never need. */
	bool peers = has_peers(n->env, n->conf, folder);
	enum rk_err err = rk_dir_make(n->env, folder);
	if (err == RK_OK)
		err = open_verified(n->env, folder, peers, &n->metadata_log);
	if (err == RK_OK && controller && peers && st_mlog_info(n->metadata_log)->blank)
		err = verify_new_folder(n->env, n->conf->metadata_dir, folder);
	bool lost = err == RK_CORRUPT_MESSAGE;
	if (lost && !peers) {
		rk_say(RK_FATAL, "This node knows no other controller to copy the metadata log from. If there are any, list them "
		    "in controller.quorum.bootstrap.servers. Otherwise restore %s from a backup, or run rookery-storage "
		    "accept-metadata-loss to start without any topics.", folder);
		return false;
	}
	if (lost)
		err = start_over(n->env, folder, controller, &n->metadata_log);
	if (err == RK_OK && st_mlog_info(n->metadata_log)->blank)
		err = store_standing(n->metadata_log, !controller ? RAFT_WHOLE : lost ? RAFT_ABSTAINING : RAFT_NEW);
	if (err != RK_OK)
		rk_say(RK_FATAL, "The metadata log in %s cannot be opened (%s). Check the permissions, the free space and the disk.",
		    folder, rk_err_text(err));
	return err == RK_OK;
}

void
node_log_close(struct node *n)
{
	if (n->metadata_log != NULL && !st_mlog_busy(n->metadata_log))
		st_mlog_close(n->metadata_log);
	n->metadata_log = NULL;
}

enum rk_err
node_log_accept_loss(struct rk_env *env, const char *folder, int64_t *end)
{
	struct st_mlog *log = NULL;
	enum rk_err err = rk_dir_make(env, folder);

	if (err == RK_OK)
		err = open_verified(env, folder, true, &log);
	if (err == RK_CORRUPT_MESSAGE)
		err = start_over(env, folder, true, &log);
	if (err == RK_OK) {
		*end = st_mlog_info(log)->end;
		err = store_standing(log, RAFT_WHOLE);
	}
	if (log != NULL)
		st_mlog_close(log);
	return err;
}
