/* babble_sim.c - clients who send whatever is well-formed (babble.h), at one node in the simulator's world.
 *
 *	babble_sim [--seeds A-B] [--trace] [--count]
 *
 * What must hold: no assert fails, every answer can be read, the node tells of no error of its own and comes to rest,
 * and after kill -9 or a power cut it starts again with what its logs had. --trace prints requests and answers; --count
 * for each API how many answers had no error at all. */
#include "base/wary.h"
#include "protocol/gen/create_topics.h"
#include "protocol/gen/keys.h"
#include "src/node/inside.h"
#include "tests/sim/clients/babble.h"
#include "tests/sim/world/limits.h"
#include "tests/sim/world/one.h"
#include "tests/sim/world/whole.h"

enum { CLIENTS = 4, LIVES = 4, STEPS = 500, PARTITIONS = 3 };
enum { KEYS = 128, CHECK_SEEDS = 12, RESTLESS = 2000000 };

static struct client {
	struct babble_conn conn;
	struct babbler b;
} client[CLIENTS];

static struct rk_uuid topic[BABBLE_TOPICS];
static struct rk_arena arena;
static char failure[400];
static bool trace;
static uint32_t answers[KEYS], good[KEYS];

static void
fail(const char *what)
{
	if (failure[0] == '\0')
		snprintf(failure, sizeof failure, "%s", what);
}

static void
said(void *arg, enum rk_level level, const char *line)
{
	(void)arg;
	if (trace)
		printf("the node says: %s\n", line);
	/* Those two come of a babbler's configs. */
	if (level >= RK_ERROR && strstr(line, "without writing them to the dead-letter") == NULL
	    && strstr(line, "Raise ") == NULL)
		fail(line);
	if (strstr(line, ") for partition -0:") != NULL) /* records are refused, and their topic is not named */
		fail(line);
}

static struct rk_str
told(const struct client *c, const char *how, const struct kp_head *h, const struct kp_desc *d, const void *msg)
{
	struct rk_out o;

	rk_out_init(&o, &arena);
	kp_print(d, h->version, msg, &o);
	struct rk_str s = rk_out_flat(&o, &arena);
	if (trace)
		printf("%9.3f %s %s %s %d %.2000s\n", (double)one_sim()->now_us / ONE_SECOND, c->b.me, how, kp_api(h->key)->name,
		    h->version, s.at);
	return s;
}

static bool
has_error(const char *text)
{
	static const char word[] = "error_code\":";

	while ((text = strstr(text, word)) != NULL)
		if (atoi(text += sizeof word - 1) != 0)
			return true;
	return false;
}

static void
answered(struct sim_client *from, const uint8_t *frame, uint32_t len)
{
	struct client *c = rk_of(from, struct client, conn.c);
	const struct kp_head *h;
	const void *res = babble_read(&c->b, &c->conn, frame, len, &h);
	const struct kp_api *api = kp_api(h->key);

	if (res == NULL) {
		fail(rk_arena_print(&arena, "an answer to %s %d cannot be read", api->name, h->version).at);
		return;
	}
	answers[h->key]++;
	good[h->key] += !has_error(told(c, "hears", h, api->res, res).at);
}

static void
closed(struct sim_client *c)
{
	(void)c;
}

static void
ask(struct client *c, const struct kp_api *api)
{
	const struct kp_head *h;

	if (babble_must_dial(&c->conn, one_sim()))
		one_dial(&c->conn.c);
	c->b.wall_ms = one_wall_ms();
	const void *req = babble_write(&c->b, &c->conn, one_sim(), api, &h);
	if (req == NULL)
		return;
	told(c, "asks", h, api->req, req);
	babble_send(&c->conn, req);
}

static void
pass(int64_t us)
{
	struct sim *s = one_sim();
	int64_t until_us = s->now_us + us;

	for (uint32_t n = 0; failure[0] == '\0' && sim_run(s, until_us);)
		if (++n == RESTLESS)
			fail("the node does not come to rest");
}

/* What was deleted is made again after a while; the last one of the babblers' is left to them. */
static void
look_at_topics(bool makes)
{
	static const char *const name[] = { "t", "u", "v", "__consumer_offsets", "__transaction_state",
		"__share_group_state" };
	static const char *const policy[] = { "delete", "compact", "compact,delete" };
	struct kp_create_topics_req_topics_configs how[] = { { rk_lit("internal.segment.bytes"), rk_lit("1000") },
		{ rk_lit("cleanup.policy"), rk_str_of(policy[sim_below(one_sim(), rk_countof(policy))]) } };

	for (uint32_t i = 0; i < rk_countof(name); i++) {
		struct kp_create_topics_req_topics t = { .name = rk_str_of(name[i]), .num_partitions = PARTITIONS,
			.replication_factor = 1, .configs = { how, i < BABBLE_TOPICS ? rk_countof(how) : 0 } };
		struct kp_create_topics_req q = { .topics = { &t, 1 }, .timeout_ms = 1000 };
		if (makes && i != BABBLE_TOPICS - 1 && core_topic_named(one_core(), t.name) == NULL)
			(void)one_ask(ONE_BROKER, KP_CREATE_TOPICS, 7, &q);
		const struct core_topic *there = core_topic_named(one_core(), t.name);
		if (there != NULL && i < BABBLE_TOPICS)
			topic[i] = there->id;
	}
}

