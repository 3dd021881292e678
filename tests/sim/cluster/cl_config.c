/* cl_config.c - an administrator who changes dynamic configs at any moment. See cluster.h.
 *
 * A change goes to a topic, to one broker or to all brokers, whichever nodes are down. The values keep what the
 * checkers rely on: no retention that deletes records, no unclean election, no limit that locks the clients out. The
 * request fuzzers (cl_babble.c) set any value on their own topics and groups.
 *
 * Every dynamic key of a topic or broker that has an effect must be in the table, be changed by tier/ti_operator.c,
 * or be excluded by name. */
#include "protocol/gen/incremental_alter_configs.h"
#include "protocol/gen/keys.h"
#include "tests/sim/tier/tier.h"
#include "tests/sim/world/limits.h"

#define FOREVER "9223372036854775807"

enum { TOPIC_RESOURCE = 2, BROKER_RESOURCE = 4, SET = 0, DELETE = 1, TIMEOUT = 10 * SECOND };
enum scope {
	ANY_TOPIC, /* also brokers, through the key's synonym */
	KEYED,     /* only the compacted topic of cl_keyed.c */
	BROKER,
};
enum { PREALLOCATE, CACHING, MIN_ISR, MOVE_RATE };

static const struct key {
	const char *name;
	enum scope scope;
	const char *values; /* separated by spaces; _ is the empty string */
} keys[] = {
	[PREALLOCATE] = { "preallocate", ANY_TOPIC, "true false" },
	[CACHING] = { "write.caching", ANY_TOPIC, "true false" },
	[MIN_ISR] = { "min.insync.replicas", ANY_TOPIC, NULL },
	[MOVE_RATE] = { "replica.alter.log.dirs.io.max.bytes.per.second", BROKER, "2000 10000 " FOREVER },
	{ "internal.segment.bytes", ANY_TOPIC, "4096 20000 1048576" },
	{ "segment.bytes", ANY_TOPIC, "1048576 2000000" },
	{ "segment.ms", ANY_TOPIC, "1000 5000 604800000" },
	{ "segment.jitter.ms", ANY_TOPIC, "0 300" },
	{ "segment.index.bytes", ANY_TOPIC, "60 400 10485760" },
	{ "index.interval.bytes", ANY_TOPIC, "0 300 4096" },
	{ "flush.messages", ANY_TOPIC, "1 5 " FOREVER },
	{ "flush.ms", ANY_TOPIC, "0 50 " FOREVER },
	{ "file.delete.delay.ms", ANY_TOPIC, "0 500 60000" },
	{ "max.message.bytes", ANY_TOPIC, "100000 1048588" },
	{ "max.decompressed.message.bytes", ANY_TOPIC, "10000000 2147483639" },
	{ "retention.ms", ANY_TOPIC, "-1 86400000" },
	{ "retention.bytes", ANY_TOPIC, "-1 1000000000" },
	{ "message.timestamp.type", ANY_TOPIC, "CreateTime LogAppendTime" },
	{ "message.timestamp.after.max.ms", ANY_TOPIC, "3600000 " FOREVER },
	{ "message.timestamp.before.max.ms", ANY_TOPIC, "3600000 " FOREVER },
	{ "min.cleanable.dirty.ratio", ANY_TOPIC, "0 0.01 0.5" },
	{ "delete.retention.ms", ANY_TOPIC, "3600000 " FOREVER },
	{ "unclean.leader.election.enable", ANY_TOPIC, "false" },
	{ "leader.replication.throttled.replicas", ANY_TOPIC, "* _" },
	{ "follower.replication.throttled.replicas", ANY_TOPIC, "* _" },
	{ "compression.gzip.level", ANY_TOPIC, "1 9" },
	{ "compression.lz4.level", ANY_TOPIC, "1 9" },
	{ "compression.zstd.level", ANY_TOPIC, "1 3" },
	{ "errors.deadletterqueue.group.enable", KEYED, "true false" },
	{ "cleanup.policy", KEYED, "compact compact delete compact,delete" },
	{ "delete.retention.ms", KEYED, "0 0 2000 86400000" },
	{ "compression.type", KEYED, "producer uncompressed lz4 snappy gzip zstd" },
	{ "min.compaction.lag.ms", KEYED, "0 500" },
	{ "max.compaction.lag.ms", KEYED, "1000 " FOREVER },
	{ "log.cleaner.backoff.ms", BROKER, "100 300 15000" },
	{ "log.cleaner.threads", BROKER, "1 2" },
	{ "log.cleaner.dedupe.buffer.size", BROKER, "1000000 134217728" },
	{ "log.cleaner.io.buffer.load.factor", BROKER, "0.5 0.9" },
	{ "log.cleaner.io.max.bytes.per.second", BROKER, "20000 1e9" },
	{ "leader.replication.throttled.rate", BROKER, "200000 " FOREVER },
	{ "follower.replication.throttled.rate", BROKER, "200000 " FOREVER },
	{ "num.replica.fetchers", BROKER, "1 2" },
	{ "num.network.threads", BROKER, "2 3" },
	{ "num.io.threads", BROKER, "8 10" },
	{ "num.recovery.threads.per.data.dir", BROKER, "1 2" },
	{ "background.threads", BROKER, "10 12" },
	{ "cordoned.log.dirs", BROKER, "_" },
	{ "group.consumer.assignment.interval.ms", BROKER, "0 1000" },
	{ "group.share.assignment.interval.ms", BROKER, "0 1000" },
	{ "group.streams.assignment.interval.ms", BROKER, "0 1000" },
	{ "max.connection.creation.rate", BROKER, "100000 2147483647" },
	{ "max.connections", BROKER, "100000 2147483647" },
	{ "max.connections.per.ip", BROKER, "100000 2147483647" },
	{ "max.connections.per.ip.overrides", BROKER, "_ 127.0.0.9:5" },
	{ "producer.id.expiration.ms", BROKER, "3600000 86400000" },
	{ "transaction.partition.verification.enable", BROKER, "true" },
	{ "rookery.scrub.bytes.per.second", BROKER, "0 20000 10000000" },
	{ "rookery.scrub.interval.ms", BROKER, "1000 5000 86400000" },
	{ "mirror.metadata.refresh.interval.ms", BROKER, "500 5000" },
	{ "mirror.num.replica.fetchers", BROKER, "1 2 3" },
	{ "mirror.replication.throttled.rate", BROKER, "10000 " FOREVER },
};
enum { MIRROR_KEYS = 3, GENERAL_KEYS = rk_countof(keys) - MIRROR_KEYS }; /* the last rows change only with --mirror */

