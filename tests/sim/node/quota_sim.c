/* quota_sim.c - clients who always want more, at one node with quotas, in the simulator's world.
 *
 *	quota_sim [--seeds A-B]
 *
 * Each has a limit of its own, of what it produces or fetches; some wait for as long as they are told, some never do.
 * The limits change while clients are silenced. What must hold: nobody has more than its limit gives, and one window
 * on top; who is told to be silent got no records; nobody is silent for ever; and at first, when nothing changes,
 * everybody has its limit. */
#include "base/mem.h"
#include "protocol/gen/create_topics.h"
#include "protocol/gen/fetch.h"
#include "protocol/gen/keys.h"
#include "protocol/gen/produce.h"
#include "src/node/controller/controller.h"
#include "src/node/inside.h"
#include "tests/sim/world/one.h"
#include "tests/sim/world/whole.h"

enum { CLIENTS = 6, PRODUCE_V = 12, FETCH_V = 12, FILL = 40 };
enum { FOREVER_S = 60, WINDOWS_S = 11, PERIOD_S = 60, PERIODS = 4 };
enum { LEAST = 20000, MOST = 80000 }; /* bytes a second */

static struct client {
	struct sim_client c;
	char id[8];
	bool fetches, obeys;
	int32_t limit, next; /* bytes a second: now, and as the node is being told */
	uint32_t flying, flight;
	uint32_t len;       /* of the last request */
	int64_t had, since_us, last_us; /* since its limit changed; the last time that it got what it wants */
} client[CLIENTS];

static char failure[200];
static bool lax; /* the node does not hear of the limits: it must be found out */

static void
fail(const struct client *c, const char *what, int64_t much)
{
	if (failure[0] == 0)
		snprintf(failure, sizeof failure, "%s (%s, %d a second) at %" PRId64 " s: %s (%" PRId64 ")", c->id,
		    c->fetches ? "fetches" : "produces", (int)c->limit, one_sim()->now_us / ONE_SECOND, what, much);
}

/* --- requests */

static void
ask(struct client *c, int16_t key, int16_t version, const void *req)
{
	struct kp_head h = { .key = key, .version = version, .client_id = rk_str_of(c->id), .flex = true };
	struct rk_arena a;
	struct rk_out o;

	rk_arena_init(&a, SIZE_MAX);
	rk_out_init(&o, &a);
	kp_head_write(&h, &o);
	kp_write(kp_api(key)->req, version, req, &o);
	struct rk_str b = rk_out_flat(&o, &a);
	c->len = (uint32_t)b.len;
	c->flying++;
	sim_client_send(&c->c, b.at, (uint32_t)b.len);
	rk_arena_free(&a);
}

static void
produce(struct client *c)
{
	const struct sim_batch b = { .seed = sim_random(one_sim()), .count = 10, .value_max = 400, .ms = one_wall_ms(),
		.producer = -1 };
	struct kp_produce_req_topic_data_partition_data part = { .index = 0 };
	struct kp_produce_req_topic_data t = { .name = rk_lit("t"), .partition_data = { &part, 1 } };
	struct kp_produce_req q;
	struct rk_arena a;

	rk_arena_init(&a, SIZE_MAX);
	struct rk_str bytes = sim_batch_make(&b, &a);
	part.records.at = (uint8_t *)(uintptr_t)bytes.at;
	part.records.len = bytes.len;
	kp_defaults(&kp_produce_req_d, &q);
	q.acks = 1;
	q.timeout_ms = 30000;
	q.topic_data.at = &t;
	q.topic_data.len = 1;
	ask(c, KP_PRODUCE, PRODUCE_V, &q);
	rk_arena_free(&a);
}

