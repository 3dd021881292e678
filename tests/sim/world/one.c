/* one.c - see one.h. */
#include "tests/sim/world/one.h"
#include "base/mem.h"
#include "protocol/gen/keys.h"
#include "src/node/inside.h"
#include "src/node/quorum/quorum.h"
#include "src/node/request/request.h"
#include "tests/sim/world/mlog_sim.h"
#include "tests/sim/world/whole.h"
#include "tests/sim/world/world.h"

static struct {
	struct sim sim;
	struct sim_world w;
	struct sim_disk *disk;
	struct sim_mdisk *mdisk;
	struct conf *conf;
	struct rk_arena conf_arena, arena;
	struct node *node;
	char dir[2][80];
	struct sim_client client[2]; /* by listener */
	uint8_t *answer;
	uint32_t answer_len;
} g;
uint64_t one_seed = 1;
uint32_t one_dirs = 1;

static void
must(bool good, const char *what)
{
	if (!good)
		fprintf(stderr, "one node: %s\n", what);
	rk_assert(good);
}

static void
answered(struct sim_client *c, const uint8_t *frame, uint32_t len)
{
	(void)c;
	rk_mem_put(g.answer);
	g.answer = rk_mem_get(len);
	g.answer_len = len;
	memcpy(g.answer, frame, len);
}

static void
closed(struct sim_client *c)
{
	(void)c;
}

/* Runs until the condition holds, so long at most. */
#define until(us, condition)                                                       \
	({                                                                         \
		int64_t stop_us_ = g.sim.now_us + (us);                            \
		while (!(condition) && sim_run(&g.sim, stop_us_))                  \
			;                                                          \
		(condition);                                                       \
	})

void *
one_ask(int listener, int16_t key, int16_t version, const void *req)
{
	const struct kp_api *api = kp_api(key);
	struct kp_head h = { .key = key, .version = version, .correlation_id = 7, .client_id = rk_lit("app"),
		.flex = version >= api->flex };
	struct sim_client *c = &g.client[listener];
	struct rk_out o;

	if (c->link == NULL)
		sim_connect(&g.w, c, (uint32_t)listener);
	rk_out_init(&o, &g.arena);
	kp_head_write(&h, &o);
	kp_write(api->req, version, req, &o);
	struct rk_str b = rk_out_flat(&o, &g.arena);
	rk_mem_put(g.answer);
	g.answer = NULL;
	sim_client_send(c, b.at, (uint32_t)b.len);
	if (!until(60 * ONE_SECOND, g.answer != NULL || c->link == NULL || node_failed(g.node)) || g.answer == NULL)
		return NULL;
	uint32_t head = h.flex && key != KP_API_VERSIONS ? 5 : 4;
	void *res = rk_arena_get(&g.arena, 1, kp_desc_size(api->res));
	must(kp_read(api->res, version, g.answer + head, g.answer_len - head, &g.arena, res, NULL) == RK_OK, api->name);
	return res;
}

bool
one_said(const char *word)
{
	return memmem(g.answer, g.answer_len, word, strlen(word)) != NULL;
}

bool
one_connected(int listener)
{
	return g.client[listener].link != NULL;
}

void
one_pass(int64_t us)
{
	(void)!until(us, false);
}

int64_t
one_wall_ms(void)
{
	return rk_wall(&g.w.env);
}

void
one_book(struct access_book *b)
{
	g.node->shared.book = b;
}

struct core *
one_core(void)
{
	return g.node->core;
}

struct sim *
one_sim(void)
{
	return &g.sim;
}

struct node *
one_node(void)
{
	return g.node;
}

void
one_dial(struct sim_client *c)
{
	sim_connect(&g.w, c, ONE_BROKER);
}

struct rk_arena *
one_arena(void)
{
	return &g.arena;
}

const char *
one_dir(uint32_t i)
{
	return g.dir[i];
}

