/* out.c - the pieces of an answer. */
#include "base/out.h"
#include "base/direct/buffer.h"
#include "base/direct/tail.h"

enum { CHUNK = 512, SCRATCH = 64, LINE = 1024 };

void
rk_out_init(struct rk_out *o, struct rk_arena *a)
{
	*o = (struct rk_out){ .arena = a };
}

static struct rk_piece *
next(struct rk_out *o, uint32_t len)
{
	rk_assert(len > 0);
	if (o->count == o->cap && !o->over) {
		uint32_t cap = o->cap == 0 ? 4 : o->cap * 2;
		struct rk_piece *p = rk_arena_raw(o->arena, cap * sizeof *p);
		if (p == NULL) {
			o->over = true;
		} else {
			if (o->count > 0)
				memcpy(p, o->piece, o->count * sizeof *p);
			o->piece = p;
			o->cap = cap;
		}
	}
	if (o->over)
		return NULL;
	struct rk_piece *p = &o->piece[o->count++];
	p->len = len;
	o->bytes += len;
	return p;
}

uint8_t *
rk_out_room(struct rk_out *o, uint32_t n)
{
	static uint8_t scratch[SCRATCH];

	rk_assert(n > 0);
	if (!o->over && (size_t)(o->end - o->at) >= n && o->count > 0) {
		struct rk_piece *p = &o->piece[o->count - 1];
		if (p->kind == RK_MEM && p->u.mem + p->len == o->at) {
			p->len += n;
			o->bytes += n;
			o->at += n;
			return o->at - n;
		}
	}
	if (!o->over && (size_t)(o->end - o->at) < n) {
		uint32_t size = o->bytes < CHUNK ? CHUNK : o->bytes < 65536 ? (uint32_t)o->bytes : 65536;
		size = size < n ? n : size;
		o->at = rk_arena_raw(o->arena, size);
		o->end = o->at == NULL ? NULL : o->at + size;
		o->over = o->at == NULL;
	}
	struct rk_piece *p = next(o, n);
	if (p == NULL)
		return n <= SCRATCH ? scratch : NULL;
	p->kind = RK_MEM;
	p->u.mem = o->at;
	o->at += n;
	return o->at - n;
}

void
rk_out_put(struct rk_out *o, const void *mem, uint32_t len)
{
	if (len == 0)
		return;
	uint8_t *to = rk_out_room(o, len);
	if (to != NULL && !o->over)
		memcpy(to, mem, len);
}

void
rk_out_print(struct rk_out *o, const char *fmt, ...)
{
	char text[LINE];
	va_list ap;

	va_start(ap, fmt);
	int len = vsnprintf(text, sizeof text, fmt, ap);
	va_end(ap);
	rk_assert(len >= 0 && len < LINE);
	rk_out_put(o, text, (uint32_t)len);
}

void
rk_out_mem(struct rk_out *o, const void *mem, uint32_t len)
{
	struct rk_piece *p = len == 0 ? NULL : next(o, len);
	if (p != NULL) {
		p->kind = RK_MEM;
		p->u.mem = mem;
	}
}

void
rk_piece_drop(const struct rk_piece *p)
{
	if (p->kind == RK_FILE)
		rk_file_drop(p->u.in.file);
	else if (p->kind == RK_BUFFER)
		rk_buffer_drop(p->u.held.buffer);
}

static void
move_piece(struct rk_out *to, const struct rk_piece *from)
{
	struct rk_piece *p = next(to, from->len);

	if (p != NULL)
		*p = *from;
	else
		rk_piece_drop(from);
}

static bool
continues(const struct rk_piece *last, const struct rk_piece *p)
{
	if (last->kind != p->kind || last->len > INT32_MAX - p->len)
		return false;
	if (p->kind == RK_FILE)
		return last->u.in.file == p->u.in.file && last->u.in.pos + last->len == p->u.in.pos;
	return last->u.held.buffer == p->u.held.buffer && last->u.held.at + last->len == p->u.held.at;
}

/* As move_piece, for a file or buffer piece, which is merged with the last piece if it continues that. */
static void
add_range(struct rk_out *o, const struct rk_piece *p)
{
	if (o->count == 0 || !continues(&o->piece[o->count - 1], p)) {
		move_piece(o, p);
		return;
	}
	o->piece[o->count - 1].len += p->len;
	o->bytes += p->len;
	rk_piece_drop(p);
}

void
rk_out_file(struct rk_out *o, struct rk_file *file, uint64_t pos, uint32_t len)
{
	uint64_t end = pos + len, buffered = end;

	if (file->tail != NULL)
		buffered = (uint64_t)rk_max((int64_t)pos, rk_min((int64_t)end, (int64_t)rk_tail_start(file->tail)));
	if (buffered > pos) {
		rk_file_hold(file);
		add_range(o, &(struct rk_piece){ .kind = RK_FILE, .len = (uint32_t)(buffered - pos), .u.in = { file, pos } });
	}
	for (struct rk_piece held; buffered < end; buffered += held.len) {
		rk_tail_piece(file->tail, buffered, (uint32_t)(end - buffered), &held);
		add_range(o, &held);
	}
}

void
rk_out_buffer(struct rk_out *o, struct rk_buffer *b, uint32_t pos, uint32_t len)
{
	rk_assert((uint64_t)pos + len <= b->size);
	rk_buffer_hold(b);
	add_range(o, &(struct rk_piece){ .kind = RK_BUFFER, .len = len, .u.held = { b->bytes + pos, b } });
}

void
rk_out_join(struct rk_out *to, struct rk_out *from)
{
	rk_assert(to->arena == from->arena);
	for (uint32_t i = 0; i < from->count; i++)
		move_piece(to, &from->piece[i]);
	to->over |= from->over;
	rk_out_init(from, from->arena);
}

struct rk_str
rk_out_flat(const struct rk_out *o, struct rk_arena *a)
{
	char *to = o->over || o->bytes > INT32_MAX ? NULL : rk_arena_raw(a, o->bytes + 1);
	size_t at = 0;

	if (to == NULL)
		return RK_STR_NULL;
	for (uint32_t i = 0; i < o->count; at += o->piece[i].len, i++) {
		rk_assert(o->piece[i].kind != RK_FILE);
		memcpy(to + at, o->piece[i].u.mem, o->piece[i].len);
	}
	to[at] = '\0';
	return (struct rk_str){ to, (int32_t)at };
}

void
rk_out_drop(struct rk_out *o)
{
	for (uint32_t i = 0; i < o->count; i++)
		rk_piece_drop(&o->piece[i]);
	rk_out_init(o, o->arena);
}
