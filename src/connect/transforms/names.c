/* names.c - Debezium's adjustment of names to Avro's rules; see debezium.h. */
#include "base/formats/escape.h"
#include "src/connect/transforms/debezium.h"

const char *
connect_adjust_name(struct rk_arena *a, enum connect_adjustment mode, const char *name, bool is_field)
{
	struct rk_str text = rk_str_of(name);
	struct connect_buffer b = { 0 };
	uint16_t units[2];

	if (mode == CONNECT_ADJUST_NONE)
		return name;
	for (int32_t at = 0; at < text.len;)
		for (int i = 0, count = rk_utf16_next(text, &at, units); i < count; i++) {
			uint16_t c = units[i];
			bool is_digit = c >= '0' && c <= '9';
			if (((c | 0x20) >= 'a' && (c | 0x20) <= 'z') || (b.len > 0 && (is_digit || (c == '.' && !is_field))))
				connect_put_char(&b, (char)c);
			else if (mode == CONNECT_ADJUST_UNICODE)
				connect_put_format(&b, "_u%s%x", c < 0x100 ? "00" : "", c);
			else
				connect_put(&b, (char[]){ '_', (char)c }, is_digit ? 2 : 1);
		}
	return connect_buffer_finish(&b, a).at;
}
