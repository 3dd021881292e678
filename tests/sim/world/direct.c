/* direct.c - see direct.h. It also asserts what the real kernel needs: one write at a time at the end of the
 * file, from buffers that do not change meanwhile. */
#include "tests/sim/world/direct.h"
#include "base/mem.h"
#include "tests/sim/world/world.h"

struct sim_write {
	struct sim_world *world;
	struct sim_file *file; /* NULL: nobody waits for it any more */
	rk_done *done;
	void *arg;
	enum rk_err err;
	bool slow, direct;
	uint64_t pos, hash;
	uint32_t count, len, written;
	struct rk_str span[];
};

static struct sim_world *
world_of(struct rk_file *f)
{
	return rk_of(f->env, struct sim_world, env);
}

static bool
begin(struct rk_file *f)
{
	return !sim_chance(&world_of(f)->random, world_of(f)->direct_trouble);
}

static uint64_t
hash_of(const struct sim_write *w)
{
	uint64_t hash = 0;

	for (uint32_t i = 0; i < w->count; i++)
		hash = rk_hash(w->span[i].at, (size_t)w->span[i].len, hash);
	return hash;
}

/* Continues the write up to len of its bytes. */
static void
write_to(struct sim_write *w, uint32_t len)
{
	uint32_t at = 0;

	for (uint32_t i = 0; i < w->count; at += (uint32_t)w->span[i++].len) {
		uint32_t end = (uint32_t)rk_min(len, at + (uint32_t)w->span[i].len);
		if (w->err != RK_OK || end <= w->written)
			continue;
		w->err = sim_inode_write(w->world->disk, w->file->inode, w->pos + w->written,
		    w->span[i].at + (w->written - at), end - w->written);
		w->written = end;
	}
}

static enum rk_err
complete(struct sim_write *w)
{
	rk_assert(hash_of(w) == w->hash);
	write_to(w, w->len);
	w->world->direct_writes += w->err == RK_OK && w->direct;
	w->file->writing = NULL;
	w->file = NULL;
	return w->err;
}

static void
on_due(void *arg, bool lost)
{
	struct sim_write *w = arg;

	if (!lost && w->file != NULL) {
		if (sim_world_later(w->world, on_due, w))
			return;
		enum rk_err err = complete(w);
		w->done(w->arg, err);
		sim_world_round(w->world);
	}
	if (w->file != NULL)
		w->file->writing = NULL;
	rk_mem_put(w);
}

static void
submit(struct rk_file *f, uint64_t pos, const struct rk_str *span, uint32_t count, bool direct, rk_done *done,
    void *arg)
{
	struct sim_world *world = world_of(f);
	struct sim *sim = world->sim;
	struct sim_write *w = rk_mem_get(sizeof *w + count * sizeof *span);

	*w = (struct sim_write){ .world = world, .file = sim_file_of(f), .done = done, .arg = arg, .pos = pos,
		.direct = direct, .count = count };
	rk_assert(w->file->writing == NULL && !world->over && pos <= sim_inode_size(w->file->inode));
	for (uint32_t i = 0; i < count; i++) {
		w->span[i] = span[i];
		w->len += (uint32_t)span[i].len;
	}
	w->hash = hash_of(w);
	w->slow = sim_chance(&world->random, world->direct_trouble);
	w->file->writing = w;
	write_to(w, (uint32_t)rk_min(w->len, rk_max(0, sim_below(&world->random, 3 * (int64_t)w->len) - w->len)));
	if (w->err == RK_OK && sim_chance(&world->random, world->direct_trouble))
		w->err = RK_NOT_FOUND;
	int64_t due_us = sim_file_free_us(f) + 10 + sim_below(&world->random, world->disk_us * (w->slow ? 20 : 1));
	if (w->slow && world->disk_us > SIM_DISK_US)
		world->stuck_until_us = rk_max(world->stuck_until_us, due_us);
	sim_at(sim, due_us, &world->life, on_due, w);
}

static enum rk_err
wait_for_write(struct rk_file *f, bool patient)
{
	struct sim_write *w = sim_file_of(f)->writing;

	if (w->slow && !patient)
		return RK_REQUEST_TIMED_OUT;
	if (w->written == 0 && w->err == RK_OK && sim_chance(&w->world->random, 500000))
		w->err = RK_NOT_FOUND;
	return complete(w);
}

static void
end(struct rk_file *f)
{
	struct sim_file *file = sim_file_of(f);

	if (file->writing != NULL)
		file->writing->file = NULL;
	file->writing = NULL;
}

const struct rk_direct sim_direct_calls = {
	.begin = begin,
	.submit = submit,
	.wait = wait_for_write,
	.end = end,
};

struct sim_buffers
sim_buffers_of(uint64_t seed)
{
	struct sim dice = { .rng = rk_hash(&seed, sizeof seed, 0xb0ff) };
	uint32_t block = 16U << 2 * sim_below(&dice, 4);
	struct sim_buffers b = { .limits.block = block };

	b.limits.copied = 16U << 2 * sim_below(&dice, 3);
	b.limits.batch = block << sim_below(&dice, 3);
	b.pool_bytes = sim_below(&dice, 4) == 0 ? 0 : rk_max(2 * b.limits.batch, 1024 << 2 * sim_below(&dice, 4));
	b.limits.keep = (uint32_t)sim_below(&dice, 200 * (int64_t)block);
	b.limits.busy = (uint32_t)sim_below(&dice, 3) * 40;
	b.limits.period_ms = 5 << 2 * sim_below(&dice, 4);
	b.job_files = (uint32_t)sim_below(&dice, 4);
	return b;
}

void
sim_buffers_apply(struct sim_world *w, const struct sim_buffers *b)
{
	w->env.job_files = b->job_files;
	w->keep_us = SIM_DISK_US / 2;
}
