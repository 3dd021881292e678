/* f_csv.c - any name stays in one row, is no formula, and reads back. Any text as a file causes no crash. */
#include "base/formats/text.h"
#include "src/cmd/csv.h"
#include "tests/fuzz/fuzz.h"

/* Removes the CSV quotes of a row that has one field. */
static char *
unquote(char *row)
{
	char *to = row;

	if (*row != '"')
		return row;
	for (const char *p = row + 1; p[1] != '\0'; p++) {
		p += *p == '"';
		*to++ = *p;
	}
	*to = '\0';
	return row;
}

int
LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
	struct rk_str name = { (const char *)p, (int32_t)n };
	struct rk_arena a;
	char *file, **rows;
	size_t len;
	uint32_t line;
	FILE *f = open_memstream(&file, &len);

	rk_arena_init(&a, SIZE_MAX);
	cmd_csv_write(f, &a, name);
	fclose(f);
	char *text = rk_arena_raw(&a, rk_text_room(len));
	rk_assert(rk_text_read(file, len, text, &len, &line) == NULL);
	free(file);
	for (uint32_t count = cmd_csv_rows(&a, text, &rows); count > 1; count--)
		rk_assert(rows[count - 1][0] == '\0');
	char *field = unquote(rows[0]);
	rk_assert(field[0] != '=' && field[0] != '+' && field[0] != '@');
	rk_assert(rk_str_eq(cmd_csv_name(field), name));
	for (uint32_t i = 0, count = cmd_csv_rows(&a, rk_arena_str(&a, name).at, &rows); i < count; i++)
		rk_assert(cmd_csv_name(rows[i]).len >= 0);
	rk_arena_free(&a);
	return 0;
}

size_t
fuzz_sample(uint64_t seed, uint8_t *to, size_t size)
{
	static const char *const piece[] = { "=", "-", "'", "$'", "\"", ",", ";", "\n", "\r", " ", "\\012",
		"a", "\xff", "\xef\xbb\xbf" };
	size_t n = 0;

	for (uint64_t i = 1 + fuzz_draw(&seed) % 6; i > 0 && n + 8 < size; i--)
		n += (size_t)sprintf((char *)to + n, "%s", piece[fuzz_draw(&seed) % rk_countof(piece)]);
	return n;
}
