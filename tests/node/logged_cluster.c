/* logged_cluster.c - three combined nodes with their log lines recorded; see logged_cluster.h. */
#include <fnmatch.h>
#include <sys/stat.h>
#include "tests/node/logged_cluster.h"
#include "base/mem.h"
#include "protocol/gen/keys.h"
#include "src/node/inside.h"
#include "src/node/quorum/quorum.h"
#include "src/node/quorum/quorum_in.h"
#include "tests/sim/world/mlog_sim.h"
#include "tests/sim/world/whole.h"

struct member {
	int32_t id;
	struct sim_world world;
	struct conf *conf;
	struct node *node; /* NULL: down */
	int64_t wake_us;   /* of the latest wake-up for the log */
	char host[8], root[64], dir[80];
};

struct line {
	int32_t node;
	enum rk_level level;
	const char *text;
};

static struct {
	struct sim sim;
	struct sim_net net;
	struct rk_arena arena;
	struct member member[NODES + 1];
	int32_t running; /* the node whose code runs */
	struct line *line;
	uint32_t lines, line_cap;
	struct rk_str response;
} g;

static void
record(void *arg, enum rk_level level, const char *text)
{
	struct line *l = rk_mem_room((void **)&g.line, g.lines, &g.line_cap, sizeof *l);

	(void)arg;
	*l = (struct line){ g.running, level, rk_arena_str(&g.arena, rk_str_of(text)).at };
	g.lines++;
}

static struct node *
enter(void *member)
{
	g.running = ((struct member *)member)->id;
	return ((struct member *)member)->node;
}

static void
wake(void *member, bool lost)
{
	if (!lost)
		sim_world_round(&((struct member *)member)->world);
}

/* As the host does, and unlike the simulators, this wakes a node for its log lines. */
static void
on_flush(void *member)
{
	struct member *m = member;

	node_flush(enter(m));
	int64_t due_ms = node_events_due_ms(m->node);
	if (due_ms == INT64_MAX)
		return;
	int64_t at_us = rk_max((due_ms - m->world.clock_ms) * 1000, g.sim.now_us + 1);
	if (m->wake_us <= g.sim.now_us || at_us < m->wake_us)
		sim_at(&g.sim, m->wake_us = at_us, &m->world.life, wake, m);
}

static void on_opened(void *m, struct rk_conn *c, uint32_t listener) { node_opened(enter(m), c, listener); }
static void on_frame(void *m, struct rk_conn *c, void *frame, uint32_t len) { node_frame(enter(m), c, frame, len); }
static void on_sent(void *m, struct rk_conn *c) { node_sent(enter(m), c); }
static void on_gone(void *m, struct rk_conn *c) { node_gone(enter(m), c); }
static void on_tick(void *m, int64_t now_ms) { node_tick(enter(m), now_ms); }
static void on_reached(void *m, struct rk_conn *c) { node_reached(enter(m), c); }
static const struct sim_hooks hooks = { on_opened, on_frame, on_sent, on_gone, on_tick, on_flush, on_reached };

/* The completion of a disk operation enters a node without a hook. The flush that follows tells which node it was. */
static void
step(int64_t until_us)
{
	uint32_t first = g.lines;

	g.running = 0;
	sim_run(&g.sim, until_us);
	for (uint32_t i = first; i < g.lines; i++)
		g.line[i].node = g.running;
}

void
cluster_pass(int64_t ms)
{
	for (int64_t until_us = g.sim.now_us + ms * 1000; g.sim.now_us < until_us;)
		step(until_us);
}

void
cluster_restart(int32_t id, const char *setting)
{
	struct member *m = &g.member[id];
	struct conf_notes notes = { .arena = &g.arena };
	const char *const pairs[] = { "process.roles=broker,controller", rk_arena_print(&g.arena, "node.id=%d", id).at,
		"controller.quorum.voters=1@n1:9093,2@n2:9093,3@n3:9093", "controller.listener.names=CONTROLLER",
		rk_arena_print(&g.arena, "listeners=PLAINTEXT://n%d:9092,CONTROLLER://n%d:9093", id, id).at,
		rk_arena_print(&g.arena, "log.dirs=%s", m->dir).at, "offsets.topic.num.partitions=1",
		"transaction.state.log.num.partitions=1", "share.coordinator.state.topic.num.partitions=1",
		"group.initial.rebalance.delay.ms=0", "log.retention.check.interval.ms=5000", "replica.lag.time.max.ms=4000",
		"transaction.abort.timed.out.transaction.cleanup.interval.ms=1000", setting };

	conf_free(m->conf);
	m->conf = conf_make(pairs, rk_countof(pairs) - (setting == NULL), &notes);
	rk_assert(notes.errors == 0 && m->node == NULL);
	g.running = id;
	m->wake_us = 0;
	rk_assert(node_start(&m->world.env, m->conf, &m->node) == RK_OK);
	sim_world_begin(&m->world, m);
}

void
cluster_kill(int32_t id)
{
	struct member *m = &g.member[id];

	/* node_free leaves a metadata log to its worker during a write, which the leak checker would report. */
	while (st_mlog_busy(m->node->quorum->log))
		step(g.sim.now_us + 1000000);
	sim_world_crash(&m->world, false);
	node_free(enter(m));
	m->node = NULL;
	sim_world_bury(&m->world);
}

static void
stopped(void *arg, enum rk_err err)
{
	(void)arg;
	rk_say(RK_INFO, "The test's node stopped: %s", rk_err_name(err));
}

void
cluster_shut_down(int32_t id)
{
	node_stop(enter(&g.member[id]), stopped, NULL);
	sim_world_round(&g.member[id].world);
}

