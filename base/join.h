/* join.h - joins strings with a separator in linear time, for messages that list what a request named. */
#ifndef RK_JOIN_H
#define RK_JOIN_H
#include "base/out.h"

struct rk_join {
	struct rk_out out;
	const char *separator;
	uint32_t count;
};

static inline struct rk_join
rk_join_make(struct rk_arena *a, const char *separator)
{
	return (struct rk_join){ .out.arena = a, .separator = separator };
}

static inline void
rk_join_add(struct rk_join *j, struct rk_str item)
{
	if (j->count++ > 0)
		rk_out_put(&j->out, j->separator, (uint32_t)strlen(j->separator));
	rk_out_put(&j->out, item.at, item.len > 0 ? (uint32_t)item.len : 0);
}

/* The joined text, in the arena. Empty without items, and when the arena is over. */
static inline struct rk_str
rk_join_text(const struct rk_join *j)
{
	struct rk_str text = j->count == 0 ? RK_STR_NULL : rk_out_flat(&j->out, j->out.arena);

	return text.len < 0 ? rk_lit("") : text;
}
#endif
