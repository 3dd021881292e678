/* quota_topics.h - how much of one topic a user or a client may have, beside what quota.h says of the whole broker.
 *
 * Of a topic's limits the nearest to the caller counts, in the order of quota.h; then the topic's own, which everybody
 * shares; then, in the same order, those of all topics: under them each topic has budgets of its own. */
#ifndef ACCESS_QUOTA_TOPICS_H
#define ACCESS_QUOTA_TOPICS_H
#include "src/access/quota/quota.h"

struct quota_topics;
struct quota_topics *access_topics_new(uint32_t windows, int64_t window_ms); /* NULL: no memory */
void access_topics_free(struct quota_topics *);                             /* NULL is harmless */
void access_topics_clear(struct quota_topics *);                            /* forgets every limit, and no budget */
void access_topics_forget(struct quota_topics *, int64_t now_ms);           /* as access_quota_forget */
uint32_t access_topics_budgets(const struct quota_topics *);
/* Sets a limit, of one topic or of all (QUOTA_DEFAULT), whoever it is or not; below 0: there is none any more. */
rk_must_use enum rk_err access_topics_set(struct quota_topics *, enum quota_kind, struct quota_part topic,
    struct quota_part user, struct quota_part client, double limit);
/* There is a limit of the kind for some topic: else there is nothing to measure. */
bool access_topics_any(const struct quota_topics *, enum quota_kind);
/* Counts what they had of the topic, and says how long they are to be silent. Nothing may be had: it says how long they
 * still are. */
int64_t access_topics_use(struct quota_topics *, enum quota_kind, struct rk_str topic, struct quota_who, double amount,
    int64_t now_ms);
#endif
