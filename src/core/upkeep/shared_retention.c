/* shared_retention.c - see shared_retention.h. */
#include "src/core/upkeep/shared_retention.h"
#include "src/core/inside.h"
#include "src/meta/image.h"

enum { RECORDS_ARENA_MAX = 64 << 20 };

static bool
is_default(const struct meta_view *view, const struct core_partition *p, const char *key)
{
	struct rk_str value;

	return !meta_config(view, META_OF_TOPIC, p->topic->name, rk_str_of(key), &value);
}

static bool
dynamic_value(const struct meta_view *view, int32_t broker, const char *key, struct rk_str *text)
{
	char id[16];

	snprintf(id, sizeof id, "%d", broker);
	return meta_config(view, META_OF_BROKER, rk_str_of(id), rk_str_of(key), text)
	    || meta_config(view, META_OF_BROKER, rk_lit(""), rk_str_of(key), text);
}

/* A broker's file counts as 0 if its registration does not have the value. */
static void
extend(int64_t *limit, const struct meta_view *view, int32_t broker, const char *key, int64_t in_file)
{
	struct rk_str text;
	int64_t theirs;

	if (!dynamic_value(view, broker, key, &text) || !rk_str_int(rk_str_trim(text), &theirs))
		theirs = in_file;
	*limit = *limit < 0 || theirs < 0 ? -1 : rk_max(*limit, theirs);
}

static bool
deletes_by_default(const struct meta_view *view, const struct kp_register_broker_record *b)
{
	struct rk_str text;

	if (!dynamic_value(view, b->broker_id, "log.cleanup.policy", &text))
		return !b->file_never_deletes;
	return text.len > 0 && memmem(text.at, (size_t)text.len, "delete", strlen("delete")) != NULL;
}

struct st_rules
core_shared_retention(const struct core_partition *p)
{
	struct st_rules rules = p->topic->rules;
	struct kp_register_broker_record b;
	struct kp_partition_record partition;
	struct meta_view view;
	struct rk_arena a;

	meta_view_begin(core_of(p)->image, &view);
	rk_arena_init(&a, RECORDS_ARENA_MAX);
	bool ms = rules.retention_ms >= 0 && is_default(&view, p, "retention.ms");
	bool bytes = rules.retention_bytes >= 0 && is_default(&view, p, "retention.bytes");
	bool policy = rules.delete_old && is_default(&view, p, "cleanup.policy");
	bool compares = (ms || bytes || policy) && meta_partition(&view, p->topic->id, p->index, &a, &partition);
	for (int32_t i = 0; compares && i < partition.replicas.len; i++) {
		if (!meta_broker(&view, partition.replicas.at[i], &a, &b))
			continue;
		if (policy && !deletes_by_default(&view, &b))
			rules.delete_old = false;
		if (ms)
			extend(&rules.retention_ms, &view, b.broker_id, "log.retention.ms", b.file_retention_ms);
		if (bytes)
			extend(&rules.retention_bytes, &view, b.broker_id, "log.retention.bytes", b.file_retention_bytes);
	}
	rk_arena_free(&a);
	meta_view_end(&view);
	return rules;
}
