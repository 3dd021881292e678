/* storage_move.c - rookery storage inspect and give-back: from Apache Kafka and back to it (doc/migration.md).
 * Also accept-metadata-loss and accept-log-loss, the other actions that change the files of a stopped node. */
#include "src/cmd/server/format.h"
#include "src/cmd/posix.h"
#include "src/cmd/server/policies.h"
#include "src/cmd/server/server.h"
#include "src/cmd/server/server_store.h"
#include "src/cmd/server/storage_migrate.h"
#include "src/cmd/server/storage_mirrors.h"
#include "src/cmd/server/storage_extensions.h"
#include "src/host/tls/tls.h"
#include "src/node/broker/broker.h"
#include "src/node/quorum/quorum.h"
#include "storage/dir/dir.h"
#include "storage/commit/ring.h"
#include "storage/file.tbl"
#include "storage/manifest/check.h"
#include <fcntl.h>
#include <ftw.h>
#include <pwd.h>

enum { LANE = 1 };
static const struct conf no_voters; /* static ones stand in the file, and have no directories */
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
	int fd = open(in(f, dir, ST_FILE_LOCK), keep ? O_RDWR : O_RDONLY);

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
	*(uint32_t *)count += is_dir && node_takeover_partition(name);
}

static uint32_t
partitions_in(const char *dir)
{
	uint32_t count = 0;

	return rk_dir_list(cmd_env(), dir, count_partition, &count) == RK_OK ? count : 0;
}

/* --- what a start would refuse */

static const char *
first_in_use(struct cmd_format *f, const struct node_disks *d)
{
	const char *used = in_use(f, d->metadata, false) ? d->metadata : NULL;

	for (uint32_t i = 0; used == NULL && i < d->dirs.count; i++)
		used = in_use(f, d->dirs.at[i], false) ? d->dirs.at[i] : NULL;
	return used == NULL ? NULL
	    : rk_arena_print(&f->arena, "%s is in use by a running node: stop that node first.", used).at;
}

/* The node checks what Kafka has left. Without any metadata log, the partitions may be Kafka's all the same. */
static bool
first_start_fits(struct cmd_format *f, struct node_disks *d)
{
	const char *folder = in(f, d->metadata, METADATA);

	return has(f, folder, ST_FILE_METADATA_LOG) || st_kafkas_there(cmd_env(), folder) || node_disks_readable(cmd_env(), d);
}

/* Why rookery's metadata log cannot be used, or NULL. end, epoch and the voters in s are set if it can be opened. */
static const char *
read_ours(struct cmd_format *f, const char *folder, int64_t *end, int32_t *epoch, struct raft_start *s)
{
	struct st_mlog *log;

	if (st_mlog_open(cmd_env(), folder, LANE, &log) != RK_OK)
		return "the metadata log cannot be opened.";
	const struct st_mlog_info *info = st_mlog_info(log);
	*end = info->end;
	*epoch = info->epochs > 0 ? info->epoch[info->epochs - 1].epoch : info->snap.epoch;
	bool good = node_voters_find(cmd_env(), &no_voters, log, folder, &f->arena, s);
	st_mlog_close(log);
	return good ? NULL : "the voters cannot be read.";
}

#define OLD_FORMAT \
	"%s holds messages in a format from before Kafka 0.11, which rookery cannot serve (doc/reference/migration.md)."

static void
log_old_format(void *arg, const char *folder)
{
	(void)arg;
	rk_say(RK_WARN, OLD_FORMAT, folder);
}

static const char *
test_refusal(struct cmd_format *f, const struct conf *conf, struct node_disks *d)
{
	const char *folder = in(f, d->metadata, METADATA), *used = first_in_use(f, d);
	struct raft_start s = { .changes = 0 };
	struct node_found found;
	int64_t end;
	int32_t epoch;

	if (!node_disks_kafkas(cmd_env(), d, &found))
		return d->why;
	if (used != NULL) /* by this node, whose ID the directory has */
		rk_say(RK_INFO, "The node is running, so this test is for its next start, and leaves out the metadata log.");
	if (used != NULL || !has(f, folder, ST_FILE_METADATA_LOG))
		return NULL;
	node_takeover_old_formats(cmd_env(), d->dirs, log_old_format, NULL);
	return node_log_would_copy(cmd_env(), conf, folder) ? NULL : read_ours(f, folder, &end, &epoch, &s);
}

