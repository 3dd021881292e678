/* waste.c - the memory of long requests: a worker gives it back, for the kernel takes a tenth of a millisecond for each
 * megabyte. */
#include "base/mem.h"
#include "src/node/inside.h"
#include "src/node/request/request.h"

enum { LONG_BYTES = 1 << 20 };

struct waste {
	struct rk_list link; /* in node.wastes */
	void *frame;         /* NULL: it is gone */
	struct rk_budget *budget;
	uint32_t len;        /* charged until then */
};

static void
give_back(void *arg)
{
	struct waste *x = arg;

	rk_mem_put(x->frame);
	x->frame = NULL;
}

static void
given_back(void *arg, enum rk_err err)
{
	struct waste *x = arg;

	(void)err;
	rk_budget_add(x->budget, -(int64_t)x->len);
	rk_list_del(&x->link);
	rk_mem_put(x);
}

void
node_waste(struct node *n, void *frame, uint32_t len)
{
	if (len < LONG_BYTES || frame == NULL || n->ended) {
		rk_budget_add(&n->env->budget, -(int64_t)len);
		rk_frame_free(n->env, frame, len);
		return;
	}
	struct waste *x = rk_new(struct waste);
	*x = (struct waste){ .frame = frame, .budget = &n->env->budget, .len = len };
	rk_list_init(&x->link);
	rk_list_add(&n->wastes, &x->link);
	rk_work(n->env, 0, give_back, given_back, x);
}

void
node_waste_free(struct node *n)
{
	rk_assert(n->ended);
	while (!rk_list_empty(&n->wastes)) { /* no worker runs any more */
		struct waste *x = rk_of(n->wastes.next, struct waste, link);
		give_back(x);
		given_back(x, RK_OK);
	}
}
