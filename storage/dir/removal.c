/* removal.c - removes deleted files and folders after their delay, and counts their bytes until then. */
#include "storage/log/log_in.h"
#include "storage/dir/deletion.h"
#include "storage/integrity/aside.h"
#include "base/limits/limit.h"
#include "base/mem.h"

enum { MANIFEST_WAIT_MS = 20 };

/* The deleted segments of one topic name that are still on the disk. */
struct deleted_topic {
	struct rk_node node;
	int64_t bytes;
	uint32_t holders;
	struct rk_charge charge;
	struct waiting *folder; /* of its deleted folders, the one that is due last; NULL: none */
	char topic[];
};

struct waiting {
	struct rk_list in;
	int64_t due_ms;
	struct deleted_topic *of; /* NULL: its bytes are not counted */
	int64_t bytes;
	uint64_t retracts; /* the manifest's, when it was added */
	bool is_dir;
	char path[];
};

static struct waiting *
add_waiting(struct st_dir *d, const char *path, bool is_dir, int64_t delay_ms)
{
	size_t n = strlen(path);
	struct waiting *w = rk_mem_get(sizeof *w + n + 1);
	struct rk_list *at = &st_dir_checked(d)->waiting;

	rk_assert(delay_ms >= 0);
	w->due_ms = rk_after(rk_now(d->env), delay_ms);
	w->is_dir = is_dir;
	w->retracts = d->manifest->retracts;
	memcpy(w->path, path, n);
	while (at->prev != &d->waiting && rk_of(at->prev, struct waiting, in)->due_ms > w->due_ms)
		at = at->prev;
	rk_list_add(at, &w->in);
	return w;
}

void
st_dir_remove_later(struct st_dir *d, const char *path, bool is_dir, int64_t delay_ms)
{
	(void)add_waiting(d, path, is_dir, delay_ms);
}

static int64_t
charged_bytes(const struct waiting *w)
{
	return w->of == NULL || w->is_dir ? 0 : ST_SEGMENT_BYTES;
}

int64_t
st_dir_deleted_segment_bytes(const struct st_dir *d)
{
	int64_t sum = 0;

	rk_list_each(&d->waiting, m)
		sum += charged_bytes(rk_of(m, struct waiting, in));
	return sum;
}

void
st_dir_remove_records_later(struct st_dir *d, const char *path, bool is_dir, int64_t delay_ms, const char *topic,
    int64_t bytes)
{
	struct waiting *w = add_waiting(d, path, is_dir, delay_ms);
	uint64_t h = rk_hash(topic, strlen(topic), 0);
	struct rk_node *n = rk_map_first(&d->deleted, h);

	if (bytes <= 0 && !is_dir)
		return;
	while (n != NULL && strcmp(rk_of(n, struct deleted_topic, node)->topic, topic) != 0)
		n = rk_map_next(n);
	if (n == NULL) {
		struct deleted_topic *fresh = rk_mem_get(sizeof *fresh + strlen(topic) + 1);
		strcpy(fresh->topic, topic);
		rk_charge_open(&fresh->charge, d->env->ledger, RK_STATE_SEGMENTS, rk_str_of(fresh->topic));
		n = &fresh->node;
		rk_map_add(&d->deleted, n, h);
	}
	w->of = rk_of(n, struct deleted_topic, node);
	w->bytes = rk_max(bytes, 0);
	w->of->bytes += w->bytes;
	w->of->holders++;
	rk_charge_add(&w->of->charge, charged_bytes(w), 0);
	if (is_dir && (w->of->folder == NULL || w->of->folder->due_ms <= w->due_ms))
		w->of->folder = w;
}

void
st_removals_follow(struct st_dir *d, const char *from, const char *to)
{
	size_t from_len = strlen(from), to_len = strlen(to);

	rk_assert(to_len <= from_len);
	rk_list_each(&d->waiting, m)
	{
		char *path = rk_of(m, struct waiting, in)->path;
		if (strncmp(path, from, from_len) != 0 || path[from_len] != '/')
			continue;
		memmove(path + to_len, path + from_len, strlen(path + from_len) + 1);
		memcpy(path, to, to_len);
	}
}

/* A file that was not found may have moved with its folder, and then stays on the disk as long as that does. */
static void
free_waiting(struct st_dir *d, struct waiting *w, bool found)
{
	struct deleted_topic *of = w->of;

	if (of != NULL) {
		rk_assert(of->bytes >= w->bytes && of->holders > 0);
		rk_charge_add(&of->charge, -charged_bytes(w), 0);
		if (of->folder == w)
			of->folder = NULL;
		if (!found && of->folder != NULL)
			of->folder->bytes += w->bytes;
		else
			of->bytes -= w->bytes;
	}
	if (of != NULL && --of->holders == 0) {
		rk_charge_close(&of->charge);
		rk_map_del(&d->deleted, &of->node);
		rk_mem_put(of);
	}
	rk_list_del(&w->in);
	rk_mem_put(w);
}