static void
fetch(struct client *c)
{
	struct kp_fetch_req q;
	struct kp_fetch_req_topics_partitions p = { .current_leader_epoch = -1, .last_fetched_epoch = -1,
		.log_start_offset = -1, .partition_max_bytes = 4000 + (int32_t)sim_below(one_sim(), 20000),
		.high_watermark = INT64_MAX };
	struct kp_fetch_req_topics t = { .topic = rk_lit("t"), .partitions = { &p, 1 } };

	kp_defaults(&kp_fetch_req_d, &q);
	q.replica_id = -1;
	q.max_wait_ms = 500;
	q.min_bytes = 1;
	q.max_bytes = 1 << 20;
	q.session_epoch = -1;
	q.topics.at = &t;
	q.topics.len = 1;
	ask(c, KP_FETCH, FETCH_V, &q);
}

static void
want(struct client *c)
{
	while (c->c.link != NULL && c->flying < c->flight)
		c->fetches ? fetch(c) : produce(c);
}

static void
awake(void *arg, bool lost)
{
	if (!lost)
		want(arg);
}

static void
got(struct client *c, int64_t bytes, int32_t silent_ms)
{
	struct sim *s = one_sim();

	c->flying--;
	c->had += bytes;
	if (bytes > 0)
		c->last_us = s->now_us;
	if (silent_ms < 0)
		fail(c, "it is told to be silent for less than nothing", silent_ms);
	if (c->limit > 0 && c->had > c->limit * ((s->now_us - c->since_us) / ONE_SECOND + 1 + WINDOWS_S) + c->flight * c->len)
		fail(c, "it has more than its limit and a window", c->had);
	if (c->obeys && silent_ms > 0)
		sim_at(s, s->now_us + silent_ms * INT64_C(1000), NULL, awake, c);
	else
		want(c);
}

static void
answered(struct sim_client *sc, const uint8_t *frame, uint32_t len)
{
	struct client *c = rk_of(sc, struct client, c);
	struct kp_produce_res p;
	struct kp_fetch_res f;
	struct rk_arena a;

	rk_arena_init(&a, SIZE_MAX);
	if (!c->fetches && kp_read(&kp_produce_res_d, PRODUCE_V, frame + 5, len - 5, &a, &p, NULL) == RK_OK
	    && p.responses.len == 1 && p.responses.at[0].partition_responses.at[0].error_code == 0) {
		got(c, c->len, p.throttle_time_ms);
	} else if (c->fetches && kp_read(&kp_fetch_res_d, FETCH_V, frame + 5, len - 5, &a, &f, NULL) == RK_OK
	    && f.error_code == 0) {
		bool some = f.responses.len > 0 && f.responses.at[0].partitions.at[0].records.len > 0;
		if (some && f.throttle_time_ms > 0)
			fail(c, "it is to be silent, and gets records", f.throttle_time_ms);
		got(c, some ? len : 0, f.throttle_time_ms);
	} else {
		fail(c, "its answer is wrong", len);
	}
	rk_arena_free(&a);
}

static void
closed(struct sim_client *sc)
{
	fail(rk_of(sc, struct client, c), "its connection is closed", 0);
}

static void
nothing(struct sim_client *sc)
{
	(void)sc;
}

/* --- limits */

static struct wish {
	struct node_errand errand;
	bool done;
} wish;

static void
plan(struct node_errand *e, struct meta_plan *p)
{
	(void)e;
	for (int i = 0; i < CLIENTS && !lax; i++) {
		const struct client *c = &client[i];
		struct kp_client_quota_record_entity who = { rk_lit("client-id"), rk_str_of(c->id) };
		struct kp_client_quota_record r = { .entity = { &who, 1 }, 
			.value = c->next, .key = c->fetches ? rk_lit("consumer_byte_rate") : rk_lit("producer_byte_rate") };
		meta_plan_add(p, KP_CLIENT_QUOTA_RECORD, &r);
	}
}

static void
kept(struct node_errand *e, enum rk_err err)
{
	rk_assert(err == RK_OK);
	rk_of(e, struct wish, errand)->done = true;
}

