/* size.c - see size.h. */
#include <ctype.h>
#include "src/cmd/size.h"

enum { FRACTION_DIGITS_MAX = 6 };

/* The bytes in a unit; 0 if the text is not a unit. */
static int64_t
unit_bytes(const char *text)
{
	static const char letters[] = "kmgt";
	const char *letter = *text == '\0' ? NULL : strchr(letters, tolower((unsigned char)*text));
	int64_t bytes = 1;

	if (letter != NULL) {
		bool binary = tolower((unsigned char)text[1]) == 'i';
		for (const char *p = letters; p <= letter; p++)
			bytes *= binary ? 1024 : 1000;
		text += 1 + binary;
	}
	return *text == '\0' || strcasecmp(text, "b") == 0 ? bytes : 0;
}

const char *
cmd_size_parse(const char *text, int64_t *bytes)
{
	static const char digits[] = "0123456789";
	int32_t whole_len = (int32_t)strspn(text, digits);
	const char *point = text + whole_len;
	size_t fraction_len = *point == '.' ? strspn(point + 1, digits) : 0;
	const char *unit_text = fraction_len > 0 ? point + 1 + fraction_len : point;
	int64_t unit = unit_bytes(unit_text + (unit_text[0] == ' ' && unit_text[1] != '\0'));
	int64_t whole, fraction = 0, divisor = 1;

	if (rk_str_int(rk_str_of(text), bytes))
		return NULL;
	/* Without a multiplier, 1.000 could mean one or a thousand. */
	if (whole_len == 0 || unit == 0 || (unit == 1 && fraction_len > 0) || fraction_len > FRACTION_DIGITS_MAX)
		return "expected a number of bytes, or a size such as 50M (K, M, G, T, Ki, Mi, Gi, Ti)";
	for (size_t i = 1; i <= fraction_len; i++) {
		fraction = fraction * 10 + (point[i] - '0');
		divisor *= 10;
	}
	if (!rk_str_int((struct rk_str){text, whole_len}, &whole) || __builtin_mul_overflow(whole, unit, bytes)
	    || __builtin_add_overflow(*bytes, fraction * unit / divisor, bytes))
		return "the size must be at most 9223372036854775807 bytes";
	return NULL;
}
