/* f_manifest.c - any edits in the manifest of a directory that was stopped or lost power. The start must survive them,
 * and whatever it then writes must be a manifest that the next start accepts.
 *
 * An input is a byte of flags, and then the message of one edit, which gets the right header. */
#include "tests/fuzz/fuzz.h"
#include "storage/dir/inventory.h"
#include "storage/manifest/manifest.h"
#include "tests/storage/journal_help.h"

enum { ROUNDS = 6, SEGMENT_BYTES = 300, FRAME_HEAD = 18 };
enum { CRASHED = 1, AS_SNAPSHOT = 2, ONE_COPY = 4 };

/* Always the same history, with several segments in each log. */
static void
fill(void)
{
	shelf_begin(1, 0);
	shelf.rules.segment_bytes = SEGMENT_BYTES;
	for (int i = 0; i < SHELF_LOGS; i++)
		st_log_claim(shelf.at[i].log);
	shelf_rounds(ROUNDS);
}

static void
write_frame(uint32_t copy, uint32_t pos, uint32_t crc, const uint8_t *message, uint32_t len)
{
	uint8_t *frame = calloc(FRAME_HEAD + len, 1);
	struct rk_file *f;

	rk_assert(frame != NULL);
	memcpy(frame + FRAME_HEAD, message, len);
	rk_put32(frame + 4, len);
	rk_put64(frame + 8, UINT32_MAX);
	rk_put32(frame, rk_crc32c(crc, frame + 4, FRAME_HEAD - 4 + len));
	rk_assert(rk_file_open(&shelf.w.env, copy == 0 ? "/d/rookery-manifest.0" : "/d/rookery-manifest.1", RK_OPEN_WRITE, &f)
	    == RK_OK);
	rk_assert(rk_file_write(f, pos, frame, FRAME_HEAD + len) == RK_OK);
	rk_file_drop(f);
	free(frame);
}

static void
add_edit(uint8_t flags, const uint8_t *message, uint32_t len)
{
	const struct st_dir named = { .env = &shelf.w.env, .path = "/d", .id = shelf.meta.directory_id };
	struct rk_arena a;
	struct st_copy c;

	rk_arena_init(&a, SIZE_MAX);
	for (uint32_t i = 0; i < (flags & ONE_COPY ? 1 : ST_COPIES); i++) {
		rk_assert(st_manifest_read_copy(&named, i, &a, &c) == RK_OK && c.edits > 0);
		if (flags & AS_SNAPSHOT)
			write_frame(i, 0, rk_crc32c(0, named.id.id, sizeof named.id.id), message, len);
		else
			write_frame(i, (uint32_t)st_whole_blocks(c.bytes.len), rk_get32(c.bytes.at + c.last), message, len);
	}
	rk_arena_free(&a);
}

/* False: the directory is refused. A log may be refused too, but one that opens is readable to its end. */
static bool
start(void)
{
	struct st_dir_opened how;
	struct rk_str got;

	sim_world_begin(&shelf.w, &shelf);
	if (st_dir_open(&shelf.w.env, "/d", &shelf.meta, &shelf.dir, &how) != RK_OK)
		return false;
	for (int i = 0; i < SHELF_LOGS; i++) {
		struct shelved *s = &shelf.at[i];
		if (st_log_open(shelf.dir, rk_lit("t"), i, how.clean, &shelf.rules, &s->log) != RK_OK)
			continue;
		for (int64_t o = st_log_start(s->log); o < rk_min(st_log_end(s->log), s->end); o++)
			rk_assert(st_log_load(s->log, o, o + 1, 1, &shelf.arena, &got) != RK_OK || got.len == 0
			    || rk_str_eq(got, s->batch[o]));
	}
	shelf_flush();
	shelf_rest();
	return true;
}

int
LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
	if (n == 0)
		return 0;
	fill();
	if (p[0] & CRASHED)
		shelf_die(true);
	else
		shelf_stop();
	add_edit(p[0], p + 1, (uint32_t)n - 1);
	if (start()) {
		shelf_die(true);
		rk_assert(start());
	}
	shelf_end();
	return 0;
}

/* A snapshot of that history, in which one log has a few other small numbers. */
size_t
fuzz_sample(uint64_t seed, uint8_t *to, size_t size)
{
	fill();
	struct st_entry *e = shelf.at[fuzz_draw(&seed) % SHELF_LOGS].log->entry;
	st_listed *s = &e->listed.at[fuzz_draw(&seed) % e->listed.count];
	int64_t *const number[] = { &e->recovery, &e->high, &e->start, &e->cleaned, &e->gaps_end, &s->base, &s->end,
		&s->max_last, &s->aborts_seen, &s->aborts_end };

	for (uint64_t left = fuzz_draw(&seed) % 3; left > 0; left--)
		*number[fuzz_draw(&seed) % (sizeof number / sizeof *number)] = (int64_t)(fuzz_draw(&seed) % (2 * ROUNDS)) - 1;
	e->truncating = fuzz_draw(&seed) % 8 == 0;
	e->preallocated = fuzz_draw(&seed) % 8 == 0;
	e->listed.accepted = (enum st_accept)(fuzz_draw(&seed) % (ST_ACCEPT_ANY + 1));
	shelf.dir->manifest->state.stopped = fuzz_draw(&seed) % 2;
	struct rk_str frame = st_manifest_encode(shelf.dir, true, &shelf.arena);
	size_t len = (size_t)frame.len - FRAME_HEAD;
	rk_assert(len < size);
	to[0] = (uint8_t)fuzz_draw(&seed);
	memcpy(to + 1, frame.at + FRAME_HEAD, len);
	shelf_end();
	return 1 + len;
}
