/* journal_help.c - see journal_help.h. */
#include "tests/storage/journal_help.h"
#include "base/mem.h"
#include "protocol/batch.h"
#include "storage/dir/opening.h"
#include "storage/dir/pledge.h"
#include "storage/integrity/aside.h"
#include "storage/manifest/check.h"

struct shelf shelf;

static void
say(void *arg, enum rk_level level, const char *line)
{
	size_t n = strlen(shelf.said);

	(void)arg;
	if (getenv("TALK") != NULL)
		fprintf(stderr, "%d %s\n", (int)level, line);
	if (strstr(line, ST_FILE_JOURNAL) != NULL)
		snprintf(shelf.said + n, sizeof shelf.said - n, "%s\n", line);
}

void
shelf_flush(void)
{
	int64_t due_ms = st_dir_flush(shelf.dir);

	/* Otherwise shelf_rest would always end with a checkpoint. */
	shelf.w.env.world->wake(&shelf.w.env, due_ms <= rk_now(&shelf.w.env) + 100 ? due_ms : INT64_MAX);
}

static void
tick(void *node, int64_t now_ms)
{
	(void)node;
	(void)now_ms;
}

static void
flush(void *node)
{
	(void)node;
	if (shelf.dir != NULL)
		shelf_flush();
	(void)rk_tail_pool_flush(shelf.w.env.tails);
}

static void
heard(void *arg, struct st_log *l)
{
	((struct shelved *)arg)->told = st_log_stable(l);
}

void
shelf_make(int log)
{
	struct shelved *s = &shelf.at[log];

	s->end = s->told = 0;
	rk_assert(st_log_create(shelf.dir, rk_lit("t"), log, (struct rk_uuid){ { 1 } }, &shelf.rules, &s->log) == RK_OK);
	st_log_watch(s->log, heard, s);
}

static void
compare(struct shelved *s)
{
	struct rk_arena a;
	struct rk_str got;

	rk_arena_init(&a, SIZE_MAX);
	rk_assert(st_log_end(s->log) <= s->end);
	s->end = s->told = st_log_end(s->log);
	for (int64_t i = st_log_start(s->log); i < s->end; i++, rk_arena_reset(&a))
		rk_assert(st_log_load(s->log, i, s->end, 1, &a, &got) == RK_OK && rk_str_eq(got, s->batch[i]));
	rk_arena_free(&a);
}

void
shelf_use_buffers(struct sim_buffers buffers)
{
	rk_assert(shelf.w.env.tails == NULL);
	shelf.buffers = buffers;
	sim_buffers_apply(&shelf.w, &buffers);
	shelf.w.env.tails = rk_tail_pool_new(&shelf.w.env, buffers.pool_bytes, &buffers.limits);
}

static void
open_logs(struct st_opening all[SHELF_LOGS])
{
	struct sim_faults *f = sim_disk_faults(shelf.disk);
	uint32_t usual = f->enospc;

	f->enospc = shelf.starts_full ? 1000000 : usual;
	st_logs_open(all, SHELF_LOGS);
	f->enospc = usual;
	for (int i = 0; shelf.starts_full && i < SHELF_LOGS; i++) {
		if (all[i].err != RK_NO_SPACE)
			continue;
		shelf_rest();
		shelf.sim.now_us += 2000 * (int64_t)ST_FULL_RETRY_MS;
		st_logs_open(&all[i], 1);
	}
}

/* As a broker does with the operator's consent. */
static void
accept_loss(int log)
{
	struct st_missing m;

	if (!st_dir_missing(shelf.dir, rk_lit("t"), log, &m))
		return;
	st_pledge_break(shelf.dir, "a log is incomplete");
	st_dir_give_up(shelf.dir, rk_lit("t"), log);
}

int64_t
shelf_start(void)
{
	struct st_dir_opened how;
	struct st_opening all[SHELF_LOGS];
	int64_t lost = 0;

	shelf.said[0] = '\0';
	sim_world_begin(&shelf.w, &shelf);
	shelf_use_buffers(shelf.buffers);
	rk_assert(st_dir_open(&shelf.w.env, "/d", &shelf.meta, &shelf.dir, &how) == RK_OK);
	st_dir_journal(shelf.dir, shelf.journal_bytes);
	for (int i = 0; i < SHELF_LOGS; i++) {
		accept_loss(i);
		all[i] = (struct st_opening){ shelf.dir, rk_lit("t"), i, how.clean, &shelf.rules, NULL, RK_OK };
	}
	open_logs(all);
	for (int i = 0; i < SHELF_LOGS; i++) {
		struct shelved *s = &shelf.at[i];
		enum rk_err err = all[i].err;
		s->log = all[i].log;
		rk_assert(err == RK_OK || err == RK_NOT_FOUND);
		lost += rk_max(0, s->told - (err == RK_OK ? st_log_end(s->log) : 0));
		if (err == RK_NOT_FOUND)
			shelf_make(i);
		compare(s);
		st_log_watch(s->log, heard, s);
	}
	return lost;
}

