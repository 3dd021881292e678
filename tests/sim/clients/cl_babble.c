/* cl_babble.c - the request fuzzers of babble.h, against the brokers and controllers of a cluster. See cluster.h.
 *
 * Beside the checked clients, the fuzzers work on their own topics, groups and transactional IDs and leave out the
 * requests that rightly affect everybody. With --babble they are the only clients, send every request, and know the
 * brokers' epochs. What must hold: no assertion fails, every response can be read, no node stops, and all start
 * again. */
#include "protocol/gen/alter_configs.h"
#include "protocol/gen/broker_heartbeat.h"
#include "protocol/gen/create_topics.h"
#include "protocol/gen/elect_leaders.h"
#include "protocol/gen/incremental_alter_configs.h"
#include "protocol/gen/keys.h"
#include "src/node/inside.h"
#include "tests/sim/clients/babble.h"
#include "tests/sim/mirror/mirror.h"

enum { FUZZERS = 3, BROKER_RESOURCE = 4, UNCLEAN = 1 };

static const char *const topic_names[BABBLE_TOPICS] = { "t", "u", "v" };

struct connection {
	struct babble_conn conn;
	struct fuzzer *fuzzer;
};

struct fuzzer {
	struct cl *cl;
	struct babbler b;
	struct connection to[CL_NODES][2]; /* the broker's listener, the controller's */
	uint32_t node;
};

struct cl_babble {
	struct fuzzer fuzzer[FUZZERS];
	struct rk_uuid topic[BABBLE_TOPICS];
	int64_t broker_epoch[CL_NODES];
	const int16_t *theme[2];
	struct rk_arena arena;
	uint32_t requests;
};

static void
trace(const struct fuzzer *f, const char *verb, const struct kp_head *h, const struct kp_desc *d, const void *msg)
{
	struct rk_arena *arena = &f->cl->babble->arena;
	struct rk_out o;

	if (!cl_say_all)
		return;
	rk_out_init(&o, arena);
	kp_print(d, h->version, msg, &o);
	printf("%10.4f %s %s %s %d %.2000s\n", (double)f->cl->sim->now_us / SECOND, f->b.me, verb, kp_api(h->key)->name,
	    h->version, rk_out_flat(&o, arena).at);
}

static void
answered(struct sim_client *from, const uint8_t *frame, uint32_t len)
{
	struct connection *c = rk_of(from, struct connection, conn.c);
	const struct kp_head *h;
	const void *res = babble_read(&c->fuzzer->b, &c->conn, frame, len, &h);

	if (res == NULL)
		cl_fail(c->fuzzer->cl, "a response to %s %d cannot be read", kp_api(h->key)->name, h->version);
	else
		trace(c->fuzzer, "hears", h, kp_api(h->key)->res, res);
}

static void
closed(struct sim_client *c)
{
	(void)c;
}

static bool
affects_everybody(int16_t key, const void *req)
{
	const struct kp_incremental_alter_configs_req *incremental = req;
	const struct kp_alter_configs_req *whole = req;
	const struct kp_elect_leaders_req *election = req;

	for (int32_t i = 0; key == KP_INCREMENTAL_ALTER_CONFIGS && i < incremental->resources.len; i++)
		if (incremental->resources.at[i].resource_type == BROKER_RESOURCE)
			return true;
	for (int32_t i = 0; key == KP_ALTER_CONFIGS && i < whole->resources.len; i++)
		if (whole->resources.at[i].resource_type == BROKER_RESOURCE)
			return true;
	if (key == KP_ELECT_LEADERS)
		return election->election_type == UNCLEAN && election->topic_partitions.len < 0;
	return key == KP_UNREGISTER_BROKER || key == KP_UNREGISTER_CONTROLLER || key == KP_CONTROLLER_REGISTRATION
	    || key == KP_UPDATE_FEATURES || key == KP_ALTER_CLIENT_QUOTAS || key == KP_CREATE_ACLS || key == KP_DELETE_ACLS
	    || key == KP_ADD_RAFT_VOTER || key == KP_REMOVE_RAFT_VOTER;
}

/* A fuzzer can guess a broker's epoch. As in Kafka, that broker would then stay out of every ISR until it restarts. */
static bool
shuts_down_broker(const struct cl *cl, int16_t key, const void *req)
{
	const struct kp_broker_heartbeat_req *beat = req;

	if (key != KP_BROKER_HEARTBEAT || !beat->want_shut_down || beat->broker_id < 1 || beat->broker_id > (int32_t)cl->nodes)
		return false;
	return beat->broker_epoch == cl->babble->broker_epoch[beat->broker_id - 1];
}

static void
send_request(struct fuzzer *f, const struct kp_api *api, bool to_controller)
{
	struct cl *cl = f->cl;
	const struct cl_node *n = &cl->node[to_controller ? sim_below(cl->sim, cl->plan.controllers) : f->node];
	struct babble_conn *c = &f->to[n->id - 1][to_controller].conn;
	const struct kp_head *h;

	if (babble_must_dial(c, cl->sim))
		sim_dial(cl->net, &c->c, n->host, to_controller ? 9093 : 9092);
	f->b.wall_ms = rk_wall(&cl->node[n->id - 1].w.env);
	f->b.broker_epoch = cl_babble_only || api->key == KP_UPDATE_MIRROR_TOPICS ? cl->babble->broker_epoch : NULL;
	f->b.dir[0] = n->data;
	f->b.dir[1] = n->second;
	const void *req = babble_write(&f->b, c, cl->sim, api, &h);
	if (req == NULL || (!cl_babble_only && (affects_everybody(api->key, req) || shuts_down_broker(f->cl, api->key, req))))
		return;
	trace(f, "asks", h, api->req, req);
	babble_send(c, req);
	mi.covered[MI_FUZZED] += cl_mirror && api->key >= KP_ALTER_MIRROR && api->key <= KP_SYNC_MIRROR;
}

