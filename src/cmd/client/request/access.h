/* access.h - the parts of requests about ACLs and SCRAM credentials that several commands need. False: see the
 * client's why. Results live in the client's arena. */
#ifndef CMD_ACCESS_H
#define CMD_ACCESS_H
#include "protocol/gen/alter_user_scram_credentials.h"
#include "src/access/acl.h"
#include "src/cmd/client/client.h"

enum { CMD_ACL_ANY = 1 };
/* The ACLs of the resources that match, in the cluster's order and without IDs. A null name matches any. */
rk_must_use bool cmd_describe_acls(struct cmd_client *, int8_t kind, struct rk_str name, int8_t pattern,
    struct access_acl **, uint32_t *count);
/* Salts and hashes a password, which itself is never sent. The mechanism is 1 for SHA-256, or 2 for SHA-512. */
rk_must_use bool cmd_scram_credential(struct cmd_client *, const char *user, int8_t mechanism, int32_t iterations,
    const char *password, struct kp_alter_user_scram_credentials_req_upsertions *);
/* The user name with which the client authenticates, or null. scram: it does so with SCRAM. */
struct rk_str cmd_client_user(struct cmd_client *, bool *scram);
#endif
