/* produce.h - converts a message from JSON to a Produce request. It keeps no state and does no I/O. */
#ifndef PAGE_PRODUCE_H
#define PAGE_PRODUCE_H
#include "base/formats/json.h"

enum { PAGE_PRODUCE_HEADERS = 64, PAGE_PRODUCE_TIMEOUT_MS = 5000 };

struct kp_produce_req;

/* Reads {"topic", "partition", "key", "value", "headers": [{"key", "value"}]}; a missing key or value is null. The
 * request refers to the tree and the arena. Returns NULL, or a literal that says what is invalid. */
const char *page_produce_request(const struct rk_json *, int64_t wall_ms, struct rk_arena *, struct kp_produce_req *);
#endif
