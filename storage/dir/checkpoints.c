/* checkpoints.c - reads and writes Kafka's four offset checkpoints.
 *
 * Each is a small text ("0\n<count>\n<topic> <partition> <offset>\n"...) that is replaced as a whole. A blocking
 * write cancels a background write of the same file, whose text is older.
 *
 * Kafka's format has no checksum, and one changed digit of a log start would delete records on all replicas. So the
 * first entry ends in the CRC-32C of all entries, written as blanks: a space, then a space or a tab for each bit. Kafka
 * and earlier releases ignore these blanks, and write the file without them. */
#include "storage/log/log_in.h"
#include "storage/dir/pledge.h"
#include "storage/text.h"
#include "base/mem.h"
#include "storage/dir/seglist_in.h"

enum { POINTS_MAX = 64 << 20, CRC_BLANKS = 33, HEAD_ROOM = 32 + CRC_BLANKS };

struct st_points {
	struct st_dir *dir;
	enum st_point kind;
	char *text; /* HEAD_ROOM bytes for the head, then lines */
	size_t len, cap;
	int64_t count;
	bool over;
};

static void
crc_as_blanks(uint32_t crc, char to[CRC_BLANKS])
{
	to[0] = ' ';
	for (int i = 1; i < CRC_BLANKS; i++, crc >>= 1)
		to[i] = crc & 1 ? '\t' : ' ';
}

/* True also without a checksum. A file has one if its first entry has half as many blanks as a checksum. */
static bool
checksum_holds(struct rk_str entries, bool *absent)
{
	struct rk_str rest = entries, line = {entries.at, 0};
	char expected[CRC_BLANKS];
	int32_t blanks = 0;

	(void)st_text_line(&rest, &line);
	for (int32_t i = 0; i < line.len; i++)
		blanks += line.at[i] == ' ' || line.at[i] == '\t';
	*absent = blanks < CRC_BLANKS / 2;
	if (*absent || line.len < CRC_BLANKS)
		return *absent;
	size_t first = (size_t)line.len - CRC_BLANKS, later = (size_t)(entries.len - line.len);
	crc_as_blanks(rk_crc32c(rk_crc32c(0, line.at, first), line.at + line.len, later), expected);
	return memcmp(line.at + first, expected, CRC_BLANKS) == 0;
}

static bool
read_lines(struct st_dir *d, enum st_point kind, struct rk_str rest)
{
	struct rk_str line, topic;
	int64_t count, partition, offset;
	bool no_checksum;

	if (rest.len == 0)
		return true;
	if (!st_text_head(&rest, &count) || !checksum_holds(rest, &no_checksum))
		return false;
	d->seglist->foreign |= no_checksum && count > 0 && kind != ST_CLEANER; /* a shutdown rewrites the others */
	for (int64_t i = 0; i < count; i++) {
		if (!st_text_line(&rest, &line) || !st_text_word(&line, &topic)
		    || topic.len > ST_NAME_MAX || !st_text_int(&line, 0, &partition)
		    || partition > INT32_MAX || !st_text_int(&line, 0, &offset))
			return false;
		struct st_entry *e = st_dir_entry(d, topic, (int32_t)partition, kind != ST_CLEANER);
		if (e != NULL && kind == ST_RECOVERY_POINT)
			e->recovery = offset;
		else if (e != NULL && kind == ST_LOG_START)
			e->start = offset;
		else if (e != NULL && kind == ST_HIGH_WATERMARK)
			e->high = offset;
		else if (e != NULL && kind == ST_CLEANER)
			e->cleaned = offset;
		else
			d->cleaned_stale = true;
	}
	return !st_text_line(&rest, &line) || line.len == 0;
}

enum rk_err
st_points_read(struct st_dir *d, enum st_point kind, bool *clean)
{
	char path[PATH_MAX];
	struct rk_arena a;
	struct rk_str text;

	if (!st_dir_point_path(d, kind, path))
		return RK_KAFKA_STORAGE_ERROR;
	rk_arena_init(&a, POINTS_MAX);
	enum rk_err err = rk_env_slurp(d->env, path, &a, &text);
	if (err == RK_NOT_FOUND)
		err = RK_OK;
	else if (err == RK_OK && !read_lines(d, kind, text)) {
		rk_say(RK_WARN,
		    "The checkpoint file %s is corrupt and is ignored. Logs are checked from their beginning.",
		    path);
		*clean = false;
		/* It may have shown that a log is too short, or that records are deleted. */
		if (kind != ST_CLEANER && !d->seglist->read_only)
			st_pledge_break(d, "a checkpoint file is corrupt");
	}
	rk_arena_free(&a);
	return err;
}

