/* feature_list.h - all finalized features of the metadata image, read in one pass. */
#ifndef META_FEATURE_LIST_H
#define META_FEATURE_LIST_H
#include "src/meta/meta.h"

/* Returns false to end the walk. The name is valid only during the call. */
typedef bool meta_feature_visitor(void *arg, struct rk_str name, int16_t level);
/* Visits the features in ascending order of their names. */
void meta_features_each(const struct meta_view *, meta_feature_visitor *, void *arg);
#endif
