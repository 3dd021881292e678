/* memory.c - allocates memory that lasts as long as a round. */
#include "base/mem.h"
#include "src/mirror/sync/round.h"

void *
mirror_sync_alloc(struct sync_round *r, size_t bytes)
{
	void *p = rk_arena_get(&r->arena, 1, bytes);

	if (p != NULL)
		return p;
	struct rk_list *spill = rk_mem_get(sizeof *spill + bytes);
	rk_list_add(&r->spills, spill);
	return spill + 1;
}

/* The capacity is the next power of two. */
void *
mirror_sync_grow(struct sync_round *r, void *at, int32_t len, size_t each)
{
	rk_assert(len >= 0);
	if ((len & (len - 1)) != 0)
		return at;
	void *larger = mirror_sync_alloc(r, (size_t)rk_max(2 * (int64_t)len, 1) * each);
	return len == 0 ? larger : memcpy(larger, at, (size_t)len * each);
}

struct rk_str
mirror_sync_copy(struct sync_round *r, struct rk_str s)
{
	if (s.len <= 0)
		return s.len < 0 ? RK_STR_NULL : rk_lit("");
	return (struct rk_str){ memcpy(mirror_sync_alloc(r, (size_t)s.len + 1), s.at, (size_t)s.len), s.len };
}

struct rk_str
mirror_sync_print(struct sync_round *r, const char *format, ...)
{
	char text[1024];
	va_list args;

	va_start(args, format);
	vsnprintf(text, sizeof text, format, args);
	va_end(args);
	return mirror_sync_copy(r, rk_str_of(text));
}
