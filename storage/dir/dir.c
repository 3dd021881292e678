/* dir.c - the lifecycle of a log directory: opening, periodic work, the clean shutdown marker and closing. */
#include "storage/log/log_in.h"
#include "storage/dir/deletion.h"
#include "storage/dir/inventory.h"
#include "storage/dir/pledge.h"
#include "storage/text.h"
#include "base/formats/json_write.h"
#include "base/mem.h"

struct rk_uuid
st_dir_id(const struct st_dir *d)
{
	return st_dir_checked(d)->id;
}

/* <topic>-<partition>, nothing behind it. */
static bool
parse_name(const char *name, struct rk_str *topic, int32_t *partition)
{
	const char *dash = strrchr(name, '-');
	int64_t v;

	if (dash == NULL || dash == name || dash - name > ST_NAME_MAX || dash[1] == '-')
		return false;
	if (!rk_str_int(rk_str_of(dash + 1), &v) || v < 0 || v > INT32_MAX)
		return false;
	for (const char *p = name; p < dash; p++)
		if (strchr("._-", *p) == NULL && !(*p >= '0' && *p <= '9')
		    && !(*p >= 'a' && *p <= 'z') && !(*p >= 'A' && *p <= 'Z'))
			return false;
	*topic = (struct rk_str){name, (int32_t)(dash - name)};
	*partition = (int32_t)v;
	return strcmp(name, "__cluster_metadata-0") != 0;
}

static void
listed(void *arg, const char *name, bool is_dir)
{
	struct st_dir *d = arg;
	struct rk_str topic;
	char path[PATH_MAX];
	int32_t partition;

	if (!is_dir || strcmp(name, ".") == 0 || strcmp(name, "..") == 0)
		return;
	if (st_text_ends(name, "-delete")) {
		if (st_dir_file(d, name, path))
			st_dir_remove_later(d, path, true, 0);
	} else if (st_text_ends(name, "-stray")) {
		st_sweep_note(d, name);
	} else if (st_text_ends(name, "-future")) {
		st_future_listed(d, name);
	} else if (parse_name(name, &topic, &partition)) {
		st_dir_entry(d, topic, partition, true)->found = true;
	}
}

static struct st_dir *
new_dir(struct rk_env *env, const char *path)
{
	struct st_dir *d = rk_new(struct st_dir);
	struct rk_list *lists[] = {&d->syncs, &d->waiting, &d->deletions, &d->futures, &d->saving.in, &d->brings,
	    &d->commit.review, &d->commit.journal, &d->commit.syncs, &d->checkpoint.changed};

	d->magic = ST_DIR_MAGIC;
	d->env = env;
	d->journal_tidy_ms = INT64_MAX;
	d->path = rk_mem_str(path, strlen(path));
	for (size_t i = 0; i < rk_countof(lists); i++)
		rk_list_init(lists[i]);
	st_manifest_new(d);
	st_sweep_new(d);
	return d;
}

/* Lists the directory, and gives each entry its account. */
static enum rk_err
load(struct st_dir *d, enum st_load how, struct st_dir_opened *o)
{
	enum rk_err err = rk_dir_list(d->env, d->path, listed, d);

	if (err == RK_OK && how < ST_LOAD_STOPPED)
		st_reserve_open(d);
	if (err == RK_OK)
		err = st_manifest_load(d, how, o);
	d->was_clean = err == RK_OK && o->clean;
	for (struct st_entry *e = st_entry_after(d, NULL), *next; err == RK_OK && e != NULL; e = next) {
		next = st_entry_after(d, e);
		if (!e->found && st_account_is_empty(e))
			st_dir_forget(d, e);
		else
			e->left = e->found && !o->clean;
	}
	return err;
}

/* An imported folder's markers are removed afterwards, so they must be read whenever the manifest is written. A folder
 * that could not be read then has not been recovered either. */
static void
check_logs(struct st_dir *d, bool of_kafka)
{
	bool imports = d->manifest->state.importing;

	for (struct st_entry *e = NULL; (e = st_entry_after(d, e)) != NULL;) {
		if (e->found && (imports || st_account_is_empty(e) || (e->left && !e->has_epochs)))
			st_import_folder(d, e, of_kafka);
		if (e->found)
			st_check_log(d, e);
		st_accepted_check_markers(d, e);
	}
}

