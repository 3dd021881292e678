/* quota.h - how a request meets its caller's quotas: who counts, where an answer says for how long to be silent.
 * src/node/request/throttle.c counts and acts; here is what handlers need of it, and what the schemas' tables know. */
#ifndef API_QUOTA_H
#define API_QUOTA_H
#include "src/access/quota/quota.h"
#include "src/api/api.h"

/* The caller, as quotas know it: the principal's name without its type, and the request's client id. */
struct quota_who api_quota_who(const struct api_call *);

/* How many of the bytes that a consumer's fetch wants it may have at once: what its quota's windows still let through,
 * for a bigger answer would be refused each time. */
int32_t api_fetch_most(const struct api_call *, int32_t wanted);
/* A consumer's fetch is about to be answered with so many bytes. false: its caller is over a quota: it gets an answer
 * without records, and its session stays as it was. */
bool api_fetch_fits(struct api_call *, uint64_t bytes);

/* What the caller had of a topic, and how long it is to be silent for it; bytes 0: for what it had before. */
int64_t api_topic_use(struct api_call *, enum quota_kind, struct rk_str topic, uint64_t bytes);
int64_t api_topics_produced(struct api_call *); /* the same, of what a Produce appended */

/* Puts ms into the answer's throttle_time_ms where it has one. */
void api_throttle_say(struct api_call *, int32_t ms);
/* Where that stands in an answer's bytes, correlation id and all; NULL: it has none, or neither as its first
 * field nor as its last (held of all that are sent on to the controller by a test). */
uint8_t *api_throttle_in(int16_t key, int16_t version, uint8_t *answer, size_t len);
#endif
