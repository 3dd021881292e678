/* admin.c - see admin.h. */
#include "src/connect/kafka/admin.h"
#include "protocol/gen/create_topics.h"
#include "protocol/gen/init_producer_id.h"
#include "src/cmd/client/group.h"
#include "src/cmd/client/request/describe.h"
#include "src/cmd/client/request/retry.h"

enum { REQUEST_MS = 10000, BACKOFF_MS = 10, BACKOFF_MAX_MS = 500 };

void
connect_admin_init(struct connect_admin *a, const struct cmd_props *props)
{
	*a = (struct connect_admin){ 0 };
	connect_props_take(&a->props, props, "");
	connect_props_default(&a->props, "socket.connection.setup.timeout.ms", "5000");
}

void
connect_admin_disconnect(struct connect_admin *a)
{
	if (a->is_open)
		cmd_client_close(&a->client);
	a->is_open = false;
}

void
connect_admin_free(struct connect_admin *a)
{
	connect_admin_disconnect(a);
	cmd_props_free(&a->props);
}

bool
connect_is_permanent(enum rk_err e)
{
	static const enum rk_err permanent[] = { RK_TOPIC_AUTHORIZATION_FAILED, RK_GROUP_AUTHORIZATION_FAILED,
		RK_CLUSTER_AUTHORIZATION_FAILED, RK_TRANSACTIONAL_ID_AUTHORIZATION_FAILED, RK_SASL_AUTHENTICATION_FAILED,
		RK_UNSUPPORTED_SASL_MECHANISM, RK_UNSUPPORTED_VERSION, RK_INVALID_REQUEST, RK_INVALID_CONFIG, RK_POLICY_VIOLATION,
		RK_INVALID_TOPIC_EXCEPTION, RK_INVALID_PARTITIONS, RK_INVALID_REPLICATION_FACTOR, RK_MESSAGE_TOO_LARGE,
		RK_RECORD_LIST_TOO_LARGE, RK_INVALID_RECORD, RK_INVALID_TIMESTAMP, RK_INVALID_GROUP_ID, RK_INVALID_SESSION_TIMEOUT,
		RK_INCONSISTENT_GROUP_PROTOCOL, RK_INVALID_TRANSACTION_TIMEOUT, RK_NON_EMPTY_GROUP,
		RK_UNSUPPORTED_COMPRESSION_TYPE, RK_UNSUPPORTED_FOR_MESSAGE_FORMAT };

	for (uint32_t i = 0; i < rk_countof(permanent); i++)
		if (e == permanent[i])
			return true;
	return false;
}

bool
connect_is_login_error(const struct cmd_client *c)
{
	return c->err == RK_SASL_AUTHENTICATION_FAILED || c->links == 0;
}

bool
connect_admin_connect(struct connect_admin *a)
{
	struct cmd_client *c = &a->client;

	if (a->is_open) {
		cmd_client_forget(c);
	} else {
		a->is_open = true;
		if (!cmd_client_open_as(c, cmd_props_get(&a->props, "bootstrap.servers"), &a->props, false))
			return false;
		c->name = "rookery-connect";
		c->timeout_ms = REQUEST_MS;
	}
	c->give_up_ms = 1; /* the retries are the caller's */
	return true;
}

bool
connect_admin_run(struct connect_admin *a, connect_attempt_fn *attempt, void *arg, int64_t timeout_ms,
    struct connect_error *e)
{
	struct cmd_retry r = { cmd_now_ms() + timeout_ms, BACKOFF_MS, .pause_max_ms = BACKOFF_MAX_MS };

	while (!connect_admin_connect(a) || !attempt(&a->client, arg)) {
		bool is_permanent = connect_is_permanent(a->client.err) && !a->client.issuer_is_down;
		(is_permanent ? connect_fail : connect_retry)(e, "%s", a->client.why);
		a->is_login_error = connect_is_login_error(&a->client);
		a->is_unreachable =
		    a->client.err == RK_BROKER_NOT_AVAILABLE || a->client.err == RK_REQUEST_TIMED_OUT || a->client.issuer_is_down;
		connect_admin_disconnect(a);
		if (!e->retriable || !cmd_retry_pause(&r, NULL))
			return false;
	}
	return true;
}

static bool
get_cluster_id(struct cmd_client *c, void *id)
{
	return cmd_client_brokers(c) && rk_str_copy(id, 64, c->cluster_id) != NULL;
}

bool
connect_admin_cluster_id(struct connect_admin *a, char id[64], struct connect_error *e)
{
	return connect_admin_run(a, get_cluster_id, id, CONNECT_ADMIN_TIMEOUT_MS, e);
}

/* --- topics */

bool
connect_find_leaders(struct cmd_client *c, const char *topic, bool auto_create, int32_t **leaders, int32_t *count)
{
	struct rk_str name = rk_str_of(topic);
	struct kp_metadata_res res;

	if (!cmd_metadata(c, CMD_ANY, (struct cmd_metadata_query){ &name, 1, .auto_create = auto_create }, &res))
		return false;
	if (res.topics.len != 1 || (res.topics.at[0].error_code == 0 && res.topics.at[0].partitions.len <= 0))
		return cmd_client_fail(c, RK_LEADER_NOT_AVAILABLE, "the broker has no metadata for it yet");
	const struct kp_metadata_res_topics *t = res.topics.at;
	if (!cmd_client_good(c, t->error_code, RK_STR_NULL))
		return false;
	*count = t->partitions.len;
	*leaders = connect_alloc(&c->arena, (size_t)*count, sizeof **leaders);
	for (int32_t i = 0; i < *count; i++)
		(*leaders)[i] = -1;
	for (int32_t i = 0; i < *count; i++)
		if (t->partitions.at[i].partition_index >= 0 && t->partitions.at[i].partition_index < *count)
			(*leaders)[t->partitions.at[i].partition_index] = t->partitions.at[i].leader_id;
	return true;
}

