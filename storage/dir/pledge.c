/* pledge.c - see pledge.h. */
#include "storage/dir/pledge.h"
#include "storage/log/log_in.h"
#include "storage/text.h"
#include "base/logging/rare.h"

enum { PROCESSES = 16, TEXT_MAX = 4096, WORD = 64, COPIED_MS = 60000, RETRY_MS = 1000, POINTS_MAX = 64 << 20 };
#define FILE_NAME ".rookery-pledge"

struct process {
	struct rk_uuid id;
	char boot[WORD];
	int64_t written_ms, dirs;
	bool cached, torn;
};
struct pledge {
	struct process at[PROCESSES];
	uint32_t count;
	bool asks; /* the last one */
};

static bool
path_of(const struct st_dir *d, char to[PATH_MAX])
{
	int n = snprintf(to, PATH_MAX, "%s/%s", d->path, FILE_NAME);

	rk_assert(d->magic == ST_DIR_MAGIC);
	return n > 0 && n < PATH_MAX - 8;
}

/* Which boot of the machine this is; "-": this world cannot tell, so each is another one. */
static const char *
boot(const struct st_dir *d)
{
	const char *name = d->env->world->boot == NULL ? NULL : d->env->world->boot(d->env);

	return name == NULL || name[0] == '\0' ? "-" : name;
}

static bool
parse(struct rk_str rest, struct pledge *p)
{
	struct rk_str line, word;

	p->count = 0;
	if (!st_text_line(&rest, &line) || !rk_str_is(line, "1"))
		return false;
	while (p->count < PROCESSES && st_text_line(&rest, &line)) {
		struct process *x = &p->at[p->count++];
		if (!st_text_word(&line, &word) || !rk_uuid_parse(word, &x->id) || !st_text_word(&line, &word)
		    || word.len >= WORD || !st_text_int(&line, 0, &x->written_ms))
			return false;
		rk_str_copy(x->boot, WORD, word);
		p->asks = st_text_word(&line, &word) && rk_str_is(word, "asks");
		x->cached = !st_text_word(&line, &word) || !rk_str_is(word, "synced");
		if (!st_text_int(&line, 0, &x->dirs) || x->dirs > UINT16_MAX)
			x->dirs = 0;
		x->torn = st_text_word(&line, &word) && rk_str_is(word, "torn");
	}
	rk_assert(p->count <= PROCESSES);
	return p->count > 0;
}

/* RK_CORRUPT_MESSAGE: the file is not a pledge. */
static enum rk_err
load(struct st_dir *d, struct pledge *p)
{
	char path[PATH_MAX];
	struct rk_arena a;
	struct rk_str text;

	p->count = 0;
	if (d->failed || !path_of(d, path))
		return RK_KAFKA_STORAGE_ERROR;
	rk_arena_init(&a, TEXT_MAX);
	enum rk_err err = rk_env_slurp(d->env, path, &a, &text);
	if (err == RK_OK && !parse(text, p))
		err = RK_CORRUPT_MESSAGE;
	rk_arena_free(&a);
	return err;
}

static bool
copied(struct st_dir *d, const char *path, int64_t after_ms)
{
	if (d->env->world->path_changed_ms == NULL || d->env->world->path_changed_ms(d->env, path) <= after_ms)
		return false;
	rk_say(RK_WARN, "Log directory %s was restored from a copy, so it may lack acknowledged records. They are replicated "
	    "again if another broker has them.", d->path);
	return true;
}

/* RK_CORRUPT_MESSAGE: there is a file, but it cannot be believed. */
static enum rk_err
read_it(struct st_dir *d, struct pledge *p)
{
	char path[PATH_MAX];

	if (!path_of(d, path))
		return RK_KAFKA_STORAGE_ERROR;
	enum rk_err err = load(d, p);
	if (err == RK_CORRUPT_MESSAGE)
		rk_say(RK_WARN, "%s is corrupt and is ignored.", path);
	if (err == RK_OK && copied(d, path, rk_min(p->at[p->count - 1].written_ms, INT64_MAX / 2) + COPIED_MS))
		err = RK_CORRUPT_MESSAGE;
	return err;
}

