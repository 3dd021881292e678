/* t_compact_model.c - compaction never changes what a read_committed consumer ends up with.
 *
 * Each seed is one history of a log on the simulated disk. Producers write keys, tombstones and transactions with every
 * codec, while rounds of the cleaner run with random limits. Rounds are interrupted by their owner, by truncation, by
 * I/O errors, by a full disk, by kill -9 and by power failures. A consumer then reads the log as a client does, and its
 * result is compared with a list of everything that was written. At the end the log must be fully compacted.
 *
 * t_compact_model --seeds FIRST-LAST runs other seeds. With TALK=1 it prints each action. */
#include "storage/log/compact.h"
#include "storage/dir/inventory.h"
#include "storage/log/log_in.h"
#include "tests/sim/world/resume.h"
#include "tests/sim/world/world.h"
#include "storage/manifest/check.h"

enum { SEEDS = 100, STEPS = 400, PRODUCERS = 5, TRANSACTIONAL = 4, KEYS = 400, BATCH_MAX = 12, VALUE_MAX = 100 };
enum { OFFSETS = (STEPS + 2 * PRODUCERS) * BATCH_MAX, NONE = -1 };

/* What was written at one offset. */
struct entry {
	enum { VALUE, TOMBSTONE, COMMIT, ABORT } kind;
	int32_t key, producer, sequence; /* each may be NONE */
	int64_t marker;                  /* the offset that ends its transaction; INT64_MAX: open; NONE: it has none */
	int64_t ms;
};

static struct {
	uint64_t seed;
	struct sim sim;
	struct sim_world w;
	struct rk_world calls; /* the simulator's, with name_fails before each rename and removal */
	const struct rk_world *plain;
	int64_t names_left, names_failing;
	bool faulty, stepping;
	struct st_rules rules;
	struct st_dir *dir;
	struct st_log *log;
	struct st_compact *round;
	struct rk_arena arena;
	int32_t keys, epoch, tombstone_odds;
	int64_t start, high, end, retention_ms;
	struct entry at[OFFSETS];
} m;
static uint64_t rounds, failed_rounds, restarts;

static void
expect(bool good, const char *what, int64_t detail)
{
	if (good)
		return;
	printf("seed %" PRIu64 " fails: %s (%" PRId64 ")\n", m.seed, what, detail);
	exit(1);
}

#define MUST(call) do { enum rk_err e_ = (call); expect(e_ == RK_OK, #call, e_); } while (0)

static int64_t
below(int64_t n)
{
	return sim_below(&m.sim, n);
}

/* --- the model */
static bool
is_committed(const struct entry *e)
{
	return e->kind < COMMIT && (e->marker == NONE || (e->marker < m.end && m.at[e->marker].kind == COMMIT));
}

static int64_t
stable_offset(int64_t high)
{
	int64_t offset = 0;

	while (offset < high && m.at[offset].marker < high)
		offset++;
	return offset;
}

static int32_t
last_sequence(int32_t producer, int64_t from)
{
	for (int64_t i = m.end; i-- > from;)
		if (m.at[i].producer == producer && m.at[i].kind < COMMIT)
			return m.at[i].sequence;
	return NONE;
}

static void
follow_log_end(void)
{
	expect(st_log_end(m.log) >= m.high && st_log_end(m.log) <= m.end, "the log end is wrong", st_log_end(m.log));
	m.end = st_log_end(m.log);
	for (int64_t i = 0; i < m.end; i++)
		if (m.at[i].marker >= m.end)
			m.at[i].marker = INT64_MAX;
}

static struct rk_str
key_at(int64_t offset)
{
	return m.at[offset].key == NONE ? RK_STR_NULL : (struct rk_str){ (const char *)&m.at[offset].key, sizeof(int32_t) };
}

