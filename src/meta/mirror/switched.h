/* switched.h - the note that a topic has failed back or undone its stop, and may have offsets from before that. */
#ifndef META_MIRROR_SWITCHED_H
#define META_MIRROR_SWITCHED_H
#include "base/str.h"

struct meta_view;

/* A leader epoch that identifies the switch; 0: there is no such note. */
int32_t meta_mirror_switch_epoch(const struct meta_view *, struct rk_str mirror, struct rk_uuid topic);

/* KP_UPDATE_REVIEWED replaces that note with a list of the groups that still have such offsets. Each entry is a
 * positive digest of a group and its offsets. With a boundary_epoch of 0, it removes the list that begins with the
 * request's first entry. With -1, it replaces a list that has all of these entries, or META_MIRROR_ANY_GROUP. */
enum { META_MIRROR_STALE_GROUPS_MAX = 1000 };
enum { META_MIRROR_ANY_GROUP = 1 }; /* the lowest digest; any group may have copies from before the fail-back */
#define META_MIRROR_STALE_DIGEST_MAX (INT64_C(1) << 48)
/* 0: the list has ended. */
int64_t meta_mirror_stale_group(const struct meta_view *, struct rk_str mirror, struct rk_uuid topic, int32_t index);
/* The fail_back_epoch, which outlasts a stop here until a review finds no such group; 0: none. */
int32_t meta_mirror_stale_fail_back(const struct meta_view *, struct rk_str mirror, struct rk_uuid topic);
#endif
