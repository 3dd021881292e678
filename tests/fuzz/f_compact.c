/* f_compact.c - any bytes with valid checksums as the segments, transaction indexes and producer snapshot of a log: the
 * cleaner and the producer state work or return an error, and never crash.
 *
 * An input is a byte of switches and then files as folder.h packs them. */
#include "storage/log/compact.h"
#include "storage/log/log_in.h"
#include "src/core/partition/mark.h"
#include "tests/fuzz/folder.h"
#include "tests/fuzz/fuzz.h"
#include "tests/sim/world/world.h"

enum { CLEAN = 1, SMALL_TABLE = 2, JOIN = 4 };
enum { SEGMENTS = 3, SEGMENT_OFFSETS = 20, PRODUCERS = 3, ROUNDS = 3, SNAPSHOT_CRC_END = 6 };
#define SNAPSHOT "/d/t-0/00000000000000000040.snapshot"
static const char *const names[] = { "/d/t-0/00000000000000000000.log", "/d/t-0/00000000000000000020.log",
	"/d/t-0/00000000000000000040.log", "/d/t-0/00000000000000000000.txnindex", "/d/t-0/00000000000000000020.txnindex",
	SNAPSHOT, "/d/t-0/leader-epoch-checkpoint", "/d/recovery-point-offset-checkpoint", "/d/cleaner-offset-checkpoint" };
static const struct st_meta meta = { .version = 1, .node_id = 1 };
static struct st_rules rules;
static struct sim sim;
static struct sim_world w;
static struct rk_arena arena;
static struct st_dir *dir;
static struct st_dir_opened how;
static struct st_log *lg;

static void
silent(void *arg, enum rk_level level, const char *line)
{
	(void)arg;
	(void)level;
	(void)line;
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
}

static void
stepped(void *arg, enum rk_err err)
{
	(void)arg;
	(void)err;
}

static void
begin(void)
{
	static const struct sim_hooks hooks = { .tick = tick, .flush = flush };

	rk_say_to(silent, NULL, RK_FATAL);
	sim_start(&sim, 1);
	sim_world_init(&w, &sim, sim_disk_new(&sim), NULL, &hooks);
	sim_world_begin(&w, &sim);
	rk_arena_init(&arena, 16 << 20);
	rules = (struct st_rules){ .compact = true, .segment_bytes = 1 << 20, .segment_ms = INT64_MAX / 2,
		.segment_index_bytes = 1 << 20, .index_interval_bytes = 100, .retention_bytes = -1, .retention_ms = -1,
		.flush_messages = INT64_MAX, .flush_ms = INT64_MAX };
	rk_assert(rk_dir_make(&w.env, "/d") == RK_OK);
	lg = NULL;
}

static void
end(void)
{
	sim_world_crash(&w, true);
	st_log_free(lg);
	st_dir_free(dir);
	sim_world_bury(&w);
	sim_end(&sim);
	sim_disk_free(w.disk);
	rk_arena_free(&arena);
}

static void
settle(void)
{
	while (sim_run(&sim, INT64_MAX))
		;
}

static void
append(struct rk_str batch)
{
	struct st_appended done;
	int64_t base, ms;

	if (st_producers_check(st_log_producers(lg), batch.at, &base, &ms) == RK_OK)
		(void)!st_log_append(lg, (uint8_t *)(uintptr_t)batch.at, (uint32_t)batch.len, 1, 1000, &done);
}

static void
seal_snapshot(void)
{
	struct rk_str s;

	if (rk_env_slurp(&w.env, SNAPSHOT, &arena, &s) != RK_OK || s.len < SNAPSHOT_CRC_END)
		return;
	rk_put32((char *)(uintptr_t)s.at + 2, rk_crc32c(0, s.at + SNAPSHOT_CRC_END, (size_t)s.len - SNAPSHOT_CRC_END));
	rk_assert(rk_env_spill(&w.env, SNAPSHOT, s.at, (uint32_t)s.len) == RK_OK);
}

