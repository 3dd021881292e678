/* exists.c - checks that a segment's three objects are in the store, by reading one byte of each. */
#include "storage/remote/op.h"

struct check {
	struct st_remote_op op;
	int left;
	char byte;
};

static void
check_next(struct st_remote_op *op)
{
	struct check *c = rk_of(op, struct check, op);
	int last = op->segment->bytes == 0 ? ST_OBJECT_INDEXES : ST_OBJECT_LOG;

	st_op_select(op, (enum st_remote_object)--c->left);
	st_op_request(op, &(struct rk_object_request){ .verb = RK_OBJECT_GET, .data = &c->byte, .len = 1 },
	    c->left > last ? check_next : NULL);
}

struct st_remote_op *
st_remote_exists(struct st_remote *r, const struct st_remote_segment *s, st_remote_done *done, void *arg)
{
	struct check *c = st_op_new(r, sizeof *c, s, done, arg);

	c->left = ST_OBJECTS;
	check_next(&c->op);
	return &c->op;
}
