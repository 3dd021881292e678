/* number.h - decimals and floating-point numbers, as Java parses and prints them. */
#ifndef CONNECT_NUMBER_H
#define CONNECT_NUMBER_H
#include "src/connect/data/data.h"

/* These limits are above those of PostgreSQL's numeric. Conversions take quadratic time. */
enum { CONNECT_DECIMAL_BYTES_MAX = 64 << 10, CONNECT_DECIMAL_DIGITS_MAX = 150000 };

/* As new BigDecimal(text). False: it is not a number, or its digits or scale exceed the limit. */
rk_must_use bool connect_decimal_parse(struct rk_arena *, struct rk_str text, struct connect_value *);
/* False: there are no bytes, or too many, or the scale exceeds the limit. */
rk_must_use bool connect_decimal_from_bytes(struct rk_str unscaled, int32_t scale, struct connect_value *);
/* As toPlainString, or as toString, which uses an exponent for very small numbers and negative scales. */
void connect_put_decimal(struct connect_buffer *, struct connect_value, bool plain);
int64_t connect_decimal_to_int(struct connect_value); /* as longValue: the low bits of the integer part */
double connect_decimal_to_real(struct connect_value, enum connect_type float32_or_float64);

/* As Double.parseDouble or Float.parseFloat. */
rk_must_use bool connect_real_parse(struct rk_str text, enum connect_type, struct connect_value *);
/* As Double.toString or Float.toString since Java 19: the shortest digits that identify the number. */
void connect_put_real(struct connect_buffer *, struct connect_value);
/* As Long.parseLong and the parsers of the smaller types. */
rk_must_use bool connect_integer_parse(struct rk_str text, enum connect_type, struct connect_value *);
#endif