bool
cmd_storage_check(const struct conf *conf, struct node_disks *d, bool thorough)
{
	struct cmd_format f = { .conf = NULL };

	rk_arena_init(&f.arena, 64 << 20);
	const char *why = !first_start_fits(&f, d) ? d->why : thorough ? test_refusal(&f, conf, d) : NULL;
	if (why != NULL)
		rk_say(RK_ERROR, "%s", why);
	rk_arena_free(&f.arena);
	return why == NULL;
}

/* --- inspect */

static bool
refuse(const char *why)
{
	printf("The node would not start: %s\n", why);
	return false;
}

/* As format --initial-controllers takes them: who has lost a majority needs that (doc/recovery.md). */
static void
print_voters(const struct raft_start *s)
{
	const struct raft_voters *all = NULL;
	char dir[RK_UUID_TEXT];

	for (uint32_t i = 0; i < s->changes; i++)
		all = s->change[i].voters != NULL ? s->change[i].voters : all;
	for (uint32_t i = 0; all != NULL && i < all->count; i++) {
		const struct raft_voter *v = &all->voter[i];
		const struct raft_end *e = &v->ends.end[0];
		bool six = strchr(e->host, ':') != NULL;
		printf("%s%" PRId32 "@%s%s%s:%u:%s%s", i == 0 ? "Voters: " : "", v->key.id, six ? "[" : "", e->host, six ? "]" : "",
		    e->port, rk_uuid_text(v->key.dir, dir), i + 1 < all->count ? "," : "\n");
	}
}

/* NULL also if the log cannot be opened, which the callers report themselves. */
static const char *
mirror_obstacle(struct cmd_format *f, const char *folder)
{
	struct st_mlog *log;

	if (st_mlog_open(cmd_env(), folder, LANE, &log) != RK_OK)
		return NULL;
	const char *obstacle = cmd_storage_mirror_obstacle(log, folder, &f->arena);
	st_mlog_close(log);
	return obstacle;
}

static void
warn_of_ignored_rules(struct cmd_format *f, const char *folder, bool read_log)
{
	struct st_mlog *log;

	if (!read_log || st_mlog_open(cmd_env(), folder, LANE, &log) != RK_OK)
		log = NULL;
	cmd_storage_warn_of_extensions(f->conf, log, folder);
	if (log != NULL)
		st_mlog_close(log);
}

static bool
inspect_ours(struct cmd_format *f, const char *folder)
{
	struct raft_start s = { .changes = 0 };
	int64_t end = -1;
	int32_t epoch;

	if (f->conf != NULL && node_log_would_copy(cmd_env(), f->conf, folder)) {
		printf("The metadata is damaged. At startup, the node sets it aside and copies it from the quorum leader.\n");
		return true;
	}
	const char *why = read_ours(f, folder, &end, &epoch, &s), *obstacle = end < 0 ? NULL : mirror_obstacle(f, folder);
	if (end >= 0)
		printf("The metadata log is in rookery's format, up to offset %" PRId64 " in epoch %" PRId32 ". "
		    "rookery-storage give-back %s%s\n", end, epoch, obstacle == NULL ? "" : "would refuse it: ",
		    obstacle == NULL ? "converts it to Apache Kafka's format." : obstacle);
	print_voters(&s);
	warn_of_ignored_rules(f, folder, end >= 0);
	return why == NULL || refuse(why);
}

static void
print_old_format(void *arg, const char *folder)
{
	(void)arg;
	printf("Warning: " OLD_FORMAT "\n", folder);
}

static bool
inspect_metadata(struct cmd_format *f, struct node_disks *d)
{
	const char *folder = in(f, d->metadata, METADATA);
	struct node_found found;

	node_takeover_old_formats(cmd_env(), d->dirs, print_old_format, NULL);
	if (!first_start_fits(f, d) || !node_disks_kafkas(cmd_env(), d, &found))
		return refuse(d->why);
	if (has(f, folder, ST_FILE_METADATA_LOG))
		return in_use(f, d->metadata, false) || inspect_ours(f, folder);
	if (!found.there) {
		printf("There is no metadata log yet.\n");
		return true;
	}
	printf("The metadata log is in Apache Kafka's format: %" PRId64 " topics, metadata.version %s, up to offset "
	    "%" PRId64 " in epoch %" PRId32 ".\n",
	    found.topics, found.version > 0 ? meta_version_name(found.version) : "not set",
	    found.log.end, found.log.vote.epoch);
	if (found.log.torn > 0)
		printf("Its last %" PRIu64 " bytes are an incomplete write, and will be ignored.\n", found.log.torn);
	printf("At startup, rookery imports its %" PRId64 " records and keeps Kafka's files in "
	    "%s/" ST_KAFKAS_KEPT ".\n",
	    found.records, folder);
	return true;
}