static void
configure(const char *pair, struct conf_notes *notes)
{
	char dirs[200];
	const char *const pairs[] = { "process.roles=broker,controller", "node.id=1",
		"controller.quorum.voters=1@127.0.0.1:9093", "controller.listener.names=CONTROLLER",
		"listeners=PLAINTEXT://127.0.0.1:9092,CONTROLLER://127.0.0.1:9093", dirs, "offsets.topic.replication.factor=1",
		"transaction.state.log.replication.factor=1", "transaction.state.log.min.isr=1", "group.initial.rebalance.delay.ms=0",
		"share.coordinator.state.topic.replication.factor=1", "share.coordinator.state.topic.min.isr=1",
		"metadata.max.idle.interval.ms=0", pair };

	snprintf(dirs, sizeof dirs, "log.dirs=%s%s%s", g.dir[0], one_dirs > 1 ? "," : "", one_dirs > 1 ? g.dir[1] : "");
	rk_arena_init(&g.conf_arena, SIZE_MAX);
	notes->arena = &g.conf_arena;
	g.conf = conf_make(pairs, rk_countof(pairs), notes);
}

static bool
live(void)
{
	must(node_start(&g.w.env, g.conf, &g.node) == RK_OK, "it cannot be started");
	sim_world_begin(&g.w, g.node);
	return until(60 * ONE_SECOND, node_ready(g.node));
}

static void
die(void)
{
	must(node_ledger_check(g.node) == NULL, "its count of client state is wrong");
	sim_world_crash(&g.w, false);
	node_free(g.node);
	sim_world_bury(&g.w);
}

void
one_start(rk_sink *say)
{
	const char *why = "it is not ready";

	must(one_start_with(say, "node.id=1", &why), why);
}

bool
one_start_with(rk_sink *say, const char *pair, const char **why)
{
	struct conf_notes notes = { .count = 0 };

	memset(&g, 0, sizeof g);
	sim_start(&g.sim, one_seed);
	rk_say_to(say, NULL, RK_INFO);
	rk_arena_init(&g.arena, SIZE_MAX);
	const char *root = sim_scratch();
	snprintf(g.dir[0], sizeof g.dir[0], "%s/data", root);
	snprintf(g.dir[1], sizeof g.dir[1], "%s/more", root);
	g.disk = sim_disk_new(&g.sim);
	g.mdisk = sim_mdisk_new();
	for (int i = 0; i < 2; i++)
		g.client[i] = (struct sim_client){ .answer = answered, .closed = closed };
	sim_world_init(&g.w, &g.sim, g.disk, g.mdisk, &sim_node_hooks);
	g.w.real = root;
	configure(pair, &notes);
	for (uint32_t i = 0; i < notes.count; i++)
		if (notes.at[i].level == RK_ERROR) {
			*why = notes.at[i].text.at;
			sim_scratch_clear();
			return false;
		}
	for (uint8_t i = 0; i < one_dirs; i++)
		must(sim_format(&g.w.env, g.dir[i], 1, (struct rk_uuid){ { 1, 2, 3, i } }), "a directory cannot be formatted");
	return live();
}

bool
one_again(bool power)
{
	die();
	if (power) {
		sim_disk_faults(g.disk)->torn = 500000;
		sim_disk_crash(g.disk);
		sim_mdisk_crash(g.mdisk);
	}
	/* The restart can be faster than the network, which has yet to close the clients' connections. */
	return live() && until(ONE_SECOND, !one_connected(ONE_BROKER) && !one_connected(ONE_CONTROLLER));
}

void
one_stop(void)
{
	die();
	sim_end(&g.sim);
	sim_disk_free(g.disk);
	sim_mdisk_free(g.mdisk);
	conf_free(g.conf);
	rk_arena_free(&g.conf_arena);
	rk_arena_free(&g.arena);
	rk_mem_put(g.answer);
	sim_scratch_clear();
	rk_say_to(NULL, NULL, RK_INFO);
}

uint64_t
one_state(void)
{
	uint64_t sum = (uint64_t)node_quorum_end(g.node);

	for (struct core_topic *t = core_topics_walk(g.node->core, NULL); t != NULL; t = core_topics_walk(g.node->core, t))
		for (uint32_t i = 0; i < t->partitions; i++) {
			struct st_log *log = NULL;
			if (core_open(t->partition[i], &log) == RK_OK && log != NULL)
				sum = sum * 31 + (uint64_t)core_end(t->partition[i]) * 7 + (uint64_t)st_log_start(log);
		}
	return sum;
}
