/* stale.c - see stale.h. */
#include "storage/integrity/stale.h"
#include "base/mem.h"
#include "storage/integrity/aside.h"
#include "storage/log/log_in.h"
#include "storage/text.h"

struct listing {
	struct stale_file {
		int64_t base, end, epoch;
		char suffix[64];
	} *at;
	uint32_t count, cap;
};

static void
listed(void *arg, const char *name, bool is_dir)
{
	struct listing *all = arg;
	struct stale_file f;
	const char *suffix = st_text_offset_name(name, &f.base);

	if (is_dir || suffix == NULL || !st_aside_is_name(name)
	    || sscanf(suffix, ST_FILE_SEGMENT ".stale-%18" SCNd64 "-%10" SCNd64, &f.end, &f.epoch) != 2
	    || (size_t)snprintf(f.suffix, sizeof f.suffix, "%s", suffix) >= sizeof f.suffix)
		return;
	*(struct stale_file *)rk_mem_room((void **)&all->at, all->count++, &all->cap, sizeof f) = f;
}

/* After an error the listing is incomplete, which only keeps more files. */
static struct listing
list_files(struct st_log *l)
{
	struct listing all = { .count = 0 };
	char path[PATH_MAX];

	(void)!rk_dir_list(st_log_env(l), st_log_path(l, path), listed, &all);
	return all;
}

uint32_t
st_stale_release(struct st_log *l)
{
	struct listing all = list_files(l);
	char path[PATH_MAX];
	uint32_t deleted = 0;

	for (uint32_t i = 0; i < all.count && !st_log_broken(l); i++) {
		const struct stale_file *f = &all.at[i];
		if (f->end <= l->start || f->end > l->end || st_log_epoch_at(l, f->end - 1) != f->epoch)
			continue;
		/* Sync kept: write.caching promises no durable copy, but the file that goes is one. */
		bool durable = f->end <= l->stable || st_log_sync_now(l) == RK_OK;
		if (durable && st_segment_path(l, f->base, f->suffix, path))
			deleted += rk_path_remove(st_log_env(l), path) == RK_OK;
	}
	rk_mem_put(all.at);
	return deleted;
}

int64_t
st_stale_end(struct st_log *l)
{
	struct listing all = list_files(l);
	int64_t end = 0;

	for (uint32_t i = 0; i < all.count; i++)
		if (all.at[i].epoch >= st_log_record_epoch(l))
			end = rk_max(end, all.at[i].end);
	rk_mem_put(all.at);
	return end;
}

/* Whether the log is an unfinished copy of one that is set aside. The first segment is always renamed last. */
static bool
is_covered(struct st_log *l, int32_t epoch)
{
	struct listing all = list_files(l);
	bool covered = false;

	for (uint32_t i = 0; i < all.count; i++)
		covered |= all.at[i].base <= l->start && all.at[i].end >= l->end && all.at[i].epoch >= epoch;
	rk_mem_put(all.at);
	return covered;
}

enum rk_err
st_stale_restart(struct st_log *l, int64_t offset, int64_t *bytes)
{
	int32_t epoch = st_log_record_epoch(l);
	char tag[40];

	*bytes = 0;
	if (epoch == ST_EPOCH_UNREAD)
		return RK_KAFKA_STORAGE_ERROR;
	if (l->rules->compact) /* otherwise the gaps may be a loss on the leader */
		(void)st_stale_release(l);
	if (is_covered(l, epoch))
		return st_log_restart(l, offset);
	snprintf(tag, sizeof tag, ".stale-%" PRId64 "-%" PRId64, l->end, rk_max(epoch, 0));
	l->aside_tag = tag;
	enum rk_err err = st_log_restart_aside(l, offset, bytes);
	l->aside_tag = NULL;
	return err;
}

int64_t
st_stale_last_timestamp(struct st_log *l)
{
	if (st_log_warm(l) != RK_OK)
		return -1;
	struct st_segment *s = st_log_active(l);
	while (s > l->hot->seg && s->bytes == 0)
		s--;
	return st_segment_times(l, s) == RK_OK ? s->max_ms : -1;
}

int64_t
st_log_compacted_end(const struct st_log *l)
{
	return l->entry->cleaned > l->end ? 0 : rk_max(l->entry->cleaned, 0);
}
