/* export.c - writes Kafka's four offset checkpoints, for Kafka, earlier releases and tools. See manifest.h.
 *
 * They are exact after a clean shutdown, and otherwise follow the accounts within about a second. */
#include "storage/log/log_in.h"
#include "base/mem.h"

enum { PAUSE_MS = 1000 };

static struct rk_str
take_text(struct st_dir *d, enum st_point kind, struct rk_arena *a)
{
	uint32_t count, lines = 0;
	struct st_entry **all = st_dir_sorted(d, &count);
	struct rk_out out;

	rk_out_init(&out, a);
	for (uint32_t i = 0; i < count; i++)
		lines += all[i]->point[kind] >= 0;
	rk_out_print(&out, "0\n%" PRIu32 "\n", lines);
	for (uint32_t i = 0; i < count; i++)
		if (all[i]->point[kind] >= 0)
			rk_out_print(&out, "%s %" PRId32 " %" PRId64 "\n", all[i]->topic, all[i]->partition, all[i]->point[kind]);
	rk_mem_put(all);
	d->manifest->export.outdated &= ~(1u << kind);
	return rk_out_flat(&out, a);
}

static void
replaced(struct st_replace *r, enum rk_err err)
{
	struct st_dir_manifest *m = r->dir->manifest;

	m->export.saving = NULL;
	if (err != RK_OK)
		m->export.outdated |= 1u << (m->export.next - 1);
}

static void
write_later(struct st_dir *d, enum st_point kind)
{
	struct st_replace *r = d->manifest->export.saving = rk_new(struct st_replace);
	struct rk_arena a;

	*r = (struct st_replace){.dir = d, .done = replaced};
	rk_arena_init(&a, INT32_MAX);
	struct rk_str text = take_text(d, kind, &a);
	enum rk_err err = text.len > 0 && st_dir_point_path(d, kind, r->path) ? st_replace_open(r) : RK_NO_MEMORY;
	if (err == RK_OK)
		err = rk_file_write(r->file, 0, text.at, (uint32_t)text.len);
	rk_arena_free(&a);
	st_replace_run(r, err);
}

/* The reserve of a full disk is for deletions. While the manifest cannot be written, it may still describe a clean
 * shutdown, and a changed checkpoint would look like the work of other software. */
int64_t
st_export_flush(struct st_dir *d)
{
	struct st_dir_manifest *m = d->manifest;

	while (m->export.outdated != 0 && m->export.saving == NULL && !d->failed && !d->tight && !m->needs_snapshot) {
		if (m->export.next == ST_POINTS) {
			if (rk_now(d->env) < m->export.due_ms)
				return m->export.due_ms;
			m->export.next = ST_RECOVERY_POINT;
		}
		enum st_point kind = m->export.next++;
		if ((m->export.outdated >> kind & 1) == 0)
			continue;
		m->export.due_ms = rk_now(d->env) + PAUSE_MS;
		write_later(d, kind);
	}
	return INT64_MAX;
}

enum rk_err
st_export_all(struct st_dir *d)
{
	struct st_dir_manifest *m = d->manifest;
	char path[PATH_MAX];
	struct rk_arena a;
	enum rk_err err = RK_OK;

	if (m->export.saving != NULL)
		m->export.saving->cancelled = true;
	rk_arena_init(&a, INT32_MAX);
	for (enum st_point kind = ST_RECOVERY_POINT; err == RK_OK && kind < ST_POINTS; kind++) {
		struct rk_str text = take_text(d, kind, &a);
		err = text.len > 0 && st_dir_point_path(d, kind, path) ? rk_env_spill(d->env, path, text.at, (uint32_t)text.len)
								       : RK_NO_MEMORY;
	}
	rk_arena_free(&a);
	return err;
}
