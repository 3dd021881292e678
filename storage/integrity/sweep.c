/* sweep.c - see sweep.h. */
#include "storage/integrity/sweep.h"
#include "storage/text.h"
#include "base/mem.h"
#include "storage/integrity/aside.h"
#include "storage/log/log_in.h"

enum {
	FIRST_MS = 1000,
	STEP_MS = 20,
	STEP_FOLDERS = 16,
	AGAIN_MS = 10000,  /* the operator may have removed the files */
	TOPICS_MAX = 4096, /* the latest deletions; a folder of an earlier one stays */
};

struct folder {
	char *name;
	int64_t remove_ms; /* INT64_MAX: its topic is not known to be deleted */
};

struct st_sweep {
	int64_t due_ms;   /* INT64_MAX: it has not started, or has nothing to do */
	int64_t delay_ms;
	bool started;
	bool removing;    /* what it has found waits to be removed */
	uint64_t place;   /* of the next log in the first pass; UINT64_MAX: that is over */
	struct folder *folder;
	uint32_t folders, cap, next;
	struct rk_uuid *deleted; /* a ring */
	uint32_t deletions, deleted_cap;
};

struct contents {
	struct st_dir *dir;
	const char *path;
	bool set_aside, swap, leftovers;
};

static bool
is_leftover(const char *name)
{
	return name[0] == '0' && (st_text_ends(name, ST_FILE_DELETED) || st_text_ends(name, ST_FILE_CLEANED));
}

static void
classify(void *arg, const char *name, bool is_dir)
{
	struct contents *c = arg;

	c->set_aside |= !is_dir && st_aside_is_name(name);
	c->swap |= st_text_ends(name, ST_FILE_SWAP);
	c->leftovers |= !is_dir && is_leftover(name);
}

static void
wake(struct st_dir *d, int64_t in_ms)
{
	if (d->sweep->started)
		d->sweep->due_ms = rk_min(d->sweep->due_ms, rk_now(d->env) + in_ms);
}

void
st_sweep_note(struct st_dir *d, const char *folder)
{
	struct st_sweep *s = d->sweep;
	const char *slash = strrchr(folder, '/'), *name = slash == NULL ? folder : slash + 1;

	for (uint32_t i = 0; !st_text_ends(name, "-stray") && i < s->folders; i++) /* a stray's name is unique */
		if (strcmp(s->folder[i].name, name) == 0)
			return;
	*(struct folder *)rk_mem_room((void **)&s->folder, s->folders, &s->cap, sizeof *s->folder) =
	    (struct folder){ rk_mem_str(name, strlen(name)), INT64_MAX };
	s->folders++;
	wake(d, FIRST_MS);
}

void
st_sweep_note_log(const struct st_log *l)
{
	char path[PATH_MAX];

	st_sweep_note(l->dir, st_log_path(l, path));
}

const char *
st_sweep_folder(const struct st_dir *d, uint32_t index)
{
	return index < d->sweep->folders ? d->sweep->folder[index].name : NULL;
}

/* --- deleted topics */

void
st_sweep_topic_deleted(struct st_dir *d, struct rk_uuid topic_id)
{
	struct st_sweep *s = d->sweep;

	if (s->deletions < TOPICS_MAX)
		(void)rk_mem_room((void **)&s->deleted, s->deletions, &s->deleted_cap, sizeof topic_id);
	s->deleted[s->deletions % TOPICS_MAX] = topic_id;
	s->deletions = s->deletions + 1 == 2 * TOPICS_MAX ? TOPICS_MAX : s->deletions + 1;
	if (s->folders > 0)
		wake(d, FIRST_MS);
}

void
st_sweep_topic_created(struct st_dir *d, struct rk_uuid topic_id)
{
	struct st_sweep *s = d->sweep;

	for (uint32_t i = 0; i < rk_min(s->deletions, TOPICS_MAX); i++)
		if (rk_uuid_eq(s->deleted[i], topic_id))
			s->deleted[i] = (struct rk_uuid){ { 0 } };
}

void
st_sweep_forget_topics(struct st_dir *d)
{
	d->sweep->deletions = 0;
}

bool
st_sweep_is_deleted(struct st_dir *d, const char *folder_path)
{
	const struct st_sweep *s = d->sweep;
	struct rk_uuid id;

	if (!s->started || s->deletions == 0 || st_folder_topic_id(d, folder_path, &id) != RK_OK || rk_uuid_zero(id))
		return false;
	for (uint32_t i = 0; i < rk_min(s->deletions, TOPICS_MAX); i++)
		if (rk_uuid_eq(s->deleted[i], id))
			return true;
	return false;
}

