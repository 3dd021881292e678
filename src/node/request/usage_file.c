/* usage_file.c - see usage_file.h. */
#include "src/node/request/usage_file.h"
#include "src/node/inside.h"
#include "storage/file.tbl"

enum { SAVE_MS = 50000, MONTHS_KEPT = 25, FILE_BYTES_MAX = 16 << 20, DAY_MS = 86400000 };

static bool
path_of(const struct node_usage_file *f, int32_t month, const char *behind, char path[PATH_MAX])
{
	char text[ACCESS_MONTH_TEXT];

	return (size_t)snprintf(path, PATH_MAX, "%s/%s%s%s", f->node->conf->metadata_dir, access_bill_file(f->of),
	    access_month_text(month, text), behind) < PATH_MAX - 8;
}

struct kept {
	const char *file_name;
	uint32_t count;
	int32_t oldest;
};

static void
count_kept(void *arg, const char *name, bool is_dir)
{
	struct kept *k = arg;
	const size_t head = strlen(k->file_name);
	int32_t month;

	if (is_dir || strncmp(name, k->file_name, head) != 0 || !access_month_parse(rk_str_of(name + head), &month))
		return;
	k->oldest = k->count++ == 0 ? month : rk_min(k->oldest, month);
}

/* By their number, not by today's date: a clock that is wrong for a moment must not cost anybody's bills. */
static void
remove_old(const struct node_usage_file *f)
{
	struct node *n = f->node;
	char path[PATH_MAX];

	for (int i = 0; i < MONTHS_KEPT; i++) {
		struct kept k = { .file_name = access_bill_file(f->of) };
		if (rk_dir_list(n->env, n->conf->metadata_dir, count_kept, &k) != RK_OK || k.count <= MONTHS_KEPT
		    || !path_of(f, k.oldest, "", path) || rk_path_remove(n->env, path) != RK_OK)
			return;
	}
}

/* What stands in this month's file; a damaged one is put aside. */
static void
load(const struct node_usage_file *f, struct access_bill *b)
{
	struct node *n = f->node;
	char path[PATH_MAX], aside[PATH_MAX];
	struct rk_arena a;
	struct rk_str text;
	uint32_t line = 0;

	if (!path_of(f, access_bill_month(b), "", path) || !path_of(f, access_bill_month(b), ".damaged", aside))
		return;
	rk_arena_init(&a, FILE_BYTES_MAX);
	enum rk_err err = rk_env_slurp(n->env, path, &a, &text);
	if (err != RK_NOT_FOUND && (err != RK_OK || !access_bill_read(b, text, &line))) {
		rk_say(RK_WARN, "The usage file %s cannot be read (%s, line %" PRIu32 "). This month's usage restarts "
		    "from zero, and the file is kept as %s.",
		    path, err == RK_OK ? "invalid content" : rk_err_name(err), line, aside);
		(void)!rk_path_rename(n->env, path, aside);
	}
	rk_arena_free(&a);
}

static void
begin_month(struct node_usage_file *f, int64_t wall_ms)
{
	int32_t month = access_month_of(wall_ms);

	f->bill = access_bill_new(f->of, month);
	f->begins_ms = access_month_begins(month);
	f->ends_ms = access_month_begins(month + 1);
	load(f, f->bill);
	remove_old(f);
}

static void
not_kept(struct node_usage_file *f, enum rk_err err)
{
	struct node *n = f->node;

	rk_say_limited(&f->troubles, rk_now(n->env), RK_WARN, "Failed to write this month's usage by %s to %s (%s). "
	    "Retrying in a minute.", f->of == ACCESS_BILL_TENANTS ? "tenant" : "principal",
	    n->conf->metadata_dir, rk_err_name(err));
}

void
node_usage_file_save(struct node_usage_file *f)
{
	struct node *n = f->node;
	enum rk_err err = RK_NO_MEMORY;
	char path[PATH_MAX];
	struct rk_arena a;

	if (f->of == ACCESS_BILL_TENANTS && !f->changed) /* most clusters have no tenants, and need no file */
		return;
	rk_timer_stop(&n->timers, &f->soon);
	if (f->meter != NULL)
		access_meter_settle(f->meter, f->bill);
	rk_arena_init(&a, FILE_BYTES_MAX);
	struct rk_str text = access_bill_write(f->bill, &a);
	if (text.len > 0 && path_of(f, access_bill_month(f->bill), "", path))
		err = rk_env_spill(n->env, path, text.at, (uint32_t)text.len);
	if (err != RK_OK)
		not_kept(f, err);
	rk_arena_free(&a);
}

