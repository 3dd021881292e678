/* request_help.h - generates a request of any API from its schema, for the simulated node of tests/sim/world/one.h.
 *
 * Every list of structs or partitions has one element. The topic is "t", the group "g" and the transactional ID "x". */
#ifndef REQUEST_HELP_H
#define REQUEST_HELP_H
#include "base/str.h"

extern struct rk_uuid request_topic_id; /* of "t"; set by the test */

void *request_make(int16_t key, int16_t version); /* in one_arena() */
#endif
