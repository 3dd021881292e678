/* rules.c - the retention that a leader applies to the remote range, which all replicas share.
 *
 * A limit that comes from the brokers' files can differ between them. The longest among the replicas applies, so that
 * one broker with a wrong file does not delete the history when it becomes the leader. */
#include "src/meta/image.h"
#include "src/tier/inside.h"

static bool
is_from_file(const struct meta_view *view, const struct core_partition *p, const char *broker_key)
{
	struct rk_str key = rk_str_of(broker_key), value;
	char id[16];

	snprintf(id, sizeof id, "%d", p->leader);
	return !meta_config(view, META_OF_TOPIC, p->topic->name, rk_str_of(broker_key + strlen("log.")), &value)
	    && !meta_config(view, META_OF_BROKER, rk_lit(""), key, &value)
	    && !meta_config(view, META_OF_BROKER, rk_str_of(id), key, &value);
}

static int64_t
longer(int64_t a, int64_t b)
{
	return a < 0 || b < 0 ? -1 : rk_max(a, b);
}

struct st_rules
tier_retention_rules(const struct tier_replica *r)
{
	const struct core_partition *p = r->at;
	struct st_rules rules = p->topic->rules;
	struct kp_register_broker_record broker;
	struct kp_partition_record partition;
	struct meta_view view;
	struct rk_arena a;

	meta_view_begin(core_image(r->tier->core), &view);
	rk_arena_init(&a, TIER_ARENA_MAX);
	bool ms = rules.retention_ms >= 0 && is_from_file(&view, p, "log.retention.ms");
	bool bytes = rules.retention_bytes >= 0 && is_from_file(&view, p, "log.retention.bytes");
	bool compares = (ms || bytes) && meta_partition(&view, p->topic->id, p->index, &a, &partition);
	for (int32_t i = 0; compares && i < partition.replicas.len; i++) {
		if (!meta_broker(&view, partition.replicas.at[i], &a, &broker))
			continue;
		if (ms)
			rules.retention_ms = longer(rules.retention_ms, broker.file_retention_ms);
		if (bytes)
			rules.retention_bytes = longer(rules.retention_bytes, broker.file_retention_bytes);
	}
	rk_arena_free(&a);
	meta_view_end(&view);
	return rules;
}
