/* policies.c - see policies.h. */
#include "src/cmd/server/policies.h"
#include "src/policy/policy.h"

void
cmd_policies_validate(const struct conf *c, struct conf_notes *notes)
{
	struct policy_set *set = policy_set_new(c, NULL, 0, NULL);
	struct rk_str why = policy_validate(set, NULL, notes->arena);

	if (why.len > 0)
		conf_say(notes, c->rookery_unprotected ? RK_WARN : RK_ERROR, notes->file, "invalid topic policy: %s", why.at);
	if (set != NULL && !c->is_controller)
		conf_say(notes, RK_WARN, notes->file, CONF_POLICY_PREFIX "* has no effect on a node without the controller "
		    "role; set it on the controllers, or as a cluster-wide dynamic config");
	policy_set_free(set);
}