struct st_points *
st_points_begin(struct st_dir *d, enum st_point kind)
{
	struct st_points *p = rk_new(struct st_points);

	rk_assert(kind <= ST_CLEANER);
	p->dir = st_dir_checked(d);
	p->kind = kind;
	p->len = HEAD_ROOM;
	p->cap = 4096;
	p->text = rk_mem_get(p->cap);
	return p;
}

static void
add_line(struct st_points *p, const char *topic, int topic_len, int32_t partition, int64_t offset)
{
	enum { LINE = ST_NAME_MAX + 40 };

	rk_assert(topic_len > 0 && topic_len <= ST_NAME_MAX && partition >= 0);
	if (p->cap - p->len < LINE) {
		p->cap += p->cap / 2 + LINE;
		p->text = rk_mem_grow(p->text, p->cap);
	}
	p->len += (size_t)snprintf(p->text + p->len, p->cap - p->len,
	    "%.*s %" PRId32 " %" PRId64 "\n", topic_len, topic, partition, offset);
	p->count++;
}

void
st_points_add(struct st_points *p, struct rk_str topic, int32_t partition, int64_t offset)
{
	rk_assert(offset >= 0);
	struct st_entry *e = st_dir_entry(p->dir, topic, partition, false);
	/* A follower outside the ISR learns of high watermarks above its own durable offset. */
	if (e != NULL && e->log != NULL && p->kind == ST_HIGH_WATERMARK)
		offset = rk_min(offset, rk_max(e->log->stable, e->log->cached_end));
	add_line(p, topic.at, topic.len, partition, offset);
	if (e != NULL && p->kind == ST_HIGH_WATERMARK)
		e->high = offset;
	if (e != NULL && p->kind == ST_RECOVERY_POINT)
		e->recovery = offset;
}

/* Call it once. Returns the null string if the text is too long. */
static struct rk_str
text_of(struct st_points *p)
{
	char head[HEAD_ROOM + 1];
	int n = snprintf(head, sizeof head, "0\n%" PRId64 "\n", p->count);

	rk_assert(n > 0 && n <= HEAD_ROOM - CRC_BLANKS);
	if (p->len >= POINTS_MAX)
		return RK_STR_NULL;
	char *from = p->text + HEAD_ROOM;
	if (p->count > 0) {
		size_t first = strcspn(from, "\n");
		uint32_t crc = rk_crc32c(0, from, p->len - HEAD_ROOM);
		from = memmove(from - CRC_BLANKS, from, first);
		crc_as_blanks(crc, from + first);
	}
	from -= n;
	memcpy(from, head, (size_t)n);
	return (struct rk_str){from, (int32_t)(p->text + p->len - from)};
}

static void
free_points(struct st_points *p)
{
	rk_assert(p->len >= HEAD_ROOM);
	rk_mem_put(p->text);
	rk_mem_put(p);
}

enum rk_err
st_points_end(struct st_points *p)
{
	char path[PATH_MAX];
	struct st_dir *d = p->dir;
	struct rk_str text = text_of(p);
	enum rk_err err =
	    text.len > 0 && st_dir_point_path(d, p->kind, path) ? RK_OK : RK_KAFKA_STORAGE_ERROR;

	if (p->kind < rk_countof(d->later) && d->later[p->kind] != NULL)
		d->later[p->kind]->cancelled = true;
	if (err == RK_OK)
		err = rk_env_spill(d->env, path, text.at, (uint32_t)text.len);
	if (err == RK_KAFKA_STORAGE_ERROR)
		st_dir_fail(d, "a checkpoint file could not be written");
	free_points(p);
	return err;
}

enum rk_err
st_points_draft(struct st_points *p, struct st_replace *r)
{
	struct rk_str text = text_of(p);
	enum rk_err err =
	    text.len > 0 && st_dir_point_path(p->dir, p->kind, r->path) ? st_replace_open(r) : RK_KAFKA_STORAGE_ERROR;

	if (err == RK_OK)
		err = rk_file_write(r->file, 0, text.at, (uint32_t)text.len);
	free_points(p);
	return err;
}

