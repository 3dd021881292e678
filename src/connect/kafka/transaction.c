/* transaction.c - a producer's ID, and its requests to the transaction coordinator; see sender.h. */
#include "protocol/gen/add_partitions_to_txn.h"
#include "protocol/gen/end_txn.h"
#include "protocol/gen/init_producer_id.h"
#include "src/cmd/client/group.h"
#include "src/connect/kafka/sender.h"
#include "src/host/connect/system.h"

/* The version of all three requests: the last AddPartitionsToTxn for clients, and the first InitProducerId that
 * can raise the caller's own epoch. */
enum { VERSION_MAX = 3 };
enum { RENEW_MS = 3600000 };

static bool
reach_coordinator(struct connect_sender *s, struct cmd_client *c)
{
	return (s->task_id.len < 0 || s->coordinator >= 0 || cmd_coordinator(c, 1, s->task_id, &s->coordinator))
	    && connect_sender_reach(s, c, s->coordinator);
}

/* The coordinator forgets an ID that has no transactions, and its next producer would then fence nobody. A new epoch
 * keeps the ID. It restarts the sequences, so no batch may be in doubt. */
static bool
must_renew(const struct connect_sender *s)
{
	if (s->task_id.len < 0 || s->transactional_id.len >= 0 || host_clock_ms() - s->epoch_ms < RENEW_MS)
		return false;
	rk_list_each(&s->active, m) {
		const struct connect_producer_topic *t = rk_of(m, struct connect_producer_topic, active);
		for (int32_t i = 0; i < t->count; i++)
			if (t->partitions[i].batch_count > 0)
				return false;
	}
	return s->can_bump_epoch;
}

static bool
request_epoch(struct connect_sender *s, struct cmd_client *c)
{
	struct kp_init_producer_id_req req = { .transactional_id = s->task_id,
		.transaction_timeout_ms = (int32_t)s->transaction_timeout_ms, .producer_id = s->producer_id,
		    .producer_epoch = s->epoch };
	struct kp_init_producer_id_res res;

	if (!reach_coordinator(s, c) || !cmd_client_call_max(c, s->coordinator, KP_INIT_PRODUCER_ID, VERSION_MAX, &req, &res))
		return false;
	if (rk_err_of_wire(res.error_code) == RK_INVALID_TRANSACTION_TIMEOUT
	    && s->transaction_timeout_ms != s->fallback_timeout_ms) {
		s->transaction_timeout_ms = s->fallback_timeout_ms;
		return request_epoch(s, c);
	}
	if (!cmd_client_good(c, res.error_code, RK_STR_NULL))
		return false;
	s->producer_id = res.producer_id;
	s->epoch = res.producer_epoch;
	s->epoch_ms = host_clock_ms();
	s->can_bump_epoch = c->version == VERSION_MAX;
	s->needs_epoch = s->has_stray_commit = false;
	for (struct rk_node *n = rk_map_walk(&s->topics, NULL); n != NULL; n = rk_map_walk(&s->topics, n)) {
		struct connect_producer_topic *t = rk_of(n, struct connect_producer_topic, node);
		for (int32_t i = 0; i < t->count; i++)
			t->partitions[i].sequence = 0;
	}
	return true;
}

bool
connect_sender_init_epoch(struct connect_sender *s, struct cmd_client *c)
{
	s->needs_epoch = s->needs_epoch || must_renew(s);
	if (!s->needs_epoch || request_epoch(s, c))
		return true;
	if (c->err == RK_COORDINATOR_NOT_AVAILABLE)
		return cmd_client_fail(c, c->err,
		    "no transaction coordinator is available. The cluster needs transaction.state.log.replication.factor brokers");
	if (c->err == RK_TRANSACTIONAL_ID_AUTHORIZATION_FAILED)
		return cmd_client_fail(c, c->err, CONNECT_DENIED_TASK_ID, s->task_id.at);
	return false;
}