/* The simulator has no TLS and no config providers, and its clients rely on one listener and on their
 * dead-letter topic. The logging keys change only log lines. cl_racks.c changes min.insync.racks, and
 * cl_user_groups.c the user groups. The operator of --mirror has the mirror.* configs of topics set. cl_state.c
 * lowers the bound for client state. Only the plan moves replicas. */
static const char *const excluded[] = { "sasl.", "ssl.", "listener", "config.providers", "rookery.logging.",
	"rookery.balance.", "rookery.maintenance.", "rookery.repair.",
	"errors.deadletterqueue.topic.name.prefix", "errors.deadletterqueue.auto.create.topics.enable", "min.insync.racks",
	"rookery.user.groups.", "rookery.state.max.bytes", "mirror.keep.history", "mirror.read.only" };

static const char *
broker_name(const struct key *k)
{
	return k->scope == BROKER ? k->name : conf_row_find(CONF_TOPICS, rk_str_of(k->name))->synonym;
}

static bool
is_covered(enum conf_scope scope, const char *name)
{
	for (uint32_t i = 0; i < rk_countof(excluded); i++)
		if (strncmp(name, excluded[i], strlen(excluded[i])) == 0)
			return true;
	for (const struct key *k = keys; k < keys + rk_countof(keys); k++) {
		const char *its = scope == CONF_BROKERS ? broker_name(k) : k->name;
		if (its != NULL && strcmp(its, name) == 0)
			return true;
	}
	return ti_operator_changes(name);
}

static void
check_coverage(struct cl *cl, enum conf_scope scope)
{
	uint32_t count;
	const struct conf_row *rows = conf_rows(scope, &count);

	for (const struct conf_row *r = rows; r < rows + count; r++)
		if (r->mode != CONF_READ_ONLY && r->effect == CONF_ACTS && !is_covered(scope, r->name))
			cl_fail(cl, "the dynamic config %s is missing in tests/sim/cluster/cl_config.c", r->name);
}

static struct rk_str
some_value(struct cl *cl, const struct key *k, char text[static 16])
{
	struct rk_str got = RK_STR_NULL;
	int64_t seen = 0;

	if (k == &keys[MIN_ISR]) {
		snprintf(text, 16, "%d", cl->plan.min_isr + (int)sim_below(cl->sim, cl->plan.factor - cl->plan.min_isr + 1));
		return rk_str_of(text);
	}
	for (const char *at = k->values; *at != '\0'; at += *at == ' ') {
		struct rk_str word = { at, (int32_t)strcspn(at, " ") };
		if (sim_below(cl->sim, ++seen) == 0)
			got = word;
		at += word.len;
	}
	/* Such a share of a smaller buffer holds no key, and the cleaner rightly gives the partition up. */
	for (uint32_t i = 0; strcmp(k->name, "log.cleaner.dedupe.buffer.size") == 0 && sim_limits_describe(i) != NULL; i++)
		if (strstr(sim_limits_describe(i), "log.cleaner.io.buffer.load.factor=") != NULL)
			return rk_lit("134217728");
	/* Only the scrub repairs an epoch checkpoint that disagrees with one batch; see damage_epochs. */
	if (strcmp(k->name, "rookery.scrub.bytes.per.second") == 0 && rk_str_is(got, "0") && !cl_tier && cl->plan.factor >= 3)
		return rk_lit("20000");
	return rk_str_is(got, "_") ? rk_lit("") : got;
}

