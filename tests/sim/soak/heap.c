/* heap.c - records where and when each heap block was allocated. The linker puts it in front of base/mem.c. */
#include "tests/sim/soak/soak.h"

enum { BUCKETS = 65521, SITES_MAX = 1024 };

struct block {
	struct block *next;
	const void *at;
	struct soak_site site;
};

extern const char __executable_start[];
static struct block *buckets[BUCKETS];
static int period = -1;
static bool collecting;
static struct soak_site sites[SITES_MAX];
static uint32_t site_count;

void
soak_heap_period(int next)
{
	for (uint32_t i = 0; next < 0 && period >= 0 && i < BUCKETS; i++)
		for (struct block *b; (b = buckets[i]) != NULL; free(b))
			buckets[i] = b->next;
	period = next;
}

void
soak_heap_collect(void)
{
	collecting = true;
	site_count = 0;
}

const struct soak_site *
soak_heap_collected(uint32_t *count)
{
	collecting = false;
	*count = site_count;
	return sites;
}

static struct block *
unlink_block(const void *at)
{
	for (struct block **link = &buckets[(uintptr_t)at % BUCKETS], *b; (b = *link) != NULL; link = &b->next)
		if (b->at == at) {
			*link = b->next;
			return b;
		}
	return NULL;
}

/* An array that grows gets its new elements in this period. One that has shrunk has lost its newest ones. */
static void *
track(const void *old, void *at, uint32_t objects, const char *caller)
{
	if (period < 0 || at == NULL)
		return at;
	struct block *b = unlink_block(old), **bucket = &buckets[(uintptr_t)at % BUCKETS];
	int64_t left = objects;

	if (b == NULL) {
		b = calloc(1, sizeof *b);
		rk_assert(b != NULL);
		b->site.address = (uintptr_t)caller - 1 - (uintptr_t)__executable_start;
	}
	for (int i = 0; i < period; i++) {
		b->site.objects[i] = rk_min(b->site.objects[i], left);
		left -= b->site.objects[i];
	}
	b->site.objects[period] = left;
	b->at = at;
	b->next = *bucket;
	*bucket = b;
	return at;
}

static void
collect(const struct soak_site *block)
{
	struct soak_site *s = sites;

	while (s < sites + site_count && s->address != block->address)
		s++;
	rk_assert(s < sites + SITES_MAX);
	if (s == sites + site_count)
		sites[site_count++] = (struct soak_site){ .address = block->address };
	for (int i = 0; i < SOAK_PERIODS; i++)
		s->objects[i] += block->objects[i];
}

#define WRAPPED(name) __typeof__(name) __real_##name, __wrap_##name
WRAPPED(rk_mem_get);
WRAPPED(rk_mem_try);
WRAPPED(rk_mem_grow);
WRAPPED(rk_mem_try_grow);
WRAPPED(rk_mem_str);
WRAPPED(rk_mem_room);
WRAPPED(rk_mem_put);

void *
__wrap_rk_mem_get(size_t bytes)
{
	return track(NULL, __real_rk_mem_get(bytes), 1, __builtin_return_address(0));
}

void *
__wrap_rk_mem_try(size_t bytes)
{
	return track(NULL, __real_rk_mem_try(bytes), 1, __builtin_return_address(0));
}

void *
__wrap_rk_mem_grow(void *old, size_t bytes)
{
	return track(old, __real_rk_mem_grow(old, bytes), 1, __builtin_return_address(0));
}

void *
__wrap_rk_mem_try_grow(void *old, size_t bytes)
{
	return track(old, __real_rk_mem_try_grow(old, bytes), 1, __builtin_return_address(0));
}

char *
__wrap_rk_mem_str(const char *text, size_t len)
{
	return track(NULL, __real_rk_mem_str(text, len), 1, __builtin_return_address(0));
}

/* Only the used part of an array counts, so that its growth shows in every period. */
void *
__wrap_rk_mem_room(void **at, uint32_t count, uint32_t *cap, size_t each)
{
	void *old = *at, *element = __real_rk_mem_room(at, count, cap, each);

	track(old, *at, count + 1, __builtin_return_address(0));
	return element;
}

void
__wrap_rk_mem_put(void *at)
{
	struct block *b = period < 0 ? NULL : unlink_block(at);

	if (b != NULL && collecting)
		collect(&b->site);
	free(b);
	__real_rk_mem_put(at);
}
