/* t_numbers.c - whatever number a node or a topic may be given for a config, the node lives with it.
 *
 *	t_numbers [WORD]    only the configs that have the word in their names
 *
 * Each gets the least and the greatest of its type, -1, 0 and 1, one at a time. What is refused is refused with a word;
 * with the others a node starts, takes records and a group's offsets, and is there a while later. Whether it is of
 * any use then is not asked: who gives sessions no time has no sessions. */
#include <sys/wait.h>
#include "protocol/gen/create_topics.h"
#include "protocol/gen/keys.h"
#include "protocol/gen/offset_commit.h"
#include "protocol/gen/produce.h"
#include "src/config/config.h"
#include "tests/sim/world/one.h"
#include "tests/sim/world/whole.h"

enum { ALONE_S = 30 };

static void
say(void *arg, enum rk_level level, const char *line)
{
	(void)arg;
	if (getenv("TALK") != NULL)
		fprintf(stderr, "%d %s\n", (int)level, line);
}

static void
use(struct kp_create_topics_req_topics_configs *config)
{
	struct kp_create_topics_req_topics t = { .name = rk_lit("t"), .num_partitions = 2, .replication_factor = 1,
		.configs = { config, config == NULL ? 0 : 1 } };
	const struct sim_batch b = { .seed = 1, .count = 5, .value_max = 400, .ms = one_wall_ms(), .producer = -1, .keys = 3 };
	struct kp_create_topics_req c;
	struct kp_produce_req p;
	struct kp_offset_commit_req o;

	kp_defaults(&kp_create_topics_req_d, &c);
	c.topics.at = &t;
	c.topics.len = 1;
	(void)one_ask(ONE_BROKER, KP_CREATE_TOPICS, 7, &c);
	kp_defaults(&kp_produce_req_d, &p);
	p.acks = -1;
	p.timeout_ms = 1000;
	for (int i = 0; i < 3; i++) {
		struct rk_str bytes = sim_batch_make(&b, one_arena());
		struct kp_produce_req_topic_data_partition_data part = { i % 2, { (uint8_t *)(uintptr_t)bytes.at, bytes.len, NULL } };
		struct kp_produce_req_topic_data topic = { .name = rk_lit("t"), .partition_data = { &part, 1 } };
		p.topic_data.at = &topic;
		p.topic_data.len = 1;
		(void)one_ask(ONE_BROKER, KP_PRODUCE, 12, &p);
		struct kp_offset_commit_req_topics_partitions at = { .committed_offset = 5, .committed_leader_epoch = -1,
			.committed_metadata = rk_lit("") };
		struct kp_offset_commit_req_topics of = { .name = rk_lit("t"), .partitions = { &at, 1 } };
		kp_defaults(&kp_offset_commit_req_d, &o);
		o.group_id = rk_lit("g");
		o.topics.at = &of;
		o.topics.len = 1;
		(void)one_ask(ONE_BROKER, KP_OFFSET_COMMIT, 8, &o);
		one_pass(20 * ONE_SECOND);
	}
}

/* In a process of its own, for it may end there. */
static bool
lives(bool topics, const char *name, const char *value)
{
	struct kp_create_topics_req_topics_configs config = { .name = rk_str_of(name), .value = rk_str_of(value) };
	char pair[160];
	int status = 0;

	fflush(stdout);
	pid_t pid = fork();

	if (pid == 0) {
		const char *why = NULL;
		alarm(ALONE_S);
		snprintf(pair, sizeof pair, "%s=%s", topics ? "node.id" : name, topics ? "1" : value);
		if (one_start_with(say, pair, &why))
			use(topics ? &config : NULL);
		else if (why != NULL)
			_exit(0);
		one_stop();
		_exit(0);
	}
	if (pid < 0 || waitpid(pid, &status, 0) != pid)
		return false;
	if (getenv("TALK") != NULL)
		fprintf(stderr, "%s=%s: %d\n", name, value, status);
	return WIFEXITED(status) && WEXITSTATUS(status) == 0;
}

/* How many it dies of. */
static uint32_t
each(enum conf_scope scope, const char *word)
{
	static const char *const most[] = { [CONF_INT] = "2147483647", [CONF_SHORT] = "32767",
		[CONF_LONG] = "9223372036854775807", [CONF_DOUBLE] = "1.7976931348623157E308" };
	static const char *const least[] = { [CONF_INT] = "-2147483648", [CONF_SHORT] = "-32768",
		[CONF_LONG] = "-9223372036854775808", [CONF_DOUBLE] = "-1.7976931348623157E308" };
	uint32_t rows, dead = 0;
	const struct conf_row *r = conf_rows(scope, &rows);

	for (uint32_t i = 0; i < rows; i++) {
		if (r[i].effect != CONF_ACTS || r[i].type >= rk_countof(most) || most[r[i].type] == NULL
		    || strstr(r[i].name, word) == NULL)
			continue;
		const char *const value[] = { least[r[i].type], "-1", "0", "1", most[r[i].type] };
		for (uint32_t k = 0; k < rk_countof(value); k++) {
			if (lives(scope == CONF_TOPICS, r[i].name, value[k]))
				continue;
			printf("a node does not live with %s%s=%s\n", scope == CONF_TOPICS ? "a topic's " : "", r[i].name, value[k]);
			dead++;
		}
	}
	return dead;
}

int
main(int argc, char **argv)
{
	const char *word = argc > 1 ? argv[1] : "";

	return each(CONF_BROKERS, word) + each(CONF_TOPICS, word) == 0 ? 0 : 1;
}