/* A restore over the old files (rsync -a, cp -a) may leave the pledge as it was, because it has not changed since the
 * copy was taken. The checkpoints have, and come back with modification times from before their creation. */
static bool
checkpoints_copied(struct st_dir *d)
{
	char path[PATH_MAX];

	for (enum st_point kind = ST_RECOVERY_POINT; kind <= ST_HIGH_WATERMARK; kind++)
		if (st_dir_point_path(d, kind, path) && copied(d, path, INT64_MAX - 1))
			return true;
	return false;
}

/* Writes restored checkpoints again as they are, so that one restore is reported by one start only. */
static void
adopt_checkpoints(struct st_dir *d)
{
	char path[PATH_MAX];
	struct rk_arena a;
	struct rk_str text;

	for (enum st_point kind = ST_RECOVERY_POINT; kind <= ST_HIGH_WATERMARK; kind++) {
		if (d->env->world->path_changed_ms == NULL || !st_dir_point_path(d, kind, path)
		    || d->env->world->path_changed_ms(d->env, path) != INT64_MAX)
			continue;
		rk_arena_init(&a, POINTS_MAX);
		if (rk_env_slurp(d->env, path, &a, &text) == RK_OK)
			(void)!rk_env_spill(d->env, path, text.at, (uint32_t)text.len);
		rk_arena_free(&a);
	}
}

/* Replaces the file. The last line gets the current time. */
static enum rk_err
store(struct st_dir *d, struct pledge *p)
{
	char path[PATH_MAX], text[TEXT_MAX], id[RK_UUID_TEXT];
	int n = snprintf(text, sizeof text, "1\n");

	rk_assert(p->count > 0 && p->count <= PROCESSES);
	if (!path_of(d, path))
		return RK_KAFKA_STORAGE_ERROR;
	p->at[p->count - 1].written_ms = rk_wall(d->env);
	for (uint32_t i = 0; i < p->count; i++) {
		const struct process *x = &p->at[i];
		n += snprintf(text + n, sizeof text - (size_t)n, "%s %s %" PRId64 " %s %s %" PRId64 "%s\n",
		    rk_uuid_text(x->id, id), x->boot, x->written_ms, p->asks && i + 1 == p->count ? "asks" : "has",
		    x->cached ? "cached" : "synced", x->dirs, x->torn ? " torn" : "");
		rk_assert((size_t)n < sizeof text);
	}
	return rk_env_spill(d->env, path, text, (uint32_t)n);
}

static uint32_t
find(const struct pledge *p, struct rk_uuid id)
{
	uint32_t i = 0;

	while (i < p->count && !rk_uuid_eq(p->at[i].id, id))
		i++;
	rk_assert(i <= p->count);
	return i;
}

static bool
other_boot(const struct st_dir *d, const struct process *x)
{
	return strcmp(x->boot, boot(d)) != 0 || strcmp(x->boot, "-") == 0;
}

bool
st_pledge_may_be_torn(struct st_dir *d)
{
	struct pledge p;

	if (load(d, &p) != RK_OK)
		return true;
	const struct process *last = &p.at[p.count - 1];
	if (last->torn && !other_boot(d, last))
		RK_RARE("pledge: killed before the recovery from a power failure");
	return last->torn || other_boot(d, last);
}

bool
st_pledge_shows_reboot(struct st_dir *d)
{
	struct pledge p;

	return load(d, &p) == RK_OK && strcmp(boot(d), "-") != 0 && strcmp(p.at[p.count - 1].boot, "-") != 0
	    && other_boot(d, &p.at[p.count - 1]);
}

bool
st_pledge_holds(struct st_dir *d, struct rk_uuid process, bool *rebooted)
{
	struct pledge p;

	rk_assert(d->magic == ST_DIR_MAGIC);
	if (d->pledge_broken || rk_uuid_zero(process) || read_it(d, &p) != RK_OK || checkpoints_copied(d))
		return false;
	uint32_t from = find(&p, process);
	for (uint32_t i = from; i < p.count; i++)
		*rebooted |= other_boot(d, &p.at[i]);
	const struct process *last = &p.at[p.count - 1];
	if (last->cached && other_boot(d, last)) {
		RK_RARE("pledge: a reboot has lost cached records");
		return false;
	}
	return from < p.count;
}

