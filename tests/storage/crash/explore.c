/* explore.c - turns every file call into a crash point, and enumerates the outcomes of a crash there. */
#include <malloc.h>
#include "tests/storage/crash/crash.h"
#include "base/mem.h"
#include "base/say.h"

enum { JOURNAL_BYTES = 128 << 10, SEEN_MAX = 1 << 20, SETTLE_US = 200000 };

static const struct rk_world *real;
static struct rk_world hooked;
static uint64_t *seen; /* a hash set of the states that have been checked */
static uint32_t seen_count;
static bool shallow, thorough, trace;

static void
print_history(const struct machine *m)
{
	if (m->parent == NULL)
		return;
	print_history(m->parent);
	fprintf(stderr, "  point %u, after %s: %s\n", m->parent->points, m->parent->call, m->outcome);
}

static void
print_file(void *arg, const char *path, struct sim_inode *inode, uint64_t size)
{
	(void)arg;
	(void)inode;
	fprintf(stderr, "  %8" PRIu64 " %s\n", size, path);
}

void
crash_fail(const struct machine *m, const char *file, int line, const char *condition)
{
	const struct model *x = &m->model;

	fprintf(stderr, "%s fails with a journal of %u bytes\n", condition, m->journal_bytes);
	print_history(m);
	if (m->log != NULL)
		fprintf(stderr, "  start %" PRId64 " (allowed: %" PRId64 "-%" PRId64 "), end %" PRId64 " (%" PRId64 "-%" PRId64 ")\n",
		    st_log_start(m->log), x->start_min, x->start_max, st_log_end(m->log), x->end_min, x->end_max);
	if (trace)
		sim_disk_each(m->world.disk, false, "/", print_file, NULL);
	ck_abort_msg("%s:%d: %s", file, line, condition);
	abort();
}

/* --- file calls */

static struct machine *
machine_of(struct rk_env *env)
{
	return rk_of(env, struct machine, world.env);
}

static enum rk_err
after(struct rk_env *env, const char *call, const char *path, enum rk_err err)
{
	struct machine *m = machine_of(env);

	if (err != RK_OK || !m->armed)
		return err;
	snprintf(m->call, sizeof m->call, "%s %s", call, path != NULL ? path : "(removed)");
	if (trace)
		fprintf(stderr, "%u: %s\n", m->depth, m->call);
	crash_point(m);
	return err;
}

static enum rk_err
after_file(struct rk_file *f, const char *call, enum rk_err err)
{
	return after(f->env, call, sim_inode_path(machine_of(f->env)->world.disk, sim_file_of(f)->inode), err);
}

static enum rk_err
file_open(struct rk_env *env, const char *path, enum rk_open how, struct rk_file **out)
{
	enum rk_err err = real->file_open(env, path, how, out);

	return how >= RK_OPEN_CREATE ? after(env, "create", path, err) : err;
}

static enum rk_err
file_write(struct rk_file *f, uint64_t pos, const void *from, uint32_t len)
{
	return after_file(f, "write", real->file_write(f, pos, from, len));
}

static enum rk_err
file_resize(struct rk_file *f, uint64_t len)
{
	return after_file(f, "resize", real->file_truncate(f, len));
}

static enum rk_err
file_sync_wait(struct rk_file *f)
{
	return after_file(f, "sync", real->file_sync_wait(f));
}

static enum rk_err
file_rename(struct rk_file *f, const char *to)
{
	return after(f->env, "rename to", to, real->file_rename(f, to));
}

static enum rk_err
dir_make(struct rk_env *env, const char *path)
{
	return after(env, "mkdir", path, real->dir_make(env, path));
}

static enum rk_err
dir_sync(struct rk_env *env, const char *path)
{
	return after(env, "sync", path, real->dir_sync(env, path));
}

static enum rk_err
path_rename(struct rk_env *env, const char *from, const char *to)
{
	return machine_of(env)->no_rename ? RK_NO_SPACE : after(env, "rename to", to, real->path_rename(env, from, to));
}