/* Takes the directory over for this process. On a full disk it runs without that edit, and every change tries again. */
static enum rk_err
start(struct st_dir *d, bool of_kafka)
{
	struct kp_dir_manifest_state *s = &d->manifest->state;

	d->interrupted = s->recovering;
	s->stopped = false;
	s->recovering = !d->was_clean && (st_dir_has_unrecovered(d) || !rk_list_empty(&d->futures));
	st_pledge_open(d);
	st_manifest_retract(d, NULL);
	st_futures_take(d);
	st_resume_load(d);
	st_check_prefetch(d);
	check_logs(d, of_kafka);
	d->manifest->needs_snapshot = d->manifest->changed = true;
	enum rk_err err = st_manifest_commit(d);
	st_import_finish(d);
	return d->failed ? RK_KAFKA_STORAGE_ERROR : err == RK_NO_SPACE && !of_kafka ? RK_OK : err;
}

static enum rk_err
open_dir(struct rk_env *env, const char *path, const struct st_meta *meta, enum st_load how, struct st_dir **out,
    struct st_dir_opened *o)
{
	struct st_dir *d = new_dir(env, path);
	enum rk_err err = rk_path_writable(env, path);

	d->id = meta->directory_id;
	if (err == RK_OK && (err = load(d, how, o)) == RK_OK)
		err = start(d, how == ST_LOAD_FROM_KAFKA);
	*out = err == RK_OK ? d : NULL;
	if (err == RK_OK)
		return RK_OK;
	rk_say(RK_ERROR, "Log directory %s cannot be opened: %s. %s", path, rk_err_text(err),
	    err == RK_NO_SPACE ? "Nothing is lost: free some space outside that directory, then start the node again."
	    : err == RK_CORRUPT_MESSAGE ? "Move its files rookery-manifest.0 and .1 away, and report this as a bug."
					: "Check that the disk is mounted and that this user may read and write it.");
	st_dir_close(d);
	return err;
}

enum rk_err
st_dir_open(struct rk_env *env, const char *path, const struct st_meta *meta, struct st_dir **out,
    struct st_dir_opened *o)
{
	return open_dir(env, path, meta, ST_LOAD_START, out, o);
}

enum rk_err
st_dir_take_over(struct rk_env *env, const char *path, const struct st_meta *meta, struct st_dir **out,
    struct st_dir_opened *o)
{
	return open_dir(env, path, meta, ST_LOAD_FROM_KAFKA, out, o);
}

struct st_dir *
st_dir_offline(struct rk_env *env, const char *path)
{
	struct st_dir *d = new_dir(env, path);

	st_dir_fail(d, "it cannot be read");
	return d;
}

enum rk_err
st_dir_inspect(struct rk_env *env, const char *path, enum st_load how, struct st_dir **out)
{
	struct st_dir_opened opened;
	struct st_meta meta = {0};
	char why[256];

	rk_assert(how >= ST_LOAD_STOPPED);
	(void)!st_meta_read(env, path, &meta, why); /* without the ID, the manifest is another directory's */
	*out = new_dir(env, path);
	(*out)->id = meta.directory_id;
	return load(*out, how, &opened);
}

enum rk_err
st_dir_accept_loss(struct rk_env *env, const char *path, enum st_accept accept, st_accepted_fn *fn, void *arg)
{
	struct st_dir *d;
	enum rk_err err = st_dir_inspect(env, path, accept == ST_ACCEPT_NONE ? ST_LOAD_READ_ONLY : ST_LOAD_STOPPED, &d);

	if (err == RK_OK)
		check_logs(d, false);
	for (struct st_entry *e = NULL; err == RK_OK && (e = st_entry_after(d, e)) != NULL;) {
		if (!e->listed.incomplete)
			continue;
		if (accept != ST_ACCEPT_NONE)
			e->listed.accepted = accept;
		struct st_missing missing = st_check_describe(e);
		fn(arg, e->topic, e->partition, &missing);
	}
	st_manifest_note(d, NULL);
	if (err == RK_OK && d->manifest->alarm && accept != ST_ACCEPT_NONE && (err = st_manifest_commit(d)) == RK_OK)
		st_import_finish(d);
	st_dir_close(d);
	return err;
}

enum rk_err
st_dir_stray(struct st_dir *d, struct rk_str topic, int32_t partition)
{
	struct st_entry *e = st_dir_entry(d, topic, partition, false);

	if (e == NULL || !e->found)
		return RK_NOT_FOUND;
	return st_leftover_add(d, e, e->left && st_journal_is_inherited(d) ? ST_LEFTOVER_UNRECOVERED : ST_LEFTOVER_STRAY);
}

