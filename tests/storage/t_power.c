/* t_power.c - the power goes, at any moment, on a disk that keeps what was synced and what it likes
 * of the rest: a start finds every record that was stable, whole and in place, and of the others a
 * beginning; epochs, producers, aborted transactions and indexes agree with the records. The topic's
 * config changes at any moment, a failed sync is often followed by a start without a reboot, and in
 * some histories stable records are damaged. One seed, one history:
 * t_power SEED runs one, loudly. */
#include "storage/dir/inventory.h"
#include "storage/log/log_in.h"
#include "base/mem.h"
#include "base/limits/limit.h"
#include "protocol/batch.h"
#include "tests/sim/world/direct.h"
#include "tests/sim/world/resume.h"
#include "tests/sim/world/world.h"
#include "storage/manifest/check.h"

enum { SEEDS = 150, STEPS = 250, BATCHES = 4096 };

struct kept {
	int64_t base, last;
	int32_t epoch;
	struct rk_str bytes;
};
static struct sim sim;
static struct sim_disk *disk;
static struct sim_world w;
static struct sim_buffers buffers;
static struct st_dir *dir;
static struct st_dir_opened how;
static bool shortened; /* a segment, since the last start */
static struct st_log *lg;
static struct st_rules rules;
static struct rk_arena arena;
static struct kept model[BATCHES];
static uint32_t count;
static int64_t floor_of; /* what has been promised */
static int32_t epoch, sequence[4];
static bool in_txn[4], forgot; /* forgot: retention took records that producers are known from */
static bool restless;          /* mostly transactions, and a death is often followed by another */
static bool loud, faulty;      /* faulty: the disk is full at times, and fails at times */
static bool fickle, damaging;  /* the config changes; stable records are destroyed */
static const struct st_meta meta = {.version = 1, .node_id = 1, .cluster_id = "x"};

static void
say(void *arg, enum rk_level level, const char *line)
{
	(void)arg;
	if (loud)
		fprintf(stderr, "    %d %s\n", (int)level, line);
}

static int64_t
below(int64_t n)
{
	return sim_below(&sim, n);
}

static int64_t
model_end(void)
{
	return count == 0 ? 0 : model[count - 1].last + 1;
}

static void
must(enum rk_err err)
{
	rk_assert(err == RK_OK);
}

/* --- what is done to the log */
static struct rk_str
some_batch(void)
{
	static char value[3000];
	struct kp_build b;
	uint8_t key[4], end[6];
	int64_t kind = restless ? 4 + below(10) : below(10), who = below(restless ? 2 : 4);
	int64_t ms = w.env.world->wall_ms(&w.env) + (below(30) == 0 ? below(100000) : below(5));

	if (kind < 5) {
		kp_build_start(&b, &arena, 0, 0, ms);
		for (int64_t n = below(5); n >= 0; n--)
			kp_build_add(&b, ms, RK_STR_NULL,
			    (struct rk_str){value, (int32_t)below(sizeof value)});
		return kp_build_end(&b, 0, -1, -1, -1);
	}
	if (kind < 9 || !in_txn[who]) {
		bool txn = who < 2;
		kp_build_start(&b, &arena, 0, txn ? KP_ATTR_TXN : 0, ms);
		kp_build_add(&b, ms, RK_STR_NULL, (struct rk_str){value, 10});
		in_txn[who] |= txn;
		return kp_build_end(&b, 0, who, 0, sequence[who]++);
	}
	rk_put16(key, 0);
	rk_put16(key + 2, (uint16_t)below(2));
	rk_put16(end, 0);
	rk_put32(end + 2, 0);
	kp_build_start(&b, &arena, 0, KP_ATTR_TXN | KP_ATTR_CONTROL, ms);
	kp_build_add(&b, ms, (struct rk_str){(char *)key, 4}, (struct rk_str){(char *)end, 6});
	in_txn[who] = false;
	return kp_build_end(&b, 0, who, 0, -1);
}

static void drop_from(int64_t offset);