void
cluster_isolate(int32_t id, bool isolated)
{
	for (int32_t other = 1; other <= NODES; other++)
		g.net.cut[id][other] = g.net.cut[other][id] = isolated && other != id;
}

void
cluster_start(void)
{
	memset(&g, 0, sizeof g);
	sim_start(&g.sim, 1);
	sim_net_init(&g.net, &g.sim);
	rk_arena_init(&g.arena, SIZE_MAX);
	rk_say_to(record, NULL, RK_DEBUG);
	sim_format_streams = sim_format_share = true;
	const char *root = sim_scratch();
	for (int32_t id = 1; id <= NODES; id++) {
		struct member *m = &g.member[id];
		m->id = id;
		snprintf(m->host, sizeof m->host, "n%d", id);
		snprintf(m->root, sizeof m->root, "%.40s/n%d", root, id);
		snprintf(m->dir, sizeof m->dir, "%.40s/n%d/data", root, id);
		rk_assert(mkdir(m->root, 0755) == 0);
		sim_world_init(&m->world, &g.sim, sim_disk_new(&g.sim), sim_mdisk_new(), &hooks);
		m->world.place = (uint32_t)id;
		m->world.real = m->root;
		sim_net_home(&g.net, m->host, 9092, &m->world, 0);
		sim_net_home(&g.net, m->host, 9093, &m->world, 1);
		rk_assert(sim_format(&m->world.env, m->dir, id, (struct rk_uuid){ { 1, 2, 3, (uint8_t)id } }));
		cluster_restart(id, NULL);
	}
	for (int32_t id = 1; id <= NODES; id++)
		rk_assert(log_await(id, "ready in", 60000) >= 0);
	cluster_pass(1000);
	log_clear();
}

void
cluster_stop(void)
{
	log_clear();
	for (int32_t id = 1; id <= NODES; id++)
		if (g.member[id].node != NULL)
			cluster_kill(id);
	sim_end(&g.sim);
	for (struct member *m = &g.member[1]; m <= &g.member[NODES]; m++) {
		sim_disk_free(m->world.disk);
		sim_mdisk_free(m->world.mdisk);
		conf_free(m->conf);
	}
	rk_say_to(NULL, NULL, RK_INFO);
	rk_mem_put(g.line);
	rk_arena_free(&g.arena);
	sim_scratch_clear();
}

int32_t
cluster_controller(void)
{
	for (int32_t id = 1; id <= NODES; id++)
		if (g.member[id].node != NULL && node_leads(g.member[id].node))
			return id;
	return -1;
}

struct node *
cluster_node(int32_t id)
{
	return g.member[id].node;
}

struct sim_world *
cluster_world(int32_t id)
{
	return &g.member[id].world;
}

struct rk_arena *
cluster_arena(void)
{
	return &g.arena;
}

static void
on_response(struct sim_client *c, const uint8_t *frame, uint32_t len)
{
	(void)c;
	g.response = rk_arena_str(&g.arena, (struct rk_str){ (const char *)frame, (int32_t)len });
}

static void
on_closed(struct sim_client *c)
{
	(void)c;
}

struct sim_client *
cluster_connect(int32_t id)
{
	struct sim_client *c = rk_arena_get(&g.arena, 1, sizeof *c);

	*c = (struct sim_client){ .answer = on_response, .closed = on_closed };
	sim_connect(&g.member[id].world, c, 0);
	return c;
}

void *
cluster_ask_on(struct sim_client *c, int16_t key, int16_t version, const void *request)
{
	const struct kp_api *api = kp_api(key);
	void *response = rk_arena_get(&g.arena, 1, kp_desc_size(api->res));
	int32_t head = version >= api->flex && key != KP_API_VERSIONS ? 5 : 4;

	g.response = RK_STR_NULL;
	sim_client_ask(c, key, version, 1, request);
	for (int64_t until_us = g.sim.now_us + 60000000; g.response.len < 0 && g.sim.now_us < until_us;)
		step(until_us);
	rk_assert(g.response.len >= head);
	rk_assert(kp_read(api->res, version, g.response.at + head, (size_t)(g.response.len - head), &g.arena, response, NULL)
	    == RK_OK);
	return response;
}

void *
cluster_ask(int32_t id, int16_t key, int16_t version, const void *request)
{
	struct sim_client *c = cluster_connect(id);
	void *response = cluster_ask_on(c, key, version, request);

	sim_client_close(c);
	return response;
}

static uint32_t
count_from(uint32_t first, int32_t id, enum rk_level level, const char *pattern)
{
	char whole[600];
	uint32_t count = 0;

	snprintf(whole, sizeof whole, "*%s*", pattern);
	for (const struct line *l = g.line + first; l < g.line + g.lines; l++)
		count += (id == ANY_NODE || l->node == id) && l->level >= level && fnmatch(whole, l->text, 0) == 0;
	return count;
}

uint32_t
log_count(int32_t id, enum rk_level level, const char *pattern)
{
	return count_from(0, id, level, pattern);
}

int64_t
log_await(int32_t id, const char *pattern, int64_t limit_ms)
{
	int64_t began_us = g.sim.now_us, until_us = began_us + limit_ms * 1000;

	for (uint32_t first = 0; count_from(first, id, RK_INFO, pattern) == 0; step(until_us)) {
		if (g.sim.now_us >= until_us)
			return -1;
		first = g.lines;
	}
	return (g.sim.now_us - began_us) / 1000;
}

void
log_clear(void)
{
	if (getenv("SHOW_LOG") != NULL)
		log_print();
	g.lines = 0;
}

void
log_print(void)
{
	for (const struct line *l = g.line; l < g.line + g.lines; l++)
		if (l->level >= RK_INFO)
			fprintf(stderr, "node %d: %s\n", l->node, l->text);
}
