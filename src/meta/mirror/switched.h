/* switched.h - the note that a topic has failed back or undone its stop, and may have offsets from before that. */
#ifndef META_MIRROR_SWITCHED_H
#define META_MIRROR_SWITCHED_H
#include "base/str.h"

struct meta_view;

/* A leader epoch that identifies the switch; 0: there is no such note. */
int32_t meta_mirror_switch_epoch(const struct meta_view *, struct rk_str mirror, struct rk_uuid topic);
#endif