struct search {
	struct rk_str batch;
	bool found;
};

static void
search_cut_file(void *arg, const char *path, struct sim_inode *inode, uint64_t size)
{
	struct search *s = arg;

	if (s->found || size == 0 || !st_aside_is_name(path))
		return;
	char *bytes = rk_mem_get(size);
	s->found = sim_inode_peek(inode, true, 0, bytes, (uint32_t)size)
	    && memmem(bytes, size, s->batch.at, (size_t)s->batch.len) != NULL;
	if (s->found && strstr(path, ST_SAVED_SUFFIX) != NULL) /* the other files begin with damage */
		for (uint64_t pos = 0; pos < size; pos += (uint64_t)kp_batch_bytes(bytes + pos))
			rk_assert(kp_batch_check(bytes + pos, (size_t)rk_min(kp_batch_bytes(bytes + pos), size - pos)) == RK_OK);
	rk_mem_put(bytes);
}

bool
shelf_has_saved(const struct shelved *s, int64_t offset)
{
	struct search search = { s->batch[offset], false };

	sim_disk_each(shelf.disk, true, "/d", search_cut_file, &search);
	return search.found;
}

void
shelf_begin(uint64_t seed, uint32_t journal_bytes)
{
	static const struct sim_hooks hooks = { .tick = tick, .flush = flush };

	memset(&shelf, 0, sizeof shelf);
	shelf.journal_bytes = journal_bytes;
	shelf.meta = (struct st_meta){ .version = 1, .node_id = 1, .cluster_id = "x", .directory_id = { { 9 } } };
	shelf.rules = (struct st_rules){ .segment_bytes = 1 << 30, .segment_ms = INT64_MAX / 2,
		.segment_index_bytes = 1 << 20, .index_interval_bytes = 4096, .retention_bytes = -1, .retention_ms = -1,
		.flush_messages = INT64_MAX, .flush_ms = INT64_MAX };
	rk_say_to(say, NULL, RK_INFO);
	rk_arena_init(&shelf.arena, SIZE_MAX);
	sim_start(&shelf.sim, seed);
	shelf.disk = sim_disk_new(&shelf.sim);
	sim_disk_faults(shelf.disk)->torn = 0;
	sim_world_init(&shelf.w, &shelf.sim, shelf.disk, NULL, &hooks);
	rk_assert(rk_dir_make(&shelf.w.env, "/d") == RK_OK && rk_dir_sync(&shelf.w.env, "/") == RK_OK);
	rk_assert(shelf_start() == 0);
}

void
shelf_die(bool power)
{
	sim_world_crash(&shelf.w, true);
	rk_tail_pool_free(shelf.w.env.tails);
	shelf.w.env.tails = NULL;
	for (int i = 0; i < SHELF_LOGS; i++) {
		st_log_free(shelf.at[i].log);
		shelf.at[i].log = NULL;
	}
	if (shelf.dir != NULL)
		st_dir_free(shelf.dir);
	shelf.dir = NULL;
	sim_world_bury(&shelf.w);
	if (power)
		sim_disk_crash(shelf.disk);
}

void
shelf_stop(void)
{
	for (int i = 0; i < SHELF_LOGS; i++) {
		rk_assert(st_log_close(shelf.at[i].log) == RK_OK);
		shelf.at[i].log = NULL;
		shelf.at[i].told = shelf.at[i].end;
	}
	rk_assert(st_dir_mark_clean(shelf.dir, 1) == RK_OK);
	shelf_die(true);
}

void
shelf_end(void)
{
	shelf_die(false);
	sim_end(&shelf.sim);
	sim_disk_free(shelf.disk);
	rk_arena_free(&shelf.arena);
}

enum rk_err
shelf_append(int log, uint32_t bytes)
{
	struct shelved *s = &shelf.at[log];
	char *value = rk_arena_raw(&shelf.arena, bytes + 8);
	struct st_appended a;
	struct kp_build b;

	rk_assert(s->end < SHELF_BATCHES);
	memset(value, 'a' + log, bytes + 8);
	rk_put64(value, sim_random(&shelf.sim));
	kp_build_start(&b, &shelf.arena, 0, 0, 1000);
	kp_build_add(&b, 1000, RK_STR_NULL, (struct rk_str){ value, (int32_t)bytes + 8 });
	struct rk_str batch = s->batch[s->end] = kp_build_end(&b, 0, -1, -1, -1);
	enum rk_err err = st_log_append(s->log, (uint8_t *)(uintptr_t)batch.at, (uint32_t)batch.len, 0, 1000, &a);
	s->end += err == RK_OK || st_log_broken(s->log); /* it may be there all the same */
	st_log_sync(s->log);
	return err;
}

void
shelf_rest(void)
{
	shelf_flush();
	while (sim_run(&shelf.sim, INT64_MAX))
		;
}

void
shelf_rounds(uint32_t count)
{
	for (; count > 0; count--) {
		for (int i = 0; i < SHELF_LOGS; i++)
			rk_assert(shelf_append(i, 100) == RK_OK);
		shelf_rest();
	}
}
