/* feature_list.h - the finalized features of the metadata image, and those that a node supports. */
#ifndef META_FEATURE_LIST_H
#define META_FEATURE_LIST_H
#include "src/meta/meta.h"

/* Returns false to end the walk. The name is valid only during the call. */
typedef bool meta_feature_visitor(void *arg, struct rk_str name, int16_t level);
/* Visits the features in ascending order of their names. */
void meta_features_each(const struct meta_view *, meta_feature_visitor *, void *arg);

struct meta_support {
	bool named; /* otherwise both versions are 0 */
	int16_t min, max;
};
/* Registration requests and their records have four distinct types with the same fields. */
#define META_SUPPORT(registration, feature) __extension__ ({                                                          \
	struct meta_support found_ = { 0 };                                                                           \
	for (int32_t i_ = 0; i_ < (registration)->features.len && !found_.named; i_++) {                              \
		__auto_type f_ = &(registration)->features.at[i_];                                                    \
		if (rk_str_eq(f_->name, feature))                                                                     \
			found_ = (struct meta_support){ true, f_->min_supported_version, f_->max_supported_version }; \
	}                                                                                                             \
	found_;                                                                                                       \
})
#endif
