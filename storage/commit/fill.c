/* fill.c - see fill.h. */
#include "storage/commit/fill.h"
#include "base/mem.h"
#include "protocol/batch.h"

void
st_fill_init(struct st_fill *f)
{
	*f = (struct st_fill){ 0 };
	rk_arena_init(&f->arena, SIZE_MAX);
}

bool
st_fill_has_room(const struct st_fill *f, const struct rk_file *segment)
{
	return segment == NULL || segment->tail != NULL || segment->env->job_files == 0 || f->pins < segment->env->job_files;
}

bool
st_fill_add(struct st_fill *f, struct st_fill_copy c, uint32_t pos, uint32_t len)
{
	if (c.segment == NULL)
		return false;
	rk_out_init(&c.pieces, &f->arena);
	rk_out_file(&c.pieces, c.segment, pos, len);
	if (c.pieces.over || c.segment->env->world->file_pin(c.segment) != RK_OK) { /* rk_file_pin would end the tail */
		rk_out_drop(&c.pieces);
		return false;
	}
	rk_file_hold(c.segment);
	f->pins += c.segment->tail == NULL;
	*(struct st_fill_copy *)rk_mem_room((void **)&f->copy, f->count, &f->cap, sizeof c) = c;
	f->count++;
	return true;
}

/* No CRC covers a base offset. A lost page would lower it. */
static bool
is_intact(const struct st_fill_copy *c)
{
	int64_t next = c->from;

	for (const uint8_t *b = c->to, *end = b + c->pieces.bytes; b < end; b += kp_batch_bytes(b)) {
		if (kp_batch_check(b, (size_t)(end - b)) != RK_OK || kp_batch_base(b) < next)
			return false;
		next = kp_batch_last(b) + 1;
	}
	return next == c->end;
}

void
st_fill_run(struct st_fill_copy *c)
{
	bool (*has_name)(struct rk_file *) = c->segment->env->world->file_has_name;
	const struct rk_piece *p = c->pieces.piece;

	c->named = has_name != NULL && has_name(c->segment);
	for (uint8_t *to = c->to; p < c->pieces.piece + c->pieces.count; to += p->len, p++) {
		if (p->kind != RK_FILE)
			memcpy(to, p->u.mem, p->len);
		else if (rk_job_read(p->u.in.file, p->u.in.pos, to, p->len) != RK_OK)
			return;
	}
	c->filled = c->pieces.piece[0].kind != RK_FILE || is_intact(c);
}

void
st_fill_clear(struct st_fill *f)
{
	for (struct st_fill_copy *c = f->copy; f->count > 0; c++, f->count--) {
		rk_out_drop(&c->pieces);
		rk_file_unpin(c->segment);
		rk_file_drop(c->segment);
	}
	f->pins = 0;
	rk_arena_reset(&f->arena);
}

void
st_fill_free(struct st_fill *f)
{
	st_fill_clear(f);
	rk_arena_free(&f->arena);
	rk_mem_put(f->copy);
}