int64_t
st_dir_next_deleted(const struct st_dir *d, uint64_t *place, struct rk_str *topic)
{
	struct rk_node *n = st_dir_checked(d)->deleted.count == 0 ? NULL : rk_map_from(&d->deleted, *place);

	if (n == NULL || rk_map_place(n) == UINT64_MAX)
		return -1;
	*place = rk_map_place(n) + 1;
	*topic = rk_str_of(rk_of(n, struct deleted_topic, node)->topic);
	return rk_of(n, struct deleted_topic, node)->bytes;
}

struct names {
	char *at;
	size_t len;
};

static void
collect(void *arg, const char *name, bool is_dir)
{
	struct names *all = arg;
	size_t n = strlen(name) + 1;

	if (is_dir)
		return;
	all->at = rk_mem_grow(all->at, all->len + n);
	memcpy(all->at + all->len, name, n);
	all->len += n;
}

/* Set-aside records stay unless their topic is deleted. The topic ID goes last, because it shows that. */
static enum rk_err
remove_folder(struct st_dir *d, const char *path)
{
	static const char id_file[] = ST_FILE_TOPIC_ID;
	struct names all = {NULL, 0};
	char file[PATH_MAX];
	enum rk_err err = rk_dir_list(d->env, path, collect, &all);
	bool keeps = false;

	for (size_t i = 0; i < all.len; i += strlen(all.at + i) + 1)
		keeps |= st_aside_is_name(all.at + i);
	keeps = keeps && !st_sweep_is_deleted(d, path);
	for (size_t i = 0; err == RK_OK && i < all.len; i += strlen(all.at + i) + 1)
		if (!(keeps && st_aside_is_name(all.at + i)) && strcmp(all.at + i, id_file) != 0
		    && snprintf(file, sizeof file, "%s/%s", path, all.at + i) < PATH_MAX)
			err = st_dir_unlink(d, file);
	rk_mem_put(all.at);
	if (err == RK_OK && keeps)
		return st_aside_keep_folder(d, path);
	if (err == RK_OK && snprintf(file, sizeof file, "%s/%s", path, id_file) < PATH_MAX
	    && (err = st_dir_unlink(d, file)) == RK_NOT_FOUND)
		err = RK_OK;
	return err == RK_OK ? st_dir_unlink(d, path) : err;
}

/* A segment's .deleted file may still have to explain its absence (st_log_drop_segment). A full disk cannot wait. */
static bool
manifest_needs(const struct st_dir *d, const struct waiting *w)
{
	return !w->is_dir && w->retracts > d->manifest->durable && !(d->tight && d->manifest->needs_snapshot);
}

int64_t
st_removals_run(struct st_dir *d, int64_t now_ms)
{
	bool hurry = !rk_list_empty(&st_dir_checked(d)->waiting) && st_dir_hurries(d);

	for (uint32_t i = 0; !rk_list_empty(&d->waiting) && !rk_limit_reached(FILE_REMOVALS, i); i++) {
		struct waiting *w = rk_of(d->waiting.next, struct waiting, in);
		if (w->due_ms > now_ms && !hurry)
			return w->due_ms;
		if (manifest_needs(d, w))
			return d->failed ? INT64_MAX : now_ms + MANIFEST_WAIT_MS;
		enum rk_err err =
		    w->is_dir ? remove_folder(d, w->path) : st_dir_unlink(d, w->path);
		if (err == RK_NO_SPACE)
			return now_ms + ST_FULL_RETRY_MS;
		if (err != RK_OK && err != RK_NOT_FOUND)
			rk_say(RK_WARN, "Failed to delete %s (%s). Remove it manually.", w->path,
			    rk_err_text(err));
		free_waiting(d, w, err != RK_NOT_FOUND);
	}
	if (d->tight)
		(void)st_dir_refill(d);
	return rk_list_empty(&d->waiting) ? INT64_MAX
	       : hurry			  ? now_ms
		   : rk_max(now_ms, rk_of(d->waiting.next, struct waiting, in)->due_ms);
}

void
st_removals_forget(struct st_dir *d)
{
	rk_list_each_safe(&st_dir_checked(d)->waiting, m, n) free_waiting(d, rk_of(m, struct waiting, in), true);
	rk_assert(d->deleted.count == 0);
	rk_map_free(&d->deleted);
}
