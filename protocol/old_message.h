/* old_message.h - recognizes the message formats from before Kafka 0.11, so that they are not mistaken for damage.
 *
 *	offset i64 | length i32 | CRC-32 u32 | magic i8 (0 or 1) | attributes i8 | timestamp i64 (magic 1 only) |
 *	key length i32 | key | value length i32 | value
 *
 * A compressed set is one message whose value holds the others. A message is recognized by its three lengths adding
 * up. That reads a few bytes whatever its size, and holds for neither a torn nor a damaged record batch. */
#ifndef KP_OLD_MESSAGE_H
#define KP_OLD_MESSAGE_H

enum { KP_OLD_MESSAGE_MIN = 26, KP_OLD_MESSAGE_HEAD = 30 };

/* Where the value's length is if a message begins at head; 0 if none can. left bytes follow from there, of which head
 * has all, or at least KP_OLD_MESSAGE_HEAD. The four bytes at the result lie within left. */
uint32_t kp_old_message_value_at(const uint8_t *head, uint32_t left);
/* Whether those four bytes make the value end where the message does. */
bool kp_old_message_ends(const uint8_t *head, uint32_t value_at, const uint8_t value_length[4]);
/* Both steps, for len bytes in memory. */
bool kp_old_message(const uint8_t *, uint32_t len);
#endif
