/* number.c - see number.h. */
#include "src/connect/data/number.h"
#include <float.h>
#include <math.h>
#include "base/formats/escape.h"

enum { BILLION = 1000000000 };

static bool
is_digit(char c)
{
	return c >= '0' && c <= '9';
}

/* --- decimals. A magnitude is an array of 32-bit limbs, the least significant first. */

static void
multiply_add(uint32_t *limbs, uint32_t *count, uint32_t factor, uint32_t addend)
{
	uint64_t carry = addend;

	for (uint32_t i = 0; i < *count; i++, carry >>= 32) {
		carry += (uint64_t)limbs[i] * factor;
		limbs[i] = (uint32_t)carry;
	}
	if (carry != 0)
		limbs[(*count)++] = (uint32_t)carry;
}

static void
negate(uint32_t *limbs, uint32_t count)
{
	uint64_t carry = 1;

	for (uint32_t i = 0; i < count; i++, carry >>= 32) {
		carry += (uint32_t)~limbs[i];
		limbs[i] = (uint32_t)carry;
	}
}

/* The shortest two's complement of the digits, between which a point may stand. */
static struct rk_str
unscaled_bytes(struct rk_arena *a, struct rk_str digits, bool negative)
{
	uint32_t *limbs = connect_alloc(a, (size_t)digits.len / 9 + 3, sizeof *limbs), count = 0, chunk = 0, factor = 1;

	for (int32_t i = 0; i < digits.len; i++) {
		if (digits.at[i] != '.') {
			chunk = chunk * 10 + (uint32_t)(digits.at[i] - '0');
			factor *= 10;
		}
		if (factor == BILLION || i == digits.len - 1) {
			multiply_add(limbs, &count, factor, chunk);
			chunk = 0;
			factor = 1;
		}
	}
	count++; /* room for the sign */
	if (negative)
		negate(limbs, count);
	int8_t *bytes = connect_alloc(a, count, 4);
	for (uint32_t i = 0; i < count; i++)
		rk_put32(bytes + 4 * i, limbs[count - 1 - i]);
	int32_t skip = 0, len = (int32_t)count * 4;
	while (skip < len - 1 && bytes[skip] == (bytes[skip + 1] < 0 ? -1 : 0))
		skip++;
	return (struct rk_str){ (const char *)bytes + skip, len - skip };
}

bool
connect_decimal_parse(struct rk_arena *a, struct rk_str text, struct connect_value *v)
{
	bool negative = text.len > 0 && text.at[0] == '-';
	int32_t end = 0, point = -1;
	struct connect_value exponent = { .integer = 0 };

	if (negative || (text.len > 0 && text.at[0] == '+'))
		text = rk_str_from(text, 1);
	for (; end < text.len && (is_digit(text.at[end]) || (text.at[end] == '.' && point < 0)); end++)
		point = text.at[end] == '.' ? end : point;
	if (end - (point >= 0) <= 0 || end > CONNECT_DECIMAL_DIGITS_MAX)
		return false;
	if (end < text.len
	    && ((text.at[end] | 0x20) != 'e'
	        || !connect_integer_parse(rk_str_from(text, end + 1), CONNECT_INT32, &exponent)))
		return false;
	int64_t scale = (point < 0 ? 0 : end - point - 1) - exponent.integer;
	return scale == (int32_t)scale
	    && connect_decimal_from_bytes(unscaled_bytes(a, (struct rk_str){ text.at, end }, negative), (int32_t)scale, v);
}

bool
connect_decimal_from_bytes(struct rk_str unscaled, int32_t scale, struct connect_value *v)
{
	*v = (struct connect_value){ .type = CONNECT_DECIMAL, .scale = scale, .text = unscaled };
	return unscaled.len > 0 && unscaled.len <= CONNECT_DECIMAL_BYTES_MAX && scale >= -CONNECT_DECIMAL_DIGITS_MAX
	    && scale <= CONNECT_DECIMAL_DIGITS_MAX;
}

/* The digits of the unscaled number's magnitude. */
static struct rk_str
decimal_digits(struct rk_arena *a, struct rk_str bytes)
{
	bool negative = (int8_t)bytes.at[0] < 0;
	uint32_t count = (uint32_t)bytes.len / 4 + 1, *limbs = connect_alloc(a, count, sizeof *limbs);
	char *end = (char *)connect_alloc(a, count + 1, 10) + (count + 1) * 10, *p = end;

	for (uint32_t i = 0; i < 4 * count; i++) {
		uint8_t byte = i < (uint32_t)bytes.len ? (uint8_t)bytes.at[(uint32_t)bytes.len - 1 - i] : negative ? 0xff : 0;
		limbs[i / 4] |= (uint32_t)byte << 8 * (i % 4);
	}
	if (negative)
		negate(limbs, count);
	while (count > 0) {
		uint64_t rest = 0;
		for (uint32_t i = count; i-- > 0; rest %= BILLION) {
			rest = rest << 32 | limbs[i];
			limbs[i] = (uint32_t)(rest / BILLION);
		}
		for (int i = 0; i < 9; i++, rest /= 10)
			*--p = (char)('0' + rest % 10);
		while (count > 0 && limbs[count - 1] == 0)
			count--;
	}
	while (p < end - 1 && *p == '0')
		p++;
	return (struct rk_str){ p, (int32_t)(end - p) };
}

