/* po_admin.c - administrators that change policies, defaults and topics at random, in bursts that share a batch. */
#include "protocol/gen/alter_configs.h"
#include "protocol/gen/alter_partition_reassignments.h"
#include "protocol/gen/create_partitions.h"
#include "protocol/gen/create_topics.h"
#include "protocol/gen/delete_topics.h"
#include "protocol/gen/incremental_alter_configs.h"
#include "protocol/gen/keys.h"
#include "protocol/gen/metadata.h"
#include "src/meta/policy/cache.h"
#include "src/meta/policy/enforce.h"
#include "tests/sim/cluster/cl_bugs.h"
#include "tests/sim/policy/policy.h"

typedef struct kp_incremental_alter_configs_req_resources_configs change;
enum { CLIENTS = 4, PROBES = 30, TIMEOUT_MS = 5000 };

bool cl_policy;
const struct po_key_row po_keys[PO_KEYS] = {
	[PO_MODE] = { "mode", { "warn", "enforce", "enforce" } },
	[PO_DELETE] = { "delete.enable", { "false", "true", "true" } },
	[PO_PARTITIONS_MIN] = { "partitions.min", { "1", "2", "3" } },
	[PO_PARTITIONS_MAX] = { "partitions.max", { "2", "3", "5" } },
	[PO_FACTOR_MIN] = { "replication.factor.min", { "1", "2", "2" } },
	[PO_FACTOR_MAX] = { "replication.factor.max", { "1", "2", "3" } },
	[PO_BYTES_MAX] = { "config.retention.bytes.max", { "1000", "2000", "-1" } },
	[PO_TOTAL_TOPICS] = { "total.topics.max", { "2", "4", "6" } },
	[PO_TOTAL_PARTITIONS] = { "total.partitions.max", { "6", "12", "20" } },
	[PO_TOTAL_BYTES] = { "total.retention.bytes.max", { "8000", "16000", "40000" } },
};

static struct {
	struct cl *cl;
	struct cl_client clients[CLIENTS];
	struct rk_arena arena; /* of the request that is being sent */
	const struct po_key_row *keys[3]; /* a seed uses few rules, because all together refuse nearly everything */
	uint32_t probes, probes_refused;
	bool probing;
	const char *expected; /* the rule that forbids the probe in flight */
} admin;

static int32_t
below(int64_t n)
{
	return (int32_t)sim_below(admin.cl->sim, n);
}

static struct rk_str
some_topic(void)
{
	int n = below(PO_TOPICS);

	return rk_arena_print(&admin.arena, "p.%c.%d", 'a' + n / PO_NAMES, n % PO_NAMES);
}

static struct rk_str
some_bytes(void)
{
	static const char *const values[] = { NULL, NULL, "1000", "1000", "2000", "3000", "-1" };

	return rk_str_of(values[below(rk_countof(values))]);
}

static void
ignore(struct cl_ask *ask, const void *response)
{
	(void)ask, (void)response;
}

static struct cl_ask *
request(int16_t key, int16_t version, const void *body, cl_done *done)
{
	struct cl_client *client = &admin.clients[below(CLIENTS)];

	return cl_ask(client, cl_some_broker(admin.cl), key, version, body, TIMEOUT_MS * MS, done, NULL);
}

static void
alter(int8_t type, struct rk_str resource, change *changes, int32_t count)
{
	struct kp_incremental_alter_configs_req_resources r = { .resource_type = type, .resource_name = resource,
		.configs = { changes, count } };

	for (int32_t i = 0; i < count; i++)
		changes[i].config_operation = changes[i].value.len < 0;
	request(KP_INCREMENTAL_ALTER_CONFIGS, 1, &(struct kp_incremental_alter_configs_req){ .resources = { &r, 1 } }, ignore);
}