struct rk_uuid
st_pledge_asker(struct st_dir *d)
{
	struct pledge p;

	rk_assert(d->magic == ST_DIR_MAGIC && !d->pledge_broken);
	return read_it(d, &p) == RK_OK && p.asks ? p.at[p.count - 1].id : (struct rk_uuid){ { 0 } };
}

static struct process
this_process(const struct st_dir *d, struct rk_uuid id)
{
	struct process x = {.id = id, .dirs = d->broker_dirs, .cached = d->cached};

	for (struct rk_node *n = d->torn && d->parts.count > 0 ? rk_map_walk(&d->parts, NULL) : NULL; n != NULL && !x.torn;
	     n = rk_map_walk(&d->parts, n))
		x.torn = rk_of(n, struct st_entry, node)->left && rk_of(n, struct st_entry, node)->found;
	rk_str_copy(x.boot, WORD, rk_str_of(boot(d)));
	return x;
}

enum rk_err
st_pledge_give(struct st_dir *d, struct rk_uuid since, struct rk_uuid process, bool asks)
{
	struct pledge p;

	rk_assert(!rk_uuid_zero(process) && !d->failed);
	uint32_t from = !rk_uuid_zero(since) && read_it(d, &p) == RK_OK ? find(&p, since) : (p.count = 0);
	d->cached |= from < p.count && p.at[p.count - 1].cached; /* kill -9 leaves unsynced records to the next process */
	if (from < p.count && rk_uuid_eq(p.at[p.count - 1].id, process))
		p.count--;
	if (p.count - from == PROCESSES) /* it has not come as far as registering for so often: enough is enough */
		from = p.count;
	p.count -= from;
	memmove(p.at, p.at + from, p.count * sizeof p.at[0]);
	p.at[p.count++] = this_process(d, process);
	p.asks = asks;
	d->pledge_broken = false;
	enum rk_err err = store(d, &p);
	if (err == RK_NO_SPACE && st_dir_spare(d)) {
		RK_RARE("pledge: written with the reserve");
		err = store(d, &p);
		st_reserve_take_back(d); /* the old file's block is free now, and recovery and deletions need the reserve */
	}
	d->pledge_missing = err != RK_OK;
	if (err == RK_OK && p.count == 1)
		adopt_checkpoints(d);
	return err;
}

bool
st_pledge_missing(const struct st_dir *d)
{
	rk_assert(d->magic == ST_DIR_MAGIC);
	return d->pledge_missing;
}

void
st_pledge_restore(struct st_dir *d, struct rk_uuid process)
{
	if (!d->pledge_missing || d->pledge_broken || d->failed || rk_now(d->env) < d->pledge_retry_ms)
		return;
	struct pledge p = {.at = {this_process(d, process)}, .count = 1};
	d->pledge_retry_ms = rk_now(d->env) + RETRY_MS;
	if (st_dir_full(d) || store(d, &p) != RK_OK)
		return;
	RK_RARE("pledge: written when the disk has space again");
	d->pledge_missing = false;
	rk_say(RK_INFO, "%s: stored this broker's incarnation ID. A crash no longer counts as a loss of records.", d->path);
}

/* Removes the file durably. A disk that is too full even for that may still let it be emptied. */
static enum rk_err
withdraw(struct st_dir *d, const char *path)
{
	struct rk_file *f;
	enum rk_err err = st_dir_unlink(d, path);

	if (err == RK_OK || err == RK_NOT_FOUND)
		return err == RK_OK ? rk_dir_sync(d->env, d->path) : err;
	if (rk_file_open(d->env, path, RK_OPEN_WRITE, &f) != RK_OK)
		return err;
	err = rk_file_truncate(f, 0);
	if (err == RK_OK)
		err = rk_file_sync_wait(f);
	rk_file_drop(f);
	return err;
}

