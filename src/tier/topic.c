/* topic.c - creates __remote_log_metadata. */
#include "protocol/gen/create_topics.h"
#include "protocol/gen/keys.h"
#include "src/tier/inside.h"

enum { CONFIGS_MAX = 8, NUMBER_TEXT = 24, TIMEOUT_MS = 10000, PATIENCE_MS = 20000, WEEK_MS = 604800000 };

struct tier_creation {
	struct tier *tier;
	struct tier_call call;
	int64_t began_ms;
	struct kp_create_topics_req request;
	struct kp_create_topics_req_topics topic;
	struct kp_create_topics_req_topics_configs config[CONFIGS_MAX];
	char min_isr[NUMBER_TEXT], retention[NUMBER_TEXT];
};

/* Failures are normal until enough brokers have started. */
static void
on_response(struct tier_call *call, enum rk_err err, const void *response)
{
	struct tier_creation *c = rk_of(call, struct tier_creation, call);
	const struct kp_create_topics_res *res = response;
	struct rk_str why = rk_lit("");

	if (err == RK_OK && res->topics.len == 1) {
		err = rk_err_of_wire(res->topics.at[0].error_code);
		why = res->topics.at[0].error_message.len > 0 ? res->topics.at[0].error_message : why;
	}
	if (err != RK_OK && err != RK_TOPIC_ALREADY_EXISTS && rk_now(c->tier->env) - c->began_ms >= PATIENCE_MS)
		tier_report(c->tier, NULL, RK_OBJECT_OK, "Failed to create " ST_REMOTE_TOPIC ", so nothing is tiered yet (%s). %.*s "
		    "Check rlmm.config.remote.log.metadata.topic.replication.factor.", rk_err_name(err), why.len, why.at);
}

static void
set(struct tier_creation *c, const char *name, const char *value)
{
	rk_assert(c->topic.configs.len < CONFIGS_MAX);
	c->config[c->topic.configs.len++] =
	    (struct kp_create_topics_req_topics_configs){ .name = rk_str_of(name), .value = rk_str_of(value) };
}

static struct tier_creation *
new_creation(struct tier *t)
{
	struct tier_creation *c = rk_new(struct tier_creation);
	struct conf_metadata_topic wanted = conf_metadata_topic(t->conf);

	*c = (struct tier_creation){ .tier = t, .began_ms = rk_now(t->env),
		.call = { .broker = TIER_CONTROLLER, .key = KP_CREATE_TOPICS, .min_version = 2, .max_version = 7,
			.request = &c->request, .done = on_response },
		.request = { .topics = { &c->topic, 1 }, .timeout_ms = TIMEOUT_MS },
		.topic = { .name = rk_lit(ST_REMOTE_TOPIC), .num_partitions = wanted.partitions,
			.replication_factor = wanted.replication_factor, .configs.at = c->config } };
	snprintf(c->min_isr, sizeof c->min_isr, "%d", wanted.min_isr);
	snprintf(c->retention, sizeof c->retention, "%" PRId64, wanted.retention_ms);
	set(c, "cleanup.policy", "delete");
	set(c, "min.insync.replicas", c->min_isr);
	set(c, "remote.storage.enable", "false");
	set(c, "retention.ms", c->retention);
	/* A lost record loses a segment, so the topic must not inherit these defaults. */
	if (t->conf->log_retention_bytes >= 0)
		set(c, "retention.bytes", "-1");
	if (t->conf->unclean_leader_election_enable)
		set(c, "unclean.leader.election.enable", "false");
	/* A default that hastens uploads would give this topic a segment of its own for each of them. */
	struct conf_topic defaults;
	conf_topic_defaults(t->conf, &defaults);
	if (defaults.segment_ms < WEEK_MS)
		set(c, "segment.ms", "604800000");
	return c;
}

struct tier_creation *
tier_topic_create(struct tier *t, struct tier_creation *c)
{
	if (c == NULL)
		c = new_creation(t);
	if (c->call.pending == NULL)
		(void)t->transport->start(t->transport, &c->call);
	return c;
}

void
tier_creation_free(struct tier_creation *c)
{
	if (c != NULL)
		c->tier->transport->cancel(c->tier->transport, &c->call);
	rk_mem_put(c);
}
