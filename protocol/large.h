/* large.h - large messages: reading with a limit on list entries, and writing one list in several parts. */
#ifndef KP_LARGE_H
#define KP_LARGE_H
#include "protocol/desc.h"

/* As kp_read, for a message with at most so many list entries and tagged fields in all.
 * RK_MESSAGE_TOO_LARGE: it has more; reading stops as soon as that is known. An entry counts once more for
 * every 256 bytes of the longest string before its list, such as a topic name, because handlers repeat their work on
 * that string for each entry. */
rk_must_use enum rk_err kp_read_limited(const struct kp_desc *, int16_t version, const void *p, size_t len,
    struct rk_arena *, void *out, size_t *used, int64_t entries);

/* The entries of one list of a response, already encoded. The list is an untagged field of the response itself. */
struct kp_encoded {
	const struct kp_field *list;
	int32_t count;
	struct rk_out out;
};
/* Appends the entries that the list has in msg. */
void kp_write_entries(const struct kp_desc *, int16_t version, const void *msg, struct kp_encoded *);
/* As kp_write_answer, with the encoded entries in place of those in msg. They move to out, which has the same arena. */
void kp_write_answer_with(const struct kp_desc *, int16_t version, const void *msg, struct kp_encoded *,
    struct rk_out *out);
#endif
