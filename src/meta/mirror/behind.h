/* behind.h - the note from which a mirror topic's new leader learns how long it has been behind. */
#ifndef META_MIRROR_BEHIND_H
#define META_MIRROR_BEHIND_H
#include "src/meta/mirror.h"

struct meta_plan;

enum { META_MIRROR_WHOLE_TOPIC = -1 }; /* as a partition: all that have no note of their own */
enum { META_MIRROR_BEHIND_PRECISION_MS = 2000 }; /* by which a note's date may be too late */

/* A note has the date up to which the source's records were copied. The operation that begins the copying writes the
 * first one, so only a topic of an earlier release has none, which is 0. A stop keeps the note, for an undo or a
 * fail-back. */
int64_t meta_mirror_behind_note(const struct meta_view *, const struct meta_mirror_topic *, int32_t partition);
/* The partition's note, or else the topic's. */
int64_t meta_mirror_behind_since_ms(const struct meta_view *, const struct meta_mirror_topic *, int32_t partition);
void meta_mirror_plan_behind_since(struct meta_plan *, const struct meta_mirror_topic *, int32_t partition,
    int64_t date_ms);
void meta_mirror_plan_drop_behind(struct meta_plan *, const struct meta_mirror_topic *);
#endif