static void
replaced(struct st_replace *r, enum rk_err err)
{
	enum st_point kind = r == r->dir->later[ST_RECOVERY_POINT] ? ST_RECOVERY_POINT : ST_HIGH_WATERMARK;

	r->dir->later[kind] = NULL;
	if (kind == ST_RECOVERY_POINT)
		st_resume_write_continue(r->dir, err);
}

/* The folder is not synced: losing this write costs time at the next start, but no records. */
enum rk_err
st_points_later(struct st_dir *d, enum st_point kind, struct st_points *p)
{
	rk_assert(kind == p->kind && kind < rk_countof(d->later) && d->later[kind] == NULL);
	struct st_replace *r = d->later[kind] = rk_new(struct st_replace);
	*r = (struct st_replace){.dir = d, .done = replaced};
	enum rk_err err = st_points_draft(p, r);
	st_replace_run(r, err);
	return err;
}

bool
st_points_busy(const struct st_dir *d)
{
	rk_assert(d->magic == ST_DIR_MAGIC);
	return d->later[ST_HIGH_WATERMARK] != NULL;
}

/* What one of the two checkpoints should say of a partition, -1: nothing. */
static int64_t
point_of(const struct st_entry *e, enum st_point kind)
{
	rk_assert(kind == ST_RECOVERY_POINT || kind == ST_LOG_START);
	if (kind == ST_LOG_START)
		return e->log != NULL ? st_log_start(e->log) : e->start;
	return e->log != NULL ? st_log_recovery_point(e->log) : e->recovery;
}

static enum rk_err
save_one(struct st_dir *d, enum st_point kind, struct st_entry **all, uint32_t count)
{
	struct st_points *p = st_points_begin(d, kind);
	uint64_t *saved = &d->saved[kind == ST_LOG_START];

	rk_assert(kind == ST_RECOVERY_POINT || kind == ST_LOG_START);
	for (uint32_t i = 0; i < count; i++) {
		int64_t offset = point_of(all[i], kind);
		if (offset >= 0)
			add_line(p, all[i]->topic, all[i]->topic_len, all[i]->partition, offset);
	}
	uint64_t now = rk_hash(p->text + HEAD_ROOM, p->len - HEAD_ROOM, 1 + (uint64_t)p->count);
	if (now == *saved) {
		free_points(p); /* the file says so already, maybe of an earlier log of that name */
	} else {
		/* Before the file changes, so that a failure leaves no entry that says less than the disk
		 * may. */
		*saved = 0;
		for (uint32_t i = 0; kind == ST_RECOVERY_POINT && i < count; i++)
			all[i]->recovery = rk_max(all[i]->recovery, point_of(all[i], kind));
		enum rk_err err = st_points_end(p);
		if (kind == ST_LOG_START)
			d->starts_unsure = err != RK_OK;
		if (err != RK_OK)
			return err;
		*saved = now;
		if (kind == ST_LOG_START && d->starts != NULL)
			d->starts->cancelled = true;
	}
	for (uint32_t i = 0; i < count; i++)
		*(kind == ST_LOG_START ? &all[i]->start : &all[i]->recovery) =
		    point_of(all[i], kind);
	return RK_OK;
}

/* Whether a checkpoint would say something else than it does. */
static bool
changed(const struct st_dir *d)
{
	if (d->stale || d->saved[0] == 0 || d->saved[1] == 0)
		return true;
	for (struct rk_node *n = d->parts.count > 0 ? rk_map_walk(&d->parts, NULL) : NULL;
	     n != NULL; n = rk_map_walk(&d->parts, n)) {
		const struct st_entry *e = rk_of(n, struct st_entry, node);
		if (point_of(e, ST_RECOVERY_POINT) != e->recovery
		    || point_of(e, ST_LOG_START) != e->start)
			return true;
	}
	return false;
}

enum rk_err
st_dir_save_cleaned(struct st_dir *d)
{
	uint32_t count;
	struct st_entry **all = st_dir_sorted(st_dir_checked(d), &count);
	struct st_points *p = st_points_begin(d, ST_CLEANER);

	for (uint32_t i = 0; i < count; i++)
		if (all[i]->cleaned >= 0)
			add_line(p, all[i]->topic, all[i]->topic_len, all[i]->partition, all[i]->cleaned);
	rk_mem_put(all);
	enum rk_err err = st_points_end(p);
	d->cleaned_stale &= err != RK_OK;
	return err;
}

