/* field.h - reads a value by the description of its field. */
#ifndef KP_FIELD_H
#define KP_FIELD_H
#include "protocol/desc.h"

/* Of a boolean or an integer of any width. */
int64_t kp_field_number(const struct kp_field *, const void *value);
#endif
