/* takeover_copy.c - whether the partitions of a directory were copied whole. See takeover.h.
 *
 * Its recovery-point-offset-checkpoint says of each partition how far it was on the disk. Each needs its folder and a
 * segment. After a clean stop that offset is the log's end, which the last segment must reach: its batches are followed
 * from the index's last entry on, a few KiB. */
#include "protocol/batch.h"
#include "src/node/quorum/takeover.h"
#include "storage/file.tbl"
#include "storage/text.h"

enum { POINTS_MAX = 256 << 20 };

#define JOIN(buf, ...) ((size_t)snprintf(buf, sizeof buf, __VA_ARGS__) < sizeof buf)

static void
later_segment(void *base, const char *name, bool is_dir)
{
	int64_t its;

	if (!is_dir && node_takeover_segment(name, &its))
		*(int64_t *)base = rk_max(*(int64_t *)base, its);
}

static bool
reaches(struct rk_env *env, const char *folder, int64_t base, int64_t point)
{
	uint8_t head[KP_BATCH_HEAD];
	uint64_t size, pos = node_takeover_position(env, folder, base, point);
	struct rk_file *f = node_takeover_open(env, folder, base, ST_FILE_SEGMENT, &size);
	bool good = false;

	rk_assert(base < point);
	while (f != NULL && !good && pos + sizeof head <= size && rk_file_read(f, pos, head, sizeof head) == RK_OK) {
		int64_t bytes = kp_batch_bytes(head);
		if (bytes < KP_BATCH_HEAD || (pos += (uint64_t)bytes) > size)
			break;
		good = kp_batch_last(head) >= point - 1;
	}
	if (f != NULL)
		rk_file_drop(f);
	return good;
}

struct aside { /* a folder on its way here or away: <name>.<hex>-future, -delete, -stray */
	struct rk_str name;
	bool found;
};

static void
set_aside(void *arg, const char *name, bool is_dir)
{
	struct aside *a = arg;

	a->found |= is_dir && strncmp(name, a->name.at, (size_t)a->name.len) == 0 && name[a->name.len] == '.';
}

/* NULL: nothing. *dir: the directory whose checkpoint names the partition; then the one that has its folder. */
static const char *
lacks(struct rk_env *env, struct conf_list dirs, const char **dir, const char *name, int64_t point, bool clean)
{
	struct aside a = { .name = rk_str_of(name) };
	char folder[PATH_MAX];
	int64_t base = -1;

	rk_assert(point > 0);
	bool found = JOIN(folder, "%s/%s", *dir, name) && rk_dir_list(env, folder, later_segment, &base) == RK_OK;
	for (uint32_t i = 0; !found && i < dirs.count; i++)
		if ((found = JOIN(folder, "%s/%s", dirs.at[i], name) && rk_dir_list(env, folder, later_segment, &base) == RK_OK))
			*dir = dirs.at[i];
	if (!found)
		return rk_dir_list(env, *dir, set_aside, &a) == RK_OK && a.found ? NULL : "is missing";
	if (base < 0)
		return "has no segment";
	return !clean || base >= point || reaches(env, folder, base, point) ? NULL : "is truncated";
}

static bool
slurp(struct rk_env *env, const char *dir, const char *name, struct rk_arena *a, struct rk_str *text)
{
	char path[PATH_MAX];

	return JOIN(path, "%s/%s", dir, name) && rk_env_slurp(env, path, a, text) == RK_OK;
}

static bool
is_whole(struct rk_env *env, struct conf_list dirs, const char *dir, char why[ST_KAFKAS_WHY])
{
	struct rk_str text, line, topic;
	struct rk_arena a;
	const char *wrong = NULL, *in = dir;
	char name[300];
	int64_t count, index, point;

	rk_arena_init(&a, POINTS_MAX);
	bool clean = slurp(env, dir, ST_FILE_CLEAN_SHUTDOWN, &a, &text);
	bool known = slurp(env, dir, "recovery-point" ST_FILE_CHECKPOINT, &a, &text) && st_text_head(&text, &count);
	while (known && wrong == NULL && st_text_line(&text, &line))
		if (st_text_word(&line, &topic) && st_text_int(&line, 0, &index) && st_text_int(&line, 1, &point)
		    && JOIN(name, "%.*s-%" PRId64, topic.len, topic.at, index)) {
			in = dir;
			wrong = lacks(env, dirs, &in, name, point, clean);
		}
	if (wrong != NULL)
		snprintf(why, ST_KAFKAS_WHY, "%.100s/%.100s %s, but it had records up to offset %" PRId64 ". Copy the "
		    "whole directory again. To start without those records, remove recovery-point-offset-checkpoint "
		    "and .kafka_cleanshutdown from %.100s.", in, name, wrong, point, dir);
	rk_arena_free(&a);
	return wrong == NULL;
}

bool
node_takeover_whole(struct rk_env *env, struct conf_list dirs, char why[ST_KAFKAS_WHY])
{
	for (uint32_t i = 0; i < dirs.count; i++)
		if (!is_whole(env, dirs, dirs.at[i], why))
			return false;
	return true;
}
