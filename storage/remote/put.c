/* put.c - a PUT that succeeds only with proof that the store has exactly the bytes that were sent.
 *
 * Some stores ignore the checksum of a request, so the object is read back. Only if the store has confirmed the
 * checksum (base/objects.h) is it enough to read the last byte, which shows the size. */
#include "storage/remote/op.h"

enum { PIECE_BYTES = 4 << 20 };
_Static_assert((int)PIECE_BYTES < (int)ST_OP_BUFFER, "the last piece is requested with one byte more");

static void read_piece(struct st_remote_op *);

static void
compare_job(struct st_remote_op *op)
{
	struct st_put *p = &op->put;
	const struct rk_object_request *q = &op->request;

	p->read_crc = rk_crc32c(p->read_crc, q->data, q->count);
	p->version = q->pos == p->first_pos || q->version == p->version ? q->version : 0;
	p->pos += q->count;
	if (p->pos > p->len || (p->pos < p->len && q->count < q->len))
		st_op_fail(op, RK_OBJECT_CORRUPT, "the store accepted %u bytes, but returns %s", p->len,
		    p->pos > p->len ? "more" : "fewer");
	else if (p->pos == p->len && p->first_pos == 0 && p->read_crc != p->crc)
		st_op_fail(op, RK_OBJECT_CORRUPT, "the store accepted the object, but returns other bytes; check the store and the "
		    "network");
}

static void
got_piece(struct st_remote_op *op)
{
	struct st_put *p = &op->put;

	st_op_work(op, compare_job, op->request.len > p->len - p->pos ? p->next : read_piece);
}

static void
read_piece(struct st_remote_op *op)
{
	uint32_t left = op->put.len - op->put.pos, len = left > PIECE_BYTES ? PIECE_BYTES : left + 1;

	st_op_request(op, &(struct rk_object_request){ .verb = RK_OBJECT_GET, .pos = op->put.pos, .len = len,
		.part_bytes = op->segment != NULL ? PIECE_BYTES : 0,
		.data = op->buffer != NULL ? op->buffer : rk_arena_raw(&op->arena, len) }, got_piece);
}

static void
on_stored(struct st_remote_op *op)
{
	op->put.pos = op->put.first_pos = op->request.confirmed && op->put.len > 0 ? op->put.len - 1 : 0;
	read_piece(op);
}

void
st_op_put(struct st_remote_op *op, const struct rk_object_request *q, st_op_step *next)
{
	rk_assert(q->verb == RK_OBJECT_PUT);
	op->put = (struct st_put){ .len = q->len, .crc = q->crc32c, .next = next };
	st_op_request(op, q, on_stored);
}

struct st_remote_op *
st_remote_put_verified(struct st_remote *r, const char *name, struct rk_str bytes, st_remote_done *done, void *arg)
{
	struct st_remote_op *op = st_op_new(r, sizeof *op, NULL, done, arg);

	rk_assert(bytes.len >= 0);
	snprintf(op->key, sizeof op->key, "%s%s", r->options.prefix, name);
	st_op_put(op, &(struct rk_object_request){ .verb = RK_OBJECT_PUT, .len = (uint32_t)bytes.len,
		.data = (void *)(uintptr_t)rk_arena_str(&op->arena, bytes).at,
		.crc32c = rk_crc32c(0, bytes.at, (size_t)bytes.len) }, NULL);
	return op;
}
