/* takeover_format.c - finds partitions with messages from before Kafka 0.11. See takeover.h.
 *
 * Reading every header would take as long as reading the disk, so three places of each log are examined:
 *  - its first message, because a topic's format was normally only ever raised;
 *  - the messages before its first leader epoch: Kafka clears the epochs whenever it appends an old message, so that is
 *    where old messages end if the format was lowered for a time;
 *  - its last messages. */
#include "base/mem.h"
#include "protocol/batch.h"
#include "src/node/quorum/takeover.h"
#include "storage/file.tbl"
#include "storage/log/epochs.h"
#include "storage/log/segment.h"

enum { EPOCHS_MAX = 64 << 20 };

struct folder {
	struct rk_env *env;
	char path[PATH_MAX];
	int64_t *base; /* of its segments */
	uint32_t count, cap;
};

enum finding { NOTHING, BATCHES, OLD_MESSAGES };

static void
add_segment(void *arg, const char *name, bool is_dir)
{
	struct folder *f = arg;
	int64_t base;

	if (is_dir || !node_takeover_segment(name, &base))
		return;
	*(int64_t *)rk_mem_room((void **)&f->base, f->count, &f->cap, sizeof base) = base;
	f->count++;
}

/* Examines a segment from the index entry before offset up to that offset; at least one message, if it has any. */
static enum finding
examine(const struct folder *f, int64_t base, int64_t offset)
{
	struct st_segment s;
	struct st_scan scan;
	uint64_t size;
	enum finding found = NOTHING;
	enum rk_err err;

	rk_assert(offset >= base);
	st_segment_init(&s, base);
	if ((s.log = node_takeover_open(f->env, f->path, base, ST_FILE_SEGMENT, &size)) == NULL)
		return NOTHING;
	s.bytes = (uint32_t)rk_min((int64_t)size, INT32_MAX);
	uint32_t pos = offset > base && s.bytes > 0 ? node_takeover_position(f->env, f->path, base, offset) : 0;
	st_scan_begin(&scan, &s, pos < s.bytes ? pos : 0, base, false);
	scan.width = RK_BLOCK; /* little more than an index interval is needed */
	do {
		err = st_scan_next(&scan);
		found = err == RK_OK ? BATCHES : err == RK_UNSUPPORTED_FOR_MESSAGE_FORMAT ? OLD_MESSAGES : found;
	} while (err == RK_OK && scan.next < offset);
	st_scan_end(&scan);
	st_segment_close(&s);
	return found;
}

static bool
begins_old(const struct folder *f)
{
	enum finding found = NOTHING;

	for (uint32_t i = 0; found == NOTHING && i < f->count; i++)
		found = examine(f, f->base[i], f->base[i]);
	return found == OLD_MESSAGES;
}

static bool
old_before(const struct folder *f, int64_t offset)
{
	enum finding found = NOTHING;

	for (uint32_t i = f->count; found == NOTHING && i-- > 0;)
		if (f->base[i] < offset)
			found = examine(f, f->base[i], offset);
	return found == OLD_MESSAGES;
}

/* 0 if no epoch is known. */
static int64_t
first_epoch_start(const struct folder *f)
{
	struct st_epochs epochs = { 0 };
	struct rk_arena a;
	struct rk_str text;

	rk_arena_init(&a, EPOCHS_MAX);
	bool known = rk_env_slurp(f->env, rk_arena_print(&a, "%s/" ST_FILE_LEADER_EPOCHS, f->path).at, &a, &text) == RK_OK
	    && st_epochs_read(&epochs, text) == RK_OK && epochs.count > 0;
	int64_t start = known ? epochs.at[0].start : 0;
	st_epochs_free(&epochs);
	rk_arena_free(&a);
	return start;
}

struct search {
	struct folder folder;
	const char *dir;
	node_takeover_each *each;
	void *arg;
};

static void
search_folder(void *arg, const char *name, bool is_dir)
{
	struct search *s = arg;
	struct folder *f = &s->folder;

	f->count = 0;
	if (!is_dir || !node_takeover_partition(name)
	    || (size_t)snprintf(f->path, sizeof f->path, "%s/%s", s->dir, name) >= sizeof f->path
	    || rk_dir_list(f->env, f->path, add_segment, f) != RK_OK || f->count == 0)
		return;
	qsort(f->base, f->count, sizeof *f->base, rk_by_i64);
	if (begins_old(f) || old_before(f, first_epoch_start(f)) || old_before(f, INT64_MAX))
		s->each(s->arg, f->path);
}

void
node_takeover_old_formats(struct rk_env *env, struct conf_list dirs, node_takeover_each *each, void *arg)
{
	struct search s = { .folder.env = env, .each = each, .arg = arg };

	for (uint32_t i = 0; i < dirs.count; i++) {
		s.dir = dirs.at[i];
		(void)!rk_dir_list(env, s.dir, search_folder, &s); /* a directory that cannot be read goes offline */
	}
	rk_mem_put(s.folder.base);
}
