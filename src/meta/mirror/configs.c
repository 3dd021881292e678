/* configs.c - protects the configs that a mirror copies from other changes, which its next sync would undo. */
#include "src/meta/mirror/patterns.h"
#include "src/meta/min_isr.h"
#include "src/meta/mirror/store.h"

/* The mirror only raises this config, so it keeps a higher value. */
bool
meta_mirror_raises_min_isr(struct meta_plan *p, struct rk_str topic, struct conf_pair change)
{
	struct meta_topic t;

	if (!rk_str_is(change.name, CONF_MIN_ISR))
		return false;
	int32_t factor = meta_topic_named(&p->view, topic, &t) ? meta_topic_replication_factor(&p->view, t.id) : 0;
	int32_t file = conf_min_isr_of_file(p->conf);
	int64_t value = conf_min_isr(meta_min_isr_set(&p->view, rk_lit(""), file), factor);
	return (change.value.len < 0 || rk_str_int(rk_str_trim(change.value), &value))
	    && value >= conf_min_isr(meta_min_isr_set(&p->view, topic, file), factor);
}

static bool
is_copied(struct meta_plan *p, struct rk_str mirror, struct rk_str key)
{
	const struct conf_row *row = conf_row_find(CONF_TOPICS, key);
	struct meta_patterns excluded = { 0 };
	struct conf_mirror conf;
	struct rk_str why;

	if (row == NULL || conf_mirror_never_copies(key)
	    || (row->shown == CONF_OURS && !meta_mirror_source_is_rookery(&p->view, mirror)))
		return false;
	rk_arena_reset(p->work);
	bool copied = meta_mirror_conf(&p->view, mirror, p->work, &conf, &why) && conf.sync_topic_configs_enabled
	    && meta_patterns_add_list(&excluded, conf.topic_properties_exclude, p->work, &why)
	    && !meta_patterns_match(&excluded, key);
	meta_patterns_free(&excluded);
	return copied;
}

/* A definition that cannot be read does not show that the mirror has limits of its own. */
struct meta_mirror_retention
meta_mirror_source_retention(const struct meta_view *v, struct rk_str mirror)
{
	struct meta_mirror_retention applies = { true, true };
	struct meta_patterns excluded = { 0 };
	struct conf_mirror conf;
	struct rk_arena a;
	struct rk_str why;

	rk_arena_init(&a, 64u << 20);
	if (meta_mirror_conf(v, mirror, &a, &conf, &why)
	    && meta_patterns_add_list(&excluded, conf.topic_properties_exclude, &a, &why)) {
		bool copies = conf.sync_topic_configs_enabled && !meta_patterns_match(&excluded, rk_lit("cleanup.policy"));
		applies.ms = copies && !meta_patterns_match(&excluded, rk_lit("retention.ms"));
		applies.bytes = copies && !meta_patterns_match(&excluded, rk_lit("retention.bytes"));
	}
	meta_patterns_free(&excluded);
	rk_arena_free(&a);
	return applies;
}

bool
meta_mirror_changes_retention(const struct kp_config_record *r)
{
	static const char *const keys[] = { "sync.topic.configs.enabled",
		"topic.properties.exclude" };

	for (size_t i = 0; i < rk_countof(keys) && meta_mirror_changes_conf(KP_CONFIG_RECORD, r); i++) {
		int32_t len = (int32_t)strlen(keys[i]);
		if (r->name.len > len && memcmp(r->name.at + r->name.len - len, keys[i], (size_t)len) == 0)
			return true;
	}
	return false;
}

enum rk_err
meta_mirror_check_config(struct meta_plan *p, struct rk_str topic, struct conf_pair change, struct rk_str *why)
{
	struct meta_mirror_topic t;
	struct rk_uuid id;

	if (!meta_topic_id(p->view.txn, topic, &id, NULL) || !meta_mirror_topic(&p->view, id, &t)
	    || (t.state != META_MIRROR_MIRRORING && t.state != META_MIRROR_PAUSED)
	    || meta_mirror_raises_min_isr(p, topic, change) || !is_copied(p, rk_str_of(t.mirror), change.name))
		return RK_OK;
	return META_MIRROR_FAIL(p->arena, why, RK_POLICY_VIOLATION, "The mirror %s copies %.*s of topic %.*s from its source. "
	    "Change it there, or add it to the mirror's topic.properties.exclude first.", t.mirror, change.name.len,
	    change.name.at, topic.len, topic.at);
}

void
meta_mirror_plan_confirm(struct meta_plan *p, struct rk_str topic, struct rk_str key)
{
	struct meta_mirror_topic t;
	struct rk_uuid id;

	if ((rk_str_has_prefix(key, rk_lit("retention.")) || rk_str_is(key, "cleanup.policy"))
	    && meta_topic_id(p->view.txn, topic, &id, NULL) && meta_mirror_topic(&p->view, id, &t) && t.unconfirmed) {
		t.unconfirmed = false;
		meta_mirror_plan_state(p, &t);
	}
}
