/* storage_migrate.c - before give-back: stores rookery's own configs in the form that Apache Kafka keeps.
 *
 * An active controller does that by itself (src/meta/own_configs.h), so there is work only in a metadata log that an
 * earlier release wrote last. Only a sole voter may append to its log outside the quorum. */
#include "src/cmd/server/storage_migrate.h"
#include "src/cmd/posix.h"
#include "src/meta/own_configs.h"
#include "src/node/quorum/quorum.h"
#include "storage/file.tbl"

enum { READ_BYTES = 1 << 20 };

static int64_t
applied(struct meta_image *image)
{
	struct meta_view v;
	int32_t epoch;

	meta_view_begin(image, &v);
	int64_t offset = meta_applied(&v, &epoch);
	meta_view_end(&v);
	return offset;
}

/* Applies the whole log. The image is not closed cleanly afterwards, so no node uses it if that was more than is
 * committed. */
static enum rk_err
catch_up(struct meta_image *image, struct st_mlog *log, const char *folder)
{
	const struct st_mlog_info *info = st_mlog_info(log);
	enum rk_err err = RK_OK;
	struct rk_arena a;
	struct rk_str bytes;

	rk_arena_init(&a, SIZE_MAX);
	if (applied(image) < info->start) {
		struct rk_str path = rk_arena_print(&a, "%s/" ST_SNAPSHOT_NAME, folder, info->snap.end,
		    info->snap.epoch);
		err = rk_env_slurp(cmd_env(), path.at, &a, &bytes);
		if (err == RK_OK)
			err = meta_snapshot_load(image, (const uint8_t *)bytes.at, (uint32_t)bytes.len, info->snap.end,
			    info->snap.epoch);
	}
	while (err == RK_OK && applied(image) < info->end) {
		rk_arena_reset(&a);
		err = st_mlog_read(log, applied(image), info->end, READ_BYTES, &a, &bytes);
		if (err == RK_OK)
			err = bytes.len > 0 ? meta_apply(image, (const uint8_t *)bytes.at, (uint32_t)bytes.len, NULL, NULL)
			    : RK_CORRUPT_MESSAGE;
	}
	rk_arena_free(&a);
	return err;
}

static bool
sole_voter(const struct conf *conf, struct st_mlog *log, const char *folder, struct rk_arena *a)
{
	struct raft_start s = { .changes = 0 };
	const struct raft_voters *voters = NULL;

	if (!conf->is_controller || !node_voters_find(cmd_env(), conf, log, folder, a, &s))
		return false;
	for (uint32_t i = 0; i < s.changes; i++)
		voters = s.change[i].voters != NULL ? s.change[i].voters : voters;
	return voters != NULL && voters->count == 1 && voters->voter[0].key.id == conf->node_id;
}

/* In an epoch of its own: a broker may hold records of the last one that this log lost in a crash. */
static enum rk_err
append(struct st_mlog *log, struct meta_plan *p)
{
	struct st_mlog_vote vote = st_mlog_info(log)->vote;

	vote.epoch++;
	struct rk_str batch = meta_plan_batch(p, vote.epoch, rk_wall(cmd_env()));
	enum rk_err err = batch.len < 0 ? RK_NO_MEMORY : st_mlog_save(log, &vote);
	if (err == RK_OK)
		err = st_mlog_append(log, batch.at, (uint32_t)batch.len);
	return err == RK_OK ? st_mlog_flush_wait(log) : err;
}

static enum rk_err
migrate(const struct conf *conf, struct meta_image *image, struct st_mlog *log, const char *folder, struct rk_arena *a)
{
	enum rk_err err = RK_OK;
	struct meta_plan p;

	meta_plan_begin(&p, image, cmd_env(), conf, a, st_mlog_info(log)->end);
	meta_plan_enter(&p);
	meta_plan_own_configs(&p);
	bool needed = p.count > 0;
	meta_plan_leave(&p, false);
	if (needed && sole_voter(conf, log, folder, a)) {
		meta_plan_enter(&p);
		meta_activate(&p);
		meta_plan_leave(&p, true);
		err = append(log, &p);
	} else if (needed) {
		fprintf(stderr, "Warning: write.caching or share.delivery.delay.ms is stored in a form that Apache "
		    "Kafka drops. To keep these configs, make a controller of this release the active controller "
		    "before you run give-back on the last one.\n");
	}
	meta_plan_abort(&p);
	return err;
}

enum rk_err
cmd_storage_migrate_configs(const struct conf *conf, struct st_mlog *log, const char *folder)
{
	struct meta_image *image;
	struct rk_arena a;
	bool fresh;

	if (!conf->is_controller)
		return RK_OK;
	rk_arena_init(&a, SIZE_MAX);
	enum rk_err err = meta_open(rk_arena_print(&a, "%s/image", folder).at, &image, &fresh);
	if (err == RK_OK) {
		err = catch_up(image, log, folder);
		if (err == RK_OK)
			err = migrate(conf, image, log, folder, &a);
		meta_free(image);
	}
	rk_arena_free(&a);
	return err;
}