static void
print_missing(void *dir, const char *topic, int32_t partition, const struct st_missing *missing)
{
	printf("Warning: %s/%s-%" PRId32 " is incomplete: %s. %s\n", *(const char **)dir, topic, partition, missing->text,
	    missing->accepted != ST_ACCEPT_NONE ? "accept-log-loss has been run for it."
						: "See \"Missing segments\" in doc/recovery.md.");
}

static void
inspect_segments(const char *dir)
{
	enum rk_err err = st_dir_accept_loss(cmd_env(), dir, ST_ACCEPT_NONE, print_missing, &dir);

	if (err != RK_OK)
		printf("Warning: %s cannot be checked for missing segments (%s). Check the disk and the permissions.\n", dir,
		    rk_err_text(err));
}

/* That a node runs is said last: all else may be asked before it is stopped. */
static bool
inspect_disks(struct cmd_format *f, struct node_disks *d)
{
	const char *used = first_in_use(f, d);

	if (!node_disks_fit(cmd_env(), d))
		return refuse(d->why);
	printf("Node %" PRId32 " of cluster %s.\n", d->node_id, d->cluster_id);
	for (uint32_t i = 0; i < d->dirs.count; i++) {
		const char *dir = d->dirs.at[i];
		bool runs = in_use(f, dir, false);
		printf("%s: %" PRIu32 " partitions, which stay as they are%s.\n", dir, partitions_in(dir), runs ? ""
		    : has(f, dir, ST_FILE_CLEAN_SHUTDOWN) ? "; clean shutdown"
		    : "; unclean shutdown, so log recovery runs at startup");
		if (!runs && !st_kafkas_there(cmd_env(), in(f, d->metadata, METADATA)))
			inspect_segments(dir);
	}
	return inspect_metadata(f, d) && (used == NULL || refuse(used));
}

/* Java's plugins, which the server refuses and the formatter does not mind. */
static bool
protects(struct cmd_format *f)
{
	struct conf_notes notes = { .arena = &f->arena };

	conf_protection(f->conf, &notes);
	cmd_policies_validate(f->conf, &notes);
	for (uint32_t i = 0; i < notes.count; i++)
		if (notes.at[i].level >= RK_ERROR)
			refuse(rk_arena_str(&f->arena, notes.at[i].text).at);
	return notes.errors == 0;
}

static void
print_tls_finding(void *arg, enum rk_level level, const char *line)
{
	(void)arg;
	if (level >= RK_ERROR)
		refuse(line);
	else
		printf("%s: %s\n", level == RK_WARN ? "Warning" : "Note", line);
}

