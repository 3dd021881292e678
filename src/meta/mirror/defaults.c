/* defaults.c - see defaults.h. */
#include "src/meta/mirror/defaults.h"
#include "src/config/topic.h"
#include "src/meta/mirror/store.h"
#include "src/meta/own_configs.h"
#include "src/policy/policy.h"

/* Their positions are stored. */
static const char *const keys[META_MIRROR_DEFAULTS] = { "cleanup.policy", "retention.ms", "retention.bytes",
	"delete.retention.ms", "min.compaction.lag.ms" };

uint8_t
meta_mirror_default_bit(struct rk_str key)
{
	for (int i = 0; i < META_MIRROR_DEFAULTS; i++)
		if (key.len > 0 && key.at[0] == keys[i][0] && rk_str_is(key, keys[i]))
			return (uint8_t)(1 << i);
	return 0;
}

uint64_t
meta_mirror_policy_bits(uint8_t defaults)
{
	uint64_t bits = 0;

	for (int i = 0; i < META_MIRROR_DEFAULTS; i++)
		if (defaults >> i & 1)
			bits |= policy_config_bit(conf_row_find(CONF_TOPICS, rk_str_of(keys[i])));
	return bits;
}

static struct rk_str
broker_key(int i)
{
	return rk_str_of(conf_row_find(CONF_TOPICS, rk_str_of(keys[i]))->synonym);
}

/* It also covers the cluster's dynamic default, so that a change of that invalidates a report at once. */
static int64_t
digest(const struct meta_view *v, const struct conf_topic *c, int i)
{
	const int64_t values[META_MIRROR_DEFAULTS] = { c->cleanup_policy, c->retention_ms, c->retention_bytes,
		c->delete_retention_ms, c->min_compaction_lag_ms };
	struct rk_str dynamic;

	if (!meta_config(v, META_OF_BROKER, rk_lit(""), broker_key(i), &dynamic))
		dynamic = rk_lit("none");
	uint64_t hash = rk_hash(&values[i], sizeof values[i], rk_hash(dynamic.at, (size_t)dynamic.len, 0));
	return 1 + (int64_t)(hash >> 16);
}

bool
meta_mirror_report_defaults(const struct meta_view *v, struct rk_str mirror, const struct conf_topic *defaults,
    int64_t digests[static META_MIRROR_DEFAULTS])
{
	bool changed = false;

	for (int i = 0; i < META_MIRROR_DEFAULTS; i++) {
		digests[i] = digest(v, defaults, i);
		changed |= !meta_mirror_is_local_default(v, mirror, keys[i], digests[i]);
	}
	return changed;
}

void
meta_mirror_plan_local_defaults(struct meta_plan *p, struct rk_str mirror, const int64_t *digests, int32_t count)
{
	for (int i = 0; i < META_MIRROR_DEFAULTS && i < count; i++)
		meta_mirror_plan_local_default(p, mirror, keys[i], rk_max(digests[i], 0));
}

uint8_t
meta_mirror_uniform_defaults(struct meta_plan *p)
{
	struct rk_str broker = rk_lit(""), value;
	uint8_t varying = 0;

	while (meta_config_resource_next(&p->view, META_OF_BROKER, broker, p->arena, &broker) && !p->arena->over)
		for (int i = 0; i < META_MIRROR_DEFAULTS; i++)
			varying |= (uint8_t)(meta_config(&p->view, META_OF_BROKER, broker, broker_key(i), &value) << i);
	return (uint8_t)~varying;
}

/* Those of the candidates that are copied defaults, and whose removal changes no value. */
static uint8_t
redundant(const struct meta_view *v, struct rk_str topic, const struct meta_mirror_topic *t, uint8_t candidates)
{
	struct conf_topic parsed = { 0 };
	struct rk_str value;
	uint8_t found = 0;

	candidates &= meta_mirror_copied_defaults(v, rk_str_of(t->mirror), t->id);
	for (int i = 0; i < META_MIRROR_DEFAULTS; i++)
		if ((candidates >> i & 1) && meta_config(v, META_OF_TOPIC, topic, rk_str_of(keys[i]), &value)
		    && conf_topic_apply(&parsed, rk_str_of(keys[i]), value) == RK_OK
		    && meta_mirror_is_local_default(v, rk_str_of(t->mirror), keys[i], digest(v, &parsed, i)))
			found |= (uint8_t)(1 << i);
	return found;
}

bool
meta_mirror_is_redundant_default(const struct meta_view *v, struct rk_str topic, struct rk_str key)
{
	struct meta_mirror_topic t;
	struct rk_uuid id;

	return meta_topic_id(v->txn, topic, &id, NULL) && meta_mirror_topic(v, id, &t)
	    && redundant(v, topic, &t, meta_mirror_default_bit(key)) != 0;
}

void
meta_mirror_plan_drop_defaults(struct meta_plan *p, struct rk_str topic, const struct meta_mirror_topic *t,
    uint8_t uniform)
{
	uint8_t dropped = redundant(&p->view, topic, t, uniform);

	for (int i = 0; i < META_MIRROR_DEFAULTS; i++)
		if (dropped >> i & 1)
			meta_plan_config(p, &(struct kp_config_record){ .resource_type = META_OF_TOPIC, .resource_name = topic,
			    .name = rk_str_of(keys[i]), .value = RK_STR_NULL });
}