static struct rk_str
value_at(int64_t offset)
{
	static char text[VALUE_MAX];

	memset(text, (int)offset, sizeof text);
	return m.at[offset].kind == TOMBSTONE ? RK_STR_NULL : (struct rk_str){ text, (int32_t)(offset * 37 % VALUE_MAX) };
}

/* --- the consumer */
struct consumer {
	int64_t position, last[KEYS]; /* last: the offset of each key's latest record */
	int64_t obsolete;             /* aborted and overwritten records that the log still has */
	bool aborting[PRODUCERS];
};

static bool
same(struct rk_str a, struct rk_str b)
{
	return a.len == b.len && (a.len <= 0 || memcmp(a.at, b.at, (size_t)a.len) == 0);
}

static void
consume_record(struct consumer *c, const struct kp_record *r, bool hidden)
{
	const struct entry *e = &m.at[r->offset];

	expect(same(r->key, key_at(r->offset)) && same(r->value, value_at(r->offset)) && r->ms == e->ms,
	    "a record has changed", r->offset);
	expect(hidden != is_committed(e), hidden ? "a committed record is hidden" : "an aborted record is visible", r->offset);
	c->obsolete += hidden || e->key == NONE || c->last[e->key] != NONE;
	if (!hidden && e->key != NONE)
		c->last[e->key] = r->offset;
}

static void
consume_batch(struct consumer *c, const char *batch)
{
	enum kp_codec codec = (enum kp_codec)(kp_batch_attr(batch) & KP_ATTR_CODEC);
	size_t len = (size_t)kp_batch_bytes(batch);
	struct rk_str plain = { NULL, 0 };
	struct kp_records_iter it;
	struct kp_record r;

	MUST(kp_batch_check(batch, len));
	expect(kp_batch_last(batch) >= c->position, "offsets go back", c->position);
	if (codec != KP_NONE)
		MUST(kp_inflate_all(codec, batch + KP_BATCH_HEAD, len - KP_BATCH_HEAD, 1 << 20, &m.arena, &plain));
	kp_records_start(&it, batch, (const uint8_t *)plain.at, (size_t)plain.len);
	while (kp_records_next(&it, &r))
		if (kp_batch_attr(batch) & KP_ATTR_CONTROL)
			c->aborting[kp_batch_producer(batch)] &= rk_get16(r.key.at + 2) != 0;
		else if (r.offset >= c->position)
			consume_record(c, &r, (kp_batch_attr(batch) & KP_ATTR_TXN) && c->aborting[kp_batch_producer(batch)]);
	expect(!it.bad, "a batch is malformed", c->position);
	c->position = kp_batch_last(batch) + 1;
}

static bool
fetch(struct consumer *c, int64_t limit)
{
	struct st_aborted *aborted;
	struct rk_str got;
	uint32_t count;
	int64_t end = c->position;

	rk_arena_reset(&m.arena);
	MUST(st_log_load(m.log, c->position, limit, 1 + (uint32_t)below(10000), &m.arena, &got));
	for (int64_t i = 0; i < got.len; i += kp_batch_bytes(got.at + i))
		end = kp_batch_last(got.at + i) + 1;
	MUST(st_log_aborted(m.log, c->position, end, &m.arena, &aborted, &count));
	memset(c->aborting, 0, sizeof c->aborting);
	for (int64_t i = 0; i < got.len; i += kp_batch_bytes(got.at + i)) {
		for (uint32_t k = 0; k < count; k++)
			if (aborted[k].first <= kp_batch_last(got.at + i)) {
				c->aborting[aborted[k].producer_id] = true;
				aborted[k].first = INT64_MAX;
			}
		consume_batch(c, got.at + i);
	}
	return got.len > 0;
}

