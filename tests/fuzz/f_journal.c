/* f_journal.c - any bytes as a write in the journal of a directory that lost power, with the right secret and mostly
 * the right CRC: the log opens, and has what its own files had.
 * (A copy that names a batch by its place and CRC is believed: the samples have none of those that were synced.) */
#include "tests/fuzz/fuzz.h"
#include "tests/storage/journal_help.h"

enum { ROUNDS = 5, SYNCED = 3, MOST = 2 * RK_BLOCK };

/* Always the same history, so that a sample's tags are those of each run. */
static struct rk_file *
crashed(void)
{
	struct rk_file *f;

	shelf_begin(1, 8 * RK_BLOCK);
	shelf_rounds(ROUNDS);
	shelf_die(true);
	rk_assert(rk_file_open(&shelf.w.env, SHELF_JOURNAL, RK_OPEN_WRITE, &f) == RK_OK);
	return f;
}

int
LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
	struct rk_file *f = crashed();
	struct st_dir_opened how;
	uint8_t w[MOST] = { 0 };

	if (n > 0)
		memcpy(w, p, (size_t)rk_min((int64_t)n, MOST));
	uint32_t len = rk_get32(w + 12);
	rk_assert(rk_file_read(f, 24, w, 8) == RK_OK);
	if (len >= 12 && len <= MOST)
		rk_put32(w + 8, st_journal_crc(w, len));
	rk_assert(rk_file_write(f, RK_BLOCK, w, (uint32_t)rk_min(len, MOST)) == RK_OK);
	rk_file_drop(f);
	rk_assert(st_dir_open(&shelf.w.env, "/d", &shelf.meta, &shelf.dir, &how) == RK_OK);
	rk_assert(st_log_open(shelf.dir, rk_lit("t"), 0, false, &shelf.rules, &shelf.at[0].log) == RK_OK);
	rk_assert(st_log_end(shelf.at[0].log) >= SYNCED);
	shelf_end();
	return 0;
}

size_t
fuzz_sample(uint64_t seed, uint8_t *to, size_t size)
{
	struct rk_file *f = crashed();

	rk_assert(size >= RK_BLOCK && rk_file_read(f, (1 + seed % 2) * RK_BLOCK, to, RK_BLOCK) == RK_OK);
	rk_file_drop(f);
	shelf_end();
	return rk_get32(to + 12);
}
