/* limits.h - how many list entries one request may have, so that it cannot block the event loop for long.
 * protocol/large.h says how entries are counted. */
#ifndef API_LIMITS_H
#define API_LIMITS_H
#include "src/api/api.h"

struct tenant;

/* The present limit, for a member of the tenant or, with NULL, for anybody else. Most limits grow with the number of
 * topics and partitions: those of the tenant and those that the member (may be NULL) may describe, or else all. */
uint32_t api_entries_max(const struct api_shared *, const struct tenant *, struct access_who *member, int16_t key);
/* The two requests that alter configs also have a limit on their resources, which cost far more than their configs.
 * INT32_MAX for other requests. */
uint32_t api_resources_max(const struct api_shared *, const struct tenant *, struct access_who *member, int16_t key);
/* The caller's limits in words: "25000 list entries". */
enum { API_LIMITS_TEXT = 160 };
const char *api_limits_text(const struct api_call *, char to[API_LIMITS_TEXT]);
/* Decodes the body into call->req, with kp_read's errors. A request above its limit is treated in one of two ways.
 * If its response can say so, the result is RK_OK with call->too_long set, and api_refuse_too_long makes the response.
 * Otherwise the result is RK_MESSAGE_TOO_LARGE. */
rk_must_use enum rk_err api_read_request(struct api_call *, const void *body, size_t len);
void api_refuse_too_long(struct api_call *);
#endif