/* --- steps */

static void
remove_now(struct st_dir *d, const char *path, bool is_dir)
{
	st_dir_remove_later(d, path, is_dir, 0);
	d->sweep->removing = true;
}

static void
remove_leftover(void *arg, const char *name, bool is_dir)
{
	const struct contents *c = arg;
	char path[PATH_MAX];

	if (!is_dir && is_leftover(name) && snprintf(path, sizeof path, "%s/%s", c->path, name) < PATH_MAX)
		remove_now(c->dir, path, false);
}

/* Loading a log removes its leftovers too. Until then, recovery and an unfinished compaction need them as evidence. */
static void
visit_log(struct st_dir *d, const struct st_entry *e)
{
	char path[PATH_MAX];
	struct contents c = { .dir = d, .path = path };

	if (!e->found || e->tail != NULL
	    || snprintf(path, sizeof path, "%s/%s-%" PRId32, d->path, e->topic, e->partition) >= PATH_MAX
	    || rk_dir_list(d->env, path, classify, &c) != RK_OK)
		return;
	if (c.set_aside)
		st_sweep_note(d, path);
	bool loaded = e->log != NULL && (e->log->hot != NULL || e->log->cooled);
	if (c.leftovers && !c.swap && !loaded && !e->left)
		(void)!rk_dir_list(d->env, path, remove_leftover, &c);
}

/* False: the folder has no set-aside records any more. */
static bool
visit_folder(struct st_dir *d, struct folder *f)
{
	char path[PATH_MAX];
	struct contents c = { .dir = d, .path = path };
	int64_t now_ms = rk_now(d->env);
	enum rk_err err = st_dir_file(d, f->name, path) ? rk_dir_list(d->env, path, classify, &c) : RK_NOT_FOUND;

	if (err != RK_OK || !st_text_ends(f->name, "-stray"))
		return err == RK_OK ? c.set_aside : err != RK_NOT_FOUND;
	f->remove_ms = st_sweep_is_deleted(d, path) ? rk_min(f->remove_ms, rk_after(now_ms, d->sweep->delay_ms)) : INT64_MAX;
	if (now_ms < f->remove_ms || rk_path_writable(d->env, path) != RK_OK)
		return true;
	rk_say(RK_INFO, "Deleting %s, because its topic was deleted.", path);
	remove_now(d, path, true);
	return false;
}

int64_t
st_sweep_step(struct st_dir *d)
{
	struct st_sweep *s = d->sweep;
	int64_t now_ms = rk_now(d->env);
	uint32_t left = STEP_FOLDERS;

	if (d->failed || now_ms < s->due_ms)
		return d->failed ? INT64_MAX : s->due_ms;
	for (; left > 0 && s->place != UINT64_MAX; left--) {
		struct rk_node *n = d->parts.count == 0 ? NULL : rk_map_from(&d->parts, s->place);
		s->place = n == NULL || rk_map_place(n) == UINT64_MAX ? UINT64_MAX : rk_map_place(n) + 1;
		if (n != NULL)
			visit_log(d, rk_of(n, struct st_entry, node));
	}
	for (; left > 0 && s->next < s->folders; left--) {
		if (visit_folder(d, &s->folder[s->next])) {
			s->next++;
			continue;
		}
		rk_mem_put(s->folder[s->next].name);
		s->folder[s->next] = s->folder[--s->folders];
	}
	if (left > 0)
		s->next = 0;
	s->due_ms = left == 0 ? now_ms + STEP_MS : s->folders > 0 ? now_ms + AGAIN_MS : INT64_MAX;
	int64_t removal_ms = s->removing ? st_removals_run(d, now_ms) : INT64_MAX;
	s->removing = removal_ms <= now_ms + ST_FULL_RETRY_MS;
	return s->due_ms = s->removing ? rk_min(s->due_ms, rk_max(removal_ms, now_ms + STEP_MS)) : s->due_ms;
}

void
st_sweep_start(struct st_dir *d, int64_t delay_ms)
{
	d->sweep->started = true;
	d->sweep->delay_ms = delay_ms;
	wake(d, FIRST_MS);
}

void
st_sweep_new(struct st_dir *d)
{
	d->sweep = rk_new(struct st_sweep);
	d->sweep->due_ms = INT64_MAX;
}

void
st_sweep_free(struct st_dir *d)
{
	for (uint32_t i = 0; i < d->sweep->folders; i++)
		rk_mem_put(d->sweep->folder[i].name);
	rk_mem_put(d->sweep->folder);
	rk_mem_put(d->sweep->deleted);
	rk_mem_put(d->sweep);
}
