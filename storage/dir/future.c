/* future.c - a partition on its way from one directory of this node to another.
 *
 * While it is filled its folder is called <topic>-<partition>.<32 hex>-future, as in Kafka; the other directory
 * holds the partition. In its own directory it is the only folder of that partition, so its account in the manifest
 * bears the partition's name, and stays right when the folder is renamed. */
#include "storage/log/log_in.h"
#include "base/mem.h"
#include "storage/dir/deletion.h"

enum { HEX = 32 };
#define FUTURE "-future"

struct listed {
	struct rk_list in;
	char name[];
};

static char *
new_tail(struct rk_env *env)
{
	char text[HEX + sizeof "." FUTURE];
	int n = snprintf(text, sizeof text, ".%016" PRIx64 "%016" PRIx64 FUTURE, rk_chance(env), rk_chance(env));

	rk_assert(n == (int)sizeof text - 1);
	return rk_mem_str(text, (size_t)n);
}

enum rk_err
st_log_create_future(struct st_dir *d, struct rk_str topic, int32_t partition, struct rk_uuid topic_id,
    const struct st_rules *rules, int64_t start, struct st_log **out)
{
	char digits[16];
	int n = snprintf(digits, sizeof digits, "-%" PRId32, partition);

	rk_assert(start >= 0 && n > 0);
	*out = NULL;
	if (topic.len + n + (int)(HEX + sizeof "." FUTURE - 1) > ST_FOLDER_NAME_MAX)
		return RK_INVALID_TOPIC_EXCEPTION;
	enum rk_err err = st_log_make(d, topic, partition, topic_id, rules, new_tail(d->env), out);
	if (err != RK_OK || start == 0)
		return err;
	err = st_log_restart(*out, start);
	if (err != RK_OK) {
		if (st_log_broken(*out) || st_log_delete(*out) != RK_OK)
			st_log_free(*out);
		*out = NULL;
	}
	return err;
}

enum rk_err
st_log_promote(struct st_log *l)
{
	char from[PATH_MAX], to[PATH_MAX];
	struct st_entry *e = l->entry;
	char *tail = e->tail;

	rk_assert(l->magic == ST_LOG_MAGIC && tail != NULL);
	if (st_log_broken(l))
		return RK_KAFKA_STORAGE_ERROR;
	st_log_path(l, from);
	/* Where it begins was promised (DeleteRecords) by the folder whose place it takes. */
	(void)st_account_synced(l, l->synced);
	enum rk_err err = st_log_save(l);
	if (err != RK_OK)
		return err;
	e->tail = NULL;
	err = st_with_reserve(l->dir, rk_path_rename(st_log_env(l), from, st_log_path(l, to)));
	if (err != RK_OK) {
		e->tail = tail;
		if (err != RK_NO_SPACE)
			st_log_break(l, "the folder could not be renamed", err);
		return err;
	}
	rk_mem_put(tail);
	st_removals_follow(l->dir, from, to);
	err = rk_dir_sync(st_log_env(l), l->dir->path);
	if (err != RK_OK)
		st_log_break(l, "fsync of the directory failed", err);
	return err;
}

enum rk_err
st_log_sync_now(struct st_log *l)
{
	rk_assert(l->magic == ST_LOG_MAGIC);
	if (st_log_broken(l))
		return RK_KAFKA_STORAGE_ERROR;
	return l->hot == NULL ? RK_OK : st_log_sync_wait(l);
}

/* Renames the folder so that no start takes it for a log, and has it removed. */
static enum rk_err
set_aside(struct st_dir *d, const char *name)
{
	char from[PATH_MAX], to[PATH_MAX];
	size_t head, len = strlen(name);

	if (len > HEX + sizeof FUTURE && strcmp(name + len - (sizeof FUTURE - 1), FUTURE) == 0)
		head = len - (HEX + sizeof FUTURE); /* in place of the old tail */
	else
		head = len;
	if (snprintf(from, sizeof from, "%s/%s", d->path, name) >= PATH_MAX
	    || !st_folder_retired_path(d, (struct rk_str){ name, (int32_t)head }, "", "delete", to))
		return RK_KAFKA_STORAGE_ERROR;
	enum rk_err err = rk_path_rename(d->env, from, to);
	if (err != RK_OK)
		return err;
	st_dir_remove_later(d, to, true, 0);
	return rk_dir_sync(d->env, d->path);
}

