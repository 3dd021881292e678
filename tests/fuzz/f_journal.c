/* f_journal.c - any bytes in the journal of a directory that lost power: its header, size note and frames, mostly
 * with the right CRCs. The logs open with what only their own files had, and the ring then takes a lap of appends.
 *
 * An input is a list of changes: u8 block, u8 flags, u16 length, and the bytes that begin the block. */
#include "tests/fuzz/fuzz.h"
#include "tests/storage/journal_help.h"

enum { RING_BLOCKS = 12, BLOCKS = ST_ZONES_AT / RK_BLOCK + RING_BLOCKS, ROUNDS = 10, CHANGE_HEAD = 4 };
enum { KEEP_CRC = 1, END_FILE = 2 };
enum { NEVER_COPIED = 1 }; /* records of a log. A copy that names a later one by its place and CRC is believed */

/* Always the same history, so that a sample's secret and tags are those of each run. The ring has grown and wrapped. */
static struct rk_file *
crashed(void)
{
	struct rk_file *f;

	shelf_begin(1, RING_BLOCKS * RK_BLOCK);
	shelf_rounds(ROUNDS);
	shelf_die(true);
	rk_assert(rk_file_open(&shelf.w.env, SHELF_JOURNAL, RK_OPEN_WRITE, &f) == RK_OK);
	return f;
}

static void
change(struct rk_file *f, uint64_t pos, uint8_t flags, const uint8_t *bytes, size_t len)
{
	uint8_t b[2 * RK_BLOCK] = { 0 };
	uint32_t written = RK_BLOCK;

	(void)!rk_file_read(f, pos, b, RK_BLOCK);
	memcpy(b, bytes, (size_t)rk_min(len, sizeof b));
	uint32_t frame_len = rk_get32(b + 12);
	if (!(flags & KEEP_CRC) && pos < ST_ZONES_AT) {
		rk_put32(b, rk_crc32c(0, b + 4, ST_JOURNAL_HEAD - 4));
		rk_put32(b + ST_ZONED_HEAD - 4, rk_crc32c(0, b, ST_ZONED_HEAD - 4));
	} else if (!(flags & KEEP_CRC) && frame_len >= 12 && frame_len <= sizeof b) {
		rk_put32(b + 8, st_journal_crc(b, frame_len));
		written = frame_len;
	}
	rk_assert(rk_file_write(f, pos, b, written) == RK_OK);
	if (flags & END_FILE)
		rk_assert(rk_file_truncate(f, pos + len) == RK_OK);
}

int
LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
	struct rk_file *f = crashed();
	struct st_dir_opened how;

	for (size_t len; n >= CHANGE_HEAD; p += CHANGE_HEAD + len, n -= CHANGE_HEAD + len) {
		len = (size_t)rk_min(rk_get16(p + 2), n - CHANGE_HEAD);
		change(f, (uint64_t)(p[0] % (2 * BLOCKS)) * RK_BLOCK, p[1], p + CHANGE_HEAD, len);
	}
	rk_file_drop(f);
	sim_world_begin(&shelf.w, &shelf);
	rk_assert(st_dir_open(&shelf.w.env, "/d", &shelf.meta, &shelf.dir, &how) == RK_OK);
	st_dir_journal(shelf.dir, shelf.journal_bytes);
	for (int i = 0; i < SHELF_LOGS; i++) {
		rk_assert(st_log_open(shelf.dir, rk_lit("t"), i, false, &shelf.rules, &shelf.at[i].log) == RK_OK);
		rk_assert(st_log_end(shelf.at[i].log) >= NEVER_COPIED);
	}
	for (int i = 0; i < RING_BLOCKS; i++) {
		struct st_log *l = shelf.at[i % SHELF_LOGS].log;
		enum rk_err err = shelf_append(i % SHELF_LOGS, 100); /* a changed leader epoch may fence it */
		shelf_rest();
		rk_assert(err != RK_OK || st_log_stable(l) == st_log_end(l));
	}
	shelf_end();
	return 0;
}

/* Up to three blocks, mostly only their headers. Some move to another block, and some get another small number. */
size_t
fuzz_sample(uint64_t seed, uint8_t *to, size_t size)
{
	struct rk_file *f = crashed();
	uint64_t bytes;
	size_t n = 0;

	rk_assert(size >= RK_BLOCK && rk_file_size(f, &bytes) == RK_OK);
	for (uint64_t left = 1 + fuzz_draw(&seed) % 3; left > 0; left--) {
		uint64_t block = fuzz_draw(&seed) % (bytes / RK_BLOCK), kind = fuzz_draw(&seed) % 5;
		uint16_t len = kind < 2 ? RK_BLOCK / 4 : ST_ZONED_HEAD;
		to[n] = (uint8_t)(kind == 0 ? fuzz_draw(&seed) % BLOCKS : block);
		to[n + 1] = 0;
		rk_put16(to + n + 2, len);
		n += CHANGE_HEAD;
		rk_assert(rk_file_read(f, block * RK_BLOCK, to + n, len) == RK_OK);
		if (kind > 2)
			rk_put64(to + n + (kind == 3 ? 16 : 24), fuzz_draw(&seed) % (2 * ROUNDS) - 1);
		n += len;
	}
	rk_file_drop(f);
	shelf_end();
	return n;
}
