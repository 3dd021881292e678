/* deny.c - the answer to a request whose right on the cluster is missing.
 *
 * It is one error as a whole (fail.c). Where the answer has a row for each partition that was named, Kafka has the
 * error there, too; most of them have no other place. */
#include "protocol/gen/alter_partition_reassignments.h"
#include "protocol/gen/alter_replica_log_dirs.h"
#include "protocol/gen/describe_client_quotas.h"
#include "protocol/gen/describe_user_scram_credentials.h"
#include "protocol/gen/elect_leaders.h"
#include "protocol/gen/keys.h"
#include "protocol/gen/list_partition_reassignments.h"
#include "protocol/gen/write_txn_markers.h"
#include "src/api/may.h"
#include "src/api/share/share_state.h"

#define DENIED RK_CLUSTER_AUTHORIZATION_FAILED

/* Room for an answer's rows, as many as the request's: false: there is none. */
#define ROWS(c, to, from)                                                                     \
	((to)->len = 0, (to)->at = rk_arena_get(&(c)->arena, (size_t)rk_max((from)->len, 0) + 1, sizeof *(to)->at), \
	    (to)->len = (to)->at == NULL ? 0 : rk_max((from)->len, 0), (to)->len > 0)

static void
markers(struct api_call *c, const struct kp_write_txn_markers_req *q, struct kp_write_txn_markers_res *res)
{
	(void)ROWS(c, &res->markers, &q->markers);
	for (int32_t m = 0; m < res->markers.len; m++) {
		res->markers.at[m].producer_id = q->markers.at[m].producer_id;
		(void)ROWS(c, &res->markers.at[m].topics, &q->markers.at[m].topics);
		for (int32_t i = 0; i < res->markers.at[m].topics.len; i++) {
			const struct kp_write_txn_markers_req_markers_topics *in = &q->markers.at[m].topics.at[i];
			struct kp_write_txn_markers_res_markers_topics *t = &res->markers.at[m].topics.at[i];
			t->name = in->name;
			(void)ROWS(c, &t->partitions, &in->partition_indexes);
			for (int32_t k = 0; k < t->partitions.len; k++) {
				t->partitions.at[k].partition_index = in->partition_indexes.at[k];
				t->partitions.at[k].error_code = rk_err_wire(DENIED);
			}
		}
	}
}

static void
moves(struct api_call *c, const struct kp_alter_replica_log_dirs_req *q, struct kp_alter_replica_log_dirs_res *res)
{
	struct { int32_t len; } all = { 0 };

	for (int32_t d = 0; d < q->dirs.len; d++)
		all.len += rk_max(q->dirs.at[d].topics.len, 0);
	if (!ROWS(c, &res->results, &all))
		return;
	res->results.len = 0;
	for (int32_t d = 0; d < q->dirs.len; d++)
		for (int32_t i = 0; i < q->dirs.at[d].topics.len; i++) {
			const struct kp_alter_replica_log_dirs_req_dirs_topics *in = &q->dirs.at[d].topics.at[i];
			struct kp_alter_replica_log_dirs_res_results *t = &res->results.at[res->results.len++];
			t->topic_name = in->name;
			(void)ROWS(c, &t->partitions, &in->partitions);
			for (int32_t k = 0; k < t->partitions.len; k++) {
				t->partitions.at[k].partition_index = in->partitions.at[k];
				t->partitions.at[k].error_code = rk_err_wire(DENIED);
			}
		}
}

static void
elections(struct api_call *c, const struct kp_elect_leaders_req *q, struct kp_elect_leaders_res *res)
{
	(void)ROWS(c, &res->replica_election_results, &q->topic_partitions);
	for (int32_t i = 0; i < res->replica_election_results.len; i++) {
		const struct kp_elect_leaders_req_topic_partitions *in = &q->topic_partitions.at[i];
		struct kp_elect_leaders_res_replica_election_results *t = &res->replica_election_results.at[i];
		t->topic = in->topic;
		(void)ROWS(c, &t->partition_result, &in->partitions);
		for (int32_t k = 0; k < t->partition_result.len; k++) {
			t->partition_result.at[k].partition_id = in->partitions.at[k];
			t->partition_result.at[k].error_code = rk_err_wire(DENIED);
			t->partition_result.at[k].error_message = rk_str_of(rk_err_text(DENIED));
		}
	}
}

