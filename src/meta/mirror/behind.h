/* behind.h - the note that a compacted mirror topic lags, from which a new leader learns for how long. */
#ifndef META_MIRROR_BEHIND_H
#define META_MIRROR_BEHIND_H
#include "src/meta/mirror.h"

struct meta_plan;

/* The date up to which every partition has the source's records; 0: there is no such note. A stop keeps it, because
 * the stop may be undone. */
int64_t meta_mirror_behind_since_ms(const struct meta_view *, const struct meta_mirror_topic *);
void meta_mirror_plan_behind_since(struct meta_plan *, const struct meta_mirror_topic *, int64_t date_ms);
#endif
