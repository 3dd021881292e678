/* print.h - any message as one line of JSON, by its schema. kp_print (codec.h) is the short form for most callers. */
#ifndef KP_PRINT_H
#define KP_PRINT_H
#include "base/formats/json_write.h"
#include "protocol/desc.h"

struct kp_printer {
	struct rk_json_writer json;
	/* Set: as Kafka's JSON converters write it, with names in camel case, fields in the schema's order, bytes in
	 * base64, and tagged fields only if they differ from their default. Otherwise: the schema's names, all fields
	 * in wire order, and bytes in hexadecimal. */
	bool like_kafka;
	const char *(*format_double)(double, char to[40]);
	/* Optional. May write a value of the field itself, and then returns true. */
	bool (*print_value)(const struct kp_field *, const void *value);
	int32_t first_hidden_tag; /* Fields with this tag or a higher one are left out. 0: none is. */
};

void kp_print_with(const struct kp_printer *, const struct kp_desc *, int16_t version, const void *msg);
#endif