/* Returns the number of obsolete records. */
static int64_t
check_records(void)
{
	struct consumer c = { .position = m.start };
	int64_t limit = stable_offset(m.high);
	bool checked[KEYS] = { false };

	memset(c.last, NONE, sizeof c.last);
	while (c.position < limit && fetch(&c, limit))
		;
	for (int64_t i = limit; i-- > m.start;) {
		const struct entry *e = &m.at[i];
		if (!is_committed(e) || e->key == NONE || checked[e->key])
			continue;
		checked[e->key] = true;
		if (e->kind == TOMBSTONE && rk_wall(&m.w.env) - e->ms >= m.retention_ms)
			expect(c.last[e->key] == NONE || m.at[c.last[e->key]].kind == TOMBSTONE, "a deleted key is back", i);
		else
			expect(c.last[e->key] == i, "the latest record of a key is lost", i);
	}
	return c.obsolete;
}

static void
check_producers(void)
{
	const struct st_producers *all = st_log_producers(m.log);
	int64_t open = stable_offset(m.end);

	expect(all != NULL, "the producers cannot be loaded", 0);
	expect(st_producers_first_open(all) == (open < m.end ? open : NONE), "the first open transaction is wrong", open);
	for (int32_t id = 0; id < PRODUCERS; id++) {
		const struct st_producer *p = st_producers_get(all, id);
		int32_t want = last_sequence(id, m.start);
		expect(want == NONE || (p != NULL && p->count > 0 && p->batch[p->count - 1].last_seq == want),
		    "a producer's sequence is lost", id);
	}
}

/* --- faults */
static bool
name_fails(void)
{
	return m.names_failing > 0 && m.names_left-- <= 0 && m.names_failing-- > 0;
}

static enum rk_err
file_rename(struct rk_file *f, const char *to)
{
	return name_fails() ? RK_KAFKA_STORAGE_ERROR : m.plain->file_rename(f, to);
}

static enum rk_err
path_rename(struct rk_env *env, const char *from, const char *to)
{
	return name_fails() ? RK_KAFKA_STORAGE_ERROR : m.plain->path_rename(env, from, to);
}

static enum rk_err
path_remove(struct rk_env *env, const char *path)
{
	return name_fails() ? RK_KAFKA_STORAGE_ERROR : m.plain->path_remove(env, path);
}

/* A lasting failure leaves the files as a crash between two renames would. */
static void
fail_names(int64_t within)
{
	m.names_left = below(within);
	m.names_failing = below(2) == 0 ? 1 : INT64_MAX;
}

static void
begin_fault(void)
{
	struct sim_faults *f = sim_disk_faults(m.w.disk);
	uint32_t *odds[] = { &f->read_eio, &f->write_eio, &f->sync_eio, &f->enospc };

	if (below(2) == 0)
		fail_names(50);
	else
		*odds[below(rk_countof(odds))] = 100000;
}

static void
end_fault(void)
{
	*sim_disk_faults(m.w.disk) = (struct sim_faults){ .torn = 300000 };
	m.names_failing = 0;
}

static void
die(bool power)
{
	sim_world_crash(&m.w, true);
	if (m.round != NULL)
		st_compact_free(m.round);
	st_log_free(m.log);
	st_dir_free(m.dir);
	m.round = NULL;
	m.log = NULL;
	m.stepping = false;
	sim_world_bury(&m.w);
	if (power)
		sim_disk_crash(m.w.disk);
}

static void
open_dir(void)
{
	static const struct st_meta meta = { .version = 1, .node_id = 1, .cluster_id = "x" };
	struct st_dir_opened how;

	sim_world_begin(&m.w, &m);
	MUST(st_dir_open(&m.w.env, "/d", &meta, &m.dir, &how));
	rk_assert(!st_dir_take_alarm(m.dir));
}

/* --- actions */
static void
check(void)
{
	(void)check_records();
	check_producers();
}