/* The segment list has a second copy of the log starts, which must never exceed the checkpoint's. */
static enum rk_err
lower_listed_starts(struct st_dir *d, struct st_entry **all, uint32_t count)
{
	bool lowered = false;

	for (uint32_t i = 0; i < count; i++)
		lowered |= all[i]->expected != NULL && all[i]->expected->start > rk_max(point_of(all[i], ST_LOG_START), 0);
	if (!lowered)
		return RK_OK;
	st_seglist_removed(d);
	enum rk_err err = st_seglist_settle(d);
	for (uint32_t i = 0; err == RK_OK && i < count; i++)
		if (all[i]->expected != NULL)
			all[i]->expected->start = rk_min(all[i]->expected->start, point_of(all[i], ST_LOG_START));
	return err;
}

enum rk_err
st_dir_save(struct st_dir *d)
{
	uint32_t count;

	if (st_dir_checked(d)->failed)
		return RK_KAFKA_STORAGE_ERROR;
	enum rk_err err = st_resume_remove_stale(d);
	if (err == RK_OK && d->cleaned_stale)
		err = st_dir_save_cleaned(d);
	if (err != RK_OK || !changed(d))
		return err;
	st_seglist_soon(d);
	struct st_entry **all = st_dir_sorted(d, &count);
	err = save_one(d, ST_RECOVERY_POINT, all, count);
	if (err == RK_OK)
		err = lower_listed_starts(d, all, count);
	if (err == RK_OK)
		err = save_one(d, ST_LOG_START, all, count);
	d->stale &= err != RK_OK; /* both files may have a line of a deleted log */
	rk_mem_put(all);
	return err;
}

/* An entry never says less than the disk may. Lines of deleted logs must go durably: that waits. */
enum rk_err
st_dir_save_points_later(struct st_dir *d)
{
	enum rk_err err =
	    st_dir_checked(d)->failed || d->stale || d->cleaned_stale ? st_dir_save(d) : st_resume_remove_stale(d);

	if (err != RK_OK)
		return err;
	st_seglist_soon(d);
	st_resume_write_begin(d);
	if (d->failed)
		return RK_KAFKA_STORAGE_ERROR;
	struct st_points *p = st_points_begin(d, ST_RECOVERY_POINT);
	for (struct rk_node *n = d->parts.count > 0 ? rk_map_walk(&d->parts, NULL) : NULL; n != NULL;
	     n = rk_map_walk(&d->parts, n)) {
		struct st_entry *e = rk_of(n, struct st_entry, node);
		int64_t offset = point_of(e, ST_RECOVERY_POINT);
		if (offset >= 0)
			add_line(p, e->topic, e->topic_len, e->partition, offset);
		e->recovery = rk_max(e->recovery, offset);
	}
	d->saved[0] = 0;
	return st_points_later(d, ST_RECOVERY_POINT, p);
}

enum rk_err
st_dir_save_later(struct st_dir *d)
{
	if (st_dir_checked(d)->failed || d->stale || d->cleaned_stale)
		return st_dir_save(d);
	for (struct rk_node *n = d->parts.count > 0 ? rk_map_walk(&d->parts, NULL) : NULL; n != NULL;
	     n = rk_map_walk(&d->parts, n))
		if (rk_of(n, struct st_entry, node)->log != NULL)
			st_log_keep_start(rk_of(n, struct st_entry, node)->log);
	if (d->later[ST_RECOVERY_POINT] == NULL)
		return st_dir_save_points_later(d);
	d->resume.due = true;
	return RK_OK;
}

enum rk_err
st_dir_lower(struct st_dir *d, struct st_entry *e, int64_t offset)
{
	rk_assert(offset >= 0);
	st_resume_cut(d, e, offset);
	if (e->recovery <= offset)
		return RK_OK;
	st_resume_invalidate(d);
	rk_assert(e->log == NULL || st_log_recovery_point(e->log) <= offset);
	enum rk_err err = st_with_reserve(d, st_dir_save(d));
	rk_assert(err != RK_OK || e->recovery <= offset);
	return err;
}

enum rk_err
st_dir_lower_start(struct st_dir *d, struct st_entry *e)
{
	rk_assert(st_dir_checked(d) == d && e->log != NULL);
	/* What a round of starts.c carries may be on the disk already. */
	if (e->start <= st_log_start(e->log) && d->starts == NULL && !d->starts_unsure)
		return RK_OK;
	return st_with_reserve(d, st_dir_save(d));
}