static void
append(void)
{
	struct st_appended a = {.first = -1};

	if (count == BATCHES)
		return;
	epoch += below(20) == 0;
	struct rk_str b = some_batch();
	enum rk_err err = st_log_append(lg, (uint8_t *)(uintptr_t)b.at, (uint32_t)b.len, epoch,
	    w.env.world->wall_ms(&w.env), &a);
	rk_assert(err == RK_OK || err == RK_REQUEST_TIMED_OUT || faulty);
	/* Nothing was appended. But a batch whose write has broken the log may be there after a start. */
	if (err != RK_OK && (!st_log_broken(lg) || a.first < 0)) {
		rk_assert(st_log_end(lg) == model_end());
		drop_from(model_end());
		return;
	}
	rk_assert(a.first == model_end());
	model[count++] = (struct kept){a.first, a.last, epoch, b};
}

/* The producers' next sequences, and open transactions, as the model says. */
static struct st_producers *
reference(void)
{
	struct st_producers *t = st_producers_new();

	memset(in_txn, 0, sizeof in_txn);
	memset(sequence, 0, sizeof sequence);
	for (uint32_t i = 0; i < count; i++) {
		const char *b = model[i].bytes.at;
		st_producers_note(t, b, (size_t)model[i].bytes.len, NULL);
		int64_t id = kp_batch_producer(b);
		if (id >= 0 && (kp_batch_attr(b) & KP_ATTR_CONTROL) == 0)
			sequence[id] = kp_batch_sequence(b) + 1;
	}
	for (int64_t id = 0; id < 4; id++)
		in_txn[id] =
		    st_producers_get(t, id) != NULL && st_producers_get(t, id)->txn_first >= 0;
	return t;
}

static void
drop_from(int64_t offset)
{
	while (count > 0 && model[count - 1].last >= offset)
		count--;
	st_producers_free(reference());
}

static void
truncate_some(void)
{
	if (count < 2)
		return;
	uint32_t i = count - 1 - (uint32_t)below(rk_min(count - 1, 8));
	int64_t to = model[i].base;
	if (to < st_log_start(lg))
		return;
	enum rk_err err = st_log_truncate(lg, to);
	if (err == RK_NO_SPACE && !st_log_broken(lg)) { /* buffered records wait for room */
		rk_assert(faulty && st_tail_in_use(lg) && st_log_end(lg) == model_end());
		return;
	}
	floor_of = rk_min(floor_of, to);
	if (err != RK_OK) { /* it is broken, and ends somewhere from there on */
		rk_assert(faulty && st_log_broken(lg) && st_log_stable(lg) <= to);
		return;
	}
	drop_from(to);
	epoch++;
	rk_assert(st_log_stable(lg) == to);
}

/* --- what must be true */
static void
check_producers(void)
{
	struct st_producers *t = reference(), *have = st_log_producers(lg);

	rk_assert(have != NULL);
	for (int64_t id = 0; id < 4 && !forgot; id++) {
		const struct st_producer *p = st_producers_get(t, id),
					 *q = st_producers_get(have, id);
		rk_assert((p == NULL) == (q == NULL));
		if (p == NULL)
			continue;
		rk_assert(p->txn_first == q->txn_first && (p->count > 0) == (q->count > 0));
		for (uint32_t i = 1; i <= p->count && i <= q->count; i++)
			rk_assert(
			    p->batch[p->count - i].last_offset == q->batch[q->count - i].last_offset
			    && p->batch[p->count - i].first_seq
				   == q->batch[q->count - i].first_seq);
		/* Of what was stable, each of the last five; of what is there by luck, at least the
		 * last. */
		for (uint32_t i = 0; i < p->count; i++)
			rk_assert(p->batch[i].last_offset >= floor_of || i + q->count >= p->count);
	}
	st_producers_free(t);
}

static void
check_aborted(void)
{
	struct st_producers *t = st_producers_new();
	struct st_aborted *got;
	struct rk_arena a;
	uint32_t n, at = 0, aborts = 0;

	rk_arena_init(&a, 1 << 24);
	must(st_log_aborted(lg, st_log_start(lg), model_end(), &a, &got, &n));
	for (uint32_t i = 0; i < count; i++) {
		struct st_ended e;
		if (!st_producers_note(t, model[i].bytes.at, (size_t)model[i].bytes.len, &e)
		    || !e.aborted)
			continue;
		if (e.last < st_log_start(lg))
			continue;
		aborts++;
		while (at < n && got[at].last < e.last)
			at++;
		rk_assert(forgot
			  || (at < n && got[at].first == e.first && got[at].last == e.last
			      && got[at].producer_id == e.producer_id));
	}
	rk_assert(forgot || n == aborts);
	for (uint32_t i = 1; i < n; i++)
		rk_assert(got[i].last > got[i - 1].last);
	st_producers_free(t);
	rk_arena_free(&a);
}