/* Everybody gets another one; a client may have been told to be silent under the last. */
static void
limit_all(void)
{
	for (int i = 0; i < CLIENTS; i++)
		client[i].next = LEAST + (int32_t)sim_below(one_sim(), MOST - LEAST);
	wish = (struct wish){ .errand = { .plan = plan, .done = kept } };
	rk_list_init(&wish.errand.link);
	node_errand_add(one_node(), &wish.errand);
	node_flush(one_node());
	while (!wish.done)
		one_pass(1000);
	for (int i = 0; i < CLIENTS; i++) {
		client[i].limit = client[i].next;
		client[i].had = 0;
		client[i].since_us = one_sim()->now_us;
	}
}

/* --- a history */

static void
fill(void)
{
	struct kp_create_topics_req_topics t = { .name = rk_lit("t"), .num_partitions = 1, .replication_factor = 1 };
	struct kp_create_topics_req q;

	kp_defaults(&kp_create_topics_req_d, &q);
	q.topics.at = &t;
	q.topics.len = 1;
	q.timeout_ms = 30000;
	const struct kp_create_topics_res *r = one_ask(ONE_BROKER, KP_CREATE_TOPICS, 7, &q);
	rk_assert(r != NULL && r->topics.at[0].error_code == 0);
	struct client *c = &client[0];
	*c = (struct client){ .c = { .answer = answered, .closed = closed }, .id = "fill", .flight = 1 };
	one_dial(&c->c);
	for (int i = 0; i < FILL; i++) {
		produce(c);
		c->flight = 0;
		while (c->flying > 0)
			one_pass(1000);
	}
	c->c.closed = nothing;
	sim_client_close(&c->c);
}

static void
begin(void)
{
	for (int i = 0; i < CLIENTS; i++) {
		client[i] = (struct client){ .c = { .answer = answered, .closed = closed }, .fetches = sim_chance(one_sim(), 500000),
			.obeys = sim_chance(one_sim(), 500000) };
		client[i].flight = client[i].fetches ? 1 : 1 + (uint32_t)sim_below(one_sim(), 5);
		snprintf(client[i].id, sizeof client[i].id, "c%d", i);
	}
	limit_all();
	for (int i = 0; i < CLIENTS; i++) {
		one_dial(&client[i].c);
		client[i].last_us = one_sim()->now_us;
		want(&client[i]);
	}
}

static void
look(int period)
{
	for (int i = 0; i < CLIENTS; i++) {
		const struct client *c = &client[i];
		int64_t had = c->had / PERIOD_S;
		if (one_sim()->now_us - c->last_us > FOREVER_S * (int64_t)ONE_SECOND)
			fail(c, "it has got nothing for so many seconds", (one_sim()->now_us - c->last_us) / ONE_SECOND);
		if (period == 0 && (had < c->limit * 0.9 || had > c->limit * 1.1))
			fail(c, "it has not had its limit, but so much a second", had);
	}
}

static void
quiet(void *arg, enum rk_level level, const char *line)
{
	(void)arg;
	if (level >= RK_ERROR)
		printf("%s\n", line);
}

/* False: *failure says why. */
static bool
run(uint64_t seed)
{
	failure[0] = 0;
	one_seed = seed;
	one_start(quiet);
	fill();
	begin();
	for (int p = 0; p < PERIODS && failure[0] == 0; p++) {
		for (int s = 0; s < PERIOD_S * 10 && failure[0] == 0; s++)
			one_pass(ONE_SECOND / 10);
		look(p);
		limit_all();
	}
	for (int i = 0; i < CLIENTS; i++)
		client[i].c.closed = nothing;
	one_stop();
	return failure[0] == 0;
}

int
main(int argc, char **argv)
{
	uint64_t from = 1, to = 3;

	for (int i = 1; i < argc; i++) {
		if (strcmp(argv[i], "--seeds") != 0 || i + 1 >= argc) {
			fprintf(stderr, "usage: quota_sim [--seeds A-B]\n");
			return 2;
		}
		sim_seeds(argv[++i], &from, &to);
	}
	for (uint64_t seed = from; seed <= to; seed++)
		if (!run(seed)) {
			printf("seed %" PRIu64 " fails: %s\n", seed, failure);
			return 1;
		}
	lax = true;
	if (run(from))
		printf("nobody sees that a node has no quotas\n");
	return failure[0] == 0;
}