int
cmd_storage_inspect(struct cmd_format *f)
{
	const char **dir = (const char **)f->args->rest;
	uint32_t dirs = (uint32_t)f->args->rest_count;

	if (cmd_given(f->args, "config") == (dirs > 0))
		return cmd_usage(f->args, "specify either directories or --config");
	if (dirs == 0 && !cmd_format_config(f, cmd_text(f->args, "config")))
		return 1;
	struct node_disks d = dirs == 0 ? node_disks_of(f->conf) : (struct node_disks){ { dir, dirs }, dir[0], .node_id = -1 };
	for (uint32_t i = 0; i < dirs; i++) {
		struct stat st;
		if (stat(dir[i], &st) == 0 && !S_ISDIR(st.st_mode))
			return cmd_fail(f->args, "%s is not a directory. Use --config for a properties file.", dir[i]);
		d.metadata = has(f, dir[i], METADATA) ? dir[i] : d.metadata;
	}
	bool good = (dirs > 0 || (protects(f) && cmd_server_store_valid(f->conf))) && inspect_disks(f, &d);
	good = (dirs > 0 || host_secure_inspect(f->conf, print_tls_finding, NULL)) && good;
	good = (dirs > 0 || cmd_server_check_node(f->conf) == 0) && good;
	good = (dirs > 0 || cmd_server_check_rules(f->conf, &f->arena) == 0) && good;
	printf("rookery-server %s start on these directories. Nothing was changed.\n", good ? "can" : "cannot");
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

/* Only a dynamic quorum needs the vote's directory, and Kafka before 3.8 cannot read a quorum-state that has one. */
static enum rk_err
write_vote(struct cmd_format *f, struct st_mlog *log, const char *folder)
{
	struct raft_start s = { .changes = 0 };
	bool dynamic = !node_voters_find(cmd_env(), &no_voters, log, folder, &f->arena, &s);

	for (uint32_t i = 0; i < s.changes; i++)
		dynamic |= s.change[i].version > 0 || s.change[i].voters != NULL;
	return st_kafkas_write_vote(log, folder, dynamic && !rk_uuid_zero(st_mlog_info(log)->vote.voted_dir));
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
			err = cmd_storage_migrate_configs(f->conf, log, folder);
		if (err == RK_OK)
			err = st_kafkas_write(log, folder, NULL, NULL, &segments);
		if (err == RK_OK)
			err = write_vote(f, log, folder);
	}
	st_mlog_close(log);
	if (err == RK_OK && gone(in(f, folder, "image")) && rk_dir_sync(env, folder) == RK_OK
	    && gone(in(f, folder, ST_FILE_METADATA_LOG ST_FILE_LMDB_LOCK)) && gone(in(f, folder, ST_FILE_METADATA_LOG)))
		return rk_dir_sync(env, folder);
	return err != RK_OK ? err : RK_KAFKA_STORAGE_ERROR;
}

/* Kafka 3.3 and 3.4 want equal meta.properties in all directories. At their metadata.version nothing refers to a
 * directory.id, and whoever needs one adds it again. */
static enum rk_err
drop_directory_ids(struct cmd_format *f, const char *folder)
{
	enum { VERSION_3_5_IV0 = 9 };
	const char **dir;
	uint32_t dirs = cmd_format_dirs(f, &dir);
	struct node_found found;
	enum rk_err err = RK_OK;

	if (dirs < 2 || !node_takeover_look(cmd_env(), folder, &found) || found.version == 0
	    || found.version >= VERSION_3_5_IV0)
		return RK_OK;
	for (uint32_t i = 0; err == RK_OK && i < dirs; i++) {
		struct st_meta m;
		char why[256];
		if (st_meta_read(cmd_env(), dir[i], &m, why) != RK_OK || rk_uuid_zero(m.directory_id))
			continue;
		memset(&m.directory_id, 0, sizeof m.directory_id);
		err = st_meta_write(cmd_env(), dir[i], &m);
	}
	return err;
}

/* The folder's owner, if root runs this command and is not that owner; else NULL. */
static const char *
owner_if_root(struct cmd_format *f, const char *folder)
{
	struct stat st;

	if (stat(folder, &st) != 0 || st.st_uid == geteuid() || geteuid() != 0)
		return NULL;
	/* cppcheck-suppress getpwuidCalled ; this command has one thread */
	const struct passwd *owner = getpwuid(st.st_uid);
	return owner != NULL ? owner->pw_name : rk_arena_print(&f->arena, "user %u", (unsigned)st.st_uid).at;
}

int
cmd_storage_give_back(struct cmd_format *f)
{
	const char **dir;

	if (!cmd_format_config(f, cmd_text(f->args, "config")))
		return 1;
	const char *folder = in(f, f->conf->metadata_dir, METADATA);
	bool ours = has(f, folder, ST_FILE_METADATA_LOG);
	struct node_disks d = node_disks_of(f->conf);
	const char *owner = owner_if_root(f, folder);
	if (!node_disks_fit(cmd_env(), &d))
		return cmd_fail(f->args, "%s", d.why);
	if (owner != NULL)
		return cmd_fail(f->args,
		    "Apache Kafka cannot write to files that root creates: run this command as %s, the owner of %s.", owner, folder);
	for (uint32_t i = 0, dirs = cmd_format_dirs(f, &dir); i < dirs; i++) {
		if (in_use(f, dir[i], true))
			return cmd_fail(f->args, "A node is running on %s: stop it first.", dir[i]);
		if (ours && has(f, dir[i], ST_FILE_JOURNAL) && !has(f, dir[i], ST_FILE_CLEAN_SHUTDOWN))
			return cmd_fail(f->args, "%s was not shut down cleanly, and Apache Kafka cannot read its "
			    "journal: start rookery-server once, and stop it.", dir[i]);
	}
	const char *obstacle = ours ? mirror_obstacle(f, folder) : NULL;
	if (obstacle != NULL)
		return cmd_fail(f->args, "Cannot give this node back: %s", obstacle);
	warn_of_ignored_rules(f, folder, ours);
	enum rk_err err = ours ? write_back(f, folder) : RK_OK;
	if (err == RK_OK)
		err = drop_directory_ids(f, folder);
	if (err == RK_OK)
		err = st_kafkas_bar(cmd_env(), folder, false);
	if (err != RK_OK)
		return cmd_fail(f->args, "Cannot convert %s to Apache Kafka's format (%s). No data was lost: check the "
		    "disk, and try again.", folder,
		    rk_err_text(err));
	printf("%s is in Apache Kafka's format%s: start Kafka with the same properties.\n",
	    folder, ours ? " now" : " already");
	return 0;
}

