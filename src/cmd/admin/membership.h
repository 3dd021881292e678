/* membership.h - the requests that change which nodes belong to a cluster.
 *
 * False: the client's why and err tell. After a timeout, the change may still take effect. */
#ifndef CMD_MEMBERSHIP_H
#define CMD_MEMBERSHIP_H
#include "protocol/gen/add_raft_voter.h"
#include "src/cmd/client/client.h"

rk_must_use bool cmd_add_voter(struct cmd_client *, int32_t id, struct rk_uuid directory,
    struct kp_add_raft_voter_req_listeners *, int32_t listeners);
rk_must_use bool cmd_remove_voter(struct cmd_client *, int32_t id, struct rk_uuid directory);
/* known: the cluster has a request for that. For a controller, see cmd_client_forget_controller. */
rk_must_use bool cmd_unregister_broker(struct cmd_client *, int32_t id, bool *known);
#endif
