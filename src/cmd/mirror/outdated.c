/* outdated.c - whether the copied retention and compaction configs may remove records that the source keeps.
 *
 * Only the source can tell, because it may have changed them just after the last sync. */
#include "src/cmd/mirror/session.h"

/* A topic of the response begins with its name. */
static int
by_name(const void *a, const void *b)
{
	return rk_str_cmp(*(const struct rk_str *)a, *(const struct rk_str *)b);
}

void
cmd_mirror_compare_configs(struct cmd_mirror_session *s, const struct cmd_mirror *m, int32_t timeout_ms,
    struct kp_sync_mirror_res *plan)
{
	struct kp_sync_mirror_req req = {.mirror = m->name, .mode = KP_SYNC_PLAN, .timeout_ms = timeout_ms};

	if (m->coordinator < 0 || !cmd_client_call_within(&s->client, m->coordinator, KP_SYNC_MIRROR,
	    timeout_ms + CMD_MIRROR_GRACE_MS, &req, plan))
		*plan = (struct kp_sync_mirror_res){0};
	if (plan->topics.len > 0)
		qsort(plan->topics.at, (size_t)plan->topics.len, sizeof *plan->topics.at, by_name);
}

const char *
cmd_mirror_why_outdated(const struct kp_sync_mirror_res *plan, struct rk_str topic)
{
	const struct kp_sync_mirror_res_topics *t = plan->topics.len <= 0 ? NULL
	    : bsearch(&topic, plan->topics.at, (size_t)plan->topics.len, sizeof *plan->topics.at, by_name);

	if (t == NULL || !t->configs_compared)
		return "the source has not confirmed them";
	return t->keeps_less ? "the source keeps more" : NULL;
}