static void
check_records(void)
{
	struct rk_arena a;
	struct rk_str got;

	rk_arena_init(&a, 1 << 24);
	for (uint32_t i = 0; i < count; i++) {
		if (model[i].base < st_log_start(lg))
			continue;
		must(st_log_load(lg, model[i].base, model_end(), 1, &a, &got));
		rk_assert(got.len == model[i].bytes.len
			  && memcmp(got.at, model[i].bytes.at, (size_t)got.len) == 0);
		rk_assert(st_log_epoch_at(lg, model[i].base) == model[i].epoch);
		rk_arena_reset(&a);
	}
	rk_arena_free(&a);
}

static void
check_times(void)
{
	struct st_stamp got;
	int64_t largest = -1;

	if (lg->hot->seg[0].base < st_log_start(lg)) /* a deleted segment is back, and counts as in Kafka */
		return;
	for (uint32_t i = 0; i < count; i++)
		if (model[i].base >= st_log_start(lg))
			largest = rk_max(largest, kp_batch_max_ms(model[i].bytes.at));
	must(st_log_find_max_time(lg, &got));
	rk_assert(got.ms == largest);
}

/* --- life and death */
/* Every rule that storage reads, but for retention: retain sets that. */
static void
change_rules(void)
{
	rules.segment_bytes = restless ? 500 + below(8000) : 4000 + below(60000);
	rules.index_interval_bytes = below(3) * 1000;
	rules.preallocate = below(fickle ? 2 : 4) == 0;
	if (!fickle)
		return;
	rules.segment_ms = below(4) == 0 ? 1 + below(2000) : INT64_MAX / 2;
	rules.segment_jitter_ms = below(2) * 1000;
	rules.segment_index_bytes = below(4) == 0 ? 4 + below(100) : 1 << 20;
	rules.flush_messages = below(4) == 0 ? 1 + below(20) : INT64_MAX;
	rules.file_delete_delay_ms = below(2) * 60000;
	rules.record_max = (int32_t)below(2) * 100;
	rules.compact = below(3) == 0;
	rules.cached = below(3) == 0;
}

static void
set_faults(bool on)
{
	struct sim_faults *f = sim_disk_faults(disk);

	f->sync_eio = on && faulty ? 10000 : 0;
	f->write_eio = on && faulty ? 2000 : 0;
	f->space_bytes = 0;
}

/* The process ends, and loses its write buffers. */
static void
die(void)
{
	sim_world_crash(&w, true);
	rk_tail_pool_free(w.env.tails);
	w.env.tails = NULL;
	st_log_free(lg);
	st_dir_free(dir);
	sim_world_bury(&w);
}

static void
start(void)
{
	set_faults(false);
	if (w.env.tails == NULL)
		w.env.tails = rk_tail_pool_new(&w.env, buffers.pool_bytes, &buffers.limits);
	if (fickle && below(2) == 0)
		change_rules();
	if (faulty && below(3) == 0)
		sim_disk_faults(disk)->space_bytes = sim_disk_used(disk) + below(1000);
	must(st_dir_open(&w.env, "/d", &meta, &dir, &how));
	if (st_dir_take_alarm(dir)) {
		rk_assert(shortened);
		st_dir_give_up(dir, rk_lit("t"), 0);
	}
	shortened = false;
	st_dir_journal(dir, below(4) == 0 ? 0 : (uint32_t)below(100000));
	enum rk_err err = st_log_open(dir, rk_lit("t"), 0, how.clean, &rules, &lg);
	if (err == RK_NO_SPACE && faulty) { /* then not now */
		sim_disk_faults(disk)->space_bytes = 0;
		w.clock_ms += ST_FULL_RETRY_MS;
		err = st_log_open(dir, rk_lit("t"), 0, how.clean, &rules, &lg);
	}
	if (err == RK_NOT_FOUND) {
		rk_assert(floor_of == 0);
		sim_disk_faults(disk)->space_bytes = 0;
		must(st_log_create(dir, rk_lit("t"), 0, (struct rk_uuid){{1}}, &rules, &lg));
	} else {
		must(err);
	}
	st_log_claim(lg);
	int64_t end = st_log_end(lg);
	rk_assert(end >= floor_of && end <= model_end());
	drop_from(end);
	rk_assert(model_end() == end || st_log_start(lg) == end);
	rk_assert(st_log_warm(lg) == RK_OK);
	check_records();
	check_producers();
	check_aborted();
	check_times();
	floor_of = rk_max(floor_of, st_log_stable(lg));
	set_faults(true);
}