static void
put_zeros(struct connect_buffer *b, int32_t count)
{
	for (int32_t i = 0; i < count; i++)
		connect_put_char(b, '0');
}

/* Writes digits of which so many stand before the point. */
static void
put_plain(struct connect_buffer *b, struct rk_str digits, int32_t before)
{
	int32_t head = (int32_t)rk_min(rk_max(before, 0), digits.len);

	connect_put(b, digits.at, (size_t)head);
	put_zeros(b, before <= 0 ? 1 : before - head);
	if (head < digits.len) {
		connect_put_char(b, '.');
		put_zeros(b, -before);
		connect_put_str(b, rk_str_from(digits, head));
	}
}

void
connect_put_decimal(struct connect_buffer *b, struct connect_value v, bool plain)
{
	struct rk_arena a = CONNECT_ARENA;
	struct rk_str digits = decimal_digits(&a, v.text);
	int32_t exponent = digits.len - 1 - v.scale;

	if ((int8_t)v.text.at[0] < 0)
		connect_put_char(b, '-');
	if (plain || (v.scale >= 0 && exponent >= -6)) {
		put_plain(b, digits, digits.at[0] == '0' && v.scale < 0 ? 1 : exponent + 1);
	} else {
		put_plain(b, digits, 1);
		connect_put_format(b, "E%+d", exponent);
	}
	rk_arena_free(&a);
}

int64_t
connect_decimal_to_int(struct connect_value v)
{
	struct connect_buffer b = { 0 };
	uint64_t n = 0;

	connect_put_decimal(&b, v, true);
	bool negative = b.at[0] == '-';
	for (size_t i = negative; i < b.len && b.at[i] != '.'; i++)
		n = n * 10 + (uint64_t)(b.at[i] - '0');
	connect_buffer_free(&b);
	return (int64_t)(negative ? -n : n);
}

double
connect_decimal_to_real(struct connect_value v, enum connect_type type)
{
	struct connect_buffer b = { 0 };

	connect_put_decimal(&b, v, false);
	rk_assert(connect_real_parse(connect_buffer_str(&b), type, &v));
	connect_buffer_free(&b);
	return v.real;
}

/* --- other numbers */

bool
connect_real_parse(struct rk_str text, enum connect_type type, struct connect_value *v)
{
	char small[64], *end;

	text = rk_str_trim(text);
	if (text.len <= 0)
		return false;
	struct rk_str magnitude = rk_str_from(text, text.at[0] == '-' || text.at[0] == '+');
	bool is_word = rk_str_is(magnitude, "NaN") || rk_str_is(magnitude, "Infinity");
	if (!is_word && (magnitude.len == 0 || (!is_digit(magnitude.at[0]) && magnitude.at[0] != '.')))
		return false;
	char *copy = text.len < (int32_t)sizeof small ? rk_str_copy(small, sizeof small, text)
	                                              : rk_mem_str(text.at, (size_t)text.len);
	*v = connect_real(type, type == CONNECT_FLOAT32 ? strtof(copy, &end) : strtod(copy, &end));
	int64_t rest = text.len - (end - copy);
	bool good = end > copy && (rest == 0 || (rest == 1 && ((*end | 0x20) == 'f' || (*end | 0x20) == 'd')));
	if (copy != small)
		rk_mem_put(copy);
	return good;
}

void
connect_put_real(struct connect_buffer *b, struct connect_value v)
{
	bool is_float = v.type == CONNECT_FLOAT32;
	double size = fabs(v.real);
	char text[40];

	if (!isnan(v.real) && signbit(v.real))
		connect_put_char(b, '-');
	if (!isfinite(size)) {
		connect_put_text(b, isnan(size) ? "NaN" : "Infinity");
		return;
	}
	/* Up to FLT_DIG or DBL_DIG digits, fewer digits only differ by trailing zeros, unless the number is subnormal. */
	int precision = size < (is_float ? FLT_MIN : DBL_MIN) ? 2 : is_float ? FLT_DIG : DBL_DIG;
	do
		snprintf(text, sizeof text, "%.*e", precision - 1, size);
	while ((is_float ? strtof(text, NULL) : strtod(text, NULL)) != size && precision++ < DBL_DECIMAL_DIG);
	int32_t exponent = atoi(strchr(text, 'e') + 1), len = (int32_t)strcspn(text, "e") - 1;
	bool is_plain = size == 0 || (size >= 1e-3 && size < 1e7);
	int32_t before = is_plain ? exponent + 1 : 1;
	text[1] = text[0]; /* the digits now start at text + 1 */
	while (len > 1 && text[len] == '0')
		len--;
	put_plain(b, (struct rk_str){ text + 1, len }, before);
	if (len <= before)
		connect_put_text(b, ".0");
	if (!is_plain)
		connect_put_format(b, "E%d", exponent);
}

bool
connect_integer_parse(struct rk_str text, enum connect_type type, struct connect_value *v)
{
	int64_t n;

	if (text.len > 1 && text.at[0] == '+' && is_digit(text.at[1]))
		text = rk_str_from(text, 1);
	if (!rk_str_int(text, &n) || connect_narrow(type, n) != n)
		return false;
	*v = connect_integer(type, n);
	return true;
}