static void
created(struct cl_ask *a, const void *res)
{
	(void)a;
	(void)res;
}

/* The last topic is left to the fuzzers; the others are created again when they are gone. */
static void
look_at_metadata(struct cl *cl, const struct cl_node *n)
{
	struct cl_babble *all = cl->babble;
	struct kp_register_broker_record broker;
	struct meta_view v;
	struct meta_topic known;

	meta_view_begin(n->node->image, &v);
	for (uint32_t i = 0; i < cl->nodes; i++)
		if (meta_broker(&v, cl->node[i].id, &all->arena, &broker))
			all->broker_epoch[i] = broker.broker_epoch;
	for (uint32_t i = 0; i < BABBLE_TOPICS; i++) {
		struct kp_create_topics_req_topics_configs how[] = { { rk_lit("internal.segment.bytes"), rk_lit("1000") },
			{ rk_lit("cleanup.policy"), sim_chance(cl->sim, 500000) ? rk_lit("compact") : rk_lit("delete") } };
		struct kp_create_topics_req_topics t = { .name = rk_str_of(topic_names[i]), .num_partitions = 3,
			.replication_factor = cl->plan.factor, .configs = { how, rk_countof(how) } };
		struct kp_create_topics_req q = { .topics = { &t, 1 }, .timeout_ms = 1000 };
		struct kp_create_topics_req_topics_configs tiered[] = { how[0], { rk_lit("local.retention.ms"), rk_lit("500") },
			{ rk_lit("remote.storage.enable"), rk_lit("true") }, { rk_lit("remote.log.delete.on.disable"), rk_lit("true") } };
		if (i == 0 && n->w.env.objects != NULL) {
			t.configs.at = tiered;
			t.configs.len = rk_countof(tiered);
		}
		if (meta_topic_named(&v, t.name, &known))
			all->topic[i] = known.id;
		else if (i < BABBLE_TOPICS - 1)
			cl_ask(&cl->admin, cl_some_broker(cl), KP_CREATE_TOPICS, 7, &q, 5 * SECOND, created, NULL);
	}
	meta_view_end(&v);
}

/* A fuzzer stays with a broker for a while, so that it has time to use a leader or coordinator that it finds. */
static void
act(void *arg, bool lost)
{
	struct cl *cl = arg;

	if (lost || !cl->chaos)
		return;
	struct cl_babble *all = cl->babble;
	struct fuzzer *f = &all->fuzzer[sim_below(cl->sim, FUZZERS)];
	bool to_controller = sim_chance(cl->sim, 150000);
	const struct cl_node *n = &cl->node[f->node];

	rk_arena_reset(&all->arena);
	if (all->requests++ % 20 == 0 && n->state == CL_UP && !node_failed(n->node) && !n->node->ended)
		look_at_metadata(cl, n);
	if (sim_chance(cl->sim, 30000))
		f->node = (uint32_t)cl_some_broker(cl);
	const struct kp_api *api =
	    babble_api(cl->sim, to_controller ? babble_controller_theme : all->theme[sim_below(cl->sim, 2)]);
	send_request(f, api, to_controller || api->key == KP_UPDATE_MIRROR_TOPICS);
	cl_after(cl, 1 + sim_below(cl->sim, cl_babble_only ? 20 * MS : 60 * MS), act, cl);
}

void
cl_babble_start(struct cl *cl)
{
	static const char *const me[FUZZERS] = { "a", "b", "c" };

	if (!cl->plan.babbles)
		return;
	cl_after(cl, 1, act, cl);
	if (cl->babble != NULL) /* the faults resume */
		return;
	struct cl_babble *all = cl->babble = rk_new(struct cl_babble);
	uint32_t wild = (uint32_t)cl_one_of(cl, 3, 20, 100);
	rk_arena_init(&all->arena, SIZE_MAX);
	all->theme[0] = babble_theme(cl->sim);
	all->theme[1] = cl_mirror ? babble_mirror_theme : cl_tier ? babble_tier_theme : babble_theme(cl->sim);
	for (uint32_t i = 0; i < FUZZERS; i++) {
		struct fuzzer *f = &all->fuzzer[i];
		f->cl = cl;
		f->node = (uint32_t)cl_some_broker(cl);
		f->b = (struct babbler){ .fill = { .seed = sim_random(cl->sim), .arena = &all->arena }, .wild = wild, .me = me[i],
			.home = sim_chance(cl->sim, 500000) ? "g" : "h", .topic = all->topic, .nodes = cl->nodes,
			.with_mirrors = cl_mirror };
		for (uint32_t k = 0; k < CL_NODES * 2; k++)
			f->to[k / 2][k % 2] = (struct connection){ .fuzzer = f,
				.conn.c = { .answer = answered, .closed = closed, .place = CL_CLIENT_PLACE + 4 } };
	}
}

void
cl_babble_free(struct cl *cl)
{
	if (cl->babble == NULL)
		return;
	for (uint32_t i = 0; i < FUZZERS; i++)
		for (uint32_t k = 0; k < CL_NODES * 2; k++)
			sim_client_close(&cl->babble->fuzzer[i].to[k / 2][k % 2].conn.c);
	rk_arena_free(&cl->babble->arena);
	rk_mem_put(cl->babble);
	cl->babble = NULL;
}
