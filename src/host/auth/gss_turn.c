/* gss_turn.c - logins by Kerberos for the loop: each step on a worker.
 *
 * Those of clients take a moment; ours may wait for a KDC that does not answer, so they have a lane of their own. Who
 * loses interest leaves what a worker has to the worker's end. */
#include "src/host/auth/gss.h"
#include "src/host/auth/remote.h"
#include "src/host/world.h"

enum { LANES = 2, FIRST_LANE = 0x47535300, OWN_LANE = FIRST_LANE + LANES, REMOTE_LANE };

struct rk_gss {
	struct host_task task;
	struct host_world *world;
	struct host_gss *steps;
	struct rk_gss_said said;
	struct rk_str heard; /* our copy */
	rk_gss_done *done;
	void *arg;
	bool busy; /* a worker has it */
	bool left; /* and nobody waits for it */
};

struct rk_gss *
host_gss_begin(struct rk_env *e, const struct rk_gss_rules *r, const char **why)
{
	static uint32_t last;

	if (!host_gss_there(why))
		return NULL;
	struct rk_gss *g = rk_new(struct rk_gss);
	g->world = host_of(e);
	g->steps = host_gss_new(r);
	g->task.lane = r->begins ? OWN_LANE : FIRST_LANE + last++ % LANES;
	return g;
}

struct rk_gss *
host_gss_begin_remote(struct rk_env *e, const struct rk_gss_rules *r, const char **why)
{
	struct rk_gss *g = host_gss_begin(e, r, why);

	if (g != NULL)
		g->task.lane = REMOTE_LANE;
	return g;
}

bool
host_gss_look(struct rk_env *e, const struct rk_gss_rules *r, char *why, size_t size)
{
	struct rk_gss_said s = { .why = NULL };

	(void)e;
	if (!host_gss_there(&s.why)) {
		rk_str_copy(why, size, rk_str_of(s.why));
		return false;
	}
	struct host_gss *g = host_gss_new(r);
	bool good = host_gss_key(g, &s);
	rk_str_copy(why, size, rk_str_of(good ? "" : s.why));
	host_gss_free(g);
	return good;
}

static void
put(struct rk_gss *g)
{
	host_gss_free(g->steps);
	rk_mem_put((void *)(uintptr_t)g->heard.at);
	rk_mem_put(g);
}

/* On a worker. */
static void
step(void *arg)
{
	struct rk_gss *g = arg;

	host_gss_step(g->steps, g->heard, &g->said);
}

static void
stepped(void *arg, enum rk_err err)
{
	struct rk_gss *g = arg;

	(void)err;
	g->busy = false;
	if (g->left) {
		put(g);
	} else if (!g->world->ending) {
		g->world->called = true;
		g->done(g->arg, &g->said);
	}
}

void
host_gss_turn(struct rk_gss *g, struct rk_str heard, rk_gss_done *done, void *arg)
{
	rk_assert(!g->busy && !g->left);
	rk_mem_put((void *)(uintptr_t)g->heard.at);
	g->heard = (struct rk_str){ rk_mem_str(heard.at, (size_t)rk_max(heard.len, 0)), rk_max(heard.len, 0) };
	g->busy = true;
	g->done = done;
	g->arg = arg;
	g->task = (struct host_task){ .lane = g->task.lane, .fn = step, .done = stepped, .arg = g };
	rk_list_init(&g->task.link);
	host_pool_give(&g->world->pool, &g->task);
}

void
host_gss_end(struct rk_gss *g)
{
	g->left = true;
	if (!g->busy)
		put(g);
}