/* Returns the number of partitions that it has put into the request. */
static int32_t
list_new_partitions(const struct connect_sender *s, struct rk_arena *a, struct kp_add_partitions_to_txn_req *req)
{
	int32_t count = 0;

	rk_list_each(&s->active, m) {
		const struct connect_producer_topic *t = rk_of(m, struct connect_producer_topic, active);
		struct kp_add_partitions_to_txn_req_v3_and_below_topics topic = { .name = t->name };
		for (int32_t i = 0; i < t->count && t->backoff.since_ms == 0; i++)
			if (t->partitions[i].records.first != NULL && t->partitions[i].transaction != s->transaction)
				connect_append(a, topic.partitions.at, topic.partitions.len) = i;
		if (topic.partitions.len > 0)
			connect_append(a, req->v3_and_below_topics.at, req->v3_and_below_topics.len) = topic;
		count += topic.partitions.len;
	}
	return count;
}

bool
connect_sender_add_partitions(struct connect_sender *s, struct cmd_client *c)
{
	struct kp_add_partitions_to_txn_req req = { .v3_and_below_transactional_id = s->transactional_id,
		.v3_and_below_producer_id = s->producer_id, .v3_and_below_producer_epoch = s->epoch };
	struct kp_add_partitions_to_txn_res res;

	if (s->transactional_id.len < 0 || list_new_partitions(s, &c->arena, &req) == 0)
		return true;
	s->is_in_transaction = true;
	if (!reach_coordinator(s, c) || !cmd_client_call_max(c, s->coordinator, KP_ADD_PARTITIONS_TO_TXN, VERSION_MAX,
	    &req, &res))
		return false;
	cmd_client_fail(c, RK_UNKNOWN_SERVER_ERROR, "the transaction coordinator has not added every partition");
	for (int32_t i = 0; i < res.results_by_topic_v3_and_below.len; i++) {
		const struct kp_add_partitions_to_txn_res_results_by_topic_v3_and_below *got =
		    &res.results_by_topic_v3_and_below.at[i];
		struct connect_producer_topic *t = connect_sender_find(s, got->name);
		for (int32_t k = 0; t != NULL && k < got->results_by_partition.len; k++) {
			int32_t index = got->results_by_partition.at[k].partition_index;
			int16_t code = got->results_by_partition.at[k].partition_error_code;
			if (index < 0 || index >= t->count || rk_err_of_wire(code) == RK_OPERATION_NOT_ATTEMPTED)
				continue;
			if (cmd_client_good(c, code, RK_STR_NULL))
				t->partitions[index].transaction = s->transaction;
			else if (c->err == RK_UNKNOWN_TOPIC_OR_PARTITION)
				t->refresh_ms = 0;
			else if (c->err == RK_TOPIC_AUTHORIZATION_FAILED)
				connect_sender_note_error(s, c, t);
		}
	}
	return list_new_partitions(s, &c->arena, &req) == 0;
}

bool
connect_sender_end_transaction(struct connect_sender *s, struct cmd_client *c, bool commits)
{
	struct kp_end_txn_req req = { s->transactional_id, s->producer_id, s->epoch, commits };
	struct kp_end_txn_res res;

	if (s->is_in_transaction) {
		if (commits ? !reach_coordinator(s, c) : !cmd_coordinator(c, 1, s->transactional_id, &s->coordinator))
			return false;
		bool is_answered = cmd_client_call_max(c, s->coordinator, KP_END_TXN, VERSION_MAX, &req, &res);
		s->has_stray_commit |= !is_answered;
		if (!is_answered || !cmd_client_good(c, res.error_code, RK_STR_NULL))
			return false;
	}
	/* A request that timed out may still arrive, and would commit a part of the next transaction of this epoch. */
	s->needs_epoch = s->has_stray_commit && s->can_bump_epoch;
	s->is_in_transaction = s->must_commit = false;
	s->transaction++;
	return true;
}
