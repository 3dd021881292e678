/* share.c - asks and posts go to the world that src/node has lent. */
#include "src/coord/share/share.h"
#include "src/coord/inside.h"

void
coord_share_world(struct core *c, const struct coord_share_world *w)
{
	rk_assert(w == NULL || (w->ask != NULL && w->unask != NULL));
	rk_assert(w == NULL || (w->post != NULL && w->unpost != NULL));
	coord_all(c)->share = w;
}

void
coord_share_ask(struct coord_all *all, struct coord_share_ask *a)
{
	rk_assert(a->done != NULL && a->carried == NULL);
	rk_assert(a->what != COORD_SHARE_WRITE || a->state.count == 0 || a->state.runs != NULL);
	if (all->share != NULL)
		all->share->ask(all->share->arg, a);
}

void
coord_share_forget(struct coord_all *all, struct coord_share_ask *a)
{
	if (all->share != NULL && a->carried != NULL)
		all->share->unask(all->share->arg, a);
	rk_assert(a->carried == NULL);
}

void
coord_share_post(struct coord_all *all, struct coord_share_post *p)
{
	rk_assert(p->done != NULL && p->carried == NULL);
	rk_assert(p->spread >= 0 && p->batch.len >= KP_BATCH_HEAD);
	if (all->share != NULL)
		all->share->post(all->share->arg, p);
}

void
coord_share_unpost(struct coord_all *all, struct coord_share_post *p)
{
	if (all->share != NULL && p->carried != NULL)
		all->share->unpost(all->share->arg, p);
	rk_assert(p->carried == NULL);
}