static bool
has_leaders(struct cmd_client *c, const char *topic)
{
	int32_t *leaders, count;

	if (!connect_find_leaders(c, topic, false, &leaders, &count))
		return false;
	for (int32_t i = 0; i < count; i++)
		if (leaders[i] < 0)
			return cmd_client_fail(c, RK_LEADER_NOT_AVAILABLE, "partition %d has no leader", i);
	return true;
}

static bool
create_topic(struct cmd_client *c, void *arg)
{
	const struct connect_topic *want = arg;
	struct kp_create_topics_req_topics topic = { .name = rk_str_of(want->name), .num_partitions = want->partitions,
		.replication_factor = (int16_t)want->replicas };
	struct kp_create_topics_req req = { .topics = { &topic, 1 }, .timeout_ms = CONNECT_ADMIN_TIMEOUT_MS };
	struct kp_create_topics_res res;

	if (has_leaders(c, want->name))
		return true;
	if (c->err != RK_UNKNOWN_TOPIC_OR_PARTITION)
		return want->needs_no_leaders && c->err == RK_LEADER_NOT_AVAILABLE;
	topic.configs.len = want->configs == NULL ? 0 : (int32_t)want->configs->count;
	topic.configs.at = connect_alloc(&c->arena, (size_t)topic.configs.len, sizeof *topic.configs.at);
	for (int32_t i = 0; i < topic.configs.len; i++) {
		topic.configs.at[i].name = rk_str_of(want->configs->at[i].key);
		topic.configs.at[i].value = rk_str_of(want->configs->at[i].value);
	}
	if (!cmd_client_call(c, CMD_DECIDER, KP_CREATE_TOPICS, &req, &res))
		return false;
	for (int32_t i = 0; i < res.topics.len; i++)
		if (rk_err_of_wire(res.topics.at[i].error_code) != RK_TOPIC_ALREADY_EXISTS
		    && !cmd_client_good(c, res.topics.at[i].error_code, res.topics.at[i].error_message))
			return false;
	return want->needs_no_leaders || has_leaders(c, want->name);
}

bool
connect_admin_create(struct connect_admin *a, const struct connect_topic *t, struct connect_error *e)
{
	return connect_admin_run(a, create_topic, (void *)t, CONNECT_ADMIN_TIMEOUT_MS, e)
	    || connect_wrap(e, "Cannot create the topic %s", t->name);
}

static bool
check_compacted(struct cmd_client *c, void *topic)
{
	struct rk_str key = rk_lit("cleanup.policy"), name = rk_str_of(topic);
	struct cmd_config_query q = { CMD_TOPIC_CONFIG, &name, 1, &key, .key_count = 1 };
	struct kp_describe_configs_res res;

	if (!cmd_describe_configs(c, CMD_ANY, q, &res))
		return false;
	for (int32_t i = 0; i < res.results.len; i++) {
		const struct kp_describe_configs_res_results *r = &res.results.at[i];
		if (rk_err_of_wire(r->error_code) != RK_TOPIC_AUTHORIZATION_FAILED
		    && !cmd_client_good(c, r->error_code, r->error_message))
			return false;
		if (r->configs.len == 1 && !rk_str_is(r->configs.at[0].value, "compact"))
			return cmd_client_fail(c, RK_INVALID_CONFIG,
			    "it has cleanup.policy=%.*s, so records may be lost. Set cleanup.policy=compact",
			    CONNECT_SHOWN(r->configs.at[0].value));
	}
	return true;
}

bool
connect_admin_check_compacted(struct connect_admin *a, const char *topic, struct connect_error *e)
{
	return connect_admin_run(a, check_compacted, (void *)topic, CONNECT_ADMIN_TIMEOUT_MS, e)
	    || connect_wrap(e, "Cannot use the topic %s", topic);
}

/* --- transactions */

static bool
fence(struct cmd_client *c, void *id)
{
	struct kp_init_producer_id_req req;
	struct kp_init_producer_id_res res;
	int32_t node;

	kp_defaults(kp_api(KP_INIT_PRODUCER_ID)->req, &req);
	req.transactional_id = rk_str_of(id);
	req.transaction_timeout_ms = 1000;
	return cmd_coordinator(c, 1, req.transactional_id, &node)
	    && cmd_client_call(c, node, KP_INIT_PRODUCER_ID, &req, &res) && cmd_client_good(c, res.error_code, RK_STR_NULL);
}

bool
connect_admin_fence(struct connect_admin *a, const char *id, struct connect_error *e)
{
	return connect_admin_run(a, fence, (void *)id, CONNECT_ADMIN_TIMEOUT_MS, e)
	    || connect_wrap(e, "Cannot fence the transactional ID %s", id);
}
