/* users.c - finds the source's users and user groups that cannot use their rights in this cluster. */
#include "base/formats/escape.h"
#include "protocol/gen/describe_user_scram_credentials.h"
#include "src/config/identity/oauth.h"
#include "src/config/identity/user_groups.h"
#include "src/mirror/sync/round.h"

enum { SCRAM_SHA_256 = 1, SCRAM_SHA_512, USER_LEN_MAX = 1024, BROKER_RESOURCE = 4 };

void
mirror_sync_check_user(struct sync_round *r, struct rk_str user)
{
	struct kp_user_scram_credential_record credential;

	if (user.len <= 0 || user.len > USER_LEN_MAX || rk_str_is(user, "*")
	    || rk_str_is(user, "ANONYMOUS") || rk_set_find(&r->users, user, 0) != NULL)
		return;
	rk_set_add(&r->users, mirror_sync_copy(r, user), 0);
	if (meta_scram(&r->view, SCRAM_SHA_256, user, &credential) || meta_scram(&r->view, SCRAM_SHA_512, user, &credential))
		return;
	mirror_sync_missing(r, SYNC_USERS, user);
}

static void
on_users(struct sync_round *r, void *arg, const void *request, const void *response)
{
	const struct kp_describe_user_scram_credentials_res *res = response;

	(void)arg, (void)request;
	if (!mirror_sync_listed(r, SYNC_USERS, res->error_code))
		return;
	SYNC_EACH(u, res->results)
		if (u->error_code == 0 && !r->arena.over)
			mirror_sync_check_user(r, u->user);
}

void
mirror_sync_read_users(struct sync_round *r)
{
	static const struct sync_api users = { KP_DESCRIBE_USER_SCRAM_CREDENTIALS, 0, -1, 2, false, on_users };

	/* An empty list means all users. So does null, but Kafka 4.4 never responds if it denies that. */
	if (mirror_sync_may_list(r, SYNC_USERS, &users))
		mirror_sync_send(r, SYNC_SOURCE, r->mirror->server, &users,
		    SYNC_NEW(r, struct kp_describe_user_scram_credentials_req), NULL);
}

bool
mirror_sync_has_groups_claim(struct sync_round *r)
{
	const struct conf *c = r->node->conf;
	struct conf_oauth o;

	for (uint32_t i = 0; i < c->listener_count; i++) {
		conf_oauth_read(&o, c, &c->listener[i], CONF_OAUTH_VALIDATOR, &r->arena);
		if (rk_str_of(conf_oauth_value(&o, CONF_GROUPS_CLAIM)).len > 0)
			return true;
	}
	return false;
}

bool
mirror_sync_check_user_group(struct sync_round *r, const struct access_acl *a, bool has_groups_claim)
{
	struct rk_str name = rk_str_from(a->principal, sizeof ACCESS_GROUP_TYPE - 1), members;
	char key[400];

	if (!mirror_sync_state(r->node).has_user_groups) {
		if (a->permission != ACCESS_DENY)
			return true;
		mirror_sync_problem(r, KP_PROBLEM_ACL, rk_lit(CONF_USER_GROUPS_ENABLE), "User groups are disabled here, so a DENY "
		    "for %.*s has no effect, and no ALLOW is copied. List the group's members and set " CONF_USER_GROUPS_ENABLE
		    "=true, or add the DENY to acls.exclude.", SYNC_TEXT(a->principal));
		return false;
	}
	snprintf(key, sizeof key, "rookery.user.group.%.*s.members", SYNC_TEXT(name));
	if (has_groups_claim || conf_text(r->node->conf, key) != NULL
	    || meta_config(&r->view, BROKER_RESOURCE, rk_lit(""), rk_str_of(key), &members))
		return true;
	mirror_sync_problem(r, KP_PROBLEM_ACL, a->principal, "The group has no members here, so its ALLOW and DENY ACLs have "
	    "no effect. Lists of members are not mirrored. Set %s or " CONF_GROUPS_CLAIM ", or use acls.exclude.", key);
	return true;
}