/* A change of min.insync.replicas empties the ELR, as in Kafka, and the ELR is what makes a loss survivable. */
static bool
is_allowed(const struct cl *cl, const struct key *k)
{
	if (k == &keys[CACHING])
		return cl->plan.switches;
	if (k == &keys[MIN_ISR])
		return cl->plan.fault[CL_LOSE] == 0;
	if (strstr(k->name, ".scrub.") != NULL) /* damage must be found before the end */
		return cl->plan.fault[CL_DAMAGE] == 0;
	return k->scope != KEYED || cl->plan.keyed;
}

/* A seed changes a few keys often, so that they go back and forth, and the others rarely. */
static const struct key *
some_key(struct cl *cl)
{
	uint64_t choice = (uint64_t)sim_below(cl->sim, 8);

	if (cl_mirror && sim_chance(cl->sim, 200000))
		return &keys[GENERAL_KEYS + sim_below(cl->sim, MIRROR_KEYS)];
	if (choice < 3 && cl->plan.switches)
		return &keys[CACHING];
	if (choice == 0)
		return &keys[PREALLOCATE];
	if (choice == 3 && cl->plan.jbod)
		return &keys[MOVE_RATE];
	if (choice < 6)
		return &keys[rk_hash(&cl->seed, sizeof cl->seed, choice % 2) % GENERAL_KEYS];
	return &keys[sim_below(cl->sim, GENERAL_KEYS)];
}

static void
changed(struct cl_ask *a, const void *res)
{
	const struct kp_incremental_alter_configs_res *r = res;
	const struct key *k = &keys[a->op];

	if (r != NULL && r->responses.len == 1 && r->responses.at[0].error_code != 0)
		cl_tell(a->conn->who->cl, "config %s: %s %.*s", k->name, rk_err_name(rk_err_of_wire(r->responses.at[0].error_code)),
		    (int)rk_max(r->responses.at[0].error_message.len, 0), r->responses.at[0].error_message.at);
}

static void
change(struct cl *cl, const struct key *k)
{
	struct kp_incremental_alter_configs_req q;
	char value[16], id[16] = "";
	struct kp_incremental_alter_configs_req_resources_configs c = { .name = rk_str_of(k->name),
		.config_operation = k->scope != KEYED && sim_chance(cl->sim, 150000) ? DELETE : SET,
		.value = some_value(cl, k, value) };
	struct kp_incremental_alter_configs_req_resources r = { .resource_type = TOPIC_RESOURCE, .configs = { &c, 1 },
		.resource_name = rk_str_of(cl->topic[sim_below(cl->sim, cl->plan.topics)].name) };

	if (k->scope == BROKER || (k->scope == ANY_TOPIC && broker_name(k) != NULL && sim_chance(cl->sim, 300000))) {
		if (sim_chance(cl->sim, 500000))
			snprintf(id, sizeof id, "%d", cl->node[cl_some_broker(cl)].id);
		r.resource_type = BROKER_RESOURCE;
		r.resource_name = rk_str_of(id);
		c.name = rk_str_of(broker_name(k));
	} else if (k->scope == KEYED || (cl->plan.keyed && k != &keys[MIN_ISR] && sim_chance(cl->sim, 300000))) {
		r.resource_name = rk_lit(CL_KEYED_TOPIC);
	}
	cl_tell(cl, "config of %s '%.*s': %.*s=%.*s", r.resource_type == TOPIC_RESOURCE ? "topic" : "broker",
	    r.resource_name.len, r.resource_name.at, c.name.len, c.name.at, c.config_operation == SET ? c.value.len : 9,
	    c.config_operation == SET ? c.value.at : "(deleted)");
	kp_defaults(&kp_incremental_alter_configs_req_d, &q);
	q.resources.at = &r;
	q.resources.len = 1;
	int32_t to = id[0] != 0 ? atoi(id) - 1 : cl_some_broker(cl);
	cl_ask(&cl->configurer, to, KP_INCREMENTAL_ALTER_CONFIGS, 1, &q, TIMEOUT, changed, NULL)->op = (uint32_t)(k - keys);
}

static void
act(void *arg, bool lost)
{
	struct cl *cl = arg;

	if (lost || !cl->chaos)
		return;
	const struct key *k = some_key(cl);
	if (is_allowed(cl, k))
		change(cl, k);
	cl_after(cl, 1 + sim_below(cl->sim, cl->plan.config_gap_us), act, cl);
}

void
cl_config_start(struct cl *cl)
{
	if (cl->plan.config_gap_us == 0)
		return;
	check_coverage(cl, CONF_TOPICS);
	check_coverage(cl, CONF_BROKERS);
	if (cl->configurer.cl == NULL)
		cl_client_init(cl, &cl->configurer, CL_CLIENT_PLACE + 7);
	cl_after(cl, 1, act, cl);
}