/* What the process had not synced is in the cache still, until the power goes in a later life. */
static void
killed(void)
{
	floor_of = rk_max(floor_of, st_log_stable(lg));
	die();
	sim_disk_evict(disk, (uint32_t)below(3) * 400000);
	sim_world_begin(&w, &sim);
	start();
}

/* The last segment loses its end while the node is down, however stable that was. */
static void
damaged(void)
{
	char path[PATH_MAX];
	struct rk_file *f;

	must(st_log_warm(lg));
	must(st_log_sync_now(lg));
	must(st_dir_save(dir));
	const struct st_segment *s = st_log_active(lg);
	uint32_t bytes = (uint32_t)below(s->bytes + 1);
	floor_of = s->base;
	rk_assert(st_segment_path(lg, s->base, ".log", path));
	must(rk_file_open(&w.env, path, RK_OPEN_WRITE, &f));
	must(rk_file_truncate(f, bytes));
	shortened = true;
	must(rk_file_sync_wait(f));
	rk_file_drop(f);
	die();
	sim_world_begin(&w, &sim);
	start();
}

static void
power_goes(void)
{
	floor_of = lg == NULL ? floor_of : rk_max(floor_of, st_log_stable(lg));
	die();
	sim_disk_crash(disk);
	sim_world_begin(&w, &sim);
	start();
	if (restless && below(2) == 0)
		killed();
}

static void
stop(void)
{
	while (st_log_stable(lg) < st_log_end(lg)) {
		st_log_sync(lg);
		w.env.world->wake(&w.env, st_dir_flush(dir));
		rk_assert(sim_run(&sim, INT64_MAX));
	}
	must(st_dir_save(dir));
	must(st_log_close(lg));
	must(st_dir_mark_clean(dir, 1));
	floor_of = model_end();
	while (sim_run(&sim, INT64_MAX))
		;
	st_dir_close(dir);
	lg = NULL;
	if (below(2) == 0) { /* the power goes after the stop */
		sim_world_crash(&w, true);
		sim_world_bury(&w);
		sim_disk_crash(disk);
		sim_world_begin(&w, &sim);
	}
	start();
	rk_assert(how.clean);
}

static void
retain(void)
{
	rules.delete_old = true;
	rules.retention_bytes = 20000;
	int64_t before = st_log_start(lg);
	st_log_clean(lg, st_log_stable(lg), w.env.world->wall_ms(&w.env));
	rules.retention_bytes = -1;
	forgot |= st_log_start(lg) > before;
}