static void
restart(void)
{
	for (bool last = false; !last;) {
		last = !m.faulty || below(3) > 0;
		die(below(2) == 0);
		open_dir();
		if (!last) /* recovery is interrupted too */
			fail_names(12);
		enum rk_err err = st_log_open(m.dir, rk_lit("t"), 0, false, &m.rules, &m.log);
		expect(err == RK_OK || !last, "the log cannot be opened", err);
		end_fault();
		if (below(2) == 0)
			(void)st_dir_tick(m.dir, rk_now(&m.w.env));
	}
	restarts++;
	follow_log_end();
	check();
}

static void
append(struct rk_str batch)
{
	struct st_appended done;

	m.epoch += below(30) == 0;
	enum rk_err err = st_log_append(m.log, (uint8_t *)(uintptr_t)batch.at, (uint32_t)batch.len, m.epoch,
	    rk_wall(&m.w.env), &done);
	expect(err == RK_OK || m.faulty, "an append fails", err);
	if (!st_log_broken(m.log))
		follow_log_end();
}

static void
produce(void)
{
	int32_t id = below(3) == 0 ? NONE : (int32_t)below(PRODUCERS), first = id == NONE ? NONE : last_sequence(id, 0) + 1;
	bool txn = id != NONE && id < TRANSACTIONAL;
	int64_t now_ms = rk_wall(&m.w.env);
	struct kp_build b;

	kp_build_start(&b, &m.arena, 0, (int16_t)(below(2) * below(KP_CODECS) | (txn ? KP_ATTR_TXN : 0)), now_ms);
	for (int32_t i = 0, count = 1 + (int32_t)below(below(2) == 0 ? 2 : BATCH_MAX); i < count; i++, m.end++) {
		struct entry *e = &m.at[m.end];
		*e = (struct entry){ .producer = id, .sequence = first + i, .marker = txn ? INT64_MAX : NONE, .ms = now_ms - i };
		e->kind = below(m.tombstone_odds) == 0 ? TOMBSTONE : VALUE;
		e->key = below(100) == 0 ? NONE : (int32_t)below(m.keys);
		kp_build_add(&b, e->ms, key_at(m.end), value_at(m.end));
	}
	append(kp_build_end(&b, -1, id, id == NONE ? NONE : 0, first));
}

static void
end_txn_of(int32_t id)
{
	bool commit = below(2) == 0;
	const char key[4] = { [3] = commit }, value[6] = { 0 };
	struct kp_build b;

	for (int64_t i = 0; i < m.end; i++)
		if (m.at[i].producer == id && m.at[i].marker == INT64_MAX)
			m.at[i].marker = m.end;
	m.at[m.end++] = (struct entry){ .kind = commit ? COMMIT : ABORT, .producer = id, .marker = NONE };
	kp_build_start(&b, &m.arena, 0, KP_ATTR_TXN | KP_ATTR_CONTROL, rk_wall(&m.w.env));
	kp_build_add(&b, b.base_ms, (struct rk_str){ key, sizeof key }, (struct rk_str){ value, sizeof value });
	append(kp_build_end(&b, -1, id, 0, -1));
}

static void
end_txn(void)
{
	end_txn_of((int32_t)below(TRANSACTIONAL));
}

static void
sync_log(void)
{
	st_log_sync(m.log);
	(void)st_dir_flush(m.dir);
	while (sim_run(&m.sim, INT64_MAX))
		;
}

static void
commit(void)
{
	sync_log();
	m.high = rk_max(m.high, st_log_stable(m.log));
	st_log_replicated(m.log, m.high);
}

static void
truncate_log(void)
{
	enum rk_err err = st_log_truncate(m.log, m.high + below(m.end - m.high + 1));

	expect(err == RK_OK || m.faulty, "a truncation fails", err);
	m.epoch++;
	if (!st_log_broken(m.log))
		follow_log_end();
}

static void
delete_records(void)
{
	m.start += below(stable_offset(m.high) - m.start + 1);
	MUST(st_log_set_start(m.log, m.start));
	(void)st_log_clean(m.log, m.high, rk_wall(&m.w.env));
}

