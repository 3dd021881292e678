/* alter.c - AlterMirror: the actions on a mirror's definition. actions.c has those on its topics. */
#include "base/join.h"
#include "base/set.h"
#include "protocol/gen/alter_mirror.h"
#include "protocol/mirror.h"
#include "src/config/family/mistakes.h"
#include "src/meta/mirror/patterns.h"
#include "src/meta/mirror/store.h"

#define FAIL(...) META_MIRROR_FAIL(p->arena, why, __VA_ARGS__)
typedef struct kp_alter_mirror_req request;

/* Finds a topic of the mirror. */
static bool
find_topic(struct meta_plan *p, struct rk_str mirror, bool read_only, struct meta_topic *topic)
{
	struct meta_mirror_topic t = { .state = META_MIRROR_NONE };

	while (meta_mirror_topic_next(&p->view, &t))
		if (rk_str_is(mirror, t.mirror) && (!read_only || meta_mirror_read_only(t.state)))
			return meta_topic_of(&p->view, t.id, topic);
	return false;
}

static enum rk_err
check_fixed_keys(struct meta_plan *p, struct rk_str mirror, const struct conf_mirror *conf, struct rk_str *why)
{
	static const char *const keys[] = { "topic.prefix", "source.cluster.id" };
	struct meta_topic topic;

	for (size_t i = 0; i < rk_countof(keys) && meta_mirror_exists(&p->view, mirror); i++)
		if (!rk_str_is(meta_mirror_setting(&p->view, mirror, keys[i]), conf_mirror_value(conf, keys[i]))
		    && find_topic(p, mirror, false, &topic))
			return FAIL(RK_INVALID_CONFIG, "%s cannot change while the mirror has topics, such as %.*s. Create another "
			    "mirror instead.", keys[i], topic.name.len, topic.name.at);
	return RK_OK;
}

static enum rk_err
change_settings(struct meta_plan *p, const request *q, const struct conf_pair *change, uint32_t count,
    struct rk_str *why)
{
	struct conf_mirror conf;
	enum rk_err err = meta_mirror_conf_with(&p->view, q->mirror, change, count, p->may == NULL || p->super_user,
	    p->arena, &conf, why);

	if (err == RK_OK)
		err = meta_mirror_check_source_id(p, conf.source_cluster_id, why);
	if (err == RK_OK)
		err = check_fixed_keys(p, q->mirror, &conf, why);
	if (err != RK_OK || q->validate_only)
		return err;
	meta_plan_group_begin(p);
	if (q->action == KP_MIRROR_CREATE)
		meta_skip_producer_ids(p);
	for (uint32_t i = 0; i < count; i++)
		meta_mirror_plan_setting(p, q->mirror, change[i].name,
		    change[i].value.len < 0 ? RK_STR_NULL : rk_str_trim(change[i].value));
	meta_plan_group_end(p);
	return RK_OK;
}

static enum rk_err
configure(struct meta_plan *p, const request *q, struct rk_str *why)
{
	uint32_t count = (uint32_t)rk_max(q->configs.len, 0);
	struct conf_pair *change = rk_arena_get(p->arena, count, sizeof *change);

	if (change == NULL)
		return RK_UNKNOWN_SERVER_ERROR;
	for (uint32_t i = 0; i < count; i++) {
		change[i] = (struct conf_pair){ q->configs.at[i].name, q->configs.at[i].value };
		change[i].value = conf_mirror_rule_intended(change[i], p->arena);
	}
	return change_settings(p, q, change, count, why);
}

static enum rk_err
create(struct meta_plan *p, const request *q, struct rk_str *why)
{
	char name[CONF_MIRROR_NAME_MAX + 1] = "";
	uint32_t count = 0;

	if (meta_mirror_exists(&p->view, q->mirror))
		return FAIL(RK_DUPLICATE_RESOURCE, "Mirror %.*s already exists.", q->mirror.len, q->mirror.at);
	while (meta_mirror_next(&p->view, name))
		if (++count == META_MIRRORS_MAX)
			return FAIL(RK_POLICY_VIOLATION, "A cluster can have at most %d mirrors. Delete one first.", META_MIRRORS_MAX);
	return meta_mirror_check_voters(p, why) ? configure(p, q, why) : RK_POLICY_VIOLATION;
}

/* The stored list followed by the patterns that it lacks. */
static struct rk_str
extend(struct rk_arena *a, struct rk_str stored, const struct rk_str *more, int32_t count)
{
	struct rk_set seen = rk_set_make(a, count);
	struct rk_join all = rk_join_make(a, ",");
	struct rk_str pattern;
	int64_t bytes = -1;

	for (int32_t i = -1; i < count; i++)
		for (struct rk_str list = i < 0 ? stored : more[i];
		    bytes <= CONF_MIRROR_VALUE_MAX && conf_mirror_next_pattern(&list, &pattern);)
			if (!rk_set_seen(&seen, pattern, 0)) {
				rk_join_add(&all, pattern);
				bytes += pattern.len + 1;
			}
	return rk_join_text(&all);
}

