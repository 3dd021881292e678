/* old_message.c - see old_message.h. */
#include "protocol/old_message.h"
#include "protocol/batch.h"

/* The bytes of a key or value with its length field; negative if that length is invalid. */
static int64_t
field_bytes(const uint8_t length[4])
{
	int32_t n = (int32_t)rk_get32(length);

	return n < -1 ? -1 : 4 + (int64_t)rk_max(n, 0);
}

uint32_t
kp_old_message_value_at(const uint8_t *head, uint32_t left)
{
	if (left < KP_OLD_MESSAGE_MIN || (kp_batch_magic(head) != 0 && kp_batch_magic(head) != 1))
		return 0;
	int64_t bytes = kp_batch_bytes(head), key_at = kp_batch_magic(head) == 0 ? 18 : 26;
	if (bytes < key_at + 8 || bytes > left)
		return 0;
	int64_t key = field_bytes(head + key_at);
	return key > 0 && key_at + key + 4 <= bytes ? (uint32_t)(key_at + key) : 0;
}

bool
kp_old_message_ends(const uint8_t *head, uint32_t value_at, const uint8_t value_length[4])
{
	rk_assert(value_at > 0);
	return value_at + field_bytes(value_length) == kp_batch_bytes(head);
}

bool
kp_old_message(const uint8_t *p, uint32_t len)
{
	uint32_t value_at = kp_old_message_value_at(p, len);

	return value_at > 0 && kp_old_message_ends(p, value_at, p + value_at);
}