static void
pass_time(void)
{
	m.w.wall_ms += below(2000);
	m.w.clock_ms += 60000;
	(void)st_dir_tick(m.dir, rk_now(&m.w.env));
}

static void
configure(void)
{
	m.rules.segment_bytes = INT64_C(200) << below(8);
	m.rules.index_interval_bytes = below(3) * 300;
	m.rules.segment_index_bytes = below(5) == 0 ? 24 + below(100) : 1 << 20;
	m.rules.file_delete_delay_ms = below(2) * 60000;
}

/* Returns whether anything is dirty. */
static bool
begin_round(int64_t min_lag_ms)
{
	struct st_compact_rules r = { .min_lag_ms = min_lag_ms, .max_lag_ms = INT64_MAX, .high = m.high,
		.delete_retention_ms = m.retention_ms };
	int64_t first = st_log_first_unstable(m.log, m.high), now_ms = rk_wall(&m.w.env);
	struct st_dirty d;

	r.table_bytes = UINT64_C(1024) << below(5);
	r.table_full = 1.0 / (double)(1u << below(6)); /* down to two keys, fewer than a batch has */
	r.slice_bytes = UINT64_C(1) << below(20);
	if (st_compact_look(m.log, &r, first < 0 ? m.high : rk_min(first, m.high), now_ms, &d) != RK_OK)
		return false;
	m.round = st_compact_begin(m.log, &r, &d, now_ms);
	expect(m.round != NULL, "a round cannot begin", 0);
	return d.dirty_bytes > 0;
}

static void
end_round(void)
{
	if (m.round == NULL || m.stepping)
		return;
	struct st_compacted told = st_compact_end(m.round);
	m.round = NULL;
	rounds += told.read_bytes > 0;
	failed_rounds += told.err != RK_OK;
	rk_say(RK_DEBUG, "the round ends at %" PRId64 ": %s", told.end, rk_err_name(told.err));
	bool disk = told.err == RK_KAFKA_STORAGE_ERROR || told.err == RK_NO_SPACE;
	expect(told.err == RK_OK || told.err == RK_NOT_FOUND || (disk && m.faulty), "a round fails", told.err);
}

static void
stepped(void *arg, enum rk_err err)
{
	(void)arg;
	(void)err; /* end_round gets it too */
	m.stepping = false;
}

static void
run_round(int64_t events)
{
	while (m.round != NULL && events-- > 0) {
		if (m.stepping) {
			expect(sim_run(&m.sim, INT64_MAX), "a step never ends", 0);
		} else if (st_compact_over(m.round)) {
			end_round();
		} else {
			m.stepping = true;
			st_compact_step(m.round, stepped, NULL);
		}
	}
}

static void
clean(void)
{
	if (m.round == NULL)
		(void)begin_round(below(8) == 0 ? 500 : 0);
	if (m.faulty && below(4) == 0)
		begin_fault();
	run_round(below(INT64_C(4) << below(10)));
	end_fault();
}

/* A round that a truncation has ended leaves such a file. Recovery then rolls back any unsynced exchange. */
static void
clean_beside_leftover(void)
{
	run_round(INT64_MAX);
	MUST(rk_env_spill(&m.w.env, "/d/t-0/00000000000000000001.index.cleaned", "", 0));
	if (!st_log_broken(m.log) && begin_round(0))
		run_round(INT64_MAX);
	restart();
}