/* Any request may be the first to be committed, so each one repeats the selectors. */
static void
change_policy(void)
{
	const struct po_key_row *key = admin.keys[below(rk_countof(admin.keys))];
	struct rk_str name = rk_arena_print(&admin.arena, "rookery.policy.%c.%s", 'a' + below(PO_POLICIES), key->name);
	change changes[] = {
		{ .name = rk_lit("rookery.policy.a.topics.prefix"), .value = rk_lit("p.a.") },
		{ .name = rk_lit("rookery.policy.b.topics"), .value = rk_lit("p[.]b[.][0-9]") },
		{ .name = rk_lit("rookery.policy.c.topics"), .value = rk_lit("p\\..*") },
		{ .name = rk_lit("rookery.policy.c.topics.exclude"), .value = rk_lit(".*0") },
		{ .name = name, .value = rk_str_of(below(4) == 0 ? NULL : key->values[below(3)]) },
	};

	alter(PO_BROKER_RESOURCE, rk_lit(""), changes, rk_countof(changes));
}

static void
change_default(void)
{
	alter(PO_BROKER_RESOURCE, rk_lit(""), &(change){ .name = rk_lit("log.retention.bytes"), .value = some_bytes() }, 1);
}

static void
configure(void)
{
	struct kp_alter_configs_req_resources_configs c = { .name = rk_lit("retention.bytes"), .value = some_bytes() };
	struct kp_alter_configs_req_resources r = { .resource_type = PO_TOPIC_RESOURCE, .resource_name = some_topic(),
		.configs = { &c, c.value.len > 0 } };

	if (below(2) == 0)
		alter(PO_TOPIC_RESOURCE, r.resource_name, &(change){ .name = c.name, .value = c.value }, 1);
	else
		request(KP_ALTER_CONFIGS, 2, &(struct kp_alter_configs_req){ .resources = { &r, 1 } }, ignore);
}

static struct kp_create_topics_req_topics
new_topic(struct rk_str name)
{
	struct kp_create_topics_req_topics_configs *c = rk_arena_get(&admin.arena, 1, sizeof *c);
	struct kp_create_topics_req_topics t = { .name = name, .num_partitions = 1 + below(4), .configs.at = c };

	*c = (struct kp_create_topics_req_topics_configs){ rk_lit("retention.bytes"), some_bytes() };
	t.configs.len = c->value.len > 0;
	t.replication_factor = (int16_t)(1 + below(admin.cl->plan.brokers));
	return t;
}

static void
create(void)
{
	struct kp_create_topics_req_topics topics[3];

	for (size_t i = 0; i < rk_countof(topics); i++)
		topics[i] = new_topic(some_topic());
	request(KP_CREATE_TOPICS, 7, &(struct kp_create_topics_req){ .topics = { topics, rk_countof(topics) },
	    .timeout_ms = TIMEOUT_MS, .validate_only = below(5) == 0 }, ignore);
}

static void
auto_create(void)
{
	struct kp_metadata_req_topics t = { .name = some_topic() };

	request(KP_METADATA, 9, &(struct kp_metadata_req){ .topics = { &t, 1 }, .allow_auto_topic_creation = true }, ignore);
}

static void
grow(void)
{
	struct kp_create_partitions_req_topics t = { .name = some_topic(), .assignments.len = -1 };

	t.count = 2 + below(PO_PARTITIONS - 2);
	request(KP_CREATE_PARTITIONS, 3, &(struct kp_create_partitions_req){ .topics = { &t, 1 }, .timeout_ms = TIMEOUT_MS },
	    ignore);
}

static void
reassign(void)
{
	int32_t ids[CL_NODES], count = 0;

	for (uint32_t i = 0; i < admin.cl->nodes; i++)
		if (admin.cl->node[i].broker && below(2) == 0)
			ids[count++] = admin.cl->node[i].id;
	struct kp_alter_partition_reassignments_req_topics_partitions p = { .partition_index = below(2),
		.replicas = { ids, count > 0 ? count : -1 } };
	struct kp_alter_partition_reassignments_req_topics t = { .name = some_topic(), .partitions = { &p, 1 } };
	request(KP_ALTER_PARTITION_REASSIGNMENTS, 1, &(struct kp_alter_partition_reassignments_req){ .topics = { &t, 1 },
	    .timeout_ms = TIMEOUT_MS, .allow_replication_factor_change = true }, ignore);
}

static void
delete(void)
{
	struct rk_str name = some_topic();

	request(KP_DELETE_TOPICS, 5, &(struct kp_delete_topics_req){ .topic_names = { &name, 1 }, .timeout_ms = TIMEOUT_MS },
	    ignore);
}

