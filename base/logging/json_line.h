/* json_line.h - a log line as one JSON object. */
#ifndef RK_JSON_LINE_H
#define RK_JSON_LINE_H
#include "base/logging/logger.h"

enum { RK_JSON_LINE_MAX = 16 << 10, RK_JSON_FIELD_MAX = 1024 };

/* Writes the object and a line feed, without a terminating zero, and returns the length. The result is valid JSON and
 * valid UTF-8 for any input: an invalid byte becomes U+FFFD, a field's text is cut after RK_JSON_FIELD_MAX bytes of
 * output, and fields that do not fit are omitted. A negative node ID is omitted too. */
size_t rk_log_json(char to[RK_JSON_LINE_MAX], const struct rk_log_line *, const char *timestamp, int32_t node_id);
#endif
