/* hooks.c - a single node of the simulator's world, as the world calls it. */
#include "src/node/node.h"
#include "tests/sim/world/whole.h"
#include "tests/sim/world/world.h"

static void
h_opened(void *n, struct rk_conn *c, uint32_t listener)
{
	node_opened(n, c, listener);
}

void
sim_node_frame(void *n, struct rk_conn *c, void *frame, uint32_t len)
{
	uint8_t *bytes = frame;

	c->frame_verified = !c->ours && len % 2 == 0 && node_prescan(&bytes, len, true, &c->env->budget);
	node_frame(n, c, bytes, len);
	c->frame_verified = false;
}

static void
h_sent(void *n, struct rk_conn *c)
{
	node_sent(n, c);
}

static void
h_gone(void *n, struct rk_conn *c)
{
	node_gone(n, c);
}

static void
h_tick(void *n, int64_t now_ms)
{
	node_tick(n, now_ms);
}

static void
h_flush(void *n)
{
	node_flush(n);
}

const struct sim_hooks sim_node_hooks = { h_opened, sim_node_frame, h_sent, h_gone, h_tick, h_flush, NULL };
