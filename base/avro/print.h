/* print.h - an Avro datum as JSON. */
#ifndef RK_AVRO_PRINT_H
#define RK_AVRO_PRINT_H
#include "base/avro/schema.h"
#include "base/out.h"

enum rk_avro_style {
	RK_AVRO_STANDARD, /* Avro's JSON encoding: a union is {"string":"x"}, and bytes have a character each */
	RK_AVRO_READABLE  /* a union is its value, and a decimal of up to 16 bytes is a number */
};

/* The datum is that of a frame, so top-level bytes have no length. The output's arena limits the text. Returns NULL, or
 * a literal that says what is wrong with the datum; a part of it has been printed then. */
const char *rk_avro_print(const struct rk_avro_type *, struct rk_str datum, enum rk_avro_style, struct rk_out *);
#endif