static void
step(void)
{
	int64_t what = below(200);

	for (uint32_t i = 0; loud && getenv("ROW") != NULL && lg->hot != NULL && i < lg->hot->count;
	     i++)
		fprintf(stderr, "   %" PRId64 ":%" PRIu32 "%s%s", lg->hot->seg[i].base,
		    lg->hot->seg[i].bytes, lg->hot->seg[i].dirty ? "d" : "",
		    lg->hot->seg[i].closing ? "c" : "");
	if (loud)
		fprintf(stderr, "%3d: end %" PRId64 " stable %" PRId64 " point %" PRId64 "\n",
		    (int)what, st_log_end(lg), st_log_stable(lg), st_log_recovery_point(lg));

	if (fickle && below(20) == 0)
		change_rules();
	else if (damaging && below(50) == 0)
		damaged();
	else if (restless && what < 10)
		what < 6 ? power_goes() : killed();
	else if (restless && what < 25)
		rk_assert(st_dir_save(dir) == RK_OK || faulty);
	else if (what < 120)
		append();
	else if (what < 145)
		st_log_sync(lg);
	else if (what < 180)
		sim_run(&sim, sim.now_us + 10000000);
	else if (what < 183)
		rk_assert(st_dir_save_later(dir) == RK_OK || faulty);
	else if (what < 186)
		rk_assert(st_dir_save(dir) == RK_OK || faulty);
	else if (faulty && what > 196)
		sim_disk_faults(disk)->space_bytes = sim_disk_used(disk) + below(30000);
	else if (faulty && what > 194)
		sim_disk_faults(disk)->space_bytes = 0;
	else if (what < 188)
		truncate_some();
	else if (what < 190)
		st_log_cool(lg);
	else if (what < 192)
		retain();
	else if (what < 194 && faulty)
		power_goes();
	else if (what < 194)
		stop();
	else if (what < 197)
		power_goes();
	else if (what < 199)
		killed();
	else
		check_records();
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
history(uint64_t seed, bool direct)
{
	static const struct sim_hooks none = {.tick = tick, .flush = flush};

	count = 0;
	floor_of = 0;
	epoch = 0;
	forgot = false;
	faulty = seed % 3 == 0;
	restless = seed % 5 < 2;
	fickle = seed % 7 < 4;
	damaging = !faulty && seed % 4 == 1;
	sim_resume_limits_of(direct ? seed : 0);
	rk_limit(INDEX_BUFFER_ENTRIES) = direct ? 2 << seed % 11 % 6 : 64; /* a history is too short for the real limits */
	rk_limit(RESUME_INDEX_ENTRIES) = direct ? 1 << seed % 13 % 4 : 64;
	lg = NULL;
	memset(in_txn, 0, sizeof in_txn);
	memset(sequence, 0, sizeof sequence);
	rk_arena_init(&arena, 1 << 28);
	sim_start(&sim, seed);
	disk = sim_disk_new(&sim);
	sim_disk_faults(disk)->torn = 300000;
	sim_world_init(&w, &sim, disk, NULL, &none);
	w.no_folders = seed % 2 == 1;
	buffers = sim_buffers_of(seed);
	buffers.pool_bytes = direct ? buffers.pool_bytes : 0;
	sim_buffers_apply(&w, &buffers);
	sim_world_begin(&w, &sim);
	rules = (struct st_rules){.segment_ms = INT64_MAX / 2,
	    .segment_index_bytes = 1 << 20,
	    .retention_bytes = -1,
	    .retention_ms = -1,
	    .flush_messages = INT64_MAX,
	    .flush_ms = INT64_MAX};
	change_rules();
	must(rk_dir_make(&w.env, "/d"));
	must(rk_dir_sync(&w.env, "/"));
	start();
	for (uint32_t i = 0; i < STEPS; i++) {
		step();
		if (st_log_broken(lg)) {
			rk_assert(faulty);
			below(3) == 0 ? power_goes() : killed();
		}
		if (below(2) == 0)
			st_dir_flush(dir);
		(void)rk_tail_pool_flush(w.env.tails);
		if (st_log_broken(lg))
			below(3) == 0 ? power_goes() : killed();
	}
	power_goes();
	die();
	sim_end(&sim);
	sim_disk_free(disk);
	rk_arena_free(&arena);
}

int
main(int argc, char **argv)
{
	uint64_t from = argc > 1 ? strtoull(argv[1], NULL, 10) : 1,
		 n = argc > 2   ? strtoull(argv[2], NULL, 10)
		     : argc > 1 ? 1
				: SEEDS;

	loud = argc == 2;
	rk_say_to(say, NULL, RK_TRACE);
	for (uint64_t seed = from; seed < from + n; seed++) {
		rk_event("seed", (int64_t)seed, 0);
		history(seed, true);
	}
	static const uint64_t kept[] = {
	    840,  /* a truncation whose sync failed was undone by a later power cut */
	    1576, /* the last entry of a time index was torn */
	    1645, 5160, /* a .txnindex that was cut before a kill -9 came back with a later power cut */
	    1923, /* a truncation could not clear the rest of the last block */
	    3990, /* the last entry of a time index could not be written at a roll */
	    4233, /* a truncation synced a file again whose sync had failed in the unfinished round */
	    6636, /* the rebuilt time index of a closed segment was not synced */
	};
	for (uint32_t i = 0; argc == 1 && i < rk_countof(kept); i++)
		history(kept[i], false);
	return 0;
}