/* Of a partition's log; -1: there is none. */
static int64_t
bound(uint32_t place, int64_t (*of)(const struct st_log *))
{
	struct core_partition *p;
	struct st_log *log;

	if (core_find(one_core(), true, topic[place / PARTITIONS], RK_STR_NULL, place % PARTITIONS, &p) != RK_OK
	    || core_open(p, &log) != RK_OK || log == NULL)
		return -1;
	return of(log);
}

static void
kill_and_start(void)
{
	int64_t start[BABBLE_TOPICS * PARTITIONS], end[BABBLE_TOPICS * PARTITIONS];
	bool power = sim_below(one_sim(), 2) == 0;

	for (uint32_t i = 0; i < rk_countof(end); i++) {
		start[i] = bound(i, st_log_start);
		end[i] = bound(i, power ? st_log_stable : st_log_end);
	}
	if (!one_again(power))
		fail("the node is not ready a minute after a new start");
	for (uint32_t i = 0; i < rk_countof(end) && failure[0] == '\0'; i++)
		if (end[i] > start[i] && bound(i, st_log_end) >= 0
		    && (bound(i, st_log_start) > start[i] || bound(i, st_log_end) < end[i]))
			fail(rk_arena_print(&arena, "a log has lost some of its offsets %" PRId64 " to %" PRId64, start[i], end[i]).at);
}

static void
live(void)
{
	struct sim *s = one_sim();
	const int16_t *theme[2] = { babble_theme(s), babble_theme(s) };

	for (int i = 0; i < STEPS && failure[0] == '\0'; i++) {
		look_at_topics(i % 50 == 0);
		ask(&client[sim_below(s, CLIENTS)], babble_api(s, theme[sim_below(s, 2)]));
		int64_t pause = sim_below(s, 200);
		pass(sim_below(s, pause == 0 ? 60 * ONE_SECOND : pause % 2 * ONE_SECOND / 20));
		rk_arena_reset(&arena);
	}
	pass(sim_below(s, 4) == 0 ? 120 * ONE_SECOND : 0);
	if (failure[0] == '\0')
		kill_and_start();
}

static int
run(uint64_t seed)
{
	static const char *const me[CLIENTS] = { "a", "b", "c", "d" };
	static const uint32_t wild[] = { 3, 20, 100 };
	static char dirs[2][PATH_MAX];
	const char *why;

	failure[0] = '\0';
	memset(topic, 0, sizeof topic);
	rk_arena_init(&arena, SIZE_MAX);
	one_seed = seed;
	sim_limits_draw(seed);
	one_dirs = 1 + seed % 2;
	rk_assert(one_start_with(said, "group.streams.topology.description.plugin.class="
	    "org.apache.kafka.server.streams.InMemoryTopologyDescriptionPlugin", &why));
	for (uint32_t i = 0; i < rk_countof(dirs); i++)
		snprintf(dirs[i], sizeof dirs[i], "%s", one_dir(i));
	for (uint32_t i = 0; i < CLIENTS; i++)
		client[i] = (struct client){ .conn.c = { .answer = answered, .closed = closed }, .b = { .me = me[i],
			.topic = topic, .dir = { dirs[0], dirs[1] },
			.fill = { .seed = sim_random(one_sim()), .arena = &arena }, .wild = wild[seed % rk_countof(wild)],
			.home = sim_below(one_sim(), 2) == 0 ? "g" : "h" } };
	for (int i = 0; i < LIVES; i++)
		live();
	pass(ONE_SECOND);
	one_stop();
	rk_arena_free(&arena);
	if (failure[0] != '\0')
		printf("seed %" PRIu64 " fails: %s\n", seed, failure);
	return failure[0] != '\0';
}

int
main(int argc, char **argv)
{
	uint64_t from = 1, to = CHECK_SEEDS;
	bool count = false;
	int bad = 0;

	setvbuf(stdout, NULL, _IOLBF, 0);
	rk_wary = sim_format_streams = sim_format_share = true;
	for (int i = 1; i < argc; i++) {
		if (strcmp(argv[i], "--seeds") == 0 && i + 1 < argc) {
			sim_seeds(argv[++i], &from, &to);
		} else if (strcmp(argv[i], "--trace") == 0) {
			trace = true;
		} else if (strcmp(argv[i], "--count") == 0) {
			count = true;
		} else {
			fprintf(stderr, "usage: babble_sim [--seeds A-B] [--trace] [--count]\n");
			return 2;
		}
	}
	for (uint64_t seed = from; seed <= to; seed++)
		bad |= run(seed);
	for (int16_t key = 0; count && key < KEYS; key++)
		if (answers[key] > 0)
			printf("%s: %" PRIu32 " of %" PRIu32 "\n", kp_api(key)->name, good[key], answers[key]);
	return bad;
}
