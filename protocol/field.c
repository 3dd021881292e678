/* field.c - see field.h. */
#include "protocol/field.h"

int64_t
kp_field_number(const struct kp_field *f, const void *value)
{
	switch (f->type) {
	case KP_T_BOOL:
		return *(const bool *)value;
	case KP_T_INT8:
		return *(const int8_t *)value;
	case KP_T_INT16:
		return *(const int16_t *)value;
	case KP_T_UINT16:
		return *(const uint16_t *)value;
	case KP_T_INT32:
		return *(const int32_t *)value;
	case KP_T_UINT32:
		return *(const uint32_t *)value;
	default:
		rk_assert(f->type == KP_T_INT64);
		return *(const int64_t *)value;
	}
}
