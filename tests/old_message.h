/* old_message.h - writes a message in a format from before Kafka 0.11. Its CRC is left zero: nothing here reads it. */
#ifndef TESTS_OLD_MESSAGE_H
#define TESTS_OLD_MESSAGE_H
#include "base/str.h"

/* Returns its size: 26 bytes, 8 more with magic 1, and the key and the value. A length of -1 is a null. */
static inline uint32_t
old_message_put(uint8_t *to, int64_t offset, uint8_t magic, int32_t key_len, int32_t value_len)
{
	uint32_t key_at = magic == 0 ? 18 : 26, value_at = key_at + 4 + (uint32_t)rk_max(key_len, 0);
	uint32_t bytes = value_at + 4 + (uint32_t)rk_max(value_len, 0);

	memset(to, 0, bytes);
	rk_put64(to, (uint64_t)offset);
	rk_put32(to + 8, bytes - 12);
	to[16] = magic;
	rk_put32(to + key_at, (uint32_t)key_len);
	rk_put32(to + value_at, (uint32_t)value_len);
	return bytes;
}
#endif
