/* storage_move.c - rookery storage inspect and give-back: from Apache Kafka and back to it (doc/moving.md). */
#include "src/cmd/format.h"
#include "src/cmd/posix.h"
#include "src/node/takeover.h"
#include "storage/dir.h"
#include "storage/journal.h"
#include <fcntl.h>
#include <ftw.h>

enum { LANE = 1 };
#define METADATA "__cluster_metadata-0"

static const char *
in(struct cmd_format *f, const char *dir, const char *name)
{
	return rk_arena_print(&f->arena, "%s/%s", dir, name).at;
}

static bool
has(struct cmd_format *f, const char *dir, const char *name)
{
	return access(in(f, dir, name), F_OK) == 0;
}

/* Whether a node has the directory. keep: from now on none gets it, until this process ends. */
static bool
in_use(struct cmd_format *f, const char *dir, bool keep)
{
	struct flock l = { .l_type = F_WRLCK, .l_whence = SEEK_SET };
	int fd = open(in(f, dir, ".lock"), keep ? O_RDWR : O_RDONLY);

	if (fd < 0) /* Kafka removes it when it stops */
		return false;
	if (keep)
		return fcntl(fd, F_SETLK, &l) != 0;
	bool used = fcntl(fd, F_GETLK, &l) == 0 && l.l_type != F_UNLCK;
	close(fd);
	return used;
}

static void
count_partition(void *count, const char *name, bool is_dir)
{
	const char *dash = strrchr(name, '-');
	int64_t index;

	*(uint32_t *)count += is_dir && dash != NULL && rk_str_int(rk_str_of(dash + 1), &index) && strcmp(name, METADATA) != 0;
}

static uint32_t
partitions_in(const char *dir)
{
	uint32_t count = 0;

	return rk_dir_list(cmd_env(), dir, count_partition, &count) == RK_OK ? count : 0;
}

/* --- inspect */

static bool
refuse(const char *why)
{
	printf("  A start is refused: %s\n", why);
	return false;
}

static bool
inspect_metadata(struct cmd_format *f, const char *folder)
{
	struct node_found found;

	if (has(f, folder, "log.mdb")) {
		printf("  The metadata log is rookery's. rookery-storage give-back makes it Apache Kafka's.\n");
		return true;
	}
	if (!st_kafkas_there(cmd_env(), folder)) {
		printf("  No metadata log has been begun.\n");
		return true;
	}
	if (!node_takeover_look(cmd_env(), folder, &found))
		return refuse(found.why);
	printf("  The metadata log is Apache Kafka's: %" PRId64 " topics, metadata.version %s, up to offset %" PRId64
	    " in epoch %" PRId32 ".\n", found.topics, found.version > 0 ? meta_version_name(found.version) : "not set",
	    found.log.end, found.log.vote.epoch);
	if (found.log.torn > 0)
		printf("  Its last %" PRIu64 " bytes are half written, and are left out.\n", found.log.torn);
	printf("  A start reads its %" PRId64 " records into rookery's, and keeps Kafka's files in %s/" ST_KAFKAS_KEPT ".\n",
	    found.records, folder);
	return true;
}

/* first: of the directory before it. */
static bool
inspect_dir(struct cmd_format *f, const char *dir, struct st_meta *first)
{
	struct st_meta m;
	char why[256];

	printf("%s\n", dir);
	enum rk_err err = st_meta_read(cmd_env(), dir, &m, why);
	if (err != RK_OK)
		return refuse(err == RK_NOT_FOUND ? "it has no meta.properties. If its disk is not mounted, mount it." : why);
	printf("  Node %" PRId32 " of cluster %s.\n", m.node_id, m.cluster_id);
	if (first->node_id < 0)
		*first = m;
	if (m.node_id != first->node_id || strcmp(m.cluster_id, first->cluster_id) != 0)
		return refuse("the directory before it is another node's. Correct log.dirs.");
	if (f->conf != NULL && m.node_id != f->conf->node_id)
		return refuse("node.id is another. Correct log.dirs or node.id.");
	if (in_use(f, dir, false))
		return refuse("a node is running on it. Stop that one first.");
	uint32_t partitions = partitions_in(dir);
	if (partitions > 0)
		printf("  %" PRIu32 " partitions, which stay as they are; %s.\n", partitions, has(f, dir, ".kafka_cleanshutdown")
		    ? "they were closed cleanly" : "they were not closed cleanly, so a start checks their ends");
	return !has(f, dir, METADATA) || inspect_metadata(f, in(f, dir, METADATA));
}