static void
step(void)
{
#define ACTION(weight, name) { weight, name, #name }
	static const struct {
		int64_t weight; /* of 400 */
		void (*run)(void);
		const char *name;
	} actions[] = { ACTION(160, produce), ACTION(85, end_txn), ACTION(58, clean), ACTION(35, commit), ACTION(8, sync_log),
		ACTION(15, pass_time), ACTION(15, check), ACTION(7, restart), ACTION(5, configure), ACTION(5, truncate_log),
		ACTION(4, end_round), ACTION(2, clean_beside_leftover), ACTION(1, delete_records) };
	uint32_t i = 0;

	for (int64_t draw = below(400); draw >= actions[i].weight; i++)
		draw -= actions[i].weight;
	rk_say(RK_DEBUG, "%s: start %" PRId64 ", high %" PRId64 ", end %" PRId64, actions[i].name, m.start, m.high, m.end);
	rk_arena_reset(&m.arena);
	actions[i].run();
	if (st_log_broken(m.log)) {
		expect(m.faulty, "the log fails on a healthy disk", 0);
		restart();
	}
}

/* --- a history */
static void
clean_fully(void)
{
	m.faulty = false;
	restart();
	for (int32_t id = 0; id < TRANSACTIONAL; id++)
		end_txn_of(id);
	m.rules.segment_bytes = 1;
	end_txn(); /* in a segment of its own */
	commit();
	configure();
	for (int64_t left = m.end; begin_round(0); left--) {
		expect(left > 0, "the cleaner makes no progress", 0);
		run_round(INT64_MAX);
	}
	int64_t obsolete = check_records();
	expect(obsolete == 0, "obsolete records are left", obsolete);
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
history(uint64_t seed)
{
	static const struct sim_hooks hooks = { .tick = tick, .flush = flush };

	memset(&m, 0, sizeof m);
	sim_start(&m.sim, m.seed = seed);
	sim_resume_limits_of(seed);
	sim_world_init(&m.w, &m.sim, sim_disk_new(&m.sim), NULL, &hooks);
	m.calls = *(m.plain = m.w.env.world);
	m.calls.file_rename = file_rename;
	m.calls.path_rename = path_rename;
	m.calls.path_remove = path_remove;
	m.w.env.world = &m.calls;
	rk_arena_init(&m.arena, 64 << 20);
	m.faulty = below(2) == 0;
	m.keys = KEYS >> below(8);
	m.tombstone_odds = 2 << below(4);
	m.retention_ms = below(3) * 1000;
	m.rules = (struct st_rules){ .compact = true, .segment_ms = INT64_MAX / 2, .retention_bytes = -1, .retention_ms = -1,
		.flush_messages = INT64_MAX, .flush_ms = INT64_MAX };
	configure();
	end_fault();
	MUST(rk_dir_make(&m.w.env, "/d"));
	MUST(rk_dir_sync(&m.w.env, "/"));
	open_dir();
	MUST(st_log_create(m.dir, rk_lit("t"), 0, (struct rk_uuid){ { 1 } }, &m.rules, &m.log));
	st_log_claim(m.log);
	produce();
	commit();
	for (uint32_t i = 0; i < STEPS; i++)
		step();
	clean_fully();
	die(false);
	sim_end(&m.sim);
	sim_disk_free(m.w.disk);
	rk_arena_free(&m.arena);
}

static void
say(void *talk, enum rk_level level, const char *line)
{
	(void)level;
	if (talk != NULL)
		fprintf(stderr, "%s\n", line);
}

int
main(int argc, char **argv)
{
	uint64_t first = 1, last = SEEDS;

	if (argc == 3 && strcmp(argv[1], "--seeds") == 0) {
		sim_seeds(argv[2], &first, &last);
	} else if (argc != 1) {
		fprintf(stderr, "Usage: %s [--seeds FIRST[-LAST]]\n", argv[0]);
		return 2;
	}
	rk_say_to(say, getenv("TALK"), RK_TRACE);
	for (uint64_t seed = first; seed <= last; seed++)
		history(seed);
	if (argc == 1)
		history(136667765); /* recovery installed a .swap file whose gap the manifest did not allow yet */
	printf("%" PRIu64 " seeds: %" PRIu64 " rounds, %" PRIu64 " of them failed, %" PRIu64 " restarts\n", last - first + 1,
	    rounds, failed_rounds, restarts);
	return 0;
}
