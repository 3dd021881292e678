/* retention.c - compares the retention of the two clusters, and holds back a shorter one under mirror.keep.history. */
#include "src/meta/mirror/defaults.h"
#include "src/mirror/sync/round.h"

void
mirror_sync_note_retention(struct sync_retention *to, struct rk_str key, struct rk_str value)
{
	struct conf_topic parsed = { 0 };
	bool ms = rk_str_is(key, "retention.ms"), bytes = rk_str_is(key, "retention.bytes");

	if (!(ms || bytes || rk_str_is(key, "cleanup.policy")) || value.len < 0)
		return;
	bool valid = conf_topic_apply(&parsed, key, value) == RK_OK;
	if (ms)
		to->ms = valid ? parsed.retention_ms : -1;
	else if (bytes)
		to->bytes = valid ? parsed.retention_bytes : -1;
	else
		to->policy = valid ? (uint32_t)parsed.cleanup_policy : 0;
}

struct sync_retention
mirror_sync_retention_of(const struct conf_topic *c)
{
	return (struct sync_retention){ c->retention_ms, c->retention_bytes, (uint32_t)c->cleanup_policy };
}

static void
apply(const struct sync_round *r, struct sync_retention *to, const struct kp_update_mirror_topics_req_topics_configs *c)
{
	if (c->value.len >= 0)
		mirror_sync_note_retention(to, c->name, c->value);
	else if (rk_str_is(c->name, "retention.ms"))
		to->ms = r->defaults.retention_ms;
	else if (rk_str_is(c->name, "retention.bytes"))
		to->bytes = r->defaults.retention_bytes;
	else if (rk_str_is(c->name, "cleanup.policy"))
		to->policy = (uint32_t)r->defaults.cleanup_policy;
}

struct sync_retention
mirror_sync_next_retention(const struct sync_round *r, const struct sync_topic *t, const struct conf_topic *local)
{
	struct sync_retention next = mirror_sync_retention_of(local);

	SYNC_EACH(c, t->update.configs)
		apply(r, &next, c);
	return next;
}

/* A negative limit is none. */
static bool
has_lower_limit(struct sync_retention a, struct sync_retention b)
{
	return (a.ms >= 0 && (b.ms < 0 || a.ms < b.ms)) || (a.bytes >= 0 && (b.bytes < 0 || a.bytes < b.bytes));
}

bool
mirror_sync_expires_sooner(struct sync_retention a, struct sync_retention b)
{
	if ((b.policy & CONF_DELETE) == 0)
		b.ms = b.bytes = -1;
	return (a.policy & CONF_DELETE) != 0 && has_lower_limit(a, b);
}

/* A third cluster may have changed the configs since the source has copied them. */
bool
mirror_sync_can_confirm(const struct sync_round *r, const struct sync_topic *t)
{
	const struct sync_origin *o = &t->origin;

	return t->has_configs && mirror_sync_same_source(t)
	    && (!(o->active || o->unconfirmed) || rk_str_is(o->cluster_id, r->node->cluster_id));
}

bool
mirror_sync_keeps_less(const struct sync_round *r, const struct sync_topic *t)
{
	const struct core_topic *local = core_topic_of(r->node->core, t->id);

	if (local == NULL)
		return true;
	struct conf_topic here = *local->conf, next = here;
	SYNC_EACH(c, t->update.configs)
		if (meta_mirror_stores_default(c->name) && (c->value.len < 0 || conf_topic_apply(&next, c->name, c->value) != RK_OK))
			return true;
	return (here.cleanup_policy & ~next.cleanup_policy) != 0
	    || mirror_sync_expires_sooner(mirror_sync_retention_of(&here), mirror_sync_retention_of(&next))
	    || ((here.cleanup_policy & CONF_COMPACT) != 0 && (here.delete_retention_ms < next.delete_retention_ms
		|| here.min_compaction_lag_ms < next.min_compaction_lag_ms));
}

/* Only what both policies remove is removed. After a change from delete to compact, that is nothing. */
static struct rk_str
common_policy(struct sync_round *r, const struct sync_topic *t, uint32_t here, uint32_t there)
{
	uint32_t both = here & there;
	const char *value = both == CONF_COMPACT ? "compact" : both == CONF_DELETE ? "delete" : "";

	rk_assert((there & ~here) != 0);
	mirror_sync_problem(r, KP_PROBLEM_CONFIG, t->name, "The source's cleanup.policy is not copied, because it would "
	    "remove records that " META_MIRROR_KEEP_HISTORY " keeps. The policy here is %s. Delete that config to follow the "
	    "source.", both == 0 ? "empty, so the topic grows without limit" : value);
	return rk_str_of(value);
}

void
mirror_sync_hold_retention(struct sync_round *r, struct sync_topic *t, const struct conf_topic *local)
{
	struct sync_retention now = mirror_sync_retention_of(local);
	int32_t kept = 0;

	SYNC_EACH(c, t->update.configs) {
		struct sync_retention next = now;
		apply(r, &next, c);
		bool removes_more = local->mirror_keep_history && (next.policy & ~now.policy) != 0;
		if (removes_more)
			c->value = common_policy(r, t, now.policy, next.policy);
		if (removes_more ? (now.policy & ~next.policy) != 0 : !has_lower_limit(next, now))
			t->update.configs.at[kept++] = *c;
	}
	t->update.configs.len = kept;
	rk_assert(!has_lower_limit(mirror_sync_next_retention(r, t, local), now));
}

void
mirror_sync_keep_retention(struct sync_round *r)
{
	SYNC_TOPICS(t, r) {
		const struct core_topic *local = t->update.configs.len == 0 ? NULL : core_topic_of(r->node->core, t->id);
		if (local != NULL && local->conf->mirror_keep_history)
			mirror_sync_hold_retention(r, t, local->conf);
	}
}
