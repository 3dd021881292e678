/* outdated.c - whether the copied retention and compaction configs may remove records that the source keeps.
 *
 * The source decides if it responds. Otherwise the copies count as current if the mirror was working until recently,
 * so that a failover from a lost source does not fill the disks. */
#include "src/cmd/mirror/session.h"
#include "src/meta/policy/enforce.h"

enum { RECENT_MS = 3600 * 1000, ALIVE_MS = 1500 };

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

const struct kp_sync_mirror_res_topics *
cmd_mirror_compared(const struct kp_sync_mirror_res *plan, struct rk_str topic)
{
	const struct kp_sync_mirror_res_topics *t = plan->topics.len <= 0 ? NULL
	    : bsearch(&topic, plan->topics.at, (size_t)plan->topics.len, sizeof *plan->topics.at, by_name);

	return t != NULL && t->configs_compared ? t : NULL;
}

static bool
has_contact(const struct kp_describe_mirrors_res_mirrors *m)
{
	for (int32_t i = 0; i < m->topics.len; i++)
		for (int32_t k = 0; k < m->topics.at[i].partitions.len; k++) {
			int64_t age_ms = m->topics.at[i].partitions.at[k].contact_age_ms;
			if (age_ms >= 0 && age_ms < ALIVE_MS)
				return true;
		}
	return false;
}

bool
cmd_mirror_hears_source(struct cmd_mirror_session *s, const struct cmd_mirrors *all, int64_t deadline_ms)
{
	struct kp_describe_mirrors_req req = {.mirror = all->at->name, .topics.len = -1, .include_partitions = true};
	struct kp_describe_mirrors_res res;
	struct cmd_client *c = &s->client;

	for (uint32_t i = 0; i < c->brokers; i++) {
		int64_t left_ms = deadline_ms - cmd_now_ms();
		bool ask = left_ms > 0;
		for (int32_t k = 0; k < all->unreachable_count; k++)
			ask &= all->unreachable[k] != c->broker[i].id;
		if (ask && cmd_client_call_within(c, c->broker[i].id, KP_DESCRIBE_MIRRORS, left_ms, &req, &res)
		    && res.mirrors.len > 0 && has_contact(res.mirrors.at))
			return true;
	}
	return false;
}

/* The message is that of src/mirror/sync/unconfirmed.c. */
bool
cmd_mirror_kept_more(const struct kp_sync_mirror_res *status, struct rk_str topic)
{
	for (int32_t i = 0; i < status->problems.len; i++)
		if (rk_str_eq(status->problems.at[i].subject, topic)
		    && rk_str_has_prefix(status->problems.at[i].message, rk_lit("Retention and compaction stay suspended")))
			return true;
	return false;
}

static bool
is_refused(const struct kp_sync_mirror_res *res, const struct cmd_mirror_topic *t)
{
	for (int32_t i = 0; i < res->problems.len; i++) {
		const struct kp_sync_mirror_res_problems *p = &res->problems.at[i];
		if (p->kind == KP_PROBLEM_AUTHENTICATION
		    || (p->kind == KP_PROBLEM_AUTHORIZATION && rk_str_eq(p->subject, t->source_name))
		    || (p->kind == KP_PROBLEM_TOPIC && rk_str_eq(p->subject, t->name) && meta_policy_is_violation(p->message)))
			return true;
	}
	return false;
}

/* The last complete sync stands in if the topic was left out, or if the coordinator runs an earlier release. */
static int64_t
configs_age_ms(const struct kp_sync_mirror_res *status, const struct cmd_mirror_topic *t)
{
	bool synced = status->configs_age_ms >= 0;

	for (int32_t i = 0; synced && i < status->unsynced_topics.len; i++)
		synced = !rk_uuid_eq(status->unsynced_topics.at[i], t->id);
	return synced ? status->configs_age_ms : status->topics_age_ms;
}

const char *
cmd_mirror_why_outdated(const struct cmd_mirror_topic *t, const struct kp_sync_mirror_res *status,
    const struct kp_sync_mirror_res *plan, bool slow_source)
{
	const struct kp_sync_mirror_res_topics *compared = cmd_mirror_compared(plan, t->name);
	int64_t contact_ms = -1;

	if (compared != NULL)
		return compared->keeps_less ? "the source keeps more" : NULL;
	if (slow_source)
		return "the source is running, but has not described them in time";
	bool refused = is_refused(status, t) || is_refused(plan, t);
	for (int32_t i = 0; i < t->partition_count; i++) {
		const struct kp_describe_mirrors_res_mirrors_topics_partitions *p = &t->partitions[i].status;
		refused |= rk_str_is(p->problem, "not_authorized");
		if (p->contact_age_ms >= 0 && (contact_ms < 0 || p->contact_age_ms < contact_ms))
			contact_ms = p->contact_age_ms;
	}
	if (refused)
		return "the mirror is not allowed to copy them";
	int64_t age_ms = rk_max(configs_age_ms(status, t), contact_ms); /* a new coordinator or leader does not know its own */
	if (age_ms < 0)
		return "their age is unknown";
	return age_ms > RECENT_MS ? "they have not been synced for an hour" : NULL;
}
