/* access.c - see access.h. */
#include <sys/random.h>
#include "protocol/gen/describe_acls.h"
#include "src/cmd/client/client_in.h"
#include "src/cmd/client/request/access.h"

enum { SALT_BYTES = 32 };

bool
cmd_describe_acls(struct cmd_client *c, int8_t kind, struct rk_str name, int8_t pattern, struct access_acl **acls,
    uint32_t *count)
{
	struct kp_describe_acls_req q = {kind, name, pattern, RK_STR_NULL, RK_STR_NULL, CMD_ACL_ANY, CMD_ACL_ANY, rk_lit("")};
	struct kp_describe_acls_res r;
	size_t n = 0;

	*acls = NULL;
	*count = 0;
	if (!cmd_client_call(c, CMD_ANY, KP_DESCRIBE_ACLS, &q, &r) || !cmd_client_good(c, r.error_code, r.error_message))
		return false;
	for (int32_t i = 0; i < r.resources.len; i++)
		n += (size_t)r.resources.at[i].acls.len;
	if ((*acls = rk_arena_get(&c->arena, n, sizeof **acls)) == NULL)
		return cmd_client_fail(c, RK_NO_MEMORY, "the ACLs exceed this command's memory limit");
	for (int32_t i = 0; i < r.resources.len; i++)
		for (int32_t k = 0; k < r.resources.at[i].acls.len; k++) {
			const struct kp_describe_acls_res_resources *on = &r.resources.at[i];
			(*acls)[(*count)++] = (struct access_acl){.kind = (uint8_t)on->resource_type,
			    .pattern = (uint8_t)on->pattern_type,
			    .name = on->resource_name,
			    .op = (uint8_t)on->acls.at[k].operation,
			    .permission = (uint8_t)on->acls.at[k].permission_type,
			    .principal = on->acls.at[k].principal,
			    .host = on->acls.at[k].host};
		}
	return true;
}

bool
cmd_scram_credential(struct cmd_client *c, const char *user, int8_t mechanism, int32_t iterations, const char *password,
    struct kp_alter_user_scram_credentials_req_upsertions *u)
{
	enum rk_digest digest = mechanism == 1 ? RK_SHA256 : RK_SHA512;
	char *salt = rk_arena_get(&c->arena, 1, SALT_BYTES + RK_DIGEST_MAX);

	if (salt == NULL || getrandom(salt, SALT_BYTES, 0) != SALT_BYTES)
		return cmd_client_fail(c, RK_NO_MEMORY, "the password could not be hashed");
	*u = (struct kp_alter_user_scram_credentials_req_upsertions){rk_str_of(user), mechanism, iterations,
	    {salt, SALT_BYTES}, {salt + SALT_BYTES, (int32_t)rk_digest_len(digest)}};
	rk_pbkdf2(digest, rk_str_of(password), u->salt, iterations, (uint8_t *)salt + SALT_BYTES);
	return true;
}

struct rk_str
cmd_client_user(struct cmd_client *c, bool *scram)
{
	struct rk_str user;

	*scram = rk_after_prefix(cmd_client_prop(c, "sasl.mechanism", "sasl.mechanisms"), "SCRAM-") != NULL;
	return c->logs_in && cmd_login_word(c, "username", "sasl.username", &user) ? user : RK_STR_NULL;
}
