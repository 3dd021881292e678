/* survey_throttle.c - finds the throttles that moves have left behind, and takes them away.
 *
 * The cluster is asked what is there, and nothing is remembered: a command that was killed leaves nothing that the next
 * one would not find. */
#include "src/cmd/ops/survey.h"

static const struct cmd_set of_topic[] = {
    {"leader.replication.throttled.replicas", NULL}, {"follower.replication.throttled.replicas", NULL}};
static const struct cmd_set of_broker[] = {
    {"leader.replication.throttled.rate", NULL}, {"follower.replication.throttled.rate", NULL}};

enum cmd_throttled
cmd_topic_throttled(const struct cmd_survey *s, const struct cmd_topic *t)
{
	enum cmd_throttled how = CMD_FREE;

	for (uint32_t i = 0; i < rk_countof(of_topic); i++) {
		struct rk_str list = cmd_topic_config(s, t, of_topic[i].name).value;
		if (list.len > 0 && how != CMD_SOME_REPLICAS)
			how = rk_str_is(list, "*") ? CMD_ALL_REPLICAS : CMD_SOME_REPLICAS;
	}
	return how;
}

static bool
has_rate(const struct cmd_site *b)
{
	return cmd_site_config(b, of_broker[0].name).origin == CMD_OF_BROKER
	       || cmd_site_config(b, of_broker[1].name).origin == CMD_OF_BROKER;
}

bool
cmd_throttle_unlist(struct cmd_client *c, const struct rk_str *topic, uint32_t topics)
{
	struct cmd_change *change = rk_arena_get(&c->arena, topics, sizeof *change);

	for (uint32_t i = 0; i < topics; i++)
		change[i] = (struct cmd_change){topic[i], of_topic, rk_countof(of_topic)};
	return cmd_admin_topics(c, change, topics);
}

bool
cmd_survey_unthrottle(struct cmd_survey *s, const struct rk_str *own, uint32_t owns, bool all, bool *any)
{
	struct rk_str *left = rk_arena_get(&s->c.arena, s->view.topics, sizeof *left);
	uint32_t lefts = 0, meant = 0;

	for (uint32_t i = 0; i < s->view.topics; i++) {
		enum cmd_throttled how = cmd_topic_throttled(s, &s->view.topic[i]);
		if (how == CMD_ALL_REPLICAS && !all)
			meant++;
		else if (how != CMD_FREE)
			left[lefts++] = s->view.topic[i].name;
	}
	/* The rates first: while a list is left, the doctor tells of it. A broker may not have heard yet of a rate that was
	 * set a moment ago, so with lists all are asked. */
	bool listed = *any = lefts + owns > 0;
	for (uint32_t i = 0; i < s->sites && (listed || meant == 0); i++) {
		const struct cmd_site *b = &s->site[i];
		if (b->fenced || b->why != NULL || (!listed && !has_rate(b)))
			continue;
		*any = true;
		if (!cmd_admin_config(&s->c, b->id, CMD_BROKER_CONFIG, rk_arena_print(&s->c.arena, "%" PRId32, b->id).at,
			of_broker, rk_countof(of_broker)))
			return false;
	}
	return cmd_throttle_unlist(&s->c, own, owns) && cmd_throttle_unlist(&s->c, left, lefts);
}
