/* buffer.c - see buffer.h. */
#include "base/direct/buffer.h"
#include "base/mem.h"
#include "base/direct/tail.h"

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

struct rk_buffer *
rk_buffer_new(struct rk_env *e, uint32_t size)
{
	struct rk_buffer *b = rk_mem_try(sizeof *b + size);

	if (b == NULL)
		return NULL;
	*b = (struct rk_buffer){ .env = e, .bytes = (uint8_t *)(b + 1), .size = size, .refs = 1 };
	rk_budget_add(&e->budget, size);
	return b;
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
	b->env->buffered_bytes -= b->buffered ? b->size : 0;
	b->buffered = false;
	if (b->borrowed)
		return;
	rk_budget_add(&b->env->budget, -(int64_t)b->size);
	if (b->bytes != (uint8_t *)(b + 1))
		rk_frame_free(b->env, b->bytes, b->size);
	rk_mem_put(b);
}

struct rk_buffer *
rk_frame_share(struct rk_env *e, struct rk_frame *f)
{
	if (f->shared == NULL) {
		f->shared = rk_mem_grow(NULL, sizeof *f->shared + 1); /* so that no frame begins where it ends */
		*f->shared = (struct rk_buffer){ .env = e, .bytes = f->bytes, .size = f->len, .borrowed = true };
	}
	f->shared->refs++;
	return f->shared;
}

void *
rk_frame_release(struct rk_frame *f)
{
	struct rk_frame was = *f;

	*f = (struct rk_frame){ 0 };
	if (was.shared == NULL || was.shared->refs == 0) {
		rk_mem_put(was.shared);
		return was.bytes;
	}
	was.shared->borrowed = false;
	rk_budget_add(&was.shared->env->budget, was.len);
	return NULL;
}

void
rk_frame_free(struct rk_env *e, void *bytes, uint32_t len)
{
	if (bytes != NULL && e->world->frame_free != NULL)
		e->world->frame_free(e, bytes, len);
	else
		rk_mem_put(bytes);
}