int
cmd_storage_inspect(struct cmd_format *f)
{
	const char **dir = (const char **)f->args->rest;
	uint32_t dirs = (uint32_t)f->args->rest_count;
	struct st_meta first = { .node_id = -1 };
	bool good = true;

	if (cmd_given(f->args, "config") == (dirs > 0))
		return cmd_usage(f->args, "give either directories or --config");
	if (dirs == 0 && !cmd_format_config(f, cmd_text(f->args, "config")))
		return 1;
	if (dirs == 0)
		dirs = cmd_format_dirs(f, &dir);
	for (uint32_t i = 0; i < dirs; i++)
		good &= inspect_dir(f, dir[i], &first);
	printf("rookery-server %s start on this. Nothing was changed.\n", good ? "can" : "cannot");
	return !good;
}

/* --- give-back */

static int
remove_one(const char *path, const struct stat *s, int kind, struct FTW *where)
{
	(void)s;
	(void)kind;
	(void)where;
	return remove(path);
}

static bool
gone(const char *path)
{
	return nftw(path, remove_one, 8, FTW_DEPTH | FTW_PHYS) == 0 || errno == ENOENT;
}

/* While log.mdb is there it counts, and a node of ours sets aside what is written here; Kafka is let in last. So this
 * may be broken off anywhere, and be begun again. */
static enum rk_err
write_back(struct cmd_format *f, const char *folder)
{
	struct rk_env *env = cmd_env();
	struct st_mlog *log;
	uint32_t segments;
	enum rk_err err = st_mlog_open(env, folder, LANE, &log);

	if (err != RK_OK)
		return err;
	const struct st_mlog_info *info = st_mlog_info(log);
	if (info->end > 0 || info->vote.epoch > 0) { /* else a takeover was broken off: Kafka's files are what counts */
		err = st_kafkas_there(env, folder) ? st_kafkas_set_aside(log, folder) : RK_OK;
		if (err == RK_OK)
			err = st_kafkas_write(log, folder, NULL, NULL, &segments);
		if (err == RK_OK)
			err = st_kafkas_write_vote(log, folder, !rk_uuid_zero(info->vote.voted_dir));
	}
	st_mlog_close(log);
	if (err == RK_OK && gone(in(f, folder, "image")) && rk_dir_sync(env, folder) == RK_OK
	    && gone(in(f, folder, "log.mdb-lock")) && gone(in(f, folder, "log.mdb")))
		return rk_dir_sync(env, folder);
	return err != RK_OK ? err : RK_KAFKA_STORAGE_ERROR;
}

int
cmd_storage_give_back(struct cmd_format *f)
{
	const char **dir;

	if (!cmd_format_config(f, cmd_text(f->args, "config")))
		return 1;
	const char *folder = in(f, f->conf->metadata_dir, METADATA);
	bool ours = has(f, folder, "log.mdb");
	for (uint32_t i = 0, dirs = cmd_format_dirs(f, &dir); i < dirs; i++) {
		if (!has(f, dir[i], "meta.properties"))
			return cmd_fail(f->args, "%s has no meta.properties. If its disk is not mounted, mount it.", dir[i]);
		if (in_use(f, dir[i], true))
			return cmd_fail(f->args, "A node is running on %s: stop it first.", dir[i]);
		if (ours && has(f, dir[i], ST_JOURNAL_FILE) && !has(f, dir[i], ".kafka_cleanshutdown"))
			return cmd_fail(f->args, "%s was not closed cleanly, and Apache Kafka does not read its journal: start "
			    "rookery-server once, and stop it.", dir[i]);
	}
	enum rk_err err = ours ? write_back(f, folder) : RK_OK;
	if (err == RK_OK)
		err = st_kafkas_bar(cmd_env(), folder, false);
	if (err != RK_OK)
		return cmd_fail(f->args, "%s is not given back (%s). Nothing is lost: look at the disk, and try again.", folder,
		    rk_err_text(err));
	printf("%s is Apache Kafka's%s: start it with the same properties.\n", folder, ours ? " now" : " already");
	return 0;
}