static void
compact(uint8_t switches, int64_t now_ms)
{
	struct st_compact_rules r = { .max_lag_ms = 1, .table_bytes = 1024, .table_full = switches & SMALL_TABLE ? 0.1 : 0.9,
		.slice_bytes = 300, .high = st_log_end(lg) };
	struct st_compact *c;
	struct st_dirty d;

	rules.segment_bytes = switches & JOIN ? 1 << 20 : 100;
	st_log_sync_files(lg);
	settle();
	if (st_compact_look(lg, &r, r.high, now_ms, &d) != RK_OK || (c = st_compact_begin(lg, &r, &d, now_ms)) == NULL)
		return;
	for (uint32_t steps = 0; !st_compact_over(c); steps++) {
		rk_assert(steps < 100000);
		st_compact_step(c, stepped, NULL);
		settle();
	}
	(void)st_compact_end(c);
	rk_assert(st_log_end(lg) == r.high && !st_log_broken(lg));
}

int
LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
	if (n < 1)
		return 0;
	begin();
	rk_assert(rk_dir_make(&w.env, "/d/t-0") == RK_OK);
	rk_assert((p[0] & CLEAN) == 0 || rk_env_spill(&w.env, "/d/.kafka_cleanshutdown", "{}", 2) == RK_OK);
	fuzz_unpack(&w.env, "", names, rk_countof(names), SEGMENTS, p + 1, n - 1);
	seal_snapshot();
	rk_assert(st_dir_open(&w.env, "/d", &meta, &dir, &how) == RK_OK);
	rules.segment_bytes = 100; /* a log that is short by this measure would be replayed without its snapshot */
	enum rk_err err = st_log_open(dir, rk_lit("t"), 0, how.clean, &rules, &lg);
	for (int64_t round = 0; err == RK_OK && round < ROUNDS; round++) {
		rules.segment_bytes = 100;
		append(core_marker_batch(round % PRODUCERS, 0, 0, false, 1000, &arena));
		compact(p[0], 2000 + round);
	}
	end();
	return 0;
}

/* A batch of at most so many records. */
static struct rk_str
some_batch(uint64_t *s, int64_t most)
{
	int64_t id = (int64_t)(fuzz_draw(s) % (PRODUCERS + 1)) - 1;
	uint64_t codec = fuzz_draw(s) % (3 * KP_CODECS);
	struct kp_build b;

	if (id >= 0 && fuzz_draw(s) % 3 == 0)
		return core_marker_batch(id, 0, 0, fuzz_draw(s) % 2 == 0, 1000, &arena);
	kp_build_start(&b, &arena, 0, (int16_t)((codec < KP_CODECS ? codec : 0) | (id >= 0 ? KP_ATTR_TXN : 0)), 1000);
	for (int64_t left = rk_min(1 + fuzz_draw(s) % 5, most); left > 0; left--) {
		char key = (char)(fuzz_draw(s) % 20);
		kp_build_add(&b, 1000, (struct rk_str){ &key, 1 }, fuzz_draw(s) % 3 == 0 ? RK_STR_NULL : rk_lit("v"));
	}
	return kp_build_end(&b, 0, id, id >= 0 ? 0 : -1, -1);
}

size_t
fuzz_sample(uint64_t seed, uint8_t *to, size_t size)
{
	struct rk_str file;
	size_t n = 1;

	begin();
	rk_assert(st_dir_open(&w.env, "/d", &meta, &dir, &how) == RK_OK);
	rk_assert(st_log_create(dir, rk_lit("t"), 0, (struct rk_uuid){ { 1 } }, &rules, &lg) == RK_OK);
	for (int64_t base = SEGMENT_OFFSETS; base < SEGMENTS * SEGMENT_OFFSETS; base += SEGMENT_OFFSETS) {
		while (st_log_end(lg) < base)
			append(some_batch(&seed, base - st_log_end(lg)));
		rk_assert(st_log_roll(lg, base) == RK_OK);
	}
	append(some_batch(&seed, 1));
	st_log_sync_files(lg);
	settle();
	if (fuzz_draw(&seed) % 3 == 0)
		compact(SMALL_TABLE, 1500);
	rk_assert(st_dir_save(dir) == RK_OK);
	to[0] = (uint8_t)fuzz_draw(&seed);
	for (uint8_t i = 0; i < rk_countof(names); i++)
		if (fuzz_draw(&seed) % 16 != 0 && rk_env_slurp(&w.env, names[i], &arena, &file) == RK_OK)
			n += fuzz_pack(to + n, size - n, i, file);
	end();
	return n;
}