static void
reassignments(struct api_call *c, const struct kp_alter_partition_reassignments_req *q,
    struct kp_alter_partition_reassignments_res *res)
{
	(void)ROWS(c, &res->responses, &q->topics);
	for (int32_t i = 0; i < res->responses.len; i++) {
		const struct kp_alter_partition_reassignments_req_topics *in = &q->topics.at[i];
		struct kp_alter_partition_reassignments_res_responses *t = &res->responses.at[i];
		t->name = in->name;
		(void)ROWS(c, &t->partitions, &in->partitions);
		for (int32_t k = 0; k < t->partitions.len; k++) {
			t->partitions.at[k].partition_index = in->partitions.at[k].partition_index;
			t->partitions.at[k].error_code = rk_err_wire(DENIED);
			t->partitions.at[k].error_message = rk_str_of(rk_err_text(DENIED));
		}
	}
}

/* What was asked about comes back, with nothing in it. */
static void
no_reassignments(struct api_call *c, const struct kp_list_partition_reassignments_req *q,
    struct kp_list_partition_reassignments_res *res)
{
	(void)ROWS(c, &res->topics, &q->topics);
	for (int32_t i = 0; i < res->topics.len; i++) {
		struct kp_list_partition_reassignments_res_topics *t = &res->topics.at[i];
		t->name = q->topics.at[i].name;
		(void)ROWS(c, &t->partitions, &q->topics.at[i].partition_indexes);
		for (int32_t k = 0; k < t->partitions.len; k++)
			t->partitions.at[k].partition_index = q->topics.at[i].partition_indexes.at[k];
	}
}

/* An error for each user that was asked about, and not which. */
static void
no_users(struct api_call *c, const struct kp_describe_user_scram_credentials_req *q,
    struct kp_describe_user_scram_credentials_res *res)
{
	res->error_message = RK_STR_NULL;
	(void)ROWS(c, &res->results, &q->users);
	for (int32_t i = 0; i < res->results.len; i++) {
		res->results.at[i].user = rk_lit("");
		res->results.at[i].error_code = rk_err_wire(DENIED);
		res->results.at[i].error_message = RK_STR_NULL;
	}
}

static void
no_quotas(struct kp_describe_client_quotas_res *res)
{
	res->error_message = RK_STR_NULL;
	res->entries.len = -1;
}

void
api_deny(struct api_call *c)
{
	api_fail(c, DENIED, RK_STR_NULL);
	switch (c->head.key) {
	case KP_WRITE_TXN_MARKERS:
		markers(c, c->req, c->res);
		return;
	case KP_ALTER_REPLICA_LOG_DIRS:
		moves(c, c->req, c->res);
		return;
	case KP_ELECT_LEADERS:
		elections(c, c->req, c->res);
		return;
	case KP_ALTER_PARTITION_REASSIGNMENTS:
		reassignments(c, c->req, c->res);
		return;
	case KP_DESCRIBE_CLIENT_QUOTAS:
		no_quotas(c->res);
		return;
	case KP_DESCRIBE_USER_SCRAM_CREDENTIALS:
		no_users(c, c->req, c->res);
		return;
	case KP_LIST_PARTITION_REASSIGNMENTS:
		no_reassignments(c, c->req, c->res);
		return;
	case KP_INITIALIZE_SHARE_GROUP_STATE:
	case KP_READ_SHARE_GROUP_STATE:
	case KP_WRITE_SHARE_GROUP_STATE:
	case KP_DELETE_SHARE_GROUP_STATE:
	case KP_READ_SHARE_GROUP_STATE_SUMMARY:
		api_share_state_fail(c, DENIED);
		return;
	default:
		return;
	}
}
