/* rules.c - the rules for topic names, loops, configs and offsets; see rules.h. */
#include "src/mirror/sync/rules.h"
#include "base/formats/escape.h"
#include "src/config/replication/min_isr.h"
#include "src/config/mirror.h"
#include "src/meta/mirror/defaults.h"

static bool
is_separator(char c)
{
	return c == '.' || c == '-' || c == '_';
}

static void
add_name(struct sync_patterns *p, struct rk_str pattern)
{
	struct sync_name *name = rk_arena_get(p->arena, 1, sizeof *name);
	struct rk_str text = meta_patterns_plain_name(pattern, p->arena);

	if (p->arena->over || text.len < 0)
		return;
	*name = (struct sync_name){ p->names, text };
	p->names = name;
}

void
mirror_sync_patterns_add(struct sync_patterns *p, struct rk_str pattern)
{
	struct rk_str why = RK_STR_NULL;

	p->count++;
	if (meta_patterns_add(&p->compiled, pattern, p->arena, &why))
		add_name(p, pattern);
	else
		p->error = why.len > 0 ? why : rk_lit("out of memory");
}

void
mirror_sync_patterns_init(struct sync_patterns *p, struct rk_arena *arena, struct rk_str list)
{
	struct rk_str pattern;

	*p = (struct sync_patterns){ .arena = arena };
	while (conf_mirror_next_pattern(&list, &pattern))
		mirror_sync_patterns_add(p, pattern);
}

bool
mirror_sync_patterns_match(struct sync_patterns *p, struct rk_str name)
{
	bool match = p->count > 0 && meta_patterns_match(&p->compiled, name);

	if (p->compiled.too_costly)
		p->error = rk_lit(META_PATTERNS_TOO_COSTLY);
	return match;
}

void
mirror_sync_patterns_free(struct sync_patterns *p)
{
	meta_patterns_free(&p->compiled);
}

bool
mirror_sync_prefix_at(struct rk_str name, int32_t at, struct rk_str prefix)
{
	return prefix.len > 0 && rk_str_has_prefix(rk_str_from(name, at), prefix)
	    && (at == 0 || is_separator(name.at[at - 1]) || !is_separator(prefix.at[prefix.len - 1]));
}

const char *
mirror_sync_loop(const struct sync_origin *o, struct rk_str name, struct rk_str prefix, struct rk_str cluster_id)
{
	if (o->active && rk_str_eq(o->cluster_id, cluster_id))
		return "The source topic is a mirror of this cluster, so it would loop.";
	if (prefix.len > 0 && o->renamed)
		return "The source topic is a mirror topic with a prefix. Mirror it from its own source.";
	if (prefix.len > 0 && rk_str_has_prefix(name, prefix))
		return "The name already has this mirror's topic.prefix, so it could loop.";
	return NULL;
}

/* The source's default for such a key is stored if it differs from this cluster's. */
static bool
affects_producers(struct rk_str key)
{
	return rk_str_is(key, "max.message.bytes") || rk_str_is(key, "message.timestamp.type");
}

/* It is only raised: this cluster's own value may be the stronger guarantee. */
static enum sync_config_action
min_isr_action(const struct conf_topic *defaults, struct conf_pair source, struct rk_str local)
{
	struct conf_topic here = *defaults, there = *defaults;

	if (conf_topic_apply(&there, source.name, source.value) != RK_OK
	    || (local.len >= 0 && conf_topic_apply(&here, source.name, local) != RK_OK))
		return SYNC_CONFIG_INVALID;
	return there.min_insync_replicas > conf_min_isr(here.min_insync_replicas, 1) ? SYNC_CONFIG_SET : SYNC_CONFIG_KEEP;
}

bool
mirror_sync_config_weaker(const struct conf_topic *here, struct conf_pair source)
{
	struct conf_topic there = *here;

	return source.value.len >= 0 && conf_topic_apply(&there, source.name, source.value) == RK_OK
	    && (there.message_timestamp_type != here->message_timestamp_type
		|| there.min_insync_replicas > here->min_insync_replicas || there.min_insync_racks > here->min_insync_racks
		|| (here->unclean_leader_election_enable && !there.unclean_leader_election_enable)
		|| (here->write_caching && !there.write_caching));
}

enum sync_config_action
mirror_sync_config_action(const struct conf_topic *defaults, struct conf_pair source, bool overridden,
    struct rk_str local)
{
	bool stored = overridden || meta_mirror_stores_default(source.name);
	bool copied = stored || affects_producers(source.name);

	if (source.value.len >= 0 && rk_str_is(source.name, "min.insync.replicas"))
		return min_isr_action(defaults, source, local);
	if ((!copied && local.len < 0) || source.value.len < 0 || conf_mirror_never_copies(source.name))
		return SYNC_CONFIG_KEEP;
	if (!copied)
		return SYNC_CONFIG_REMOVE;
	if (stored && local.len >= 0 && rk_str_eq(source.value, local))
		return SYNC_CONFIG_KEEP;
	struct conf_topic applied = *defaults;
	if (conf_topic_apply(&applied, source.name, source.value) != RK_OK)
		return SYNC_CONFIG_INVALID;
	if (!stored && applied.max_message_bytes == defaults->max_message_bytes
	    && applied.message_timestamp_type == defaults->message_timestamp_type)
		return local.len < 0 ? SYNC_CONFIG_KEEP : SYNC_CONFIG_REMOVE;
	return rk_str_eq(source.value, local) ? SYNC_CONFIG_KEEP : SYNC_CONFIG_SET;
}

/* Java's consumer waits until the partition has reached the committed epoch. */
struct sync_commit
mirror_sync_clamp(struct sync_commit c, int64_t high_watermark, int32_t leader_epoch)
{
	if (c.offset > high_watermark || c.epoch > leader_epoch || c.epoch < 0)
		c.epoch = -1;
	c.offset = rk_min(c.offset, high_watermark);
	return c;
}
