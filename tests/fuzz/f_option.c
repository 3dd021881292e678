/* f_option.c - any text as a size or as logger=LEVEL is refused with a reason, or gives a value that reads back. */
#include "base/arena.h"
#include "base/logging/names.h"
#include "src/cmd/size.h"
#include "tests/fuzz/fuzz.h"

static void
check_size(const char *text)
{
	char digits[24];
	int64_t bytes, again;
	const char *why = cmd_size_parse(text, &bytes);

	if (why != NULL) {
		rk_assert(why[0] != '\0');
		return;
	}
	rk_assert(bytes >= 0 || strchr(text, '-') != NULL); /* an overflow does not wrap around */
	snprintf(digits, sizeof digits, "%" PRId64, bytes);
	rk_assert(cmd_size_parse(digits, &again) == NULL && again == bytes);
}

static void
check_level(struct rk_str text)
{
	char why[RK_LOGGER_WHY] = "", canonical[100];
	enum rk_logger logger, same_logger;
	enum rk_level level, same_level;

	if (!rk_logger_setting(text, &logger, &level, why)) {
		rk_assert(why[0] != '\0' && memchr(why, '\0', sizeof why) != NULL);
		return;
	}
	snprintf(canonical, sizeof canonical, "%s=%s", rk_logger_name(logger), rk_level_name(level));
	rk_assert(rk_logger_setting(rk_str_of(canonical), &same_logger, &same_level, why));
	rk_assert(same_logger == logger && same_level == level);
}

int
LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
	struct rk_str text = { (const char *)p, (int32_t)n };
	struct rk_arena a;

	rk_arena_init(&a, SIZE_MAX);
	check_size(rk_arena_str(&a, text).at);
	check_level(text);
	rk_arena_free(&a);
	return 0;
}

size_t
fuzz_sample(uint64_t seed, uint8_t *to, size_t size)
{
	static const char *const units[] = { "", "K", "mb", "Gi", "TiB", ".5M", ".000001T" };
	uint64_t number = fuzz_draw(&seed), choice = fuzz_draw(&seed);
	int n = fuzz_draw(&seed) % 2 == 0
	    ? snprintf((char *)to, size, "%" PRIu64 "%s", number >> (choice % 64), units[number % rk_countof(units)])
	    : snprintf((char *)to, size, "%s=%s", rk_logger_aliases[number % rk_logger_alias_count].name,
		rk_level_name((enum rk_level)(choice % (RK_FATAL + 1))));

	return (size_t)n < size ? (size_t)n : 0;
}
