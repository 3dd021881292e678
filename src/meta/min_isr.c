/* min_isr.c - see min_isr.h. */
#include "src/meta/min_isr.h"
#include "src/meta/feature_list.h"
#include "src/meta/image.h"

int32_t
meta_replication_factor(const struct kp_partition_record *r)
{
	return r->replicas.len - (int32_t)rk_max(r->adding_replicas.len, 0);
}

int32_t
meta_topic_replication_factor(const struct meta_view *v, struct rk_uuid topic)
{
	struct kp_partition_record first;
	struct rk_arena a;

	rk_arena_init(&a, SIZE_MAX);
	int32_t factor = meta_partition(v, topic, 0, &a, &first) ? meta_replication_factor(&first) : 0;
	rk_arena_free(&a);
	return factor;
}

static struct rk_str
stored(const struct meta_view *v, int8_t type, struct rk_str resource)
{
	struct rk_str text;

	return meta_config(v, type, resource, rk_lit(CONF_MIN_ISR), &text) ? text : rk_lit("");
}

int32_t
meta_min_isr_set(const struct meta_view *v, struct rk_str topic, int32_t fallback)
{
	int64_t value;

	if (!conf_parse_int(stored(v, META_OF_TOPIC, topic), &value))
		value = conf_min_isr_of_cluster(stored(v, META_OF_BROKER, rk_lit("")));
	return value > 0 ? (int32_t)value : fallback;
}

int32_t
meta_min_isr_of_broker(const struct meta_plan *p, const struct kp_register_broker_record *b)
{
	struct meta_support file = META_SUPPORT(b, rk_lit(META_MIN_ISR_FEATURE));

	if (file.named)
		return file.max;
	/* Kafka and earlier releases obey the placeholder. Without it, this node's file is the best guess for theirs. */
	return stored(&p->view, META_OF_BROKER, rk_lit("")).len > 0 ? 1 : p->conf->min_insync_replicas;
}

int32_t
meta_min_isr(const struct meta_plan *p, const struct meta_candidates *brokers, struct rk_str topic,
    const struct kp_partition_record *r)
{
	int32_t set = meta_min_isr_set(&p->view, topic, CONF_MIN_ISR_UNSET), lowest = INT32_MAX;

	if (set != CONF_MIN_ISR_UNSET)
		return set;
	for (int32_t i = 0; i < r->replicas.len; i++) {
		const struct meta_candidate *c = meta_candidate(brokers, r->replicas.at[i]);
		if (c != NULL)
			lowest = (int32_t)rk_min(lowest, conf_min_isr(c->min_isr, meta_replication_factor(r)));
	}
	return lowest == INT32_MAX ? 1 : lowest;
}

void
meta_plan_cluster_min_isr(struct meta_plan *p)
{
	int32_t file = conf_min_isr_of_file(p->conf);
	struct kp_config_record r = { .resource_type = META_OF_BROKER, .resource_name = rk_lit(""),
		.name = rk_lit(CONF_MIN_ISR), .value = rk_lit(CONF_MIN_ISR_PLACEHOLDER) };

	if (file != CONF_MIN_ISR_UNSET)
		r.value = conf_min_isr_chosen(rk_arena_print(p->arena, "%d", file));
	meta_plan_add(p, KP_CONFIG_RECORD, &r);
}
