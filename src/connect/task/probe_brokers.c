/* probe_brokers.c - whether a connector's own client can log in to the brokers and use its topics. */
#include "protocol/gen/describe_transactions.h"
#include "src/cmd/client/admin.h"
#include "src/cmd/client/request/describe.h"
#include "src/connect/kafka/producer.h"
#include "src/connect/task/probe.h"

enum { MAY_READ = 1 << 3, MAY_WRITE = 1 << 4, REPORTED_MAX = 20 };

struct inquiry {
	struct connect_connector *connector;
	struct connect_list topics;
	struct kp_metadata_res metadata;
	bool refuses_creation; /* the broker is known to have auto.create.topics.enable=false */
	const char *task_id;   /* a transactional ID to check; NULL: none, or it was not denied */
};

static bool
refuses_creation(struct cmd_client *c, int32_t node)
{
	struct rk_str key = rk_lit("auto.create.topics.enable");
	const struct kp_describe_configs_res_results *r = cmd_node_configs(c, node, false, &key, 1);

	return r != NULL && r->configs.len == 1 && rk_str_is(r->configs.at[0].value, "false");
}

/* Each broker checks the ACLs before it looks for the ID, and this request fences no running task. */
static bool
denies_task_id(struct cmd_client *c, const char *task_id)
{
	struct rk_str id = rk_str_of(task_id);
	struct kp_describe_transactions_req req = { .transactional_ids = { .at = &id, .len = 1 } };
	struct kp_describe_transactions_res res;

	return cmd_client_call(c, CMD_ANY, KP_DESCRIBE_TRANSACTIONS, &req, &res) && res.transaction_states.len == 1
	    && rk_err_of_wire(res.transaction_states.at[0].error_code) == RK_TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
}

static bool
inquire(struct cmd_client *c, void *arg)
{
	struct inquiry *q = arg;
	struct rk_str *names = connect_alloc(&c->arena, q->topics.count, sizeof *names);
	struct cmd_metadata_query query = { names, (int32_t)q->topics.count, .operations = true };

	for (uint32_t i = 0; i < q->topics.count; i++)
		names[i] = rk_str_of(q->topics.at[i]);
	if (!cmd_metadata(c, CMD_ANY, query, &q->metadata))
		return false;
	bool lacks_topic = false;
	for (int32_t i = 0; i < q->metadata.topics.len; i++)
		lacks_topic |= rk_err_of_wire(q->metadata.topics.at[i].error_code) == RK_UNKNOWN_TOPIC_OR_PARTITION;
	q->refuses_creation = lacks_topic && q->connector->plugin->kind == CONNECT_SOURCE && q->metadata.brokers.len > 0
	    && refuses_creation(c, q->metadata.brokers.at[0].node_id);
	if (q->task_id != NULL && !denies_task_id(c, q->task_id))
		q->task_id = NULL;
	return true;
}

static bool
may_reroute(const struct connect_connector *c)
{
	for (const struct cmd_prop *p = c->props.at; p < c->props.at + c->props.count; p++)
		if (rk_after_prefix(p->key, "transforms.") != NULL
		    && (connect_has_suffix(p->key, ".route.by.field")
		        || (connect_has_suffix(p->key, ".type") && (strstr(p->value, "Router") || strstr(p->value, "Filter")))))
			return true;
	return false;
}

/* NULL: the topic can be used. */
static const char *
problem_of(const struct inquiry *q, const struct kp_metadata_res_topics *t)
{
	bool is_source = q->connector->plugin->kind == CONNECT_SOURCE;
	enum rk_err e = rk_err_of_wire(t->error_code);

	if (e == RK_TOPIC_AUTHORIZATION_FAILED
	    || (e == RK_OK && t->topic_authorized_operations >= 0
	        && !(t->topic_authorized_operations & (is_source ? MAY_WRITE : MAY_READ))))
		return is_source ? "the producer is not authorized to write it" : "the consumer is not authorized to read it";
	if (e == RK_UNKNOWN_TOPIC_OR_PARTITION && is_source && q->connector->group_count == 0 && q->refuses_creation)
		return "it does not exist, and the brokers create no topics. Create it, or set topic.creation.default.partitions "
		       "and topic.creation.default.replication.factor";
	return e == RK_INVALID_TOPIC_EXCEPTION ? "its name is invalid" : NULL;
}

void
connect_probe_brokers(struct connect_probe *p, const char *role)
{
	struct connect_connector *c = p->connector;
	bool is_source = c->plugin->kind == CONNECT_SOURCE;
	enum connect_finding finding = is_source ? connect_probe_if_unused(p) : CONNECT_MISSING;
	struct inquiry q = { .connector = c };
	struct connect_admin admin;
	struct connect_error e;

	if (cmd_props_get(&c->settings->props, "bootstrap.servers") == NULL)
		return;
	if (!is_source || !may_reroute(c))
		q.topics = is_source ? p->topics : connect_config_list(&c->of_kind, "topics");
	if (is_source && p->is_take_over && c->settings->is_distributed)
		q.task_id = connect_connector_transactional_id(c, 0);
	connect_connector_admin(c, role, &admin);
	bool good = connect_admin_run(&admin, inquire, &q, 0, &e);
	if (!good && admin.is_unreachable && p->is_take_over)
		connect_probe_report(p, CONNECT_WARNING, "name", "The %s's login and topics were not checked: %s", role, e.text);
	else if (!good)
		connect_probe_report(p, CONNECT_MISSING, "name", "The connector's %s cannot use the brokers: %s", role, e.text);
	else if (q.task_id != NULL)
		connect_probe_report(p, CONNECT_MISSING, "name", "The task cannot start: " CONNECT_DENIED_TASK_ID, q.task_id);
	for (int32_t i = 0, count = 0; good && i < q.metadata.topics.len && count < REPORTED_MAX; i++) {
		const struct kp_metadata_res_topics *t = &q.metadata.topics.at[i];
		const char *problem = problem_of(&q, t);
		if (problem != NULL)
			connect_probe_report(p, finding, "name", "Cannot use the topic %.*s: %s.", CONNECT_SHOWN(t->name), problem);
		bool is_awaited = !is_source && rk_err_of_wire(t->error_code) == RK_UNKNOWN_TOPIC_OR_PARTITION;
		if (is_awaited)
			connect_probe_report(p, CONNECT_WARNING, "topics", "The topic %.*s does not exist yet.", CONNECT_SHOWN(t->name));
		count += problem != NULL || is_awaited;
	}
	connect_admin_free(&admin);
}