static enum rk_err
path_remove(struct rk_env *env, const char *path)
{
	return machine_of(env)->no_remove ? RK_NO_SPACE : after(env, "remove", path, real->path_remove(env, path));
}

static void
hook(struct rk_env *env)
{
	real = env->world;
	hooked = *real;
	hooked.file_open = file_open;
	hooked.file_write = hooked.job_write = hooked.file_write_device = file_write;
	hooked.file_truncate = hooked.file_reserve = file_resize;
	hooked.file_sync_wait = file_sync_wait;
	hooked.file_rename = file_rename;
	hooked.dir_make = dir_make;
	hooked.dir_sync = dir_sync;
	hooked.path_rename = path_rename;
	hooked.path_remove = path_remove;
	hooked.cold = NULL;
	env->world = &hooked;
}

/* --- machines */

static void
tick(void *node, int64_t now_ms)
{
	(void)node;
	(void)now_ms;
}

/* Background syncs and journal writes begin and end in events, so the end of each event is a crash point too. */
static void
end_event(void *node)
{
	struct machine *m = node;

	if (m->dir == NULL)
		return;
	real->wake(m->env, st_dir_flush(m->dir));
	(void)after(m->env, "an event of", "/d", RK_OK);
}

void
crash_settle(struct machine *m)
{
	end_event(m);
	for (int64_t until_us = m->sim.now_us + SETTLE_US; sim_run(&m->sim, until_us);)
		;
}

static struct machine *
machine_new(const struct machine *parent, uint64_t seed)
{
	static const struct sim_hooks hooks = { .tick = tick, .flush = end_event };
	struct machine *m = rk_new(struct machine);

	sim_seed(&m->sim, seed);
	struct sim_disk *disk = parent != NULL ? sim_disk_copy(parent->world.disk, &m->sim) : sim_disk_new(&m->sim);
	sim_world_init(&m->world, &m->sim, disk, NULL, &hooks);
	sim_world_begin(&m->world, m);
	m->env = &m->world.env;
	hook(m->env);
	rk_arena_init(&m->arena, SIZE_MAX);
	if (parent != NULL) {
		memcpy(&m->model, &parent->model, sizeof m->model);
		m->parent = parent;
		m->depth = parent->depth + 1;
		m->journal_bytes = parent->journal_bytes;
		m->sim.now_us = m->depth * INT64_C(60000000);
	}
	return m;
}

void
crash_kill(struct machine *m)
{
	sim_world_crash(&m->world, false);
	st_log_free(m->log);
	st_log_free(m->neighbor);
	if (m->dir != NULL)
		st_dir_free(m->dir);
	m->log = m->neighbor = NULL;
	m->dir = NULL;
	sim_world_bury(&m->world);
	sim_world_begin(&m->world, m);
}

static void
machine_free(struct machine *m)
{
	m->armed = false;
	crash_kill(m);
	sim_end(&m->sim);
	sim_disk_free(m->world.disk);
	rk_arena_free(&m->arena);
	rk_mem_put(m);
}

/* --- outcomes */

static void
hash_file(void *arg, const char *path, struct sim_inode *inode, uint64_t size)
{
	uint8_t page[SIM_PAGE];
	uint32_t crc = 0;

	for (uint64_t pos = 0; pos < size; pos += SIM_PAGE) {
		uint32_t len = (uint32_t)rk_min(SIM_PAGE, size - pos);
		rk_assert(sim_inode_peek(inode, false, pos, page, len));
		crc = rk_crc32c(crc, page, len);
	}
	*(uint64_t *)arg += rk_hash(path, strlen(path), size << 32 | crc);
}

static void
hash_name(void *arg, const char *name, bool is_dir)
{
	*(uint64_t *)arg += rk_hash(name, strlen(name), is_dir);
}

/* Most outcomes of a power failure equal one of the previous crash point. */
static bool
is_new(const struct machine *m)
{
	uint64_t hash = rk_hash(&m->model, sizeof m->model, m->armed);

	sim_disk_each(m->world.disk, false, "/", hash_file, &hash);
	(void)!sim_disk_list(m->world.disk, "/d", hash_name, &hash);
	uint32_t at = hash % SEEN_MAX;
	for (; seen[at] != 0; at = (at + 1) % SEEN_MAX)
		if (seen[at] == hash)
			return false;
	seen[at] = hash;
	seen_count++;
	rk_assert(seen_count < SEEN_MAX);
	return true;
}

