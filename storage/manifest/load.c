/* load.c - decides at startup whether the manifest still describes its directory. See manifest.h.
 *
 * The copy with the later edit counts. The directory is imported instead if neither is intact, or on evidence that
 * other software has used it. Damage to one file cannot give that:
 *
 *	Apache Kafka        its metadata log is there
 *	an earlier release  its own files are there
 *	either              after a clean shutdown, both the marker and the recovery points have changed */
#include "storage/log/log_in.h"
#include "base/logging/rare.h"
#include "storage/dir/pledge.h"

/* -1: there is no such file. */
static int64_t
crc_of(struct rk_str text)
{
	return text.len < 0 ? -1 : (int64_t)rk_crc32c(0, text.at, (size_t)text.len);
}

static int64_t
checkpoint_crc(const struct st_dir *d)
{
	char path[PATH_MAX];
	struct rk_arena a;
	struct rk_str text = RK_STR_NULL;

	rk_arena_init(&a, INT32_MAX);
	if (st_dir_point_path(d, ST_RECOVERY_POINT, path))
		(void)!rk_env_slurp(d->env, path, &a, &text);
	int64_t crc = crc_of(text);
	rk_arena_free(&a);
	return crc;
}

void
st_manifest_describe_stop(struct st_dir *d, struct rk_str marker, int64_t broker_epoch)
{
	struct kp_dir_manifest_state *s = &d->manifest->state;

	s->stopped = true;
	s->broker_epoch = broker_epoch;
	s->marker_crc = crc_of(marker);
	s->checkpoint_crc = checkpoint_crc(d);
	st_manifest_note(d, NULL);
}

/* For the state of the last edit. If only one of the two files has changed, the logs are recovered as after a crash. */
static bool
is_current(const struct st_dir *d, struct rk_str marker, struct st_dir_opened *o)
{
	const struct kp_dir_manifest_state *s = &d->manifest->state;
	int64_t crc = s->stopped ? checkpoint_crc(d) : -1;

	o->clean = s->stopped && crc_of(marker) == s->marker_crc && crc == s->checkpoint_crc;
	o->broker_epoch = o->clean ? s->broker_epoch : -1;
	return !st_import_is_due(d) && (crc < 0 || crc == s->checkpoint_crc || crc_of(marker) == s->marker_crc);
}

/* The marker must be gone, durably, before anything is written, because it vouches for what was there before. */
static enum rk_err
take_marker(struct st_dir *d, enum st_load how, struct rk_arena *a, struct rk_str *text)
{
	char path[PATH_MAX];
	enum rk_err err = st_dir_file(d, ST_FILE_CLEAN_SHUTDOWN, path) ? rk_env_slurp(d->env, path, a, text)
								  : RK_KAFKA_STORAGE_ERROR;

	if (err != RK_OK || how >= ST_LOAD_STOPPED)
		return err == RK_NOT_FOUND ? RK_OK : err;
	err = st_dir_unlink(d, path);
	/* Sync kept: the start's edit of the manifest does the same, unless a full disk prevents it. */
	return err == RK_OK ? rk_dir_sync(d->env, d->path) : err;
}

static enum rk_err
read_copies(struct st_dir *d, struct rk_arena *a, struct st_copy copy[ST_COPIES])
{
	struct st_dir_manifest *m = d->manifest;
	enum rk_err err[ST_COPIES];

	for (uint32_t i = 0; i < ST_COPIES; i++)
		err[i] = st_manifest_read_copy(d, i, a, &copy[i]);
	m->first = copy[0].edits > copy[1].edits;
	m->edits = m->durable = copy[!m->first].edits;
	/* A crash leaves one copy an edit behind, or torn by a snapshot. */
	if (copy[m->first].edits + 1 < m->edits)
		RK_RARE("manifest: one copy replaces the other");
	if (m->edits > 0 && err[m->first] == RK_KAFKA_STORAGE_ERROR) { /* it may have had the later edit */
		copy[m->first].exists = false;
		return RK_OK;
	}
	return err[0] != RK_OK ? err[0] : err[1];
}

static enum rk_err
import(struct st_dir *d, enum st_load how, struct rk_str marker, bool damaged, struct st_dir_opened *o)
{
	struct st_dir_manifest *m = d->manifest;

	d->imported = true;
	m->state = (struct kp_dir_manifest_state){.importing = true, .incarnations.at = m->incarnations};
	enum rk_err err = st_import_dir(d, marker, how == ST_LOAD_FROM_KAFKA, o);
	if (damaged && how != ST_LOAD_FROM_KAFKA) {
		rk_say(RK_WARN, "Neither copy of %s/rookery-manifest is intact and this directory's. It is rebuilt from the other "
		    "files, so missing segments can go unnoticed this time. Check the disk.", d->path);
		o->clean = false; /* only recovery can show that the same accident has spared the end of each log */
		o->broker_epoch = -1;
	}
	if (o->clean)
		st_manifest_describe_stop(d, marker, o->broker_epoch);
	return err;
}

static enum rk_err
load(struct st_dir *d, enum st_load how, struct rk_arena *a, struct st_dir_opened *o)
{
	struct st_copy copy[ST_COPIES] = {0};
	struct rk_str marker = RK_STR_NULL;
	int64_t written_ms = 0;
	enum rk_err err = read_copies(d, a, copy);
	uint32_t best = !d->manifest->first;

	if (err != RK_OK || (err = take_marker(d, how, a, &marker)) != RK_OK)
		return err;
	if (copy[best].edits == 0 || how == ST_LOAD_FROM_KAFKA || !st_manifest_decode_state(d, &copy[best], &written_ms)
	    || !is_current(d, marker, o))
		return import(d, how, marker, copy[best].edits == 0 && (copy[0].exists || copy[1].exists), o);
	if ((err = st_manifest_decode_logs(d, &copy[best])) != RK_OK || how == ST_LOAD_READ_ONLY)
		return err;
	st_pledge_loaded(d, copy[!best].exists, written_ms);
	err = st_with_reserve(d, st_manifest_rewrite_copy(d, best, copy[best].bytes));
	return err == RK_NO_SPACE ? RK_OK : err; /* a copy-on-write file system tears no file */
}

enum rk_err
st_manifest_load(struct st_dir *d, enum st_load how, struct st_dir_opened *o)
{
	struct rk_arena a;

	*o = (struct st_dir_opened){.broker_epoch = -1};
	rk_arena_init(&a, INT32_MAX);
	enum rk_err err = load(d, how, &a, o);
	rk_arena_free(&a);
	if (err == RK_OK && !o->clean && how != ST_LOAD_READ_ONLY && how != ST_LOAD_FROM_KAFKA)
		st_redo_take_names(d);
	return err;
}