/* --- accept-metadata-loss */

int
cmd_storage_accept_metadata_loss(struct cmd_format *f)
{
	int64_t end;

	if (!cmd_format_config(f, cmd_text(f->args, "config")))
		return 1;
	struct node_disks d = node_disks_of(f->conf);
	const char *folder = in(f, d.metadata, METADATA), *owner = owner_if_root(f, d.metadata);
	if (!f->conf->is_controller)
		return cmd_fail(f->args, "This node is not a controller. It copies the metadata log when it starts.");
	if (!node_disks_fit(cmd_env(), &d))
		return cmd_fail(f->args, "%s", d.why);
	if (owner != NULL)
		return cmd_fail(f->args, "The node cannot write to files that root creates: run this command as %s, the owner "
		    "of %s.", owner, d.metadata);
	if (in_use(f, d.metadata, true))
		return cmd_fail(f->args, "A node is running on %s: stop it first.", d.metadata);
	if (st_kafkas_there(cmd_env(), folder))
		return cmd_fail(f->args, "%s holds a metadata log of Apache Kafka, which the node imports when it starts.", folder);
	enum rk_err err = node_log_accept_loss(cmd_env(), folder, &end);
	if (err != RK_OK)
		return cmd_fail(f->args, "Cannot write to %s (%s). Check the disk, and try again.", folder, rk_err_text(err));
	printf("Node %" PRId32 " will vote with a metadata log that ends at offset %" PRId64 ".\n", f->conf->node_id, end);
	return 0;
}

/* --- accept-log-loss */

static void
print_incomplete(void *count, const char *topic, int32_t partition, const struct st_missing *missing)
{
	printf("%s-%" PRId32 ": %s\n", topic, partition, missing->text);
	++*(uint32_t *)count;
}

int
cmd_storage_accept_log_loss(struct cmd_format *f)
{
	bool any = cmd_given(f->args, "include-replicated");
	uint32_t count = 0;

	if (!cmd_format_config(f, cmd_text(f->args, "config")))
		return 1;
	struct node_disks d = node_disks_of(f->conf);
	if (!node_disks_fit(cmd_env(), &d))
		return cmd_fail(f->args, "%s", d.why);
	for (uint32_t i = 0; i < d.dirs.count; i++) {
		const char *dir = d.dirs.at[i], *owner = owner_if_root(f, dir);
		if (owner != NULL)
			return cmd_fail(f->args, "The node cannot write to files that root creates: run this command as %s, the owner "
			    "of %s.", owner, dir);
		if (in_use(f, dir, true))
			return cmd_fail(f->args, "A node is running on %s: stop it first.", dir);
	}
	int status = 0;
	for (uint32_t i = 0; i < d.dirs.count; i++) {
		enum rk_err err = st_dir_accept_loss(cmd_env(), d.dirs.at[i], any ? ST_ACCEPT_ANY : ST_ACCEPT_UNREPLICATED,
		    print_incomplete, &count);
		if (err != RK_OK)
			status = cmd_fail(f->args, "Cannot update %s (%s). Check the disk and its free space, and try again.", d.dirs.at[i],
			    rk_err_text(err));
	}
	if (status == 0 && count == 0)
		printf("No segment is missing. Nothing was changed.\n");
	else if (status == 0)
		printf("At the next start, these partitions continue without the missing records, unless %s.\n",
		    any ? "another broker leads them" : "they have other replicas");
	return status;
}