static void
act(void *arg, bool lost)
{
	static void (*const actions[])(void) = { change_policy, change_policy, change_default, configure, create, create,
		auto_create, grow, reassign, delete, delete };
	struct cl *cl = arg;

	if (lost || !cl->chaos)
		return;
	for (int n = 1 + below(6); n > 0; n--)
		actions[below(rk_countof(actions))]();
	rk_arena_reset(&admin.arena);
	cl_after(cl, 1 + below(400 * MS), act, cl);
}

/* --- After the faults: the controller and the model must agree on topics that are only validated */

static void
on_probe(struct cl_ask *ask, const void *response)
{
	const struct kp_create_topics_res *r = response;
	enum rk_err err = r == NULL || r->topics.len != 1 ? RK_REQUEST_TIMED_OUT : rk_err_of_wire(r->topics.at[0].error_code);

	admin.probing = false;
	if ((err != RK_OK && err != RK_POLICY_VIOLATION) || (uint64_t)ask->number != po_changes())
		return;
	admin.probes++;
	admin.probes_refused += err != RK_OK;
	if ((err == RK_OK) != (admin.expected == NULL))
		cl_fail(admin.cl, "a new topic gets %s, but it breaks %s", rk_err_name(err),
		    admin.expected == NULL ? "no rule" : admin.expected);
	if (admin.probes == PROBES)
		cl_tell(admin.cl, "policies: %" PRIu64 " records checked, %u of %d probes refused", po_changes(),
		    admin.probes_refused, PROBES);
}

bool
po_done(struct cl *cl, char why[256])
{
	if (admin.cl != cl || admin.probes >= PROBES)
		return true;
	snprintf(why, 256, "only %u topics were validated against the policies", admin.probes);
	if (admin.probing)
		return false;
	int tenant = below(PO_TENANTS);
	struct kp_create_topics_req_topics t = new_topic(rk_arena_print(&admin.arena, "p.%c.9", 'a' + tenant));
	admin.expected = po_forbids(tenant, t.num_partitions, t.replication_factor,
	    t.configs.len > 0 ? atoi(t.configs.at->value.at) : 0);
	admin.probing = true;
	request(KP_CREATE_TOPICS, 7, &(struct kp_create_topics_req){ .topics = { &t, 1 }, .timeout_ms = TIMEOUT_MS,
	    .validate_only = true }, on_probe)->number = (int64_t)po_changes();
	return false;
}

void
po_start(struct cl *cl)
{
	if (!cl_policy)
		return;
	memset(&admin, 0, sizeof admin);
	admin.cl = cl;
	rk_arena_init(&admin.arena, SIZE_MAX);
	for (uint32_t i = 0; i < CLIENTS; i++)
		cl_client_init(cl, &admin.clients[i], CL_CLIENT_PLACE + i);
	for (size_t i = 0; i < rk_countof(admin.keys); i++)
		admin.keys[i] = &po_keys[below(PO_KEYS)];
	po_check_start(cl);
	cl_after(cl, 1, act, cl);
}

void
po_shut_down(void)
{
	if (admin.cl == NULL)
		return;
	for (uint32_t i = 0; i < CLIENTS; i++)
		cl_client_free(&admin.clients[i]);
	rk_arena_free(&admin.arena);
	po_check_start(NULL);
	admin.cl = NULL;
}

/* --- Planted bugs (sim.am: --wrap) */

enum rk_err __real_meta_policy_check(struct meta_plan *, const struct meta_topic_change *, struct rk_str *);
enum rk_err __wrap_meta_policy_check(struct meta_plan *, const struct meta_topic_change *, struct rk_str *);

enum rk_err
__wrap_meta_policy_check(struct meta_plan *p, const struct meta_topic_change *c, struct rk_str *why)
{
	if (cl_bug_is(CL_BUG_POLICY_REASSIGN) && c->action == META_REASSIGN)
		return RK_OK;
	if (cl_bug_is(CL_BUG_POLICY_TOTALS))
		meta_policy_on_request(p->image);
	return __real_meta_policy_check(p, c, why);
}