enum rk_err
st_dir_discard(struct st_dir *d, struct rk_str topic, int32_t partition)
{
	struct st_entry *e = st_dir_entry(d, topic, partition, false);
	char name[PATH_MAX];

	if (e == NULL || !e->found)
		return RK_NOT_FOUND;
	rk_assert(e->log == NULL);
	snprintf(name, sizeof name, "%s-%" PRId32 "%s", e->topic, e->partition, e->tail == NULL ? "" : e->tail);
	enum rk_err err = set_aside(d, name);
	if (err == RK_NOT_FOUND) /* someone has removed it */
		err = RK_OK;
	if (err == RK_OK)
		st_dir_forget(d, e);
	else if (err == RK_NO_SPACE)
		err = st_leftover_add(d, e, ST_LEFTOVER_DELETE);
	if (err != RK_OK)
		st_dir_fail(d, "a folder could not be removed");
	return err;
}

void
st_future_listed(struct st_dir *d, const char *name)
{
	size_t n = strlen(name) + 1;
	struct listed *l = rk_mem_get(sizeof *l + n);

	memcpy(l->name, name, n);
	rk_list_add(&d->futures, &l->in);
}

/* <topic>-<partition>.<32 hex>-future: the length of what stands before the tail; 0: another name. */
static size_t
parse(const char *name, struct rk_str *topic, int32_t *partition)
{
	size_t len = strlen(name), head = len - (HEX + sizeof FUTURE);
	int64_t v;

	if (len <= HEX + sizeof FUTURE || name[head] != '.'
	    || strspn(name + head + 1, "0123456789abcdef") != HEX)
		return 0;
	size_t dash = head;
	while (dash > 0 && name[dash] != '-')
		dash--;
	if (dash == 0 || dash > ST_NAME_MAX
	    || !rk_str_int((struct rk_str){name + dash + 1, (int32_t)(head - dash - 1)}, &v) || v < 0 || v > INT32_MAX)
		return 0;
	*topic = (struct rk_str){name, (int32_t)dash};
	*partition = (int32_t)v;
	return head;
}

/* The partition has a second folder here, which someone put there by hand. The account may describe either, so
 * its offsets go first, durably. The future log may have records that the other folder lacks, so it is kept. After a
 * failure the next start finds both folders again. */
static void
keep_as_stray(struct st_dir *d, struct st_entry *e, const char *name)
{
	char from[PATH_MAX], to[PATH_MAX];
	int stem = (int)(strlen(name) - (sizeof FUTURE - 1));

	rk_assert(e->found && e->log == NULL);
	st_dir_lower(d, e, -1);
	e->has_epochs = false;
	while (e->listed.count > 0)
		st_account_unlist(d, e, e->listed.count - 1);
	enum rk_err err = st_manifest_settle(d);
	if (err == RK_OK && (snprintf(from, sizeof from, "%s/%s", d->path, name) >= PATH_MAX
	    || snprintf(to, sizeof to, "%s/%.*s-stray", d->path, stem, name) >= PATH_MAX))
		err = RK_KAFKA_STORAGE_ERROR;
	if (err == RK_OK)
		err = rk_path_rename(d->env, from, to);
	if (err == RK_OK)
		st_sweep_note(d, to);
	if (err == RK_OK)
		rk_say(RK_WARN, "%s has a second folder of %s-%" PRId32 ", from an unfinished move between log directories. It is "
		    "not used. Check %s with rookery-dump-log before you remove it.", d->path, e->topic, e->partition, to);
	else
		rk_say(RK_WARN, "%s/%s is a second folder of its partition, and could not be renamed as a stray (%s). Keep it, "
		    "check the disk and its free space, and restart the node.", d->path, name, rk_err_text(err));
}

void
st_futures_take(struct st_dir *d)
{
	rk_list_each(&d->futures, m) {
		const struct listed *l = rk_of(m, struct listed, in);
		struct rk_str topic = RK_STR_NULL;
		int32_t partition = -1;
		size_t head = parse(l->name, &topic, &partition);
		struct st_entry *e = head == 0 ? NULL : st_dir_entry(d, topic, partition, true);
		if (e == NULL) {
			rk_say(RK_WARN, "Ignoring %s/%s: it is not a valid name for the folder of a future log.", d->path, l->name);
		} else if (e->found) {
			keep_as_stray(d, e, l->name);
		} else {
			e->found = true;
			e->left = !d->was_clean;
			e->tail = rk_mem_str(l->name + head, strlen(l->name + head));
			e->topic_id = (struct rk_uuid){{0}}; /* a crash has interrupted st_log_promote */
			while (e->listed.count > 0)
				st_account_unlist(d, e, e->listed.count - 1);
		}
	}
	st_futures_forget(d);
}

void
st_futures_forget(struct st_dir *d)
{
	rk_list_each_safe(&d->futures, m, next)
		rk_mem_put(rk_of(m, struct listed, in));
	rk_list_init(&d->futures);
}
