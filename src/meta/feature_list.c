/* feature_list.c - see feature_list.h. */
#include "src/meta/feature_list.h"
#include "src/meta/image.h"

void
meta_features_each(const struct meta_view *v, meta_feature_visitor *visit, void *arg)
{
	struct st_cursor c;
	bool found = st_cursor_begin(&c, v->txn, META_FEATURE, rk_lit(""), RK_STR_NULL);

	while (found && visit(arg, c.key, (int16_t)rk_get16(c.value.at)))
		found = st_cursor_next(&c);
	st_cursor_end(&c);
}
