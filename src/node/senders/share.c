/* share.c - share groups in the node: the coordinator, the queues, and the world that carries between them. */
#include "src/node/client/client.h"
#include "src/node/senders/senders.h"
#include "src/node/senders/share.h"
#include "base/mem.h"
#include "src/coord/share/queue.h"
#include "src/core/broker.h"

enum { LOOK_MS = 250, PAUSE_MIN_MS = 4, PAUSE_MAX_MS = 250 };

static bool
works(const struct node *n)
{
	return !n->stopping && !n->failed;
}

static void
carry(struct node_share *x)
{
	if (x == NULL || !x->woken)
		return;
	x->woken = false;
	rk_timer_stop(&x->node->timers, &x->turn);
	node_trips_turn(x);
	rk_list_each(&x->dests, m)
		node_letters_send(x, rk_of(m, struct node_share_dest, link));
}

/* Queues hear what was committed, and what they write then shares this round's sync. */
void
node_share_turn(struct node *n)
{
	if (n->shared.queues == NULL || !works(n))
		return;
	carry(n->share);
	coord_queues_turn(n->shared.queues);
	carry(n->share);
}

/* Only has a round begin: its end does the work. */
static void
turn(struct rk_timer *t, int64_t now_ms)
{
	(void)t, (void)now_ms;
}

static void
hang_up(struct node_link **wire)
{
	struct node_link *l = *wire;

	*wire = NULL;
	node_link_free(l);
}

/* A broker that is fenced leads nothing, and may never answer: what was sent to it is sent to its heirs. */
static void
look(struct rk_timer *t, int64_t now_ms)
{
	struct node_share *x = rk_of(t, struct node_share, look);

	if (!works(x->node))
		return;
	rk_list_each(&x->dests, m) {
		struct node_share_dest *d = rk_of(m, struct node_share_dest, link);
		const struct core_broker *b = core_broker(x->node->core, d->id);
		if (b == NULL || b->fenced) {
			hang_up(&d->state);
			hang_up(&d->dead);
		}
	}
	node_trips_expire(x, now_ms);
	if (x->trips.count > 0 || !rk_list_empty(&x->parcels))
		rk_timer_set(&x->node->timers, t, now_ms + LOOK_MS);
}

void
node_share_wake(struct node_share *x)
{
	struct node *n = x->node;

	x->woken = true;
	if (x->turn.place == 0)
		rk_timer_set(&n->timers, &x->turn, rk_now(n->env));
	if (x->look.place == 0)
		rk_timer_set(&n->timers, &x->look, rk_now(n->env) + LOOK_MS);
}

struct node_share_dest *
node_share_dest(struct node_share *x, int32_t id)
{
	rk_list_each(&x->dests, m)
		if (rk_of(m, struct node_share_dest, link)->id == id)
			return rk_of(m, struct node_share_dest, link);
	struct node_share_dest *d = rk_new(struct node_share_dest);
	d->id = id;
	rk_list_init(&d->unsent);
	rk_list_init(&d->sent);
	rk_list_add(&x->dests, &d->link);
	return d;
}

int32_t
node_share_leader(struct node *n, struct core_topic *t, int32_t partition)
{
	const struct core_partition *p = core_partition(t, partition);
	int32_t id;

	if (p != NULL && p->mine)
		return p->leader;
	return node_txn_leader(n, t->name, partition, &id) == RK_OK ? id : -1;
}

int64_t
node_share_again(struct node *n, int32_t *pause_ms)
{
	*pause_ms = rk_min(rk_max(2 * *pause_ms, PAUSE_MIN_MS), PAUSE_MAX_MS);
	return rk_now(n->env) + *pause_ms;
}

/* --- the world */
static struct node_share *
share_of(struct node *n)
{
	if (n->share != NULL)
		return n->share;
	struct node_share *x = n->share = rk_new(struct node_share);
	x->node = n;
	rk_list_init(&x->by_age);
	rk_list_init(&x->due);
	rk_list_init(&x->dests);
	rk_list_init(&x->parcels);
	x->turn = (struct rk_timer){ .at_ms = INT64_MAX, .fire = turn };
	x->look = (struct rk_timer){ .at_ms = INT64_MAX, .fire = look };
	return x;
}

static void
ask(void *node, struct coord_share_ask *a)
{
	node_trip_begin(share_of(node), a);
}

static void
unask(void *node, struct coord_share_ask *a)
{
	(void)node;
	node_trip_forget(a);
}

static void
post(void *node, struct coord_share_post *p)
{
	node_parcel_begin(share_of(node), p);
}

static void
unpost(void *node, struct coord_share_post *p)
{
	(void)node;
	node_parcel_forget(p);
}

bool
node_share_open(struct node *n)
{
	n->shared.shares = coord_new(n->core, coord_share_kind());
	n->share_world = (struct coord_share_world){ n, ask, unask, post, unpost };
	coord_share_world(n->core, &n->share_world);
	n->shared.queues = coord_queues_new(n->core);
	return true;
}

void
node_share_close(struct node *n)
{
	struct node_share *x;

	if (n->shared.shares == NULL)
		return;
	coord_queues_free(n->shared.queues);
	n->shared.queues = NULL;
	coord_share_world(n->core, NULL);
	if ((x = n->share) == NULL)
		return;
	node_parcels_free(x);
	while (!rk_list_empty(&x->dests)) {
		struct node_share_dest *d = rk_of(x->dests.next, struct node_share_dest, link);
		node_letters_free(d);
		hang_up(&d->state);
		hang_up(&d->dead);
		rk_list_del(&d->link);
		rk_mem_put(d);
	}
	node_trips_free(x);
	rk_timer_stop(&n->timers, &x->turn);
	rk_timer_stop(&n->timers, &x->look);
	rk_map_free(&x->unsent);
	rk_mem_put(x);
	n->share = NULL;
}