enum rk_err
st_dir_mark_clean(struct st_dir *d, int64_t broker_epoch)
{
	char path[PATH_MAX], text[64];
	struct rk_json_writer w = RK_JSON_INTO(text);
	bool closed = true;

	if (st_dir_checked(d)->failed || !st_dir_file(d, ST_FILE_CLEAN_SHUTDOWN, path))
		return RK_KAFKA_STORAGE_ERROR;
	for (struct st_entry *e = NULL; (e = st_entry_after(d, e)) != NULL;)
		closed &= !e->left && e->log == NULL;
	if (!closed) {
		rk_say(RK_WARN,
		    "Log directory %s is not marked as cleanly shut down, because a log could not be closed. Its logs are recovered "
		    "at the next start.", d->path);
		return RK_KAFKA_STORAGE_ERROR;
	}
	/* The marker makes recovery points the logs' ends: they must be on disk before it. */
	if (!d->was_clean)
		st_inventory_prune(d);
	enum rk_err err = st_dir_save(d);
	st_import_finish(d);
	if (err != RK_OK || (err = st_export_all(d)) != RK_OK)
		return err;
	st_resume_write_last(d);
	rk_json_object(&w, NULL);
	rk_json_add_ints(&w, { "version", 0 }, { "brokerEpoch", broker_epoch });
	rk_json_end(&w);
	uint32_t len = (uint32_t)strlen(text);
	st_manifest_describe_stop(d, rk_str_of(text), broker_epoch);
	if ((err = st_manifest_commit(d)) == RK_OK && (err = rk_env_spill(d->env, path, text, len)) == RK_OK)
		(void)st_journal_remove(d); /* it would keep records that are deleted; if it stays, the next start removes it */
	return err;
}

int64_t
st_dir_tick(struct st_dir *d, int64_t now_ms)
{
	bool more = st_deletions_run(st_dir_checked(d), st_deletions_at_once);
	int64_t next_ms = st_removals_run(d, now_ms);

	if (more)
		next_ms = now_ms;
	st_leftovers_retry(d);
	st_import_finish(d);
	bool retries = d->leftovers > 0 || d->manifest->state.importing;
	return retries && !d->failed ? rk_min(next_ms, now_ms + ST_FULL_RETRY_MS) : next_ms;
}

static void
forget_writes(struct st_dir *d, bool crash)
{
	st_replace_forget(&d->resume.saving, crash);
	st_manifest_close(d, crash);
}

void
st_dir_free(struct st_dir *d)
{
	rk_list_each_safe(&st_dir_checked(d)->syncs, m, n)
	{
		struct st_sync *s = rk_of(m, struct st_sync, in_dir);
		rk_list_del(m);
		rk_list_del(&s->listing.in);
		st_verify_free(s->verify);
		for (uint32_t i = 0; i < s->count; i++)
			rk_file_drop(s->file[i]);
		rk_mem_put(s);
	}
	forget_writes(d, true);
	st_journal_close(d, true);
	st_brings_free(d);
	st_dir_close(d);
}

void
st_dir_close(struct st_dir *d)
{
	st_removals_forget(d);
	st_deletions_forget(d);
	st_futures_forget(d);
	/* Rounds of sync still under way are freed when they come back. */
	rk_list_del(&d->syncs);
	rk_list_del(&d->brings);
	forget_writes(d, false);
	st_redo_forget(d);
	st_journal_close(d, false);
	st_sweep_free(d);
	rk_mem_put(d->suspicion);
	for (uint32_t i = 0; i < d->parts.cap; i++)
		for (struct rk_node *n = d->parts.slot[i], *next; n != NULL; n = next) {
			next = n->next;
			rk_assert(rk_of(n, struct st_entry, node)->log == NULL);
			st_resume_free(d, &rk_of(n, struct st_entry, node)->resume);
			rk_mem_put(rk_of(n, struct st_entry, node)->listed.at);
			st_epochs_free(&rk_of(n, struct st_entry, node)->epochs);
			rk_mem_put(rk_of(n, struct st_entry, node)->tail);
			rk_mem_put(rk_of(n, struct st_entry, node));
		}
	rk_assert(d->resume.point_bytes == 0 && d->checkpoint.count == 0 && d->checkpoint.unfinished == 0);
	rk_map_free(&d->parts);
	rk_mem_put(d->path);
	d->magic = 0;
	rk_mem_put(d);
}