/* Only its plain name brings back a topic that was stopped and deleted. */
static void
undelete_named(struct meta_plan *p, const request *q, struct rk_str prefix)
{
	struct rk_str pattern;

	for (int32_t i = 0; i < q->patterns.len; i++)
		for (struct rk_str list = q->patterns.at[i]; conf_mirror_next_pattern(&list, &pattern);) {
			struct rk_str name = meta_patterns_plain_name(pattern, p->arena);
			if (name.len > 0 && (name = rk_arena_print(p->arena, "%s%.*s", prefix.at, name.len, name.at)).len > 0)
				meta_mirror_plan_undelete(p, q->mirror, name);
		}
}

static enum rk_err
start(struct meta_plan *p, const request *q, struct rk_str *why)
{
	struct conf_mirror conf;

	if (extend(p->arena, rk_lit(""), q->patterns.at, q->patterns.len).len == 0)
		return FAIL(RK_INVALID_REQUEST, "Starting a mirror needs at least one topic pattern.");
	if (!meta_mirror_conf(&p->view, q->mirror, p->arena, &conf, why))
		return RK_INVALID_CONFIG;
	if (!meta_mirror_check_voters(p, why))
		return RK_POLICY_VIOLATION;
	struct conf_pair change[] = {
		{ rk_lit("topics.started"), extend(p->arena, conf.topics_started, q->patterns.at, q->patterns.len) },
		{ rk_lit("topics.exclude"), extend(p->arena, conf.topics_exclude, q->exclude.at, q->exclude.len) },
	};
	enum rk_err err = change_settings(p, q, change, q->exclude.len > 0 ? 2 : 1, why);
	if (err == RK_OK && !q->validate_only)
		undelete_named(p, q, conf.topic_prefix);
	return err;
}

static enum rk_err
delete_mirror(struct meta_plan *p, const request *q, struct rk_str *why)
{
	struct meta_mirror_topic t = { .state = META_MIRROR_NONE };
	struct meta_topic topic;

	if (find_topic(p, q->mirror, true, &topic))
		return FAIL(RK_POLICY_VIOLATION, "Mirror %.*s has topics that are not stopped, such as %.*s. Stop them first.",
		    q->mirror.len, q->mirror.at, topic.name.len, topic.name.at);
	while (meta_mirror_topic_next(&p->view, &t))
		if (rk_str_is(q->mirror, t.mirror) && t.unconfirmed && meta_topic_of(&p->view, t.id, &topic))
			return FAIL(RK_POLICY_VIOLATION, "The copied retention and compaction of topic %.*s may be outdated, and would "
			    "apply without the mirror. Check them, and use --confirm-configs.", topic.name.len, topic.name.at);
	t = (struct meta_mirror_topic){ .state = META_MIRROR_NONE };
	enum rk_err err = meta_mirror_plan_disown_all(p, q->mirror, q->validate_only, why);
	if (err != RK_OK || q->validate_only)
		return err;
	meta_mirror_plan_setting(p, q->mirror, rk_lit("topics.started"), RK_STR_NULL); /* no topic is claimed meanwhile */
	while (meta_mirror_topic_next(&p->view, &t))
		if (rk_str_is(q->mirror, t.mirror))
			meta_mirror_plan_forget(p, t.id);
	meta_mirror_plan_drop_notes(p, q->mirror);
	meta_mirror_plan_delete(p, q->mirror);
	return RK_OK;
}

/* A controller without mirroring can remove a definition. The topics can still be stopped and released. */
static bool
is_known(struct meta_plan *p, const request *q)
{
	struct meta_topic topic;
	bool releases = q->action == KP_MIRROR_STOP || q->action == KP_MIRROR_CONFIRM || q->action == KP_MIRROR_DELETE;

	return meta_mirror_exists(&p->view, q->mirror) || (releases && find_topic(p, q->mirror, false, &topic));
}

static enum rk_err
act(struct meta_plan *p, const request *q, struct kp_alter_mirror_res *res, struct rk_str *why)
{
	enum rk_err err = meta_mirror_check_name(q->mirror, why);

	if (err != RK_OK)
		return err;
	if (q->action < KP_MIRROR_CREATE || q->action > KP_MIRROR_CONFIRM)
		return FAIL(RK_INVALID_REQUEST, "Unknown mirror action %d.", q->action);
	if (q->action != KP_MIRROR_CREATE && !is_known(p, q))
		return meta_mirror_not_found(q->mirror, p->arena, why);
	switch (q->action) {
	case KP_MIRROR_CREATE:
		return create(p, q, why);
	case KP_MIRROR_ALTER:
		return configure(p, q, why);
	case KP_MIRROR_DELETE:
		return delete_mirror(p, q, why);
	case KP_MIRROR_START:
		return start(p, q, why);
	default:
		return meta_mirror_act_on_topics(p, q, res, why);
	}
}

void
meta_alter_mirror(struct meta_plan *p, const request *q, struct kp_alter_mirror_res *res)
{
	struct rk_str why = RK_STR_NULL;
	uint32_t before = p->count;
	enum rk_err err = act(p, q, res, &why);

	rk_assert(p->count == before || ((err == RK_OK || err == RK_THROTTLING_QUOTA_EXCEEDED) && !q->validate_only));
	res->error_code = rk_err_wire(err);
	res->error_message = err == RK_OK ? RK_STR_NULL : why;
	if (err != RK_OK)
		res->topics.len = 0;
}
