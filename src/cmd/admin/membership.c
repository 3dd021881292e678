/* membership.c - see membership.h. */
#include "src/cmd/admin/membership.h"
#include "protocol/gen/remove_raft_voter.h"
#include "protocol/gen/unregister_broker.h"
#include "src/cmd/client/request/retry.h"

enum { ADD_VOTER_MS = 60000 };

bool
cmd_add_voter(struct cmd_client *c, int32_t id, struct rk_uuid directory,
    struct kp_add_raft_voter_req_listeners *listener, int32_t listeners)
{
	struct kp_add_raft_voter_req req = {.cluster_id = RK_STR_NULL, .timeout_ms = ADD_VOTER_MS, .voter_id = id,
	    .voter_directory_id = directory, .listeners = {listener, listeners}, .ack_when_committed = true};
	struct kp_add_raft_voter_res res;

	return cmd_client_call(c, CMD_DECIDER, KP_ADD_RAFT_VOTER, &req, &res)
	    && cmd_client_good(c, res.error_code, res.error_message);
}

bool
cmd_remove_voter(struct cmd_client *c, int32_t id, struct rk_uuid directory)
{
	struct kp_remove_raft_voter_req req = {.cluster_id = RK_STR_NULL, .voter_id = id, .voter_directory_id = directory};
	struct kp_remove_raft_voter_res res;

	return cmd_client_call(c, CMD_DECIDER, KP_REMOVE_RAFT_VOTER, &req, &res)
	    && cmd_client_good(c, res.error_code, res.error_message);
}

bool
cmd_unregister_broker(struct cmd_client *c, int32_t id, bool *known)
{
	struct kp_unregister_broker_req req = {.broker_id = id};
	struct kp_unregister_broker_res res;
	bool responded = cmd_request(c, CMD_DECIDER, KP_UNREGISTER_BROKER, &req, &res, &res.error_code);

	*known = responded || c->err != RK_UNSUPPORTED_VERSION;
	return responded && cmd_client_good(c, res.error_code, res.error_message);
}