/* The append shows whether the recovery has left anything that endangers later records. */
static void
recover_and_continue(struct machine *m)
{
	if (trace)
		fprintf(stderr, "%u: %s\n", m->depth, m->outcome);
	crash_recover(m);
	if (m->depth > 1 || shallow)
		return;
	bool armed = m->armed;
	m->armed = true;
	(void)after(m->env, "the recovery of", "/d", RK_OK);
	if (!armed || m->log == NULL)
		return;
	m->armed = thorough;
	crash_produce(m, 1);
	m->armed = true;
	(void)after(m->env, "an acknowledgement in", "/d", RK_OK);
}

static void
cut_power(struct machine *parent, uint32_t first, uint32_t end, enum sim_data data)
{
	static const char *const text[] = { "lost", "kept", "torn" };
	struct machine *m = machine_new(parent, data == SIM_DATA_TORN ? sim_random(&parent->sim) : parent->depth + 1);

	snprintf(m->outcome, sizeof m->outcome, "power failure; data %s, folder changes [%u, %u) of %u kept", text[data],
	    first, end, sim_disk_unsynced_names(m->world.disk));
	sim_disk_crash_with(m->world.disk, first, end, data);
	m->armed = !shallow && m->depth == 1 && (thorough || (end == 0 && data == SIM_DATA_LOST));
	if (is_new(m))
		recover_and_continue(m);
	machine_free(m);
}

static void
kill_process(const struct machine *parent)
{
	struct machine *m = machine_new(parent, parent->depth + 1);

	snprintf(m->outcome, sizeof m->outcome, "kill -9");
	m->armed = !shallow && m->depth == 1;
	recover_and_continue(m);
	machine_free(m);
}

void
crash_point(struct machine *m)
{
	uint32_t names = sim_disk_unsynced_names(m->world.disk);

	if (!m->armed)
		return;
	m->points++;
	if (m->depth > 0 && !thorough) {
		cut_power(m, 0, sim_chance(&m->sim, 500000) ? names : 0, SIM_DATA_LOST);
		return;
	}
	for (uint32_t end = 0; end <= names; end++) {
		cut_power(m, 0, end, SIM_DATA_LOST);
		if (thorough || end == 0 || end == names)
			cut_power(m, 0, end, SIM_DATA_KEPT);
	}
	cut_power(m, 0, (uint32_t)sim_below(&m->sim, names + 1), SIM_DATA_TORN);
	if (m->model.reorders && m->depth == 0 && names > 1)
		cut_power(m, names - 1, names, SIM_DATA_LOST);
	kill_process(m);
}

static void
say(void *arg, enum rk_level level, const char *line)
{
	(void)arg;
	(void)level;
	if (trace)
		fprintf(stderr, "   %s\n", line);
}

void
crash_explore(void (*scenario)(struct machine *))
{
	shallow = getenv("CRASH_SHALLOW") != NULL;
	thorough = getenv("CRASH_THOROUGH") != NULL;
	trace = getenv("TALK") != NULL;
	rk_say_to(say, NULL, RK_INFO);
	mallopt(M_TRIM_THRESHOLD, 1 << 30); /* or every machine would fault its heap in again */
	mallopt(M_MMAP_THRESHOLD, 1 << 25);
	for (uint32_t journal = 0; journal < 2; journal++) {
		struct machine *m = machine_new(NULL, 0);
		seen = rk_mem_get(SEEN_MAX * sizeof *seen);
		seen_count = 0;
		m->journal_bytes = journal * JOURNAL_BYTES;
		MUST(m, rk_dir_make(m->env, "/d"));
		MUST(m, rk_dir_sync(m->env, "/"));
		scenario(m);
		crash_point(m);
		REQUIRE(m, m->points > 1);
		machine_free(m);
		rk_mem_put(seen);
	}
}
