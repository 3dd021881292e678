/* takeover.c - see takeover.h. */
#include "src/node/quorum/takeover.h"
#include "base/say.h"
#include "protocol/batch.h"
#include "protocol/gen/metadata_records.h"
#include "src/meta/meta.h"
#include "storage/file.tbl"

enum { ZK_MIGRATION = 1, ZK_PRE_MIGRATION = 2, FEATURES_MAX = 16 };

struct look {
	struct node_found *found;
	struct rk_arena arena;
	int16_t level[FEATURES_MAX]; /* of meta_supported */
	char unknown[64];            /* a feature that is on, and is none of those */
	bool migrating;
};

static void
feature(struct look *l, const struct kp_feature_level_record *r)
{
	rk_assert(meta_supported_count <= FEATURES_MAX);
	for (uint32_t i = 0; i < meta_supported_count; i++)
		if (rk_str_is(r->name, meta_supported[i].name)) {
			l->level[i] = r->feature_level;
			return;
		}
	if (r->feature_level > 0)
		rk_str_copy(l->unknown, sizeof l->unknown, r->name);
	else if (rk_str_is(r->name, l->unknown))
		l->unknown[0] = '\0';
}

static void
heard(void *arg, int16_t type, int16_t version, const void *record, int64_t offset)
{
	struct look *l = arg;

	(void)version;
	(void)offset;
	l->found->records++;
	l->found->topics += (type == KP_TOPIC_RECORD) - (type == KP_REMOVE_TOPIC_RECORD);
	if (type == KP_FEATURE_LEVEL_RECORD)
		feature(l, record);
	if (type == KP_ZK_MIGRATION_STATE_RECORD) {
		int8_t state = ((const struct kp_zk_migration_state_record *)record)->zk_migration_state;
		l->migrating = state == ZK_MIGRATION || state == ZK_PRE_MIGRATION;
	}
}

static enum rk_err
batch(void *arg, const uint8_t *b, bool of_snapshot)
{
	struct look *l = arg;

	(void)of_snapshot;
	rk_arena_reset(&l->arena);
	return meta_each(b, (uint32_t)kp_batch_bytes(b), &l->arena, heard, l);
}

/* What is said here goes before what else is wrong: a release that is too new has records that are not understood. */
static bool
unfit(const struct look *l, char why[ST_KAFKAS_WHY])
{
	const struct meta_supported *s = meta_supported;

	if (l->migrating)
		return snprintf(why, ST_KAFKAS_WHY, "The cluster is being migrated from ZooKeeper. Finish that "
		    "migration with Kafka 3.9 first.");
	if (l->level[0] == 0 && l->found->topics > 0)
		return snprintf(why, ST_KAFKAS_WHY, "The metadata log has no metadata.version, as with Kafka 3.2 and earlier: "
		    "upgrade Kafka first, and raise it to %s or later with kafka-features upgrade.", meta_version_name(s->min));
	if (l->level[0] > 0 && l->level[0] < s->min)
		return snprintf(why, ST_KAFKAS_WHY, "The cluster's metadata.version is %d, older than %s: raise it first, with "
		    "kafka-features upgrade.", l->level[0], meta_version_name(s->min));
	for (uint32_t i = 0; i < meta_supported_count; i++)
		if (l->level[i] > s[i].max)
			return snprintf(why, ST_KAFKAS_WHY, "The cluster's %s is %d, but this release of rookery "
			    "supports at most %d. Upgrade rookery first.", s[i].name, l->level[i], s[i].max);
	return l->unknown[0] != '\0' && snprintf(why, ST_KAFKAS_WHY, "The cluster uses the feature %s, which this "
	    "release of rookery does not support. Upgrade rookery first, or turn the feature off with kafka-features "
	    "disable.", l->unknown);
}

bool
node_takeover_look(struct rk_env *env, const char *folder, struct node_found *found)
{
	struct look l = { .found = found };
	char path[PATH_MAX];
	struct rk_file *f;

	*found = (struct node_found){ .there = st_kafkas_there(env, folder) };
	if (!found->there)
		return true;
	snprintf(path, sizeof path, "%.*s/" ST_FILE_METADATA_LOG, PATH_MAX - 10, folder);
	if ((found->ours = rk_file_open(env, path, RK_OPEN_READ, &f) == RK_OK))
		rk_file_drop(f);
	rk_arena_init(&l.arena, 256u << 20);
	enum rk_err err = st_kafkas_read(env, folder, &found->log, batch, &l, found->why);
	rk_arena_free(&l.arena);
	found->version = l.level[0];
	return !unfit(&l, found->why) && err == RK_OK;
}

bool
node_takeover(struct st_mlog *log, const char *folder, bool controller, const struct node_found *found)
{
	const struct st_mlog_info *info = st_mlog_info(log);
	bool empty = info->end == 0 && info->vote.epoch == 0, fit = found->why[0] == '\0';
	/* On a broker Kafka may have run since our log was last written, and have removed the checkpoint that it needs. */
	bool takes = found->there && fit && (empty || (!controller && found->log.snap.end > info->snap.end));

	rk_assert(fit || found->there);
	if (empty && !fit) {
		rk_say(RK_FATAL, "%s", found->why);
		return false;
	}
	enum rk_err err = controller ? st_kafkas_bar(log->env, folder, true) : RK_OK;
	if (err == RK_OK && takes)
		err = st_kafkas_take(log, folder, &found->log);
	if (err == RK_OK && found->there)
		err = st_kafkas_set_aside(log, folder);
	if (err != RK_OK)
		rk_say(RK_FATAL, "Failed to prepare the metadata directory %s for rookery (%s). No data is lost. Check "
		    "the disk and the permissions, and start again.", folder, rk_err_text(err));
	else if (takes)
		rk_say(RK_INFO, "Imported the metadata log of Apache Kafka: %" PRId64 " topics, metadata.version %s, "
		    "up to offset %" PRId64 " in epoch %" PRId32 ". Its files are kept in %s/" ST_KAFKAS_KEPT ". To "
		    "return to Kafka, run rookery-storage give-back.",
		    found->topics, found->version > 0 ? meta_version_name(found->version) : "not set", found->log.end,
		    found->log.vote.epoch, folder);
	return err == RK_OK;
}