void
st_pledge_break(struct st_dir *d, const char *why)
{
	char path[PATH_MAX];

	rk_assert(d->magic == ST_DIR_MAGIC && why != NULL);
	d->losses++;
	if (d->pledge_broken || !path_of(d, path))
		return;
	d->pledge_broken = true;
	enum rk_err err = withdraw(d, path);
	if (err == RK_NOT_FOUND)
		return;
	rk_say(RK_WARN, "Log directory %s: %s. Acknowledged records may be missing, so this broker no longer reports the "
	    "directory as intact when it registers%s.", d->path, why, err == RK_OK ? ""
	    : " (this could not be recorded on disk)");
}

uint32_t
st_pledge_losses(const struct st_dir *d)
{
	rk_assert(d->magic == ST_DIR_MAGIC);
	return d->losses;
}

bool
st_pledge_broken(const struct st_dir *d)
{
	rk_assert(d->magic == ST_DIR_MAGIC);
	return d->pledge_broken;
}

uint32_t
st_pledge_dirs(struct st_dir *d)
{
	struct pledge p;

	return load(d, &p) == RK_OK ? (uint32_t)p.at[p.count - 1].dirs : 0;
}

void
st_pledge_set_dirs(struct st_dir *d, uint32_t count)
{
	rk_assert(d->magic == ST_DIR_MAGIC && count > 0 && count <= UINT16_MAX);
	d->broker_dirs = count;
}

/* --- acknowledged records in the page cache */
/* A pledge of an earlier boot is left alone: it is the evidence of what that boot lost, and st_pledge_give replaces it
 * before this process acknowledges anything. */
static enum rk_err
store_cached(struct st_dir *d, bool cached)
{
	struct pledge p;
	enum rk_err err = read_it(d, &p);

	if (err != RK_OK || strcmp(p.at[p.count - 1].boot, boot(d)) != 0)
		return err;
	p.at[p.count - 1].cached = cached;
	return store(d, &p);
}

bool
st_pledge_remove(struct st_dir *d, enum rk_err err)
{
	char path[PATH_MAX];

	if (d->failed || !path_of(d, path))
		return false;
	rk_say(RK_WARN, "Failed to update %s (%s), so the file is removed. After a crash, this broker will be treated as "
	    "having lost records. Check the disk and its free space.", path, rk_err_text(err));
	d->pledge_missing = true;
	err = withdraw(d, path);
	return (err == RK_NOT_FOUND ? rk_dir_sync(d->env, d->path) : err) == RK_OK; /* an earlier try may not have synced */
}

/* Where the file cannot be rewritten (a full disk), removing it does as well: without it nothing is claimed. */
static bool
declare_cached(struct st_dir *d)
{
	enum rk_err err = store_cached(d, true);

	return err == RK_OK || (err == RK_NOT_FOUND && d->cached_retry_ms == 0) || st_pledge_remove(d, err);
}

bool
st_pledge_cache(struct st_log *l)
{
	struct st_dir *d = l->dir;

	rk_assert(l->magic == ST_LOG_MAGIC);
	if (st_log_unbuffer(l) != RK_OK)
		return false;
	if (!d->cached && rk_now(d->env) >= d->cached_retry_ms) {
		d->cached = declare_cached(d);
		d->cached_retry_ms = d->cached ? 0 : rk_now(d->env) + RETRY_MS;
	}
	if (d->cached)
		l->cached_end = l->end;
	return d->cached;
}

bool
st_pledge_cached(const struct st_dir *d)
{
	rk_assert(d->magic == ST_DIR_MAGIC);
	return d->cached;
}

bool
st_pledge_uncache(struct st_dir *d)
{
	rk_assert(d->magic == ST_DIR_MAGIC);
	if (!d->cached || d->failed)
		return true;
	for (struct rk_node *n = d->parts.count > 0 ? rk_map_walk(&d->parts, NULL) : NULL; n != NULL;
	     n = rk_map_walk(&d->parts, n)) {
		const struct st_entry *e = rk_of(n, struct st_entry, node);
		if (e->left && e->log == NULL)
			return true; /* not recovered since a crash, and no sync is to come */
		if (e->log != NULL && e->log->stable < rk_min(e->log->cached_end, e->log->end))
			return st_log_broken(e->log);
	}
	RK_RARE("pledge: the cached mark is withdrawn");
	d->cached = false; /* also if the write fails: the file may then say either */
	(void)!store_cached(d, false);
	return true;
}
