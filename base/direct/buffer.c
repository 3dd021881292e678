/* buffer.c - see buffer.h. */
#include "base/direct/buffer.h"
#include "base/mem.h"
#include "base/direct/tail.h"

struct rk_slab {
	struct rk_list in_pool;
	struct rk_buffers *pool;
	struct rk_io_memory memory;
	uint32_t used; /* buffers */
	bool idle;     /* unused since the last rk_buffers_shrink */
	struct rk_buffer buffer[];
};

struct single { /* a buffer outside any pool */
	struct rk_buffer buffer;
	struct rk_env *env;
	uint32_t size;
	uint8_t bytes[];
};

struct rk_io_memory
rk_io_memory_new(struct rk_env *e, uint32_t bytes)
{
	const struct rk_direct *direct = e->world->direct;

	if (bytes == RK_HUGE_PAGE && direct != NULL && direct->page_new != NULL)
		return (struct rk_io_memory){ .bytes = direct->page_new() };
	uint8_t *heap = rk_mem_try((size_t)bytes + RK_BLOCK);
	return (struct rk_io_memory){ .bytes = heap == NULL ? NULL : heap + -(uintptr_t)heap % RK_BLOCK, .heap = heap };
}

void
rk_io_memory_free(struct rk_env *e, struct rk_io_memory m)
{
	if (m.heap == NULL && m.bytes != NULL)
		e->world->direct->page_free(m.bytes);
	rk_mem_put(m.heap);
}

static bool
add_slab(struct rk_buffers *p)
{
	uint32_t count = p->slab_bytes / p->size;

	if (p->allocated + count > p->capacity)
		return false;
	struct rk_io_memory memory = rk_io_memory_new(p->env, p->slab_bytes);
	if (memory.bytes == NULL)
		return false;
	struct rk_slab *s = rk_mem_get(sizeof *s + count * sizeof s->buffer[0]);
	s->pool = p;
	s->memory = memory;
	rk_list_add(&p->slabs, &s->in_pool);
	for (uint32_t i = count; i-- > 0;) {
		s->buffer[i] = (struct rk_buffer){ .slab = s, .bytes = memory.bytes + (size_t)i * p->size };
		rk_list_add(&p->spare, &s->buffer[i].in_spare);
	}
	p->allocated += count;
	rk_budget_add(&p->env->budget, p->slab_bytes);
	return true;
}

static void
free_slab(struct rk_slab *s)
{
	struct rk_buffers *p = s->pool;
	uint32_t count = p->slab_bytes / p->size;

	rk_assert(s->used == 0 && p->allocated >= count);
	for (uint32_t i = 0; i < count; i++)
		rk_list_del(&s->buffer[i].in_spare);
	rk_list_del(&s->in_pool);
	p->allocated -= count;
	rk_budget_add(&p->env->budget, -(int64_t)p->slab_bytes);
	rk_io_memory_free(p->env, s->memory);
	rk_mem_put(s);
}

struct rk_buffers *
rk_buffers_new(struct rk_env *e, uint32_t capacity, uint32_t size, uint32_t slab_bytes)
{
	struct rk_buffers *p = rk_new(struct rk_buffers);

	rk_assert(size > 0 && slab_bytes % size == 0);
	*p = (struct rk_buffers){ .env = e, .capacity = capacity, .size = size, .slab_bytes = slab_bytes };
	rk_list_init(&p->slabs);
	rk_list_init(&p->spare);
	return p;
}

void
rk_buffers_free(struct rk_buffers *p)
{
	p->closed = true;
	if (p->used > 0)
		return;
	rk_list_each_safe(&p->slabs, m, next)
		free_slab(rk_of(m, struct rk_slab, in_pool));
	rk_mem_put(p);
}

void
rk_buffers_shrink(struct rk_buffers *p)
{
	rk_list_each_safe(&p->slabs, m, next) {
		struct rk_slab *s = rk_of(m, struct rk_slab, in_pool);
		if (s->idle)
			free_slab(s);
		else
			s->idle = s->used == 0;
	}
}

struct rk_buffer *
rk_buffer_take(struct rk_buffers *p)
{
	rk_assert(!p->closed);
	if (rk_list_empty(&p->spare) && !add_slab(p))
		return NULL;
	struct rk_buffer *b = rk_of(p->spare.prev, struct rk_buffer, in_spare);
	rk_list_del(&b->in_spare);
	b->refs = 1;
	b->slab->used++;
	b->slab->idle = false;
	p->used++;
	return b;
}

struct rk_buffer *
rk_buffer_new(struct rk_env *e, uint32_t size)
{
	struct single *s = rk_mem_try(sizeof *s + size);

	if (s == NULL)
		return NULL;
	s->buffer = (struct rk_buffer){ .bytes = s->bytes, .refs = 1 };
	s->env = e;
	s->size = size;
	rk_budget_add(&e->budget, size);
	return &s->buffer;
}

uint32_t
rk_buffer_own_bytes(const struct rk_buffer *b)
{
	return b->slab == NULL ? ((const struct single *)b)->size : 0;
}

void
rk_buffer_hold(struct rk_buffer *b)
{
	rk_assert(b->refs > 0);
	b->refs++;
}

void
rk_buffer_drop(struct rk_buffer *b)
{
	rk_assert(b->refs > 0);
	if (--b->refs > 0)
		return;
	if (b->slab == NULL) {
		struct single *s = rk_of(b, struct single, buffer);
		rk_budget_add(&s->env->budget, -(int64_t)s->size);
		rk_mem_put(s);
		return;
	}
	struct rk_buffers *p = b->slab->pool;
	rk_assert(b->slab->used > 0);
	rk_list_add(&p->spare, &b->in_spare);
	b->slab->used--;
	p->used--;
	if (p->closed)
		rk_buffers_free(p);
}