static void
finish_write(void *arg, enum rk_err err)
{
	struct node_usage_file *f = arg;

	if (f->file != NULL)
		rk_file_drop(f->file);
	f->file = NULL;
	if (err == RK_OK || f->node->ended)
		return;
	not_kept(f, err);
	rk_timer_set(&f->node->timers, &f->soon, rk_now(f->node->env) + SAVE_MS);
}

static void
synced(void *arg, enum rk_err err)
{
	struct node_usage_file *f = arg;
	struct node *n = f->node;
	struct rk_file *dir;
	char path[PATH_MAX];

	rk_assert(f->file != NULL);
	if (f->file_month != access_bill_month(f->bill) || n->ended) { /* node_usage_file_save has written newer sums */
		finish_write(f, RK_OK);
		return;
	}
	if (err == RK_OK)
		err = path_of(f, f->file_month, "", path) ? rk_file_rename(f->file, path) : RK_KAFKA_STORAGE_ERROR;
	if (err != RK_OK || rk_file_open(n->env, n->conf->metadata_dir, RK_OPEN_READ, &dir) != RK_OK) {
		finish_write(f, err != RK_OK ? err : rk_dir_sync(n->env, n->conf->metadata_dir));
		return;
	}
	rk_file_drop(f->file);
	f->file = dir;
	rk_file_sync(dir, finish_write, f);
}

static void
save_soon(struct rk_timer *t, int64_t now_ms)
{
	struct node_usage_file *f = rk_of(t, struct node_usage_file, soon);
	struct node *n = f->node;
	char path[PATH_MAX];
	struct rk_arena a;

	if (f->file != NULL) { /* a slow disk */
		rk_timer_set(&n->timers, t, now_ms + SAVE_MS);
		return;
	}
	if (f->meter != NULL)
		access_meter_settle(f->meter, f->bill);
	rk_arena_init(&a, FILE_BYTES_MAX);
	struct rk_str text = access_bill_write(f->bill, &a);
	enum rk_err err = text.len > 0 && path_of(f, access_bill_month(f->bill), ST_FILE_DRAFT, path)
	    ? rk_file_open(n->env, path, RK_OPEN_CREATE, &f->file) : RK_NO_MEMORY;
	if (err == RK_OK)
		err = rk_file_truncate(f->file, 0);
	if (err == RK_OK)
		err = rk_file_write(f->file, 0, text.at, (uint32_t)text.len);
	rk_arena_free(&a);
	if (err == RK_OK) {
		f->file_month = access_bill_month(f->bill);
		rk_file_sync(f->file, synced, f);
		return;
	}
	finish_write(f, err);
}

void
node_usage_file_open(struct node_usage_file *f, struct node *n, enum access_bill_of of, struct access_meter *meter)
{
	*f = (struct node_usage_file){ .node = n, .of = of, .meter = meter,
		.soon = { .at_ms = INT64_MAX, .fire = save_soon } };
	begin_month(f, rk_wall(n->env));
}

void
node_usage_file_close(struct node_usage_file *f)
{
	rk_timer_stop(&f->node->timers, &f->soon);
	if (f->file != NULL)
		rk_file_drop(f->file);
	access_bill_free(f->bill);
}

/* The clock may be set back. A call that began last month and has just ended is no reason to go there. */
bool
node_usage_file_advance(struct node_usage_file *f, int64_t wall_ms)
{
	if (wall_ms < f->ends_ms && wall_ms >= f->begins_ms - DAY_MS)
		return false;
	node_usage_file_save(f);
	access_bill_free(f->bill);
	begin_month(f, wall_ms);
	f->changed = false;
	return true;
}

void
node_usage_file_changed(struct node_usage_file *f, int64_t now_ms)
{
	f->changed = true;
	if (f->soon.place == 0)
		rk_timer_set(&f->node->timers, &f->soon, now_ms + SAVE_MS);
}
